//! The adapter for the `Storage` of `whitewater_raft::service`.

use crate::client::store::{BoxError, Store};
use crate::protocol::{Entry, Limits, Loaded};
use serde::{Deserialize, Serialize};
use std::path::Path;
use whitewater_raft::service::{LogEntry, Payload, Saved, SavedSnapshot, Storage, Update};
use whitewater_raft::{HardState, Members, NodeId};

/// The node that owns the storage.
const NODE: NodeId = NodeId(0);

/// One entry in this many that have no data is a configuration. The others are no-ops.
const CONFIGURATION_PERIOD: u64 = 2;

/// Describes a [`Storage`] to the adapter [`Service`].
pub trait ServiceSpec {
    /// The commands in the log.
    type Command;

    /// The storage under test.
    type Storage: Storage<Self::Command>;

    /// Whether the storage must refuse to load, or load correctly, after a bit of its files is flipped.
    const DETECTS_CORRUPTION: bool = false;

    /// What the store accepts. By default, the text of a command can have any characters up to U+00FF.
    const LIMITS: Limits = Limits::UNKNOWN.binary(true).conflicts(true).max_term(u64::MAX);

    /// Creates the storage in the existing folder `dir`, or opens it.
    ///
    /// # Errors
    ///
    /// If the storage refuses to open.
    fn open(dir: &Path) -> Result<Self::Storage, BoxError>;

    /// Wraps text in a command.
    fn command(text: String) -> Self::Command;

    /// Returns the text in a command.
    fn text(command: &Self::Command) -> String;
}

/// The [`Store`] for a [`ServiceSpec`]. It also checks what [`Storage::write`] promises: a crash loses only
/// whole updates, and only the newest. The metadata and any snapshot files are tested too.
pub struct Service<S: ServiceSpec> {
    storage: S::Storage,
    /// A new term or vote waits for the next update, because a node combines them too.
    hard_state: Option<HardState>,
    metadata: Metadata,
    /// Whether a snapshot has been written since the last sync.
    has_replaced_file: bool,
    /// The term of the last entry.
    last_term: u64,
}

/// What each update stores as its metadata. It describes the rest of the state, so it shows whether the two were
/// stored atomically.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
struct Metadata {
    term: u64,
    snapshot_index: u64,
    last_index: u64,
    /// The number and the length of the file with the snapshot's data.
    snapshot_file: Option<(u64, usize)>,
    /// The last index after the next update, if that has no metadata.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    next_last_index: Option<u64>,
}

impl Metadata {
    fn of<C>(saved: &Saved<C>) -> Result<Self, BoxError> {
        let snapshot_index = saved.snapshot.as_ref().map_or(0, |snapshot| snapshot.last_index);
        let last_index = saved.entries.last().map_or(0, |(index, _)| *index).max(snapshot_index);
        let actual =
            Self { term: saved.hard_state.current_term, snapshot_index, last_index, ..Self::default() };
        if saved.metadata.is_empty() {
            // The first update has both a snapshot and metadata.
            return match saved.snapshot {
                None => Ok(actual),
                Some(_) => Err("`load` must return the last `Update::metadata` as `Saved::metadata`".into()),
            };
        }
        let stored: Self = serde_json::from_slice(&saved.metadata)
            .map_err(|error| format!("the metadata differs from what was written: {error}"))?;
        let has_last_index = stored.last_index == last_index || stored.next_last_index == Some(last_index);
        if has_last_index && (stored.term, stored.snapshot_index) == (actual.term, snapshot_index) {
            return Ok(Self { snapshot_file: stored.snapshot_file, ..actual });
        }
        Err(format!(
            "the metadata is from another update than the rest: it was written with term {}, a snapshot up to {} and a \
             log up to {}, but the storage has {}, {snapshot_index} and {last_index}",
            stored.term, stored.snapshot_index, stored.last_index, actual.term
        )
        .into())
    }
}

impl<S: ServiceSpec> std::fmt::Debug for Service<S> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Service").finish_non_exhaustive()
    }
}

