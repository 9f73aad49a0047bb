//! Which nodes count towards a quorum during membership changes.

use crate::harness::{FakeNode, Harness, append_ack, fact_texts};
use crate::members::{
    append_config, append_entry, joint, led_by_n1, replicate, voters, with_initial_config, with_learners,
};
use whitewater_check::observe::Role;
use whitewater_check::operation::Operation;
use whitewater_check::property::Property;
use whitewater_check::types::{Entry, Index};

/// The old and new voters of a joint configuration. n3 is in both, and counts itself.
const OLD_AND_NEW: [&[u8]; 2] = [&[1, 2, 3], &[3, 4, 5]];

#[test]
fn election_with_one_majority_of_joint_configuration_is_rejected() {
    let [old, new] = OLD_AND_NEW;
    for (supporters, expected_facts) in [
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
        let mut harness = with_initial_config(joint(old, new));
        harness.elect(3, 1, supporters);
        match expected_facts {
            Some(expected) => {
                assert_eq!(fact_texts(harness.assert_only(Property::ElectedByAQuorum)), expected)
            }
            None => harness.assert_no_violation(),
        }
    }
}

#[test]
fn commit_with_one_majority_of_joint_configuration_is_rejected() {
    let [old, new] = OLD_AND_NEW;
    for (replicas, is_enough) in [(&[1, 2][..], false), (&[4, 5], false), (&[2, 4], true)] {
        let mut harness = with_initial_config(joint(old, new));
        harness.elect(3, 1, &[1, 2, 4, 5]);
        append_entry(&mut harness, 3, None);
        replicate(&mut harness, 3, replicas);
        harness.commit(3, 1);
        if is_enough {
            harness.assert_no_violation();
        } else {
            let finding = harness.assert_only(Property::CommitDurability);
            assert_eq!(fact_texts(finding), ["n3 committed index 1", "entry 1 is durable on 1 of 3 voters"]);
        }
    }
}

#[test]
fn learners_count_for_neither_election_nor_commit_quorum() {
    let members = with_learners(voters(&[1, 2, 3]), &[4, 5]);
    let mut harness = with_initial_config(members);
    harness.elect(1, 1, &[4, 5]);
    harness.assert_only(Property::ElectedByAQuorum);
    for (followers, is_enough) in [(&[4, 5][..], false), (&[2], true)] {
        let mut harness = with_initial_config(members);
        harness.elect(1, 1, &[2]);
        append_entry(&mut harness, 1, None);
        replicate(&mut harness, 1, followers);
        harness.commit(1, 1);
        if is_enough {
            harness.assert_no_violation();
        } else {
            harness.assert_only(Property::CommitDurability);
        }
    }
}

/// n1 leads four voters, and only n2 has replicated entry 2. The callback runs, and then n2 reports
/// that entry as committed.
fn follower_commits_after(between: impl FnOnce(&mut Harness)) -> Harness {
    let mut harness = with_initial_config(voters(&[1, 2, 3, 4]));
    harness.elect(1, 1, &[2, 3]);
    append_entry(&mut harness, 1, None);
    replicate(&mut harness, 1, &[2, 3]);
    harness.commit(1, 1);
    append_entry(&mut harness, 1, None);
    replicate(&mut harness, 1, &[2]);
    between(&mut harness);
    harness.commit(2, 2);
    harness
}

/// Two of three are a majority, but two of four are not. The leader may not have finished the step
/// in which it commits.
#[test]
fn follower_commit_may_rely_on_newer_configuration_of_leader() {
    follower_commits_after(|_| ()).assert_only(Property::CommitDurability);
    follower_commits_after(|harness| append_config(harness, 1, voters(&[1, 2, 3]))).assert_no_violation();
}

/// The leader's step may end in a crash, so the configuration that it used is never observed again.
#[test]
fn follower_commit_may_rely_on_configuration_lost_in_leader_crash() {
    let mut harness = follower_commits_after(|harness| {
        let log = harness.node(1).log.clone();
        append_config(harness, 1, voters(&[1, 2, 3]));
        harness.crash(1);
        harness.restart(1, 1, log);
        harness.node(1).members = Some(voters(&[1, 2, 3, 4]));
        harness.set_role(1, Role::Follower, 2);
        harness.set_role(1, Role::Follower, 3);
    });
    harness.audit();
    harness.assert_no_violation();
}

