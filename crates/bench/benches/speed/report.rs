//! Assembles `reports/performance.md`: headline figures, the method, then the tables.

use crate::campaign::CampaignThroughput;
use crate::detection::DetectionTimes;
use crate::table::{Table, format_number};

const EIGHT_HOURS_IN_SECONDS: f64 = 8.0 * 3600.0;

/// A failure that occurs once in N seeds appears within 3 × N seeds with 95% probability.
const SEED_FACTOR_FOR_95_PERCENT: f64 = 3.0;

/// Formats the report's opening list: seeds per second, and the time needed to find a planted bug.
pub(crate) fn headline_figures(throughput: &CampaignThroughput, detection_times: &DetectionTimes) -> String {
    let seeds_in_8_hours = throughput.two_thread_rate * EIGHT_HOURS_IN_SECONDS;
    format!(
        "- `campaign/default` runs **{} seeds per second** on 1 thread and {} on 2 threads.\n\
         - {}\n\
         - Eight hours on 2 threads cover **{} seeds**, enough for a 95% chance of finding a failure that \
         occurs once in {} seeds.\n",
        format_number(throughput.one_thread_rate),
        format_number(throughput.two_thread_rate),
        detection_times.headline(),
        format_number(seeds_in_8_hours),
        format_number(seeds_in_8_hours / SEED_FACTOR_FOR_95_PERCENT),
    )
}

/// Builds a table of the checked-in baselines of the valgrind instruction-count benchmark.
fn instructions_table() -> Table {
    let description = "Baselines counted with valgrind. `make bench-instructions` fails if a count differs from \
                 its baseline by more than 10%. `quiet` has no faults, `capacity` adds sizes and \
                 rates (and so many cheap events), `faults` adds crashes and \
                 partitions, and `campaign` is `crates/bench/benches/ten-seconds.json`. To record new \
                 baselines, run `cargo bench -p whitewater-bench --bench instructions -- --write`.";
    let mut table =
        Table::new("Instructions per event", description, &["workload", "instructions/event", "toolchain"]);
    for line in include_str!("../instructions/figures.txt").lines() {
        table.add_row(line.split(' ').map(str::to_owned));
    }
    table
}

/// Renders the whole report as Markdown.
pub(crate) fn render_markdown(headline_text: &str, environment_notes: &[String], tables: &[Table]) -> String {
    let mut markdown =
        format!("# Performance\n\n{headline_text}\nMeasured on {}.\n\n", environment_notes.join(", "));
    markdown += "![Relative cost per event as each parameter grows](performance.svg)\n\n";
    markdown += include_str!("method.md");
    markdown.extend(tables.iter().map(Table::to_markdown));
    markdown + &instructions_table().to_markdown() + include_str!("builds.md")
}
