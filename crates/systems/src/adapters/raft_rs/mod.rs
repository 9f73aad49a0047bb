//! Adapter for TiKV's `raft` crate (raft-rs), which is driven by ticks and returns a `Ready`.
//!
//! The interval timer drives the tick, five times per heartbeat interval, with a different phase on
//! each node. The commit index is not persisted, because Raft does not need it (figure 2) and a restarted
//! node learns it again. With the `members` option it is persisted, so that a restarted node does not revert
//! to an older configuration.
//!
//! Once enough entries are applied, the adapter writes a snapshot and compacts the log. A snapshot
//! message contains only the ID of a state machine copy that the simulator holds. After sending a
//! snapshot, a leader pauses replication to that follower until the application reports the
//! outcome. So every few heartbeats the adapter reports pending snapshots as failed, as an
//! application would after a timeout. In a scenario with `capacity`, `flow_control` refines both rules.
//!
//! `options` lists the ways in which the adapter can drive the crate. `ready` handles each `Ready`, `habits` makes
//! the optional calls, and `guards` avoids the crate's known bugs. `store` implements the storage trait, `messages`
//! summarizes messages, `members` handles membership changes, `requests` handles clients and leadership transfers,
//! and `translate` converts types.
//!
//! The crate draws election timeouts from the thread's RNG, which cannot be seeded. So after every
//! call the adapter overwrites the timeout with a value derived from the seed, node, term and role,
//! using a hidden method meant for the crate's own tests. The adapter cannot wait for the timeout
//! to change before overwriting it, because the crate may draw the same value again.
//!
//! A panic in the crate fails the run.

mod flow_control;
mod guards;
mod habits;
mod members;
mod messages;
mod options;
mod ready;
mod requests;
mod store;
mod translate;

use crate::adapters::raft_rs::flow_control::{
    ENCODED_ENTRY_BYTES, FlowControl, MAX_CATCH_UP_ENTRIES, max_size_per_msg,
};
use crate::adapters::raft_rs::habits::{Dice, SMALL_READY_BYTES};
use crate::adapters::raft_rs::members::members_after_entry;
use crate::adapters::raft_rs::options::{DRAWN_OPTIONS, Options, SMALL_WINDOW};
use crate::adapters::raft_rs::ready::Pipeline;
use crate::adapters::raft_rs::requests::Requests;
use crate::adapters::raft_rs::store::Store;
use crate::adapters::raft_rs::translate::{entry_command, is_conf_change, to_raft_id};
use raft::eraftpb::{Entry as LibraryEntry, Message, MessageType};
use raft::{CAMPAIGN_TRANSFER, Config, RawNode, StateRole};
use std::fmt;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{MessageInfo, Observation, Observe, Progress, Role};
use whitewater_check::types::{Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::draws::{mix, uniform_between};
use whitewater_scenario::plan::SystemConfig;
use whitewater_sim::contract_types::{Snapshot, Timer};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, DrawnOption, Event, Replica, StartState, System, Unsupported};

/// The number of ticks between two heartbeats.
const TICKS_PER_HEARTBEAT: u64 = 5;

/// Maximum size of the entries in one message, in bytes: about a hundred entries.
const MAX_BYTES_PER_APPEND: u64 = 2_048;

/// Interval, in ticks, at which unanswered snapshots are reported as failed.
const SNAPSHOT_TIMEOUT_TICKS: u64 = 4 * TICKS_PER_HEARTBEAT;

/// The raft-rs system. The manual's page on published libraries lists its options.
#[derive(Clone, Copy, Debug)]
pub struct RaftRs {
    uses_unseeded_timeouts: bool,
    options: Options,
}

impl RaftRs {
    /// Lets the crate draw its own election timeouts. Such runs are not reproducible.
    #[must_use]
    pub fn with_own_timeouts(self) -> Self {
        Self { uses_unseeded_timeouts: true, ..self }
    }
}

