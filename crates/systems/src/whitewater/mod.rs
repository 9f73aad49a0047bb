//! Adapter for the built-in Raft and its planted bugs.
//!
//! | contents | module |
//! |---|---|
//! | the system, its replica, and what the checkers observe | this module |
//! | translation of the node's effects to the simulator's | `effects` |
//! | the list of faulty drivers | `driver` |
//! | membership conversions | `members` |
//! | scenario options | `options` |
//! | the timing of etcd and Consul | `habits` |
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
mod habits;
mod members;
mod options;
pub(crate) mod service;
mod wire;

pub use crate::whitewater::driver::Driver;
pub use crate::whitewater::options::{HONEST_AFTER, HONEST_IN};
pub use crate::whitewater::wire::Wire;

use crate::whitewater::bug_steps::{EffectHasher, ShadowNodes};
use crate::whitewater::effects::{DriverEffects, DriverState};
use crate::whitewater::habits::Habits;
use crate::whitewater::options::Options;
use std::borrow::Cow;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{MessageInfo, Observation, Observe, Progress, Role};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
use whitewater_raft::message::{Body, Message};
use whitewater_raft::node::{Node, Refused};
use whitewater_raft::quorum::majority;
use whitewater_raft::rules::Rules;
use whitewater_raft::types as raft;
use whitewater_scenario::plan::SystemConfig;
use whitewater_sim::contract_types::{HardState, NotLeader, Timer, Transferred};
use whitewater_sim::effects::Effects;
use whitewater_sim::explore::fingerprint;
use whitewater_sim::replica::{Ability, Event, Replica, StartState, System, Unsupported};

/// The built-in Raft as a system under test, with a scenario's rules and options.
#[derive(Clone, Copy, Debug)]
pub struct Whitewater {
    rules: Rules<Command>,
    has_custom_rules: bool,
    driver: Driver,
    options: Options,
}

impl Whitewater {
    /// Replaces the node's rules: the functions that implement the Raft paper's decisions.
    #[must_use]
    pub fn with_rules(self, rules: Rules<Command>) -> Self {
        Self { rules, has_custom_rules: true, ..self }
    }
}

/// The lease duration of [`Driver::TrustsItsLease`], in heartbeat intervals.
const OVERLONG_LEASE_IN_HEARTBEATS: Nanos = 10;

impl System for Whitewater {
    type Replica = Server;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        let (rules, driver) = bugs::inject_bugs(config.bugs())?;
        Ok(Self { rules, has_custom_rules: false, driver, options: Options::from_config(config)? })
    }

    fn effective_option(&self, name: &str) -> Option<u64> {
        self.options.effective_value(name)
    }

    fn treats_nodes_alike(&self) -> bool {
        !self.has_custom_rules
    }

    fn explorable(&self) -> Result<(), Unsupported> {
        if self.options.habits.concern_the_driver() {
            let reason = "explore does not model the timers and the forwarding of a preset; remove `preset` and its options";
            return Err(Unsupported(reason.to_owned()));
        }
        let reason = "depend on step numbers, which explore does not model; remove them";
        let unsupported_error = |_| Err(Unsupported(format!("{HONEST_AFTER} and {HONEST_IN} {reason}")));
        self.options.bug_disabled_steps.map_or(Ok(()), unsupported_error)
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let options = &self.options.with_sizes(effects.sizes());
        let is_bug_disabled = options
            .bug_disabled_steps
            .is_some_and(|disabled_steps| disabled_steps.disables_bug_in(effects.step()));
        let (rules, driver) = match (is_bug_disabled, self.driver) {
            (true, _) => (Rules::PAPER, Driver::Honest),
            (false, Driver::RestoresOnlyItsOwn) if options.snapshot_every == u64::MAX => {
                (self.rules, Driver::RestoresNothingAtStart)
            }
            (false, driver) => (self.rules, driver),
        };
        let (hard_state, log) = recover_from_disk(driver, &start_state);
        if start_state.torn.is_some() && driver == Driver::AcceptsTornRecords {
            effects.mark_bug_triggered();
        }
        let config = raft::Config {
            id: raft::NodeId(start_state.node.0),
            voters: options.initial_voters(&start_state),
            entries_per_append: options.entries_per_append,
            snapshot_every: options.snapshot_every,
        };
        let stored_state = to_stored_state(hard_state, &start_state, &log);
        let mut driver_state = DriverState::new(driver, start_state.heartbeat, *options);
        driver_state.habits = Habits::new(options.habits, options.lease_reads, &start_state, effects);
        driver_state.on_recovery(start_state.snapshot.last_index, &log, effects);
        let (features, now) =
            (options.features(&start_state), if options.needs_clock() { effects.clock() } else { 0 });
        let shadow_nodes = options.bug_disabled_steps.map(|disabled_steps| {
            let correct_node = Node::start_with(
                features,
                now,
                config.clone(),
                Rules::PAPER,
                stored_state.clone(),
                &mut EffectHasher::new(
                    members::snapshot_members(&stored_state.snapshot, effects),
                    options.chunks_per_snapshot,
                ),
            );
            ShadowNodes::new(disabled_steps, (self.rules, self.driver), correct_node)
        });
        let driver_effects = &mut DriverEffects { driver_state: &mut driver_state, effects };
        let mut node = Node::start_with(features, now, config, rules, stored_state, driver_effects);
        if let Cow::Borrowed(_) = log {
            // The recovered log equals the log on disk, so report no changed entries to the checkers.
            node.mark_log_seen();
        }
        driver_state.finish_step(effects);
        driver_state.faulty_driver_state.is_startup_complete = true;
        let shadow_nodes = shadow_nodes.map(|shadow_nodes| shadow_nodes.with_buggy_node(&node));
        Server {
            node,
            driver_state,
            last_index_by_client: Vec::new(),
            needs_clock: options.needs_clock(),
            uses_read_index: options.read_index,
            step_down_timeout: options.step_down_timeout(&start_state),
            pending_membership: None,
            has_custom_rules: self.has_custom_rules,
            shadow_nodes,
        }
    }

    fn untested() -> Vec<&'static str> {
        vec!["a durable state machine"]
    }

    fn abilities(&self) -> &'static [Ability] {
        self.options.abilities()
    }
}

