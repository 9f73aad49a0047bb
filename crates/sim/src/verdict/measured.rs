//! Reads the meaning of [`ExpectationResult::measured`], and of the facts and causes that are made from a result.
//!
//! Capsules and campaign results store only that text, and a custom runner may write it. No other module parses it.

use crate::verdict::kind::{ExpectationKind, HasExpectationKind, SIMULATOR_LIMIT};
use crate::verdict::{ExpectationResult, Verdict};
use whitewater_check::exemptions::Cause;
use whitewater_check::finding::Finding;
use whitewater_check::property::Property;
use whitewater_scenario::scenario::capsule::RecordedFailure;

/// What the reason for ending a run contains if memory ran out.
pub(crate) const OUT_OF_MEMORY: &str = "out of memory";

/// How the reason for ending a run begins if it is a message storm.
pub(crate) const MESSAGE_STORM: &str = "message storm";

/// How the reason for ending a run begins if it is a livelock.
pub(crate) const LIVELOCK: &str = "livelock: virtual time";

pub(crate) const KNOWN_FAILURE_SUFFIX: &str = " (known failure)";

/// How the count of commits ends if it reached its minimum only during the recovery check.
pub(crate) const LATE_COMMITS_SUFFIX: &str = " before the recovery check";

/// How the result of an `eventually` ends if it had to wait for the end of the faults.
pub(crate) const LATE_CONDITION_SUFFIX: &str = ", once faults ended";

/// How the cause of an unmet expectation begins.
const UNMET_CAUSE_PREFIX: &str = "unmet `";

const MEASURED_SEPARATOR: &str = ", measured ";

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
    /// A custom runner has its own reason.
    Other,
}

impl EarlyEnd {
    /// Returns `None` if the run was not ended early.
    #[must_use]
    pub fn of_run(verdict: &Verdict) -> Option<Self> {
        let result = verdict.unmet().find(|result| result.kind() == ExpectationKind::Termination)?;
        Some(Self::from_text(&result.measured))
    }

    /// Reads the measured text, or a saved sentence that contains it.
    #[must_use]
    pub fn from_text(text: &str) -> Self {
        match (text.contains(MESSAGE_STORM), text.contains(SIMULATOR_LIMIT)) {
            (true, _) => Self::MessageStorm,
            (false, true) if text.contains(OUT_OF_MEMORY) => Self::OutOfMemory,
            (false, true) => Self::SimulatorLimit,
            (false, false) if text.contains(LIVELOCK) => Self::Livelock,
            (false, false) => Self::Other,
        }
    }

    /// Returns true if the run has outgrown the simulator, which is no fault of the system.
    #[must_use]
    pub fn is_limit(self) -> bool {
        matches!(self, Self::SimulatorLimit | Self::OutOfMemory)
    }

    /// The heading of the failure, if it has one of its own.
    #[must_use]
    pub fn heading(self) -> Option<&'static str> {
        match self {
            Self::MessageStorm => Some(MESSAGE_STORM),
            Self::SimulatorLimit | Self::OutOfMemory => Some(SIMULATOR_LIMIT),
            Self::Livelock => Some("livelock"),
            Self::Other => None,
        }
    }
}

/// Returns true if the expectation counts as met only because its failure is listed as known.
#[must_use]
pub fn is_known_failure(result: &ExpectationResult) -> bool {
    result.held && result.measured.ends_with(KNOWN_FAILURE_SUFFIX)
}

/// Returns true if a `committed_at_least` was met only during the recovery check.
#[must_use]
pub fn has_late_commits(verdict: &Verdict) -> bool {
    verdict.expected.iter().any(|result| {
        result.measured.ends_with(LATE_COMMITS_SUFFIX)
            && matches!(result.kind(), ExpectationKind::CommittedAtLeast(_))
    })
}

/// Returns true if an `eventually` was met only after the faults had ended.
#[must_use]
pub fn has_late_condition(verdict: &Verdict) -> bool {
    verdict.expected.iter().any(|result| result.held && result.measured.ends_with(LATE_CONDITION_SUFFIX))
}

/// The run's stall, unless the scenario expects it.
#[must_use]
pub fn unexpected_stall(verdict: &Verdict) -> Option<&Finding> {
    let expected_stall = ExpectationKind::Violation(Property::Progress.name());
    verdict.stalled.as_ref().filter(|_| verdict.expected.iter().all(|result| result.kind() != expected_stall))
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

/// An unmet expectation as capsules and failure groups store it.
#[must_use]
pub fn unmet_fact(result: &ExpectationResult) -> String {
    format!("{}{}{MEASURED_SEPARATOR}{}", RecordedFailure::EXPECTATION_PREFIX, result.what, result.measured)
}

/// The inverse of [`unmet_fact`]. Returns `None` for any other fact.
#[must_use]
pub fn read_unmet_fact(fact: &str) -> Option<ExpectationResult> {
    let (what, measured) =
        fact.strip_prefix(RecordedFailure::EXPECTATION_PREFIX)?.split_once(MEASURED_SEPARATOR)?;
    Some(ExpectationResult { what: what.into(), measured: measured.into(), held: false, over_seeds: false })
}

/// The values that made a condition false.
pub(crate) fn actual_values(result: &ExpectationResult) -> &str {
    result.measured.strip_prefix("no: ").unwrap_or("it was false")
}

/// Campaign results saved by earlier releases omit the start of the sentence.
pub(super) fn lacks_subject(result: &ExpectationResult) -> bool {
    result.measured.starts_with("not within")
}
