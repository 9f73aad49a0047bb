//! Findings: a violated property, with the two facts that contradict each other.
//!
//! The facts of a finding are sentences. They are created only when a violation is found. [`Findings::evidence`]
//! returns the same facts as values.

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

/// The first finding of an early property, and the number of findings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Early {
    /// The first finding.
    pub finding: Finding,
    /// The number of findings, including the first.
    pub count: u64,
}

/// All findings of a run, and the properties that the run gave the checks anything to judge by.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings {
    outcome: Option<Finding>,
    early: Vec<Early>,
    /// The facts of each finding as values, if the checker reported values.
    evidence: Vec<(Property, Vec<Evidence>)>,
    observed: u32,
    pub(crate) exercised: Exercised,
    /// The properties that are not checked.
    waived: u32,
    pub(crate) triage: Triage,
}

impl Findings {
    /// The first violation of an outcome property.
    #[must_use]
    pub fn outcome(&self) -> Option<&Finding> {
        self.outcome.as_ref()
    }

    /// The violated early properties, in the order in which they were found.
    #[must_use]
    pub fn early(&self) -> &[Early] {
        &self.early
    }

    /// The first finding of `property`. Only the outcome property that was violated first has a finding.
    #[must_use]
    pub fn of(&self, property: Property) -> Option<&Finding> {
        let early = self.early.iter().map(|early| &early.finding);
        self.outcome.iter().chain(early).find(|finding| finding.property == property)
    }

    /// Returns true if there is no finding.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.outcome.is_none() && self.early.is_empty()
    }

    /// The facts of the first finding of `property` as values, in the order of its sentences. Empty for a finding that
    /// was added as sentences.
    #[must_use]
    pub fn evidence(&self, property: Property) -> &[Evidence] {
        let found = self.evidence.iter().find(|(of, _)| *of == property);
        found.map_or(&[], |(_, evidence)| evidence)
    }

    /// The causes of the violations that checkers reported, including known failures. A known violation of a
    /// protocol invariant is not a finding. One of a safety property is, because it ends the run.
    pub fn causes(&self) -> impl Iterator<Item = &Cause> {
        self.triage.causes()
    }

    /// Adds a finding. An outcome is kept if it is the first one; an early finding is kept if it is the first of its
    /// property.
    pub fn add(&mut self, finding: Finding) {
        let Finding { property, at, mut facts } = finding;
        facts.sort_by_key(|fact| fact.at.step);
        if self.counts(property) {
            self.keep(Finding { property, at, facts });
        }
    }

    /// Returns true if the property was judged at all. "Not observed" does not mean "held". A waived property does not
    /// count as judged.
    pub(crate) fn observed(&self, property: Property) -> bool {
        self.observed & !self.waived & property.bit() != 0
    }

    /// Records that the property was judged.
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

    /// Removes all findings and keeps the allocations.
    pub(crate) fn clear(&mut self, nodes: usize) {
        self.triage.reset(nodes);
        self.outcome = None;
        self.early.clear();
        self.evidence.clear();
        (self.observed, self.exercised) = (0, Exercised::default());
        self.waived = 0;
    }

    /// Reports a violation. `evidence` is not called for a waived property or a second safety violation.
    #[cold]
    #[inline(never)]
    pub fn report(&mut self, property: Property, at: At, evidence: impl FnOnce() -> Vec<Evidence>) {
        let is_outcome = property.class() == Class::Outcome;
        self.observe(property);
        if self.waived & property.bit() != 0 || is_outcome && self.outcome.is_some() {
            return;
        }
        let mut evidence = evidence();
        let is_known = self.triage.record(property, at, &evidence);
        if is_known && !is_outcome || !self.counts(property) {
            return;
        }
        evidence.sort_by_key(|one| one.at.step);
        self.keep(Finding { property, at, facts: evidence.iter().copied().map(Fact::from).collect() });
        self.evidence.push((property, evidence));
    }

    /// Counts a violation. Returns true if the finding must be kept.
    fn counts(&mut self, property: Property) -> bool {
        if self.waived & property.bit() != 0 {
            return false;
        }
        self.observe(property);
        if property.class() == Class::Outcome {
            return self.outcome.is_none();
        }
        let known = self.early.iter_mut().find(|early| early.finding.property == property);
        known.map(|early| early.count += 1).is_none()
    }

    fn keep(&mut self, finding: Finding) {
        match finding.property.class() {
            Class::Outcome => self.outcome = Some(finding),
            Class::Early => self.early.push(Early { finding, count: 1 }),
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
    fn the_first_outcome_stays_and_early_ones_are_counted() {
        let mut findings = Findings::default();
        for (step, property) in [
            (1, Property::Monotonicity),
            (2, Property::LogMatching),
            (3, Property::ElectionSafety),
            (4, Property::Monotonicity),
        ] {
            findings.add(Finding { property, at: at(step), facts: vec![Fact::new(at(step), "x")] });
        }
        assert_eq!(findings.outcome().map(|f| (f.property, f.at.step)), Some((Property::LogMatching, 2)));
        assert_eq!(findings.early().len(), 1);
        assert_eq!((findings.early()[0].count, findings.early()[0].finding.at.step), (2, 1));
        assert!(findings.of(Property::ElectionSafety).is_none());
        assert!(findings.of(Property::Monotonicity).is_some());
    }

    #[test]
    fn a_violation_of_a_waived_property_is_no_finding() {
        let mut findings = Findings::default();
        findings.waive(&[Property::CommittedByTheRule, Property::TermsGoUp]);
        let add = |findings: &mut Findings, property| {
            findings.add(Finding { property, at: at(1), facts: Vec::new() });
            findings.report(property, at(2), Vec::new);
        };
        add(&mut findings, Property::CommittedByTheRule);
        assert!(findings.is_empty());
        add(&mut findings, Property::OneVoteATerm);
        assert_eq!(findings.early().iter().map(|early| early.count).collect::<Vec<_>>(), [2]);
        findings.clear(1);
        add(&mut findings, Property::CommittedByTheRule);
        assert_eq!(findings.early().len(), 1, "the next run may be one of another system");
    }
}
