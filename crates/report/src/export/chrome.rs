//! Writes a run in the Chrome trace format, for Perfetto and chrome://tracing.
//!
//! | in the viewer | in the run |
//! |---|---|
//! | process | node |
//! | slice in thread "role" | a period in one role and one term |
//! | slice in thread "steps" | a step, from its triggering event to its last effect |
//! | flow | a delivered message, from the step that sent it to the step that handled it |
//! | counter | the commit index |
//!
//! Times are virtual, in microseconds.
//!
//! A step takes no virtual time unless it waits for the disk, but a flow needs a slice at both ends.
//! Each slice therefore lasts at least a nanosecond, and simultaneous slices are placed one after
//! another.
//!
//! By default, Perfetto lists the busiest process first, and within a process the thread whose ID
//! equals the process ID. To fix the order, each process and thread has an explicit sort index, and
//! all process and thread IDs are distinct.

use crate::html::RunView;
use crate::timeline::append_fields::AppendFields;
use crate::timeline::describe::describe_event_with;
use crate::timeline::messages::{Delivery, message_trips};
use crate::timeline::trace::RecordDescriber;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use whitewater_campaign::recording::Recording;
use whitewater_campaign::recording::indexed_trace::{begins_step, received_kind, sent_kind};
use whitewater_campaign::recording::node_history::NodeState;
use whitewater_check::observe::Role;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_sim::trace::{Record, RecordKind};

/// Added to a node's base thread ID to get the Perfetto track that shows the node's Raft role.
const ROLE_TID_OFFSET: u32 = 1;
/// Added to a node's base thread ID to get the Perfetto track that shows the node's steps.
const STEP_TID_OFFSET: u32 = 2;
/// A node's base thread ID is its process ID times this value. It exceeds the number of nodes, so
/// that no thread ID equals a process ID.
const TID_STRIDE: u32 = 1000;

/// The first bytes of every exported file.
pub const START: &str = r#"{"displayTimeUnit":"ms","otherData":"#;

/// Returns the Chrome trace JSON of a run as a sequence of strings, to be written in order.
pub fn chunks(run: &RunView<'_>) -> impl Iterator<Item = String> {
    let metadata = json!({ "scenario": run.subject.name, "seed": run.verdict.seed.to_string(), "system": run.verdict.system });
    let header = format!("{START}{metadata},\"traceEvents\":[\n");
    let events = trace_events(run);
    let last_position = events.len().saturating_sub(1);
    let with_separator =
        move |(index, event): (usize, String)| event + if index < last_position { ",\n" } else { "\n" };
    [header].into_iter().chain(events.into_iter().enumerate().map(with_separator)).chain(["]}\n".to_owned()])
}

fn trace_events(run: &RunView<'_>) -> Vec<String> {
    let recording = run.recording;
    let nodes: Vec<NodeId> = (0..recording.nodes()).map(NodeId).collect();
    let mut events: Vec<String> = nodes.iter().flat_map(|node| metadata_events(*node)).collect();
    nodes.iter().for_each(|node| add_role_events(recording, *node, &mut events));
    let spans = step_spans(recording.trace().records());
    add_step_events(recording, &spans, &mut events);
    add_message_flows(recording, &spans, &mut events);
    add_instant_events(run, &mut events);
    events
}

/// Formats a time in microseconds. Perfetto parses the value as a float, scales it to nanoseconds
/// and rounds down, so about 1% of times would come out a nanosecond too small. A slice could then
/// overlap its predecessor, and Perfetto would drop the slice. A fourth decimal digit prevents the
/// rounding error.
fn format_micros(time: Nanos) -> String {
    match time % 1000 {
        0 => format!("{}.000", time / 1000),
        nanos => format!("{}.{nanos:03}2", time / 1000),
    }
}

