//! The optional end-of-run linearizability check. It searches for a legal order of all client
//! operations, as a slow and independent cross-check of the incremental checks made during the run.

use crate::replica::System;
use crate::verdict::ExpectationResult;
use crate::verdict::kind::ExpectationKind;
use crate::world::World;
use whitewater_check::history::{History, OperationRecord};
use whitewater_check::linearize::HistoryVerdict;
use whitewater_check::property::Property;
use whitewater_check::statement::{Evidence, Statement};

/// The maximum number of search steps per key, a few seconds at most. A linearizable history with
/// little concurrency needs only a few steps per operation.
const SEARCH_BUDGET: u64 = 10_000_000;

impl<S: System> World<S> {
    /// Runs the linearizability search, unless a violation has ended the run. A non-linearizable
    /// history is reported as a violation; any other result is returned as an expectation result.
    pub(crate) fn check_linearizability(&mut self) -> Option<ExpectationResult> {
        if self.violated_property().is_some() {
            return None;
        }
        let checks = &mut self.environment.checks;
        match interpret_search(checks.check_history(SEARCH_BUDGET), checks.history()) {
            Ok(result) => Some(result),
            Err(evidence) => {
                let at = evidence.last().expect("it says where the search ended").at;
                checks.report_evidence(Property::Linearizability, at, evidence);
                None
            }
        }
    }
}

/// Converts a search result into an expectation result, or into the evidence of a violation.
fn interpret_search(outcome: HistoryVerdict, history: &History) -> Result<ExpectationResult, Vec<Evidence>> {
    let (measured, passed) = match outcome {
        HistoryVerdict::Legal => ("the history is linearizable".to_owned(), true),
        HistoryVerdict::Undecided => (
            format!("linearizability undecided: the search exceeded {SEARCH_BUDGET} steps for one key"),
            false,
        ),
        HistoryVerdict::Illegal { key, stored, before, stuck } => {
            let operations: Vec<_> = history.operations().collect();
            let evidence_at = |index: &usize| operation_evidence(&operations[*index]);
            let mut evidence: Vec<Evidence> = before.iter().chain(&stuck).map(evidence_at).collect();
            // The search returns operations in its own order. Reports list them chronologically.
            evidence.sort_by_key(|item| item.at.step);
            let at = evidence.last().expect("an illegal history has an answer that does not fit").at;
            evidence.push(Evidence::new(at, Statement::NoOrder { key, value: stored }));
            return Err(evidence);
        }
    };
    Ok(ExpectationResult {
        what: ExpectationKind::SearchFinishes.to_string(),
        measured,
        held: passed,
        over_seeds: false,
    })
}

/// Describes a client operation and its response, if it had one.
fn operation_evidence(recorded: &OperationRecord) -> Evidence {
    let OperationRecord { command, operation, .. } = *recorded;
    match recorded.answer {
        None => Evidence::new(recorded.invoked, Statement::Asked { command, operation }),
        Some(answer) => {
            let statement =
                Statement::Answered { command, operation, result: answer.result, undecided: false };
            Evidence::new(answer.at, statement)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_check::checks::Checks;
    use whitewater_check::operation::Operation;
    use whitewater_check::types::{At, Command, NodeId};

    /// A put that was answered, and then a get that was answered with `result`.
    fn read_after_write(result: u64) -> Checks {
        let mut checks = Checks::new();
        checks.reset(3);
        let at = |step| At { time: u64::from(step) * 1_000_000, step, node: NodeId(1) };
        let (put, get) = (Command::new(0, 1), Command::new(0, 2));
        checks.invoked(at(1), put, Operation::Put { key: 4, value: put.word() });
        checks.answered(at(2), put, 0, None);
        checks.invoked(at(3), get, Operation::Get { key: 4 });
        checks.answered(at(4), get, result, None);
        checks
    }

    #[test]
    fn non_linearizable_history_reports_operations_as_evidence() {
        let checks = read_after_write(0);
        let evidence = interpret_search(checks.check_history(SEARCH_BUDGET), checks.history()).unwrap_err();
        assert_eq!(evidence.last().map(|last| last.at.step), Some(4));
        let facts: Vec<String> = evidence.iter().map(Evidence::to_string).collect();
        assert_eq!(
            facts,
            [
                "c1#1 (put k4 = c1#1) was acknowledged by n2",
                "c1#2 (get k4) returned 0 from n2",
                "these operations have no linearization (k4 was 0 where the search stopped)",
            ]
        );
    }

    #[test]
    fn exhausted_search_budget_is_an_unmet_expectation() {
        let checks = read_after_write(Command::new(0, 1).word());
        let passes = |budget| {
            interpret_search(checks.check_history(budget), checks.history()).map(|result| result.held)
        };
        assert_eq!((passes(SEARCH_BUDGET), passes(0)), (Ok(true), Ok(false)));
    }
}
