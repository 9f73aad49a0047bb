//! States of a cluster: what its nodes, its messages and the judgements so far come to, as fingerprints.

use crate::explore::{About, Bounds, Choice, Happens, fingerprint};
use whitewater_check::types::NodeId;

/// What is known of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Node {
    /// The fingerprint of its state and its disk.
    pub print: u64,
    /// The fingerprint of the part of it that the checks can see.
    pub visible: u64,
    pub is_up: bool,
    pub leads: bool,
    /// Whether its election timer can fire.
    pub times_out: bool,
    /// Whether its interval timer is set.
    pub ticks: bool,
}

/// What a step may depend on besides its node, its event and the time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Shared {
    /// The fingerprint of the ledger, and of whether a step has violated a property.
    pub print: u64,
    /// Whether any node has read its clock. From then on, the passing of time is a change of state.
    pub reads_clock: bool,
}

/// A message that is on its way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Flying {
    pub from: NodeId,
    pub to: NodeId,
    /// The fingerprint of its content alone.
    pub content: u64,
    /// The fingerprint of all of this.
    pub print: u64,
}

impl Flying {
    pub(super) fn new(from: NodeId, to: NodeId, content: u64) -> Self {
        Self { from, to, content, print: fingerprint(&(from, to, content)) }
    }
}

/// A state of the cluster.
#[derive(Debug)]
pub(super) struct State {
    pub nodes: Vec<Node>,
    pub shared: Shared,
    /// The messages on their way, in the order in which they were sent.
    pub flying: Vec<Flying>,
    /// The unordered history, sorted: which node led each term, and which entries were held and committed.
    pub facts: Vec<u64>,
    /// What may still happen.
    pub left: Bounds,
    /// The nodes that have done nothing and are alike but for their names, as a set. Which they are follows from the way here,
    /// and decides only what need not be tried.
    pub alike: u64,
}

impl Clone for State {
    fn clone(&self) -> Self {
        let Self { nodes, shared, flying, facts, left, alike } = self;
        let (nodes, flying, facts) = (nodes.clone(), flying.clone(), facts.clone());
        Self { nodes, shared: *shared, flying, facts, left: *left, alike: *alike }
    }

    fn clone_from(&mut self, other: &Self) {
        self.nodes.clone_from(&other.nodes);
        self.flying.clone_from(&other.flying);
        self.facts.clone_from(&other.facts);
        (self.shared, self.left, self.alike) = (other.shared, other.left, other.alike);
    }
}

impl State {
    /// The fingerprint of the whole state.
    pub(super) fn fingerprint(&self) -> u64 {
        let flying = self.flying.iter().fold(0_u64, |sum, flying| sum.wrapping_add(flying.print));
        let nodes = self.nodes.iter().fold(0_u64, |sum, node| sum.wrapping_add(node.print));
        fingerprint(&(self.judged_by(), nodes, flying, self.left))
    }

    /// The fingerprint of what judgements depend on.
    pub(super) fn judged_by(&self) -> u64 {
        let nodes = self.nodes.iter().map(|node| node.visible);
        nodes.chain(self.facts.iter().copied()).fold(self.shared.print, u64::wrapping_add)
    }

    /// The node that handles an event.
    pub(super) fn actor(&self, happens: Happens) -> NodeId {
        match happens.about() {
            About::Node(node) => node,
            About::Message(number) => self.flying[number].to,
        }
    }

    /// Identifies everything that the result of a choice depends on. The timers that are left give the time.
    #[inline]
    pub(super) fn key(&self, Choice { happens, crash_after }: Choice) -> u64 {
        let event = match happens {
            Happens::Arrives(number) | Happens::CopyArrives(number) => self.flying[usize::from(number)].print,
            Happens::Timeout(_) => 1,
            Happens::Heartbeat(_) => 2,
            Happens::Request(_) => 3,
            Happens::Crash(_) => 4,
            Happens::Restart(_) => 5,
        };
        let rest = u32::from_le_bytes([0, crash_after, self.left.timeouts, self.left.heartbeats]);
        let node = self.nodes[self.actor(happens).slot()].print;
        node.rotate_left(31) ^ self.shared.print.rotate_left(13) ^ event ^ u64::from(rest)
    }

