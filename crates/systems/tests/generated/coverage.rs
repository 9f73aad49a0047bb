//! Tests that the generator writes everything that a scenario can contain.

use crate::file_of;
use crate::generator::runner_for;
use crate::run::Run;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use whitewater_scenario::KNOWN_OPTIONS;
use whitewater_scenario::scenario::schema;

/// The beginnings of the names that are not generated, each with the reason.
const EXCLUDED: [(&[&str], &str); 7] = [
    (
        &["Scenario.found", "Scenario.scenario_digest", "Found.", "ShrunkFrom."],
        "only Whitewater writes a capsule's record of its failure",
    ),
    (
        &["Scenario.waivers", "Scenario.known_failures", "Waiver.", "KnownFailure."],
        "they would hide findings",
    ),
    (&["Scenario.compose_faults"], "it lets the faults of old capsules end early"),
    (
        &["Scenario.real_time", "Scenario.old_nodes", "Act.upgrade", "Upgrade."],
        "they need an external program",
    ),
    (&["Property."], "a correct Raft violates no property, so two names stand for all"),
    (&["System.bug", "option.honest_"], "the oracles need a correct Raft"),
    (&["Unit."], "any unit gives a histogram, and only seconds suit the generated buckets"),
];

/// Collects the fields and constants of `schema` that `value` has, or all of them if there is no value.
fn collect_names(
    root: &Value,
    owner: &str,
    schema: &Value,
    value: Option<&Value>,
    names: &mut BTreeSet<String>,
) {
    if let Some(name) = schema["$ref"].as_str().and_then(|path| path.strip_prefix("#/$defs/")) {
        collect_names(root, name, &root["$defs"][name], value, names);
    }
    let list = |keyword| schema[keyword].as_array().into_iter().flatten();
    for alternative in list("oneOf").chain(list("anyOf")).chain(list("allOf")) {
        collect_names(root, owner, alternative, value, names);
    }
    for constant in list("enum").chain(schema.get("const")) {
        if let Some(name) = constant.as_str().filter(|_| value.is_none_or(|value| value == constant)) {
            names.insert(format!("{owner}.{name}"));
        }
    }
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        if value.is_none_or(|value| value.get(name).is_some()) {
            // Every field reads a random value in the same way.
            let is_random = ["between", "one_of"].contains(&name.as_str());
            names.insert(format!("{}.{name}", if is_random { "random" } else { owner }));
            collect_names(root, owner, field, value.map(|value| &value[name]), names);
        }
    }
    let items = match value {
        None => vec![None],
        Some(Value::Array(items)) => items.iter().map(Some).collect(),
        Some(Value::Object(fields)) => fields.values().map(Some).collect(),
        Some(_) => Vec::new(),
    };
    let item_schemas = list("prefixItems").chain([&schema["items"], &schema["additionalProperties"]]);
    for item_schema in item_schemas.filter(|schema| schema.is_object()) {
        for item in &items {
            collect_names(root, owner, item_schema, *item, names);
        }
    }
}

/// The schema leaves options open, but the built-in Raft lists its own when it refuses one.
fn option_names() -> Vec<String> {
    let mut plan =
        Run::of(&json!({ "version": 1, "name": "a", "nodes": 1, "seed": 1, "run_for": "1s" })).plan;
    plan.system.options.insert("unknown".to_owned(), 1);
    let refusal = runner_for(&plan).refusal(&plan).expect("the option is unknown").0.replace(" and ", ", ");
    let (_, names) = refusal.split_once("valid options: ").expect("the refusal lists the options");
    names.split(", ").map(|name| format!("option.{name}")).collect()
}

#[test]
fn everything_in_the_schema_is_generated_or_excluded() {
    let schema: Value = serde_json::from_str(&schema()).unwrap();
    let mut missing = BTreeSet::from_iter(option_names());
    collect_names(&schema, "Scenario", &schema, None, &mut missing);
    assert!(missing.contains("Act.crash") && missing.contains("Target.leader"), "{missing:?}");
    for prefix in EXCLUDED.iter().flat_map(|(prefixes, _)| *prefixes) {
        assert!(missing.iter().any(|name| name.starts_with(prefix)), "the schema has no `{prefix}`");
        missing.retain(|name| !name.starts_with(prefix));
    }
    for number in 0..5_000 {
        let (file, mut names) = (file_of(number), BTreeSet::new());
        collect_names(&schema, "Scenario", &schema, Some(&file), &mut names);
        let options = file["system"]["whitewater"].as_object().into_iter().flatten();
        names.extend(options.map(|(name, _)| format!("option.{name}")));
        missing.retain(|name| !names.contains(name));
        if missing.is_empty() {
            return;
        }
    }
    panic!("add these to grammar.txt, or exclude them with a reason: {missing:?}");
}

#[test]
fn every_option_of_the_built_in_raft_has_a_short_name() {
    let options = BTreeSet::from_iter(option_names().into_iter().filter(|name| !name.contains("honest_")));
    assert_eq!(options, KNOWN_OPTIONS.iter().map(|name| format!("option.{name}")).collect());
}
