//! Membership changes (§6): tracks each node's configuration, and the changes that the node
//! acknowledges.

use crate::checkers::commit_durability::nodes_with_durable_prefix;
use crate::checkers::membership::acknowledged_changes::ConfigDurability;
use crate::checkers::membership::configuration_use::ConfigHistory;
use crate::checks::Checks;
use crate::checks::deferred::DeferredCheck;
use crate::finding::statement::Statement;
use crate::membership::Membership;
use crate::observe::{Observation, Observe};
use crate::property::Property;
use crate::state::commits::{CommitAdvance, CommitStatus};
use crate::state::logs::LogChange;
use crate::state::observations::ObservedStep;
use crate::types::{At, Entry, Index, NodeId};

impl Checks {
    /// Records a request to the node to change the configuration to `members`.
    pub fn on_membership_request(&mut self, at: At, members: Membership) {
        let last_applied = self.nodes.last_observed[at.node.slot()].state.last_applied;
        self.deferred.membership_acks.on_request(
            at.node,
            members,
            last_applied,
            self.quorums.committed_config_index(),
        );
    }

    /// Records that the node has acknowledged the membership change to `members` as complete.
    pub fn on_membership_ack(&mut self, at: At, members: Membership) {
        let own_log = &self.logs[at.node.slot()];
        let entries =
            self.deferred.config_entries.entries_with_config(members).map(|(index, prefix_hash)| {
                let is_own = [own_log.in_memory.hash_at(index), own_log.durable_hash_at(index)]
                    .contains(&Some(prefix_hash));
                let durable_nodes = nodes_with_durable_prefix(&self.logs, index, prefix_hash);
                (is_own, ConfigDurability { index, durable_nodes })
            });
        // Prefer an entry that is durable on a quorum. Other logs may hold entries with the same
        // configuration that were never committed, and that an abandoned configuration would count as durable.
        let durability = entries
            .max_by_key(|(is_own, entry)| {
                (self.quorums.is_quorum_in_any_config(entry.durable_nodes), *is_own, entry.index)
            })
            .map(|(_, entry)| entry);
        self.defer_check(at, DeferredCheck::MembershipAck(members, durability.unwrap_or_default()));
    }

    /// Records that the node has written a snapshot up to `index` with the configuration `members`.
    pub fn on_snapshot_config(&mut self, at: At, index: Index, members: Membership) {
        self.defer_check(at, DeferredCheck::SnapshotConfig((index, members)));
    }

    /// Records the node's active configuration, and checks the step against the membership change
    /// rules.
    #[inline(never)]
    pub(super) fn track_membership(&mut self, step: &ObservedStep, replica: &(impl Observe + ?Sized)) {
        let Some(current_config) = replica.membership() else { return };
        let node = step.at.node;
        // Ignore an implausibly high last index.
        let last_index = step.after.last_index.min(self.tracked_last_index(node));
        let step = &ObservedStep { after: Observation { last_index, ..step.after }, ..*step };
        let old_config = self.quorums.update_active_config(node, current_config);
        if current_config != old_config {
            // A leader may reset the progress of a node that joins, leaves, or is promoted or demoted.
            let voters_of = |members: Membership| members.voters | members.outgoing;
            let unchanged_nodes = voters_of(old_config) & voters_of(current_config)
                | old_config.learners & current_config.learners;
            self.monotonicity.reset_match_indexes(node, !unchanged_nodes);
        }
        if let Some(CommitAdvance {
            index,
            status: CommitStatus::NewlyCommitted(newly_committed_count),
            ..
        }) = step.commit
        {
            // Of the newly committed entries, only the last configuration remains in effect.
            let config_at =
                |index| Some((index, Membership::from_command(self.entry_in_memory(node, index)?.command?)?));
            let committed_config = (index - newly_committed_count + 1..=index).rev().find_map(config_at);
            committed_config.into_iter().for_each(|(index, committed_config)| {
                self.quorums.record_committed_config(index, committed_config)
            });
        }
        let election_timeout = self.election_features.stickiness.election_timeout_of(node);
        let Self { membership_changes: member_changes, quorums, violations, .. } = self;
        member_changes.on_step(
            step,
            (old_config, current_config),
            election_timeout,
            replica,
            quorums,
            violations,
        );
    }

    /// Records the configuration entries in a disk write. A sole voter can append and compact such an
    /// entry within one step, before its in-memory log is observed.
    #[inline(never)]
    pub(super) fn record_durable_configs(&mut self, node: NodeId, from_index: Index, entries: &[Entry]) {
        let log = &self.logs[node.slot()];
        for (offset, entry) in (0..).zip(entries) {
            let index = from_index.saturating_add(offset);
            if let Some(members) =
                self.deferred.config_entries.record(index, *entry, || log.durable_hash_at(index))
            {
                self.quorums.record_config(index, members);
            }
        }
    }

