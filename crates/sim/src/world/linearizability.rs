//! The optional end-of-run linearizability check. It searches for a legal order of all client
//! operations, as a slow and independent cross-check of the incremental checks made during the run.

use crate::replica::System;
use crate::verdict::{ExpectationKind, ExpectationResult};
use crate::world::World;
use whitewater_check::history::{History, OperationRecord};
use whitewater_check::linearize::HistoryVerdict;
use whitewater_check::property::Property;
use whitewater_check::statement::{Evidence, Statement};

/// The maximum number of linearizability search steps per key, which takes a few seconds at most. A
/// linearizable history with little concurrency needs only a few steps per operation.
const MAX_SEARCH_STEPS: u64 = 10_000_000;

impl<S: System> World<S> {
    /// Runs the linearizability search, unless a violation has ended the run. A non-linearizable
    /// history is reported as a violation; any other result is returned as an expectation result.
    pub(crate) fn check_linearizability(&mut self) -> Option<ExpectationResult> {
        if self.violated_safety_property().is_some() {
            return None;
        }
        let checks = &mut self.environment.checks;
        match search_outcome_to_result(checks.check_history(MAX_SEARCH_STEPS), checks.history()) {
            Ok(result) => Some(result),
            Err(violation_details) => {
                let at = violation_details.last().expect("it says where the search ended").at;
                checks.report_evidence(Property::Linearizability, at, violation_details);
                None
            }
        }
    }
}

/// Converts the outcome of the linearizability search into an expectation result. For a history
/// that is not linearizable, returns an error that describes the conflicting operations.
fn search_outcome_to_result(
    outcome: HistoryVerdict,
    history: &History,
) -> Result<ExpectationResult, Vec<Evidence>> {
    let (measured, passed) = match outcome {
        HistoryVerdict::Legal => ("the history is linearizable".to_owned(), true),
        HistoryVerdict::Undecided => (
            format!("linearizability undecided: the search exceeded {MAX_SEARCH_STEPS} steps for one key"),
            false,
        ),
        HistoryVerdict::Illegal {
            key,
            stored: stored_value,
            before: linearized_operations,
            stuck: unorderable_operations,
        } => {
            // A long history is not worth copying for a few of its operations.
            let describe_by_index = |index: &usize| {
                describe_operation(&history.operations().nth(*index).expect("the search read this history"))
            };
            let mut details: Vec<Evidence> =
                linearized_operations.iter().chain(&unorderable_operations).map(describe_by_index).collect();
            // Sort the operations chronologically for the failure report.
            details.sort_by_key(|detail| detail.at.step);
            let at = details.last().expect("an illegal history has an answer that does not fit").at;
            details.push(Evidence::new(at, Statement::NoOrder { key, value: stored_value }));
            return Err(details);
        }
    };
    Ok(ExpectationResult::new(ExpectationKind::SearchFinishes, passed, measured))
}

/// Describes a client operation, and its response if there was one, for a violation report.
fn describe_operation(record: &OperationRecord) -> Evidence {
    let OperationRecord { command, operation, .. } = *record;
    match record.answer {
        None => Evidence::new(record.invoked, Statement::Asked { command, operation }),
        Some(response) => {
            let statement =
                Statement::Answered { command, operation, result: response.result, undecided: false };
            Evidence::new(response.at, statement)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_check::checks::Checks;
    use whitewater_check::operation::Operation;
    use whitewater_check::types::{At, Command, NodeId};

    /// Builds checkers whose history has an acknowledged put, followed by a get that returned `read_value`.
    fn checks_with_put_then_get(read_value: u64) -> Checks {
        let mut checks = Checks::new();
        checks.reset(3);
        let at = |step| At { time: u64::from(step) * 1_000_000, step, node: NodeId(1) };
        let (put, get) = (Command::new(0, 1), Command::new(0, 2));
        checks.on_invoke(at(1), put, Operation::Put { key: 4, value: put.word() });
        checks.on_response(at(2), put, 0, None);
        checks.on_invoke(at(3), get, Operation::Get { key: 4 });
        checks.on_response(at(4), get, read_value, None);
        checks
    }

    #[test]
    fn linearizability_violation_lists_the_conflicting_operations() {
        let checks = checks_with_put_then_get(0);
        let details =
            search_outcome_to_result(checks.check_history(MAX_SEARCH_STEPS), checks.history()).unwrap_err();
        assert_eq!(details.last().map(|detail| detail.at.step), Some(4));
        let detail_texts: Vec<String> = details.iter().map(Evidence::to_string).collect();
        assert_eq!(
            detail_texts,
            [
                "c1#1 (put k4 = c1#1) was acknowledged by n2",
                "c1#2 (get k4) returned 0 from n2",
                "these operations have no linearization (k4 was 0 where the search stopped)",
            ]
        );
    }

    #[test]
    fn linearizability_check_does_not_pass_when_search_budget_runs_out() {
        let checks = checks_with_put_then_get(Command::new(0, 1).word());
        let passes_with_budget = |budget| {
            search_outcome_to_result(checks.check_history(budget), checks.history()).map(|result| result.held)
        };
        assert_eq!((passes_with_budget(MAX_SEARCH_STEPS), passes_with_budget(0)), (Ok(true), Ok(false)));
    }
}
