//! Other clusters, and lost or outdated storage.

use std::time::Duration;

use whitewater_raft::message::{Body, Extension};
use whitewater_raft::service::rules::ServiceRules;
use whitewater_raft::service::{
    Builder, ClusterId, Error, Event, HardState, MemoryStorage, NodeId, Role, Storage, Update,
};

use crate::cluster::{Bytes, Cluster, Disk, HEARTBEAT, ids};

fn other_cluster() -> Cluster {
    let mut cluster = Cluster::empty(|builder| builder);
    cluster.last_random = 1_000;
    cluster.found()
}

#[test]
fn empty_nodes_never_found_a_cluster_by_themselves() {
    let mut cluster = Cluster::empty(|builder| builder);
    (0..3).for_each(|id| cluster.start(id, Disk::default()));
    cluster.run_for_seconds(30);
    assert!(cluster.sent.is_empty() && cluster.leaders().is_empty() && cluster.node(0).status().is_empty);
}

#[test]
fn empty_voter_stops_and_can_be_removed_and_added_again() {
    let mut cluster = Cluster::new(|builder| builder);
    cluster.write(0, b"a").unwrap();
    cluster.start(1, Disk::default());
    cluster.run_for(2 * HEARTBEAT);
    assert!(matches!(cluster.stopped[&1], Error::EmptyStorage { reported_by: NodeId(0) }));
    assert!(cluster.events.contains(&(0, Event::PeerLostState(NodeId(1)))));
    assert!(cluster.node(0).status().followers[0].has_lost_state);

    cluster.change(0, &[0, 2], &[]).unwrap();
    cluster.restart(1);
    cluster.change(0, &[0, 2], &[1]).unwrap();
    cluster.change(0, &[0, 1, 2], &[]).unwrap();
    assert_eq!(cluster.node(1).state_machine().0, b"a");
    assert!(cluster.node(0).status().followers[0].is_reachable);
}

#[test]
fn empty_voter_does_not_elect_a_node_that_lacks_a_write() {
    let mut cluster = Cluster::new(|builder| builder);
    cluster.cut(2, &[0]);
    cluster.write(0, b"a").unwrap();
    cluster.stop(0);
    cluster.start(1, Disk::default());
    cluster.run_for_seconds(10);
    assert!(cluster.leaders().is_empty());
    assert!(cluster.events.contains(&(1, Event::ListedAsVoter(NodeId(2)))));
    cluster.heal();
    cluster.restart(0);
    cluster.run_for_seconds(10);
    assert!(matches!(cluster.stopped[&1], Error::EmptyStorage { reported_by: NodeId(0) }));
}

#[test]
fn removed_node_that_knows_no_current_member_does_not_stop_an_empty_one() {
    let mut cluster = Cluster::new(|builder| builder);
    cluster.cut(2, &[0]);
    cluster.start(3, Disk::default());
    cluster.change(0, &[0, 1], &[3]).unwrap();
    cluster.change(0, &[3], &[]).unwrap();
    cluster.stop(0);
    cluster.start(1, Disk::default());
    cluster.run_for_seconds(30);
    let warnings = cluster.events.iter().filter(|event| **event == (1, Event::ListedAsVoter(NodeId(2))));
    assert_eq!((warnings.count(), cluster.stopped.len()), (1, 0));
    cluster.change(3, &[3], &[1]).unwrap();
    cluster.change(3, &[1, 3], &[]).unwrap();
}

#[test]
fn empty_learner_is_admitted_again() {
    let mut cluster = Cluster::new(|builder| builder);
    cluster.change(0, &[0, 1], &[2]).unwrap();
    cluster.write(0, b"a").unwrap();
    cluster.start(2, Disk::default());
    cluster.run_for_seconds(1);
    assert_eq!(cluster.node(2).state_machine().0, b"a");
}

