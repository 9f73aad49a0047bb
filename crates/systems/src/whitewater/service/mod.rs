//! Adapter for [`whitewater_raft::service`], the API for applications. The adapter uses only the
//! API's public methods and its own timers. Snapshots contain dummy data, which the API splits
//! into chunks and reassembles as it would in production.

mod recorded_calls;

use crate::whitewater::members::{to_membership, to_node_set};
use crate::whitewater::options::Options;
use crate::whitewater::service::recorded_calls::{
    RecordedCall, RecordingStateMachine, RecordingStorage, SNAPSHOT_SIZE_IN_WORDS, SharedCallQueue,
    encode_snapshot,
};
use crate::whitewater::{observe_node, wire};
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

/// The ID of the timer that polls the node after a batch of proposals.
const PROPOSAL_BATCH_TIMER_ID: u8 = 1;
/// How long the poll after a batched proposal is delayed, in nanoseconds.
const PROPOSAL_BATCH_DELAY: Nanos = 200_000;

/// The built-in Raft behind its service API.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ServiceApiSystem(Options);

impl System for ServiceApiSystem {
    type Replica = Server;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        let is_unsupported_option = |name: &&String| {
            ["single_changes", "recover_wiped"].contains(&name.as_str()) || name.starts_with("honest_")
        };
        if let Some((name, _)) =
            config.options.iter().find(|(name, value)| is_unsupported_option(name) && **value > 0)
        {
            return Err(Unsupported(format!("whitewater-service has no option `{name}`")));
        }
        match config.bugs().next() {
            Some(bug) => Err(Unsupported(format!("whitewater-service has no planted bug `{bug}`"))),
            None => Options::from_config(config).map(Self),
        }
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let (options, recorded_calls) = (&self.0, SharedCallQueue::default());
        let has_snapshot = start_state.snapshot.last_index > 0;
        let encoded_snapshot = has_snapshot.then(|| effects.attached(start_state.snapshot.state));
        let recovered_state = recorded_calls::recover_from_disk(
            &start_state,
            encoded_snapshot,
            raft::Members::of(&options.initial_voters(&start_state)),
        );
        let state_machine = RecordingStateMachine {
            calls: SharedCallQueue::clone(&recorded_calls),
            snapshot_data_seed: mix(start_state.luck, effects.step().into()),
        };
        let raft = self.builder(&start_state).start(
            node_clock(effects),
            RecordingStorage { calls: SharedCallQueue::clone(&recorded_calls), recovered_state },
            state_machine,
        );
        let mut server = Server {
            raft: raft.unwrap_or_else(|error| panic!("{error}")),
            recorded_calls,
            options: *options,
            step_down_timeout: start_state.election_timeout.1 + 2 * start_state.heartbeat,
            snapshot: start_state.snapshot,
            state_ids_by_snapshot_index: BTreeMap::from([(
                start_state.snapshot.last_index,
                start_state.snapshot.state,
            )]),
            received_state_id: None,
            is_local_snapshot_pending: false,
            last_applied: 0,
            first_changed_index: None,
            pending_requests: BTreeMap::new(),
            timer_deadline: None,
        };
        server.run_until_idle(effects);
        server
    }

    fn abilities(&self) -> &[Ability] {
        self.0.abilities()
    }

    /// The service API always enables CheckQuorum, so a forced timeout starts no election while a
    /// leader is active. Only scenarios that enable CheckQuorum expect this behavior, so the others
    /// may not force timeouts.
    fn election_timer(&self) -> ElectionTimer {
        if self.0.check_quorum { ElectionTimer::Own } else { ElectionTimer::Unforceable }
    }
}

