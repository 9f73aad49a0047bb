//! Adapter for canonical/raft: turns simulator events into library calls, and the library's
//! requests into effects.
//!
//! The library requires every node to start with the same entry 1, in term 1, which contains the
//! configuration. The adapter supplies this entry at startup and never writes it to the simulated
//! disk, so the library's indexes and terms are one higher than the simulator's.
//!
//! The library has no timers. It needs regular ticks and draws its own election timeouts.
//!
//! The library's own storage keeps the term, vote and snapshots in separate files from the entries.
//! The simulated disk is a single list of records, so persisting any of them also makes earlier
//! entries durable. A crash therefore loses less data here than it could in production.

use crate::message::{Message, to_sim_index, to_sim_term};
use crate::server::{self, EventTiming, Header, Request, Server, StartConfig};
use whitewater::prelude::*;
use whitewater::sim::draws;

/// Ticks per heartbeat interval. The library counts whole milliseconds, so a tick can arrive just
/// before a heartbeat is due. With one tick per interval, every second heartbeat would be late.
const TICKS_PER_HEARTBEAT: Nanos = 5;

/// The library's clock at simulated time 0. The library treats a timestamp that was never set as
/// long expired, which only works if the clock starts above every timeout.
const CLOCK_START_MS: u64 = 1 << 32;

// Node states, as defined in the library's C header.
const STATE_UNAVAILABLE: u64 = 0;
const STATE_CANDIDATE: u64 = 2;
const STATE_LEADER: u64 = 3;

// Entry types, as defined in the library's C header.
const COMMAND_ENTRY: u64 = 1;
const BARRIER_ENTRY: u64 = 2;

/// The canonical/raft library as a system under test, with the options that a scenario sets for it.
#[derive(Debug)]
pub(crate) struct CanonicalRaft {
    pre_vote: bool,
    /// Number of applied entries between snapshots; 0 disables snapshots.
    snapshot_every: u64,
}

/// A canonical/raft node and the adapter's state for it.
#[derive(Debug)]
pub(crate) struct Node {
    server: Server,
    hard_state: HardState,
    /// The latest snapshot written to the simulated disk.
    snapshot: Snapshot,
    tick_interval: Nanos,
    election_timeout_source: ElectionTimeoutSource,
    last_applied: Index,
    /// The lowest log index that changed since the simulator last observed this node.
    first_changed_index: Option<Index>,
}

/// The seed and range from which a node's election timeouts are drawn.
#[derive(Clone, Copy, Debug)]
struct ElectionTimeoutSource {
    seed: u64,
    min_ms: u64,
    max_ms: u64,
}

impl System for CanonicalRaft {
    type Replica = Node;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        let valid_options = ["pre_vote", "snapshot_every"];
        let unknown_name = config
            .options
            .keys()
            .filter(|name| !valid_options.contains(&name.as_str()))
            .chain(&config.bug)
            .next();
        let option_value = |name: &str| config.options.get(name).copied().unwrap_or(0);
        match unknown_name {
            Some(name) => Err(Unsupported(format!("canonical has no option or bug `{name}`"))),
            None => Ok(Self {
                pre_vote: option_value("pre_vote") != 0,
                snapshot_every: option_value("snapshot_every"),
            }),
        }
    }

    fn untested() -> Vec<&'static str> {
        vec!["running on after a disk error", "separate files for the vote, snapshots and entries"]
    }

    fn start(&self, state: StartState<'_>, effects: &mut Effects<'_, Node>) -> Node {
        let StartState {
            heartbeat,
            election_timeout: (min_timeout, max_timeout),
            luck: seed,
            hard_state,
            snapshot,
            ..
        } = state;
        let election_timeout_source =
            ElectionTimeoutSource { seed, min_ms: to_millis(min_timeout), max_ms: to_millis(max_timeout) };
        let setup = StartConfig {
            id: to_server_id(state.node),
            voters: state.voters.into(),
            term: hard_state.term + 1,
            vote: hard_state.vote.map_or(0, to_server_id),
            heartbeat_ms: to_millis(heartbeat),
            election_timeout_ms: election_timeout_source.min_ms,
            pre_vote: self.pre_vote.into(),
            snapshot_every: self.snapshot_every,
            snapshot_index: if snapshot.last_index > 0 { snapshot.last_index + 1 } else { 0 },
            snapshot_term: snapshot.last_term + 1,
        };
        let log: Vec<server::Entry> = state.log.iter().map(to_lib_entry).collect();
        let server = Server::start(&setup, &log, election_timeout_source.timing_at(effects.clock()));
        let tick_interval = (heartbeat / TICKS_PER_HEARTBEAT).max(1);
        // Stagger the first tick so that nodes do not tick in lockstep.
        effects.set_interval_timer(1 + seed % tick_interval);
        let mut node = Node {
            server,
            hard_state,
            snapshot,
            tick_interval,
            election_timeout_source,
            last_applied: 0,
            first_changed_index: None,
        };
        node.run_library_requests(effects);
        node
    }
}

