//! Interleaved timing: every round runs all benchmark cases, and the fastest round of each case is
//! reported.
//!
//! Times are thread CPU time where the OS reports it, as Linux does, and wall-clock time elsewhere.
//! Background load therefore has little effect, and slows all cases in a round equally.

use crate::plans::Workload;
use std::fs;
use std::thread;
use std::time::{Duration, Instant};
use whitewater_scenario::plan::Plan;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::TraceRetention;
use whitewater_sim::verdict::Verdict;
use whitewater_systems::noraft::Noraft;
use whitewater_systems::whitewater::Whitewater;

/// A named benchmark case, with a closure that runs the case once and returns the number of events
/// processed.
pub(crate) struct BenchCase {
    pub(crate) name: String,
    run_once: Box<dyn FnMut() -> u64>,
}

/// The event count and duration of one benchmark case.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Measurement {
    pub(crate) event_count: u64,
    pub(crate) elapsed: Duration,
}

impl Measurement {
    pub(crate) fn nanos_per_event(&self) -> f64 {
        self.elapsed.as_nanos() as f64 / self.event_count as f64
    }

    pub(crate) fn events_per_second(&self) -> f64 {
        1e9 / self.nanos_per_event()
    }
}

impl BenchCase {
    pub(crate) fn new(name: impl Into<String>, run_once: impl FnMut() -> u64 + 'static) -> Self {
        Self { name: name.into(), run_once: Box::new(run_once) }
    }

    /// Creates a benchmark case that simulates `workload` with seed 1.
    pub(crate) fn for_workload(name: impl Into<String>, workload: Workload, settings: Settings) -> Self {
        let (mut runner, plan) = (runner_for(workload.system), workload.plan(1));
        Self::new(name, move || run_and_assert_safe(runner.as_mut(), plan.clone(), &settings).events)
    }
}

/// Run settings that turn off property checking, to measure what the checks cost.
pub(crate) const NO_CHECKS_SETTINGS: Settings = Settings { checks: false, ..DEFAULT_SETTINGS };

/// Settings that record a full trace.
pub(crate) const TRACING_SETTINGS: Settings = Settings { keep: TraceRetention::All, ..DEFAULT_SETTINGS };

/// The settings of an ordinary run: checkers on, and no trace. A campaign records a trace only by
/// repeating a run that has failed.
pub(crate) const DEFAULT_SETTINGS: Settings = Settings {
    checks: true,
    keep: TraceRetention::Nothing,
    stop_early: false,
    goes_on: false,
    ladder: false,
    history: false,
    action_log: false,
    outline: false,
    until: None,
    judge: false,
    max_events: 1_000_000_000,
};

/// Creates a runner for the named system.
pub(crate) fn runner_for(system: &str) -> Box<dyn Runner> {
    match system {
        "noraft" => Box::new(Simulation::<Noraft>::new()),
        #[cfg(feature = "raft-rs")]
        "raft-rs" => Box::new(Simulation::<whitewater_systems::raft_rs::RaftRs>::new()),
        _ => Box::new(Simulation::<Whitewater>::new()),
    }
}

/// Runs a plan and asserts that it violates no safety property. Violations of protocol invariants
/// (Raft's internal rules) do not fail the assertion.
pub(crate) fn run_and_assert_safe(runner: &mut dyn Runner, plan: Plan, settings: &Settings) -> Verdict {
    let verdict = runner.run(plan, settings).expect("the plan asks for nothing special");
    assert!(verdict.violation.is_none(), "{:?}", verdict.violation);
    verdict
}

/// Measures elapsed thread CPU time, or wall-clock time if that is unavailable.
pub(crate) struct CpuTimer {
    start_cpu_time: Option<Duration>,
    start_wall_time: Instant,
}

impl CpuTimer {
    pub(crate) fn start() -> Self {
        Self { start_cpu_time: thread_cpu_time(), start_wall_time: Instant::now() }
    }

    pub(crate) fn elapsed(&self) -> Duration {
        let cpu_elapsed = || thread_cpu_time()?.checked_sub(self.start_cpu_time?);
        cpu_elapsed().unwrap_or_else(|| self.start_wall_time.elapsed())
    }
}

/// The total CPU time of the current thread. Linux updates the counter only on scheduler ticks, a few
/// milliseconds apart, and when the thread yields. The function therefore yields before reading it.
fn thread_cpu_time() -> Option<Duration> {
    thread::yield_now();
    let schedstat = fs::read_to_string("/proc/thread-self/schedstat").ok()?;
    Some(Duration::from_nanos(schedstat.split(' ').next()?.parse().ok()?))
}

/// Runs the cases round-robin for `rounds` rounds, and returns the fastest measurement of each.
pub(crate) fn measure_interleaved(bench_cases: &mut [BenchCase], rounds: usize) -> Vec<Measurement> {
    measure_with(CpuTimer::start, bench_cases, rounds)
}

/// The same in wall-clock time, for cases that start a process.
#[cfg(feature = "bench-turmoil")]
pub(crate) fn measure_elapsed(bench_cases: &mut [BenchCase], rounds: usize) -> Vec<Measurement> {
    measure_with(|| CpuTimer { start_cpu_time: None, ..CpuTimer::start() }, bench_cases, rounds)
}

fn measure_with(
    start_timer: fn() -> CpuTimer,
    bench_cases: &mut [BenchCase],
    rounds: usize,
) -> Vec<Measurement> {
    let mut fastest_per_case =
        vec![Measurement { event_count: 0, elapsed: Duration::MAX }; bench_cases.len()];
    for _ in 0..rounds {
        for (bench_case, fastest) in bench_cases.iter_mut().zip(&mut fastest_per_case) {
            let timer = start_timer();
            let event_count = (bench_case.run_once)();
            let elapsed = timer.elapsed();
            if elapsed < fastest.elapsed {
                *fastest = Measurement { event_count, elapsed };
            }
        }
    }
    fastest_per_case
}
