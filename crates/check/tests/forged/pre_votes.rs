//! Tests the check that a node which handles a pre-vote request may reply, but must not change
//! its state.

use crate::harness::{FakeNode, Harness, entries, violation_lines};
use whitewater_check::observe::{Kind, MessageInfo, MessageName, Observe, Role};
use whitewater_check::property::Property;
use whitewater_check::statement::Changed;
use whitewater_check::types::NodeId;

fn message_with_name(name: &str) -> MessageInfo {
    let kind = Kind::Named(MessageName::new(name).expect("the name is short"));
    MessageInfo { kind, term: 3, ..MessageInfo::default() }
}

/// A cluster in which follower n2 is in term 3 and holds two entries, of which one is committed.
fn cluster_with_follower() -> Harness {
    let mut harness = Harness::new(3);
    for n in [1, 2] {
        harness.set_durable_log(n, 1, &[(1, 0), (3, 1)]);
    }
    harness.commit(2, 1);
    harness.set_role(2, Role::Follower, 3);
    harness
}

/// Node n2 handles a message from n1. While it does, the callback `mutate_node` modifies n2's state.
fn handle_message(harness: &mut Harness, name: &str, mutate_node: impl FnOnce(&mut FakeNode)) {
    let at = harness.next_event_at(2);
    harness.checks.on_receive(at, NodeId(0), &message_with_name(name));
    mutate_node(harness.node(2));
    harness.checks.on_step(at, &harness.nodes[1]);
    harness.node(2).seen();
}

#[test]
fn changing_term_role_or_log_on_pre_vote_is_rejected() {
    type NodeMutation = fn(&mut FakeNode);
    let cases: [(NodeMutation, &str); 4] = [
        (|node| node.term = 4, "n2 went from term 3 to term 4 while handling it"),
        (|node| node.role = Role::Candidate, "n2 changed role from follower to candidate while handling it"),
        (
            |node| (node.log, node.first_changed_index) = (entries(&[(1, 0)]), Some(2)),
            "n2 changed its log (last index now 1) while handling it",
        ),
        (
            |node| (node.log, node.first_changed_index) = (entries(&[(1, 0), (2, 2)]), Some(2)),
            "n2 changed its log (last index now 2) while handling it",
        ),
    ];
    for (mutate_node, expected_text) in cases {
        let mut harness = cluster_with_follower();
        handle_message(&mut harness, "PreVote", mutate_node);
        let finding = harness.assert_only_violation(Property::PreVoteChangesNothing);
        assert_eq!(violation_lines(finding), ["n2 received a PreVote request from n1", expected_text]);
    }
}

#[test]
fn writing_hard_state_or_resetting_timer_on_pre_vote_is_rejected() {
    let vote_write = Changed::HardState { term: 3, vote: Some(NodeId(0)) };
    for (state_change, expected_text) in [
        (vote_write, "n2 wrote term 3 and a vote for n1 while handling it"),
        (Changed::ElectionTimer, "n2 reset its election timer while handling it"),
    ] {
        let mut harness = cluster_with_follower();
        let at = harness.next_event_at(2);
        harness.checks.on_receive(at, NodeId(0), &message_with_name("PreVote"));
        assert!(
            harness.checks.may_be_handling_pre_vote(NodeId(1))
                && !harness.checks.may_be_handling_pre_vote(NodeId(0))
        );
        harness.checks.on_pre_vote_side_effect(NodeId(1), state_change);
        harness.checks.on_step(at, &harness.nodes[1]);
        assert_eq!(
            violation_lines(harness.assert_only_violation(Property::PreVoteChangesNothing))[1],
            expected_text
        );
        assert!(!harness.checks.may_be_handling_pre_vote(NodeId(1)), "the step is over");
    }
}

#[test]
fn term_and_role_may_change_outside_pre_vote_request_handling() {
    let mut harness = cluster_with_follower();
    handle_message(&mut harness, "PreVote", |_| ());
    handle_message(&mut harness, "PreVote", |node| {
        (node.last_applied, node.first_changed_index) = (1, Some(1))
    });
    handle_message(&mut harness, "PreVoteReply", |node| (node.term, node.role) = (4, Role::Candidate));
    harness.set_role(2, Role::Follower, 5);
    harness.assert_no_violation();
    assert!(harness.checks.was_checked(Property::PreVoteChangesNothing));
}

/// A crash or a disk failure can interrupt the handling of a pre-vote request. State changes seen
/// afterwards must not be attributed to that request.
#[test]
fn pre_vote_handling_interrupted_by_crash_or_disk_error_is_not_checked() {
    for node_crashes in [true, false] {
        let mut harness = cluster_with_follower();
        harness.receive(2, 1, message_with_name("PreVote"));
        harness.checks.on_pre_vote_side_effect(NodeId(1), Changed::ElectionTimer);
        if node_crashes {
            harness.crash(2);
            harness.restart(2, 3, entries(&[(1, 0), (3, 1)]));
        }
        harness.finish_step(2);
        harness.assert_no_violation();
    }
}

#[test]
fn pre_vote_check_does_not_run_without_pre_vote_request() {
    let mut harness = cluster_with_follower();
    handle_message(&mut harness, "PreVoteReply", |_| ());
    handle_message(&mut harness, "TimeoutNow", |node| node.term = 4);
    harness.assert_no_violation();
    assert!(!harness.checks.was_checked(Property::PreVoteChangesNothing));
}
