//! What operators do to the example: replacing nodes, losing or mixing up files, restoring backups, and upgrading.

#![allow(clippy::unwrap_used, reason = "these are tests without a harness")]

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use postcard::to_vec;
use redb_2::{Database, TableDefinition};
use whitewater_raft::service::{HardState, LogEntry, Members, NodeId, Payload, SavedSnapshot, Session};

use crate::cluster::Cluster;
use crate::kv::store::Put;
use crate::kv::wire::Request;
use crate::retry_until_some;

pub(crate) const TESTS: [(&str, fn()); 14] = [
    ("changed_value_in_a_closed_file_is_refused", changed_value_in_a_closed_file_is_refused),
    ("clients_can_tell_two_clusters_apart", clients_can_tell_two_clusters_apart),
    ("local_cluster_outlives_one_lost_file", local_cluster_outlives_one_lost_file),
    ("damaged_file_gives_a_remedy", damaged_file_gives_a_remedy),
    ("replaced_founders_rejoin_instead_of_founding", replaced_founders_rejoin_instead_of_founding),
    ("voter_without_its_file_stops", voter_without_its_file_stops),
    ("removal_that_loses_the_quorum_needs_force", removal_that_loses_the_quorum_needs_force),
    ("backup_stops_a_member_but_can_found_a_cluster", backup_stops_a_member_but_can_found_a_cluster),
    ("file_of_another_cluster_is_refused", file_of_another_cluster_is_refused),
    ("large_values_do_not_grow_the_log", large_values_do_not_grow_the_log),
    ("retried_write_is_applied_once", retried_write_is_applied_once),
    ("init_completes_once_the_last_founder_runs", init_completes_once_the_last_founder_runs),
    ("damaged_old_file_is_left_unchanged", damaged_old_file_is_left_unchanged),
    ("files_of_format_1_open", files_of_format_1_open),
];

/// Returns the positions of the leader and of the two followers.
fn roles(cluster: &Cluster) -> [usize; 3] {
    let mut client = cluster.client();
    retry_until_some("a leader", || client.call(&Request::Status).ok());
    [0, 1, 2].map(|offset| (client.next_node + offset) % 3)
}

fn number(node_index: usize) -> String {
    (node_index + 1).to_string()
}

fn await_status(cluster: &Cluster, is_expected: impl Fn(&str) -> bool) {
    retry_until_some("a status", || cluster.run(&["status"]).ok().filter(|status| is_expected(status)));
}

fn replaced_founders_rejoin_instead_of_founding() {
    let mut cluster = Cluster::start("disk");
    cluster.retry(&["put", "colour", "blue"]);
    for node in [3, 4] {
        cluster.restart(node);
        cluster.retry(&["add", &number(node)]);
    }
    [0, 1].into_iter().for_each(|node| _ = cluster.retry(&["remove", &number(node)]));
    for node in [0, 1] {
        cluster.wipe(node).unwrap();
        cluster.restart(node);
    }
    assert!(cluster.run(&["init", "1", "2"]).unwrap_err().contains("n3 already belongs to a cluster"));
    [0, 1].into_iter().for_each(|node| _ = cluster.retry(&["add", &number(node)]));
    [2, 3].into_iter().for_each(|node| cluster.kill(node));
    assert_eq!(cluster.retry(&["get", "colour"]), "blue");
}

fn voter_without_its_file_stops() {
    let mut cluster = Cluster::start("disk");
    let [leader, empty, _] = roles(&cluster);
    cluster.retry(&["put", "a", "1"]);
    cluster.wipe(empty).unwrap();
    cluster.restart(empty);
    assert!(cluster.await_exit(empty).contains("its storage is empty"));
    await_status(&cluster, |status| {
        status
            .lines()
            .any(|line| line.starts_with(&format!("  n{}:", empty + 1)) && line.contains("UNREACHABLE"))
    });
    assert!((0..3).any(|node| cluster.log(node).contains("has lost its state and must stop")));
    assert!(cluster.run(&["add", &number(empty)]).unwrap_err().contains("remove it first"));

    // Without a leader to confirm the loss, the node warns, and elects no one.
    cluster.kill(leader);
    cluster.restart(empty);
    retry_until_some("a warning", || cluster.log(empty).contains("no leader answers").then_some(()));

    cluster.restart(leader);
    assert!(cluster.await_exit(empty).contains("its storage is empty"));
    cluster.retry(&["remove", &number(empty)]);
    cluster.restart(empty);
    cluster.retry(&["add", &number(empty)]);
    cluster.kill(leader);
    assert_eq!(cluster.retry(&["get", "a"]), "1");
    assert!(cluster.log(empty).contains("is the leader in term"));
}

