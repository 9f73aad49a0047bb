//! Shows the events that a scenario or a kit has forced. Without them, the times of a shrunk run look impossible.

use crate::kit_choices::KIT_CHOICES;
use crate::recording::Recording;
use crate::why::explainer::RankedLine;
use crate::why::format::{format_millis, join_list};
use std::collections::BTreeSet;
use whitewater_check::types::At;
use whitewater_sim::FaultEffect;
use whitewater_sim::trace::{Record, RecordKind};

/// From a timeout to a leader's first entries on a follower: pre-vote, vote, their replies, and AppendEntries.
const MAX_MESSAGES_AFTER_TIMEOUT: usize = 5;

/// Lists the forced election timeouts that have led to the steps in `lines`. Returns the trace position of the first.
pub(super) fn forced_timeouts(recording: &Recording, lines: &[RankedLine]) -> Option<(usize, String)> {
    let trace = recording.trace();
    let is_forced = |event: &Record| {
        event.what == RecordKind::ElectionTimeout
            && recording.periods.faults.iter().any(|fault| {
                fault.effect == FaultEffect::Timeout
                    && fault.start == event.time
                    && fault.nodes & event.node.bit() != 0
            })
    };
    let origin = |line: &RankedLine| {
        let first = trace.records().get(line.trace_pos).map(|event| (line.trace_pos, event));
        let events = std::iter::successors(first, |(_, event)| {
            // A node may send its votes and vote requests only once its fsync has finished.
            matches!(event.what, RecordKind::Received(_) | RecordKind::Durable)
                .then(|| trace.step_start(event.cause))?
        });
        events.take(2 * MAX_MESSAGES_AFTER_TIMEOUT).find(|(_, event)| is_forced(event)).map(|(pos, _)| pos)
    };
    let positions = BTreeSet::from_iter(lines.iter().filter_map(origin));
    let timeouts = positions.iter().map(|pos| &trace.records()[*pos]);
    let mut items = Vec::from_iter(
        timeouts.map(|timeout| format!("{} at {}", timeout.node, format_millis(timeout.time))),
    );
    let until = lines.last()?.line.at.time;
    let forced = recording
        .periods
        .faults
        .iter()
        .filter(|fault| fault.effect == FaultEffect::Timeout && fault.start <= until);
    let count: usize = forced.map(|fault| fault.nodes.count_ones() as usize).sum();
    // The others may be earlier or later.
    match count.saturating_sub(items.len()) {
        0 => {}
        1 => items.push("1 other".to_owned()),
        others => items.push(format!("{others} others")),
    }
    let noun = if items.len() == 1 { "timeout" } else { "timeouts" };
    let list = join_list(items);
    let mut text = format!("forced election {noun}: {list}");
    if recording.heartbeat > recording.election_timeout_max {
        text += &format!("; heartbeats are {} apart", format_millis(recording.heartbeat));
    }
    Some((*positions.first()?, text))
}

/// Returns the last choice that a kit has made on the node of the step `blamed`, and its trace position. A kit logs such
/// a choice after its name.
pub(super) fn last_kit_choice(recording: &Recording, blamed: At) -> Option<(usize, String)> {
    let lines =
        recording.log().lines().filter(|line| line.at.node == blamed.node && line.at.step <= blamed.step);
    let choices = lines.filter_map(|line| {
        let (name, effect) = line.text.split_once(": ")?;
        let is_recent = blamed.time.saturating_sub(line.at.time) < recording.election_timeout_min();
        (is_recent && KIT_CHOICES.iter().any(|choice| choice.name == name)).then_some((line.at, effect))
    });
    let (at, effect) = choices.last()?;
    Some((recording.trace().step_start(at.step)?.0, format!("{} {effect}", at.node)))
}