impl Replica for Node {
    type Message = Message;

    fn handle(&mut self, event: Event<'_, Message>, effects: &mut Effects<'_, Self>) {
        let timing = self.election_timeout_source.timing_at(effects.clock());
        match event {
            Event::Timer(Timer::Interval) => {
                effects.set_interval_timer(self.tick_interval);
                self.server.tick(timing);
            }
            // The adapter never sets the election timer, so it fires only when a scenario forces it.
            Event::Timer(Timer::Election) => self.server.fire_election_timeout(timing),
            Event::Message { from, message } => {
                self.server.receive(to_server_id(from), &message.header, &message.entries, timing);
            }
            Event::Request { command, .. } => {
                if !self.server.propose(command.word(), timing) {
                    effects.refuse(command, NotLeader { hint: self.server.leader().map(to_node_id) });
                }
            }
            Event::Durable(_) => self.server.on_append_durable(timing),
            Event::DiskFailed => return effects.halt(),
        }
        self.run_library_requests(effects);
    }

    fn describe(message: &Message) -> MessageInfo {
        message.to_message_info()
    }

    fn called(message: &Message) -> Option<&'static str> {
        message.custom_name()
    }
}

impl Node {
    fn run_library_requests(&mut self, effects: &mut Effects<'_, Self>) {
        for request in self.server.requests() {
            match request {
                Request::SetTerm(term) => {
                    self.hard_state = HardState { term: to_sim_term(term), vote: None };
                    effects.write(Some(self.hard_state), None);
                    effects.sync();
                }
                Request::SetVote(id) => {
                    self.hard_state.vote = Some(to_node_id(id));
                    effects.write(Some(self.hard_state), None);
                    effects.sync();
                }
                Request::Send(id, header, entries) => {
                    let header = Header { state: self.snapshot.state.0, ..*header };
                    effects.send(to_node_id(id), &Message { header, entries: entries.to_vec() });
                }
                Request::Append(first_index, entries) => {
                    let entries: Vec<Entry> = entries.iter().map(to_sim_entry).collect();
                    effects.write(None, Some((to_sim_index(first_index), &entries)));
                    effects.sync_async(0);
                    self.first_changed_index =
                        lowest_index(self.first_changed_index, to_sim_index(first_index));
                }
                Request::Truncate(first_index) => {
                    effects.write(None, Some((to_sim_index(first_index), &[])));
                    self.first_changed_index =
                        lowest_index(self.first_changed_index, to_sim_index(first_index));
                }
                Request::Apply(index, command) => {
                    apply_no_ops(&mut self.last_applied, to_sim_index(index) - 1, effects);
                    effects.apply(to_sim_index(index), Command::from_word(command));
                    self.last_applied = to_sim_index(index);
                }
                Request::Snapshot(index, term) => {
                    let (last_index, last_term) = (to_sim_index(index), to_sim_term(term));
                    apply_no_ops(&mut self.last_applied, last_index, effects);
                    self.snapshot = Snapshot { last_index, last_term, state: effects.capture() };
                    effects.write_snapshot(None, self.snapshot, None);
                    effects.sync();
                }
                Request::InstallSnapshot(index, term, snapshot_data_id) => {
                    let (last_index, last_term) = (to_sim_index(index), to_sim_term(term));
                    self.snapshot = Snapshot { last_index, last_term, state: StateName(snapshot_data_id) };
                    effects.write_snapshot(None, self.snapshot, Some((last_index + 1, &[])));
                    effects.sync();
                    self.first_changed_index = lowest_index(self.first_changed_index, last_index + 1);
                }
                Request::RestoreSnapshot => {
                    effects.restore(self.snapshot);
                    self.last_applied = self.snapshot.last_index;
                }
                Request::Reply(index, command) => {
                    effects
                        .reply(Command::from_word(command).expect("a client's command"), to_sim_index(index));
                }
            }
        }
        let raft_state = self.server.raft_state();
        // The library shuts down on an error, such as a leader contradicting a committed entry.
        assert!(raft_state.state != STATE_UNAVAILABLE, "the library shut this node down");
        apply_no_ops(&mut self.last_applied, to_sim_index(raft_state.last_applied), effects);
    }
}

