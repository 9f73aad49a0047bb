//! Explanations of failures that involve membership changes, reads, transfers, pre-votes and wipes.

use crate::why::{assert_consistent, explain_seed, load_scenario, parse_scenario, render_lines};
use std::sync::atomic::AtomicBool;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::blame_check::{BugFixOptions, check_explanations};
use whitewater_campaign::seeds::SeedRange;
use whitewater_systems::SYSTEMS;
use whitewater_systems::whitewater::{HONEST_AFTER, HONEST_IN};

/// Each run is explained as if it had stalled.
#[test]
fn the_correct_node_is_never_blamed() {
    let (campaign, overrides) = (load_scenario("campaign/combined"), Overrides::default());
    let batch = Batch {
        scenario: &campaign,
        seeds: SeedRange::single(1),
        overrides: &overrides,
        runner: SYSTEMS[0].runner,
    };
    let fix_options = BugFixOptions { after: HONEST_AFTER, at: HONEST_IN };
    let totals = check_explanations(&batch, fix_options, (30, 1), &AtomicBool::new(false)).expect("it runs");
    assert_eq!((totals.told, totals.false_accusations), (30, 0));
}

#[test]
fn facts_agree_with_the_trace_when_features_combine() {
    let campaign = load_scenario("campaign/combined");
    let bugs = [
        "counts-learners",
        "leaves-joint-early",
        "confirms-alone",
        "hands-over-to-a-laggard",
        "match-from-log-end",
        "snapshot-without-members",
    ];
    let mut claims = 0;
    for (bug, seed) in bugs.into_iter().cycle().zip(1..=60) {
        let (verdict, explanation) = explain_seed(&campaign, Some(bug), seed);
        claims += assert_consistent(bug, &verdict, &explanation);
    }
    assert!(claims >= 50, "only {claims} claims were verified");
}

#[test]
fn a_wipe_is_named_and_the_wiped_node_is_not_blamed() {
    let table = [
        (r#""request": { "node": "n1" }"#, "60ms", "including entry"),
        (r#""crash": { "node": "n1" }"#, "13ms", "including its vote in term 1"),
    ];
    for (action, at, expected_loss) in table {
        let scenario = parse_scenario(&format!(
            r#"{{ "version": 1, "name": "wipe", "about": "A voter loses its disk.", "nodes": 3, "seed": 1,
                 "run_for": "140ms", "network": {{ "latency": "2ms" }}, "disk": {{ "sync": "200us" }},
                 "beyond_raft": true, "timeline": [
                 {{ "at": "1ms", "do": {{ "isolate": {{ "node": "n3" }} }}, "for": "110ms" }},
                 {{ "at": "10ms", "do": {{ "timeout": {{ "node": "n1" }} }} }},
                 {{ "at": "{at}", "do": {{ {action} }} }},
                 {{ "at": "100ms", "do": {{ "wipe": {{ "node": "n2" }} }} }},
                 {{ "at": "105ms", "do": {{ "restart": {{ "node": "n2" }} }} }},
                 {{ "at": "120ms", "do": {{ "timeout": {{ "node": "n3" }} }} }} ] }}"#
        ));
        let (verdict, explanation) = explain_seed(&scenario, None, 1);
        assert_consistent("wipe", &verdict, &explanation);
        let text = render_lines(&explanation).join("\n");
        assert!(
            text.contains(&format!("n2's disk is wiped, {expected_loss}")) && !text.contains("breaks"),
            "{text}"
        );
        assert!(!text.contains("while it was durable"), "a later fact is shown at an earlier step:\n{text}");
    }
}
