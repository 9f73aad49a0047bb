//! Applies a project's system, options and assumptions to a scenario, as settings that precede `--set`.

use crate::project::options::strip_node_prefix;
use crate::project::{FILE_NAME, Project};
use crate::suite::adapted_options;
use serde_json::{Value, json};
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::seeds::SeedRange;
use whitewater_scenario::plan::{CrashMode, Plan, SystemConfig};
use whitewater_scenario::scenario::Scenario;
use whitewater_systems::SystemEntry;

/// The option with which built-in scenarios enable snapshots.
const SNAPSHOT_OPTION: &str = "snapshot_every";

/// A scenario that is to run on a project's system.
pub(super) struct Adaptation<'a> {
    pub(super) project: &'a Project,
    pub(super) system: &'a SystemEntry,
    /// The scenario without the project's settings.
    pub(super) original: Scenario,
    /// The project's options replace those of a built-in scenario. In the user's own, they are defaults.
    pub(super) is_built_in: bool,
}

impl Adaptation<'_> {
    /// The settings, as `PATH=VALUE`.
    pub(super) fn settings(&self) -> Vec<String> {
        let (name, text) = (self.system.name, self.original.text());
        let mut settings = Vec::new();
        let mut options = serde_json::from_str::<Value>(text).unwrap_or_default()["system"][name].clone();
        if !options.is_object() {
            options = adapted_options(text, self.system);
            settings.push(format!("system={}", json!({ name: options })));
        }
        let (min_config, required) = (self.min_config(), self.required_features());
        for (option, allowed) in &self.project.options {
            let per_node =
                min_config.options.keys().filter(|key| *key != option && strip_node_prefix(key) == option);
            for key in per_node.chain([option]) {
                if self.is_built_in || (key == option && options.get(option).is_none()) {
                    let enabled = allowed.nonzero().filter(|_| required.contains(key));
                    settings.push(format!(
                        "system.{name}.{key}={}",
                        enabled.as_ref().unwrap_or(allowed).to_json()
                    ));
                }
            }
        }
        // A limit in the user's own scenario is kept. The limit of a built-in scenario is only ever raised.
        let scenario_limit = || self.original.plan(0).settle_within;
        let applies = |limit: &u64| {
            scenario_limit().is_none_or(|scenario_limit| self.is_built_in && scenario_limit < *limit)
        };
        settings.extend(
            self.project.settle_within.filter(applies).map(|limit| format!("settle_within={limit}ns")),
        );
        if self.project.ordered_links {
            settings.push("network.in_order=true".to_owned());
        }
        // The user's own scenario reorders writes only if its author wants that.
        let reorders_writes = || self.original.plan(0).disk.crash_leaves == CrashMode::Any;
        if self.project.ordered_writes && self.is_built_in && reorders_writes() {
            settings.push("disk.crash_leaves=some".to_owned());
        }
        settings
    }

    /// Why the system cannot run `adapted`, the scenario with all settings, although it has no error.
    pub(super) fn skip_reason(&self, adapted: &Scenario) -> Option<String> {
        let (original, choices) = (self.min_config(), adapted.system_configs());
        let is_retargeted = original.name != self.system.name;
        if is_retargeted && adapted.plan(0).selects_nth_message() {
            let name = original.name;
            return Some(format!(
                "this scenario depends on the message order of the system `{name}`; use `--system {name}`"
            ));
        }
        let missing = self.required_features().into_iter().find_map(|key| {
            let (option, value) = (strip_node_prefix(&key), choices[0].options.get(&key));
            let is_disabled =
                self.project.options.get(option).is_some_and(|allowed| allowed.nonzero().is_none());
            match value {
                Some(0) if is_disabled => {
                    Some(format!("this scenario needs `{option}`, which {FILE_NAME} turns off"))
                }
                None if is_retargeted => self.option_rejection(adapted, &key, original.options[&key]),
                Some(_) | None => None,
            }
        });
        let (seeds, runner) = (SeedRange::single(0), self.system.runner);
        let batch = Batch { scenario: adapted, seeds, overrides: &Overrides::default(), runner };
        missing.or_else(|| Some(is_retargeted.then(|| batch.unsupported_reason())??.0))
    }

    /// The system's reason for rejecting an option that the scenario needs.
    fn option_rejection(&self, adapted: &Scenario, key: &str, value: u64) -> Option<String> {
        let mut plan: Plan = adapted.plan(0);
        // A system may have its own name for this option.
        if key == SNAPSHOT_OPTION
            && plan
                .system
                .options
                .keys()
                .any(|option| self.project.options.contains_key(option) && option.contains("snap"))
        {
            return None;
        }
        plan.system.options.insert(key.to_owned(), value);
        let reason = (self.system.runner)().refusal(&plan)?;
        Some(format!("this scenario needs `{}`, but {reason}", strip_node_prefix(key)))
    }

    /// The original scenario's system configuration, with the lowest value of each option.
    fn min_config(&self) -> SystemConfig {
        self.original.system_configs().swap_remove(0)
    }

    /// The features that the original enables for every seed, and that its expectations therefore rely on.
    fn required_features(&self) -> Vec<String> {
        let min_config = self.min_config();
        let needs_snapshots =
            min_config.options.contains_key(SNAPSHOT_OPTION) && self.original.plan(0).expects_snapshots();
        let features = min_config.for_system(self.system.name).options.into_keys();
        features.chain(needs_snapshots.then(|| SNAPSHOT_OPTION.to_owned())).collect()
    }
}
