//! What the checkers can see of a replica and of its messages.
//!
//! A replica must expose the fields of [`Observation`] and its log entries. It may also expose its
//! progress for each peer, and the contents of its messages. If the data that a check needs is not
//! exposed, the check is reported as "not observed", never as "passed".

pub use crate::message_name::MessageName;

use crate::membership::Membership;
use crate::types::{Entry, Index, Nanos, NodeId, Term};
use std::cmp::Ordering;

/// The role of a node in its current term (§5.1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// Responds to candidates and leaders.
    #[default]
    Follower,
    /// Requests votes.
    Candidate,
    /// Serves clients and replicates its log.
    Leader,
}

/// The state of a node after a step, as the checks see it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Observation {
    /// The node's role in its current term.
    pub role: Role,
    /// The node's current term.
    pub term: Term,
    /// The highest index that the node knows to be committed.
    pub commit_index: Index,
    /// The highest index that the node has applied.
    pub last_applied: Index,
    /// The index of the node's last log entry, durable or not.
    pub last_index: Index,
    /// The lowest log index that changed since the last call of [`Observe::seen`], or `None` if the log
    /// is unchanged. The first observation after a start is relative to the durable log.
    ///
    /// A truncation changes the first removed index. Compaction is not a change; after installing a
    /// snapshot, report the index that follows it. A value that is too low only costs time. A value
    /// that is too high fails the `audit` check, which compares the reported changes with the actual
    /// log.
    pub changed_from: Option<Index>,
}

impl Observation {
    /// Returns true if the two observations show different states. `changed_from` is not compared. All fields are
    /// compared in one expression, because a branch for each field would be unpredictable.
    #[inline]
    fn differs_from(&self, other: &Self) -> bool {
        let role_or_term_diff = self.role as u64 ^ other.role as u64 | self.term ^ other.term;
        let index_diff = self.commit_index ^ other.commit_index | self.last_applied ^ other.last_applied;
        role_or_term_diff | index_diff | self.last_index ^ other.last_index != 0
    }

    /// Returns true if the state differs from `previous` or the log has changed.
    #[must_use]
    #[inline]
    pub fn has_changed(&self, previous: &Self) -> bool {
        self.differs_from(previous) | self.changed_from.is_some()
    }
}

/// A leader's replication state for one peer (figure 2, "volatile state on leaders").
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The highest index known to be replicated on the peer.
    pub match_index: Index,
    /// The index of the next entry to send.
    pub next_index: Index,
}

/// Exposes a node's state to the checks. These methods must not draw random numbers or affect the node's
/// behaviour.
pub trait Observe {
    /// The node's current state, and where its log changed since the last call of [`Observe::seen`].
    fn look(&self) -> Observation;

    /// The entry at `index`. Called only for indexes after the snapshot, up to the `last_index` of the latest
    /// [`Observe::look`].
    fn entry(&self, index: Index) -> Entry;

    /// The index and term of the last compacted entry, usually the snapshot's last included entry (§7). `(0,
    /// 0)` if the log starts at index 1.
    fn snapshot(&self) -> (Index, Term) {
        (0, 0)
    }

    /// The term of the entry at `index`, or `None` if `index` precedes that of [`Observe::snapshot`].
    fn term(&self, index: Index) -> Option<Term> {
        let (snapshot_index, term) = self.snapshot();
        match index.cmp(&snapshot_index) {
            Ordering::Less => None,
            Ordering::Equal => Some(term),
            Ordering::Greater => Some(self.entry(index).term),
        }
    }

    /// Resets change tracking: the next `changed_from` is relative to the current log.
    fn seen(&mut self);

    /// The leader's replication state for `peer`. `None` if the node is not leader or does not expose it.
    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let _ = peer;
        None
    }

    /// The CheckQuorum limit: the longest time this node stays leader without hearing from a quorum, in
    /// nanoseconds of its own clock. Read at startup and when it becomes leader. `None` without CheckQuorum.
    fn leads_unheard(&self) -> Option<Nanos> {
        None
    }

    /// Returns true if this node's leases follow thesis §6.4.1 exactly: they rely only on followers
    /// refusing votes for the min election timeout, and are void for the rest of the term once the
    /// leader sends TimeoutNow. The `fresh_reads` check then reports a read outside the lease even if
    /// its result was up to date. A node must then also refuse votes after a `Heartbeat` message, as it
    /// does after AppendEntries.
    fn has_strict_lease(&self) -> bool {
        false
    }

    /// Returns true if this node completes a request for the members that it has already only once it knows that no later
    /// leader had changed them. The `acknowledged_means_kept` check then reports such an answer from a deposed leader.
    fn confirms_unchanged_members(&self) -> bool {
        false
    }

    /// Returns true if this node relies on nextIndex always exceeding matchIndex. The `monotonicity` check then also reports
    /// a late rejection that lowers nextIndex that far, which figure 2 allows.
    fn keeps_next_index_above_match_index(&self) -> bool {
        false
    }

    /// The node's current configuration (§6), or `None` if the system does not support membership changes. A
    /// node that has no configuration yet returns an empty one.
    fn membership(&self) -> Option<Membership> {
        None
    }
}

