//! Abstract cluster states: fingerprints of the nodes, the messages in flight and the history.

use crate::explore::{Bounds, Choice, EventSubject, ExploreEvent, fingerprint};
use whitewater_check::types::NodeId;

/// The explorer's view of one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct NodeSummary {
    /// The fingerprint of its state and its disk.
    pub fingerprint: u64,
    /// The fingerprint of the part of it that the checks can see.
    pub visible_fingerprint: u64,
    pub is_up: bool,
    pub is_leader: bool,
    /// Whether its election timer can fire.
    pub can_time_out: bool,
    /// Whether its interval timer is set.
    pub has_interval_timer: bool,
}

/// What a step may depend on besides its node, its event and the time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct SharedState {
    /// The fingerprint of the shared history, and of whether a step has violated a property.
    pub fingerprint: u64,
    /// Whether any node has read its clock. From then on, the passing of time is a change of state.
    pub reads_clock: bool,
}

/// A message in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct InFlight {
    pub from: NodeId,
    pub to: NodeId,
    /// The fingerprint of its content alone.
    pub content: u64,
    /// The fingerprint of sender, receiver and content.
    pub fingerprint: u64,
}

impl InFlight {
    pub(super) fn new(from: NodeId, to: NodeId, content: u64) -> Self {
        Self { from, to, content, fingerprint: fingerprint(&(from, to, content)) }
    }
}

/// A state of the cluster.
#[derive(Debug)]
pub(super) struct State {
    pub nodes: Vec<NodeSummary>,
    pub shared: SharedState,
    /// The messages in flight, in send order.
    pub in_flight: Vec<InFlight>,
    /// The unordered history, sorted: which node led each term, and which entries were held and committed.
    pub facts: Vec<u64>,
    /// The remaining budget for each kind of event.
    pub remaining: Bounds,
    /// Bitmask of the nodes that have taken no step and differ only in their IDs. It follows from the
    /// path, and is used only for symmetry reduction.
    pub symmetric_nodes: u64,
}

impl Clone for State {
    fn clone(&self) -> Self {
        let Self { nodes, shared, in_flight, facts, remaining, symmetric_nodes } = self;
        let (nodes, in_flight, facts) = (nodes.clone(), in_flight.clone(), facts.clone());
        Self {
            nodes,
            shared: *shared,
            in_flight,
            facts,
            remaining: *remaining,
            symmetric_nodes: *symmetric_nodes,
        }
    }

    fn clone_from(&mut self, other: &Self) {
        self.nodes.clone_from(&other.nodes);
        self.in_flight.clone_from(&other.in_flight);
        self.facts.clone_from(&other.facts);
        (self.shared, self.remaining, self.symmetric_nodes) =
            (other.shared, other.remaining, other.symmetric_nodes);
    }
}

impl State {
    /// The fingerprint of the whole state.
    pub(super) fn fingerprint(&self) -> u64 {
        // Sums make the fingerprint independent of the order of the messages.
        let in_flight =
            self.in_flight.iter().fold(0_u64, |sum, in_flight| sum.wrapping_add(in_flight.fingerprint));
        let nodes = self.nodes.iter().fold(0_u64, |sum, node| sum.wrapping_add(node.fingerprint));
        fingerprint(&(self.checker_fingerprint(), nodes, in_flight, self.remaining))
    }

    /// The fingerprint of the part of the state that the checker sees.
    pub(super) fn checker_fingerprint(&self) -> u64 {
        let nodes = self.nodes.iter().map(|node| node.visible_fingerprint);
        nodes.chain(self.facts.iter().copied()).fold(self.shared.fingerprint, u64::wrapping_add)
    }

    /// The node that handles an event.
    pub(super) fn actor(&self, event: ExploreEvent) -> NodeId {
        match event.subject() {
            EventSubject::Node(node) => node,
            EventSubject::Message(index) => self.in_flight[index].to,
        }
    }

