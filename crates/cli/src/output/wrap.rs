//! Fits styled text to the terminal width: wraps long lines between words and indents the
//! continuation.
//!
//! Output to pipes and files is never wrapped, because other programs may parse it line by line.

use console::Term;
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};
use whitewater_report::styled::{Style, StyledText, Wrap};

/// On a terminal with fewer columns than this, lines are not broken.
const MIN_TERMINAL_WIDTH: usize = 40;

/// Continuation lines are aligned with the start of the wrapped text only if that leaves them at
/// least this many columns.
const MIN_WRAP_WIDTH: usize = 24;

/// Optional text that would be truncated to fewer columns than this is dropped entirely.
const MIN_TRUNCATED_WIDTH: usize = 20;

/// The width of standard output in columns, if it is a terminal.
pub(crate) fn terminal_width() -> Option<usize> {
    let (_, columns) = Term::stdout().size_checked()?;
    Some(usize::from(columns)).filter(|columns| *columns >= MIN_TERMINAL_WIDTH)
}

/// A placeholder for a non-breaking space. It cannot occur in styled text, which has no control characters.
const NO_BREAK_SPACE: char = '\0';

/// Wraps text to at most `width` columns. Only text that must stay on one line can be longer.
pub(crate) fn fit_to_width(input: &StyledText, width: usize) -> StyledText {
    let mut output = StyledText::new();
    let mut line = UnwrappedLine::default();
    for (style, wrap_mode, text) in input.spans_with_wrap() {
        if wrap_mode == Wrap::Soft {
            line.indent = Some(text.chars().count() - 1);
            line.spans.push((style, Wrap::Words, " ".to_owned()));
            continue;
        }
        for (index, part) in text.split('\n').enumerate() {
            if index > 0 {
                std::mem::take(&mut line).write(width, &mut output);
                output.end_line();
            }
            line.spans.push((style, wrap_mode, part.to_owned()));
        }
    }
    line.write(width, &mut output);
    output
}

/// One line of styled text, before wrapping.
#[derive(Default)]
struct UnwrappedLine {
    spans: Vec<(Style, Wrap, String)>,
    /// The indentation of continuation lines, if the text sets one.
    indent: Option<usize>,
}

impl UnwrappedLine {
    fn write(mut self, width: usize, output: &mut StyledText) {
        self.truncate_optional_text(width);
        if self.display_length() <= width {
            self.spans.into_iter().for_each(|(style, _, text)| _ = output.add(style, text));
        } else {
            self.wrap(width, output);
        }
    }

    /// Returns the line's width in columns, ignoring trailing spaces.
    fn display_length(&self) -> usize {
        let plain_text: String = self.spans.iter().map(|(.., text)| text.as_str()).collect();
        plain_text.trim_end().width()
    }

    /// Shortens or removes less important text, from the end, until the line fits.
    fn truncate_optional_text(&mut self, width: usize) {
        let is_optional = |index: &usize| self.spans[*index].1 == Wrap::Spare;
        let optional_spans: Vec<usize> = (0..self.spans.len()).rev().filter(is_optional).collect();
        for index in optional_spans {
            let excess_width = self.display_length().saturating_sub(width);
            if excess_width == 0 {
                return;
            }
            let text = &mut self.spans[index].2;
            let available_width = text.trim_end().width().saturating_sub(excess_width + 1);
            *text = match available_width < MIN_TRUNCATED_WIDTH {
                true => String::new(),
                false => truncate_to_width(text, available_width).trim_end().to_owned() + "…",
            };
        }
    }

