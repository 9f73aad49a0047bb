//! Adapter for TiKV's `raft` crate (raft-rs), which is driven by ticks and returns a `Ready`.
//!
//! The interval timer drives the tick, five times per heartbeat interval, with a different phase on
//! each node. The adapter handles a `Ready` in the order that the crate prescribes: send the
//! immediate messages, apply committed entries, write and fsync the hard state and entries, then send
//! the messages that depend on them. The commit index is not persisted, because Raft does not need it
//! (figure 2) and a restarted node learns it again. With the `members` option it is persisted, so
//! that a restarted node does not revert to an older configuration.
//!
//! Once enough entries are applied, the adapter writes a snapshot and compacts the log. A snapshot
//! message contains only the ID of a state machine copy that the simulator holds. After sending a
//! snapshot, a leader pauses replication to that follower until the application reports the
//! outcome. So every few heartbeats the adapter reports pending snapshots as failed, as an
//! application would after a timeout. In a scenario with `capacity`, `flow_control` refines both rules.
//!
//! `store` implements the crate's storage trait, `messages` summarizes messages, `members` handles
//! membership changes, `requests` handles clients and leadership transfers, and `translate` converts
//! types.
//!
//! The crate draws election timeouts from the thread's RNG, which cannot be seeded. So after every
//! call the adapter overwrites the timeout with a value derived from the seed, node, term and role,
//! using a hidden method meant for the crate's own tests. The adapter cannot wait for the timeout
//! to change before overwriting it, because the crate may draw the same value again.
//!
//! A panic in the crate fails the run.

mod flow_control;
mod members;
mod messages;
mod requests;
mod store;
mod translate;

use crate::adapters::raft_rs::flow_control::{FlowControl, MAX_CATCH_UP_ENTRIES, max_size_per_msg};
use crate::adapters::raft_rs::members::{members_after_entry, to_membership};
use crate::adapters::raft_rs::messages::send_messages;
use crate::adapters::raft_rs::store::{Store, to_sim_snapshot};
use crate::adapters::raft_rs::translate::{
    decode_read_state, entry_command, is_conf_change, to_raft_id, to_sim_id,
};
use raft::eraftpb::{Entry as LibraryEntry, Message};
use raft::{Config, ProgressState, RawNode, Ready, SnapshotStatus, StateRole};
use std::fmt;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{MessageInfo, Observation, Observe, Progress, Role};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::draws::{mix, uniform_between};
use whitewater_scenario::plan::{MEMBERS_OPTION, SystemConfig};
use whitewater_scenario::{DISRUPTION_OPTION, members_imply_check_quorum};
use whitewater_sim::contract_types::{HardState, Snapshot, Timer};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, Event, Replica, StartState, System, Unsupported};

/// The number of ticks between two heartbeats.
const TICKS_PER_HEARTBEAT: u64 = 5;

/// Maximum size of the entries in one message, in bytes: about a hundred entries.
const MAX_BYTES_PER_APPEND: u64 = 2_048;

/// Default number of applied entries between snapshots.
const DEFAULT_SNAPSHOT_EVERY: u64 = 10_000;

/// Interval, in ticks, at which unanswered snapshots are reported as failed.
const SNAPSHOT_TIMEOUT_TICKS: u64 = 4 * TICKS_PER_HEARTBEAT;

