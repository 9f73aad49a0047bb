//! Formats the detection results for planted bugs as a Markdown page: an introduction, then tables on
//! detection speed, shrinking and explanations, bug-free runs, and the bugs themselves.

use crate::commands::zoo::{BugResult, Row, blame_accuracy_cells, shrink_result_cells};
use crate::text::format::{format_number, pluralize};
use crate::text::markdown_table::Align::{self, Left, Right};
use crate::text::markdown_table::{header, row};
use whitewater_campaign::zoo::CampaignResult;

const DETECTION_SECTION_TEXT: &str = "## Seeds to find each bug

- *campaign*: the scenario in `scenarios/campaign`. A slowdown does not show in a single run, so `liveness` is
  evaluated as a whole (stalls and latency bounds) after 20, 50, 100, 200 and 300 seeds.
- *found*: campaigns that found the bug, out of those run. \"Not triggered\" counts campaigns in which the bug
  changed no run.
- *median*, *p90*: seeds until the first violation of any property that is expected to catch the bug.
- *invariant*: the protocol invariant that was most often violated first.
- *property*: the same for safety and liveness properties.
- *to property*: median seeds until a safety or liveness property was violated.

Once it has found the bug, a campaign looks for the other class of violation only until it has simulated
1.5 million steps in all.

A dash means that too few campaigns found a violation to give the figure, and \"never\" that none did. A cell
is empty if no property of that class is expected to catch the bug.

`small` injects faults just after a node becomes candidate or leader. This finds election bugs sooner, but
leaves few long-lived leaders, so a bug such as `heeds-old-leaders` uses `default` instead.";

const DIAGNOSIS_SECTION_TEXT: &str = "## Shrinking and explanations

The shrunk run is the lowest seed that violated a safety or liveness property or, failing that, a protocol
invariant.

- *steps*, *faults*: steps and injected faults up to the violation, before and after shrinking.
- *cause found*: explanations from `whitewater why` that blame a decisive step, out of those checked. A step
  is decisive if the violation would not have occurred without the bug in that step.
- *false blame*: lines in those explanations that blame a correct step.

A dash means that no run was shrunk or explained, for example because no single run shows the bug.";

const BUG_FREE_SECTION_TEXT: &str = "## Without a planted bug

The correct Raft must pass. Each of its campaigns ends after 1.5 million steps.

- *runs*: runs in all campaigns.
- *failed*: campaigns that reported a failure, out of those run.
- *false blame*: lines that blame a step when passing runs are explained as if they had stalled.";

const DESCRIPTIONS_SECTION_TEXT: &str = "## The bugs

- *rule*: the section of the Raft paper, or of Ongaro's thesis, that the bug violates.
- *public reports*: GitHub issues and pull requests about the same bug in a real implementation.";

/// Formats the detection results for planted bugs as a Markdown page.
#[must_use]
pub fn markdown(rows: &[impl Row], command_line: &str, campaigns_and_seeds: (u64, u64)) -> String {
    let (bug_rows, bug_free_rows): (Vec<_>, Vec<_>) = rows.iter().partition(|row| row.hunted().bug.is_some());
    let results: Vec<&BugResult> = bug_rows.iter().map(|row| row.hunted()).collect();
    [
        introduction(&results, command_line, campaigns_and_seeds),
        format_section(DETECTION_SECTION_TEXT, &bug_rows, detection_cells),
        format_section(DIAGNOSIS_SECTION_TEXT, &bug_rows, shrink_and_blame_cells),
        format_section(BUG_FREE_SECTION_TEXT, &bug_free_rows, bug_free_cells),
        format_section(DESCRIPTIONS_SECTION_TEXT, &results, description_cells),
    ]
    .concat()
}

