//! Everything around the replicas: time, event queue, network, processes, clients, checks and trace.
//!
//! A replica changes the environment only by requesting effects, such as sends and disk writes. The
//! environment works with any system under test, because it reads only a message's Raft-level
//! summary (`MessageInfo`).

mod backlog;
mod capacity;
pub(crate) mod client_messages;
mod client_routes;
pub(crate) mod connection;
mod fault_periods;
pub(crate) mod lost_state;
pub(crate) mod node_messages;
pub(crate) mod slowdowns;
pub(crate) mod sockets;
pub(crate) mod step;
pub(crate) mod storage;
mod volatile;
pub(crate) mod watched_messages;

use crate::action_reports::ActionReports;
use crate::capacity::Capacity;
use crate::clients::{Clients, Request, Response};
use crate::contract_types::{LeaseStatus, TimerId};
use crate::environment::client_routes::{Routes, plan_routes};
use crate::environment::connection::Connections;
use crate::environment::lost_state::LostState;
use crate::environment::node_messages::{Envelope, MAX_MESSAGE_SLOTS};
use crate::environment::slowdowns::Slowdowns;
use crate::measures::RunMetrics;
use crate::net::intercept::Interceptor;
use crate::net::network::Network;
use crate::net::payloads::SentSlots;
use crate::node::clock::Clock;
use crate::node::process::{DeferredEffect, DeferredWrite, Process};
use crate::node::state_machines::{ApplyOutcome, StateMachines};
use crate::queue::EventQueue;
use crate::queue::event::ScheduledEvent;
use crate::queue::slab::Slab;
use crate::record::actions::ActionLog;
use crate::record::admin_requests::AdminCounts;
use crate::record::contents::{RecordContent, TraceAttachments};
use crate::record::digest::Digest;
use crate::record::request_outcomes::AdminRequestLog;
use crate::record::trace::{NodeLog, RecordDetail, RecordKind};
use crate::record::trace_buffer::Trace;
use crate::record::uncaught_errors::UncaughtErrors;
use std::iter;
use std::sync::OnceLock;
use std::sync::atomic::AtomicBool;
use whitewater_check::checks::Checks;
use whitewater_check::facts::SimulatorFacts;
use whitewater_check::markers::Marker;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{MessageInfo, Observation};
use whitewater_check::types::{At, Command, Entry, Index, Nanos, NodeId};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::draws::{KeyGenerator, KeyPurpose};
use whitewater_scenario::plan::{CrashMode, Plan, Timing};
use whitewater_scenario::predicate::StateDependencies;

/// The maximum number of entries in all logs and messages before a run is aborted: half a gigabyte
/// at 32 bytes per entry.
pub(crate) const MAX_STORED_LOG_ENTRIES: u64 = 1 << 24;

/// A response in flight to a client.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ResponseInFlight {
    pub command: Command,
    pub from: NodeId,
    pub response: Response,
}

/// The statistics of a run, except for the coverage counters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct RunCounters {
    pub uncaught_errors: Option<UncaughtErrors>,
    /// Events taken from the queue.
    pub event_count: u64,
    /// Scenario actions executed.
    pub action_count: u32,
    /// Client commands that at least one node has applied.
    pub commits: u64,
    /// The highest log index that any node has applied.
    pub max_applied_index: Index,
    /// The time at which `max_applied_index` was first applied.
    pub last_commit_at: Nanos,
    /// When the first leader was elected.
    pub first_election_at: Option<Nanos>,
    /// When the last leader was elected.
    pub last_election_at: Nanos,
    /// The winner of that election, and how many it has won in a row.
    pub winning_streak: Option<(NodeId, u32)>,
    /// The greatest last log index that any leader had when it was elected.
    pub longest_log_at_election: Index,
    /// Counts of admin requests and their outcomes.
    pub admin_request_counts: AdminCounts,
}

