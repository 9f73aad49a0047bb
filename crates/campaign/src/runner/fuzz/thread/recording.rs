//! Adds a finished run to the campaign's results. For a failed run, also writes a capsule (saved
//! failing run).

use crate::causes::trail::needs_trace;
use crate::determinism::Difference;
use crate::failures::capsule::capsule;
use crate::failures::finding::failure_to_report;
use crate::failures::group::{ExampleDecision, FailureGroup};
use crate::jobs::batch::Batch;
use crate::recording::window::failure_step;
use crate::runner::finished::FinishedRun;
use crate::runner::fuzz::Job;
use crate::runner::fuzz::repeats::{LateRepeat, Repetition};
use crate::runner::fuzz::thread::FuzzThread;
use crate::runner::worker::lock_ignoring_poison;
use crate::seed::{Keep, SeedRequest, run_seed_on};
use std::sync::atomic::Ordering;
use whitewater_check::property::Property;
use whitewater_scenario::plan::Plan;
use whitewater_sim::memory;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::TraceRetention;
use whitewater_sim::verdict::{Outcome, Verdict};

impl FuzzThread<'_> {
    /// Adds a run to the results. Returns true if it failed.
    pub(super) fn add_run_to_results(&mut self, mut run: FinishedRun) -> bool {
        let (shared, thread_state, job_index, seed) =
            (self.shared, self.thread_state, run.job_index, run.seed);
        let batch = shared.jobs[job_index].batch();
        // A rejected seed is not a failure. It is counted so that a resumed campaign skips it.
        let Ok((verdict, difference)) = &mut run.result else {
            lock_ignoring_poison(&shared.rejected_seed_counts)[job_index] += 1;
            lock_ignoring_poison(&shared.open_runs).finish((job_index, seed));
            return run.add_to_summary(
                &mut lock_ignoring_poison(&thread_state.summaries)[job_index],
                batch.scenario,
                &shared.cause_log,
            );
        };
        let outcome = verdict.outcome();
        let needs_trace = failure_to_report(verdict).is_some_and(|failure| needs_trace(failure.property));
        let needs_rerun = match outcome {
            // Most violations are grouped by the chain of events that caused them, which only a rerun records.
            Outcome::Violated => needs_trace || !self.try_count_without_rerun(job_index, verdict),
            // Do not save a run that hit the campaign's event limit. A replay has a higher limit, so
            // it would not end at the same step.
            Outcome::Unmet if verdict.events >= shared.options.settings.max_events => false,
            // Do not save a run that ran out of memory, because a replay would not fail at the same step.
            Outcome::Unmet if memory::ran_out_of_memory(verdict) => false,
            Outcome::Unmet => !self.try_count_without_rerun(job_index, verdict),
            Outcome::Held => false,
        };
        if needs_rerun {
            let rerun = self.with_seed_monitored(job_index, seed, |thread| {
                thread.rerun_to_end(
                    &batch,
                    seed,
                    (outcome == Outcome::Violated && needs_trace).then(|| failure_step(verdict)),
                )
            });
            match rerun {
                Some((plan, rerun)) => {
                    *difference = difference.or(self.save_rerun(job_index, verdict, &plan, &rerun))
                }
                // The run stays unfinished, so that a resumed campaign repeats it and writes its capsule.
                None if self.worker.is_cancelled() => return true,
                None => {}
            }
        }
        lock_ignoring_poison(&shared.open_runs).finish((job_index, seed));
        thread_state.runs_done.fetch_add(1, Ordering::Relaxed);
        thread_state.total_virtual_time.fetch_add(verdict.time, Ordering::Relaxed);
        // Stalled runs are excluded here, because the progress display counts them as violations of the
        // `progress` property.
        thread_state
            .unmet_expectation_runs
            .fetch_add(u64::from(outcome == Outcome::Unmet && verdict.stalled.is_none()), Ordering::Relaxed);
        let summary = &mut lock_ignoring_poison(&thread_state.summaries)[job_index];
        match Repetition::of(&shared.jobs[job_index], seed) {
            // The rerun of a failure may have shown a difference already, which must not count twice.
            Repetition::Late if difference.is_none() => {
                let repeat = LateRepeat { job_index, first_digest: run.digest() };
                lock_ignoring_poison(&shared.late_repeats).waiting.push(repeat);
            }
            Repetition::Late | Repetition::AtOnce => summary.repeated += 1,
            Repetition::Never => {}
        }
        let has_failed = run.add_to_summary(summary, batch.scenario, &shared.cause_log);
        if has_failed {
            summary.add_failing(seed, shared.options.named);
        }
        has_failed
    }

    /// For a failure that is grouped without a trace: if its group already has a shorter run, only counts this one,
    /// and returns true.
    fn try_count_without_rerun(&self, job_index: usize, verdict: &Verdict) -> bool {
        let Some(group) = FailureGroup::from_verdict(&self.shared.jobs[job_index].file, verdict) else {
            return false;
        };
        let mut failure_groups = lock_ignoring_poison(&self.shared.failure_groups);
        let needs_only_counting =
            failure_groups[job_index].decide_example(&group) == ExampleDecision::Counted;
        if needs_only_counting {
            self.shared.listener.failed(&group);
            failure_groups[job_index].add(group);
        }
        needs_only_counting
    }

    /// Adds the rerun of a failing seed to its failure group. Returns a determinism failure if the rerun's
    /// digest differs from that of the original run.
    fn save_rerun(
        &self,
        job_index: usize,
        verdict: &Verdict,
        plan: &Plan,
        rerun: &Verdict,
    ) -> Option<Difference> {
        self.save_failure(job_index, &self.shared.jobs[job_index].batch(), plan, rerun);
        if rerun.failure_of(Property::Panicked).is_none() {
            self.report_unreproduced_panic(job_index, verdict);
        }
        let digests = (verdict.digest, rerun.digest);
        // Compare the trace digests only if the original run cannot have stopped early, because the
        // rerun always continues to the end.
        let digests_differ = digests.0 != digests.1 && !self.shared.options.settings.stop_early;
        digests_differ.then_some(Difference { seed: verdict.seed, step: None, digests })
    }

    /// Reports a panic that did not recur when its seed was rerun. No replayable file can be saved for
    /// such a panic, so only its message is reported.
    fn report_unreproduced_panic(&self, job_index: usize, verdict: &Verdict) {
        let group = FailureGroup::from_verdict(&self.shared.jobs[job_index].file, verdict);
        if let Some(group) = group.filter(|group| group.property == Property::Panicked) {
            self.shared.listener.failed(&group);
            lock_ignoring_poison(&self.shared.failure_groups)[job_index].add(group);
        }
    }

    /// Runs a seed to the end of its plan. Keeps the trace that leads to `traced_step`, which is needed only to find the
    /// chain of events that caused a violation.
    fn rerun_to_end(
        &self,
        batch: &Batch<'_>,
        seed: u64,
        traced_step: Option<u32>,
    ) -> Option<(Plan, Verdict)> {
        let settings = Settings {
            keep: TraceRetention::Nothing,
            ladder: true,
            stop_early: false,
            ..self.shared.options.settings
        };
        let request = SeedRequest::new(settings, traced_step.map_or(Keep::Verdict, Keep::TraceUpTo));
        let verdict =
            run_seed_on(self.worker.new_runner(batch).as_mut(), batch, seed, request).ok()?.into_verdict();
        // A rerun that was cancelled or ran out of memory is incomplete, so it cannot be saved for replay.
        (!self.worker.is_cancelled() && !memory::ran_out_of_memory(&verdict))
            .then(|| (batch.plan(seed), verdict))
    }

    /// Restores a failure group of the interrupted campaign, and writes the group's capsule (saved failing
    /// run) again.
    pub(super) fn restore_failure_group(&self, job_index: usize, group: FailureGroup) {
        let batch = self.shared.jobs[job_index].batch();
        let rerun =
            self.rerun_to_end(&batch, group.seed, (!group.is_unmet_expectation()).then_some(group.step));
        let is_same_failure = |rerun_group: FailureGroup| {
            (rerun_group.property, rerun_group.step) == (group.property, group.step)
        };
        let reproduced_run = rerun.filter(|(_, verdict)| {
            FailureGroup::from_verdict(&group.scenario, verdict).is_some_and(is_same_failure)
        });
        if let Some((plan, verdict)) = &reproduced_run {
            self.save_failure(job_index, &batch, plan, verdict);
        }
        // If the rerun reproduced the failure, it has just been added to the failure group, so do not
        // count that run twice.
        let runs_to_add = group.runs.saturating_sub(reproduced_run.is_some().into());
        lock_ignoring_poison(&self.shared.failure_groups)[job_index]
            .add(FailureGroup { runs: runs_to_add, ..group });
    }

    /// Adds a failed run to its failure group. If the run is the group's shortest, also writes it to a
    /// capsule (saved failing run).
    fn save_failure(&self, job_index: usize, batch: &Batch<'_>, plan: &Plan, verdict: &Verdict) {
        let Some(failure) = failure_to_report(verdict) else { return };
        let Job { scenario, file, schema, .. } = &self.shared.jobs[job_index];
        let Some(mut group) = FailureGroup::from_verdict(file, verdict) else { return };
        let file_name = group.file_name(scenario.name());
        // Hold the lock while writing, so that a longer run cannot overwrite the file of a shorter one.
        let mut failure_groups = lock_ignoring_poison(&self.shared.failure_groups);
        if failure_groups[job_index].decide_example(&group) == ExampleDecision::Smallest {
            let failure_file_text = capsule(batch, plan, verdict, &failure, schema.as_deref());
            match self.shared.listener.capsule(&file_name, &failure_file_text) {
                Ok(path) => group.capsule = Some(path),
                // The campaign continues without saving this run, and reports the first write error at
                // the end.
                Err(error) => {
                    _ = lock_ignoring_poison(&self.shared.first_save_error)
                        .get_or_insert_with(|| error.to_string())
                }
            }
        }
        self.shared.listener.failed(&group);
        failure_groups[job_index].add(group);
    }
}
