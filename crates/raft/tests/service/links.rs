//! Progress on slow and distant links, and followers that return.

use std::time::Duration;

use whitewater_raft::message::{Body, Extension};
use whitewater_raft::service::{Builder, Event, NodeId, Raft};

use crate::cluster::{Cluster, Disk, HEARTBEAT};

fn lag(cluster: &Cluster) -> u64 {
    cluster.node(0).status().last_index - cluster.node(2).status().last_index
}

#[test]
fn distant_followers_keep_up_with_5000_writes_per_second() {
    for latency_ms in [50, 150] {
        let mut cluster = Cluster::new(|builder| builder);
        cluster.links.latency = Duration::from_millis(latency_ms);
        for _ in 0..80 {
            cluster.propose_many(0, 250);
            cluster.run_for(HEARTBEAT / 2);
            assert!(lag(&cluster) < 5 * latency_ms + 64, "{latency_ms} ms: {} behind", lag(&cluster));
        }
    }
}

#[test]
fn catching_up_fills_the_window_and_no_more() {
    let mut cluster = Cluster::new(|builder| builder.entries_in_flight(2_000));
    cluster.stop(2);
    cluster.propose_many(0, 9_000);
    cluster.run_for(5 * HEARTBEAT);
    cluster.links.latency = HEARTBEAT / 2;
    cluster.restart(2);
    assert!(cluster.run_until(1, |cluster| lag(cluster) < 9_000));
    let mut max_in_flight = 0;
    for _ in 0..20 {
        cluster.run_for(HEARTBEAT / 2);
        let progress = cluster.node(0).node().progress(NodeId(2)).unwrap();
        max_in_flight = max_in_flight.max(progress.prev_log_index() - progress.match_index);
    }
    assert_eq!((max_in_flight, lag(&cluster)), (2_000, 0));
}

/// A cluster in which node 2 has missed `bytes`, and each of `compacting` has a snapshot of its own.
fn leave_behind(cluster: &mut Cluster, bytes: usize, compacting: &[u8]) {
    cluster.stop(2);
    cluster.write(0, &vec![1; bytes]).unwrap();
    cluster.run_for_seconds(3);
    for &id in compacting {
        cluster.write(0, b"a").unwrap();
        cluster.call(id, Raft::compact).unwrap();
    }
    cluster.restart(2);
}

/// The chunks that node 2 has been sent, less those that it has reported.
fn chunks_in_flight(cluster: &Cluster) -> u32 {
    let mut sent = 0;
    let mut arrived = 0;
    for envelope in &cluster.sent {
        if let Body::Extension(Extension::Piece { .. }) = envelope.message().body {
            sent += 1;
        } else if let Body::Extension(Extension::PieceReply { .. }) = envelope.message().body {
            arrived += 1;
        }
    }
    sent - arrived
}

#[test]
fn chunks_fill_a_distant_link_up_to_the_limit_in_bytes_and_do_not_queue_on_a_slow_one() {
    for (latency, chunk_time, expected, max_seconds) in
        [(HEARTBEAT, Duration::ZERO, 8, 4), (Duration::ZERO, HEARTBEAT, 2, 11)]
    {
        let mut cluster = Cluster::new(|builder| builder.snapshot_chunk_bytes(100).max_bytes_in_flight(850));
        leave_behind(&mut cluster, 10_000, &[0]);
        cluster.links.latency = latency;
        cluster.links.chunk_time = chunk_time;
        let end = cluster.now + Duration::from_secs(max_seconds);
        let mut max_in_flight = 0;
        while lag(&cluster) > 0 {
            assert!(cluster.now < end, "{latency:?}");
            cluster.run_for(HEARTBEAT / 2);
            max_in_flight = max_in_flight.max(chunks_in_flight(&cluster));
        }
        // The last chunk is answered like an AppendEntries, and none was sent twice.
        assert_eq!((max_in_flight, chunks_in_flight(&cluster)), (expected, 1), "{latency:?}");
    }
}

#[test]
fn quorum_gets_its_snapshot_however_slow_a_chunk_is() {
    let settings: [fn(Builder) -> Builder; 2] = [
        |builder| builder.snapshot_chunk_bytes(100),
        |builder| builder.snapshot_chunk_bytes(100).pre_vote(false),
    ];
    for (configure, is_large) in settings.into_iter().flat_map(|it| [(it, false), (it, true)]) {
        for (bytes, chunk_ms) in [(50, 2_200), (50, 9_000), (450, 1_500), (450, 2_200), (450, 9_000)] {
            let mut cluster = Cluster::new(configure);
            if is_large {
                (3..5).for_each(|id| cluster.start(id, Disk::default()));
                cluster.change(0, &[0, 1, 2], &[3, 4]).unwrap();
                cluster.change(0, &[0, 1, 2, 3, 4], &[]).unwrap();
            }
            leave_behind(&mut cluster, bytes, &[0, 1]);
            if is_large {
                (3..5).for_each(|id| cluster.stop(id))
            } else {
                cluster.stop(1)
            }
            cluster.links.chunk_time = Duration::from_millis(chunk_ms);
            let has_caught_up =
                cluster.run_until(200, |cluster| cluster.node(2).state_machine().0.len() == bytes + 2);
            assert!(has_caught_up, "{bytes} bytes, {chunk_ms} ms, five nodes: {is_large}");
            cluster.run_for_seconds(20);
            let leader = cluster.leaders()[0];
            cluster.write(leader, b"b").unwrap();
            assert_eq!(cluster.node(leader).node().extra_quorum_timeout(), 0);
        }
    }
}

