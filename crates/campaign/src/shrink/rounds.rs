//! The order of the passes, and how they share the work.

use crate::shrink::Shrinker;
use crate::shrink::candidate::luck;

/// A plan that costs more than this is long.
const LONG: u64 = 90;

/// In each round, a pass may do one part in `GROWTH` of the work so far, and at least `FIRST_SHARE` steps.
const GROWTH: u64 = 6;
const FIRST_SHARE: u64 = 8_000;

/// While the best plan is long, these passes get enough work to repeat the drawn run this often.
const INVENT_RUNS: u64 = 40;
const RESEED_RUNS: u64 = 20;
const DDMIN_RUNS: u64 = 200;

/// Delta debugging gains little on a very long run, and must not starve the other passes.
const MAX_DDMIN: u64 = 300_000;

impl Shrinker<'_> {
    /// Runs rounds of all passes, each with a larger share than the one before, until the effort is spent.
    pub(super) fn search(&mut self) {
        for round in 0_u64.. {
            if self.is_over() {
                return;
            }
            let share = (self.pool.spent / GROWTH).max(FIRST_SHARE);
            let is_long = |shrinker: &Self| shrinker.best.cost > LONG || luck(&shrinker.best.plan) > 0;
            let runs = |shrinker: &Self, count: u64| share.max(count * u64::from(shrinker.drawn.seen.step));
            if is_long(self) {
                self.invent(round, runs(self, INVENT_RUNS * round.min(2)));
            } else if round.is_multiple_of(2) {
                self.invent(round, share);
            }
            if is_long(self) {
                self.within(runs(self, RESEED_RUNS), Self::reseed);
                self.within(runs(self, DDMIN_RUNS).min(MAX_DDMIN).max(2 * share), Self::take_apart);
            }
            if is_long(self) {
                self.within(share, |shrinker| shrinker.recast(round));
            }
            if self.best.cost < u64::MAX {
                self.improve(round, share);
            }
        }
    }
}
