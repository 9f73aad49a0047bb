//! Violations: a violated property, with the two observations that contradict each other.
//!
//! A [`Finding`] is one violation, and a [`Fact`] is one of its observations. The observations are
//! text, which is formatted only when a violation is found. [`Findings::evidence`] returns the same
//! observations as structured values.

mod cause_names;
pub(crate) mod sentence;
mod stall;
pub mod statement;
mod triage;

use crate::ExactDuration;
use crate::cause::Cause;
use crate::departures::Departures;
use crate::exercised::{ExercisedChecks, OptionalCheck};
use crate::finding::statement::Evidence;
use crate::finding::triage::SignatureTracker;
use crate::property::{Property, PropertyClass};
use crate::types::{At, Command, Nanos};

pub use crate::finding::sentence::specific_heading;
pub use crate::finding::stall::Stall;

/// Ends each text that judges a node by the scenario's election timeout, which the node may not use.
pub const OTHER_TIMEOUT_REMEDY: &str =
    "if your timeout differs, use the scenario's, or set election_timeout to yours";

/// One observation in a violation report: a sentence, and the step at which it became true.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fact {
    /// The node, step and time at which the sentence was first observed to be true.
    pub at: At,
    /// The observation as a sentence, for example `n5 applied c1#3 at index 2`.
    pub text: String,
    /// What the sentence means, where code depends on that.
    pub kind: FactKind,
}

/// The meaning of a [`Fact`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FactKind {
    /// A read was served from an outdated state.
    StaleRead,
    /// The cluster has stalled, perhaps on this request.
    Stall(Stall, Option<Command>),
    /// A node has acted within the scenario's min election timeout, whose name ends the sentence.
    WithinTimeout,
    /// Anything else.
    Other,
}

impl Fact {
    /// Creates an observation for a violation report, which became true at `at`.
    #[must_use]
    pub fn new(at: At, text: impl Into<String>) -> Self {
        Self { at, text: text.into(), kind: FactKind::Other }
    }
}

/// A violation: the violated property, and the observations that prove the violation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The violated property.
    pub property: Property,
    /// The step in which the violation was detected.
    pub at: At,
    /// The observations that contradict each other: at most two, the older one first.
    pub facts: Vec<Fact>,
}

impl Finding {
    /// A violation of `progress`.
    #[must_use]
    pub fn of_stall(stall: Stall, at: At, text: String) -> Self {
        Self::of_stalled_request(stall, None, at, text)
    }

    /// Like [`Self::of_stall`], with the request that got no timely response, if the stall is about one.
    #[must_use]
    pub fn of_stalled_request(stall: Stall, request: Option<Command>, at: At, text: String) -> Self {
        Self {
            property: Property::Progress,
            at,
            facts: vec![Fact { at, text, kind: FactKind::Stall(stall, request) }],
        }
    }

    /// Completes the observations that cite the scenario's min election timeout. The checkers know it only as it is
    /// stretched by each node's clock.
    pub fn state_min_timeout(&mut self, timeout: Nanos) {
        for fact in self.facts.iter_mut().filter(|fact| fact.kind == FactKind::WithinTimeout) {
            fact.text += &format!(" ({}); {OTHER_TIMEOUT_REMEDY}", ExactDuration(timeout));
        }
    }

    /// The kind of stall, if this is one.
    #[must_use]
    pub fn stall(&self) -> Option<Stall> {
        if let FactKind::Stall(stall, _) = self.facts.first()?.kind { Some(stall) } else { None }
    }

    /// The request that a stall is about.
    #[must_use]
    pub fn stalled_request(&self) -> Option<Command> {
        if let FactKind::Stall(_, request) = self.facts.first()?.kind { request } else { None }
    }
}

/// The first violation of a protocol invariant, and how often it was violated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvariantViolation {
    /// The first violation.
    pub finding: Finding,
    /// The number of violations, including the first.
    pub count: u64,
}

