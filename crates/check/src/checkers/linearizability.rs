//! Linearizability (§8): all client responses fit one order, in which each operation takes effect
//! between its invocation and its response.
//!
//! The log is such an order. An operation's position is the index of its first application. A read that
//! bypassed the log is positioned just after the index whose state it read. When an operation is
//! invoked, the history stores the highest completed index. The operation must be positioned after this
//! index, and its response must match the model. For logged operations the first condition always holds:
//! indexes are applied in order, and only commands that a client sent are applied. For other reads it is
//! checked. An operation without a response cannot violate anything. The cost of this check does not
//! depend on the length of the run.
//!
//! This check is stricter than the property: a stale read is still correct if its key has not changed
//! since. So when a response does not match the log, [`check_history`] searches all operations on the key, which
//! is slow but rare. If there is no linearization, Linearizability is violated; otherwise the protocol
//! invariant Log Order is. After a mismatch, the log proves nothing about that key, so its later
//! responses are searched too, up to a limit.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::history::{Effect, History, OperationRecord, Response};
use crate::linearize::{Call, HistoryVerdict, check_history};
use crate::operation::{Operation, Value};
use crate::property::Property;
use crate::state::model::Model;
use crate::types::{At, Command, Index};

/// The step budget of the first search. Each undecided search halves the budget of the next: a key's
/// history only grows, and a search that reaches a verdict usually needs few steps.
const MAX_SEARCH_STEPS: u64 = 1 << 20;

/// The max number of searches in a run. A run that needs more has failed in any case.
const MAX_SEARCHES: u32 = 64;

/// The model state computed from the log, and the keys whose responses did not match it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Linearizability {
    model: Model,
    searches: u32,
    /// How many searches ran out of steps.
    undecided_searches: u32,
    /// Whether the linearizability of some response could not be decided.
    pub(crate) undecided: bool,
    /// The keys with a response that did not match the log, each with its first such response.
    suspect_keys: Vec<(u32, Evidence)>,
}

/// How a response contradicts the log, and at which index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mismatch {
    /// No node has applied the operation, or no node has applied the index whose state was read.
    NotApplied,
    /// The state at this index was read, but a later index had completed before the invocation.
    StaleRead(Index),
    /// At this index, the model has this other result.
    WrongResult(Index, Value),
}

impl Linearizability {
    pub(crate) fn reset(&mut self) {
        self.model.clear();
        (self.searches, self.undecided_searches, self.undecided) = (0, 0, false);
        self.suspect_keys.clear();
    }

    /// Applies an operation to the model and returns its result. `index` is above all earlier ones.
    #[inline]
    pub(crate) fn apply(&mut self, index: Index, operation: Operation) -> Value {
        self.model.apply(index, operation)
    }

    /// Checks the first response to an operation. `last_applied` is the highest index that any node has applied.
    #[inline]
    pub(crate) fn on_response(
        &mut self,
        record: &OperationRecord,
        last_applied: Index,
        history: &History,
        findings: &mut Findings,
    ) {
        let Some(response) = record.answer else { return };
        findings.observe(Property::Linearizability);
        findings.observe(Property::LogOrder);
        let mismatch = self.check_against_log(record, response, last_applied).err();
        // While all responses match the log, the log is a linearization and no search is needed.
        if mismatch.is_some() || !self.suspect_keys.is_empty() {
            self.check_by_search(record, response, mismatch, history, findings);
        }
    }

    #[inline]
    fn check_against_log(
        &self,
        record: &OperationRecord,
        response: Response,
        last_applied: Index,
    ) -> Result<(), Mismatch> {
        let index =
            record.completed_index().filter(|&index| index <= last_applied).ok_or(Mismatch::NotApplied)?;
        let result = match (response.read_at, record.effect) {
            (Some(_), _) if index < record.bound => return Err(Mismatch::StaleRead(index)),
            // A read that bypassed the log must return the key's value at the index that it claims.
            (Some(_), _) => self.model.as_of(record.operation.key(), index).value,
            // The operation was invoked before any node applied it, so its index is above all that had
            // completed then.
            (None, Some(effect)) => effect.result,
            (None, None) => return Err(Mismatch::NotApplied),
        };
        if response.result == result { Ok(()) } else { Err(Mismatch::WrongResult(index, result)) }
    }

