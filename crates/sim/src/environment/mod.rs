//! Everything around the replicas: time, event queue, network, processes, clients, checks and trace.
//!
//! Replicas change it only through their effects. It is independent of the system under test,
//! because it reads only the `MessageInfo` of a message.

pub(crate) mod client_messages;
pub(crate) mod connection;
pub(crate) mod node_messages;
pub(crate) mod step;
pub(crate) mod storage;

use crate::clients::{Clients, Request, Response};
use crate::contract_types::{Leases, TimerId};
use crate::environment::connection::Connections;
use crate::environment::node_messages::{Envelope, MAX_MESSAGE_SLOTS};
use crate::net::intercept::Interceptor;
use crate::net::network::Network;
use crate::net::payloads::SentSlots;
use crate::node::clock::Clock;
use crate::node::process::{DeferredEffect, Process};
use crate::node::states::{ApplyOutcome, StateMachines};
use crate::queue::EventQueue;
use crate::queue::event::ScheduledEvent;
use crate::queue::slab::Slab;
use crate::record::actions::ActionLog;
use crate::record::admin_requests::AdminCounts;
use crate::record::contents::{Content, Contents};
use crate::record::digest::Digest;
use crate::record::gauges::Gauges;
use crate::record::trace::{Detail, NodeLog, RecordKind, Trace};
use std::iter;
use std::sync::OnceLock;
use std::sync::atomic::AtomicBool;
use whitewater_check::checks::Checks;
use whitewater_check::markers::Marker;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{MessageInfo, Observation};
use whitewater_check::types::{At, Command, Index, Nanos, NodeId};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::draws::{Keys, Purpose};
use whitewater_scenario::family::Family;
use whitewater_scenario::plan::{CrashMode, Plan, Timing};
use whitewater_scenario::predicate::Aspects;

/// The maximum number of entries in all logs and messages before a run is aborted: half a gigabyte
/// at 32 bytes per entry.
pub(crate) const MAX_ENTRIES: u64 = 1 << 24;

/// A response in flight to a client.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ResponseInFlight {
    pub command: Command,
    pub from: NodeId,
    pub response: Response,
}

/// What a run counts besides markers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RunCounters {
    /// Events taken from the queue.
    pub events: u64,
    /// Scenario actions executed.
    pub actions: u32,
    /// Actions that injected a fault.
    pub faults: u32,
    pub faults_by_kind: [u32; Family::COUNT],
    /// Client commands that at least one node has applied.
    pub commits: u64,
    /// The highest index that any node has applied.
    pub max_applied: Index,
    /// When that index was first applied.
    pub last_commit_at: Nanos,
    /// When the first leader was elected.
    pub first_election_at: Option<Nanos>,
    /// When the last leader was elected.
    pub last_election_at: Nanos,
    /// The longest log with which a leader was elected.
    pub longest_inherited_log: Index,
    /// Counts of admin requests and their outcomes.
    pub admin_counts: AdminCounts,
}

/// The state of a run, except for the replicas and the contents of messages.
pub(crate) struct Environment {
    pub now: Nanos,
    pub steps: u32,
    pub queue: EventQueue,
    pub network: Network,
    pub connections: Connections,
    pub interceptor: Interceptor,
    /// Set when a node reads its clock, for `explore`. Atomic because a node reads it through `&self`.
    pub clock_read: AtomicBool,
    pub processes: Vec<Process>,
    pub states: StateMachines,
    /// The latest observation of each node; the default value for a node that is down.
    pub observations: Vec<Observation>,
    pub messages: Slab<Envelope, MAX_MESSAGE_SLOTS>,
    pub requests: Slab<Option<Request>>,
    pub responses: Slab<Option<ResponseInFlight>>,
    pub clients: Clients,
    pub keys: Keys,
    pub timing: Timing,
    pub sync_latency: Distribution,
    /// The mean latency of the slowest link and of a sync. Cached, as each takes 1,024 samples.
    mean_latency_cache: OnceLock<(Nanos, Nanos)>,
    pub crash_survival: CrashMode,
    pub checks: Checks,
    pub checks_enabled: bool,
    pub trace: Trace,
    /// The full contents behind trace records, kept only if an observer requests them.
    pub contents: Contents,
    /// The nodes' log output, kept only if an observer requests it.
    pub log: Option<Box<NodeLog>>,
    /// A step, and the function to call before it. Steps start at 1, so 0 never matches.
    pub breakpoint: (u32, fn(At)),
    pub digest: Digest,
    pub counters: RunCounters,
    pub gauges: Gauges,
    /// How many entries all logs and message slots hold.
    pub stored_entries: u64,
    /// The run recorded as scenario actions, if the settings enable that.
    pub action_log: Option<Box<ActionLog>>,
    /// Which inputs of predicates have changed since the predicates were last evaluated.
    pub changed_aspects: Aspects,
    /// The steps in which a planted bug changed a node's behavior.
    pub bug_steps: Vec<At>,
    pub leases: Leases,
    /// The membership last reported as committed since the latest admin request.
    pub committed_membership: Option<Membership>,
}

