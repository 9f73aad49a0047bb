//! Adapter for the crate raft (raft-rs, TiKV's), which takes ticks and returns a `Ready`.
//!
//! The interval timer is the tick, a fifth of a heartbeat. Each node starts with its own phase. The adapter handles a
//! `Ready` in the order that the crate prescribes: it sends the messages that need not wait, applies the committed
//! entries, writes and syncs the hard state and the entries, and then sends the messages that waited for the disk. It
//! does not write the commit index of the hard state: Raft does not need it (figure 2), and a restarted node learns it
//! again. With `members` it does, so that a restarted node does not return to an older configuration.
//!
//! When enough entries are applied, the adapter writes the state as a snapshot and removes the entries that the
//! snapshot covers. A snapshot that is sent contains only the name of the state. After a leader has sent a snapshot to
//! a follower, it sends nothing else to this follower until the outcome is reported. So every few heartbeats the
//! adapter reports that the snapshot was lost, as an application does after a timeout.
//!
//! The module `store` implements the storage trait that the crate reads, `messages` says what messages mean, and `members`
//! changes the members of the cluster. `requests` handles clients and transfers, and `translate` converts types.
//!
//! The crate draws its election timeouts from the random numbers of the thread, which a seed does not control. So after
//! every call, the adapter sets the timeout to a draw that depends on the seed, the node, the term and the role. The
//! only way to do this is a hidden method for the crate's own tests. The adapter cannot wait for a change of the
//! timeout, because a new draw may equal the old one.
//!
//! A panic of the crate is a finding.

mod members;
mod messages;
mod requests;
mod store;
mod translate;

use crate::adapters::raft_rs::members::{members_after, shown};
use crate::adapters::raft_rs::messages::send;
use crate::adapters::raft_rs::store::{Store, received};
use crate::adapters::raft_rs::translate::{command, confirmed, is_change, ours, theirs};
use raft::eraftpb::{Entry as TheirEntry, Message};
use raft::{Config, ProgressState, RawNode, Ready, SnapshotStatus, StateRole};
use std::fmt;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{MessageInfo, Observation, Observe, Progress, Role};
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::chance::{between, mix};
use whitewater_scenario::plan::{MEMBERS, SystemConfig};
use whitewater_sim::effects::Effects;
use whitewater_sim::replica::{Ability, Event, Replica, StartState, System, Unsupported};
use whitewater_sim::words::{HardState, Snapshot, Timer};

/// The number of ticks between two heartbeats.
const TICKS_PER_HEARTBEAT: u64 = 5;

/// The largest size of the entries in one message, in bytes: about a hundred entries.
const BYTES_PER_APPEND: u64 = 2_048;

/// The number of applied entries in the log at which a snapshot replaces them, unless the scenario sets another one.
const SNAPSHOT_EVERY: u64 = 10_000;

/// The number of ticks between two reports that unanswered snapshots were lost.
const PATIENCE: u64 = 4 * TICKS_PER_HEARTBEAT;

/// The system raft-rs, with its options.
///
/// `snapshot_every` is the number of applied entries between snapshots, 0 for no snapshots.
///
/// `progress` is 1 if the checks observe what a leader knows about its peers, otherwise 0. After a late rejection, a
/// leader of raft 0.7 that probes again may lower nextIndex to matchIndex or below (issue 555 of raft-rs). This costs
/// messages but loses no entry. It violates figure 2, and most runs that reorder messages find it. Set `progress` to 0
/// if a run is about something else.
///
/// `pre_vote` and `check_quorum` switch on the settings of the same names. With `read_index`, reads do not go through the
/// log. With `follower_reads` as well, followers and learners serve them too.
///
/// `step_down` is 1 by default: the adapter makes a removed or demoted leader a follower. The crate does not.
#[derive(Clone, Copy, Debug)]
pub struct RaftRs {
    own_timeouts: bool,
    tells_progress: bool,
    snapshot_every: u64,
    pre_vote: bool,
    check_quorum: bool,
    read_index: bool,
    follower_reads: bool,
    /// How many members the cluster begins with, if it can change them; otherwise 0.
    members: u8,
    /// Whether a change of one voter takes one entry, without a joint configuration.
    single_changes: bool,
    steps_down: bool,
}

impl RaftRs {
    /// The crate with its own random timeouts. Its runs cannot be repeated.
    #[must_use]
    pub fn with_own_timeouts(self) -> Self {
        Self { own_timeouts: true, ..self }
    }
}

impl System for RaftRs {
    type Replica = Server;