impl Observe for Node {
    fn look(&self) -> Observation {
        let raft_state = self.server.raft_state();
        Observation {
            role: match raft_state.state {
                STATE_LEADER => Role::Leader,
                STATE_CANDIDATE => Role::Candidate,
                _ => Role::Follower,
            },
            term: to_sim_term(raft_state.term),
            commit_index: to_sim_index(raft_state.commit_index),
            last_applied: to_sim_index(raft_state.last_applied),
            last_index: to_sim_index(raft_state.last_index),
            changed_from: self.first_changed_index,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        to_sim_entry(&self.server.entry(index + 1))
    }

    fn snapshot(&self) -> (Index, Term) {
        let raft_state = self.server.raft_state();
        (to_sim_index(raft_state.snapshot_index), to_sim_term(raft_state.snapshot_term))
    }

    fn seen(&mut self) {
        self.first_changed_index = None;
    }

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let progress = self.server.progress(to_server_id(peer))?;
        // If no entry is known to match, the library's next index points at the configuration
        // entry, which the simulator's log omits. Report the simulator's first index instead.
        Some(Progress {
            match_index: to_sim_index(progress.match_index),
            next_index: to_sim_index(progress.next_index).max(1),
        })
    }
}

impl ElectionTimeoutSource {
    /// Returns the library's clock and a random election timeout for simulated time `clock`.
    fn timing_at(self, clock: Nanos) -> EventTiming {
        let Self { seed, min_ms, max_ms } = self;
        let election_timeout_ms = min_ms + draws::mix(seed, clock) % (max_ms - min_ms + 1);
        EventTiming { clock_ms: CLOCK_START_MS + to_millis(clock), election_timeout_ms }
    }
}

/// Reports each entry after `last_applied`, up to `index`, to the simulator as an applied no-op. The
/// library skips entries without a command, but the simulator expects every index to be applied.
fn apply_no_ops(last_applied: &mut Index, index: Index, effects: &mut Effects<'_, Node>) {
    while *last_applied < index {
        *last_applied += 1;
        effects.apply(*last_applied, None);
    }
}

fn lowest_index(lowest: Option<Index>, index: Index) -> Option<Index> {
    lowest.into_iter().chain([index]).min()
}

fn to_millis(time: Nanos) -> u64 {
    time / 1_000_000
}

fn to_server_id(node: NodeId) -> u64 {
    u64::from(node.0) + 1
}

fn to_node_id(id: u64) -> NodeId {
    NodeId(u8::try_from(id - 1).expect("a server of this cluster"))
}

fn to_sim_entry(entry: &server::Entry) -> Entry {
    Entry { term: to_sim_term(entry.term), command: Command::from_word(entry.command) }
}

fn to_lib_entry(entry: &Entry) -> server::Entry {
    let kind = if entry.command.is_some() { COMMAND_ENTRY } else { BARRIER_ENTRY };
    server::Entry { term: entry.term + 1, kind, command: entry.command.map_or(0, Command::word) }
}
