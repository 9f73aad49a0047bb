//! Membership changes: when a leader may make one, and which nodes may lead.

use crate::harness::{FakeNode, Harness, fact_texts};
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::property::Property;
use whitewater_check::types::{Command, Entry, Index, NodeId};

/// The bit set of these nodes, which are numbered from 1.
fn node_set(nodes: &[u8]) -> u64 {
    nodes.iter().fold(0, |bits, n| bits | 1 << (n - 1))
}

pub(crate) fn voters(nodes: &[u8]) -> Membership {
    Membership { voters: node_set(nodes), ..Membership::default() }
}

/// The joint configuration of the old and new voters.
pub(crate) fn joint(old: &[u8], new: &[u8]) -> Membership {
    Membership { outgoing: node_set(old), ..voters(new) }
}

pub(crate) fn with_learners(members: Membership, learners: &[u8]) -> Membership {
    Membership { learners: node_set(learners), ..members }
}

/// Starts six nodes with this initial configuration.
pub(crate) fn with_initial_config(initial: Membership) -> Harness {
    let mut harness = Harness::unstarted(6);
    harness.checks.set_initial_members(initial);
    for n in 1..=6 {
        let is_member = initial.all_nodes() & node_set(&[n]) != 0;
        harness.node(n).members = Some(if is_member { initial } else { Membership::default() });
        harness.start(n);
    }
    harness
}

/// Node `n` appends an entry of its current term to its log.
pub(crate) fn append_entry(harness: &mut Harness, n: u8, command: Option<Command>) {
    let node = harness.node(n);
    node.log.push(Entry { term: node.term, command });
    node.changed_from = Some(node.log.len() as Index);
    harness.step(n);
}

/// Node `n` appends a configuration to its log, and uses it immediately (§6).
pub(crate) fn append_config(harness: &mut Harness, n: u8, members: Membership) {
    harness.node(n).members = Some(members);
    append_entry(harness, n, members.to_command());
}

/// Replicates the leader's whole log and configuration to these nodes. All of them, and the
/// leader, persist the log.
pub(crate) fn replicate(harness: &mut Harness, leader: u8, nodes: &[u8]) {
    let FakeNode { log, members, term, .. } = harness.node(leader).clone();
    harness.persist_log(leader, 1, &log);
    for &n in nodes {
        let node = harness.node(n);
        (node.term, node.members, node.changed_from) = (term, members, Some(node.log.len() as Index + 1));
        node.log.clone_from(&log);
        harness.persist_term(n, term, Some(leader));
        harness.persist_log(n, 1, &log);
        harness.step(n);
    }
}

/// n1 leads term 1 among n1, n2 and n3, and has committed a no-op.
pub(crate) fn led_by_n1() -> Harness {
    let mut harness = with_initial_config(voters(&[1, 2, 3]));
    harness.elect(1, 1, &[2]);
    append_entry(&mut harness, 1, None);
    replicate(&mut harness, 1, &[2, 3]);
    harness.commit(1, 1);
    harness
}

#[test]
fn adding_second_voter_before_first_commits_is_rejected() {
    let change_twice = |committed: bool| {
        let mut harness = led_by_n1();
        append_config(&mut harness, 1, voters(&[1, 2, 3, 4]));
        replicate(&mut harness, 1, &[2, 4]);
        if committed {
            harness.commit(1, 2);
        }
        append_config(&mut harness, 1, voters(&[1, 2, 3, 4, 5]));
        harness
    };
    let harness = change_twice(false);
    let finding = harness.assert_only(Property::OneChangeAtATime);
    let expected_facts = [
        "n1, leader of term 1, appended configuration entry 3: voters {n1, n2, n3, n4, n5}",
        "n1 had not committed the previous configuration entry (commitIndex 1)",
    ];
    assert_eq!(fact_texts(finding), expected_facts);
    let harness = change_twice(true);
    harness.assert_no_violation();
    assert!(harness.checks.observed(Property::OneChangeAtATime));
}

#[test]
fn leaving_joint_configuration_before_it_commits_is_rejected() {
    let leave_joint = |committed: bool| {
        let mut harness = led_by_n1();
        append_config(&mut harness, 1, joint(&[1, 2, 3], &[1, 4, 5]));
        replicate(&mut harness, 1, &[2, 4]);
        harness.node(1).commit = if committed { 2 } else { 1 };
        append_config(&mut harness, 1, voters(&[1, 4, 5]));
        harness
    };
    leave_joint(false).assert_only(Property::OneChangeAtATime);
    leave_joint(true).assert_no_violation();
}

