//! Interleaved timing: every round runs all benchmark cases, and each case's fastest round counts.
//!
//! It measures thread CPU time where the OS reports it, as Linux does, and wall-clock time elsewhere.
//! Background load then has little effect, and slows all cases in a round equally.

use crate::plans::Workload;
use std::fs;
use std::thread;
use std::time::{Duration, Instant};
use whitewater_scenario::plan::Plan;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::Keep;
use whitewater_sim::verdict::Verdict;
use whitewater_systems::noraft::Noraft;
use whitewater_systems::whitewater::Whitewater;

/// A named benchmark. Its closure returns the number of events processed.
pub(crate) struct BenchCase {
    pub(crate) name: String,
    work: Box<dyn FnMut() -> u64>,
}

/// The event count and duration of one benchmark case.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Measurement {
    pub(crate) events: u64,
    pub(crate) elapsed: Duration,
}

impl Measurement {
    pub(crate) fn nanos_per_event(&self) -> f64 {
        self.elapsed.as_nanos() as f64 / self.events as f64
    }

    pub(crate) fn events_per_second(&self) -> f64 {
        1e9 / self.nanos_per_event()
    }
}

impl BenchCase {
    pub(crate) fn new(name: impl Into<String>, work: impl FnMut() -> u64 + 'static) -> Self {
        Self { name: name.into(), work: Box::new(work) }
    }

    /// A case that simulates this workload.
    pub(crate) fn run(name: impl Into<String>, workload: Workload, settings: Settings) -> Self {
        let (mut runner, plan) = (runner(workload.system), workload.plan(1));
        Self::new(name, move || run_passing(runner.as_mut(), plan.clone(), &settings).events)
    }
}

/// Settings with the checkers disabled.
pub(crate) const UNCHECKED: Settings = Settings { checks: false, ..CHECKED };

/// Settings that record a full trace.
pub(crate) const TRACED: Settings = Settings { keep: Keep::All, ..CHECKED };

/// The normal settings: checkers on, no trace. A failing run is repeated to get its trace.
pub(crate) const CHECKED: Settings = Settings {
    checks: true,
    keep: Keep::Nothing,
    stop_early: false,
    goes_on: false,
    ladder: false,
    history: false,
    story: false,
    until: None,
    judge: false,
    max_events: 1_000_000_000,
};

/// Creates a runner for the named system.
pub(crate) fn runner(system: &str) -> Box<dyn Runner> {
    match system {
        "noraft" => Box::new(Simulation::<Noraft>::new()),
        #[cfg(feature = "raft-rs")]
        "raft-rs" => Box::new(Simulation::<whitewater_systems::raft_rs::RaftRs>::new()),
        _ => Box::new(Simulation::<Whitewater>::new()),
    }
}

/// Runs a plan and asserts that it violates no safety property. Protocol invariants are ignored.
pub(crate) fn run_passing(runner: &mut dyn Runner, plan: Plan, settings: &Settings) -> Verdict {
    let verdict = runner.run(plan, settings).expect("the plan asks for nothing special");
    assert!(verdict.violation.is_none(), "{:?}", verdict.violation);
    verdict
}

/// Measures elapsed thread CPU time, or wall-clock time if that is unavailable.
pub(crate) struct CpuTimer {
    cpu_time: Option<Duration>,
    wall_time: Instant,
}

impl CpuTimer {
    pub(crate) fn now() -> Self {
        Self { cpu_time: thread_cpu_time(), wall_time: Instant::now() }
    }

    pub(crate) fn elapsed(&self) -> Duration {
        let cpu_elapsed = || thread_cpu_time()?.checked_sub(self.cpu_time?);
        cpu_elapsed().unwrap_or_else(|| self.wall_time.elapsed())
    }
}

/// This thread's total CPU time. Linux updates it on scheduler ticks, a few milliseconds apart, and
/// when the thread yields, so this yields first.
fn thread_cpu_time() -> Option<Duration> {
    thread::yield_now();
    let schedstat = fs::read_to_string("/proc/thread-self/schedstat").ok()?;
    Some(Duration::from_nanos(schedstat.split(' ').next()?.parse().ok()?))
}

/// Runs the cases round-robin for `rounds` rounds, and returns the fastest measurement of each.
pub(crate) fn measure_interleaved(cases: &mut [BenchCase], rounds: usize) -> Vec<Measurement> {
    let mut best = vec![Measurement { events: 0, elapsed: Duration::MAX }; cases.len()];
    for _ in 0..rounds {
        for (case, best) in cases.iter_mut().zip(&mut best) {
            let start = CpuTimer::now();
            let events = (case.work)();
            let elapsed = start.elapsed();
            if elapsed < best.elapsed {
                *best = Measurement { events, elapsed };
            }
        }
    }
    best
}
