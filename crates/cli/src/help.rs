//! Wraps `--help` between words. Unlike clap's own wrapping, it keeps examples on one line so they can be copied.

use anstream::adapter::strip_str;
use console::Term;
use unicode_width::UnicodeWidthStr;

/// The width in a pipe, unless `COLUMNS` is set.
const DEFAULT_WIDTH: usize = 80;

/// Longer lines are hard to read, even on a wide terminal.
const MAX_WIDTH: usize = 110;

/// A description with fewer columns than this moves below its label.
const MIN_DESCRIPTION_WIDTH: usize = 30;

/// The indentation of a description below its label.
const HANGING_INDENT: usize = 10;

/// The width for help on this stream.
pub(crate) fn width(stream: &Term) -> usize {
    let terminal = stream.size_checked().map(|(_, columns)| usize::from(columns));
    let columns = terminal.or_else(|| std::env::var("COLUMNS").ok()?.parse().ok());
    columns.filter(|columns| *columns > 0).unwrap_or(DEFAULT_WIDTH).min(MAX_WIDTH)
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
    let (mut out, mut indent) = (label.to_owned(), display_width(label));
    if indent + MIN_DESCRIPTION_WIDTH > width && indent > HANGING_INDENT {
        (out, indent) = (format!("{}\n{:HANGING_INDENT$}", label.trim_end(), ""), HANGING_INDENT);
    }
    let mut column = indent;
    for (index, word) in text.split_whitespace().enumerate() {
        if index > 0 && column + 1 + display_width(word) > width {
            out += &format!("\n{:indent$}", "");
            column = indent;
        } else if index > 0 {
            out.push(' ');
            column += 1;
        }
        out += word;
        column += display_width(word);
    }
    out
}

/// Where the text starts after the indentation and the label: an option, a command or `- value:`.
fn description_start(line: &str) -> usize {
    let text = line.trim_start();
    let separator = if text.starts_with("- ") { ": " } else { "  " };
    line.len() - text.split_once(separator).map_or(text, |(_, rest)| rest.trim_start()).len()
}

fn display_width(styled: &str) -> usize {
    strip_str(styled).map(UnicodeWidthStr::width).sum()
}