/// The state of a run, except for the replicas and the contents of messages.
pub(crate) struct Environment {
    pub now: Nanos,
    pub step_count: u32,
    pub queue: EventQueue,
    pub network: Network,
    pub connections: Connections,
    pub slowdowns: Slowdowns,
    pub client_routes: Vec<Routes>,
    pub capacity: Capacity,
    /// Executed writes, whose memory the next deferred ones reuse.
    #[expect(clippy::vec_box, reason = "the boxes are what is reused")]
    pub spare_writes: Vec<Box<DeferredWrite>>,
    pub interceptor: Interceptor,
    /// Set when a node reads its clock, so that `explore` knows that time affects the system. Atomic
    /// because nodes read the clock through `&self`.
    pub was_clock_read: AtomicBool,
    pub processes: Vec<Process>,
    pub state_machines: StateMachines,
    /// The latest observation of each node; the default value for a node that is down.
    pub observations: Vec<Observation>,
    pub messages: Slab<Envelope, MAX_MESSAGE_SLOTS>,
    pub requests: Slab<Option<Request>>,
    pub responses: Slab<Option<ResponseInFlight>>,
    pub clients: Clients,
    pub keys: KeyGenerator,
    pub timing: Timing,
    pub sync_latency: Distribution,
    /// The mean latency of the slowest link and the mean fsync latency. Cached because each estimate
    /// takes 1,024 samples.
    mean_latency_cache: OnceLock<(Nanos, Nanos)>,
    pub crash_mode: CrashMode,
    /// Whether the system has no persistence; see `volatile`.
    is_memory_the_disk: bool,
    /// Kept between steps for its allocation.
    copied_entries: Vec<Entry>,
    /// Whether a crash may leave part of a disk record.
    pub has_partial_writes: bool,
    pub checks: Checks,
    pub checks_enabled: bool,
    pub trace: Trace,
    /// Details that do not fit in trace records, such as written entries. Kept only if a run observer
    /// requests them.
    pub trace_contents: TraceAttachments,
    /// The nodes' log output, kept only if an observer requests it.
    pub node_log: Option<Box<NodeLog>>,
    /// A step number, and a function to call before that step runs. Steps are numbered from 1, so 0
    /// disables the breakpoint.
    pub breakpoint: (u32, fn(At)),
    pub digest: Digest,
    pub counters: RunCounters,
    pub action_reports: ActionReports,
    pub metrics: RunMetrics,
    /// The total number of log entries in all nodes' logs, compacted or not, and all stored messages.
    pub stored_entry_count: u64,
    /// The run's events, logged as scenario actions that reproduce the run. `None` unless the run's
    /// settings enable the log.
    pub action_log: Option<Box<ActionLog>>,
    /// The parts of the cluster state that have changed since the scenario's conditions were last
    /// evaluated.
    pub changed_condition_inputs: StateDependencies,
    /// The steps in which a deliberately injected bug changed a node's behavior.
    pub bug_trigger_steps: Vec<At>,
    pub lease_status: LeaseStatus,
    /// The membership last reported as committed since the latest admin request.
    pub committed_membership: Option<Membership>,
    pub lost_state: LostState,
}

impl Environment {
    pub(crate) fn new() -> Self {
        Self {
            now: 0,
            step_count: 0,
            queue: EventQueue::default(),
            network: Network::default(),
            connections: Connections::default(),
            slowdowns: Slowdowns::default(),
            client_routes: Vec::new(),
            capacity: Capacity::default(),
            spare_writes: Vec::new(),
            interceptor: Interceptor::default(),
            was_clock_read: AtomicBool::new(false),
            processes: Vec::new(),
            state_machines: StateMachines::default(),
            observations: Vec::new(),
            messages: Slab::default(),
            requests: Slab::default(),
            responses: Slab::default(),
            clients: Clients::default(),
            keys: KeyGenerator::new(0),
            timing: Timing::DEFAULT,
            sync_latency: Distribution::constant(0),
            mean_latency_cache: OnceLock::new(),
            crash_mode: CrashMode::Some,
            is_memory_the_disk: false,
            copied_entries: Vec::new(),
            has_partial_writes: false,
            checks: Checks::new(),
            checks_enabled: true,
            trace: Trace::default(),
            trace_contents: TraceAttachments::default(),
            node_log: None,
            breakpoint: (0, drop),
            digest: Digest::default(),
            counters: RunCounters::default(),
            action_reports: ActionReports::default(),
            metrics: RunMetrics::default(),
            stored_entry_count: 0,
            action_log: None,
            changed_condition_inputs: StateDependencies::ALL,
            bug_trigger_steps: Vec::new(),
            lease_status: LeaseStatus::Off,
            committed_membership: None,
            lost_state: LostState::default(),
        }
    }

