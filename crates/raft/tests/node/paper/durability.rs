//! Tests what must be durable before a node sends each message: figure 2 ("updated on stable
//! storage before responding to RPCs") and thesis §10.2.1.

use whitewater_raft::{Body, Config, Effects, Message, Node, NodeId, Role, Rules, Stored, Timer};

use crate::common::{
    EffectRecorder, TestServer, append_accepted, append_entries, no_ops, node_id, request_vote, vote_reply,
};

#[test]
fn candidate_persists_term_and_vote_before_requesting_votes() {
    let mut server = TestServer::with_log(3, &[]);
    server.election_timeout();
    assert_eq!(server.effects()[..2], ["write term=1 vote=n1", "sync"]);
}

#[test]
fn a_vote_is_durable_before_it_is_sent() {
    let mut server = TestServer::with_log(3, &[]);
    server.receive(2, request_vote(1, 0, 0));
    assert_eq!(server.effects()[..3], ["write term=1 vote=n2", "sync", "-> n2 Vote@1 granted"]);
}

#[test]
fn follower_fsyncs_new_entries_before_acknowledging_them() {
    let mut server = TestServer::with_log_and_term(3, &[], 1);
    server.receive(2, append_entries(1, (0, 0), &no_ops(&[1]), 1));
    let expected =
        ["set election (HeardLeader)", "apply 1 1", "write log[1..]=[1]", "sync", "-> n2 Accepted@1 match=1"];
    assert_eq!(server.effects(), expected);
}

#[test]
fn new_term_and_entries_are_persisted_in_one_disk_write() {
    let mut server = TestServer::with_log_and_term(3, &[1, 1], 1);
    server.receive(2, append_entries(4, (1, 1), &no_ops(&[3, 4]), 0));
    let writes: Vec<String> =
        server.effects().into_iter().filter(|effect| effect.starts_with("write")).collect();
    assert_eq!(writes, ["write term=4 vote=- log[2..]=[3 4]"]);
}

#[test]
fn higher_term_in_reply_is_persisted_immediately() {
    let mut leader = TestServer::leader(3, &[]);
    leader.receive(2, vote_reply(6, false));
    assert_eq!(
        leader.effects(),
        ["cancel heartbeat", "set election (SteppedDown)", "write term=6 vote=-", "sync"]
    );
}

#[test]
fn leader_replicates_in_parallel_with_its_own_fsync() {
    let mut leader = TestServer::leader(3, &[]);
    leader.receive(2, append_accepted(1, 1));
    leader.propose("x").unwrap();
    assert_eq!(leader.node.durable_index(), 1);
    assert_eq!(leader.effects()[1..], ["sync_async 2", "-> n2 AppendEntries@1 prev=1@1 [1:x] commit=1"]);
}

#[test]
fn leader_counts_its_own_entry_only_once_durable() {
    let mut leader = TestServer::leader(3, &[]);
    leader.receive(2, append_accepted(1, 1));
    leader.propose("x").unwrap();
    leader.receive(2, append_accepted(1, 2));
    assert_eq!(leader.node.commit_index(), 1, "one durable copy of three");
    leader.finish_sync();
    assert_eq!(leader.effects(), ["apply 2 1:x", "reply 2 x"]);
}

#[test]
fn follower_quorum_commits_before_leader_has_synced() {
    let mut leader = TestServer::leader(3, &[]);
    leader.receive(2, append_accepted(1, 1));
    leader.propose("x").unwrap();
    leader.receive(2, append_accepted(1, 2));
    leader.receive(3, append_accepted(1, 2));
    assert_eq!((leader.node.commit_index(), leader.node.durable_index()), (2, 1));
}

/// Node n1 writes an entry as leader, steps down, and is re-elected before that write's fsync ends.
#[test]
fn fsync_from_earlier_term_does_not_advance_durable_index() {
    let mut server = TestServer::leader(3, &[]);
    server.propose("old").unwrap();
    server.receive(2, append_entries(2, (0, 0), &no_ops(&[2]), 0));
    assert_eq!((server.log_terms(), server.node.durable_index()), (vec![2], 1));
    server.election_timeout();
    server.receive(3, vote_reply(3, true));
    assert_eq!((server.node.role(), server.log_terms()), (Role::Leader, vec![2, 3]));
    assert!(server.finish_sync(), "the old write reports index 2");
    assert_eq!(server.node.durable_index(), 1, "but that was another entry");
    assert!(server.finish_sync());
    assert_eq!(server.node.durable_index(), 2);
}

#[test]
fn restarted_node_recovers_term_vote_and_log() {
    let mut server = TestServer::with_log(3, &[]);
    server.receive(2, append_entries(1, (0, 0), &no_ops(&[1, 1]), 2));
    server.receive(3, request_vote(2, 2, 1));
    let stored_state = server.sink.disk.durable_state.clone();
    let mut restarted_server = TestServer::start(crate::common::config(1, 3), Rules::PAPER, stored_state);
    assert_eq!(
        (restarted_server.node.current_term(), restarted_server.node.voted_for()),
        (2, Some(node_id(3)))
    );
    assert_eq!((restarted_server.log_terms(), restarted_server.node.durable_index()), (vec![1, 1], 2));
    assert_eq!((restarted_server.node.role(), restarted_server.node.commit_index()), (Role::Follower, 0));
    restarted_server.receive(2, request_vote(2, 9, 1));
    assert_eq!(restarted_server.effects(), ["-> n2 Vote@2 refused"], "one vote a term, across restarts");
}

#[test]
#[should_panic(expected = "a term that is not durable")]
fn harness_panics_on_sending_non_durable_term() {
    let mut sink = EffectRecorder::new(node_id(1), Stored::default());
    sink.set_timer(Timer::Election, whitewater_raft::Reason::Started);
    sink.send(node_id(2), Message { term: 1, body: Body::RequestVoteReply { granted: false } });
}

#[test]
#[should_panic(expected = "its vote is not durable")]
fn harness_panics_on_sending_non_durable_vote() {
    let mut sink = EffectRecorder::new(node_id(1), Stored::default());
    sink.send(node_id(2), vote_reply(0, true));
}

#[test]
#[should_panic(expected = "acknowledges 1, durable is 0")]
fn harness_panics_on_acknowledging_non_durable_entry() {
    let mut sink = EffectRecorder::new(node_id(1), Stored::default());
    sink.send(node_id(2), append_accepted(0, 1));
}

#[test]
#[should_panic(expected = "an effect of an earlier event has panicked")]
fn node_takes_no_event_after_an_effect_has_panicked() {
    let config = Config { id: NodeId(0), voters: vec![NodeId(0)], entries_per_append: 1, snapshot_every: 10 };
    let mut out = EffectRecorder::new(NodeId(0), Stored::default());
    let mut node = Node::start(config, Rules::PAPER, Stored::default(), &mut out);
    node.election_timeout(&mut out);
    // The recorder panics when an entry is applied out of order.
    out.state_machine.last_applied = 5;
    assert!(std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| node.durable(1, &mut out))).is_err());
    node.heartbeat_timeout(&mut out);
}
