//! Nodes that call `bootstrap` at every start.

use std::collections::BTreeSet;

use whitewater_raft::service::rules::ServiceRules;
use whitewater_raft::service::{Builder, ClusterId, Error, Event, Members, NodeId, NodeSet, Raft};

use crate::cluster::{Cluster, Disk, HEARTBEAT, ids};
use crate::overtaking::next_random;

const FOUNDERS: [u8; 3] = [0, 1, 2];

fn start(cluster: &mut Cluster, id: u8, disk: Disk, founders: &[u8]) {
    cluster.start(id, disk);
    cluster.call(id, |node, now| node.bootstrap(now, ids(founders))).unwrap();
}

fn founded_clusters(cluster: &Cluster) -> BTreeSet<Option<ClusterId>> {
    let joined = |(_, event): &(u8, Event)| if let Event::Joined(id) = event { Some(*id) } else { None };
    cluster.events.iter().filter_map(joined).collect()
}

/// Starts, stops, cuts off and, with `wipes`, wipes the founders at random, and writes to every leader. One disk with data always
/// remains. Returns false if a second cluster was founded.
fn has_one_cluster(mut random: u64, wipes: bool, configure: fn(Builder) -> Builder) -> bool {
    let mut below = |limit: usize| next_random(&mut random) % limit;
    let mut cluster = Cluster::empty(configure);
    cluster.links.latency = HEARTBEAT / 2 * below(3) as u32;
    let has_data = |cluster: &Cluster, id| cluster.disks.get(&id).is_some_and(|disk: &Disk| !disk.is_empty());
    for _ in 0..60 {
        let id = below(3) as u8;
        let disk = cluster.disks.get(&id).cloned().unwrap_or_default();
        match below(12) {
            0..4 => start(&mut cluster, id, disk, &FOUNDERS),
            4 => cluster.stop(id),
            5 => cluster.cut(id, &[(id + 1) % 3, (id + 1 + below(2) as u8) % 3]),
            6 | 7 => cluster.heal(),
            8 if wipes && FOUNDERS.iter().any(|other| *other != id && has_data(&cluster, *other)) => {
                start(&mut cluster, id, Disk::default(), &FOUNDERS);
            }
            _ => cluster.run_for_seconds(3),
        }
        cluster.run_for(HEARTBEAT / 2 * below(4) as u32);
        if founded_clusters(&cluster).len() > 1 {
            return false;
        }
        for leader in cluster.leaders() {
            let is_accepted = cluster.call(leader, |node, now| node.propose(now, vec![1])).is_ok();
            let members = *cluster.node(leader).members();
            assert!(
                !is_accepted || (members.learners.is_empty() && !members.is_joint()),
                "a write under {members:?}"
            );
        }
    }
    if !wipes {
        cluster.heal();
        for id in FOUNDERS {
            let disk = cluster.disks.get(&id).cloned().unwrap_or_default();
            start(&mut cluster, id, disk, &FOUNDERS);
        }
        cluster.run_for_seconds(20);
        let leader = cluster.leaders()[0];
        assert_eq!(*cluster.node(leader).members(), Members::of(&FOUNDERS.map(NodeId)));
        cluster.write(leader, b"a").unwrap();
    }
    founded_clusters(&cluster).len() <= 1
}

#[test]
fn random_restarts_and_wipes_found_no_second_cluster() {
    let settings: [fn(Builder) -> Builder; 2] =
        [|builder| builder, |builder| builder.snapshot_every(1).pre_vote(false)];
    for seed in 0..200 {
        assert!(has_one_cluster(seed, seed % 4 < 2, settings[seed as usize % 2]), "seed {seed}");
    }
    let with_planted_bug = |builder: Builder| {
        let mut rules = ServiceRules::CORRECT;
        rules.founds_at_once = true;
        builder.rules(rules)
    };
    assert!(!has_one_cluster(0, true, with_planted_bug));
}

#[test]
fn founder_waits_for_the_others_and_says_so_once() {
    let mut cluster = Cluster::empty(|builder| builder);
    start(&mut cluster, 0, Disk::default(), &FOUNDERS);
    start(&mut cluster, 1, Disk::default(), &FOUNDERS);
    start(&mut cluster, 3, Disk::default(), &FOUNDERS);
    cluster.run_for_seconds(60);
    cluster.events.sort_by_key(|(id, _)| *id);
    let awaits = |nodes| Event::AwaitsFounders(NodeSet::from_iter(ids(nodes)));
    assert_eq!(cluster.events, [(0, awaits(&[2])), (1, awaits(&[0, 2]))]);
    cluster.start(2, Disk::default());
    cluster.run_for_seconds(3);
    cluster.write(0, b"a").unwrap();
    assert!(cluster.node(3).status().is_empty && cluster.node(2).state_machine().0 == b"a");
}

