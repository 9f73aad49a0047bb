//! Expands the shorthands in a file's text: a preset, a single election timeout, and regions that stand for their nodes.
//!
//! Whatever is malformed is left as it is, for the deserializer to report.

use crate::duration::{self, DisplayDuration};
use crate::file::preset::Preset;
use crate::file::system::DEFAULT_SYSTEM;
use crate::file::target::{NODE_FIELDS, NodeSet, TARGET_ROLES, is_target};
use crate::scenario::overrides::{Overrider, SourcedProblem, child};
use crate::syntax::patch::PatchedText;
use crate::syntax::problem::Problem;
use crate::syntax::setting::Setting;
use crate::syntax::spans::{JsonContents, JsonNode};
use crate::syntax::suggest::closest_match;
use crate::text::nodes_in_mask;
use serde::de::DeserializeOwned;
use std::ops::Range;

/// The actions that spare the links within a region, unless they have a `peer`.
const BORDER_ACTIONS: [&str; 3] = ["isolate", "flap", "slow_link"];

pub(super) fn expand(text: &mut PatchedText) -> Vec<SourcedProblem> {
    // Excessive nesting is reported later, when the file is deserialized.
    let Ok(file) = JsonNode::parse(text.text()) else { return Vec::new() };
    let mut expander = Expander { text, regions: Vec::new(), edits: Vec::new(), problems: Vec::new() };
    expander.expand_election_timeout(&file);
    expander.expand_regions(&file);
    let Expander { mut edits, problems, .. } = expander;
    let preset =
        child(&file, "preset").and_then(|node| Some((read(text, node)?, text.source_range_of(&node.range))));
    edits.sort_by_key(|(range, _)| range.start);
    for (range, json) in edits.into_iter().rev() {
        text.substitute(range, json);
    }
    if let Some((preset, location)) = preset {
        apply_preset(text, preset, &location);
    }
    problems
}

fn read<T: DeserializeOwned>(text: &PatchedText, node: &JsonNode) -> Option<T> {
    serde_json::from_str(&text.text()[node.range.clone()]).ok()
}

/// Adds each of the preset's settings that the file lacks. Errors in them are reported at `location`.
fn apply_preset(text: &mut PatchedText, preset: Preset, (source_index, location): &(usize, Range<usize>)) {
    let mut arguments = preset.settings().map(str::to_owned).to_vec();
    if (Overrider { text, has_short_options: false })
        .make_room_for_options()
        .is_some_and(|name| name == DEFAULT_SYSTEM)
    {
        arguments
            .extend(preset.options().map(|(name, value)| format!("system.{DEFAULT_SYSTEM}.{name}={value}")));
        arguments.push("client_retries=next_node".to_owned());
    }
    for argument in arguments {
        let setting = Setting::parse(&argument).expect("a preset's settings are valid");
        let Ok(file) = JsonNode::parse(text.text()) else { return };
        let names = setting.field_names().expect("a preset sets no element of a list");
        if names.iter().try_fold(&file, |node, name| child(node, name)).is_none() {
            // This fails only inside a malformed value.
            _ = text.apply_override(*source_index, &setting, Some(location.clone()));
        }
    }
}

struct Expander<'a> {
    text: &'a PatchedText,
    /// The name of each region, and a bitmask of its nodes.
    regions: Vec<(String, u64)>,
    edits: Vec<(Range<usize>, String)>,
    problems: Vec<SourcedProblem>,
}

