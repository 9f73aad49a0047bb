//! raft-io 1.0.0: the commit index of a follower goes back, and changes of the members lose a write.

use raft_io::{Action, AppendEntries, Event, LogEntry, Message, RaftConfig, RaftNode};
use std::collections::BTreeMap;

#[test]
fn old_entries_with_a_new_commit_index_take_the_commit_index_back() {
    let mut follower = RaftNode::new(RaftConfig::new(1, [2, 3]));
    let mut hear = |prev_log_index: u64, last: u64, leader_commit: u64| {
        let entries = (prev_log_index + 1..=last).map(|index| LogEntry::new(1, index, Vec::new())).collect();
        let prev_log_term = u64::from(prev_log_index > 0);
        let call =
            AppendEntries { term: 1, leader: 2, prev_log_index, prev_log_term, entries, leader_commit };
        follower.step(Event::Message(Message::AppendEntries(call))).expect("the log is in memory");
        follower.commit_index()
    };
    assert_eq!(hear(0, 7, 7), 7);
    assert_eq!(hear(4, 6, 9), 6);
}

/// Servers of raft-io, and the messages between them.
struct Cluster {
    nodes: BTreeMap<u64, RaftNode>,
    mail: Vec<(u64, Message)>,
    applied: BTreeMap<u64, Vec<(u64, Vec<u8>)>>,
}

impl Cluster {
    fn step(&mut self, id: u64, event: Event) {
        for action in self.nodes.get_mut(&id).expect("it exists").step(event).expect("it is allowed") {
            #[expect(clippy::wildcard_enum_match_arm, reason = "the test needs no other action")]
            match action {
                Action::Send { to, message } => self.mail.push((to, message)),
                Action::Apply { index, command, .. } => {
                    self.applied.entry(id).or_default().push((index, command));
                }
                _ => {}
            }
        }
    }

    /// The server is asked for this, hears from `others` alone, and has time for a heartbeat.
    fn ask(&mut self, id: u64, event: Event, others: &[u64]) {
        self.step(id, event);
        for _ in 0..20 {
            self.step(id, Event::Tick);
            for (to, message) in std::mem::take(&mut self.mail) {
                if to == id || others.contains(&to) {
                    self.step(to, Event::Message(message));
                }
            }
        }
    }

    /// `others` give up on their leader, and the server becomes the next one.
    fn elect(&mut self, id: u64, others: &[u64]) {
        for other in others {
            while self.nodes[other].leader().is_some() {
                self.step(*other, Event::Tick);
            }
        }
        self.mail.clear();
        while !self.nodes[&id].is_leader() {
            self.ask(id, Event::Tick, others);
        }
    }
}

#[test]
fn two_leaders_change_a_server_each_and_apply_two_commands_at_one_index() {
    let nodes = (1..=5).map(|id| (id, RaftNode::new(RaftConfig::new(id, 1..=4)))).collect();
    let mut cluster = Cluster { nodes, mail: Vec::new(), applied: BTreeMap::new() };
    cluster.elect(1, &[2, 3, 4]);
    cluster.ask(1, Event::AddServer(5), &[]);
    cluster.elect(2, &[3, 4]);
    cluster.ask(2, Event::RemoveServer(1), &[3]);
    cluster.ask(2, Event::Propose(b"kept".to_vec()), &[3]);
    cluster.elect(1, &[4, 5]);
    cluster.ask(1, Event::Propose(b"lost".to_vec()), &[4, 5]);
    assert_eq!(cluster.applied[&2], [(2, b"kept".to_vec())]);
    assert_eq!(cluster.applied[&1], [(2, b"lost".to_vec())]);
}
