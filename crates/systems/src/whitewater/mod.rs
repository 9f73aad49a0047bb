//! Adapter for the built-in Raft and its planted bugs.
//!
//! | contents | module |
//! |---|---|
//! | the system, its replica, and what the checkers observe | this module |
//! | translation of the node's effects to the simulator's | `effects` |
//! | the list of faulty drivers | `driver` |
//! | membership conversions | `members` |
//! | scenario options | `options` |
//! | how faulty drivers modify messages | `faulty_messages` |
//! | detection of the steps that a planted bug affects | `bug_steps` |
//! | the same node behind its service API, as a second system | `service` |
//! | owned messages for the simulated network | `wire` |
//!
//! The node and the simulator have almost the same effects, so the adapter mostly converts types. A
//! planted bug either replaces a rule in the node's rule table or selects a faulty [`Driver`].

mod bug_steps;
pub mod bugs;
mod driver;
mod effects;
mod faulty_messages;
mod members;
mod options;
pub(crate) mod service;
mod tables;
mod wire;

pub use crate::whitewater::driver::Driver;
pub use crate::whitewater::options::{HONEST_AFTER, HONEST_IN};
pub use crate::whitewater::wire::Wire;

use crate::whitewater::bug_steps::{EffectHasher, ShadowNodes};
use crate::whitewater::effects::{DriverSink, DriverState};
use crate::whitewater::options::Options;
use crate::whitewater::tables::RuleTables;
use std::borrow::Cow;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{MessageInfo, Observation, Observe, Progress, Role};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
use whitewater_raft::message::{Body, Message};
use whitewater_raft::node::{Node, Refused};
use whitewater_raft::quorum::majority;
use whitewater_raft::rules::{FeatureRules, Rules};
use whitewater_raft::types as raft;
use whitewater_scenario::plan::SystemConfig;
use whitewater_sim::contract_types::{HardState, NotLeader, Timer, Transferred};
use whitewater_sim::effects::Effects;
use whitewater_sim::explore::fingerprint;
use whitewater_sim::replica::{Ability, Event, Replica, StartState, System, Unsupported};

/// The built-in Raft as a system under test, with a scenario's rules and options.
#[derive(Clone, Copy, Debug)]
pub struct Whitewater {
    rules: RuleTables,
    has_custom_rules: bool,
    driver: Driver,
    options: Options,
}

impl Whitewater {
    /// Replaces the table of core rules.
    #[must_use]
    pub fn with_rules(self, rules: Rules<Command>) -> Self {
        Self { rules: RuleTables { core: rules, ..self.rules }, has_custom_rules: true, ..self }
    }

    /// Replaces the table of feature rules.
    #[must_use]
    pub fn with_feature_rules(self, features: FeatureRules<Command>) -> Self {
        Self { rules: RuleTables { features, ..self.rules }, has_custom_rules: true, ..self }
    }
}

/// The lease duration of [`Driver::TrustsItsLease`], in heartbeat intervals.
const LEASE_HEARTBEATS: Nanos = 10;

