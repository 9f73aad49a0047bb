//! The recovery phase's view of nodes that have lost their state, in a system that detects the loss.
//! Such nodes count as down, and a wiped voter must halt once it can reach a working leader.

use crate::replica::System;
use crate::world::World;
use crate::world::faults::FollowUp;
use whitewater_check::observe::Observe;
use whitewater_check::statement::Statement;
use whitewater_check::types::{At, Nanos, NodeId};
use whitewater_scenario::plan::{Action, Target};
use whitewater_scenario::predicate::StateDependencies;
use whitewater_scenario::text::nodes_in_mask;

/// A wiped voter must halt within this many maximum election timeouts and mean round trips of
/// being able to reach a working leader.
const HALT_LIMIT_ELECTION_TIMEOUTS: Nanos = 5;
const HALT_LIMIT_ROUND_TRIPS: Nanos = 10;

/// How long an outdated node may wait for a witness in the recovery phase, in maximum election timeouts.
const OUTDATED_GRACE_ELECTION_TIMEOUTS: Nanos = 2;

/// The value of `in_contact_since` once the node's failure to halt has been reported.
const REPORTED: Nanos = Nanos::MAX;

impl<S: System> World<S> {
    /// Describes the loss of state that keeps `node` from working, if there is one.
    pub(super) fn describe_lost_state(&self, node: NodeId) -> Option<&'static str> {
        let lost_state = &self.environment.lost_state;
        if lost_state.outdated_nodes & node.bit() != 0 {
            return Some("has an outdated disk");
        }
        // A wiped learner may continue as a new node, but need not. If it is promoted before it has a
        // log, it cannot tell itself from a wiped voter.
        let is_voter =
            || self.configs_in_use().any(|members| (members.voters | members.outgoing) & node.bit() != 0);
        let is_lost = lost_state.wiped_voters & node.bit() != 0
            || lost_state.is_tracking()
                && self.environment.empty_replacements() & node.bit() != 0
                && ((lost_state.wiped_learners | lost_state.misled_nodes) & node.bit() != 0 || is_voter());
        is_lost.then_some("has lost its disk")
    }

    /// Excuses an empty node that halts while some node has it as a voter. It cannot know that this is outdated.
    #[cold]
    pub(crate) fn record_halt(&mut self, node: NodeId) {
        if self.membership.is_reported_as_voter(node) {
            self.environment.lost_state.misled_nodes |= self.environment.empty_replacements() & node.bit();
        }
    }

    /// Schedules the crash of outdated nodes that no witness stops. They hear from no other node, so
    /// their elections could disrupt the cluster forever.
    pub(super) fn schedule_stop_of_outdated_nodes(&mut self) {
        if self.environment.lost_state.outdated_nodes != 0 {
            let delay =
                self.plan.timing.election_timeout_max.saturating_mul(OUTDATED_GRACE_ELECTION_TIMEOUTS);
            self.schedule_follow_up(delay, FollowUp::StopOutdatedNodes);
        }
    }

    pub(crate) fn stop_outdated_nodes(&mut self) {
        let nodes = self.environment.lost_state.outdated_nodes & self.live_nodes();
        self.log_action(Action::Crash(Target::Nodes(nodes)), None);
        self.for_each_node(nodes, Self::crash);
    }

    /// Checks the nodes that have lost their state, after the step `at` of any node.
    #[cold]
    pub(crate) fn check_lost_nodes(&mut self, at: At) {
        self.environment.check_halt_on_witness(at);
        if self.recovery.is_some() {
            self.check_wiped_voters_halt();
        }
    }

    /// Reports each wiped voter that has outlasted its time limit. Returns true if some wiped voter
    /// must still halt, which keeps the current recovery stage from ending.
    pub(super) fn check_wiped_voters_halt(&mut self) -> bool {
        let wiped_voters = self.environment.lost_state.wiped_voters;
        if wiped_voters == 0 {
            return false;
        }
        let running_voters = wiped_voters & self.live_nodes();
        let leader = self.leader().filter(|leader| running_voters != 0 && self.is_working_leader(*leader));
        let contacted_nodes = leader.map_or(0, |leader| {
            running_voters
                & self.nodes_connected_to_leader(leader)
                & self.membership_of_node(leader).all_nodes()
        });
        let (now, mut is_waiting) = (self.environment.now, false);
        for node in nodes_in_mask(wiped_voters) {
            let must_halt = contacted_nodes & node.bit() != 0 && self.describe_process_fault(node).is_none();
            let since = &mut self.environment.lost_state_record(node).in_contact_since;
            let Some(leader) = leader.filter(|_| must_halt && *since != Some(REPORTED)) else {
                since.take_if(|since| *since != REPORTED);
                continue;
            };
            let waited = now - *since.get_or_insert(now);
            if waited <= self.halt_time_limit() {
                is_waiting = true;
                continue;
            }
            self.environment.lost_state_record(node).in_contact_since = Some(REPORTED);
            let at = self.environment.current_step_of(node);
            self.environment.report_wiped_voter(at, Statement::KeptRunningAfterWipe { leader, waited });
            // The stage no longer waits for this node, so check again whether it has ended.
            self.environment.changed_condition_inputs = StateDependencies::ALL;
        }
        is_waiting
    }

    pub(super) fn is_working_leader(&self, leader: NodeId) -> bool {
        // Until it commits an entry of its own term, a leader cannot know which configuration is committed
        // (§8), and so cannot tell a wiped node whether it is a voter.
        let has_committed_in_term = self.replicas[leader.slot()].as_ref().is_some_and(|replica| {
            let state = replica.look();
            replica.term(state.commit_index.min(state.last_index)) == Some(state.term)
        });
        has_committed_in_term
            && self.describe_node_fault(leader).is_none()
            && self.can_commit_with(leader, self.healthy_nodes() & self.live_nodes())
    }

    fn halt_time_limit(&self) -> Nanos {
        let timeouts = self.plan.timing.election_timeout_max.saturating_mul(HALT_LIMIT_ELECTION_TIMEOUTS);
        timeouts.saturating_add(self.environment.mean_round_trip().saturating_mul(HALT_LIMIT_ROUND_TRIPS))
    }
}
