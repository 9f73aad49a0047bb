//! The structured observations that prove a violation.
//!
//! A checker describes each observation with a [`Statement`]. Programs read its fields: a failure
//! explanation, for example, needs a leader's term or the committed index. Users read the sentence
//! that [`Evidence`] displays.

use crate::finding::{Fact, FactKind};
use crate::membership::Membership;
use crate::observe::{Kind, Role};
use crate::operation::{Operation, Value};
use crate::types::{At, Command, Entry, Index, Nanos, NodeId, Term};

/// One observation that proves a violation: a statement, with the node and time at which it became
/// true.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Evidence {
    /// The node that the statement is about, with the step and the time.
    pub at: At,
    /// What was observed about the node.
    pub says: Statement,
}

/// An observation about a node, its disk or a client response, used in violation reports. In the
/// variants, "the node" is the node in [`Evidence::at`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[expect(missing_docs, reason = "the comment on each variant describes its fields")]
pub enum Statement {
    /// The node is leader of `term`.
    Leads { term: Term },
    /// The node is leader of `term`, and its log ends at index `last`.
    LeadsWithLog { term: Term, last: Index },
    /// The node is leader of `term` and lacks the committed entry at `index`. `other` is true if its
    /// log reaches that index but differs from the committed log.
    LeadsWithout { term: Term, index: Index, other: bool },
    /// The node, as leader of `term`, advanced its commit index to an entry from a different term,
    /// `of`.
    LeaderCommitted { term: Term, index: Index, of: Term },
    /// The node became leader of `term`, which requires votes from `quorum` of the `voters` voters.
    NeedsVotes { term: Term, quorum: u32, voters: u32 },
    /// The node received votes for `term` from the nodes in the bitmask `nodes`.
    GrantedBy { term: Term, nodes: u64 },
    /// The node, as leader of `term`, received its most recent message from `peer`.
    LastHeard { term: Term, peer: NodeId },
    /// The node is still leader after `waited` nanoseconds on its own clock without hearing from a
    /// quorum. `since` is a bitmask of the nodes that it did hear from. `promised` is its declared
    /// CheckQuorum limit.
    LeadsUnheard { term: Term, since: u64, waited: Nanos, promised: Nanos },
    /// The node voted for a candidate.
    Voted { candidate: NodeId, term: Term },
    /// The node's current term is `term`.
    InTerm { term: Term },
    /// The node sent a message with `term` before it restarted.
    SentTerm { term: Term },
    /// The node persisted `term` before it restarted.
    StoredTerm { term: Term },
    /// The node sent a message of this kind and term to node `to`.
    Sent { kind: Kind, term: Term, to: NodeId },
    /// The node acknowledged its log up to `index` to node `to`.
    Acknowledged { index: Index, to: NodeId },

    /// The node has `entry` at `index`. `after_others` is true if its earlier entries differ from those
    /// of the other node in the violation.
    Holds { index: Index, entry: Entry, after_others: bool },
    /// The node committed the log up to `index`.
    Committed { index: Index },
    /// The node committed `index` while the entry was durable on a quorum.
    CommittedDurably { index: Index },
    /// The node committed `index` while its current term was `term`.
    CommittedIn { index: Index, term: Term },
    /// The node's previous commit index was `index`; 0 if it had committed nothing.
    HadCommitted { index: Index },
    /// Some node had committed `index`.
    WasCommitted { index: Index },
    /// The node removed or overwrote its entries from index `from` on, while it was leader.
    ChangedOwnLog { from: Index },
    /// The node's commit index is `index`.
    CommitIndex { index: Index },
    /// The node has applied everything up to this index.
    AppliedUpTo { index: Index },
    /// The node's previous lastApplied was `index`.
    HadApplied { index: Index },
    /// The node's log ends at this index.
    LogUpTo { last: Index },
    /// The matchIndex that the node, as leader, has for a peer.
    MatchIndex { term: Term, index: Index, peer: NodeId },
    /// The nextIndex that the node, as leader, has for a peer.
    NextIndex { term: Term, index: Index, peer: NodeId },

    /// The node's disk holds this term and vote.
    DiskHolds { term: Term, vote: Option<NodeId> },
    /// The node's in-memory log is not durable up to `index`. `other` is true if the durable log
    /// reaches that index but differs from the in-memory log.
    DiskLacks { index: Index, other: bool },
    /// The log up to `index` is durable on `disks` of the `nodes` voters.
    DurableOn { index: Index, disks: usize, nodes: usize },
    /// The node overwrote its durable log from index `from` on. Afterwards, the committed log up to
    /// `index` is durable on `disks` of the `nodes` voters.
    DiskReplaced { from: Index, index: Index, disks: usize, nodes: usize },

