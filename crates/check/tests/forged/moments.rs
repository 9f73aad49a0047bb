//! Effects are judged against the disks and the configuration of the moment at which they happen.

use crate::bench::{Bench, append, entries, granted, request, texts};
use crate::members::{appends, changes, follow, founded, joint, led_by_n1, voters, with_learners};
use whitewater_check::checks::Checks;
use whitewater_check::membership::QuorumSizes;
use whitewater_check::observe::{Kind, MessageInfo, MessageName, Role};
use whitewater_check::operation::Operation;
use whitewater_check::property::Property;
use whitewater_check::types::{At, Command, Entry, NodeId};

const PUT: Operation = Operation::Put { key: 1, value: 1 };

/// n1 of three has entry 1 in memory, and n2 has it on disk. One step of n1 commits it, with an effect and its own
/// fsync in either order.
fn commit_with(effect: impl Fn(&mut Checks, At, Command), syncs_first: bool) -> Bench {
    let mut bench = Bench::new(3);
    bench.elect(1, 1, &[2]);
    let command = bench.ask(1, PUT);
    bench.log(1, 1, &[(1, 1)]);
    bench.log_durably(2, 1, &[(1, 1)]);
    let at = bench.at(1);
    for is_sync in [syncs_first, !syncs_first] {
        match is_sync {
            true => bench.checks.durable(at, None, Some((1, &entries(&[(1, 1)])))),
            false => effect(&mut bench.checks, at, command),
        }
    }
    bench.fake(1).commit = 1;
    bench.checks.stepped(at, &bench.fakes[0]);
    bench
}

#[track_caller]
fn assert_needs_sync(property: Property, effect: impl Fn(&mut Checks, At, Command)) {
    commit_with(&effect, true).assert_clean();
    let early = commit_with(&effect, false);
    assert_eq!(texts(early.assert_only(property))[1], "entry 1 is durable on 1 of 3 voters");
}

#[test]
fn a_reply_needs_the_entry_on_a_quorum() {
    assert_needs_sync(Property::AcknowledgedMeansKept, |checks, at, command| {
        checks.applied(at, 1, Some(command), 0, 7);
        checks.replies(at, command, 1);
    });
}

#[test]
fn a_reply_before_the_entry_is_applied_is_reported_when_it_arrives() {
    assert_needs_sync(Property::AcknowledgedMeansKept, |checks, at, command| {
        checks.replies(at, command, 1);
        checks.applied(at, 1, Some(command), 0, 7);
        checks.answered(at, command, 0, None);
    });
}

#[test]
fn an_application_and_a_sent_commit_index_need_the_entry_on_a_quorum() {
    assert_needs_sync(Property::CommitDurability, |checks, at, _| checks.applies_first(at, 1));
    for kind in [Kind::AppendEntries, Kind::Named(MessageName::new("MsgHeartbeat").unwrap())] {
        let message = MessageInfo { kind, commit_index: Some(1), ..append(1, 1, 0) };
        assert_needs_sync(Property::CommitDurability, |checks, at, _| {
            checks.sends_commit_index(at, &message)
        });
    }
}

#[test]
fn a_commit_may_rely_on_a_configuration_that_its_unfinished_step_appended() {
    let commit = |is_promoted: bool| {
        let mut bench = founded(with_learners(voters(&[1, 2]), &[3, 4]));
        bench.elect(1, 1, &[2]);
        appends(&mut bench, 1, None);
        follow(&mut bench, 1, &[3, 4]);
        let members = with_learners(voters(&[1, 2, 3]), &[4]);
        if is_promoted {
            let leader = bench.fake(1);
            leader.log.push(Entry { term: 1, command: members.to_command() });
            (leader.members, leader.changed) = (Some(members), Some(2));
        }
        let at = bench.at(1);
        bench.checks.applies_first(at, 1);
        bench.checks.suspended(at, &bench.fakes[0]);
        // The learner shows the commit while the leader still waits for its disk.
        bench.commit(4, 1);
        bench
    };
    commit(true).assert_clean();
    commit(false).assert_only(Property::CommitDurability);
}

