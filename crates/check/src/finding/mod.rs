//! Violations: a violated property, with the two facts that contradict each other.
//!
//! The facts are text, which is formatted only when a violation is found. [`Findings::evidence`] returns
//! the same facts as structured values.

mod cause_names;
mod sentence;
pub mod statement;
mod triage;

use crate::cause::Cause;
use crate::finding::statement::Evidence;
use crate::finding::triage::Triage;
use crate::internal::exercised::{Check, Exercised};
use crate::property::{Class, Property};
use crate::types::At;

#[doc(hidden)]
pub use crate::compat::finding::*;

/// A fact that became true at a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fact {
    /// Where and when it became true, as far as was observed.
    pub at: At,
    /// The fact as text, for example `n5 applied c1#3 at index 2`.
    pub text: String,
}

impl Fact {
    /// Creates a fact that became true at `at`.
    #[must_use]
    pub fn new(at: At, text: impl Into<String>) -> Self {
        Self { at, text: text.into() }
    }
}

/// A violated property with the facts that show it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The violated property.
    pub property: Property,
    /// The step that showed the violation.
    pub at: At,
    /// The facts that contradict each other, at most two, the older one first.
    pub facts: Vec<Fact>,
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
    /// The structured evidence of each violation, if the checker reported any.
    evidence: Vec<(Property, Vec<Evidence>)>,
    observed: u32,
    pub(crate) exercised: Exercised,
    /// The properties that are not checked.
    waived: u32,
    pub(crate) triage: Triage,
}

impl Findings {
    /// The first violation of a safety or liveness property.
    #[must_use]
    pub fn outcome(&self) -> Option<&Finding> {
        self.safety_violation.as_ref()
    }

    /// The violated protocol invariants, in the order in which they were found.
    #[must_use]
    pub fn early(&self) -> &[InvariantViolation] {
        &self.invariant_violations
    }

    /// The first violation of `property`. Of the safety properties, only the first violated one is kept.
    #[must_use]
    pub fn of(&self, property: Property) -> Option<&Finding> {
        let invariant = self.invariant_violations.iter().map(|invariant| &invariant.finding);
        self.safety_violation.iter().chain(invariant).find(|finding| finding.property == property)
    }

