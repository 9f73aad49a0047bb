//! Answers questions about a moment from the trace before it: which steps caused it, which requests are pending, and
//! which messages are on their way.

use crate::causes::steps;
use crate::recording::tape::is_sent;
use std::collections::BTreeMap;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_sim::decoded::RequestId;
use whitewater_sim::scene::Flight;
use whitewater_sim::trace::{Record, What};

/// The largest number of links in a chain of causes.
const LONGEST: usize = 24;

/// A link in a chain of causes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Link {
    /// The position in the trace of the record that begins the step.
    pub place: usize,
    /// How many similar steps are left out here: an interval timer of the same node that fired again and again.
    pub repeated: u32,
}

/// The chain of events that led to a step, latest first. Each link was caused by the link after it.
pub(crate) fn causes(trace: &[Record], step: u32) -> Vec<Link> {
    let mut links: Vec<Link> = Vec::new();
    for (place, record) in steps::causes(trace, step) {
        let full = links.len() == LONGEST;
        match links.last_mut() {
            Some(last) if is_like(&trace[last.place], record) => last.repeated += 1,
            Some(_) | None if full => break,
            Some(_) | None => links.push(Link { place, repeated: 0 }),
        }
    }
    links
}

fn is_like(one: &Record, other: &Record) -> bool {
    one.what == What::Interval && other.what == What::Interval && one.node == other.node
}

/// A request that a client waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pending {
    /// The client.
    pub client: u32,
    /// The number of the request, counted by its client.
    pub serial: u32,
    /// The virtual time of the first attempt.
    pub since: Nanos,
    /// The node that the client asked last.
    pub node: NodeId,
    /// How many times the client has sent the request.
    pub asked: u32,
}

/// The requests without an answer at the end of `trace`, in the order in which they were made. `trace` must start with
/// the start of the run.
pub(crate) fn pending(trace: &[Record]) -> Vec<Pending> {
    let mut waiting: BTreeMap<(u32, u32), Pending> = BTreeMap::new();
    for record in trace {
        let Some(RequestId { client, serial, .. }) = record.event().request() else { continue };
        let Record { time: since, node, .. } = *record;
        if record.what == What::Asked {
            waiting.insert((client, serial), Pending { client, serial, since, node, asked: 1 });
        } else if record.what == What::Answered {
            waiting.remove(&(client, serial));
        } else if record.what == What::AskedAgain
            && let Some(pending) = waiting.get_mut(&(client, serial))
        {
            (pending.node, pending.asked) = (node, pending.asked + 1);
        }
    }
    let mut pending: Vec<Pending> = waiting.into_values().collect();
    pending.sort_by_key(|pending| pending.since);
    pending
}

/// A message on its way, with its number and its place in the trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Airborne {
    /// The number of the message in this run, counted from 1 in the order of sending.
    pub number: usize,
    /// The position in the trace of the record of its sending.
    pub place: usize,
    /// The message.
    pub flight: Flight,
}

/// Adds its number to each of these messages. The result is in the order of sending.
pub(crate) fn airborne(trace: &[Record], flights: &[Flight]) -> Vec<Airborne> {
    let mut links: BTreeMap<(NodeId, NodeId), u32> = BTreeMap::new();
    let mut sent = BTreeMap::new();
    for (number, place) in (1..).zip(launches(trace)) {
        let Record { node: from, peer: to, .. } = trace[place];
        let on_link = links.entry((from, to)).or_default();
        *on_link += 1;
        sent.insert((from, to, *on_link), (number, place));
    }
    let found = |flight: &Flight| {
        let (number, place) = *sent.get(&(flight.from, flight.to, flight.number))?;
        Some(Airborne { number, place, flight: *flight })
    };
    let mut found: Vec<Airborne> = flights.iter().filter_map(found).collect();
    found.sort_by_key(|airborne| (airborne.place, airborne.flight.copy));
    found
}

/// The positions of the records that say that a message was sent, including lost messages.
fn launches(trace: &[Record]) -> impl Iterator<Item = usize> {
    (0..trace.len()).filter(|place| is_sent(&trace[*place]))
}
