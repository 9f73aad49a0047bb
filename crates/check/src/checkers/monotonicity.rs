//! Monotonicity (figure 2): commit and applied indexes never decrease between a node's start and its
//! next crash. A matchIndex never decreases during a leader's term. Also, applied <= commit <= last.
//! A reply that advances matchIndex leaves nextIndex above it, and is not older than that entry.
//!
//! The checker compares a node's state before and after each step, and remembers the highest
//! matchIndex for each leader and peer. After a step it checks only the peers that the leader
//! exchanged messages with in that step. The audit (the full comparison of all logs) checks every
//! peer.

use crate::checkers::acknowledged_matches::PeerAcknowledgement;
use crate::exercised::OptionalCheck;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{Kind, MessageInfo, Observation, Observe, Progress, Role};
use crate::property::Property;
use crate::state::logs::TrackedLog;
use crate::state::observations::{ObservedNodes, ObservedStep};
use crate::types::{At, Index, NodeId, Term};

/// Checks that commitIndex, lastApplied and matchIndex never decrease and stay within their bounds.
#[derive(Clone, Debug, Default)]
pub(crate) struct MonotonicityChecker {
    node_count: usize,
    /// The highest observed matchIndex, as a matrix with one row per leader and one column per peer.
    match_indexes: Vec<ObservedMatchIndex>,
    /// What each node has heard from each peer, in the same layout.
    acknowledgements: Vec<PeerAcknowledgement>,
    /// For each node, a bitmask of the peers that it exchanged messages with in its current step.
    contacted_peers: Vec<u64>,
    /// The nodes whose disks were wiped, and their terms at the time.
    wiped_nodes: Vec<(NodeId, Term)>,
    /// The latest acknowledgement that a node has received from an earlier term than its own.
    stale_reply: Option<StaleReply>,
}

#[derive(Clone, Copy, Debug)]
struct StaleReply {
    at: At,
    peer: NodeId,
    term: Term,
    index: Index,
}

#[derive(Clone, Copy, Debug, Default)]
struct ObservedMatchIndex {
    index: Index,
    at: At,
}

