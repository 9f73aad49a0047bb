//! Edits to a recorded run. Each edit adds an action to the plan, which is then rerun and recorded.
//!
//! The action is scheduled one nanosecond after the debugger's current position. The run is
//! therefore unchanged up to that position, and the action precedes the next event. Other events
//! with the same virtual time as the current position still happen before the action.

use crate::debug::causes::InFlightMessage;
use crate::debug::command::MessageEdit;
use crate::debug::recording::record_stops;
use crate::debug::{Debugger, Response};
use crate::failures::capsule::recorded_failure;
use crate::recording::indexed_trace::sent_kind;
use whitewater_check::types::Nanos;
use whitewater_scenario::plan::{Action, Interference, MessageFilter, Plan, TimelineEntry, Trigger};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{Record, RecordKind};

/// A change that the user made to the recorded run.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct RunEdit {
    /// The action that the edit adds to the plan's timeline, with its time and duration.
    timeline_entry: TimelineEntry,
    /// The debugger's cursor when the user made the edit. Undo moves the cursor back there.
    cursor_before_edit: usize,
    /// The number of simulation steps that had run when the user made the edit.
    pub(crate) steps_before_edit: u32,
}

impl Debugger {
    /// Injects an action, such as a crash, one nanosecond after the debugger's current position.
    pub(crate) fn inject_action(&mut self, action: &Action, duration: Option<Nanos>) -> Response {
        let action_time = self.current_stop().time + 1;
        self.apply_edit(action.clone(), action_time, duration, |debugger| {
            let number = debugger.plan.timeline.len() as u32;
            let is_action_record =
                |record: &Record| record.time == action_time && record.event() == TraceEvent::Act { number };
            let trace = &debugger.stop_table.verdict.trace;
            let position = trace.iter().position(is_action_record)?;
            // An action that intercepts a message has no visible effect until a matching message is
            // sent. So the edit counts as effective as soon as the action itself appears in the trace.
            let is_intercept_rule = matches!(action, Action::Intercept(..));
            let is_effect_record = |record: &Record| {
                record.time == action_time && (is_intercept_rule || record.what != RecordKind::Act)
            };
            trace
                .iter()
                .any(is_effect_record)
                .then(|| debugger.stop_table.first_stop_where(|stop| stop.noted > position))
        })
    }

    /// Drops, holds or delivers the in-flight message with this number.
    pub(crate) fn edit_message(&mut self, edit: MessageEdit, message_number: usize) -> Response {
        let in_flight = match self.messages_in_flight() {
            Ok(in_flight) => in_flight,
            Err(reason) => return Response::Cannot(reason),
        };
        let Some(InFlightMessage { place: position, flight: in_flight_message, .. }) =
            in_flight.into_iter().find(|message| message.number == message_number)
        else {
            return Response::Cannot(format!("message {message_number} is not in flight; see `net`"));
        };
        let (message_filter, sent_at) = self.filter_for_message(position);
        let edit_time = self.current_stop().time + 1;
        let intercept_effect = match (edit, in_flight_message.copy) {
            (MessageEdit::Drop, false) => Interference::Drop,
            (MessageEdit::Hold, false) => Interference::Hold,
            (MessageEdit::Deliver, false) => Interference::Delay(edit_time - sent_at),
            (MessageEdit::Deliver, true) => Interference::Duplicate(edit_time - sent_at),
            (MessageEdit::Drop | MessageEdit::Hold, true) => {
                return Response::Cannot(format!(
                    "message {message_number} was already delivered; only `deliver` works on its duplicate"
                ));
            }
        };
        let records_before_edit = records_unaffected_by_edit(self.trace_so_far());
        let trace_len = self.current_stop().noted;
        self.apply_edit(
            Action::Intercept(message_filter.into(), intercept_effect),
            sent_at,
            None,
            |debugger| {
                let trace = &debugger.stop_table.verdict.trace;
                // The action that intercepts the message adds one trace record before the message is sent, so in
                // the edited run the send is at `position + 1`.
                let record_kind = trace.get(position + 1)?.what;
                if trace.get(..=trace_len).map(records_unaffected_by_edit)? != records_before_edit {
                    return None;
                }
                let is_arrival =
                    |record: &Record| (record.time, record.node) == (edit_time, in_flight_message.to);
                match edit {
                    MessageEdit::Drop | MessageEdit::Hold => {
                        matches!(record_kind, RecordKind::Dropped(_) | RecordKind::Held(_))
                            .then(|| debugger.stop_table.first_stop_where(|stop| stop.noted > trace_len))
                    }
                    MessageEdit::Deliver => trace[trace_len..]
                        .iter()
                        .any(is_arrival)
                        .then(|| debugger.stop_table.first_stop_where(|stop| stop.time >= edit_time)),
                }
            },
        )
    }

