//! The crate's `Storage` implementation: a snapshot, the entries after it, and the initial state.
//!
//! The store is in memory only. The adapter updates it whenever it writes to the simulated disk.

use crate::adapters::raft_rs::members::{members_after_entry, to_conf_state};
use crate::adapters::raft_rs::options::Options;
use crate::adapters::raft_rs::translate::{encode_command, is_conf_change, to_raft_id};
use raft::eraftpb::{
    Entry as LibraryEntry, EntryType, HardState as LibraryHardState, Snapshot as LibrarySnapshot,
};
use raft::{GetEntriesContext, INVALID_ID, RaftState, Storage, StorageError};
use std::cell::{Cell, RefCell};
use whitewater_check::membership::Membership;
use whitewater_check::types::{Entry, Index};
use whitewater_sim::contract_types::{Snapshot, StateName};
use whitewater_sim::replica::StartState;

/// With `async_fetch`, this many of the last entries are cached.
const CACHED_ENTRIES: Index = 4;
/// Further requests for a fetch are dropped. The library asks again at the next heartbeat.
const MAX_FETCHES: usize = 8;

#[derive(Debug)]
pub(super) struct Store {
    initial_state: RaftState,
    /// The snapshot that replaced the entries before the start of `log`.
    pub(super) snapshot: Snapshot,
    /// The membership as of the snapshot's last index.
    snapshot_members: Membership,
    log: Vec<LibraryEntry>,
    /// The lowest log index that has changed since the simulator last observed this node.
    pub(super) first_changed_index: Option<Index>,
    /// The fetches in progress. `None` if every entry is at hand: without `async_fetch`, or while fetches are delivered.
    pub(super) fetches: Option<RefCell<Vec<GetEntriesContext>>>,
    /// Whether the library has asked for a newer snapshot than the latest.
    pub(super) is_snapshot_wanted: Cell<bool>,
    leaves_joint_automatically: bool,
}

impl Store {
    /// Rebuilds the store at startup. `members` is the membership as of the snapshot, and `commit_index` is
    /// the persisted commit index.
    pub(super) fn recover(
        start_state: &StartState<'_>,
        members: Membership,
        commit_index: Index,
        options: &Options,
    ) -> Self {
        let hard_state = LibraryHardState {
            term: start_state.hard_state.term,
            vote: start_state.hard_state.vote.map_or(INVALID_ID, to_raft_id),
            commit: commit_index.max(start_state.snapshot.last_index),
            ..LibraryHardState::default()
        };
        let to_raft_entry = |(index, entry): (u64, &Entry)| {
            let bytes = entry.command.map(encode_command).unwrap_or_default();
            let mut raft_entry = LibraryEntry { term: entry.term, index, ..LibraryEntry::default() };
            if entry.command.and_then(Membership::from_command).is_some() {
                raft_entry.set_entry_type(EntryType::EntryConfChangeV2);
                raft_entry.context = bytes.into();
            } else {
                raft_entry.data = bytes.into();
            }
            raft_entry
        };
        Self {
            initial_state: RaftState::new(hard_state, to_conf_state(members, !options.is.manual_leave)),
            snapshot: start_state.snapshot,
            snapshot_members: members,
            log: (start_state.snapshot.last_index + 1..).zip(start_state.log).map(to_raft_entry).collect(),
            first_changed_index: None,
            fetches: options.is.async_fetch.then(RefCell::default),
            is_snapshot_wanted: Cell::new(false),
            leaves_joint_automatically: !options.is.manual_leave,
        }
    }

    /// The entry at `index`; `None` if the log does not have it.
    pub(super) fn entry(&self, index: Index) -> Option<&LibraryEntry> {
        self.log.get(self.log_offset(index)?)
    }

    /// The membership after applying all entries up to `index`.
    pub(super) fn members_at(&self, index: Index) -> Membership {
        let conf_entries =
            self.log.iter().take_while(|entry| entry.index <= index).filter(|entry| is_conf_change(entry));
        conf_entries.fold(self.snapshot_members, |members, entry| members_after_entry(entry, members))
    }

    /// The offset of `index` in `log`, possibly past its end. `None` if the entry was compacted.
    fn log_offset(&self, index: Index) -> Option<usize> {
        Some(index.checked_sub(self.snapshot.last_index + 1)? as usize)
    }

