//! Decides whether a saved failure still occurs. Campaigns and regression tests both use this.
//!
//! A shrunk capsule ends right after its violation and scripts every event, so an unrelated change can make it
//! pass while the bug remains. It counts as no longer reproducing only after every [`Attempt`] has passed.

use crate::campaign::retry::nearby::{is_within_fault_model, variation};
use crate::campaign::retry::rerun::{Rerun, rerun_with_causes};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::batch::{MakeRunner, Overrides};
use whitewater_campaign::capsule::single_run;
use whitewater_campaign::fuzz::{CauseCounts, How, Job};
use whitewater_campaign::internal::undecided_runs;
use whitewater_campaign::seeds::SeedRange;
use whitewater_check::exemptions::{Cause, Exemptions};
use whitewater_check::property::{Class, Property};
use whitewater_report::words::counted;
use whitewater_scenario::internal::from_plan;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::found::Found;
use whitewater_scenario::scenario::{Scenario, Seeds};

/// The steps to spend on variations of a capsule, and the range of their number.
const VARIATION_STEPS: u64 = 6_000;
const VARIATIONS: (u64, u64) = (2, 48);

/// The steps to spend on other seeds of the original run, and the range of their number.
const SEED_STEPS: u64 = 30_000;
const SEEDS: (u64, u64) = (2, 32);

/// A way to reproduce a saved failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Attempt {
    /// The capsule as it is.
    Recorded,
    /// The capsule for twice as long, and for at least one more election timeout.
    Extended,
    /// The run that found the failure, before shrinking.
    OriginalSeed,
    /// Variations of the capsule, and other seeds of the original run.
    Nearby,
}

/// How the attempts ended.
#[derive(Default)]
pub(crate) enum Outcome {
    /// No run has failed.
    #[default]
    Passed,
    /// A run of this attempt and this job failed, hung or was nondeterministic.
    Failed(Attempt, Box<(Job, Rerun)>),
    /// The system or the parser refused a run, for this reason.
    Refused(String),
    Interrupted,
}

/// A saved failure, with its plans for the system under test.
pub(crate) struct SavedFailure {
    /// `None` for a scenario that is not a capsule, such as that of a hang.
    pub(crate) found: Option<Found>,
    pub(crate) recorded: Plan,
    pub(crate) original: Option<Plan>,
    pub(crate) runner: MakeRunner,
    /// The current waivers and known failures, not those of the capsule.
    pub(crate) exemptions: Exemptions,
}

/// The results of the attempts for one saved failure.
#[derive(Default)]
pub(crate) struct Attempted {
    pub(crate) outcome: Outcome,
    /// The runs and steps of each attempt that was made.
    work: Vec<(Attempt, u64, u64)>,
    /// The causes of the failures that occurred, known or not.
    causes: Vec<Cause>,
    /// The known failures of other properties that ended a run, and the number of these runs.
    ended_by: BTreeSet<Cause>,
    ended_runs: u64,
}

impl Attempted {
    /// The causes of the failures that occurred, including the known ones that ended a run.
    pub(crate) fn into_causes(self) -> Vec<Cause> {
        self.causes.into_iter().chain(self.ended_by).collect()
    }

    /// Why passing runs prove nothing, if a known failure ended one before the saved failure could occur.
    pub(crate) fn inconclusive(&self) -> Option<String> {
        let cause = self.ended_by.first()?;
        let more = if self.ended_by.len() > 1 { ", and others" } else { "" };
        let (ended, runs) = (self.ended_runs.min(self.runs()), counted(self.runs(), "run"));
        Some(format!("inconclusive: a known failure ended {ended} of {runs} ({cause}{more})"))
    }

    pub(crate) fn runs(&self) -> u64 {
        self.work.iter().map(|(_, runs, _)| runs).sum()
    }

    /// How many runs as long as that of `attempt` fit into `steps`. An unshrunk capsule is its own
    /// original run.
    fn affordable(&self, attempt: Attempt, steps: u64, (min, max): (u64, u64)) -> u64 {
        let each =
            self.work.iter().find(|work| work.0 == attempt).or(self.work.first()).map_or(0, |work| work.2);
        (steps / each.max(1)).clamp(min, max)
    }
}

