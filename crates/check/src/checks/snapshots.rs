//! Snapshots (§7), which replace a prefix of the log, in memory and on disk.
//!
//! The checks keep the prefix hashes of whole logs, including compacted entries. A snapshot's last
//! index and term identify the log prefix that it covers (§5.3), and the Log Matching checker knows
//! that prefix. So a node with the snapshot counts as having the prefix. If no node ever had such a
//! prefix, the snapshot violates the `audit` invariant. State Machine Safety checks the state in
//! the snapshot.

use crate::checkers::snapshots::SnapshotChunk;
use crate::checks::Checks;
use crate::exercised::OptionalCheck;
use crate::finding::statement::{Evidence, Statement};
use crate::markers::RareEvent;
use crate::membership::Membership;
use crate::observe::Observe;
use crate::property::Property;
use crate::state::logs::{LogChange, TrackedLog};
use crate::state::prefix_hashes::{PrefixHash, PrefixHashes};
use crate::types::StateMachineState;
use crate::types::{At, Entry, Index, NodeId, Term};
use std::hash::Hasher;

/// A log that has the entries which a snapshot covers.
#[derive(Clone, Copy)]
enum Source<'a> {
    Memory(&'a PrefixHashes),
    Disk(&'a TrackedLog),
}

impl Source<'_> {
    fn hash_at(self, index: Index) -> Option<PrefixHash> {
        match self {
            Self::Memory(hashes) => hashes.hash_at(index),
            Self::Disk(log) => log.durable_hash_at(index),
        }
    }

    /// The last index that `log` has in common with this one, and the hashes after it, up to `last_index`.
    fn difference_from(self, log: &PrefixHashes, last_index: Index) -> (Index, Vec<PrefixHash>) {
        match self {
            Self::Memory(hashes) => {
                let common_index = log.common_index(hashes, last_index);
                (common_index, hashes.hashes_between(common_index, last_index).to_vec())
            }
            Self::Disk(_) => {
                let is_common = |index: &Index| log.hash_at(*index) == self.hash_at(*index);
                let common_index = (1..=last_index).rfind(is_common).unwrap_or(0);
                (
                    common_index,
                    (common_index + 1..=last_index).filter_map(|index| self.hash_at(index)).collect(),
                )
            }
        }
    }
}

impl Checks {
    /// Records a durable snapshot with this last index and term. `written_suffix` holds the entries written
    /// together with the snapshot, if any, and the index from which they replace the log. `entries_after_snapshot` holds
    /// all durable entries after the snapshot.
    #[inline(never)]
    pub fn on_durable_snapshot(
        &mut self,
        at: At,
        (index, term): (Index, Term),
        written_suffix: Option<(Index, &[Entry])>,
        entries_after_snapshot: &[Entry],
    ) {
        let Some(source) = self.find_source(at.node, index, term) else {
            return self.report_unknown_snapshot(at, index, term);
        };
        let node_log = &self.logs[at.node.slot()];
        // The node compacted its own log, so the durable prefix is unchanged.
        if node_log.durable_hash_at(index) == source.hash_at(index)
            && node_log.write_would_end_at(written_suffix, index + entries_after_snapshot.len() as Index)
        {
            return self.on_durable(at, None, written_suffix);
        }
        // The snapshot came from another log, and replaces this disk's log where the two diverge.
        let (common_index, prefix_hashes) = source.difference_from(&node_log.in_memory, index);
        let node_log = &mut self.logs[at.node.slot()];
        node_log.replace_disk_suffix(common_index, &prefix_hashes);
        node_log.write_durable(index + 1, entries_after_snapshot);
        self.on_disk_overwrite(at, common_index + 1);
    }

    /// Checks a snapshot that the node writes. `index` is the last included index in the snapshot's
    /// metadata.
    pub fn on_snapshot_write(&mut self, at: At, index: Index, state: StateMachineState) {
        self.violations.mark_exercised(OptionalCheck::Snapshots);
        self.state_machine_safety.check_snapshot(
            at,
            Statement::WritesSnapshot { index },
            (index, state),
            &mut self.violations,
        );
    }

    /// Checks a snapshot that the node restores into its state machine. `index` is the last included
    /// index in the snapshot's metadata.
    pub fn on_snapshot_restore(&mut self, at: At, index: Index, state: StateMachineState) {
        let log = &self.logs[at.node.slot()].in_memory;
        let is_running = self.nodes.running_mask & at.node.bit() != 0;
        if is_running
            && log.last_index() > index
            && log.hash_at(index) == self.commits.prefix_hashes().hash_at(index)
        {
            self.coverage.on_rare_event(at.node, RareEvent::InstallInsideLog);
        }
        self.state_machine_safety.on_restore(at, index, state, &mut self.violations);
        self.deferred.snapshot_assemblies[at.node.slot()].on_restore(at, index, &mut self.violations);
    }

    /// Records that the node stores one chunk of the snapshot up to `index`. Chunks are numbered from
    /// 1, and chunk 1 starts a new file.
    pub fn on_snapshot_chunk(&mut self, at: At, index: Index, chunk_number: u32, chunk_count: u32) {
        self.violations.mark_exercised(OptionalCheck::SnapshotChunks);
        self.deferred.snapshot_assemblies[at.node.slot()].store_chunk(SnapshotChunk {
            at,
            snapshot_index: index,
            chunk_number,
            chunk_count,
        });
        // Watch incoming messages from now on, to distinguish a snapshot sent in one message from a chunked
        // snapshot.
        self.deferred.tracks_deliveries = true;
    }

    /// Hashes the snapshot chunks that the node has stored, so that the exhaustive search distinguishes
    /// states that differ only in those chunks.
    pub fn hash_chunks(&self, node: NodeId, hasher: &mut impl Hasher) {
        self.deferred.snapshot_assemblies[node.slot()].hash_state(hasher);
    }

