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
use crate::service::snapshots::{Chunk, Snapshots};
use crate::service::storage::{LogEntry, Payload, Storage, Update, checksum};
use crate::service::{Output, RequestId, StateMachine};
use crate::types::{Index, NodeId, Refused, Role, Snapshot};

/// The clock, and the one timer that runs: a leader's heartbeat timer, or else the election timer.
#[derive(Debug)]
pub(super) struct Timers {
    pub(super) now: Time,
    pub(super) deadline: Time,
    heartbeat: Time,
    election_timeout: (Time, Time),
    rng_state: u64,
}

impl Timers {
    pub(super) fn new(now: Time, heartbeat: Time, features: &Features, seed: u64) -> Self {
        let election_timeout = (features.election_timeout_min, features.election_timeout_max);
        Self { now, deadline: now, heartbeat, election_timeout, rng_state: seed }
    }

    /// Draws a random election timeout with SplitMix64, mixing the current time into its state.
    fn draw_election_timeout(&mut self) -> Time {
        self.rng_state = self.rng_state.wrapping_add(0x9e37_79b9_7f4a_7c15).wrapping_add(self.now);
        let z = (self.rng_state ^ self.rng_state >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let z = (z ^ z >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        let (min, max) = self.election_timeout;
        min + (z ^ z >> 31) % (max - min + 1)
    }
}

/// Implements the node's effects on top of the user's storage and state machine.
pub(super) struct Driver<M: StateMachine, S> {
    id: NodeId,
    pub(super) storage: S,
    pub(super) state_machine: M,
    pub(super) timers: Timers,
    pub(super) snapshots: Snapshots,
    pub(super) outputs: VecDeque<Output<M::Command, M::Output>>,
    /// The leader's writes that wait for a sync, by their last index.
    pub(super) unsynced: VecDeque<Index>,
    is_dirty: bool,
    /// The commit index before this step.
    commit_index: Index,
    /// The pending proposals, in log order.
    pub(super) proposals: VecDeque<(Index, RequestId)>,
    pub(super) changes: Vec<(Members, RequestId)>,
    pub(super) transfer: Option<RequestId>,
    /// The result of the last applied command.
    last_result: Option<M::Output>,
    /// A fatal error. Once it is set, the node finishes its step, but no effect becomes visible.
    fatal_error: Option<Error>,
}

impl<M: StateMachine, S: Storage<M::Command>> Driver<M, S> {
    pub(super) fn new(
        id: NodeId,
        storage: S,
        state_machine: M,
        timers: Timers,
        snapshots: Snapshots,
    ) -> Self {
        Self {
            id,
            storage,
            state_machine,
            timers,
            snapshots,
            outputs: VecDeque::new(),
            unsynced: VecDeque::new(),
            is_dirty: false,
            commit_index: 0,
            proposals: VecDeque::new(),
            changes: Vec::new(),
            transfer: None,
            last_result: None,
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
        self.changes.retain(|&(members, request)| {
            // A leader that has committed its own removal no longer leads.
            let is_done = node.committed_members() == Some(&members);
            if is_done || !is_leader {
                outputs.push_back(if is_done { Output::Done { request } } else { outcome_unknown(request) });
            }
            !is_done && is_leader
        });
        // The next leader may commit or overwrite these entries, so their outcome is unknown.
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
        // Committed entries are never overwritten unless some node has lost its stored state.
        if let Some(from) = suffix.map(|suffix| suffix.from).filter(|from| *from <= self.commit_index) {
            self.fatal_error.get_or_insert(Error::Diverged(from));
        }
        if self.fatal_error.is_none() {
            let snapshot = snapshot.and_then(|metadata| self.snapshots.retain_current(self.id, metadata));
            self.fatal_error =
                self.storage.write(Update { hard_state, snapshot, suffix }).err().map(Error::Storage);
            self.is_dirty = true;
        }
    }

    fn sync(&mut self) {
        // Skip the fsync if an earlier one has already covered all writes.
        if self.fatal_error.is_none() && core::mem::take(&mut self.is_dirty) {
            self.fatal_error = self.storage.sync().err().map(Error::Storage);
        }
    }

    fn sync_async(&mut self, up_to: Index) {
        // Defer the fsync to `Raft::poll`, so that a batch of proposals shares it.
        self.unsynced.push_back(up_to);
    }

    fn send(&mut self, to: NodeId, message: Message<'_, Payload<M::Command>>) {
        let chunk = self.snapshots.chunk_for(&message.body);
        self.outputs.push_back(Output::Send(Envelope::new(self.id, to, message, chunk)));
    }

    fn set_timer(&mut self, timer: Timer, _: Reason) {
        let delay = match timer {
            Timer::Election => self.timers.draw_election_timeout(),
            Timer::Heartbeat => self.timers.heartbeat,
        };
        self.timers.deadline = self.timers.now.saturating_add(delay);
    }

    /// The node sets the other timer in the same step, which replaces this one.
    fn cancel_timer(&mut self, _: Timer) {}

    fn apply(&mut self, first: Index, entries: &[LogEntry<M::Command>]) {
        // After a fatal error, memory and storage may differ, so the state machine must not advance.
        for (index, entry) in (first..).zip(entries).filter(|_| self.fatal_error.is_none()) {
            // No-ops and configurations are internal to Raft, and never reach the state machine.
            if let Some(Payload::Command(command)) = &entry.command {
                self.last_result = Some(self.state_machine.apply(index, command));
            }
        }
    }

    fn reply(&mut self, index: Index, _: &Payload<M::Command>) {
        // Proposals are applied in log order, so only the oldest can match. A configuration entry
        // matches none.
        if let Some(&(_, request)) =
            self.proposals.front().filter(|(proposed_index, _)| *proposed_index == index)
            && let Some(result) = self.last_result.take()
        {
            self.proposals.pop_front();
            self.outputs.push_back(Output::Applied { request, index, result });
        }
    }

    fn read(&mut self, token: u64, outcome: Result<Index, Refused>) {
        let request = RequestId(token);
        self.outputs.push_back(match outcome {
            Ok(_) => Output::Readable { request },
            Err(refused) => Output::Failed { request, error: refused.into() },
        });
    }

    fn transferred(&mut self, _: NodeId, succeeded: bool) {
        self.outputs.extend(self.transfer.take().map(|request| match succeeded {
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
        let chunk = Chunk { members: *members, data: self.state_machine.snapshot() };
        checksum(&self.snapshots.current.insert(chunk).data)
    }

    fn members_of(&self, metadata: &Snapshot) -> Option<Members> {
        self.snapshots.get(metadata).map(|saved| saved.members)
    }

    fn restore(&mut self, metadata: &Snapshot) {
        if let Some(saved) = self.snapshots.get(metadata).filter(|_| self.fatal_error.is_none()) {
            self.fatal_error = self.state_machine.restore(&saved.data).err().map(Error::Restore);
        }
    }

    fn pieces(&self, metadata: &Snapshot) -> u32 {
        self.snapshots.count_chunks(metadata)
    }

    fn keep_piece_of(&mut self, _: &Snapshot, chunk_index: u32, chunk_count: u32) {
        self.snapshots.assemble(chunk_index, chunk_count);
    }
}
