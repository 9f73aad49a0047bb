//! Runs the attempts at a saved failure, and decides what they show, for both campaigns and regression tests.
//!
//! A saved failure passes only on evidence: its recorded run was repeated, the check that had failed ran, and no attempt failed.

use crate::campaign::retry::attempts::{Attempt, AttemptCost, SavedFailure};
use crate::campaign::retry::origin::{default_plan, missed_expectations, missed_keys};
use crate::campaign::retry::rerun::{RerunResult, rerun_with_causes};
use crate::output::progress::ProgressKind;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::fuzz::{CauseCounts, FuzzOptions, Job};
use whitewater_campaign::summary::Summary;
use whitewater_check::exemptions::Cause;
use whitewater_check::finding::Stall;
use whitewater_check::property::{Property, PropertyClass};
use whitewater_report::format::pluralize;
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_sim::stall_symptom;
use whitewater_sim::verdict::{ExpectationKey, ExpectationKind};

/// What the attempts say about a saved failure. Each text is for the report.
pub(super) enum RetryVerdict {
    Passed(String),
    /// The failure is waived or known, or a known failure ended its runs first.
    Skipped(String),
    /// No run has failed, but that is no evidence of a fix.
    Inconclusive(String),
    Failed(Box<FailedAttempt>),
    /// The system under test or the scenario parser rejected a run.
    Rejected(String),
    Interrupted,
}

/// A run that failed, hung or was nondeterministic.
pub(super) struct FailedAttempt {
    pub(super) attempt: Attempt,
    pub(super) job: Job,
    pub(super) run: RerunResult,
    /// Whether it has the saved kind of failure. Any stall counts for a saved stall, whose bug it may hide.
    pub(super) is_same_failure: bool,
    /// Its failure, and the text of its capsule.
    pub(super) capsule: Option<(RecordedFailure, String)>,
    pub(super) description: String,
}

/// The result of all attempts at one saved failure.
pub(super) struct Retried {
    pub(super) verdict: RetryVerdict,
    pub(super) runs: u64,
    pub(super) nearby_runs: u64,
    /// The causes of the failures that they had, including known failures.
    pub(super) causes: Vec<Cause>,
}

/// Makes the attempts at each saved failure in turn, until one does not pass.
pub(super) fn retry_failures(
    failures: &[SavedFailure],
    attempts: &[Attempt],
    options: FuzzOptions,
    stop_flag: &AtomicBool,
    progress: ProgressKind,
) -> Vec<Retried> {
    // Failure causes are counted over all runs of a batch. With known failures configured, retry one
    // saved failure at a time, so that no cause is attributed to the wrong one.
    if failures.len() > 1 && failures.iter().any(|saved| !saved.exemptions.known_failures().is_empty()) {
        let retry = |single_failure| retry_failures(single_failure, attempts, options, stop_flag, progress);
        return failures.chunks(1).flat_map(retry).collect();
    }
    let mut retries = Vec::from_iter(failures.iter().map(Retry::new));
    for &attempt in attempts {
        let mut jobs = Vec::new();
        let mut job_counts = Vec::new();
        for retry in &mut retries {
            let new_jobs = retry.jobs(attempt);
            job_counts.push(new_jobs.len());
            jobs.extend(new_jobs);
        }
        for (index, job) in jobs.iter_mut().enumerate() {
            job.file = index.to_string();
        }
        // Each thread starts its own process of an external system, so start no more threads than needed.
        let threads = if attempt == Attempt::NearbySchedules {
            options.threads
        } else {
            options.threads.min(jobs.len())
        };
        let (runs, causes) =
            rerun_with_causes(&jobs, FuzzOptions { threads, ..options }, stop_flag, progress);
        let mut runs = jobs.into_iter().zip(runs);
        for (retry, job_count) in retries.iter_mut().zip(job_counts).filter(|(_, count)| *count > 0) {
            retry.record(attempt, runs.by_ref().take(job_count).collect(), &causes);
            if stop_flag.load(Ordering::Relaxed) {
                retry.early_verdict.get_or_insert(RetryVerdict::Interrupted);
            }
        }
    }
    retries.into_iter().map(Retry::finish).collect()
}

