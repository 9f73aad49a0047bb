//! Tests the checkers for Raft extensions: membership changes, leadership transfer, pre-vote, read
//! quorums, leases and chunked snapshots.

use crate::harness::{Harness, append_entries, request_vote, violation_lines, vote_reply};
use crate::members::{
    append_config, append_entry, cluster_led_by_n1, joint_config, replicate_log, voter_config, with_learners,
};
use whitewater_check::checks::{Checks, ReportedTransferOutcome};
use whitewater_check::membership::{Membership, QuorumSizes};
use whitewater_check::observe::{Kind, MessageInfo, MessageName, Role};
use whitewater_check::operation::Operation;
use whitewater_check::property::Property;
use whitewater_check::statement::Changed;
use whitewater_check::types::{At, NodeId};

/// Runs one step on node `n`. The callback `report_events` tells the checker what the node does in it.
fn run_step(harness: &mut Harness, n: u8, report_events: impl FnOnce(&mut Checks, At)) {
    let at = harness.next_event_at(n);
    report_events(&mut harness.checks, at);
    harness.checks.on_step(at, &harness.nodes[at.node.slot()]);
}

fn message_with_name(message_name: &str, granted: Option<bool>) -> MessageInfo {
    MessageInfo {
        kind: Kind::Named(MessageName::new(message_name).expect("the name is valid")),
        term: 1,
        granted,
        ..MessageInfo::default()
    }
}

#[track_caller]
fn assert_violation_contains(harness: &Harness, property: Property, expected_text: &str) {
    let violation_text = violation_lines(harness.assert_only_violation(property)).join("; ");
    assert!(violation_text.contains(expected_text), "{violation_text}");
}

/// A cluster whose leader n1 has committed each of `configs`, starting at log index 2.
fn with_committed_configs(configs: &[Membership]) -> Harness {
    let mut harness = cluster_led_by_n1();
    for (index, members) in (2..).zip(configs) {
        append_config(&mut harness, 1, *members);
        replicate_log(&mut harness, 1, &[2, 3]);
        harness.node(1).last_applied = index;
        harness.commit(1, index);
    }
    harness
}

#[test]
fn repeated_membership_change_must_commit_before_it_is_acknowledged() {
    let target_config = voter_config(&[1, 2, 3, 4]);
    let acknowledge_change = |commit_index| {
        let mut harness = with_committed_configs(&[target_config, voter_config(&[1, 2, 3])]);
        run_step(&mut harness, 1, |checks, at| checks.on_membership_request(at, target_config));
        append_config(&mut harness, 1, target_config);
        replicate_log(&mut harness, 1, &[2, 3]);
        harness.node(1).commit_index = commit_index;
        run_step(&mut harness, 1, |checks, at| checks.on_membership_ack(at, target_config));
        harness
    };
    assert_violation_contains(
        &acknowledge_change(3),
        Property::AcknowledgedMeansKept,
        "committed configuration is entry 3",
    );
    let mut harness = acknowledge_change(4);
    harness.crash(2);
    harness.assert_no_violation();
    harness.wipe_disk(2);
    assert!(
        violation_lines(harness.assert_violated(Property::AcknowledgedMeansKept))[0]
            .contains("membership change")
    );
}

#[test]
fn reported_leadership_transfer_result_must_match_actual_leader() {
    let run_transfer = |winner: Option<u8>, reported_result| {
        let mut harness = cluster_led_by_n1();
        run_step(&mut harness, 1, |checks, at| checks.on_transfer_request(at, NodeId(1)));
        if let Some(winner) = winner {
            harness.elect(winner, 2, &[1]);
        }
        run_step(&mut harness, 1, |checks, at| checks.on_transfer_end(at, NodeId(1), reported_result));
        harness
    };
    run_transfer(Some(2), ReportedTransferOutcome::Elected).assert_no_violation();
    run_transfer(Some(3), ReportedTransferOutcome::SteppedDown).assert_no_violation();
    run_transfer(None, ReportedTransferOutcome::GaveUp).assert_no_violation();
    assert_violation_contains(
        &run_transfer(Some(3), ReportedTransferOutcome::Elected),
        Property::TransferByTheRule,
        "n2 has not been leader",
    );
    assert_violation_contains(
        &run_transfer(None, ReportedTransferOutcome::SteppedDown),
        Property::TransferByTheRule,
        "n1 is leader",
    );
}

