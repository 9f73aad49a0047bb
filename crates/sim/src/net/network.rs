//! The network: which links are cut, and whether and when each message arrives.
//!
//! A message's outcome comes from one random draw, made before the message is copied and keyed by
//! (link, kind, term, ordinal). Of its bits, 16 decide loss, 12 duplication, 12 reordering and 24
//! the delay. A cut link loses every message that is sent or would arrive while it is cut. Messages
//! on a link may be reordered, unless the scenario enables `environment::connection`.

use crate::ratio::scaled;
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::{Nanos, NodeId, Term};
use whitewater_scenario::draws::{Chance, Key, Keys, between, mix};
use whitewater_scenario::plan::{Direction, LinkPlan, NetworkPlan};

/// A reordered message's delay is multiplied by this factor.
const REORDER_DELAY_FACTOR: u64 = 4;

/// A latency scale factor of 1, in parts per million.
const UNIT_SCALE: u32 = 1_000_000;

/// The index of the random draw for a link's latency scale. No message uses this index.
const SCALE_DRAW: u64 = u64::MAX;

/// What the network does with a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SendOutcome {
    /// It is lost because the link is cut.
    Cut,
    /// It is lost at random.
    Lost,
    /// It arrives after `delay`.
    Arrives {
        /// The network delay, in nanoseconds.
        delay: Nanos,
        /// The delay of a duplicate, if there is one.
        duplicate_delay: Option<Nanos>,
    },
}

/// The link from one node to another, in one direction.
#[derive(Clone, Debug)]
struct Link {
    key: Key,
    plan_index: u16,
    /// The factor for its latency, in parts per million.
    scale: u32,
    /// For each message kind: the term of the last message, and how many were sent in that term.
    sent_in_term: [(Term, u32); Kind::COUNT],
    /// The sequence number of the last message sent, and the highest one that has arrived.
    sequence: u32,
    highest_delivered: u32,
}

/// An active cut: for each sender, a bitmask of the receivers that it cannot reach.
#[derive(Clone, Debug)]
struct Cut {
    id: u32,
    blocked: [u64; 64],
}

/// All links of a cluster.
#[derive(Debug, Default)]
pub(crate) struct Network {
    nodes: usize,
    plans: Vec<LinkPlan>,
    links: Vec<Link>,
    cuts: Vec<Cut>,
    /// The union of all cuts: for each sender, a bitmask of the receivers that it cannot reach.
    blocked: Vec<u64>,
    /// Set during the recovery phase, which has no random loss, duplication or reordering.
    random_faults_stopped: bool,
}

impl Network {
    /// Resets to a healthy network of `nodes` nodes.
    pub(crate) fn reset(&mut self, nodes: usize, plan: &NetworkPlan, keys: &Keys) {
        self.nodes = nodes;
        self.random_faults_stopped = false;
        self.plans.clear();
        self.plans.push(plan.all.clone());
        self.plans.extend(plan.links.iter().map(|(_, _, link)| link.clone()));
        self.links.clear();
        for from in 0..nodes {
            for to in 0..nodes {
                let (from, to) = (NodeId(from as u8), NodeId(to as u8));
                // If several per-link overrides match, the last one wins.
                let rule = plan.links.iter().rposition(|(a, b, _)| a & from.bit() != 0 && b & to.bit() != 0);
                let key = keys.link(from, to);
                self.links.push(Link {
                    key,
                    scale: draw_latency_scale(plan.asymmetry, key),
                    plan_index: rule.map_or(0, |rule| rule as u16 + 1),
                    sent_in_term: [(0, 0); Kind::COUNT],
                    sequence: 0,
                    highest_delivered: 0,
                });
            }
        }
        self.cuts.clear();
        self.merge_cuts();
    }

    /// The default link plan, followed by the per-link overrides.
    pub(crate) fn plans(&self) -> impl Iterator<Item = &LinkPlan> {
        self.plans.iter()
    }

