//! Collects notes on what was skipped or inferred while importing a history, for display with the
//! result of the linearizability check.

use super::Position;
use crate::text::format::{format_number, printable};
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of names in the "ignored fields" note that is shown after an import.
const MAX_LISTED_FIELDS: usize = 10;

/// The notes on what was skipped or inferred while importing one history file.
#[derive(Clone, Debug, Default)]
pub(super) struct ImportNotes {
    messages: BTreeSet<String>,
    /// For each note that can apply to many lines of the file: the number of occurrences, and the line
    /// number of the first.
    occurrences_by_note: BTreeMap<&'static str, (u64, usize)>,
    ignored_fields: BTreeSet<String>,
}

impl ImportNotes {
    pub(super) fn add(&mut self, note: impl Into<String>) {
        self.messages.insert(note.into());
    }

    pub(super) fn add_counted_note(&mut self, description: &'static str, position: Position) {
        self.occurrences_by_note.entry(description).or_insert((0, position.line)).0 += 1;
    }

    pub(super) fn record_ignored_field(&mut self, name: &str) {
        if self.ignored_fields.len() <= MAX_LISTED_FIELDS {
            self.ignored_fields.insert(format!("`{name:.40}`"));
        }
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let counted_note_lines =
            self.occurrences_by_note.iter().map(|(description, &(count, first_line))| {
                let first_prefix = if count == 1 { "" } else { "first on " };
                format!("{description}: {} ({first_prefix}line {first_line})", format_number(count))
            });
        let mut field_names: Vec<&str> =
            self.ignored_fields.iter().take(MAX_LISTED_FIELDS).map(String::as_str).collect();
        field_names.extend((self.ignored_fields.len() > MAX_LISTED_FIELDS).then_some("and more"));
        let ignored_fields_line =
            (!field_names.is_empty()).then(|| format!("unknown fields, ignored: {}", field_names.join(", ")));
        self.messages
            .iter()
            .cloned()
            .chain(counted_note_lines)
            .chain(ignored_fields_line)
            .map(|line| printable(&line))
            .collect()
    }
}
