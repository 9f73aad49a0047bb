//! Changes to a recorded run. Each change adds an act to the plan, and the changed plan is run and recorded again.
//!
//! The act is due one nanosecond after the moment at which the user asked for it. So the run up to that moment stays
//! the same, and the act comes before the next event. Events at the same virtual time belong to the moment.

use crate::debug::causes::Airborne;
use crate::debug::command::Meddling;
use crate::debug::recording::record;
use crate::debug::{Answer, Debugger};
use crate::failures::capsule::found;
use crate::recording::tape::left;
use crate::why::judge_alone;
use whitewater_check::types::Nanos;
use whitewater_scenario::plan::{Act, Due, Interference, MessagePick, Plan, TimelineAct};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{Record, What};

/// A change that the user made to the recorded run.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Edit {
    /// The act that is added to the timeline.
    act: TimelineAct,
    /// The moment at which the user made the change. Undo returns to it.
    moment: usize,
    /// The number of steps before that moment.
    pub(crate) step: u32,
}

impl Debugger {
    /// Applies an act to the cluster right after the current moment.
    pub(crate) fn act(&mut self, act: &Act, lasts: Option<Nanos>) -> Answer {
        let at = self.moment().time + 1;
        self.edit(act.clone(), at, lasts, |debugger| {
            let number = debugger.plan.actions().count() as u32;
            let is_it = |record: &Record| record.time == at && record.event() == TraceEvent::Act { number };
            let trace = &debugger.recording.verdict.trace;
            let place = trace.iter().position(is_it)?;
            // A rule for messages leaves no record until one is sent.
            let is_rule = matches!(act, Act::Intercept(..));
            let comes_of_it = |record: &Record| record.time == at && (is_rule || record.what != What::Act);
            trace.iter().any(comes_of_it).then(|| debugger.recording.first(|moment| moment.noted > place))
        })
    }

    /// Changes the fate of the message with this number. The message must be on its way.
    pub(crate) fn meddle(&mut self, meddling: Meddling, number: usize) -> Answer {
        let flying = match self.net() {
            Ok(flying) => flying,
            Err(why) => return Answer::Cannot(why),
        };
        let Some(Airborne { place, flight, .. }) = flying.into_iter().find(|one| one.number == number) else {
            return Answer::Cannot(format!("message {number} is not in flight; see `net`"));
        };
        let (pick, sent) = self.address(place);
        let now = self.moment().time + 1;
        let interference = match (meddling, flight.copy) {
            (Meddling::Drop, false) => Interference::Drop,
            (Meddling::Hold, false) => Interference::Hold,
            (Meddling::Deliver, false) => Interference::Delay(now - sent),
            (Meddling::Deliver, true) => Interference::Duplicate(now - sent),
            (Meddling::Drop | Meddling::Hold, true) => {
                return Answer::Cannot(format!(
                    "message {number} was already delivered; only `deliver` works on its duplicate"
                ));
            }
        };
        let past = happened(self.past());
        let noted = self.moment().noted;
        self.edit(Act::Intercept(pick, interference), sent, None, |debugger| {
            let trace = &debugger.recording.verdict.trace;
            // The act has a record of its own, which stands before the record of the message.
            let told = trace.get(place + 1)?.what;
            if trace.get(..=noted).map(happened)? != past {
                return None;
            }
            let arrives = |record: &Record| (record.time, record.node) == (now, flight.to);
            match meddling {
                Meddling::Drop | Meddling::Hold => matches!(told, What::Dropped(_) | What::Held(_))
                    .then(|| debugger.recording.first(|moment| moment.noted > noted)),
                Meddling::Deliver => trace[noted..]
                    .iter()
                    .any(arrives)
                    .then(|| debugger.recording.first(|moment| moment.time >= now)),
            }
        })
    }

