//! Selects the part of a run that a picture of a violation shows: steps, and the messages between them.
//!
//! The steps are those of the explanation and of the facts, the votes that belong to them, up to two causes of each,
//! and the steps that overwrote entries afterwards.

use crate::timeline::messages::{Delivery, MessageTrip, message_trips};
use std::collections::BTreeSet;
use whitewater_campaign::recording::Recording;
use whitewater_campaign::why::{Explanation, Line};
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::NodeId;
use whitewater_sim::trace::{Record, RecordKind};
use whitewater_sim::verdict::Verdict;

#[doc(hidden)]
pub use crate::compat::slice::*;

/// The number of causes to follow for each step.
pub(crate) const CAUSE_DEPTH: usize = 2;

/// Returns the steps to draw. Empty if the run has no violation.
#[must_use]
pub fn relevant_steps(recording: &Recording, verdict: &Verdict, explanation: &Explanation) -> BTreeSet<u32> {
    let mut steps = BTreeSet::new();
    let explained = explanation.lines.iter().map(|line| line.at.step);
    let violation = verdict.violations().next();
    let facts = violation
        .into_iter()
        .flat_map(|violation| violation.facts.iter().map(|fact| fact.at.step).chain([violation.at.step]));
    explained.chain(facts).for_each(|step| add_with_causes(recording, &mut steps, step, CAUSE_DEPTH));
    let leaders = elected_leaders(recording, explanation);
    for record in recording.trace().records() {
        let is_granted_vote =
            record.what == RecordKind::Received(Kind::RequestVoteReply) && record.granted() == Some(true);
        if is_granted_vote && leaders.contains(&(record.node, record.term)) {
            add_with_causes(recording, &mut steps, record.step, CAUSE_DEPTH);
        }
    }
    let overwritten = overwritten(recording, verdict);
    overwritten.iter().for_each(|(index, _)| {
        add_with_causes(recording, &mut steps, recording.trace().records()[*index].step, 1)
    });
    steps
}

/// The messages to show: those between two of the steps, and those from one of the steps that did not arrive.
#[must_use]
pub fn relevant_messages(recording: &Recording, steps: &BTreeSet<u32>) -> Vec<MessageTrip> {
    let records = recording.trace().records();
    let is_selected = |index: usize| steps.contains(&records[index].step);
    let mut messages = message_trips(recording.trace());
    messages.retain(|flight| {
        let is_end_selected = flight.fate != Delivery::Arrived || is_selected(flight.end);
        is_selected(flight.sent) && is_end_selected && flight.fate != Delivery::Flying
    });
    messages
}

/// The entries that were replaced in logs after the violation that ended the run. Each item has a position in the trace
/// and a description.
#[must_use]
pub fn overwritten(recording: &Recording, verdict: &Verdict) -> Vec<(usize, String)> {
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

/// Describes how a log was overwritten: the first entry that was removed, and the one that replaced it.
fn describe_overwrite(recording: &Recording, record: &Record) -> String {
    let index = record.event().log_index() + 1;
    let moment = recording.step_end(record.step, record.node);
    let old = recording.entry(record.node, index, moment.saturating_sub(1));
    let old_term = old.map_or(String::new(), |old| format!(" (term {})", old.term));
    match recording.entry(record.node, index, moment) {
        Some(new) => {
            format!("{} overwrites entry {index}{old_term} with an entry from term {}", record.node, new.term)
        }
        None => format!("{} removes entry {index}{old_term}", record.node),
    }
}

/// Adds a step and up to `depth` causes.
pub(crate) fn add_with_causes(recording: &Recording, steps: &mut BTreeSet<u32>, step: u32, depth: usize) {
    let events = recording.trace().causes(step).take(depth + 1);
    steps.extend(events.map(|(_, event)| event.step));
}

/// The nodes that became leader in a step of the explanation, with their terms.
fn elected_leaders(recording: &Recording, explanation: &Explanation) -> BTreeSet<(NodeId, u32)> {
    let is_explained_election = |record: &&Record| {
        let is_same_step = |line: &Line| line.at.step == record.step && line.at.node == record.node;
        record.what == RecordKind::Became(Role::Leader) && explanation.lines.iter().any(is_same_step)
    };
    recording
        .trace()
        .records()
        .iter()
        .filter(is_explained_election)
        .map(|record| (record.node, record.term))
        .collect()
}
