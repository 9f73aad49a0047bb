//! openraft's state machine and snapshots, on those of the simulator.
//!
//! A snapshot's data stands in for the state. Each chunk names its snapshot and its place in it, so that the simulator can
//! check the file that openraft assembles.

use super::io::{
    Applied, IoRequest, IoState, LogEntry, Receiver, SimulatedIo, StorageResult, StoredSnapshot, Types,
};
use super::members::{to_raft_members, to_sim_members};
use super::runtime::Runtime;
use super::{Server, to_log_id, to_sim_index, to_sim_term};
use openraft::async_runtime::AsyncRuntime;
use openraft::storage::RaftStateMachine;
use openraft::{EmptyNode, EntryPayload, LogId, RaftSnapshotBuilder, SnapshotMeta, StoredMembership};
use std::io::Cursor;
use std::time::Duration;
use whitewater_check::membership::Membership;
use whitewater_check::types::{Command, Nanos};
use whitewater_sim::contract_types::{Snapshot, StateName};
use whitewater_sim::effects::Effects;

/// The bytes of four words: the state, the snapshot's last index, the chunk's number and the number of chunks.
pub(super) const CHUNK_LEN: usize = 32;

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
        let log_id = *self.applied.members.log_id();
        let term = to_sim_term(&log_id.unwrap_or_default().leader_id);
        let words = [voters, outgoing, learners, to_sim_index(log_id), term];
        effects.attach(self.state, words.map(u64::to_le_bytes).as_flattened());
    }

    pub(super) fn to_sim(&self) -> Snapshot {
        let log_id = self.applied.log_id;
        let last_term = to_sim_term(&log_id.unwrap_or_default().leader_id);
        Snapshot { last_index: to_sim_index(log_id), last_term, state: self.state }
    }

    fn to_raft(&self, chunk_count: u64) -> openraft::Snapshot<Types> {
        let last_index = to_sim_index(self.applied.log_id);
        let words = (1..=chunk_count).flat_map(|number| [self.state.0, last_index, number, chunk_count]);
        let meta = SnapshotMeta {
            last_log_id: self.applied.log_id,
            last_membership: self.applied.members.clone(),
            snapshot_id: format!("{}-{last_index}-{chunk_count}", self.state.0),
        };
        openraft::Snapshot {
            meta,
            snapshot: Box::new(Cursor::new(words.flat_map(u64::to_le_bytes).collect())),
        }
    }
}

pub(super) fn to_words<const N: usize>(bytes: &[u8]) -> [u64; N] {
    std::array::from_fn(|position| u64::from_le_bytes(bytes.as_chunks().0[position]))
}

impl IoState {
    fn save_snapshot(&mut self, snapshot: StoredSnapshot) {
        self.pending_requests.push(IoRequest::SaveSnapshot(snapshot.to_sim()));
        self.snapshot = snapshot;
    }
}

impl RaftStateMachine<Types> for SimulatedIo {
    type SnapshotBuilder = SnapshotBuilder;

    /// After a restart, the state is that of the snapshot, so the later entries are applied again.
    async fn applied_state(
        &mut self,
    ) -> StorageResult<(Option<LogId<u64>>, StoredMembership<u64, EmptyNode>)> {
        let Applied { log_id, members } = self.0.borrow().applied.clone();
        Ok((log_id, members))
    }

    async fn apply<I>(&mut self, entries: I) -> StorageResult<Vec<()>>
    where
        I: IntoIterator<Item = LogEntry> + openraft::OptionalSend,
        I::IntoIter: openraft::OptionalSend,
    {
        let mut state = self.0.borrow_mut();
        let apply = |LogEntry { log_id, payload }| {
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
        };
        Ok(entries.into_iter().map(apply).collect())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        let (sender, capture) = Runtime::oneshot();
        let applied = self.0.borrow().applied.clone();
        self.enqueue(IoRequest::Capture(applied, sender));
        SnapshotBuilder { io: self.clone(), capture }
    }

    async fn begin_receiving_snapshot(&mut self) -> StorageResult<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta<u64, EmptyNode>,
        file: Box<Cursor<Vec<u8>>>,
    ) -> StorageResult<()> {
        let mut io = self.0.borrow_mut();
        // A chunk that never arrived has left zeros.
        for chunk in file.get_ref().chunks(CHUNK_LEN).filter(|chunk| *chunk != [0; CHUNK_LEN]) {
            let [_, last_index, number, count] = to_words(chunk);
            io.pending_requests.push(IoRequest::StoreChunk {
                last_index,
                number: number as u32,
                count: count as u32,
            });
        }
        let [state] = to_words(file.get_ref());
        io.applied = Applied { log_id: meta.last_log_id, members: meta.last_membership.clone() };
        let snapshot = StoredSnapshot { applied: io.applied.clone(), state: StateName(state) };
        let restore = IoRequest::Restore(snapshot.to_sim());
        io.save_snapshot(snapshot);
        io.pending_requests.push(restore);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> StorageResult<Option<openraft::Snapshot<Types>>> {
        let io = self.0.borrow();
        Ok(io.snapshot.applied.log_id.map(|_| io.snapshot.to_raft(io.chunk_count)))
    }
}

/// Builds a snapshot while the state machine goes on.
pub(super) struct SnapshotBuilder {
    io: SimulatedIo,
    /// The captured state, and how long it takes to write.
    capture: Receiver<(StoredSnapshot, Nanos)>,
}

impl RaftSnapshotBuilder<Types> for SnapshotBuilder {
    async fn build_snapshot(&mut self) -> StorageResult<openraft::Snapshot<Types>> {
        let (snapshot, duration) = (&mut self.capture).await.expect("the adapter answers every capture");
        // The checks must see an entry before a snapshot replaces it, so the snapshot is saved in a later step.
        Runtime::sleep(Duration::from_nanos(duration).max(Duration::from_millis(1))).await;
        let mut io = self.io.0.borrow_mut();
        let built = snapshot.to_raft(io.chunk_count);
        // The leader's snapshot may have been installed meanwhile.
        if snapshot.applied.log_id > io.snapshot.applied.log_id {
            io.save_snapshot(snapshot);
        }
        Ok(built)
    }
}
