//! Operator actions: backups, restored and wiped disks, and restarts with other options.

use crate::checks::Checks;
use crate::state::logs::DurableHashes;
use crate::types::{At, NodeId, Term};

/// What the checkers knew about a disk when it was backed up.
#[derive(Clone, Debug, Default)]
pub struct DurableState {
    hard_state: (Term, Option<NodeId>),
    log: DurableHashes,
}

impl Checks {
    /// Describes a backup that holds this term and vote, and the node's durable log up to `last_index`.
    #[must_use]
    pub fn durable_state(
        &self,
        node: NodeId,
        hard_state: (Term, Option<NodeId>),
        last_index: u64,
    ) -> DurableState {
        DurableState { hard_state, log: self.logs[node.slot()].durable_hashes(last_index) }
    }

    /// Records that a stopped node is about to lose its disk, in a system that detects the loss.
    ///
    /// Such a node is as good as down, so its old log still counts as a durable copy. Its old votes
    /// are forgotten: the simulator checks that it casts no new ones that could count.
    pub fn on_detectable_loss(&mut self, node: NodeId) {
        self.logs[node.slot()].keep_as_lost_copy();
        self.one_vote_per_term.forget_node(node);
    }

    /// Records that a stopped node's disk was replaced with a backup.
    pub fn on_backup_restored(&mut self, at: At, backup: &DurableState) {
        self.monotonicity.on_wipe(at.node, self.term_monotonicity.on_wipe(at.node));
        self.on_durable(at, Some(backup.hard_state), None);
        self.logs[at.node.slot()].restore_durable(&backup.log);
        self.on_disk_overwrite(at, 1);
        self.check_acks_still_durable(at);
    }

    /// Forgets which optional features a stopped node used, because it restarts with other options.
    pub fn on_options_changed(&mut self, node: NodeId) {
        self.deferred.pre_vote_quorum.forget_use_of_pre_vote(node);
        self.deferred.read_index_nodes &= !node.bit();
    }
}
