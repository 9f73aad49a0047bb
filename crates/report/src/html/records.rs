//! Encodes the trace records for the HTML page of a run, including each record's description.
//!
//! Storing a full description per record would make the page too large. Records whose descriptions
//! differ only in numbers share a text template, and the numbers are stored in columns.
//! `page/run/model.js` fills the numbers back into the templates.

use crate::html::columns::{Column, ColumnEncoding, EncodedColumns};
use crate::timeline::append_fields::AppendFields;
use crate::timeline::event_fields;
use crate::timeline::trace::{RecordDescriber, is_cluster_wide};
use serde::Serialize;
use std::collections::BTreeMap;
use whitewater_campaign::recording::indexed_trace::is_sent;
use whitewater_check::observe::Kind;
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::decoded::{LinkState, Payload, TraceEvent, TracedMessage};
use whitewater_sim::trace::{Record, RecordKind};

/// The names of the columns that hold the numbers to insert into a record's text template.
const VALUE_COLUMNS: [&str; 3] = ["value0", "value1", "value2"];

/// The lowest number that has no special meaning in a record, such as "none", a singular or a flag.
const MIN_ORDINARY_NUMBER: u32 = 3;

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
    /// The ID of the record kind: an index into [`LookupTables::whats`].
    what: u64,
    kind: usize,
    peer: u8,
    /// Whether the record is routine, such as a heartbeat, so that the page may hide it.
    folded: bool,
    /// The label of the message's arrow.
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
    describer: RecordDescriber<'_>,
) -> LookupTables {
    let field_of_each_record = |extract_value: fn(&Record) -> u64| records.iter().map(extract_value);
    columns.add_deltas("micros", field_of_each_record(|record| record.time / 1000));
    columns.add_deltas("step", field_of_each_record(|record| u64::from(record.step)));
    columns.add_plain("back", field_of_each_record(|record| u64::from(steps_since_cause(record))));
    let mut encoder = RecordEncoder::new(describer);
    let mut templates = Column::new("template", ColumnEncoding::Plain);
    let mut value_columns = VALUE_COLUMNS.map(|name| Column::new(name, ColumnEncoding::Keyed));
    for ((index, record), is_routine) in records.iter().enumerate().zip(routine_flags(records)) {
        let EncodedRecord { kind_id, template_id, values } = encoder.encode_cached(index, record, is_routine);
        templates.push(template_id);
        for (column, value) in value_columns.iter_mut().zip(values) {
            column.push_keyed(kind_id as usize * 64 + record.node.slot(), value);
        }
    }
    columns.add(templates);
    columns.add_plain("node", field_of_each_record(|record| u64::from(record.node.0)));
    value_columns.into_iter().for_each(|column| columns.add(column));
    LookupTables {
        whats: values_by_id(encoder.kind_ids),
        templates: values_by_id(encoder.template_ids),
        bands: partition_intervals(records),
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct EncodedRecord {
    kind_id: u64,
    template_id: u64,
    values: [u64; VALUE_COLUMNS.len()],
}

/// Splits records, in trace order, into templates and values.
struct RecordEncoder<'a> {
    describer: RecordDescriber<'a>,
    kind_ids: BTreeMap<&'static str, u64>,
    template_ids: BTreeMap<RecordTemplate, u64>,
    /// For each [`record_shape`], the encoding of the first such record, and which of the record's numbers each
    /// value is.
    encodings_by_shape: BTreeMap<u64, (EncodedRecord, [Option<usize>; VALUE_COLUMNS.len()])>,
}

impl<'a> RecordEncoder<'a> {
    fn new(describer: RecordDescriber<'a>) -> Self {
        Self {
            describer,
            kind_ids: BTreeMap::new(),
            template_ids: BTreeMap::new(),
            encodings_by_shape: BTreeMap::new(),
        }
    }

    /// Like `encode`, but formats only the first record of each shape.
    fn encode_cached(&mut self, index: usize, record: &Record, is_routine: bool) -> EncodedRecord {
        let Some(shape) = record_shape(record, is_routine) else {
            return self.encode(index, record, is_routine);
        };
        let numbers = [record.term, record.a, record.b].map(u64::from);
        if let Some(&(first, sources)) = self.encodings_by_shape.get(&shape) {
            return EncodedRecord { values: sources.map(|source| source.map_or(0, |i| numbers[i])), ..first };
        }
        let encoded = self.encode(index, record, is_routine);
        let sources = encoded.values.map(|value| numbers.iter().position(|number| *number == value));
        self.encodings_by_shape.insert(shape, (encoded, sources));
        encoded
    }

    fn encode(&mut self, index: usize, record: &Record, is_routine: bool) -> EncodedRecord {
        let known = self.describer.fields;
        // Pass an empty network partition state: only the event's numeric fields are used here, and
        // they do not depend on which links are cut.
        let (kind_name, details) = event_fields::event_name_and_fields(record, &LinkState::default(), known);
        let (mut field_names, mut values) = (Vec::new(), [0; VALUE_COLUMNS.len()]);
        for (value, (name, field_value)) in values.iter_mut().zip(details.numeric_fields()) {
            field_names.push(name);
            *value = field_value;
        }
        let event = record.event();
        let peer =
            if event.message().is_some() || kind_name.starts_with("transfer") { record.peer.0 } else { 0 };
        let kind_id = intern(&mut self.kind_ids, kind_name);
        let template = RecordTemplate {
            what: kind_id,
            kind: event_symbol_index(event),
            peer,
            folded: is_routine,
            message: event.message().map(|message| arrow_label(message, known)),
            text: template_parts(&self.describer.describe(index), &values[..field_names.len()]),
            fields: field_names,
        };
        EncodedRecord { kind_id, template_id: intern(&mut self.template_ids, template), values }
    }
}

/// Returns a request's type, or a reply's result.
fn arrow_label(message: TracedMessage, known: AppendFields) -> &'static str {
    #[expect(clippy::wildcard_enum_match_arm, reason = "any other message is labelled with its type")]
    match message.payload {
        Payload::RequestVoteReply { granted: Some(true) } => "vote",
        Payload::RequestVoteReply { granted: Some(false) } => "no vote",
        Payload::AppendEntriesReply { success: Some(true), .. } => "ok",
        Payload::AppendEntriesReply { success: Some(false), .. } => "rejected",
        Payload::RequestVoteReply { .. } | Payload::AppendEntriesReply { .. } => "reply",
        Payload::AppendEntries { entries, .. } if known.count(entries) == Some(0) => "heartbeat",
        _ => message.kind.name(),
    }
}

