//! Collects the failures of a finished run, and removes those that are waived or known.
//!
//! The checkers filter protocol invariant violations themselves. This module filters safety
//! violations, panics, liveness stalls and unmet expectations.

use crate::recovery::diagnosis::{RecoveryReport, StallReport};
use crate::replica::System;
use crate::verdict::{ExpectationKind, ExpectationResult, Remark, unmet_cause};
use crate::world::World;
use std::ops::BitOr;
use whitewater_check::exemptions::{Cause, Exemptions};
use whitewater_check::finding::Finding;
use whitewater_check::property::{Property, PropertyClass};
use whitewater_scenario::measure::Measurements;
use whitewater_scenario::plan::{Claim, Plan, Quantifier};

/// The failures of a run that remain after waived properties and known failures are removed.
pub(crate) struct ReportableFailures {
    pub(crate) violation: Option<Finding>,
    pub(crate) liveness_violation: Option<Finding>,
    pub(crate) expectations: Vec<ExpectationResult>,
    /// The causes of all failures, including the known ones.
    pub(crate) causes: Vec<Cause>,
}

/// Returns true if the plan expects a property violation. The list of known failures does not apply
/// to such a plan.
pub(crate) fn expects_violation(plan: &Plan) -> bool {
    plan.expect.iter().any(|expectation| matches!(expectation, Claim::Violates(_)))
}

impl<S: System> World<S> {
    /// Collects the run's failures. `ended_normally` is false if the run was aborted at a resource limit.
    pub(crate) fn collect_failures(
        &self,
        panic_finding: Option<Finding>,
        ended_normally: bool,
        measurements: &Measurements,
        recovery: &RecoveryReport,
        exemptions: &Exemptions,
    ) -> ReportableFailures {
        let findings = self.environment.checks.findings();
        let mut causes: Vec<Cause> = findings.causes().cloned().collect();
        let is_known_safety_failure = causes
            .iter()
            .any(|cause| cause.property().class() == PropertyClass::Outcome && exemptions.is_known(cause));
        // Records `cause`, and returns true if it is not a known failure.
        let mut record_cause = |cause: Cause| {
            let is_new = !exemptions.is_known(&cause);
            causes.push(cause);
            is_new
        };
        let safety_violation = findings
            .safety_violation()
            .filter(|finding| finding.property != Property::Panicked && !is_known_safety_failure);
        let violation = panic_finding
            .filter(|finding| record_cause(panic_cause(finding)))
            .or_else(|| safety_violation.cloned());
        let stall = recovery.stall.as_ref().filter(|_| !exemptions.waives(Property::Progress));
        let stopped_by_failure = findings.safety_violation().is_some() || stall.is_some();
        let reported_stall = stall.filter(|stall| {
            // Use `fold` rather than `any`, which would short-circuit before every cause is recorded.
            self.reportable_stall_causes(stall, exemptions)
                .into_iter()
                .map(&mut record_cause)
                .fold(false, BitOr::bitor)
        });
        let mut expectations = self.evaluate_expectations(ended_normally, measurements, recovery);
        expectations.retain(|result| result.kind() != ExpectationKind::Recovery || reported_stall.is_some());
        for result in expectations.iter_mut().filter(|result| !result.over_seeds) {
            if let ExpectationKind::Violation(property) = result.kind() {
                // A waived property is not checked, so an expectation that it is violated cannot be met.
                if exemptions.waives(property) && !S::waives().contains(&property) {
                    (result.held, result.measured) = (false, "it is waived".to_owned());
                }
            } else if !result.held {
                // A run that a violation or stall stopped early had no chance to meet its expectations.
                // Only an unmet `never` or `always` expectation is still a failure of its own.
                let is_invariant = matches!(
                    result.kind(),
                    ExpectationKind::Condition(Quantifier::Never | Quantifier::Always)
                );
                result.held = match stopped_by_failure && !is_invariant {
                    true => violation.is_none() && reported_stall.is_none(),
                    false => !record_cause(unmet_cause(&result.what, &self.plan.name)),
                };
                if result.held {
                    result.measured += " (known failure)";
                    result.remark = Some(Remark::KnownFailure);
                }
            }
        }
        // A bound is also judged over all runs, where no known failure applies, so it gets no cause.
        self.enforce_limits(&mut expectations, measurements);
        // An expected violation is not a failure, and must not enter the list of known failures.
        if expects_violation(&self.plan) {
            causes.clear();
        }
        causes.sort();
        causes.dedup();
        let liveness_violation = reported_stall.map(|stall| stall.finding.clone());
        ReportableFailures { violation, liveness_violation, expectations, causes }
    }

    fn reportable_stall_causes(&self, stall: &StallReport, exemptions: &Exemptions) -> Vec<Cause> {
        let mut causes = Vec::from_iter(stall.causes.iter().map(|text| Cause::new(Property::Progress, text)));
        let old_format_causes = stall
            .legacy_symptoms
            .iter()
            .map(|symptom| Cause::new(Property::Progress, &format!("{symptom} in {}", self.plan.name)));
        let listed_old_format_cause = old_format_causes.into_iter().find(|cause| exemptions.is_listed(cause));
        // Earlier releases identified a known liveness failure by symptom and scenario name. An entry in that
        // old format covers every cause that has no entry of its own. While the known-failure list is being
        // written, report both the old entry and the causes, so that the causes can replace the entry.
        if let Some(cause) = listed_old_format_cause.filter(|_| {
            exemptions.accepts_all_causes() || !causes.iter().all(|cause| exemptions.is_listed(cause))
        }) {
            causes.retain(|cause| exemptions.is_known(cause));
            causes.push(cause);
        }
        causes
    }
}

fn panic_cause(finding: &Finding) -> Cause {
    let text = finding.facts.first().map_or("", |detail| &detail.text);
    // Drop the node's name, so that the same panic on different nodes has the same cause.
    let message = text.split_once(' ').map_or(text, |(_node, message)| message);
    // Keep the first line and the next one, which is the innermost frame of a traceback. Skip lines
    // that quote JSON protocol messages, because they differ from run to run.
    let lines = message.lines().enumerate().filter(|(i, line)| *i == 0 || !line.contains("{\""));
    Cause::from_panic(&lines.take(2).map(|(_, line)| line).collect::<Vec<_>>().join(" "))
}
