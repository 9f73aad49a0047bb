//! Types that a system and the world exchange in events and effects.

use whitewater_check::types::{Entry, Index, NodeId, Term};

/// The timers that every replica has. Others have a number; see `Effects::set_timer`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timer {
    /// Fires after a drawn election timeout.
    Election,
    /// Fires after the time that the replica asks for. It serves for heartbeats or ticks.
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

/// A snapshot (§7). It replaces the log up to an index. The world stores the state itself, and the system only passes
/// on its name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Snapshot {
    /// The last index that the snapshot covers; 0 if there is no snapshot.
    pub last_index: Index,
    /// The term of the entry at that index.
    pub last_term: Term,
    /// The name of the state after that index.
    pub state: StateName,
}

/// The name of a state that was captured with `Effects::capture`. Every node can use it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StateName(pub u64);

/// The reason why a node refuses a client's request: it is not the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotLeader {
    /// The node that may be the leader, if this node knows one.
    pub hint: Option<NodeId>,
}

/// How a transfer of leadership has ended, as the node sees it that was asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transferred {
    /// Another node has taken over: this one no longer leads.
    Done,
    /// The target did not take over in time; this node leads on.
    GaveUp,
    /// The node does not lead, or cannot hand over to this target.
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
