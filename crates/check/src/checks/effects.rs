//! Checks that an entry is durable on a quorum at the time when a node acts on its commit: the node
//! applies the entry, replies to the client, or sends its commit index.
//!
//! A step may take such an action and sync the entry only afterwards. At the end of that step the
//! disks look correct, although a crash in between would have lost the entry.
//!
//! The step may also have just adopted a new configuration. So if the nodes that hold the entry are
//! not a quorum of any known configuration, the check waits until the node's configuration can be
//! read. It still uses the disk contents from the time of the action.

use crate::checkers::commit_durability::nodes_with_durable_prefix;
use crate::checks::Checks;
use crate::exercised::OptionalCheck;
use crate::finding::statement::{Evidence, Statement};
use crate::membership::Membership;
use crate::observe::{Kind, MessageInfo, Observe, Role};
use crate::property::Property;
use crate::state::logs::MAX_CHANGED_ENTRIES;
use crate::types::{At, Command, Index, NodeId};

/// Checks that an entry is durable on a quorum before a node applies it, replies to its client or
/// announces it as committed.
#[derive(Clone, Debug, Default)]
pub(super) struct CommitActionChecker {
    /// The highest index that was found durable on a quorum. Later losses are reported by other checkers.
    durable_index: Index,
    /// The last apply, client reply or commit announcement whose entry was found durable on a quorum,
    /// and which therefore raised `durable_index`.
    last_verified_action: Option<CommitAction>,
    /// The applies, replies and commit announcements that can be checked only once their node's
    /// configuration is known.
    unchecked_actions: Vec<(CommitAction, CommitActionKind)>,
    /// The replies that were sent before their entry was durable or applied. Each is reported when the
    /// client receives it.
    premature_replies: Vec<(CommitAction, Command)>,
    /// Whether replies are checked only at crashes and at the end of the run.
    skips_reply_check: bool,
}

/// An action that treats an entry as committed, with a bitmask of the nodes on which the entry was
/// durable at the time.
#[derive(Clone, Copy, Debug)]
struct CommitAction {
    at: At,
    index: Index,
    durable_nodes: u64,
}

/// How a node treated an entry as committed: by applying or announcing it, or by replying to a
/// client.
#[derive(Clone, Copy, Debug)]
enum CommitActionKind {
    ApplyOrAnnounce,
    Reply(Command),
}

impl CommitActionChecker {
    pub(super) fn reset(&mut self) {
        (self.durable_index, self.last_verified_action, self.skips_reply_check) = (0, None, false);
        self.unchecked_actions.clear();
        self.premature_replies.clear();
    }

    /// Returns a bitmask of the nodes on which the entry at `index` was durable when this step first
    /// treated it as committed. If the step never did, all bits are set.
    pub(super) fn durable_nodes_at_commit(&self, at: At, index: Index) -> u64 {
        let is_same_action = |action: &CommitAction| (action.at.step, action.index) == (at.step, index);
        self.last_verified_action.filter(is_same_action).map_or(u64::MAX, |action| action.durable_nodes)
    }
}

impl Checks {
    /// Disables the durability check of client replies at send time, until the next reset.
    pub fn ignore_replies(&mut self) {
        self.commit_actions.skips_reply_check = true;
    }

    /// Disables the checks of this module until the next reset. Commits are still checked at the end of each step.
    pub fn check_commits_only_after_steps(&mut self) {
        self.commit_actions.durable_index = Index::MAX;
    }

    /// Checks durability when a node is the first in the cluster to apply the entry at `index`.
    #[inline]
    pub fn on_first_apply(&mut self, at: At, index: Index) {
        self.check_commit_action(at, index);
    }

    /// Checks that the commit index in an outgoing message, if there is one, is durable on a quorum.
    #[inline]
    pub fn on_send_commit_index(&mut self, at: At, message: &MessageInfo) {
        let Some(index) = message.commit_index.filter(|index| *index > 0) else { return };
        // Check only AppendEntries and heartbeats. In other messages the commit index field may mean
        // something else, and does not make the receiver commit.
        if message.kind == Kind::AppendEntries || message.kind.standard_name() == "Heartbeat" {
            self.violations.mark_exercised(OptionalCheck::SentCommitIndex);
            self.check_commit_action(at, index);
        }
    }

