//! Ranks the lines of an explanation. If there are too many lines, those with the lowest weight are dropped.
//!
//! A line's weight is its priority, less a penalty for its depth: the number of claims between it and the
//! evidence. So the distance between two priorities matters, not only their order. A line that blames a step
//! outranks every other line.

/// The weight of a line that blames a step, at depth 0. It decreases by 1 for each level.
const BLAME_WEIGHT: u8 = 250;

/// The weight that any other line loses for each level of depth.
const DEPTH_PENALTY: u8 = 2;

/// The kind of a line that blames no step, as its weight at depth 0.
#[derive(Clone, Copy, Debug)]
pub(super) struct Priority(u8);

/// The weight of a line at this depth. A line without a priority blames its step.
pub(super) fn weight(priority: Option<Priority>, depth: u8) -> u8 {
    match priority {
        Some(Priority(weight)) => weight.saturating_sub(depth.saturating_mul(DEPTH_PENALTY)),
        None => BLAME_WEIGHT.saturating_sub(depth),
    }
}

/// What keeps the cluster from making progress, and the symptoms of the violation itself.
impl Priority {
    /// The point at which an expectation was missed.
    pub(super) const UNMET_EXPECTATION: Self = Self(230);
    /// A removal that is never committed, or the election that the removed node does not start.
    pub(super) const REMOVAL_DEADLOCK: Self = Self(230);
    /// A leader that removed itself crashes or steps down.
    pub(super) const REMOVED_LEADER_EXIT: Self = Self(225);
    /// A crash by the recovery check. Without this line, it would look like a fault of the scenario.
    pub(super) const RECOVERY_CRASH: Self = Self(220);
    /// A candidate that cannot win without the vote of a removed node.
    pub(super) const BLOCKED_CANDIDATE: Self = Self(220);
    /// The membership change, transfer or read that the explanation is about.
    pub(super) const REQUEST: Self = Self(215);
    /// A step that keeps that request from completing.
    pub(super) const REQUEST_OBSTACLE: Self = Self(214);
    /// A leader still rejects requests long after a transfer began.
    pub(super) const ENDLESS_TRANSFER: Self = Self(213);
    /// A correct step of a transfer that does not complete.
    pub(super) const STUCK_TRANSFER_STEP: Self = Self(212);
    /// A fault that lasts until the end of the run.
    pub(super) const LASTING_FAULT: Self = Self(210);
    /// A transfer ends, after which the leader must accept requests again.
    pub(super) const TRANSFER_END: Self = Self(210);
    /// A broken rule for which either the sender or the receiver may be responsible.
    pub(super) const UNATTRIBUTED_VIOLATION: Self = Self(210);
    /// A node that is slow rather than wrong.
    pub(super) const BACKLOG: Self = Self(205);
    /// A node adopts a wrong configuration from a snapshot, whose author is to blame.
    pub(super) const WRONG_CONFIGURATION: Self = Self(205);
    /// The state or step in which a violation shows.
    pub(super) const SYMPTOM: Self = Self(200);
    /// A fault that destroys state on which other nodes rely, or an ack from before that fault.
    pub(super) const DISK_LOSS: Self = Self(200);
    /// A step that may have erased a vote.
    pub(super) const ERASED_VOTE: Self = Self(200);
    /// Fault injection ends.
    pub(super) const FAULTS_END: Self = Self(200);
    /// The state of the leader of a stalled cluster.
    pub(super) const STALLED_LEADER: Self = Self(190);
    /// A leader resends an AppendEntries that was rejected.
    pub(super) const REPEATED_APPEND: Self = Self(182);
    /// A follower keeps rejecting AppendEntries.
    pub(super) const REPEATED_REJECTION: Self = Self(180);
    /// An ack of entries that differ from the leader's.
    pub(super) const MISLEADING_ACK: Self = Self(170);
    /// A violated protocol invariant whose step is not blamed.
    pub(super) const INVARIANT_VIOLATION: Self = Self(150);
    /// The failed elections or pre-votes of a node, or the fact that it started none.
    pub(super) const FAILED_ELECTION: Self = Self(150);
    /// A vote that a candidate did not get.
    pub(super) const REFUSED_VOTE: Self = Self(140);
}

