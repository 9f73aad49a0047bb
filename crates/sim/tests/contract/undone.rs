//! Acts that cannot be done.

use crate::{MS, Probing, idle, leads_after_sync, plan, run, times};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::{Act, Due, Expect, Plan, Target, TimelineAct};
use whitewater_scenario::predicate::Predicate;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{Keep, What};
use whitewater_sim::verdict::Measured;

#[test]
fn nothing_is_done_to_nodes_that_are_down() {
    let n1 = Target::node(NodeId(0));
    let verdict = run(idle, &[(10, Act::Crash(n1)), (20, Act::Crash(n1)), (30, Act::Pause(n1))]);
    assert_eq!((verdict.faults, times(&verdict, 0, What::Crashed)), (1, vec![10]));
    let undone = verdict.expected.iter().find(|expected| expected.what.contains("timeline"));
    let undone =
        undone.map(|undone| undone.measured.replace(" never ran: no node or message matched its target", ""));
    assert_eq!(undone.as_deref(), Some("timeline action 2; timeline action 3"));
}

#[test]
fn an_act_that_is_due_when_the_cluster_settles_is_not_done() {
    let verdict = run(leads_after_sync, &[(390, Act::Crash(Target::All)), (395, Act::Crash(Target::Random))]);
    assert_eq!(verdict.faults, 1, "nobody was up for the second crash before everybody came back");
}

#[test]
fn the_verdict_says_what_an_act_lacked_that_was_not_done() {
    let when = |predicate: &str, after, note: Option<&str>| TimelineAct {
        due: Due::When(Predicate::parse(predicate, &[]).expect("it is one"), after),
        act: Act::Ring,
        lasts: None,
        standing: false,
        note: note.map(str::to_owned),
    };
    let timeline = vec![
        when("term == 1", 0, None),
        when("leader elected", 0, Some("Somebody leads.")),
        when("term == 1", 0, None),
    ];
    let undone = |timeline: Vec<TimelineAct>| {
        let plan = Plan { timeline, ..plan(idle, &[]) };
        let verdict = Simulation::<Probing>::new().run(plan, &Settings::default()).unwrap();
        let undone = verdict.expected.into_iter().find(|expected| expected.what.contains("timeline"));
        undone.unwrap().measured
    };
    let said = "timeline action 2 (\"Somebody leads.\") never ran: it was still waiting for `leader elected` \
         at the end of `run_for`; timeline action 3 never ran: it was waiting for action 2";
    assert_eq!(undone(timeline), said);
    let late = undone(vec![when("term == 1", 500 * MS, None)]);
    assert_eq!(
        late,
        "timeline action 1 never ran: it was due 500.0ms after `term == 1`, past the end of `run_for`"
    );
}

#[test]
fn an_act_that_does_not_wait_for_the_one_before_it_watches_from_the_start() {
    let watch = |due: fn(Predicate, u64) -> Due, predicate: &str, act| TimelineAct {
        due: due(Predicate::parse(predicate, &[]).expect("it is one"), 0),
        act,
        lasts: None,
        standing: false,
        note: None,
    };
    let crashes = |due: fn(Predicate, u64) -> Due| {
        let crash = |node| Act::Crash(Target::node(NodeId(node)));
        let timeline = vec![
            watch(Due::When, "leader elected", Act::Ring),
            watch(due, "term == 1", crash(1)),
            watch(Due::When, "count(down) == 1", crash(2)),
        ];
        let plan = Plan { timeline, ..plan(idle, &[]) };
        let verdict = Simulation::<Probing>::new()
            .run(plan, &Settings { keep: Keep::All, ..Settings::default() })
            .unwrap();
        [1, 2].map(|node| times(&verdict, node, What::Crashed))
    };
    assert!(crashes(Due::When).concat().is_empty(), "nobody leads, so no other act comes due");
    assert_eq!(crashes(Due::Whenever), [vec![0], vec![0]], "the act after it waits for it alone");
}

#[test]
fn an_act_whose_target_nobody_is_never_comes_due_and_the_verdict_says_so() {
    let verdict = run(idle, &[(10, Act::Crash(Target::Leader))]);
    let undone = verdict.expected.iter().find(|expected| expected.what.contains("timeline")).unwrap();
    assert!(
        !undone.held
            && undone.measured == "timeline action 1 never ran: no node or message matched its target",
        "{undone:?}"
    );
}

#[test]
fn every_unmet_expectation_has_a_readable_sentence() {
    let predicate = |text| Predicate::parse(text, &[]).expect("the predicate is valid");
    let sentences = |expect, settle| {
        let mut plan = plan(idle, &[]);
        (plan.expect, plan.settles) = (expect, settle);
        let verdict = Simulation::<Probing>::new().run(plan, &Settings::default()).expect("it is supported");
        verdict.expected.iter().map(Measured::sentence).collect::<Vec<_>>()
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