    /// The entry at an index of a node's log in memory, as of the last observation. Entries that a snapshot replaced
    /// are included. `None` if the log has no such entry or if it was never observed.
    #[must_use]
    pub fn entry_in_memory(&self, node: NodeId, index: Index) -> Option<Entry> {
        self.log_matching.entry(index, self.logs[node.slot()].in_memory.hash_at(index)?)
    }

    /// The entry at an index of the log on a node's disk; otherwise like [`Checks::entry_in_memory`].
    #[must_use]
    pub fn entry_on_disk(&self, node: NodeId, index: Index) -> Option<Entry> {
        self.log_matching.entry(index, self.logs[node.slot()].durable_hash_at(index)?)
    }

    /// The last index of a node's log as tracked by the checks. An implausibly high reported index is
    /// ignored.
    #[must_use]
    pub fn tracked_last_index(&self, node: NodeId) -> Index {
        self.logs[node.slot()].in_memory.last_index()
    }

    /// Updates the tracked in-memory log after the node's snapshot changed. Returns the log change, if
    /// any.
    #[inline(never)]
    pub(crate) fn track_snapshot(&mut self, at: At, replica: &(impl Observe + ?Sized)) -> Option<LogChange> {
        let (index, term) = replica.snapshot();
        let memory_log = &self.logs[at.node.slot()].in_memory;
        let Some(source) = self.find_source(at.node, index, term) else {
            self.report_unknown_snapshot(at, index, term);
            return None;
        };
        // The node compacted its own log, which changes no entry. A step that crashed may have written the last ones.
        if memory_log.hash_at(index) == source.hash_at(index) {
            self.record_compacted_entries(at, index, term, replica.membership());
            return None;
        }
        // The snapshot replaces this node's log from where the logs diverge (§7).
        let previous_last_index = memory_log.last_index();
        let (common_index, prefix_hashes) = source.difference_from(memory_log, index);
        self.logs[at.node.slot()].replace_memory_suffix(common_index, &prefix_hashes);
        self.record_compacted_entries(at, index, term, replica.membership());
        Some(LogChange { from_index: common_index + 1, previous_last_index })
    }

    /// Passes to the Log Matching checker the entries up to `last_index` that were compacted before any step
    /// showed them, so that other nodes can install the snapshot and later entries are still checked.
    /// Only a leader creates entries, so they all have one term. Their commands are known because they
    /// were applied, or are the node's new configuration, `members`.
    fn record_compacted_entries(
        &mut self,
        at: At,
        last_index: Index,
        term: Term,
        members: Option<Membership>,
    ) {
        let memory_log = &self.logs[at.node.slot()].in_memory;
        let prefix_hashes =
            (1..=last_index).rev().map_while(|index| Some((index, memory_log.hash_at(index)?)));
        let unobserved_entries: Vec<_> = prefix_hashes
            .take_while(|&(index, prefix_hash)| self.log_matching.entry(index, prefix_hash).is_none())
            .collect();
        for (index, prefix_hash) in unobserved_entries.into_iter().rev() {
            // A configuration is applied without its command, so only the hash tells it from a no-op.
            let config = members.and_then(Membership::to_command).filter(|config| {
                memory_log.hash_with_next_entry(index - 1, Entry { term, command: Some(*config) })
                    == prefix_hash
            });
            let command = config.or_else(|| self.first_applied(index)?.command);
            self.log_matching.on_entry(at, index, Entry { term, command }, prefix_hash);
        }
    }

    /// Finds a log with an entry of this term at this index, for a snapshot of `node`.
    fn find_source(&self, node: NodeId, index: Index, term: Term) -> Option<Source<'_>> {
        let prefix_hash = match index {
            // Index 0 has no entry, and every log starts with the same empty prefix.
            0 => self.commits.prefix_hashes().hash_at(0),
            _ => self.log_matching.prefix_hash_at(index, term),
        };
        // An entry is known once it is written. The step that wrote it may not have ended, or may have compacted it too.
        let mut disks = std::iter::once(&self.logs[node.slot()]).chain(&self.logs).map(Source::Disk);
        let Some(prefix_hash) = prefix_hash else {
            let is_unobserved = |prefix_hash| self.log_matching.entry(index, prefix_hash).is_none();
            return disks.find(|disk| disk.hash_at(index).is_some_and(is_unobserved));
        };
        let memories =
            std::iter::once(self.commits.prefix_hashes()).chain(self.logs.iter().map(|log| &log.in_memory));
        memories.map(Source::Memory).chain(disks).find(|source| source.hash_at(index) == Some(prefix_hash))
    }

    /// Reports a live replica whose snapshot ends at an entry that no log ever had, even if the replica
    /// never reported the snapshot. A snapshot beyond all observed logs is accepted, because the
    /// replica may be in the middle of a step.
    pub(super) fn check_snapshot_last_entry(&mut self, at: At, replica: &(impl Observe + ?Sized)) {
        let (index, term) = replica.snapshot();
        let is_observed_index = (1..=self.log_matching.last_index()).contains(&index);
        if is_observed_index
            && self.log_matching.prefix_hash_at(index, term).is_none()
            && self.find_source(at.node, index, term).is_none()
        {
            self.report_unknown_snapshot(at, index, term);
        }
    }

    /// Reports a snapshot whose last entry was never in any log.
    #[cold]
    fn report_unknown_snapshot(&mut self, at: At, index: Index, term: Term) {
        self.violations.report(Property::Audit, at, || {
            let statement = Statement::HasSnapshot { index, term };
            vec![Evidence::new(at, statement), Evidence::new(at, Statement::NoSuchEntry)]
        });
    }
}
