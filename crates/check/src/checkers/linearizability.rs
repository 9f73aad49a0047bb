//! Linearizability (§8): all answers that clients received fit one order, in which each operation comes after its
//! invocation and before its answer.
//!
//! The log is such an order. The place of an operation is the index of its first application. The place of a read that
//! did not go through the log is just after the index whose state it read. At the invocation of an operation, the
//! history stores the highest completed index. The operation must have its place after this index, and its answer must
//! be the result of the model. For an operation in the log the first condition always holds: indexes are applied in
//! order, and a command that no client asked for is not applied. For other reads it is checked. An operation without an
//! answer cannot violate anything. The cost of this check does not depend on the length of the run.
//!
//! This check is stricter than the property. A read that returns an old state is still correct if its key has not
//! changed since. So when the check rejects an answer, the [`judge`] judges all operations on the key. This is slow but
//! rare. If the judge finds no legal order, Linearizability is violated; otherwise, the early property Log Order is.
//! After a rejected answer, the check proves nothing about that key any more. The judge then judges the key's later
//! answers too, up to a limit.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::history::{Answer, Effect, History, Recorded};
use crate::linearize::{Call, Judgement, judge};
use crate::operation::{Operation, Value};
use crate::property::Property;
use crate::state::model::Model;
use crate::types::{At, Command, Index};

/// How many steps the judge's first search may take. Each search that gives up halves the limit of the next: the
/// history of a key only grows, and a search that finds an order or a contradiction mostly needs few steps.
const STEPS_MAX: u64 = 1 << 20;

/// The number of answers in a run for which the judge is called. A run with more rejected answers is broken in any
/// case.
const ASKED_MAX: u32 = 64;

/// The state that follows from the log, and the keys with a rejected answer.
#[derive(Clone, Debug, Default)]
pub(crate) struct Linearizability {
    model: Model,
    asked: u32,
    /// How many searches of the judge gave up.
    given_up: u32,
    /// Whether an answer was neither proven legal nor illegal.
    pub(crate) undecided: bool,
    /// The keys with a rejected answer, each with its first such answer.
    doubted: Vec<(u32, Evidence)>,
}

/// Why an answer was rejected, and the index that shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reason {
    /// No node has applied the operation, or no node has applied the index whose state was read.
    NoPlace,
    /// The state at this index was read, but a later index was complete when the client asked.
    TooOld(Index),
    /// At this index, the model has this other result.
    OtherResult(Index, Value),
}

impl Linearizability {
    pub(crate) fn reset(&mut self) {
        self.model.clear();
        (self.asked, self.given_up, self.undecided) = (0, 0, false);
        self.doubted.clear();
    }

    /// An operation takes effect. `index` is above all earlier ones. Returns the result of the model.
    #[inline]
    pub(crate) fn took_effect(&mut self, index: Index, operation: Operation) -> Value {
        self.model.apply(index, operation)
    }

    /// An operation received its first answer. `last` is the highest index that any node has applied.
    #[inline]
    pub(crate) fn answered(
        &mut self,
        recorded: &Recorded,
        last: Index,
        history: &History,
        findings: &mut Findings,
    ) {
        let Some(answer) = recorded.answer else { return };
        findings.observe(Property::Linearizability);
        findings.observe(Property::LogOrder);
        let reason = self.weigh(recorded, answer, last).err();
        if reason.is_some() || !self.doubted.is_empty() {
            self.look_closer(recorded, answer, reason, history, findings);
        }
    }

    #[inline]
    fn weigh(&self, recorded: &Recorded, answer: Answer, last: Index) -> Result<(), Reason> {
        let index = recorded.completed().filter(|&index| index <= last).ok_or(Reason::NoPlace)?;
        let result = match (answer.read_at, recorded.effect) {
            (Some(_), _) if index < recorded.bound => return Err(Reason::TooOld(index)),
            (Some(_), _) => self.model.as_of(recorded.operation.key(), index).value,
            // The client asked before any node applied the operation, so its index is above all that was complete then.
            (None, Some(effect)) => effect.result,
            (None, None) => return Err(Reason::NoPlace),
        };
        if answer.result == result { Ok(()) } else { Err(Reason::OtherResult(index, result)) }
    }

