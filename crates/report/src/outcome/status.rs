//! The overall result of a command, and its exit code.

use whitewater_check::property::Property;

/// The overall result of a test command. If several variants apply, the one declared last wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Status {
    /// Every requested run that the system supports finished and passed.
    Passed,
    /// No scenario was given, or the system under test supports none of the scenarios.
    NothingRan,
    /// Nothing failed, but an item is undecided.
    Incomplete,
    /// A cluster did not recover, a scenario expectation was not met, or a check reached no decision.
    Unmet,
    /// A property was violated, or the system panicked or hung.
    Violated,
    /// Two runs with the same seed diverged.
    Nondeterministic,
    /// A signal stopped the command.
    Interrupted,
}

impl Status {
    /// Returns the status of a run that violated `property`.
    #[must_use]
    pub fn of_failure(property: Property) -> Self {
        if property == Property::Progress { Self::Unmet } else { Self::Violated }
    }

    /// The exit code for the shell.
    #[must_use]
    pub fn exit_code(self) -> u8 {
        match self {
            Self::Passed => 0,
            Self::Violated => 1,
            Self::Incomplete | Self::Unmet => 3,
            Self::NothingRan => 4,
            Self::Nondeterministic => 6,
            Self::Interrupted => 130,
        }
    }

    /// Returns the name of the status in JSON and JUnit output.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::NothingRan => "nothing_ran",
            Self::Incomplete => "incomplete",
            Self::Unmet => "unmet",
            Self::Violated => "violated",
            Self::Nondeterministic => "nondeterministic",
            Self::Interrupted => "interrupted",
        }
    }

    /// Returns the uppercase label that starts the final result line of the text output.
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Passed => "PASSED",
            Self::NothingRan => "NOT TESTED",
            Self::Incomplete => "INCOMPLETE",
            Self::Unmet | Self::Violated | Self::Nondeterministic => "FAILED",
            Self::Interrupted => "INTERRUPTED",
        }
    }
}