    /// The node applied `command` at `index`. `then` holds the result or state to show in the report.
    Applied { index: Index, command: Option<Command>, then: Effect },
    /// The node wrote a snapshot whose metadata gives `index` as the last included index.
    WritesSnapshot { index: Index },
    /// The node restored a snapshot whose metadata gives `index` as the last included index.
    RestoresSnapshot { index: Index },
    /// The snapshot actually contains the state as of index `applied`.
    SnapshotState { applied: Index },
    /// The node's state hash at `index` was `was`, but the snapshot for that index has the hash `is`.
    OtherSnapshotState { index: Index, was: u64, is: u64 },

    /// The node replied to the client of `command`, which implies that the log is committed up to
    /// `index`.
    AnsweredAsOf { command: Command, index: Index },
    /// The node replied to a client operation with `result`. `undecided` is true if the linearizability
    /// search reached its step limit.
    Answered { command: Command, operation: Operation, result: Value, undecided: bool },
    /// A client invoked an operation.
    Asked { command: Command, operation: Operation },
    /// A client operation completed before any node had applied it.
    AskedOnly { command: Command, operation: Operation },
    /// No client has sent the command.
    NobodyAsked { command: Command },
    /// The node applied a command that no client has sent.
    AppliedUnasked { command: Command },
    /// The node replied to a command that no client has sent.
    AnsweredUnasked { command: Command },
    /// The node served a read from the state at `index`, although no node had applied that index.
    ReadAhead { index: Index },
    /// An operation at this index had completed before the client invoked a read.
    DoneBefore { index: Index },
    /// The node committed `index` before a client invoked the read `command`.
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
    /// No order of the operations on `key` explains the responses that clients received. The key had
    /// `value` where the search for such an order stopped.
    NoOrder { key: u32, value: Value },

    /// The node's actual log differs at `index` from the log that its reported changes describe.
    ReportedOther { index: Index },
    /// According to the log changes that the node reported, its log ends at `index`.
    ReportedUpTo { index: Index },
    /// The node's disk holds a log up to this index.
    DiskUpTo { index: Index },
    /// The node recovered a log that differs from the log on its disk.
    RecoveredOther { last: Index },
    /// The node's log ended at `index` when the checkers last read it.
    FollowedUpTo { index: Index },
    /// The node reports an implausibly high last log index.
    ReportedTooFar { last: Index },
    /// The node has a snapshot that ends with the entry of this index and term.
    HasSnapshot { index: Index, term: Term },
    /// No node's log ever had the last included entry of the node's snapshot.
    NoSuchEntry,

    /// The node handled a request for a pre-vote.
    HandledPreVote { from: NodeId },
    /// The node changed part of its state while it handled a pre-vote request.
    Changed(Changed),
    /// The node requested a pre-vote, with a log whose last entry has this term and index.
    AskedWithLog { term: Term, index: Index },
    /// The node granted a pre-vote. The last entry of its own log has this term and index.
    PreVotedWithLog { candidate: NodeId, term: Term, index: Index },
    /// The node handled a message from `leader`, the leader of `term`.
    Heard { leader: NodeId, term: Term },
    /// The node granted `candidate` a pre-vote only `after` virtual nanoseconds after hearing from a
    /// leader.
    PreVotedSoon { candidate: NodeId, after: Nanos },
    /// The node granted `candidate` a vote only `after` virtual nanoseconds after hearing from a
    /// leader.
    VotedSoon { candidate: NodeId, after: Nanos },
    /// The leader sent TimeoutNow to a node whose matchIndex was only `matches`.
    HandsOver { to: NodeId, matches: Index },
    /// The node started an election for `term` on a stale TimeoutNow from the leader of term `of`.
    StandsForOldLeader { term: Term, leader: NodeId, of: Term },

