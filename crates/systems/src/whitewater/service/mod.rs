//! Adapter for [`whitewater_raft::service`], the API that services use. It goes through public methods only, with the
//! API's own timers, and with snapshot data that is really split and reassembled.

mod journal;

use crate::whitewater::members::{set_of, shown};
use crate::whitewater::options::Options;
use crate::whitewater::service::journal::{Call, Calls, Disk, Machine, SNAPSHOT_WORDS, attachment};
use crate::whitewater::{observe, wire};
use std::collections::BTreeMap;
use std::time::Duration;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{Kind, MessageInfo, Observation, Observe, Progress};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
use whitewater_raft::service::{
    self as raft, Builder, Envelope, Error, Output, Raft, RequestId, SavedSnapshot,
};
use whitewater_scenario::chance::mix;
use whitewater_scenario::plan::SystemConfig;
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, ElectionTimer, Event, Replica, StartState, System, Unsupported};
use whitewater_sim::words::{NotLeader, Snapshot, StateName, Timer, Transferred};

/// The timer that ends a batch of proposals, and its delay.
const BATCH: u8 = 1;
const BATCH_TIME: Nanos = 200_000;

/// The built-in Raft behind its service API.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Service(Options);

impl System for Service {
    type Replica = Server;

    fn configure(choice: &SystemConfig) -> Result<Self, Unsupported> {
        let is_core_only = |name: &&String| {
            ["single_changes", "recover_wiped"].contains(&name.as_str()) || name.starts_with("honest_")
        };
        if let Some((name, _)) = choice.options.iter().find(|(name, value)| is_core_only(name) && **value > 0)
        {
            return Err(Unsupported(format!("whitewater-service has no option `{name}`")));
        }
        match choice.bugs().next() {
            Some(bug) => Err(Unsupported(format!("whitewater-service has no planted bug `{bug}`"))),
            None => Options::read(choice).map(Self),
        }
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let (options, calls) = (&self.0, Calls::default());
        let has_snapshot = boot.snapshot.last_index > 0;
        let attached = has_snapshot.then(|| effects.attached(boot.snapshot.state));
        let saved = journal::recover(&boot, attached, raft::Members::of(&options.founders(&boot)));
        let machine = Machine { calls: Calls::clone(&calls), salt: mix(boot.luck, effects.step().into()) };
        let raft =
            self.builder(&boot).start(now(effects), Disk { calls: Calls::clone(&calls), saved }, machine);
        let mut server = Server {
            raft: raft.unwrap_or_else(|error| panic!("{error}")),
            calls,
            options: *options,
            leads_unheard: boot.election_timeout.1 + 2 * boot.heartbeat,
            snapshot: boot.snapshot,
            states: BTreeMap::from([(boot.snapshot.last_index, boot.snapshot.state)]),
            offered: None,
            is_capturing: false,
            applied: 0,
            changed_from: None,
            pending: BTreeMap::new(),
            deadline: None,
        };
        server.finish(effects);
        server
    }

    fn abilities(&self) -> &[Ability] {
        self.0.abilities()
    }

    /// With CheckQuorum, a timeout starts no election while a leader is heard. Only scenarios that set it allow for that.
    fn election_timer(&self) -> ElectionTimer {
        if self.0.check_quorum { ElectionTimer::Own } else { ElectionTimer::Unforceable }
    }
}

impl Service {
    fn builder(&self, boot: &StartState<'_>) -> Builder {
        let (options, id, time) = (&self.0, raft::NodeId(boot.node.0), Duration::from_nanos);
        let voters = options.founders(boot);
        let mut builder = if voters.is_empty() { Builder::joining(id) } else { Builder::new(id, voters) };
        if options.lease_reads {
            builder = builder.lease_reads(options.lease_drift);
        }
        if options.max_in_flight > 0 {
            builder = builder.entries_in_flight(options.max_in_flight);
        }
        // The builder rejects timings that some scenarios have on purpose, so these get the nearest valid one.
        let (min, max) = boot.election_timeout;
        builder
            .seed(boot.luck)
            .heartbeat(time(boot.heartbeat.min(min / 2)))
            .election_timeout(time(min)..=time(max.max(min + 1)))
            .pre_vote(options.pre_vote)
            .entries_per_message(options.entries_per_append)
            .snapshot_every(options.snapshot_every)
            .snapshot_chunk_bytes((8 * SNAPSHOT_WORDS as usize).div_ceil(options.snapshot_pieces as usize))
    }
}