/// Node n2 requests pre-votes and, if `hears_from_leader` is set, receives a heartbeat. It then starts
/// an election on receiving one pre-vote reply from node `replying_node`.
fn run_pre_vote_election(hears_from_leader: bool, replying_node: u8, granted: Option<bool>) -> Harness {
    let mut harness = cluster_led_by_n1();
    harness.checks.set_min_election_timeout(NodeId(1), 1_000_000);
    run_step(&mut harness, 2, |checks, at| {
        checks.on_send(at, NodeId(2), &message_with_name("PreVote", None))
    });
    if hears_from_leader {
        harness.receive(2, 1, append_entries(1, 1, 0));
    }
    (harness.node(2).role, harness.node(2).term) = (Role::Candidate, 2);
    run_step(&mut harness, 2, |checks, at| {
        checks.on_receive(at, NodeId(replying_node - 1), &message_with_name("PreVoteReply", granted))
    });
    harness
}

#[test]
fn election_requires_a_fresh_quorum_of_pre_votes() {
    run_pre_vote_election(false, 3, Some(true)).assert_no_violation();
    run_pre_vote_election(false, 3, None).assert_no_violation();
    assert_violation_contains(
        &run_pre_vote_election(false, 3, Some(false)),
        Property::PreVoteByTheRule,
        "only from {n2},",
    );
    assert_violation_contains(
        &run_pre_vote_election(false, 4, Some(true)),
        Property::PreVoteByTheRule,
        "only from {n2, n4},",
    );
    assert_violation_contains(
        &run_pre_vote_election(true, 3, Some(true)),
        Property::PreVoteByTheRule,
        "stale pre-vote from n3",
    );
}

#[test]
fn timeout_now_lets_transfer_target_skip_pre_vote_only_once() {
    let mut harness = run_pre_vote_election(false, 3, Some(true));
    harness.receive(2, 1, MessageInfo { term: 2, ..message_with_name("TimeoutNow", None) });
    harness.set_role(2, Role::Candidate, 3);
    harness.assert_no_violation();
    harness.set_role(2, Role::Candidate, 4);
    assert_violation_contains(&harness, Property::PreVoteByTheRule, "had not requested pre-votes");
}

#[test]
fn consecutive_configurations_must_have_overlapping_quorums() {
    let change_config = |members| {
        let mut harness = cluster_led_by_n1();
        harness.compact(1, 1);
        append_config(&mut harness, 1, members);
        harness
    };
    for safe_config in [
        voter_config(&[1, 2]),
        with_learners(voter_config(&[1, 2, 3]), &[4, 5]),
        joint_config(&[1, 2, 3], &[4, 5, 6]),
    ] {
        change_config(safe_config).assert_no_violation();
    }
    for unsafe_config in [
        voter_config(&[1, 2, 4]),
        voter_config(&[1, 2, 3, 4, 5]),
        voter_config(&[1]),
        joint_config(&[1], &[4, 5, 6]),
    ] {
        assert_violation_contains(
            &change_config(unsafe_config),
            Property::OneChangeAtATime,
            "previous configuration: voters {n1, n2, n3}",
        );
    }
}

#[test]
fn adding_one_voter_is_rejected_with_sub_majority_commit_quorum() {
    let add_voter = |quorum_sizes: QuorumSizes| {
        let mut harness = cluster_led_by_n1();
        harness.checks.use_quorum_sizes(&quorum_sizes);
        append_config(&mut harness, 1, voter_config(&[1, 2, 3, 4]));
        harness
    };
    add_voter(QuorumSizes::default()).assert_no_violation();
    let two_of_four_commit_quorum = QuorumSizes::default().with(4, 3, 2).unwrap();
    assert_violation_contains(
        &add_voter(two_of_four_commit_quorum),
        Property::OneChangeAtATime,
        "previous configuration: voters {n1, n2, n3}",
    );
}

