//! Leader election (§5.2) and the election restriction (§5.4.1).

use whitewater_raft::{Index, Refused, Role, Term};

use crate::common::{Server, append, n, no_ops, request_vote, vote_reply};

#[test]
fn a_server_starts_as_a_follower_and_waits_for_a_leader() {
    let server = Server::with_log(3, &[]);
    assert_eq!((server.node.role(), server.node.current_term()), (Role::Follower, 0));
    assert_eq!(server.effects(), ["set election (Started)"]);
}

#[test]
fn timed_out_follower_increments_term_self_votes_and_requests_votes() {
    let mut server = Server::with_log(5, &[1, 2]);
    server.timeout();
    assert_eq!((server.node.role(), server.node.current_term()), (Role::Candidate, 3));
    assert_eq!(server.node.voted_for(), Some(n(1)));
    let expected = [2, 3, 4, 5].map(|peer| format!("-> n{peer} RequestVote@3 last=2@2"));
    assert_eq!(server.sent(), expected);
}

#[test]
fn timed_out_candidate_starts_election_in_new_term() {
    let mut server = Server::candidate(3, &[]);
    server.receive(2, vote_reply(1, false));
    server.timeout();
    assert_eq!((server.node.role(), server.node.current_term()), (Role::Candidate, 2));
    assert_eq!(server.sent(), ["-> n2 RequestVote@2 last=0@0", "-> n3 RequestVote@2 last=0@0"]);
}

#[test]
fn a_candidate_sets_a_fresh_timer_for_each_election() {
    let mut server = Server::with_log(3, &[]);
    for _ in 0..3 {
        server.timeout();
        assert!(
            server.effects().contains(&"set election (Campaigning)".to_owned()),
            "{:?}",
            server.effects()
        );
    }
}

#[test]
fn candidate_becomes_leader_only_with_majority_of_votes() {
    for (voters, grants, expected) in [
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
        let mut server = Server::candidate(voters, &[]);
        for voter in 2..2 + grants {
            server.receive(voter, vote_reply(1, true));
        }
        assert_eq!(server.node.role(), expected, "{grants} votes of others among {voters}");
    }
}

#[test]
fn refused_votes_do_not_count_toward_majority() {
    let mut server = Server::candidate(5, &[]);
    for voter in 2..=5 {
        server.receive(voter, vote_reply(1, false));
    }
    assert_eq!(server.node.role(), Role::Candidate);
}

#[test]
fn a_vote_that_arrives_twice_counts_once() {
    let mut server = Server::candidate(5, &[]);
    server.receive(2, vote_reply(1, true));
    server.receive(2, vote_reply(1, true));
    assert_eq!(server.node.role(), Role::Candidate);
    server.receive(3, vote_reply(1, true));
    assert_eq!(server.node.role(), Role::Leader);
}

#[test]
fn a_vote_of_an_earlier_term_does_not_count() {
    let mut server = Server::candidate(3, &[]);
    server.timeout();
    server.receive(2, vote_reply(1, true));
    assert_eq!((server.node.role(), server.node.current_term()), (Role::Candidate, 2));
}

#[test]
fn votes_of_an_earlier_candidacy_are_not_carried_over() {
    let mut server = Server::candidate(5, &[]);
    server.receive(2, vote_reply(1, true));
    server.timeout();
    server.receive(3, vote_reply(2, true));
    assert_eq!(server.node.role(), Role::Candidate);
}

#[test]
fn new_leader_cancels_election_timer_and_replicates_no_op() {
    let mut server = Server::candidate(3, &[]);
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
    let mut leader = Server::leader(3, &[]);
    for _ in 0..2 {
        leader.heartbeat();
        let recipients: Vec<String> = leader.sent().iter().map(|sent| sent[..5].to_owned()).collect();
        assert_eq!(recipients, ["-> n2", "-> n3"]);
        assert_eq!(leader.effects().last().unwrap(), "set heartbeat (Leading)");
    }
}

#[test]
fn follower_votes_only_for_first_candidate_of_a_term() {
    for (earlier_vote, candidate, granted) in [
        (None, 2, true),
        (None, 3, true),
        (Some(2), 2, true),
        (Some(3), 3, true),
        (Some(2), 3, false),
        (Some(3), 2, false),
    ] {
        let mut server = Server::at_term(3, &[], 1);
        if let Some(earlier) = earlier_vote {
            server.receive(earlier, request_vote(1, 0, 0));
        }
        server.receive(candidate, request_vote(1, 0, 0));
        let answer = if granted { "granted" } else { "refused" };
        assert_eq!(server.sent(), [format!("-> n{candidate} Vote@1 {answer}")], "after {earlier_vote:?}");
    }
}

#[test]
fn a_candidate_does_not_vote_for_a_rival_of_its_term() {
    let mut server = Server::candidate(3, &[]);
    server.receive(2, request_vote(1, 9, 1));
    assert_eq!(server.effects(), ["-> n2 Vote@1 refused"]);
}

