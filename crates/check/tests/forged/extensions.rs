//! Admin results, pre-vote and read quorums, configurations after compaction, and snapshot chunks.

use crate::bench::{Bench, append, granted, request, texts};
use crate::members::{appends, changes, follow, joint, led_by_n1, voters, with_learners};
use whitewater_check::checks::{Checks, TransferClaim};
use whitewater_check::membership::{Membership, QuorumSizes};
use whitewater_check::observe::{Kind, MessageInfo, MessageName, Role};
use whitewater_check::operation::Operation;
use whitewater_check::property::Property;
use whitewater_check::statement::Changed;
use whitewater_check::types::{At, NodeId};

/// One whole step of node `n`.
fn step(bench: &mut Bench, n: u8, effects: impl FnOnce(&mut Checks, At)) {
    let at = bench.at(n);
    effects(&mut bench.checks, at);
    bench.checks.stepped(at, &bench.fakes[at.node.slot()]);
}

fn named(name: &str, granted: Option<bool>) -> MessageInfo {
    MessageInfo {
        kind: Kind::Named(MessageName::new(name).expect("the name is valid")),
        term: 1,
        granted,
        ..MessageInfo::default()
    }
}

#[track_caller]
fn assert_says(bench: &Bench, property: Property, text: &str) {
    let facts = texts(bench.assert_only(property)).join("; ");
    assert!(facts.contains(text), "{facts}");
}

/// n1 has committed these configurations, from index 2 on.
fn committed(all: &[Membership]) -> Bench {
    let mut bench = led_by_n1();
    for (index, members) in (2..).zip(all) {
        changes(&mut bench, 1, *members);
        follow(&mut bench, 1, &[2, 3]);
        bench.fake(1).applied = index;
        bench.commit(1, index);
    }
    bench
}

#[test]
fn an_acknowledged_change_is_committed_even_if_an_equal_one_was_before() {
    let wanted = voters(&[1, 2, 3, 4]);
    let acknowledge = |commit| {
        let mut bench = committed(&[wanted, voters(&[1, 2, 3])]);
        step(&mut bench, 1, |checks, at| checks.change_requested(at, wanted));
        changes(&mut bench, 1, wanted);
        follow(&mut bench, 1, &[2, 3]);
        bench.fake(1).commit = commit;
        step(&mut bench, 1, |checks, at| checks.change_acknowledged(at, wanted));
        bench
    };
    assert_says(&acknowledge(3), Property::AcknowledgedMeansKept, "committed configuration is entry 3");
    let mut bench = acknowledge(4);
    bench.crash(2);
    bench.assert_clean();
    bench.wipe(2);
    assert!(texts(bench.assert_found(Property::AcknowledgedMeansKept))[0].contains("membership change"));
}

#[test]
fn a_completed_transfer_had_the_claimed_result() {
    let transfer = |winner: Option<u8>, claim| {
        let mut bench = led_by_n1();
        step(&mut bench, 1, |checks, at| checks.transfer_requested(at, NodeId(1)));
        if let Some(winner) = winner {
            bench.elect(winner, 2, &[1]);
        }
        step(&mut bench, 1, |checks, at| checks.transfer_ended(at, NodeId(1), claim));
        bench
    };
    transfer(Some(2), TransferClaim::Elected).assert_clean();
    transfer(Some(3), TransferClaim::SteppedDown).assert_clean();
    transfer(None, TransferClaim::GaveUp).assert_clean();
    assert_says(
        &transfer(Some(3), TransferClaim::Elected),
        Property::TransferByTheRule,
        "n2 has not been leader",
    );
    assert_says(&transfer(None, TransferClaim::SteppedDown), Property::TransferByTheRule, "n1 is leader");
}

/// n2 requests pre-votes, perhaps hears its leader, and starts an election on this reply.
fn election(hears_leader: bool, from: u8, granted: Option<bool>) -> Bench {
    let mut bench = led_by_n1();
    bench.checks.hears_leaders_for(NodeId(1), 1_000_000);
    step(&mut bench, 2, |checks, at| checks.sent(at, NodeId(2), &named("PreVote", None)));
    if hears_leader {
        bench.receive(2, 1, append(1, 1, 0));
    }
    (bench.fake(2).role, bench.fake(2).term) = (Role::Candidate, 2);
    step(&mut bench, 2, |checks, at| checks.received(at, NodeId(from - 1), &named("PreVoteReply", granted)));
    bench
}

