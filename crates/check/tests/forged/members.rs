//! Tests the membership checks: when a leader may change the configuration, and which nodes may
//! become leader.

use crate::harness::{FakeNode, Harness, violation_lines};
use whitewater_check::membership::Membership;
use whitewater_check::observe::Role;
use whitewater_check::property::Property;
use whitewater_check::types::{Command, Entry, Index, NodeId};

/// Converts node numbers to a bitmask in which bit 0 stands for n1.
fn node_bitmask(nodes: &[u8]) -> u64 {
    nodes.iter().fold(0, |bitmask, n| bitmask | 1 << (n - 1))
}

pub(crate) fn voter_config(nodes: &[u8]) -> Membership {
    Membership { voters: node_bitmask(nodes), ..Membership::default() }
}

/// The joint configuration of the old and new voters.
pub(crate) fn joint_config(old_voters: &[u8], new_voters: &[u8]) -> Membership {
    Membership { outgoing: node_bitmask(old_voters), ..voter_config(new_voters) }
}

pub(crate) fn with_learners(members: Membership, learners: &[u8]) -> Membership {
    Membership { learners: node_bitmask(learners), ..members }
}

/// Starts six nodes with this initial configuration.
pub(crate) fn cluster_with_config(initial_config: Membership) -> Harness {
    let mut harness = Harness::with_unstarted_nodes(6);
    harness.checks.set_initial_members(initial_config);
    for n in 1..=6 {
        let is_member = initial_config.all_nodes() & node_bitmask(&[n]) != 0;
        harness.node(n).members = Some(if is_member { initial_config } else { Membership::default() });
        harness.start(n);
    }
    harness
}

/// Node `n` appends an entry of its current term to its log.
pub(crate) fn append_entry(harness: &mut Harness, n: u8, command: Option<Command>) {
    let node = harness.node(n);
    node.log.push(Entry { term: node.term, command });
    node.first_changed_index = Some(node.log.len() as Index);
    harness.finish_step(n);
}

/// Node `n` appends a configuration entry to its log, and adopts that configuration at once (§6).
pub(crate) fn append_config(harness: &mut Harness, n: u8, members: Membership) {
    harness.node(n).members = Some(members);
    append_entry(harness, n, members.to_command());
}

/// Copies the leader's whole log and configuration to `nodes`, and persists the log on the leader
/// and on each of those nodes.
pub(crate) fn replicate_log(harness: &mut Harness, leader: u8, nodes: &[u8]) {
    let FakeNode { log, members, term, .. } = harness.node(leader).clone();
    harness.persist_log(leader, 1, &log);
    for &n in nodes {
        let node = harness.node(n);
        (node.term, node.members, node.first_changed_index) =
            (term, members, Some(node.log.len() as Index + 1));
        node.log.clone_from(&log);
        harness.persist_term(n, term, Some(leader));
        harness.persist_log(n, 1, &log);
        harness.finish_step(n);
    }
}

/// A cluster with voters n1, n2 and n3, in which n1 is leader of term 1 and has committed a no-op.
pub(crate) fn cluster_led_by_n1() -> Harness {
    let mut harness = cluster_with_config(voter_config(&[1, 2, 3]));
    harness.elect(1, 1, &[2]);
    append_entry(&mut harness, 1, None);
    replicate_log(&mut harness, 1, &[2, 3]);
    harness.commit(1, 1);
    harness
}

#[test]
fn adding_second_voter_before_first_commits_is_rejected() {
    let add_two_voters = |commits_first_change: bool| {
        let mut harness = cluster_led_by_n1();
        append_config(&mut harness, 1, voter_config(&[1, 2, 3, 4]));
        replicate_log(&mut harness, 1, &[2, 4]);
        if commits_first_change {
            harness.commit(1, 2);
        }
        append_config(&mut harness, 1, voter_config(&[1, 2, 3, 4, 5]));
        harness
    };
    let harness = add_two_voters(false);
    let finding = harness.assert_only_violation(Property::OneChangeAtATime);
    let expected_lines = [
        "n1, leader of term 1, appended configuration entry 3: voters {n1, n2, n3, n4, n5}",
        "n1 had not committed the previous configuration entry (commitIndex 1)",
    ];
    assert_eq!(violation_lines(finding), expected_lines);
    let harness = add_two_voters(true);
    harness.assert_no_violation();
    assert!(harness.checks.was_checked(Property::OneChangeAtATime));
}

