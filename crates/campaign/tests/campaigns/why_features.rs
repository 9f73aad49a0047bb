//! Explanations of failures that involve membership changes, reads, transfers, pre-votes and wipes.

use crate::mistakes::SEEDS;
use crate::why::{assert_consistent, first, made_up, scenario, text, told};
use crate::why_facts::verify;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::truth::{Honesty, stories};
use whitewater_systems::SYSTEMS;
use whitewater_systems::whitewater::{HONEST_AFTER, HONEST_IN};

/// Each run is explained as if it had stalled.
#[test]
fn the_correct_node_is_never_blamed() {
    let (campaign, overrides) = (scenario("campaign/combined"), Overrides::default());
    let batch = Batch {
        scenario: &campaign,
        seeds: SeedRange::one(1),
        overrides: &overrides,
        runner: SYSTEMS[0].runner,
    };
    let honesty = Honesty { after: HONEST_AFTER, at: HONEST_IN };
    let stories = stories(&batch, honesty, (30, 1), &AtomicBool::new(false)).expect("it runs");
    assert_eq!((stories.told, stories.false_accusations), (30, 0));
}

#[test]
fn a_step_is_blamed_and_the_text_names_the_cause() {
    let table = [
        ("snapshot-without-members", "yields an empty configuration"),
        ("uses-members-when-applied", "is not using the latest configuration"),
        ("changes-twice-at-once", "before the previous configuration"),
        ("counts-new-voters-only", "old voters"),
        ("counts-learners", "not voting"),
        ("match-from-log-end", "which does not cover entry"),
        ("old-answers-confirm", "after sending the last message that a quorum answered"),
        ("lease-ignores-drift", "last hears from a quorum"),
        ("lease-outlives-transfer", "sends TimeoutNow"),
        ("confirms-anybody", "although it is in term"),
        ("learners-confirm-reads", "not voting"),
        ("late-pre-vote-starts-election", "starts a pre-vote"),
        ("change-done-before-commit", "as complete"),
        ("inherited-joint-stays", "never appends the final configuration"),
    ];
    let wrong = table.into_iter().filter_map(|(bug, cause)| {
        let (_, seed) = SEEDS.iter().find(|(name, _)| *name == bug).expect("the bug has a seed");
        let (_, story) = first(bug, *seed);
        let text = text(&story).join("\n");
        let blames = story.lines.iter().any(|line| line.broken);
        (!blames || !text.contains(cause)).then(|| format!("{bug}:\n{text}\n"))
    });
    let wrong: String = wrong.collect();
    assert!(wrong.is_empty(), "{wrong}");
}

#[test]
fn facts_agree_with_the_trace_when_features_combine() {
    let campaign = scenario("campaign/combined");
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
        let (verdict, story) = told(&campaign, Some(bug), seed);
        assert_consistent(bug, &verdict, &story);
        claims += verify(&verdict.trace, &story).unwrap_or(0);
    }
    assert!(claims >= 50, "only {claims} claims were verified");
}

#[test]
fn a_wipe_is_named_and_the_wiped_node_is_not_blamed() {
    let table = [
        (r#""request": { "node": "n1" }"#, "60ms", "including entry"),
        (r#""crash": { "node": "n1" }"#, "13ms", "including its vote in term 1"),
    ];
    for (action, at, loss) in table {
        let scenario = made_up(&format!(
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
        let (verdict, story) = told(&scenario, None, 1);
        assert_consistent("wipe", &verdict, &story);
        let text = text(&story).join("\n");
        assert!(text.contains(&format!("n2's disk is wiped, {loss}")) && !text.contains("breaks"), "{text}");
        assert!(!text.contains("while it was durable"), "a later fact is shown at an earlier step:\n{text}");
    }
}
