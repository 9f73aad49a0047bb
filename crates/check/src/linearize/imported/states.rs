//! Reduces the values of a key to the classes that a history can tell apart. These classes are the
//! states of the linearization search.
//!
//! A value matters only while an operation can still observe it, or appends can extend it to an
//! observed value. All other values form one class, so the order of unobserved writes and appends
//! is never searched.

use super::{RegisterAction, RegisterValue, TimedOp};
use std::collections::{BTreeMap, BTreeSet};

/// The max number of lookups spent on computing the last time at which a value can still be
/// observed.
const MAX_SUFFIX_LOOKUPS: usize = 256;

/// A class of values of a key that no operation in the history can tell apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ValueClass {
    Nil,
    /// A prefix of observed values: the first `prefix_len` bytes, which are shared by the sorted
    /// observed values in `range_start..range_end`.
    Prefix {
        range_start: usize,
        range_end: usize,
        prefix_len: usize,
    },
    /// A value that no operation can observe, even after appends.
    Unobservable,
}

/// A read, write, swap or append whose values are replaced by their equivalence classes.
pub(super) type Transition<'a> = RegisterAction<'a, ValueClass>;

/// Maps the values in one history to their equivalence classes.
pub(super) struct ValueClasses<'a> {
    /// The observed values in sorted order, each with the last time at which it can be observed.
    observed_values: Vec<(&'a [u8], u64)>,
    /// The last time at which each suffix can be appended.
    last_append_times: BTreeMap<&'a [u8], u64>,
    suffix_lengths: BTreeSet<usize>,
    /// Caches, for each value class, the last time at which an append can extend it towards an observed
    /// value.
    extendable_until_by_class: BTreeMap<ValueClass, u64>,
}

impl<'a> ValueClasses<'a> {
    pub(super) fn new(ops: impl Iterator<Item = TimedOp<'a>>) -> Self {
        let (mut observed_values, mut last_append_times) = (BTreeMap::new(), BTreeMap::new());
        for op in ops {
            let extend_deadline = |deadline: &mut u64| *deadline = op.deadline().max(*deadline);
            if let Some(Some(value)) = op.action.observed_value() {
                extend_deadline(observed_values.entry(value.as_bytes()).or_default());
            }
            if let RegisterAction::Append(suffix, _) = op.action {
                extend_deadline(last_append_times.entry(suffix.as_bytes()).or_default());
            }
        }
        let suffix_lengths = last_append_times.keys().map(|suffix| suffix.len()).collect();
        Self {
            observed_values: observed_values.into_iter().collect(),
            last_append_times,
            suffix_lengths,
            extendable_until_by_class: BTreeMap::new(),
        }
    }

    pub(super) fn class_of(&self, value: RegisterValue<'_>) -> ValueClass {
        value.map_or(ValueClass::Nil, |value| self.append(ValueClass::Nil, value))
    }

