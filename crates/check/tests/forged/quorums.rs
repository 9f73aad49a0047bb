//! Tests which nodes count towards a quorum during membership changes.

use crate::harness::{FakeNode, Harness, append_ack, violation_lines};
use crate::members::{
    append_config, append_entry, cluster_led_by_n1, cluster_with_config, joint_config, replicate_log,
    voter_config, with_learners,
};
use whitewater_check::observe::Role;
use whitewater_check::operation::Operation;
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Index};

/// The old and new voters of a joint configuration. n3 is the only node in both sets.
const OLD_AND_NEW_VOTERS: [&[u8]; 2] = [&[1, 2, 3], &[3, 4, 5]];

#[test]
fn election_with_one_majority_of_joint_configuration_is_rejected() {
    let [old_voters, new_voters] = OLD_AND_NEW_VOTERS;
    for (voting_nodes, expected_lines) in [
        (
            &[1, 2][..],
            Some([
                "n3 has votes for term 1 only from {n1, n2, n3}",
                "n3 became leader of term 1, which requires 2 of 3 votes",
            ]),
        ),
        (
            &[4, 5],
            Some([
                "n3 has votes for term 1 only from {n3, n4, n5}",
                "n3 became leader of term 1, which requires 2 of 3 votes",
            ]),
        ),
        (&[2, 4], None),
    ] {
        let mut harness = cluster_with_config(joint_config(old_voters, new_voters));
        harness.elect(3, 1, voting_nodes);
        match expected_lines {
            Some(expected) => {
                assert_eq!(
                    violation_lines(harness.assert_only_violation(Property::ElectedByAQuorum)),
                    expected
                )
            }
            None => harness.assert_no_violation(),
        }
    }
}

#[test]
fn commit_with_one_majority_of_joint_configuration_is_rejected() {
    let [old_voters, new_voters] = OLD_AND_NEW_VOTERS;
    for (replicas, is_quorum) in [(&[1, 2][..], false), (&[4, 5], false), (&[2, 4], true)] {
        let mut harness = cluster_with_config(joint_config(old_voters, new_voters));
        harness.elect(3, 1, &[1, 2, 4, 5]);
        append_entry(&mut harness, 3, None);
        replicate_log(&mut harness, 3, replicas);
        harness.commit(3, 1);
        if is_quorum {
            harness.assert_no_violation();
        } else {
            let finding = harness.assert_only_violation(Property::CommitDurability);
            assert_eq!(
                violation_lines(finding),
                ["n3 committed index 1", "entry 1 is durable on 1 of 3 voters"]
            );
        }
    }
}

#[test]
fn learners_count_for_neither_election_nor_commit_quorum() {
    let members = with_learners(voter_config(&[1, 2, 3]), &[4, 5]);
    let mut harness = cluster_with_config(members);
    harness.elect(1, 1, &[4, 5]);
    harness.assert_only_violation(Property::ElectedByAQuorum);
    for (followers, is_quorum) in [(&[4, 5][..], false), (&[2], true)] {
        let mut harness = cluster_with_config(members);
        harness.elect(1, 1, &[2]);
        append_entry(&mut harness, 1, None);
        replicate_log(&mut harness, 1, followers);
        harness.commit(1, 1);
        if is_quorum {
            harness.assert_no_violation();
        } else {
            harness.assert_only_violation(Property::CommitDurability);
        }
    }
}

/// In a four-voter cluster, entry 2 is stored only on leader n1 and follower n2. Runs `before_commit`,
/// and then makes n2 report entry 2 as committed.
fn commit_on_follower(before_commit: impl FnOnce(&mut Harness)) -> Harness {
    let mut harness = cluster_with_config(voter_config(&[1, 2, 3, 4]));
    harness.elect(1, 1, &[2, 3]);
    append_entry(&mut harness, 1, None);
    replicate_log(&mut harness, 1, &[2, 3]);
    harness.commit(1, 1);
    append_entry(&mut harness, 1, None);
    replicate_log(&mut harness, 1, &[2]);
    before_commit(&mut harness);
    harness.commit(2, 2);
    harness
}

/// Two replicas are a majority of three voters but not of four. The follower's commit is valid if
/// the leader has switched to three voters, even before the leader's own commit is observed.
#[test]
fn follower_commit_may_rely_on_newer_configuration_of_leader() {
    commit_on_follower(|_| ()).assert_only_violation(Property::CommitDurability);
    commit_on_follower(|harness| append_config(harness, 1, voter_config(&[1, 2, 3]))).assert_no_violation();
}

