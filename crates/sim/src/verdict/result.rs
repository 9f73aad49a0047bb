//! The result of one expectation in one run, and its forms in sentences, capsules and known failures.

use crate::verdict::{ExpectationKey, ExpectationKind};
use whitewater_check::exemptions::Cause;
use whitewater_check::property::Property;
use whitewater_scenario::plan::Quantifier;
use whitewater_scenario::scenario::capsule::RecordedFailure;

/// How the cause of an unmet expectation begins.
const UNMET_CAUSE_PREFIX: &str = "unmet `";

const MEASURED_SEPARATOR: &str = ", measured ";

/// The result of evaluating one expectation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpectationResult {
    /// Which expectation this is.
    pub what: ExpectationKey,
    /// The observed value or outcome, as text.
    pub measured: String,
    /// Whether the expectation was met.
    pub held: bool,
    /// Whether the expectation is evaluated over all seeds of a campaign rather than this run alone.
    pub over_seeds: bool,
    /// What is special about the result. `measured` says it in words.
    pub remark: Option<Remark>,
}

/// What is special about the result of an expectation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remark {
    /// It counts as met only because its failure is listed as known.
    KnownFailure,
    /// It was met only after the faults had ended.
    MetLate,
    /// No leader was elected in the whole run.
    NoLeader,
    /// The condition has a deadline.
    HasDeadline,
    /// The run did not terminate, for this reason.
    EndedEarly(EarlyEnd),
}

/// Why a run was ended before its time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EarlyEnd {
    /// The nodes send ever more messages.
    MessageStorm,
    /// The run has more events, entries or requests than the simulator allows.
    SimulatorLimit,
    /// The run needs more memory than the machine has.
    OutOfMemory,
    /// Virtual time does not advance.
    Livelock,
    /// The nodes have too many events for the virtual time, and most are not messages.
    EventStorm,
}

impl EarlyEnd {
    /// Returns true if the run has outgrown the simulator, which is no fault of the system.
    #[must_use]
    pub fn is_limit(self) -> bool {
        matches!(self, Self::SimulatorLimit | Self::OutOfMemory)
    }

    /// The heading of the failure, if it has one of its own.
    #[must_use]
    pub fn heading(self) -> Option<&'static str> {
        match self {
            Self::MessageStorm => Some("message storm"),
            Self::SimulatorLimit | Self::OutOfMemory => Some("simulator limit reached"),
            Self::Livelock => Some("livelock"),
            Self::EventStorm => None,
        }
    }

    /// The result of a run that was ended for this reason.
    pub(crate) fn result(self, details: &str) -> ExpectationResult {
        let measured =
            self.heading().map_or_else(|| details.to_owned(), |heading| format!("{heading}: {details}"));
        ExpectationResult {
            remark: Some(Remark::EndedEarly(self)),
            ..ExpectationResult::new(ExpectationKind::Termination, false, measured)
        }
    }

    fn from_stored(measured: &str) -> Self {
        let mut ends = [Self::MessageStorm, Self::SimulatorLimit, Self::Livelock].into_iter();
        match ends.find(|end| end.heading().is_some_and(|heading| measured.contains(heading))) {
            Some(Self::SimulatorLimit) if measured.contains("out of memory") => Self::OutOfMemory,
            end => end.unwrap_or(Self::EventStorm),
        }
    }
}

impl ExpectationResult {
    /// A result that this run decides alone, and that has no remark.
    #[must_use]
    pub fn new(what: impl Into<ExpectationKey>, held: bool, measured: String) -> Self {
        Self { what: what.into(), measured, held, over_seeds: false, remark: None }
    }

    /// Reads the result that a file has stored, with the remarks that matter for an unmet expectation.
    #[must_use]
    pub fn from_stored(key: &str, held: bool, measured: String) -> Self {
        let key = ExpectationKey::from_stored(key);
        let kind = key.kind();
        let remark = if kind == ExpectationKind::Termination {
            Some(Remark::EndedEarly(EarlyEnd::from_stored(&measured)))
        } else if kind == ExpectationKind::LeaderWithin && measured == "no leader" {
            Some(Remark::NoLeader)
        } else if kind == ExpectationKind::Condition(Quantifier::Eventually) && key.contains(" of ") {
            Some(Remark::HasDeadline)
        } else {
            None
        };
        Self { remark, ..Self::new(key, held, measured) }
    }

    /// An unmet expectation as capsules and failure groups store it.
    #[must_use]
    pub fn to_fact(&self) -> String {
        format!("{}{}{MEASURED_SEPARATOR}{}", RecordedFailure::EXPECTATION_PREFIX, self.what, self.measured)
    }

