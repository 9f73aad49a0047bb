//! What a system stores beside its hard state, log and snapshot. The checkers do not read it.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use whitewater_check::types::{Entry, Index};

/// The durable metadata of one disk.
#[derive(Debug, Default)]
pub(crate) struct Metadata {
    pub kept: Vec<u8>,
    pub values: BTreeMap<String, Vec<u8>>,
    pub retained: Vec<(Index, Entry)>,
}

/// The changes that one record makes to the metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Update {
    pub kept: Option<Vec<u8>>,
    /// `None` deletes a name.
    pub values: BTreeMap<String, Option<Vec<u8>>>,
    pub retained: Option<Vec<(Index, Entry)>>,
}

impl Metadata {
    #[cold]
    pub(super) fn apply(&mut self, update: Update) {
        if let Some(kept) = update.kept {
            self.kept = kept;
        }
        for (name, value) in update.values {
            match value {
                Some(value) => self.values.insert(name, value),
                None => self.values.remove(&name),
            };
        }
        if let Some(retained) = update.retained {
            self.retained = retained;
        }
    }

    /// Describes the values and retained entries, for the trace.
    pub(crate) fn describe(&self) -> Vec<String> {
        let values = self.values.iter().map(|(name, value)| describe_value(name, value));
        values.chain((!self.retained.is_empty()).then(|| describe_retained(&self.retained))).collect()
    }
}

impl Update {
    /// Adds later changes to the same record.
    pub(super) fn merge(&mut self, later: Self) {
        self.kept = later.kept.or(self.kept.take());
        self.values.extend(later.values);
        self.retained = later.retained.or(self.retained.take());
    }

    /// Describes each change to the values and retained entries, for the trace.
    pub(crate) fn describe(&self) -> impl Iterator<Item = String> {
        let values = self.values.iter().map(|(name, value)| match value {
            Some(value) => format!("stores {}", describe_value(name, value)),
            None => format!("deletes {name}"),
        });
        values.chain(self.retained.iter().map(|entries| format!("stores {}", describe_retained(entries))))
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
        self.kept.hash(hasher);
        if !self.values.is_empty() || !self.retained.is_empty() {
            (u64::MAX, &self.values, &self.retained).hash(hasher);
        }
    }
}

impl Hash for Update {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        match &self.kept {
            Some(kept) if self.values.is_empty() && self.retained.is_none() => kept.hash(hasher),
            kept => (u64::MAX, kept, &self.values, &self.retained).hash(hasher),
        }
    }
}
