//! Finds steps in a trace: the event that began a step, and the chain of events that caused it.
//!
//! Steps are numbered in the order in which they begin, so their start events are sorted within the
//! trace. A binary search finds them without an index.

use std::cmp::Ordering;
use std::iter::successors;
use whitewater_sim::trace::{Record, RecordKind};

/// Returns true if a step begins with this event.
#[must_use]
pub fn begins_step(kind: RecordKind) -> bool {
    matches!(
        kind,
        RecordKind::Started
            | RecordKind::ElectionTimeout
            | RecordKind::Interval
            | RecordKind::Received(_)
            | RecordKind::Requested
            | RecordKind::Durable
            | RecordKind::Failed
    )
}

/// The position of the event that began a step. `None` if the trace has no such step.
pub(crate) fn step_start(trace: &[Record], step: u32) -> Option<usize> {
    let (mut low, mut high) = (0, trace.len());
    while low < high {
        let middle = low.midpoint(high);
        let Some(offset) = trace[middle..high].iter().position(|record| begins_step(record.what)) else {
            high = middle;
            continue;
        };
        match trace[middle + offset].step.cmp(&step) {
            Ordering::Less => low = middle + offset + 1,
            Ordering::Equal => return Some(middle + offset),
            Ordering::Greater => high = middle,
        }
    }
    None
}

/// The event that began a step, the event that caused it, and so on back to an event without a cause. Each comes with
/// its position in the trace.
pub(crate) fn causes(trace: &[Record], step: u32) -> impl Iterator<Item = (usize, &Record)> {
    // A cause precedes its effect, so only the earlier part of the trace is searched.
    let positions = successors(step_start(trace, step), |pos| step_start(&trace[..*pos], trace[*pos].cause));
    positions.map(|pos| (pos, &trace[pos]))
}
