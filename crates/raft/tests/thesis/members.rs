//! §4, cluster membership changes; and §6 of the paper, joint consensus.

use super::common::members::{attach, parse, show};
use super::common::{
    Command, Server, accepted, append, ask, config, install, n, no_ops, rejected, snapshot, vote,
};
use super::{MAX, extension, features, follower, leader};
use whitewater_raft::{
    Config, Entry, Extension, Features, HardState, Index, NodeSet, Role, Rules, Stored, Term, Unchanged,
};

fn on(features: &mut Features) {
    (features.check_quorum, features.members) = (true, true);
}

fn single(features: &mut Features) {
    on(features);
    features.single_changes = true;
}

fn change(server: &mut Server, voters: &[u8], learners: &[u8]) -> Result<Index, Unchanged> {
    let set = |nodes: &[u8]| nodes.iter().map(|node| n(*node)).collect::<NodeSet>();
    server.step(|node, out| node.change_members(set(voters), set(learners), out))
}

/// The configuration that a node uses.
fn uses(server: &Server) -> Command {
    show(&server.node.state().members)
}

fn settled(server: &Server) -> Option<Command> {
    server.node.settled_members().map(show)
}

fn entry(term: Term, command: &str) -> Entry<Command> {
    Entry { term, command: Some(command.to_owned()) }
}

/// n1 in term 1. It starts without members, and finds these commands in its log.
fn knowing(commands: &[&str]) -> Server {
    let entries = commands.iter().map(|command| entry(1, command)).collect();
    let hard_state = HardState { current_term: 1, voted_for: None };
    start(u64::MAX, Stored { hard_state, entries, ..Stored::default() })
}

fn start(snapshot_every: u64, stored: Stored<Command>) -> Server {
    let config = Config { voters: Vec::new(), snapshot_every, ..config(1, 0) };
    Server::start_with(features(single), config, Rules::PAPER, stored)
}

/// n1 stands for term 2 with this configuration, and these nodes vote for it.
fn candidate(members: &str, votes: &[u8]) -> Server {
    let mut n1 = knowing(&[members]);
    n1.timeout();
    votes.iter().for_each(|from| n1.receive(*from, vote(2, true)));
    n1
}

/// n1 leads in term 2 with this configuration at 1 and its no-op at 2. Both are durable here and nowhere else.
fn leader_of(members: &str) -> Server {
    let voters: Vec<u8> = parse(members).unwrap().everybody().iter().map(|node| node.0 + 1).collect();
    let mut n1 = candidate(members, &voters);
    n1.durable();
    assert_eq!((n1.node.role(), n1.node.commit_index()), (Role::Leader, 0));
    n1
}

// From one configuration to the next.

#[test]
fn a_leader_adds_the_joint_configuration_and_when_this_is_committed_the_new_one() {
    let mut n1 = leader(3, on);
    n1.receive(2, accepted(1, 1));
    assert_eq!(change(&mut n1, &[1, 2, 4], &[]), Ok(2));
    assert_eq!(n1.did()[..2], ["write log[2..]=[1:members 1 2 3 -> 1 2 4]", "sync_async 2"]);
    assert_eq!(n1.sent().len(), 3, "n2, n3 and n4");
    assert_eq!(settled(&n1), None);
    n1.durable();
    assert_eq!(uses(&n1), "members 1 2 3 -> 1 2 4");
    n1.receive(2, accepted(1, 2));
    assert_eq!(n1.did()[2], "write log[3..]=[1:members 1 2 4]");
    assert_eq!((uses(&n1), settled(&n1)), ("members 1 2 4".to_owned(), None));
    n1.receive(2, accepted(1, 3));
    n1.durable();
    assert_eq!(settled(&n1).unwrap(), "members 1 2 4");
}

#[test]
fn while_joint_a_leader_needs_votes_of_both_majorities() {
    for (members, votes, expected) in [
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
        assert_eq!(candidate(members, &votes).node.role(), expected, "{members}, votes of {votes:?}");
    }
}

