//! Looks up steps in the trace of a run: the event that began a step, and the chain of events that
//! caused the step. A step is one node's handling of one input event.
//!
//! Steps are numbered in the order in which they begin, so their start events are sorted within the
//! trace. A binary search finds them without an index.

use std::cmp::Ordering;
use std::iter::successors;
use whitewater_sim::trace::{Record, RecordKind};

/// Returns true for the kinds of trace record that begin a step (one node's handling of one input
/// event, such as a message or a timeout).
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

/// Returns the trace position of the event that began `step`, or `None` if the trace has no such
/// step.
pub(crate) fn step_start_pos(trace: &[Record], step: u32) -> Option<usize> {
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

/// Iterates backwards over the causal chain of `step`: the event that began the step, then the
/// event that began the causing step, and so on until an event has no cause. Yields each event with
/// its trace position.
pub(crate) fn causal_chain(trace: &[Record], step: u32) -> impl Iterator<Item = (usize, &Record)> {
    // A cause precedes its effect, so only the earlier part of the trace is searched.
    let chain_positions =
        successors(step_start_pos(trace, step), |pos| step_start_pos(&trace[..*pos], trace[*pos].cause));
    chain_positions.map(|pos| (pos, &trace[pos]))
}
