//! Encodes the trace records for the HTML page of a run, including each record's description.
//!
//! Storing a full description per record would make the page too large. Records whose descriptions
//! differ only in numbers share a text template, and the numbers are stored in columns.
//! `page/run/model.js` fills the numbers back into the templates.

use crate::html::columns::EncodedColumns;
use crate::timeline::event_fields;
use crate::timeline::trace::describe_all_records;
use serde::Serialize;
use std::collections::BTreeMap;
use whitewater_campaign::recording::indexed_trace::is_sent;
use whitewater_check::observe::Kind;
use whitewater_scenario::plan::TimelineEntry;
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::decoded::{LinkState, TraceEvent};
use whitewater_sim::trace::{Record, RecordKind};

/// The names of the columns that hold the numbers to insert into a record's text template.
const VALUE_COLUMNS: [&str; 3] = ["value0", "value1", "value2"];

/// Data that the HTML page stores once instead of per trace record: record kind names, text
/// templates and network partitions.
#[derive(Serialize)]
pub(super) struct LookupTables {
    /// The names of the record kinds.
    whats: Vec<&'static str>,
    templates: Vec<RecordTemplate>,
    bands: Vec<PartitionInterval>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize)]
struct RecordTemplate {
    kind: usize,
    peer: u8,
    /// Whether the record is routine, such as a heartbeat, so that the page may hide it.
    folded: bool,
    /// The message type, if it is not RequestVote, AppendEntries or one of their replies.
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<&'static str>,
    /// The field names of the record's numeric values, as in the output of `--events`.
    fields: Vec<&'static str>,
    text: Vec<TemplatePart>,
}

/// A part of a record's text template: literal text, or the index of a numeric value to insert.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(untagged)]
enum TemplatePart {
    Text(String),
    Value(usize),
}

/// A network partition: the trace indexes at which the partition begins and ends, and the affected
/// nodes.
#[derive(Serialize)]
struct PartitionInterval {
    from: usize,
    to: usize,
    nodes: Vec<u8>,
    /// The groups of nodes into which the partition splits the cluster, if it forms such groups.
    groups: Vec<Vec<u8>>,
}

/// Encodes the trace records into `columns`, and returns the lookup tables that the columns index.
pub(super) fn write_records(
    columns: &mut EncodedColumns,
    records: &[Record],
    timeline: &[TimelineEntry],
) -> LookupTables {
    let (mut kind_ids, mut template_ids, mut rows) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
    for ((record, text), is_routine) in
        records.iter().zip(describe_all_records(records, timeline)).zip(routine_flags(records))
    {
        // Pass an empty network partition state: only the event's numeric fields are used here, and
        // they do not depend on which links are cut.
        let (kind_name, details) = event_fields::event_name_and_fields(record, &LinkState::default());
        let (field_names, values): (Vec<_>, Vec<_>) =
            details.numeric_fields().take(VALUE_COLUMNS.len()).unzip();
        let event = record.event();
        let peer =
            if event.message().is_some() || kind_name.starts_with("transfer") { record.peer.0 } else { 0 };
        let message_kind = event.message().map(|message| message.kind);
        let message_name = message_kind
            .filter(|kind| matches!(kind, Kind::Named(_) | Kind::InstallSnapshot))
            .map(Kind::name);
        let template = RecordTemplate {
            kind: event_symbol_index(event),
            peer,
            folded: is_routine,
            message: message_name,
            fields: field_names,
            text: template_parts(&text, &values),
        };
        rows.push((intern(&mut kind_ids, kind_name), intern(&mut template_ids, template), values));
    }
    let field_of_each_record = |extract_value: fn(&Record) -> u64| records.iter().map(extract_value);
    columns.add_deltas("micros", field_of_each_record(|record| record.time / 1000));
    columns.add_deltas("step", field_of_each_record(|record| u64::from(record.step)));
    columns.add_plain("back", field_of_each_record(|record| u64::from(steps_since_cause(record))));
    columns.add_plain("what", rows.iter().map(|(kind_id, ..)| *kind_id));
    columns.add_plain("template", rows.iter().map(|(_, template_id, _)| *template_id));
    columns.add_plain("node", field_of_each_record(|record| u64::from(record.node.0)));
    for (value_index, name) in VALUE_COLUMNS.into_iter().enumerate() {
        let keyed_values = rows.iter().zip(records).map(|((kind_id, _, values), record)| {
            (kind_id * 64 + u64::from(record.node.0), values.get(value_index).copied().unwrap_or(0))
        });
        columns.add_keyed_deltas(name, keyed_values);
    }
    LookupTables {
        whats: values_by_id(kind_ids),
        templates: values_by_id(template_ids),
        bands: partition_intervals(records),
    }
}

pub(super) fn intern<T: Ord>(ids: &mut BTreeMap<T, u64>, value: T) -> u64 {
    let next_id = ids.len() as u64;
    *ids.entry(value).or_insert(next_id)
}

pub(super) fn values_by_id<T>(ids: BTreeMap<T, u64>) -> Vec<T> {
    let sorted_by_id: BTreeMap<u64, T> = ids.into_iter().map(|(value, id)| (id, value)).collect();
    sorted_by_id.into_values().collect()
}

