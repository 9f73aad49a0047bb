//! The network: which links are cut, and whether and when each message arrives.
//!
//! A message's outcome comes from one 64-bit random draw, made before the message is copied. The
//! draw depends only on the link, the message's kind and term, and the message's ordinal among
//! those of the same kind and term. Of the 64 bits, 16 decide loss, 12 duplication, 12 reordering
//! and 24 the delay.
//!
//! While a link is cut, every message that is sent on the link or would arrive over the link is
//! lost. Messages on a link may be reordered, unless the scenario enables in-order connections
//! (`environment::connection`).

use crate::net::delays::LinkDelays;
use crate::net::tcp::MIN_RETRANSMISSION_TIMEOUT;
use crate::ratio::scale_floor;
use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::{Nanos, NodeId, Term};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::draws::{Chance, Key, KeyGenerator, mix, uniform_between};
use whitewater_scenario::plan::{Direction, LinkPlan, NetworkPlan};

/// A reordered message's delay is multiplied by this factor.
const REORDER_DELAY_FACTOR: u64 = 4;

/// Linux's `tcp_retries2`.
const MAX_RETRANSMISSIONS: u64 = 15;

/// The scale factor that leaves a link's latency unchanged, in parts per million.
const UNSCALED_LATENCY_PPM: u32 = 1_000_000;

/// The index in a link's random stream that decides the link's latency scale. No message's draw
/// uses the same index.
const LATENCY_SCALE_DRAW_INDEX: u64 = u64::MAX;

/// What the network does with a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SendOutcome {
    /// The message is lost because the link is cut.
    Cut,
    /// The message is lost at random.
    Lost,
    /// The message arrives after `delay`.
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
    rng_key: Key,
    plan_index: u16,
    /// The factor by which this link's latency is multiplied, in parts per million.
    latency_scale_ppm: u32,
    /// For each message kind: the term of the last message sent, and how many messages of the kind were
    /// sent in that term.
    send_counts_by_kind: [(Term, u32); Kind::COUNT],
    /// The sequence number of the last message sent on this link.
    last_sent_sequence: u32,
    /// The highest sequence number that has arrived over this link.
    highest_delivered_sequence: u32,
}

/// An active partition fault. For each sender, holds a bitmask of the receivers that the sender
/// cannot reach.
#[derive(Clone, Debug)]
struct PartitionFault {
    id: u32,
    blocked_receivers: [u64; 64],
}

/// All links of a cluster.
#[derive(Debug, Default)]
pub(crate) struct Network {
    node_count: usize,
    link_plans: Vec<LinkPlan>,
    links: Vec<Link>,
    partitions: Vec<PartitionFault>,
    /// For each sender, a bitmask of the receivers that any active partition makes unreachable.
    blocked_receivers: Vec<u64>,
    /// Set during the recovery phase, which has no random loss, duplication or reordering.
    random_faults_stopped: bool,
    pub(crate) delays: LinkDelays,
}

impl Network {
    /// Resets to a healthy network of `node_count` nodes.
    pub(crate) fn reset(&mut self, node_count: usize, plan: &NetworkPlan, keys: &mut KeyGenerator) {
        self.node_count = node_count;
        self.random_faults_stopped = false;
        self.delays.stop();
        self.link_plans.clear();
        self.link_plans.push(plan.all.clone());
        self.link_plans.extend(plan.links.iter().map(|(_, _, link)| link.clone()));
        self.links.clear();
        for from in 0..node_count {
            for to in 0..node_count {
                let (from, to) = (NodeId(from as u8), NodeId(to as u8));
                // If several per-link overrides match, the last one wins.
                let override_index = plan.links.iter().rposition(|(senders, receivers, _)| {
                    senders & from.bit() != 0 && receivers & to.bit() != 0
                });
                let rng_key = keys.link_key(from, to);
                self.links.push(Link {
                    rng_key,
                    latency_scale_ppm: draw_latency_scale(plan.asymmetry, rng_key),
                    plan_index: override_index.map_or(0, |override_index| override_index as u16 + 1),
                    send_counts_by_kind: [(0, 0); Kind::COUNT],
                    last_sent_sequence: 0,
                    highest_delivered_sequence: 0,
                });
            }
        }
        self.partitions.clear();
        self.rebuild_blocked_links();
    }

