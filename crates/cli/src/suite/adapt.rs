//! Rewrites a built-in scenario so that it applies to any correct Raft with a given set of features.

use crate::suite::catalog::SuiteScenario;
use crate::suite::probe::{FeatureProbe, OptionValues};
use serde_json::{Map, Value, json};
use whitewater_scenario::plan::MEMBERS_OPTION;
use whitewater_sim::replica::Limitation;
use whitewater_systems::SystemEntry;
use whitewater_systems::bugs::SYSTEM;

/// The max length of a node's initial log when testing a system other than the built-in Raft. A
/// leader may correctly decrement nextIndex by one per round trip (§5.3), which takes too long for
/// a longer log.
const MAX_INITIAL_ENTRIES: u64 = 1_000;

/// The longest timeout that the faults of `campaign/outages` are written to outlast, in nanoseconds.
const OUTLASTED_TIMEOUT: u64 = 1_000_000_000;

/// Longer runs would cost too much, and a longer timer is more likely for housekeeping than for Raft.
const MAX_STRETCH_FACTOR: u64 = 10;

/// Returns the scenario's text, adapted to the system under test, or the reason why that system
/// cannot run the scenario.
pub(super) fn adapt_scenario(
    suite_entry: &SuiteScenario,
    probe: &mut FeatureProbe,
    uses_default_config: bool,
) -> Result<String, String> {
    if suite_entry.has_two_releases() && !probe.accepts_options(OptionValues::new()) {
        return Err("it tests an upgrade; set `old_program`, or pass --old-program".to_owned());
    }
    if let Some(missing_feature) = suite_entry.missing_feature(probe) {
        return Err(format!("this scenario needs {missing_feature}, which the system does not declare"));
    }
    let mut text = suite_entry.text().to_owned();
    json_strip_comments::strip(&mut text).expect("built-in scenarios are valid");
    let mut fields: Map<String, Value> = serde_json::from_str(&text).expect("built-in scenarios are valid");
    fields.remove("$schema");
    fields.remove("seeds");
    // Most `expect` conditions are tuned to the built-in Raft, so remove them. The safety
    // properties and the liveness check apply to every Raft.
    let keeps_bounds = suite_entry.has_performance_bounds(probe.system_name) && uses_default_config;
    if !keeps_bounds && !suite_entry.has_general_expectations {
        fields.remove("expect");
    }
    let mut scenario_json = Value::Object(fields);
    // Saved failures are named after their scenario, so add a prefix to avoid clashes with the
    // project's own scenario names.
    scenario_json["name"] = format!("suite-{}", suite_entry.name()).into();
    if probe.system_name != SYSTEM {
        let mut options = supported_options(&scenario_json["system"][SYSTEM], probe);
        // Capacity is judged for an application that is configured for it.
        if suite_entry.draws_options() && scenario_json.get("capacity").is_none() {
            for option in probe.drawn_options() {
                options.entry(option.name).or_insert_with(|| json!({ "one_of": option.values }));
            }
        }
        if let Some(name) = suite_entry.preferred_option.filter(|name| probe.supports_option(name)) {
            options.insert(name.to_owned(), 1.into());
        }
        let mut unsupported_actions = vec!["transfer", "snapshot"];
        unsupported_actions.retain(|action| !probe.supports_action(action));
        if !options.contains_key(MEMBERS_OPTION) {
            unsupported_actions.extend(["add", "remove", "replace", "members", "replace_disk"]);
            // Some nodes start outside the cluster and join later. A system without membership changes would
            // make them all voters, leaving small clusters untested, so keep only the initial members.
            if let Some(initial_members) = scenario_json["system"][SYSTEM].get(MEMBERS_OPTION).cloned() {
                scenario_json["nodes"] = initial_members;
            }
        }
        scenario_json["system"] = json!({ probe.system_name: options });
        remove_actions(&mut scenario_json, &unsupported_actions);
        adapt_operator_actions(&mut scenario_json, probe);
        raise_to(&mut scenario_json["nodes"], probe.min_nodes());
        if probe.limitations().contains(&Limitation::NoPersistence) {
            isolate_instead_of_crashing(&mut scenario_json);
        }
        if suite_entry.outlasts_timeouts() {
            let longest_timeout = probe.longest_timeout(MAX_STRETCH_FACTOR * OUTLASTED_TIMEOUT);
            stretch_durations(&mut scenario_json, longest_timeout.div_ceil(OUTLASTED_TIMEOUT).max(1));
        }
        wait_for_one_leader(&mut scenario_json);
        filter_nested_lists(&mut scenario_json, "start", "/entries/one_of", |entry_count| {
            entry_count.as_u64() <= Some(MAX_INITIAL_ENTRIES)
        });
    }
    Ok(format!("{scenario_json:#}\n"))
}