/// The protocol steps that lead to the violation.
impl Priority {
    /// The last AppendEntries to a follower that does not catch up, or its absence.
    pub(super) const STALLED_REPLICATION: Self = Self(130);
    /// A node acts on state that is not on its disk.
    pub(super) const UNPERSISTED_STATE: Self = Self(130);
    /// A leader sends a snapshot or a chunk.
    pub(super) const SNAPSHOT_SENT: Self = Self(130);
    /// A fault or election in the step that missed an expectation.
    pub(super) const EVENT_AT_MISS: Self = Self(130);
    /// A lease read under more clock drift than the lease allows.
    pub(super) const LEASE_DRIFT: Self = Self(126);
    /// An entry is applied out of order or a second time.
    pub(super) const IRREGULAR_APPLY: Self = Self(125);
    /// A node serves a read.
    pub(super) const SERVED_READ: Self = Self(125);
    /// A write during an fsync that does not cover it.
    pub(super) const OVERLAPPING_WRITE: Self = Self(125);
    /// A node crashes and never restarts.
    pub(super) const PERMANENT_CRASH: Self = Self(125);
    /// A leader receives an outdated ack.
    pub(super) const STALE_ACK: Self = Self(124);
    /// A leader aborts a transfer whose TimeoutNow may still arrive.
    pub(super) const ABORTED_TRANSFER: Self = Self(124);
    /// The replies that confirm a read, which are not a quorum.
    pub(super) const PARTIAL_READ_QUORUM: Self = Self(123);
    /// A message that decides whether a read is safe.
    pub(super) const READ_MESSAGE: Self = Self(122);
    /// A leader last hears from a quorum.
    pub(super) const LAST_QUORUM_CONTACT: Self = Self(121);
    /// A node becomes leader, or casts the vote that ends an older leader's lease.
    pub(super) const ELECTION: Self = Self(120);
    /// A summary of the logs or of the leader's state.
    pub(super) const CLUSTER_STATE: Self = Self(120);
    /// A node starts an election, with the end of its log.
    pub(super) const CANDIDATE_LOG: Self = Self(119);
    /// A node does not use the latest configuration in its log.
    pub(super) const SUPERSEDED_CONFIGURATION: Self = Self(119);
    /// A correct step that the blamed step contradicts.
    pub(super) const VIOLATION_CONTEXT: Self = Self(118);
    /// A client retries a command.
    pub(super) const CLIENT_RETRY: Self = Self(116);
    /// A further vote of a node in one term.
    pub(super) const LATER_VOTE: Self = Self(116);
    /// A vote that the node later withdraws or contradicts.
    pub(super) const EARLIER_VOTE: Self = Self(115);
    /// A crash or restart that loses a vote.
    pub(super) const LOST_VOTE: Self = Self(114);
    /// An entry is overwritten, deleted or lost in a crash.
    pub(super) const LOST_ENTRY: Self = Self(112);
    /// An ack that does not show that the entry is durable.
    pub(super) const UNSOUND_ACK: Self = Self(110);
    /// The chunks from which a node assembled a snapshot.
    pub(super) const SNAPSHOT_CHUNK: Self = Self(110);
    /// A fault or election during or after the period that missed an expectation.
    pub(super) const PERIOD_EVENT: Self = Self(110);
    /// A node applies an entry.
    pub(super) const APPLY: Self = Self(108);
    /// A node replies to a client.
    pub(super) const CLIENT_REPLY: Self = Self(106);
    /// A follower replaces an entry with the leader's.
    pub(super) const REPLACED_ENTRY: Self = Self(105);
    /// A leader receives a read.
    pub(super) const READ_REQUEST: Self = Self(104);
    /// A leader commits an entry by counting replicas.
    pub(super) const COUNTED_COMMIT: Self = Self(100);
    /// A log write that a crash interrupts.
    pub(super) const INTERRUPTED_WRITE: Self = Self(100);
    /// A node restarts.
    pub(super) const RESTART: Self = Self(100);
    /// A node restores a snapshot.
    pub(super) const SNAPSHOT_RESTORED: Self = Self(100);
    /// A fault or election before the step that missed an expectation.
    pub(super) const EARLIER_EVENT: Self = Self(100);
}

/// Background: where an entry, a snapshot or an election came from.
impl Priority {
    /// A TimeoutNow starts an election.
    pub(super) const TRANSFER_CANDIDACY: Self = Self(98);
    /// A leader sends that TimeoutNow.
    pub(super) const TIMEOUT_NOW: Self = Self(97);
    /// The event that begins a step that has no other explanation.
    pub(super) const TRIGGER: Self = Self(96);
    /// A leader commits an entry, and the acks are not known.
    pub(super) const COMMIT: Self = Self(90);
    /// A node installs a snapshot that covers the entry.
    pub(super) const COVERING_SNAPSHOT: Self = Self(90);
    /// A leader appends a configuration.
    pub(super) const CONFIGURATION_ENTRY: Self = Self(84);
    /// A leader appends an entry.
    pub(super) const LEADER_APPEND: Self = Self(80);
    /// A node takes or installs a snapshot.
    pub(super) const SNAPSHOT_ORIGIN: Self = Self(80);
    /// The last crash of a node that lowered its term or changed its vote.
    pub(super) const LAST_CRASH: Self = Self(80);
    /// A follower appends the leader's entry.
    pub(super) const FOLLOWER_APPEND: Self = Self(74);
    /// A node that is not leader adds an entry of its own.
    pub(super) const UNEXPLAINED_APPEND: Self = Self(70);
    /// A pre-vote starts an election although there is a leader.
    pub(super) const PRE_VOTE_CANDIDACY: Self = Self(70);
    /// A node recovers an entry at a restart.
    pub(super) const RECOVERED_ENTRY: Self = Self(66);
    /// A follower learns that an entry is committed.
    pub(super) const LEARNED_COMMIT: Self = Self(60);
}

/// Faults and messages, which matter less than the steps that they affect.
impl Priority {
    /// A fault of a node or its disk.
    pub(super) const FAULT: Self = Self(40);
    /// The network delays or duplicates a message.
    pub(super) const LATE_MESSAGE: Self = Self(37);
    /// The network loses messages.
    pub(super) const LOST_MESSAGE: Self = Self(36);
    /// A message that leads to a step that has no other explanation.
    pub(super) const CAUSAL_MESSAGE: Self = Self(20);
}
