//! A shrinking pass that fuzzes the failing scenario again, with less client load, to find a seed that
//! fails sooner.
//!
//! Removing an action from a long run changes the timing of everything after that action, so delta
//! debugging works poorly on a timing-dependent failure. With another seed, the scenario's random
//! faults often produce the same failure early in the run.

use crate::shrink::annealing::KeyedRng;
use crate::shrink::candidate::plan_cost;
use crate::shrink::{MIN_RUN_FOR, Shrinker};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::draws::{Key, KeyPurpose};
use whitewater_scenario::plan::{ClientPacing, ClientPlan, Plan};

/// The factors by which clients are slowed down.
const CLIENT_SLOWDOWN_FACTORS: [u64; 4] = [1, 3, 10, 30];

impl Shrinker<'_> {
    /// Searches for seeds that fail sooner, until the pass has used up its work.
    pub(super) fn search_for_earlier_failing_seed(&mut self) {
        self.current = self.shortest_random_run.clone();
        let original_plan = self.original_plan.clone();
        // Only a scenario with random faults gets a different fault schedule from another seed.
        while !self.is_out_of_work() && !original_plan.chaos.is_empty() {
            let (plan, failure_point) = (self.current.plan.clone(), self.current.failure_point);
            // Accept another seed only if it shrinks the run by at least a quarter of its steps, so
            // that the budget is not spent on small improvements.
            let max_cost = plan_cost(&plan, failure_point) - u64::from(failure_point.step) / 4;
            let rng_key = Key::new(original_plan.seed, KeyPurpose::Scenario, 1 << 30);
            let is_stall = self.target_failure.is_stall();
            let mut candidates = (self.next_variation_index..).map(|variation_index| {
                let mut rng = KeyedRng::new(rng_key.subkey(variation_index));
                let base_plan = if rng.next_below(2) == 0 { &plan } else { &original_plan };
                // A stall is detected only after the faults end, so shorten the run to detect it sooner.
                let run_duration = if is_stall {
                    MIN_RUN_FOR.max(base_plan.run_for / rng.choose(&[1, 2, 4, 8]))
                } else {
                    original_plan.run_for
                };
                Plan { run_for: run_duration, settles: is_stall, ..with_lighter_load(base_plan, &mut rng) }
            });
            let work_spent_before = self.runner_pool.work_spent;
            let accepted_index = self.accept_first_cheaper(&mut candidates, max_cost);
            // Advance the index of the next seed to try by the simulation steps spent, so that the next
            // search tries new seeds. The number of candidates drawn cannot be used, because it depends
            // on the number of threads.
            self.next_variation_index += self.runner_pool.work_spent - work_spent_before;
            if accepted_index.is_some() {
                self.shortest_random_run = self.current.clone();
            }
        }
    }
}

/// Returns the plan with a new random seed and with its clients slowed down by a random factor, which
/// may be 1.
fn with_lighter_load(plan: &Plan, rng: &mut KeyedRng) -> Plan {
    let slowdown_factor = rng.choose(&CLIENT_SLOWDOWN_FACTORS);
    let clients =
        plan.clients.iter().map(|client_plan| slow_down_clients(client_plan, slowdown_factor)).collect();
    Plan { seed: rng.next_u64(), clients, ..plan.clone() }
}

fn slow_down_clients(client_plan: &ClientPlan, factor: u64) -> ClientPlan {
    let lengthen_pause = |pause: &Distribution| {
        // The lower bound of 1 ms ensures that clients without a pause are slowed down too.
        let median_pause = pause.sample(1 << 31).max(1_000_000);
        if factor == 1 {
            pause.clone()
        } else {
            Distribution::uniform(0, median_pause.saturating_mul(2 * factor).min(1 << 32))
        }
    };
    let pace = match &client_plan.pace {
        ClientPacing::Every(pause) => ClientPacing::Every(lengthen_pause(pause)),
        ClientPacing::Think(pause) => ClientPacing::Think(lengthen_pause(pause)),
    };
    ClientPlan { pace, ..client_plan.clone() }
}
