//! Reproduces noraft's deadlock during a membership change by calling the library directly, without the
//! simulator.

use noraft::{Action, Node, NodeId};

/// Delivers the pending messages of `sender` to `receiver`. Returns true if any message was delivered.
fn deliver_messages(sender: &mut Node, receiver: &mut Node) -> bool {
    let mut has_delivered = false;
    for action in sender.actions_mut() {
        if let Action::BroadcastMessage(message) | Action::SendMessage(_, message) = action {
            receiver.handle_message(&message).expect("the message is valid");
            has_delivered = true;
        }
    }
    has_delivered
}

fn exchange_until_quiet(node_a: &mut Node, node_b: &mut Node) {
    while deliver_messages(node_a, node_b) | deliver_messages(node_b, node_a) {}
}

/// Builds a cluster of two voters. The first node is the leader, and has just appended the configuration
/// that removes that node from the cluster.
fn cluster_removing_leader() -> (Node, Node) {
    let node_ids = [1, 2].map(NodeId::new);
    let [mut node_a, mut node_b] = node_ids.map(Node::start);
    node_a.create_cluster(&node_ids);
    exchange_until_quiet(&mut node_a, &mut node_b);
    let joint_config = node_a.config().to_joint_consensus(&[], &[node_a.id()]);
    assert!(!node_a.propose_config(joint_config).is_invalid());
    deliver_messages(&mut node_a, &mut node_b);
    deliver_messages(&mut node_b, &mut node_a);
    assert!(
        node_a.role().is_leader()
            && !node_a.config().voters.contains(&node_a.id())
            && node_b.config().is_joint_consensus()
    );
    (node_a, node_b)
}

/// Lets the two nodes time out in turn, `node_b` first, and delivers every message. Returns true if either
/// node becomes leader within 200 timeouts.
fn elects_a_leader(node_a: &mut Node, node_b: &mut Node) -> bool {
    (0..200).any(|round| {
        if round % 2 == 0 { &mut *node_b } else { &mut *node_a }.handle_election_timeout();
        exchange_until_quiet(node_a, node_b);
        node_a.role().is_leader() || node_b.role().is_leader()
    })
}

#[test]
fn cluster_deadlocks_if_follower_times_out_before_leader_removal_arrives() {
    let (mut node_a, mut node_b) = cluster_removing_leader();
    assert!(!elects_a_leader(&mut node_a, &mut node_b));

    let (mut node_a, mut node_b) = cluster_removing_leader();
    deliver_messages(&mut node_a, &mut node_b);
    assert!(elects_a_leader(&mut node_a, &mut node_b), "a timeout after it has arrived is harmless");
}