impl System for Whitewater {
    type Replica = Server;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        let (rules, driver) = bugs::inject_bugs(config.bugs())?;
        Ok(Self { rules, has_custom_rules: false, driver, options: Options::from_config(config)? })
    }

    fn treats_nodes_alike(&self) -> bool {
        !self.has_custom_rules
    }

    fn explorable(&self) -> Result<(), Unsupported> {
        let reason = "depend on step numbers, which explore does not model; remove them";
        let to_error = |_| Err(Unsupported(format!("{HONEST_AFTER} and {HONEST_IN} {reason}")));
        self.options.bug_limits.map_or(Ok(()), to_error)
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let options = &self.options;
        let is_bug_disabled = options.bug_limits.is_some_and(|limits| limits.disables_bug_in(effects.step()));
        let (rules, driver) = match (is_bug_disabled, self.driver) {
            (true, _) => (RuleTables::CORRECT, Driver::Honest),
            (false, Driver::RestoresOnlyItsOwn) if options.snapshot_every == u64::MAX => {
                (self.rules, Driver::RestoresNothingAtStart)
            }
            (false, driver) => (self.rules, driver),
        };
        let (hard_state, log) = recover(driver, &start_state);
        if start_state.torn.is_some() && driver == Driver::AcceptsTornRecords {
            effects.mark_bug_triggered();
        }
        let config = raft::Config {
            id: raft::NodeId(start_state.node.0),
            voters: options.initial_voters(&start_state),
            entries_per_append: options.entries_per_append,
            snapshot_every: options.snapshot_every,
        };
        let stored = to_stored(hard_state, &start_state, &log);
        let mut driver_state = DriverState::new(driver, start_state.heartbeat, *options);
        driver_state.on_recovery(start_state.snapshot.last_index, &log, effects);
        let (features, now) =
            (options.features(&start_state), if options.needs_clock() { effects.clock() } else { 0 });
        let shadows = options.bug_limits.map(|limits| {
            let reference = Node::start_with(
                features,
                now,
                config.clone(),
                Rules::PAPER,
                stored.clone(),
                &mut EffectHasher::new(
                    members::snapshot_members(&stored.snapshot, effects),
                    options.snapshot_chunks,
                ),
            );
            ShadowNodes::new(limits, (self.rules, self.driver), reference)
        });
        let sink = &mut DriverSink { driver_state: &mut driver_state, effects };
        let mut node = Node::start_with(features, now, config, rules.core, stored, sink);
        node.set_feature_rules(rules.features);
        if let Cow::Borrowed(_) = log {
            // The log equals the one on disk, so no entry counts as changed.
            node.mark_log_seen();
        }
        driver_state.finish_step(effects);
        driver_state.bug_state.started = true;
        let shadows = shadows.map(|shadows| shadows.with_planted_node(&node));
        Server {
            node,
            driver_state,
            last_request_index: Vec::new(),
            needs_time: options.needs_clock(),
            read_index: options.read_index,
            step_down_timeout: options.step_down_timeout(&start_state),
            pending_membership: None,
            has_custom_rules: self.has_custom_rules,
            shadows,
        }
    }

    fn abilities(&self) -> &'static [Ability] {
        self.options.abilities()
    }
}

/// Converts the recovered state to the node's types.
fn to_stored(hard_state: HardState, start_state: &StartState<'_>, log: &[Entry]) -> raft::Stored<Command> {
    raft::Stored {
        hard_state: raft::HardState {
            current_term: hard_state.term,
            voted_for: hard_state.vote.map(|node| raft::NodeId(node.0)),
        },
        snapshot: raft::Snapshot {
            last_index: start_state.snapshot.last_index,
            last_term: start_state.snapshot.last_term,
            state: start_state.snapshot.state.0,
        },
        entries: collect_with_headroom(
            log.iter().map(|entry| raft::Entry { term: entry.term, command: entry.command }),
        ),
    }
}

/// Collects the entries with spare capacity, so that the first append does not reallocate. The
/// capacity is a power of two, so that the next node to start can reuse the allocation.
fn collect_with_headroom<E>(entries: impl ExactSizeIterator<Item = E>) -> Vec<E> {
    let mut log = Vec::with_capacity((entries.len() + 1).next_power_of_two());
    log.extend(entries);
    log
}

/// The hard state and log that the node recovers. The simulator has already dropped any torn record;
/// [`Driver::AcceptsTornRecords`] puts it back.
fn recover<'a>(driver: Driver, start_state: &StartState<'a>) -> (HardState, Cow<'a, [Entry]>) {
    let (mut hard_state, mut log) = (start_state.hard_state, Cow::Borrowed(start_state.log));
    if let Some(torn) = start_state.torn.filter(|_| driver == Driver::AcceptsTornRecords) {
        hard_state = torn.hard_state.unwrap_or(hard_state);
        if let Some((from, entries)) = torn.suffix {
            log.to_mut().truncate((from - start_state.snapshot.last_index) as usize - 1);
            log.to_mut().extend_from_slice(entries);
        }
    }
    (hard_state, log)
}

/// A built-in Raft node and its driver.
#[derive(Debug)]
pub struct Server {
    node: Node<Command>,
    driver_state: DriverState,
    /// For each client, the log index of its last request that this node accepted as leader.
    last_request_index: Vec<Index>,
    /// Whether the node's clock must be set before each event.
    needs_time: bool,
    /// Whether reads use ReadIndex instead of the log.
    read_index: bool,
    /// With CheckQuorum, the maximum time before a leader without a quorum steps down.
    step_down_timeout: Option<Nanos>,
    /// The target of the membership change in progress.
    pending_membership: Option<Membership>,
    /// Whether the rules come from [`Whitewater::with_rules`], and so may read any state in any role.
    has_custom_rules: bool,
    /// Detects the steps that a planted bug affects, if the scenario enables this.
    shadows: Option<Box<ShadowNodes>>,
}

impl Replica for Server {
    type Message = Wire;

