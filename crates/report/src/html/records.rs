//! The trace in the run page, already decoded and described.
//!
//! A text for each record would make the page too large. Records that differ only in their numbers share a
//! template, and the numbers go into columns. `page/run/model.js` puts them together again.

use crate::html::columns::Columns;
use crate::timeline::event_fields;
use crate::timeline::trace::describe_all;
use serde::Serialize;
use std::collections::BTreeMap;
use whitewater_campaign::recording::indexed_trace::is_sent;
use whitewater_check::observe::Kind;
use whitewater_scenario::plan::TimelineEntry;
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::decoded::{LinkState, TraceEvent};
use whitewater_sim::trace::{Record, RecordKind};

/// The columns for the numeric details of a record.
const VALUE_COLUMNS: [&str; 3] = ["value0", "value1", "value2"];

/// The lookup tables in the page header that the record columns refer to.
#[derive(Serialize)]
pub(super) struct Tables {
    whats: Vec<&'static str>,
    templates: Vec<Template>,
    bands: Vec<PartitionBand>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize)]
struct Template {
    kind: usize,
    peer: u8,
    /// Whether the record is routine, such as a heartbeat, so that the page may hide it.
    folded: bool,
    /// The message type, if it is not RequestVote, AppendEntries or one of their replies.
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<&'static str>,
    /// The names of the values, as in `--events`.
    fields: Vec<&'static str>,
    text: Vec<TemplatePart>,
}

/// Literal text, or the position of a value.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(untagged)]
enum TemplatePart {
    Text(String),
    Value(usize),
}

/// A network partition: the trace indexes at which it begins and ends, and its nodes.
#[derive(Serialize)]
struct PartitionBand {
    from: usize,
    to: usize,
    nodes: Vec<u8>,
    /// The groups into which it splits the cluster, if it does.
    groups: Vec<Vec<u8>>,
}

/// Writes the columns of the records, and returns the tables that they refer to.
pub(super) fn write_records(columns: &mut Columns, records: &[Record], timeline: &[TimelineEntry]) -> Tables {
    let (mut kinds, mut templates, mut rows) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
    for ((record, text), folded) in
        records.iter().zip(describe_all(records, timeline)).zip(fold_flags(records))
    {
        // Only the numbers are used, and they do not depend on the link state.
        let (name, details) = event_fields::name_and_fields(record, &LinkState::default());
        let (fields, values): (Vec<_>, Vec<_>) = details.numbers().take(VALUE_COLUMNS.len()).unzip();
        let event = record.event();
        let peer = if event.message().is_some() || name.starts_with("transfer") { record.peer.0 } else { 0 };
        let message = event.message().map(|message| message.kind);
        let message =
            message.filter(|kind| matches!(kind, Kind::Named(_) | Kind::InstallSnapshot)).map(Kind::name);
        let template = Template {
            kind: symbol_index(event),
            peer,
            folded,
            message,
            fields,
            text: template_parts(&text, &values),
        };
        rows.push((intern(&mut kinds, name), intern(&mut templates, template), values));
    }
    let column_of = |value: fn(&Record) -> u64| records.iter().map(value);
    columns.add_deltas("micros", column_of(|record| record.time / 1000));
    columns.add_deltas("step", column_of(|record| u64::from(record.step)));
    columns.add("back", column_of(|record| u64::from(steps_since_cause(record))));
    columns.add("what", rows.iter().map(|(kind_id, ..)| *kind_id));
    columns.add("template", rows.iter().map(|(_, template, _)| *template));
    columns.add("node", column_of(|record| u64::from(record.node.0)));
    for (position, name) in VALUE_COLUMNS.into_iter().enumerate() {
        let keyed = rows.iter().zip(records).map(|((kind_id, _, values), record)| {
            (kind_id * 64 + u64::from(record.node.0), values.get(position).copied().unwrap_or(0))
        });
        columns.add_keyed(name, keyed);
    }
    Tables { whats: values_by_id(kinds), templates: values_by_id(templates), bands: partition_bands(records) }
}

pub(super) fn intern<T: Ord>(ids: &mut BTreeMap<T, u64>, value: T) -> u64 {
    let next = ids.len() as u64;
    *ids.entry(value).or_insert(next)
}

pub(super) fn values_by_id<T>(ids: BTreeMap<T, u64>) -> Vec<T> {
    let sorted: BTreeMap<u64, T> = ids.into_iter().map(|(value, id)| (id, value)).collect();
    sorted.into_values().collect()
}

