//! Writes a scenario file for one run, with every random value replaced by its sample.
//!
//! The output is derived from the original text, so everything else in the file is preserved.

use crate::file::capsule::RecordedFailure;
use crate::file::exemptions::write_exemptions;
use crate::model::per_node::{join_bugs, split_node_prefix, with_node_prefix};
use crate::model::plan::{Plan, SystemConfig};
use crate::syntax::json::Json;
use crate::syntax::path::Path;
use crate::syntax::spans::{Contents, JsonNode};
use std::collections::BTreeMap;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::types::NodeId;

/// Returns a scenario file that yields exactly `plan` on `system` and runs only with the plan's
/// seed. `text` is the file that the plan was built from.
pub(crate) fn resolved_text(
    text: &str,
    plan: &Plan,
    system: &SystemConfig,
    failure: Option<&RecordedFailure>,
    exemptions: &Exemptions,
) -> String {
    let tree = JsonNode::parse(text).expect("what was read as a scenario is not nested too deep");
    let values = plan.drawn.iter().map(|(path, value)| (path.as_str(), value.as_str())).collect();
    let mut json = Substitution { text, values }.to_json(&tree, &Path::Root);
    expand_swarm(&mut json, plan);
    json.set("seed", Json::Leaf(plan.seed.to_string()), "run_for");
    json.set("seeds", Json::string("fixed"), "run_for");
    if *system != plan.system {
        json.set("system", system_to_json(system), "run_for");
    }
    write_exemptions(&mut json, exemptions);
    json.remove("found");
    failure.iter().for_each(|failure| json.push("found", failure.to_json()));
    json.to_file_text()
}

/// Parses `text` as JSON, keeping each scalar verbatim.
pub(crate) fn parse_verbatim(text: &str) -> Json {
    let tree = JsonNode::parse(text).expect("a value of a file is not nested too deep");
    Substitution { text, values: BTreeMap::new() }.to_json(&tree, &Path::Root)
}

/// Serializes the system under test in scenario file syntax.
pub(crate) fn system_to_json(system: &SystemConfig) -> Json {
    let option_json = |(name, value): (&String, &u64)| (name.clone(), Json::Leaf(value.to_string()));
    let mut bugs: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for bug in system.bugs() {
        let (key, bug) = match split_node_prefix(bug) {
            None => ("bug".to_owned(), bug),
            Some((node, bug)) => (with_node_prefix(node, "bug"), bug),
        };
        bugs.entry(key).or_default().push(bug);
    }
    let bugs = bugs.into_iter().filter_map(|(key, bugs)| Some((key, Json::string(&join_bugs(bugs)?))));
    let mut cluster = Vec::new();
    let mut per_node: BTreeMap<NodeId, Vec<(String, Json)>> = BTreeMap::new();
    for (name, value) in system.options.iter().map(option_json).chain(bugs) {
        match split_node_prefix(&name) {
            None => cluster.push((name, value)),
            Some((node, name)) => per_node.entry(node).or_default().push((name.to_owned(), value)),
        }
    }
    cluster.extend(per_node.into_iter().map(|(node, fields)| (node.to_string(), Json::Object(fields))));
    Json::Object(vec![(system.name.clone(), Json::Object(cluster))])
}

/// A file's text and the samples that replace its random values.
struct Substitution<'a> {
    text: &'a str,
    /// The sampled values by path.
    values: BTreeMap<&'a str, &'a str>,
}

impl Substitution<'_> {
    fn to_json(&self, node: &JsonNode, path: &Path<'_>) -> Json {
        match &node.contents {
            Contents::Leaf => Json::Leaf(self.text[node.range.clone()].to_owned()),
            Contents::List(nodes) => Json::List(
                nodes.iter().enumerate().map(|(index, item)| self.to_json(item, &path.item(index))).collect(),
            ),
            Contents::Object(members) => match self.values.get(path.to_string().as_str()) {
                Some(sampled) => sampled_to_json(sampled),
                None => {
                    let fields = members.iter().map(|member| {
                        (member.name.clone(), self.to_json(&member.value, &path.field(&member.name)))
                    });
                    Json::Object(fields.collect())
                }
            },
        }
    }
}

/// Serializes a sampled value: a number, or a string for a duration.
fn sampled_to_json(sampled: &str) -> Json {
    match serde_json::from_str::<serde_json::Number>(sampled) {
        Ok(_) => Json::Leaf(sampled.to_owned()),
        Err(_) => Json::string(sampled),
    }
}

/// Replaces `swarm` with its outcome in this run: disabled faults get weight 0.
fn expand_swarm(json: &mut Json, plan: &Plan) {
    for (stream, chaos) in json.elements_mut("chaos").iter_mut().zip(&plan.chaos) {
        stream.remove("swarm");
        for (choice, planned) in stream.elements_mut("pick").iter_mut().zip(&chaos.pick) {
            if planned.weight == 0 {
                choice.set("weight", Json::Leaf("0".to_owned()), "do");
            }
        }
    }
}
