//! Tests legal variations of Raft that the checkers must accept. Each test also shows the closest
//! behaviour that is still a violation.

use crate::harness::{Harness, append_ack, append_entries, entries, request_vote, vote_reply};
use crate::members::{
    append_config, append_entry, cluster_led_by_n1, cluster_with_config, replicate_log, voter_config,
    with_learners,
};
use whitewater_check::observe::{Kind, MessageInfo, MessageName, Role};
use whitewater_check::operation::Operation;
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;

fn message_with_name(name: &str, term: u64) -> MessageInfo {
    let kind = Kind::Named(MessageName::new(name).expect("the name is valid"));
    MessageInfo { kind, term, ..MessageInfo::default() }
}

#[test]
fn old_term_entry_may_commit_if_leader_knows_all_nodes_store_it() {
    let commit_old_entry = |replicas: &[u8], match_index| {
        let mut harness = Harness::new(3);
        for &n in replicas {
            harness.set_durable_log(n, 1, &[(1, 1)]);
        }
        harness.elect(1, 3, &[2]);
        harness.node(1).peer_progress = vec![None, Some((1, 2)), Some((match_index, 2))];
        harness.commit(1, 1);
        harness
    };
    commit_old_entry(&[1, 2, 3], 1).assert_no_violation();
    commit_old_entry(&[1, 2, 3], 0).assert_only_violation(Property::CommittedByTheRule);
    commit_old_entry(&[1, 2], 1).assert_only_violation(Property::CommittedByTheRule);
}

#[test]
fn candidates_own_vote_must_be_durable_when_it_is_counted() {
    let run_election = |voted_for, voters: &[u8]| {
        let mut harness = Harness::new(3);
        for &n in voters {
            harness.send(1, n, request_vote(1));
            harness.persist_term(n, 1, Some(1));
            harness.send(n, 1, vote_reply(1, true));
        }
        harness.persist_term(1, 1, voted_for);
        harness.set_role(1, Role::Leader, 1);
        harness
    };
    run_election(Some(1), &[2]).assert_no_violation();
    run_election(None, &[2, 3]).assert_no_violation();
    run_election(None, &[2]).assert_only_violation(Property::PersistBeforeSend);
}

#[test]
fn restarted_candidate_may_vote_again_only_if_own_vote_was_not_durable() {
    let vote_after_restart = |is_durable: bool| {
        let mut harness = Harness::new(3);
        harness.send(1, 2, request_vote(1));
        if is_durable {
            harness.persist_term(1, 1, Some(1));
        }
        harness.crash(1);
        harness.restart(1, is_durable.into(), vec![]);
        harness.persist_term(1, 1, Some(3));
        harness.send(1, 3, vote_reply(1, true));
        harness
    };
    vote_after_restart(false).assert_no_violation();
    vote_after_restart(true).assert_only_violation(Property::OneVoteATerm);
}

#[test]
fn vote_request_needs_a_durable_term_or_a_durable_log() {
    let send_vote_request = |durable_term| {
        let mut harness = Harness::new(3);
        harness.persist_term(1, durable_term, None);
        harness.set_log(1, 1, &[(1, 0)]);
        harness.send(1, 2, request_vote(2));
        harness
    };
    send_vote_request(2).assert_no_violation();
    send_vote_request(1).assert_only_violation(Property::PersistBeforeSend);
}

#[test]
fn vote_rejections_pre_votes_and_heartbeat_replies_need_no_durable_term() {
    let mut harness = Harness::new(3);
    for message in
        [vote_reply(4, false), message_with_name("PreVote", 4), message_with_name("HeartbeatReply", 4)]
    {
        harness.send(1, 2, message);
    }
    harness.crash(1);
    harness.restart(1, 0, vec![]);
    harness.assert_no_violation();
    harness.send(1, 2, message_with_name("Promise", 4));
    harness.assert_only_violation(Property::PersistBeforeSend);
}

#[test]
fn stale_term_ack_is_accepted_if_its_entry_was_overwritten() {
    let acknowledge_entry = |entry_term| {
        let mut harness = Harness::new(3);
        harness.persist_term(2, 1, None);
        harness.set_role(2, Role::Follower, 2);
        harness.set_log(2, 1, &[(entry_term, 0)]);
        harness.send(2, 1, append_ack(1, 1));
        harness.finish_step(2);
        harness
    };
    acknowledge_entry(2).assert_no_violation();
    acknowledge_entry(1).assert_only_violation(Property::PersistBeforeSend);
}

