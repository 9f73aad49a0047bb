//! The contract between the simulator and a system under test.
//!
//! The simulator delivers one [`Event`] at a time to a [`Replica`], which responds by calling [`Effects`].
//! The simulator guarantees the following.
//!
//! - **Steps.** A step is one node handling one event. The checkers observe the node only after the
//!   step's last effect. A crash in mid-step discards the node's memory and remaining effects, but
//!   not messages already sent.
//! - **Writes.** A write is one atomic record with any of: hard state, a log suffix, a snapshot. It is not
//!   durable until synced. By default, a crash keeps a random prefix of the unsynced records. With
//!   `disk.partial_writes`, records are not atomic: the first lost one may survive in part.
//! - **Blocking sync.** `sync` makes earlier writes durable and blocks the node like a single-threaded
//!   process: later effects and incoming events wait. Acknowledging too early is simply a wrong order of
//!   effects.
//! - **Asynchronous sync.** `sync_async` does not block. [`Event::Durable`] reports completions in call
//!   order.
//! - **Timers.** Resetting or cancelling a timer discards its pending event. Each reset of the election timer
//!   picks a new random timeout. A tick-based system uses only the interval timer and picks its own timeouts
//!   from [`StartState`], but still receives an election timer event if a scenario forces a timeout.
//! - **Clocks.** Each node's timers follow its own clock, which may run fast or slow.
//! - **State machine.** The simulator supplies it. The node applies commands in index order, without gaps,
//!   and decides when to reply. Client sessions deduplicate retries, so a command logged twice takes effect
//!   once.
//! - **Snapshots.** `capture` returns a handle to the current state, `write_snapshot` stores it and compacts
//!   the log, and `restore` loads it on any node. Messages carry only the handle.
//! - **Disk errors.** An error discards the step's remaining effects and delivers [`Event::DiskFailed`]. A
//!   torn record is truncated before the next start. A node with corrupt synced records does not start.
//! - **Runaway steps.** A step that keeps sending messages or queueing effects behind a sync is reported as a
//!   panic before it exhausts memory.
//!
//! The `whitewater` crate tests each guarantee in `tests/contract`, and `whitewater-systems` has complete adapters.

pub mod effects;
pub(crate) mod limitations;

pub use limitations::Limitation;

pub use crate::contract_types::TornRecord;

use crate::contract_types::{HardState, Snapshot, Timer, Transferred};
use crate::replica::effects::Effects;
use whitewater_check::membership::{Membership, QuorumSizes};
use whitewater_check::observe::{MessageInfo, Observe};
use whitewater_check::property::Property;
use whitewater_check::types::{Command, Entry, Index, Nanos, NodeId, Term};
use whitewater_scenario::plan::{Release, SystemConfig, Timing};

/// A configured Raft implementation: the factory for its nodes.
pub trait System: Sized {
    /// One node of this system.
    type Replica: Replica;

    /// Builds the system from a scenario's options and planted bugs.
    ///
    /// # Errors
    ///
    /// If an option or bug is not supported. The error should name it.
    fn configure(config: &SystemConfig) -> Result<Self, Unsupported>;

    /// Builds the system for a node that restarts with other options. `config` holds all of that node's
    /// options. Called before a run to validate the scenario, and again at the restart. Override it to
    /// reject changes, or to keep state that the nodes of a run share.
    ///
    /// # Errors
    ///
    /// If an option is not supported, or must not change. The error should name it.
    fn reconfigure(&self, config: &SystemConfig) -> Result<Self, Unsupported> {
        Self::configure(config)
    }

    /// This system as one of the two releases of an upgrade test. Not part of the stable API.
    #[doc(hidden)]
    fn in_release(self, _release: Release) -> Result<Self, Unsupported> {
        let reason = "`old_nodes` and `upgrade` need `--program` and `--old-program`; a Rust adapter cannot test an upgrade";
        Err(Unsupported(reason.to_owned()))
    }

    /// The value in force of an option that the system may override, for example because another option implies it.
    /// `None` means that the configured value holds. Not part of the stable API.
    #[doc(hidden)]
    fn effective_option(&self, _name: &str) -> Option<u64> {
        None
    }

    /// Rejects timeouts that the system's own configuration would refuse. Not part of the stable API.
    #[doc(hidden)]
    fn check_timing(_timing: Timing) -> Result<(), Unsupported> {
        Ok(())
    }

