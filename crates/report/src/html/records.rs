//! The trace in the run page, already decoded and described.
//!
//! A text for each record would make the page too large. Records that differ only in their numbers share a
//! template, and the numbers go into columns. `page/run/model.js` puts them together again.

use crate::html::columns::Columns;
use crate::timeline::event_fields;
use crate::timeline::text::texts;
use serde::Serialize;
use std::collections::BTreeMap;
use whitewater_campaign::film::tape::is_sent;
use whitewater_check::observe::Kind;
use whitewater_scenario::plan::TimelineAct;
use whitewater_scenario::text::nodes_of;
use whitewater_sim::decoded::{LinkState, TraceEvent};
use whitewater_sim::trace::{Record, What};

/// The columns for the numeric details of a record.
const VALUES: [&str; 3] = ["value0", "value1", "value2"];

/// The part of the page's header that is about records.
#[derive(Serialize)]
pub(super) struct Tables {
    whats: Vec<&'static str>,
    templates: Vec<Template>,
    bands: Vec<Band>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize)]
struct Template {
    kind: usize,
    peer: u8,
    /// Whether the record says nothing new, so that the page may hide it.
    folded: bool,
    /// The name of a message that is not one of the paper's four.
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<&'static str>,
    /// The names of the values, as in `--events`.
    fields: Vec<&'static str>,
    text: Vec<Part>,
}

/// Literal text, or the position of a value.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(untagged)]
enum Part {
    Text(String),
    Value(usize),
}

/// A partition: the positions of the records that begin and end it, and the nodes that it names.
#[derive(Serialize)]
struct Band {
    from: usize,
    to: usize,
    nodes: Vec<u8>,
    /// The groups into which it splits the cluster, if it does.
    groups: Vec<Vec<u8>>,
}

/// Writes the columns of the records, and returns the tables that they refer to.
pub(super) fn write_records(columns: &mut Columns, records: &[Record], timeline: &[TimelineAct]) -> Tables {
    let (mut whats, mut templates, mut rows) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
    for ((record, text), folded) in records.iter().zip(texts(records, timeline)).zip(folded(records)) {
        // Only the numbers are used, and they do not depend on the link state.
        let (name, details) = event_fields::of(record, &LinkState::default());
        let (fields, values): (Vec<_>, Vec<_>) = details.numbers().take(VALUES.len()).unzip();
        let event = record.event();
        let peer = if event.message().is_some() || name.starts_with("transfer") { record.peer.0 } else { 0 };
        let message = event.message().map(|message| message.kind);
        let message =
            message.filter(|kind| matches!(kind, Kind::Named(_) | Kind::InstallSnapshot)).map(Kind::name);
        let template =
            Template { kind: kind(event), peer, folded, message, fields, text: parts(&text, &values) };
        rows.push((intern(&mut whats, name), intern(&mut templates, template), values));
    }
    let by = |value: fn(&Record) -> u64| records.iter().map(value);
    columns.add_deltas("micros", by(|record| record.time / 1000));
    columns.add_deltas("step", by(|record| u64::from(record.step)));
    columns.add("back", by(|record| u64::from(back(record))));
    columns.add("what", rows.iter().map(|(what, ..)| *what));
    columns.add("template", rows.iter().map(|(_, template, _)| *template));
    columns.add("node", by(|record| u64::from(record.node.0)));
    for (position, name) in VALUES.into_iter().enumerate() {
        let keyed = rows.iter().zip(records).map(|((what, _, values), record)| {
            (what * 64 + u64::from(record.node.0), values.get(position).copied().unwrap_or(0))
        });
        columns.add_keyed(name, keyed);
    }
    Tables { whats: by_number(whats), templates: by_number(templates), bands: bands(records) }
}

pub(super) fn intern<T: Ord>(numbers: &mut BTreeMap<T, u64>, value: T) -> u64 {
    let next = numbers.len() as u64;
    *numbers.entry(value).or_insert(next)
}

pub(super) fn by_number<T>(numbers: BTreeMap<T, u64>) -> Vec<T> {
    let sorted: BTreeMap<u64, T> = numbers.into_iter().map(|(value, number)| (number, value)).collect();
    sorted.into_values().collect()
}

