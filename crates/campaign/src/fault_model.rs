//! Removes the faults that a correct Raft need not survive.

use whitewater_scenario::plan::{Action, CrashMode, Plan};

const MILLION: u64 = 1_000_000;

/// Each of these removes one kind of fault that is outside the fault model.
pub(crate) const RESTRICTIONS: [fn(&Plan) -> Plan; 3] =
    [with_ordered_writes, without_lost_state, with_safe_leases];

/// Returns the plan without its faults outside the fault model. A correct Raft is safe in it, whatever the seed and the timing.
#[must_use]
pub fn within_fault_model(plan: &Plan) -> Plan {
    RESTRICTIONS.iter().fold(plan.clone(), |plan, restrict| restrict(&plan))
}

fn with_ordered_writes(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    if plan.disk.crash_leaves == CrashMode::Any {
        plan.disk.crash_leaves = CrashMode::Some;
    }
    plan
}

fn without_lost_state(plan: &Plan) -> Plan {
    without_actions(plan, Action::may_lose_state_undetected)
}

/// Removes the faults of clocks that can make a lease read stale.
fn with_safe_leases(plan: &Plan) -> Plan {
    let option_values = |name: &'static str| {
        plan.system.options.iter().filter(move |(key, _)| key.ends_with(name)).map(|(_, value)| *value)
    };
    if option_values("lease_reads").all(|value| value == 0) {
        return plan.clone();
    }
    let drift_ppm = u64::from(plan.clock.drift_ppm);
    let mut slowest_rate = MILLION.saturating_sub(drift_ppm);
    let mut fastest_rate = MILLION + drift_ppm;
    let choices = plan.chaos.iter().flat_map(|chaos| &chaos.pick).filter(|choice| choice.weight > 0);
    for action in plan.timeline.iter().map(|entry| &entry.action).chain(choices.map(|choice| &choice.action))
    {
        if let Action::Drift(_, rate) = *action {
            slowest_rate = slowest_rate.min(rate.into());
            fastest_rate = fastest_rate.max(rate.into());
        }
    }
    let max_ratio_percent = option_values("lease_drift").min().unwrap_or(0).saturating_add(100);
    let mut plan = without_jumps(plan);
    if fastest_rate * 100 > slowest_rate.saturating_mul(max_ratio_percent) {
        plan = without_actions(&plan, |action| matches!(action, Action::Drift(..)));
        plan.clock.drift_ppm = 0;
    }
    plan
}

pub(crate) fn without_jumps(plan: &Plan) -> Plan {
    without_actions(plan, |action| matches!(action, Action::Jump(..)))
}

fn without_actions(plan: &Plan, is_removed: impl Fn(&Action) -> bool) -> Plan {
    let mut restricted = plan.clone();
    restricted.timeline.retain(|entry| !is_removed(&entry.action));
    for choice in restricted.chaos.iter_mut().flat_map(|rule| &mut rule.pick) {
        if is_removed(&choice.action) {
            choice.weight = 0;
        }
    }
    restricted
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::from_plan;
    use whitewater_scenario::scenario::Scenario;

    #[test]
    fn only_faults_outside_the_fault_model_are_removed() {
        let jump = r#"jump: { node: "n1", by: "1s" }"#;
        let drift = r#"drift: { node: "n1", rate: 0.5 }"#;
        for (options, action, is_within_model) in [
            ("", r#"wipe: { node: "n1" }"#, false),
            ("", jump, true),
            ("", drift, true),
            ("lease_reads: 1", jump, false),
            ("lease_reads: 1, lease_drift: 99", drift, false),
            ("lease_reads: 1, lease_drift: 100", drift, true),
        ] {
            for faults in [
                format!(r#"timeline: [{{ at: "4ms", do: {{ {action} }} }}]"#),
                format!(r#"chaos: [{{ every: "4ms", swarm: false, pick: [{{ do: {{ {action} }} }}] }}]"#),
            ] {
                let text = format!(
                    r#"{{ version: 1, name: "a", nodes: 3, run_for: "9ms", beyond_raft: true, {faults},
                    system: {{ whitewater: {{ {options} }} }} }}"#
                );
                let plan = Scenario::parse("a", &text).unwrap().plan(1);
                let restricted = within_fault_model(&plan);
                assert_eq!(restricted == plan, is_within_model, "{text}");
                assert_eq!(within_fault_model(&restricted), restricted, "{text}");
                assert!(from_plan(&restricted, "A.").is_ok(), "{text}");
            }
        }
    }
}
