//! The trait for a state machine in Rust.

use crate::client::env::Env;
use crate::declarations::Exclusion;
use crate::protocol::Entry;
use crate::random::Random;
use std::any::type_name;
use std::error::Error;
use std::fmt::{self, Debug};

/// Any error of a state machine.
pub type BoxError = Box<dyn Error>;

/// A replicated state machine, as Whitewater drives it. A panic in any method fails the run.
///
/// States and results are compared by their [`Debug`] output, in which the order of maps and sets is
/// ignored.
pub trait Machine: Sized {
    /// Whether the machine keeps files in [`Env::dir`], which survives restarts.
    const DURABLE: bool = false;
    /// Whether a command that is in the log twice takes effect only once.
    const DEDUPLICATES: bool = false;
    /// Whether the machine has snapshots.
    const SNAPSHOTS: bool = true;
    /// Whether the machine receives membership changes, as entries with [`Entry::voters`].
    const CONFIGURATIONS: bool = false;
    /// Whether the machine needs every index. Otherwise indexes skip Raft's own entries.
    const CONSECUTIVE_INDEXES: bool = false;
    /// Whether the machine is told when its node leads, through [`Machine::lead`].
    const LEADERSHIP: bool = false;
    /// Whether a call watches for a shutdown, through [`Env::is_stopping`].
    const INTERRUPTIBLE: bool = false;
    /// Whether the old build must work under a leader with this one. [`Random::is_upgrading`] is the version gate.
    const ROLLING_UPGRADES: bool = false;
    /// Whether a node may also return to the old build until the upgrade is complete.
    const ROLLBACKS: bool = false;
    /// What your library or your deployment never does.
    const EXCLUDES: &'static [Exclusion] = &[];
    /// Whether an adapter applies a blank entry for each index that the log skips.
    #[doc(hidden)]
    const FILLS_GAPS: bool = false;

    /// The name in reports and in saved regression tests.
    #[must_use]
    fn name() -> String {
        short_type_name::<Self>()
    }

    /// Starts a replica, at first and after every restart. Dropping it is a clean shutdown.
    fn start(env: &Env) -> Self;

    /// Draws a command that is valid in the current state, encoded as in your log.
    fn command(&self, random: &mut Random) -> Vec<u8>;

    /// Describes a binary command in reports. By default, the bytes are shown as text or in hex.
    #[must_use]
    fn describe(_command: &[u8]) -> Option<String> {
        None
    }

    /// Applies an entry and returns its result. An `Err` counts as a rejected command.
    fn apply(&mut self, entry: &Entry) -> impl Debug;

    /// Applies several entries, and returns the `Debug` output of each result. Override it if your
    /// service has its own code for batches.
    fn apply_batch(&mut self, entries: &[Entry]) -> Vec<String> {
        entries.iter().map(|entry| format!("{:?}", self.apply(entry))).collect()
    }

    /// Takes a snapshot. Return `bytes.into()`, or [`Snapshot::later`] if your service writes
    /// snapshots while it applies further entries.
    fn snapshot(&mut self) -> Snapshot;

    /// Replaces the state with a snapshot of this replica or another.
    ///
    /// # Errors
    ///
    /// If the snapshot cannot be read, which fails the run.
    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError>;

    /// The node has gained or lost the leadership, which must not change the state. Needs [`Machine::LEADERSHIP`].
    fn lead(&mut self, _is_leader: bool) {}

    /// The replicated state, without anything that is local to a node. Do not derive it from
    /// [`Machine::snapshot`], because it would then share that method's bugs.
    fn state(&self) -> impl Debug;

    /// Checks a rule of your service, after every apply and restore.
    ///
    /// # Errors
    ///
    /// A description of the violation.
    fn invariant(&self) -> Result<(), String> {
        Ok(())
    }

    /// The index of the last applied entry, if your service stores it and continues from there after
    /// a restart. With `None`, a restart restores the latest snapshot and applies the entries after it.
    /// It is also asked after a snapshot and after a restore, which must not leave it stale.
    fn applied(&self) -> Option<u64> {
        None
    }
}

/// The name of a type without its module paths, which change when code moves.
#[must_use]
pub fn short_type_name<T>() -> String {
    let parts = type_name::<T>().split_inclusive(['<', '>', ',', ' ']);
    parts.filter_map(|part| part.rsplit("::").next()).collect()
}

/// The result of [`Machine::snapshot`].
pub struct Snapshot(pub(crate) SnapshotContent);

pub(crate) type PersistFn = Box<dyn FnOnce() -> Vec<u8>>;

pub(crate) enum SnapshotContent {
    Ready(Vec<u8>),
    Later(PersistFn),
    Declined(String),
}

impl Snapshot {
    /// A snapshot whose bytes `persist` produces, possibly after further entries were applied. It runs
    /// on the same thread, so it must not hold a lock that [`Machine::apply`] needs.
    pub fn later(persist: impl FnOnce() -> Vec<u8> + 'static) -> Self {
        Self(SnapshotContent::Later(Box::new(persist)))
    }

    /// No snapshot can be taken in the current state.
    pub fn declined(reason: impl Into<String>) -> Self {
        Self(SnapshotContent::Declined(reason.into()))
    }
}

impl From<Vec<u8>> for Snapshot {
    fn from(data: Vec<u8>) -> Self {
        Self(SnapshotContent::Ready(data))
    }
}

impl Debug for Snapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Snapshot").finish_non_exhaustive()
    }
}