#[test]
fn while_joint_an_entry_needs_copies_on_both_majorities() {
    for (members, copies, expected) in [
        ("members 1 2 3 -> 1 4 5", vec![2, 3], 0),
        ("members 1 2 3 -> 1 4 5", vec![4, 5], 0),
        ("members 1 2 3 -> 1 4 5", vec![3, 4], 2),
        ("members 1 2 3 -> 4 5 6", vec![2, 3, 4], 0),
        ("members 1 2 3 -> 4 5 6", vec![4, 5, 6], 0),
        ("members 1 2 3 -> 4 5 6", vec![3, 5, 6], 2),
    ] {
        let mut n1 = leader_of(members);
        copies.iter().for_each(|from| n1.receive(*from, accepted(2, 2)));
        assert_eq!(n1.node.commit_index(), expected, "{members}, copies on {copies:?}");
    }
}

#[test]
fn while_joint_a_leader_must_hear_both_majorities() {
    for (heard, expected) in [([2, 3], Role::Follower), ([4, 5], Role::Follower), ([2, 4], Role::Leader)] {
        let mut n1 = leader_of("members 1 2 3 -> 1 4 5");
        n1.node.set_clock(MAX);
        heard.iter().for_each(|from| n1.receive(*from, accepted(2, 1)));
        n1.heartbeat();
        assert_eq!(n1.node.role(), expected, "{heard:?}");
    }
}

#[test]
fn a_node_uses_the_latest_configuration_in_its_log_until_it_is_removed() {
    let mut n1 = follower(3, &[1], on);
    n1.receive(2, append(1, (1, 1), &[entry(1, "members 1 2 3 -> 1 2 4"), entry(1, "x")], 0));
    assert_eq!((uses(&n1), settled(&n1)), ("members 1 2 3 -> 1 2 4".to_owned(), None));
    n1.receive(2, append(1, (3, 1), &[entry(1, "members 1 2 4")], 2));
    assert_eq!((uses(&n1), settled(&n1)), ("members 1 2 4".to_owned(), None));
    n1.receive(3, append(2, (3, 1), &no_ops(&[2]), 0));
    assert_eq!(uses(&n1), "members 1 2 3 -> 1 2 4");
    n1.receive(3, append(3, (1, 1), &no_ops(&[3]), 0));
    assert_eq!(settled(&n1).unwrap(), "members 1 2 3");
}

#[test]
fn a_new_leader_ends_the_change_of_the_one_before() {
    let mut n1 = leader_of("members 1 2 3 -> 1 2 4");
    assert_eq!(uses(&n1), "members 1 2 3 -> 1 2 4", "the joint configuration may not be committed");
    n1.receive(2, accepted(2, 2));
    assert_eq!(uses(&n1), "members 1 2 4");
}

#[test]
fn with_single_changes_one_voter_takes_one_entry() {
    for (set, voters, learners, expected) in [
        (single as fn(&mut Features), vec![1, 2, 3, 4], vec![], "members 1 2 3 4"),
        (single, vec![1, 2], vec![], "members 1 2"),
        (single, vec![2, 3], vec![1], "members 2 3 learning 1"),
        (single, vec![1, 2, 4], vec![], "members 1 2 3 -> 1 2 4"),
        (on, vec![1, 2], vec![], "members 1 2 3 -> 1 2"),
        (on, vec![1, 2, 3], vec![4, 5], "members 1 2 3 learning 4 5"),
    ] {
        let mut n1 = leader(3, set);
        n1.receive(2, accepted(1, 1));
        assert_eq!(change(&mut n1, &voters, &learners), Ok(2));
        assert_eq!(uses(&n1), expected);
    }
}

// When the members cannot change.

