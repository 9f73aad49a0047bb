//! Data that a system persists besides its hard state, log and snapshot. The checkers ignore it.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use whitewater_check::types::{Entry, Index};

/// The durable metadata of one disk.
#[derive(Debug, Default)]
pub(crate) struct Metadata {
    pub blob: Vec<u8>,
    pub values: BTreeMap<String, Vec<u8>>,
    pub retained_entries: Vec<(Index, Entry)>,
}

/// The changes that one record makes to the metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MetadataUpdate {
    pub blob: Option<Vec<u8>>,
    /// A `None` value deletes the key.
    pub values: BTreeMap<String, Option<Vec<u8>>>,
    pub retained_entries: Option<Vec<(Index, Entry)>>,
}

impl Metadata {
    #[cold]
    pub(super) fn apply(&mut self, update: MetadataUpdate) {
        if let Some(blob) = update.blob {
            self.blob = blob;
        }
        for (name, value) in update.values {
            match value {
                Some(value) => self.values.insert(name, value),
                None => self.values.remove(&name),
            };
        }
        if let Some(retained_entries) = update.retained_entries {
            self.retained_entries = retained_entries;
        }
    }

    /// Describes the values and retained entries, for the trace.
    pub(crate) fn describe(&self) -> Vec<String> {
        let values = self.values.iter().map(|(name, value)| describe_value(name, value));
        values
            .chain((!self.retained_entries.is_empty()).then(|| describe_retained(&self.retained_entries)))
            .collect()
    }
}

impl MetadataUpdate {
    /// Adds later changes to the same record.
    pub(super) fn merge(&mut self, later: Self) {
        self.blob = later.blob.or(self.blob.take());
        self.values.extend(later.values);
        self.retained_entries = later.retained_entries.or(self.retained_entries.take());
    }

    /// Describes each change to the values and retained entries, for the trace.
    pub(crate) fn describe(&self) -> impl Iterator<Item = String> {
        let values = self.values.iter().map(|(name, value)| match value {
            Some(value) => format!("stores {}", describe_value(name, value)),
            None => format!("deletes {name}"),
        });
        values.chain(
            self.retained_entries.iter().map(|entries| format!("stores {}", describe_retained(entries))),
        )
    }
}

fn describe_value(name: &str, value: &[u8]) -> String {
    format!("{name} = \"{}\"", value.escape_ascii())
}

fn describe_retained(entries: &[(Index, Entry)]) -> String {
    match entries {
        [] => "no retained entries".to_owned(),
        [(index, _)] => format!("retained entry {index}"),
        [(first, _), .., (last, _)] => format!("{} retained entries, {first} to {last}", entries.len()),
    }
}

// Unused parts add nothing to either hash, so that stored `explore` checkpoints remain valid.
impl Hash for Metadata {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.blob.hash(hasher);
        if !self.values.is_empty() || !self.retained_entries.is_empty() {
            (u64::MAX, &self.values, &self.retained_entries).hash(hasher);
        }
    }
}

impl Hash for MetadataUpdate {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        match &self.blob {
            Some(blob) if self.values.is_empty() && self.retained_entries.is_none() => blob.hash(hasher),
            blob => (u64::MAX, blob, &self.values, &self.retained_entries).hash(hasher),
        }
    }
}
