//! One direction of a TCP connection: when lost data is sent again, and when the product gives up on it.
//!
//! What one step sends is one segment. A later segment reveals its loss (RFC 8985), and otherwise a timer does, which
//! doubles each time (RFC 6298). After a timeout, nothing new is sent until the old data is acknowledged. There are no
//! sizes and no congestion window. All times are those at which a transmission would arrive.

use std::collections::VecDeque;
use whitewater_check::observe::Kind;
use whitewater_check::types::Nanos;

/// Linux's `TCP_RTO_MIN`. The first timeout is this and a round trip.
pub(crate) const MIN_RETRANSMISSION_TIMEOUT: Nanos = 200_000_000;
/// Linux's `TCP_RTO_MAX`.
const MAX_RETRANSMISSION_TIMEOUT: Nanos = 120_000_000_000;
/// Linux's `TCP_TIMEOUT_MIN_US`. With several segments in flight, a loss probe waits for this and two round trips.
const MIN_PROBE_TIMEOUT: Nanos = 2_000_000;
/// Linux's `TCP_TIMEOUT_INIT`, after which it repeats a SYN.
const SYN_TIMEOUT: Nanos = 1_000_000_000;
/// Linux's `tcp_syn_linear_timeouts`: how often that timeout is repeated before it starts to double.
const LINEAR_SYN_TIMEOUTS: Nanos = 4;
/// A writer that fills its buffers closes the connection. etcd's `streamBufSize` stands for their size.
const MAX_BACKLOG: usize = 4096;

/// How a product uses TCP between its nodes.
#[derive(Clone, Copy, Debug)]
pub struct Transport {
    /// How long a connection may be silent while data is expected. The product then dials a new one.
    pub timeout: Nanos,
    /// How long the product waits for a handshake before it dials again.
    pub dial_timeout: Nanos,
    /// The interval at which the product writes to each connection of its own accord.
    pub keepalive: Option<Nanos>,
    /// Whether the first connection is one of a pool, so that a new term does not wait behind the calls of an old one.
    pub has_pool: bool,
    /// Selects the messages that have a second connection to themselves.
    pub uses_second_connection: fn(Kind) -> bool,
}

/// What the network does with one transmission.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Acknowledged,
    /// It arrives, but its acknowledgement does not.
    Unacknowledged,
    Lost,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum State {
    #[default]
    Open,
    /// Data is unacknowledged, but new data is still sent. With one segment in flight, the probe delays the timeout.
    Probing {
        probe_at: Option<Nanos>,
        timeout_at: Nanos,
        is_lone: bool,
    },
    /// A later segment has revealed a loss. Nothing new is sent until the repair is acknowledged (RFC 6937).
    Repairing {
        resend_at: Nanos,
    },
    BackingOff {
        timeout_at: Nanos,
    },
    /// Like `Dialing`, but data waits for the connection.
    Connecting {
        retry_at: Nanos,
    },
    Dialing {
        retry_at: Nanos,
    },
}

#[derive(Debug, Default)]
pub(crate) struct Stream {
    state: State,
    /// The slots of the messages that wait for a retransmission, in order.
    pub backlog: VecDeque<u32>,
    retransmission_timeout: Nanos,
    last_arrival: Nanos,
    closes_at: Nanos,
    dialed_at: Nanos,
    dial_timeout: Nanos,
}

impl Stream {
    pub(crate) fn open(&mut self, now: Nanos) {
        self.state = State::Open;
        self.last_arrival = now;
    }

    /// Leaves a connection that is in trouble for a new one, whose data waits for the handshake.
    pub(crate) fn redial_unless_open(&mut self, now: Nanos, transport: &Transport) {
        if self.state != State::Open {
            self.state = State::Connecting { retry_at: now };
            self.dialed_at = now;
            self.closes_at = now + transport.timeout;
        }
    }

    /// Returns true if the connection is gone, and with it whatever is written to it.
    pub(crate) fn is_closed(&self) -> bool {
        matches!(self.state, State::Dialing { .. })
    }