    /// Returns a filter that matches only the message whose send record is at this trace position, and
    /// the message's send time. The action that intercepts the message must be scheduled at that time.
    fn filter_for_message(&self, position: usize) -> (MessageFilter, Nanos) {
        let trace = &self.stop_table.verdict.trace;
        let Record { time, node: from, peer: to, term, .. } = trace[position];
        let message_kind = |record: &Record| sent_kind(record.what).map(|(kind, _)| kind);
        let is_matching_send = |record: &&Record| {
            (record.time, record.node, record.peer, record.term) == (time, from, to, term)
                && message_kind(record) == message_kind(&trace[position])
        };
        let matching_send_count = trace[..=position].iter().filter(is_matching_send).count() as u32;
        let message_filter = MessageFilter {
            kind: message_kind(&trace[position]),
            from: from.bit(),
            to: to.bit(),
            term: Some(u64::from(term)).filter(|term| *term > 0),
            nth: Some(matching_send_count),
        };
        (message_filter, time)
    }

    /// Undoes the user's most recent edit to the run.
    pub(crate) fn undo(&mut self) -> Response {
        let Some(edit) = self.edits.pop() else {
            return Response::Cannot("nothing to undo".to_owned());
        };
        if let Err(reason) = self.rerun_edited_plan() {
            return Response::Cannot(reason);
        }
        self.cursor = edit.cursor_before_edit.min(self.stop_table.last());
        Response::Undone
    }

    /// Returns the edited run as a scenario file, including its first violation, if any.
    pub(crate) fn to_scenario_text(&self) -> String {
        let verdict = &self.stop_table.verdict;
        let failure = verdict.failures().next().map(|failure| recorded_failure(verdict, failure));
        let description = match self.first_edit_step() {
            None => format!("Saved from the debugger: {}, seed {}.", self.plan.name, self.plan.seed),
            Some(step) => {
                format!(
                    "Saved from the debugger: {}, seed {}, modified after step {step}.",
                    self.plan.name, self.plan.seed
                )
            }
        };
        Scenario::format_plan_with(&self.plan, failure.as_ref(), &description, &self.exemptions)
    }

    /// Adds an action to the plan and reruns the plan. `find_new_cursor` returns the new cursor position, or
    /// `None` if the action had no effect, in which case the edit is undone.
    fn apply_edit(
        &mut self,
        action: Action,
        action_time: Nanos,
        duration: Option<Nanos>,
        find_new_cursor: impl FnOnce(&Self) -> Option<usize>,
    ) -> Response {
        let timeline_entry =
            TimelineEntry { duration, ..TimelineEntry::new(Trigger::At(action_time), action) };
        self.edits.push(RunEdit {
            timeline_entry,
            cursor_before_edit: self.cursor,
            steps_before_edit: self.current_stop().step,
        });
        if let Err(reason) = self.rerun_edited_plan() {
            return Response::Cannot(reason);
        }
        if let Some(new_cursor) = find_new_cursor(self) {
            self.cursor = new_cursor;
            return Response::Left;
        }
        let is_run_over = self.stop_table.verdict.time < action_time;
        if let Response::Cannot(reason) = self.undo() {
            return Response::Cannot(reason);
        }
        Response::Cannot(match is_run_over {
            true => "the run is over; step back with `rs` first".to_owned(),
            false => "no effect here: no node matches, an earlier step would change, or the settle \
                      phase has begun"
                .to_owned(),
        })
    }

    /// Reruns and records the edited plan, and recomputes the hits of all breakpoints.
    fn rerun_edited_plan(&mut self) -> Result<(), String> {
        let plan = self.edited_plan();
        let breakpoints: Vec<_> = self.breakpoints.iter().map(|breakpoint| &breakpoint.trap).collect();
        let (stop_table, log, hits) = record_stops(
            self.runner.as_mut(),
            plan.clone(),
            self.scenario.as_ref(),
            self.stop_on_invariant,
            &breakpoints,
        )
        .map_err(|error| error.to_string())?;
        self.breakpoints.iter_mut().zip(hits).for_each(|(breakpoint, hits)| breakpoint.hits = hits);
        (self.plan, self.stop_table, self.node_log) = (plan, stop_table, log);
        self.cached_states.clear();
        Ok(())
    }

    fn edited_plan(&self) -> Plan {
        let mut plan = self.original_plan.clone();
        plan.timeline.extend(self.edits.iter().map(|edit| edit.timeline_entry.clone()));
        plan
    }
}

/// Returns the trace records other than actions and message sends. Editing a message adds an action
/// record and changes a send record, but must not change any other record before the edit.
fn records_unaffected_by_edit(trace: &[Record]) -> Vec<Record> {
    let is_unaffected = |record: &&Record| record.what != RecordKind::Act && sent_kind(record.what).is_none();
    trace.iter().filter(is_unaffected).copied().collect()
}