#[test]
fn a_leader_commits_an_entry_of_its_term_before_it_changes_the_members() {
    let mut n1 = leader_of("members 1 2 3");
    n1.receive(2, accepted(2, 1));
    assert_eq!(change(&mut n1, &[1, 2], &[]), Err(Unchanged::TooEarly));
    assert_eq!(n1.did(), [""; 0]);
    n1.receive(2, accepted(2, 2));
    assert_eq!(change(&mut n1, &[1, 2], &[]), Ok(3));
}

#[test]
fn a_change_waits_until_the_one_before_is_committed() {
    for (voters, learners) in [(vec![1, 2, 3, 4], vec![]), (vec![1, 4, 5], vec![]), (vec![1, 2, 3], vec![4])]
    {
        let mut n1 = leader(3, single);
        n1.receive(2, accepted(1, 1));
        change(&mut n1, &voters, &learners).unwrap();
        while settled(&n1).is_none() {
            assert_eq!(change(&mut n1, &[1, 2], &[]), Err(Unchanged::TooEarly), "{}", uses(&n1));
            n1.durable();
            let last_index = n1.node.log().last_index();
            (2..=5).for_each(|from| n1.receive(from, accepted(1, last_index)));
        }
        assert!(change(&mut n1, &[1, 2], &[]).is_ok(), "{}", uses(&n1));
    }
}

#[test]
fn only_a_leader_changes_the_members() {
    let mut n1 = follower(3, &[1], on);
    assert_eq!(change(&mut n1, &[1, 2], &[]), Err(Unchanged::NotLeader { hint: None }));
    n1.receive(2, append(1, (1, 1), &[], 1));
    assert_eq!(change(&mut n1, &[1, 2], &[]), Err(Unchanged::NotLeader { hint: Some(n(2)) }));
}

#[test]
fn a_cluster_has_a_voter_and_nobody_both_votes_and_learns() {
    let mut n1 = leader(3, on);
    n1.receive(2, accepted(1, 1));
    assert_eq!(change(&mut n1, &[], &[1]), Err(Unchanged::Impossible));
    assert_eq!(change(&mut n1, &[1, 2, 3], &[3, 4]), Err(Unchanged::Impossible));
    assert_eq!(n1.did(), [""; 0]);
}

#[test]
fn who_asks_for_what_is_there_changes_nothing() {
    let mut n1 = leader(3, on);
    assert_eq!((change(&mut n1, &[3, 2, 1], &[]), n1.did()), (Ok(0), vec![]));
    n1.receive(2, accepted(1, 1));
    for _ in 0..2 {
        assert_eq!(change(&mut n1, &[1, 2], &[3]), Ok(2));
    }
    assert_eq!((n1.did(), uses(&n1)), (vec![], "members 1 2 3 -> 1 2 learning 3".to_owned()));
}

#[test]
#[should_panic(expected = "changes of members need check_quorum")]
fn a_removed_node_must_not_disrupt_the_others() {
    follower(3, &[], |features| features.members = true);
}

// Learners.

#[test]
fn a_learner_gets_the_log() {
    let mut n1 = leader(3, on);
    n1.receive(2, accepted(1, 1));
    change(&mut n1, &[1, 2, 3], &[4]).unwrap();
    assert!(n1.sent().contains(&"-> n4 AppendEntries@1 prev=2@1 [] commit=1".to_owned()));
    n1.receive(4, rejected(1, 2, 1, None));
    assert_eq!(n1.sent(), ["-> n4 AppendEntries@1 prev=0@0 [1 1:members 1 2 3 learning 4] commit=1"]);
}

#[test]
fn a_learner_counts_for_nothing() {
    let members = "members 1 2 3 learning 4 5";
    assert_eq!(candidate(members, &[4, 5]).node.role(), Role::Candidate);
    let mut n1 = leader_of(members);
    (4..=5).for_each(|from| n1.receive(from, accepted(2, 2)));
    assert_eq!(n1.node.commit_index(), 0);
    n1.receive(2, accepted(2, 2));
    assert_eq!(n1.node.commit_index(), 2);
    n1.step(|node, out| node.read(7, out)).unwrap();
    assert_eq!(n1.sent().len(), 2, "nobody asks a learner");
    n1.receive(4, extension(2, Extension::HeartbeatReply { round: 1 }));
    assert_eq!(n1.did(), [""; 0]);
    assert!(!n1.step(|node, out| node.transfer(n(4), out)));
    n1.node.set_clock(MAX);
    (4..=5).for_each(|from| n1.receive(from, accepted(2, 2)));
    n1.heartbeat();
    assert_eq!(n1.node.role(), Role::Follower, "it hears no voter");
}

