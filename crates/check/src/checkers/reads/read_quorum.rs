//! A leader serves a read only if a quorum confirmed its leadership after the read began (thesis §6.4), or
//! backed its lease at that time (§6.4.1). This finds a bug without waiting for another leader to commit.
//!
//! The checker assumes the most that the leader could know. Any message that a peer sent after the read
//! began counts as a confirmation. Any message from the leader counts as a promise by its receiver not
//! to vote for the min election timeout, unless that peer votes in a later term. A follower or learner
//! needs the same confirmations, which any nodes may relay.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::history::OperationRecord;
use crate::internal::exercised::Check;
use crate::membership::Membership;
use crate::property::Property;
use crate::state::quorums::Quorums;
use crate::types::{At, Nanos, NodeId};

/// The message history between all pairs of nodes, for checking read confirmations and leases.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReadQuorum {
    nodes: Vec<NodeState>,
    /// One row for each receiver and one column for each sender. Empty unless reads are checked.
    links: Vec<Link>,
    /// The configurations that nodes have stopped using, in time order.
    past_configs: Vec<(At, Membership)>,
}

#[derive(Clone, Copy, Debug, Default)]
struct NodeState {
    /// Its min election timeout, in virtual time.
    timeout: Nanos,
    /// The step in which it last became leader.
    elected_step: u32,
    /// Its first TimeoutNow since then, and the target.
    timeout_now: Option<(At, NodeId)>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Link {
    /// The latest step that sent a message which the receiver has handled.
    sent_in: u32,
    /// Until when the receiver supports the sender's lease.
    promise_until: Nanos,
    /// Until when the receiver may assume that the sender supports its lease.
    lease_until: Nanos,
}

impl ReadQuorum {
    pub(crate) fn reset(&mut self, nodes: usize) {
        self.nodes.clear();
        self.nodes.resize(nodes, NodeState::default());
        self.links.clear();
        self.past_configs.clear();
    }

    pub(crate) fn enable(&mut self) {
        self.links.resize(self.nodes.len().pow(2), Link::default());
    }

    pub(crate) fn is_enabled(&self) -> bool {
        !self.links.is_empty()
    }

    /// Sets a node's min election timeout. If it changes with the clock rate, the expiry of the node's
    /// earlier promises is unknown, so they are treated as never expiring.
    pub(crate) fn set_timeout(&mut self, node: NodeId, timeout: Nanos) {
        let before = std::mem::replace(&mut self.nodes[node.slot()].timeout, timeout);
        if before != 0 && before != timeout && self.is_enabled() {
            let count = self.nodes.len();
            for peer in 0..count {
                self.links[node.slot() * count + peer].promise_until = Nanos::MAX;
                self.links[peer * count + node.slot()].lease_until = Nanos::MAX;
            }
        }
    }

    pub(crate) fn on_elected(&mut self, at: At) {
        let node = &mut self.nodes[at.node.slot()];
        (node.elected_step, node.timeout_now) = (at.step, None);
    }

    pub(crate) fn sent_timeout_now(&mut self, at: At, to: NodeId) {
        self.nodes[at.node.slot()].timeout_now.get_or_insert((at, to));
    }

    pub(crate) fn retire_config(&mut self, at: At, members: Membership) {
        if self.is_enabled() {
            self.past_configs.push((at, members));
        }
    }

    #[inline]
    pub(crate) fn on_receive(&mut self, at: At, from: NodeId, sent_in: u32) {
        let (count, node, from) = (self.nodes.len(), at.node.slot(), from.slot());
        // The sender's last promise to this node bounds the lease that this node may now assume. There
        // are no links unless reads are checked.
        let Some(&Link { promise_until: lease_until, .. }) = self.links.get(from * count + node) else {
            return;
        };
        let promise_until = at.time.saturating_add(self.nodes[node].timeout);
        let link = &mut self.links[node * count + from];
        // Messages can be reordered, so keep the latest send step.
        *link = Link { sent_in: sent_in.max(link.sent_in), promise_until, lease_until };
    }

    /// Ends the node's support for the lease of `leader`, because it has voted for another candidate.
    pub(crate) fn revoke_promise(&mut self, at: At, leader: NodeId) {
        let (count, node, leader) = (self.nodes.len(), at.node.slot(), leader.slot());
        let expire = |until: &mut Nanos| *until = at.time.min(*until);
        expire(&mut self.links[node * count + leader].promise_until);
        expire(&mut self.links[leader * count + node].lease_until);
    }