impl System for RaftRs {
    type Replica = Server;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        Ok(Self { uses_unseeded_timeouts: false, options: Options::parse(config)? })
    }

    fn effective_option(&self, name: &str) -> Option<u64> {
        (name == "check_quorum").then_some(self.options.is.check_quorum.into())
    }

    fn abilities(&self) -> &'static [Ability] {
        match self.options.initial_voter_count {
            0 => &[Ability::FlowControl, Ability::Snapshots, Ability::Transfer],
            _ => &[Ability::FlowControl, Ability::Snapshots, Ability::Transfer, Ability::Members],
        }
    }

    fn drawn_options() -> &'static [DrawnOption] {
        DRAWN_OPTIONS
    }

    fn untested() -> Vec<&'static str> {
        vec!["lease reads", "entries kept behind a snapshot", "changes and transfers requested at a follower"]
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let options = self.options;
        let tick_interval = (start_state.heartbeat / TICKS_PER_HEARTBEAT).max(1);
        let mut dice = Dice::new(mix(mix(start_state.luck, DICE_RNG_KEY), effects.clock()));
        let default_append_bytes = effects.sizes().map_or(MAX_BYTES_PER_APPEND, max_size_per_msg);
        let config = Config {
            priority: if options.is.priorities { dice.priority() } else { 0 },
            ..raft_config(&start_state, tick_interval, &options, default_append_bytes)
        };
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        // Without a snapshot, `snapshot.state` is a default ID that may refer to another node's snapshot.
        let snapshot_members = Membership::from_bytes(effects.attached(start_state.snapshot.state))
            .filter(|_| start_state.snapshot.last_index > 0);
        let voter_count =
            if options.has_membership_changes() { options.initial_voter_count } else { start_state.voters };
        // A node outside the cluster also starts from the initial membership, because membership
        // change entries contain only deltas.
        let members = snapshot_members.unwrap_or_else(|| Membership::with_first_voters(voter_count.into()));
        let commit_index = effects.kept().try_into().map_or(0, u64::from_le_bytes);
        let store = Store::recover(&start_state, members, commit_index, &options);
        let node =
            RawNode::new(&config, store, &logger).expect("raft-rs rejected its configuration or storage");
        // The seeded timeouts would hide a fork that draws none.
        assert!(
            (config.min_election_tick..config.max_election_tick)
                .contains(&node.raft.randomized_election_timeout()),
            "raft-rs drew an election timeout outside the configured range"
        );
        let election_timeout_range = (config.min_election_tick, config.max_election_tick - 1);
        let mut server = Server {
            requests: Requests::new(config.id, effects.clock()),
            node,
            options,
            tick_interval,
            tick_count: 0,
            election_timeout_range: (!self.uses_unseeded_timeouts).then_some(election_timeout_range),
            seed: start_state.luck,
            dice,
            pipeline: Pipeline::new(start_state.snapshot.last_index, start_state.hard_state.term),
            last_seen_unwritten: None,
            pending_membership: None,
            flow_control: effects.sizes().map(|_| FlowControl::default()),
        };
        if start_state.snapshot.last_index > 0 {
            effects.restore(start_state.snapshot);
        }
        effects.set_interval_timer(uniform_between(
            mix(start_state.luck, FIRST_TICK_RNG_KEY),
            1,
            tick_interval,
        ));
        server.process_ready(effects);
        server
    }
}

/// The keys mixed with the seed to choose when a node first ticks, and for its habits. Election timeouts use keys
/// derived from the term, which never get this large.
const FIRST_TICK_RNG_KEY: u64 = u64::MAX;
const DICE_RNG_KEY: u64 = u64::MAX - 1;

/// Builds the raft-rs configuration. A timeout of n ticks expires between n - 1 and n tick
/// intervals after it is set, so one tick is added to the election timeouts.
fn raft_config(
    start_state: &StartState<'_>,
    tick_interval: Nanos,
    options: &Options,
    default_append_bytes: u64,
) -> Config {
    let heartbeat_tick = TICKS_PER_HEARTBEAT as usize;
    let (min_timeout, max_timeout) = start_state.election_timeout;
    let election_tick = (min_timeout.div_ceil(tick_interval) as usize + 1).max(heartbeat_tick + 1);
    let append_bytes = options.entries_per_append.map(|count| count.saturating_mul(ENCODED_ENTRY_BYTES));
    let config = Config {
        id: to_raft_id(start_state.node),
        election_tick,
        heartbeat_tick,
        min_election_tick: election_tick,
        max_election_tick: ((max_timeout / tick_interval) as usize + 1).max(election_tick + 1),
        applied: start_state.snapshot.last_index,
        pre_vote: options.is.pre_vote,
        check_quorum: options.is.check_quorum,
        batch_append: options.is.batch_append,
        skip_bcast_commit: options.is.skip_commit,
        max_size_per_msg: append_bytes.unwrap_or(default_append_bytes),
        max_inflight_msgs: options.max_window(),
        ..Config::default()
    };
    if !options.is.small_limits {
        return config;
    }
    Config {
        max_inflight_msgs: SMALL_WINDOW,
        max_size_per_msg: config.max_size_per_msg.min(256),
        max_uncommitted_size: 1_024,
        max_committed_size_per_ready: SMALL_READY_BYTES,
        ..config
    }
}

