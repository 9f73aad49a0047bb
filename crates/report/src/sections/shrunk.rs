//! Reports the result of shrinking: the size before and after, and the faults that remain.

use crate::encoding::tagged::document;
use crate::sections::headline::{detail, replay_line};
use crate::subject::quoted;
use crate::text::format::{format_number, pluralize};
use crate::text::styled::{StyledText, labeled_list};
use serde::{Deserialize, Serialize};
use whitewater_campaign::group::ShrinkSummary;
use whitewater_campaign::shrink::{RunSize, ShrinkResult};
use whitewater_campaign::why::Explanation;
use whitewater_check::property::Property;
use whitewater_scenario::plan::{Plan, TimelineEntry, Trigger};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::expectations::format_duration;

#[doc(hidden)]
pub use crate::compat::shrunk::*;

/// The value of `format` in this JSON.
const FORMAT: &str = "whitewater/shrink";

/// The version of this format.
const VERSION: u32 = 1;

/// Converts the result of shrinking to its summary for reports.
#[must_use]
pub fn summarize(shrunk: &ShrinkResult) -> ShrinkSummary {
    ShrinkSummary { from: shrunk.from, to: shrunk.to, needs: describe_faults(&shrunk.plan, &shrunk.needs) }
}

/// Describes the faults at these positions of the timeline.
#[must_use]
pub fn describe_faults(plan: &Plan, indexes: &[usize]) -> Vec<String> {
    indexes.iter().filter_map(|index| plan.timeline.get(*index)).map(describe_fault).collect()
}

/// Describes a fault and when it happens.
fn describe_fault(entry: &TimelineEntry) -> String {
    match &entry.due {
        Trigger::At(time) => format!("{} at {}", entry.act.describe(0), format_duration(*time)),
        Trigger::When(predicate, _) | Trigger::Whenever(predicate, _) => {
            format!("{} when {predicate}", entry.act.describe(0))
        }
    }
}

/// Formats the size of a shrunk run and the faults required for its violation of `property`.
#[must_use]
pub fn summary_text(
    ShrinkSummary { from, to, needs: required }: &ShrinkSummary,
    property: Property,
) -> StyledText {
    let mut output = size_change(from, to, property);
    output.append(required_faults_text(required, property));
    output
}

/// Describes how the run ends if one of the required faults is removed.
pub(crate) fn result_without_fault(property: Property) -> &'static str {
    if property == Property::Progress { "the cluster recovers" } else { "no violation" }
}

/// Lists the faults that are required for the failure. Empty if there are none.
pub(crate) fn required_faults_text(required: &[String], property: Property) -> StyledText {
    let failure = if property == Property::Progress { "stall" } else { "violation" };
    labeled_list(&format!("  The {failure} needs: "), required.iter().cloned())
}

/// The line above an explanation. It names the seed, and the run that the step numbers belong to. `shrunk` has
/// the number of steps before and after shrinking.
pub(crate) fn origin(seed: u64, shrunk: Option<(u64, u64)>, explanation: &Explanation) -> StyledText {
    let last_step = explanation.lines.iter().map(|line| u64::from(line.at.step)).max().unwrap_or(0);
    let (size, run) = match shrunk {
        // A stall is reported at the step where it began, but the run continues until its deadline.
        Some((_, to)) if last_step > to => {
            (format!(", shrunk; the failure begins at step {}", format_number(to)), "shrunk")
        }
        // The shrinker accepts more steps in return for fewer faults or less randomness.
        Some((from, to)) if to > from => {
            (format!(", simplified to a run of {}", pluralize(to, "step")), "shrunk")
        }
        Some((from, to)) if from == to => (format!(", {} after shrinking", pluralize(to, "step")), "shrunk"),
        Some((from, to)) => {
            (format!(", shrunk from {} to {}", pluralize(from, "step"), format_number(to)), "shrunk")
        }
        None => (String::new(), "original"),
    };
    let steps =
        if explanation.lines.is_empty() { String::new() } else { format!(" Steps of the {run} run:") };
    detail(format!("Seed {seed}{size}.{steps}"))
}