impl MonotonicityChecker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.node_count = node_count;
        self.match_indexes.clear();
        self.match_indexes.resize(node_count * node_count, ObservedMatchIndex::default());
        self.acknowledgements.clear();
        self.acknowledgements.resize(node_count * node_count, PeerAcknowledgement::default());
        self.wiped_nodes.clear();
        self.stale_reply = None;
        self.contacted_peers.clear();
        self.contacted_peers.resize(node_count, 0);
    }

    /// Records that the current step of `node` exchanges a message with `peer`.
    #[inline]
    pub(crate) fn record_peer_contact(&mut self, node: NodeId, peer: NodeId) {
        // The system under test supplies the peer's id, so the id may be outside the cluster.
        if peer.slot() < self.node_count {
            self.contacted_peers[node.slot()] |= peer.bit();
        }
    }

    /// Records a message from `peer` that `node` is about to handle in `term`.
    #[inline]
    pub(crate) fn on_receive(&mut self, node: NodeId, peer: NodeId, info: &MessageInfo, term: Term) {
        self.record_peer_contact(node, peer);
        if info.kind != Kind::AppendEntries && peer.slot() < self.node_count {
            self.acknowledgements[node.slot() * self.node_count + peer.slot()].record(info, term);
        }
    }

    /// Records that a node is about to handle a message from an earlier term.
    #[cold]
    pub(crate) fn on_stale_message(&mut self, at: At, peer: NodeId, info: &MessageInfo) {
        if let (Kind::AppendEntriesReply, Some(true), Some(index)) =
            (info.kind, info.granted, info.acknowledged)
        {
            self.stale_reply = Some(StaleReply { at, peer, term: info.term, index });
        }
    }

    /// Forgets the leader's matchIndex for the nodes in `node_mask`. These nodes have joined or left
    /// its voters or learners, so the leader may reset their replication progress.
    pub(crate) fn reset_match_indexes(&mut self, leader: NodeId, node_mask: u64) {
        let leader_match_indexes =
            &mut self.match_indexes[leader.slot() * self.node_count..][..self.node_count];
        let is_reset = |(node, _): &(usize, &mut ObservedMatchIndex)| node_mask >> node & 1 == 1;
        leader_match_indexes
            .iter_mut()
            .enumerate()
            .filter(is_reset)
            .for_each(|(_, record)| *record = ObservedMatchIndex::default());
    }

    /// Records that the node's disk was wiped in `term`, losing entries that it had acknowledged.
    /// Leaders up to that term may lower the node's matchIndex, even repeatedly, because
    /// acknowledgements from before the wipe can still be in flight.
    pub(crate) fn on_wipe(&mut self, node: NodeId, term: Term) {
        self.wiped_nodes.push((node, term));
    }

    pub(crate) fn on_crash(&mut self, node: NodeId) {
        self.contacted_peers[node.slot()] = 0;
    }

    #[inline]
    pub(crate) fn on_step(
        &mut self,
        step: &ObservedStep,
        replica: &(impl Observe + ?Sized),
        violations: &mut Findings,
    ) {
        violations.mark_checked(Property::Monotonicity);
        let (before, after) = (&step.before, &step.after);
        let has_decreased =
            after.commit_index < before.commit_index || after.last_applied < before.last_applied;
        // Entries that a snapshot covers are committed, even if the node restarted with a lower commit index.
        let applied_past_commit =
            after.last_applied > after.commit_index && after.last_applied > replica.snapshot().0;
        let index_out_of_bounds = applied_past_commit || after.commit_index > after.last_index;
        if has_decreased || index_out_of_bounds {
            report_index_violation(step, violations);
        }
        // matchIndex is reinitialized after each election (figure 2).
        if step.became_leader() {
            let match_index_row_start = step.at.node.slot() * self.node_count;
            self.match_indexes[match_index_row_start..match_index_row_start + self.node_count]
                .fill(ObservedMatchIndex::default());
        }
    }

    /// If the node is leader, checks matchIndex and nextIndex for the peers that it exchanged messages
    /// with in this step.
    #[inline(always)]
    pub(crate) fn check_contacted_peers(
        &mut self,
        at: At,
        state: &Observation,
        replica: &(impl Observe + ?Sized),
        cluster: (&ObservedNodes, &[TrackedLog]),
        violations: &mut Findings,
    ) {
        let peer_mask = std::mem::take(&mut self.contacted_peers[at.node.slot()]);
        // Check only the peers that the leader exchanged messages with in this step. `Checks::audit`, the
        // slow check of the whole cluster, covers the other peers.
        if peer_mask != 0 && state.role == Role::Leader {
            self.check_peers(at, state.term, peer_mask, replica, cluster, violations);
        }
    }

    /// Checks the leader's matchIndex and nextIndex for these peers.
    #[inline(never)]
    pub(crate) fn check_peers(
        &mut self,
        at: At,
        term: Term,
        mut peer_mask: u64,
        replica: &(impl Observe + ?Sized),
        cluster: (&ObservedNodes, &[TrackedLog]),
        violations: &mut Findings,
    ) {
        while peer_mask != 0 {
            let peer = NodeId(peer_mask.trailing_zeros() as u8);
            peer_mask &= peer_mask - 1;
            let Some(progress) = replica.progress(peer) else { continue };
            violations.mark_exercised(OptionalCheck::MatchIndex);
            if progress.match_index
                != self.match_indexes[at.node.slot() * self.node_count + peer.slot()].index
                || progress.next_index <= progress.match_index
            {
                self.check_peer((at, term), (peer, progress), replica, cluster, violations);
            }
        }
    }

    /// Checks a matchIndex that differs from the highest one so far, or that nextIndex does not exceed.
    #[inline(never)]
    fn check_peer(
        &mut self,
        (at, term): (At, Term),
        (peer, progress): (NodeId, Progress),
        replica: &(impl Observe + ?Sized),
        cluster: (&ObservedNodes, &[TrackedLog]),
        violations: &mut Findings,
    ) {
        let (match_index, next_index) = (progress.match_index, progress.next_index);
        let highest_match = &mut self.match_indexes[at.node.slot() * self.node_count + peer.slot()];
        // A leader may lower the matchIndex of a peer that has lost its disk.
        if match_index < highest_match.index
            && !self.wiped_nodes.iter().any(|&(node, wiped_term)| node == peer && term <= wiped_term)
        {
            let previous_match = *highest_match;
            let match_evidence =
                move |at, index| Evidence::new(at, Statement::MatchIndex { term, index, peer });
            let evidence = move || {
                vec![match_evidence(previous_match.at, previous_match.index), match_evidence(at, match_index)]
            };
            violations.report(Property::Monotonicity, at, evidence);
        } else if next_index <= match_index
            && ((1..match_index).contains(&highest_match.index)
                || replica.keeps_next_index_above_match_index())
        {
            // Only a success must advance nextIndex. A late rejection may lower it to any index (figure 2). After a
            // membership change, the earlier matchIndex is unknown.
            let match_statement = Statement::MatchIndex { term, index: match_index, peer };
            let next_statement = Statement::NextIndex { term, index: next_index, peer };
            let evidence =
                move || vec![Evidence::new(at, match_statement), Evidence::new(at, next_statement)];
            violations.report(Property::Monotonicity, at, evidence);
        }
        if match_index > highest_match.index {
            *highest_match = ObservedMatchIndex { index: match_index, at };
            let is_cause =
                |reply: &StaleReply| (reply.at.step, reply.peer, reply.index) == (at.step, peer, match_index);
            let heard = self.acknowledgements[at.node.slot() * self.node_count + peer.slot()];
            if let Some(reply) = self.stale_reply.filter(is_cause) {
                check_stale_reply(reply, replica, violations);
            } else if !heard.supports(term, match_index, (at.node, peer), cluster) && self.sees_messages() {
                let statement = Statement::UnacknowledgedMatch { peer, term, index: match_index };
                violations.report(Property::Monotonicity, at, || vec![Evidence::new(at, statement)]);
            }
        }
    }

    /// Returns false for a caller of the checks that reports no received messages, and so shows no acknowledgements.
    fn sees_messages(&self) -> bool {
        self.acknowledgements.iter().any(|heard| *heard != PeerAcknowledgement::default())
    }

    /// Reports a log that changed by an implausibly large number of entries.
    #[cold]
    pub(crate) fn report_huge_log_change(
        at: At,
        previous_last_index: Index,
        last_index: Index,
        violations: &mut Findings,
    ) {
        let previous_log_end = Statement::FollowedUpTo { index: previous_last_index };
        let reported_log_end = Statement::ReportedTooFar { last: last_index };
        violations.report(Property::Monotonicity, at, || {
            vec![Evidence::new(at, previous_log_end), Evidence::new(at, reported_log_end)]
        });
    }
}

