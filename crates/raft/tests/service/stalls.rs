//! A follower catches up once its link works, whatever the link did before.

use whitewater_raft::service::{Builder, NodeId, Raft};

use crate::cluster::{Cluster, HEARTBEAT};
use crate::overtaking::{data_bytes, next_random};

/// Sends node 2 a snapshot over a link that loses, delays and duplicates messages. The leader stays, because a new one
/// would forget the transfer. Returns true if node 2 catches up afterwards.
fn catches_up(mut random: u64) -> bool {
    let mut cluster =
        Cluster::new(|builder: Builder| builder.snapshot_chunk_bytes(100).max_retained_bytes(100));
    let mut below = |limit: usize| next_random(&mut random) % limit;
    cluster.cut(2, &[0, 1]);
    cluster.write(0, &[1; 600]).unwrap();
    cluster.run_for_seconds(3);
    cluster.call(0, Raft::compact).unwrap();
    cluster.sent.clear();
    let mut in_flight = Vec::new();
    for step in 0..20 + below(100) {
        cluster.run_for(HEARTBEAT / 2);
        for envelope in std::mem::take(&mut cluster.sent) {
            if [envelope.from(), envelope.to()].contains(&NodeId(2)) {
                for _ in 0..[0, 1, 1, 1, 2][below(5)] {
                    in_flight.push((step + [0, below(4), below(20)][below(3)], envelope.clone()));
                }
            }
        }
        for (_, envelope) in in_flight.extract_if(.., |(arrival, _)| *arrival <= step) {
            cluster.deliver(envelope);
        }
        match below(40) {
            0 => cluster.restart(2),
            1 | 2 => {
                cluster.propose_many(0, 20);
                cluster.call(0, Raft::compact).unwrap();
            }
            _ => {}
        }
    }
    cluster.heal();
    cluster.run_until(60, |cluster| cluster.node(2).state_machine().0 == cluster.node(0).state_machine().0)
}

#[test]
fn snapshot_transfer_never_stalls() {
    let stalled_seeds = Vec::from_iter((0..1000).filter(|seed| !catches_up(*seed)));
    assert!(stalled_seeds.is_empty(), "{stalled_seeds:?}");
}

#[test]
fn lost_small_entry_is_resent_without_backoff() {
    let mut cluster = Cluster::new(|builder| builder);
    cluster.cut(2, &[0, 1]);
    cluster.sent.clear();
    cluster.propose_many(0, 1);
    let last_index = cluster.node(0).status().last_index;
    // Heartbeats and replies arrive, but the entry never does.
    for _ in 0..200 {
        cluster.run_for(HEARTBEAT / 2);
        for envelope in std::mem::take(&mut cluster.sent) {
            if [envelope.from(), envelope.to()].contains(&NodeId(2)) && data_bytes(&envelope) == 0 {
                cluster.deliver(envelope);
            }
        }
    }
    assert!(cluster.node(2).status().last_index < last_index);
    cluster.heal();
    cluster.run_for(4 * HEARTBEAT);
    assert_eq!(cluster.node(2).status().last_index, last_index);
}