/// The leader may commit under a new configuration and then crash before persisting that
/// configuration. The commit is still valid.
#[test]
fn follower_commit_may_rely_on_configuration_lost_in_leader_crash() {
    let mut harness = commit_on_follower(|harness| {
        let log = harness.node(1).log.clone();
        append_config(harness, 1, voter_config(&[1, 2, 3]));
        harness.crash(1);
        harness.restart(1, 1, log);
        harness.node(1).members = Some(voter_config(&[1, 2, 3, 4]));
        harness.set_role(1, Role::Follower, 2);
        harness.set_role(1, Role::Follower, 3);
    });
    harness.recheck_full_logs();
    harness.assert_no_violation();
}

/// In etcd, a leader adopts a configuration when applying its entry, and immediately recomputes the
/// commit index with the new quorum.
#[test]
fn follower_commit_may_rely_on_configuration_just_applied_by_leader() {
    let mut harness = commit_on_follower(|harness| {
        append_entry(harness, 1, voter_config(&[1, 2, 3]).to_command());
        replicate_log(harness, 1, &[2, 3]);
        append_entry(harness, 1, None);
        replicate_log(harness, 1, &[2]);
    });
    harness.commit(2, 4);
    harness.assert_no_violation();
}

/// The leader commits entry 1 under a joint configuration that adds n5, and then loses the
/// configuration entry in a crash. So n5 never becomes a member.
#[test]
fn disk_wipe_of_node_that_never_joined_does_not_affect_commit_quorum() {
    for (wiped_node, is_durable) in [(5, true), (2, false)] {
        let mut harness = cluster_with_config(voter_config(&[1, 2, 3]));
        harness.elect(1, 1, &[2]);
        append_entry(&mut harness, 1, None);
        replicate_log(&mut harness, 1, &[2, 5]);
        let log = harness.node(1).log.clone();
        append_config(&mut harness, 1, joint_config(&[1, 2, 3], &[1, 4, 5]));
        harness.commit(1, 1);
        harness.crash(1);
        harness.restart(1, 1, log);
        harness.crash(wiped_node);
        harness.wipe_disk(wiped_node);
        if is_durable {
            harness.assert_no_violation();
        } else {
            harness.assert_only_violation(Property::CommitDurability);
        }
    }
}

#[test]
fn acknowledged_write_must_be_durable_in_latest_configuration() {
    for wiped_nodes in [[1, 2, 3], [3, 4, 5]] {
        let mut harness = cluster_led_by_n1();
        harness.apply(1, 1, 0, 10);
        let command = harness.invoke(1, Operation::Put { key: 1, value: 1 });
        append_entry(&mut harness, 1, Some(command));
        replicate_log(&mut harness, 1, &[2]);
        harness.commit(1, 2);
        harness.apply_with_result(1, 2, command, 0, 11);
        harness.reply(1, command, 0);
        append_config(&mut harness, 1, joint_config(&[1, 2, 3], &[4, 5, 6]));
        replicate_log(&mut harness, 1, &[2, 4, 5]);
        harness.commit(1, 3);
        append_config(&mut harness, 1, voter_config(&[4, 5, 6]));
        replicate_log(&mut harness, 1, &[4, 5]);
        harness.commit(1, 4);
        for n in wiped_nodes {
            harness.crash(n);
            harness.wipe_disk(n);
        }
        if wiped_nodes.contains(&4) {
            harness.assert_violated(Property::AcknowledgedMeansKept);
        } else {
            harness.recheck_full_logs();
            harness.assert_no_violation();
        }
    }
}

/// Leader n1 receives an acknowledgement from n3, and then reports `match_index` as n3's match index.
fn set_n3_match_index(harness: &mut Harness, match_index: Option<Index>) {
    harness.node(1).peer_progress = vec![None, None, match_index.map(|index| (index, 9))];
    harness.receive(1, 3, append_ack(1, 1));
    harness.finish_step(1);
}

/// Some leaders keep a match index for a removed node, while hashicorp/raft keeps one for voters
/// only. Either way, the match index may restart from 0 when the node becomes a voter again.
#[test]
fn match_index_may_reset_when_node_rejoins_as_voter() {
    let config_without_n3 = voter_config(&[1, 2]);
    let n3_as_learner = with_learners(config_without_n3, &[3]);
    let n3_still_voter = voter_config(&[1, 2, 3, 4]);
    for (members, match_index, n3_rejoins) in [
        (config_without_n3, None, true),
        (config_without_n3, Some(1), true),
        (n3_as_learner, None, true),
        (n3_still_voter, Some(1), false),
    ] {
        let mut harness = cluster_led_by_n1();
        set_n3_match_index(&mut harness, Some(1));
        append_config(&mut harness, 1, members);
        set_n3_match_index(&mut harness, match_index);
        replicate_log(&mut harness, 1, &[2, 3]);
        harness.commit(1, 2);
        append_config(&mut harness, 1, voter_config(&[1, 2, 3]));
        set_n3_match_index(&mut harness, Some(0));
        if n3_rejoins {
            harness.assert_no_violation();
        } else {
            harness.assert_only_violation(Property::Monotonicity);
        }
    }
}

