//! Selects the finding that a capsule records for a failed run.
//!
//! Violations and stalls are findings already. An unmet expectation becomes a finding of `progress`, the property
//! with the same exit code, at the last step of the run.

use std::borrow::Cow;
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::property::Property;
use whitewater_check::types::{At, NodeId};
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_sim::verdict::{ExpectationResult, Outcome, Verdict};

#[doc(hidden)]
pub use crate::compat::finding::*;

/// The finding that makes this run a failure. For a run that passed, the violation that it expected, if any.
pub(crate) fn primary_finding(verdict: &Verdict) -> Option<Cow<'_, Finding>> {
    match (verdict.outcome(), &verdict.stalled) {
        _ if unmet_expectation(verdict).is_some() => expectation_finding(verdict).map(Cow::Owned),
        (Outcome::Unmet, Some(stall)) => Some(Cow::Borrowed(stall)),
        (_, _) => verdict.failures().next().map(Cow::Borrowed),
    }
}

/// The first unmet expectation of a run that has no other reason to fail.
pub(crate) fn unmet_expectation(verdict: &Verdict) -> Option<&ExpectationResult> {
    verdict.unmet().next().filter(|_| verdict.outcome() == Outcome::Unmet && verdict.stalled.is_none())
}

/// The finding of this run that corresponds to the failure that a capsule records.
#[must_use]
pub fn matching_finding<'a>(verdict: &'a Verdict, recorded: &RecordedFailure) -> Option<Cow<'a, Finding>> {
    match recorded.is_unmet_expectation() {
        true => expectation_finding(verdict).map(Cow::Owned),
        false => verdict.failure_of(recorded.property).map(Cow::Borrowed),
    }
}

/// The prefix of the fact that reports an unmet expectation. The measured value follows it.
pub(crate) fn fact_prefix(expectation: &str) -> String {
    format!("{}{expectation}, measured ", RecordedFailure::EXPECTATION_PREFIX)
}

fn expectation_finding(verdict: &Verdict) -> Option<Finding> {
    let at = At { time: verdict.time, step: verdict.steps, node: NodeId(0) };
    let to_fact = |unmet: &ExpectationResult| Fact::new(at, fact_prefix(&unmet.what) + &unmet.measured);
    let facts: Vec<Fact> = verdict.unmet_except_stall().map(to_fact).collect();
    (!facts.is_empty()).then_some(Finding { property: Property::Progress, at, facts })
}
