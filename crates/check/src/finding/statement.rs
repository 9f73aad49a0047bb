//! Structured evidence for violations.
//!
//! A checker states a fact with a [`Statement`]. Programs read the value: an explanation, for example, needs the term
//! of a leader or the committed index. People read the text that [`Evidence`] displays.

use crate::finding::Fact;
use crate::membership::Membership;
use crate::observe::{Kind, Role};
use crate::operation::{Operation, Value};
use crate::types::{At, Command, Entry, Index, Nanos, NodeId, Term};

/// A statement, with the node and the time at which it became true.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Evidence {
    /// The node that the statement is about, with the step and the time.
    pub at: At,
    /// The statement.
    pub says: Statement,
}

/// A fact about a node, its disk, or a client response. "The node" is the one in [`Evidence::at`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the comment on each variant describes its fields")]
pub enum Statement {
    /// The node leads the term.
    Leads { term: Term },
    /// The node leads the term, and its log ends at this index.
    LeadsWithLog { term: Term, last: Index },
    /// The node leads the term and does not hold the committed entry at this index. `other`: its log reaches the index
    /// but differs from the committed log.
    LeadsWithout { term: Term, index: Index, other: bool },
    /// The node leads the term and committed an entry of another term.
    LeaderCommitted { term: Term, index: Index, of: Term },
    /// The node leads the term, and a leader needs this many votes.
    NeedsVotes { term: Term, quorum: u32, voters: u32 },
    /// The node received votes for the term from this set of nodes.
    GrantedBy { term: Term, nodes: u64 },
    /// The leader of the term last heard from a peer.
    LastHeard { term: Term, peer: NodeId },
    /// The node is still leader after `waited` nanoseconds of its own clock without a quorum. It has heard
    /// only from the set of nodes in `since`. Its declared CheckQuorum limit is `promised`.
    LeadsUnheard { term: Term, since: u64, waited: Nanos, promised: Nanos },
    /// The node voted for a candidate.
    Voted { candidate: NodeId, term: Term },
    /// The node is in the term.
    InTerm { term: Term },
    /// The node sent a message of the term.
    SentTerm { term: Term },
    /// The node stored the term.
    StoredTerm { term: Term },
    /// The node sent a message.
    Sent { kind: Kind, term: Term, to: NodeId },
    /// The node acknowledged everything up to this index.
    Acknowledged { index: Index, to: NodeId },

    /// The node holds the entry. `after_others`: the entries before it differ from those of the node in the other fact.
    Holds { index: Index, entry: Entry, after_others: bool },
    /// The node knows the index to be committed.
    Committed { index: Index },
    /// The node knows the index to be committed, and a majority of disks held it.
    CommittedDurably { index: Index },
    /// The node knew, in this term, that the index was committed.
    CommittedIn { index: Index, term: Term },
    /// The node knew before that everything up to this index was committed; 0 for nothing.
    HadCommitted { index: Index },
    /// Some node knew the index to be committed.
    WasCommitted { index: Index },
    /// The node is leader and changed its log from this index on.
    ChangedOwnLog { from: Index },
    /// The node's commit index.
    CommitIndex { index: Index },
    /// The node has applied everything up to this index.
    AppliedUpTo { index: Index },
    /// The node had applied everything up to this index before.
    HadApplied { index: Index },
    /// The node's log ends at this index.
    LogUpTo { last: Index },
    /// The matchIndex that the node, as leader, has for a peer.
    MatchIndex { term: Term, index: Index, peer: NodeId },
    /// The nextIndex that the node, as leader, has for a peer.
    NextIndex { term: Term, index: Index, peer: NodeId },

    /// The node's disk holds this term and vote.
    DiskHolds { term: Term, vote: Option<NodeId> },
    /// The node's in-memory log is not durable up to this index. `other`: the durable log differs there.
    DiskLacks { index: Index, other: bool },
    /// This many disks hold the log up to this index.
    DurableOn { index: Index, disks: usize, nodes: usize },
    /// The node's disk replaced its log from an index on. After that, this many disks hold the committed log up to
    /// `index`.
    DiskReplaced { from: Index, index: Index, disks: usize, nodes: usize },

    /// The node applied an entry.
    Applied { index: Index, command: Option<Command>, then: Effect },
    /// The node writes a snapshot that claims to cover the log up to this index.
    WritesSnapshot { index: Index },
    /// The node restores a snapshot that claims to cover the log up to this index.
    RestoresSnapshot { index: Index },
    /// The state in that snapshot is the state after this index.
    SnapshotState { applied: Index },
    /// The node's state after the index differs from the state in the snapshot of the other fact.
    OtherSnapshotState { index: Index, was: u64, is: u64 },

