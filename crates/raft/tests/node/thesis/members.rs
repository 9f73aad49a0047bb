//! Cluster membership changes (thesis §4) and joint consensus (§6 of the paper).

use super::{MAX_ELECTION_TIMEOUT, build_features, extension_message, start_follower, start_leader};
use crate::common::members::{format_members, pack_snapshot, parse_members};
use crate::common::{
    Command, TestServer, append_accepted, append_entries, append_rejected, config, install_snapshot, no_ops,
    node_id, request_vote, snapshot, vote_reply,
};
use whitewater_raft::{
    Config, Entry, Extension, Features, HardState, Index, MembershipError, NodeSet, Role, Rules, Stored, Term,
};

fn with_membership_changes(features: &mut Features) {
    (features.check_quorum, features.members) = (true, true);
}

fn with_single_server_changes(features: &mut Features) {
    with_membership_changes(features);
    features.single_changes = true;
}

fn change_members(server: &mut TestServer, voters: &[u8], learners: &[u8]) -> Result<Index, MembershipError> {
    let to_node_set = |nodes: &[u8]| nodes.iter().map(|node| node_id(*node)).collect::<NodeSet>();
    server.step(|node, sink| node.change_members(to_node_set(voters), to_node_set(learners), sink))
}

/// The configuration that is in effect on a node, as text.
fn active_config(server: &TestServer) -> Command {
    format_members(&server.node.state().members)
}

fn committed_config(server: &TestServer) -> Option<Command> {
    server.node.committed_members().map(format_members)
}

fn command_entry(term: Term, command: &str) -> Entry<Command> {
    Entry { term, command: Some(command.to_owned()) }
}

/// Starts n1 in term 1 with no initial configuration. Its log has one entry for each of `commands`.
fn node_with_log(commands: &[&str]) -> TestServer {
    let entries = commands.iter().map(|command| command_entry(1, command)).collect();
    let hard_state = HardState { current_term: 1, voted_for: None };
    start_unconfigured(u64::MAX, Stored { hard_state, entries, ..Stored::default() })
}

fn start_unconfigured(snapshot_interval: u64, stored_state: Stored<Command>) -> TestServer {
    let config = Config { voters: Vec::new(), snapshot_every: snapshot_interval, ..config(1, 0) };
    TestServer::start_with_features(
        build_features(with_single_server_changes),
        config,
        Rules::PAPER,
        stored_state,
    )
}

/// Makes n1 a candidate for term 2 in the configuration `members`, and delivers a granted vote from
/// each node in `voting_nodes`.
fn candidate_with_config(members: &str, voting_nodes: &[u8]) -> TestServer {
    let mut n1 = node_with_log(&[members]);
    n1.election_timeout();
    voting_nodes.iter().for_each(|from| n1.receive(*from, vote_reply(2, true)));
    n1
}

/// Makes n1 leader of term 2. Its log has the configuration `members` at index 1 and its no-op at
/// index 2. Both entries are durable on n1 only.
fn leader_with_config(members: &str) -> TestServer {
    let voters: Vec<u8> = parse_members(members).unwrap().all_nodes().iter().map(|node| node.0 + 1).collect();
    let mut n1 = candidate_with_config(members, &voters);
    n1.finish_sync();
    assert_eq!((n1.node.role(), n1.node.commit_index()), (Role::Leader, 0));
    n1
}

// Tests of the transition from one configuration to the next.

#[test]
fn leader_appends_final_configuration_once_joint_one_commits() {
    let mut n1 = start_leader(3, with_membership_changes);
    n1.receive(2, append_accepted(1, 1));
    assert_eq!(change_members(&mut n1, &[1, 2, 4], &[]), Ok(2));
    assert_eq!(n1.effects()[..2], ["write log[2..]=[1:members 1 2 3 -> 1 2 4]", "sync_async 2"]);
    assert_eq!(n1.sent_messages().len(), 3, "n2, n3 and n4");
    assert_eq!(committed_config(&n1), None);
    n1.finish_sync();
    assert_eq!(active_config(&n1), "members 1 2 3 -> 1 2 4");
    n1.receive(2, append_accepted(1, 2));
    assert_eq!(n1.effects()[2], "write log[3..]=[1:members 1 2 4]");
    assert_eq!((active_config(&n1), committed_config(&n1)), ("members 1 2 4".to_owned(), None));
    n1.receive(2, append_accepted(1, 3));
    n1.finish_sync();
    assert_eq!(committed_config(&n1).unwrap(), "members 1 2 4");
}

