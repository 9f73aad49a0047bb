//! Tracks whether each node has responded to the last read that it received.

use crate::clients::Says;
use whitewater_check::observe::{Observation, Role};
use whitewater_check::types::{Command, NodeId, Term};

/// A read without a response, and the state of the node when it arrived.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OpenRead {
    command: Command,
    pub term: Term,
    pub at_leader: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Reads {
    open: Vec<Option<OpenRead>>,
    /// The nodes that have rejected or forwarded a request while not leading. Other followers owe no
    /// response: a system may leave it to the client's timeout to find the leader.
    responsive: u64,
}

impl Reads {
    pub(super) fn reset(&mut self, nodes: u8) {
        self.open.clear();
        self.open.resize(usize::from(nodes), None);
        self.responsive = 0;
    }

    pub(crate) fn received(&mut self, node: NodeId, command: Command, look: &Observation) {
        self.open[node.slot()] =
            Some(OpenRead { command, term: look.term, at_leader: look.role == Role::Leader });
    }

    pub(crate) fn note_responsive(&mut self, node: NodeId) {
        self.responsive |= node.bit();
    }

    /// A rejection counts as a response, except from a leader.
    pub(super) fn responded(&mut self, node: NodeId, command: Command, says: Says) {
        self.open[node.slot()].take_if(|read| {
            read.command == command && (!read.at_leader || matches!(says, Says::Done { .. }))
        });
    }

    /// The last read of `node`, if it still owes a response.
    pub(crate) fn unanswered(&self, node: NodeId) -> Option<OpenRead> {
        self.open[node.slot()].filter(|read| read.at_leader || self.responsive & node.bit() != 0)
    }
}
