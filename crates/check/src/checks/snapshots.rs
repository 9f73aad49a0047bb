//! Snapshots (§7): they replace the first entries of a log, in memory and on disk.
//!
//! The checks keep the prefix ids of whole logs, including compacted entries. A snapshot's last index
//! and term identify the log that it covers (§5.3), which the Log Matching checker knows. So a node with
//! the snapshot counts as having that log. If no node ever had such a log, the audit reports the
//! snapshot. State Machine Safety checks the state in the snapshot.

use crate::checkers::snapshots::Chunk;
use crate::checks::Checks;
use crate::finding::statement::{Evidence, Statement};
use crate::internal::exercised::Check;
use crate::observe::Observe;
use crate::property::Property;
use crate::state::logs::LogChange;
use crate::state::prefix_ids::PrefixIds;
use crate::types::State;
use crate::types::{At, Entry, Index, NodeId, Term};
use std::hash::Hasher;

impl Checks {
    /// Records a durable snapshot with this last index and term. `suffix` has the entries written together
    /// with it, if any, and the index from which they replace the log. `tail` has all durable entries after
    /// the snapshot.
    #[inline(never)]
    pub fn durable_snapshot(
        &mut self,
        at: At,
        (index, term): (Index, Term),
        suffix: Option<(Index, &[Entry])>,
        tail: &[Entry],
    ) {
        let Some(log) = self.log_with_entry(index, term) else {
            // A single voter can write, apply and compact an entry in one step, before it is observed.
            if !self.is_durable_but_unobserved(at.node, index) {
                return self.report_unknown_snapshot(at, index, term);
            }
            self.logs[at.node.slot()].write_durable(index + 1, tail);
            return;
        };
        let disk = &self.logs[at.node.slot()];
        // The node compacted its own log, so the durable prefix is unchanged.
        if disk.durable(index) == log.id(index)
            && disk.ends_at_after_write(suffix, index + tail.len() as Index)
        {
            return self.durable(at, None, suffix);
        }
        // The snapshot came from another log, and replaces this disk's log where the two diverge.
        let from = disk.memory.common_index(log, index);
        let ids = log.between(from, index).to_vec();
        let disk = &mut self.logs[at.node.slot()];
        disk.replace_disk(from, &ids);
        disk.write_durable(index + 1, tail);
        self.on_disk_overwrite(at, from + 1);
    }

    /// The node writes a snapshot with this state. `index` is the last index that the snapshot claims to cover.
    pub fn wrote_snapshot(&mut self, at: At, index: Index, state: State) {
        self.findings.exercise(Check::Snapshots);
        self.state_machine_safety.check_snapshot(
            at,
            Statement::WritesSnapshot { index },
            (index, state),
            &mut self.findings,
        );
    }

    /// The node replaces the state of its state machine by the state of a snapshot. `index` is the last index that the
    /// snapshot claims to cover.
    pub fn restored(&mut self, at: At, index: Index, state: State) {
        self.state_machine_safety.on_restore(at, index, state, &mut self.findings);
        self.claim_checks.assemblies[at.node.slot()].on_restore(at, index, &mut self.findings);
    }

    /// The node stores chunk `number` of `count` of the snapshot up to `index`. Chunk 1 starts a new file.
    pub fn stored_chunk(&mut self, at: At, index: Index, number: u32, count: u32) {
        self.findings.exercise(Check::SnapshotChunks);
        self.claim_checks.assemblies[at.node.slot()].store(Chunk { at, index, number, count });
        // From now on, a snapshot that arrives in one message must be told apart from a chunked one.
        self.claim_checks.tracks_messages = true;
    }

    /// Hashes the chunks that the node has stored, which are part of its state in an exhaustive search.
    pub fn hash_chunks(&self, node: NodeId, hasher: &mut impl Hasher) {
        self.claim_checks.assemblies[node.slot()].fingerprint(hasher);
    }

    /// The entry at an index of a node's log in memory, as of the last observation. Entries that a snapshot replaced
    /// are included. `None` if the log has no such entry or if it was never observed.
    #[must_use]
    pub fn entry_in_memory(&self, node: NodeId, index: Index) -> Option<Entry> {
        self.log_matching.entry(index, self.logs[node.slot()].memory.id(index)?)
    }

    /// The entry at an index of the log on a node's disk; otherwise like [`Checks::entry_in_memory`].
    #[must_use]
    pub fn entry_on_disk(&self, node: NodeId, index: Index) -> Option<Entry> {
        self.log_matching.entry(index, self.logs[node.slot()].durable(index)?)
    }

