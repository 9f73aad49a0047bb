//! Reads and writes the targets that refer to names or to the leader's region.
//!
//! The arguments of an action get only a stand-in for such a target. The references are read from the same text here, which
//! needs no code for each action.

use crate::file::ScenarioFile;
use crate::file::target::{LEADER_REGION, REST_KEYWORDS, ordinary_target};
use crate::file::to_json::{json_list, target_to_json};
use crate::file::trigger::WhenSpec;
use crate::model::action::node_names::{NodeNames, NodeReference, TargetField};
use crate::model::plan::Endpoint;
use crate::syntax::json::Json;
use crate::syntax::lexer::looks_like_node_name;
use crate::syntax::spans::JsonNode;

/// Fills in the `names` of the entries and choices of `file`, which was deserialized from `text`.
pub(crate) fn read_references(file: &mut ScenarioFile, text: &str, root: &JsonNode) {
    // In any other file, `sender` and `receiver` are free for `as`.
    let has_ends = file.timeline.iter().any(|entry| entry.awaited_message().is_some());
    for (entry, json) in file.timeline.iter_mut().zip(root.elements_of("timeline")) {
        entry.names = read_names(text, json, "do");
        for reference in entry.names.references_mut().filter(|_| has_ends) {
            if let NodeReference::Name(name) = reference
                && let Some(end) = end_named(name)
            {
                *reference = NodeReference::End(end);
            }
        }
        if let Some(WhenSpec::Message(message)) = &mut entry.when {
            message.names.uses = read_names(text, json, "when").uses;
        }
    }
    for (rule, json) in file.chaos.iter_mut().zip(root.elements_of("chaos")) {
        for (choice, json) in rule.pick.iter_mut().zip(json.elements_of("pick")) {
            choice.names = read_names(text, json, "do");
        }
    }
}

pub(crate) fn end_named(word: &str) -> Option<Endpoint> {
    [Endpoint::Sender, Endpoint::Receiver].into_iter().find(|end| end.name() == word)
}

/// `part` is the field of the entry that has the action or the trigger.
fn read_names(text: &str, entry: &JsonNode, part: &str) -> NodeNames {
    use TargetField::{Ask, From, Group, Node, Peer, To, With};
    let references = |value: &JsonNode| Vec::from_iter(value.strings(text).into_iter().map(to_reference));
    let definitions =
        entry.fields_of("as").iter().map(|field| (field.name.clone(), references(&field.value))).collect();
    let mut uses = Vec::new();
    for action in entry.fields_of(part) {
        for field in [Node, Peer, From, To, With, Ask] {
            uses.extend(action.value.field(field.name()).map(|value| (field, references(value))));
        }
        for (index, group) in action.value.elements_of("groups").iter().enumerate() {
            let roles =
                group.strings(text).into_iter().filter(|word| !looks_like_node_name(word)).enumerate();
            let roles = roles.filter(|(_, word)| !REST_KEYWORDS.contains(&word.as_str()));
            uses.extend(roles.map(|(position, word)| (Group(index, position), vec![to_reference(word)])));
        }
    }
    uses.retain(|(_, references)| {
        references.iter().any(|reference| !matches!(reference, NodeReference::Target(_)))
    });
    NodeNames { definitions, uses }
}

fn to_reference(word: String) -> NodeReference {
    match (ordinary_target(&word), word.as_str()) {
        (Some(target), _) => NodeReference::Target(target),
        (None, LEADER_REGION) => NodeReference::LeaderRegion,
        (None, "rest" | "others") => NodeReference::Rest,
        (None, _) => NodeReference::Name(word),
    }
}

pub(crate) fn references_to_json(references: &[NodeReference]) -> Json {
    let to_json = |reference: &NodeReference| match reference {
        NodeReference::Target(target) => target_to_json(*target),
        NodeReference::Name(name) => Json::string(name),
        NodeReference::LeaderRegion => Json::string(LEADER_REGION),
        NodeReference::Rest => Json::string("rest"),
        NodeReference::End(end) => Json::string(end.name()),
    };
    if let [reference] = references { to_json(reference) } else { json_list(references.iter().map(to_json)) }
}

/// Puts the references in place of the stand-ins in a serialized action.
pub(crate) fn with_references(mut action: Json, names: &NodeNames) -> Json {
    if let Json::Object(fields) = &mut action {
        let arguments = &mut fields[0].1;
        for (field, references) in &names.uses {
            if let TargetField::Group(group, position) = *field
                && let Json::List(roles) = &mut arguments.elements_mut(field.name())[group]
            {
                roles[position] = references_to_json(references);
            } else {
                arguments.set_field(field.name(), references_to_json(references), "");
            }
        }
    }
    action
}
