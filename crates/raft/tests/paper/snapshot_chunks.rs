//! Figure 13: a snapshot that is too large for one message is sent in chunks.

use whitewater_raft::{
    Body, Config, Extension, HardState, Message, Mode, Role, Rules, Snapshot, Stored, Term,
};

use crate::common::{Command, Server, accepted, config, n, no_ops, rejected, snapshot, vote_reply};

fn chunk(term: Term, snapshot: Snapshot, chunk: u32) -> Message<'static, Command> {
    Message { term, body: Body::Extension(Extension::Piece { snapshot, piece: chunk, pieces: 3 }) }
}

fn chunk_reply(last_index: u64, received: u32) -> Message<'static, Command> {
    Message { term: 2, body: Body::Extension(Extension::PieceReply { last_index, arrived: received }) }
}

/// Starts n1 as a follower of a three-node cluster in term 2, with one no-op of term 1.
fn follower() -> Server {
    let hard_state = HardState { current_term: 2, voted_for: None };
    let stored = Stored { hard_state, entries: no_ops(&[1]), ..Stored::default() };
    let mut server = Server::start(config(1, 3), Rules::PAPER, stored);
    server.sink.chunks = 3;
    server
}

/// Delivers chunks, each given as (snapshot's last index, chunk number), and returns the replies.
fn deliver_chunks(server: &mut Server, chunks: &[(u64, u32)]) -> Vec<String> {
    let mut replies = Vec::new();
    for (last_index, number) in chunks {
        server.receive(2, chunk(2, snapshot(*last_index, 1, 11), *number));
        replies.push(server.sent().join(" ").replace("-> n2 ", ""));
    }
    replies
}

fn expected_reply(last_index: u64, expected_reply: u32) -> String {
    format!("PieceReply {{ last_index: {last_index}, arrived: {expected_reply} }}@2")
}

/// Starts n1 as leader of three nodes in term 2, with its first two entries compacted into a
/// snapshot. n2 has both entries.
fn leader() -> Server {
    let hard_state = HardState { current_term: 1, voted_for: None };
    let stored = Stored { hard_state, entries: no_ops(&[1]), ..Stored::default() };
    let mut leader = Server::start(Config { snapshot_every: 2, ..config(1, 3) }, Rules::PAPER, stored);
    leader.sink.chunks = 3;
    leader.timeout();
    leader.receive(2, vote_reply(2, true));
    leader.finish_sync();
    leader.receive(2, accepted(2, 2));
    assert_eq!((leader.node.role(), leader.node.log().snapshot().last_index), (Role::Leader, 2));
    leader
}

/// The messages last sent to n3. A snapshot chunk is shown as only its number.
fn sent_to_n3(leader: &Server) -> Vec<String> {
    let mut sent = leader.sent();
    sent.retain(|line| line.starts_with("-> n3"));
    let chunk_number =
        |line: String| line.split_once("piece: ").map_or(line.clone(), |(_, rest)| rest[..1].to_owned());
    sent.into_iter().map(chunk_number).collect()
}

#[test]
fn follower_installs_snapshot_only_after_last_chunk() {
    let mut n1 = follower();
    assert_eq!(deliver_chunks(&mut n1, &[(5, 0), (5, 1)]), [expected_reply(5, 1), expected_reply(5, 2)]);
    assert_eq!((n1.log_terms(), n1.node.log().snapshot().last_index), (vec![1], 0));
    assert_eq!(n1.effects().len(), 2, "the timer and the answer: {:?}", n1.effects());
    assert_eq!(deliver_chunks(&mut n1, &[(5, 2)]), ["Accepted@2 match=5"]);
    assert_eq!((n1.log_terms(), n1.node.log().snapshot().last_index), (vec![], 5));
}

#[test]
fn duplicate_or_out_of_order_chunk_is_discarded() {
    let replies =
        deliver_chunks(&mut follower(), &[(5, 1), (5, 0), (5, 0), (5, 2), (5, 1), (5, 0), (5, 2), (5, 2)]);
    let expected = [0, 1, 1, 1, 2, 2].map(|count| expected_reply(5, count));
    assert_eq!(replies[..6], expected);
    assert_eq!(replies[6..], ["Accepted@2 match=5", "Accepted@2 match=5"]);
}

#[test]
fn first_chunk_of_another_snapshot_restarts_the_transfer() {
    let replies = deliver_chunks(&mut follower(), &[(5, 0), (5, 1), (7, 2), (7, 0), (5, 2), (7, 1), (7, 2)]);
    let expected =
        [(5, 1), (5, 2), (7, 0), (7, 1), (5, 0), (7, 2)].map(|(last, count)| expected_reply(last, count));
    assert_eq!(replies[..6], expected);
    assert_eq!(replies[6], "Accepted@2 match=7");
}

#[test]
fn chunk_from_stale_term_is_rejected() {
    let mut n1 = follower();
    n1.receive(2, chunk(1, snapshot(5, 1, 11), 0));
    assert_eq!(n1.sent(), ["-> n2 Rejected@2 prev=5 conflict=2@-"]);
    assert_eq!(deliver_chunks(&mut n1, &[(5, 1)]), [expected_reply(5, 0)]);
}