    /// Resets the environment for another run, reusing the existing allocations.
    pub(crate) fn reset(&mut self, plan: &Plan) {
        let node_count = usize::from(plan.nodes);
        self.keys = KeyGenerator::new(plan.seed);
        (self.now, self.step_count) = (0, 0);
        self.bug_trigger_steps.clear();
        (self.node_log, self.breakpoint.0) = (None, 0);
        (self.lease_status, self.committed_membership) = (LeaseStatus::Off, None);
        self.lost_state = LostState::default();
        self.queue.reset();
        self.network.reset(node_count, &plan.network, &mut self.keys);
        self.connections.reset(node_count, plan.network.is_ordered());
        self.interceptor.reset();
        self.slowdowns.end(|_| true);
        self.processes.truncate(node_count);
        for node_index in 0..node_count {
            let id = NodeId(node_index as u8);
            match self.processes.get_mut(node_index) {
                Some(process) => process.reset(id, &mut self.keys),
                None => self.processes.push(Process::new(id, &mut self.keys)),
            }
            let clock_rng_key = self.keys.key(KeyPurpose::Clock, u64::from(id.0));
            self.processes[node_index].clock = Clock::new(&plan.clock, clock_rng_key);
        }
        self.capacity.reset(plan);
        if self.capacity.is_limited {
            self.update_rates();
        }
        self.state_machines.reset(node_count);
        self.observations.clear();
        self.observations.resize(node_count, Observation::default());
        self.messages.reset();
        // Message slots are reused across runs. Clear the entry counts left by the previous run, so that
        // `create_envelope` does not subtract them from `stored_entry_count`.
        self.messages.iter_mut().for_each(|envelope| envelope.info.entries = 0);
        self.requests.reset();
        self.responses.reset();
        self.clients.reset(&plan.clients, plan.client_retries, plan.nodes, &mut self.keys);
        self.clients.attach(&plan.geography.clients);
        self.client_routes = plan_routes(&plan.geography, plan.nodes);
        self.timing = plan.timing;
        self.sync_latency = plan.disk.sync.clone();
        self.mean_latency_cache.take();
        self.crash_mode = plan.disk.crash_leaves;
        self.is_memory_the_disk = false;
        self.has_partial_writes = plan.disk.partial_writes;
        self.checks.reset(u32::from(plan.nodes));
        self.checks.set_timing(plan.timing.election_timeout_min, plan.timing.heartbeat);
        self.configure_read_checks(plan);
        if let Some(initial_members) = plan.initial_members() {
            self.checks.set_initial_members(initial_members);
            self.clients.enable_round_robin_retries();
        }
        self.digest = Digest::default();
        self.counters = RunCounters::default();
        (self.stored_entry_count, self.changed_condition_inputs) = (0, StateDependencies::ALL);
        self.metrics.reset(plan);
    }

    /// The number of entries in all logs and stored messages, without those that snapshots have replaced.
    pub(crate) fn uncompacted_entry_count(&self) -> u64 {
        let compacted_counts = iter::zip(&self.processes, &self.observations)
            .map(|(process, observation)| process.disk.snapshot().last_index.min(observation.last_index));
        compacted_counts.fold(self.stored_entry_count, u64::saturating_sub)
    }

