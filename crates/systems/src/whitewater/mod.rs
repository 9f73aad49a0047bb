//! Adapter for Whitewater's own Raft node, with its planted bugs.
//!
//! | content | file |
//! |---|---|
//! | the system, its replica, and what the checks observe | this file |
//! | the node's effects as effects of the world | `effects` |
//! | the list of drivers with a mistake | `driver` |
//! | changes of the members | `members` |
//! | the options in a scenario | `options` |
//! | messages as a driver with a mistake passes them | `faulty_messages` |
//! | the steps that a planted mistake changes | `bug_steps` |
//! | the same node behind its service API, as a second system | `service` |
//! | messages in the form that the world transports | `wire` |
//!
//! The node and the world have almost the same effects, so the adapter mostly converts types. A planted bug either
//! replaces a rule in the node's table, or uses a [`Driver`] that makes a mistake.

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

use crate::whitewater::bug_steps::{Did, Truth};
use crate::whitewater::effects::{DriverState, Out};
use crate::whitewater::options::Options;
use crate::whitewater::tables::Tables;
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
use whitewater_sim::effects::Effects;
use whitewater_sim::explore::fingerprint;
use whitewater_sim::replica::{Ability, Event, Replica, StartState, System, Unsupported};
use whitewater_sim::words::{HardState, NotLeader, Timer, Transferred};

/// Whitewater's own node as a system under test, with the rules and options that a scenario sets.
#[derive(Clone, Copy, Debug)]
pub struct Whitewater {
    rules: Tables,
    has_custom_rules: bool,
    driver: Driver,
    options: Options,
}

impl Whitewater {
    /// The same system with another table of rules.
    #[must_use]
    pub fn with_rules(self, rules: Rules<Command>) -> Self {
        Self { rules: Tables { core: rules, ..self.rules }, has_custom_rules: true, ..self }
    }

    /// The same system with another table of feature rules.
    #[must_use]
    pub fn with_feature_rules(self, features: FeatureRules<Command>) -> Self {
        Self { rules: Tables { features, ..self.rules }, has_custom_rules: true, ..self }
    }
}

/// The length of a leader's lease in heartbeats, for the driver that uses one.
const LEASE: Nanos = 10;

impl System for Whitewater {
    type Replica = Server;

    fn configure(choice: &SystemConfig) -> Result<Self, Unsupported> {
        let (rules, driver) = bugs::planted(choice.bugs())?;
        Ok(Self { rules, has_custom_rules: false, driver, options: Options::read(choice)? })
    }

    fn treats_nodes_alike(&self) -> bool {
        !self.has_custom_rules
    }

    fn explorable(&self) -> Result<(), Unsupported> {
        let why = "depend on step numbers, which explore does not model; remove them";
        let refusal = |_| Err(Unsupported(format!("{HONEST_AFTER} and {HONEST_IN} {why}")));
        self.options.limits.map_or(Ok(()), refusal)
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let options = &self.options;
        let honest = options.limits.is_some_and(|limits| limits.are_reached(effects.step()));
        let (rules, driver) = match (honest, self.driver) {
            (true, _) => (Tables::CORRECT, Driver::Honest),
            (false, Driver::RestoresOnlyItsOwn) if options.snapshot_every == u64::MAX => {
                (self.rules, Driver::RestoresNothingAtStart)
            }
            (false, driver) => (self.rules, driver),
        };
        let (hard_state, log) = recover(driver, &boot);
        if boot.torn.is_some() && driver == Driver::AcceptsTornRecords {
            effects.mistaken();
        }
        let config = raft::Config {
            id: raft::NodeId(boot.node.0),
            voters: options.founders(&boot),
            entries_per_append: options.entries_per_append,
            snapshot_every: options.snapshot_every,
        };
        let stored = stored(hard_state, &boot, &log);
        let mut desk = DriverState::new(driver, boot.heartbeat, *options);
        desk.recovered(boot.snapshot.last_index, &log, effects);
        let (features, now) =
            (options.features(&boot), if options.need_time() { effects.clock() } else { 0 });
        let truth = options.limits.map(|limits| {
            let paper = Node::start_with(
                features,
                now,
                config.clone(),
                Rules::PAPER,
                stored.clone(),
                &mut Did::with(members::members_of(&stored.snapshot, effects), options.snapshot_pieces),
            );
            Truth::new(limits, (self.rules, self.driver), paper)
        });
        let out = &mut Out { desk: &mut desk, effects };
        let mut node = Node::start_with(features, now, config, rules.core, stored, out);
        node.set_feature_rules(rules.features);
        if let Cow::Borrowed(_) = log {
            // The log equals the one on disk, so no entry counts as changed.
            node.mark_log_seen();
        }
        desk.close(effects);
        desk.notes.started = true;
        let truth = truth.map(|truth| truth.beside(&node));
        Server {
            node,
            desk,
            taken: Vec::new(),
            needs_time: options.need_time(),
            read_index: options.read_index,
            leads_unheard: options.leads_unheard(&boot),
            wanted: None,
            has_custom_rules: self.has_custom_rules,
            truth,
        }
    }

