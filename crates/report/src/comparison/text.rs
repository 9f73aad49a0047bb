//! Formats a comparison as a table with notes: for a terminal of 80 columns, and in Markdown.

use crate::ci::markdown::{escape_markdown, label};
use crate::comparison::{COLUMNS, Cell, Column, Comparison, DOWNTIME, Row, noise};
use crate::outcome::items::ItemVerdict;
use crate::outcome::test_report::Status;
use crate::sections::measures::{format_short, measure_warnings, omissions, unmeasured_runs_warning};
use crate::sections::preset::describe_preset;
use crate::text::format::format_number;
use crate::text::format::{pad_to_width, pluralize, printable};
use crate::text::markdown_table::{self, Align};
use crate::text::styled::{Style, StyledText, Wrap};
use crate::text::table::{aligned_rows, column_widths};
use std::collections::BTreeSet;
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};
use whitewater_check::types::Nanos;
use whitewater_scenario::measure::Statistic;

const WIDTH: usize = 80;
const MIN_NAME_WIDTH: usize = 10;

/// The terminal's headings, each with those of its columns.
const HEADINGS: [(&str, &[&str]); 5] = [
    ("downtime", &["mean", "margin"]),
    ("longest outage", &["mean", "max"]),
    ("latency", &["p50", "p99"]),
    ("leader", &["changes"]),
    ("worst", &["seed"]),
];

