//! A leader's replication progress for each follower (figure 2: nextIndex and matchIndex), flow
//! control, and the progress of a chunked snapshot.
//!
//! While the leader does not know where the two logs agree, it *probes*: it sends one request and waits for the answer.
//! Once it knows, it streams entries without waiting. The mode also decides which rejections still matter. While it
//! streams, it collects entries into larger messages: the network may reorder messages, and a follower rejects a
//! message that arrives before an earlier one.

use crate::effects::Effects;
use crate::features::Features;
use crate::types::{Index, Snapshot};

/// The smallest batch that a leader sends while earlier entries are in flight. If the limit per
/// message is lower, that limit applies instead.
const MIN_BATCH_ENTRIES: u64 = 4;

/// A batch is held back while the entries in flight number at least this multiple of the batch
/// size. This limits the number of messages in flight.
const MAX_IN_FLIGHT_TO_BATCH_RATIO: u64 = 4;

/// The flow control limits for sending entries to a follower.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SendWindow {
    /// The largest number of entries in one AppendEntries.
    pub(crate) entries_per_append: usize,
    /// The max number of unacknowledged entries per follower (thesis §10.2). 0 means no limit.
    pub(crate) max_in_flight: u64,
    /// The same in bytes. One message may exceed it.
    pub(crate) max_bytes_in_flight: u64,
    /// Whether even a small batch is sent while others are in flight.
    pipelines: bool,
}

impl SendWindow {
    pub(crate) fn new(entries_per_append: usize, features: &Features) -> Self {
        let Features { max_in_flight, max_bytes_in_flight, .. } = *features;
        Self { entries_per_append, max_in_flight, max_bytes_in_flight, pipelines: features.habits.pipelines }
    }

    /// Returns true if the leader should send at most `max_batch` of its entries up to `last_index` now.
    #[inline]
    pub(crate) fn is_ready(self, progress: &Progress, last_index: Index, max_batch: usize) -> bool {
        // Waiting cannot make a full batch larger. Without a window, though, nothing else limits the messages in flight.
        let is_full = || self.is_limited() && last_index - progress.prev_log_index() >= max_batch as u64;
        progress.next_index <= last_index
            && (progress.is_ready(last_index, max_batch)
                || (self.pipelines || is_full()) && progress.mode == Mode::Replicate && max_batch > 0)
    }

    pub(crate) fn is_limited(self) -> bool {
        self.max_in_flight > 0 || self.max_bytes_in_flight > 0
    }

    /// Returns true if the entries after `after` and up to `up_to` fit in a window that is limited in entries.
    pub(crate) fn holds<C>(self, after: Index, up_to: Index, out: &impl Effects<C>) -> bool {
        up_to - after <= self.max_in_flight
            && (self.max_bytes_in_flight == 0 || out.log_bytes(after, up_to) <= self.max_bytes_in_flight)
    }

    /// The max number of entries that the leader may send now to the follower with this `progress`.
    #[inline(always)]
    pub(crate) fn sendable_entries<C>(self, progress: &Progress, out: &impl Effects<C>) -> usize {
        match self.entries_in_window(progress) {
            0 => 0,
            _ if self.max_bytes_in_flight > 0 && self.is_full_in_bytes(progress, out) => 0,
            max_entries => out.entries_that_fit(progress.next_index, max_entries),
        }
    }

    fn is_full_in_bytes<C>(self, progress: &Progress, out: &impl Effects<C>) -> bool {
        progress.mode == Mode::Replicate
            && out.log_bytes(progress.match_index, progress.prev_log_index()) >= self.max_bytes_in_flight
    }

    #[inline]
    fn entries_in_window(self, progress: &Progress) -> usize {
        if self.max_in_flight == 0 {
            return self.entries_per_append;
        }
        let remaining_window = self.max_in_flight.saturating_sub(progress.entries_in_flight());
        self.entries_per_append.min(usize::try_from(remaining_window).unwrap_or(usize::MAX))
    }
}

/// How a leader sends entries to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Mode {
    /// The leader does not know where the logs match. It sends one batch after its election and after
    /// each rejection, and repeats the probe with empty heartbeats.
    Probe,
    /// The logs match up to `next_index - 1`, unless a message was lost. The leader pipelines batches,
    /// and resends unacknowledged entries with each heartbeat, unless it has
    /// [flow control](crate::features::Features::flow_control).
    Replicate,
}

