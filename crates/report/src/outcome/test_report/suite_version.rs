//! The version of the suite, which tells whether an upgrade has outdated a known failure.

use whitewater_check::exemptions::{Cause, KnownFailure};
use whitewater_components::kind_of_cause;

/// The version of the suite and of the checks. A test says when to raise it.
pub const SUITE_VERSION: u64 = 6;

/// The words in a cause that only newer checks report, each with the first version of the suite that had those checks for certain.
const NEWER_NAMES: [(u64, &[&str]); 2] = [
    (
        4,
        &[
            "SentWithoutLeading",
            "SentBeyondLog",
            "KeptOnDisk",
            "StoredStaleEntries",
            "AcknowledgedStaleRequest",
            "StoodAsLeader",
            "StoodSoon",
            "FellSilent",
            "StoodAfterSilence",
            "StoodWithLog",
            "VotedWithLog",
        ],
    ),
    (5, &["NeglectedFollower", "AcknowledgedOtherEntry"]),
];

/// The first version of the suite in which a failure could have this cause.
pub(super) fn first_suite_version(cause: &Cause) -> u64 {
    let has_any = |names: &[&str]| cause.text().split([' ', '(']).any(|word| names.contains(&word));
    NEWER_NAMES.iter().filter(|(_, names)| has_any(names)).map(|(version, _)| *version).max().unwrap_or(1)
}

/// The version of the suite that counted a cluster's known failure, if any did.
pub(super) fn counted_in_suite(known: &KnownFailure) -> Option<u64> {
    known
        .recorded
        .filter(|_| kind_of_cause(&known.cause).is_none())
        .map(|recorded| recorded.suite_version.unwrap_or(1))
}
