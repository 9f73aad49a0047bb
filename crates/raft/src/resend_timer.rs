//! With flow control, decides when data that a follower has not acknowledged counts as lost.
//!
//! A rejection does not show a loss, because the rejected message may have overtaken the data. Nor does silence. So data is
//! sent again only if a follower still lacks it several times later than such data usually takes. As in TCP, that time is
//! measured on one *flight* after another, each resend doubles the wait, and a resent flight is not measured.
//!
//! A follower drops entries that overtake earlier ones. If a resend is cheap, it follows at once. Otherwise the leader waits for
//! the earlier ones, and then sends one message at a time for a while.

use core::mem;

use crate::features::{Features, Time};
use crate::types::Index;

/// The wait, as a multiple of the time of recent flights.
const TIMEOUT_FACTOR: Time = 4;

/// The messages on a link may share its rate, so the wait also grows with all that is in flight, up to this factor.
const MAX_LOAD_FACTOR: u64 = 8;

/// Resends stop backing off at this many max election timeouts, so that a link that has lost data for long recovers soon.
const MAX_BACKOFF_TIMEOUTS: Time = 4;

/// No wait is longer than this many max election timeouts, because a slow link may become fast, and then lose data.
const MAX_WAIT_TIMEOUTS: Time = 12;

/// Once later entries have arrived, little is left in flight. The load then extends a wait to this many max election timeouts
/// at most.
const MAX_GAP_TIMEOUTS: Time = 4;

/// A flight of less than this part of the window takes about one round trip, whatever its size.
const SMALL_FLIGHTS_PER_WINDOW: u64 = 256;

/// A copy of this many bytes costs about as much as the heartbeat and the rejection that cause it, so it needs no backoff.
const TINY_FLIGHT_BYTES: u64 = 128;

/// A driver that cannot measure its commands makes the window smaller instead. A tiny flight is at most this part of it.
const TINY_FLIGHTS_PER_WINDOW: u64 = 8_192;

/// If heartbeats overtake data, they are answered meanwhile. So after this many without a reply, a rejection shows a loss.
const MAX_UNANSWERED_HEARTBEATS: u32 = 3;

/// For how many flights a leader sends one message at a time after a resend.
const SINGLE_FLIGHTS_AFTER_RESEND: u32 = 4;

/// The range of that number after a reordering. Each one can waste a window, so the number grows fast.
const MIN_SINGLE_FLIGHTS: u32 = 32;
const MAX_SINGLE_FLIGHTS: u32 = 512;

/// What a flight carries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Load {
    Entries { bytes: u64 },
    Chunk,
}

/// The data that was unacknowledged at one moment: the entries after `after` and up to `last_index`, or one chunk of the
/// snapshot that ends there.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct Flight {
    pub(crate) after: Index,
    pub(crate) last_index: Index,
    pub(crate) load: Load,
    /// The size of the entries that were sent after these.
    later_bytes: u64,
    started_at: Time,
    /// When the follower last made progress, or the data was last sent.
    waiting_since: Time,
    /// The wait since the last resend, if there was one.
    backoff: Option<Time>,
    /// False if the acknowledgement may be late for another reason than the link's speed.
    is_timed: bool,
    /// The time of the follower's latest reply, and the heartbeats since then. The count stays once it is at its limit.
    silence: (Time, u32),
}

/// The flight to one follower, and what the earlier ones have shown about its link.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct ResendTimer {
    /// How long recent flights took, and the load of the last one.
    flight_time: Time,
    measured_load: Load,
    /// The wait after the last resend, unless a flight has been measured since.
    backoff: Time,
    flight: Option<Flight>,
    /// Whether the follower has a gap that no resend has filled. If it closes, then the link has reordered entries.
    has_gap: bool,
    /// How many more flights have one message each, and how many will after the next reordering.
    single_flights: u32,
    next_single_flights: u32,
}

impl ResendTimer {
    pub(crate) const NEW: Self = Self {
        flight_time: 0,
        backoff: 0,
        measured_load: Load::Entries { bytes: 0 },
        flight: None,
        has_gap: false,
        single_flights: 0,
        next_single_flights: MIN_SINGLE_FLIGHTS,
    };

    /// The flight, if it is one of entries.
    pub(crate) fn entries_in_flight(&self) -> Option<Flight> {
        self.flight.filter(|flight| flight.load != Load::Chunk)
    }

    pub(crate) fn has_chunk_in_flight(&self) -> bool {
        self.flight.is_some_and(|flight| flight.load == Load::Chunk)
    }

