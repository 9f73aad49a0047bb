//! Decides when shrinking stops.
//!
//! The sequence of candidates does not depend on the budget, and shrinking stops only at a checkpoint. A larger
//! budget therefore passes through every checkpoint of a smaller one, and cannot end with a worse result.

/// The first checkpoint, in steps of work. Each later one is half as far again.
const FIRST_CHECKPOINT: u64 = 10_000;

/// Without a gain, the search continues for one run of the best plan per `BUDGET_PER_RUN` steps of the budget, and
/// at most for `PATIENCE_RUNS`.
const PATIENCE_RUNS: u64 = 3_000;
const BUDGET_PER_RUN: u64 = 200;

/// A plan of this cost gets the whole budget in addition, and a cheaper one its share.
const LONG_COST: u64 = 600;

/// An improvement counts as a gain if it saves one part in this many.
const GAIN: u64 = 25;

/// The work done and the work allowed, in steps.
#[derive(Clone, Copy, Debug)]
pub(super) struct Effort {
    /// The last checkpoint within the user's budget.
    budget: u64,
    /// The cost after the last gain.
    cost: u64,
    /// The checkpoint at which shrinking stops unless there is another gain.
    end: u64,
}

impl Effort {
    pub(super) fn new(budget: u64) -> Self {
        let end = checkpoints().take_while(|checkpoint| *checkpoint <= budget).last();
        let end = end.unwrap_or(FIRST_CHECKPOINT);
        Self { budget: end, cost: u64::MAX, end }
    }

    /// The amount of work at which shrinking stops, unless a better plan is found first.
    pub(super) fn end(self) -> u64 {
        self.end
    }

    /// Notes that a plan of this cost was found after `spent` steps.
    pub(super) fn improved(&mut self, cost: u64, spent: u64) {
        if cost <= self.cost - self.cost / GAIN {
            let share = (self.budget / LONG_COST).saturating_mul(cost);
            let patience =
                PATIENCE_RUNS.min(self.budget / BUDGET_PER_RUN).saturating_mul(cost).saturating_add(share);
            self.cost = cost;
            self.end = next_checkpoint(spent.saturating_add(patience)).min(self.budget);
        }
    }
}

/// The first checkpoint after `spent`.
pub(super) fn next_checkpoint(spent: u64) -> u64 {
    checkpoints().find(|checkpoint| *checkpoint > spent).unwrap_or(u64::MAX)
}

fn checkpoints() -> impl Iterator<Item = u64> {
    std::iter::successors(Some(FIRST_CHECKPOINT), |last| last.checked_add(last / 2))
}