    /// The default link plan, followed by the per-link overrides.
    pub(crate) fn link_plans(&self) -> impl Iterator<Item = &LinkPlan> {
        self.link_plans.iter()
    }

    pub(crate) fn latencies_mut(&mut self) -> impl Iterator<Item = &mut Distribution> {
        self.link_plans.iter_mut().map(|plan| &mut plan.latency)
    }

    /// The sequence number of the last message sent from one node to another.
    pub(crate) fn last_sent_sequence(&self, from: NodeId, to: NodeId) -> u32 {
        self.links[from.slot() * self.node_count + to.slot()].last_sent_sequence
    }

    /// How many messages the nodes have sent each other, lost ones included.
    pub(crate) fn sent_count(&self) -> u64 {
        self.links.iter().map(|link| u64::from(link.last_sent_sequence)).sum()
    }

    /// Decides whether and when a message arrives. Also returns the message's sequence number on the
    /// link.
    #[inline(always)]
    pub(crate) fn send(&mut self, from: NodeId, to: NodeId, info: &MessageInfo) -> (SendOutcome, u32) {
        let link = &mut self.links[from.slot() * self.node_count + to.slot()];
        link.last_sent_sequence += 1;
        let (term, count) = &mut link.send_counts_by_kind[info.kind.table_index()];
        // Count messages per kind and term, so that sending one extra message does not change the random
        // outcomes for other kinds or later terms.
        if *term != info.term {
            (*term, *count) = (info.term, 0);
        }
        // Count the message even if the link is cut, so that a partition does not change the random
        // outcomes of later messages.
        *count += 1;
        if self.blocked_receivers[from.slot()] & to.bit() != 0 {
            return (SendOutcome::Cut, link.last_sent_sequence);
        }
        let draw_index = (info.term << 32 | u64::from(*count)) << 3 | info.kind.table_index() as u64;
        let plan = &self.link_plans[usize::from(link.plan_index)];
        let outcome = draw_send_outcome(
            link.rng_key.draw(draw_index),
            plan,
            link.latency_scale_ppm,
            self.random_faults_stopped,
        );
        (outcome, link.last_sent_sequence)
    }

    /// How many messages `from` has sent, also those that were lost.
    pub(crate) fn sent_count_of(&self, from: NodeId) -> u64 {
        let links = &self.links[from.slot() * self.node_count..][..self.node_count];
        links.iter().map(|link| u64::from(link.last_sent_sequence)).sum()
    }

    /// The delay on a link of something that is no message of its own, and is not lost at random.
    pub(crate) fn carry(&self, from: NodeId, to: NodeId, random_bits: u64) -> SendOutcome {
        if self.is_cut(from, to) { SendOutcome::Cut } else { self.without_loss(from, to, random_bits) }
    }

    /// The outcome on a link if it were neither cut nor lossy.
    pub(crate) fn without_loss(&self, from: NodeId, to: NodeId, random_bits: u64) -> SendOutcome {
        let link = &self.links[from.slot() * self.node_count + to.slot()];
        draw_send_outcome(
            random_bits,
            &self.link_plans[usize::from(link.plan_index)],
            link.latency_scale_ppm,
            true,
        )
    }

    /// Returns true if a link loses this transmission at random.
    pub(crate) fn loses(&self, from: NodeId, to: NodeId, random_bits: u64) -> bool {
        let link = &self.links[from.slot() * self.node_count + to.slot()];
        let loss = self.link_plans[usize::from(link.plan_index)].loss;
        !self.random_faults_stopped && loss.happens(random_bits, 32)
    }

