//! Lists of available choices, such as scenarios and systems, as tables and as JSON.

use crate::encoding::tagged::{TaggedLine, document as json, json_line};
use crate::text::format::{pad_to_width, printable};
use crate::text::styled::{Style, StyledText};
use serde::Serialize;
use unicode_width::UnicodeWidthStr;

/// An entry of a list.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Item {
    /// The name to use in files and arguments.
    pub name: String,
    /// The display name, if it differs from `name`.
    #[serde(skip)]
    pub shown: String,
    /// The path of its file.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub file: String,
    /// A short remark, such as a class, a section of the paper or a version.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub remark: String,
    /// A description.
    pub about: String,
    /// An example of how to write it in a scenario.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub example: String,
}

impl Item {
    fn display_name(&self) -> &str {
        if self.shown.is_empty() { &self.name } else { &self.shown }
    }
}

/// The value of `format` in this JSON.
const FORMAT: &str = "whitewater/list";

/// The version of this format.
const VERSION: u32 = 1;

/// The entries as text, one on each line. Examples follow on their own lines.
#[must_use]
pub fn table(items: &[Item]) -> StyledText {
    let max_width =
        |column: fn(&Item) -> &str| items.iter().map(|item| column(item).width()).max().unwrap_or(0);
    let (name_width, remark_width) = (max_width(Item::display_name), max_width(|item| &item.remark));
    let mut output = StyledText::new();
    for item in items {
        let Item { remark, about, example, .. } = item;
        output.add(Style::Strong, pad_to_width(item.display_name(), name_width));
        if remark_width > 0 {
            output.add(Style::Dim, format!("  {}", pad_to_width(remark, remark_width)));
        }
        output.plain(format!("  {}", printable(about))).end_line();
        for line in example.lines() {
            output.add(Style::Dim, format!("{:name_width$}  {line}", "")).end_line();
        }
    }
    output
}

/// The entries as one JSON document.
#[must_use]
pub fn document(topic: &str, items: &[Item]) -> String {
    let value = serde_json::json!({ "format": FORMAT, "version": VERSION, "topic": topic, "items": items });
    json(&value)
}

/// The entries as lines of JSON.
#[must_use]
pub fn json_lines(items: &[Item]) -> String {
    let line = |item| json_line(&TaggedLine { format: FORMAT, version: VERSION, line: "item", rest: item });
    items.iter().map(line).collect()
}
