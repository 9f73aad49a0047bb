//! Each test plants one bug in the rules, and expects the checker to report a specific violation.

use whitewater_raft::{BackUp, Body, Install, PartialSnapshot, Rules, Splice, State, View, rules};

use crate::common::{Command, Server};
use crate::{Simulation, run, simulate};

/// Asserts that, for some seed, these rules cause a violation whose message contains the text.
fn assert_detected(rules: Rules<Command>, expected: &str) {
    assert_detected_with_snapshots(u64::MAX, rules, expected);
}

/// Like `assert_detected`, but nodes take a snapshot every `snapshot_every` entries.
fn assert_detected_with_snapshots(snapshot_every: u64, rules: Rules<Command>, expected: &str) {
    let mut violations = (0..1000).filter_map(|seed| run(seed, rules, snapshot_every).err());
    assert!(
        violations.any(|violation| violation.contains(expected)),
        "1000 seeds and nobody says {expected:?}"
    );
}

#[test]
fn checker_detects_voting_by_log_index_only() {
    let log_up_to_date = |view: &View<'_, Command>| {
        let Body::RequestVote { last_log_index, .. } = view.message.body else { return false };
        last_log_index >= view.state.log.last_index()
    };
    assert_detected(Rules { log_up_to_date, ..Rules::PAPER }, "applied");
}

#[test]
fn checker_detects_voting_without_log_check() {
    assert_detected(Rules { log_up_to_date: |_| true, ..Rules::PAPER }, "applied");
}

#[test]
fn checker_detects_election_quorum_below_majority() {
    assert_detected(Rules { election_quorum: |voters| voters / 2, ..Rules::PAPER }, "lead in term");
}

#[test]
fn checker_detects_commit_quorum_below_majority() {
    assert_detected(Rules { commit_quorum: |voters| voters / 2, ..Rules::PAPER }, "durable on");
}

#[test]
fn checker_detects_counting_duplicate_votes() {
    let admit_vote = |view: &View<'_, Command>| {
        let granted = matches!(view.message.body, Body::RequestVoteReply { granted: true });
        granted && view.message.term == view.state.current_term
    };
    assert_detected(Rules { admit_vote, ..Rules::PAPER }, "lead in term");
}

#[test]
fn checker_detects_leader_counting_its_unsynced_entries() {
    assert_detected(
        Rules { own_match_index: |state, _| state.log.last_index(), ..Rules::PAPER },
        "durable on",
    );
}

#[test]
fn checker_detects_match_index_taken_from_leader_log() {
    assert_detected(Rules { acknowledged: |view| view.state.log.last_index(), ..Rules::PAPER }, "durable on");
}

#[test]
fn checker_detects_follower_commit_past_last_new_entry() {
    let follower_commit = |view: &View<'_, Command>| match view.message.body {
        Body::AppendEntries { leader_commit, .. } => view.state.commit_index.max(leader_commit),
        Body::RequestVote { .. }
        | Body::RequestVoteReply { .. }
        | Body::InstallSnapshot(_)
        | Body::AppendEntriesReply(_)
        | Body::Extension(_) => 0,
    };
    assert_detected(Rules { follower_commit, ..Rules::PAPER }, "applied");
}

#[test]
fn checker_detects_next_index_that_never_decreases() {
    let back_up = |view: &View<'_, Command>| BackUp {
        next_index: view.state.progress(view.from).unwrap().next_index,
        cut_log_to: None,
    };
    assert_detected(Rules { back_up, ..Rules::PAPER }, "calm water");
}

#[test]
fn checker_detects_committing_old_term_entries_by_counting() {
    assert_detected(Rules { commits_by_counting: |_, _| true, ..Rules::PAPER }, "others applied");
}

#[test]
fn checker_detects_append_that_always_truncates() {
    let splice = |view: &View<'_, Command>| {
        let Body::AppendEntries { prev_log_index, .. } = view.message.body else { return None };
        Some(Splice { from: prev_log_index + 1, skip: 0, keep_tail: false })
    };
    assert_detected(Rules { splice, ..Rules::PAPER }, "durable on");
}

