//! The output of a step: disk writes, messages, timers, state machine updates and client replies.
//!
//! See [`Effects`] for the ordering rules.

mod habits;
mod metadata;
mod reported_outcomes;
mod sizes;

pub use sizes::Sizes;

use crate::contract_types::{
    HardState, NotLeader, Snapshot, StateName, Timer, TimerId, raise_contract_violation,
};
use crate::environment::Environment;
use crate::environment::MAX_STORED_LOG_ENTRIES;
use crate::net::payloads::Payloads;
use crate::net::payloads::SentSlots;
use crate::node::process::DeferredEffect;
use crate::record::uncaught_errors::UncaughtErrors;
use crate::replica::Replica;
use std::sync::atomic::Ordering;
use std::{fmt, iter};
use whitewater_check::observe::{Kind, MessageInfo, MessageName};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId};

/// The maximum number of effects that one step may queue while waiting for a blocking fsync.
const MAX_DEFERRED_EFFECTS: usize = MAX_STORED_LOG_ENTRIES as usize;

/// A node's interface to its simulated disk, network, timers, state machine and clients.
///
/// Effects happen in call order, and a crash can occur between any two. The simulator never corrects the
/// order: sending a vote before syncing it is a bug here, as it is in production.
///
/// # Durability
///
/// A write is guaranteed durable only after a later [`sync`](Self::sync), or once
/// [`Event::Durable`](crate::replica::Event::Durable) arrives for a later [`sync_async`](Self::sync_async).
///
/// | Before the node | This must be durable |
/// |---|---|
/// | sends a Raft request or reply | `currentTerm` |
/// | grants a vote, or counts its own | `currentTerm` and `votedFor` |
/// | acknowledges entries or a snapshot | everything up to the acknowledged index |
/// | counts itself toward a commit quorum | its own copy of the entry |
/// | applies an entry or replies to its client | the entry, on a quorum |
///
/// The simplest correct order is [`write`](Self::write), [`sync`](Self::sync), [`send`](Self::send),
/// [`apply`](Self::apply), [`reply`](Self::reply). Timers and refusals need no sync.
pub struct Effects<'w, R: Replica> {
    environment: &'w mut Environment,
    payloads: &'w mut Payloads<R::Message>,
    node: NodeId,
}

impl<R: Replica> fmt::Debug for Effects<'_, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Effects").field("node", &self.node).finish_non_exhaustive()
    }
}

impl<'w, R: Replica> Effects<'w, R> {
    pub(crate) fn new(
        environment: &'w mut Environment,
        payloads: &'w mut Payloads<R::Message>,
        node: NodeId,
    ) -> Self {
        Self { environment, payloads, node }
    }

    /// Writes one atomic record: the hard state, a log suffix, or both. The suffix `(from, entries)` replaces
    /// all entries at index `from` and above.
    ///
    /// A crash may lose the record until a sync has finished. Sync before sending any message that
    /// depends on the record. In a scenario with `disk.partial_writes`, a crash may also keep part of it.
    ///
    /// # Panics
    ///
    /// If the entries would leave a gap in the log.
    pub fn write(&mut self, hard_state: Option<HardState>, suffix: Option<(Index, &[Entry])>) {
        match self.effect_handling() {
            EffectHandling::Execute => self.environment.write(self.node, hard_state, suffix),
            EffectHandling::Defer => self.defer_write(hard_state, suffix),
            EffectHandling::Discard => {}
        }
    }

    /// Attaches metadata, such as the cluster configuration, to a state from [`Effects::capture`]. Any
    /// node that has the state's handle can read the metadata with [`Effects::attached`]. Attaching
    /// needs no write or sync of its own.
    ///
    /// # Panics
    ///
    /// If `state` did not come from [`Effects::capture`].
    pub fn attach(&mut self, state: StateName, bytes: &[u8]) {
        self.environment.state_machines.attach_bytes(state, bytes);
    }

    /// Returns the metadata attached to `state`, or an empty slice.
    ///
    /// At startup, first check that the snapshot's `last_index` is not 0. Without a snapshot,
    /// `Snapshot::state` is a default handle, which may refer to a state that another node captured.
    #[must_use]
    pub fn attached(&self, state: StateName) -> &[u8] {
        self.environment.state_machines.snapshot_metadata(state)
    }

