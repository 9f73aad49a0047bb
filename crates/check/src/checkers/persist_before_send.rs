//! Persist before send (figure 2): a message never promises a term, a vote or an entry that is not durable.
//!
//! Rejections, pre-votes and heartbeat replies promise nothing. Neither does a RequestVote: the candidate's own
//! vote must be durable only when it counts that vote to become leader.
//!
//! The checker tracks the term and vote on each disk, and checks them when a message is sent. An
//! acknowledged entry can be checked only at the end of the step, when the in-memory log is known. So the
//! checker stores the prefix id of the durable log at the send, and compares it at the end of the step.

use crate::checkers::one_vote_a_term;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::internal::exercised::Check;
use crate::observe::{Kind, MessageInfo, Observe};
use crate::property::Property;
use crate::state::logs::Log;
use crate::state::prefix_ids::PrefixId;
use crate::types::{At, Index, NodeId, Term};

/// The term and vote on each disk, and the acknowledgements that remain to be checked.
#[derive(Clone, Debug, Default)]
pub(crate) struct PersistBeforeSend {
    nodes: Vec<SenderState>,
}

#[derive(Clone, Debug, Default)]
struct SenderState {
    term: Term,
    vote: Option<NodeId>,
    /// When the term and the vote became durable.
    at: At,
    /// The last term in which the node requested votes, as long as its own vote is not durable.
    unsynced_candidacy: Option<Term>,
    /// The acknowledgements of the unfinished step.
    pending_acks: Vec<PendingAck>,
}

#[derive(Clone, Copy, Debug)]
struct PendingAck {
    term: Term,
    index: Index,
    /// The id of the disk's log up to `index` when the message was sent.
    durable_id: Option<PrefixId>,
    to: NodeId,
    at: At,
}

impl PersistBeforeSend {
    pub(crate) fn reset(&mut self, voters: usize) {
        self.nodes.resize_with(voters, SenderState::default);
        for sender in &mut self.nodes {
            (sender.term, sender.vote, sender.at) = (0, None, At::default());
            sender.unsynced_candidacy = None;
            sender.pending_acks.clear();
        }
    }

    pub(crate) fn on_durable(&mut self, at: At, term: Term, vote: Option<NodeId>) {
        let sender = &mut self.nodes[at.node.slot()];
        (sender.term, sender.vote, sender.at) = (term, vote, at);
        // Once the self-vote or a later term is durable, a crash cannot free the node to vote again.
        sender.unsynced_candidacy =
            sender.unsynced_candidacy.filter(|&term| !sender.is_durable(term, Some(at.node)));
    }

    /// The vote in `term` that is on the node's disk.
    pub(crate) fn durable_vote(&self, node: NodeId, term: Term) -> Option<NodeId> {
        let sender = &self.nodes[node.slot()];
        sender.vote.filter(|_| sender.term == term)
    }

    /// Returns true if the message promises a term or a vote that is not durable.
    #[inline]
    pub(crate) fn on_send(
        &mut self,
        at: At,
        to: NodeId,
        info: &MessageInfo,
        log: &Log,
        findings: &mut Findings,
    ) -> bool {
        findings.observe(Property::PersistBeforeSend);
        let sender = &mut self.nodes[at.node.slot()];
        // The acknowledged entries are known only at the end of the step, so record what the disk
        // holds now and compare it then.
        if let Some(index) = info.acknowledged.filter(|&index| index > 0) {
            findings.exercise(Check::Acknowledgements);
            sender.pending_acks.push(PendingAck {
                term: info.term,
                index,
                durable_id: log.durable(index),
                to,
                at,
            });
        }
        if sender.is_durable(info.term, one_vote_a_term::voted_candidate(at, to, info))
            || sender.may_send_unsynced(info, log)
        {
            return false;
        }
        findings.report(Property::PersistBeforeSend, at, || sender.evidence(at, to, info));
        true
    }

    /// Returns true if the node requested votes in `term`, and its own vote is not durable yet.
    #[inline]
    pub(crate) fn has_unsynced_vote(&self, node: NodeId, term: Term) -> bool {
        self.nodes[node.slot()].unsynced_candidacy == Some(term)
    }