    /// Ends the measures, at the end of `run_for` or of a run that did not get there.
    pub(crate) fn stop_measuring(&mut self, admin_requests: &AdminRequestLog) {
        self.metrics.stop(self.now, &self.network, admin_requests);
    }

    /// The current time, and the current step of `node`.
    #[inline]
    pub(crate) fn current_step_of(&self, node: NodeId) -> At {
        At { time: self.now, step: self.processes[node.slot()].current_step, node }
    }

    /// Schedules an event `delay` nanoseconds from now.
    #[inline(always)]
    pub(crate) fn schedule(&mut self, delay: Nanos, event: ScheduledEvent) {
        self.queue.push(self.now.saturating_add(delay), event.pack());
    }

    /// The mean time for a request, an fsync and the reply, over the slowest link.
    pub(crate) fn mean_round_trip(&self) -> Nanos {
        let (latency, sync_latency) = self.mean_latencies();
        latency.saturating_mul(2).saturating_add(sync_latency)
    }

    /// Makes each link that can take longer than `max` take between half of it and `max`.
    pub(crate) fn cap_latencies(&mut self, max: Nanos) {
        for latency in self.network.latencies_mut().filter(|latency| Distribution::max(latency) > max) {
            *latency = Distribution::uniform(max / 2, max);
        }
        self.mean_latency_cache.take();
    }

    /// Makes each fsync take between half of `max` and `max`.
    pub(crate) fn cap_sync_latency(&mut self, max: Nanos) {
        self.sync_latency = Distribution::uniform(max / 2, max);
        self.mean_latency_cache.take();
    }

    /// How long a sync takes on average.
    pub(crate) fn mean_sync_latency(&self) -> Nanos {
        self.mean_latencies().1
    }

    fn mean_latencies(&self) -> (Nanos, Nanos) {
        let slowest_link_latency =
            || self.network.link_plans().map(|plan| plan.latency.estimated_mean()).max().unwrap_or(0);
        *self.mean_latency_cache.get_or_init(|| (slowest_link_latency(), self.sync_latency.estimated_mean()))
    }

    /// Adds a record about a node to the trace.
    #[inline(always)]
    pub(crate) fn trace_node_event(&mut self, node: NodeId, kind: RecordKind, detail: RecordDetail) {
        self.trace.record(self.current_step_of(node), kind, detail);
    }

    /// Adds a record about the whole cluster to the trace.
    pub(crate) fn trace_cluster_event(&mut self, kind: RecordKind, first_operand: u64, second_operand: u64) {
        let at = At { time: self.now, step: self.step_count, node: NodeId(0) };
        self.trace.record(
            at,
            kind,
            RecordDetail { a: first_operand, b: second_operand, ..RecordDetail::default() },
        );
    }

    /// Counts that the run has reached a noteworthy situation, such as a commit during a partition.
    pub(crate) fn count_coverage_marker(&mut self, marker: Marker) {
        self.checks.markers_mut().add(marker);
    }

