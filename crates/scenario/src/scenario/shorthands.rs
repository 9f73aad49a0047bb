//! Expands the shorthands in a file's text: a preset, an election timeout as text, and regions that stand for their nodes.
//!
//! Whatever is malformed is left as it is, for the deserializer to report.

use crate::duration::{self, DisplayDuration};
use crate::file::preset::Preset;
use crate::file::references::end_named;
use crate::file::system::DEFAULT_SYSTEM;
use crate::file::target::{LEADER_REGION, NODE_FIELDS, NodeSet, TARGET_ROLES};
use crate::scenario::overrides::{Overrider, SourcedProblem, problem_at};
use crate::syntax::lexer::is_target;
use crate::syntax::patch::PatchedText;
use crate::syntax::setting::Setting;
use crate::syntax::spans::{JsonContents, JsonNode};
use crate::syntax::suggest::closest_match;
use crate::text::nodes_in_mask;
use std::collections::BTreeMap;
use std::ops::Range;

/// The actions that spare the links within a region, unless they have a `peer`.
const BORDER_ACTIONS: [&str; 3] = ["isolate", "flap", "slow_link"];

pub(super) fn expand(text: &mut PatchedText) -> Vec<SourcedProblem> {
    // Excessive nesting is reported later, when the file is deserialized.
    let Ok(file) = JsonNode::parse(text.text()) else { return Vec::new() };
    let mut expander = Expander {
        text,
        regions: Vec::new(),
        names: BTreeMap::new(),
        edits: Vec::new(),
        problems: Vec::new(),
    };
    expander.expand_election_timeout(&file);
    expander.expand_regions(&file);
    let Expander { mut edits, problems, .. } = expander;
    let preset = file.field("preset").and_then(|node| {
        // Product names have capitals.
        let json = text.text()[node.range.clone()].to_lowercase();
        let preset = serde_json::from_str(&json).ok()?;
        edits.push((node.range.clone(), json));
        Some((preset, text.source_range_of(&node.range)))
    });
    edits.sort_by_key(|(range, _)| range.start);
    text.substitute(edits);
    if let Some((preset, location)) = preset {
        apply_preset(text, preset, &location);
    }
    problems
}

/// Adds each of the preset's settings that the file lacks. Errors in them are reported at `location`.
fn apply_preset(text: &mut PatchedText, preset: Preset, (source_index, location): &(usize, Range<usize>)) {
    let mut arguments = preset.settings().map(str::to_owned).to_vec();
    if Overrider::new(text).make_room_for_options().is_some_and(|name| name == DEFAULT_SYSTEM) {
        arguments
            .extend(preset.options().map(|(name, value)| format!("system.{DEFAULT_SYSTEM}.{name}={value}")));
        arguments.push(format!("client_retries={}", preset.client_retries().name()));
    }
    for argument in arguments {
        let setting = Setting::parse(&argument).expect("a preset's settings are valid");
        let Ok(file) = JsonNode::parse(text.text()) else { return };
        let names = setting.field_names().expect("a preset sets no element of a list");
        if names.iter().try_fold(&file, |node, name| node.field(name)).is_none() {
            // This fails only inside a malformed value.
            _ = text.apply_override(*source_index, &setting, Some(location.clone()));
        }
    }
}

struct Expander<'a> {
    text: &'a PatchedText,
    /// The name of each region, and a bitmask of its nodes.
    regions: Vec<(String, u64)>,
    /// The names that `as` gives, each with whether it stands for a region.
    names: BTreeMap<String, bool>,
    edits: Vec<(Range<usize>, String)>,
    problems: Vec<SourcedProblem>,
}

