//! Reproduces the finding of `reports/found/capacity.md` in raft-rs, without the simulator.

use raft::eraftpb::{ConfState, Message, MessageType};
use raft::storage::MemStorage;
use raft::{Config, Raft};

fn start(id: u64) -> Raft<MemStorage> {
    let config = Config { max_size_per_msg: 1 << 20, max_inflight_msgs: 4, ..Config::new(id) };
    let storage = MemStorage::new_with_conf_state(ConfState::from(([1], [2])));
    Raft::new(&config, storage, &slog::Logger::root(slog::Discard, slog::o!()))
        .expect("the configuration is valid")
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
