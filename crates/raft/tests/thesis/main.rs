//! Conformance tests for the extensions in Ongaro's thesis. n1 is the node under test.
#![expect(clippy::unwrap_used, reason = "a test may fail where it stands")]

#[path = "../common/mod.rs"]
mod common;

mod check_quorum;
mod flow_control;
mod members;
mod pre_vote;
mod reads;
mod transfer;
mod wiped_followers;

use common::{Command, Server, config, no_ops, vote_reply};
use whitewater_raft::{Body, Extension, Features, HardState, Message, Role, Rules, Stored, Term, Time};

/// The range of election timeouts in these tests.
const MIN_TIMEOUT: Time = 150;
const MAX_TIMEOUT: Time = 300;

fn features(configure: impl FnOnce(&mut Features)) -> Features {
    let mut features = Features::default();
    (features.election_timeout_min, features.election_timeout_max) = (MIN_TIMEOUT, MAX_TIMEOUT);
    configure(&mut features);
    features
}

/// Starts n1 of `voters` nodes as a follower, in the term of its last entry.
fn follower(voters: u8, terms: &[Term], configure: impl FnOnce(&mut Features)) -> Server {
    let hard_state = HardState { current_term: terms.last().copied().unwrap_or(0), voted_for: None };
    let stored = Stored { hard_state, entries: no_ops(terms), ..Stored::default() };
    Server::start_with(features(configure), config(1, voters), Rules::PAPER, stored)
}

/// Starts n1 and elects it with the votes of n2 and, in a five-node cluster, n3. The time is `MAX_TIMEOUT`.
fn leader(voters: u8, configure: impl FnOnce(&mut Features)) -> Server {
    let mut server = follower(voters, &[], configure);
    server.node.set_clock(MAX_TIMEOUT);
    server.timeout();
    let term = server.node.current_term();
    for voter in 2..=voters / 2 + 1 {
        if server.node.role() == Role::Follower {
            server.receive(voter, extension(term, Extension::PreVoteReply { asked_in: term, granted: true }));
        }
    }
    for voter in 2..=voters / 2 + 1 {
        server.receive(voter, vote_reply(server.node.current_term(), true));
    }
    server.finish_sync();
    assert_eq!(server.node.role(), Role::Leader);
    server
}

fn extension(term: Term, extension: Extension) -> Message<'static, Command> {
    Message { term, body: Body::Extension(extension) }
}
