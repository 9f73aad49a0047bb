//! Tracks whether each node has responded to the last read that it received.

use crate::clients::Response;
use whitewater_check::observe::{Observation, Role};
use whitewater_check::types::{Command, NodeId, Term};

/// A read without a response, and the state of the node when it arrived.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PendingRead {
    command: Command,
    pub term: Term,
    pub at_leader: bool,
}

#[derive(Debug, Default)]
pub(crate) struct ReadTracker {
    pending: Vec<Option<PendingRead>>,
    /// The nodes that have rejected or forwarded a request while not leading. Other followers owe no
    /// response: a system may leave it to the client's timeout to find the leader.
    responsive: u64,
}

impl ReadTracker {
    pub(super) fn reset(&mut self, nodes: u8) {
        self.pending.clear();
        self.pending.resize(usize::from(nodes), None);
        self.responsive = 0;
    }

    pub(crate) fn record_received(&mut self, node: NodeId, command: Command, observation: &Observation) {
        self.pending[node.slot()] = Some(PendingRead {
            command,
            term: observation.term,
            at_leader: observation.role == Role::Leader,
        });
    }

    pub(crate) fn mark_responsive(&mut self, node: NodeId) {
        self.responsive |= node.bit();
    }

    /// A rejection counts as a response, except from a leader.
    pub(super) fn record_response(&mut self, node: NodeId, command: Command, response: Response) {
        self.pending[node.slot()].take_if(|read| {
            read.command == command && (!read.at_leader || matches!(response, Response::Done { .. }))
        });
    }

    /// The last read of `node`, if it still owes a response.
    pub(crate) fn unanswered(&self, node: NodeId) -> Option<PendingRead> {
        self.pending[node.slot()].filter(|read| read.at_leader || self.responsive & node.bit() != 0)
    }
}
