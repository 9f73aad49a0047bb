//! Everything around the replicas: time, event queue, network, processes, clients, checks and trace.
//!
//! Replicas change it only through their effects. It works with every system, because it reads only the brief of a
//! message.

pub(crate) mod client_messages;
pub(crate) mod connection;
pub(crate) mod flight;
pub(crate) mod step;
pub(crate) mod storage;

use crate::clients::{Clients, Request, Says};
use crate::contract_types::{Alarm, Leases};
use crate::environment::connection::Connections;
use crate::environment::flight::{Envelope, MOST_SENT};
use crate::net::intercept::Interceptor;
use crate::net::network::Network;
use crate::net::payloads::Sent;
use crate::node::clock::Clock;
use crate::node::process::{Effect, Process};
use crate::node::states::{Outcome, States};
use crate::queue::EventQueue;
use crate::queue::event::Scheduled;
use crate::queue::slab::Slab;
use crate::record::actions::Story;
use crate::record::admin_requests::Orders;
use crate::record::contents::{Content, Contents};
use crate::record::digest::Digest;
use crate::record::gauges::Gauges;
use crate::record::trace::{Detail, NodeLog, Trace, What};
use std::iter;
use std::sync::OnceLock;
use std::sync::atomic::AtomicBool;
use whitewater_check::checks::Checks;
use whitewater_check::markers::Marker;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{MessageInfo, Observation};
use whitewater_check::types::{At, Command, Index, Nanos, NodeId};
use whitewater_scenario::chance::{Keys, Purpose};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::family::Family;
use whitewater_scenario::plan::{CrashLeaves, Plan, Timing};
use whitewater_scenario::predicate::Aspects;

/// How many entries all logs and messages may hold before a run is given up: half a gigabyte if an entry takes 32
/// bytes.
pub(crate) const MOST_ENTRIES: u64 = 1 << 24;

/// An answer on its way to a client.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Answer {
    /// The command that is answered.
    pub command: Command,
    /// The node that answers.
    pub from: NodeId,
    /// The answer.
    pub says: Says,
}

