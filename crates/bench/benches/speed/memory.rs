//! Heap usage of a run, measured with a counting allocator.

use crate::plans::{DEFAULT_WORKLOAD, Workload};
use crate::table::{Table, format_number};
use crate::timing::{DEFAULT_SETTINGS, run_and_assert_safe, runner_for};
use allocation_counter::measure;

/// Measures allocations and peak heap size.
pub(crate) fn memory_usage_table() -> Table {
    let mut table = Table::new("Memory", "Five nodes, 500 requests/s, no faults.", &["measure", "value"]);
    table
        .add_row(["allocations per event, after warm-up".to_owned(), format_number(allocations_per_event())]);
    table.add_row([
        "peak heap in a 60 s run, MiB".to_owned(),
        format_number(peak_heap_bytes() as f64 / f64::from(1 << 20)),
    ]);
    table
}

/// Peak heap size of a 60-second run, including startup.
fn peak_heap_bytes() -> u64 {
    let plan = DEFAULT_WORKLOAD.plan(1);
    measure(|| drop(run_and_assert_safe(runner_for("whitewater").as_mut(), plan, &DEFAULT_SETTINGS)))
        .bytes_max
}

/// The heap allocations per extra event of a long run over a short run, on a warmed-up runner. The result
/// is rounded to a thousandth, because the final phases of two runs may differ by a few allocations.
fn allocations_per_event() -> f64 {
    let mut runner = runner_for("whitewater");
    let mut count_allocations = |seconds| {
        let plan = Workload { seconds, ..DEFAULT_WORKLOAD }.plan(1);
        let mut event_count = 0;
        let allocation_count =
            measure(|| event_count = run_and_assert_safe(runner.as_mut(), plan, &DEFAULT_SETTINGS).events)
                .count_total;
        (allocation_count, event_count)
    };
    count_allocations(LONG_RUN_SECONDS);
    let (short_run_counts, long_run_counts) =
        (count_allocations(SHORT_RUN_SECONDS), count_allocations(LONG_RUN_SECONDS));
    let allocations_per_extra_event = long_run_counts.0.saturating_sub(short_run_counts.0) as f64
        / (long_run_counts.1 - short_run_counts.1) as f64;
    (allocations_per_extra_event * 1e3).round() / 1e3
}

/// The lengths of the two compared runs. Both runs end with 2^12 to 2^13 log entries, so no log vector
/// is reallocated during the extra seconds of the longer run.
const SHORT_RUN_SECONDS: u64 = 9;
const LONG_RUN_SECONDS: u64 = 15;