impl Expander<'_> {
    fn expand_election_timeout(&mut self, file: &JsonNode) {
        let Some(node) = file.field("election_timeout") else { return };
        let Some(text) = node.read::<String>(self.text.text()) else { return };
        let bounds = match (duration::split_range(&text), duration::parse(&text)) {
            (Some((min, max)), _) => [min, max.to_owned()],
            // Both products draw from one to two times their setting. Without a preset, the intent would be a guess.
            (None, Ok(min)) if file.field("preset").is_some() => {
                [min, min.saturating_mul(2)].map(|bound| DisplayDuration(bound).to_string())
            }
            (None, _) => return,
        };
        self.edits.push((node.range.clone(), serde_json::Value::from_iter(bounds).to_string()));
    }

    fn expand_regions(&mut self, file: &JsonNode) {
        for region in file.fields_of("regions") {
            let nodes =
                region.value.field("nodes").map_or(Some(NodeSet(0)), |nodes| nodes.read(self.text.text()));
            // Validation reports malformed nodes, and a name that already means something.
            if !is_target(&region.name) {
                self.regions.push((region.name.clone(), nodes.map_or(1, |nodes| nodes.0)));
            }
        }
        let definitions = || file.elements_of("timeline").iter().flat_map(|entry| entry.fields_of("as"));
        for definition in definitions() {
            let is_region = |word: &String| {
                self.is_late_region(word) || self.regions.iter().any(|(name, _)| name == word)
            };
            let is_region = definition.value.strings(self.text.text()).iter().any(is_region);
            self.names.insert(definition.name.clone(), is_region);
        }
        for definition in definitions() {
            self.expand_nodes(&definition.value);
        }
        let choices = file.elements_of("chaos").iter().flat_map(|rule| rule.elements_of("pick"));
        for entry in file.elements_of("timeline").iter().chain(choices) {
            for action in entry.fields_of("do").iter().chain(entry.fields_of("when")) {
                self.expand_fields(&action.value, BORDER_ACTIONS.contains(&action.name.as_str()));
            }
        }
        let links = file.field("network").map_or(&[][..], |network| network.elements_of("links"));
        for object in links.iter().chain(file.elements_of("start")) {
            self.expand_fields(object, false);
        }
    }

    /// Returns true if `word` stands for a region whose nodes are filled in during the run.
    fn is_late_region(&self, word: &str) -> bool {
        word == LEADER_REGION || self.names.get(word) == Some(&true)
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
            let is_late = field.value.strings(self.text.text()).iter().any(|word| self.is_late_region(word));
            let names_region = field.name == "node" && (is_late || self.edits.len() > edit_count);
            if !spares_inner_links || !names_region || object.field("peer").is_some() {
                continue;
            }
            if field.value.elements().len() > 1 {
                self.report(
                    &field.value,
                    "without `peer`, this action takes one region; add an entry for each".to_owned(),
                );
            } else if is_late {
                self.edits.push((field.key_range.clone(), r#""peer": "rest", "node""#.to_owned()));
            } else if outside != 0 {
                self.edits.push((
                    field.key_range.clone(),
                    format!(r#""peer": [{}], "node""#, quoted_names(outside)),
                ));
            }
        }
    }

    fn report(&mut self, node: &JsonNode, message: String) {
        self.problems.push(problem_at(self.text, &node.range, message));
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
        let Some(name) = node.read::<String>(self.text.text()) else { return 0 };
        let problem = match self.regions.iter().find(|(region, _)| *region == name) {
            Some((_, 0)) => {
                format!("the region `{name}` has no nodes, and only nodes and their links can be named here")
            }
            Some(&(_, nodes)) => {
                self.edits.push((node.range.clone(), format!("{open}{}{close}", quoted_names(nodes))));
                return nodes;
            }
            None if self.regions.is_empty()
                || is_target(&name)
                || end_named(&name).is_some()
                || self.names.contains_key(&name) =>
            {
                return node.read(self.text.text()).map_or(0, |nodes: NodeSet| nodes.0);
            }
            None => {
                let regions = Vec::from_iter(self.regions.iter().map(|(region, _)| region.as_str()));
                let known_names = regions
                    .iter()
                    .copied()
                    .chain(TARGET_ROLES.map(|(role, _)| role))
                    .chain([LEADER_REGION])
                    .chain(self.names.keys().map(String::as_str));
                let remedy = closest_match(&name, known_names).map_or_else(
                    || format!("the regions are {} and {LEADER_REGION}", regions.join(", ")),
                    |known| format!("did you mean `{known}`?"),
                );
                format!("unknown role or region `{name}`; {remedy}")
            }
        };
        self.report(node, problem);
        0
    }
}

fn quoted_names(nodes: u64) -> String {
    Vec::from_iter(nodes_in_mask(nodes).map(|node| format!("\"{node}\""))).join(", ")
}
