//! A leader serves a read only if a quorum confirmed its leadership after the read began (thesis §6.4), or
//! backed its lease at that time (§6.4.1). This finds a bug without waiting for another leader to commit.
//!
//! The checker grants the leader all that it could know. Any message that a peer sent after the read began
//! is a confirmation, and any message from the leader binds a peer for the min election timeout, or until
//! that peer votes in a later term. A follower or learner needs the same confirmations, relayed by any nodes.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::history::Recorded;
use crate::internal::exercised::Check;
use crate::membership::Membership;
use crate::property::Property;
use crate::state::quorums::Quorums;
use crate::types::{At, Nanos, NodeId};

/// The contact between all nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReadQuorum {
    nodes: Vec<Node>,
    /// One row for each receiver and one column for each sender. Empty unless reads are checked.
    links: Vec<Link>,
    /// The configurations that nodes have stopped using, in time order.
    retired: Vec<(At, Membership)>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Node {
    /// Its min election timeout, in virtual time.
    timeout: Nanos,
    /// The step in which it last became leader.
    elected: u32,
    /// Its first TimeoutNow since then, and the target.
    timeout_now: Option<(At, NodeId)>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Link {
    /// The latest step that sent a message which the receiver has handled.
    sent_in: u32,
    /// Until when the receiver backs the sender.
    backs_until: Nanos,
    /// Until when the receiver may believe that the sender backs it.
    backed_until: Nanos,
}

impl ReadQuorum {
    pub(crate) fn reset(&mut self, nodes: usize) {
        self.nodes.clear();
        self.nodes.resize(nodes, Node::default());
        self.links.clear();
        self.retired.clear();
    }

    pub(crate) fn enable(&mut self) {
        self.links.resize(self.nodes.len().pow(2), Link::default());
    }

    pub(crate) fn is_enabled(&self) -> bool {
        !self.links.is_empty()
    }

    /// After a change of its clock rate, it is unknown when a node's earlier promises end.
    pub(crate) fn set_timeout(&mut self, node: NodeId, timeout: Nanos) {
        let before = std::mem::replace(&mut self.nodes[node.slot()].timeout, timeout);
        if before != 0 && before != timeout && self.is_enabled() {
            let count = self.nodes.len();
            for peer in 0..count {
                self.links[node.slot() * count + peer].backs_until = Nanos::MAX;
                self.links[peer * count + node.slot()].backed_until = Nanos::MAX;
            }
        }
    }

    pub(crate) fn elected(&mut self, at: At) {
        let node = &mut self.nodes[at.node.slot()];
        (node.elected, node.timeout_now) = (at.step, None);
    }

    pub(crate) fn sent_timeout_now(&mut self, at: At, to: NodeId) {
        self.nodes[at.node.slot()].timeout_now.get_or_insert((at, to));
    }

    pub(crate) fn stopped_using(&mut self, at: At, members: Membership) {
        if self.is_enabled() {
            self.retired.push((at, members));
        }
    }

    #[inline]
    pub(crate) fn received(&mut self, at: At, from: NodeId, sent_in: u32) {
        let (count, node, from) = (self.nodes.len(), at.node.slot(), from.slot());
        let Some(&Link { backs_until: backed_until, .. }) = self.links.get(from * count + node) else {
            return;
        };
        let backs_until = at.time.saturating_add(self.nodes[node].timeout);
        let link = &mut self.links[node * count + from];
        *link = Link { sent_in: sent_in.max(link.sent_in), backs_until, backed_until };
    }

    /// The node voted to replace `leader`, so it backs no lease, whichever messages it has acknowledged.
    pub(crate) fn voted_against(&mut self, at: At, leader: NodeId) {
        let (count, node, leader) = (self.nodes.len(), at.node.slot(), leader.slot());
        let end = |until: &mut Nanos| *until = at.time.min(*until);
        end(&mut self.links[node * count + leader].backs_until);
        end(&mut self.links[leader * count + node].backed_until);
    }

    /// A node other than a leader served a read, in a cluster without leases.
    pub(crate) fn served_by_follower(
        &self,
        at: At,
        read: &Recorded,
        quorums: &Quorums,
        findings: &mut Findings,
    ) {
        let Recorded { command, operation, invoked, .. } = *read;
        findings.exercise(Check::ReadConfirmation);
        let nodes = self.sources(at.node, invoked.step);
        let is_source = |node: &NodeId| nodes & node.bit() != 0;
        let current = (0..self.nodes.len() as u8).map(NodeId).filter(is_source).map(|node| quorums.of(node));
        let earlier = self.retired.iter().rev().take_while(|(until, _)| until.time >= invoked.time);
        let earlier = earlier.filter(|(until, _)| is_source(&until.node)).map(|(_, members)| *members);
        let mut used = current.chain(earlier).filter(|members| members.voters != 0);
        let members = used.clone().next().unwrap_or(quorums.founders);
        // Any source may have counted, and may have left joint consensus in a step that is not observed yet.
        if used.any(|members| quorums.sizes.blocks_elections(Membership { outgoing: 0, ..members }, nodes)) {
            return;
        }
        findings.report(Property::FreshReads, at, || {
            let served = Statement::ServedUnconfirmed { command, nodes, members };
            vec![Evidence::new(invoked, Statement::Asked { command, operation }), Evidence::new(at, served)]
        });
    }

    /// The set of `node` and all nodes that are linked to it by a chain of messages sent after `step`.
    fn sources(&self, node: NodeId, step: u32) -> u64 {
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

    /// A leader served a read.
    pub(crate) fn served(
        &self,
        at: At,
        read: &Recorded,
        quorums: &Quorums,
        has_lease: bool,
        findings: &mut Findings,
    ) {
        let Recorded { command, operation, invoked, .. } = *read;
        let Node { timeout, elected, timeout_now } = self.nodes[at.node.slot()];
        // An earlier leader may have confirmed the read.
        if elected > invoked.step {
            return;
        }
        findings.exercise(if has_lease { Check::LeaseExpiry } else { Check::ReadConfirmation });
        let members = quorums.of(at.node);
        let voided = timeout_now.filter(|(sent, _)| has_lease && sent.step <= invoked.step);
        let is_leased = has_lease && voided.is_none();
        let counts =
            |link: &Link| link.sent_in > invoked.step || is_leased && link.backed_until >= invoked.time;
        let row = &self.links[at.node.slot() * self.nodes.len()..][..self.nodes.len()];
        let nodes = row
            .iter()
            .enumerate()
            .fold(at.node.bit(), |set, (peer, link)| set | u64::from(counts(link)) << peer);
        // A lease outlives the configuration that granted it. The factor allows for a change of the clock rate.
        let since = invoked.time.saturating_sub(if is_leased { timeout.saturating_mul(2) } else { 0 });
        let mut earlier = self.retired.iter().rev().take_while(|(until, _)| until.time >= since);
        if quorums.sizes.blocks_elections(members, nodes)
            || earlier
                .any(|(until, old)| until.node == at.node && quorums.sizes.blocks_elections(*old, nodes))
        {
            return;
        }
        let asked = Evidence::new(invoked, Statement::Asked { command, operation });
        let (first, served) = match voided {
            Some((sent, to)) => (
                Evidence::new(sent, Statement::SentTimeoutNow { to }),
                Statement::ServedAfterTimeoutNow { command },
            ),
            None if has_lease => (asked, Statement::ServedWithoutLease { command, nodes, members }),
            None => (asked, Statement::ServedUnconfirmed { command, nodes, members }),
        };
        findings.report(Property::FreshReads, at, || vec![first, Evidence::new(at, served)]);
    }
}