    fn abilities(&self) -> &'static [Ability] {
        self.options.abilities()
    }
}

/// The recovered state in the types of the node.
fn stored(hard_state: HardState, boot: &StartState<'_>, log: &[Entry]) -> raft::Stored<Command> {
    raft::Stored {
        hard_state: raft::HardState {
            current_term: hard_state.term,
            voted_for: hard_state.vote.map(|node| raft::NodeId(node.0)),
        },
        snapshot: raft::Snapshot {
            last_index: boot.snapshot.last_index,
            last_term: boot.snapshot.last_term,
            state: boot.snapshot.state.0,
        },
        entries: with_room(log.iter().map(|entry| raft::Entry { term: entry.term, command: entry.command })),
    }
}

/// Copies the entries into a vector with room for more, because the log will grow, and the first append would copy it
/// again. The capacity is a power of two, so that the next start of a node can reuse this memory.
fn with_room<E>(entries: impl ExactSizeIterator<Item = E>) -> Vec<E> {
    let mut log = Vec::with_capacity((entries.len() + 1).next_power_of_two());
    log.extend(entries);
    log
}

/// The hard state and the log that the replica recovers. The world has already removed a torn record;
/// [`Driver::AcceptsTornRecords`] adds it again.
fn recover<'a>(driver: Driver, boot: &StartState<'a>) -> (HardState, Cow<'a, [Entry]>) {
    let (mut hard_state, mut log) = (boot.hard_state, Cow::Borrowed(boot.log));
    if let Some(torn) = boot.torn.filter(|_| driver == Driver::AcceptsTornRecords) {
        hard_state = torn.hard_state.unwrap_or(hard_state);
        if let Some((from, entries)) = torn.suffix {
            log.to_mut().truncate((from - boot.snapshot.last_index) as usize - 1);
            log.to_mut().extend_from_slice(entries);
        }
    }
    (hard_state, log)
}

/// A replica: Whitewater's own node and its driver.
#[derive(Debug)]
pub struct Server {
    node: Node<Command>,
    desk: DriverState,
    /// For each client, the log index of its last request that this node accepted as leader.
    taken: Vec<Index>,
    /// Whether the node must be told the time.
    needs_time: bool,
    /// Whether reads are answered without a log entry.
    read_index: bool,
    /// How long the node leads without a majority, if it promises to step down.
    leads_unheard: Option<Nanos>,
    /// The members that an administrator waits for.
    wanted: Option<Membership>,
    /// Whether the rules come from [`Whitewater::with_rules`], and so may read any state in any role.
    has_custom_rules: bool,
    /// Finds the steps that a planted mistake changes, if the scenario asks for them.
    truth: Option<Box<Truth>>,
}

impl Replica for Server {
    type Message = Wire;

    fn handle(&mut self, event: Event<'_, Wire>, effects: &mut Effects<'_, Self>) {
        if self.needs_time {
            self.node.set_clock(effects.clock());
        }
        if self.truth.is_some() {
            self.look_for_mistakes(&event, effects);
        }
        let driver = self.desk.driver;
        match event {
            Event::Timer(timer) => self.timer(timer, effects),
            Event::DiskFailed if driver == Driver::IgnoresWriteErrors => {
                self.desk.notes.failed = true;
                effects.mistaken();
            }
            Event::DiskFailed => effects.halt(),
            Event::Durable(up_to) => {
                let up_to = self.is_taken_for_durable(up_to);
                self.node.durable(up_to, &mut Out { desk: &mut self.desk, effects });
            }
            Event::Message { from, message } => self.receive(raft::NodeId(from.0), message.read(), effects),
            Event::Request { command, read_only } => self.request(command, read_only, effects),
        }
        if self.wanted.is_some() {
            self.tell_members(effects);
        }
        self.desk.close(effects);
    }

    fn transfer(&mut self, to: NodeId, effects: &mut Effects<'_, Self>) {
        // From now on the node has to know when to give up.
        self.needs_time = true;
        self.node.set_clock(effects.clock());
        let heir = raft::NodeId(to.0);
        if self.truth.is_some() {
            self.look_for_mistakes_in_transfer(heir, effects);
        }
        let Self { node, desk, .. } = self;
        if !node.transfer(heir, &mut Out { desk, effects }) {
            effects.transferred(to, Transferred::Refused);
        }
        self.desk.close(effects);
    }

    fn change_members(&mut self, wanted: Membership, effects: &mut Effects<'_, Self>) {
        self.node.set_clock(effects.clock());
        if self.truth.is_some() {
            self.look_for_mistakes_in_change(wanted, effects);
        }
        self.want_members(wanted, effects);
        self.desk.close(effects);
    }

