//! A leader serves a read only if a quorum confirmed its leadership after the read began
//! (thesis §6.4), or backed its lease at that time (§6.4.1). This finds a bug without waiting for
//! another leader to commit.
//!
//! The checker credits the leader with everything that it could know. Any message that a peer sent
//! after the read began counts as a confirmation. A peer that receives any message from the leader
//! backs the leader's lease for the min election timeout, unless the peer votes in a later term. A
//! read on a follower or learner needs the same confirmations, which may be relayed through any
//! nodes.

use crate::exercised::OptionalCheck;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::history::OperationRecord;
use crate::membership::Membership;
use crate::property::Property;
use crate::state::quorums::QuorumTracker;
use crate::types::{At, Nanos, NodeId};

/// Checks that a quorum confirmed the leader before a read was served. Tracks which nodes have
/// heard from each other, and when.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReadQuorumChecker {
    nodes: Vec<NodeLeaseState>,
    /// A matrix with one row per receiver and one column per sender. Empty unless reads are checked.
    links: Vec<PeerLink>,
    /// The configurations that nodes have stopped using, in time order.
    replaced_configs: Vec<(At, Membership)>,
}

#[derive(Clone, Copy, Debug, Default)]
struct NodeLeaseState {
    /// The node's min election timeout, in virtual time.
    election_timeout: Nanos,
    /// The step in which the node last became leader.
    elected_step: u32,
    /// The first TimeoutNow that the node has sent since it became leader, and the transfer target.
    first_timeout_now: Option<(At, NodeId)>,
}

#[derive(Clone, Copy, Debug, Default)]
struct PeerLink {
    /// The latest step in which the sender sent a message that the receiver has handled.
    last_send_step: u32,
    /// The time until which the receiver honours the sender's lease by refusing to vote for another
    /// node.
    lease_granted_until: Nanos,
    /// The time until which the receiver may count the sender towards its own lease.
    lease_held_until: Nanos,
}

