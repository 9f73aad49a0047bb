//! Each accepted variation of Raft, next to the closest behaviour that is still a violation.

use crate::harness::{Harness, append, append_ack, entries, granted, request_vote};
use crate::members::{
    append_config, append_entry, led_by_n1, replicate, voters, with_initial_config, with_learners,
};
use whitewater_check::observe::{Kind, MessageInfo, MessageName, Role};
use whitewater_check::operation::Operation;
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;

fn named_message(name: &str, term: u64) -> MessageInfo {
    let kind = Kind::Named(MessageName::new(name).expect("the name is valid"));
    MessageInfo { kind, term, ..MessageInfo::default() }
}

#[test]
fn old_term_entry_may_commit_if_leader_knows_all_nodes_store_it() {
    let commit = |replicas: &[u8], matched| {
        let mut harness = Harness::new(3);
        for &n in replicas {
            harness.set_durable_log(n, 1, &[(1, 1)]);
        }
        harness.elect(1, 3, &[2]);
        harness.node(1).progress = vec![None, Some((1, 2)), Some((matched, 2))];
        harness.commit(1, 1);
        harness
    };
    commit(&[1, 2, 3], 1).assert_no_violation();
    commit(&[1, 2, 3], 0).assert_only(Property::CommittedByTheRule);
    commit(&[1, 2], 1).assert_only(Property::CommittedByTheRule);
}

#[test]
fn a_candidates_vote_must_be_durable_when_it_is_counted() {
    let elect = |own_vote, voters: &[u8]| {
        let mut harness = Harness::new(3);
        for &n in voters {
            harness.send(1, n, request_vote(1));
            harness.persist_term(n, 1, Some(1));
            harness.send(n, 1, granted(1, true));
        }
        harness.persist_term(1, 1, own_vote);
        harness.set_role(1, Role::Leader, 1);
        harness
    };
    elect(Some(1), &[2]).assert_no_violation();
    elect(None, &[2, 3]).assert_no_violation();
    elect(None, &[2]).assert_only(Property::PersistBeforeSend);
}

#[test]
fn a_crash_cancels_a_candidacy_only_if_it_was_not_durable() {
    let vote_again = |is_durable: bool| {
        let mut harness = Harness::new(3);
        harness.send(1, 2, request_vote(1));
        if is_durable {
            harness.persist_term(1, 1, Some(1));
        }
        harness.crash(1);
        harness.restart(1, is_durable.into(), vec![]);
        harness.persist_term(1, 1, Some(3));
        harness.send(1, 3, granted(1, true));
        harness
    };
    vote_again(false).assert_no_violation();
    vote_again(true).assert_only(Property::OneVoteATerm);
}

#[test]
fn a_vote_request_needs_a_durable_term_or_a_durable_log() {
    let request_vote_with = |durable_term| {
        let mut harness = Harness::new(3);
        harness.persist_term(1, durable_term, None);
        harness.set_log(1, 1, &[(1, 0)]);
        harness.send(1, 2, request_vote(2));
        harness
    };
    request_vote_with(2).assert_no_violation();
    request_vote_with(1).assert_only(Property::PersistBeforeSend);
}

#[test]
fn refusals_pre_votes_and_heartbeat_replies_need_no_durable_term() {
    let mut harness = Harness::new(3);
    for message in [granted(4, false), named_message("PreVote", 4), named_message("HeartbeatReply", 4)] {
        harness.send(1, 2, message);
    }
    harness.crash(1);
    harness.restart(1, 0, vec![]);
    harness.assert_no_violation();
    harness.send(1, 2, named_message("Promise", 4));
    harness.assert_only(Property::PersistBeforeSend);
}

#[test]
fn stale_term_ack_is_accepted_if_its_entry_was_overwritten() {
    let acknowledge_with = |entry_term| {
        let mut harness = Harness::new(3);
        harness.persist_term(2, 1, None);
        harness.set_role(2, Role::Follower, 2);
        harness.set_log(2, 1, &[(entry_term, 0)]);
        harness.send(2, 1, append_ack(1, 1));
        harness.step(2);
        harness
    };
    acknowledge_with(2).assert_no_violation();
    acknowledge_with(1).assert_only(Property::PersistBeforeSend);
}

#[test]
fn match_index_may_fall_only_for_a_node_wiped_since_the_term_began() {
    let lower_match_index = |wiped, term| {
        let mut harness = Harness::new(3);
        harness.persist_term(wiped, 1, None);
        harness.wipe(wiped);
        harness.elect(1, term, &[3]);
        for matched in [3, 0] {
            harness.node(1).progress = vec![None, Some((matched, 4)), None];
            harness.receive(1, 2, append_ack(term, matched));
            harness.step(1);
        }
        harness
    };
    lower_match_index(2, 1).assert_no_violation();
    lower_match_index(3, 1).assert_only(Property::Monotonicity);
    lower_match_index(2, 2).assert_only(Property::Monotonicity);
}

