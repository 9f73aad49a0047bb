//! Applies a project's system, options and assumptions to a scenario, as settings that precede `--set`.

use crate::project::options::without_node;
use crate::project::{FILE_NAME, Project};
use crate::suite::fitted_options;
use serde_json::{Value, json};
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::seeds::SeedRange;
use whitewater_scenario::plan::{CrashLeaves, Plan, SystemConfig};
use whitewater_scenario::scenario::Scenario;
use whitewater_systems::Listed;

/// The option with which built-in scenarios enable snapshots.
const SNAPSHOTS: &str = "snapshot_every";

/// A scenario that is to run on a project's system.
pub(super) struct Adaptation<'a> {
    pub(super) project: &'a Project,
    pub(super) system: &'a Listed,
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
            options = fitted_options(text, self.system);
            settings.push(format!("system={}", json!({ name: options })));
        }
        let (lowest, required) = (self.lowest(), self.required());
        for (option, allowed) in &self.project.options {
            let per_node = lowest.options.keys().filter(|key| *key != option && without_node(key) == option);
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
        // The user's own scenario may have a limit of its own. That of a built-in one is only raised.
        let own = || self.original.plan(0).settle_within;
        let applies = |limit: &u64| own().is_none_or(|own| self.is_built_in && own < *limit);
        settings.extend(
            self.project.settle_within.filter(applies).map(|limit| format!("settle_within={limit}ns")),
        );
        if self.project.ordered_links {
            settings.push("network.in_order=true".to_owned());
        }
        // The user's own scenario reorders writes only if its author wants that.
        let reorders_writes = || self.original.plan(0).disk.crash_leaves == CrashLeaves::Any;
        if self.project.ordered_writes && self.is_built_in && reorders_writes() {
            settings.push("disk.crash_leaves=some".to_owned());
        }
        settings
    }

    /// Why the system cannot run `adapted`, the scenario with all settings, although it has no error.
    pub(super) fn refusal(&self, adapted: &Scenario) -> Option<String> {
        let (original, choices) = (self.lowest(), adapted.choices());
        let is_moved = original.name != self.system.name;
        if is_moved && adapted.plan(0).counts_messages() {
            let name = original.name;
            return Some(format!(
                "this scenario depends on the message order of the system `{name}`; use `--system {name}`"
            ));
        }
        let missing = self.required().into_iter().find_map(|key| {
            let (option, value) = (without_node(&key), choices[0].options.get(&key));
            let is_disabled = self.project.options.get(option).is_some_and(|all| all.nonzero().is_none());
            match value {
                Some(0) if is_disabled => {
                    Some(format!("this scenario needs `{option}`, which {FILE_NAME} turns off"))
                }
                None if is_moved => self.rejection(adapted, &key, original.options[&key]),
                Some(_) | None => None,
            }
        });
        let (seeds, runner) = (SeedRange::one(0), self.system.runner);
        let batch = Batch { scenario: adapted, seeds, overrides: &Overrides::default(), runner };
        missing.or_else(|| Some(is_moved.then(|| batch.refusal())??.0))
    }

    /// The system's reason for rejecting an option that the scenario needs.
    fn rejection(&self, adapted: &Scenario, key: &str, value: u64) -> Option<String> {
        let mut plan: Plan = adapted.plan(0);
        // A system may have its own name for this option.
        if key == SNAPSHOTS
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
        Some(format!("this scenario needs `{}`, but {reason}", without_node(key)))
    }

    /// The original's system, with the lowest value of each option.
    fn lowest(&self) -> SystemConfig {
        self.original.choices().swap_remove(0)
    }

    /// The features that the original enables for every seed, and that its expectations therefore rely on.
    fn required(&self) -> Vec<String> {
        let lowest = self.lowest();
        let needs_snapshots =
            lowest.options.contains_key(SNAPSHOTS) && self.original.plan(0).expects_snapshots();
        let features = lowest.moved_to(self.system.name).options.into_keys();
        features.chain(needs_snapshots.then(|| SNAPSHOTS.to_owned())).collect()
    }
}
