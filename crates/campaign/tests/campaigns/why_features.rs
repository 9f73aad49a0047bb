//! Explanations of failures that involve membership changes, reads, transfers, pre-votes and wipes.

use crate::why::{assert_consistent_with_trace, explain_seed, load_scenario, parse_scenario, render_lines};
use std::sync::atomic::AtomicBool;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::blame_check::{BugFixOptions, check_blame, check_explanations};
use whitewater_campaign::seeds::SeedRange;
use whitewater_check::ExactDuration;
use whitewater_systems::SYSTEMS;
use whitewater_systems::whitewater::{HONEST_AFTER, HONEST_IN};

/// Runs of the correct Raft implementation pass and so have nothing to explain. The test therefore
/// treats each run as stalled, and checks that the explanation blames no step.
#[test]
fn explanation_never_marks_a_step_of_correct_raft_as_faulty() {
    let (campaign, overrides) = (load_scenario("campaign/combined"), Overrides::default());
    let batch = Batch {
        scenario: &campaign,
        seeds: SeedRange::single(1),
        overrides: &overrides,
        runner: SYSTEMS[0].runner,
    };
    let bug_fix_options = BugFixOptions { after: HONEST_AFTER, at: HONEST_IN };
    let explanation_totals =
        check_explanations(&batch, bug_fix_options, (30, 1), &AtomicBool::new(false)).expect("it runs");
    assert_eq!((explanation_totals.told, explanation_totals.false_accusations), (30, 0));
}

/// Between its slow heartbeats, this leader rightly sends entries to single followers.
#[test]
fn late_heartbeat_is_not_blamed_on_other_traffic() {
    let campaign = load_scenario("campaign/liveness");
    let mut runner = (SYSTEMS[0].runner)();
    let mut explained = 0;
    for seed in 1..=12 {
        let mut plan = campaign.plan(seed);
        plan.system.bug = Some("heartbeats-too-slow".to_owned());
        let options = BugFixOptions { after: HONEST_AFTER, at: HONEST_IN };
        if let Some(check) = check_blame(runner.as_mut(), &plan, options).expect("it runs") {
            assert_eq!(check.false_accusations, [], "seed {seed}");
            explained += u32::from(check.names_it);
        }
    }
    assert_eq!(explained, 12);
}

/// The violation comes in a later step, which acts correctly on the wrong state.
#[test]
fn wrong_state_is_blamed_on_the_step_that_set_it() {
    let mut runner = (SYSTEMS[0].runner)();
    for (campaign, bug, seed, expected) in [
        ("late", "counts-old-acknowledgements", 4, "17709 n3 counts n5's reply from term 5 for entry 799"),
        // An earlier leader has already counted such a reply, without harm.
        ("late", "counts-old-acknowledgements", 337, "12557 n1 counts n2's reply from term 17 for entry 68"),
        ("late", "counts-old-acknowledgements", 30, "2817 n1 counts n2's reply from term 7 for entry 217"),
        ("small", "match-from-log-end", 16, "16 n2 has matchIndex 2 for n1 on n1's ack (term 1, index 1)"),
        ("membership", "keeps-truncated-members", 58, "3504 n2 uses "),
    ] {
        let mut plan = load_scenario(&format!("campaign/{campaign}")).plan(seed);
        plan.system.bug = Some(bug.to_owned());
        let options = BugFixOptions { after: HONEST_AFTER, at: HONEST_IN };
        let check = check_blame(runner.as_mut(), &plan, options).expect("it runs").expect("it fails");
        let lines = render_lines(&check.explanation);
        let blamed = Vec::from_iter(lines.iter().filter(|line| line.contains(" breaks ")));
        assert!(matches!(blamed[..], [line] if line.starts_with(expected)), "{bug}, seed {seed}: {lines:#?}");
        assert_eq!(check.false_accusations, [], "{bug}, seed {seed}");
    }
}

