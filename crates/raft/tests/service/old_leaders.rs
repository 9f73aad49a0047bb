//! Leaders and messages from the past, and requests that come seldom or pile up.

use std::time::Duration;

use whitewater_raft::service::{Builder, Error, Event, NodeId, Raft};

use crate::cluster::{Cluster, Disk, HEARTBEAT, ids};

/// Three voters and the learner 3.
pub(crate) fn with_learner(configure: fn(Builder) -> Builder) -> Cluster {
    let mut cluster = Cluster::new(configure);
    cluster.start(3, Disk::default());
    cluster.change(0, &[0, 1, 2], &[3]).unwrap();
    cluster
}

#[test]
fn lease_serves_reads_but_admits_no_node_and_completes_no_change() {
    let mut cluster = with_learner(|builder| builder.lease_reads(5));
    cluster.cut(0, &[1, 2]);
    cluster.start(3, Disk::default());
    let change = cluster.call(0, |node, now| node.change_members(now, ids(&[0, 1, 2]), ids(&[3]))).unwrap();
    cluster.run_for(2 * HEARTBEAT);
    let read = cluster.call(0, Raft::read).unwrap();
    assert!(matches!(cluster.outcomes.get(&(0, read)), Some(Ok(()))));
    assert!(cluster.node(3).status().is_empty && !cluster.outcomes.contains_key(&(0, change)));
    cluster.heal();
    cluster.run_for(3 * HEARTBEAT);
    assert!(!cluster.node(3).status().is_empty);
    assert!(matches!(cluster.outcomes.get(&(0, change)), Some(Ok(()))));
}

#[test]
fn no_change_overtakes_one_that_waits_for_its_confirmation() {
    let mut cluster = with_learner(|builder| builder);
    cluster.links.latency = HEARTBEAT;
    let change = |cluster: &mut Cluster, learners: &[u8]| {
        cluster.call(0, |node, now| node.change_members(now, ids(&[0, 1, 2]), ids(learners)))
    };
    let unchanged = change(&mut cluster, &[3]).unwrap();
    assert!(matches!(change(&mut cluster, &[]), Err(Error::Busy)));
    cluster.run_for_seconds(1);
    assert!(matches!(cluster.outcomes.get(&(0, unchanged)), Some(Ok(()))));
    assert!(change(&mut cluster, &[]).is_ok());
}

#[test]
fn late_requests_to_join_raise_no_alarm_whichever_run_sent_them() {
    let mut cluster = with_learner(|builder| builder);
    cluster.start(3, Disk::default());
    cluster.run_for(3 * HEARTBEAT);
    cluster.change(0, &[0, 1, 2, 3], &[]).unwrap();
    let old_messages = Vec::from_iter(cluster.sent.iter().filter(|it| it.from() == NodeId(3)).cloned());
    for envelope in old_messages {
        cluster.deliver(envelope);
    }
    cluster.run_for_seconds(1);
    let alarm = (0, Event::PeerLostState(NodeId(3)));
    assert!(!cluster.events.contains(&alarm));
    cluster.start(3, Disk::default());
    cluster.run_for_seconds(1);
    assert!(cluster.events.contains(&alarm));
}

#[test]
fn distant_learner_is_promoted_however_late_the_retry_comes() {
    for steps in [20, 200, 1_001] {
        let mut cluster = with_learner(|builder| builder);
        cluster.cut(3, &[0]);
        // The learner's messages take one step, and the others' none.
        let run = |cluster: &mut Cluster, steps: u32| {
            for _ in 0..steps {
                let messages = std::mem::take(&mut cluster.sent);
                for envelope in
                    messages.into_iter().filter(|it| it.from() == NodeId(3) || it.to() == NodeId(3))
                {
                    cluster.deliver(envelope);
                }
                cluster.propose_many(0, 1);
                cluster.run_for(HEARTBEAT / 2);
            }
            cluster.call(0, |node, now| node.change_members(now, ids(&[0, 1, 2, 3]), []))
        };
        assert!(matches!(run(&mut cluster, 10), Err(Error::LearnerBehind(NodeId(3)))));
        assert!(run(&mut cluster, steps).is_ok(), "{steps}");
    }
}

#[test]
fn leader_refuses_reads_once_too_many_wait() {
    let mut cluster = Cluster::new(|builder| builder);
    cluster.links.latency = Duration::from_millis(50);
    let results = Vec::from_iter((0..=32_768).map(|_| cluster.call(0, Raft::read)));
    assert!(matches!(results[32_767..], [Ok(_), Err(Error::Overloaded)]));
    cluster.run_for_seconds(1);
    assert!(results.iter().flatten().all(|read| matches!(cluster.outcomes[&(0, *read)], Ok(()))));
    assert!(cluster.call(0, Raft::read).is_ok());
}
