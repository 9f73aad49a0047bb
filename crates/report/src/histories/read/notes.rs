//! Records what was skipped or inferred while reading, so that the result can list it.

use super::Place;
use crate::text::format::{grouped, printable};
use std::collections::{BTreeMap, BTreeSet};

/// The most ignored fields that are named.
const FIELDS_MAX: usize = 10;

/// The notes on one history.
#[derive(Clone, Debug, Default)]
pub(super) struct Notes {
    general: BTreeSet<String>,
    /// For each description, the number of cases and the first line.
    counted: BTreeMap<&'static str, (u64, usize)>,
    fields: BTreeSet<String>,
}

impl Notes {
    pub(super) fn add(&mut self, note: impl Into<String>) {
        self.general.insert(note.into());
    }

    pub(super) fn count(&mut self, description: &'static str, place: Place) {
        self.counted.entry(description).or_insert((0, place.line)).0 += 1;
    }

    pub(super) fn ignore_field(&mut self, name: &str) {
        if self.fields.len() <= FIELDS_MAX {
            self.fields.insert(format!("`{name:.40}`"));
        }
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let counted = self.counted.iter().map(|(description, &(count, line))| {
            let first = if count == 1 { "" } else { "first on " };
            format!("{description}: {} ({first}line {line})", grouped(count))
        });
        let mut names: Vec<&str> = self.fields.iter().take(FIELDS_MAX).map(String::as_str).collect();
        names.extend((self.fields.len() > FIELDS_MAX).then_some("and more"));
        let fields = (!names.is_empty()).then(|| format!("unknown fields, ignored: {}", names.join(", ")));
        self.general.iter().cloned().chain(counted).chain(fields).map(|line| printable(&line)).collect()
    }
}
