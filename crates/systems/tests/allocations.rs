//! Tests that the simulator makes no heap allocations per event once it has warmed up.

use allocation_counter::measure;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_systems::whitewater::Whitewater;

/// A scenario with five nodes under client load for `seconds`, and no faults except message loss and
/// duplication.
fn steady_load_scenario(seconds: u64, more_fields: &str) -> Scenario {
    let scenario_json = format!(
        r#"{{ "version": 1, "name": "steady", "about": "Nothing but loss.", "nodes": 5, "seed": 1, "seeds": "free", "run_for": "{seconds}s",
            "system": "whitewater", {more_fields}
            "network": {{ "latency": {{ "uniform": ["1ms", "10ms"] }}, "loss": 0.01, "duplicate": 0.01 }},
            "disk": {{ "sync": {{ "uniform": ["100us", "1ms"] }} }},
            "clients": [{{ "count": 5, "every": "10ms", "reads": 0.3 }}] }}"#
    );
    Scenario::parse("steady", &scenario_json).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

/// The allowed difference in heap allocations between two runs. The recovery phase at the end of a run
/// restarts nodes, which allocates, and some runs have more restarts than others.
const MAX_EXTRA_ALLOCATIONS: u64 = 16;

/// On a warmed-up simulation, a longer run must allocate no more often than a shorter run. Both runs end
/// with 2^13 to 2^14 log entries, so the log vectors double in size the same number of times.
fn assert_events_do_not_allocate(more_fields: &str) {
    let mut simulation = Simulation::<Whitewater>::new();
    let mut count_allocations = |seconds| {
        let plan = steady_load_scenario(seconds, more_fields).plan(1);
        let mut verdict = None;
        let allocation_count =
            measure(|| verdict = simulation.run(plan, &Settings::default()).ok()).count_total;
        let verdict = verdict.expect("our node can do all of it");
        assert!((1 << 13..1 << 14).contains(&verdict.commits), "{} commits", verdict.commits);
        (allocation_count, verdict.events)
    };
    count_allocations(32);
    let (short_run_counts, long_run_counts) = (count_allocations(17), count_allocations(32));
    assert!(
        long_run_counts.1 > short_run_counts.1 + 40_000,
        "{} events after {}",
        long_run_counts.1,
        short_run_counts.1
    );
    let extra_allocations = long_run_counts.0.saturating_sub(short_run_counts.0);
    assert!(
        extra_allocations <= MAX_EXTRA_ALLOCATIONS,
        "{} further events allocate {extra_allocations} times",
        long_run_counts.1 - short_run_counts.1
    );
}

#[test]
fn steady_state_events_do_not_allocate() {
    assert_events_do_not_allocate("");
}

#[test]
fn sizes_and_rates_do_not_allocate() {
    assert_events_do_not_allocate(
        r#""capacity": { "state_size": "10GB", "link_rate": "10MB/s", "disk_rate": "50MB/s", "apply_time": "5us" },"#,
    );
}
