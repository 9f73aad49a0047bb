//! Reproduces a state machine's failure, and shrinks its script.
//!
//! The result is minimal in its kinds of step too: a crash, a restore or a batch remains only if the
//! failure needs it. The diagnosis relies on that.

use crate::machine::cause::{causes_of, differences_of, property_of};
use std::collections::BTreeSet;
use std::mem::discriminant;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::internal::ddmin;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::property::Property;
use whitewater_machine::internal::{
    Action, CallKind, Conditions, Failure, Hosts, Outcome, REFERENCE_NODE, Script, Step, Symptom, Verdict,
    run,
};

/// How often a script runs before its failure counts as gone. One that depends on the order of two
/// entries in a Go map shows in one run of eight.
const MAX_REPRODUCTION_ATTEMPTS: u32 = 64;

/// A script with more steps than this is worth another attempt at shrinking.
const MAX_READABLE_STEPS: usize = 12;

/// The work that shrinking may do. A run costs one unit for each step, and the slow events below cost
/// more. Unlike a time limit, this gives the same result on every machine.
const BUDGET: usize = 100_000;
const EXIT_COST: usize = 1_000;
const SLEEP_COST: usize = 16_000;
const HANG_COST: usize = 50_000;

/// Runs a script until it does not pass: first as it is, then with other random numbers and map orders.
/// Returns the last outcome and the number of runs.
pub(super) fn reproduce(hosts: &mut Hosts<'_>, script: &Script, conditions: Conditions) -> (Outcome, u32) {
    let max_attempts = if has_sleep(script) { 1 } else { MAX_REPRODUCTION_ATTEMPTS };
    let mut attempt = 0;
    loop {
        let outcome = run(hosts, vary(script, attempt), conditions);
        attempt += 1;
        if attempt == max_attempts || !matches!(outcome.verdict, Verdict::Passed) {
            return (outcome, attempt);
        }
    }
}

/// Returns true if a failure that did not occur again does so when its commands are generated again. The
/// generator then changes the reference, which the saved commands cannot repeat.
pub(super) fn depends_on_generator(hosts: &mut Hosts<'_>, script: &Script) -> bool {
    (0..3).all(|_| run(hosts, without_commands(script.clone()), Conditions::default()).failure().is_some())
}

fn without_commands(mut script: Script) -> Script {
    for step in &mut script.steps {
        if let Action::Commit(commit) = &mut step.action {
            (commit.command, commit.text) = (None, None);
        }
    }
    script
}

pub(super) fn vary(script: &Script, attempt: u32) -> Script {
    Script { variation: script.variation.wrapping_add(attempt), ..script.clone() }
}

fn has_sleep(script: &Script) -> bool {
    script.steps.iter().any(|step| step.action == Action::Sleep)
}

/// Shrinks a failing run, without turning it into a known failure. Returns `None` if the run passed, or
/// if its failure does not occur again.
pub(super) fn shrink_script(
    hosts: &mut Hosts<'_>,
    outcome: &Outcome,
    exemptions: &Exemptions,
    stop_flag: &AtomicBool,
) -> Option<Outcome> {
    let original = outcome.failure()?;
    let (best, remaining_budget) = (outcome.clone(), BUDGET);
    let mut shrinker = Shrinker { hosts, original, exemptions, stop_flag, best, remaining_budget };
    let is_confirmed = shrinker.confirm();
    if is_confirmed {
        shrinker.minimise();
    }
    // A run may fail only because the real clock happens to tick between two replicas. The shorter it gets,
    // the rarer that is, so such a run shrinks only with a real wait in it.
    let is_stuck =
        !is_confirmed || (shrinker.best.script.steps.len() > MAX_READABLE_STEPS && !shrinker.always_fails());
    if is_stuck && shrinker.try_with_sleep() {
        shrinker.minimise();
    } else if !is_confirmed {
        return None;
    }
    shrinker.try_script(&renumbered(&shrinker.best.script), MAX_REPRODUCTION_ATTEMPTS / 2);
    Some(shrinker.best)
}

struct Shrinker<'a, 'h> {
    hosts: &'a mut Hosts<'h>,
    original: &'a Failure,
    exemptions: &'a Exemptions,
    stop_flag: &'a AtomicBool,
    best: Outcome,
    remaining_budget: usize,
}

