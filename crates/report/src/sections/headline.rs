//! Formats the lines that every failure report has: the heading, the details of the violation, and
//! the command that reproduces the failure.

use crate::sections::kit_errors::kit_error_heading;
use crate::subject::Subject;
use crate::text::format::{format_number, printable};
use crate::text::styled::{Style, StyledText, Wrap};
use std::borrow::Borrow;
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::why::Explanation;
use whitewater_check::finding::Finding;
use whitewater_check::finding::specific_heading;
use whitewater_check::property::{Property, PropertyClass};
use whitewater_scenario::plan::Quantifier;
use whitewater_sim::capacity_heading;
use whitewater_sim::verdict::{ExpectationKind, ExpectationResult, Verdict};

/// The failure heading for a run that did not meet one of the scenario's `expect` assertions.
pub(crate) const UNMET_EXPECTATION_HEADING: &str = "expectation not met";

/// The heading of a run that has failed without a violation or a stall.
pub(crate) fn unmet_heading(results: impl IntoIterator<Item: Borrow<ExpectationResult>>) -> String {
    let heading = results.into_iter().find_map(|result| result.borrow().early_end()?.heading());
    heading.unwrap_or(UNMET_EXPECTATION_HEADING).to_owned()
}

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
            (_, PropertyClass::Early) => Self::Invariant,
            (_, PropertyClass::Outcome) => Self::Safety,
        }
    }
}

/// Formats a failure heading with the property's identifier and the section of the Raft paper that
/// states the property.
pub(crate) fn property_heading(property: Property) -> String {
    match property.paper_section() {
        "" => short_property_heading(property),
        section => format!("{} ({}, {section})", property.violation_heading(), property.name()),
    }
}

/// Formats a failure heading with the property's identifier.
pub(crate) fn short_property_heading(property: Property) -> String {
    format!("{} ({})", property.violation_heading(), property.name())
}

/// Like [`property_heading`], but prefers a heading that is specific to the violation's details.
pub(crate) fn violation_heading(violation: &Finding) -> String {
    heading_for_details(violation.property, violation.facts.iter().map(|fact| &fact.text))
        .unwrap_or_else(|| property_heading(violation.property))
}

/// The violation after which a run is named. A shrunk run may violate more than its original did, but its capsule keeps the
/// name that the campaign gave it.
pub(crate) fn named_violation<'a>(subject: &Subject, verdict: &'a Verdict) -> Option<&'a Finding> {
    let recorded = subject.scenario.recorded_failure().map(|failure| failure.property);
    verdict
        .violations()
        .find(|violation| Some(violation.property) == recorded)
        .or(verdict.violations().next())
}

/// Formats the heading of a run that is named after `named`, and whose explanation is about `explained`.
pub(crate) fn violation_fail_lines(named: &Finding, explained: &Finding, suffix: &str) -> StyledText {
    let mut output = fail_line(&violation_heading(named), suffix);
    if named.property != explained.property {
        let step = format_number(explained.at.step);
        output.append(detail_line(format!("Also at step {step}: {}", violation_heading(explained))));
    }
    output
}

/// The heading of a run that has failed without a violation.
pub(crate) fn unmet_run_heading(verdict: &Verdict) -> String {
    verdict
        .unexpected_stall()
        .map_or_else(|| unmet_heading(verdict.unmet()), |stall| property_heading(stall.property))
}

/// The name of a failure, given its property and details. Every output calls the failure by this name.
#[must_use]
pub fn failure_name(property: Property, details: &[String]) -> String {
    let unmet = Vec::from_iter(ExpectationResult::from_stored_facts(details));
    if property == Property::Progress && !unmet.is_empty() {
        return unmet_heading(unmet);
    }
    heading_for_details(property, details).unwrap_or_else(|| short_property_heading(property))
}

/// Formats the heading of a violation whose details call for another heading than its property's.
pub(crate) fn heading_for_details<'a>(
    property: Property,
    details: impl IntoIterator<Item = &'a String>,
) -> Option<String> {
    let heading = details.into_iter().find_map(|detail| {
        specific_heading(detail)
            .or_else(|| capacity_heading(detail))
            .or_else(|| kit_error_heading(property, detail))
    })?;
    Some(format!("{heading} ({})", property.name()))
}

/// Formats the first line of a failure: `FAIL` and the heading. `suffix`, which may be empty, says
/// how often or in which scenario the failure occurred.
pub(crate) fn fail_line(heading: &str, suffix: &str) -> StyledText {
    let mut output = StyledText::new();
    output.add(Style::Bad, "FAIL ").add(Style::Strong, heading);
    if !suffix.is_empty() {
        output.plain(format!(", {suffix}"));
    }
    output.end_line();
    output
}

/// Formats `text` as one line, indented by two spaces to go below a failure heading.
pub(crate) fn detail_line(text: impl AsRef<str>) -> StyledText {
    let mut output = StyledText::new();
    output.plain(format!("  {}", text.as_ref())).end_line();
    output
}

/// Formats the `System: ...` line, which names the system under test.
pub(crate) fn system_line(subject: &Subject) -> StyledText {
    let mut output = StyledText::new();
    output.add(Style::Dim, "System: ").plain(subject.tested_system().to_string()).end_line();
    output
}

