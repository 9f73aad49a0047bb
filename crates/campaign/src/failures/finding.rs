//! Selects the failure to record in a capsule (saved failing run).
//!
//! The checker reports violations and liveness stalls as a `Finding`: a violated property with its
//! evidence. An unmet scenario expectation is converted to the same type, as a violation of the
//! `progress` property at the last step of the run, because both have the same exit code.

use std::borrow::Cow;
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::property::Property;
use whitewater_check::types::{At, NodeId};
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_sim::verdict::{ExpectationResult, Outcome, Verdict};

/// Returns the violation, stall or unmet expectation that fails this run. If the run passed because
/// its scenario expected a violation, returns that violation.
#[must_use]
pub fn failure_to_report(verdict: &Verdict) -> Option<Cow<'_, Finding>> {
    match (verdict.outcome(), &verdict.stalled) {
        _ if unmet_expectation(verdict).is_some() => unmet_expectation_as_finding(verdict).map(Cow::Owned),
        (Outcome::Unmet, Some(stall)) => Some(Cow::Borrowed(stall)),
        (_, _) => verdict.failures().next().map(Cow::Borrowed),
    }
}

/// Returns the first unmet expectation of a run, unless the run also has a violation or an unexpected stall.
pub(crate) fn unmet_expectation(verdict: &Verdict) -> Option<&ExpectationResult> {
    verdict
        .unmet()
        .next()
        .filter(|_| verdict.outcome() == Outcome::Unmet && verdict.unexpected_stall().is_none())
}

/// Returns the failure in `verdict` that corresponds to the one recorded in a capsule (saved failing
/// run), if there is one.
#[must_use]
pub fn matching_finding<'a>(
    verdict: &'a Verdict,
    failure_record: &RecordedFailure,
) -> Option<Cow<'a, Finding>> {
    match failure_record.is_unmet_expectation() {
        true => unmet_expectation_as_finding(verdict).map(Cow::Owned),
        false => verdict.failure_of(failure_record.property).map(Cow::Borrowed),
    }
}

fn unmet_expectation_as_finding(verdict: &Verdict) -> Option<Finding> {
    let end_of_run = At { time: verdict.time, step: verdict.steps, node: NodeId(0) };
    let describe_unmet = |unmet_result: &ExpectationResult| Fact::new(end_of_run, unmet_result.to_fact());
    let descriptions: Vec<Fact> = verdict.unmet_except_stall().map(describe_unmet).collect();
    (!descriptions.is_empty()).then_some(Finding {
        property: Property::Progress,
        at: end_of_run,
        facts: descriptions,
    })
}
