//! How a run ended, and the verdict that follows from that.

use crate::memory::out_of_memory_message;
use crate::recovery::diagnosis::RecoveryReport;
use crate::replica::System;
use crate::run::Settings;
use crate::run::limits::describe_resource_limit;
use crate::verdict::{EarlyEnd, ExpectationResult, RunDetails, Verdict};
use crate::world::World;
use crate::world::failures::ReportableFailures;
use crate::world::faults::lifetime;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;

pub(super) enum Ending {
    /// The loop stopped at the end of the scenario, at a violation or at a limit.
    Stopped,
    OutOfMemory,
    /// The system under test panicked.
    Panicked(Finding),
}

/// Describes why the run was ended early, if it was.
fn describe_exceeded_limit<S: System>(
    world: &World<S>,
    ending: &Ending,
    settings: &Settings,
) -> Option<ExpectationResult> {
    let World { environment, monitors, .. } = world;
    if matches!(ending, Ending::OutOfMemory) {
        return Some(EarlyEnd::OutOfMemory.result(&out_of_memory_message(environment)));
    }
    let livelock = monitors.livelock.diagnosis.as_ref().map(|details| EarlyEnd::Livelock.result(details));
    livelock
        .or_else(|| describe_resource_limit(environment, settings))
        .or_else(|| monitors.storm.diagnosis(environment))
}

pub(super) fn build_verdict<S: System>(
    world: &mut World<S>,
    ending: &Ending,
    recovery: &RecoveryReport,
    settings: &Settings,
    exemptions: &Exemptions,
) -> Verdict {
    lifetime::conclude_remaining(world);
    world.monitors.livelock.stop_tracing(&mut world.environment);
    if let Some(counts) = recovery.admin_counts {
        world.environment.counters.admin_request_counts = counts;
    }
    let mut panic_finding = None;
    if let Ending::Panicked(finding) = ending {
        world.environment.checks.report(finding.clone());
        panic_finding = Some(finding.clone());
    }
    // After a Log Order violation, the checks made during the run cannot decide whether the history is
    // linearizable. If the user has waived that violation or listed it as known, only the exhaustive
    // search can still fail the run.
    let checks = &world.environment.checks;
    let is_history_undecided =
        checks.is_history_undecided() && checks.findings().violation_of(Property::LogOrder).is_none();
    let needs_linearizability_search =
        (settings.judge || is_history_undecided) && !exemptions.waives(Property::Linearizability);
    let linearizability_result =
        if needs_linearizability_search { world.check_linearizability() } else { None };
    let exceeded_limit = describe_exceeded_limit(world, ending, settings);
    world.environment.stop_measuring(&world.admin_requests);
    let measures =
        world.environment.metrics.results(&world.plan, world.environment.action_reports.is_complete);
    let ReportableFailures { violation, liveness_violation: stalled, mut expectations, causes } =
        world.collect_failures(panic_finding, exceeded_limit.is_none(), &measures, recovery, exemptions);
    // Report an inconclusive linearizability search only if the run has not failed otherwise, and
    // the search was not caused by a Log Order violation that is a known failure.
    let has_log_order_violation = causes.iter().any(|cause| cause.property() == Property::LogOrder);
    let has_failed = has_log_order_violation
        || exceeded_limit.is_some()
        || expectations.iter().any(|expectation| !expectation.held && !expectation.over_seeds);
    expectations.extend(linearizability_result.filter(|result| result.held || !has_failed));
    expectations.extend(exceeded_limit);
    let environment = &world.environment;
    let findings = environment.checks.findings();
    let mut invariant_violations = findings.invariant_violations().to_vec();
    for violation in &mut invariant_violations {
        violation.finding.state_min_timeout(world.plan.timing.election_timeout_min);
    }
    let is_property_unchecked = |property: &Property| {
        let needs_observation = !matches!(property, Property::Progress | Property::Panicked);
        needs_observation && !environment.checks.was_checked(*property)
    };
    Verdict {
        scenario: world.plan.name.clone(),
        seed: world.plan.seed,
        system: world.systems.for_node(NodeId(0)).title().unwrap_or_else(|| world.plan.system.name.clone()),
        bug: world.plan.system.bug.clone(),
        nodes: world.plan.nodes,
        steps: environment.step_count,
        events: environment.counters.event_count,
        time: environment.now,
        digest: environment.digest.value(),
        ladder: world.step_digests.take().unwrap_or_default().0,
        faults: environment.action_reports.faults_by_kind.iter().sum(),
        families: environment.action_reports.faults_by_kind,
        commits: environment.counters.commits,
        violation,
        invariant_violations,
        expected: expectations,
        not_observed: Property::ALL.into_iter().filter(is_property_unchecked).collect(),
        markers: *environment.checks.markers(),
        measures,
        settling: recovery.outcome,
        stalled,
        history: settings.history.then(|| environment.checks.history().clone()),
        drawn: std::mem::take(&mut world.plan.drawn),
        action_log: world.environment.action_log.take(),
        trace: Vec::new(),
        details: RunDetails { causes, ..RunDetails::default() },
    }
}
