//! Links and disks that are slow for a while.
//!
//! Nothing waits beyond the end of its fault, so that the recovery check meets no backlog that it does not know of.

use crate::net::network::SendOutcome;
use crate::net::tcp::MIN_RETRANSMISSION_TIMEOUT;
use whitewater_check::types::Nanos;
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::draws::{mix, uniform_between};
use whitewater_scenario::plan::Slowdown;

/// What becomes of a message that a slow link loses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Loss {
    Final,
    /// It is sent again after a timeout, which doubles each time.
    Delays,
    /// Its socket draws the losses itself.
    LeftToSocket,
}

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

    /// The faults that cover all links from the nodes `from` to the nodes `to`.
    fn covering(&self, (from, to): (u64, u64)) -> impl Iterator<Item = &SlowLinks> {
        let covers = move |(senders, receivers): &(u64, u64)| from & !senders == 0 && to & !receivers == 0;
        self.links.iter().filter(move |fault| fault.directions.iter().any(covers))
    }

    /// Returns true if a fault on these links loses one transmission.
    pub(crate) fn loses(&self, links: (u64, u64), random_bits: u64) -> bool {
        // Faults that end together must not lose the same transmissions.
        (0..)
            .zip(self.covering(links))
            .any(|(position, fault)| fault.slowdown.loss.happens(mix(random_bits, position), 32))
    }

    /// Applies each fault on these links to a message.
    #[cold]
    pub(crate) fn degrade(
        &self,
        links: (u64, u64),
        mut outcome: SendOutcome,
        (now, loss): (Nanos, Loss),
        random_bits: u64,
    ) -> SendOutcome {
        for SlowLinks { until, slowdown, .. } in self.covering(links) {
            let SendOutcome::Arrives { delay, duplicate_delay } = outcome else { break };
            // The fault's end is its address, which does not change if another fault is removed.
            let draw = |address| mix(mix(random_bits, *until), address);
            let time_left = until.saturating_sub(now);
            let mut extra = slowdown.latency.sample((draw(0) >> 32) as u32)
                + uniform_between(draw(1), 0, slowdown.jitter);
            let mut timeout =
                delay.saturating_add(extra).saturating_mul(2).saturating_add(MIN_RETRANSMISSION_TIMEOUT);
            for attempt in 2.. {
                if loss == Loss::LeftToSocket || !slowdown.loss.happens(draw(attempt), 32) {
                    break;
                } else if loss == Loss::Final {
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
