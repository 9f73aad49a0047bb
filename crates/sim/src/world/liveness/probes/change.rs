//! Checks that the cluster leaves a joint configuration and can commit a membership change.
//!
//! A system may refuse changes that it does not support, such as adding a learner or removing the leader.
//! It must then accept the addition or removal of some other single voter.

use super::attempt::{Attempts, Status, responses};
use crate::replica::{Ability, System};
use crate::world::World;
use crate::world::liveness::stall::Stall;
use whitewater_check::membership::Membership;
use whitewater_check::types::{NodeId, Term};
use whitewater_scenario::plan::Change;
use whitewater_scenario::text::nodes_of;

/// A change counts as unsupported if it is refused this often and never accepted.
const REFUSALS: u64 = 3;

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
    wanted: Membership,
    /// The run's count of refused changes at the start of the probe.
    refused_before: u64,
    series: Series,
}

/// The requests since the wanted or the committed configuration last changed.
#[derive(Clone, Copy, Debug)]
struct Series {
    committed: Membership,
    asked: u64,
    refused_before: u64,
}

impl<S: System> World<S> {
    /// A probe if the committed configuration is joint. It requests the new configuration again, because a
    /// system may leave that to the administrator after a leader change.
    pub(super) fn joint_probe(&self) -> Option<ChangeProbe> {
        let committed = Some(self.roster.committed.members()).filter(|members| members.is_joint())?;
        Some(self.new_change_probe(Goal::LeaveJoint, Membership { outgoing: 0, ..committed }))
    }

    /// A probe for the latest unfinished change that was requested in the term `since` or later.
    pub(super) fn change_probe(&mut self, since: Term) -> Option<ChangeProbe> {
        let (committed, able) = (self.roster.committed.members(), self.available_with(Ability::Members));
        let wanted = self.requests.unfinished_changes(since).find_map(|request| {
            let wanted = request.change.of(committed);
            let is_feasible = wanted.voters != 0 && (wanted.everybody() | committed.everybody()) & !able == 0;
            (is_feasible && wanted != committed).then_some(wanted)
        })?;
        self.requests.are_changes_probed = true;
        Some(self.new_change_probe(Goal::Requested, wanted))
    }

    fn new_change_probe(&self, goal: Goal, wanted: Membership) -> ChangeProbe {
        let series = self.new_series();
        ChangeProbe { goal, wanted, refused_before: series.refused_before, series }
    }

    fn new_series(&self) -> Series {
        let refused_before = self.environment.tally.orders.changes.refused;
        Series { committed: self.roster.committed.members(), asked: 0, refused_before }
    }

    pub(super) fn poll_change(&mut self, probe: &mut ChangeProbe, attempts: &mut Attempts) -> Status {
        let committed = self.roster.committed.members();
        let has_changed = !committed.is_joint() && committed != probe.series.committed;
        if committed == probe.wanted || has_changed && probe.goal != Goal::Requested {
            return Status::Finished;
        }
        if has_changed {
            probe.series = self.new_series();
        }
        let refused = self.environment.tally.orders.changes.refused;
        if attempts.has_expired(self.environment.now) {
            let stall = if committed.is_joint() { Stall::Joint } else { Stall::Change };
            let detail = format!(
                "the committed configuration is still {committed} after {} requests ({} refused); the last \
                 was for {}",
                attempts.count,
                refused - probe.refused_before,
                probe.wanted
            );
            let how = responses(refused - probe.refused_before, attempts.count);
            return attempts.failed(stall, self.leader().unwrap_or(attempts.began.node), how, &detail);
        }
        let Some(leader) = self.next_attempt(attempts) else { return Status::Pending };
        let Series { asked, refused_before, .. } = probe.series;
        if asked >= REFUSALS && refused - refused_before >= asked && !committed.is_joint() {
            let Some(wanted) = self.substitute(leader, attempts.count / REFUSALS) else {
                self.probes.omit(Stall::Change);
                return Status::Finished;
            };
            (probe.goal, probe.wanted, probe.series) = (Goal::Substitute, wanted, self.new_series());
        }
        probe.series.asked += 1;
        self.ask_for_change(leader, Change::Set(probe.wanted.voters, probe.wanted.learners));
        Status::Pending
    }

    /// The committed configuration with one voter more or less. Each `turn` picks the next node.
    fn substitute(&self, leader: NodeId, turn: u64) -> Option<Membership> {
        let Membership { voters, learners, .. } = self.roster.committed.members();
        let nodes = self.available_with(Ability::Members)
            & self.node_set(|node| node != leader && node.bit() != voters);
        let node = nodes_of(nodes).nth(turn.checked_rem(u64::from(nodes.count_ones()))? as usize)?;
        Some(Membership { voters: voters ^ node.bit(), outgoing: 0, learners: learners & !node.bit() })
    }
}
