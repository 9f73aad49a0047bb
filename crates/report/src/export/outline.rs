//! Selects what a diagram shows: the explanation of a failure or, if there is none, an overview of the run.

use crate::html::Shown;
use crate::text::format::{counted, grouped};
use crate::timeline::actions;
use crate::timeline::describe::words;
use crate::timeline::highlights::{Event, elections, events};
use crate::timeline::messages::Flight;
use crate::timeline::slice::{DEPTH, follow, messages, steps};
use crate::timeline::text::is_everywhere;
use std::collections::BTreeSet;
use whitewater_campaign::why::Line;
use whitewater_check::observe::Role;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::TimelineAct;
use whitewater_scenario::text::nodes_of;
use whitewater_sim::expectations::span;
use whitewater_sim::trace::{Record, What};

/// The most events in an overview.
const EVENTS_MAX: usize = 20;
/// The most messages in an overview.
const MESSAGES_MAX: usize = 100;

/// The content of a diagram.
pub(super) struct Outline {
    pub(super) notes: Vec<Note>,
    pub(super) messages: Vec<Flight>,
    /// The trace positions at which the steps and faults to draw begin.
    pub(super) places: BTreeSet<usize>,
    /// What an overview shows and omits.
    pub(super) caption: Option<String>,
}

/// A numbered line of text.
pub(super) struct Note {
    /// Its position in the trace.
    pub(super) place: usize,
    /// `None` if it is about the whole cluster.
    pub(super) node: Option<NodeId>,
    pub(super) text: String,
    pub(super) broken: bool,
}

impl Outline {
    pub(super) fn of(run: &Shown<'_>) -> Self {
        if run.story.lines.is_empty() {
            return Self::overview(run);
        }
        let note = |Line { at, text, section, broken }: &Line| Note {
            place: run.film.noted(run.film.end_of(at.step, at.node)).saturating_sub(1),
            node: Some(at.node),
            text: match (section.is_empty(), broken) {
                (true, _) => text.clone(),
                (false, true) => format!("{text} (breaks {section})"),
                (false, false) => format!("{text} ({section})"),
            },
            broken: *broken,
        };
        Self::new(run, run.story.lines.iter().map(note).collect(), &steps(run.film, run.verdict, run.story))
    }

    fn new(run: &Shown<'_>, notes: Vec<Note>, steps: &BTreeSet<u32>) -> Self {
        let places = steps.iter().filter_map(|step| run.film.tape().event(*step)).map(|(place, _)| place);
        Self { notes, messages: messages(run.film, steps), places: places.collect(), caption: None }
    }

    fn overview(run: &Shown<'_>) -> Self {
        let records = run.film.tape().records();
        let timeline = run.subject.timeline(run.verdict.seed);
        let all = key_events(records, &timeline);
        let shown = &all[..all.len().min(EVENTS_MAX)];
        let mut steps = steps(run.film, run.verdict, &elections(records, shown));
        let mut faults = Vec::new();
        for event in shown {
            let record = &records[event.place];
            match matches!(record.what, What::Became(_) | What::Committed) {
                true => follow(run.film, &mut steps, record.step, DEPTH),
                false => faults.push(event.place),
            }
        }
        let note = |&Event { place, node, ref text }: &Event| {
            let record = &records[place];
            let targets = actions::found(records, place, &timeline);
            let node = match is_everywhere(record.what) {
                true => nodes_of(targets).next().filter(|_| targets.is_power_of_two()),
                false => Some(node),
            };
            Note { place, node, text: format!("at {}: {text}", span(record.time)), broken: false }
        };
        let mut outline = Self::new(run, shown.iter().map(note).collect(), &steps);
        outline.places.extend(faults);
        outline.caption = Some(caption(run, all.len(), outline.messages.len()));
        outline.messages.truncate(MESSAGES_MAX);
        outline
    }
}

/// Faults, actions, elections, restarts and the first commit of each leader, in order.
fn key_events(records: &[Record], timeline: &[TimelineAct]) -> Vec<Event> {
    let mut events = events(records, timeline);
    let (mut started, mut new_leaders) = (BTreeSet::new(), BTreeSet::new());
    for (place, record) in records.iter().enumerate() {
        let Record { what, node, term, .. } = *record;
        if what == What::Became(Role::Leader) {
            new_leaders.insert((node, term));
        } else if what == What::Committed && new_leaders.remove(&(node, term)) {
            events.push(Event { place, node, text: format!("{node} advances {}", words(record)) });
        } else if what == What::Started && !started.insert(node) && !actions::covers(records, place, timeline)
        {
            events.push(Event { place, node, text: format!("{node} {}", words(record)) });
        }
    }
    events.sort_by_key(|event| event.place);
    events
}

fn caption(run: &Shown<'_>, events: usize, messages: usize) -> String {
    let part = |count: usize, max, noun| match count > max {
        true => format!("the first {max} of {} {noun}s", grouped(count as u64)),
        false => counted(count as u64, noun),
    };
    format!(
        "Overview of {} ({}). Shown: {} (faults, elections, each leader's first commit) and {}. \
         Everything else is omitted. Use the report command to see the whole run.",
        counted(run.verdict.steps, "step"),
        span(run.verdict.time),
        part(events, EVENTS_MAX, "key event"),
        part(messages, MESSAGES_MAX, "related message"),
    )
}
