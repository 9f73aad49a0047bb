//! Benchmarks the time to find a bug, and how the cost of a run scales.
//!
//! | subject | module |
//! |---|---|
//! | time to find each planted bug | `detection` |
//! | CPU time to lose a committed entry | `figure_8` |
//! | seeds per second | `campaign` |
//! | simulator overhead, and third-party Raft libraries | `overhead` |
//! | the node without the simulator, compared with raft-rs | `node` |
//! | the same Raft library on other simulators | `simulators`, `turmoil_cluster`, `plain_node` |
//! | cost per event as one parameter grows | `scaling` |
//! | heap size and allocations | `memory` |
//! | the workloads | `plans` |
//! | interleaved timing | `timing` |
//! | report formatting | `report`, `table`, `plot` |
//! | static sections of the report | `method.md`, `builds.md` |
//!
//! `make bench` runs this benchmark and writes `reports/performance.md`.

mod campaign;
mod detection;
mod figure_8;
mod memory;
#[cfg(feature = "raft-rs")]
mod node;
mod overhead;
#[cfg(feature = "bench-turmoil")]
mod plain_node;
mod plans;
mod plot;
mod report;
mod scaling;
#[cfg(feature = "bench-turmoil")]
mod simulators;
mod table;
mod timing;
#[cfg(feature = "bench-turmoil")]
mod turmoil_cluster;

use crate::campaign::{CampaignThroughput, built_in_scenario};
use crate::detection::DetectionTimes;
use crate::overhead::{compare_libraries, simulator_overhead_table};
use crate::scaling::ParameterSweep;
use crate::table::Table;
use std::fs;
use std::path::PathBuf;

fn main() {
    let arguments = BenchArguments::parse(std::env::args().skip(1));
    let [default_throughput, night_throughput] = ["campaign/default", "campaign/night"]
        .map(|name| CampaignThroughput::measure(&built_in_scenario(name)));
    let mut tables = Vec::new();
    let mut add_table = |table: Table| {
        print_table(&table);
        tables.push(table);
    };
    add_table(campaign::throughput_table(&[
        ("campaign/default", &default_throughput),
        ("campaign/night", &night_throughput),
    ]));
    add_table(simulator_overhead_table());
    add_table(compare_libraries());
    #[cfg(feature = "raft-rs")]
    add_table(node::commit_throughput_table());
    #[cfg(feature = "bench-turmoil")]
    add_table(simulators::comparison_table(arguments.madsim.as_deref()));
    let sweeps = [
        scaling::sweep_cluster_size(),
        scaling::sweep_log_length(),
        scaling::sweep_request_rate(),
        scaling::sweep_run_length(),
    ];
    sweeps.iter().map(ParameterSweep::table).for_each(&mut add_table);
    add_table(memory::memory_usage_table());
    add_table(figure_8::search_cost_table());
    let detection_times =
        DetectionTimes::measure(arguments.command.as_deref().unwrap_or("whitewater".as_ref()));
    add_table(detection_times.table());
    if let Some(report_dir) = &arguments.report_dir {
        let markdown = report::render_markdown(
            &report::headline_figures(&default_throughput, &detection_times),
            &arguments.environment_notes,
            &tables,
        );
        let bar_charts: Vec<_> = sweeps.iter().map(ParameterSweep::bar_chart).collect();
        fs::write(report_dir.join("performance.md"), markdown).expect("the report folder is writable");
        fs::write(report_dir.join("performance.svg"), plot::render_svg(&bar_charts))
            .expect("the report folder is writable");
    }
}

#[expect(clippy::print_stdout, reason = "a benchmark prints its figures")]
fn print_table(table: &Table) {
    println!("{}", table.to_plain_text());
}

/// The benchmark's parsed command-line arguments.
#[derive(Debug, Default)]
struct BenchArguments {
    /// The directory in which to write `performance.md` and `performance.svg`.
    report_dir: Option<PathBuf>,
    /// The absolute path of the `whitewater` executable. By default, it is looked up in `PATH`.
    command: Option<PathBuf>,
    /// The absolute path of the program in `crates/bench/madsim`.
    madsim: Option<PathBuf>,
    /// Descriptions of the date and the machine, which are printed in the performance report.
    environment_notes: Vec<String>,
}

impl BenchArguments {
    fn parse(args: impl Iterator<Item = String>) -> Self {
        let mut arguments = Self::default();
        let mut args = args.filter(|arg| arg != "--bench");
        while let Some(arg) = args.next() {
            match arg.as_str() {
                "--report-dir" => arguments.report_dir = args.next().map(PathBuf::from),
                "--command" => arguments.command = args.next().map(PathBuf::from),
                "--madsim" => arguments.madsim = args.next().map(PathBuf::from),
                _ => arguments.environment_notes.push(arg),
            }
        }
        arguments
    }
}
