//! Tests that each coverage marker (a counter of an interesting event, such as a split vote) is
//! incremented exactly when its event occurs.

use crate::harness::{Harness, append_ack, append_entries, entries, request_vote, vote_reply};
use whitewater_check::markers::Marker;
use whitewater_check::observe::Role;

fn coverage_count(harness: &Harness, marker: Marker) -> u64 {
    harness.checks.markers().count(marker)
}

#[test]
fn coverage_counts_elections_and_concurrent_leaders() {
    let mut harness = Harness::new(3);
    harness.elect(1, 1, &[2]);
    harness.finish_step(1);
    assert_eq!(
        (coverage_count(&harness, Marker::LeaderElected), coverage_count(&harness, Marker::TwoLeaders)),
        (1, 0)
    );
    harness.elect(3, 2, &[2]);
    assert_eq!(
        (coverage_count(&harness, Marker::LeaderElected), coverage_count(&harness, Marker::TwoLeaders)),
        (2, 1)
    );
    harness.crash(3);
    harness.set_role(1, Role::Follower, 2);
    harness.elect(2, 3, &[1]);
    assert_eq!(
        (coverage_count(&harness, Marker::LeaderElected), coverage_count(&harness, Marker::TwoLeaders)),
        (3, 1)
    );
}

#[test]
fn split_vote_is_counted_only_with_two_candidates_and_no_winner() {
    let mut harness = Harness::new(4);
    harness.gather_votes(1, 1, &[2]);
    harness.gather_votes(2, 2, &[1]);
    assert_eq!(coverage_count(&harness, Marker::SplitVote), 0, "one candidate is no split");
    harness.gather_votes(3, 2, &[4]);
    harness.elect(3, 3, &[1, 2]);
    assert_eq!(coverage_count(&harness, Marker::SplitVote), 1);
    harness.persist_term(4, 3, Some(4));
    harness.send(4, 1, request_vote(3));
    harness.elect(1, 4, &[2, 3]);
    assert_eq!(coverage_count(&harness, Marker::SplitVote), 1, "somebody won term 3");
}

#[test]
fn candidate_counts_as_stale_if_refused_by_node_that_has_not_voted() {
    let mut harness = Harness::new(3);
    harness.gather_votes(1, 2, &[]);
    harness.send(1, 2, request_vote(2));
    harness.persist_term(2, 2, None);
    harness.send(2, 1, vote_reply(2, false));
    assert_eq!(coverage_count(&harness, Marker::StaleCandidate), 1);
    harness.persist_term(3, 2, Some(3));
    harness.send(3, 2, request_vote(2));
    harness.send(3, 1, vote_reply(2, false));
    harness.send(2, 1, vote_reply(5, false));
    assert_eq!(
        coverage_count(&harness, Marker::StaleCandidate),
        1,
        "voted for itself; or spoke of another term"
    );
}

#[test]
fn log_truncation_is_counted_only_when_entries_are_removed() {
    let mut harness = Harness::new(3);
    harness.set_log(1, 1, &[(1, 1), (1, 2)]);
    harness.set_log(1, 1, &[(1, 1), (1, 2), (1, 3)]);
    assert_eq!(coverage_count(&harness, Marker::Truncated), 0);
    harness.set_log(1, 3, &[(2, 4)]);
    harness.set_log(1, 2, &[]);
    assert_eq!(coverage_count(&harness, Marker::Truncated), 2);
}

#[test]
fn coverage_counts_each_committed_entry_once() {
    let mut harness = Harness::new(3);
    for n in [1, 2] {
        harness.set_durable_log(n, 1, &[(1, 1), (1, 2)]);
    }
    harness.elect(1, 1, &[2]);
    harness.commit(1, 1);
    harness.commit(2, 1);
    assert_eq!(
        (coverage_count(&harness, Marker::Commits), coverage_count(&harness, Marker::IndirectCommit)),
        (1, 0)
    );
    harness.elect(2, 2, &[1]);
    for n in [1, 2] {
        harness.set_durable_log(n, 3, &[(2, 0)]);
    }
    harness.commit(2, 3);
    harness.commit(1, 3);
    assert_eq!(
        (coverage_count(&harness, Marker::Commits), coverage_count(&harness, Marker::IndirectCommit)),
        (3, 1)
    );
    harness.assert_no_violation();
}

#[test]
fn coverage_counts_crashes_restarts_and_lost_entries() {
    let mut harness = Harness::new(3);
    harness.elect(1, 1, &[2]);
    for n in [1, 2] {
        harness.set_durable_log(n, 1, &[(1, 1)]);
    }
    harness.commit(1, 1);
    harness.crash(3);
    assert_eq!(
        (coverage_count(&harness, Marker::Crashes), coverage_count(&harness, Marker::LeaderLostEntries)),
        (1, 0)
    );
    assert_eq!(coverage_count(&harness, Marker::Restarts), 0, "the first start is none");
    harness.restart(3, 0, vec![]);
    assert_eq!(
        (coverage_count(&harness, Marker::Restarts), coverage_count(&harness, Marker::RestartedBehind)),
        (1, 1)
    );
    harness.set_log(1, 2, &[(1, 2)]);
    harness.crash(1);
    assert_eq!(
        (coverage_count(&harness, Marker::Crashes), coverage_count(&harness, Marker::LeaderLostEntries)),
        (2, 1)
    );
    harness.restart(1, 1, entries(&[(1, 1)]));
    assert_eq!(
        (coverage_count(&harness, Marker::Restarts), coverage_count(&harness, Marker::RestartedBehind)),
        (2, 1)
    );
}

#[test]
fn coverage_counts_lagging_followers_and_stale_term_messages() {
    let mut harness = Harness::new(3);
    harness.elect(1, 2, &[2]);
    harness.set_log(1, 1, &[(2, 0), (2, 1), (2, 2)]);
    harness.send(1, 2, append_entries(2, 1, 2));
    harness.send(1, 2, append_entries(2, 0, 0));
    assert_eq!(coverage_count(&harness, Marker::FollowerBehind), 0);
    harness.send(1, 2, append_entries(2, 0, 2));
    assert_eq!(coverage_count(&harness, Marker::FollowerBehind), 1);
    harness.receive(1, 2, append_ack(2, 2));
    assert_eq!(coverage_count(&harness, Marker::StaleTerm), 0);
    harness.receive(1, 2, append_ack(1, 2));
    assert_eq!(coverage_count(&harness, Marker::StaleTerm), 1);
}

#[test]
fn simulator_can_increment_coverage_counters_directly() {
    let mut harness = Harness::new(1);
    harness.checks.markers_mut().add(Marker::WriteTorn);
    assert_eq!(coverage_count(&harness, Marker::WriteTorn), 1);
}