    fn handle(&mut self, event: Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        if self.needs_time {
            self.node.set_clock(effects.clock());
        }
        if self.shadows.is_some() {
            self.detect_bug_on_event(&event, effects);
        }
        let driver = self.driver_state.driver;
        match event {
            Event::Timer(timer) => self.timer(timer, effects),
            Event::DiskFailed if driver == Driver::IgnoresWriteErrors => {
                self.driver_state.bug_state.write_failed = true;
                effects.mark_bug_triggered();
            }
            Event::DiskFailed => effects.halt(),
            Event::Durable(up_to) => {
                let up_to = self.assumed_durable_index(up_to);
                self.node.durable(up_to, &mut DriverSink { driver_state: &mut self.driver_state, effects });
            }
            Event::Message { from, message } => {
                self.receive(raft::NodeId(from.0), message.as_message(), effects)
            }
            Event::Request { command, read_only } => self.handle_request(command, read_only, effects),
        }
        if self.pending_membership.is_some() {
            self.report_membership_change(effects);
        }
        self.driver_state.finish_step(effects);
    }

    fn transfer(&mut self, to: NodeId, effects: &mut Effects<'_, Self>) {
        // The node needs a clock to time out the transfer.
        self.needs_time = true;
        self.node.set_clock(effects.clock());
        let target = raft::NodeId(to.0);
        if self.shadows.is_some() {
            self.detect_bug_on_transfer(target, effects);
        }
        let Self { node, driver_state, .. } = self;
        if !node.transfer(target, &mut DriverSink { driver_state, effects }) {
            effects.transferred(to, Transferred::Refused);
        }
        self.driver_state.finish_step(effects);
    }

    fn change_members(&mut self, target: Membership, effects: &mut Effects<'_, Self>) {
        self.node.set_clock(effects.clock());
        if self.shadows.is_some() {
            self.detect_bug_on_membership_change(target, effects);
        }
        self.propose_membership(target, effects);
        self.driver_state.finish_step(effects);
    }

    fn take_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        if self.shadows.is_some() {
            self.detect_bug_on_snapshot(effects);
        }
        let Self { node, driver_state, .. } = self;
        node.compact(&mut DriverSink { driver_state, effects });
        self.driver_state.finish_step(effects);
    }

    fn fingerprint(&self) -> Option<u64> {
        let Self { node, driver_state, last_request_index, pending_membership, needs_time, .. } = self;
        let role_state = self.has_custom_rules.then(|| (&node.state().votes, &node.state().progress));
        Some(fingerprint(&(
            node,
            &driver_state.bug_state,
            driver_state.delayed_hard_state,
            driver_state.needs_sync,
            last_request_index,
            pending_membership,
            needs_time,
            role_state,
        )))
    }

    fn fingerprint_of(message: &Wire) -> Option<u64> {
        Some(fingerprint(&(&message.header, &message.entries)))
    }

    fn describe(message: &Wire) -> MessageInfo {
        wire::message_info(&message.as_message())
    }

    fn entries(message: &Wire) -> Option<Vec<Entry>> {
        matches!(message.header.body, Body::AppendEntries { .. }).then(|| message.entries())
    }
}

impl Server {
    /// The index that the driver treats as durable once an fsync up to `up_to` has completed.
    fn assumed_durable_index(&self, up_to: Index) -> Index {
        let covers_all = self.driver_state.driver == Driver::SyncCoversLaterWrites;
        if covers_all { self.driver_state.bug_state.last_written } else { up_to }
    }

    /// Passes a timeout to the node. [`Driver::SameTimeout`] also uses the interval timer for elections,
    /// so the node's role determines which timeout it is.
    fn timer(&mut self, timer: Timer, effects: &mut Effects<'_, Self>) {
        let Self { node, driver_state, .. } = self;
        let is_election_timer =
            driver_state.driver == Driver::SameTimeout && node.role() != raft::Role::Leader;
        let sink = &mut DriverSink { driver_state, effects };
        match timer {
            Timer::Election => node.election_timeout(sink),
            Timer::Interval if is_election_timer => node.election_timeout(sink),
            Timer::Interval => node.heartbeat_timeout(sink),
        }
    }

    fn receive(
        &mut self,
        from: raft::NodeId,
        message: Message<'_, Command>,
        effects: &mut Effects<'_, Self>,
    ) {
        let Self { node, driver_state, .. } = self;
        if matches!(message.body, Body::AppendEntriesReply(_)) && message.term == node.current_term() {
            driver_state.record_reply(from, effects);
        }
        let message = if driver_state.driver == Driver::Honest {
            message
        } else if let Some(message) =
            driver_state.filter_incoming((from, message), node.current_term(), effects)
        {
            message
        } else {
            return;
        };
        node.receive(from, message, &mut DriverSink { driver_state, effects });
    }

