//! Repeats a run with another recovery check, where the usual one cannot decide something.
//!
//! The usual check is the same whatever a scenario expects, so an expectation hides no stall, and every fault lasts as
//! long as the scenario says. A repetition takes the place of the usual run only if it fails, so that the trace shows why,
//! or if it reaches the caller's limit of events, so that the caller knows that the result is incomplete.

use crate::recovery::timing::may_need_control;
use crate::recovery::{CheckVariant, may_keep_nodes_down};
use crate::replica::{System, Unsupported};
use crate::run::window::TraceWindow;
use crate::run::{Settings, Simulation};
use crate::verdict::{ExpectationKey, ExpectationResult, Outcome, RecoveryOutcome, Verdict, unmet_cause};
use crate::world::scene::RunObserver;
use whitewater_check::exemptions::Cause;
use whitewater_check::property::Property;
use whitewater_scenario::plan::{Claim, Plan, Quantifier};

/// What the usual check has left undecided.
#[derive(Debug, Default)]
pub(super) struct OpenQuestions {
    /// The keys of the expectations that were still open when the check kept nodes down.
    pub(super) expectations: Vec<ExpectationKey>,
    /// The control run that an excuse needs.
    pub(super) control: Option<CheckVariant>,
}

/// What the repetitions have found.
#[derive(Default)]
struct Answers {
    /// The run to report.
    variant: CheckVariant,
    /// For the usual run, the results of its open expectations, and the causes of those that are missed.
    results: Vec<ExpectationResult>,
    causes: Vec<Cause>,
}

impl<S: System> Simulation<S> {
    pub(super) fn run_with_repeats(
        &mut self,
        plan: Plan,
        settings: &Settings,
        observer: Option<Box<dyn RunObserver>>,
    ) -> Result<Verdict, Unsupported> {
        let window = self.next_window.take();
        if !may_leave_questions(&plan) {
            let verdict = self.run_once(plan, settings, observer, window, CheckVariant::Usual)?;
            let questions = &self.open_questions;
            debug_assert!(questions.expectations.is_empty() && questions.control.is_none(), "{questions:?}");
            return Ok(verdict);
        }
        // An observer sees only one run, so it waits until it is known which.
        let is_trial = observer.is_some();
        let (first_settings, first_window): (_, Option<TraceWindow>) =
            if is_trial { (unrecorded(settings), None) } else { (*settings, window) };
        let mut verdict =
            self.run_once(plan.clone(), &first_settings, None, first_window, CheckVariant::Usual)?;
        let answers = self.answer(&plan, &unrecorded(settings), &verdict)?;
        let keys = Vec::from_iter(
            plan.expect.iter().filter(|_| !answers.results.is_empty()).map(ExpectationKey::of),
        );
        if is_trial || answers.variant != CheckVariant::Usual {
            drop(verdict);
            verdict = self.run_once(plan, settings, observer, window, answers.variant)?;
        }
        if !answers.results.is_empty() {
            verdict.expected.extend(answers.results);
            verdict
                .expected
                .sort_by_key(|result| keys.iter().position(|key| *key == result.what).unwrap_or(keys.len()));
        }
        verdict.details.causes.extend(answers.causes);
        verdict.details.causes.sort();
        verdict.details.causes.dedup();
        Ok(verdict)
    }

    /// Answers the questions of the usual run, which has just ended with the verdict `usual`.
    fn answer(&mut self, plan: &Plan, settings: &Settings, usual: &Verdict) -> Result<Answers, Unsupported> {
        let questions = std::mem::take(&mut self.open_questions);
        if has_stalled_or_ended_early(usual) {
            return Ok(Answers::default());
        }
        let is_cut_short = |repetition: &Verdict| repetition.events >= settings.max_events;
        // A run goes on after it has broken an invariant, and reports its excuse, so that needs a control too.
        let mut needed_control = questions.control.filter(|_| !self.exemptions.waives(Property::Progress));
        while let Some(variant) = needed_control {
            let control = self.run_once(plan.clone(), settings, None, None, variant)?;
            // A probe may have failed with another excuse, which the next run removes too.
            needed_control = self.open_questions.control;
            // A control run that ends early, as in a message storm, has shown no recovery.
            let has_recovered =
                matches!(control.settling, RecoveryOutcome::Settled | RecoveryOutcome::Impossible);
            let has_new_violation = control.violation.is_some() && usual.violation.is_none();
            if !has_recovered || has_new_violation || is_cut_short(&control) {
                return Ok(Answers { variant, ..Answers::default() });
            }
        }
        if questions.expectations.is_empty() || has_failed_by_itself(usual) {
            return Ok(Answers::default());
        }
        let variant = CheckVariant::StartsWithAllNodes;
        let mut repeated = self.run_once(plan.clone(), settings, None, None, variant)?;
        let has_failed = has_failed_by_itself(&repeated);
        repeated.expected.retain(|result| questions.expectations.contains(&result.what));
        let has_missed = repeated.unmet().next().is_some();
        if usual.outcome() == Outcome::Held && (has_failed || has_missed) || is_cut_short(&repeated) {
            return Ok(Answers { variant, ..Answers::default() });
        }
        let is_of_result = |cause: &Cause| {
            repeated.expected.iter().any(|result| *cause == unmet_cause(&result.what, &plan.name))
        };
        let causes = Vec::from_iter(repeated.details.causes.drain(..).filter(is_of_result));
        Ok(Answers { variant: CheckVariant::Usual, results: repeated.expected, causes })
    }
}

/// Returns true if the run has a violation, a stall or an early end that the scenario does not expect.
fn has_failed_by_itself(verdict: &Verdict) -> bool {
    verdict.outcome() == Outcome::Violated || has_stalled_or_ended_early(verdict)
}

fn has_stalled_or_ended_early(verdict: &Verdict) -> bool {
    verdict.unexpected_stall().is_some() || verdict.early_end().is_some()
}

/// Returns false for most plans, which then need neither a copy nor a trial.
fn may_leave_questions(plan: &Plan) -> bool {
    let can_stay_open = |claim: &Claim| match claim {
        Claim::CommittedAtLeast(_) => true,
        Claim::Condition(quantifier, condition) => {
            *quantifier == Quantifier::Eventually && condition.deadline().is_none()
        }
        Claim::Violates(_) | Claim::LeaderWithin(_) | Claim::Bound(_) => false,
    };
    plan.settles
        && (may_need_control(plan) || may_keep_nodes_down(plan) && plan.expect.iter().any(can_stay_open))
}

/// The settings for a run of which only the results matter.
fn unrecorded(settings: &Settings) -> Settings {
    let Settings { checks, stop_early, goes_on, until, max_events, .. } = *settings;
    Settings { checks, stop_early, goes_on, until, max_events, ..Settings::default() }
}