    /// Checks a read served by a follower or learner, in a cluster without leases.
    pub(crate) fn check_follower_read(
        &self,
        at: At,
        read: &OperationRecord,
        quorums: &Quorums,
        findings: &mut Findings,
    ) {
        let OperationRecord { command, operation, invoked, .. } = *read;
        findings.exercise(Check::ReadConfirmation);
        let nodes = self.confirming_nodes(at.node, invoked.step);
        let has_confirmed = |node: &NodeId| nodes & node.bit() != 0;
        let current_configs =
            (0..self.nodes.len() as u8).map(NodeId).filter(has_confirmed).map(|node| quorums.config_of(node));
        // A configuration also counts if a confirming node used it at any time since the read began.
        let earlier_configs =
            self.past_configs.iter().rev().take_while(|(until, _)| until.time >= invoked.time);
        let earlier_configs =
            earlier_configs.filter(|(until, _)| has_confirmed(&until.node)).map(|(_, members)| *members);
        let mut configs = current_configs.chain(earlier_configs).filter(|members| members.voters != 0);
        let members = configs.clone().next().unwrap_or(quorums.initial);
        // Any of these nodes may have counted the quorum, and may have left joint consensus in a step
        // that has not been observed yet.
        if configs.any(|members| quorums.sizes.blocks_elections(Membership { outgoing: 0, ..members }, nodes))
        {
            return;
        }
        findings.report(Property::FreshReads, at, || {
            let served = Statement::ServedUnconfirmed { command, nodes, members };
            vec![Evidence::new(invoked, Statement::Asked { command, operation }), Evidence::new(at, served)]
        });
    }

    /// The set of `node` and all nodes that are linked to it by a chain of messages sent after `step`.
    fn confirming_nodes(&self, node: NodeId, step: u32) -> u64 {
        let (count, mut found, mut visited) = (self.nodes.len(), node.bit(), 0);
        while found != visited {
            let next = (found & !visited).trailing_zeros() as usize;
            visited |= 1 << next;
            for (peer, link) in self.links[next * count..][..count].iter().enumerate() {
                found |= u64::from(link.sent_in > step) << peer;
            }
        }
        found
    }

    /// Checks that a quorum confirmed a read served by a leader, or supported its lease.
    pub(crate) fn check_leader_read(
        &self,
        at: At,
        read: &OperationRecord,
        quorums: &Quorums,
        has_lease: bool,
        findings: &mut Findings,
    ) {
        let OperationRecord { command, operation, invoked, .. } = *read;
        let NodeState { timeout, elected_step, timeout_now } = self.nodes[at.node.slot()];
        // An earlier leader may have confirmed the read.
        if elected_step > invoked.step {
            return;
        }
        findings.exercise(if has_lease { Check::LeaseExpiry } else { Check::ReadConfirmation });
        let members = quorums.config_of(at.node);
        // A TimeoutNow voids the lease, because voters do not ignore the transfer target.
        let voiding_transfer = timeout_now.filter(|(sent, _)| has_lease && sent.step <= invoked.step);
        let is_leased = has_lease && voiding_transfer.is_none();
        // A message sent before the read began proves nothing about leadership, except through a lease.
        let is_confirming =
            |link: &Link| link.sent_in > invoked.step || is_leased && link.lease_until >= invoked.time;
        let row = &self.links[at.node.slot() * self.nodes.len()..][..self.nodes.len()];
        let nodes = row
            .iter()
            .enumerate()
            .fold(at.node.bit(), |set, (peer, link)| set | u64::from(is_confirming(link)) << peer);
        // A lease outlives the configuration that granted it. The factor allows for a change of the clock rate.
        let since = invoked.time.saturating_sub(if is_leased { timeout.saturating_mul(2) } else { 0 });
        let mut earlier_configs = self.past_configs.iter().rev().take_while(|(until, _)| until.time >= since);
        // The read is safe if no other leader could have been elected without one of these nodes.
        if quorums.sizes.blocks_elections(members, nodes)
            || earlier_configs
                .any(|(until, old)| until.node == at.node && quorums.sizes.blocks_elections(*old, nodes))
        {
            return;
        }
        let invocation = Evidence::new(invoked, Statement::Asked { command, operation });
        let (first, served) = match voiding_transfer {
            Some((sent, to)) => (
                Evidence::new(sent, Statement::SentTimeoutNow { to }),
                Statement::ServedAfterTimeoutNow { command },
            ),
            None if has_lease => (invocation, Statement::ServedWithoutLease { command, nodes, members }),
            None => (invocation, Statement::ServedUnconfirmed { command, nodes, members }),
        };
        findings.report(Property::FreshReads, at, || vec![first, Evidence::new(at, served)]);
    }
}
