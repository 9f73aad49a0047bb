//! Proves that every remaining fault is needed, by removing each in turn and rerunning the plan.

use crate::fault_model::{RESTRICTIONS, without_jumps};
use crate::jobs::batch::Batch;
use crate::kit_choices::{KIT_CHOICES, with_options};
use crate::shrink::candidate::{CandidateResult, TargetFailure, is_fault};
use crate::shrink::pool::new_runner;
use crate::shrink::simplify::default_setting_restorers;
use crate::shrink::{Candidate, FailingCase, Shrinker};
use whitewater_check::exemptions::Exemptions;
use whitewater_scenario::plan::{CrashMode, DiskPlan, EXTERNAL_SYSTEM, Plan};
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_sim::run::Settings;

/// The maximum number of simulator events in a rerun that tests whether a fault is needed.
const MAX_EVENTS_PER_RERUN: u64 = 300_000;

/// The fixed part of the work, in simulation steps, allowed for checking that each fault of the best
/// plan is needed. The check also gets 1/`FAULT_CHECK_WORK_DIVISOR` of the shrinking work so far.
const BASE_FAULT_CHECK_WORK: u64 = 40_000;
const FAULT_CHECK_WORK_DIVISOR: u64 = 8;

/// Removing a kit's choice or a kind of fault shifts the schedule, so several seeds are tried without it, within this many events.
const MAX_SEEDS_PER_CHANGE: u64 = 12;
const EVENTS_PER_CHOICE: u64 = 4_000;
const EVENTS_PER_RESTRICTION: u64 = 40_000;

/// A failing plan whose faults were each checked for being needed to reproduce the failure.
#[derive(Clone, Debug)]
pub(super) struct FaultCheckedCandidate {
    pub candidate: Candidate,
    /// The timeline positions of the plan's faults, all proven to be needed. Empty if the check did not
    /// finish.
    pub needed_faults: Vec<usize>,
}

/// Returns the timeline positions of the needed faults. A fault is needed if the plan does not violate
/// the property once that fault is removed. Runs the plan once for each fault.
#[must_use]
pub fn needed_faults(failing_case: &FailingCase) -> Vec<usize> {
    needed_faults_with(failing_case, &Exemptions::default())
}

/// Like [`needed_faults`], but applies waived properties and known failures.
#[must_use]
pub fn needed_faults_with(failing_case: &FailingCase, exemptions: &Exemptions) -> Vec<usize> {
    let mut runner = new_runner(failing_case.runner, exemptions);
    let settings = Settings { max_events: MAX_EVENTS_PER_RERUN, ..Settings::default() };
    let mut is_needed = |timeline_index: &usize| {
        let rerun = runner.run(without_timeline_entries(&failing_case.plan, &[*timeline_index]), &settings);
        rerun.is_ok_and(|rerun| rerun.failure_of(failing_case.property).is_none())
    };
    fault_positions(&failing_case.plan)
        .into_iter()
        .filter(|timeline_index| is_needed(timeline_index))
        .collect()
}

/// Returns the timeline positions of the needed faults in a capsule (saved failing run). Returns `None`
/// if the saved run was not shrunk.
#[must_use]
pub fn needed_faults_of_capsule(failure_record: &RecordedFailure, batch: &Batch<'_>) -> Option<Vec<usize>> {
    failure_record.shrunk_from.as_ref()?;
    let failing_case = FailingCase {
        plan: batch.plan(batch.seeds.first()),
        property: failure_record.property,
        runner: batch.runner,
    };
    Some(needed_faults_with(&failing_case, batch.scenario.exemptions()))
}

/// The plan without the timeline entries at these positions.
fn without_timeline_entries(plan: &Plan, removed_indexes: &[usize]) -> Plan {
    let kept_entries =
        (0..).zip(&plan.timeline).filter(|(timeline_index, _)| !removed_indexes.contains(timeline_index));
    let timeline = kept_entries.map(|(_, timeline_entry)| timeline_entry.clone()).collect();
    Plan { timeline, ..plan.clone() }
}

/// The positions of the faults in the timeline of a plan.
fn fault_positions(plan: &Plan) -> Vec<usize> {
    (0..plan.timeline.len()).filter(|&timeline_index| is_fault(&plan.timeline[timeline_index])).collect()
}

