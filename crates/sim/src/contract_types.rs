//! Types that a system and the world exchange in events and effects.

use whitewater_check::types::{Entry, Index, NodeId, Term};

/// The two timers that every node has. For more, see `Effects::set_timer`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timer {
    /// Fires once, after a randomized election timeout.
    Election,
    /// Fires once, after the duration that the node sets. Use it for heartbeats or ticks.
    Interval,
}

/// A timer of a process, as a number: the election timer, the interval timer, and then those that the system numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Alarm(pub u16);

impl Alarm {
    pub(crate) const ELECTION: Self = Self(0);
    pub(crate) const INTERVAL: Self = Self(1);

    /// The timer that the system knows by this number.
    pub(crate) fn numbered(id: u8) -> Self {
        Self(u16::from(id) + 2)
    }

    /// The number of a timer that the system numbers.
    #[inline]
    pub(crate) fn id(self) -> Option<u8> {
        self.0.checked_sub(2).map(|id| id as u8)
    }
}

impl From<Timer> for Alarm {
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

/// Whether leaders may answer reads during a lease, without asking the others (thesis §6.4.1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Leases {
    /// No node has leases.
    #[default]
    Off,
    /// They may, and the clocks have kept to the bound that the option `lease_drift` states.
    Sound,
    /// They may, but the clocks have differed by more. Then a stale read is no mistake of the node.
    Outrun,
}

/// The start of every message of [`breach`].
pub(crate) const BREACH: &str = "broke the simulator contract: ";

/// Fails the current step because the system under test requested an invalid effect.
///
/// Unwinds without calling the panic hook, which would point at the simulator's source. The payload is a
/// `String`, so that any handler of panics can print it.
#[cold]
#[inline(never)]
pub(crate) fn breach(cause: std::fmt::Arguments<'_>) -> ! {
    std::panic::resume_unwind(Box::new(format!("{BREACH}{cause}")))
}
