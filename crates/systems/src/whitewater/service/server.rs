//! Passes the simulator's events to a running node, and its outputs back.

use crate::whitewater::members::{to_membership, to_node_set};
use crate::whitewater::options::Options;
use crate::whitewater::service::calls::Shared;
use crate::whitewater::service::event_checks::EventChecks;
use crate::whitewater::service::forced_recovery::Survivor;
use crate::whitewater::service::machine::{MAX_COMMAND_BYTES, RecordingStateMachine};
use crate::whitewater::service::max_pending_reads;
use crate::whitewater::service::member_checks::MemberChecks;
use crate::whitewater::service::old_cluster::OldLeader;
use crate::whitewater::service::replay::Replay;
use crate::whitewater::service::storage::{AppendFault, RecordingStorage, to_sim_entry};
use crate::whitewater::service::workers::Workers;
use crate::whitewater::{observe_node, wire};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Progress};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
use whitewater_raft::message::{Body, Extension};
use whitewater_raft::service::{
    self as raft, Envelope, Error, Output, Payload, Raft, RequestId, StateMachine, Task,
};
use whitewater_scenario::draws::mix;
use whitewater_sim::contract_types::{NotLeader, StateName, Timer, Transferred};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Event, Replica, StartState};

/// The ID of the timer that polls the node after a batch of proposals.
const PROPOSAL_BATCH_TIMER_ID: u8 = 1;
/// How long the poll after a batched proposal is delayed, in nanoseconds.
const PROPOSAL_BATCH_DELAY: Nanos = 200_000;

/// The ID of the timer that runs the oldest background task.
const TASK_TIMER_ID: u8 = 2;

/// What the library counts for an entry besides its command.
const ENTRY_OVERHEAD_BYTES: u64 = 16;

/// The node's limits, which the adapter checks.
#[derive(Clone, Copy, Debug)]
pub(super) struct ByteLimits {
    pub(super) message: u64,
    pub(super) in_flight: u64,
    pub(super) uncommitted: u64,
    pub(super) log: u64,
}

pub(super) fn node_clock(effects: &Effects<'_, Server>) -> Duration {
    Duration::from_nanos(effects.clock())
}

/// A message of the service API. For InstallSnapshot, the second field is the ID of the state
/// machine copy that the simulator holds for the snapshot.
#[derive(Clone, Debug, Default)]
pub(crate) struct ServiceMessage(Option<Envelope<Command>>, Option<StateName>, Sender);

