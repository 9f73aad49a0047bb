//! Abstract cluster states: fingerprints of the nodes, the messages in flight and the history.

use crate::explore::{Bounds, Choice, EventTarget, ExploreEvent, fingerprint};
use whitewater_check::types::NodeId;

/// The explorer's view of one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct NodeSummary {
    /// The fingerprint of the node's in-memory state and disk.
    pub fingerprint: u64,
    /// A hash of the part of the node's state that the safety checks read.
    pub checked_state_hash: u64,
    pub is_up: bool,
    pub is_leader: bool,
    /// Whether the node's election timer can fire.
    pub can_time_out: bool,
    /// Whether the node's interval (heartbeat) timer is set.
    pub has_interval_timer: bool,
}

/// The cluster-wide state that a step's result may depend on, in addition to the node, the event
/// and the time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct SharedState {
    /// The fingerprint of the shared history, and of whether a step has violated a property.
    pub fingerprint: u64,
    /// Whether any node has read its clock. Once a node has, advancing time counts as a state change.
    pub reads_clock: bool,
}

/// A message in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct InFlightMessage {
    pub from: NodeId,
    pub to: NodeId,
    /// The fingerprint of the message's content, excluding sender and receiver.
    pub content_hash: u64,
    /// The fingerprint of sender, receiver and content.
    pub fingerprint: u64,
}

impl InFlightMessage {
    pub(super) fn new(from: NodeId, to: NodeId, content_hash: u64) -> Self {
        Self { from, to, content_hash, fingerprint: fingerprint(&(from, to, content_hash)) }
    }
}

/// One state in the search: each node's fingerprint, the messages in flight and the cluster's history.
#[derive(Debug)]
pub(super) struct ExplorerState {
    pub nodes: Vec<NodeSummary>,
    pub shared_state: SharedState,
    /// The messages in flight, in send order.
    pub in_flight: Vec<InFlightMessage>,
    /// A sorted set of hashes, one for each (term, leader) pair and for each log entry that a node has
    /// stored or committed.
    pub history_hashes: Vec<u64>,
    /// How many more timeouts, heartbeats, requests, crashes and duplicates the schedule may contain.
    pub remaining_budget: Bounds,
    /// Bitmask of the nodes that have taken no step yet and differ only in their IDs. Used only for
    /// symmetry reduction, and not part of the fingerprint.
    pub interchangeable_nodes: u64,
}

impl Clone for ExplorerState {
    fn clone(&self) -> Self {
        let Self { nodes, shared_state, in_flight, history_hashes, remaining_budget, interchangeable_nodes } =
            self;
        let (nodes, in_flight, history_hashes) = (nodes.clone(), in_flight.clone(), history_hashes.clone());
        Self {
            nodes,
            shared_state: *shared_state,
            in_flight,
            history_hashes,
            remaining_budget: *remaining_budget,
            interchangeable_nodes: *interchangeable_nodes,
        }
    }

    fn clone_from(&mut self, other: &Self) {
        self.nodes.clone_from(&other.nodes);
        self.in_flight.clone_from(&other.in_flight);
        self.history_hashes.clone_from(&other.history_hashes);
        (self.shared_state, self.remaining_budget, self.interchangeable_nodes) =
            (other.shared_state, other.remaining_budget, other.interchangeable_nodes);
    }
}

impl ExplorerState {
    /// The fingerprint of the whole state.
    pub(super) fn fingerprint(&self) -> u64 {
        // Sums make the fingerprint independent of the order of the messages.
        let messages_hash =
            self.in_flight.iter().fold(0_u64, |sum, message| sum.wrapping_add(message.fingerprint));
        let nodes_hash = self.nodes.iter().fold(0_u64, |sum, node| sum.wrapping_add(node.fingerprint));
        fingerprint(&(self.checked_state_hash(), nodes_hash, messages_hash, self.remaining_budget))
    }

    /// A hash of the part of the cluster's state that the safety checks read.
    pub(super) fn checked_state_hash(&self) -> u64 {
        let node_fingerprints = self.nodes.iter().map(|node| node.checked_state_hash);
        node_fingerprints
            .chain(self.history_hashes.iter().copied())
            .fold(self.shared_state.fingerprint, u64::wrapping_add)
    }

    /// The node that handles an event.
    pub(super) fn handling_node(&self, event: ExploreEvent) -> NodeId {
        match event.target() {
            EventTarget::Node(node) => node,
            EventTarget::Message(index) => self.in_flight[index].to,
        }
    }

    /// Hashes everything that the result of a choice depends on. The remaining timeout and heartbeat
    /// budgets stand in for the time, because only timer events advance the clocks.
    #[inline]
    pub(super) fn cache_key(&self, Choice { happens: event, crash_after }: Choice) -> u64 {
        let event_hash = match event {
            // Keyed by content, not index: the same message has different indexes in different states.
            ExploreEvent::Arrives(index) | ExploreEvent::CopyArrives(index) => {
                self.in_flight[usize::from(index)].fingerprint
            }
            ExploreEvent::Timeout(_) => 1,
            ExploreEvent::Heartbeat(_) => 2,
            ExploreEvent::Request(_) => 3,
            ExploreEvent::Crash(_) => 4,
            ExploreEvent::Restart(_) => 5,
        };
        let crash_and_timer_budget = u32::from_le_bytes([
            0,
            crash_after,
            self.remaining_budget.timeouts,
            self.remaining_budget.heartbeats,
        ]);
        let node_fingerprint = self.nodes[self.handling_node(event).slot()].fingerprint;
        node_fingerprint.rotate_left(31)
            ^ self.shared_state.fingerprint.rotate_left(13)
            ^ event_hash
            ^ u64::from(crash_and_timer_budget)
    }

