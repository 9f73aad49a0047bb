//! Tests leader election (§5.2), and that only a candidate with an up-to-date log can win (§5.4.1).

use whitewater_raft::{Index, Refused, Role, Term};

use crate::common::{TestServer, append_entries, no_ops, node_id, request_vote, vote_reply};

#[test]
fn node_starts_as_follower_and_waits_for_a_leader() {
    let server = TestServer::with_log(3, &[]);
    assert_eq!((server.node.role(), server.node.current_term()), (Role::Follower, 0));
    assert_eq!(server.effects(), ["set election (Started)"]);
}

#[test]
fn timed_out_follower_increments_term_self_votes_and_requests_votes() {
    let mut server = TestServer::with_log(5, &[1, 2]);
    server.election_timeout();
    assert_eq!((server.node.role(), server.node.current_term()), (Role::Candidate, 3));
    assert_eq!(server.node.voted_for(), Some(node_id(1)));
    let expected = [2, 3, 4, 5].map(|peer| format!("-> n{peer} RequestVote@3 last=2@2"));
    assert_eq!(server.sent_messages(), expected);
}

#[test]
fn timed_out_candidate_starts_election_in_new_term() {
    let mut server = TestServer::candidate(3, &[]);
    server.receive(2, vote_reply(1, false));
    server.election_timeout();
    assert_eq!((server.node.role(), server.node.current_term()), (Role::Candidate, 2));
    assert_eq!(server.sent_messages(), ["-> n2 RequestVote@2 last=0@0", "-> n3 RequestVote@2 last=0@0"]);
}

#[test]
fn candidate_resets_election_timer_for_each_election() {
    let mut server = TestServer::with_log(3, &[]);
    for _ in 0..3 {
        server.election_timeout();
        assert!(
            server.effects().contains(&"set election (Campaigning)".to_owned()),
            "{:?}",
            server.effects()
        );
    }
}

#[test]
fn candidate_becomes_leader_only_with_majority_of_votes() {
    for (voter_count, granted_votes, expected) in [
        (1, 0, Role::Leader),
        (2, 0, Role::Candidate),
        (2, 1, Role::Leader),
        (3, 0, Role::Candidate),
        (3, 1, Role::Leader),
        (3, 2, Role::Leader),
        (4, 1, Role::Candidate),
        (4, 2, Role::Leader),
        (5, 1, Role::Candidate),
        (5, 2, Role::Leader),
        (5, 4, Role::Leader),
    ] {
        let mut server = TestServer::candidate(voter_count, &[]);
        for voter in 2..2 + granted_votes {
            server.receive(voter, vote_reply(1, true));
        }
        assert_eq!(server.node.role(), expected, "{granted_votes} votes of others among {voter_count}");
    }
}

#[test]
fn refused_votes_do_not_count_toward_majority() {
    let mut server = TestServer::candidate(5, &[]);
    for voter in 2..=5 {
        server.receive(voter, vote_reply(1, false));
    }
    assert_eq!(server.node.role(), Role::Candidate);
}

#[test]
fn a_vote_that_arrives_twice_counts_once() {
    let mut server = TestServer::candidate(5, &[]);
    server.receive(2, vote_reply(1, true));
    server.receive(2, vote_reply(1, true));
    assert_eq!(server.node.role(), Role::Candidate);
    server.receive(3, vote_reply(1, true));
    assert_eq!(server.node.role(), Role::Leader);
}

#[test]
fn a_vote_of_an_earlier_term_does_not_count() {
    let mut server = TestServer::candidate(3, &[]);
    server.election_timeout();
    server.receive(2, vote_reply(1, true));
    assert_eq!((server.node.role(), server.node.current_term()), (Role::Candidate, 2));
}

#[test]
fn votes_of_an_earlier_candidacy_are_not_carried_over() {
    let mut server = TestServer::candidate(5, &[]);
    server.receive(2, vote_reply(1, true));
    server.election_timeout();
    server.receive(3, vote_reply(2, true));
    assert_eq!(server.node.role(), Role::Candidate);
}

#[test]
fn new_leader_cancels_election_timer_and_replicates_no_op() {
    let mut server = TestServer::candidate(3, &[]);
    server.receive(3, vote_reply(1, true));
    let expected = [
        "cancel election",
        "write log[1..]=[1]",
        "sync_async 1",
        "-> n2 AppendEntries@1 prev=0@0 [1] commit=0",
        "-> n3 AppendEntries@1 prev=0@0 [1] commit=0",
        "set heartbeat (Leading)",
    ];
    assert_eq!(server.effects(), expected);
}

#[test]
fn leader_sends_heartbeats_on_each_heartbeat_timeout() {
    let mut leader = TestServer::leader(3, &[]);
    for _ in 0..2 {
        leader.heartbeat_timeout();
        let recipients: Vec<String> =
            leader.sent_messages().iter().map(|message| message[..5].to_owned()).collect();
        assert_eq!(recipients, ["-> n2", "-> n3"]);
        assert_eq!(leader.effects().last().unwrap(), "set heartbeat (Leading)");
    }
}

#[test]
fn follower_votes_only_for_first_candidate_of_a_term() {
    for (earlier_vote, candidate, is_granted) in [
        (None, 2, true),
        (None, 3, true),
        (Some(2), 2, true),
        (Some(3), 3, true),
        (Some(2), 3, false),
        (Some(3), 2, false),
    ] {
        let mut server = TestServer::with_log_and_term(3, &[], 1);
        if let Some(earlier_candidate) = earlier_vote {
            server.receive(earlier_candidate, request_vote(1, 0, 0));
        }
        server.receive(candidate, request_vote(1, 0, 0));
        let expected_reply = if is_granted { "granted" } else { "refused" };
        assert_eq!(
            server.sent_messages(),
            [format!("-> n{candidate} Vote@1 {expected_reply}")],
            "after {earlier_vote:?}"
        );
    }
}

