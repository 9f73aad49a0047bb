//! Each accepted variation, beside the closest behaviour that is still a violation.

use crate::bench::{Bench, acknowledge, append, entries, granted, request};
use crate::members::{appends, changes, follow, founded, led_by_n1, voters, with_learners};
use whitewater_check::observe::{Kind, MessageInfo, MessageName, Role};
use whitewater_check::operation::Operation;
use whitewater_check::property::Property;
use whitewater_check::types::NodeId;

fn named(name: &str, term: u64) -> MessageInfo {
    let kind = Kind::Named(MessageName::new(name).expect("the name is valid"));
    MessageInfo { kind, term, ..MessageInfo::default() }
}

#[test]
fn an_old_entry_may_be_committed_if_the_leader_knows_that_all_store_it() {
    let commit = |holders: &[u8], matched| {
        let mut bench = Bench::new(3);
        for &n in holders {
            bench.log_durably(n, 1, &[(1, 1)]);
        }
        bench.elect(1, 3, &[2]);
        bench.fake(1).progress = vec![None, Some((1, 2)), Some((matched, 2))];
        bench.commit(1, 1);
        bench
    };
    commit(&[1, 2, 3], 1).assert_clean();
    commit(&[1, 2, 3], 0).assert_only(Property::CommittedByTheRule);
    commit(&[1, 2], 1).assert_only(Property::CommittedByTheRule);
}

#[test]
fn a_candidates_vote_must_be_durable_when_it_is_counted() {
    let elect = |own_vote, voters: &[u8]| {
        let mut bench = Bench::new(3);
        for &n in voters {
            bench.send(1, n, request(1));
            bench.disk(n, 1, Some(1));
            bench.send(n, 1, granted(1, true));
        }
        bench.disk(1, 1, own_vote);
        bench.role(1, Role::Leader, 1);
        bench
    };
    elect(Some(1), &[2]).assert_clean();
    elect(None, &[2, 3]).assert_clean();
    elect(None, &[2]).assert_only(Property::PersistBeforeSend);
}

#[test]
fn a_crash_cancels_a_candidacy_only_if_it_was_not_durable() {
    let vote_again = |is_durable: bool| {
        let mut bench = Bench::new(3);
        bench.send(1, 2, request(1));
        if is_durable {
            bench.disk(1, 1, Some(1));
        }
        bench.crash(1);
        bench.restart(1, is_durable.into(), vec![]);
        bench.disk(1, 1, Some(3));
        bench.send(1, 3, granted(1, true));
        bench
    };
    vote_again(false).assert_clean();
    vote_again(true).assert_only(Property::OneVoteATerm);
}

#[test]
fn a_vote_request_needs_a_durable_term_or_a_durable_log() {
    let ask = |durable_term| {
        let mut bench = Bench::new(3);
        bench.disk(1, durable_term, None);
        bench.log(1, 1, &[(1, 0)]);
        bench.send(1, 2, request(2));
        bench
    };
    ask(2).assert_clean();
    ask(1).assert_only(Property::PersistBeforeSend);
}

#[test]
fn a_message_that_promises_nothing_needs_no_durable_term() {
    let mut bench = Bench::new(3);
    for message in [granted(4, false), named("PreVote", 4), named("HeartbeatReply", 4)] {
        bench.send(1, 2, message);
    }
    bench.crash(1);
    bench.restart(1, 0, vec![]);
    bench.assert_clean();
    bench.send(1, 2, named("Promise", 4));
    bench.assert_only(Property::PersistBeforeSend);
}

#[test]
fn a_late_acknowledgement_may_be_of_a_replaced_entry() {
    let acknowledge_with = |entry_term| {
        let mut bench = Bench::new(3);
        bench.disk(2, 1, None);
        bench.role(2, Role::Follower, 2);
        bench.log(2, 1, &[(entry_term, 0)]);
        bench.send(2, 1, acknowledge(1, 1));
        bench.step(2);
        bench
    };
    acknowledge_with(2).assert_clean();
    acknowledge_with(1).assert_only(Property::PersistBeforeSend);
}

#[test]
fn match_index_may_fall_only_for_a_node_wiped_since_the_term_began() {
    let lower = |wiped, term| {
        let mut bench = Bench::new(3);
        bench.disk(wiped, 1, None);
        bench.wipe(wiped);
        bench.elect(1, term, &[3]);
        for matched in [3, 0] {
            bench.fake(1).progress = vec![None, Some((matched, 4)), None];
            bench.receive(1, 2, acknowledge(term, matched));
            bench.step(1);
        }
        bench
    };
    lower(2, 1).assert_clean();
    lower(3, 1).assert_only(Property::Monotonicity);
    lower(2, 2).assert_only(Property::Monotonicity);
}

#[test]
fn the_old_quorum_commits_only_entries_before_the_change() {
    let mut bench = led_by_n1();
    appends(&mut bench, 1, None);
    changes(&mut bench, 1, voters(&[1, 2, 3, 4]));
    follow(&mut bench, 1, &[2]);
    bench.commit(1, 2);
    bench.assert_clean();
    bench.commit(1, 3);
    bench.assert_only(Property::CommitDurability);
}

