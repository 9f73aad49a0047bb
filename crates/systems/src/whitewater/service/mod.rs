//! Adapter for [`whitewater_raft::service`], the API for applications. It uses only public methods and
//! the API's own timers, and snapshot data is really split into chunks and reassembled.

mod journal;

use crate::whitewater::members::{to_membership, to_node_set};
use crate::whitewater::options::Options;
use crate::whitewater::service::journal::{
    CallLog, RecordedCall, RecordingStateMachine, RecordingStorage, SNAPSHOT_WORDS, snapshot_attachment,
};
use crate::whitewater::{observe, wire};
use std::collections::BTreeMap;
use std::time::Duration;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Progress};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
use whitewater_raft::service::{
    self as raft, Builder, Envelope, Error, Output, Raft, RequestId, SavedSnapshot,
};
use whitewater_scenario::draws::mix;
use whitewater_scenario::plan::SystemConfig;
use whitewater_sim::contract_types::{NotLeader, Snapshot, StateName, Timer, Transferred};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, ElectionTimer, Event, Replica, StartState, System, Unsupported};

/// The timer that ends a batch of proposals, and its delay.
const BATCH_TIMER: u8 = 1;
const BATCH_DELAY: Nanos = 200_000;

/// The built-in Raft behind its service API.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Service(Options);

impl System for Service {
    type Replica = Server;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        let is_core_only = |name: &&String| {
            ["single_changes", "recover_wiped"].contains(&name.as_str()) || name.starts_with("honest_")
        };
        if let Some((name, _)) = config.options.iter().find(|(name, value)| is_core_only(name) && **value > 0)
        {
            return Err(Unsupported(format!("whitewater-service has no option `{name}`")));
        }
        match config.bugs().next() {
            Some(bug) => Err(Unsupported(format!("whitewater-service has no planted bug `{bug}`"))),
            None => Options::from_config(config).map(Self),
        }
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let (options, calls) = (&self.0, CallLog::default());
        let has_snapshot = start_state.snapshot.last_index > 0;
        let attached = has_snapshot.then(|| effects.attached(start_state.snapshot.state));
        let saved = journal::recover(
            &start_state,
            attached,
            raft::Members::of(&options.initial_voters(&start_state)),
        );
        let machine = RecordingStateMachine {
            calls: CallLog::clone(&calls),
            salt: mix(start_state.luck, effects.step().into()),
        };
        let raft = self.builder(&start_state).start(
            now(effects),
            RecordingStorage { calls: CallLog::clone(&calls), saved },
            machine,
        );
        let mut server = Server {
            raft: raft.unwrap_or_else(|error| panic!("{error}")),
            calls,
            options: *options,
            step_down_timeout: start_state.election_timeout.1 + 2 * start_state.heartbeat,
            snapshot: start_state.snapshot,
            snapshot_states: BTreeMap::from([(start_state.snapshot.last_index, start_state.snapshot.state)]),
            received_state: None,
            is_capturing: false,
            applied: 0,
            changed_from: None,
            pending: BTreeMap::new(),
            deadline: None,
        };
        server.run_until_idle(effects);
        server
    }

    fn abilities(&self) -> &[Ability] {
        self.0.abilities()
    }

    /// With CheckQuorum, a timeout starts no election while a leader is active. Only scenarios that set
    /// the option expect that.
    fn election_timer(&self) -> ElectionTimer {
        if self.0.check_quorum { ElectionTimer::Own } else { ElectionTimer::Unforceable }
    }
}