    /// Returns true if the node or in-flight message that `event` refers to exists in this state.
    pub(super) fn event_target_exists(&self, event: ExploreEvent) -> bool {
        match event.target() {
            EventTarget::Node(node) => node.slot() < self.nodes.len(),
            EventTarget::Message(index) => index < self.in_flight.len(),
        }
    }

    /// Returns true if the node may crash while it handles this event.
    pub(super) fn may_crash_during(&self, event: ExploreEvent) -> bool {
        self.remaining_budget.crashes > 0
            && !matches!(event, ExploreEvent::Crash(_) | ExploreEvent::Restart(_))
    }

    pub(super) fn contains_message(&self, message: &InFlightMessage) -> bool {
        self.in_flight.iter().any(|other| other.fingerprint == message.fingerprint)
    }

    pub(super) fn has_history_hash(&self, history_hash: u64) -> bool {
        self.history_hashes.binary_search(&history_hash).is_ok()
    }

    /// Inserts hashes into the sorted set. Returns true if at least one hash was new.
    pub(super) fn add_history_hashes(&mut self, history_hashes: &[u64]) -> bool {
        let old_len = self.history_hashes.len();
        for history_hash in history_hashes {
            if let Err(position) = self.history_hashes.binary_search(history_hash) {
                self.history_hashes.insert(position, *history_hash);
            }
        }
        self.history_hashes.len() > old_len
    }

    /// All events enabled in this state, excluding mid-step crashes.
    pub(super) fn enabled_events(&self) -> Vec<ExploreEvent> {
        let Bounds { timeouts, heartbeats, requests, crashes, copies } = self.remaining_budget;
        let mut events = Vec::with_capacity(self.in_flight.len() + 4 * self.nodes.len());
        for (index, message) in (0..=u8::MAX).zip(&self.in_flight) {
            // Delivering to a crashed node is the same as losing the message, and loss is modelled by never
            // choosing the delivery.
            if self.nodes[message.to.slot()].is_up {
                events.push(ExploreEvent::Arrives(index));
                events.extend(
                    copies.filter(|copies_left| *copies_left > 0).map(|_| ExploreEvent::CopyArrives(index)),
                );
            }
        }
        for (id, node) in (0..).map(NodeId).zip(&self.nodes) {
            let mut add_if_enabled = |event, enabled: bool| events.extend(enabled.then_some(event));
            add_if_enabled(ExploreEvent::Timeout(id), timeouts > 0 && node.is_up && node.can_time_out);
            add_if_enabled(
                ExploreEvent::Heartbeat(id),
                heartbeats > 0 && node.is_up && node.has_interval_timer,
            );
            add_if_enabled(ExploreEvent::Request(id), requests > 0 && node.is_leader);
            add_if_enabled(ExploreEvent::Crash(id), crashes > 0 && node.is_up);
            add_if_enabled(ExploreEvent::Restart(id), !node.is_up);
        }
        events.retain(|event| !self.has_equivalent_lower_node(self.handling_node(*event)));
        events
    }

    /// Returns true if `node` and a lower-numbered node have both taken no step and have the same
    /// pending messages. Exploring the steps of `node` is then redundant, because they equal the
    /// lower-numbered node's steps with the IDs swapped.
    fn has_equivalent_lower_node(&self, node: NodeId) -> bool {
        let messages_to = |node: NodeId| {
            let incoming_messages = self.in_flight.iter().filter(|message| message.to == node);
            let mut inbox: Vec<(NodeId, u64)> =
                incoming_messages.map(|message| (message.from, message.content_hash)).collect();
            inbox.sort_unstable();
            inbox
        };
        let is_symmetric = |node: NodeId| self.interchangeable_nodes & node.bit() != 0;
        is_symmetric(node)
            && (0..node.0)
                .map(NodeId)
                .any(|other| is_symmetric(other) && messages_to(other) == messages_to(node))
    }
}

impl Bounds {
    /// Reduces the remaining limits by the event and the crash, if any, that a choice uses.
    pub(super) fn deduct_from_budget(&mut self, Choice { happens: event, crash_after }: Choice) {
        match event {
            ExploreEvent::Timeout(_) => self.timeouts -= 1,
            ExploreEvent::Heartbeat(_) => self.heartbeats -= 1,
            ExploreEvent::Request(_) => self.requests -= 1,
            ExploreEvent::CopyArrives(_) => self.copies = self.copies.map(|copies_left| copies_left - 1),
            ExploreEvent::Crash(_) => self.crashes -= 1,
            ExploreEvent::Arrives(_) | ExploreEvent::Restart(_) => {}
        }
        self.crashes -= u8::from(crash_after > 0);
    }
}
