//! Reports the result of shrinking: the size before and after, and the faults that remain.

use crate::encoding::tagged::json_document;
use crate::sections::headline::{detail_line, replay_line};
use crate::subject::shell_quote;
use crate::text::format::{format_number, pluralize};
use crate::text::styled::{StyledText, labeled_list};
use serde::{Deserialize, Serialize};
use whitewater_campaign::group::ShrinkSummary;
use whitewater_campaign::shrink::{FailingRunSize, ShrinkResult};
use whitewater_campaign::why::Explanation;
use whitewater_check::property::Property;
use whitewater_scenario::plan::{Plan, TimelineEntry, Trigger};
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::text::format_duration;

/// The value of the `format` field in the JSON output of `whitewater shrink`.
const JSON_FORMAT_NAME: &str = "whitewater/shrink";

/// The value of the `version` field in the JSON output of `whitewater shrink`.
const JSON_FORMAT_VERSION: u32 = 1;

/// Converts the result of shrinking to its summary for reports.
#[must_use]
pub fn summarize(result: &ShrinkResult) -> ShrinkSummary {
    ShrinkSummary { from: result.from, to: result.to, needs: describe_faults(&result.plan, &result.needs) }
}

/// Describes the faults at the given indexes of the plan's timeline.
#[must_use]
pub fn describe_faults(plan: &Plan, timeline_indexes: &[usize]) -> Vec<String> {
    timeline_indexes.iter().filter_map(|index| plan.timeline.get(*index)).map(describe_fault).collect()
}

/// Describes a fault and when it happens.
fn describe_fault(timeline_entry: &TimelineEntry) -> String {
    match &timeline_entry.trigger {
        Trigger::At(time) => format!("{} at {}", timeline_entry.describe(0), format_duration(*time)),
        Trigger::When(awaited, _) | Trigger::Whenever(awaited, _) => {
            format!("{} when {awaited}", timeline_entry.describe(0))
        }
    }
}

/// Formats the size of a shrunk run and the faults required for its violation of `property`.
#[must_use]
pub fn summary_text(
    ShrinkSummary { from: original_size, to: shrunk_size, needs: required_faults }: &ShrinkSummary,
    property: Property,
) -> StyledText {
    let mut output = size_change_line(original_size, shrunk_size, property);
    output.append(required_faults_text(required_faults, property));
    output
}

/// Describes how the run ends if one of the required faults is removed.
pub(crate) fn result_without_fault(property: Property) -> &'static str {
    if property == Property::Progress { "the cluster recovers" } else { "no violation" }
}

/// Lists the faults that are required for the failure. Empty if there are none.
pub(crate) fn required_faults_text(required_faults: &[String], property: Property) -> StyledText {
    let failure_kind = if property == Property::Progress { "stall" } else { "violation" };
    labeled_list(&format!("  The {failure_kind} needs: "), required_faults.iter().cloned())
}

/// Formats the line above an explanation, which names the seed and says whether the step numbers
/// refer to the original or the shrunk run. `step_counts` is the number of steps before and after
/// shrinking, if the run was shrunk.
pub(crate) fn seed_caption(
    seed: u64,
    step_counts: Option<(u64, u64)>,
    explanation: &Explanation,
) -> StyledText {
    let last_step = explanation.lines.iter().map(|line| u64::from(line.at.step)).max().unwrap_or(0);
    let (shrink_note, original_or_shrunk) = match step_counts {
        // A liveness failure is reported at the step where progress stopped, but the run continues until
        // the recovery deadline, so the explanation can cite later steps. A step count would contradict them.
        Some((_, after)) if last_step > after => (", shrunk".to_owned(), "shrunk"),
        // A shrunk run can be longer than the original, because the shrinker accepts more steps in
        // exchange for fewer faults or less randomness.
        Some((before, after)) if after > before => {
            (format!(", simplified to a run of {}", pluralize(after, "step")), "shrunk")
        }
        Some((before, after)) if before == after => {
            (format!(", {} after shrinking", pluralize(after, "step")), "shrunk")
        }
        Some((before, after)) => {
            (format!(", shrunk from {} to {}", pluralize(before, "step"), format_number(after)), "shrunk")
        }
        None => (String::new(), "original"),
    };
    let steps_caption = if explanation.lines.is_empty() {
        String::new()
    } else {
        format!(" Steps of the {original_or_shrunk} run:")
    };
    detail_line(format!("Seed {seed}{shrink_note}.{steps_caption}"))
}