impl Expander<'_> {
    fn expand_election_timeout(&mut self, file: &JsonNode) {
        // Both products draw from one to two times their setting. Without a preset, the intent would be a guess.
        if let Some(node) = child(file, "preset").and(child(file, "election_timeout"))
            && let Some(min) = read::<String>(self.text, node).and_then(|min| duration::parse(&min).ok())
        {
            let bounds =
                format!(r#"["{}", "{}"]"#, DisplayDuration(min), DisplayDuration(min.saturating_mul(2)));
            self.edits.push((node.range.clone(), bounds));
        }
    }

    fn expand_regions(&mut self, file: &JsonNode) {
        for region in child(file, "regions").map_or(&[][..], JsonNode::object_fields) {
            let nodes =
                child(&region.value, "nodes").map_or(Some(NodeSet(0)), |nodes| read(self.text, nodes));
            // Validation reports malformed nodes, and a name that already means something.
            if !is_target(&region.name) {
                self.regions.push((region.name.clone(), nodes.map_or(1, |nodes| nodes.0)));
            }
        }
        let choices = elements(child(file, "chaos")).iter().flat_map(|rule| elements(child(rule, "pick")));
        for entry in elements(child(file, "timeline")).iter().chain(choices) {
            for action in child(entry, "do").map_or(&[][..], JsonNode::object_fields) {
                self.expand_fields(&action.value, BORDER_ACTIONS.contains(&action.name.as_str()));
            }
        }
        let links = elements(child(file, "network").and_then(|network| child(network, "links")));
        for object in links.iter().chain(elements(child(file, "start"))) {
            self.expand_fields(object, false);
        }
    }

    fn expand_fields(&mut self, object: &JsonNode, spares_inner_links: bool) {
        for field in object.object_fields().iter().filter(|field| NODE_FIELDS.contains(&field.name.as_str()))
        {
            let edit_count = self.edits.len();
            let nodes = match &field.value.contents {
                JsonContents::List(groups) if field.name == "groups" => {
                    groups.iter().fold(0, |nodes, group| nodes | self.expand_nodes(group))
                }
                JsonContents::List(_) | JsonContents::Object(_) | JsonContents::Scalar => {
                    self.expand_nodes(&field.value)
                }
            };
            let outside = self.regions.iter().fold(0, |all, (_, nodes)| all | nodes) & !nodes;
            let names_region = field.name == "node" && self.edits.len() > edit_count;
            if !spares_inner_links || !names_region || child(object, "peer").is_some() {
                continue;
            }
            if elements(Some(&field.value)).len() > 1 {
                self.report(
                    &field.value,
                    "without `peer`, this action takes one region; add an entry for each".to_owned(),
                );
            } else if outside != 0 {
                self.edits.push((
                    field.key_range.clone(),
                    format!(r#""peer": [{}], "node""#, quoted_names(outside)),
                ));
            }
        }
    }

    fn report(&mut self, node: &JsonNode, message: String) {
        let (source_index, range) = self.text.source_range_of(&node.range);
        self.problems.push((source_index, Problem::new(range, message)));
    }

    /// Expands a name or a list of names. Returns a bitmask of the nodes that they name.
    fn expand_nodes(&mut self, node: &JsonNode) -> u64 {
        match &node.contents {
            JsonContents::List(names) => {
                names.iter().fold(0, |nodes, name| nodes | self.expand_name(name, ("", "")))
            }
            JsonContents::Scalar => self.expand_name(node, ("[", "]")),
            JsonContents::Object(_) => 0,
        }
    }

    fn expand_name(&mut self, node: &JsonNode, (open, close): (&str, &str)) -> u64 {
        let Some(name) = read::<String>(self.text, node) else { return 0 };
        let problem = match self.regions.iter().find(|(region, _)| *region == name) {
            Some((_, 0)) => {
                format!("the region `{name}` has no nodes, and only nodes and their links can be named here")
            }
            Some(&(_, nodes)) => {
                self.edits.push((node.range.clone(), format!("{open}{}{close}", quoted_names(nodes))));
                return nodes;
            }
            None if self.regions.is_empty() || is_target(&name) => {
                return read(self.text, node).map_or(0, |nodes: NodeSet| nodes.0);
            }
            None => {
                let regions = Vec::from_iter(self.regions.iter().map(|(region, _)| region.as_str()));
                let known_names = regions.iter().copied().chain(TARGET_ROLES.map(|(role, _)| role));
                let remedy = closest_match(&name, known_names).map_or_else(
                    || format!("the regions are {}", regions.join(", ")),
                    |known| format!("did you mean `{known}`?"),
                );
                format!("unknown role or region `{name}`; {remedy}")
            }
        };
        self.report(node, problem);
        0
    }
}

fn elements(list: Option<&JsonNode>) -> &[JsonNode] {
    if let Some(JsonContents::List(elements)) = list.map(|list| &list.contents) { elements } else { &[] }
}

fn quoted_names(nodes: u64) -> String {
    Vec::from_iter(nodes_in_mask(nodes).map(|node| format!("\"{node}\""))).join(", ")
}
