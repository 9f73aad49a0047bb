//! Measures the time per committed entry of the noraft library on Whitewater, madsim and turmoil.

use crate::plans::{DEFAULT_WORKLOAD, Workload};
use crate::table::{Table, format_number};
use crate::timing::{BenchCase, DEFAULT_SETTINGS, measure_elapsed, run_and_assert_safe, runner_for};
use crate::turmoil_cluster;
use std::path::{Path, PathBuf};
use std::process::Command;

const SIMULATED_SECONDS: u64 = 120;

pub(crate) fn comparison_table(madsim_program: Option<&Path>) -> Table {
    let description = format!(
        "Five noraft nodes for {SIMULATED_SECONDS} simulated seconds; elapsed time, best of 3 rounds. The work differs. Only \
         Whitewater also simulates disks, message loss, client sessions and a state machine, and checks every step. madsim 0.2 \
         runs async tasks on one event queue; it is timed as a process, with its startup. Each of its sends and \
         receives takes 1 ms of simulated time, so a node cannot serve 500 requests/s there. turmoil 0.7 runs a tokio runtime \
         per host and advances each in ticks of 1 ms, so its cost depends mostly on simulated time. In return, both can run \
         async programs of any kind, not only a Raft."
    );
    let columns = ["simulator", "commits", "µs/commit", "relative"];
    let mut table = Table::new("Compared with madsim and turmoil", &description, &columns);
    for request_rate in [50, 500] {
        let mut cases = vec![on_whitewater(request_rate)];
        cases.extend(
            madsim_program
                .filter(|_| request_rate == 50)
                .map(|program| on_madsim(program.to_owned(), request_rate)),
        );
        cases.push(BenchCase::new("turmoil", move || {
            turmoil_cluster::count_commits(SIMULATED_SECONDS, request_rate)
        }));
        let measurements = measure_elapsed(&mut cases, 3);
        for (case, measurement) in cases.iter().zip(&measurements) {
            table.add_row([
                format!("{}, {request_rate} requests/s", case.name),
                measurement.event_count.to_string(),
                format_number(measurement.nanos_per_event() / 1e3),
                format!("{:.2}", measurement.nanos_per_event() / measurements[0].nanos_per_event()),
            ]);
        }
    }
    table
}

fn on_whitewater(request_rate: u32) -> BenchCase {
    let workload = Workload {
        system: "noraft",
        requests_per_sec: request_rate.into(),
        seconds: SIMULATED_SECONDS,
        ..DEFAULT_WORKLOAD
    };
    let (mut runner, plan) = (runner_for("noraft"), workload.plan(1));
    BenchCase::new("Whitewater", move || {
        run_and_assert_safe(runner.as_mut(), plan.clone(), &DEFAULT_SETTINGS).commits
    })
}

fn on_madsim(program: PathBuf, request_rate: u32) -> BenchCase {
    BenchCase::new("madsim", move || {
        let arguments = [SIMULATED_SECONDS.to_string(), request_rate.to_string()];
        let output = Command::new(&program).args(arguments).output().expect("the program starts");
        String::from_utf8_lossy(&output.stdout).trim().parse().unwrap_or_else(|_| panic!("{output:?}"))
    })
}
