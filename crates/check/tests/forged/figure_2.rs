//! Tests the rules of figure 2 that are judged from messages and timers.

use crate::harness::{Harness, append_ack, append_entries, entries, named, request_vote, vote_reply};
use whitewater_check::departures::{Departure, Departures};
use whitewater_check::facts::SimulatorFacts;
use whitewater_check::observe::{MessageInfo, Role};
use whitewater_check::property::Property;
use whitewater_check::types::{At, NodeId, Term};

const MS: u64 = 1_000_000;
const N1: NodeId = NodeId(0);
const N2: NodeId = NodeId(1);

/// Three nodes with the default timing.
fn cluster() -> Harness {
    let mut harness = Harness::new(3);
    harness.checks.set_timing(150 * MS, 50 * MS);
    for node in 0..3 {
        harness.checks.set_min_election_timeout(NodeId(node), 150 * MS);
    }
    harness
}

/// n1 has won term 1 with the vote of n2, and has sent nothing since.
fn cluster_with_leader() -> Harness {
    let mut harness = cluster();
    harness.gather_votes(1, 1, &[]);
    harness.persist_term(2, 1, Some(1));
    harness.node(2).term = 1;
    exchange(&mut harness, 2, 1, request_vote(1), vote_reply(1, true));
    harness.set_role(1, Role::Leader, 1);
    harness
}

/// Each step of the harness takes a microsecond.
fn wait(harness: &mut Harness, millis: u32) {
    harness.current_step += millis * 1000;
}

/// Node `n` receives a request, and replies in the same step.
fn exchange(harness: &mut Harness, n: u8, from: u8, request: MessageInfo, reply: MessageInfo) -> At {
    let at = harness.next_event_at(n);
    harness.checks.on_receive(at, NodeId(from - 1), &request);
    harness.checks.on_send(at, NodeId(from - 1), &reply);
    harness.end_step(at);
    at
}

fn send_heartbeats(harness: &mut Harness, count: u32) {
    for _ in 0..count {
        wait(harness, 50);
        harness.send(1, 2, append_entries(1, 0, 0));
        exchange(harness, 2, 1, append_entries(1, 0, 0), append_ack(1, 0));
        harness.receive(1, 2, append_ack(1, 0));
    }
}

fn start_election(harness: &mut Harness, n: u8, term: Term, leader_waited_until: u64) {
    harness.persist_term(n, term, Some(n));
    let at = harness.next_event_at(n);
    harness.checks.on_election(at, term, &|_| leader_waited_until);
    harness.checks.on_send(at, NodeId(n % 3), &request_vote(term));
    harness.set_role(n, Role::Candidate, term);
}

#[track_caller]
fn assert_only_departures(harness: &Harness, expected: &[Departure]) {
    harness.assert_no_violation();
    let departures = Departures::from(harness.checks.findings()).iter().map(|(departure, _)| departure);
    assert_eq!(Vec::from_iter(departures), expected);
}

#[test]
fn follower_in_steady_contact_starts_no_election() {
    let election_after = |heartbeats, millis, excuse: fn(&mut Harness)| {
        let mut harness = cluster_with_leader();
        send_heartbeats(&mut harness, heartbeats);
        excuse(&mut harness);
        wait(&mut harness, millis);
        start_election(&mut harness, 2, 2, u64::from(heartbeats) * 50 * MS);
        harness
    };
    let use_election_timer = |harness: &mut Harness| harness.checks.on_election_timeout(N1);
    election_after(4, 10, |_| ()).assert_only_violation(Property::StaysWithLeader);
    election_after(4, 40, use_election_timer).assert_only_violation(Property::StaysWithLeader);
    // A system with its own timer may have far shorter timeouts than the scenario.
    assert_only_departures(&election_after(4, 20, |_| ()), &[]);
    // Coarse ticks shorten a timeout, and a heartbeat can overtake a node that has timed out.
    assert_only_departures(&election_after(4, 60, use_election_timer), &[]);
    assert_only_departures(&election_after(1, 10, |_| ()), &[]);
    let excuses: [fn(&mut Harness); 7] = [
        |harness| {
            harness.checks.on_forced_timeout(N2);
            harness.checks.on_election_timeout(N2);
        },
        |harness| harness.checks.on_wake_up(N2),
        |harness| harness.checks.set_min_election_timeout(N2, 15 * MS),
        |harness| harness.send(1, 2, named("TimeoutNow", 1, None)),
        |harness| harness.receive(2, 1, named("TakeOver", 1, None)),
        |harness| harness.set_role(1, Role::Follower, 1),
        |harness| harness.checks.set_timing(150 * MS, 100 * MS),
    ];
    for excuse in excuses {
        assert_only_departures(&election_after(4, 1, excuse), &[]);
    }
}

