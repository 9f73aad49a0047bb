//! Each test injects one bug by overriding a protocol rule in `Rules`, and expects the safety
//! checker to report a specific violation.

use whitewater_raft::{BackUp, Body, Install, PartialSnapshot, Rules, Splice, State, View, rules};

use super::{Simulation, run_seed, simulate};
use crate::common::{Command, TestServer};

/// Asserts that, for some seed, the faulty `rules` cause a violation whose message contains
/// `expected_text`.
fn assert_bug_detected(rules: Rules<Command>, expected_text: &str) {
    assert_bug_detected_with_snapshots(u64::MAX, rules, expected_text);
}

/// Like `assert_bug_detected`, but nodes take a snapshot every `snapshot_interval` entries.
fn assert_bug_detected_with_snapshots(snapshot_interval: u64, rules: Rules<Command>, expected_text: &str) {
    let mut violations = (0..1000).filter_map(|seed| run_seed(seed, rules, snapshot_interval).err());
    assert!(
        violations.any(|violation| violation.contains(expected_text)),
        "1000 seeds and nobody says {expected_text:?}"
    );
}

#[test]
fn checker_detects_voting_by_log_index_only() {
    let compare_last_index_only = |view: &View<'_, Command>| {
        let Body::RequestVote { last_log_index, .. } = view.message.body else { return false };
        last_log_index >= view.state.log.last_index()
    };
    assert_bug_detected(Rules { log_up_to_date: compare_last_index_only, ..Rules::PAPER }, "applied");
}

#[test]
fn checker_detects_voting_without_log_check() {
    assert_bug_detected(Rules { log_up_to_date: |_| true, ..Rules::PAPER }, "applied");
}

#[test]
fn checker_detects_election_quorum_below_majority() {
    assert_bug_detected(
        Rules { election_quorum: |voter_count| voter_count / 2, ..Rules::PAPER },
        "lead in term",
    );
}

#[test]
fn checker_detects_commit_quorum_below_majority() {
    assert_bug_detected(Rules { commit_quorum: |voter_count| voter_count / 2, ..Rules::PAPER }, "durable on");
}

#[test]
fn checker_detects_counting_duplicate_votes() {
    let count_duplicate_votes = |view: &View<'_, Command>| {
        let granted = matches!(view.message.body, Body::RequestVoteReply { granted: true });
        granted && view.message.term == view.state.current_term
    };
    assert_bug_detected(Rules { admit_vote: count_duplicate_votes, ..Rules::PAPER }, "lead in term");
}

#[test]
fn checker_detects_leader_counting_its_unsynced_entries() {
    assert_bug_detected(
        Rules { own_match_index: |state, _| state.log.last_index(), ..Rules::PAPER },
        "durable on",
    );
}

#[test]
fn checker_detects_match_index_set_to_leaders_own_last_index() {
    assert_bug_detected(
        Rules { acknowledged: |view| view.state.log.last_index(), ..Rules::PAPER },
        "durable on",
    );
}

#[test]
fn checker_detects_follower_commit_past_last_new_entry() {
    let uncapped_commit_index = |view: &View<'_, Command>| match view.message.body {
        Body::AppendEntries { leader_commit, .. } => view.state.commit_index.max(leader_commit),
        Body::RequestVote { .. }
        | Body::RequestVoteReply { .. }
        | Body::InstallSnapshot(_)
        | Body::AppendEntriesReply(_)
        | Body::Extension(_) => 0,
    };
    assert_bug_detected(Rules { follower_commit: uncapped_commit_index, ..Rules::PAPER }, "applied");
}

#[test]
fn checker_detects_next_index_that_never_decreases() {
    let keep_next_index = |view: &View<'_, Command>| BackUp {
        next_index: view.state.progress(view.from).unwrap().next_index,
        cut_log_to: None,
    };
    assert_bug_detected(Rules { back_up: keep_next_index, ..Rules::PAPER }, "calm water");
}

#[test]
fn checker_detects_committing_old_term_entries_by_counting_replicas() {
    assert_bug_detected(Rules { commits_by_counting: |_, _| true, ..Rules::PAPER }, "others applied");
}

#[test]
fn checker_detects_append_that_always_truncates() {
    let always_truncate = |view: &View<'_, Command>| {
        let Body::AppendEntries { prev_log_index, .. } = view.message.body else { return None };
        Some(Splice { from: prev_log_index + 1, skip: 0, keep_tail: false })
    };
    assert_bug_detected(Rules { splice: always_truncate, ..Rules::PAPER }, "durable on");
}

#[test]
fn checker_detects_append_that_keeps_conflicting_tail() {
    let never_truncate = |view: &View<'_, Command>| {
        rules::splice(view).map(|correct_log_change| Splice { keep_tail: true, ..correct_log_change })
    };
    assert_bug_detected(Rules { splice: never_truncate, ..Rules::PAPER }, "does not match");
}

#[test]
fn checker_detects_append_without_consistency_check() {
    assert_bug_detected(Rules { previous_matches: |_| true, ..Rules::PAPER }, "others applied");
}

