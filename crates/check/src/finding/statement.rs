//! The facts of a finding as values, and their text.
//!
//! A checker states a fact with a [`Statement`]. Programs read the value: an explanation, for example, needs the term
//! of a leader or the committed index. People read the text that [`Evidence`] displays.

use crate::finding::Fact;
use crate::membership::Membership;
use crate::observe::{Kind, Role};
use crate::operation::{Operation, Value};
use crate::types::{At, Command, Entry, Index, Nanos, NodeId, Term};

/// A statement, with the place and time at which it became true.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Evidence {
    /// The node that the statement is about, with the step and the time.
    pub at: At,
    /// The statement.
    pub says: Statement,
}

/// A fact about a node, its disk, or the answer that a client received. "The node" is the one in [`Evidence::at`].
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
    /// The node was granted its term by these nodes, given as a set.
    GrantedBy { term: Term, nodes: u64 },
    /// The leader of the term last heard from a peer.
    LastHeard { term: Term, peer: NodeId },
    /// The node still leads the term, after it has waited for a majority for this long, in nanoseconds of its own clock,
    /// and has heard from these nodes only, given as a set. It promised to wait no longer than `promised`.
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
    /// The node's disk does not hold the log of its memory up to this index. `other`: it holds another log up to there.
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

    /// The node answered the client of a command. The answer confirms the log up to this index.
    AnsweredAsOf { command: Command, index: Index },
    /// The node answered the client of an operation. `undecided`: the search for a legal order ran out of steps.
    Answered { command: Command, operation: Operation, result: Value, undecided: bool },
    /// A client asked for an operation.
    Asked { command: Command, operation: Operation },
    /// A client asked for an operation, and no node had applied it.
    AskedOnly { command: Command, operation: Operation },
    /// No client has asked for the command.
    NobodyAsked { command: Command },
    /// The node applied a command that no client has asked for.
    AppliedUnasked { command: Command },
    /// The node answered a command that no client has asked for.
    AnsweredUnasked { command: Command },
    /// An answer was read as of this index, but no node had applied it.
    ReadAhead { index: Index },
    /// Everything up to this index was complete before the client asked for a read.
    DoneBefore { index: Index },
    /// The node knew the index to be committed before a client asked for this read.
    CommittedBefore { index: Index, command: Command },
    /// The node answered a read without the log, from its state after this index.
    ReadAsOf { command: Command, index: Index },
    /// This operation was complete at index `done` before the client asked for a read. The read was answered as of the
    /// earlier index `read_at`.
    ReadTooOld { command: Command, operation: Operation, done: Index, read_at: Index },
    /// The value that the log gives a key up to this index.
    KeyIs { key: u32, value: Value, index: Index },
    /// The result that the log gives an operation at its index.
    LogAnswers { command: Command, operation: Operation, result: Value, index: Index },
    /// No order explains the answers. The key had this value where the search ended.
    NoOrder { key: u32, value: Value },

    /// The log that the node reported up to this index is not the log that it has.
    ReportedOther { index: Index },
    /// The changes that the node reported end at this index.
    ReportedUpTo { index: Index },
    /// The node's disk holds a log up to this index.
    DiskUpTo { index: Index },
    /// The node recovered a log that differs from the log on its disk.
    RecoveredOther { last: Index },
    /// The checks know the node's log up to this index.
    FollowedUpTo { index: Index },
    /// The node reports an end of its log that is absurdly high.
    ReportedTooFar { last: Index },
    /// The node has a snapshot that ends with the entry of this index and term.
    HasSnapshot { index: Index, term: Term },
    /// No log ever had the last entry of that snapshot.
    NoSuchEntry,

    /// The node handled a request for a pre-vote.
    HandledPreVote { from: NodeId },
    /// The node changed this while it handled the request of the other fact.
    Changed(Changed),
    /// The node asked for a pre-vote, with a log whose last entry has this term and index.
    AskedWithLog { term: Term, index: Index },
    /// The node granted a pre-vote. The last entry of its own log has this term and index.
    PreVotedWithLog { candidate: NodeId, term: Term, index: Index },
    /// The node handled a message of the leader of the term.
    Heard { leader: NodeId, term: Term },
    /// The node granted a pre-vote this long after it had heard the leader of the other fact, in virtual time.
    PreVotedSoon { candidate: NodeId, after: Nanos },
    /// The node voted for a candidate this long after it had heard the leader of the other fact, in virtual time.
    VotedSoon { candidate: NodeId, after: Nanos },
    /// The node, as leader, told another node to take over, and knew it to hold the log only up to this index.
    HandsOver { to: NodeId, matches: Index },
    /// The node stood for election in the term, because it was told to by a node that had led the second term.
    StandsForOldLeader { term: Term, leader: NodeId, of: Term },

    /// The node led the term and added a configuration to its log.
    ChangedMembers { term: Term, index: Index, members: Membership },
    /// The node had committed the log only up to this index.
    HadCommittedOnly { index: Index },
    /// The node had committed nothing of the term in which it leads. The last entry that it had committed is this one.
    HadNothingOfItsTerm { index: Index, of: Term },
    /// The node knew these members to be committed.
    KnewMembers { members: Membership },
    /// The node uses these members, and its log, which ends at this index, does not hold them.
    UsesMembers { members: Membership, last: Index },
    /// The node uses these members again, and its log still holds the later ones, which it used before, at this index.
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
    /// It started its election timer anew.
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
    pub fn new(at: At, says: Statement) -> Self {
        Self { at, says }
    }

    /// A statement about `node` that became true at `since`, perhaps because of a step of another node.
    #[must_use]
    pub fn about(node: NodeId, since: At, says: Statement) -> Self {
        Self::new(At { node, ..since }, says)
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