    /// Returns how an act can pick the message that was sent in the record at `place`, and the time of its sending. The
    /// act is due at that time.
    fn address(&self, place: usize) -> (MessagePick, Nanos) {
        let trace = &self.recording.verdict.trace;
        let Record { time, node: from, peer: to, term, .. } = trace[place];
        let kind = |record: &Record| left(record.what).map(|(kind, _)| kind);
        let alike = |record: &&Record| {
            (record.time, record.node, record.peer, record.term) == (time, from, to, term)
                && kind(record) == kind(&trace[place])
        };
        let nth = trace[..=place].iter().filter(alike).count() as u32;
        let pick = MessagePick {
            kind: kind(&trace[place]),
            from: from.bit(),
            to: to.bit(),
            term: Some(u64::from(term)).filter(|term| *term > 0),
            nth: Some(nth),
        };
        (pick, time)
    }

    /// Undoes the last change.
    pub(crate) fn undo(&mut self) -> Answer {
        let Some(edit) = self.edits.pop() else {
            return Answer::Cannot("nothing to undo".to_owned());
        };
        if let Err(why) = self.run_again() {
            return Answer::Cannot(why);
        }
        self.cursor = edit.moment.min(self.recording.last());
        Answer::Undone
    }

    /// Returns the run with all changes as a scenario file. It includes the first finding, if there is one.
    pub(crate) fn written(&self) -> String {
        let verdict = &self.recording.verdict;
        let found = verdict.failures().next().map(|finding| found(verdict, finding));
        let about = match self.left_at() {
            None => format!("Saved from the debugger: {}, seed {}.", self.plan.name, self.plan.seed),
            Some(step) => {
                format!(
                    "Saved from the debugger: {}, seed {}, modified after step {step}.",
                    self.plan.name, self.plan.seed
                )
            }
        };
        Scenario::written_with(&self.plan, found.as_ref(), &about, &self.exemptions)
    }

    /// Adds an act to the plan and runs the plan again. `arrives` returns the moment to go to. If it returns `None`,
    /// the act had no effect and is removed again.
    fn edit(
        &mut self,
        act: Act,
        at: Nanos,
        lasts: Option<Nanos>,
        arrives: impl FnOnce(&Self) -> Option<usize>,
    ) -> Answer {
        let act = TimelineAct { due: Due::At(at), act, lasts, standing: false, note: None };
        self.edits.push(Edit { act, moment: self.cursor, step: self.moment().step });
        if let Err(why) = self.run_again() {
            return Answer::Cannot(why);
        }
        if let Some(moment) = arrives(self) {
            self.cursor = moment;
            return Answer::Left;
        }
        let over = self.recording.verdict.time < at;
        if let Answer::Cannot(why) = self.undo() {
            return Answer::Cannot(why);
        }
        Answer::Cannot(match over {
            true => "the run is over; step back with `rs` first".to_owned(),
            false => "no effect here: no node matches, an earlier step would change, or the settle \
                      phase has begun"
                .to_owned(),
        })
    }

    /// Runs and records the plan with all changes, and finds the hits of all breaks again.
    fn run_again(&mut self) -> Result<(), String> {
        let plan = self.edited();
        let traps: Vec<_> = self.breaks.iter().map(|one| &one.trap).collect();
        let (mut recording, log, hits) = record(self.runner.as_mut(), plan.clone(), self.stop_early, &traps)
            .map_err(|refusal| refusal.to_string())?;
        judge_alone(&mut recording.verdict, self.judges_sometimes);
        self.breaks.iter_mut().zip(hits).for_each(|(one, hits)| one.hits = hits);
        (self.plan, self.recording, self.log, self.still) = (plan, recording, log, None);
        self.refresh_condition_breaks()
    }

    fn edited(&self) -> Plan {
        let mut plan = self.recorded.clone();
        // Entries that only carry an expectation stay at the end.
        let end = plan.actions().count();
        plan.timeline.splice(end..end, self.edits.iter().map(|edit| edit.act.clone()));
        plan
    }
}

/// The records of a trace without acts and without sent messages. The record of a changed message becomes a different
/// one, but everything that happened before the change must stay the same.
fn happened(trace: &[Record]) -> Vec<Record> {
    let stays = |record: &&Record| record.what != What::Act && left(record.what).is_none();
    trace.iter().filter(stays).copied().collect()
}