    /// Reads the unmet expectations among stored facts.
    pub fn from_stored_facts(facts: &[String]) -> impl Iterator<Item = Self> {
        facts.iter().filter_map(|fact| {
            let (key, measured) =
                fact.strip_prefix(RecordedFailure::EXPECTATION_PREFIX)?.split_once(MEASURED_SEPARATOR)?;
            Some(Self::from_stored(key, false, measured.to_owned()))
        })
    }

    /// What the expectation is about.
    #[must_use]
    pub fn kind(&self) -> ExpectationKind {
        self.what.kind()
    }

    /// Why the run was ended early, if this result says so.
    #[must_use]
    pub fn early_end(&self) -> Option<EarlyEnd> {
        if let Some(Remark::EndedEarly(end)) = self.remark { Some(end) } else { None }
    }

    /// The values that made a condition false.
    pub(crate) fn actual_values(&self) -> &str {
        self.measured.strip_prefix("no: ").unwrap_or("it was false")
    }

    /// The expectation and its result as one sentence, for example `no leader was elected within 1.000s`.
    #[must_use]
    pub fn sentence(&self) -> String {
        let Self { what: key, measured, .. } = self;
        let argument = key.argument();
        if self.held {
            return format!("{}: {measured}", key.title());
        }
        let actual_values = self.actual_values();
        match self.kind() {
            // Campaign results saved by earlier releases omit the start of the sentence.
            ExpectationKind::Recovery | ExpectationKind::SearchFinishes
                if measured.starts_with("not within") =>
            {
                format!("{}: {measured}", key.name())
            }
            // For these kinds, the measured text is already a complete sentence.
            ExpectationKind::Recovery | ExpectationKind::SearchFinishes | ExpectationKind::TimelineRuns => {
                measured.clone()
            }
            ExpectationKind::Termination if self.early_end().is_some_and(EarlyEnd::is_limit) => {
                measured.clone()
            }
            ExpectationKind::Termination => format!("run did not terminate: {measured}"),
            ExpectationKind::Violation(property) => {
                let suffix = if measured.parse::<Property>().is_ok() { " was violated instead" } else { "" };
                format!("expected a violation of {}, but {measured}{suffix}", property.name())
            }
            ExpectationKind::LeaderWithin if self.remark == Some(Remark::NoLeader) => {
                format!("no leader was elected within {argument}")
            }
            ExpectationKind::LeaderWithin => {
                format!("no leader was elected within {argument} (first leader at {measured})")
            }
            ExpectationKind::CommittedAtLeast => {
                format!("too few client commands committed: {measured}, expected at least {argument}")
            }
            ExpectationKind::Condition(Quantifier::Finally) => {
                format!("expected `{argument}` at the end of the run, but {actual_values}")
            }
            ExpectationKind::Condition(Quantifier::BeforeRecovery) => {
                format!("expected `{argument}` before the recovery check, but {actual_values}")
            }
            ExpectationKind::Condition(Quantifier::Sometimes) => {
                format!("expected `{argument}` at some point, but it was never true")
            }
            ExpectationKind::Condition(Quantifier::Never) => {
                format!("expected `{argument}` never to be true, but it was {measured}")
            }
            ExpectationKind::Condition(Quantifier::Always) => {
                format!("expected `{argument}` after every step, but it was {measured}")
            }
            ExpectationKind::Condition(Quantifier::Eventually)
                if self.remark == Some(Remark::HasDeadline) =>
            {
                format!("expected `{argument}`, but it was {measured}")
            }
            ExpectationKind::Condition(Quantifier::Eventually) => {
                format!("expected `{argument}` to end up true, but it was {measured}")
            }
            ExpectationKind::Percentile(..)
            | ExpectationKind::Measurement(_)
            | ExpectationKind::RecoverySkipped
            | ExpectationKind::ProbeOmitted
            | ExpectationKind::CapacityBound(_)
            | ExpectationKind::Unknown => {
                format!("expected {}, measured {measured}", key.title())
            }
        }
    }
}

/// The cause under which an unmet expectation of `scenario` is a known failure.
#[must_use]
pub fn unmet_cause(key: &str, scenario: &str) -> Cause {
    Cause::new(Property::Progress, &format!("{UNMET_CAUSE_PREFIX}{key}` in {scenario}"))
}

/// Returns true if a cause under `progress` is an unmet expectation rather than a stall.
#[must_use]
pub fn is_unmet_cause(cause: &Cause) -> bool {
    cause.text().starts_with(UNMET_CAUSE_PREFIX)
}