/// Prepares the text of an adapted scenario for `--set preset=...`. Its faults are written for a min election timeout
/// of 150 ms, and neither product lets an operator choose the max: it is always twice the min.
pub(crate) fn adapt_to_preset(text: &str) -> String {
    let mut fields: Map<String, Value> =
        serde_json::from_str(text).expect("an adapted scenario is plain JSON");
    fields.insert("election_timeout".to_owned(), json!(["150ms", "300ms"]));
    fields.entry("heartbeat").or_insert(json!("50ms"));
    let mut scenario_json = Value::Object(fields);
    wait_for_one_leader(&mut scenario_json);
    format!("{scenario_json:#}\n")
}

/// Replaces the trigger "two leaders exist", which may never fire: with CheckQuorum, a leader may step down before its
/// successor is elected.
fn wait_for_one_leader(scenario_json: &mut Value) {
    for action in scenario_json.get_mut("timeline").and_then(Value::as_array_mut).into_iter().flatten() {
        if action["when"] == "count(leaders) > 1" {
            action["when"] = "leader elected".into();
        }
    }
}

/// Raises a number, or each choice of a random one, to at least `min`.
fn raise_to(json: &mut Value, min: u8) {
    match json {
        Value::Number(number) if number.as_u64() < Some(min.into()) => *number = min.into(),
        Value::Array(items) => items.iter_mut().for_each(|item| raise_to(item, min)),
        Value::Object(fields) => fields.values_mut().for_each(|field| raise_to(field, min)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// The simulator leaves out the random crashes of a system without persistence, and most elections would go with them.
fn isolate_instead_of_crashing(scenario_json: &mut Value) {
    let fault_streams = scenario_json.get_mut("chaos").and_then(Value::as_array_mut).into_iter().flatten();
    for choice in fault_streams.filter_map(|stream| stream.get_mut("pick")?.as_array_mut()).flatten() {
        let target =
            choice.pointer("/do/crash/node").filter(|node| *node != "all" && choice.get("for").is_some());
        if let Some(node) = target.cloned() {
            choice["do"] = json!({ "isolate": { "node": node } });
        }
    }
}

/// Multiplies every duration and range that is written in milliseconds.
pub(super) fn stretch_durations(json: &mut Value, factor: u64) {
    match json {
        Value::String(text) => {
            let stretch =
                |time: &str| Some(format!("{}ms", time.strip_suffix("ms")?.parse::<u64>().ok()? * factor));
            if let Some(times) = text.split('-').map(stretch).collect::<Option<Vec<_>>>() {
                *text = times.join("-");
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| stretch_durations(item, factor)),
        Value::Object(fields) => fields.values_mut().for_each(|field| stretch_durations(field, factor)),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Returns the system options in a scenario's text that `system` accepts. The text must have no
/// comments.
pub(crate) fn adapted_options(text: &str, system: &SystemEntry) -> Value {
    let scenario_json: Value = serde_json::from_str(text).unwrap_or_default();
    let options = scenario_json["system"].as_object().and_then(|systems| systems.values().next());
    options
        .map(|options| supported_options(options, &mut FeatureProbe::new(system)))
        .unwrap_or_default()
        .into()
}

/// Limits the options of each random `restart` to those that the system accepts, and removes the losses
/// of state that the system does not detect.
fn adapt_operator_actions(scenario_json: &mut Value, probe: &mut FeatureProbe) {
    let fault_streams = scenario_json.get_mut("chaos").and_then(Value::as_array_mut).into_iter().flatten();
    let choices = fault_streams.filter_map(|stream| stream.get_mut("pick")?.as_array_mut()).flatten();
    let mut loses_state = false;
    for choice in choices {
        loses_state |= choice["do"].get("restore").is_some();
        if let Some(options) = choice.pointer_mut("/do/restart/options") {
            *options = supported_options(options, probe).into();
        }
    }
    filter_nested_lists(scenario_json, "chaos", "/pick", |choice| {
        choice.pointer("/do/restart/options") != Some(&json!({}))
    });
    let mut undetected_actions = Vec::new();
    if loses_state && !probe.detects_loss("wipe") {
        undetected_actions.push("wipe");
    }
    if loses_state && !probe.detects_loss("restore") {
        undetected_actions.extend(["backup", "restore"]);
    }
    remove_actions(scenario_json, &undetected_actions);
}

/// Removes `actions` from the scenario's random fault streams (`chaos`), and drops any stream left
/// empty.
fn remove_actions(scenario_json: &mut Value, actions: &[&str]) {
    filter_nested_lists(scenario_json, "chaos", "/pick", |choice| {
        actions.iter().all(|action| choice["do"].get(action).is_none())
    });
    if let Some(fault_streams) = scenario_json.get_mut("chaos").and_then(Value::as_array_mut) {
        fault_streams.retain(|fault_stream| fault_stream["pick"] != json!([]));
    }
}

/// For each element of the scenario's array `field`, finds the array at `json_pointer` and removes
/// the items for which `should_keep` returns false.
fn filter_nested_lists(
    scenario_json: &mut Value,
    field: &str,
    json_pointer: &str,
    should_keep: impl Fn(&Value) -> bool,
) {
    let items = scenario_json.get_mut(field).and_then(Value::as_array_mut).into_iter().flatten();
    items
        .filter_map(|item| item.pointer_mut(json_pointer)?.as_array_mut())
        .for_each(|list| list.retain(&should_keep));
}

/// Returns the options and values that the system accepts. Options may depend on each other, so
/// each value must be accepted with both the lowest and the highest values of the options already
/// kept.
fn supported_options(options: &Value, probe: &mut FeatureProbe) -> Map<String, Value> {
    let mut requested_options: Vec<(&String, &Value)> = options.as_object().into_iter().flatten().collect();
    requested_options.sort_by_key(|(name, _)| (*name != MEMBERS_OPTION, *name));
    let (mut accepted_options, mut lowest_values, mut highest_values) =
        (Map::new(), OptionValues::new(), OptionValues::new());
    for (name, option_choices) in requested_options {
        let to_number = |value: &Value| value.as_u64().or(value.as_bool().map(u64::from));
        let choice_kind = if option_choices["between"].is_array() { "between" } else { "one_of" };
        let mut values: Vec<u64> = match (to_number(option_choices), option_choices[choice_kind].as_array()) {
            (Some(value), _) => vec![value],
            (None, Some(values)) => values.iter().filter_map(to_number).collect(),
            (None, None) => {
                let node_options = supported_options(option_choices, probe);
                accepted_options
                    .extend((!node_options.is_empty()).then(|| (name.clone(), node_options.into())));
                continue;
            }
        };
        values.retain(|&value| {
            [lowest_values.clone(), highest_values.clone()].into_iter().all(|mut trial_options| {
                trial_options.insert(name.clone(), value);
                probe.accepts_options(trial_options)
            })
        });
        let Some((&min, &max)) = values.iter().min().zip(values.iter().max()) else { continue };
        lowest_values.insert(name.clone(), min);
        highest_values.insert(name.clone(), max);
        accepted_options
            .insert(name.clone(), if min == max { json!(min) } else { json!({ choice_kind: values }) });
    }
    // Disable lease reads if the system rejects `lease_drift`. A lease is safe only if the system is
    // told how far this scenario's clocks drift.
    if options.get("lease_drift").is_some() && !accepted_options.contains_key("lease_drift") {
        accepted_options.remove("lease_reads");
    }
    accepted_options
}