impl<S: ServiceSpec> Service<S> {
    fn write(
        &mut self,
        snapshot: Option<SavedSnapshot>,
        suffix: Option<(u64, &[LogEntry<S::Command>])>,
    ) -> Result<(), BoxError> {
        let hard_state = self.hard_state.take();
        if hard_state.is_none() && snapshot.is_none() && suffix.is_none() {
            return Ok(());
        }
        let (mut update, metadata) = (Update::new(), &mut self.metadata);
        if let Some(hard_state) = hard_state {
            (update, metadata.term) = (update.with_hard_state(hard_state), hard_state.current_term);
        }
        if let Some(snapshot) = &snapshot {
            (update, metadata.snapshot_index) = (update.with_snapshot(snapshot), snapshot.last_index);
        }
        if let Some((from, entries)) = suffix {
            (update, metadata.last_index) =
                (update.with_entries(from, entries), from + entries.len() as u64 - 1);
        }
        metadata.last_index = metadata.last_index.max(metadata.snapshot_index);
        self.storage.write(update.with_metadata(&serde_json::to_vec(metadata)?))
    }

    /// Writes as a member does in a batch: an update with only metadata, and entries without any. The metadata comes
    /// first here, so that the entries show whether it was stored.
    fn append_without_metadata(
        &mut self,
        from: u64,
        entries: &[LogEntry<S::Command>],
    ) -> Result<(), BoxError> {
        let last_index = from + entries.len() as u64 - 1;
        let metadata = Metadata { next_last_index: Some(last_index), ..self.metadata };
        self.storage.write(Update::new().with_metadata(&serde_json::to_vec(&metadata)?))?;
        self.metadata.last_index = last_index;
        self.storage.write(Update::new().with_entries(from, entries))
    }

    fn payload(index: u64, text: &str) -> Option<Payload<S::Command>> {
        match (text, index % CONFIGURATION_PERIOD) {
            ("", 0) => Some(Payload::Members(Box::new(members()))),
            ("", _) => None,
            (_, _) => Some(Payload::Command(S::command(text.to_owned()))),
        }
    }

    fn to_entry((index, entry): &(u64, LogEntry<S::Command>)) -> Entry {
        let text = match (&entry.command, Self::payload(*index, "")) {
            (Some(Payload::Command(command)), _) => S::text(command),
            (Some(Payload::Members(loaded)), Some(Payload::Members(written))) if *loaded == written => {
                String::new()
            }
            (None, None) => String::new(),
            (_, _) => "(a configuration or a no-op that was not written)".to_owned(),
        };
        Entry::new(*index, entry.term, text)
    }
}

fn members() -> Members {
    Members::of(&[NODE, NodeId(1), NodeId(2)])
}

impl<S: ServiceSpec> Store for Service<S> {
    const ATOMIC: bool = true;
    const DETECTS_CORRUPTION: bool = S::DETECTS_CORRUPTION;
    const LIMITS: Limits = S::LIMITS;
    const DISCARDS_CONFLICTS: bool = true;
    const LATE_COMPACTIONS: Option<bool> = Some(false);

    fn name() -> String {
        whitewater_machine::internal::short_type_name::<S>()
    }