#[test]
fn checker_detects_append_that_keeps_conflicting_tail() {
    let splice =
        |view: &View<'_, Command>| rules::splice(view).map(|splice| Splice { keep_tail: true, ..splice });
    assert_detected(Rules { splice, ..Rules::PAPER }, "does not match");
}

#[test]
fn checker_detects_append_without_consistency_check() {
    assert_detected(Rules { previous_matches: |_| true, ..Rules::PAPER }, "others applied");
}

#[test]
fn checker_detects_leader_truncating_its_own_log() {
    let back_up = |view: &View<'_, Command>| {
        let correct = rules::back_up(view);
        BackUp { cut_log_to: Some(correct.next_index - 1), ..correct }
    };
    assert_detected(Rules { back_up, ..Rules::PAPER }, "durable on");
}

#[test]
fn checker_detects_adopting_a_lower_term() {
    let adopt_term = |view: &View<'_, Command>| view.message.term != view.state.current_term;
    assert_detected(Rules { adopt_term, ..Rules::PAPER }, "lead in term");
}

#[test]
fn checker_detects_vote_cleared_on_step_down() {
    assert_detected(Rules { remembered_vote: |_, _| None, ..Rules::PAPER }, "lead in term");
}

#[test]
fn checker_detects_counting_votes_from_earlier_terms() {
    let admit_vote = |view: &View<'_, Command>| {
        let granted = matches!(view.message.body, Body::RequestVoteReply { granted: true });
        granted && !view.state.votes.contains(&view.from)
    };
    assert_detected(Rules { admit_vote, ..Rules::PAPER }, "lead in term");
}

#[test]
fn checker_detects_snapshot_of_unapplied_entries() {
    let snapshot_up_to = |state: &State<Command>| state.log.last_index();
    assert_detected_with_snapshots(
        2,
        Rules { snapshot_up_to, ..Rules::PAPER },
        "does not stand for what was applied",
    );
}

#[test]
fn checker_detects_install_that_drops_acknowledged_entries() {
    let install = |view: &View<'_, Command>| rules::install(view).map(|_| Install { keep_tail: false });
    assert_detected_with_snapshots(1, Rules { install, ..Rules::PAPER }, "durable on");
}

#[test]
fn checker_detects_install_that_keeps_conflicting_tail() {
    let install = |view: &View<'_, Command>| rules::install(view).map(|_| Install { keep_tail: true });
    assert_detected_with_snapshots(1, Rules { install, ..Rules::PAPER }, "does not match");
}

#[test]
fn checker_detects_installing_a_stale_snapshot() {
    let install = |_: &View<'_, Command>| Some(Install { keep_tail: true });
    assert_detected_with_snapshots(1, Rules { install, ..Rules::PAPER }, "goes back");
}

/// The harness's durability assertion fires before the checker does.
#[test]
#[should_panic(expected = "acknowledges")]
fn harness_detects_snapshot_acked_but_not_installed() {
    assert_detected_with_snapshots(1, Rules { install: |_| None, ..Rules::PAPER }, "never said");
}

/// Runs 200 seeds with snapshots sent in three chunks, and returns the first violation.
fn first_violation_with_chunks(rules: Rules<Command>, next_event: fn(&mut Simulation)) -> Option<String> {
    let run_one = |seed| {
        let sim = Simulation::new(seed, rules, 2).with_chunks(3);
        simulate(seed, sim, next_event, Simulation::check_liveness).err()
    };
    (0..200).find_map(run_one)
}

#[test]
#[should_panic(expected = "restores [(Snapshot")]
fn harness_detects_mixing_chunks_of_two_snapshots() {
    let arrived = |_: &View<'_, Command>, partial: Option<&PartialSnapshot>| {
        partial.map_or(0, |partial| partial.arrived)
    };
    first_violation_with_chunks(Rules { arrived, ..Rules::PAPER }, Simulation::random_event);
}

/// Runs a random event that spares the leader, because a new leader would restart every snapshot
/// transfer.
fn event_with_stable_leader(sim: &mut Simulation) {
    let Some(leader) = sim.cluster.leader() else { return sim.random_event() };
    let id = sim.random_node();
    match sim.rng.below(40) {
        0 if id != leader => sim.crash(id),
        1..3 => sim.restart(id),
        3..5 => sim.step(leader, Server::heartbeat),
        5..8 => sim.request(leader),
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
