//! Aligns the cells of a plain-text table.

use crate::text::format::pad_to_width;
use unicode_width::UnicodeWidthStr;

/// The width of each column. A row may be short.
pub(crate) fn column_widths(rows: &[Vec<String>]) -> Vec<usize> {
    let width = |column: usize| rows.iter().filter_map(|row| row.get(column)).map(|cell| cell.width()).max();
    (0..).map_while(width).collect()
}

/// Formats each row with `gap` spaces between columns: the first cell on the left, and the others on the right.
pub(crate) fn aligned_rows(rows: &[Vec<String>], gap: usize) -> Vec<String> {
    let widths = column_widths(rows);
    let format_row = |row: &Vec<String>| {
        let cells = row.iter().zip(&widths).enumerate().map(|(column, (cell, &width))| match column {
            0 => pad_to_width(cell, width),
            _ => " ".repeat(gap + width - cell.width()) + cell,
        });
        String::from_iter(cells).trim_end().to_owned()
    };
    rows.iter().map(format_row).collect()
}
