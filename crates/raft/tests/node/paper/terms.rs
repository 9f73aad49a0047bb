//! Tests how a node in each role handles messages from higher and lower terms (§5.1).

use whitewater_raft::{Role, Term};

use crate::common::{
    TestServer, append_accepted, append_entries, append_rejected, no_ops, node_id, request_vote, vote_reply,
};

const NEWER_TERM: Term = 7;

fn servers_in_each_role() -> [TestServer; 3] {
    [TestServer::with_log(3, &[1]), TestServer::candidate(3, &[1]), TestServer::leader(3, &[1])]
}

#[test]
fn append_with_higher_term_converts_any_role_to_follower() {
    for mut server in servers_in_each_role() {
        server.receive(2, append_entries(NEWER_TERM, (0, 0), &[], 0));
        assert_eq!((server.node.role(), server.node.current_term()), (Role::Follower, NEWER_TERM));
        assert_eq!(server.node.leader_hint(), Some(node_id(2)));
    }
}

#[test]
fn reply_with_higher_term_converts_any_role_to_follower() {
    for reply in [
        vote_reply(NEWER_TERM, false),
        append_accepted(NEWER_TERM, 1),
        append_rejected(NEWER_TERM, 1, 1, None),
    ] {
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
        assert_eq!(server.sent_messages(), ["-> n2 Vote@7 refused"]);
    }
}

#[test]
fn stale_append_entries_is_rejected_with_current_term() {
    for mut server in servers_in_each_role() {
        let (role, term) = (server.node.role(), server.node.current_term());
        server.receive(2, append_entries(term - 1, (1, 1), &no_ops(&[1]), 2));
        assert_eq!(server.sent_messages().len(), 1);
        assert!(
            server.sent_messages()[0].starts_with(&format!("-> n2 Rejected@{term} prev=1")),
            "{:?}",
            server.sent_messages()
        );
        assert_eq!((server.node.role(), server.node.commit_index()), (role, 0));
    }
}

#[test]
fn stale_vote_request_is_refused_with_current_term() {
    let mut server = TestServer::with_log_and_term(3, &[1], 5);
    server.receive(2, request_vote(4, 9, 4));
    assert_eq!(server.effects(), ["-> n2 Vote@5 refused"]);
}

#[test]
fn replies_of_an_old_term_are_ignored() {
    let mut leader = TestServer::leader(3, &[1]);
    let term = leader.node.current_term();
    for reply in
        [append_accepted(term - 1, 2), append_rejected(term - 1, 1, 1, None), vote_reply(term - 1, true)]
    {
        leader.receive(2, reply);
        assert!(leader.effects().is_empty(), "{:?}", leader.effects());
        assert_eq!(leader.node.progress(node_id(2)).unwrap().match_index, 0);
    }
}

#[test]
fn current_term_never_decreases() {
    let mut server = TestServer::with_log_and_term(3, &[], 5);
    for message in
        [append_entries(3, (0, 0), &[], 0), request_vote(4, 1, 4), vote_reply(2, true), append_accepted(1, 1)]
    {
        server.receive(2, message);
        assert_eq!(server.node.current_term(), 5);
    }
}
