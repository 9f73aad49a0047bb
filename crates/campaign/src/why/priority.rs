//! Ranks the lines of an explanation. If there are too many lines, those with the lowest weight are
//! dropped.
//!
//! The weight of a line is the line's priority minus a penalty for its causal depth: the number of
//! cause-and-effect links between the line and the violation. Because of this penalty, the numeric
//! gaps between priorities matter as well as their order. A line that blames a step for breaking a
//! rule outranks every other line.

/// The weight of an explanation line that blames a step. The weight drops by 1 for each
/// cause-and-effect link between the line and the violation.
const BLAMED_LINE_WEIGHT: u8 = 250;

/// The weight that an explanation line without blame loses for each cause-and-effect link between
/// the line and the violation.
const WEIGHT_PENALTY_PER_DEPTH: u8 = 2;

/// The importance of an explanation line that blames no step. The value is the line's weight before
/// the penalty for causal depth.
#[derive(Clone, Copy, Debug)]
pub(super) struct Priority(u8);

/// Computes the weight by which an explanation line is ranked. A `priority` of `None` stands for a
/// line that blames a step.
pub(super) fn line_weight(priority: Option<Priority>, causal_depth: u8) -> u8 {
    match priority {
        Some(Priority(base_weight)) => {
            base_weight.saturating_sub(causal_depth.saturating_mul(WEIGHT_PENALTY_PER_DEPTH))
        }
        None => BLAMED_LINE_WEIGHT.saturating_sub(causal_depth),
    }
}

/// The highest priorities: lines that show the violation itself, or what keeps the cluster from
/// making progress. Each constant's comment describes the event that such a line reports.
impl Priority {
    /// The point in the run at which an expectation of the scenario failed.
    pub(super) const UNMET_EXPECTATION: Self = Self(230);
    /// A node's removal from the cluster is never committed, or the removed node stops starting
    /// elections.
    pub(super) const NODE_REMOVAL_DEADLOCK: Self = Self(230);
    /// A leader crashes or steps down after appending its own removal from the cluster.
    pub(super) const REMOVED_LEADER_STEP_DOWN: Self = Self(225);
    /// The simulator crashes a node at the end of the run to test that the cluster recovers. Without
    /// this line, the reader would take the crash for a fault from the scenario.
    pub(super) const RECOVERY_CHECK_CRASH: Self = Self(220);
    /// A candidate that cannot win without the vote of a removed node.
    pub(super) const BLOCKED_CANDIDATE: Self = Self(220);
    /// The membership change, leadership transfer or read that does not complete.
    pub(super) const STUCK_REQUEST: Self = Self(215);
    /// A step that keeps a membership change, leadership transfer or read from completing.
    pub(super) const STUCK_REQUEST_CAUSE: Self = Self(214);
    /// A leader still rejects client requests long after a leadership transfer began.
    pub(super) const ENDLESS_LEADER_TRANSFER: Self = Self(213);
    /// A correct step in a leadership transfer that later fails to complete.
    pub(super) const STUCK_TRANSFER_CONTEXT: Self = Self(212);
    /// A fault that lasts until the end of the run.
    pub(super) const PERMANENT_FAULT: Self = Self(210);
    /// The step that a missing one should have followed.
    pub(super) const MISSING_LINK_CONTEXT: Self = Self(210);
    /// A Raft rule is broken, but the trace does not show whether by the sender or by the receiver.
    pub(super) const UNATTRIBUTED_VIOLATION: Self = Self(210);
    /// A node is correct but slow: events queue up in its inbox, or its log lags behind the leader's.
    pub(super) const SLOW_NODE: Self = Self(205);
    /// A node adopts a wrong configuration from a snapshot. The node that took the snapshot is at
    /// fault.
    pub(super) const WRONG_CONFIGURATION: Self = Self(205);
    /// The state or step in which the violation becomes visible.
    pub(super) const VIOLATION_SYMPTOM: Self = Self(200);
    /// A crash or disk wipe destroys state on which other nodes rely. Also used for an ack that was
    /// sent before such a loss.
    pub(super) const LOST_NODE_STATE: Self = Self(200);
    /// A step that may have erased a vote.
    pub(super) const POSSIBLY_ERASED_VOTE: Self = Self(200);
    /// The simulator stops injecting faults, so the cluster must make progress from here on.
    pub(super) const FAULT_INJECTION_END: Self = Self(200);
    /// Where the goroutines or tasks of a stalled node are blocked.
    pub(super) const STACKS: Self = Self(200);
    /// Who is a member of a cluster that has stopped making progress, and which nodes disagree.
    pub(super) const STALLED_MEMBERSHIP: Self = Self(196);
    /// The last election in such a cluster, and what ended its leaders' terms.
    pub(super) const LEADER_CHANGE: Self = Self(195);
    /// The failing node's last snapshot, interrupted step or truncated configuration.
    pub(super) const LAST_WRITE: Self = Self(192);
    /// The last step of a node that does not catch up, and its state afterwards.
    pub(super) const STUCK_NODE: Self = Self(191);
    /// A summary of the leader's state in a cluster that has stopped making progress.
    pub(super) const STALLED_LEADER: Self = Self(190);
    /// A leader resends an AppendEntries that was rejected.
    pub(super) const RESENT_APPEND_ENTRIES: Self = Self(182);
    /// A follower keeps rejecting AppendEntries.
    pub(super) const REPEATED_REJECTION: Self = Self(180);
    /// A follower acknowledges entries that differ from the leader's entries.
    pub(super) const ACK_OF_WRONG_ENTRIES: Self = Self(170);
    /// A step violates a protocol invariant, but is not blamed because another node may be the cause.
    pub(super) const INVARIANT_VIOLATION: Self = Self(150);
    /// A node's elections or pre-votes keep failing, or the node starts no election at all.
    pub(super) const FAILED_ELECTION: Self = Self(150);
    /// A node departs from figure 2 in a way that can slow the cluster down.
    pub(super) const DEPARTURE: Self = Self(150);
    /// A voter refuses to vote for a candidate, for a valid reason.
    pub(super) const REFUSED_VOTE: Self = Self(140);
}

