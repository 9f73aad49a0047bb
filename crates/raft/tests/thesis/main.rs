//! What Ongaro's thesis says about the features that production systems add, sentence by sentence. n1 is under test.
#![expect(clippy::unwrap_used, reason = "a test may fail where it stands")]

#[path = "../common/mod.rs"]
mod common;

mod check_quorum;
mod flow;
mod members;
mod pre_vote;
mod reads;
mod transfer;
mod wiped_followers;

use common::{Command, Server, config, no_ops, vote};
use whitewater_raft::{Body, Extension, Features, HardState, Message, Role, Rules, Stored, Term, Time};

/// The election timeouts of these tests: 150 to 300.
const MIN: Time = 150;
const MAX: Time = 300;

fn features(set: impl FnOnce(&mut Features)) -> Features {
    let mut features = Features::default();
    (features.election_timeout_min, features.election_timeout_max) = (MIN, MAX);
    set(&mut features);
    features
}

/// n1 of `voters` nodes, a follower in the term of its last entry.
fn follower(voters: u8, terms: &[Term], set: impl FnOnce(&mut Features)) -> Server {
    let hard_state = HardState { current_term: terms.last().copied().unwrap_or(0), voted_for: None };
    let stored = Stored { hard_state, entries: no_ops(terms), ..Stored::default() };
    Server::start_with(features(set), config(1, voters), Rules::PAPER, stored)
}

/// n1 has just been elected by n2 and, of five nodes, n3. It is `MAX` o'clock.
fn leader(voters: u8, set: impl FnOnce(&mut Features)) -> Server {
    let mut server = follower(voters, &[], set);
    server.node.set_clock(MAX);
    server.timeout();
    let term = server.node.current_term();
    for voter in 2..=voters / 2 + 1 {
        if server.node.role() == Role::Follower {
            server.receive(voter, extension(term, Extension::PreVoteReply { asked_in: term, granted: true }));
        }
    }
    for voter in 2..=voters / 2 + 1 {
        server.receive(voter, vote(server.node.current_term(), true));
    }
    server.durable();
    assert_eq!(server.node.role(), Role::Leader);
    server
}

fn extension(term: Term, extension: Extension) -> Message<'static, Command> {
    Message { term, body: Body::Extension(extension) }
}
