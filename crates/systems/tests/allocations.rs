//! In steady state, events do not allocate.

use allocation_counter::measure;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_systems::whitewater::Whitewater;

/// Five nodes under load for `seconds`, with no faults except message loss and duplication.
fn steady_scenario(seconds: u64) -> Scenario {
    let text = format!(
        r#"{{ "version": 1, "name": "steady", "about": "Nothing but loss.", "nodes": 5, "seed": 1, "seeds": "free", "run_for": "{seconds}s",
            "system": "whitewater",
            "network": {{ "latency": {{ "uniform": ["1ms", "10ms"] }}, "loss": 0.01, "duplicate": 0.01 }},
            "disk": {{ "sync": {{ "uniform": ["100us", "1ms"] }} }},
            "clients": [{{ "count": 5, "every": "10ms", "reads": 0.3 }}] }}"#
    );
    Scenario::parse("steady", &text).unwrap_or_else(|errors| panic!("{}", errors[0]))
}

/// Allowed difference in allocations between two runs. Nodes restart at the end of a run, more often
/// in some runs than in others.
const SETTLE_PHASE_SLACK: u64 = 16;

/// On a warmed-up simulation, a longer run allocates as often as a shorter one. Both end with 2^13 to
/// 2^14 log entries, so the log vectors double the same number of times.
#[test]
fn steady_state_events_do_not_allocate() {
    let mut simulation = Simulation::<Whitewater>::new();
    let mut run = |seconds| {
        let plan = steady_scenario(seconds).plan(1);
        let mut verdict = None;
        let allocations = measure(|| verdict = simulation.run(plan, &Settings::default()).ok()).count_total;
        let verdict = verdict.expect("our node can do all of it");
        assert!((1 << 13..1 << 14).contains(&verdict.commits), "{} commits", verdict.commits);
        (allocations, verdict.events)
    };
    run(32);
    let (short, long) = (run(17), run(32));
    assert!(long.1 > short.1 + 40_000, "{} events after {}", long.1, short.1);
    let extra_allocations = long.0.saturating_sub(short.0);
    assert!(
        extra_allocations <= SETTLE_PHASE_SLACK,
        "{} further events allocate {extra_allocations} times",
        long.1 - short.1
    );
}
