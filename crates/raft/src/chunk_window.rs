//! With flow control, decides which chunks of a snapshot are in flight to one follower.
//!
//! A follower stores chunks only in order, so each loss wastes those behind it. The window is therefore no larger than the link
//! needs: it starts at two chunks, and doubles with each round trip, until chunks begin to queue. A loss shrinks it to one.
//!
//! A chunk is lost if the follower answers a later chunk or heartbeat without it. Copies [back off](crate::resends) as those of
//! entries do.

use core::ops::Range;

use crate::features::Time;
use crate::resends::Resends;

/// A reply to a heartbeat does not say whether that was sent before or after a chunk. Until the round trip is known, the replies
/// of this many intervals prove nothing.
const INITIAL_WAIT_INTERVALS: u32 = 2;

/// A gap may be due to a link that reorders chunks, where a second chunk in flight only makes copies. So this many go alone.
const SINGLE_CHUNKS_AFTER_GAP: u32 = 4;

#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct ChunkWindow {
    /// The next chunk to send, unless the follower has it.
    next: u32,
    size: u32,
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
}

impl Default for ChunkWindow {
    fn default() -> Self {
        Self {
            next: 0,
            // The reply to the second chunk shows the loss of the first, or replaces its acknowledgement.
            size: 2,
            grows_from: 0,
            resent_end: None,
            timed_chunk: None,
            min_round_trip: None,
            is_round_trip_confirmed: false,
            waits_since: 0,
            resends: Resends::default(),
        }
    }
}

impl ChunkWindow {
    /// Goes back to the first chunk that the follower lacks.
    pub(crate) fn rewind(&mut self, now: Time) {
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
        let is_gap = Some(arrived) > self.resent_end && arrived.saturating_add(1) < self.next;
        if is_gap {
            self.grows_from = arrived.saturating_add(SINGLE_CHUNKS_AFTER_GAP);
        }
        is_gap
    }

    fn on_arrival(&mut self, now: Time) {
        self.waits_since = now;
        self.resends = Resends::default();
    }

    /// Records that the follower has rejected a heartbeat, and returns true if a copy is due. `max_delay` limits the wait
    /// until the round trip is confirmed.
    pub(crate) fn on_rejection(&mut self, now: Time, max_delay: Time) -> bool {
        let max_delay = if self.is_round_trip_confirmed { Time::MAX } else { max_delay };
        // Within a round trip and its jitter, the heartbeat may have been sent before the chunk.
        let delay = self.min_round_trip.map_or(0, |min| min.saturating_add(min / 2).min(max_delay));
        if now.saturating_sub(self.waits_since) < delay {
            return false;
        }
        self.resends.on_missing();
        let min_wait = if self.min_round_trip.is_some() { 0 } else { INITIAL_WAIT_INTERVALS };
        self.resends.waited() >= self.resends.backoff().max(min_wait)
    }

    pub(crate) fn on_heartbeat(&mut self) {
        self.resends.on_heartbeat();
    }
}