/// The raft-rs system and its options.
///
/// `snapshot_every` is the number of applied entries between snapshots; 0 disables them.
///
/// `progress` is 1 to expose the leader's matchIndex and nextIndex to the checkers, 0 to hide them.
/// After a delayed rejection, a raft 0.7 leader that probes again may lower nextIndex to matchIndex
/// or below (raft-rs issue 555). This costs messages but loses no entries. It violates figure 2, and
/// most runs that reorder messages detect it. Set `progress` to 0 to test other behavior.
///
/// `pre_vote` and `check_quorum` enable the crate's settings of the same names. With
/// `read_index=1`, reads bypass the log. With `follower_reads=1` as well, followers and learners
/// also serve reads.
///
/// `step_down` defaults to 1: the adapter makes a removed or demoted leader step down, which the
/// crate does not do itself.
#[derive(Clone, Copy, Debug)]
pub struct RaftRs {
    uses_unseeded_timeouts: bool,
    exposes_progress: bool,
    snapshot_every: u64,
    pre_vote: bool,
    check_quorum: bool,
    uses_read_index: bool,
    follower_reads: bool,
    /// The initial number of voters if membership changes are enabled; otherwise 0.
    initial_voter_count: u8,
    /// Whether adding or removing one node uses a single log entry instead of joint consensus.
    uses_single_server_changes: bool,
    steps_down_on_removal: bool,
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
        if let Some(bug) = &config.bug {
            return Err(Unsupported(format!("raft-rs has no bug `{bug}` to plant")));
        }
        let mut system = Self {
            uses_unseeded_timeouts: false,
            exposes_progress: true,
            snapshot_every: DEFAULT_SNAPSHOT_EVERY,
            pre_vote: false,
            check_quorum: false,
            uses_read_index: false,
            follower_reads: false,
            initial_voter_count: 0,
            uses_single_server_changes: false,
            steps_down_on_removal: true,
        };
        for (name, &value) in &config.options {
            let bool_option = match name.as_str() {
                "snapshot_every" => {
                    system.snapshot_every = if value == 0 { u64::MAX } else { value };
                    continue;
                }
                MEMBERS_OPTION => {
                    system.initial_voter_count = u8::try_from(value).unwrap_or(u8::MAX);
                    continue;
                }
                DISRUPTION_OPTION if value <= 1 => continue,
                "single_changes" => &mut system.uses_single_server_changes,
                "step_down" => &mut system.steps_down_on_removal,
                "follower_reads" => &mut system.follower_reads,
                "progress" => &mut system.exposes_progress,
                "pre_vote" => &mut system.pre_vote,
                "check_quorum" => &mut system.check_quorum,
                "read_index" => &mut system.uses_read_index,
                _ => {
                    return Err(Unsupported(format!(
                        "raft-rs has no option `{name}`; valid options: progress, snapshot_every, \
                         pre_vote, check_quorum, read_index, follower_reads, members, allow_disruption, \
                         single_changes and step_down"
                    )));
                }
            };
            if value > 1 {
                return Err(Unsupported(format!("{name} is {value}; it must be 0 or 1")));
            }
            *bool_option = value == 1;
        }
        // A removed node may not know of its removal. CheckQuorum stops it from disrupting the rest.
        system.check_quorum |= members_imply_check_quorum(config);
        Ok(system)
    }

    fn effective_option(&self, name: &str) -> Option<u64> {
        (name == "check_quorum").then_some(self.check_quorum.into())
    }

    fn abilities(&self) -> &'static [Ability] {
        match self.initial_voter_count {
            0 => &[Ability::FlowControl, Ability::Snapshots, Ability::Transfer],
            _ => &[Ability::FlowControl, Ability::Snapshots, Ability::Transfer, Ability::Members],
        }
    }

    fn untested() -> Vec<&'static str> {
        vec![
            "several events per Ready",
            "asynchronous writes and fetches",
            "late applying",
            "small windows",
            "lease reads",
            "priorities",
            "requested snapshots",
            "reports of unreachable peers and of delivered snapshots",
        ]
    }

    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let tick_interval = (start_state.heartbeat / TICKS_PER_HEARTBEAT).max(1);
        let config = Config {
            pre_vote: self.pre_vote,
            check_quorum: self.check_quorum,
            max_size_per_msg: effects.sizes().map_or(MAX_BYTES_PER_APPEND, max_size_per_msg),
            ..raft_config(&start_state, tick_interval)
        };
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        // Without a snapshot, `snapshot.state` is a default ID that may refer to another node's snapshot.
        let snapshot_members = Membership::from_bytes(effects.attached(start_state.snapshot.state))
            .filter(|_| start_state.snapshot.last_index > 0);
        let voter_count =
            if self.initial_voter_count > 0 { self.initial_voter_count } else { start_state.voters };
        // A node outside the cluster also starts from the initial membership, because membership
        // change entries contain only deltas.
        let members = snapshot_members.unwrap_or_else(|| Membership::with_first_voters(voter_count.into()));
        let commit_index = effects.kept().try_into().map_or(0, u64::from_le_bytes);
        let node = RawNode::new(&config, Store::recover(&start_state, members, commit_index), &logger)
            .expect("raft-rs rejected its configuration or storage");
        let election_timeout_range = (config.min_election_tick, config.max_election_tick - 1);
        let election_timeout_range = (!self.uses_unseeded_timeouts).then_some(election_timeout_range);
        let Self { exposes_progress, snapshot_every, uses_read_index, .. } = *self;
        // The leader checks for a quorum every `election_tick` ticks, and a peer may go silent right
        // after a check, so stepping down can take two periods.
        let step_down_timeout =
            self.check_quorum.then(|| 2 * (config.election_tick as Nanos + 1) * tick_interval);
        let mut server = Server {
            node,
            tick_interval,
            tick_count: 0,
            election_timeout_range,
            seed: start_state.luck,
            exposes_progress,
            snapshot_every,
            uses_read_index,
            follower_reads: self.follower_reads,
            confirmed_reads: Vec::new(),
            read_count: 0,
            step_down_timeout,
            transfer_target: None,
            has_dynamic_membership: self.initial_voter_count > 0,
            uses_single_server_changes: self.uses_single_server_changes,
            steps_down_on_removal: self.steps_down_on_removal,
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

/// The key mixed with the seed to choose when a node first ticks. Election timeouts use keys
/// derived from the term, which never get this large.
const FIRST_TICK_RNG_KEY: u64 = u64::MAX;

/// Builds the raft-rs configuration. A timeout of n ticks expires between n - 1 and n tick
/// intervals after it is set, so one tick is added to the election timeouts.
fn raft_config(start_state: &StartState<'_>, tick_interval: Nanos) -> Config {
    let heartbeat_tick = TICKS_PER_HEARTBEAT as usize;
    let (min_timeout, max_timeout) = start_state.election_timeout;
    let election_tick = (min_timeout.div_ceil(tick_interval) as usize + 1).max(heartbeat_tick + 1);
    Config {
        id: to_raft_id(start_state.node),
        election_tick,
        heartbeat_tick,
        min_election_tick: election_tick,
        max_election_tick: ((max_timeout / tick_interval) as usize + 1).max(election_tick + 1),
        applied: start_state.snapshot.last_index,
        ..Config::default()
    }
}

/// A raft-rs node with its store.
pub struct Server {
    node: RawNode<Store>,
    tick_interval: Nanos,
    tick_count: u64,
    /// Min and max election timeout in ticks; `None` if the crate draws its own timeouts.
    election_timeout_range: Option<(usize, usize)>,
    seed: u64,
    exposes_progress: bool,
    snapshot_every: u64,
    /// Whether reads are answered without a log entry.
    uses_read_index: bool,
    follower_reads: bool,
    /// ReadIndex reads that a quorum has confirmed, each waiting until its read index is applied.
    confirmed_reads: Vec<(Index, Command)>,
    /// Number of reads requested so far, which makes each ReadIndex context unique. Without it, the
    /// quorum's response to a client's earlier read could confirm the client's retry.
    read_count: u64,
    step_down_timeout: Option<Nanos>,
    /// The target of the leadership transfer in progress.
    transfer_target: Option<NodeId>,
    /// Whether membership changes are enabled.
    has_dynamic_membership: bool,
    uses_single_server_changes: bool,
    steps_down_on_removal: bool,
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
                self.tick();
            }
            // The crate leaves it to the application to keep non-voters from starting an election.
            Event::Timer(Timer::Election) if !self.node.raft.promotable() => {}
            Event::Timer(Timer::Election) => {
                self.node.campaign().expect("raft-rs failed to start an election");
            }
            Event::Message { message, .. } => {
                if let Some(flow_control) = &mut self.flow_control {
                    flow_control.on_message(message, self.node.raft.prs().get(message.from), self.tick_count);
                }
                let step_result = self.node.step(message.clone());
                // After a membership change, the crate rejects replies from removed nodes.
                assert!(
                    step_result.is_ok() || self.has_dynamic_membership,
                    "raft-rs rejected a message from a peer: {step_result:?}"
                );
            }
            Event::Request { command, read_only } => self.handle_request(command, read_only, effects),
            Event::Durable(_) => {}
            Event::DiskFailed => return effects.halt(),
        }
        self.process_ready(effects);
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
            last_applied: raft.raft_log.applied,
            last_index: raft.raft_log.last_index(),
            changed_from: self.node.store().first_changed_index,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        match self.node.store().entry(index) {
            Some(entry) if is_conf_change(entry) => {
                let members = members_after_entry(entry, self.node.store().members_at(index - 1));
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
    }

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let raft = &self.node.raft;
        let is_progress_visible = self.exposes_progress && raft.state == StateRole::Leader;
        let progress = raft.prs().get(to_raft_id(peer)).filter(|_| is_progress_visible)?;
        Some(Progress { match_index: progress.matched, next_index: progress.next_idx })
    }

    // The library's maintainers treat the opposite as a bug (tikv/raft-rs#557).
    fn keeps_next_index_above_match_index(&self) -> bool {
        true
    }

    fn leads_unheard(&self) -> Option<Nanos> {
        self.step_down_timeout
    }

    fn membership(&self) -> Option<Membership> {
        self.has_dynamic_membership.then(|| self.members())
    }
}

