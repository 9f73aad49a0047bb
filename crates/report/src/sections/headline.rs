//! The lines that every failure has: the heading, the facts, and the command that reproduces it.

use crate::subject::Subject;
use crate::text::format::{format_number, printable};
use crate::text::styled::{Style, StyledText, Wrap};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::why::Explanation;
use whitewater_check::finding::Finding;
use whitewater_check::property::{Class, Property};
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_sim::internal::{ExpectationKind, HasExpectationKind};
use whitewater_sim::verdict::{ExpectationResult, Verdict};

/// The heading of an unmet expectation.
pub(crate) const UNMET_HEADING: &str = "expectation not met";

/// The severity of a failure, in ascending order. The order is consistent with the exit codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Severity {
    Expectation,
    Liveness,
    Invariant,
    Panic,
    Safety,
    Nondeterminism,
}

impl Severity {
    pub(crate) fn from_property(property: Property) -> Self {
        match (property, property.class()) {
            (Property::Progress, _) => Self::Liveness,
            (Property::Panicked, _) => Self::Panic,
            (_, Class::Early) => Self::Invariant,
            (_, Class::Outcome) => Self::Safety,
        }
    }
}

/// Formats a failure heading with the property's identifier and its section of the paper.
pub(crate) fn heading(property: Property) -> String {
    match property.section() {
        "" => short_heading(property),
        section => format!("{} ({}, {section})", property.heading(), property.name()),
    }
}

/// Formats a failure heading with the property's identifier.
pub(crate) fn short_heading(property: Property) -> String {
    format!("{} ({})", property.heading(), property.name())
}

/// The first line of a failure. `scope` says how often or where it happened, and may be empty.
pub(crate) fn fail_line(heading: &str, scope: &str) -> StyledText {
    let mut output = StyledText::new();
    output.add(Style::Bad, "FAIL ").add(Style::Strong, heading);
    if !scope.is_empty() {
        output.plain(format!(", {scope}"));
    }
    output.end_line();
    output
}

/// An indented line below a heading.
pub(crate) fn detail(text: impl AsRef<str>) -> StyledText {
    let mut output = StyledText::new();
    output.plain(format!("  {}", text.as_ref())).end_line();
    output
}

/// The line that names the system of a single run.
pub(crate) fn system_line(subject: &Subject) -> StyledText {
    let mut output = StyledText::new();
    output.add(Style::Dim, "System: ").plain(subject.tested_system().to_string()).end_line();
    output
}

/// Returns true if `fact` says something that the explanation does not. An explanation that blames a
/// step already ends with the violating events, but stalls, panics, failed audits and
/// non-linearizable histories are not events, so their facts are kept.
pub(crate) fn adds_information(explanation: &Explanation, property: Property, fact: &str) -> bool {
    let is_verdict = matches!(
        property,
        Property::Progress | Property::Panicked | Property::Linearizability | Property::Audit
    );
    let blames = explanation.lines.iter().any(|line| line.broken);
    (is_verdict || !blames) && !explanation.lines.iter().any(|line| line.text.contains(fact))
}

/// The facts of a violation that the explanation does not state.
pub(crate) fn fact_lines(violation: &Finding, explanation: &Explanation) -> StyledText {
    let mut output = StyledText::new();
    let mut facts: Vec<_> = violation.facts.iter().collect();
    facts.sort_by_key(|fact| fact.at.time);
    let mut latest = 0;
    for fact in facts.into_iter().filter(|fact| adds_information(explanation, violation.property, &fact.text))
    {
        output.plain(format!("  {}", fact.text));
        // A fault carries the number of its node's last step, which may precede the other fact.
        let location = match fact.at.step < latest {
            true => format!(" (at {})", whitewater_scenario::text::format_duration(fact.at.time)),
            false => format!(" (step {})", format_number(fact.at.step)),
        };
        latest = latest.max(fact.at.step);
        output.add(Style::Dim, location).end_line();
    }
    output
}

/// Lists the unmet expectations of a run. A stall is listed alone, because it causes the others.
pub(crate) fn unmet_lines(verdict: &Verdict) -> StyledText {
    let stalled = verdict.unmet().any(|unmet| unmet.kind() == ExpectationKind::Recovery);
    let mut output = StyledText::new();
    for unmet in verdict.unmet().filter(|unmet| !stalled || unmet.kind() == ExpectationKind::Recovery) {
        output.append(detail(printable(&unmet.sentence())));
    }
    output
}

/// The facts of a group as sentences. Those of an unmet expectation are stored as a key and a value.
pub(crate) fn group_facts(group: &FailureGroup) -> Vec<String> {
    let sentence = |fact: &str| {
        let (expectation, measured) =
            fact.strip_prefix(RecordedFailure::EXPECTATION_PREFIX)?.split_once(", measured ")?;
        let unmet = ExpectationResult {
            what: expectation.into(),
            measured: measured.into(),
            held: false,
            over_seeds: false,
        };
        group.is_unmet_expectation().then(|| unmet.sentence())
    };
    group.facts.iter().map(|fact| sentence(fact).unwrap_or_else(|| fact.clone())).collect()
}

/// The command that reproduces a failure.
pub(crate) fn replay_line(command: &str) -> StyledText {
    let mut output = StyledText::new();
    output.plain("  ").add_with_wrap(Style::Strong, Wrap::Whole, command).end_line();
    output
}

/// Failures with the worst last, each followed by an empty line.
pub(crate) fn worst_last(mut failures: Vec<(Severity, StyledText)>) -> StyledText {
    failures.sort_by_key(|(severity, _)| *severity);
    let mut output = StyledText::new();
    if !failures.is_empty() {
        output.end_line();
    }
    failures.into_iter().for_each(|(_, failure)| _ = output.append(failure).end_line());
    output
}