#[test]
fn joint_election_needs_votes_from_both_majorities() {
    for (members, voting_nodes, expected) in [
        ("members 1 2 3 -> 1 4 5", vec![2, 3], Role::Candidate),
        ("members 1 2 3 -> 1 4 5", vec![4, 5], Role::Candidate),
        ("members 1 2 3 -> 1 4 5", vec![2, 5], Role::Leader),
        ("members 1 2 3 -> 4 5 6", vec![2, 3, 4], Role::Candidate),
        ("members 1 2 3 -> 4 5 6", vec![4, 5, 6], Role::Candidate),
        ("members 1 2 3 -> 4 5 6", vec![2, 4, 5], Role::Leader),
        ("members 1 -> 1 2", vec![], Role::Candidate),
        ("members 1 2 -> 1", vec![], Role::Candidate),
        ("members 1 2 -> 1", vec![2], Role::Leader),
    ] {
        assert_eq!(
            candidate_with_config(members, &voting_nodes).node.role(),
            expected,
            "{members}, votes of {voting_nodes:?}"
        );
    }
}

#[test]
fn joint_commit_needs_acks_from_both_majorities() {
    for (members, acking_nodes, expected) in [
        ("members 1 2 3 -> 1 4 5", vec![2, 3], 0),
        ("members 1 2 3 -> 1 4 5", vec![4, 5], 0),
        ("members 1 2 3 -> 1 4 5", vec![3, 4], 2),
        ("members 1 2 3 -> 4 5 6", vec![2, 3, 4], 0),
        ("members 1 2 3 -> 4 5 6", vec![4, 5, 6], 0),
        ("members 1 2 3 -> 4 5 6", vec![3, 5, 6], 2),
    ] {
        let mut n1 = leader_with_config(members);
        acking_nodes.iter().for_each(|from| n1.receive(*from, append_accepted(2, 2)));
        assert_eq!(n1.node.commit_index(), expected, "{members}, copies on {acking_nodes:?}");
    }
}

#[test]
fn leader_in_joint_consensus_needs_contact_with_both_majorities() {
    for (responding_nodes, expected) in
        [([2, 3], Role::Follower), ([4, 5], Role::Follower), ([2, 4], Role::Leader)]
    {
        let mut n1 = leader_with_config("members 1 2 3 -> 1 4 5");
        n1.node.set_clock(MAX_ELECTION_TIMEOUT);
        responding_nodes.iter().for_each(|from| n1.receive(*from, append_accepted(2, 1)));
        n1.heartbeat_timeout();
        assert_eq!(n1.node.role(), expected, "{responding_nodes:?}");
    }
}

#[test]
fn node_uses_latest_configuration_in_log_and_reverts_on_truncation() {
    let mut n1 = start_follower(3, &[1], with_membership_changes);
    n1.receive(
        2,
        append_entries(1, (1, 1), &[command_entry(1, "members 1 2 3 -> 1 2 4"), command_entry(1, "x")], 0),
    );
    assert_eq!((active_config(&n1), committed_config(&n1)), ("members 1 2 3 -> 1 2 4".to_owned(), None));
    n1.receive(2, append_entries(1, (3, 1), &[command_entry(1, "members 1 2 4")], 2));
    assert_eq!((active_config(&n1), committed_config(&n1)), ("members 1 2 4".to_owned(), None));
    n1.receive(3, append_entries(2, (3, 1), &no_ops(&[2]), 0));
    assert_eq!(active_config(&n1), "members 1 2 3 -> 1 2 4");
    n1.receive(3, append_entries(3, (1, 1), &no_ops(&[3]), 0));
    assert_eq!(committed_config(&n1).unwrap(), "members 1 2 3");
}

