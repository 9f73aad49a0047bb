//! Membership changes (§6): follows the configuration of each node, and the changes that it acknowledges.

use crate::checkers::commit_durability::holders;
use crate::checkers::membership::acknowledged_changes::DurableEntry;
use crate::checkers::membership::configuration_use::Lineage;
use crate::checks::Checks;
use crate::checks::claims::Claim;
use crate::finding::statement::Statement;
use crate::membership::Membership;
use crate::observe::{Observation, Observe};
use crate::property::Property;
use crate::state::commits::{Commit, News};
use crate::state::logs::Change;
use crate::state::observations::Seen;
use crate::types::{At, Entry, Index, NodeId};

impl Checks {
    /// The node is asked to change the configuration to `members`.
    pub fn change_requested(&mut self, at: At, members: Membership) {
        let applied = self.nodes.last[at.node.slot()].look.last_applied;
        self.extensions.changes.requested(at.node, members, applied);
    }

    /// The node reports that the change to `members` is complete.
    pub fn change_acknowledged(&mut self, at: At, members: Membership) {
        let count = |(index, id)| DurableEntry { index, holders: holders(&self.logs, index, id) };
        let entries = self.extensions.configurations.entries_with(members).map(count);
        // Other logs may hold equal entries that were never committed.
        let durable = entries.max_by_key(|entry| (self.quorums.any(entry.holders), entry.index));
        self.claim(at, Claim::Change(members, durable.unwrap_or_default()));
    }

    /// The node writes a snapshot up to `index` that stores this configuration.
    pub fn wrote_snapshot_members(&mut self, at: At, index: Index, members: Membership) {
        self.claim(at, Claim::Snapshot((index, members)));
    }

    /// Takes note of the configuration that the node uses, and judges how it has changed.
    #[inline(never)]
    pub(super) fn follow_members(&mut self, seen: &Seen, replica: &(impl Observe + ?Sized)) {
        let Some(now) = replica.membership() else { return };
        let node = seen.at.node;
        // A last index beyond belief is not followed.
        let last_index = seen.now.last_index.min(self.followed(node));
        let seen = &Seen { now: Observation { last_index, ..seen.now }, ..*seen };
        let before = self.quorums.observed(node, now);
        if now != before {
            let votes = |members: Membership| members.voters | members.outgoing;
            let stay = votes(before) & votes(now) | before.learners & now.learners;
            self.monotonicity.forget(node, !stay);
        }
        if let Some(Commit { index, news: News::New(entries), .. }) = seen.commit {
            let members = |index| Some((index, Membership::of(self.entry_in_memory(node, index)?.command?)?));
            let settled = (index - entries + 1..=index).rev().find_map(members);
            settled.into_iter().for_each(|(index, settled)| self.quorums.settle(index, settled));
        }
        let patience = self.features.stays_with_leader.patience(node);
        let Self { member_changes, quorums, findings, .. } = self;
        member_changes.stepped(seen, (before, now), patience, replica, quorums, findings);
    }

    /// Records configurations on a disk: a single voter can append and compact one within a step.
    #[inline(never)]
    pub(super) fn learn_durable_configurations(&mut self, node: NodeId, from: Index, entries: &[Entry]) {
        let log = &self.logs[node.slot()];
        for (offset, entry) in (0..).zip(entries) {
            let index = from.saturating_add(offset);
            if let Some(members) = self.extensions.configurations.learn(index, *entry, || log.durable(index))
            {
                self.quorums.learn(index, members);
            }
        }
    }

    /// Checks the configurations that a step appended, and the one that the node uses in place of `before`.
    #[inline(never)]
    pub(super) fn follow_configurations(
        &mut self,
        seen: &Seen,
        (before, was_truncating): (Membership, bool),
        replica: &(impl Observe + ?Sized),
    ) {
        let Self { extensions, quorums, findings, .. } = self;
        let (at, bit, initial) = (seen.at, seen.at.node.bit(), quorums.founders);
        let (log, covered) = (&self.logs[at.node.slot()].memory, replica.snapshot().0);
        let is_running = self.nodes.up & bit != 0;
        let from = seen.change.map_or(Index::MAX, |change| change.from.max(covered.saturating_add(1)));
        for index in from..log.last_index().min(seen.now.last_index).saturating_add(1) {
            let entry = replica.entry(index);
            let Some(members) = extensions.configurations.learn(index, entry, || log.id(index)) else {
                continue;
            };
            if is_running && seen.leads() && entry.term == seen.now.term {
                Lineage { all: &extensions.configurations, log, initial }.appended(
                    at,
                    entry.term,
                    (index, members),
                    &quorums.sizes,
                    findings,
                );
            }
        }
        let members = quorums.of(at.node);
        if members != before {
            extensions.reads.stopped_using(at, before);
        }
        if covered > 0 {
            findings.observe(Property::MembersFromLog);
        }
        let is_installed = covered > seen.before.commit_index.max(seen.before.last_applied);
        // A configuration may take effect one step after it is applied.
        let index = covered.max(seen.before.last_applied.min(seen.now.last_applied));
        let lineage = Lineage { all: &extensions.configurations, log, initial };
        // `member_changes` checks this in a log without a snapshot.
        let has_truncated =
            seen.change.is_some_and(Change::removed) || self.member_changes.is_truncating(at.node);
        if covered > 0 && members != before && is_running && !has_truncated && !was_truncating {
            lineage.switched(at, seen.before.last_applied, (before, members), findings);
        }
        // A node may persist a snapshot first, and adopt its state and configuration after the fsync.
        // Until then it keeps its own, which it may have adopted in a step that changed nothing else.
        let keeps_own = || members == before || is_running && extensions.configurations.contains(members);
        let is_restoring = seen.now.last_applied.max(seen.now.commit_index) < covered && keeps_own();
        if is_restoring || lineage.allows(at, index, members) || replica.membership().is_none() {
            extensions.misconfigured &= !bit;
        } else if extensions.misconfigured & bit == 0
            && (is_installed || !self.member_changes.is_truncating(at.node))
        {
            extensions.misconfigured |= bit;
            // Without a snapshot, `member_changes` may have reported the same bug more precisely.
            if covered > 0 || !findings.causes().any(|cause| cause.property() == Property::MembersFromLog) {
                lineage.report(at, index, Statement::UsesOtherMembers { members }, findings);
            }
        }
    }
}
