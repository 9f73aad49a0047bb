//! Tests of the report of `whitewater replay`. They use fixtures, because a real replay rarely
//! diverges from the saved run in the ways that are tested here.

use crate::fixtures::{summary_of_runs, test_subject, violated_verdict};
use serde_json::Value;
use whitewater_campaign::replay::Replay;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::why::Explanation;
use whitewater_check::property::Property;
use whitewater_report::failure::TraceMode;
use whitewater_report::replay::ReplayReport;
use whitewater_scenario::ladder::Divergence;
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::capsule::RecordedFailure;

fn recorded_failure() -> RecordedFailure {
    RecordedFailure {
        property: Property::StateMachineSafety,
        step: 87,
        time: None,
        digest: 0xabc,
        version: Some("9.9.9\u{1b}[31m".to_owned()),
        system: None,
        shrunk_from: None,
        facts: Vec::new(),
        ladder: Some("AAAAAA==".to_owned()),
    }
}

fn replay_result(divergence: Option<Divergence>) -> Replay {
    Replay {
        verdict: violated_verdict(7),
        same_finding: true,
        same_digest: divergence.is_none(),
        ended_early: false,
        parting: divergence,
        explanation: Explanation::default(),
    }
}

fn replay_text(divergence: Option<Divergence>) -> String {
    let subject = test_subject("swarm", SeedRange::single(7));
    let (failure, replay) = (recorded_failure(), replay_result(divergence));
    ReplayReport { subject: &subject, found: &failure, replay: &replay, version: "0.1.0" }
        .render()
        .to_string()
}

#[test]
fn diverged_replay_shows_at_most_20_trace_lines() {
    let text = replay_text(Some(Divergence::Among { first: 3, last: 6 }));
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(lines[0], "Not reproduced: this run differs from the recorded one");
    assert_eq!(
        lines[1],
        "  recorded  state_machine_safety at step 87   digest 0x0000000000000abc   whitewater 9.9.9 [31m"
    );
    assert_eq!(lines[3], "  The runs diverge between steps 3 and 6. In this run:");
    assert_eq!(lines.len(), 9);
    assert_eq!(lines[4], "          time    step  node event");
    assert_eq!(lines[5], "     0.003000s       3  n1   applies entry 3 (c1#3)");
    let long_range_text = replay_text(Some(Divergence::Among { first: 1, last: 40 }));
    assert_eq!(long_range_text.lines().count(), 5 + 20 + 1);
    assert!(long_range_text.ends_with("\n  and 20 more lines\n"), "{long_range_text}");
}

#[test]
fn replay_output_says_whether_the_run_ended_early_or_matched_exactly() {
    let text = replay_text(Some(Divergence::Ends { after: 1_000, of: 2_310 }));
    let expected_last_line = "  This run ends after 1,000 of 2,310 steps, and is identical until then.\n";
    assert!(text.ends_with(expected_last_line), "{text}");
    assert_eq!(
        replay_text(None),
        "Reproduced: state_machine_safety at step 87 (recorded by whitewater 9.9.9 [31m)\n"
    );
}

#[test]
fn replay_json_describes_both_runs_and_their_divergence() {
    let seeds = SeedRange::single(7);
    let (subject, summary) =
        (test_subject("swarm", seeds), summary_of_runs(seeds, vec![violated_verdict(7)]));
    let to_json = |divergence| {
        let (failure, replay) = (recorded_failure(), replay_result(divergence));
        let report = ReplayReport { subject: &subject, found: &failure, replay: &replay, version: "0.1.0" };
        serde_json::from_str::<Value>(&report.document(&summary, TraceMode::Nothing, 5)).expect("it is JSON")
    };
    let diverged_json = to_json(Some(Divergence::Among { first: 3, last: 6 }));
    assert_eq!(
        (&diverged_json["same"], &diverged_json["exit"], &diverged_json["ladder"]),
        (&false.into(), &5.into(), &true.into())
    );
    assert_eq!(
        (&diverged_json["parting"]["first"], &diverged_json["parting"]["last"]),
        (&3.into(), &6.into())
    );
    assert_eq!(diverged_json["parting"]["trace"].as_array().map(Vec::len), Some(4));
    assert_eq!(
        (&diverged_json["capsule"]["system"], &diverged_json["now"]["system"]),
        (&Value::Null, &"whitewater".into())
    );
    let ended_early_json = to_json(Some(Divergence::Ends { after: 9, of: 10 }));
    assert_eq!(
        (&ended_early_json["parting"]["ends_after"], &ended_early_json["parting"]["first"]),
        (&9.into(), &Value::Null)
    );
}

#[test]
fn saved_failing_run_is_reproduced_with_the_replay_subcommand() {
    let mut subject = test_subject("swarm", SeedRange::single(7));
    assert_eq!(subject.reproduce_command(7), "whitewater run scenarios/swarm.json --seed 7 --trace short");
    let saved_run_json = subject.scenario.resolved_text(&subject.scenario.plan(7), Some(&recorded_failure()));
    let saved_run_json = saved_run_json.replace("9.9.9\\u001b[31m", "9.9.9");
    subject.scenario = Scenario::parse("capsule.json", &saved_run_json).expect("it is a capsule");
    subject.file = "a b.json".to_owned();
    assert_eq!(subject.reproduce_command(7), "whitewater replay 'a b.json' --trace short");
}