impl ReadQuorumChecker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.nodes.clear();
        self.nodes.resize(node_count, NodeLeaseState::default());
        self.links.clear();
        self.replaced_configs.clear();
    }

    pub(crate) fn enable(&mut self) {
        self.links.resize(self.nodes.len().pow(2), PeerLink::default());
    }

    pub(crate) fn is_enabled(&self) -> bool {
        !self.links.is_empty()
    }

    /// Sets a node's min election timeout. If a change of the clock rate changes the timeout, it is
    /// unknown when the node stops backing existing leases, so those leases are treated as never
    /// expiring.
    pub(crate) fn set_election_timeout(&mut self, node: NodeId, election_timeout: Nanos) {
        let previous_timeout =
            std::mem::replace(&mut self.nodes[node.slot()].election_timeout, election_timeout);
        if previous_timeout != 0 && previous_timeout != election_timeout && self.is_enabled() {
            let node_count = self.nodes.len();
            for peer in 0..node_count {
                self.links[node.slot() * node_count + peer].lease_granted_until = Nanos::MAX;
                self.links[peer * node_count + node.slot()].lease_held_until = Nanos::MAX;
            }
        }
    }

    pub(crate) fn on_elected(&mut self, at: At) {
        let node = &mut self.nodes[at.node.slot()];
        (node.elected_step, node.first_timeout_now) = (at.step, None);
    }

    pub(crate) fn on_send_timeout_now(&mut self, at: At, to: NodeId) {
        self.nodes[at.node.slot()].first_timeout_now.get_or_insert((at, to));
    }

    pub(crate) fn record_replaced_config(&mut self, at: At, members: Membership) {
        if self.is_enabled() {
            self.replaced_configs.push((at, members));
        }
    }

    #[inline]
    pub(crate) fn on_receive(&mut self, at: At, from: NodeId, send_step: u32) {
        let (node_count, node, from) = (self.nodes.len(), at.node.slot(), from.slot());
        // The receiver may count the sender towards its own lease only until the time that the sender
        // has promised to refuse other candidates. The lookup fails if reads are not checked, because
        // `links` is then empty.
        let Some(&PeerLink { lease_granted_until: lease_held_until, .. }) =
            self.links.get(from * node_count + node)
        else {
            return;
        };
        let lease_granted_until = at.time.saturating_add(self.nodes[node].election_timeout);
        let link = &mut self.links[node * node_count + from];
        // Messages can be reordered, so keep the latest send step.
        *link = PeerLink {
            last_send_step: send_step.max(link.last_send_step),
            lease_granted_until,
            lease_held_until,
        };
    }

    /// Records that the node no longer counts towards the lease of `leader`, because it has voted for
    /// another candidate.
    pub(crate) fn revoke_lease_grant(&mut self, at: At, leader: NodeId) {
        let (node_count, node, leader) = (self.nodes.len(), at.node.slot(), leader.slot());
        let expire_lease_now = |expiry: &mut Nanos| *expiry = at.time.min(*expiry);
        expire_lease_now(&mut self.links[node * node_count + leader].lease_granted_until);
        expire_lease_now(&mut self.links[leader * node_count + node].lease_held_until);
    }

    /// Checks a read served by a follower or learner, in a cluster without leases.
    pub(crate) fn check_follower_read(
        &self,
        at: At,
        read: &OperationRecord,
        quorums: &QuorumTracker,
        violations: &mut Findings,
    ) {
        let OperationRecord { command, operation, invoked: invoked_at, .. } = *read;
        violations.mark_exercised(OptionalCheck::ReadConfirmation);
        let confirming_mask = self.confirming_nodes(at.node, invoked_at.step);
        let has_confirmed = |node: &NodeId| confirming_mask & node.bit() != 0;
        let current_configs = (0..self.nodes.len() as u8)
            .map(NodeId)
            .filter(has_confirmed)
            .map(|node| quorums.active_config(node));
        // A configuration also counts if a confirming node used it at any time since the read began.
        let earlier_configs = self
            .replaced_configs
            .iter()
            .rev()
            .take_while(|(replaced_at, _)| replaced_at.time >= invoked_at.time);
        let earlier_configs = earlier_configs
            .filter(|(replaced_at, _)| has_confirmed(&replaced_at.node))
            .map(|(_, members)| *members);
        let mut configs = current_configs.chain(earlier_configs).filter(|members| members.voters != 0);
        let members = configs.clone().next().unwrap_or(quorums.initial_config);
        // Any node that confirmed the read may be the leader that counted the quorum, so accept a
        // quorum of its configuration. That node may have left joint consensus in a step that has not
        // been observed yet, so the old voters are not required.
        if configs.any(|members| {
            quorums.sizes.blocks_elections(Membership { outgoing: 0, ..members }, confirming_mask)
        }) {
            return;
        }
        violations.report(Property::FreshReads, at, || {
            let served_statement = Statement::ServedUnconfirmed { command, nodes: confirming_mask, members };
            vec![
                Evidence::new(invoked_at, Statement::Asked { command, operation }),
                Evidence::new(at, served_statement),
            ]
        });
    }

    /// Returns a bitmask of `node` and of every node that it has heard from, directly or indirectly,
    /// through messages sent after `step`.
    fn confirming_nodes(&self, node: NodeId, step: u32) -> u64 {
        let (node_count, mut reachable, mut visited) = (self.nodes.len(), node.bit(), 0);
        while reachable != visited {
            let next_node = (reachable & !visited).trailing_zeros() as usize;
            visited |= 1 << next_node;
            for (peer, link) in self.links[next_node * node_count..][..node_count].iter().enumerate() {
                reachable |= u64::from(link.last_send_step > step) << peer;
            }
        }
        reachable
    }

    /// Checks that a quorum confirmed a read served by a leader, or supported its lease.
    pub(crate) fn check_leader_read(
        &self,
        at: At,
        read: &OperationRecord,
        quorums: &QuorumTracker,
        has_lease: bool,
        violations: &mut Findings,
    ) {
        let OperationRecord { command, operation, invoked: invoked_at, .. } = *read;
        let NodeLeaseState { election_timeout, elected_step, first_timeout_now } = self.nodes[at.node.slot()];
        // This node was elected after the read began, so an earlier leader may have confirmed the read.
        if elected_step > invoked_at.step {
            return;
        }
        violations.mark_exercised(if has_lease {
            OptionalCheck::LeaseExpiry
        } else {
            OptionalCheck::ReadConfirmation
        });
        let members = quorums.active_config(at.node);
        // Sending TimeoutNow voids the lease, because voters grant the transfer target their vote even
        // while they have an active leader.
        let lease_voiding_transfer =
            first_timeout_now.filter(|(sent_at, _)| has_lease && sent_at.step <= invoked_at.step);
        let has_valid_lease = has_lease && lease_voiding_transfer.is_none();
        // A message sent before the read began proves nothing about leadership, except through a lease.
        let confirms_leadership = |link: &PeerLink| {
            link.last_send_step > invoked_at.step
                || has_valid_lease && link.lease_held_until >= invoked_at.time
        };
        let peer_links = &self.links[at.node.slot() * self.nodes.len()..][..self.nodes.len()];
        let confirming_mask = peer_links
            .iter()
            .enumerate()
            .fold(at.node.bit(), |mask, (peer, link)| mask | u64::from(confirms_leadership(link)) << peer);
        // A lease outlives the configuration that granted it, so also accept recent configurations. Look
        // back two election timeouts, to allow for a change of the clock rate.
        let config_cutoff_time = invoked_at.time.saturating_sub(if has_valid_lease {
            election_timeout.saturating_mul(2)
        } else {
            0
        });
        let mut earlier_configs = self
            .replaced_configs
            .iter()
            .rev()
            .take_while(|(replaced_at, _)| replaced_at.time >= config_cutoff_time);
        // The read is safe if every election quorum includes at least one confirming node.
        if quorums.sizes.blocks_elections(members, confirming_mask)
            || earlier_configs.any(|(replaced_at, old_config)| {
                replaced_at.node == at.node && quorums.sizes.blocks_elections(*old_config, confirming_mask)
            })
        {
            return;
        }
        let invocation = Evidence::new(invoked_at, Statement::Asked { command, operation });
        let (first_evidence, served_statement) = match lease_voiding_transfer {
            Some((sent_at, to)) => (
                Evidence::new(sent_at, Statement::SentTimeoutNow { to }),
                Statement::ServedAfterTimeoutNow { command },
            ),
            None if has_lease => {
                (invocation, Statement::ServedWithoutLease { command, nodes: confirming_mask, members })
            }
            None => (invocation, Statement::ServedUnconfirmed { command, nodes: confirming_mask, members }),
        };
        violations
            .report(Property::FreshReads, at, || vec![first_evidence, Evidence::new(at, served_statement)]);
    }
}
