//! A forced recovery from a copy of the disk that a node has at a restart.
//!
//! The checks follow a single cluster, so the new one runs outside the simulated network. For it, the simulated cluster
//! is the old one that has returned: it gets every message that its original gets.

use crate::whitewater::service::calls::{Call, Calls, Shared};
use crate::whitewater::service::machine::RecordingStateMachine;
use crate::whitewater::service::storage::{RecordingFiles, RecordingStorage};
use std::time::Duration;
use whitewater_check::types::{Command, Index};
use whitewater_raft::service::{
    BoxError, Builder, Envelope, Error, Members, MemoryStorage, NodeId, Output, Payload, Raft, Saved,
    SnapshotFiles, Storage, Update,
};

/// A time after the default election timeout.
const ELECTED_AT: Duration = Duration::from_secs(10);

#[derive(Clone, Debug)]
struct Backup {
    log: Shared<MemoryStorage<Command>>,
    files: Option<RecordingFiles>,
}

impl Storage<Command> for Backup {
    fn load(&mut self) -> Result<Saved<Command>, BoxError> {
        self.log.get().load()
    }

    fn write(&mut self, update: Update<'_, Command>) -> Result<(), BoxError> {
        self.log.get().write(update)
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        Ok(())
    }

    fn snapshot_files(&self) -> Option<Box<dyn SnapshotFiles>> {
        self.files.clone().map(|files| Box::new(files) as _)
    }
}

/// The only voter of the new cluster.
#[derive(Debug)]
pub(super) struct Survivor(Raft<RecordingStateMachine, Backup>);

impl Survivor {
    /// Forces a new cluster, and asserts that it applies the whole stored log. Returns `None` for an empty log.
    pub(super) fn recover(
        id: NodeId,
        storage: &mut RecordingStorage,
        random: u64,
    ) -> Result<Option<Self>, BoxError> {
        let saved = storage.load()?;
        let Some(snapshot) =
            saved.snapshot.as_ref().filter(|snapshot| snapshot.last_index > 0 || !saved.entries.is_empty())
        else {
            return Ok(None);
        };
        let mut backup = Backup { log: Shared::default(), files: storage.copy_files() };
        let entries = Vec::from_iter(saved.entries.iter().map(|(_, entry)| entry.clone()));
        let update = Update::new().with_hard_state(saved.hard_state).with_metadata(&saved.metadata);
        backup.write(update.with_snapshot(snapshot).with_entries(snapshot.last_index + 1, &entries))?;

        let cluster = Builder::member(id, random).force_new_cluster(backup.clone())?;
        let calls = Calls::default();
        let machine = RecordingStateMachine::new(calls.clone(), random, None);
        let mut raft =
            Builder::member(id, !random).cluster(cluster).start(Duration::ZERO, backup, machine)?;
        raft.tick(ELECTED_AT)?;
        while raft.poll()?.is_some() {}

        let status = raft.status();
        assert_eq!(
            (status.leader, status.members),
            (Some(id), Members::of(&[id])),
            "after a forced recovery"
        );
        assert_eq!(applied_commands(&calls), stored_commands(&saved), "applied after a forced recovery");
        Ok(Some(Self(raft)))
    }

    /// Delivers a message of the old cluster, and asserts that the node keeps its log and its leadership.
    pub(super) fn receive(&mut self, envelope: Envelope<Command>) {
        let before = self.0.status();
        let result = self.0.receive(ELECTED_AT, envelope);
        assert!(
            matches!(result, Ok(()) | Err(Error::WrongCluster { .. })),
            "after a forced recovery: {result:?}"
        );
        while let Some(output) = self.0.poll().unwrap_or_else(|error| panic!("{error}")) {
            assert!(matches!(output, Output::Send(_)), "the old cluster caused {output:?}");
        }
        assert_eq!(self.0.status(), before, "the old cluster changed a node of the new one");
    }
}

fn stored_commands(saved: &Saved<Command>) -> Vec<(Index, Command)> {
    let commands = saved.entries.iter().filter_map(|(index, entry)| match entry.command {
        Some(Payload::Command(command)) => Some((*index, command)),
        _ => None,
    });
    commands.collect()
}

fn applied_commands(calls: &Calls) -> Vec<(Index, Command)> {
    let commands = std::mem::take(&mut *calls.get()).into_iter().filter_map(|call| {
        let Call::Apply { index, command, .. } = call else { return None };
        Some((index, command))
    });
    commands.collect()
}
