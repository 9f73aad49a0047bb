//! Pre-vote changes nothing (thesis §9.6): handling a pre-vote request does not change a node's state.
//!
//! A node that cannot win an election requests pre-votes repeatedly. If its requests changed terms or
//! reset election timers, it would disrupt the cluster as much as it does without PreVote.
//!
//! The commit index is an exception: a request may carry a commit index, which is valid from any
//! sender. raft-rs does this, and a candidate that learns of a new configuration this way abandons
//! its election. A leader may also append entries that it had queued, as an event loop does after
//! any message.
//!
//! The checker saves a node's state when the node begins to handle the request, and compares it
//! with the state after the step.

use crate::finding::Findings;
use crate::finding::statement::{Changed, Evidence, Statement};
use crate::observe::{Kind, Observation, Role};
use crate::property::Property;
use crate::state::logs::TrackedLog;
use crate::state::prefix_hashes::PrefixHash;
use crate::types::{At, Index, NodeId};

/// The name by which the checker recognises a pre-vote request, in any Raft implementation.
const PRE_VOTE_MESSAGE_NAME: &str = "PreVote";

/// Checks that handling a pre-vote request leaves the receiver's state unchanged.
#[derive(Clone, Debug, Default)]
pub(crate) struct PreVoteSideEffectChecker {
    unfinished_steps: Vec<PreVoteStep>,
}

#[derive(Clone, Copy, Debug)]
struct PreVoteStep {
    at: At,
    from: NodeId,
    state_before: Observation,
    log_end_before: LogEnd,
    /// The first hard-state write or timer reset that the simulator reported during this step.
    side_effect: Option<Changed>,
}

/// The end of a log: its last index and the prefix hash at that index.
type LogEnd = (Index, Option<PrefixHash>);

fn log_end(log: &TrackedLog) -> LogEnd {
    let last_index = log.in_memory.last_index();
    (last_index, log.in_memory.hash_at(last_index))
}

impl PreVoteSideEffectChecker {
    pub(crate) fn reset(&mut self) {
        self.unfinished_steps.clear();
    }

    /// Records that a node is about to handle a message that is not one of Raft's basic RPCs. Returns
    /// true if the message is a pre-vote request.
    pub(crate) fn on_receive(
        &mut self,
        at: At,
        from: NodeId,
        kind: Kind,
        state_before: &Observation,
        log: &TrackedLog,
    ) -> bool {
        let is_request = kind.standard_name() == PRE_VOTE_MESSAGE_NAME;
        if is_request {
            // Discard an earlier step of this node that never finished.
            self.take_unfinished_step(at.node);
            self.unfinished_steps.push(PreVoteStep {
                at,
                from,
                state_before: *state_before,
                log_end_before: log_end(log),
                side_effect: None,
            });
        }
        is_request
    }

    /// Records a hard-state write or timer reset that happened while the node handled a pre-vote
    /// request.
    pub(crate) fn record_side_effect(&mut self, node: NodeId, side_effect: Changed) {
        if let Some(step) = self.unfinished_steps.iter_mut().find(|step| step.at.node == node) {
            // A write of the unchanged term without a vote may only flush an earlier step's change, so ignore
            // it here. `one_vote_a_term.rs` checks whether the write erases a vote.
            if side_effect != (Changed::HardState { term: step.state_before.term, vote: None }) {
                step.side_effect.get_or_insert(side_effect);
            }
        }
    }

    /// Checks a finished step, and returns the sender of the pre-vote request that it handled, if any. A
    /// step that was interrupted by a disk failure is not checked.
    pub(crate) fn on_step(
        &mut self,
        at: At,
        state_after: &Observation,
        log: &TrackedLog,
        violations: &mut Findings,
    ) -> Option<NodeId> {
        let step = self.take_unfinished_step(at.node).filter(|step| step.at.step == at.step)?;
        violations.mark_checked(Property::PreVoteChangesNothing);
        if let Some(state_change) = step.state_change(state_after, log_end(log)) {
            violations.report(Property::PreVoteChangesNothing, at, || {
                let request_statement = Statement::HandledPreVote { from: step.from };
                vec![
                    Evidence::new(step.at, request_statement),
                    Evidence::new(at, Statement::Changed(state_change)),
                ]
            });
        }
        Some(step.from)
    }

    /// Discards the crashed node's unfinished step.
    pub(crate) fn on_crash(&mut self, node: NodeId) {
        self.take_unfinished_step(node);
    }

    fn take_unfinished_step(&mut self, node: NodeId) -> Option<PreVoteStep> {
        let position = self.unfinished_steps.iter().position(|step| step.at.node == node)?;
        Some(self.unfinished_steps.swap_remove(position))
    }
}

impl PreVoteStep {
    /// Returns how this step changed the node's state. Of several changes, returns the most disruptive.
    fn state_change(&self, state_after: &Observation, log_end_after: LogEnd) -> Option<Changed> {
        let state_before = &self.state_before;
        // The request may carry a commit index, from which a candidate can learn of a new
        // configuration and abandon its election, as in raft-rs.
        let abandons_election = (state_before.role, state_after.role) == (Role::Candidate, Role::Follower)
            && state_after.commit_index > state_before.commit_index;
        if state_after.term != state_before.term {
            Some(Changed::Term { from: state_before.term, to: state_after.term })
        } else if abandons_election && log_end_after == self.log_end_before {
            None
        } else if state_after.role != state_before.role {
            Some(Changed::Role { from: state_before.role, to: state_after.role })
        } else if log_end_after != self.log_end_before && state_after.role != Role::Leader {
            // A leader is exempt, because it may append queued proposals after any message.
            Some(Changed::Log { last: log_end_after.0 })
        } else {
            self.side_effect
        }
    }
}
