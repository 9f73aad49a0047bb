//! Determines whether a system supports the options and the planted bug that a scenario selects.
//!
//! A system rejects a configuration as a whole, with its own message. The parts reported as
//! unsupported are the smallest set whose removal makes the system accept it.

use crate::jobs::batch::RunnerFactory;
use whitewater_scenario::plan::{Plan, SystemConfig};
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::system_config::ConfigPart;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Runner;

#[doc(hidden)]
pub use crate::compat::support::*;

/// The maximum number of parts considered, because every subset is tried.
const MAX_PARTS: usize = 10;

/// Returns each part of the scenario's system configuration that this system rejects for at least
/// one seed, with the reason.
#[must_use]
pub fn unsupported_parts(scenario: &Scenario, make_runner: RunnerFactory) -> Vec<(ConfigPart, String)> {
    let mut probe = SupportProbe { runner: make_runner(), plan: scenario.plan(0) };
    let mut unsupported: Vec<(ConfigPart, String)> = Vec::new();
    let configs = scenario.system_configs();
    for config in &configs {
        // Each later configuration differs from the first in a single option. If the first was
        // accepted, a rejection is due to that option.
        let changed = config.options.iter().find(|(name, value)| configs[0].options[*name] != **value);
        let changed = changed.map(|(name, _)| ConfigPart::Option(name.clone()));
        if changed.as_ref().is_some_and(|changed| unsupported.iter().any(|(part, _)| part == changed)) {
            continue;
        }
        let config = without_parts(config, unsupported.iter().map(|(part, _)| part));
        let Some(reason) = probe.rejection_reason(&config) else { continue };
        let Some(parts) =
            changed.map(|changed| vec![changed]).or_else(|| probe.minimal_unsupported_set(&config))
        else {
            unsupported.push((ConfigPart::System, reason));
            return unsupported;
        };
        for part in &parts {
            let with_only_part = without_parts(&config, parts.iter().filter(|other| *other != part));
            unsupported.extend(probe.rejection_reason(&with_only_part).map(|reason| (part.clone(), reason)));
        }
    }
    unsupported
}

struct SupportProbe {
    runner: Box<dyn Runner>,
    plan: Plan,
}

impl SupportProbe {
    fn rejection_reason(&mut self, config: &SystemConfig) -> Option<String> {
        let plan = Plan { system: config.clone(), ..self.plan.clone() };
        self.runner.refusal(&plan).map(|Unsupported(reason)| reason)
    }

    /// Returns the smallest set of parts whose removal makes the system accept the configuration. It
    /// never includes options that the system requires.
    fn minimal_unsupported_set(&mut self, config: &SystemConfig) -> Option<Vec<ConfigPart>> {
        let parts: Vec<ConfigPart> = ConfigPart::all_of(config).take(MAX_PARTS).collect();
        let mut masks: Vec<u32> = (1..1 << parts.len()).collect();
        masks.sort_by_key(|mask| mask.count_ones());
        let parts_in = |mask: u32| parts.iter().enumerate().filter(move |(n, _)| mask & 1 << n != 0);
        let mask = masks.into_iter().find(|mask| {
            let reduced = without_parts(config, parts_in(*mask).map(|(_, part)| part));
            self.rejection_reason(&reduced).is_none()
        });
        mask.map(|mask| parts_in(mask).map(|(_, part)| part.clone()).collect())
    }
}

fn without_parts<'a>(config: &SystemConfig, parts: impl Iterator<Item = &'a ConfigPart>) -> SystemConfig {
    let mut reduced = config.clone();
    parts.for_each(|part| part.remove_from(&mut reduced));
    reduced
}