/// Makes these attempts in order, for each failure until one of them decides.
pub(crate) fn attempt_all(
    failures: &[SavedFailure],
    attempts: &[Attempt],
    how: How,
    stop: &AtomicBool,
) -> Vec<Attempted> {
    // Causes are counted for all runs together, so a known failure could be attributed to the wrong capsule.
    if failures.len() > 1 && failures.iter().any(|saved| !saved.exemptions.known_failures().is_empty()) {
        return failures.chunks(1).flat_map(|alone| attempt_all(alone, attempts, how, stop)).collect();
    }
    let mut results: Vec<Attempted> = failures.iter().map(|_| Attempted::default()).collect();
    for &attempt in attempts {
        let (mut jobs, mut counts) = (Vec::new(), Vec::new());
        for (saved, result) in failures.iter().zip(&mut results) {
            let own = saved.jobs(attempt, result).unwrap_or_else(|why| {
                result.outcome = Outcome::Refused(why);
                Vec::new()
            });
            counts.push(own.len());
            jobs.extend(own);
        }
        jobs.iter_mut().enumerate().for_each(|(index, job)| job.file = index.to_string());
        // Each thread starts its own copy of an external program.
        let threads = if attempt == Attempt::Nearby { how.threads } else { how.threads.min(jobs.len()) };
        let (runs, causes) = rerun_with_causes(&jobs, How { threads, ..how }, stop);
        let mut runs = jobs.into_iter().zip(runs);
        for ((saved, result), count) in failures.iter().zip(&mut results).zip(counts).filter(|one| one.1 > 0)
        {
            saved.judge(attempt, runs.by_ref().take(count).collect(), &causes, result);
            if stop.load(Ordering::Relaxed) && matches!(result.outcome, Outcome::Passed) {
                result.outcome = Outcome::Interrupted;
            }
        }
    }
    results
}

impl SavedFailure {
    pub(crate) fn property(&self) -> Option<Property> {
        self.found.as_ref().map(|found| found.property)
    }

    /// Returns true if the expectations of the plan are what is tested. They were written for its own length
    /// and timing.
    fn tests_expectations(&self) -> bool {
        self.found.as_ref().map_or(self.recorded.has_expectations(), Found::is_unmet_expectation)
    }

    /// Returns true if the capsule records an unmet expectation of a scenario that has changed since. Editing
    /// the scenario is one way to correct such a failure, so the old copy must not fail forever.
    pub(crate) fn is_outdated(&self) -> bool {
        self.found.as_ref().is_some_and(Found::is_unmet_expectation)
            && self.original.as_ref().is_some_and(|plan| single_run(plan) != single_run(&self.recorded))
    }

    /// Returns true if the recorded run is the original one.
    fn is_original(&self) -> bool {
        self.original.as_ref().is_some_and(|plan| single_run(plan) == single_run(&self.recorded))
    }

    /// The runs of an attempt. There are none if it does not apply, or if an earlier attempt has decided.
    fn jobs(&self, attempt: Attempt, so_far: &Attempted) -> Result<Vec<Job>, String> {
        let plan = &self.recorded;
        let can_vary = !self.tests_expectations() && is_within_fault_model(plan);
        let plan = match attempt {
            _ if !matches!(so_far.outcome, Outcome::Passed) => None,
            Attempt::Recorded => (!self.is_outdated()).then(|| plan.clone()),
            Attempt::OriginalSeed => self.original.clone().filter(|_| !self.is_original()),
            Attempt::Extended | Attempt::Nearby if !can_vary => None,
            Attempt::Extended => {
                let run_for = plan.run_for.saturating_add(plan.run_for.max(plan.timing.election_timeout_max));
                return Ok(Vec::from_iter(self.job(&Plan { run_for, ..plan.clone() }).ok()));
            }
            Attempt::Nearby => return Ok(self.nearby(so_far)),
        };
        plan.iter().map(|plan| self.job(&single_run(plan))).collect()
    }