impl Server {
    /// Ticks the crate. Every `SNAPSHOT_TIMEOUT_TICKS` ticks, reports pending snapshots as failed.
    fn tick(&mut self) {
        self.node.tick();
        self.tick_count += 1;
        if self.tick_count.is_multiple_of(SNAPSHOT_TIMEOUT_TICKS) {
            let peers = self.node.raft.prs().iter();
            let peers_receiving_snapshot =
                peers.filter(|(_, progress)| progress.state == ProgressState::Snapshot).filter(
                    |(peer, _)| self.flow_control.as_ref().is_none_or(|flow| flow.has_lost_snapshot(**peer)),
                );
            let peers_receiving_snapshot: Vec<u64> =
                peers_receiving_snapshot.map(|(&peer, _)| peer).collect();
            peers_receiving_snapshot
                .into_iter()
                .for_each(|peer| self.node.report_snapshot(peer, SnapshotStatus::Failure));
        }
    }

    /// Processes every pending `Ready`, then completes reads, compaction and admin requests.
    fn process_ready(&mut self, effects: &mut Effects<'_, Self>) {
        while self.node.has_ready() {
            let mut ready = self.node.ready();
            self.confirmed_reads.extend(ready.take_read_states().into_iter().filter_map(decode_read_state));
            send_messages(&ready.take_messages(), effects);
            let committed_entries = ready.take_committed_entries();
            // A membership change can make the leader step down, which the crate forbids until the
            // `Ready` is advanced.
            let conf_change_position =
                committed_entries.iter().position(is_conf_change).unwrap_or(committed_entries.len());
            let (entries_before_conf_change, remaining_entries) =
                committed_entries.split_at(conf_change_position);
            self.apply(entries_before_conf_change, effects);
            self.persist(&mut ready, effects);
            send_messages(&ready.take_persisted_messages(), effects);
            let mut light_ready = self.node.advance_append(ready);
            send_messages(&light_ready.take_messages(), effects);
            self.apply(remaining_entries, effects);
            self.apply(&light_ready.take_committed_entries(), effects);
            self.node.advance_apply();
        }
        self.answer_reads(effects);
        self.compact_log(self.compaction_threshold(), effects);
        self.report_transfer_outcome(effects);
        self.report_membership_change(effects);
        self.set_seeded_election_timeout();
    }

