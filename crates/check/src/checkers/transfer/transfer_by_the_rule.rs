//! The leadership transfer rules (thesis §3.10): a leader sends TimeoutNow only to a node that has
//! the leader's whole log, and a node acts on TimeoutNow only if it comes from the current term's
//! leader.
//!
//! The first rule reads the leader's own matchIndex for the target, so it is one of the checks that need `progress`.

use crate::exercised::OptionalCheck;
use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::observe::{Kind, MessageInfo, Observation, Observe, Role};
use crate::property::Property;
use crate::types::{At, NodeId, Term};

/// Checks the TimeoutNow messages that a node sent or received, once the node's step has ended.
#[derive(Clone, Debug, Default)]
pub(crate) struct TimeoutNowChecker {
    sent_timeout_nows: Vec<(NodeId, NodeId)>,
    /// The TimeoutNow messages from earlier terms that nodes are currently handling.
    stale_timeout_nows: Vec<StaleTimeoutNow>,
}

/// A TimeoutNow that arrived after its term had ended.
#[derive(Clone, Copy, Debug)]
struct StaleTimeoutNow {
    node: NodeId,
    /// The receiver's term when the TimeoutNow arrived.
    term: Term,
    leader: NodeId,
    /// The term in which the leader sent the TimeoutNow.
    leader_term: Term,
}

impl TimeoutNowChecker {
    pub(crate) fn reset(&mut self) {
        self.sent_timeout_nows.clear();
        self.stale_timeout_nows.clear();
    }

    /// Records an outgoing message that is not one of Raft's basic RPCs. Returns true if it is a
    /// TimeoutNow.
    pub(crate) fn on_send(&mut self, at: At, to: NodeId, kind: Kind) -> bool {
        let is_timeout_now = kind.standard_name() == "TimeoutNow";
        if is_timeout_now {
            self.sent_timeout_nows.push((at.node, to));
        }
        is_timeout_now
    }

    /// Records a non-standard message that a node in `term` is about to handle. Returns true if the
    /// message is a TimeoutNow from an earlier term.
    pub(crate) fn on_receive(&mut self, at: At, from: NodeId, info: &MessageInfo, term: Term) -> bool {
        // In hashicorp/raft, TimeoutNow carries no term (0), so the receiver cannot tell that it is stale.
        let is_stale = (1..term).contains(&info.term) && info.kind.standard_name() == "TimeoutNow";
        if is_stale {
            self.stale_timeout_nows.push(StaleTimeoutNow {
                node: at.node,
                term,
                leader: from,
                leader_term: info.term,
            });
        }
        is_stale
    }

    /// Checks a finished step. Returns true if the node started an election on a stale TimeoutNow.
    pub(crate) fn on_step(
        &mut self,
        at: At,
        state: &Observation,
        replica: &(impl Observe + ?Sized),
        violations: &mut Findings,
    ) -> bool {
        // A node that batches its output can send several in one step.
        while let Some(position) = self.sent_timeout_nows.iter().position(|(from, _)| *from == at.node) {
            let (_, to) = self.sent_timeout_nows.swap_remove(position);
            Self::check_sent_timeout_now(at, to, state, replica, violations);
        }
        let Some(position) =
            self.stale_timeout_nows.iter().position(|timeout_now| timeout_now.node == at.node)
        else {
            return false;
        };
        let StaleTimeoutNow { term, leader, leader_term, .. } = self.stale_timeout_nows.swap_remove(position);
        violations.mark_checked(Property::TransferByTheRule);
        let started_election = state.term > term && state.role != Role::Follower;
        if started_election {
            violations.report(Property::TransferByTheRule, at, || {
                let statement = Statement::StandsForOldLeader { term: state.term, leader, of: leader_term };
                vec![Evidence::new(at, statement)]
            });
        }
        started_election
    }

    /// Checks that the target of a TimeoutNow sent in this step had caught up.
    fn check_sent_timeout_now(
        at: At,
        to: NodeId,
        state: &Observation,
        replica: &(impl Observe + ?Sized),
        violations: &mut Findings,
    ) {
        violations.mark_exercised(OptionalCheck::TimeoutNow);
        let Some(target_progress) = replica.progress(to).filter(|_| state.role == Role::Leader) else {
            return;
        };
        violations.mark_checked(Property::TransferByTheRule);
        // A target that lacks entries may fail the up-to-date check and lose the election (§5.4.1).
        if target_progress.match_index < state.last_index {
            violations.report(Property::TransferByTheRule, at, || {
                let log_end_statement = Statement::LeadsWithLog { term: state.term, last: state.last_index };
                let statement = Statement::HandsOver { to, matches: target_progress.match_index };
                vec![Evidence::new(at, log_end_statement), Evidence::new(at, statement)]
            });
        }
    }

    /// Forgets the TimeoutNow messages that the node sent or received in the step in which it crashed.
    pub(crate) fn on_crash(&mut self, node: NodeId) {
        self.sent_timeout_nows.retain(|(from, _)| *from != node);
        self.stale_timeout_nows.retain(|timeout_now| timeout_now.node != node);
    }
}
