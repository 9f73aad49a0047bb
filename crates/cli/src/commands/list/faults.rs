//! The actions that a timeline can contain, each with its description from the JSON Schema and an example.

use serde_json::Value;
use whitewater_scenario::scenario::{EXAMPLES, schema};

/// An action with its description and an example.
pub(crate) struct Fault {
    pub(crate) name: &'static str,
    pub(crate) description: String,
    pub(crate) example: &'static str,
}

/// All timeline actions.
pub(crate) fn faults() -> Vec<Fault> {
    let schema: Value = serde_json::from_str(&schema()).expect("the schema is JSON");
    let actions = schema.pointer("/$defs/Act/oneOf").and_then(Value::as_array);
    let describe = |name: &str| {
        let has_name = |action: &&Value| action["const"] == name || action["required"][0] == name;
        let action = actions.into_iter().flatten().find(has_name)?;
        action["description"].as_str().map(|description| description.replace('\n', " "))
    };
    let fault = |&(name, example)| Fault { name, description: describe(name).unwrap_or_default(), example };
    EXAMPLES.iter().map(fault).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::scenario::Scenario;

    fn scenario_with_entry(entry: &str) -> String {
        format!(
            r#"{{ "version": 1, "name": "a", "about": "A.", "nodes": 3, "run_for": "8s", "beyond_raft": true, "timeline": [{entry}] }}"#
        )
    }

    #[test]
    fn every_action_has_a_description_and_a_valid_example() {
        for Fault { name, description, example } in faults() {
            assert!(!description.is_empty(), "{name}");
            assert!(example.contains(&format!("\"{name}\"")), "{name}: {example}");
            Scenario::parse("a.json", &scenario_with_entry(example))
                .unwrap_or_else(|errors| panic!("{name}: {}", errors[0]));
        }
    }
}
