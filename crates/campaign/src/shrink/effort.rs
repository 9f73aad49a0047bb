//! Decides when shrinking stops.
//!
//! The sequence of candidates does not depend on the budget, and shrinking stops only at a checkpoint. A larger
//! budget therefore passes through every checkpoint of a smaller one, and cannot end with a worse result.

/// The first checkpoint, in steps of work. Each later one is 1.5 times the previous one.
const FIRST_CHECKPOINT: u64 = 10_000;

/// After a significant gain, the search may continue for the work of one run of the best plan per
/// `BUDGET_PER_RUN` steps of budget, but at most `MAX_RUNS_WITHOUT_GAIN` runs.
const MAX_RUNS_WITHOUT_GAIN: u64 = 3_000;
const BUDGET_PER_RUN: u64 = 200;

/// The plan cost at which a gain extends the search by the whole budget. A gain to a cheaper plan
/// extends it by a proportional share.
const FULL_BUDGET_COST: u64 = 600;

/// An improvement is significant if it lowers the cost by at least 1/25.
const MIN_GAIN_DIVISOR: u64 = 25;

/// The limit on shrinking work, in steps. Significant gains extend it, up to the user's budget.
#[derive(Clone, Copy, Debug)]
pub(super) struct WorkBudget {
    /// The last checkpoint within the user's budget.
    max_limit: u64,
    /// The cost after the last gain.
    cost: u64,
    /// The checkpoint at which shrinking stops unless there is another gain.
    limit: u64,
}

impl WorkBudget {
    pub(super) fn new(budget: u64) -> Self {
        // Shrinking stops only at a checkpoint, so round the budget down to one.
        let limit = checkpoints().take_while(|checkpoint| *checkpoint <= budget).last();
        let limit = limit.unwrap_or(FIRST_CHECKPOINT);
        Self { max_limit: limit, cost: u64::MAX, limit }
    }

    /// The amount of work at which shrinking stops, unless a better plan is found first.
    pub(super) fn limit(self) -> u64 {
        self.limit
    }

    /// Records that a plan of this cost was found after `spent` steps of work.
    pub(super) fn record_improvement(&mut self, cost: u64, spent: u64) {
        // Tiny improvements do not extend the search, or it would always use the whole budget.
        if cost <= self.cost - self.cost / MIN_GAIN_DIVISOR {
            // A costlier plan has more room for improvement and takes longer to run, so it gets more work.
            let budget_share = (self.max_limit / FULL_BUDGET_COST).saturating_mul(cost);
            let allowance = MAX_RUNS_WITHOUT_GAIN
                .min(self.max_limit / BUDGET_PER_RUN)
                .saturating_mul(cost)
                .saturating_add(budget_share);
            self.cost = cost;
            self.limit = next_checkpoint(spent.saturating_add(allowance)).min(self.max_limit);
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
