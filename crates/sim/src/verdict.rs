//! The result of one run: property violations, expectation results, counters and metrics.

mod details;
mod key;
mod result;

pub use details::{RunDetails, UselessLeader};
pub use key::{ExpectationKey, ExpectationKind};
pub use result::{EarlyEnd, ExpectationResult, Remark, is_unmet_cause, unmet_cause};
pub use whitewater_scenario::ladder::StepDigest;

use crate::record::actions::ActionLog;
use crate::record::trace::Record;
use whitewater_check::finding::{FactKind, Finding, InvariantViolation};
use whitewater_check::history::History;
use whitewater_check::markers::Markers;
use whitewater_check::property::Property;
use whitewater_check::types::Nanos;
use whitewater_scenario::family::Family;
use whitewater_scenario::measure::Measurements;
use whitewater_scenario::plan::Quantifier;

/// The result of running one scenario with one seed on one system.
#[derive(Clone, Debug)]
pub struct Verdict {
    /// The scenario's name.
    pub scenario: String,
    /// The run's random seed.
    pub seed: u64,
    /// The system under test.
    pub system: String,
    /// The name of the bug that was deliberately injected into the system, if any.
    pub bug: Option<String>,
    /// How many nodes the cluster has.
    pub nodes: u8,
    /// The number of steps in the run. A step is one node handling one event.
    pub steps: u32,
    /// The number of events that the simulator took from its event queue.
    pub events: u64,
    /// Virtual time at the end, in nanoseconds.
    pub time: Nanos,
    /// A hash of every event in the run and its outcome. Identical runs have identical digests.
    pub digest: u64,
    /// The run's digest after each step, in the order in which the steps ended. Empty unless
    /// [`Settings::ladder`](crate::run::Settings::ladder) is set.
    pub ladder: Vec<StepDigest>,
    /// How many faults were injected.
    pub faults: u32,
    /// The number of injected faults of each kind, in the order of [`Family::ALL`].
    pub families: [u32; Family::COUNT],
    /// How many client commands were applied.
    pub commits: u64,
    /// The safety violation, if any. By default, a safety violation ends the run.
    pub violation: Option<Finding>,
    /// The protocol invariants that were violated, each with its first violation.
    pub invariant_violations: Vec<InvariantViolation>,
    /// The expectation results: first the scenario's expectations, in order, then the built-in ones.
    pub expected: Vec<ExpectationResult>,
    /// The properties that could not be checked on this system, or that are waived.
    pub not_observed: Vec<Property>,
    /// How often each noteworthy situation, such as a lost write, occurred in the run.
    pub markers: Markers,
    /// The metrics that the scenario requests, each with a histogram of its samples.
    pub measures: Measurements,
    /// The outcome of the recovery phase.
    pub settling: RecoveryOutcome,
    /// The liveness violation, if the cluster stalled in the recovery phase.
    pub stalled: Option<Finding>,
    /// The client history, if the settings request it.
    pub history: Option<History>,
    /// The scenario parameters that were chosen at random for this seed, as pairs of the parameter's
    /// path in the scenario and its value.
    pub drawn: Vec<(String, String)>,
    /// The run as scenario actions that reproduce it without randomness, if the settings request it.
    pub action_log: Option<Box<ActionLog>>,
    /// The trace, if the settings request it.
    pub trace: Vec<Record>,
    /// The results that do not decide the outcome.
    pub details: RunDetails,
}

/// The outcome of the recovery phase, which checks liveness after faults end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecoveryOutcome {
    /// The run ended before the recovery phase began or before the phase finished.
    NotReached,
    /// The cluster recovered: a new request was answered, and the live nodes agree.
    Settled,
    /// The cluster did not recover, and no injected fault explains the stall.
    Stalled,
    /// The check was skipped: an injected fault prevents recovery. [`Verdict::liveness_skip_reason`] gives the reason.
    Impossible,
}

/// The outcome of a single run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    /// The run passed. An expected violation counts as a pass.
    Held,
    /// An expectation was not met.
    Unmet,
    /// A property was violated, or the system under test panicked.
    Violated,
}

impl Verdict {
    /// The outcome of this run, ignoring expectations that a campaign evaluates over all its seeds.
    #[must_use]
    pub fn outcome(&self) -> Outcome {
        let has_violation = self.violations().any(|finding| !self.is_violation_expected(finding.property));
        let has_unmet_expectation = self.unmet().next().is_some();
        match (has_violation, has_unmet_expectation) {
            (true, _) => Outcome::Violated,
            (false, true) => Outcome::Unmet,
            (false, false) => Outcome::Held,
        }
    }