#[test]
fn leaving_joint_configuration_before_it_commits_is_rejected() {
    let leave_joint_config = |commits_joint_config: bool| {
        let mut harness = cluster_led_by_n1();
        append_config(&mut harness, 1, joint_config(&[1, 2, 3], &[1, 4, 5]));
        replicate_log(&mut harness, 1, &[2, 4]);
        harness.node(1).commit_index = if commits_joint_config { 2 } else { 1 };
        append_config(&mut harness, 1, voter_config(&[1, 4, 5]));
        harness
    };
    leave_joint_config(false).assert_only_violation(Property::OneChangeAtATime);
    leave_joint_config(true).assert_no_violation();
}

/// In the noraft library, a leader may begin a membership change while the previous change's final
/// entry is uncommitted, and may add learners at any time. In NuRaft and Copycat, a new leader
/// appends the current configuration again.
#[test]
fn concurrent_membership_changes_are_allowed_if_quorums_stay_the_same() {
    let (old_voters, new_voters) = ([1, 2, 3], [3, 4, 5]);
    let append_configs = |configs: &[Membership]| {
        let mut harness = cluster_led_by_n1();
        configs.iter().for_each(|members| append_config(&mut harness, 1, *members));
        harness
    };
    append_configs(&[
        with_learners(voter_config(&old_voters), &[4]),
        with_learners(voter_config(&old_voters), &[4, 5]),
    ])
    .assert_no_violation();
    append_configs(&[with_learners(voter_config(&old_voters), &[4]), joint_config(&old_voters, &new_voters)])
        .assert_no_violation();
    append_configs(&[joint_config(&old_voters, &new_voters), joint_config(&old_voters, &new_voters)])
        .assert_no_violation();
    // These configurations are unsafe: another leader may already know that the joint configuration
    // is committed, and switch to a quorum of the new voters alone.
    for conflicting_config in
        [voter_config(&old_voters), joint_config(&old_voters, &[6]), joint_config(&new_voters, &[6])]
    {
        append_configs(&[joint_config(&old_voters, &new_voters), conflicting_config])
            .assert_only_violation(Property::OneChangeAtATime);
    }
    let mut harness = cluster_led_by_n1();
    append_config(&mut harness, 1, joint_config(&old_voters, &new_voters));
    replicate_log(&mut harness, 1, &[2, 4, 5]);
    harness.commit(1, 2);
    append_config(&mut harness, 1, voter_config(&new_voters));
    replicate_log(&mut harness, 1, &[4, 5]);
    append_config(&mut harness, 1, joint_config(&new_voters, &[4, 5, 6]));
    harness.assert_no_violation();
    // The new leader n4 does not know the commit index. But its log contains the final configuration,
    // which implies that the joint configuration is committed.
    harness.elect(4, 2, &[5]);
    append_config(&mut harness, 4, with_learners(voter_config(&new_voters), &[6]));
    harness.assert_no_violation();
}

/// Node n2 succeeds n1 as leader and replicates a no-op to a majority. It commits the no-op if
/// `commits_noop` is set, and then appends the configuration `members`.
fn new_leader_appends_config(commits_noop: bool, members: Membership) -> Harness {
    let mut harness = cluster_led_by_n1();
    harness.elect(2, 2, &[3]);
    append_entry(&mut harness, 2, None);
    replicate_log(&mut harness, 2, &[3]);
    if commits_noop {
        harness.commit(2, 2);
    }
    append_config(&mut harness, 2, members);
    harness
}

#[test]
fn voter_change_before_commit_in_own_term_is_rejected() {
    let harness = new_leader_appends_config(false, voter_config(&[1, 2, 3, 4]));
    let finding = harness.assert_only_violation(Property::ChangeAfterOwnCommit);
    let expected_lines = [
        "n2, leader of term 2, appended configuration entry 3: voters {n1, n2, n3, n4}",
        "n2 had not committed an entry from its own term",
    ];
    assert_eq!(violation_lines(finding), expected_lines);
    let harness = new_leader_appends_config(true, voter_config(&[1, 2, 3, 4]));
    harness.assert_no_violation();
    assert!(harness.checks.was_checked(Property::ChangeAfterOwnCommit));
}