/// The kind of a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// A candidate requests a vote.
    RequestVote,
    /// The reply to RequestVote.
    RequestVoteReply,
    /// A leader sends entries, or none as a heartbeat.
    AppendEntries,
    /// The reply to AppendEntries or InstallSnapshot.
    AppendEntriesReply,
    /// An unnamed message that the paper does not define.
    #[default]
    Other,
    /// A leader sends a snapshot in place of compacted entries. Describe the reply as
    /// [`Kind::AppendEntriesReply`].
    InstallSnapshot,
    /// A message that the paper does not define, such as PreVote, under the system's name for it.
    Named(MessageName),
}

impl Kind {
    /// The number of distinct values of [`Kind::table_index`].
    pub const COUNT: usize = 6;

    /// The index of this message kind in a per-kind array. [`Kind::Other`] and all named kinds share
    /// one index.
    #[must_use]
    #[inline]
    pub fn table_index(self) -> usize {
        match self {
            Self::RequestVote => 0,
            Self::RequestVoteReply => 1,
            Self::AppendEntries => 2,
            Self::AppendEntriesReply => 3,
            Self::Other | Self::Named(_) => 4,
            Self::InstallSnapshot => 5,
        }
    }

    /// The name as the paper writes it, or the name that the system gives the message.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::RequestVote => "RequestVote",
            Self::RequestVoteReply => "RequestVote reply",
            Self::AppendEntries => "AppendEntries",
            Self::AppendEntriesReply => "AppendEntries reply",
            Self::Other => "message",
            Self::InstallSnapshot => "InstallSnapshot",
            Self::Named(name) => name.text(),
        }
    }

    /// Like [`Kind::name`], but maps the common spellings of `PreVote`, `PreVoteReply`, `TimeoutNow`,
    /// `Heartbeat` and `HeartbeatReply` to exactly those names. The checks recognise a message by its
    /// standard name.
    #[must_use]
    pub fn standard_name(self) -> &'static str {
        if let Self::Named(name) = self { name.standard_name() } else { self.name() }
    }
}

/// The fields of a message that checks, traces and scenario filters use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MessageInfo {
    /// The kind of the message.
    pub kind: Kind,
    /// The sender's term.
    pub term: Term,
    /// On a reply: whether the vote was granted, or the entries were accepted.
    pub granted: Option<bool>,
    /// The highest index that the sender acknowledges. The sender asserts that its log is durable and
    /// matches the receiver's log up to this index.
    pub acknowledged: Option<Index>,
    /// The leader's commit index in this message.
    pub commit_index: Option<Index>,
    /// On AppendEntries: the index just before the entries. On InstallSnapshot: the last index that the snapshot
    /// covers.
    pub prev_log_index: Index,
    /// On AppendEntries: the number of entries. On a chunked InstallSnapshot: the chunk number, from 1.
    pub entries: u32,
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    fn arbitrary_observation() -> impl Strategy<Value = Observation> {
        let role = prop::sample::select(vec![Role::Follower, Role::Candidate, Role::Leader]);
        let small_value = || 0_u64..2;
        (role, small_value(), small_value(), small_value(), small_value(), prop::option::of(small_value()))
            .prop_map(|(role, term, commit_index, last_applied, last_index, changed_from)| Observation {
                role,
                term,
                commit_index,
                last_applied,
                last_index,
                changed_from,
            })
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        /// The branch-free comparison of two observations must agree with a field-by-field comparison.
        #[test]
        fn observations_differ_if_any_field_differs(a in arbitrary_observation(), b in arbitrary_observation()) {
            let without_changed_from = |observation: Observation| Observation { changed_from: None, ..observation };
            prop_assert_eq!(a.differs_from(&b), without_changed_from(a) != without_changed_from(b));
            prop_assert_eq!(a.has_changed(&without_changed_from(b)), a != without_changed_from(b));
        }
    }
}