#[test]
fn outdated_candidate_does_not_stop_a_node_that_was_removed_properly() {
    let mut cluster = Cluster::new(|builder| builder);
    cluster.start(3, Disk::default());
    cluster.change(0, &[0, 1, 2], &[3]).unwrap();
    cluster.change(0, &[0, 1, 2, 3], &[]).unwrap();
    cluster.cut(2, &[0, 3]);
    cluster.change(0, &[0, 2, 3], &[]).unwrap();
    cluster.start(1, Disk::default());
    cluster.run_for_seconds(30);
    assert!(
        cluster.stopped.is_empty() && cluster.sent.iter().rev().take(200).any(|sent| sent.to() == NodeId(1))
    );
}

/// Replaces nodes 0 and 1 while node 2 is cut off, and returns the leaders once only those three can talk.
fn leaders_among_readmitted_nodes(configure: fn(Builder) -> Builder) -> Vec<u8> {
    let mut cluster = Cluster::new(configure);
    cluster.start(3, Disk::default());
    cluster.cut(2, &[0, 1, 3]);
    cluster.change(0, &[0, 1, 2], &[3]).unwrap();
    cluster.change(0, &[3], &[]).unwrap();
    cluster.run_for_seconds(5);
    // Node 2 uses up terms, so that the others cannot ignore it for its term.
    cluster.run_for_seconds(20);
    cluster.start(0, Disk::default());
    cluster.cut(3, &[0]);
    cluster.change(3, &[3], &[0]).unwrap();
    // Let node 0 be admitted, but receive no entry.
    for _ in 0..3 {
        cluster.deliver(cluster.sent.iter().rfind(|sent| sent.to() == NodeId(0)).unwrap().clone());
        cluster.call(0, |_, _| ());
        let request = cluster.sent.iter().rfind(|sent| sent.from() == NodeId(0)).unwrap().clone();
        if cluster.node(0).status().is_empty {
            cluster.deliver(request);
            cluster.call(3, |_, _| ());
        } else {
            break;
        }
    }
    assert_eq!((cluster.node(0).status().is_empty, cluster.node(0).status().last_index), (false, 0));
    cluster.heal();
    cluster.cut(3, &[0, 1, 2]);
    cluster.stop(1);
    cluster.run_for_seconds(10);
    cluster.leaders()
}

#[test]
fn readmitted_node_does_not_vote_in_its_predecessors_configuration() {
    assert_eq!(leaders_among_readmitted_nodes(|builder| builder.pre_vote(false)), [3]);
    let with_planted_bug = |builder: Builder| {
        let mut rules = ServiceRules::CORRECT;
        rules.node.may_vote_for = |_, _| true;
        builder.pre_vote(false).rules(rules)
    };
    assert_eq!(leaders_among_readmitted_nodes(with_planted_bug), [2, 3]);
}

#[test]
fn new_node_is_elected_by_a_voter_that_missed_the_term_of_its_admission() {
    let mut cluster = Cluster::new(|builder| builder.pre_vote(true));
    cluster.cut(2, &[0, 1, 3]);
    cluster.restart(0);
    cluster.run_for_seconds(10);
    let leader = cluster.leaders()[0];
    cluster.start(3, Disk::default());
    cluster.change(leader, &[0, 1, 2], &[3]).unwrap();
    cluster.change(leader, &[leader, 2, 3], &[]).unwrap();
    (0..2).for_each(|id| cluster.stop(id));
    cluster.heal();
    cluster.run_for_seconds(10);
    assert_eq!(cluster.leaders(), [3]);
}

#[test]
fn delayed_messages_stop_no_node() {
    let mut cluster = Cluster::new(|builder| builder);
    cluster.change(0, &[0, 2], &[]).unwrap();
    cluster.start(1, Disk::default());
    cluster.change(0, &[0, 2], &[1]).unwrap();
    cluster.change(0, &[0, 1, 2], &[]).unwrap();
    for _ in 0..6 {
        cluster.restart(2);
        cluster.write(0, b"a").unwrap();
    }
    cluster.sent.clone().into_iter().rev().for_each(|envelope| cluster.deliver(envelope));
    cluster.write(0, b"b").unwrap();
    assert!(cluster.stopped.is_empty(), "{:?}", cluster.stopped);
    assert_eq!(cluster.node(1).state_machine().0, b"aaaaaab");
}