#[test]
fn new_leader_completes_joint_consensus_begun_by_previous_leader() {
    let mut n1 = leader_with_config("members 1 2 3 -> 1 2 4");
    assert_eq!(active_config(&n1), "members 1 2 3 -> 1 2 4", "the joint configuration may not be committed");
    n1.receive(2, append_accepted(2, 2));
    assert_eq!(active_config(&n1), "members 1 2 4");
}

#[test]
fn single_server_change_skips_joint_configuration() {
    for (configure, voters, learners, expected) in [
        (with_single_server_changes as fn(&mut Features), vec![1, 2, 3, 4], vec![], "members 1 2 3 4"),
        (with_single_server_changes, vec![1, 2], vec![], "members 1 2"),
        (with_single_server_changes, vec![2, 3], vec![1], "members 2 3 learning 1"),
        (with_single_server_changes, vec![1, 2, 4], vec![], "members 1 2 3 -> 1 2 4"),
        (with_membership_changes, vec![1, 2], vec![], "members 1 2 3 -> 1 2"),
        (with_membership_changes, vec![1, 2, 3], vec![4, 5], "members 1 2 3 learning 4 5"),
    ] {
        let mut n1 = start_leader(3, configure);
        n1.receive(2, append_accepted(1, 1));
        assert_eq!(change_members(&mut n1, &voters, &learners), Ok(2));
        assert_eq!(active_config(&n1), expected);
    }
}

// Rejected membership changes.

#[test]
fn membership_change_requires_commit_in_current_term() {
    let mut n1 = leader_with_config("members 1 2 3");
    n1.receive(2, append_accepted(2, 1));
    assert_eq!(change_members(&mut n1, &[1, 2], &[]), Err(MembershipError::TooEarly));
    assert_eq!(n1.effects(), [""; 0]);
    n1.receive(2, append_accepted(2, 2));
    assert_eq!(change_members(&mut n1, &[1, 2], &[]), Ok(3));
}

#[test]
fn membership_change_is_rejected_until_previous_one_commits() {
    for (voters, learners) in [(vec![1, 2, 3, 4], vec![]), (vec![1, 4, 5], vec![]), (vec![1, 2, 3], vec![4])]
    {
        let mut n1 = start_leader(3, with_single_server_changes);
        n1.receive(2, append_accepted(1, 1));
        change_members(&mut n1, &voters, &learners).unwrap();
        while committed_config(&n1).is_none() {
            assert_eq!(
                change_members(&mut n1, &[1, 2], &[]),
                Err(MembershipError::TooEarly),
                "{}",
                active_config(&n1)
            );
            n1.finish_sync();
            let last_index = n1.node.log().last_index();
            (2..=5).for_each(|from| n1.receive(from, append_accepted(1, last_index)));
        }
        assert!(change_members(&mut n1, &[1, 2], &[]).is_ok(), "{}", active_config(&n1));
    }
}

#[test]
fn follower_rejects_membership_change() {
    let mut n1 = start_follower(3, &[1], with_membership_changes);
    assert_eq!(change_members(&mut n1, &[1, 2], &[]), Err(MembershipError::NotLeader { hint: None }));
    n1.receive(2, append_entries(1, (1, 1), &[], 1));
    assert_eq!(
        change_members(&mut n1, &[1, 2], &[]),
        Err(MembershipError::NotLeader { hint: Some(node_id(2)) })
    );
}

#[test]
fn configuration_without_voters_or_with_voter_as_learner_is_rejected() {
    let mut n1 = start_leader(3, with_membership_changes);
    n1.receive(2, append_accepted(1, 1));
    assert_eq!(change_members(&mut n1, &[], &[1]), Err(MembershipError::Impossible));
    assert_eq!(change_members(&mut n1, &[1, 2, 3], &[3, 4]), Err(MembershipError::Impossible));
    assert_eq!(n1.effects(), [""; 0]);
}