    /// Checks durability when a node sends a client the result of `command`. The reply implies that the
    /// log is committed up to `index`.
    #[inline]
    pub fn on_reply(&mut self, at: At, command: Command, index: Index) {
        self.violations.mark_checked(Property::AcknowledgedMeansKept);
        // Entries up to `durable_index` are already known to be durable on a quorum.
        if index > self.commit_actions.durable_index && !self.commit_actions.skips_reply_check {
            self.check_durable_on_quorum(at, index, CommitActionKind::Reply(command));
        }
    }

    /// Call this when a node's step blocks in an fsync or ends in a crash. The step's messages may
    /// reach other nodes before the step ends, so the configurations that it has adopted and a resignation
    /// are recorded now, and the node is judged as the leader that it has claimed to be.
    #[inline]
    pub fn on_suspend(&mut self, at: At, replica: &(impl Observe + ?Sized)) {
        if self.quorums.has_dynamic_membership {
            self.record_mid_step_configs(replica);
            self.check_pending_effects(at.node);
        }
        if self.election_safety.has_unchecked_messages() {
            self.check_leader_messages(at, replica);
        }
        let stickiness = &mut self.election_features.stickiness;
        let before = &self.nodes.last_observed[at.node.slot()].state;
        if stickiness.is_enabled() && before.role == Role::Leader && replica.look().role != Role::Leader {
            stickiness.on_step_down(at.node, before.term);
        }
    }
}

impl Checks {
    #[inline]
    fn check_commit_action(&mut self, at: At, index: Index) {
        // An index that is already known to be committed was checked when it was first committed.
        if index > self.commit_actions.durable_index && index > self.commits.last_index() {
            self.check_durable_on_quorum(at, index, CommitActionKind::ApplyOrAnnounce);
        }
    }

    #[inline(never)]
    fn check_durable_on_quorum(&mut self, at: At, index: Index, kind: CommitActionKind) {
        let action = CommitAction { at, index, durable_nodes: self.current_durable_nodes(at.node, index) };
        if self.quorums.is_quorum_in_any_config(action.durable_nodes) {
            (self.commit_actions.durable_index, self.commit_actions.last_verified_action) =
                (index, Some(action));
        } else if self.quorums.has_dynamic_membership {
            // The nodes that hold the entry may be a quorum of a configuration that this step has just
            // adopted. Defer the check until the node's configuration can be read.
            self.commit_actions.unchecked_actions.push((action, kind));
        } else {
            self.report_not_durable(action, kind);
        }
    }

    /// Returns a bitmask of the nodes whose disks hold the entry that `node` has at `index`.
    #[inline]
    fn current_durable_nodes(&self, node: NodeId, index: Index) -> u64 {
        let durable_nodes_of = |prefix_hash| nodes_with_durable_prefix(&self.logs, index, prefix_hash);
        // If the index is committed, look for the committed entry, even if this node holds another one.
        if let Some(prefix_hash) = self.commits.hash_at(index) {
            return durable_nodes_of(prefix_hash);
        }
        let nodes_with_memory_entry = self.logs[node.slot()].in_memory.hash_at(index).map(durable_nodes_of);
        if let Some(durable_nodes) = nodes_with_memory_entry
            .filter(|durable_nodes| self.quorums.is_quorum_in_any_config(*durable_nodes))
        {
            return durable_nodes;
        }
        // The node may have written the entry in this step, after its log was last observed.
        let mut candidate_node_sets =
            self.logs.iter().filter_map(|log| log.durable_hash_at(index)).map(durable_nodes_of);
        let nodes_with_disk_entry = || self.logs[node.slot()].durable_hash_at(index).map(durable_nodes_of);
        candidate_node_sets
            .find(|durable_nodes| self.quorums.is_quorum_in_any_config(*durable_nodes))
            .or(nodes_with_memory_entry)
            .or_else(nodes_with_disk_entry)
            .unwrap_or(0)
    }

