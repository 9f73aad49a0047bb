//! Tests that a random fault with a `when` condition is injected each time the condition becomes true,
//! and at no other time.

use whitewater_check::observe::Role;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::{Record, RecordKind, TraceRetention};
use whitewater_systems::SYSTEMS;

fn trace_with_chaos(chaos_json: &str, seed: u64) -> Vec<Record> {
    let scenario_json = format!(
        "{{\"version\": 1, \"name\": \"windows\", \"about\": \"x\", \"nodes\": 3, \"run_for\": \"5s\", \"chaos\": [{chaos_json}]}}"
    );
    let plan = Scenario::parse("windows.json", &scenario_json).expect("it is a scenario").plan(seed);
    let settings = Settings { keep: TraceRetention::All, ..Settings::default() };
    (SYSTEMS[0].runner)().run(plan, &settings).expect("it runs").trace
}

/// The times of the trace records whose kind satisfies `matches_kind`, up to the start of the run's
/// final recovery phase.
fn event_times(trace: &[Record], matches_kind: impl Fn(RecordKind) -> bool) -> Vec<u64> {
    let before_recovery = trace.iter().take_while(|record| record.what != RecordKind::Settling);
    before_recovery.filter(|record| matches_kind(record.what)).map(|record| record.time).collect()
}

#[test]
fn conditional_fault_crashes_every_leader_10_ms_after_its_election() {
    let chaos_json = "{\"when\": \"leader elected\", \"after\": {\"uniform\": [\"10ms\", \"10ms\"]}, \
                 \"pick\": [{\"do\": {\"crash\": {\"node\": \"leader\"}}, \"for\": {\"uniform\": [\"50ms\", \"50ms\"]}}]}";
    for seed in 1..20 {
        let trace = trace_with_chaos(chaos_json, seed);
        let election_times = event_times(&trace, |kind| kind == RecordKind::Became(Role::Leader));
        let crash_times = event_times(&trace, |kind| kind == RecordKind::Crashed);
        let expected_crash_times: Vec<u64> = election_times
            .iter()
            .map(|time| time + 10_000_000)
            .filter(|crash_time| *crash_time < 5_000_000_000)
            .collect();
        assert!(expected_crash_times.len() > 5, "{} leaders", expected_crash_times.len());
        assert_eq!(crash_times, expected_crash_times, "seed {seed}");
    }
}

#[test]
fn triggered_fault_without_delay_fires_immediately() {
    let chaos_json = "{\"when\": \"leader elected\", \"pick\": [{\"do\": {\"pause\": {\"node\": \"leader\"}}, \
                 \"for\": {\"uniform\": [\"1s\", \"1s\"]}}]}";
    let trace = trace_with_chaos(chaos_json, 1);
    let election_times = event_times(&trace, |kind| kind == RecordKind::Became(Role::Leader));
    let pause_times = event_times(&trace, |kind| kind == RecordKind::Paused);
    assert!(
        !pause_times.is_empty() && pause_times[0] - election_times[0] <= 1,
        "{election_times:?} {pause_times:?}"
    );
}

#[test]
fn fault_never_fires_if_its_condition_never_holds() {
    let chaos_json =
        "{\"when\": \"count(leaders) > 2\", \"pick\": [{\"do\": {\"crash\": {\"node\": \"all\"}}}]}";
    assert_eq!(event_times(&trace_with_chaos(chaos_json, 1), |kind| kind == RecordKind::Crashed), [0_u64; 0]);
}