#[test]
fn requesting_current_or_pending_configuration_is_a_no_op() {
    let mut n1 = start_leader(3, with_membership_changes);
    assert_eq!((change_members(&mut n1, &[3, 2, 1], &[]), n1.effects()), (Ok(0), vec![]));
    n1.receive(2, append_accepted(1, 1));
    for _ in 0..2 {
        assert_eq!(change_members(&mut n1, &[1, 2], &[3]), Ok(2));
    }
    assert_eq!((n1.effects(), active_config(&n1)), (vec![], "members 1 2 3 -> 1 2 learning 3".to_owned()));
}

#[test]
#[should_panic(expected = "leases need check_quorum")]
fn only_leases_require_check_quorum() {
    start_follower(3, &[], |features| features.members = true);
    start_follower(3, &[], |features| features.lease_drift = Some(0));
}

// Learners.

#[test]
fn leader_replicates_log_to_learner() {
    let mut n1 = start_leader(3, with_membership_changes);
    n1.receive(2, append_accepted(1, 1));
    change_members(&mut n1, &[1, 2, 3], &[4]).unwrap();
    assert!(n1.sent_messages().contains(&"-> n4 AppendEntries@1 prev=2@1 [] commit=1".to_owned()));
    n1.receive(4, append_rejected(1, 2, 1, None));
    assert_eq!(
        n1.sent_messages(),
        ["-> n4 AppendEntries@1 prev=0@0 [1 1:members 1 2 3 learning 4] commit=1"]
    );
}

#[test]
fn learner_counts_toward_no_quorum() {
    let members = "members 1 2 3 learning 4 5";
    assert_eq!(candidate_with_config(members, &[4, 5]).node.role(), Role::Candidate);
    let mut n1 = leader_with_config(members);
    (4..=5).for_each(|from| n1.receive(from, append_accepted(2, 2)));
    assert_eq!(n1.node.commit_index(), 0);
    n1.receive(2, append_accepted(2, 2));
    assert_eq!(n1.node.commit_index(), 2);
    n1.step(|node, sink| node.read(7, sink)).unwrap();
    assert_eq!(n1.sent_messages().len(), 2, "nobody asks a learner");
    n1.receive(4, extension_message(2, Extension::HeartbeatReply { round: 1 }));
    assert_eq!(n1.effects(), [""; 0]);
    assert!(!n1.step(|node, sink| node.transfer(node_id(4), sink)));
    n1.node.set_clock(MAX_ELECTION_TIMEOUT);
    (4..=5).for_each(|from| n1.receive(from, append_accepted(2, 2)));
    n1.heartbeat_timeout();
    assert_eq!(n1.node.role(), Role::Follower, "it hears no voter");
}

#[test]
fn learner_can_be_promoted_once_it_has_all_committed_entries() {
    let mut n1 = leader_with_config("members 1 2 3 learning 4");
    n1.receive(2, append_accepted(2, 2));
    n1.propose("x").unwrap();
    for match_index in [0, 1] {
        n1.receive(4, append_accepted(2, match_index));
        assert_eq!(change_members(&mut n1, &[1, 2, 3, 4], &[]), Err(MembershipError::Behind(node_id(4))));
    }
    n1.receive(4, append_accepted(2, 2));
    assert_eq!(change_members(&mut n1, &[1, 2, 3, 4], &[]), Ok(4));
}

#[test]
fn unresponsive_learner_cannot_be_promoted() {
    let mut n1 = leader_with_config("members 1 3 learning 2");
    (2..=3).for_each(|from| n1.receive(from, append_accepted(2, 2)));
    n1.node.set_clock(MAX_ELECTION_TIMEOUT);
    assert_eq!(change_members(&mut n1, &[1, 2, 3], &[]), Err(MembershipError::Behind(node_id(2))));
    n1.receive(2, append_accepted(2, 2));
    assert_eq!(change_members(&mut n1, &[1, 2, 3], &[]), Ok(3));
}

