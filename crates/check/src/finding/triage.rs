//! Computes each violation's failure signature ([`Cause`]), and decides whether it is a known
//! failure.
//!
//! Every violation of an invariant is examined, not only the first, so that a known failure cannot
//! hide a later, unknown one.

use crate::cause::Cause;
use crate::finding::cause_names::statement_name;
use crate::finding::statement::{Changed, Evidence, Statement};
use crate::observe::Kind;
use crate::property::{Property, PropertyClass};
use crate::types::At;
use std::collections::BTreeSet;
use std::mem::{Discriminant, discriminant};

/// Collects the distinct failure signatures of a run, and matches them against the known failures.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SignatureTracker {
    pub(crate) known_signatures: Vec<Cause>,
    pub(crate) accepts_all_causes: bool,
    /// Whether the network has delivered a message twice.
    pub(crate) has_duplicates: bool,
    /// For each node, the step and the kind of the last message that it received.
    last_received_messages: Vec<Option<(u32, Kind)>>,
    seen_signatures: Vec<SignatureRecord>,
}

/// A failure signature, with the values needed to recognise a repeated violation without formatting
/// the signature again.
#[derive(Clone, Debug, PartialEq, Eq)]
struct SignatureRecord {
    cause: Cause,
    statement_kinds: Vec<StatementKind>,
    trigger_message: Option<Kind>,
    /// A bitmask of the nodes that have had this violation.
    nodes: u64,
    is_known_failure: bool,
}

/// The part of a violation's statement that is the same across seeds: its enum variant, and an
/// optional qualifier such as the message name.
type StatementKind = (Discriminant<Statement>, &'static str);

impl SignatureTracker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.known_signatures.clear();
        self.accepts_all_causes = false;
        self.has_duplicates = false;
        self.seen_signatures.clear();
        self.last_received_messages.clear();
        self.last_received_messages.resize(node_count, None);
    }

    #[inline]
    pub(crate) fn on_receive(&mut self, at: At, kind: Kind) {
        self.last_received_messages[at.node.slot()] = Some((at.step, kind));
    }

    pub(crate) fn causes(&self) -> impl Iterator<Item = &Cause> {
        self.seen_signatures.iter().map(|record| &record.cause)
    }

    /// Records the failure signature of a violation. Returns true if it is a known failure.
    pub(crate) fn record_violation(&mut self, property: Property, at: At, evidence: &[Evidence]) -> bool {
        let (trigger_message, statement_kinds) =
            (self.trigger_message(property, at, evidence), || evidence.iter().map(statement_kind));
        // A node that stays in a bad state has the violation again in each step, whichever message it handles then.
        let is_same_signature = |record: &&mut SignatureRecord| {
            record.cause.property() == property
                && (record.trigger_message == trigger_message || record.nodes & at.node.bit() != 0)
                && statement_kinds().eq(record.statement_kinds.iter().copied())
        };
        // An invariant can be violated at every step, so avoid formatting the same signature again.
        if let Some(record) = self.seen_signatures.iter_mut().find(is_same_signature) {
            record.nodes |= at.node.bit();
            return record.is_known_failure;
        }
        // Sort and deduplicate the statement names, so that the signature does not depend on their order.
        let statement_names: BTreeSet<String> = evidence.iter().map(qualified_statement_name).collect();
        let mut text = Vec::from_iter(statement_names).join(" + ");
        text.extend(trigger_message.map(|kind| format!(" on {}", kind.name())));
        let cause = match property.class() {
            PropertyClass::Outcome => self.safety_failure_signature(property, &text),
            _ if self.has_duplicates && evidence.iter().any(is_unconfirmed_read) => {
                self.narrowed(property, &text, "with duplicated messages")
            }
            _ => Cause::new(property, &text),
        };
        let is_known_failure = self.accepts_all_causes || self.known_signatures.contains(&cause);
        self.seen_signatures.push(SignatureRecord {
            cause,
            statement_kinds: statement_kinds().collect(),
            trigger_message,
            nodes: at.node.bit(),
            is_known_failure,
        });
        is_known_failure
    }

    /// Adds `condition` to a signature, unless only the signature without it is a known failure.
    fn narrowed(&self, property: Property, text: &str, condition: &str) -> Cause {
        let narrow = Cause::new(property, &format!("{text} {condition}"));
        let wide = Cause::new(property, text);
        if self.known_signatures.contains(&wide) && !self.known_signatures.contains(&narrow) {
            wide
        } else {
            narrow
        }
    }

    /// Builds the failure signature of a safety violation, which also names the first invariant that
    /// the run violated. Different bugs lead to the same safety violation, but usually break different
    /// invariants first.
    fn safety_failure_signature(&self, property: Property, text: &str) -> Cause {
        let signature_with_invariant = |record: &SignatureRecord| {
            Cause::new(property, &format!("{text} after {}", record.cause.property().name()))
        };
        let signature_without_invariant = Cause::new(property, text);
        let Some(first_violation) = self.seen_signatures.first() else { return signature_without_invariant };
        // Two known bugs can occur in one run in either order, which changes the signature but does not
        // indicate a third bug. So if all earlier violations are known failures, look for the known
        // failure that this violation would have matched without the unrelated ones.
        let all_violations_known = self.seen_signatures.iter().all(|record| record.is_known_failure);
        let matching_known_signature = self
            .seen_signatures
            .iter()
            .map(signature_with_invariant)
            .chain([signature_without_invariant])
            .find(|cause| self.known_signatures.contains(cause));
        matching_known_signature
            .filter(|_| all_violations_known)
            .unwrap_or_else(|| signature_with_invariant(first_violation))
    }

    /// The kind of the message whose handler caused the violation. `None` for checks that run between
    /// steps.
    fn trigger_message(&self, property: Property, at: At, evidence: &[Evidence]) -> Option<Kind> {
        use Property::{
            AcknowledgedMeansKept, Audit, FreshReads, Linearizability, LogOrder, StepsDownInTime,
        };
        // These checks can run outside a message handler, where the node's last message is unrelated.
        let is_between_steps = matches!(
            property,
            AcknowledgedMeansKept | Audit | FreshReads | Linearizability | LogOrder | StepsDownInTime
        ) || evidence.iter().any(|item| {
            matches!(
                item.says,
                Statement::DiskReplaced { .. }
                    | Statement::WasCommitted { .. }
                    | Statement::KeptRunningAfterWipe { .. }
            )
        });
        self.handled_message(at).filter(|_| !is_between_steps)
    }

    /// The kind of the message that the node handled in the step `at`, if any.
    pub(crate) fn handled_message(&self, at: At) -> Option<Kind> {
        let (step, kind) = (*self.last_received_messages.get(at.node.slot())?)?;
        (step == at.step).then_some(kind)
    }
}

