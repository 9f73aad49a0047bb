//! Edits to a recorded run. Each edit adds an action to the plan, which is then rerun and recorded.
//!
//! The action is scheduled one nanosecond after the current stop. The run is therefore unchanged up
//! to that stop, and the action precedes the next event. Events with the same virtual time count as
//! part of the stop.

use crate::debug::causes::InFlightMessage;
use crate::debug::command::MessageEdit;
use crate::debug::recording::record;
use crate::debug::{Debugger, Response};
use crate::failures::capsule::recorded_failure;
use crate::recording::indexed_trace::sent_kind;
use crate::why::evaluate_single_run;
use whitewater_check::types::Nanos;
use whitewater_scenario::plan::{Action, Interference, MessageFilter, Plan, TimelineEntry, Trigger};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{Record, RecordKind};

/// A change that the user made to the recorded run.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Edit {
    /// The entry added to the timeline.
    entry: TimelineEntry,
    /// The stop at which the user made the edit. Undo returns to it.
    stop: usize,
    /// The number of steps before that stop.
    pub(crate) step: u32,
}

impl Debugger {
    /// Applies an action to the cluster right after the current stop.
    pub(crate) fn inject_action(&mut self, action: &Action, duration: Option<Nanos>) -> Response {
        let at = self.current_stop().time + 1;
        self.apply_edit(action.clone(), at, duration, |debugger| {
            let number = debugger.plan.actions().count() as u32;
            let is_action_record =
                |record: &Record| record.time == at && record.event() == TraceEvent::Act { number };
            let trace = &debugger.stop_index.verdict.trace;
            let position = trace.iter().position(is_action_record)?;
            // An intercept rule leaves no record of its effect until a matching message is sent.
            let is_rule = matches!(action, Action::Intercept(..));
            let is_effect =
                |record: &Record| record.time == at && (is_rule || record.what != RecordKind::Act);
            trace
                .iter()
                .any(is_effect)
                .then(|| debugger.stop_index.first_stop_where(|stop| stop.noted > position))
        })
    }

    /// Drops, holds or delivers the in-flight message with this number.
    pub(crate) fn edit_message(&mut self, edit: MessageEdit, number: usize) -> Response {
        let in_flight = match self.in_flight() {
            Ok(in_flight) => in_flight,
            Err(reason) => return Response::Cannot(reason),
        };
        let Some(InFlightMessage { place: position, flight, .. }) =
            in_flight.into_iter().find(|message| message.number == number)
        else {
            return Response::Cannot(format!("message {number} is not in flight; see `net`"));
        };
        let (selector, sent_at) = self.message_selector(position);
        let now = self.current_stop().time + 1;
        let interference = match (edit, flight.copy) {
            (MessageEdit::Drop, false) => Interference::Drop,
            (MessageEdit::Hold, false) => Interference::Hold,
            (MessageEdit::Deliver, false) => Interference::Delay(now - sent_at),
            (MessageEdit::Deliver, true) => Interference::Duplicate(now - sent_at),
            (MessageEdit::Drop | MessageEdit::Hold, true) => {
                return Response::Cannot(format!(
                    "message {number} was already delivered; only `deliver` works on its duplicate"
                ));
            }
        };
        let records_before = stable_records(self.trace_so_far());
        let trace_len = self.current_stop().noted;
        self.apply_edit(Action::Intercept(selector, interference), sent_at, None, |debugger| {
            let trace = &debugger.stop_index.verdict.trace;
            // The action's own record precedes the message's record and shifts it by one.
            let record_kind = trace.get(position + 1)?.what;
            if trace.get(..=trace_len).map(stable_records)? != records_before {
                return None;
            }
            let arrives = |record: &Record| (record.time, record.node) == (now, flight.to);
            match edit {
                MessageEdit::Drop | MessageEdit::Hold => {
                    matches!(record_kind, RecordKind::Dropped(_) | RecordKind::Held(_))
                        .then(|| debugger.stop_index.first_stop_where(|stop| stop.noted > trace_len))
                }
                MessageEdit::Deliver => trace[trace_len..]
                    .iter()
                    .any(arrives)
                    .then(|| debugger.stop_index.first_stop_where(|stop| stop.time >= now)),
            }
        })
    }

