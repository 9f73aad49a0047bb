//! Formats the results for planted bugs as three tables: detection speed, shrunk runs, and accuracy
//! of the failure explanations. A single table would be too wide for a terminal.

use crate::commands::zoo::{BugResult, Row, blame_accuracy_cells, shrink_result_cells};
use crate::text::format::{format_number, pluralize};
use crate::text::styled::{Style, StyledText};
use whitewater_campaign::smallest::SmallestRun;
use whitewater_campaign::zoo::CampaignResult;

/// For each column after the bug name: its heading, and whether it holds numbers.
type ColumnHeadings<const N: usize> = [(&'static str, bool); N];

const DETECTION_COLUMNS: ColumnHeadings<5> =
    [("campaign", false), ("median", true), ("p90", true), ("property", true), ("first violations", false)];

/// The legend that is printed with the table of seeds needed to detect each bug. It gives the units.
const DETECTION_LEGEND: &str =
    "     median, p90: seeds to any violation; property: median seeds to a safety or liveness violation";

/// The columns of the table that shows how often failure explanations identify the planted bug.
const BLAME_COLUMNS: ColumnHeadings<3> = [("runs", true), ("cause found", true), ("false blame", true)];

const SHRINK_COLUMNS: ColumnHeadings<5> =
    [("violated", false), ("seed", true), ("steps", true), ("faults", true), ("nodes", true)];

/// Formats the results for planted bugs as terminal tables, followed by the pass and fail counts.
#[must_use]
pub fn table(results: &[impl Row]) -> StyledText {
    let mut output = detection_table(results);
    let bugs = || results.iter().map(Row::hunted);
    let shrunk_rows: Vec<(&BugResult, [String; 5])> =
        bugs().filter_map(|bug| Some((bug, shrink_row(bug.smallest.as_ref()?)))).collect();
    output.append(format_optional_table("shrunk", SHRINK_COLUMNS, &shrunk_rows));
    let rows_with_explanations = results.iter().filter(|row| row.stories().is_some());
    let rows_with_explanations: Vec<(&BugResult, [String; 3])> =
        rows_with_explanations.map(|row| (row.hunted(), blame_accuracy_row(row))).collect();
    output.append(format_optional_table("explained", BLAME_COLUMNS, &rows_with_explanations));
    let passed_count = bugs().filter(|bug| bug.is_passed()).count();
    output
        .end_line()
        .plain(format!("{passed_count} passed, {} failed", results.len() - passed_count))
        .end_line();
    output
}

/// Formats the table of shrunk runs or of explanation accuracy. Empty if there are no rows.
fn format_optional_table<const N: usize>(
    name_heading: &'static str,
    headings: ColumnHeadings<N>,
    rows: &[(&BugResult, [String; N])],
) -> StyledText {
    let mut output = StyledText::new();
    if !rows.is_empty() {
        let layout = TableLayout::new(name_heading, headings, rows);
        output.end_line().append(layout.header());
        for row in rows {
            output.plain("     ").append(layout.row(row)).end_line();
        }
    }
    output
}

fn blame_accuracy_row(row: &impl Row) -> [String; 3] {
    let [correct_blame_ratio, false_blame_count] = blame_accuracy_cells(row);
    [
        format_number(row.stories().map_or(0, |blame_counts| blame_counts.told)),
        correct_blame_ratio,
        false_blame_count,
    ]
}

/// Formats the table of how many seeds it took to detect each bug.
fn detection_table(results: &[impl Row]) -> StyledText {
    let rows: Vec<(&BugResult, [String; 5])> =
        results.iter().map(Row::hunted).map(|bug| (bug, detection_row(bug))).collect();
    let layout = TableLayout::new("bug", DETECTION_COLUMNS, &rows);
    let mut output = layout.header();
    for (row, untriggered_count) in rows.iter().zip(results.iter().map(Row::untried)) {
        match row.0.is_passed() {
            true => output.add(Style::Good, "PASS "),
            false => output.add(Style::Bad, "FAIL "),
        };
        output.append(layout.row(row)).end_line();
        output.append(failure_note(row.0, untriggered_count));
    }
    output.add(Style::Dim, DETECTION_LEGEND).end_line();
    output
}

/// Formats a note if a campaign missed the bug or failed on the correct Raft.
fn failure_note(bug: &BugResult, untriggered_count: usize) -> StyledText {
    let (campaign_count, missed_count) = (bug.bag.campaigns.len(), bug.missed_campaign_count());
    let note = match bug.bug {
        Some(_) if missed_count > 0 => Some(("missed by", missed_count)),
        None if missed_count < campaign_count => {
            Some(("the correct Raft failed in", campaign_count - missed_count))
        }
        Some(_) | None => None,
    };
    let mut output = StyledText::new();
    if let Some((label, count)) = note {
        let style = if bug.is_passed() { Style::Notice } else { Style::Bad };
        let campaigns = pluralize(campaign_count as u64, "campaign");
        output.plain("     ").add(style, format!("{label} {count} of {campaigns}"));
        if untriggered_count > 0 {
            output.plain(format!("; the bug was never triggered in {untriggered_count} of them"));
        }
        output.end_line();
    }
    output
}

fn detection_row(bug: &BugResult) -> [String; 5] {
    let [invariant, property] = bug.most_frequent_violations();
    let arrow = if invariant.is_empty() || property.is_empty() { "" } else { " -> " };
    [
        bug.campaign.to_owned(),
        bug.format_seed_quantile(CampaignResult::first, 50),
        bug.format_seed_quantile(CampaignResult::first, 90),
        bug.median_seeds_to_violation(),
        format!("{invariant}{arrow}{property}"),
    ]
}

fn shrink_row(shrunk_run: &SmallestRun) -> [String; 5] {
    let [steps, faults] = shrink_result_cells(shrunk_run);
    let nodes = format!("{} -> {}", shrunk_run.from.nodes, shrunk_run.to.nodes);
    [shrunk_run.property.name().to_owned(), format_number(shrunk_run.seed), steps, faults, nodes]
}

/// The headings and widths of a table's columns. Each column is as wide as its widest cell.
struct TableLayout<const N: usize> {
    /// The heading and the width of the name column.
    name_column: (&'static str, usize),
    headings: ColumnHeadings<N>,
    widths: [usize; N],
}

impl<const N: usize> TableLayout<N> {
    fn new(
        name_heading: &'static str,
        headings: ColumnHeadings<N>,
        rows: &[(&BugResult, [String; N])],
    ) -> Self {
        let name_width = rows.iter().map(|(bug, _)| bug.name().chars().count()).max().unwrap_or(0);
        let column_width = |column: usize| {
            let cells = rows.iter().map(|(_, cells)| cells[column].chars().count());
            cells.chain([headings[column].0.len()]).max().unwrap_or(0)
        };
        Self {
            name_column: (name_heading, name_width.max(name_heading.len())),
            headings,
            widths: std::array::from_fn(column_width),
        }
    }

    /// Joins the cells into one aligned line without trailing spaces.
    fn align_cells(&self, cells: [&str; N]) -> String {
        let numeric_columns = self.headings.map(|(_, is_number)| is_number);
        let pad_cell = |((text, is_number), width): ((&str, bool), usize)| match is_number {
            true => format!("  {text:>width$}"),
            false => format!("  {text:<width$}"),
        };
        let line: String = cells.into_iter().zip(numeric_columns).zip(self.widths).map(pad_cell).collect();
        line.trim_end().to_owned()
    }

    fn header(&self) -> StyledText {
        let (name_heading, width) = self.name_column;
        let mut output = StyledText::new();
        let line = self.align_cells(self.headings.map(|(heading, _)| heading));
        output.add(Style::Dim, format!("     {name_heading:<width$}{line}")).end_line();
        output
    }

    fn row(&self, (bug, cells): &(&BugResult, [String; N])) -> StyledText {
        let mut output = StyledText::new();
        let name = format!("{:<width$}", bug.name(), width = self.name_column.1);
        output.add(Style::Strong, name).plain(self.align_cells(cells.each_ref().map(String::as_str)));
        output
    }
}
