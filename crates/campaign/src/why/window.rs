//! Keeps an explanation true if its recording has only a part of the run, and says what lies outside that part.

use crate::recording::Recording;
use crate::text::pluralize;
use crate::why::Line;
use whitewater_check::types::{At, NodeId};
use whitewater_scenario::text::format_duration;
use whitewater_sim::trace::RecordKind;
use whitewater_sim::verdict::{Outcome, Verdict};

/// The share of a window, at most, that only provides the causes of later steps.
const MARGIN_DIVISOR: usize = 10;

/// Returns true if the recording begins with the run.
pub(super) fn has_start(recording: &Recording) -> bool {
    recording.omitted.as_ref().is_none_or(|omitted| omitted.times.start == 0)
}

/// Returns true if the causes of the record at `pos` may lie before the window. Such a step would seem to have none, and
/// whatever was already so when the window opened would seem to happen there.
pub(super) fn is_at_edge(recording: &Recording, pos: usize) -> bool {
    let records = recording.trace().records();
    let (Some(omitted), Some(record)) = (&recording.omitted, records.get(pos)) else { return false };
    !has_start(recording)
        && !matches!(record.what, RecordKind::Partitioned(_))
        && pos < records.len() / MARGIN_DIVISOR
        && record.time <= omitted.times.start + recording.election_timeout_max
}

/// Adds a line that says what the recording of a failed run leaves out, if anything.
pub(super) fn add_notice(lines: &mut Vec<Line>, recording: &Recording, verdict: &Verdict) {
    let has_failure = verdict.outcome() != Outcome::Held || verdict.failures().next().is_some();
    let Some(omitted) = recording.omitted.as_ref().filter(|_| has_failure) else { return };
    let text = format!(
        "only the time from here to {} is recorded; the rest of the run has {} and {}",
        format_duration(omitted.times.end - 1),
        pluralize(omitted.faults as u64, "fault"),
        pluralize(omitted.elections as u64, "election"),
    );
    let step = recording.frames().iter().find_map(|frame| frame.ended).map_or(0, |(step, _)| step);
    let at = At { time: omitted.times.start, step, node: NodeId(0) };
    // A partition that was already in effect comes first.
    let position = lines.partition_point(|line| line.at.time < at.time);
    lines.insert(position, Line { at, text, section: "".into(), broken: false });
}
