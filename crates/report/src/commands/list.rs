//! Lists of available choices, such as scenarios and systems, as tables and as JSON.

use crate::encoding::tagged::{TaggedLine, json_document as json, json_line};
use crate::text::format::{pad_to_width, printable};
use crate::text::styled::{Style, StyledText};
use serde::Serialize;
use unicode_width::UnicodeWidthStr;

/// One item that `whitewater list` prints, such as a scenario, a system or a property.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Item {
    /// The identifier by which scenario files and command-line arguments refer to the item.
    pub name: String,
    /// The display name. Empty if the display name equals `name`.
    #[serde(skip)]
    pub shown: String,
    /// The path of the file that defines the item. Empty if there is no such file.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub file: String,
    /// A short label shown beside the name, such as the kind of a property, a section of the Raft paper
    /// or a version.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub remark: String,
    /// The description of the item.
    pub about: String,
    /// An example of the item's syntax in a scenario file.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub example: String,
}

impl Item {
    fn display_name(&self) -> &str {
        if self.shown.is_empty() { &self.name } else { &self.shown }
    }
}

/// The value of the `format` field in the JSON output of `whitewater list`.
const FORMAT_NAME: &str = "whitewater/list";

/// The value of the `version` field in the JSON output of `whitewater list`.
const FORMAT_VERSION: u32 = 1;

/// Formats the items as a table with one row per item. An item's example follows below its row.
#[must_use]
pub fn table(items: &[Item]) -> StyledText {
    let column_width = |column_text: fn(&Item) -> &str| {
        items.iter().map(|item| column_text(item).width()).max().unwrap_or(0)
    };
    let (name_width, remark_width) = (column_width(Item::display_name), column_width(|item| &item.remark));
    let mut output = StyledText::new();
    for item in items {
        let Item { remark: remark_text, about: description, example, .. } = item;
        output.add(Style::Strong, pad_to_width(item.display_name(), name_width));
        if remark_width > 0 {
            output.add(Style::Dim, format!("  {}", pad_to_width(remark_text, remark_width)));
        }
        output.plain(format!("  {}", printable(description))).end_line();
        for line in example.lines() {
            output.add(Style::Dim, format!("{:name_width$}  {line}", "")).end_line();
        }
    }
    output
}

/// Formats the items as one JSON document. `topic` names what is listed, such as `systems`.
#[must_use]
pub fn document(topic: &str, items: &[Item]) -> String {
    let list_json = serde_json::json!({ "format": FORMAT_NAME, "version": FORMAT_VERSION, "topic": topic, "items": items });
    json(&list_json)
}

/// Formats the items as JSON Lines, one line per item.
#[must_use]
pub fn json_lines(items: &[Item]) -> String {
    let item_line = |item| {
        json_line(&TaggedLine { format: FORMAT_NAME, version: FORMAT_VERSION, line: "item", rest: item })
    };
    items.iter().map(item_line).collect()
}