    /// Returns true if the node or message of an event exists.
    pub(super) fn has_subject(&self, happens: Happens) -> bool {
        match happens.about() {
            About::Node(node) => node.slot() < self.nodes.len(),
            About::Message(number) => number < self.flying.len(),
        }
    }

    /// Returns true if the node may crash while it handles this event.
    pub(super) fn may_crash_in(&self, happens: Happens) -> bool {
        self.left.crashes > 0 && !matches!(happens, Happens::Crash(_) | Happens::Restart(_))
    }

    /// Returns true if this message is on its way.
    pub(super) fn has(&self, message: &Flying) -> bool {
        self.flying.iter().any(|flying| flying.print == message.print)
    }

    /// Returns true if a fact is known.
    pub(super) fn knows(&self, fact: u64) -> bool {
        self.facts.binary_search(&fact).is_ok()
    }

    /// Adds facts. Returns true if any of them is new.
    pub(super) fn learn(&mut self, facts: &[u64]) -> bool {
        let before = self.facts.len();
        for fact in facts {
            if let Err(place) = self.facts.binary_search(fact) {
                self.facts.insert(place, *fact);
            }
        }
        self.facts.len() > before
    }

    /// Everything that may happen next, without crashes in the middle of a step.
    pub(super) fn events(&self) -> Vec<Happens> {
        let Bounds { timeouts, heartbeats, requests, crashes, copies } = self.left;
        let mut events = Vec::with_capacity(self.flying.len() + 4 * self.nodes.len());
        for (number, flying) in (0..=u8::MAX).zip(&self.flying) {
            if self.nodes[flying.to.slot()].is_up {
                events.push(Happens::Arrives(number));
                events.extend(copies.filter(|left| *left > 0).map(|_| Happens::CopyArrives(number)));
            }
        }
        for (id, node) in (0..).map(NodeId).zip(&self.nodes) {
            let mut add = |happens, can| events.extend(Some(happens).filter(|_| can));
            add(Happens::Timeout(id), timeouts > 0 && node.is_up && node.times_out);
            add(Happens::Heartbeat(id), heartbeats > 0 && node.is_up && node.ticks);
            add(Happens::Request(id), requests > 0 && node.leads);
            add(Happens::Crash(id), crashes > 0 && node.is_up);
            add(Happens::Restart(id), !node.is_up);
        }
        events.retain(|happens| !self.has_a_twin(self.actor(*happens)));
        events
    }

    /// Returns true if a node has done nothing so far, and neither has one before it to which the same was sent. What
    /// follows from a step of this node also follows from the same step of the other one, with their names exchanged.
    fn has_a_twin(&self, node: NodeId) -> bool {
        let sent = |node: NodeId| {
            let to_it = self.flying.iter().filter(|flying| flying.to == node);
            let mut sent: Vec<(NodeId, u64)> = to_it.map(|flying| (flying.from, flying.content)).collect();
            sent.sort_unstable();
            sent
        };
        let is_alike = |node: NodeId| self.alike & node.bit() != 0;
        is_alike(node) && (0..node.0).map(NodeId).any(|other| is_alike(other) && sent(other) == sent(node))
    }
}

impl Bounds {
    /// Counts a choice.
    pub(super) fn take(&mut self, Choice { happens, crash_after }: Choice) {
        match happens {
            Happens::Timeout(_) => self.timeouts -= 1,
            Happens::Heartbeat(_) => self.heartbeats -= 1,
            Happens::Request(_) => self.requests -= 1,
            Happens::CopyArrives(_) => self.copies = self.copies.map(|left| left - 1),
            Happens::Crash(_) => self.crashes -= 1,
            Happens::Arrives(_) | Happens::Restart(_) => {}
        }
        self.crashes -= u8::from(crash_after > 0);
    }
}
