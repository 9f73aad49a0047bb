//! A read-only view of a cluster: who leads, which nodes are healthy, and which of them form a quorum.
//!
//! The view is the same for every system under test. Faults use it to choose their targets, and the monitors and the
//! recovery check see the cluster only through it.

mod availability;
mod change_limits;
mod configurations;
pub(crate) mod delivery_times;
pub(crate) mod design;
pub(crate) mod faults;
pub(crate) mod health;
pub(crate) mod members;
mod quorum;

use crate::active_faults::ActiveFaults;
use crate::environment::Environment;
use crate::node::process::{current_leader, running_nodes};
use crate::record::request_outcomes::AdminRequestLog;
use crate::replica::{Ability, UnsupportedChange};
use crate::view::delivery_times::DeliveryTimes;
use crate::view::design::ObservedDesign;
use crate::view::faults::DiskWipe;
use crate::view::members::MembershipTracker;
use whitewater_check::observe::Observe;
use whitewater_check::types::{Nanos, NodeId, Term};
use whitewater_scenario::plan::Plan;

pub(crate) struct ClusterView<'a> {
    pub plan: &'a Plan,
    pub environment: &'a Environment,
    pub replicas: &'a dyn Replicas,
    pub declarations: &'a dyn Declarations,
    pub membership: &'a MembershipTracker,
    pub admin_requests: &'a AdminRequestLog,
    pub faults: &'a ActiveFaults,
    pub disk_wipes: &'a [DiskWipe],
    pub delivery_times: &'a DeliveryTimes,
    pub observed_design: &'a ObservedDesign,
    /// `None` until the faults have ended.
    pub recovery: &'a Option<RecoveryPhase>,
    /// The node that took the last step.
    pub current_node: NodeId,
}

/// All that the rest of the simulator knows about the recovery check.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RecoveryPhase {
    /// A bitmask of the nodes that the check keeps down in the current stage.
    pub kept_down_nodes: u64,
    /// Whether every other member must be up, even if it has halted.
    pub expects_all_nodes: bool,
    /// The leader that the check has crashed, and when.
    pub crashed_leader: Option<(NodeId, Nanos)>,
    /// The number of requests that were committed when the check began.
    pub earlier_commits: u64,
}

/// The state in each node's memory.
pub(crate) trait Replicas {
    /// `None` if the node is down.
    fn of_node(&self, node: NodeId) -> Option<&dyn Observe>;
}

impl<R: Observe> Replicas for Vec<Option<R>> {
    fn of_node(&self, node: NodeId) -> Option<&dyn Observe> {
        Some(self[node.slot()].as_ref()?)
    }
}

/// What the system under test says that it can and cannot do.
pub(crate) trait Declarations {
    fn has_ability(&self, node: NodeId, ability: Ability) -> bool;
    fn unsupported_changes(&self, node: NodeId) -> &[UnsupportedChange];
    fn min_nodes(&self) -> u8;
    fn lacks_persistence(&self) -> bool;
    fn is_kit(&self) -> bool;
}

impl ClusterView<'_> {
    pub(crate) fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.plan.nodes).map(NodeId)
    }

    pub(crate) fn replica(&self, node: NodeId) -> Option<&dyn Observe> {
        self.replicas.of_node(node)
    }

    /// The live leader of the highest term.
    #[inline]
    pub(crate) fn leader(&self) -> Option<NodeId> {
        current_leader(&self.environment.observations, &self.environment.processes)
    }

    /// Returns a bitmask of the nodes that are up.
    #[inline]
    pub(crate) fn live_nodes(&self) -> u64 {
        running_nodes(&self.environment.processes)
    }

    /// Returns a bitmask of the nodes for which `predicate` returns true.
    #[inline]
    pub(crate) fn nodes_where(&self, predicate: impl Fn(NodeId) -> bool) -> u64 {
        self.nodes().filter(|&node| predicate(node)).fold(0, |mask, node| mask | node.bit())
    }

    pub(crate) fn leader_and_term(&self) -> Option<(NodeId, Term)> {
        self.leader().map(|leader| (leader, self.environment.observations[leader.slot()].term))
    }

    /// Returns true if the log of `leader` does not end with an entry of `term`.
    pub(crate) fn lacks_entry_from_own_term(&self, leader: NodeId, term: Term) -> bool {
        let replica = self.replica(leader);
        replica.is_some_and(|replica| replica.term(replica.look().last_index) != Some(term))
    }

    /// How long it takes until the clock of `node` has advanced by `duration`.
    pub(crate) fn on_clock_of(&self, node: NodeId, duration: Nanos) -> Nanos {
        self.environment.processes[node.slot()].clock.to_virtual_duration(duration)
    }

    pub(crate) fn election_timeouts_to_nanos(&self, count: Nanos) -> Nanos {
        self.plan.timing.election_timeout_max.saturating_mul(count)
    }
}
