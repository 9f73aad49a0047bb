//! A client's session. It has one operation at a time and numbers its operations, so that a retry is recognised.

use whitewater_check::operation::Operation;
use whitewater_check::types::{Command, Nanos, NodeId};

/// A client session. Its ID is the `client` field of its commands.
#[derive(Clone, Debug, Default)]
pub(super) struct Session {
    /// The client that owns the session.
    pub client: u32,
    /// How many operations the session has had. This is also the serial of the last one.
    pub serial: u64,
    /// The last operation.
    pub operation: Option<Operation>,
    /// The number of the last operation among all operations of its client.
    pub op_number: u64,
    /// Whether the client still waits for the answer to the last operation.
    pub is_pending: bool,
    /// How often the last operation was sent, retries included.
    pub attempts: u32,
    /// How many redirects the operation has followed since the last timeout.
    pub redirects: u8,
    /// The node that the operation was last sent to.
    pub target: NodeId,
    /// The round-robin cursor for retries after a timeout, used if the run has membership changes.
    pub round_robin_node: u8,
    /// When the operation was first sent.
    pub invoked_at: Nanos,
    /// When the request to `target` times out.
    pub deadline: Nanos,
    /// Whether an event that checks the deadline is scheduled.
    pub timeout_scheduled: bool,
}

impl Session {
    /// Returns true if the client still waits for the answer to `command`, which belongs to this session.
    pub(super) fn waits_for(&self, command: Command) -> bool {
        self.is_pending && self.serial == command.serial()
    }

    /// Starts the next operation.
    pub(super) fn begin(&mut self, operation: Operation, op_number: u64, now: Nanos) {
        self.serial += 1;
        (self.operation, self.op_number, self.is_pending, self.invoked_at) =
            (Some(operation), op_number, true, now);
        (self.attempts, self.redirects) = (0, 0);
    }
}
