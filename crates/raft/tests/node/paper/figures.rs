//! Tests that replay the scenarios in figures 7 and 8 of the Raft paper, step by step.

use whitewater_raft::{HardState, Role, Rules, Stored, Term};

use crate::common::cluster::TestCluster;
use crate::common::{Command, TestServer, no_ops, node_id};

const FIGURE_7_LEADER_TERMS: [Term; 10] = [1, 1, 1, 4, 4, 5, 5, 6, 6, 6];

/// Elects the leader of figure 7 in term 8, and asserts that a follower with this log converges
/// to the leader's log.
fn assert_follower_converges(follower_log: &[Term]) {
    let disk_with_terms = |terms: &[Term]| Stored {
        hard_state: HardState { current_term: 7, voted_for: None },
        entries: no_ops(terms),
        ..Stored::default()
    };
    let mut cluster = TestCluster::new(
        vec![
            disk_with_terms(&FIGURE_7_LEADER_TERMS),
            disk_with_terms(follower_log),
            disk_with_terms(&FIGURE_7_LEADER_TERMS),
        ],
        3,
        Rules::PAPER,
    );
    cluster.step_node(node_id(1), TestServer::election_timeout);
    cluster.run_until_idle(|_, _| {});
    assert_eq!(cluster.leader(), Some(node_id(1)));
    let leader_log = cluster.running_server(node_id(1)).unwrap().log_terms();
    assert_eq!(leader_log[..10], FIGURE_7_LEADER_TERMS, "a leader keeps its log");
    assert_eq!(cluster.running_server(node_id(2)).unwrap().log_terms(), leader_log);
    cluster.step_node(node_id(1), TestServer::heartbeat_timeout);
    cluster.run_until_idle(|_, _| {});
    assert_eq!(cluster.commit_indexes(), [Some(11); 3]);
}

#[test]
fn figure_7a_follower_missing_one_entry_converges() {
    assert_follower_converges(&[1, 1, 1, 4, 4, 5, 5, 6, 6]);
}

#[test]
fn figure_7b_follower_missing_many_entries_converges() {
    assert_follower_converges(&[1, 1, 1, 4]);
}

#[test]
fn figure_7c_follower_with_one_extra_entry_converges() {
    assert_follower_converges(&[1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6]);
}

#[test]
fn figure_7d_follower_with_extra_term_converges() {
    assert_follower_converges(&[1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7]);
}

#[test]
fn figure_7e_follower_with_missing_and_extra_entries_converges() {
    assert_follower_converges(&[1, 1, 1, 4, 4, 4, 4]);
}

#[test]
fn figure_7f_follower_with_missing_and_extra_terms_converges() {
    assert_follower_converges(&[1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3]);
}

/// Builds the cluster of the Raft paper's figure 8(c). S1 led term 2 without replicating its entry,
/// and S5 did the same in term 3. S1 then leads term 4 and knows that entry 2 (term 2) is on a
/// majority, but every message that would store its term 4 entry is lost.
fn figure_8c_cluster(rules: Rules<Command>) -> TestCluster {
    let disk_with_terms = |terms: &[Term]| Stored {
        hard_state: HardState { current_term: 3, voted_for: None },
        entries: no_ops(terms),
        ..Stored::default()
    };
    let disks = vec![
        disk_with_terms(&[1, 2]),
        disk_with_terms(&[1]),
        disk_with_terms(&[1]),
        disk_with_terms(&[1]),
        disk_with_terms(&[1, 3]),
    ];
    let mut cluster = TestCluster::new(disks, 1, rules);
    cluster.crash(node_id(5), 0);
    cluster.crash(node_id(4), 0);
    cluster.step_node(node_id(1), TestServer::election_timeout);
    while let Some(envelope) = cluster.in_flight.first() {
        let has_term_4_entry = envelope.entries.first().is_some_and(|entry| entry.term == 4);
        if has_term_4_entry && cluster.durable_state(envelope.to).entries.len() == 2 {
            cluster.in_flight.remove(0);
        } else {
            cluster.deliver(0);
        }
    }
    cluster.restart(node_id(4));
    let log_terms_of = |id| cluster.running_server(node_id(id)).unwrap().log_terms();
    assert_eq!([1, 2, 3, 4].map(log_terms_of), [vec![1, 2, 4], vec![1, 2], vec![1, 2], vec![1]]);
    let match_index_of =
        |id| cluster.running_server(node_id(1)).unwrap().node.progress(node_id(id)).unwrap().match_index;
    assert_eq!([2, 3].map(match_index_of), [2, 2], "S1 knows that a majority holds index 2");
    cluster
}

#[test]
fn figure_8c_old_term_entry_on_majority_is_not_committed() {
    let cluster = figure_8c_cluster(Rules::PAPER);
    assert_eq!(cluster.running_server(node_id(1)).unwrap().node.commit_index(), 0);
}

#[test]
fn figure_8d_new_leader_overwrites_uncommitted_old_term_entry() {
    let mut cluster = figure_8c_cluster(Rules::PAPER);
    cluster.crash(node_id(1), 0);
    cluster.in_flight.clear();
    cluster.restart(node_id(5));
    cluster.step_node(node_id(5), TestServer::election_timeout);
    cluster.run_until_idle(|_, _| {});
    cluster.step_node(node_id(5), TestServer::election_timeout);
    cluster.run_until_idle(|_, _| {});
    assert_eq!(cluster.leader(), Some(node_id(5)), "S2, S3 and S4 may vote for a log that ends in term 3");
    cluster.step_node(node_id(5), TestServer::heartbeat_timeout);
    cluster.run_until_idle(|_, _| {});
    assert_eq!(cluster.running_server(node_id(3)).unwrap().log_terms()[..2], [1, 3]);
    assert!(cluster.commit_indexes()[4].unwrap() >= 3, "and S5 commits it with an entry of its own term");
}

#[test]
fn figure_8e_stale_node_cannot_win_once_current_term_entry_commits() {
    let mut cluster = figure_8c_cluster(Rules::PAPER);
    cluster.step_node(node_id(1), TestServer::heartbeat_timeout);
    cluster.run_until_idle(|_, _| {});
    assert_eq!(cluster.commit_indexes()[0], Some(3), "term 4 is on a majority, and commits what came before");
    cluster.crash(node_id(1), 0);
    cluster.restart(node_id(5));
    for _ in 0..3 {
        cluster.step_node(node_id(5), TestServer::election_timeout);
        cluster.run_until_idle(|_, _| {});
        assert_eq!(cluster.running_server(node_id(5)).unwrap().node.role(), Role::Candidate);
    }
}

#[test]
fn figure_8_without_commit_restriction_loses_applied_entry() {
    let unsafe_rules = Rules { commits_by_counting: |_, _| true, ..Rules::PAPER };
    let mut cluster = figure_8c_cluster(unsafe_rules);
    assert_eq!(cluster.running_server(node_id(1)).unwrap().node.last_applied(), 2, "applied too early");
    cluster.crash(node_id(1), 0);
    cluster.in_flight.clear();
    cluster.restart(node_id(5));
    for _ in 0..2 {
        cluster.step_node(node_id(5), TestServer::election_timeout);
        cluster.run_until_idle(|_, _| {});
    }
    assert_eq!(cluster.running_server(node_id(3)).unwrap().log_terms()[..2], [1, 3], "and gone");
}