fn removal_that_loses_the_quorum_needs_force() {
    let mut cluster = Cluster::start("disk");
    let [leader, down, live] = roles(&cluster);
    cluster.kill(down);
    let error = cluster.run(&["remove", &number(live)]).unwrap_err();
    assert!(error.contains(&format!("no reply from n{}", down + 1)), "{error}");
    cluster.retry(&["put", "a", "1"]);

    let mut removal = cluster.example_command(&["remove", &number(live), "--force"]).spawn().unwrap();
    let joint = format!(
        "voters {{n{}, n{}}}, learners {{}}, outgoing voters {{n1, n2, n3}}",
        leader.min(down) + 1,
        leader.max(down) + 1
    );
    retry_until_some("the forced change", || cluster.log(live).contains(&joint).then_some(()));
    removal.kill().unwrap();
    removal.wait().unwrap();
}

fn backup_stops_a_member_but_can_found_a_cluster() {
    let mut cluster = Cluster::start("disk");
    let ([_, node, other], backup) = (roles(&cluster), cluster.folder.path().join("backup"));
    // With the third node down, each write needs the node with the backup.
    cluster.kill(other);
    cluster.retry(&["put", "a", "old"]);
    cluster.kill(node);
    fs::copy(cluster.file(node), &backup).unwrap();
    cluster.restart(node);
    cluster.retry(&["put", "a", "new"]);
    cluster.kill(node);
    fs::copy(&backup, cluster.file(node)).unwrap();
    cluster.restart(node);
    assert!(cluster.await_exit(node).contains("its storage is older than"));

    (0..3).for_each(|node| cluster.kill(node));
    cluster.restart(node);
    assert!(cluster.await_exit(node).contains("its storage is older than"));
    cluster.run(&["force-new-cluster", &number(node)]).unwrap();
    cluster.restart(node);
    assert_eq!(cluster.retry(&["get", "a"]), "old");
}

fn clients_can_tell_two_clusters_apart() {
    let mut cluster = Cluster::start("disk");
    let status = cluster.retry(&["status"]);
    let old_id = &status.split_once("cluster ").unwrap().1[..16];
    cluster.kill(0);
    assert!(cluster.run(&["force-new-cluster", "4"]).is_err() && !cluster.file(3).exists());
    let output = cluster.run(&["force-new-cluster", "1"]).unwrap();
    let new_id = &output.split_once("cluster ").unwrap().1[..16];
    // A leader never stops for another cluster's messages, so n1 must lead before it hears any.
    [1, 2].into_iter().for_each(|node| cluster.kill(node));
    cluster.restart(0);
    cluster.retry(&["put", "a", "new", "--cluster-id", new_id]);
    [1, 2].into_iter().for_each(|node| cluster.restart(node));
    cluster.retry(&["put", "a", "old", "--cluster-id", old_id]);
    assert_eq!(cluster.retry(&["get", "a", "--cluster-id", new_id]), "new");
    await_status(&cluster, |status| status.contains(&format!("n1 is in cluster {new_id}")));
}

fn local_cluster_outlives_one_lost_file() {
    let mut cluster = Cluster::start("disk");
    cluster.retry(&["put", "a", "1"]);
    (0..3).for_each(|node| cluster.kill(node));
    cluster.wipe(1).unwrap();
    cluster.spawn(0, &["cluster"]);
    retry_until_some("n2 to stop", || cluster.log(0).contains("n2 has stopped").then_some(()));
    cluster.retry(&["remove", "2"]);
    cluster.restart(1);
    cluster.retry(&["add", "2"]);
    assert_eq!(cluster.retry(&["get", "a"]), "1");
}

fn changed_value_in_a_closed_file_is_refused() {
    let mut cluster = Cluster::start("disk");
    let [leader, ..] = roles(&cluster);
    cluster.retry(&["put", "a", "HELLO1"]);
    retry_until_some("the write on a node", || {
        fs::read(cluster.file(leader)).ok()?.windows(6).any(|window| window == b"HELLO1").then_some(())
    });
    (0..3).for_each(|node| cluster.kill(node));
    // Unlike a kill, this command closes the database.
    cluster.run(&["force-new-cluster", &number(leader)]).unwrap();
    let mut bytes = fs::read(cluster.file(leader)).unwrap();
    for position in 0..bytes.len() {
        if bytes[position..].starts_with(b"HELLO1") {
            bytes[position + 5] = b'9';
        }
    }
    fs::write(cluster.file(leader), bytes).unwrap();
    cluster.restart(leader);
    assert!(cluster.await_exit(leader).contains("is damaged"));
}

fn damaged_file_gives_a_remedy() {
    let mut cluster = Cluster::start("disk");
    cluster.kill(1);
    fs::File::options().write(true).open(cluster.file(1)).unwrap().set_len(5_000).unwrap();
    cluster.restart(1);
    assert!(cluster.await_exit(1).contains("run `kv remove 2`") && !cluster.log(1).contains("panicked"));
}

fn file_of_another_cluster_is_refused() {
    let mut other_cluster = Cluster::start("disk");
    (0..3).for_each(|node| other_cluster.kill(node));
    let mut cluster = Cluster::start("disk");
    let [_, node, _] = roles(&cluster);
    cluster.kill(node);
    fs::copy(other_cluster.file(node), cluster.file(node)).unwrap();
    cluster.restart(node);
    assert!(cluster.await_exit(node).contains("the storage belongs to cluster"));

    let status = cluster.retry(&["status"]);
    cluster.flags = vec!["--cluster-id".into(), status.split_once("cluster ").unwrap().1[..16].into()];
    cluster.restart(node);
    assert!(cluster.await_exit(node).contains("but this node is configured for cluster"));
}