#[test]
fn backup_stops_for_good_even_after_it_has_written_more_than_it_lost() {
    let mut cluster = Cluster::new(|builder| builder.pre_vote(false));
    let backup = cluster.disks[&1].backup();
    cluster.write(0, b"a").unwrap();
    cluster.cut(1, &[0, 2]);
    for _ in 0..3 {
        cluster.start(1, backup.clone());
        cluster.run_for_seconds(10);
    }
    cluster.heal();
    cluster.run_for_seconds(1);
    assert!(matches!(cluster.stopped[&1], Error::OutdatedStorage { .. }));
    assert_eq!(cluster.leaders(), [0]);
    assert!(matches!(cluster.try_start(1, backup), Err(Error::OutdatedStorage { .. })));
}

#[test]
fn follower_recognises_a_backup_after_all_nodes_have_restarted() {
    let mut cluster = Cluster::new(|builder| builder);
    let backup = cluster.disks[&1].backup();
    cluster.write(0, b"a").unwrap();
    cluster.run_for_seconds(3);
    cluster.stop(0);
    cluster.restart(2);
    cluster.start(1, backup);
    cluster.run_for_seconds(5);
    assert!(matches!(cluster.stopped[&1], Error::OutdatedStorage { reported_by: NodeId(2) }));
}

#[test]
fn backup_stops_when_a_message_of_its_lost_past_arrives_late() {
    let mut cluster = Cluster::new(|builder| builder.pre_vote(false));
    let backup = cluster.disks[&1].backup();
    cluster.cut(1, &[0, 2]);
    cluster.run_for_seconds(3);
    let late_message =
        cluster.sent.iter().rfind(|sent| (sent.from().0, sent.to().0) == (1, 0)).unwrap().clone();
    cluster.start(1, backup);
    cluster.heal();
    cluster.write(0, b"a").unwrap();
    assert!(cluster.stopped.is_empty());
    cluster.deliver(late_message);
    cluster.run_for(HEARTBEAT);
    assert!(matches!(cluster.stopped[&1], Error::OutdatedStorage { .. }));
}

#[test]
fn idle_cluster_stops_writing() {
    let mut cluster = Cluster::new(|builder| builder);
    let sync_counts = |cluster: &Cluster| [0, 1, 2].map(|id| cluster.disks[&id].content().sync_count);
    cluster.run_for_seconds(5);
    let counts = sync_counts(&cluster);
    cluster.run_for_seconds(30);
    assert_eq!(sync_counts(&cluster), counts);
}

#[test]
fn messages_of_another_cluster_change_nothing() {
    let (mut cluster, mut other) = (Cluster::new(|builder| builder), other_cluster());
    other.write(0, b"foreign").unwrap();
    let foreign = other.sent.iter().rfind(|sent| sent.to() == NodeId(1)).unwrap();
    for _ in 0..10 {
        let result = cluster.call(1, |node, now| node.receive(now, foreign.clone()));
        assert!(matches!(result, Err(Error::WrongCluster { from: NodeId(0) })));
        cluster.run_for_seconds(1);
    }
    assert!(cluster.stopped.is_empty() && cluster.node(1).state_machine().0.is_empty());
}

#[test]
fn storage_of_another_cluster_stops_the_node() {
    let (mut cluster, foreign_disk) = (Cluster::new(|builder| builder), other_cluster().disks[&1].clone());
    cluster.start(1, foreign_disk.clone());
    cluster.run_for_seconds(5);
    assert!(matches!(cluster.stopped[&1], Error::WrongStorage(_)) && cluster.stopped.len() == 1);

    let builder = Builder::member(NodeId(1), 0).cluster(cluster.node(0).cluster().unwrap());
    assert!(matches!(
        builder.start(Duration::ZERO, foreign_disk, Bytes::default()),
        Err(Error::WrongStorage(_))
    ));
}