    /// The key for the draws of TCP on a link, which no kind of message uses.
    pub(crate) fn transmission_key(&self, from: NodeId, to: NodeId) -> Key {
        self.links[from.slot() * self.node_count + to.slot()].rng_key.subkey(Kind::COUNT as u64)
    }

    /// Random bits for the latest message of this kind on a link, independent of those that `send` has used.
    pub(crate) fn extra_random_bits(&self, from: NodeId, to: NodeId, kind: Kind) -> u64 {
        let link = &self.links[from.slot() * self.node_count + to.slot()];
        let (term, count) = link.send_counts_by_kind[kind.table_index()];
        link.rng_key.subkey(kind.table_index() as u64).draw_pair(term, count.into())
    }

    /// Returns true if the link is cut now.
    pub(crate) fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        self.blocked_receivers[from.slot()] & to.bit() != 0
    }

    /// Returns true if any link is cut now.
    pub(crate) fn is_partitioned(&self) -> bool {
        !self.partitions.is_empty()
    }

    /// Records the arrival of message `sequence` on a link. Returns true if it arrived out of order.
    #[inline]
    pub(crate) fn record_arrival(&mut self, from: NodeId, to: NodeId, sequence: u32) -> bool {
        let link = &mut self.links[from.slot() * self.node_count + to.slot()];
        let was_overtaken = sequence < link.highest_delivered_sequence;
        link.highest_delivered_sequence = link.highest_delivered_sequence.max(sequence);
        was_overtaken
    }

    /// Stops random message loss, duplication and reordering. Cut links still lose messages.
    pub(crate) fn stop_random_faults(&mut self) {
        self.random_faults_stopped = true;
    }

    /// Adds a partition fault with the given `id`, under which each node can send only to the nodes in
    /// the bitmask `reachable_from(node)`. Returns true if the fault cuts at least one link.
    pub(crate) fn add_partition(&mut self, id: u32, reachable_from: impl Fn(NodeId) -> u64) -> bool {
        let all_nodes = node_mask_where(self.node_count, |_| true);
        let mut blocked_receivers = [0; 64];
        for (node, blocked_receivers) in blocked_receivers.iter_mut().enumerate().take(self.node_count) {
            let node = NodeId(node as u8);
            // A node can always reach itself.
            *blocked_receivers = all_nodes & !(reachable_from(node) | node.bit());
        }
        // A partition that blocks no link must not make the network count as partitioned.
        if blocked_receivers.iter().all(|&blocked_receivers| blocked_receivers == 0) {
            return false;
        }
        for (blocked_by_any_cut, blocked_receivers) in
            self.blocked_receivers.iter_mut().zip(blocked_receivers)
        {
            *blocked_by_any_cut |= blocked_receivers;
        }
        self.partitions.push(PartitionFault { id, blocked_receivers });
        true
    }

    /// The fault IDs of the active partitions, oldest first.
    pub(crate) fn partition_ids(&self) -> impl ExactSizeIterator<Item = u32> {
        self.partitions.iter().map(|partition| partition.id)
    }

    /// Removes the partition fault with the given `id`. Returns true if the fault was active.
    pub(crate) fn remove_partition(&mut self, id: u32) -> bool {
        let old_len = self.partitions.len();
        self.partitions.retain(|partition| partition.id != id);
        // Partitions may overlap, so recompute the blocked links instead of clearing this one's bits.
        self.rebuild_blocked_links();
        self.partitions.len() < old_len
    }

    /// Returns true if the partition `id` cuts a link from one of `senders` to one of `receivers` that no older
    /// partition cuts.
    pub(crate) fn adds_cut(&self, id: u32, senders: u64, receivers: u64) -> bool {
        let position = self.partition_ids().position(|other| other == id).expect("the partition is active");
        (0..self.node_count).filter(|from| senders >> from & 1 != 0).any(|from| {
            let own = self.partitions[position].blocked_receivers[from] & receivers;
            self.partitions[..position]
                .iter()
                .fold(own, |links, older| links & !older.blocked_receivers[from])
                != 0
        })
    }

    /// Returns true if two nodes can send messages to each other.
    pub(crate) fn are_connected(&self, a: NodeId, b: NodeId) -> bool {
        !self.is_cut(a, b) && !self.is_cut(b, a)
    }

    /// Returns the delay of a client request or response, or `None` if the message is lost at random.
    #[inline(always)]
    pub(crate) fn client_latency(&self, random_bits: u64) -> Option<Nanos> {
        let plan = &self.link_plans[0];
        let lost = !self.random_faults_stopped && plan.loss.happens(random_bits, 16);
        (!lost).then(|| plan.latency.sample((random_bits >> 32) as u32))
    }

    /// The delay of a client's message that was lost, and that TCP sends again until it arrives.
    #[cold]
    pub(crate) fn retransmitted_client_latency(&self, random_bits: u64) -> Option<Nanos> {
        (0..MAX_RETRANSMISSIONS).find_map(|attempt| {
            let latency = self.client_latency(mix(random_bits, attempt))?;
            Some(
                (MIN_RETRANSMISSION_TIMEOUT + 2 * latency)
                    .saturating_mul(1 << attempt)
                    .saturating_add(latency),
            )
        })
    }

    fn rebuild_blocked_links(&mut self) {
        self.blocked_receivers.clear();
        self.blocked_receivers.resize(self.node_count, 0);
        for partition in &self.partitions {
            for (blocked_by_any_cut, blocked_receivers) in
                self.blocked_receivers.iter_mut().zip(partition.blocked_receivers)
            {
                *blocked_by_any_cut |= blocked_receivers;
            }
        }
    }
}

