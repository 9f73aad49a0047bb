//! Types that a system under test and the simulator exchange in events and effects.

use whitewater_check::types::{Entry, Index, NodeId, Term};

/// The two timers that every node has. For more, see `Effects::set_timer`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timer {
    /// Fires once, after a randomized election timeout.
    Election,
    /// Fires once, after the duration that the node sets. Use it for heartbeats or ticks.
    Interval,
}

/// Identifies a node's timer: 0 is the election timer, 1 the interval timer, the rest are custom.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TimerId(pub u16);

impl TimerId {
    pub(crate) const ELECTION: Self = Self(0);
    pub(crate) const INTERVAL: Self = Self(1);

    /// The custom timer with this system-defined ID.
    pub(crate) fn custom(id: u8) -> Self {
        Self(u16::from(id) + 2)
    }

    /// The system-defined ID, or `None` for a built-in timer.
    #[inline]
    pub(crate) fn custom_id(self) -> Option<u8> {
        self.0.checked_sub(2).map(|id| id as u8)
    }
}

impl From<Timer> for TimerId {
    fn from(timer: Timer) -> Self {
        Self(timer as u16)
    }
}

/// The state besides the log that must survive a crash (figure 2, "persistent state").
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct HardState {
    /// The latest term that the node has seen.
    pub term: Term,
    /// The node that it voted for in that term.
    pub vote: Option<NodeId>,
}

/// A snapshot (§7), which replaces the log up to an index. The simulator stores the state; the system only
/// passes its handle around.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Snapshot {
    /// The last index that the snapshot covers; 0 if there is no snapshot.
    pub last_index: Index,
    /// The term of the entry at that index.
    pub last_term: Term,
    /// The handle of the state at that index.
    pub state: StateName,
}

/// A handle to a state machine state, returned by `Effects::capture`. It is valid on every node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StateName(pub u64);

/// Rejects a client request because this node is not the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotLeader {
    /// The node that the client should try next, if this node knows a leader.
    pub hint: Option<NodeId>,
}

/// The result of a leadership transfer, as seen by the node that received the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transferred {
    /// This node is no longer leader. If it knows that the target was elected, use
    /// `Effects::transfer_completed` instead.
    Done,
    /// The transfer timed out, or another node was elected.
    GaveUp,
    /// This node is not the leader, or cannot transfer leadership to the target.
    Refused,
}

/// The readable part of a record that a crash has torn.
#[derive(Clone, Copy, Debug)]
pub struct TornRecord<'a> {
    /// The hard state, if it was part of the record.
    pub hard_state: Option<HardState>,
    /// The index from which the record was to replace the log, and the entries that can be read. The last one is
    /// incomplete: its command is missing. `None` for a record with a snapshot.
    pub suffix: Option<(Index, &'a [Entry])>,
}

/// Whether leaders may serve reads under a lease, without contacting a quorum (thesis §6.4.1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Leases {
    /// No node has leases.
    #[default]
    Off,
    /// Leases are enabled, and clock drift has stayed within the option `lease_drift`.
    Sound,
    /// Leases are enabled, but clock drift has exceeded the bound, so a stale read is not a bug.
    Outrun,
}

/// The start of every message of [`contract_violation`].
pub(crate) const CONTRACT_VIOLATION_PREFIX: &str = "broke the simulator contract: ";

/// Fails the current step because the system under test requested an invalid effect.
///
/// Unwinds without calling the panic hook, which would point at the simulator's source. The payload is a
/// `String`, so that any handler of panics can print it.
#[cold]
#[inline(never)]
pub(crate) fn contract_violation(cause: std::fmt::Arguments<'_>) -> ! {
    std::panic::resume_unwind(Box::new(format!("{CONTRACT_VIOLATION_PREFIX}{cause}")))
}
