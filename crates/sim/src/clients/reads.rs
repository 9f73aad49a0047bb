//! Tracks, for each node, whether the node has responded to the last read request it received.

use crate::clients::Response;
use whitewater_check::observe::{Observation, Role};
use whitewater_check::types::{Command, NodeId, Term};

/// A read request that a node has not answered yet, with the node's term and role at the time the
/// request arrived.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PendingRead {
    command: Command,
    pub term: Term,
    pub received_as_leader: bool,
}

#[derive(Debug, Default)]
pub(crate) struct ReadTracker {
    pending_reads: Vec<Option<PendingRead>>,
    /// Bitmask of the nodes that have rejected or forwarded a request while not being leader. Other
    /// followers are not expected to respond, because an implementation may ignore requests on
    /// followers and rely on client timeouts.
    responding_followers_mask: u64,
}

impl ReadTracker {
    pub(super) fn reset(&mut self, node_count: u8) {
        self.pending_reads.clear();
        self.pending_reads.resize(usize::from(node_count), None);
        self.responding_followers_mask = 0;
    }

    pub(crate) fn record_read_received(&mut self, node: NodeId, command: Command, observation: &Observation) {
        self.pending_reads[node.slot()] = Some(PendingRead {
            command,
            term: observation.term,
            received_as_leader: observation.role == Role::Leader,
        });
    }

    /// Records that `node` rejected or forwarded a request while it was not leader. From now on, the
    /// node is expected to respond to every read.
    pub(crate) fn expect_read_responses(&mut self, node: NodeId) {
        self.responding_followers_mask |= node.bit();
    }

    /// Clears the node's pending read if `response` answers it. A rejection counts as an answer, unless
    /// the node received the read as leader.
    pub(super) fn record_response(&mut self, node: NodeId, command: Command, response: Response) {
        self.pending_reads[node.slot()].take_if(|read| {
            read.command == command
                && (!read.received_as_leader || matches!(response, Response::Succeeded { .. }))
        });
    }

    /// Returns the last read that `node` received, if the node is expected to respond and has not.
    pub(crate) fn unanswered_read(&self, node: NodeId) -> Option<PendingRead> {
        self.pending_reads[node.slot()]
            .filter(|read| read.received_as_leader || self.responding_followers_mask & node.bit() != 0)
    }
}
