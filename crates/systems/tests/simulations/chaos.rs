//! Conditional chaos fires each time its condition becomes true, and at no other time.

use whitewater_check::observe::Role;
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::Settings;
use whitewater_sim::trace::{Keep, Record, RecordKind};
use whitewater_systems::SYSTEMS;

fn run_trace(chaos: &str, seed: u64) -> Vec<Record> {
    let text = format!(
        "{{\"version\": 1, \"name\": \"windows\", \"about\": \"x\", \"nodes\": 3, \"run_for\": \"5s\", \"chaos\": [{chaos}]}}"
    );
    let plan = Scenario::parse("windows.json", &text).expect("it is a scenario").plan(seed);
    let settings = Settings { keep: Keep::All, ..Settings::default() };
    (SYSTEMS[0].runner)().run(plan, &settings).expect("it runs").trace
}

/// The times of the matching records before the settle phase.
fn event_times(trace: &[Record], matches_kind: impl Fn(RecordKind) -> bool) -> Vec<u64> {
    let before_settling = trace.iter().take_while(|record| record.what != RecordKind::Settling);
    before_settling.filter(|record| matches_kind(record.what)).map(|record| record.time).collect()
}

#[test]
fn every_leader_is_crashed_ten_milliseconds_after_its_election() {
    let chaos = "{\"when\": \"leader elected\", \"after\": {\"uniform\": [\"10ms\", \"10ms\"]}, \
                 \"pick\": [{\"do\": {\"crash\": {\"node\": \"leader\"}}, \"for\": {\"uniform\": [\"50ms\", \"50ms\"]}}]}";
    for seed in 1..20 {
        let trace = run_trace(chaos, seed);
        let elected = event_times(&trace, |kind| kind == RecordKind::Became(Role::Leader));
        let crashed = event_times(&trace, |kind| kind == RecordKind::Crashed);
        let due: Vec<u64> =
            elected.iter().map(|time| time + 10_000_000).filter(|due| *due < 5_000_000_000).collect();
        assert!(due.len() > 5, "{} leaders", due.len());
        assert_eq!(crashed, due, "seed {seed}");
    }
}

#[test]
fn triggered_fault_without_delay_fires_immediately() {
    let chaos = "{\"when\": \"leader elected\", \"pick\": [{\"do\": {\"pause\": {\"node\": \"leader\"}}, \
                 \"for\": {\"uniform\": [\"1s\", \"1s\"]}}]}";
    let trace = run_trace(chaos, 1);
    let elected = event_times(&trace, |kind| kind == RecordKind::Became(Role::Leader));
    let paused = event_times(&trace, |kind| kind == RecordKind::Paused);
    assert!(!paused.is_empty() && paused[0] - elected[0] <= 1, "{elected:?} {paused:?}");
}

#[test]
fn fault_never_fires_if_its_condition_never_holds() {
    let chaos = "{\"when\": \"count(leaders) > 2\", \"pick\": [{\"do\": {\"crash\": {\"node\": \"all\"}}}]}";
    assert_eq!(event_times(&run_trace(chaos, 1), |kind| kind == RecordKind::Crashed), [0_u64; 0]);
}
