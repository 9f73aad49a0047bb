//! Heap usage of a run, measured with a counting allocator.

use crate::plans::{DEFAULT_WORKLOAD, Workload};
use crate::table::{Table, format_number};
use crate::timing::{CHECKED, run_passing, runner};
use allocation_counter::measure;

/// Measures allocations and peak heap size.
pub(crate) fn table() -> Table {
    let mut table = Table::new("Memory", "Five nodes, 500 requests/s, no faults.", &["measure", "value"]);
    table.add(["allocations per event, after warm-up".to_owned(), format_number(allocations_per_event())]);
    table.add([
        "peak heap in a 60 s run, MiB".to_owned(),
        format_number(peak_heap_bytes() as f64 / f64::from(1 << 20)),
    ]);
    table
}

/// Peak heap size of a 60-second run, including startup.
fn peak_heap_bytes() -> u64 {
    let plan = DEFAULT_WORKLOAD.plan(1);
    measure(|| drop(run_passing(runner("whitewater").as_mut(), plan, &CHECKED))).bytes_max
}

/// Allocations per additional event on a warmed-up runner. Rounded to a thousandth, because the ends
/// of two runs may differ by a few allocations.
fn allocations_per_event() -> f64 {
    let mut runner = runner("whitewater");
    let mut run = |seconds| {
        let plan = Workload { seconds, ..DEFAULT_WORKLOAD }.plan(1);
        let mut events = 0;
        let allocations =
            measure(|| events = run_passing(runner.as_mut(), plan, &CHECKED).events).count_total;
        (allocations, events)
    };
    run(LONG_RUN_SECONDS);
    let (short, long) = (run(SHORT_RUN_SECONDS), run(LONG_RUN_SECONDS));
    let per_event = long.0.saturating_sub(short.0) as f64 / (long.1 - short.1) as f64;
    (per_event * 1e3).round() / 1e3
}

/// Both run lengths end with 2^12 to 2^13 log entries, so no log is reallocated in the extra time of
/// the longer run.
const SHORT_RUN_SECONDS: u64 = 9;
const LONG_RUN_SECONDS: u64 = 15;
