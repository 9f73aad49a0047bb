//! Describes a message storm: the in-flight messages of a run that has exceeded a resource limit.

use crate::environment::Environment;
use crate::environment::node_messages::Envelope;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use whitewater_check::observe::Kind;

/// The maximum number of (message kind, link) pairs that the description of a message storm lists.
const MAX_LISTED_LINKS: usize = 3;

/// Describes the exceeded resource limit, and the message kinds and links with the most messages in
/// flight.
pub(crate) fn describe_message_storm(environment: &Environment, limit_description: &str) -> String {
    let mut counts = BTreeMap::new();
    for Envelope { info, from, to, .. } in environment.messages.used_values() {
        *counts.entry((info.kind, *from, *to)).or_insert(0_usize) += 1;
    }
    let mut counts: Vec<_> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| Reverse(*count));
    let busiest_links =
        counts.iter().take(MAX_LISTED_LINKS).map(|((kind, from, to), count)| match *kind == Kind::Other {
            true => format!("{count} from {from} to {to}"),
            false => format!("{count} {} from {from} to {to}", kind.name()),
        });
    format!(
        "message storm: {limit_description}; busiest links: {}",
        busiest_links.collect::<Vec<_>>().join(", ")
    )
}

/// Returns true if in-flight messages hold more than half of all log entries in memory.
pub(crate) fn are_most_entries_in_messages(environment: &Environment) -> bool {
    let entries_in_messages: u64 =
        environment.messages.used_values().map(|message| u64::from(message.info.entries)).sum();
    entries_in_messages > environment.stored_entry_count / 2
}
