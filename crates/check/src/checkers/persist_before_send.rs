//! Persist before send (figure 2): a node sends no message that relies on a term, vote or entry
//! that is not yet durable.
//!
//! Rejections, pre-votes and heartbeat replies rely on no durable state. Neither does a
//! RequestVote: the candidate's own vote must be durable only when the candidate counts that vote
//! to become leader.
//!
//! The checker tracks the term and vote on each disk, and checks them when a message is sent. An
//! acknowledged entry can be checked only at the end of the step, when the in-memory log is known.
//! So the checker saves the durable log's prefix hash at send time, and compares it at the end of
//! the step.

use crate::checkers::figure_2::matching_ack;
use crate::checkers::one_vote_a_term;
use crate::exercised::OptionalCheck;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{Kind, MessageInfo, Observe};
use crate::property::Property;
use crate::state::logs::TrackedLog;
use crate::state::observations::ObservedNodes;
use crate::state::prefix_hashes::PrefixHash;
use crate::types::{At, Index, NodeId, Term};

/// Checks that a node persists its term, vote and entries before it sends a message that relies on
/// them.
#[derive(Clone, Debug, Default)]
pub(crate) struct PersistBeforeSendChecker {
    senders: Vec<SenderState>,
}

#[derive(Clone, Debug, Default)]
struct SenderState {
    term: Term,
    vote: Option<NodeId>,
    /// When the term and the vote became durable.
    persisted_at: At,
    /// The last term in which the node requested votes, as long as its own vote is not durable.
    unsynced_self_vote_term: Option<Term>,
    /// The last term in which it began to act as leader without a durable vote for itself.
    unsynced_win_term: Option<Term>,
    /// Whether no step has shown its log since a crash. The tracked log is then still the one from before.
    is_restarting: bool,
    /// The log acknowledgements that the node has sent in its current step, to be checked when it ends.
    unchecked_acks: Vec<UncheckedAck>,
}

#[derive(Clone, Copy, Debug)]
struct UncheckedAck {
    term: Term,
    index: Index,
    /// The prefix hash of the durable log at `index` when the acknowledgement was sent.
    durable_prefix_hash: Option<PrefixHash>,
    to: NodeId,
    at: At,
    /// A reply without `granted` may only report the end of the sender's log, for the leader to compare, as in noraft.
    claims_match: bool,
}

