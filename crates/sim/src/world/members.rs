//! Tracks cluster membership. A node that is not a member is running but knows no peers.
//!
//! Nodes may use different configurations during a membership change. The simulator asks the
//! replicas, never the checker, so that a run is identical with checks disabled. Without membership
//! changes, every node is a member.

use crate::replica::System;
use crate::world::World;
use crate::world::admin_requests::PendingChange;
use crate::world::liveness::configurations::CommittedConfigs;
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
    pub(crate) sizes: QuorumSizes,
    /// The configurations in the committed log, which the liveness check uses.
    pub(crate) committed: CommittedConfigs,
    /// The configuration that each node last reported. Used only to choose the targets of actions.
    reported: Vec<Membership>,
    /// The membership changes that the administrator is still retrying.
    pub(crate) pending_changes: Vec<PendingChange>,
}

impl MembershipTracker {
    pub(crate) fn new(plan: &Plan, sizes: QuorumSizes) -> Self {
        let reported = vec![Membership::default(); usize::from(plan.nodes)];
        let initial_members = plan.initial_members();
        let committed =
            CommittedConfigs::new(initial_members.unwrap_or(Membership::of_first(u32::from(plan.nodes))));
        Self { initial_members, sizes, committed, reported, pending_changes: Vec::new() }
    }

    /// Records the configuration that a node reports.
    #[inline]
    pub(crate) fn record_reported(&mut self, node: NodeId, members: Option<Membership>) {
        // An empty configuration means that the node has not learned one yet.
        if let Some(members) = members.filter(|members| members.voters != 0) {
            self.reported[node.slot()] = members;
        }
    }
}

impl<S: System> World<S> {
    /// The configuration of a cluster without membership changes: every node is a voter.
    fn static_membership(&self) -> Membership {
        Membership::of_first(u32::from(self.plan.nodes))
    }

    /// The configuration that a node uses; an empty one if its process is down.
    pub(crate) fn membership_at(&self, node: NodeId) -> Membership {
        let replica = self.replicas[node.slot()].as_ref();
        match self.membership.initial_members {
            None => self.static_membership(),
            Some(_) => replica.and_then(Observe::membership).unwrap_or_default(),
        }
    }

    /// The current configuration: the leader's, or else that of the voter with the most up-to-date
    /// log, or the initial one if no voter is up.
    pub(crate) fn current_members(&self) -> Membership {
        let Some(initial_members) = self.membership.initial_members else { return self.static_membership() };
        let most_up_to_date = || self.live_voters().max_by_key(|node| self.last_entry(*node));
        self.leader().or_else(most_up_to_date).map_or(initial_members, |node| self.membership_at(node))
    }

    /// The live nodes that vote in the configuration that they use.
    fn live_voters(&self) -> impl Iterator<Item = NodeId> {
        self.nodes().filter(|node| {
            let members = self.membership.reported[node.slot()];
            self.environment.processes[node.slot()].up
                && (members.voters | members.outgoing) & node.bit() != 0
        })
    }

    /// The term and the index of the last entry in a node's log. The node may be in the middle of a step.
    fn last_entry(&self, node: NodeId) -> Option<(Option<Term>, Index)> {
        let replica = self.replicas[node.slot()].as_ref()?;
        let last_index = replica.look().last_index;
        Some((replica.term(last_index), last_index))
    }
}
