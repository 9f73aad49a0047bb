//! Tests that a step which crashes or waits for its disk is judged by its effects, as is the step that elects a leader.

use crate::harness::{Harness, append_ack, append_entries, entries, named};
use whitewater_check::facts::SimulatorFacts;
use whitewater_check::observe::Role;
use whitewater_check::property::Property;
use whitewater_check::types::{At, NodeId, Term};

fn crash_in_step(harness: &mut Harness, at: At) {
    harness.checks.on_suspend(at, &harness.nodes[at.node.slot()]);
    harness.checks.on_unfinished_step(at, &harness.nodes[at.node.slot()]);
    harness.checks.on_crash(at);
}

/// Begins a step in which node `n` becomes leader of its term, and sends a heartbeat if `sends` is true.
fn begin_to_lead(harness: &mut Harness, n: u8, sends: bool) -> At {
    let at = harness.next_event_at(n);
    harness.node(n).role = Role::Leader;
    if sends {
        let heartbeat = append_entries(harness.node(n).term, 0, 0);
        harness.checks.on_send(at, NodeId(n % 3), &heartbeat);
    }
    at
}

fn write_log(harness: &mut Harness, at: At, log: &[(Term, u64)]) {
    let node = &mut harness.nodes[at.node.slot()];
    node.log = entries(log);
    node.first_changed_index = Some(1);
    harness.checks.on_log_write(at);
}

#[test]
fn second_leader_is_judged_by_its_messages() {
    for sends in [false, true] {
        let mut harness = Harness::new(3);
        harness.elect(1, 1, &[2]);
        harness.gather_votes(3, 1, &[]);
        let at = begin_to_lead(&mut harness, 3, sends);
        harness.checks.on_suspend(at, &harness.nodes[2]);
        if !sends {
            harness.assert_no_violation();
            continue;
        }
        assert_eq!(harness.assert_violated(Property::ElectionSafety).at, at);
        harness.end_step(at);
        assert_eq!(harness.checks.findings().invariant_violations()[0].count, 1);
    }
}

#[test]
fn leader_that_crashed_as_it_won_still_counts() {
    let mut harness = Harness::new(3);
    harness.gather_votes(1, 1, &[2]);
    let at = begin_to_lead(&mut harness, 1, true);
    crash_in_step(&mut harness, at);
    harness.assert_no_violation();
    harness.elect(3, 1, &[]);
    assert_eq!(harness.assert_violated(Property::ElectionSafety).facts[0].at, at);
}

#[test]
fn leader_only_appends_in_the_step_that_elects_it() {
    for crashes in [false, true] {
        for (log, is_allowed) in [(&[(2, 0)][..], false), (&[(1, 1), (2, 0)], true)] {
            let mut harness = Harness::new(3);
            harness.set_durable_log(1, 1, &[(1, 1)]);
            harness.gather_votes(1, 2, &[2]);
            let at = begin_to_lead(&mut harness, 1, true);
            write_log(&mut harness, at, log);
            if crashes {
                crash_in_step(&mut harness, at);
            } else {
                harness.end_step(at);
            }
            assert_eq!(
                harness.checks.findings().violation_of(Property::LeaderAppendOnly).is_none(),
                is_allowed
            );
        }
    }
}

#[test]
fn leader_that_wins_without_votes_may_adopt_another_log() {
    let mut harness = Harness::new(3);
    harness.set_durable_log(1, 1, &[(1, 1)]);
    harness.gather_votes(1, 2, &[]);
    let at = begin_to_lead(&mut harness, 1, false);
    write_log(&mut harness, at, &[(2, 0)]);
    harness.end_step(at);
    harness.assert_no_violation();
}

#[test]
fn leader_that_crashed_as_it_won_needs_the_committed_entries() {
    let mut harness = Harness::new(3);
    harness.elect(1, 1, &[2]);
    harness.set_durable_log(1, 1, &[(1, 1)]);
    harness.set_durable_log(2, 1, &[(1, 1)]);
    harness.commit(1, 1);
    harness.gather_votes(3, 2, &[2]);
    let at = begin_to_lead(&mut harness, 3, true);
    crash_in_step(&mut harness, at);
    harness.assert_only_violation(Property::LeaderCompleteness);
}

#[test]
fn durable_entries_of_a_crashed_step_must_match() {
    for is_durable in [false, true] {
        let mut harness = Harness::new(3);
        harness.set_durable_log(1, 1, &[(1, 1)]);
        let at = harness.next_event_at(2);
        write_log(&mut harness, at, &[(1, 2)]);
        if is_durable {
            harness.checks.on_durable(at, None, Some((1, &entries(&[(1, 2)]))));
        }
        crash_in_step(&mut harness, at);
        assert_eq!(harness.checks.findings().violation_of(Property::LogMatching).is_some(), is_durable);
    }
}

#[test]
fn acknowledgement_of_a_crashed_step_must_be_durable() {
    for is_durable in [false, true] {
        let mut harness = Harness::new(3);
        harness.persist_term(2, 1, None);
        harness.set_role(2, Role::Follower, 1);
        let at = harness.next_event_at(2);
        write_log(&mut harness, at, &[(1, 1)]);
        if is_durable {
            harness.checks.on_durable(at, None, Some((1, &entries(&[(1, 1)]))));
        }
        harness.checks.on_send(at, NodeId(0), &append_ack(1, 1));
        crash_in_step(&mut harness, at);
        assert_eq!(harness.checks.findings().violation_of(Property::PersistBeforeSend).is_none(), is_durable);
        if is_durable {
            harness.restart(2, 1, entries(&[(1, 1)]));
            harness.assert_no_violation();
        }
    }
}

#[test]
fn timeout_now_of_a_crashed_step_must_wait_for_its_target() {
    let mut harness = Harness::new(3);
    harness.elect(1, 1, &[2]);
    harness.set_durable_log(1, 1, &[(1, 1)]);
    harness.node(1).peer_progress = vec![None, Some((0, 1)), None];
    let at = harness.next_event_at(1);
    harness.checks.on_send(at, NodeId(1), &named("TimeoutNow", 1, None));
    crash_in_step(&mut harness, at);
    harness.assert_only_violation(Property::TransferByTheRule);
}

#[test]
fn entries_that_are_only_on_a_disk_are_judged_at_the_end() {
    for (disk, is_wrong) in [([(1, 1), (1, 2)], false), ([(2, 3), (1, 2)], true), ([(1, 1), (1, 4)], true)] {
        let mut harness = Harness::new(3);
        harness.set_durable_log(1, 1, &[(1, 1), (1, 2)]);
        harness.persist_log(2, 1, &entries(&disk));
        harness.assert_no_violation();
        let at = harness.next_event_at(2);
        harness.checks.on_final_disk(at, 0, &entries(&disk));
        if is_wrong {
            assert_eq!(harness.assert_violated(Property::LogMatching).at, at);
        } else {
            harness.assert_no_violation();
        }
    }
}