impl Service {
    fn builder(&self, start_state: &StartState<'_>) -> Builder {
        let (options, id, nanos) = (&self.0, raft::NodeId(start_state.node.0), Duration::from_nanos);
        let voters = options.initial_voters(start_state);
        let mut builder = if voters.is_empty() { Builder::joining(id) } else { Builder::new(id, voters) };
        if options.lease_reads {
            builder = builder.lease_reads(options.lease_drift);
        }
        if options.max_in_flight > 0 {
            builder = builder.entries_in_flight(options.max_in_flight);
        }
        // The builder rejects timings that some scenarios have on purpose, so these get the nearest valid one.
        let (min, max) = start_state.election_timeout;
        builder
            .seed(start_state.luck)
            .heartbeat(nanos(start_state.heartbeat.min(min / 2)))
            .election_timeout(nanos(min)..=nanos(max.max(min + 1)))
            .pre_vote(options.pre_vote)
            .entries_per_message(options.entries_per_append)
            .snapshot_every(options.snapshot_every)
            .snapshot_chunk_bytes((8 * SNAPSHOT_WORDS as usize).div_ceil(options.snapshot_chunks as usize))
    }
}

fn now(effects: &Effects<'_, Server>) -> Duration {
    Duration::from_nanos(effects.clock())
}

/// An envelope, and the simulator's name for the state of the snapshot in it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Packet(Option<Envelope<Command>>, Option<StateName>);

#[derive(Clone, Copy, Debug)]
enum PendingRequest {
    Client(Command),
    /// `None` for the first stage, which adds the new voters as learners.
    MembershipChange(Option<Membership>),
    Transfer(NodeId),
}

#[derive(Debug)]
pub(crate) struct Server {
    raft: Raft<RecordingStateMachine, RecordingStorage>,
    calls: CallLog,
    options: Options,
    step_down_timeout: Nanos,
    /// The latest snapshot. `states` maps the last index of every snapshot so far to its state.
    snapshot: Snapshot,
    snapshot_states: BTreeMap<Index, StateName>,
    /// The state of the snapshot in the latest message.
    received_state: Option<StateName>,
    /// Whether the next snapshot to be written was taken locally rather than received.
    is_capturing: bool,
    /// The last index that the simulator's state machine has applied.
    applied: Index,
    changed_from: Option<Index>,
    pending: BTreeMap<RequestId, PendingRequest>,
    /// The deadline for which the interval timer is set.
    deadline: Option<Duration>,
}

impl Replica for Server {
    type Message = Packet;

    fn handle(&mut self, event: Event<'_, Packet>, effects: &mut Effects<'_, Self>) {
        let now = now(effects);
        let result = match event {
            Event::Timer(Timer::Election) => self.raft.campaign(now),
            Event::Timer(Timer::Interval) => {
                self.deadline = None;
                self.raft.tick(now)
            }
            Event::Message { message: Packet(Some(envelope), state), .. } => {
                self.received_state = *state;
                self.raft.receive(now, envelope.clone())
            }
            Event::Request { command, read_only } => return self.handle_request(command, read_only, effects),
            Event::DiskFailed => return effects.halt(),
            Event::Message { .. } | Event::Durable(_) => Ok(()),
        };
        result.unwrap_or_else(|error| panic!("{error}"));
        self.run_until_idle(effects);
    }

    fn timer(&mut self, _: u8, effects: &mut Effects<'_, Self>) {
        self.run_until_idle(effects);
    }

    fn transfer(&mut self, to: NodeId, effects: &mut Effects<'_, Self>) {
        match self.raft.transfer(now(effects), raft::NodeId(to.0)) {
            Ok(id) => _ = self.pending.insert(id, PendingRequest::Transfer(to)),
            Err(_) => effects.transferred(to, Transferred::Refused),
        }
        self.run_until_idle(effects);
    }

    fn change_members(&mut self, target: Membership, effects: &mut Effects<'_, Self>) {
        // New voters are added as learners first. The simulator then repeats the request.
        let current = to_membership(self.raft.members());
        let new_voters = target.voters & !current.all_nodes();
        let next = if new_voters == 0 {
            target
        } else {
            Membership { learners: current.learners | new_voters, outgoing: 0, ..current }
        };
        match self.raft.change_members(
            now(effects),
            to_node_set(next.voters).iter(),
            to_node_set(next.learners).iter(),
        ) {
            Ok(id) => {
                _ = self
                    .pending
                    .insert(id, PendingRequest::MembershipChange((new_voters == 0).then_some(target)))
            }
            Err(_) => effects.change_refused(),
        }
        self.run_until_idle(effects);
    }

