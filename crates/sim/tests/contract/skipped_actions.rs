//! Timeline actions that never run, and how the verdict reports them.

use crate::{MS, ProbeSystem, idle, leads_after_sync, plan, run, times};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{Action, Expect, Plan, Target, TimelineEntry, Trigger};
use whitewater_scenario::predicate::Predicate;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{Keep, RecordKind};
use whitewater_sim::verdict::ExpectationResult;

#[test]
fn actions_on_a_crashed_node_do_not_run() {
    let n1 = Target::node(NodeId(0));
    let verdict = run(idle, &[(10, Action::Crash(n1)), (20, Action::Crash(n1)), (30, Action::Pause(n1))]);
    assert_eq!((verdict.faults, times(&verdict, 0, RecordKind::Crashed)), (1, vec![10]));
    let unmet = verdict.expected.iter().find(|expected| expected.what.contains("timeline"));
    let unmet =
        unmet.map(|result| result.measured.replace(" never ran: no node or message matched its target", ""));
    assert_eq!(unmet.as_deref(), Some("timeline action 2; timeline action 3"));
}

#[test]
fn action_still_pending_in_the_recovery_phase_does_not_run() {
    let verdict =
        run(leads_after_sync, &[(390, Action::Crash(Target::All)), (395, Action::Crash(Target::Random))]);
    assert_eq!(verdict.faults, 1, "nobody was up for the second crash before everybody came back");
}

#[test]
fn verdict_explains_why_an_action_never_ran() {
    let when = |predicate: &str, delay, note: Option<&str>| TimelineEntry {
        due: Trigger::When(Predicate::parse(predicate, &[]).expect("it is one"), delay),
        act: Action::Ring,
        lasts: None,
        standing: false,
        note: note.map(str::to_owned),
    };
    let timeline = vec![
        when("term == 1", 0, None),
        when("leader elected", 0, Some("Somebody leads.")),
        when("term == 1", 0, None),
    ];
    let unmet_message = |timeline: Vec<TimelineEntry>| {
        let plan = Plan { timeline, ..plan(idle, &[]) };
        let verdict = Simulation::<ProbeSystem>::new().run(plan, &Settings::default()).unwrap();
        let unmet = verdict.expected.into_iter().find(|expected| expected.what.contains("timeline"));
        unmet.unwrap().measured
    };
    let expected_message = "timeline action 2 (\"Somebody leads.\") never ran: it was still waiting for `leader elected` \
         at the end of `run_for`; timeline action 3 never ran: it was waiting for action 2";
    assert_eq!(unmet_message(timeline), expected_message);
    let late = unmet_message(vec![when("term == 1", 500 * MS, None)]);
    assert_eq!(
        late,
        "timeline action 1 never ran: it was due 500.0ms after `term == 1`, past the end of `run_for`"
    );
}

#[test]
fn whenever_action_does_not_wait_for_the_previous_action() {
    let entry = |due: fn(Predicate, u64) -> Trigger, predicate: &str, action| TimelineEntry {
        due: due(Predicate::parse(predicate, &[]).expect("it is one"), 0),
        act: action,
        lasts: None,
        standing: false,
        note: None,
    };
    let crashes = |due: fn(Predicate, u64) -> Trigger| {
        let crash = |node| Action::Crash(Target::node(NodeId(node)));
        let timeline = vec![
            entry(Trigger::When, "leader elected", Action::Ring),
            entry(due, "term == 1", crash(1)),
            entry(Trigger::When, "count(down) == 1", crash(2)),
        ];
        let plan = Plan { timeline, ..plan(idle, &[]) };
        let verdict = Simulation::<ProbeSystem>::new()
            .run(plan, &Settings { keep: Keep::All, ..Settings::default() })
            .unwrap();
        [1, 2].map(|node| times(&verdict, node, RecordKind::Crashed))
    };
    assert!(crashes(Trigger::When).concat().is_empty(), "nobody leads, so no other act comes due");
    assert_eq!(crashes(Trigger::Whenever), [vec![0], vec![0]], "the act after it waits for it alone");
}

#[test]
fn action_without_a_matching_node_is_reported_as_never_run() {
    let verdict = run(idle, &[(10, Action::Crash(Target::Leader))]);
    let unmet = verdict.expected.iter().find(|expected| expected.what.contains("timeline")).unwrap();
    assert!(
        !unmet.held && unmet.measured == "timeline action 1 never ran: no node or message matched its target",
        "{unmet:?}"
    );
}

#[test]
fn every_unmet_expectation_has_a_readable_sentence() {
    let predicate = |text| Predicate::parse(text, &[]).expect("the predicate is valid");
    let sentences = |expect, settle| {
        let mut plan = plan(idle, &[]);
        (plan.expect, plan.settles) = (expect, settle);
        let verdict =
            Simulation::<ProbeSystem>::new().run(plan, &Settings::default()).expect("it is supported");
        verdict.expected.iter().map(ExpectationResult::sentence).collect::<Vec<_>>()
    };
    for (expect, sentence) in [
        (Expect::LeaderWithin(1000 * MS), "no leader was elected within 1.000s"),
        (Expect::CommittedAtLeast(2), "too few client commands committed: 0, expected at least 2"),
        (
            Expect::Finally(predicate("term > 5")),
            "expected `term > 5` at the end of the run, but it was false",
        ),
        (
            Expect::Sometimes(predicate("term > 5")),
            "expected `term > 5` at some point, but it was never true",
        ),
        (Expect::Never(predicate("term < 5")), "expected `term < 5` never to be true, but it was at 0.0ms"),
        (
            Expect::Violates("audit".parse().unwrap()),
            "expected a violation of audit, but no property was violated",
        ),
    ] {
        assert_eq!(sentences(vec![expect], false), [sentence]);
    }
    let stall = sentences(Vec::new(), true).concat();
    assert!(stall.starts_with("cluster did not recover within 6.000s: there is no leader"), "{stall}");
}