/// Returns true if `detail_text`, one detail of a violation, should be printed beside the
/// explanation.
///
/// An explanation that identifies a rule-breaking step already lists the violating events, so the
/// details would repeat it. Stalls, panics, non-linearizable histories and logs that differ from
/// what their node reported (`Property::Audit`) have no such events, so their details are printed
/// unless the explanation contains the same text.
pub(crate) fn should_print_detail(explanation: &Explanation, property: Property, detail_text: &str) -> bool {
    let has_no_violating_events = matches!(
        property,
        Property::Progress | Property::Panicked | Property::Linearizability | Property::Audit
    );
    let has_rule_breaking_step = explanation.lines.iter().any(|line| line.broken);
    (has_no_violating_events || !has_rule_breaking_step)
        && !explanation.lines.iter().any(|line| line.text.contains(detail_text))
}

/// Formats the details of a violation in time order, omitting those that the explanation covers.
pub(crate) fn violation_detail_lines(violation: &Finding, explanation: &Explanation) -> StyledText {
    let mut output = StyledText::new();
    let mut details: Vec<_> = violation.facts.iter().collect();
    details.sort_by_key(|detail| detail.at.time);
    let mut highest_step_shown = 0;
    for detail in details
        .into_iter()
        .filter(|detail| should_print_detail(explanation, violation.property, &detail.text))
    {
        // The place belongs to the error, and not to the last line of its traceback.
        let (text, traceback) = detail.text.split_at(detail.text.find('\n').unwrap_or(detail.text.len()));
        output.plain(format!("  {text}"));
        // A fault carries the step number of the affected node's last step, which may be lower than that
        // of the previous line. Print the time instead, so that step numbers never go backwards.
        let location = match detail.at.step < highest_step_shown {
            true => format!(" (at {})", whitewater_scenario::text::format_duration(detail.at.time)),
            false => format!(" (step {})", format_number(detail.at.step)),
        };
        highest_step_shown = highest_step_shown.max(detail.at.step);
        output.add(Style::Dim, location).plain(traceback).end_line();
    }
    output
}

/// Lists the unmet expectations of a run. A stall comes first, because the heading is about it.
pub(crate) fn unmet_expectation_lines(verdict: &Verdict) -> StyledText {
    let mut results = Vec::from_iter(verdict.unmet());
    results.sort_by_key(|result| result.kind() != ExpectationKind::Recovery);
    let mut output = StyledText::new();
    for result in results {
        output.append(detail_line(printable(&result.sentence())));
    }
    output
}

/// Says in words what a scenario of the suite requires, if `missed` has one of its predicates. The user has not written
/// that, and cannot know its names.
pub(crate) fn suite_requirement(
    subject: &Subject,
    missed: impl IntoIterator<Item: Borrow<ExpectationResult>>,
) -> Option<&str> {
    // A capsule has its scenario's name, but a description of its own.
    let is_of_suite = subject.file.starts_with("suite/") && subject.scenario.recorded_failure().is_none();
    (is_of_suite && missed.into_iter().any(|result| is_invariant(result.borrow())))
        .then(|| subject.scenario.about())
}

/// The predicate of a `never` or an `always` has no measured values that would add to its scenario's description.
pub(crate) fn is_invariant(result: &ExpectationResult) -> bool {
    matches!(result.kind(), ExpectationKind::Condition(Quantifier::Never | Quantifier::Always))
}

/// Returns the details of a failure group as sentences.
pub(crate) fn failure_group_details(group: &FailureGroup) -> Vec<String> {
    if group.unmet.is_empty() {
        group.facts.clone()
    } else {
        group.unmet.iter().map(ExpectationResult::sentence).collect()
    }
}

/// Formats the command that reproduces a failure as an indented line that is never wrapped.
pub(crate) fn replay_line(command: &str) -> StyledText {
    let mut output = StyledText::new();
    output.plain("  ").add_with_wrap(Style::Strong, Wrap::Whole, command).end_line();
    output
}

/// One failure in the text output.
#[derive(Debug)]
pub struct FailureSection {
    pub(crate) severity: Severity,
    pub(crate) text: StyledText,
    pub(crate) capsule: Option<String>,
}

impl FailureSection {
    /// The heading, the details and the command that reproduces the failure.
    #[must_use]
    pub fn text(&self) -> &StyledText {
        &self.text
    }

    /// The path of the capsule that reproduces the failure, if it has one.
    #[must_use]
    pub fn capsule(&self) -> Option<&str> {
        self.capsule.as_deref()
    }
}

impl From<(Severity, StyledText)> for FailureSection {
    fn from((severity, text): (Severity, StyledText)) -> Self {
        Self { severity, text, capsule: None }
    }
}

/// Joins failure sections in ascending order of severity, with an empty line after each.
pub(crate) fn join_by_severity(failures: Vec<impl Into<FailureSection>>) -> StyledText {
    let mut failures: Vec<FailureSection> = failures.into_iter().map(Into::into).collect();
    failures.sort_by_key(|failure| failure.severity);
    let mut output = StyledText::new();
    if !failures.is_empty() {
        output.end_line();
    }
    failures.into_iter().for_each(|failure| _ = output.append(failure.text).end_line());
    output
}
