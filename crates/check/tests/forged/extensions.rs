//! Admin results, pre-vote and read quorums, configurations after compaction, and snapshot chunks.

use crate::harness::{Harness, append, fact_texts, granted, request_vote};
use crate::members::{append_config, append_entry, joint, led_by_n1, replicate, voters, with_learners};
use whitewater_check::checks::{Checks, TransferClaim};
use whitewater_check::membership::{Membership, QuorumSizes};
use whitewater_check::observe::{Kind, MessageInfo, MessageName, Role};
use whitewater_check::operation::Operation;
use whitewater_check::property::Property;
use whitewater_check::statement::Changed;
use whitewater_check::types::{At, NodeId};

/// Runs one complete step of node `n` with the given effects.
fn step(harness: &mut Harness, n: u8, effects: impl FnOnce(&mut Checks, At)) {
    let at = harness.next_step(n);
    effects(&mut harness.checks, at);
    harness.checks.stepped(at, &harness.nodes[at.node.slot()]);
}

fn named_message(name: &str, granted: Option<bool>) -> MessageInfo {
    MessageInfo {
        kind: Kind::Named(MessageName::new(name).expect("the name is valid")),
        term: 1,
        granted,
        ..MessageInfo::default()
    }
}

#[track_caller]
fn assert_violation_contains(harness: &Harness, property: Property, text: &str) {
    let facts = fact_texts(harness.assert_only(property)).join("; ");
    assert!(facts.contains(text), "{facts}");
}

/// n1 has committed these configurations, from index 2 on.
fn with_committed_configs(configs: &[Membership]) -> Harness {
    let mut harness = led_by_n1();
    for (index, members) in (2..).zip(configs) {
        append_config(&mut harness, 1, *members);
        replicate(&mut harness, 1, &[2, 3]);
        harness.node(1).applied = index;
        harness.commit(1, index);
    }
    harness
}

#[test]
fn acknowledged_change_must_commit_even_if_equal_to_an_earlier_one() {
    let target = voters(&[1, 2, 3, 4]);
    let acknowledge = |commit| {
        let mut harness = with_committed_configs(&[target, voters(&[1, 2, 3])]);
        step(&mut harness, 1, |checks, at| checks.change_requested(at, target));
        append_config(&mut harness, 1, target);
        replicate(&mut harness, 1, &[2, 3]);
        harness.node(1).commit = commit;
        step(&mut harness, 1, |checks, at| checks.change_acknowledged(at, target));
        harness
    };
    assert_violation_contains(
        &acknowledge(3),
        Property::AcknowledgedMeansKept,
        "committed configuration is entry 3",
    );
    let mut harness = acknowledge(4);
    harness.crash(2);
    harness.assert_no_violation();
    harness.wipe(2);
    assert!(
        fact_texts(harness.assert_violated(Property::AcknowledgedMeansKept))[0].contains("membership change")
    );
}

#[test]
fn reported_transfer_result_must_match_what_happened() {
    let transfer = |winner: Option<u8>, claim| {
        let mut harness = led_by_n1();
        step(&mut harness, 1, |checks, at| checks.transfer_requested(at, NodeId(1)));
        if let Some(winner) = winner {
            harness.elect(winner, 2, &[1]);
        }
        step(&mut harness, 1, |checks, at| checks.transfer_ended(at, NodeId(1), claim));
        harness
    };
    transfer(Some(2), TransferClaim::Elected).assert_no_violation();
    transfer(Some(3), TransferClaim::SteppedDown).assert_no_violation();
    transfer(None, TransferClaim::GaveUp).assert_no_violation();
    assert_violation_contains(
        &transfer(Some(3), TransferClaim::Elected),
        Property::TransferByTheRule,
        "n2 has not been leader",
    );
    assert_violation_contains(
        &transfer(None, TransferClaim::SteppedDown),
        Property::TransferByTheRule,
        "n1 is leader",
    );
}

/// n2 requests pre-votes, optionally hears from its leader, and starts an election on this reply.
fn pre_vote_election(hears_leader: bool, from: u8, granted: Option<bool>) -> Harness {
    let mut harness = led_by_n1();
    harness.checks.set_min_election_timeout(NodeId(1), 1_000_000);
    step(&mut harness, 2, |checks, at| checks.sent(at, NodeId(2), &named_message("PreVote", None)));
    if hears_leader {
        harness.receive(2, 1, append(1, 1, 0));
    }
    (harness.node(2).role, harness.node(2).term) = (Role::Candidate, 2);
    step(&mut harness, 2, |checks, at| {
        checks.received(at, NodeId(from - 1), &named_message("PreVoteReply", granted))
    });
    harness
}

