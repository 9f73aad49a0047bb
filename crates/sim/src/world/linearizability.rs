//! The independent judge, which checks a whole run if the settings ask for it. It searches for a legal order of
//! everything that the clients saw. The checks have looked at every answer during the run. This is the slow, obvious
//! way to test the same.

use crate::replica::System;
use crate::verdict::Measured;
use crate::verdict::kind::ExpectationKind;
use crate::world::World;
use whitewater_check::history::{History, Recorded};
use whitewater_check::judge::Judgement;
use whitewater_check::property::Property;
use whitewater_check::statement::{Evidence, Statement};

/// How many search steps the judge may take for each key. This takes a few seconds at most. A legal history with few
/// concurrent operations needs a few steps for each operation.
const BUDGET: u64 = 10_000_000;

impl<S: System> World<S> {
    /// Calls the judge, unless a violation has ended the run. An illegal history is a violation. Any other result
    /// counts as an expectation.
    pub(crate) fn judge(&mut self) -> Option<Measured> {
        if self.violated().is_some() {
            return None;
        }
        let checks = &mut self.environment.checks;
        match weigh(checks.judge(BUDGET), checks.history()) {
            Ok(measured) => Some(measured),
            Err(evidence) => {
                let at = evidence.last().expect("it says where the search ended").at;
                checks.report_evidence(Property::Linearizability, at, evidence);
                None
            }
        }
    }
}

/// The result of a judgement on this history: an expectation, met or not, or the evidence of a violation.
fn weigh(judgement: Judgement, history: &History) -> Result<Measured, Vec<Evidence>> {
    let (measured, held) = match judgement {
        Judgement::Legal => ("the history is linearizable".to_owned(), true),
        Judgement::Undecided => {
            (format!("linearizability undecided: the search exceeded {BUDGET} steps for one key"), false)
        }
        Judgement::Illegal { key, stored, before, stuck } => {
            let operations: Vec<_> = history.operations().collect();
            let told = |place: &usize| told(&operations[*place]);
            let mut evidence: Vec<Evidence> = before.iter().chain(&stuck).map(told).collect();
            evidence.sort_by_key(|one| one.at.step);
            let at = evidence.last().expect("an illegal history has an answer that does not fit").at;
            evidence.push(Evidence::new(at, Statement::NoOrder { key, value: stored }));
            return Err(evidence);
        }
    };
    Ok(Measured { what: ExpectationKind::SearchFinishes.to_string(), measured, held, over_seeds: false })
}

/// What a client asked for, and the answer if there was one.
fn told(recorded: &Recorded) -> Evidence {
    let Recorded { command, operation, .. } = *recorded;
    match recorded.answer {
        None => Evidence::new(recorded.invoked, Statement::Asked { command, operation }),
        Some(answer) => {
            let says = Statement::Answered { command, operation, result: answer.result, undecided: false };
            Evidence::new(answer.at, says)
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
    fn an_illegal_history_is_a_finding_with_what_was_told() {
        let checks = read_after_write(0);
        let evidence = weigh(checks.judge(BUDGET), checks.history()).unwrap_err();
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
    fn a_judge_that_comes_to_no_end_is_an_expectation_that_is_not_met() {
        let checks = read_after_write(Command::new(0, 1).word());
        let held = |budget| weigh(checks.judge(budget), checks.history()).map(|measured| measured.held);
        assert_eq!((held(BUDGET), held(0)), (Ok(true), Ok(false)));
    }
}
