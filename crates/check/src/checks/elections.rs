//! The checkers for PreVote, CheckQuorum and leadership transfer. They share data: whether a pre-vote is
//! allowed depends on the voter's leader contact, and a transfer target may request votes despite it.

use crate::checkers::membership::configuration_use::ConfigHistory;
use crate::checkers::pre_vote::pre_vote_by_the_rule::PreVoteGrantChecker;
use crate::checkers::pre_vote::pre_vote_changes_nothing::PreVoteSideEffectChecker;
use crate::checkers::stays_with_leader::LeaderStickinessChecker;
use crate::checkers::transfer::transfer_by_the_rule::TimeoutNowChecker;
use crate::checks::Checks;
use crate::finding::Findings;
use crate::observe::{MessageInfo, Observation, Observe, Role};
use crate::state::logs::TrackedLog;
use crate::state::observations::ObservedStep;
use crate::types::{At, Entry, NodeId, Term};

/// The checkers for PreVote, leader stickiness and leadership transfer.
#[derive(Clone, Debug, Default)]
pub(super) struct ElectionFeatureCheckers {
    /// A bitmask of the nodes that need a pre-vote, transfer or other deferred check when their step
    /// ends.
    nodes_with_deferred_checks: u64,
    pub(super) pre_vote_side_effects: PreVoteSideEffectChecker,
    pre_vote_grants: PreVoteGrantChecker,
    pub(super) stickiness: LeaderStickinessChecker,
    timeout_now: TimeoutNowChecker,
}

impl ElectionFeatureCheckers {
    pub(super) fn reset(&mut self, node_count: usize) {
        self.nodes_with_deferred_checks = 0;
        self.pre_vote_side_effects.reset();
        self.pre_vote_grants.reset(node_count);
        self.stickiness.reset(node_count);
        self.timeout_now.reset();
    }

    /// Returns true if the node needs a pre-vote, transfer or other deferred check when its step ends.
    #[inline]
    pub(super) fn has_deferred_checks(&self, node: NodeId) -> bool {
        self.nodes_with_deferred_checks & node.bit() != 0
    }

    /// Marks the node as having deferred checks to run when its current step ends.
    pub(super) fn schedule_deferred_checks(&mut self, node: NodeId) {
        self.nodes_with_deferred_checks |= node.bit();
    }

    /// Records an outgoing non-standard message, such as PreVote or TimeoutNow.
    #[inline(never)]
    pub(super) fn on_send(&mut self, at: At, to: NodeId, info: &MessageInfo) {
        let is_pre_vote = self.pre_vote_grants.on_send(at, to, info);
        let is_timeout_now = self.timeout_now.on_send(at, to, info.kind);
        // Checking a grant requires the voter's last leader contact, which is not tracked by default.
        if is_pre_vote {
            self.stickiness.enable();
        }
        // After TimeoutNow, voters may elect the transfer target despite their active leader
        // (thesis §4.2.3).
        if is_timeout_now {
            self.stickiness.record_timeout_now(to, info.term);
        }
        if is_pre_vote || is_timeout_now {
            self.nodes_with_deferred_checks |= at.node.bit();
        }
    }

    /// Records a non-standard message, such as PreVote or TimeoutNow, that a node is about to handle.
    #[inline(never)]
    pub(super) fn on_receive(
        &mut self,
        at: At,
        from: NodeId,
        info: &MessageInfo,
        state_before: &Observation,
        log: &TrackedLog,
    ) {
        let is_pre_vote = self.pre_vote_side_effects.on_receive(at, from, info.kind, state_before, log);
        if is_pre_vote || self.timeout_now.on_receive(at, from, info, state_before.term) {
            self.nodes_with_deferred_checks |= at.node.bit();
        }
    }

