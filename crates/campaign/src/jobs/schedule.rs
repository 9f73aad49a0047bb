//! Decides the order in which the `run` and `fuzz` commands execute seeds.
//!
//! `fuzz` takes one seed of each scenario in turn, so no scenario waits for another. `run` finishes
//! one scenario before the next, so that results can be printed early. Both commands take the lowest
//! seeds first, so the runs of an interrupted campaign form a seed range that can be repeated.

use crate::jobs::seeds::SeedRange;
use crate::jobs::shard::Shard;

/// The queue of remaining runs, as pairs of scenario and seed.
#[derive(Clone, Debug)]
pub struct SeedQueue {
    shard: Shard,
    /// For each scenario, its seed range and the number of seeds already taken from the queue.
    seeds_by_scenario: Vec<(SeedRange, u64)>,
    /// The index of the scenario from which the next seed is taken.
    next_scenario: usize,
}

impl SeedQueue {
    /// Creates a queue with all runs of this shard.
    #[must_use]
    pub fn new(seeds: impl IntoIterator<Item = SeedRange>, shard: Shard) -> Self {
        Self {
            shard,
            seeds_by_scenario: seeds.into_iter().map(|seeds| (seeds, 0)).collect(),
            next_scenario: 0,
        }
    }

    /// The number of runs in total.
    #[must_use]
    pub fn total(&self) -> u128 {
        self.seeds_by_scenario.iter().map(|(seeds, _)| self.shard.count(*seeds)).sum()
    }

    /// Removes the next `count` seeds of a scenario from the queue, so that a resumed campaign does not
    /// run them again.
    pub fn skip(&mut self, scenario_index: usize, count: u64) {
        self.seeds_by_scenario[scenario_index].1 += count;
    }

    /// After [`SeedQueue::skip`], selects the scenario that an uninterrupted campaign would run next.
    pub(crate) fn restore_round_robin(&mut self) {
        let unfinished_scenarios =
            self.seeds_by_scenario.iter().enumerate().filter(|(_, scenario_progress)| {
                self.shard.seed(scenario_progress.0, scenario_progress.1).is_some()
            });
        self.next_scenario = unfinished_scenarios
            .min_by_key(|(_, (_, seeds_taken))| *seeds_taken)
            .map_or(0, |(scenario_index, _)| scenario_index);
    }

    /// Takes the next run. Returns the index of its scenario and its seed.
    pub fn take(&mut self) -> Option<(usize, u64)> {
        for _ in 0..self.seeds_by_scenario.len() {
            let scenario_index = self.next_scenario;
            self.next_scenario = (self.next_scenario + 1) % self.seeds_by_scenario.len();
            let (seeds, seeds_taken) = &mut self.seeds_by_scenario[scenario_index];
            if let Some(seed) = self.shard.seed(*seeds, *seeds_taken) {
                *seeds_taken += 1;
                return Some((scenario_index, seed));
            }
        }
        None
    }

    /// Like [`SeedQueue::take`], but takes all seeds of one scenario before moving to the next scenario.
    pub(crate) fn take_in_scenario_order(&mut self) -> Option<(usize, u64)> {
        self.take().inspect(|(scenario_index, _)| self.next_scenario = *scenario_index)
    }

    /// The range of a scenario's seeds up to the last seed taken from the queue. `None` if no seed of
    /// that scenario was taken.
    #[must_use]
    pub fn taken_seeds(&self, scenario_index: usize) -> Option<SeedRange> {
        let (seeds, seeds_taken) = self.seeds_by_scenario[scenario_index];
        seeds.up_to(self.shard.seed(seeds, seeds_taken.checked_sub(1)?)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seed_queue_alternates_between_scenarios_until_seeds_are_exhausted() {
        let seeds = ["1..3", "8..8", "5..6"].map(|seeds| seeds.parse().unwrap());
        let mut queue = SeedQueue::new(seeds, Shard::WHOLE);
        assert_eq!((queue.total(), queue.taken_seeds(0)), (6, None));
        let runs: Vec<_> = std::iter::from_fn(|| queue.take()).collect();
        assert_eq!(runs, [(0, 1), (1, 8), (2, 5), (0, 2), (2, 6), (0, 3)]);
        assert_eq!(queue.taken_seeds(2), "5..6".parse().ok());
    }

    #[test]
    fn sequential_order_exhausts_one_scenario_before_starting_the_next() {
        let mut queue =
            SeedQueue::new(["1..3", "8..8", "5..6"].map(|seeds| seeds.parse().unwrap()), Shard::WHOLE);
        let runs: Vec<_> = std::iter::from_fn(|| queue.take_in_scenario_order()).collect();
        assert_eq!(runs, [(0, 1), (0, 2), (0, 3), (1, 8), (2, 5), (2, 6)]);
    }

    #[test]
    fn resumed_queue_keeps_round_robin_order() {
        let fresh_queue =
            SeedQueue::new(["1,4,9", "8..8", "5..7"].map(|seeds| seeds.parse().unwrap()), Shard::WHOLE);
        let take_all = |mut queue: SeedQueue| std::iter::from_fn(move || queue.take()).collect::<Vec<_>>();
        let runs = take_all(fresh_queue.clone());
        for completed_count in 0..=runs.len() {
            let mut resumed_queue = fresh_queue.clone();
            runs[..completed_count]
                .iter()
                .for_each(|(scenario_index, _)| resumed_queue.skip(*scenario_index, 1));
            resumed_queue.restore_round_robin();
            assert_eq!(take_all(resumed_queue), runs[completed_count..]);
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
