//! Describes the checks that can run only if the system under test reports certain information:
//! which Raft feature each check belongs to, and which information the check needs.

use whitewater_check::exercised::{ExercisedChecks, OptionalCheck};

/// An optional Raft feature, such as PreVote, and the checks that test it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RaftFeature {
    pub(crate) name: &'static str,
    /// The system option that enables the feature. `None` for leadership transfer, which a scenario
    /// action requests instead.
    pub(crate) enabling_option: Option<&'static str>,
    /// The checks that must run for the feature to count as tested.
    pub(crate) required_checks: &'static [OptionalCheck],
    /// Checks that are not required to run, because a correct system may never produce their input.
    pub(crate) optional_checks: &'static [OptionalCheck],
}

const fn feature_with_option(
    name: &'static str,
    option: &'static str,
    checks: &'static [OptionalCheck],
) -> RaftFeature {
    RaftFeature { name, enabling_option: Some(option), required_checks: checks, optional_checks: &[] }
}

/// The optional Raft features that have dedicated checks.
pub(crate) const RAFT_FEATURES: [RaftFeature; 8] = [
    feature_with_option("snapshots", "snapshot_every", &[OptionalCheck::Snapshots]),
    feature_with_option("snapshot chunks", "snapshot_pieces", &[OptionalCheck::SnapshotChunks]),
    RaftFeature {
        optional_checks: &[OptionalCheck::AcknowledgedChanges],
        ..feature_with_option("membership changes", "members", &[OptionalCheck::Configurations])
    },
    feature_with_option(
        "PreVote",
        "pre_vote",
        &[OptionalCheck::PreVoteRequests, OptionalCheck::PreVoteGrants],
    ),
    feature_with_option(
        "CheckQuorum",
        "check_quorum",
        &[OptionalCheck::StepDown, OptionalCheck::LeaderStickiness],
    ),
    feature_with_option("ReadIndex", "read_index", &[OptionalCheck::ReadConfirmation]),
    RaftFeature {
        optional_checks: &[OptionalCheck::LeaseExpiry],
        ..feature_with_option("leases", "lease_reads", &[OptionalCheck::LocalReads])
    },
    RaftFeature {
        name: "leadership transfer",
        enabling_option: None,
        required_checks: &[OptionalCheck::TimeoutNow],
        optional_checks: &[],
    },
];

/// The checks that apply to every Raft implementation, whatever optional features it has.
pub(crate) const CORE_RAFT_CHECKS: [OptionalCheck; 4] = [
    OptionalCheck::Votes,
    OptionalCheck::Acknowledgements,
    OptionalCheck::SentCommitIndex,
    OptionalCheck::MatchIndex,
];

/// The checks of figure 2's rules, which every run of several voters exercises if its messages are described.
pub(crate) const FIGURE_2_CHECKS: [OptionalCheck; 3] =
    [OptionalCheck::LeaderMessages, OptionalCheck::LeaderContact, OptionalCheck::EntryPositions];

/// Returns two phrases: what `check` verifies, and what the system must report for it to run.
fn purpose_and_required_input(check: OptionalCheck) -> (&'static str, &'static str) {
    match check {
        OptionalCheck::Votes => {
            ("granted votes", "messages of the kind `request_vote_reply`, with `granted`")
        }
        OptionalCheck::Acknowledgements => {
            ("durability of acknowledged entries", "`acknowledged` in replies to AppendEntries")
        }
        OptionalCheck::SentCommitIndex => {
            ("commit indexes in messages", "`commit_index` in messages of the kind `append_entries`")
        }
        OptionalCheck::MatchIndex => ("matchIndex and nextIndex", "the leader to report them as `progress`"),
        OptionalCheck::PreVoteRequests => ("PreVote requests", "messages named PreVote"),
        OptionalCheck::PreVoteGrants => ("PreVote grants", "messages named PreVoteReply, with `granted`"),
        OptionalCheck::StepDown => ("CheckQuorum step-down", "`leads_unheard` in the leader's state"),
        OptionalCheck::LeaderStickiness => {
            ("CheckQuorum votes", "`leads_unheard` in every node's state, and `granted` in votes")
        }
        OptionalCheck::TimeoutNow => ("leadership transfer", "a message named TimeoutNow"),
        OptionalCheck::LocalReads => ("lease reads", "reads that are served with `answer`"),
        OptionalCheck::ReadConfirmation => {
            ("ReadIndex reads", "reads that are served with `answer`, in a run without leases")
        }
        OptionalCheck::LeaseExpiry => ("lease expiry", "`strict_lease`, if your leases follow thesis §6.4.1"),
        OptionalCheck::Configurations => ("membership changes", "configuration entries with their `members`"),
        OptionalCheck::AcknowledgedChanges => {
            ("acknowledged membership changes", "the effect `members_changed`")
        }
        OptionalCheck::Snapshots => ("snapshots", "a snapshot that is written to disk"),
        OptionalCheck::SnapshotChunks => ("snapshot chunks", "the effect `store_chunk`"),
        OptionalCheck::LeaderMessages => {
            ("entries from a node that does not lead", "messages of the kind `append_entries`, with `term`")
        }
        OptionalCheck::LeaderContact => (
            "early elections and missing heartbeats",
            "an `append_entries_reply` in the step that receives its request",
        ),
        OptionalCheck::EntryPositions => (
            "entries from a deposed leader",
            "`prev_log_index` and `entries` in messages of the kind `append_entries`",
        ),
        OptionalCheck::Recovery | _ => ("recovery", "a run that reaches the end of the recovery check"),
    }
}

/// Returns a message that says that `check` never ran, and names the input that it needs.
#[must_use]
pub fn check_not_run_message(check: OptionalCheck) -> String {
    format!("{}; this check needs {}", describe_check(check), purpose_and_required_input(check).1)
}

/// Like [`check_not_run_message`], for a user who cannot change what the kit reports.
pub(crate) fn check_not_run_in_kit_message(check: OptionalCheck) -> String {
    let reason =
        if check == OptionalCheck::MatchIndex { "a limit of this kit" } else { "the kit recognised none" };
    format!("{}; {reason}", describe_check(check))
}

fn describe_check(check: OptionalCheck) -> String {
    // More properties depend on the `granted` field of vote replies, so name them too.
    let other_properties_note = if check == OptionalCheck::Votes {
        ", one_vote_a_term, persist_before_send, leader_append_only of a new leader"
    } else {
        ""
    };
    format!("{} ({}{other_properties_note})", purpose_and_required_input(check).0, check.property().name())
}

/// Returns a warning for each check of basic Raft that never ran, because the system under test
/// did not report the events that the check examines.
#[must_use]
pub fn unexercised_core_check_messages(exercised_checks: ExercisedChecks) -> Vec<String> {
    CORE_RAFT_CHECKS
        .into_iter()
        .chain(FIGURE_2_CHECKS)
        .filter(|check| !exercised_checks.contains(*check))
        .map(check_not_run_message)
        .collect()
}