#[test]
fn lagging_learner_is_promoted_only_if_it_recently_caught_up_in_time() {
    let learner_behind_error = Err(MembershipError::Behind(node_id(4)));
    for (round_finished_at, requested_at, expected) in [
        (MAX_ELECTION_TIMEOUT - 1, MAX_ELECTION_TIMEOUT, Ok(4)),
        (MAX_ELECTION_TIMEOUT, MAX_ELECTION_TIMEOUT, learner_behind_error),
        (1, 4 * MAX_ELECTION_TIMEOUT, learner_behind_error),
    ] {
        let mut n1 = leader_with_config("members 1 2 3 learning 4");
        n1.receive(2, append_accepted(2, 2));
        assert_eq!(change_members(&mut n1, &[1, 2, 3, 4], &[]), learner_behind_error);
        n1.propose("x").unwrap();
        (2..=3).for_each(|from| n1.receive(from, append_accepted(2, 3)));
        for now in [round_finished_at, requested_at] {
            n1.node.set_clock(now);
            n1.receive(4, append_accepted(2, 2));
        }
        assert_eq!(
            change_members(&mut n1, &[1, 2, 3, 4], &[]),
            expected,
            "finished at {round_finished_at}, asked at {requested_at}"
        );
    }
}

#[test]
fn leadership_transfer_is_aborted_when_target_stops_being_a_voter() {
    for learners in [vec![], vec![2]] {
        let mut n1 = start_leader(3, with_single_server_changes);
        n1.receive(3, append_accepted(1, 1));
        assert!(n1.step(|node, sink| node.transfer(node_id(2), sink)));
        change_members(&mut n1, &[1, 3], &learners).unwrap();
        assert!(n1.effects().contains(&"transferred n2 false".to_owned()), "{:?}", n1.effects());
        assert_eq!(n1.propose("x"), Ok(3));
    }
}

// Which nodes start elections.

#[test]
fn node_campaigns_only_if_voter_in_committed_or_later_configuration() {
    let (config_with_n1, config_without_n1) = ("members 1 2 3", "members 2 3");
    for (commands, commit_index, expected) in [
        (vec![], 0, Role::Follower),
        (vec![config_with_n1], 0, Role::Candidate),
        (vec!["members 2 3 learning 1"], 0, Role::Follower),
        (vec!["members 2 3 -> 1 2 3"], 0, Role::Candidate),
        (vec!["members 1 2 3 -> 2 3"], 1, Role::Candidate),
        (vec![config_with_n1, config_without_n1], 0, Role::Candidate),
        (vec![config_with_n1, config_without_n1], 1, Role::Candidate),
        (vec![config_with_n1, config_without_n1], 2, Role::Follower),
        (vec![config_with_n1, config_without_n1, "x"], 3, Role::Follower),
        (vec![config_without_n1, config_with_n1], 1, Role::Candidate),
    ] {
        let mut n1 = node_with_log(&commands);
        n1.receive(2, append_entries(1, (commands.len() as Index, 1), &[], commit_index));
        n1.node.set_clock(MAX_ELECTION_TIMEOUT);
        n1.election_timeout();
        assert_eq!(n1.node.role(), expected, "{commands:?}, committed up to {commit_index}");
        if expected == Role::Follower {
            assert_eq!(n1.effects(), ["set election (Started)"]);
        }
    }
}

/// The candidate has the configuration that promotes the learner, and needs its vote.
#[test]
fn learner_without_pre_vote_grants_one_only_after_its_leader_has_gone() {
    let mut n1 = node_with_log(&["members 2 3 learning 1"]);
    n1.receive(2, append_entries(1, (1, 1), &[], 1));
    n1.receive(3, extension_message(1, Extension::PreVote { last_log_index: 2, last_log_term: 1 }));
    assert!(n1.effects().last().is_some_and(|effect| effect.contains("granted: false")));
    n1.node.set_clock(MAX_ELECTION_TIMEOUT);
    n1.election_timeout();
    n1.receive(3, extension_message(1, Extension::PreVote { last_log_index: 2, last_log_term: 1 }));
    assert!(n1.effects().last().is_some_and(|effect| effect.contains("granted: true")));
}

