//! Tests sending a snapshot in chunks when it is too large for one message (figure 13).

use whitewater_raft::{
    Body, Config, Extension, HardState, Message, Mode, Role, Rules, Snapshot, Stored, Term,
};

use crate::common::{
    Command, TestServer, append_accepted, append_rejected, config, no_ops, node_id, snapshot, vote_reply,
};

fn chunk_message(term: Term, snapshot: Snapshot, chunk_number: u32) -> Message<'static, Command> {
    Message { term, body: Body::Extension(Extension::Piece { snapshot, piece: chunk_number, pieces: 3 }) }
}

fn chunk_reply(last_index: u64, received_count: u32) -> Message<'static, Command> {
    Message { term: 2, body: Body::Extension(Extension::PieceReply { last_index, arrived: received_count }) }
}

/// Starts n1 as a follower of a three-node cluster in term 2, with one no-op of term 1.
fn start_follower() -> TestServer {
    let hard_state = HardState { current_term: 2, voted_for: None };
    let stored_state = Stored { hard_state, entries: no_ops(&[1]), ..Stored::default() };
    let mut server = TestServer::start(config(1, 3), Rules::PAPER, stored_state);
    server.sink.chunks_per_snapshot = 3;
    server
}

/// Delivers chunks, each given as (snapshot's last index, chunk number), and returns the replies.
fn deliver_chunks(server: &mut TestServer, chunks: &[(u64, u32)]) -> Vec<String> {
    let mut replies = Vec::new();
    for (last_index, chunk_number) in chunks {
        server.receive(2, chunk_message(2, snapshot(*last_index, 1, 11), *chunk_number));
        replies.push(server.sent_messages().join(" ").replace("-> n2 ", ""));
    }
    replies
}

fn chunk_reply_text(last_index: u64, received_count: u32) -> String {
    format!("PieceReply {{ last_index: {last_index}, arrived: {received_count} }}@2")
}

/// Starts n1 as leader of three nodes in term 2, with its first two entries compacted into a
/// snapshot. n2 has both entries.
fn start_leader() -> TestServer {
    let hard_state = HardState { current_term: 1, voted_for: None };
    let stored_state = Stored { hard_state, entries: no_ops(&[1]), ..Stored::default() };
    let mut leader =
        TestServer::start(Config { snapshot_every: 2, ..config(1, 3) }, Rules::PAPER, stored_state);
    leader.sink.chunks_per_snapshot = 3;
    leader.election_timeout();
    leader.receive(2, vote_reply(2, true));
    leader.finish_sync();
    leader.receive(2, append_accepted(2, 2));
    assert_eq!((leader.node.role(), leader.node.log().snapshot().last_index), (Role::Leader, 2));
    leader
}

/// The messages that the leader has just sent to n3. Each snapshot chunk appears as its chunk
/// number.
fn sent_to_n3(leader: &TestServer) -> Vec<String> {
    let mut messages = leader.sent_messages();
    messages.retain(|line| line.starts_with("-> n3"));
    let to_chunk_number = |line: String| {
        line.split_once("piece: ").map_or(line.clone(), |(_, chunk_text)| chunk_text[..1].to_owned())
    };
    messages.into_iter().map(to_chunk_number).collect()
}

#[test]
fn follower_installs_snapshot_only_after_last_chunk() {
    let mut n1 = start_follower();
    assert_eq!(deliver_chunks(&mut n1, &[(5, 0), (5, 1)]), [chunk_reply_text(5, 1), chunk_reply_text(5, 2)]);
    assert_eq!((n1.log_terms(), n1.node.log().snapshot().last_index), (vec![1], 0));
    assert_eq!(n1.effects().len(), 2, "the timer and the answer: {:?}", n1.effects());
    assert_eq!(deliver_chunks(&mut n1, &[(5, 2)]), ["Accepted@2 match=5"]);
    assert_eq!((n1.log_terms(), n1.node.log().snapshot().last_index), (vec![], 5));
}

#[test]
fn duplicate_or_out_of_order_chunk_is_discarded() {
    let replies = deliver_chunks(
        &mut start_follower(),
        &[(5, 1), (5, 0), (5, 0), (5, 2), (5, 1), (5, 0), (5, 2), (5, 2)],
    );
    let expected = [0, 1, 1, 1, 2, 2].map(|received_count| chunk_reply_text(5, received_count));
    assert_eq!(replies[..6], expected);
    assert_eq!(replies[6..], ["Accepted@2 match=5", "Accepted@2 match=5"]);
}

#[test]
fn first_chunk_of_another_snapshot_restarts_the_transfer() {
    let replies =
        deliver_chunks(&mut start_follower(), &[(5, 0), (5, 1), (7, 2), (7, 0), (5, 2), (7, 1), (7, 2)]);
    let expected = [(5, 1), (5, 2), (7, 0), (7, 1), (5, 0), (7, 2)]
        .map(|(last_index, received_count)| chunk_reply_text(last_index, received_count));
    assert_eq!(replies[..6], expected);
    assert_eq!(replies[6], "Accepted@2 match=7");
}

#[test]
fn chunk_from_stale_term_is_rejected() {
    let mut n1 = start_follower();
    n1.receive(2, chunk_message(1, snapshot(5, 1, 11), 0));
    assert_eq!(n1.sent_messages(), ["-> n2 Rejected@2 prev=5 conflict=2@-"]);
    assert_eq!(deliver_chunks(&mut n1, &[(5, 1)]), [chunk_reply_text(5, 0)]);
}