#[test]
fn a_candidate_does_not_vote_for_a_rival_of_its_term() {
    let mut server = TestServer::candidate(3, &[]);
    server.receive(2, request_vote(1, 9, 1));
    assert_eq!(server.effects(), ["-> n2 Vote@1 refused"]);
}

#[test]
fn a_leader_does_not_vote_for_a_rival_of_its_term() {
    let mut server = TestServer::leader(3, &[]);
    server.receive(2, request_vote(1, 9, 1));
    assert_eq!(server.effects(), ["-> n2 Vote@1 refused"]);
}

/// Checks the vote for each pairing of the voter's last log entry with the candidate's.
#[test]
fn vote_is_granted_iff_candidate_log_is_up_to_date() {
    let last_entries: Vec<(Term, Index)> =
        (1..=3).flat_map(|term| (1..=3).map(move |index| (term, index))).collect();
    for voter_last_entry in &last_entries {
        for candidate_last_entry in &last_entries {
            let terms = vec![voter_last_entry.0; usize::try_from(voter_last_entry.1).unwrap()];
            let mut server = TestServer::with_log_and_term(3, &terms, 4);
            server.receive(2, request_vote(5, candidate_last_entry.1, candidate_last_entry.0));
            let expected_reply = if candidate_last_entry >= voter_last_entry { "granted" } else { "refused" };
            assert_eq!(
                server.sent_messages(),
                [format!("-> n2 Vote@5 {expected_reply}")],
                "own {voter_last_entry:?}, candidate {candidate_last_entry:?}"
            );
        }
    }
}

#[test]
fn voter_with_longer_log_grants_vote_to_candidate_with_later_last_term() {
    let mut server = TestServer::with_log(3, &[1, 1, 1, 1]);
    server.receive(2, request_vote(3, 1, 2));
    assert_eq!(server.node.voted_for(), Some(node_id(2)));
}

#[test]
fn candidate_steps_down_on_append_from_leader_of_its_term() {
    let mut server = TestServer::candidate(3, &[]);
    server.receive(2, append_entries(1, (0, 0), &[], 0));
    assert_eq!((server.node.role(), server.node.current_term()), (Role::Follower, 1));
    assert_eq!(server.node.leader_hint(), Some(node_id(2)));
}

#[test]
fn candidate_that_steps_down_keeps_its_vote() {
    let mut server = TestServer::candidate(3, &[]);
    server.receive(2, append_entries(1, (0, 0), &[], 0));
    server.receive(3, request_vote(1, 9, 1));
    assert_eq!(server.sent_messages(), ["-> n3 Vote@1 refused"]);
}

#[test]
fn append_from_leader_resets_election_timer_even_on_log_mismatch() {
    let mut server = TestServer::with_log_and_term(3, &[1], 2);
    server.receive(2, append_entries(2, (5, 2), &[], 0));
    assert_eq!(server.effects()[0], "set election (HeardLeader)");
    server.receive(2, append_entries(2, (1, 1), &no_ops(&[2]), 0));
    assert_eq!(server.effects()[0], "set election (HeardLeader)");
}

#[test]
fn granting_a_vote_resets_election_timer() {
    let mut server = TestServer::with_log(3, &[]);
    server.receive(2, request_vote(1, 0, 0));
    assert_eq!(server.effects().last().unwrap(), "set election (GrantedVote)");
}

#[test]
fn refusing_a_vote_does_not_reset_election_timer() {
    let mut server = TestServer::with_log(3, &[2]);
    server.receive(2, request_vote(3, 9, 1));
    assert!(!server.effects().iter().any(|effect| effect.starts_with("set")), "{:?}", server.effects());
}

#[test]
fn append_from_stale_leader_does_not_reset_election_timer() {
    let mut server = TestServer::with_log_and_term(3, &[], 5);
    server.receive(2, append_entries(4, (0, 0), &[], 0));
    assert!(!server.effects().iter().any(|effect| effect.starts_with("set")), "{:?}", server.effects());
}

#[test]
fn leader_that_steps_down_restarts_election_timer() {
    let mut leader = TestServer::leader(3, &[]);
    leader.receive(2, request_vote(9, 0, 0));
    assert_eq!(leader.effects()[..2], ["cancel heartbeat", "set election (SteppedDown)"]);
    leader.heartbeat_timeout();
    assert!(leader.effects().is_empty(), "only a leader heartbeats");
}

#[test]
fn leader_ignores_election_timeout() {
    let mut leader = TestServer::leader(3, &[]);
    leader.election_timeout();
    assert!(leader.effects().is_empty());
    assert_eq!((leader.node.role(), leader.node.current_term()), (Role::Leader, 1));
}

#[test]
fn leader_ignores_vote_that_arrives_after_its_election() {
    let mut leader = TestServer::leader(5, &[]);
    leader.receive(5, vote_reply(1, true));
    assert!(leader.effects().is_empty());
}

#[test]
fn client_is_redirected_to_last_known_leader() {
    let mut server = TestServer::with_log(3, &[]);
    assert_eq!(server.propose("x"), Err(Refused::NotLeader { hint: None }));
    server.receive(3, append_entries(1, (0, 0), &[], 0));
    assert_eq!(server.propose("x"), Err(Refused::NotLeader { hint: Some(node_id(3)) }));
    server.election_timeout();
    assert_eq!(server.propose("x"), Err(Refused::NotLeader { hint: None }), "a candidate knows no leader");
}
