//! Many seeds of a campaign on one thread and on two, as the command runs them: a runner for each thread, and a counter
//! that they share.

use crate::rows::{Moment, WATCHED, runner};
use crate::table::{Table, number};
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Duration;
use whitewater_built_in::ALL;
use whitewater_scenario::scenario::Scenario;

/// How many seeds are run.
const SEEDS: u64 = 1_000;

/// How often they are run on each number of threads. The fastest round counts.
const ROUNDS: usize = 5;

/// The scenario with this name that comes with Whitewater.
pub(crate) fn built_in(name: &str) -> Scenario {
    let scenario = ALL.iter().find(|scenario| scenario.name == name).expect("it comes with Whitewater");
    Scenario::parse(name, scenario.text).unwrap_or_else(|mistakes| panic!("{}", mistakes[0]))
}

/// Seeds a second of a campaign.
pub(crate) struct Pace {
    pub(crate) one_thread: f64,
    pub(crate) two_threads: f64,
}

impl Pace {
    pub(crate) fn measure(scenario: &Scenario) -> Self {
        let mut best = [(Duration::MAX, 0); 2];
        for _ in 0..ROUNDS {
            best = [(1, best[0]), (2, best[1])].map(|(threads, best)| best.min(seeds(scenario, threads)));
        }
        let [(one, digests), (two, same)] = best;
        assert_eq!(digests, same, "the digests do not depend on the threads");
        let [one_thread, two_threads] = [one, two].map(|took| SEEDS as f64 / took.as_secs_f64());
        Self { one_thread, two_threads }
    }

    /// How many times as fast two threads are.
    fn speedup(&self) -> f64 {
        self.two_threads / self.one_thread
    }
}

/// The table of the campaigns that were measured, by name.
pub(crate) fn table(paces: &[(&str, &Pace)]) -> Table {
    let about = format!(
        "{SEEDS} seeds with all checks enabled, best of {ROUNDS} rounds. Time is the total CPU time \
         divided by the number of threads, which never wait for each other."
    );
    let mut table = Table::new("Seeds per second", &about, &["campaign", "1 thread", "2 threads", "speedup"]);
    for (name, pace) in paces {
        let speedup = format!("{:.2}", pace.speedup());
        table.add([format!("`{name}`"), number(pace.one_thread), number(pace.two_threads), speedup]);
    }
    table
}

/// How long the seeds take on so many threads, and a word over all their digests.
fn seeds(scenario: &Scenario, threads: u32) -> (Duration, u64) {
    let next = AtomicU64::new(1);
    let work = || {
        let (start, mut runner, mut digests) = (Moment::now(), runner("whitewater"), 0);
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed > SEEDS {
                return (start.elapsed(), digests);
            }
            let verdict = runner.run(scenario.plan(seed), &WATCHED).expect("our node can do all of it");
            assert!(verdict.violation.is_none(), "{:?}", verdict.violation);
            digests ^= verdict.digest;
        }
    };
    let (spent, digests) = thread::scope(|scope| {
        let workers: Vec<_> = (0..threads).map(|_| scope.spawn(work)).collect();
        let results = workers.into_iter().map(|worker| worker.join().expect("no run panics"));
        results.fold((Duration::ZERO, 0), |all, one| (all.0 + one.0, all.1 ^ one.1))
    });
    (spent / threads, digests)
}