    /// Decides a message's outcome. Returns it with the message's sequence number on the link.
    #[inline(always)]
    pub(crate) fn send(&mut self, from: NodeId, to: NodeId, info: &MessageInfo) -> (SendOutcome, u32) {
        let link = &mut self.links[from.slot() * self.nodes + to.slot()];
        link.sequence += 1;
        let (term, count) = &mut link.sent_in_term[info.kind.row()];
        // Count per kind and term, so that an extra message does not shift the draws of other kinds or
        // later terms.
        if *term != info.term {
            (*term, *count) = (info.term, 0);
        }
        // Count before checking for a cut, so that a cut does not shift the draws of later messages.
        *count += 1;
        if self.blocked[from.slot()] & to.bit() != 0 {
            return (SendOutcome::Cut, link.sequence);
        }
        let draw_index = (info.term << 32 | u64::from(*count)) << 3 | info.kind.row() as u64;
        let plan = &self.plans[usize::from(link.plan_index)];
        let outcome = draw_outcome(link.key.draw(draw_index), plan, link.scale, self.random_faults_stopped);
        (outcome, link.sequence)
    }

    /// Returns true if the link is cut now.
    pub(crate) fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        self.blocked[from.slot()] & to.bit() != 0
    }

    /// Returns true if any link is cut now.
    pub(crate) fn is_partitioned(&self) -> bool {
        !self.cuts.is_empty()
    }

    /// Records the arrival of message `sequence` on a link. Returns true if it arrived out of order.
    pub(crate) fn record_arrival(&mut self, from: NodeId, to: NodeId, sequence: u32) -> bool {
        let link = &mut self.links[from.slot() * self.nodes + to.slot()];
        let overtaken = sequence < link.highest_delivered;
        link.highest_delivered = link.highest_delivered.max(sequence);
        overtaken
    }

    /// From now on only cuts lose messages, and no message is duplicated or reordered.
    pub(crate) fn stop_random_faults(&mut self) {
        self.random_faults_stopped = true;
    }

    /// Adds the cut `id`: each node reaches only the nodes `reaches(node)`. Returns true if this cuts any link.
    pub(crate) fn cut(&mut self, id: u32, reaches: impl Fn(NodeId) -> u64) -> bool {
        let all_nodes = node_set(self.nodes, |_| true);
        let mut blocked = [0; 64];
        for (node, blocked) in blocked.iter_mut().enumerate().take(self.nodes) {
            let node = NodeId(node as u8);
            // A node can always reach itself.
            *blocked = all_nodes & !(reaches(node) | node.bit());
        }
        // A cut that blocks no link must not make the network count as partitioned.
        if blocked.iter().all(|&blocked| blocked == 0) {
            return false;
        }
        for (combined, blocked) in self.blocked.iter_mut().zip(blocked) {
            *combined |= blocked;
        }
        self.cuts.push(Cut { id, blocked });
        true
    }

    /// The IDs of the active cuts, oldest first.
    pub(crate) fn cut_ids(&self) -> impl ExactSizeIterator<Item = u32> {
        self.cuts.iter().map(|cut| cut.id)
    }

    /// Removes the cut `id`. Returns true if it was active.
    pub(crate) fn remove_cut(&mut self, id: u32) -> bool {
        let before = self.cuts.len();
        self.cuts.retain(|cut| cut.id != id);
        // Cuts may overlap, so rebuild the union instead of clearing this cut's bits.
        self.merge_cuts();
        self.cuts.len() < before
    }

    /// Removes every cut except those in `permanent`.
    pub(crate) fn heal(&mut self, permanent: &[u32]) {
        self.cuts.retain(|cut| permanent.contains(&cut.id));
        self.merge_cuts();
    }

    /// Returns true if two nodes can send messages to each other.
    pub(crate) fn are_connected(&self, a: NodeId, b: NodeId) -> bool {
        !self.is_cut(a, b) && !self.is_cut(b, a)
    }

    /// The delay of a client request or response; `None` if it is lost. Clients are outside the
    /// cluster, so cuts do not affect them.
    pub(crate) fn client_latency(&self, draw: u64) -> Option<Nanos> {
        let plan = &self.plans[0];
        let lost = !self.random_faults_stopped && plan.loss.happens(draw, 16);
        (!lost).then(|| plan.latency.sample((draw >> 32) as u32))
    }

    fn merge_cuts(&mut self) {
        self.blocked.clear();
        self.blocked.resize(self.nodes, 0);
        for cut in &self.cuts {
            for (combined, blocked) in self.blocked.iter_mut().zip(cut.blocked) {
                *combined |= blocked;
            }
        }
    }
}