/// etcd uses a configuration when it applies it, and counts again in the same step.
#[test]
fn follower_commit_may_rely_on_configuration_just_applied_by_leader() {
    let mut harness = follower_commits_after(|harness| {
        append_entry(harness, 1, voters(&[1, 2, 3]).to_command());
        replicate(harness, 1, &[2, 3]);
        append_entry(harness, 1, None);
        replicate(harness, 1, &[2]);
    });
    harness.commit(2, 4);
    harness.assert_no_violation();
}

/// n5 was being added. The leader committed under the joint configuration, then lost that entry in
/// a crash.
#[test]
fn commit_durability_ignores_wipe_of_node_that_never_joined() {
    for (wiped, is_durable) in [(5, true), (2, false)] {
        let mut harness = with_initial_config(voters(&[1, 2, 3]));
        harness.elect(1, 1, &[2]);
        append_entry(&mut harness, 1, None);
        replicate(&mut harness, 1, &[2, 5]);
        let log = harness.node(1).log.clone();
        append_config(&mut harness, 1, joint(&[1, 2, 3], &[1, 4, 5]));
        harness.commit(1, 1);
        harness.crash(1);
        harness.restart(1, 1, log);
        harness.crash(wiped);
        harness.wipe(wiped);
        if is_durable {
            harness.assert_no_violation();
        } else {
            harness.assert_only(Property::CommitDurability);
        }
    }
}

#[test]
fn acknowledged_write_must_be_durable_in_latest_configuration() {
    for wiped in [[1, 2, 3], [3, 4, 5]] {
        let mut harness = led_by_n1();
        harness.apply(1, 1, 0, 10);
        let command = harness.invoke(1, Operation::Put { key: 1, value: 1 });
        append_entry(&mut harness, 1, Some(command));
        replicate(&mut harness, 1, &[2]);
        harness.commit(1, 2);
        harness.apply_with(1, 2, command, 0, 11);
        harness.reply(1, command, 0);
        append_config(&mut harness, 1, joint(&[1, 2, 3], &[4, 5, 6]));
        replicate(&mut harness, 1, &[2, 4, 5]);
        harness.commit(1, 3);
        append_config(&mut harness, 1, voters(&[4, 5, 6]));
        replicate(&mut harness, 1, &[4, 5]);
        harness.commit(1, 4);
        for n in wiped {
            harness.crash(n);
            harness.wipe(n);
        }
        if wiped.contains(&4) {
            harness.assert_violated(Property::AcknowledgedMeansKept);
        } else {
            harness.audit();
            harness.assert_no_violation();
        }
    }
}

/// n1 receives an acknowledgement from n3, and then has this match index for it.
fn set_n3_match_index(harness: &mut Harness, matched: Option<Index>) {
    harness.node(1).progress = vec![None, None, matched.map(|index| (index, 9))];
    harness.receive(1, 3, append_ack(1, 1));
    harness.step(1);
}