#[test]
fn a_learner_may_vote_when_it_has_what_is_committed() {
    let mut n1 = leader_of("members 1 2 3 learning 4");
    n1.receive(2, accepted(2, 2));
    n1.request("x").unwrap();
    for match_index in [0, 1] {
        n1.receive(4, accepted(2, match_index));
        assert_eq!(change(&mut n1, &[1, 2, 3, 4], &[]), Err(Unchanged::Behind(n(4))));
    }
    n1.receive(4, accepted(2, 2));
    assert_eq!(change(&mut n1, &[1, 2, 3, 4], &[]), Ok(4));
}

#[test]
fn a_learner_that_is_silent_may_not_vote() {
    let mut n1 = leader_of("members 1 3 learning 2");
    (2..=3).for_each(|from| n1.receive(from, accepted(2, 2)));
    n1.node.set_clock(MAX);
    assert_eq!(change(&mut n1, &[1, 2, 3], &[]), Err(Unchanged::Behind(n(2))));
    n1.receive(2, accepted(2, 2));
    assert_eq!(change(&mut n1, &[1, 2, 3], &[]), Ok(3));
}

#[test]
fn under_load_a_learner_is_promoted_after_a_recent_round_within_an_election_timeout() {
    let behind = Err(Unchanged::Behind(n(4)));
    for (finished, asked, expected) in [(MAX - 1, MAX, Ok(4)), (MAX, MAX, behind), (1, 4 * MAX, behind)] {
        let mut n1 = leader_of("members 1 2 3 learning 4");
        n1.receive(2, accepted(2, 2));
        assert_eq!(change(&mut n1, &[1, 2, 3, 4], &[]), behind);
        n1.request("x").unwrap();
        (2..=3).for_each(|from| n1.receive(from, accepted(2, 3)));
        for now in [finished, asked] {
            n1.node.set_clock(now);
            n1.receive(4, accepted(2, 2));
        }
        assert_eq!(change(&mut n1, &[1, 2, 3, 4], &[]), expected, "finished at {finished}, asked at {asked}");
    }
}

#[test]
fn a_leader_does_not_hand_over_to_a_node_that_no_longer_votes() {
    for learners in [vec![], vec![2]] {
        let mut n1 = leader(3, single);
        n1.receive(3, accepted(1, 1));
        assert!(n1.step(|node, out| node.transfer(n(2), out)));
        change(&mut n1, &[1, 3], &learners).unwrap();
        assert!(n1.did().contains(&"transferred n2 false".to_owned()), "{:?}", n1.did());
        assert_eq!(n1.request("x"), Ok(3));
    }
}

// Who stands for election.

#[test]
fn a_node_stands_if_it_votes_in_the_last_committed_configuration_or_a_later_one() {
    let (with, without) = ("members 1 2 3", "members 2 3");
    for (commands, commit_index, expected) in [
        (vec![], 0, Role::Follower),
        (vec![with], 0, Role::Candidate),
        (vec!["members 2 3 learning 1"], 0, Role::Follower),
        (vec!["members 2 3 -> 1 2 3"], 0, Role::Candidate),
        (vec!["members 1 2 3 -> 2 3"], 1, Role::Candidate),
        (vec![with, without], 0, Role::Candidate),
        (vec![with, without], 1, Role::Candidate),
        (vec![with, without], 2, Role::Follower),
        (vec![with, without, "x"], 3, Role::Follower),
        (vec![without, with], 1, Role::Candidate),
    ] {
        let mut n1 = knowing(&commands);
        n1.receive(2, append(1, (commands.len() as Index, 1), &[], commit_index));
        n1.node.set_clock(MAX);
        n1.timeout();
        assert_eq!(n1.node.role(), expected, "{commands:?}, committed up to {commit_index}");
        if expected == Role::Follower {
            assert_eq!(n1.did(), ["set election (Started)"]);
        }
    }
}