#[test]
fn a_commit_may_rely_on_a_configuration_that_is_compacted_before_it_is_observed() {
    let mut bench = led_by_n1();
    changes(&mut bench, 1, joint(&[1, 2, 3], &[1]));
    follow(&mut bench, 1, &[2, 3]);
    bench.commit(1, 2);
    let (at, alone) = (bench.at(1), voters(&[1]));
    bench.checks.durable(at, None, Some((3, &[Entry { term: 1, command: alone.to_command() }])));
    bench.checks.applies_first(at, 3);
    let leader = bench.fake(1);
    leader.log.push(Entry { term: 1, command: alone.to_command() });
    (leader.snapshot, leader.changed, leader.members) = ((3, 1), Some(4), Some(alone));
    bench.checks.suspended(at, &bench.fakes[0]);
    bench.assert_clean();
}

#[test]
fn a_membership_change_is_acknowledged_only_after_its_fsync() {
    let acknowledge = |syncs_first: bool| {
        let mut bench = led_by_n1();
        let members = voters(&[1, 2]);
        changes(&mut bench, 1, members);
        let log = bench.fake(1).log.clone();
        bench.disk_log(2, 2, &log[1..]);
        let at = bench.at(1);
        for is_sync in [syncs_first, !syncs_first] {
            match is_sync {
                true => bench.checks.durable(at, None, Some((2, &log[1..]))),
                false => bench.checks.change_acknowledged(at, members),
            }
        }
        bench.fake(1).commit = 2;
        bench.checks.stepped(at, &bench.fakes[0]);
        bench
    };
    acknowledge(true).assert_clean();
    acknowledge(false).assert_only(Property::AcknowledgedMeansKept);
}

#[test]
fn a_vote_that_is_sent_during_the_leaders_fsync_did_not_elect_it() {
    let mut bench = Bench::new(5);
    bench.votes(1, 1, &[2]);
    let at = bench.at(1);
    bench.disk(3, 1, Some(1));
    bench.send(3, 1, granted(1, true));
    bench.fake(1).role = Role::Leader;
    bench.checks.stepped(at, &bench.fakes[0]);
    bench.assert_only(Property::ElectedByAQuorum);
}

#[test]
fn a_leader_syncs_its_own_vote_before_it_sends_entries() {
    let lead = |syncs_first: bool| {
        let mut bench = Bench::new(3);
        bench.disk(1, 1, None);
        bench.send(1, 2, request(1));
        bench.role(1, Role::Candidate, 1);
        bench.disk(2, 1, Some(1));
        bench.send(2, 1, granted(1, true));
        for is_sync in [syncs_first, !syncs_first] {
            if is_sync { bench.disk(1, 1, Some(1)) } else { bench.send(1, 2, append(1, 0, 0)) }
        }
        bench.role(1, Role::Leader, 1);
        bench
    };
    lead(true).assert_clean();
    lead(false).assert_only(Property::PersistBeforeSend);
}

#[test]
fn declared_quorum_sizes_replace_majorities() {
    let run = |electors: &[u8], holders: u8| {
        let mut bench = Bench::new(5);
        bench.checks.use_quorum_sizes(&QuorumSizes::default().with(5, 4, 2).unwrap());
        bench.elect(1, 1, electors);
        (1..=holders).for_each(|n| bench.log_durably(n, 1, &[(1, 0)]));
        bench.commit(1, 1);
        bench.audit();
        bench
    };
    run(&[2, 3, 4], 2).assert_clean();
    run(&[2, 3, 4], 1).assert_only(Property::CommitDurability);
    assert!(
        texts(run(&[2, 3], 2).assert_only(Property::ElectedByAQuorum))[1].ends_with("requires 4 of 5 votes")
    );
}

#[test]
fn a_pre_vote_is_judged_when_it_is_granted_and_not_after_the_fsync() {
    let grant = |patience| {
        let mut bench = Bench::new(3);
        let named = |name, granted| MessageInfo {
            kind: Kind::Named(MessageName::new(name).unwrap()),
            granted,
            ..request(1)
        };
        bench.elect(1, 1, &[2, 3]);
        bench.checks.hears_leaders_for(NodeId(1), patience);
        bench.send(3, 2, named("RequestPreVote", None));
        bench.step(3);
        bench.receive(2, 1, append(1, 0, 0));
        let at = bench.at(2);
        bench.checks.received(at, NodeId(2), &named("RequestPreVote", None));
        bench.checks.sent(at, NodeId(2), &named("RequestPreVoteResponse", Some(true)));
        bench.checks.stepped(At { time: at.time + 1_000_000, ..at }, &bench.fakes[1]);
        bench
    };
    grant(500).assert_clean();
    grant(5_000).assert_only(Property::PreVoteByTheRule);
}