    /// Runs the pre-vote and leadership transfer checkers at the end of a node's step.
    #[inline(never)]
    pub(super) fn on_step(
        &mut self,
        at: At,
        state: &Observation,
        replica: &(impl Observe + ?Sized),
        log: &TrackedLog,
        violations: &mut Findings,
    ) {
        self.nodes_with_deferred_checks &= !at.node.bit();
        let requester = self.pre_vote_side_effects.on_step(at, state, log, violations);
        self.pre_vote_grants.on_step(at, state, requester, replica, &self.stickiness, violations);
        if self.timeout_now.on_step(at, state, replica, violations) {
            // Voters cannot know that the TimeoutNow was stale, so their votes are not violations.
            self.stickiness.record_timeout_now(at.node, state.term - 1);
        }
    }

    /// Forgets the pre-votes and TimeoutNow messages of the step in which the node crashed.
    pub(super) fn on_crash(&mut self, at: At) {
        self.nodes_with_deferred_checks &= !at.node.bit();
        self.pre_vote_side_effects.on_crash(at.node);
        self.pre_vote_grants.on_crash(at);
        self.stickiness.on_crash(at.node);
        self.timeout_now.on_crash(at.node);
    }
}

impl Checks {
    /// Updates the election-related checkers after a node's role or term has changed.
    #[inline(never)]
    pub(super) fn on_role_or_term_change(&mut self, step: &ObservedStep) {
        self.figure_2.on_role_or_term_change(step);
        self.election_features.stickiness.on_term(step.at.node, step.after.term);
        if step.before.role == Role::Leader {
            self.election_features.stickiness.on_step_down(step.at.node, step.before.term);
        }
        let Self { deferred, quorums, violations, .. } = self;
        let at = step.at;
        if step.became_leader() {
            deferred.read_quorum.on_elected(at);
            deferred.transfers.record_leader(at.node, step.after.term);
        }
        // The first observation after a start shows a recovered term, not a new one.
        if step.after.term <= step.before.term || self.nodes.running_mask & at.node.bit() == 0 {
            return;
        }
        let leader_contact =
            self.election_features.stickiness.acknowledged_leader(at, step.before.term, step.before.role);
        deferred.pre_vote_quorum.on_term_change(
            step,
            violations.cause_tracker.handled_message(at),
            leader_contact,
            quorums,
            violations,
        );
        // With a fixed membership, every node is a voter and may be a candidate.
        if quorums.has_dynamic_membership && step.after.role != Role::Follower {
            let log = &self.logs[at.node.slot()].in_memory;
            let config_history = ConfigHistory {
                configurations: &deferred.config_entries,
                log,
                initial_config: quorums.initial_config,
                wiped_nodes: quorums.wiped_nodes,
            };
            let members = quorums.active_config(at.node);
            if let Some(early_config) = deferred.early_configs[at.node.slot()] {
                config_history.check_config_kept(at, early_config, members, violations);
            }
            // A sole voter may win and change its configuration in one step.
            if step.after.role == Role::Candidate {
                config_history.check_candidate(step, members, violations);
            }
        }
    }

    /// Checks whether a node erases its vote by persisting `term` with an empty votedFor.
    /// `appended_entries` are the entries in the same disk write.
    #[cold]
    pub(super) fn check_vote_not_erased(&mut self, at: At, term: Term, appended_entries: &[Entry]) {
        // If the disk had no vote for this term, nothing was erased.
        let Some(candidate) = self.persist_before_send.durable_vote(at.node, term) else { return };
        let last_index = self.logs[at.node.slot()].in_memory.last_index();
        let last_entry = || (last_index > 0).then(|| self.entry_in_memory(at.node, last_index)).flatten();
        // If the node's log has an entry of this term, the up-to-date check makes it reject every other
        // candidate of the term, so erasing the vote is harmless.
        if appended_entries.last().copied().or_else(last_entry).is_none_or(|entry| entry.term < term) {
            let leader = self.election_safety.leader_of(term);
            self.one_vote_per_term.on_vote_erased(at, term, candidate, leader, &mut self.violations);
        }
    }
}
