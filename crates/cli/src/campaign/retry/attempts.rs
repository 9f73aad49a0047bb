//! Chooses the runs that retry a saved failure.
//!
//! A shrunk capsule (saved failing run) scripts every event and ends right after its violation, so
//! an unrelated code change can make it pass while the bug remains. So there are several kinds of [`Attempt`].

use crate::campaign::retry::variations::vary_plan;
use whitewater_campaign::batch::{Overrides, RunnerFactory};
use whitewater_campaign::capsule::single_run_plan;
use whitewater_campaign::fuzz::Job;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::{KIT_CHOICES, with_options, within_fault_model};
use whitewater_check::exemptions::Exemptions;
use whitewater_check::property::Property;
use whitewater_scenario::from_plan;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_systems::program;

/// The total number of simulated steps to spend on timing variations of one saved failing run.
const VARIATION_STEP_BUDGET: u64 = 6_000;
/// The min and max number of timing variations of one saved failing run.
const VARIATION_COUNT_RANGE: (u64, u64) = (2, 48);

/// The total number of simulated steps to spend on rerunning a failure's scenario with other
/// seeds.
const OTHER_SEEDS_STEP_BUDGET: u64 = 30_000;
/// The min and max number of other seeds with which a failure's scenario is rerun.
const OTHER_SEED_COUNT_RANGE: (u64, u64) = (2, 32);

/// Short runs get 80 nearby schedules. The result mentions a regression that has had fewer than this.
const FEW_SCHEDULES: u64 = 20;

/// A kind of run that may reproduce a saved failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Attempt {
    /// Replays the saved run unchanged.
    AsRecorded,
    /// Replays the saved run, extended by its own duration or by one election timeout, whichever is
    /// longer.
    ExtendedDuration,
    /// Repeats the unshrunk run that found the failure.
    OriginalSeed,
    /// Runs timing variations of the saved run, and the unshrunk scenario with other seeds.
    NearbySchedules,
}

/// The work of one attempt.
#[derive(Clone, Copy, Debug)]
pub(super) struct AttemptCost {
    pub(super) attempt: Attempt,
    pub(super) runs: u64,
    pub(super) steps: u64,
}

/// A failure loaded from a file, with the plans (complete run settings) that retry it on the system
/// under test.
pub(super) struct SavedFailure {
    /// The recorded violation. `None` if the file is a plain scenario, such as one saved for a hung
    /// run.
    pub(super) failure: Option<RecordedFailure>,
    pub(super) recorded_plan: Plan,
    pub(super) unshrunk_plan: Option<Plan>,
    /// See [`is_scenario_edited`](super::origin::is_scenario_edited). Only the original seed runs then.
    pub(super) is_scenario_edited: bool,
    pub(super) runner_factory: RunnerFactory,
    /// The waivers and known failures that apply now, rather than those recorded with the failure.
    pub(super) exemptions: Exemptions,
}

impl SavedFailure {
    pub(super) fn property(&self) -> Option<Property> {
        self.failure.as_ref().map(|failure| failure.property)
    }

    /// Returns true if the saved run tests the scenario's `expect` conditions. Those conditions hold
    /// only for the original duration and timing.
    pub(super) fn tests_expectations(&self) -> bool {
        self.failure
            .as_ref()
            .map_or(!self.recorded_plan.expect.is_empty(), RecordedFailure::is_unmet_expectation)
    }

    /// Returns true if the saved run was not shrunk, so it is the run that first found the failure.
    pub(super) fn is_unshrunk_run(&self) -> bool {
        self.unshrunk_plan
            .as_ref()
            .is_some_and(|plan| single_run_plan(plan) == single_run_plan(&self.recorded_plan))
    }

    pub(super) fn original_seed(&self) -> u64 {
        self.unshrunk_plan.as_ref().unwrap_or(&self.recorded_plan).seed
    }

