//! The optional checks, which run only if the system under test exposes the data that they need,
//! and the set of those checks that a run exercised.
//!
//! A check is narrower than a property. For example, `persist_before_send` checks votes even if no
//! message exposes which entries it acknowledges.

use crate::property::Property;

/// A check that runs only if the system under test exposes the needed data and the run reaches the
/// situation. Each variant's comment states the rule that is checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum OptionalCheck {
    /// A granted vote is durable, a node votes once per term, and a leader has a quorum of votes.
    Votes,
    /// Acknowledged entries are durable.
    Acknowledgements,
    /// The commit index in a message is durable on a quorum.
    SentCommitIndex,
    /// matchIndex never decreases, and stays below nextIndex.
    MatchIndex,
    /// Handling a PreVote request does not change the receiver's state.
    PreVoteRequests,
    /// A pre-vote is granted only to an eligible candidate, as in thesis §9.6.
    PreVoteGrants,
    /// A leader without a quorum steps down.
    StepDown,
    /// A node with an active leader grants no vote.
    LeaderStickiness,
    /// The rules for TimeoutNow, which need its name.
    TimeoutNow,
    /// A read that bypasses the log sees every entry committed before the read began.
    LocalReads,
    /// A quorum confirms the leader before a ReadIndex read.
    ReadConfirmation,
    /// A leader serves a lease read only while a quorum still honours its lease.
    LeaseExpiry,
    /// Configuration entries follow the membership change rules.
    Configurations,
    /// An acknowledged membership change is committed.
    AcknowledgedChanges,
    /// A snapshot has the state at its last index.
    Snapshots,
    /// A restored snapshot has all of its chunks.
    SnapshotChunks,
    /// After faults ended, the cluster passed every stage of the liveness check.
    Recovery,
    /// Only the elected leader of a term sends entries in it, and it does not fall silent.
    LeaderMessages,
    /// A follower starts no election while it hears from its leader.
    LeaderContact,
    /// An AppendEntries starts within its sender's log, and one of an earlier term changes no log.
    EntryPositions,
}

impl OptionalCheck {
    /// Every check, with its identifier in JSON and the property that it belongs to.
    const NAMES_AND_PROPERTIES: [(Self, &str, Property); 20] = [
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
        (Self::LeaderMessages, "leader_messages", Property::ElectionSafety),
        (Self::LeaderContact, "leader_contact", Property::StaysWithLeader),
        (Self::EntryPositions, "entry_positions", Property::TermsGoUp),
    ];

    /// The property that a violation is reported under.
    #[must_use]
    pub fn property(self) -> Property {
        Self::NAMES_AND_PROPERTIES[self as usize].2
    }
}

/// The set of optional checks that ran at least once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ExercisedChecks(u32);

impl ExercisedChecks {
    /// Records that `check` has run.
    #[inline]
    pub fn insert(&mut self, check: OptionalCheck) {
        self.0 |= 1 << check as u32;
    }

    /// Returns true if the check ran at least once.
    #[must_use]
    pub fn contains(self, check: OptionalCheck) -> bool {
        self.0 & 1 << check as u32 != 0
    }

    /// Returns true if a check of this property ran.
    #[must_use]
    pub fn covers(self, property: Property) -> bool {
        OptionalCheck::NAMES_AND_PROPERTIES.into_iter().any(|row| row.2 == property && self.contains(row.0))
    }

    /// Adds the checks that ran in other runs.
    pub fn merge(&mut self, other: Self) {
        self.0 |= other.0;
    }

    /// The JSON identifiers of the checks in this set.
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        OptionalCheck::NAMES_AND_PROPERTIES
            .into_iter()
            .filter(move |row| self.contains(row.0))
            .map(|row| row.1)
    }

    /// Parses the output of [`ExercisedChecks::names`]. Unknown names, such as those from later releases, are
    /// ignored.
    #[must_use]
    pub fn from_names(names: &[String]) -> Self {
        let mut checks = Self::default();
        let matching_rows = OptionalCheck::NAMES_AND_PROPERTIES
            .into_iter()
            .filter(|row| names.iter().any(|name| name == row.1));
        matching_rows.for_each(|row| checks.insert(row.0));
        checks
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn optional_check_names_round_trip_in_enum_order() {
        for (position, (check, name, _)) in OptionalCheck::NAMES_AND_PROPERTIES.into_iter().enumerate() {
            assert_eq!(check as usize, position);
            assert_eq!(Vec::from_iter(ExercisedChecks::from_names(&[name.to_owned()]).names()), [name]);
        }
    }
}