    fn configure(choice: &SystemConfig) -> Result<Self, Unsupported> {
        if let Some(bug) = &choice.bug {
            return Err(Unsupported(format!("raft-rs has no bug `{bug}` to plant")));
        }
        let mut system = Self {
            own_timeouts: false,
            tells_progress: true,
            snapshot_every: SNAPSHOT_EVERY,
            pre_vote: false,
            check_quorum: false,
            read_index: false,
            follower_reads: false,
            members: 0,
            single_changes: false,
            steps_down: true,
        };
        for (name, &value) in &choice.options {
            let switch = match name.as_str() {
                "snapshot_every" => {
                    system.snapshot_every = if value == 0 { u64::MAX } else { value };
                    continue;
                }
                MEMBERS => {
                    system.members = u8::try_from(value).unwrap_or(u8::MAX);
                    continue;
                }
                "single_changes" => &mut system.single_changes,
                "step_down" => &mut system.steps_down,
                "follower_reads" => &mut system.follower_reads,
                "progress" => &mut system.tells_progress,
                "pre_vote" => &mut system.pre_vote,
                "check_quorum" => &mut system.check_quorum,
                "read_index" => &mut system.read_index,
                _ => {
                    return Err(Unsupported(format!(
                        "raft-rs has no option `{name}`; valid options: progress, snapshot_every, \
                         pre_vote, check_quorum, read_index, follower_reads, members, single_changes \
                         and step_down"
                    )));
                }
            };
            if value > 1 {
                return Err(Unsupported(format!("{name} is {value}; it must be 0 or 1")));
            }
            *switch = value == 1;
        }
        // A removed node may not know it, and must not disrupt the others.
        system.check_quorum |= system.members > 0;
        Ok(system)
    }

    fn abilities(&self) -> &'static [Ability] {
        match self.members {
            0 => &[Ability::Snapshots, Ability::Transfer],
            _ => &[Ability::Snapshots, Ability::Transfer, Ability::Members],
        }
    }

    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Server>) -> Server {
        let tick = (boot.heartbeat / TICKS_PER_HEARTBEAT).max(1);
        let config =
            Config { pre_vote: self.pre_vote, check_quorum: self.check_quorum, ..config(&boot, tick) };
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        // Without a snapshot, `state` may name a state that another node has captured.
        let kept = Membership::of_bytes(effects.attached(boot.snapshot.state))
            .filter(|_| boot.snapshot.last_index > 0);
        let founders = if self.members > 0 { self.members } else { boot.voters };
        // A node that is not a member begins with those that are, because later entries only hold changes.
        let members = kept.unwrap_or_else(|| Membership::of_first(founders.into()));
        let committed = effects.kept().try_into().map_or(0, u64::from_le_bytes);
        let node = RawNode::new(&config, Store::recovered(&boot, members, committed), &logger)
            .expect("raft-rs rejected its configuration or storage");
        let timeouts = (config.min_election_tick, config.max_election_tick - 1);
        let timeouts = (!self.own_timeouts).then_some(timeouts);
        let Self { tells_progress, snapshot_every, read_index, .. } = *self;
        // The leader counts active peers every `election_tick` ticks. A peer may fall silent right after a count.
        let leads_unheard = self.check_quorum.then(|| 2 * (config.election_tick as Nanos + 1) * tick);
        let mut server = Server {
            node,
            tick,
            ticks: 0,
            timeouts,
            luck: boot.luck,
            tells_progress,
            snapshot_every,
            read_index,
            follower_reads: self.follower_reads,
            reads: Vec::new(),
            asked: 0,
            leads_unheard,
            transfer_target: None,
            changes: self.members > 0,
            single_changes: self.single_changes,
            steps_down: self.steps_down,
            wanted: None,
        };
        if boot.snapshot.last_index > 0 {
            effects.restore(boot.snapshot);
        }
        effects.set_interval_timer(between(mix(boot.luck, PHASE), 1, tick));
        server.carry_out(effects);
        server
    }
}

/// The address of the random draw for a node's first tick. No term gets this large.
const PHASE: u64 = u64::MAX;

/// The settings of the crate. A timeout of n ticks runs out between n - 1 and n ticks after it was set.
fn config(boot: &StartState<'_>, tick: Nanos) -> Config {
    let heartbeat_tick = TICKS_PER_HEARTBEAT as usize;
    let (shortest, longest) = boot.election_timeout;
    let election_tick = (shortest.div_ceil(tick) as usize + 1).max(heartbeat_tick + 1);
    Config {
        id: theirs(boot.node),
        election_tick,
        heartbeat_tick,
        min_election_tick: election_tick,
        max_election_tick: ((longest / tick) as usize + 1).max(election_tick + 1),
        max_size_per_msg: BYTES_PER_APPEND,
        applied: boot.snapshot.last_index,
        ..Config::default()
    }
}

