//! The acts that a timeline can contain, each with its description from the JSON Schema and an example.

use serde_json::Value;
use whitewater_scenario::scenario::{EXAMPLES, schema};

/// An act with its description and an example.
pub(crate) struct Fault {
    pub(crate) name: &'static str,
    pub(crate) about: String,
    pub(crate) example: &'static str,
}

/// All acts.
pub(crate) fn faults() -> Vec<Fault> {
    let schema: Value = serde_json::from_str(&schema()).expect("the schema is JSON");
    let acts = schema.pointer("/$defs/Act/oneOf").and_then(Value::as_array);
    let about = |name: &str| {
        let is_it = |act: &&Value| act["const"] == name || act["required"][0] == name;
        let act = acts.into_iter().flatten().find(is_it)?;
        act["description"].as_str().map(|about| about.replace('\n', " "))
    };
    let fault = |&(name, example)| Fault { name, about: about(name).unwrap_or_default(), example };
    EXAMPLES.iter().map(fault).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::scenario::Scenario;

    fn with_entry(entry: &str) -> String {
        format!(
            r#"{{ "version": 1, "name": "a", "about": "A.", "nodes": 3, "run_for": "8s", "beyond_raft": true, "timeline": [{entry}] }}"#
        )
    }

    #[test]
    fn every_example_is_one_of_its_act() {
        for Fault { name, about, example } in faults() {
            assert!(!about.is_empty(), "{name}");
            assert!(example.contains(&format!("\"{name}\"")), "{name}: {example}");
            Scenario::parse("a.json", &with_entry(example))
                .unwrap_or_else(|wrong| panic!("{name}: {}", wrong[0]));
        }
    }
}