    /// The last index that a captured state includes. It is 0 while the capture waits for an fsync, and if a crash has
    /// prevented it. Not part of the stable API.
    #[doc(hidden)]
    #[must_use]
    pub fn captured_index(&self, state: StateName) -> Index {
        self.environment.state_machines.captured_state(state).applied
    }

    /// Captures the state machine and returns a handle that any node can [`restore`](Self::restore).
    ///
    /// Writes nothing to disk: persist the handle with [`Effects::write_snapshot`] and a sync. Blocks the
    /// node for the scenario's `capacity.snapshot_time`; see [`Effects::capture_in_background`].
    pub fn capture(&mut self) -> StateName {
        self.capture_state(true)
    }

    fn capture_state(&mut self, blocks: bool) -> StateName {
        // Allocate the handle immediately, because the caller needs a handle even if the capture is
        // deferred or a crash prevents it.
        let handle = self.environment.state_machines.new_handle();
        match self.effect_handling() {
            EffectHandling::Execute => self.environment.capture_state(self.node, handle, blocks),
            EffectHandling::Defer => self.defer_effect(DeferredEffect::CaptureState(handle, blocks)),
            EffectHandling::Discard => {}
        }
        handle
    }

    /// Like [`Effects::capture`], for a library that hides no-ops from its state machine. The snapshot's
    /// `last_index` may be below the last applied index, provided that no later entry changed the state.
    pub fn capture_ignoring_no_ops(&mut self) -> StateName {
        let handle = self.capture();
        self.environment.state_machines.handles_ignoring_no_ops.insert(handle);
        handle
    }

    /// Like [`Effects::write`], but the record also contains a snapshot. Sync before acknowledging the
    /// snapshot.
    ///
    /// The snapshot replaces the previous one and the log up to `last_index`. Later entries are kept unless
    /// `suffix` replaces them, so truncate conflicting entries in this same record. If the log ends before
    /// `last_index` or starts after it, the whole log is discarded.
    ///
    /// Writing a snapshot older than the previous one loses the entries between the two.
    ///
    /// # Panics
    ///
    /// If the entries would leave a gap in the log, or the snapshot's state was never captured.
    pub fn write_snapshot(
        &mut self,
        hard_state: Option<HardState>,
        snapshot: Snapshot,
        suffix: Option<(Index, &[Entry])>,
    ) {
        match self.effect_handling() {
            EffectHandling::Execute => {
                self.environment.write_snapshot(self.node, hard_state, snapshot, suffix)
            }
            EffectHandling::Defer => {
                let suffix = suffix.map(|(first_index, entries)| (first_index, entries.to_vec()));
                self.defer_effect(DeferredEffect::WriteSnapshot(Box::new((snapshot, (hard_state, suffix)))));
            }
            EffectHandling::Discard => {}
        }
    }

    /// Restores the state machine from a snapshot. The next entry to apply is `last_index + 1`.
    ///
    /// The state machine is volatile: persist the snapshot with [`Effects::write_snapshot`], and
    /// restore the snapshot again after every restart.
    ///
    /// # Panics
    ///
    /// If the snapshot's state was never captured.
    pub fn restore(&mut self, snapshot: Snapshot) {
        match self.effect_handling() {
            EffectHandling::Execute => self.environment.restore_snapshot(self.node, snapshot),
            EffectHandling::Defer => self.defer_effect(DeferredEffect::RestoreSnapshot(snapshot)),
            EffectHandling::Discard => {}
        }
    }

    /// A blocking fsync: all earlier writes become durable before any later effect happens.
    ///
    /// The call itself returns immediately. The simulator defers the node's remaining effects and queues
    /// incoming events until the fsync completes.
    pub fn sync(&mut self) {
        match self.effect_handling() {
            EffectHandling::Execute => self.environment.sync(self.node, None),
            EffectHandling::Defer => self.defer_effect(DeferredEffect::Sync),
            EffectHandling::Discard => {}
        }
    }

    /// A non-blocking fsync of all earlier writes. The node receives `Event::Durable(token)` when the
    /// fsync completes. Completions arrive in call order.
    ///
    /// Later effects do not wait for the fsync, so do not send votes or acknowledgements until the
    /// event arrives. Writes issued after this call are not covered.
    pub fn sync_async(&mut self, token: u64) {
        match self.effect_handling() {
            EffectHandling::Execute => self.environment.sync(self.node, Some(token)),
            EffectHandling::Defer => self.defer_effect(DeferredEffect::SyncAsync(token)),
            EffectHandling::Discard => {}
        }
    }

