//! Writes a scenario file for one run, with every random value replaced by its sample.
//!
//! The output is derived from the original text, so everything else in the file is preserved.

use crate::file::TimelineEntrySpec;
use crate::file::capsule::RecordedFailure;
use crate::file::exemptions::write_exemptions;
use crate::model::capacity::CapacityPlan;
use crate::model::clients::ClientRetries;
use crate::model::disruption::{DISRUPTION_OPTION, value_to_state};
use crate::model::per_node::{join_bugs, split_node_prefix, with_node_prefix};
use crate::model::plan::{Plan, SystemConfig};
use crate::syntax::json::Json;
use crate::syntax::path::JsonPath;
use crate::syntax::spans::{JsonContents, JsonNode};
use std::collections::BTreeMap;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::types::NodeId;

/// Returns the text of a scenario file that describes exactly the run in `plan`: random values are
/// replaced by their samples, the seed is fixed, and the system under test is `system`. `text` is the
/// scenario file that the plan was built from.
pub(crate) fn text_with_sampled_values(
    text: &str,
    timeline: &[TimelineEntrySpec],
    plan: &Plan,
    system: &SystemConfig,
    failure: Option<&RecordedFailure>,
    exemptions: &Exemptions,
) -> String {
    let span_tree = JsonNode::parse(text).expect("what was read as a scenario is not nested too deep");
    let sampled_values = plan
        .drawn
        .iter()
        .flat_map(|(path, value)| {
            expanded_paths(path, timeline).into_iter().map(|path| (path, value.as_str()))
        })
        .collect();
    let mut json = SampleSubstituter { text, sampled_values }.to_json(&span_tree, &JsonPath::Root);
    write_disabled_faults(&mut json, plan);
    json.set_field("seed", Json::Scalar(plan.seed.to_string()), "run_for");
    json.set_field("seeds", Json::string("fixed"), "run_for");
    if *system != plan.system || value_to_state(system).is_some() {
        json.set_field("system", system_to_json(system), "run_for");
    }
    if let Some(retries) = retries_to_json(plan, true) {
        json.set_field("client_retries", retries, "clients");
    }
    if let Some(composes) = compose_faults_to_json(plan, failure.is_some()) {
        json.set_field("compose_faults", composes, "run_for");
    }
    if let Some(overtaking) =
        plan.capacity.as_ref().and_then(|capacity| overtaking_to_json(capacity, failure.is_some()))
        && let Some(capacity) = json.field_mut("capacity")
    {
        capacity.set_field("overtaking", overtaking, "disk_rate");
    }
    write_exemptions(&mut json, exemptions);
    json.remove_field("variants");
    // The text states all that the preset has set, so the run stays the same if a release changes the preset.
    json.remove_field("preset");
    json.remove_field("found");
    failure.iter().for_each(|failure| json.push_field("found", failure.to_json()));
    json.to_file_text()
}

/// Where the value at `path` is once each action of a list has an entry of its own.
fn expanded_paths(path: &str, timeline: &[TimelineEntrySpec]) -> Vec<String> {
    let Some(origin) =
        path.strip_prefix("timeline[").and_then(|rest| rest.split(']').next()?.parse::<usize>().ok())
    else {
        return vec![path.to_owned()];
    };
    let in_entry = |(index, entry): (usize, &TimelineEntrySpec)| {
        let (rest, position) =
            (path.strip_prefix(&format!("timeline[{}]", entry.origin.0))?, entry.origin.1.unwrap_or(0));
        // Only the first action has the entry's delay.
        (rest != ".after" || position == 0)
            .then(|| format!("timeline[{index}]{}", rest.replace(&format!(".do[{position}]"), ".do")))
    };
    let first = timeline.partition_point(|entry| entry.origin.0 < origin);
    (first..)
        .zip(&timeline[first..])
        .take_while(|(_, entry)| entry.origin.0 == origin)
        .filter_map(in_entry)
        .collect()
}

/// The `client_retries` to write for `plan`, if any. A file for one run always states it, because its default
/// depends on fields that are often edited.
pub(crate) fn retries_to_json(plan: &Plan, is_one_run: bool) -> Option<Json> {
    let retries = plan.client_retries;
    let is_needed = is_one_run || retries != ClientRetries::default();
    (is_needed && !plan.clients.is_empty()).then(|| Json::string(retries.name()))
}

/// The `compose_faults` to write for `plan`, if any. A capsule states it wherever it matters.
pub(crate) fn compose_faults_to_json(plan: &Plan, is_capsule: bool) -> Option<Json> {
    let composes = plan.compose_faults;
    (!composes || is_capsule && plan.has_node_faults()).then(|| Json::Scalar(composes.to_string()))
}

