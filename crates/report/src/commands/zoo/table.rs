//! Formats the results for planted bugs as three tables: detection speed, shrunk runs and blame
//! accuracy. A single table would be too wide for a terminal.

use crate::commands::zoo::{BugResult, Row, blame_cells, shrink_cells};
use crate::text::format::{format_number, pluralize};
use crate::text::styled::{Style, StyledText};
use whitewater_campaign::smallest::SmallestRun;
use whitewater_campaign::zoo::CampaignResult;

/// The headings of a table after the name column. The flag is true for a column of numbers.
type Headings<const N: usize> = [(&'static str, bool); N];

const DETECTION_COLUMNS: Headings<5> =
    [("campaign", false), ("median", true), ("p90", true), ("property", true), ("first violations", false)];

/// Explains the units of the detection table.
const LEGEND: &str =
    "     median, p90: seeds to any violation; property: median seeds to a safety or liveness violation";

/// The columns of the table on how often explanations blame the right step.
const BLAME_COLUMNS: Headings<3> = [("runs", true), ("cause found", true), ("false blame", true)];

const SHRINK_COLUMNS: Headings<5> =
    [("violated", false), ("seed", true), ("steps", true), ("faults", true), ("nodes", true)];

/// The results as text.
#[must_use]
pub fn table(results: &[impl Row]) -> StyledText {
    let mut output = detection_table(results);
    let bugs = || results.iter().map(Row::hunted);
    let shrunk: Vec<(&BugResult, [String; 5])> =
        bugs().filter_map(|bug| Some((bug, shrink_row(bug.smallest.as_ref()?)))).collect();
    output.append(extra_table("shrunk", SHRINK_COLUMNS, &shrunk));
    let explained = results.iter().filter(|row| row.stories().is_some());
    let explained: Vec<(&BugResult, [String; 3])> =
        explained.map(|row| (row.hunted(), blame_row(row))).collect();
    output.append(extra_table("explained", BLAME_COLUMNS, &explained));
    let passed = bugs().filter(|bug| bug.is_passed()).count();
    output.end_line().plain(format!("{passed} passed, {} failed", results.len() - passed)).end_line();
    output
}

/// Formats a table that follows the detection table. Empty if it has no rows.
fn extra_table<const N: usize>(
    name: &'static str,
    headings: Headings<N>,
    rows: &[(&BugResult, [String; N])],
) -> StyledText {
    let mut output = StyledText::new();
    if !rows.is_empty() {
        let columns = Columns::new(name, headings, rows);
        output.end_line().append(columns.header());
        for row in rows {
            output.plain("     ").append(columns.row(row)).end_line();
        }
    }
    output
}

fn blame_row(row: &impl Row) -> [String; 3] {
    let [cause_found, false_accusations] = blame_cells(row);
    [format_number(row.stories().map_or(0, |stories| stories.told)), cause_found, false_accusations]
}

/// Formats the table of how many seeds it took to detect each bug.
fn detection_table(results: &[impl Row]) -> StyledText {
    let rows: Vec<(&BugResult, [String; 5])> =
        results.iter().map(Row::hunted).map(|bug| (bug, detection_row(bug))).collect();
    let columns = Columns::new("bug", DETECTION_COLUMNS, &rows);
    let mut output = columns.header();
    for (row, untriggered) in rows.iter().zip(results.iter().map(Row::untried)) {
        match row.0.is_passed() {
            true => output.add(Style::Good, "PASS "),
            false => output.add(Style::Bad, "FAIL "),
        };
        output.append(columns.row(row)).end_line();
        output.append(failure_note(row.0, untriggered));
    }
    output.add(Style::Dim, LEGEND).end_line();
    output
}

/// Formats a note if a campaign missed the bug or failed on the correct Raft.
fn failure_note(bug: &BugResult, untriggered: usize) -> StyledText {
    let (campaigns, missed) = (bug.bag.campaigns.len(), bug.missed_campaigns());
    let note = match bug.bug {
        Some(_) if missed > 0 => Some(("missed by", missed)),
        None if missed < campaigns => Some(("the correct Raft failed in", campaigns - missed)),
        Some(_) | None => None,
    };
    let mut output = StyledText::new();
    if let Some((label, count)) = note {
        let style = if bug.is_passed() { Style::Notice } else { Style::Bad };
        let campaigns = pluralize(campaigns as u64, "campaign");
        output.plain("     ").add(style, format!("{label} {count} of {campaigns}"));
        if untriggered > 0 {
            output.plain(format!("; the bug was never triggered in {untriggered} of them"));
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
        bug.seeds_quantile(CampaignResult::first, 50),
        bug.seeds_quantile(CampaignResult::first, 90),
        bug.median_seeds_to_property(),
        format!("{invariant}{arrow}{property}"),
    ]
}

fn shrink_row(shrunk: &SmallestRun) -> [String; 5] {
    let [steps, faults] = shrink_cells(shrunk);
    let nodes = format!("{} -> {}", shrunk.from.nodes, shrunk.to.nodes);
    [shrunk.property.name().to_owned(), format_number(shrunk.seed), steps, faults, nodes]
}

/// The columns of a table, as wide as their content.
struct Columns<const N: usize> {
    /// The heading and the width of the name column.
    name_column: (&'static str, usize),
    headings: Headings<N>,
    widths: [usize; N],
}

impl<const N: usize> Columns<N> {
    fn new(name: &'static str, headings: Headings<N>, rows: &[(&BugResult, [String; N])]) -> Self {
        let name_width = rows.iter().map(|(bug, _)| bug.name().chars().count()).max().unwrap_or(0);
        let width = |column: usize| {
            let cells = rows.iter().map(|(_, cells)| cells[column].chars().count());
            cells.chain([headings[column].0.len()]).max().unwrap_or(0)
        };
        Self { name_column: (name, name_width.max(name.len())), headings, widths: std::array::from_fn(width) }
    }

    /// Joins the cells into one aligned line without trailing spaces.
    fn line(&self, cells: [&str; N]) -> String {
        let is_numeric = self.headings.map(|(_, is_number)| is_number);
        let cell = |((text, is_number), width): ((&str, bool), usize)| match is_number {
            true => format!("  {text:>width$}"),
            false => format!("  {text:<width$}"),
        };
        let line: String = cells.into_iter().zip(is_numeric).zip(self.widths).map(cell).collect();
        line.trim_end().to_owned()
    }

    fn header(&self) -> StyledText {
        let (name, width) = self.name_column;
        let mut output = StyledText::new();
        let line = self.line(self.headings.map(|(heading, _)| heading));
        output.add(Style::Dim, format!("     {name:<width$}{line}")).end_line();
        output
    }

    fn row(&self, (bug, cells): &(&BugResult, [String; N])) -> StyledText {
        let mut output = StyledText::new();
        let name = format!("{:<width$}", bug.name(), width = self.name_column.1);
        output.add(Style::Strong, name).plain(self.line(cells.each_ref().map(String::as_str)));
        output
    }
}
