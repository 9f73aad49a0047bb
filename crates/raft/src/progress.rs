//! What a leader knows about another node (figure 2: nextIndex and matchIndex), and when it sends entries to it. Also how
//! far a snapshot has come that is sent in pieces.
//!
//! While the leader does not know where the two logs agree, it *probes*: it sends one request and waits for the answer.
//! Once it knows, it streams entries without waiting. The mode also decides which rejections still matter. While it
//! streams, it collects entries into larger messages: the network may reorder messages, and a follower rejects a
//! message that arrives before an earlier one.

use crate::types::{Index, Snapshot};

/// While entries are in flight, a message must carry at least this many entries. If a message cannot hold that many, it
/// must be full.
const WORTH: u64 = 4;

/// While entries are in flight, a message must carry more than 1/`PART` of their number. This limits the number of
/// messages in flight.
const PART: u64 = 4;

/// How many entries may be sent to a node at once.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Window {
    /// The largest number of entries in one AppendEntries.
    pub(crate) entries_per_append: usize,
    /// thesis §10.2: the largest number of entries in flight. 0 means no limit.
    pub(crate) max_in_flight: u64,
}

impl Window {
    /// The largest number of entries that the leader may send to this node now.
    #[inline]
    pub(crate) fn room(self, progress: &Progress) -> usize {
        if self.max_in_flight == 0 {
            return self.entries_per_append;
        }
        let in_flight = match progress.mode {
            Mode::Probe => 0,
            Mode::Replicate => progress.prev_log_index().saturating_sub(progress.match_index),
        };
        let room = self.max_in_flight.saturating_sub(in_flight);
        self.entries_per_append.min(usize::try_from(room).unwrap_or(usize::MAX))
    }
}

/// How a leader sends entries to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Mode {
    /// The leader does not know where the logs agree. It sends one batch after its election and after each rejection,
    /// and heartbeats without entries that repeat the question.
    Probe,
    /// The logs agree up to `next_index - 1`, unless a message was lost. The leader sends batch after batch, and
    /// repeats with a heartbeat what was not acknowledged by then.
    Replicate,
}

/// What a leader knows about another node. It is valid for the leader's term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Progress {
    /// The index of the next entry to send. It is always above `match_index`.
    pub next_index: Index,
    /// The highest index that the node is known to hold durably. It falls only with
    /// [`recover_wiped`](crate::features::Features::recover_wiped).
    pub match_index: Index,
    /// How the leader sends; this decides how `next_index` moves.
    pub mode: Mode,
}

impl Progress {
    /// The assumption of a new leader whose log ends at `last_index`: the other log may be equal, but nothing is known.
    #[must_use]
    pub fn new(last_index: Index) -> Self {
        Self { next_index: last_index + 1, match_index: 0, mode: Mode::Probe }
    }

    /// The index just before the next entry to send. The follower must have the entry at this index.
    #[must_use]
    pub fn prev_log_index(&self) -> Index {
        self.next_index.saturating_sub(1)
    }

    /// Records that the logs agree up to `match_index`. Returns true if this index is higher than before. The answer to
    /// the latest request ends probing. An older answer only raises `match_index`.
    pub fn accept(&mut self, match_index: Index) -> bool {
        if match_index >= self.prev_log_index() {
            self.mode = Mode::Replicate;
            self.next_index = match_index + 1;
        }
        let news = match_index > self.match_index;
        self.match_index = self.match_index.max(match_index);
        news
    }

    /// Returns true if the rejection of the request with this `prev_log_index` matters. While the leader probes, only
    /// the rejection of its latest request does. While it streams, a rejection of acknowledged entries is out of date.
    #[must_use]
    pub fn heeds_rejection(&self, prev_log_index: Index) -> bool {
        match self.mode {
            Mode::Probe => prev_log_index == self.prev_log_index(),
            Mode::Replicate => prev_log_index > self.match_index,
        }
    }

    /// Starts to probe from `next_index`. Returns true if this is lower than before.
    pub fn back_up(&mut self, next_index: Index) -> bool {
        let lower = next_index < self.next_index;
        *self = Self { next_index, mode: Mode::Probe, ..*self };
        lower
    }

    /// Returns true if the leader should send entries now (thesis §10.2.2). Its log ends at `last_index`, and a message
    /// holds at most `batch` entries. If nothing is in flight, entries are sent at once. Otherwise, a few entries wait
    /// for the next answer and are then sent together with newer ones.
    #[inline]
    #[must_use]
    pub fn is_ready(&self, last_index: Index, batch: usize) -> bool {
        let batch = batch as u64;
        let entries = (last_index + 1).saturating_sub(self.next_index).min(batch);
        let in_flight = self.prev_log_index().saturating_sub(self.match_index);
        let follows = entries >= WORTH.min(batch) && PART * entries > in_flight;
        self.mode == Mode::Replicate && entries > 0 && (in_flight == 0 || follows)
    }

    /// Goes back to the first entry that was not acknowledged, because it may be lost (§5.1: servers retry).
    pub fn repeat(&mut self) {
        if self.mode == Mode::Replicate {
            self.next_index = self.match_index + 1;
        }
    }

    /// Records that everything up to `last_sent` was sent. While the leader probes, `next_index` stays.
    pub fn sent(&mut self, last_sent: Index) {
        if self.mode == Mode::Replicate {
            self.next_index = last_sent + 1;
        }
    }
}

/// A snapshot of which not all pieces have arrived.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Partial {
    /// The snapshot. Its state has the name that came with the first piece.
    pub snapshot: Snapshot,
    /// How many pieces have arrived. They arrive in order.
    pub arrived: u32,
}