    /// Searches for a linearization if this response, or an earlier one on its key, did not match the log.
    #[cold]
    fn check_by_search(
        &mut self,
        record: &OperationRecord,
        response: Response,
        mismatch: Option<Mismatch>,
        history: &History,
        findings: &mut Findings,
    ) {
        let key = record.operation.key();
        let suspect = self.suspect_keys.iter().position(|&(suspect, _)| suspect == key);
        // Linearizability is local, so a mismatch on another key does not affect this one.
        if mismatch.is_none() && suspect.is_none() {
            return;
        }
        let verdict = self.search_key(key, history);
        self.undecided |= verdict == HistoryVerdict::Undecided;
        let property = match (&verdict, mismatch) {
            (HistoryVerdict::Illegal { .. }, _) => Property::Linearizability,
            // The response contradicts the log, but another order may still explain it.
            (HistoryVerdict::Legal | HistoryVerdict::Undecided, Some(_)) => Property::LogOrder,
            (HistoryVerdict::Legal | HistoryVerdict::Undecided, None) => return,
        };
        let response_evidence = || response_evidence(record, response, verdict == HistoryVerdict::Undecided);
        findings.report(property, response.at, || {
            // If this response matches the log, cite the earlier one that made the key suspect.
            let first_mismatch = || suspect.map(|row| self.suspect_keys[row].1);
            let explain = |mismatch| self.contradiction(record, response, mismatch, history);
            let conflicting = mismatch.map(explain).or_else(first_mismatch);
            conflicting.into_iter().chain([response_evidence()]).collect()
        });
        if suspect.is_none() {
            self.suspect_keys.push((key, response_evidence()));
        }
    }

    /// Searches for a linearization of all operations on a key so far.
    fn search_key(&mut self, key: u32, history: &History) -> HistoryVerdict {
        // Searches are slow, and a run with this many mismatches has failed in any case.
        if self.searches == MAX_SEARCHES {
            return HistoryVerdict::Undecided;
        }
        self.searches += 1;
        let on_key = history.operations().filter(|record| record.operation.key() == key);
        let verdict = check_history(
            &on_key.map(to_call).collect::<Vec<_>>(),
            MAX_SEARCH_STEPS >> self.undecided_searches,
        );
        self.undecided_searches += u32::from(verdict == HistoryVerdict::Undecided);
        verdict
    }

    /// The evidence that contradicts a response.
    fn contradiction(
        &self,
        record: &OperationRecord,
        response: Response,
        mismatch: Mismatch,
        history: &History,
    ) -> Evidence {
        let (command, operation) = (record.command, record.operation);
        match (mismatch, response.read_at) {
            (Mismatch::NotApplied, Some(index)) => Evidence::new(response.at, Statement::ReadAhead { index }),
            (Mismatch::NotApplied, None) => {
                Evidence::new(record.invoked, Statement::AskedOnly { command, operation })
            }
            (Mismatch::StaleRead(index), _) => {
                let Some((newer, completed_index)) = newer_operation(record, index, history) else {
                    let done = Statement::DoneBefore { index: record.bound };
                    return Evidence::new(record.invoked, done);
                };
                let OperationRecord { command, operation, .. } = newer;
                let statement =
                    Statement::ReadTooOld { command, operation, done: completed_index, read_at: index };
                Evidence::new(newer.answer.map_or(record.invoked, |response| response.at), statement)
            }
            (Mismatch::WrongResult(index, result), Some(_)) => {
                let written_at = self.model.as_of(operation.key(), index).index;
                // Date the evidence at the write that produced the expected value.
                let write_time = |effect: Effect| (effect.index == written_at).then_some(effect.at);
                let at = history.operations().find_map(|record| write_time(record.effect?));
                let statement = Statement::KeyIs { key: operation.key(), value: result, index };
                Evidence::new(at.unwrap_or(record.invoked), statement)
            }
            (Mismatch::WrongResult(index, result), None) => {
                let at = record.effect.map_or(record.invoked, |effect| effect.at);
                Evidence::new(at, Statement::LogAnswers { command, operation, result, index })
            }
        }
    }
}

/// The client-visible part of an operation, which is the input of the search.
pub(crate) fn to_call(record: OperationRecord) -> Call {
    Call {
        operation: record.operation,
        invoked: record.invoked_order,
        answered: record.answer.map(|response| (response.order, response.result)),
    }
}

/// The completed operation that proves a read at `index` stale, with its log index: the last one that
/// may have changed the same key, or else the last one on any key.
fn newer_operation(
    record: &OperationRecord,
    index: Index,
    history: &History,
) -> Option<(OperationRecord, Index)> {
    let invoked = record.invoked_order;
    let rank_if_done = |other: OperationRecord| {
        let is_completed = other.answer.is_some_and(|response| response.order < invoked);
        let position = other
            .completed_index()
            .filter(|&position| is_completed && (index..=record.bound).contains(&position))?;
        let writes_key = other.operation.key() == record.operation.key() && !other.operation.is_read();
        Some(((writes_key && position > index, position), other))
    };
    let ((_, position), other) =
        history.operations().filter_map(rank_if_done).max_by_key(|(rank, _)| *rank)?;
    Some((other, position))
}

/// The evidence that a client received this response, noting whether the search ran out of steps.
fn response_evidence(record: &OperationRecord, response: Response, undecided: bool) -> Evidence {
    let OperationRecord { command, operation, .. } = *record;
    Evidence::new(response.at, Statement::Answered { command, operation, result: response.result, undecided })
}

/// Reports a node that applied or replied to a command that no client sent.
#[cold]
pub(crate) fn report_unrequested(at: At, command: Command, action: Statement, findings: &mut Findings) {
    let unrequested = Statement::NobodyAsked { command };
    findings.report(Property::Linearizability, at, || {
        vec![Evidence::new(at, unrequested), Evidence::new(at, action)]
    });
}
