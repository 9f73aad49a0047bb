//! Benchmarks the time to find a bug, and how the cost of a run scales.
//!
//! | subject | module |
//! |---|---|
//! | CPU time to find each planted bug | `detection` |
//! | seeds per second | `campaign` |
//! | simulator overhead, and third-party Raft libraries | `layers` |
//! | the node without the simulator, compared with raft-rs | `node` |
//! | the same Raft on another simulator | `turmoil_cluster` |
//! | single-parameter sweeps | `growth` |
//! | heap size and allocations | `memory` |
//! | the workloads | `plans` |
//! | interleaved timing | `timing` |
//! | report formatting | `report`, `table`, `plot` |
//! | static sections of the report | `method.md`, `builds.md` |
//!
//! `make bench` runs this and writes `reports/performance.md`.

mod campaign;
mod detection;
mod growth;
mod layers;
mod memory;
#[cfg(feature = "raft-rs")]
mod node;
mod plans;
mod plot;
mod report;
mod table;
mod timing;
#[cfg(feature = "bench-turmoil")]
mod turmoil_cluster;

use crate::campaign::{Throughput, built_in_scenario};
use crate::detection::{DetectionCosts, Figure8};
use crate::growth::Sweep;
use crate::layers::{compare_libraries, simulator_overhead};
use crate::table::Table;
use std::fs;
use std::path::PathBuf;

fn main() {
    let arguments = Arguments::parse(std::env::args().skip(1));
    let [default, night] =
        ["campaign/default", "campaign/night"].map(|name| Throughput::measure(&built_in_scenario(name)));
    let mut tables = Vec::new();
    let mut add = |table: Table| {
        print_table(&table);
        tables.push(table);
    };
    add(campaign::table(&[("campaign/default", &default), ("campaign/night", &night)]));
    add(simulator_overhead());
    add(compare_libraries());
    #[cfg(feature = "raft-rs")]
    add(node::table());
    #[cfg(feature = "bench-turmoil")]
    add(layers::compare_simulators());
    let growth = [
        growth::by_cluster_size(),
        growth::by_log_length(),
        growth::by_request_rate(),
        growth::by_run_length(),
    ];
    growth.iter().map(Sweep::table).for_each(&mut add);
    add(memory::table());
    add(Figure8::measure().table());
    let detection_costs = DetectionCosts::measure();
    add(detection_costs.table());
    if let Some(report_dir) = &arguments.report_dir {
        let markdown =
            report::render(&report::summary(&default, &detection_costs), &arguments.environment, &tables);
        let panels: Vec<_> = growth.iter().map(Sweep::panel).collect();
        fs::write(report_dir.join("performance.md"), markdown).expect("the report folder is writable");
        fs::write(report_dir.join("performance.svg"), plot::svg(&panels))
            .expect("the report folder is writable");
    }
}

#[expect(clippy::print_stdout, reason = "a benchmark prints its figures")]
fn print_table(table: &Table) {
    println!("{}", table.text());
}

/// The command line.
#[derive(Debug, Default)]
struct Arguments {
    /// Where the report goes.
    report_dir: Option<PathBuf>,
    /// The date and the machine, for the report.
    environment: Vec<String>,
}

impl Arguments {
    fn parse(args: impl Iterator<Item = String>) -> Self {
        let mut arguments = Self::default();
        let mut args = args.filter(|arg| arg != "--bench");
        while let Some(arg) = args.next() {
            match arg.as_str() {
                "--report-dir" => arguments.report_dir = args.next().map(PathBuf::from),
                _ => arguments.environment.push(arg),
            }
        }
        arguments
    }
}
