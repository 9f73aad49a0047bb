//! §5.1: terms are a logical clock.

use whitewater_raft::{Role, Term};

use crate::common::{Server, accepted, append, n, no_ops, rejected, request_vote, vote_reply};

const NEWER_TERM: Term = 7;

fn servers_in_each_role() -> [Server; 3] {
    [Server::with_log(3, &[1]), Server::candidate(3, &[1]), Server::leader(3, &[1])]
}

#[test]
fn append_with_higher_term_converts_any_role_to_follower() {
    for mut server in servers_in_each_role() {
        server.receive(2, append(NEWER_TERM, (0, 0), &[], 0));
        assert_eq!((server.node.role(), server.node.current_term()), (Role::Follower, NEWER_TERM));
        assert_eq!(server.node.leader_hint(), Some(n(2)));
    }
}

#[test]
fn reply_with_higher_term_converts_any_role_to_follower() {
    for reply in [vote_reply(NEWER_TERM, false), accepted(NEWER_TERM, 1), rejected(NEWER_TERM, 1, 1, None)] {
        for mut server in servers_in_each_role() {
            server.receive(2, reply);
            assert_eq!((server.node.role(), server.node.current_term()), (Role::Follower, NEWER_TERM));
            assert_eq!(server.node.voted_for(), None, "the vote of an old term binds nobody in a new one");
            assert_eq!(server.node.leader_hint(), None);
        }
    }
}

#[test]
fn refused_vote_request_with_higher_term_converts_to_follower() {
    for mut server in servers_in_each_role() {
        server.receive(2, request_vote(NEWER_TERM, 0, 0));
        assert_eq!((server.node.role(), server.node.current_term()), (Role::Follower, NEWER_TERM));
        assert_eq!(server.sent(), ["-> n2 Vote@7 refused"]);
    }
}

#[test]
fn stale_append_entries_is_rejected_with_current_term() {
    for mut server in servers_in_each_role() {
        let (role, term) = (server.node.role(), server.node.current_term());
        server.receive(2, append(term - 1, (1, 1), &no_ops(&[1]), 2));
        assert_eq!(server.sent().len(), 1);
        assert!(
            server.sent()[0].starts_with(&format!("-> n2 Rejected@{term} prev=1")),
            "{:?}",
            server.sent()
        );
        assert_eq!((server.node.role(), server.node.commit_index()), (role, 0));
    }
}

#[test]
fn stale_vote_request_is_refused_with_current_term() {
    let mut server = Server::at_term(3, &[1], 5);
    server.receive(2, request_vote(4, 9, 4));
    assert_eq!(server.effects(), ["-> n2 Vote@5 refused"]);
}

#[test]
fn replies_of_an_old_term_are_ignored() {
    let mut leader = Server::leader(3, &[1]);
    let term = leader.node.current_term();
    for reply in [accepted(term - 1, 2), rejected(term - 1, 1, 1, None), vote_reply(term - 1, true)] {
        leader.receive(2, reply);
        assert!(leader.effects().is_empty(), "{:?}", leader.effects());
        assert_eq!(leader.node.progress(n(2)).unwrap().match_index, 0);
    }
}

#[test]
fn current_term_never_decreases() {
    let mut server = Server::at_term(3, &[], 5);
    for message in [append(3, (0, 0), &[], 0), request_vote(4, 1, 4), vote_reply(2, true), accepted(1, 1)] {
        server.receive(2, message);
        assert_eq!(server.node.current_term(), 5);
    }
}