impl Shrinker<'_, '_> {
    /// Returns true if the failure occurs again.
    fn confirm(&mut self) -> bool {
        let script = self.best.script.clone();
        // Confirming a slow failure would take as long as finding it did.
        matches!(self.original.symptom, Symptom::Hang(_))
            || has_sleep(&script)
            || self.try_script(&script, MAX_REPRODUCTION_ATTEMPTS)
    }

    fn minimise(&mut self) {
        self.try_last_commits();
        // Few attempts for each candidate are enough to remove most steps. More then catch the rest of a
        // failure that shows only with some map orders.
        for attempts in [1, 3, 24] {
            while self.remove_steps(attempts) | self.simplify_steps(attempts) {}
            if attempts > 1 && (has_sleep(&self.best.script) || self.always_fails()) {
                break;
            }
        }
    }

    /// Lets a real second pass after the reference has run. Returns true if the failure shows then.
    fn try_with_sleep(&mut self) -> bool {
        let mut script = self.best.script.clone();
        let position = script.steps.iter().take_while(|step| step.node == REFERENCE_NODE).count();
        if has_sleep(&script)
            || position == script.steps.len()
            || self.hosts.new.declarations().simulated_clock
        {
            return false;
        }
        script.steps.insert(position, Step { node: REFERENCE_NODE, action: Action::Sleep });
        self.remaining_budget = BUDGET;
        self.try_script(&script, 1)
    }

    /// Tries only the last entries before the failure. That often works at once, which matters if few runs
    /// fit the budget.
    fn try_last_commits(&mut self) {
        let script = self.best.script.clone();
        let failed_index = self.best.failure().map_or(0, |failure| failure.index);
        let indexes = Vec::from_iter(script.steps.iter().filter_map(|step| Some(step.commit()?.index)));
        let end = match self.hosts.new.declarations().consecutive_indexes {
            true => indexes.len().min(failed_index as usize),
            false => indexes.partition_point(|index| *index <= failed_index),
        };
        for count in [1, 3, 8, end] {
            let kept_indexes = &indexes[end.saturating_sub(count)..end];
            let mut candidate = script.clone();
            candidate
                .steps
                .retain(|step| step.commit().is_none_or(|commit| kept_indexes.contains(&commit.index)));
            if candidate != script && self.try_script(&candidate, 1) {
                return;
            }
        }
    }

    fn remove_steps(&mut self, attempts: u32) -> bool {
        let steps = self.best.script.steps.clone();
        ddmin(steps.len(), 1, &mut |kept, ranges| {
            ranges.iter().position(|range| {
                let remaining_positions = kept[..range.start].iter().chain(&kept[range.end..]);
                let steps = remaining_positions.map(|position| steps[*position].clone()).collect::<Vec<_>>();
                // A failure may come earlier than before, which has already cut off the later steps.
                steps.len() < self.best.script.steps.len()
                    && self.try_script(&Script { steps, ..self.best.script }, attempts)
            })
        });
        self.best.script.steps.len() < steps.len()
    }

    fn simplify_steps(&mut self, attempts: u32) -> bool {
        let candidates = simplifications(&self.best.script, self.hosts.new.declarations().durable);
        candidates.iter().any(|candidate| self.try_script(candidate, attempts))
    }

    fn always_fails(&mut self) -> bool {
        let script = self.best.script.clone();
        (1..=8).all(|attempt| self.run_candidate(vary(&script, attempt)).is_some())
    }

    /// Adopts a candidate if it shows the failure.
    fn try_script(&mut self, candidate: &Script, attempts: u32) -> bool {
        let attempts = if has_sleep(candidate) { 1 } else { attempts };
        let outcome = (0..attempts).find_map(|attempt| self.run_candidate(vary(candidate, attempt)));
        outcome.map(|outcome| self.best = outcome).is_some()
    }

