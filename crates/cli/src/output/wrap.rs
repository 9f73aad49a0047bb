//! Fits pages to the width of a terminal: breaks long lines between words and indents the rest.
//!
//! In pipes and files each item stays on one line, because programs read them.

use console::Term;
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};
use whitewater_report::page::{Flow, Page, Style};

/// On a terminal with fewer columns than this, lines are not broken.
const NARROWEST: usize = 40;

/// The rest of a line is indented to its column only if there are at least this many columns of room.
const LEAST_ROOM: usize = 24;

/// A shortened text keeps at least this many columns.
const SHORTEST: usize = 20;

/// The width of standard output in columns, if it is a terminal.
pub(crate) fn width() -> Option<usize> {
    let (_, columns) = Term::stdout().size_checked()?;
    Some(usize::from(columns)).filter(|columns| *columns >= NARROWEST)
}

/// A placeholder for a space at which a line must not be broken. It cannot occur in a page, because pages have no
/// control characters.
const FIRM_SPACE: char = '\0';

/// The page with lines of at most `width` columns. Only text that must stay on one line can be longer.
pub(crate) fn fitted(page: &Page, width: usize) -> Page {
    let mut fitted = Page::new();
    let mut line = Line::default();
    for (style, flow, text) in page.pieces() {
        if flow == Flow::Soft {
            line.indent = Some(text.chars().count() - 1);
            line.pieces.push((style, Flow::Words, " ".to_owned()));
            continue;
        }
        for (place, part) in text.split('\n').enumerate() {
            if place > 0 {
                std::mem::take(&mut line).write(width, &mut fitted);
                fitted.end_line();
            }
            line.pieces.push((style, flow, part.to_owned()));
        }
    }
    line.write(width, &mut fitted);
    fitted
}

/// A line before it is broken.
#[derive(Default)]
struct Line {
    pieces: Vec<(Style, Flow, String)>,
    /// The indentation for the rest of the line, if the page sets one.
    indent: Option<usize>,
}

impl Line {
    fn write(mut self, width: usize, page: &mut Page) {
        self.shorten(width);
        if self.length() <= width {
            self.pieces.into_iter().for_each(|(style, _, text)| _ = page.add(style, text));
        } else {
            self.wrap(width, page);
        }
    }

    /// Its width in columns, without spaces at the end.
    fn length(&self) -> usize {
        let all: String = self.pieces.iter().map(|(.., text)| text.as_str()).collect();
        all.trim_end().width()
    }

    /// Shortens or removes less important text, from the end, until the line fits.
    fn shorten(&mut self, width: usize) {
        let spare = |place: &usize| self.pieces[*place].1 == Flow::Spare;
        let spare: Vec<usize> = (0..self.pieces.len()).rev().filter(spare).collect();
        for place in spare {
            let over = self.length().saturating_sub(width);
            if over == 0 {
                return;
            }
            let text = &mut self.pieces[place].2;
            let left = text.trim_end().width().saturating_sub(over + 1);
            *text = match left < SHORTEST {
                true => String::new(),
                false => truncated(text, left).trim_end().to_owned() + "…",
            };
        }
    }

    fn wrap(&self, width: usize, page: &mut Page) {
        let styled = |(style, flow, text): &(Style, Flow, String)| {
            let (style, is_whole) = (*style, *flow == Flow::Whole);
            let firm = |c| if c == ' ' && is_whole { FIRM_SPACE } else { c };
            text.chars().map(|c| (style, firm(c))).collect::<Vec<_>>()
        };
        let line: Vec<(Style, char)> = self.pieces.iter().flat_map(styled).collect();
        let (indent, breaks_at) = self.indent.map_or_else(|| column(&line, width), |indent| (indent, None));
        let is_space = |place: &usize| line[*place].1 == ' ';
        let (mut at, mut filled) = (0, 0);
        while let Some(word) = (at..line.len()).find(|place| !is_space(place)) {
            let end = (word..line.len()).find(is_space).unwrap_or(line.len());
            let fits_below =
                filled + span(&line[at..end]) > width && indent + span(&line[word..end]) <= width;
            if filled > 0 && (fits_below || breaks_at == Some(word)) {
                page.end_line().plain(" ".repeat(indent));
                filled = indent;
                at = word;
            }
            add(page, &line[at..end]);
            filled += span(&line[at..end]);
            at = end;
        }
    }
}

/// The width of these characters in columns. [`FIRM_SPACE`] takes one.
fn span(text: &[(Style, char)]) -> usize {
    text.iter().map(|(_, c)| c.width().unwrap_or(1)).sum()
}

/// The longest prefix that fits into `width` columns.
fn truncated(text: &str, width: usize) -> &str {
    let beyond = text.char_indices().find(|(at, c)| text[..at + c.len_utf8()].width() > width);
    beyond.map_or(text, |(at, _)| &text[..at])
}

