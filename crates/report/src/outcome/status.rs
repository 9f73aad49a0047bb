//! The overall result of a command, and its exit code.

use crate::sections::totals::Tally;
use whitewater_check::property::Property;

/// The overall result of a command. If several apply, the last variant among them takes precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Status {
    /// Every requested run that the system supports finished and passed.
    Passed,
    /// There was no scenario, or the system supports none of them.
    NothingRan,
    /// Nothing failed, but runs or shards are missing.
    Incomplete,
    /// A cluster did not recover, an expectation was not met, or a check was undecided.
    Unmet,
    /// A property was violated, or the system panicked or hung.
    Violated,
    /// Two runs with the same seed diverged.
    Nondeterministic,
    /// A signal stopped the command.
    Interrupted,
}

impl Status {
    /// The result of these scenarios alone. Whether an unfinished scenario is a problem depends on the shard, so only
    /// [`TestReport::status`](crate::outcome::test_report::TestReport::status) decides that.
    #[must_use]
    pub fn of_scenarios(tally: &Tally) -> Self {
        if tally.differing > 0 {
            Self::Nondeterministic
        } else if tally.violated > 0 {
            Self::Violated
        } else if tally.unmet > 0 {
            Self::Unmet
        } else if tally.scenarios == tally.skipped {
            Self::NothingRan
        } else {
            Self::Passed
        }
    }

    /// The result of a run that fails because of this property.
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

    /// The name in JSON and JUnit.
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

    /// The first word of the result line.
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
