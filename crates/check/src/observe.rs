//! What the checkers can see of a replica and of its messages.
//!
//! A replica must show the fields of [`Observation`] and the entries of its log. It may also show its progress for each peer,
//! and what its messages say. A check that lacks its input reports "not observed", never "held".

pub use crate::message_name::MessageName;

use crate::membership::Membership;
use crate::types::{Entry, Index, Nanos, NodeId, Term};
use std::cmp::Ordering;

/// The role of a replica in its term (§5.1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// Answers the requests of candidates and leaders.
    #[default]
    Follower,
    /// Asks for votes.
    Candidate,
    /// Serves clients and replicates its log.
    Leader,
}

/// An observation: the state of a replica after a step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Observation {
    /// Its role in the current term.
    pub role: Role,
    /// Its current term.
    pub term: Term,
    /// The highest index that the replica knows to be committed.
    pub commit_index: Index,
    /// The highest index that it has applied.
    pub last_applied: Index,
    /// The index of its last log entry, durable or not.
    pub last_index: Index,
    /// The lowest index at which the log differs from the log at the last observation. At the first observation after a
    /// start, it is compared with the log that the disk held. `None` if nothing changed.
    ///
    /// A truncation is a change at the first removed index. Entries that a snapshot replaced do not count as changed;
    /// after a snapshot from another node, the change begins behind the snapshot. A value that is too low only costs
    /// time. The audit reports a value that is too high.
    pub changed_from: Option<Index>,
}

/// The former name of [`Observation`].
#[deprecated(note = "use `Observation`")]
pub type Look = Observation;

impl Observation {
    /// Returns true if the two observations show different states. `changed_from` is not compared. All fields are
    /// compared in one expression, because a branch for each field would be unpredictable.
    #[inline]
    fn differs(&self, other: &Self) -> bool {
        let part = self.role as u64 ^ other.role as u64 | self.term ^ other.term;
        let indexes = self.commit_index ^ other.commit_index | self.last_applied ^ other.last_applied;
        part | indexes | self.last_index ^ other.last_index != 0
    }

    /// Returns true if this observation shows anything that `before` did not show.
    #[must_use]
    #[inline]
    pub fn is_news(&self, before: &Self) -> bool {
        self.differs(before) | self.changed_from.is_some()
    }
}

/// What a leader knows about one peer (figure 2, "volatile state on leaders").
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The highest index known to be replicated on the peer.
    pub match_index: Index,
    /// The index of the next entry to send.
    pub next_index: Index,
}

/// A replica that the checkers can observe. An observation draws no random numbers and changes no behaviour.
pub trait Observe {
    /// The state of the replica now, and where its log changed since the last call of [`Observe::seen`].
    fn look(&self) -> Observation;

    /// The entry at `index`. The caller asks only for entries after the snapshot and up to the `last_index` of the last
    /// [`Observe::look`].
    fn entry(&self, index: Index) -> Entry;

    /// The index just before the first entry that the replica still has, and the term of the entry at that index.
    /// Usually this is the last entry that a snapshot covers (§7). `(0, 0)` for a log that begins at index 1.
    fn snapshot(&self) -> (Index, Term) {
        (0, 0)
    }

    /// The term of the entry at `index`; `None` if a snapshot replaced it. The last entry that a snapshot covers still
    /// has its term.
    fn term(&self, index: Index) -> Option<Term> {
        let (covered, term) = self.snapshot();
        match index.cmp(&covered) {
            Ordering::Less => None,
            Ordering::Equal => Some(term),
            Ordering::Greater => Some(self.entry(index).term),
        }
    }

    /// Marks the present state as observed: `changed_from` of the next observation counts from here.
    fn seen(&mut self);

    /// What this replica, as leader, knows about `peer`; `None` if it does not lead or does not show its progress.
    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let _ = peer;
        None
    }

    /// The longest time for which this node, as leader, leads on without hearing from a majority, in nanoseconds of its
    /// own clock. A new leader is asked once. `None` if it promises no such time, as Raft without CheckQuorum.
    fn leads_unheard(&self) -> Option<Nanos> {
        None
    }

    /// The configuration that this node uses now (§6), if the system can change the members of its cluster. A node that does
    /// not know any member shows an empty one.
    fn membership(&self) -> Option<Membership> {
        None
    }
}

/// The kind of a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// A candidate asks for a vote.
    RequestVote,
    /// The answer to RequestVote.
    RequestVoteReply,
    /// A leader sends entries, or none as a heartbeat.
    AppendEntries,
    /// The answer to AppendEntries.
    AppendEntriesReply,
    /// Any message that the paper does not have.
    #[default]
    Other,
    /// A leader sends a snapshot instead of entries that it no longer has. The answer to it is an AppendEntries reply.
    InstallSnapshot,
    /// A message that the paper does not have, with the name that its system gives it.
    Named(MessageName),
}

impl Kind {
    /// The number of rows in a table of kinds.
    pub const COUNT: usize = 6;

    /// The row of the kind in such a table. All messages that the paper does not have share a row, whatever their name.
    #[must_use]
    #[inline]
    pub fn row(self) -> usize {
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
}

/// The content of a message, as far as its system shows it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MessageInfo {
    /// The kind of the message.
    pub kind: Kind,
    /// The term of its sender.
    pub term: Term,
    /// On a reply: whether the vote was granted, or the entries were accepted.
    pub granted: Option<bool>,
    /// The highest index that the sender acknowledges: its disk holds this entry, and its log equals the receiver's log
    /// up to there.
    pub acknowledged: Option<Index>,
    /// The leader's commit index in this message.
    pub commit_index: Option<Index>,
    /// On AppendEntries: the index just before the entries. On InstallSnapshot: the last index that the snapshot
    /// covers.
    pub prev_log_index: Index,
    /// On AppendEntries: the number of entries in the message. On an InstallSnapshot with a part of a snapshot: its number,
    /// from 1.
    pub entries: u32,
}

/// The former name of [`MessageInfo`].
#[deprecated(note = "use `MessageInfo`")]
pub type Brief = MessageInfo;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    fn look() -> impl Strategy<Value = Observation> {
        let role = prop::sample::select(vec![Role::Follower, Role::Candidate, Role::Leader]);
        let small = || 0_u64..2;
        (role, small(), small(), small(), small(), prop::option::of(small())).prop_map(
            |(role, term, commit_index, last_applied, last_index, changed_from)| Observation {
                role,
                term,
                commit_index,
                last_applied,
                last_index,
                changed_from,
            },
        )
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        /// Compares the result with a comparison field by field.
        #[test]
        fn looks_differ_when_any_field_does(a in look(), b in look()) {
            let state = |look: Observation| Observation { changed_from: None, ..look };
            prop_assert_eq!(a.differs(&b), state(a) != state(b));
            prop_assert_eq!(a.is_news(&state(b)), a != state(b));
        }
    }
}