/// In noraft, a leader may begin a change while the previous change's final entry is uncommitted,
/// and may add learners at any time. A new NuRaft or Copycat leader re-appends its configuration.
#[test]
fn overlapping_changes_are_allowed_if_they_keep_the_same_quorums() {
    let (old, new) = ([1, 2, 3], [3, 4, 5]);
    let append_configs = |configs: &[Membership]| {
        let mut harness = led_by_n1();
        configs.iter().for_each(|members| append_config(&mut harness, 1, *members));
        harness
    };
    append_configs(&[with_learners(voters(&old), &[4]), with_learners(voters(&old), &[4, 5])])
        .assert_no_violation();
    append_configs(&[with_learners(voters(&old), &[4]), joint(&old, &new)]).assert_no_violation();
    append_configs(&[joint(&old, &new), joint(&old, &new)]).assert_no_violation();
    // Another leader may know that the joint configuration is committed, and move on to the
    // new voters alone.
    for other in [voters(&old), joint(&old, &[6]), joint(&new, &[6])] {
        append_configs(&[joint(&old, &new), other]).assert_only(Property::OneChangeAtATime);
    }
    let mut harness = led_by_n1();
    append_config(&mut harness, 1, joint(&old, &new));
    replicate(&mut harness, 1, &[2, 4, 5]);
    harness.commit(1, 2);
    append_config(&mut harness, 1, voters(&new));
    replicate(&mut harness, 1, &[4, 5]);
    append_config(&mut harness, 1, joint(&new, &[4, 5, 6]));
    harness.assert_no_violation();
    // A new leader does not know the commit index, but its log implies that the joint
    // configuration is committed.
    harness.elect(4, 2, &[5]);
    append_config(&mut harness, 4, with_learners(voters(&new), &[6]));
    harness.assert_no_violation();
}

/// n2 succeeds n1 as leader, replicates a no-op to a majority, optionally commits it, and then
/// appends this configuration.
fn new_leader_appends_config(committed: bool, members: Membership) -> Harness {
    let mut harness = led_by_n1();
    harness.elect(2, 2, &[3]);
    append_entry(&mut harness, 2, None);
    replicate(&mut harness, 2, &[3]);
    if committed {
        harness.commit(2, 2);
    }
    append_config(&mut harness, 2, members);
    harness
}

#[test]
fn voter_change_before_commit_in_own_term_is_rejected() {
    let harness = new_leader_appends_config(false, voters(&[1, 2, 3, 4]));
    let finding = harness.assert_only(Property::ChangeAfterOwnCommit);
    let expected_facts = [
        "n2, leader of term 2, appended configuration entry 3: voters {n1, n2, n3, n4}",
        "n2 had not committed an entry from its own term",
    ];
    assert_eq!(fact_texts(finding), expected_facts);
    let harness = new_leader_appends_config(true, voters(&[1, 2, 3, 4]));
    harness.assert_no_violation();
    assert!(harness.checks.observed(Property::ChangeAfterOwnCommit));
}

#[test]
fn joint_and_learner_changes_need_no_commit_in_own_term() {
    new_leader_appends_config(false, joint(&[1, 2, 3], &[4, 5, 6])).assert_no_violation();
    new_leader_appends_config(false, with_learners(voters(&[1, 2, 3]), &[4])).assert_no_violation();
}

/// etcd uses a configuration when it applies it.
#[test]
fn apply_time_configuration_needs_no_commit_in_own_term() {
    let mut harness = led_by_n1();
    let members = voters(&[1, 2, 3, 4]);
    harness.elect(2, 2, &[3]);
    append_entry(&mut harness, 2, None);
    append_entry(&mut harness, 2, members.to_command());
    replicate(&mut harness, 2, &[3]);
    (harness.node(2).commit, harness.node(2).applied) = (3, 3);
    harness.node(2).members = Some(members);
    harness.step(2);
    harness.assert_no_violation();
    assert!(!harness.checks.observed(Property::ChangeAfterOwnCommit));
    assert!(harness.checks.observed(Property::OneChangeAtATime));
}

/// n3 receives a configuration entry from n1. The next leader overwrites that entry.
fn overwrite_config_entry(reverts: bool) -> Harness {
    let mut harness = led_by_n1();
    let (old, new) = (voters(&[1, 2, 3]), voters(&[1, 2, 3, 4]));
    append_config(&mut harness, 1, new);
    replicate(&mut harness, 1, &[3]);
    harness.elect(2, 2, &[4, 1]);
    append_entry(&mut harness, 2, None);
    let log = harness.node(2).log.clone();
    let node = harness.node(3);
    (node.term, node.log, node.changed_from) = (2, log, Some(2));
    node.members = Some(if reverts { old } else { new });
    harness.persist_term(3, 2, None);
    harness.persist_log(3, 2, &[Entry { term: 2, command: None }]);
    harness.step(3);
    harness
}

#[test]
fn keeping_configuration_of_truncated_entry_is_rejected() {
    let harness = overwrite_config_entry(false);
    let finding = harness.assert_only(Property::MembersFromLog);
    assert_eq!(
        fact_texts(finding),
        ["n3 uses voters {n1, n2, n3, n4} after truncating its log, but no remaining entry has that \
             configuration (last index 2)"]
    );
    let harness = overwrite_config_entry(true);
    harness.assert_no_violation();
    assert!(harness.checks.observed(Property::MembersFromLog));
}