    /// Begins a flight, in place of any other.
    pub(crate) fn start(&mut self, now: Time, (after, last_index): (Index, Index), load: Load) {
        self.flight = Some(Flight {
            after,
            last_index,
            load,
            later_bytes: 0,
            started_at: now,
            waiting_since: now,
            backoff: None,
            is_timed: true,
            silence: (now, 0),
        });
    }

    /// Records that the follower has rejected entries, because it lacks those of the flight.
    pub(crate) fn on_gap(&mut self) {
        self.has_gap = true;
    }

    /// Records that the follower has all entries before those that it will be sent next.
    pub(crate) fn on_caught_up(&mut self) {
        if mem::take(&mut self.has_gap) {
            self.single_flights = self.next_single_flights;
            self.next_single_flights = MAX_SINGLE_FLIGHTS.min(2 * self.next_single_flights);
        }
    }

    /// Counts a message with entries. Returns true if no other may follow until it is acknowledged.
    #[inline]
    pub(crate) fn take_single_flight(&mut self) -> bool {
        let is_single = self.single_flights > 0;
        if is_single {
            self.single_flights -= 1;
        } else {
            self.next_single_flights = MIN_SINGLE_FLIGHTS.max(self.next_single_flights - 1);
        }
        is_single
    }

    /// Gives the flight up, because the follower cannot use its data.
    pub(crate) fn cancel(&mut self) {
        self.flight = None;
    }

    /// Records that entries were sent. They join a flight that has just begun or been resent, and otherwise wait for the next.
    #[inline]
    pub(crate) fn on_entries_sent(&mut self, now: Time, range: (Index, Index), size: impl FnOnce() -> u64) {
        match &mut self.flight {
            Some(Flight {
                load: Load::Entries { bytes },
                last_index,
                later_bytes,
                waiting_since,
                started_at,
                backoff,
                ..
            }) => {
                let is_new = *started_at == now || backoff.is_some() && *waiting_since == now;
                if is_new && *last_index == range.0 {
                    *last_index = range.1;
                    *bytes = bytes.saturating_add(size());
                } else {
                    *later_bytes = later_bytes.saturating_add(size());
                }
            }
            Some(_) | None => self.start(now, range, Load::Entries { bytes: size() }),
        }
    }

    /// Records that the chunk, or the entries from `after` on, are about to be sent again.
    pub(crate) fn on_resend(&mut self, now: Time, after: Index, features: &Features) {
        let Some(flight) = self.flight else { return };
        // Double the actual wait, which may exceed the timeout. It is capped, because it includes any downtime of the follower.
        let waited = now.saturating_sub(flight.waiting_since).min(features.election_timeout_min);
        let limit = features.election_timeout_max.saturating_mul(MAX_BACKOFF_TIMEOUTS);
        let timeout = self.timeout_of(&flight, features).max(waited);
        let backoff = Some(timeout.saturating_mul(2).min(limit).max(timeout));
        self.has_gap = false;
        // The data may only be slow, and a whole window of copies would then slow it further.
        if flight.load != Load::Chunk && !self.is_resend_cheap(now, features) {
            self.single_flights = self.single_flights.max(SINGLE_FLIGHTS_AFTER_RESEND);
        }
        let (last_index, load) = match flight.load {
            Load::Entries { .. } => (after, Load::Entries { bytes: 0 }),
            Load::Chunk => (flight.last_index, Load::Chunk),
        };
        self.flight = Some(Flight {
            after,
            last_index,
            load,
            later_bytes: 0,
            waiting_since: now,
            backoff,
            is_timed: true,
            silence: (now, 0),
            ..flight
        });
    }

    /// Counts a heartbeat, given the time of the follower's latest reply.
    pub(crate) fn on_heartbeat(&mut self, reply_time: Time) {
        if let Some(Flight { silence: (since, count @ ..MAX_UNANSWERED_HEARTBEATS), .. }) = &mut self.flight {
            *count = if reply_time > *since { 0 } else { *count + 1 };
            *since = reply_time.max(*since);
        }
    }

    /// Records that a heartbeat asks for the data. Its reply may replace a lost acknowledgement, and so measures nothing.
    pub(crate) fn on_inquiry(&mut self) {
        if let Some(flight) = &mut self.flight {
            flight.is_timed &= flight.backoff.is_some();
        }
    }

    /// Records that the follower replies again after it was down, paused or cut off.
    pub(crate) fn on_return(&mut self, now: Time) {
        if let Some(flight) = &mut self.flight {
            flight.started_at = now;
            flight.is_timed = false;
        }
    }

