//! A mock runner whose result is determined by the seed, so that tests can produce any outcome.

use whitewater_campaign::batch::RunnerFactory;
use whitewater_check::finding::{Fact, Finding, InvariantViolation};
use whitewater_check::markers::{Marker, Markers};
use whitewater_check::property::Property;
use whitewater_check::types::{At, NodeId};
use whitewater_scenario::family::Family;
use whitewater_scenario::measure::{Histogram, Measure, Measurements};
use whitewater_scenario::plan::Plan;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::trace::{Record, RecordKind, TraceRetention};
use whitewater_sim::verdict::{
    ExpectationKey, ExpectationResult, RecoveryOutcome, RunDetails, StepDigest, Verdict,
};

/// A minimal scenario for the mock runner.
pub(crate) const MOCK_SCENARIO_JSON: &str = r#"{ "version": 1, "name": "made-up", "about": "For tests.", "nodes": 3, "run_for": "1s",
    "system": { "whitewater": { "entries_per_append": { "one_of": [1, 2] }, "bug": "a-bug" } } }"#;

const MOCK_TRACE_RECORD: Record = Record {
    time: 1,
    step: 1,
    cause: 0,
    term: 1,
    a: 0,
    b: 0,
    node: NodeId(0),
    peer: NodeId(0),
    what: RecordKind::Interval,
};

/// A runner that derives its verdict from the seed.
///
/// Seeds ending in 3 violate a property, seeds ending in 7 miss an expectation, and seeds ending
/// in 5 meet a `sometimes` expectation. Every fourth seed stalls; for every eighth, recovery is
/// impossible. Each run measures two values: its seed and 1,000. Seed 20 is nondeterministic: its
/// digest depends on the number of earlier runs.
pub(crate) struct MockRunner {
    run_count: u64,
}

impl Runner for MockRunner {
    fn run(&mut self, plan: Plan, settings: &Settings) -> Result<Verdict, Unsupported> {
        assert_ne!(plan.seed, 99, "a bug in the runner");
        if plan.system.bug.as_deref() == Some("unknown") {
            return Err(Unsupported("no such bug".to_owned()));
        }
        self.run_count += 1;
        let location = At { time: 5, step: 2, ..At::default() };
        let violation_of =
            |property| Finding { property, at: location, facts: vec![Fact::new(location, "a fact")] };
        let invariant_violation =
            InvariantViolation { finding: violation_of(Property::Monotonicity), count: 2 };
        let is_violated = plan.seed % 10 == 3;
        let expectation_result = |description: &str, passed, spans_all_seeds| ExpectationResult {
            what: ExpectationKey::from_stored(description),
            remark: None,
            measured: String::new(),
            held: passed,
            over_seeds: spans_all_seeds,
        };
        let digest_offset = u64::from(plan.seed == 20) * self.run_count;
        let mut coverage_counts = Markers::default();
        coverage_counts.add(Marker::Crashes);
        Ok(Verdict {
            scenario: plan.name,
            seed: plan.seed,
            system: plan.system.name,
            bug: plan.system.bug,
            nodes: 3 + (plan.seed % 2) as u8 * 2,
            steps: 3,
            events: 10,
            time: 1_000,
            digest: plan.seed.wrapping_mul(7).wrapping_add(digest_offset),
            ladder: if settings.ladder {
                vec![step_digest(1, 1), step_digest(2, 2 + digest_offset as u32), step_digest(3, 3)]
            } else {
                Vec::new()
            },
            faults: 1,
            commits: 2,
            violation: is_violated.then(|| violation_of(Property::LogMatching)),
            invariant_violations: if is_violated { vec![invariant_violation] } else { Vec::new() },
            expected: vec![
                expectation_result("sometimes five", plan.seed % 10 == 5, true),
                expectation_result("not seven", plan.seed % 10 != 7, false),
            ],
            not_observed: Vec::new(),
            markers: coverage_counts,
            families: fault_counts(plan.seed as u32 % 3),
            measures: Measurements {
                histograms: [(Measure::ElectionTime, histogram_of([plan.seed, 1_000]))].into(),
                ..Measurements::default()
            },
            settling: match plan.seed % 8 {
                0 => RecoveryOutcome::Impossible,
                4 => RecoveryOutcome::Stalled,
                _ => RecoveryOutcome::Settled,
            },
            stalled: None,
            history: None,
            drawn: Vec::new(),
            action_log: None,
            details: RunDetails::default(),
            trace: if settings.keep == TraceRetention::All { vec![MOCK_TRACE_RECORD] } else { Vec::new() },
        })
    }
}

fn fault_counts(ring_partition_count: u32) -> [u32; Family::COUNT] {
    let mut counts = [0; Family::COUNT];
    (counts[Family::Crash as usize], counts[Family::Ring as usize]) = (1, ring_partition_count);
    counts
}

/// A histogram of these values.
pub(crate) fn histogram_of(values: impl IntoIterator<Item = u64>) -> Histogram {
    let mut histogram = Histogram::default();
    values.into_iter().for_each(|value| histogram.add(value));
    histogram
}

/// Creates a `MockRunner`.
pub(crate) const MOCK_RUNNER_FACTORY: RunnerFactory = || Box::new(MockRunner { run_count: 0 });

fn step_digest(step: u32, digest: u32) -> StepDigest {
    StepDigest { step, digest }
}
