//! The adapter for the `Storage` of `whitewater_raft::service`.

use crate::client::store::{BoxError, Store};
use crate::protocol::{Entry, Loaded};
use std::path::Path;
use whitewater_raft::service::internal::{new_snapshot, new_update, validate};
use whitewater_raft::service::{LogEntry, Payload, SavedSnapshot, Storage};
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
/// whole updates, and only the newest.
pub struct Service<S: ServiceSpec> {
    storage: S::Storage,
    /// A new term or vote waits for the next update, because a node combines them too.
    hard_state: Option<HardState>,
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
        if hard_state.is_some() || snapshot.is_some() || suffix.is_some() {
            self.storage.write(new_update(hard_state, snapshot.as_ref(), suffix))?;
        }
        Ok(())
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

    fn name() -> String {
        whitewater_machine::internal::short_type_name::<S>()
    }

    fn open(dir: &Path) -> Result<(Self, Loaded), BoxError> {
        let mut storage = S::open(dir)?;
        let saved = storage.load()?;
        validate(&saved, NODE)?;
        if saved.snapshot.is_none() {
            // At its first start, a node stores its voters as a snapshot at index 0.
            storage.write(new_update(
                None,
                Some(&new_snapshot(NODE, (0, 0), members(), Vec::new())),
                None,
            ))?;
        }
        let snapshot = saved.snapshot.filter(|snapshot| snapshot.last_index > 0);
        let loaded = Loaded {
            term: saved.hard_state.current_term,
            vote: saved.hard_state.voted_for.map_or(0, |node| u64::from(node.0) + 1),
            snapshot: snapshot
                .map(|snapshot| Entry::new(snapshot.last_index, snapshot.last_term, snapshot.data)),
            log: saved.entries.iter().map(Self::to_entry).collect(),
        };
        Ok((Self { storage, hard_state: None }, loaded))
    }

    fn vote(&mut self, term: u64, vote: u64) -> Result<(), BoxError> {
        self.write(None, None)?;
        let voted_for = vote.checked_sub(1).map(u8::try_from).transpose()?.map(NodeId);
        self.hard_state = Some(HardState { current_term: term, voted_for });
        Ok(())
    }

    fn append(&mut self, entries: &[Entry]) -> Result<(), BoxError> {
        let first_index = entries.first().map(|entry| entry.index);
        let to_log_entry =
            |entry: &Entry| LogEntry { term: entry.term, command: Self::payload(entry.index, &entry.data) };
        let entries = Vec::from_iter(entries.iter().map(to_log_entry));
        self.write(None, first_index.map(|index| (index, &entries[..])))
    }

    fn truncate(&mut self, _: u64) -> Result<(), BoxError> {
        // The update with the next entries deletes everything from their first index.
        Ok(())
    }

    fn snapshot(&mut self, snapshot: &Entry) -> Result<(), BoxError> {
        let data = snapshot.data.clone().into_bytes();
        self.write(Some(new_snapshot(NODE, (snapshot.index, snapshot.term), members(), data)), None)
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        self.write(None, None)?;
        self.storage.sync()
    }

    fn close(mut self) -> Result<(), BoxError> {
        self.write(None, None)
    }
}
