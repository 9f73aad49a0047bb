//! Measures the throughput of a campaign (one scenario run on many seeds) on one and two threads. As in
//! the CLI, each thread has its own runner and takes seeds from a shared counter.

use crate::table::{Table, format_number};
use crate::timing::{DEFAULT_SETTINGS, runner_for};
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};
use whitewater_built_in::ALL;
use whitewater_scenario::scenario::Scenario;

/// The number of seeds that one timing round simulates.
const SEEDS_PER_ROUND: u64 = 1_000;

/// How often each thread count is timed. The fastest round is reported.
const TIMING_ROUNDS: usize = 5;

/// Parses the built-in scenario with this name.
pub(crate) fn built_in_scenario(name: &str) -> Scenario {
    let scenario = ALL.iter().find(|scenario| scenario.name == name).expect("it comes with Whitewater");
    Scenario::parse(name, scenario.text).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

/// A campaign's throughput, in seeds per second.
pub(crate) struct CampaignThroughput {
    pub(crate) one_thread_rate: f64,
    pub(crate) two_thread_rate: f64,
}

impl CampaignThroughput {
    pub(crate) fn measure(scenario: &Scenario) -> Self {
        let mut fastest_rounds = [(Duration::MAX, 0); 2];
        for _ in 0..TIMING_ROUNDS {
            fastest_rounds = [(1, fastest_rounds[0]), (2, fastest_rounds[1])]
                .map(|(thread_count, fastest_round)| fastest_round.min(run_seeds(scenario, thread_count)));
        }
        let [(one_thread_time, one_thread_digest), (two_thread_time, two_thread_digest)] = fastest_rounds;
        assert_eq!(one_thread_digest, two_thread_digest, "the digests do not depend on the threads");
        let [one_thread_rate, two_thread_rate] =
            [one_thread_time, two_thread_time].map(|elapsed| SEEDS_PER_ROUND as f64 / elapsed.as_secs_f64());
        Self { one_thread_rate, two_thread_rate }
    }

    /// The speedup of two threads over one.
    fn speedup(&self) -> f64 {
        self.two_thread_rate / self.one_thread_rate
    }
}

/// Builds a table of seeds per second, with one row for each named campaign.
pub(crate) fn throughput_table(throughputs: &[(&str, &CampaignThroughput)]) -> Table {
    let description = format!(
        "{SEEDS_PER_ROUND} seeds with all checks enabled, best of {TIMING_ROUNDS} rounds. Time is the elapsed time \
         until the last thread ends, so the machine must be otherwise idle."
    );
    let mut table =
        Table::new("Seeds per second", &description, &["campaign", "1 thread", "2 threads", "speedup"]);
    for (name, throughput) in throughputs {
        let speedup = format!("{:.2}", throughput.speedup());
        table.add_row([
            format!("`{name}`"),
            format_number(throughput.one_thread_rate),
            format_number(throughput.two_thread_rate),
            speedup,
        ]);
    }
    table
}

/// Runs one round's seeds on `thread_count` threads. Returns the elapsed time, and the
/// XOR of all run digests, which must not depend on the number of threads.
fn run_seeds(scenario: &Scenario, thread_count: u32) -> (Duration, u64) {
    let next_seed = AtomicU64::new(1);
    let run_worker = || {
        let (mut runner, mut combined_digest) = (runner_for("whitewater"), 0);
        loop {
            let seed = next_seed.fetch_add(1, Ordering::Relaxed);
            if seed > SEEDS_PER_ROUND {
                return combined_digest;
            }
            let verdict =
                runner.run(scenario.plan(seed), &DEFAULT_SETTINGS).expect("our node can do all of it");
            assert!(verdict.violation.is_none(), "{:?}", verdict.violation);
            combined_digest ^= verdict.digest;
        }
    };
    let start = Instant::now();
    let combined_digest = thread::scope(|scope| {
        let workers: Vec<_> = (0..thread_count).map(|_| scope.spawn(run_worker)).collect();
        let worker_results = workers.into_iter().map(|worker| worker.join().expect("no run panics"));
        worker_results.fold(0, |total, digest| total ^ digest)
    });
    (start.elapsed(), combined_digest)
}
