//! Adds a finished run to the results, and writes a capsule if it failed.

use crate::failures::capsule::capsule;
use crate::failures::finding::primary_finding;
use crate::failures::group::{FailureGroup, Placement};
use crate::jobs::batch::Batch;
use crate::runner::determinism::Difference;
use crate::runner::finished::FinishedRun;
use crate::runner::fuzz::Job;
use crate::runner::fuzz::thread::{FuzzThread, is_determinism_checked};
use crate::runner::worker::locked;
use std::sync::atomic::Ordering;
use whitewater_check::property::Property;
use whitewater_scenario::plan::Plan;
use whitewater_sim::internal::memory;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::{Outcome, Verdict};

impl FuzzThread<'_> {
    /// Adds a run to the results. Returns true if it failed.
    pub(super) fn record(&mut self, mut run: FinishedRun) -> bool {
        let (shared, state, job, seed) = (self.shared, self.state, run.job, run.seed);
        let batch = shared.jobs[job].batch();
        // A rejected seed is not a failure. It is counted so that a resumed campaign skips it.
        let Ok((verdict, difference)) = &mut run.result else {
            locked(&shared.skipped)[job] += 1;
            return run.add_to(&mut locked(&state.summaries)[job], batch.scenario, &shared.causes);
        };
        let outcome = verdict.outcome();
        let needs_rerun = match outcome {
            // Violations are grouped by causal trail, which needs the full trace of a rerun.
            Outcome::Violated => true,
            // A replay has a higher event limit than a campaign, so it would not end at the same step.
            Outcome::Unmet if verdict.events >= shared.options.settings.max_events => false,
            // Nor would it run out of memory at the same step.
            Outcome::Unmet if memory::ran_out_of_memory(verdict) => false,
            Outcome::Unmet => !self.count_if_not_smallest(job, verdict),
            Outcome::Held => false,
        };
        if needs_rerun {
            let rerun_difference =
                self.with_status(job, seed, |thread| thread.capture_failure(job, &batch, verdict));
            *difference = difference.or(rerun_difference);
        }
        shared.causes.add_exercised(run.exercised);
        state.runs_done.fetch_add(1, Ordering::Relaxed);
        state.virtual_time.fetch_add(verdict.time, Ordering::Relaxed);
        // A stall is left out here, because progress reports count it under its property.
        state
            .unmet_runs
            .fetch_add(u64::from(outcome == Outcome::Unmet && verdict.stalled.is_none()), Ordering::Relaxed);
        let summary = &mut locked(&state.summaries)[job];
        summary.repeated += u64::from(is_determinism_checked(&batch, seed));
        let failed = run.add_to(summary, batch.scenario, &shared.causes);
        if failed {
            summary.add_failing(seed, shared.options.named);
        }
        failed
    }

    /// Counts a stall or an unmet expectation if its group already has a smaller run. These are grouped
    /// without a trace, so no rerun is needed. Returns true if the run was counted.
    fn count_if_not_smallest(&self, job: usize, verdict: &Verdict) -> bool {
        let Some(group) = FailureGroup::from_verdict(&self.shared.jobs[job].file, verdict) else {
            return false;
        };
        let mut groups = locked(&self.shared.groups);
        let is_counted = groups[job].placement(&group) == Placement::Counted;
        if is_counted {
            self.shared.listener.failed(&group);
            groups[job].add(group);
        }
        is_counted
    }

    /// Reruns a failing seed to the end of its plan and adds it to its group. Returns the difference if
    /// the rerun has another digest.
    fn capture_failure(&self, job: usize, batch: &Batch<'_>, verdict: &Verdict) -> Option<Difference> {
        let (plan, rerun) = self.rerun_to_end(batch, verdict.seed, verdict.outcome() == Outcome::Violated)?;
        self.save_failure(job, batch, &plan, &rerun);
        if rerun.failure_of(Property::Panicked).is_none() {
            self.report_unreproduced_panic(job, verdict);
        }
        let digests = (verdict.digest, rerun.digest);
        // If the first run may have stopped early, the digests are not comparable.
        let differs = digests.0 != digests.1 && !self.shared.options.settings.stop_early;
        differs.then_some(Difference { seed: verdict.seed, step: None, digests })
    }

    /// Reports a panic that did not recur. It has no capsule, so its message is the only evidence.
    fn report_unreproduced_panic(&self, job: usize, verdict: &Verdict) {
        let group = FailureGroup::from_verdict(&self.shared.jobs[job].file, verdict);
        if let Some(group) = group.filter(|group| group.property == Property::Panicked) {
            self.shared.listener.failed(&group);
            locked(&self.shared.groups)[job].add(group);
        }
    }

    /// Runs a seed to the end of its plan. The trace is only needed for a violation's causal trail.
    fn rerun_to_end(&self, batch: &Batch<'_>, seed: u64, with_trace: bool) -> Option<(Plan, Verdict)> {
        let keep = if with_trace { Keep::All } else { Keep::Nothing };
        let settings = Settings { keep, ladder: true, stop_early: false, ..self.shared.options.settings };
        let plan = batch.plan(seed);
        let verdict = self.worker.new_runner(batch).run(plan.clone(), &settings).ok()?;
        // A rerun that was cancelled or ran out of memory is incomplete and cannot become a capsule.
        (!self.worker.is_cancelled() && !memory::ran_out_of_memory(&verdict)).then_some((plan, verdict))
    }

    /// Restores a group from the interrupted campaign and rewrites its capsule.
    pub(super) fn restore_group(&self, job: usize, group: FailureGroup) {
        let batch = self.shared.jobs[job].batch();
        let rerun = self.rerun_to_end(&batch, group.seed, !group.is_unmet_expectation());
        let is_same = |other: FailureGroup| (other.property, other.step) == (group.property, group.step);
        let reproduced = rerun
            .filter(|(_, verdict)| FailureGroup::from_verdict(&group.scenario, verdict).is_some_and(is_same));
        if let Some((plan, verdict)) = &reproduced {
            self.save_failure(job, &batch, plan, verdict);
        }
        // A reproduced run has just been added to the group, so do not count it twice.
        let runs = group.runs.saturating_sub(reproduced.is_some().into());
        locked(&self.shared.groups)[job].add(FailureGroup { runs, ..group });
    }

    /// Adds a run to its group, and writes its capsule if it is the smallest of the group.
    fn save_failure(&self, job: usize, batch: &Batch<'_>, plan: &Plan, verdict: &Verdict) {
        let Some(finding) = primary_finding(verdict) else { return };
        let Job { scenario, file, schema, .. } = &self.shared.jobs[job];
        let Some(mut group) = FailureGroup::from_verdict(file, verdict) else { return };
        let name = group.file_name(scenario.name());
        // Hold the lock while writing, so that a larger run cannot overwrite a smaller one's capsule.
        let mut groups = locked(&self.shared.groups);
        if groups[job].placement(&group) == Placement::Smallest {
            let text = capsule(batch, plan, verdict, &finding, schema.as_deref());
            match self.shared.listener.capsule(&name, &text) {
                Ok(path) => group.capsule = Some(path),
                // The campaign continues without the capsule, and reports the first such error at the end.
                Err(error) => _ = locked(&self.shared.capsule_error).get_or_insert_with(|| error.to_string()),
            }
        }
        self.shared.listener.failed(&group);
        groups[job].add(group);
    }
}