/// Medium priorities: lines about the protocol steps that led to the violation.
impl Priority {
    /// A leader's last AppendEntries to a follower that does not catch up, or a leader that sent the
    /// follower no AppendEntries at all.
    pub(super) const STALLED_REPLICATION: Self = Self(130);
    /// A node relies on a term, vote or log entry that the node has not persisted.
    pub(super) const UNPERSISTED_STATE: Self = Self(130);
    /// A leader sends a snapshot, or one chunk of it, to a follower.
    pub(super) const SNAPSHOT_SENT: Self = Self(130);
    /// A fault or election in the very step in which an expectation of the scenario failed, or what slowed its period.
    pub(super) const EVENT_AT_FAILED_EXPECTATION: Self = Self(130);
    /// A leader serves a lease read while clock drift exceeds the bound that the lease assumes.
    pub(super) const LEASE_CLOCK_DRIFT: Self = Self(126);
    /// An entry is applied out of order or a second time.
    pub(super) const OUT_OF_ORDER_APPLY: Self = Self(125);
    /// A node serves a read.
    pub(super) const SERVED_READ: Self = Self(125);
    /// A node writes entries while an earlier fsync is running, so that fsync does not make them
    /// durable.
    pub(super) const WRITE_DURING_FSYNC: Self = Self(125);
    /// A node crashes and never restarts.
    pub(super) const PERMANENT_CRASH: Self = Self(125);
    /// A leader receives an outdated ack.
    pub(super) const STALE_ACK: Self = Self(124);
    /// A leader aborts a leadership transfer while its TimeoutNow may still be in flight.
    pub(super) const ABORTED_TRANSFER: Self = Self(124);
    /// Some followers confirm the leader for a read, but too few to form a quorum.
    pub(super) const PARTIAL_READ_QUORUM: Self = Self(123);
    /// A message that determines whether a read is safe to serve, such as a read index request.
    pub(super) const READ_SAFETY_MESSAGE: Self = Self(122);
    /// The last time that a leader heard from a quorum before it served a read.
    pub(super) const LAST_QUORUM_CONTACT: Self = Self(121);
    /// A node becomes leader, or a voter that recently heard from the old leader votes for the new one.
    pub(super) const ELECTION: Self = Self(120);
    /// A summary of the logs or of the leader's state.
    pub(super) const CLUSTER_STATE: Self = Self(120);
    /// A node starts an election. The line also shows the candidate's last log entry.
    pub(super) const CANDIDATE_LAST_ENTRY: Self = Self(119);
    /// A node does not use the latest configuration in its log.
    pub(super) const OUTDATED_CONFIGURATION: Self = Self(119);
    /// A correct step that the reader must see to understand why the faulty step breaks a Raft rule.
    pub(super) const VIOLATION_CONTEXT: Self = Self(118);
    /// A timeout that the scenario forces, or a delay that a kit chooses.
    pub(super) const FORCED_EVENT: Self = Self(117);
    /// A client retries a command.
    pub(super) const CLIENT_RETRY: Self = Self(116);
    /// A node votes again in a term in which it has already voted.
    pub(super) const SECOND_VOTE_IN_TERM: Self = Self(116);
    /// A node casts a vote, and later in the same term erases that vote or votes for another candidate.
    pub(super) const FIRST_VOTE_IN_TERM: Self = Self(115);
    /// A crash or restart that loses a vote.
    pub(super) const LOST_VOTE: Self = Self(114);
    /// An entry is overwritten, deleted or lost in a crash.
    pub(super) const LOST_ENTRY: Self = Self(112);
    /// An ack that the leader should not count, because the follower does not hold the entry durably.
    pub(super) const ACK_WITHOUT_DURABLE_ENTRY: Self = Self(110);
    /// The chunks from which a node assembled a snapshot.
    pub(super) const SNAPSHOT_CHUNK: Self = Self(110);
    /// A fault or election during or after the part of the run in which an expectation of the scenario
    /// failed.
    pub(super) const EVENT_IN_FAILING_PERIOD: Self = Self(110);
    /// A node applies an entry.
    pub(super) const ENTRY_APPLIED: Self = Self(108);
    /// A node replies to a client.
    pub(super) const CLIENT_REPLY: Self = Self(106);
    /// A follower replaces an entry with the leader's.
    pub(super) const REPLACED_ENTRY: Self = Self(105);
    /// A leader receives a client's read request.
    pub(super) const READ_REQUEST: Self = Self(104);
    /// A leader commits an entry, and the trace shows which followers' acks it counted.
    pub(super) const COMMIT_WITH_KNOWN_ACKS: Self = Self(100);
    /// The restart of the failing node, with what it found on disk.
    pub(super) const RECOVERED_STATE: Self = Self(102);
    /// A node restarts.
    pub(super) const NODE_RESTART: Self = Self(100);
    /// A node restores a snapshot.
    pub(super) const SNAPSHOT_RESTORED: Self = Self(100);
    /// A fault or election before the step in which an expectation of the scenario failed.
    pub(super) const EVENT_BEFORE_FAILING_PERIOD: Self = Self(100);
}

