//! Tests of scenario timeline actions that never run, and of how the run's verdict reports them.

use crate::{MS, ScriptedSystem, does_nothing, leads_after_sync, run_script, script_plan, trace_times_ms};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{Action, Awaited, Claim, Plan, Quantifier, Target, TimelineEntry, Trigger};
use whitewater_scenario::predicate::Condition;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{RecordKind, TraceRetention};
use whitewater_sim::verdict::ExpectationResult;

#[test]
fn crash_and_pause_faults_have_no_effect_on_an_already_crashed_node() {
    let n1 = Target::node(NodeId(0));
    let verdict = run_script(
        does_nothing,
        &[(10, Action::Crash(n1)), (20, Action::Crash(n1)), (30, Action::Pause(n1))],
    );
    assert_eq!((verdict.faults, trace_times_ms(&verdict, 0, RecordKind::Crashed)), (1, vec![10]));
    assert!(trace_times_ms(&verdict, 0, RecordKind::Paused).is_empty());
    assert!(verdict.unmet().all(|expectation| !expectation.what.contains("timeline")));
}

#[test]
fn fault_still_pending_when_the_recovery_phase_starts_is_not_injected() {
    let verdict = run_script(
        leads_after_sync,
        &[(390, Action::Crash(Target::All)), (395, Action::Crash(Target::Random))],
    );
    assert_eq!(verdict.faults, 1, "nobody was up for the second crash before everybody came back");
}

#[test]
fn verdict_explains_why_a_timeline_action_never_ran() {
    let conditional_action = |predicate: &str, delay, note: Option<&str>| TimelineEntry {
        note: note.map(str::to_owned),
        ..TimelineEntry::new(
            Trigger::When(Condition::parse(predicate, &[]).expect("it is one").into(), delay),
            Action::Ring,
        )
    };
    let timeline = vec![
        conditional_action("term == 1", 0, None),
        conditional_action("leader elected", 0, Some("Somebody leads.")),
        conditional_action("term == 1", 0, None),
    ];
    let failure_message = |timeline: Vec<TimelineEntry>| {
        let plan = Plan { timeline, ..script_plan(does_nothing, &[]) };
        let verdict = Simulation::<ScriptedSystem>::new().run(plan, &Settings::default()).unwrap();
        let unmet_expectation =
            verdict.expected.into_iter().find(|expectation| expectation.what.contains("timeline"));
        unmet_expectation.unwrap().measured
    };
    let expected_message = "timeline action 2 (\"Somebody leads.\") never ran: it was still waiting for `leader elected` \
         at the end of `run_for`; action 3 was waiting for it";
    assert_eq!(failure_message(timeline), expected_message);
    let too_late_message = failure_message(vec![conditional_action("term == 1", 500 * MS, None)]);
    assert_eq!(
        too_late_message,
        "timeline action 1 never ran: it was due 500.0ms after `term == 1`, past the end of `run_for`"
    );
}

#[test]
fn independently_triggered_action_does_not_wait_for_the_previous_action() {
    let timeline_entry = |make_trigger: fn(Awaited, u64) -> Trigger, predicate: &str, action| {
        TimelineEntry::new(
            make_trigger(Condition::parse(predicate, &[]).expect("it is one").into(), 0),
            action,
        )
    };
    let crash_times = |make_trigger: fn(Awaited, u64) -> Trigger| {
        let crash_action = |node| Action::Crash(Target::node(NodeId(node)));
        let timeline = vec![
            timeline_entry(Trigger::When, "leader elected", Action::Ring),
            timeline_entry(make_trigger, "term == 1", crash_action(1)),
            timeline_entry(Trigger::When, "count(down) == 1", crash_action(2)),
        ];
        let plan = Plan { timeline, ..script_plan(does_nothing, &[]) };
        let verdict = Simulation::<ScriptedSystem>::new()
            .run(plan, &Settings { keep: TraceRetention::All, ..Settings::default() })
            .unwrap();
        [1, 2].map(|node| trace_times_ms(&verdict, node, RecordKind::Crashed))
    };
    assert!(crash_times(Trigger::When).concat().is_empty(), "nobody leads, so no other act comes due");
    assert_eq!(crash_times(Trigger::Whenever), [vec![0], vec![0]], "the act after it waits for it alone");
}

#[test]
fn timeline_action_without_a_matching_node_is_reported_as_never_run() {
    let verdict = run_script(does_nothing, &[(10, Action::Crash(Target::Leader))]);
    let unmet_expectation =
        verdict.expected.iter().find(|expectation| expectation.what.contains("timeline")).unwrap();
    assert!(
        !unmet_expectation.held
            && unmet_expectation.measured
                == "timeline action 1 never ran: no node or message matched its target",
        "{unmet_expectation:?}"
    );
}

#[test]
fn every_failed_expectation_is_described_in_a_sentence() {
    let parse_predicate = |text| Condition::parse(text, &[]).expect("the predicate is valid");
    let expectation_sentences = |expectations, checks_recovery| {
        let mut plan = script_plan(does_nothing, &[]);
        (plan.expect, plan.settles) = (expectations, checks_recovery);
        let verdict =
            Simulation::<ScriptedSystem>::new().run(plan, &Settings::default()).expect("it is supported");
        verdict.expected.iter().map(ExpectationResult::sentence).collect::<Vec<_>>()
    };
    for (expectation, expected_sentence) in [
        (Claim::LeaderWithin(1000 * MS), "no leader was elected within 1.000s"),
        (Claim::CommittedAtLeast(2), "too few client commands committed: 0, expected at least 2"),
        (
            Claim::Condition(Quantifier::Finally, parse_predicate("term > 5")),
            "expected `term > 5` at the end of the run, but it was false",
        ),
        (
            Claim::Condition(Quantifier::Sometimes, parse_predicate("term > 5")),
            "expected `term > 5` at some point, but it was never true",
        ),
        (
            Claim::Condition(Quantifier::Never, parse_predicate("term < 5")),
            "expected `term < 5` never to be true, but it was at 0.0ms",
        ),
        (
            Claim::Violates("audit".parse().unwrap()),
            "expected a violation of audit, but no property was violated",
        ),
    ] {
        assert_eq!(expectation_sentences(vec![expectation], false), [expected_sentence]);
    }
    let stall_sentence = expectation_sentences(Vec::new(), true).concat();
    assert!(
        stall_sentence.starts_with("cluster did not recover within 6.000s: there is no leader"),
        "{stall_sentence}"
    );
}