    /// Records that the follower's matchIndex has risen. Returns true if no flight is left.
    #[inline]
    pub(crate) fn on_progress(&mut self, now: Time, match_index: Index, features: &Features) -> bool {
        match &mut self.flight {
            Some(flight) if match_index < flight.last_index => {
                flight.waiting_since = now;
                flight.silence = (now, 0);
            }
            Some(_) | None => self.finish(now, features),
        }
        self.flight.is_none()
    }

    /// Ends the flight, which has arrived.
    #[inline]
    pub(crate) fn finish(&mut self, now: Time, features: &Features) {
        let Some(flight) = self.flight.take().filter(|flight| flight.is_timed) else { return };
        match flight.backoff {
            // This may answer any copy.
            Some(backoff) if now.saturating_sub(flight.waiting_since) <= features.election_timeout_min => {
                self.backoff = backoff;
            }
            // If even the last copy took that long, then the link is slow, and has lost nothing.
            Some(_) | None => {
                self.flight_time = now.saturating_sub(flight.started_at).max(self.flight_time / 2);
                self.backoff = 0;
                self.measured_load = flight.load;
            }
        }
    }

    /// For how long the follower had made no progress at `time`, and how long that may last.
    pub(crate) fn wait_at(&self, time: Time, features: &Features) -> (Time, Time) {
        self.flight.map_or((0, 0), |flight| {
            (time.saturating_sub(flight.waiting_since), self.timeout_of(&flight, features))
        })
    }

    /// Returns true if the entries in flight should have arrived.
    pub(crate) fn is_overdue(&self, now: Time, features: &Features) -> bool {
        let (waited, timeout) = self.wait_at(now, features);
        waited >= timeout || self.flight.is_some_and(|flight| flight.silence.1 == MAX_UNANSWERED_HEARTBEATS)
    }

    /// Returns true if the entries in flight are so few, or the link so fast, that waiting for them would cost more than a copy.
    pub(crate) fn is_resend_cheap(&self, now: Time, features: &Features) -> bool {
        let Some(Flight { load: Load::Entries { bytes }, later_bytes, started_at, .. }) = self.flight else {
            return false;
        };
        let is_measured =
            matches!(self.measured_load, Load::Entries { bytes: measured } if bytes / 2 <= measured);
        let is_few = bytes.saturating_add(later_bytes) <= features.max_bytes_in_flight / 16;
        // The link may have become slow since the last measurement.
        let time = self.flight_time.max(now.saturating_sub(started_at));
        let takes_at_most = |part: Time| time <= features.election_timeout_min / part;
        is_few && takes_at_most(4) || is_measured && takes_at_most(20)
    }

    fn timeout_of(&self, flight: &Flight, features: &Features) -> Time {
        let (factor, min_timeout) = match (flight.load, self.measured_load) {
            (Load::Entries { bytes }, Load::Entries { bytes: measured }) => {
                let measured = measured.max(features.max_bytes_in_flight / SMALL_FLIGHTS_PER_WINDOW).max(1);
                let factor = bytes.saturating_add(flight.later_bytes).div_ceil(measured);
                // The time of a much smaller flight says little about this one.
                (
                    factor.clamp(1, MAX_LOAD_FACTOR),
                    if bytes / 2 > measured { features.election_timeout_max } else { 0 },
                )
            }
            // A reply to a heartbeat that was just ahead of the chunk must not cause a resend.
            (Load::Chunk, Load::Chunk) => (1, features.election_timeout_min / 3),
            (Load::Entries { .. } | Load::Chunk, _) => (1, features.election_timeout_max),
        };
        let timeout = self.flight_time.saturating_mul(TIMEOUT_FACTOR * factor);
        let tiny_bytes = TINY_FLIGHT_BYTES.min(features.max_bytes_in_flight / TINY_FLIGHTS_PER_WINDOW);
        if matches!(flight.load, Load::Entries { bytes } if bytes.saturating_add(flight.later_bytes) <= tiny_bytes)
        {
            return timeout.min(features.election_timeout_min / 4);
        }
        let mut limit = features.election_timeout_max.saturating_mul(MAX_WAIT_TIMEOUTS);
        if self.has_gap {
            let gap_limit = features.election_timeout_max.saturating_mul(MAX_GAP_TIMEOUTS);
            limit = limit.min(gap_limit.max(self.flight_time.saturating_mul(TIMEOUT_FACTOR)));
        }
        timeout.max(min_timeout).max(flight.backoff.unwrap_or(self.backoff)).min(limit)
    }
}
