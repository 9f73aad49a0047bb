//! Snapshots that are written in the background, and sent from files.

use std::time::Duration;

use whitewater_raft::service::{
    BoxError, Builder, Error, Index, NodeId, Raft, SnapshotReader, StateMachine, Storage,
};

use crate::cluster::{Cluster, Disk};

/// Larger than the buffers of the reader and the writer.
fn large_state() -> Vec<u8> {
    (0..2_500_000_u32).map(|i| (i % 251) as u8).collect()
}

#[test]
fn leader_keeps_working_while_its_snapshot_is_written() {
    let mut cluster = Cluster::new(|builder| builder);
    cluster.write(0, b"before").unwrap();
    cluster.slow_nodes.insert(0);
    cluster.call(0, Raft::compact).unwrap();
    let frozen_index = cluster.node(0).status().commit_index;
    cluster.run_for_seconds(10);
    cluster.write(0, b" after").unwrap();
    cluster.release_tasks();
    assert_eq!((cluster.node(0).status().snapshot_index, cluster.node(0).status().term), (frozen_index, 1));
    cluster.restart(0);
    assert_eq!(cluster.node(0).state_machine().0, b"before");
    cluster.run_for_seconds(5);
    assert_eq!(cluster.node(0).state_machine().0, b"before after");
}

#[test]
fn large_snapshot_goes_from_file_to_file_and_replaces_older_ones() {
    let mut cluster = Cluster::new(|builder| builder.snapshot_every(2));
    large_state().chunks(500_000).for_each(|part| cluster.write(0, part).unwrap());
    let disk = Disk::default();
    disk.content().files.insert(9, b"left by a crash".to_vec());
    cluster.start(3, disk);
    cluster.change(0, &[0, 1, 2], &[3]).unwrap();
    cluster.run_for_seconds(1);
    for id in 0..4 {
        assert!(cluster.node(id).state_machine().0 == large_state());
        let mut disk = cluster.disks[&id].clone();
        assert!(disk.load().unwrap().snapshot.unwrap().data.is_empty() && disk.content().files.len() == 1);
    }
}

#[test]
fn local_snapshot_that_the_leaders_has_overtaken_is_discarded() {
    let mut cluster = Cluster::new(|builder| builder.snapshot_chunk_bytes(2));
    cluster.write(0, b"abc").unwrap();
    cluster.slow_nodes.insert(1);
    cluster.call(1, Raft::compact).unwrap();
    cluster.cut(0, &[1]);
    cluster.run_for_seconds(3);
    cluster.write(0, b"def").unwrap();
    cluster.call(0, Raft::compact).unwrap();
    cluster.heal();
    cluster.run_for_seconds(1);
    cluster.release_tasks();
    cluster.restart(1);
    assert_eq!(
        (&cluster.node(1).state_machine().0[..], cluster.disks[&1].content().files.len()),
        (&b"abcdef"[..], 1)
    );
}

#[test]
fn damaged_file_is_neither_installed_nor_restored() {
    let mut cluster = Cluster::new(|builder| builder.snapshot_chunk_bytes(2));
    cluster.write(0, b"abcdef").unwrap();
    cluster.call(0, Raft::compact).unwrap();
    cluster.disks[&0].content().files.values_mut().for_each(|data| data[3] ^= 1);
    cluster.change(0, &[0, 1, 2], &[3]).unwrap();
    cluster.start(3, Disk::default());
    cluster.run_for_seconds(1);
    assert!(cluster.node(3).state_machine().0.is_empty() && matches!(cluster.stopped[&0], Error::Storage(_)));
    cluster.run_for_seconds(5);
    assert_eq!(cluster.node(3).state_machine().0, b"abcdef");
    let error = cluster.try_start(0, cluster.disks[&0].clone()).unwrap_err().to_string();
    assert!(error.ends_with("snapshot file 1 differs from what was written"), "{error}");
}

#[test]
fn failed_task_stops_the_node_and_loses_nothing() {
    let mut cluster = Cluster::new(|builder| builder);
    cluster.write(0, b"a").unwrap();
    cluster.slow_nodes.insert(1);
    cluster.call(1, Raft::compact).unwrap();
    cluster.disks[&1].content().is_full = true;
    cluster.release_tasks();
    assert!(matches!(cluster.stopped[&1], Error::Storage(_)));
    cluster.restart(1);
    cluster.run_for_seconds(1);
    assert_eq!(cluster.node(1).state_machine().0, b"a");
}

#[test]
fn restore_that_leaves_bytes_unread_fails() {
    struct ReadsOneByte;
    impl StateMachine for ReadsOneByte {
        type Command = Vec<u8>;
        type Output = ();
        fn apply(&mut self, _: Index, _: &Vec<u8>) {}
        fn snapshot(&self) -> Vec<u8> {
            Vec::new()
        }
        fn restore(&mut self, _: &[u8]) -> Result<(), BoxError> {
            Ok(())
        }
        fn restore_from(&mut self, reader: &mut SnapshotReader<'_>) -> Result<(), BoxError> {
            reader.read(1).map(drop)
        }
    }
    let mut cluster = Cluster::new(|builder| builder.snapshot_every(2));
    b"abc".iter().for_each(|byte| cluster.write(0, &[*byte]).unwrap());
    cluster.run_for_seconds(1);
    let error = Builder::member(NodeId(0), 9)
        .start(Duration::ZERO, cluster.disks[&0].backup(), ReadsOneByte)
        .unwrap_err();
    assert!(error.to_string().contains("`restore_from` left"), "{error}");
}

#[test]
fn start_deletes_leftover_files_unless_the_storage_is_empty() {
    let mut cluster = Cluster::new(|builder| builder);
    cluster.call(1, Raft::compact).unwrap();
    cluster.write(0, b"a").unwrap();
    cluster.slow_nodes.insert(1);
    cluster.call(1, Raft::compact).unwrap();
    let files = |cluster: &Cluster| Vec::from_iter(cluster.disks[&1].content().files.keys().copied());
    let storage = std::mem::take(&mut cluster.disks[&1].content().storage);
    cluster.restart(1);
    assert_eq!(files(&cluster), [1, 2]);
    cluster.disks[&1].content().storage = storage;
    cluster.restart(1);
    assert_eq!(files(&cluster), [1]);
}