/// Draws a link's latency scale factor, in parts per million.
fn draw_latency_scale(asymmetry: Chance, key: Key) -> u32 {
    // The cap keeps the factor above zero.
    let spread = (asymmetry.to_per_billion() / 1_000).min(u64::from(UNIT_SCALE) - 1);
    between(key.draw(SCALE_DRAW), u64::from(UNIT_SCALE) - spread, u64::from(UNIT_SCALE) + spread) as u32
}

fn draw_outcome(draw: u64, plan: &LinkPlan, scale: u32, reliable: bool) -> SendOutcome {
    if !reliable && plan.loss.happens(draw, 16) {
        return if plan.is_ordered() { retransmission(draw, plan, scale) } else { SendOutcome::Lost };
    }
    // The delay uses only the top 24 bits. The bits below them decide reordering.
    let mut delay = scaled(plan.latency.sample((draw >> 32) as u32 & !0xff), scale, UNIT_SCALE);
    let mut duplicate_delay = None;
    if !reliable {
        if plan.reorder.happens(draw >> 28, 12) {
            delay = delay.saturating_mul(REORDER_DELAY_FACTOR);
        }
        if plan.duplicate.happens(draw >> 16, 12) {
            // All 64 bits of the draw are taken, so derive new ones for the duplicate's delay.
            let latency = plan.latency.sample((mix(draw, 1) >> 32) as u32);
            duplicate_delay = Some(scaled(latency, scale, UNIT_SCALE));
        }
    }
    SendOutcome::Arrives { delay, duplicate_delay }
}

/// The outcome of a lost message that an ordered connection retransmits.
#[cold]
fn retransmission(draw: u64, plan: &LinkPlan, scale: u32) -> SendOutcome {
    let delay = scaled(plan.latency.sample((mix(draw, 1) >> 32) as u32), scale, UNIT_SCALE);
    SendOutcome::Arrives { delay: delay.saturating_mul(REORDER_DELAY_FACTOR), duplicate_delay: None }
}

/// The reachability function for a cut that isolates each node in `isolated_nodes`.
pub(crate) fn isolated(isolated_nodes: u64, direction: Direction) -> impl Fn(NodeId) -> u64 {
    move |from| match direction {
        Direction::Both if isolated_nodes & from.bit() != 0 => 0,
        Direction::Out if isolated_nodes & from.bit() != 0 => 0,
        Direction::Both | Direction::In => !isolated_nodes,
        Direction::Out => u64::MAX,
    }
}

/// The reachability function for a partition into `groups`. Unlisted nodes form one more group.
pub(crate) fn grouped(groups: &[u64]) -> impl Fn(NodeId) -> u64 {
    let grouped_nodes = groups.iter().fold(0, |combined, group| combined | group);
    move |from| groups.iter().copied().find(|group| group & from.bit() != 0).unwrap_or(!grouped_nodes)
}

/// The reachability function for two halves that are connected only through `bridge`.
pub(crate) fn bridged(bridge: NodeId, nodes: usize) -> impl Fn(NodeId) -> u64 {
    let in_first_half = move |node: NodeId| {
        let offset = (node.slot() + nodes - bridge.slot()) % nodes;
        offset <= nodes / 2
    };
    move |from| {
        let reaches = |to: NodeId| from == bridge || to == bridge || in_first_half(from) == in_first_half(to);
        node_set(nodes, reaches)
    }
}

/// The nodes that each of `nodes` nodes reaches in a ring. Each node reaches a majority, made of its nearest
/// neighbours, and no two nodes reach the same one. A ring of three is open: its ends do not reach each other.
pub(crate) fn ring(nodes: usize) -> impl Fn(NodeId) -> u64 {
    move |from| {
        let reaches = |to: NodeId| {
            let distance = (to.slot() + nodes - from.slot()) % nodes;
            let are_endpoints = nodes == 3 && from.slot().abs_diff(to.slot()) == 2;
            distance.min(nodes - distance) <= (nodes / 2).div_ceil(2) && !are_endpoints
        };
        node_set(nodes, reaches)
    }
}