    /// Starts a node from its persisted state, at first boot and after every crash. This is the node's first
    /// step: restore its snapshot, if any, and start its timers.
    fn start(&self, start_state: StartState<'_>, effects: &mut Effects<'_, Self::Replica>) -> Self::Replica;

    /// The protocol invariants that do not apply to this algorithm. For example, Paxos commits entries from
    /// earlier terms without an entry from the current term. Violating a waived invariant does not fail a
    /// run, and reports list the waivers.
    ///
    /// Only protocol invariants can be waived. A system that lists a safety property is rejected.
    fn waives() -> &'static [Property] {
        &[]
    }

    /// Why the system waives `property`. Reports show this beside the waiver.
    fn waiver_reason(property: Property) -> Option<&'static str> {
        let _ = property;
        None
    }

    /// The parts of basic Raft that the system lacks so far. No scenario uses them, and reports list them as not tested.
    fn limitations() -> &'static [Limitation] {
        &[]
    }

    /// What the library's contract allows and this adapter never does, such as `"late applying"`. A pass of
    /// `whitewater test` lists these as not tested.
    fn untested() -> Vec<&'static str> {
        Vec::new()
    }

    /// The system's own options that `whitewater test` draws for each run, unless the scenario or the project sets them.
    fn drawn_options() -> &'static [DrawnOption] {
        &[]
    }

    /// Returns true if node IDs affect nothing but the order of sends. This enables symmetry reduction in
    /// `explore`. Return false if the algorithm breaks ties by ID.
    fn treats_nodes_alike(&self) -> bool {
        false
    }

    /// Checks that `explore` is sound for this configuration.
    ///
    /// # Errors
    ///
    /// If a node depends on more than its own state, its events and its clock, such as on [`Effects::step`].
    fn explorable(&self) -> Result<(), Unsupported> {
        Ok(())
    }

    /// The system name to show in results and capsules (saved failing runs), overriding the name in the
    /// scenario: for example, the command line of an external program.
    fn title(&self) -> Option<String> {
        None
    }

    /// The optional Raft features that the system supports, which may depend on its options. A scenario
    /// is rejected if it needs a feature that no node in the cluster supports.
    fn abilities(&self) -> &[Ability] {
        &[]
    }

    /// The kinds of membership change that the system cannot make. The simulator does not request them, and counts
    /// a scenario's request for one as refused.
    fn unsupported_changes(&self) -> &[UnsupportedChange] {
        &[]
    }

    /// How many voters are needed to elect a leader and to commit an entry; a majority by default. The
    /// safety and liveness checks use these sizes. All nodes of a cluster must declare the same sizes.
    fn quorum_sizes(&self) -> QuorumSizes {
        QuorumSizes::default()
    }

    /// How the nodes implement their election timer, which determines how a scenario's `timeout` action
    /// forces an election timeout.
    fn election_timer(&self) -> ElectionTimer {
        ElectionTimer::Simulated
    }

    /// For a system that runs in an external process: a scheduler that lets a campaign work on other
    /// runs while one run waits for that process.
    fn interleaver() -> Option<&'static dyn crate::interleave::Interleaver> {
        None
    }
}

/// An option that the suite draws; see [`System::drawn_options`].
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DrawnOption {
    /// The name that [`System::configure`] accepts.
    pub name: &'static str,
    /// The values, which are equally likely. Repeat one to draw it more often.
    pub values: &'static [u64],
}

impl DrawnOption {
    /// An option that is drawn from `values`.
    ///
    /// # Panics
    ///
    /// If there is no value.
    #[must_use]
    pub const fn new(name: &'static str, values: &'static [u64]) -> Self {
        assert!(!values.is_empty(), "a drawn option needs a value");
        Self { name, values }
    }
}

/// Who tracks a node's election deadline, which decides whether a scenario can force a timeout.
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ElectionTimer {
    /// Nodes call [`Effects::set_election_timer`], or count ticks of another timer.
    Simulated,
    /// Nodes keep their own election deadline. A forced timeout delivers [`Timer::Election`] to any
    /// running non-leader, and that node must then treat its deadline as expired.
    Own,
    /// Nodes keep an election deadline that the adapter cannot change. State-space exploration and
    /// scripted scenarios with a `timeout` action are rejected. In a scenario with random faults
    /// (`chaos`), the trace marks each `timeout` action as having no effect.
    Unforceable,
}

/// A kind of membership change that a system may lack; see [`System::unsupported_changes`].
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnsupportedChange {
    /// Making a node a voter that is no learner yet. The simulator adds it as a learner first.
    AddVoter,
    /// Having learners.
    AddLearner,
    /// Making a voter a learner.
    Demote,
    /// Adding a node again after its removal.
    ReuseId,
}

