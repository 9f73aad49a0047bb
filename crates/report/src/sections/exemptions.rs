//! Waivers and known failures as text.

use crate::text::format::printable;
use crate::text::styled::{Style, StyledText, Wrap};
use whitewater_campaign::group::FailureGroup;
use whitewater_check::exemptions::{Cause, Exemptions, Frequency, KnownFailure, Waiver};
use whitewater_check::property::{Class, Property};

/// More known failures than this are only counted, so that they do not bury an explanation.
const MAX_LISTED: usize = 3;

/// The invariants on which correct Rafts are known to differ: "Designs that need a waiver" in variations.md.
const DIFFER_BY_DESIGN: [Property; 9] = [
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

/// One sentence for each waiver that applies to a run, and the known failures.
#[must_use]
pub fn notes(exemptions: &Exemptions) -> Vec<String> {
    let known = match exemptions.known_failures() {
        few if few.len() <= MAX_LISTED => few.iter().map(|known| known_note(known, "ignored")).collect(),
        many => vec![format!("{} known failures are ignored; see --no-known-failures", many.len())],
    };
    exemptions.waivers().iter().map(waiver_note).chain(known).collect()
}

pub(crate) fn waiver_note(Waiver { property, source, reason, .. }: &Waiver) -> String {
    let label = match property.class() {
        Class::Early => "not checked".to_owned(),
        Class::Outcome => format!("{} NOT CHECKED", property.class_label().to_uppercase()),
    };
    format!("{label} (waived by {source}): {}{}", property.name(), reason_suffix(reason))
}

pub(crate) fn known_note(KnownFailure { cause, source, reason, .. }: &KnownFailure, status: &str) -> String {
    printable(&format!("known failure {status} (listed by {source}): {cause}{}", reason_suffix(reason)))
}

fn reason_suffix(reason: &str) -> String {
    if reason.is_empty() { String::new() } else { format!("; reason: {}", printable(reason)) }
}

/// Suggests a `--waive` flag for `property` and for those of `others` that a correct Raft may violate
/// by design. `None` if a violation of `property` is always a bug.
pub(crate) fn waiver_hint(property: Property, others: impl IntoIterator<Item = Property>) -> Option<String> {
    let is_suggested = |candidate: &Property| DIFFER_BY_DESIGN.contains(candidate);
    let others = others.into_iter().filter(|other| *other != property).filter(is_suggested);
    let names: Vec<&str> = [property].into_iter().chain(others).map(Property::name).collect();
    is_suggested(&property).then(|| format!("If by design: --waive {}", names.join(",")))
}

/// The setting that accepts a stall, for a system that recovers slowly.
pub(crate) const SLOW_HINT: &str = "If slow by design: raise settle_within in whitewater.toml, or with --set";

/// A hint as a line below a heading.
pub(crate) fn hint_line(hint: Option<String>) -> StyledText {
    let mut output = StyledText::new();
    if let Some(hint) = hint {
        output.plain("  ").add_with_wrap(Style::Dim, Wrap::Whole, hint).end_line();
    }
    output
}

/// Suggests a waiver or setting for a failure group that a correct Raft could produce by design.
pub(crate) fn group_hint(group: &FailureGroup, others: impl IntoIterator<Item = Property>) -> Option<String> {
    let is_stall = group.property == Property::Progress && !group.is_unmet_expectation();
    if is_stall { Some(SLOW_HINT.to_owned()) } else { waiver_hint(group.property, others) }
}

/// Formats the `[[known_failure]]` entry of the project file that accepts this cause.
pub(crate) fn known_failure_entry(cause: &Cause, frequency: Option<Frequency>) -> StyledText {
    let text = cause.text().replace('\\', "\\\\").replace('"', "\\\"");
    let mut entry = format!(
        "[[known_failure]]\nproperty = \"{}\"\ncause = \"{}\"\nreason = \"not fixed yet\"",
        cause.property().name(),
        printable(&text)
    );
    entry.extend(
        frequency.map(|Frequency { runs, budget, .. }| format!("\nruns = {runs}\nbudget = {budget}")),
    );
    let mut output = StyledText::new();
    entry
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
