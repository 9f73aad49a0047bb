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
    random: u64,
}

impl Timers {
    pub(super) fn new(now: Time, heartbeat: Time, features: &Features, seed: u64) -> Self {
        let election_timeout = (features.election_timeout_min, features.election_timeout_max);
        Self { now, deadline: now, heartbeat, election_timeout, random: seed }
    }

    /// Draws with SplitMix64, into whose state the time is mixed.
    fn draw_election_timeout(&mut self) -> Time {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15).wrapping_add(self.now);
        let z = (self.random ^ self.random >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let z = (z ^ z >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        let (min, max) = self.election_timeout;
        min + (z ^ z >> 31) % (max - min + 1)
    }
}

/// Everything around the node.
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
    committed: Index,
    /// The requests in progress.
    pub(super) proposals: VecDeque<(Index, RequestId)>,
    pub(super) changes: Vec<(Members, RequestId)>,
    pub(super) transfer: Option<RequestId>,
    /// The result of the last applied command.
    result: Option<M::Output>,
    /// Once this is set, no effect is carried out. The node finishes its step, but nothing of that is visible.
    failure: Option<Error>,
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
            committed: 0,
            proposals: VecDeque::new(),
            changes: Vec::new(),
            transfer: None,
            result: None,
            failure: None,
        }
    }

    /// Returns a fatal error the first time, and [`Error::Stopped`] from then on.
    #[inline]
    pub(super) fn take_failure(&mut self) -> Result<(), Error> {
        self.failure.as_mut().map_or(Ok(()), |failure| Err(core::mem::replace(failure, Error::Stopped)))
    }

    /// Ends the requests that this step has completed or cut off, and drops unused snapshots.
    pub(super) fn end_step(&mut self, node: &Node<Payload<M::Command>>) {
        self.committed = node.commit_index();
        let (leads, outputs) = (node.role() == Role::Leader, &mut self.outputs);
        let unknown = |request| Output::Failed { request, error: Error::OutcomeUnknown };
        self.changes.retain(|&(members, request)| {
            // A leader that has committed its own removal no longer leads.
            let is_done = node.settled_members() == Some(&members);
            if is_done || !leads {
                outputs.push_back(if is_done { Output::Done { request } } else { unknown(request) });
            }
            !is_done && leads
        });
        if !leads && !self.proposals.is_empty() {
            outputs.extend(self.proposals.drain(..).map(|(_, request)| unknown(request)));
        }
        self.snapshots.end_step(|name| name == node.log().snapshot() || node.pieces.is_sending(name));
    }
}

impl<M: StateMachine, S: Storage<M::Command>> Effects<Payload<M::Command>> for Driver<M, S> {
    fn write(&mut self, Record { hard_state, snapshot, suffix }: Record<'_, Payload<M::Command>>) {
        if let Some(from) = suffix.map(|suffix| suffix.from).filter(|from| *from <= self.committed) {
            self.failure.get_or_insert(Error::Diverged(from));
        }
        if self.failure.is_none() {
            let snapshot = snapshot.and_then(|name| self.snapshots.keep(self.id, name));
            self.failure =
                self.storage.write(Update { hard_state, snapshot, suffix }).err().map(Error::Storage);
            self.is_dirty = true;
        }
    }

    fn sync(&mut self) {
        if self.failure.is_none() && core::mem::take(&mut self.is_dirty) {
            self.failure = self.storage.sync().err().map(Error::Storage);
        }
    }

    fn sync_async(&mut self, up_to: Index) {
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
        for (index, entry) in (first..).zip(entries).filter(|_| self.failure.is_none()) {
            if let Some(Payload::Command(command)) = &entry.command {
                self.result = Some(self.state_machine.apply(index, command));
            }
        }
    }

    fn reply(&mut self, index: Index, _: &Payload<M::Command>) {
        if let Some(&(_, request)) = self.proposals.front().filter(|(proposed, _)| *proposed == index)
            && let Some(result) = self.result.take()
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

    fn transferred(&mut self, _: NodeId, is_over: bool) {
        self.outputs.extend(self.transfer.take().map(|request| match is_over {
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

    fn members_of(&self, name: &Snapshot) -> Option<Members> {
        self.snapshots.get(name).map(|saved| saved.members)
    }

    fn restore(&mut self, name: &Snapshot) {
        if let Some(saved) = self.snapshots.get(name).filter(|_| self.failure.is_none()) {
            self.failure = self.state_machine.restore(&saved.data).err().map(Error::Restore);
        }
    }

    fn pieces(&self, name: &Snapshot) -> u32 {
        self.snapshots.count_chunks(name)
    }

    fn keep_piece_of(&mut self, _: &Snapshot, piece: u32, pieces: u32) {
        self.snapshots.assemble(piece, pieces);
    }
}
