//! Infers from the responses on one key which value each call read, and which call wrote that value.
//!
//! A get or a compare-and-set returns the stored value, and the value before an append can be computed from
//! its result. These are the *observed* values. If a call without a response wrote an observed value, the
//! value that it must have read is observed as well.
//!
//! If each observed value has exactly one possible writer, the result is certain, and no observed value
//! recurs after a change. Then a call without a response either wrote an observed value and must have taken
//! effect, or can be left out, because a put overwrote its value unobserved. If a value has several possible
//! writers, this module picks one. An order that follows from this choice is legal, but failing to find one
//! proves nothing. `chains.rs` builds the order.

use super::Call;
use crate::operation::{Operation, Value, undo_append};
use std::collections::BTreeSet;

/// The value that a call reads and the value that it writes, in every linearization.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Access {
    pub(super) position: usize,
    /// The value before the call; `None` for a put, which fits any value.
    pub(super) reads: Option<Value>,
    /// The value after the call, if the call changes it.
    pub(super) writes: Option<Value>,
}

/// With at most this many appends without a response, all their sequences are tried for every value.
const MAX_EXHAUSTIVE_APPENDS: usize = 4;

/// The sequence length from which the results of the first append are looked up in a table.
const LOOKUP_TABLE_MIN_LEN: usize = 3;

/// The calls on a key that must take effect, with their values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct InferredAccesses {
    pub(super) accesses: Vec<Access>,
    /// Whether each observed value has only one derivation. Then every linearization agrees with `accesses`.
    pub(super) is_certain: bool,
}

/// Infers the values that a key's calls read and write; `None` if the steps run out.
pub(super) fn infer_accesses(
    calls: &[Call],
    positions: &[usize],
    steps: &mut u64,
) -> Option<InferredAccesses> {
    let completed_access = |&position: &usize| {
        let (_, result) = calls[position].answered?;
        Some(access_of(position, calls[position].operation, result))
    };
    let mut accesses: Vec<Access> = positions.iter().filter_map(completed_access).collect();
    let mut writers = Writers::new(calls, positions, &accesses);
    // Each observed value, with the time of a response that shows it. The latest time is taken first:
    // the value's writer was invoked before it.
    let observed = |access: &Access| Some((calls[access.position].answered?.0, access.reads?));
    let mut unexplained: BTreeSet<(u64, Value)> = accesses.iter().filter_map(observed).collect();
    let (mut explained, mut is_certain) = (BTreeSet::new(), true);
    // Try short sequences first, so that fewer appends are left for the long ones.
    for max_len in 1..=writers.appends.len().max(1) {
        if max_len == LOOKUP_TABLE_MIN_LEN {
            writers.build_lookup_table();
        }
        let mut deferred = BTreeSet::new();
        while let Some((until, value)) = unexplained.pop_last() {
            if explained.contains(&value) {
                continue;
            }
            let Derivations { writer, is_exhaustive, count } =
                writers.derivations(value, until, max_len, steps)?;
            // A longer sequence of appends may still explain this value, so retry it in the next pass.
            if count == 0 && !is_exhaustive {
                deferred.insert((until, value));
                is_certain = false;
                continue;
            }
            explained.insert(value);
            is_certain &= is_exhaustive && count < 2;
            // A writer without a response must have taken effect, so the value it read needs a writer too.
            if let Some(writer) = writer.filter(|writer| calls[writer.position].answered.is_none()) {
                unexplained.extend(writer.reads.map(|before| (until, before)));
                writers.mark_used(writer);
                accesses.push(writer);
            }
        }
        unexplained = deferred;
    }
    Some(InferredAccesses { accesses, is_certain })
}

fn access_of(position: usize, operation: Operation, result: Value) -> Access {
    let (reads, writes) = match operation {
        Operation::Get { .. } => (Some(result), None),
        Operation::Put { value, .. } => (None, Some(value)),
        Operation::Append { value, .. } => (Some(undo_append(result, value)), Some(result)),
        Operation::CompareAndSet { expected, value, .. } => {
            (Some(result), (result == expected).then_some(value))
        }
    };
    // Writing the value that is already stored changes nothing, so it counts as a read.
    Access { position, reads, writes: writes.filter(|_| reads != writes) }
}

/// The possible derivations of a value: the call sequences that could have written it.
struct Derivations {
    /// The last call of one derivation; `None` if there is none, or if the value is the initial one.
    writer: Option<Access>,
    /// Whether the search was exhaustive. If so, `count` is the number of derivations.
    is_exhaustive: bool,
    count: usize,
}

/// An append without a response.
#[derive(Clone, Copy, Debug)]
struct Append {
    invoked: u64,
    position: usize,
    added: Value,
}

/// The calls that can have written each value.
#[derive(Default)]
struct Writers {
    /// The known written values with their writers, sorted by value. Excludes appends without a response.
    known: Vec<(Value, Access)>,
    /// The values that completed calls read, sorted.
    observed: Vec<Value>,
    /// The result of each append on each written or observed value, sorted by result. Empty until the
    /// sequences are long enough to make the table worth its cost.
    after_one_append: Vec<(Value, usize)>,
    /// The appends without a response, which can write any value, in invocation order.
    appends: Vec<Append>,
}

