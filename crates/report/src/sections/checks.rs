//! The checks that need input from the system under test: which features they belong to, and what to report so that
//! they run.

use whitewater_check::internal::exercised::{Check, Exercised};

/// An optional feature of a Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Feature {
    pub(crate) name: &'static str,
    /// The option that enables it. `None` for leadership transfer, which is requested by an action.
    pub(crate) option: Option<&'static str>,
    /// The checks without which it does not count as tested.
    pub(crate) checks: &'static [Check],
    /// Further checks, for which a correct system may have no input.
    pub(crate) extras: &'static [Check],
}

const fn feature(name: &'static str, option: &'static str, checks: &'static [Check]) -> Feature {
    Feature { name, option: Some(option), checks, extras: &[] }
}

/// The features that have checks of their own.
pub(crate) const FEATURES: [Feature; 8] = [
    feature("snapshots", "snapshot_every", &[Check::Snapshots]),
    feature("snapshot chunks", "snapshot_pieces", &[Check::SnapshotChunks]),
    Feature {
        extras: &[Check::AcknowledgedChanges],
        ..feature("membership changes", "members", &[Check::Configurations])
    },
    feature("PreVote", "pre_vote", &[Check::PreVoteRequests, Check::PreVoteGrants]),
    feature("CheckQuorum", "check_quorum", &[Check::StepDown, Check::LeaderStickiness]),
    feature("ReadIndex", "read_index", &[Check::ReadConfirmation]),
    Feature { extras: &[Check::LeaseExpiry], ..feature("leases", "lease_reads", &[Check::LocalReads]) },
    Feature { name: "leadership transfer", option: None, checks: &[Check::TimeoutNow], extras: &[] },
];

/// The checks that apply to every Raft.
pub(crate) const BASIC: [Check; 4] =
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
pub(crate) fn not_run(check: Check) -> String {
    let (what, input) = description(check);
    // Three properties read the same field of a vote.
    let others = if check == Check::Votes { ", one_vote_a_term, persist_before_send" } else { "" };
    format!("{what} ({}{others}); this check needs {input}", check.property().name())
}

/// One sentence for each check that applies to every Raft, and that these runs gave no input.
#[must_use]
pub fn basic_gaps(exercised: Exercised) -> Vec<String> {
    BASIC.into_iter().filter(|check| !exercised.contains(*check)).map(not_run).collect()
}
