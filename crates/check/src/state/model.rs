//! The reference key-value model: the value of every key after each log index, computed from the
//! log.
//!
//! This is the checkers' own state machine. Each key keeps all its versions, so that a read which
//! bypassed the log can be compared with the state at its read index. The caller passes each
//! operation once.

use crate::operation::{Operation, Value};
use crate::types::Index;
use crate::window::ForgottenHistory;
use std::collections::BTreeMap;

/// A value of a key, and the log index at which it was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ValueVersion {
    pub(crate) index: Index,
    pub(crate) value: Value,
}

/// A reference key-value store that keeps every version of every key.
#[derive(Clone, Debug, Default)]
pub(crate) struct KeyValueModel {
    versions_by_key: BTreeMap<u32, Vec<ValueVersion>>,
    /// The lowest index at which the values are known.
    first_index: Index,
}

impl KeyValueModel {
    /// Removes all versions and keeps the allocations.
    pub(crate) fn clear(&mut self) {
        self.versions_by_key.values_mut().for_each(Vec::clear);
        self.first_index = 0;
    }

    /// Forgets the versions that were overwritten at or before `index`.
    pub(crate) fn forget_before(&mut self, index: Index) {
        for versions in self.versions_by_key.values_mut() {
            let visible_count = versions.partition_point(|version| version.index <= index);
            versions.drain(..visible_count.saturating_sub(1));
        }
        self.first_index = index;
    }

    /// Applies an operation and returns its result. `index` must increase with each call.
    #[inline]
    pub(crate) fn apply(&mut self, index: Index, operation: Operation) -> Value {
        let versions = self.versions_by_key.entry(operation.key()).or_default();
        let previous_value = versions.last().map_or(0, |version| version.value);
        let outcome = operation.apply(previous_value);
        // Reads and failed compare-and-sets need no new version.
        if outcome.stored != previous_value {
            versions.push(ValueVersion { index, value: outcome.stored });
        }
        outcome.result
    }

    /// The last version of `key` written at or before log index `index`; value 0 if there is none.
    #[inline]
    pub(crate) fn version_at(&self, key: u32, index: Index) -> ValueVersion {
        if index < self.first_index {
            ForgottenHistory::unwind();
        }
        let versions = self.versions_by_key.get(&key).map_or(&[][..], Vec::as_slice);
        let visible_count = match versions.last() {
            // Most reads are of the latest version, and need no binary search.
            Some(latest_version) if latest_version.index <= index => versions.len(),
            Some(_) | None => versions.partition_point(|version| version.index <= index),
        };
        visible_count
            .checked_sub(1)
            .map_or(ValueVersion { index: 0, value: 0 }, |position| versions[position])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn model_returns_value_of_key_as_of_any_log_index() {
        let mut model = KeyValueModel::default();
        assert_eq!(model.apply(3, Operation::Put { key: 7, value: 30 }), 0);
        assert_eq!(model.apply(5, Operation::CompareAndSet { key: 7, expected: 1, value: 9 }), 30);
        assert_eq!(model.apply(6, Operation::CompareAndSet { key: 7, expected: 30, value: 60 }), 30);
        assert_eq!(model.apply(8, Operation::Get { key: 7 }), 60);
        let values: Vec<_> = (0..10).map(|index| model.version_at(7, index).value).collect();
        assert_eq!(values, [0, 0, 0, 30, 30, 30, 60, 60, 60, 60]);
        assert_eq!(model.version_at(u32::MAX, 5), ValueVersion { index: 0, value: 0 });
        model.clear();
        assert_eq!(model.version_at(7, 9).value, 0);
    }
}