    /// Appends entries, replacing the log suffix that starts at their first index.
    pub(super) fn append(&mut self, entries: Vec<LibraryEntry>) {
        let Some(first_index) = entries.first().map(|entry| entry.index) else { return };
        self.log.truncate(self.log_offset(first_index).expect("raft-rs rewrote a compacted entry"));
        self.log.extend(entries);
        self.mark_log_changed(first_index);
    }

    /// Discards the log prefix that the snapshot covers.
    pub(super) fn compact(&mut self, snapshot: Snapshot) {
        self.snapshot_members = self.members_at(snapshot.last_index);
        let compacted_count = snapshot.last_index - self.snapshot.last_index;
        self.log.drain(..compacted_count as usize);
        self.snapshot = snapshot;
    }

    /// Replaces the whole log with a snapshot and its membership.
    pub(super) fn install_snapshot(&mut self, snapshot: Snapshot, members: Membership) {
        self.log.clear();
        self.snapshot_members = members;
        self.snapshot = snapshot;
        self.mark_log_changed(snapshot.last_index + 1);
    }

    fn mark_log_changed(&mut self, first_index: Index) {
        self.first_changed_index =
            Some(self.first_changed_index.map_or(first_index, |lowest| lowest.min(first_index)));
    }
}

/// Converts a snapshot received from the leader to the simulator's type; `None` if it is empty.
pub(super) fn to_sim_snapshot(snapshot: &LibrarySnapshot) -> Option<Snapshot> {
    let (metadata, state_bytes) = (snapshot.get_metadata(), snapshot.data.as_ref().try_into().ok()?);
    let state = StateName(u64::from_le_bytes(state_bytes));
    Some(Snapshot { last_index: metadata.index, last_term: metadata.term, state })
}

impl Storage for Store {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(self.initial_state.clone())
    }

    fn entries(
        &self,
        low: Index,
        high: Index,
        max_size: impl Into<Option<u64>>,
        context: GetEntriesContext,
    ) -> raft::Result<Vec<LibraryEntry>> {
        if let Some(fetches) = &self.fetches
            && context.can_async()
            && low + CACHED_ENTRIES < self.last_index()?
        {
            let mut fetches = fetches.borrow_mut();
            if fetches.len() < MAX_FETCHES {
                fetches.push(context);
            }
            return Err(StorageError::LogTemporarilyUnavailable.into());
        }
        let max_size = max_size.into();
        // Bound the number of entries by the size limit in bytes. An entry needs at least four bytes,
        // for its term and its index.
        let max_entries = max_size.map_or(u64::MAX, |bytes| bytes / 4 + 1).min(high - low);
        let first_offset = self.log_offset(low).ok_or(StorageError::Compacted)?;
        let mut entries = self.log[first_offset..first_offset + max_entries as usize].to_vec();
        raft::util::limit_size(&mut entries, max_size);
        Ok(entries)
    }

    fn term(&self, index: Index) -> raft::Result<u64> {
        match self.log_offset(index) {
            Some(offset) => Ok(self.log.get(offset).ok_or(StorageError::Unavailable)?.term),
            None if index == self.snapshot.last_index => Ok(self.snapshot.last_term),
            None => Err(StorageError::Compacted.into()),
        }
    }

    fn first_index(&self) -> raft::Result<Index> {
        Ok(self.snapshot.last_index + 1)
    }

    fn last_index(&self) -> raft::Result<Index> {
        Ok(self.snapshot.last_index + self.log.len() as Index)
    }

    fn snapshot(&self, min_index: Index, _: u64) -> raft::Result<LibrarySnapshot> {
        if self.snapshot.last_index < min_index {
            self.is_snapshot_wanted.set(true);
            return Err(StorageError::SnapshotTemporarilyUnavailable.into());
        }
        let Snapshot { last_index, last_term, state } = self.snapshot;
        let mut snapshot =
            LibrarySnapshot { data: state.0.to_le_bytes().to_vec().into(), ..LibrarySnapshot::default() };
        let metadata = snapshot.mut_metadata();
        (metadata.index, metadata.term) = (last_index, last_term);
        metadata.set_conf_state(to_conf_state(self.snapshot_members, self.leaves_joint_automatically));
        Ok(snapshot)
    }
}
