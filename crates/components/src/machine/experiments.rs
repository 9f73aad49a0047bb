//! Repeats a failing script with one thing changed, to see whether the failure needs that thing.

use crate::machine::cause::differences_of;
use crate::machine::shrink::{affordable_runs, has_sleep, vary};
use whitewater_machine::internal::{
    Action, Conditions, EventKind, Failure, Hosts, Outcome, REFERENCE_NODE, Script, Step, Symptom, Verdict,
    run_once,
};

/// An experiment has as many runs as it takes to see this many failures without the change. It is then unlikely
/// to pass by chance.
const BASELINE_FAILURES: u32 = 10;

/// If the first runs all fail, this many are enough.
const RELIABLE_FAILURES: u32 = 5;

/// A failure that needs more runs than this is too rare for experiments.
const MAX_RUNS: u32 = 400;

const KILL: Action = Action::Restart { clean: false, upgrade: false, crash_at: 0 };

pub(super) struct Experiments<'a, 'h> {
    pub(super) hosts: &'a mut Hosts<'h>,
    pub(super) outcome: &'a Outcome,
    pub(super) failure: &'a Failure,
    /// The runs of each experiment. `None` if the failure is too rare for a pass to mean anything.
    runs: Option<u32>,
}

impl<'a, 'h> Experiments<'a, 'h> {
    pub(super) fn new(hosts: &'a mut Hosts<'h>, outcome: &'a Outcome, failure: &'a Failure) -> Self {
        let runs = count_runs(hosts, &outcome.script);
        Self { hosts, outcome, failure, runs }
    }

    /// Returns true if every run has failed, so that an experiment takes few.
    pub(super) fn is_reliable(&self) -> bool {
        self.runs.is_some_and(|runs| runs <= RELIABLE_FAILURES)
    }

    /// Returns true if the failure disappears under these conditions.
    pub(super) fn passes_with(&mut self, conditions: Conditions) -> bool {
        self.is_gone(&self.outcome.script.clone(), conditions)
    }

    /// Returns true if the failure disappears in this variant of its script.
    pub(super) fn passes(&mut self, script: &Script) -> bool {
        *script != self.outcome.script && self.is_gone(script, Conditions::default())
    }

    /// Returns true if the failure disappears without the steps that `is_removed` selects.
    pub(super) fn passes_without(&mut self, is_removed: impl Fn(&Step) -> bool) -> bool {
        let mut script = self.outcome.script.clone();
        script.steps.retain(|step| !is_removed(step));
        self.passes(&script)
    }

    /// Returns true if this variant of the script fails too.
    pub(super) fn fails(&mut self, script: &Script) -> bool {
        let has_failure =
            |attempt| run_once(self.hosts, vary(script, attempt), Conditions::default()).failure().is_some();
        *script == self.outcome.script || (0..self.runs.unwrap_or(RELIABLE_FAILURES)).any(has_failure)
    }

    fn is_gone(&mut self, script: &Script, conditions: Conditions) -> bool {
        let is_gone = |attempt| match run_once(self.hosts, vary(script, attempt), conditions).verdict {
            Verdict::Passed => true,
            Verdict::Failed(other) => lacks_field(&other, self.failure),
            Verdict::OldBuildFailed(_) | Verdict::Skipped(_) | Verdict::Aborted(_) => false,
        };
        self.runs.is_some_and(|runs| (0..runs).all(is_gone))
    }
}

fn count_runs(hosts: &mut Hosts<'_>, script: &Script) -> Option<u32> {
    // Each run would take a real second, and such a failure does not depend on chance.
    if has_sleep(script) {
        return Some(1);
    }
    let max_runs = affordable_runs(script, MAX_RUNS);
    let mut failures = 0;
    (1..=max_runs).find(|runs| {
        let outcome = run_once(hosts, vary(script, runs - 1), Conditions::default());
        failures += u32::from(outcome.failure().is_some());
        failures == BASELINE_FAILURES || (failures == *runs && failures == RELIABLE_FAILURES.min(max_runs))
    })
}

/// Returns true if `other` compares the same state as `original`, and finds one of its wrong fields right. What
/// remains is then another bug.
fn lacks_field(other: &Failure, original: &Failure) -> bool {
    let is_state = |failure: &Failure| matches!(failure.symptom, Symptom::State { .. });
    if !is_state(other) || !is_state(original) || (other.index, other.call) != (original.index, original.call)
    {
        return false;
    }
    let remaining = differences_of(other);
    differences_of(original).iter().any(|wrong| remaining.iter().all(|other| other.field != wrong.field))
}

