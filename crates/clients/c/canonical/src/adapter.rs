//! Connects the library to Whitewater: an event becomes a call of the library, and what it asks for becomes effects.
//!
//! The library demands that all servers begin with the same entry 1, which holds the configuration, in term 1. Here each
//! server is given this entry when it starts, and the simulated disk never holds it. So the library's indexes and terms are
//! larger by one than those of the simulator.
//!
//! The library has no timers. It wants to be told regularly that time has passed, and draws its election timeouts itself.
//!
//! Its own disk keeps the term, the vote and the snapshots in other files than the entries. The simulated disk is one list of
//! records, so each of them makes the entries before it durable, too. A crash loses less here than it could.

use crate::message::Message;
use crate::server::{self, Header, Moment, Request, Server, Setup};
use whitewater::prelude::*;
use whitewater::sim::chance;

/// Ticks between two heartbeats. With one tick for each heartbeat, every second heartbeat comes late: the library counts
/// whole milliseconds, and a heartbeat that is due in the next one waits for the next tick.
const TICKS_PER_HEARTBEAT: Nanos = 5;

/// What the library's clock shows when the simulator's shows 0. The library subtracts times that were never set, and relies
/// on a result that is longer than any timeout.
const CLOCK_START_MS: u64 = 1 << 32;

// States of a server in the library's header.
const UNAVAILABLE: u64 = 0;
const CANDIDATE: u64 = 2;
const LEADER: u64 = 3;

// Types of entries in the library's header.
const COMMAND: u64 = 1;
const BARRIER: u64 = 2;
pub(crate) const CONFIGURATION: u64 = 3;

/// The library with the options of a scenario.
#[derive(Debug)]
pub(crate) struct Canonical {
    pre_vote: bool,
    /// How many applied entries a snapshot replaces; 0 for no snapshots.
    snapshot_every: u64,
}

/// One server, and what the simulator has to know beside it.
#[derive(Debug)]
pub(crate) struct Node {
    server: Server,
    hard_state: HardState,
    /// The last snapshot that was written.
    snapshot: Snapshot,
    tick: Nanos,
    chance: Chance,
    last_applied: Index,
    /// The lowest index at which the log has changed since the simulator last looked.
    changed_from: Option<Index>,
}

/// Where a server's election timeouts come from.
#[derive(Clone, Copy, Debug)]
struct Chance {
    luck: u64,
    shortest_ms: u64,
    longest_ms: u64,
}

impl System for Canonical {
    type Replica = Node;

    fn configure(config: &SystemConfig) -> Result<Self, Unsupported> {
        let known = ["pre_vote", "snapshot_every"];
        let unknown =
            config.options.keys().filter(|name| !known.contains(&name.as_str())).chain(&config.bug).next();
        let option = |name: &str| config.options.get(name).copied().unwrap_or(0);
        match unknown {
            Some(name) => Err(Unsupported(format!("canonical has no option or bug `{name}`"))),
            None => Ok(Self { pre_vote: option("pre_vote") != 0, snapshot_every: option("snapshot_every") }),
        }
    }

    fn start(&self, state: StartState<'_>, effects: &mut Effects<'_, Node>) -> Node {
        let StartState {
            heartbeat, election_timeout: (shortest, longest), luck, hard_state, snapshot, ..
        } = state;
        let chance = Chance { luck, shortest_ms: millis(shortest), longest_ms: millis(longest) };
        let setup = Setup {
            id: id_of(state.node),
            voters: state.voters.into(),
            term: hard_state.term + 1,
            vote: hard_state.vote.map_or(0, id_of),
            heartbeat_ms: millis(heartbeat),
            election_timeout_ms: chance.shortest_ms,
            pre_vote: self.pre_vote.into(),
            snapshot_every: self.snapshot_every,
            snapshot_index: if snapshot.last_index > 0 { snapshot.last_index + 1 } else { 0 },
            snapshot_term: snapshot.last_term + 1,
        };
        let log: Vec<server::Entry> = state.log.iter().map(their_entry).collect();
        let server = Server::start(&setup, &log, chance.now(effects.clock()));
        let tick = (heartbeat / TICKS_PER_HEARTBEAT).max(1);
        // The servers do not tick at the same time.
        effects.set_interval_timer(1 + luck % tick);
        let mut node =
            Node { server, hard_state, snapshot, tick, chance, last_applied: 0, changed_from: None };
        node.carry_out(effects);
        node
    }
}

impl Replica for Node {
    type Message = Message;

    fn handle(&mut self, event: Event<'_, Message>, effects: &mut Effects<'_, Self>) {
        let now = self.chance.now(effects.clock());
        match event {
            Event::Timer(Timer::Interval) => {
                effects.set_interval_timer(self.tick);
                self.server.tick(now);
            }
            // Only a scenario makes it fire: the adapter never sets this timer.
            Event::Timer(Timer::Election) => self.server.time_out(now),
            Event::Message { from, message } => {
                self.server.receive(id_of(from), &message.header, &message.entries, now);
            }
            Event::Request { command, .. } => {
                if !self.server.ask(command.word(), now) {
                    effects.refuse(command, NotLeader { hint: self.server.leader().map(node_of) });
                }
            }
            Event::Durable(_) => self.server.stored(now),
            Event::DiskFailed => return effects.halt(),
        }
        self.carry_out(effects);
    }

    fn describe(message: &Message) -> MessageInfo {
        message.info()
    }

    fn called(message: &Message) -> Option<&'static str> {
        message.name()
    }
}

