//! Collects the failures of a finished run, and removes those that are waived or known.
//!
//! The checkers do this for protocol invariants. This module does it for what ends a run.

use crate::replica::System;
use crate::verdict::ExpectationResult;
use crate::verdict::kind::{ExpectationKind, HasExpectationKind};
use crate::world::World;
use std::ops::BitOr;
use whitewater_check::exemptions::{Cause, Exemptions};
use whitewater_check::finding::Finding;
use whitewater_check::property::{Class, Property};
use whitewater_scenario::plan::{Expect, Plan, Quantifier};

/// The failures that count against a run.
pub(crate) struct Failures {
    pub(crate) violation: Option<Finding>,
    pub(crate) stalled: Option<Finding>,
    pub(crate) expectations: Vec<ExpectationResult>,
    /// The causes of all failures, including the known ones.
    pub(crate) causes: Vec<Cause>,
}

/// Returns true if the plan is meant to show a violation. Known failures do not apply to it.
pub(crate) fn expects_violation(plan: &Plan) -> bool {
    plan.expect.iter().any(|expect| matches!(expect, Expect::Violates(_)))
}

impl<S: System> World<S> {
    /// `has_ended` is false if the run was cut off at a limit.
    pub(crate) fn failures(
        &self,
        panicked: Option<Finding>,
        has_ended: bool,
        exemptions: &Exemptions,
    ) -> Failures {
        let findings = self.environment.checks.findings();
        let mut causes: Vec<Cause> = findings.causes().cloned().collect();
        let is_safety_known = causes
            .iter()
            .any(|cause| cause.property().class() == Class::Outcome && exemptions.is_known(cause));
        let mut is_new = |cause: Cause| {
            let is_new = !exemptions.is_known(&cause);
            causes.push(cause);
            is_new
        };
        let safety =
            findings.outcome().filter(|finding| finding.property != Property::Panicked && !is_safety_known);
        let violation = panicked.filter(|panic| is_new(panic_cause(panic))).or_else(|| safety.cloned());
        let stall = self.stall_finding().filter(|_| !exemptions.waives(Property::Progress));
        let is_cut_short = findings.outcome().is_some() || stall.is_some();
        let stalled = stall.filter(|_| {
            // `any` would stop at the first new cause, but all of them must be recorded.
            self.causes_of_stall(exemptions).into_iter().map(&mut is_new).fold(false, BitOr::bitor)
        });
        let mut expectations = self.evaluate_expectations(has_ended);
        expectations.retain(|result| result.kind() != ExpectationKind::Recovery || stalled.is_some());
        for result in expectations.iter_mut().filter(|result| !result.over_seeds) {
            if let ExpectationKind::Violation(property) = result.kind() {
                // A waived property is not checked, so an expected violation of it cannot be confirmed.
                if property
                    .parse()
                    .is_ok_and(|property| exemptions.waives(property) && !S::waives().contains(&property))
                {
                    (result.held, result.measured) = (false, "it is waived".to_owned());
                }
            } else if !result.held {
                // A run that was cut short had no chance to meet its expectations, but `never` still applies.
                let is_never = matches!(result.kind(), ExpectationKind::Condition(Quantifier::Never, _));
                result.held = match is_cut_short && !is_never {
                    true => violation.is_none() && stalled.is_none(),
                    false => !is_new(self.scenario_cause(&format!("unmet `{}`", result.what))),
                };
                result.measured += if result.held { " (known failure)" } else { "" };
            }
        }
        // An expected violation is not a failure, and must not enter the list of known failures.
        if expects_violation(&self.plan) {
            causes.clear();
        }
        causes.sort();
        causes.dedup();
        Failures { violation, stalled, expectations, causes }
    }

    fn causes_of_stall(&self, exemptions: &Exemptions) -> Vec<Cause> {
        let mut causes =
            Vec::from_iter(self.stall_causes().iter().map(|text| Cause::new(Property::Progress, text)));
        let symptoms = self.stall_symptoms().into_iter().map(|symptom| self.scenario_cause(symptom));
        let listed = symptoms.into_iter().find(|symptom| exemptions.is_listed(symptom));
        // A known failure in the legacy symptom format covers every cause that is not listed itself.
        // While the list is being recorded, both are reported, so that the legacy entry can be replaced.
        if let Some(symptom) = listed
            .filter(|_| exemptions.accepts_all() || !causes.iter().all(|cause| exemptions.is_listed(cause)))
        {
            causes.retain(|cause| exemptions.is_known(cause));
            causes.push(symptom);
        }
        causes
    }

    /// A cause that has no meaning outside its scenario.
    fn scenario_cause(&self, description: &str) -> Cause {
        Cause::new(Property::Progress, &format!("{description} in {}", self.plan.name))
    }
}

fn panic_cause(panic: &Finding) -> Cause {
    let text = panic.facts.first().map_or("", |fact| &fact.text);
    // Drop the node's name, so that the same panic on different nodes has the same cause.
    let message = text.split_once(' ').map_or(text, |(_node, message)| message);
    // The second line is the innermost frame of a traceback. Quoted protocol lines differ from run to run.
    let lines = message.lines().enumerate().filter(|(i, line)| *i == 0 || !line.contains("{\""));
    Cause::from_panic(&lines.take(2).map(|(_, line)| line).collect::<Vec<_>>().join(" "))
}