#[test]
fn election_requires_a_fresh_quorum_of_pre_votes() {
    pre_vote_election(false, 3, Some(true)).assert_no_violation();
    pre_vote_election(false, 3, None).assert_no_violation();
    assert_violation_contains(
        &pre_vote_election(false, 3, Some(false)),
        Property::PreVoteByTheRule,
        "only from {n2},",
    );
    assert_violation_contains(
        &pre_vote_election(false, 4, Some(true)),
        Property::PreVoteByTheRule,
        "only from {n2, n4},",
    );
    assert_violation_contains(
        &pre_vote_election(true, 3, Some(true)),
        Property::PreVoteByTheRule,
        "stale pre-vote from n3",
    );
}

#[test]
fn only_a_transfer_target_skips_the_pre_vote_and_only_once() {
    let mut harness = pre_vote_election(false, 3, Some(true));
    harness.receive(2, 1, MessageInfo { term: 2, ..named_message("TimeoutNow", None) });
    harness.set_role(2, Role::Candidate, 3);
    harness.assert_no_violation();
    harness.set_role(2, Role::Candidate, 4);
    assert_violation_contains(&harness, Property::PreVoteByTheRule, "had not requested pre-votes");
}

#[test]
fn consecutive_configurations_must_have_overlapping_quorums() {
    let change = |members| {
        let mut harness = led_by_n1();
        harness.compact(1, 1);
        append_config(&mut harness, 1, members);
        harness
    };
    for safe in [voters(&[1, 2]), with_learners(voters(&[1, 2, 3]), &[4, 5]), joint(&[1, 2, 3], &[4, 5, 6])] {
        change(safe).assert_no_violation();
    }
    for disjoint in [voters(&[1, 2, 4]), voters(&[1, 2, 3, 4, 5]), voters(&[1]), joint(&[1], &[4, 5, 6])] {
        assert_violation_contains(
            &change(disjoint),
            Property::OneChangeAtATime,
            "previous configuration: voters {n1, n2, n3}",
        );
    }
}

#[test]
fn adding_one_voter_is_rejected_with_sub_majority_commit_quorum() {
    let add_voter = |sizes: QuorumSizes| {
        let mut harness = led_by_n1();
        harness.checks.use_quorum_sizes(&sizes);
        append_config(&mut harness, 1, voters(&[1, 2, 3, 4]));
        harness
    };
    add_voter(QuorumSizes::default()).assert_no_violation();
    let half_quorum = QuorumSizes::default().with(4, 3, 2).unwrap();
    assert_violation_contains(
        &add_voter(half_quorum),
        Property::OneChangeAtATime,
        "previous configuration: voters {n1, n2, n3}",
    );
}

#[test]
fn a_snapshot_carries_the_configuration_as_of_its_index() {
    let (old, new) = (voters(&[1, 2, 3]), voters(&[1, 2, 3, 4]));
    let persist = |members| {
        let mut harness = with_committed_configs(&[new]);
        (harness.node(4).log, harness.node(4).members) = (harness.node(1).log.clone(), Some(members));
        harness.compact(4, 2);
        harness
    };
    let install = |members| {
        let mut harness = persist(members);
        harness.node(4).applied = 2;
        harness.step(4);
        harness
    };
    persist(Membership::default()).assert_no_violation();
    install(new).assert_no_violation();
    assert_violation_contains(&install(old), Property::MembersFromLog, "n4 uses voters {n1, n2, n3};");
    assert_violation_contains(
        &install(Membership::default()),
        Property::MembersFromLog,
        "n4 has no configuration",
    );
    let mut harness = with_committed_configs(&[new]);
    step(&mut harness, 1, |checks, at| checks.wrote_snapshot_members(at, 1, old));
    harness.assert_no_violation();
    step(&mut harness, 1, |checks, at| checks.wrote_snapshot_members(at, 1, new));
    assert_violation_contains(&harness, Property::MembersFromLog, "n1 wrote a snapshot up to index 1");
}

#[test]
fn truncated_configuration_must_revert_by_next_append_after_compaction() {
    let mut harness = led_by_n1();
    append_config(&mut harness, 1, voters(&[1, 2, 3, 4]));
    replicate(&mut harness, 1, &[2]);
    harness.commit(2, 1);
    harness.compact(2, 1);
    harness.set_log(2, 2, &[]);
    harness.assert_no_violation();
    harness.node(2).term = 2;
    append_entry(&mut harness, 2, None);
    assert_violation_contains(&harness, Property::MembersFromLog, "as of index 1 is voters {n1, n2, n3}");
}

