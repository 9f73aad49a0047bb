//! What a node keeps on disk.

use alloc::borrow::ToOwned;
use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;

use crate::effects::Suffix;
use crate::members::{Members, NodeSet};
use crate::service::checksum::Checksum;
use crate::service::error::{BoxError, Error};
use crate::service::snapshot_files::SnapshotFiles;
use crate::types::{Entry, HardState, Index, NodeId, Term};

/// The content of a log entry that is not a no-op.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Payload<C> {
    /// A command for the state machine.
    Command(C),
    /// A configuration (§6). It is boxed, so that it does not enlarge every entry.
    Members(Box<Members>),
}

/// An entry of the log, for commands of type `C`.
pub type LogEntry<C> = Entry<Payload<C>>;

/// Durable storage for one node. Any error stops the node.
pub trait Storage<C> {
    /// Returns everything that was written, or [`Saved::default`] at the first start. It can be called again after
    /// writes, even on a running node: a node reads its first metadata back.
    ///
    /// # Errors
    ///
    /// If the state cannot be read. Never return an empty state instead: the node would lose its term, vote and log.
    fn load(&mut self) -> Result<Saved<C>, BoxError>;

    /// Writes an update. A crash before the next [`sync`](Self::sync) may lose it, but only as a whole, and together
    /// with all later updates.
    ///
    /// # Errors
    ///
    /// If the write fails.
    fn write(&mut self, update: Update<'_, C>) -> Result<(), BoxError>;

    /// Blocks until everything that was loaded or written is durable.
    ///
    /// # Errors
    ///
    /// If that cannot be guaranteed.
    fn sync(&mut self) -> Result<(), BoxError>;

    /// A handle to the files that hold this node's snapshots. With one, a node
    /// writes snapshots in a background [`Task`](crate::service::Task) and never holds one in memory. Without one,
    /// which is the default, a snapshot is built in memory and stored through [`write`](Self::write).
    fn snapshot_files(&self) -> Option<Box<dyn SnapshotFiles>> {
        None
    }
}

/// One atomic change of the stored state. Apply its parts in this order: hard state, snapshot,
/// truncation, new entries, metadata.
///
/// To test a [`Storage`], build updates yourself:
///
/// ```
/// # use whitewater_raft::service::*;
/// let entries = [LogEntry { term: 1, command: Some(Payload::Command("a")) }];
/// let hard_state = HardState { current_term: 1, voted_for: None };
/// let mut storage = MemoryStorage::default();
/// storage.write(Update::new().with_hard_state(hard_state).with_entries(1, &entries))?;
/// assert_eq!(storage.load()?.entries, [(1, entries[0].clone())]);
/// # Ok::<(), BoxError>(())
/// ```
#[derive(Debug)]
pub struct Update<'a, C> {
    pub(super) hard_state: Option<HardState>,
    pub(super) snapshot: Option<&'a SavedSnapshot>,
    pub(super) suffix: Option<Suffix<'a, Payload<C>>>,
    pub(super) metadata: Option<&'a [u8]>,
}

impl<C> Default for Update<'_, C> {
    fn default() -> Self {
        Self::new()
    }
}

impl<'a, C> Update<'a, C> {
    /// An update that changes nothing.
    #[must_use]
    pub fn new() -> Self {
        Self { hard_state: None, snapshot: None, suffix: None, metadata: None }
    }

    /// Also sets the term and the vote.
    #[must_use]
    pub fn with_hard_state(self, hard_state: HardState) -> Self {
        Self { hard_state: Some(hard_state), ..self }
    }

    /// Also replaces the snapshot.
    #[must_use]
    pub fn with_snapshot(self, snapshot: &'a SavedSnapshot) -> Self {
        Self { snapshot: Some(snapshot), ..self }
    }

    /// Also replaces the log from index `from` on with `entries`, which may be empty.
    #[must_use]
    pub fn with_entries(self, from: Index, entries: &'a [LogEntry<C>]) -> Self {
        Self { suffix: Some(Suffix { from, entries }), ..self }
    }

