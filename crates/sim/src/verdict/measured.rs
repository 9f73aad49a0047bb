//! Reads the meaning of [`ExpectationResult::measured`].
//!
//! Capsules and campaign results store only that text, and a custom runner may write it. No other module parses it.

use crate::verdict::kind::{ExpectationKind, HasExpectationKind, SIMULATOR_LIMIT};
use crate::verdict::{ExpectationResult, Verdict};

/// What the reason for ending a run contains if memory ran out.
pub(crate) const OUT_OF_MEMORY: &str = "out of memory";

/// How the reason for ending a run begins if it is a message storm.
pub(crate) const MESSAGE_STORM: &str = "message storm";

pub(crate) const KNOWN_FAILURE_SUFFIX: &str = " (known failure)";

/// Why a run was ended before its time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EarlyEnd {
    /// The nodes send ever more messages.
    MessageStorm,
    /// The run has more events, entries or requests than the simulator allows.
    SimulatorLimit,
    /// The run needs more memory than the machine has.
    OutOfMemory,
    /// Virtual time hardly advances, or a custom runner has its own reason.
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
            Self::Other => None,
        }
    }
}

/// Returns true if the expectation counts as met only because its failure is listed as known.
#[must_use]
pub fn is_known_failure(result: &ExpectationResult) -> bool {
    result.held && result.measured.ends_with(KNOWN_FAILURE_SUFFIX)
}

/// The values that made a condition false.
pub(crate) fn actual_values(result: &ExpectationResult) -> &str {
    result.measured.strip_prefix("no: ").unwrap_or("it was false")
}

/// Campaign results saved by earlier releases omit the start of the sentence.
pub(super) fn lacks_subject(result: &ExpectationResult) -> bool {
    result.measured.starts_with("not within")
}
