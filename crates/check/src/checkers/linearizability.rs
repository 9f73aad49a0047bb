//! Linearizability (§8): all client responses fit one order, in which each operation takes effect
//! between its invocation and its response.
//!
//! The log should be such an order. An operation is positioned at the index of its first
//! application. A read that bypassed the log is positioned just after the index whose state it
//! read. When an operation is invoked, the history stores the highest completed index. The
//! operation must be positioned after that index, and its response must match the reference
//! key-value model. For logged operations the first condition always holds: indexes are applied in
//! order, and only commands that a client sent are applied. For reads that bypass the log it is
//! checked. An operation without a response cannot violate anything. The cost per response does not
//! depend on the length of the run.
//!
//! Comparing with the log is stricter than linearizability: a stale read is still linearizable if
//! its key has not changed since. So when a response does not match the log, [`check_history`]
//! searches all operations on the key, which is slow but rare. If there is no linearization,
//! Linearizability is violated; otherwise only the protocol invariant Log Order is. After a
//! mismatch the log no longer proves anything about that key, so later responses on the key are
//! searched too, up to a limit.

use crate::finding::Findings;
use crate::finding::statement::{Evidence, Statement};
use crate::history::{Effect, History, OperationRecord, Response};
use crate::linearize::{Call, HistoryVerdict, check_history};
use crate::operation::{Operation, Value};
use crate::property::Property;
use crate::state::model::KeyValueModel;
use crate::types::{At, Command, Index};

/// The max number of search steps in a run's first search for a valid order of operations. The
/// limit halves after each search that reaches it, because a key's history only grows and a
/// conclusive search usually needs few steps.
const MAX_SEARCH_STEPS: u64 = 1 << 20;

/// The max number of linearization searches per run. A run that needs more has already failed.
const MAX_SEARCHES: u32 = 64;

/// Checks client responses against a key-value model computed from the log.
#[derive(Clone, Debug, Default)]
pub(crate) struct LinearizabilityChecker {
    model: KeyValueModel,
    search_count: u32,
    /// The number of linearization searches that ran out of steps.
    undecided_search_count: u32,
    /// Whether the linearizability of some response could not be decided.
    pub(crate) has_undecided_response: bool,
    /// The keys with a response that did not match the log, each with its first such response.
    mismatched_keys: Vec<(u32, Evidence)>,
}

/// The way in which a client response disagrees with the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LogMismatch {
    /// No node has applied the operation, or no node has applied the index whose state was read.
    NotApplied,
    /// A read returned the state at this log index, although an operation at a later index had
    /// completed before the read was invoked.
    StaleRead(Index),
    /// The model computes a different result than the client received. Holds the log index and the
    /// model's result.
    WrongResult(Index, Value),
}

impl LinearizabilityChecker {
    pub(crate) fn reset(&mut self) {
        self.model.clear();
        (self.search_count, self.undecided_search_count, self.has_undecided_response) = (0, 0, false);
        self.mismatched_keys.clear();
    }

    /// Returns true once a response has not matched the log, because later ones are checked by a search.
    pub(crate) fn needs_whole_history(&self) -> bool {
        !self.mismatched_keys.is_empty()
    }

    pub(crate) fn forget_before(&mut self, index: Index) {
        self.model.forget_before(index);
    }

