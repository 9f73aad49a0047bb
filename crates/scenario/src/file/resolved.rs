//! Writes the file of a scenario for one run, with nothing left open.
//!
//! It is made from the text that was read, so everything that a file can contain is kept. Only the drawn values are put
//! in place of the open ones.

use crate::file::capsule::Found;
use crate::file::exemptions::write_exemptions;
use crate::model::per_node::{of_one_node, together, with_node_prefix};
use crate::model::plan::{Plan, SystemConfig};
use crate::syntax::json::Json;
use crate::syntax::path::Path;
use crate::syntax::spans::{Inner, Node};
use std::collections::BTreeMap;
use whitewater_check::exemptions::Exemptions;
use whitewater_check::types::NodeId;

/// The text of a file that has exactly this plan, with this system, and runs only with the plan's seed. `text` is the
/// file that the plan was made from.
pub(crate) fn resolved(
    text: &str,
    plan: &Plan,
    system: &SystemConfig,
    found: Option<&Found>,
    exemptions: &Exemptions,
) -> String {
    let tree = Node::read(text).expect("what was read as a scenario is not nested too deep");
    let values = plan.drawn.iter().map(|(path, value)| (path.as_str(), value.as_str())).collect();
    let mut json = Drawn { text, values }.value(&tree, &Path::Root);
    without_swarm(&mut json, plan);
    json.set("seed", Json::Leaf(plan.seed.to_string()), "run_for");
    json.set("seeds", Json::text("fixed"), "run_for");
    if *system != plan.system {
        json.set("system", put_on_the_water(system), "run_for");
    }
    write_exemptions(&mut json, exemptions);
    json.remove("found");
    found.iter().for_each(|found| json.push("found", found.json()));
    json.file()
}

/// The JSON value in a text, unchanged.
pub(crate) fn as_it_stands(text: &str) -> Json {
    let tree = Node::read(text).expect("a value of a file is not nested too deep");
    Drawn { text, values: BTreeMap::new() }.value(&tree, &Path::Root)
}

/// The system under test as JSON, for a file.
pub(crate) fn put_on_the_water(system: &SystemConfig) -> Json {
    let number = |(name, value): (&String, &u64)| (name.clone(), Json::Leaf(value.to_string()));
    let mut bugs: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for bug in system.bugs() {
        let (place, bug) = match of_one_node(bug) {
            None => ("bug".to_owned(), bug),
            Some((node, bug)) => (with_node_prefix(node, "bug"), bug),
        };
        bugs.entry(place).or_default().push(bug);
    }
    let bugs = bugs.into_iter().filter_map(|(place, bugs)| Some((place, Json::text(&together(bugs)?))));
    let mut cluster = Vec::new();
    let mut single: BTreeMap<NodeId, Vec<(String, Json)>> = BTreeMap::new();
    for (name, value) in system.options.iter().map(number).chain(bugs) {
        match of_one_node(&name) {
            None => cluster.push((name, value)),
            Some((node, name)) => single.entry(node).or_default().push((name.to_owned(), value)),
        }
    }
    cluster.extend(single.into_iter().map(|(node, fields)| (node.to_string(), Json::Object(fields))));
    Json::Object(vec![(system.name.clone(), Json::Object(cluster))])
}

/// The text of a file, and the values that were drawn for its open ones.
struct Drawn<'a> {
    text: &'a str,
    /// The drawn values by path.
    values: BTreeMap<&'a str, &'a str>,
}

impl Drawn<'_> {
    fn value(&self, node: &Node, path: &Path<'_>) -> Json {
        match &node.inner {
            Inner::Leaf => Json::Leaf(self.text[node.range.clone()].to_owned()),
            Inner::List(nodes) => {
                Json::List(nodes.iter().enumerate().map(|(n, one)| self.value(one, &path.item(n))).collect())
            }
            Inner::Object(members) => match self.values.get(path.to_string().as_str()) {
                Some(drawn) => plain(drawn),
                None => {
                    let fields = members.iter().map(|member| {
                        (member.name.clone(), self.value(&member.value, &path.field(&member.name)))
                    });
                    Json::Object(fields.collect())
                }
            },
        }
    }
}

/// A drawn value as JSON: a number, or a string for a time.
fn plain(drawn: &str) -> Json {
    match serde_json::from_str::<serde_json::Number>(drawn) {
        Ok(_) => Json::Leaf(drawn.to_owned()),
        Err(_) => Json::text(drawn),
    }
}

/// Replaces swarm mode by its result: what it switched off has weight 0.
fn without_swarm(json: &mut Json, plan: &Plan) {
    for (stream, chaos) in json.elements_mut("chaos").iter_mut().zip(&plan.chaos) {
        stream.remove("swarm");
        for (pick, planned) in stream.elements_mut("pick").iter_mut().zip(&chaos.pick) {
            if planned.weight == 0 {
                pick.set("weight", Json::Leaf("0".to_owned()), "do");
            }
        }
    }
}