/// Converts the recovered state to the node's types.
fn to_stored_state(
    hard_state: HardState,
    start_state: &StartState<'_>,
    log: &[Entry],
) -> raft::Stored<Command> {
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
        entries: collect_with_spare_capacity(
            log.iter().map(|entry| raft::Entry { term: entry.term, command: entry.command }),
        ),
    }
}

/// Collects the entries with spare capacity, so that the first append does not reallocate. The
/// capacity is a power of two, so that the next node to start can reuse the allocation.
fn collect_with_spare_capacity<E>(entries: impl ExactSizeIterator<Item = E>) -> Vec<E> {
    let mut log = Vec::with_capacity((entries.len() + 1).next_power_of_two());
    log.extend(entries);
    log
}

/// Returns the hard state and log that the node recovers from disk. The simulator has already
/// dropped a torn (partly written) record, but [`Driver::AcceptsTornRecords`] applies it anyway.
fn recover_from_disk<'a>(driver: Driver, start_state: &StartState<'a>) -> (HardState, Cow<'a, [Entry]>) {
    let (mut hard_state, mut log) = (start_state.hard_state, Cow::Borrowed(start_state.log));
    if let Some(torn_record) = start_state.torn.filter(|_| driver == Driver::AcceptsTornRecords) {
        hard_state = torn_record.hard_state.unwrap_or(hard_state);
        if let Some((from, entries)) = torn_record.suffix {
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
    last_index_by_client: Vec<Index>,
    /// Whether the adapter must pass the current time to the node before each event, for features that
    /// measure time, such as leases and leadership transfer.
    needs_clock: bool,
    /// Whether reads use ReadIndex instead of the log.
    uses_read_index: bool,
    /// With CheckQuorum, the maximum time before a leader without a quorum steps down.
    step_down_timeout: Option<Nanos>,
    /// The target configuration of the membership change in progress, if there is one.
    pending_membership: Option<Membership>,
    /// Whether the user replaced the rules with [`Whitewater::with_rules`]. Custom rules may read the
    /// votes and the replication progress in any role, so the fingerprint must then include both.
    has_custom_rules: bool,
    /// Buggy and correct copies of the node, which detect the steps that a planted bug affects.
    /// `None` unless the scenario sets [`HONEST_AFTER`] or [`HONEST_IN`].
    shadow_nodes: Option<Box<ShadowNodes>>,
}

impl Replica for Server {
    type Message = Wire;

    #[inline]
    fn handle(&mut self, event: Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        if self.needs_clock {
            if self.driver_state.habits.is_some() {
                return self.handle_with_habits(event, effects);
            }
            self.node.set_clock(effects.clock());
        }
        self.handle_event(event, effects);
    }

    fn timer(&mut self, timer_id: u8, effects: &mut Effects<'_, Self>) {
        self.handle_habit_timer(timer_id, effects);
    }

    fn transfer(&mut self, to: NodeId, effects: &mut Effects<'_, Self>) {
        // The node needs a clock to time out the transfer.
        self.needs_clock = true;
        self.resume_after_sync(effects);
        self.node.set_clock(self.node_time(effects));
        let target = raft::NodeId(to.0);
        if self.shadow_nodes.is_some() {
            self.detect_bug_on_transfer(target, effects);
        }
        let Self { node, driver_state, .. } = self;
        if !node.transfer(target, &mut DriverEffects { driver_state, effects }) {
            effects.transferred(to, Transferred::Refused);
        }
        self.driver_state.finish_step(effects);
        self.finish_step_with_habits(effects);
    }

    fn change_members(&mut self, target: Membership, effects: &mut Effects<'_, Self>) {
        self.resume_after_sync(effects);
        self.node.set_clock(self.node_time(effects));
        if self.shadow_nodes.is_some() {
            self.detect_bug_on_membership_change(target, effects);
        }
        self.propose_membership(target, effects);
        self.driver_state.finish_step(effects);
        self.finish_step_with_habits(effects);
    }

    fn take_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        self.resume_after_sync(effects);
        if self.shadow_nodes.is_some() {
            self.detect_bug_on_snapshot(effects);
        }
        let Self { node, driver_state, .. } = self;
        node.compact(&mut DriverEffects { driver_state, effects });
        self.driver_state.finish_step(effects);
        self.finish_step_with_habits(effects);
    }

    fn fingerprint(&self) -> Option<u64> {
        let Self { node, driver_state, last_index_by_client, pending_membership, needs_clock, .. } = self;
        let votes_and_progress = self.has_custom_rules.then(|| (&node.state().votes, &node.state().progress));
        Some(fingerprint(&(
            node,
            &driver_state.faulty_driver_state,
            driver_state.delayed_hard_state,
            driver_state.has_delayed_fsync,
            last_index_by_client,
            pending_membership,
            needs_clock,
            votes_and_progress,
        )))
    }

    fn fingerprint_of(message: &Wire) -> Option<u64> {
        Some(fingerprint(&(&message.header, &message.entries)))
    }

    fn describe(message: &Wire) -> MessageInfo {
        if let Some(relayed) = message.relayed {
            return relayed.info(message.header.term);
        }
        wire::message_info(&message.as_message())
    }

    fn log_position(message: &Wire) -> Option<(Index, Term)> {
        wire::log_position(&message.header)
    }

    fn entries(message: &Wire) -> Option<Vec<Entry>> {
        matches!(message.header.body, Body::AppendEntries { .. }).then(|| message.to_sim_entries())
    }
}

impl Server {
    // One copy, so that the node's handlers have one caller and are inlined into it.
    #[inline(never)]
    fn handle_event(&mut self, event: Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        if self.shadow_nodes.is_some() {
            self.detect_bug_on_event(&event, effects);
        }
        let driver = self.driver_state.driver;
        match event {
            Event::Timer(timer) => self.handle_timeout(timer, effects),
            Event::DiskFailed if driver == Driver::IgnoresWriteErrors => {
                self.driver_state.faulty_driver_state.has_write_failed = true;
                effects.mark_bug_triggered();
            }
            Event::DiskFailed => effects.halt(),
            Event::Durable(synced_index) => {
                let synced_index = self.assumed_durable_index(synced_index);
                self.node.durable(
                    synced_index,
                    &mut DriverEffects { driver_state: &mut self.driver_state, effects },
                );
            }
            // Its sender has `forward`, although this node has not.
            Event::Message {
                message: &Wire { relayed: Some(wire::Relayed::Request { command, read_only }), .. },
                ..
            } => self.handle_request(command, read_only, effects),
            Event::Message {
                from,
                message: &Wire { relayed: Some(wire::Relayed::ReadIndex { id }), .. },
            } => self.request_read_index(from, id, effects),
            Event::Message { from, message } => {
                self.receive(raft::NodeId(from.0), message.as_message(), effects)
            }
            Event::Request { command, read_only } => self.handle_request(command, read_only, effects),
        }
        if !self.driver_state.read_indexes.is_empty() {
            self.report_read_indexes(effects);
        }
        if self.pending_membership.is_some() {
            self.report_membership_change(effects);
        }
        self.driver_state.finish_step(effects);
    }

    /// The index that the driver treats as durable once an fsync up to `synced_index` has completed.
    fn assumed_durable_index(&self, synced_index: Index) -> Index {
        let assumes_all_writes_synced = self.driver_state.driver == Driver::SyncCoversLaterWrites;
        if assumes_all_writes_synced {
            self.driver_state.faulty_driver_state.last_written_index
        } else {
            synced_index
        }
    }

    fn announce_commit(&mut self, follower: NodeId, effects: &mut Effects<'_, Self>) {
        let Self { node, driver_state, .. } = self;
        node.announce_commit(raft::NodeId(follower.0), &mut DriverEffects { driver_state, effects });
    }

    /// Passes a timeout to the node. [`Driver::SameTimeout`] uses the interval timer for both
    /// elections and heartbeats, so the node's role determines which of the two has expired.
    fn handle_timeout(&mut self, timer: Timer, effects: &mut Effects<'_, Self>) {
        let Self { node, driver_state, .. } = self;
        let is_election_timer =
            driver_state.driver == Driver::SameTimeout && node.role() != raft::Role::Leader;
        let driver_effects = &mut DriverEffects { driver_state, effects };
        match timer {
            Timer::Election => node.election_timeout(driver_effects),
            Timer::Interval if is_election_timer => node.election_timeout(driver_effects),
            Timer::Interval => node.heartbeat_timeout(driver_effects),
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
            driver_state.tamper_with_incoming((from, message), node.current_term(), effects)
        {
            message
        } else {
            return;
        };
        node.receive(from, message, &mut DriverEffects { driver_state, effects });
    }

    fn handle_request(&mut self, command: Command, read_only: bool, effects: &mut Effects<'_, Self>) {
        if read_only && self.serves_read_locally(effects.clock()) {
            effects.mark_bug_triggered();
            return effects.answer(command);
        }
        let is_read_index_request = read_only && self.uses_read_index;
        if !is_read_index_request && self.is_command_in_flight(command) {
            return;
        }
        let Self { node, driver_state, last_index_by_client, .. } = self;
        let driver_effects = &mut DriverEffects { driver_state, effects };
        let outcome = match is_read_index_request {
            true => node.read(command.word(), driver_effects).map(|()| None),
            false => node.request(command, driver_effects).map(Some),
        };
        match outcome {
            Ok(None) => {}
            Ok(Some(index)) => {
                let client_index = command.client() as usize;
                last_index_by_client.resize(last_index_by_client.len().max(client_index + 1), 0);
                last_index_by_client[client_index] = index;
                if driver_state.driver == Driver::AnswersBeforeCommit && !read_only {
                    effects.mark_bug_triggered();
                    effects.reply(command, index);
                }
            }
            Err(Refused::NotLeader { hint: leader_hint }) => {
                let redirect_to_self =
                    (driver_state.driver == Driver::RedirectsToItself).then_some(node.state().id);
                if redirect_to_self.is_some() {
                    effects.mark_bug_triggered();
                }
                let leader_hint = redirect_to_self.or(leader_hint).map(|node| NodeId(node.0));
                effects.refuse(command, NotLeader { hint: leader_hint });
            }
        }
    }

    /// Returns true if this leader has appended the command in the current term but not committed it
    /// yet. A retry of such a command is ignored: the client gets its reply on commit, and a second
    /// log entry would only add load to a slow cluster.
    fn is_command_in_flight(&self, command: Command) -> bool {
        let Self { node, last_index_by_client, .. } = self;
        let index = last_index_by_client.get(command.client() as usize).copied().unwrap_or(0);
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
            || is_leader && driver == Driver::TrustsItsLease && self.has_overlong_lease(now)
    }

    /// Returns true if the leader has committed an entry in its term and a majority has replied
    /// within the lease period. The planted bug is that the lease period outlasts an election.
    fn has_overlong_lease(&self, now: Nanos) -> bool {
        let Self { node, driver_state, .. } = self;
        let lease_window_start =
            now.saturating_sub(OVERLONG_LEASE_IN_HEARTBEATS * driver_state.heartbeat_interval);
        let reply_count = driver_state.faulty_driver_state.count_replied_since(lease_window_start);
        let has_committed_in_term = node.log().term_at(node.commit_index()) == Some(node.current_term());
        has_committed_in_term && reply_count + 1 >= majority(node.state().voters.len())
    }
}

#[inline]
fn observe_node<C>(node: &Node<C>) -> Observation {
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
        observe_node(&self.node)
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

    fn keeps_next_index_above_match_index(&self) -> bool {
        true
    }

    fn leads_unheard(&self) -> Option<Nanos> {
        self.step_down_timeout.map(|timeout| timeout + self.node.extra_quorum_timeout())
    }

    fn has_strict_lease(&self) -> bool {
        true
    }

    fn membership(&self) -> Option<Membership> {
        self.driver_state.has_dynamic_membership().then(|| members::to_membership(&self.node.state().members))
    }
}
