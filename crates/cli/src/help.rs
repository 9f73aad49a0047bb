//! Wraps `--help` between words. Unlike clap's own wrapping, it keeps examples on one line so they can be copied.

use console::Term;
use textwrap::WordSplitter;
use textwrap::core::display_width;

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
    let indent = display_width(label);
    if indent + MIN_DESCRIPTION_WIDTH > width && indent > HANGING_INDENT {
        return format!("{}\n{}", label.trim_end(), wrap_after(&" ".repeat(HANGING_INDENT), text, width));
    }
    wrap_after(label, text, width)
}

/// Wraps text between words. The first line starts with `prefix`, and the others are indented by as much.
pub(crate) fn wrap_after(prefix: &str, text: &str, width: usize) -> String {
    let indent = " ".repeat(display_width(prefix));
    let options = textwrap::Options::new(width).break_words(false).word_splitter(WordSplitter::NoHyphenation);
    textwrap::fill(text, options.initial_indent(prefix).subsequent_indent(&indent))
}

/// Returns the byte offset of the description in a help line, after the indentation and the label
/// (an option, a subcommand or `- value:`).
fn description_start(line: &str) -> usize {
    let text = line.trim_start();
    let separator = if text.starts_with("- ") { ": " } else { "  " };
    line.len() - text.split_once(separator).map_or(text, |(_, rest)| rest.trim_start()).len()
}
