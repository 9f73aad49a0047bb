//! Describes the messages in flight when a run exceeds a limit.

use crate::environment::Environment;
use crate::environment::node_messages::Envelope;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use whitewater_check::observe::Kind;

/// How many combinations of kind and link are named.
const MAX_LISTED: usize = 3;

/// Reports the exceeded `limit`, and the message kinds and links with the most messages in flight.
pub(crate) fn describe_message_storm(environment: &Environment, limit: &str) -> String {
    let mut counts = BTreeMap::new();
    for Envelope { info, from, to, .. } in environment.messages.occupied() {
        *counts.entry((info.kind, *from, *to)).or_insert(0_usize) += 1;
    }
    let mut counts: Vec<_> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| Reverse(*count));
    let listed = counts.iter().take(MAX_LISTED).map(|((kind, from, to), count)| match *kind == Kind::Other {
        true => format!("{count} from {from} to {to}"),
        false => format!("{count} {} from {from} to {to}", kind.name()),
    });
    format!("message storm: {limit}; busiest links: {}", listed.collect::<Vec<_>>().join(", "))
}

/// Returns true if more than half of the entries in memory are in messages.
pub(crate) fn messages_fill_memory(environment: &Environment) -> bool {
    let carried: u64 = environment.messages.occupied().map(|message| u64::from(message.info.entries)).sum();
    carried > environment.stored_entries / 2
}