/// The state of the attempts at one saved failure.
struct Retry<'a> {
    saved: &'a SavedFailure,
    /// Set by an attempt that did not pass.
    early_verdict: Option<RetryVerdict>,
    costs: Vec<AttemptCost>,
    /// Whether the check that had failed has run.
    has_evidence: bool,
    causes: Vec<Cause>,
    /// The known failures that ended a run before the saved failure could occur, and the number of those runs.
    masking_causes: BTreeSet<Cause>,
    masked_runs: u64,
}

impl<'a> Retry<'a> {
    fn new(saved: &'a SavedFailure) -> Self {
        Self {
            saved,
            early_verdict: None,
            costs: Vec::new(),
            has_evidence: false,
            causes: Vec::new(),
            masking_causes: BTreeSet::new(),
            masked_runs: 0,
        }
    }

    fn jobs(&mut self, attempt: Attempt) -> Vec<Job> {
        if self.early_verdict.is_some() {
            return Vec::new();
        }
        self.saved.jobs(attempt, &self.costs).unwrap_or_else(|reason| {
            self.early_verdict = Some(RetryVerdict::Rejected(reason));
            Vec::new()
        })
    }

    fn record(&mut self, attempt: Attempt, runs: Vec<(Job, RerunResult)>, causes: &CauseCounts) {
        let saved = self.saved;
        let summaries = || runs.iter().map(|(_, run)| &run.summary);
        self.costs.push(AttemptCost {
            attempt,
            runs: summaries().map(|summary| summary.totals.runs).sum(),
            steps: summaries().map(|summary| summary.totals.steps).sum(),
        });
        self.has_evidence |= summaries().any(|summary| saved.was_checked(attempt, summary, causes));
        let rejection = summaries().find_map(|summary| summary.refused.clone()).map(RetryVerdict::Rejected);
        let interruption =
            summaries().any(|summary| summary.totals.runs == 0).then_some(RetryVerdict::Interrupted);
        let failed_runs = runs.into_iter().filter(|(_, run)| saved.has_failed(attempt, run));
        let failed_run = failed_runs.min_by_key(|(_, run)| !saved.is_shown_by(run));
        for (cause, count) in causes.known.iter().filter(|(cause, _)| saved.can_be_masked_by(cause)) {
            self.masking_causes.insert(cause.clone());
            self.masked_runs += count.runs;
        }
        for cause in causes.known.keys().chain(causes.new.keys()) {
            let is_relevant = saved.property().is_none_or(|property| property == cause.property())
                || failed_run.iter().any(|(_, run)| run.summary.found.contains_key(&cause.property()));
            if is_relevant
                && (failed_run.is_some() || saved.exemptions.is_known(cause))
                && !self.causes.contains(cause)
            {
                self.causes.push(cause.clone());
            }
        }
        let failure =
            failed_run.map(|(job, run)| RetryVerdict::Failed(Box::new(saved.describe(attempt, job, run))));
        self.early_verdict = failure.or(rejection).or(interruption);
    }

    fn finish(mut self) -> Retried {
        let runs = self.costs.iter().map(|cost| cost.runs).sum();
        let nearby = self.costs.iter().find(|cost| cost.attempt == Attempt::NearbySchedules);
        let nearby_runs = nearby.map_or(0, |cost| cost.runs);
        let verdict = self.early_verdict.take().unwrap_or_else(|| self.verdict_without_failure(runs));
        Retried {
            verdict,
            runs,
            nearby_runs,
            causes: self.causes.into_iter().chain(self.masking_causes).collect(),
        }
    }