impl Comparison<'_> {
    /// Formats the table, what it shows, and the command that repeats the worst run.
    #[must_use]
    pub fn to_text(&self) -> StyledText {
        let have_all_passed = self.rows.iter().all(|row| row.worst_item.verdict == ItemVerdict::Passed);
        let label_widths = self.rows.iter().map(|row| label(&row.worst_item).len() + 1);
        let status_width = if have_all_passed { 0 } else { label_widths.max().unwrap_or(0) };
        let room = |lines: &[String]| WIDTH.saturating_sub(status_width + lines[0].width());
        let mut lines = self.number_lines(2);
        if self.rows.iter().any(|row| row.name.width() > room(&lines)) {
            lines = self.number_lines(1);
        }
        let names = self.short_names(room(&lines).max(MIN_NAME_WIDTH));
        let name_width = names.iter().map(|name| name.width()).max().unwrap_or(0);
        let mut output = StyledText::new();
        output.add(Style::Strong, self.title()).end_line();
        for heading in lines.drain(..2) {
            output.add(Style::Dim, " ".repeat(status_width + name_width) + &heading).end_line();
        }
        for ((row, name), line) in self.rows.iter().zip(&names).zip(lines) {
            if !have_all_passed {
                let style = match row.worst_item.verdict {
                    ItemVerdict::Passed => Style::Good,
                    ItemVerdict::Failed => Style::Bad,
                    ItemVerdict::Undecided | ItemVerdict::SetAside => Style::Notice,
                };
                let label = label(&row.worst_item);
                output.add(style, label).plain(" ".repeat(status_width - label.len()));
            }
            output
                .add_with_wrap(Style::Plain, Wrap::Whole, pad_to_width(name, name_width) + &line)
                .end_line();
        }
        for (style, note) in self.notes() {
            output.add(style, note).end_line();
        }
        if self.columns.len() > COLUMNS.len() {
            output.add(Style::Dim, "The scenario's other measures are listed with -v.").end_line();
        }
        if let Some(command) = self.worst_command() {
            output.plain("Worst run: ").add_with_wrap(Style::Strong, Wrap::Whole, command).end_line();
        }
        output
    }

    /// The two lines of headings and the rows, all without the column of names.
    fn number_lines(&self, gap: usize) -> Vec<String> {
        let columns = HEADINGS.iter().flat_map(|(_, columns)| *columns);
        let mut table =
            vec![Vec::from_iter([&""].into_iter().chain(columns).map(|heading| (*heading).to_owned()))];
        table.extend(self.rows.iter().map(terminal_cells));
        let (mut top_line, mut column) = (String::new(), 0);
        for (heading, columns) in HEADINGS {
            column += columns.len();
            let widths = column_widths(&table);
            let span: usize =
                widths[column + 1 - columns.len()..=column].iter().map(|width| gap + width).sum();
            // A heading that is wider than its columns widens the last of them.
            let excess = (gap + heading.len()).saturating_sub(span);
            table[0][column] = format!("{:>1$}", table[0][column], widths[column] + excess);
            top_line += &format!("{heading:>0$}", span + excess);
        }
        [vec![top_line], aligned_rows(&table, gap)].concat()
    }

    /// Formats the table with all its columns and the notes. No name is read as markup.
    #[must_use]
    pub fn to_markdown(&self) -> String {
        let [headings, rows @ ..] = &self.full_table()[..] else { unreachable!("the table has headings") };
        let alignment = |column| if column < 2 { Align::Left } else { Align::Right };
        let mut text = format!("### {}\n\n", escape_name(&self.title()));
        let headings = Vec::from_iter(headings.iter().map(|heading| escape_name(heading)));
        text += &markdown_table::header(
            headings.iter().enumerate().map(|(column, heading)| (heading.as_str(), alignment(column))),
        );
        text.extend(rows.iter().map(|cells| markdown_table::row(cells.iter().map(|cell| escape_name(cell)))));
        text.push('\n');
        text.extend(self.notes().into_iter().map(|(_, note)| format!("- {}\n", escape_name(&note))));
        text.extend(
            self.worst_command().map(|command| format!("\nWorst run:\n\n    {}\n", printable(&command))),
        );
        text
    }

    /// Formats the notes and warnings of the result, to follow the table.
    #[must_use]
    pub fn markdown_remarks(remarks: &[(&str, String)]) -> String {
        let format = |(label, text): &(&str, String)| {
            let (initial, rest) = label.split_at(1);
            format!("\n**{}{rest}:** {}\n", initial.to_uppercase(), escape_name(text))
        };
        remarks.iter().map(format).collect()
    }

    pub(super) fn title(&self) -> String {
        let paths = Vec::from_iter(self.axes.iter().map(String::as_str));
        let subject = if paths.is_empty() { String::new() } else { format!(" by {}", paths.join(", ")) };
        let finished = match self.rows[0].variant.summary.is_complete() {
            true => String::new(),
            false => format!(" (only the first {})", format_number(self.run_count())),
        };
        format!("{}{subject}, {}{finished}", self.name, self.seeds())
    }

    /// The headings and the cells of a table that has no limit on its width.
    pub(super) fn full_table(&self) -> Vec<Vec<String>> {
        let first_heading = if self.axes.is_empty() { "scenario".to_owned() } else { self.axes.join(", ") };
        let mut table = vec![vec![first_heading, "result".to_owned()]];
        table[0].extend(
            self.columns.iter().map(|column| format!("{}, {}", column.measure, column.statistic_name())),
        );
        table[0].push("worst seed".to_owned());
        for row in &self.rows {
            let mut cells = vec![row.values_only(), label(&row.worst_item).to_owned()];
            cells.extend(self.columns.iter().zip(&row.cells).map(|(&column, cell)| {
                let margin = cell
                    .margin
                    .filter(|_| column.measure == DOWNTIME)
                    .map(|margin| format!(" ±{}", format_margin(column, margin)));
                format_cell(column, cell) + &margin.unwrap_or_default()
            }));
            cells.push(worst_seed(row));
            table.push(cells);
        }
        table
    }

    /// Says what the table shows about downtime, and what it leaves out.
    pub(super) fn notes(&self) -> Vec<(Style, String)> {
        let mut notes = Vec::from_iter(self.conclusion().map(|text| (Style::Plain, text)));
        if self.rows.iter().flat_map(|row| &row.cells).any(|cell| cell.is_best == Some(true)) {
            notes.push((
                Style::Dim,
                "* best in its column, or within the noise of the best (95% confidence)".to_owned(),
            ));
        }
        if self
            .rows
            .iter()
            .any(|row| row.cells[0].value.is_some_and(|value| value > 0.0) && row.cells[0].margin.is_none())
        {
            notes.push((Style::Dim, "A margin needs at least five seeds with downtime.".to_owned()));
        }
        let row_thresholds = Vec::from_iter(
            self.rows
                .iter()
                .map(|row| row.variant.subject.scenario.plan(self.seeds().first()).outage_threshold),
        );
        let presets = BTreeSet::from_iter(self.rows.iter().filter_map(|row| {
            let subject = &row.variant.subject;
            describe_preset(
                &subject.scenario,
                &subject.scenario.plan(self.seeds().first()),
                &subject.tested_system().system,
            )
        }));
        // If there are more, the timeouts are what the rows compare.
        if presets.len() <= 2 {
            notes.extend(presets.into_iter().map(|text| (Style::Dim, text)));
        }
        let thresholds = BTreeSet::from_iter(row_thresholds.iter().copied());
        let details = || {
            self.rows
                .iter()
                .filter_map(|row| row.measurements.details.as_ref())
                .filter(|details| details.had_requests)
        };
        if let Some(start_up) = details().map(|details| details.longest_start_up).max() {
            let threshold = thresholds.first().copied().filter(|_| thresholds.len() == 1);
            let runs = self.rows[0].variant.summary.totals.runs;
            notes.push((Style::Dim, omissions(threshold, start_up, runs)));
        }
        notes.extend(self.warnings(&row_thresholds).into_iter().map(|text| (Style::Notice, text)));
        notes
    }

    /// Says what may mislead in the table. `row_thresholds` has each row's `outage_threshold`.
    fn warnings(&self, row_thresholds: &[Nanos]) -> BTreeSet<String> {
        let mut warnings = BTreeSet::new();
        if row_thresholds.iter().any(|threshold| *threshold != row_thresholds[0]) {
            warnings
                .insert("`outage_threshold` differs, so the rows do not count the same outages".to_owned());
        }
        for (row, outage_threshold) in self.rows.iter().zip(row_thresholds) {
            let plan = row.variant.subject.scenario.plan(self.seeds().first());
            warnings.extend(measure_warnings(row.measurements, &plan, Some(*outage_threshold), false));
            warnings.extend(unmeasured_runs_warning(row.measurements, row.variant.summary));
            if row.is_refused && self.rows.len() > 1 {
                warnings.insert(format!(
                    "{} is not compared, because the product cannot have such timeouts",
                    row.name
                ));
            }
            if row.variant.summary.violated > 0 {
                warnings.insert(
                    "a violation ends its run early, so such a variant's numbers are not compared".to_owned(),
                );
            } else if self.rows.len() > 1 && row.worst_item.status == Status::Unmet {
                warnings.insert("a variant that failed is not compared".to_owned());
            } else if self.rows.len() > 1 && row.is_undecided() {
                warnings.insert("a variant that is undecided is not compared".to_owned());
            } else if row.measurements.details.as_ref().is_some_and(|details| !details.had_requests) {
                warnings.insert("outages and latency need `clients`".to_owned());
            }
        }
        warnings.extend(self.identical_variants());
        warnings
    }

    fn conclusion(&self) -> Option<String> {
        if self.rows.len() > 1 && self.run_count() < noise::MIN_GROUPS as u64 {
            return Some(format!(
                "Telling a difference from noise takes at least {} seeds.",
                noise::MIN_GROUPS
            ));
        }
        let ranked = Vec::from_iter(
            self.rows
                .iter()
                .filter(|row| row.is_comparable())
                .filter_map(|row| Some((row.cells[0], row.cells[0].is_best?, &row.name))),
        );
        let (_, _, lowest) =
            ranked.iter().min_by(|a, b| a.0.value.partial_cmp(&b.0.value).expect("values are finite"))?;
        let tie_count = ranked.iter().filter(|(_, is_best, _)| *is_best).count() - 1;
        let lowest = if ranked.len() < self.rows.len() {
            format!("{lowest}, of those compared")
        } else {
            (*lowest).clone()
        };
        Some(match tie_count {
            _ if ranked.iter().all(|(cell, ..)| cell.value == Some(0.0)) => {
                let others = if ranked.len() < self.rows.len() { " that is compared" } else { "" };
                format!("No variant{others} has any downtime.")
            }
            _ if tie_count + 1 == ranked.len() => {
                "The differences in downtime are within the noise.".to_owned()
            }
            0 => format!("Downtime is lowest with {lowest}."),
            1 => format!("Downtime is lowest with {lowest}, but 1 other is within the noise."),
            _ => format!(
                "Downtime is lowest with {lowest}, but {} are within the noise.",
                pluralize(tie_count as u64, "other")
            ),
        })
    }

    /// Equal digests suggest an override that the system ignores.
    fn identical_variants(&self) -> Option<String> {
        let digests = Vec::from_iter(
            self.rows
                .iter()
                .map(|row| (row.variant.summary.totals.runs > 0).then_some(row.variant.summary.digest)),
        );
        let mut repeats = (1..digests.len()).filter_map(|second| {
            let first =
                digests[..second].iter().position(|digest| digest.is_some() && *digest == digests[second])?;
            Some(format!("{} has the same runs as {}", self.rows[second].name, self.rows[first].name))
        });
        let first_repeat = repeats.next()?;
        Some(match repeats.count() {
            0 => first_repeat,
            1 => format!("{first_repeat}; 1 more row repeats another"),
            count => format!("{first_repeat}; {count} more rows repeat another"),
        })
    }

    /// The command that repeats a failure or, without one, the run with the most downtime.
    pub(super) fn worst_command(&self) -> Option<String> {
        if let Some(row) = self.rows.iter().find(|row| row.has_failed()) {
            return row.replay_command();
        }
        let downtime = |row: &&Row<'_>| {
            row.measurements.worst_run(Statistic::extreme_of(DOWNTIME)).map_or(0, |run| run.value)
        };
        self.rows.iter().rev().max_by_key(downtime).filter(|row| downtime(row) > 0)?.replay_command()
    }

    /// The names of the rows, each at most `width` wide, and still all different.
    fn short_names(&self, width: usize) -> Vec<String> {
        let full_names = Vec::from_iter(self.rows.iter().map(|row| printable(&row.name)));
        if full_names.iter().all(|name| name.width() <= width) {
            return full_names;
        }
        let shorten_all = |width| {
            Vec::from_iter(self.rows.iter().map(|row| elide_middle(&printable(&row.values_only()), width)))
        };
        let names = shorten_all(width);
        if BTreeSet::from_iter(&names).len() == names.len() {
            return names;
        }
        shorten_all(width - "#12 ".len())
            .iter()
            .zip(1..)
            .map(|(name, number)| format!("#{number} {name}"))
            .collect()
    }
}