/// Splits a text at the numbers that are among `values`.
fn template_parts(text: &str, values: &[u64]) -> Vec<TemplatePart> {
    let (mut parts, mut literal_start, mut end) = (Vec::new(), 0, 0);
    for chunk in text.as_bytes().chunk_by(|left, right| left.is_ascii_digit() == right.is_ascii_digit()) {
        let start = end;
        end += chunk.len();
        // A node name that happens to match a value would only multiply the templates.
        if chunk[0].is_ascii_digit()
            && !text[..start].ends_with('n')
            && let Some(position) = values.iter().position(|value| value.to_string().as_bytes() == chunk)
        {
            parts.extend([
                TemplatePart::Text(text[literal_start..start].to_owned()),
                TemplatePart::Value(position),
            ]);
            literal_start = end;
        }
    }
    parts.push(TemplatePart::Text(text[literal_start..].to_owned()));
    parts
}

/// For each record, whether it is an interval timer, a heartbeat, or a reply that repeats the last one.
fn fold_flags(records: &[Record]) -> impl Iterator<Item = bool> {
    let mut replies = BTreeMap::new();
    records.iter().map(move |record| match record.event().message() {
        Some(reply) if reply.kind == Kind::AppendEntriesReply => {
            replies.insert((is_sent(record), record.node, reply.peer), reply) == Some(reply)
        }
        Some(message) => message.payload.is_heartbeat(),
        None => record.what == RecordKind::Interval,
    })
}

fn partition_bands(records: &[Record]) -> Vec<PartitionBand> {
    let (mut links, mut bands) = (LinkState::default(), BTreeMap::new());
    for (index, record) in records.iter().enumerate() {
        for (from, partition) in links.partitions() {
            let groups = || partition.groups().into_iter().map(node_numbers).collect();
            let new_band =
                || PartitionBand { from, to: from, nodes: node_numbers(partition.nodes), groups: groups() };
            bands.entry(from).or_insert_with(new_band).to = index;
        }
        links.apply(index, record);
    }
    bands.into_values().collect()
}

pub(super) fn node_numbers(nodes: u64) -> Vec<u8> {
    nodes_in_mask(nodes).map(|node| node.0).collect()
}

/// Returns how many steps earlier the cause of a record occurred, or 0 if it has no cause.
fn steps_since_cause(record: &Record) -> u32 {
    if record.cause == 0 { 0 } else { record.step.saturating_sub(record.cause) }
}

/// Selects the symbol of an event: the kind of a message or a role, in the order of their declaration.
fn symbol_index(event: TraceEvent) -> usize {
    #[expect(clippy::wildcard_enum_match_arm, reason = "all other events have one symbol")]
    match event {
        TraceEvent::Became { role, .. } => role as usize,
        _ => event.message().map_or(0, |message| message.kind.row()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::timeline::sample_records::records_of_every_kind;
    use whitewater_sim::trace::Shape;

    #[test]
    fn templates_reproduce_the_text_of_every_kind_of_record() {
        let records = records_of_every_kind();
        for (record, text) in records.iter().zip(describe_all(&records, &[])) {
            let (_, details) = event_fields::name_and_fields(record, &LinkState::default());
            let values: Vec<u64> = details.numbers().map(|(_, value)| value).collect();
            assert!(values.len() <= VALUE_COLUMNS.len(), "{record:?}");
            let filled = template_parts(&text, &values).into_iter().map(|part| match part {
                TemplatePart::Text(text) => text,
                TemplatePart::Value(position) => values[position].to_string(),
            });
            assert_eq!(filled.collect::<String>(), text);
        }
        assert_eq!(template_parts("n7 → [7] 007", &[7]), template_parts("n7 → [12] 007", &[12]));
    }

    #[test]
    fn each_band_ends_when_its_partition_heals() {
        let (isolate, base) = (RecordKind::Partitioned(Shape::Isolated), records_of_every_kind()[0]);
        let trace = [
            (isolate, 1, 0),
            (isolate, 2, 0),
            (RecordKind::Healed, 1, 2),
            (RecordKind::Settling, 0, 0),
            (RecordKind::Paused, 0, 0),
        ];
        let bands = partition_bands(&trace.map(|(what, a, b)| Record { what, a, b, ..base }));
        let bands: Vec<_> = bands.into_iter().map(|band| (band.from, band.to, band.nodes)).collect();
        assert_eq!(bands, [(0, 3, vec![0]), (1, 2, vec![1])]);
    }
}