    fn verdict_without_failure(&self, runs: u64) -> RetryVerdict {
        let saved = self.saved;
        let is_waived = |property: &Property| {
            let job = saved.job_for_plan(&saved.recorded_plan, &saved.exemptions);
            job.is_ok_and(|job| job.batch().exemptions().waives(*property))
        };
        if let Some(property) = saved.property().filter(is_waived) {
            RetryVerdict::Skipped(format!("{} is waived", property.name()))
        } else if !self.causes.is_empty() {
            RetryVerdict::Skipped("known failure".to_owned())
        } else if let Some(cause) = self.masking_causes.first() {
            let suffix = if self.masking_causes.len() > 1 { ", and others" } else { "" };
            RetryVerdict::Skipped(format!(
                "a known failure ended {} of {} ({cause}{suffix})",
                self.masked_runs.min(runs),
                pluralize(runs, "run")
            ))
        } else if saved.is_scenario_edited {
            let seed = saved.original_seed();
            RetryVerdict::Passed(format!(
                "its scenario has changed, and seed {seed} meets the current expectations"
            ))
        } else if !self.has_evidence {
            let gap = match saved.property() {
                Some(Property::Progress) if saved.tests_expectations() => "its expectation was not evaluated",
                Some(Property::Progress) => "the recovery of its recorded run was not fully checked",
                Some(_) | None => "no run checked the property that it had violated",
            };
            RetryVerdict::Inconclusive(format!("{gap}; if its bug is fixed, delete the file"))
        } else {
            RetryVerdict::Passed(self.describe_attempts())
        }
    }

    fn describe_attempts(&self) -> String {
        let describe = |cost: &AttemptCost| match cost.attempt {
            Attempt::AsRecorded => "as recorded".to_owned(),
            Attempt::ExtendedDuration => "past its recorded end".to_owned(),
            Attempt::OriginalSeed => format!("with its original seed {}", self.saved.original_seed()),
            Attempt::NearbySchedules => format!("in {} nearby schedules", cost.runs),
        };
        let descriptions = match &Vec::from_iter(self.costs.iter().map(describe))[..] {
            [all_but_last @ .., last] if all_but_last.len() > 1 => {
                format!("{}, and {last}", all_but_last.join(", "))
            }
            one_or_two => one_or_two.join(" and "),
        };
        format!("no longer reproduces (run {descriptions})")
    }
}

impl SavedFailure {
    /// Returns true if the check that had failed has run in these runs.
    fn was_checked(&self, attempt: Attempt, summary: &Summary, causes: &CauseCounts) -> bool {
        let Some(failure) = &self.failure else { return true };
        if failure.property != Property::Progress {
            // After the fix, a shrunk run may end before it gets to the check.
            return !summary.not_observed.contains(&failure.property)
                || causes.exercised.is_some_and(|checks| checks.covers(failure.property));
        }
        let was_evaluated = |key: ExpectationKey| {
            summary.expectations.iter().any(|((_, other_key), counts)| *other_key == key && counts.met > 0)
        };
        attempt == Attempt::AsRecorded
            && match failure.stall().and_then(|finding| finding.stall()) {
                None => missed_expectations(failure).all(was_evaluated),
                Some(kind) => {
                    summary.totals.impossible == 0
                        && (kind == Stall::Recovery || summary.omitted_probes() == 0)
                }
            }
    }

    /// Returns true if a run shows the recorded failure.
    fn is_shown_by(&self, RerunResult { summary, .. }: &RerunResult) -> bool {
        match &self.failure {
            None => false,
            Some(failure) if failure.is_unmet_expectation() => {
                missed_keys(failure).any(|key| summary.missed_by.contains_key(&key))
            }
            Some(failure) if failure.property == Property::Progress => {
                summary.totals.stalled > 0 && summary.unmet > 0
            }
            Some(failure) => summary.found.contains_key(&failure.property),
        }
    }