#[test]
fn the_old_quorum_commits_only_entries_before_the_change() {
    let mut harness = led_by_n1();
    append_entry(&mut harness, 1, None);
    append_config(&mut harness, 1, voters(&[1, 2, 3, 4]));
    replicate(&mut harness, 1, &[2]);
    harness.commit(1, 2);
    harness.assert_no_violation();
    harness.commit(1, 3);
    harness.assert_only(Property::CommitDurability);
}

#[test]
fn a_demoted_leader_may_keep_leading_but_a_removed_one_may_not() {
    let keep_leading = |learners: &[u8]| {
        let mut harness = led_by_n1();
        append_config(&mut harness, 1, with_learners(voters(&[2, 3]), learners));
        replicate(&mut harness, 1, &[2, 3]);
        harness.commit(1, 2);
        append_entry(&mut harness, 1, None);
        harness
    };
    keep_leading(&[1]).assert_no_violation();
    keep_leading(&[]).assert_only(Property::OnlyVotersLead);
}

#[test]
fn only_leader_may_read_at_applied_index_covering_earlier_terms() {
    let read = |node, applied| {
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
        harness.reply_at(node, command, 0, applied);
        harness
    };
    read(1, 1).assert_no_violation();
    read(1, 0).assert_only(Property::FreshReads);
    read(2, 1).assert_only(Property::FreshReads);
}

#[test]
fn a_pre_vote_may_end_a_candidacy_only_by_announcing_a_commit() {
    let step_down = |commit| {
        let mut harness = Harness::new(3);
        harness.set_durable_log(1, 1, &[(1, 0)]);
        harness.set_durable_log(2, 1, &[(1, 0)]);
        harness.set_role(1, Role::Candidate, 2);
        let at = harness.next_step(1);
        harness.checks.received(at, NodeId(1), &named_message("PreVote", 2));
        (harness.node(1).role, harness.node(1).commit) = (Role::Follower, commit);
        harness.checks.stepped(at, &harness.nodes[0]);
        harness
    };
    step_down(1).assert_no_violation();
    step_down(0).assert_only(Property::PreVoteChangesNothing);
}

#[test]
fn only_a_leader_may_append_while_it_handles_a_pre_vote() {
    let append = |n: u8| {
        let mut harness = Harness::new(3);
        harness.elect(1, 1, &[2]);
        let at = harness.next_step(n);
        harness.checks.received(at, NodeId(2), &named_message("PreVote", 1));
        (harness.node(n).log, harness.node(n).changed_from) = (entries(&[(1, 0)]), Some(1));
        harness.checks.stepped(at, &harness.nodes[at.node.slot()]);
        harness
    };
    append(1).assert_no_violation();
    append(2).assert_only(Property::PreVoteChangesNothing);
}

fn pre_vote_reply(term: u64, is_granted: bool) -> MessageInfo {
    MessageInfo { granted: Some(is_granted), ..named_message("PreVoteReply", term) }
}

#[test]
fn each_pre_vote_of_a_step_is_checked_in_that_step() {
    let grant_both = |is_behind: bool| {
        let mut harness = Harness::new(3);
        harness.set_durable_log(2, 1, &[(1, 0)]);
        if is_behind {
            harness.set_durable_log(1, 1, &[(1, 0)]);
        }
        for n in [2, 3] {
            harness.send(n, 1, named_message("PreVote", 2));
            harness.step(n);
        }
        harness.send(1, 2, pre_vote_reply(2, true));
        harness.send(1, 3, pre_vote_reply(2, true));
        harness.step(1);
        harness
    };
    grant_both(true).assert_only(Property::PreVoteByTheRule);
    let mut harness = grant_both(false);
    harness.set_durable_log(1, 1, &[(1, 0)]);
    let at = harness.next_step(1);
    harness.checks.received(at, NodeId(2), &named_message("PreVote", 2));
    harness.checks.sent(at, NodeId(2), &pre_vote_reply(2, false));
    harness.checks.stepped(at, &harness.nodes[0]);
    harness.assert_no_violation();
}

#[test]
fn a_pre_candidate_may_adopt_a_term_but_not_create_one() {
    let enter_term_after = |message| {
        let mut harness = Harness::new(3);
        for message in [pre_vote_reply(0, false), message] {
            harness.receive(1, 2, message);
            harness.step(1);
        }
        let at = harness.next_step(1);
        harness.checks.sent(at, NodeId(1), &named_message("PreVote", 2));
        (harness.node(1).role, harness.node(1).term) = (Role::Candidate, 1);
        harness.checks.stepped(at, &harness.nodes[0]);
        harness
    };
    enter_term_after(request_vote(1)).assert_no_violation();
    enter_term_after(request_vote(0)).assert_only(Property::PreVoteByTheRule);
    enter_term_after(named_message("PreVote", 1)).assert_only(Property::PreVoteByTheRule);
}

#[test]
fn a_pre_candidate_may_enter_a_term_that_it_was_persisting() {
    let enter_term = |term| {
        let mut harness = Harness::new(3);
        for message in [pre_vote_reply(0, false), append(1, 0, 0)] {
            harness.receive(1, 2, message);
            harness.step(1);
        }
        harness.send(1, 3, named_message("PreVote", 1));
        harness.set_role(1, Role::Candidate, 0);
        harness.set_role(1, Role::Candidate, term);
        harness
    };
    enter_term(1).assert_no_violation();
    enter_term(2).assert_only(Property::PreVoteByTheRule);
}

