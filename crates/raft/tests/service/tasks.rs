//! Background tasks that are late, lost or misdirected.

use std::panic::{self, AssertUnwindSafe};
use std::time::Duration;

use whitewater_raft::service::{Error, Event, Raft, Task};

use crate::cluster::{Cluster, HEARTBEAT};

/// A cluster whose leader has started a snapshot, and the task that writes it.
fn cluster_with_task() -> (Cluster, Task) {
    let mut cluster = Cluster::new(|builder| builder);
    cluster.write(0, b"a").unwrap();
    cluster.slow_nodes.insert(0);
    cluster.call(0, Raft::compact).unwrap();
    let (_, task) = cluster.held_tasks.pop().unwrap();
    (cluster, task)
}

#[test]
fn slow_task_shows_in_the_status_and_its_result_may_have_an_earlier_time() {
    let (mut cluster, task) = cluster_with_task();
    let (result, finished_at) = (task.run(), cluster.now);
    cluster.run_for_seconds(60);
    assert_eq!(cluster.node(0).status().snapshot_pending_for, Some(Duration::from_secs(60)));
    cluster.call(0, |node, _| node.finish_task(finished_at, result)).unwrap();
    let status = cluster.node(0).status();
    assert_eq!((status.snapshot_index, status.snapshot_pending_for), (status.commit_index, None));
}

#[test]
fn lost_task_is_replaced() {
    let ways_to_lose: [fn(&mut Cluster, Task); 5] = [
        |_, task| drop(task),
        |_, task| drop(task.run()),
        |_, task| {
            _ = panic::catch_unwind(AssertUnwindSafe(|| {
                let _held_by_the_worker = task;
                panic::resume_unwind(Box::new(()))
            }))
        },
        |cluster, task| {
            _ = cluster.call(0, |node, _| node.finish_task(Duration::MAX, task.run())).unwrap_err()
        },
        |cluster, task| cluster.call(1, |node, now| node.finish_task(now, task.run())).unwrap(),
    ];
    for lose in ways_to_lose {
        let (mut cluster, task) = cluster_with_task();
        lose(&mut cluster, task);
        cluster.release_tasks();
        cluster.run_for(HEARTBEAT);
        assert!(cluster.events.contains(&(0, Event::SnapshotTaskLost)));
        assert_eq!(cluster.disks[&0].content().files.len(), 1);
        cluster.restart(0);
        assert_eq!(cluster.node(0).state_machine().0, b"a");
    }
}

#[test]
fn leader_that_loses_every_task_backs_off_and_stops_once_its_log_is_full() {
    let mut cluster = Cluster::new(|builder| builder.max_log_bytes(10_000));
    cluster.slow_nodes.insert(0);
    for is_log_full in [false, true] {
        cluster.write(0, &[0; 6_000]).unwrap();
        for _ in 0..200 {
            cluster.held_tasks.clear();
            cluster.run_for(HEARTBEAT);
        }
        assert_eq!(matches!(cluster.stopped.get(&0), Some(Error::Storage(_))), is_log_full);
    }
    assert_eq!(cluster.events.iter().filter(|(_, event)| *event == Event::SnapshotTaskLost).count(), 8);
    cluster.write(cluster.leaders()[0], b"a").unwrap();
}

#[test]
fn result_for_another_nodes_file_with_the_same_number_is_ignored() {
    let (mut cluster, task) = cluster_with_task();
    cluster.slow_nodes.insert(1);
    cluster.call(1, Raft::compact).unwrap();
    cluster.call(1, |node, now| node.finish_task(now, task.run())).unwrap();
    assert_eq!(cluster.node(1).status().snapshot_index, 0);
}

#[test]
fn late_deletions_neither_fill_the_disk_nor_delete_a_later_file() {
    let (mut cluster, mut task) = cluster_with_task();
    for _ in 0..8 {
        cluster.call(0, |node, now| node.finish_task(now, task.run())).unwrap();
        cluster.write(0, b"a").unwrap();
        cluster.call(0, Raft::compact).unwrap();
        (_, task) = cluster.held_tasks.pop().unwrap();
        assert!(cluster.disks[&0].content().files.len() <= 3);
    }
    cluster.release_tasks();
    cluster.restart(0);
    assert_eq!(cluster.node(0).state_machine().0, [b'a'; 8]);
}
