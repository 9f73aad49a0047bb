//! The contract between a system under test and the world.
//!
//! The world hands a replica one event at a time. The replica answers with effects, in the order in which a real node
//! would do these things. The world promises:
//!
//! - **write** hands one atomic record to the disk: the hard state, a new suffix of the log, or both, and optionally a
//!   snapshot that replaces the first entries. The record is not durable yet. A crash keeps a drawn prefix of the
//!   records that were not synced.
//! - **sync** makes all earlier writes durable and blocks the process. Later effects of the step happen after that, and
//!   events that arrive meanwhile wait in the inbox, as in a single-threaded process. So "acknowledge before it is
//!   durable" needs no special fault: it is a wrong order of effects.
//! - **sync_async** does not block the process. The replica later gets [`Event::Durable`] with the token. These events
//!   come in the order of the calls.
//! - **a timer** that was set again or cancelled before its event is handled does not fire. The world draws a new
//!   election timeout each time that the replica sets the election timer. A system that counts ticks uses only the
//!   interval timer, and gets at the start what it needs to draw its own timeouts. If a scenario makes the election
//!   timer of such a node fire, the replica gets an event for a timer that it never set.
//! - **a step** is one event that one replica handles. The checks look at the replica after the last effect, never in
//!   the middle. A crash in the middle loses the memory and the remaining effects, but messages that were sent stay
//!   sent.
//! - **the state machine** belongs to the world. The system says which command is applied at which index, in order and
//!   without gaps, and which client may get its answer. The state machine knows the sessions of the clients, so a retry
//!   that comes through the log twice takes effect once.
//! - **a snapshot** takes three effects. `capture` gives the current state a name, `write_snapshot` writes a snapshot
//!   that replaces the first entries of the log, and `restore` puts the state machine of any node into that state. Only
//!   the name travels between nodes.
//! - **a disk error** ends the effects of the step at that point, and the replica gets [`Event::DiskFailed`]. A record
//!   that a crash has torn is cut off before the next start. A node whose synced records are damaged does not start.
//! - **a step that does not end**, because it keeps sending messages or queueing effects behind a sync, is turned into
//!   a panic of the system before it has taken all memory.
//! - **a clock** of its own drives the timers of each process, and it may run fast or slow.
//!
//! `tests/contract` tests each of these promises with a small system of its own. The crate `whitewater-systems` has
//! complete adapters.

pub mod effects;

pub use crate::contract_types::TornRecord;

use crate::contract_types::{HardState, Snapshot, Timer, Transferred};
use crate::plan::SystemConfig;
use crate::replica::effects::Effects;
use whitewater_check::membership::Membership;
use whitewater_check::observe::{MessageInfo, Observe};
use whitewater_check::property::Property;
use whitewater_check::types::{Command, Entry, Nanos, NodeId};

/// A Raft implementation, configured and ready to start replicas.
pub trait System: Sized {
    /// One node of this system.
    type Replica: Replica;

    /// Configures the system as a scenario asks.
    ///
    /// # Errors
    ///
    /// If the system does not have an option or a bug that the scenario names. The error names it.
    fn configure(choice: &SystemConfig) -> Result<Self, Unsupported>;

    /// Starts or restarts a replica from what its disk holds. The effects belong to its first step.
    fn start(&self, boot: StartState<'_>, effects: &mut Effects<'_, Self::Replica>) -> Self::Replica;

    /// The early properties that this system does not promise, because its algorithm has other rules. Paxos, for
    /// example, commits entries of earlier terms without an entry of the current term. A violation of these properties
    /// is not a finding, and reports list them as waived.
    ///
    /// Outcome properties hold for every system. A system that waives one of them is refused.
    fn waives() -> &'static [Property] {
        &[]
    }

    /// Returns true if no node behaves differently because of its number, but for the order in which it sends. Then `explore`
    /// does not try the same with other names. An algorithm that settles ties by number returns false.
    fn treats_nodes_alike(&self) -> bool {
        false
    }

    /// Checks that `explore` can be trusted with this configuration.
    ///
    /// # Errors
    ///
    /// If a node depends on more than its own state, its events and its clock, such as on [`Effects::step`].
    fn explorable(&self) -> Result<(), Unsupported> {
        Ok(())
    }

    /// What verdicts and capsules call this system, if that is not the name that scenarios use: the command that starts a
    /// program, for example.
    fn title(&self) -> Option<String> {
        None
    }

    /// What this system can do besides the basic algorithm of the paper. A scenario that needs an ability which no node
    /// of its cluster has is refused. An option may switch an ability on or off.
    fn abilities(&self) -> &[Ability] {
        &[]
    }
}

/// Something that a system can do besides the paper's basic algorithm. Scenarios may need it.
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ability {
    /// Hands leadership over when an administrator asks for it (thesis §3.10).
    Transfer,
    /// Its leaders may answer reads during a lease, without asking the others (thesis §6.4.1).
    Leases,
    /// Changes the members of the cluster when an administrator asks for it (§6).
    Members,
    /// Takes a snapshot when an administrator asks for it (§7).
    Snapshots,
}

/// The messages that the replicas of a system send to each other.
pub(crate) type Message<S> = <<S as System>::Replica as Replica>::Message;

/// One node of a system under test.
pub trait Replica: Observe + Sized {
    /// The messages that replicas send to each other. A message is cloned when it is sent; `clone_from` may reuse the
    /// memory of an older one.
    type Message: Clone + Default;

    /// Handles one event.
    fn handle(&mut self, event: Event<'_, Self::Message>, effects: &mut Effects<'_, Self>);

