//! Reduces the values of a key to the states that a history can tell apart.
//!
//! A value matters only while an operation can still observe it, or appends can extend it to an observed
//! value. All other values are one state, so the order of unobserved writes and appends is never searched.

use super::{Action, Op, Text};
use std::collections::{BTreeMap, BTreeSet};

/// The max number of lookups spent on computing when a state expires.
const MAX_LOOKUPS: usize = 256;

/// A class of values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum State {
    Nil,
    /// The first `len` bytes that the observed values `from..to` share.
    Prefix {
        from: usize,
        to: usize,
        len: usize,
    },
    /// Nothing can observe the key until it is overwritten.
    Unobserved,
}

/// An action on states.
pub(super) type Transition<'a> = Action<'a, State>;

/// The states of one history.
pub(super) struct States<'a> {
    /// The observed values in sorted order, each with the last time at which it can be observed.
    observed: Vec<(&'a [u8], u64)>,
    /// The last time at which each suffix can be appended.
    suffixes: BTreeMap<&'a [u8], u64>,
    suffix_lengths: BTreeSet<usize>,
    expiries: BTreeMap<State, u64>,
}

impl<'a> States<'a> {
    pub(super) fn new(ops: impl Iterator<Item = Op<'a>>) -> Self {
        let (mut observed, mut suffixes) = (BTreeMap::new(), BTreeMap::new());
        for op in ops {
            let extend = |last: &mut u64| *last = op.deadline().max(*last);
            if let Some(Some(value)) = op.action.observed() {
                extend(observed.entry(value.as_bytes()).or_default());
            }
            if let Action::Append(suffix, _) = op.action {
                extend(suffixes.entry(suffix.as_bytes()).or_default());
            }
        }
        let suffix_lengths = suffixes.keys().map(|suffix| suffix.len()).collect();
        Self { observed: observed.into_iter().collect(), suffixes, suffix_lengths, expiries: BTreeMap::new() }
    }

    pub(super) fn state_of(&self, value: Text<'_>) -> State {
        value.map_or(State::Nil, |value| self.append(State::Nil, value))
    }

    pub(super) fn transition(&self, action: Action<'a>) -> Transition<'a> {
        match action {
            Action::Read(value) => Action::Read(self.state_of(value)),
            Action::Write(value) => Action::Write(self.state_of(value)),
            // A swap to the same value changes nothing, and reads are cheaper to linearize.
            Action::Swap(old, new) if old == new => Action::Read(self.state_of(old)),
            Action::Swap(old, new) => Action::Swap(self.state_of(old), self.state_of(new)),
            Action::Append(suffix, result) => {
                Action::Append(suffix, result.map(|value| self.state_of(value)))
            }
        }
    }

    /// The state after a transition; `None` if the transition is impossible in this state.
    pub(super) fn apply(&self, state: State, transition: Transition<'_>) -> Option<State> {
        match transition {
            Action::Read(read) => (read == state).then_some(state),
            Action::Write(new) => Some(new),
            Action::Swap(old, new) => (old == state).then_some(new),
            Action::Append(suffix, result) => {
                Some(self.append(state, suffix)).filter(|&new| result.is_none_or(|result| result == new))
            }
        }
    }

    /// The state, or `Unobserved` if no operation can use it at this time or later.
    pub(super) fn state_at(&mut self, state: State, time: u64) -> State {
        let State::Prefix { from, to, len } = state else { return state };
        let values = &self.observed[from..to];
        let mut expiry = if values[0].0.len() == len { values[0].1 } else { 0 };
        // The value itself can no longer be observed, but an append may extend it to one that can.
        if expiry < time && !self.suffixes.is_empty() {
            expiry = *self.expiries.entry(state).or_insert_with(|| {
                // Too expensive to compute. Keeping the state alive is always sound.
                if values.len() * self.suffix_lengths.len() > MAX_LOOKUPS {
                    return u64::MAX;
                }
                let continuations = values.iter().flat_map(|(value, _)| {
                    self.suffix_lengths.iter().filter_map(move |extra_len| value.get(len..len + extra_len))
                });
                continuations.filter_map(|suffix| self.suffixes.get(suffix).copied()).max().unwrap_or(0)
            });
        }
        if expiry < time { State::Unobserved } else { state }
    }

    fn append(&self, state: State, suffix: &str) -> State {
        let (from, to, len) = match state {
            State::Nil => (0, self.observed.len(), 0),
            State::Prefix { from, to, len } => (from, to, len),
            State::Unobserved => return state,
        };
        let suffix = suffix.as_bytes();
        // The observed values are sorted, so those with the longer prefix form a subrange.
        let from = from + self.observed[from..to].partition_point(|(value, _)| &value[len..] < suffix);
        let to =
            from + self.observed[from..to].partition_point(|(value, _)| value[len..].starts_with(suffix));
        if from == to { State::Unobserved } else { State::Prefix { from, to, len: len + suffix.len() } }
    }
}

/// The positions of the operations that can affect the verdict.
pub(super) fn relevant_ops(ops: &[Op<'_>]) -> Vec<usize> {
    let has_appends = ops.iter().any(|op| matches!(op.action, Action::Append(..)));
    let mut optional: BTreeMap<Option<&[u8]>, Vec<usize>> = BTreeMap::new();
    let mut relevant = Vec::new();
    // A write that precedes all observations hides everything before it.
    let required = ops.iter().filter(|op| op.required);
    let first_observation =
        required.clone().filter(|op| op.action.observed().is_some()).map(|op| op.invoked).min();
    let masking_writes =
        required.filter(|op| matches!(op.action, Action::Write(_)) && op.completed < first_observation);
    let start = masking_writes.map(|op| op.invoked).max().unwrap_or(0);
    for (position, op) in ops.iter().enumerate().filter(|(_, op)| op.deadline() >= start) {
        if op.required || matches!(op.action, Action::Append(_, None)) {
            relevant.push(position);
        } else if let Some(value) = op.action.written() {
            optional.entry(bytes(value)).or_default().push(position);
        }
    }
    // An optional write matters only if a relevant operation observes its value. It may observe
    // a value itself, so repeat until nothing is added.
    let mut next = 0;
    while let Some(&position) = relevant.get(next) {
        next += 1;
        let Some(mut value) = ops[position].action.observed().map(bytes) else { continue };
        relevant.extend(optional.remove(&value).unwrap_or_default());
        // With appends, a write of any prefix can lead to the value.
        while has_appends && let Some((&smaller, _)) = optional.range(..=value).next_back() {
            value =
                value.zip(smaller).map(|(a, b)| &a[..a.iter().zip(b).take_while(|(a, b)| a == b).count()]);
            relevant.extend(optional.remove(&value).unwrap_or_default());
        }
    }
    relevant
}

fn bytes(value: Text<'_>) -> Option<&[u8]> {
    value.map(str::as_bytes)
}
