//! Gives each violation a [`Cause`], and decides whether it is a known failure.
//!
//! Every violation of an invariant is examined, not only the first, so a known one cannot hide a later one.

use crate::cause::Cause;
use crate::finding::cause_names::cause_name;
use crate::finding::statement::{Changed, Evidence, Statement};
use crate::observe::Kind;
use crate::property::{Class, Property};
use crate::types::At;
use std::collections::BTreeSet;
use std::mem::{Discriminant, discriminant};

/// The distinct causes of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Triage {
    pub(crate) known: Vec<Cause>,
    pub(crate) accepts_all: bool,
    /// For each node, the step and the kind of the last message that it received.
    last_received: Vec<Option<(u32, Kind)>>,
    records: Vec<CauseRecord>,
}

/// A cause, with the values needed to recognise a repeat without formatting it again.
#[derive(Clone, Debug, PartialEq, Eq)]
struct CauseRecord {
    cause: Cause,
    shapes: Vec<Shape>,
    trigger: Option<Kind>,
    is_known: bool,
}

/// A statement without its numbers: the variant, and a qualifier that may be empty.
type Shape = (Discriminant<Statement>, &'static str);

impl Triage {
    pub(crate) fn reset(&mut self, nodes: usize) {
        self.known.clear();
        self.accepts_all = false;
        self.records.clear();
        self.last_received.clear();
        self.last_received.resize(nodes, None);
    }

    #[inline]
    pub(crate) fn on_receive(&mut self, at: At, kind: Kind) {
        self.last_received[at.node.slot()] = Some((at.step, kind));
    }

    pub(crate) fn causes(&self) -> impl Iterator<Item = &Cause> {
        self.records.iter().map(|record| &record.cause)
    }

    /// Records the cause of a violation. Returns true if it is known.
    pub(crate) fn record(&mut self, property: Property, at: At, evidence: &[Evidence]) -> bool {
        let (trigger, shapes) = (self.trigger(property, at, evidence), || evidence.iter().map(shape));
        let is_same = |record: &&CauseRecord| {
            (record.cause.property(), record.trigger) == (property, trigger)
                && shapes().eq(record.shapes.iter().copied())
        };
        // An invariant can be violated at every step, so avoid formatting the same cause again.
        if let Some(record) = self.records.iter().find(is_same) {
            return record.is_known;
        }
        // Sort and deduplicate the names, so that the cause does not depend on the order of the facts.
        let names: BTreeSet<String> = evidence.iter().map(variant_name).collect();
        let mut text = Vec::from_iter(names).join(" + ");
        text.extend(trigger.map(|kind| format!(" on {}", kind.name())));
        let cause = match property.class() {
            Class::Outcome => self.safety_cause(property, &text),
            _ => Cause::new(property, &text),
        };
        let is_known = self.accepts_all || self.known.contains(&cause);
        self.records.push(CauseRecord { cause, shapes: shapes().collect(), trigger, is_known });
        is_known
    }

    /// The cause of a safety violation, which names the invariant that the run violated first. Different bugs end
    /// in the same violation, but usually break different invariants on the way.
    fn safety_cause(&self, property: Property, text: &str) -> Cause {
        let cause_after = |record: &CauseRecord| {
            Cause::new(property, &format!("{text} after {}", record.cause.property().name()))
        };
        let plain_cause = Cause::new(property, text);
        let Some(first) = self.records.first() else { return plain_cause };
        // Two known bugs can meet in one run in any order, which is no sign of a third. The run then counts towards
        // the entry that it would have matched without the unrelated violations.
        let all_known = self.records.iter().all(|record| record.is_known);
        let listed = self
            .records
            .iter()
            .map(cause_after)
            .chain([plain_cause])
            .find(|cause| self.known.contains(cause));
        listed.filter(|_| all_known).unwrap_or_else(|| cause_after(first))
    }

    /// The message whose handler caused the violation. `None` for checks that run between steps.
    fn trigger(&self, property: Property, at: At, evidence: &[Evidence]) -> Option<Kind> {
        use Property::{
            AcknowledgedMeansKept, Audit, FreshReads, Linearizability, LogOrder, StepsDownInTime,
        };
        // These checks can run outside a message handler, where the node's last message is unrelated.
        let is_between_steps = matches!(
            property,
            AcknowledgedMeansKept | Audit | FreshReads | Linearizability | LogOrder | StepsDownInTime
        ) || evidence
            .iter()
            .any(|item| matches!(item.says, Statement::DiskReplaced { .. } | Statement::WasCommitted { .. }));
        self.handled_message(at).filter(|_| !is_between_steps)
    }

    /// The message that this step handled, if any.
    pub(crate) fn handled_message(&self, at: At) -> Option<Kind> {
        let (step, kind) = (*self.last_received.get(at.node.slot())?)?;
        (step == at.step).then_some(kind)
    }
}

fn shape(evidence: &Evidence) -> Shape {
    let qualifier = if let Statement::Sent { kind, .. } = evidence.says {
        kind.name()
    } else if let Statement::Changed(changed) = evidence.says {
        match changed {
            Changed::Term { .. } => "term",
            Changed::Role { .. } => "role",
            Changed::Log { .. } => "log",
            Changed::HardState { .. } => "hard state",
            Changed::ElectionTimer => "election timer",
        }
    } else {
        ""
    };
    (discriminant(&evidence.says), qualifier)
}

/// The name of a statement in a cause, with its qualifier if it has one.
fn variant_name(evidence: &Evidence) -> String {
    let variant = cause_name(&evidence.says);
    match shape(evidence) {
        (_, "") => variant.to_owned(),
        (_, qualifier) => format!("{variant}({qualifier})"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::Role;
    use crate::types::NodeId;
    use Property::{LogMatching, Monotonicity, TermsGoUp};

    /// Violates two invariants and then Log Matching. Returns the last cause, and whether it is known.
    fn last_cause(known: &[(Property, &str)]) -> (String, bool) {
        let known = known.iter().map(|(property, text)| Cause::new(*property, text)).collect();
        let (mut triage, at) = (Triage { known, ..Triage::default() }, At::default());
        let evidence = [Evidence { at, says: Statement::InTerm { term: 1 } }];
        let [.., is_known] =
            [Monotonicity, TermsGoUp, LogMatching].map(|property| triage.record(property, at, &evidence));
        (triage.causes().last().unwrap().text().to_owned(), is_known)
    }

    #[test]
    fn qualifiers_keep_their_released_spelling() {
        let (role, to) = (Role::Follower, NodeId(0));
        for (says, expected) in [
            (Statement::Sent { kind: Kind::RequestVote, term: 1, to }, "Sent(RequestVote)"),
            (Statement::Changed(Changed::Term { from: 1, to: 2 }), "Changed(term)"),
            (Statement::Changed(Changed::Role { from: role, to: role }), "Changed(role)"),
            (Statement::Changed(Changed::Log { last: 1 }), "Changed(log)"),
            (Statement::Changed(Changed::HardState { term: 1, vote: None }), "Changed(hard state)"),
            (Statement::Changed(Changed::ElectionTimer), "Changed(election timer)"),
        ] {
            assert_eq!(variant_name(&Evidence::new(At::default(), says)), expected);
        }
    }

    #[test]
    fn safety_cause_ignores_unrelated_known_violations() {
        let (first, second) = ((Monotonicity, "InTerm"), (TermsGoUp, "InTerm"));
        let exact = "InTerm after monotonicity";
        for listed in ["InTerm", "InTerm after terms_go_up", exact] {
            assert_eq!(last_cause(&[first, second, (LogMatching, listed)]), (listed.to_owned(), true));
        }
        let both = [first, second, (LogMatching, "InTerm"), (LogMatching, exact)];
        assert_eq!(last_cause(&both), (exact.to_owned(), true));
        for known in [
            &[first, second][..],
            &[first, second, (LogMatching, "InTerm after fresh_reads")],
            &[first, (LogMatching, "InTerm")],
            &[second, (LogMatching, "InTerm")],
        ] {
            assert_eq!(last_cause(known), (exact.to_owned(), false), "{known:?}");
        }
    }
}