/// A raft-rs node with its store.
pub struct Server {
    node: RawNode<Store>,
    tick: Nanos,
    /// The number of ticks so far.
    ticks: u64,
    /// The shortest and the longest election timeout in ticks; `None` if the crate draws its own timeouts.
    timeouts: Option<(usize, usize)>,
    luck: u64,
    tells_progress: bool,
    snapshot_every: u64,
    /// Whether reads are answered without a log entry.
    read_index: bool,
    follower_reads: bool,
    /// The reads that are confirmed and wait for the state machine: its index, and the command.
    reads: Vec<(Index, Command)>,
    /// The number of reads that were asked for. It makes each of them unique for the crate, also if a client asks twice:
    /// otherwise the answer to an old question would confirm the new one.
    asked: u64,
    leads_unheard: Option<Nanos>,
    /// The target of the transfer that an administrator waits for.
    transfer_target: Option<NodeId>,
    /// Whether the members of the cluster can change.
    changes: bool,
    single_changes: bool,
    steps_down: bool,
    /// The members that an administrator waits for.
    wanted: Option<Membership>,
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
                effects.set_interval_timer(self.tick);
                self.tick();
            }
            // The crate leaves it to its user that only members stand for election when they are told to.
            Event::Timer(Timer::Election) if !self.node.raft.promotable() => {}
            Event::Timer(Timer::Election) => {
                self.node.campaign().expect("raft-rs failed to start an election");
            }
            Event::Message { message, .. } => {
                let taken = self.node.step(message.clone());
                // It refuses the replies of nodes that it no longer knows.
                assert!(taken.is_ok() || self.changes, "raft-rs rejected a message from a peer: {taken:?}");
            }
            Event::Request { command, read_only } => self.request(command, read_only, effects),
            Event::Durable(_) => {}
            Event::DiskFailed => return effects.halt(),
        }
        self.carry_out(effects);
    }

    fn called(message: &Message) -> Option<&'static str> {
        messages::kind(message.msg_type).err()
    }

    fn describe(message: &Message) -> MessageInfo {
        messages::describe(message)
    }

    fn change_members(&mut self, wanted: Membership, effects: &mut Effects<'_, Self>) {
        self.want(wanted, effects);
    }

    fn take_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        self.compact(1, effects);
    }

    fn transfer(&mut self, to: NodeId, effects: &mut Effects<'_, Self>) {
        self.start_transfer(to, effects);
    }
}

impl Observe for Server {
    fn look(&self) -> Observation {
        let raft = &self.node.raft;
        let role = match raft.state {
            // A node that asks for pre-votes has not left its term.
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
            changed_from: self.node.store().changed_from,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        match self.node.store().entry(index) {
            Some(entry) if is_change(entry) => {
                let members = members_after(entry, self.node.store().members_at(index - 1));
                Entry { term: entry.term, command: members.to_command() }
            }
            Some(entry) => Entry { term: entry.term, command: command(entry) },
            None => panic!("asked for entry {index}, which is not in the log"),
        }
    }

    fn snapshot(&self) -> (Index, Term) {
        let snapshot = self.node.store().snapshot;
        (snapshot.last_index, snapshot.last_term)
    }

    fn seen(&mut self) {
        self.node.mut_store().changed_from = None;
    }

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let raft = &self.node.raft;
        let tells = self.tells_progress && raft.state == StateRole::Leader;
        let progress = raft.prs().get(theirs(peer)).filter(|_| tells)?;
        Some(Progress { match_index: progress.matched, next_index: progress.next_idx })
    }

    fn leads_unheard(&self) -> Option<Nanos> {
        self.leads_unheard
    }

    fn membership(&self) -> Option<Membership> {
        self.changes.then(|| self.members())
    }
}

impl Server {
    /// Passes a tick to the crate. Every `PATIENCE` ticks, reports all snapshots as lost whose outcome is still open.
    fn tick(&mut self) {
        self.node.tick();
        self.ticks += 1;
        if self.ticks.is_multiple_of(PATIENCE) {
            let peers = self.node.raft.prs().iter();
            let waiting = peers.filter(|(_, progress)| progress.state == ProgressState::Snapshot);
            let waiting: Vec<u64> = waiting.map(|(&peer, _)| peer).collect();
            waiting.into_iter().for_each(|peer| self.node.report_snapshot(peer, SnapshotStatus::Failure));
        }
    }

