//! Client sessions. A session runs one operation at a time and gives each operation a serial
//! number, so that the cluster can recognize retries.

use whitewater_check::operation::Operation;
use whitewater_check::types::{Command, Nanos, NodeId};

/// A client session. Commands carry the session's ID in their `client` field.
#[derive(Clone, Debug, Default)]
pub(super) struct Session {
    /// The client that owns the session.
    pub client: u32,
    /// The serial number of the session's latest operation, which equals the number of operations
    /// started in the session.
    pub last_serial: u64,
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
    /// The last node tried in round-robin order. Retries use this order if the run changes membership.
    pub round_robin_node: u8,
    /// When the operation was first sent.
    pub invoked_at: Nanos,
    /// When the request to `target` times out.
    pub deadline: Nanos,
    /// Whether an event that checks the deadline is scheduled.
    pub is_timeout_scheduled: bool,
}

impl Session {
    /// Returns true if the client still waits for the answer to `command`, which belongs to this session.
    pub(super) fn is_waiting_for(&self, command: Command) -> bool {
        self.is_pending && self.last_serial == command.serial()
    }

    /// Starts the next operation.
    pub(super) fn begin_operation(&mut self, operation: Operation, op_number: u64, now: Nanos) {
        self.last_serial += 1;
        (self.operation, self.op_number, self.is_pending, self.invoked_at) =
            (Some(operation), op_number, true, now);
        (self.attempt_count, self.redirect_count) = (0, 0);
    }
}