#[test]
fn an_election_follows_a_fresh_quorum_of_pre_votes() {
    election(false, 3, Some(true)).assert_clean();
    election(false, 3, None).assert_clean();
    assert_says(&election(false, 3, Some(false)), Property::PreVoteByTheRule, "only from {n2},");
    assert_says(&election(false, 4, Some(true)), Property::PreVoteByTheRule, "only from {n2, n4},");
    assert_says(&election(true, 3, Some(true)), Property::PreVoteByTheRule, "stale pre-vote from n3");
}

#[test]
fn only_a_transfer_target_skips_the_pre_vote_and_only_once() {
    let mut bench = election(false, 3, Some(true));
    bench.receive(2, 1, MessageInfo { term: 2, ..named("TimeoutNow", None) });
    bench.role(2, Role::Candidate, 3);
    bench.assert_clean();
    bench.role(2, Role::Candidate, 4);
    assert_says(&bench, Property::PreVoteByTheRule, "had not requested pre-votes");
}

#[test]
fn consecutive_configurations_have_overlapping_quorums() {
    let change = |members| {
        let mut bench = led_by_n1();
        bench.compact(1, 1);
        changes(&mut bench, 1, members);
        bench
    };
    for safe in [voters(&[1, 2]), with_learners(voters(&[1, 2, 3]), &[4, 5]), joint(&[1, 2, 3], &[4, 5, 6])] {
        change(safe).assert_clean();
    }
    for split in [voters(&[1, 2, 4]), voters(&[1, 2, 3, 4, 5]), voters(&[1]), joint(&[1], &[4, 5, 6])] {
        assert_says(
            &change(split),
            Property::OneChangeAtATime,
            "previous configuration: voters {n1, n2, n3}",
        );
    }
}

#[test]
fn one_more_voter_is_too_many_if_a_smaller_quorum_commits() {
    let grow = |sizes: QuorumSizes| {
        let mut bench = led_by_n1();
        bench.checks.use_quorum_sizes(&sizes);
        changes(&mut bench, 1, voters(&[1, 2, 3, 4]));
        bench
    };
    grow(QuorumSizes::default()).assert_clean();
    let half = QuorumSizes::default().with(4, 3, 2).unwrap();
    assert_says(&grow(half), Property::OneChangeAtATime, "previous configuration: voters {n1, n2, n3}");
}

#[test]
fn a_snapshot_carries_the_configuration_as_of_its_index() {
    let (old, new) = (voters(&[1, 2, 3]), voters(&[1, 2, 3, 4]));
    let persist = |members| {
        let mut bench = committed(&[new]);
        (bench.fake(4).log, bench.fake(4).members) = (bench.fake(1).log.clone(), Some(members));
        bench.compact(4, 2);
        bench
    };
    let install = |members| {
        let mut bench = persist(members);
        bench.fake(4).applied = 2;
        bench.step(4);
        bench
    };
    persist(Membership::default()).assert_clean();
    install(new).assert_clean();
    assert_says(&install(old), Property::MembersFromLog, "n4 uses voters {n1, n2, n3};");
    assert_says(&install(Membership::default()), Property::MembersFromLog, "n4 has no configuration");
    let mut bench = committed(&[new]);
    step(&mut bench, 1, |checks, at| checks.wrote_snapshot_members(at, 1, old));
    bench.assert_clean();
    step(&mut bench, 1, |checks, at| checks.wrote_snapshot_members(at, 1, new));
    assert_says(&bench, Property::MembersFromLog, "n1 wrote a snapshot up to index 1");
}

#[test]
fn a_truncated_configuration_is_reverted_by_the_next_append_even_after_compaction() {
    let mut bench = led_by_n1();
    changes(&mut bench, 1, voters(&[1, 2, 3, 4]));
    follow(&mut bench, 1, &[2]);
    bench.commit(2, 1);
    bench.compact(2, 1);
    bench.log(2, 2, &[]);
    bench.assert_clean();
    bench.fake(2).term = 2;
    appends(&mut bench, 2, None);
    assert_says(&bench, Property::MembersFromLog, "as of index 1 is voters {n1, n2, n3}");
}

