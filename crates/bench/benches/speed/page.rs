//! Assembles `reports/performance.md`: headline figures, the method, then the tables.

use crate::campaign::Pace;
use crate::finds::Finds;
use crate::table::{Table, number};

/// Eight hours, in seconds.
const NIGHT: f64 = 8.0 * 3600.0;

/// A failure in one of `n` seeds shows in `3 n` seeds with a probability of 95 %.
const SEEDS_FOR_95_PERCENT: f64 = 3.0;

/// The headline figures.
pub(crate) fn summary(default: &Pace, finds: &Finds) -> String {
    let costs = finds.costs();
    let (_, median) = costs[costs.len() / 2];
    let (slowest, max) = costs[costs.len() - 1];
    let seeds = default.two_threads * NIGHT;
    format!(
        "- `campaign/default` runs **{} seeds per second** on 1 thread and {} on 2 threads.\n\
         - It finds a planted bug in a median of **{} ms of CPU time**, over a [subset of {} \
         bugs](#time-to-find-a-planted-bug). The slowest of them, `{slowest}`, takes {} s.\n\
         - Eight hours on 2 threads cover **{} seeds**, enough for a 95% chance of finding a failure that \
         occurs once in {} seeds.\n",
        number(default.one_thread),
        number(default.two_threads),
        number(median * 1e3),
        costs.len(),
        number(max),
        number(seeds),
        number(seeds / SEEDS_FOR_95_PERCENT),
    )
}

/// The committed baselines of the `instructions` benchmark.
fn instructions() -> Table {
    let about = "Baselines counted with valgrind. `make bench-instructions` fails if a count differs from \
                 its baseline by more than 10%. `quiet` has no faults, `faults` adds crashes and \
                 partitions, and `campaign` is `crates/bench/benches/ten-seconds.json`. To record new \
                 baselines, run `cargo bench -p whitewater-bench --bench instructions -- --write`.";
    let mut table =
        Table::new("Instructions per event", about, &["workload", "instructions/event", "toolchain"]);
    for line in include_str!("../instructions/figures.txt").lines() {
        table.add(line.split(' ').map(str::to_owned));
    }
    table
}

/// The whole page.
pub(crate) fn page(summary: &str, about: &[String], tables: &[Table]) -> String {
    let mut page = format!("# Performance\n\n{summary}\nMeasured on {}.\n\n", about.join(", "));
    page += "![Relative cost per event as each parameter grows](performance.svg)\n\n";
    page += include_str!("method.md");
    page.extend(tables.iter().map(Table::markdown));
    page + &instructions().markdown() + include_str!("builds.md")
}
