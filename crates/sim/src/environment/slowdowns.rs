//! Links and disks that are slow for a while.
//!
//! Nothing waits beyond the end of its fault, so that the recovery check meets no backlog that it does not know of.

use crate::net::network::SendOutcome;
use whitewater_check::types::Nanos;
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::draws::{mix, uniform_between};
use whitewater_scenario::internal::Slowdown;

/// Linux's `TCP_RTO_MIN`. The first retransmission waits for this and a round trip, and each later one twice as long.
const MIN_RETRANSMISSION_TIMEOUT: Nanos = 200_000_000;

/// The active `slow_link` and `slow_disk` faults.
#[derive(Debug, Default)]
pub(crate) struct Slowdowns {
    pub links: Vec<SlowLinks>,
    pub disks: Vec<SlowDisks>,
    /// Whether slow links also affect the messages of a `delay`, as they do if faults compose.
    pub add_to_delays: bool,
}

/// Sets of nodes are bitmasks.
#[derive(Debug)]
pub(crate) struct SlowLinks {
    pub id: u32,
    /// The senders and the receivers of each affected direction.
    pub directions: [(u64, u64); 2],
    pub until: Nanos,
    pub slowdown: Slowdown,
}

#[derive(Debug)]
pub(crate) struct SlowDisks {
    pub id: u32,
    pub nodes: u64,
    pub since: Nanos,
    pub until: Nanos,
    pub latency: Distribution,
}

impl Slowdowns {
    pub(crate) fn end(&mut self, has_ended: impl Fn(u32) -> bool) {
        self.links.retain(|fault| !has_ended(fault.id));
        self.disks.retain(|fault| !has_ended(fault.id));
    }

    /// Applies each fault that covers all links from the nodes `from` to the nodes `to`. `is_ordered` says whether a
    /// lost message is sent again.
    #[cold]
    pub(crate) fn degrade(
        &self,
        (from, to): (u64, u64),
        mut outcome: SendOutcome,
        (now, is_ordered): (Nanos, bool),
        random_bits: u64,
    ) -> SendOutcome {
        let covers = |(senders, receivers): &(u64, u64)| from & !senders == 0 && to & !receivers == 0;
        for SlowLinks { until, slowdown, .. } in
            self.links.iter().filter(|fault| fault.directions.iter().any(covers))
        {
            let SendOutcome::Arrives { delay, duplicate_delay } = outcome else { break };
            // The fault's end is its address, which does not change if another fault is removed.
            let draw = |address| mix(mix(random_bits, *until), address);
            let time_left = until.saturating_sub(now);
            let mut extra = slowdown.latency.sample((draw(0) >> 32) as u32)
                + uniform_between(draw(1), 0, slowdown.jitter);
            let mut timeout =
                delay.saturating_add(extra).saturating_mul(2).saturating_add(MIN_RETRANSMISSION_TIMEOUT);
            for attempt in 2.. {
                if !slowdown.loss.happens(draw(attempt), 32) {
                    break;
                } else if !is_ordered {
                    return SendOutcome::Lost;
                } else if extra >= time_left {
                    break;
                }
                extra = extra.saturating_add(timeout);
                timeout = timeout.saturating_mul(2);
            }
            let later = |delay: Nanos| delay.saturating_add(extra.min(time_left));
            outcome =
                SendOutcome::Arrives { delay: later(delay), duplicate_delay: duplicate_delay.map(later) };
        }
        outcome
    }

    /// The duration of an fsync that starts at `start` on the disk of `node`, a bitmask.
    #[inline]
    pub(crate) fn sync_latency(
        &self,
        node: u64,
        start: Nanos,
        normal: &Distribution,
        random_bits: u32,
    ) -> Nanos {
        let latency = normal.sample(random_bits);
        if self.disks.is_empty() {
            latency
        } else {
            self.slow_sync_latency(node, start, latency, random_bits)
        }
    }

    #[cold]
    fn slow_sync_latency(&self, node: u64, start: Nanos, mut latency: Nanos, random_bits: u32) -> Nanos {
        for fault in &self.disks {
            if fault.nodes & node != 0 && (fault.since..fault.until).contains(&start) {
                latency = latency.max(fault.latency.sample(random_bits).min(fault.until - start));
            }
        }
        latency
    }
}
