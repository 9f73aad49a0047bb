//! The `straggle`, `cut_quorum` and `quiet` actions in a running cluster.

use crate::traffic::leads_and_sends;
use crate::{MS, ProbeSystem, RECEIVED, plan, times};
use whitewater_check::observe::Kind;
use whitewater_scenario::plan::{Action, Plan, TrafficAction};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{Keep, RecordKind};
use whitewater_sim::verdict::Verdict;

fn plan_with(fields: &str) -> Plan {
    let text =
        format!(r#"{{"version": 1, "name": "a", "about": "A.", "nodes": 3, "run_for": "1s", {fields}}}"#);
    let Plan { timeline, chaos, .. } =
        Scenario::parse("a.json", &text).expect("the scenario is valid").plan(1);
    Plan { timeline, chaos, ..plan(leads_and_sends, &[]) }
}

fn run(plan: Plan) -> Verdict {
    let settings = Settings { keep: Keep::All, max_events: 100_000, story: true, ..Settings::default() };
    Simulation::<ProbeSystem>::new().run(plan, &settings).expect("the system supports it")
}

#[test]
fn straggle_delays_one_message_and_drops_its_retries() {
    let verdict = run(plan_with(
        r#""timeline": [{"at": "50ms", "do": {"straggle": {"to": "n2", "takes": "75ms"}}, "for": "100ms"}]"#,
    ));
    assert_eq!(times(&verdict, 1, RECEIVED)[..4], [30, 50, 135, 170]);
    assert_eq!(times(&verdict, 0, RecordKind::Dropped(Kind::Other)), [80, 100, 120, 140]);
}

#[test]
fn straggle_is_recorded_with_its_resolved_kind_and_delay() {
    let plan =
        plan_with(r#""timeline": [{"at": "1ms", "do": {"straggle": {"to": "follower"}}, "for": "90ms"}]"#);
    let recorded = run(plan).story.unwrap().acts;
    let Action::Traffic(TrafficAction::Straggle(straggle)) = recorded[0].act else { panic!("{recorded:?}") };
    assert_eq!((straggle.kind, recorded[0].lasts), (Some(Kind::Other), Some(90 * MS)));
    assert!(straggle.takes.is_some());
}

#[test]
fn a_cut_quorum_is_recorded_as_a_partition() {
    let verdict = run(plan_with(
        r#""timeline": [{"at": "55ms", "do": {"cut_quorum": {"node": "leader"}}, "for": "100ms"}]"#,
    ));
    assert_eq!(times(&verdict, 1, RECEIVED)[..3], [30, 50, 170]);
    assert_eq!(verdict.story.unwrap().acts[0].act, Action::Partition(vec![0b110]));
}

#[test]
fn quiet_suspends_faults_but_not_requests() {
    let verdict = run(plan_with(
        r#""timeline": [{"at": "100ms", "do": "quiet", "for": "200ms"}], "chaos": [
            {"every": "90ms", "pick": [{"do": {"crash": {"node": "n3"}}, "for": "1ms"}]},
            {"every": "90ms", "pick": [{"do": {"request": {"node": "n2"}}}]}]"#,
    ));
    assert_eq!(times(&verdict, 2, RecordKind::Crashed), [90, 360]);
    assert_eq!(times(&verdict, 1, RecordKind::Requested), [90, 180, 270, 360]);
}