#[test]
fn leader_sends_next_chunk_on_ack_and_resends_on_heartbeat() {
    let mut n1 = leader();
    n1.receive(3, rejected(2, 1, 1, None));
    assert_eq!(sent_to_n3(&n1), ["0"]);
    n1.heartbeat();
    assert_eq!(sent_to_n3(&n1), ["0"]);
    n1.receive(3, chunk_reply(2, 1));
    assert_eq!(sent_to_n3(&n1), ["1"]);
    n1.receive(3, chunk_reply(2, 1));
    assert_eq!(sent_to_n3(&n1), [""; 0], "the same answer again");
    n1.request("x").unwrap();
    assert_eq!(sent_to_n3(&n1), [""; 0], "entries wait for the snapshot");
    n1.receive(3, chunk_reply(2, 2));
    assert_eq!(sent_to_n3(&n1), ["2"]);
    n1.receive(3, accepted(2, 2));
    assert_eq!(n1.node.progress(n(3)).unwrap().mode, Mode::Replicate);
    assert_eq!(sent_to_n3(&n1), ["-> n3 AppendEntries@2 prev=2@2 [2:x] commit=2"]);
}

#[test]
fn leader_restarts_snapshot_if_follower_lost_earlier_chunks() {
    let mut n1 = leader();
    n1.receive(3, rejected(2, 1, 1, None));
    n1.receive(3, chunk_reply(2, 2));
    assert_eq!(sent_to_n3(&n1), ["2"]);
    n1.receive(3, chunk_reply(2, 0));
    assert_eq!(sent_to_n3(&n1), [""; 0], "it may be an old answer");
    n1.heartbeat();
    assert_eq!(sent_to_n3(&n1), ["0"]);
}

#[test]
fn leader_finishes_sending_old_snapshot_before_newer_one() {
    let mut n1 = leader();
    n1.receive(3, rejected(2, 1, 1, None));
    n1.receive(3, chunk_reply(2, 1));
    commit_entries(&mut n1, 2);
    n1.compact();
    assert_eq!(n1.node.log().snapshot().last_index, 4);
    n1.receive(3, chunk_reply(2, 2));
    assert_eq!(sent_to_n3(&n1), ["2"]);
    n1.receive(3, accepted(2, 2));
    n1.heartbeat();
    assert_eq!(sent_to_n3(&n1), ["0"], "the newer one");
    n1.receive(3, chunk_reply(2, 1));
    assert_eq!(sent_to_n3(&n1), [""; 0], "an answer about the old one");
    n1.receive(3, chunk_reply(4, 1));
    assert_eq!(sent_to_n3(&n1), ["1"]);
}

/// Commits more entries with n2. Returns the last index of the leader's snapshot afterwards.
fn commit_entries(leader: &mut Server, count: u32) -> u64 {
    for _ in 0..count {
        let index = leader.request("x").unwrap();
        leader.finish_sync();
        leader.receive(2, accepted(2, index));
    }
    leader.node.log().snapshot().last_index
}

/// A leader whose first chunk n3 has acknowledged.
fn leader_sending_snapshot() -> Server {
    let mut n1 = leader();
    n1.receive(3, rejected(2, 1, 1, None));
    n1.receive(3, chunk_reply(2, 1));
    n1
}

#[test]
fn ack_for_superseded_snapshot_keeps_next_transfer_from_restarting() {
    let mut n1 = leader();
    n1.receive(3, rejected(2, 1, 1, None));
    assert_eq!(commit_entries(&mut n1, 2), 4, "n3 may be down");
    n1.heartbeat();
    n1.receive(3, chunk_reply(2, 1));
    commit_entries(&mut n1, 2);
    n1.compact();
    n1.heartbeat();
    n1.receive(3, chunk_reply(4, 1));
    assert_eq!(sent_to_n3(&n1), ["1"]);
}

#[test]
fn compaction_waits_until_the_receiver_has_caught_up() {
    let mut n1 = leader_sending_snapshot();
    assert_eq!(commit_entries(&mut n1, 4), 2);
    n1.receive(3, accepted(2, 2));
    assert_eq!(commit_entries(&mut n1, 2), 2);
    n1.receive(3, accepted(2, 6));
    assert_eq!(commit_entries(&mut n1, 0), 2);
    n1.receive(3, accepted(2, 8));
    assert_eq!(commit_entries(&mut n1, 0), 8);
}

#[test]
fn compaction_does_not_wait_for_a_receiver_that_is_silent_or_too_slow() {
    let mut n1 = leader_sending_snapshot();
    (0..9).for_each(|_| n1.heartbeat());
    assert_eq!(commit_entries(&mut n1, 2), 2);
    n1.heartbeat();
    assert_eq!(commit_entries(&mut n1, 1), 4);

    let mut n1 = leader_sending_snapshot();
    commit_entries(&mut n1, 2);
    n1.receive(3, accepted(2, 2));
    assert_eq!(commit_entries(&mut n1, 2), 2);
    n1.receive(3, accepted(2, 4));
    assert_eq!(commit_entries(&mut n1, 0), 6);
}

#[test]
fn a_late_reply_does_not_restart_an_installed_snapshot() {
    let mut n1 = leader_sending_snapshot();
    commit_entries(&mut n1, 1);
    n1.receive(3, accepted(2, 2));
    n1.receive(3, chunk_reply(2, 2));
    assert_eq!(sent_to_n3(&n1), [""; 0]);
}
