//! The exit codes of the command.

use std::fmt;
use whitewater_check::property::Property;
use whitewater_report::test_report::Status;
use whitewater_report::totals::Tally;

/// The result of the command, which decides its exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// Everything passed.
    Held,
    /// A property was violated, or a system under test panicked.
    Violated,
    /// The arguments or a file are invalid.
    Usage,
    /// Liveness failed, an expectation was not met, or the result is incomplete.
    Unmet,
    /// Nothing ran.
    NothingRan,
    /// The run of a capsule differs from the recorded one.
    NotReproduced,
    /// Two runs of one seed differ.
    Nondeterministic,
    /// There is a bug in the command itself.
    Internal,
    /// The output could not be written.
    Output,
    /// The command was interrupted. The results so far were written.
    Interrupted,
}

impl Exit {
    /// The exit code for the shell.
    #[must_use]
    pub fn code(self) -> u8 {
        match self {
            Self::Held => 0,
            Self::Violated => 1,
            Self::Usage => 2,
            Self::Unmet => 3,
            Self::NothingRan => 4,
            Self::NotReproduced => 5,
            Self::Nondeterministic => 6,
            Self::Internal => 70,
            Self::Output => 74,
            Self::Interrupted => 130,
        }
    }

    /// The combined result of all scenarios. The most severe failure wins: nondeterminism, then
    /// violations, then unmet expectations.
    #[must_use]
    pub fn of(tally: &Tally, interrupted: bool) -> Self {
        if interrupted { Self::Interrupted } else { Status::of_scenarios(tally).into() }
    }

    /// The result of a run that fails because of this property.
    #[must_use]
    pub fn of_failure(property: Property) -> Self {
        Status::of_failure(property).into()
    }

    /// The result of checking `files` files, `invalid` of which are not valid.
    #[must_use]
    pub fn of_files(files: usize, invalid: usize, interrupted: bool) -> Self {
        match (files, invalid) {
            (_, _) if interrupted => Self::Interrupted,
            (0, _) => Self::NothingRan,
            (_, 0) => Self::Held,
            (_, _) => Self::Usage,
        }
    }
}

impl From<Status> for Exit {
    fn from(status: Status) -> Self {
        let exits = [
            Self::Held,
            Self::Violated,
            Self::Unmet,
            Self::NothingRan,
            Self::Nondeterministic,
            Self::Interrupted,
        ];
        exits.into_iter().find(|exit| exit.code() == status.exit_code()).unwrap_or(Self::Internal)
    }
}

impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.code())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn most_severe_failure_decides_the_exit_code() {
        let empty = Tally::default();
        let passed = Tally { scenarios: 2, held: 2, ..empty };
        let unmet = Tally { scenarios: 3, unmet: 1, ..passed };
        let violated = Tally { scenarios: 4, violated: 1, ..unmet };
        let nondeterministic = Tally { scenarios: 5, differing: 1, ..violated };
        let codes =
            [empty, passed, unmet, violated, nondeterministic].map(|tally| Exit::of(&tally, false).code());
        assert_eq!(codes, [4, 0, 3, 1, 6]);
        assert_eq!(Exit::of(&nondeterministic, true), Exit::Interrupted);
    }

    #[test]
    fn all_scenarios_skipped_exits_as_nothing_ran() {
        let tally = Tally { scenarios: 2, skipped: 2, ..Tally::default() };
        assert_eq!(Exit::of(&tally, false), Exit::NothingRan);
        assert_eq!(Exit::of(&Tally { scenarios: 3, held: 1, ..tally }, false), Exit::Held);
    }

    #[test]
    fn invalid_file_exits_with_2_and_no_files_with_4() {
        let code = |(files, invalid)| Exit::of_files(files, invalid, false).code();
        assert_eq!([(0, 0), (3, 0), (3, 1), (1, 1)].map(code), [4, 0, 2, 2]);
        assert_eq!(Exit::of_files(3, 1, true), Exit::Interrupted);
    }
}
