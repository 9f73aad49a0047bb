//! Selects the steps and messages of a run that a diagram of a violation shows.
//!
//! The diagram shows the steps that the explanation or the violation mentions, the votes that elected
//! the leaders in the explanation, and up to two causal predecessors of each such step. It also shows
//! the steps that overwrote log entries after the violation.

use crate::timeline::messages::{Delivery, MessageTrip, message_trips};
use std::collections::BTreeSet;
use whitewater_campaign::recording::Recording;
use whitewater_campaign::why::Explanation;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::NodeId;
use whitewater_sim::trace::{Record, RecordKind};
use whitewater_sim::verdict::Verdict;

/// How many steps back the diagram follows the chain of causes from each step that it shows.
pub(crate) const MAX_CAUSE_DEPTH: usize = 2;

/// Returns the numbers of the steps that a diagram of the violation shows. Empty if the run has no
/// violation.
#[must_use]
pub fn relevant_steps(recording: &Recording, verdict: &Verdict, explanation: &Explanation) -> BTreeSet<u32> {
    let mut steps = BTreeSet::new();
    let explanation_steps = explanation.lines.iter().map(|line| line.at.step);
    let violation = verdict.violations().next();
    let violation_steps = violation
        .into_iter()
        .flat_map(|violation| violation.facts.iter().map(|detail| detail.at.step).chain([violation.at.step]));
    explanation_steps
        .chain(violation_steps)
        .for_each(|step| add_step_with_causes(recording, &mut steps, step, MAX_CAUSE_DEPTH));
    let leaders = elected_leaders(recording, explanation);
    for record in recording.trace().records() {
        let is_granted_vote =
            record.what == RecordKind::Received(Kind::RequestVoteReply) && record.granted() == Some(true);
        if is_granted_vote && leaders.contains(&(record.node, record.term)) {
            add_step_with_causes(recording, &mut steps, record.step, MAX_CAUSE_DEPTH);
        }
    }
    let overwrites = log_overwrites(recording, verdict);
    overwrites.iter().for_each(|(index, _)| {
        add_step_with_causes(recording, &mut steps, recording.trace().records()[*index].step, 1)
    });
    steps
}

/// Returns the messages that a diagram shows: those sent in one of `steps` that were either received
/// in one of `steps` or lost.
#[must_use]
pub fn relevant_messages(recording: &Recording, steps: &BTreeSet<u32>) -> Vec<MessageTrip> {
    let records = recording.trace().records();
    let is_in_drawn_step = |index: usize| steps.contains(&records[index].step);
    let mut messages = message_trips(recording.trace());
    messages.retain(|trip| {
        let is_lost_or_receipt_drawn = trip.fate != Delivery::Arrived || is_in_drawn_step(trip.end);
        is_in_drawn_step(trip.sent) && is_lost_or_receipt_drawn && trip.fate != Delivery::Flying
    });
    messages
}

/// Returns the log truncations that happened after the run's safety violation, as pairs of trace
/// index and description.
#[must_use]
pub fn log_overwrites(recording: &Recording, verdict: &Verdict) -> Vec<(usize, String)> {
    let Some(violation) = &verdict.violation else { return Vec::new() };
    let is_later_truncation = |(_, record): &(usize, &Record)| {
        record.what == RecordKind::Truncated && record.step > violation.at.step
    };
    recording
        .trace()
        .records()
        .iter()
        .enumerate()
        .filter(is_later_truncation)
        .map(|(index, record)| (index, describe_overwrite(recording, record)))
        .collect()
}

/// Describes a log truncation: the first entry that was removed, and the entry that replaced it, if any.
fn describe_overwrite(recording: &Recording, record: &Record) -> String {
    let log_index = record.event().log_index() + 1;
    let step_end = recording.step_end(record.step, record.node);
    let old_entry = recording.entry(record.node, log_index, step_end.saturating_sub(1));
    let old_term = old_entry.map_or(String::new(), |entry| format!(" (term {})", entry.term));
    match recording.entry(record.node, log_index, step_end) {
        Some(new_entry) => {
            format!(
                "{} overwrites entry {log_index}{old_term} with an entry from term {}",
                record.node, new_entry.term
            )
        }
        None => format!("{} removes entry {log_index}{old_term}", record.node),
    }
}

/// Adds `step` to `steps`, along with up to `depth` earlier steps from the chain that caused it.
pub(crate) fn add_step_with_causes(
    recording: &Recording,
    steps: &mut BTreeSet<u32>,
    step: u32,
    depth: usize,
) {
    let causal_chain = recording.trace().causes(step).take(depth + 1);
    steps.extend(causal_chain.map(|(_, event)| event.step));
}

/// Returns the node and term of each leader election that the explanation mentions.
fn elected_leaders(recording: &Recording, explanation: &Explanation) -> BTreeSet<(NodeId, u32)> {
    let mentioned_steps: BTreeSet<_> =
        explanation.lines.iter().map(|line| (line.at.step, line.at.node)).collect();
    let is_mentioned_election = |record: &&Record| {
        record.what == RecordKind::Became(Role::Leader)
            && mentioned_steps.contains(&(record.step, record.node))
    };
    recording
        .trace()
        .records()
        .iter()
        .filter(is_mentioned_election)
        .map(|record| (record.node, record.term))
        .collect()
}
