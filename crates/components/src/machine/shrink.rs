//! Reproduces a state machine's failure, and shrinks its script.
//!
//! As far as the budget allows, the result is minimal in its kinds of step too: a crash, a restore or a batch
//! remains only if the failure needs it.

use crate::machine::cause::{causes_of, differences_of, property_of};
use crate::machine::simplify::{kills_instead_of_disk_faults, renumbered, simplifications};
use std::collections::BTreeSet;
use std::mem::discriminant;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::ddmin;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::property::Property;
use whitewater_machine::internal::{
    Action, CallKind, Conditions, Failure, Hazard, Hosts, Outcome, REFERENCE_NODE, Script, Step, Symptom,
    Verdict, run,
};

/// How often a script runs before its failure counts as gone. One that depends on the order of two
/// entries in a Go map shows in one run of eight.
const MAX_REPRODUCTION_ATTEMPTS: u32 = 64;

/// A script with more steps than this is worth another attempt at shrinking.
const MAX_READABLE_STEPS: usize = 12;

/// A longer script is first shrunk in a cheaper way.
const MAX_SHORT_SCRIPT: usize = 100;

/// The work that shrinking may do. A run costs one unit for each step, and the slow events below cost
/// more. Unlike a time limit, this gives the same result on every machine.
const BUDGET: usize = 100_000;
const EXIT_COST: usize = 1_000;
const SLEEP_COST: usize = 16_000;
const HANG_COST: usize = 50_000;
const BYTES_PER_UNIT: usize = 8 << 10;

/// A step of a replica whose files are recorded costs this many units.
const RECORDED_STEP_COST: usize = 10;

/// However long a script is, the budget pays for this many runs of it.
const MIN_RUNS: usize = 60;

/// Runs a script until it does not pass: first as it is, then with other random numbers and map orders.
/// Returns the last outcome and the number of runs.
pub(super) fn reproduce(hosts: &mut Hosts<'_>, script: &Script, conditions: Conditions) -> (Outcome, u32) {
    let max_attempts = if has_sleep(script) { 1 } else { affordable_runs(script, MAX_REPRODUCTION_ATTEMPTS) };
    let mut attempt = 0;
    loop {
        let outcome = run(hosts, vary(script, attempt), conditions);
        attempt += 1;
        if attempt == max_attempts || !matches!(outcome.verdict, Verdict::Passed) {
            return (outcome, attempt);
        }
    }
}

/// The cost of one run. Every later state may contain a large command.
fn cost_of(script: &Script) -> usize {
    let commands = script.steps.iter().filter_map(|step| step.commit()?.command.as_ref());
    let largest_command = commands.map(|command| command.0.len()).max().unwrap_or(0);

    1 + script.steps.len()
        * (if is_recorded(script) { RECORDED_STEP_COST } else { 1 } + largest_command / BYTES_PER_UNIT)
}

/// Lowers a number of runs for a long or large script.
pub(super) fn affordable_runs(script: &Script, wanted: u32) -> u32 {
    wanted.min(2 + (BUDGET / 4 / cost_of(script)) as u32)
}

/// Returns true if a failure that did not occur again does so when its commands are generated again. The
/// generator then changes the reference, which the saved commands cannot repeat.
pub(super) fn depends_on_generator(hosts: &mut Hosts<'_>, script: &Script) -> bool {
    (0..3).all(|_| run(hosts, without_commands(script.clone()), Conditions::default()).failure().is_some())
}

fn without_commands(mut script: Script) -> Script {
    script.forget_commands();
    script
}

pub(super) fn vary(script: &Script, attempt: u32) -> Script {
    Script { variation: script.variation.wrapping_add(attempt), ..script.clone() }
}

fn is_recorded(script: &Script) -> bool {
    script.steps.iter().any(|step| step.action.needs_recorder())
}

pub(super) fn has_sleep(script: &Script) -> bool {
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
    let (best, remaining_budget) = (outcome.clone(), BUDGET.max(MIN_RUNS * cost_of(&outcome.script)));
    let conditions = Conditions { assumed_hazard: original.hazard, ..Conditions::default() };
    let mut shrinker =
        Shrinker { hosts, conditions, original, exemptions, stop_flag, best, remaining_budget };
    let is_confirmed = shrinker.confirm();
    if is_confirmed {
        shrinker.minimise();
    }
    // A run may fail only because the real clock happens to tick between two replicas. The shorter it gets,
    // the rarer that is, so such a run shrinks only with a real wait in it.
    shrinker.refill_budget();
    let is_stuck = !is_confirmed
        || (shrinker.best.script.steps.len() > MAX_READABLE_STEPS
            && !shrinker.best.script.is_long()
            && !shrinker.always_fails());
    if is_stuck && shrinker.try_with_sleep() {
        shrinker.minimise();
    } else if !is_confirmed {
        return None;
    }
    let has_disk_fault = shrinker
        .best
        .failure()
        .is_some_and(|failure| matches!(failure.hazard, Some(Hazard::PowerFailure | Hazard::FullDisk)));
    let script = shrinker.best.script.clone();
    if has_disk_fault
        && kills_instead_of_disk_faults(&script).any(|candidate| shrinker.try_script(&candidate, 1))
    {
        shrinker.minimise();
    }
    // These last runs also check that the failure still needs its hazard.
    shrinker.conditions = Conditions::default();
    for (indexes, terms) in [(true, true), (true, false), (false, true)] {
        let candidate = renumbered(&shrinker.best.script, indexes, terms);
        shrinker.refill_budget();
        if shrinker.try_script(&candidate, affordable_runs(&candidate, MAX_REPRODUCTION_ATTEMPTS / 2)) {
            break;
        }
    }
    Some(shrinker.best)
}

