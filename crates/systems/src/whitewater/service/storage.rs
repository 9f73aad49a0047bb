//! The storage that the adapter gives to a node, and how its content is laid out on the simulated disk.

use crate::whitewater::members::{decode_members, encode_members, from_membership, to_membership};
use crate::whitewater::service::bugs::Bug;
use crate::whitewater::service::calls::{Call, Calls, Shared, Write};
use std::collections::BTreeMap;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Entry, NodeId};
use whitewater_raft::service::{
    self as raft, BoxError, LogEntry, Payload, Saved, SavedSnapshot, SnapshotFiles, Storage, Update,
};
use whitewater_sim::contract_types::HardState;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Replica, StartState};

/// The named value that exists while the stored snapshot has its data in a file. The names of all other values are
/// the numbers of snapshot files.
pub(super) const SNAPSHOT_IS_IN_FILE: &str = "snapshot is in a file";

/// The disk has the room that the library asks for. Each file counts as a whole snapshot.
const MAX_FILES: usize = 3;

#[derive(Debug)]
pub(super) struct RecordingStorage {
    calls: Calls,
    /// The state at the start. A node loads it again only to check its first metadata.
    saved: Saved<Command>,
    files: Option<RecordingFiles>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct RecordingFiles {
    calls: Calls,
    contents: Shared<BTreeMap<u64, Vec<u8>>>,
    fault: Shared<AppendFault>,
    bug: Option<Bug>,
}

/// On a faulty disk, one append to a snapshot file stops halfway. Later ones succeed, as when space has been freed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum AppendFault {
    #[default]
    None,
    Due,
    Occurred,
}

impl RecordingStorage {
    pub(super) fn new(calls: Calls, saved: Saved<Command>) -> Self {
        Self { calls, saved, files: None }
    }

    /// Adds the snapshot files that are on the simulated disk.
    pub(super) fn with_files(
        self,
        effects: &Effects<'_, impl Replica>,
        fault: Shared<AppendFault>,
        bug: Option<Bug>,
    ) -> Self {
        let files = RecordingFiles { calls: self.calls.clone(), contents: Shared::default(), fault, bug };
        let stored_files =
            effects.stored_values().filter_map(|(name, data)| Some((name.parse().ok()?, data.to_vec())));
        files.contents.get().extend(stored_files);
        Self { files: Some(files), ..self }
    }

    /// Returns a copy of the snapshot files, whose changes do not reach the simulated disk.
    pub(super) fn copy_files(&self) -> Option<RecordingFiles> {
        let copy = RecordingFiles::default();
        copy.contents.get().clone_from(&self.files.as_ref()?.contents.get());
        Some(copy)
    }
}

impl Storage<Command> for RecordingStorage {
    fn load(&mut self) -> Result<Saved<Command>, BoxError> {
        Ok(self.saved.clone())
    }

    fn write(&mut self, update: Update<'_, Command>) -> Result<(), BoxError> {
        let hard_state = update.hard_state().map(|state| HardState {
            term: state.current_term,
            vote: state.voted_for.map(|node| NodeId(node.0)),
        });
        let suffix = update
            .truncate_from()
            .map(|from| (from, update.entries().map(|(_, log_entry)| to_sim_entry(log_entry)).collect()));
        let metadata = update.metadata().map(<[u8]>::to_vec);
        update.metadata().inspect(|metadata| (*metadata).clone_into(&mut self.saved.metadata));
        // The snapshot at index 0 has only the initial voters, which the scenario determines.
        let snapshot = update.snapshot().filter(|snapshot| snapshot.last_index > 0).cloned().map(Box::new);
        self.calls.get().push(Call::Write(Write { hard_state, snapshot, suffix, metadata }));
        Ok(())
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        self.calls.get().push(Call::Sync);
        Ok(())
    }

    fn snapshot_files(&self) -> Option<Box<dyn SnapshotFiles>> {
        self.files.clone().map(|files| Box::new(files) as _)
    }
}

