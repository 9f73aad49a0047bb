//! The effects of a node: what the driver must do with the disk, the network, the timers, the state machine and the
//! clients.
//!
//! The node passes each effect to the driver as soon as it arises, without buffering or allocating.
//! A message may depend only on durable state, so the order of the effects matters. The comments on
//! [`Effects`] state what must be durable before each effect.

use crate::members::Members;
use crate::message::Message;
use crate::types::{Entry, HardState, Index, NodeId, Refused, Snapshot};

/// The sink for a node's effects, in program order. The driver implements it.
///
/// # The contract
///
/// The driver must carry out the effects in the order in which they arrive, and [`sync`](Self::sync) must block. Then
/// the process may crash between any two effects, and Raft stays safe:
///
/// 1. A message is sent only after its term is durable. A RequestVote or a granted vote is sent only after the vote is
///    durable. The node calls `write`, `sync`, `send`, in this order. A node that forgets its vote could vote twice in
///    a term (§5.2).
/// 2. An acknowledgement is sent only after its entries are durable. A committed entry is applied at once, because a
///    quorum holds it durably. A follower calls `apply`, `write`, `sync`, `send`, in this order.
/// 3. A leader may send its own entries before they are durable (thesis §10.2.1): `write`, `sync_async`, `send`. It
///    counts its own copy only after [`Node::durable`](crate::node::Node::durable) was called with their index. So a
///    committed entry is durable on a quorum, which need not include the leader.
/// 4. A step that changes the hard state and the log writes both as one record. After a crash, the disk holds both
///    changes or neither.
/// 5. At the end of a step, the term and the vote are durable.
/// 6. A node need not sync its own snapshot: the entries that the snapshot covers stay on the disk until it is durable.
///    A snapshot from a leader is durable before it is restored or acknowledged.
///
/// If a write or a sync fails, the driver must stop the process. The methods return no error, because
/// a node cannot continue after one: its memory and its disk would differ.
pub trait Effects<C> {
    /// Write one record atomically: after a crash, the disk holds all of it or none of it. Of several
    /// unsynced records, only a prefix may survive.
    ///
    /// The record need not be durable yet. The node lets other nodes depend on it only after a `sync` or a
    /// `sync_async`.
    fn write(&mut self, record: Record<'_, C>);

    /// Block until all records written so far are durable. Carry out later effects only after that.
    ///
    /// In a step, this comes before a message with a new term, a RequestVote, a granted vote, and the acceptance of an
    /// AppendEntries that changed the log. It also covers records of a pending `sync_async`, which must still be
    /// reported through [`Node::durable`](crate::node::Node::durable).
    fn sync(&mut self);

    /// Start syncing all records written so far, without blocking.
    ///
    /// When it is done, call [`Node::durable`](crate::node::Node::durable) with the same `up_to`, once for each call of
    /// this method and in the same order. Until then, the leader does not count its own copy of the entries up to
    /// `up_to`. It counts the copies of other nodes.
    fn sync_async(&mut self, up_to: Index);

    /// Send a message. The network may lose, delay, reorder or duplicate it.
    ///
    /// Everything that the message says about its sender is already durable, with two exceptions: the entries of a
    /// leader's AppendEntries, and its commit index. Both are safe if the leader crashes: the leader has only proposed
    /// the entries, and a quorum holds the committed ones durably.
    fn send(&mut self, to: NodeId, message: Message<'_, C>);

    /// How many entries from index `first` on fit in one message, up to `max_entries`. Override this to limit
    /// messages in bytes. It must be at least 1, and `max_entries` if the rest of the log fits.
    #[inline]
    fn entries_that_fit(&self, first: Index, max_entries: usize) -> usize {
        _ = first;
        max_entries
    }

    /// The size of the entries after index `after` and up to `up_to`, for the limits in
    /// [`Features`](crate::features::Features). They may be ones that a leader has kept after a snapshot. Override this
    /// if commands own memory.
    #[inline]
    fn log_bytes(&self, after: Index, up_to: Index) -> u64 {
        up_to.saturating_sub(after).saturating_mul(size_of::<Entry<C>>() as u64)
    }

    /// Start a timer; this replaces an earlier deadline of the same timer. The driver chooses the duration. For the
    /// election timer, it must choose a new random duration at each call (§5.2).
    fn set_timer(&mut self, timer: Timer, reason: Reason);

    /// Stop a timer. It must not fire until it is set again.
    fn cancel_timer(&mut self, timer: Timer);

    /// Pass committed entries to the state machine; the first entry has index `first`. Between a start
    /// and the next crash, every entry (including no-ops) is passed exactly once, in log order.
    ///
    /// The entries are durable on a quorum, but perhaps not yet on the node's own disk. A state machine with its own
    /// disk must not store a state that is ahead of the log on the node's disk.
    fn apply(&mut self, first: Index, entries: &[Entry<C>]);

    /// Take a snapshot of the state machine, covering all entries applied so far, and return an
    /// identifier for its data. The next effect is a `write` of a [`Snapshot`] with this identifier.
    fn snapshot(&mut self) -> u64;

    /// Replace the state of the state machine by the state of a snapshot, which this node or another one has taken
    /// (§7). The next applied entry is the one after the snapshot. This is the first effect of a start if the disk
    /// holds a snapshot. It also comes after the `sync` of a snapshot that a leader has sent.
    fn restore(&mut self, snapshot: &Snapshot);

    /// The number of chunks in which this snapshot is sent (figure 13). It must always be the same for
    /// a given snapshot.
    fn pieces(&self, snapshot: &Snapshot) -> u32 {
        _ = snapshot;
        1
    }

    /// With flow control, the max number of this snapshot's chunks that may be in flight to one follower.
    fn chunks_that_fit(&self, snapshot: &Snapshot) -> u32 {
        _ = snapshot;
        1
    }

    /// Store a received snapshot chunk. Chunk 0 starts a new snapshot, and later chunks append to it.
    /// They need not be durable until the `sync` after the [`write`](Self::write) of the complete
    /// snapshot, which has the identifier that came with chunk 0.
    fn keep_piece(&mut self, snapshot: &Snapshot, chunk_index: u32) {
        _ = (snapshot, chunk_index);
    }

    /// Like [`Effects::keep_piece`], but also passes the total number of chunks.
    fn keep_piece_of(&mut self, snapshot: &Snapshot, chunk_index: u32, chunk_count: u32) {
        _ = chunk_count;
        self.keep_piece(snapshot, chunk_index);
    }

    /// Reply to the client whose command at `index` has been applied (§8). This directly follows the
    /// `apply` of that index, and only on the leader that created the entry in its current term.
    fn reply(&mut self, index: Index, command: &C);

    /// Report the outcome of the [`Node::read`](crate::node::Node::read) with this token. On `Ok`, serve
    /// the read from the state machine, whose last applied entry has the given index (thesis §6.4).
    fn read(&mut self, token: u64, outcome: Result<Index, Refused>) {
        _ = (token, outcome);
    }

    /// Report the outcome of [`Node::transfer`](crate::node::Node::transfer). It has succeeded if this
    /// node has heard from `to` as the new leader. Otherwise it was aborted, and the node accepts
    /// requests again if it is still the leader (thesis §3.10). The target may yet be elected.
    fn transferred(&mut self, to: NodeId, succeeded: bool) {
        _ = (to, succeeded);
    }

    /// Decode the configuration in a command (§6); `None` for a client command. If membership changes
    /// are enabled, the node calls this for the entries of its log.
    fn members(&self, command: &C) -> Option<Members> {
        _ = command;
        None
    }

    /// Encode a configuration as a command, which the state machine ignores. `None` means that the
    /// driver does not support membership changes.
    fn command(&self, members: &Members) -> Option<C> {
        _ = members;
        None
    }

    /// Like [`Effects::snapshot`], but also stores the configuration. Used if membership changes are
    /// enabled.
    fn snapshot_with(&mut self, members: &Members) -> u64 {
        _ = members;
        self.snapshot()
    }

    /// Return the cluster configuration stored with a snapshot, whichever node took the snapshot.
    fn members_of(&self, snapshot: &Snapshot) -> Option<Members> {
        _ = snapshot;
        None
    }
}

/// One atomic write: a step's changes to the hard state, the snapshot and the log, applied in that
/// order.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct Record<'a, C> {
    /// The new hard state, if it has changed.
    pub hard_state: Option<HardState>,
    /// A new snapshot. It replaces the previous snapshot and all entries up to its last index. Later
    /// entries are kept, unless `suffix` replaces them.
    pub snapshot: Option<Snapshot>,
    /// The entries that replace or extend the end of the log, if the log has changed.
    pub suffix: Option<Suffix<'a, C>>,
}

/// A change of the log: `entries` replace everything from index `from` on. Without entries, the log ends before `from`.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct Suffix<'a, C> {
    /// The first replaced index, or the index after the last entry if entries are only added.
    pub from: Index,
    /// All entries of the log from `from` on.
    pub entries: &'a [Entry<C>],
}

// Written by hand, because a derive would require `C: Copy`.
impl<C> Clone for Record<'_, C> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<C> Copy for Record<'_, C> {}

impl<C> Clone for Suffix<'_, C> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<C> Copy for Suffix<'_, C> {}

/// The two timers of a node. At most one of them runs at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timer {
    /// Runs while the node is not the leader. When it fires, call
    /// [`Node::election_timeout`](crate::node::Node::election_timeout).
    Election,
    /// Runs while the node is the leader. When it fires, call
    /// [`Node::heartbeat_timeout`](crate::node::Node::heartbeat_timeout).
    Heartbeat,
}

/// Why the node set a timer. Passed to [`Effects::set_timer`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Reason {
    /// The node has started and waits for a leader.
    Started,
    /// The node has started an election, and will start another one if this one has no winner (§5.2).
    Campaigning,
    /// The node has granted its vote to a candidate (§5.2).
    GrantedVote,
    /// The node received a request from the leader of the current term (§5.2).
    HeardLeader,
    /// The node has stepped down as leader, for example because it saw a newer term (§5.1).
    SteppedDown,
    /// The node is leader and will send its next heartbeats (§5.2).
    Leading,
}
