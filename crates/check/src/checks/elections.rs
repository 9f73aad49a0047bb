//! The checkers for PreVote, CheckQuorum and leadership transfer. They share data: whether a pre-vote is
//! allowed depends on the voter's leader contact, and a transfer target may request votes despite it.

use crate::checkers::membership::configuration_use::ConfigHistory;
use crate::checkers::pre_vote::pre_vote_by_the_rule::PreVoteByTheRule;
use crate::checkers::pre_vote::pre_vote_changes_nothing::PreVoteChangesNothing;
use crate::checkers::stays_with_leader::StaysWithLeader;
use crate::checkers::transfer::transfer_by_the_rule::TransferByTheRule;
use crate::checks::Checks;
use crate::finding::Findings;
use crate::observe::{MessageInfo, Observation, Observe, Role};
use crate::state::logs::Log;
use crate::state::observations::ObservedStep;
use crate::types::{At, Entry, NodeId, Term};

/// The feature checkers, and the nodes whose unfinished steps they must check.
#[derive(Clone, Debug, Default)]
pub(super) struct FeatureCheckers {
    /// The nodes whose unfinished step has a pre-vote, a transfer or a claim to check, as a set.
    pending_nodes: u64,
    pub(super) pre_vote: PreVoteChangesNothing,
    pre_vote_by_the_rule: PreVoteByTheRule,
    pub(super) stays_with_leader: StaysWithLeader,
    transfer_by_the_rule: TransferByTheRule,
}

impl FeatureCheckers {
    pub(super) fn reset(&mut self, nodes: usize) {
        self.pending_nodes = 0;
        self.pre_vote.reset();
        self.pre_vote_by_the_rule.reset(nodes);
        self.stays_with_leader.reset(nodes);
        self.transfer_by_the_rule.reset();
    }

    /// Returns true if the unfinished step of the node has a pre-vote, a transfer or a claim to check.
    #[inline]
    pub(super) fn has_pending(&self, node: NodeId) -> bool {
        self.pending_nodes & node.bit() != 0
    }

    /// The unfinished step of the node must be checked when it ends.
    pub(super) fn mark_pending(&mut self, node: NodeId) {
        self.pending_nodes |= node.bit();
    }

    /// Records a sent extension message.
    #[inline(never)]
    pub(super) fn on_send(&mut self, at: At, to: NodeId, info: &MessageInfo) {
        let is_pre_vote = self.pre_vote_by_the_rule.on_send(at, to, info);
        let is_timeout_now = self.transfer_by_the_rule.on_send(at, to, info.kind);
        // Checking a grant requires the voter's last leader contact, which is not tracked by default.
        if is_pre_vote {
            self.stays_with_leader.enable();
        }
        // Voters may now elect the target despite their active leader (thesis §4.2.3).
        if is_timeout_now {
            self.stays_with_leader.record_timeout_now(to, info.term);
        }
        if is_pre_vote || is_timeout_now {
            self.pending_nodes |= at.node.bit();
        }
    }

    /// Records an extension message that a node is about to handle.
    #[inline(never)]
    pub(super) fn on_receive(
        &mut self,
        at: At,
        from: NodeId,
        info: &MessageInfo,
        before: &Observation,
        log: &Log,
    ) {
        let is_pre_vote = self.pre_vote.on_receive(at, from, info.kind, before, log);
        if is_pre_vote || self.transfer_by_the_rule.on_receive(at, from, info, before.term) {
            self.pending_nodes |= at.node.bit();
        }
    }

    /// Runs the feature checkers at the end of a step that was marked for them.
    #[inline(never)]
    pub(super) fn on_step(
        &mut self,
        at: At,
        state: &Observation,
        replica: &(impl Observe + ?Sized),
        log: &Log,
        findings: &mut Findings,
    ) {
        self.pending_nodes &= !at.node.bit();
        let requester = self.pre_vote.on_step(at, state, log, findings);
        self.pre_vote_by_the_rule.on_step(at, state, requester, replica, &self.stays_with_leader, findings);
        if self.transfer_by_the_rule.on_step(at, state, replica, findings) {
            // Voters cannot know that the TimeoutNow was stale, so their votes are not violations.
            self.stays_with_leader.record_timeout_now(at.node, state.term - 1);
        }
    }

    /// Discards the crashed node's unfinished step.
    pub(super) fn on_crash(&mut self, at: At) {
        self.pending_nodes &= !at.node.bit();
        self.pre_vote.on_crash(at.node);
        self.pre_vote_by_the_rule.on_crash(at);
        self.stays_with_leader.on_crash(at.node);
        self.transfer_by_the_rule.on_crash(at.node);
    }
}

impl Checks {
    /// Updates the election-related checkers after a node's role or term has changed.
    #[inline(never)]
    pub(super) fn on_role_or_term_change(&mut self, step: &ObservedStep) {
        let Self { claim_checks, quorums, findings, .. } = self;
        let at = step.at;
        if step.became_leader() {
            claim_checks.reads.on_elected(at);
            claim_checks.transfers.record_leader(at.node, step.after.term);
        }
        // The first observation after a start shows a recovered term, not a new one.
        if step.after.term <= step.before.term || self.nodes.up & at.node.bit() == 0 {
            return;
        }
        let leader =
            self.features.stays_with_leader.acknowledged_leader(at, step.before.term, step.before.role);
        claim_checks.pre_votes.on_term_change(
            step,
            findings.triage.handled_message(at),
            leader,
            quorums,
            findings,
        );
        // With a fixed membership, every node is a voter and may be a candidate.
        if quorums.is_dynamic && step.after.role == Role::Candidate {
            let log = &self.logs[at.node.slot()].memory;
            let history =
                ConfigHistory { configurations: &claim_checks.configurations, log, initial: quorums.initial };
            history.check_candidate(step, quorums.config_of(at.node), findings);
        }
    }

    /// Checks for an erased vote when a node persists `term` without one, together with `appended`.
    #[cold]
    pub(super) fn persisted_no_vote(&mut self, at: At, term: Term, appended: &[Entry]) {
        // If the disk had no vote for this term, nothing was erased.
        let Some(candidate) = self.persist_before_send.durable_vote(at.node, term) else { return };
        let last_index = self.logs[at.node.slot()].memory.last_index();
        let last_entry = || (last_index > 0).then(|| self.entry_in_memory(at.node, last_index)).flatten();
        // With an entry of the term, the up-to-date check rejects all of the term's other candidates.
        if appended.last().copied().or_else(last_entry).is_none_or(|entry| entry.term < term) {
            let leader = self.election_safety.leader_of(term);
            self.one_vote_a_term.on_vote_erased(at, term, candidate, leader, &mut self.findings);
        }
    }
}
