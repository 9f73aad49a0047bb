//! The lines that every failure has: the violated property, the facts, and the command to replay it.

use crate::subject::Subject;
use crate::text::format::grouped;
use crate::text::styled::{Flow, Page, Style};
use whitewater_campaign::group::Group;
use whitewater_check::finding::{Fact, Finding};
use whitewater_check::property::Property;
use whitewater_sim::expectations::span;

/// The first line of a failure: the property, time, step and seed.
pub(crate) fn headline(finding: &Finding, seed: u64) -> Page {
    let Finding { property, at, .. } = finding;
    let mut page = Page::new();
    page.plain("  ").add(Style::Bad, "x ").add(Style::Strong, title(*property));
    page.plain(format!("   t={}  step {}  seed {seed}", span(at.time), grouped(at.step)));
    page.append(section(*property)).end_line();
    page
}

/// The line that names the system of a single run.
pub(crate) fn tested(subject: &Subject) -> Page {
    let mut page = Page::new();
    page.add(Style::Dim, "  system ").plain(subject.tested().to_string()).end_line();
    page
}

/// The title of a violated property.
pub(crate) fn title(property: Property) -> &'static str {
    match property == Property::Panicked {
        true => "the system panicked",
        false => property.title(),
    }
}

/// The title of an unmet expectation.
pub(crate) const UNMET: &str = "not as expected";

/// The title of a group of failures.
pub(crate) fn group_title(group: &Group) -> &'static str {
    if group.is_unmet_expectation() { UNMET } else { title(group.property) }
}

pub(crate) fn fact_line(fact: &Fact) -> Page {
    let mut page = Page::new();
    page.plain(format!("      {}", fact.text));
    page.add(Style::Dim, format!("   at {}, step {}", span(fact.at.time), grouped(fact.at.step))).end_line();
    page
}

/// The section of the extended paper that promises a property.
pub(crate) fn section(property: Property) -> Page {
    let mut page = Page::new();
    if !property.section().is_empty() {
        page.add(Style::Dim, format!("   <- {}", property.section()));
    }
    page
}

/// The command that replays a failure.
pub(crate) fn replay(command: &str) -> Page {
    let mut page = Page::new();
    page.add(Style::Dim, "    replay ").flowing(Style::Strong, Flow::Whole, command).end_line();
    page
}
