//! Says which messages made up a run's traffic, and what each node did during a period that took too long.

use crate::recording::indexed_trace::is_sent;
use crate::text::{format_number, pluralize};
use crate::why::format::{join_list, message_name};
use crate::why::message_fields::{Message, ReportedFields};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use whitewater_check::observe::Kind;
use whitewater_check::types::NodeId;
use whitewater_scenario::measure::Measure;
use whitewater_sim::trace::{Record, RecordKind};

pub(super) fn is_about_traffic(measure: Measure) -> bool {
    matches!(measure, Measure::MessagesPerRequest | Measure::LinkBytes | Measure::LinkQueue)
}

/// Counts the messages of each kind, most frequent first. The entries show a leader that repeats them.
fn count_messages<'a>(fields: ReportedFields, records: impl Iterator<Item = &'a Record>) -> Vec<String> {
    let mut counts = BTreeMap::<String, (u64, u64)>::new();
    for record in records.filter(|record| is_sent(record)) {
        let message = fields.read(record);
        let name = if matches!(message, Message::AppendEntries { count: Some(0), .. }) {
            "empty AppendEntries".to_owned()
        } else if record.what.message() == Some(Kind::AppendEntriesReply) && record.granted() == Some(false) {
            "AppendEntries rejection".to_owned()
        } else {
            message_name(record)
        };
        let (messages, entries) = counts.entry(name).or_default();
        *messages += 1;
        *entries += message.entry_count().unwrap_or(0);
    }
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, (messages, _))| Reverse(*messages));
    let describe = |(name, (messages, entries)): (String, (u64, u64))| {
        // The name of an RPC has no plural.
        let is_noun = name.ends_with(" rejection") || name.ends_with(" reply") || name == "message";
        let count =
            if is_noun { pluralize(messages, &name) } else { format!("{} {name}", format_number(messages)) };
        if entries == 0 { count } else { format!("{count} with {} in all", pluralize(entries, "entry")) }
    };
    counts.into_iter().map(describe).collect()
}

pub(super) fn describe_traffic(fields: ReportedFields, records: &[Record]) -> String {
    let kinds = count_messages(fields, records.iter());
    let kinds = if kinds.is_empty() { "nothing".to_owned() } else { join_list(kinds) };
    let requests = records.iter().filter(|record| record.what == RecordKind::Asked).count();
    format!("so far, for {}, the nodes have sent {kinds}", pluralize(requests as u64, "request"))
}

/// Sums up what `node` has done in `records`. `None` if there is nothing to say.
pub(super) fn describe_activity(fields: ReportedFields, records: &[Record], node: NodeId) -> Option<String> {
    let own_records = || records.iter().filter(|record| record.node == node);
    let kinds = count_messages(fields, own_records());
    let mut parts = Vec::from_iter((!kinds.is_empty()).then(|| format!("sent {}", join_list(kinds))));
    for (kind, verb, noun) in [
        (RecordKind::Refused, "refused", "request"),
        (RecordKind::Synced, "completed", "fsync"),
        (RecordKind::WroteSnapshot, "written", "snapshot"),
        (RecordKind::Applied, "applied", "entry"),
    ] {
        let count = own_records().filter(|record| record.what == kind).count() as u64;
        parts.extend((count > 0).then(|| format!("{verb} {}", pluralize(count, noun))));
    }
    (!parts.is_empty()).then(|| format!("{node} has meanwhile {}", parts.join("; ")))
}