    /// Sends a message. The network may drop, duplicate, delay or reorder it.
    ///
    /// The sender's term, and any vote, entries or snapshot that the message confirms, must be durable first.
    /// A leader may replicate entries before its own copy is durable (thesis §10.2.1).
    ///
    /// # Panics
    ///
    /// If `to` is the sender or is not in the cluster, or if [`Replica::called`] returns an invalid name.
    pub fn send(&mut self, to: NodeId, message: &R::Message) {
        let mut info = R::describe(message);
        if info.kind == Kind::Other {
            info.kind = R::called(message).map_or(Kind::Other, kind_for_name);
        }
        self.send_with(to, &info, |buffer| buffer.clone_from(message));
    }

    /// Like [`Effects::send`], with the same durability rules, but builds the message in place to avoid a
    /// copy.
    ///
    /// `fill_message` receives a recycled or default message and must overwrite every field. The closure may
    /// not be called if the network drops the message. `info` is what [`Replica::describe`] would
    /// return. [`Replica::called`] is not consulted, so use [`Kind::Named`] for a custom message type.
    ///
    /// # Panics
    ///
    /// If `to` is the sender or is not in the cluster.
    pub fn send_with(&mut self, to: NodeId, info: &MessageInfo, fill_message: impl FnOnce(&mut R::Message)) {
        let node_count = self.environment.processes.len();
        if to.slot() >= node_count || to == self.node {
            raise_contract_violation(format_args!(
                "cannot send to {to}: not one of its peers. IDs start at 0: NodeId(0) is n1, and this node is NodeId({})",
                self.node.0
            ));
        }
        match self.effect_handling() {
            EffectHandling::Execute => {
                if let Some(sent_slots) = self.environment.send(self.node, to, info, None) {
                    self.payloads.store(sent_slots, fill_message);
                    if self.environment.trace_contents.is_enabled() {
                        self.environment
                            .trace_contents
                            .attach_entries(self.payloads.get(sent_slots.slot).and_then(R::entries));
                    }
                }
            }
            EffectHandling::Defer => {
                // Store the payload now, because the replica may change before the sync finishes.
                let message_slot = self.environment.create_envelope(self.node, to, info);
                self.payloads.store(SentSlots { slot: message_slot, duplicate_slot: None }, fill_message);
                self.defer_effect(DeferredEffect::Send(message_slot));
            }
            EffectHandling::Discard => {}
        }
    }

    /// Starts or resets the election timer. The simulator picks a random timeout at the end of the step,
    /// based on the node's role and term at that point.
    #[inline(always)]
    pub fn set_election_timer(&mut self) {
        match self.effect_handling() {
            EffectHandling::Execute => self.environment.request_election_timer(self.node),
            EffectHandling::Defer => self.defer_effect(DeferredEffect::SetElectionTimer),
            EffectHandling::Discard => {}
        }
    }

    /// Starts or resets the interval timer, used for heartbeats or ticks. It fires once, after `delay`
    /// nanoseconds on the node's clock.
    pub fn set_interval_timer(&mut self, delay: Nanos) {
        match self.effect_handling() {
            EffectHandling::Execute => self.environment.set_timer(self.node, TimerId::INTERVAL, delay),
            EffectHandling::Defer => self.defer_effect(DeferredEffect::SetTimer(TimerId::INTERVAL, delay)),
            EffectHandling::Discard => {}
        }
    }

    /// Starts or resets the additional timer `timer_id`. It fires once, after `delay` nanoseconds on the node's
    /// clock, and calls [`Replica::timer`].
    pub fn set_timer(&mut self, timer_id: u8, delay: Nanos) {
        match self.effect_handling() {
            EffectHandling::Execute => {
                self.environment.set_timer(self.node, TimerId::from_custom_id(timer_id), delay)
            }
            EffectHandling::Defer => {
                self.defer_effect(DeferredEffect::SetTimer(TimerId::from_custom_id(timer_id), delay))
            }
            EffectHandling::Discard => {}
        }
    }