    fn take_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        self.raft.compact(now(effects)).unwrap_or_else(|error| panic!("{error}"));
        self.run_until_idle(effects);
    }

    fn describe(Packet(envelope, _): &Packet) -> MessageInfo {
        envelope.as_ref().map(|envelope| wire::message_info(&envelope.message())).unwrap_or_default()
    }
}

impl Server {
    fn handle_request(&mut self, command: Command, read_only: bool, effects: &mut Effects<'_, Self>) {
        let (now, is_read) = (now(effects), read_only && self.options.read_index);
        match if is_read { self.raft.read(now) } else { self.raft.propose(now, command) } {
            Ok(id) => _ = self.pending.insert(id, PendingRequest::Client(command)),
            Err(error) => refuse(command, &error, effects),
        }
        // A service polls once per batch of calls, so some proposals wait for the next event.
        if !is_read && self.raft.node().role() == raft::Role::Leader && command.client().is_multiple_of(2) {
            self.replay_calls(effects);
            return effects.set_timer(BATCH_TIMER, BATCH_DELAY);
        }
        self.run_until_idle(effects);
    }

    /// Polls until the node is idle, and sets its timer.
    fn run_until_idle(&mut self, effects: &mut Effects<'_, Self>) {
        loop {
            let output = self.raft.poll().unwrap_or_else(|error| panic!("{error}"));
            self.replay_calls(effects);
            let Some(output) = output else { break };
            self.handle_output(output, effects);
        }
        let deadline = self.raft.deadline();
        if self.deadline.replace(deadline) != Some(deadline) {
            effects.set_interval_timer(deadline.saturating_sub(now(effects)).as_nanos() as Nanos);
        }
    }

    fn handle_output(&mut self, output: Output<Command, Command>, effects: &mut Effects<'_, Self>) {
        let (id, index, error) = match output {
            Output::Send(envelope) => {
                let (to, info) = (NodeId(envelope.to().0), wire::message_info(&envelope.message()));
                let state = self
                    .snapshot_states
                    .get(&info.prev_log_index)
                    .filter(|_| info.kind == Kind::InstallSnapshot);
                return effects
                    .send_with(to, &info, |packet| *packet = Packet(Some(envelope), state.copied()));
            }
            Output::Applied { request, index, result } => {
                assert!(
                    matches!(self.pending.get(&request), Some(PendingRequest::Client(command)) if *command == result),
                    "{request:?} got the result of {result:?}"
                );
                (request, Some(index), None)
            }
            Output::Readable { request } | Output::Done { request } => (request, None, None),
            Output::Failed { request, error } => (request, None, Some(error)),
            _ => return,
        };
        match (self.pending.remove(&id).expect("a request ends only once"), index, error) {
            (PendingRequest::Client(command), Some(index), _) => effects.reply(command, index),
            (PendingRequest::Client(command), None, None) => effects.answer(command),
            (PendingRequest::Client(command), None, Some(error)) => refuse(command, &error, effects),
            (PendingRequest::MembershipChange(Some(members)), _, None) => effects.members_changed(members),
            (PendingRequest::MembershipChange(_), ..) => {}
            (PendingRequest::Transfer(to), _, None) => effects.transfer_completed(to),
            (PendingRequest::Transfer(to), _, Some(_)) => effects.transferred(to, Transferred::GaveUp),
        }
    }