    /// Executes an effect that was deferred until an fsync finished. If the effect sends a message,
    /// returns the slots in which the caller must store the payload.
    pub(crate) fn execute_effect(&mut self, node: NodeId, effect: DeferredEffect) -> Option<SentSlots> {
        match effect {
            DeferredEffect::Write(pending_write) => {
                let (hard_state, suffix) = &*pending_write;
                let suffix = suffix.as_ref().map(|(first_index, entries)| (*first_index, entries.as_slice()));
                self.write(node, *hard_state, suffix);
                self.spare_writes.push(pending_write);
            }
            DeferredEffect::CaptureState(state_handle, blocks) => {
                self.capture_state(node, state_handle, blocks)
            }
            DeferredEffect::SetPayloadSize(bytes) => {
                self.capacity.hosts[node.slot()].next_payload_bytes = Some(bytes)
            }
            DeferredEffect::WriteSnapshot(pending_write) => {
                let (snapshot, (hard_state, suffix)) = *pending_write;
                let suffix = suffix.as_ref().map(|(first_index, entries)| (*first_index, entries.as_slice()));
                self.write_snapshot(node, hard_state, snapshot, suffix);
            }
            DeferredEffect::RestoreSnapshot(snapshot) => self.restore_snapshot(node, snapshot),
            DeferredEffect::Sync => self.sync(node, None),
            DeferredEffect::SyncAsync(sync_token) => self.sync(node, Some(sync_token)),
            DeferredEffect::Send(message_slot) => {
                let Envelope { info, from, to, .. } = self.messages[message_slot];
                return self.send(from, to, &info, Some(message_slot));
            }
            DeferredEffect::SetElectionTimer => self.request_election_timer(node),
            DeferredEffect::SetTimer(timer, delay) => self.set_timer(node, timer, delay),
            DeferredEffect::CancelTimer(timer) => self.cancel_timer(node, timer),
            DeferredEffect::StageMetadata(update) => self.stage_metadata(node, *update),
            DeferredEffect::Apply(index, command) => self.apply(node, iter::once((index, command))),
            DeferredEffect::ApplyWithoutDedup(index, command) => {
                self.apply_without_dedup(node, index, command)
            }
            DeferredEffect::AnswerRead(command) => self.answer_read(node, command),
            DeferredEffect::Halt => self.halt(node),
            DeferredEffect::Reply(command, index) => self.reply(node, command, index),
            DeferredEffect::RejectRequest(command, reason) => self.reject_request(node, command, reason.hint),
            DeferredEffect::ReportTransfer(to, outcome, reported_outcome) => {
                self.record_transfer_result(node, to, outcome, reported_outcome)
            }
            DeferredEffect::ReportMembership(members) => self.record_membership_result(node, members),
        }
        None
    }

    /// Attaches a message's commit index to the latest trace record.
    #[cold]
    pub(crate) fn trace_message_commit_index(&mut self, info: &MessageInfo) {
        let record_index = self.trace.records().len().saturating_sub(1);
        self.trace_contents.add(RecordContent {
            record: record_index,
            commit_index: info.commit_index,
            ..RecordContent::default()
        });
    }

    /// Stops the process of `node`. Any later effects of the node's current step are discarded.
    pub(crate) fn halt(&mut self, node: NodeId) {
        self.processes[node.slot()].is_halting = true;
        self.trace_node_event(node, RecordKind::Halted, RecordDetail::default());
        self.check_halt(node);
    }

    /// Sets a timer of `node`, which fires after `delay` nanoseconds of the node's own clock.
    #[inline]
    pub(crate) fn set_timer(&mut self, node: NodeId, timer: TimerId, delay: Nanos) {
        let process = &mut self.processes[node.slot()];
        let (deadline, step) =
            (self.now.saturating_add(process.clock.to_virtual_duration(delay)), process.current_step);
        // An event is queued only if none is already queued for this deadline or an earlier one.
        if process.timer_state_mut(timer).set(deadline, step) {
            self.queue.push(deadline, ScheduledEvent::Timer(node, timer).pack());
        }
    }

    /// Requests that the election timer of `node` be reset at the end of the node's current step.
    pub(crate) fn request_election_timer(&mut self, node: NodeId) {
        self.processes[node.slot()].election_timer_requested = true;
    }

    pub(crate) fn cancel_timer(&mut self, node: NodeId, timer: TimerId) {
        if timer == TimerId::ELECTION {
            self.before_election_timer_change(node);
            // Otherwise an earlier request in this step would arm the timer again when the step ends.
            self.processes[node.slot()].election_timer_requested = false;
        }
        self.processes[node.slot()].timer_state_mut(timer).cancel();
    }