    /// Returns true if there is no violation.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.safety_violation.is_none() && self.invariant_violations.is_empty()
    }

    /// The structured evidence for the first violation of `property`, in the order of its facts. Empty for a
    /// violation that was added as text.
    #[must_use]
    pub fn evidence(&self, property: Property) -> &[Evidence] {
        let found = self.evidence.iter().find(|(stored, _)| *stored == property);
        found.map_or(&[], |(_, evidence)| evidence)
    }

    /// The causes of the violations that checkers reported, including known failures. A known violation of a
    /// protocol invariant is not a finding. One of a safety property is, because it ends the run.
    pub fn causes(&self) -> impl Iterator<Item = &Cause> {
        self.triage.causes()
    }

    /// Adds a violation. Only the first safety violation is kept, and the first of each protocol invariant.
    pub fn add(&mut self, finding: Finding) {
        let Finding { property, at, mut facts } = finding;
        facts.sort_by_key(|fact| fact.at.step);
        if self.count_violation(property) {
            self.store(Finding { property, at, facts });
        }
    }

    /// Returns true if the property was checked at all. If not, it has not passed either. A waived property
    /// does not count as checked.
    pub(crate) fn observed(&self, property: Property) -> bool {
        self.observed & !self.waived & property.bit() != 0
    }

    /// Records that the property was checked.
    #[inline]
    pub(crate) fn observe(&mut self, property: Property) {
        self.observed |= property.bit();
    }

    /// Records that a check got its input.
    #[inline]
    pub(crate) fn exercise(&mut self, check: Check) {
        self.exercised.insert(check);
    }

    /// Ignores every violation of these properties from now on, until [`Findings::clear`].
    pub(crate) fn waive(&mut self, properties: &[Property]) {
        self.waived = properties.iter().fold(self.waived, |waived, property| waived | property.bit());
    }

    /// Removes all violations and keeps the allocations.
    pub(crate) fn clear(&mut self, nodes: usize) {
        self.triage.reset(nodes);
        self.safety_violation = None;
        self.invariant_violations.clear();
        self.evidence.clear();
        (self.observed, self.exercised) = (0, Exercised::default());
        self.waived = 0;
    }

    /// Reports a violation. `evidence` is not called for a waived property or a second safety violation.
    #[cold]
    #[inline(never)]
    pub fn report(&mut self, property: Property, at: At, evidence: impl FnOnce() -> Vec<Evidence>) {
        let is_safety = property.class() == Class::Outcome;
        self.observe(property);
        // The first safety violation ends the run, so a second one is never shown.
        if self.waived & property.bit() != 0 || is_safety && self.safety_violation.is_some() {
            return;
        }
        let mut evidence = evidence();
        let is_known = self.triage.record(property, at, &evidence);
        // A known safety violation is still stored, because it ends the run.
        if is_known && !is_safety || !self.count_violation(property) {
            return;
        }
        // Reports show the older fact first.
        evidence.sort_by_key(|item| item.at.step);
        self.store(Finding { property, at, facts: evidence.iter().copied().map(Fact::from).collect() });
        self.evidence.push((property, evidence));
    }

    /// Counts a violation. Returns true if it is the first of its kind and must be stored.
    fn count_violation(&mut self, property: Property) -> bool {
        if self.waived & property.bit() != 0 {
            return false;
        }
        self.observe(property);
        if property.class() == Class::Outcome {
            return self.safety_violation.is_none();
        }
        let existing =
            self.invariant_violations.iter_mut().find(|violation| violation.finding.property == property);
        existing.map(|violation| violation.count += 1).is_none()
    }

    fn store(&mut self, finding: Finding) {
        match finding.property.class() {
            Class::Outcome => self.safety_violation = Some(finding),
            Class::Early => self.invariant_violations.push(InvariantViolation { finding, count: 1 }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::NodeId;

    fn at(step: u32) -> At {
        At { time: 0, step, node: NodeId(0) }
    }

    #[test]
    fn keeps_first_safety_violation_and_counts_invariant_violations() {
        let mut findings = Findings::default();
        for (step, property) in [
            (1, Property::Monotonicity),
            (2, Property::LogMatching),
            (3, Property::ElectionSafety),
            (4, Property::Monotonicity),
        ] {
            findings.add(Finding { property, at: at(step), facts: vec![Fact::new(at(step), "x")] });
        }
        assert_eq!(
            findings.outcome().map(|finding| (finding.property, finding.at.step)),
            Some((Property::LogMatching, 2))
        );
        assert_eq!(findings.early().len(), 1);
        assert_eq!((findings.early()[0].count, findings.early()[0].finding.at.step), (2, 1));
        assert!(findings.of(Property::ElectionSafety).is_none());
        assert!(findings.of(Property::Monotonicity).is_some());
    }

    #[test]
    fn violation_of_waived_property_is_ignored() {
        let mut findings = Findings::default();
        findings.waive(&[Property::CommittedByTheRule, Property::TermsGoUp]);
        let add = |findings: &mut Findings, property| {
            findings.add(Finding { property, at: at(1), facts: Vec::new() });
            findings.report(property, at(2), Vec::new);
        };
        add(&mut findings, Property::CommittedByTheRule);
        assert!(findings.is_empty());
        add(&mut findings, Property::OneVoteATerm);
        assert_eq!(findings.early().iter().map(|violation| violation.count).collect::<Vec<_>>(), [2]);
        findings.clear(1);
        add(&mut findings, Property::CommittedByTheRule);
        assert_eq!(findings.early().len(), 1, "the next run may be one of another system");
    }
}