#[test]
fn a_demoted_leader_may_keep_leading_but_a_removed_one_may_not() {
    let lead = |learners: &[u8]| {
        let mut bench = led_by_n1();
        changes(&mut bench, 1, with_learners(voters(&[2, 3]), learners));
        follow(&mut bench, 1, &[2, 3]);
        bench.commit(1, 2);
        appends(&mut bench, 1, None);
        bench
    };
    lead(&[1]).assert_clean();
    lead(&[]).assert_only(Property::OnlyVotersLead);
}

#[test]
fn only_the_leader_may_read_at_its_applied_index_and_only_past_earlier_terms() {
    let read = |server, applied| {
        let mut bench = Bench::new(3);
        for (n, term) in [(2, 1), (1, 2)] {
            bench.elect(n, term, &[3]);
            bench.disk_log(3, term, &entries(&[(term, 0)]));
            bench.log_durably(1, term, &[(term, 0)]);
            bench.log_durably(2, term, &[(term, 0)]);
            bench.commit(n, term);
        }
        bench.apply(2, 1, 0, 0);
        let command = bench.ask(2, Operation::Get { key: 0 });
        bench.answer_at(server, command, 0, applied);
        bench
    };
    read(1, 1).assert_clean();
    read(1, 0).assert_only(Property::FreshReads);
    read(2, 1).assert_only(Property::FreshReads);
}

#[test]
fn a_pre_vote_may_end_a_candidacy_only_by_announcing_a_commit() {
    let step_down = |commit| {
        let mut bench = Bench::new(3);
        bench.log_durably(1, 1, &[(1, 0)]);
        bench.log_durably(2, 1, &[(1, 0)]);
        bench.role(1, Role::Candidate, 2);
        let at = bench.at(1);
        bench.checks.received(at, NodeId(1), &named("PreVote", 2));
        (bench.fake(1).role, bench.fake(1).commit) = (Role::Follower, commit);
        bench.checks.stepped(at, &bench.fakes[0]);
        bench
    };
    step_down(1).assert_clean();
    step_down(0).assert_only(Property::PreVoteChangesNothing);
}

#[test]
fn only_a_leader_may_append_while_it_handles_a_pre_vote() {
    let append = |n: u8| {
        let mut bench = Bench::new(3);
        bench.elect(1, 1, &[2]);
        let at = bench.at(n);
        bench.checks.received(at, NodeId(2), &named("PreVote", 1));
        (bench.fake(n).log, bench.fake(n).changed) = (entries(&[(1, 0)]), Some(1));
        bench.checks.stepped(at, &bench.fakes[at.node.slot()]);
        bench
    };
    append(1).assert_clean();
    append(2).assert_only(Property::PreVoteChangesNothing);
}

fn pre_vote_reply(term: u64, is_granted: bool) -> MessageInfo {
    MessageInfo { granted: Some(is_granted), ..named("PreVoteReply", term) }
}

#[test]
fn each_pre_vote_of_a_step_is_checked_in_that_step() {
    let grant_both = |is_behind: bool| {
        let mut bench = Bench::new(3);
        bench.log_durably(2, 1, &[(1, 0)]);
        if is_behind {
            bench.log_durably(1, 1, &[(1, 0)]);
        }
        for n in [2, 3] {
            bench.send(n, 1, named("PreVote", 2));
            bench.step(n);
        }
        bench.send(1, 2, pre_vote_reply(2, true));
        bench.send(1, 3, pre_vote_reply(2, true));
        bench.step(1);
        bench
    };
    grant_both(true).assert_only(Property::PreVoteByTheRule);
    let mut bench = grant_both(false);
    bench.log_durably(1, 1, &[(1, 0)]);
    let at = bench.at(1);
    bench.checks.received(at, NodeId(2), &named("PreVote", 2));
    bench.checks.sent(at, NodeId(2), &pre_vote_reply(2, false));
    bench.checks.stepped(at, &bench.fakes[0]);
    bench.assert_clean();
}

#[test]
fn a_pre_candidate_may_adopt_a_term_but_not_create_one() {
    let enter_term_after = |message| {
        let mut bench = Bench::new(3);
        for message in [pre_vote_reply(0, false), message] {
            bench.receive(1, 2, message);
            bench.step(1);
        }
        let at = bench.at(1);
        bench.checks.sent(at, NodeId(1), &named("PreVote", 2));
        (bench.fake(1).role, bench.fake(1).term) = (Role::Candidate, 1);
        bench.checks.stepped(at, &bench.fakes[0]);
        bench
    };
    enter_term_after(request(1)).assert_clean();
    enter_term_after(request(0)).assert_only(Property::PreVoteByTheRule);
    enter_term_after(named("PreVote", 1)).assert_only(Property::PreVoteByTheRule);
}