/// Draws a link's latency scale factor, in parts per million.
fn draw_latency_scale(asymmetry: Chance, rng_key: Key) -> u32 {
    // Cap the spread, so that the latency scale factor stays above zero.
    let spread_ppm = (asymmetry.to_per_billion() / 1_000).min(u64::from(UNSCALED_LATENCY_PPM) - 1);
    uniform_between(
        rng_key.draw(LATENCY_SCALE_DRAW_INDEX),
        u64::from(UNSCALED_LATENCY_PPM) - spread_ppm,
        u64::from(UNSCALED_LATENCY_PPM) + spread_ppm,
    ) as u32
}

fn draw_send_outcome(
    random_bits: u64,
    plan: &LinkPlan,
    latency_scale_ppm: u32,
    random_faults_stopped: bool,
) -> SendOutcome {
    if !random_faults_stopped && plan.loss.happens(random_bits, 16) {
        return if plan.is_ordered() {
            retransmission_outcome(random_bits, plan, latency_scale_ppm)
        } else {
            SendOutcome::Lost
        };
    }
    // The delay uses only the top 24 random bits, because the next lower bits decide reordering.
    let mut delay = scale_floor(
        plan.latency.sample((random_bits >> 32) as u32 & !0xff),
        latency_scale_ppm,
        UNSCALED_LATENCY_PPM,
    );
    let mut duplicate_delay = None;
    if !random_faults_stopped {
        if plan.reorder.happens(random_bits >> 28, 12) {
            delay = delay.saturating_mul(REORDER_DELAY_FACTOR);
        }
        if plan.duplicate.happens(random_bits >> 16, 12) {
            // All 64 random bits are already used, so derive fresh bits for the duplicate's delay.
            let latency = plan.latency.sample((mix(random_bits, 1) >> 32) as u32);
            duplicate_delay = Some(scale_floor(latency, latency_scale_ppm, UNSCALED_LATENCY_PPM));
        }
    }
    SendOutcome::Arrives { delay, duplicate_delay }
}

/// The outcome of a lost message that an ordered connection retransmits.
#[cold]
fn retransmission_outcome(random_bits: u64, plan: &LinkPlan, latency_scale_ppm: u32) -> SendOutcome {
    let delay = scale_floor(
        plan.latency.sample((mix(random_bits, 1) >> 32) as u32),
        latency_scale_ppm,
        UNSCALED_LATENCY_PPM,
    );
    SendOutcome::Arrives { delay: delay.saturating_mul(REORDER_DELAY_FACTOR), duplicate_delay: None }
}