#[test]
fn checker_detects_leader_truncating_its_own_log() {
    let truncate_leader_log = |view: &View<'_, Command>| {
        let correct_backtrack = rules::back_up(view);
        BackUp { cut_log_to: Some(correct_backtrack.next_index - 1), ..correct_backtrack }
    };
    assert_bug_detected(Rules { back_up: truncate_leader_log, ..Rules::PAPER }, "durable on");
}

#[test]
fn checker_detects_adopting_a_lower_term() {
    let adopt_any_term = |view: &View<'_, Command>| view.message.term != view.state.current_term;
    assert_bug_detected(Rules { adopt_term: adopt_any_term, ..Rules::PAPER }, "lead in term");
}

#[test]
fn checker_detects_vote_cleared_on_step_down() {
    assert_bug_detected(Rules { remembered_vote: |_, _| None, ..Rules::PAPER }, "lead in term");
}

#[test]
fn checker_detects_counting_votes_from_earlier_terms() {
    let count_stale_votes = |view: &View<'_, Command>| {
        let granted = matches!(view.message.body, Body::RequestVoteReply { granted: true });
        granted && !view.state.votes.contains(&view.from)
    };
    assert_bug_detected(Rules { admit_vote: count_stale_votes, ..Rules::PAPER }, "lead in term");
}

#[test]
fn checker_detects_snapshot_of_unapplied_entries() {
    let snapshot_whole_log = |state: &State<Command>| state.log.last_index();
    assert_bug_detected_with_snapshots(
        2,
        Rules { snapshot_up_to: snapshot_whole_log, ..Rules::PAPER },
        "does not stand for what was applied",
    );
}

#[test]
fn checker_detects_snapshot_install_that_drops_acknowledged_entries() {
    let always_drop_suffix =
        |view: &View<'_, Command>| rules::install(view).map(|_| Install { keep_tail: false });
    assert_bug_detected_with_snapshots(
        1,
        Rules { install: always_drop_suffix, ..Rules::PAPER },
        "durable on",
    );
}

#[test]
fn checker_detects_snapshot_install_that_keeps_conflicting_suffix() {
    let always_keep_suffix =
        |view: &View<'_, Command>| rules::install(view).map(|_| Install { keep_tail: true });
    assert_bug_detected_with_snapshots(
        1,
        Rules { install: always_keep_suffix, ..Rules::PAPER },
        "does not match",
    );
}

#[test]
fn checker_detects_installing_a_stale_snapshot() {
    let install_any_snapshot = |_: &View<'_, Command>| Some(Install { keep_tail: true });
    assert_bug_detected_with_snapshots(
        1,
        Rules { install: install_any_snapshot, ..Rules::PAPER },
        "goes back",
    );
}

/// With this bug, a follower acknowledges a snapshot that is not on its disk. The test harness
/// panics on that message before the safety checker can see a violation.
#[test]
#[should_panic(expected = "acknowledges")]
fn harness_detects_snapshot_acked_but_not_installed() {
    assert_bug_detected_with_snapshots(1, Rules { install: |_| None, ..Rules::PAPER }, "never said");
}

/// Runs 200 seeds with snapshots sent in three chunks, and returns the first violation.
fn first_violation_with_chunks(rules: Rules<Command>, next_event: fn(&mut Simulation)) -> Option<String> {
    let violation_for_seed = |seed| {
        let sim = Simulation::new(seed, rules, 2).with_snapshot_chunks(3);
        simulate(seed, sim, next_event, Simulation::check_liveness).err()
    };
    (0..200).find_map(violation_for_seed)
}

#[test]
#[should_panic(expected = "restores [(Snapshot")]
fn harness_detects_mixing_chunks_of_two_snapshots() {
    let count_any_chunks = |_: &View<'_, Command>, partial_snapshot: Option<&PartialSnapshot>| {
        partial_snapshot.map_or(0, |partial_snapshot| partial_snapshot.arrived)
    };
    first_violation_with_chunks(
        Rules { arrived: count_any_chunks, ..Rules::PAPER },
        Simulation::random_event,
    );
}

/// Runs a random event that never crashes or deposes the leader. A new leader would restart every
/// snapshot transfer, which would hide a stuck transfer.
fn event_with_stable_leader(sim: &mut Simulation) {
    let Some(leader) = sim.cluster.leader() else { return sim.random_event() };
    let id = sim.random_node();
    match sim.rng.next_below(40) {
        0 if id != leader => sim.crash(id),
        1..3 => sim.restart(id),
        3..5 => sim.step_node(leader, TestServer::heartbeat_timeout),
        5..8 => sim.propose_command(leader),
        _ => sim.random_delivery(),
    }
}

#[test]
fn checker_detects_leader_that_never_restarts_snapshot_transfer() {
    let violation =
        first_violation_with_chunks(Rules { resume_at: u32::max, ..Rules::PAPER }, event_with_stable_leader)
            .unwrap();
    assert!(violation.contains("commit indexes in calm water"), "{violation}");
}