    fn run_candidate(&mut self, mut candidate: Script) -> Option<Outcome> {
        let cost = 1 + candidate.steps.len() + if has_sleep(&candidate) { SLEEP_COST } else { 0 };
        self.remaining_budget =
            self.remaining_budget.checked_sub(cost).filter(|_| !self.stop_flag.load(Ordering::Relaxed))?;
        // Without the commands before it, a command may be one that the service would never log, and
        // fail just like the bug. Commands that are generated again are valid in their new state.
        if self.original.node == REFERENCE_NODE && fails_alone(self.original) {
            candidate = without_commands(candidate);
        }
        let outcome = run(self.hosts, candidate, Conditions::default());
        if let Verdict::Failed(failure) | Verdict::OldBuildFailed(failure) = &outcome.verdict {
            let (has_hung, has_exited) =
                (matches!(failure.symptom, Symptom::Hang(_)), matches!(failure.symptom, Symptom::Exit(_)));
            let cost = usize::from(has_hung) * HANG_COST + usize::from(has_exited) * EXIT_COST;
            self.remaining_budget = self.remaining_budget.saturating_sub(cost);
        }
        self.is_same_failure(outcome.failure()?).then_some(outcome)
    }

    fn is_same_failure(&self, failure: &Failure) -> bool {
        let original = self.original;
        let is_same_kind = match fails_alone(original) || fails_alone(failure) {
            true => {
                let message_of =
                    |failure: &Failure| causes_of(&Failure { follows_upgrade: false, ..failure.clone() });
                discriminant(&failure.symptom) == discriminant(&original.symptom)
                    && (failure.node == REFERENCE_NODE) == (original.node == REFERENCE_NODE)
                    && message_of(failure) == message_of(original)
            }
            // A wrong result is usually the late effect of a wrong state, which is the better example.
            false => property_of(failure) == property_of(original) && keeps_field(original, failure),
        };
        is_same_kind && !causes_of(failure).iter().all(|cause| self.exemptions.is_listed(cause))
    }
}

/// Returns false if both failures are different states, but in no common field, which suggests another bug.
fn keeps_field(original: &Failure, failure: &Failure) -> bool {
    let is_state = |failure: &Failure| matches!(failure.symptom, Symptom::State { .. });
    let fields =
        |failure| BTreeSet::from_iter(differences_of(failure).into_iter().map(|difference| difference.field));
    // A field that first differs after an apply may be the late effect of another.
    !is_state(original)
        || !is_state(failure)
        || original.call == CallKind::Apply
        || !fields(original).is_disjoint(&fields(failure))
}

/// Returns true if one replica shows the failure by itself, without a comparison.
fn fails_alone(failure: &Failure) -> bool {
    property_of(failure) == Property::Panicked || matches!(failure.symptom, Symptom::Invariant(_))
}

/// Variants of a script in which something is replaced by a more ordinary thing.
fn simplifications(script: &Script, is_durable: bool) -> Vec<Script> {
    let mut candidates = Vec::from_iter(script.needs_old_build().then(|| without_upgrade(script)));
    let last_index = script.steps.iter().rev().find_map(Step::commit).map_or(0, |commit| commit.index);
    for (position, step) in script.steps.iter().enumerate() {
        for actions in simpler_actions(&step.action, last_index) {
            let mut candidate = script.clone();
            candidate.steps.splice(
                position..=position,
                actions.into_iter().map(|action| Step { node: step.node, action }),
            );
            candidates.push(candidate);
        }
    }
    candidates.extend(persisted_at_once(script));
    candidates.extend(is_durable.then(|| install_instead_of_restart(script)).flatten());
    candidates
}