#[test]
fn pre_candidate_has_active_leader_only_after_replying_to_it() {
    let after_append = |role, replies: bool| {
        let mut harness = Harness::new(3);
        harness.checks.set_min_election_timeout(NodeId(0), u64::MAX);
        harness.persist_term(1, 1, None);
        harness.set_role(1, role, 1);
        harness.send(1, 3, named_message("PreVote", 2));
        harness.step(1);
        harness.receive(1, 2, append(1, 0, 0));
        if replies {
            harness.send(1, 2, append_ack(1, 0));
        }
        harness.step(1);
        harness
    };
    let grant: fn(&mut Harness) = |harness| {
        harness.send(1, 3, pre_vote_reply(2, true));
        harness.step(1);
    };
    let start_election: fn(&mut Harness) = |harness| {
        let at = harness.next_step(1);
        harness.checks.received(at, NodeId(2), &pre_vote_reply(2, true));
        (harness.node(1).role, harness.node(1).term) = (Role::Candidate, 2);
        harness.checks.stepped(at, &harness.nodes[0]);
    };
    for action in [grant, start_election] {
        let run = |role, replies| {
            let mut harness = after_append(role, replies);
            action(&mut harness);
            harness
        };
        run(Role::Candidate, false).assert_no_violation();
        run(Role::Candidate, true).assert_only(Property::PreVoteByTheRule);
        run(Role::Follower, false).assert_only(Property::PreVoteByTheRule);
    }
}

#[test]
fn a_candidate_that_is_not_a_voter_need_not_vote_for_itself() {
    let vote_for_another = |members: &[u8], own_vote| {
        let mut harness = led_by_n1();
        append_config(&mut harness, 1, voters(members));
        replicate(&mut harness, 1, &[3]);
        harness.persist_term(3, 2, own_vote);
        harness.send(3, 2, request_vote(2));
        harness.set_role(3, Role::Candidate, 2);
        harness.persist_term(3, 2, Some(2));
        harness.send(3, 2, granted(2, true));
        harness
    };
    vote_for_another(&[1, 2], None).assert_no_violation();
    vote_for_another(&[1, 2], Some(3)).assert_only(Property::OneVoteATerm);
    vote_for_another(&[1, 3], None).assert_only(Property::OneVoteATerm);
}

#[test]
fn a_sole_voter_may_commit_only_the_change_that_adds_a_second() {
    let commit = |index, is_durable: bool| {
        let mut harness = with_initial_config(voters(&[1]));
        harness.elect(1, 1, &[]);
        append_entry(&mut harness, 1, None);
        replicate(&mut harness, 1, &[]);
        harness.commit(1, 1);
        append_config(&mut harness, 1, voters(&[1, 2]));
        append_entry(&mut harness, 1, None);
        if is_durable {
            replicate(&mut harness, 1, &[]);
        }
        harness.commit(1, index);
        harness.audit();
        harness
    };
    commit(2, true).assert_no_violation();
    commit(2, false).assert_violated(Property::CommitDurability);
    commit(3, true).assert_violated(Property::CommitDurability);
}

#[test]
fn truncated_configuration_may_stay_until_next_append_after_snapshot() {
    let mut harness = led_by_n1();
    append_config(&mut harness, 1, voters(&[1, 2, 3, 4]));
    replicate(&mut harness, 1, &[3]);
    // The commit index of n3 stays below its snapshot.
    harness.apply(3, 1, 0, 0);
    harness.node(3).applied = 1;
    harness.compact(3, 1);
    harness.set_role(3, Role::Follower, 2);
    harness.set_log(3, 2, &[]);
    harness.assert_no_violation();
    harness.set_log(3, 2, &[(2, 0)]);
    harness.assert_only(Property::MembersFromLog);
}

#[test]
fn configuration_adopted_after_fsync_may_stay_until_snapshot_restore() {
    let (old, new) = (with_learners(voters(&[1, 2, 3]), &[4]), voters(&[1, 2, 3, 4]));
    let persist = |members| {
        let mut harness = led_by_n1();
        append_config(&mut harness, 1, old);
        replicate(&mut harness, 1, &[2]);
        harness.commit(1, 2);
        (harness.node(3).log, harness.node(3).changed_from) = (harness.node(1).log.clone(), Some(2));
        harness.step(3);
        harness.node(3).members = Some(members);
        harness.step(3);
        append_config(&mut harness, 1, new);
        replicate(&mut harness, 1, &[2, 4]);
        harness.commit(1, 3);
        harness.node(3).log = harness.node(1).log.clone();
        harness.compact(3, 3);
        harness
    };
    persist(voters(&[3, 4])).assert_only(Property::MembersFromLog);
    let mut harness = persist(old);
    harness.assert_no_violation();
    harness.node(3).applied = 3;
    harness.step(3);
    harness.assert_only(Property::MembersFromLog);
}