#[test]
fn match_index_may_decrease_only_if_follower_lost_its_disk_this_term() {
    let lower_match_index = |wiped_node, term| {
        let mut harness = Harness::new(3);
        harness.persist_term(wiped_node, 1, None);
        harness.wipe_disk(wiped_node);
        harness.elect(1, term, &[3]);
        for match_index in [3, 0] {
            harness.node(1).peer_progress = vec![None, Some((match_index, 4)), None];
            harness.receive(1, 2, append_ack(term, match_index));
            harness.finish_step(1);
        }
        harness
    };
    lower_match_index(2, 1).assert_no_violation();
    lower_match_index(3, 1).assert_only_violation(Property::Monotonicity);
    lower_match_index(2, 2).assert_only_violation(Property::Monotonicity);
}

#[test]
fn old_quorum_may_commit_only_entries_before_the_configuration_entry() {
    let mut harness = cluster_led_by_n1();
    append_entry(&mut harness, 1, None);
    append_config(&mut harness, 1, voter_config(&[1, 2, 3, 4]));
    replicate_log(&mut harness, 1, &[2]);
    harness.commit(1, 2);
    harness.assert_no_violation();
    harness.commit(1, 3);
    harness.assert_only_violation(Property::CommitDurability);
}

#[test]
fn leader_may_keep_leading_as_learner_but_not_after_removal() {
    let keep_leading = |learners: &[u8]| {
        let mut harness = cluster_led_by_n1();
        append_config(&mut harness, 1, with_learners(voter_config(&[2, 3]), learners));
        replicate_log(&mut harness, 1, &[2, 3]);
        harness.commit(1, 2);
        append_entry(&mut harness, 1, None);
        harness
    };
    keep_leading(&[1]).assert_no_violation();
    keep_leading(&[]).assert_only_violation(Property::OnlyVotersLead);
}

#[test]
fn only_leader_may_serve_reads_before_applying_its_committed_noop() {
    let serve_read = |node, applied_index| {
        let mut harness = Harness::new(3);
        for (n, term) in [(2, 1), (1, 2)] {
            harness.elect(n, term, &[3]);
            harness.persist_log(3, term, &entries(&[(term, 0)]));
            harness.set_durable_log(1, term, &[(term, 0)]);
            harness.set_durable_log(2, term, &[(term, 0)]);
            harness.commit(n, term);
        }
        harness.apply(2, 1, 0, 0);
        let command = harness.invoke(2, Operation::Get { key: 0 });
        harness.reply_to_local_read(node, command, 0, applied_index);
        harness
    };
    serve_read(1, 1).assert_no_violation();
    serve_read(1, 0).assert_only_violation(Property::FreshReads);
    serve_read(2, 1).assert_only_violation(Property::FreshReads);
}

#[test]
fn candidate_may_step_down_on_pre_vote_only_if_commit_index_advances() {
    let step_down = |commit_index| {
        let mut harness = Harness::new(3);
        harness.set_durable_log(1, 1, &[(1, 0)]);
        harness.set_durable_log(2, 1, &[(1, 0)]);
        harness.set_role(1, Role::Candidate, 2);
        let at = harness.next_event_at(1);
        harness.checks.on_receive(at, NodeId(1), &message_with_name("PreVote", 2));
        (harness.node(1).role, harness.node(1).commit_index) = (Role::Follower, commit_index);
        harness.checks.on_step(at, &harness.nodes[0]);
        harness
    };
    step_down(1).assert_no_violation();
    step_down(0).assert_only_violation(Property::PreVoteChangesNothing);
}

#[test]
fn only_leader_may_append_entries_while_handling_pre_vote() {
    let append_on_node = |n: u8| {
        let mut harness = Harness::new(3);
        harness.elect(1, 1, &[2]);
        let at = harness.next_event_at(n);
        harness.checks.on_receive(at, NodeId(2), &message_with_name("PreVote", 1));
        (harness.node(n).log, harness.node(n).first_changed_index) = (entries(&[(1, 0)]), Some(1));
        harness.checks.on_step(at, &harness.nodes[at.node.slot()]);
        harness
    };
    append_on_node(1).assert_no_violation();
    append_on_node(2).assert_only_violation(Property::PreVoteChangesNothing);
}

fn pre_vote_reply(term: u64, is_granted: bool) -> MessageInfo {
    MessageInfo { granted: Some(is_granted), ..message_with_name("PreVoteReply", term) }
}