/// A follower's replication progress, as tracked by the leader. Valid for the leader's term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Progress {
    /// The index of the next entry to send. It is always above `match_index`.
    pub next_index: Index,
    /// The highest index known to be durable on the follower. It decreases only with
    /// [`recover_wiped`](crate::features::Features::recover_wiped).
    pub match_index: Index,
    /// The replication mode, which determines how `next_index` advances.
    pub mode: Mode,
}

impl Progress {
    /// The initial progress for a new leader whose log ends at `last_index`: probe from the end (§5.3).
    #[must_use]
    pub fn new(last_index: Index) -> Self {
        Self { next_index: last_index + 1, match_index: 0, mode: Mode::Probe }
    }

    /// The index just before the next entry to send. The follower must have the entry at this index.
    #[must_use]
    pub fn prev_log_index(&self) -> Index {
        self.next_index.saturating_sub(1)
    }

    #[inline]
    pub(crate) fn entries_in_flight(&self) -> u64 {
        match self.mode {
            // While probing, the entries between matchIndex and nextIndex have not been sent.
            Mode::Probe => 0,
            Mode::Replicate => self.prev_log_index().saturating_sub(self.match_index),
        }
    }

    /// Records that the logs match up to `match_index`, and returns true if matchIndex has increased.
    /// A reply to the latest request ends probe mode. An older reply can only raise matchIndex.
    #[inline]
    pub fn accept(&mut self, match_index: Index) -> bool {
        if match_index >= self.prev_log_index() {
            self.mode = Mode::Replicate;
            self.next_index = match_index + 1;
        }
        let has_advanced = match_index > self.match_index;
        // Replies can be reordered, and an older one must not lower matchIndex.
        self.match_index = self.match_index.max(match_index);
        has_advanced
    }

    /// Returns false if the rejection of the request with this `prev_log_index` is stale. In probe mode,
    /// a rejection is current only for the latest request. In replicate mode, it is current only if
    /// `prev_log_index` is above matchIndex.
    #[must_use]
    pub fn is_current_rejection(&self, prev_log_index: Index) -> bool {
        match self.mode {
            Mode::Probe => prev_log_index == self.prev_log_index(),
            Mode::Replicate => prev_log_index > self.match_index,
        }
    }

    /// Enters probe mode at the given `next_index`. Returns true if nextIndex has decreased.
    pub fn back_up(&mut self, next_index: Index) -> bool {
        let has_decreased = next_index < self.next_index;
        *self = Self { next_index, mode: Mode::Probe, ..*self };
        has_decreased
    }

    /// Returns true if the leader, whose log ends at `last_index`, should send a batch now
    /// (thesis §10.2.2). If nothing is in flight, entries are sent immediately. Otherwise a small batch
    /// waits for the next reply, and is then sent together with newer entries.
    #[inline]
    #[must_use]
    pub fn is_ready(&self, last_index: Index, max_batch: usize) -> bool {
        let max_batch = max_batch as u64;
        let batch_size = (last_index + 1).saturating_sub(self.next_index).min(max_batch);
        let in_flight = self.prev_log_index().saturating_sub(self.match_index);
        let is_worth_sending = batch_size >= MIN_BATCH_ENTRIES.min(max_batch)
            && MAX_IN_FLIGHT_TO_BATCH_RATIO * batch_size > in_flight;
        // Do not pipeline while probing: until the logs are known to match, batches may be rejected.
        self.mode == Mode::Replicate && batch_size > 0 && (in_flight == 0 || is_worth_sending)
    }

    /// Rewinds to the first unacknowledged entry, because it may have been lost (§5.1: servers retry).
    pub fn rewind(&mut self) {
        // Do not rewind in probe mode: matchIndex may be far below the point where the logs diverge.
        if self.mode == Mode::Replicate {
            self.next_index = self.match_index + 1;
        }
    }

    /// Records that the leader has sent all entries up to `last_sent_index`, and advances `next_index`
    /// past them. In probe mode, `next_index` does not change.
    pub fn record_sent(&mut self, last_sent_index: Index) {
        // Advance optimistically, so that the next batch need not wait for a reply (thesis §10.2.2).
        if self.mode == Mode::Replicate {
            self.next_index = last_sent_index + 1;
        }
    }
}

/// A snapshot whose chunks have not all been received.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PartialSnapshot {
    /// The snapshot, with the data identifier that came with the first chunk.
    pub snapshot: Snapshot,
    /// The number of chunks received. They are accepted in order.
    pub arrived: u32,
}
