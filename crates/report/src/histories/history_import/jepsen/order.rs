//! The linearizability check treats the order of events in the file as real-time order. This module
//! validates that order against the events' `:index` and `:time` fields.

use super::{EventType, Operation};
use crate::histories::history_import::ParseError;
use crate::histories::history_import::notes::ImportNotes;
use std::collections::BTreeMap;

/// The event fields whose values increase monotonically through a history.
pub(super) const TIMESTAMP_FIELDS: [&str; 2] = ["index", "time"];

/// Checks that the event order in the file agrees with the `:index` and `:time` fields.
///
/// A thread logs an event shortly after timestamping it, so small inversions are normal and only add
/// a note. Two non-overlapping operations in reverse order are an error: logging delay cannot cause
/// that, but concatenating the logs of several clients or runs can.
pub(super) fn check_event_order(operations: &[Operation], notes: &mut ImportNotes) -> Result<(), ParseError> {
    let mut events = Vec::new();
    for (operation_index, operation) in operations.iter().enumerate() {
        events.push((&operation.invocation, operation_index));
        events.extend(
            operation.completion_of_type(EventType::Ok).map(|completion| (completion, operation_index)),
        );
    }
    events.sort_by_key(|(event, _)| event.sequence_number);
    for (field_index, field_name) in TIMESTAMP_FIELDS.into_iter().enumerate() {
        // Per key: the max timestamp so far, and the latest invocation among completed operations.
        let mut timestamps_by_key = BTreeMap::new();
        for &(event, operation_index) in &events {
            let (Some(timestamp), operation) = (event.timestamps[field_index], &operations[operation_index])
            else {
                continue;
            };
            let Operation { invocation, .. } = operation;
            let (max_timestamp, latest_invocation) =
                timestamps_by_key.entry(&invocation.key).or_insert((0, (0, 0)));
            if timestamp < *max_timestamp {
                notes.add_counted_note(
                    "`:time` or `:index` values out of order, judged in file order",
                    event.position,
                );
            }
            *max_timestamp = timestamp.max(*max_timestamp);
            let completed_at = operation
                .completion_of_type(EventType::Ok)
                .and_then(|completion| completion.timestamps[field_index]);
            if event.event_type == EventType::Ok {
                *latest_invocation =
                    (invocation.timestamps[field_index].unwrap_or(0), invocation.position.line)
                        .max(*latest_invocation);
            } else if completed_at.is_some_and(|completed_at| completed_at < latest_invocation.0) {
                let message = format!(
                    "the events are out of order: by `:{field_name}`, this precedes line {}",
                    latest_invocation.1
                );
                let help = format!("sort the events by `:{field_name}`, and judge each test run separately");
                return Err(ParseError::new(event.position, message, help));
            }
        }
    }
    Ok(())
}
