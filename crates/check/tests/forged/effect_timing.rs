//! Each effect is checked against the disks and the configuration at the time it happens.

use crate::harness::{Harness, append, entries, fact_texts, granted, request_vote};
use crate::members::{
    append_config, append_entry, joint, led_by_n1, replicate, voters, with_initial_config, with_learners,
};
use whitewater_check::checks::Checks;
use whitewater_check::membership::QuorumSizes;
use whitewater_check::observe::{Kind, MessageInfo, MessageName, Role};
use whitewater_check::operation::Operation;
use whitewater_check::property::Property;
use whitewater_check::types::{At, Command, Entry, NodeId};

const PUT: Operation = Operation::Put { key: 1, value: 1 };

/// In a three-node cluster, n1 has entry 1 in memory and n2 has it on disk. n1 commits it in one
/// step, which has the effect and n1's fsync in either order.
fn commit_with(effect: impl Fn(&mut Checks, At, Command), syncs_first: bool) -> Harness {
    let mut harness = Harness::new(3);
    harness.elect(1, 1, &[2]);
    let command = harness.invoke(1, PUT);
    harness.set_log(1, 1, &[(1, 1)]);
    harness.set_durable_log(2, 1, &[(1, 1)]);
    let at = harness.next_step(1);
    for is_sync in [syncs_first, !syncs_first] {
        match is_sync {
            true => harness.checks.durable(at, None, Some((1, &entries(&[(1, 1)])))),
            false => effect(&mut harness.checks, at, command),
        }
    }
    harness.node(1).commit = 1;
    harness.checks.stepped(at, &harness.nodes[0]);
    harness
}

#[track_caller]
fn assert_needs_sync(property: Property, effect: impl Fn(&mut Checks, At, Command)) {
    commit_with(&effect, true).assert_no_violation();
    let effect_before_sync = commit_with(&effect, false);
    assert_eq!(
        fact_texts(effect_before_sync.assert_only(property))[1],
        "entry 1 is durable on 1 of 3 voters"
    );
}

#[test]
fn client_reply_requires_entry_durable_on_quorum() {
    assert_needs_sync(Property::AcknowledgedMeansKept, |checks, at, command| {
        checks.applied(at, 1, Some(command), 0, 7);
        checks.on_reply(at, command, 1);
    });
}

#[test]
fn premature_reply_sent_before_apply_is_reported_on_arrival() {
    assert_needs_sync(Property::AcknowledgedMeansKept, |checks, at, command| {
        checks.on_reply(at, command, 1);
        checks.applied(at, 1, Some(command), 0, 7);
        checks.answered(at, command, 0, None);
    });
}

#[test]
fn applying_or_announcing_commit_requires_entry_durable_on_quorum() {
    assert_needs_sync(Property::CommitDurability, |checks, at, _| checks.on_first_apply(at, 1));
    for kind in [Kind::AppendEntries, Kind::Named(MessageName::new("MsgHeartbeat").unwrap())] {
        let message = MessageInfo { kind, commit_index: Some(1), ..append(1, 1, 0) };
        assert_needs_sync(Property::CommitDurability, |checks, at, _| {
            checks.sends_commit_index(at, &message)
        });
    }
}

#[test]
fn commit_may_use_configuration_appended_in_unfinished_step() {
    let commit = |is_promoted: bool| {
        let mut harness = with_initial_config(with_learners(voters(&[1, 2]), &[3, 4]));
        harness.elect(1, 1, &[2]);
        append_entry(&mut harness, 1, None);
        replicate(&mut harness, 1, &[3, 4]);
        let members = with_learners(voters(&[1, 2, 3]), &[4]);
        if is_promoted {
            let leader = harness.node(1);
            leader.log.push(Entry { term: 1, command: members.to_command() });
            (leader.members, leader.changed_from) = (Some(members), Some(2));
        }
        let at = harness.next_step(1);
        harness.checks.on_first_apply(at, 1);
        harness.checks.on_suspend(at, &harness.nodes[0]);
        // The learner reports the commit while the leader still waits for its disk.
        harness.commit(4, 1);
        harness
    };
    commit(true).assert_no_violation();
    commit(false).assert_only(Property::CommitDurability);
}