    /// Reports a node that needed its own vote to become leader of `term`, if that vote is not durable.
    #[cold]
    pub(crate) fn check_own_vote(&self, at: At, term: Term, findings: &mut Findings) {
        let sender = &self.nodes[at.node.slot()];
        if self.has_unsynced_vote(at.node, term) {
            let request = MessageInfo { kind: Kind::RequestVote, term, ..MessageInfo::default() };
            findings.report(Property::PersistBeforeSend, at, || sender.evidence(at, at.node, &request));
        }
    }

    /// Returns true if the node has sent acknowledgements that have not been checked yet.
    #[inline]
    pub(crate) fn has_pending_acks(&self, node: NodeId) -> bool {
        !self.nodes[node.slot()].pending_acks.is_empty()
    }

    /// At the end of a step, checks that the entries it acknowledged were durable when it sent the reply.
    #[inline(never)]
    pub(crate) fn on_step(
        &mut self,
        at: At,
        log: &Log,
        replica: &(impl Observe + ?Sized),
        findings: &mut Findings,
    ) {
        let acks = &mut self.nodes[at.node.slot()].pending_acks;
        for ack in &*acks {
            // The disk must have held these very entries, not older ones at the same indexes.
            let is_durable = ack.durable_id.is_some() && ack.durable_id == log.memory.id(ack.index);
            if !is_durable && !ack.is_superseded(replica) {
                findings.report(Property::PersistBeforeSend, at, || ack.evidence());
            }
        }
        acks.clear();
    }

    /// Discards the crashed node's unfinished step. If it lost votes for itself that were never durable,
    /// returns the first term that this can affect.
    pub(crate) fn on_crash(&mut self, node: NodeId) -> Option<Term> {
        let sender = &mut self.nodes[node.slot()];
        sender.pending_acks.clear();
        sender.unsynced_candidacy.take()?;
        // If the disk has a self-vote for its term, that one survives and only later ones are lost.
        Some(sender.term.saturating_add(Term::from(sender.vote == Some(node))))
    }
}

impl SenderState {
    /// Returns true if the disk has this term and vote, or a later term.
    #[inline]
    fn is_durable(&self, term: Term, vote: Option<NodeId>) -> bool {
        // With a later term on disk, the node can never vote in this term again (§5.1).
        self.term >= term && (vote.is_none() || self.term > term || self.vote == vote)
    }

    /// Records a message that is ahead of the disk. Returns true if that is safe.
    #[cold]
    fn may_send_unsynced(&mut self, info: &MessageInfo, log: &Log) -> bool {
        // Rejections, pre-votes and heartbeat replies promise nothing, so they need no fsync.
        if info.kind != Kind::RequestVote {
            return info.granted == Some(false)
                || matches!(info.kind.standard_name(), "PreVote" | "PreVoteReply" | "HeartbeatReply");
        }
        self.unsynced_candidacy = Some(info.term);
        // After losing both the term and entries, the node could reuse the term, and win it with votes that
        // were granted for a log that it no longer has.
        let last = log.memory.last_index();
        self.term == info.term || log.durable(last) == log.memory.id(last)
    }

    /// The content of the disk, and the message that contradicts it.
    fn evidence(&self, at: At, to: NodeId, info: &MessageInfo) -> Vec<Evidence> {
        let term = info.term;
        let disk = Statement::DiskHolds { term: self.term, vote: self.vote };
        let message = match one_vote_a_term::voted_candidate(at, to, info) {
            Some(candidate) => Statement::Voted { candidate, term },
            None => Statement::Sent { kind: info.kind, term, to },
        };
        vec![Evidence::about(at.node, self.at, disk), Evidence::new(at, message)]
    }
}

impl PendingAck {
    /// Returns true if a later leader replaced the entry while the acknowledgement waited for the disk. That
    /// leader was elected without the entry, so the earlier one cannot reach a quorum for it.
    #[cold]
    fn is_superseded(&self, replica: &(impl Observe + ?Sized)) -> bool {
        let state = replica.look();
        (1..state.term).contains(&self.term)
            && (self.durable_id.is_some()
                || self.index > state.last_index
                || replica.term(self.index).is_none_or(|term| term > self.term))
    }

    /// The content of the disk, and the acknowledgement that contradicts it.
    fn evidence(self) -> Vec<Evidence> {
        let disk = Statement::DiskLacks { index: self.index, other: self.durable_id.is_some() };
        let message = Statement::Acknowledged { index: self.index, to: self.to };
        vec![Evidence::new(self.at, disk), Evidence::new(self.at, message)]
    }
}