fn terminal_cells(row: &Row<'_>) -> Vec<String> {
    let mut cells = vec![String::new()];
    cells.extend(COLUMNS.iter().zip(&row.cells).map(|(&column, cell)| format_cell(column, cell)));
    cells.insert(2, row.cells[0].margin.map_or("-".to_owned(), |margin| format_margin(COLUMNS[0], margin)));
    cells.push(worst_seed(row));
    cells
}

fn format_cell(column: Column, cell: &Cell) -> String {
    let mark = if cell.is_best == Some(true) { "*" } else { "" };
    cell.value.map_or("-".to_owned(), |value| format!("{mark}{}", format_short(column.measure, value)))
}

/// Rounds up to two digits, because a margin is itself an estimate.
fn format_margin(column: Column, margin: f64) -> String {
    let unit = 10_f64.powf(margin.max(1.0).log10().floor() - 1.0);
    format_short(column.measure, (margin / unit).ceil() * unit)
}

fn worst_seed(row: &Row<'_>) -> String {
    row.worst_seed().map_or("-".to_owned(), |seed| seed.to_string())
}

/// Escapes markup, and what GitHub would turn into a link, a mention or an emoji.
fn escape_name(text: &str) -> String {
    let escaped = escape_markdown(text)
        .replace('@', "&#64;&#8203;")
        .replace("://", "&#58;//")
        .replace("www.", "www&#46;");
    // An emoji's name is one word between colons.
    let has_emoji = escaped
        .split(':')
        .rev()
        .skip(1)
        .zip(escaped.matches(':').skip(1))
        .any(|(word, _)| !word.contains(' '));
    if has_emoji { escaped.replace(':', "&#58;&#8203;") } else { escaped }
}