impl Environment {
    pub(crate) fn new() -> Self {
        Self {
            now: 0,
            steps: 0,
            queue: EventQueue::default(),
            network: Network::default(),
            connections: Connections::default(),
            interceptor: Interceptor::default(),
            clock_read: AtomicBool::new(false),
            processes: Vec::new(),
            states: StateMachines::default(),
            observations: Vec::new(),
            messages: Slab::default(),
            requests: Slab::default(),
            responses: Slab::default(),
            clients: Clients::default(),
            keys: Keys::new(0),
            timing: Timing { election_timeout_min: 0, election_timeout_max: 0, heartbeat: 0 },
            sync_latency: Distribution::constant(0),
            mean_latency_cache: OnceLock::new(),
            crash_survival: CrashMode::Some,
            checks: Checks::new(),
            checks_enabled: true,
            trace: Trace::default(),
            contents: Contents::default(),
            log: None,
            breakpoint: (0, drop),
            digest: Digest::default(),
            counters: RunCounters::default(),
            gauges: Gauges::default(),
            stored_entries: 0,
            action_log: None,
            changed_aspects: Aspects::ALL,
            bug_steps: Vec::new(),
            leases: Leases::Off,
            committed_membership: None,
        }
    }

    /// Prepares the environment for another run. Keeps its memory.
    pub(crate) fn reset(&mut self, plan: &Plan) {
        let nodes = usize::from(plan.nodes);
        self.keys = Keys::new(plan.seed);
        (self.now, self.steps) = (0, 0);
        self.bug_steps.clear();
        (self.log, self.breakpoint.0) = (None, 0);
        (self.leases, self.committed_membership) = (Leases::Off, None);
        self.queue.reset();
        self.network.reset(nodes, &plan.network, &self.keys);
        self.connections.reset(nodes, plan.network.is_ordered());
        self.interceptor.reset();
        self.processes.truncate(nodes);
        for node in 0..nodes {
            let id = NodeId(node as u8);
            match self.processes.get_mut(node) {
                Some(process) => process.reset(id, &self.keys),
                None => self.processes.push(Process::new(id, &self.keys)),
            }
            let clock_key = self.keys.key(Purpose::Clock, u64::from(id.0));
            self.processes[node].clock = Clock::new(&plan.clock, clock_key);
        }
        self.states.reset(nodes);
        self.observations.clear();
        self.observations.resize(nodes, Observation::default());
        self.messages.reset();
        // Slots are reused across runs. Their old entry counts must not be subtracted from this run's
        // `stored_entries`.
        self.messages.iter_mut().for_each(|envelope| envelope.info.entries = 0);
        self.requests.reset();
        self.responses.reset();
        self.clients.reset(&plan.clients, plan.nodes, &self.keys);
        self.timing = plan.timing;
        self.sync_latency = plan.disk.sync.clone();
        self.mean_latency_cache.take();
        self.crash_survival = plan.disk.crash_leaves;
        self.checks.reset(u32::from(plan.nodes));
        self.declare_read_modes(plan);
        if let Some(initial_members) = plan.initial_members() {
            self.checks.set_initial_members(initial_members);
            self.clients.enable_round_robin();
        }
        self.digest = Digest::default();
        self.counters = RunCounters::default();
        (self.stored_entries, self.changed_aspects) = (0, Aspects::ALL);
        self.gauges.reset(plan.timing.election_timeout_min);
    }

    /// The current time, and the current step of `node`.
    pub(crate) fn at(&self, node: NodeId) -> At {
        At { time: self.now, step: self.processes[node.slot()].step, node }
    }

    /// Schedules an event `delay` nanoseconds from now.
    #[inline(always)]
    pub(crate) fn schedule(&mut self, delay: Nanos, event: ScheduledEvent) {
        self.queue.push(self.now.saturating_add(delay), event.pack());
    }