impl Writers {
    fn new(calls: &[Call], positions: &[usize], completed: &[Access]) -> Self {
        let mut observed: Vec<Value> = completed.iter().filter_map(|access| access.reads).collect();
        observed.sort_unstable();
        let mut writers = Self { observed, ..Self::default() };
        let known = |access: Access| access.writes.map(|value| (value, access));
        writers.known.extend(completed.iter().copied().filter_map(known));
        for &position in positions.iter().filter(|&&position| calls[position].answered.is_none()) {
            let Call { operation, invoked, .. } = calls[position];
            match operation {
                Operation::Get { .. } => {}
                Operation::Append { value: added, .. } => {
                    writers.appends.push(Append { invoked, position, added });
                }
                // If it stored its value, it must have read the expected one.
                Operation::CompareAndSet { expected, .. } => {
                    writers.known.extend(known(access_of(position, operation, expected)));
                }
                Operation::Put { .. } => writers.known.extend(known(access_of(position, operation, 0))),
            }
        }
        writers.known.sort_unstable_by_key(|&(value, access)| (value, access.position));
        writers.appends.sort_unstable_by_key(|append| append.invoked);
        writers
    }

    fn writers_of(&self, value: Value) -> &[(Value, Access)] {
        let from = self.known.partition_point(|&(known, _)| known < value);
        let count = self.known[from..].iter().take_while(|&&(known, _)| known == value).count();
        &self.known[from..from + count]
    }

    /// Fills the lookup table with the result of one append on every written or observed value.
    fn build_lookup_table(&mut self) {
        let known = self.known.iter().map(|&(value, _)| value);
        for value in known.chain(self.observed.iter().copied()).chain([0]) {
            let result = |append: &Append| {
                let operation = Operation::Append { key: 0, value: append.added };
                (operation.apply(value).stored, append.position)
            };
            self.after_one_append.extend(self.appends.iter().map(result));
        }
        self.after_one_append.sort_unstable();
        self.after_one_append.dedup();
    }

    /// Marks a call without a response as used: it wrote one value, so it cannot have written another.
    fn mark_used(&mut self, writer: Access) {
        self.appends.retain(|append| append.position != writer.position);
    }

    /// Finds the derivations of `value`, which was last observed at time `until`. `None` if the steps run out.
    ///
    /// With more than a few pending appends, there are too many sequences to try them all. Then only the
    /// shortest ones are used, of up to `max_len` appends, and none if another call wrote the value.
    fn derivations(&self, value: Value, until: u64, max_len: usize, steps: &mut u64) -> Option<Derivations> {
        let known = self.writers_of(value);
        // 0 is the initial value, which needs no writer.
        let mut count = known.len() + usize::from(value == 0);
        let mut writer = known.first().map(|&(_, access)| access);
        // An append that was invoked after the observation cannot have contributed to the value.
        let appends = &self.appends[..self.appends.partition_point(|append| append.invoked <= until)];
        let is_exhaustive = appends.len() <= MAX_EXHAUSTIVE_APPENDS;
        let max_len = if is_exhaustive { appends.len() } else { max_len };
        for len in 0..max_len {
            // Two derivations already make the writer uncertain, and a guess needs only one.
            if !is_exhaustive && count > 0 || count > 1 {
                break;
            }
            for &Append { position, added, .. } in appends {
                let before = undo_append(value, added);
                let is_counted = writer.is_some_and(|writer| writer.position == position);
                let sequences = AppendSequences { writers: self, appends };
                if !is_counted
                    && before != value
                    && sequences.can_reach(before, len, &mut vec![position], steps)?
                {
                    writer = writer.or(Some(Access { position, reads: Some(before), writes: Some(value) }));
                    count += 1;
                }
            }
        }
        Some(Derivations { writer, is_exhaustive, count })
    }
}

/// A search over sequences of consecutive appends without a response.
struct AppendSequences<'a> {
    writers: &'a Writers,
    appends: &'a [Append],
}

impl AppendSequences<'_> {
    /// Returns true if a sequence of `len` appends, none of them in `used`, can lead to this value.
    fn can_reach(&self, value: Value, len: usize, used: &mut Vec<usize>, steps: &mut u64) -> Option<bool> {
        *steps = steps.checked_sub(1)?;
        if len == 0 {
            let observed = || self.writers.observed.binary_search(&value).is_ok();
            return Some(value == 0 || !self.writers.writers_of(value).is_empty() || observed());
        }
        if len == 1 && !self.writers.after_one_append.is_empty() {
            return Some(self.is_one_append_away(value, used));
        }
        for &Append { position, added, .. } in self.appends {
            if used.contains(&position) {
                continue;
            }
            used.push(position);
            let reached = self.can_reach(undo_append(value, added), len - 1, used, steps)?;
            used.pop();
            if reached {
                return Some(true);
            }
        }
        Some(false)
    }

    /// Returns true if one append, not in `used`, produces this value from a written or observed value.
    fn is_one_append_away(&self, value: Value, used: &[usize]) -> bool {
        let after_one_append = &self.writers.after_one_append;
        let from = after_one_append.partition_point(|&(result, _)| result < value);
        let candidates = after_one_append[from..].iter().take_while(|&&(result, _)| result == value);
        let is_available = |position| self.appends.iter().any(|append| append.position == position);
        candidates.into_iter().any(|&(_, position)| !used.contains(&position) && is_available(position))
    }
}