/// Replaces the action of each step after the reference's by those that `replace` returns.
fn map_actions(script: &Script, mut replace: impl FnMut(Action) -> Vec<Action>) -> Script {
    let mut steps = Vec::new();
    for Step { node, action } in script.steps.iter().cloned() {
        let actions = if node == REFERENCE_NODE { vec![action] } else { replace(action) };
        steps.extend(actions.into_iter().map(|action| Step { node, action }));
    }
    Script { steps, ..*script }
}

fn apply_all() -> Action {
    Action::Apply { up_to: u64::MAX, batch: false, crash_at: 0 }
}

/// Lets each call finish before the replica is killed.
pub(super) fn with_kills_between_calls(script: &Script) -> Script {
    let mut is_kill_due = false;
    map_actions(script, |mut action| {
        let mut has_crash = std::mem::take(&mut is_kill_due);
        if let Action::Apply { crash_at, .. }
        | Action::Install { crash_at, .. }
        | Action::Restart { crash_at, .. } = &mut action
        {
            has_crash |= std::mem::take(crash_at) > 0;
        } else if let Action::PowerFailure { point, .. } = &mut action {
            *point = 0;
        } else if matches!(action, Action::Crash { .. }) {
            is_kill_due = true;
            return Vec::new();
        } else if matches!(action, Action::CrashInFirstStart { .. }) {
            return vec![KILL];
        }
        [action].into_iter().chain(has_crash.then_some(KILL)).collect()
    })
}

pub(super) fn with_clean_shutdowns(script: &Script) -> Script {
    map_actions(script, |action| {
        vec![if let Action::Restart { upgrade, crash_at, .. } = action {
            Action::Restart { clean: true, upgrade, crash_at }
        } else {
            action
        }]
    })
}

pub(super) fn without_batches(script: &Script) -> Script {
    map_actions(script, |mut action| {
        if let Action::Apply { batch, .. } = &mut action {
            *batch = false;
        }
        vec![action]
    })
}

/// Lets replicas apply the log where they would restart or install a snapshot.
pub(super) fn without_restores(script: &Script) -> Script {
    map_actions(script, |action| {
        let may_restore =
            matches!(action, Action::Install { .. } | Action::Restart { .. } | Action::PowerFailure { .. });
        vec![if may_restore { apply_all() } else { action }]
    })
}

/// Lets one replica apply the log entry by entry, as the reference does, and nothing else.
pub(super) fn with_only_entries(script: &Script, node: u8) -> Script {
    let reference = script.steps.iter().filter(|step| step.node == REFERENCE_NODE).cloned();
    Script { steps: reference.chain([Step { node, action: apply_all() }]).collect(), ..*script }
}

/// Persists each snapshot right after it has begun.
pub(super) fn with_prompt_persists(script: &Script) -> Script {
    let (mut script, mut start) = (script.clone(), None);
    for position in 0..script.steps.len() {
        let Step { node, action } = script.steps[position].clone();
        if action == Action::Snapshot {
            start = Some((node, position + 1));
        } else if let Some((source, start)) = start.take_if(|_| matches!(action, Action::Persist { .. }))
            && source == node
        {
            script.steps[start..=position].rotate_right(1);
        }
    }
    script
}

pub(super) fn without_abandoned_snapshots(outcome: &Outcome) -> Script {
    let mut script = outcome.script.clone();
    for (position, _) in outcome
        .events
        .iter()
        .enumerate()
        .rev()
        .filter(|(_, event)| event.kind == EventKind::AbandonedSnapshot)
    {
        let begun = outcome.events[..position]
            .iter()
            .rfind(|event| matches!(event.kind, EventKind::BeganSnapshot { .. }));
        if let Some(begun) = begun
            .filter(|begun| script.steps.get(begun.step).is_some_and(|step| step.action == Action::Snapshot))
        {
            script.steps.remove(begun.step);
        }
    }
    script
}

/// Lets a new replica install the snapshot that the last one has restored in the step `position`.
pub(super) fn with_new_replica(script: &Script, position: usize, source: u8) -> Option<Script> {
    let node = script.steps.get(position)?.node;
    let snapshot = script.steps[..=position].iter().rev().find_map(|step| {
        let (Action::Install { snapshot, .. } | Action::Persist { snapshot }) = step.action else {
            return None;
        };
        Some(snapshot)
    })?;
    // A replica that has taken the snapshot must stay, so the other of the two takes over.
    let new_node =
        if source == node { REFERENCE_NODE + 1 + u8::from(node == REFERENCE_NODE + 1) } else { node };
    let earlier = script.steps[..position].iter().filter(|step| source == node || step.node != node).cloned();
    let later = script.steps[position + 1..].iter().map(|step| step.action.clone());
    let actions = [Action::Install { snapshot, crash_at: 0 }].into_iter().chain(later);
    Some(Script {
        steps: earlier.chain(actions.map(|action| Step { node: new_node, action })).collect(),
        ..*script
    })
}
