//! Snapshots (§7): they replace the first entries of a log, in memory and on disk.
//!
//! The checks keep the ids of whole logs, even for entries that a snapshot replaced. The last index and term of a
//! snapshot identify the log that it covers (§5.3), and the Log Matching checker knows this log. So a node with the
//! snapshot counts as a node with that log. If no node ever held such a log, the audit reports the snapshot. State
//! Machine Safety judges the state in the snapshot.

use crate::checkers::snapshots::Chunk;
use crate::checks::Checks;
use crate::finding::statement::{Evidence, Statement};
use crate::internal::exercised::Check;
use crate::observe::Observe;
use crate::property::Property;
use crate::state::logs::Change;
use crate::state::prefix_ids::Prefixes;
use crate::types::State;
use crate::types::{At, Entry, Index, NodeId, Term};
use std::hash::Hasher;

impl Checks {
    /// The node's disk now holds a snapshot that covers the log up to this index, and the entry at this index had this
    /// term. `suffix` holds the entries that were written together with the snapshot, if any, and the index from which
    /// on they replace the log. `tail` holds all entries that the disk then has after the snapshot.
    #[inline(never)]
    pub fn durable_snapshot(
        &mut self,
        at: At,
        (index, term): (Index, Term),
        suffix: Option<(Index, &[Entry])>,
        tail: &[Entry],
    ) {
        let Some(log) = self.named(index, term) else {
            if !self.came_and_went(at.node, index) {
                return self.made_up(at, index, term);
            }
            self.logs[at.node.slot()].became_durable(index + 1, tail);
            return;
        };
        let disk = &self.logs[at.node.slot()];
        if disk.durable(index) == log.id(index) && disk.becomes(suffix, index + tail.len() as Index) {
            return self.durable(at, None, suffix);
        }
        let from = disk.memory.common(log, index);
        let ids = log.between(from, index).to_vec();
        let disk = &mut self.logs[at.node.slot()];
        disk.disk_becomes(from, &ids);
        disk.became_durable(index + 1, tail);
        self.disk_replaced(at, from + 1);
    }

    /// The node writes a snapshot with this state. `index` is the last index that the snapshot claims to cover.
    pub fn wrote_snapshot(&mut self, at: At, index: Index, state: State) {
        self.findings.exercise(Check::Snapshots);
        self.state_machine_safety.snapshot(
            at,
            Statement::WritesSnapshot { index },
            (index, state),
            &mut self.findings,
        );
    }

    /// The node replaces the state of its state machine by the state of a snapshot. `index` is the last index that the
    /// snapshot claims to cover.
    pub fn restored(&mut self, at: At, index: Index, state: State) {
        self.state_machine_safety.restored(at, index, state, &mut self.findings);
        self.extensions.assemblies[at.node.slot()].restored(at, index, &mut self.findings);
    }

    /// The node stores chunk `number` of `count` of the snapshot up to `index`. Chunk 1 starts a new file.
    pub fn stored_chunk(&mut self, at: At, index: Index, number: u32, count: u32) {
        self.findings.exercise(Check::SnapshotChunks);
        self.extensions.assemblies[at.node.slot()].store(Chunk { at, index, number, count });
        self.extensions.follows_messages = true;
    }

    /// Hashes the chunks that the node has stored, which are part of its state in an exhaustive search.
    pub fn hash_chunks(&self, node: NodeId, hasher: &mut impl Hasher) {
        self.extensions.assemblies[node.slot()].fingerprint(hasher);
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

    /// The last index of a node's log as the checks know it. A reported end that is absurdly high is ignored.
    #[must_use]
    pub fn followed(&self, node: NodeId) -> Index {
        self.logs[node.slot()].memory.last_index()
    }

    /// Updates the log in memory after its snapshot changed. Returns how the log changed, if it did.
    #[inline(never)]
    pub(crate) fn follow_snapshot(&mut self, at: At, replica: &(impl Observe + ?Sized)) -> Option<Change> {
        let (index, term) = replica.snapshot();
        let own = &self.logs[at.node.slot()].memory;
        let Some(log) = self.named(index, term) else {
            if !self.came_and_went(at.node, index) {
                self.made_up(at, index, term);
                return None;
            }
            let last_before = own.last_index();
            self.logs[at.node.slot()].recover((index, term));
            self.observe_compacted(at, index, term);
            return Some(Change { from: last_before + 1, last_before });
        };
        if own.id(index) == log.id(index) {
            return None;
        }
        let (from, last_before) = (own.common(log, index), own.last_index());
        let ids = log.between(from, index).to_vec();
        self.logs[at.node.slot()].memory_becomes(from, &ids);
        Some(Change { from: from + 1, last_before })
    }

    /// Tells Log Matching about the entries up to `last` that a node appended and compacted in one step, so
    /// that other nodes can install the snapshot and later entries are still checked. Only a leader creates
    /// entries, so they are all from one term, and the node applied them before it compacted them.
    fn observe_compacted(&mut self, at: At, last: Index, term: Term) {
        let memory = &self.logs[at.node.slot()].memory;
        let ids = (1..=last).rev().map_while(|index| Some((index, memory.id(index)?)));
        let unseen: Vec<_> =
            ids.take_while(|&(index, id)| self.log_matching.entry(index, id).is_none()).collect();
        for (index, id) in unseen.into_iter().rev() {
            let command = self.first_applied(index).and_then(|applied| applied.command);
            self.log_matching.holds(at, index, Entry { term, command }, id);
        }
    }

    /// A log that has an entry of this term at this index: the committed log or the log of a node.
    fn named(&self, index: Index, term: Term) -> Option<&Prefixes> {
        let id = match index {
            0 => self.commits.log().id(0),
            _ => self.log_matching.id(index, term),
        }?;
        let logs = self.logs.iter().map(|log| &log.memory);
        std::iter::once(self.commits.log()).chain(logs).find(|log| log.id(index) == Some(id))
    }

    /// Returns true if the node's disk has an entry at this index that was never observed in any log. A node that forms
    /// a quorum alone can write an entry, apply it and take a snapshot in one step. Then the disk tells which log the
    /// snapshot covers.
    fn came_and_went(&self, node: NodeId, index: Index) -> bool {
        let on_disk = self.logs[node.slot()].durable(index);
        on_disk.is_some_and(|id| self.log_matching.entry(index, id).is_none())
    }

    /// Reports a live replica whose snapshot names a log that no node ever held, even if the replica did not report the
    /// snapshot. A snapshot beyond all observed logs is accepted, because the replica may be in the middle of a step.
    pub(super) fn audit_snapshot(&mut self, at: At, replica: &(impl Observe + ?Sized)) {
        let (index, term) = replica.snapshot();
        let seen = (1..=self.log_matching.last_index()).contains(&index);
        if seen && self.log_matching.id(index, term).is_none() && !self.came_and_went(at.node, index) {
            self.made_up(at, index, term);
        }
    }

    /// Reports a snapshot that names a log which no node ever held.
    #[cold]
    fn made_up(&mut self, at: At, index: Index, term: Term) {
        self.findings.report(Property::Audit, at, || {
            let says = Statement::HasSnapshot { index, term };
            vec![Evidence::new(at, says), Evidence::new(at, Statement::NoSuchEntry)]
        });
    }
}