    #[inline(never)]
    fn record_mid_step_configs(&mut self, replica: &(impl Observe + ?Sized)) {
        let state = replica.look();
        let first_index =
            state.changed_from.unwrap_or(Index::MAX).max(replica.snapshot().0.saturating_add(1));
        // Cap the scan, because a faulty replica may report a huge last index.
        for index in (first_index..=state.last_index).take(MAX_CHANGED_ENTRIES as usize) {
            if let Some(members) = replica.entry(index).command.and_then(Membership::from_command) {
                self.quorums.record_config(index, members);
            }
        }
        // If the system encodes configuration entries in its own format, only the node's active
        // configuration is visible, so record that.
        if let Some(members) = replica.membership().filter(|_| self.deferred.has_opaque_config_entries()) {
            self.quorums.record_active_config(state.last_index, members);
        }
    }

    /// Finishes the durability checks that were waiting for this node's configuration to become known.
    #[inline(always)]
    pub(super) fn check_pending_effects(&mut self, node: NodeId) {
        // This runs after every step, and hardly ever has work.
        if !self.commit_actions.unchecked_actions.is_empty() {
            self.check_unchecked_actions(node);
        }
    }

    fn check_unchecked_actions(&mut self, node: NodeId) {
        while let Some(position) =
            self.commit_actions.unchecked_actions.iter().position(|(action, _)| action.at.node == node)
        {
            let (action, kind) = self.commit_actions.unchecked_actions.remove(position);
            // The leader's configuration at the time of the commit is unknown, so accept a quorum of any known
            // or active configuration.
            if !self.quorums.is_quorum_in_any_config(action.durable_nodes)
                && !self.quorums.is_quorum_in_active_config(action.durable_nodes)
            {
                self.report_not_durable(action, kind);
            }
        }
    }

    #[cold]
    fn report_not_durable(&mut self, action: CommitAction, kind: CommitActionKind) {
        let index = action.index;
        match kind {
            CommitActionKind::ApplyOrAnnounce => self.report_premature_action(
                Property::CommitDurability,
                action,
                Statement::Committed { index },
            ),
            // No node has applied the entry yet. Delay the report until the client receives the reply, because
            // the linearizability checker gives a more precise report if the entry is still unapplied then.
            CommitActionKind::Reply(command) if index > self.state_machine_safety.last_applied_index() => {
                self.commit_actions.premature_replies.push((action, command));
            }
            CommitActionKind::Reply(command) => self.report_premature_reply(action, command),
        }
    }

    /// When a client receives a reply that was sent before its entry was durable, reports the
    /// violation.
    #[inline]
    pub(super) fn check_premature_reply(&mut self, command: Command) {
        if let Some(position) = self
            .commit_actions
            .premature_replies
            .iter()
            .position(|(_, replied_command)| *replied_command == command)
        {
            let (action, _) = self.commit_actions.premature_replies.swap_remove(position);
            self.report_premature_reply(action, command);
        }
    }

    fn report_premature_reply(&mut self, action: CommitAction, command: Command) {
        let reply_statement = Statement::AnsweredAsOf { command, index: action.index };
        self.report_premature_action(Property::AcknowledgedMeansKept, action, reply_statement);
    }

    fn report_premature_action(
        &mut self,
        property: Property,
        CommitAction { at, index, durable_nodes }: CommitAction,
        statement: Statement,
    ) {
        let is_leader = self.nodes.leader_mask & at.node.bit() != 0;
        let (durable_count, voter_count) =
            self.quorums.count_voters_for_node(at.node, is_leader, durable_nodes);
        self.violations.report(property, at, || {
            vec![
                Evidence::new(at, statement),
                Evidence::new(at, Statement::DurableOn { index, disks: durable_count, nodes: voter_count }),
            ]
        });
    }
}