#[test]
fn storage_that_drops_metadata_is_refused() {
    let (mut cluster, disk) = (Cluster::empty(|builder| builder), Disk::default());
    disk.content().load_fault = Some(|saved| saved.metadata.clear());
    cluster.start(0, disk.clone());
    let expected = "the storage failed: `load` must return the last `Update::metadata` as `Saved::metadata`";
    cluster.run_for_seconds(4);
    cluster.step(0, |node, now| node.bootstrap(now, ids(&[0])));
    assert_eq!(cluster.stopped[&0].to_string(), expected);
    assert_eq!(cluster.try_start(0, disk).unwrap_err().to_string(), expected);
}

#[test]
fn storage_that_keeps_the_metadata_but_not_the_state_is_refused() {
    let mut cluster = Cluster::new(|builder| builder);
    b"ab".iter().for_each(|byte| cluster.write(0, &[*byte]).unwrap());
    let mut start_with = |fault| {
        let disk = cluster.disks[&0].backup();
        disk.content().load_fault = Some(fault);
        cluster.try_start(0, disk).unwrap_err().to_string()
    };
    assert!(
        start_with(|saved| saved.entries.truncate(saved.entries.len() - 2)).contains("the log ends at index")
    );
    assert!(start_with(|saved| saved.hard_state.voted_for = None).contains("the vote of term 1"));
    assert!(start_with(|saved| saved.hard_state.current_term += 1).contains("the term is 2, not 1"));
}

#[test]
fn cluster_without_identity_is_upgraded_and_named_node_by_node() {
    let mut cluster = Cluster::empty(|builder| builder);
    for id in 0..3 {
        cluster.start(id, Disk::without_metadata(id, &[0, 1, 2]));
        cluster.call(id, |node, now| node.bootstrap(now, ids(&[0, 1, 2]))).unwrap();
    }
    cluster.run_for_seconds(5);
    cluster.write(cluster.leaders()[0], b"a").unwrap();
    cluster.configure = |builder| builder.cluster(ClusterId::from(7));
    for id in 0..2 {
        cluster.restart(id);
        cluster.run_for_seconds(10);
    }
    cluster.restart(2);
    cluster.write(cluster.leaders()[0], b"b").unwrap();
    assert!(cluster.stopped.is_empty() && cluster.node(2).state_machine().0 == b"ab");
    assert_eq!(cluster.node(0).cluster(), Some(ClusterId::from(7)));
}

#[test]
fn forced_cluster_keeps_the_state_and_shuts_out_the_old_nodes() {
    let mut cluster = Cluster::new(|builder| builder.snapshot_every(4));
    b"abcde".iter().for_each(|byte| cluster.write(0, &[*byte]).unwrap());
    (0..3).for_each(|id| cluster.stop(id));
    assert!(Builder::member(NodeId(1), 99).force_new_cluster(Disk::default()).is_err());
    let for_other_cluster = Builder::member(NodeId(1), 99).cluster(ClusterId::from(7));
    assert!(matches!(
        for_other_cluster.force_new_cluster(cluster.disks[&1].clone()),
        Err(Error::WrongStorage(_))
    ));
    let new_id = Builder::member(NodeId(1), 99).force_new_cluster(cluster.disks[&1].clone()).unwrap();
    (1..3).for_each(|id| cluster.restart(id));
    cluster.run_for_seconds(5);
    cluster.change(1, &[1], &[2]).unwrap();
    cluster.run_for_seconds(5);
    assert!(matches!(cluster.stopped[&2], Error::WrongStorage(_)));
    cluster.start(2, Disk::default());
    cluster.run_for_seconds(1);
    assert_eq!(
        (cluster.node(2).cluster(), &cluster.node(2).state_machine().0[..]),
        (Some(new_id), &b"abcde"[..])
    );
}