    pub(super) fn to_transition(&self, action: RegisterAction<'a>) -> Transition<'a> {
        match action {
            RegisterAction::Read(value) => RegisterAction::Read(self.class_of(value)),
            RegisterAction::Write(value) => RegisterAction::Write(self.class_of(value)),
            // A swap to the same value changes nothing, and reads are cheaper to linearize.
            RegisterAction::Swap(old_value, new_value) if old_value == new_value => {
                RegisterAction::Read(self.class_of(old_value))
            }
            RegisterAction::Swap(old_value, new_value) => {
                RegisterAction::Swap(self.class_of(old_value), self.class_of(new_value))
            }
            RegisterAction::Append(suffix, result) => {
                RegisterAction::Append(suffix, result.map(|value| self.class_of(value)))
            }
        }
    }

    /// The state after a transition; `None` if the transition is impossible in this state.
    pub(super) fn apply(&self, state: ValueClass, transition: Transition<'_>) -> Option<ValueClass> {
        match transition {
            RegisterAction::Read(read_state) => (read_state == state).then_some(state),
            RegisterAction::Write(new_state) => Some(new_state),
            RegisterAction::Swap(old_state, new_state) => (old_state == state).then_some(new_state),
            RegisterAction::Append(suffix, result) => Some(self.append(state, suffix))
                .filter(|&new_state| result.is_none_or(|result| result == new_state)),
        }
    }

    /// Returns `state`, or `Unobservable` if from `time` on no operation can read its value, or append to
    /// it to produce a value that is read.
    pub(super) fn class_at_time(&mut self, state: ValueClass, time: u64) -> ValueClass {
        let ValueClass::Prefix { range_start, range_end, prefix_len } = state else { return state };
        let values = &self.observed_values[range_start..range_end];
        let mut observable_until = if values[0].0.len() == prefix_len { values[0].1 } else { 0 };
        // The value itself can no longer be observed, but an append may extend it to one that can.
        if observable_until < time && !self.last_append_times.is_empty() {
            observable_until = *self.extendable_until_by_class.entry(state).or_insert_with(|| {
                // Too many suffixes to look up. Assuming that the value stays observable forever is always sound.
                if values.len() * self.suffix_lengths.len() > MAX_SUFFIX_LOOKUPS {
                    return u64::MAX;
                }
                let possible_suffixes = values.iter().flat_map(|(value, _)| {
                    self.suffix_lengths
                        .iter()
                        .filter_map(move |suffix_len| value.get(prefix_len..prefix_len + suffix_len))
                });
                possible_suffixes
                    .filter_map(|suffix| self.last_append_times.get(suffix).copied())
                    .max()
                    .unwrap_or(0)
            });
        }
        if observable_until < time { ValueClass::Unobservable } else { state }
    }

    fn append(&self, state: ValueClass, suffix: &str) -> ValueClass {
        let (range_start, range_end, prefix_len) = match state {
            ValueClass::Nil => (0, self.observed_values.len(), 0),
            ValueClass::Prefix { range_start, range_end, prefix_len } => (range_start, range_end, prefix_len),
            ValueClass::Unobservable => return state,
        };
        let suffix = suffix.as_bytes();
        // The observed values are sorted, so those with the longer prefix form a subrange.
        let range_start = range_start
            + self.observed_values[range_start..range_end]
                .partition_point(|(value, _)| &value[prefix_len..] < suffix);
        let range_end = range_start
            + self.observed_values[range_start..range_end]
                .partition_point(|(value, _)| value[prefix_len..].starts_with(suffix));
        if range_start == range_end {
            ValueClass::Unobservable
        } else {
            ValueClass::Prefix { range_start, range_end, prefix_len: prefix_len + suffix.len() }
        }
    }
}

/// The positions of the operations that can affect the verdict.
pub(super) fn relevant_ops(ops: &[TimedOp<'_>]) -> Vec<usize> {
    let has_appends = ops.iter().any(|op| matches!(op.action, RegisterAction::Append(..)));
    let mut optional_writes: BTreeMap<Option<&[u8]>, Vec<usize>> = BTreeMap::new();
    let mut relevant_positions = Vec::new();
    // A write that completes before any value is observed overwrites all earlier operations, so skip
    // those.
    let required_ops = ops.iter().filter(|op| op.is_required);
    let first_observation_time =
        required_ops.clone().filter(|op| op.action.observed_value().is_some()).map(|op| op.invoked_at).min();
    let initial_writes = required_ops.filter(|op| {
        matches!(op.action, RegisterAction::Write(_)) && op.completed_at < first_observation_time
    });
    let start_time = initial_writes.map(|op| op.invoked_at).max().unwrap_or(0);
    for (position, op) in ops.iter().enumerate().filter(|(_, op)| op.deadline() >= start_time) {
        if op.is_required || matches!(op.action, RegisterAction::Append(_, None)) {
            relevant_positions.push(position);
        } else if let Some(value) = op.action.written_value() {
            optional_writes.entry(value_bytes(value)).or_default().push(position);
        }
    }
    // An optional write matters only if a relevant operation observes its value. The write may itself
    // observe a value, as a swap does, so repeat until no more writes are added.
    let mut processed_op_count = 0;
    while let Some(&position) = relevant_positions.get(processed_op_count) {
        processed_op_count += 1;
        let Some(mut value) = ops[position].action.observed_value().map(value_bytes) else { continue };
        relevant_positions.extend(optional_writes.remove(&value).unwrap_or_default());
        // With appends, a write of any prefix of the observed value may have contributed to that value.
        while has_appends && let Some((&preceding_value, _)) = optional_writes.range(..=value).next_back() {
            value = value
                .zip(preceding_value)
                .map(|(a, b)| &a[..a.iter().zip(b).take_while(|(a, b)| a == b).count()]);
            relevant_positions.extend(optional_writes.remove(&value).unwrap_or_default());
        }
    }
    relevant_positions
}

fn value_bytes(value: RegisterValue<'_>) -> Option<&[u8]> {
    value.map(str::as_bytes)
}
