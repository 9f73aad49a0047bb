//! Decides which configuration to use when checking whether a set of nodes is a quorum.
//!
//! Nodes may have different configurations during a membership change. A node's decision is checked against
//! its own active configuration (§6). Without membership changes, there is only one.

use crate::membership::{Membership, QuorumSizes};
use crate::types::{Index, NodeId};

/// The active and committed configurations of the cluster.
#[derive(Clone, Debug, Default)]
pub(crate) struct Quorums {
    /// Whether membership changes are enabled.
    pub(crate) is_dynamic: bool,
    pub(crate) sizes: QuorumSizes,
    /// The configuration in which the last commit was counted.
    last_counted: Membership,
    /// The last configuration in the committed log. It becomes active again if later ones are lost.
    committed: Membership,
    /// The committed configuration before `committed`.
    previous: Membership,
    /// For each node, the configuration at the last observation, and the one before the step.
    active: Vec<[Membership; 2]>,
    /// The configurations seen in any log, with their indexes, if membership changes are enabled. Those before
    /// the last two committed ones are dropped.
    known: Vec<(Index, Membership)>,
    /// The log indexes of the last two committed configurations, the later one first.
    committed_indexes: [Index; 2],
    /// The initial configuration, if membership changes are enabled.
    pub(crate) initial: Membership,
}

impl Quorums {
    /// Resets to a fixed configuration in which all nodes vote.
    pub(crate) fn reset(&mut self, nodes: u32) {
        (self.is_dynamic, self.sizes) = (false, QuorumSizes::default());
        self.last_counted = Membership::of_first(nodes);
        (self.committed, self.previous) = (self.last_counted, Membership::default());
        self.active.clear();
        self.active.resize(nodes as usize, [self.last_counted; 2]);
        self.known.clear();
        self.committed_indexes = [0; 2];
    }

    /// Enables membership changes from this initial configuration. Non-members start with an empty one.
    pub(crate) fn set_initial(&mut self, initial: Membership) {
        (self.is_dynamic, self.last_counted, self.committed) = (true, initial, initial);
        self.known.push((0, initial));
        self.initial = initial;
        for (node, active) in (0..).map(NodeId).zip(&mut self.active) {
            let is_member = initial.all_nodes() & node.bit() != 0;
            *active = [if is_member { initial } else { Membership::default() }; 2];
        }
    }

    /// Records a configuration entry, which nodes may use for counting quorums from then on.
    pub(crate) fn record(&mut self, index: Index, members: Membership) {
        // Lagging nodes report old entries again, which must not revive a dropped configuration.
        if index >= self.committed_indexes[1] && !self.known.contains(&(index, members)) {
            self.known.push((index, members));
        }
    }

    /// Records a configuration that is used by a node whose log ends at `last_index`. It may have no entry.
    pub(crate) fn record_used(&mut self, last_index: Index, members: Membership) {
        if self.known.iter().all(|known| known.1 != members) {
            self.record(last_index, members);
        }
    }

    /// Records a committed configuration.
    pub(crate) fn record_committed(&mut self, index: Index, members: Membership) {
        (self.previous, self.committed) = (self.committed, members);
        self.committed_indexes = [index, self.committed_indexes[0]];
        // Keep the previous configuration too: a node may still use it until it learns of this commit.
        let from = self.committed_indexes[1];
        self.known.retain(|known| known.0 >= from);
    }

    /// Records a node's observed configuration, and returns its previous one.
    pub(crate) fn observe(&mut self, node: NodeId, current: Membership) -> Membership {
        let active = &mut self.active[node.slot()];
        *active = [current, active[0]];
        active[1]
    }

    /// Returns true if these votes elect the node.
    #[inline]
    pub(crate) fn elects(&self, node: NodeId, votes: u64) -> bool {
        // The step of the election may also have changed the configuration, so either one counts.
        self.active[node.slot()].iter().any(|members| self.sizes.elects(*members, votes))
    }

    /// The node's configurations after and before its last observed step.
    pub(crate) fn around_step(&self, node: NodeId) -> [Membership; 2] {
        self.active[node.slot()]
    }

