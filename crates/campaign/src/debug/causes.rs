//! Queries on the trace up to a debugger stop: the steps that caused it, the pending client
//! requests, and the messages in flight.

use crate::causes::steps;
use crate::recording::indexed_trace::is_sent;
use std::collections::BTreeMap;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_sim::decoded::RequestId;
use whitewater_sim::scene::MessageInFlight;
use whitewater_sim::trace::{Record, RecordKind};

#[doc(hidden)]
pub use crate::compat::debug_causes::*;

/// The maximum length of a chain of causes.
const MAX_LINKS: usize = 24;

/// A link in a chain of causes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CauseLink {
    /// The position in the trace of the record that begins the step.
    pub place: usize,
    /// The number of consecutive firings of the same node's interval timer folded into this link.
    pub repeated: u32,
}

/// The chain of events that led to a step, latest first. Each link was caused by the link after it.
pub(crate) fn cause_chain(trace: &[Record], step: u32) -> Vec<CauseLink> {
    let mut links: Vec<CauseLink> = Vec::new();
    for (position, record) in steps::causes(trace, step) {
        let is_full = links.len() == MAX_LINKS;
        match links.last_mut() {
            Some(last) if is_same_interval_timer(&trace[last.place], record) => last.repeated += 1,
            Some(_) | None if is_full => break,
            Some(_) | None => links.push(CauseLink { place: position, repeated: 0 }),
        }
    }
    links
}

fn is_same_interval_timer(a: &Record, b: &Record) -> bool {
    a.what == RecordKind::Interval && b.what == RecordKind::Interval && a.node == b.node
}

/// A client request that has not been answered yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PendingRequest {
    /// The client.
    pub client: u32,
    /// The client's sequence number for the request.
    pub serial: u32,
    /// The virtual time of the first attempt.
    pub since: Nanos,
    /// The node to which the client last sent the request.
    pub node: NodeId,
    /// The number of attempts so far.
    pub asked: u32,
}

/// The requests still unanswered at the end of `trace`, oldest first. `trace` must begin at the
/// start of the run.
pub(crate) fn pending_requests(trace: &[Record]) -> Vec<PendingRequest> {
    let mut waiting: BTreeMap<(u32, u32), PendingRequest> = BTreeMap::new();
    for record in trace {
        let Some(RequestId { client, serial, .. }) = record.event().request() else { continue };
        let Record { time: since, node, .. } = *record;
        if record.what == RecordKind::Asked {
            waiting.insert((client, serial), PendingRequest { client, serial, since, node, asked: 1 });
        } else if record.what == RecordKind::Answered {
            waiting.remove(&(client, serial));
        } else if record.what == RecordKind::AskedAgain
            && let Some(pending) = waiting.get_mut(&(client, serial))
        {
            (pending.node, pending.asked) = (node, pending.asked + 1);
        }
    }
    let mut pending: Vec<PendingRequest> = waiting.into_values().collect();
    pending.sort_by_key(|pending| pending.since);
    pending
}

/// A message in flight, with its number and its position in the trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InFlightMessage {
    /// The number of the message in this run, counted from 1 in the order of sending.
    pub number: usize,
    /// The position of its send record in the trace.
    pub place: usize,
    /// The message.
    pub flight: MessageInFlight,
}

/// Numbers the given in-flight messages and returns them in send order.
pub(crate) fn in_flight_messages(trace: &[Record], flights: &[MessageInFlight]) -> Vec<InFlightMessage> {
    let mut sent_per_link: BTreeMap<(NodeId, NodeId), u32> = BTreeMap::new();
    let mut sent = BTreeMap::new();
    for (number, position) in (1..).zip(send_positions(trace)) {
        let Record { node: from, peer: to, .. } = trace[position];
        let on_link = sent_per_link.entry((from, to)).or_default();
        *on_link += 1;
        sent.insert((from, to, *on_link), (number, position));
    }
    let with_number = |flight: &MessageInFlight| {
        let (number, position) = *sent.get(&(flight.from, flight.to, flight.number))?;
        Some(InFlightMessage { number, place: position, flight: *flight })
    };
    let mut messages: Vec<InFlightMessage> = flights.iter().filter_map(with_number).collect();
    messages.sort_by_key(|message| (message.place, message.flight.copy));
    messages
}

/// The trace positions of all send records, including those of lost messages.
fn send_positions(trace: &[Record]) -> impl Iterator<Item = usize> {
    (0..trace.len()).filter(|position| is_sent(&trace[*position]))
}