/// Splits a text at the numbers that are among `values`.
fn parts(text: &str, values: &[u64]) -> Vec<Part> {
    let (mut parts, mut literal, mut end) = (Vec::new(), 0, 0);
    for run in text.as_bytes().chunk_by(|left, right| left.is_ascii_digit() == right.is_ascii_digit()) {
        let start = end;
        end += run.len();
        // A node name that happens to match a value would only multiply the templates.
        if run[0].is_ascii_digit()
            && !text[..start].ends_with('n')
            && let Some(position) = values.iter().position(|value| value.to_string().as_bytes() == run)
        {
            parts.extend([Part::Text(text[literal..start].to_owned()), Part::Value(position)]);
            literal = end;
        }
    }
    parts.push(Part::Text(text[literal..].to_owned()));
    parts
}

/// For each record, whether it is an interval timer, a heartbeat, or a reply that repeats the last one.
fn folded(records: &[Record]) -> impl Iterator<Item = bool> {
    let mut replies = BTreeMap::new();
    records.iter().map(move |record| match record.event().message() {
        Some(reply) if reply.kind == Kind::AppendEntriesReply => {
            replies.insert((is_sent(record), record.node, reply.peer), reply) == Some(reply)
        }
        Some(message) => message.payload.is_heartbeat(),
        None => record.what == What::Interval,
    })
}

fn bands(records: &[Record]) -> Vec<Band> {
    let (mut links, mut bands) = (LinkState::default(), BTreeMap::new());
    for (place, record) in records.iter().enumerate() {
        for (from, partition) in links.partitions() {
            let groups = || partition.groups().into_iter().map(numbers).collect();
            let new = || Band { from, to: from, nodes: numbers(partition.nodes), groups: groups() };
            bands.entry(from).or_insert_with(new).to = place;
        }
        links.apply(place, record);
    }
    bands.into_values().collect()
}

pub(super) fn numbers(nodes: u64) -> Vec<u8> {
    nodes_of(nodes).map(|node| node.0).collect()
}

/// How many steps back the cause of a record is. 0 if there is none.
fn back(record: &Record) -> u32 {
    if record.cause == 0 { 0 } else { record.step.saturating_sub(record.cause) }
}

/// Selects the symbol of an event: the kind of a message or a role, in the order of their declaration.
fn kind(event: TraceEvent) -> usize {
    #[expect(clippy::wildcard_enum_match_arm, reason = "all other events have one symbol")]
    match event {
        TraceEvent::Became { role, .. } => role as usize,
        _ => event.message().map_or(0, |message| message.kind.row()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::timeline::sample_records::every_kind;
    use whitewater_sim::trace::Shape;

    #[test]
    fn templates_reproduce_the_text_of_every_kind_of_record() {
        let records = every_kind();
        for (record, text) in records.iter().zip(texts(&records, &[])) {
            let (_, details) = event_fields::of(record, &LinkState::default());
            let values: Vec<u64> = details.numbers().map(|(_, value)| value).collect();
            assert!(values.len() <= VALUES.len(), "{record:?}");
            let filled = parts(&text, &values).into_iter().map(|part| match part {
                Part::Text(text) => text,
                Part::Value(position) => values[position].to_string(),
            });
            assert_eq!(filled.collect::<String>(), text);
        }
        assert_eq!(parts("n7 → [7] 007", &[7]), parts("n7 → [12] 007", &[12]));
    }

    #[test]
    fn each_band_ends_with_its_own_partition() {
        let (cut, base) = (What::Partitioned(Shape::Isolated), every_kind()[0]);
        let trace =
            [(cut, 1, 0), (cut, 2, 0), (What::Healed, 1, 2), (What::Settling, 0, 0), (What::Paused, 0, 0)];
        let bands = bands(&trace.map(|(what, a, b)| Record { what, a, b, ..base }));
        let bands: Vec<_> = bands.into_iter().map(|band| (band.from, band.to, band.nodes)).collect();
        assert_eq!(bands, [(0, 3, vec![0]), (1, 2, vec![1])]);
    }
}
