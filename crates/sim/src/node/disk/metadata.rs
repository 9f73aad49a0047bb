//! Metadata: data that a system persists in addition to its hard state, log and snapshot. The
//! checkers ignore metadata.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use whitewater_check::types::{Entry, Index};

/// The durable metadata of one disk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Metadata {
    pub blob: Vec<u8>,
    pub named_values: BTreeMap<String, Vec<u8>>,
    pub retained_entries: Vec<(Index, Entry)>,
}

/// The changes that one disk record makes to the metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MetadataUpdate {
    pub blob: Option<Vec<u8>>,
    /// A `None` value deletes the key.
    pub named_values: BTreeMap<String, Option<Vec<u8>>>,
    pub retained_entries: Option<Vec<(Index, Entry)>>,
}

impl Metadata {
    #[cold]
    pub(super) fn apply(&mut self, update: MetadataUpdate) {
        if let Some(blob) = update.blob {
            self.blob = blob;
        }
        for (name, value) in update.named_values {
            match value {
                Some(value) => self.named_values.insert(name, value),
                None => self.named_values.remove(&name),
            };
        }
        if let Some(retained_entries) = update.retained_entries {
            self.retained_entries = retained_entries;
        }
    }

    /// Describes the values and retained entries, for the trace.
    pub(crate) fn describe(&self) -> Vec<String> {
        let descriptions = self.named_values.iter().map(|(name, value)| describe_value(name, value));
        descriptions
            .chain(
                (!self.retained_entries.is_empty())
                    .then(|| describe_retained_entries(&self.retained_entries)),
            )
            .collect()
    }
}

impl MetadataUpdate {
    /// Merges `later_update` into this update. Where both updates set the same item, `later_update` wins.
    pub(super) fn merge(&mut self, later_update: Self) {
        self.blob = later_update.blob.or(self.blob.take());
        self.named_values.extend(later_update.named_values);
        self.retained_entries = later_update.retained_entries.or(self.retained_entries.take());
    }

    /// Describes each change to the values and retained entries, for the trace.
    pub(crate) fn describe(&self) -> impl Iterator<Item = String> {
        let descriptions = self.named_values.iter().map(|(name, value)| match value {
            Some(value) => format!("stores {}", describe_value(name, value)),
            None => format!("deletes {name}"),
        });
        descriptions.chain(
            self.retained_entries
                .iter()
                .map(|entries| format!("stores {}", describe_retained_entries(entries))),
        )
    }
}

fn describe_value(name: &str, value: &[u8]) -> String {
    format!("{name} = \"{}\"", value.escape_ascii())
}

fn describe_retained_entries(entries: &[(Index, Entry)]) -> String {
    match entries {
        [] => "no retained entries".to_owned(),
        [(index, _)] => format!("retained entry {index}"),
        [(first_index, _), .., (last_index, _)] => {
            format!("{} retained entries, {first_index} to {last_index}", entries.len())
        }
    }
}

// The `Hash` impls of `Metadata` and `MetadataUpdate` skip unused fields, so that the state
// fingerprints in saved `explore` checkpoints remain valid.
impl Hash for Metadata {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.blob.hash(hasher);
        if !self.named_values.is_empty() || !self.retained_entries.is_empty() {
            (u64::MAX, &self.named_values, &self.retained_entries).hash(hasher);
        }
    }
}

impl Hash for MetadataUpdate {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        match &self.blob {
            Some(blob) if self.named_values.is_empty() && self.retained_entries.is_none() => {
                blob.hash(hasher)
            }
            blob => (u64::MAX, blob, &self.named_values, &self.retained_entries).hash(hasher),
        }
    }
}