impl SnapshotFiles for RecordingFiles {
    fn append(&mut self, file: u64, data: &[u8]) -> Result<(), BoxError> {
        let mut contents = self.contents.get();
        if !contents.contains_key(&file) {
            if contents.len() >= MAX_FILES {
                return Err(
                    format!("the disk is full: it has the snapshot files {:?}", contents.keys()).into()
                );
            }
            // The name becomes durable with the next write to the log, so a crash can leave the file without its data.
            self.calls.get().push(Call::SetFile(file, Some(Vec::new())));
        }
        let (content, mut fault) = (contents.entry(file).or_default(), self.fault.get());
        if *fault == AppendFault::Due && !data.is_empty() {
            *fault = AppendFault::Occurred;
            content.extend(&data[..data.len() / 2]);
            return Err(format!("snapshot file {file} was written only in part").into());
        }
        content.extend(data);
        Ok(())
    }

    fn sync(&mut self, file: u64) -> Result<(), BoxError> {
        let content = self.contents.get().get(&file).cloned().ok_or("synced a file that was deleted")?;
        if self.bug != Some(Bug::SkipsSnapshotFileSync) {
            self.calls.get().push(Call::SetFile(file, Some(content)));
        }
        Ok(())
    }

    fn read(&mut self, file: u64, offset: u64, buffer: &mut [u8]) -> Result<(), BoxError> {
        let contents = self.contents.get();
        let data = contents.get(&file).and_then(|data| data.get(offset as usize..)?.get(..buffer.len()));
        buffer.copy_from_slice(data.ok_or_else(|| format!("snapshot file {file} is missing or too short"))?);
        Ok(())
    }

    fn list(&mut self) -> Result<Vec<u64>, BoxError> {
        Ok(self.contents.get().keys().copied().collect())
    }

    fn delete(&mut self, file: u64) -> Result<(), BoxError> {
        self.contents.get().remove(&file);
        self.calls.get().push(Call::SetFile(file, None));
        Ok(())
    }
}

/// Converts an entry to the form that the checkers see.
pub(super) fn to_sim_entry(entry: &LogEntry<Command>) -> Entry {
    let command = entry.command.as_ref().and_then(|payload| match payload {
        Payload::Command(command) => Some(*command),
        Payload::Members(members) => encode_members(members),
        _ => None,
    });
    Entry { term: entry.term, command }
}

/// Encodes a snapshot's configuration. The simulator stores this, followed by the snapshot's data, alongside its
/// copy of the state machine.
pub(super) fn encode_configuration(members: &raft::Members) -> Vec<u8> {
    to_membership(members).to_bytes().into_iter().flatten().collect()
}

/// Splits what is stored with a snapshot into its configuration and its data. A scenario's initial snapshot has neither.
pub(super) fn decode_snapshot(attached: &[u8]) -> Option<(raft::Members, &[u8])> {
    let (configuration, data) = attached.split_at_checked(size_of::<u64>())?;
    Some((from_membership(Membership::from_bytes(configuration)?), data))
}

/// Rebuilds the node's stored state from the simulated disk. `initial_members` is the configuration before the first
/// log entry, which an operator has put on the disks of the founders.
pub(super) fn recover_from_disk(
    start_state: &StartState<'_>,
    effects: &Effects<'_, impl Replica>,
    initial_members: raft::Members,
) -> Saved<Command> {
    let (mut saved, snapshot) = (Saved::default(), start_state.snapshot);
    saved.hard_state = raft::HardState {
        current_term: start_state.hard_state.term,
        voted_for: start_state.hard_state.vote.map(|node| raft::NodeId(node.0)),
    };
    saved.metadata = effects.kept().to_vec();
    let stored =
        (snapshot.last_index > 0).then(|| decode_snapshot(effects.attached(snapshot.state))).flatten();
    let (members, data) = stored.unwrap_or((initial_members, &[]));
    let is_in_file = effects.stored_values().any(|(name, _)| name == SNAPSHOT_IS_IN_FILE);
    let data = if is_in_file { Vec::new() } else { data.to_vec() };
    let (node, last) = (raft::NodeId(start_state.node.0), (snapshot.last_index, snapshot.last_term));
    let has_state = !members.voters.is_empty() || saved != Saved::default() || !start_state.log.is_empty();
    saved.snapshot = has_state.then(|| SavedSnapshot::new(node, last, members, data));
    let to_payload = |command| {
        decode_members(command)
            .map_or(Payload::Command(command), |members| Payload::Members(Box::new(members)))
    };
    let entries = start_state
        .log
        .iter()
        .map(|entry| LogEntry { term: entry.term, command: entry.command.map(to_payload) });
    saved.entries = (snapshot.last_index + 1..).zip(entries).collect();
    saved
}