    /// The node's active configuration.
    pub(crate) fn config_of(&self, node: NodeId) -> Membership {
        self.active[node.slot()][0]
    }

    /// Returns true if `holders` are a commit quorum for the node that reports the commit. Later losses are
    /// checked against the same configuration.
    #[inline]
    pub(crate) fn count_commit(&mut self, node: NodeId, is_leader: bool, holders: u64) -> bool {
        if self.is_dynamic {
            self.find_commit_config(node, is_leader, holders)
        } else {
            self.sizes.commits(self.last_counted, holders)
        }
    }

    /// Looks for a configuration in which `holders` are a commit quorum. A leader must use its own. If a follower
    /// is the first to report a commit, the leader's configuration is unknown: the leader may be in the middle
    /// of that step, or have crashed in it.
    ///
    /// The last configuration among the committed entries also counts: a leader may decide a commit, append a
    /// change, and only then publish the commit index.
    #[inline(never)]
    fn find_commit_config(&mut self, node: NodeId, is_leader: bool, holders: u64) -> bool {
        let others = self
            .known
            .iter()
            .rev()
            .map(|known| &known.1)
            .chain(self.active.iter().flatten())
            .filter(|_| !is_leader);
        let mut candidates = self.active[node.slot()].iter().chain(others).chain([&self.committed]);
        let counted = candidates.find(|members| self.sizes.commits(**members, holders)).copied();
        self.last_counted = counted.unwrap_or(self.last_counted);
        counted.is_some()
    }

    /// Returns true if a sole voter commits a direct change at `index`, and every new quorum includes it. Later
    /// losses are checked against the old configuration.
    #[cold]
    pub(crate) fn count_sole_voter_commit(&mut self, node: NodeId, index: Index, holders: u64) -> bool {
        let is_safe = index == self.committed_indexes[0]
            && self.previous.voters | self.previous.outgoing == node.bit()
            && self.committed.outgoing == 0
            && holders & node.bit() != 0
            && !self.sizes.elects(self.committed, !node.bit());
        if is_safe {
            self.last_counted = self.previous;
        }
        is_safe
    }

    /// Returns true if a committed entry that these nodes hold is still durable on a quorum.
    #[inline]
    pub(crate) fn is_still_durable(&self, holders: u64) -> bool {
        self.sizes.commits(self.last_counted, holders)
            || self.is_dynamic
                // After a change, the entry may be held by a quorum of the new configuration instead.
                && (self.sizes.commits(self.committed, holders)
                    // Nodes that have been removed need not keep their entries.
                    || self.sizes.commits(self.last_counted, holders | !self.committed.all_nodes()))
    }

    /// Returns true if these nodes are a quorum in any configuration so far.
    #[inline]
    pub(crate) fn is_any_quorum(&self, nodes: u64) -> bool {
        self.is_still_durable(nodes)
            || self.known.iter().any(|(_, members)| self.sizes.commits(*members, nodes))
    }

    /// Returns true if these nodes are a quorum in a configuration that some node uses, or used before its last step.
    pub(crate) fn is_active_quorum(&self, nodes: u64) -> bool {
        self.active.iter().flatten().any(|members| self.sizes.commits(*members, nodes))
    }

    /// For evidence of a missing quorum: how many of these nodes are voters, and the total number of voters.
    pub(crate) fn tally(&self, nodes: u64) -> (usize, usize) {
        self.tally_in(self.last_counted, nodes)
    }

    /// Like [`Quorums::tally`], but in the node's own configuration if it counted as leader.
    pub(crate) fn tally_at(&self, node: NodeId, is_leader: bool, nodes: u64) -> (usize, usize) {
        self.tally_in(if is_leader { self.config_of(node) } else { self.last_counted }, nodes)
    }

    fn tally_in(&self, members: Membership, nodes: u64) -> (usize, usize) {
        let voters = self.sizes.set_without_commit(members, nodes);
        ((nodes & voters).count_ones() as usize, voters.count_ones() as usize)
    }
}
