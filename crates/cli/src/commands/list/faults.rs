//! The data for `list faults`: every action that a scenario's timeline can contain, with its
//! description from the JSON Schema and an example.

use serde_json::Value;
use whitewater_scenario::scenario::{EXAMPLES, schema};

/// The name, description and JSON example of a fault or other timeline action.
pub(crate) struct FaultDoc {
    pub(crate) name: &'static str,
    pub(crate) description: String,
    pub(crate) example: &'static str,
}

/// Returns the documentation of every action that a scenario's timeline can contain.
pub(crate) fn fault_docs() -> Vec<FaultDoc> {
    let schema: Value = serde_json::from_str(&schema()).expect("the schema is JSON");
    let action_schemas = schema.pointer("/$defs/Act/oneOf").and_then(Value::as_array);
    let description_of = |name: &str| {
        let has_name = |action: &&Value| action["const"] == name || action["required"][0] == name;
        let action = action_schemas.into_iter().flatten().find(has_name)?;
        action["description"].as_str().map(|description| description.replace('\n', " "))
    };
    let to_fault_doc =
        |&(name, example)| FaultDoc { name, description: description_of(name).unwrap_or_default(), example };
    EXAMPLES.iter().map(to_fault_doc).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::scenario::Scenario;

    fn scenario_with_timeline_entry(timeline_entry: &str) -> String {
        format!(
            r#"{{ "version": 1, "name": "a", "about": "A.", "nodes": 3, "run_for": "8s", "beyond_raft": true, "capacity": {{}}, "timeline": [{timeline_entry}] }}"#
        )
    }

    #[test]
    fn every_timeline_action_has_a_description_and_a_valid_example() {
        for FaultDoc { name, description, example } in fault_docs() {
            assert!(!description.is_empty(), "{name}");
            assert!(example.contains(&format!("\"{name}\"")), "{name}: {example}");
            Scenario::parse("a.json", &scenario_with_timeline_entry(example))
                .unwrap_or_else(|errors| panic!("{name}: {}", errors[0]));
        }
    }
}
