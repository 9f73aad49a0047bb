//! Finds steps in a trace: the event that began a step, and the chain of events that caused it.
//!
//! Steps are numbered in the order in which they begin, so their events stand in the trace in this order. A binary
//! search finds an event, and the trace needs no index.

use std::cmp::Ordering;
use std::iter::successors;
use whitewater_sim::trace::{Record, What};

/// Returns true if a step begins with this event.
#[must_use]
pub fn begins_step(what: What) -> bool {
    matches!(
        what,
        What::Started
            | What::ElectionTimeout
            | What::Interval
            | What::Received(_)
            | What::Requested
            | What::Durable
            | What::Failed
    )
}

/// The position of the event that began a step. `None` if the trace has no such step.
pub(crate) fn event(trace: &[Record], step: u32) -> Option<usize> {
    let (mut from, mut to) = (0, trace.len());
    while from < to {
        let middle = from.midpoint(to);
        let Some(after) = trace[middle..to].iter().position(|record| begins_step(record.what)) else {
            to = middle;
            continue;
        };
        match trace[middle + after].step.cmp(&step) {
            Ordering::Less => from = middle + after + 1,
            Ordering::Equal => return Some(middle + after),
            Ordering::Greater => to = middle,
        }
    }
    None
}

/// The event that began a step, the event that caused it, and so on back to an event without a cause. Each comes with
/// its position in the trace.
pub(crate) fn causes(trace: &[Record], step: u32) -> impl Iterator<Item = (usize, &Record)> {
    // A cause stands before its effect, so the search ends there.
    let places = successors(event(trace, step), |place| event(&trace[..*place], trace[*place].cause));
    places.map(|place| (place, &trace[place]))
}