    fn compaction_threshold(&self) -> u64 {
        let raft = &self.node.raft;
        let is_log_needed = |flow: &FlowControl| {
            raft.prs().iter().any(|(peer, progress)| {
                flow.needs_entry(*peer, progress, raft.raft_log.applied, self.tick_count)
            })
        };
        if self.snapshot_lacks_member() {
            1
        } else if raft.state == StateRole::Leader && self.flow_control.as_ref().is_some_and(is_log_needed) {
            self.snapshot_every.saturating_add(MAX_CATCH_UP_ENTRIES)
        } else {
            self.snapshot_every
        }
    }

    /// Takes a snapshot and compacts the log if it contains at least `min_entries` applied entries.
    fn compact_log(&mut self, min_entries: u64, effects: &mut Effects<'_, Self>) {
        let last_index = self.node.raft.raft_log.applied;
        if last_index - self.node.store().snapshot.last_index < min_entries {
            return;
        }
        let last_term = self.node.store().entry(last_index).map_or(0, |entry| entry.term);
        let snapshot = Snapshot { last_index, last_term, state: effects.capture() };
        effects.write_snapshot(None, snapshot, None);
        self.node.mut_store().compact(snapshot);
        let members =
            self.node.store().members_at(last_index).to_bytes().filter(|_| self.has_dynamic_membership);
        members.into_iter().for_each(|members| effects.attach(snapshot.state, &members));
    }