    fn take_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        if self.truth.is_some() {
            self.look_for_mistakes_in_snapshot(effects);
        }
        let Self { node, desk, .. } = self;
        node.compact(&mut Out { desk, effects });
        self.desk.close(effects);
    }

    fn fingerprint(&self) -> Option<u64> {
        let Self { node, desk, taken, wanted, needs_time, .. } = self;
        let stale = self.has_custom_rules.then(|| (&node.state().votes, &node.state().progress));
        Some(fingerprint(&(node, &desk.notes, desk.late, desk.unsynced, taken, wanted, needs_time, stale)))
    }

    fn fingerprint_of(message: &Wire) -> Option<u64> {
        Some(fingerprint(&(&message.head, &message.entries)))
    }

    fn describe(message: &Wire) -> MessageInfo {
        wire::brief(&message.read())
    }

    fn entries(message: &Wire) -> Option<Vec<Entry>> {
        matches!(message.head.body, Body::AppendEntries { .. }).then(|| message.entries())
    }
}

impl Server {
    /// The index up to which the driver treats the log as durable, after a sync up to `up_to` is done.
    fn is_taken_for_durable(&self, up_to: Index) -> Index {
        let covers_all = self.desk.driver == Driver::SyncCoversLaterWrites;
        if covers_all { self.desk.notes.last_written } else { up_to }
    }

    /// Passes a timer to the node. [`Driver::SameTimeout`] uses the interval timer for elections too, so the node's
    /// role decides which one has run out.
    fn timer(&mut self, timer: Timer, effects: &mut Effects<'_, Self>) {
        let Self { node, desk, .. } = self;
        let waits = desk.driver == Driver::SameTimeout && node.role() != raft::Role::Leader;
        let out = &mut Out { desk, effects };
        match timer {
            Timer::Election => node.election_timeout(out),
            Timer::Interval if waits => node.election_timeout(out),
            Timer::Interval => node.heartbeat_timeout(out),
        }
    }

    fn receive(
        &mut self,
        from: raft::NodeId,
        message: Message<'_, Command>,
        effects: &mut Effects<'_, Self>,
    ) {
        let Self { node, desk, .. } = self;
        if matches!(message.body, Body::AppendEntriesReply(_)) && message.term == node.current_term() {
            desk.answered(from, effects);
        }
        let message = if desk.driver == Driver::Honest {
            message
        } else if let Some(message) = desk.lets_in((from, message), node.current_term(), effects) {
            message
        } else {
            return;
        };
        node.receive(from, message, &mut Out { desk, effects });
    }

    fn request(&mut self, command: Command, read_only: bool, effects: &mut Effects<'_, Self>) {
        if read_only && self.answers_by_itself(effects.clock()) {
            effects.mistaken();
            return effects.answer(command);
        }
        let is_read = read_only && self.read_index;
        if !is_read && self.is_under_way(command) {
            return;
        }
        let Self { node, desk, taken, .. } = self;
        let out = &mut Out { desk, effects };
        let outcome = match is_read {
            true => node.read(command.word(), out).map(|()| None),
            false => node.request(command, out).map(Some),
        };
        match outcome {
            Ok(None) => {}
            Ok(Some(index)) => {
                let client = command.client() as usize;
                taken.resize(taken.len().max(client + 1), 0);
                taken[client] = index;
                if desk.driver == Driver::AnswersBeforeCommit && !read_only {
                    effects.mistaken();
                    effects.reply(command, index);
                }
            }
            Err(Refused::NotLeader { hint }) => {
                let itself = Some(node.state().id).filter(|_| desk.driver == Driver::RedirectsToItself);
                if itself.is_some() {
                    effects.mistaken();
                }
                let hint = itself.or(hint).map(|node| NodeId(node.0));
                effects.refuse(command, NotLeader { hint });
            }
        }
    }

    /// Returns true if this leader has the command in its log in the current term, and has not committed it yet. The
    /// client gets its answer when that happens, so a retry need not be written again; that would only make a slow
    /// cluster slower.
    fn is_under_way(&self, command: Command) -> bool {
        let Self { node, taken, .. } = self;
        let index = taken.get(command.client() as usize).copied().unwrap_or(0);
        let entry = node.log().get(index).filter(|_| index > node.commit_index());
        node.role() == raft::Role::Leader
            && entry.is_some_and(|entry| entry.term == node.current_term() && entry.command == Some(command))
    }

    /// Returns true if the driver answers this read without the log. The correct driver never does.
    fn answers_by_itself(&self, now: Nanos) -> bool {
        let leads = self.node.role() == raft::Role::Leader;
        let driver = self.desk.driver;
        driver == Driver::ReadsFromFollowers
            || leads && driver == Driver::ReadsLocally
            || leads && driver == Driver::TrustsItsLease && self.has_lease(now)
    }

    /// Returns true if the leader has committed an entry of its term, and a majority has answered it within the lease.
    /// The lease is longer than an election takes.
    fn has_lease(&self, now: Nanos) -> bool {
        let Self { node, desk, .. } = self;
        let since = now.saturating_sub(LEASE * desk.heartbeat);
        let others = desk.notes.heard_since(since);
        let settled = node.log().term_at(node.commit_index()) == Some(node.current_term());
        settled && others + 1 >= majority(node.state().voters.len())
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
        self.leads_unheard
    }

    fn has_strict_lease(&self) -> bool {
        true
    }

    fn membership(&self) -> Option<Membership> {
        self.desk.has_administrator().then(|| members::shown(&self.node.state().members))
    }
}