impl ServiceApiSystem {
    fn builder(&self, start_state: &StartState<'_>) -> Builder {
        let (options, id, to_duration) = (&self.0, raft::NodeId(start_state.node.0), Duration::from_nanos);
        let voters = options.initial_voters(start_state);
        let mut builder = if voters.is_empty() { Builder::joining(id) } else { Builder::new(id, voters) };
        if options.lease_reads {
            builder = builder.lease_reads(options.lease_drift_percent);
        }
        if options.max_entries_in_flight > 0 {
            builder = builder.entries_in_flight(options.max_entries_in_flight);
        }
        // Some scenarios deliberately use timings that the builder rejects. Use the nearest valid
        // heartbeat interval and election timeout range instead.
        let (min_timeout, max_timeout) = start_state.election_timeout;
        builder
            .seed(start_state.luck)
            .heartbeat(to_duration(start_state.heartbeat.min(min_timeout / 2)))
            .election_timeout(to_duration(min_timeout)..=to_duration(max_timeout.max(min_timeout + 1)))
            .pre_vote(options.pre_vote)
            .entries_per_message(options.entries_per_append)
            .snapshot_every(options.snapshot_every)
            .snapshot_chunk_bytes(
                (8 * SNAPSHOT_SIZE_IN_WORDS as usize).div_ceil(options.chunks_per_snapshot as usize),
            )
    }
}

fn node_clock(effects: &Effects<'_, Server>) -> Duration {
    Duration::from_nanos(effects.clock())
}

/// A message of the service API. For InstallSnapshot, the second field is the ID of the state
/// machine copy that the simulator holds for the snapshot.
#[derive(Clone, Debug, Default)]
pub(crate) struct ServiceMessage(Option<Envelope<Command>>, Option<StateName>);

#[derive(Clone, Copy, Debug)]
enum PendingRequest {
    Client(Command),
    /// A pending membership change request and its target configuration. The target is `None` for the
    /// preliminary change that adds the new voters as learners.
    MembershipChange(Option<Membership>),
    Transfer(NodeId),
}

#[derive(Debug)]
pub(crate) struct Server {
    raft: Raft<RecordingStateMachine, RecordingStorage>,
    recorded_calls: SharedCallQueue,
    options: Options,
    step_down_timeout: Nanos,
    /// The node's latest snapshot, whether taken locally or received from the leader.
    snapshot: Snapshot,
    state_ids_by_snapshot_index: BTreeMap<Index, StateName>,
    /// If the last message received was a snapshot chunk, the ID under which the simulator holds that
    /// snapshot's state machine contents.
    received_state_id: Option<StateName>,
    /// Whether the next snapshot to be written was taken locally rather than received.
    is_local_snapshot_pending: bool,
    /// The last index that the simulator's state machine has applied.
    last_applied: Index,
    first_changed_index: Option<Index>,
    pending_requests: BTreeMap<RequestId, PendingRequest>,
    /// The deadline for which the interval timer is set.
    timer_deadline: Option<Duration>,
}

impl Replica for Server {
    type Message = ServiceMessage;