    fn nearby(&self, so_far: &Attempted) -> Vec<Job> {
        // A deadline to recover may hold only for the exact schedule, unless it was written for any seed.
        let is_stall = self.property() == Some(Property::Progress);
        let count =
            if is_stall { 0 } else { so_far.affordable(Attempt::Recorded, VARIATION_STEPS, VARIATIONS) };
        let variations = (0..count).filter_map(|number| self.job(&variation(&self.recorded, number)).ok());
        let original =
            self.original.iter().filter(|plan| is_within_fault_model(plan) && (plan.free || !is_stall));
        let other_seeds = original.filter_map(|plan| {
            let count = so_far.affordable(Attempt::OriginalSeed, SEED_STEPS, SEEDS);
            let first = plan.seed % (u64::MAX - SEEDS.1) + 1;
            let job = self.job(&Plan { free: true, ..plan.clone() }).ok()?;
            Some(Job { seeds: SeedRange::new(first, first + count - 1)?, ..job })
        });
        variations.chain(other_seeds).collect()
    }

    fn job(&self, plan: &Plan) -> Result<Job, String> {
        let scenario =
            from_plan(plan, "A run of a saved failure.").map_err(|errors| errors[0].message.clone())?;
        Ok(Job {
            scenario: scenario.with_exemptions(&self.exemptions),
            file: String::new(),
            seeds: SeedRange::one(plan.seed),
            overrides: Overrides::default(),
            runner: self.runner,
            schema: None,
        })
    }

    /// Returns true if a run shows the recorded failure.
    pub(crate) fn is_same(&self, Rerun { summary, .. }: &Rerun) -> bool {
        match self.property() {
            None => false,
            Some(_) if self.tests_expectations() => summary.unmet > 0,
            Some(Property::Progress) => summary.totals.stalled > 0 && summary.unmet > 0,
            Some(property) => summary.found.contains_key(&property),
        }
    }

    fn has_failed(&self, attempt: Attempt, run: &Rerun) -> bool {
        let summary = &run.summary;
        // A capsule may miss expectations that were meant for another length or for many seeds.
        let is_unmet = match attempt {
            Attempt::Recorded if self.found.is_some() && !self.is_original() => undecided_runs(summary) > 0,
            Attempt::Recorded | Attempt::OriginalSeed => summary.unmet > 0,
            Attempt::Extended | Attempt::Nearby => false,
        };
        self.is_same(run) || is_unmet || summary.violated > 0 || summary.differing > 0 || run.hung
    }

    fn judge(&self, attempt: Attempt, runs: Vec<(Job, Rerun)>, causes: &CauseCounts, result: &mut Attempted) {
        let totals = || runs.iter().map(|(_, run)| &run.summary.totals);
        result.work.push((attempt, totals().map(|one| one.runs).sum(), totals().map(|one| one.steps).sum()));
        let refusal = runs.iter().find_map(|(_, run)| run.summary.refused.clone());
        let is_unfinished = totals().any(|one| one.runs == 0);
        let failed = runs.into_iter().filter(|(_, run)| self.has_failed(attempt, run));
        let failed = failed.min_by_key(|(_, run)| !self.is_same(run));
        for (cause, count) in causes.known.iter().filter(|(cause, _)| self.can_be_hidden_by(cause)) {
            result.ended_by.insert(cause.clone());
            result.ended_runs += count.runs;
        }
        for cause in causes.known.keys().chain(causes.new.keys()) {
            let is_own = self.property().is_none_or(|property| property == cause.property())
                || failed.iter().any(|(_, run)| run.summary.found.contains_key(&cause.property()));
            if is_own && (failed.is_some() || self.exemptions.knows(cause)) && !result.causes.contains(cause)
            {
                result.causes.push(cause.clone());
            }
        }
        result.outcome = match (failed, refusal) {
            (Some(failed), _) => Outcome::Failed(attempt, Box::new(failed)),
            (None, Some(why)) => Outcome::Refused(why),
            (None, None) if is_unfinished => Outcome::Interrupted,
            (None, None) => Outcome::Passed,
        };
    }

