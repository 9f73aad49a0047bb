//! Pre-vote changes nothing (thesis §9.6): handling a pre-vote request does not change a node's state.
//!
//! A node that cannot win an election requests pre-votes repeatedly. If its requests changed terms or
//! reset election timers, it would disrupt the cluster as much as it does without PreVote.
//!
//! The commit index is an exception: a request may carry one, which is valid whoever sends it. raft-rs
//! does this, and a candidate that learns of a new configuration this way abandons its election.
//! A leader may also append entries that it had queued, as an event loop does after any message.
//!
//! The checker remembers the state of a node when it begins to handle the request, and compares it with the state after
//! the step.

use crate::finding::Findings;
use crate::finding::statement::{Changed, Evidence, Statement};
use crate::observe::{Kind, Observation, Role};
use crate::property::Property;
use crate::state::logs::Log;
use crate::state::prefix_ids::PrefixId;
use crate::types::{At, Index, NodeId};

/// The standard name of a pre-vote request.
const PRE_VOTE_NAME: &str = "PreVote";

/// The unfinished steps that handle a pre-vote request.
#[derive(Clone, Debug, Default)]
pub(crate) struct PreVoteChangesNothing {
    steps: Vec<PendingStep>,
}

#[derive(Clone, Copy, Debug)]
struct PendingStep {
    at: At,
    from: NodeId,
    before: Observation,
    log: LogEnd,
    /// The first state change that the simulator reported during this step.
    side_effect: Option<Changed>,
}

/// The end of a log: its last index and the id of the whole log.
type LogEnd = (Index, Option<PrefixId>);

fn log_end(log: &Log) -> LogEnd {
    let last = log.memory.last_index();
    (last, log.memory.id(last))
}

impl PreVoteChangesNothing {
    pub(crate) fn reset(&mut self) {
        self.steps.clear();
    }

    /// Records an extension message that a node is about to handle. Returns true if it is a pre-vote request.
    pub(crate) fn on_receive(
        &mut self,
        at: At,
        from: NodeId,
        kind: Kind,
        before: &Observation,
        log: &Log,
    ) -> bool {
        let is_request = kind.standard_name() == PRE_VOTE_NAME;
        if is_request {
            // Discard an earlier step of this node that never finished.
            self.take_step(at.node);
            self.steps.push(PendingStep { at, from, before: *before, log: log_end(log), side_effect: None });
        }
        is_request
    }

    /// Records a state change that the simulator saw in the node's unfinished step.
    pub(crate) fn record_change(&mut self, node: NodeId, change: Changed) {
        if let Some(step) = self.steps.iter_mut().find(|step| step.at.node == node) {
            // This write may flush an earlier step's change. `one_vote_a_term` checks whether it erases a vote.
            if change != (Changed::HardState { term: step.before.term, vote: None }) {
                step.side_effect.get_or_insert(change);
            }
        }
    }

    /// Checks a finished step, and returns the sender of the pre-vote request that it handled, if any. A
    /// step that was interrupted by a disk failure is not checked.
    pub(crate) fn on_step(
        &mut self,
        at: At,
        after: &Observation,
        log: &Log,
        findings: &mut Findings,
    ) -> Option<NodeId> {
        let step = self.take_step(at.node).filter(|step| step.at.step == at.step)?;
        findings.observe(Property::PreVoteChangesNothing);
        if let Some(change) = step.state_change(after, log_end(log)) {
            findings.report(Property::PreVoteChangesNothing, at, || {
                let request = Statement::HandledPreVote { from: step.from };
                vec![Evidence::new(step.at, request), Evidence::new(at, Statement::Changed(change))]
            });
        }
        Some(step.from)
    }

    /// Discards the crashed node's unfinished step.
    pub(crate) fn on_crash(&mut self, node: NodeId) {
        self.take_step(node);
    }

    fn take_step(&mut self, node: NodeId) -> Option<PendingStep> {
        let position = self.steps.iter().position(|step| step.at.node == node)?;
        Some(self.steps.swap_remove(position))
    }
}

impl PendingStep {
    /// Returns the state change made by this step; the most disruptive one if there are several.
    fn state_change(&self, after: &Observation, log: LogEnd) -> Option<Changed> {
        let before = &self.before;
        // The request may carry a commit index, from which a candidate can learn of a new
        // configuration and abandon its election, as in raft-rs.
        let abandons_election = (before.role, after.role) == (Role::Candidate, Role::Follower)
            && after.commit_index > before.commit_index;
        if after.term != before.term {
            Some(Changed::Term { from: before.term, to: after.term })
        } else if abandons_election && log == self.log {
            None
        } else if after.role != before.role {
            Some(Changed::Role { from: before.role, to: after.role })
        } else if log != self.log && after.role != Role::Leader {
            // A leader is exempt, because it may append queued proposals after any message.
            Some(Changed::Log { last: log.0 })
        } else {
            self.side_effect
        }
    }
}