/// Low priorities: background lines that show where an entry, a snapshot or an election came from.
impl Priority {
    /// A node starts an election because it received TimeoutNow in a leadership transfer.
    pub(super) const ELECTION_AFTER_TRANSFER: Self = Self(98);
    /// A leader sends the TimeoutNow that makes a transfer target start an election.
    pub(super) const TIMEOUT_NOW: Self = Self(97);
    /// The event that triggered a step. Shown when no more specific explanation of the step was found.
    pub(super) const STEP_TRIGGER: Self = Self(96);
    /// A leader commits an entry, but the trace does not show which acks the leader counted.
    pub(super) const COMMIT_WITH_UNKNOWN_ACKS: Self = Self(90);
    /// A node obtains the entry being explained by installing a snapshot that covers the entry.
    pub(super) const SNAPSHOT_COVERING_ENTRY: Self = Self(90);
    /// A leader appends a configuration entry for a membership change.
    pub(super) const CONFIG_ENTRY_APPENDED: Self = Self(84);
    /// A leader appends an entry.
    pub(super) const LEADER_APPEND: Self = Self(80);
    /// A node takes or installs a snapshot.
    pub(super) const SNAPSHOT_WRITTEN: Self = Self(80);
    /// The last crash of a node that lowered its term or changed its vote.
    pub(super) const LAST_CRASH: Self = Self(80);
    /// A follower appends the leader's entry.
    pub(super) const FOLLOWER_APPEND: Self = Self(74);
    /// A non-leader appends an entry that did not come from an AppendEntries or a snapshot.
    pub(super) const NON_LEADER_LOCAL_APPEND: Self = Self(70);
    /// A node wins a pre-vote and starts an election, although the cluster has a leader.
    pub(super) const ELECTION_AFTER_PRE_VOTE: Self = Self(70);
    /// A node recovers an entry at a restart.
    pub(super) const RECOVERED_ENTRY: Self = Self(66);
    /// A follower learns that an entry is committed.
    pub(super) const FOLLOWER_COMMIT: Self = Self(60);
}

/// The lowest priorities: lines about faults and messages, which matter less than the protocol
/// steps that they affect.
impl Priority {
    /// A fault of a node or its disk.
    pub(super) const NODE_FAULT: Self = Self(40);
    /// The network delays or duplicates a message.
    pub(super) const LATE_MESSAGE: Self = Self(37);
    /// The network loses messages.
    pub(super) const LOST_MESSAGE: Self = Self(36);
    /// One of the messages that led to a step. Shown when no more specific explanation of the step was
    /// found.
    pub(super) const CAUSAL_CHAIN_MESSAGE: Self = Self(20);
}
