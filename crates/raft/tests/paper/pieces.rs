//! Figure 13: a snapshot that is too large for one message comes in pieces.

use whitewater_raft::{
    Body, Config, Extension, HardState, Message, Mode, Role, Rules, Snapshot, Stored, Term,
};

use crate::common::{Command, Server, accepted, config, n, no_ops, rejected, snapshot, vote};

fn piece(term: Term, snapshot: Snapshot, piece: u32) -> Message<'static, Command> {
    Message { term, body: Body::Extension(Extension::Piece { snapshot, piece, pieces: 3 }) }
}

fn reply(last_index: u64, arrived: u32) -> Message<'static, Command> {
    Message { term: 2, body: Body::Extension(Extension::PieceReply { last_index, arrived }) }
}

/// n1 of three in term 2, with one no-op of term 1.
fn follower() -> Server {
    let hard_state = HardState { current_term: 2, voted_for: None };
    let stored = Stored { hard_state, entries: no_ops(&[1]), ..Stored::default() };
    let mut server = Server::start(config(1, 3), Rules::PAPER, stored);
    server.out.pieces = 3;
    server
}

/// What n1 answers to these pieces of snapshots, the last index and the number of each.
fn answers(server: &mut Server, pieces: &[(u64, u32)]) -> Vec<String> {
    let mut answers = Vec::new();
    for (last_index, number) in pieces {
        server.receive(2, piece(2, snapshot(*last_index, 1, 11), *number));
        answers.push(server.sent().join(" ").replace("-> n2 ", ""));
    }
    answers
}

fn arrived(last_index: u64, arrived: u32) -> String {
    format!("PieceReply {{ last_index: {last_index}, arrived: {arrived} }}@2")
}

/// n1 leads three nodes in term 2. Its log begins after a snapshot of its first two entries, which n2 holds.
fn leader() -> Server {
    let hard_state = HardState { current_term: 1, voted_for: None };
    let stored = Stored { hard_state, entries: no_ops(&[1]), ..Stored::default() };
    let mut leader = Server::start(Config { snapshot_every: 2, ..config(1, 3) }, Rules::PAPER, stored);
    leader.out.pieces = 3;
    leader.timeout();
    leader.receive(2, vote(2, true));
    leader.durable();
    leader.receive(2, accepted(2, 2));
    assert_eq!((leader.node.role(), leader.node.log().snapshot().last_index), (Role::Leader, 2));
    leader
}

/// The piece that n1 has sent to n3, or what else.
fn sent_to_n3(leader: &Server) -> Vec<String> {
    let mut sent = leader.sent();
    sent.retain(|line| line.starts_with("-> n3"));
    let number =
        |line: String| line.split_once("piece: ").map_or(line.clone(), |(_, rest)| rest[..1].to_owned());
    sent.into_iter().map(number).collect()
}

#[test]
fn a_follower_changes_nothing_until_it_has_all_pieces() {
    let mut n1 = follower();
    assert_eq!(answers(&mut n1, &[(5, 0), (5, 1)]), [arrived(5, 1), arrived(5, 2)]);
    assert_eq!((n1.terms(), n1.node.log().snapshot().last_index), (vec![1], 0));
    assert_eq!(n1.did().len(), 2, "the timer and the answer: {:?}", n1.did());
    assert_eq!(answers(&mut n1, &[(5, 2)]), ["Accepted@2 match=5"]);
    assert_eq!((n1.terms(), n1.node.log().snapshot().last_index), (vec![], 5));
}

#[test]
fn a_piece_that_comes_twice_or_too_early_is_not_kept() {
    let answers = answers(&mut follower(), &[(5, 1), (5, 0), (5, 0), (5, 2), (5, 1), (5, 0), (5, 2), (5, 2)]);
    let expected = [0, 1, 1, 1, 2, 2].map(|count| arrived(5, count));
    assert_eq!(answers[..6], expected);
    assert_eq!(answers[6..], ["Accepted@2 match=5", "Accepted@2 match=5"]);
}

#[test]
fn pieces_of_another_snapshot_begin_anew() {
    let answers = answers(&mut follower(), &[(5, 0), (5, 1), (7, 2), (7, 0), (5, 2), (7, 1), (7, 2)]);
    let expected = [(5, 1), (5, 2), (7, 0), (7, 1), (5, 0), (7, 2)].map(|(last, count)| arrived(last, count));
    assert_eq!(answers[..6], expected);
    assert_eq!(answers[6], "Accepted@2 match=7");
}

#[test]
fn a_piece_of_an_old_term_is_rejected() {
    let mut n1 = follower();
    n1.receive(2, piece(1, snapshot(5, 1, 11), 0));
    assert_eq!(n1.sent(), ["-> n2 Rejected@2 prev=5 conflict=2@-"]);
    assert_eq!(answers(&mut n1, &[(5, 1)]), [arrived(5, 0)]);
}

