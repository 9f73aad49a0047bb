//! Reproduces findings of `reports/found/raft-rs.md` and `reports/found/capacity.md`, without the simulator.

use raft::eraftpb::{ConfState, Entry, HardState, Message, MessageType, Snapshot};
use raft::storage::MemStorage;
use raft::{Config, Raft, RawNode, StateRole};

type Node = RawNode<MemStorage>;

fn logger() -> slog::Logger {
    slog::Logger::root(slog::Discard, slog::o!())
}

fn new_node(config: &Config, voters: &[u64], learners: &[u64]) -> Node {
    let storage = MemStorage::new_with_conf_state((voters.to_vec(), learners.to_vec()));
    RawNode::new(config, storage, &logger()).expect("the configuration is valid")
}

/// Takes a Ready and puts its contents in the storage, which stands for a cache until the caller reports the fsync.
fn write(node: &mut Node) -> raft::Ready {
    let ready = node.ready();
    let mut storage = node.store().wl();
    if !ready.snapshot().is_empty() {
        storage.apply_snapshot(ready.snapshot().clone()).expect("the storage takes the snapshot");
    }
    storage.append(ready.entries()).expect("the storage takes the entries");
    ready.hs().into_iter().for_each(|state| storage.set_hardstate(state.clone()));
    drop(storage);
    ready
}

/// Handles every Ready as the documentation says, and returns the messages.
fn flush(node: &mut Node) -> Vec<Message> {
    let mut messages = Vec::new();
    while node.has_ready() {
        let mut ready = write(node);
        messages.extend([ready.take_messages(), ready.take_persisted_messages()].concat());
        messages.extend(node.advance(ready).take_messages());
        node.advance_apply();
        node.store().wl().mut_hard_state().commit = node.raft.raft_log.committed;
    }
    messages
}

fn receive(node: &mut Node, messages: &[Message]) {
    let id = node.raft.id;
    for message in messages.iter().filter(|message| message.to == id) {
        node.step(message.clone()).expect("the sender is a member");
    }
}

fn exchange(node: &mut Node, messages: &[Message]) -> Vec<Message> {
    receive(node, messages);
    flush(node)
}

/// Delivers the messages between these nodes until there are none, or they only repeat themselves.
fn settle(nodes: &mut [Node]) {
    let mut messages = Vec::new();
    for _ in 0..20 {
        messages = nodes.iter_mut().flat_map(|node| exchange(node, &messages)).collect();
    }
}

/// Three voters, which node 1 leads.
fn elected_cluster(config: &Config) -> [Node; 3] {
    let mut nodes = [1, 2, 3].map(|id| new_node(&Config { id, ..config.clone() }, &[1, 2, 3], &[]));
    nodes[0].campaign().expect("a voter can start an election");
    settle(&mut nodes);
    nodes
}

fn propose(node: &mut Node, data: &str) {
    node.propose(Vec::new(), Vec::from(data)).expect("the node leads");
}

fn copies_of_last_commit(nodes: &[Node]) -> usize {
    nodes.iter().filter(|node| node.raft.raft_log.last_index() >= nodes[0].raft.raft_log.committed).count()
}

fn snapshot_message(index: u64, term: u64) -> Message {
    let mut snapshot = Snapshot::default();
    let metadata = snapshot.mut_metadata();
    (metadata.index, metadata.term) = (index, term);
    metadata.set_conf_state(ConfState::from(([1, 2, 3], [])));
    let mut message =
        Message { msg_type: MessageType::MsgSnapshot, from: 1, to: 2, term, ..Message::default() };
    message.set_snapshot(snapshot);
    message
}

#[test]
fn batch_append_commits_an_entry_that_only_the_leader_has() {
    let count_copies = |batch_append| {
        let mut nodes =
            elected_cluster(&Config { batch_append, max_size_per_msg: 1 << 20, ..Config::default() });
        let [leader, second, third] = &mut nodes;
        propose(leader, "x");
        let appends = flush(leader);
        // The second node's acknowledgement is lost. That of the third queues an empty message for it, after entry 2.
        exchange(second, &appends);
        receive(leader, &exchange(third, &appends));
        // The probe starts with entry 2, and is merged into that message.
        leader.report_unreachable(2);
        propose(leader, "y");
        let acknowledgements = exchange(second, &flush(leader));
        exchange(leader, &acknowledgements);
        propose(leader, "z");
        flush(leader);
        copies_of_last_commit(&nodes)
    };
    assert_eq!([count_copies(false), count_copies(true)], [3, 1]);
}

#[test]
fn sole_voter_leads_a_term_twice_and_diverges_from_its_learner() {
    let mut nodes = [1, 2].map(|id| new_node(&Config::new(id), &[1], &[2]));
    let [voter, learner] = &mut nodes;
    voter.campaign().unwrap();
    propose(voter, "lost");
    // No fsync of the voter ends. It sends only what the library allows meanwhile.
    for _ in 0..3 {
        let mut ready = write(voter);
        let replies = exchange(learner, &ready.take_messages());
        voter.advance_append_async(ready);
        receive(voter, &replies);
    }
    *voter = new_node(&Config::new(1), &[1], &[2]);
    voter.campaign().unwrap();
    propose(voter, "kept");
    settle(&mut nodes);
    let applied =
        nodes.map(|node| (node.raft.raft_log.applied, node.raft.raft_log.all_entries()[1].data.to_vec()));
    assert_eq!(applied, [(2, b"kept".to_vec()), (2, b"lost".to_vec())]);
}