/// A raft-rs node with its store.
pub struct Server {
    node: RawNode<Store>,
    options: Options,
    tick_interval: Nanos,
    tick_count: u64,
    /// Min and max election timeout in ticks; `None` if the crate draws its own timeouts.
    election_timeout_range: Option<(usize, usize)>,
    seed: u64,
    dice: Dice,
    pipeline: Pipeline,
    /// The last entry that the simulator saw while it waited for a Ready.
    last_seen_unwritten: Option<(Index, Term)>,
    requests: Requests,
    /// The target configuration of the membership change in progress, if there is one.
    pending_membership: Option<Membership>,
    flow_control: Option<FlowControl>,
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").field("id", &self.node.raft.id).finish_non_exhaustive()
    }
}

impl Replica for Server {
    type Message = Message;

    fn handle(&mut self, event: Event<'_, Message>, effects: &mut Effects<'_, Self>) {
        match event {
            Event::Timer(Timer::Interval) => {
                effects.set_interval_timer(self.tick_interval);
                self.tick_count += 1;
                if !self.refuses_election() {
                    self.node.tick();
                }
                self.practise_habits();
                self.expire_snapshot_requests();
            }
            // The crate leaves it to the application to keep non-voters from starting an election.
            Event::Timer(Timer::Election) if !self.node.raft.promotable() || self.refuses_election() => {}
            Event::Timer(Timer::Election) => {
                self.node.campaign().expect("raft-rs failed to start an election");
            }
            Event::Message { message, .. } => self.receive(message),
            Event::Request { command, read_only } => self.handle_request(command, read_only, effects),
            Event::Durable(token) => self.on_durable(token, effects),
            Event::DiskFailed => return effects.halt(),
        }
        self.finish_step(effects);
    }

    fn timer(&mut self, timer_id: u8, effects: &mut Effects<'_, Self>) {
        self.on_timer(timer_id, effects);
    }

    fn called(message: &Message) -> Option<&'static str> {
        messages::rpc_kind(message.msg_type).err()
    }

    fn log_position(message: &Message) -> Option<(Index, Term)> {
        Some((if message.reject { message.reject_hint } else { message.index }, message.log_term))
    }

    fn describe(message: &Message) -> MessageInfo {
        messages::describe(message)
    }

    fn change_members(&mut self, target: Membership, effects: &mut Effects<'_, Self>) {
        self.propose_membership(target, effects);
    }

    fn take_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        self.compact_log(1, effects);
    }

    fn transfer(&mut self, to: NodeId, effects: &mut Effects<'_, Self>) {
        self.start_transfer(to, effects);
    }
}

impl Observe for Server {
    fn look(&self) -> Observation {
        let raft = &self.node.raft;
        let role = match raft.state {
            // A pre-candidate has not incremented its term yet.
            StateRole::Follower | StateRole::PreCandidate => Role::Follower,
            StateRole::Candidate => Role::Candidate,
            StateRole::Leader => Role::Leader,
        };
        Observation {
            role,
            term: raft.term,
            commit_index: raft.raft_log.committed,
            last_applied: self.pipeline.applied,
            last_index: raft.raft_log.last_index(),
            changed_from: self.first_changed_index(),
        }
    }

    fn entry(&self, index: Index) -> Entry {
        match self.library_entry(index) {
            Some(entry) if is_conf_change(entry) => {
                let members = members_after_entry(entry, self.members_at(index - 1));
                Entry { term: entry.term, command: members.to_command() }
            }
            Some(entry) => Entry { term: entry.term, command: entry_command(entry) },
            None => panic!("asked for entry {index}, which is not in the log"),
        }
    }

    fn snapshot(&self) -> (Index, Term) {
        let snapshot = self.node.store().snapshot;
        (snapshot.last_index, snapshot.last_term)
    }

    fn seen(&mut self) {
        self.node.mut_store().first_changed_index = None;
        let unwritten = self.node.raft.raft_log.unstable_entries();
        self.last_seen_unwritten = unwritten.last().map(|entry| (entry.index, entry.term));
    }

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let raft = &self.node.raft;
        let is_progress_visible = self.options.is.progress && raft.state == StateRole::Leader;
        let progress = raft.prs().get(to_raft_id(peer)).filter(|_| is_progress_visible)?;
        Some(Progress { match_index: progress.matched, next_index: progress.next_idx })
    }

    // The library's maintainers treat the opposite as a bug (tikv/raft-rs#557).
    fn keeps_next_index_above_match_index(&self) -> bool {
        true
    }

    fn leads_unheard(&self) -> Option<Nanos> {
        // The leader checks for a quorum once in an election timeout, and a peer may go silent right
        // after a check, so stepping down can take two periods.
        let period = (self.node.raft.election_timeout() as Nanos + 1) * self.tick_interval;
        self.options.is.check_quorum.then_some(2 * period)
    }

    fn membership(&self) -> Option<Membership> {
        self.options.has_membership_changes().then(|| self.members())
    }
}

