//! openraft's state machine and snapshots, on those of the simulator.

use super::convert::to_words;
use super::io::{IoRequest, IoState, NodeIo, SimulatedIo};
use super::openraft::EntryPayload;
use super::snapshot::{Applied, CHUNK_LEN, StoredSnapshot};
use super::{LogEntry, StoredMembership, executor};
use std::time::Duration;
use tokio::sync::oneshot;
use whitewater_check::types::{Command, Nanos};
use whitewater_sim::contract_types::StateName;

impl IoState {
    fn save_snapshot(&mut self, snapshot: StoredSnapshot) {
        self.pending_requests.push(IoRequest::SaveSnapshot(snapshot.to_sim()));
        self.snapshot = snapshot;
    }
}

impl NodeIo {
    /// Makes the state machine late. The batches that queue up meanwhile take no more time, or small ones would make a
    /// long log outlast the recovery check.
    pub(super) async fn pause_before_applying(&self) {
        let is_hurried = |state: &IoState| state.applies_at_once || state.queued_snapshot_count > 0;
        if !self.habits.apply_time.is_zero() && !is_hurried(&self.state.borrow()) {
            let (sender, interruption) = oneshot::channel();
            self.state.borrow_mut().apply_pause = Some(sender);
            _ = executor::timeout(self.habits.apply_time, interruption).await;
            self.state.borrow_mut().applies_at_once = true;
        }
    }

    /// Lets the state machine catch up in this step. The checks cannot follow a node that has accepted a snapshot in one step,
    /// and stores it in another.
    pub(super) fn prepare_installation(&self) {
        let mut state = self.state.borrow_mut();
        state.applies_at_once = true;
        state.apply_pause = None;
    }

    pub(super) fn apply_entry(&self, LogEntry { log_id, payload }: LogEntry) {
        let mut state = self.state.borrow_mut();
        state.applied.log_id = Some(log_id);
        let command = match payload {
            EntryPayload::Normal(word) => Command::from_word(word),
            EntryPayload::Blank => None,
            EntryPayload::Membership(members) => {
                state.applied.members = StoredMembership::new(Some(log_id), members);
                None
            }
        };
        state.pending_requests.push(IoRequest::Apply(log_id.index + 1, command));
    }

    pub(super) fn install_file(&self, applied: Applied, file: &[u8]) {
        let mut io = self.state.borrow_mut();
        // A chunk that never arrived has left zeros.
        for chunk in file.chunks(CHUNK_LEN).filter(|chunk| *chunk != [0; CHUNK_LEN]) {
            let [_, last_index, number, count] = to_words(chunk);
            io.pending_requests.push(IoRequest::StoreChunk {
                last_index,
                number: number as u32,
                count: count as u32,
            });
        }
        let [state] = to_words(file);
        io.applied = applied.clone();
        let snapshot = StoredSnapshot { applied, state: StateName(state) };
        let restore = IoRequest::Restore(snapshot.to_sim());
        io.save_snapshot(snapshot);
        io.pending_requests.push(restore);
    }

    pub(super) fn current_snapshot(&self) -> Option<super::Snapshot> {
        let io = self.state.borrow();
        io.snapshot.applied.log_id.map(|_| super::storage::to_raft_snapshot(&io.snapshot, io.chunk_count))
    }
}

/// Builds a snapshot while the state machine goes on.
pub(super) struct SnapshotBuilder {
    io: SimulatedIo,
    /// The captured state, and how long it takes to write.
    capture: oneshot::Receiver<(StoredSnapshot, Nanos)>,
}

impl SnapshotBuilder {
    pub(super) fn new(io: &SimulatedIo) -> Self {
        let (sender, capture) = oneshot::channel();
        let applied = io.state.borrow().applied.clone();
        io.enqueue(IoRequest::Capture(applied, sender));
        Self { io: io.clone(), capture }
    }

    pub(super) async fn build(&mut self) -> super::Snapshot {
        let (snapshot, duration) = (&mut self.capture).await.expect("the adapter answers every capture");
        // The checks must see an entry before a snapshot replaces it, so the snapshot is saved in a later step.
        executor::sleep(Duration::from_nanos(duration).max(Duration::from_millis(1))).await;
        let mut io = self.io.state.borrow_mut();
        let built = super::storage::to_raft_snapshot(&snapshot, io.chunk_count);
        // The leader's snapshot may have been installed meanwhile.
        if snapshot.applied.log_id > io.snapshot.applied.log_id {
            io.save_snapshot(snapshot);
        }
        built
    }
}
