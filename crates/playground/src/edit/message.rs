//! Drops, delays or duplicates one message, by adding an interception just before it is sent.

use super::{millis_to_nanos, move_past_records, move_to_stop};
use serde::Deserialize;
use whitewater_campaign::debug::command::Command;
use whitewater_campaign::debug::{Debugger, Response};
use whitewater_campaign::recording::indexed_trace::{is_sent, sent_kind};
use whitewater_scenario::plan::{Action, Interference, MessageFilter};
use whitewater_sim::trace::{Record, RecordKind};

const NO_EFFECT: &str = "That has no effect on this message: it is already lost or delayed, its connection never \
                         duplicates messages, or the run or its faults end first.";

#[derive(Deserialize)]
pub(crate) struct MessageEdit {
    /// The trace index of the record in which the message is sent.
    sent: usize,
    #[serde(flatten)]
    fault: MessageFault,
}

/// `takes_ms` is the latency of the delayed message or of the copy, in simulated milliseconds.
#[derive(Clone, Copy, Deserialize)]
#[serde(tag = "action", rename_all = "snake_case")]
enum MessageFault {
    Drop,
    Delay { takes_ms: u32 },
    Duplicate { takes_ms: u32 },
}

impl MessageEdit {
    pub(super) fn apply(&self, debugger: &mut Debugger) -> Result<(), String> {
        let old_trace = debugger.stop_table().verdict.trace.clone();
        let send = old_trace.get(self.sent).filter(|record| is_sent(record));
        let send = send.ok_or("No message is sent at that point of the run.")?;
        // The debugger acts 1 ns after a stop. That must be strictly before the send, because an action
        // at the same time, such as a forced timeout, would run first and could send the message.
        let stops = &debugger.stop_table().stops;
        let stop_index = stops.partition_point(|stop| stop.time + 1 < send.time).checked_sub(1);
        let stop_index = stop_index.ok_or("A message that is sent at the very start cannot be changed.")?;
        let filter = filter_for_last_send(send, &old_trace[stops[stop_index].noted..=self.sent]);
        let interference = match self.fault {
            MessageFault::Drop => Interference::Drop,
            MessageFault::Delay { takes_ms } => Interference::Delay(millis_to_nanos(takes_ms)),
            MessageFault::Duplicate { takes_ms } => Interference::Duplicate(millis_to_nanos(takes_ms)),
        };
        move_to_stop(debugger, stop_index);
        let response = debugger.dispatch(&Command::Act(Action::Intercept(filter.into(), interference), None));
        // The debugger accepts an interception even if it changes no message.
        let new_trace = &debugger.stop_table().verdict.trace;
        if matches!(response, Response::Cannot(_))
            || without_actions(new_trace).eq(without_actions(&old_trace))
        {
            return Err(NO_EFFECT.to_owned());
        }
        // The interception adds one record before the send.
        move_past_records(debugger, self.sent + 2);
        Ok(())
    }
}

/// Returns a filter that selects only `send`, if it becomes active just before `records`, which end with `send`.
fn filter_for_last_send(send: &Record, records: &[Record]) -> MessageFilter {
    let kind_of = |record: &Record| sent_kind(record.what).map(|(kind, _)| kind);
    let is_match = |record: &&Record| {
        is_sent(record)
            && (record.node, record.peer, kind_of(record)) == (send.node, send.peer, kind_of(send))
    };
    MessageFilter {
        kind: kind_of(send),
        from: send.node.bit(),
        to: send.peer.bit(),
        term: None,
        nth: Some(records.iter().filter(is_match).count() as u32),
    }
}

fn without_actions(trace: &[Record]) -> impl Iterator<Item = &Record> {
    trace.iter().filter(|record| record.what != RecordKind::Act)
}