/// Replaces the middle of a long text, because names tend to differ at either end.
fn elide_middle(text: &str, width: usize) -> String {
    if text.width() <= width {
        return text.to_owned();
    }
    let take = |characters: &mut dyn Iterator<Item = char>, mut room: usize| {
        let fits = |character: &char| {
            room.checked_sub(character.width().unwrap_or(0)).map(|rest| room = rest).is_some()
        };
        Vec::from_iter(characters.take_while(fits))
    };
    let (head, tail) =
        (take(&mut text.chars(), (width - 2) / 2), take(&mut text.chars().rev(), (width - 1) / 2));
    format!("{}..{}", String::from_iter(head), String::from_iter(tail.into_iter().rev()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_names_lose_their_middle() {
        assert_eq!(elide_middle("short", 12), "short");
        assert_eq!(elide_middle("three nodes in one region", 13), "three..region");
        assert_eq!(elide_middle("東京大阪名古屋札幌", 12).width(), 10);
    }

    #[test]
    fn markdown_names_stay_text() {
        assert_eq!(escape_name("<b>*a*</b> [x](y)"), r"\<b\>\*a\*\</b\> \[x\](y)");
        for name in ["@team", "https://example.org", "www.example.org", ":tada:"] {
            assert!(!escape_name(name).contains(name), "{name}");
        }
        assert_eq!(escape_name("not counted: start-up"), "not counted: start-up");
        assert_eq!(
            Comparison::markdown_remarks(&[("note", "Vec<Entry>".to_owned())]),
            "\n**Note:** Vec\\<Entry\\>\n"
        );
    }
}