/// Splits a record's description into literal text and references to the numbers in `values`.
fn template_parts(text: &str, values: &[u64]) -> Vec<TemplatePart> {
    let (mut parts, mut literal_start, mut end) = (Vec::new(), 0, 0);
    for chunk in text.as_bytes().chunk_by(|left, right| left.is_ascii_digit() == right.is_ascii_digit()) {
        let start = end;
        end += chunk.len();
        // Keep the digits of a node name such as `n3` literal. Replacing them when they happen to equal a
        // value would only create more distinct templates.
        if chunk[0].is_ascii_digit()
            && !text[..start].ends_with('n')
            && let Some(value_index) = values.iter().position(|value| value.to_string().as_bytes() == chunk)
        {
            parts.extend([
                TemplatePart::Text(text[literal_start..start].to_owned()),
                TemplatePart::Value(value_index),
            ]);
            literal_start = end;
        }
    }
    parts.push(TemplatePart::Text(text[literal_start..].to_owned()));
    parts
}

/// Returns, for each record, whether the record is routine: an interval timer, a heartbeat, or an
/// AppendEntries reply identical to the previous reply between the same nodes.
fn routine_flags(records: &[Record]) -> impl Iterator<Item = bool> {
    let mut last_replies = BTreeMap::new();
    records.iter().map(move |record| match record.event().message() {
        Some(reply) if reply.kind == Kind::AppendEntriesReply => {
            last_replies.insert((is_sent(record), record.node, reply.peer), reply) == Some(reply)
        }
        Some(message) => message.payload.is_heartbeat(),
        None => record.what == RecordKind::Interval,
    })
}

fn partition_intervals(records: &[Record]) -> Vec<PartitionInterval> {
    let (mut link_state, mut intervals) = (LinkState::default(), BTreeMap::new());
    for (record_index, record) in records.iter().enumerate() {
        for (start_index, partition) in link_state.partitions() {
            let groups = || partition.groups().into_iter().map(node_numbers).collect();
            let new_interval = || PartitionInterval {
                from: start_index,
                to: start_index,
                nodes: node_numbers(partition.nodes),
                groups: groups(),
            };
            intervals.entry(start_index).or_insert_with(new_interval).to = record_index;
        }
        link_state.apply(record_index, record);
    }
    intervals.into_values().collect()
}

pub(super) fn node_numbers(node_mask: u64) -> Vec<u8> {
    nodes_in_mask(node_mask).map(|node| node.0).collect()
}

/// Returns the number of steps between a record and the step that caused it, or 0 if the record has
/// no cause.
fn steps_since_cause(record: &Record) -> u32 {
    if record.cause == 0 { 0 } else { record.step.saturating_sub(record.cause) }
}

/// Returns the index of the symbol that the page draws for an event: the ordinal of the new role for
/// a role change, the ordinal of the kind for a message, and 0 otherwise.
fn event_symbol_index(event: TraceEvent) -> usize {
    #[expect(clippy::wildcard_enum_match_arm, reason = "all other events have one symbol")]
    match event {
        TraceEvent::Became { role, .. } => role as usize,
        _ => event.message().map_or(0, |message| message.kind.table_index()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::timeline::sample_records::records_of_every_kind;
    use whitewater_sim::trace::PartitionShape;

    #[test]
    fn text_templates_round_trip_for_every_trace_record_kind() {
        let records = records_of_every_kind();
        for (record, text) in records.iter().zip(describe_all_records(&records, &[])) {
            let (_, details) = event_fields::event_name_and_fields(record, &LinkState::default());
            let values: Vec<u64> = details.numeric_fields().map(|(_, value)| value).collect();
            assert!(values.len() <= VALUE_COLUMNS.len(), "{record:?}");
            let filled_parts = template_parts(&text, &values).into_iter().map(|part| match part {
                TemplatePart::Text(text) => text,
                TemplatePart::Value(value_index) => values[value_index].to_string(),
            });
            assert_eq!(filled_parts.collect::<String>(), text);
        }
        assert_eq!(template_parts("n7 → [7] 007", &[7]), template_parts("n7 → [12] 007", &[12]));
    }

    #[test]
    fn partition_interval_ends_when_the_partition_heals() {
        let (isolation_kind, base_record) =
            (RecordKind::Partitioned(PartitionShape::Isolated), records_of_every_kind()[0]);
        let trace = [
            (isolation_kind, 1, 0),
            (isolation_kind, 2, 0),
            (RecordKind::Healed, 1, 2),
            (RecordKind::Settling, 0, 0),
            (RecordKind::Paused, 0, 0),
        ];
        let intervals = partition_intervals(&trace.map(|(what, a, b)| Record { what, a, b, ..base_record }));
        let intervals: Vec<_> =
            intervals.into_iter().map(|interval| (interval.from, interval.to, interval.nodes)).collect();
        assert_eq!(intervals, [(0, 3, vec![0]), (1, 2, vec![1])]);
    }
}
