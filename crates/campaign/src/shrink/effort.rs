//! Decides when shrinking stops.
//!
//! Work is counted in simulation steps, and shrinking stops only at fixed totals, called stopping
//! points. The sequence of plans tried does not depend on the budget. A larger budget therefore
//! passes every stopping point of a smaller one, and cannot end with a worse result.

/// The smallest number of simulated steps after which shrinking may stop. Each later stopping point is
/// 1.5 times the previous one.
const FIRST_STOPPING_POINT: u64 = 10_000;

/// When the shrinker finds a significantly smaller plan, it keeps searching for at most this many
/// further runs of that plan's length.
const MAX_EXTRA_RUNS: u64 = 3_000;
/// When the shrinker finds a significantly smaller plan, it is allowed one extra run for every this
/// many simulation steps in the user's budget.
const BUDGET_PER_EXTRA_RUN: u64 = 200;

/// Finding a smaller plan whose cost (size) is this value extends shrinking by the user's whole budget.
/// A plan with a lower cost extends shrinking by a proportional share of the budget.
const PLAN_COST_FOR_FULL_BUDGET: u64 = 600;

/// A smaller plan extends shrinking only if it lowers the cost (the plan's size) by at least 1/25.
const MIN_IMPROVEMENT_DIVISOR: u64 = 25;

/// The limit on shrinking work, in simulation steps. Each significant improvement of the plan extends
/// the limit, up to the user's budget.
#[derive(Clone, Copy, Debug)]
pub(super) struct WorkBudget {
    /// The maximum number of simulation steps: the user's budget, rounded down to a total at which
    /// shrinking may stop.
    max_work: u64,
    /// The size of the smallest plan when the shrinker last made it significantly smaller.
    cost_after_last_improvement: u64,
    /// The total work, in simulation steps, after which shrinking stops. A significant improvement of
    /// the plan raises it.
    work_limit: u64,
}

impl WorkBudget {
    pub(super) fn new(budget: u64) -> Self {
        // Shrinking stops only at fixed step totals, so round the budget down to the nearest one.
        let work_limit = stopping_points().take_while(|stopping_point| *stopping_point <= budget).last();
        let work_limit = work_limit.unwrap_or(FIRST_STOPPING_POINT);
        Self { max_work: work_limit, cost_after_last_improvement: u64::MAX, work_limit }
    }

    /// The total work, in simulation steps, after which shrinking stops unless the plan improves first.
    pub(super) fn work_limit(self) -> u64 {
        self.work_limit
    }

    /// Records that the shrinker found a smaller failing plan, of size `plan_cost`, after `work_spent`
    /// simulation steps. May raise the work limit.
    pub(super) fn record_improvement(&mut self, plan_cost: u64, work_spent: u64) {
        // Ignore tiny improvements. If they extended the search, shrinking would always use the whole
        // budget.
        if plan_cost
            <= self.cost_after_last_improvement - self.cost_after_last_improvement / MIN_IMPROVEMENT_DIVISOR
        {
            // A costlier plan has more room for improvement and takes longer to run, so extend the search
            // in proportion to the plan's cost.
            let budget_share = (self.max_work / PLAN_COST_FOR_FULL_BUDGET).saturating_mul(plan_cost);
            let extra_work = MAX_EXTRA_RUNS
                .min(self.max_work / BUDGET_PER_EXTRA_RUN)
                .saturating_mul(plan_cost)
                .saturating_add(budget_share);
            self.cost_after_last_improvement = plan_cost;
            self.work_limit = next_stopping_point(work_spent.saturating_add(extra_work)).min(self.max_work);
        }
    }
}

/// Returns the first total work above `work_spent`, in simulation steps, at which shrinking may stop.
pub(super) fn next_stopping_point(work_spent: u64) -> u64 {
    stopping_points().find(|stopping_point| *stopping_point > work_spent).unwrap_or(u64::MAX)
}

fn stopping_points() -> impl Iterator<Item = u64> {
    std::iter::successors(Some(FIRST_STOPPING_POINT), |previous| previous.checked_add(previous / 2))
}