/// The indentation for the rest of a line: the start of its longest column. If there is too little room, the column
/// moves to its own line, and its start is also returned.
fn column(line: &[(Style, char)], width: usize) -> (usize, Option<usize>) {
    let is_space = |place: usize| line[place].1 == ' ';
    let margin = (0..line.len()).find(|place| !is_space(*place)).unwrap_or(0);
    let after_label = |place: usize| {
        line[margin].0 == Style::Dim && line[place - 1].0 == Style::Dim && line[place].0 != Style::Dim
    };
    let begins = |place: &usize| {
        !is_space(*place)
            && (*place == margin || is_space(place - 1) && (is_space(place - 2) || after_label(*place)))
    };
    let mut columns: Vec<usize> = (margin..line.len()).filter(begins).collect();
    columns.push(line.len());
    let longest = columns
        .windows(2)
        .map(|ends| (span(&line[ends[0]..ends[1]]), ends[0]))
        .max_by_key(|(length, _)| *length);
    let (length, start) = longest.unwrap_or((0, margin));
    let indent = span(&line[..start]);
    let room = width.saturating_sub(indent);
    if start == margin {
        (margin + 2, None)
    } else if room * 2 >= width || room >= LEAST_ROOM && length <= 3 * room {
        (indent, None)
    } else {
        (margin + 4, Some(start))
    }
}

/// Adds characters. Neighbours with the same style become one piece.
fn add(page: &mut Page, text: &[(Style, char)]) {
    for run in text.chunk_by(|(one, _), (other, _)| one == other) {
        let text: String = run.iter().map(|(_, c)| c).collect();
        page.add(run[0].0, text.replace(FIRM_SPACE, " "));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(text: &str, width: usize) -> String {
        let mut page = Page::new();
        page.plain(text);
        fitted(&page, width).to_string()
    }

    #[test]
    fn a_line_that_fits_stays() {
        assert_eq!(told("  one   two\n\nthree", 40), "  one   two\n\nthree");
    }

    #[test]
    fn the_rest_continues_below_its_column() {
        let text = "  why   0.01s   n1 is elected leader of term 2 with the votes of n1 and n2   <- §5.2\n";
        let wrapped = "  why   0.01s   n1 is elected leader of\n                term 2 with the votes of\n                n1 and n2   <- §5.2\n";
        assert_eq!(told(text, 42), wrapped);
        assert_eq!(
            told("  a sentence without columns is indented a little", 40),
            "  a sentence without columns is indented\n    a little"
        );
    }

    #[test]
    fn a_long_column_without_room_gets_lines_of_its_own() {
        let text = format!("{:<30}  {}", "name", "many words ".repeat(8).trim_end());
        let wrapped = "name\n    many words many words many words\n    many words many words many words\n    many words many words";
        assert_eq!(told(&text, 40), wrapped);
    }

    #[test]
    fn a_command_stays_in_one_line_and_spare_columns_go_first() {
        let mut page = Page::new();
        page.plain("  replay ").flowing(Style::Strong, Flow::Whole, "x ".repeat(40)).end_line();
        assert_eq!(fitted(&page, 40).to_string(), page.to_string());
        let mut page = Page::new();
        page.plain("  ok   name")
            .flowing(Style::Plain, Flow::Spare, "    17 leaders")
            .flowing(Style::Plain, Flow::Spare, "    100 commits")
            .plain("  violated");
        assert_eq!(fitted(&page, 40).to_string(), "  ok   name    17 leaders  violated");
        let mut page = Page::new();
        page.plain("  ok   name").flowing(Style::Plain, Flow::Spare, format!("  {}", "about it ".repeat(9)));
        assert_eq!(fitted(&page, 40).to_string(), "  ok   name  about it about it about it…");
    }

    #[test]
    fn wide_characters_take_two_columns() {
        let word = "語".repeat(10);
        assert_eq!(told(&format!("日本  {word} {word}"), 40), format!("日本  {word}\n      {word}"));
        let mut page = Page::new();
        page.flowing(Style::Plain, Flow::Spare, word.repeat(3));
        assert_eq!(fitted(&page, 40).to_string(), "語".repeat(19) + "…");
    }

    #[test]
    fn a_list_is_filled_anew() {
        let mut page = Page::new();
        page.add(Style::Dim, "  seen ")
            .plain("one 1, two 2,")
            .flowing(Style::Plain, Flow::Soft, "\n       ")
            .plain("three 3, four 4, five 5");
        assert_eq!(fitted(&page, 40).to_string(), "  seen one 1, two 2, three 3, four 4,\n       five 5");
    }
}