#[test]
fn batched_pre_vote_grants_are_each_checked_against_log_at_that_time() {
    let grant_two_pre_votes = |is_n3_behind: bool| {
        let mut harness = Harness::new(3);
        harness.set_durable_log(2, 1, &[(1, 0)]);
        if is_n3_behind {
            harness.set_durable_log(1, 1, &[(1, 0)]);
        }
        for n in [2, 3] {
            harness.send(n, 1, message_with_name("PreVote", 2));
            harness.finish_step(n);
        }
        harness.send(1, 2, pre_vote_reply(2, true));
        harness.send(1, 3, pre_vote_reply(2, true));
        harness.finish_step(1);
        harness
    };
    grant_two_pre_votes(true).assert_only_violation(Property::PreVoteByTheRule);
    let mut harness = grant_two_pre_votes(false);
    harness.set_durable_log(1, 1, &[(1, 0)]);
    let at = harness.next_event_at(1);
    harness.checks.on_receive(at, NodeId(2), &message_with_name("PreVote", 2));
    harness.checks.on_send(at, NodeId(2), &pre_vote_reply(2, false));
    harness.checks.on_step(at, &harness.nodes[0]);
    harness.assert_no_violation();
}

#[test]
fn pre_candidate_may_adopt_a_peers_term_but_not_increment_its_own() {
    let raise_term_after_message = |message| {
        let mut harness = Harness::new(3);
        for message in [pre_vote_reply(0, false), message] {
            harness.receive(1, 2, message);
            harness.finish_step(1);
        }
        let at = harness.next_event_at(1);
        harness.checks.on_send(at, NodeId(1), &message_with_name("PreVote", 2));
        (harness.node(1).role, harness.node(1).term) = (Role::Candidate, 1);
        harness.checks.on_step(at, &harness.nodes[0]);
        harness
    };
    raise_term_after_message(request_vote(1)).assert_no_violation();
    raise_term_after_message(request_vote(0)).assert_only_violation(Property::PreVoteByTheRule);
    raise_term_after_message(message_with_name("PreVote", 1))
        .assert_only_violation(Property::PreVoteByTheRule);
}

#[test]
fn pre_candidate_may_adopt_received_term_late_after_persisting_it() {
    let enter_term = |term| {
        let mut harness = Harness::new(3);
        for message in [pre_vote_reply(0, false), append_entries(1, 0, 0)] {
            harness.receive(1, 2, message);
            harness.finish_step(1);
        }
        harness.send(1, 3, message_with_name("PreVote", 1));
        harness.set_role(1, Role::Candidate, 0);
        harness.set_role(1, Role::Candidate, term);
        harness
    };
    enter_term(1).assert_no_violation();
    enter_term(2).assert_only_violation(Property::PreVoteByTheRule);
}

#[test]
fn pre_candidate_may_ignore_leader_heartbeat_unless_it_acknowledged_it() {
    let receive_heartbeat = |role, sends_reply: bool| {
        let mut harness = Harness::new(3);
        harness.checks.set_min_election_timeout(NodeId(0), u64::MAX);
        harness.persist_term(1, 1, None);
        harness.set_role(1, role, 1);
        harness.send(1, 3, message_with_name("PreVote", 2));
        harness.finish_step(1);
        harness.receive(1, 2, append_entries(1, 0, 0));
        if sends_reply {
            harness.send(1, 2, append_ack(1, 0));
        }
        harness.finish_step(1);
        harness
    };
    let grant_pre_vote: fn(&mut Harness) = |harness| {
        harness.send(1, 3, pre_vote_reply(2, true));
        harness.finish_step(1);
    };
    let start_election: fn(&mut Harness) = |harness| {
        let at = harness.next_event_at(1);
        harness.checks.on_receive(at, NodeId(2), &pre_vote_reply(2, true));
        (harness.node(1).role, harness.node(1).term) = (Role::Candidate, 2);
        harness.checks.on_step(at, &harness.nodes[0]);
    };
    for action in [grant_pre_vote, start_election] {
        let run_case = |role, sends_reply| {
            let mut harness = receive_heartbeat(role, sends_reply);
            action(&mut harness);
            harness
        };
        run_case(Role::Candidate, false).assert_no_violation();
        run_case(Role::Candidate, true).assert_only_violation(Property::PreVoteByTheRule);
        run_case(Role::Follower, false).assert_only_violation(Property::PreVoteByTheRule);
    }
}

