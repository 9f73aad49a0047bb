//! Shows how much smaller a run became when it was shrunk, and which faults are left.

use crate::encoding::tagged::document;
use crate::sections::headline::replay;
use crate::subject::quoted;
use crate::text::format::{counted, grouped};
use crate::text::styled::{Page, Style, listed};
use serde::{Deserialize, Serialize};
use whitewater_campaign::group::Smaller;
use whitewater_campaign::shrink::{Shrunk, Size, faults};
use whitewater_check::property::Property;
use whitewater_sim::expectations::span;
use whitewater_sim::plan::{Due, Plan, TimelineAct};
use whitewater_sim::scenario::Scenario;

/// The value of `format` in this JSON.
const FORMAT: &str = "whitewater/shrink";

/// The version of this format.
const VERSION: u32 = 1;

/// The result of shrinking, in the form for reports.
#[must_use]
pub fn told(shrunk: &Shrunk) -> Smaller {
    Smaller { from: shrunk.from, to: shrunk.to, needs: needs(&shrunk.plan, &shrunk.needs) }
}

/// Describes the faults at these positions of the timeline.
#[must_use]
pub fn needs(plan: &Plan, places: &[usize]) -> Vec<String> {
    places.iter().filter_map(|place| plan.timeline.get(*place)).map(need).collect()
}

/// Describes a fault and when it happens.
fn need(act: &TimelineAct) -> String {
    match &act.due {
        Due::At(time) => format!("{} @{}", act.act.describe(0), span(*time)),
        Due::When(predicate, _) | Due::Whenever(predicate, _) => {
            format!("{} when {predicate}", act.act.describe(0))
        }
    }
}

/// The lines about a shrunk run that violates this property: the faults that it needs, and its size.
#[must_use]
pub fn smaller(Smaller { from, to, needs }: &Smaller, property: Property) -> Page {
    let mut page = needed(needs, property);
    page.append(change(from, to));
    page
}

/// The result of the run without one of the needed faults.
pub(crate) fn spared(property: Property) -> &'static str {
    if property == Property::Progress { "the cluster settles" } else { "no violation" }
}

/// The lines about the faults that the violation needs. Empty if there are none.
pub(crate) fn needed(needs: &[String], property: Property) -> Page {
    let mut page = Page::new();
    if !needs.is_empty() {
        page.append(listed("    needs  ", needs.iter().cloned()));
        page.add(Style::Dim, format!("           drop any one: {}", spared(property))).end_line();
    }
    page
}

/// The line that compares the run of a capsule with the run from which it was shrunk. Empty for other scenarios.
pub(crate) fn smaller_than(scenario: &Scenario, seed: u64) -> Page {
    let Some(found) = scenario.found() else { return Page::new() };
    let Some(was) = &found.shrunk_from else { return Page::new() };
    let plan = scenario.plan(seed);
    // A file may contain any number. A number that is too large is shown as the largest possible one.
    let from = Size {
        steps: was.steps.try_into().unwrap_or(u32::MAX),
        faults: was.faults.try_into().unwrap_or(usize::MAX),
        nodes: was.nodes.try_into().unwrap_or(u8::MAX),
    };
    let steps = found.step.try_into().unwrap_or(u32::MAX);
    change(&from, &Size { steps, faults: faults(&plan), nodes: plan.nodes })
}

/// The line that compares the sizes.
fn change(from: &Size, to: &Size) -> Page {
    let mut page = Page::new();
    page.add(Style::Dim, "    shrunk ").plain(format!(
        "{} -> {}, {} -> {}, {} -> {}",
        grouped(from.steps),
        counted(to.steps, "step"),
        grouped(from.faults as u64),
        counted(to.faults as u64, "fault"),
        from.nodes,
        counted(to.nodes, "node")
    ));
    page.end_line();
    page
}

/// Like [`smaller`], with the command that replays the capsule.
#[must_use]
pub fn page(shrunk: &Smaller, property: Property, program: &str, capsule: &str) -> Page {
    let mut page = smaller(shrunk, property);
    page.append(replay(&format!("{program} replay {}", quoted(capsule))));
    page
}

/// The result of shrinking as one JSON document, with the exit code of the command.
#[must_use]
pub fn json(shrunk: &Smaller, capsule: &str, exit: u8) -> String {
    let smaller = SmallerJson::of(shrunk);
    document(&Document { format: FORMAT, version: VERSION, capsule, smaller, exit })
}

#[derive(Serialize)]
struct Document<'a> {
    format: &'static str,
    version: u32,
    capsule: &'a str,
    #[serde(rename = "shrunk")]
    smaller: SmallerJson,
    exit: u8,
}

/// The sizes before and after shrinking, in JSON.
#[derive(Serialize, Deserialize)]
pub(crate) struct SmallerJson {
    from: SizeJson,
    to: SizeJson,
    needs: Vec<String>,
}

/// The size of a run, in JSON.
#[derive(Serialize, Deserialize)]
pub(crate) struct SizeJson {
    steps: u32,
    faults: usize,
    nodes: u8,
}

impl From<Size> for SizeJson {
    fn from(size: Size) -> Self {
        Self { steps: size.steps, faults: size.faults, nodes: size.nodes }
    }
}

impl SmallerJson {
    /// Converts the result to JSON.
    pub(crate) fn of(smaller: &Smaller) -> Self {
        Self { from: smaller.from.into(), to: smaller.to.into(), needs: smaller.needs.clone() }
    }
}

impl From<SmallerJson> for Smaller {
    fn from(json: SmallerJson) -> Self {
        let size = |size: SizeJson| Size { steps: size.steps, faults: size.faults, nodes: size.nodes };
        Self { from: size(json.from), to: size(json.to), needs: json.needs }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_a_fault_that_a_stall_needs_the_cluster_settles() {
        let told = |property| needed(&["crash n1 @1s".to_owned()], property).to_string();
        let expected = "    needs  crash n1 @1s\n           drop any one: ";
        assert_eq!(told(Property::Progress), format!("{expected}the cluster settles\n"));
        assert_eq!(told(Property::LogMatching), format!("{expected}no violation\n"));
    }
}
