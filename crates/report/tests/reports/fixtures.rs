//! Test fixtures: hard-coded scenarios, verdicts (results of one run) and summaries (results of all
//! runs of a scenario).

use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::summary::Summary;
use whitewater_check::finding::{Fact, Finding, InvariantViolation};
use whitewater_check::markers::{Marker, Markers};
use whitewater_check::property::Property;
use whitewater_check::types::{At, NodeId};
use whitewater_report::subject::{CommandOptions, Subject};
use whitewater_scenario::family::Family;
use whitewater_scenario::measure::{Histogram, Measure, MeasureBound, Measurements};
use whitewater_scenario::plan::{Bound, Claim, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::trace::{Record, RecordKind};
use whitewater_sim::verdict::{ExpectationKey, ExpectationResult, RecoveryOutcome, RunDetails, Verdict};

pub(crate) fn test_subject(name: &str, seeds: SeedRange) -> Subject {
    let options = CommandOptions { program: "whitewater".to_owned(), ..CommandOptions::default() };
    let scenario_json = r#"{ "version": 1, "name": "a", "about": "A.", "nodes": 5, "run_for": "8s", "timeline": [
        { "at": "20ms", "do": { "crash": { "node": "n2" } }, "note": "One falls." }] }"#;
    let file = format!("scenarios/{name}.json");
    let scenario = Scenario::parse(&file, scenario_json).expect("the scenario is right");
    Subject {
        name: name.to_owned(),
        file,
        scenario,
        seeds,
        variant: None,
        is_required: false,
        fixed: false,
        asked: options,
    }
}

pub(crate) fn event_location(time_ms: u64, step: u32) -> At {
    At { time: time_ms * 1_000_000, step, node: NodeId(4) }
}

pub(crate) fn passing_verdict(seed: u64) -> Verdict {
    let mut coverage_markers = Markers::default();
    coverage_markers.add(Marker::LeaderElected);
    let record_at_step = |step| Record {
        time: u64::from(step) * 1_000_000,
        step,
        cause: 0,
        term: step,
        a: 1,
        b: step,
        node: NodeId(0),
        peer: NodeId(0),
        what: RecordKind::Applied,
    };
    Verdict {
        scenario: "swarm".to_owned(),
        seed,
        system: "whitewater".to_owned(),
        bug: None,
        nodes: 5,
        steps: 2_310,
        events: 4_000,
        time: 8_000_000_000,
        digest: 0xabc,
        ladder: Vec::new(),
        faults: 0,
        commits: 412,
        violation: None,
        invariant_violations: Vec::new(),
        expected: Vec::new(),
        not_observed: vec![Property::Audit],
        markers: coverage_markers,
        families: [0; Family::COUNT],
        measures: Measurements::default(),
        settling: RecoveryOutcome::Settled,
        stalled: None,
        history: None,
        drawn: Vec::new(),
        action_log: None,
        details: RunDetails::default(),
        trace: (1..=40).map(record_at_step).collect(),
    }
}

pub(crate) fn violated_verdict(seed: u64) -> Verdict {
    let violation_details = vec![
        Fact::new(event_location(1_907, 61), "n1 applied [2] c1#1 (term 1)"),
        Fact::new(event_location(2_318, 87), "n5 applied [2] c2#1 (term 2)"),
    ];
    let invariant_violation = Finding {
        property: Property::CommittedByTheRule,
        at: event_location(1_900, 61),
        facts: vec![Fact::new(
            event_location(1_900, 61),
            "n1 led term 3 and committed [2] of term 1 by counting",
        )],
    };
    let random_parameters =
        vec![("nodes".to_owned(), "5".to_owned()), ("network.loss".to_owned(), "0.12".to_owned())];
    Verdict {
        violation: Some(Finding {
            property: Property::StateMachineSafety,
            at: event_location(2_318, 87),
            facts: violation_details,
        }),
        invariant_violations: vec![InvariantViolation { finding: invariant_violation, count: 3 }],
        drawn: random_parameters,
        ..passing_verdict(seed)
    }
}

pub(crate) fn unmet_expectation_verdict(seed: u64) -> Verdict {
    let expectation_result = |description: &str, measured_value: &str, passed| ExpectationResult {
        what: ExpectationKey::from_stored(description),
        remark: None,
        measured: measured_value.to_owned(),
        held: passed,
        over_seeds: false,
    };
    let expectation_results = vec![
        expectation_result("leader within 1.000s", "151.2ms", true),
        expectation_result("finally logs equal", "no", false),
    ];
    Verdict { expected: expectation_results, ..passing_verdict(seed) }
}

/// Returns a passing run's result with two crashes, a ring partition, the given election times and
/// one randomly chosen scenario parameter.
pub(crate) fn verdict_with_elections(seed: u64, election_times_ms: &[u64]) -> Verdict {
    let mut histogram = Histogram::default();
    election_times_ms.iter().for_each(|time_ms| histogram.add(time_ms * 1_000_000));
    let mut verdict = passing_verdict(seed);
    (verdict.families[Family::Crash as usize], verdict.families[Family::Ring as usize]) = (2, 1);
    verdict.measures.histograms.insert(Measure::ElectionTime, histogram);
    verdict.drawn = vec![("chaos[0].swarm".to_owned(), "crash, ring off".to_owned())];
    verdict
}

/// Summarises `verdicts` for a scenario that expects the median election time, taken over all seeds,
/// to satisfy `bound`.
pub(crate) fn summary_with_election_bound(seeds: SeedRange, bound: Bound, verdicts: Vec<Verdict>) -> Summary {
    let expectation = Claim::Bound(MeasureBound { measure: Measure::ElectionTime, percent: 50, bound });
    let plan = Plan { expect: vec![expectation], free: true, ..test_subject("a", seeds).scenario.plan(1) };
    let mut summary = Summary::for_plan(seeds, &plan);
    for mut verdict in verdicts {
        let (_, description) = summary.expectations.keys().next().expect("the plan has a bound").clone();
        verdict.expected = vec![ExpectationResult {
            what: ExpectationKey::from_stored(&description),
            remark: None,
            measured: String::new(),
            held: false,
            over_seeds: true,
        }];
        summary.add(verdict);
    }
    summary
}

pub(crate) fn summary_of_runs(seeds: SeedRange, verdicts: Vec<Verdict>) -> Summary {
    let mut summary = Summary::new(seeds);
    verdicts.into_iter().for_each(|verdict| summary.add(verdict));
    summary
}