#[test]
fn cluster_serves_nothing_until_every_founder_has_joined() {
    let mut cluster = Cluster::empty(|builder| builder.snapshot_every(1));
    cluster.links.latency = HEARTBEAT;
    for id in FOUNDERS {
        start(&mut cluster, id, Disk::default(), &FOUNDERS);
    }
    assert!(cluster.run_until(10, |cluster| cluster.leaders() == [0]));
    cluster.stop(2);
    for _ in 0..2 {
        cluster.run_for_seconds(5);
        cluster.call(0, Raft::compact).unwrap();
        assert!(matches!(cluster.write(0, b"a"), Err(Error::Busy)));
        assert!(matches!(cluster.call(0, Raft::read), Err(Error::Busy)));
        cluster.restart(0);
    }
    cluster.restart(2);
    cluster.run_for_seconds(5);
    cluster.write(0, b"a").unwrap();
}

#[test]
fn leader_accepts_no_write_while_it_needs_the_first_founder() {
    for restarts_first_founder in [false, true] {
        let mut cluster = Cluster::empty(|builder| builder.snapshot_every(1));
        cluster.links.latency = HEARTBEAT;
        for id in FOUNDERS {
            start(&mut cluster, id, Disk::default(), &FOUNDERS);
        }
        assert!(cluster.run_until(10, |cluster| cluster.node(0).members().is_joint()));
        if restarts_first_founder {
            cluster.restart(0);
        }
        let mut refusals = 0;
        for _ in 0..400 {
            for leader in cluster.leaders() {
                let is_joint = cluster.node(leader).members().is_joint();
                let result = cluster.call(leader, |node, now| node.propose(now, vec![1]));
                assert_eq!(is_joint, matches!(result, Err(Error::Busy)));
                refusals += usize::from(is_joint);
            }
            cluster.run_for(HEARTBEAT / 2);
        }
        assert!(refusals > 0 && !cluster.node(2).state_machine().0.is_empty());
    }
}

#[test]
fn operator_can_give_up_on_a_founder() {
    let mut cluster = Cluster::empty(|builder| builder);
    cluster.links.latency = HEARTBEAT;
    for id in FOUNDERS {
        start(&mut cluster, id, Disk::default(), &FOUNDERS);
    }
    assert!(cluster.run_until(10, |cluster| cluster.leaders() == [0]));
    cluster.stop(2);
    cluster.run_for_seconds(3);
    for learners in [&[1, 2, 3][..], &[1]] {
        assert!(matches!(cluster.change(0, &[0], learners), Err(Error::Busy)));
    }
    cluster.change(0, &[0, 1], &[]).unwrap();
    cluster.write(0, b"a").unwrap();
}

#[test]
fn sole_founder_that_has_lost_its_storage_hears_from_the_nodes_that_were_added() {
    let mut cluster = Cluster::empty(|builder| builder);
    for id in FOUNDERS {
        start(&mut cluster, id, Disk::default(), &[0]);
    }
    cluster.run_for_seconds(4);
    cluster.write(0, b"a").unwrap();
    cluster.change(0, &[0], &[1, 2]).unwrap();
    cluster.change(0, &FOUNDERS, &[]).unwrap();
    start(&mut cluster, 0, Disk::default(), &[0]);
    cluster.run_for_seconds(10);
    assert!(cluster.events.contains(&(0, Event::ClusterExists)) && founded_clusters(&cluster).len() == 1);
    assert!(matches!(cluster.stopped[&0], Error::EmptyStorage { .. }));
}

#[test]
fn only_one_cluster_serves_if_the_nodes_name_different_founders() {
    let mut cluster = Cluster::empty(|builder| builder);
    cluster.links.latency = HEARTBEAT;
    for (id, founders) in [(0, [0, 2]), (1, [1, 2]), (2, [1, 2])] {
        start(&mut cluster, id, Disk::default(), &founders);
    }
    cluster.run_for_seconds(20);
    assert_eq!(cluster.leaders(), [0, 1]);
    assert!(cluster.write(0, b"a").is_ok() != cluster.write(1, b"a").is_ok());
}

#[test]
fn node_that_is_configured_for_a_cluster_founds_none_and_lets_no_other_founder() {
    let mut cluster = Cluster::empty(|builder| builder);
    start(&mut cluster, 0, Disk::default(), &[0, 1]);
    cluster.configure = |builder| builder.cluster(ClusterId::from(7));
    cluster.start(1, Disk::default());
    start(&mut cluster, 2, Disk::default(), &[2]);
    cluster.run_for_seconds(20);
    assert_eq!(cluster.events, [(2, Event::ClusterExists), (0, Event::ClusterExists)]);
    assert!(matches!(cluster.call(0, |node, now| node.bootstrap(now, [])), Err(Error::Invalid(_))));
}