    /// Passes the recorded calls to the simulator.
    fn replay_calls(&mut self, effects: &mut Effects<'_, Self>) {
        for call in self.calls.take() {
            match call {
                RecordedCall::Sync => effects.sync(),
                RecordedCall::Capture => self.is_capturing = true,
                RecordedCall::Apply(index, command) => {
                    self.apply_no_ops_up_to(index - 1, effects);
                    effects.apply(index, Some(command));
                    self.applied = index;
                }
                RecordedCall::Restore(data) => {
                    assert!(
                        effects.attached(self.snapshot.state).starts_with(&data),
                        "restored other data than it stored"
                    );
                    effects.restore(self.snapshot);
                    self.applied = self.snapshot.last_index;
                }
                RecordedCall::Write { hard_state, snapshot, suffix } => {
                    let suffix = suffix.as_ref().map(|(from, entries)| (*from, &entries[..]));
                    self.changed_from =
                        self.changed_from.into_iter().chain(suffix.map(|(from, _)| from)).min();
                    match snapshot.filter(|snapshot| snapshot.last_index > 0) {
                        Some(saved) => {
                            self.record_snapshot(&saved, effects);
                            effects.write_snapshot(hard_state, self.snapshot, suffix);
                        }
                        None if hard_state.is_none() && suffix.is_none() => {}
                        None => effects.write(hard_state, suffix),
                    }
                }
            }
        }
        self.apply_no_ops_up_to(self.raft.node().last_applied(), effects);
    }

    /// Applies the no-ops and configurations up to `index`, which the state machine does not see.
    fn apply_no_ops_up_to(&mut self, index: Index, effects: &mut Effects<'_, Self>) {
        (self.applied + 1..=index).for_each(|index| effects.apply(index, None));
        self.applied = self.applied.max(index);
    }

    /// Makes `saved` the latest snapshot, and finds the simulator's state that corresponds to it.
    fn record_snapshot(&mut self, saved: &SavedSnapshot, effects: &mut Effects<'_, Self>) {
        let state = if std::mem::take(&mut self.is_capturing) {
            self.apply_no_ops_up_to(saved.last_index, effects);
            let state = effects.capture();
            effects.attach(state, &snapshot_attachment(saved));
            state
        } else {
            let is_intact = |state: &StateName| effects.attached(*state) == snapshot_attachment(saved);
            self.received_state.filter(is_intact).expect("the chunks add up to the leader's snapshot")
        };
        self.snapshot = Snapshot { last_index: saved.last_index, last_term: saved.last_term, state };
        self.snapshot_states.insert(saved.last_index, state);
    }
}

/// A client whose request has an unknown outcome gets no reply, and retries.
fn refuse(command: Command, error: &Error, effects: &mut Effects<'_, Server>) {
    if let Error::NotLeader { hint } = error {
        effects.refuse(command, NotLeader { hint: hint.map(|node| NodeId(node.0)) });
    } else {
        assert!(matches!(error, Error::OutcomeUnknown), "{error}");
    }
}

impl Observe for Server {
    fn look(&self) -> Observation {
        let changed_from = self.changed_from.map(|from| from.max(self.snapshot.last_index + 1));
        Observation { changed_from, ..observe(self.raft.node()) }
    }

    fn entry(&self, index: Index) -> Entry {
        journal::to_sim_entry(
            self.raft.node().log().get(index).expect("the checks ask only for entries of the log"),
        )
    }

    fn snapshot(&self) -> (Index, Term) {
        (self.snapshot.last_index, self.snapshot.last_term)
    }

    fn seen(&mut self) {
        self.changed_from = None;
    }

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let progress = self.raft.node().progress(raft::NodeId(peer.0))?;
        Some(Progress { match_index: progress.match_index, next_index: progress.next_index })
    }

    fn leads_unheard(&self) -> Option<Nanos> {
        Some(self.step_down_timeout)
    }

    fn has_strict_lease(&self) -> bool {
        true
    }

    fn membership(&self) -> Option<Membership> {
        (self.options.initial_members > 0).then(|| to_membership(self.raft.members()))
    }
}
