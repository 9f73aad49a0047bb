//! Keeps the run of a file that was saved before a setting existed.
//!
//! Such a file relies on one particular run, which today's default would change. So it gets the old behaviour written
//! into it as it is loaded, and no other code needs to ask how old a file is.

use crate::file::expect::Expectation;
use crate::file::random_value::MaybeRandom;
use crate::file::{ScenarioFile, SeedMode};
use crate::model::plan::ClientRetries;

/// Gives `client_retries`, `compose_faults` and `capacity.overtaking` their old values, where a saved run omits them.
pub(crate) fn write_implied_settings(file: &mut ScenarioFile) {
    let is_capsule = file.found.is_some();
    if is_capsule || pins_one_run(file) {
        file.client_retries.get_or_insert(ClientRetries::OnTimeout);
    }
    if is_capsule {
        file.compose_faults.get_or_insert(false);
        if let Some(capacity) = &mut file.capacity {
            capacity.overtaking.get_or_insert(MaybeRandom::Constant(false));
        }
    }
}

fn pins_one_run(file: &ScenarioFile) -> bool {
    let needs_its_run =
        |expectation| matches!(expectation, &Expectation::Violates(_) | &Expectation::Sometimes(_));
    // The old client can hide an outage, so a bound never gets it by default.
    let has_bound = file.expect.iter().any(|expectation| matches!(expectation, Expectation::Measured(_)));
    file.seeds == SeedMode::Fixed && file.expect.iter().any(needs_its_run) && !has_bound
}

#[cfg(test)]
mod tests {
    use crate::scenario::Scenario;

    fn parse(fields: &str) -> Scenario {
        let text = format!(
            r#"{{ version: 1, name: "a", nodes: 3, run_for: "1s", seed: 1, seeds: "fixed", {fields} }}"#
        );
        Scenario::parse("a.json", &text).unwrap()
    }

    #[test]
    fn old_capsule_has_the_plan_of_its_migrated_form() {
        let found = r#"found: { property: "log_matching", step: 5, digest: "0x1" }"#;
        let crash = r#"timeline: [{ at: "1ms", do: { crash: { node: "n1" } } }]"#;
        let old = parse(&format!("{found}, {crash}, capacity: {{}}"));
        let migrated = parse(&format!(
            r#"{crash}, capacity: {{ overtaking: false }}, client_retries: "on_timeout", compose_faults: false"#
        ));
        assert_eq!(old.plan(1), migrated.plan(1));
        assert_ne!(old.plan(1), parse(&format!("{crash}, capacity: {{}}")).plan(1));
    }
}
