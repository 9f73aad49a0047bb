//! Pre-vote changes nothing (thesis §9.6): a node that is asked for a pre-vote answers it and stays as it is.
//!
//! A server that cannot win an election asks for pre-votes again and again. If its requests moved terms or held back
//! election timers, it would disturb the cluster as much as it does without pre-votes.
//!
//! The commit index is an exception: a request may say what is committed, which is worth knowing whoever says it. raft-rs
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
use crate::state::prefix_ids::Id;
use crate::types::{At, Index, NodeId};

/// The name of the message that asks for a pre-vote.
const REQUEST: &str = "PreVote";

/// The unfinished steps that handle a request for a pre-vote.
#[derive(Clone, Debug, Default)]
pub(crate) struct PreVoteChangesNothing {
    steps: Vec<Step>,
}

#[derive(Clone, Copy, Debug)]
struct Step {
    at: At,
    from: NodeId,
    before: Observation,
    log: End,
    /// What the world has seen the node do in this step.
    did: Option<Changed>,
}

/// The end of a log: its last index and the id of the whole log.
type End = (Index, Option<Id>);

fn end(log: &Log) -> End {
    let last = log.memory.last_index();
    (last, log.memory.id(last))
}

impl PreVoteChangesNothing {
    pub(crate) fn reset(&mut self) {
        self.steps.clear();
    }

    /// A node is about to handle a message that the paper does not have. Returns true if it is a request for a pre-vote.
    pub(crate) fn received(
        &mut self,
        at: At,
        from: NodeId,
        kind: Kind,
        before: &Observation,
        log: &Log,
    ) -> bool {
        let is_request = kind.standard_name() == REQUEST;
        if is_request {
            self.take(at.node);
            self.steps.push(Step { at, from, before: *before, log: end(log), did: None });
        }
        is_request
    }

    /// The world has seen the node do this in the unfinished step.
    pub(crate) fn did(&mut self, node: NodeId, change: Changed) {
        if let Some(step) = self.steps.iter_mut().find(|step| step.at.node == node) {
            // This write may flush an earlier step's change. `one_vote_a_term` checks whether it erases a vote.
            if change != (Changed::HardState { term: step.before.term, vote: None }) {
                step.did.get_or_insert(change);
            }
        }
    }

    /// The step is over. Returns the node whose request it handled, if it did. A step that a failed disk has cut short is
    /// not judged.
    pub(crate) fn stepped(
        &mut self,
        at: At,
        now: &Observation,
        log: &Log,
        findings: &mut Findings,
    ) -> Option<NodeId> {
        let step = self.take(at.node).filter(|step| step.at.step == at.step)?;
        findings.observe(Property::PreVoteChangesNothing);
        if let Some(change) = step.changed(now, end(log)) {
            findings.report(Property::PreVoteChangesNothing, at, || {
                let request = Statement::HandledPreVote { from: step.from };
                vec![Evidence::new(step.at, request), Evidence::new(at, Statement::Changed(change))]
            });
        }
        Some(step.from)
    }

    /// The node crashed, so its unfinished step has no end.
    pub(crate) fn crashed(&mut self, node: NodeId) {
        self.take(node);
    }

    fn take(&mut self, node: NodeId) -> Option<Step> {
        let place = self.steps.iter().position(|step| step.at.node == node)?;
        Some(self.steps.swap_remove(place))
    }
}

impl Step {
    /// What is different after the step. Of several changes, the one that disturbs the cluster most.
    fn changed(&self, now: &Observation, log: End) -> Option<Changed> {
        let before = &self.before;
        let abandons_election = (before.role, now.role) == (Role::Candidate, Role::Follower)
            && now.commit_index > before.commit_index;
        if now.term != before.term {
            Some(Changed::Term { from: before.term, to: now.term })
        } else if abandons_election && log == self.log {
            None
        } else if now.role != before.role {
            Some(Changed::Role { from: before.role, to: now.role })
        } else if log != self.log && now.role != Role::Leader {
            Some(Changed::Log { last: log.0 })
        } else {
            self.did
        }
    }
}