#[test]
fn system_with_its_own_timeouts_is_not_held_to_those_of_the_scenario() {
    for uses_election_timer in [false, true] {
        let mut harness = cluster_with_leader();
        harness.checks.set_timing(900 * MS, 50 * MS);
        harness.checks.set_min_election_timeout(N2, 900 * MS);
        if uses_election_timer {
            harness.checks.on_election_timeout(N1);
        }
        send_heartbeats(&mut harness, 20);
        wait(&mut harness, 200);
        start_election(&mut harness, 2, 2, 0);
        assert_eq!(harness.checks.findings().is_empty(), !uses_election_timer);
    }
}

#[test]
fn early_pre_vote_and_election_after_a_vote_fail_nothing() {
    let mut harness = cluster_with_leader();
    send_heartbeats(&mut harness, 4);
    harness.send(2, 3, named("PreVote", 2, None));
    assert_only_departures(&harness, &[Departure::EarlyPreVote]);

    let mut harness = cluster_with_leader();
    wait(&mut harness, 10);
    start_election(&mut harness, 2, 2, 0);
    assert_only_departures(&harness, &[Departure::VoteKeepsTimer]);
}

#[test]
fn leader_must_not_let_a_follower_time_out() {
    for heartbeats in [0, 2] {
        let timeout_after = |millis, prepare: fn(&mut Harness), waited_until| {
            let mut harness = cluster_with_leader();
            send_heartbeats(&mut harness, heartbeats);
            prepare(&mut harness);
            wait(&mut harness, millis);
            start_election(&mut harness, 2, 2, waited_until);
            harness
        };
        let harness = timeout_after(200, |_| (), 0);
        assert_eq!(harness.assert_only_violation(Property::StaysWithLeader).facts[0].at.node, N1);
        timeout_after(100, |_| (), 0).assert_no_violation();
        // The leader waits for its disk or for a reply, a client wakes the follower, or the follower's clock is fast.
        timeout_after(200, |_| (), 190 * MS).assert_no_violation();
        timeout_after(200, |harness| harness.send(1, 2, append_entries(1, 0, 0)), 0).assert_no_violation();
        timeout_after(200, |harness| harness.checks.on_wake_up(N2), 0).assert_no_violation();
        timeout_after(200, |harness| harness.checks.set_min_election_timeout(N1, 300 * MS), 0)
            .assert_no_violation();
    }
}

#[test]
fn leader_must_not_leave_out_one_follower() {
    let election_after = |prepare: fn(&mut Harness), each_round: fn(&mut Harness)| {
        let mut harness = cluster_with_leader();
        send_heartbeats(&mut harness, 2);
        prepare(&mut harness);
        for _ in 0..4 {
            wait(&mut harness, 50);
            harness.send(1, 3, append_entries(1, 0, 0));
            each_round(&mut harness);
        }
        start_election(&mut harness, 2, 2, 0);
        harness
    };
    let harness = election_after(|_| (), |_| ());
    assert!(
        harness.assert_only_violation(Property::StaysWithLeader).facts[0].text.contains("others than n2")
    );
    // n3 may relay a custom message, and a leader that hibernates may have told n2 to sleep.
    election_after(|_| (), |harness| harness.send(1, 3, named("Relay", 1, None))).assert_no_violation();
    election_after(|harness| harness.checks.allow_hibernation(N1), |_| ()).assert_no_violation();
}

#[test]
fn no_other_reply_makes_up_for_a_lost_request() {
    let extra_replies: [fn(&mut Harness); 4] = [
        |harness| harness.receive(1, 3, append_ack(1, 0)),
        |harness| {
            harness.checks.on_duplicate(N2, N1, append_ack(1, 0).kind);
            harness.receive(1, 2, append_ack(1, 0));
        },
        |harness| {
            harness.checks.on_duplicate(N1, N2, append_entries(1, 0, 0).kind);
            exchange(harness, 2, 1, append_entries(1, 0, 0), append_ack(1, 0));
            harness.receive(1, 2, append_ack(1, 0));
        },
        |harness| {
            harness.send(2, 1, append_ack(1, 0));
            harness.receive(1, 2, append_ack(1, 0));
        },
    ];
    for (extra_reply, is_lost) in extra_replies.into_iter().flat_map(|reply| [(reply, true), (reply, false)])
    {
        let mut harness = cluster_with_leader();
        send_heartbeats(&mut harness, 2);
        extra_reply(&mut harness);
        if is_lost {
            harness.send(1, 2, append_entries(1, 0, 0));
        }
        wait(&mut harness, 200);
        start_election(&mut harness, 2, 2, 0);
        assert_eq!(harness.checks.findings().is_empty(), is_lost);
    }
}