    fn open(dir: &Path) -> Result<(Self, Loaded), BoxError> {
        let mut storage = S::open(dir)?;
        let saved = storage.load()?;
        saved.validate(NODE)?;
        let metadata = Metadata::of(&saved)?;
        let last_term = saved.entries.last().map_or(0, |(_, entry)| entry.term);
        let mut store = Self { storage, last_term, hard_state: None, metadata, has_replaced_file: false };
        if saved.snapshot.is_none() {
            // At its first start, a node stores its voters as a snapshot at index 0.
            store.write(Some(SavedSnapshot::new(NODE, (0, 0), members(), Vec::new())), None)?;
        }
        let mut snapshot = saved.snapshot.filter(|snapshot| snapshot.last_index > 0);
        if let Some((snapshot, (number, length))) = snapshot.as_mut().zip(metadata.snapshot_file) {
            snapshot.data = vec![0; length];
            let mut files =
                store.storage.snapshot_files().ok_or("the storage no longer has snapshot files")?;
            // A node reads a large file in chunks.
            let (first_part, second_part) = snapshot.data.split_at_mut(length / 2);
            for (offset, part) in [(0, first_part), (length / 2, second_part)] {
                files.read(number, offset as u64, part)?;
            }
        }
        let loaded = Loaded {
            term: saved.hard_state.current_term,
            vote: saved.hard_state.voted_for.map_or(0, |node| u64::from(node.0) + 1),
            snapshot: snapshot
                .map(|snapshot| Entry::from_bytes(snapshot.last_index, snapshot.last_term, &snapshot.data)),
            log: saved.entries.iter().map(Self::to_entry).collect(),
        };
        Ok((store, loaded))
    }

    fn vote(&mut self, term: u64, vote: u64) -> Result<(), BoxError> {
        self.write(None, None)?;
        let voted_for = vote.checked_sub(1).map(u8::try_from).transpose()?.map(NodeId);
        self.hard_state = Some(HardState { current_term: term, voted_for });
        Ok(())
    }

    fn append(&mut self, entries: &[Entry]) -> Result<(), BoxError> {
        self.last_term = entries.last().map_or(self.last_term, |entry| entry.term);
        let first_index = entries.first().map(|entry| entry.index);
        let to_log_entry =
            |entry: &Entry| LogEntry { term: entry.term, command: Self::payload(entry.index, &entry.data) };
        let entries = Vec::from_iter(entries.iter().map(to_log_entry));
        let is_plain = |from: &u64| self.hard_state.is_none() && *from == self.metadata.last_index + 1;
        match first_index.filter(|from| is_plain(from) && from.is_multiple_of(2)) {
            Some(from) => self.append_without_metadata(from, &entries),
            None => self.write(None, first_index.map(|index| (index, &entries[..]))),
        }
    }

    fn truncate(&mut self, _: u64) -> Result<(), BoxError> {
        // The update with the next entries deletes everything from their first index.
        Ok(())
    }

    fn snapshot(&mut self, snapshot: &Entry) -> Result<(), BoxError> {
        let mut data = snapshot.bytes();
        self.metadata.snapshot_file = None;
        if let Some(mut files) = self.storage.snapshot_files() {
            let number = files.list()?.into_iter().max().unwrap_or(0) + 1;
            let (first_part, second_part) = data.split_at(data.len() / 2);
            [&[], first_part, second_part].into_iter().try_for_each(|part| files.append(number, part))?;
            files.sync(number)?;
            (self.metadata.snapshot_file, self.has_replaced_file) = (Some((number, data.len())), true);
            data.clear();
        }
        // Unless the log has the snapshot's last entry, a node discards it in the same update (§7).
        let has_entry = snapshot.index <= self.metadata.last_index && snapshot.term <= self.last_term;
        let suffix = (!has_entry).then_some((snapshot.index + 1, &[][..]));
        self.write(Some(SavedSnapshot::new(NODE, (snapshot.index, snapshot.term), members(), data)), suffix)
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        self.write(None, None)?;
        self.storage.sync()?;
        // A node deletes the older files once the update that replaces them is durable.
        if let Some(mut files) =
            self.storage.snapshot_files().filter(|_| std::mem::take(&mut self.has_replaced_file))
        {
            let is_unused =
                |number: &u64| self.metadata.snapshot_file.is_none_or(|(used, _)| used != *number);
            for number in files.list()?.into_iter().filter(is_unused) {
                // A task and the node may both delete a file.
                files.delete(number).and_then(|()| files.delete(number))?;
            }
        }
        Ok(())
    }

    fn close(mut self) -> Result<(), BoxError> {
        self.write(None, None)
    }
}

#[cfg(test)]
mod tests;
