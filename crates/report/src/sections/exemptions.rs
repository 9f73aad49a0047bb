//! Formats waivers (properties that are not checked) and known failures (accepted failures) as text.

use crate::subject::Subject;
use crate::text::format::printable;
use crate::text::styled::{Style, StyledText, Wrap};
use whitewater_check::exemptions::{Cause, Exemptions, FailureFrequency, KnownFailure, Waiver};
use whitewater_check::property::{Property, PropertyClass};
use whitewater_scenario::plan::Claim;
use whitewater_sim::verdict::{ExpectationKey, ExpectationKind};

/// The maximum number of known failures that are listed individually. Beyond it, only their count
/// is printed, so that the list does not hide the explanation of a failure.
const MAX_LISTED_KNOWN_FAILURES: usize = 3;

/// The protocol invariants that some correct Raft implementations violate by design. See "Designs
/// that need a waiver" in waivers.md.
const DESIGN_DEPENDENT_INVARIANTS: [Property; 9] = [
    Property::TermsGoUp,
    Property::PersistBeforeSend,
    Property::Monotonicity,
    Property::LogOrder,
    Property::FreshReads,
    Property::PreVoteByTheRule,
    Property::TransferByTheRule,
    Property::StaysWithLeader,
    Property::OnlyVotersLead,
];

/// Returns one note for each waiver that applies to a run, followed by notes on the known failures.
#[must_use]
pub fn notes(exemptions: &Exemptions) -> Vec<String> {
    let known_failure_notes = match exemptions.known_failures() {
        known_failures if known_failures.len() <= MAX_LISTED_KNOWN_FAILURES => {
            known_failures.iter().map(|known| known_failure_note(known, "ignored")).collect()
        }
        known_failures => {
            vec![format!(
                "{} known failures do not fail a run; with --no-known-failures, they do",
                known_failures.len()
            )]
        }
    };
    exemptions.waivers().iter().map(waiver_note).chain(known_failure_notes).collect()
}

pub(crate) fn waiver_note(Waiver { property, source, reason, .. }: &Waiver) -> String {
    let label = match property.class() {
        PropertyClass::Early => "not checked".to_owned(),
        PropertyClass::Outcome => format!("{} NOT CHECKED", property.class_label().to_uppercase()),
    };
    format!("{label} (waived by {source}): {}{}", property.name(), reason_suffix(reason))
}

pub(crate) fn known_failure_note(
    KnownFailure { cause, source, reason, .. }: &KnownFailure,
    status: &str,
) -> String {
    let cause = describe_cause(cause);
    printable(&format!("known failure {status} (listed by {source}): {cause}{}", reason_suffix(reason)))
}

/// A cause for a reader. The keys of the simulator's own checks are identifiers in stored files, and say little.
#[must_use]
pub fn describe_cause(cause: &Cause) -> String {
    let text = printable(&cause.to_string());
    let key = ExpectationKey::from(ExpectationKind::TimelineRuns);
    text.replace(&format!("unmet `{key}`"), "an event that the timeline waits for never happens")
}

fn reason_suffix(reason: &str) -> String {
    if reason.is_empty() { String::new() } else { format!("; reason: {}", printable(reason)) }
}

/// Suggests a `--waive` flag if a correct Raft may violate `property` by design. The flag also
/// covers each property in `other_violated_properties` for which the same is true. Returns `None` if a violation of
/// `property` is always a bug.
pub(crate) fn waiver_hint(
    property: Property,
    other_violated_properties: impl IntoIterator<Item = Property>,
) -> Option<String> {
    let is_design_dependent = |candidate: &Property| DESIGN_DEPENDENT_INVARIANTS.contains(candidate);
    let other_violated_properties =
        other_violated_properties.into_iter().filter(|other| *other != property).filter(is_design_dependent);
    let names: Vec<&str> =
        [property].into_iter().chain(other_violated_properties).map(Property::name).collect();
    // A write that violates this property is always a bug.
    let condition =
        if property == Property::LogOrder { "If a read is stale by design" } else { "If by design" };
    is_design_dependent(&property).then(|| format!("{condition}: --waive {}", names.join(",")))
}

/// Suggests the waiver that lets a run continue towards the violation that its scenario expects. `None` unless `property`
/// ends the run, and an expected one is not among the `violated` ones.
pub(crate) fn expected_violation_hint(
    subject: &Subject,
    property: Property,
    violated: impl Iterator<Item = Property>,
) -> Option<String> {
    let violated = Vec::from_iter(violated.chain([property]));
    let ends_run = property.class() == PropertyClass::Outcome
        && !matches!(property, Property::Progress | Property::Panicked);
    let is_missing =
        |expectation: &Claim| matches!(expectation, Claim::Violates(other) if !violated.contains(other));
    let is_written = subject.scenario.recorded_failure().is_none();
    (ends_run && is_written && subject.scenario.plan(subject.seeds.first()).expect.iter().any(is_missing))
        .then(|| format!("To run past this violation: --waive {}", property.name()))
}

/// Formats a hint as an indented, dimmed line. Empty if `hint` is `None`.
pub(crate) fn hint_line(hint: Option<String>) -> StyledText {
    let mut output = StyledText::new();
    if let Some(hint) = hint {
        output.plain("  ").add_with_wrap(Style::Dim, Wrap::Whole, hint).end_line();
    }
    output
}

/// Formats a `[[known_failure]]` entry for `whitewater.toml` that accepts failures with `cause`.
pub(crate) fn known_failure_toml(cause: &Cause, frequency: Option<FailureFrequency>) -> StyledText {
    let escaped_cause = cause.text().replace('\\', "\\\\").replace('"', "\\\"");
    let mut toml_text = format!(
        "[[known_failure]]\nproperty = \"{}\"\ncause = \"{}\"\nreason = \"not fixed yet\"",
        cause.property().name(),
        printable(&escaped_cause)
    );
    toml_text.extend(
        frequency.map(|FailureFrequency { runs, budget, .. }| format!("\nruns = {runs}\nbudget = {budget}")),
    );
    toml_text.extend(
        frequency.and_then(|frequency| frequency.suite_version).map(|version| format!("\nsuite = {version}")),
    );
    let mut output = StyledText::new();
    toml_text
        .lines()
        .for_each(|line| _ = output.plain("  ").add_with_wrap(Style::Dim, Wrap::Whole, line).end_line());
    output
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiver_hint_is_given_only_for_design_dependent_invariants() {
        use Property::{Audit, CommitDurability, ElectedByAQuorum, ElectionSafety, OneVoteATerm};
        for property in [ElectedByAQuorum, CommitDurability, OneVoteATerm, Audit, ElectionSafety] {
            assert_eq!(waiver_hint(property, [Property::TermsGoUp]), None, "{property}");
        }
        let hint = waiver_hint(Property::PersistBeforeSend, [OneVoteATerm, Property::TermsGoUp]);
        assert_eq!(hint.unwrap(), "If by design: --waive persist_before_send,terms_go_up");
    }
}