    /// What a message says, as far as the system can tell.
    fn describe(message: &Self::Message) -> MessageInfo;

    /// The name of a message that the paper does not have, such as `PreVote`. Traces and reports show it, and scenarios
    /// select messages by it. Called only if [`Replica::describe`] returns [`Kind::Other`]. A name is a capital letter and
    /// then letters and digits, at most 32 in all.
    ///
    /// [`Kind::Other`]: whitewater_check::observe::Kind::Other
    fn called(message: &Self::Message) -> Option<&'static str> {
        let _ = message;
        None
    }

    /// The entries that a message carries, for a record of the run that others can check. `None` if the system does not
    /// show them. Called only if someone asks for such a record.
    fn entries(message: &Self::Message) -> Option<Vec<Entry>> {
        let _ = message;
        None
    }

    /// A [fingerprint](crate::explore::fingerprint) of the state of this replica: of everything on which its later steps
    /// depend. `explore` does not go on from a state that it has seen before. `None` if the system has none; then two
    /// replicas count as equal only if they have handled the same events in the same order.
    fn fingerprint(&self) -> Option<u64> {
        None
    }

    /// A fingerprint of the whole content of a message. Without one, two messages count as equal only if the
    /// same step sent them.
    fn fingerprint_of(message: &Self::Message) -> Option<u64> {
        let _ = message;
        None
    }

    /// Handles a timer that was set with [`Effects::set_timer`] and has fired.
    fn timer(&mut self, id: u8, effects: &mut Effects<'_, Self>) {
        _ = (id, effects);
    }

    /// Handles the news that this node is connected to `peer` again. What either of them sent before may be lost. It
    /// comes only if the scenario asks for connections with `"in_order": true`. The peer is told the same.
    fn reconnected(&mut self, peer: NodeId, effects: &mut Effects<'_, Self>) {
        _ = (peer, effects);
    }

    /// An administrator asks this node to hand leadership over to `to`. The node reports the outcome with
    /// [`Effects::transferred`], in this step or later. Called only if a scenario asks for a transfer. A system that
    /// can do it has [`Ability::Transfer`].
    fn transfer(&mut self, to: NodeId, effects: &mut Effects<'_, Self>) {
        effects.transferred(to, Transferred::Refused);
    }

    /// An administrator asks this node for these members, which are never joint. The node begins the change, or the first
    /// step of it if its algorithm changes only one node at a time. It reports with [`Effects::members_changed`] when the
    /// wanted members are committed, or at once with [`Effects::change_refused`]. The administrator asks again until he has
    /// what he wants. Called only if a scenario asks for a change. A system that can do it has [`Ability::Members`], and
    /// shows its configuration with [`Observe::membership`].
    fn change_members(&mut self, wanted: Membership, effects: &mut Effects<'_, Self>) {
        let _ = wanted;
        effects.change_refused();
    }

    /// An administrator asks this node to take a snapshot now. It does nothing if it has applied no entries since the last
    /// one. Called only if a scenario asks for it. A system that can do it has [`Ability::Snapshots`].
    fn take_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        let _ = effects;
    }
}

/// An event that a replica handles.
#[derive(Clone, Copy, Debug)]
pub enum Event<'a, M> {
    /// A timer has fired.
    Timer(Timer),
    /// A message has arrived.
    Message {
        /// The node that sent it.
        from: NodeId,
        /// The message.
        message: &'a M,
    },
    /// A client asks for a command.
    Request {
        /// The command.
        command: Command,
        /// Whether the command only reads. It may go through the log like any other command. A leader that can tell
        /// that it still leads may answer it with [`Effects::answer`] instead.
        read_only: bool,
    },
    /// Everything written before the `sync_async` with this token is durable.
    Durable(u64),
    /// A write or a sync has failed. The effects after it in the same step did not happen, and no sync that was running
    /// will report its end. The replica cannot know what the disk holds now, so a correct one stops with
    /// [`Effects::halt`].
    DiskFailed,
}

/// What a replica is given when it starts.
#[derive(Clone, Copy, Debug)]
pub struct StartState<'a> {
    /// The node that starts.
    pub node: NodeId,
    /// How many nodes the cluster has: `NodeId(0)` and up. All of them vote, unless the option `members` says that the
    /// cluster begins with fewer.
    pub voters: u8,
    /// The time between two heartbeats of a leader, in nanoseconds.
    pub heartbeat: Nanos,
    /// The shortest and the longest election timeout, in nanoseconds. Only a system that counts ticks needs them. For
    /// the election timer the world draws the timeout.
    pub election_timeout: (Nanos, Nanos),
    /// A number for random draws of this node. It is the same after every restart, and different for every seed. A
    /// system must not use any other source of randomness. `chance::mix` makes any number of draws from it.
    pub luck: u64,
    /// The hard state on the node's disk; the default at the first start.
    pub hard_state: HardState,
    /// The snapshot on the node's disk; the default if there is none. Its state is not restored yet.
    pub snapshot: Snapshot,
    /// The log on the node's disk, from index 1 or from the index after the snapshot.
    pub log: &'a [Entry],
    /// What can be read of a last record that a crash has torn. Its checksum does not match, so it is cut off already:
    /// `hard_state`, `snapshot` and `log` do not contain it, and a correct replica ignores it.
    pub torn: Option<TornRecord<'a>>,
}

/// The former name of [`StartState`].
#[deprecated(note = "use `StartState`")]
pub type Boot<'a> = StartState<'a>;

/// The error for an option or a bug that a scenario asks for and a system does not have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unsupported(pub String);

impl std::fmt::Display for Unsupported {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Unsupported {}