    /// Transmits a new segment. Returns true if the receiver can read it now.
    pub(crate) fn send(
        &mut self,
        now: Nanos,
        fate: Fate,
        round_trip: impl Fn() -> Nanos,
        transport: &Transport,
    ) -> bool {
        let arrives = fate != Fate::Lost && self.backlog.is_empty();
        match &mut self.state {
            State::BackingOff { .. } | State::Connecting { .. } if self.backlog.len() >= MAX_BACKLOG => {
                self.closes_at = now
            }
            State::Repairing { .. }
            | State::BackingOff { .. }
            | State::Connecting { .. }
            | State::Dialing { .. } => return false,
            // Acknowledgements are cumulative, so this one replaces any that was lost.
            _ if arrives && fate == Fate::Acknowledged => self.state = State::Open,
            State::Open => {
                let timeout = MIN_RETRANSMISSION_TIMEOUT + round_trip();
                // Without a keepalive, only a caller expects data.
                let silent_since = if transport.keepalive.is_some() { self.last_arrival } else { now };
                self.retransmission_timeout = timeout;
                self.dial_timeout = transport.dial_timeout;
                self.closes_at = now.max(silent_since + transport.timeout);
                self.state = State::Probing {
                    probe_at: Some(now + timeout),
                    timeout_at: now + 2 * timeout,
                    is_lone: true,
                };
            }
            // The sender allows a quarter of a round trip for reordering.
            State::Probing { .. } if fate == Fate::Acknowledged => {
                self.state = State::Repairing { resend_at: now + round_trip() * 5 / 4 }
            }
            State::Probing { probe_at, timeout_at, is_lone } => {
                if std::mem::take(is_lone)
                    && let Some(time) = *probe_at
                {
                    // The probe now follows this segment, and its acknowledgement takes one more round trip.
                    *timeout_at = time;
                    *probe_at = Some(now + MIN_PROBE_TIMEOUT + 3 * round_trip());
                }
            }
        }
        if arrives {
            self.last_arrival = now;
        }
        arrives
    }

    /// When [`Self::on_timer`] must be called.
    pub(crate) fn due_at(&self) -> Option<Nanos> {
        match self.state {
            State::Open => None,
            State::Probing { probe_at, timeout_at, .. } => {
                Some(probe_at.unwrap_or(Nanos::MAX).min(timeout_at).min(self.closes_at))
            }
            State::Repairing { resend_at: time }
            | State::BackingOff { timeout_at: time }
            | State::Connecting { retry_at: time } => Some(time.min(self.closes_at)),
            State::Dialing { retry_at } => Some(retry_at),
        }
    }

    /// Makes the next attempt due now.
    pub(crate) fn hurry(&mut self, now: Nanos) {
        match &mut self.state {
            State::Open => {}
            State::Probing { timeout_at: time, .. }
            | State::Repairing { resend_at: time }
            | State::BackingOff { timeout_at: time }
            | State::Connecting { retry_at: time }
            | State::Dialing { retry_at: time } => *time = now,
        }
    }

