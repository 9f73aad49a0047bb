//! Membership changes (§6): follows the configuration of each node, and the changes that it acknowledges.

use crate::checkers::commit_durability::durable_holders;
use crate::checkers::membership::acknowledged_changes::DurableEntry;
use crate::checkers::membership::configuration_use::ConfigHistory;
use crate::checks::Checks;
use crate::checks::claims::Claim;
use crate::finding::statement::Statement;
use crate::membership::Membership;
use crate::observe::{Observation, Observe};
use crate::property::Property;
use crate::state::commits::{Commit, CommitStatus};
use crate::state::logs::LogChange;
use crate::state::observations::ObservedStep;
use crate::types::{At, Entry, Index, NodeId};

impl Checks {
    /// Records a request to the node to change the configuration to `members`.
    pub fn change_requested(&mut self, at: At, members: Membership) {
        let applied = self.nodes.last[at.node.slot()].state.last_applied;
        self.claim_checks.changes.on_request(at.node, members, applied);
    }

    /// The node reports that the change to `members` is complete.
    pub fn change_acknowledged(&mut self, at: At, members: Membership) {
        let with_holders =
            |(index, id)| DurableEntry { index, holders: durable_holders(&self.logs, index, id) };
        let entries = self.claim_checks.configurations.entries_with(members).map(with_holders);
        // Other logs may hold equal entries that were never committed.
        let durable = entries.max_by_key(|entry| (self.quorums.is_any_quorum(entry.holders), entry.index));
        self.defer_claim(at, Claim::Change(members, durable.unwrap_or_default()));
    }

    /// The node writes a snapshot up to `index` that stores this configuration.
    pub fn wrote_snapshot_members(&mut self, at: At, index: Index, members: Membership) {
        self.defer_claim(at, Claim::Snapshot((index, members)));
    }

    /// Records the configuration that the node uses, and checks how it has changed.
    #[inline(never)]
    pub(super) fn track_membership(&mut self, step: &ObservedStep, replica: &(impl Observe + ?Sized)) {
        let Some(current) = replica.membership() else { return };
        let node = step.at.node;
        // Ignore an implausibly high last index.
        let last_index = step.after.last_index.min(self.tracked_last_index(node));
        let step = &ObservedStep { after: Observation { last_index, ..step.after }, ..*step };
        let before = self.quorums.observe(node, current);
        if current != before {
            // A leader may reset the progress of a node that joins, leaves, or is promoted or demoted.
            let voters_of = |members: Membership| members.voters | members.outgoing;
            let unchanged = voters_of(before) & voters_of(current) | before.learners & current.learners;
            self.monotonicity.reset_peers(node, !unchanged);
        }
        if let Some(Commit { index, status: CommitStatus::New(count), .. }) = step.commit {
            // Of the newly committed entries, only the last configuration remains in effect.
            let config_at =
                |index| Some((index, Membership::from_command(self.entry_in_memory(node, index)?.command?)?));
            let committed = (index - count + 1..=index).rev().find_map(config_at);
            committed
                .into_iter()
                .for_each(|(index, committed)| self.quorums.record_committed(index, committed));
        }
        let timeout = self.features.stays_with_leader.timeout(node);
        let Self { member_changes, quorums, findings, .. } = self;
        member_changes.on_step(step, (before, current), timeout, replica, quorums, findings);
    }

    /// Records configurations on a disk: a single voter can append and compact one within a step.
    #[inline(never)]
    pub(super) fn record_durable_configs(&mut self, node: NodeId, from: Index, entries: &[Entry]) {
        let log = &self.logs[node.slot()];
        for (offset, entry) in (0..).zip(entries) {
            let index = from.saturating_add(offset);
            if let Some(members) =
                self.claim_checks.configurations.record(index, *entry, || log.durable(index))
            {
                self.quorums.record(index, members);
            }
        }
    }

    /// Checks the configurations that a step appended, and the one that the node uses in place of `before`.
    #[inline(never)]
    pub(super) fn check_configurations(
        &mut self,
        step: &ObservedStep,
        (before, was_truncating): (Membership, bool),
        replica: &(impl Observe + ?Sized),
    ) {
        let Self { claim_checks, quorums, findings, .. } = self;
        let (at, bit, initial) = (step.at, step.at.node.bit(), quorums.initial);
        let (log, snapshot_index) = (&self.logs[at.node.slot()].memory, replica.snapshot().0);
        let is_running = self.nodes.up & bit != 0;
        let from = step.change.map_or(Index::MAX, |change| change.from.max(snapshot_index.saturating_add(1)));
        for index in from..log.last_index().min(step.after.last_index).saturating_add(1) {
            let entry = replica.entry(index);
            let Some(members) = claim_checks.configurations.record(index, entry, || log.id(index)) else {
                continue;
            };
            // Check each change once, on the leader that created it, and not in a recovered log.
            if is_running && step.is_leader() && entry.term == step.after.term {
                ConfigHistory { configurations: &claim_checks.configurations, log, initial }.check_append(
                    at,
                    entry.term,
                    (index, members),
                    &quorums.sizes,
                    findings,
                );
            }
        }
        let members = quorums.config_of(at.node);
        // A read that is in progress may have been confirmed under the previous configuration.
        if members != before {
            claim_checks.reads.retire_config(at, before);
        }
        if snapshot_index > 0 {
            findings.observe(Property::MembersFromLog);
        }
        // A snapshot beyond what the node had committed or applied must have come from a leader.
        let is_installed = snapshot_index > step.before.commit_index.max(step.before.last_applied);
        // A configuration may take effect one step after it is applied.
        let index = snapshot_index.max(step.before.last_applied.min(step.after.last_applied));
        let history = ConfigHistory { configurations: &claim_checks.configurations, log, initial };
        // `member_changes` checks this in a log without a snapshot.
        let has_truncated =
            step.change.is_some_and(LogChange::removes_entries) || self.member_changes.is_truncating(at.node);
        if snapshot_index > 0 && members != before && is_running && !has_truncated && !was_truncating {
            history.check_switch(at, step.before.last_applied, (before, members), findings);
        }
        // A node may persist a snapshot first, and adopt its state and configuration after the fsync.
        // Until then it keeps its own, which it may have adopted in a step that changed nothing else.
        let keeps_config =
            || members == before || is_running && claim_checks.configurations.contains(members);
        let is_restoring =
            step.after.last_applied.max(step.after.commit_index) < snapshot_index && keeps_config();
        if is_restoring || history.allows(at, index, members) || replica.membership().is_none() {
            claim_checks.misconfigured &= !bit;
            // Report a wrong configuration once, not at every step for as long as it stays wrong.
        } else if claim_checks.misconfigured & bit == 0
            && (is_installed || !self.member_changes.is_truncating(at.node))
        {
            claim_checks.misconfigured |= bit;
            // Without a snapshot, `member_changes` may have reported the same bug more precisely.
            if snapshot_index > 0
                || !findings.causes().any(|cause| cause.property() == Property::MembersFromLog)
            {
                history.report(at, index, Statement::UsesOtherMembers { members }, findings);
            }
        }
    }
}
