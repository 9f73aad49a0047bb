//! A bounded set of partial linearizations.
//!
//! A partial linearization is a state and a set of constraints on the future. If two have the same state and
//! the constraints of one are a subset of the other's, the other is redundant.

use super::Undecided;
use super::states::State;
use std::collections::BTreeMap;

/// The units of work in a step. One unit is about one comparison of two small sets.
pub(super) const UNITS_PER_STEP: usize = 32;

/// The fixed cost, in units, of creating or looking up one partial linearization.
pub(super) const VISIT_COST: usize = UNITS_PER_STEP / 4;

/// The words of a set that one unit of work compares.
const WORDS_PER_UNIT: usize = 8;

const WORD_BITS: usize = u64::BITS as usize;

/// Limits the constraints of one frontier to 128 MiB.
const MAX_WORDS: usize = 1 << 24;

/// The work that a search may still do.
pub(super) struct Budget(u64);

impl Budget {
    pub(super) fn new(steps: u64) -> Self {
        Self(steps.saturating_mul(UNITS_PER_STEP as u64))
    }

    pub(super) fn steps(&self) -> u64 {
        self.0 / UNITS_PER_STEP as u64
    }

    pub(super) fn spend(&mut self, units: usize) -> Result<(), Undecided> {
        self.0 = self.0.saturating_sub(units as u64);
        if self.0 == 0 { Err(Undecided) } else { Ok(()) }
    }
}

/// A set of constraints, one bit each.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Constraints(Box<[u64]>);

impl Constraints {
    pub(super) fn none(bits: usize) -> Self {
        Self(vec![0; bits.div_ceil(WORD_BITS)].into())
    }

    pub(super) fn has(&self, bit: usize) -> bool {
        self.0[bit / WORD_BITS] >> (bit % WORD_BITS) & 1 == 1
    }

    pub(super) fn add(&mut self, bit: usize) {
        self.0[bit / WORD_BITS] |= 1 << (bit % WORD_BITS);
    }

    pub(super) fn remove(&mut self, bit: usize) {
        self.0[bit / WORD_BITS] &= !(1 << (bit % WORD_BITS));
    }

    fn count(&self) -> u32 {
        self.0.iter().map(|word| word.count_ones()).sum()
    }

    fn is_subset(&self, other: &Self) -> bool {
        self.0.iter().zip(&other.0).all(|(a, b)| a & !b == 0)
    }

    fn distance(&self, other: &Self) -> u32 {
        self.0.iter().zip(&other.0).map(|(a, b)| (a ^ b).count_ones()).sum()
    }
}

/// What happens when a state has too many partial linearizations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Overflow {
    /// Two are replaced by their common constraints. No linearization is lost, so a violation is certain.
    Merge,
    /// The most constrained one is dropped. No linearization is invented, so a pass is certain.
    Drop,
}

/// The limits of one sweep.
pub(super) struct Limits<'a> {
    /// The max number of partial linearizations per state.
    pub(super) width: usize,
    pub(super) overflow: Overflow,
    /// If the width was never exceeded, either result is certain.
    pub(super) overflowed: bool,
    pub(super) budget: &'a mut Budget,
}

/// Partial linearizations by state.
#[derive(Default)]
pub(super) struct Frontier {
    by_state: BTreeMap<State, Vec<Constraints>>,
    /// The size of all constraints that were ever stored.
    words: usize,
}

impl Frontier {
    /// Adds a partial linearization. Returns the constraints that were stored, if any.
    pub(super) fn insert(
        &mut self,
        state: State,
        new: &Constraints,
        limits: &mut Limits<'_>,
    ) -> Result<Option<&Constraints>, Undecided> {
        let existing = self.by_state.entry(state).or_default();
        limits.budget.spend(VISIT_COST + (existing.len() + 1) * new.0.len().div_ceil(WORDS_PER_UNIT))?;
        // A partial linearization with fewer constraints allows every future that this one does.
        if existing.iter().any(|old| old.is_subset(new)) {
            return Ok(None);
        }
        existing.retain(|old| !new.is_subset(old));
        let mut new = new.clone();
        if existing.len() >= limits.width {
            limits.overflowed = true;
            let rows = 0..existing.len();
            match limits.overflow {
                Overflow::Merge => {
                    // Merging with the nearest set discards the fewest constraints.
                    let nearest = rows.min_by_key(|&row| existing[row].distance(&new)).expect("width > 0");
                    new.0.iter_mut().zip(&existing[nearest].0).for_each(|(a, b)| *a &= b);
                    existing.retain(|old| !new.is_subset(old));
                }
                Overflow::Drop => {
                    let worst = rows.max_by_key(|&row| existing[row].count()).expect("width > 0");
                    // The new one is the most constrained, so it is the one to drop.
                    if existing[worst].count() <= new.count() {
                        return Ok(None);
                    }
                    existing.swap_remove(worst);
                }
            }
        }
        self.words += new.0.len();
        // Give up rather than exhaust memory.
        if self.words > MAX_WORDS {
            return Err(Undecided);
        }
        existing.push(new);
        Ok(existing.last())
    }

    pub(super) fn contains(&self, state: State, constraints: &Constraints) -> bool {
        self.by_state.get(&state).is_some_and(|existing| existing.contains(constraints))
    }

    pub(super) fn into_vec(self) -> Vec<(State, Constraints)> {
        self.by_state
            .into_iter()
            .flat_map(|(state, sets)| sets.into_iter().map(move |set| (state, set)))
            .collect()
    }
}