#[test]
fn reverting_to_older_configuration_without_truncation_is_rejected() {
    let elect_n2_using = |members: Membership| {
        let mut harness = led_by_n1();
        append_config(&mut harness, 1, voters(&[1, 2, 3, 4]));
        replicate(&mut harness, 1, &[2, 4]);
        harness.elect(2, 2, &[4, 3]);
        harness.node(2).members = Some(members);
        append_entry(&mut harness, 2, None);
        harness
    };
    let harness = elect_n2_using(voters(&[1, 2, 3]));
    let finding = harness.assert_only(Property::MembersFromLog);
    assert_eq!(
        fact_texts(finding),
        ["n2 reverted to voters {n1, n2, n3}, although its log still has voters {n1, n2, n3, n4} at index 2"]
    );
    elect_n2_using(voters(&[1, 2, 3, 4])).assert_no_violation();
}

/// A system may adopt a configuration only when it applies it. Here a later entry repeats the
/// initial configuration.
#[test]
fn later_entry_may_repeat_the_initial_configuration() {
    let mut harness = led_by_n1();
    let (initial, smaller) = (voters(&[1, 2, 3]), voters(&[1, 2]));
    append_entry(&mut harness, 1, smaller.to_command());
    replicate(&mut harness, 1, &[2, 3]);
    harness.commit(1, 2);
    append_entry(&mut harness, 1, initial.to_command());
    (harness.node(1).applied, harness.node(1).members) = (2, Some(smaller));
    harness.step(1);
    harness.assert_no_violation();
}

#[test]
fn election_by_node_that_committed_its_removal_is_rejected() {
    let mut harness = led_by_n1();
    append_config(&mut harness, 1, voters(&[1, 2]));
    replicate(&mut harness, 1, &[2, 3]);
    harness.commit(1, 2);
    harness.gather_votes(3, 2, &[]);
    harness.assert_no_violation();
    harness.set_role(3, Role::Follower, 2);
    harness.commit(3, 2);
    harness.assert_no_violation();
    harness.gather_votes(3, 3, &[]);
    let finding = harness.assert_only(Property::OnlyVotersLead);
    assert_eq!(
        fact_texts(finding),
        [
            "n3 is not a voter in its committed configuration: voters {n1, n2}",
            "n3 started an election for term 3"
        ]
    );
}

#[test]
fn election_by_learner_or_non_member_is_rejected() {
    for (n, is_voter) in [(1, true), (4, false), (5, false)] {
        let mut harness = with_initial_config(with_learners(voters(&[1, 2, 3]), &[4]));
        harness.gather_votes(n, 1, &[]);
        assert!(harness.checks.observed(Property::OnlyVotersLead));
        if is_voter {
            harness.assert_no_violation();
        } else {
            harness.assert_only(Property::OnlyVotersLead);
        }
    }
}

#[test]
fn initial_configuration_is_used_if_system_reports_none() {
    let mut harness = Harness::unstarted(4);
    harness.checks.set_initial_members(voters(&[1, 2, 3]));
    (1..=4).for_each(|n| harness.start(n));
    harness.elect(1, 1, &[2]);
    append_entry(&mut harness, 1, None);
    replicate(&mut harness, 1, &[2]);
    harness.commit(1, 1);
    harness.assert_no_violation();
    assert!(!harness.checks.observed(Property::OnlyVotersLead));
}

/// n1 has removed itself, and stayed leader until the removal committed.
fn after_leader_removal() -> Harness {
    let mut harness = led_by_n1();
    append_config(&mut harness, 1, voters(&[2, 3]));
    replicate(&mut harness, 1, &[2, 3]);
    harness.step(1);
    harness.commit(1, 2);
    harness.assert_no_violation();
    harness
}

#[test]
fn removed_leader_must_step_down_by_its_next_step() {
    let mut harness = after_leader_removal();
    harness.set_role(1, Role::Follower, 1);
    harness.assert_no_violation();
    let mut harness = after_leader_removal();
    append_entry(&mut harness, 1, None);
    let finding = harness.assert_only(Property::OnlyVotersLead);
    assert_eq!(
        fact_texts(finding),
        ["n1 is not a voter in its committed configuration: voters {n2, n3}", "n1 is leader of term 1"]
    );
}

/// A removed openraft leader stays leader until its next tick, so that the others learn of it.
#[test]
fn removed_leader_may_keep_leading_until_its_timeout() {
    let mut harness = after_leader_removal();
    harness.checks.set_min_election_timeout(NodeId(0), 3000);
    append_entry(&mut harness, 1, None);
    append_entry(&mut harness, 1, None);
    harness.assert_no_violation();
    append_entry(&mut harness, 1, None);
    harness.assert_only(Property::OnlyVotersLead);
}