/// All violations in a run, and the properties that the run exercised.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings {
    safety_violation: Option<Finding>,
    invariant_violations: Vec<InvariantViolation>,
    /// The structured observations that prove each violation, if its checker reported any.
    evidence_by_property: Vec<(Property, Vec<Evidence>)>,
    checked_property_mask: u32,
    pub(crate) exercised_checks: ExercisedChecks,
    pub(crate) departures: Departures,
    /// A bitmask of the properties whose violations are ignored.
    waived_property_mask: u32,
    pub(crate) cause_tracker: SignatureTracker,
}

impl From<&Findings> for Departures {
    fn from(findings: &Findings) -> Self {
        findings.departures
    }
}

impl Findings {
    /// The first violation of a safety or liveness property.
    #[must_use]
    pub fn safety_violation(&self) -> Option<&Finding> {
        self.safety_violation.as_ref()
    }

    /// The violated protocol invariants, in the order in which they were found.
    #[must_use]
    pub fn invariant_violations(&self) -> &[InvariantViolation] {
        &self.invariant_violations
    }

    /// The first violation of `property`. Of the safety properties, only the first violated one is kept.
    #[must_use]
    pub fn violation_of(&self, property: Property) -> Option<&Finding> {
        let first_violations = self.invariant_violations.iter().map(|violation| &violation.finding);
        self.safety_violation.iter().chain(first_violations).find(|finding| finding.property == property)
    }

