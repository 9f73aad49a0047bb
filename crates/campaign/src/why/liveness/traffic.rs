//! Says which messages made up a run's traffic, for a missed bound on their number or their bytes.

use crate::recording::indexed_trace::is_sent;
use crate::text::{format_number, pluralize};
use crate::why::format::{join_list, message_name};
use crate::why::message_fields::ReportedFields;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use whitewater_scenario::measure::Measure;
use whitewater_sim::trace::{Record, RecordKind};

pub(super) fn is_about_traffic(measure: Measure) -> bool {
    matches!(measure, Measure::MessagesPerRequest | Measure::LinkBytes | Measure::LinkQueue)
}

/// Counts the messages of each kind, most frequent first. The entries show a leader that repeats them.
pub(super) fn describe_traffic(fields: ReportedFields, records: &[Record]) -> String {
    let mut counts = BTreeMap::<String, (u64, u64)>::new();
    for record in records.iter().filter(|record| is_sent(record)) {
        let (messages, entries) = counts.entry(message_name(record)).or_default();
        *messages += 1;
        if let Some(count) = fields.read(record).entry_count() {
            *entries += count;
        }
    }
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, (messages, _))| Reverse(*messages));
    let kinds = counts.iter().map(|(name, (messages, entries))| match entries {
        0 => format!("{} {name}", format_number(*messages)),
        _ => format!("{} {name} with {} in all", format_number(*messages), pluralize(*entries, "entry")),
    });
    let kinds = if counts.is_empty() { "nothing".to_owned() } else { join_list(kinds) };
    let requests = records.iter().filter(|record| record.what == RecordKind::Asked).count();
    format!("so far, for {}, the nodes have sent {kinds}", pluralize(requests as u64, "request"))
}