    /// Returns a selector for the message whose send record is at this trace position, and its send
    /// time. The intercept action must be scheduled at that time.
    fn message_selector(&self, position: usize) -> (MessageFilter, Nanos) {
        let trace = &self.stop_index.verdict.trace;
        let Record { time, node: from, peer: to, term, .. } = trace[position];
        let message_kind = |record: &Record| sent_kind(record.what).map(|(message_kind, _)| message_kind);
        let is_similar = |record: &&Record| {
            (record.time, record.node, record.peer, record.term) == (time, from, to, term)
                && message_kind(record) == message_kind(&trace[position])
        };
        let nth = trace[..=position].iter().filter(is_similar).count() as u32;
        let selector = MessageFilter {
            kind: message_kind(&trace[position]),
            from: from.bit(),
            to: to.bit(),
            term: Some(u64::from(term)).filter(|term| *term > 0),
            nth: Some(nth),
        };
        (selector, time)
    }

    /// Undoes the last change.
    pub(crate) fn undo(&mut self) -> Response {
        let Some(edit) = self.edits.pop() else {
            return Response::Cannot("nothing to undo".to_owned());
        };
        if let Err(reason) = self.rerun() {
            return Response::Cannot(reason);
        }
        self.cursor = edit.stop.min(self.stop_index.last());
        Response::Undone
    }

    /// Returns the edited run as a scenario file, including its first violation, if any.
    pub(crate) fn to_scenario_text(&self) -> String {
        let verdict = &self.stop_index.verdict;
        let failure = verdict.failures().next().map(|finding| recorded_failure(verdict, finding));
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

    /// Adds an action to the plan and reruns it. The callback returns the stop to move to, or `None`
    /// if the action had no effect, in which case the edit is undone.
    fn apply_edit(
        &mut self,
        action: Action,
        at: Nanos,
        duration: Option<Nanos>,
        target_stop: impl FnOnce(&Self) -> Option<usize>,
    ) -> Response {
        let entry =
            TimelineEntry { due: Trigger::At(at), act: action, lasts: duration, standing: false, note: None };
        self.edits.push(Edit { entry, stop: self.cursor, step: self.current_stop().step });
        if let Err(reason) = self.rerun() {
            return Response::Cannot(reason);
        }
        if let Some(stop) = target_stop(self) {
            self.cursor = stop;
            return Response::Left;
        }
        let is_run_over = self.stop_index.verdict.time < at;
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
    fn rerun(&mut self) -> Result<(), String> {
        let plan = self.edited_plan();
        let breakpoints: Vec<_> = self.breakpoints.iter().map(|breakpoint| &breakpoint.trap).collect();
        let (mut stop_index, log, hits) =
            record(self.runner.as_mut(), plan.clone(), self.stop_early, &breakpoints)
                .map_err(|error| error.to_string())?;
        evaluate_single_run(&mut stop_index.verdict, self.checks_sometimes);
        self.breakpoints.iter_mut().zip(hits).for_each(|(breakpoint, hits)| breakpoint.hits = hits);
        (self.plan, self.stop_index, self.log, self.cached_cluster) = (plan, stop_index, log, None);
        self.refresh_condition_breaks()
    }

    fn edited_plan(&self) -> Plan {
        let mut plan = self.original_plan.clone();
        // Entries that only carry an expectation stay at the end.
        let end = plan.actions().count();
        plan.timeline.splice(end..end, self.edits.iter().map(|edit| edit.entry.clone()));
        plan
    }
}

/// The records of a trace, except actions and message sends. Editing a message changes its send
/// record, but all other records before the edit must stay the same.
fn stable_records(trace: &[Record]) -> Vec<Record> {
    let is_stable = |record: &&Record| record.what != RecordKind::Act && sent_kind(record.what).is_none();
    trace.iter().filter(is_stable).copied().collect()
}
