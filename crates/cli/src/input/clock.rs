//! Decides whether a program that can scale its clock runs a scenario in its own seconds.
//!
//! The decision becomes the scenario's `real_time`, so every run that is saved from it keeps it.

use whitewater_scenario::duration::DisplayDuration;
use whitewater_scenario::plan::Claim;
use whitewater_scenario::scenario::setting::Setting;
use whitewater_scenario::scenario::{Scenario, Seeds, top_level_fields};
use whitewater_systems::program;

/// The settings that a scenario needs for the program under test. A capsule has its own.
pub(super) fn clock_settings(scenario: &Scenario, is_built_in: bool) -> Vec<Setting> {
    if !program::scales_clock() || scenario.recorded_failure().is_some() {
        return Vec::new();
    }
    let is_real_time = is_real_time(scenario, is_built_in);
    let mut settings = vec![format!("real_time={is_real_time}")];
    // A preset is a choice of timeouts, and refuses most others.
    if is_real_time && scenario.preset().is_none() {
        settings.extend(own_timing_settings(scenario));
    }
    let parse = |setting: &String| Setting::parse(setting).expect("these fields take such values");
    settings.iter().map(parse).collect()
}

/// Why the program's times would be wrong in this scenario, if its kit always scales the clock.
pub(super) fn outdated_kit_reason(scenario: &Scenario, is_built_in: bool) -> Option<String> {
    // The kits that scale a clock all have this option.
    let is_outdated_kit = !program::scales_clock()
        && !program::kit_limits().is_empty()
        && program::declared_options().iter().any(|option| option == "forced_timeouts");
    let needs_real_time = || {
        scenario.recorded_failure().is_none()
            && is_real_time(scenario, is_built_in)
            && !scenario.plan(1).measures.is_empty()
    };
    (is_outdated_kit && needs_real_time()).then(|| {
        "this copy of the kit cannot measure in the Raft's own seconds; run `whitewater refresh`, or upgrade the wheel".to_owned()
    })
}

fn is_real_time(scenario: &Scenario, is_built_in: bool) -> bool {
    let plan = scenario.plan(1);
    // Such a file relies on one particular run, and claims nothing about time.
    let is_saved_run = matches!(scenario.seeds(), Seeds::Fixed(_))
        && plan.measures.is_empty()
        && plan.expect.iter().any(|expectation| matches!(expectation, Claim::Violates(_)));
    plan.timing.real_time.unwrap_or(!is_built_in && !is_saved_run)
}

/// The checks and the recovery check count in the scenario's timeouts, so those must be the Raft's.
fn own_timing_settings(scenario: &Scenario) -> Vec<String> {
    // A kit cannot change the timeouts of the Raft that it hosts. Any other adapter may follow the scenario's.
    let is_kit = !program::kit_limits().is_empty();
    let fields = top_level_fields(scenario.text()).unwrap_or_default();
    let is_chosen = |name: &str| !is_kit && fields.iter().any(|field| field.name == name);
    let own_max = program::own_max_election_timeout();
    let mut min_timeout = own_max / 2;
    let mut settings = Vec::new();
    if is_chosen("election_timeout") {
        min_timeout = min_timeout.min(scenario.plan(1).timing.election_timeout_min);
    } else {
        settings.push(format!(
            "election_timeout={}-{}",
            DisplayDuration(min_timeout),
            DisplayDuration(own_max)
        ));
    }
    if !is_chosen("heartbeat") {
        settings.push(format!("heartbeat={}ms", (min_timeout / 3).div_ceil(1_000_000)));
    }
    settings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pinned_violation_keeps_the_scaled_clock_unless_it_measures_something() {
        for (measures, is_real) in [("[]", false), (r#"["election_time"]"#, true)] {
            let text = format!(
                r#"{{ version: 1, name: "a", nodes: 3, run_for: "1s", seed: 1, seeds: "fixed", measure: {measures},
                expect: [{{ violates: "log_matching" }}] }}"#
            );
            assert_eq!(
                is_real_time(&Scenario::parse("a.json", &text).unwrap(), false),
                is_real,
                "{measures}"
            );
        }
    }
}
