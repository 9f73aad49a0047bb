//! Shows how much smaller a run became when it was shrunk, and which faults are left.

use crate::encoding::tagged::document;
use crate::sections::headline::{detail, replay};
use crate::subject::quoted;
use crate::text::format::{counted, grouped};
use crate::text::styled::{Page, listed};
use serde::{Deserialize, Serialize};
use whitewater_campaign::group::Smaller;
use whitewater_campaign::shrink::{Shrunk, Size};
use whitewater_campaign::why::Story;
use whitewater_check::property::Property;
use whitewater_scenario::plan::{Due, Plan, TimelineAct};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::expectations::span;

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
        Due::At(time) => format!("{} at {}", act.act.describe(0), span(*time)),
        Due::When(predicate, _) | Due::Whenever(predicate, _) => {
            format!("{} when {predicate}", act.act.describe(0))
        }
    }
}

/// The lines about a shrunk run that violates this property: the faults that it needs, and its size.
#[must_use]
pub fn smaller(Smaller { from, to, needs }: &Smaller, property: Property) -> Page {
    let mut page = change(from, to, property);
    page.append(needed(needs, property));
    page
}

/// The result of the run without one of the needed faults.
pub(crate) fn spared(property: Property) -> &'static str {
    if property == Property::Progress { "the cluster recovers" } else { "no violation" }
}

/// The lines about the faults that the violation needs. Empty if there are none.
pub(crate) fn needed(needs: &[String], property: Property) -> Page {
    let what = if property == Property::Progress { "stall" } else { "violation" };
    listed(&format!("  The {what} needs: "), needs.iter().cloned())
}

/// The line above an explanation. It names the seed, and the run that the step numbers belong to. `shrunk` has
/// the number of steps before and after shrinking.
pub(crate) fn origin(seed: u64, shrunk: Option<(u64, u64)>, story: &Story) -> Page {
    let last_step = story.lines.iter().map(|line| u64::from(line.at.step)).max().unwrap_or(0);
    let (size, run) = match shrunk {
        // A stall is dated to its beginning, and the run continues until its deadline.
        Some((_, to)) if last_step > to => {
            (format!(", shrunk; the failure begins at step {}", grouped(to)), "shrunk")
        }
        // The shrinker accepts more steps in return for fewer faults or less randomness.
        Some((from, to)) if to > from => {
            (format!(", simplified to a run of {}", counted(to, "step")), "shrunk")
        }
        Some((from, to)) if from == to => (format!(", {} after shrinking", counted(to, "step")), "shrunk"),
        Some((from, to)) => (format!(", shrunk from {} to {}", counted(from, "step"), grouped(to)), "shrunk"),
        None => (String::new(), "original"),
    };
    let steps = if story.lines.is_empty() { String::new() } else { format!(" Steps of the {run} run:") };
    detail(format!("Seed {seed}{size}.{steps}"))
}

/// Like [`origin`], for a run of a scenario or capsule.
pub(crate) fn origin_of(scenario: &Scenario, seed: u64, story: &Story) -> Page {
    match scenario.found().and_then(|found| Some((found.shrunk_from.as_ref()?, found.step))) {
        Some((from, steps)) => origin(from.seed, Some((from.steps, steps)), story),
        None => origin(seed, None, story),
    }
}

/// The line that compares the sizes.
fn change(from: &Size, to: &Size, property: Property) -> Page {
    let until = if property == Property::Progress { " until the stall" } else { "" };
    detail(format!(
        "Shrunk: {} -> {}{until}, {} -> {}, {} -> {}",
        grouped(from.steps),
        counted(to.steps, "step"),
        grouped(from.faults as u64),
        counted(to.faults as u64, "fault"),
        from.nodes,
        counted(to.nodes, "node")
    ))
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
    fn the_size_agrees_with_the_steps_below_it() {
        use whitewater_campaign::why::Line;
        use whitewater_check::types::At;
        for (sizes, step, expected) in [
            ((90, 20), 20, "Seed 7, shrunk from 90 steps to 20."),
            ((90, 20), 200, "Seed 7, shrunk; the failure begins at step 20."),
            ((13, 16), 16, "Seed 7, simplified to a run of 16 steps."),
        ] {
            let at = At { step, ..At::default() };
            let line = Line { at, text: String::new(), section: "".into(), broken: false };
            let text = origin(7, Some(sizes), &Story { lines: vec![line], needs: None }).to_string();
            assert_eq!(text, format!("  {expected} Steps of the shrunk run:\n"));
        }
    }

    #[test]
    fn a_stall_is_not_called_a_violation() {
        let line = |property| needed(&["crash n1 at 1s".to_owned()], property).to_string();
        assert_eq!(line(Property::Progress), "  The stall needs: crash n1 at 1s\n");
        assert_eq!(line(Property::LogMatching), "  The violation needs: crash n1 at 1s\n");
    }
}