/// Returns a function from a node to the bitmask of nodes it can reach, when each node in
/// `isolated_nodes` is isolated.
pub(crate) fn isolation_reachability(isolated_nodes: u64, direction: Direction) -> impl Fn(NodeId) -> u64 {
    move |from| match direction {
        Direction::Both if isolated_nodes & from.bit() != 0 => 0,
        Direction::Out if isolated_nodes & from.bit() != 0 => 0,
        Direction::Both | Direction::In => !isolated_nodes,
        Direction::Out => u64::MAX,
    }
}

/// Returns a function from a node to the bitmask of nodes it can reach, when the cluster is split
/// into `groups`. Unlisted nodes form one more group.
pub(crate) fn partition_reachability(groups: &[u64]) -> impl Fn(NodeId) -> u64 {
    let grouped_nodes = groups.iter().fold(0, |node_mask, group| node_mask | group);
    move |from| groups.iter().copied().find(|group| group & from.bit() != 0).unwrap_or(!grouped_nodes)
}

/// Returns a function from a node to the bitmask of nodes it can reach, when two halves of the
/// cluster are connected only through the node `bridge`.
pub(crate) fn bridge_reachability(bridge: NodeId, node_count: usize) -> impl Fn(NodeId) -> u64 {
    let in_first_half = move |node: NodeId| {
        let offset = (node.slot() + node_count - bridge.slot()) % node_count;
        offset <= node_count / 2
    };
    move |from| {
        let can_reach =
            |to: NodeId| from == bridge || to == bridge || in_first_half(from) == in_first_half(to);
        node_mask_where(node_count, can_reach)
    }
}

/// The reachability function for a ring partition. Each node reaches the majority formed by its
/// nearest neighbours, and no two nodes reach the same majority. With three nodes the ring is open:
/// the first and last nodes cannot reach each other.
pub(crate) fn ring_reachability(node_count: usize) -> impl Fn(NodeId) -> u64 {
    move |from| {
        let can_reach = |to: NodeId| {
            let distance = (to.slot() + node_count - from.slot()) % node_count;
            let are_ends_of_open_ring = node_count == 3 && from.slot().abs_diff(to.slot()) == 2;
            distance.min(node_count - distance) <= (node_count / 2).div_ceil(2) && !are_ends_of_open_ring
        };
        node_mask_where(node_count, can_reach)
    }
}

