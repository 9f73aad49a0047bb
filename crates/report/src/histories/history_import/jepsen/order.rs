//! Checks that the order of the file, which is taken as real time, agrees with the events' own clocks.

use super::{EventType, Operation};
use crate::histories::history_import::ParseError;
use crate::histories::history_import::notes::Notes;
use std::collections::BTreeMap;

/// The event fields whose values increase monotonically through a history.
pub(super) const CLOCKS: [&str; 2] = ["index", "time"];

/// Checks the file order against each clock. Threads log an event shortly after timestamping it, so
/// small inversions only produce a note. That delay cannot reverse two whole operations, but
/// concatenating the logs of several clients or runs can, which is an error.
pub(super) fn check(operations: &[Operation], notes: &mut Notes) -> Result<(), ParseError> {
    let mut events = Vec::new();
    for (position, operation) in operations.iter().enumerate() {
        events.push((&operation.invocation, position));
        events.extend(operation.completed_as(EventType::Ok).map(|completion| (completion, position)));
    }
    events.sort_by_key(|(event, _)| event.sequence);
    for (clock, name) in CLOCKS.into_iter().enumerate() {
        // Per key: the max timestamp so far, and the latest invocation among completed operations.
        let mut by_key = BTreeMap::new();
        for &(event, position) in &events {
            let (Some(stamp), operation) = (event.clocks[clock], &operations[position]) else { continue };
            let Operation { invocation, .. } = operation;
            let (max_stamp, latest) = by_key.entry(&invocation.key).or_insert((0, (0, 0)));
            if stamp < *max_stamp {
                notes.count("`:time` or `:index` values out of order, judged in file order", event.position);
            }
            *max_stamp = stamp.max(*max_stamp);
            let end = operation.completed_as(EventType::Ok).and_then(|completion| completion.clocks[clock]);
            if event.kind == EventType::Ok {
                *latest = (invocation.clocks[clock].unwrap_or(0), invocation.position.line).max(*latest);
            } else if end.is_some_and(|end| end < latest.0) {
                let message =
                    format!("the events are out of order: by `:{name}`, this precedes line {}", latest.1);
                let help = format!("sort the events by `:{name}`, and judge each test run separately");
                return Err(ParseError::new(event.position, message, help));
            }
        }
    }
    Ok(())
}