    /// Also replaces the metadata.
    #[must_use]
    pub fn with_metadata(self, metadata: &'a [u8]) -> Self {
        Self { metadata: Some(metadata), ..self }
    }

    /// Bytes that replace the stored ones, for [`Saved::metadata`]:
    /// about 110 bytes for each ID that the cluster has ever had.
    /// Removed IDs count, because their old storages must still be recognized.
    #[must_use]
    pub fn metadata(&self) -> Option<&'a [u8]> {
        self.metadata
    }

    /// The new term and vote, if they have changed.
    #[must_use]
    pub fn hard_state(&self) -> Option<HardState> {
        self.hard_state
    }

    /// A snapshot that replaces the stored one. The entries up to its last index can be deleted.
    #[must_use]
    pub fn snapshot(&self) -> Option<&'a SavedSnapshot> {
        self.snapshot
    }

    /// The index from which all stored entries must be deleted.
    #[must_use]
    pub fn truncate_from(&self) -> Option<Index> {
        self.suffix.map(|suffix| suffix.from)
    }

    /// The entries to append, with their indexes.
    pub fn entries(&self) -> impl Iterator<Item = (Index, &'a LogEntry<C>)> + use<'a, C> {
        let Suffix { from: from_index, entries } = self.suffix.unwrap_or(Suffix { from: 0, entries: &[] });
        (from_index..).zip(entries)
    }
}

/// The state machine and the configuration as of an entry (§7). A node's first update is the snapshot at index 0, which
/// has the initial voters and no data. Store and load all of its fields.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct SavedSnapshot {
    /// The last log index that the snapshot covers.
    pub last_index: Index,
    /// The term of the entry at `last_index`.
    pub last_term: Term,
    /// The cluster configuration as of `last_index`.
    pub members: Members,
    /// The result of [`StateMachine::snapshot`](crate::service::StateMachine::snapshot). It is empty if the
    /// snapshot is in one of the [`SnapshotFiles`].
    pub data: Vec<u8>,
    /// The node that stored the snapshot. Any other node refuses to start from it.
    pub node: Option<NodeId>,
    /// The value of [`compute_checksum`](Self::compute_checksum) when the snapshot was written.
    pub checksum: u64,
}

impl SavedSnapshot {
    /// The snapshot of `node` up to an index and its term, with its checksum.
    #[must_use]
    pub fn new(
        node: NodeId,
        (last_index, last_term): (Index, Term),
        members: Members,
        data: Vec<u8>,
    ) -> Self {
        let snapshot = Self { last_index, last_term, members, data, node: Some(node), checksum: 0 };
        Self { checksum: snapshot.compute_checksum(), ..snapshot }
    }

    /// A checksum of the index, the term, the configuration and the data.
    #[must_use]
    pub fn compute_checksum(&self) -> u64 {
        let Members { voters, outgoing, learners } = self.members;
        // Prefix each node with 1 and end each set with 0, so that the encoding is unambiguous.
        let encode_nodes = |set: NodeSet| set.iter().flat_map(|node| [1, node.0]).chain([0]);
        let index_and_term_bytes = [self.last_index, self.last_term].into_iter().flat_map(u64::to_le_bytes);
        let header: Vec<u8> = index_and_term_bytes
            .chain([voters, outgoing, learners].into_iter().flat_map(encode_nodes))
            .collect();
        Checksum::of(&header).and(&self.data).0
    }
}

/// The stored state of a node. To build one, start with the default and assign its fields.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Saved<C> {
    /// The latest term and vote.
    pub hard_state: HardState,
    /// The latest snapshot.
    pub snapshot: Option<SavedSnapshot>,
    /// The log, in order. Entries that the snapshot covers are ignored.
    pub entries: Vec<(Index, LogEntry<C>)>,
    /// The latest [`Update::metadata`]; empty if there was none.
    pub metadata: Vec<u8>,
}