    /// Applies `commands` to the state machine of `node`, each at its log index. Uses a fast path for
    /// the usual case that another node has already applied the same commands.
    pub(crate) fn apply(&mut self, node: NodeId, commands: impl Iterator<Item = (Index, Option<Command>)>) {
        let at = self.current_step_of(node);
        let Self { state_machines, checks, digest, trace, changed_condition_inputs, .. } = self;
        let mut commands = commands.peekable();
        let reapplied_range =
            state_machines.apply_shared_prefix(node, &mut commands, checks, |index, command, hash| {
                digest.add_words(index << 8 | u64::from(node.0), hash);
                trace.record(at, RecordKind::Applied, command_trace_detail(command, index));
            });
        let mut entry_count = 0;
        if let Some(indexes) = reapplied_range {
            entry_count = indexes.size_hint().0 as u64;
            *changed_condition_inputs |= StateDependencies::TERMS_AND_LOGS;
            checks.on_reapply(at, indexes);
        }
        for (index, command) in commands {
            let outcome = self.state_machines.apply(node, index, command, &self.checks);
            self.record_applied(node, index, command, outcome);
            entry_count += 1;
        }
        if self.capacity.is_limited {
            self.charge_applies(node, entry_count);
        }
    }

    /// Records that a deliberately injected bug changed what `node` does in its current step.
    #[cold]
    pub(crate) fn mark_bug_triggered(&mut self, node: NodeId) {
        let at = self.current_step_of(node);
        // List each step only once, even if the bug triggers several times in the step.
        if self.bug_trigger_steps.last() != Some(&at) {
            self.bug_trigger_steps.push(at);
        }
    }

    pub(crate) fn apply_without_dedup(&mut self, node: NodeId, index: Index, command: Command) {
        let Some(operation) = self.checks.operation(command) else {
            // No client issued this command, so there is no deduplication to skip.
            return self.apply(node, iter::once((index, Some(command))));
        };
        // Skipping deduplication changes behavior only if the command was already applied.
        if self.state_machines.has_applied(node, command, &self.checks) {
            self.mark_bug_triggered(node);
        }
        let outcome =
            self.state_machines.apply_without_dedup(node, index, (command, operation), &self.checks);
        self.record_applied(node, index, Some(command), outcome);
        if self.capacity.is_limited {
            self.charge_applies(node, 1);
        }
    }

    #[inline(always)]
    fn record_applied(
        &mut self,
        node: NodeId,
        index: Index,
        command: Option<Command>,
        outcome: ApplyOutcome,
    ) {
        let at = self.current_step_of(node);
        let ApplyOutcome { result, state_hash: hash } = outcome;
        self.changed_condition_inputs |= StateDependencies::TERMS_AND_LOGS;
        // Count each index as a commit only once, when the first node applies the index.
        if index > self.counters.max_applied_index {
            (self.counters.max_applied_index, self.counters.last_commit_at) = (index, self.now);
            if let Some(command) = command {
                self.counters.commits += 1;
                self.clients.record_commit(command);
            }
            if self.checks_enabled {
                self.checks.on_first_apply(at, index);
            }
            if self.network.is_partitioned() || self.interceptor.has_cut() {
                self.count_coverage_marker(Marker::CommitInPartition);
            }
        }
        if self.checks_enabled {
            self.checks.on_apply(at, index, command, result, hash);
        }
        self.digest.add_words(index << 8 | u64::from(node.0), hash);
        self.trace.record(at, RecordKind::Applied, command_trace_detail(command, index));
    }
}

/// Encodes a command as a trace record's `RecordDetail`: `a` is the client ID plus 1, `b` is the serial
/// number, and `term` holds the log index.
#[inline]
pub(crate) fn command_trace_detail(command: Option<Command>, index: Index) -> RecordDetail {
    let (client_id_plus_one, serial) =
        command.map_or((0, 0), |command| (u64::from(command.client()) + 1, command.serial()));
    RecordDetail { term: index, a: client_id_plus_one, b: serial, ..RecordDetail::default() }
}