#[test]
fn joint_and_learner_changes_need_no_commit_in_own_term() {
    new_leader_appends_config(false, joint_config(&[1, 2, 3], &[4, 5, 6])).assert_no_violation();
    new_leader_appends_config(false, with_learners(voter_config(&[1, 2, 3]), &[4])).assert_no_violation();
}

/// In etcd, a configuration takes effect when its entry is applied, not when it is appended.
#[test]
fn leader_that_adopts_configuration_on_apply_needs_no_commit_in_own_term() {
    let mut harness = cluster_led_by_n1();
    let members = voter_config(&[1, 2, 3, 4]);
    harness.elect(2, 2, &[3]);
    append_entry(&mut harness, 2, None);
    append_entry(&mut harness, 2, members.to_command());
    replicate_log(&mut harness, 2, &[3]);
    (harness.node(2).commit_index, harness.node(2).last_applied) = (3, 3);
    harness.node(2).members = Some(members);
    harness.finish_step(2);
    harness.assert_no_violation();
    assert!(!harness.checks.was_checked(Property::ChangeAfterOwnCommit));
    assert!(harness.checks.was_checked(Property::OneChangeAtATime));
}

/// n3 receives a configuration entry from n1. The next leader overwrites that entry.
fn overwrite_config_entry(reverts_config: bool) -> Harness {
    let mut harness = cluster_led_by_n1();
    let (old_config, new_config) = (voter_config(&[1, 2, 3]), voter_config(&[1, 2, 3, 4]));
    append_config(&mut harness, 1, new_config);
    replicate_log(&mut harness, 1, &[3]);
    harness.elect(2, 2, &[4, 1]);
    append_entry(&mut harness, 2, None);
    let log = harness.node(2).log.clone();
    let node = harness.node(3);
    (node.term, node.log, node.first_changed_index) = (2, log, Some(2));
    node.members = Some(if reverts_config { old_config } else { new_config });
    harness.persist_term(3, 2, None);
    harness.persist_log(3, 2, &[Entry { term: 2, command: None }]);
    harness.finish_step(3);
    harness
}

#[test]
fn keeping_configuration_of_truncated_entry_is_rejected() {
    let harness = overwrite_config_entry(false);
    let finding = harness.assert_only_violation(Property::MembersFromLog);
    assert_eq!(
        violation_lines(finding),
        ["n3 uses voters {n1, n2, n3, n4} after truncating its log, but no remaining entry has that \
             configuration (last index 2)"]
    );
    let harness = overwrite_config_entry(true);
    harness.assert_no_violation();
    assert!(harness.checks.was_checked(Property::MembersFromLog));
}

#[test]
fn reverting_to_older_configuration_without_truncation_is_rejected() {
    let elect_n2_with_config = |members: Membership| {
        let mut harness = cluster_led_by_n1();
        append_config(&mut harness, 1, voter_config(&[1, 2, 3, 4]));
        replicate_log(&mut harness, 1, &[2, 4]);
        harness.elect(2, 2, &[4, 3]);
        harness.node(2).members = Some(members);
        append_entry(&mut harness, 2, None);
        harness
    };
    let harness = elect_n2_with_config(voter_config(&[1, 2, 3]));
    let finding = harness.assert_only_violation(Property::MembersFromLog);
    assert_eq!(
        violation_lines(finding),
        ["n2 reverted to voters {n1, n2, n3}, although its log still has voters {n1, n2, n3, n4} at index 2"]
    );
    elect_n2_with_config(voter_config(&[1, 2, 3, 4])).assert_no_violation();
}

/// A Raft implementation may adopt a configuration only when the entry is applied. Here the leader
/// applies entry 2 while its log already holds entry 3, which restores the initial configuration.
#[test]
fn later_configuration_entry_may_equal_the_initial_configuration() {
    let mut harness = cluster_led_by_n1();
    let (initial_config, smaller_config) = (voter_config(&[1, 2, 3]), voter_config(&[1, 2]));
    append_entry(&mut harness, 1, smaller_config.to_command());
    replicate_log(&mut harness, 1, &[2, 3]);
    harness.commit(1, 2);
    append_entry(&mut harness, 1, initial_config.to_command());
    (harness.node(1).last_applied, harness.node(1).members) = (2, Some(smaller_config));
    harness.finish_step(1);
    harness.assert_no_violation();
}

