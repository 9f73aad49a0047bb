//! Result tables, formatted as plain text or Markdown.

use std::fmt::Write;

/// A table with a title and a description.
#[derive(Debug, Default)]
pub(crate) struct Table {
    pub(crate) title: String,
    pub(crate) description: String,
    header: Vec<String>,
    rows: Vec<Vec<String>>,
}

impl Table {
    /// Creates a table with the column headings in `header` and no rows.
    pub(crate) fn new(title: &str, description: &str, header: &[&str]) -> Self {
        let header = header.iter().map(|cell| (*cell).to_owned()).collect();
        Self { title: title.into(), description: description.into(), header, rows: Vec::new() }
    }

    pub(crate) fn add_row(&mut self, cells: impl IntoIterator<Item = String>) {
        self.rows.push(cells.into_iter().collect());
    }

    /// Formats the table as plain text, with the first column left-aligned and the rest right-aligned.
    pub(crate) fn to_plain_text(&self) -> String {
        let mut text = format!("{}\n", self.title);
        for row in std::iter::once(&self.header).chain(&self.rows) {
            for (column, cell) in row.iter().enumerate() {
                let width = self.column_width(column);
                let padding = " ".repeat(width - cell.chars().count());
                let _ = match column {
                    0 => write!(text, "  {cell}{padding}"),
                    _ => write!(text, "  {padding}{cell}"),
                };
            }
            text.push('\n');
        }
        text
    }

    /// Formats the table as a Markdown section.
    pub(crate) fn to_markdown(&self) -> String {
        let format_row = |cells: &[String]| format!("| {} |\n", cells.join(" | "));
        let separator_row: Vec<String> =
            (0..self.header.len()).map(|column| if column == 0 { "---" } else { "---:" }.into()).collect();
        let rows: String = self.rows.iter().map(|row| format_row(row)).collect();
        format!(
            "## {}\n\n{}\n\n{}{}{rows}\n",
            self.title,
            self.description,
            format_row(&self.header),
            format_row(&separator_row)
        )
    }

    fn column_width(&self, column: usize) -> usize {
        let cells = std::iter::once(&self.header).chain(&self.rows).filter_map(|row| row.get(column));
        cells.map(|cell| cell.chars().count()).max().unwrap_or(0)
    }
}

/// Formats a number with about three significant digits. Millions get the suffix "M".
pub(crate) fn format_number(value: f64) -> String {
    match value {
        _ if value >= 1e6 => format!("{:.1} M", value / 1e6),
        _ if value >= 100.0 => format!("{value:.0}"),
        _ if value == value.trunc() => format!("{value:.0}"),
        _ if value >= 10.0 => format!("{value:.1}"),
        _ => format!("{value:.2}"),
    }
}