    /// Cancels a timer that was set with [`Effects::set_timer`].
    pub fn stop_timer(&mut self, timer_id: u8) {
        self.cancel_timer_by_id(TimerId::from_custom_id(timer_id));
    }

    /// Cancels the election timer or the interval timer.
    pub fn cancel_timer(&mut self, timer: Timer) {
        self.cancel_timer_by_id(timer.into());
    }

    fn cancel_timer_by_id(&mut self, timer: TimerId) {
        match self.effect_handling() {
            EffectHandling::Execute => self.environment.cancel_timer(self.node, timer),
            EffectHandling::Defer => self.defer_effect(DeferredEffect::CancelTimer(timer)),
            EffectHandling::Discard => {}
        }
    }

    /// Applies entry `index` to the state machine. Pass `None` for an entry without a client command.
    ///
    /// The entry must be committed, and therefore durable on a quorum. Apply every index in order, with no
    /// gaps. The state machine is volatile, so entries after the snapshot must be applied again after a
    /// restart.
    pub fn apply(&mut self, index: Index, command: Option<Command>) {
        match self.effect_handling() {
            EffectHandling::Execute => self.environment.apply(self.node, iter::once((index, command))),
            EffectHandling::Defer => self.defer_effect(DeferredEffect::Apply(index, command)),
            EffectHandling::Discard => {}
        }
    }

    /// Applies consecutive committed entries starting at index `first_index`. Equivalent to calling
    /// [`Effects::apply`] for each, but faster.
    pub fn apply_all(&mut self, first_index: Index, commands: impl IntoIterator<Item = Option<Command>>) {
        let commands = (first_index..=Index::MAX).zip(commands);
        if self.environment.processes[self.node.slot()].runs_effects_immediately() {
            return self.environment.apply(self.node, commands);
        }
        // A blocking sync or a planned crash can interrupt the batch, so apply the entries one by one.
        commands.for_each(|(index, command)| self.apply(index, command));
    }

    /// Like [`Effects::apply`], but bypasses the state machine's deduplication of retries.
    ///
    /// Only for systems that track client sessions themselves. Not usable with snapshots, which do not store
    /// a system's own sessions.
    pub fn apply_always(&mut self, index: Index, command: Command) {
        match self.effect_handling() {
            EffectHandling::Execute => self.environment.apply_without_dedup(self.node, index, command),
            EffectHandling::Defer => self.defer_effect(DeferredEffect::ApplyWithoutDedup(index, command)),
            EffectHandling::Discard => {}
        }
    }

    /// Reports success to the client that sent `command`. Entry `index` must already be committed (durable on
    /// a quorum) and applied on this node.
    pub fn reply(&mut self, command: Command, index: Index) {
        match self.effect_handling() {
            EffectHandling::Execute => self.environment.reply(self.node, command, index),
            EffectHandling::Defer => self.defer_effect(DeferredEffect::Reply(command, index)),
            EffectHandling::Discard => {}
        }
    }

    /// Serves a read-only request from the local state machine, bypassing the log.
    ///
    /// Needs no sync. To avoid a stale read, first confirm leadership with a quorum or a lease, and apply
    /// every entry that was committed before the read arrived (§8).
    ///
    /// # Panics
    ///
    /// If the command is not read-only.
    pub fn answer(&mut self, command: Command) {
        match self.effect_handling() {
            EffectHandling::Execute => self.environment.answer_read(self.node, command),
            EffectHandling::Defer => self.defer_effect(DeferredEffect::AnswerRead(command)),
            EffectHandling::Discard => {}
        }
    }

    /// Stops the node until the simulator restarts it. Its memory and the remaining effects of this step are
    /// lost. Does not sync.
    pub fn halt(&mut self) {
        match self.effect_handling() {
            EffectHandling::Execute => self.environment.halt(self.node),
            EffectHandling::Defer => self.defer_effect(DeferredEffect::Halt),
            EffectHandling::Discard => {}
        }
    }

    /// Reads the node's local clock, in nanoseconds. Clocks are not synchronized between nodes.
    #[must_use]
    pub fn clock(&self) -> Nanos {
        // The flag tells the state-space explorer that the system's behaviour depends on time.
        self.environment.was_clock_read.store(true, Ordering::Relaxed);
        self.environment.processes[self.node.slot()].clock.read(self.environment.now)
    }