impl Shrinker<'_> {
    /// Removes the unneeded faults from a copy of the best plan, and stores the copy as the result if it is
    /// the cheapest so far. The search state is not changed, so the search can either stop or continue.
    pub(super) fn check_best_plan_faults(&mut self) {
        // Skip the check if this plan was already checked, or if no candidate has been accepted yet.
        let Some(work_threshold) =
            self.fault_check_work_threshold.take().filter(|_| self.best.cost < u64::MAX)
        else {
            return;
        };
        let checked_candidate = self.remove_unneeded_faults(
            self.best.clone(),
            BASE_FAULT_CHECK_WORK + work_threshold / FAULT_CHECK_WORK_DIVISOR,
        );
        if self.best_fault_checked.as_ref().is_none_or(|best_fault_checked| {
            checked_candidate.candidate.cost < best_fault_checked.candidate.cost
        }) {
            let mut plan = checked_candidate.candidate.plan.clone();
            plan.reset_idle_settings();
            (self.on_smaller_plan)(&plan);
            self.best_fault_checked = Some(checked_candidate);
        }
    }

    /// Returns the shrunk plan. The original seed and the default timeouts and delays are restored wherever
    /// that preserves the failure and the plan's cost.
    pub(super) fn finish(mut self) -> FaultCheckedCandidate {
        self.check_best_plan_faults();
        // Without any accepted candidate, the result is the original plan.
        let mut best_fault_checked =
            self.best_fault_checked.take().unwrap_or_else(|| FaultCheckedCandidate {
                candidate: Candidate { plan: self.original_plan.clone(), ..self.shortest_random_run.clone() },
                needed_faults: Vec::new(),
            });
        for restore_default in
            default_setting_restorers(self.original_plan.seed, self.target_failure.is_stall())
        {
            let plan = restore_default(&best_fault_checked.candidate.plan);
            if plan != best_fault_checked.candidate.plan
                && let Some(checked_candidate) = self.check_equivalent_plan(&best_fault_checked, plan)
            {
                best_fault_checked = checked_candidate;
            }
        }
        // Keep partial writes only if the failure needs them, so that the capsule shows whether it does.
        if best_fault_checked.candidate.plan.disk.partial_writes {
            let mut plan = best_fault_checked.candidate.plan.clone();
            plan.disk.partial_writes = false;
            if let Some(checked_candidate) = self.check_equivalent_plan(&best_fault_checked, plan) {
                best_fault_checked = checked_candidate;
            }
        }
        // A slow program often reaches the time limit, so the rest ignores an abort. It then repeats the failure, which may
        // be a hang, at most once for each kind of fault outside the fault model, and for each choice of the kit.
        best_fault_checked = self.drop_faults_outside_model(best_fault_checked);
        if best_fault_checked.candidate.plan.system.name == EXTERNAL_SYSTEM {
            self.keep_needed_choices(&mut best_fault_checked);
        }
        self.keep_needed_options(&mut best_fault_checked);
        best_fault_checked.candidate.plan.reset_idle_settings();
        best_fault_checked
    }

    /// Removes each kind of fault outside the fault model, unless the failure does not recur without it.
    fn drop_faults_outside_model(&mut self, mut best: FaultCheckedCandidate) -> FaultCheckedCandidate {
        // As for any other fault, the violation may then come about through other events.
        let cause_labels = self.target_failure.cause_labels.take();
        for restrict in RESTRICTIONS.into_iter().chain([without_jumps as fn(&Plan) -> Plan]) {
            let previous = &best.candidate;
            let restricted = restrict(&previous.plan);
            if restricted == previous.plan {
                continue;
            }
            // A crash that kept some writes out of order may have kept none or all of those that matter.
            let mut plans = vec![restricted.clone()];
            if restricted.disk != previous.plan.disk {
                plans.extend([CrashMode::Nothing, CrashMode::All].map(|crash_leaves| Plan {
                    disk: DiskPlan { crash_leaves, ..restricted.disk.clone() },
                    ..restricted.clone()
                }));
            }
            let found =
                plans.iter().find_map(|plan| self.find_failing_seed(plan, previous, EVENTS_PER_RESTRICTION));
            if let Some(candidate) = found {
                best = self.remove_unneeded_faults(candidate, BASE_FAULT_CHECK_WORK);
            }
        }
        self.target_failure.cause_labels = cause_labels;
        best
    }

    /// Sets each choice of a kit to 0, or to 1 if the failure does not recur without it.
    fn keep_needed_choices(&mut self, best: &mut FaultCheckedCandidate) {
        let mut needed = Vec::new();
        for choice in KIT_CHOICES.iter().filter(|choice| choice.effect.is_some()) {
            let plan = with_options(&best.candidate.plan, [choice.name], 0);
            if best.candidate.plan.system.options.get(choice.name) != Some(&0)
                && self.runner_pool.runner().refusal(&plan).is_none()
                && !self.adopt_if_failing(best, &plan)
            {
                needed.push(choice.name);
            }
        }
        best.candidate.plan = with_options(&best.candidate.plan, needed, 1);
    }

    /// Removes each option that the suite draws for this system, unless the failure does not recur without it.
    fn keep_needed_options(&mut self, best: &mut FaultCheckedCandidate) {
        for option in self.runner_pool.runner().drawn_options() {
            let mut plan = best.candidate.plan.clone();
            if plan.system.options.remove(option.name).is_some() {
                self.adopt_if_failing(best, &plan);
            }
        }
    }

    /// Replaces `best` with a failing seed of its changed copy `plan`, and returns false if none is found.
    fn adopt_if_failing(&mut self, best: &mut FaultCheckedCandidate, plan: &Plan) -> bool {
        let Some(candidate) = self.find_failing_seed(plan, &best.candidate, EVENTS_PER_CHOICE) else {
            return false;
        };
        if (candidate.plan.seed, candidate.failure_point) == (plan.seed, best.candidate.failure_point) {
            best.candidate = candidate;
        } else {
            // It is another run, which may need other faults.
            *best = self.remove_unneeded_faults(candidate, BASE_FAULT_CHECK_WORK);
        }
        true
    }

    /// Tries a few seeds of a changed copy of `previous`, starting with its own.
    fn find_failing_seed(&mut self, plan: &Plan, previous: &Candidate, max_events: u64) -> Option<Candidate> {
        let event_count = previous.failure_point.event_count;
        (0..(max_events / event_count.max(1)).clamp(1, MAX_SEEDS_PER_CHANGE)).find_map(|offset| {
            let plan = Plan { seed: plan.seed.wrapping_add(offset), ..plan.clone() };
            let result =
                self.target_failure.run_candidate(self.runner_pool.runner(), &plan, event_count * 2 + 100);
            Some(Candidate::new(plan, result.failure_point?))
        })
    }

    /// Returns `plan` as a checked candidate if it reproduces the failure at the same cost as `best`, and
    /// needs the same faults.
    fn check_equivalent_plan(
        &mut self,
        best: &FaultCheckedCandidate,
        plan: Plan,
    ) -> Option<FaultCheckedCandidate> {
        let FaultCheckedCandidate { candidate: previous, needed_faults } = best;
        // With an unlimited budget, `is_out_of_work` only reports an abort.
        if self.runner_pool.is_out_of_work(u64::MAX) {
            return None;
        }
        let failure_point = self
            .target_failure
            .run_candidate(self.runner_pool.runner(), &plan, previous.failure_point.event_count * 2 + 100)
            .failure_point?;
        let candidate =
            Some(Candidate::new(plan, failure_point)).filter(|candidate| candidate.cost == previous.cost)?;
        // Changed settings can make a fault unnecessary. If the faults were proven to be needed before,
        // prove that again.
        let checked_candidate = self.remove_unneeded_faults(
            candidate,
            if needed_faults.is_empty() { 0 } else { BASE_FAULT_CHECK_WORK },
        );
        ((checked_candidate.candidate.cost, &checked_candidate.needed_faults)
            == (previous.cost, needed_faults))
            .then_some(checked_candidate)
    }

    /// Removes every fault that is not needed to violate the property, even if the run gets longer or fails
    /// through other events. Tries removing all faults together, then each fault, then each pair of faults.
    fn remove_unneeded_faults(
        &mut self,
        mut candidate: Candidate,
        mut remaining_work: u64,
    ) -> FaultCheckedCandidate {
        let target_failure = TargetFailure { cause_labels: None, ..self.target_failure.clone() };
        'plans: loop {
            let fault_indexes = fault_positions(&candidate.plan);
            // With one or two faults, removing single faults and pairs already covers removing all faults.
            let all_faults = Some(fault_indexes.clone()).filter(|all_faults| all_faults.len() > 2);
            let single_faults = fault_indexes.iter().map(|&timeline_index| vec![timeline_index]);
            let fault_pairs = (1..)
                .zip(&fault_indexes)
                .flat_map(|(next_position, a)| fault_indexes[next_position..].iter().map(|b| vec![*a, *b]));
            for removed_faults in all_faults.into_iter().chain(single_faults).chain(fault_pairs) {
                if remaining_work == 0 || self.runner_pool.is_out_of_work(u64::MAX) {
                    // Pairs of faults are removed last. If the step budget runs out during the pairs,
                    // every single fault has already been shown to be needed.
                    let needed_faults =
                        if removed_faults.len() == 2 { fault_indexes.clone() } else { Vec::new() };
                    return FaultCheckedCandidate { candidate, needed_faults };
                }
                let plan = without_timeline_entries(&candidate.plan, &removed_faults);
                let CandidateResult { failure_point, budget_used } =
                    target_failure.run_candidate(self.runner_pool.runner(), &plan, MAX_EVENTS_PER_RERUN);
                remaining_work = remaining_work.saturating_sub(budget_used);
                if let Some(failure_point) = failure_point {
                    // The failure still occurs without these faults. Restart the checks, because the
                    // earlier results apply to the previous plan.
                    candidate = Candidate::new(plan, failure_point);
                    continue 'plans;
                }
            }
            return FaultCheckedCandidate { candidate, needed_faults: fault_indexes };
        }
    }
}
