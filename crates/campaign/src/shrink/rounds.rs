//! Runs the shrinking passes in rounds, and divides the work budget among the passes.

use crate::shrink::Shrinker;
use crate::shrink::candidate::randomness_cost;

/// If the cost (size) of the smallest failing plan exceeds this, the shrinker also runs its expensive
/// passes, such as the seed search and delta debugging.
const LONG_PLAN_COST: u64 = 90;

/// In each round, a shrinking pass may use 1/`PASS_WORK_DIVISOR` of the total work so far, but at least
/// `MIN_PASS_WORK` simulation steps.
const PASS_WORK_DIVISOR: u64 = 6;
const MIN_PASS_WORK: u64 = 8_000;

/// While the smallest failing plan is still long, three shrinking passes get a larger budget: random
/// plans, seed search and delta debugging. Each constant gives the budget of one pass, as a number of
/// repetitions of the shortest randomly generated failing run.
const RANDOM_PLAN_PASS_RUNS: u64 = 40;
const SEED_SEARCH_PASS_RUNS: u64 = 20;
const DDMIN_PASS_RUNS: u64 = 200;

/// The limit, in simulation steps, on the work that delta debugging gets for a very long run. It gains
/// little on such a run, and must not starve the other shrinking passes.
const MAX_DDMIN_WORK: u64 = 300_000;

impl Shrinker<'_> {
    /// Runs rounds of all passes, each with a larger share of work, until the budget is spent.
    pub(super) fn run_rounds(&mut self) {
        for round in 0_u64.. {
            if self.is_out_of_work() {
                return;
            }
            let work_per_pass = (self.runner_pool.work_spent / PASS_WORK_DIVISOR).max(MIN_PASS_WORK);
            // This is a closure so that it is evaluated again after each pass, which may have shortened
            // the best plan.
            let is_best_plan_long = |shrinker: &Self| {
                shrinker.best.cost > LONG_PLAN_COST || randomness_cost(&shrinker.best.plan) > 0
            };
            let budget_for_runs = |shrinker: &Self, run_count: u64| {
                work_per_pass.max(run_count * u64::from(shrinker.shortest_random_run.failure_point.step))
            };
            if is_best_plan_long(self) {
                self.try_random_plans(round, budget_for_runs(self, RANDOM_PLAN_PASS_RUNS * round.min(2)));
            } else if round.is_multiple_of(2) {
                self.try_random_plans(round, work_per_pass);
            }
            if is_best_plan_long(self) {
                self.run_with_work_limit(
                    budget_for_runs(self, SEED_SEARCH_PASS_RUNS),
                    Self::search_for_earlier_failing_seed,
                );
                self.run_with_work_limit(
                    budget_for_runs(self, DDMIN_PASS_RUNS).min(MAX_DDMIN_WORK).max(2 * work_per_pass),
                    Self::script_then_remove_actions,
                );
            }
            if is_best_plan_long(self) {
                self.run_with_work_limit(work_per_pass, |shrinker| {
                    shrinker.retry_without_message_faults(round)
                });
            }
            // Annealing needs a starting point, and there is none until a candidate has been accepted.
            if self.best.cost < u64::MAX {
                self.anneal_best_plan(round, work_per_pass);
            }
        }
    }
}
