//! Determines whether a system supports the options and the injected bug that a scenario selects.
//!
//! A system accepts or rejects a configuration as a whole. To name the unsupported parts, this module
//! finds the smallest set of options whose removal makes the system accept the configuration.

use crate::jobs::batch::{RunnerFactory, plan_with_enough_nodes};
use whitewater_scenario::plan::{Plan, SystemConfig};
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::system_config::ConfigPart;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Runner;

/// The maximum number of configuration parts (options or the injected bug) to examine. The limit is
/// low because every subset of the parts is tried.
const MAX_CONFIG_PARTS: usize = 10;

/// Returns each part of the scenario's system configuration that this system rejects for at least
/// one seed, with the reason.
#[must_use]
pub fn unsupported_parts(scenario: &Scenario, make_runner: RunnerFactory) -> Vec<(ConfigPart, String)> {
    let runner = make_runner();
    let plan = plan_with_enough_nodes(scenario, 0..=u64::MAX, runner.as_ref());
    let mut support_checker = SupportChecker { runner, plan };
    let mut rejected_parts: Vec<(ConfigPart, String)> = Vec::new();
    let configs = scenario.system_configs();
    for config in &configs {
        // Each later configuration differs from the first in a single option. If the first was
        // accepted, a rejection is due to that option.
        let changed_option = config.options.iter().find(|(name, value)| configs[0].options[*name] != **value);
        let changed_option = changed_option.map(|(name, _)| ConfigPart::Option(name.clone()));
        if changed_option.as_ref().is_some_and(|changed_option| {
            rejected_parts.iter().any(|(config_part, _)| config_part == changed_option)
        }) {
            continue;
        }
        let config = config_without_parts(config, rejected_parts.iter().map(|(config_part, _)| config_part));
        let Some(reason) = support_checker.rejection_reason(&config) else { continue };
        let Some(config_parts) = changed_option
            .map(|changed_option| vec![changed_option])
            .or_else(|| support_checker.fewest_parts_to_remove(&config))
        else {
            rejected_parts.push((ConfigPart::System, reason));
            return rejected_parts;
        };
        for config_part in &config_parts {
            let config_with_only_this_part = config_without_parts(
                &config,
                config_parts.iter().filter(|other_part| *other_part != config_part),
            );
            rejected_parts.extend(
                support_checker
                    .rejection_reason(&config_with_only_this_part)
                    .map(|reason| (config_part.clone(), reason)),
            );
        }
    }
    rejected_parts
}

/// Tests whether a system accepts a configuration, by trying it in a fixed plan.
struct SupportChecker {
    runner: Box<dyn Runner>,
    plan: Plan,
}

impl SupportChecker {
    fn rejection_reason(&mut self, config: &SystemConfig) -> Option<String> {
        let plan = Plan { system: config.clone(), ..self.plan.clone() };
        self.runner.refusal(&plan).map(|Unsupported(reason)| reason)
    }

    /// Returns the smallest set of configuration parts whose removal makes the system accept the
    /// configuration. The set never includes options that the system requires.
    fn fewest_parts_to_remove(&mut self, config: &SystemConfig) -> Option<Vec<ConfigPart>> {
        let config_parts: Vec<ConfigPart> = ConfigPart::all_of(config).take(MAX_CONFIG_PARTS).collect();
        let mut subset_masks: Vec<u32> = (1..1 << config_parts.len()).collect();
        subset_masks.sort_by_key(|subset_mask| subset_mask.count_ones());
        let parts_in_subset = |subset_mask: u32| {
            config_parts.iter().enumerate().filter(move |(n, _)| subset_mask & 1 << n != 0)
        };
        let subset_mask = subset_masks.into_iter().find(|subset_mask| {
            let reduced_config = config_without_parts(
                config,
                parts_in_subset(*subset_mask).map(|(_, config_part)| config_part),
            );
            self.rejection_reason(&reduced_config).is_none()
        });
        subset_mask.map(|subset_mask| {
            parts_in_subset(subset_mask).map(|(_, config_part)| config_part.clone()).collect()
        })
    }
}

fn config_without_parts<'a>(
    config: &SystemConfig,
    config_parts: impl Iterator<Item = &'a ConfigPart>,
) -> SystemConfig {
    let mut reduced_config = config.clone();
    config_parts.for_each(|config_part| config_part.remove_from(&mut reduced_config));
    reduced_config
}
