//! The checks that need input from the system under test: the feature that each belongs to, and what
//! the system must report for it to run.

use whitewater_check::internal::exercised::{Check, Exercised};

/// An optional Raft feature, such as PreVote, and the checks that test it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Feature {
    pub(crate) name: &'static str,
    /// The option that enables it. `None` for leadership transfer, which is requested by an action.
    pub(crate) option: Option<&'static str>,
    /// The checks that must run for the feature to count as tested.
    pub(crate) checks: &'static [Check],
    /// Further checks, for which a correct system may have no input.
    pub(crate) optional_checks: &'static [Check],
}

const fn feature(name: &'static str, option: &'static str, checks: &'static [Check]) -> Feature {
    Feature { name, option: Some(option), checks, optional_checks: &[] }
}

/// The features that have checks of their own.
pub(crate) const FEATURES: [Feature; 8] = [
    feature("snapshots", "snapshot_every", &[Check::Snapshots]),
    feature("snapshot chunks", "snapshot_pieces", &[Check::SnapshotChunks]),
    Feature {
        optional_checks: &[Check::AcknowledgedChanges],
        ..feature("membership changes", "members", &[Check::Configurations])
    },
    feature("PreVote", "pre_vote", &[Check::PreVoteRequests, Check::PreVoteGrants]),
    feature("CheckQuorum", "check_quorum", &[Check::StepDown, Check::LeaderStickiness]),
    feature("ReadIndex", "read_index", &[Check::ReadConfirmation]),
    Feature {
        optional_checks: &[Check::LeaseExpiry],
        ..feature("leases", "lease_reads", &[Check::LocalReads])
    },
    Feature { name: "leadership transfer", option: None, checks: &[Check::TimeoutNow], optional_checks: &[] },
];

/// The checks that apply to every Raft.
pub(crate) const BASIC_CHECKS: [Check; 4] =
    [Check::Votes, Check::Acknowledgements, Check::SentCommitIndex, Check::MatchIndex];

/// What a check covers, and the input that it needs.
fn description(check: Check) -> (&'static str, &'static str) {
    match check {
        Check::Votes => ("granted votes", "messages of the kind `request_vote_reply`, with `granted`"),
        Check::Acknowledgements => {
            ("durability of acknowledged entries", "`acknowledged` in replies to AppendEntries")
        }
        Check::SentCommitIndex => {
            ("commit indexes in messages", "`commit_index` in messages of the kind `append_entries`")
        }
        Check::MatchIndex => ("matchIndex and nextIndex", "the leader's `progress`"),
        Check::PreVoteRequests => ("PreVote requests", "messages named PreVote"),
        Check::PreVoteGrants => ("PreVote grants", "messages named PreVoteReply, with `granted`"),
        Check::StepDown => ("CheckQuorum step-down", "`leads_unheard` in the leader's state"),
        Check::LeaderStickiness => {
            ("CheckQuorum votes", "`leads_unheard` in every node's state, and `granted` in votes")
        }
        Check::TimeoutNow => {
            ("leadership transfer", "a message named TimeoutNow, and the leader's `progress`")
        }
        Check::LocalReads => ("lease reads", "reads that are served with `answer`"),
        Check::ReadConfirmation => {
            ("ReadIndex reads", "reads that are served with `answer`, in a run without leases")
        }
        Check::LeaseExpiry => ("lease expiry", "`strict_lease`, if your leases follow thesis §6.4.1"),
        Check::Configurations => ("membership changes", "configuration entries with their `members`"),
        Check::AcknowledgedChanges => ("acknowledged membership changes", "the effect `members_changed`"),
        Check::Snapshots => ("snapshots", "a snapshot that is written to disk"),
        Check::SnapshotChunks => ("snapshot chunks", "the effect `store_chunk`"),
        Check::Recovery | _ => ("recovery", "a run that reaches the end of the recovery check"),
    }
}

/// Says that a check never ran, and what it needs.
pub(crate) fn not_run_message(check: Check) -> String {
    let (subject, input) = description(check);
    // Three properties read the same field of a vote.
    let others = if check == Check::Votes { ", one_vote_a_term, persist_before_send" } else { "" };
    format!("{subject} ({}{others}); this check needs {input}", check.property().name())
}

/// Returns one sentence for each check that applies to every Raft but received no input.
#[must_use]
pub fn unexercised_basic_checks(exercised: Exercised) -> Vec<String> {
    BASIC_CHECKS.into_iter().filter(|check| !exercised.contains(*check)).map(not_run_message).collect()
}
