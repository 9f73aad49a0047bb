//! Writes a run in the Chrome trace format, for Perfetto and chrome://tracing.
//!
//! | in the viewer | in the run |
//! |---|---|
//! | process | node |
//! | slice in thread `role` | a period in one role and one term |
//! | slice in thread `steps` | a step, from its event to its last effect |
//! | flow | a message that arrived, from the step that sent it to the step that it began |
//! | counter | the commit index |
//!
//! Times are virtual, in microseconds.
//!
//! A step takes no virtual time unless it waits for its disk, but a flow needs a slice at both ends. So each slice
//! takes at least a nanosecond, and slices at the same time follow one another.
//!
//! Perfetto shows the busiest process first, and the thread with the number of its process before other threads. To get
//! the same order everywhere, each process and thread has a sort index, and no thread shares its number with a process
//! or another thread.

use crate::html::Shown;
use crate::timeline::describe::words;
use crate::timeline::messages::{Fate, flights};
use crate::timeline::text::text_at;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use whitewater_campaign::film::Film;
use whitewater_campaign::film::reel::Frame;
use whitewater_campaign::film::tape::{arrived, begins_step, left};
use whitewater_check::observe::Role;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_sim::trace::{Record, What};

/// The number of the thread for roles in each process.
const ROLES: u32 = 1;
/// The number of the thread for steps in each process.
const STEPS: u32 = 2;
/// The distance between the thread numbers of two processes. It is greater than the number of nodes, because processes
/// are numbered like nodes.
const THREADS: u32 = 1000;

/// The whole document, in pieces.
pub fn pieces(run: &Shown<'_>) -> impl Iterator<Item = String> {
    let about = json!({ "scenario": run.subject.name, "seed": run.verdict.seed.to_string(), "system": run.verdict.system });
    let head = format!("{{\"displayTimeUnit\":\"ms\",\"otherData\":{about},\"traceEvents\":[\n");
    let events = events(run);
    let last = events.len().saturating_sub(1);
    let line = move |(place, event): (usize, String)| event + if place < last { ",\n" } else { "\n" };
    [head].into_iter().chain(events.into_iter().enumerate().map(line)).chain(["]}\n".to_owned()])
}

fn events(run: &Shown<'_>) -> Vec<String> {
    let film = run.film;
    let nodes: Vec<NodeId> = (0..film.nodes()).map(NodeId).collect();
    let mut events: Vec<String> = nodes.iter().flat_map(|node| names(*node)).collect();
    nodes.iter().for_each(|node| roles(film, *node, &mut events));
    let spans = spans(film.tape().records());
    steps(film, &spans, &mut events);
    messages(film, &spans, &mut events);
    instants(run, &mut events);
    events
}

/// Formats a time. Perfetto converts it to a binary fraction, multiplies it and rounds down, which makes one time in a
/// hundred a nanosecond too short. A slice would then begin before the previous one ends, and Perfetto would drop it. A
/// fourth decimal prevents this.
fn micros(time: Nanos) -> String {
    match time % 1000 {
        0 => format!("{}.000", time / 1000),
        nanos => format!("{}.{nanos:03}2", time / 1000),
    }
}