/// Returns a key that is equal only for records with the same template. Only the frequent kinds of record have
/// one, and only if their descriptions and fields use the record's numbers unchanged.
fn record_shape(record: &Record, is_routine: bool) -> Option<u64> {
    let Record { what: kind, peer, term, a, b, .. } = *record;
    #[expect(clippy::wildcard_enum_match_arm, reason = "any other record is formatted on its own")]
    let kind_number = match kind {
        RecordKind::Sent(Kind::AppendEntries) => 0,
        RecordKind::Sent(Kind::AppendEntriesReply) => 1,
        RecordKind::Received(Kind::AppendEntries) => 2,
        RecordKind::Received(Kind::AppendEntriesReply) => 3,
        // A write without entries is a truncation, and its description has the index before `a`.
        RecordKind::Wrote if b > 0 => 4,
        RecordKind::Syncing => 5,
        RecordKind::Synced => 6,
        RecordKind::Committed => 7,
        // An entry without a command may hold a configuration.
        RecordKind::Applied if a > 0 => 8,
        RecordKind::Asked => 9,
        RecordKind::Requested => 10,
        RecordKind::Replied => 11,
        RecordKind::Answered => 12,
        _ => return None,
    };
    // A template refers to the first of several equal values, so it does not fit a record in which they differ.
    let equalities = u8::from(term == a) | u8::from(term == b) << 1 | u8::from(a == b) << 2;
    let [term, a, b] = [term, a, b].map(|number| number.min(MIN_ORDINARY_NUMBER) as u8);
    Some(u64::from_be_bytes([0, kind_number, peer.0, is_routine.into(), equalities, term, a, b]))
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
            && (chunk[0] != b'0' || chunk.len() == 1)
            && let Ok(number) = text[start..end].parse::<u64>()
            && let Some(value_index) = values.iter().position(|value| *value == number)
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
    let known = AppendFields::detect(records);
    let mut last_replies = BTreeMap::new();
    records.iter().map(move |record| match record.event().message() {
        Some(reply) if reply.kind == Kind::AppendEntriesReply => {
            last_replies.insert((is_sent(record), record.node, reply.peer), reply) == Some(reply)
        }
        Some(_) => known.is_heartbeat(record),
        None => record.what == RecordKind::Interval,
    })
}

fn partition_intervals(records: &[Record]) -> Vec<PartitionInterval> {
    let (mut link_state, mut intervals) = (LinkState::default(), BTreeMap::new());
    let may_bound_interval =
        |(index, record): &(usize, &Record)| is_cluster_wide(record.what) || index + 1 == records.len();
    for (record_index, record) in records.iter().enumerate().filter(may_bound_interval) {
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
    use crate::timeline::trace::describe_all_records;
    use whitewater_check::types::NodeId;
    use whitewater_sim::trace::PartitionShape;

    #[test]
    fn cache_does_not_change_the_encoding_of_any_record() {
        const NUMBERS: [u32; 7] = [0, 1, 2, 3, 4, 5, 1_234_567];
        let samples = records_of_every_kind();
        let message_kinds = [Kind::AppendEntries, Kind::AppendEntriesReply]
            .map(|kind| [RecordKind::Sent(kind), RecordKind::Received(kind)]);
        let mut records = Vec::new();
        for what in samples.iter().map(|record| record.what).chain(message_kinds.concat()) {
            for (i, peer) in (0..7 * 7 * 7).flat_map(|i| [(i, NodeId(0)), (i, NodeId(3))]) {
                let [term, a, b] = [i, i / 7, i / 49].map(|digits| NUMBERS[digits % 7]);
                records.push(Record {
                    what,
                    peer,
                    term,
                    a,
                    b,
                    time: i as u64,
                    node: NodeId(i as u8 % 5),
                    ..samples[0]
                });
            }
        }
        records.retain(|record| record_shape(record, false).is_some());
        let mut encoder = RecordEncoder::new(RecordDescriber::new(&records, &[]));
        for (index, record) in records.iter().enumerate() {
            for is_routine in [false, true] {
                let cached = encoder.encode_cached(index, record, is_routine);
                assert_eq!(cached, encoder.encode(index, record, is_routine), "{record:?}");
            }
        }
    }

    #[test]
    fn text_templates_round_trip_for_every_trace_record_kind() {
        let records = records_of_every_kind();
        for (record, text) in records.iter().zip(describe_all_records(&records, &[])) {
            let (_, details) = event_fields::event_name_and_fields(
                record,
                &LinkState::default(),
                AppendFields::detect(&records),
            );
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