    /// Builds the jobs of an attempt, or none if it does not apply. `costs` are those of the earlier attempts.
    pub(super) fn jobs(&self, attempt: Attempt, costs: &[AttemptCost]) -> Result<Vec<Job>, String> {
        let plan = match attempt {
            Attempt::AsRecorded => (!self.is_scenario_edited).then_some(&self.recorded_plan),
            // The capsule of a missed expectation is never shrunk.
            Attempt::OriginalSeed if self.tests_expectations() => {
                self.unshrunk_plan.as_ref().filter(|_| self.is_scenario_edited)
            }
            Attempt::OriginalSeed => self.unshrunk_plan.as_ref().filter(|_| !self.is_unshrunk_run()),
            Attempt::ExtendedDuration | Attempt::NearbySchedules if self.tests_expectations() => None,
            Attempt::ExtendedDuration => {
                let mut plan = within_fault_model(&self.recorded_plan);
                plan.run_for =
                    plan.run_for.saturating_add(plan.run_for.max(plan.timing.election_timeout_max));
                return Ok(Vec::from_iter(self.job_for_plan(&plan, &self.exemptions).ok()));
            }
            Attempt::NearbySchedules => return Ok(self.nearby_schedule_jobs(costs)),
        };
        // Any other run may have a good excuse for a similar stall.
        let saved_stall = self.failure.as_ref().filter(|_| attempt == Attempt::AsRecorded);
        let exemptions =
            self.exemptions.clone().with_saved_stall(saved_stall.and_then(RecordedFailure::stall));
        let job_for = |plan: &Plan| {
            let keeps_expectations = self.failure.is_none() || self.tests_expectations();
            let plan = if keeps_expectations { plan.clone() } else { single_run_plan(plan) };
            self.job_for_plan(&plan, &exemptions)
        };
        plan.into_iter().chain(&plan.and_then(without_kit_choices)).map(job_for).collect()
    }

    fn nearby_schedule_jobs(&self, costs: &[AttemptCost]) -> Vec<Job> {
        // The steps of a run are estimated from an earlier attempt with the same plan.
        let run_count = |attempt, step_budget: u64, (min, max)| {
            let cost = costs.iter().find(|cost| cost.attempt == attempt).or(costs.first());
            (step_budget / cost.map_or(0, |cost| cost.steps).max(1)).clamp(min, max)
        };
        // The recovery deadline of a liveness failure may hold only for the exact recorded schedule. Such
        // a failure gets no timing variations, and other seeds only if its scenario is valid for any
        // seed.
        let is_stall = self.property() == Some(Property::Progress);
        let mut jobs = Vec::new();
        if !is_stall {
            let plan = within_fault_model(&self.recorded_plan);
            let indexes = 0..run_count(Attempt::AsRecorded, VARIATION_STEP_BUDGET, VARIATION_COUNT_RANGE);
            jobs.extend(
                indexes
                    .filter_map(|index| self.job_for_plan(&vary_plan(&plan, index), &self.exemptions).ok()),
            );
        }
        if let Some(plan) = self.unshrunk_plan.as_ref().filter(|plan| plan.free || !is_stall)
            && let Ok(job) =
                self.job_for_plan(&Plan { free: true, ..within_fault_model(plan) }, &self.exemptions)
        {
            let count = run_count(Attempt::OriginalSeed, OTHER_SEEDS_STEP_BUDGET, OTHER_SEED_COUNT_RANGE);
            let first_seed = plan.seed % (u64::MAX - OTHER_SEED_COUNT_RANGE.1) + 1;
            jobs.extend(SeedRange::new(first_seed, first_seed + count - 1).map(|seeds| Job { seeds, ..job }));
        }
        jobs
    }

    /// Says why a regression test is less likely than most to find its bug in `nearby_runs` schedules, if it is.
    pub(super) fn limitation(&self, nearby_runs: u64) -> Option<&'static str> {
        let is_stall = self.property() == Some(Property::Progress);
        let is_shrunk = self.failure.as_ref().is_some_and(|failure| failure.shrunk_from.is_some());
        Some(if self.tests_expectations() {
            "an expectation holds only for its own schedule"
        } else if is_shrunk && self.unshrunk_plan.is_none() {
            "its .original.json file is missing"
        } else if is_stall && nearby_runs == 0 {
            "a stall is not varied, and its saved run has a fixed seed"
        } else if within_fault_model(&self.recorded_plan) != self.recorded_plan {
            "nearby schedules leave out its faults outside the fault model"
        } else if nearby_runs < FEW_SCHEDULES {
            "its runs are long"
        } else {
            return None;
        })
    }

    pub(super) fn job_for_plan(&self, plan: &Plan, exemptions: &Exemptions) -> Result<Job, String> {
        let scenario =
            from_plan(plan, "A run of a saved failure.").map_err(|errors| errors[0].message.clone())?;
        Ok(Job {
            scenario: scenario.with_exemptions(exemptions),
            file: String::new(),
            seeds: SeedRange::single(plan.seed),
            overrides: Overrides::default(),
            runner: self.runner_factory,
            schema: None,
            estimated_steps: None,
        })
    }
}

/// A plan that names no choice of its kit may have been saved by a kit that drew none. This is the run that it had then.
fn without_kit_choices(plan: &Plan) -> Option<Plan> {
    let is_declared = |name: &&str| program::declared_options().iter().any(|option| option == name);
    let names = Vec::from_iter(KIT_CHOICES.iter().map(|choice| choice.name).filter(is_declared));
    let names_none = names.iter().all(|name| !plan.system.options.contains_key(*name));
    (plan.system.name == program::NAME && !names.is_empty() && names_none)
        .then(|| with_options(plan, names, 0))
}
