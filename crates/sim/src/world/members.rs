//! Machines and members. A machine that is not a member of the cluster is up and knows nobody.
//!
//! Nodes may use different configurations while the members change. The world asks the replicas, and never the checks, so
//! that a run is the same without them. In a cluster that never changes its members, every node is one.

use crate::replica::System;
use crate::world::World;
use crate::world::admin_requests::Wish;
use crate::world::liveness::configurations::Committed;
use whitewater_check::membership::{Membership, QuorumSizes};
use whitewater_check::observe::Observe;
use whitewater_check::types::{Index, NodeId, Term};
use whitewater_scenario::plan::Plan;

/// What the world knows about the members of the cluster.
#[derive(Debug)]
pub(crate) struct Roster {
    /// The members that the cluster began with, if it can change them.
    pub(crate) founders: Option<Membership>,
    /// The quorum sizes that the system declares.
    pub(crate) sizes: QuorumSizes,
    /// The configurations in the committed log, by which liveness is judged.
    pub(crate) committed: Committed,
    /// For each node, the last configuration that it has shown. Used only to choose the targets of actions.
    known: Vec<Membership>,
    /// What the administrator waits for.
    pub(crate) wishes: Vec<Wish>,
}

impl Roster {
    pub(crate) fn new(plan: &Plan, sizes: QuorumSizes) -> Self {
        let known = vec![Membership::default(); usize::from(plan.nodes)];
        let founders = plan.founders();
        let committed = Committed::new(founders.unwrap_or(Membership::of_first(u32::from(plan.nodes))));
        Self { founders, sizes, committed, known, wishes: Vec::new() }
    }

    /// A node has shown the configuration that it uses.
    #[inline]
    pub(crate) fn note(&mut self, node: NodeId, members: Option<Membership>) {
        if let Some(members) = members.filter(|members| members.voters != 0) {
            self.known[node.slot()] = members;
        }
    }
}

impl<S: System> World<S> {
    /// All nodes vote in a cluster that never changes its members.
    fn everybody(&self) -> Membership {
        Membership::of_first(u32::from(self.plan.nodes))
    }

    /// The configuration that a node uses; an empty one if its process is down.
    pub(crate) fn membership_at(&self, node: NodeId) -> Membership {
        let replica = self.replicas[node.slot()].as_ref();
        match self.roster.founders {
            None => self.everybody(),
            Some(_) => replica.and_then(Observe::membership).unwrap_or_default(),
        }
    }

    /// The members of the cluster now: those that the leader uses, or else those that the voter with the most up-to-date log
    /// does. If no voter is up, those that the cluster began with.
    pub(crate) fn members(&self) -> Membership {
        let Some(founders) = self.roster.founders else { return self.everybody() };
        let best = || self.voters().max_by_key(|node| self.last_entry(*node));
        self.leader().or_else(best).map_or(founders, |node| self.membership_at(node))
    }

    /// The live nodes that vote in the configuration that they use.
    fn voters(&self) -> impl Iterator<Item = NodeId> {
        self.nodes().filter(|node| {
            let members = self.roster.known[node.slot()];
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