#[test]
fn failure_that_cites_the_election_timeout_says_that_it_is_the_scenarios() {
    let campaign = load_scenario("campaign/production");
    for bug in ["pre-votes-against-its-leader", "votes-during-a-lease", "lease-ignores-drift"] {
        let mut runs = (1..=20).map(|seed| (seed, explain_seed(&campaign, Some(bug), seed)));
        let (seed, (verdict, explanation)) =
            runs.find(|(_, (verdict, _))| verdict.violations().next().is_some()).expect("the bug is found");
        let timeout = ExactDuration(campaign.plan(seed).timing.election_timeout_min);
        let facts = verdict.violations().flat_map(|violation| &violation.facts).map(|fact| &fact.text);
        let texts = facts.chain(explanation.lines.iter().map(|line| &line.text));
        let citations = Vec::from_iter(texts.filter(|text| text.contains("min election timeout")));
        assert!(!citations.is_empty(), "{bug}: {:#?}", render_lines(&explanation));
        for text in citations {
            assert!(text.contains(&format!("the scenario's min election timeout ({timeout})")), "{text}");
            assert!(text.contains("set election_timeout"), "{text}");
        }
    }
}

/// The scenario keeps dropping the vote requests of n3, so waiting for that node would not help.
#[test]
fn advice_to_wait_names_a_node_that_can_reach_its_voters() {
    let (_, explanation) =
        explain_seed(&load_scenario("campaign/liveness"), Some("candidate-waits-for-ever"), 9);
    let lines = render_lines(&explanation);
    let advice = Vec::from_iter(explanation.lines.iter().filter(|line| line.text.contains("settle_within")));
    assert!(matches!(advice[..], [line] if !line.text.starts_with("n3 ")), "{lines:#?}");
}

#[test]
fn explanations_agree_with_trace_when_raft_features_are_combined() {
    let campaign = load_scenario("campaign/combined");
    let bugs = [
        "counts-learners",
        "leaves-joint-early",
        "confirms-alone",
        "hands-over-to-a-laggard",
        "match-from-log-end",
        "snapshot-without-members",
    ];
    let mut verified_count = 0;
    for (bug, seed) in bugs.into_iter().cycle().zip(1..=60) {
        let (verdict, explanation) = explain_seed(&campaign, Some(bug), seed);
        verified_count += assert_consistent_with_trace(bug, &verdict, &explanation);
    }
    assert!(verified_count >= 50, "only {verified_count} claims were verified");
}

#[test]
fn explanation_attributes_failure_to_disk_wipe_not_to_wiped_node() {
    let table = [
        (r#""request": { "node": "n1" }"#, "60ms", "including entry"),
        (r#""crash": { "node": "n1" }"#, "13ms", "including its vote in term 1"),
    ];
    for (action, action_time, expected_loss) in table {
        let scenario = parse_scenario(&format!(
            r#"{{ "version": 1, "name": "wipe", "about": "A voter loses its disk.", "nodes": 3, "seed": 1,
                 "run_for": "140ms", "network": {{ "latency": "2ms" }}, "disk": {{ "sync": "200us" }},
                 "beyond_raft": true, "timeline": [
                 {{ "at": "1ms", "do": {{ "isolate": {{ "node": "n3" }} }}, "for": "110ms" }},
                 {{ "at": "10ms", "do": {{ "timeout": {{ "node": "n1" }} }} }},
                 {{ "at": "{action_time}", "do": {{ {action} }} }},
                 {{ "at": "100ms", "do": {{ "wipe": {{ "node": "n2" }} }} }},
                 {{ "at": "105ms", "do": {{ "restart": {{ "node": "n2" }} }} }},
                 {{ "at": "120ms", "do": {{ "timeout": {{ "node": "n3" }} }} }} ] }}"#
        ));
        let (verdict, explanation) = explain_seed(&scenario, None, 1);
        assert_consistent_with_trace("wipe", &verdict, &explanation);
        let text = render_lines(&explanation).join("\n");
        assert!(
            text.contains(&format!("n2's disk is wiped, {expected_loss}")) && !text.contains("breaks"),
            "{text}"
        );
        assert!(!text.contains("while it was durable"), "a later fact is shown at an earlier step:\n{text}");
    }
}