#[test]
fn old_cluster_cannot_stop_a_node_that_is_configured_for_the_forced_one() {
    let mut cluster = Cluster::new(|builder| builder);
    cluster.stop(1);
    // The random number 0 gives the ID 0.
    Builder::member(NodeId(1), 0).force_new_cluster(cluster.disks[&1].clone()).unwrap();
    cluster.configure = |builder| builder.cluster(ClusterId::from(0));
    cluster.restart(1);
    cluster.start(3, Disk::default());
    cluster.run_for_seconds(3);
    cluster.change(1, &[1], &[3]).unwrap();
    cluster.change(1, &[1, 3], &[]).unwrap();
    cluster.stop(3);
    cluster.restart(1);
    cluster.run_for_seconds(30);
    assert!(cluster.stopped.is_empty() && cluster.leaders() == [0], "{:?}", cluster.stopped);
}

#[test]
fn status_shows_that_the_shorter_log_is_the_later_one() {
    let mut cluster = Cluster::new(|builder| builder);
    cluster.cut(0, &[1, 2]);
    (0..8).for_each(|_| _ = cluster.call(0, |node, now| node.propose(now, Vec::new())).unwrap());
    cluster.run_for_seconds(10);
    cluster.write(cluster.leaders()[0], b"a").unwrap();
    let [longer, later] = [0, 1].map(|id| cluster.node(id).status());
    assert!(longer.last_index > later.last_index && longer.last_term < later.last_term);
    assert!(longer.to_string().contains(&format!("log up to {} of term 1 ", longer.last_index)));
}

#[test]
fn late_timeout_now_does_not_elect_a_replacement_at_any_point_of_its_catching_up() {
    let mut cluster = Cluster::new(|builder| builder.entries_per_message(1).entries_in_flight(1));
    cluster.request(0, |node, now| node.transfer(now, NodeId(1))).unwrap();
    cluster.cut(0, &[1, 2]);
    cluster.request(1, |node, now| node.transfer(now, NodeId(0))).unwrap_err();
    let timeout_now = cluster
        .sent
        .iter()
        .rfind(|sent| sent.message().body == Body::Extension(Extension::TimeoutNow))
        .unwrap()
        .clone();
    cluster.change(1, &[1, 2], &[]).unwrap();
    cluster.start(0, Disk::default());
    cluster.change(1, &[1, 2], &[0]).unwrap();
    cluster.links.latency = HEARTBEAT / 2;
    cluster.heal();
    while cluster.node(0).status().last_index < cluster.node(1).status().last_index {
        cluster.run_for(HEARTBEAT / 2);
        // After a restart, only its stored admission tells the node that it is behind.
        if !cluster.node(0).status().is_empty {
            cluster.restart(0);
        }
        cluster.deliver(timeout_now.clone());
        assert_eq!(cluster.node(0).status().role, Role::Follower);
    }
}

#[test]
fn node_that_had_a_term_before_its_admission_restarts() {
    let mut cluster = Cluster::new(|builder| builder);
    let mut disk = Disk::without_metadata(3, &[]);
    disk.write(Update::new().with_hard_state(HardState { current_term: 1, voted_for: None })).unwrap();
    cluster.start(3, disk);
    cluster.change(0, &[0, 1, 2], &[3]).unwrap();
    cluster.restart(3);
    assert!(!cluster.node(3).status().is_empty);
}

#[test]
fn founder_with_leases_leads_at_once_and_its_memory_storage_can_be_recovered() {
    let builder = |random| Builder::member(NodeId(0), random).lease_reads(5);
    let mut storage = MemoryStorage::default();
    let mut founder = builder(1).start(HEARTBEAT, &mut storage, Bytes::default()).unwrap();
    founder.bootstrap(HEARTBEAT + Duration::from_secs(4), ids(&[0])).unwrap();
    assert_eq!(founder.leader(), Some(NodeId(0)));
    let cluster = builder(2).force_new_cluster(&mut storage).unwrap();
    assert_eq!(builder(3).start(HEARTBEAT, storage, Bytes::default()).unwrap().cluster(), Some(cluster));
}
