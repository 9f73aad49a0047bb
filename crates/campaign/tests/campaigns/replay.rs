//! Tests of replaying a capsule (saved failing run) that an earlier version recorded.

use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::replay::replay;
use whitewater_campaign::seeds::SeedRange;
use whitewater_check::property::Property;
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_sim::run::{Settings, Simulation};
use whitewater_systems::whitewater::Whitewater;

/// Replays an election in which every follower votes before persisting its vote, and returns true if
/// the replay counts as the recorded failure. The recorded failure lies `step_offset` steps after the first
/// actual violation, and its digest is the actual digest XOR `digest_xor_mask`.
fn replay_matches_recorded_failure(follower_count: u8, step_offset: i64, digest_xor_mask: u64) -> bool {
    let text = format!(
        r#"{{"version": 1, "name": "votes", "about": "One election.", "nodes": {}, "seed": 1,
            "run_for": "100ms", "system": {{"whitewater": {{"bug": "forgets-vote"}}}},
            "timeline": [{{"at": "1ms", "do": {{"timeout": {{"node": "n1"}}}}}}], "expect": []}}"#,
        follower_count + 1
    );
    let batch = Batch {
        scenario: &Scenario::parse("votes", &text).expect("the scenario is valid"),
        seeds: SeedRange::single(1),
        overrides: &Overrides::default(),
        runner: || Box::new(Simulation::<Whitewater>::new()),
    };
    let verdict = (batch.runner)().run(batch.plan(1), &Settings::default()).expect("the bug exists");
    let violation = verdict.failure_of(Property::PersistBeforeSend).expect("the bug shows");
    let recorded_failure = RecordedFailure {
        property: violation.property,
        step: u64::from(violation.at.step).saturating_add_signed(step_offset),
        time: None,
        digest: verdict.digest ^ digest_xor_mask,
        version: None,
        system: None,
        facts: Vec::new(),
        ladder: None,
        shrunk_from: None,
    };
    replay(&batch, &recorded_failure, None).expect("the bug exists").same_finding
}

#[test]
fn earlier_violation_matches_saved_failure_only_if_same_run_repeats_it() {
    assert!(replay_matches_recorded_failure(1, 0, 0));
    assert!(replay_matches_recorded_failure(2, 1, 0));
    assert!(!replay_matches_recorded_failure(2, 1, 1), "the run differs");
    assert!(!replay_matches_recorded_failure(2, -1, 0), "it now fires later");
    assert!(!replay_matches_recorded_failure(1, 1, 0), "it fires only once");
}