#[test]
fn a_snapshot_carries_the_configuration_as_of_its_index() {
    let (old_config, new_config) = (voter_config(&[1, 2, 3]), voter_config(&[1, 2, 3, 4]));
    let persist_snapshot = |members| {
        let mut harness = with_committed_configs(&[new_config]);
        (harness.node(4).log, harness.node(4).members) = (harness.node(1).log.clone(), Some(members));
        harness.compact(4, 2);
        harness
    };
    let install_snapshot = |members| {
        let mut harness = persist_snapshot(members);
        harness.node(4).last_applied = 2;
        harness.finish_step(4);
        harness
    };
    persist_snapshot(Membership::default()).assert_no_violation();
    install_snapshot(new_config).assert_no_violation();
    assert_violation_contains(
        &install_snapshot(old_config),
        Property::MembersFromLog,
        "n4 uses voters {n1, n2, n3};",
    );
    assert_violation_contains(
        &install_snapshot(Membership::default()),
        Property::MembersFromLog,
        "n4 has no configuration",
    );
    let mut harness = with_committed_configs(&[new_config]);
    run_step(&mut harness, 1, |checks, at| checks.on_snapshot_config(at, 1, old_config));
    harness.assert_no_violation();
    run_step(&mut harness, 1, |checks, at| checks.on_snapshot_config(at, 1, new_config));
    assert_violation_contains(&harness, Property::MembersFromLog, "n1 wrote a snapshot up to index 1");
}

#[test]
fn node_must_revert_to_snapshot_configuration_after_log_truncation() {
    let mut harness = cluster_led_by_n1();
    append_config(&mut harness, 1, voter_config(&[1, 2, 3, 4]));
    replicate_log(&mut harness, 1, &[2]);
    harness.commit(2, 1);
    harness.compact(2, 1);
    harness.set_log(2, 2, &[]);
    harness.assert_no_violation();
    harness.node(2).term = 2;
    append_entry(&mut harness, 2, None);
    assert_violation_contains(&harness, Property::MembersFromLog, "as of index 1 is voters {n1, n2, n3}");
}

#[test]
fn pending_membership_change_does_not_let_learner_start_election() {
    let mut harness = cluster_led_by_n1();
    append_config(&mut harness, 1, with_learners(voter_config(&[1, 2]), &[3, 4]));
    replicate_log(&mut harness, 1, &[3, 4]);
    harness.set_role(3, Role::Candidate, 2);
    harness.assert_no_violation();
    harness.set_role(4, Role::Candidate, 2);
    assert_violation_contains(&harness, Property::OnlyVotersLead, "n4 started an election");
}

#[test]
fn read_must_be_confirmed_by_voters_after_it_began() {
    let serve_read = |confirming_node: u8, reply_age_in_steps: u32| {
        let mut harness = with_committed_configs(&[with_learners(voter_config(&[1, 2, 3]), &[4])]);
        harness.checks.enable_read_checks(NodeId(0), false);
        let command = harness.invoke(1, Operation::Get { key: 0 });
        let sent_step = harness.next_event_at(confirming_node).step - reply_age_in_steps;
        run_step(&mut harness, 1, |checks, at| {
            checks.on_deliver(
                at,
                NodeId(confirming_node - 1),
                sent_step,
                &message_with_name("HeartbeatReply", None),
            );
            checks.on_read_served(at, command, false);
        });
        harness
    };
    serve_read(2, 0).assert_no_violation();
    assert_violation_contains(&serve_read(2, 1), Property::FreshReads, "only {n1} had confirmed");
    assert_violation_contains(&serve_read(4, 0), Property::FreshReads, "only {n1, n4} had confirmed");
}

#[test]
fn leader_lease_ends_on_election_timeout_or_leadership_transfer() {
    let serve_read = |is_strict_lease, timeout, sends_timeout_now| {
        let mut harness = cluster_led_by_n1();
        harness.node(1).has_strict_lease = is_strict_lease;
        harness.checks.enable_read_checks(NodeId(0), true);
        harness.checks.set_min_election_timeout(NodeId(1), timeout);
        run_step(&mut harness, 2, |checks, at| {
            checks.on_deliver(at, NodeId(0), at.step - 1, &append_entries(1, 1, 0))
        });
        run_step(&mut harness, 1, |checks, at| {
            checks.on_deliver(at, NodeId(1), at.step - 1, &message_with_name("HeartbeatReply", None))
        });
        if sends_timeout_now {
            harness.send(1, 2, message_with_name("TimeoutNow", None));
        }
        let command = harness.invoke(1, Operation::Get { key: 0 });
        run_step(&mut harness, 1, |checks, at| checks.on_read_served(at, command, true));
        harness
    };
    serve_read(true, 2_000, false).assert_no_violation();
    serve_read(false, 1_999, true).assert_no_violation();
    assert_violation_contains(
        &serve_read(true, 1_999, false),
        Property::FreshReads,
        "only {n1} still backed",
    );
    assert_violation_contains(&serve_read(true, 9_000, true), Property::FreshReads, "voids its lease");
}