    fn handle(&mut self, event: Event<'_, ServiceMessage>, effects: &mut Effects<'_, Self>) {
        let now = node_clock(effects);
        let result = match event {
            Event::Timer(Timer::Election) => self.raft.campaign(now),
            Event::Timer(Timer::Interval) => {
                self.timer_deadline = None;
                self.raft.tick(now)
            }
            Event::Message { message: ServiceMessage(Some(envelope), state_id), .. } => {
                self.received_state_id = *state_id;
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
        match self.raft.transfer(node_clock(effects), raft::NodeId(to.0)) {
            Ok(request_id) => _ = self.pending_requests.insert(request_id, PendingRequest::Transfer(to)),
            Err(_) => effects.transferred(to, Transferred::Refused),
        }
        self.run_until_idle(effects);
    }

    fn change_members(&mut self, target: Membership, effects: &mut Effects<'_, Self>) {
        // New voters are added as learners first. The simulator then repeats the request.
        let current_members = to_membership(self.raft.members());
        let new_voter_mask = target.voters & !current_members.all_nodes();
        let next_members = if new_voter_mask == 0 {
            target
        } else {
            Membership { learners: current_members.learners | new_voter_mask, outgoing: 0, ..current_members }
        };
        match self.raft.change_members(
            node_clock(effects),
            to_node_set(next_members.voters).iter(),
            to_node_set(next_members.learners).iter(),
        ) {
            Ok(request_id) => {
                _ = self.pending_requests.insert(
                    request_id,
                    PendingRequest::MembershipChange((new_voter_mask == 0).then_some(target)),
                )
            }
            Err(_) => effects.change_refused(),
        }
        self.run_until_idle(effects);
    }

    fn take_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        self.raft.compact(node_clock(effects)).unwrap_or_else(|error| panic!("{error}"));
        self.run_until_idle(effects);
    }

    fn describe(ServiceMessage(envelope, _): &ServiceMessage) -> MessageInfo {
        envelope.as_ref().map(|envelope| wire::message_info(&envelope.message())).unwrap_or_default()
    }
}

impl Server {
    fn handle_request(&mut self, command: Command, read_only: bool, effects: &mut Effects<'_, Self>) {
        let (now, is_read_index_request) = (node_clock(effects), read_only && self.options.read_index);
        match if is_read_index_request { self.raft.read(now) } else { self.raft.propose(now, command) } {
            Ok(request_id) => _ = self.pending_requests.insert(request_id, PendingRequest::Client(command)),
            Err(error) => report_request_error(command, &error, effects),
        }
        // A real service polls once per batch of calls. To imitate batching, delay the poll after
        // a proposal from every second client.
        if !is_read_index_request
            && self.raft.node().role() == raft::Role::Leader
            && command.client().is_multiple_of(2)
        {
            self.replay_recorded_calls(effects);
            return effects.set_timer(PROPOSAL_BATCH_TIMER_ID, PROPOSAL_BATCH_DELAY);
        }
        self.run_until_idle(effects);
    }

    /// Polls until the node is idle, and sets its timer.
    fn run_until_idle(&mut self, effects: &mut Effects<'_, Self>) {
        loop {
            let output = self.raft.poll().unwrap_or_else(|error| panic!("{error}"));
            self.replay_recorded_calls(effects);
            let Some(output) = output else { break };
            self.handle_output(output, effects);
        }
        let deadline = self.raft.deadline();
        if self.timer_deadline.replace(deadline) != Some(deadline) {
            effects.set_interval_timer(deadline.saturating_sub(node_clock(effects)).as_nanos() as Nanos);
        }
    }

    fn handle_output(&mut self, output: Output<Command, Command>, effects: &mut Effects<'_, Self>) {
        let (request_id, index, error) = match output {
            Output::Send(envelope) => {
                let (to, info) = (NodeId(envelope.to().0), wire::message_info(&envelope.message()));
                let state_id = self
                    .state_ids_by_snapshot_index
                    .get(&info.prev_log_index)
                    .filter(|_| info.kind == Kind::InstallSnapshot);
                return effects.send_with(to, &info, |message_buffer| {
                    *message_buffer = ServiceMessage(Some(envelope), state_id.copied())
                });
            }
            Output::Applied { request, index, result } => {
                assert!(
                    matches!(self.pending_requests.get(&request), Some(PendingRequest::Client(command)) if *command == result),
                    "{request:?} got the result of {result:?}"
                );
                (request, Some(index), None)
            }
            Output::Readable { request } | Output::Done { request } => (request, None, None),
            Output::Failed { request, error } => (request, None, Some(error)),
            _ => return,
        };
        match (self.pending_requests.remove(&request_id).expect("a request ends only once"), index, error) {
            (PendingRequest::Client(command), Some(index), _) => effects.reply(command, index),
            (PendingRequest::Client(command), None, None) => effects.answer(command),
            (PendingRequest::Client(command), None, Some(error)) => {
                report_request_error(command, &error, effects)
            }
            (PendingRequest::MembershipChange(Some(members)), _, None) => effects.members_changed(members),
            (PendingRequest::MembershipChange(_), ..) => {}
            (PendingRequest::Transfer(to), _, None) => effects.transfer_completed(to),
            (PendingRequest::Transfer(to), _, Some(_)) => effects.transferred(to, Transferred::GaveUp),
        }
    }