#[test]
fn follower_acknowledges_only_entries_of_its_leader() {
    for (leader_log, follower_log, follower_term, is_allowed) in [
        (&[(1, 1), (2, 2)][..], &[(1, 1), (2, 2)][..], 2, true),
        (&[(1, 1), (2, 2)], &[(1, 1), (1, 3)], 2, false),
        (&[(1, 1)], &[(1, 1), (1, 3)], 2, false),
        // The leader's step may not have ended, or a later leader has replaced the entry during the fsync.
        (&[(1, 1)], &[(1, 1), (2, 2)], 2, true),
        (&[(1, 1), (2, 2)], &[(1, 1), (3, 3)], 3, true),
    ] {
        let mut harness = cluster();
        harness.set_durable_log(1, 1, &leader_log[..1]);
        harness.elect(1, 2, &[3]);
        harness.set_durable_log(1, 2, &leader_log[1..]);
        harness.persist_term(2, follower_term, None);
        harness.set_role(2, Role::Follower, follower_term);
        harness.set_durable_log(2, 1, follower_log);
        harness.send(2, 1, append_ack(2, 2));
        harness.finish_step(2);
        let violation = harness.checks.findings().violation_of(Property::Monotonicity);
        assert_eq!(violation.is_none(), is_allowed, "{leader_log:?}, {follower_log:?}");
    }
}

#[test]
fn only_a_leader_sends_entries() {
    let send_in = |n, term| {
        let mut harness = cluster_with_leader();
        harness.persist_term(1, 2, None);
        harness.set_role(1, Role::Follower, 2);
        harness.send(n, 3, append_entries(term, 0, 0));
        harness.finish_step(n);
        harness
    };
    // A request of the term that it led may leave late.
    send_in(1, 1).assert_no_violation();
    send_in(1, 2).assert_only_violation(Property::ElectedByAQuorum);
    send_in(2, 1).assert_violated(Property::ElectionSafety);
}

#[test]
fn vote_needs_an_up_to_date_log() {
    for (voter_log, is_durable, is_allowed) in [
        (&[(1, 1), (1, 2)][..], true, false),
        (&[(2, 3)], true, false),
        (&[(1, 1)], true, true),
        (&[(1, 1), (1, 2)], false, true),
    ] {
        let mut harness = cluster();
        harness.set_durable_log(1, 1, &[(1, 1)]);
        harness.set_log(2, 1, voter_log);
        if is_durable {
            harness.persist_log(2, 1, &entries(voter_log));
        }
        harness.gather_votes(1, 3, &[]);
        harness.set_role(2, Role::Follower, 3);
        harness.persist_term(2, 3, Some(1));
        exchange(&mut harness, 2, 1, request_vote(3), vote_reply(3, true));
        let violation = harness.checks.findings().violation_of(Property::ElectedByAQuorum);
        assert_eq!(violation.is_none(), is_allowed, "{voter_log:?}");
    }
}

#[test]
fn stale_request_changes_no_log() {
    for (request, is_allowed) in
        [(append_entries(1, 0, 1), false), (append_entries(2, 0, 1), true), (append_entries(1, 0, 3), true)]
    {
        let mut harness = cluster();
        harness.set_role(2, Role::Follower, 2);
        let at = harness.next_event_at(2);
        harness.checks.on_receive(at, N1, &request);
        harness.node(2).log = entries(&[(1, 1)]);
        harness.node(2).first_changed_index = Some(1);
        harness.end_step(at);
        assert_eq!(harness.checks.findings().violation_of(Property::TermsGoUp).is_none(), is_allowed);
    }
}

#[test]
fn stale_request_is_not_acknowledged_in_its_term() {
    let rejection = MessageInfo { granted: Some(false), ..append_ack(1, 1) };
    for (reply, is_allowed) in
        [(append_ack(1, 1), false), (rejection, true), (append_ack(2, 1), true), (append_ack(1, 2), true)]
    {
        let mut harness = cluster();
        harness.set_role(2, Role::Follower, 2);
        exchange(&mut harness, 2, 1, append_entries(1, 0, 1), reply);
        assert_eq!(harness.checks.findings().violation_of(Property::TermsGoUp).is_none(), is_allowed);
    }
}

