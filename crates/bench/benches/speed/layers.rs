//! The cost of each simulator feature, and of third-party Raft libraries in the simulator.

use crate::plans::{DEFAULT_WORKLOAD, Workload};
use crate::table::{Table, format_number};
use crate::timing::{
    BenchCase, CHECKED, Measurement, TRACED, UNCHECKED, measure_interleaved, run_passing, runner,
};

/// Cost per event with and without checks, tracing, requests and faults.
pub(crate) fn simulator_overhead() -> Table {
    let faulty = Workload { faults: true, seconds: 30, ..DEFAULT_WORKLOAD };
    let mut rows = [
        BenchCase::run("all checks enabled", DEFAULT_WORKLOAD, CHECKED),
        BenchCase::run("without checks", DEFAULT_WORKLOAD, UNCHECKED),
        BenchCase::run("with a trace", DEFAULT_WORKLOAD, TRACED),
        BenchCase::run("without requests", Workload { rate: 0, seconds: 600, ..DEFAULT_WORKLOAD }, CHECKED),
        BenchCase::run("with crashes and partitions", faulty, CHECKED),
    ];
    let measurements = measure_interleaved(&mut rows, 7);
    let description = "Five nodes, 500 requests/s, best of 7 rounds. The digest is always computed.";
    let mut table =
        Table::new("Cost per event", description, &["configuration", "events/s", "ns/event", "relative"]);
    for (row, measurement) in rows.iter().zip(&measurements) {
        let relative = measurement.nanos_per_event() / measurements[0].nanos_per_event();
        let cells = [
            format_number(measurement.events_per_second()),
            format_number(measurement.nanos_per_event()),
            format!("{relative:.2}"),
        ];
        table.add([row.name.clone()].into_iter().chain(cells));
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
    let workload = |system| Workload { system, rate: 50, seconds: 120, ..DEFAULT_WORKLOAD };
    let row_for = |&system: &&'static str| {
        let (mut runner, plan) = (runner(system), workload(system).plan(1));
        BenchCase::new(system, move || run_passing(runner.as_mut(), plan.clone(), &CHECKED).commits)
    };
    let mut rows: Vec<BenchCase> = systems.iter().map(row_for).collect();
    let measurements = measure_interleaved(&mut rows, 5);
    let description = "CPU time per committed client command, including the simulated network, disks and \
                 checks. Five nodes, 50 requests/s, best of 5 rounds.";
    let mut table = Table::new("Rust libraries", description, &["system", "µs/commit", "relative"]);
    let relative_cost =
        |measurement: &Measurement| measurement.nanos_per_event() / measurements[0].nanos_per_event();
    for (row, measurement) in rows.iter().zip(&measurements) {
        table.add([
            row.name.clone(),
            format_number(measurement.nanos_per_event() / 1e3),
            format!("{:.2}", relative_cost(measurement)),
        ]);
    }
    table
}

/// CPU time per committed entry, for noraft on this simulator and on turmoil.
#[cfg(feature = "bench-turmoil")]
pub(crate) fn compare_simulators() -> Table {
    const SECONDS: u64 = 60;
    let mut rows = Vec::new();
    for rate in [50, 500] {
        let plan =
            Workload { system: "noraft", rate: rate.into(), seconds: SECONDS, ..DEFAULT_WORKLOAD }.plan(1);
        let mut runner = runner("noraft");
        let on_whitewater = move || run_passing(runner.as_mut(), plan.clone(), &CHECKED).commits;
        rows.push(BenchCase::new(format!("Whitewater, {rate} requests/s"), on_whitewater));
        let on_turmoil = move || crate::turmoil_cluster::commits(SECONDS, rate);
        rows.push(BenchCase::new(format!("turmoil, {rate} requests/s"), on_turmoil));
    }
    let measurements = measure_interleaved(&mut rows, 3);
    let description = "Five noraft nodes for 60 simulated seconds, best of 3 rounds. The work differs. Whitewater also \
                 simulates disks, message loss, client sessions and a state machine, and checks every step. \
                 turmoil 0.7 runs a tokio runtime per host and advances each in ticks of 1 ms, so its cost \
                 depends mostly on simulated time. In return it can run any tokio program, not only a Raft.";
    let mut table =
        Table::new("Compared with turmoil", description, &["simulator", "commits", "µs/commit", "relative"]);
    for (i, (row, measurement)) in rows.iter().zip(&measurements).enumerate() {
        let relative = measurement.nanos_per_event() / measurements[i / 2 * 2].nanos_per_event();
        let cells = [
            measurement.events.to_string(),
            format_number(measurement.nanos_per_event() / 1e3),
            format!("{relative:.2}"),
        ];
        table.add([row.name.clone()].into_iter().chain(cells));
    }
    table
}
