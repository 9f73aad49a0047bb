//! Campaign throughput on one and two threads, run as the CLI does: one runner per thread and a
//! shared seed counter.

use crate::table::{Table, format_number};
use crate::timing::{CHECKED, CpuTimer, runner};
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Duration;
use whitewater_built_in::ALL;
use whitewater_scenario::scenario::Scenario;

/// Number of seeds per round.
const SEEDS: u64 = 1_000;

/// Rounds per thread count. The fastest is reported.
const ROUNDS: usize = 5;

/// Parses the built-in scenario with this name.
pub(crate) fn built_in_scenario(name: &str) -> Scenario {
    let scenario = ALL.iter().find(|scenario| scenario.name == name).expect("it comes with Whitewater");
    Scenario::parse(name, scenario.text).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

/// A campaign's throughput, in seeds per second.
pub(crate) struct Throughput {
    pub(crate) one_thread: f64,
    pub(crate) two_threads: f64,
}

impl Throughput {
    pub(crate) fn measure(scenario: &Scenario) -> Self {
        let mut best = [(Duration::MAX, 0); 2];
        for _ in 0..ROUNDS {
            best = [(1, best[0]), (2, best[1])].map(|(threads, best)| best.min(run_seeds(scenario, threads)));
        }
        let [(one_thread_time, digests), (two_thread_time, two_thread_digests)] = best;
        assert_eq!(digests, two_thread_digests, "the digests do not depend on the threads");
        let [one_thread, two_threads] =
            [one_thread_time, two_thread_time].map(|elapsed| SEEDS as f64 / elapsed.as_secs_f64());
        Self { one_thread, two_threads }
    }

    /// The speedup of two threads over one.
    fn speedup(&self) -> f64 {
        self.two_threads / self.one_thread
    }
}

/// Tabulates the throughput of the named campaigns.
pub(crate) fn table(results: &[(&str, &Throughput)]) -> Table {
    let description = format!(
        "{SEEDS} seeds with all checks enabled, best of {ROUNDS} rounds. Time is the total CPU time \
         divided by the number of threads, which never wait for each other."
    );
    let mut table =
        Table::new("Seeds per second", &description, &["campaign", "1 thread", "2 threads", "speedup"]);
    for (name, throughput) in results {
        let speedup = format!("{:.2}", throughput.speedup());
        table.add([
            format!("`{name}`"),
            format_number(throughput.one_thread),
            format_number(throughput.two_threads),
            speedup,
        ]);
    }
    table
}

/// Runs all seeds on `threads` threads. Returns the time per thread and the XOR of all digests.
fn run_seeds(scenario: &Scenario, threads: u32) -> (Duration, u64) {
    let next_seed = AtomicU64::new(1);
    let work = || {
        let (start, mut runner, mut digests) = (CpuTimer::now(), runner("whitewater"), 0);
        loop {
            let seed = next_seed.fetch_add(1, Ordering::Relaxed);
            if seed > SEEDS {
                return (start.elapsed(), digests);
            }
            let verdict = runner.run(scenario.plan(seed), &CHECKED).expect("our node can do all of it");
            assert!(verdict.violation.is_none(), "{:?}", verdict.violation);
            digests ^= verdict.digest;
        }
    };
    let (cpu_time, digests) = thread::scope(|scope| {
        let workers: Vec<_> = (0..threads).map(|_| scope.spawn(work)).collect();
        let results = workers.into_iter().map(|worker| worker.join().expect("no run panics"));
        results.fold((Duration::ZERO, 0), |total, result| (total.0 + result.0, total.1 ^ result.1))
    });
    (cpu_time / threads, digests)
}