#[test]
fn a_pending_change_does_not_let_a_learner_start_an_election() {
    let mut harness = led_by_n1();
    append_config(&mut harness, 1, with_learners(voters(&[1, 2]), &[3, 4]));
    replicate(&mut harness, 1, &[3, 4]);
    harness.set_role(3, Role::Candidate, 2);
    harness.assert_no_violation();
    harness.set_role(4, Role::Candidate, 2);
    assert_violation_contains(&harness, Property::OnlyVotersLead, "n4 started an election");
}

#[test]
fn read_must_be_confirmed_by_voters_after_it_began() {
    let read = |from: u8, age: u32| {
        let mut harness = with_committed_configs(&[with_learners(voters(&[1, 2, 3]), &[4])]);
        harness.checks.serves_reads(NodeId(0), false);
        let command = harness.invoke(1, Operation::Get { key: 0 });
        let sent_step = harness.next_step(from).step - age;
        step(&mut harness, 1, |checks, at| {
            checks.delivered(at, NodeId(from - 1), sent_step, &named_message("HeartbeatReply", None));
            checks.served_read(at, command, false);
        });
        harness
    };
    read(2, 0).assert_no_violation();
    assert_violation_contains(&read(2, 1), Property::FreshReads, "only {n1} had confirmed");
    assert_violation_contains(&read(4, 0), Property::FreshReads, "only {n1, n4} had confirmed");
}

#[test]
fn strict_lease_ends_on_follower_timeout_or_timeout_now() {
    let read = |is_strict, timeout, transfers| {
        let mut harness = led_by_n1();
        harness.node(1).has_strict_lease = is_strict;
        harness.checks.serves_reads(NodeId(0), true);
        harness.checks.set_min_election_timeout(NodeId(1), timeout);
        step(&mut harness, 2, |checks, at| checks.delivered(at, NodeId(0), at.step - 1, &append(1, 1, 0)));
        step(&mut harness, 1, |checks, at| {
            checks.delivered(at, NodeId(1), at.step - 1, &named_message("HeartbeatReply", None))
        });
        if transfers {
            harness.send(1, 2, named_message("TimeoutNow", None));
        }
        let command = harness.invoke(1, Operation::Get { key: 0 });
        step(&mut harness, 1, |checks, at| checks.served_read(at, command, true));
        harness
    };
    read(true, 2_000, false).assert_no_violation();
    read(false, 1_999, true).assert_no_violation();
    assert_violation_contains(&read(true, 1_999, false), Property::FreshReads, "only {n1} still backed");
    assert_violation_contains(&read(true, 9_000, true), Property::FreshReads, "voids its lease");
}

/// Node `to` handles a message of this name that `from` has just sent.
fn deliver(harness: &mut Harness, from: u8, to: u8, name: &str) {
    let sent_step = harness.next_step(from).step;
    step(harness, to, |checks, at| {
        checks.delivered(at, NodeId(from - 1), sent_step, &named_message(name, None))
    });
}

#[test]
fn a_learner_read_needs_relayed_confirmations_unless_there_are_leases() {
    let read = |messages: &[(u8, u8)], leader_has_lease| {
        let mut harness = with_committed_configs(&[with_learners(voters(&[1, 2, 3]), &[4])]);
        harness.checks.serves_reads(NodeId(0), leader_has_lease);
        harness.checks.serves_reads(NodeId(3), false);
        deliver(&mut harness, 3, 1, "Reply");
        let command = harness.invoke(1, Operation::Get { key: 0 });
        for &(from, to) in messages {
            deliver(&mut harness, from, to, "Reply");
        }
        step(&mut harness, 4, |checks, at| checks.served_read(at, command, false));
        harness
    };
    read(&[(2, 1), (1, 4)], false).assert_no_violation();
    read(&[(2, 4), (3, 4)], false).assert_no_violation();
    read(&[(1, 4)], true).assert_no_violation();
    assert_violation_contains(&read(&[(1, 4)], false), Property::FreshReads, "only {n1, n4}");
    assert_violation_contains(&read(&[(2, 1)], false), Property::FreshReads, "only {n4}");
}