fn now(effects: &Effects<'_, Server>) -> Duration {
    Duration::from_nanos(effects.clock())
}

/// An envelope, and the simulator's name for the state of the snapshot in it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Packet(Option<Envelope<Command>>, Option<StateName>);

#[derive(Clone, Copy, Debug)]
enum Request {
    Client(Command),
    /// `None` for the first of two stages.
    Change(Option<Membership>),
    Transfer(NodeId),
}

#[derive(Debug)]
pub(crate) struct Server {
    raft: Raft<Machine, Disk>,
    calls: Calls,
    options: Options,
    leads_unheard: Nanos,
    /// The latest snapshot, and the states of all that the node has had, by their last index.
    snapshot: Snapshot,
    states: BTreeMap<Index, StateName>,
    /// The state of the snapshot in the latest message.
    offered: Option<StateName>,
    /// Whether the next snapshot to be written is the node's own.
    is_capturing: bool,
    /// The last index that the simulator's state machine has applied.
    applied: Index,
    changed_from: Option<Index>,
    pending: BTreeMap<RequestId, Request>,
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
                self.offered = *state;
                self.raft.receive(now, envelope.clone())
            }
            Event::Request { command, read_only } => return self.request(command, read_only, effects),
            Event::DiskFailed => return effects.halt(),
            Event::Message { .. } | Event::Durable(_) => Ok(()),
        };
        result.unwrap_or_else(|error| panic!("{error}"));
        self.finish(effects);
    }

    fn timer(&mut self, _: u8, effects: &mut Effects<'_, Self>) {
        self.finish(effects);
    }

    fn transfer(&mut self, to: NodeId, effects: &mut Effects<'_, Self>) {
        match self.raft.transfer(now(effects), raft::NodeId(to.0)) {
            Ok(id) => _ = self.pending.insert(id, Request::Transfer(to)),
            Err(_) => effects.transferred(to, Transferred::Refused),
        }
        self.finish(effects);
    }

    fn change_members(&mut self, wanted: Membership, effects: &mut Effects<'_, Self>) {
        // New voters are added as learners first. The simulator then asks again.
        let current = shown(self.raft.members());
        let new = wanted.voters & !current.everybody();
        let next = if new == 0 {
            wanted
        } else {
            Membership { learners: current.learners | new, outgoing: 0, ..current }
        };
        match self.raft.change_members(now(effects), set_of(next.voters).iter(), set_of(next.learners).iter())
        {
            Ok(id) => _ = self.pending.insert(id, Request::Change((new == 0).then_some(wanted))),
            Err(_) => effects.change_refused(),
        }
        self.finish(effects);
    }

    fn take_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        self.raft.compact(now(effects)).unwrap_or_else(|error| panic!("{error}"));
        self.finish(effects);
    }

    fn describe(Packet(envelope, _): &Packet) -> MessageInfo {
        envelope.as_ref().map(|envelope| wire::brief(&envelope.message())).unwrap_or_default()
    }
}

impl Server {
    fn request(&mut self, command: Command, read_only: bool, effects: &mut Effects<'_, Self>) {
        let (now, is_read) = (now(effects), read_only && self.options.read_index);
        match if is_read { self.raft.read(now) } else { self.raft.propose(now, command) } {
            Ok(id) => _ = self.pending.insert(id, Request::Client(command)),
            Err(error) => refuse(command, &error, effects),
        }
        // A service polls once per batch of calls, so some proposals wait for the next event.
        if !is_read && self.raft.node().role() == raft::Role::Leader && command.client().is_multiple_of(2) {
            self.replay(effects);
            return effects.set_timer(BATCH, BATCH_TIME);
        }
        self.finish(effects);
    }

    /// Polls until the node is idle, and sets its timer.
    fn finish(&mut self, effects: &mut Effects<'_, Self>) {
        loop {
            let output = self.raft.poll().unwrap_or_else(|error| panic!("{error}"));
            self.replay(effects);
            let Some(output) = output else { break };
            self.carry_out(output, effects);
        }
        let deadline = self.raft.deadline();
        if self.deadline.replace(deadline) != Some(deadline) {
            effects.set_interval_timer(deadline.saturating_sub(now(effects)).as_nanos() as Nanos);
        }
    }