    /// Carries out everything that the crate asks for after a call.
    fn carry_out(&mut self, effects: &mut Effects<'_, Self>) {
        while self.node.has_ready() {
            let mut ready = self.node.ready();
            self.reads.extend(ready.take_read_states().into_iter().filter_map(confirmed));
            send(&ready.take_messages(), effects);
            let committed = ready.take_committed_entries();
            // A change can make the leader step down, which the crate forbids until the `Ready` is advanced.
            let first_change = committed.iter().position(is_change).unwrap_or(committed.len());
            let (early, late) = committed.split_at(first_change);
            self.apply(early, effects);
            self.persist(&mut ready, effects);
            send(&ready.take_persisted_messages(), effects);
            let mut rest = self.node.advance_append(ready);
            send(&rest.take_messages(), effects);
            self.apply(late, effects);
            self.apply(&rest.take_committed_entries(), effects);
            self.node.advance_apply();
        }
        self.answer_reads(effects);
        self.compact(if self.snapshot_lacks_member() { 1 } else { self.snapshot_every }, effects);
        self.report_transfer(effects);
        self.tell_members(effects);
        self.draw_timeout();
    }

    /// Takes a snapshot if there are at least so many applied entries, and removes these entries.
    fn compact(&mut self, least: u64, effects: &mut Effects<'_, Self>) {
        let last_index = self.node.raft.raft_log.applied;
        if last_index - self.node.store().snapshot.last_index < least {
            return;
        }
        let last_term = self.node.store().entry(last_index).map_or(0, |entry| entry.term);
        let snapshot = Snapshot { last_index, last_term, state: effects.capture() };
        effects.write_snapshot(None, snapshot, None);
        self.node.mut_store().compact(snapshot);
        let members = self.node.store().members_at(last_index).to_bytes().filter(|_| self.changes);
        members.into_iter().for_each(|members| effects.attach(snapshot.state, &members));
    }

    fn persist(&mut self, ready: &mut Ready, effects: &mut Effects<'_, Self>) {
        if !ready.must_sync() {
            return;
        }
        let hard_state = ready.hs().map(|state| HardState { term: state.term, vote: ours(state.vote) });
        let entries = ready.take_entries();
        let (first, count) = (entries.first().map(|entry| entry.index), entries.len() as Index);
        let snapshot = received(ready.snapshot());
        if let Some(snapshot) = snapshot {
            let members = shown(ready.snapshot().get_metadata().get_conf_state());
            self.node.mut_store().install(snapshot, members);
        }
        self.node.mut_store().append(entries);
        let written = first.into_iter().flat_map(|first| first..first + count).map(|index| self.entry(index));
        let written: Vec<Entry> = written.collect();
        if self.changes {
            // Written atomically with the entries: a log must not hold two changes beyond the commit index.
            effects.keep(&self.node.raft.raft_log.committed.to_le_bytes());
        }
        match snapshot {
            Some(snapshot) => {
                // The snapshot replaces the whole log: the crate installs one only if the log does not have its last
                // entry.
                effects.write_snapshot(hard_state, snapshot, Some((snapshot.last_index + 1, &written)));
                effects.sync();
                effects.restore(snapshot);
            }
            None => {
                effects.write(hard_state, first.map(|first| (first, written.as_slice())));
                effects.sync();
            }
        }
    }

    /// Applies committed entries. A leader answers the clients of the entries of its own term, because it proposed them
    /// itself.
    fn apply(&mut self, entries: &[TheirEntry], effects: &mut Effects<'_, Self>) {
        for entry in entries {
            if is_change(entry) {
                self.apply_members(entry);
                // The crate must not go back to an older configuration when it restarts, so it must not forget that this
                // one is committed.
                effects.keep(&self.node.raft.raft_log.committed.to_le_bytes());
                effects.sync();
            }
            let (command, raft) = (command(entry), &self.node.raft);
            effects.apply(entry.index, command);
            let mine = raft.state == StateRole::Leader && entry.term == raft.term;
            if let Some(command) = command.filter(|_| mine) {
                effects.reply(command, entry.index);
            }
        }
    }

    fn draw_timeout(&mut self) {
        let Some((shortest, longest)) = self.timeouts else { return };
        let raft = &mut self.node.raft;
        let draw = mix(self.luck, raft.term << 2 | raft.state as u64);
        raft.set_randomized_election_timeout(between(draw, shortest as u64, longest as u64) as usize);
    }
}
