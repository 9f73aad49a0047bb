//! A loss delays data for a few heartbeats, whatever its size, and whatever the link did before.

use whitewater_raft::service::{Envelope, NodeId, Raft};

use crate::cluster::{Cluster, HEARTBEAT};
use crate::overtaking::{data_bytes, next_random};

/// The link from the leader to node 2, which the quorum needs.
struct Link {
    cluster: Cluster,
    /// The messages with entries that are in flight, and the steps that are left until each arrives.
    delayed: Vec<(usize, Envelope<Vec<u8>>)>,
    losses_left: usize,
}

impl Link {
    fn new() -> Self {
        let mut cluster = Cluster::new(|builder| builder);
        cluster.stop(1);
        cluster.cut(2, &[0]);
        cluster.sent.clear();
        Self { cluster, delayed: Vec::new(), losses_left: 0 }
    }

    /// Lets half a heartbeat pass. New entries take `delay` steps, and all other messages overtake them.
    fn step(&mut self, delay: usize) {
        self.cluster.run_for(HEARTBEAT / 2);
        for (steps_left, _) in &mut self.delayed {
            *steps_left -= 1;
        }
        for (_, envelope) in self.delayed.extract_if(.., |(steps_left, _)| *steps_left == 0) {
            self.cluster.deliver(envelope);
        }
        self.cluster.settle();
        while !self.cluster.sent.is_empty() {
            let envelope = self.cluster.sent.remove(0);
            let has_data = envelope.to() == NodeId(2) && data_bytes(&envelope) > 0;
            // The other links are not cut, so the cluster has delivered their messages.
            if ![envelope.from(), envelope.to()].contains(&NodeId(2)) {
                continue;
            }
            if has_data && self.losses_left > 0 {
                self.losses_left -= 1;
            } else if has_data && delay > 0 {
                self.delayed.push((delay, envelope));
            } else {
                self.cluster.deliver(envelope);
                self.cluster.settle();
            }
        }
    }

    /// Returns the number of heartbeats until the write is committed.
    fn write(&mut self, bytes: usize, delay: usize) -> usize {
        self.cluster.call(0, |node, now| node.propose(now, vec![1; bytes])).unwrap();
        let steps = (1..2_000).find(|_| {
            self.step(delay);
            self.cluster.node(0).status().uncommitted_bytes == 0
        });
        steps.unwrap_or(usize::MAX).div_ceil(2)
    }
}

const SIZES: [usize; 4] = [10, 200, 20_000, 900_000];

#[test]
fn each_of_a_few_losses_costs_one_heartbeat_whatever_came_before() {
    for seed in 0..300 {
        let mut random = seed;
        let mut below = |limit: usize| next_random(&mut random) % limit;
        let mut link = Link::new();
        for _ in 0..below(6) {
            link.losses_left = [0, 0, 1, 6][below(4)];
            link.write(SIZES[below(3)], [0, 0, 3, 15, 60][below(5)]);
        }
        // Half a minute is enough to forget a slow link, also for a leader that is too busy to need heartbeats.
        for _ in 0..600 {
            link.cluster.propose_many(0, seed as usize % 2);
            link.step(0);
        }
        let losses = 1 + below(3);
        link.losses_left = losses;
        let heartbeats = link.write(SIZES[below(4)], 0);
        assert!(heartbeats <= losses + 1, "seed {seed}: {losses} losses took {heartbeats} heartbeats");
    }
}

#[test]
fn copies_back_off_to_a_limit_and_the_next_loss_is_repaired_at_once() {
    for (losses, expected) in [(3, 3), (4, 5), (5, 9), (7, 33), (9, 97)] {
        let mut link = Link::new();
        link.losses_left = losses;
        assert_eq!(link.write(20_000, 0), expected, "{losses} losses");
        link.losses_left = 1;
        assert!(link.write(20_000, 0) <= 2, "after {losses} losses");
    }
}

#[test]
fn link_that_was_slow_once_carries_many_messages_again_although_heartbeats_still_overtake_them() {
    for delay in [1, 2, 3, 5] {
        let mut link = Link::new();
        link.write(200, 20);
        for _ in 0..600 {
            link.cluster.propose_many(0, 100);
            link.step(delay);
        }
        let status = link.cluster.node(0).status();
        let lag = status.last_index - status.commit_index;
        assert!(lag <= 100 * (2 * delay as u64 + 2), "{lag} entries wait with a delay of {delay}");
    }
}

#[test]
fn lost_chunks_do_not_lengthen_the_wait_for_later_ones() {
    let mut cluster = Cluster::new(|builder| builder.snapshot_chunk_bytes(100));
    cluster.cut(2, &[0, 1]);
    cluster.write(0, &[1; 10_000]).unwrap();
    cluster.run_for_seconds(3);
    cluster.call(0, Raft::compact).unwrap();
    cluster.sent.clear();
    let mut link = Link { cluster, delayed: Vec::new(), losses_left: 0 };
    // A chunk takes a step, so the heartbeat behind a copy overtakes it. Each period of 20 steps loses one.
    for step in 0..200 {
        if step % 20 == 0 {
            link.losses_left = 1;
        }
        link.step(1);
    }
    assert_eq!(link.cluster.node(2).state_machine().0.len(), 10_000);
}
