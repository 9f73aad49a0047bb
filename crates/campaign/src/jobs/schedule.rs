//! The seed scheduler of `run` and `fuzz`.
//!
//! `fuzz` takes one seed of each scenario in turn, so no scenario waits for another. `run` finishes one
//! scenario before the next, so it can print results early. Both take the lowest seeds first: if a campaign
//! ends early, the same runs can be repeated.

use crate::jobs::seeds::SeedRange;
use crate::jobs::shard::Shard;

#[doc(hidden)]
pub use crate::compat::schedule::*;

/// The queue of remaining runs, as pairs of scenario and seed.
#[derive(Clone, Debug)]
pub struct SeedQueue {
    shard: Shard,
    /// For each scenario, its seeds and how many of them were taken.
    scenarios: Vec<(SeedRange, u64)>,
    /// The index of the next scenario.
    next_scenario: usize,
}

impl SeedQueue {
    /// Creates a queue with all runs of this shard.
    #[must_use]
    pub fn new(seeds: impl IntoIterator<Item = SeedRange>, shard: Shard) -> Self {
        Self { shard, scenarios: seeds.into_iter().map(|seeds| (seeds, 0)).collect(), next_scenario: 0 }
    }

    /// The number of runs in total.
    #[must_use]
    pub fn total(&self) -> u128 {
        self.scenarios.iter().map(|(seeds, _)| self.shard.count(*seeds)).sum()
    }

    /// Marks the next `count` runs of a scenario as done.
    pub fn skip(&mut self, index: usize, count: u64) {
        self.scenarios[index].1 += count;
    }

    /// After [`SeedQueue::skip`], selects the scenario that an uninterrupted campaign would run next.
    pub(crate) fn restore_round_robin(&mut self) {
        let unfinished = self
            .scenarios
            .iter()
            .enumerate()
            .filter(|(_, entry)| self.shard.seed(entry.0, entry.1).is_some());
        self.next_scenario = unfinished.min_by_key(|(_, (_, taken))| *taken).map_or(0, |(index, _)| index);
    }

    /// Takes the next run. Returns the index of its scenario and its seed.
    pub fn take(&mut self) -> Option<(usize, u64)> {
        for _ in 0..self.scenarios.len() {
            let index = self.next_scenario;
            self.next_scenario = (self.next_scenario + 1) % self.scenarios.len();
            let (seeds, taken) = &mut self.scenarios[index];
            if let Some(seed) = self.shard.seed(*seeds, *taken) {
                *taken += 1;
                return Some((index, seed));
            }
        }
        None
    }

    /// Like [`SeedQueue::take`], but stays with a scenario until it has no seeds left.
    pub(crate) fn take_sequentially(&mut self) -> Option<(usize, u64)> {
        self.take().inspect(|(index, _)| self.next_scenario = *index)
    }

    /// The seeds of a scenario up to the last one that was taken. `None` if none was taken.
    #[must_use]
    pub fn taken_seeds(&self, index: usize) -> Option<SeedRange> {
        let (seeds, taken) = self.scenarios[index];
        seeds.up_to(self.shard.seed(seeds, taken.checked_sub(1)?)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn take_round_robins_scenarios_until_seeds_are_exhausted() {
        let seeds = ["1..3", "8..8", "5..6"].map(|seeds| seeds.parse().unwrap());
        let mut queue = SeedQueue::new(seeds, Shard::WHOLE);
        assert_eq!((queue.total(), queue.taken_seeds(0)), (6, None));
        let runs: Vec<_> = std::iter::from_fn(|| queue.take()).collect();
        assert_eq!(runs, [(0, 1), (1, 8), (2, 5), (0, 2), (2, 6), (0, 3)]);
        assert_eq!(queue.taken_seeds(2), "5..6".parse().ok());
    }

    #[test]
    fn sequential_order_finishes_each_scenario_first() {
        let mut queue =
            SeedQueue::new(["1..3", "8..8", "5..6"].map(|seeds| seeds.parse().unwrap()), Shard::WHOLE);
        let runs: Vec<_> = std::iter::from_fn(|| queue.take_sequentially()).collect();
        assert_eq!(runs, [(0, 1), (0, 2), (0, 3), (1, 8), (2, 5), (2, 6)]);
    }

    #[test]
    fn resumed_queue_keeps_round_robin_order() {
        let fresh =
            SeedQueue::new(["1,4,9", "8..8", "5..7"].map(|seeds| seeds.parse().unwrap()), Shard::WHOLE);
        let drain = |mut queue: SeedQueue| std::iter::from_fn(move || queue.take()).collect::<Vec<_>>();
        let runs = drain(fresh.clone());
        for done in 0..=runs.len() {
            let mut resumed = fresh.clone();
            runs[..done].iter().for_each(|(index, _)| resumed.skip(*index, 1));
            resumed.restore_round_robin();
            assert_eq!(drain(resumed), runs[done..]);
        }
    }

    #[test]
    fn sharded_queue_yields_only_that_shards_seeds() {
        let mut queue = SeedQueue::new(["1..8".parse().unwrap()], "2/3".parse().unwrap());
        assert_eq!((queue.total(), queue.take(), queue.take()), (3, Some((0, 2)), Some((0, 5))));
        assert_eq!(queue.taken_seeds(0), "1..5".parse().ok());
        queue.skip(0, 1);
        assert_eq!((queue.taken_seeds(0), queue.take()), ("1..8".parse().ok(), None));
    }
}
