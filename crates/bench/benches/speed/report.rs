//! Assembles `reports/performance.md`: headline figures, the method, then the tables.

use crate::campaign::Throughput;
use crate::detection::DetectionCosts;
use crate::table::{Table, format_number};
use whitewater_systems::bugs::BUGS;

/// Eight hours, in seconds.
const NIGHT_SECONDS: f64 = 8.0 * 3600.0;

/// A failure that occurs once in `n` seeds appears within `3 n` seeds with 95% probability.
const SEEDS_FOR_95_PERCENT: f64 = 3.0;

/// The headline figures.
pub(crate) fn summary(throughput: &Throughput, detection_costs: &DetectionCosts) -> String {
    let costs = detection_costs.costs();
    let (_, median) = costs[costs.len() / 2];
    let (slowest, max) = costs[costs.len() - 1];
    let missed = BUGS.len() - costs.len();
    let seeds = throughput.two_threads * NIGHT_SECONDS;
    format!(
        "- `campaign/default` runs **{} seeds per second** on 1 thread and {} on 2 threads.\n\
         - It finds a planted bug in a median of **{} ms of CPU time**, over a [subset of {} \
         bugs](#time-to-find-a-planted-bug). The median leaves out the {missed} bugs that were not found \
         in time. The slowest bug found, `{slowest}`, takes {} s.\n\
         - Eight hours on 2 threads cover **{} seeds**, enough for a 95% chance of finding a failure that \
         occurs once in {} seeds.\n",
        format_number(throughput.one_thread),
        format_number(throughput.two_threads),
        format_number(median * 1e3),
        costs.len(),
        format_number(max),
        format_number(seeds),
        format_number(seeds / SEEDS_FOR_95_PERCENT),
    )
}

/// The committed baselines of the `instructions_table` benchmark.
fn instructions_table() -> Table {
    let description = "Baselines counted with valgrind. `make bench-instructions` fails if a count differs from \
                 its baseline by more than 10%. `quiet` has no faults, `faults` adds crashes and \
                 partitions, and `campaign` is `crates/bench/benches/ten-seconds.json`. To record new \
                 baselines, run `cargo bench -p whitewater-bench --bench instructions -- --write`.";
    let mut table =
        Table::new("Instructions per event", description, &["workload", "instructions/event", "toolchain"]);
    for line in include_str!("../instructions/figures.txt").lines() {
        table.add(line.split(' ').map(str::to_owned));
    }
    table
}

/// Renders the whole report as Markdown.
pub(crate) fn render(summary: &str, environment: &[String], tables: &[Table]) -> String {
    let mut markdown = format!("# Performance\n\n{summary}\nMeasured on {}.\n\n", environment.join(", "));
    markdown += "![Relative cost per event as each parameter grows](performance.svg)\n\n";
    markdown += include_str!("method.md");
    markdown.extend(tables.iter().map(Table::markdown));
    markdown + &instructions_table().markdown() + include_str!("builds.md")
}