    /// How long a message, a sync and the answer take on the slowest link, on average.
    pub(crate) fn mean_round_trip(&self) -> Nanos {
        let (latency, sync) = self.mean_latencies();
        latency.saturating_mul(2).saturating_add(sync)
    }

    /// How long a sync takes on average.
    pub(crate) fn mean_sync(&self) -> Nanos {
        self.mean_latencies().1
    }

    fn mean_latencies(&self) -> (Nanos, Nanos) {
        let latency = || self.network.plans().map(|plan| mean(&plan.latency)).max().unwrap_or(0);
        *self.mean_latency_cache.get_or_init(|| (latency(), mean(&self.sync_latency)))
    }

    /// Adds a record about a node to the trace.
    #[inline(always)]
    pub(crate) fn record(&mut self, node: NodeId, kind: RecordKind, detail: Detail) {
        self.trace.record(self.at(node), kind, detail);
    }

    /// Adds a record about the whole cluster to the trace.
    pub(crate) fn record_cluster(&mut self, kind: RecordKind, a: u64, b: u64) {
        let at = At { time: self.now, step: self.steps, node: NodeId(0) };
        self.trace.record(at, kind, Detail { a, b, ..Detail::default() });
    }

    /// Counts a marker.
    pub(crate) fn mark(&mut self, marker: Marker) {
        self.checks.markers_mut().add(marker);
    }

    /// Executes an effect that was deferred until a sync finished. Returns the slots of the message
    /// that it sent, if any.
    pub(crate) fn execute_effect(&mut self, node: NodeId, effect: DeferredEffect) -> Option<SentSlots> {
        match effect {
            DeferredEffect::Write(write) => {
                let (hard_state, suffix) = *write;
                let suffix = suffix.as_ref().map(|(from, entries)| (*from, entries.as_slice()));
                self.write(node, hard_state, suffix);
            }
            DeferredEffect::Capture(handle) => self.capture(node, handle),
            DeferredEffect::WriteSnapshot(write) => {
                let (snapshot, (hard_state, suffix)) = *write;
                let suffix = suffix.as_ref().map(|(from, entries)| (*from, entries.as_slice()));
                self.write_snapshot(node, hard_state, snapshot, suffix);
            }
            DeferredEffect::Restore(snapshot) => self.restore(node, snapshot),
            DeferredEffect::Sync => self.sync(node, None),
            DeferredEffect::SyncAsync(token) => self.sync(node, Some(token)),
            DeferredEffect::Send(slot) => {
                let Envelope { info, from, to, .. } = self.messages[slot];
                return self.send(from, to, &info, Some(slot));
            }
            DeferredEffect::ElectionTimer => self.request_election_timer(node),
            DeferredEffect::Timer(timer, delay) => self.set_timer(node, timer, delay),
            DeferredEffect::Cancel(timer) => self.cancel_timer(node, timer),
            DeferredEffect::Stage(update) => self.stage(node, *update),
            DeferredEffect::Apply(index, command) => self.apply(node, iter::once((index, command))),
            DeferredEffect::ApplyAlways(index, command) => self.apply_always(node, index, command),
            DeferredEffect::Answer(command) => self.answer_read(node, command),
            DeferredEffect::Halt => self.halt(node),
            DeferredEffect::Reply(command, index) => self.reply(node, command, index),
            DeferredEffect::Refuse(command, reason) => self.refuse(node, command, reason.hint),
            DeferredEffect::Transferred(to, outcome, claim) => {
                self.record_transfer_result(node, to, outcome, claim)
            }
            DeferredEffect::Changed(members) => self.record_change_result(node, members),
        }
        None
    }

    /// Attaches a message's commit index to the latest trace record.
    #[cold]
    pub(crate) fn record_message_content(&mut self, info: &MessageInfo) {
        let record = self.trace.records().len().saturating_sub(1);
        self.contents.add(Content { record, commit_index: info.commit_index, ..Content::default() });
    }

    /// Stops the process of `node`. Its step ends with this effect.
    pub(crate) fn halt(&mut self, node: NodeId) {
        self.processes[node.slot()].halting = true;
        self.record(node, RecordKind::Halted, Detail::default());
    }

    /// Sets a timer of `node`, which fires after `delay` nanoseconds of the node's own clock.
    #[inline]
    pub(crate) fn set_timer(&mut self, node: NodeId, timer: TimerId, delay: Nanos) {
        let process = &mut self.processes[node.slot()];
        let (deadline, step) =
            (self.now.saturating_add(process.clock.to_virtual_duration(delay)), process.step);
        // An event is queued only if none is already queued for this deadline or an earlier one.
        if process.timer(timer).set(deadline, step) {
            self.queue.push(deadline, ScheduledEvent::Timer(node, timer).pack());
        }
    }

