//! Client sessions. A session runs one operation at a time and gives each operation a serial
//! number, so that the cluster can recognize retries.

use crate::clients::search::Search;
use whitewater_check::operation::Operation;
use whitewater_check::types::{Command, Nanos, NodeId};

/// A client session. Commands carry the session's ID in their `client` field.
#[derive(Clone, Debug, Default)]
pub(super) struct Session {
    /// The client that owns the session.
    pub client: u32,
    /// The client's response timeout; `None` if it waits indefinitely.
    pub timeout: Option<Nanos>,
    /// Whether the client looks for the leader with a `Search`.
    pub backs_off: bool,
    /// The serial number of the session's latest operation, which equals the number of operations
    /// started in the session.
    pub last_serial: u64,
    /// The highest serial number that has been committed.
    pub committed_serial: u64,
    /// The session's latest operation.
    pub operation: Option<Operation>,
    /// The position of the latest operation among the client's operations in all sessions.
    pub op_number: u64,
    /// Whether the client still waits for the answer to the last operation.
    pub is_pending: bool,
    /// How often the last operation was sent, retries included.
    pub attempt_count: u32,
    /// How many redirects the operation has followed since the last timeout.
    pub redirect_count: u8,
    /// The node that the operation was last sent to.
    pub target: NodeId,
    /// Whether that node has forwarded the operation, and passes the answer back.
    pub is_relayed: bool,
    /// The last node tried in round-robin order. Retries use this order if the run changes membership.
    pub round_robin_node: u8,
    /// How often a write of the recovery check has timed out at another node than the leader, since it was last there.
    pub missed_leader_count: u8,
    /// When the operation was first sent.
    pub invoked_at: Nanos,
    /// When the client stops waiting for `target`, or its backoff ends.
    pub deadline: Nanos,
    /// The time of the earliest queued event that checks the deadline.
    pub timer: Option<Nanos>,
    /// The state of the search for the leader, if the client backs off.
    pub search: Search,
    /// When the client decides whether to abandon the operation, if it backs off and has not decided yet.
    pub give_up_at: Option<Nanos>,
}

impl Session {
    /// Returns true if the client still waits for the answer to `command`, which belongs to this session.
    pub(super) fn is_waiting_for(&self, command: Command) -> bool {
        self.is_pending && self.last_serial == command.serial()
    }

    /// Returns when the session must be checked next, unless an event that is early enough is queued. An event
    /// that fires too early is queued again, so most requests need none of their own.
    pub(super) fn arm_timer(&mut self) -> Option<Nanos> {
        let due = self.give_up_at.map_or(self.deadline, |give_up_at| give_up_at.min(self.deadline));
        let is_needed = self.timer.is_none_or(|timer| due < timer);
        is_needed.then(|| *self.timer.insert(due))
    }

    /// Starts the next operation.
    pub(super) fn begin_operation(&mut self, operation: Operation, op_number: u64, now: Nanos) {
        self.last_serial += 1;
        (self.operation, self.op_number, self.is_pending, self.invoked_at) =
            (Some(operation), op_number, true, now);
        (self.attempt_count, self.redirect_count) = (0, 0);
    }
}
