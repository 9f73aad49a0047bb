//! Changes that would lose the quorum, and what a leader reports about its followers.

use whitewater_raft::service::{Error, Event, NodeId};

use crate::cluster::{Cluster, Disk, ids};

#[test]
fn removal_that_loses_the_quorum_is_refused_however_recent_the_failure() {
    for seconds_since_failure in [0, 5] {
        let mut cluster = Cluster::new(|builder| builder);
        cluster.stop(1);
        cluster.run_for_seconds(seconds_since_failure);
        let result = cluster.change(0, &[0, 1], &[]);
        assert!(
            matches!(result, Err(Error::WouldLoseQuorum { unreachable }) if unreachable.to_string() == "n2")
        );
        cluster.write(0, b"a").unwrap();
        cluster.change(0, &[0, 2], &[]).unwrap();
    }
}

#[test]
fn promotion_of_a_learner_that_has_just_failed_is_refused() {
    let mut cluster = Cluster::new(|builder| builder);
    cluster.change(0, &[0], &[1]).unwrap();
    cluster.stop(1);
    assert!(matches!(cluster.change(0, &[0, 1], &[]), Err(Error::WouldLoseQuorum { .. })));
    cluster.write(0, b"a").unwrap();
}

#[test]
fn forced_change_takes_effect_and_completes_when_the_quorum_returns() {
    let mut cluster = Cluster::new(|builder| builder);
    cluster.stop(1);
    let result = cluster.request(0, |node, now| node.force_members(now, ids(&[0, 1]), []));
    assert!(matches!(result, Err(Error::OutcomeUnknown)) && cluster.leaders().is_empty());
    cluster.restart(1);
    cluster.run_for_seconds(10);
    assert_eq!(cluster.node(1).members().to_string(), "voters {n1, n2}, learners {}");
}

#[test]
fn waiting_change_excludes_others_and_fails_without_effect_on_a_step_down() {
    let mut cluster = Cluster::new(|builder| builder);
    cluster.cut(0, &[1, 2]);
    cluster.run_for_seconds(1);
    let result = cluster.request(0, |node, now| {
        let request = node.change_members(now, ids(&[0, 1]), []);
        assert!(matches!(node.change_members(now, ids(&[0, 2]), []), Err(Error::Busy)));
        assert!(matches!(node.transfer(now, NodeId(1)), Err(Error::Busy)));
        request
    });
    assert!(matches!(result, Err(Error::NotLeader { .. })), "{result:?}");
    assert_eq!(cluster.node(0).members().voters.len(), 3);
}

#[test]
fn status_and_events_show_progress_and_unreachable_peers() {
    let mut cluster = Cluster::new(|builder| builder);
    cluster.stop(1);
    cluster.events.clear();
    cluster.write(0, b"abcd").unwrap();
    cluster.change(0, &[0, 1, 2], &[3]).unwrap();
    assert!(
        !cluster.node(0).status().followers[2].is_reachable,
        "a node that has never replied is not reachable"
    );
    cluster.start(3, Disk::default());
    cluster.run_for_seconds(3);
    expect_test::expect![[r#"
        leader n1, term 1, commit index 5, voters {n1, n2, n3}, learners {n4}
          cluster 5692161d100b05e5, snapshot up to 0, log up to 5 of term 1 (372 bytes)
          n2: acknowledged up to 3, UNREACHABLE for 3.4s
          n3: acknowledged up to 5
          n4: acknowledged up to 5"#]]
    .assert_eq(&cluster.node(0).status().to_string());

    cluster.restart(1);
    cluster.run_for_seconds(1);
    cluster.cut(0, &[1, 2, 3]);
    cluster.run_for_seconds(5);
    let lines = cluster.events.iter().map(|(id, event)| format!("{}: {event}\n", NodeId(*id)));
    expect_test::expect![[r#"
        n1: the configuration is now voters {n1, n2, n3}, learners {n4}
        n3: the configuration is now voters {n1, n2, n3}, learners {n4}
        n4: joined cluster 5692161d100b05e5
        n4: n1 is the leader in term 1
        n4: the configuration is now voters {n1, n2, n3}, learners {n4}
        n1: n2 is unreachable
        n2: the configuration is now voters {n1, n2, n3}, learners {}
        n2: n1 is the leader in term 1
        n2: the configuration is now voters {n1, n2, n3}, learners {n4}
        n1: n2 is reachable again
        n4: has no leader; the last one was n1
        n2: has no leader; the last one was n1
        n2: started an election in term 2
        n2: n2 is the leader in term 2
        n3: has no leader; the last one was n1
        n3: n2 is the leader in term 2
        n4: n2 is the leader in term 2
        n1: has no leader; the last one was n1
        n2: n1 is unreachable
    "#]]
    .assert_eq(&lines.collect::<String>());
    assert!(cluster.events.contains(&(0, Event::PeerUnreachable(NodeId(1)))));
}