/// Lists replacements for a step, simplest first.
fn simpler_actions(action: &Action, last_index: u64) -> Vec<Vec<Action>> {
    let kill = Action::Restart { clean: false, upgrade: false, crash_at: 0 };
    let apply = |up_to, batch, crash_at| Action::Apply { up_to, batch, crash_at };
    // A crash inside a call becomes no crash, a kill after the call, or a crash at an earlier point.
    let milder_crashes = |crash_at: u32, with_crash_at: &dyn Fn(u32) -> Action| {
        let earlier_crashes = (1..crash_at.min(4)).map(|point| vec![with_crash_at(point)]);
        [vec![with_crash_at(0)], vec![with_crash_at(0), kill.clone()]]
            .into_iter()
            .chain(earlier_crashes)
            .collect()
    };
    match *action {
        Action::Apply { up_to, batch, crash_at: crash_at @ 1.. } => {
            let mut actions: Vec<_> = milder_crashes(crash_at, &|point| apply(up_to, batch, point));
            // A crash before the first write is a kill before the call.
            actions.push(vec![apply(up_to.min(last_index).saturating_sub(1), batch, 0), kill.clone()]);
            actions.extend(batch.then(|| vec![apply(up_to, false, crash_at)]));
            actions
        }
        Action::Apply { up_to, batch, .. } => {
            let singly = batch.then(|| vec![apply(up_to, false, 0)]);
            // Applying more lets one entry do the work of two.
            singly
                .into_iter()
                .chain((up_to < last_index).then(|| vec![apply(last_index, batch, 0)]))
                .collect()
        }
        Action::Install { snapshot, crash_at: crash_at @ 1.. } => {
            milder_crashes(crash_at, &|crash_at| Action::Install { snapshot, crash_at })
        }
        Action::Install { .. } => vec![vec![apply(last_index, false, 0)]],
        Action::Restart { clean, upgrade, crash_at: crash_at @ 1.. } => {
            milder_crashes(crash_at, &|crash_at| Action::Restart { clean, upgrade, crash_at })
        }
        Action::Restart { clean: true, upgrade, .. } => {
            vec![vec![Action::Restart { clean: false, upgrade, crash_at: 0 }]]
        }
        Action::Wait { ms } => {
            [1_000, 60_000].iter().filter(|&&less| less < ms).map(|&ms| vec![Action::Wait { ms }]).collect()
        }
        Action::Restart { .. }
        | Action::Commit(_)
        | Action::Sleep
        | Action::RunOldBuild
        | Action::Snapshot
        | Action::Persist { .. } => Vec::new(),
    }
}

fn without_upgrade(script: &Script) -> Script {
    let mut script = script.clone();
    script.steps.retain(|step| step.action != Action::RunOldBuild);
    for step in &mut script.steps {
        if let Action::Commit(commit) = &mut step.action {
            commit.old = false;
        } else if let Action::Restart { upgrade, .. } = &mut step.action {
            *upgrade = false;
        }
    }
    script
}

/// Variants in which one snapshot is persisted before anything else happens.
fn persisted_at_once(script: &Script) -> impl Iterator<Item = Script> {
    (0..script.steps.len()).filter_map(|end| {
        let start = script.steps[..end].iter().rposition(|step| step.action == Action::Snapshot)? + 1;
        let is_late = matches!(script.steps[end].action, Action::Persist { .. })
            && script.steps[start - 1].node == script.steps[end].node
            && script.steps[start..end].iter().all(|step| !matches!(step.action, Action::Persist { .. }));
        (is_late && start < end).then(|| {
            let mut candidate = script.clone();
            candidate.steps[start..=end].rotate_right(1);
            candidate
        })
    })
}

/// Lets a new replica install the snapshot that a restart would restore. If that fails too, the files of
/// the restarted replica are not to blame.
fn install_instead_of_restart(script: &Script) -> Option<Script> {
    let mut script = script.clone();
    let node = script.steps.iter().map(|step| step.node).find(|node| *node != REFERENCE_NODE)?;
    let restart = script.steps.iter().rposition(|step| matches!(step.action, Action::Restart { .. }))?;
    let snapshot_of =
        |step: &Step| if let Action::Persist { snapshot } = step.action { Some(snapshot) } else { None };
    let snapshot = script.steps[..restart].iter().rev().find_map(snapshot_of)?;
    script.steps.last().filter(|step| step.node == node)?;
    script.steps[restart].action = Action::Install { snapshot, crash_at: 0 };
    for (position, step) in script.steps.iter_mut().enumerate().filter(|(_, step)| step.node == node) {
        step.node = REFERENCE_NODE + 1 + u8::from(position >= restart);
    }
    Some(script)
}

/// Numbers the entries from 1 and the replicas from 2, which is easier to read.
fn renumbered(script: &Script) -> Script {
    let mut script = script.clone();
    let indexes = Vec::from_iter(script.steps.iter().filter_map(|step| Some(step.commit()?.index)));
    let position_of = |index: u64| indexes.partition_point(|other| *other <= index) as u64;
    let second_node = script.steps.iter().map(|step| step.node).find(|node| *node != REFERENCE_NODE);
    for step in &mut script.steps {
        if Some(step.node) == second_node {
            step.node = REFERENCE_NODE + 1;
        }
        if let Action::Commit(commit) = &mut step.action {
            (commit.index, commit.term) = (position_of(commit.index), 1);
        } else if let Action::Apply { up_to, .. } = &mut step.action {
            *up_to = position_of(*up_to);
        }
    }
    script
}