    /// The node replied to the client of a command. The response confirms the log up to this index.
    AnsweredAsOf { command: Command, index: Index },
    /// The node replied to a client operation. `undecided`: the linearizability search ran out of steps.
    Answered { command: Command, operation: Operation, result: Value, undecided: bool },
    /// A client invoked an operation.
    Asked { command: Command, operation: Operation },
    /// A client invoked an operation, and no node had applied it.
    AskedOnly { command: Command, operation: Operation },
    /// No client has sent the command.
    NobodyAsked { command: Command },
    /// The node applied a command that no client has sent.
    AppliedUnasked { command: Command },
    /// The node replied to a command that no client has sent.
    AnsweredUnasked { command: Command },
    /// A read was served at this index, which no node had applied.
    ReadAhead { index: Index },
    /// An operation at this index had completed before the client invoked a read.
    DoneBefore { index: Index },
    /// The node knew the index to be committed before a client invoked this read.
    CommittedBefore { index: Index, command: Command },
    /// The node served a read without the log, from its state at this index.
    ReadAsOf { command: Command, index: Index },
    /// This operation completed at index `done` before the client invoked a read, which was served at the
    /// earlier index `read_at`.
    ReadTooOld { command: Command, operation: Operation, done: Index, read_at: Index },
    /// The value of a key at this index, according to the log.
    KeyIs { key: u32, value: Value, index: Index },
    /// The result of an operation at its index, according to the log.
    LogAnswers { command: Command, operation: Operation, result: Value, index: Index },
    /// The responses have no linearization. The key had this value where the search ended.
    NoOrder { key: u32, value: Value },

    /// The node's actual log differs at this index from the changes that it reported.
    ReportedOther { index: Index },
    /// The changes that the node reported end at this index.
    ReportedUpTo { index: Index },
    /// The node's disk holds a log up to this index.
    DiskUpTo { index: Index },
    /// The node recovered a log that differs from the log on its disk.
    RecoveredOther { last: Index },
    /// The checks have tracked the node's log up to this index.
    FollowedUpTo { index: Index },
    /// The node reports an implausibly high last log index.
    ReportedTooFar { last: Index },
    /// The node has a snapshot that ends with the entry of this index and term.
    HasSnapshot { index: Index, term: Term },
    /// No log ever had the last entry of that snapshot.
    NoSuchEntry,

    /// The node handled a request for a pre-vote.
    HandledPreVote { from: NodeId },
    /// The node changed this while it handled the request of the other fact.
    Changed(Changed),
    /// The node requested a pre-vote, with a log whose last entry has this term and index.
    AskedWithLog { term: Term, index: Index },
    /// The node granted a pre-vote. The last entry of its own log has this term and index.
    PreVotedWithLog { candidate: NodeId, term: Term, index: Index },
    /// The node handled a message of the leader of the term.
    Heard { leader: NodeId, term: Term },
    /// The node granted a pre-vote this long, in virtual time, after the leader contact in the other fact.
    PreVotedSoon { candidate: NodeId, after: Nanos },
    /// The node granted a vote this long, in virtual time, after the leader contact in the other fact.
    VotedSoon { candidate: NodeId, after: Nanos },
    /// The leader sent TimeoutNow to a node whose matchIndex was only `matches`.
    HandsOver { to: NodeId, matches: Index },
    /// The node started an election for `term` on a stale TimeoutNow from the leader of term `of`.
    StandsForOldLeader { term: Term, leader: NodeId, of: Term },

    /// The node led the term and added a configuration to its log.
    ChangedMembers { term: Term, index: Index, members: Membership },
    /// The node had committed the log only up to this index.
    HadCommittedOnly { index: Index },
    /// The leader had committed no entry of its own term. Its last committed entry has this index and term.
    HadNothingOfItsTerm { index: Index, of: Term },
    /// The node knew this configuration to be committed.
    KnewMembers { members: Membership },
    /// The node uses this configuration, but its log, which ends at this index, does not contain it.
    UsesMembers { members: Membership, last: Index },
    /// The node reverted to this configuration, although its log still has the later one at this index.
    ReturnsToMembers { members: Membership, from: Membership, index: Index },
    /// The node started an election.
    Stood { term: Term },
    /// The configuration before a new one, at this index (0 for the initial one). Their quorums need not overlap.
    DisjointQuorums { previous: Membership, index: Index },
    /// The node uses this configuration, which is neither the one in the other fact nor a later one in its log.
    UsesOtherMembers { members: Membership },
    /// The node wrote a snapshot up to this index with this configuration.
    SnapshotMembers { index: Index, members: Membership },
    /// The configuration as of this index of the node's log, including compacted entries.
    MembersAt { members: Membership, index: Index },

    /// The node reported that the change to this configuration is complete.
    AcknowledgedMembers { members: Membership },
    /// The latest committed configuration and its index; 0 for the initial one.
    CommittedMembers { members: Membership, index: Index },
    /// The node reported that a leadership transfer is complete.
    ReportedTransfer { to: NodeId },
    /// The target of a transfer has not been leader in this term or a later one.
    NotElected { target: NodeId, since: Term },

