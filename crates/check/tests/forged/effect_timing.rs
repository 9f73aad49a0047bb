//! Tests that each visible action of a node (such as replying to a client or applying an entry) is
//! checked against the disks and the configuration at that moment, not at the end of the step.

use crate::harness::{Harness, append_entries, entries, request_vote, violation_lines, vote_reply};
use crate::members::{
    append_config, append_entry, cluster_led_by_n1, cluster_with_config, joint_config, replicate_log,
    voter_config, with_learners,
};
use whitewater_check::checks::Checks;
use whitewater_check::membership::QuorumSizes;
use whitewater_check::observe::{Kind, MessageInfo, MessageName, Role};
use whitewater_check::operation::Operation;
use whitewater_check::property::Property;
use whitewater_check::types::{At, Command, Entry, NodeId};

const PUT_OPERATION: Operation = Operation::Put { key: 1, value: 1 };

/// Makes n1 commit entry 1 in a three-node cluster, with the entry in n1's memory and on n2's disk.
/// In that same step n1 fsyncs the entry and runs `emit_effect`, in the order that `fsyncs_first`
/// selects.
fn commit_step_with_effect(emit_effect: impl Fn(&mut Checks, At, Command), fsyncs_first: bool) -> Harness {
    let mut harness = Harness::new(3);
    harness.elect(1, 1, &[2]);
    let command = harness.invoke(1, PUT_OPERATION);
    harness.set_log(1, 1, &[(1, 1)]);
    harness.set_durable_log(2, 1, &[(1, 1)]);
    let at = harness.next_event_at(1);
    for is_fsync in [fsyncs_first, !fsyncs_first] {
        match is_fsync {
            true => harness.checks.on_durable(at, None, Some((1, &entries(&[(1, 1)])))),
            false => emit_effect(&mut harness.checks, at, command),
        }
    }
    harness.node(1).commit_index = 1;
    harness.checks.on_step(at, &harness.nodes[0]);
    harness
}

#[track_caller]
fn assert_requires_fsync(property: Property, emit_effect: impl Fn(&mut Checks, At, Command)) {
    commit_step_with_effect(&emit_effect, true).assert_no_violation();
    let effect_before_fsync = commit_step_with_effect(&emit_effect, false);
    assert_eq!(
        violation_lines(effect_before_fsync.assert_only_violation(property))[1],
        "entry 1 is durable on 1 of 3 voters"
    );
}

#[test]
fn client_reply_requires_entry_durable_on_quorum() {
    assert_requires_fsync(Property::AcknowledgedMeansKept, |checks, at, command| {
        checks.on_apply(at, 1, Some(command), 0, 7);
        checks.on_reply(at, command, 1);
    });
}

#[test]
fn client_reply_sent_before_apply_requires_entry_durable_on_quorum() {
    assert_requires_fsync(Property::AcknowledgedMeansKept, |checks, at, command| {
        checks.on_reply(at, command, 1);
        checks.on_apply(at, 1, Some(command), 0, 7);
        checks.on_response(at, command, 0, None);
    });
}

#[test]
fn applying_or_announcing_commit_requires_entry_durable_on_quorum() {
    assert_requires_fsync(Property::CommitDurability, |checks, at, _| checks.on_first_apply(at, 1));
    for kind in [Kind::AppendEntries, Kind::Named(MessageName::new("MsgHeartbeat").unwrap())] {
        let message = MessageInfo { kind, commit_index: Some(1), ..append_entries(1, 1, 0) };
        assert_requires_fsync(Property::CommitDurability, |checks, at, _| {
            checks.on_send_commit_index(at, &message)
        });
    }
}

#[test]
fn commit_quorum_may_use_configuration_appended_but_not_yet_persisted() {
    let commit_on_learner = |promotes_learner: bool| {
        let mut harness = cluster_with_config(with_learners(voter_config(&[1, 2]), &[3, 4]));
        harness.elect(1, 1, &[2]);
        append_entry(&mut harness, 1, None);
        replicate_log(&mut harness, 1, &[3, 4]);
        let members = with_learners(voter_config(&[1, 2, 3]), &[4]);
        if promotes_learner {
            let leader = harness.node(1);
            leader.log.push(Entry { term: 1, command: members.to_command() });
            (leader.members, leader.first_changed_index) = (Some(members), Some(2));
        }
        let at = harness.next_event_at(1);
        harness.checks.on_first_apply(at, 1);
        harness.checks.on_suspend(at, &harness.nodes[0]);
        // Learner n4 advances its commit index while the leader is still blocked on its disk.
        harness.commit(4, 1);
        harness
    };
    commit_on_learner(true).assert_no_violation();
    commit_on_learner(false).assert_only_violation(Property::CommitDurability);
}

