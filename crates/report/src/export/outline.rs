//! Selects what a diagram shows: the explanation of a failure or, if there is none, an overview of the run.

use crate::html::RunView;
use crate::text::format::{format_number, pluralize};
use crate::timeline::actions;
use crate::timeline::highlights::{
    KeyEvent, KeyEventDescriber, KeyEventKind, elections_as_explanation, key_events_of_trace,
};
use crate::timeline::messages::MessageTrip;
use crate::timeline::slice::{MAX_CAUSE_DEPTH, add_step_with_causes, relevant_messages, relevant_steps};
use crate::timeline::trace::is_cluster_wide;
use std::collections::BTreeSet;
use whitewater_campaign::why::Line;
use whitewater_check::observe::Role;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::TimelineEntry;
use whitewater_scenario::text::{format_duration, nodes_in_mask};
use whitewater_sim::Periods;
use whitewater_sim::trace::{Record, RecordKind};

/// The maximum number of events in an overview.
const MAX_OVERVIEW_EVENTS: usize = 20;
/// The maximum number of messages in an overview.
const MAX_OVERVIEW_MESSAGES: usize = 100;

/// The notes, messages and steps that an SVG or Mermaid diagram of a run shows.
pub(super) struct DiagramContent {
    pub(super) notes: Vec<DiagramNote>,
    pub(super) messages: Vec<MessageTrip>,
    /// For each column of the diagram (one step or fault), the index of its first trace record.
    pub(super) column_start_indexes: BTreeSet<usize>,
    /// For an overview, the caption that says what is shown and what is omitted.
    pub(super) overview_caption: Option<String>,
}

/// A numbered annotation in a diagram, which describes one event of the run.
pub(super) struct DiagramNote {
    /// The trace index of the event that the note describes.
    pub(super) record_index: usize,
    /// The node that the note is about, or `None` for the whole cluster.
    pub(super) node: Option<NodeId>,
    pub(super) text: String,
    pub(super) violates_raft_rule: bool,
}

impl DiagramContent {
    pub(super) fn from_run(run: &RunView<'_>) -> Self {
        if run.explanation.lines.is_empty() {
            return Self::overview(run);
        }
        let line_to_note =
            |Line { at: location, text, section: paper_section, broken: violates_raft_rule }: &Line| {
                DiagramNote {
                    record_index: run
                        .recording
                        .trace_len(run.recording.step_end(location.step, location.node))
                        .saturating_sub(1),
                    node: Some(location.node),
                    text: match (paper_section.is_empty(), violates_raft_rule) {
                        (true, _) => text.clone(),
                        (false, true) => format!("{text} (breaks {paper_section})"),
                        (false, false) => format!("{text} ({paper_section})"),
                    },
                    violates_raft_rule: *violates_raft_rule,
                }
            };
        Self::new(
            run,
            run.explanation.lines.iter().map(line_to_note).collect(),
            &relevant_steps(run.recording, run.verdict, run.explanation),
        )
    }

    fn new(run: &RunView<'_>, notes: Vec<DiagramNote>, steps: &BTreeSet<u32>) -> Self {
        let column_start_indexes = steps
            .iter()
            .filter_map(|step| run.recording.trace().step_start(*step))
            .map(|(record_index, _)| record_index);
        Self {
            notes,
            messages: relevant_messages(run.recording, steps),
            column_start_indexes: column_start_indexes.collect(),
            overview_caption: None,
        }
    }

    fn overview(run: &RunView<'_>) -> Self {
        let records = run.recording.trace().records();
        let timeline = run.subject.timeline(run.verdict.seed);
        let all_events = key_events(records, &timeline, run.recording.periods());
        let shown_events = &all_events[..all_events.len().min(MAX_OVERVIEW_EVENTS)];
        let mut steps =
            relevant_steps(run.recording, run.verdict, &elections_as_explanation(records, shown_events));
        let mut fault_indexes = Vec::new();
        for event in shown_events {
            let record = &records[event.record_index];
            match matches!(record.what, RecordKind::Became(_) | RecordKind::Committed) {
                true => add_step_with_causes(run.recording, &mut steps, record.step, MAX_CAUSE_DEPTH),
                false => fault_indexes.push(event.record_index),
            }
        }
        let mut describer =
            KeyEventDescriber::new(records, &timeline, &run.recording.periods().actions.timeline);
        let event_to_note = |event: &KeyEvent| {
            let record_index = event.record_index;
            let record = &records[record_index];
            let target_mask = actions::target_node_mask(records, record_index, &timeline);
            let node = match is_cluster_wide(record.what) {
                true => nodes_in_mask(target_mask).next().filter(|_| target_mask.is_power_of_two()),
                false => Some(event.first_node()),
            };
            DiagramNote {
                record_index,
                node,
                text: format!("at {}: {}", format_duration(record.time), describer.describe(event)),
                violates_raft_rule: false,
            }
        };
        let mut outline = Self::new(run, shown_events.iter().map(event_to_note).collect(), &steps);
        outline.column_start_indexes.extend(fault_indexes);
        outline.overview_caption = Some(overview_caption(run, all_events.len(), outline.messages.len()));
        outline.messages.truncate(MAX_OVERVIEW_MESSAGES);
        outline
    }
}

/// Returns the faults, scenario actions, elections, restarts and each leader's first commit, in trace
/// order.
fn key_events(records: &[Record], timeline: &[TimelineEntry], periods: &Periods) -> Vec<KeyEvent> {
    let mut events = key_events_of_trace(records, periods);
    let (mut started_nodes, mut new_leaders) = (BTreeSet::new(), BTreeSet::new());
    for (record_index, record) in records.iter().enumerate() {
        let Record { what: kind, node, term, .. } = *record;
        if kind == RecordKind::Became(Role::Leader) {
            new_leaders.insert((node, term));
        } else if kind == RecordKind::Committed && new_leaders.remove(&(node, term)) {
            events.push(KeyEvent::new(records, record_index, KeyEventKind::FirstCommit));
        } else if kind == RecordKind::Started
            && !started_nodes.insert(node)
            && !actions::is_effect_of_action(records, record_index, timeline)
        {
            events.push(KeyEvent::new(records, record_index, KeyEventKind::Restart));
        }
    }
    events.sort_by_key(|event| event.record_index);
    events
}

fn overview_caption(run: &RunView<'_>, event_count: usize, message_count: usize) -> String {
    let describe_count = |count: usize, max, noun| match count > max {
        true => format!("the first {max} of {} {noun}s", format_number(count as u64)),
        false => pluralize(count as u64, noun),
    };
    format!(
        "Overview of {} ({}). Shown: {} (faults, elections, each leader's first commit) and {}. \
         Everything else is omitted. Use the report command to see the whole run.",
        pluralize(run.verdict.steps, "step"),
        format_duration(run.verdict.time),
        describe_count(event_count, MAX_OVERVIEW_EVENTS, "key event"),
        describe_count(message_count, MAX_OVERVIEW_MESSAGES, "related message"),
    )
}