fn node_set(nodes: usize, member: impl Fn(NodeId) -> bool) -> u64 {
    (0..nodes as u8).map(NodeId).filter(|&node| member(node)).fold(0, |set, node| set | node.bit())
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::distribution::Distribution;
    use whitewater_scenario::draws::Purpose;

    const APPEND: MessageInfo = MessageInfo {
        kind: Kind::AppendEntries,
        term: 3,
        granted: None,
        acknowledged: None,
        commit_index: None,
        prev_log_index: 0,
        entries: 0,
    };

    fn new_network(nodes: usize, plan: LinkPlan) -> Network {
        let mut network = Network::default();
        network.reset(
            nodes,
            &NetworkPlan { all: plan, links: Vec::new(), asymmetry: Chance::NEVER },
            &Keys::new(5),
        );
        network
    }

    fn lossy(loss: u64) -> LinkPlan {
        LinkPlan {
            loss: Chance::per_billion(loss),
            ..LinkPlan::reliable(Distribution::uniform(1_000, 2_000))
        }
    }

    fn send_many(network: &mut Network, from: u8, to: u8, count: usize) -> Vec<SendOutcome> {
        (0..count).map(|_| network.send(NodeId(from), NodeId(to), &APPEND).0).collect()
    }

    #[test]
    fn extra_messages_do_not_affect_other_links_or_kinds() {
        let mut with_extra = new_network(3, lossy(200_000_000));
        let mut baseline = new_network(3, lossy(200_000_000));
        send_many(&mut with_extra, 0, 1, 17);
        assert_eq!(send_many(&mut with_extra, 0, 2, 50), send_many(&mut baseline, 0, 2, 50));
        let vote = MessageInfo { kind: Kind::RequestVote, ..APPEND };
        with_extra.send(NodeId(2), NodeId(1), &vote);
        assert_eq!(
            send_many(&mut with_extra, 2, 1, 50),
            send_many(&mut baseline, 2, 1, 50),
            "another kind, another address"
        );
    }

    #[test]
    fn loss_rate_and_latency_match_the_plan() {
        let mut net = new_network(2, lossy(100_000_000));
        let outcomes = send_many(&mut net, 0, 1, 20_000);
        let lost = outcomes.iter().filter(|&&outcome| outcome == SendOutcome::Lost).count();
        assert!((1_800..2_200).contains(&lost), "{lost}");
        assert!(outcomes.iter().all(|outcome| match outcome {
            SendOutcome::Arrives { delay, duplicate_delay } =>
                (1_000..=2_000).contains(delay) && duplicate_delay.is_none(),
            SendOutcome::Lost => true,
            SendOutcome::Cut => false,
        }));
    }

    #[test]
    fn duplicate_and_reorder_rates_match_the_plan() {
        let tenth = Chance::per_billion(100_000_000);
        let plan = LinkPlan { duplicate: tenth, reorder: tenth, ..lossy(0) };
        let mut net = new_network(2, plan);
        let outcomes = send_many(&mut net, 0, 1, 20_000);
        let duplicates = outcomes
            .iter()
            .filter(|outcome| matches!(outcome, SendOutcome::Arrives { duplicate_delay: Some(_), .. }))
            .count();
        let reordered = outcomes
            .iter()
            .filter(|outcome| matches!(outcome, SendOutcome::Arrives { delay: 2_001.., .. }))
            .count();
        assert!(
            (1_800..2_200).contains(&duplicates) && (1_800..2_200).contains(&reordered),
            "{duplicates} {reordered}"
        );
    }

    #[test]
    fn only_cuts_lose_messages_after_random_faults_stop() {
        let mut net = new_network(2, lossy(1_000_000_000));
        assert_eq!(send_many(&mut net, 0, 1, 3), [SendOutcome::Lost; 3]);
        net.stop_random_faults();
        assert!(matches!(
            send_many(&mut net, 0, 1, 1)[..],
            [SendOutcome::Arrives { duplicate_delay: None, .. }]
        ));
        net.cut(1, isolated(0b01, Direction::Both));
        assert_eq!(send_many(&mut net, 0, 1, 1), [SendOutcome::Cut]);
    }

    #[test]
    fn last_matching_link_override_wins() {
        let keys = Keys::new(5);
        let links = vec![(0b001, 0b110, lossy(0)), (0b001, 0b100, lossy(1_000_000_000))];
        let mut net = Network::default();
        net.reset(3, &NetworkPlan { all: lossy(1_000_000_000), links, asymmetry: Chance::NEVER }, &keys);
        assert!(matches!(send_many(&mut net, 0, 1, 1)[..], [SendOutcome::Arrives { .. }]));
        assert_eq!(send_many(&mut net, 0, 2, 1), [SendOutcome::Lost]);
        assert_eq!(send_many(&mut net, 1, 0, 1), [SendOutcome::Lost]);
    }

    /// Which nodes reach each other, as rows of 0 and 1.
    fn reachability(net: &Network) -> Vec<String> {
        let digit = |from, to| if net.is_cut(NodeId(from), NodeId(to)) { '0' } else { '1' };
        let nodes = net.nodes as u8;
        (0..nodes).map(|from| (0..nodes).map(|to| digit(from, to)).collect()).collect()
    }

    #[test]
    fn each_partition_shape_gives_expected_reachability() {
        let mut net = new_network(5, lossy(0));
        net.cut(1, isolated(0b00001, Direction::Both));
        assert_eq!(reachability(&net), ["10000", "01111", "01111", "01111", "01111"]);
        net.heal(&[]);
        net.cut(2, isolated(0b00001, Direction::In));
        assert_eq!(reachability(&net), ["11111", "01111", "01111", "01111", "01111"]);
        net.heal(&[]);
        net.cut(3, isolated(0b00001, Direction::Out));
        assert_eq!(reachability(&net), ["10000", "11111", "11111", "11111", "11111"]);
        net.heal(&[]);
        net.cut(4, grouped(&[0b00011]));
        assert_eq!(reachability(&net), ["11000", "11000", "00111", "00111", "00111"]);
        net.heal(&[]);
        net.cut(5, bridged(NodeId(2), 5));
        assert_eq!(reachability(&net), ["11100", "11100", "11111", "00111", "00111"]);
        net.heal(&[]);
        net.cut(6, ring(5));
        assert_eq!(reachability(&net), ["11001", "11100", "01110", "00111", "10011"]);
    }

    #[test]
    fn partition_that_blocks_no_link_is_ignored() {
        let mut pair = new_network(2, lossy(0));
        assert!(
            !pair.cut(1, ring(2)) && !pair.cut(2, bridged(NodeId(0), 2)) && !pair.cut(3, grouped(&[0b11]))
        );
        assert!(!pair.is_partitioned());
        let mut three = new_network(3, lossy(0));
        assert!(three.cut(4, ring(3)));
        assert_eq!(reachability(&three), ["110", "111", "011"]);
    }

    #[test]
    fn overlapping_cuts_combine_and_are_removed_independently() {
        let mut net = new_network(3, lossy(0));
        net.cut(1, isolated(0b001, Direction::Both));
        net.cut(2, isolated(0b010, Direction::Both));
        assert_eq!(reachability(&net), ["100", "010", "001"]);
        assert!(net.remove_cut(1));
        assert_eq!(reachability(&net), ["101", "010", "101"]);
        assert!(!net.remove_cut(1) && net.is_partitioned());
        net.heal(&[]);
        assert!(!net.is_partitioned());
    }

    #[test]
    fn out_of_order_arrival_is_detected_per_direction() {
        let mut net = new_network(2, lossy(0));
        assert!(!net.record_arrival(NodeId(0), NodeId(1), 2));
        assert!(net.record_arrival(NodeId(0), NodeId(1), 1));
        assert!(!net.record_arrival(NodeId(1), NodeId(0), 1), "each direction by itself");
    }

    #[test]
    fn each_link_direction_has_a_distinct_random_key() {
        let keys = Keys::new(9);
        assert_ne!(keys.link(NodeId(0), NodeId(1)), keys.link(NodeId(1), NodeId(0)));
        assert_ne!(keys.link(NodeId(0), NodeId(1)), keys.key(Purpose::Disk, 1));
    }
}
