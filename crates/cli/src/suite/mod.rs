//! The scenarios of `whitewater test`: built-in scenarios, adapted to the system under test.
//!
//! Every subcommand can load these scenarios by name, such as `suite/small`, so that a command
//! printed by the test reproduces the same run.

mod adapt;
pub(crate) mod baseline;
mod catalog;
#[cfg(test)]
mod coverage;
pub(crate) mod features;
mod probe;
mod upgrade;
mod upgrade_kinds;

pub(crate) use adapt::{adapt_to_preset, adapted_options};
pub(crate) use baseline::BASELINE_SCENARIOS;
pub(crate) use catalog::{SUITE_SCENARIOS, SuiteScenario};
pub(crate) use probe::FeatureProbe;
pub(crate) use upgrade::UPGRADE_SCENARIOS;
pub(crate) use upgrade_kinds::UpgradeSupport;

use whitewater_systems::{SYSTEMS, SystemEntry};

/// The scenarios that `test` can run.
pub(crate) fn all_scenarios() -> impl Iterator<Item = &'static SuiteScenario> {
    SUITE_SCENARIOS.iter().chain(UPGRADE_SCENARIOS).chain(BASELINE_SCENARIOS)
}

/// Finds a suite scenario by its full name, such as `suite/small`.
pub(crate) fn find_scenario(name: &str) -> Option<&'static SuiteScenario> {
    let name = name.strip_prefix("suite/")?;
    let feature_checks = features::FEATURE_CHECKS.into_iter().chain([&features::BASIC_CHECK]);
    all_scenarios()
        .chain(feature_checks.map(|check| &check.scenario))
        .find(|scenario| scenario.name() == name)
}

/// Returns true if the suite has a scenario with this name.
pub(crate) fn has_scenario(name: &str) -> bool {
    find_scenario(name).is_some()
}

/// Returns true if this is the full name of a scenario that `test` runs only for a baseline.
pub(crate) fn is_baseline_scenario(name: &str) -> bool {
    BASELINE_SCENARIOS.iter().any(|scenario| Some(scenario.name()) == name.strip_prefix("suite/"))
}

/// Returns a suite scenario's text, adapted to `system`, or the reason why that system cannot run
/// it. Returns `None` if the name is unknown. Performance bounds are kept only if
/// `uses_default_config` is set.
pub(crate) fn adapted_text(
    name: &str,
    system: &SystemEntry,
    uses_default_config: bool,
) -> Option<Result<String, String>> {
    find_scenario(name).map(|suite_scenario| {
        let new_probe =
            if suite_scenario.has_two_releases() { FeatureProbe::for_upgrades } else { FeatureProbe::new };
        adapt::adapt_scenario(suite_scenario, &mut new_probe(system), uses_default_config)
    })
}

