//! The verdict on one run: its violations, its expectations, and what was counted and measured.

pub(crate) mod kind;

pub use whitewater_scenario::ladder::Rung;

use crate::record::actions::Story;
use crate::record::trace::Record;
use crate::verdict::kind::{ExpectationKind, HasExpectationKind};
use whitewater_check::finding::{Early, Finding};
use whitewater_check::history::History;
use whitewater_check::markers::Markers;
use whitewater_check::property::Property;
use whitewater_check::types::Nanos;
use whitewater_scenario::family::Family;
use whitewater_scenario::measure::{Histogram, Measure};
use whitewater_scenario::plan::Quantifier;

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
    pub ladder: Vec<Rung>,
    /// How many faults were done to the cluster.
    pub faults: u32,
    /// How many faults of each kind there were, in the order of [`Family::ALL`].
    pub families: [u32; Family::COUNT],
    /// How many client commands were applied.
    pub commits: u64,
    /// The outcome property that was violated, if any. Such a violation ends the run, unless the settings say
    /// otherwise.
    pub violation: Option<Finding>,
    /// The early properties that were violated, each with its first finding.
    pub early: Vec<Early>,
    /// The expectations of the scenario, in its order, and then those that every run has.
    pub expected: Vec<Measured>,
    /// The properties that could not be checked on this system, or that are waived.
    pub not_observed: Vec<Property>,
    /// How often each marker occurred.
    pub markers: Markers,
    /// The measures that the scenario asks for, with their values.
    pub measures: Vec<(Measure, Histogram)>,
    /// How the settle phase ended.
    pub settling: Settling,
    /// The finding that the cluster stalled in the settle phase, if it did.
    pub stalled: Option<Finding>,
    /// What the clients asked for and were answered, if the settings ask for it.
    pub history: Option<History>,
    /// The values that were drawn for this seed, each with its path in the scenario.
    pub drawn: Vec<(String, String)>,
    /// What happened, as acts, if the settings ask for it.
    pub story: Option<Box<Story>>,
    /// The trace, as far as the settings ask for it.
    pub trace: Vec<Record>,
}

/// How the settle phase ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Settling {
    /// The run ended before the phase, or during it.
    NotReached,
    /// The cluster settled: a new request was answered, and the live nodes agree.
    Settled,
    /// The cluster did not settle, and no injected fault accounts for that.
    Stalled,
    /// The cluster did not settle, and an injected fault excuses it. [`Verdict::excuse`] gives the reason.
    Impossible,
}

/// An expectation, and what was measured for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Measured {
    /// The key of the expectation. Capsules and campaign folders store it, so it never changes. Print
    /// [`Measured::sentence`] or [`Measured::title_of`] instead.
    pub what: String,
    /// What was measured.
    pub measured: String,
    /// Whether the expectation was met.
    pub held: bool,
    /// Whether the expectation is judged over all seeds of a campaign, and not over this run alone.
    pub over_seeds: bool,
}

impl Measured {
    /// The expectation `what` as reports print it, for example `cluster recovers after faults end`.
    #[must_use]
    pub fn title_of(what: &str) -> &str {
        match ExpectationKind::of(what) {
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
            | ExpectationKind::Other(_) => what,
        }
    }

    /// The expectation and its result as one sentence, for example `no leader was elected within 1.000s`.
    #[must_use]
    pub fn sentence(&self) -> String {
        let Self { what, measured, .. } = self;
        if self.held {
            return format!("{}: {measured}", Self::title_of(what));
        }
        let found = measured.strip_prefix("no: ").unwrap_or("it was false");
        match self.kind() {
            // Older campaign folders store only the end of the sentence.
            ExpectationKind::Recovery | ExpectationKind::SearchFinishes
                if measured.starts_with("not within") =>
            {
                format!("{}: {measured}", Self::title_of(what))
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
                format!("expected `{predicate}` at the end of the run, but {found}")
            }
            ExpectationKind::Condition(Quantifier::BeforeRecovery, predicate) => {
                format!("expected `{predicate}` before the recovery check, but {found}")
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
            | ExpectationKind::Other(_) => format!("expected {what}, measured {measured}"),
        }
    }
}

/// The outcome of a single run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    /// Everything held; a violation that was expected counts as held.
    Held,
    /// An expectation was not met.
    Unmet,
    /// A property was violated, or the system under test panicked.
    Violated,
}

impl Verdict {
    /// The outcome of this run. Expectations over many seeds do not count here, because the campaign judges them.
    #[must_use]
    pub fn outcome(&self) -> Outcome {
        let found = self.found().any(|finding| !self.is_expected(finding.property));
        let unmet = self.unmet().next().is_some();
        match (found, unmet) {
            (true, _) => Outcome::Violated,
            (false, true) => Outcome::Unmet,
            (false, false) => Outcome::Held,
        }
    }

    /// Why the cluster did not have to settle, if the run ended as [`Settling::Impossible`].
    #[must_use]
    pub fn excuse(&self) -> Option<&str> {
        let excused =
            self.expected.iter().find(|expected| expected.kind() == ExpectationKind::RecoverySkipped)?;
        Some(&excused.measured)
    }

    /// What the run left unfinished, if the probe that would repeat it could not run.
    #[must_use]
    pub fn omitted_probe(&self) -> Option<&str> {
        let omitted =
            self.expected.iter().find(|expected| expected.kind() == ExpectationKind::ProbeOmitted)?;
        Some(&omitted.measured)
    }

    /// The expectations that this run did not meet.
    pub fn unmet(&self) -> impl Iterator<Item = &Measured> {
        self.expected.iter().filter(|expected| !expected.held && !expected.over_seeds)
    }

    /// The expectations that this run did not meet, without the one that says that the cluster settles.
    pub fn unmet_but_stall(&self) -> impl Iterator<Item = &Measured> {
        let is_stall = |one: &Measured| {
            let mut facts = self.stalled.iter().flat_map(|stalled| &stalled.facts);
            facts.any(|fact| fact.text == one.measured)
        };
        self.unmet().filter(move |one| !is_stall(one))
    }

    /// Returns true if the scenario expects a violation. If that violation occurs, early findings before it are
    /// expected, too.
    #[must_use]
    pub fn expects_violation(&self) -> bool {
        self.expected.iter().any(|expected| matches!(expected.kind(), ExpectationKind::Violation(_)))
    }

    /// Every finding: the violation first, then the early ones.
    pub fn found(&self) -> impl Iterator<Item = &Finding> {
        self.violation.iter().chain(self.early.iter().map(|early| &early.finding))
    }

    /// Every finding, and last the stall of the settle phase, if there was one.
    pub fn failures(&self) -> impl Iterator<Item = &Finding> {
        self.found().chain(&self.stalled)
    }

    /// The first finding of this property. A stall counts as a finding.
    #[must_use]
    pub fn found_of(&self, property: Property) -> Option<&Finding> {
        self.failures().find(|finding| finding.property == property)
    }

    fn is_expected(&self, property: Property) -> bool {
        let named = |expected: &Measured| expected.kind() == ExpectationKind::Violation(property.name());
        let came =
            |expected: &Measured| expected.held && matches!(expected.kind(), ExpectationKind::Violation(_));
        let early = self.early.iter().any(|early| early.finding.property == property);
        self.expected.iter().any(named) || early && self.expected.iter().any(came)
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
