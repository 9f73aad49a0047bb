//! Carries out the node's effects: calls the storage and the state machine, keeps the timer, and queues the outputs.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use crate::effects::{Effects, Reason, Record, Timer};
use crate::features::{Features, Time};
use crate::members::Members;
use crate::message::{Body, Message};
use crate::node::Node;
use crate::service::builder::Builder;
use crate::service::checksum::Checksum;
use crate::service::envelope::Envelope;
use crate::service::error::Error;
use crate::service::log_sizes::LogSizes;
use crate::service::output::{Event, Output, RequestId};
use crate::service::persistence::Persistence;
use crate::service::snapshots::{SnapshotChunk, SnapshotStore};
use crate::service::state_machine::StateMachine;
use crate::service::storage::{LogEntry, Payload, Storage, Update};
use crate::types::{Index, NodeId, Refused, Role, Snapshot, Stored, Term};

/// How far back a message is looked for that can take more entries. A leader queues one for each follower.
const MAX_SEARCHED_OUTPUTS: usize = 16;

/// Spreads the bits of `word`, with the finalizer of SplitMix64.
pub(super) fn mix(word: u64) -> u64 {
    let mixed = (word ^ word >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ mixed >> 31
}

/// The clock, and the one timer that runs: a leader's heartbeat timer, or else the election timer.
#[derive(Debug)]
pub(super) struct Timers {
    pub(super) now: Time,
    pub(super) deadline: Time,
    pub(super) heartbeat_interval: Time,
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
        let (min, max) = self.election_timeout_range;
        min + mix(self.rng_state) % (max - min + 1)
    }
}

/// An empty node's request, for which the leader confirms its leadership with the read `token`.
#[derive(Debug)]
pub(super) struct JoinRequest {
    pub(super) node: NodeId,
    pub(super) run_id: u64,
    pub(super) token: u64,
    pub(super) is_confirmed: bool,
    /// Whether the node was a voter when the request arrived.
    pub(super) is_from_voter: bool,
}

/// A membership change whose configuration is in the log of the leader of `term`.
#[derive(Debug)]
pub(super) struct StartedChange {
    pub(super) members: Members,
    pub(super) request: RequestId,
    pub(super) term: Term,
    /// False while it is open whether this node still led when the request arrived. The request's ID is then a read's token.
    pub(super) is_confirmed: bool,
    pub(super) is_committed: bool,
}

/// Implements the node's effects on top of the user's storage and state machine.
pub(super) struct Driver<M: StateMachine, S> {
    id: NodeId,
    entries_per_message: usize,
    max_message_bytes: u64,
    max_bytes_in_flight: u64,
    pub(super) persistence: Persistence<S>,
    pub(super) state_machine: M,
    pub(super) timers: Timers,
    pub(super) snapshots: SnapshotStore,
    pub(super) log_sizes: LogSizes,
    pub(super) outputs: VecDeque<Output<M::Command, M::Output>>,
    /// The last log index of each of the leader's writes that await an fsync.
    pub(super) unsynced_last_indexes: VecDeque<Index>,
    /// The node's commit index before it began to handle the current event.
    commit_index: Index,
    /// The log index and request ID of each proposed command that is not applied yet, in log order.
    pub(super) proposals: VecDeque<(Index, RequestId)>,
    pub(super) membership_changes: Vec<StartedChange>,
    pub(super) transfer_request: Option<RequestId>,
    pub(super) join_requests: Vec<JoinRequest>,
    /// The result of the last applied command.
    last_apply_result: Option<M::Output>,
    /// A fatal error. Once it is set, the node finishes its step, but no effect becomes visible.
    fatal_error: Option<Error>,
    /// Stays set if a panic ends a step, which may then have applied or written only a part of its entries.
    pub(super) is_in_step: bool,
}

