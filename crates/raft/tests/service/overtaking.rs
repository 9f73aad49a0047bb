//! A slow link that loses nothing carries data at most three times, in whatever order it serves its messages.

use whitewater_raft::message::{Body, Extension};
use whitewater_raft::service::{Builder, Envelope, NodeId, Payload, Raft};

use crate::cluster::{Cluster, HEARTBEAT};

const MESSAGE_BYTES: usize = 800;
const DATA_BYTES: usize = 40 * MESSAGE_BYTES;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Order {
    OldestFirst,
    /// Messages without data have a connection of their own.
    TwoLanes,
    /// All messages share the rate, as with one request for each.
    Shared,
    Random,
}

#[derive(Clone, Copy, Debug)]
enum Data {
    /// Commands of up to this size.
    Entries(usize),
    Snapshot,
}

pub(crate) fn next_random(state: &mut u64) -> usize {
    *state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
    (*state >> 33) as usize
}

pub(crate) fn data_bytes(envelope: &Envelope<Vec<u8>>) -> usize {
    let command_bytes =
        |payload: &Payload<Vec<u8>>| if let Payload::Command(bytes) = payload { bytes.len() } else { 0 };
    match envelope.message().body {
        Body::AppendEntries { entries, .. } => {
            entries.iter().flat_map(|entry| &entry.command).map(command_bytes).sum()
        }
        Body::InstallSnapshot(_) | Body::Extension(Extension::Piece { .. }) => MESSAGE_BYTES,
        Body::RequestVote { .. }
        | Body::RequestVoteReply { .. }
        | Body::AppendEntriesReply(_)
        | Body::Extension(_) => 0,
    }
}

/// The link from the leader to node 2. Each message has the bytes that are left of it.
struct Link {
    order: Order,
    random: u64,
    waiting: Vec<(usize, Envelope<Vec<u8>>)>,
}

impl Link {
    /// Transmits `budget` bytes, and returns the messages that have arrived.
    fn transmit(&mut self, mut budget: usize) -> Vec<Envelope<Vec<u8>>> {
        let mut arrived = Vec::new();
        loop {
            let first_with_data = self.waiting.iter().position(|(left, _)| *left > 0);
            let passable =
                first_with_data.filter(|_| self.order == Order::OldestFirst).unwrap_or(self.waiting.len());
            arrived.extend(
                self.waiting.extract_if(..passable, |(left, _)| *left == 0).map(|(_, envelope)| envelope),
            );
            if budget == 0 || self.waiting.is_empty() {
                return arrived;
            }
            let position = match self.order {
                Order::OldestFirst | Order::TwoLanes => 0,
                Order::Shared => self.waiting.len() - 1 - (budget - 1) % self.waiting.len(),
                Order::Random => next_random(&mut self.random) % self.waiting.len(),
            };
            self.waiting[position].0 -= 1;
            budget -= 1;
        }
    }
}

/// Lets node 2 catch up. The link carries its first `fast_bytes` four times as fast. Returns the bytes that it was sent, and the time, both in percent of the min.
fn catch_up(
    data: Data,
    order: Order,
    steps_per_message: usize,
    fast_bytes: usize,
    mut random: u64,
) -> (usize, usize) {
    let mut cluster = Cluster::new(|builder: Builder| {
        builder.max_message_bytes(MESSAGE_BYTES as u64).max_bytes_in_flight(4 * MESSAGE_BYTES as u64)
    });
    cluster.cut(2, &[0, 1]);
    let max_command_bytes = if let Data::Entries(bytes) = data { bytes } else { 500 };
    while cluster.node(0).state_machine().0.len() < DATA_BYTES {
        let command = vec![1; 1 + next_random(&mut random) % max_command_bytes];
        cluster.call(0, |node, now| node.propose(now, command)).unwrap();
    }
    cluster.run_for_seconds(3);
    if matches!(data, Data::Snapshot) {
        cluster.call(0, Raft::compact).unwrap();
    }
    cluster.sent.clear();
    let mut link = Link { order, random, waiting: Vec::new() };
    let mut sent_bytes = 0;
    let min_steps = DATA_BYTES / MESSAGE_BYTES * steps_per_message;
    for step in 0..4 * min_steps {
        cluster.run_for(HEARTBEAT / 2);
        for envelope in std::mem::take(&mut cluster.sent) {
            if envelope.to() == NodeId(2) {
                sent_bytes += data_bytes(&envelope);
                link.waiting.push((data_bytes(&envelope), envelope));
            } else if envelope.from() == NodeId(2) {
                cluster.deliver(envelope);
            }
        }
        let rate = MESSAGE_BYTES / steps_per_message;
        for envelope in link.transmit(if 4 * rate * step < fast_bytes { 4 * rate } else { rate }) {
            cluster.deliver(envelope);
        }
        if cluster.node(2).state_machine().0.len() >= DATA_BYTES {
            return ((100 * sent_bytes).div_ceil(DATA_BYTES), (100 * step).div_ceil(min_steps));
        }
    }
    (usize::MAX, usize::MAX)
}

#[test]
fn slow_link_carries_data_at_most_three_times_in_any_order() {
    let mut failures = Vec::new();
    for data in [Data::Entries(100), Data::Entries(300), Data::Entries(780), Data::Snapshot] {
        for order in [Order::OldestFirst, Order::TwoLanes, Order::Shared, Order::Random] {
            for (seed, steps_per_message) in (1..).zip([4, 10, 16, 50]) {
                let (bytes, time) = catch_up(data, order, steps_per_message, 0, seed);
                // Only copies can show that heartbeats overtake the data.
                let (max_bytes, max_time) = if order == Order::OldestFirst { (125, 200) } else { (300, 300) };
                if bytes > max_bytes || time > max_time {
                    failures.push(format!(
                        "{data:?}, {order:?}, {steps_per_message}: {bytes}% of the bytes, {time}% of the time"
                    ));
                }
            }
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn chunks_do_not_pile_up_on_a_link_that_becomes_slow() {
    let mut failures = Vec::new();
    for order in [Order::OldestFirst, Order::TwoLanes, Order::Shared, Order::Random] {
        for (seed, steps_per_message) in (1..).zip([4, 10, 16, 50]) {
            let (bytes, time) = catch_up(Data::Snapshot, order, steps_per_message, DATA_BYTES / 5, seed);
            if bytes > 350 || time > 350 {
                failures.push(format!(
                    "{order:?}, {steps_per_message}: {bytes}% of the bytes, {time}% of the time"
                ));
            }
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}