fn node_mask_where(node_count: usize, is_member: impl Fn(NodeId) -> bool) -> u64 {
    (0..node_count as u8).map(NodeId).filter(|&node| is_member(node)).fold(0, |mask, node| mask | node.bit())
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::distribution::Distribution;
    use whitewater_scenario::draws::KeyPurpose;

    const APPEND_ENTRIES_INFO: MessageInfo = MessageInfo {
        kind: Kind::AppendEntries,
        term: 3,
        granted: None,
        acknowledged: None,
        commit_index: None,
        prev_log_index: 0,
        entries: 0,
    };

    fn new_network(node_count: usize, plan: LinkPlan) -> Network {
        let mut network = Network::default();
        network.reset(
            node_count,
            &NetworkPlan { all: plan, links: Vec::new(), asymmetry: Chance::NEVER },
            &mut KeyGenerator::new(5),
        );
        network
    }

    fn lossy_link_plan(loss_per_billion: u64) -> LinkPlan {
        LinkPlan {
            loss: Chance::per_billion(loss_per_billion),
            ..LinkPlan::reliable(Distribution::uniform(1_000, 2_000))
        }
    }

    fn send_many(network: &mut Network, from: u8, to: u8, count: usize) -> Vec<SendOutcome> {
        (0..count).map(|_| network.send(NodeId(from), NodeId(to), &APPEND_ENTRIES_INFO).0).collect()
    }

    #[test]
    fn extra_messages_do_not_change_loss_or_delay_on_other_links_or_kinds() {
        let mut network_with_extra_messages = new_network(3, lossy_link_plan(200_000_000));
        let mut baseline = new_network(3, lossy_link_plan(200_000_000));
        send_many(&mut network_with_extra_messages, 0, 1, 17);
        assert_eq!(send_many(&mut network_with_extra_messages, 0, 2, 50), send_many(&mut baseline, 0, 2, 50));
        let vote_request = MessageInfo { kind: Kind::RequestVote, ..APPEND_ENTRIES_INFO };
        network_with_extra_messages.send(NodeId(2), NodeId(1), &vote_request);
        assert_eq!(
            send_many(&mut network_with_extra_messages, 2, 1, 50),
            send_many(&mut baseline, 2, 1, 50),
            "another kind, another address"
        );
    }

    #[test]
    fn message_loss_rate_and_latency_match_link_configuration() {
        let mut net = new_network(2, lossy_link_plan(100_000_000));
        let outcomes = send_many(&mut net, 0, 1, 20_000);
        let lost_count = outcomes.iter().filter(|&&outcome| outcome == SendOutcome::Lost).count();
        assert!((1_800..2_200).contains(&lost_count), "{lost_count}");
        assert!(outcomes.iter().all(|outcome| match outcome {
            SendOutcome::Arrives { delay, duplicate_delay } =>
                (1_000..=2_000).contains(delay) && duplicate_delay.is_none(),
            SendOutcome::Lost => true,
            SendOutcome::Cut => false,
        }));
    }

    #[test]
    fn duplicate_and_reorder_rates_match_link_configuration() {
        let ten_percent = Chance::per_billion(100_000_000);
        let plan = LinkPlan { duplicate: ten_percent, reorder: ten_percent, ..lossy_link_plan(0) };
        let mut net = new_network(2, plan);
        let outcomes = send_many(&mut net, 0, 1, 20_000);
        let duplicate_count = outcomes
            .iter()
            .filter(|outcome| matches!(outcome, SendOutcome::Arrives { duplicate_delay: Some(_), .. }))
            .count();
        let reordered_count = outcomes
            .iter()
            .filter(|outcome| matches!(outcome, SendOutcome::Arrives { delay: 2_001.., .. }))
            .count();
        assert!(
            (1_800..2_200).contains(&duplicate_count) && (1_800..2_200).contains(&reordered_count),
            "{duplicate_count} {reordered_count}"
        );
    }

    #[test]
    fn only_partitions_lose_messages_after_random_faults_stop() {
        let mut net = new_network(2, lossy_link_plan(1_000_000_000));
        assert_eq!(send_many(&mut net, 0, 1, 3), [SendOutcome::Lost; 3]);
        net.stop_random_faults();
        assert!(matches!(
            send_many(&mut net, 0, 1, 1)[..],
            [SendOutcome::Arrives { duplicate_delay: None, .. }]
        ));
        net.add_partition(1, isolation_reachability(0b01, Direction::Both));
        assert_eq!(send_many(&mut net, 0, 1, 1), [SendOutcome::Cut]);
    }

    #[test]
    fn last_matching_link_override_wins() {
        let mut keys = KeyGenerator::new(5);
        let links = vec![(0b001, 0b110, lossy_link_plan(0)), (0b001, 0b100, lossy_link_plan(1_000_000_000))];
        let mut net = Network::default();
        net.reset(
            3,
            &NetworkPlan { all: lossy_link_plan(1_000_000_000), links, asymmetry: Chance::NEVER },
            &mut keys,
        );
        assert!(matches!(send_many(&mut net, 0, 1, 1)[..], [SendOutcome::Arrives { .. }]));
        assert_eq!(send_many(&mut net, 0, 2, 1), [SendOutcome::Lost]);
        assert_eq!(send_many(&mut net, 1, 0, 1), [SendOutcome::Lost]);
    }

    /// Returns one string per sender, with `1` for each receiver that the sender can reach and `0`
    /// otherwise.
    fn reachability_matrix(net: &Network) -> Vec<String> {
        let reachability_digit = |from, to| if net.is_cut(NodeId(from), NodeId(to)) { '0' } else { '1' };
        let node_count = net.node_count as u8;
        (0..node_count).map(|from| (0..node_count).map(|to| reachability_digit(from, to)).collect()).collect()
    }

    #[test]
    fn each_partition_shape_gives_expected_reachability() {
        let mut net = new_network(5, lossy_link_plan(0));
        net.add_partition(1, isolation_reachability(0b00001, Direction::Both));
        assert_eq!(reachability_matrix(&net), ["10000", "01111", "01111", "01111", "01111"]);
        net.remove_partition(1);
        net.add_partition(2, isolation_reachability(0b00001, Direction::In));
        assert_eq!(reachability_matrix(&net), ["11111", "01111", "01111", "01111", "01111"]);
        net.remove_partition(2);
        net.add_partition(3, isolation_reachability(0b00001, Direction::Out));
        assert_eq!(reachability_matrix(&net), ["10000", "11111", "11111", "11111", "11111"]);
        net.remove_partition(3);
        net.add_partition(4, partition_reachability(&[0b00011]));
        assert_eq!(reachability_matrix(&net), ["11000", "11000", "00111", "00111", "00111"]);
        net.remove_partition(4);
        net.add_partition(5, bridge_reachability(NodeId(2), 5));
        assert_eq!(reachability_matrix(&net), ["11100", "11100", "11111", "00111", "00111"]);
        net.remove_partition(5);
        net.add_partition(6, ring_reachability(5));
        assert_eq!(reachability_matrix(&net), ["11001", "11100", "01110", "00111", "10011"]);
    }

    #[test]
    fn partition_that_blocks_no_link_is_ignored() {
        let mut two_node_net = new_network(2, lossy_link_plan(0));
        assert!(
            !two_node_net.add_partition(1, ring_reachability(2))
                && !two_node_net.add_partition(2, bridge_reachability(NodeId(0), 2))
                && !two_node_net.add_partition(3, partition_reachability(&[0b11]))
        );
        assert!(!two_node_net.is_partitioned());
        let mut three_node_net = new_network(3, lossy_link_plan(0));
        assert!(three_node_net.add_partition(4, ring_reachability(3)));
        assert_eq!(reachability_matrix(&three_node_net), ["110", "111", "011"]);
    }

    #[test]
    fn healing_one_of_two_overlapping_partitions_leaves_the_other_active() {
        let mut net = new_network(3, lossy_link_plan(0));
        net.add_partition(1, isolation_reachability(0b001, Direction::Both));
        net.add_partition(2, isolation_reachability(0b010, Direction::Both));
        assert_eq!(reachability_matrix(&net), ["100", "010", "001"]);
        assert!(net.remove_partition(1));
        assert_eq!(reachability_matrix(&net), ["101", "010", "101"]);
        assert!(!net.remove_partition(1) && net.is_partitioned());
        net.remove_partition(2);
        assert!(!net.is_partitioned());
    }

    #[test]
    fn out_of_order_arrival_is_detected_per_direction() {
        let mut net = new_network(2, lossy_link_plan(0));
        assert!(!net.record_arrival(NodeId(0), NodeId(1), 2));
        assert!(net.record_arrival(NodeId(0), NodeId(1), 1));
        assert!(!net.record_arrival(NodeId(1), NodeId(0), 1), "each direction by itself");
    }

    #[test]
    fn each_link_direction_has_its_own_random_stream() {
        let mut keys = KeyGenerator::new(9);
        assert_ne!(keys.link_key(NodeId(0), NodeId(1)), keys.link_key(NodeId(1), NodeId(0)));
        assert_ne!(keys.link_key(NodeId(0), NodeId(1)), keys.key(KeyPurpose::Disk, 1));
    }
}
