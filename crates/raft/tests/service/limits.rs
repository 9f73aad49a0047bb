//! The limits in bytes, and backpressure.

use whitewater_raft::Body;
use whitewater_raft::service::{Envelope, Error, Payload};

use crate::cluster::{Cluster, HEARTBEAT};

/// With 16 bytes for its entry, a command counts as 100.
const COMMAND: [u8; 84] = [7; 84];

/// Proposes commands until the leader is overloaded, and returns how many it accepted.
fn fill(cluster: &mut Cluster) -> usize {
    let results = (0..1_000).map(|_| cluster.call(0, |node, now| node.propose(now, COMMAND.to_vec())));
    let (count, error) =
        results.enumerate().find_map(|(count, result)| Some((count, result.err()?))).unwrap();
    assert!(matches!(error, Error::Overloaded) && !error.is_fatal(), "{error}");
    count
}

#[test]
fn messages_stay_within_their_limit() {
    let mut cluster = Cluster::new(|builder| builder.max_message_bytes(350));
    cluster.stop(1);
    (0..20).for_each(|_| cluster.write(0, &COMMAND).unwrap());
    cluster.restart(1);
    cluster.run_for_seconds(1);
    let command_counts = cluster.sent.iter().map(|sent| {
        let Body::AppendEntries { entries, .. } = sent.message().body else { return 0 };
        entries.iter().filter(|entry| matches!(entry.command, Some(Payload::Command(_)))).count()
    });
    assert_eq!(command_counts.max(), Some(3));
    assert_eq!(cluster.node(1).state_machine().0.len(), 20 * COMMAND.len());

    cluster.write(0, &[0; 334]).unwrap();
    let error = cluster.write(0, &[0; 335]).unwrap_err().to_string();
    assert_eq!(
        error,
        "the command has 335 bytes; with 16 bytes of overhead, that exceeds max_message_bytes (350)"
    );
}

#[test]
fn leader_refuses_proposals_until_enough_are_committed() {
    let mut cluster = Cluster::new(|builder| builder.max_uncommitted_bytes(1_000));
    cluster.cut(0, &[1, 2]);
    assert_eq!((fill(&mut cluster), cluster.node(0).status().uncommitted_bytes), (10, 1_000));
    cluster.heal();
    cluster.run_for(2 * HEARTBEAT);
    cluster.write(0, &COMMAND).unwrap();
}

#[test]
fn log_stays_within_its_limit_in_bytes() {
    let mut cluster = Cluster::new(|builder| builder.max_log_bytes(2_000));
    for _ in 0..100 {
        cluster.write(0, &COMMAND).unwrap();
        assert!((0..3).all(|id| cluster.node(id).status().log_bytes <= 1_200));
    }
}

#[test]
fn leader_refuses_proposals_while_its_log_is_full() {
    let mut cluster = Cluster::new(|builder| builder.max_log_bytes(2_000));
    cluster.slow_nodes.insert(0);
    fill(&mut cluster);
    cluster.run_for_seconds(10);
    assert!((2_000..2_100).contains(&cluster.node(0).status().log_bytes) && cluster.leaders() == [0]);
    cluster.release_tasks();
    cluster.write(0, &COMMAND).unwrap();
}

#[test]
fn follower_with_a_full_log_waits_for_its_snapshot_without_an_election() {
    let mut cluster =
        Cluster::new(|builder| builder.max_log_bytes(2_000).max_message_bytes(200).pre_vote(false));
    cluster.slow_nodes.insert(1);
    (0..100).for_each(|_| cluster.write(0, &COMMAND).unwrap());
    assert!(cluster.node(1).status().log_bytes <= 2_200 && cluster.node(1).status().term == 1);
    cluster.release_tasks();
    cluster.run_for_seconds(1);
    assert_eq!(cluster.node(1).state_machine().0.len(), 100 * COMMAND.len());
}

#[test]
fn follower_catches_up_although_one_message_fills_its_log() {
    let mut cluster = Cluster::new(|builder| builder.max_log_bytes(3_000).max_retained_bytes(1 << 20));
    cluster.cut(2, &[0, 1]);
    for _ in 0..640 {
        cluster.call(0, |node, now| node.propose(now, COMMAND.to_vec())).unwrap();
    }
    cluster.heal();
    // Each of the ten messages starts a snapshot, during which the follower drops the next.
    for _ in 0..30 {
        cluster.slow_nodes.insert(2);
        cluster.run_for(HEARTBEAT);
        cluster.release_tasks();
    }
    assert_eq!(cluster.node(2).state_machine().0.len(), 640 * COMMAND.len());
}

#[test]
fn proposals_before_one_poll_share_messages_up_to_the_limit() {
    let mut cluster = Cluster::new(|builder| builder.entries_per_message(20));
    cluster.write(0, b"a").unwrap();
    cluster.sent.clear();
    cluster
        .call(0, |node, now| (0..40).try_for_each(|_| node.propose(now, b"b".to_vec()).map(drop)))
        .unwrap();
    cluster.run_for_seconds(1);
    let entry_count = |envelope: &Envelope<_>| {
        let Body::AppendEntries { entries, .. } = envelope.message().body else { return None };
        (envelope.to().0 == 1 && !entries.is_empty()).then_some(entries.len())
    };
    let entry_counts = Vec::from_iter(cluster.sent.iter().filter_map(entry_count));
    assert!(
        entry_counts.len() <= 3 && entry_counts.iter().all(|count| (2..=20).contains(count)),
        "{entry_counts:?}"
    );
    assert_eq!(cluster.node(1).state_machine().0.len(), 41);
}