#[test]
fn a_leader_sends_the_next_piece_when_one_has_arrived_and_repeats_it_with_the_heartbeat() {
    let mut n1 = leader();
    n1.receive(3, rejected(2, 1, 1, None));
    assert_eq!(sent_to_n3(&n1), ["0"]);
    n1.heartbeat();
    assert_eq!(sent_to_n3(&n1), ["0"]);
    n1.receive(3, reply(2, 1));
    assert_eq!(sent_to_n3(&n1), ["1"]);
    n1.receive(3, reply(2, 1));
    assert_eq!(sent_to_n3(&n1), [""; 0], "the same answer again");
    n1.request("x").unwrap();
    assert_eq!(sent_to_n3(&n1), [""; 0], "entries wait for the snapshot");
    n1.receive(3, reply(2, 2));
    assert_eq!(sent_to_n3(&n1), ["2"]);
    n1.receive(3, accepted(2, 2));
    assert_eq!(n1.node.progress(n(3)).unwrap().mode, Mode::Replicate);
    assert_eq!(sent_to_n3(&n1), ["-> n3 AppendEntries@2 prev=2@2 [2:x] commit=2"]);
}

#[test]
fn a_leader_starts_again_with_a_follower_that_has_lost_the_beginning() {
    let mut n1 = leader();
    n1.receive(3, rejected(2, 1, 1, None));
    n1.receive(3, reply(2, 2));
    assert_eq!(sent_to_n3(&n1), ["2"]);
    n1.receive(3, reply(2, 0));
    assert_eq!(sent_to_n3(&n1), [""; 0], "it may be an old answer");
    n1.heartbeat();
    assert_eq!(sent_to_n3(&n1), ["0"]);
}

#[test]
fn a_leader_finishes_what_it_has_begun_although_it_has_a_newer_snapshot() {
    let mut n1 = leader();
    n1.receive(3, rejected(2, 1, 1, None));
    n1.receive(3, reply(2, 1));
    commit(&mut n1, 2);
    n1.compact();
    assert_eq!(n1.node.log().snapshot().last_index, 4);
    n1.receive(3, reply(2, 2));
    assert_eq!(sent_to_n3(&n1), ["2"]);
    n1.receive(3, accepted(2, 2));
    n1.heartbeat();
    assert_eq!(sent_to_n3(&n1), ["0"], "the newer one");
    n1.receive(3, reply(2, 1));
    assert_eq!(sent_to_n3(&n1), [""; 0], "an answer about the old one");
    n1.receive(3, reply(4, 1));
    assert_eq!(sent_to_n3(&n1), ["1"]);
}

/// Commits more entries with n2. Returns the last index of the leader's snapshot afterwards.
fn commit(leader: &mut Server, entries: u32) -> u64 {
    for _ in 0..entries {
        let index = leader.request("x").unwrap();
        leader.durable();
        leader.receive(2, accepted(2, index));
    }
    leader.node.log().snapshot().last_index
}

/// A leader whose first chunk n3 has acknowledged.
fn sending() -> Server {
    let mut n1 = leader();
    n1.receive(3, rejected(2, 1, 1, None));
    n1.receive(3, reply(2, 1));
    n1
}

#[test]
fn a_reply_about_a_replaced_snapshot_stops_the_leader_from_replacing_the_next() {
    let mut n1 = leader();
    n1.receive(3, rejected(2, 1, 1, None));
    assert_eq!(commit(&mut n1, 2), 4, "n3 may be down");
    n1.heartbeat();
    n1.receive(3, reply(2, 1));
    commit(&mut n1, 2);
    n1.compact();
    n1.heartbeat();
    n1.receive(3, reply(4, 1));
    assert_eq!(sent_to_n3(&n1), ["1"]);
}

#[test]
fn compaction_waits_until_the_receiver_has_caught_up() {
    let mut n1 = sending();
    assert_eq!(commit(&mut n1, 4), 2);
    n1.receive(3, accepted(2, 2));
    assert_eq!(commit(&mut n1, 2), 2);
    n1.receive(3, accepted(2, 6));
    assert_eq!(commit(&mut n1, 0), 2);
    n1.receive(3, accepted(2, 8));
    assert_eq!(commit(&mut n1, 0), 8);
}

#[test]
fn compaction_does_not_wait_for_a_receiver_that_is_silent_or_too_slow() {
    let mut n1 = sending();
    (0..9).for_each(|_| n1.heartbeat());
    assert_eq!(commit(&mut n1, 2), 2);
    n1.heartbeat();
    assert_eq!(commit(&mut n1, 1), 4);

    let mut n1 = sending();
    commit(&mut n1, 2);
    n1.receive(3, accepted(2, 2));
    assert_eq!(commit(&mut n1, 2), 2);
    n1.receive(3, accepted(2, 4));
    assert_eq!(commit(&mut n1, 0), 6);
}

#[test]
fn a_late_reply_does_not_restart_an_installed_snapshot() {
    let mut n1 = sending();
    commit(&mut n1, 1);
    n1.receive(3, accepted(2, 2));
    n1.receive(3, reply(2, 2));
    assert_eq!(sent_to_n3(&n1), [""; 0]);
}