    /// Executes the recorded storage and state machine calls against the simulator.
    fn replay_recorded_calls(&mut self, effects: &mut Effects<'_, Self>) {
        for call in self.recorded_calls.take() {
            match call {
                RecordedCall::Sync => effects.sync(),
                RecordedCall::TakeSnapshot => self.is_local_snapshot_pending = true,
                RecordedCall::Apply(index, command) => {
                    self.apply_no_ops_up_to(index - 1, effects);
                    effects.apply(index, Some(command));
                    self.last_applied = index;
                }
                RecordedCall::RestoreSnapshot(data) => {
                    assert!(
                        effects.attached(self.snapshot.state).starts_with(&data),
                        "restored other data than it stored"
                    );
                    effects.restore(self.snapshot);
                    self.last_applied = self.snapshot.last_index;
                }
                RecordedCall::Write { hard_state, snapshot, suffix } => {
                    let suffix = suffix.as_ref().map(|(from, entries)| (*from, &entries[..]));
                    self.first_changed_index =
                        self.first_changed_index.into_iter().chain(suffix.map(|(from, _)| from)).min();
                    match snapshot.filter(|snapshot| snapshot.last_index > 0) {
                        Some(saved_snapshot) => {
                            self.record_snapshot(&saved_snapshot, effects);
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

    /// Applies the no-op and configuration entries up to `index`. The service API does not pass such
    /// entries to the state machine.
    fn apply_no_ops_up_to(&mut self, index: Index, effects: &mut Effects<'_, Self>) {
        (self.last_applied + 1..=index).for_each(|index| effects.apply(index, None));
        self.last_applied = self.last_applied.max(index);
    }

    /// Makes `saved_snapshot` the latest snapshot, and pairs it with a state machine copy in the simulator: a
    /// new copy for a local snapshot, or the leader's copy for a received snapshot.
    fn record_snapshot(&mut self, saved_snapshot: &SavedSnapshot, effects: &mut Effects<'_, Self>) {
        let state_id = if std::mem::take(&mut self.is_local_snapshot_pending) {
            self.apply_no_ops_up_to(saved_snapshot.last_index, effects);
            let state_id = effects.capture();
            effects.attach(state_id, &encode_snapshot(saved_snapshot));
            state_id
        } else {
            let matches_received_data =
                |state_id: &StateName| effects.attached(*state_id) == encode_snapshot(saved_snapshot);
            self.received_state_id
                .filter(matches_received_data)
                .expect("the chunks add up to the leader's snapshot")
        };
        self.snapshot = Snapshot {
            last_index: saved_snapshot.last_index,
            last_term: saved_snapshot.last_term,
            state: state_id,
        };
        self.state_ids_by_snapshot_index.insert(saved_snapshot.last_index, state_id);
    }
}

/// Redirects the client if the request failed because this node is not the leader. If the
/// request's outcome is unknown, the client gets no reply, and retries.
fn report_request_error(command: Command, error: &Error, effects: &mut Effects<'_, Server>) {
    if let Error::NotLeader { hint } = error {
        effects.refuse(command, NotLeader { hint: hint.map(|node| NodeId(node.0)) });
    } else {
        assert!(matches!(error, Error::OutcomeUnknown), "{error}");
    }
}

impl Observe for Server {
    fn look(&self) -> Observation {
        let first_changed_index = self.first_changed_index.map(|from| from.max(self.snapshot.last_index + 1));
        Observation { changed_from: first_changed_index, ..observe_node(self.raft.node()) }
    }

    fn entry(&self, index: Index) -> Entry {
        recorded_calls::to_sim_entry(
            self.raft.node().log().get(index).expect("the checks ask only for entries of the log"),
        )
    }

    fn snapshot(&self) -> (Index, Term) {
        (self.snapshot.last_index, self.snapshot.last_term)
    }

    fn seen(&mut self) {
        self.first_changed_index = None;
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
        (self.options.initial_voter_count > 0).then(|| to_membership(self.raft.members()))
    }
}
