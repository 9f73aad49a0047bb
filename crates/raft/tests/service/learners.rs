//! When a learner is promoted, which leader it reports, and how it is kept from being elected.

use whitewater_raft::service::{Builder, Error, Event, NodeId, Raft};

use crate::cluster::{Cluster, HEARTBEAT, ids};
use crate::old_leaders::with_learner;

#[test]
fn learner_that_a_burst_has_left_behind_is_refused_whenever_it_last_kept_up() {
    for (seconds_before, burst) in [1, 3, 7, 9, 60].into_iter().flat_map(|time| [(time, 10), (time, 100)]) {
        let mut cluster = with_learner(|builder| builder.max_message_bytes(200));
        cluster.links.commands_time.insert(3, 2 * HEARTBEAT);
        let promote_after = |cluster: &mut Cluster, writes: usize| {
            for _ in 0..writes {
                cluster.call(0, |node, now| node.propose(now, vec![1; 150])).unwrap();
            }
            cluster.call(0, |node, now| node.change_members(now, ids(&[0, 1, 2, 3]), []))
        };
        assert!(matches!(promote_after(&mut cluster, 2), Err(Error::LearnerBehind(NodeId(3)))));
        cluster.run_for_seconds(seconds_before);
        let result = promote_after(&mut cluster, burst);
        assert!(matches!(result, Err(Error::LearnerBehind(NodeId(3)))), "{seconds_before} s, {burst} writes");
        cluster.run_for_seconds(25);
        promote_after(&mut cluster, 1).unwrap();
    }
}

#[test]
fn learner_reports_that_its_leader_is_silent() {
    let settings: [fn(Builder) -> Builder; 2] = [|builder| builder, |builder| builder.pre_vote(false)];
    for configure in settings {
        let mut cluster = with_learner(configure);
        cluster.cut(3, &[0, 1, 2]);
        cluster.run_for_seconds(2);
        assert!(
            cluster.node(3).leader().is_none() && cluster.events.contains(&(3, Event::LeaderLost(NodeId(0))))
        );
        cluster.heal();
        cluster.run_for(HEARTBEAT);
        assert_eq!(cluster.node(3).leader(), Some(NodeId(0)));
    }
}

/// Demotes node 2, calls `compact` on it once or until its snapshot covers the change, and restarts all nodes.
fn is_elected_after_demotion(seed: u64, waits_for_snapshot: bool) -> bool {
    let mut cluster = Cluster::new(|builder| builder);
    let change = cluster.call(0, |node, now| node.change_members(now, ids(&[0, 1]), ids(&[2]))).unwrap();
    cluster.outcomes.remove(&(0, change)).unwrap().unwrap();
    let commit_index = cluster.node(0).status().commit_index;
    cluster.call(2, Raft::compact).unwrap();
    while waits_for_snapshot && cluster.node(2).status().snapshot_index < commit_index {
        cluster.run_for(HEARTBEAT);
        cluster.call(2, Raft::compact).unwrap();
    }
    cluster.last_random += 3 * seed;
    for id in 0..3 {
        cluster.restart(id);
    }
    cluster.events.clear();
    cluster.run_for_seconds(5);
    cluster.events.iter().any(|(_, event)| matches!(event, Event::LeaderElected(_, NodeId(2))))
}

#[test]
fn demoted_voter_is_not_elected_once_its_snapshot_covers_the_change() {
    assert!((0..40).any(|seed| is_elected_after_demotion(seed, false)));
    assert!(!(0..40).any(|seed| is_elected_after_demotion(seed, true)));
}