#[test]
fn leader_repeats_snapshot_chunk_until_follower_acknowledges_it() {
    let mut n1 = start_leader();
    n1.receive(3, append_rejected(2, 1, 1, None));
    assert_eq!(sent_to_n3(&n1), ["0"]);
    n1.heartbeat_timeout();
    assert_eq!(sent_to_n3(&n1), ["0"]);
    n1.receive(3, chunk_reply(2, 1));
    assert_eq!(sent_to_n3(&n1), ["1"]);
    n1.receive(3, chunk_reply(2, 1));
    assert_eq!(sent_to_n3(&n1), [""; 0], "the same answer again");
    n1.propose("x").unwrap();
    assert_eq!(sent_to_n3(&n1), [""; 0], "entries wait for the snapshot");
    n1.receive(3, chunk_reply(2, 2));
    assert_eq!(sent_to_n3(&n1), ["2"]);
    n1.receive(3, append_accepted(2, 2));
    assert_eq!(n1.node.progress(node_id(3)).unwrap().mode, Mode::Replicate);
    assert_eq!(sent_to_n3(&n1), ["-> n3 AppendEntries@2 prev=2@2 [2:x] commit=2"]);
}

#[test]
fn leader_restarts_snapshot_if_follower_lost_earlier_chunks() {
    let mut n1 = start_leader();
    n1.receive(3, append_rejected(2, 1, 1, None));
    n1.receive(3, chunk_reply(2, 2));
    assert_eq!(sent_to_n3(&n1), ["2"]);
    n1.receive(3, chunk_reply(2, 0));
    assert_eq!(sent_to_n3(&n1), [""; 0], "it may be an old answer");
    n1.heartbeat_timeout();
    assert_eq!(sent_to_n3(&n1), ["0"]);
}

#[test]
fn leader_finishes_sending_old_snapshot_before_newer_one() {
    let mut n1 = start_leader();
    n1.receive(3, append_rejected(2, 1, 1, None));
    n1.receive(3, chunk_reply(2, 1));
    commit_entries(&mut n1, 2);
    n1.compact();
    assert_eq!(n1.node.log().snapshot().last_index, 4);
    n1.receive(3, chunk_reply(2, 2));
    assert_eq!(sent_to_n3(&n1), ["2"]);
    n1.receive(3, append_accepted(2, 2));
    n1.heartbeat_timeout();
    assert_eq!(sent_to_n3(&n1), ["0"], "the newer one");
    n1.receive(3, chunk_reply(2, 1));
    assert_eq!(sent_to_n3(&n1), [""; 0], "an answer about the old one");
    n1.receive(3, chunk_reply(4, 1));
    assert_eq!(sent_to_n3(&n1), ["1"]);
}

/// Proposes `entry_count` entries and commits them with n2's acknowledgements. Returns the last index of
/// the leader's snapshot afterwards.
fn commit_entries(leader: &mut TestServer, entry_count: u32) -> u64 {
    for _ in 0..entry_count {
        let index = leader.propose("x").unwrap();
        leader.finish_sync();
        leader.receive(2, append_accepted(2, index));
    }
    leader.node.log().snapshot().last_index
}

/// A leader that is sending its snapshot to n3, which has acknowledged the first chunk.
fn leader_sending_snapshot() -> TestServer {
    let mut n1 = start_leader();
    n1.receive(3, append_rejected(2, 1, 1, None));
    n1.receive(3, chunk_reply(2, 1));
    n1
}

#[test]
fn late_ack_of_old_snapshot_chunk_does_not_restart_newer_transfer() {
    let mut n1 = start_leader();
    n1.receive(3, append_rejected(2, 1, 1, None));
    assert_eq!(commit_entries(&mut n1, 2), 4, "n3 may be down");
    n1.heartbeat_timeout();
    n1.receive(3, chunk_reply(2, 1));
    commit_entries(&mut n1, 2);
    n1.compact();
    n1.heartbeat_timeout();
    n1.receive(3, chunk_reply(4, 1));
    assert_eq!(sent_to_n3(&n1), ["1"]);
}

#[test]
fn leader_delays_compaction_until_snapshot_receiver_has_caught_up() {
    let mut n1 = leader_sending_snapshot();
    assert_eq!(commit_entries(&mut n1, 4), 2);
    n1.receive(3, append_accepted(2, 2));
    assert_eq!(commit_entries(&mut n1, 2), 2);
    n1.receive(3, append_accepted(2, 6));
    assert_eq!(commit_entries(&mut n1, 0), 2);
    n1.receive(3, append_accepted(2, 8));
    assert_eq!(commit_entries(&mut n1, 0), 8);
}

#[test]
fn leader_compacts_log_if_snapshot_receiver_is_unresponsive_or_slow() {
    let mut n1 = leader_sending_snapshot();
    (0..9).for_each(|_| n1.heartbeat_timeout());
    assert_eq!(commit_entries(&mut n1, 2), 2);
    n1.heartbeat_timeout();
    assert_eq!(commit_entries(&mut n1, 1), 4);

    let mut n1 = leader_sending_snapshot();
    commit_entries(&mut n1, 2);
    n1.receive(3, append_accepted(2, 2));
    assert_eq!(commit_entries(&mut n1, 2), 2);
    n1.receive(3, append_accepted(2, 4));
    assert_eq!(commit_entries(&mut n1, 0), 6);
}

#[test]
fn late_chunk_reply_does_not_restart_completed_snapshot_transfer() {
    let mut n1 = leader_sending_snapshot();
    commit_entries(&mut n1, 1);
    n1.receive(3, append_accepted(2, 2));
    n1.receive(3, chunk_reply(2, 2));
    assert_eq!(sent_to_n3(&n1), [""; 0]);
}
