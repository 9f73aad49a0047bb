//! The verdict on one run: its violations, its expectations, and what was counted and measured.

pub(crate) mod kind;

pub use whitewater_scenario::ladder::StepDigest;

use crate::record::actions::ActionLog;
use crate::record::trace::Record;
use crate::verdict::kind::{ExpectationKind, HasExpectationKind};
use whitewater_check::finding::{Finding, InvariantViolation};
use whitewater_check::history::History;
use whitewater_check::markers::Markers;
use whitewater_check::property::Property;
use whitewater_check::types::Nanos;
use whitewater_scenario::family::Family;
use whitewater_scenario::measure::{Histogram, Measure};
use whitewater_scenario::plan::Quantifier;

#[doc(hidden)]
pub use crate::compat::verdict::*;

/// The result of one run: of one scenario and one seed on one system.
#[derive(Clone, Debug)]
pub struct Verdict {
    /// The scenario's name.
    pub scenario: String,
    /// The seed.
    pub seed: u64,
    /// The system under test.
    pub system: String,
    /// The bug that is planted in the system, if any.
    pub bug: Option<String>,
    /// How many nodes the cluster has.
    pub nodes: u8,
    /// How many steps there were. A step is one event that one node handles.
    pub steps: u32,
    /// How many events were taken from the queue.
    pub events: u64,
    /// Virtual time at the end, in nanoseconds.
    pub time: Nanos,
    /// The digest over every event and its outcome.
    pub digest: u64,
    /// The digest after each step, in the order in which the steps ended. Empty unless the settings ask for it.
    pub ladder: Vec<StepDigest>,
    /// How many faults were injected.
    pub faults: u32,
    /// How many faults of each kind there were, in the order of [`Family::ALL`].
    pub families: [u32; Family::COUNT],
    /// How many client commands were applied.
    pub commits: u64,
    /// The safety violation, if any. It ends the run, unless the settings say otherwise.
    pub violation: Option<Finding>,
    /// The protocol invariants that were violated, each with its first violation.
    pub early: Vec<InvariantViolation>,
    /// The expectation results: the scenario's, in order, then the built-in ones.
    pub expected: Vec<ExpectationResult>,
    /// The properties that could not be checked on this system, or that are waived.
    pub not_observed: Vec<Property>,
    /// How often each marker occurred.
    pub markers: Markers,
    /// The measures that the scenario asks for, with their values.
    pub measures: Vec<(Measure, Histogram)>,
    /// The outcome of the recovery phase.
    pub settling: RecoveryOutcome,
    /// The liveness violation, if the cluster stalled in the recovery phase.
    pub stalled: Option<Finding>,
    /// The client history, if the settings request it.
    pub history: Option<History>,
    /// The values that were drawn for this seed, each with its path in the scenario.
    pub drawn: Vec<(String, String)>,
    /// The action log, if the settings request it.
    pub story: Option<Box<ActionLog>>,
    /// The trace, if the settings request it.
    pub trace: Vec<Record>,
}

/// The outcome of the recovery phase, which checks liveness after faults end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecoveryOutcome {
    /// The run ended before the phase, or during it.
    NotReached,
    /// The cluster recovered: a new request was answered, and the live nodes agree.
    Settled,
    /// The cluster did not recover, and no injected fault accounts for that.
    Stalled,
    /// The check was skipped: an injected fault prevents recovery. [`Verdict::liveness_skip_reason`] gives the reason.
    Impossible,
}

/// The result of evaluating one expectation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpectationResult {
    /// The key of the expectation. Capsules and campaign folders store it, so it never changes. Print
    /// [`ExpectationResult::sentence`] or [`ExpectationResult::title_of`] instead.
    pub what: String,
    /// What was measured.
    pub measured: String,
    /// Whether the expectation was met.
    pub held: bool,
    /// Whether the expectation is evaluated over all seeds of a campaign rather than this run alone.
    pub over_seeds: bool,
}

impl ExpectationResult {
    /// The expectation `key` as reports print it, for example `cluster recovers after faults end`.
    #[must_use]
    pub fn title_of(key: &str) -> &str {
        match ExpectationKind::of(key) {
            ExpectationKind::Recovery => "cluster recovers after faults end",
            ExpectationKind::RecoverySkipped => "liveness check skipped",
            ExpectationKind::ProbeOmitted => "liveness probe omitted",
            ExpectationKind::SearchFinishes => "linearizability search finishes",
            ExpectationKind::TimelineRuns => "every timeline action runs",
            ExpectationKind::Termination => "run terminates",
            ExpectationKind::Violation(_)
            | ExpectationKind::LeaderWithin(_)
            | ExpectationKind::CommittedAtLeast(_)
            | ExpectationKind::Condition(..)
            | ExpectationKind::Percentile(..)
            | ExpectationKind::Other(_) => key,
        }
    }

