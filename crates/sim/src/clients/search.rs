//! How a request looks for the leader, with `"client_retries": "backoff"`.
//!
//! A request tries the nodes in rounds, each node once, in random order. It therefore reaches a working leader
//! whatever the nodes are called. A hint is a shortcut, which is followed at once, but only once per round.
//!
//! A node that has let a request time out is *silent* until it responds again. Others often keep naming it as
//! the leader, and they may be right. So it gets the request again, at most once per timeout, but the client
//! does not wait for it while other nodes respond. A late answer still counts.

use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::draws::uniform_between;
use whitewater_scenario::text::nodes_in_mask;

/// The mean time between a client's retries. Its pending requests share this rate.
const RETRY_INTERVAL: Nanos = 25_000_000;

/// What a client has learned about the nodes from all its requests.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct NodeKnowledge {
    /// Bitmask of the silent nodes.
    silent: u64,
    /// When a write was last acknowledged, and by which node.
    last_write: Option<(Nanos, NodeId)>,
    /// The same for any request.
    last_answer: Option<(Nanos, NodeId)>,
}

impl NodeKnowledge {
    pub(super) fn record_answer(&mut self, from: NodeId, is_read: bool, now: Nanos) {
        self.silent &= !from.bit();
        self.last_answer = Some((now, from));
        if !is_read {
            self.last_write = Some((now, from));
        }
    }

    pub(super) fn is_silent(&self, node: NodeId) -> bool {
        self.silent & node.bit() != 0
    }
}

/// What a search needs to know to choose a node.
#[derive(Clone, Copy, Debug)]
pub(super) struct Circumstances {
    pub now: Nanos,
    pub all_nodes: u64,
    pub is_read: bool,
    /// The client's response timeout.
    pub timeout: Nanos,
    /// The number of the client's pending requests, including this one.
    pub pending_count: u32,
    /// The node to which the client sends new requests.
    pub presumed_leader: NodeId,
    pub random_bits: u64,
}

impl Circumstances {
    /// The pause before the next attempt, with jitter so that clients do not retry in lockstep.
    pub(super) fn backoff(&self) -> Nanos {
        let mean = RETRY_INTERVAL * Nanos::from(self.pending_count);
        uniform_between(self.random_bits.rotate_left(32), mean * 3 / 4, mean * 5 / 4).min(self.timeout)
    }
}

/// The next attempt of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Attempt {
    pub to: NodeId,
    /// How long to wait for a response before trying another node.
    pub patience: Nanos,
}

/// One request's search. All sets of nodes are bitmasks.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Search {
    /// The nodes that were tried in this round, and those of them that a hint led to.
    tried: u64,
    hinted: u64,
    /// The nodes that have refused the request.
    refused: u64,
    /// The silent nodes that may still be working on the request, and the time when it counts as lost there.
    probed: u64,
    probes_expire_at: Nanos,
    sent_at: Nanos,
    /// Whether the client waits a whole timeout for the latest attempt.
    awaits_response: bool,
}

impl Search {
    pub(super) fn new(first_node: NodeId, now: Nanos) -> Self {
        Self { tried: first_node.bit(), sent_at: now, awaits_response: true, ..Self::default() }
    }

    /// Handles a refusal of an earlier attempt, which the search has already moved past.
    pub(super) fn on_late_refusal(&mut self, from: NodeId, nodes: &mut NodeKnowledge) {
        nodes.silent &= !from.bit();
        self.probed &= !from.bit();
        self.refused |= from.bit();
    }

    /// Returns true if `node` got the request in this round, or may still hold it.
    pub(super) fn has_tried(&self, node: NodeId) -> bool {
        (self.tried | self.probed) & node.bit() != 0
    }

    /// Handles a refusal of the latest attempt. Returns `None` if the client backs off.
    pub(super) fn on_refusal(
        &mut self,
        from: NodeId,
        hint: Option<NodeId>,
        nodes: &mut NodeKnowledge,
        circumstances: &Circumstances,
    ) -> Option<Attempt> {
        self.on_late_refusal(from, nodes);
        self.awaits_response = false;
        let excluded = from.bit() | self.hinted | self.live_probes(circumstances.now);
        let to = hint.filter(|hint| hint.bit() & excluded == 0)?;
        self.hinted |= to.bit();
        Some(self.attempt(to, nodes, circumstances))
    }

    /// Chooses the next attempt once the wait for `target` or the backoff is over.
    pub(super) fn on_timer(
        &mut self,
        target: NodeId,
        nodes: &mut NodeKnowledge,
        circumstances: &Circumstances,
    ) -> Attempt {
        if let Some(leader) = self.working_leader(target, nodes, circumstances) {
            return self.attempt(leader, nodes, circumstances);
        }
        if self.awaits_response {
            nodes.silent |= target.bit();
        }
        let eligible = circumstances.all_nodes & !self.live_probes(circumstances.now);
        if eligible & !self.tried == 0 {
            (self.tried, self.hinted) = (0, 0);
        }
        let untried = eligible & !self.tried;
        let responsive = untried & !nodes.silent;
        // Another request of the client may have found the leader meanwhile. In a new round, the node that has
        // just been tried comes later.
        let choices = [
            responsive & circumstances.presumed_leader.bit() & !target.bit(),
            responsive & !target.bit(),
            untried & !target.bit(),
            target.bit(),
        ];
        let choice = choices.into_iter().find(|nodes| *nodes != 0).expect("the last choice is a node");
        let position = uniform_between(circumstances.random_bits, 0, u64::from(choice.count_ones() - 1));
        let to = nodes_in_mask(choice).nth(position as usize).expect("the position is in the mask");
        self.attempt(to, nodes, circumstances)
    }

    /// The attempt of a client that does not choose its nodes.
    pub(super) fn attempt_in_turn(&mut self, to: NodeId, circumstances: &Circumstances) -> Attempt {
        self.tried |= to.bit();
        Attempt { to, patience: circumstances.timeout }
    }

    /// The node that has served the client since the latest attempt, which was then lost or misdirected.
    fn working_leader(
        &self,
        target: NodeId,
        nodes: &NodeKnowledge,
        circumstances: &Circumstances,
    ) -> Option<NodeId> {
        // A node that serves reads need not be able to commit a write.
        let (time, node) = if circumstances.is_read { nodes.last_answer } else { nodes.last_write }?;
        // The last responses of a node that failed just after the attempt were still in flight.
        let earliest = if node == target { self.sent_at.midpoint(circumstances.now) } else { self.sent_at };
        (time > earliest && !nodes.is_silent(node)).then_some(node)
    }

    fn live_probes(&mut self, now: Nanos) -> u64 {
        if now >= self.probes_expire_at {
            self.probed = 0;
        }
        self.probed
    }

    fn attempt(&mut self, to: NodeId, nodes: &NodeKnowledge, circumstances: &Circumstances) -> Attempt {
        let Circumstances { now, timeout, .. } = *circumstances;
        self.tried |= to.bit();
        self.sent_at = now;
        // If no node responds, the cluster may be overloaded, and sending to all of them would make that worse.
        self.awaits_response = !nodes.is_silent(to) || self.refused & !nodes.silent == 0;
        if self.awaits_response {
            return Attempt { to, patience: timeout };
        }
        self.probed |= to.bit();
        self.probes_expire_at = now.saturating_add(timeout);
        Attempt { to, patience: circumstances.backoff() }
    }
}
