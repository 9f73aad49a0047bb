//! Decides the order in which the `run` and `fuzz` commands execute seeds.
//!
//! `fuzz` takes one seed of each scenario in turn, so no scenario waits for another. `test` gives each the same number of steps
//! instead, so its first runs are the short ones. `run` finishes one scenario before the next, so that results can be printed
//! early. All take the lowest seeds first, so the runs of an interrupted campaign form a seed range that can be repeated.

use crate::jobs::seeds::SeedRange;
use crate::jobs::shard::Shard;

/// The queue of remaining runs, as pairs of scenario and seed. Its order depends only on which seeds were taken.
#[derive(Clone, Debug)]
pub struct SeedQueue {
    shard: Shard,
    scenarios: Vec<ScenarioSeeds>,
}

#[derive(Clone, Copy, Debug)]
struct ScenarioSeeds {
    seeds: SeedRange,
    /// How many of them belong to the shard.
    count: u128,
    taken: u64,
    cost_per_run: u64,
}

impl SeedQueue {
    /// Creates a queue with all runs of this shard. Each scenario has its seeds, and the relative cost of one run.
    #[must_use]
    pub fn new(scenarios: impl IntoIterator<Item = (SeedRange, u64)>, shard: Shard) -> Self {
        let untouched = |(seeds, cost_per_run)| ScenarioSeeds {
            seeds,
            count: shard.count(seeds),
            taken: 0,
            cost_per_run,
        };
        Self { shard, scenarios: scenarios.into_iter().map(untouched).collect() }
    }

    /// The number of runs in total.
    #[must_use]
    pub fn total(&self) -> u128 {
        self.scenarios.iter().map(|scenario| scenario.count).sum()
    }

    /// Removes the next `count` seeds of a scenario from the queue, so that a resumed campaign does not
    /// run them again.
    pub fn skip(&mut self, scenario_index: usize, count: u64) {
        self.scenarios[scenario_index].taken += count;
    }

    /// Takes the next run, from the scenario that will then have cost the least. Returns its index and the seed.
    pub fn take(&mut self) -> Option<(usize, u64)> {
        self.take_first_by(|scenario| (u128::from(scenario.taken) + 1) * u128::from(scenario.cost_per_run))
    }

    /// Like [`SeedQueue::take`], but takes all seeds of one scenario before moving to the next scenario.
    pub(crate) fn take_in_scenario_order(&mut self) -> Option<(usize, u64)> {
        self.take_first_by(|_| 0)
    }

    fn take_first_by(&mut self, rank: impl Fn(&ScenarioSeeds) -> u128) -> Option<(usize, u64)> {
        let scenarios = self.scenarios.iter_mut().enumerate();
        let unfinished = scenarios.filter(|(_, scenario)| u128::from(scenario.taken) < scenario.count);
        let (scenario_index, scenario) = unfinished.min_by_key(|(_, scenario)| rank(scenario))?;
        let seed = self.shard.seed(scenario.seeds, scenario.taken).expect("the scenario has seeds left");
        scenario.taken += 1;
        Some((scenario_index, seed))
    }

    /// The range of a scenario's seeds up to the last seed taken from the queue. `None` if no seed of
    /// that scenario was taken.
    #[must_use]
    pub fn taken_seeds(&self, scenario_index: usize) -> Option<SeedRange> {
        let ScenarioSeeds { seeds, taken, .. } = self.scenarios[scenario_index];
        seeds.up_to(self.shard.seed(seeds, taken.checked_sub(1)?)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seed_queue_alternates_between_scenarios_until_seeds_are_exhausted() {
        let seeds = ["1..3", "8..8", "5..6"].map(|seeds| (seeds.parse().unwrap(), 1));
        let mut queue = SeedQueue::new(seeds, Shard::WHOLE);
        assert_eq!((queue.total(), queue.taken_seeds(0)), (6, None));
        let runs: Vec<_> = std::iter::from_fn(|| queue.take()).collect();
        assert_eq!(runs, [(0, 1), (1, 8), (2, 5), (0, 2), (2, 6), (0, 3)]);
        assert_eq!(queue.taken_seeds(2), "5..6".parse().ok());
    }

    #[test]
    fn cheap_runs_come_first() {
        let scenarios = [("1..2", 25), ("1..6", 10)].map(|(seeds, cost)| (seeds.parse().unwrap(), cost));
        let mut queue = SeedQueue::new(scenarios, Shard::WHOLE);
        let order = Vec::from_iter(std::iter::from_fn(|| queue.take()).map(|(scenario, _)| scenario));
        assert_eq!(order, [1, 1, 0, 1, 1, 0, 1, 1]);
    }

    #[test]
    fn sequential_order_exhausts_one_scenario_before_starting_the_next() {
        let mut queue =
            SeedQueue::new(["1..3", "8..8", "5..6"].map(|seeds| (seeds.parse().unwrap(), 1)), Shard::WHOLE);
        let runs: Vec<_> = std::iter::from_fn(|| queue.take_in_scenario_order()).collect();
        assert_eq!(runs, [(0, 1), (0, 2), (0, 3), (1, 8), (2, 5), (2, 6)]);
    }

    #[test]
    fn resumed_queue_keeps_its_order() {
        let fresh_queue = SeedQueue::new(
            [("1,4,9", 2), ("8..8", 3), ("5..7", 1)].map(|(seeds, cost)| (seeds.parse().unwrap(), cost)),
            Shard::WHOLE,
        );
        let take_all = |mut queue: SeedQueue| std::iter::from_fn(move || queue.take()).collect::<Vec<_>>();
        let runs = take_all(fresh_queue.clone());
        for completed_count in 0..=runs.len() {
            let mut resumed_queue = fresh_queue.clone();
            runs[..completed_count]
                .iter()
                .for_each(|(scenario_index, _)| resumed_queue.skip(*scenario_index, 1));
            assert_eq!(take_all(resumed_queue), runs[completed_count..]);
        }
    }

    #[test]
    fn sharded_queue_yields_only_that_shards_seeds() {
        let mut queue = SeedQueue::new([("1..8".parse().unwrap(), 1)], "2/3".parse().unwrap());
        assert_eq!((queue.total(), queue.take(), queue.take()), (3, Some((0, 2)), Some((0, 5))));
        assert_eq!(queue.taken_seeds(0), "1..5".parse().ok());
        queue.skip(0, 1);
        assert_eq!((queue.taken_seeds(0), queue.take()), ("1..8".parse().ok(), None));
    }
}