impl<M: StateMachine, S: Storage<M::Command>> Driver<M, S> {
    pub(super) fn new(
        settings: &Builder,
        persistence: Persistence<S>,
        state_machine: M,
        timers: Timers,
        snapshots: SnapshotStore,
        stored: &Stored<Payload<M::Command>>,
    ) -> Self {
        let mut log_sizes = LogSizes::new(stored.snapshot.last_index);
        log_sizes.replace::<M>(stored.snapshot.last_index + 1, &stored.entries);
        Self {
            id: settings.id,
            entries_per_message: settings.entries_per_message,
            max_message_bytes: settings.max_message_bytes,
            max_bytes_in_flight: settings.max_bytes_in_flight,
            persistence,
            state_machine,
            timers,
            snapshots,
            log_sizes,
            outputs: VecDeque::new(),
            unsynced_last_indexes: VecDeque::new(),
            commit_index: 0,
            proposals: VecDeque::new(),
            membership_changes: Vec::new(),
            transfer_request: None,
            join_requests: Vec::new(),
            last_apply_result: None,
            fatal_error: None,
            is_in_step: false,
        }
    }

    /// Stops the node, unless an earlier error has.
    #[cold]
    pub(super) fn stop(&mut self, error: Error) {
        self.fatal_error.get_or_insert(error);
    }

    /// Runs `action`, and stops the node if it fails. After a fatal error, memory and storage may differ, so nothing
    /// runs.
    #[inline]
    pub(super) fn run_unless_stopped(&mut self, action: impl FnOnce(&mut Self) -> Result<(), Error>) {
        if self.fatal_error.is_none()
            && let Err(error) = action(self)
        {
            self.stop(error);
        }
    }

    pub(super) fn report(&mut self, event: Event) {
        self.outputs.push_back(Output::Event(event));
    }

    /// Returns an error if the node has stopped. Call it only between steps.
    #[inline]
    pub(super) fn check_running(&mut self) -> Result<(), Error> {
        if self.is_in_step {
            self.stop(Error::Stopped);
        }
        self.take_fatal_error()
    }

    /// Returns a fatal error the first time, and [`Error::Stopped`] from then on.
    #[inline]
    pub(super) fn take_fatal_error(&mut self) -> Result<(), Error> {
        self.fatal_error
            .as_mut()
            .map_or(Ok(()), |fatal_error| Err(core::mem::replace(fatal_error, Error::Stopped)))
    }

    /// Adds entries to the last message for `to` if that has not been polled yet, so that a batch of proposals costs
    /// the follower one message and one fsync. Returns false if the message must be sent by itself.
    fn extend_queued_message(&mut self, to: NodeId, message: &Message<'_, Payload<M::Command>>) -> bool {
        let Self { outputs, log_sizes, entries_per_message, max_message_bytes, .. } = self;
        let last_envelope = outputs.iter_mut().rev().take(MAX_SEARCHED_OUTPUTS).find_map(|output| {
            let Output::Send(envelope) = output else { return None };
            (envelope.to() == to).then_some(envelope)
        });
        // The sizes of compacted entries are no longer known.
        let room_from = |first| match log_sizes.has_entry(first) {
            true => log_sizes.entries_that_fit(first, *entries_per_message, *max_message_bytes),
            false => 0,
        };
        last_envelope.is_some_and(|envelope| envelope.extend(message, room_from))
    }

    /// Resolves the requests that this step has completed or interrupted, and drops unused snapshots.
    pub(super) fn end_step(&mut self, node: &Node<Payload<M::Command>>) {
        self.commit_index = node.commit_index();
        self.log_sizes.discard_up_to(node.last_discarded_index());
        let (is_leader, outputs) = (node.role() == Role::Leader, &mut self.outputs);
        let outcome_unknown = |request| Output::Failed { request, error: Error::OutcomeUnknown };
        self.membership_changes.retain_mut(|change| {
            // A later leader's message may be old, and show a configuration that had been replaced before the request.
            change.is_committed |=
                node.current_term() == change.term && node.committed_members() == Some(&change.members);
            // Check for completion first: a leader that commits its own removal steps down, but its
            // membership change has succeeded.
            let is_done = change.is_committed && change.is_confirmed;
            if is_done {
                outputs.push_back(Output::Done { request: change.request });
            } else if !is_leader {
                outputs.push_back(outcome_unknown(change.request));
            }
            !is_done && is_leader
        });
        // After a step-down, the next leader may commit or overwrite the pending proposals, so their
        // outcome is unknown.
        if !is_leader && !self.proposals.is_empty() {
            outputs.extend(self.proposals.drain(..).map(|(_, request)| outcome_unknown(request)));
        }
        self.drop_unused_snapshots(node);
    }