    /// The node had pre-votes only from this set of nodes, which is not a quorum of its configuration.
    PreVotesFrom { nodes: u64, members: Membership },
    /// The node uses PreVote, but did not request pre-votes for the election in the other fact.
    SkippedPreVote,
    /// The node started an election on a pre-vote that it requested before it heard from a leader.
    StoodOnStalePreVote { term: Term, from: NodeId },

    /// The node had not stored this chunk of the snapshot in the other fact.
    MissingChunk { number: u32, count: u32 },
    /// The node stored a chunk of the snapshot up to this index.
    StoredChunk { number: u32, index: Index },

    /// The leader served a read, and only this set of nodes had confirmed its leadership since the read began.
    ServedUnconfirmed { command: Command, nodes: u64, members: Membership },
    /// The leader served a read, and only this set of nodes backed its lease when the read began.
    ServedWithoutLease { command: Command, nodes: u64, members: Membership },
    /// The leader sent TimeoutNow.
    SentTimeoutNow { to: NodeId },
    /// The leader served a read from its lease after the TimeoutNow in the other fact.
    ServedAfterTimeoutNow { command: Command },
}

/// What a node changed in a step that must not change anything.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the comment on each variant describes its fields")]
pub enum Changed {
    /// Its term.
    Term { from: Term, to: Term },
    /// Its role.
    Role { from: Role, to: Role },
    /// Its log, which ended at this index after the step.
    Log { last: Index },
    /// It wrote another term or vote than it had written before.
    HardState { term: Term, vote: Option<NodeId> },
    /// It reset its election timer.
    ElectionTimer,
}

/// The additional detail in a statement about an applied entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// No detail.
    Untold,
    /// The result of the state machine.
    Result(Value),
    /// The result. The command had taken effect before and changed the state again.
    ChangedAgain(Value),
    /// The hash of the state after the entry.
    State(u64),
    /// The hash of the state after the entry, which did not change the state.
    SameState(u64),
}

impl Evidence {
    /// A statement that became true at `at`.
    #[must_use]
    pub fn new(at: At, statement: Statement) -> Self {
        Self { at, says: statement }
    }

    /// A statement about `node` that became true at `since`, perhaps because of a step of another node.
    #[must_use]
    pub fn about(node: NodeId, since: At, statement: Statement) -> Self {
        Self::new(At { node, ..since }, statement)
    }
}

impl From<Evidence> for Fact {
    fn from(evidence: Evidence) -> Self {
        Self::new(evidence.at, evidence.to_string())
    }
}

impl Statement {
    /// The index in the statement, if it has one.
    #[must_use]
    pub fn index(&self) -> Option<Index> {
        use Statement::*;
        #[expect(clippy::wildcard_enum_match_arm, reason = "only these statements have an index")]
        match *self {
            LeadsWithLog { last: index, .. }
            | LeadsWithout { index, .. }
            | LeaderCommitted { index, .. }
            | Acknowledged { index, .. }
            | Holds { index, .. }
            | Committed { index }
            | CommittedDurably { index }
            | CommittedIn { index, .. }
            | WasCommitted { index }
            | ChangedOwnLog { from: index }
            | AppliedUpTo { index }
            | HadApplied { index }
            | LogUpTo { last: index }
            | DiskLacks { index, .. }
            | DurableOn { index, .. }
            | DiskReplaced { index, .. }
            | Applied { index, .. }
            | WritesSnapshot { index }
            | RestoresSnapshot { index }
            | SnapshotState { applied: index }
            | OtherSnapshotState { index, .. }
            | AnsweredAsOf { index, .. }
            | ReadAhead { index }
            | DoneBefore { index }
            | CommittedBefore { index, .. }
            | ReadAsOf { index, .. }
            | ReadTooOld { done: index, .. }
            | KeyIs { index, .. }
            | LogAnswers { index, .. }
            | ReportedOther { index }
            | ReportedUpTo { index }
            | DiskUpTo { index }
            | RecoveredOther { last: index }
            | FollowedUpTo { index }
            | SnapshotMembers { index, .. }
            | MembersAt { index, .. }
            | StoredChunk { index, .. }
            | HasSnapshot { index, .. } => Some(index),
            HadCommitted { index } => (index > 0).then_some(index),
            _ => None,
        }
    }

    /// The command in the statement, if it has one.
    #[must_use]
    pub fn command(&self) -> Option<Command> {
        use Statement::*;
        #[expect(clippy::wildcard_enum_match_arm, reason = "only these statements have a command")]
        match *self {
            Applied { command, .. } => command,
            Holds { entry, .. } => entry.command,
            AnsweredAsOf { command, .. }
            | Answered { command, .. }
            | Asked { command, .. }
            | AskedOnly { command, .. }
            | NobodyAsked { command }
            | AppliedUnasked { command }
            | AnsweredUnasked { command }
            | CommittedBefore { command, .. }
            | ReadAsOf { command, .. }
            | ReadTooOld { command, .. }
            | ServedUnconfirmed { command, .. }
            | ServedWithoutLease { command, .. }
            | ServedAfterTimeoutNow { command }
            | LogAnswers { command, .. } => Some(command),
            _ => None,
        }
    }
}
