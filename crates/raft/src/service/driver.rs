//! Carries out the node's effects: calls the storage and the state machine, keeps the timer, and queues the outputs.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use crate::effects::{Effects, Reason, Record, Timer};
use crate::features::{Features, Time};
use crate::members::Members;
use crate::message::Message;
use crate::node::Node;
use crate::service::envelope::Envelope;
use crate::service::error::Error;
use crate::service::snapshots::{SnapshotChunk, SnapshotStore};
use crate::service::storage::{LogEntry, Payload, Storage, Update, checksum};
use crate::service::{Output, RequestId, StateMachine};
use crate::types::{Index, NodeId, Refused, Role, Snapshot};

/// The clock, and the one timer that runs: a leader's heartbeat timer, or else the election timer.
#[derive(Debug)]
pub(super) struct Timers {
    pub(super) now: Time,
    pub(super) deadline: Time,
    heartbeat_interval: Time,
    election_timeout_range: (Time, Time),
    rng_state: u64,
}

impl Timers {
    pub(super) fn new(now: Time, heartbeat_interval: Time, features: &Features, seed: u64) -> Self {
        let election_timeout_range = (features.election_timeout_min, features.election_timeout_max);
        Self { now, deadline: now, heartbeat_interval, election_timeout_range, rng_state: seed }
    }

    /// Draws a random election timeout with SplitMix64, mixing the current time into its state.
    fn draw_election_timeout(&mut self) -> Time {
        self.rng_state = self.rng_state.wrapping_add(0x9e37_79b9_7f4a_7c15).wrapping_add(self.now);
        let mixed = (self.rng_state ^ self.rng_state >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        let (min, max) = self.election_timeout_range;
        min + (mixed ^ mixed >> 31) % (max - min + 1)
    }
}

/// Implements the node's effects on top of the user's storage and state machine.
pub(super) struct Driver<M: StateMachine, S> {
    id: NodeId,
    pub(super) storage: S,
    pub(super) state_machine: M,
    pub(super) timers: Timers,
    pub(super) snapshots: SnapshotStore,
    pub(super) outputs: VecDeque<Output<M::Command, M::Output>>,
    /// The last log index of each of the leader's writes that await an fsync.
    pub(super) unsynced_last_indexes: VecDeque<Index>,
    has_unsynced_writes: bool,
    /// The node's commit index before it began to handle the current event.
    commit_index: Index,
    /// The log index and request ID of each proposed command that is not applied yet, in log order.
    pub(super) proposals: VecDeque<(Index, RequestId)>,
    pub(super) membership_changes: Vec<(Members, RequestId)>,
    pub(super) transfer_request: Option<RequestId>,
    /// The result of the last applied command.
    last_apply_result: Option<M::Output>,
    /// A fatal error. Once it is set, the node finishes its step, but no effect becomes visible.
    fatal_error: Option<Error>,
}

impl<M: StateMachine, S: Storage<M::Command>> Driver<M, S> {
    pub(super) fn new(
        id: NodeId,
        storage: S,
        state_machine: M,
        timers: Timers,
        snapshots: SnapshotStore,
    ) -> Self {
        Self {
            id,
            storage,
            state_machine,
            timers,
            snapshots,
            outputs: VecDeque::new(),
            unsynced_last_indexes: VecDeque::new(),
            has_unsynced_writes: false,
            commit_index: 0,
            proposals: VecDeque::new(),
            membership_changes: Vec::new(),
            transfer_request: None,
            last_apply_result: None,
            fatal_error: None,
        }
    }

    /// Returns a fatal error the first time, and [`Error::Stopped`] from then on.
    #[inline]
    pub(super) fn take_fatal_error(&mut self) -> Result<(), Error> {
        self.fatal_error
            .as_mut()
            .map_or(Ok(()), |fatal_error| Err(core::mem::replace(fatal_error, Error::Stopped)))
    }

    /// Resolves the requests that this step has completed or interrupted, and drops unused snapshots.
    pub(super) fn end_step(&mut self, node: &Node<Payload<M::Command>>) {
        self.commit_index = node.commit_index();
        let (is_leader, outputs) = (node.role() == Role::Leader, &mut self.outputs);
        let outcome_unknown = |request| Output::Failed { request, error: Error::OutcomeUnknown };
        self.membership_changes.retain(|&(members, request)| {
            // Check for completion first: a leader that commits its own removal steps down, but its
            // membership change has succeeded.
            let is_change_committed = node.committed_members() == Some(&members);
            if is_change_committed || !is_leader {
                outputs.push_back(if is_change_committed {
                    Output::Done { request }
                } else {
                    outcome_unknown(request)
                });
            }
            !is_change_committed && is_leader
        });
        // After a step-down, the next leader may commit or overwrite the pending proposals, so their
        // outcome is unknown.
        if !is_leader && !self.proposals.is_empty() {
            outputs.extend(self.proposals.drain(..).map(|(_, request)| outcome_unknown(request)));
        }
        self.snapshots.end_step(|metadata| {
            metadata == node.log().snapshot() || node.snapshot_transfers.is_sending(metadata)
        });
    }
}

impl<M: StateMachine, S: Storage<M::Command>> Effects<Payload<M::Command>> for Driver<M, S> {
    fn write(&mut self, Record { hard_state, snapshot, suffix }: Record<'_, Payload<M::Command>>) {
        // Detect an overwrite of committed entries, which means that some node has lost its stored state.
        if let Some(from_index) =
            suffix.map(|suffix| suffix.from).filter(|from_index| *from_index <= self.commit_index)
        {
            self.fatal_error.get_or_insert(Error::Diverged(from_index));
        }
        if self.fatal_error.is_none() {
            let snapshot =
                snapshot.and_then(|metadata| self.snapshots.retain_current_snapshot(self.id, metadata));
            self.fatal_error =
                self.storage.write(Update { hard_state, snapshot, suffix }).err().map(Error::Storage);
            self.has_unsynced_writes = true;
        }
    }