    /// Applies an operation to the model and returns its result. `index` must increase with each call.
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
        violations: &mut Findings,
    ) {
        let Some(response) = record.answer else { return };
        violations.mark_checked(Property::Linearizability);
        violations.mark_checked(Property::LogOrder);
        let mismatch = self.check_against_log(record, response, last_applied).err();
        // While all responses match the log, the log is a linearization and no search is needed.
        if mismatch.is_some() || !self.mismatched_keys.is_empty() {
            self.check_by_search(record, response, mismatch, history, violations);
        }
    }

    #[inline]
    fn check_against_log(
        &self,
        record: &OperationRecord,
        response: Response,
        last_applied: Index,
    ) -> Result<(), LogMismatch> {
        let index =
            record.completed_index().filter(|&index| index <= last_applied).ok_or(LogMismatch::NotApplied)?;
        let result = match (response.read_at, record.effect) {
            (Some(_), _) if index < record.bound => return Err(LogMismatch::StaleRead(index)),
            // A read that bypassed the log must return the key's value at the index that it claims.
            (Some(_), _) => self.model.version_at(record.operation.key(), index).value,
            // No node can apply an operation before it is invoked, so its index is above that of every
            // operation that had completed by then. Only the result needs checking.
            (None, Some(effect)) => effect.result,
            (None, None) => return Err(LogMismatch::NotApplied),
        };
        if response.result == result { Ok(()) } else { Err(LogMismatch::WrongResult(index, result)) }
    }

    /// Searches for a linearization if this response, or an earlier response on the same key, did not
    /// match the log.
    #[cold]
    fn check_by_search(
        &mut self,
        record: &OperationRecord,
        response: Response,
        mismatch: Option<LogMismatch>,
        history: &History,
        violations: &mut Findings,
    ) {
        let key = record.operation.key();
        let key_position = self.mismatched_keys.iter().position(|&(mismatched_key, _)| mismatched_key == key);
        // Linearizability is checked per key, so a mismatch on another key does not require a search here.
        if mismatch.is_none() && key_position.is_none() {
            return;
        }
        let verdict = self.search_key(key, history);
        self.has_undecided_response |= verdict == HistoryVerdict::Undecided;
        let property = match (&verdict, mismatch) {
            (HistoryVerdict::Illegal { .. }, _) => Property::Linearizability,
            // The response contradicts the log, but another order may still explain it.
            (HistoryVerdict::Legal | HistoryVerdict::Undecided, Some(_)) => Property::LogOrder,
            (HistoryVerdict::Legal | HistoryVerdict::Undecided, None) => return,
        };
        let response_evidence = || response_evidence(record, response, verdict == HistoryVerdict::Undecided);
        violations.report(property, response.at, || {
            // If this response matches the log, cite the first response on this key that did not.
            let first_mismatch = || key_position.map(|position| self.mismatched_keys[position].1);
            let describe_mismatch = |mismatch| self.explain_log_mismatch(record, response, mismatch, history);
            let conflicting_evidence = mismatch.map(describe_mismatch).or_else(first_mismatch);
            conflicting_evidence.into_iter().chain([response_evidence()]).collect()
        });
        if key_position.is_none() {
            self.mismatched_keys.push((key, response_evidence()));
        }
    }

    /// Searches for a linearization of all operations on a key so far.
    fn search_key(&mut self, key: u32, history: &History) -> HistoryVerdict {
        // Searches are slow, and a run with this many mismatches has failed in any case.
        if self.search_count == MAX_SEARCHES {
            return HistoryVerdict::Undecided;
        }
        self.search_count += 1;
        let key_records = history.operations().filter(|record| record.operation.key() == key);
        let verdict = check_history(
            &key_records.map(to_call).collect::<Vec<_>>(),
            MAX_SEARCH_STEPS >> self.undecided_search_count,
        );
        self.undecided_search_count += u32::from(verdict == HistoryVerdict::Undecided);
        verdict
    }

    /// Describes, for the violation report, the event that contradicts a client response.
    fn explain_log_mismatch(
        &self,
        record: &OperationRecord,
        response: Response,
        mismatch: LogMismatch,
        history: &History,
    ) -> Evidence {
        let (command, operation) = (record.command, record.operation);
        match (mismatch, response.read_at) {
            (LogMismatch::NotApplied, Some(index)) => {
                Evidence::new(response.at, Statement::ReadAhead { index })
            }
            (LogMismatch::NotApplied, None) => {
                Evidence::new(record.invoked, Statement::AskedOnly { command, operation })
            }
            (LogMismatch::StaleRead(index), _) => {
                let Some((newer_record, completed_index)) =
                    find_newer_completed_operation(record, index, history)
                else {
                    let completed_statement = Statement::DoneBefore { index: record.bound };
                    return Evidence::new(record.invoked, completed_statement);
                };
                let OperationRecord { command, operation, .. } = newer_record;
                let statement =
                    Statement::ReadTooOld { command, operation, done: completed_index, read_at: index };
                Evidence::new(newer_record.answer.map_or(record.invoked, |response| response.at), statement)
            }
            (LogMismatch::WrongResult(index, result), Some(_)) => {
                let write_index = self.model.version_at(operation.key(), index).index;
                // Use the time of the write that produced the expected value.
                let write_time = |effect: Effect| (effect.index == write_index).then_some(effect.at);
                let at = history.operations().find_map(|record| write_time(record.effect?));
                let statement = Statement::KeyIs { key: operation.key(), value: result, index };
                Evidence::new(at.unwrap_or(record.invoked), statement)
            }
            (LogMismatch::WrongResult(index, result), None) => {
                let at = record.effect.map_or(record.invoked, |effect| effect.at);
                Evidence::new(at, Statement::LogAnswers { command, operation, result, index })
            }
        }
    }
}

/// Extracts the client-visible part of an operation, as input for the linearization search.
pub(crate) fn to_call(record: OperationRecord) -> Call {
    Call {
        operation: record.operation,
        invoked: record.invoked_order,
        answered: record.answer.map(|response| (response.order, response.result)),
    }
}

/// Finds a completed operation that proves a read at `index` stale, and returns it with its log
/// index. Prefers the last write to the same key, and falls back to the last operation on any key.
fn find_newer_completed_operation(
    record: &OperationRecord,
    index: Index,
    history: &History,
) -> Option<(OperationRecord, Index)> {
    let invoked_order = record.invoked_order;
    let rank_if_completed = |other_record: OperationRecord| {
        let is_completed = other_record.answer.is_some_and(|response| response.order < invoked_order);
        let log_index = other_record
            .completed_index()
            .filter(|&log_index| is_completed && (index..=record.bound).contains(&log_index))?;
        let writes_key =
            other_record.operation.key() == record.operation.key() && !other_record.operation.is_read();
        Some(((writes_key && log_index > index, log_index), other_record))
    };
    let ((_, log_index), other_record) =
        history.operations().filter_map(rank_if_completed).max_by_key(|(rank, _)| *rank)?;
    Some((other_record, log_index))
}

/// Describes a client response for the violation report, including whether the linearization search
/// ran out of steps.
fn response_evidence(record: &OperationRecord, response: Response, is_undecided: bool) -> Evidence {
    let OperationRecord { command, operation, .. } = *record;
    Evidence::new(
        response.at,
        Statement::Answered { command, operation, result: response.result, undecided: is_undecided },
    )
}

/// Reports a node that applied or replied to a command that no client sent.
#[cold]
pub(crate) fn report_unrequested_command(
    at: At,
    command: Command,
    node_statement: Statement,
    violations: &mut Findings,
) {
    let unrequested_statement = Statement::NobodyAsked { command };
    violations.report(Property::Linearizability, at, || {
        vec![Evidence::new(at, unrequested_statement), Evidence::new(at, node_statement)]
    });
}
