//! Records what was skipped or inferred while reading, so that the result can list it.

use super::Position;
use crate::text::format::{format_number, printable};
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of ignored fields that the note lists by name.
const MAX_LISTED_FIELDS: usize = 10;

/// The notes on one history.
#[derive(Clone, Debug, Default)]
pub(super) struct Notes {
    general: BTreeSet<String>,
    /// For each description, the number of cases and the first line.
    counts: BTreeMap<&'static str, (u64, usize)>,
    ignored_fields: BTreeSet<String>,
}

impl Notes {
    pub(super) fn add(&mut self, note: impl Into<String>) {
        self.general.insert(note.into());
    }

    pub(super) fn count(&mut self, description: &'static str, position: Position) {
        self.counts.entry(description).or_insert((0, position.line)).0 += 1;
    }

    pub(super) fn ignore_field(&mut self, name: &str) {
        if self.ignored_fields.len() <= MAX_LISTED_FIELDS {
            self.ignored_fields.insert(format!("`{name:.40}`"));
        }
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let counts = self.counts.iter().map(|(description, &(count, line))| {
            let first = if count == 1 { "" } else { "first on " };
            format!("{description}: {} ({first}line {line})", format_number(count))
        });
        let mut names: Vec<&str> =
            self.ignored_fields.iter().take(MAX_LISTED_FIELDS).map(String::as_str).collect();
        names.extend((self.ignored_fields.len() > MAX_LISTED_FIELDS).then_some("and more"));
        let fields = (!names.is_empty()).then(|| format!("unknown fields, ignored: {}", names.join(", ")));
        self.general.iter().cloned().chain(counts).chain(fields).map(|line| printable(&line)).collect()
    }
}