    /// Judges an answer that was rejected, or an answer in a run with an earlier rejected one.
    #[cold]
    fn look_closer(
        &mut self,
        recorded: &Recorded,
        answer: Answer,
        reason: Option<Reason>,
        history: &History,
        findings: &mut Findings,
    ) {
        let key = recorded.operation.key();
        let doubted = self.doubted.iter().position(|&(doubted, _)| doubted == key);
        if reason.is_none() && doubted.is_none() {
            return;
        }
        let judgement = self.ask(key, history);
        self.undecided |= judgement == Judgement::Undecided;
        let property = match (&judgement, reason) {
            (Judgement::Illegal { .. }, _) => Property::Linearizability,
            (Judgement::Legal | Judgement::Undecided, Some(_)) => Property::LogOrder,
            (Judgement::Legal | Judgement::Undecided, None) => return,
        };
        let told = || told(recorded, answer, judgement == Judgement::Undecided);
        findings.report(property, answer.at, || {
            let doubted = || doubted.map(|row| self.doubted[row].1);
            let reasoned = |reason| self.contradiction(recorded, answer, reason, history);
            let other = reason.map(reasoned).or_else(doubted);
            other.into_iter().chain([told()]).collect()
        });
        if doubted.is_none() {
            self.doubted.push((key, told()));
        }
    }

    /// Calls the judge for all operations on a key so far.
    fn ask(&mut self, key: u32, history: &History) -> Judgement {
        if self.asked == ASKED_MAX {
            return Judgement::Undecided;
        }
        self.asked += 1;
        let on_key = history.operations().filter(|recorded| recorded.operation.key() == key);
        let judgement = judge(&on_key.map(call).collect::<Vec<_>>(), STEPS_MAX >> self.given_up);
        self.given_up += u32::from(judgement == Judgement::Undecided);
        judgement
    }

    /// The fact that contradicts an answer.
    fn contradiction(
        &self,
        recorded: &Recorded,
        answer: Answer,
        reason: Reason,
        history: &History,
    ) -> Evidence {
        let (command, operation) = (recorded.command, recorded.operation);
        match (reason, answer.read_at) {
            (Reason::NoPlace, Some(index)) => Evidence::new(answer.at, Statement::ReadAhead { index }),
            (Reason::NoPlace, None) => {
                Evidence::new(recorded.invoked, Statement::AskedOnly { command, operation })
            }
            (Reason::TooOld(index), _) => {
                let Some((newer, done)) = newer(recorded, index, history) else {
                    let done = Statement::DoneBefore { index: recorded.bound };
                    return Evidence::new(recorded.invoked, done);
                };
                let Recorded { command, operation, .. } = newer;
                let says = Statement::ReadTooOld { command, operation, done, read_at: index };
                Evidence::new(newer.answer.map_or(recorded.invoked, |answer| answer.at), says)
            }
            (Reason::OtherResult(index, result), Some(_)) => {
                let since = self.model.as_of(operation.key(), index).index;
                let wrote = |effect: Effect| (effect.index == since).then_some(effect.at);
                let at = history.operations().find_map(|recorded| wrote(recorded.effect?));
                let says = Statement::KeyIs { key: operation.key(), value: result, index };
                Evidence::new(at.unwrap_or(recorded.invoked), says)
            }
            (Reason::OtherResult(index, result), None) => {
                let at = recorded.effect.map_or(recorded.invoked, |effect| effect.at);
                Evidence::new(at, Statement::LogAnswers { command, operation, result, index })
            }
        }
    }
}

/// The part of an operation that the judge may see.
pub(crate) fn call(recorded: Recorded) -> Call {
    Call {
        operation: recorded.operation,
        invoked: recorded.invoked_order,
        answered: recorded.answer.map(|answer| (answer.order, answer.result)),
    }
}

/// The complete operation that shows that a read at `index` was too old, with its place in the log. This is the last
/// one that may have changed the same key; if there is none, the last one on any key.
fn newer(recorded: &Recorded, index: Index, history: &History) -> Option<(Recorded, Index)> {
    let asked = recorded.invoked_order;
    let done = |other: Recorded| {
        let done = other.answer.is_some_and(|answer| answer.order < asked);
        let place = other.completed().filter(|&place| done && (index..=recorded.bound).contains(&place))?;
        let same = other.operation.key() == recorded.operation.key() && !other.operation.is_read();
        Some(((same && place > index, place), other))
    };
    let ((_, place), other) = history.operations().filter_map(done).max_by_key(|(rank, _)| *rank)?;
    Some((other, place))
}

/// The fact that a client received this answer, and whether the judge ran out of steps.
fn told(recorded: &Recorded, answer: Answer, undecided: bool) -> Evidence {
    let Recorded { command, operation, .. } = *recorded;
    Evidence::new(answer.at, Statement::Answered { command, operation, result: answer.result, undecided })
}

/// Reports a node that applied or answered a command that no client asked for.
#[cold]
pub(crate) fn nobody_asked(at: At, command: Command, did: Statement, findings: &mut Findings) {
    let asked = Statement::NobodyAsked { command };
    findings.report(Property::Linearizability, at, || vec![Evidence::new(at, asked), Evidence::new(at, did)]);
}
