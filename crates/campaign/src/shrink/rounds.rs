//! The order of the passes, and how they share the work.

use crate::shrink::Shrinker;
use crate::shrink::candidate::randomness_cost;

/// The cost above which the best plan counts as long and gets the more expensive passes.
const LONG_PLAN_COST: u64 = 90;

/// In each round, a pass may do 1/`SHARE_DIVISOR` of the work so far, and at least `MIN_SHARE` steps.
const SHARE_DIVISOR: u64 = 6;
const MIN_SHARE: u64 = 8_000;

/// While the best plan is long, these passes get enough work for this many runs of the seeded plan.
const RANDOM_PLAN_RUNS: u64 = 40;
const RESEED_RUNS: u64 = 20;
const DDMIN_RUNS: u64 = 200;

/// Delta debugging gains little on a very long run, and must not starve the other passes.
const MAX_DDMIN_WORK: u64 = 300_000;

impl Shrinker<'_> {
    /// Runs rounds of all passes, each with a larger share of work, until the budget is spent.
    pub(super) fn run_rounds(&mut self) {
        for round in 0_u64.. {
            if self.is_exhausted() {
                return;
            }
            let share = (self.pool.spent / SHARE_DIVISOR).max(MIN_SHARE);
            // Each pass may improve the best plan, so this is evaluated again before the next one.
            let is_long = |shrinker: &Self| {
                shrinker.best.cost > LONG_PLAN_COST || randomness_cost(&shrinker.best.plan) > 0
            };
            let work_for_runs =
                |shrinker: &Self, count: u64| share.max(count * u64::from(shrinker.seeded.failure.step));
            if is_long(self) {
                self.try_random_plans(round, work_for_runs(self, RANDOM_PLAN_RUNS * round.min(2)));
            } else if round.is_multiple_of(2) {
                self.try_random_plans(round, share);
            }
            if is_long(self) {
                self.with_budget(work_for_runs(self, RESEED_RUNS), Self::reseed);
                self.with_budget(
                    work_for_runs(self, DDMIN_RUNS).min(MAX_DDMIN_WORK).max(2 * share),
                    Self::script_and_reduce,
                );
            }
            if is_long(self) {
                self.with_budget(share, |shrinker| shrinker.replace_message_faults(round));
            }
            // Annealing needs a starting point, and there is none until a candidate has been accepted.
            if self.best.cost < u64::MAX {
                self.anneal_best(round, share);
            }
        }
    }
}