    /// Records the configuration entries that a step removed or appended, and checks the new ones.
    #[inline]
    fn check_config_entries(&mut self, step: &ObservedStep, replica: &(impl Observe + ?Sized)) {
        let Self { deferred, quorums, violations, coverage, .. } = self;
        if let Some(change) = step.log_change.filter(|change| change.removes_entries()) {
            coverage.on_truncation(step.at.node, change.from_index);
        }
        let (at, node_bit, initial_config) = (step.at, step.at.node.bit(), quorums.initial_config);
        let (log, snapshot_index) = (&self.logs[at.node.slot()].in_memory, replica.snapshot().0);
        let is_running = self.nodes.running_mask & node_bit != 0;
        let from_index = step
            .log_change
            .map_or(Index::MAX, |change| change.from_index.max(snapshot_index.saturating_add(1)));
        for index in from_index..log.last_index().min(step.after.last_index).saturating_add(1) {
            let entry = replica.entry(index);
            let Some(members) = deferred.config_entries.record(index, entry, || log.hash_at(index)) else {
                continue;
            };
            coverage.on_config_entry(at.node, index);
            // Check each configuration entry once, on the leader that created it. Skip entries recovered at a
            // restart.
            if is_running && step.is_leader() && entry.term == step.after.term {
                ConfigHistory {
                    configurations: &deferred.config_entries,
                    log,
                    initial_config,
                    wiped_nodes: quorums.wiped_nodes,
                }
                .check_append(at, entry.term, (index, members), &quorums.sizes, violations);
            }
        }
    }

    /// Checks the configuration entries that a step appended, and the node's active configuration.
    /// `old_config` is the node's configuration before the step.
    #[inline(never)]
    pub(super) fn check_configurations(
        &mut self,
        step: &ObservedStep,
        (old_config, was_truncating): (Membership, bool),
        replica: &(impl Observe + ?Sized),
    ) {
        self.check_config_entries(step, replica);
        let Self { deferred, quorums, violations, .. } = self;
        let (at, node_bit, initial_config) = (step.at, step.at.node.bit(), quorums.initial_config);
        let (log, snapshot_index) = (&self.logs[at.node.slot()].in_memory, replica.snapshot().0);
        let is_running = self.nodes.running_mask & node_bit != 0;
        let members = quorums.active_config(at.node);
        // A read that is in progress may have been confirmed under the previous configuration.
        if members != old_config {
            deferred.read_quorum.record_replaced_config(at, old_config);
        }
        if snapshot_index > 0 {
            violations.mark_checked(Property::MembersFromLog);
        }
        // A snapshot beyond what the node had committed or applied must have come from a leader.
        let is_leader_snapshot = snapshot_index > step.before.commit_index.max(step.before.last_applied);
        // A configuration may take effect one step after it is applied.
        let index = snapshot_index.max(step.before.last_applied.min(step.after.last_applied));
        let history = ConfigHistory {
            configurations: &deferred.config_entries,
            log,
            initial_config,
            wiped_nodes: quorums.wiped_nodes,
        };
        if members != old_config
            && is_running
            && let Some(config) = history.uncommitted_entry_of(members, step)
        {
            deferred.early_configs[at.node.slot()] = Some(config);
        }
        // `member_changes.rs` checks for a reverted configuration if the log has no snapshot.
        let has_truncated = step.log_change.is_some_and(LogChange::removes_entries)
            || self.membership_changes.is_truncating(at.node);
        if snapshot_index > 0 && members != old_config && is_running && !has_truncated && !was_truncating {
            // Restoring an older snapshot lowers lastApplied in the same step that reverts the configuration.
            let last_applied = step.before.last_applied.min(step.after.last_applied);
            history.check_config_not_reverted(at, last_applied, (old_config, members), violations);
        }
        // A node may persist a received snapshot first, and adopt the snapshot's state and
        // configuration only after the fsync. Until then the node may keep its previous configuration,
        // even one that it adopted in an earlier step that showed no other change.
        let keeps_known_config =
            || members == old_config || is_running && deferred.config_entries.contains(members);
        let is_restoring_snapshot =
            step.after.last_applied.max(step.after.commit_index) < snapshot_index && keeps_known_config();
        if is_restoring_snapshot
            || history.may_use_config(at, index, members)
            || replica.membership().is_none()
        {
            deferred.misconfigured_nodes &= !node_bit;
            // Report a wrong configuration once, not at every step for as long as it stays wrong.
        } else if deferred.misconfigured_nodes & node_bit == 0
            && (is_leader_snapshot || !self.membership_changes.is_truncating(at.node))
        {
            deferred.misconfigured_nodes |= node_bit;
            // Without a snapshot, `member_changes.rs` may already have reported the same bug more precisely.
            if snapshot_index > 0
                || !violations.causes().any(|cause| cause.property() == Property::MembersFromLog)
            {
                history.report_wrong_config(at, index, Statement::UsesOtherMembers { members }, violations);
            }
        }
    }
}
