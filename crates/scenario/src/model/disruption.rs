//! Decides whether `check_quorum: false` takes effect together with `members`.
//!
//! In some systems `members` turns CheckQuorum on, so that removed nodes cannot disrupt the cluster (thesis §4.2.3).
//! Campaigns draw the two options independently and rely on that, and so do the capsules that they have saved. So only a
//! scenario that fixes `check_quorum` to false, and is no capsule, turns it off. Its plan then has the option
//! [`DISRUPTION_OPTION`]. Every file that is written from a plan states that option, and so keeps its meaning with or
//! without `found`.

use crate::model::plan::{MEMBERS_OPTION, SystemConfig};

/// The system option that lets `check_quorum: false` take effect together with `members`.
pub const DISRUPTION_OPTION: &str = "allow_disruption";

/// Returns true if `members` turns CheckQuorum on in this system, which then accepts [`DISRUPTION_OPTION`].
pub(crate) fn implies_check_quorum(system_name: &str) -> bool {
    ["whitewater", "raft-rs"].contains(&system_name)
}

/// Returns true for `check_quorum`, of the cluster or of one node.
pub(crate) fn is_check_quorum(option_name: &str) -> bool {
    option_name.rsplit('.').next() == Some("check_quorum")
}

/// Returns the value of [`DISRUPTION_OPTION`] that a file must state to describe `system`, if any.
pub(crate) fn value_to_state(system: &SystemConfig) -> Option<u64> {
    let is_ambiguous = implies_check_quorum(&system.name)
        && system.options.contains_key(MEMBERS_OPTION)
        && system.options.iter().any(|(name, value)| is_check_quorum(name) && *value == 0);
    system.options.get(DISRUPTION_OPTION).copied().or(is_ambiguous.then_some(0))
}

/// Returns true if `members` turns CheckQuorum on for the node with this configuration.
#[must_use]
pub fn members_imply_check_quorum(config: &SystemConfig) -> bool {
    let is_on = |name: &str| config.options.get(name).is_some_and(|value| *value != 0);
    let is_turned_off = is_on(DISRUPTION_OPTION) && config.options.get("check_quorum") == Some(&0);
    is_on(MEMBERS_OPTION) && !is_turned_off
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::plan::Plan;
    use crate::scenario::Scenario;
    use whitewater_check::types::NodeId;

    const FOUND: &str =
        r#", "seed": 1, "found": {"property": "progress", "step": 1, "digest": "0x0000000000000001"}"#;

    fn scenario(options: &str, rest: &str) -> Scenario {
        let text = format!(
            r#"{{"version": 1, "name": "a", "nodes": 3, "run_for": "1s",
                "system": {{"whitewater": {{"members": 3, {options}}}}}{rest}}}"#
        );
        Scenario::parse("a.json", &text).unwrap()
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
                for text in
                    [scenario.resolved_text(&plan, failure), Scenario::format_plan(&plan, failure, "A.")]
                {
                    assert_eq!(
                        Scenario::parse("a.json", &text).unwrap().plan(1).system,
                        plan.system,
                        "{text}"
                    );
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
}