/// Delivers a message of type `message_name` from node `from` to node `to`, with no delay.
fn deliver_message(harness: &mut Harness, from: u8, to: u8, message_name: &str) {
    let sent_step = harness.next_event_at(from).step;
    run_step(harness, to, |checks, at| {
        checks.on_deliver(at, NodeId(from - 1), sent_step, &message_with_name(message_name, None))
    });
}

#[test]
fn learner_read_needs_quorum_confirmation_unless_leader_has_lease() {
    let serve_read = |messages: &[(u8, u8)], leader_has_lease| {
        let mut harness = with_committed_configs(&[with_learners(voter_config(&[1, 2, 3]), &[4])]);
        harness.checks.enable_read_checks(NodeId(0), leader_has_lease);
        harness.checks.enable_read_checks(NodeId(3), false);
        deliver_message(&mut harness, 3, 1, "Reply");
        let command = harness.invoke(1, Operation::Get { key: 0 });
        for &(from, to) in messages {
            deliver_message(&mut harness, from, to, "Reply");
        }
        run_step(&mut harness, 4, |checks, at| checks.on_read_served(at, command, false));
        harness
    };
    serve_read(&[(2, 1), (1, 4)], false).assert_no_violation();
    serve_read(&[(2, 4), (3, 4)], false).assert_no_violation();
    serve_read(&[(1, 4)], true).assert_no_violation();
    assert_violation_contains(&serve_read(&[(1, 4)], false), Property::FreshReads, "only {n1, n4}");
    assert_violation_contains(&serve_read(&[(2, 1)], false), Property::FreshReads, "only {n4}");
}

#[test]
fn follower_that_renewed_leader_lease_must_not_grant_vote() {
    let vote_after_message = |message_name, is_strict_lease| {
        let mut harness = Harness::with_unstarted_nodes(3);
        for n in 1..=3 {
            harness.node(n).has_strict_lease = is_strict_lease;
            harness.start(n);
            harness.checks.enable_read_checks(NodeId(n - 1), true);
            harness.checks.enable_leader_stickiness(NodeId(n - 1), true);
            harness.checks.set_min_election_timeout(NodeId(n - 1), 1_000_000);
        }
        harness.elect(1, 1, &[2]);
        deliver_message(&mut harness, 1, 2, message_name);
        deliver_message(&mut harness, 2, 1, "Reply");
        harness.receive(2, 3, request_vote(2));
        harness.persist_term(2, 2, Some(3));
        harness.send(2, 3, vote_reply(2, true));
        harness
    };
    vote_after_message("Heartbeat", true).assert_only_violation(Property::StaysWithLeader);
    vote_after_message("Heartbeat", false).assert_no_violation();
    // The checker does not know that "Ping" renews the lease, so the vote alone is not a violation.
    // The violation appears only when the leader serves a lease read.
    let mut harness = vote_after_message("Ping", true);
    harness.assert_no_violation();
    let command = harness.invoke(1, Operation::Get { key: 0 });
    run_step(&mut harness, 1, |checks, at| checks.on_read_served(at, command, true));
    assert_violation_contains(&harness, Property::FreshReads, "only {n1}");
}

#[test]
fn clearing_voted_for_is_rejected_while_candidate_can_still_win() {
    let clear_voted_for = |n, prepare_cluster: fn(&mut Harness)| {
        let mut harness = Harness::new(5);
        harness.gather_votes(1, 1, &[2]);
        prepare_cluster(&mut harness);
        run_step(&mut harness, n, |checks, at| {
            checks.on_receive(at, NodeId(2), &message_with_name("PreVote", None));
            checks.on_pre_vote_side_effect(at.node, Changed::HardState { term: 1, vote: None });
            checks.on_durable(at, Some((1, None)), None);
        });
        harness
    };
    assert_violation_contains(&clear_voted_for(2, |_| {}), Property::OneVoteATerm, "term 1 and no vote");
    clear_voted_for(1, |harness| harness.set_role(1, Role::Follower, 1)).assert_no_violation();
    clear_voted_for(2, |harness| harness.elect(3, 1, &[4, 5])).assert_no_violation();
    clear_voted_for(2, |harness| harness.set_durable_log(2, 1, &[(1, 0)])).assert_no_violation();
}

