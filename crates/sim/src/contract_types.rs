//! Types that a system under test and the simulator exchange in events and effects.

use whitewater_check::types::{Entry, Index, NodeId, Term};

/// The two built-in timers of every node. Use `Effects::set_timer` for additional timers.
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

    /// Returns the `TimerId` of the custom timer that the system under test identifies by `id`.
    pub(crate) fn from_custom_id(id: u8) -> Self {
        Self(u16::from(id) + 2)
    }

    /// The ID that the system under test gave a custom timer, or `None` for a built-in timer.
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
    /// The candidate that the node voted for in `term` (`votedFor`).
    pub vote: Option<NodeId>,
}

/// A snapshot (§7), which replaces the log up to an index. The simulator stores the state machine's
/// contents, and the system under test holds only a handle to them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Snapshot {
    /// The last index that the snapshot covers; 0 if there is no snapshot.
    pub last_index: Index,
    /// The term of the entry at `last_index`.
    pub last_term: Term,
    /// The handle of the state machine's state at `last_index`.
    pub state: StateName,
}

/// A handle to a saved copy of a state machine's state, returned by `Effects::capture`. The handle
/// is valid on every node.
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
    /// The node is no longer leader. If the node knows that the transfer target was elected, call
    /// `Effects::transfer_completed` instead.
    Done,
    /// The transfer timed out, or another node was elected.
    GaveUp,
    /// This node is not the leader, or cannot transfer leadership to the target.
    Refused,
}

/// The readable part of a disk record that was only partly written before a crash (a torn write).
#[derive(Clone, Copy, Debug)]
pub struct TornRecord<'a> {
    /// The hard state, if it was part of the record.
    pub hard_state: Option<HardState>,
    /// The first log index that the record was to overwrite, and the readable entries. The last entry
    /// is incomplete: its command is missing. `None` for a record with a snapshot.
    pub suffix: Option<(Index, &'a [Entry])>,
}

/// Whether leaders may serve reads under a lease, without contacting a quorum (thesis §6.4.1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum LeaseStatus {
    /// No node serves lease reads.
    #[default]
    Off,
    /// Leases are enabled, and clock drift has stayed within the option `lease_drift`.
    Sound,
    /// Leases are enabled, but clock drift has exceeded the bound, so a stale read is not a bug.
    Outrun,
}

/// The prefix of every panic message that [`raise_contract_violation`] raises.
pub(crate) const CONTRACT_VIOLATION_PREFIX: &str = "broke the simulator contract: ";

/// Fails the current step because the system under test requested an invalid effect.
///
/// Unwinds without calling the panic hook, because the hook would report a location in the
/// simulator's source. The payload is a `String`, so that any panic handler can print the message.
#[cold]
#[inline(never)]
pub(crate) fn raise_contract_violation(description: std::fmt::Arguments<'_>) -> ! {
    // Without unwinding, as in the playground, only the panic hook can pass the message on.
    if cfg!(panic = "abort") {
        panic!("a node {CONTRACT_VIOLATION_PREFIX}{description}");
    }
    std::panic::resume_unwind(Box::new(format!("{CONTRACT_VIOLATION_PREFIX}{description}")))
}