impl Node {
    fn carry_out(&mut self, effects: &mut Effects<'_, Self>) {
        for request in self.server.requests() {
            match request {
                Request::SetTerm(term) => {
                    self.hard_state = HardState { term: term_of(term), vote: None };
                    effects.write(Some(self.hard_state), None);
                    effects.sync();
                }
                Request::SetVote(id) => {
                    self.hard_state.vote = Some(node_of(id));
                    effects.write(Some(self.hard_state), None);
                    effects.sync();
                }
                Request::Send(id, header, entries) => {
                    let header = Header { state: self.snapshot.state.0, ..*header };
                    effects.send(node_of(id), &Message { header, entries: entries.to_vec() });
                }
                Request::Append(from, entries) => {
                    let entries: Vec<Entry> = entries.iter().map(our_entry).collect();
                    effects.write(None, Some((index_of(from), &entries)));
                    effects.sync_async(0);
                    self.changed_from = earliest(self.changed_from, index_of(from));
                }
                Request::Truncate(from) => {
                    effects.write(None, Some((index_of(from), &[])));
                    self.changed_from = earliest(self.changed_from, index_of(from));
                }
                Request::Apply(index, command) => {
                    apply_no_ops(&mut self.last_applied, index_of(index) - 1, effects);
                    effects.apply(index_of(index), Command::from_word(command));
                    self.last_applied = index_of(index);
                }
                Request::Snapshot(index, term) => {
                    let (last_index, last_term) = (index_of(index), term_of(term));
                    apply_no_ops(&mut self.last_applied, last_index, effects);
                    self.snapshot = Snapshot { last_index, last_term, state: effects.capture() };
                    effects.write_snapshot(None, self.snapshot, None);
                    effects.sync();
                }
                Request::Install(index, term, state) => {
                    let (last_index, last_term) = (index_of(index), term_of(term));
                    self.snapshot = Snapshot { last_index, last_term, state: StateName(state) };
                    effects.write_snapshot(None, self.snapshot, Some((last_index + 1, &[])));
                    effects.sync();
                    self.changed_from = earliest(self.changed_from, last_index + 1);
                }
                Request::Restore => {
                    effects.restore(self.snapshot);
                    self.last_applied = self.snapshot.last_index;
                }
                Request::Answer(index, command) => {
                    effects.reply(Command::from_word(command).expect("a client's command"), index_of(index));
                }
            }
        }
        let view = self.server.view();
        // The library does this when it meets an error, such as a leader that contradicts a committed entry.
        assert!(view.state != UNAVAILABLE, "the library shut this node down");
        apply_no_ops(&mut self.last_applied, index_of(view.last_applied), effects);
    }
}

impl Observe for Node {
    fn look(&self) -> Observation {
        let view = self.server.view();
        Observation {
            role: match view.state {
                LEADER => Role::Leader,
                CANDIDATE => Role::Candidate,
                _ => Role::Follower,
            },
            term: term_of(view.term),
            commit_index: index_of(view.commit_index),
            last_applied: index_of(view.last_applied),
            last_index: index_of(view.last_index),
            changed_from: self.changed_from,
        }
    }

    fn entry(&self, index: Index) -> Entry {
        our_entry(&self.server.entry(index + 1))
    }

    fn snapshot(&self) -> (Index, Term) {
        let view = self.server.view();
        (index_of(view.snapshot_index), term_of(view.snapshot_term))
    }

    fn seen(&mut self) {
        self.changed_from = None;
    }

    fn progress(&self, peer: NodeId) -> Option<Progress> {
        let progress = self.server.progress(id_of(peer))?;
        // Where nothing is known to match, the library begins with the configuration, and the simulator with the entry after it.
        Some(Progress {
            match_index: index_of(progress.match_index),
            next_index: index_of(progress.next_index).max(1),
        })
    }
}

impl Chance {
    /// The moment at which the simulator's clock shows `clock`.
    fn now(self, clock: Nanos) -> Moment {
        let Self { luck, shortest_ms, longest_ms } = self;
        let election_timeout_ms = shortest_ms + chance::mix(luck, clock) % (longest_ms - shortest_ms + 1);
        Moment { clock_ms: CLOCK_START_MS + millis(clock), election_timeout_ms }
    }
}

/// Applies entries up to `index` that the library does not give to its state machine, because they have no command.
fn apply_no_ops(last_applied: &mut Index, index: Index, effects: &mut Effects<'_, Node>) {
    while *last_applied < index {
        *last_applied += 1;
        effects.apply(*last_applied, None);
    }
}

fn earliest(known: Option<Index>, index: Index) -> Option<Index> {
    known.into_iter().chain([index]).min()
}

fn millis(time: Nanos) -> u64 {
    time / 1_000_000
}

fn id_of(node: NodeId) -> u64 {
    u64::from(node.0) + 1
}

fn node_of(id: u64) -> NodeId {
    NodeId(u8::try_from(id - 1).expect("a server of this cluster"))
}

/// The simulator's term for a term of the library. A reply may say 0, which is no term.
pub(crate) fn term_of(term: u64) -> Term {
    term.saturating_sub(1)
}

/// The simulator's index for an index of the library. 0 and 1 are both before the first entry.
pub(crate) fn index_of(index: u64) -> Index {
    index.saturating_sub(1)
}

fn our_entry(entry: &server::Entry) -> Entry {
    Entry { term: term_of(entry.term), command: Command::from_word(entry.command) }
}

fn their_entry(entry: &Entry) -> server::Entry {
    let kind = if entry.command.is_some() { COMMAND } else { BARRIER };
    server::Entry { term: entry.term + 1, kind, command: entry.command.map_or(0, Command::word) }
}
