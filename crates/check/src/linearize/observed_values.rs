//! Infers from the responses on one key which value each call read, and which call wrote that value.
//!
//! A get or a compare-and-set returns the stored value, and the value before an append can be computed from
//! its result. These are the *observed* values. If a call without a response wrote an observed value, the
//! value that it must have read is observed as well.
//!
//! If each observed value has exactly one possible writer, the result is certain, and no observed
//! value recurs after a change. Then a call without a response either wrote an observed value and
//! must have taken effect, or can be left out, because a put overwrote its value unobserved. If a
//! value has several possible writers, this module picks one. A linearization that follows from
//! this guess is valid, but failing to find one proves nothing. `chains.rs` builds the
//! linearization.

use super::Call;
use crate::operation::{Operation, Value, undo_append};
use std::collections::BTreeSet;

/// The value that a call reads and the value that it writes, in every linearization.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ValueAccess {
    pub(super) position: usize,
    /// The value of the key before the call; `None` for a put, which does not depend on that value.
    pub(super) read_value: Option<Value>,
    /// The value after the call, if the call changes it.
    pub(super) written_value: Option<Value>,
}

/// If at most this many appends have no response, every sequence of those appends is tried for
/// every value.
const MAX_EXHAUSTIVE_APPENDS: usize = 4;

/// The length of append sequence from which the search precomputes the result of each single
/// append, because the lookup table then saves more than it costs.
const MIN_APPENDS_FOR_LOOKUP_TABLE: usize = 3;

/// The calls on a key that must take effect, with the values that they read and write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct InferredAccesses {
    pub(super) accesses: Vec<ValueAccess>,
    /// Whether each observed value can have been written in only one way. If so, every linearization
    /// agrees with `accesses`.
    pub(super) is_unambiguous: bool,
}

/// Infers the values that a key's calls read and write; `None` if the steps run out.
pub(super) fn infer_accesses(
    calls: &[Call],
    positions: &[usize],
    remaining_steps: &mut u64,
) -> Option<InferredAccesses> {
    let access_if_completed = |&position: &usize| {
        let (_, result) = calls[position].answered?;
        Some(values_accessed(position, calls[position].operation, result))
    };
    let mut accesses: Vec<ValueAccess> = positions.iter().filter_map(access_if_completed).collect();
    let mut writers = ValueWriters::new(calls, positions, &accesses);
    // Pair each observed value with the time of a response that shows it. The value's writer was
    // invoked before that time. The latest observations are resolved first.
    let observed_value =
        |access: &ValueAccess| Some((calls[access.position].answered?.0, access.read_value?));
    let mut unresolved_values: BTreeSet<(u64, Value)> = accesses.iter().filter_map(observed_value).collect();
    let (mut resolved_values, mut is_unambiguous) = (BTreeSet::new(), true);
    // Explain values by short sequences of unanswered appends first. That uses up appends, so fewer
    // remain for the costly search of long sequences.
    for max_appends in 1..=writers.unanswered_appends.len().max(1) {
        if max_appends == MIN_APPENDS_FOR_LOOKUP_TABLE {
            writers.build_lookup_table();
        }
        let mut values_to_retry = BTreeSet::new();
        while let Some((observed_at, value)) = unresolved_values.pop_last() {
            if resolved_values.contains(&value) {
                continue;
            }
            let WriterCandidates { writer, is_exhaustive, candidate_count } =
                writers.find_writer_candidates(value, observed_at, max_appends, remaining_steps)?;
            // A longer sequence of appends may still explain this value, so retry it in the next pass.
            if candidate_count == 0 && !is_exhaustive {
                values_to_retry.insert((observed_at, value));
                is_unambiguous = false;
                continue;
            }
            resolved_values.insert(value);
            is_unambiguous &= is_exhaustive && candidate_count < 2;
            // If a call without a response wrote the observed value, that call must have taken effect.
            // So the value that it read needs a writer too.
            if let Some(writer) = writer.filter(|writer| calls[writer.position].answered.is_none()) {
                unresolved_values
                    .extend(writer.read_value.map(|previous_value| (observed_at, previous_value)));
                writers.mark_used(writer);
                accesses.push(writer);
            }
        }
        unresolved_values = values_to_retry;
    }
    Some(InferredAccesses { accesses, is_unambiguous })
}

