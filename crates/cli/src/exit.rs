//! The exit codes of the command.

use std::fmt;
use whitewater_check::property::Property;
use whitewater_report::test_report::Status;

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
    /// The replay of a saved failing run differs from the recording.
    NotReproduced,
    /// Two runs of one seed differ.
    Nondeterministic,
    /// Internal error: a bug in Whitewater itself.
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

    /// Returns the exit status for a run that violates `property`.
    #[must_use]
    pub fn of_failure(property: Property) -> Self {
        Status::of_failure(property).into()
    }

    /// Returns the exit status of `whitewater check`, given how many files were checked and how many
    /// are invalid.
    #[must_use]
    pub fn of_files(file_count: usize, invalid_count: usize, interrupted: bool) -> Self {
        match (file_count, invalid_count) {
            (_, _) if interrupted => Self::Interrupted,
            (0, _) => Self::NothingRan,
            (_, 0) => Self::Held,
            (_, _) => Self::Usage,
        }
    }
}

impl From<Status> for Exit {
    fn from(status: Status) -> Self {
        let candidates = [
            Self::Held,
            Self::Violated,
            Self::Unmet,
            Self::NothingRan,
            Self::Nondeterministic,
            Self::Interrupted,
        ];
        candidates.into_iter().find(|exit| exit.code() == status.exit_code()).unwrap_or(Self::Internal)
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
        use Status::{Incomplete, Interrupted, Nondeterministic, NothingRan, Passed, Unmet, Violated};
        let statuses = [Passed, NothingRan, Incomplete, Unmet, Violated, Nondeterministic, Interrupted];
        assert!(statuses.is_sorted());
        assert_eq!(statuses.map(|status| Exit::from(status).code()), [0, 4, 3, 3, 1, 6, 130]);
    }

    #[test]
    fn file_check_exit_code_depends_on_the_number_of_valid_files() {
        let exit_code = |(file_count, invalid_count)| Exit::of_files(file_count, invalid_count, false).code();
        assert_eq!([(0, 0), (3, 0), (3, 1), (1, 1)].map(exit_code), [4, 0, 2, 2]);
        assert_eq!(Exit::of_files(3, 1, true), Exit::Interrupted);
    }
}
