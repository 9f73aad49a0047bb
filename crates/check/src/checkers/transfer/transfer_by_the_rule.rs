//! Transfer by the rule (thesis §3.10): a leader tells a node to stand for election only if that node has the leader's whole
//! log, and a node obeys only the leader of the present term.
//!
//! The order is a message called `TimeoutNow`. The checker reads what the leader itself knows about the node, so a system
//! that does not show its progress is not judged.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::internal::exercised::Check;
use crate::observe::{Kind, MessageInfo, Observation, Observe, Role};
use crate::property::Property;
use crate::types::{At, NodeId, Term};

/// The orders of unfinished steps.
#[derive(Clone, Debug, Default)]
pub(crate) struct TransferByTheRule {
    orders: Vec<(NodeId, NodeId)>,
    /// The orders of earlier terms that unfinished steps handle.
    old: Vec<OldOrder>,
}

/// An order that has come too late.
#[derive(Clone, Copy, Debug)]
struct OldOrder {
    node: NodeId,
    /// The term of the node when the order came.
    term: Term,
    leader: NodeId,
    /// The term in which the leader gave it.
    of: Term,
}

impl TransferByTheRule {
    pub(crate) fn reset(&mut self) {
        self.orders.clear();
        self.old.clear();
    }

    /// A node sends a message that the paper does not have. Returns true if it tells `to` to take over.
    pub(crate) fn sent(&mut self, at: At, to: NodeId, kind: Kind) -> bool {
        let is_order = kind.standard_name() == "TimeoutNow";
        if is_order {
            self.orders.push((at.node, to));
        }
        is_order
    }

    /// A node in `term` is about to handle a message that the paper does not have. Returns true if it is an order that no
    /// longer counts.
    pub(crate) fn received(&mut self, at: At, from: NodeId, brief: &MessageInfo, term: Term) -> bool {
        // In hashicorp/raft this message has no term, so the receiver cannot tell that it is stale.
        let is_old = (1..term).contains(&brief.term) && brief.kind.standard_name() == "TimeoutNow";
        if is_old {
            self.old.push(OldOrder { node: at.node, term, leader: from, of: brief.term });
        }
        is_old
    }

    /// The step is over. Returns true if the node has obeyed an order that no longer counted.
    pub(crate) fn stepped(
        &mut self,
        at: At,
        now: &Observation,
        replica: &(impl Observe + ?Sized),
        findings: &mut Findings,
    ) -> bool {
        self.ordered(at, now, replica, findings);
        let Some(place) = self.old.iter().position(|old| old.node == at.node) else { return false };
        let OldOrder { term, leader, of, .. } = self.old.swap_remove(place);
        findings.observe(Property::TransferByTheRule);
        let obeys = now.term > term && now.role != Role::Follower;
        if obeys {
            findings.report(Property::TransferByTheRule, at, || {
                let order = Statement::StandsForOldLeader { term: now.term, leader, of };
                vec![Evidence::new(at, order)]
            });
        }
        obeys
    }

    /// Judges the order that a leader has given in this step, if any.
    fn ordered(
        &mut self,
        at: At,
        now: &Observation,
        replica: &(impl Observe + ?Sized),
        findings: &mut Findings,
    ) {
        let Some(place) = self.orders.iter().position(|(from, _)| *from == at.node) else { return };
        let (_, to) = self.orders.swap_remove(place);
        let Some(target) = replica.progress(to).filter(|_| now.role == Role::Leader) else { return };
        findings.observe(Property::TransferByTheRule);
        findings.exercise(Check::TimeoutNow);
        if target.match_index < now.last_index {
            findings.report(Property::TransferByTheRule, at, || {
                let ends = Statement::LeadsWithLog { term: now.term, last: now.last_index };
                let order = Statement::HandsOver { to, matches: target.match_index };
                vec![Evidence::new(at, ends), Evidence::new(at, order)]
            });
        }
    }

    /// The node crashed, so its unfinished step has no end.
    pub(crate) fn crashed(&mut self, node: NodeId) {
        self.orders.retain(|(from, _)| *from != node);
        self.old.retain(|old| old.node != node);
    }
}
