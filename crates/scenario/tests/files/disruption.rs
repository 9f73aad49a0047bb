//! When `members` turns CheckQuorum on.

use whitewater_check::types::NodeId;
use whitewater_scenario::members_imply_check_quorum;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;

const FOUND: &str =
    r#", "seed": 1, "found": {"property": "progress", "step": 1, "digest": "0x0000000000000001"}"#;

fn scenario(options: &str, rest: &str) -> Scenario {
    let text = format!(
        r#"{{"version": 1, "name": "a", "nodes": 3, "run_for": "1s",
            "system": {{"whitewater": {{"members": 3, {options}}}}}{rest}}}"#
    );
    Scenario::parse("a.json", &text).expect("the scenario is valid")
}

fn is_implied(plan: &Plan) -> [bool; 2] {
    [0, 2].map(|node| members_imply_check_quorum(&plan.system.for_node(NodeId(node))))
}

#[test]
fn only_a_fixed_false_outside_a_capsule_turns_check_quorum_off_and_written_files_keep_that() {
    let failure = scenario(r#""pre_vote": 0"#, FOUND).recorded_failure().cloned();
    for (options, rest, expected) in [
        (r#""pre_vote": 0"#, "", [true, true]),
        (r#""check_quorum": false"#, "", [false, false]),
        (r#""n3": {"check_quorum": 0}"#, "", [true, false]),
        (r#""check_quorum": {"one_of": [0, 0]}"#, "", [true, true]),
        (r#""check_quorum": {"one_of": [0, 0]}, "allow_disruption": true"#, "", [false, false]),
        (r#""check_quorum": false, "allow_disruption": false"#, "", [true, true]),
        (r#""check_quorum": false"#, FOUND, [true, true]),
    ] {
        let scenario = scenario(options, rest);
        let plan = scenario.plan(1);
        assert_eq!(is_implied(&plan), expected, "{options}{rest}");
        for failure in [None, failure.as_ref()] {
            for text in [scenario.resolved_text(&plan, failure), Scenario::format_plan(&plan, failure, "A.")]
            {
                assert_eq!(Scenario::parse("a.json", &text).unwrap().plan(1).system, plan.system, "{text}");
            }
        }
    }
}

#[test]
fn disabled_check_quorum_carries_over_only_to_a_system_that_would_turn_it_on() {
    let system = scenario(r#""check_quorum": false"#, "").plan(1).system;
    assert!(!members_imply_check_quorum(&system.for_system("raft-rs")));
    assert_eq!(Vec::from_iter(system.for_system("noraft").options.keys()), ["members"]);
}