    fn sync(&mut self) {
        // Skip the fsync if an earlier one has already covered all writes.
        if self.fatal_error.is_none() && core::mem::take(&mut self.has_unsynced_writes) {
            self.fatal_error = self.storage.sync().err().map(Error::Storage);
        }
    }

    fn sync_async(&mut self, last_index: Index) {
        // Defer the fsync to `Raft::poll`, so that a batch of proposals shares it.
        self.unsynced_last_indexes.push_back(last_index);
    }

    fn send(&mut self, to: NodeId, message: Message<'_, Payload<M::Command>>) {
        let chunk = self.snapshots.chunk_for(&message.body);
        self.outputs.push_back(Output::Send(Envelope::new(self.id, to, message, chunk)));
    }

    fn set_timer(&mut self, timer: Timer, _: Reason) {
        let delay = match timer {
            Timer::Election => self.timers.draw_election_timeout(),
            Timer::Heartbeat => self.timers.heartbeat_interval,
        };
        self.timers.deadline = self.timers.now.saturating_add(delay);
    }

    /// Does nothing. The driver keeps a single deadline, and the node overwrites it in the same step by
    /// setting the other timer.
    fn cancel_timer(&mut self, _: Timer) {}

    fn apply(&mut self, first_index: Index, entries: &[LogEntry<M::Command>]) {
        // After a fatal error, memory and storage may differ, so the state machine must not advance.
        for (index, entry) in (first_index..).zip(entries).filter(|_| self.fatal_error.is_none()) {
            // No-ops and configurations are internal to Raft, and never reach the state machine.
            if let Some(Payload::Command(command)) = &entry.command {
                self.last_apply_result = Some(self.state_machine.apply(index, command));
            }
        }
    }

    fn reply(&mut self, index: Index, _: &Payload<M::Command>) {
        // Proposals are applied in log order, so only the oldest pending proposal can have this index.
        // A configuration entry matches no proposal.
        if let Some(&(_, request)) =
            self.proposals.front().filter(|(proposed_index, _)| *proposed_index == index)
            && let Some(result) = self.last_apply_result.take()
        {
            self.proposals.pop_front();
            self.outputs.push_back(Output::Applied { request, index, result });
        }
    }

    fn read(&mut self, token: u64, outcome: Result<Index, Refused>) {
        let request = RequestId(token);
        self.outputs.push_back(match outcome {
            Ok(_) => Output::Readable { request },
            Err(refusal) => Output::Failed { request, error: refusal.into() },
        });
    }

    fn transferred(&mut self, _: NodeId, succeeded: bool) {
        self.outputs.extend(self.transfer_request.take().map(|request| match succeeded {
            true => Output::Done { request },
            false => Output::Failed { request, error: Error::TransferAborted },
        }));
    }

    fn members(&self, payload: &Payload<M::Command>) -> Option<Members> {
        if let Payload::Members(members) = payload { Some(**members) } else { None }
    }

    fn command(&self, members: &Members) -> Option<Payload<M::Command>> {
        Some(Payload::Members(Box::new(*members)))
    }

    /// Not called: with membership changes on, the node calls `snapshot_with`.
    fn snapshot(&mut self) -> u64 {
        self.snapshot_with(&Members::default())
    }

    fn snapshot_with(&mut self, members: &Members) -> u64 {
        let chunk = SnapshotChunk { members: *members, data: self.state_machine.snapshot() };
        checksum(&self.snapshots.current_chunk.insert(chunk).data)
    }

    fn members_of(&self, metadata: &Snapshot) -> Option<Members> {
        self.snapshots.get(metadata).map(|saved_snapshot| saved_snapshot.members)
    }

    fn restore(&mut self, metadata: &Snapshot) {
        if let Some(saved_snapshot) = self.snapshots.get(metadata).filter(|_| self.fatal_error.is_none()) {
            self.fatal_error = self.state_machine.restore(&saved_snapshot.data).err().map(Error::Restore);
        }
    }

    fn pieces(&self, metadata: &Snapshot) -> u32 {
        self.snapshots.count_chunks(metadata)
    }

    fn keep_piece_of(&mut self, _: &Snapshot, chunk_index: u32, chunk_count: u32) {
        self.snapshots.append_chunk(chunk_index, chunk_count);
    }
}