    /// Retransmits, dials or gives up. Returns true if the receiver can read the backlog now.
    pub(crate) fn on_timer(&mut self, now: Nanos, fate: Fate) -> bool {
        debug_assert_eq!(self.due_at(), Some(now));
        if !self.is_closed() && now >= self.closes_at {
            self.state = State::Dialing { retry_at: now };
            self.dialed_at = now;
            return false;
        }
        // Before the first timeout, the receiver has the later segments already.
        let arrives = fate == Fate::Acknowledged
            || fate != Fate::Lost && matches!(self.state, State::Probing { .. } | State::Repairing { .. });
        match &mut self.state {
            _ if fate == Fate::Acknowledged => self.open(now),
            State::Open => unreachable!("an open stream has no timer"),
            State::Probing { probe_at, timeout_at, .. } if now < *timeout_at => *probe_at = None,
            State::Repairing { .. } => {
                self.state = State::BackingOff { timeout_at: now + self.retransmission_timeout }
            }
            State::Probing { .. } | State::BackingOff { .. } => {
                self.retransmission_timeout = MAX_RETRANSMISSION_TIMEOUT.min(2 * self.retransmission_timeout);
                self.state = State::BackingOff { timeout_at: now + self.retransmission_timeout };
            }
            State::Connecting { retry_at } | State::Dialing { retry_at } => {
                let elapsed = (now - self.dialed_at) % self.dial_timeout;
                // A doubled timeout is one more than the sum of those before it.
                let timeout = SYN_TIMEOUT + elapsed.saturating_sub(LINEAR_SYN_TIMEOUTS * SYN_TIMEOUT);
                *retry_at = now + timeout.min(self.dial_timeout - elapsed);
            }
        }
        arrives
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Nanos = 1_000_000;
    const TRANSPORT: Transport = Transport {
        timeout: 5_000 * MS,
        dial_timeout: 15_000 * MS,
        keepalive: None,
        has_pool: false,
        uses_second_connection: |_| false,
    };

    /// A stream with a round trip of 4 ms, after segments at these times in milliseconds.
    fn after(segments: &[(Nanos, Fate)]) -> Stream {
        let mut stream = Stream::default();
        for (slot, (time, fate)) in (0..).zip(segments) {
            if !stream.send(time * MS, *fate, || 4 * MS, &TRANSPORT) {
                stream.backlog.push_back(slot);
            }
        }
        stream
    }

    fn failed_attempts<const N: usize>(stream: &mut Stream, fate: Fate) -> [Nanos; N] {
        std::array::from_fn(|_| {
            let time = stream.due_at().expect("nothing is acknowledged");
            stream.on_timer(time, fate);
            time / MS
        })
    }

    #[test]
    fn timeouts_double_until_the_product_dials_again() {
        let mut idle = after(&[(0, Fate::Lost)]);
        assert_eq!(
            failed_attempts(&mut idle, Fate::Lost),
            [204, 408, 816, 1_632, 3_264, 5_000, 5_000, 6_000]
        );
        assert!(idle.is_closed());
        let mut busy = after(&[(0, Fate::Lost), (100, Fate::Lost)]);
        assert_eq!(failed_attempts(&mut busy, Fate::Lost), [114, 204, 612, 1_428, 3_060]);
    }

    #[test]
    fn syn_is_repeated_as_linux_does_until_the_product_dials_again() {
        let mut closed = after(&[(0, Fate::Lost)]);
        failed_attempts::<6>(&mut closed, Fate::Lost);
        assert_eq!(
            failed_attempts(&mut closed, Fate::Lost).map(|time| time / 1_000 - 5),
            [0, 1, 2, 3, 4, 5, 7, 11, 15, 16]
        );
        let mut replaced = after(&[(0, Fate::Lost)]);
        replaced.redial_unless_open(0, &TRANSPORT);
        assert_eq!(failed_attempts(&mut replaced, Fate::Lost), [0, 1_000, 2_000, 3_000, 4_000]);
    }

    #[test]
    fn later_segment_reveals_a_loss_and_waits_for_its_repair() {
        let mut stream = after(&[(0, Fate::Lost), (10, Fate::Acknowledged)]);
        assert_eq!((stream.backlog.len(), stream.due_at()), (2, Some(15 * MS)));
        assert!(stream.on_timer(15 * MS, Fate::Acknowledged) && stream.due_at().is_none());
        let mut unlucky = after(&[(0, Fate::Lost), (10, Fate::Acknowledged)]);
        assert_eq!(failed_attempts(&mut unlucky, Fate::Lost), [15, 219, 627]);
    }

    #[test]
    fn data_flows_without_acknowledgements_until_the_first_timeout() {
        let mut stream = after(&[(0, Fate::Unacknowledged), (100, Fate::Unacknowledged)]);
        assert!(stream.backlog.is_empty());
        assert_eq!(failed_attempts(&mut stream, Fate::Unacknowledged), [114, 204]);
        assert!(!stream.send(300 * MS, Fate::Acknowledged, || 4 * MS, &TRANSPORT));
    }
}
