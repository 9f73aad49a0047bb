//! Basic types that this crate and the crates above it share: nodes, terms, indexes, times, commands and entries.
//!
//! They are separate from the types of any Raft implementation, so that a checker does not share its bugs.
//! Times are virtual nanoseconds. Indexes count from 1, and 0 means "before the first entry".

use std::fmt;
use std::num::NonZeroU64;

/// A Raft term. 0 is the term before the first election.
pub type Term = u64;

/// The index of a log entry, counted from 1. 0 means the empty prefix.
pub type Index = u64;

/// Virtual time since the start of a run, in nanoseconds.
pub type Nanos = u64;

/// A node of the cluster, counted from 0 and displayed from 1: `NodeId(0)` is `n1`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(pub u8);

impl NodeId {
    /// The largest number of nodes in a cluster: a set of nodes is stored in one 64-bit word.
    pub const MAX: usize = 63;

    /// The index of this node in a per-node array.
    #[must_use]
    #[inline]
    pub fn slot(self) -> usize {
        usize::from(self.0)
    }

    /// The bit set that contains only this node.
    #[must_use]
    pub fn bit(self) -> u64 {
        1 << self.0
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", u16::from(self.0) + 1)
    }
}

/// Identifies a client request by client and serial number.
///
/// The simulator maps each command to its operation. The system under test treats commands as
/// opaque and only orders them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Command(NonZeroU64);

impl Command {
    const SERIAL_BITS: u32 = 40;
    const CLIENT_BITS: u32 = u64::BITS - Self::SERIAL_BITS;

    /// The command for request number `serial` (from 1) of `client` (from 0).
    ///
    /// # Panics
    ///
    /// If the serial is 0, or if a number is too large for its field (2^24 clients, 2^40 serials).
    #[inline]
    #[must_use]
    pub fn new(client: u32, serial: u64) -> Self {
        assert!(client < 1 << Self::CLIENT_BITS, "client {client} is out of range");
        assert!(serial < 1 << Self::SERIAL_BITS, "serial {serial} is out of range");
        let packed_word = u64::from(client) << Self::SERIAL_BITS | serial;
        Self(NonZeroU64::new(packed_word).filter(|_| serial > 0).expect("serials count from 1"))
    }

    /// The client that sent the request.
    #[must_use]
    #[inline]
    pub fn client(self) -> u32 {
        (self.0.get() >> Self::SERIAL_BITS) as u32
    }

    /// The number of the request in its session, counted from 1.
    #[must_use]
    #[inline]
    pub fn serial(self) -> u64 {
        self.0.get() & ((1 << Self::SERIAL_BITS) - 1)
    }

    /// Encodes the command as a `u64`, for storing in a log entry.
    #[must_use]
    #[inline]
    pub fn word(self) -> u64 {
        self.0.get()
    }

    /// Decodes [`Command::word`]; `None` if the value is not a valid command.
    #[must_use]
    pub fn from_word(word: u64) -> Option<Self> {
        let command = Self(NonZeroU64::new(word)?);
        (command.serial() > 0).then_some(command)
    }
}

/// A log entry, as the simulated disk stores it and the checks see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Entry {
    /// The term in which a leader created the entry.
    pub term: Term,
    /// The client's command, or a configuration encoded by `Membership::to_command`. `None` for other
    /// internal entries, such as a no-op.
    pub command: Option<Command>,
}

/// The node, step and virtual time of an event in a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct At {
    /// Virtual time, in nanoseconds.
    pub time: Nanos,
    /// The number of the step, counted from 1. A step is one event that one node handles.
    pub step: u32,
    /// The node on which the event happened.
    pub node: NodeId,
}

/// The number of nodes that form a majority of `voter_count`.
///
/// The checkers use this function and never the quorum code of the system under test.
#[must_use]
pub fn majority(voter_count: u32) -> u32 {
    voter_count / 2 + 1
}

/// The state of a node's state machine, as an index and a hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StateMachineState {
    /// The last index that the state machine has applied.
    pub applied: Index,
    /// The hash of the state after the last applied entry.
    pub hash: u64,
}