#[test]
fn commit_quorum_may_use_configuration_that_was_compacted_immediately() {
    let mut harness = cluster_led_by_n1();
    append_config(&mut harness, 1, joint_config(&[1, 2, 3], &[1]));
    replicate_log(&mut harness, 1, &[2, 3]);
    harness.commit(1, 2);
    let (at, only_n1_config) = (harness.next_event_at(1), voter_config(&[1]));
    harness.checks.on_durable(
        at,
        None,
        Some((3, &[Entry { term: 1, command: only_n1_config.to_command() }])),
    );
    harness.checks.on_first_apply(at, 3);
    let leader = harness.node(1);
    leader.log.push(Entry { term: 1, command: only_n1_config.to_command() });
    (leader.last_included, leader.first_changed_index, leader.members) =
        ((3, 1), Some(4), Some(only_n1_config));
    harness.checks.on_suspend(at, &harness.nodes[0]);
    harness.assert_no_violation();
}

#[test]
fn a_membership_change_is_acknowledged_only_after_its_fsync() {
    let acknowledge_change = |fsyncs_first: bool| {
        let mut harness = cluster_led_by_n1();
        let members = voter_config(&[1, 2]);
        append_config(&mut harness, 1, members);
        let log = harness.node(1).log.clone();
        harness.persist_log(2, 2, &log[1..]);
        let at = harness.next_event_at(1);
        for is_fsync in [fsyncs_first, !fsyncs_first] {
            match is_fsync {
                true => harness.checks.on_durable(at, None, Some((2, &log[1..]))),
                false => harness.checks.on_membership_ack(at, members),
            }
        }
        harness.node(1).commit_index = 2;
        harness.checks.on_step(at, &harness.nodes[0]);
        harness
    };
    acknowledge_change(true).assert_no_violation();
    acknowledge_change(false).assert_only_violation(Property::AcknowledgedMeansKept);
}

#[test]
fn vote_sent_during_leader_fsync_does_not_count_for_election() {
    let mut harness = Harness::new(5);
    harness.gather_votes(1, 1, &[2]);
    let at = harness.next_event_at(1);
    harness.persist_term(3, 1, Some(1));
    harness.send(3, 1, vote_reply(1, true));
    harness.node(1).role = Role::Leader;
    harness.checks.on_step(at, &harness.nodes[0]);
    harness.assert_only_violation(Property::ElectedByAQuorum);
}

#[test]
fn leader_must_fsync_its_own_vote_before_sending_entries() {
    let run_election = |fsyncs_first: bool| {
        let mut harness = Harness::new(3);
        harness.persist_term(1, 1, None);
        harness.send(1, 2, request_vote(1));
        harness.set_role(1, Role::Candidate, 1);
        harness.persist_term(2, 1, Some(1));
        harness.send(2, 1, vote_reply(1, true));
        for is_fsync in [fsyncs_first, !fsyncs_first] {
            if is_fsync {
                harness.persist_term(1, 1, Some(1))
            } else {
                harness.send(1, 2, append_entries(1, 0, 0))
            }
        }
        harness.set_role(1, Role::Leader, 1);
        harness
    };
    run_election(true).assert_no_violation();
    run_election(false).assert_only_violation(Property::PersistBeforeSend);
}

#[test]
fn flexible_quorum_sizes_override_majority_quorums() {
    let elect_and_commit = |voting_nodes: &[u8], replica_count: u8| {
        let mut harness = Harness::new(5);
        harness.checks.use_quorum_sizes(&QuorumSizes::default().with(5, 4, 2).unwrap());
        harness.elect(1, 1, voting_nodes);
        (1..=replica_count).for_each(|n| harness.set_durable_log(n, 1, &[(1, 0)]));
        harness.commit(1, 1);
        harness.recheck_full_logs();
        harness
    };
    elect_and_commit(&[2, 3, 4], 2).assert_no_violation();
    elect_and_commit(&[2, 3, 4], 1).assert_only_violation(Property::CommitDurability);
    assert!(
        violation_lines(elect_and_commit(&[2, 3], 2).assert_only_violation(Property::ElectedByAQuorum))[1]
            .ends_with("requires 4 of 5 votes")
    );
}

#[test]
fn pre_vote_is_checked_when_granted_not_after_fsync() {
    let grant_pre_vote = |min_election_timeout| {
        let mut harness = Harness::new(3);
        let message_named = |name, granted| MessageInfo {
            kind: Kind::Named(MessageName::new(name).unwrap()),
            granted,
            ..request_vote(1)
        };
        harness.elect(1, 1, &[2, 3]);
        harness.checks.set_min_election_timeout(NodeId(1), min_election_timeout);
        harness.send(3, 2, message_named("RequestPreVote", None));
        harness.finish_step(3);
        harness.receive(2, 1, append_entries(1, 0, 0));
        let at = harness.next_event_at(2);
        harness.checks.on_receive(at, NodeId(2), &message_named("RequestPreVote", None));
        harness.checks.on_send(at, NodeId(2), &message_named("RequestPreVoteResponse", Some(true)));
        harness.checks.on_step(At { time: at.time + 1_000_000, ..at }, &harness.nodes[1]);
        harness
    };
    grant_pre_vote(500).assert_no_violation();
    grant_pre_vote(5_000).assert_only_violation(Property::PreVoteByTheRule);
}
