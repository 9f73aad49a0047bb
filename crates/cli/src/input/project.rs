//! Adapts a scenario to the project file: its system, its options and its `[assume]` table (faults
//! that the system need not tolerate). The user's `--set` options are applied afterwards.

use crate::project::options::strip_node_prefix;
use crate::project::{FILE_NAME, Project};
use crate::suite::adapted_options;
use serde_json::{Value, json};
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::seeds::SeedRange;
use whitewater_scenario::plan::{Action, CrashMode, Plan, SystemConfig};
use whitewater_scenario::scenario::Scenario;
use whitewater_systems::SystemEntry;

/// The option with which built-in scenarios enable snapshots.
const SNAPSHOT_OPTION: &str = "snapshot_every";

/// Adapts one scenario to the system, options and assumptions in the project file.
pub(super) struct ProjectAdaptation<'a> {
    pub(super) project: &'a Project,
    pub(super) system: &'a SystemEntry,
    /// The scenario without the project's settings.
    pub(super) original_scenario: Scenario,
    /// Whether the scenario is built in. The project's options override those of a built-in scenario,
    /// but are only defaults for a user's own scenario.
    pub(super) is_built_in: bool,
}

impl ProjectAdaptation<'_> {
    /// Returns the scenario overrides that the project implies, in the `PATH=VALUE` form of `--set`.
    pub(super) fn settings(&self) -> Vec<String> {
        let (name, text) = (self.system.name, self.original_scenario.text());
        let mut settings = Vec::new();
        let mut options = serde_json::from_str::<Value>(text).unwrap_or_default()["system"][name].clone();
        if !options.is_object() {
            options = adapted_options(text, self.system);
            settings.push(format!("system={}", json!({ name: options })));
        }
        let (lowest_option_config, required_options) =
            (self.lowest_option_config(), required_features(&self.original_scenario, self.system.name));
        for (option, allowed_values) in &self.project.allowed_options {
            let per_node_keys = lowest_option_config
                .options
                .keys()
                .filter(|key| *key != option && strip_node_prefix(key) == option);
            for key in per_node_keys.chain([option]) {
                if self.is_built_in || (key == option && options.get(option).is_none()) {
                    let nonzero_values =
                        allowed_values.nonzero_values().filter(|_| required_options.contains(key));
                    settings.push(format!(
                        "system.{name}.{key}={}",
                        nonzero_values.as_ref().unwrap_or(allowed_values).to_json()
                    ));
                }
            }
        }
        if self.is_built_in {
            settings.extend(self.restart_option_settings());
        }
        // `settle_within` is the time that the cluster has to recover after faults end. The project's value
        // never replaces the one in a user's own scenario, and can only raise that of a built-in scenario.
        let scenario_deadline = || self.original_scenario.plan(0).settle_within;
        let overrides_deadline = |limit: &u64| {
            scenario_deadline().is_none_or(|scenario_deadline| self.is_built_in && scenario_deadline < *limit)
        };
        settings.extend(
            self.project
                .recovery_deadline
                .filter(overrides_deadline)
                .map(|limit| format!("settle_within={limit}ns")),
        );
        if self.project.assumes_ordered_links {
            settings.push("network.in_order=true".to_owned());
        }
        // A project may assume that disk writes persist in order. That changes only built-in scenarios: if
        // a user's own scenario reorders disk writes, its author intends that.
        let reorders_writes = || self.original_scenario.plan(0).disk.crash_leaves == CrashMode::Any;
        if self.project.assumes_ordered_writes && self.is_built_in && reorders_writes() {
            settings.push("disk.crash_leaves=some".to_owned());
        }
        // Even a scenario without a crash action has crashes, in its recovery check or when a node halts.
        // A run in which no crash interrupts a write is the same with the setting.
        if !self.project.assumes_atomic_writes {
            settings.push("disk.partial_writes=true".to_owned());
        }
        settings
    }

    /// Returns the overrides that keep the options of each `restart` within the project's values.
    fn restart_option_settings(&self) -> Vec<String> {
        let plan = self.original_scenario.plan(0);
        let entry_paths = (0..plan.timeline.len()).map(|index| format!("timeline.{index}"));
        let choice_paths = plan.chaos.iter().enumerate().flat_map(|(rule_index, rule)| {
            (0..rule.pick.len()).map(move |index| format!("chaos.{rule_index}.pick.{index}"))
        });
        let mut settings = Vec::new();
        for (path, action) in entry_paths.chain(choice_paths).zip(plan.actions()) {
            let Action::RestartWith(_, options) = action else { continue };
            let limited_options =
                self.project.allowed_options.iter().filter(|(name, _)| options.contains_key(*name));
            settings.extend(
                limited_options
                    .map(|(name, values)| format!("{path}.do.restart.options.{name}={}", values.to_json())),
            );
        }
        settings
    }

    /// Returns the reason why the project's system cannot run `adapted_scenario`, which is the valid scenario
    /// with all settings applied. `None` if the system can run it.
    pub(super) fn skip_reason(&self, adapted_scenario: &Scenario) -> Option<String> {
        let (original_config, adapted_configs) =
            (self.lowest_option_config(), adapted_scenario.system_configs());
        let has_switched_system = original_config.name != self.system.name;
        if has_switched_system && adapted_scenario.plan(0).selects_nth_message() {
            let name = original_config.name;
            return Some(format!(
                "this scenario depends on the message order of the system `{name}`; use `--system {name}`"
            ));
        }
        let missing_feature_reason =
            required_features(&self.original_scenario, self.system.name).into_iter().find_map(|key| {
                let (option, value) = (strip_node_prefix(&key), adapted_configs[0].options.get(&key));
                let is_disabled = self
                    .project
                    .allowed_options
                    .get(option)
                    .is_some_and(|allowed_values| allowed_values.nonzero_values().is_none());
                match value {
                    Some(0) if is_disabled => {
                        Some(format!("this scenario needs `{option}`, which {FILE_NAME} turns off"))
                    }
                    None if has_switched_system => {
                        self.option_rejection_reason(adapted_scenario, &key, original_config.options[&key])
                    }
                    Some(_) | None => None,
                }
            });
        let (seeds, runner) = (SeedRange::single(0), self.system.runner);
        let batch = Batch { scenario: adapted_scenario, seeds, overrides: &Overrides::default(), runner };
        missing_feature_reason.or_else(|| Some(has_switched_system.then(|| batch.unsupported_reason())??.0))
    }

    /// The system's reason for rejecting an option that the scenario needs.
    fn option_rejection_reason(&self, adapted_scenario: &Scenario, key: &str, value: u64) -> Option<String> {
        let mut plan: Plan = adapted_scenario.plan(0);
        // The project may enable snapshots through a differently named option, which is accepted instead.
        if key == SNAPSHOT_OPTION
            && plan
                .system
                .options
                .keys()
                .any(|option| self.project.allowed_options.contains_key(option) && option.contains("snap"))
        {
            return None;
        }
        plan.system.options.insert(key.to_owned(), value);
        let reason = (self.system.runner)().refusal(&plan)?;
        Some(format!("this scenario needs `{}`, but {reason}", strip_node_prefix(key)))
    }

    /// Returns the original scenario's system configuration. Where an option varies between seeds, it
    /// has its lowest value.
    fn lowest_option_config(&self) -> SystemConfig {
        self.original_scenario.system_configs().swap_remove(0)
    }
}

/// Returns the feature options that an unadapted scenario enables for every seed. The scenario's
/// expectations rely on these features.
pub(super) fn required_features(scenario: &Scenario, system_name: &str) -> Vec<String> {
    let lowest_option_config = scenario.system_configs().swap_remove(0);
    let needs_snapshots =
        lowest_option_config.options.contains_key(SNAPSHOT_OPTION) && scenario.plan(0).expects_snapshots();
    let features = lowest_option_config.for_system(system_name).options.into_keys();
    features.chain(needs_snapshots.then(|| SNAPSHOT_OPTION.to_owned())).collect()
}
