//! Text with styles. The command decides about colours and line lengths when it prints the text.

use crate::text::format::tame;
use std::fmt;
use unicode_width::UnicodeWidthStr;

/// The largest width of a line in a list, in characters.
const WIDTH: usize = 108;

/// The meaning of a piece of text, from which its look follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    /// Normal text.
    Plain,
    /// Something went well.
    Good,
    /// Something went wrong.
    Bad,
    /// Something that needs attention.
    Notice,
    /// Less important than the rest of the text.
    Dim,
    /// More important than the rest of the text.
    Strong,
}

/// What to do with a piece of text if its line is too long for the terminal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flow {
    /// Break it between words.
    Words,
    /// Keep it on one line, so that it can be copied.
    Whole,
    /// Shorten it or leave it out.
    Spare,
    /// A line break with indentation, which becomes a space if there is room.
    Soft,
}

/// Text in several styles.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Page {
    spans: Vec<(Style, Flow, String)>,
}

impl Page {
    /// An empty page.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds text in a style. Control characters in the text are replaced, so that a file name cannot control the
    /// terminal.
    pub fn add(&mut self, style: Style, text: impl Into<String>) -> &mut Self {
        self.flowing(style, Flow::Words, text)
    }

    /// Like [`Page::add`], with a rule for lines that are too long.
    pub fn flowing(&mut self, style: Style, flow: Flow, text: impl Into<String>) -> &mut Self {
        self.spans.push((style, flow, tame(text)));
        self
    }

    /// Adds normal text.
    pub fn plain(&mut self, text: impl Into<String>) -> &mut Self {
        self.add(Style::Plain, text)
    }

    /// Ends a line.
    pub fn end_line(&mut self) -> &mut Self {
        self.plain("\n")
    }

    /// Adds another page.
    pub fn append(&mut self, other: Self) -> &mut Self {
        self.spans.extend(other.spans);
        self
    }

    /// The pieces of text with their styles, in order.
    pub fn spans(&self) -> impl Iterator<Item = (Style, &str)> {
        self.pieces().map(|(style, _, text)| (style, text))
    }

    /// The pieces of text with their styles and their rules for long lines, in order.
    pub fn pieces(&self) -> impl Iterator<Item = (Style, Flow, &str)> {
        self.spans.iter().map(|(style, flow, text)| (*style, *flow, text.as_str()))
    }

    /// Returns true if there is no text.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.spans().all(|(_, text)| text.is_empty())
    }
}

impl fmt::Display for Page {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.spans().try_for_each(|(_, text)| f.write_str(text))
    }
}

/// Items after a label, separated by commas, on as many lines as needed.
pub(crate) fn listed(label: &str, items: impl IntoIterator<Item = String>) -> Page {
    let mut page = Page::new();
    let mut room = 0;
    let mut first = true;
    for item in items {
        if first {
            page.add(Style::Dim, label);
            room = WIDTH.saturating_sub(label.width());
        } else {
            page.plain(",");
            if item.width() + 2 > room {
                let indent = " ".repeat(label.width());
                page.flowing(Style::Plain, Flow::Soft, format!("\n{indent}"));
                room = WIDTH.saturating_sub(label.width());
            } else {
                page.plain(" ");
                room -= 2;
            }
        }
        room = room.saturating_sub(item.width());
        // An item that is a list itself may be broken like any text.
        let flow = if item.contains(", ") { Flow::Words } else { Flow::Whole };
        page.flowing(Style::Plain, flow, item);
        first = false;
    }
    if !first {
        page.end_line();
    }
    page
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lists_go_on_below_their_first_item() {
        assert_eq!(listed("seen  ", Vec::new()).to_string(), "");
        assert_eq!(listed("seen  ", ["a 1".to_owned(), "b 2".to_owned()]).to_string(), "seen  a 1, b 2\n");
        let text = listed("seen  ", (0..40).map(|n| format!("marker {n}"))).to_string();
        assert!(
            text.lines().count() > 1 && text.lines().skip(1).all(|line| line.starts_with("      marker"))
        );
        assert!(text.lines().all(|line| line.len() <= WIDTH + 1));
        assert_eq!(text.matches("marker").count(), 40);
    }
}