    /// The node, as leader of `term`, appended the configuration `members` at `index`.
    ChangedMembers { term: Term, index: Index, members: Membership },
    /// The node had committed the log only up to this index.
    HadCommittedOnly { index: Index },
    /// The leader had committed no entry of its own term. Its last committed entry has this index and term.
    HadNothingOfItsTerm { index: Index, of: Term },
    /// The node knew that the configuration `members`, in which it is not a voter, was committed.
    KnewMembers { members: Membership },
    /// The node uses the configuration `members`, which is not in its log. The log ends at index
    /// `last`.
    UsesMembers { members: Membership, last: Index },
    /// The node reverted to the configuration `members`, although its log still has the later
    /// configuration `from` at `index`.
    ReturnsToMembers { members: Membership, from: Membership, index: Index },
    /// The node started an election.
    Stood { term: Term },
    /// A new configuration's quorums can be disjoint from those of `previous`, the preceding
    /// configuration. `index` is the log index of `previous`, or 0 for the initial configuration.
    DisjointQuorums { previous: Membership, index: Index },
    /// The node uses the configuration `members`, which is neither the configuration as of its applied
    /// index nor a later one in its log.
    UsesOtherMembers { members: Membership },
    /// The node wrote a snapshot up to `index` that stores the configuration `members`.
    SnapshotMembers { index: Index, members: Membership },
    /// The configuration as of this index of the node's log, including compacted entries.
    MembersAt { members: Membership, index: Index },

    /// The node acknowledged the membership change to `members` as complete.
    AcknowledgedMembers { members: Membership },
    /// The latest committed configuration and its index; 0 for the initial one.
    CommittedMembers { members: Membership, index: Index },
    /// The node reported that a leadership transfer is complete.
    ReportedTransfer { to: NodeId },
    /// The target of a transfer has not been leader in this term or a later one.
    NotElected { target: NodeId, since: Term },

    /// The node had pre-votes only from the nodes in the bitmask `nodes`, which are not a quorum of
    /// `members`.
    PreVotesFrom { nodes: u64, members: Membership },
    /// The node uses PreVote, but started an election without requesting pre-votes.
    SkippedPreVote,
    /// The node started an election on a pre-vote that it requested before it heard from a leader.
    StoodOnStalePreVote { term: Term, from: NodeId },

    /// The node restored a snapshot without having stored chunk `number` of its `count` chunks.
    MissingChunk { number: u32, count: u32 },
    /// The node's chunk `number` came from a different snapshot, which ends at `index`.
    StoredChunk { number: u32, index: Index },

    /// The node served a read, but only the nodes in the bitmask `nodes` had confirmed the leader since
    /// the read began.
    ServedUnconfirmed { command: Command, nodes: u64, members: Membership },
    /// The leader served a read, but only the nodes in the bitmask `nodes` backed its lease when the
    /// read began.
    ServedWithoutLease { command: Command, nodes: u64, members: Membership },
    /// The leader sent TimeoutNow.
    SentTimeoutNow { to: NodeId },
    /// The leader served a read from its lease after it had sent TimeoutNow, which voids the lease.
    ServedAfterTimeoutNow { command: Command },

    /// The node's disk was wiped while the node was a voter of the committed configuration.
    WipedAsVoter,
    /// The wiped voter granted `candidate` its vote or, if `is_pre_vote` is true, its pre-vote.
    VotedAfterWipe { candidate: NodeId, is_pre_vote: bool },
    /// The wiped voter started an election.
    StartedElectionAfterWipe { term: Term },
    /// The wiped voter acknowledged entries to node `to`.
    AcknowledgedAfterWipe { to: NodeId },
    /// The wiped voter has not halted, `waited` virtual nanoseconds after it could reach a working leader.
    KeptRunningAfterWipe { leader: NodeId, waited: Nanos },
    /// The node handled a message that `peer` sent after a durable change that `peer`'s backup lacks.
    SawStateAfterBackup { peer: NodeId },
    /// The node, restored from an outdated backup, handled a message from `witness` and did not halt.
    IgnoredWitness { witness: NodeId },
    /// The node halted although its disk is intact, is not empty, and has reported no error.
    HaltedWithIntactDisk,
    /// The leader advanced its matchIndex for `peer` to an entry from `entry_term`, on a reply from an earlier term.
    CountedStaleReply { peer: NodeId, reply_term: Term, index: Index, entry_term: Term },
    /// The leader of `term` has a matchIndex for `peer` that the peer has not acknowledged in that term.
    UnacknowledgedMatch { peer: NodeId, term: Term, index: Index },
    /// A leader that still had its quorum granted `candidate` its vote or, if `is_pre_vote` is true, its pre-vote.
    VotedAsLeader { candidate: NodeId, is_pre_vote: bool },

