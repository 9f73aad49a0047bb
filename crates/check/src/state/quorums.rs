//! Which configuration decides whether some nodes are a quorum.
//!
//! Nodes may hold different configurations while the cluster changes its members. What a node decides is judged by the
//! configuration that is in force there (§6). In a cluster that never changes, this is always the same one.

use crate::membership::{Membership, QuorumSizes};
use crate::types::{Index, NodeId};

/// The configurations that are in force.
#[derive(Clone, Debug, Default)]
pub(crate) struct Quorums {
    /// Whether the members of the cluster may change.
    pub(crate) change: bool,
    pub(crate) sizes: QuorumSizes,
    /// The configuration in which the last commit was counted.
    latest: Membership,
    /// The last configuration in the committed log. If later ones are lost, it decides again.
    settled: Membership,
    /// The committed configuration before `settled`.
    previous: Membership,
    /// For each node, the configuration at the last observation, and the one before the step.
    in_force: Vec<[Membership; 2]>,
    /// The configurations that were seen in a log, with their indexes, in a cluster whose members may change. Those before the
    /// last two committed ones are gone.
    known: Vec<(Index, Membership)>,
    /// Where the last two committed configurations are in the log, the later one first.
    settled_at: [Index; 2],
    /// The configuration that the cluster began with, if it may change.
    pub(crate) founders: Membership,
}

impl Quorums {
    /// All nodes vote, and this never changes.
    pub(crate) fn reset(&mut self, nodes: u32) {
        (self.change, self.sizes) = (false, QuorumSizes::default());
        self.latest = Membership::of_first(nodes);
        (self.settled, self.previous) = (self.latest, Membership::default());
        self.in_force.clear();
        self.in_force.resize(nodes as usize, [self.latest; 2]);
        self.known.clear();
        self.settled_at = [0; 2];
    }

    /// The cluster begins with these members, and may change them. All other nodes know nobody.
    pub(crate) fn begin_with(&mut self, founders: Membership) {
        (self.change, self.latest, self.settled) = (true, founders, founders);
        self.known.push((0, founders));
        self.founders = founders;
        for (node, in_force) in (0..).map(NodeId).zip(&mut self.in_force) {
            let is_member = founders.everybody() & node.bit() != 0;
            *in_force = [if is_member { founders } else { Membership::default() }; 2];
        }
    }

    /// Nodes may count by this configuration in a log from now on.
    pub(crate) fn learn(&mut self, index: Index, members: Membership) {
        if index >= self.settled_at[1] && !self.known.contains(&(index, members)) {
            self.known.push((index, members));
        }
    }

    /// A node whose log ends at `last_index` uses this configuration, which may have no entry.
    pub(crate) fn learn_used(&mut self, last_index: Index, members: Membership) {
        if self.known.iter().all(|known| known.1 != members) {
            self.learn(last_index, members);
        }
    }

    /// This configuration is committed.
    pub(crate) fn settle(&mut self, index: Index, members: Membership) {
        (self.previous, self.settled) = (self.settled, members);
        self.settled_at = [index, self.settled_at[0]];
        let from = self.settled_at[1];
        self.known.retain(|known| known.0 >= from);
    }

    /// The node was observed with this configuration. Returns the one before.
    pub(crate) fn observed(&mut self, node: NodeId, now: Membership) -> Membership {
        let in_force = &mut self.in_force[node.slot()];
        *in_force = [now, in_force[0]];
        in_force[1]
    }

    /// Returns true if these votes elect the node.
    #[inline]
    pub(crate) fn elect(&self, node: NodeId, votes: u64) -> bool {
        self.in_force[node.slot()].iter().any(|members| self.sizes.elects(*members, votes))
    }

    /// The node's configurations after and before its last observed step.
    pub(crate) fn around_step(&self, node: NodeId) -> [Membership; 2] {
        self.in_force[node.slot()]
    }

    /// The configuration that is in force at the node.
    pub(crate) fn of(&self, node: NodeId) -> Membership {
        self.in_force[node.slot()][0]
    }

    /// Returns true if what these nodes hold is committed, according to the node that says so. Later losses are judged by
    /// the same configuration.
    #[inline]
    pub(crate) fn commit(&mut self, node: NodeId, leads: bool, holders: u64) -> bool {
        if self.change { self.finds(node, leads, holders) } else { self.sizes.commits(self.latest, holders) }
    }

    /// A leader counts by its own configuration. If a follower is the first to show a commit, its leader has counted, and
    /// nobody has seen by which configuration. The leader may be in the middle of a step, or have crashed in it.
    ///
    /// The last configuration among the committed entries also counts: a leader may decide a commit, append a
    /// change, and only then publish the commit index.
    #[inline(never)]
    fn finds(&mut self, node: NodeId, leads: bool, holders: u64) -> bool {
        let others = self
            .known
            .iter()
            .rev()
            .map(|known| &known.1)
            .chain(self.in_force.iter().flatten())
            .filter(|_| !leads);
        let mut all = self.in_force[node.slot()].iter().chain(others).chain([&self.settled]);
        let counted = all.find(|members| self.sizes.commits(**members, holders)).copied();
        self.latest = counted.unwrap_or(self.latest);
        counted.is_some()
    }

    /// Returns true if a sole voter commits a direct change at `index`, and every new quorum includes
    /// it. Later losses are judged by the old configuration.
    #[cold]
    pub(crate) fn commit_alone(&mut self, node: NodeId, index: Index, holders: u64) -> bool {
        let is_safe = index == self.settled_at[0]
            && self.previous.voters | self.previous.outgoing == node.bit()
            && self.settled.outgoing == 0
            && holders & node.bit() != 0
            && !self.sizes.elects(self.settled, !node.bit());
        if is_safe {
            self.latest = self.previous;
        }
        is_safe
    }

    /// Returns true if what these nodes hold is still durable, after it was committed.
    #[inline]
    pub(crate) fn keep(&self, holders: u64) -> bool {
        self.sizes.commits(self.latest, holders)
            || self.change
                && (self.sizes.commits(self.settled, holders)
                    || self.sizes.commits(self.latest, holders | !self.settled.everybody()))
    }

    /// Returns true if these nodes are a quorum in any configuration so far.
    #[inline]
    pub(crate) fn any(&self, nodes: u64) -> bool {
        self.keep(nodes) || self.known.iter().any(|(_, members)| self.sizes.commits(*members, nodes))
    }

    /// Returns true if these nodes are a quorum in a configuration that some node uses, or used before its last step.
    pub(crate) fn any_in_force(&self, nodes: u64) -> bool {
        self.in_force.iter().flatten().any(|members| self.sizes.commits(*members, nodes))
    }

    /// For a statement about nodes that are no quorum: how many of them count, and of how many.
    pub(crate) fn share(&self, nodes: u64) -> (usize, usize) {
        self.share_in(self.latest, nodes)
    }

    /// Like [`Quorums::share`], but in the node's own configuration if it counted as leader.
    pub(crate) fn share_at(&self, node: NodeId, leads: bool, nodes: u64) -> (usize, usize) {
        self.share_in(if leads { self.of(node) } else { self.latest }, nodes)
    }

    fn share_in(&self, members: Membership, nodes: u64) -> (usize, usize) {
        let half = self.sizes.half_without_commit(members, nodes);
        ((nodes & half).count_ones() as usize, half.count_ones() as usize)
    }
}