/// The `overtaking` to write, if any. A capsule always states it.
pub(crate) fn overtaking_to_json(capacity: &CapacityPlan, is_capsule: bool) -> Option<Json> {
    (is_capsule || !capacity.overtaking).then(|| Json::Scalar(capacity.overtaking.to_string()))
}

/// Parses `text` as JSON, keeping each scalar verbatim.
pub(crate) fn parse_verbatim(text: &str) -> Json {
    let span_tree = JsonNode::parse(text).expect("a value of a file is not nested too deep");
    SampleSubstituter { text, sampled_values: BTreeMap::new() }.to_json(&span_tree, &JsonPath::Root)
}

/// Serializes the system under test in scenario file syntax.
pub(crate) fn system_to_json(system: &SystemConfig) -> Json {
    let option_to_json = |(name, value): (&String, &u64)| (name.clone(), Json::Scalar(value.to_string()));
    let mut bugs: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for bug in system.bugs() {
        let (field_name, bug) = match split_node_prefix(bug) {
            None => ("bug".to_owned(), bug),
            Some((node, bug)) => (with_node_prefix(node, "bug"), bug),
        };
        bugs.entry(field_name).or_default().push(bug);
    }
    let bugs =
        bugs.into_iter().filter_map(|(field_name, bugs)| Some((field_name, Json::string(&join_bugs(bugs)?))));
    let mut options = system.options.clone();
    options.extend(value_to_state(system).map(|value| (DISRUPTION_OPTION.to_owned(), value)));
    let mut cluster_fields = Vec::new();
    let mut per_node_fields: BTreeMap<NodeId, Vec<(String, Json)>> = BTreeMap::new();
    for (name, value) in options.iter().map(option_to_json).chain(bugs) {
        match split_node_prefix(&name) {
            None => cluster_fields.push((name, value)),
            Some((node, name)) => per_node_fields.entry(node).or_default().push((name.to_owned(), value)),
        }
    }
    cluster_fields
        .extend(per_node_fields.into_iter().map(|(node, fields)| (node.to_string(), Json::Object(fields))));
    Json::Object(vec![(system.name.clone(), Json::Object(cluster_fields))])
}

/// Copies a scenario file's JSON, replacing each random value with the value sampled for one run.
struct SampleSubstituter<'a> {
    text: &'a str,
    /// The text of each sampled value, keyed by the value's JSON path in the scenario file.
    sampled_values: BTreeMap<String, &'a str>,
}

impl SampleSubstituter<'_> {
    fn to_json(&self, json_node: &JsonNode, path: &JsonPath<'_>) -> Json {
        // The choices of `swarm` are listed under the path of its flag, which the caller removes.
        if let Some(sampled_text) = self.sampled_values.get(path.to_string().as_str()) {
            return sampled_value_to_json(sampled_text);
        }
        match &json_node.contents {
            JsonContents::Scalar => Json::Scalar(self.text[json_node.range.clone()].to_owned()),
            JsonContents::List(elements) => Json::List(
                elements
                    .iter()
                    .enumerate()
                    .map(|(index, item)| self.to_json(item, &path.item(index)))
                    .collect(),
            ),
            JsonContents::Object(fields_in_file) => {
                let fields = fields_in_file
                    .iter()
                    .map(|field| (field.name.clone(), self.to_json(&field.value, &path.field(&field.name))));
                Json::Object(fields.collect())
            }
        }
    }
}

/// Serializes the text of a sampled value: verbatim if it is a number or a boolean, and otherwise (for a
/// duration) as a JSON string.
fn sampled_value_to_json(sampled_text: &str) -> Json {
    match serde_json::from_str::<serde_json::Value>(sampled_text) {
        Ok(_) => Json::Scalar(sampled_text.to_owned()),
        Err(_) => Json::string(sampled_text),
    }
}

/// Removes the `swarm` flag from each `"chaos"` entry, and instead sets weight 0 on the faults that
/// swarm testing disabled in this run.
fn write_disabled_faults(json: &mut Json, plan: &Plan) {
    for (chaos_json, chaos) in json.elements_mut("chaos").iter_mut().zip(&plan.chaos) {
        chaos_json.remove_field("swarm");
        for (choice_json, planned_choice) in chaos_json.elements_mut("pick").iter_mut().zip(&chaos.pick) {
            if planned_choice.weight == 0 {
                choice_json.set_field("weight", Json::Scalar("0".to_owned()), "do");
            }
        }
    }
}