    /// The node sent entries or a snapshot in `term`, and does not report that it leads that term.
    SentWithoutLeading { kind: Kind, term: Term, to: NodeId },
    /// The leader sent an AppendEntries with prevLogIndex `index`, while its log ended at `last`.
    SentBeyondLog { to: NodeId, index: Index, last: Index },
    /// When the run ended, the node's disk had this entry, which was not in its memory, and conflicts with another log.
    KeptOnDisk { index: Index, entry: Entry },
    /// The node, in `term`, changed its log from index `from` on, for an AppendEntries of the earlier term `of`.
    StoredStaleEntries { leader: NodeId, of: Term, term: Term, from: Index },
    /// The node, in `term`, acknowledged `index` in reply to an AppendEntries of the earlier term `of`.
    AcknowledgedStaleRequest { leader: NodeId, of: Term, term: Term, index: Index },
    /// A leader whose followers were answering started an election for `term`.
    StoodAsLeader { term: Term },
    /// The node started an election only `after` virtual nanoseconds after hearing from its leader.
    StoodSoon { term: Term, after: Nanos },
    /// The leader of `term` sent its last request or, if `has_sent` is false, was elected and sent none.
    FellSilent { term: Term, has_sent: bool },
    /// The node started an election `after` virtual nanoseconds in which its leader sent it nothing.
    StoodAfterSilence { term: Term, after: Nanos },
    /// The node is a candidate, with a log whose last entry has this term and index.
    StoodWithLog { term: Term, index: Index },
    /// The node granted a vote. The last durable entry of its own log has this term and index.
    VotedWithLog { candidate: NodeId, term: Term, index: Index },
    /// From this step on, the leader of `term` sent its messages only to others than `follower`.
    NeglectedFollower { term: Term, follower: NodeId },
    /// The node acknowledged `index` to the `leader` of `term`, whose log lacks the entry that the node has there.
    AcknowledgedOtherEntry { leader: NodeId, term: Term, index: Index },
}

/// The part of its state that a node wrongly changed while handling a pre-vote request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the comment on each variant describes its fields")]
pub enum Changed {
    /// The node changed its term.
    Term { from: Term, to: Term },
    /// The node changed its role.
    Role { from: Role, to: Role },
    /// The node changed its log, which ended at index `last` after the step.
    Log { last: Index },
    /// The node wrote a term or vote that differs from what it had written before.
    HardState { term: Term, vote: Option<NodeId> },
    /// The node reset its election timer.
    ElectionTimer,
}

/// What a violation report says about the outcome of applying an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The report omits the result and the state.
    Untold,
    /// The result of the state machine.
    Result(Value),
    /// The result of a duplicate command that wrongly changed the state a second time.
    ChangedAgain(Value),
    /// The hash of the state after the entry.
    State(u64),
    /// The hash of the state after an entry that left the state unchanged.
    SameState(u64),
}

impl Evidence {
    /// Pairs a statement with the node and step at which it became true.
    #[must_use]
    pub fn new(at: At, statement: Statement) -> Self {
        Self { at, says: statement }
    }

    /// Creates an observation about `node`. The step in which it became true may belong to another
    /// node.
    #[must_use]
    pub fn for_node(node: NodeId, at: At, statement: Statement) -> Self {
        Self::new(At { node, ..at }, statement)
    }
}

impl From<Evidence> for Fact {
    fn from(evidence: Evidence) -> Self {
        let is_stale_read = matches!(
            evidence.says,
            Statement::DoneBefore { .. } | Statement::ReadAsOf { .. } | Statement::ReadTooOld { .. }
        );
        let kind = if is_stale_read {
            FactKind::StaleRead
        } else if matches!(evidence.says, Statement::PreVotedSoon { .. } | Statement::VotedSoon { .. }) {
            FactKind::WithinTimeout
        } else {
            FactKind::Other
        };
        Self { at: evidence.at, text: evidence.to_string(), kind }
    }
}

impl Statement {
    /// The log index that the statement mentions, if any.
    #[must_use]
    pub fn index(&self) -> Option<Index> {
        use Statement::*;
        #[expect(clippy::wildcard_enum_match_arm, reason = "only these statements have an index")]
        match *self {
            LeadsWithLog { last: index, .. }
            | LeadsWithout { index, .. }
            | LeaderCommitted { index, .. }
            | Acknowledged { index, .. }
            | AcknowledgedOtherEntry { index, .. }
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

    /// The client command that the statement mentions, if any.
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