/// Like [`seed_caption`], but takes the step counts from `scenario` if it is a saved, shrunk failing run.
pub(crate) fn scenario_seed_caption(scenario: &Scenario, seed: u64, explanation: &Explanation) -> StyledText {
    match scenario.recorded_failure().and_then(|failure| Some((failure.shrunk_from.as_ref()?, failure.step)))
    {
        Some((original, steps)) => seed_caption(original.seed, Some((original.steps, steps)), explanation),
        None => seed_caption(seed, None, explanation),
    }
}

/// Formats the line that compares the numbers of steps, faults and nodes before and after shrinking.
fn size_change_line(before: &FailingRunSize, after: &FailingRunSize, property: Property) -> StyledText {
    let steps_suffix = if property == Property::Progress { " until the stall" } else { "" };
    detail_line(format!(
        "Shrunk: {} -> {}{steps_suffix}, {} -> {}, {} -> {}",
        format_number(before.steps),
        pluralize(after.steps, "step"),
        format_number(before.faults as u64),
        pluralize(after.faults as u64, "fault"),
        before.nodes,
        pluralize(after.nodes, "node")
    ))
}

/// Like [`summary_text`], followed by the command that replays the capsule (saved failing run).
#[must_use]
pub fn summary_with_replay(
    summary: &ShrinkSummary,
    property: Property,
    program: &str,
    capsule_path: &str,
) -> StyledText {
    let mut output = summary_text(summary, property);
    output.append(replay_line(&format!("{program} replay {}", shell_quote(capsule_path))));
    output
}

/// The result of shrinking as one JSON document, with the exit code of the command.
#[must_use]
pub fn to_json(shrink_summary: &ShrinkSummary, capsule_path: &str, exit_code: u8) -> String {
    let summary = ShrinkSummaryJson::from_summary(shrink_summary);
    json_document(&ShrinkDocument {
        format: JSON_FORMAT_NAME,
        version: JSON_FORMAT_VERSION,
        capsule: capsule_path,
        smaller: summary,
        exit: exit_code,
    })
}

#[derive(Serialize)]
struct ShrinkDocument<'a> {
    format: &'static str,
    version: u32,
    capsule: &'a str,
    #[serde(rename = "shrunk")]
    smaller: ShrinkSummaryJson,
    exit: u8,
}

/// The JSON form of a shrink result: the run's size before and after shrinking, and the faults
/// without which the run does not fail.
#[derive(Serialize, Deserialize)]
pub(crate) struct ShrinkSummaryJson {
    from: RunSizeJson,
    to: RunSizeJson,
    needs: Vec<String>,
}

/// The JSON form of a failing run's size, such as its numbers of steps, faults and nodes.
#[derive(Serialize, Deserialize)]
pub(crate) struct RunSizeJson {
    steps: u32,
    faults: usize,
    nodes: u8,
}

impl From<FailingRunSize> for RunSizeJson {
    fn from(size: FailingRunSize) -> Self {
        Self { steps: size.steps, faults: size.faults, nodes: size.nodes }
    }
}

impl ShrinkSummaryJson {
    /// Converts a shrink summary to its JSON form.
    pub(crate) fn from_summary(summary: &ShrinkSummary) -> Self {
        Self { from: summary.from.into(), to: summary.to.into(), needs: summary.needs.clone() }
    }
}

impl From<ShrinkSummaryJson> for ShrinkSummary {
    fn from(json: ShrinkSummaryJson) -> Self {
        let to_run_size =
            |size: RunSizeJson| FailingRunSize { steps: size.steps, faults: size.faults, nodes: size.nodes };
        Self { from: to_run_size(json.from), to: to_run_size(json.to), needs: json.needs }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shrunk_run_caption_gives_step_count_consistent_with_explanation() {
        use whitewater_campaign::why::Line;
        use whitewater_check::types::At;
        for (step_counts, step, expected) in [
            ((90, 20), 20, "Seed 7, shrunk from 90 steps to 20."),
            ((90, 20), 200, "Seed 7, shrunk."),
            ((13, 16), 16, "Seed 7, simplified to a run of 16 steps."),
        ] {
            let position = At { step, ..At::default() };
            let line = Line { at: position, text: String::new(), section: "".into(), broken: false };
            let text = seed_caption(7, Some(step_counts), &Explanation { lines: vec![line], needs: None })
                .to_string();
            assert_eq!(text, format!("  {expected} Steps of the shrunk run:\n"));
        }
    }

    #[test]
    fn required_faults_line_says_stall_only_for_liveness_failure() {
        let faults_line =
            |property| required_faults_text(&["crash n1 at 1s".to_owned()], property).to_string();
        assert_eq!(faults_line(Property::Progress), "  The stall needs: crash n1 at 1s\n");
        assert_eq!(faults_line(Property::LogMatching), "  The violation needs: crash n1 at 1s\n");
    }
}