/// An optional feature beyond basic Raft that a scenario can require.
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ability {
    /// Leadership transfer (thesis §3.10). See [`Replica::transfer`].
    Transfer,
    /// Lease reads: a leader serves reads without contacting a quorum (thesis §6.4.1).
    Leases,
    /// Membership changes (§6). See [`Replica::change_members`].
    Members,
    /// Snapshots on request (§7). See [`Replica::take_snapshot`].
    Snapshots,
    /// A voter that restarts with an empty disk does not vote, start an election or acknowledge entries,
    /// and calls [`Effects::halt`] once it reaches a leader. This puts `wipe` inside the fault model.
    DetectsEmptyDisk,
    /// A node that restarts from an outdated copy of its disk calls [`Effects::halt`] on the first message
    /// from a peer that saw its later state. This puts `restore` inside the fault model.
    DetectsOutdatedDisk,
    /// An idle leader may stop sending while a follower is behind, until the next write. A leader that sleeps only once
    /// every follower has caught up needs no declaration.
    Hibernates,
    /// A leader paces what it sends, and keeps the entries that a follower needs after a snapshot. A cluster that
    /// does not keep up despite ample `capacity` then fails, where it would otherwise get a note.
    FlowControl,
    /// An empty node may take the ID of a removed one as soon as the removal is committed, whatever messages are in
    /// flight and however far other nodes lag. `replace_disk` then waits for nothing else.
    ReusesIds,
}

/// Unless `S` is an external program, this is a constant, and costs nothing per step.
#[inline(always)]
pub(crate) fn lacks_persistence<S: System>() -> bool {
    S::limitations().contains(&Limitation::NoPersistence)
}

/// The messages that the replicas of a system send to each other.
pub(crate) type Message<S> = <<S as System>::Replica as Replica>::Message;

/// One node of a system under test. A crash drops it, and [`System::start`] creates its replacement.
///
/// A node must be deterministic. Do all I/O through [`Effects`], read time only from [`Effects::clock`], and
/// derive randomness only from [`StartState::luck`]. Do not depend on threads or on hash map iteration order.
/// The [`replica`](crate::replica) module lists what the simulator guarantees.
pub trait Replica: Observe + Sized {
    /// The message type exchanged between nodes. Sending clones the message; implement `clone_from` to
    /// reuse allocations.
    type Message: Clone + Default;

    /// Handles one event. See [`Effects`] for what must be durable before each effect.
    fn handle(&mut self, event: Event<'_, Self::Message>, effects: &mut Effects<'_, Self>);

    /// Summarizes a message for the checkers and the trace. Each optional field of [`MessageInfo`] that
    /// is filled in enables more checks.
    fn describe(message: &Self::Message) -> MessageInfo;

