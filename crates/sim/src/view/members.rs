//! Tracks cluster membership. A node that is not a member still runs, but knows no peers.
//!
//! Nodes may use different configurations during a membership change. The simulator reads them from
//! the replicas, never from the checker, so that a run is identical with checks disabled. Without
//! membership changes, every node is a member.

use crate::view::ClusterView;
use crate::view::configurations::CommittedConfigs;
use whitewater_check::membership::{Membership, QuorumSizes};
use whitewater_check::observe::Observe;
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_scenario::plan::Plan;

/// The simulator's view of cluster membership.
#[derive(Debug)]
pub(crate) struct MembershipTracker {
    /// The initial configuration; `None` if the run has no membership changes.
    pub(crate) initial_members: Option<Membership>,
    /// The quorum sizes that the system declares.
    pub(crate) quorum_sizes: QuorumSizes,
    /// The configurations in the committed log, which the liveness check uses.
    pub(crate) committed_configs: CommittedConfigs,
    /// The configuration that each node last reported. Used only to choose the targets of actions.
    reported_configs: Vec<Membership>,
}

impl MembershipTracker {
    pub(crate) fn new(plan: &Plan, quorum_sizes: QuorumSizes) -> Self {
        let reported_configs = vec![Membership::default(); usize::from(plan.nodes)];
        let initial_members = plan.initial_members();
        let committed_configs = CommittedConfigs::new(
            initial_members.unwrap_or(Membership::with_first_voters(u32::from(plan.nodes))),
        );
        Self { initial_members, quorum_sizes, committed_configs, reported_configs }
    }

    /// Returns true if the last configuration that any node has reported has `node` as a voter.
    pub(crate) fn is_reported_as_voter(&self, node: NodeId) -> bool {
        self.reported_configs.iter().any(|members| (members.voters | members.outgoing) & node.bit() != 0)
    }

    /// Records the configuration that a node reports. Returns true if it replaces a different one.
    #[inline]
    pub(crate) fn record_reported_config(&mut self, node: NodeId, members: Option<Membership>) -> bool {
        // A node reports an empty configuration until it learns one. Ignore such reports.
        let Some(members) = members.filter(|members| members.voters != 0) else { return false };
        let previous = std::mem::replace(&mut self.reported_configs[node.slot()], members);
        previous != members && previous.voters != 0
    }
}

impl ClusterView<'_> {
    /// The configuration of a cluster without membership changes: every node is a voter.
    fn static_membership(&self) -> Membership {
        Membership::with_first_voters(u32::from(self.plan.nodes))
    }

    /// The configuration that `node` currently uses. With membership changes, the configuration of a
    /// stopped node is empty.
    pub(crate) fn membership_of_node(&self, node: NodeId) -> Membership {
        let replica = self.replica(node);
        match self.membership.initial_members {
            None => self.static_membership(),
            Some(_) => replica.and_then(Observe::membership).unwrap_or_default(),
        }
    }

    /// The cluster's current configuration. Uses the leader's configuration if there is a leader, then
    /// that of the live voter with the most up-to-date log, and finally the initial configuration.
    pub(crate) fn current_members(&self) -> Membership {
        let Some(initial_members) = self.membership.initial_members else { return self.static_membership() };
        let most_up_to_date_voter = || self.live_voters().max_by_key(|node| self.last_term_and_index(*node));
        self.leader()
            .or_else(most_up_to_date_voter)
            .map_or(initial_members, |node| self.membership_of_node(node))
    }

    /// The live nodes that are voters according to their own configuration.
    fn live_voters(&self) -> impl Iterator<Item = NodeId> {
        self.nodes().filter(|node| {
            let members = self.membership.reported_configs[node.slot()];
            self.environment.processes[node.slot()].is_up
                && (members.voters | members.outgoing) & node.bit() != 0
        })
    }

    /// The term and the index of the last entry in a node's log. The node may be in the middle of a step.
    fn last_term_and_index(&self, node: NodeId) -> Option<(Option<Term>, Index)> {
        let replica = self.replica(node)?;
        let last_index = replica.look().last_index;
        Some((replica.term(last_index), last_index))
    }
}