#[test]
fn follower_that_renewed_strict_lease_must_not_vote() {
    let vote_after = |name, is_strict| {
        let mut harness = Harness::unstarted(3);
        for n in 1..=3 {
            harness.node(n).has_strict_lease = is_strict;
            harness.start(n);
            harness.checks.serves_reads(NodeId(n - 1), true);
            harness.checks.enable_leader_stickiness(NodeId(n - 1), true);
            harness.checks.set_min_election_timeout(NodeId(n - 1), 1_000_000);
        }
        harness.elect(1, 1, &[2]);
        deliver(&mut harness, 1, 2, name);
        deliver(&mut harness, 2, 1, "Reply");
        harness.receive(2, 3, request_vote(2));
        harness.persist_term(2, 2, Some(3));
        harness.send(2, 3, granted(2, true));
        harness
    };
    vote_after("Heartbeat", true).assert_only(Property::StaysWithLeader);
    vote_after("Heartbeat", false).assert_no_violation();
    // Only a read shows that the lease relies on a message of another name.
    let mut harness = vote_after("Ping", true);
    harness.assert_no_violation();
    let command = harness.invoke(1, Operation::Get { key: 0 });
    step(&mut harness, 1, |checks, at| checks.served_read(at, command, true));
    assert_violation_contains(&harness, Property::FreshReads, "only {n1}");
}

#[test]
fn erasing_a_vote_that_can_still_count_is_rejected() {
    let erase = |n, prepare: fn(&mut Harness)| {
        let mut harness = Harness::new(5);
        harness.gather_votes(1, 1, &[2]);
        prepare(&mut harness);
        step(&mut harness, n, |checks, at| {
            checks.received(at, NodeId(2), &named_message("PreVote", None));
            checks.changed_in_pre_vote(at.node, Changed::HardState { term: 1, vote: None });
            checks.durable(at, Some((1, None)), None);
        });
        harness
    };
    assert_violation_contains(&erase(2, |_| {}), Property::OneVoteATerm, "term 1 and no vote");
    erase(1, |harness| harness.set_role(1, Role::Follower, 1)).assert_no_violation();
    erase(2, |harness| harness.elect(3, 1, &[4, 5])).assert_no_violation();
    erase(2, |harness| harness.set_durable_log(2, 1, &[(1, 0)])).assert_no_violation();
}

#[test]
fn leader_committing_its_own_removal_must_not_count_itself() {
    let commit = |followers: &[u8]| {
        let mut harness = led_by_n1();
        append_config(&mut harness, 1, voters(&[2, 3]));
        replicate(&mut harness, 1, followers);
        harness.node(1).role = Role::Follower;
        harness.commit(1, 2);
        harness
    };
    commit(&[2, 3]).assert_no_violation();
    assert_violation_contains(&commit(&[2]), Property::CommitDurability, "1 of 2");
}

#[test]
fn restoring_a_snapshot_requires_all_its_chunks() {
    const CRASH: (u64, u32) = (0, 0);
    const WHOLE: (u64, u32) = (2, 0);
    let restore = |chunks: &[(u64, u32)]| {
        let mut harness = Harness::new(3);
        (1..=2).for_each(|index| harness.apply(1, index, 0, 7));
        let whole_snapshot =
            MessageInfo { kind: Kind::InstallSnapshot, prev_log_index: 2, ..MessageInfo::default() };
        for &chunk in chunks {
            let at = harness.next_step(2);
            match chunk {
                CRASH => harness.crash(2),
                WHOLE => harness.checks.delivered(at, NodeId(0), 0, &whole_snapshot),
                (index, number) => harness.checks.stored_chunk(at, index, number, 3),
            }
        }
        harness.restore(2, 2, 2, 7);
        harness
    };
    restore(&[(1, 1), (2, 1), (2, 3), (2, 2), (2, 2), (3, 1)]).assert_no_violation();
    restore(&[(2, 1), WHOLE]).assert_no_violation();
    for (chunks, text) in [
        (&[(2, 1), WHOLE, (2, 2)][..], "chunk 3 of 3"),
        (&[(2, 1), (2, 3), (2, 3)], "chunk 2 of 3"),
        (&[(2, 1), CRASH, (2, 2), (2, 3)], "chunk 1 of 3"),
        (&[(2, 1), (1, 2), (2, 3)], "chunk 2 from another snapshot"),
    ] {
        assert_violation_contains(&restore(chunks), Property::StateMachineSafety, text);
    }
}

#[test]
fn snapshot_must_not_override_later_configuration_in_log() {
    let (old, new) = (voters(&[1, 2, 3]), voters(&[1, 2, 3, 4]));
    let install = |members| {
        let mut harness = led_by_n1();
        append_config(&mut harness, 1, new);
        replicate(&mut harness, 1, &[2]);
        let follower = harness.node(2);
        (follower.commit, follower.applied, follower.members) = (1, 1, Some(members));
        harness.compact(2, 1);
        harness
    };
    install(new).assert_no_violation();
    assert_violation_contains(&install(old), Property::MembersFromLog, "voters {n1, n2, n3, n4}");
}