    /// Hashes everything that a choice's result depends on. The remaining timer budget implies the
    /// time.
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
        let context =
            u32::from_le_bytes([0, crash_after, self.remaining.timeouts, self.remaining.heartbeats]);
        let node = self.nodes[self.actor(event).slot()].fingerprint;
        node.rotate_left(31) ^ self.shared.fingerprint.rotate_left(13) ^ event_hash ^ u64::from(context)
    }

    /// Returns true if the node or message of an event exists.
    pub(super) fn has_subject(&self, event: ExploreEvent) -> bool {
        match event.subject() {
            EventSubject::Node(node) => node.slot() < self.nodes.len(),
            EventSubject::Message(index) => index < self.in_flight.len(),
        }
    }

    /// Returns true if the node may crash while it handles this event.
    pub(super) fn may_crash_in(&self, event: ExploreEvent) -> bool {
        self.remaining.crashes > 0 && !matches!(event, ExploreEvent::Crash(_) | ExploreEvent::Restart(_))
    }

    pub(super) fn contains_message(&self, message: &InFlight) -> bool {
        self.in_flight.iter().any(|other| other.fingerprint == message.fingerprint)
    }

    pub(super) fn has_fact(&self, fact: u64) -> bool {
        self.facts.binary_search(&fact).is_ok()
    }

    /// Adds facts. Returns true if any of them is new.
    pub(super) fn add_facts(&mut self, facts: &[u64]) -> bool {
        let before = self.facts.len();
        for fact in facts {
            if let Err(position) = self.facts.binary_search(fact) {
                self.facts.insert(position, *fact);
            }
        }
        self.facts.len() > before
    }

    /// All events enabled in this state, excluding mid-step crashes.
    pub(super) fn enabled_events(&self) -> Vec<ExploreEvent> {
        let Bounds { timeouts, heartbeats, requests, crashes, copies } = self.remaining;
        let mut events = Vec::with_capacity(self.in_flight.len() + 4 * self.nodes.len());
        for (index, message) in (0..=u8::MAX).zip(&self.in_flight) {
            // Delivery to a crashed node equals message loss, which needs no event of its own.
            if self.nodes[message.to.slot()].is_up {
                events.push(ExploreEvent::Arrives(index));
                events.extend(copies.filter(|count| *count > 0).map(|_| ExploreEvent::CopyArrives(index)));
            }
        }
        for (id, node) in (0..).map(NodeId).zip(&self.nodes) {
            let mut add = |event, enabled| events.extend(Some(event).filter(|_| enabled));
            add(ExploreEvent::Timeout(id), timeouts > 0 && node.is_up && node.can_time_out);
            add(ExploreEvent::Heartbeat(id), heartbeats > 0 && node.is_up && node.has_interval_timer);
            add(ExploreEvent::Request(id), requests > 0 && node.is_leader);
            add(ExploreEvent::Crash(id), crashes > 0 && node.is_up);
            add(ExploreEvent::Restart(id), !node.is_up);
        }
        events.retain(|event| !self.has_symmetric_twin(self.actor(*event)));
        events
    }

    /// Returns true if `node` and a lower-numbered node have both taken no step and have the same
    /// pending messages. Steps of `node` are then redundant: they mirror the other's, with IDs swapped.
    fn has_symmetric_twin(&self, node: NodeId) -> bool {
        let inbox_of = |node: NodeId| {
            let incoming = self.in_flight.iter().filter(|message| message.to == node);
            let mut inbox: Vec<(NodeId, u64)> =
                incoming.map(|message| (message.from, message.content)).collect();
            inbox.sort_unstable();
            inbox
        };
        let is_symmetric = |node: NodeId| self.symmetric_nodes & node.bit() != 0;
        is_symmetric(node)
            && (0..node.0).map(NodeId).any(|other| is_symmetric(other) && inbox_of(other) == inbox_of(node))
    }
}

impl Bounds {
    /// Deducts a choice from the remaining budget.
    pub(super) fn consume(&mut self, Choice { happens: event, crash_after }: Choice) {
        match event {
            ExploreEvent::Timeout(_) => self.timeouts -= 1,
            ExploreEvent::Heartbeat(_) => self.heartbeats -= 1,
            ExploreEvent::Request(_) => self.requests -= 1,
            ExploreEvent::CopyArrives(_) => self.copies = self.copies.map(|count| count - 1),
            ExploreEvent::Crash(_) => self.crashes -= 1,
            ExploreEvent::Arrives(_) | ExploreEvent::Restart(_) => {}
        }
        self.crashes -= u8::from(crash_after > 0);
    }
}
