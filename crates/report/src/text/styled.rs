//! Text with semantic styles. The command-line tool chooses the colours and wraps the lines when it
//! prints the text.

use crate::text::format::sanitize;
use std::fmt;
use unicode_width::UnicodeWidthStr;

/// The maximum line width of a list, in characters.
const MAX_LIST_WIDTH: usize = 108;

/// The semantic style of a text span, which determines its colour and weight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    /// Normal text.
    Plain,
    /// Text that reports a success.
    Good,
    /// Text that reports a failure or an error.
    Bad,
    /// A warning or a note.
    Notice,
    /// Less important than the rest of the text.
    Dim,
    /// More important than the rest of the text.
    Strong,
}

/// How a text span is wrapped if its line is too long for the terminal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wrap {
    /// The span may be broken between words.
    Words,
    /// The span is never broken, so that the user can copy it as one line.
    Whole,
    /// The span is nonessential, so the printer truncates or omits it if the line is too long.
    Spare,
    /// The span is a soft line break with indentation. It is printed as a space if the line has room.
    Soft,
}

/// Text made of styled spans.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StyledText {
    spans: Vec<(Style, Wrap, String)>,
}

impl StyledText {
    /// Creates an empty text.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Appends text in the given style. Control characters are replaced, so that untrusted text such as
    /// a file name cannot inject terminal escape sequences.
    pub fn add(&mut self, style: Style, text: impl Into<String>) -> &mut Self {
        self.add_with_wrap(style, Wrap::Words, text)
    }

    /// Like [`StyledText::add`], with an explicit wrapping mode.
    pub fn add_with_wrap(&mut self, style: Style, wrap: Wrap, text: impl Into<String>) -> &mut Self {
        self.spans.push((style, wrap, sanitize(text)));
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

    /// Appends another styled text.
    pub fn append(&mut self, other: Self) -> &mut Self {
        self.spans.extend(other.spans);
        self
    }

    /// Returns the spans with their styles, in order.
    pub fn spans(&self) -> impl Iterator<Item = (Style, &str)> {
        self.spans_with_wrap().map(|(style, _, text)| (style, text))
    }

    /// Returns the spans with their styles and wrapping modes, in order.
    pub fn spans_with_wrap(&self) -> impl Iterator<Item = (Style, Wrap, &str)> {
        self.spans.iter().map(|(style, wrap, text)| (*style, *wrap, text.as_str()))
    }

    /// Returns true if there is no text.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.spans().all(|(_, text)| text.is_empty())
    }
}

impl fmt::Display for StyledText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.spans().try_for_each(|(_, text)| f.write_str(text))
    }
}

/// Formats `label` followed by the comma-separated items, wrapped with a hanging indent. Empty if
/// there are no items.
pub(crate) fn labeled_list(label: &str, items: impl IntoIterator<Item = String>) -> StyledText {
    let mut text = StyledText::new();
    let mut remaining_width = 0;
    let mut is_first_item = true;
    for item in items {
        if is_first_item {
            text.add(Style::Dim, label);
            remaining_width = MAX_LIST_WIDTH.saturating_sub(label.width());
        } else {
            text.plain(",");
            if item.width() + 2 > remaining_width {
                let indent = " ".repeat(label.width());
                text.add_with_wrap(Style::Plain, Wrap::Soft, format!("\n{indent}"));
                remaining_width = MAX_LIST_WIDTH.saturating_sub(label.width());
            } else {
                text.plain(" ");
                remaining_width -= 2;
            }
        }
        remaining_width = remaining_width.saturating_sub(item.width());
        // An item that is itself a list may wrap between words.
        let wrap = if item.contains(", ") { Wrap::Words } else { Wrap::Whole };
        text.add_with_wrap(Style::Plain, wrap, item);
        is_first_item = false;
    }
    if !is_first_item {
        text.end_line();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_list_wraps_with_hanging_indent() {
        assert_eq!(labeled_list("seen  ", Vec::new()).to_string(), "");
        assert_eq!(
            labeled_list("seen  ", ["a 1".to_owned(), "b 2".to_owned()]).to_string(),
            "seen  a 1, b 2\n"
        );
        let text = labeled_list("seen  ", (0..40).map(|n| format!("marker {n}"))).to_string();
        assert!(
            text.lines().count() > 1 && text.lines().skip(1).all(|line| line.starts_with("      marker"))
        );
        assert!(text.lines().all(|line| line.len() <= MAX_LIST_WIDTH + 1));
        assert_eq!(text.matches("marker").count(), 40);
    }
}
