//! With flow control, decides which chunks of a snapshot are in flight to one follower.
//!
//! A follower stores chunks only in order, so each loss wastes those behind it. The window is therefore no larger than the link
//! needs: it starts at two chunks, and doubles with each round trip, until chunks begin to queue. A loss shrinks it to one.
//!
//! A chunk is lost if the follower answers a later chunk or heartbeat without it. Copies [back off](crate::resends) as those of
//! entries do.

use core::mem;
use core::ops::Range;

use crate::features::Time;
use crate::resends::Resends;

/// A reply to a heartbeat does not say whether that was sent before or after a chunk. Until the round trip is known, the replies
/// of this many intervals prove nothing.
const INITIAL_WAIT_INTERVALS: u32 = 3;

/// A loss may be due to a link that reorders chunks, where a second chunk in flight only makes copies. So this many go alone,
/// and twice as many as the last time if the loss came as soon as the window grew.
const SINGLE_CHUNKS_AFTER_LOSS: u32 = 4;

#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct ChunkWindow {
    /// The next chunk to send, unless the follower has it.
    next: u32,
    size: u32,
    /// The chunks that go alone after the latest loss.
    single_count: u32,
    /// How many chunks must have arrived before the window grows.
    grows_from: u32,
    /// The end of the chunks that may have been sent twice. A second copy is answered like a chunk behind a gap.
    resent_end: Option<u32>,
    /// The chunk whose round trip is being measured, and when it was first sent.
    timed_chunk: Option<(u32, Time)>,
    min_round_trip: Option<Time>,
    /// Whether that is the min of several measurements. A single one may include an outage.
    is_round_trip_confirmed: bool,
    /// When the follower last answered a chunk, or was sent one again.
    waits_since: Time,
    resends: Resends,
    /// For how many intervals the follower reported a chunk missing before its last answer to one.
    last_delay: u32,
    /// For how many intervals it may do so. This is above 0 once heartbeats overtake chunks that have become slower.
    patience: u32,
}

impl Default for ChunkWindow {
    fn default() -> Self {
        Self {
            next: 0,
            // The reply to the second chunk shows the loss of the first, or replaces its acknowledgement.
            size: 2,
            single_count: 0,
            grows_from: 0,
            resent_end: None,
            timed_chunk: None,
            min_round_trip: None,
            is_round_trip_confirmed: false,
            waits_since: 0,
            resends: Resends::default(),
            last_delay: 0,
            patience: 0,
        }
    }
}

impl ChunkWindow {
    /// Goes back to the first chunk that the follower lacks.
    pub(crate) fn rewind(&mut self, now: Time) {
        if self.size > 1 && self.min_round_trip.is_some() {
            let is_repeated =
                self.next.saturating_sub(self.size) < self.grows_from.saturating_add(self.single_count);
            self.single_count =
                if is_repeated { self.single_count.saturating_mul(2) } else { SINGLE_CHUNKS_AFTER_LOSS };
            self.grows_from = self.next.saturating_add(self.single_count);
        }
        self.resent_end = self.resent_end.max(Some(self.next));
        self.next = 0;
        self.size = 1;
        self.waits_since = now;
        self.resends.on_resend();
    }

    /// Returns the chunks to send now. `max_size` is the driver's limit on the window.
    pub(crate) fn take_sendable(&mut self, arrived: u32, count: u32, max_size: u32, now: Time) -> Range<u32> {
        self.size = self.size.min(max_size).max(1);
        let start = self.next.max(arrived);
        let end = count.min(arrived.saturating_add(self.size));
        self.next = start.max(end);
        // The first chunk of all meets an idle link, and the last one of a burst the whole queue.
        let chunk = if self.min_round_trip.is_none() { start } else { end - 1 };
        if start < end && Some(end) > self.resent_end {
            self.timed_chunk.get_or_insert((chunk, now));
        }
        start..end
    }

    /// Records that the follower has more chunks than before.
    pub(crate) fn on_progress(&mut self, arrived: u32, now: Time) {
        self.on_arrival(now);
        let Some((_, sent_at)) = self.timed_chunk.take_if(|(chunk, _)| *chunk < arrived) else { return };
        let round_trip = now.saturating_sub(sent_at);
        let has_no_queue = self.min_round_trip.is_some_and(|min| round_trip.saturating_sub(min) <= min / 2);
        if (has_no_queue || self.size == 1) && arrived >= self.grows_from {
            self.size = self.size.saturating_mul(2);
        }
        self.is_round_trip_confirmed = self.min_round_trip.is_some();
        self.min_round_trip = Some(self.min_round_trip.map_or(round_trip, |min| min.min(round_trip)));
    }

    /// Records a reply without progress. Returns true if the follower has dropped a chunk behind a missing one.
    pub(crate) fn on_repeated_reply(&mut self, arrived: u32, now: Time) -> bool {
        // Even a needless copy shows that the link works, and that the awaited chunk may be queued behind it.
        self.on_arrival(now);
        Some(arrived) > self.resent_end && arrived.saturating_add(1) < self.next
    }

    fn on_arrival(&mut self, now: Time) {
        self.waits_since = now;
        let delay = mem::take(&mut self.resends).missing_for();
        // A loss delays one chunk, and a slow link all of them.
        let repeated_delay = delay.min(self.last_delay);
        self.patience = repeated_delay.saturating_mul(2).max(self.patience - self.patience.div_ceil(4));
        self.last_delay = delay;
    }

    /// Records that the follower has rejected a heartbeat, and returns true if a copy is due. A round trip that is not confirmed
    /// is trusted only up to `max_round_trip`.
    pub(crate) fn on_rejection(&mut self, now: Time, max_round_trip: Time) -> bool {
        let Some(round_trip) = self.min_round_trip else {
            self.resends.on_missing();
            return false;
        };
        let elapsed = now.saturating_sub(self.waits_since);
        // Within a round trip and its jitter, the heartbeat may have been sent before the chunk.
        let is_early = elapsed < round_trip.saturating_add(round_trip / 2);
        if is_early && (self.is_round_trip_confirmed || elapsed < max_round_trip) {
            return false;
        }
        self.resends.on_missing();
        // The first measurement was no outage for as long as the follower kept replying.
        let min_wait = if is_early { self.last_delay.saturating_mul(2) } else { self.patience };
        self.resends.waited() >= self.resends.backoff().max(min_wait)
    }

    /// Ends a heartbeat interval, and returns true if a copy of the first chunk is due.
    pub(crate) fn on_heartbeat(&mut self) -> bool {
        self.resends.on_heartbeat();
        self.min_round_trip.is_none()
            && self.resends.waited() >= self.resends.backoff().max(INITIAL_WAIT_INTERVALS)
    }
}
