//! Rewrites a built-in scenario so that it applies to any correct Raft with a given set of features.

use crate::suite::catalog::SuiteEntry;
use crate::suite::probe::{Options, Probe};
use serde_json::{Map, Value, json};
use whitewater_scenario::plan::MEMBERS_OPTION;
use whitewater_systems::SystemEntry;
use whitewater_systems::bugs::SYSTEM;

/// The longest initial log for other systems. Backing up one entry per round trip is correct (§5.3), and
/// takes too long beyond this.
const MAX_INITIAL_ENTRIES: u64 = 1_000;

/// Returns the text of the adapted scenario, or why the system cannot run it.
pub(super) fn adapt(
    entry: &SuiteEntry,
    probe: &mut Probe,
    has_default_conditions: bool,
) -> Result<String, String> {
    if let Some(missing) = entry.missing_feature(probe) {
        return Err(format!("this scenario needs {missing}, which the system does not declare"));
    }
    let mut text = entry.text().to_owned();
    json_strip_comments::strip(&mut text).expect("built-in scenarios are valid");
    let mut fields: Map<String, Value> = serde_json::from_str(&text).expect("built-in scenarios are valid");
    fields.remove("$schema");
    fields.remove("seeds");
    // Expectations are tuned to the built-in node. The properties and the liveness check apply to every Raft.
    if !(entry.has_performance_bounds(probe.system) && has_default_conditions) {
        fields.remove("expect");
    }
    let mut file = Value::Object(fields);
    // Capsules are named after their scenario, so this must differ from the project's own names.
    file["name"] = format!("suite-{}", entry.name()).into();
    if probe.system != SYSTEM {
        let options = supported_options(&file["system"][SYSTEM], probe);
        let mut unsupported = vec!["transfer", "snapshot"];
        unsupported.retain(|action| !probe.has_action(action));
        if !options.contains_key(MEMBERS_OPTION) {
            unsupported.extend(["add", "remove", "replace", "members"]);
            // The spare nodes would all be voters, and small clusters would go untested.
            if let Some(initial_members) = file["system"][SYSTEM].get(MEMBERS_OPTION).cloned() {
                file["nodes"] = initial_members;
            }
        }
        file["system"] = json!({ probe.system: options });
        remove_actions(&mut file, &unsupported);
        // With CheckQuorum, a leader may step down before its successor is elected.
        for action in file.get_mut("timeline").and_then(Value::as_array_mut).into_iter().flatten() {
            if action["when"] == "count(leaders) > 1" {
                action["when"] = "leader elected".into();
            }
        }
        retain_nested(&mut file, "start", "/entries/one_of", |count| {
            count.as_u64() <= Some(MAX_INITIAL_ENTRIES)
        });
    }
    Ok(format!("{file:#}\n"))
}

/// The options in a scenario's text, which has no comments, that another system accepts.
pub(crate) fn adapted_options(text: &str, system: &SystemEntry) -> Value {
    let file: Value = serde_json::from_str(text).unwrap_or_default();
    let options = file["system"].as_object().and_then(|systems| systems.values().next());
    options.map(|options| supported_options(options, &mut Probe::new(system))).unwrap_or_default().into()
}

/// Removes these actions from `chaos`, and the streams that have no others.
fn remove_actions(file: &mut Value, actions: &[&str]) {
    retain_nested(file, "chaos", "/pick", |pick| {
        actions.iter().all(|action| pick["do"].get(action).is_none())
    });
    if let Some(streams) = file.get_mut("chaos").and_then(Value::as_array_mut) {
        streams.retain(|stream| stream["pick"] != json!([]));
    }
}

/// Filters the list at `pointer` in each item of a top-level list.
fn retain_nested(file: &mut Value, field: &str, pointer: &str, keep: impl Fn(&Value) -> bool) {
    let items = file.get_mut(field).and_then(Value::as_array_mut).into_iter().flatten();
    items.filter_map(|item| item.pointer_mut(pointer)?.as_array_mut()).for_each(|list| list.retain(&keep));
}

/// The options and values that the system accepts. Options may depend on each other, so each value is tried
/// with both the lowest and the highest values of the options that were kept before it.
fn supported_options(options: &Value, probe: &mut Probe) -> Map<String, Value> {
    let mut requested: Vec<(&String, &Value)> = options.as_object().into_iter().flatten().collect();
    requested.sort_by_key(|(name, _)| (*name != MEMBERS_OPTION, *name));
    let (mut accepted, mut lowest, mut highest) = (Map::new(), Options::new(), Options::new());
    for (name, spec) in requested {
        let number = |value: &Value| value.as_u64().or(value.as_bool().map(u64::from));
        let kind = if spec["between"].is_array() { "between" } else { "one_of" };
        let mut values: Vec<u64> = match (number(spec), spec[kind].as_array()) {
            (Some(value), _) => vec![value],
            (None, Some(values)) => values.iter().filter_map(number).collect(),
            (None, None) => {
                let node_options = supported_options(spec, probe);
                accepted.extend((!node_options.is_empty()).then(|| (name.clone(), node_options.into())));
                continue;
            }
        };
        values.retain(|&value| {
            [lowest.clone(), highest.clone()].into_iter().all(|mut context| {
                context.insert(name.clone(), value);
                probe.accepts(context)
            })
        });
        let Some((&min, &max)) = values.iter().min().zip(values.iter().max()) else { continue };
        lowest.insert(name.clone(), min);
        highest.insert(name.clone(), max);
        accepted.insert(name.clone(), if min == max { json!(min) } else { json!({ kind: values }) });
    }
    // A lease is only safe if the system is told how far this scenario's clocks drift.
    if options.get("lease_drift").is_some() && !accepted.contains_key("lease_drift") {
        accepted.remove("lease_reads");
    }
    accepted
}