    /// The last index of a node's log as tracked by the checks, which ignore implausibly high values.
    #[must_use]
    pub fn tracked_last_index(&self, node: NodeId) -> Index {
        self.logs[node.slot()].memory.last_index()
    }

    /// Updates the log in memory after its snapshot changed. Returns how the log changed, if it did.
    #[inline(never)]
    pub(crate) fn track_snapshot(&mut self, at: At, replica: &(impl Observe + ?Sized)) -> Option<LogChange> {
        let (index, term) = replica.snapshot();
        let memory = &self.logs[at.node.slot()].memory;
        let Some(log) = self.log_with_entry(index, term) else {
            // No observed log has this entry. That is valid only if the node wrote and compacted it
            // within one step.
            if !self.is_durable_but_unobserved(at.node, index) {
                self.report_unknown_snapshot(at, index, term);
                return None;
            }
            let last_before = memory.last_index();
            self.logs[at.node.slot()].recover((index, term));
            self.observe_compacted(at, index, term);
            return Some(LogChange { from: last_before + 1, last_before });
        };
        // The node compacted its own log, which changes no entry.
        if memory.id(index) == log.id(index) {
            return None;
        }
        // The snapshot came from another log, and replaces this one from where the two diverge (§7).
        let (from, last_before) = (memory.common_index(log, index), memory.last_index());
        let ids = log.between(from, index).to_vec();
        self.logs[at.node.slot()].replace_memory(from, &ids);
        Some(LogChange { from: from + 1, last_before })
    }

    /// Tells Log Matching about the entries up to `last` that a node appended and compacted in one step, so
    /// that other nodes can install the snapshot and later entries are still checked. Only a leader creates
    /// entries, so they are all from one term, and the node applied them before it compacted them.
    fn observe_compacted(&mut self, at: At, last: Index, term: Term) {
        let memory = &self.logs[at.node.slot()].memory;
        let ids = (1..=last).rev().map_while(|index| Some((index, memory.id(index)?)));
        let unobserved: Vec<_> =
            ids.take_while(|&(index, id)| self.log_matching.entry(index, id).is_none()).collect();
        for (index, id) in unobserved.into_iter().rev() {
            let command = self.first_applied(index).and_then(|applied| applied.command);
            self.log_matching.on_entry(at, index, Entry { term, command }, id);
        }
    }

    /// A log that has an entry of this term at this index: the committed log or the log of a node.
    fn log_with_entry(&self, index: Index, term: Term) -> Option<&PrefixIds> {
        let id = match index {
            // Index 0 has no entry, and every log starts with the same empty prefix.
            0 => self.commits.log().id(0),
            _ => self.log_matching.id(index, term),
        }?;
        let logs = self.logs.iter().map(|log| &log.memory);
        std::iter::once(self.commits.log()).chain(logs).find(|log| log.id(index) == Some(id))
    }

    /// Returns true if the node's disk has an entry at this index that was never observed in any log. A node that forms
    /// a quorum alone can write an entry, apply it and take a snapshot in one step. Then the disk tells which log the
    /// snapshot covers.
    fn is_durable_but_unobserved(&self, node: NodeId, index: Index) -> bool {
        let on_disk = self.logs[node.slot()].durable(index);
        on_disk.is_some_and(|id| self.log_matching.entry(index, id).is_none())
    }

    /// Reports a live replica whose snapshot ends at an entry that no log ever had, even if it did not report
    /// the snapshot. One beyond all observed logs is accepted, because the replica may be in mid-step.
    pub(super) fn audit_snapshot(&mut self, at: At, replica: &(impl Observe + ?Sized)) {
        let (index, term) = replica.snapshot();
        let is_in_range = (1..=self.log_matching.last_index()).contains(&index);
        if is_in_range
            && self.log_matching.id(index, term).is_none()
            && !self.is_durable_but_unobserved(at.node, index)
        {
            self.report_unknown_snapshot(at, index, term);
        }
    }

    /// Reports a snapshot whose last entry was never in any log.
    #[cold]
    fn report_unknown_snapshot(&mut self, at: At, index: Index, term: Term) {
        self.findings.report(Property::Audit, at, || {
            let statement = Statement::HasSnapshot { index, term };
            vec![Evidence::new(at, statement), Evidence::new(at, Statement::NoSuchEntry)]
        });
    }
}