fn values_accessed(position: usize, operation: Operation, result: Value) -> ValueAccess {
    let (read_value, written_value) = match operation {
        Operation::Get { .. } => (Some(result), None),
        Operation::Put { value, .. } => (None, Some(value)),
        Operation::Append { value, .. } => (Some(undo_append(result, value)), Some(result)),
        Operation::CompareAndSet { expected, value, .. } => {
            (Some(result), (result == expected).then_some(value))
        }
    };
    // Writing the value that is already stored changes nothing, so it counts as a read.
    ValueAccess { position, read_value, written_value: written_value.filter(|_| read_value != written_value) }
}

/// The result of searching for the calls that could have written a value.
struct WriterCandidates {
    /// One call that could have written the value; `None` if there is none, as for the initial value.
    writer: Option<ValueAccess>,
    /// Whether the search was exhaustive. If so, `candidate_count` includes every way to produce the
    /// value.
    is_exhaustive: bool,
    candidate_count: usize,
}

/// An append without a response.
#[derive(Clone, Copy, Debug)]
struct UnansweredAppend {
    invoked_at: u64,
    position: usize,
    appended_value: Value,
}

/// The calls that can have written each value.
#[derive(Default)]
struct ValueWriters {
    /// The known written values with their writers, sorted by value. Excludes appends without a response.
    known_writes: Vec<(Value, ValueAccess)>,
    /// The values that completed calls read, sorted.
    observed_values: Vec<Value>,
    /// The result of applying each append without a response to each written or observed value, sorted
    /// by result. Empty until the search reaches append sequences long enough to justify the cost of
    /// the table.
    append_results: Vec<(Value, usize)>,
    /// The appends without a response, which can write any value, in invocation order.
    unanswered_appends: Vec<UnansweredAppend>,
}

impl ValueWriters {
    fn new(calls: &[Call], positions: &[usize], completed_accesses: &[ValueAccess]) -> Self {
        let mut observed_values: Vec<Value> =
            completed_accesses.iter().filter_map(|access| access.read_value).collect();
        observed_values.sort_unstable();
        let mut writers = Self { observed_values, ..Self::default() };
        let known_write = |access: ValueAccess| access.written_value.map(|value| (value, access));
        writers.known_writes.extend(completed_accesses.iter().copied().filter_map(known_write));
        for &position in positions.iter().filter(|&&position| calls[position].answered.is_none()) {
            let Call { operation, invoked: invoked_at, .. } = calls[position];
            match operation {
                Operation::Get { .. } => {}
                Operation::Append { value: appended_value, .. } => {
                    writers.unanswered_appends.push(UnansweredAppend {
                        invoked_at,
                        position,
                        appended_value,
                    });
                }
                // A compare-and-set without a response wrote its value only if it read the expected value.
                Operation::CompareAndSet { expected, .. } => {
                    writers.known_writes.extend(known_write(values_accessed(position, operation, expected)));
                }
                Operation::Put { .. } => {
                    writers.known_writes.extend(known_write(values_accessed(position, operation, 0)))
                }
            }
        }
        writers.known_writes.sort_unstable_by_key(|&(value, access)| (value, access.position));
        writers.unanswered_appends.sort_unstable_by_key(|append| append.invoked_at);
        writers
    }

    fn writers_of(&self, value: Value) -> &[(Value, ValueAccess)] {
        let start = self.known_writes.partition_point(|&(written_value, _)| written_value < value);
        let writer_count = self.known_writes[start..]
            .iter()
            .take_while(|&&(written_value, _)| written_value == value)
            .count();
        &self.known_writes[start..start + writer_count]
    }

    /// Fills the lookup table with the result of one append on every written or observed value.
    fn build_lookup_table(&mut self) {
        let written_values = self.known_writes.iter().map(|&(value, _)| value);
        for value in written_values.chain(self.observed_values.iter().copied()).chain([0]) {
            let append_result = |append: &UnansweredAppend| {
                let operation = Operation::Append { key: 0, value: append.appended_value };
                (operation.apply(value).stored, append.position)
            };
            self.append_results.extend(self.unanswered_appends.iter().map(append_result));
        }
        self.append_results.sort_unstable();
        self.append_results.dedup();
    }

