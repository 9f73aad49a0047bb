//! Persist before send (figure 2): a message never promises a term, a vote or an entry that is not durable.
//!
//! Rejections, pre-votes and heartbeat replies promise nothing. Neither does a RequestVote: the candidate's own
//! vote must be durable only when it counts that vote to become leader.
//!
//! The checker remembers the term and vote on each disk. Terms and votes are judged when a message is sent. An
//! acknowledged entry can be judged only at the end of the step, when the log in memory is known. So the checker stores
//! the id of the disk's log when the message is sent, and compares it at the end of the step.

use crate::checkers::one_vote_a_term;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::internal::exercised::Check;
use crate::observe::{Kind, MessageInfo, Observe};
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
    /// The last term in which the node requested votes, as long as its own vote is not durable.
    unsynced_candidacy: Option<Term>,
    /// The acknowledgements of the unfinished step.
    acknowledged: Vec<Acknowledged>,
}

#[derive(Clone, Copy, Debug)]
struct Acknowledged {
    term: Term,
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
            node.unsynced_candidacy = None;
            node.acknowledged.clear();
        }
    }

    pub(crate) fn durable(&mut self, at: At, term: Term, vote: Option<NodeId>) {
        let node = &mut self.nodes[at.node.slot()];
        (node.term, node.vote, node.at) = (term, vote, at);
        node.unsynced_candidacy = node.unsynced_candidacy.filter(|&term| !node.holds(term, Some(at.node)));
    }

    /// The vote in `term` that is on the node's disk.
    pub(crate) fn durable_vote(&self, node: NodeId, term: Term) -> Option<NodeId> {
        let node = &self.nodes[node.slot()];
        node.vote.filter(|_| node.term == term)
    }

    /// Returns true if the message promises a term or a vote that is not durable.
    #[inline]
    pub(crate) fn sent(
        &mut self,
        at: At,
        to: NodeId,
        brief: &MessageInfo,
        log: &Log,
        findings: &mut Findings,
    ) -> bool {
        findings.observe(Property::PersistBeforeSend);
        let node = &mut self.nodes[at.node.slot()];
        if let Some(index) = brief.acknowledged.filter(|&index| index > 0) {
            findings.exercise(Check::Acknowledgements);
            node.acknowledged.push(Acknowledged {
                term: brief.term,
                index,
                durable: log.durable(index),
                to,
                at,
            });
        }
        if node.holds(brief.term, one_vote_a_term::vote(at, to, brief)) || node.sends_early(brief, log) {
            return false;
        }
        findings.report(Property::PersistBeforeSend, at, || node.evidence(at, to, brief));
        true
    }

    /// Returns true if the node requested votes in `term`, and its own vote is not durable yet.
    #[inline]
    pub(crate) fn has_unsynced_vote(&self, node: NodeId, term: Term) -> bool {
        self.nodes[node.slot()].unsynced_candidacy == Some(term)
    }

    /// The node became leader of `term`, and needed its own vote for that.
    #[cold]
    pub(crate) fn counted_own_vote(&self, at: At, term: Term, findings: &mut Findings) {
        let node = &self.nodes[at.node.slot()];
        if self.has_unsynced_vote(at.node, term) {
            let request = MessageInfo { kind: Kind::RequestVote, term, ..MessageInfo::default() };
            findings.report(Property::PersistBeforeSend, at, || node.evidence(at, at.node, &request));
        }
    }

    /// Returns true if the node has sent acknowledgements that are not judged yet.
    #[inline]
    pub(crate) fn has_spoken(&self, node: NodeId) -> bool {
        !self.nodes[node.slot()].acknowledged.is_empty()
    }

    /// The step is over: compares its acknowledgements with the log in memory.
    #[inline(never)]
    pub(crate) fn stepped(
        &mut self,
        at: At,
        log: &Log,
        replica: &(impl Observe + ?Sized),
        findings: &mut Findings,
    ) {
        let acknowledged = &mut self.nodes[at.node.slot()].acknowledged;
        for acknowledged in &*acknowledged {
            let is_durable =
                acknowledged.durable.is_some() && acknowledged.durable == log.memory.id(acknowledged.index);
            if !is_durable && !acknowledged.is_superseded(replica) {
                findings.report(Property::PersistBeforeSend, at, || acknowledged.evidence());
            }
        }
        acknowledged.clear();
    }

    /// The node crashed, so its unfinished step has no end. If it lost votes for itself that were never durable,
    /// returns the first term that this can affect.
    pub(crate) fn crashed(&mut self, node: NodeId) -> Option<Term> {
        let sender = &mut self.nodes[node.slot()];
        sender.acknowledged.clear();
        sender.unsynced_candidacy.take()?;
        Some(sender.term.saturating_add(Term::from(sender.vote == Some(node))))
    }
}

impl Sender {
    /// Returns true if the disk has this term and vote, or a later term.
    #[inline]
    fn holds(&self, term: Term, vote: Option<NodeId>) -> bool {
        self.term >= term && (vote.is_none() || self.term > term || self.vote == vote)
    }

    /// Records a message that is ahead of the disk. Returns true if that is safe.
    #[cold]
    fn sends_early(&mut self, brief: &MessageInfo, log: &Log) -> bool {
        if brief.kind != Kind::RequestVote {
            return brief.granted == Some(false)
                || matches!(brief.kind.standard_name(), "PreVote" | "PreVoteReply" | "HeartbeatReply");
        }
        self.unsynced_candidacy = Some(brief.term);
        // After losing both the term and entries, the node could reuse the term, and win it with votes that
        // were granted for a log that it no longer has.
        let last = log.memory.last_index();
        self.term == brief.term || log.durable(last) == log.memory.id(last)
    }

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
    /// Returns true if a later leader replaced the entry while the acknowledgement waited for the disk. That
    /// leader was elected without the entry, so the earlier one cannot reach a quorum for it.
    #[cold]
    fn is_superseded(&self, replica: &(impl Observe + ?Sized)) -> bool {
        let now = replica.look();
        (1..now.term).contains(&self.term)
            && (self.durable.is_some()
                || self.index > now.last_index
                || replica.term(self.index).is_none_or(|term| term > self.term))
    }

    /// The content of the disk, and the acknowledgement that contradicts it.
    fn evidence(self) -> Vec<Evidence> {
        let disk = Statement::DiskLacks { index: self.index, other: self.durable.is_some() };
        let message = Statement::Acknowledged { index: self.index, to: self.to };
        vec![Evidence::new(self.at, disk), Evidence::new(self.at, message)]
    }
}
