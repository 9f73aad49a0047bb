//! Fits styled text to the terminal width: wraps long lines between words and indents the continuation.
//!
//! In pipes and files each item stays on one line, because programs read them.

use console::Term;
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};
use whitewater_report::styled::{Style, StyledText, Wrap};

/// On a terminal with fewer columns than this, lines are not broken.
const MIN_TERMINAL_WIDTH: usize = 40;

/// Continuation lines are aligned with their column only if at least this much width remains.
const MIN_WRAP_WIDTH: usize = 24;

/// A shortened text keeps at least this many columns.
const MIN_TRUNCATED_WIDTH: usize = 20;

/// The width of standard output in columns, if it is a terminal.
pub(crate) fn width() -> Option<usize> {
    let (_, columns) = Term::stdout().size_checked()?;
    Some(usize::from(columns)).filter(|columns| *columns >= MIN_TERMINAL_WIDTH)
}

/// A placeholder for a non-breaking space. It cannot occur in styled text, which has no control characters.
const NO_BREAK_SPACE: char = '\0';

/// Wraps text to at most `width` columns. Only text that must stay on one line can be longer.
pub(crate) fn fit_to_width(input: &StyledText, width: usize) -> StyledText {
    let mut output = StyledText::new();
    let mut line = Line::default();
    for (style, flow, text) in input.spans_with_wrap() {
        if flow == Wrap::Soft {
            line.indent = Some(text.chars().count() - 1);
            line.spans.push((style, Wrap::Words, " ".to_owned()));
            continue;
        }
        for (index, part) in text.split('\n').enumerate() {
            if index > 0 {
                std::mem::take(&mut line).write(width, &mut output);
                output.end_line();
            }
            line.spans.push((style, flow, part.to_owned()));
        }
    }
    line.write(width, &mut output);
    output
}

/// A line before it is broken.
#[derive(Default)]
struct Line {
    spans: Vec<(Style, Wrap, String)>,
    /// The indentation of continuation lines, if the text sets one.
    indent: Option<usize>,
}

impl Line {
    fn write(mut self, width: usize, output: &mut StyledText) {
        self.shorten(width);
        if self.length() <= width {
            self.spans.into_iter().for_each(|(style, _, text)| _ = output.add(style, text));
        } else {
            self.wrap(width, output);
        }
    }

    /// Its width in columns, without spaces at the end.
    fn length(&self) -> usize {
        let joined: String = self.spans.iter().map(|(.., text)| text.as_str()).collect();
        joined.trim_end().width()
    }

    /// Shortens or removes less important text, from the end, until the line fits.
    fn shorten(&mut self, width: usize) {
        let is_optional = |index: &usize| self.spans[*index].1 == Wrap::Spare;
        let optional: Vec<usize> = (0..self.spans.len()).rev().filter(is_optional).collect();
        for index in optional {
            let excess = self.length().saturating_sub(width);
            if excess == 0 {
                return;
            }
            let text = &mut self.spans[index].2;
            let available = text.trim_end().width().saturating_sub(excess + 1);
            *text = match available < MIN_TRUNCATED_WIDTH {
                true => String::new(),
                false => truncated(text, available).trim_end().to_owned() + "…",
            };
        }
    }

    fn wrap(&self, width: usize, output: &mut StyledText) {
        let styled = |(style, flow, text): &(Style, Wrap, String)| {
            let (style, is_unbreakable) = (*style, *flow == Wrap::Whole);
            let protect_space = |c| if c == ' ' && is_unbreakable { NO_BREAK_SPACE } else { c };
            text.chars().map(|c| (style, protect_space(c))).collect::<Vec<_>>()
        };
        let line: Vec<(Style, char)> = self.spans.iter().flat_map(styled).collect();
        let (indent, breaks_at) =
            self.indent.map_or_else(|| hanging_indent(&line, width), |indent| (indent, None));
        let is_space = |index: &usize| line[*index].1 == ' ';
        let (mut position, mut column) = (0, 0);
        while let Some(word_start) = (position..line.len()).find(|index| !is_space(index)) {
            let end = (word_start..line.len()).find(is_space).unwrap_or(line.len());
            let fits_below = column + display_width(&line[position..end]) > width
                && indent + display_width(&line[word_start..end]) <= width;
            if column > 0 && (fits_below || breaks_at == Some(word_start)) {
                output.end_line().plain(" ".repeat(indent));
                column = indent;
                position = word_start;
            }
            append_spans(output, &line[position..end]);
            column += display_width(&line[position..end]);
            position = end;
        }
    }
}

/// The width of these characters in columns. [`NO_BREAK_SPACE`] takes one.
fn display_width(text: &[(Style, char)]) -> usize {
    text.iter().map(|(_, c)| c.width().unwrap_or(1)).sum()
}

/// The longest prefix that fits into `width` columns.
fn truncated(text: &str, width: usize) -> &str {
    let overflow = text.char_indices().find(|(position, c)| text[..position + c.len_utf8()].width() > width);
    overflow.map_or(text, |(position, _)| &text[..position])
}

