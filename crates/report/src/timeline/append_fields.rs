//! Tells a 0 in an AppendEntries from a field that the system omits, which the trace also has as 0.

use std::collections::BTreeMap;
use whitewater_sim::decoded::{Payload, TraceEvent};
use whitewater_sim::trace::Record;

/// Whether a 0 in each optional field of AppendEntries can be believed. By default, it cannot.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct AppendFields {
    has_prev_index: bool,
    has_count: bool,
}

impl AppendFields {
    /// A field is unknown if it is always 0, and a node went beyond the last index that a request seems to have.
    pub(crate) fn detect(records: &[Record]) -> Self {
        let appends = || records.iter().filter_map(append_of);
        let has_prev_index = appends().any(|(prev_index, _)| prev_index > 0);
        let has_count = appends().any(|(_, count)| count > 0);
        if has_prev_index && has_count || !is_any_request_exceeded(records) {
            return Self { has_prev_index: true, has_count: true };
        }
        Self { has_prev_index, has_count }
    }

    pub(crate) fn prev_index(self, value: u32) -> Option<u32> {
        (self.has_prev_index || value > 0).then_some(value)
    }

    pub(crate) fn count(self, value: u32) -> Option<u32> {
        (self.has_count || value > 0).then_some(value)
    }

    /// Returns true for an AppendEntries that is known to have no entries.
    pub(crate) fn is_heartbeat(self, record: &Record) -> bool {
        self.has_count && record.event().payload().is_some_and(Payload::is_heartbeat)
    }

    /// Names the unknown fields, as the header of the JSON events does.
    pub(crate) fn missing(self) -> impl Iterator<Item = &'static str> {
        [
            (self.has_prev_index, "prev_log_index of append_entries"),
            (self.has_count, "entries of append_entries"),
        ]
        .into_iter()
        .filter_map(|(is_known, name)| (!is_known).then_some(name))
    }
}

/// The prevLogIndex and the number of entries that the trace has for an AppendEntries.
fn append_of(record: &Record) -> Option<(u32, u32)> {
    let Payload::AppendEntries { prev_log_index, entries } = record.event().payload()? else { return None };
    Some((prev_log_index, entries))
}

fn is_any_request_exceeded(records: &[Record]) -> bool {
    // The step in which each node received its latest request, and that request's last index.
    let mut requests = BTreeMap::new();
    for record in records {
        #[expect(clippy::wildcard_enum_match_arm, reason = "no other event shows what a request contained")]
        let index = match record.event() {
            TraceEvent::Received { message } => {
                if let Payload::AppendEntries { prev_log_index, entries } = message.payload {
                    requests.insert(record.node, (record.step, prev_log_index.saturating_add(entries)));
                }
                continue;
            }
            TraceEvent::Wrote { from: Some(from), entries: count @ 1.., .. } => {
                from.saturating_add(count - 1)
            }
            TraceEvent::Sent { message } => match message.payload {
                Payload::AppendEntriesReply { success: Some(true), match_index } => match_index,
                _ => continue,
            },
            _ => continue,
        };
        if requests.get(&record.node).is_some_and(|(step, last)| *step == record.step && index > *last) {
            return true;
        }
    }
    false
}