#[test]
fn leader_committing_its_own_removal_must_not_count_itself() {
    let commit_removal = |followers: &[u8]| {
        let mut harness = cluster_led_by_n1();
        append_config(&mut harness, 1, voter_config(&[2, 3]));
        replicate_log(&mut harness, 1, followers);
        harness.node(1).role = Role::Follower;
        harness.commit(1, 2);
        harness
    };
    commit_removal(&[2, 3]).assert_no_violation();
    assert_violation_contains(&commit_removal(&[2]), Property::CommitDurability, "1 of 2");
}

#[test]
fn restoring_a_snapshot_requires_all_its_chunks() {
    // Each delivery is (snapshot index, chunk number). These two values stand for a crash of the
    // receiver, and for a snapshot that arrives in one message.
    const CRASH_EVENT: (u64, u32) = (0, 0);
    const WHOLE_SNAPSHOT: (u64, u32) = (2, 0);
    let restore_from_chunks = |chunks: &[(u64, u32)]| {
        let mut harness = Harness::new(3);
        (1..=2).for_each(|index| harness.apply(1, index, 0, 7));
        let whole_snapshot =
            MessageInfo { kind: Kind::InstallSnapshot, prev_log_index: 2, ..MessageInfo::default() };
        for &chunk in chunks {
            let at = harness.next_event_at(2);
            match chunk {
                CRASH_EVENT => harness.crash(2),
                WHOLE_SNAPSHOT => harness.checks.on_deliver(at, NodeId(0), 0, &whole_snapshot),
                (index, chunk_number) => harness.checks.on_snapshot_chunk(at, index, chunk_number, 3),
            }
        }
        harness.restore_snapshot(2, 2, 2, 7);
        harness
    };
    restore_from_chunks(&[(1, 1), (2, 1), (2, 3), (2, 2), (2, 2), (3, 1)]).assert_no_violation();
    restore_from_chunks(&[(2, 1), WHOLE_SNAPSHOT]).assert_no_violation();
    for (chunks, expected_text) in [
        (&[(2, 1), WHOLE_SNAPSHOT, (2, 2)][..], "chunk 3 of 3"),
        (&[(2, 1), (2, 3), (2, 3)], "chunk 2 of 3"),
        (&[(2, 1), CRASH_EVENT, (2, 2), (2, 3)], "chunk 1 of 3"),
        (&[(2, 1), (1, 2), (2, 3)], "chunk 2 from another snapshot"),
    ] {
        assert_violation_contains(&restore_from_chunks(chunks), Property::StateMachineSafety, expected_text);
    }
}

#[test]
fn snapshot_must_not_override_later_configuration_in_log() {
    let (old_config, new_config) = (voter_config(&[1, 2, 3]), voter_config(&[1, 2, 3, 4]));
    let install_snapshot = |members| {
        let mut harness = cluster_led_by_n1();
        append_config(&mut harness, 1, new_config);
        replicate_log(&mut harness, 1, &[2]);
        let follower = harness.node(2);
        (follower.commit_index, follower.last_applied, follower.members) = (1, 1, Some(members));
        harness.compact(2, 1);
        harness
    };
    install_snapshot(new_config).assert_no_violation();
    assert_violation_contains(
        &install_snapshot(old_config),
        Property::MembersFromLog,
        "voters {n1, n2, n3, n4}",
    );
}

#[test]
fn older_snapshot_must_not_revert_an_applied_configuration() {
    let (old_config, new_config) = (voter_config(&[1, 2, 3]), voter_config(&[1, 2, 3, 4]));
    let restore_snapshot = |members| {
        let mut harness = cluster_led_by_n1();
        harness.checks.waive(&[Property::Monotonicity]);
        append_config(&mut harness, 1, new_config);
        replicate_log(&mut harness, 1, &[2, 3, 4]);
        harness.commit(1, 2);
        harness.node(2).last_applied = 2;
        harness.commit(2, 2);
        let follower = harness.node(2);
        (follower.last_applied, follower.members) = (1, Some(members));
        harness.compact(2, 1);
        harness
    };
    restore_snapshot(new_config).assert_no_violation();
    assert_violation_contains(
        &restore_snapshot(old_config),
        Property::MembersFromLog,
        "voters {n1, n2, n3, n4}",
    );
}
