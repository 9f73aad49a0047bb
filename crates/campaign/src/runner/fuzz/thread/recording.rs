//! Adds a finished run to the results, and writes a capsule if it failed.

use crate::failures::capsule::capsule;
use crate::failures::finding::failure;
use crate::failures::group::{Group, Place};
use crate::jobs::batch::Batch;
use crate::runner::determinism::Difference;
use crate::runner::finished::Finished;
use crate::runner::fuzz::Job;
use crate::runner::fuzz::thread::{Thread, is_repeated};
use crate::runner::worker::locked;
use std::sync::atomic::Ordering;
use whitewater_check::property::Property;
use whitewater_scenario::plan::Plan;
use whitewater_sim::internal::memory;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::{Outcome, Verdict};

impl Thread<'_> {
    /// Adds a run to the results. Returns true if it failed.
    pub(super) fn record(&mut self, mut run: Finished) -> bool {
        let (shared, state, job, seed) = (self.shared, self.state, run.job, run.seed);
        let batch = shared.jobs[job].batch();
        let Ok((verdict, difference)) = &mut run.result else {
            locked(&shared.skipped)[job] += 1;
            return run.add_to(&mut locked(&state.summaries)[job], batch.scenario, &shared.causes);
        };
        let outcome = verdict.outcome();
        let is_caught = match outcome {
            Outcome::Violated => true,
            // A replay has a higher event limit than a campaign, so it would not end at the same step.
            Outcome::Unmet if verdict.events >= shared.how.settings.max_events => false,
            // Nor would it run out of memory at the same step.
            Outcome::Unmet if memory::ran_out(verdict) => false,
            Outcome::Unmet => !self.counts(job, verdict),
            Outcome::Held => false,
        };
        if is_caught {
            let again = self.watched(job, seed, |thread| thread.catch(job, &batch, verdict));
            *difference = difference.or(again);
        }
        shared.causes.add_exercised(run.exercised);
        state.done.fetch_add(1, Ordering::Relaxed);
        state.time.fetch_add(verdict.time, Ordering::Relaxed);
        state
            .unmet
            .fetch_add(u64::from(outcome == Outcome::Unmet && verdict.stalled.is_none()), Ordering::Relaxed);
        let summary = &mut locked(&state.summaries)[job];
        summary.repeated += u64::from(is_repeated(&batch, seed));
        let failed = run.add_to(summary, batch.scenario, &shared.causes);
        if failed {
            summary.add_failing(seed, shared.how.named);
        }
        failed
    }

    /// Counts a stall or an unmet expectation if a smaller run of its group is known. These are grouped without a
    /// trace, so the run need not be repeated. Returns true if the run was counted.
    fn counts(&self, job: usize, verdict: &Verdict) -> bool {
        let Some(group) = Group::of(&self.shared.jobs[job].file, verdict) else { return false };
        let mut groups = locked(&self.shared.groups);
        let is_known = groups[job].place(&group) == Place::Counted;
        if is_known {
            self.shared.records.failed(&group);
            groups[job].add(group);
        }
        is_known
    }

    /// Runs a failing run again to the end of its plan, with its full trace, and adds it to its group. Returns the
    /// difference if the second run differs.
    fn catch(&self, job: usize, batch: &Batch<'_>, verdict: &Verdict) -> Option<Difference> {
        let (plan, again) = self.film(batch, verdict.seed, verdict.outcome() == Outcome::Violated)?;
        self.keep(job, batch, &plan, &again);
        if again.found_of(Property::Panicked).is_none() {
            self.keep_panic(job, verdict);
        }
        let digests = (verdict.digest, again.digest);
        let differs = digests.0 != digests.1 && !self.shared.how.settings.stop_early;
        differs.then_some(Difference { seed: verdict.seed, step: None, digests })
    }

    /// Reports a panic that did not recur. It has no capsule, so its message is the only evidence.
    fn keep_panic(&self, job: usize, verdict: &Verdict) {
        let group = Group::of(&self.shared.jobs[job].file, verdict);
        if let Some(group) = group.filter(|group| group.property == Property::Panicked) {
            self.shared.records.failed(&group);
            locked(&self.shared.groups)[job].add(group);
        }
    }

    /// Runs a seed to the end of its plan. Only the trail of a violation needs the trace.
    fn film(&self, batch: &Batch<'_>, seed: u64, traced: bool) -> Option<(Plan, Verdict)> {
        let keep = if traced { Keep::All } else { Keep::Nothing };
        let settings = Settings { keep, ladder: true, stop_early: false, ..self.shared.how.settings };
        let plan = batch.plan(seed);
        let verdict = self.worker.new_runner(batch).run(plan.clone(), &settings).ok()?;
        (!self.worker.is_left() && !memory::ran_out(&verdict)).then_some((plan, verdict))
    }

    /// Adds a group that an earlier process found, and writes its capsule again.
    pub(super) fn catch_again(&self, job: usize, group: Group) {
        let batch = self.shared.jobs[job].batch();
        let filmed = self.film(&batch, group.seed, !group.is_unmet_expectation());
        let is_same = |found: Group| (found.property, found.step) == (group.property, group.step);
        let caught = filmed.filter(|(_, verdict)| Group::of(&group.scenario, verdict).is_some_and(is_same));
        if let Some((plan, verdict)) = &caught {
            self.keep(job, &batch, plan, verdict);
        }
        let runs = group.runs.saturating_sub(caught.is_some().into());
        locked(&self.shared.groups)[job].add(Group { runs, ..group });
    }

    /// Adds a run to its group, and writes its capsule if it is the smallest of the group.
    fn keep(&self, job: usize, batch: &Batch<'_>, plan: &Plan, verdict: &Verdict) {
        let Some(finding) = failure(verdict) else { return };
        let Job { scenario, file, schema, .. } = &self.shared.jobs[job];
        let Some(mut group) = Group::of(file, verdict) else { return };
        let name = group.file_name(scenario.name());
        let mut groups = locked(&self.shared.groups);
        if groups[job].place(&group) == Place::Smallest {
            let text = capsule(batch, plan, verdict, &finding, schema.as_deref());
            match self.shared.records.capsule(&name, &text) {
                Ok(place) => group.capsule = Some(place),
                Err(error) => _ = locked(&self.shared.trouble).get_or_insert_with(|| error.to_string()),
            }
        }
        self.shared.records.failed(&group);
        groups[job].add(group);
    }
}
