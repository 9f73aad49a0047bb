//! The search frontier: a bounded set of partial linearizations.
//!
//! A partial linearization is a state of the key and a set of constraints on the operations in
//! flight. If two have the same state, and the constraints of the first are a subset of those of
//! the second, the second is redundant.

use super::BudgetExhausted;
use super::states::ValueClass;
use std::collections::BTreeMap;

/// The work units in one step of the search budget. A unit is about one comparison of two small bit
/// sets.
pub(super) const WORK_UNITS_PER_STEP: usize = 32;

/// The fixed cost, in work units, of creating or looking up one partial linearization.
pub(super) const WORK_UNITS_PER_VISIT: usize = WORK_UNITS_PER_STEP / 4;

/// The number of 64-bit words of a constraint set that can be compared in one work unit.
const WORDS_PER_WORK_UNIT: usize = 8;

const WORD_BITS: usize = u64::BITS as usize;

/// The max number of 64-bit words (128 MiB) that one set of partial linearizations may use for its
/// constraints.
const MAX_FRONTIER_WORDS: usize = 1 << 24;

/// The number of work units that a linearization search may still spend.
pub(super) struct WorkBudget(u64);

impl WorkBudget {
    pub(super) fn new(steps: u64) -> Self {
        Self(steps.saturating_mul(WORK_UNITS_PER_STEP as u64))
    }

    pub(super) fn remaining_steps(&self) -> u64 {
        self.0 / WORK_UNITS_PER_STEP as u64
    }

    pub(super) fn spend(&mut self, work_units: usize) -> Result<(), BudgetExhausted> {
        self.0 = self.0.saturating_sub(work_units as u64);
        if self.0 == 0 { Err(BudgetExhausted) } else { Ok(()) }
    }
}

/// A bit set of constraints on the operations in flight: which must still take effect, and which
/// already have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ConstraintSet(Box<[u64]>);

impl ConstraintSet {
    pub(super) fn empty(bit_count: usize) -> Self {
        Self(vec![0; bit_count.div_ceil(WORD_BITS)].into())
    }

    pub(super) fn contains(&self, bit: usize) -> bool {
        self.0[bit / WORD_BITS] >> (bit % WORD_BITS) & 1 == 1
    }

    pub(super) fn insert(&mut self, bit: usize) {
        self.0[bit / WORD_BITS] |= 1 << (bit % WORD_BITS);
    }

    pub(super) fn remove(&mut self, bit: usize) {
        self.0[bit / WORD_BITS] &= !(1 << (bit % WORD_BITS));
    }

    fn constraint_count(&self) -> u32 {
        self.0.iter().map(|word| word.count_ones()).sum()
    }

    fn is_subset(&self, other: &Self) -> bool {
        self.0.iter().zip(&other.0).all(|(a, b)| a & !b == 0)
    }

    fn hamming_distance(&self, other: &Self) -> u32 {
        self.0.iter().zip(&other.0).map(|(a, b)| (a ^ b).count_ones()).sum()
    }
}

/// What the search does when it holds more candidate orders for one value of the key than its limit
/// allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OverflowPolicy {
    /// Replaces two partial linearizations by the intersection of their constraints. No valid
    /// linearization is lost, so a violation that is found is real.
    Merge,
    /// Drops the most constrained partial linearization. No invalid linearization is added, so a
    /// history that passes is linearizable.
    Drop,
}

/// The memory and work limits of one search pass over a history.
pub(super) struct SearchPassLimits<'a> {
    /// The max number of partial linearizations per state.
    pub(super) max_per_state: usize,
    pub(super) overflow_policy: OverflowPolicy,
    /// Whether some state exceeded its max number of partial linearizations. If none did, the verdict
    /// is exact.
    pub(super) has_overflowed: bool,
    pub(super) budget: &'a mut WorkBudget,
}

/// The partial linearizations that are still possible, grouped by the state of the key.
#[derive(Default)]
pub(super) struct Frontier {
    constraints_by_state: BTreeMap<ValueClass, Vec<ConstraintSet>>,
    /// The total size, in 64-bit words, of all constraint sets that were ever stored.
    total_words: usize,
}

impl Frontier {
    /// Adds a partial linearization. Returns the constraints that were stored, if any.
    pub(super) fn insert(
        &mut self,
        state: ValueClass,
        new_constraints: &ConstraintSet,
        limits: &mut SearchPassLimits<'_>,
    ) -> Result<Option<&ConstraintSet>, BudgetExhausted> {
        let stored_sets = self.constraints_by_state.entry(state).or_default();
        limits.budget.spend(
            WORK_UNITS_PER_VISIT
                + (stored_sets.len() + 1) * new_constraints.0.len().div_ceil(WORDS_PER_WORK_UNIT),
        )?;
        // The new partial linearization is redundant if a stored one has a subset of its constraints.
        if stored_sets.iter().any(|stored_constraints| stored_constraints.is_subset(new_constraints)) {
            return Ok(None);
        }
        stored_sets.retain(|stored_constraints| !new_constraints.is_subset(stored_constraints));
        let mut new_constraints = new_constraints.clone();
        if stored_sets.len() >= limits.max_per_state {
            limits.has_overflowed = true;
            let positions = 0..stored_sets.len();
            match limits.overflow_policy {
                OverflowPolicy::Merge => {
                    // There are too many partial linearizations for this state. Merge the new one with
                    // the most similar stored one, which discards the fewest constraints.
                    let most_similar_position = positions
                        .min_by_key(|&position| stored_sets[position].hamming_distance(&new_constraints))
                        .expect("width > 0");
                    new_constraints
                        .0
                        .iter_mut()
                        .zip(&stored_sets[most_similar_position].0)
                        .for_each(|(a, b)| *a &= b);
                    stored_sets.retain(|stored_constraints| !new_constraints.is_subset(stored_constraints));
                }
                OverflowPolicy::Drop => {
                    let most_constrained = positions
                        .max_by_key(|&position| stored_sets[position].constraint_count())
                        .expect("width > 0");
                    // If the new constraint set is the most constrained, drop it instead of a stored set.
                    if stored_sets[most_constrained].constraint_count() <= new_constraints.constraint_count()
                    {
                        return Ok(None);
                    }
                    stored_sets.swap_remove(most_constrained);
                }
            }
        }
        self.total_words += new_constraints.0.len();
        // Report the check as undecided rather than run out of memory.
        if self.total_words > MAX_FRONTIER_WORDS {
            return Err(BudgetExhausted);
        }
        stored_sets.push(new_constraints);
        Ok(stored_sets.last())
    }

    pub(super) fn contains(&self, state: ValueClass, constraints: &ConstraintSet) -> bool {
        self.constraints_by_state.get(&state).is_some_and(|stored_sets| stored_sets.contains(constraints))
    }

    pub(super) fn into_vec(self) -> Vec<(ValueClass, ConstraintSet)> {
        self.constraints_by_state
            .into_iter()
            .flat_map(|(state, constraint_sets)| {
                constraint_sets.into_iter().map(move |constraints| (state, constraints))
            })
            .collect()
    }
}