/// Returns a suite scenario's text, adapted to the built-in Raft if that can run it. Returns `None` if
/// the name is unknown.
pub(crate) fn default_text(name: &str) -> Option<String> {
    let original_text = find_scenario(name)?.text();
    Some(adapted_text(name, &SYSTEMS[0], true)?.unwrap_or_else(|_| original_text.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};
    use whitewater_campaign::support::unsupported_parts;
    use whitewater_report::{Pace, SUITE_VERSION};
    use whitewater_scenario::plan::{EXTERNAL_SYSTEM, Plan};
    use whitewater_scenario::scenario::Scenario;
    use whitewater_scenario::{source_digest, with_source};
    use whitewater_sim::replica::{DrawnOption, Unsupported};
    use whitewater_sim::run::{Runner, Settings};
    use whitewater_sim::verdict::{Outcome, Verdict};

    #[test]
    fn every_bundled_system_supports_the_suite_scenarios_adapted_to_it() {
        for system in SYSTEMS {
            for text in SUITE_SCENARIOS.iter().chain(BASELINE_SCENARIOS).filter_map(|suite_scenario| {
                adapted_text(&suite_scenario.qualified_name(), system, true)?.ok()
            }) {
                let scenario = Scenario::parse("fitted", &text).unwrap();
                assert_eq!(unsupported_parts(&scenario, system.runner), [], "{}: {text}", system.name);
            }
        }
    }

    #[test]
    fn suite_draws_a_systems_own_options_except_where_it_measures() {
        struct Drawing;
        impl Runner for Drawing {
            fn run(&mut self, _: Plan, _: &Settings) -> Result<Verdict, Unsupported> {
                unreachable!("nothing is run")
            }

            fn refusal(&mut self, plan: &Plan) -> Option<Unsupported> {
                let is_known =
                    |name: &String| ["habit", "snapshot_every", "follower_reads"].contains(&&**name);
                plan.system.options.keys().find(|name| !is_known(name)).map(|name| Unsupported(name.clone()))
            }

            fn drawn_options(&self) -> &'static [DrawnOption] {
                const { &[DrawnOption::new("habit", &[0, 7]), DrawnOption::new("snapshot_every", &[3])] }
            }
        }
        let system = SystemEntry { name: "drawing", runner: || Box::new(Drawing), ..SYSTEMS[0] };
        let options = |name| {
            let text = adapted_text(name, &system, true).unwrap().unwrap();
            serde_json::from_str::<Value>(&text).unwrap()["system"]["drawing"].take()
        };
        assert_eq!(
            options("suite/lost-snapshot-reply"),
            json!({ "habit": { "one_of": [0, 7] }, "snapshot_every": 20 })
        );
        assert_eq!(options("suite/baseline-follower-reads"), json!({ "follower_reads": 1 }));
        for name in ["suite/capacity", "suite/check-basics"] {
            assert_eq!(options(name).get("habit"), None, "{name}");
        }
    }

    #[test]
    fn suite_version_changes_with_the_suite() {
        let mut hasher = crc32fast::Hasher::new();
        for scenario in SUITE_SCENARIOS {
            let parsed = Scenario::parse(scenario.name(), scenario.text()).unwrap();
            let parsed = with_source(parsed, Some(scenario.text()), &[]);
            let shares = [SYSTEMS[0].name, EXTERNAL_SYSTEM]
                .map(|system| (scenario.budget_share(system), scenario.estimated_steps(system)));
            hasher.update(format!("{:?} {shares:?}", source_digest(&parsed)).as_bytes());
        }
        assert_eq!(
            (SUITE_VERSION, hasher.finalize()),
            (6, 4_064_610_711),
            "the counts of known failures depend on the suite: raise SUITE_VERSION, and record the kits' lists again"
        );
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "it compares verdicts")]
    fn only_a_system_that_promises_to_repair_a_lost_log_gets_that_fault() {
        let noraft = SYSTEMS.iter().find(|system| system.name == "noraft").unwrap();
        let mut runner = (SYSTEMS[0].runner)();
        for name in ["suite/lost-log", "suite/lost-log-busy"] {
            assert!(adapted_text(name, noraft, true).unwrap().unwrap_err().contains("`recover_wiped`"));
            let scenario = Scenario::parse(name, &default_text(name).unwrap()).unwrap();
            for seed in 1..=10 {
                let verdict = runner.run(scenario.plan(seed), &Settings::default()).unwrap();
                assert_eq!(verdict.outcome(), Outcome::Held, "{name}, seed {seed}");
            }
        }
        let mut plan = Scenario::parse("lost-log", &default_text("suite/lost-log").unwrap()).unwrap().plan(1);
        plan.system.options.remove("recover_wiped");
        assert!(runner.run(plan, &Settings::default()).unwrap().unmet().next().is_some());
    }

    #[test]
    fn stretching_reaches_every_time_in_the_schedule_of_a_baseline_scenario() {
        fn durations(json: &Value) -> Vec<String> {
            let text = json.to_string();
            let is_duration =
                |word: &&str| word.starts_with(|c: char| c.is_ascii_digit()) && word.ends_with('s');
            text.split(['"', '-']).filter(is_duration).map(str::to_owned).collect()
        }
        for scenario in BASELINE_SCENARIOS {
            let text = default_text(&scenario.qualified_name()).unwrap();
            let [before, after] = [1, 10].map(|time_scale| {
                let text = baseline::at_pace(&text, Pace { time_scale, clock_scale: None }, &SYSTEMS[0]);
                serde_json::from_str::<Value>(&text).unwrap()
            });
            for field in ["run_for", "clients", "timeline", "chaos"] {
                let tenfold =
                    |time: &String| if time == "0ms" { time.clone() } else { time.replace("ms", "0ms") };
                assert!(durations(&before[field]).iter().all(|time| time.ends_with("ms")), "{scenario:?}");
                assert_eq!(
                    durations(&after[field]),
                    Vec::from_iter(durations(&before[field]).iter().map(tenfold))
                );
            }
            assert_eq!(before["network"], after["network"]);
        }
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "it tests the runs themselves")]
    fn built_in_raft_passes_each_suite_scenario_in_about_the_estimated_steps() {
        for suite_scenario in SUITE_SCENARIOS.iter().chain(BASELINE_SCENARIOS) {
            let text = match adapted_text(&suite_scenario.qualified_name(), &SYSTEMS[0], true).unwrap() {
                Ok(text) => text,
                Err(reason) if suite_scenario.name() == "replacements" => {
                    assert!(reason.contains("reuse of an ID"), "{reason}");
                    continue;
                }
                Err(reason) => {
                    let name = suite_scenario.name();
                    assert!(
                        ["operations", "stopped-clock"].contains(&name) || name.starts_with("backup-"),
                        "{reason}"
                    );
                    assert!(
                        reason.contains("detection of an") && reason.contains("outdated disk"),
                        "{reason}"
                    );
                    continue;
                }
            };
            let scenario = Scenario::parse("fitted", &text).unwrap();
            let run_and_count_steps = |seed| {
                let verdict = (SYSTEMS[0].runner)().run(scenario.plan(seed), &Settings::default()).unwrap();
                assert_eq!(verdict.outcome(), Outcome::Held, "{suite_scenario:?}");
                u64::from(verdict.steps)
            };
            let (mean_steps, estimated_steps) = (
                (1..=3).map(run_and_count_steps).sum::<u64>() / 3,
                suite_scenario.estimated_steps(SYSTEMS[0].name),
            );
            assert!(
                (estimated_steps / 5..estimated_steps * 5).contains(&mean_steps),
                "{suite_scenario:?}: {mean_steps}"
            );
        }
    }
}
