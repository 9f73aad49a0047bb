//! The failures of a campaign, with the words and the commands of the terminal.

use crate::documents::campaign_lines::group_json;
use crate::outcome::test_report::TestReport;
use crate::sections::failure_groups::explanation_caption;
use crate::sections::headline::{
    FailureSection, failure_group_details, heading_for_details, property_heading, unmet_heading,
};
use crate::subject::shell_quote;
use serde_json::{Value, json};
use std::cmp::Reverse;
use whitewater_campaign::group::FailureGroup;

/// One row for each failure group.
pub(super) fn group_rows(report: &TestReport) -> Vec<Value> {
    report.record.groups.iter().map(|group| group_row(report, group)).collect()
}

fn group_row(report: &TestReport, group: &FailureGroup) -> Value {
    let results = report.record.results();
    let scenario = results.iter().find(|(subject, _)| subject.id() == group.scenario);
    let (heading, class, about) = if group.is_unmet_expectation() {
        (unmet_heading(&group.unmet), "expectation", "")
    } else {
        let heading = heading_for_details(group.property, &group.facts)
            .unwrap_or_else(|| property_heading(group.property));
        (heading, group.property.class_label(), group.property.description())
    };
    let capsule_command = |subcommand: &str| {
        let capsule = group.capsule.as_ref()?;
        Some(format!("{} {subcommand} {}", report.record.command_prefix(), shell_quote(capsule)))
    };
    let rerun_command = || scenario.map(|(subject, _)| subject.rerun_command(group.seed, ""));
    let capsule_seed = group.capsule.as_ref().and_then(|path| report.capsule_seeds.get(path)).copied();
    json!({
        "group": group_json(group, group.capsule.as_deref()),
        "heading": heading,
        "label": class,
        "about": about,
        "scenario": (results.len() > 1).then(|| scenario.map_or(&group.scenario, |(subject, _)| &subject.name)),
        "scenarioRuns": scenario.map_or(0, |(_, summary)| summary.totals.runs),
        "details": failure_group_details(group),
        "caption": explanation_caption(group, capsule_seed, &report.record.earlier).to_string().trim(),
        "replay": capsule_command("replay").or_else(rerun_command),
        "draw": capsule_command("report"),
    })
}

/// The terminal's text for each failure that no group's row shows, worst first.
pub(super) fn other_failures(report: &TestReport) -> Vec<Value> {
    let has_row =
        |capsule: &str| report.record.groups.iter().any(|group| group.capsule.as_deref() == Some(capsule));
    let mut sections = report.failure_sections(true);
    sections.retain(|section| !section.capsule().is_some_and(has_row));
    sections.sort_by_key(|section| Reverse(section.severity));
    let to_json =
        |FailureSection { text, capsule, .. }| json!({ "text": text.to_string().trim(), "capsule": capsule });
    sections.into_iter().map(to_json).collect()
}