/// Like [`origin`], for a run of a scenario or capsule.
pub(crate) fn origin_of(scenario: &Scenario, seed: u64, explanation: &Explanation) -> StyledText {
    match scenario.recorded_failure().and_then(|found| Some((found.shrunk_from.as_ref()?, found.step))) {
        Some((from, steps)) => origin(from.seed, Some((from.steps, steps)), explanation),
        None => origin(seed, None, explanation),
    }
}

/// The line that compares the sizes.
fn size_change(from: &RunSize, to: &RunSize, property: Property) -> StyledText {
    let until = if property == Property::Progress { " until the stall" } else { "" };
    detail(format!(
        "Shrunk: {} -> {}{until}, {} -> {}, {} -> {}",
        format_number(from.steps),
        pluralize(to.steps, "step"),
        format_number(from.faults as u64),
        pluralize(to.faults as u64, "fault"),
        from.nodes,
        pluralize(to.nodes, "node")
    ))
}

/// Like [`summary_text`], with the command that replays the capsule.
#[must_use]
pub fn summary_with_replay(
    shrunk: &ShrinkSummary,
    property: Property,
    program: &str,
    capsule: &str,
) -> StyledText {
    let mut output = summary_text(shrunk, property);
    output.append(replay_line(&format!("{program} replay {}", quoted(capsule))));
    output
}

/// The result of shrinking as one JSON document, with the exit code of the command.
#[must_use]
pub fn to_json(shrunk: &ShrinkSummary, capsule: &str, exit: u8) -> String {
    let summary = ShrinkSummaryJson::from_summary(shrunk);
    document(&Document { format: FORMAT, version: VERSION, capsule, smaller: summary, exit })
}

#[derive(Serialize)]
struct Document<'a> {
    format: &'static str,
    version: u32,
    capsule: &'a str,
    #[serde(rename = "shrunk")]
    smaller: ShrinkSummaryJson,
    exit: u8,
}

/// The sizes before and after shrinking, in JSON.
#[derive(Serialize, Deserialize)]
pub(crate) struct ShrinkSummaryJson {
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

impl From<RunSize> for SizeJson {
    fn from(size: RunSize) -> Self {
        Self { steps: size.steps, faults: size.faults, nodes: size.nodes }
    }
}

impl ShrinkSummaryJson {
    /// Converts the result to JSON.
    pub(crate) fn from_summary(summary: &ShrinkSummary) -> Self {
        Self { from: summary.from.into(), to: summary.to.into(), needs: summary.needs.clone() }
    }
}

impl From<ShrinkSummaryJson> for ShrinkSummary {
    fn from(json: ShrinkSummaryJson) -> Self {
        let size = |size: SizeJson| RunSize { steps: size.steps, faults: size.faults, nodes: size.nodes };
        Self { from: size(json.from), to: size(json.to), needs: json.needs }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn origin_line_matches_the_explained_step_numbers() {
        use whitewater_campaign::why::Line;
        use whitewater_check::types::At;
        for (sizes, step, expected) in [
            ((90, 20), 20, "Seed 7, shrunk from 90 steps to 20."),
            ((90, 20), 200, "Seed 7, shrunk; the failure begins at step 20."),
            ((13, 16), 16, "Seed 7, simplified to a run of 16 steps."),
        ] {
            let at = At { step, ..At::default() };
            let line = Line { at, text: String::new(), section: "".into(), broken: false };
            let text = origin(7, Some(sizes), &Explanation { lines: vec![line], needs: None }).to_string();
            assert_eq!(text, format!("  {expected} Steps of the shrunk run:\n"));
        }
    }

    #[test]
    fn required_faults_line_distinguishes_stall_from_violation() {
        let line = |property| required_faults_text(&["crash n1 at 1s".to_owned()], property).to_string();
        assert_eq!(line(Property::Progress), "  The stall needs: crash n1 at 1s\n");
        assert_eq!(line(Property::LogMatching), "  The violation needs: crash n1 at 1s\n");
    }
}