#[test]
fn election_by_node_that_committed_its_removal_is_rejected() {
    let mut harness = cluster_led_by_n1();
    append_config(&mut harness, 1, voter_config(&[1, 2]));
    replicate_log(&mut harness, 1, &[2, 3]);
    harness.commit(1, 2);
    harness.gather_votes(3, 2, &[]);
    harness.assert_no_violation();
    harness.set_role(3, Role::Follower, 2);
    harness.commit(3, 2);
    harness.assert_no_violation();
    harness.gather_votes(3, 3, &[]);
    let finding = harness.assert_only_violation(Property::OnlyVotersLead);
    assert_eq!(
        violation_lines(finding),
        [
            "n3 is not a voter in its committed configuration: voters {n1, n2}",
            "n3 started an election for term 3"
        ]
    );
}

#[test]
fn election_by_learner_or_non_member_is_rejected() {
    for (n, is_voter) in [(1, true), (4, false), (5, false)] {
        let mut harness = cluster_with_config(with_learners(voter_config(&[1, 2, 3]), &[4]));
        harness.gather_votes(n, 1, &[]);
        assert!(harness.checks.was_checked(Property::OnlyVotersLead));
        if is_voter {
            harness.assert_no_violation();
        } else {
            harness.assert_only_violation(Property::OnlyVotersLead);
        }
    }
}

#[test]
fn initial_configuration_is_used_if_system_reports_none() {
    let mut harness = Harness::with_unstarted_nodes(4);
    harness.checks.set_initial_members(voter_config(&[1, 2, 3]));
    (1..=4).for_each(|n| harness.start(n));
    harness.elect(1, 1, &[2]);
    append_entry(&mut harness, 1, None);
    replicate_log(&mut harness, 1, &[2]);
    harness.commit(1, 1);
    harness.assert_no_violation();
    assert!(!harness.checks.was_checked(Property::OnlyVotersLead));
}

/// A cluster in which leader n1 has just committed its own removal and has not stepped down yet.
fn cluster_after_leader_removal() -> Harness {
    let mut harness = cluster_led_by_n1();
    append_config(&mut harness, 1, voter_config(&[2, 3]));
    replicate_log(&mut harness, 1, &[2, 3]);
    harness.finish_step(1);
    harness.commit(1, 2);
    harness.assert_no_violation();
    harness
}

#[test]
fn leader_must_step_down_after_committing_its_own_removal() {
    let mut harness = cluster_after_leader_removal();
    harness.set_role(1, Role::Follower, 1);
    harness.assert_no_violation();
    let mut harness = cluster_after_leader_removal();
    append_entry(&mut harness, 1, None);
    let finding = harness.assert_only_violation(Property::OnlyVotersLead);
    assert_eq!(
        violation_lines(finding),
        ["n1 is not a voter in its committed configuration: voters {n2, n3}", "n1 is leader of term 1"]
    );
}

/// In openraft, a removed leader keeps leading until its next tick, so that the followers learn
/// that the removal is committed.
#[test]
fn removed_leader_may_keep_leading_until_its_election_timeout() {
    let mut harness = cluster_after_leader_removal();
    harness.checks.set_min_election_timeout(NodeId(0), 3000);
    append_entry(&mut harness, 1, None);
    append_entry(&mut harness, 1, None);
    harness.assert_no_violation();
    append_entry(&mut harness, 1, None);
    harness.assert_only_violation(Property::OnlyVotersLead);
}

#[test]
fn initial_voter_may_lack_a_configuration_only_after_a_wipe() {
    for is_wiped in [false, true] {
        let mut harness = cluster_led_by_n1();
        append_config(&mut harness, 1, with_learners(voter_config(&[1, 2, 3]), &[4]));
        harness.crash(3);
        let log = harness.node(3).log.clone();
        if is_wiped {
            harness.wipe_disk(3);
            harness.restart(3, 0, Vec::new());
            harness.persist_term(3, 1, None);
            harness.persist_log(3, 1, &log);
            harness.crash(3);
        }
        harness.restart(3, 1, log);
        harness.node(3).members = Some(Membership::default());
        harness.node(3).last_applied = 1;
        harness.commit(3, 1);
        // A configuration may take effect one step after it is applied.
        harness.set_role(3, Role::Follower, 2);
        match is_wiped {
            true => harness.assert_no_violation(),
            false => _ = harness.assert_only_violation(Property::MembersFromLog),
        }
    }
}