#[test]
fn a_leader_that_removes_itself_leads_until_this_is_committed_and_does_not_count_itself() {
    let mut n1 = leader(3, single);
    n1.receive(2, accepted(1, 1));
    assert_eq!(change(&mut n1, &[2, 3], &[]), Ok(2));
    assert_eq!(n1.request("x"), Ok(3));
    while n1.durable() {}
    n1.receive(2, accepted(1, 3));
    assert_eq!((n1.node.role(), n1.node.commit_index()), (Role::Leader, 1), "one copy of two");
    n1.receive(3, accepted(1, 2));
    assert_eq!(n1.did()[3..], ["cancel heartbeat", "set election (SteppedDown)"]);
    assert_eq!((n1.node.role(), n1.node.current_term()), (Role::Follower, 1));
    n1.node.set_clock(MAX * 2);
    n1.timeout();
    assert_eq!(n1.node.role(), Role::Follower);
}

#[test]
fn a_removed_node_may_be_elected_and_ends_its_own_removal() {
    let mut n1 = candidate("members 1 2 3 -> 2 3", &[2, 3]);
    n1.durable();
    (2..=3).for_each(|from| n1.receive(from, accepted(2, 2)));
    assert_eq!((n1.node.role(), uses(&n1)), (Role::Leader, "members 2 3".to_owned()));
    (2..=3).for_each(|from| n1.receive(from, accepted(2, 3)));
    assert_eq!(n1.node.role(), Role::Follower);
}

// Nodes that do not know each other.

#[test]
fn a_node_that_starts_without_members_votes_when_asked_and_takes_a_log() {
    let mut n1 = start(u64::MAX, Stored::default());
    assert_eq!(uses(&n1), "members");
    n1.receive(2, ask(1, 0, 0));
    assert_eq!(n1.sent(), ["-> n2 Vote@1 granted"]);
    n1.receive(2, append(1, (0, 0), &[entry(1, "members 1 2")], 1));
    assert_eq!(
        (n1.sent(), settled(&n1)),
        (vec!["-> n2 Accepted@1 match=1".to_owned()], Some("members 1 2".to_owned()))
    );
}

#[test]
fn a_node_answers_the_requests_of_a_stranger() {
    let pre_vote = Extension::PreVote { last_log_index: 9, last_log_term: 1 };
    for (request, answer) in [
        (ask(2, 9, 1), "Vote@2 granted"),
        (append(1, (1, 1), &[], 0), "Accepted@1 match=1"),
        (install(1, snapshot(1, 1, 1)), "Accepted@1 match=1"),
        (extension(1, pre_vote), "PreVoteReply { asked_in: 1, granted: true }@1"),
        (extension(1, Extension::Heartbeat { round: 4 }), "HeartbeatReply { round: 4 }@1"),
    ] {
        let mut n1 = follower(3, &[1], on);
        n1.receive(7, request);
        assert_eq!(n1.sent(), [format!("-> n7 {answer}")]);
    }
}

#[test]
fn a_stranger_that_asks_for_votes_does_not_disturb_who_hears_a_leader() {
    let mut n1 = leader(3, on);
    n1.receive(7, ask(9, 9, 9));
    assert_eq!((n1.did(), n1.node.role()), (vec![], Role::Leader));
    let mut n1 = follower(3, &[1], on);
    n1.receive(2, append(1, (1, 1), &[], 0));
    n1.receive(7, ask(9, 9, 9));
    assert_eq!((n1.did(), n1.node.current_term()), (vec![], 1));
}

