//! Conformance tests for the extensions in Ongaro's thesis. n1 is the node under test.

mod check_quorum;
mod flow_control;
mod members;
mod pre_vote;
mod reads;
mod transfer;
mod wiped_followers;

use crate::common::{Command, TestServer, config, no_ops, vote_reply};
use whitewater_raft::{Body, Extension, Features, HardState, Message, Role, Rules, Stored, Term, Time};

/// The lower bound of the randomised election timeout in these tests.
const MIN_ELECTION_TIMEOUT: Time = 150;
const MAX_ELECTION_TIMEOUT: Time = 300;

fn build_features(configure: impl FnOnce(&mut Features)) -> Features {
    let mut features = Features::default();
    (features.election_timeout_min, features.election_timeout_max) =
        (MIN_ELECTION_TIMEOUT, MAX_ELECTION_TIMEOUT);
    configure(&mut features);
    features
}

/// Starts n1 as a follower in a cluster of `voter_count` nodes. Its log has one no-op per element of
/// `terms`, and its current term is the last of those terms.
fn start_follower(voter_count: u8, terms: &[Term], configure: impl FnOnce(&mut Features)) -> TestServer {
    let hard_state = HardState { current_term: terms.last().copied().unwrap_or(0), voted_for: None };
    let stored_state = Stored { hard_state, entries: no_ops(terms), ..Stored::default() };
    TestServer::start_with_features(
        build_features(configure),
        config(1, voter_count),
        Rules::PAPER,
        stored_state,
    )
}

/// Starts n1 and elects it with a bare majority of `voter_count` nodes. The node's clock is left at
/// `MAX_ELECTION_TIMEOUT`.
fn start_leader(voter_count: u8, configure: impl FnOnce(&mut Features)) -> TestServer {
    let mut server = start_follower(voter_count, &[], configure);
    server.node.set_clock(MAX_ELECTION_TIMEOUT);
    server.election_timeout();
    let term = server.node.current_term();
    for voter in 2..=voter_count / 2 + 1 {
        if server.node.role() == Role::Follower {
            server.receive(
                voter,
                extension_message(term, Extension::PreVoteReply { asked_in: term, granted: true }),
            );
        }
    }
    for voter in 2..=voter_count / 2 + 1 {
        server.receive(voter, vote_reply(server.node.current_term(), true));
    }
    server.finish_sync();
    assert_eq!(server.node.role(), Role::Leader);
    server
}

fn extension_message(term: Term, extension: Extension) -> Message<'static, Command> {
    Message { term, body: Body::Extension(extension) }
}
