//! Writes a run in the Chrome trace format, for Perfetto and chrome://tracing.
//!
//! | in the viewer | in the run |
//! |---|---|
//! | process | node |
//! | slice in thread `role_label` | a period in one role and one term |
//! | slice in thread `add_step_events` | a step, from its event to its last effect |
//! | flow | a delivered message, from the step that sent it to the step that handled it |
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

use crate::html::RunView;
use crate::timeline::describe::describe_event;
use crate::timeline::messages::{Delivery, message_trips};
use crate::timeline::trace::describe_at;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use whitewater_campaign::recording::Recording;
use whitewater_campaign::recording::indexed_trace::{begins_step, received_kind, sent_kind};
use whitewater_campaign::recording::node_history::NodeState;
use whitewater_check::observe::Role;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_sim::trace::{Record, RecordKind};

#[doc(hidden)]
pub use crate::compat::export_chrome::*;

/// The thread ID offset of a node's role track.
const ROLE_THREAD: u32 = 1;
/// The thread ID offset of a node's step track.
const STEP_THREAD: u32 = 2;
/// The distance between the thread IDs of two processes. It exceeds the number of nodes, so that no
/// thread ID equals a process ID.
const TID_STRIDE: u32 = 1000;

/// Returns the trace document in chunks, to be written in order.
pub fn chunks(run: &RunView<'_>) -> impl Iterator<Item = String> {
    let metadata = json!({ "scenario": run.subject.name, "seed": run.verdict.seed.to_string(), "system": run.verdict.system });
    let header = format!("{{\"displayTimeUnit\":\"ms\",\"otherData\":{metadata},\"traceEvents\":[\n");
    let events = events(run);
    let last = events.len().saturating_sub(1);
    let line = move |(index, event): (usize, String)| event + if index < last { ",\n" } else { "\n" };
    [header].into_iter().chain(events.into_iter().enumerate().map(line)).chain(["]}\n".to_owned()])
}

