//! Tests of three scenario actions in a running cluster: `straggle` (deliver one message late),
//! `cut_quorum` (cut a node off from a quorum) and `quiet` (suspend random faults).

use crate::traffic::leads_and_sends;
use crate::{MS, RECEIVED_RECORD, ScriptedSystem, script_plan, trace_times_ms};
use whitewater_check::observe::Kind;
use whitewater_scenario::plan::{Action, Plan};
use whitewater_scenario::scenario::Scenario;
use whitewater_sim::run::{Runner, Settings, Simulation};
use whitewater_sim::trace::{RecordKind, TraceRetention};
use whitewater_sim::verdict::Verdict;

fn plan_from_json_fields(json_fields: &str) -> Plan {
    let scenario_json = format!(
        r#"{{"version": 1, "name": "a", "about": "A.", "nodes": 3, "run_for": "1s", {json_fields}}}"#
    );
    let Plan { timeline, chaos, .. } =
        Scenario::parse("a.json", &scenario_json).expect("the scenario is valid").plan(1);
    Plan { timeline, chaos, ..script_plan(leads_and_sends, &[]) }
}

fn run_with_action_log(plan: Plan) -> Verdict {
    let settings =
        Settings { keep: TraceRetention::All, max_events: 100_000, action_log: true, ..Settings::default() };
    Simulation::<ScriptedSystem>::new().run(plan, &settings).expect("the system supports it")
}

#[test]
fn late_message_fault_delays_one_message_and_drops_its_retries() {
    let verdict = run_with_action_log(plan_from_json_fields(
        r#""timeline": [{"at": "50ms", "do": {"straggle": {"to": "n2", "takes": "75ms"}}, "for": "100ms"}]"#,
    ));
    assert_eq!(trace_times_ms(&verdict, 1, RECEIVED_RECORD)[..4], [30, 50, 135, 170]);
    assert_eq!(trace_times_ms(&verdict, 0, RecordKind::Dropped(Kind::Other)), [80, 100, 120, 140]);
}

#[test]
fn late_message_fault_is_recorded_with_the_chosen_message_kind_and_delay() {
    let plan = plan_from_json_fields(
        r#""timeline": [{"at": "1ms", "do": {"straggle": {"to": "follower"}}, "for": "90ms"}]"#,
    );
    let recorded_actions = run_with_action_log(plan).action_log.unwrap().actions;
    let Action::Straggle(late_message_fault) = recorded_actions[0].action else {
        panic!("{recorded_actions:?}")
    };
    assert_eq!((late_message_fault.kind, recorded_actions[0].duration), (Some(Kind::Other), Some(90 * MS)));
    assert!(late_message_fault.takes.is_some());
}

#[test]
fn cutting_the_leader_off_from_a_quorum_is_recorded_as_a_partition() {
    let verdict = run_with_action_log(plan_from_json_fields(
        r#""timeline": [{"at": "55ms", "do": {"cut_quorum": {"node": "leader"}}, "for": "100ms"}]"#,
    ));
    assert_eq!(trace_times_ms(&verdict, 1, RECEIVED_RECORD)[..3], [30, 50, 170]);
    assert_eq!(verdict.action_log.unwrap().actions[0].action, Action::Partition(vec![0b110]));
}

#[test]
fn quiet_period_suspends_random_faults_but_not_client_requests() {
    let verdict = run_with_action_log(plan_from_json_fields(
        r#""timeline": [{"at": "100ms", "do": "quiet", "for": "200ms"}], "chaos": [
            {"every": "90ms", "pick": [{"do": {"crash": {"node": "n3"}}, "for": "1ms"}]},
            {"every": "90ms", "pick": [{"do": {"request": {"node": "n2"}}}]}]"#,
    ));
    assert_eq!(trace_times_ms(&verdict, 2, RecordKind::Crashed), [90, 360]);
    assert_eq!(trace_times_ms(&verdict, 1, RecordKind::Requested), [90, 180, 270, 360]);
}