fn introduction(
    bugs: &[&BugResult],
    command_line: &str,
    (campaign_count, seeds_per_campaign): (u64, u64),
) -> String {
    let count_bugs =
        |predicate: &dyn Fn(&BugResult) -> bool| bugs.iter().filter(|bug| predicate(bug)).count() as u64;
    let fewer_campaigns_note = match count_bugs(&|bug| (bug.bag.campaigns.len() as u64) < campaign_count) {
        0 => String::new(),
        affected_bug_count => format!(
            "\nThe sample is smaller for {}, measured with `--bug NAME` and a lower `--campaigns`, so those\n\
             figures are less precise. The columns *found* and *cause found* give each row's sample size.\n",
            pluralize(affected_bug_count, "bug")
        ),
    };
    format!(
        "# The bug zoo\n\n\
         The zoo tests Whitewater itself: it plants one bug at a time in the built-in Raft and counts the\n\
         seeds needed to find it. This page covers {}: {} found by every campaign that was run,\n\
         and {} with a public report in a real implementation.\n\n\
         Each bug gets {} of up to {}, with disjoint seed ranges. `zoo.json` has the raw\n\
         results. To measure them again:\n\n    {command_line}\n{fewer_campaigns_note}",
        pluralize(bugs.len() as u64, "bug"),
        count_bugs(&|bug| bug.missed_campaign_count() == 0),
        count_bugs(&|bug| !bug.seen.is_empty()),
        pluralize(campaign_count, "campaign"),
        pluralize(seeds_per_campaign, "seed"),
    )
}

/// One table cell: the column heading, the column alignment and the cell's text.
type TableCell = (&'static str, Align, String);

/// Formats a section of the page as `text` followed by a table. Empty if there are no rows.
fn format_section<R, const N: usize>(text: &str, rows: &[&R], row_cells: fn(&R) -> [TableCell; N]) -> String {
    let Some(first_row) = rows.first() else { return String::new() };
    let header = header(row_cells(first_row).map(|(heading, align, _)| (heading, align)));
    let body: String = rows.iter().map(|item| row(row_cells(item).map(|(_, _, value)| value))).collect();
    format!("\n{text}\n\n{header}{body}")
}

fn detection_cells(row: &impl Row) -> [TableCell; 8] {
    let bug = row.hunted();
    let [invariant, property] = bug.most_frequent_violations();
    let detection_ratio_cell = match row.untried() {
        0 => failed_campaign_ratio(bug),
        untriggered_count => format!("{}, {untriggered_count} not triggered", failed_campaign_ratio(bug)),
    };
    [
        ("bug", Left, bug.name().to_owned()),
        ("campaign", Left, bug.campaign.to_owned()),
        ("found", Right, detection_ratio_cell),
        ("median", Right, bug.format_seed_quantile(CampaignResult::first, 50)),
        ("p90", Right, bug.format_seed_quantile(CampaignResult::first, 90)),
        ("invariant", Left, invariant),
        ("property", Left, property),
        ("to property", Right, bug.median_seeds_to_violation()),
    ]
}

fn shrink_and_blame_cells(row: &impl Row) -> [TableCell; 5] {
    let bug = row.hunted();
    let [steps, faults] = bug.smallest.as_ref().map_or(["-", "-"].map(str::to_owned), shrink_result_cells);
    let [correct_blame_ratio, false_blame_count] = blame_accuracy_cells(row);
    [
        ("bug", Left, bug.name().to_owned()),
        ("steps", Right, steps),
        ("faults", Right, faults),
        ("cause found", Right, correct_blame_ratio),
        ("false blame", Right, false_blame_count),
    ]
}

fn bug_free_cells(row: &impl Row) -> [TableCell; 4] {
    let (bug, [_, false_blame_count]) = (row.hunted(), blame_accuracy_cells(row));
    [
        ("campaign", Left, bug.campaign.to_owned()),
        ("runs", Right, format_number(bug.bag.runs())),
        ("failed", Right, failed_campaign_ratio(bug)),
        ("false blame", Right, false_blame_count),
    ]
}

fn description_cells(bug: &BugResult) -> [TableCell; 4] {
    let public_reports = if bug.seen.is_empty() { "none known".to_owned() } else { bug.seen.join(", ") };
    [
        ("bug", Left, bug.name().to_owned()),
        ("description", Left, bug.about.to_owned()),
        ("rule", Left, bug.section.to_owned()),
        ("public reports", Left, public_reports),
    ]
}

/// Formats the share of campaigns that reported a failure, such as `19/20`.
fn failed_campaign_ratio(bug: &BugResult) -> String {
    let campaign_count = bug.bag.campaigns.len();
    format!("{}/{campaign_count}", campaign_count - bug.missed_campaign_count())
}