#[test]
fn non_voter_candidate_need_not_vote_for_itself() {
    let vote_for_another = |members: &[u8], voted_for| {
        let mut harness = cluster_led_by_n1();
        append_config(&mut harness, 1, voter_config(members));
        replicate_log(&mut harness, 1, &[3]);
        harness.persist_term(3, 2, voted_for);
        harness.send(3, 2, request_vote(2));
        harness.set_role(3, Role::Candidate, 2);
        harness.persist_term(3, 2, Some(2));
        harness.send(3, 2, vote_reply(2, true));
        harness
    };
    vote_for_another(&[1, 2], None).assert_no_violation();
    vote_for_another(&[1, 2], Some(3)).assert_only_violation(Property::OneVoteATerm);
    vote_for_another(&[1, 3], None).assert_only_violation(Property::OneVoteATerm);
}

#[test]
fn sole_voter_may_commit_addition_of_second_voter_but_no_later_entry() {
    let commit_up_to = |index, is_durable: bool| {
        let mut harness = cluster_with_config(voter_config(&[1]));
        harness.elect(1, 1, &[]);
        append_entry(&mut harness, 1, None);
        replicate_log(&mut harness, 1, &[]);
        harness.commit(1, 1);
        append_config(&mut harness, 1, voter_config(&[1, 2]));
        append_entry(&mut harness, 1, None);
        if is_durable {
            replicate_log(&mut harness, 1, &[]);
        }
        harness.commit(1, index);
        harness.recheck_full_logs();
        harness
    };
    commit_up_to(2, true).assert_no_violation();
    commit_up_to(2, false).assert_violated(Property::CommitDurability);
    commit_up_to(3, true).assert_violated(Property::CommitDurability);
}

#[test]
fn compacted_node_may_keep_truncated_configuration_until_next_append() {
    let mut harness = cluster_led_by_n1();
    append_config(&mut harness, 1, voter_config(&[1, 2, 3, 4]));
    replicate_log(&mut harness, 1, &[3]);
    // n3 compacts entry 1 without ever reporting a commit index that covers that entry.
    harness.apply(3, 1, 0, 0);
    harness.node(3).last_applied = 1;
    harness.compact(3, 1);
    harness.set_role(3, Role::Follower, 2);
    harness.set_log(3, 2, &[]);
    harness.assert_no_violation();
    harness.set_log(3, 2, &[(2, 0)]);
    harness.assert_only_violation(Property::MembersFromLog);
}

#[test]
fn node_may_keep_old_configuration_until_it_restores_the_snapshot() {
    let (old_config, new_config) =
        (with_learners(voter_config(&[1, 2, 3]), &[4]), voter_config(&[1, 2, 3, 4]));
    let persist_snapshot = |members| {
        let mut harness = cluster_led_by_n1();
        append_config(&mut harness, 1, old_config);
        replicate_log(&mut harness, 1, &[2]);
        harness.commit(1, 2);
        (harness.node(3).log, harness.node(3).first_changed_index) = (harness.node(1).log.clone(), Some(2));
        harness.finish_step(3);
        harness.node(3).members = Some(members);
        harness.finish_step(3);
        append_config(&mut harness, 1, new_config);
        replicate_log(&mut harness, 1, &[2, 4]);
        harness.commit(1, 3);
        harness.node(3).log = harness.node(1).log.clone();
        harness.compact(3, 3);
        harness
    };
    persist_snapshot(voter_config(&[3, 4])).assert_only_violation(Property::MembersFromLog);
    let mut harness = persist_snapshot(old_config);
    harness.assert_no_violation();
    harness.node(3).last_applied = 3;
    harness.finish_step(3);
    harness.assert_only_violation(Property::MembersFromLog);
}

#[test]
fn candidate_that_follows_the_leader_may_erase_its_own_vote_and_vote_again() {
    for has_leader in [true, false] {
        let mut harness = Harness::new(5);
        harness.persist_term(1, 1, Some(1));
        harness.send(1, 2, request_vote(1));
        if has_leader {
            harness.elect(2, 1, &[3, 4]);
        }
        harness.persist_term(1, 1, None);
        harness.persist_term(1, 1, Some(5));
        harness.send(1, 5, vote_reply(1, true));
        assert_eq!(harness.checks.findings().violation_of(Property::OneVoteATerm).is_none(), has_leader);
    }
}