    /// Notes that the election timer of `node` must be set at the end of its step.
    pub(crate) fn request_election_timer(&mut self, node: NodeId) {
        self.processes[node.slot()].election_timer_requested = true;
    }

    pub(crate) fn cancel_timer(&mut self, node: NodeId, timer: TimerId) {
        let process = &mut self.processes[node.slot()];
        process.timer(timer).cancel();
        if timer == TimerId::ELECTION {
            // Otherwise an earlier request in this step would arm the timer again when the step ends.
            process.election_timer_requested = false;
        }
    }

    /// Applies commands on `node`, each at its index. There is a fast path for the usual case that
    /// another node has already applied them.
    pub(crate) fn apply(&mut self, node: NodeId, commands: impl Iterator<Item = (Index, Option<Command>)>) {
        let at = self.at(node);
        let Self { states, checks, digest, trace, changed_aspects, .. } = self;
        let mut commands = commands.peekable();
        let reapplied = states.apply_canonical(node, &mut commands, checks, |index, command, hash| {
            digest.absorb(index << 8 | u64::from(node.0), hash);
            trace.record(at, RecordKind::Applied, command_detail(command, index));
        });
        if let Some(indexes) = reapplied {
            *changed_aspects |= Aspects::NUMBERS;
            checks.applied_again(at, indexes);
        }
        for (index, command) in commands {
            let outcome = self.states.apply(node, index, command, &self.checks);
            self.record_applied(node, index, command, outcome);
        }
    }

    /// Records that a planted bug changed the behavior of the node's current step.
    #[cold]
    pub(crate) fn mark_bug_triggered(&mut self, node: NodeId) {
        let at = self.at(node);
        // A step is listed once, however often the bug triggers in it.
        if self.bug_steps.last() != Some(&at) {
            self.bug_steps.push(at);
        }
    }

    pub(crate) fn apply_always(&mut self, node: NodeId, index: Index, command: Command) {
        let Some(operation) = self.checks.operation(command) else {
            // No client issued this command, so there is no deduplication to skip.
            return self.apply(node, iter::once((index, Some(command))));
        };
        // Skipping deduplication changes behavior only if the command was already applied.
        if self.states.has_applied(node, command, &self.checks) {
            self.mark_bug_triggered(node);
        }
        let outcome = self.states.apply_always(node, index, (command, operation), &self.checks);
        self.record_applied(node, index, Some(command), outcome);
    }

    #[inline(always)]
    fn record_applied(
        &mut self,
        node: NodeId,
        index: Index,
        command: Option<Command>,
        outcome: ApplyOutcome,
    ) {
        let at = self.at(node);
        let ApplyOutcome { result, hash } = outcome;
        self.changed_aspects |= Aspects::NUMBERS;
        // Only the first node to apply an index counts it as a commit.
        if index > self.counters.max_applied {
            (self.counters.max_applied, self.counters.last_commit_at) = (index, self.now);
            self.counters.commits += u64::from(command.is_some());
            if self.checks_enabled {
                self.checks.on_first_apply(at, index);
            }
            if self.network.is_partitioned() {
                self.mark(Marker::CommitInPartition);
            }
        }
        if self.checks_enabled {
            self.checks.applied(at, index, command, result, hash);
        }
        self.digest.absorb(index << 8 | u64::from(node.0), hash);
        self.trace.record(at, RecordKind::Applied, command_detail(command, index));
    }
}

/// Estimates the mean of a distribution from 1,024 evenly spaced draws.
fn mean(distribution: &Distribution) -> Nanos {
    let draws = (0..1024_u32).map(|i| (i << 22) + (1 << 21));
    // Divide before adding, so that the sum of long latencies does not overflow.
    draws.map(|bits| distribution.sample(bits) / 1024).fold(0, Nanos::saturating_add)
}

/// Encodes a command for the trace: `a` is the client, counted from 1, `b` the serial number, and
/// `term` the log index.
pub(crate) fn command_detail(command: Option<Command>, index: Index) -> Detail {
    let (a, b) = command.map_or((0, 0), |command| (u64::from(command.client()) + 1, command.serial()));
    Detail { term: index, a, b, ..Detail::default() }
}