#[test]
fn removed_leader_excludes_itself_from_quorum_and_steps_down_on_commit() {
    let mut n1 = start_leader(3, with_single_server_changes);
    n1.receive(2, append_accepted(1, 1));
    assert_eq!(change_members(&mut n1, &[2, 3], &[]), Ok(2));
    assert_eq!(n1.propose("x"), Ok(3));
    while n1.finish_sync() {}
    n1.receive(2, append_accepted(1, 3));
    assert_eq!((n1.node.role(), n1.node.commit_index()), (Role::Leader, 1), "one copy of two");
    n1.receive(3, append_accepted(1, 2));
    assert_eq!(n1.effects()[3..], ["cancel heartbeat", "set election (SteppedDown)"]);
    assert_eq!((n1.node.role(), n1.node.current_term()), (Role::Follower, 1));
    n1.node.set_clock(MAX_ELECTION_TIMEOUT * 2);
    n1.election_timeout();
    assert_eq!(n1.node.role(), Role::Follower);
}

#[test]
fn outgoing_voter_can_be_elected_and_complete_its_own_removal() {
    let mut n1 = candidate_with_config("members 1 2 3 -> 2 3", &[2, 3]);
    n1.finish_sync();
    (2..=3).for_each(|from| n1.receive(from, append_accepted(2, 2)));
    assert_eq!((n1.node.role(), active_config(&n1)), (Role::Leader, "members 2 3".to_owned()));
    (2..=3).for_each(|from| n1.receive(from, append_accepted(2, 3)));
    assert_eq!(n1.node.role(), Role::Follower);
}

// Messages from nodes outside the configuration.

#[test]
fn node_without_configuration_grants_votes_and_accepts_entries() {
    let mut n1 = start_unconfigured(u64::MAX, Stored::default());
    assert_eq!(active_config(&n1), "members");
    n1.receive(2, request_vote(1, 0, 0));
    assert_eq!(n1.sent_messages(), ["-> n2 Vote@1 granted"]);
    n1.receive(2, append_entries(1, (0, 0), &[command_entry(1, "members 1 2")], 1));
    assert_eq!(
        (n1.sent_messages(), committed_config(&n1)),
        (vec!["-> n2 Accepted@1 match=1".to_owned()], Some("members 1 2".to_owned()))
    );
}

#[test]
fn node_replies_to_rpcs_from_non_member() {
    let pre_vote = Extension::PreVote { last_log_index: 9, last_log_term: 1 };
    for (request, expected) in [
        (request_vote(2, 9, 1), "Vote@2 granted"),
        (append_entries(1, (1, 1), &[], 0), "Accepted@1 match=1"),
        (install_snapshot(1, snapshot(1, 1, 1)), "Accepted@1 match=1"),
        (extension_message(1, pre_vote), "PreVoteReply { asked_in: 1, granted: true }@1"),
        (extension_message(1, Extension::Heartbeat { round: 4 }), "HeartbeatReply { round: 4 }@1"),
    ] {
        let mut n1 = start_follower(3, &[1], with_membership_changes);
        n1.receive(7, request);
        assert_eq!(n1.sent_messages(), [format!("-> n7 {expected}")]);
    }
}

#[test]
fn vote_request_from_non_member_does_not_disrupt_active_leader() {
    let mut n1 = start_leader(3, with_membership_changes);
    n1.receive(7, request_vote(9, 9, 9));
    assert_eq!((n1.effects(), n1.node.role()), (vec![], Role::Leader));
    let mut n1 = start_follower(3, &[1], with_membership_changes);
    n1.receive(2, append_entries(1, (1, 1), &[], 0));
    n1.receive(7, request_vote(9, 9, 9));
    assert_eq!((n1.effects(), n1.node.current_term()), (vec![], 1));
}

#[test]
fn node_ignores_replies_from_non_member() {
    let mut n1 = start_leader(3, with_membership_changes);
    let state_before = n1.node.state().clone();
    for term in [1, 9] {
        for reply in [
            vote_reply(term, true),
            append_accepted(term, 1),
            append_rejected(term, 0, 1, None),
            extension_message(term, Extension::PreVoteReply { asked_in: 1, granted: true }),
            extension_message(term, Extension::HeartbeatReply { round: 1 }),
        ] {
            n1.receive(7, reply);
            assert_eq!((n1.effects(), n1.node.state()), (vec![], &state_before), "{reply:?}");
        }
    }
}

