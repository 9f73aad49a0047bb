//! A node that handles a pre-vote request may reply, but must not change its state.

use crate::harness::{FakeNode, Harness, entries, fact_texts};
use whitewater_check::observe::{Kind, MessageInfo, MessageName, Observe, Role};
use whitewater_check::property::Property;
use whitewater_check::statement::Changed;
use whitewater_check::types::NodeId;

fn named_message(name: &str) -> MessageInfo {
    let kind = Kind::Named(MessageName::new(name).expect("the name is short"));
    MessageInfo { kind, term: 3, ..MessageInfo::default() }
}

/// n2 is in term 3 and holds two entries, the first one committed.
fn follower() -> Harness {
    let mut harness = Harness::new(3);
    for n in [1, 2] {
        harness.set_durable_log(n, 1, &[(1, 0), (3, 1)]);
    }
    harness.commit(2, 1);
    harness.set_role(2, Role::Follower, 3);
    harness
}

/// n2 handles a message from n1 in one step, during which `change` modifies it.
fn handle_message(harness: &mut Harness, name: &str, change: impl FnOnce(&mut FakeNode)) {
    let at = harness.next_step(2);
    harness.checks.received(at, NodeId(0), &named_message(name));
    change(harness.node(2));
    harness.checks.stepped(at, &harness.nodes[1]);
    harness.node(2).seen();
}

#[test]
fn changing_term_role_or_log_on_pre_vote_is_rejected() {
    type Change = fn(&mut FakeNode);
    let changes: [(Change, &str); 4] = [
        (|fake| fake.term = 4, "n2 went from term 3 to term 4 while handling it"),
        (|fake| fake.role = Role::Candidate, "n2 changed role from follower to candidate while handling it"),
        (
            |fake| (fake.log, fake.changed_from) = (entries(&[(1, 0)]), Some(2)),
            "n2 changed its log (last index now 1) while handling it",
        ),
        (
            |fake| (fake.log, fake.changed_from) = (entries(&[(1, 0), (2, 2)]), Some(2)),
            "n2 changed its log (last index now 2) while handling it",
        ),
    ];
    for (change, expected) in changes {
        let mut harness = follower();
        handle_message(&mut harness, "PreVote", change);
        let finding = harness.assert_only(Property::PreVoteChangesNothing);
        assert_eq!(fact_texts(finding), ["n2 received a PreVote request from n1", expected]);
    }
}

#[test]
fn writing_hard_state_or_resetting_timer_on_pre_vote_is_rejected() {
    let vote = Changed::HardState { term: 3, vote: Some(NodeId(0)) };
    for (changed, expected) in [
        (vote, "n2 wrote term 3 and a vote for n1 while handling it"),
        (Changed::ElectionTimer, "n2 reset its election timer while handling it"),
    ] {
        let mut harness = follower();
        let at = harness.next_step(2);
        harness.checks.received(at, NodeId(0), &named_message("PreVote"));
        assert!(harness.checks.handles_pre_vote(NodeId(1)) && !harness.checks.handles_pre_vote(NodeId(0)));
        harness.checks.changed_in_pre_vote(NodeId(1), changed);
        harness.checks.stepped(at, &harness.nodes[1]);
        assert_eq!(fact_texts(harness.assert_only(Property::PreVoteChangesNothing))[1], expected);
        assert!(!harness.checks.handles_pre_vote(NodeId(1)), "the step is over");
    }
}

#[test]
fn pre_vote_check_accepts_no_change_and_changes_in_other_steps() {
    let mut harness = follower();
    handle_message(&mut harness, "PreVote", |_| ());
    handle_message(&mut harness, "PreVote", |fake| (fake.applied, fake.changed_from) = (1, Some(1)));
    handle_message(&mut harness, "PreVoteReply", |fake| (fake.term, fake.role) = (4, Role::Candidate));
    harness.set_role(2, Role::Follower, 5);
    harness.assert_no_violation();
    assert!(harness.checks.observed(Property::PreVoteChangesNothing));
}

/// A crash ends the step, and a disk failure is reported in a separate step.
#[test]
fn pre_vote_check_ignores_interrupted_step() {
    for crashes in [true, false] {
        let mut harness = follower();
        harness.receive(2, 1, named_message("PreVote"));
        harness.checks.changed_in_pre_vote(NodeId(1), Changed::ElectionTimer);
        if crashes {
            harness.crash(2);
            harness.restart(2, 3, entries(&[(1, 0), (3, 1)]));
        }
        harness.step(2);
        harness.assert_no_violation();
    }
}

#[test]
fn pre_vote_check_is_not_observed_without_pre_vote_request() {
    let mut harness = follower();
    handle_message(&mut harness, "PreVoteReply", |_| ());
    handle_message(&mut harness, "TimeoutNow", |fake| fake.term = 4);
    harness.assert_no_violation();
    assert!(!harness.checks.observed(Property::PreVoteChangesNothing));
}
