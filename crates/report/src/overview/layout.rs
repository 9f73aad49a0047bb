//! Wraps the overview to a fixed width, so that it is the same in a terminal and in a file.

use crate::text::styled::{Style, StyledText};
use unicode_width::UnicodeWidthStr;

const WIDTH: usize = 80;
pub(super) const LABEL_WIDTH: usize = 8;

/// Formats a label and as many phrases on each line as fit. Only a phrase that is longer than a line is broken.
pub(super) fn paragraph(
    label: &str,
    separator: &str,
    phrases: impl IntoIterator<Item = (Style, String)>,
) -> StyledText {
    let (mut output, mut column) = (StyledText::new(), 0);
    for (style, phrase) in phrases {
        let is_long = LABEL_WIDTH + phrase.width() > WIDTH;
        for (position, part) in phrase.split(|character| is_long && character == ' ').enumerate() {
            let gap = if position == 0 { separator } else { " " };
            if column == 0 {
                output.plain(format!("{label:LABEL_WIDTH$}"));
                column = LABEL_WIDTH;
            } else if column + gap.len() + part.width() > WIDTH || is_long && position == 0 {
                let indent = LABEL_WIDTH + if position == 0 { 0 } else { 2 };
                output.end_line().plain(" ".repeat(indent));
                column = indent;
            } else {
                output.plain(gap);
                column += gap.len();
            }
            output.add(style, part);
            column += part.width();
        }
        // The next phrase would read as part of a broken one.
        if is_long {
            column = WIDTH;
        }
    }
    if column > 0 {
        output.end_line();
    }
    output
}

/// Returns true if the text fits on one line after a label.
pub(super) fn fits_line(text: &str) -> bool {
    LABEL_WIDTH + text.width() <= WIDTH
}

/// The number of rows that the text takes in a terminal.
pub(super) fn height(text: &StyledText) -> usize {
    // Wrapping between words, with an indent, wastes part of each row.
    let rows = |line: &str| if line.width() <= WIDTH { 1 } else { line.width().div_ceil(WIDTH - 12) };
    text.to_string().lines().map(rows).sum()
}