#[test]
fn a_pending_change_does_not_let_a_learner_start_an_election() {
    let mut bench = led_by_n1();
    changes(&mut bench, 1, with_learners(voters(&[1, 2]), &[3, 4]));
    follow(&mut bench, 1, &[3, 4]);
    bench.role(3, Role::Candidate, 2);
    bench.assert_clean();
    bench.role(4, Role::Candidate, 2);
    assert_says(&bench, Property::OnlyVotersLead, "n4 started an election");
}

#[test]
fn a_read_is_confirmed_by_voters_after_it_began() {
    let read = |from: u8, age: u32| {
        let mut bench = committed(&[with_learners(voters(&[1, 2, 3]), &[4])]);
        bench.checks.serves_reads(NodeId(0), false);
        let command = bench.ask(1, Operation::Get { key: 0 });
        let sent_in = bench.at(from).step - age;
        step(&mut bench, 1, |checks, at| {
            checks.delivered(at, NodeId(from - 1), sent_in, &named("HeartbeatReply", None));
            checks.served_read(at, command, false);
        });
        bench
    };
    read(2, 0).assert_clean();
    assert_says(&read(2, 1), Property::FreshReads, "only {n1} had confirmed");
    assert_says(&read(4, 0), Property::FreshReads, "only {n1, n4} had confirmed");
}

#[test]
fn a_strict_lease_ends_with_the_promises_and_at_timeout_now() {
    let read = |is_strict, timeout, transfers| {
        let mut bench = led_by_n1();
        bench.fake(1).has_strict_lease = is_strict;
        bench.checks.serves_reads(NodeId(0), true);
        bench.checks.hears_leaders_for(NodeId(1), timeout);
        step(&mut bench, 2, |checks, at| checks.delivered(at, NodeId(0), at.step - 1, &append(1, 1, 0)));
        step(&mut bench, 1, |checks, at| {
            checks.delivered(at, NodeId(1), at.step - 1, &named("HeartbeatReply", None))
        });
        if transfers {
            bench.send(1, 2, named("TimeoutNow", None));
        }
        let command = bench.ask(1, Operation::Get { key: 0 });
        step(&mut bench, 1, |checks, at| checks.served_read(at, command, true));
        bench
    };
    read(true, 2_000, false).assert_clean();
    read(false, 1_999, true).assert_clean();
    assert_says(&read(true, 1_999, false), Property::FreshReads, "only {n1} still backed");
    assert_says(&read(true, 9_000, true), Property::FreshReads, "voids its lease");
}

/// Node `to` handles a message of this name that `from` has just sent.
fn deliver(bench: &mut Bench, from: u8, to: u8, name: &str) {
    let sent_in = bench.at(from).step;
    step(bench, to, |checks, at| checks.delivered(at, NodeId(from - 1), sent_in, &named(name, None)));
}

#[test]
fn a_learner_read_needs_relayed_confirmations_unless_there_are_leases() {
    let read = |messages: &[(u8, u8)], leader_has_lease| {
        let mut bench = committed(&[with_learners(voters(&[1, 2, 3]), &[4])]);
        bench.checks.serves_reads(NodeId(0), leader_has_lease);
        bench.checks.serves_reads(NodeId(3), false);
        deliver(&mut bench, 3, 1, "Reply");
        let command = bench.ask(1, Operation::Get { key: 0 });
        for &(from, to) in messages {
            deliver(&mut bench, from, to, "Reply");
        }
        step(&mut bench, 4, |checks, at| checks.served_read(at, command, false));
        bench
    };
    read(&[(2, 1), (1, 4)], false).assert_clean();
    read(&[(2, 4), (3, 4)], false).assert_clean();
    read(&[(1, 4)], true).assert_clean();
    assert_says(&read(&[(1, 4)], false), Property::FreshReads, "only {n1, n4}");
    assert_says(&read(&[(2, 1)], false), Property::FreshReads, "only {n4}");
}