impl PersistBeforeSendChecker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.senders.resize_with(node_count, SenderState::default);
        for sender in &mut self.senders {
            (sender.term, sender.vote, sender.persisted_at) = (0, None, At::default());
            (sender.unsynced_self_vote_term, sender.unsynced_win_term) = (None, None);
            sender.is_restarting = false;
            sender.unchecked_acks.clear();
        }
    }

    pub(crate) fn on_start(&mut self, node: NodeId) {
        self.senders[node.slot()].is_restarting = false;
    }

    pub(crate) fn on_durable(&mut self, at: At, term: Term, vote: Option<NodeId>) {
        let sender = &mut self.senders[at.node.slot()];
        (sender.term, sender.vote, sender.persisted_at) = (term, vote, at);
        // Once the self-vote or a later term is durable, the node cannot vote again in the term of its
        // candidacy, even after a crash.
        sender.unsynced_self_vote_term =
            sender.unsynced_self_vote_term.filter(|&term| !sender.is_durable(term, Some(at.node)));
    }

    /// The vote in `term` that is on the node's disk.
    pub(crate) fn durable_vote(&self, node: NodeId, term: Term) -> Option<NodeId> {
        let sender = &self.senders[node.slot()];
        sender.vote.filter(|_| sender.term == term)
    }

    /// Checks an outgoing message. Returns true if it relies on a term or vote that is not durable.
    #[inline]
    pub(crate) fn on_send(
        &mut self,
        at: At,
        to: NodeId,
        info: &MessageInfo,
        log: &TrackedLog,
        violations: &mut Findings,
    ) -> bool {
        violations.mark_checked(Property::PersistBeforeSend);
        let sender = &mut self.senders[at.node.slot()];
        // The acknowledged entries are known only at the end of the step, so record what the disk
        // holds now and compare it then.
        if let Some(index) = info.acknowledged.filter(|&index| index > 0) {
            violations.mark_exercised(OptionalCheck::Acknowledgements);
            sender.unchecked_acks.push(UncheckedAck {
                term: info.term,
                index,
                durable_prefix_hash: log.durable_hash_at(index),
                claims_match: info.granted == Some(true),
                to,
                at,
            });
        }
        // Nearly every message is one of these two, which carry no vote.
        if matches!(info.kind, Kind::AppendEntries | Kind::AppendEntriesReply) && sender.term >= info.term
            || sender.is_durable(info.term, one_vote_a_term::voted_candidate(at, to, info))
            || sender.may_send_before_fsync(info, log)
        {
            return false;
        }
        violations.report(Property::PersistBeforeSend, at, || sender.violation_evidence(at, to, info));
        true
    }

    /// Returns true if the node requested votes in `term`, and its own vote is not durable yet.
    #[inline]
    pub(crate) fn has_unsynced_self_vote(&self, node: NodeId, term: Term) -> bool {
        self.senders[node.slot()].unsynced_self_vote_term == Some(term)
    }

    /// Records that the node acts as leader of `term` without a durable vote for itself. Returns true the first time.
    pub(crate) fn record_unsynced_win(&mut self, node: NodeId, term: Term) -> bool {
        self.senders[node.slot()].unsynced_win_term.replace(term) != Some(term)
    }

    /// Reports a violation if the node's vote for itself in `term` is not durable. Call this when the
    /// node needed that vote to become leader.
    #[cold]
    pub(crate) fn check_self_vote_durable(&self, at: At, term: Term, violations: &mut Findings) {
        let sender = &self.senders[at.node.slot()];
        if self.has_unsynced_self_vote(at.node, term) {
            let request = MessageInfo { kind: Kind::RequestVote, term, ..MessageInfo::default() };
            violations
                .report(Property::PersistBeforeSend, at, || sender.violation_evidence(at, at.node, &request));
        }
    }

    /// Returns true if the node has sent acknowledgements that have not been checked yet.
    #[inline]
    pub(crate) fn has_unchecked_acks(&self, node: NodeId) -> bool {
        !self.senders[node.slot()].unchecked_acks.is_empty()
    }

    /// At the end of a step, checks that each entry the node acknowledged was durable when the
    /// acknowledgement was sent, and is its leader's.
    #[inline(always)]
    pub(crate) fn on_step(
        &mut self,
        at: At,
        (nodes, logs): (&ObservedNodes, &[TrackedLog]),
        replica: &(impl Observe + ?Sized),
        violations: &mut Findings,
    ) {
        let acks = &mut self.senders[at.node.slot()].unchecked_acks;
        let log = &logs[at.node.slot()];
        for ack in &*acks {
            // The disk must have held these very entries, not older ones at the same indexes.
            let is_durable = ack.durable_prefix_hash.is_some()
                && ack.durable_prefix_hash == log.in_memory.hash_at(ack.index);
            let differs =
                |leader_log: &TrackedLog| leader_log.in_memory.hash_at(ack.index) != ack.durable_prefix_hash;
            if !is_durable && !ack.is_entry_replaced(replica) {
                violations.report(Property::PersistBeforeSend, at, || ack.violation_evidence());
            } else if is_durable && ack.claims_match && logs.get(ack.to.slot()).is_some_and(differs) {
                matching_ack::check_mismatch(
                    ack.at,
                    (ack.to, ack.term, ack.index),
                    replica,
                    (nodes, logs),
                    violations,
                );
            }
        }
        acks.clear();
    }

    /// Like [`Self::on_step`] for a step that never ends, if its log is unknown. Only a disk that is too short is then certain.
    pub(crate) fn check_missing_entries(
        &mut self,
        at: At,
        replica: &(impl Observe + ?Sized),
        violations: &mut Findings,
    ) {
        for ack in self.senders[at.node.slot()].unchecked_acks.drain(..) {
            if ack.durable_prefix_hash.is_none() && !ack.is_entry_replaced(replica) {
                violations.report(Property::PersistBeforeSend, at, || ack.violation_evidence());
            }
        }
    }

    /// Discards the crashed node's unchecked acknowledgements. If the node had voted for itself without
    /// persisting the vote, returns the lowest term in which such a vote may have been lost.
    pub(crate) fn on_crash(&mut self, node: NodeId) -> Option<Term> {
        let sender = &mut self.senders[node.slot()];
        sender.unchecked_acks.clear();
        sender.unsynced_win_term = None;
        sender.is_restarting = true;
        sender.unsynced_self_vote_term.take()?;
        // A self-vote that is already on disk survives the crash, so only self-votes in later terms are
        // lost.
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

    /// Returns true if a message may be sent although its term or vote is not durable. For a
    /// RequestVote, also records that the candidate's vote for itself is not durable.
    #[cold]
    fn may_send_before_fsync(&mut self, info: &MessageInfo, log: &TrackedLog) -> bool {
        // Rejections, pre-votes and heartbeat replies rely on no durable state, so they need no fsync.
        if info.kind != Kind::RequestVote {
            return info.granted == Some(false)
                || matches!(info.kind.standard_name(), "PreVote" | "PreVoteReply" | "HeartbeatReply");
        }
        self.unsynced_self_vote_term = Some(info.term);
        // A RequestVote needs either its term or the candidate's whole log to be durable. If a crash lost
        // both, the node could reuse the term and win with votes granted for a log that it no longer has.
        let last_index = log.in_memory.last_index();
        self.term == info.term
            || self.is_restarting
            || log.durable_hash_at(last_index) == log.in_memory.hash_at(last_index)
    }

    /// Describes, for the violation report, the durable term and vote and the message that was ahead of
    /// them.
    fn violation_evidence(&self, at: At, to: NodeId, info: &MessageInfo) -> Vec<Evidence> {
        let term = info.term;
        let disk_statement = Statement::DiskHolds { term: self.term, vote: self.vote };
        let message_statement = match one_vote_a_term::voted_candidate(at, to, info) {
            Some(candidate) => Statement::Voted { candidate, term },
            None => Statement::Sent { kind: info.kind, term, to },
        };
        vec![
            Evidence::for_node(at.node, self.persisted_at, disk_statement),
            Evidence::new(at, message_statement),
        ]
    }
}

impl UncheckedAck {
    /// Returns true if a later leader replaced the entry while the acknowledgement waited for an fsync.
    /// The later leader was elected without the entry, so the earlier leader can no longer commit it.
    #[cold]
    fn is_entry_replaced(&self, replica: &(impl Observe + ?Sized)) -> bool {
        let state = replica.look();
        (1..state.term).contains(&self.term)
            && (self.durable_prefix_hash.is_some()
                || self.index > state.last_index
                || replica.term(self.index).is_none_or(|term| term > self.term))
    }

    /// Describes, for the violation report, the acknowledgement and the entry that was missing on disk.
    fn violation_evidence(self) -> Vec<Evidence> {
        let disk_statement =
            Statement::DiskLacks { index: self.index, other: self.durable_prefix_hash.is_some() };
        let message_statement = Statement::Acknowledged { index: self.index, to: self.to };
        vec![Evidence::new(self.at, disk_statement), Evidence::new(self.at, message_statement)]
    }
}
