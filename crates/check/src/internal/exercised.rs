//! The optional checks, which run only if the system reports their input, and which ones a run exercised.
//!
//! These are finer than properties: `persist_before_send` checks votes even if no message says which entries it
//! acknowledges.

use crate::property::Property;

/// A check that depends on what the system reports, or on how far a run gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Check {
    /// Granted votes are durable and unique, and elect by a quorum.
    Votes,
    /// Acknowledged entries are durable.
    Acknowledgements,
    /// The commit index in a message is durable on a quorum.
    SentCommitIndex,
    /// matchIndex never decreases, and stays below nextIndex.
    MatchIndex,
    /// A PreVote request changes nothing.
    PreVoteRequests,
    /// Pre-votes are granted and counted by the rules.
    PreVoteGrants,
    /// A leader without a quorum steps down.
    StepDown,
    /// A node with an active leader grants no vote.
    LeaderStickiness,
    /// TimeoutNow is sent only to a node that has caught up.
    TimeoutNow,
    /// A read without the log sees every committed entry.
    LocalReads,
    /// A quorum confirms the leader before a ReadIndex read.
    ReadConfirmation,
    /// A quorum backs the lease of a lease read.
    LeaseExpiry,
    /// The rules for configuration entries.
    Configurations,
    /// An acknowledged membership change is committed.
    AcknowledgedChanges,
    /// A snapshot has the state at its last index.
    Snapshots,
    /// A restored snapshot has all of its chunks.
    SnapshotChunks,
    /// The cluster passed every stage of the recovery check.
    Recovery,
}

impl Check {
    /// Every check, with its identifier in JSON and the property that it belongs to.
    const TABLE: [(Self, &str, Property); 17] = [
        (Self::Votes, "votes", Property::ElectedByAQuorum),
        (Self::Acknowledgements, "acknowledgements", Property::PersistBeforeSend),
        (Self::SentCommitIndex, "sent_commit_index", Property::CommitDurability),
        (Self::MatchIndex, "match_index", Property::Monotonicity),
        (Self::PreVoteRequests, "pre_vote_requests", Property::PreVoteChangesNothing),
        (Self::PreVoteGrants, "pre_vote_grants", Property::PreVoteByTheRule),
        (Self::StepDown, "step_down", Property::StepsDownInTime),
        (Self::LeaderStickiness, "leader_stickiness", Property::StaysWithLeader),
        (Self::TimeoutNow, "timeout_now", Property::TransferByTheRule),
        (Self::LocalReads, "local_reads", Property::FreshReads),
        (Self::ReadConfirmation, "read_confirmation", Property::FreshReads),
        (Self::LeaseExpiry, "lease_expiry", Property::FreshReads),
        (Self::Configurations, "configurations", Property::OneChangeAtATime),
        (Self::AcknowledgedChanges, "acknowledged_changes", Property::AcknowledgedMeansKept),
        (Self::Snapshots, "snapshots", Property::StateMachineSafety),
        (Self::SnapshotChunks, "snapshot_chunks", Property::StateMachineSafety),
        (Self::Recovery, "recovery", Property::Progress),
    ];

    /// The property that a violation is reported under.
    #[must_use]
    pub fn property(self) -> Property {
        Self::TABLE[self as usize].2
    }
}

/// The checks that got their input at least once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Exercised(u32);

impl Exercised {
    /// Adds a check.
    #[inline]
    pub fn insert(&mut self, check: Check) {
        self.0 |= 1 << check as u32;
    }

    /// Returns true if the check got its input.
    #[must_use]
    pub fn contains(self, check: Check) -> bool {
        self.0 & 1 << check as u32 != 0
    }

    /// Adds the checks of other runs.
    pub fn merge(&mut self, other: Self) {
        self.0 |= other.0;
    }

    /// The identifiers of the checks.
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        Check::TABLE.into_iter().filter(move |row| self.contains(row.0)).map(|row| row.1)
    }

    /// Reverses [`Exercised::names`]. Ignores the identifiers of later releases.
    #[must_use]
    pub fn from_names(names: &[String]) -> Self {
        let mut set = Self::default();
        let rows = Check::TABLE.into_iter().filter(|row| names.iter().any(|name| name == row.1));
        rows.for_each(|row| set.insert(row.0));
        set
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_is_in_enum_order_and_names_round_trip() {
        for (position, (check, name, _)) in Check::TABLE.into_iter().enumerate() {
            assert_eq!(check as usize, position);
            assert_eq!(Vec::from_iter(Exercised::from_names(&[name.to_owned()]).names()), [name]);
        }
    }
}