fn events(run: &RunView<'_>) -> Vec<String> {
    let recording = run.film;
    let nodes: Vec<NodeId> = (0..recording.nodes()).map(NodeId).collect();
    let mut events: Vec<String> = nodes.iter().flat_map(|node| metadata_events(*node)).collect();
    nodes.iter().for_each(|node| add_role_events(recording, *node, &mut events));
    let spans = spans(recording.trace().records());
    add_step_events(recording, &spans, &mut events);
    add_message_flows(recording, &spans, &mut events);
    add_instant_events(run, &mut events);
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

/// Formats one trace event. `extra` holds its remaining JSON fields.
fn event(phase: char, node: NodeId, thread: u32, time: Nanos, name: &str, extra: &str) -> String {
    let (name, ts) = (Value::from(name), micros(time));
    let pid = u32::from(node.0) + 1;
    let tid = pid * TID_STRIDE + thread;
    format!(r#"{{"ph":"{phase}","pid":{pid},"tid":{tid},"ts":{ts},"name":{name}{extra}}}"#)
}

/// Returns the metadata events that set the names and sort order of a node and its threads.
fn metadata_events(node: NodeId) -> Vec<String> {
    let mut events = Vec::new();
    for (target, thread, name, sort_index) in [
        ("process", ROLE_THREAD, node.to_string(), u32::from(node.0) + 1),
        ("thread", ROLE_THREAD, "role".to_owned(), ROLE_THREAD),
        ("thread", STEP_THREAD, "steps".to_owned(), STEP_THREAD),
    ] {
        let args = [("name", json!({ "name": name })), ("sort_index", json!({ "sort_index": sort_index }))];
        events.extend(args.map(|(key, args)| {
            event('M', node, thread, 0, &format!("{target}_{key}"), &format!(r#","args":{args}"#))
        }));
    }
    events
}

/// Adds a slice for each period in one role and term, and a counter for the commit index.
fn add_role_events(recording: &Recording, node: NodeId, events: &mut Vec<String>) {
    let frames = &recording.history(node).frames;
    let time = |moment: usize| recording.moments()[moment].time;
    let end = recording.moments().last().map_or(0, |last| last.time);
    let role_key = |frame: &NodeState| (frame.up, frame.role, frame.term);
    let mut first_row = 0;
    for row in 0..frames.len() {
        let (moment, frame) = &frames[row];
        if row == 0 || frames[row - 1].1.commit_index != frame.commit_index {
            let args = format!(r#","args":{{"index":{}}}"#, frame.commit_index);
            events.push(event('C', node, ROLE_THREAD, time(*moment), "commit", &args));
        }
        let next_frame = frames.get(row + 1);
        if next_frame.is_none_or(|(_, next)| role_key(next) != role_key(frame)) {
            let (start, stop) =
                (time(frames[first_row].0), next_frame.map_or(end, |(moment, _)| time(*moment)));
            let extra = format!(r#","dur":{},"args":{{"term":{}}}"#, micros(stop - start), frame.term);
            if stop > start || next_frame.is_none() {
                events.push(event('X', node, ROLE_THREAD, start, &role_label(frame), &extra));
            }
            first_row = row + 1;
        }
    }
}

fn role_label(frame: &NodeState) -> String {
    match (frame.up, frame.role) {
        (false, _) => "down".to_owned(),
        (true, Role::Follower) => format!("follower, term {}", frame.term),
        (true, Role::Candidate) => format!("candidate, term {}", frame.term),
        (true, Role::Leader) => format!("leader, term {}", frame.term),
    }
}

/// A step: the trace index of the event that triggered it, and its start and end time.
struct StepSpan {
    record_index: usize,
    start: Nanos,
    end: Nanos,
}

/// The steps of all nodes, by number. Steps of one node never overlap.
fn spans(records: &[Record]) -> BTreeMap<u32, StepSpan> {
    let mut spans: BTreeMap<u32, StepSpan> = BTreeMap::new();
    let mut latest: BTreeMap<NodeId, u32> = BTreeMap::new();
    for (index, record) in records.iter().enumerate() {
        let Record { step, node, time, what: kind, .. } = *record;
        if begins_step(kind) && !spans.contains_key(&step) {
            let previous_end =
                latest.insert(node, step).and_then(|step| spans.get(&step)).map_or(0, |span| span.end);
            let start = time.max(previous_end);
            spans.insert(step, StepSpan { record_index: index, start, end: start + 1 });
        } else if is_effect(kind)
            && latest.get(&node) == Some(&step)
            && let Some(span) = spans.get_mut(&step)
        {
            span.end = span.end.max(time + 1);
        }
    }
    spans
}

/// Returns true for an effect of a step. Faults that hit the node from outside are not effects.
fn is_effect(kind: RecordKind) -> bool {
    let is_io = matches!(
        kind,
        RecordKind::Wrote
            | RecordKind::WroteSnapshot
            | RecordKind::Syncing
            | RecordKind::Synced
            | RecordKind::Applied
            | RecordKind::Restored
            | RecordKind::Replied
            | RecordKind::Refused
    );
    is_io
        || sent_kind(kind).is_some()
        || matches!(kind, RecordKind::Became(_) | RecordKind::Committed | RecordKind::Truncated)
}

fn add_step_events(recording: &Recording, spans: &BTreeMap<u32, StepSpan>, events: &mut Vec<String>) {
    for (step, StepSpan { record_index, start, end }) in spans {
        let record = &recording.trace().records()[*record_index];
        let args = json!({ "step": step, "cause": record.cause, "term": record.term });
        let extra = format!(r#","dur":{},"args":{args}"#, micros(end - start));
        events.push(event('X', record.node, STEP_THREAD, *start, &describe_event(record), &extra));
    }
}

/// Adds a flow from the sending step to the receiving step for each delivered message.
fn add_message_flows(recording: &Recording, spans: &BTreeMap<u32, StepSpan>, events: &mut Vec<String>) {
    let records = recording.trace().records();
    let arrivals =
        message_trips(recording.trace()).into_iter().filter(|flight| flight.fate == Delivery::Arrived);
    for (id, flight) in arrivals.enumerate() {
        let (sent, end) = (&records[flight.sent], &records[flight.end]);
        let (Some(source), Some(target)) = (spans.get(&sent.step), spans.get(&end.step)) else { continue };
        let name = received_kind(end.what).map_or("message", |kind| kind.name());
        let send_time = sent.time.clamp(source.start, source.end - 1);
        let extra = format!(r#","cat":"message","id":{id}"#);
        events.push(event('s', sent.node, STEP_THREAD, send_time, name, &extra));
        events.push(event('f', end.node, STEP_THREAD, target.start, name, &format!(r#"{extra},"bp":"e""#)));
    }
}

/// Adds an instant event for each fault and action, on a node or on the whole cluster.
fn add_instant_events(run: &RunView<'_>, events: &mut Vec<String>) {
    let records = run.film.trace().records();
    let timeline = run.subject.timeline(run.verdict.seed);
    for (index, record) in records.iter().enumerate() {
        let Some(scope) = instant_scope(record.what) else { continue };
        let text = describe_at(records, index, &timeline);
        events.push(event('i', record.node, ROLE_THREAD, record.time, &text, &format!(r#","s":"{scope}""#)));
    }
}

/// Returns the scope of a fault or action: `p` (process) for a node, `g` (global) for the cluster.
/// `None` for records that belong to a step or a message.
fn instant_scope(kind: RecordKind) -> Option<char> {
    let on_node = matches!(
        kind,
        RecordKind::Crashed
            | RecordKind::Paused
            | RecordKind::Resumed
            | RecordKind::Torn
            | RecordKind::Halted
    );
    let on_node = on_node || matches!(kind, RecordKind::DidNotStart | RecordKind::Disk(_));
    let on_cluster = matches!(
        kind,
        RecordKind::Act | RecordKind::Partitioned(_) | RecordKind::Healed | RecordKind::Settling
    );
    if on_node { Some('p') } else { on_cluster.then_some('g') }
}
