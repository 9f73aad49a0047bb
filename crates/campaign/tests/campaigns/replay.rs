//! Replaying a capsule that an earlier version recorded.

use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::replay::replay;
use whitewater_campaign::seeds::SeedRange;
use whitewater_check::property::Property;
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_sim::run::{Settings, Simulation};
use whitewater_systems::whitewater::Whitewater;

/// Replays one election in which every follower votes before it persists the vote. The capsule records the
/// violation `offset` steps after the first one, and a digest that differs in the bits of `flipped`.
fn reproduces(followers: u8, offset: i64, flipped: u64) -> bool {
    let text = format!(
        r#"{{"version": 1, "name": "votes", "about": "One election.", "nodes": {}, "seed": 1,
            "run_for": "100ms", "system": {{"whitewater": {{"bug": "forgets-vote"}}}},
            "timeline": [{{"at": "1ms", "do": {{"timeout": {{"node": "n1"}}}}}}], "expect": []}}"#,
        followers + 1
    );
    let batch = Batch {
        scenario: &Scenario::parse("votes", &text).expect("the scenario is valid"),
        seeds: SeedRange::single(1),
        overrides: &Overrides::default(),
        runner: || Box::new(Simulation::<Whitewater>::new()),
    };
    let verdict = (batch.runner)().run(batch.plan(1), &Settings::default()).expect("the bug exists");
    let violation = verdict.failure_of(Property::PersistBeforeSend).expect("the bug shows");
    let recorded = RecordedFailure {
        property: violation.property,
        step: u64::from(violation.at.step).saturating_add_signed(offset),
        time: None,
        digest: verdict.digest ^ flipped,
        version: None,
        system: None,
        facts: Vec::new(),
        ladder: None,
        shrunk_from: None,
    };
    replay(&batch, &recorded, None).expect("the bug exists").same_finding
}

#[test]
fn an_invariant_may_fire_earlier_only_if_it_repeats_in_an_identical_run() {
    assert!(reproduces(1, 0, 0));
    assert!(reproduces(2, 1, 0));
    assert!(!reproduces(2, 1, 1), "the run differs");
    assert!(!reproduces(2, -1, 0), "it now fires later");
    assert!(!reproduces(1, 1, 0), "it fires only once");
}