/// Restarts n1 as leader of the term in which it was elected, as openraft does.
fn restart_as_leader(harness: &mut Harness, log: Vec<Entry>) {
    let members = harness.node(1).members;
    harness.crash(1);
    *harness.node(1) = FakeNode { role: Role::Leader, term: 1, log, members, ..FakeNode::default() };
    harness.start(1);
}

#[test]
fn restarted_leader_may_resume_term_won_under_old_configuration() {
    let mut harness = cluster_led_by_n1();
    for members in [joint_config(&[1, 2, 3], &[1, 2, 3, 4, 5]), voter_config(&[1, 2, 3, 4, 5])] {
        append_config(&mut harness, 1, members);
        replicate_log(&mut harness, 1, &[2, 3, 4, 5]);
        let last_index = harness.node(1).log.len() as Index;
        harness.commit(1, last_index);
    }
    let log = harness.node(1).log.clone();
    restart_as_leader(&mut harness, log);
    harness.assert_no_violation();
}

#[test]
fn restarted_leader_may_hold_several_configurations_past_commit_index() {
    let mut harness = cluster_led_by_n1();
    append_config(&mut harness, 1, joint_config(&[1, 2, 3], &[1, 2, 4]));
    replicate_log(&mut harness, 1, &[2, 3, 4]);
    harness.commit(1, 2);
    // The leader persists the final configuration, and crashes before the checker sees that entry
    // in the leader's memory.
    let final_config_entry = Entry { term: 1, command: voter_config(&[1, 2, 4]).to_command() };
    harness.persist_log(1, 3, &[final_config_entry]);
    let log = [harness.node(1).log.clone(), vec![final_config_entry]].concat();
    harness.node(1).members = Some(voter_config(&[1, 2, 4]));
    restart_as_leader(&mut harness, log);
    harness.assert_no_violation();
}

/// The checker allows the deletion because a removed node never votes again, so its log cannot
/// affect a future election.
#[test]
fn removed_node_may_delete_its_committed_entries() {
    let two_voter_config = voter_config(&[1, 2]);
    let mut harness = cluster_led_by_n1();
    append_entry(&mut harness, 1, two_voter_config.to_command());
    replicate_log(&mut harness, 1, &[3]);
    for n in [1, 3] {
        (harness.node(n).members, harness.node(n).last_applied) = (Some(two_voter_config), 2);
        harness.commit(n, 2);
    }
    harness.persist_log(3, 1, &[]);
    harness.assert_no_violation();
    harness.crash(1);
    harness.wipe_disk(1);
    harness.assert_violated(Property::CommitDurability);
}

/// A new leader may apply a configuration entry left by its crashed predecessor, and commit under
/// that configuration immediately.
#[test]
fn commit_may_rely_on_configuration_inherited_by_new_leader() {
    let mut harness = cluster_with_config(voter_config(&[1, 2, 3, 4]));
    harness.elect(1, 1, &[2, 3]);
    append_entry(&mut harness, 1, None);
    replicate_log(&mut harness, 1, &[2, 3, 4]);
    harness.commit(1, 1);
    let inherited_config_entry = Entry { term: 1, command: voter_config(&[1, 2, 3]).to_command() };
    for n in 1..=3 {
        harness.persist_log(n, 2, &[inherited_config_entry]);
    }
    for n in 2..=3 {
        let node = harness.node(n);
        node.log.push(inherited_config_entry);
        node.first_changed_index = Some(2);
        harness.finish_step(n);
    }
    harness.crash(1);
    harness.elect(2, 2, &[3, 4]);
    append_entry(&mut harness, 2, None);
    replicate_log(&mut harness, 2, &[3, 4]);
    append_entry(&mut harness, 2, None);
    replicate_log(&mut harness, 2, &[3]);
    harness.commit(3, 4);
    harness.assert_no_violation();
}

/// Two nodes are not a majority of the five current voters, although they were a majority of an
/// earlier configuration.
#[test]
fn commit_by_quorum_of_obsolete_configuration_is_rejected() {
    let mut harness = cluster_with_config(voter_config(&[1]));
    harness.elect(1, 1, &[]);
    append_entry(&mut harness, 1, None);
    let log = harness.node(1).log.clone();
    harness.persist_log(1, 1, &log);
    harness.commit(1, 1);
    for voter_count in 2..=5 {
        append_config(&mut harness, 1, voter_config(&(1..=voter_count).collect::<Vec<u8>>()));
        replicate_log(&mut harness, 1, &[2, 3, 4, 5]);
        harness.commit(1, voter_count.into());
    }
    harness.assert_no_violation();
    append_entry(&mut harness, 1, None);
    replicate_log(&mut harness, 1, &[2]);
    harness.commit(2, 6);
    harness.assert_only_violation(Property::CommitDurability);
}
