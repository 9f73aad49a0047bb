//! Relates a capsule (saved failing run) to the scenario that it came from.

use whitewater_campaign::fuzz::Job;
use whitewater_check::property::Property;
use whitewater_scenario::plan::{Claim, ClientRetries, Plan};
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_scenario::scenario::{Scenario, Seeds};
use whitewater_scenario::{source_digest, with_source};
use whitewater_sim::verdict::{EarlyEnd, ExpectationKey, ExpectationResult};

/// Returns the run plan of a scenario, using the seed in the scenario file, or seed 1 by default.
pub(crate) fn default_plan(scenario: &Scenario) -> Plan {
    match scenario.seeds() {
        Seeds::Fixed(seed) | Seeds::Free(Some(seed)) => scenario.plan(seed),
        Seeds::Free(None) => scenario.plan(1),
    }
}

/// Returns the plan that runs the current scenario of `scenario_job` with the seed that first found the
/// failure saved in `capsule`.
pub(crate) fn plan_for_original_seed(capsule: &Scenario, scenario_job: &Job) -> Plan {
    scenario_job.batch().plan(
        match (
            scenario_job.scenario.seeds(),
            capsule.recorded_failure().and_then(|failure| failure.shrunk_from.as_ref()),
        ) {
            (Seeds::Fixed(seed), _) => seed,
            (Seeds::Free(_), Some(original_run)) => original_run.seed,
            (Seeds::Free(_), None) => default_plan(capsule).seed,
        },
    )
}

/// The keys of all that the saved run missed, including the simulator's own expectations.
pub(super) fn missed_keys(failure: &RecordedFailure) -> impl Iterator<Item = ExpectationKey> {
    ExpectationResult::from_stored_facts(&failure.facts).map(|result| result.what)
}

/// The keys of the scenario's own expectations that the saved run missed.
pub(super) fn missed_expectations(failure: &RecordedFailure) -> impl Iterator<Item = ExpectationKey> {
    missed_keys(failure).filter(|key| key.kind().is_declared())
}

/// Returns true if one run of many cannot miss this expectation.
fn needs_many_seeds(claim: &Claim) -> bool {
    claim.spans_seeds() && !matches!(claim, Claim::Bound(bound) if bound.limits_every_value())
}

/// Like [`plan_for_original_seed`]. The run of a missed expectation is judged by all current expectations, however they
/// are worded now, except new ones that need many seeds.
pub(super) fn plan_for_retry(capsule: &Scenario, scenario_job: &Job) -> Plan {
    let mut plan = plan_for_original_seed(capsule, scenario_job);
    if let Some(failure) =
        capsule.recorded_failure().filter(|failure| plan.free && failure.is_unmet_expectation())
    {
        plan.expect.retain(|claim| {
            !needs_many_seeds(claim)
                || missed_expectations(failure).any(|key| key == ExpectationKey::of(claim))
        });
    }
    plan
}

/// Makes a saved plan follow its scenario in how a run is judged, so that the two cannot disagree.
pub(super) fn judge_as_scenario(plan: &mut Plan, capsule: &Scenario, scenario_job: &Job) {
    let current = plan_for_original_seed(capsule, scenario_job);
    let Some(failure) = capsule.recorded_failure() else { return };
    let is_real_time = [plan.timing, current.timing].iter().all(|timing| timing.real_time == Some(true));
    if is_real_time && failure.property == Property::Progress {
        // The timeouts are the Raft's own, and a change of them may be the fix.
        plan.timing = current.timing;
    }
    if failure.is_unmet_expectation() {
        // With a fixed seed, a known failure would accept a max or a min that fails the scenario. But only a fixed seed
        // can miss a percentile or a `sometimes` by itself.
        plan.free = current.free && !plan.expect.iter().any(needs_many_seeds);
    } else if failure.stall().is_some() && !is_built_in(&scenario_job.scenario) {
        plan.settle_within = current.settle_within;
    } else {
        // The user may have raised the limit in the scenario or in the project file.
        plan.settle_within = plan.settle_within.max(current.settle_within);
    }
}

/// Returns true if the capsule records a missed expectation, and the user has since changed the run or that expectation. The
/// edit may be the fix, so the saved copy of the old scenario must not keep failing.
pub(super) fn is_scenario_edited(capsule: &Scenario, scenario_job: &Job) -> bool {
    let Some(failure) = capsule.recorded_failure().filter(|failure| failure.is_unmet_expectation()) else {
        return false;
    };
    // These are saved as missed expectations, but a node is at fault.
    let is_bug = ExpectationResult::from_stored_facts(&failure.facts)
        .any(|result| matches!(result.early_end(), Some(EarlyEnd::MessageStorm | EarlyEnd::Livelock)));
    let digest = source_digest(capsule);
    if is_bug || digest.is_some() && digest == source_digest(&scenario_job.scenario) {
        return false;
    }
    let recorded = default_plan(capsule);
    let mut current = plan_for_original_seed(capsule, scenario_job);
    let keys = Vec::from_iter(current.expect.iter().map(ExpectationKey::of));
    // The releases that saved no digest had other defaults.
    if digest.is_none() {
        // Their built-in scenarios differ too, and the user has no file to edit.
        if is_built_in(&scenario_job.scenario) {
            return false;
        }
        restore_old_defaults(&mut current, &recorded);
        let retries = recorded.client_retries;
        let has_preset = scenario_job.scenario.preset().is_some();
        current.disk.partial_writes &= recorded.disk.partial_writes;
        if has_preset || retries == ClientRetries::OnTimeout {
            current.client_retries = retries;
        }
        if has_preset {
            current.system.clone_from(&recorded.system);
        }
    }
    // The command line chooses the system and its planted bug.
    current.system.bug.clone_from(&recorded.system.bug);
    if current.system.name != recorded.system.name {
        current.system.clone_from(&recorded.system);
    }
    missed_expectations(failure).any(|key| !keys.contains(&key)) || !is_same_run(&current, &recorded)
}

/// Returns true for a built-in scenario without `--set`, which has no source of the user's.
fn is_built_in(scenario: &Scenario) -> bool {
    source_digest(scenario) == source_digest(&with_source(scenario.clone(), None, &[]))
}

/// Gives `plan` the defaults of earlier releases, where its capsule has them.
pub(super) fn restore_old_defaults(plan: &mut Plan, capsule_plan: &Plan) {
    plan.compose_faults &= capsule_plan.compose_faults;
    if let Some((capacity, recorded)) = plan.capacity.as_mut().zip(capsule_plan.capacity.as_ref()) {
        capacity.overtaking &= recorded.overtaking;
    }
}

/// Returns true if the plans differ at most in what they expect and measure.
fn is_same_run(a: &Plan, b: &Plan) -> bool {
    let run_text = |plan: &Plan| {
        let plan = Plan { free: false, measures: Vec::new(), ..plan.clone().without_expectations() };
        Scenario::format_plan(&plan, None, "")
    };
    run_text(a) == run_text(b)
}