/// Formats one Chrome trace event. `extra_fields` holds additional JSON fields, each preceded by a comma.
fn format_event(
    event_type: char,
    node: NodeId,
    tid_offset: u32,
    time: Nanos,
    name: &str,
    extra_fields: &str,
) -> String {
    let (name, timestamp) = (Value::from(name), format_micros(time));
    let pid = u32::from(node.0) + 1;
    let tid = pid * TID_STRIDE + tid_offset;
    format!(r#"{{"ph":"{event_type}","pid":{pid},"tid":{tid},"ts":{timestamp},"name":{name}{extra_fields}}}"#)
}

/// Returns the metadata events that set the name and sort order of a node's process and threads.
fn metadata_events(node: NodeId) -> Vec<String> {
    let mut events = Vec::new();
    for (process_or_thread, tid_offset, name, sort_index) in [
        ("process", ROLE_TID_OFFSET, node.to_string(), u32::from(node.0) + 1),
        ("thread", ROLE_TID_OFFSET, "role".to_owned(), ROLE_TID_OFFSET),
        ("thread", STEP_TID_OFFSET, "steps".to_owned(), STEP_TID_OFFSET),
    ] {
        let args = [("name", json!({ "name": name })), ("sort_index", json!({ "sort_index": sort_index }))];
        events.extend(args.map(|(key, args)| {
            format_event(
                'M',
                node,
                tid_offset,
                0,
                &format!("{process_or_thread}_{key}"),
                &format!(r#","args":{args}"#),
            )
        }));
    }
    events
}

/// Adds a Chrome trace slice for each period that a node spends in one role and term, and a counter
/// event for each change of the node's commit index.
fn add_role_events(recording: &Recording, node: NodeId, events: &mut Vec<String>) {
    let node_states = &recording.history(node).frames;
    let time_of = |frame_index: usize| recording.frames()[frame_index].time;
    let end_time = recording.frames().last().map_or(0, |last_frame| last_frame.time);
    let role_and_term = |state: &NodeState| (state.up, state.role, state.term);
    let mut role_start_index = 0;
    for state_index in 0..node_states.len() {
        let (frame_index, state) = &node_states[state_index];
        if state_index == 0 || node_states[state_index - 1].1.commit_index != state.commit_index {
            let args = format!(r#","args":{{"index":{}}}"#, state.commit_index);
            events.push(format_event('C', node, ROLE_TID_OFFSET, time_of(*frame_index), "commit", &args));
        }
        let next_state = node_states.get(state_index + 1);
        if next_state.is_none_or(|(_, next_state)| role_and_term(next_state) != role_and_term(state)) {
            let (start, end) = (
                time_of(node_states[role_start_index].0),
                next_state.map_or(end_time, |(frame_index, _)| time_of(*frame_index)),
            );
            let extra_fields =
                format!(r#","dur":{},"args":{{"term":{}}}"#, format_micros(end - start), state.term);
            if end > start || next_state.is_none() {
                events.push(format_event(
                    'X',
                    node,
                    ROLE_TID_OFFSET,
                    start,
                    &role_label(state),
                    &extra_fields,
                ));
            }
            role_start_index = state_index + 1;
        }
    }
}

fn role_label(state: &NodeState) -> String {
    match (state.up, state.role) {
        (false, _) => "down".to_owned(),
        (true, Role::Follower) => format!("follower, term {}", state.term),
        (true, Role::Candidate) => format!("candidate, term {}", state.term),
        (true, Role::Leader) => format!("leader, term {}", state.term),
    }
}

/// The time span of one simulation step, with the trace index of the event that triggered the step.
struct StepSpan {
    record_index: usize,
    start: Nanos,
    end: Nanos,
}

/// Returns the time span of every step, keyed by step number. The spans of one node never overlap.
fn step_spans(records: &[Record]) -> BTreeMap<u32, StepSpan> {
    let mut spans: BTreeMap<u32, StepSpan> = BTreeMap::new();
    let mut latest_step_by_node: BTreeMap<NodeId, u32> = BTreeMap::new();
    for (record_index, record) in records.iter().enumerate() {
        let Record { step, node, time, what: kind, .. } = *record;
        if begins_step(kind) && !spans.contains_key(&step) {
            let previous_end = latest_step_by_node
                .insert(node, step)
                .and_then(|step| spans.get(&step))
                .map_or(0, |span| span.end);
            let start = time.max(previous_end);
            spans.insert(step, StepSpan { record_index, start, end: start + 1 });
        } else if is_step_effect(kind)
            && latest_step_by_node.get(&node) == Some(&step)
            && let Some(span) = spans.get_mut(&step)
        {
            span.end = span.end.max(time + 1);
        }
    }
    spans
}

/// Returns true if the record is an output or state change of the node that handles a step, such as
/// a disk write or a sent message. Injected faults are not effects.
fn is_step_effect(kind: RecordKind) -> bool {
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
    let fields = AppendFields::detect(recording.trace().records());
    for (step, StepSpan { record_index, start, end }) in spans {
        let record = &recording.trace().records()[*record_index];
        let args = json!({ "step": step, "cause": record.cause, "term": record.term });
        let extra_fields = format!(r#","dur":{},"args":{args}"#, format_micros(end - start));
        events.push(format_event(
            'X',
            record.node,
            STEP_TID_OFFSET,
            *start,
            &describe_event_with(record, fields),
            &extra_fields,
        ));
    }
}

/// Adds a Chrome trace flow (an arrow) from the sending step to the receiving step of each delivered
/// message.
fn add_message_flows(recording: &Recording, spans: &BTreeMap<u32, StepSpan>, events: &mut Vec<String>) {
    let records = recording.trace().records();
    let delivered_messages =
        message_trips(recording.trace()).into_iter().filter(|trip| trip.fate == Delivery::Arrived);
    for (flow_id, trip) in delivered_messages.enumerate() {
        let (send_record, receive_record) = (&records[trip.sent], &records[trip.end]);
        let (Some(send_span), Some(receive_span)) =
            (spans.get(&send_record.step), spans.get(&receive_record.step))
        else {
            continue;
        };
        let name = received_kind(receive_record.what).map_or("message", |kind| kind.name());
        let send_time = send_record.time.clamp(send_span.start, send_span.end - 1);
        let extra_fields = format!(r#","cat":"message","id":{flow_id}"#);
        events.push(format_event('s', send_record.node, STEP_TID_OFFSET, send_time, name, &extra_fields));
        events.push(format_event(
            'f',
            receive_record.node,
            STEP_TID_OFFSET,
            receive_span.start,
            name,
            &format!(r#"{extra_fields},"bp":"e""#),
        ));
    }
}

/// Adds a Chrome trace instant event for each injected fault and each scenario action.
fn add_instant_events(run: &RunView<'_>, events: &mut Vec<String>) {
    let records = run.recording.trace().records();
    let timeline = run.subject.timeline(run.verdict.seed);
    let mut describer = RecordDescriber::new(records, &timeline);
    for (record_index, record) in records.iter().enumerate() {
        let Some(scope) = instant_event_scope(record.what) else { continue };
        let text = describer.describe(record_index);
        events.push(format_event(
            'i',
            record.node,
            ROLE_TID_OFFSET,
            record.time,
            &text,
            &format!(r#","s":"{scope}""#),
        ));
    }
}

/// Returns the scope of a fault or action: `p` (process) for a node, `g` (global) for the cluster.
/// `None` for records that belong to a step or a message.
fn instant_event_scope(kind: RecordKind) -> Option<char> {
    let affects_node = matches!(
        kind,
        RecordKind::Crashed
            | RecordKind::Paused
            | RecordKind::Resumed
            | RecordKind::Torn
            | RecordKind::Halted
    );
    let affects_node = affects_node || matches!(kind, RecordKind::DidNotStart | RecordKind::Disk(_));
    let affects_cluster = matches!(
        kind,
        RecordKind::Act | RecordKind::Partitioned(_) | RecordKind::Healed | RecordKind::Settling
    );
    if affects_node { Some('p') } else { affects_cluster.then_some('g') }
}