    fn wrap(&self, width: usize, output: &mut StyledText) {
        let to_styled_chars = |(style, wrap_mode, text): &(Style, Wrap, String)| {
            let (style, is_unbreakable) = (*style, *wrap_mode == Wrap::Whole);
            let mark_unbreakable = |c| if c == ' ' && is_unbreakable { NO_BREAK_SPACE } else { c };
            text.chars().map(|c| (style, mark_unbreakable(c))).collect::<Vec<_>>()
        };
        let line: Vec<(Style, char)> = self.spans.iter().flat_map(to_styled_chars).collect();
        let (indent, forced_break_index) =
            self.indent.map_or_else(|| hanging_indent(&line, width), |indent| (indent, None));
        let is_space = |index: &usize| line[*index].1 == ' ';
        let (mut position, mut column) = (0, 0);
        while let Some(word_start) = (position..line.len()).find(|index| !is_space(index)) {
            let end = (word_start..line.len()).find(is_space).unwrap_or(line.len());
            let should_wrap = column + display_width(&line[position..end]) > width
                && indent + display_width(&line[word_start..end]) <= width;
            if column > 0 && (should_wrap || forced_break_index == Some(word_start)) {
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
fn truncate_to_width(text: &str, width: usize) -> &str {
    let first_overflow =
        text.char_indices().find(|(position, c)| text[..position + c.len_utf8()].width() > width);
    first_overflow.map_or(text, |(position, _)| &text[..position])
}

/// Returns the indentation of continuation lines, which align with the line's longest table
/// column. If too little width remains for that column, it moves to a new line, and its start
/// position is also returned.
fn hanging_indent(line: &[(Style, char)], width: usize) -> (usize, Option<usize>) {
    let is_space = |index: usize| line[index].1 == ' ';
    let left_margin = (0..line.len()).find(|index| !is_space(*index)).unwrap_or(0);
    let follows_label = |index: usize| {
        line[left_margin].0 == Style::Dim && line[index - 1].0 == Style::Dim && line[index].0 != Style::Dim
    };
    let starts_column = |index: &usize| {
        !is_space(*index)
            && (*index == left_margin
                || is_space(index - 1) && (is_space(index - 2) || follows_label(*index)))
    };
    let mut column_starts: Vec<usize> = (left_margin..line.len()).filter(starts_column).collect();
    column_starts.push(line.len());
    let longest_column = column_starts
        .windows(2)
        .map(|bounds| (display_width(&line[bounds[0]..bounds[1]]), bounds[0]))
        .max_by_key(|(length, _)| *length);
    let (length, start) = longest_column.unwrap_or((0, left_margin));
    let indent = display_width(&line[..start]);
    let remaining_width = width.saturating_sub(indent);
    if start == left_margin {
        (left_margin + 2, None)
    } else if remaining_width * 2 >= width
        || remaining_width >= MIN_WRAP_WIDTH && length <= 3 * remaining_width
    {
        (indent, None)
    } else {
        (left_margin + 4, Some(start))
    }
}

/// Appends characters, merging adjacent ones with the same style into one span.
fn append_spans(output: &mut StyledText, text: &[(Style, char)]) {
    for same_style_chars in text.chunk_by(|(a, _), (b, _)| a == b) {
        let text: String = same_style_chars.iter().map(|(_, c)| c).collect();
        output.add(same_style_chars[0].0, text.replace(NO_BREAK_SPACE, " "));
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
    fn line_within_the_terminal_width_is_not_wrapped() {
        assert_eq!(wrap_plain("  one   two\n\nthree", 40), "  one   two\n\nthree");
    }

    #[test]
    fn wrapped_lines_are_aligned_with_the_start_of_their_text_column() {
        let text = "  why   0.01s   n1 is elected leader of term 2 with the votes of n1 and n2   <- §5.2\n";
        let expected = "  why   0.01s   n1 is elected leader of\n                term 2 with the votes of\n                n1 and n2   <- §5.2\n";
        assert_eq!(wrap_plain(text, 42), expected);
        assert_eq!(
            wrap_plain("  a sentence without columns is indented a little", 40),
            "  a sentence without columns is indented\n    a little"
        );
    }

    #[test]
    fn text_column_too_far_right_is_wrapped_onto_its_own_lines() {
        let text = format!("{:<30}  {}", "name", "many words ".repeat(8).trim_end());
        let expected = "name\n    many words many words many words\n    many words many words many words\n    many words many words";
        assert_eq!(wrap_plain(&text, 40), expected);
    }

    #[test]
    fn long_line_drops_optional_text_and_never_splits_a_shell_command() {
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
    fn wrapping_counts_cjk_characters_as_two_terminal_columns() {
        let word = "語".repeat(10);
        assert_eq!(wrap_plain(&format!("日本  {word} {word}"), 40), format!("日本  {word}\n      {word}"));
        let mut input = StyledText::new();
        input.add_with_wrap(Style::Plain, Wrap::Spare, word.repeat(3));
        assert_eq!(fit_to_width(&input, 40).to_string(), "語".repeat(19) + "…");
    }

    #[test]
    fn text_with_soft_line_breaks_is_reflowed_to_the_terminal_width() {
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