    /// Names a custom message type, such as `PreVote`, for traces, reports and scenario filters. Called only
    /// if [`Replica::describe`] returns [`Kind::Other`]. A name is an uppercase letter followed by letters
    /// and digits, at most 32 characters in total.
    ///
    /// [`Kind::Other`]: whitewater_check::observe::Kind::Other
    fn called(message: &Self::Message) -> Option<&'static str> {
        let _ = message;
        None
    }

    /// The log entries in a message, or `None` if the system does not expose them. Called only when a run is
    /// recorded with message contents, for external checkers.
    fn entries(message: &Self::Message) -> Option<Vec<Entry>> {
        let _ = message;
        None
    }

    /// The index and term that a request states about its sender's log: lastLogIndex and lastLogTerm in a vote or
    /// pre-vote request, or prevLogIndex and prevLogTerm in AppendEntries. For a rejection, they are the prevLogIndex
    /// that it suggests, and any term. Without them, an explanation cannot tell a wrong message from a wrong reaction to
    /// it, and blames neither node.
    fn log_position(message: &Self::Message) -> Option<(Index, Term)> {
        let _ = message;
        None
    }

    /// A [fingerprint](crate::explore::fingerprint) of all state that can affect this node's later steps.
    /// `explore` uses it to skip visited states. With `None`, two nodes are considered equal only if they
    /// handled the same events in the same order.
    fn fingerprint(&self) -> Option<u64> {
        None
    }

    /// A hash of a message's full content, for state-space exploration. With `None`, two messages count
    /// as equal only if the same step sent them.
    fn fingerprint_of(message: &Self::Message) -> Option<u64> {
        let _ = message;
        None
    }

    /// Where the node's goroutines or tasks are blocked, the most suspicious place first. Called only after a run has ended.
    #[doc(hidden)]
    fn stacks(&self) -> Vec<String> {
        Vec::new()
    }

    /// Called when a timer started with [`Effects::set_timer`] fires.
    fn timer(&mut self, timer_id: u8, effects: &mut Effects<'_, Self>) {
        _ = (timer_id, effects);
    }

    /// Called on both nodes when the connection to `peer` is re-established. Earlier messages in either
    /// direction may have been lost. Occurs only in scenarios with `"in_order": true`.
    fn reconnected(&mut self, peer: NodeId, effects: &mut Effects<'_, Self>) {
        _ = (peer, effects);
    }

    /// Handles a scenario's request to transfer leadership to `to`. Report the outcome with
    /// [`Effects::transfer_completed`] or [`Effects::transferred`], in this step or a later one.
    /// Requires [`Ability::Transfer`].
    fn transfer(&mut self, to: NodeId, effects: &mut Effects<'_, Self>) {
        effects.transferred(to, Transferred::Refused);
    }

    /// Handles a scenario's request to change the configuration to `target`, which is never joint.
    ///
    /// Start the membership change, or its first stage if the algorithm changes one node at a time.
    /// Call [`Effects::members_changed`] once `target` is committed, or reject the request immediately
    /// with [`Effects::change_refused`]. The simulator retries until the change is complete.
    ///
    /// Requires [`Ability::Members`] and [`Observe::membership`].
    fn change_members(&mut self, target: Membership, effects: &mut Effects<'_, Self>) {
        let _ = target;
        effects.change_refused();
    }

    /// Handles a scenario's request to take a snapshot now. Do nothing if no entries were applied since
    /// the last snapshot. Requires [`Ability::Snapshots`].
    fn take_snapshot(&mut self, effects: &mut Effects<'_, Self>) {
        let _ = effects;
    }
}

/// An input to [`Replica::handle`].
#[derive(Clone, Copy, Debug)]
pub enum Event<'a, M> {
    /// A timer has fired.
    Timer(Timer),
    /// A message has arrived.
    Message {
        /// The sender of the message.
        from: NodeId,
        /// The message payload.
        message: &'a M,
    },
    /// A client request has arrived.
    Request {
        /// The client's state machine command.
        command: Command,
        /// Whether the command is a read. A leader can append a read to the log like any other command, or
        /// confirm its leadership and serve the read with [`Effects::answer`].
        read_only: bool,
    },
    /// Everything written before the [`Effects::sync_async`] with this token is durable. Messages that depend
    /// on those writes can now be sent.
    Durable(u64),
    /// A write or fsync failed. The remaining effects of the step that issued it were discarded, and
    /// pending syncs will never complete. The disk contents are unknown, so a correct node calls
    /// [`Effects::halt`].
    DiskFailed,
}

/// The settings and persisted state passed to [`System::start`].
#[derive(Clone, Copy, Debug)]
pub struct StartState<'a> {
    /// This node's ID.
    pub node: NodeId,
    /// The number of nodes in the cluster. IDs start at `NodeId(0)`. All nodes are voters, unless the
    /// `members` option sets a smaller initial configuration.
    pub voters: u8,
    /// The heartbeat interval, in nanoseconds.
    pub heartbeat: Nanos,
    /// The min and max election timeout, in nanoseconds. Only tick-based systems need them:
    /// [`Effects::set_election_timer`] picks its own timeout.
    pub election_timeout: (Nanos, Nanos),
    /// The node's random seed, and the only source of randomness that the node may use. The value
    /// depends on the run's seed and is unchanged by restarts. Derive more values with `draws::mix`.
    pub luck: u64,
    /// The persisted term and vote, or the default on an empty disk.
    pub hard_state: HardState,
    /// The persisted snapshot, or the default if there is none. The state machine starts empty: load the
    /// snapshot with [`Effects::restore`].
    pub snapshot: Snapshot,
    /// The persisted log, starting after the snapshot, or at index 1 without one.
    pub log: &'a [Entry],
    /// The readable part of a last disk record that a crash left partially written. The record failed
    /// its checksum and is already excluded from `hard_state`, `snapshot` and `log`. A correct node
    /// ignores this field.
    pub torn: Option<TornRecord<'a>>,
}

/// The error returned when a system does not support an option, bug or ability that a scenario needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unsupported(pub String);

impl std::fmt::Display for Unsupported {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Unsupported {}