impl<C> Default for Saved<C> {
    fn default() -> Self {
        Self { hard_state: HardState::default(), snapshot: None, entries: Vec::new(), metadata: Vec::new() }
    }
}

impl<C> Saved<C> {
    /// Checks the state as node `id` does at its start.
    ///
    /// # Errors
    ///
    /// [`Error::Corrupt`] if the state is incomplete, inconsistent, or belongs to another node.
    pub fn validate(&self, id: NodeId) -> Result<(), Error> {
        let corruption_error = |reason| Err(Error::Corrupt(reason));
        let Some(snapshot) = &self.snapshot else {
            // The first start always stores a snapshot, so any other state without one is incomplete.
            let is_storage_empty = self.hard_state == HardState::default()
                && self.entries.is_empty()
                && self.metadata.is_empty();
            return if is_storage_empty {
                Ok(())
            } else {
                corruption_error("there is a term or a log, but no snapshot".into())
            };
        };
        if snapshot.checksum != snapshot.compute_checksum() || snapshot.node.is_none() {
            return corruption_error(
                "the snapshot differs from what was written; store all of its fields".into(),
            );
        }
        if let Some(owner) = snapshot.node.filter(|node| *node != id) {
            return corruption_error(format!("it belongs to {owner}, and this node is {id}"));
        }
        let (mut last_index, mut last_term) = (snapshot.last_index, snapshot.last_term);
        for (index, entry) in self.entries.iter().skip_while(|(index, _)| *index <= snapshot.last_index) {
            // A Raft log has no gaps, and its terms never decrease.
            if Some(*index) != last_index.checked_add(1) || entry.term < last_term {
                let term = entry.term;
                return corruption_error(format!(
                    "entry {index} (term {term}) follows index {last_index} (term {last_term})"
                ));
            }
            (last_index, last_term) = (*index, entry.term);
        }
        let term = self.hard_state.current_term;
        // A term is persisted no later than its entries, so a current term below the last entry's term
        // means that a write was lost.
        if term < last_term {
            return corruption_error(format!(
                "the current term is {term}, but the log ends in term {last_term}"
            ));
        }
        Ok(())
    }
}

/// A storage for tests, which is lost when the process ends.
#[derive(Clone, Debug)]
pub struct MemoryStorage<C>(Saved<C>);

impl<C> Default for MemoryStorage<C> {
    fn default() -> Self {
        Self(Saved::default())
    }
}

impl<C: Clone> Storage<C> for MemoryStorage<C> {
    fn load(&mut self) -> Result<Saved<C>, BoxError> {
        Ok(self.0.clone())
    }

    fn write(&mut self, update: Update<'_, C>) -> Result<(), BoxError> {
        let Saved { hard_state, snapshot, entries, metadata } = &mut self.0;
        *hard_state = update.hard_state().unwrap_or(*hard_state);
        if let Some(new_snapshot) = update.snapshot() {
            entries.retain(|(index, _)| *index > new_snapshot.last_index);
            *snapshot = Some(new_snapshot.clone());
        }
        if let Some(from_index) = update.truncate_from() {
            while entries.pop_if(|(index, _)| *index >= from_index).is_some() {}
        }
        entries.extend(update.entries().map(|(index, entry)| (index, entry.clone())));
        if let Some(new_metadata) = update.metadata() {
            new_metadata.clone_into(metadata);
        }
        Ok(())
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        Ok(())
    }
}

/// Lends the storage, as to [`force_new_cluster`](crate::service::Builder::force_new_cluster).
impl<C: Clone> Storage<C> for &mut MemoryStorage<C> {
    fn load(&mut self) -> Result<Saved<C>, BoxError> {
        (**self).load()
    }

    fn write(&mut self, update: Update<'_, C>) -> Result<(), BoxError> {
        (**self).write(update)
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        (**self).sync()
    }
}
