//! Wraps `--help` between words. Unlike clap's own wrapping, it keeps examples on one line so they can be copied.

use anstream::adapter::strip_str;
use console::Term;
use unicode_width::UnicodeWidthStr;

/// The width of help text when the output is not a terminal and `COLUMNS` is not set.
const DEFAULT_HELP_WIDTH: usize = 80;

/// The max width of help text. Longer lines are hard to read, even on a wide terminal.
const MAX_HELP_WIDTH: usize = 110;

/// If fewer columns than this remain for an option's description, the description starts on the
/// next line.
const MIN_DESCRIPTION_WIDTH: usize = 30;

/// The indentation of an option's description when it starts on the line below the option.
const HANGING_INDENT: usize = 10;

/// Returns the number of columns at which to wrap help text on this stream.
pub(crate) fn width(stream: &Term) -> usize {
    let terminal_width = stream.size_checked().map(|(_, columns)| usize::from(columns));
    let columns = terminal_width.or_else(|| std::env::var("COLUMNS").ok()?.parse().ok());
    columns.filter(|columns| *columns > 0).unwrap_or(DEFAULT_HELP_WIDTH).min(MAX_HELP_WIDTH)
}

/// Wraps help text, which may contain ANSI styles.
pub(crate) fn wrap(help: &str, width: usize) -> String {
    help.lines().map(|line| wrap_line(line.trim_end(), width) + "\n").collect()
}

fn wrap_line(line: &str, width: usize) -> String {
    if display_width(line) <= width || line.starts_with("  whitewater ") || line.starts_with("  {") {
        return line.to_owned();
    }
    let (label, text) = line.split_at(description_start(line));
    let (mut wrapped_line, mut indent) = (label.to_owned(), display_width(label));
    if indent + MIN_DESCRIPTION_WIDTH > width && indent > HANGING_INDENT {
        (wrapped_line, indent) = (format!("{}\n{:HANGING_INDENT$}", label.trim_end(), ""), HANGING_INDENT);
    }
    let mut column = indent;
    for (word_index, word) in text.split_whitespace().enumerate() {
        if word_index > 0 && column + 1 + display_width(word) > width {
            wrapped_line += &format!("\n{:indent$}", "");
            column = indent;
        } else if word_index > 0 {
            wrapped_line.push(' ');
            column += 1;
        }
        wrapped_line += word;
        column += display_width(word);
    }
    wrapped_line
}

/// Returns the byte offset of the description in a help line, after the indentation and the label
/// (an option, a subcommand or `- value:`).
fn description_start(line: &str) -> usize {
    let text = line.trim_start();
    let separator = if text.starts_with("- ") { ": " } else { "  " };
    line.len() - text.split_once(separator).map_or(text, |(_, rest)| rest.trim_start()).len()
}

fn display_width(styled_text: &str) -> usize {
    strip_str(styled_text).map(UnicodeWidthStr::width).sum()
}