#[test]
fn quorum_gets_its_entries_however_slow_a_message_is() {
    let settings: [fn(Builder) -> Builder; 2] =
        [|builder| builder.max_message_bytes(200), |builder| builder.max_message_bytes(200).pre_vote(false)];
    for (position, configure) in settings.into_iter().enumerate() {
        for (down, message_ms) in
            [1..2, 3..5].into_iter().flat_map(|down| [1_500, 2_200, 9_000].map(|ms| (down.clone(), ms)))
        {
            let mut cluster = Cluster::new(configure);
            if down.start == 3 {
                for id in down.clone() {
                    cluster.start(id, Disk::default());
                }
                cluster.change(0, &[0, 1, 2], &[3, 4]).unwrap();
                cluster.change(0, &[0, 1, 2, 3, 4], &[]).unwrap();
            }
            for id in down.clone() {
                cluster.stop(id);
            }
            cluster.links.commands_time.insert(2, Duration::from_millis(message_ms));
            for _ in 0..8 {
                cluster.call(0, |node, now| node.propose(now, vec![1; 150])).unwrap();
            }
            let has_applied_all =
                cluster.run_until(400, |cluster| cluster.node(2).state_machine().0.len() == 8 * 150);
            assert!(has_applied_all, "settings {position}, {down:?} down, {message_ms} ms");
        }
    }
}

#[test]
fn partial_snapshot_is_deleted_once_the_log_has_overtaken_it() {
    let mut cluster = Cluster::new(|builder| builder.snapshot_chunk_bytes(100));
    leave_behind(&mut cluster, 1_000, &[0]);
    cluster.links.chunk_time = HEARTBEAT;
    assert!(cluster.run_until(1, |cluster| !cluster.disks[&2].content().files.is_empty()));
    cluster.stop(0);
    cluster.run_for_seconds(10);
    assert_eq!(cluster.node(2).state_machine().0.len(), 1_001);
    assert!(cluster.disks[&2].content().files.is_empty());
}

#[test]
fn silent_follower_needs_a_snapshot_only_beyond_one_window() {
    for (seconds_before, missed, needs_snapshot) in [(0, 20, false), (5, 20, false), (5, 150, true)] {
        let mut cluster = Cluster::new(|builder| builder.snapshot_every(100).entries_in_flight(50));
        cluster.propose_many(0, 85);
        cluster.stop(2);
        cluster.run_for_seconds(seconds_before);
        cluster.propose_many(0, missed);
        cluster.run_for_seconds(5);
        cluster.links.chunk_time = Duration::from_secs(1_000);
        cluster.restart(2);
        assert_eq!(cluster.run_until(2, |cluster| lag(cluster) == 0), !needs_snapshot, "{missed} missed");
        assert!(cluster.events.contains(&(0, Event::SnapshotStored(100))));
    }
}

/// Returns true if a read is answered without any time passing.
fn reads_at_once(cluster: &mut Cluster) -> bool {
    cluster.call(0, Raft::read).is_ok_and(|read| matches!(cluster.outcomes.get(&(0, read)), Some(Ok(()))))
}

#[test]
fn lease_is_renewed_over_any_round_trip_that_it_outlasts() {
    for (latency_ms, writes) in [50, 100, 250, 350].into_iter().flat_map(|ms| [(ms, 0), (ms, 64)]) {
        let mut cluster = Cluster::new(|builder| builder.lease_reads(5));
        cluster.links.latency = Duration::from_millis(latency_ms);
        for step in 0..60 {
            cluster.propose_many(0, writes);
            cluster.run_for(HEARTBEAT / 2);
            assert!(reads_at_once(&mut cluster), "{latency_ms} ms, {writes} writes, step {step}");
        }
        // The replies in flight renew the lease only from the times at which their rounds were sent.
        cluster.cut(0, &[1, 2]);
        cluster.run_for(Duration::from_millis(1_000 - latency_ms));
        assert!(!reads_at_once(&mut cluster), "{latency_ms} ms");
    }
}