    /// Returns true if there is no violation.
    #[must_use]
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.safety_violation.is_none() && self.invariant_violations.is_empty()
    }

    /// The structured observations that prove the first violation of `property`, oldest first. Empty if
    /// the violation was added as text.
    #[must_use]
    pub fn evidence(&self, property: Property) -> &[Evidence] {
        let matching_evidence =
            self.evidence_by_property.iter().find(|(stored_property, _)| *stored_property == property);
        matching_evidence.map_or(&[], |(_, evidence)| evidence)
    }

    /// The failure signatures of all violations that checkers reported, including known failures. A
    /// known violation of a protocol invariant appears only here. A known violation of a safety
    /// property is also stored as a violation, because it ends the run.
    pub fn causes(&self) -> impl Iterator<Item = &Cause> {
        self.cause_tracker.causes()
    }

    /// Adds a violation. Only the first safety violation is kept, and the first of each protocol invariant.
    pub fn add(&mut self, finding: Finding) {
        let Finding { property, at, mut facts } = finding;
        facts.sort_by_key(|fact| fact.at.step);
        if self.count_violation(property) {
            self.store_violation(Finding { property, at, facts });
        }
    }

    /// Returns true if the property was checked at least once and is not waived. An unchecked property
    /// does not count as passed.
    pub(crate) fn was_checked(&self, property: Property) -> bool {
        self.checked_property_mask & !self.waived_property_mask & property.bit() != 0
    }

    /// Records that the property was checked.
    #[inline]
    pub(crate) fn mark_checked(&mut self, property: Property) {
        self.checked_property_mask |= property.bit();
    }

    /// Records that a check which depends on optional data from the system under test has run.
    #[inline]
    pub(crate) fn mark_exercised(&mut self, check: OptionalCheck) {
        self.exercised_checks.insert(check);
    }

    /// Ignores every violation of these properties from now on, until [`Findings::clear`].
    pub(crate) fn waive(&mut self, properties: &[Property]) {
        self.waived_property_mask = properties
            .iter()
            .fold(self.waived_property_mask, |waived_mask, property| waived_mask | property.bit());
    }

    /// Removes all violations and keeps the allocations.
    pub(crate) fn clear(&mut self, node_count: usize) {
        self.cause_tracker.reset(node_count);
        self.safety_violation = None;
        self.invariant_violations.clear();
        self.evidence_by_property.clear();
        (self.checked_property_mask, self.exercised_checks) = (0, ExercisedChecks::default());
        self.departures = Departures::default();
        self.waived_property_mask = 0;
    }

    /// Reports a violation. The `evidence` closure builds the observations that prove it, and is not
    /// called for a waived property or a second safety violation.
    #[cold]
    #[inline(never)]
    pub fn report(&mut self, property: Property, at: At, evidence: impl FnOnce() -> Vec<Evidence>) {
        let is_safety = property.class() == PropertyClass::Outcome;
        self.mark_checked(property);
        // The first safety violation ends the run, so a second one is never shown.
        if self.waived_property_mask & property.bit() != 0 || is_safety && self.safety_violation.is_some() {
            return;
        }
        self.record_violation(property, at, evidence());
    }

    /// The rest of [`Self::report`]. It is not generic, so that its sort is not compiled again for each caller.
    fn record_violation(&mut self, property: Property, at: At, mut evidence: Vec<Evidence>) {
        let is_safety = property.class() == PropertyClass::Outcome;
        let is_known_failure = self.cause_tracker.record_violation(property, at, &evidence);
        // Store a safety violation even if it is listed as a known failure, because it ends the run.
        if is_known_failure && !is_safety || !self.count_violation(property) {
            return;
        }
        // Violation reports show the older observation first.
        evidence.sort_by_key(|item| item.at.step);
        self.store_violation(Finding {
            property,
            at,
            facts: evidence.iter().copied().map(Fact::from).collect(),
        });
        self.evidence_by_property.push((property, evidence));
    }

    /// Counts a violation. Returns true if it must be stored: it is the run's first safety violation,
    /// or the first violation of its invariant.
    fn count_violation(&mut self, property: Property) -> bool {
        if self.waived_property_mask & property.bit() != 0 {
            return false;
        }
        self.mark_checked(property);
        if property.class() == PropertyClass::Outcome {
            return self.safety_violation.is_none();
        }
        let existing_violation =
            self.invariant_violations.iter_mut().find(|violation| violation.finding.property == property);
        existing_violation.map(|violation| violation.count += 1).is_none()
    }

    fn store_violation(&mut self, finding: Finding) {
        match finding.property.class() {
            PropertyClass::Outcome => self.safety_violation = Some(finding),
            PropertyClass::Early => self.invariant_violations.push(InvariantViolation { finding, count: 1 }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::NodeId;

    fn at_step(step: u32) -> At {
        At { time: 0, step, node: NodeId(0) }
    }

    #[test]
    fn keeps_only_first_violation_and_counts_invariant_repeats() {
        let mut violations = Findings::default();
        for (step, property) in [
            (1, Property::Monotonicity),
            (2, Property::LogMatching),
            (3, Property::ElectionSafety),
            (4, Property::Monotonicity),
        ] {
            violations.add(Finding {
                property,
                at: at_step(step),
                facts: vec![Fact::new(at_step(step), "x")],
            });
        }
        assert_eq!(
            violations.safety_violation().map(|finding| (finding.property, finding.at.step)),
            Some((Property::LogMatching, 2))
        );
        assert_eq!(violations.invariant_violations().len(), 1);
        assert_eq!(
            (
                violations.invariant_violations()[0].count,
                violations.invariant_violations()[0].finding.at.step
            ),
            (2, 1)
        );
        assert!(violations.violation_of(Property::ElectionSafety).is_none());
        assert!(violations.violation_of(Property::Monotonicity).is_some());
    }

    #[test]
    fn violation_of_waived_property_is_ignored() {
        let mut violations = Findings::default();
        violations.waive(&[Property::CommittedByTheRule, Property::TermsGoUp]);
        let add_violations = |violations: &mut Findings, property| {
            violations.add(Finding { property, at: at_step(1), facts: Vec::new() });
            violations.report(property, at_step(2), Vec::new);
        };
        add_violations(&mut violations, Property::CommittedByTheRule);
        assert!(violations.is_empty());
        add_violations(&mut violations, Property::OneVoteATerm);
        assert_eq!(
            violations.invariant_violations().iter().map(|violation| violation.count).collect::<Vec<_>>(),
            [2]
        );
        violations.clear(1);
        add_violations(&mut violations, Property::CommittedByTheRule);
        assert_eq!(violations.invariant_violations().len(), 1, "the next run may be one of another system");
    }
}