    /// Why the liveness check was skipped, if the run ended as [`RecoveryOutcome::Impossible`].
    #[must_use]
    pub fn liveness_skip_reason(&self) -> Option<&str> {
        let skipped_check = self
            .expected
            .iter()
            .find(|expectation| expectation.kind() == ExpectationKind::RecoverySkipped)?;
        Some(&skipped_check.measured)
    }

    /// Describes what was left unchecked because part of the liveness check, such as retrying an
    /// unfinished request on the recovered cluster, could not run.
    #[must_use]
    pub fn omitted_probe(&self) -> Option<&str> {
        let skipped_check_result =
            self.expected.iter().find(|expectation| expectation.kind() == ExpectationKind::ProbeOmitted)?;
        Some(&skipped_check_result.measured)
    }

    /// The expectations that this run did not meet.
    pub fn unmet(&self) -> impl Iterator<Item = &ExpectationResult> {
        self.expected.iter().filter(|expectation| !expectation.held && !expectation.over_seeds)
    }

    /// The unmet expectations, excluding the one that reports a liveness stall.
    pub fn unmet_except_stall(&self) -> impl Iterator<Item = &ExpectationResult> {
        self.unmet().filter(|result| self.stalled.is_none() || result.kind() != ExpectationKind::Recovery)
    }

    /// Returns true if the scenario expects a property violation. If that violation occurs, earlier
    /// protocol invariant violations count as expected too.
    #[must_use]
    pub fn expects_violation(&self) -> bool {
        self.expected.iter().any(|expectation| matches!(expectation.kind(), ExpectationKind::Violation(_)))
    }

    /// Why the run was ended early, if it was.
    #[must_use]
    pub fn early_end(&self) -> Option<EarlyEnd> {
        self.unmet().find_map(ExpectationResult::early_end)
    }

    /// The run's stall, unless the scenario expects it.
    #[must_use]
    pub fn unexpected_stall(&self) -> Option<&Finding> {
        let expected_stall = ExpectationKind::Violation(Property::Progress);
        self.stalled.as_ref().filter(|_| self.expected.iter().all(|result| result.kind() != expected_stall))
    }

    /// Returns true if a `committed_at_least` was met only during the recovery check.
    #[must_use]
    pub fn has_late_commits(&self) -> bool {
        self.is_met_late(ExpectationKind::CommittedAtLeast)
    }

    /// Returns true if an `eventually` was met only after the faults had ended.
    #[must_use]
    pub fn has_late_condition(&self) -> bool {
        self.is_met_late(ExpectationKind::Condition(Quantifier::Eventually))
    }

    fn is_met_late(&self, kind: ExpectationKind) -> bool {
        self.expected.iter().any(|result| result.kind() == kind && result.remark == Some(Remark::MetLate))
    }

    /// All violations: the safety violation first, then the protocol invariant violations.
    pub fn violations(&self) -> impl Iterator<Item = &Finding> {
        self.violation.iter().chain(self.invariant_violations.iter().map(|violation| &violation.finding))
    }

    /// All violations, followed by the liveness stall, if there was one.
    pub fn failures(&self) -> impl Iterator<Item = &Finding> {
        self.violations().chain(&self.stalled)
    }

    /// The first violation of this property, including a liveness stall.
    #[must_use]
    pub fn failure_of(&self, property: Property) -> Option<&Finding> {
        self.failures().find(|finding| finding.property == property)
    }

    fn is_violation_expected(&self, property: Property) -> bool {
        let expects_property =
            |expectation: &ExpectationResult| expectation.kind() == ExpectationKind::Violation(property);
        let is_met_violation_expectation = |expectation: &ExpectationResult| {
            expectation.held && matches!(expectation.kind(), ExpectationKind::Violation(_))
        };
        let is_invariant_violation =
            self.invariant_violations.iter().any(|violation| violation.finding.property == property);
        // Whether a stale read also shows in the clients' history depends on what they wrote meanwhile.
        let is_expected_stale_read = || {
            let stale_reads = ExpectationKind::Violation(Property::FreshReads);
            property == Property::Linearizability
                && self.expected.iter().any(|result| result.held && result.kind() == stale_reads)
                && self
                    .violation
                    .iter()
                    .flat_map(|violation| &violation.facts)
                    .any(|fact| fact.kind == FactKind::StaleRead)
        };
        // Invariant violations that precede an expected violation come from the same bug.
        self.expected.iter().any(expects_property)
            || is_expected_stale_read()
            || is_invariant_violation && self.expected.iter().any(is_met_violation_expectation)
    }
}