// Reads during membership changes.

/// The removed node's heartbeat reply must not confirm the read. The remaining members may have
/// acknowledged the configuration long ago, and may be following a newer leader by now.
#[test]
fn only_current_members_count_toward_read_quorum() {
    let mut n1 = leader_with_config("members 1 2 3 4 5 -> 1 3 4 5 6");
    n1.step(|node, sink| node.read(7, sink)).unwrap();
    n1.receive(2, extension_message(2, Extension::HeartbeatReply { round: 1 }));
    (2..=5).for_each(|from| n1.receive(from, append_accepted(2, 2)));
    assert_eq!(active_config(&n1), "members 1 3 4 5 6");
    for (from, round, expected) in [(6, 1, vec![]), (6, 2, vec![]), (4, 2, vec!["read 7 Ok(2)"])] {
        n1.receive(from, extension_message(2, Extension::HeartbeatReply { round }));
        assert_eq!(n1.effects(), expected, "n2 is no member any more");
    }
}

#[test]
fn a_read_does_not_wait_for_removed_members() {
    let mut n1 = leader_with_config("members 1 2");
    n1.receive(2, append_accepted(2, 2));
    n1.step(|node, sink| node.read(7, sink)).unwrap();
    change_members(&mut n1, &[1], &[]).unwrap();
    assert_eq!(n1.effects().last().unwrap(), "read 7 Ok(2)");
}

// Snapshots.

#[test]
fn snapshot_stores_configuration_as_of_its_last_index() {
    let commands =
        ["members 1 2 3", "members 1 2 3 -> 1 2 4", "members 1 2 4"].map(|command| command_entry(1, command));
    let mut n1 = start_unconfigured(2, Stored::default());
    n1.receive(2, append_entries(1, (0, 0), &commands, 2));
    assert!(n1.effects().last().unwrap().ends_with("members 1 2 3 -> 1 2 4"), "{:?}", n1.effects());
    assert_eq!(active_config(&n1), "members 1 2 4");
    let mut n1 = start_unconfigured(2, n1.sink.disk.state_after_sync());
    assert_eq!(active_config(&n1), "members 1 2 4");
    n1.receive(3, append_entries(2, (2, 1), &no_ops(&[2]), 0));
    assert_eq!(active_config(&n1), "members 1 2 3 -> 1 2 4", "the snapshot cannot be taken back");
}

/// A snapshot taken before a node knows any configuration would contain no configuration. A follower
/// that installed it would lose its own configuration and could not start an election, although it
/// might be the only node with the newest log.
#[test]
fn new_node_takes_no_snapshot_until_it_has_a_configuration() {
    let mut n1 = start_unconfigured(1, Stored::default());
    n1.receive(2, append_entries(1, (0, 0), &no_ops(&[1, 1]), 2));
    assert_eq!((n1.node.commit_index(), n1.node.log().snapshot().last_index), (2, 0));
    n1.receive(2, append_entries(1, (2, 1), &[command_entry(1, "members 1 2 3")], 3));
    assert_eq!(n1.node.log().snapshot().last_index, 3);
}

#[test]
fn installing_a_snapshot_restores_its_configuration() {
    let incoming_snapshot =
        snapshot(3, 1, pack_snapshot(7, &parse_members("members 2 3 learning 1").unwrap()));
    for commands in [vec![], vec!["members 1 2 3"], vec!["members 1", "x", "x", "members 2"]] {
        let mut n1 = node_with_log(&commands);
        n1.receive(2, install_snapshot(2, incoming_snapshot));
        let expected = if commands.len() > 3 { "members 2" } else { "members 2 3 learning 1" };
        assert_eq!(active_config(&n1), expected, "{commands:?}");
        assert_eq!(active_config(&start_unconfigured(2, n1.sink.disk.durable_state)), expected);
    }
}
