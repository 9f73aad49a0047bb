//! Runs many bug-detection campaigns in parallel, with the same results as a single thread would get.
//!
//! Each thread starts its own campaign. When all campaigns have started, an idle thread helps with an
//! unfinished one. A campaign's results are accumulated in seed order, and the results of seeds after
//! the one that ended the campaign are discarded.

use crate::runner::worker::lock_ignoring_poison;
use std::collections::BTreeMap;
use std::ops::Range;
use std::panic::resume_unwind;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

/// The progress of one bug-detection campaign: its remaining seeds and its accumulated results.
struct StartedCampaign<S, T> {
    /// The seeds that no thread has taken.
    remaining_seeds: Range<u64>,
    /// The seed whose result must be accumulated next. `None` if the campaign has ended early.
    next_seed_to_add: Option<u64>,
    /// Results by seed, buffered until the results of all lower seeds have been accumulated.
    buffered_results: BTreeMap<u64, T>,
    accumulator: S,
}

impl<S, T> StartedCampaign<S, T> {
    fn add_result(&mut self, seed: u64, result: T, accumulate_result: impl Fn(&mut S, u64, T) -> bool) {
        self.buffered_results.insert(seed, result);
        while let Some((seed, result)) =
            self.next_seed_to_add.and_then(|next_seed| self.buffered_results.remove_entry(&next_seed))
        {
            self.next_seed_to_add =
                (!accumulate_result(&mut self.accumulator, seed, result)).then_some(seed + 1);
        }
        if self.next_seed_to_add.is_none() {
            self.remaining_seeds = 0..0;
            self.buffered_results.clear();
        }
    }
}

struct CampaignScheduler<I, S, T> {
    unstarted_campaigns: I,
    started_campaigns: Vec<StartedCampaign<S, T>>,
}

impl<I: Iterator<Item = Range<u64>>, S: Default, T> CampaignScheduler<I, S, T> {
    /// Returns the campaign index and seed that a thread should run next. The thread stays with its
    /// previous campaign while that campaign has seeds left.
    fn take_next_seed(&mut self, previous_campaign: Option<usize>) -> Option<(usize, u64)> {
        let mut campaign_index = previous_campaign.or_else(|| self.choose_campaign())?;
        loop {
            match self.started_campaigns[campaign_index].remaining_seeds.next() {
                Some(seed) => return Some((campaign_index, seed)),
                None => campaign_index = self.choose_campaign()?,
            }
        }
    }

    /// Picks a campaign for an idle thread. Prefers an unstarted campaign, because a running campaign may
    /// end at any seed, which wastes the work done on its later seeds.
    fn choose_campaign(&mut self) -> Option<usize> {
        let Some(remaining_seeds) = self.unstarted_campaigns.next() else {
            return self.started_campaigns.iter().rposition(|campaign| !campaign.remaining_seeds.is_empty());
        };
        let next_seed = Some(remaining_seeds.start);
        self.started_campaigns.push(StartedCampaign {
            remaining_seeds,
            next_seed_to_add: next_seed,
            buffered_results: BTreeMap::new(),
            accumulator: S::default(),
        });
        Some(self.started_campaigns.len() - 1)
    }
}

/// Runs the seeds of each campaign until `accumulate_result` returns true or `abort` is set. `make_worker` creates
/// the function with which a thread runs one seed. Returns the accumulated state of each started
/// campaign, in campaign order.
pub(crate) fn run_campaigns_in_parallel<S: Default + Send, T: Send, W: FnMut(u64) -> T>(
    seed_ranges: impl Iterator<Item = Range<u64>> + Send,
    thread_count: usize,
    abort: &AtomicBool,
    make_worker: impl Fn() -> W + Sync,
    accumulate_result: impl Fn(&mut S, u64, T) -> bool + Sync,
) -> Vec<S> {
    let scheduler = Mutex::new(CampaignScheduler {
        unstarted_campaigns: seed_ranges.fuse(),
        started_campaigns: Vec::new(),
    });
    let worker_loop = || {
        let (mut run_seed, mut previous_campaign) = (make_worker(), None);
        while !abort.load(Ordering::Relaxed) {
            let Some((campaign_index, seed)) =
                lock_ignoring_poison(&scheduler).take_next_seed(previous_campaign)
            else {
                break;
            };
            let result = run_seed(seed);
            lock_ignoring_poison(&scheduler).started_campaigns[campaign_index].add_result(
                seed,
                result,
                &accumulate_result,
            );
            previous_campaign = Some(campaign_index);
        }
    };
    thread::scope(|scope| {
        let handles: Vec<_> = (0..thread_count.max(1)).map(|_| scope.spawn(worker_loop)).collect();
        for thread in handles {
            thread.join().unwrap_or_else(|panic| resume_unwind(panic));
        }
    });
    lock_ignoring_poison(&scheduler)
        .started_campaigns
        .drain(..)
        .map(|campaign| campaign.accumulator)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn collect_until_multiple_of_three(results: &mut Vec<u64>, _: u64, result: u64) -> bool {
        results.push(result);
        result.is_multiple_of(3)
    }

    #[test]
    fn out_of_order_results_are_accumulated_in_seed_order() {
        let mut scheduler =
            CampaignScheduler { unstarted_campaigns: std::iter::once(1..99), started_campaigns: Vec::new() };
        for seed in 1..=5 {
            assert_eq!(scheduler.take_next_seed(None), Some((0, seed)));
        }
        for seed in [5, 3, 1, 2, 4] {
            scheduler.started_campaigns[0].add_result(seed, seed, collect_until_multiple_of_three);
        }
        assert_eq!(scheduler.started_campaigns[0].accumulator, [1, 2, 3]);
        assert_eq!(scheduler.take_next_seed(Some(0)), None);
    }

    #[test]
    fn results_do_not_depend_on_the_number_of_threads() {
        for thread_count in [0, 1, 2, 7] {
            let (seed_ranges, abort) = ([1..99, 4..4, 4..6, 9..99].into_iter(), AtomicBool::new(false));
            let results = run_campaigns_in_parallel(
                seed_ranges,
                thread_count,
                &abort,
                || |seed| seed,
                collect_until_multiple_of_three,
            );
            assert_eq!(results, [vec![1, 2, 3], vec![], vec![4, 5], vec![9]]);
        }
    }
}