    /// Returns true if a failure with this cause can end a run before the saved failure occurs.
    fn can_be_hidden_by(&self, cause: &Cause) -> bool {
        if cause.property() != Property::Progress {
            return cause.property().class() == Class::Outcome;
        }
        // A stall ends only the recovery check, which follows `run_for`.
        self.found.as_ref().and_then(|found| found.time).is_some_and(|time| time > self.recorded.run_for)
    }

    /// Why passing runs do not show that the bug is fixed, if they do not.
    pub(crate) fn exemption(&self, result: &Attempted) -> Option<String> {
        let is_waived = |property: &Property| {
            self.job(&self.recorded).is_ok_and(|job| job.batch().exemptions().waives(*property))
        };
        let waived =
            self.property().filter(is_waived).map(|property| format!("{} is waived", property.name()));
        waived.or_else(|| (!result.causes.is_empty()).then(|| "known failure".to_owned()))
    }

    fn original_seed(&self) -> u64 {
        self.original.as_ref().unwrap_or(&self.recorded).seed
    }

    /// Says which run failed, and how. `now` is the failure in the capsule of that run.
    pub(crate) fn failure_evidence(&self, attempt: Attempt, run: &Rerun, now: Option<Property>) -> String {
        let what = match now {
            _ if self.is_same(run) => "still reproduces".to_owned(),
            Some(property) => format!("now violates {}", property.name()),
            None if run.hung => "a step does not return".to_owned(),
            None if run.summary.differing > 0 => "its run is nondeterministic".to_owned(),
            None => "fails".to_owned(),
        };
        match attempt {
            Attempt::Recorded => what,
            Attempt::Extended => format!("{what} when run past its recorded end"),
            Attempt::OriginalSeed => format!("{what} with its original seed {}", self.original_seed()),
            Attempt::Nearby => format!("{what} in a nearby schedule"),
        }
    }

    /// Says which runs passed.
    pub(crate) fn pass_evidence(&self, result: &Attempted) -> String {
        let seed = self.original_seed();
        if self.is_outdated() {
            return format!("its scenario has changed, and seed {seed} passes now");
        }
        let way = |&(attempt, runs, _): &(Attempt, u64, u64)| match attempt {
            Attempt::Recorded => "as recorded".to_owned(),
            Attempt::Extended => "past its recorded end".to_owned(),
            Attempt::OriginalSeed => format!("with its original seed {seed}"),
            Attempt::Nearby => format!("in {runs} nearby schedules"),
        };
        let ways = match &result.work.iter().map(way).collect::<Vec<_>>()[..] {
            [first @ .., last] if first.len() > 1 => format!("{}, and {last}", first.join(", ")),
            few => few.join(" and "),
        };
        format!("no longer reproduces (run {ways})")
    }

    /// The capsule of a failed run: its failure and its text.
    pub(crate) fn current_capsule(&self, attempt: Attempt, run: &Rerun) -> Option<(Found, String)> {
        let capsule = Scenario::parse("capsule", run.capsule.as_ref()?).ok()?;
        let shrunk_from = match attempt {
            Attempt::Recorded | Attempt::Extended => {
                self.found.as_ref().and_then(|found| found.shrunk_from.clone())
            }
            Attempt::OriginalSeed | Attempt::Nearby => None,
        };
        let found = Found { shrunk_from, ..capsule.found()?.clone() };
        let text = capsule.resolved(&own_plan(&capsule), Some(&found));
        Some((found, text))
    }
}

/// The plan of a scenario for the seed that it names.
pub(crate) fn own_plan(scenario: &Scenario) -> Plan {
    match scenario.seeds() {
        Seeds::Fixed(seed) | Seeds::Free(Some(seed)) => scenario.plan(seed),
        Seeds::Free(None) => scenario.plan(1),
    }
}

/// The plan of the current scenario `origin` for the seed that found the failure in `capsule`.
pub(crate) fn original_plan(capsule: &Scenario, origin: &Job) -> Plan {
    origin.batch().plan(
        match (origin.scenario.seeds(), capsule.found().and_then(|found| found.shrunk_from.as_ref())) {
            (Seeds::Fixed(seed), _) => seed,
            (Seeds::Free(_), Some(from)) => from.seed,
            (Seeds::Free(_), None) => own_plan(capsule).seed,
        },
    )
}
