//! The filters for the requests and replies of clients. They combine as those for the messages between nodes do.

use crate::net::tally::Tally;
use crate::queue::event::ScheduledEvent;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::plan::{ClientMessage, Interference, Nth};

#[derive(Debug)]
pub(crate) struct ClientFilter {
    pub id: u32,
    pub message: ClientMessage,
    /// A bitmask of the nodes at the other end from the client.
    pub nodes: u64,
    pub nth: Nth,
    pub interference: Interference,
    pub tally: Tally,
}

impl ClientFilter {
    fn matches(&self, message: ClientMessage, node: NodeId) -> bool {
        self.message == message && self.nodes & node.bit() != 0
    }

    fn selects_last_match(&self) -> bool {
        match self.nth {
            Nth::Every => true,
            Nth::Only(nth) => self.tally.matched == nth,
            Nth::From(nth) => self.tally.matched >= nth,
        }
    }

    pub(super) fn is_spent(&self) -> bool {
        matches!(self.nth, Nth::Only(nth) if self.tally.matched >= nth)
    }
}

/// What all filters together do to one message.
#[derive(Debug, Default)]
pub(crate) struct Treatment {
    pub dropped: bool,
    pub held: bool,
    pub delay: Option<Nanos>,
    pub duplicate_delay: Option<Nanos>,
}

#[derive(Debug)]
pub(crate) struct HeldArrival {
    holder_ids: Vec<u32>,
    /// The latency after its release.
    pub delay: Nanos,
    pub event: ScheduledEvent,
}

#[derive(Debug, Default)]
pub(crate) struct ClientFilters {
    pub active: Vec<ClientFilter>,
    held: Vec<HeldArrival>,
}

impl ClientFilters {
    pub(crate) fn intercept(&mut self, message: ClientMessage, node: NodeId) -> Treatment {
        let mut result = Treatment::default();
        for filter in self.active.iter_mut().filter(|filter| filter.matches(message, node)) {
            filter.tally.matched += 1;
            if !filter.selects_last_match() {
                continue;
            }
            match filter.interference {
                Interference::Drop => result.dropped = true,
                Interference::Hold => result.held = true,
                Interference::Delay(delay) if result.delay.is_none() => result.delay = Some(delay),
                Interference::Duplicate(delay) if result.duplicate_delay.is_none() => {
                    result.duplicate_delay = Some(delay)
                }
                Interference::Delay(_) | Interference::Duplicate(_) => {
                    filter.tally.is_overruled = true;
                    continue;
                }
            }
            filter.tally.affect();
        }
        for filter in &mut self.active {
            filter.tally.settle(filter.interference, result.dropped);
        }
        result
    }

    /// The filters that have selected the message which was intercepted last.
    pub(crate) fn selecting(
        &self,
        message: ClientMessage,
        node: NodeId,
    ) -> impl Iterator<Item = &ClientFilter> {
        self.active.iter().filter(move |filter| filter.matches(message, node) && filter.selects_last_match())
    }

    /// Holds the message that was intercepted last.
    pub(crate) fn hold(&mut self, message: ClientMessage, node: NodeId, delay: Nanos, event: ScheduledEvent) {
        let holders =
            self.selecting(message, node).filter(|filter| filter.interference == Interference::Hold);
        let holder_ids = holders.map(|filter| filter.id).collect();
        self.held.push(HeldArrival { holder_ids, delay, event });
    }

    /// Ends the selected filters, and returns the messages that no other one holds.
    pub(crate) fn end(&mut self, should_end: impl Fn(u32) -> bool) -> Vec<HeldArrival> {
        self.active.retain(|filter| !should_end(filter.id));
        let is_free = |arrival: &mut HeldArrival| {
            arrival.holder_ids.retain(|id| !should_end(*id));
            arrival.holder_ids.is_empty()
        };
        self.held.extract_if(.., is_free).collect()
    }
}
