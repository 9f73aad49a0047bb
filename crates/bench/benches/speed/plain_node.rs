//! A noraft node without a disk, a state machine or checks, which other simulators run for comparison.

use noraft::{Action, ClusterConfig, Log, LogEntries, LogPosition, Message, Node, NodeId, Role, Term};
use std::time::Duration;

pub(crate) const NODE_COUNT: u64 = 5;
pub(crate) const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(50);

/// What all hosts share. A datagram carries a position in `messages`, so nothing is serialised.
#[derive(Default)]
pub(crate) struct SharedState {
    messages: Vec<Message>,
    pub(crate) leader_id: u64,
    pub(crate) commit_index: u64,
}

pub(crate) struct PlainNode {
    node: Node,
    /// The datagrams to send, each with the ID of its receiver.
    pub(crate) outbox: Vec<(u64, [u8; 8])>,
}

impl PlainNode {
    pub(crate) fn new(id: u64) -> Self {
        let mut config = ClusterConfig::new();
        config.voters.extend((0..NODE_COUNT).map(NodeId::new));
        let log = Log::new(config, LogEntries::new(LogPosition::ZERO));
        Self { node: Node::restart(NodeId::new(id), Term::ZERO, None, log), outbox: Vec::new() }
    }

    /// Fills the outbox. Returns the new timeout, if the node has set its timer.
    pub(crate) fn take_actions(&mut self, shared: &mut SharedState) -> Option<Duration> {
        let (id, is_leader) = (self.node.id().get(), self.node.role() == Role::Leader);
        let mut timeout = None;
        while let Some(action) = self.node.actions_mut().next() {
            let (peers, message) = match action {
                Action::BroadcastMessage(message) => (0..NODE_COUNT, message),
                Action::SendMessage(to, message) => (to.get()..to.get() + 1, message),
                Action::SetElectionTimeout => {
                    // Without faults there is only one election, and different timeouts suffice for it.
                    timeout = Some(if is_leader {
                        HEARTBEAT_INTERVAL
                    } else {
                        Duration::from_millis(150 + 30 * id)
                    });
                    continue;
                }
                Action::SaveCurrentTerm
                | Action::SaveVotedFor
                | Action::AppendLogEntries(_)
                | Action::InstallSnapshot(_) => continue,
            };
            let datagram = (shared.messages.len() as u64).to_le_bytes();
            shared.messages.push(message);
            self.outbox.extend(peers.filter(|peer| *peer != id).map(|peer| (peer, datagram)));
        }
        if is_leader {
            (shared.leader_id, shared.commit_index) = (id, self.node.commit_index().get());
        }
        timeout
    }

    pub(crate) fn on_timeout(&mut self) {
        self.node.handle_election_timeout();
    }

    /// An empty datagram is a client request.
    pub(crate) fn on_datagram(&mut self, datagram: &[u8], shared: &SharedState) {
        if let Ok(position) = datagram.try_into().map(u64::from_le_bytes) {
            self.node
                .handle_message(&shared.messages[position as usize])
                .expect("the message is from a peer");
        } else {
            self.node.propose_command();
        }
    }
}
