//! noraft's membership deadlock, shown with the library alone.

use noraft::{Action, Node, NodeId};

/// Delivers the pending messages of one node to the other. Returns true if there were any.
fn deliver(from: &mut Node, to: &mut Node) -> bool {
    let mut delivered = false;
    for action in from.actions_mut() {
        if let Action::BroadcastMessage(message) | Action::SendMessage(_, message) = action {
            to.handle_message(&message).expect("the message is valid");
            delivered = true;
        }
    }
    delivered
}

fn exchange(a: &mut Node, b: &mut Node) {
    while deliver(a, b) | deliver(b, a) {}
}

/// Two voters. The first is the leader and has just appended the configuration that removes it.
fn cluster_removing_leader() -> (Node, Node) {
    let ids = [1, 2].map(NodeId::new);
    let [mut a, mut b] = ids.map(Node::start);
    a.create_cluster(&ids);
    exchange(&mut a, &mut b);
    let joint = a.config().to_joint_consensus(&[], &[a.id()]);
    assert!(!a.propose_config(joint).is_invalid());
    deliver(&mut a, &mut b);
    deliver(&mut b, &mut a);
    assert!(a.role().is_leader() && !a.config().voters.contains(&a.id()) && b.config().is_joint_consensus());
    (a, b)
}

/// Lets the nodes time out in turn, `b` first, and delivers every message.
fn elects_a_leader(a: &mut Node, b: &mut Node) -> bool {
    (0..200).any(|round| {
        if round % 2 == 0 { &mut *b } else { &mut *a }.handle_election_timeout();
        exchange(a, b);
        a.role().is_leader() || b.role().is_leader()
    })
}

#[test]
fn timeout_before_leader_removal_replicates_deadlocks() {
    let (mut a, mut b) = cluster_removing_leader();
    assert!(!elects_a_leader(&mut a, &mut b));

    let (mut a, mut b) = cluster_removing_leader();
    deliver(&mut a, &mut b);
    assert!(elects_a_leader(&mut a, &mut b), "a timeout after it has arrived is harmless");
}