/// What a run counts besides markers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tally {
    /// Events taken from the queue.
    pub events: u64,
    /// Acts done to the cluster.
    pub acts: u32,
    /// Acts that are faults.
    pub faults: u32,
    /// Faults by kind.
    pub families: [u32; Family::COUNT],
    /// Client commands that at least one node has applied.
    pub commits: u64,
    /// The highest index that any node has applied.
    pub applied: Index,
    /// When that index was first applied.
    pub last_commit: Nanos,
    /// When the first leader was elected.
    pub first_leader: Option<Nanos>,
    /// When the last leader was elected.
    pub last_election: Nanos,
    /// The longest log with which a leader was elected.
    pub inherited: Index,
    /// What administrators asked for.
    pub orders: Orders,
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
    pub states: States,
    /// The last look at each replica, by node; the default for a node that is down.
    pub looks: Vec<Observation>,
    pub messages: Slab<Envelope, MOST_SENT>,
    pub requests: Slab<Option<Request>>,
    pub answers: Slab<Option<Answer>>,
    pub clients: Clients,
    pub keys: Keys,
    pub timing: Timing,
    pub sync_latency: Distribution,
    /// The mean latency of the slowest link and of a sync. Each takes a thousand draws.
    means: OnceLock<(Nanos, Nanos)>,
    pub crash_leaves: CrashLeaves,
    pub checks: Checks,
    /// Whether the checks run.
    pub checked: bool,
    pub trace: Trace,
    /// What the records of the trace are about in full, if a spectator asks for it.
    pub contents: Contents,
    /// The lines that nodes log, if a spectator asks for them.
    pub log: Option<Box<NodeLog>>,
    /// A step, and the function to call before it. Steps start at 1, so 0 never matches.
    pub breakpoint: (u32, fn(At)),
    pub digest: Digest,
    pub tally: Tally,
    pub gauges: Gauges,
    /// How many entries all logs and message slots hold.
    pub entries: u64,
    /// What happens, recorded as acts, if the settings ask for it.
    pub story: Option<Box<Story>>,
    /// What has changed since predicates were last evaluated, of everything that a predicate can read.
    pub news: Aspects,
    /// The steps that a planted mistake has changed.
    pub mistakes: Vec<At>,
    pub leases: Leases,
    /// The members that a node has last reported as committed, since the administrator asked for something new.
    pub changed_to: Option<Membership>,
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
            states: States::default(),
            looks: Vec::new(),
            messages: Slab::default(),
            requests: Slab::default(),
            answers: Slab::default(),
            clients: Clients::default(),
            keys: Keys::new(0),
            timing: Timing { election_timeout_min: 0, election_timeout_max: 0, heartbeat: 0 },
            sync_latency: Distribution::constant(0),
            means: OnceLock::new(),
            crash_leaves: CrashLeaves::Some,
            checks: Checks::new(),
            checked: true,
            trace: Trace::default(),
            contents: Contents::default(),
            log: None,
            breakpoint: (0, drop),
            digest: Digest::default(),
            tally: Tally::default(),
            gauges: Gauges::default(),
            entries: 0,
            story: None,
            news: Aspects::ALL,
            mistakes: Vec::new(),
            leases: Leases::Off,
            changed_to: None,
        }
    }

    /// Prepares the environment for another run. Keeps its memory.
    pub(crate) fn reset(&mut self, plan: &Plan) {
        let nodes = usize::from(plan.nodes);
        self.keys = Keys::new(plan.seed);
        (self.now, self.steps) = (0, 0);
        self.mistakes.clear();
        (self.log, self.breakpoint.0) = (None, 0);
        (self.leases, self.changed_to) = (Leases::Off, None);
        self.queue.reset();
        self.network.reset(nodes, &plan.network, &self.keys);
        self.connections.reset(nodes, plan.network.keeps_order());
        self.interceptor.reset();
        self.processes.truncate(nodes);
        for node in 0..nodes {
            let id = NodeId(node as u8);
            match self.processes.get_mut(node) {
                Some(process) => process.reset(id, &self.keys),
                None => self.processes.push(Process::new(id, &self.keys)),
            }
            let clock = self.keys.key(Purpose::Clock, u64::from(id.0));
            self.processes[node].clock = Clock::new(&plan.clock, clock);
        }
        self.states.reset(nodes);
        self.looks.clear();
        self.looks.resize(nodes, Observation::default());
        self.messages.reset();
        self.messages.iter_mut().for_each(|envelope| envelope.brief.entries = 0);
        self.requests.reset();
        self.answers.reset();
        self.clients.reset(&plan.clients, plan.nodes, &self.keys);
        self.timing = plan.timing;
        self.sync_latency = plan.disk.sync.clone();
        self.means.take();
        self.crash_leaves = plan.disk.crash_leaves;
        self.checks.reset(u32::from(plan.nodes));
        self.declare_read_modes(plan);
        if let Some(founders) = plan.founders() {
            self.checks.begin_with(founders);
            self.clients.ask_in_turn();
        }
        self.digest = Digest::default();
        self.tally = Tally::default();
        (self.entries, self.news) = (0, Aspects::ALL);
        self.gauges.reset(plan.timing.election_timeout_min);
    }

    /// The current time, and the current step of `node`.
    pub(crate) fn at(&self, node: NodeId) -> At {
        At { time: self.now, step: self.processes[node.slot()].step, node }
    }

    /// Schedules an event `delay` nanoseconds from now.
    #[inline(always)]
    pub(crate) fn schedule(&mut self, delay: Nanos, event: Scheduled) {
        self.queue.push(self.now.saturating_add(delay), event.word());
    }

    /// How long a message, a sync and the answer take on the slowest link, on average.
    pub(crate) fn mean_round_trip(&self) -> Nanos {
        let (latency, sync) = self.means();
        latency.saturating_mul(2).saturating_add(sync)
    }

    /// How long a sync takes on average.
    pub(crate) fn mean_sync(&self) -> Nanos {
        self.means().1
    }

    fn means(&self) -> (Nanos, Nanos) {
        let latency = || self.network.plans().map(|plan| mean(&plan.latency)).max().unwrap_or(0);
        *self.means.get_or_init(|| (latency(), mean(&self.sync_latency)))
    }

    /// Adds a record about a node to the trace.
    #[inline(always)]
    pub(crate) fn note(&mut self, node: NodeId, what: What, detail: Detail) {
        self.trace.note(self.at(node), what, detail);
    }

    /// Adds a record about the whole cluster to the trace.
    pub(crate) fn note_cluster(&mut self, what: What, a: u64, b: u64) {
        let at = At { time: self.now, step: self.steps, node: NodeId(0) };
        self.trace.note(at, what, Detail { a, b, ..Detail::default() });
    }

    /// Counts a marker.
    pub(crate) fn mark(&mut self, marker: Marker) {
        self.checks.markers_mut().add(marker);
    }

    /// Carries out an effect of `node` that has waited for a sync. Returns the slots of the message that it sent, if
    /// any.
    pub(crate) fn carry_out(&mut self, node: NodeId, effect: Effect) -> Option<Sent> {
        match effect {
            Effect::Write(write) => {
                let (hard_state, suffix) = *write;
                let suffix = suffix.as_ref().map(|(from, entries)| (*from, entries.as_slice()));
                self.write(node, hard_state, suffix);
            }
            Effect::Capture(name) => self.capture(node, name),
            Effect::WriteSnapshot(write) => {
                let (snapshot, (hard_state, suffix)) = *write;
                let suffix = suffix.as_ref().map(|(from, entries)| (*from, entries.as_slice()));
                self.write_snapshot(node, hard_state, snapshot, suffix);
            }
            Effect::Restore(snapshot) => self.restore(node, snapshot),
            Effect::Sync => self.sync(node, None),
            Effect::SyncAsync(token) => self.sync(node, Some(token)),
            Effect::Send(slot) => {
                let Envelope { brief, from, to, .. } = self.messages[slot];
                return self.send(from, to, &brief, Some(slot));
            }
            Effect::ElectionTimer => self.want_election_timer(node),
            Effect::Timer(timer, delay) => self.set_timer(node, timer, delay),
            Effect::Cancel(timer) => self.cancel_timer(node, timer),
            Effect::Stage(update) => self.stage(node, *update),
            Effect::Apply(index, command) => self.apply(node, iter::once((index, command))),
            Effect::ApplyAlways(index, command) => self.apply_always(node, index, command),
            Effect::Answer(command) => self.answer(node, command),
            Effect::Halt => self.halt(node),
            Effect::Reply(command, index) => self.reply(node, command, index),
            Effect::Refuse(command, reason) => self.refuse(node, command, reason.hint),
            Effect::Transferred(to, outcome, claim) => self.transferred(node, to, outcome, claim),
            Effect::Changed(members) => self.changed(node, members),
        }
        None
    }

    /// Keeps what the message tells that the last record of the trace is about.
    #[cold]
    pub(crate) fn keep_message(&mut self, brief: &MessageInfo) {
        let record = self.trace.records().len().saturating_sub(1);
        self.contents.add(Content { record, commit_index: brief.commit_index, ..Content::default() });
    }

    /// Stops the process of `node`. Its step ends with this effect.
    pub(crate) fn halt(&mut self, node: NodeId) {
        self.processes[node.slot()].halts = true;
        self.note(node, What::Halted, Detail::default());
    }

    /// Sets a timer of `node`, which fires after `delay` nanoseconds of the node's own clock.
    #[inline]
    pub(crate) fn set_timer(&mut self, node: NodeId, timer: Alarm, delay: Nanos) {
        let process = &mut self.processes[node.slot()];
        let (deadline, step) = (self.now.saturating_add(process.clock.takes(delay)), process.step);
        if process.timer(timer).set(deadline, step) {
            self.queue.push(deadline, Scheduled::Timer(node, timer).word());
        }
    }

    /// Notes that the election timer of `node` must be set at the end of its step.
    pub(crate) fn want_election_timer(&mut self, node: NodeId) {
        self.processes[node.slot()].wants_election_timer = true;
    }

    pub(crate) fn cancel_timer(&mut self, node: NodeId, timer: Alarm) {
        let process = &mut self.processes[node.slot()];
        process.timer(timer).cancel();
        if timer == Alarm::ELECTION {
            process.wants_election_timer = false;
        }
    }

    /// Lets a node apply these commands, each at its index. Another node has usually applied them before, which makes
    /// this fast.
    pub(crate) fn apply(&mut self, node: NodeId, commands: impl Iterator<Item = (Index, Option<Command>)>) {
        let at = self.at(node);
        let Self { states, checks, digest, trace, news, .. } = self;
        let mut commands = commands.peekable();
        let followed = states.follow(node, &mut commands, checks, |index, command, hash| {
            digest.absorb(index << 8 | u64::from(node.0), hash);
            trace.note(at, What::Applied, command_detail(command, index));
        });
        if let Some(indexes) = followed {
            *news |= Aspects::NUMBERS;
            checks.applied_again(at, indexes);
        }
        for (index, command) in commands {
            let outcome = self.states.apply(node, index, command, &self.checks);
            self.applied(node, index, command, outcome);
        }
    }

    /// Notes that a planted mistake has changed the current step of a node.
    #[cold]
    pub(crate) fn mistaken(&mut self, node: NodeId) {
        let at = self.at(node);
        if self.mistakes.last() != Some(&at) {
            self.mistakes.push(at);
        }
    }

    pub(crate) fn apply_always(&mut self, node: NodeId, index: Index, command: Command) {
        let Some(operation) = self.checks.operation(command) else {
            return self.apply(node, iter::once((index, Some(command))));
        };
        if self.states.took_effect(node, command, &self.checks) {
            self.mistaken(node);
        }
        let outcome = self.states.apply_always(node, index, (command, operation), &self.checks);
        self.applied(node, index, Some(command), outcome);
    }

    #[inline(always)]
    fn applied(&mut self, node: NodeId, index: Index, command: Option<Command>, outcome: Outcome) {
        let at = self.at(node);
        let Outcome { result, hash } = outcome;
        self.news |= Aspects::NUMBERS;
        if index > self.tally.applied {
            (self.tally.applied, self.tally.last_commit) = (index, self.now);
            self.tally.commits += u64::from(command.is_some());
            if self.checked {
                self.checks.applies_first(at, index);
            }
            if self.network.partitioned() {
                self.mark(Marker::CommitInPartition);
            }
        }
        if self.checked {
            self.checks.applied(at, index, command, result, hash);
        }
        self.digest.absorb(index << 8 | u64::from(node.0), hash);
        self.trace.note(at, What::Applied, command_detail(command, index));
    }
}

/// The mean of a distribution, from a thousand evenly spaced draws.
fn mean(distribution: &Distribution) -> Nanos {
    let draws = (0..1024_u32).map(|n| (n << 22) + (1 << 21));
    draws.map(|bits| distribution.sample(bits) / 1024).fold(0, Nanos::saturating_add)
}

/// The details of a command for the trace: the client, counted from 1, and the serial in `a` and `b`, and the index in
/// `term`.
pub(crate) fn command_detail(command: Option<Command>, index: Index) -> Detail {
    let (a, b) = command.map_or((0, 0), |command| (u64::from(command.client()) + 1, command.serial()));
    Detail { term: index, a, b, ..Detail::default() }
}