fn large_values_do_not_grow_the_log() {
    let mut cluster = Cluster::without_nodes("disk");
    cluster.flags = vec!["--max-log-mib=1".into()];
    cluster.init();
    let (mut client, value) = (cluster.client(), "x".repeat(60_000));
    // This is three times the limit in bytes, and half the limit in entries.
    for _ in 0..50 {
        retry_until_some("a write", || {
            client.put(Put { key: "key".into(), value: value.as_str().into() }).ok()
        });
    }
    let status = cluster.retry(&["status"]);
    let log_bytes: u64 = status.split_once(" bytes)").unwrap().0.rsplit_once('(').unwrap().1.parse().unwrap();
    assert!(log_bytes < (1 << 20) + 61_000, "{status}");
    let snapshots = cluster.file(client.next_node).with_extension("snapshots");
    retry_until_some("old snapshots to be deleted", || {
        (fs::read_dir(&snapshots).ok()?.count() == 1).then_some(())
    });
}

fn retried_write_is_applied_once() {
    let mut cluster = Cluster::start("disk");
    let mut client = cluster.client();
    let first_write =
        Request::PutOnce(Session::from_words([7, 0, 1]), Put { key: "a".into(), value: "first".into() });
    retry_until_some("a write", || client.call(&first_write).ok());
    cluster.retry(&["put", "a", "second"]);
    cluster.restart_all();
    retry_until_some("a retry", || client.call(&first_write).ok());
    assert_eq!(cluster.retry(&["get", "a"]), "second");
}

/// Writes a node's file as commit 5fab25a7 did: a snapshot of one pair, then a no-op and a command.
fn write_format_1(path: &Path, node: NodeId) {
    let (members, data) = (Members::of(&[0, 1, 2].map(NodeId)), BTreeMap::from([("in snapshot", "1")]));
    let snapshot = SavedSnapshot::new(node, (10, 1), members, to_vec(&data).unwrap());
    let database = Database::create(path).unwrap();
    let transaction = database.begin_write().unwrap();
    let mut state = transaction.open_table(TableDefinition::<&str, Vec<u8>>::new("state")).unwrap();
    state.insert("hard_state", to_vec(&HardState { current_term: 2, voted_for: None }).unwrap()).unwrap();
    state.insert("snapshot", to_vec(&snapshot).unwrap()).unwrap();
    let mut log = transaction.open_table(TableDefinition::<u64, Vec<u8>>::new("log")).unwrap();
    for (index, command) in [(11, None), (12, Some(Payload::Command(("in log", "2"))))] {
        log.insert(index, to_vec(&LogEntry { term: 2, command }).unwrap()).unwrap();
    }
    drop((state, log));
    transaction.commit().unwrap();
}

fn files_of_format_1_open() {
    let mut cluster = Cluster::without_nodes("disk");
    for node in 0..3 {
        write_format_1(&cluster.file(node), NodeId(node as u8));
        cluster.restart(node);
    }
    cluster.retry(&["put", "new", "3"]);
    cluster.flags = vec!["--cluster-id=c0ffee".into()];
    cluster.restart_all();
    assert_eq!(["in snapshot", "in log", "new"].map(|key| cluster.retry(&["get", key])), ["1", "2", "3"]);
    assert!(cluster.retry(&["status"]).contains("cluster 0000000000c0ffee"));
    cluster.wipe(0).unwrap();
    cluster.restart(0);
    assert!(cluster.await_exit(0).contains("its storage is empty"));
}

fn damaged_old_file_is_left_unchanged() {
    let mut cluster = Cluster::without_nodes("disk");
    write_format_1(&cluster.file(0), NodeId(0));
    let whole = fs::read(cluster.file(0)).unwrap();
    let mut changed = whole.clone();
    changed[whole.windows(6).position(|window| window == b"in log").unwrap()] = b'X';
    for bytes in [&changed[..], &whole[..5_000], &whole[..whole.len() / 2]] {
        fs::write(cluster.file(0), bytes).unwrap();
        cluster.restart(0);
        assert!(cluster.await_exit(0).contains("run `kv remove 1`") && !cluster.log(0).contains("panicked"));
        assert!(fs::read(cluster.file(0)).unwrap() == bytes);
    }
}

fn init_completes_once_the_last_founder_runs() {
    let mut cluster = Cluster::without_nodes("disk");
    cluster.restart(0);
    cluster.restart(1);
    cluster.client().bootstrap(&[0, 1, 2].map(NodeId)).unwrap();
    retry_until_some("a warning", || cluster.log(0).contains("cannot found a cluster without").then_some(()));
    assert_eq!(cluster.client().find_member(), None);
    cluster.restart(2);
    await_status(&cluster, |status| status.contains("voters {n1, n2, n3}, learners {}"));
}