impl Server {
    fn receive(&mut self, message: &Message) {
        if self.ignores(message) {
            let raft = &mut self.node.raft;
            // The node has still heard from its leader, as the library would have noted first.
            if message.msg_type == MessageType::MsgSnapshot
                && message.term == raft.term
                && raft.state == StateRole::Follower
            {
                raft.election_elapsed = 0;
                raft.leader_id = message.from;
            }
            return;
        }
        if let Some(flow_control) = &mut self.flow_control {
            flow_control.on_message(message, self.node.raft.prs().get(message.from), self.tick_count);
        }
        let priority = self.node.raft.priority;
        let is_vote_request =
            matches!(message.msg_type, MessageType::MsgRequestVote | MessageType::MsgRequestPreVote);
        // Priorities apply to the election of a transfer too, which an application that wants the transfer must prevent.
        if is_vote_request && (message.context == CAMPAIGN_TRANSFER || self.distrusts_priority(message)) {
            self.node.set_priority(i64::MIN);
        }
        let step_result = self.node.step(message.clone());
        self.node.set_priority(priority);
        // The crate rejects replies from removed nodes, and forwarded writes that it cannot take.
        assert!(
            step_result.is_ok()
                || self.options.has_membership_changes()
                || message.msg_type == MessageType::MsgPropose,
            "raft-rs rejected a message from a peer: {step_result:?}"
        );
    }

    /// The entry that the crate has at `index`. With `batch_events`, it may not be in the store yet.
    fn library_entry(&self, index: Index) -> Option<&LibraryEntry> {
        let unwritten = self.node.raft.raft_log.unstable_entries();
        match unwritten.first() {
            Some(first) if index >= first.index => unwritten.get((index - first.index) as usize),
            _ => self.node.store().entry(index),
        }
    }

    /// The lowest index at which the crate's log has changed since the simulator last observed it.
    fn first_changed_index(&self) -> Option<Index> {
        let log = &self.node.raft.raft_log;
        let first_unwritten = log.unstable_entries().first().map(|entry| entry.index);
        let first = self.node.store().first_changed_index.into_iter().chain(first_unwritten).min()?;
        match self.last_seen_unwritten {
            // Entries that only wait, or move to the store, would otherwise look rewritten.
            Some((index, term)) if log.match_term(index, term) => Some(first.max(index + 1)),
            _ => Some(first),
        }
    }

    /// The membership after the crate's entries up to `index`.
    fn members_at(&self, index: Index) -> Membership {
        let unwritten = self.node.raft.raft_log.unstable_entries();
        let last_written = unwritten.first().map_or(index, |first| index.min(first.index - 1));
        let changes = unwritten.iter().filter(|entry| entry.index <= index && is_conf_change(entry));
        changes.fold(self.node.store().members_at(last_written), |members, entry| {
            members_after_entry(entry, members)
        })
    }

    fn compact_log_if_due(&mut self, effects: &mut Effects<'_, Self>) {
        let raft = &self.node.raft;
        let snapshot_every = self.options.snapshot_every;
        let is_log_needed = |flow: &FlowControl| {
            raft.prs().iter().any(|(peer, progress)| {
                flow.needs_entry(*peer, progress, raft.raft_log.applied, self.tick_count)
            })
        };
        let min_entries = if self.snapshot_lacks_member() || self.node.store().is_snapshot_wanted.take() {
            1
        } else if raft.state == StateRole::Leader && self.flow_control.as_ref().is_some_and(is_log_needed) {
            snapshot_every.saturating_add(MAX_CATCH_UP_ENTRIES)
        } else {
            snapshot_every
        };
        self.compact_log(min_entries, effects);
    }

    /// Takes a snapshot and compacts the log if it contains at least `min_entries` applied entries.
    fn compact_log(&mut self, min_entries: u64, effects: &mut Effects<'_, Self>) {
        let last_index = self.pipeline.applied;
        if last_index - self.node.store().snapshot.last_index < min_entries {
            return;
        }
        let last_term = self.node.store().entry(last_index).map_or(0, |entry| entry.term);
        let snapshot = Snapshot { last_index, last_term, state: effects.capture() };
        effects.write_snapshot(None, snapshot, None);
        self.node.mut_store().compact(snapshot);
        let members = self.node.store().members_at(last_index).to_bytes();
        if let Some(members) = members.filter(|_| self.options.has_membership_changes()) {
            effects.attach(snapshot.state, &members);
        }
    }

    fn set_seeded_election_timeout(&mut self) {
        let Some((min_timeout, max_timeout)) = self.election_timeout_range else { return };
        let raft = &mut self.node.raft;
        let random_value = mix(self.seed, raft.term << 2 | raft.state as u64);
        raft.set_randomized_election_timeout(uniform_between(
            random_value,
            min_timeout as u64,
            max_timeout as u64,
        ) as usize);
    }
}
