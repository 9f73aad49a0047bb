//! openraft's state machine and snapshots, on those of the simulator.
//!
//! A snapshot's data stands in for the state. Each chunk names its snapshot and its place in it, so that the simulator can
//! check the file that a follower assembles.

use super::convert::{to_log_id, to_raft_members, to_sim_members, to_sim_position, to_words};
use super::io::{IoRequest, IoState, NodeIo, SimulatedIo};
use super::openraft::EntryPayload;
use super::server::Server;
use super::{LogEntry, LogId, StoredMembership, executor};
use std::time::Duration;
use tokio::sync::oneshot;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Nanos};
use whitewater_sim::contract_types::{Snapshot, StateName};
use whitewater_sim::effects::Effects;

/// The bytes of four words: the state, the snapshot's last index, the chunk's number and the number of chunks.
pub(super) const CHUNK_LEN: usize = 32;

/// How far a state machine has got. After a restart, that is the snapshot, so the later entries are applied again.
#[derive(Clone, Debug, Default)]
pub(super) struct Applied {
    pub(super) log_id: Option<LogId>,
    pub(super) members: StoredMembership,
}

/// A snapshot, or by default the lack of one.
#[derive(Clone, Debug, Default)]
pub(super) struct StoredSnapshot {
    pub(super) applied: Applied,
    pub(super) state: StateName,
}

impl StoredSnapshot {
    /// Reads what [`Self::attach_members`] has stored.
    pub(super) fn load(snapshot: Snapshot, effects: &Effects<'_, Server>) -> Self {
        let [voters, outgoing, learners, index, term] = to_words(effects.attached(snapshot.state));
        let members = to_raft_members(Membership { voters, outgoing, learners });
        let members = StoredMembership::new(Some(to_log_id(index, term)), members);
        let log_id = Some(to_log_id(snapshot.last_index, snapshot.last_term));
        Self { applied: Applied { log_id, members }, state: snapshot.state }
    }

    pub(super) fn attach_members(&self, effects: &mut Effects<'_, Server>) {
        let Membership { voters, outgoing, learners } = to_sim_members(self.applied.members.membership());
        let (index, term) = to_sim_position(*self.applied.members.log_id());
        let words = [voters, outgoing, learners, index, term];
        effects.attach(self.state, words.map(u64::to_le_bytes).as_flattened());
    }

    pub(super) fn to_sim(&self) -> Snapshot {
        let (last_index, last_term) = to_sim_position(self.applied.log_id);
        Snapshot { last_index, last_term, state: self.state }
    }

    pub(super) fn to_file(&self, chunk_count: u64) -> Vec<u8> {
        let last_index = self.to_sim().last_index;
        let words = (1..=chunk_count).flat_map(|number| [self.state.0, last_index, number, chunk_count]);
        words.flat_map(u64::to_le_bytes).collect()
    }
}

impl IoState {
    fn save_snapshot(&mut self, snapshot: StoredSnapshot) {
        self.pending_requests.push(IoRequest::SaveSnapshot(snapshot.to_sim()));
        self.snapshot = snapshot;
    }
}

impl NodeIo {
    /// Takes the time that the state machine needs for a batch.
    pub(super) async fn pause_before_applying(&self) {
        let is_hurried = |state: &IoState| state.applies_at_once || state.queued_snapshot_count > 0;
        if !self.habits.apply_time.is_zero() && !is_hurried(&self.state.borrow()) {
            let (sender, interruption) = oneshot::channel();
            self.state.borrow_mut().apply_pause = Some(sender);
            _ = executor::timeout(self.habits.apply_time, interruption).await;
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