/// Every bug in the confirmation of reads has the same evidence. But one that takes a duplicated message for a
/// confirmation cannot explain a run without any.
fn is_unconfirmed_read(evidence: &Evidence) -> bool {
    matches!(evidence.says, Statement::ServedUnconfirmed { .. })
}

fn statement_kind(evidence: &Evidence) -> StatementKind {
    let qualifier = if let Statement::Sent { kind, .. } = evidence.says {
        kind.name()
    } else if let Statement::Changed(change) = evidence.says {
        match change {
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

/// The name of a statement in a failure signature, with its qualifier if any: `Sent(RequestVote)`.
fn qualified_statement_name(evidence: &Evidence) -> String {
    let variant_name = statement_name(&evidence.says);
    match statement_kind(evidence) {
        (_, "") => variant_name.to_owned(),
        (_, qualifier) => format!("{variant_name}({qualifier})"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::membership::Membership;
    use crate::observe::Role;
    use crate::types::{Command, NodeId};
    use Property::{LogMatching, Monotonicity, TermsGoUp};

    /// Records violations of two invariants and then of Log Matching. Returns the signature of the last
    /// violation, and whether it is a known failure.
    fn last_signature(known_signatures: &[(Property, &str)]) -> (String, bool) {
        let known_signatures =
            known_signatures.iter().map(|(property, text)| Cause::new(*property, text)).collect();
        let (mut tracker, at) =
            (SignatureTracker { known_signatures, ..SignatureTracker::default() }, At::default());
        let evidence = [Evidence { at, says: Statement::InTerm { term: 1 } }];
        let [.., is_known_failure] = [Monotonicity, TermsGoUp, LogMatching]
            .map(|property| tracker.record_violation(property, at, &evidence));
        (tracker.causes().last().unwrap().text().to_owned(), is_known_failure)
    }

    #[test]
    fn failure_signature_names_the_message_kind_or_changed_state() {
        let (role, to) = (Role::Follower, NodeId(0));
        for (statement, expected) in [
            (Statement::Sent { kind: Kind::RequestVote, term: 1, to }, "Sent(RequestVote)"),
            (Statement::Changed(Changed::Term { from: 1, to: 2 }), "Changed(term)"),
            (Statement::Changed(Changed::Role { from: role, to: role }), "Changed(role)"),
            (Statement::Changed(Changed::Log { last: 1 }), "Changed(log)"),
            (Statement::Changed(Changed::HardState { term: 1, vote: None }), "Changed(hard state)"),
            (Statement::Changed(Changed::ElectionTimer), "Changed(election timer)"),
        ] {
            assert_eq!(qualified_statement_name(&Evidence::new(At::default(), statement)), expected);
        }
    }

    #[test]
    fn lasting_violation_has_one_signature_for_each_way_in_which_it_begins() {
        let mut tracker = SignatureTracker::default();
        tracker.reset(2);
        let steps = [
            (0, Kind::AppendEntriesReply),
            (0, Kind::RequestVote),
            (1, Kind::AppendEntries),
            (1, Kind::Other),
        ];
        for (step, (node, kind)) in (1..).zip(steps) {
            let at = At { step, node: NodeId(node), time: 0 };
            tracker.on_receive(at, kind);
            tracker.record_violation(
                Monotonicity,
                at,
                &[Evidence { at, says: Statement::InTerm { term: 1 } }],
            );
        }
        let texts = Vec::from_iter(tracker.causes().map(Cause::text));
        assert_eq!(texts, ["InTerm on AppendEntries reply", "InTerm on AppendEntries"]);
    }

    #[test]
    fn known_read_bug_that_needs_duplicates_does_not_cover_a_run_without_any() {
        const WIDE: &str = "ServedUnconfirmed";
        const NARROW: &str = "ServedUnconfirmed with duplicated messages";
        for (entry, has_duplicates, is_known) in
            [(WIDE, false, true), (WIDE, true, true), (NARROW, false, false), (NARROW, true, true)]
        {
            let known_signatures = vec![Cause::new(Property::FreshReads, entry)];
            let mut tracker =
                SignatureTracker { known_signatures, has_duplicates, ..SignatureTracker::default() };
            let members = Membership::with_first_voters(3);
            let says = Statement::ServedUnconfirmed { command: Command::new(1, 1), nodes: 1, members };
            let evidence = [Evidence { at: At::default(), says }];
            assert_eq!(tracker.record_violation(Property::FreshReads, At::default(), &evidence), is_known);
        }
    }

    #[test]
    fn known_safety_failure_matches_despite_unrelated_known_violations() {
        let (first_known_failure, second_known_failure) = ((Monotonicity, "InTerm"), (TermsGoUp, "InTerm"));
        let default_signature = "InTerm after monotonicity";
        for known_signature in ["InTerm", "InTerm after terms_go_up", default_signature] {
            assert_eq!(
                last_signature(&[first_known_failure, second_known_failure, (LogMatching, known_signature)]),
                (known_signature.to_owned(), true)
            );
        }
        let both_listed = [
            first_known_failure,
            second_known_failure,
            (LogMatching, "InTerm"),
            (LogMatching, default_signature),
        ];
        assert_eq!(last_signature(&both_listed), (default_signature.to_owned(), true));
        for known_signatures in [
            &[first_known_failure, second_known_failure][..],
            &[first_known_failure, second_known_failure, (LogMatching, "InTerm after fresh_reads")],
            &[first_known_failure, (LogMatching, "InTerm")],
            &[second_known_failure, (LogMatching, "InTerm")],
        ] {
            assert_eq!(
                last_signature(known_signatures),
                (default_signature.to_owned(), false),
                "{known_signatures:?}"
            );
        }
    }
}
