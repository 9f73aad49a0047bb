//! Fuzzes the failing scenario again, with less load, for a seed that fails sooner.
//!
//! Removing an action from a long run shifts everything after it, so a failure that depends on timing resists
//! delta debugging. The scenario's own chaos often produces the same failure early in another run.

use crate::shrink::Shrinker;
use crate::shrink::annealing::KeyedRng;
use crate::shrink::candidate::cost;
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::draws::{Key, Purpose};
use whitewater_scenario::plan::{ClientPlan, Pace, Plan};

/// The factors by which clients are slowed down.
const SLOWDOWNS: [u64; 4] = [1, 3, 10, 30];

impl Shrinker<'_> {
    /// Searches for seeds that fail sooner, until the pass has used up its work.
    pub(super) fn reseed(&mut self) {
        self.current = self.seeded.clone();
        let original = self.original.clone();
        // Only a scenario with random faults gets a different fault schedule from another seed.
        while !self.is_exhausted() && !original.chaos.is_empty() {
            let (plan, failure) = (self.current.plan.clone(), self.current.failure);
            // Require a gain of a quarter of the steps, so that the pass is not spent on small gains.
            let max_cost = cost(&plan, failure) - u64::from(failure.step) / 4;
            let key = Key::new(original.seed, Purpose::Scenario, 1 << 30);
            let is_stall = self.target.is_stall();
            let mut candidates = (self.next_reseed..).map(|index| {
                let mut rng = KeyedRng::new(key.subkey(index));
                let base = if rng.below(2) == 0 { &plan } else { &original };
                // A stall only shows after the faults end, so it can occur sooner only in a shorter run.
                let run_for =
                    if is_stall { base.run_for / rng.choose(&[1, 2, 4, 8]) } else { original.run_for };
                Plan { run_for, settles: is_stall, ..with_lighter_load(base, &mut rng) }
            });
            let spent = self.pool.spent;
            let accepted = self.accept_first(&mut candidates, max_cost);
            // Advance by the work spent, which unlike the number of candidates drawn does not depend on how
            // far the threads ran ahead.
            self.next_reseed += self.pool.spent - spent;
            if accepted.is_some() {
                self.seeded = self.current.clone();
            }
        }
    }
}

/// The plan with another seed, and perhaps slower clients.
fn with_lighter_load(plan: &Plan, rng: &mut KeyedRng) -> Plan {
    let slowdown = rng.choose(&SLOWDOWNS);
    let clients = plan.clients.iter().map(|clients| slow_down(clients, slowdown)).collect();
    Plan { seed: rng.draw(), clients, ..plan.clone() }
}

fn slow_down(clients: &ClientPlan, factor: u64) -> ClientPlan {
    let stretch = |pause: &Distribution| {
        // The lower bound of 1 ms ensures that clients without a pause are slowed down too.
        let median = pause.sample(1 << 31).max(1_000_000);
        if factor == 1 {
            pause.clone()
        } else {
            Distribution::uniform(0, median.saturating_mul(2 * factor).min(1 << 32))
        }
    };
    let pace = match &clients.pace {
        Pace::Every(pause) => Pace::Every(stretch(pause)),
        Pace::Think(pause) => Pace::Think(stretch(pause)),
    };
    ClientPlan { pace, ..clients.clone() }
}
