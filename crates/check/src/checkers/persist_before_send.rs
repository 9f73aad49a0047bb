//! Persist before send (figure 2): a message never carries a term, a vote or an acknowledgement that its sender's disk
//! does not hold.
//!
//! The checker remembers the term and vote on each disk. Terms and votes are judged when a message is sent. An
//! acknowledged entry can be judged only at the end of the step, when the log in memory is known. So the checker stores
//! the id of the disk's log when the message is sent, and compares it at the end of the step.

use crate::checkers::one_vote_a_term;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::MessageInfo;
use crate::property::Property;
use crate::state::logs::Log;
use crate::state::prefix_ids::Id;
use crate::types::{At, Index, NodeId, Term};

/// The term and vote on each disk, and the acknowledgements to judge.
#[derive(Clone, Debug, Default)]
pub(crate) struct PersistBeforeSend {
    nodes: Vec<Sender>,
}

#[derive(Clone, Debug, Default)]
struct Sender {
    term: Term,
    vote: Option<NodeId>,
    /// When the disk received the term and the vote.
    at: At,
    /// The acknowledgements of the unfinished step.
    acknowledged: Vec<Acknowledged>,
}

#[derive(Clone, Copy, Debug)]
struct Acknowledged {
    index: Index,
    /// The id of the disk's log up to `index` when the message was sent.
    durable: Option<Id>,
    to: NodeId,
    at: At,
}

impl PersistBeforeSend {
    pub(crate) fn reset(&mut self, voters: usize) {
        self.nodes.resize_with(voters, Sender::default);
        for node in &mut self.nodes {
            (node.term, node.vote, node.at) = (0, None, At::default());
            node.acknowledged.clear();
        }
    }

    pub(crate) fn durable(&mut self, at: At, term: Term, vote: Option<NodeId>) {
        let node = &mut self.nodes[at.node.slot()];
        (node.term, node.vote, node.at) = (term, vote, at);
    }

    #[inline]
    pub(crate) fn sent(
        &mut self,
        at: At,
        to: NodeId,
        brief: &MessageInfo,
        log: &Log,
        findings: &mut Findings,
    ) {
        findings.observe(Property::PersistBeforeSend);
        let node = &mut self.nodes[at.node.slot()];
        let vote = one_vote_a_term::vote(at, to, brief);
        let vote_held = node.term > brief.term || vote.is_none() || node.vote == vote;
        if brief.term > node.term || !vote_held {
            let disk = &*node;
            findings.report(Property::PersistBeforeSend, at, move || disk.evidence(at, to, brief));
        }
        if let Some(index) = brief.acknowledged.filter(|&index| index > 0) {
            node.acknowledged.push(Acknowledged { index, durable: log.durable(index), to, at });
        }
    }

    /// Returns true if the node has sent acknowledgements that are not judged yet.
    #[inline]
    pub(crate) fn has_spoken(&self, node: NodeId) -> bool {
        !self.nodes[node.slot()].acknowledged.is_empty()
    }

    /// The step is over: compares its acknowledgements with the log in memory.
    #[inline(never)]
    pub(crate) fn stepped(&mut self, at: At, log: &Log, findings: &mut Findings) {
        let acknowledged = &mut self.nodes[at.node.slot()].acknowledged;
        for acknowledged in &*acknowledged {
            if acknowledged.durable.is_none() || acknowledged.durable != log.memory.id(acknowledged.index) {
                findings.report(Property::PersistBeforeSend, at, || acknowledged.evidence());
            }
        }
        acknowledged.clear();
    }

    /// The node crashed, so its unfinished step has no end.
    pub(crate) fn crashed(&mut self, node: NodeId) {
        self.nodes[node.slot()].acknowledged.clear();
    }
}

impl Sender {
    /// The content of the disk, and the message that contradicts it.
    fn evidence(&self, at: At, to: NodeId, brief: &MessageInfo) -> Vec<Evidence> {
        let term = brief.term;
        let disk = Statement::DiskHolds { term: self.term, vote: self.vote };
        let message = match one_vote_a_term::vote(at, to, brief) {
            Some(candidate) => Statement::Voted { candidate, term },
            None => Statement::Sent { kind: brief.kind, term, to },
        };
        vec![Evidence::about(at.node, self.at, disk), Evidence::new(at, message)]
    }
}

impl Acknowledged {
    /// The content of the disk, and the acknowledgement that contradicts it.
    fn evidence(self) -> Vec<Evidence> {
        let disk = Statement::DiskLacks { index: self.index, other: self.durable.is_some() };
        let message = Statement::Acknowledged { index: self.index, to: self.to };
        vec![Evidence::new(self.at, disk), Evidence::new(self.at, message)]
    }
}