#[test]
fn a_node_ignores_the_replies_of_a_stranger() {
    let mut n1 = leader(3, on);
    let before = n1.node.state().clone();
    for term in [1, 9] {
        for reply in [
            vote(term, true),
            accepted(term, 1),
            rejected(term, 0, 1, None),
            extension(term, Extension::PreVoteReply { asked_in: 1, granted: true }),
            extension(term, Extension::HeartbeatReply { round: 1 }),
        ] {
            n1.receive(7, reply);
            assert_eq!((n1.did(), n1.node.state()), (vec![], &before), "{reply:?}");
        }
    }
}

// Reads while the members change.

/// The others may have confirmed the configuration long ago, and follow a newer leader.
#[test]
fn only_members_confirm_that_a_leader_leads() {
    let mut n1 = leader_of("members 1 2 3 4 5 -> 1 3 4 5 6");
    n1.step(|node, out| node.read(7, out)).unwrap();
    n1.receive(2, extension(2, Extension::HeartbeatReply { round: 1 }));
    (2..=5).for_each(|from| n1.receive(from, accepted(2, 2)));
    assert_eq!(uses(&n1), "members 1 3 4 5 6");
    for (from, round, expected) in [(6, 1, vec![]), (6, 2, vec![]), (4, 2, vec!["read 7 Ok(2)"])] {
        n1.receive(from, extension(2, Extension::HeartbeatReply { round }));
        assert_eq!(n1.did(), expected, "n2 is no member any more");
    }
}

#[test]
fn a_read_does_not_wait_for_removed_members() {
    let mut n1 = leader_of("members 1 2");
    n1.receive(2, accepted(2, 2));
    n1.step(|node, out| node.read(7, out)).unwrap();
    change(&mut n1, &[1], &[]).unwrap();
    assert_eq!(n1.did().last().unwrap(), "read 7 Ok(2)");
}

// Snapshots.

#[test]
fn a_snapshot_holds_the_members_at_its_last_index() {
    let commands =
        ["members 1 2 3", "members 1 2 3 -> 1 2 4", "members 1 2 4"].map(|command| entry(1, command));
    let mut n1 = start(2, Stored::default());
    n1.receive(2, append(1, (0, 0), &commands, 2));
    assert!(n1.did().last().unwrap().ends_with("members 1 2 3 -> 1 2 4"), "{:?}", n1.did());
    assert_eq!(uses(&n1), "members 1 2 4");
    let mut n1 = start(2, n1.out.disk.in_the_end());
    assert_eq!(uses(&n1), "members 1 2 4");
    n1.receive(3, append(2, (2, 1), &no_ops(&[2]), 0));
    assert_eq!(uses(&n1), "members 1 2 3 -> 1 2 4", "the snapshot cannot be taken back");
}

/// Otherwise a server that is sent this snapshot forgets who votes, and may be the only one with the newest log.
#[test]
fn a_new_server_takes_no_snapshot_before_it_knows_the_members() {
    let mut n1 = start(1, Stored::default());
    n1.receive(2, append(1, (0, 0), &no_ops(&[1, 1]), 2));
    assert_eq!((n1.node.commit_index(), n1.node.log().snapshot().last_index), (2, 0));
    n1.receive(2, append(1, (2, 1), &[entry(1, "members 1 2 3")], 3));
    assert_eq!(n1.node.log().snapshot().last_index, 3);
}

#[test]
fn a_snapshot_brings_its_members_along() {
    let taken = snapshot(3, 1, attach(7, &parse("members 2 3 learning 1").unwrap()));
    for commands in [vec![], vec!["members 1 2 3"], vec!["members 1", "x", "x", "members 2"]] {
        let mut n1 = knowing(&commands);
        n1.receive(2, install(2, taken));
        let expected = if commands.len() > 3 { "members 2" } else { "members 2 3 learning 1" };
        assert_eq!(uses(&n1), expected, "{commands:?}");
        assert_eq!(uses(&start(2, n1.out.disk.durable)), expected);
    }
}