/// An event of a node and a thread at a time. `rest` has its other fields.
fn event(phase: char, node: NodeId, thread: u32, time: Nanos, name: &str, rest: &str) -> String {
    let (name, ts) = (Value::from(name), micros(time));
    let pid = u32::from(node.0) + 1;
    let tid = pid * THREADS + thread;
    format!(r#"{{"ph":"{phase}","pid":{pid},"tid":{tid},"ts":{ts},"name":{name}{rest}}}"#)
}

/// The names of a node and its threads, and their order.
fn names(node: NodeId) -> Vec<String> {
    let mut events = Vec::new();
    for (what, thread, name, place) in [
        ("process", ROLES, node.to_string(), u32::from(node.0) + 1),
        ("thread", ROLES, "role".to_owned(), ROLES),
        ("thread", STEPS, "steps".to_owned(), STEPS),
    ] {
        let args = [("name", json!({ "name": name })), ("sort_index", json!({ "sort_index": place }))];
        events.extend(args.map(|(about, args)| {
            event('M', node, thread, 0, &format!("{what}_{about}"), &format!(r#","args":{args}"#))
        }));
    }
    events
}

/// The periods of a node in each role and term, and its commit index.
fn roles(film: &Film, node: NodeId, events: &mut Vec<String>) {
    let frames = &film.reel(node).frames;
    let time = |moment: usize| film.moments()[moment].time;
    let end = film.moments().last().map_or(0, |last| last.time);
    let part = |frame: &Frame| (frame.up, frame.role, frame.term);
    let mut from = 0;
    for row in 0..frames.len() {
        let (moment, frame) = &frames[row];
        if row == 0 || frames[row - 1].1.commit_index != frame.commit_index {
            let args = format!(r#","args":{{"index":{}}}"#, frame.commit_index);
            events.push(event('C', node, ROLES, time(*moment), "commit", &args));
        }
        let until = frames.get(row + 1);
        if until.is_none_or(|(_, next)| part(next) != part(frame)) {
            let (began, over) = (time(frames[from].0), until.map_or(end, |(moment, _)| time(*moment)));
            let rest = format!(r#","dur":{},"args":{{"term":{}}}"#, micros(over - began), frame.term);
            if over > began || until.is_none() {
                events.push(event('X', node, ROLES, began, &role(frame), &rest));
            }
            from = row + 1;
        }
    }
}

fn role(frame: &Frame) -> String {
    match (frame.up, frame.role) {
        (false, _) => "down".to_owned(),
        (true, Role::Follower) => format!("follower, term {}", frame.term),
        (true, Role::Candidate) => format!("candidate, term {}", frame.term),
        (true, Role::Leader) => format!("leader, term {}", frame.term),
    }
}

/// A step: the position of its event in the trace, its begin and its end.
struct Span {
    begin: usize,
    from: Nanos,
    to: Nanos,
}

/// The steps of all nodes, by number. Steps of one node never overlap.
fn spans(records: &[Record]) -> BTreeMap<u32, Span> {
    let mut spans: BTreeMap<u32, Span> = BTreeMap::new();
    let mut latest: BTreeMap<NodeId, u32> = BTreeMap::new();
    for (place, record) in records.iter().enumerate() {
        let Record { step, node, time, what, .. } = *record;
        if begins_step(what) && !spans.contains_key(&step) {
            let before =
                latest.insert(node, step).and_then(|step| spans.get(&step)).map_or(0, |span| span.to);
            let from = time.max(before);
            spans.insert(step, Span { begin: place, from, to: from + 1 });
        } else if is_effect(what)
            && latest.get(&node) == Some(&step)
            && let Some(span) = spans.get_mut(&step)
        {
            span.to = span.to.max(time + 1);
        }
    }
    spans
}

/// Returns true for an effect of a step. Faults that hit the node from outside are not effects.
fn is_effect(what: What) -> bool {
    let plain = matches!(
        what,
        What::Wrote
            | What::WroteSnapshot
            | What::Syncing
            | What::Synced
            | What::Applied
            | What::Restored
            | What::Replied
            | What::Refused
    );
    plain || left(what).is_some() || matches!(what, What::Became(_) | What::Committed | What::Truncated)
}

fn steps(film: &Film, spans: &BTreeMap<u32, Span>, events: &mut Vec<String>) {
    for (step, Span { begin, from, to }) in spans {
        let record = &film.tape().records()[*begin];
        let args = json!({ "step": step, "cause": record.cause, "term": record.term });
        let rest = format!(r#","dur":{},"args":{args}"#, micros(to - from));
        events.push(event('X', record.node, STEPS, *from, &words(record), &rest));
    }
}

/// Each message that arrived, as a flow between two steps.
fn messages(film: &Film, spans: &BTreeMap<u32, Span>, events: &mut Vec<String>) {
    let records = film.tape().records();
    let arrivals = flights(film.tape()).into_iter().filter(|flight| flight.fate == Fate::Arrived);
    for (id, flight) in arrivals.enumerate() {
        let (sent, end) = (&records[flight.sent], &records[flight.end]);
        let (Some(source), Some(target)) = (spans.get(&sent.step), spans.get(&end.step)) else { continue };
        let name = arrived(end.what).map_or("message", |kind| kind.name());
        let leaves = sent.time.clamp(source.from, source.to - 1);
        let rest = format!(r#","cat":"message","id":{id}"#);
        events.push(event('s', sent.node, STEPS, leaves, name, &rest));
        events.push(event('f', end.node, STEPS, target.from, name, &format!(r#"{rest},"bp":"e""#)));
    }
}

/// Faults and acts: on a node (`p`, for process) or on the whole cluster (`g`, for global).
fn instants(run: &Shown<'_>, events: &mut Vec<String>) {
    let records = run.film.tape().records();
    let timeline = run.subject.timeline(run.verdict.seed);
    for (place, record) in records.iter().enumerate() {
        let Some(scope) = scope(record.what) else { continue };
        let words = text_at(records, place, &timeline);
        events.push(event('i', record.node, ROLES, record.time, &words, &format!(r#","s":"{scope}""#)));
    }
}

/// The scope of a fault or an act: `p` or `g`. `None` for records that belong to a step or a message.
fn scope(what: What) -> Option<char> {
    let node = matches!(what, What::Crashed | What::Paused | What::Resumed | What::Torn | What::Halted);
    let node = node || matches!(what, What::DidNotStart | What::Disk(_));
    let cluster = matches!(what, What::Act | What::Partitioned(_) | What::Healed | What::Settling);
    if node { Some('p') } else { cluster.then_some('g') }
}
