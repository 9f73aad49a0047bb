//! Queries on the trace up to the debugger's current position: the steps that caused the current
//! step, the pending client requests, and the messages in flight.

use crate::causes::steps;
use crate::recording::indexed_trace::is_sent;
use std::collections::BTreeMap;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_sim::decoded::RequestId;
use whitewater_sim::scene::MessageInFlight;
use whitewater_sim::trace::{Record, RecordKind};

/// The maximum length of a chain of causes.
const MAX_CAUSE_CHAIN_LEN: usize = 24;

/// One simulation step in the chain of events that caused a later step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CauseLink {
    /// The position in the trace of the record that begins the step.
    pub place: usize,
    /// How many further consecutive firings of the same node's interval timer were merged into this
    /// link to shorten the chain.
    pub repeated: u32,
}

/// Returns the chain of events that led to a step, latest first. Each event in the result was caused
/// by the next one.
pub(crate) fn cause_chain(trace: &[Record], step: u32) -> Vec<CauseLink> {
    let mut links: Vec<CauseLink> = Vec::new();
    for (position, record) in steps::causal_chain(trace, step) {
        let is_chain_full = links.len() == MAX_CAUSE_CHAIN_LEN;
        match links.last_mut() {
            Some(last_link) if is_same_interval_timer(&trace[last_link.place], record) => {
                last_link.repeated += 1
            }
            Some(_) | None if is_chain_full => break,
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
    /// The ID of the client that sent the request.
    pub client: u32,
    /// The client's sequence number for the request.
    pub serial: u32,
    /// The virtual time of the first attempt.
    pub since: Nanos,
    /// The node to which the client last sent the request.
    pub node: NodeId,
    /// How many times the client has sent the request so far.
    pub asked: u32,
}

/// The requests still unanswered at the end of `trace`, oldest first. `trace` must begin at the
/// start of the run.
pub(crate) fn pending_requests(trace: &[Record]) -> Vec<PendingRequest> {
    let mut unanswered: BTreeMap<(u32, u32), PendingRequest> = BTreeMap::new();
    for record in trace {
        let Some(RequestId { client, serial, .. }) = record.event().request() else { continue };
        let Record { time: first_sent_at, node, .. } = *record;
        if record.what == RecordKind::Asked {
            unanswered.insert(
                (client, serial),
                PendingRequest { client, serial, since: first_sent_at, node, asked: 1 },
            );
        } else if record.what == RecordKind::Answered {
            unanswered.remove(&(client, serial));
        } else if record.what == RecordKind::AskedAgain
            && let Some(request) = unanswered.get_mut(&(client, serial))
        {
            (request.node, request.asked) = (node, request.asked + 1);
        }
    }
    let mut requests: Vec<PendingRequest> = unanswered.into_values().collect();
    requests.sort_by_key(|request| request.since);
    requests
}

/// A message in flight, with its number and its position in the trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InFlightMessage {
    /// The number of the message in this run, counted from 1 in the order of sending.
    pub number: usize,
    /// The position of its send record in the trace.
    pub place: usize,
    /// The simulator's record of the in-flight message.
    pub flight: MessageInFlight,
}

/// Numbers the given in-flight messages and returns them in send order.
pub(crate) fn in_flight_messages(trace: &[Record], in_flight: &[MessageInFlight]) -> Vec<InFlightMessage> {
    let mut send_counts_by_link: BTreeMap<(NodeId, NodeId), u32> = BTreeMap::new();
    let mut sends_by_link_sequence: BTreeMap<_, _> =
        in_flight.iter().map(|message| ((message.from, message.to, message.number), None)).collect();
    for (message_number, position) in (1..).zip(send_positions(trace)) {
        let Record { node: from, peer: to, .. } = trace[position];
        let link_send_count = send_counts_by_link.entry((from, to)).or_default();
        *link_send_count += 1;
        if let Some(send) = sends_by_link_sequence.get_mut(&(from, to, *link_send_count)) {
            *send = Some((message_number, position));
        }
    }
    let to_numbered_message = |in_flight_message: &MessageInFlight| {
        let MessageInFlight { from, to, number, .. } = *in_flight_message;
        let (message_number, position) = sends_by_link_sequence[&(from, to, number)]?;
        Some(InFlightMessage { number: message_number, place: position, flight: *in_flight_message })
    };
    let mut messages: Vec<InFlightMessage> = in_flight.iter().filter_map(to_numbered_message).collect();
    messages.sort_by_key(|message| (message.place, message.flight.copy));
    messages
}

/// The trace positions of all send records, including those of lost messages.
fn send_positions(trace: &[Record]) -> impl Iterator<Item = usize> {
    (0..trace.len()).filter(|position| is_sent(&trace[*position]))
}