#[test]
fn a_pre_candidate_may_enter_a_term_that_it_was_persisting() {
    let enter = |term| {
        let mut bench = Bench::new(3);
        for message in [pre_vote_reply(0, false), append(1, 0, 0)] {
            bench.receive(1, 2, message);
            bench.step(1);
        }
        bench.send(1, 3, named("PreVote", 1));
        bench.role(1, Role::Candidate, 0);
        bench.role(1, Role::Candidate, term);
        bench
    };
    enter(1).assert_clean();
    enter(2).assert_only(Property::PreVoteByTheRule);
}

#[test]
fn a_pre_candidate_hears_a_leader_only_once_it_replies() {
    let after_append = |role, replies: bool| {
        let mut bench = Bench::new(3);
        bench.checks.hears_leaders_for(NodeId(0), u64::MAX);
        bench.disk(1, 1, None);
        bench.role(1, role, 1);
        bench.send(1, 3, named("PreVote", 2));
        bench.step(1);
        bench.receive(1, 2, append(1, 0, 0));
        if replies {
            bench.send(1, 2, acknowledge(1, 0));
        }
        bench.step(1);
        bench
    };
    let grant: fn(&mut Bench) = |bench| {
        bench.send(1, 3, pre_vote_reply(2, true));
        bench.step(1);
    };
    let start_election: fn(&mut Bench) = |bench| {
        let at = bench.at(1);
        bench.checks.received(at, NodeId(2), &pre_vote_reply(2, true));
        (bench.fake(1).role, bench.fake(1).term) = (Role::Candidate, 2);
        bench.checks.stepped(at, &bench.fakes[0]);
    };
    for action in [grant, start_election] {
        let run = |role, replies| {
            let mut bench = after_append(role, replies);
            action(&mut bench);
            bench
        };
        run(Role::Candidate, false).assert_clean();
        run(Role::Candidate, true).assert_only(Property::PreVoteByTheRule);
        run(Role::Follower, false).assert_only(Property::PreVoteByTheRule);
    }
}

#[test]
fn a_candidate_that_is_not_a_voter_need_not_vote_for_itself() {
    let vote_for_another = |members: &[u8], own_vote| {
        let mut bench = led_by_n1();
        changes(&mut bench, 1, voters(members));
        follow(&mut bench, 1, &[3]);
        bench.disk(3, 2, own_vote);
        bench.send(3, 2, request(2));
        bench.role(3, Role::Candidate, 2);
        bench.disk(3, 2, Some(2));
        bench.send(3, 2, granted(2, true));
        bench
    };
    vote_for_another(&[1, 2], None).assert_clean();
    vote_for_another(&[1, 2], Some(3)).assert_only(Property::OneVoteATerm);
    vote_for_another(&[1, 3], None).assert_only(Property::OneVoteATerm);
}

#[test]
fn a_sole_voter_may_commit_only_the_change_that_adds_a_second() {
    let commit = |index, is_durable: bool| {
        let mut bench = founded(voters(&[1]));
        bench.elect(1, 1, &[]);
        appends(&mut bench, 1, None);
        follow(&mut bench, 1, &[]);
        bench.commit(1, 1);
        changes(&mut bench, 1, voters(&[1, 2]));
        appends(&mut bench, 1, None);
        if is_durable {
            follow(&mut bench, 1, &[]);
        }
        bench.commit(1, index);
        bench.audit();
        bench
    };
    commit(2, true).assert_clean();
    commit(2, false).assert_found(Property::CommitDurability);
    commit(3, true).assert_found(Property::CommitDurability);
}

#[test]
fn a_truncated_configuration_may_stay_until_the_next_append_after_a_snapshot() {
    let mut bench = led_by_n1();
    changes(&mut bench, 1, voters(&[1, 2, 3, 4]));
    follow(&mut bench, 1, &[3]);
    // The commit index of n3 stays below its snapshot.
    bench.apply(3, 1, 0, 0);
    bench.fake(3).applied = 1;
    bench.compact(3, 1);
    bench.role(3, Role::Follower, 2);
    bench.log(3, 2, &[]);
    bench.assert_clean();
    bench.log(3, 2, &[(2, 0)]);
    bench.assert_only(Property::MembersFromLog);
}

#[test]
fn a_configuration_adopted_after_an_fsync_may_stay_until_a_snapshot_is_restored() {
    let (old, new) = (with_learners(voters(&[1, 2, 3]), &[4]), voters(&[1, 2, 3, 4]));
    let persist = |members| {
        let mut bench = led_by_n1();
        changes(&mut bench, 1, old);
        follow(&mut bench, 1, &[2]);
        bench.commit(1, 2);
        (bench.fake(3).log, bench.fake(3).changed) = (bench.fake(1).log.clone(), Some(2));
        bench.step(3);
        bench.fake(3).members = Some(members);
        bench.step(3);
        changes(&mut bench, 1, new);
        follow(&mut bench, 1, &[2, 4]);
        bench.commit(1, 3);
        bench.fake(3).log = bench.fake(1).log.clone();
        bench.compact(3, 3);
        bench
    };
    persist(voters(&[3, 4])).assert_only(Property::MembersFromLog);
    let mut bench = persist(old);
    bench.assert_clean();
    bench.fake(3).applied = 3;
    bench.step(3);
    bench.assert_only(Property::MembersFromLog);
}