    /// The sequence number of the current simulation step. A step is one node handling one event.
    #[must_use]
    pub fn step(&self) -> u32 {
        self.environment.processes[self.node.slot()].current_step
    }

    /// Logs a diagnostic line, shown at the current step in traces, the debugger and the web page.
    /// Logging does not affect the run. The line is kept even if the step panics or the node crashes.
    ///
    /// `line` is formatted only when a run is displayed: `effects.log(format_args!("term {term}"))`.
    pub fn log(&mut self, line: impl fmt::Display) {
        if self.is_logging() {
            self.environment.record_node_log_line(self.node, &line.to_string());
        }
    }

    /// Counts an exception that nothing caught, and that the node survived. Not part of the stable API.
    #[doc(hidden)]
    pub fn report_uncaught_error(&mut self, description: &str) {
        const MAX_LENGTH: usize = 200;
        let first = || UncaughtErrors { count: 0, first: description.chars().take(MAX_LENGTH).collect() };
        self.environment.counters.uncaught_errors.get_or_insert_with(first).count += 1;
    }

    /// Returns true if [`Effects::log`] records lines in this run. A node's behaviour must not depend
    /// on the result.
    #[must_use]
    pub fn is_logging(&self) -> bool {
        self.environment.node_log.is_some()
    }

    /// Marks the current step as affected by a deliberately injected bug. Tests use the mark to check
    /// that a failure explanation blames the right step. Does not affect the run.
    pub fn mark_bug_triggered(&mut self) {
        self.environment.mark_bug_triggered(self.node);
    }

    /// Rejects `command` because this node is not the leader, optionally with a leader hint.
    pub fn refuse(&mut self, command: Command, reason: NotLeader) {
        match self.effect_handling() {
            EffectHandling::Execute => self.environment.reject_request(self.node, command, reason.hint),
            EffectHandling::Defer => self.defer_effect(DeferredEffect::RejectRequest(command, reason)),
            EffectHandling::Discard => {}
        }
    }

    fn effect_handling(&mut self) -> EffectHandling {
        let process = &mut self.environment.processes[self.node.slot()];
        if process.runs_effects_immediately() {
            EffectHandling::Execute
        } else if process.is_blocked_on_sync {
            // A planned crash happens after a given number of effects. A deferred effect is counted
            // when it is executed, not when it is queued.
            EffectHandling::Defer
        } else if process.try_begin_effect() {
            EffectHandling::Execute
        } else {
            EffectHandling::Discard
        }
    }

    #[inline(never)]
    fn defer_write(&mut self, hard_state: Option<HardState>, suffix: Option<(Index, &[Entry])>) {
        let mut write = self.environment.spare_writes.pop().unwrap_or_default();
        let (_, mut copy) = write.1.take().unwrap_or_default();
        suffix.inspect(|(_, entries)| (*entries).clone_into(&mut copy));
        *write = (hard_state, suffix.map(|(from, _)| (from, copy)));
        self.defer_effect(DeferredEffect::Write(write));
    }

    fn defer_effect(&mut self, effect: DeferredEffect) {
        let deferred_effects = &mut self.environment.processes[self.node.slot()].deferred_effects;
        if deferred_effects.len() >= MAX_DEFERRED_EFFECTS {
            fail_too_many_effects();
        }
        deferred_effects.push(effect);
    }
}

/// Returns the `Kind` for a system-defined message name, or `Kind::Other` if the process-wide table
/// of names is full.
fn kind_for_name(name: &str) -> Kind {
    MessageName::new(name).map_or_else(
        || {
            if !MessageName::is_valid(name) {
                raise_contract_violation(format_args!(
                    "invalid message name `{name}`: use {}",
                    MessageName::VALID_NAME_DESCRIPTION
                ));
            }
            Kind::Other
        },
        Kind::Named,
    )
}

/// Fails the step because it has queued too many effects while waiting for an fsync.
#[cold]
fn fail_too_many_effects() -> ! {
    raise_contract_violation(format_args!(
        "one step queued more than {MAX_DEFERRED_EFFECTS} effects behind a sync"
    ))
}

/// What the simulator does with an effect that a node requests.
enum EffectHandling {
    /// The effect is executed immediately.
    Execute,
    /// The effect is deferred until the process's blocking sync completes.
    Defer,
    /// The effect is discarded, because the process has crashed, halted, or hit a disk error.
    Discard,
}