    fn persist(&mut self, ready: &mut Ready, effects: &mut Effects<'_, Self>) {
        if !ready.must_sync() {
            return;
        }
        let hard_state = ready.hs().map(|state| HardState { term: state.term, vote: to_sim_id(state.vote) });
        let entries = ready.take_entries();
        let (first_index, entry_count) = (entries.first().map(|entry| entry.index), entries.len() as Index);
        let snapshot = to_sim_snapshot(ready.snapshot());
        if let Some(snapshot) = snapshot {
            let members = to_membership(ready.snapshot().get_metadata().get_conf_state());
            self.node.mut_store().install_snapshot(snapshot, members);
        }
        self.node.mut_store().append(entries);
        let written_entries = first_index
            .into_iter()
            .flat_map(|first_index| first_index..first_index + entry_count)
            .map(|index| self.entry(index));
        let written_entries: Vec<Entry> = written_entries.collect();
        if self.has_dynamic_membership {
            // Persist the commit index atomically with the entries, so that a recovered log never
            // has two uncommitted membership changes.
            effects.keep(&self.node.raft.raft_log.committed.to_le_bytes());
        }
        match snapshot {
            Some(snapshot) => {
                // The snapshot replaces the whole log, because raft-rs installs a snapshot only if the
                // local log does not contain the snapshot's last entry.
                effects.write_snapshot(
                    hard_state,
                    snapshot,
                    Some((snapshot.last_index + 1, &written_entries)),
                );
                effects.sync();
                effects.restore(snapshot);
            }
            None => {
                effects.write(
                    hard_state,
                    first_index.map(|first_index| (first_index, written_entries.as_slice())),
                );
                effects.sync();
            }
        }
    }

    /// Applies committed entries. A leader replies to clients only for entries of its own term, which
    /// it proposed itself.
    fn apply(&mut self, entries: &[LibraryEntry], effects: &mut Effects<'_, Self>) {
        for entry in entries {
            if is_conf_change(entry) {
                self.apply_conf_entry(entry);
                // Persist the commit index, so that the node does not revert to an older
                // configuration after a restart.
                effects.keep(&self.node.raft.raft_log.committed.to_le_bytes());
                effects.sync();
            }
            let (command, raft) = (entry_command(entry), &self.node.raft);
            effects.apply(entry.index, command);
            let should_reply = raft.state == StateRole::Leader && entry.term == raft.term;
            if let Some(command) = command.filter(|_| should_reply) {
                effects.reply(command, entry.index);
            }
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
