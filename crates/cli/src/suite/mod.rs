//! The scenarios of `whitewater test`: built-in scenarios, adapted to the system under test.
//!
//! Every command loads them by name, such as `suite/small`, so a printed command reproduces the same run.

mod adapt;
mod catalog;
mod probe;

pub(crate) use adapt::adapted_options;
pub(crate) use catalog::{ENTRIES, SuiteEntry};
pub(crate) use probe::Probe;

use whitewater_systems::SystemEntry;

/// The entry with a name such as `suite/small`.
pub(crate) fn entry(name: &str) -> Option<&'static SuiteEntry> {
    ENTRIES.iter().find(|entry| entry.path() == name)
}

/// Returns true if the suite has a scenario with this name.
pub(crate) fn contains(name: &str) -> bool {
    entry(name).is_some()
}

/// The text of a scenario for this system, or why it cannot run there. `None` if the name is unknown.
/// It has performance bounds only with `has_default_conditions`.
pub(crate) fn adapted_text(
    name: &str,
    system: &SystemEntry,
    has_default_conditions: bool,
) -> Option<Result<String, String>> {
    entry(name).map(|entry| adapt::adapt(entry, &mut Probe::new(system), has_default_conditions))
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_campaign::support::unsupported_parts;
    use whitewater_scenario::scenario::Scenario;
    use whitewater_sim::run::Settings;
    use whitewater_sim::verdict::Outcome;
    use whitewater_systems::SYSTEMS;

    #[test]
    fn every_system_accepts_its_adapted_scenarios() {
        for system in SYSTEMS {
            for text in ENTRIES.iter().filter_map(|entry| adapted_text(&entry.path(), system, true)?.ok()) {
                let scenario = Scenario::parse("fitted", &text).unwrap();
                assert_eq!(unsupported_parts(&scenario, system.runner), [], "{}: {text}", system.name);
            }
        }
    }

    #[test]
    fn built_in_raft_passes_every_entry_near_its_estimated_cost() {
        for entry in ENTRIES {
            let text = adapted_text(&entry.path(), &SYSTEMS[0], true).unwrap().unwrap();
            let scenario = Scenario::parse("fitted", &text).unwrap();
            let run = |seed| {
                let verdict = (SYSTEMS[0].runner)().run(scenario.plan(seed), &Settings::default()).unwrap();
                assert_eq!(verdict.outcome(), Outcome::Held, "{entry:?}");
                u64::from(verdict.steps)
            };
            let (steps, cost) = ((1..=3).map(run).sum::<u64>() / 3, entry.cost(SYSTEMS[0].name));
            assert!((cost / 5..cost * 5).contains(&steps), "{entry:?}: {steps}");
        }
    }
}