#[test]
fn old_snapshot_deletes_committed_entries_while_another_is_requested() {
    let count_copies = |requests_snapshot| {
        let mut nodes = elected_cluster(&Config::default());
        let [leader, follower, _] = &mut nodes;
        propose(leader, "x");
        let acknowledgements = exchange(follower, &flush(leader));
        exchange(leader, &acknowledgements);
        assert_eq!((leader.raft.raft_log.committed, follower.raft.raft_log.committed), (2, 1));
        if requests_snapshot {
            follower.request_snapshot().unwrap();
        }
        // This is a late copy of a snapshot that the leader sent earlier in its term.
        exchange(follower, &[snapshot_message(1, 1)]);
        copies_of_last_commit(&nodes)
    };
    assert_eq!([count_copies(false), count_copies(true)], [2, 1]);
}

#[test]
fn follower_that_requests_a_snapshot_takes_no_entries() {
    let commit_index = |requests_snapshot| {
        let mut nodes = elected_cluster(&Config::default());
        let [leader, follower, _] = &mut nodes;
        propose(leader, "x");
        // The third node is down, and this acknowledgement is lost.
        exchange(follower, &flush(leader));
        if requests_snapshot {
            follower.request_snapshot().unwrap();
        }
        for _ in 0..100 {
            nodes[0].tick();
            let requests = flush(&mut nodes[0]);
            for reply in exchange(&mut nodes[1], &requests) {
                // A snapshot at index 2 needs entry 2 to be applied. `MemStorage` would invent one.
                nodes[0].store().wl().trigger_snap_unavailable();
                receive(&mut nodes[0], &[reply]);
            }
        }
        nodes[0].raft.raft_log.committed
    };
    assert_eq!([commit_index(false), commit_index(true)], [2, 1]);
}

#[test]
#[should_panic(expected = "term should be set when sending MsgRequestPreVoteResponse")]
fn new_node_panics_when_its_priority_refuses_a_pre_vote() {
    let config = |id| Config { pre_vote: true, priority: id as i64, ..Config::new(id) };
    let mut nodes = [1, 2].map(|id| new_node(&config(id), &[1, 2], &[]));
    nodes[0].campaign().unwrap();
    settle(&mut nodes);
}

#[test]
fn priority_of_a_node_with_an_older_but_longer_log_prevents_every_election() {
    let has_leader = |priority| {
        let mut nodes =
            [(1, 0, [1, 2].as_slice()), (2, priority, &[1, 1, 1])].map(|(id, priority, terms)| {
                let storage = MemStorage::new_with_conf_state(([1, 2, 3], []));
                let entries =
                    (1..).zip(terms).map(|(index, &term)| Entry { index, term, ..Entry::default() });
                storage.wl().append(&Vec::from_iter(entries)).unwrap();
                storage.wl().set_hardstate(HardState { term: 2, ..HardState::default() });
                RawNode::new(&Config { priority, ..Config::new(id) }, storage, &logger()).unwrap()
            });
        for candidate in [0, 1].repeat(10) {
            nodes[candidate].campaign().unwrap();
            settle(&mut nodes);
            if nodes[candidate].raft.state == StateRole::Leader {
                return true;
            }
        }
        false
    };
    assert_eq!([has_leader(0), has_leader(1)], [true, false]);
}

#[test]
#[should_panic(expected = "unapplied entries")]
fn election_timeout_during_the_fsync_of_a_snapshot_panics() {
    let mut follower = new_node(&Config::new(2), &[1, 2, 3], &[]);
    receive(&mut follower, &[snapshot_message(5, 1)]);
    let ready = write(&mut follower);
    follower.advance_append_async(ready);
    for _ in 0..2 * follower.raft.election_timeout() {
        follower.tick();
    }
}

#[test]
#[should_panic(expected = "assertion `left == right` failed")]
fn sole_voter_panics_if_it_wins_before_its_entries_are_durable() {
    let mut follower = new_node(&Config::new(2), &[2], &[1]);
    // Node 1 led term 1 until its demotion, and this message of it arrives late.
    let mut append =
        Message { msg_type: MessageType::MsgAppend, from: 1, to: 2, term: 1, ..Message::default() };
    append.entries.push(Entry { index: 1, term: 1, ..Entry::default() });
    receive(&mut follower, &[append]);
    let ready = write(&mut follower);
    follower.advance_append_async(ready);
    follower.campaign().unwrap();
}

fn start(id: u64) -> Raft<MemStorage> {
    let config = Config { max_size_per_msg: 1 << 20, max_inflight_msgs: 4, ..Config::new(id) };
    let storage = MemStorage::new_with_conf_state(ConfState::from(([1], [2])));
    Raft::new(&config, storage, &logger()).expect("the configuration is valid")
}

fn deliver(from: &mut Raft<MemStorage>, to: &mut Raft<MemStorage>) {
    from.msgs.drain(..).for_each(|message| to.step(message).expect("the sender is a member"));
}

#[test]
fn leader_repeats_a_full_probe_for_every_heartbeat_reply() {
    let (mut leader, mut learner) = (start(1), start(2));
    leader.step(Message { msg_type: MessageType::MsgHup, ..Message::default() }).unwrap();
    for _ in 0..50 {
        let mut proposal = Message { msg_type: MessageType::MsgPropose, ..Message::default() };
        proposal.entries.push_default().data = vec![0; 24_000].into();
        leader.step(proposal).unwrap();
    }
    // The learner was down until now. While it starts, 50 heartbeats wait for it.
    leader.msgs.clear();
    for _ in 0..50 * leader.heartbeat_timeout() {
        leader.tick();
    }
    deliver(&mut leader, &mut learner);
    deliver(&mut learner, &mut leader);

    // Each message has the no-op and the first 43 commands.
    let sent = Vec::from_iter(leader.msgs.iter().map(|message| (message.index, message.entries.len())));
    assert_eq!(sent, [(0, 44); 50]);
}
