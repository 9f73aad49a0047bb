//! Runs the campaigns of the zoo in parallel, with the results that one thread would get.
//!
//! Each thread starts with a campaign of its own. When none is left to start, it helps with an unfinished
//! one. Results are folded in seed order, and those past the end of their campaign are discarded.

use crate::runner::worker::locked;
use std::collections::BTreeMap;
use std::ops::Range;
use std::panic::resume_unwind;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

/// A campaign that has started.
struct Campaign<S, T> {
    /// The seeds that no thread has taken.
    remaining: Range<u64>,
    /// The seed whose result is folded next. `None` if the campaign has ended early.
    next_to_fold: Option<u64>,
    /// Results buffered until all lower seeds have been folded.
    pending: BTreeMap<u64, T>,
    state: S,
}

impl<S, T> Campaign<S, T> {
    fn add(&mut self, seed: u64, result: T, fold: impl Fn(&mut S, u64, T) -> bool) {
        self.pending.insert(seed, result);
        while let Some((seed, result)) = self.next_to_fold.and_then(|next| self.pending.remove_entry(&next)) {
            self.next_to_fold = (!fold(&mut self.state, seed, result)).then_some(seed + 1);
        }
        if self.next_to_fold.is_none() {
            self.remaining = 0..0;
            self.pending.clear();
        }
    }
}

struct Schedule<I, S, T> {
    unstarted: I,
    started: Vec<Campaign<S, T>>,
}

impl<I: Iterator<Item = Range<u64>>, S: Default, T> Schedule<I, S, T> {
    /// The next campaign and seed for a thread that last worked on the campaign `previous`.
    fn take(&mut self, previous: Option<usize>) -> Option<(usize, u64)> {
        let mut campaign = previous.or_else(|| self.choose_campaign())?;
        loop {
            match self.started[campaign].remaining.next() {
                Some(seed) => return Some((campaign, seed)),
                None => campaign = self.choose_campaign()?,
            }
        }
    }

    /// Picks a campaign for an idle thread. Prefers an unstarted one, because helping with a started
    /// one may run seeds past its end.
    fn choose_campaign(&mut self) -> Option<usize> {
        let Some(remaining) = self.unstarted.next() else {
            return self.started.iter().rposition(|campaign| !campaign.remaining.is_empty());
        };
        let next = Some(remaining.start);
        self.started.push(Campaign {
            remaining,
            next_to_fold: next,
            pending: BTreeMap::new(),
            state: S::default(),
        });
        Some(self.started.len() - 1)
    }
}

/// Runs the seeds of each campaign until `fold` returns true or `abort` is set. `make_worker` creates
/// each thread's run function. Returns the states of the started campaigns, in order.
pub(crate) fn run_campaigns<S: Default + Send, T: Send, W: FnMut(u64) -> T>(
    campaigns: impl Iterator<Item = Range<u64>> + Send,
    threads: usize,
    abort: &AtomicBool,
    make_worker: impl Fn() -> W + Sync,
    fold: impl Fn(&mut S, u64, T) -> bool + Sync,
) -> Vec<S> {
    let schedule = Mutex::new(Schedule { unstarted: campaigns.fuse(), started: Vec::new() });
    let work = || {
        let (mut run, mut previous) = (make_worker(), None);
        while !abort.load(Ordering::Relaxed) {
            let Some((campaign, seed)) = locked(&schedule).take(previous) else { break };
            let result = run(seed);
            locked(&schedule).started[campaign].add(seed, result, &fold);
            previous = Some(campaign);
        }
    };
    thread::scope(|scope| {
        let threads: Vec<_> = (0..threads.max(1)).map(|_| scope.spawn(work)).collect();
        for thread in threads {
            thread.join().unwrap_or_else(|panic| resume_unwind(panic));
        }
    });
    locked(&schedule).started.drain(..).map(|campaign| campaign.state).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn collect_until_multiple_of_three(results: &mut Vec<u64>, _: u64, result: u64) -> bool {
        results.push(result);
        result.is_multiple_of(3)
    }

    #[test]
    fn idle_threads_share_campaign_and_results_fold_in_seed_order() {
        let mut schedule = Schedule { unstarted: std::iter::once(1..99), started: Vec::new() };
        for seed in 1..=5 {
            assert_eq!(schedule.take(None), Some((0, seed)));
        }
        for seed in [5, 3, 1, 2, 4] {
            schedule.started[0].add(seed, seed, collect_until_multiple_of_three);
        }
        assert_eq!(schedule.started[0].state, [1, 2, 3]);
        assert_eq!(schedule.take(Some(0)), None);
    }

    #[test]
    fn results_do_not_depend_on_the_number_of_threads() {
        for threads in [0, 1, 2, 7] {
            let (campaigns, abort) = ([1..99, 4..4, 4..6, 9..99].into_iter(), AtomicBool::new(false));
            let results =
                run_campaigns(campaigns, threads, &abort, || |seed| seed, collect_until_multiple_of_three);
            assert_eq!(results, [vec![1, 2, 3], vec![], vec![4, 5], vec![9]]);
        }
    }
}
