//! Measures the CPU cost of each simulator feature, and of third-party Raft libraries in the simulator.

use crate::plans::{DEFAULT_WORKLOAD, Workload};
use crate::table::{Table, format_number};
use crate::timing::{
    BenchCase, DEFAULT_SETTINGS, Measurement, NO_CHECKS_SETTINGS, TRACING_SETTINGS, measure_interleaved,
    run_and_assert_safe, runner_for,
};

/// Builds a table of CPU time per simulated event with and without checks, tracing, client
/// requests and faults.
pub(crate) fn simulator_overhead_table() -> Table {
    let workload_with_faults = Workload { inject_faults: true, seconds: 30, ..DEFAULT_WORKLOAD };
    let mut bench_cases = [
        BenchCase::for_workload("all checks enabled", DEFAULT_WORKLOAD, DEFAULT_SETTINGS),
        BenchCase::for_workload("without checks", DEFAULT_WORKLOAD, NO_CHECKS_SETTINGS),
        BenchCase::for_workload("with a trace", DEFAULT_WORKLOAD, TRACING_SETTINGS),
        BenchCase::for_workload(
            "without requests",
            Workload { requests_per_sec: 0, seconds: 600, ..DEFAULT_WORKLOAD },
            DEFAULT_SETTINGS,
        ),
        BenchCase::for_workload("with crashes and partitions", workload_with_faults, DEFAULT_SETTINGS),
    ];
    let measurements = measure_interleaved(&mut bench_cases, 7);
    let description = "Five nodes, 500 requests/s, best of 7 rounds. The digest is always computed.";
    let mut table =
        Table::new("Cost per event", description, &["configuration", "events/s", "ns/event", "relative"]);
    for (bench_case, measurement) in bench_cases.iter().zip(&measurements) {
        let relative_cost = measurement.nanos_per_event() / measurements[0].nanos_per_event();
        let cells = [
            format_number(measurement.events_per_second()),
            format_number(measurement.nanos_per_event()),
            format!("{relative_cost:.2}"),
        ];
        table.add_row([bench_case.name.clone()].into_iter().chain(cells));
    }
    table
}

/// CPU time per committed client command, for each system in the same scenario.
pub(crate) fn compare_libraries() -> Table {
    let systems: &[&str] = if cfg!(feature = "raft-rs") {
        &["whitewater", "noraft", "raft-rs"]
    } else {
        &["whitewater", "noraft"]
    };
    let workload_for = |system| Workload { system, requests_per_sec: 50, seconds: 120, ..DEFAULT_WORKLOAD };
    let bench_case_for = |&system: &&'static str| {
        let (mut runner, plan) = (runner_for(system), workload_for(system).plan(1));
        BenchCase::new(system, move || {
            run_and_assert_safe(runner.as_mut(), plan.clone(), &DEFAULT_SETTINGS).commits
        })
    };
    let mut bench_cases: Vec<BenchCase> = systems.iter().map(bench_case_for).collect();
    let measurements = measure_interleaved(&mut bench_cases, 5);
    let description = "CPU time per committed client command, including the simulated network, disks and \
                 checks. Five nodes, 50 requests/s, best of 5 rounds.";
    let mut table = Table::new("Rust libraries", description, &["system", "µs/commit", "relative"]);
    let relative_cost =
        |measurement: &Measurement| measurement.nanos_per_event() / measurements[0].nanos_per_event();
    for (bench_case, measurement) in bench_cases.iter().zip(&measurements) {
        table.add_row([
            bench_case.name.clone(),
            format_number(measurement.nanos_per_event() / 1e3),
            format!("{:.2}", relative_cost(measurement)),
        ]);
    }
    table
}