#[test]
fn commit_may_use_configuration_compacted_before_observation() {
    let mut harness = led_by_n1();
    append_config(&mut harness, 1, joint(&[1, 2, 3], &[1]));
    replicate(&mut harness, 1, &[2, 3]);
    harness.commit(1, 2);
    let (at, only_n1) = (harness.next_step(1), voters(&[1]));
    harness.checks.durable(at, None, Some((3, &[Entry { term: 1, command: only_n1.to_command() }])));
    harness.checks.on_first_apply(at, 3);
    let leader = harness.node(1);
    leader.log.push(Entry { term: 1, command: only_n1.to_command() });
    (leader.snapshot, leader.changed_from, leader.members) = ((3, 1), Some(4), Some(only_n1));
    harness.checks.on_suspend(at, &harness.nodes[0]);
    harness.assert_no_violation();
}

#[test]
fn a_membership_change_is_acknowledged_only_after_its_fsync() {
    let acknowledge = |syncs_first: bool| {
        let mut harness = led_by_n1();
        let members = voters(&[1, 2]);
        append_config(&mut harness, 1, members);
        let log = harness.node(1).log.clone();
        harness.persist_log(2, 2, &log[1..]);
        let at = harness.next_step(1);
        for is_sync in [syncs_first, !syncs_first] {
            match is_sync {
                true => harness.checks.durable(at, None, Some((2, &log[1..]))),
                false => harness.checks.change_acknowledged(at, members),
            }
        }
        harness.node(1).commit = 2;
        harness.checks.stepped(at, &harness.nodes[0]);
        harness
    };
    acknowledge(true).assert_no_violation();
    acknowledge(false).assert_only(Property::AcknowledgedMeansKept);
}

#[test]
fn vote_sent_during_leader_fsync_does_not_count_for_election() {
    let mut harness = Harness::new(5);
    harness.gather_votes(1, 1, &[2]);
    let at = harness.next_step(1);
    harness.persist_term(3, 1, Some(1));
    harness.send(3, 1, granted(1, true));
    harness.node(1).role = Role::Leader;
    harness.checks.stepped(at, &harness.nodes[0]);
    harness.assert_only(Property::ElectedByAQuorum);
}

#[test]
fn a_leader_syncs_its_own_vote_before_it_sends_entries() {
    let become_leader = |syncs_first: bool| {
        let mut harness = Harness::new(3);
        harness.persist_term(1, 1, None);
        harness.send(1, 2, request_vote(1));
        harness.set_role(1, Role::Candidate, 1);
        harness.persist_term(2, 1, Some(1));
        harness.send(2, 1, granted(1, true));
        for is_sync in [syncs_first, !syncs_first] {
            if is_sync { harness.persist_term(1, 1, Some(1)) } else { harness.send(1, 2, append(1, 0, 0)) }
        }
        harness.set_role(1, Role::Leader, 1);
        harness
    };
    become_leader(true).assert_no_violation();
    become_leader(false).assert_only(Property::PersistBeforeSend);
}

#[test]
fn declared_quorum_sizes_replace_majorities() {
    let run = |electors: &[u8], replica_count: u8| {
        let mut harness = Harness::new(5);
        harness.checks.use_quorum_sizes(&QuorumSizes::default().with(5, 4, 2).unwrap());
        harness.elect(1, 1, electors);
        (1..=replica_count).for_each(|n| harness.set_durable_log(n, 1, &[(1, 0)]));
        harness.commit(1, 1);
        harness.audit();
        harness
    };
    run(&[2, 3, 4], 2).assert_no_violation();
    run(&[2, 3, 4], 1).assert_only(Property::CommitDurability);
    assert!(
        fact_texts(run(&[2, 3], 2).assert_only(Property::ElectedByAQuorum))[1]
            .ends_with("requires 4 of 5 votes")
    );
}

#[test]
fn pre_vote_is_checked_when_granted_not_after_fsync() {
    let grant = |leader_timeout| {
        let mut harness = Harness::new(3);
        let named_message = |name, granted| MessageInfo {
            kind: Kind::Named(MessageName::new(name).unwrap()),
            granted,
            ..request_vote(1)
        };
        harness.elect(1, 1, &[2, 3]);
        harness.checks.set_min_election_timeout(NodeId(1), leader_timeout);
        harness.send(3, 2, named_message("RequestPreVote", None));
        harness.step(3);
        harness.receive(2, 1, append(1, 0, 0));
        let at = harness.next_step(2);
        harness.checks.received(at, NodeId(2), &named_message("RequestPreVote", None));
        harness.checks.sent(at, NodeId(2), &named_message("RequestPreVoteResponse", Some(true)));
        harness.checks.stepped(At { time: at.time + 1_000_000, ..at }, &harness.nodes[1]);
        harness
    };
    grant(500).assert_no_violation();
    grant(5_000).assert_only(Property::PreVoteByTheRule);
}