/// The indentation of continuation lines: the start of the line's longest column. If too little width
/// remains, that column moves to its own line, and its start is also returned.
fn hanging_indent(line: &[(Style, char)], width: usize) -> (usize, Option<usize>) {
    let is_space = |index: usize| line[index].1 == ' ';
    let margin = (0..line.len()).find(|index| !is_space(*index)).unwrap_or(0);
    let after_label = |index: usize| {
        line[margin].0 == Style::Dim && line[index - 1].0 == Style::Dim && line[index].0 != Style::Dim
    };
    let starts_column = |index: &usize| {
        !is_space(*index)
            && (*index == margin || is_space(index - 1) && (is_space(index - 2) || after_label(*index)))
    };
    let mut columns: Vec<usize> = (margin..line.len()).filter(starts_column).collect();
    columns.push(line.len());
    let longest = columns
        .windows(2)
        .map(|bounds| (display_width(&line[bounds[0]..bounds[1]]), bounds[0]))
        .max_by_key(|(length, _)| *length);
    let (length, start) = longest.unwrap_or((0, margin));
    let indent = display_width(&line[..start]);
    let room = width.saturating_sub(indent);
    if start == margin {
        (margin + 2, None)
    } else if room * 2 >= width || room >= MIN_WRAP_WIDTH && length <= 3 * room {
        (indent, None)
    } else {
        (margin + 4, Some(start))
    }
}

/// Appends characters, merging adjacent ones with the same style into one span.
fn append_spans(output: &mut StyledText, text: &[(Style, char)]) {
    for run in text.chunk_by(|(a, _), (b, _)| a == b) {
        let text: String = run.iter().map(|(_, c)| c).collect();
        output.add(run[0].0, text.replace(NO_BREAK_SPACE, " "));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wrap_plain(text: &str, width: usize) -> String {
        let mut input = StyledText::new();
        input.plain(text);
        fit_to_width(&input, width).to_string()
    }

    #[test]
    fn line_that_fits_is_unchanged() {
        assert_eq!(wrap_plain("  one   two\n\nthree", 40), "  one   two\n\nthree");
    }

    #[test]
    fn continuation_lines_align_with_their_column() {
        let text = "  why   0.01s   n1 is elected leader of term 2 with the votes of n1 and n2   <- §5.2\n";
        let wrapped = "  why   0.01s   n1 is elected leader of\n                term 2 with the votes of\n                n1 and n2   <- §5.2\n";
        assert_eq!(wrap_plain(text, 42), wrapped);
        assert_eq!(
            wrap_plain("  a sentence without columns is indented a little", 40),
            "  a sentence without columns is indented\n    a little"
        );
    }

    #[test]
    fn long_column_without_room_moves_to_its_own_lines() {
        let text = format!("{:<30}  {}", "name", "many words ".repeat(8).trim_end());
        let wrapped = "name\n    many words many words many words\n    many words many words many words\n    many words many words";
        assert_eq!(wrap_plain(&text, 40), wrapped);
    }

    #[test]
    fn commands_are_not_wrapped_and_optional_text_is_cut_first() {
        let mut input = StyledText::new();
        input.plain("  replay ").add_with_wrap(Style::Strong, Wrap::Whole, "x ".repeat(40)).end_line();
        assert_eq!(fit_to_width(&input, 40).to_string(), input.to_string());
        let mut input = StyledText::new();
        input
            .plain("  ok   name")
            .add_with_wrap(Style::Plain, Wrap::Spare, "    17 leaders")
            .add_with_wrap(Style::Plain, Wrap::Spare, "    100 commits")
            .plain("  violated");
        assert_eq!(fit_to_width(&input, 40).to_string(), "  ok   name    17 leaders  violated");
        let mut input = StyledText::new();
        input.plain("  ok   name").add_with_wrap(
            Style::Plain,
            Wrap::Spare,
            format!("  {}", "about it ".repeat(9)),
        );
        assert_eq!(fit_to_width(&input, 40).to_string(), "  ok   name  about it about it about it…");
    }

    #[test]
    fn wide_characters_take_two_columns() {
        let word = "語".repeat(10);
        assert_eq!(wrap_plain(&format!("日本  {word} {word}"), 40), format!("日本  {word}\n      {word}"));
        let mut input = StyledText::new();
        input.add_with_wrap(Style::Plain, Wrap::Spare, word.repeat(3));
        assert_eq!(fit_to_width(&input, 40).to_string(), "語".repeat(19) + "…");
    }

    #[test]
    fn soft_line_breaks_are_reflowed() {
        let mut input = StyledText::new();
        input
            .add(Style::Dim, "  seen ")
            .plain("one 1, two 2,")
            .add_with_wrap(Style::Plain, Wrap::Soft, "\n       ")
            .plain("three 3, four 4, five 5");
        assert_eq!(
            fit_to_width(&input, 40).to_string(),
            "  seen one 1, two 2, three 3, four 4,\n       five 5"
        );
    }
}