    fn carry_out(&mut self, output: Output<Command, Command>, effects: &mut Effects<'_, Self>) {
        let (id, index, error) = match output {
            Output::Send(envelope) => {
                let (to, info) = (NodeId(envelope.to().0), wire::brief(&envelope.message()));
                let state =
                    self.states.get(&info.prev_log_index).filter(|_| info.kind == Kind::InstallSnapshot);
                return effects
                    .send_with(to, &info, |packet| *packet = Packet(Some(envelope), state.copied()));
            }
            Output::Applied { request, index, result } => {
                assert!(
                    matches!(self.pending.get(&request), Some(Request::Client(asked)) if *asked == result),
                    "{request:?} got the result of {result:?}"
                );
                (request, Some(index), None)
            }
            Output::Readable { request } | Output::Done { request } => (request, None, None),
            Output::Failed { request, error } => (request, None, Some(error)),
            _ => return,
        };
        match (self.pending.remove(&id).expect("a request ends only once"), index, error) {
            (Request::Client(command), Some(index), _) => effects.reply(command, index),
            (Request::Client(command), None, None) => effects.answer(command),
            (Request::Client(command), None, Some(error)) => refuse(command, &error, effects),
            (Request::Change(Some(members)), _, None) => effects.members_changed(members),
            (Request::Change(_), ..) => {}
            (Request::Transfer(to), _, None) => effects.transfer_completed(to),
            (Request::Transfer(to), _, Some(_)) => effects.transferred(to, Transferred::GaveUp),
        }
    }

    /// Passes the recorded calls to the simulator.
    fn replay(&mut self, effects: &mut Effects<'_, Self>) {
        for call in self.calls.take() {
            match call {
                Call::Sync => effects.sync(),
                Call::Capture => self.is_capturing = true,
                Call::Apply(index, command) => {
                    self.skip_to(index - 1, effects);
                    effects.apply(index, Some(command));
                    self.applied = index;
                }
                Call::Restore(data) => {
                    assert!(
                        effects.attached(self.snapshot.state).starts_with(&data),
                        "restored other data than it stored"
                    );
                    effects.restore(self.snapshot);
                    self.applied = self.snapshot.last_index;
                }
                Call::Write { hard_state, snapshot, suffix } => {
                    let suffix = suffix.as_ref().map(|(from, entries)| (*from, &entries[..]));
                    self.changed_from =
                        self.changed_from.into_iter().chain(suffix.map(|(from, _)| from)).min();
                    match snapshot.filter(|snapshot| snapshot.last_index > 0) {
                        Some(saved) => {
                            self.name(&saved, effects);
                            effects.write_snapshot(hard_state, self.snapshot, suffix);
                        }
                        None if hard_state.is_none() && suffix.is_none() => {}
                        None => effects.write(hard_state, suffix),
                    }
                }
            }
        }
        self.skip_to(self.raft.node().last_applied(), effects);
    }

    /// Applies the no-ops and configurations up to `index`, which the state machine does not see.
    fn skip_to(&mut self, index: Index, effects: &mut Effects<'_, Self>) {
        (self.applied + 1..=index).for_each(|index| effects.apply(index, None));
        self.applied = self.applied.max(index);
    }

    /// Finds the simulator's state for a snapshot that the node writes.
    fn name(&mut self, saved: &SavedSnapshot, effects: &mut Effects<'_, Self>) {
        let state = if std::mem::take(&mut self.is_capturing) {
            self.skip_to(saved.last_index, effects);
            let state = effects.capture();
            effects.attach(state, &attachment(saved));
            state
        } else {
            let is_intact = |state: &StateName| effects.attached(*state) == attachment(saved);
            self.offered.filter(is_intact).expect("the chunks add up to the leader's snapshot")
        };
        self.snapshot = Snapshot { last_index: saved.last_index, last_term: saved.last_term, state };
        self.states.insert(saved.last_index, state);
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
        journal::entry(self.raft.node().log().get(index).expect("the checks ask only for entries of the log"))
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
        Some(self.leads_unheard)
    }

    fn has_strict_lease(&self) -> bool {
        true
    }

    fn membership(&self) -> Option<Membership> {
        (self.options.members > 0).then(|| shown(self.raft.members()))
    }
}