/// What the sender of a message was.
#[derive(Clone, Copy, Debug, Default)]
struct Sender {
    is_leader: bool,
    /// The step that sent the message, if the sender's storage was empty.
    empty_at: Option<u32>,
}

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
    replay: Replay,
    options: Options,
    limits: ByteLimits,
    node_count: usize,
    step_down_timeout: Nanos,
    /// A background task takes up to a heartbeat interval.
    max_task_duration: Nanos,
    tasks: VecDeque<Task>,
    workers: Workers,
    append_fault: Shared<AppendFault>,
    old_leader: Option<OldLeader>,
    survivor: Option<Survivor>,
    pending_requests: BTreeMap<RequestId, PendingRequest>,
    /// When a proposal last went without a poll.
    batch_started_at: Option<Duration>,
    pending_reads: BTreeSet<RequestId>,
    event_checks: EventChecks,
    member_checks: MemberChecks,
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
                if let Some(old_leader) = &self.old_leader {
                    old_leader.contact(&mut self.raft, now);
                }
                self.raft.tick(now).inspect(|()| {
                    if let Some(leader) = self.raft.leader().filter(|leader| *leader != self.raft.id()) {
                        self.member_checks.check_leader(leader, now);
                    }
                })
            }
            Event::Message { message: ServiceMessage(Some(envelope), state_id, sender), .. } => {
                self.event_checks.on_receive(envelope, sender.empty_at);
                // Once every node has lost its disk, they may rightly found another cluster, which the checks cannot follow.
                if sender.empty_at.is_some()
                    && self.event_checks.empty_peer_count() + 1 == self.node_count
                    && self.raft.status().is_empty
                {
                    return;
                }
                self.member_checks.on_receive(envelope, now);
                self.replay.received_state = *state_id;
                if let Some(survivor) = &mut self.survivor {
                    survivor.receive(envelope.clone());
                }
                self.prepare_append_fault(effects);
                self.raft.receive(now, envelope.clone()).inspect_err(|error| {
                    // The simulator lets any empty node halt. The service promises more.
                    let is_unconfirmed = matches!(error, Error::EmptyStorage { .. }) && !sender.is_leader;
                    assert!(!is_unconfirmed, "stopped without a leader's confirmation: {error}");
                })
            }
            Event::Request { command, read_only } => return self.handle_request(command, read_only, effects),
            Event::DiskFailed => return effects.halt(),
            Event::Message { .. } | Event::Durable(_) => Ok(()),
        };
        if self.survives(result, effects) {
            self.run_until_idle(effects);
        }
    }

    fn timer(&mut self, timer_id: u8, effects: &mut Effects<'_, Self>) {
        if timer_id == TASK_TIMER_ID {
            self.prepare_append_fault(effects);
            if let Some((time, result)) = self.workers.run_next(&mut self.tasks, node_clock(effects)) {
                let result = self.raft.finish_task(time, result);
                if !self.survives(result, effects) {
                    return;
                }
            }
            // The node cannot know of an error in a result that was lost.
            *self.append_fault.get() = AppendFault::None;
            self.schedule_next_task(effects);
        }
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
        let commit_index = self.raft.node().commit_index();
        match self.raft.change_members(
            node_clock(effects),
            to_node_set(next_members.voters).iter(),
            to_node_set(next_members.learners).iter(),
        ) {
            Ok(request_id) => {
                // A retry joins the pending change, which was judged when it was accepted.
                let is_retry = self
                    .pending_requests
                    .values()
                    .any(|request| matches!(request, PendingRequest::MembershipChange(_)));
                for learner in
                    to_node_set(next_members.voters & current_members.learners).iter().filter(|_| !is_retry)
                {
                    self.member_checks.check_promotion(learner, commit_index);
                }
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

    fn log_position(ServiceMessage(envelope, ..): &ServiceMessage) -> Option<(Index, Term)> {
        wire::log_position(&envelope.as_ref()?.message())
    }

    fn describe(ServiceMessage(envelope, ..): &ServiceMessage) -> MessageInfo {
        envelope.as_ref().map(|envelope| wire::message_info(&envelope.message())).unwrap_or_default()
    }
}

impl Server {
    pub(super) fn start(
        raft: Raft<RecordingStateMachine, RecordingStorage>,
        replay: Replay,
        (options, limits): (Options, ByteLimits),
        (old_leader, survivor): (Option<OldLeader>, Option<Survivor>),
        append_fault: Shared<AppendFault>,
        start_state: &StartState<'_>,
        effects: &mut Effects<'_, Self>,
    ) -> Self {
        let max_election_timeout = Duration::from_nanos(start_state.election_timeout.1);
        let mut server = Self {
            member_checks: MemberChecks::new(max_election_timeout, options.entries_per_append as u64),
            raft,
            replay,
            options,
            limits,
            node_count: start_state.voters.into(),
            step_down_timeout: start_state.election_timeout.1 + 2 * start_state.heartbeat,
            max_task_duration: start_state.heartbeat.max(1),
            tasks: VecDeque::new(),
            workers: Workers::default(),
            append_fault,
            old_leader,
            survivor,
            pending_requests: BTreeMap::new(),
            pending_reads: BTreeSet::new(),
            event_checks: EventChecks::default(),
            batch_started_at: None,
            timer_deadline: None,
        };
        server.run_until_idle(effects);
        server
    }

    fn prepare_append_fault(&self, effects: &Effects<'_, Self>) {
        if effects.is_disk_faulty() {
            *self.append_fault.get() = AppendFault::Due;
        }
    }

    /// Judges the result of a call, and halts the node if it has stopped for a good reason.
    fn survives(&self, result: Result<(), Error>, effects: &mut Effects<'_, Self>) -> bool {
        let has_failed_append = std::mem::take(&mut *self.append_fault.get()) == AppendFault::Occurred;
        let Err(error) = result else {
            assert!(!has_failed_append, "the node continues after a failed write to a snapshot file");
            return true;
        };
        let has_lost_state = matches!(error, Error::EmptyStorage { .. } | Error::OutdatedStorage { .. });
        assert!(has_lost_state || has_failed_append && error.is_fatal(), "{error}");
        effects.log(error);
        effects.halt();
        false
    }

    fn handle_request(&mut self, command: Command, read_only: bool, effects: &mut Effects<'_, Self>) {
        let (now, is_read_index_request) = (node_clock(effects), read_only && self.options.read_index);
        match if is_read_index_request { self.raft.read(now) } else { self.raft.propose(now, command) } {
            Ok(request_id) => {
                self.pending_requests.insert(request_id, PendingRequest::Client(command));
                if is_read_index_request {
                    self.pending_reads.insert(request_id);
                } else {
                    self.check_limits();
                }
            }
            Err(error) => report_request_error(command, &error, effects),
        }
        // A real service polls once per batch of calls. To imitate batching, delay the poll after
        // a proposal from every second client, and after all that were waiting behind it.
        if !is_read_index_request
            && self.raft.node().role() == raft::Role::Leader
            && (command.client().is_multiple_of(2) || self.batch_started_at == Some(now))
        {
            self.batch_started_at = Some(now);
            self.replay.run(self.raft.node().last_applied(), effects);
            return effects.set_timer(PROPOSAL_BATCH_TIMER_ID, PROPOSAL_BATCH_DELAY);
        }
        self.run_until_idle(effects);
    }

    /// Polls until the node is idle, and sets its timer.
    fn run_until_idle(&mut self, effects: &mut Effects<'_, Self>) {
        self.replay.run(self.raft.node().last_applied(), effects);
        loop {
            let output = self.raft.poll().unwrap_or_else(|error| panic!("{error}"));
            self.replay.run(self.raft.node().last_applied(), effects);
            let Some(output) = output else { break };
            self.handle_output(output, effects);
        }
        self.event_checks.check_idle(self.raft.members());
        let read_count = self.pending_reads.len();
        assert!(
            read_count <= max_pending_reads(&self.options),
            "{read_count} reads wait, which is above the limit"
        );
        let deadline = self.raft.deadline();
        if self.timer_deadline.replace(deadline) != Some(deadline) {
            effects.set_interval_timer(deadline.saturating_sub(node_clock(effects)).as_nanos() as Nanos);
        }
    }

    fn handle_output(&mut self, output: Output<Command, Option<Command>>, effects: &mut Effects<'_, Self>) {
        let (request_id, index, error) = match output {
            Output::Send(envelope) => return self.send(envelope, effects),
            Output::Task(task) => {
                self.tasks.push_back(task);
                // Otherwise the timer is already running for an earlier task.
                if self.tasks.len() == 1 {
                    self.schedule_next_task(effects);
                }
                return;
            }
            Output::Event(event) => {
                self.event_checks.check(&event, effects.step(), &self.raft.status());
                return effects.log(event);
            }
            Output::Applied { request, index, result } => {
                assert!(
                    matches!(self.pending_requests.get(&request), Some(PendingRequest::Client(command)) if result.is_none_or(|result| result == *command)),
                    "{request:?} got the result of {result:?}"
                );
                (request, Some(index), None)
            }
            Output::Readable { request } | Output::Done { request } => (request, None, None),
            Output::Failed { request, error } => (request, None, Some(error)),
            _ => return,
        };
        self.pending_reads.remove(&request_id);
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

    fn send(&self, envelope: Envelope<Command>, effects: &mut Effects<'_, Self>) {
        if let Body::AppendEntries { entries, .. } = envelope.message().body {
            let commands = entries.iter().filter_map(|entry| match &entry.command {
                Some(Payload::Command(command)) => Some(command),
                _ => None,
            });
            let bytes: u64 = commands
                .map(|command| RecordingStateMachine::command_bytes(command) as u64 + ENTRY_OVERHEAD_BYTES)
                .sum();
            assert!(
                bytes <= self.limits.message,
                "a message has {bytes} bytes, above its limit in {:?}",
                self.limits
            );
        }
        let (to, info) = (NodeId(envelope.to().0), wire::message_info(&envelope.message()));
        let state = self
            .replay
            .states_by_index
            .get(&info.prev_log_index)
            .filter(|_| info.kind == Kind::InstallSnapshot);
        if let (Some(sizes), Body::Extension(Extension::Piece { pieces, .. })) =
            (self.options.sizes, envelope.message().body)
        {
            effects.set_payload_size(sizes.state.div_ceil(pieces.into()));
        }
        let is_note = envelope.message().body == Body::Extension(Extension::StorageCheck);
        let sender = Sender {
            is_leader: self.raft.node().role() == raft::Role::Leader,
            empty_at: (is_note && self.raft.status().is_empty).then(|| effects.step()),
        };
        effects
            .send_with(to, &info, |buffer| *buffer = ServiceMessage(Some(envelope), state.copied(), sender));
    }

    fn schedule_next_task(&mut self, effects: &mut Effects<'_, Self>) {
        if !self.tasks.is_empty() {
            let delay = 1 + mix(effects.clock(), 0) % self.max_task_duration;
            effects.set_timer(
                TASK_TIMER_ID,
                delay.saturating_add(std::mem::take(&mut self.replay.snapshot_time)),
            );
        }
    }

    /// Asserts that a leader which has accepted a proposal is within its limits, which one command may exceed.
    fn check_limits(&self) {
        let (status, slack) = (self.raft.status(), MAX_COMMAND_BYTES + ENTRY_OVERHEAD_BYTES);
        let is_within = |bytes: u64, limit: u64| bytes < limit.saturating_add(slack);
        assert!(
            is_within(status.uncommitted_bytes, self.limits.uncommitted)
                && is_within(status.log_bytes, self.limits.log),
            "a proposal was accepted beyond {:?}: {status:?}",
            self.limits
        );
    }
}

/// Redirects the client if the request failed because this node is not the leader. If the
/// request's outcome is unknown, the client gets no reply, and retries. An overloaded leader rejects the request.
fn report_request_error(command: Command, error: &Error, effects: &mut Effects<'_, Server>) {
    if let Error::NotLeader { hint } = error {
        effects.refuse(command, NotLeader { hint: hint.map(|node| NodeId(node.0)) });
    } else if matches!(error, Error::Overloaded) {
        effects.refuse(command, NotLeader { hint: None });
    } else {
        assert!(matches!(error, Error::OutcomeUnknown), "{error}");
    }
}

impl Observe for Server {
    fn look(&self) -> Observation {
        let first_changed_index =
            self.replay.first_changed_index.map(|from| from.max(self.replay.snapshot.last_index + 1));
        Observation { changed_from: first_changed_index, ..observe_node(self.raft.node()) }
    }

    fn entry(&self, index: Index) -> Entry {
        to_sim_entry(self.raft.node().log().get(index).expect("the checks ask only for entries of the log"))
    }

    fn snapshot(&self) -> (Index, Term) {
        (self.replay.snapshot.last_index, self.replay.snapshot.last_term)
    }

    fn seen(&mut self) {
        self.replay.first_changed_index = None;
    }

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let progress = self.raft.node().progress(raft::NodeId(peer.0))?;
        Some(Progress { match_index: progress.match_index, next_index: progress.next_index })
    }

    fn keeps_next_index_above_match_index(&self) -> bool {
        true
    }

    fn leads_unheard(&self) -> Option<Nanos> {
        Some(self.step_down_timeout + self.raft.node().extra_quorum_timeout())
    }

    fn has_strict_lease(&self) -> bool {
        true
    }

    fn confirms_unchanged_members(&self) -> bool {
        true
    }

    fn membership(&self) -> Option<Membership> {
        (self.options.initial_voter_count > 0).then(|| to_membership(self.raft.members()))
    }
}