#[test]
fn a_leader_does_not_vote_for_a_rival_of_its_term() {
    let mut server = Server::leader(3, &[]);
    server.receive(2, request_vote(1, 9, 1));
    assert_eq!(server.effects(), ["-> n2 Vote@1 refused"]);
}

/// Tries all pairs of last entries, as (term, index), for the voter's and the candidate's logs.
#[test]
fn vote_is_granted_iff_candidate_log_is_up_to_date() {
    let last_entries: Vec<(Term, Index)> =
        (1..=3).flat_map(|term| (1..=3).map(move |index| (term, index))).collect();
    for voter_last in &last_entries {
        for candidate_last in &last_entries {
            let terms = vec![voter_last.0; usize::try_from(voter_last.1).unwrap()];
            let mut server = Server::at_term(3, &terms, 4);
            server.receive(2, request_vote(5, candidate_last.1, candidate_last.0));
            let answer = if candidate_last >= voter_last { "granted" } else { "refused" };
            assert_eq!(
                server.sent(),
                [format!("-> n2 Vote@5 {answer}")],
                "own {voter_last:?}, candidate {candidate_last:?}"
            );
        }
    }
}

#[test]
fn a_log_with_a_later_term_beats_a_longer_one() {
    let mut server = Server::with_log(3, &[1, 1, 1, 1]);
    server.receive(2, request_vote(3, 1, 2));
    assert_eq!(server.node.voted_for(), Some(n(2)));
}

#[test]
fn candidate_steps_down_on_append_from_leader_of_its_term() {
    let mut server = Server::candidate(3, &[]);
    server.receive(2, append(1, (0, 0), &[], 0));
    assert_eq!((server.node.role(), server.node.current_term()), (Role::Follower, 1));
    assert_eq!(server.node.leader_hint(), Some(n(2)));
}

#[test]
fn candidate_that_steps_down_keeps_its_vote() {
    let mut server = Server::candidate(3, &[]);
    server.receive(2, append(1, (0, 0), &[], 0));
    server.receive(3, request_vote(1, 9, 1));
    assert_eq!(server.sent(), ["-> n3 Vote@1 refused"]);
}

#[test]
fn append_from_leader_resets_election_timer_even_on_log_mismatch() {
    let mut server = Server::at_term(3, &[1], 2);
    server.receive(2, append(2, (5, 2), &[], 0));
    assert_eq!(server.effects()[0], "set election (HeardLeader)");
    server.receive(2, append(2, (1, 1), &no_ops(&[2]), 0));
    assert_eq!(server.effects()[0], "set election (HeardLeader)");
}

#[test]
fn granting_a_vote_resets_election_timer() {
    let mut server = Server::with_log(3, &[]);
    server.receive(2, request_vote(1, 0, 0));
    assert_eq!(server.effects().last().unwrap(), "set election (GrantedVote)");
}

#[test]
fn refusing_a_vote_does_not_reset_election_timer() {
    let mut server = Server::with_log(3, &[2]);
    server.receive(2, request_vote(3, 9, 1));
    assert!(!server.effects().iter().any(|effect| effect.starts_with("set")), "{:?}", server.effects());
}

#[test]
fn append_from_stale_leader_does_not_reset_election_timer() {
    let mut server = Server::at_term(3, &[], 5);
    server.receive(2, append(4, (0, 0), &[], 0));
    assert!(!server.effects().iter().any(|effect| effect.starts_with("set")), "{:?}", server.effects());
}

#[test]
fn leader_that_steps_down_restarts_election_timer() {
    let mut leader = Server::leader(3, &[]);
    leader.receive(2, request_vote(9, 0, 0));
    assert_eq!(leader.effects()[..2], ["cancel heartbeat", "set election (SteppedDown)"]);
    leader.heartbeat();
    assert!(leader.effects().is_empty(), "only a leader heartbeats");
}

#[test]
fn leader_ignores_election_timeout() {
    let mut leader = Server::leader(3, &[]);
    leader.timeout();
    assert!(leader.effects().is_empty());
    assert_eq!((leader.node.role(), leader.node.current_term()), (Role::Leader, 1));
}

#[test]
fn a_late_vote_changes_nothing_for_a_leader() {
    let mut leader = Server::leader(5, &[]);
    leader.receive(5, vote_reply(1, true));
    assert!(leader.effects().is_empty());
}

#[test]
fn client_is_redirected_to_last_known_leader() {
    let mut server = Server::with_log(3, &[]);
    assert_eq!(server.request("x"), Err(Refused::NotLeader { hint: None }));
    server.receive(3, append(1, (0, 0), &[], 0));
    assert_eq!(server.request("x"), Err(Refused::NotLeader { hint: Some(n(3)) }));
    server.timeout();
    assert_eq!(server.request("x"), Err(Refused::NotLeader { hint: None }), "a candidate knows no leader");
}