struct Shrinker<'a, 'h> {
    hosts: &'a mut Hosts<'h>,
    original: &'a Failure,
    exemptions: &'a Exemptions,
    stop_flag: &'a AtomicBool,
    conditions: Conditions,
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

    /// Pays for a few more quick runs. A failure that needs many entries uses up the budget on trying to remove each.
    fn refill_budget(&mut self) {
        if !matches!(self.original.symptom, Symptom::Hang(_)) {
            self.remaining_budget = self.remaining_budget.max(MIN_RUNS / 2 * cost_of(&self.best.script));
        }
    }

    /// Shrinks what takes few runs: the ends of the log, and the steps of the other replicas.
    fn shrink_long_log(&mut self) {
        self.cut_log(false);
        let is_path = |step: &Step| step.commit().is_none();
        while self.remove_steps(1, is_path) | self.simplify_steps(1) {}
        self.cut_log(false);
        self.cut_log(true);
        // Little is gained by removing single entries from a log that stays too long to read.
        if self.best.script.is_long() {
            self.remaining_budget = self.remaining_budget.min(BUDGET / 4);
        }
    }

    /// Removes as many entries as it can from one end of the log, by bisection.
    fn cut_log(&mut self, is_at_start: bool) {
        let log_end = |script: &Script| script.steps.partition_point(|step| step.node == REFERENCE_NODE);
        let mut count = log_end(&self.best.script).next_power_of_two() / 2;
        while count > 0 {
            let (mut candidate, end) = (self.best.script.clone(), log_end(&self.best.script));
            if count < end {
                candidate.steps.drain(if is_at_start { 0..count } else { end - count..end });
                self.try_script(&candidate, 1);
            }
            count /= 2;
        }
    }

    fn minimise(&mut self) {
        self.try_last_commits();
        if self.best.script.steps.len() > MAX_SHORT_SCRIPT && !has_sleep(&self.best.script) {
            self.shrink_long_log();
        }
        // Few attempts for each candidate are enough to remove most steps. More then catch the rest of a
        // failure that shows only with some map orders.
        for attempts in [1, 3, 24] {
            while self.remove_steps(attempts, |_| true) | self.simplify_steps(attempts) {}
            let is_slow = is_recorded(&self.best.script);
            if (attempts > 1 || is_slow) && (has_sleep(&self.best.script) || self.always_fails()) {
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

    fn remove_steps(&mut self, attempts: u32, is_removable: fn(&Step) -> bool) -> bool {
        let steps = self.best.script.steps.clone();
        let (removable, fixed): (Vec<usize>, Vec<usize>) =
            (0..steps.len()).partition(|position| is_removable(&steps[*position]));
        ddmin(removable.len(), 1, &mut |kept, ranges| {
            ranges.iter().position(|range| {
                // Building a candidate that cannot be paid for would take long for a long script.
                if self.remaining_budget <= fixed.len() + kept.len() - range.len() {
                    return false;
                }
                let remaining =
                    kept[..range.start].iter().chain(&kept[range.end..]).map(|number| &removable[*number]);
                let positions = BTreeSet::from_iter(remaining.chain(&fixed));
                let steps =
                    positions.into_iter().map(|position| steps[*position].clone()).collect::<Vec<_>>();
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
        let cost = cost_of(&candidate) + if has_sleep(&candidate) { SLEEP_COST } else { 0 };
        self.remaining_budget =
            self.remaining_budget.checked_sub(cost).filter(|_| !self.stop_flag.load(Ordering::Relaxed))?;
        // Without the commands before it, a command may be one that the service would never log, and
        // fail just like the bug. Commands that are generated again are valid in their new state.
        if self.original.node == REFERENCE_NODE && fails_alone(self.original) {
            candidate = without_commands(candidate);
        }
        let outcome = run(self.hosts, candidate, self.conditions);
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
                let message_of = |failure: &Failure| {
                    causes_of(&Failure { follows_upgrade: false, hazard: None, ..failure.clone() })
                };
                discriminant(&failure.symptom) == discriminant(&original.symptom)
                    && (failure.node == REFERENCE_NODE) == (original.node == REFERENCE_NODE)
                    && message_of(failure) == message_of(original)
            }
            // A wrong result is usually the late effect of a wrong state, which is the better example.
            false => property_of(failure) == property_of(original) && keeps_field(original, failure),
        };
        // Between builds, a different result is the lesser failure.
        let loses_state =
            matches!((&original.symptom, &failure.symptom), (Symptom::State { .. }, Symptom::Result { .. }))
                && failure.node == REFERENCE_NODE;
        let is_same_hazard = failure.hazard.is_none() || failure.hazard == original.hazard;
        is_same_kind
            && is_same_hazard
            && !loses_state
            && !causes_of(failure).iter().all(|cause| self.exemptions.is_listed(cause))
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
    property_of(failure) == Property::Panicked
        || matches!(failure.symptom, Symptom::Invariant(_) | Symptom::IgnoredStreamError)
}
