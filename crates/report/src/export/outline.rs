//! Selects what a diagram shows: the explanation of a failure or, if there is none, an overview of the run.

use crate::html::RunView;
use crate::text::format::{format_number, pluralize};
use crate::timeline::actions;
use crate::timeline::describe::describe_event;
use crate::timeline::highlights::{KeyEvent, elections_as_explanation, highlights};
use crate::timeline::messages::MessageTrip;
use crate::timeline::slice::{CAUSE_DEPTH, add_with_causes, relevant_messages, relevant_steps};
use crate::timeline::trace::is_cluster_wide;
use std::collections::BTreeSet;
use whitewater_campaign::why::Line;
use whitewater_check::observe::Role;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::TimelineEntry;
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::expectations::format_duration;
use whitewater_sim::trace::{Record, RecordKind};

/// The maximum number of events in an overview.
const EVENTS_MAX: usize = 20;
/// The maximum number of messages in an overview.
const MESSAGES_MAX: usize = 100;

/// The content of a diagram.
pub(super) struct Outline {
    pub(super) notes: Vec<Note>,
    pub(super) messages: Vec<MessageTrip>,
    /// The trace indexes at which the drawn steps and faults begin.
    pub(super) trace_indexes: BTreeSet<usize>,
    /// For an overview, the caption that says what is shown and what is omitted.
    pub(super) caption: Option<String>,
}

/// A numbered line of text.
pub(super) struct Note {
    /// The trace index of the event that the note describes.
    pub(super) index: usize,
    /// `None` if it is about the whole cluster.
    pub(super) node: Option<NodeId>,
    pub(super) text: String,
    pub(super) breaks_rule: bool,
}

impl Outline {
    pub(super) fn from_run(run: &RunView<'_>) -> Self {
        if run.story.lines.is_empty() {
            return Self::overview(run);
        }
        let note = |Line { at, text, section, broken: breaks_rule }: &Line| Note {
            index: run.film.trace_len(run.film.step_end(at.step, at.node)).saturating_sub(1),
            node: Some(at.node),
            text: match (section.is_empty(), breaks_rule) {
                (true, _) => text.clone(),
                (false, true) => format!("{text} (breaks {section})"),
                (false, false) => format!("{text} ({section})"),
            },
            breaks_rule: *breaks_rule,
        };
        Self::new(
            run,
            run.story.lines.iter().map(note).collect(),
            &relevant_steps(run.film, run.verdict, run.story),
        )
    }

    fn new(run: &RunView<'_>, notes: Vec<Note>, steps: &BTreeSet<u32>) -> Self {
        let trace_indexes =
            steps.iter().filter_map(|step| run.film.trace().step_start(*step)).map(|(index, _)| index);
        Self {
            notes,
            messages: relevant_messages(run.film, steps),
            trace_indexes: trace_indexes.collect(),
            caption: None,
        }
    }

    fn overview(run: &RunView<'_>) -> Self {
        let records = run.film.trace().records();
        let timeline = run.subject.timeline(run.verdict.seed);
        let all_events = key_events(records, &timeline);
        let shown = &all_events[..all_events.len().min(EVENTS_MAX)];
        let mut steps = relevant_steps(run.film, run.verdict, &elections_as_explanation(records, shown));
        let mut faults = Vec::new();
        for event in shown {
            let record = &records[event.index];
            match matches!(record.what, RecordKind::Became(_) | RecordKind::Committed) {
                true => add_with_causes(run.film, &mut steps, record.step, CAUSE_DEPTH),
                false => faults.push(event.index),
            }
        }
        let note = |&KeyEvent { index, node, ref text }: &KeyEvent| {
            let record = &records[index];
            let targets = actions::target_nodes(records, index, &timeline);
            let node = match is_cluster_wide(record.what) {
                true => nodes_in_mask(targets).next().filter(|_| targets.is_power_of_two()),
                false => Some(node),
            };
            Note {
                index,
                node,
                text: format!("at {}: {text}", format_duration(record.time)),
                breaks_rule: false,
            }
        };
        let mut outline = Self::new(run, shown.iter().map(note).collect(), &steps);
        outline.trace_indexes.extend(faults);
        outline.caption = Some(caption(run, all_events.len(), outline.messages.len()));
        outline.messages.truncate(MESSAGES_MAX);
        outline
    }
}

/// Faults, actions, elections, restarts and the first commit of each leader, in order.
fn key_events(records: &[Record], timeline: &[TimelineEntry]) -> Vec<KeyEvent> {
    let mut events = highlights(records, timeline);
    let (mut started, mut new_leaders) = (BTreeSet::new(), BTreeSet::new());
    for (index, record) in records.iter().enumerate() {
        let Record { what: kind, node, term, .. } = *record;
        if kind == RecordKind::Became(Role::Leader) {
            new_leaders.insert((node, term));
        } else if kind == RecordKind::Committed && new_leaders.remove(&(node, term)) {
            events.push(KeyEvent {
                index,
                node,
                text: format!("{node} advances {}", describe_event(record)),
            });
        } else if kind == RecordKind::Started
            && !started.insert(node)
            && !actions::is_covered_by_action(records, index, timeline)
        {
            events.push(KeyEvent { index, node, text: format!("{node} {}", describe_event(record)) });
        }
    }
    events.sort_by_key(|event| event.index);
    events
}

fn caption(run: &RunView<'_>, events: usize, messages: usize) -> String {
    let count_label = |count: usize, max, noun| match count > max {
        true => format!("the first {max} of {} {noun}s", format_number(count as u64)),
        false => pluralize(count as u64, noun),
    };
    format!(
        "Overview of {} ({}). Shown: {} (faults, elections, each leader's first commit) and {}. \
         Everything else is omitted. Use the report command to see the whole run.",
        pluralize(run.verdict.steps, "step"),
        format_duration(run.verdict.time),
        count_label(events, EVENTS_MAX, "key event"),
        count_label(messages, MESSAGES_MAX, "related message"),
    )
}
