//! Lays out Markdown for a terminal. Lines break only between words, and code blocks stay as they are.

use crate::help::wrap_after;
use anstyle::{AnsiColor, Style};
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};
use std::fmt::Write;
use std::mem::take;
use textwrap::core::display_width;

const CODE_STYLE: Style = AnsiColor::Cyan.on_default();

/// Renders a page. `name_of_link` turns the target of a link into the text that follows it.
pub(super) fn render(
    source: &str,
    width: usize,
    use_color: bool,
    name_of_link: &dyn Fn(&str) -> String,
) -> String {
    let mut page = Page { width, use_color, ..Page::default() };
    let mut link = None;
    for event in Parser::new_ext(source, Options::ENABLE_TABLES) {
        #[expect(clippy::wildcard_enum_match_arm, reason = "the manual uses only this part of Markdown")]
        match event {
            Event::Text(text) => page.add_text(&text, page.style),
            Event::Code(code) if use_color => page.add_text(&code, CODE_STYLE),
            Event::Code(code) => page.add_text(&format!("`{code}`"), page.style),
            Event::SoftBreak | Event::HardBreak => page.block.push(' '),
            Event::Start(Tag::Strong) => page.style = Style::new().bold(),
            Event::Start(Tag::Emphasis) => page.style = Style::new().italic(),
            Event::Start(Tag::Heading { .. }) => page.style = AnsiColor::Yellow.on_default().bold(),
            Event::End(TagEnd::Strong | TagEnd::Emphasis) => page.style = Style::new(),
            Event::Start(Tag::Link { dest_url, .. }) => link = Some(dest_url),
            Event::End(TagEnd::Link) => {
                if let Some(target) = link.take().filter(|target| !target.starts_with('#')) {
                    page.add_text(&format!(" [{}]", name_of_link(&target)), Style::new().dimmed());
                }
            }
            Event::Start(Tag::List(first_number)) => {
                page.end_text();
                page.lists.push(first_number);
            }
            Event::Start(Tag::Item) => page.start_item(),
            Event::End(TagEnd::Item) => page.end_text(),
            Event::Start(Tag::TableHead | Tag::TableRow) => page.rows.push(Vec::new()),
            Event::End(TagEnd::TableCell) => {
                page.rows.last_mut().expect("a cell is in a row").push(take(&mut page.block))
            }
            Event::End(tag) => page.end_block(tag),
            _ => {}
        }
    }
    format!("{}\n", page.output.trim_end())
}

#[derive(Default)]
struct Page {
    width: usize,
    use_color: bool,
    output: String,
    /// The text of the current paragraph, heading, cell or code block.
    block: String,
    style: Style,
    /// The open lists, each with its next number if it is numbered.
    lists: Vec<Option<u64>>,
    /// The bullet or number that precedes the current block.
    marker: String,
    /// The current table, starting with its headings.
    rows: Vec<Vec<String>>,
}

impl Page {
    fn add_text(&mut self, text: &str, style: Style) {
        let style = if self.use_color { style } else { Style::new() };
        // A pager resets the style on each line, and any word can start one.
        let words = text
            .split(' ')
            .map(|word| if word.is_empty() { String::new() } else { format!("{style}{word}{style:#}") });
        self.block += &Vec::from_iter(words).join(" ");
    }

    fn start_item(&mut self) {
        if let Some(Some(number)) = self.lists.last_mut() {
            self.marker = format!("{number}. ");
            *number += 1;
        } else {
            self.marker = String::from("- ");
        }
    }

    fn end_text(&mut self) {
        if !self.block.is_empty() {
            let indent = 4 * self.lists.len();
            self.output +=
                &wrap(&take(&mut self.block), &format!("{:>indent$}", take(&mut self.marker)), self.width);
        }
    }

    fn end_block(&mut self, tag: TagEnd) {
        #[expect(clippy::wildcard_enum_match_arm, reason = "the other tags end no block")]
        match tag {
            TagEnd::Paragraph => self.end_text(),
            TagEnd::Heading(level) => {
                let rule = ["=", "-", "."][(level as usize).min(3) - 1]
                    .repeat(display_width(&self.block).min(self.width));
                self.end_text();
                _ = writeln!(self.output, "{rule}");
                self.style = Style::new();
            }
            // Sample output fills 80 columns, so there is no room to indent it.
            TagEnd::CodeBlock => {
                let style = if self.use_color { CODE_STYLE } else { Style::new() };
                self.output
                    .extend(take(&mut self.block).lines().map(|line| format!("{style}{line}{style:#}\n")));
            }
            TagEnd::List(_) => _ = self.lists.pop(),
            TagEnd::Table => self.output += &table(&take(&mut self.rows), self.width),
            _ => return,
        }
        self.output.push('\n');
    }
}

fn wrap(text: &str, prefix: &str, width: usize) -> String {
    wrap_after(prefix, text, width) + "\n"
}

/// Aligns the columns if the last one fits, or gets half of the width to wrap in.
fn table(rows: &[Vec<String>], width: usize) -> String {
    let column_width = |column: usize| rows.iter().map(|row| display_width(&row[column])).max().unwrap_or(0);
    let last = rows[0].len() - 1;
    let widths = Vec::from_iter((0..last).map(|column| column_width(column) + 2));
    if widths.iter().sum::<usize>() + column_width(last).min(width / 2) > width {
        return records(rows, width);
    }
    let rules = Vec::from_iter(rows[0].iter().map(|heading| "-".repeat(display_width(heading))));
    let mut text = String::new();
    for row in [&rows[0], &rules].into_iter().chain(&rows[1..]) {
        let mut prefix = String::new();
        for (cell, cell_width) in row.iter().zip(&widths) {
            prefix.extend([cell.as_str(), &" ".repeat(cell_width - display_width(cell))]);
        }
        text += &wrap(&row[last], &prefix, width);
    }
    text
}

/// Shows each row of a wide table as a record, with a heading before each cell.
fn records(rows: &[Vec<String>], width: usize) -> String {
    let mut text = String::new();
    for row in &rows[1..] {
        for (column, cell) in row.iter().enumerate().filter(|(_, cell)| !cell.is_empty()) {
            text +=
                &wrap(&format!("{}: {cell}", rows[0][column]), if column == 0 { "" } else { "    " }, width);
        }
    }
    text
}