    #[inline]
    pub(super) fn drop_unused_snapshots(&mut self, node: &Node<Payload<M::Command>>) {
        self.snapshots.end_step(node.snapshot_transfers.incoming.is_some(), |metadata| {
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
            self.stop(Error::Diverged(from_index));
        }
        if let Some(snapshot) = snapshot {
            self.log_sizes.compact_to(snapshot.last_index);
            self.report(Event::SnapshotStored(snapshot.last_index));
        }
        if let Some(suffix) = suffix {
            self.log_sizes.replace::<M>(suffix.from, suffix.entries);
        }
        self.run_unless_stopped(|driver| {
            let stored = snapshot.and_then(|id| driver.snapshots.retain_current(driver.id, id));
            let update =
                Update { hard_state, snapshot: stored.map(|stored| &stored.saved), suffix, metadata: None };
            driver.persistence.write(update, stored.and_then(|stored| stored.file))
        });
    }

    fn sync(&mut self) {
        self.run_unless_stopped(|driver| driver.persistence.sync());
    }

    fn sync_async(&mut self, last_index: Index) {
        // Defer the fsync to `Raft::poll`, so that a batch of proposals shares it.
        self.unsynced_last_indexes.push_back(last_index);
    }

    fn send(&mut self, to: NodeId, message: Message<'_, Payload<M::Command>>) {
        if !self.outputs.is_empty() && self.extend_queued_message(to, &message) {
            return;
        }
        let Timers { now, heartbeat_interval, .. } = self.timers;
        let identity = self.persistence.identity.as_mut().expect("an empty node takes no part in Raft");
        let is_append = matches!(message.body, Body::AppendEntries { .. });
        let note = is_append.then(|| identity.gossip(to, now, heartbeat_interval)).flatten();
        let stamp = identity.stamp(to, note);
        match self.snapshots.chunk_for(&message.body) {
            Ok(chunk) => {
                self.outputs.push_back(Output::Send(Envelope::new((self.id, to), message, stamp, chunk)))
            }
            Err(error) => self.stop(Error::Storage(error)),
        }
    }

    #[inline]
    fn entries_that_fit(&self, first: Index, max_entries: usize) -> usize {
        self.log_sizes.entries_that_fit(first, max_entries, self.max_message_bytes)
    }

    #[inline]
    fn log_bytes(&self, after: Index, up_to: Index) -> u64 {
        self.log_sizes.bytes_between(after, up_to)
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
        // The leader itself started this read, for a join request. If it fails, the empty node asks again.
        if let Some(position) = self.join_requests.iter().position(|request| request.token == token) {
            match outcome {
                Ok(_) => self.join_requests[position].is_confirmed = true,
                Err(_) => _ = self.join_requests.remove(position),
            }
            return;
        }
        let request = RequestId(token);
        if let Some(change) = self.membership_changes.iter_mut().find(|change| change.request == request) {
            change.is_confirmed = outcome.is_ok();
            return;
        }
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
        Checksum::of(&self.snapshots.current_chunk.insert(chunk).data).0
    }

    fn members_of(&self, metadata: &Snapshot) -> Option<Members> {
        self.snapshots.get(metadata).map(|snapshot| snapshot.saved.members)
    }

    fn restore(&mut self, metadata: &Snapshot) {
        self.run_unless_stopped(|driver| {
            driver.snapshots.restore(metadata, &mut driver.state_machine).map_err(Error::Restore)
        });
    }

    fn pieces(&self, metadata: &Snapshot) -> u32 {
        self.snapshots.count_chunks(metadata)
    }

    fn chunks_that_fit(&self, _: &Snapshot) -> u32 {
        self.snapshots.chunks_that_fit(self.max_bytes_in_flight)
    }

    fn keep_piece_of(&mut self, _: &Snapshot, chunk_index: u32, chunk_count: u32) {
        self.run_unless_stopped(|driver| {
            driver.snapshots.append_chunk(chunk_index, chunk_count).map_err(Error::Storage)
        });
    }
}
