//! The lines that every failure has: the heading, the facts, and the command that reproduces it.

use crate::subject::Subject;
use crate::text::format::{grouped, printable};
use crate::text::styled::{Flow, Page, Style};
use whitewater_campaign::group::Group;
use whitewater_campaign::why::Story;
use whitewater_check::finding::Finding;
use whitewater_check::property::{Class, Property};
use whitewater_scenario::scenario::found::Found;
use whitewater_sim::internal::{ExpectationKind, HasExpectationKind};
use whitewater_sim::verdict::{Measured, Verdict};

/// The heading of an unmet expectation.
pub(crate) const UNMET: &str = "expectation not met";

/// How bad a failure is. The order agrees with that of the exit codes.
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
    pub(crate) fn of(property: Property) -> Self {
        match (property, property.class()) {
            (Property::Progress, _) => Self::Liveness,
            (Property::Panicked, _) => Self::Panic,
            (_, Class::Early) => Self::Invariant,
            (_, Class::Outcome) => Self::Safety,
        }
    }
}

/// What went wrong, with the property's identifier and its section of the paper.
pub(crate) fn heading(property: Property) -> String {
    match property.section() {
        "" => short_heading(property),
        section => format!("{} ({}, {section})", property.heading(), property.name()),
    }
}

/// What went wrong, with the property's identifier.
pub(crate) fn short_heading(property: Property) -> String {
    format!("{} ({})", property.heading(), property.name())
}

/// The first line of a failure. `scope` says how often or where it happened, and may be empty.
pub(crate) fn fail_line(heading: &str, scope: &str) -> Page {
    let mut page = Page::new();
    page.add(Style::Bad, "FAIL ").add(Style::Strong, heading);
    if !scope.is_empty() {
        page.plain(format!(", {scope}"));
    }
    page.end_line();
    page
}

/// An indented line below a heading.
pub(crate) fn detail(text: impl AsRef<str>) -> Page {
    let mut page = Page::new();
    page.plain(format!("  {}", text.as_ref())).end_line();
    page
}

/// The line that names the system of a single run.
pub(crate) fn tested(subject: &Subject) -> Page {
    let mut page = Page::new();
    page.add(Style::Dim, "System: ").plain(subject.tested().to_string()).end_line();
    page
}

/// Returns true if a fact of this property adds to the explanation. One that blames a step ends with the
/// violating events, but a stall, a panic, a failed audit and an impossible history are not events.
pub(crate) fn adds_to(story: &Story, property: Property, fact: &str) -> bool {
    let is_verdict = matches!(
        property,
        Property::Progress | Property::Panicked | Property::Linearizability | Property::Audit
    );
    let blames = story.lines.iter().any(|line| line.broken);
    (is_verdict || !blames) && !story.lines.iter().any(|line| line.text.contains(fact))
}

/// The facts of a violation that the explanation does not state.
pub(crate) fn fact_lines(finding: &Finding, story: &Story) -> Page {
    let mut page = Page::new();
    let mut facts: Vec<_> = finding.facts.iter().collect();
    facts.sort_by_key(|fact| fact.at.time);
    let mut latest = 0;
    for fact in facts.into_iter().filter(|fact| adds_to(story, finding.property, &fact.text)) {
        page.plain(format!("  {}", fact.text));
        // A fault carries the number of its node's last step, which may precede the other fact.
        let when = match fact.at.step < latest {
            true => format!(" (at {})", whitewater_scenario::text::span(fact.at.time)),
            false => format!(" (step {})", grouped(fact.at.step)),
        };
        latest = latest.max(fact.at.step);
        page.add(Style::Dim, when).end_line();
    }
    page
}

/// The expectations that a run did not meet. A stall is shown alone, because it makes a run miss others.
pub(crate) fn unmet_lines(verdict: &Verdict) -> Page {
    let stalled = verdict.unmet().any(|unmet| unmet.kind() == ExpectationKind::Recovery);
    let mut page = Page::new();
    for unmet in verdict.unmet().filter(|unmet| !stalled || unmet.kind() == ExpectationKind::Recovery) {
        page.append(detail(printable(&unmet.sentence())));
    }
    page
}

/// The facts of a group as sentences. Those of an unmet expectation are stored as a key and a value.
pub(crate) fn group_facts(group: &Group) -> Vec<String> {
    let sentence = |fact: &str| {
        let (what, measured) = fact.strip_prefix(Found::EXPECTED)?.split_once(", measured ")?;
        let unmet = Measured { what: what.into(), measured: measured.into(), held: false, over_seeds: false };
        group.is_unmet_expectation().then(|| unmet.sentence())
    };
    group.facts.iter().map(|fact| sentence(fact).unwrap_or_else(|| fact.clone())).collect()
}

/// The command that reproduces a failure.
pub(crate) fn replay(command: &str) -> Page {
    let mut page = Page::new();
    page.plain("  ").flowing(Style::Strong, Flow::Whole, command).end_line();
    page
}

/// Failures with the worst last, each followed by an empty line.
pub(crate) fn worst_last(mut failures: Vec<(Severity, Page)>) -> Page {
    failures.sort_by_key(|(severity, _)| *severity);
    let mut page = Page::new();
    if !failures.is_empty() {
        page.end_line();
    }
    failures.into_iter().for_each(|(_, failure)| _ = page.append(failure).end_line());
    page
}
