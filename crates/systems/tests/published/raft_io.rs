//! Bugs in raft-io 1.0.0: a follower's commit index can decrease, and membership changes can lose a
//! write.

use raft_io::{Action, AppendEntries, Event, LogEntry, Message, RaftConfig, RaftNode};
use std::collections::BTreeMap;

#[test]
fn resent_old_entries_decrease_follower_commit_index() {
    let mut follower = RaftNode::new(RaftConfig::new(1, [2, 3]));
    let mut send_append_entries = |prev_log_index: u64, last_index: u64, leader_commit: u64| {
        let entries =
            (prev_log_index + 1..=last_index).map(|index| LogEntry::new(1, index, Vec::new())).collect();
        let prev_log_term = u64::from(prev_log_index > 0);
        let request =
            AppendEntries { term: 1, leader: 2, prev_log_index, prev_log_term, entries, leader_commit };
        follower.step(Event::Message(Message::AppendEntries(request))).expect("the log is in memory");
        follower.commit_index()
    };
    assert_eq!(send_append_entries(0, 7, 7), 7);
    assert_eq!(send_append_entries(4, 6, 9), 6);
}

/// A raft-io cluster and its in-flight messages.
struct Cluster {
    nodes: BTreeMap<u64, RaftNode>,
    in_flight: Vec<(u64, Message)>,
    applied_by_node: BTreeMap<u64, Vec<(u64, Vec<u8>)>>,
}

impl Cluster {
    fn step_node(&mut self, id: u64, event: Event) {
        for action in self.nodes.get_mut(&id).expect("it exists").step(event).expect("it is allowed") {
            #[expect(clippy::wildcard_enum_match_arm, reason = "the test needs no other action")]
            match action {
                Action::Send { to, message } => self.in_flight.push((to, message)),
                Action::Apply { index, command, .. } => {
                    self.applied_by_node.entry(id).or_default().push((index, command));
                }
                _ => {}
            }
        }
    }

    /// Passes an event to node `id`, and then ticks that node long enough to send a heartbeat. Messages
    /// are delivered only to node `id` and to the nodes in `reachable_nodes`.
    fn step_and_deliver(&mut self, id: u64, event: Event, reachable_nodes: &[u64]) {
        self.step_node(id, event);
        for _ in 0..20 {
            self.step_node(id, Event::Tick);
            for (to, message) in std::mem::take(&mut self.in_flight) {
                if to == id || reachable_nodes.contains(&to) {
                    self.step_node(to, Event::Message(message));
                }
            }
        }
    }

    /// Ticks the nodes in `reachable_nodes` until they time out on their leader, then elects node `id`.
    fn elect(&mut self, id: u64, reachable_nodes: &[u64]) {
        for peer in reachable_nodes {
            while self.nodes[peer].leader().is_some() {
                self.step_node(*peer, Event::Tick);
            }
        }
        self.in_flight.clear();
        while !self.nodes[&id].is_leader() {
            self.step_and_deliver(id, Event::Tick, reachable_nodes);
        }
    }
}

#[test]
fn concurrent_membership_changes_apply_two_commands_at_one_index() {
    let nodes = (1..=5).map(|id| (id, RaftNode::new(RaftConfig::new(id, 1..=4)))).collect();
    let mut cluster = Cluster { nodes, in_flight: Vec::new(), applied_by_node: BTreeMap::new() };
    cluster.elect(1, &[2, 3, 4]);
    cluster.step_and_deliver(1, Event::AddServer(5), &[]);
    cluster.elect(2, &[3, 4]);
    cluster.step_and_deliver(2, Event::RemoveServer(1), &[3]);
    cluster.step_and_deliver(2, Event::Propose(b"kept".to_vec()), &[3]);
    cluster.elect(1, &[4, 5]);
    cluster.step_and_deliver(1, Event::Propose(b"lost".to_vec()), &[4, 5]);
    assert_eq!(cluster.applied_by_node[&2], [(2, b"kept".to_vec())]);
    assert_eq!(cluster.applied_by_node[&1], [(2, b"lost".to_vec())]);
}