    /// The expectation and its result as one sentence, for example `no leader was elected within 1.000s`.
    #[must_use]
    pub fn sentence(&self) -> String {
        let Self { what: key, measured, .. } = self;
        if self.held {
            return format!("{}: {measured}", Self::title_of(key));
        }
        let actual = measured.strip_prefix("no: ").unwrap_or("it was false");
        match self.kind() {
            // Older campaign folders store only the end of the sentence.
            ExpectationKind::Recovery | ExpectationKind::SearchFinishes
                if measured.starts_with("not within") =>
            {
                format!("{}: {measured}", Self::title_of(key))
            }
            // The measured text of these is a complete sentence.
            ExpectationKind::Recovery | ExpectationKind::SearchFinishes | ExpectationKind::TimelineRuns => {
                measured.clone()
            }
            ExpectationKind::Termination => format!("run did not terminate: {measured}"),
            ExpectationKind::Violation(property) => {
                let verb = if measured.parse::<Property>().is_ok() { " was violated instead" } else { "" };
                format!("expected a violation of {property}, but {measured}{verb}")
            }
            ExpectationKind::LeaderWithin(limit) => match measured.as_str() {
                "no leader" => format!("no leader was elected within {limit}"),
                time => format!("no leader was elected within {limit} (first leader at {time})"),
            },
            ExpectationKind::CommittedAtLeast(min) => {
                format!("too few client commands committed: {measured}, expected at least {min}")
            }
            ExpectationKind::Condition(Quantifier::Finally, predicate) => {
                format!("expected `{predicate}` at the end of the run, but {actual}")
            }
            ExpectationKind::Condition(Quantifier::BeforeRecovery, predicate) => {
                format!("expected `{predicate}` before the recovery check, but {actual}")
            }
            ExpectationKind::Condition(Quantifier::Sometimes, predicate) => {
                format!("expected `{predicate}` at some point, but it was never true")
            }
            ExpectationKind::Condition(Quantifier::Never, predicate) => {
                format!("expected `{predicate}` never to be true, but it was {measured}")
            }
            ExpectationKind::Condition(..)
            | ExpectationKind::Percentile(..)
            | ExpectationKind::RecoverySkipped
            | ExpectationKind::ProbeOmitted
            | ExpectationKind::Other(_) => format!("expected {key}, measured {measured}"),
        }
    }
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
    /// The outcome of this run. Expectations over many seeds are left to the campaign.
    #[must_use]
    pub fn outcome(&self) -> Outcome {
        let has_violation = self.violations().any(|finding| !self.is_expected(finding.property));
        let unmet = self.unmet().next().is_some();
        match (has_violation, unmet) {
            (true, _) => Outcome::Violated,
            (false, true) => Outcome::Unmet,
            (false, false) => Outcome::Held,
        }
    }

    /// Why the liveness check was skipped, if the run ended as [`RecoveryOutcome::Impossible`].
    #[must_use]
    pub fn liveness_skip_reason(&self) -> Option<&str> {
        let skipped =
            self.expected.iter().find(|expected| expected.kind() == ExpectationKind::RecoverySkipped)?;
        Some(&skipped.measured)
    }

    /// What the run left unfinished, if the probe that would repeat it could not run.
    #[must_use]
    pub fn omitted_probe(&self) -> Option<&str> {
        let omitted =
            self.expected.iter().find(|expected| expected.kind() == ExpectationKind::ProbeOmitted)?;
        Some(&omitted.measured)
    }

    /// The expectations that this run did not meet.
    pub fn unmet(&self) -> impl Iterator<Item = &ExpectationResult> {
        self.expected.iter().filter(|expected| !expected.held && !expected.over_seeds)
    }

    /// The unmet expectations, excluding the one that reports a liveness stall.
    pub fn unmet_except_stall(&self) -> impl Iterator<Item = &ExpectationResult> {
        let is_stall = |expectation: &ExpectationResult| {
            let mut facts = self.stalled.iter().flat_map(|stalled| &stalled.facts);
            facts.any(|fact| fact.text == expectation.measured)
        };
        self.unmet().filter(move |expectation| !is_stall(expectation))
    }

    /// Returns true if the scenario expects a violation. If it occurs, protocol invariant violations
    /// before it count as expected too.
    #[must_use]
    pub fn expects_violation(&self) -> bool {
        self.expected.iter().any(|expected| matches!(expected.kind(), ExpectationKind::Violation(_)))
    }

    /// All violations: the safety violation first, then those of protocol invariants.
    pub fn violations(&self) -> impl Iterator<Item = &Finding> {
        self.violation.iter().chain(self.early.iter().map(|invariant| &invariant.finding))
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

    fn is_expected(&self, property: Property) -> bool {
        let expects_property =
            |expected: &ExpectationResult| expected.kind() == ExpectationKind::Violation(property.name());
        let expected_violation_occurred = |expected: &ExpectationResult| {
            expected.held && matches!(expected.kind(), ExpectationKind::Violation(_))
        };
        let is_invariant = self.early.iter().any(|violation| violation.finding.property == property);
        // Invariant violations on the way to an expected violation are part of the same bug.
        self.expected.iter().any(expects_property)
            || is_invariant && self.expected.iter().any(expected_violation_occurred)
    }
}

/// The key of the expectation that the cluster recovers after faults end.
pub const SETTLES: &str = "settles once faults have ended";

/// The key of the expectation that the linearizability search finishes. A run that misses it is undecided.
pub const JUDGE_DECIDES: &str = "the judge comes to an end";

/// The key of a liveness check that was skipped because an injected fault prevents recovery. It counts as
/// met, and the measured text gives the reason.
pub const SETTLES_IF_IT_CAN: &str = "settles as far as Raft promises it";

/// The key of a probe that could not run. It counts as met, and the measured text says what was unfinished.
pub const PROBE_OMITTED: &str = "probe omitted";