    /// Marks a call without a response as used: it wrote one value, so it cannot have written another.
    fn mark_used(&mut self, writer: ValueAccess) {
        self.unanswered_appends.retain(|append| append.position != writer.position);
    }

    /// Finds the calls that could have written `value`, which was last observed at time `observed_at`.
    /// Returns `None` if the step budget runs out.
    ///
    /// If more than a few appends have no response, there are too many append sequences to try them
    /// all. Only the shortest sequences, of up to `max_appends` appends, are then tried, and none if
    /// another call wrote the value.
    fn find_writer_candidates(
        &self,
        value: Value,
        observed_at: u64,
        max_appends: usize,
        remaining_steps: &mut u64,
    ) -> Option<WriterCandidates> {
        let known_writes = self.writers_of(value);
        // 0 is the initial value, which needs no writer.
        let mut candidate_count = known_writes.len() + usize::from(value == 0);
        let mut writer = known_writes.first().map(|&(_, access)| access);
        // An append that was invoked after the observation cannot have contributed to the value.
        let unanswered_appends = &self.unanswered_appends
            [..self.unanswered_appends.partition_point(|append| append.invoked_at <= observed_at)];
        let is_exhaustive = unanswered_appends.len() <= MAX_EXHAUSTIVE_APPENDS;
        let max_appends = if is_exhaustive { unanswered_appends.len() } else { max_appends };
        for append_count in 0..max_appends {
            // Stop at two candidates, which already make the writer ambiguous. A non-exhaustive search only
            // guesses, so it can stop at one.
            if !is_exhaustive && candidate_count > 0 || candidate_count > 1 {
                break;
            }
            for &UnansweredAppend { position, appended_value, .. } in unanswered_appends {
                let previous_value = undo_append(value, appended_value);
                let is_writer_already_counted = writer.is_some_and(|writer| writer.position == position);
                let append_search = AppendSequenceSearch { writers: self, unanswered_appends };
                if !is_writer_already_counted
                    && previous_value != value
                    && append_search.can_produce(
                        previous_value,
                        append_count,
                        &mut vec![position],
                        remaining_steps,
                    )?
                {
                    writer = writer.or(Some(ValueAccess {
                        position,
                        read_value: Some(previous_value),
                        written_value: Some(value),
                    }));
                    candidate_count += 1;
                }
            }
        }
        Some(WriterCandidates { writer, is_exhaustive, candidate_count })
    }
}

/// A search over sequences of consecutive appends without a response.
struct AppendSequenceSearch<'a> {
    writers: &'a ValueWriters,
    unanswered_appends: &'a [UnansweredAppend],
}

impl AppendSequenceSearch<'_> {
    /// Returns true if a sequence of `append_count` appends, none of them in `used_appends`, can lead to this value.
    fn can_produce(
        &self,
        value: Value,
        append_count: usize,
        used_appends: &mut Vec<usize>,
        remaining_steps: &mut u64,
    ) -> Option<bool> {
        *remaining_steps = remaining_steps.checked_sub(1)?;
        if append_count == 0 {
            let is_observed = || self.writers.observed_values.binary_search(&value).is_ok();
            return Some(value == 0 || !self.writers.writers_of(value).is_empty() || is_observed());
        }
        if append_count == 1 && !self.writers.append_results.is_empty() {
            return Some(self.is_one_append_away(value, used_appends));
        }
        for &UnansweredAppend { position, appended_value, .. } in self.unanswered_appends {
            if used_appends.contains(&position) {
                continue;
            }
            used_appends.push(position);
            let is_reachable = self.can_produce(
                undo_append(value, appended_value),
                append_count - 1,
                used_appends,
                remaining_steps,
            )?;
            used_appends.pop();
            if is_reachable {
                return Some(true);
            }
        }
        Some(false)
    }

    /// Returns true if one append, not in `used_appends`, produces this value from a written or observed value.
    fn is_one_append_away(&self, value: Value, used_appends: &[usize]) -> bool {
        let append_results = &self.writers.append_results;
        let start = append_results.partition_point(|&(result, _)| result < value);
        let candidates = append_results[start..].iter().take_while(|&&(result, _)| result == value);
        let is_usable_append =
            |position| self.unanswered_appends.iter().any(|append| append.position == position);
        candidates
            .into_iter()
            .any(|&(_, position)| !used_appends.contains(&position) && is_usable_append(position))
    }
}