    fn handle_request(&mut self, command: Command, read_only: bool, effects: &mut Effects<'_, Self>) {
        if read_only && self.serves_read_locally(effects.clock()) {
            effects.mark_bug_triggered();
            return effects.answer(command);
        }
        let is_read = read_only && self.read_index;
        if !is_read && self.is_pending(command) {
            return;
        }
        let Self { node, driver_state, last_request_index, .. } = self;
        let sink = &mut DriverSink { driver_state, effects };
        let outcome = match is_read {
            true => node.read(command.word(), sink).map(|()| None),
            false => node.request(command, sink).map(Some),
        };
        match outcome {
            Ok(None) => {}
            Ok(Some(index)) => {
                let client = command.client() as usize;
                last_request_index.resize(last_request_index.len().max(client + 1), 0);
                last_request_index[client] = index;
                if driver_state.driver == Driver::AnswersBeforeCommit && !read_only {
                    effects.mark_bug_triggered();
                    effects.reply(command, index);
                }
            }
            Err(Refused::NotLeader { hint }) => {
                let self_hint =
                    Some(node.state().id).filter(|_| driver_state.driver == Driver::RedirectsToItself);
                if self_hint.is_some() {
                    effects.mark_bug_triggered();
                }
                let hint = self_hint.or(hint).map(|node| NodeId(node.0));
                effects.refuse(command, NotLeader { hint });
            }
        }
    }

    /// Returns true if this leader has appended the command in the current term but not yet committed
    /// it. The client gets its reply on commit, so a retry need not be appended again, which would only
    /// add load to a slow cluster.
    fn is_pending(&self, command: Command) -> bool {
        let Self { node, last_request_index, .. } = self;
        let index = last_request_index.get(command.client() as usize).copied().unwrap_or(0);
        let entry = node.log().get(index).filter(|_| index > node.commit_index());
        node.role() == raft::Role::Leader
            && entry.is_some_and(|entry| entry.term == node.current_term() && entry.command == Some(command))
    }

    /// Returns true if the driver serves reads from local state. The correct driver never does.
    fn serves_read_locally(&self, now: Nanos) -> bool {
        let is_leader = self.node.role() == raft::Role::Leader;
        let driver = self.driver_state.driver;
        driver == Driver::ReadsFromFollowers
            || is_leader && driver == Driver::ReadsLocally
            || is_leader && driver == Driver::TrustsItsLease && self.has_lease(now)
    }

    /// Returns true if the leader has committed an entry in its term and a majority has replied within
    /// the lease period. The bug is that this period is longer than an election.
    fn has_lease(&self, now: Nanos) -> bool {
        let Self { node, driver_state, .. } = self;
        let since = now.saturating_sub(LEASE_HEARTBEATS * driver_state.heartbeat);
        let replied = driver_state.bug_state.count_replied_since(since);
        let committed_in_term = node.log().term_at(node.commit_index()) == Some(node.current_term());
        committed_in_term && replied + 1 >= majority(node.state().voters.len())
    }
}

#[inline]
fn observe<C>(node: &Node<C>) -> Observation {
    let role = match node.role() {
        raft::Role::Follower => Role::Follower,
        raft::Role::Candidate => Role::Candidate,
        raft::Role::Leader => Role::Leader,
    };
    Observation {
        role,
        term: node.current_term(),
        commit_index: node.commit_index(),
        last_applied: node.last_applied(),
        last_index: node.log().last_index(),
        changed_from: node.log().changed_from(),
    }
}

impl Observe for Server {
    fn look(&self) -> Observation {
        observe(&self.node)
    }

    fn entry(&self, index: Index) -> Entry {
        match self.node.log().get(index) {
            Some(entry) => Entry { term: entry.term, command: entry.command },
            None => panic!("asked for entry {index} of {}", self.node.log().last_index()),
        }
    }

    fn snapshot(&self) -> (Index, Term) {
        let snapshot = self.node.log().snapshot();
        (snapshot.last_index, snapshot.last_term)
    }

    fn seen(&mut self) {
        self.node.mark_log_seen();
    }

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let progress = self.node.progress(raft::NodeId(peer.0))?;
        Some(Progress { match_index: progress.match_index, next_index: progress.next_index })
    }

    fn leads_unheard(&self) -> Option<Nanos> {
        self.step_down_timeout
    }

    fn has_strict_lease(&self) -> bool {
        true
    }

    fn membership(&self) -> Option<Membership> {
        self.driver_state.has_dynamic_membership().then(|| members::to_membership(&self.node.state().members))
    }
}