#[test]
fn a_message_that_renews_a_strict_lease_binds_its_receiver() {
    let vote_after = |name, is_strict| {
        let mut bench = Bench::cold(3);
        for n in 1..=3 {
            bench.fake(n).has_strict_lease = is_strict;
            bench.start(n);
            bench.checks.serves_reads(NodeId(n - 1), true);
            bench.checks.stays_with_leaders(NodeId(n - 1), true);
            bench.checks.hears_leaders_for(NodeId(n - 1), 1_000_000);
        }
        bench.elect(1, 1, &[2]);
        deliver(&mut bench, 1, 2, name);
        deliver(&mut bench, 2, 1, "Reply");
        bench.receive(2, 3, request(2));
        bench.disk(2, 2, Some(3));
        bench.send(2, 3, granted(2, true));
        bench
    };
    vote_after("Heartbeat", true).assert_only(Property::StaysWithLeader);
    vote_after("Heartbeat", false).assert_clean();
    // Only a read shows that the lease relies on a message of another name.
    let mut bench = vote_after("Ping", true);
    bench.assert_clean();
    let command = bench.ask(1, Operation::Get { key: 0 });
    step(&mut bench, 1, |checks, at| checks.served_read(at, command, true));
    assert_says(&bench, Property::FreshReads, "only {n1}");
}

#[test]
fn a_vote_that_can_count_is_not_erased_within_its_term() {
    let erase = |n, prepare: fn(&mut Bench)| {
        let mut bench = Bench::new(5);
        bench.votes(1, 1, &[2]);
        prepare(&mut bench);
        step(&mut bench, n, |checks, at| {
            checks.received(at, NodeId(2), &named("PreVote", None));
            checks.changed_in_pre_vote(at.node, Changed::HardState { term: 1, vote: None });
            checks.durable(at, Some((1, None)), None);
        });
        bench
    };
    assert_says(&erase(2, |_| {}), Property::OneVoteATerm, "term 1 and no vote");
    erase(1, |bench| bench.role(1, Role::Follower, 1)).assert_clean();
    erase(2, |bench| bench.elect(3, 1, &[4, 5])).assert_clean();
    erase(2, |bench| bench.log_durably(2, 1, &[(1, 0)])).assert_clean();
}

#[test]
fn a_leader_that_steps_down_as_it_commits_its_removal_does_not_count_itself() {
    let commit = |followers: &[u8]| {
        let mut bench = led_by_n1();
        changes(&mut bench, 1, voters(&[2, 3]));
        follow(&mut bench, 1, followers);
        bench.fake(1).role = Role::Follower;
        bench.commit(1, 2);
        bench
    };
    commit(&[2, 3]).assert_clean();
    assert_says(&commit(&[2]), Property::CommitDurability, "1 of 2");
}

#[test]
fn chunks_add_up_to_the_snapshot() {
    const CRASH: (u64, u32) = (0, 0);
    const WHOLE: (u64, u32) = (2, 0);
    let restore = |chunks: &[(u64, u32)]| {
        let mut bench = Bench::new(3);
        (1..=2).for_each(|index| bench.apply(1, index, 0, 7));
        let whole = MessageInfo { kind: Kind::InstallSnapshot, prev_log_index: 2, ..MessageInfo::default() };
        for &chunk in chunks {
            let at = bench.at(2);
            match chunk {
                CRASH => bench.crash(2),
                WHOLE => bench.checks.delivered(at, NodeId(0), 0, &whole),
                (index, number) => bench.checks.stored_chunk(at, index, number, 3),
            }
        }
        bench.restore(2, 2, 2, 7);
        bench
    };
    restore(&[(1, 1), (2, 1), (2, 3), (2, 2), (2, 2), (3, 1)]).assert_clean();
    restore(&[(2, 1), WHOLE]).assert_clean();
    for (chunks, text) in [
        (&[(2, 1), WHOLE, (2, 2)][..], "chunk 3 of 3"),
        (&[(2, 1), (2, 3), (2, 3)], "chunk 2 of 3"),
        (&[(2, 1), CRASH, (2, 2), (2, 3)], "chunk 1 of 3"),
        (&[(2, 1), (1, 2), (2, 3)], "chunk 2 from another snapshot"),
    ] {
        assert_says(&restore(chunks), Property::StateMachineSafety, text);
    }
}

#[test]
fn a_snapshot_does_not_undo_a_later_configuration_that_stays_in_the_log() {
    let (old, new) = (voters(&[1, 2, 3]), voters(&[1, 2, 3, 4]));
    let install = |members| {
        let mut bench = led_by_n1();
        changes(&mut bench, 1, new);
        follow(&mut bench, 1, &[2]);
        let follower = bench.fake(2);
        (follower.commit, follower.applied, follower.members) = (1, 1, Some(members));
        bench.compact(2, 1);
        bench
    };
    install(new).assert_clean();
    assert_says(&install(old), Property::MembersFromLog, "voters {n1, n2, n3, n4}");
}