/// A leader may keep replicating to a removed node. A hashicorp/raft leader tracks voters only.
#[test]
fn match_index_may_reset_when_node_rejoins_as_voter() {
    let removed = voters(&[1, 2]);
    let demoted = with_learners(removed, &[3]);
    let unchanged_n3 = voters(&[1, 2, 3, 4]);
    for (members, matched, rejoins) in [
        (removed, None, true),
        (removed, Some(1), true),
        (demoted, None, true),
        (unchanged_n3, Some(1), false),
    ] {
        let mut harness = led_by_n1();
        set_n3_match_index(&mut harness, Some(1));
        append_config(&mut harness, 1, members);
        set_n3_match_index(&mut harness, matched);
        replicate(&mut harness, 1, &[2, 3]);
        harness.commit(1, 2);
        append_config(&mut harness, 1, voters(&[1, 2, 3]));
        set_n3_match_index(&mut harness, Some(0));
        if rejoins {
            harness.assert_no_violation();
        } else {
            harness.assert_only(Property::Monotonicity);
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
fn restarted_leader_keeps_election_won_under_old_configuration() {
    let mut harness = led_by_n1();
    for members in [joint(&[1, 2, 3], &[1, 2, 3, 4, 5]), voters(&[1, 2, 3, 4, 5])] {
        append_config(&mut harness, 1, members);
        replicate(&mut harness, 1, &[2, 3, 4, 5]);
        let last = harness.node(1).log.len() as Index;
        harness.commit(1, last);
    }
    let log = harness.node(1).log.clone();
    restart_as_leader(&mut harness, log);
    harness.assert_no_violation();
}

#[test]
fn restarted_leader_is_not_blamed_for_changes_past_its_commit_index() {
    let mut harness = led_by_n1();
    append_config(&mut harness, 1, joint(&[1, 2, 3], &[1, 2, 4]));
    replicate(&mut harness, 1, &[2, 3, 4]);
    harness.commit(1, 2);
    // The leader persists the final configuration, and crashes before that is observed.
    let final_config = Entry { term: 1, command: voters(&[1, 2, 4]).to_command() };
    harness.persist_log(1, 3, &[final_config]);
    let log = [harness.node(1).log.clone(), vec![final_config]].concat();
    harness.node(1).members = Some(voters(&[1, 2, 4]));
    restart_as_leader(&mut harness, log);
    harness.assert_no_violation();
}

/// A removed node never votes again, so the others form a majority without it.
#[test]
fn commit_durability_lets_a_removed_node_delete_its_log() {
    let two_voters = voters(&[1, 2]);
    let mut harness = led_by_n1();
    append_entry(&mut harness, 1, two_voters.to_command());
    replicate(&mut harness, 1, &[3]);
    for n in [1, 3] {
        (harness.node(n).members, harness.node(n).applied) = (Some(two_voters), 2);
        harness.commit(n, 2);
    }
    harness.persist_log(3, 1, &[]);
    harness.assert_no_violation();
    harness.crash(1);
    harness.wipe(1);
    harness.assert_violated(Property::CommitDurability);
}

/// The next leader applies a configuration inherited from a crashed leader, and uses it at once.
#[test]
fn commit_may_rely_on_configuration_inherited_by_new_leader() {
    let mut harness = with_initial_config(voters(&[1, 2, 3, 4]));
    harness.elect(1, 1, &[2, 3]);
    append_entry(&mut harness, 1, None);
    replicate(&mut harness, 1, &[2, 3, 4]);
    harness.commit(1, 1);
    let inherited = Entry { term: 1, command: voters(&[1, 2, 3]).to_command() };
    for n in 1..=3 {
        harness.persist_log(n, 2, &[inherited]);
    }
    for n in 2..=3 {
        let node = harness.node(n);
        node.log.push(inherited);
        node.changed_from = Some(2);
        harness.step(n);
    }
    harness.crash(1);
    harness.elect(2, 2, &[3, 4]);
    append_entry(&mut harness, 2, None);
    replicate(&mut harness, 2, &[3, 4]);
    append_entry(&mut harness, 2, None);
    replicate(&mut harness, 2, &[3]);
    harness.commit(3, 4);
    harness.assert_no_violation();
}

/// Two of five are not a majority, although they were when the cluster was smaller.
#[test]
fn commit_by_quorum_of_obsolete_configuration_is_rejected() {
    let mut harness = with_initial_config(voters(&[1]));
    harness.elect(1, 1, &[]);
    append_entry(&mut harness, 1, None);
    let log = harness.node(1).log.clone();
    harness.persist_log(1, 1, &log);
    harness.commit(1, 1);
    for count in 2..=5 {
        append_config(&mut harness, 1, voters(&(1..=count).collect::<Vec<u8>>()));
        replicate(&mut harness, 1, &[2, 3, 4, 5]);
        harness.commit(1, count.into());
    }
    harness.assert_no_violation();
    append_entry(&mut harness, 1, None);
    replicate(&mut harness, 1, &[2]);
    harness.commit(2, 6);
    harness.assert_only(Property::CommitDurability);
}