#[test]
fn leader_whose_followers_answer_starts_no_election() {
    let is_violated_after = |excuse: fn(&mut Harness)| {
        let mut harness = cluster_with_leader();
        send_heartbeats(&mut harness, 2);
        excuse(&mut harness);
        start_election(&mut harness, 1, 2, 0);
        harness.checks.findings().violation_of(Property::StaysWithLeader).is_some()
    };
    assert!(is_violated_after(|_| {}));
    assert!(!is_violated_after(|harness| wait(harness, 150)));
    assert!(!is_violated_after(|harness| harness.send(1, 3, append_entries(1, 0, 0))));
    assert!(!is_violated_after(|harness| harness.checks.on_wake_up(N1)));
}

#[test]
fn request_starts_within_the_log_of_its_sender() {
    for (prev_log_index, is_allowed) in [(1, true), (2, false)] {
        let mut harness = cluster_with_leader();
        harness.send(1, 2, append_entries(1, prev_log_index, 0));
        harness.set_log(1, 1, &[(1, 1)]);
        assert_eq!(harness.checks.findings().violation_of(Property::Monotonicity).is_none(), is_allowed);
    }
}

#[test]
fn needless_reset_of_the_election_timer_is_a_departure() {
    let rejection = MessageInfo { granted: Some(false), ..append_ack(1, 0) };
    for (request, reply, expected) in [
        (request_vote(1), vote_reply(1, false), &[Departure::RefusalResetsTimer][..]),
        (append_entries(1, 0, 0), rejection, &[Departure::StaleRequestResetsTimer]),
        (append_entries(2, 0, 0), rejection, &[]),
    ] {
        let mut harness = cluster();
        harness.set_role(2, Role::Follower, 2);
        let at = exchange(&mut harness, 2, 3, request, reply);
        assert_only_departures(&harness, &[]);
        harness.checks.on_election_timer_reset(at);
        assert_only_departures(&harness, expected);
    }
}

#[test]
fn reset_of_a_hidden_timer_is_inferred_from_a_long_wait() {
    for (refusal_count, gap, expected) in
        [(7, 100, &[Departure::RefusalResetsTimer][..]), (3, 100, &[]), (1, 900, &[])]
    {
        let mut harness = cluster();
        for term in 1..=6 {
            wait(&mut harness, 200);
            start_election(&mut harness, 3, term, 0);
        }
        start_election(&mut harness, 1, 6, 0);
        for _ in 0..refusal_count {
            wait(&mut harness, gap);
            exchange(&mut harness, 1, 3, request_vote(6), vote_reply(6, false));
        }
        wait(&mut harness, 200);
        start_election(&mut harness, 1, 7, 0);
        assert_only_departures(&harness, expected);
    }
}

#[test]
fn slow_requests_of_one_election_are_no_sample_of_the_timeout() {
    let mut harness = cluster();
    for term in 1..=6 {
        wait(&mut harness, 25);
        start_election(&mut harness, 3, term, 0);
    }
    start_election(&mut harness, 1, 6, 0);
    for _ in 0..5 {
        wait(&mut harness, 40);
        exchange(&mut harness, 1, 3, request_vote(6), vote_reply(6, false));
    }
    start_election(&mut harness, 1, 7, 0);
    assert_only_departures(&harness, &[]);
}

#[test]
fn vote_on_a_stale_request_is_a_departure() {
    for (term, expected) in [(1, &[Departure::StaleVoteRequestGranted][..]), (2, &[])] {
        let mut harness = cluster();
        harness.persist_term(2, 2, Some(1));
        exchange(&mut harness, 2, 1, request_vote(term), vote_reply(2, true));
        assert_only_departures(&harness, expected);
    }
}

#[test]
fn candidate_that_answers_its_leader_should_follow_it() {
    for (role, expected) in [(Role::Candidate, &[Departure::CandidateStays][..]), (Role::Follower, &[])] {
        let mut harness = cluster_with_leader();
        harness.gather_votes(3, 1, &[]);
        harness.node(3).role = role;
        for _ in 0..2 {
            exchange(&mut harness, 3, 1, append_entries(1, 0, 0), append_ack(1, 0));
        }
        assert_only_departures(&harness, expected);
    }
}

#[test]
fn leader_should_give_way_to_a_later_term() {
    for (heartbeats, expected) in [(4, &[Departure::LaterTermIgnored][..]), (1, &[])] {
        let mut harness = cluster_with_leader();
        let rejection = MessageInfo { granted: Some(false), ..append_ack(2, 0) };
        harness.receive(1, 3, rejection);
        send_heartbeats(&mut harness, heartbeats);
        harness.receive(1, 3, rejection);
        assert_only_departures(&harness, expected);
    }
}