/// Checks a reply from an earlier term that has advanced matchIndex. A design that identifies the entry by its term
/// may use such a reply, so it fails only if the entry is newer than the reply.
#[cold]
fn check_stale_reply(reply: StaleReply, replica: &(impl Observe + ?Sized), violations: &mut Findings) {
    let StaleReply { at, peer, term: reply_term, index } = reply;
    if let Some(entry_term) = replica.term(index).filter(|entry_term| *entry_term > reply_term) {
        let statement = Statement::CountedStaleReply { peer, reply_term, index, entry_term };
        violations.report(Property::Monotonicity, at, || vec![Evidence::new(at, statement)]);
    }
}

/// Reports the first rule that the node broke: commitIndex decreased, lastApplied decreased,
/// lastApplied exceeds commitIndex, or commitIndex exceeds the last log index.
#[cold]
fn report_index_violation(step: &ObservedStep, violations: &mut Findings) {
    let (before, after) = (&step.before, &step.after);
    let commit_statement = |index| Statement::CommitIndex { index };
    let applied_statement = |index| Statement::AppliedUpTo { index };
    let log_end_statement = |last_index| Statement::LogUpTo { last: last_index };
    let statements = if after.commit_index < before.commit_index {
        [
            (step.before_state_since, commit_statement(before.commit_index)),
            (step.at, commit_statement(after.commit_index)),
        ]
    } else if after.last_applied < before.last_applied {
        [
            (step.before_state_since, applied_statement(before.last_applied)),
            (step.at, applied_statement(after.last_applied)),
        ]
    } else if after.last_applied > after.commit_index {
        [(step.at, commit_statement(after.commit_index)), (step.at, applied_statement(after.last_applied))]
    } else {
        [(step.at, log_end_statement(after.last_index)), (step.at, commit_statement(after.commit_index))]
    };
    let evidence = || statements.into_iter().map(|(at, statement)| Evidence::new(at, statement)).collect();
    violations.report(Property::Monotonicity, step.at, evidence);
}
