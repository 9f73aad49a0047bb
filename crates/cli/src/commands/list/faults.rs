//! The data for `list faults`: every action that a scenario's timeline can contain, with its
//! description from the JSON Schema and an example.

use crate::commands::list::layout::rows;
use crate::error::CliError;
use serde_json::Value;
use std::path::PathBuf;
use whitewater_scenario::likely_names;
use whitewater_scenario::scenario::{EXAMPLES, schema};

const COMMON_ACTIONS: [(&str, &str); 8] = [
    ("crash", "nodes lose power, and restart at the end of `for`"),
    ("stop", "nodes shut down gracefully, and restart at the end of `for`"),
    ("pause", "processes freeze, as in a long garbage collection"),
    ("isolate", "nodes lose their links, in one direction or in both"),
    ("partition", "the cluster splits into groups"),
    ("heal", "all partitions end"),
    ("slow_link", "the links of nodes get more latency or loss"),
    ("stall_disk", "fsync does not return"),
];

const OTHER_ACTIONS: [(&str, &str); 8] = [
    ("Processes", "kill, restart, resume, upgrade"),
    ("Network", "flap, bridge, ring, cut_quorum, clog, swizzle, throttle"),
    ("Messages", "drop, delay, duplicate, hold, release, deliver, deliver_copy, straggle"),
    ("Disks", "slow_disk, fail_disk, fill_disk, damage, wipe, backup, restore"),
    ("Time", "timeout, heartbeat, drift, jump"),
    ("Requests", "request, transfer, snapshot"),
    ("Membership", "add, remove, replace, members, replace_disk, swap_disk"),
    ("Campaigns", "quiet, elect_after_rare_event"),
];

/// All actions on one screen.
pub(super) fn overview() -> String {
    format!(
        "{}\n{}\nIn a timeline: {}\nFor details and examples, add a name or -v: list faults isolate\n",
        rows(&COMMON_ACTIONS),
        rows(&OTHER_ACTIONS),
        EXAMPLES[0].1.replace("{ ", "{").replace(" }", "}")
    )
}

/// The documentation of the actions with these names, or of all if there are none.
pub(super) fn select(names: &[PathBuf]) -> Result<Vec<FaultDoc>, CliError> {
    let names = Vec::from_iter(names.iter().map(|name| name.to_string_lossy()));
    let known = Vec::from_iter(EXAMPLES.iter().map(|(name, _)| *name));
    if let Some(name) = names.iter().find(|name| !known.contains(&name.as_ref())) {
        let likely = likely_names(name, &known).join("` or `");
        let help = if likely.is_empty() {
            "see `list faults`".to_owned()
        } else {
            format!("did you mean `{likely}`?")
        };
        return Err(CliError::usage(format!("unknown action `{name}`")).with_help(help));
    }
    Ok(fault_docs().into_iter().filter(|doc| names.is_empty() || names.contains(&doc.name.into())).collect())
}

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
    fn overview_lists_every_action_once() {
        let others = OTHER_ACTIONS.iter().flat_map(|(_, names)| names.split(", "));
        let mut listed = Vec::from_iter(COMMON_ACTIONS.iter().map(|(name, _)| *name).chain(others));
        let mut all = Vec::from_iter(EXAMPLES.iter().map(|(name, _)| *name));
        listed.sort_unstable();
        all.sort_unstable();
        assert_eq!(listed, all);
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
