//! Checks that the cluster leaves a joint configuration and can commit a membership change.
//!
//! A system may refuse changes that it does not support, such as adding a learner or removing the leader.
//! It must then accept the addition or removal of some other single voter.

use super::attempt::{Attempts, ProbeStatus, describe_responses};
use crate::replica::{Ability, System};
use crate::world::World;
use crate::world::liveness::stall::Stall;
use whitewater_check::membership::Membership;
use whitewater_check::types::{NodeId, Term};
use whitewater_scenario::plan::MembershipChange;
use whitewater_scenario::text::nodes_in_mask;

/// A change counts as unsupported if it is refused this often and never accepted.
const MAX_REFUSALS: u64 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Goal {
    LeaveJoint,
    /// The scenario's change.
    Requested,
    /// Any change, in place of an unsupported one.
    Substitute,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct ChangeProbe {
    goal: Goal,
    desired: Membership,
    /// The run's count of refused changes at the start of the probe.
    refused_before: u64,
    series: RequestSeries,
}

/// The requests made since the desired or the committed configuration last changed.
#[derive(Clone, Copy, Debug)]
struct RequestSeries {
    committed: Membership,
    request_count: u64,
    refused_before: u64,
}

impl<S: System> World<S> {
    /// A probe if the committed configuration is joint. It requests the new configuration again, because a
    /// system may leave that to the administrator after a leader change.
    pub(super) fn joint_probe(&self) -> Option<ChangeProbe> {
        let committed = Some(self.membership.committed.members()).filter(|members| members.is_joint())?;
        Some(self.new_change_probe(Goal::LeaveJoint, Membership { outgoing: 0, ..committed }))
    }

    /// A probe for the latest unfinished change that was requested in the term `since` or later.
    pub(super) fn change_probe(&mut self, since: Term) -> Option<ChangeProbe> {
        let (committed, capable_nodes) =
            (self.membership.committed.members(), self.available_with(Ability::Members));
        let desired = self.requests.unfinished_changes(since).find_map(|request| {
            let desired = request.change.apply_to(committed);
            // The probe may fail only through the system's fault, so all nodes involved must be available.
            let is_feasible =
                desired.voters != 0 && (desired.all_nodes() | committed.all_nodes()) & !capable_nodes == 0;
            (is_feasible && desired != committed).then_some(desired)
        })?;
        // Only one change is probed per run.
        self.requests.are_changes_probed = true;
        Some(self.new_change_probe(Goal::Requested, desired))
    }

    fn new_change_probe(&self, goal: Goal, desired: Membership) -> ChangeProbe {
        let series = self.new_series();
        ChangeProbe { goal, desired, refused_before: series.refused_before, series }
    }

    fn new_series(&self) -> RequestSeries {
        let refused_before = self.environment.counters.admin_counts.changes.refused;
        RequestSeries { committed: self.membership.committed.members(), request_count: 0, refused_before }
    }

    pub(super) fn poll_change(&mut self, probe: &mut ChangeProbe, attempts: &mut Attempts) -> ProbeStatus {
        let committed = self.membership.committed.members();
        let has_changed = !committed.is_joint() && committed != probe.series.committed;
        // Any committed change shows liveness, unless the goal is the scenario's own change.
        if committed == probe.desired || has_changed && probe.goal != Goal::Requested {
            return ProbeStatus::Finished;
        }
        // A system that changes one node at a time (thesis §4.1) has completed a stage.
        if has_changed {
            probe.series = self.new_series();
        }
        let refused = self.environment.counters.admin_counts.changes.refused;
        if attempts.has_expired(self.environment.now) {
            let stall = if committed.is_joint() { Stall::Joint } else { Stall::Change };
            let detail = format!(
                "the committed configuration is still {committed} after {} requests ({} refused); the last \
                 was for {}",
                attempts.count,
                refused - probe.refused_before,
                probe.desired
            );
            let response_summary = describe_responses(refused - probe.refused_before, attempts.count);
            return attempts.failed(
                stall,
                self.leader().unwrap_or(attempts.start.node),
                response_summary,
                &detail,
            );
        }
        let Some(leader) = self.next_attempt(attempts) else { return ProbeStatus::Pending };
        let RequestSeries { request_count, refused_before, .. } = probe.series;
        // Every request was refused, so the change may be unsupported. Leaving a joint configuration is
        // never optional.
        if request_count >= MAX_REFUSALS && refused - refused_before >= request_count && !committed.is_joint()
        {
            let Some(desired) = self.substitute_change(leader, attempts.count / MAX_REFUSALS) else {
                self.probes.omit(Stall::Change);
                return ProbeStatus::Finished;
            };
            (probe.goal, probe.desired, probe.series) = (Goal::Substitute, desired, self.new_series());
        }
        probe.series.request_count += 1;
        self.request_change(leader, MembershipChange::Set(probe.desired.voters, probe.desired.learners));
        ProbeStatus::Pending
    }

    /// The committed configuration with one voter more or less. Each `round` picks the next node.
    fn substitute_change(&self, leader: NodeId, round: u64) -> Option<Membership> {
        let Membership { voters, learners, .. } = self.membership.committed.members();
        // Never remove the leader, which a system may refuse, or the only voter.
        let nodes = self.available_with(Ability::Members)
            & self.node_set(|node| node != leader && node.bit() != voters);
        let node = nodes_in_mask(nodes).nth(round.checked_rem(u64::from(nodes.count_ones()))? as usize)?;
        Some(Membership { voters: voters ^ node.bit(), outgoing: 0, learners: learners & !node.bit() })
    }
}