    fn has_failed(&self, attempt: Attempt, run: &RerunResult) -> bool {
        let summary = &run.summary;
        // A shrunk or varied run may miss expectations that were written for another duration or for many
        // seeds, so an unmet expectation counts as a failure only for the original run.
        let has_unmet_expectation = match attempt {
            Attempt::AsRecorded
                if self.failure.is_some() && !self.tests_expectations() && !self.is_unshrunk_run() =>
            {
                summary.undecided_runs() > 0
            }
            // An action may wait for a state that only the bug brings about.
            Attempt::AsRecorded | Attempt::OriginalSeed => {
                let is_idle_action = |key: &ExpectationKey| key.kind() == ExpectationKind::TimelineRuns;
                summary.unmet > 0 && (self.failure.is_none() || !summary.missed_by.keys().all(is_idle_action))
            }
            Attempt::ExtendedDuration | Attempt::NearbySchedules => false,
        };
        self.is_shown_by(run)
            || has_unmet_expectation
            || summary.violated > 0
            || summary.differing > 0
            || run.has_hung_run
    }

    /// Returns true if a failure with this cause can end a run before the saved failure occurs.
    fn can_be_masked_by(&self, cause: &Cause) -> bool {
        if cause.property() != Property::Progress {
            return cause.property().class() == PropertyClass::Outcome;
        }
        // A liveness failure ends the run during the recovery phase, which starts after `run_for`. It can
        // therefore mask only a failure that was recorded in that phase.
        self.failure
            .as_ref()
            .and_then(|failure| failure.time)
            .is_some_and(|time| time > self.recorded_plan.run_for)
    }

    fn describe(&self, attempt: Attempt, job: Job, run: RerunResult) -> FailedAttempt {
        let capsule = self.capsule_of(attempt, &run);
        let is_same_failure = self.is_shown_by(&run);
        let stall_change = capsule.as_ref().and_then(|(failure, _)| self.describe_stall_change(failure));
        let what = match capsule.as_ref().map(|(failure, _)| failure.property) {
            _ if is_same_failure => stall_change.unwrap_or_else(|| "still reproduces".to_owned()),
            Some(Property::Progress) if run.summary.totals.stalled == 0 => "misses an expectation".to_owned(),
            Some(property) => format!("now violates {}", property.name()),
            None if run.has_hung_run => "a step does not return".to_owned(),
            None if run.summary.differing > 0 => "its run is nondeterministic".to_owned(),
            None => "fails".to_owned(),
        };
        let description = match attempt {
            Attempt::AsRecorded => what,
            Attempt::ExtendedDuration => format!("{what} when run past its recorded end"),
            Attempt::OriginalSeed if self.is_scenario_edited => {
                format!("{what} with seed {} of its edited scenario", self.original_seed())
            }
            Attempt::OriginalSeed => format!("{what} with its original seed {}", self.original_seed()),
            Attempt::NearbySchedules => format!("{what} in a nearby schedule"),
        };
        FailedAttempt { attempt, job, run, is_same_failure, capsule, description }
    }

    /// Compares two stalls. `None` unless both this failure and `found` are stalls, and they differ.
    fn describe_stall_change(&self, found: &RecordedFailure) -> Option<String> {
        // Another release may have described the very same run in other words.
        let saved = self.failure.as_ref().filter(|saved| saved.digest != found.digest)?;
        let symptom = |failure: &RecordedFailure| stall_symptom(&failure.stall()?.facts.first()?.text);
        let before = symptom(saved)?;
        let now = symptom(found)?;
        (before != now).then(|| format!("fails differently (before: {before}; now: {now})"))
    }

    fn capsule_of(&self, attempt: Attempt, run: &RerunResult) -> Option<(RecordedFailure, String)> {
        let capsule = Scenario::parse("capsule", run.capsule_text.as_ref()?).ok()?;
        let shrunk_from = match attempt {
            Attempt::AsRecorded | Attempt::ExtendedDuration => {
                self.failure.as_ref().and_then(|failure| failure.shrunk_from.clone())
            }
            Attempt::OriginalSeed | Attempt::NearbySchedules => None,
        };
        let failure = RecordedFailure { shrunk_from, ..capsule.recorded_failure()?.clone() };
        let text = capsule.resolved_text(&default_plan(&capsule), Some(&failure));
        Some((failure, text))
    }
}
