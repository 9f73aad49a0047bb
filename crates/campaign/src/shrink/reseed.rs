//! Fuzzes the failing scenario again, with less load, for a seed that fails sooner.
//!
//! Removing an action from a long run shifts everything after it, so a failure that depends on timing resists
//! delta debugging. The scenario's own chaos often produces the same failure early in another run.

use crate::shrink::Shrinker;
use crate::shrink::candidate::cost;
use crate::shrink::search::Dice;
use whitewater_scenario::chance::{Key, Purpose};
use whitewater_scenario::distribution::Distribution;
use whitewater_scenario::plan::{ClientPlan, Pace, Plan};

/// The factors by which clients are slowed down.
const SLOWDOWNS: [u64; 4] = [1, 3, 10, 30];

impl Shrinker<'_> {
    /// Replaces the drawn run by shorter ones, until the work allowed is done.
    pub(super) fn reseed(&mut self) {
        self.now = self.drawn.clone();
        let original = self.original.clone();
        while !self.is_over() && !original.chaos.is_empty() {
            let (plan, seen) = (self.now.plan.clone(), self.now.seen);
            let below = cost(&plan, seen) - u64::from(seen.step) / 4;
            let key = Key::new(original.seed, Purpose::Scenario, 1 << 30);
            let is_stall = self.goal.is_stall();
            let mut runs = (self.reseeds..).map(|number| {
                let mut dice = Dice::new(key.subkey(number));
                let base = if dice.below(2) == 0 { &plan } else { &original };
                let run_for = if is_stall { base.run_for / dice.of(&[1, 2, 4, 8]) } else { original.run_for };
                Plan { run_for, settles: is_stall, ..lighter(base, &mut dice) }
            });
            let spent = self.pool.spent;
            let taken = self.take(&mut runs, below);
            // The number of misses depends on how far the threads ran ahead, but the work that counts does not.
            self.reseeds += self.pool.spent - spent;
            if taken.is_some() {
                self.drawn = self.now.clone();
            }
        }
    }
}

/// The plan with another seed, and perhaps slower clients.
fn lighter(plan: &Plan, dice: &mut Dice) -> Plan {
    let slowdown = dice.of(&SLOWDOWNS);
    let clients = plan.clients.iter().map(|clients| slower(clients, slowdown)).collect();
    Plan { seed: dice.draw(), clients, ..plan.clone() }
}

fn slower(clients: &ClientPlan, factor: u64) -> ClientPlan {
    let stretch = |pause: &Distribution| {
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
