//! Validates the names that `as` gives to nodes, and their uses in actions and predicates.

use crate::advice;
use crate::file::action::Action;
use crate::file::groups::PartitionGroups;
use crate::file::references::end_named;
use crate::file::target::{LEADER_REGION, TARGET_ROLES};
use crate::model::action::node_names::{NodeNames, NodeReference, TargetField};
use crate::model::plan::Endpoint;
use crate::model::plan::Target;
use crate::syntax::lexer::is_target;
use crate::syntax::path::JsonPath;
use crate::validate::Validator;
use crate::validate::conditions::identifier_problem;
use std::collections::BTreeSet;

impl Validator<'_> {
    pub(super) fn check_definitions(&mut self, timeline_path: &JsonPath<'_>) {
        let mut earlier_names = BTreeSet::new();
        let has_ends = self.scenario.timeline.iter().any(|entry| entry.awaited_message().is_some());
        for (index, entry) in self.scenario.timeline.iter().enumerate() {
            let entry_path = timeline_path.item(index);
            let path = entry_path.field("as");
            let trigger = entry.condition().and_then(|condition| condition.0.as_ref().ok());
            for (name, references) in &entry.names.definitions {
                let problem = if is_target(name)
                    || self.scenario.regions.contains_key(name)
                    || name == "not"
                    || has_ends && end_named(name).is_some()
                {
                    Some(format!("`{name}` has a meaning already; choose another name"))
                } else if entry
                    .awaited_message()
                    .iter()
                    .flat_map(|trigger| &trigger.names.uses)
                    .flat_map(|(_, used)| used)
                    .chain(references)
                    .any(|reference| matches!(reference, NodeReference::Name(used) if used == name))
                    || trigger.is_some_and(|trigger| trigger.node_names().contains(&name.as_str()))
                {
                    Some(format!(
                        "this entry would wait for its own name `{name}`; give the name in an earlier entry"
                    ))
                } else if earlier_names.contains(&name) {
                    Some(format!("an earlier entry gives the name `{name}`; choose another"))
                } else {
                    identifier_problem("a name", name)
                };
                if let Some(message) = problem {
                    self.report_problem(&path, message);
                }
                earlier_names.insert(name);
                self.check_references(references, None, &path.field(name));
            }
        }
    }

    pub(super) fn check_uses(&mut self, names: &NodeNames, action: &Action, path: &JsonPath<'_>) {
        for (field, references) in &names.uses {
            if let (TargetField::Group(own, _), [NodeReference::LeaderRegion], Action::Partition(partition)) =
                (field, &references[..], action)
                && let PartitionGroups::Explicit(groups) = &partition.groups
                && groups
                    .iter()
                    .enumerate()
                    .any(|(index, group)| index != *own && group.roles.contains(&Target::Leader))
            {
                self.report_problem(
                    path,
                    format!("the groups overlap: `{LEADER_REGION}` includes the leader"),
                );
            }
            self.check_references(references, Some(*field), &path.field(action.name()).field(field.name()));
        }
    }

    pub(super) fn check_references(
        &mut self,
        references: &[NodeReference],
        field: Option<TargetField>,
        path: &JsonPath<'_>,
    ) {
        for reference in references {
            match reference {
                NodeReference::Target(Target::Nodes(nodes)) => self.check_nodes_exist(path, *nodes),
                NodeReference::Name(name) => {
                    self.check_name_exists(name, &TARGET_ROLES.map(|(role, _)| role), path)
                }
                NodeReference::LeaderRegion
                    if self.scenario.regions.is_empty()
                        && self.field_parsed_cleanly(&JsonPath::Root, "regions") =>
                {
                    self.report_with_help(
                        path,
                        format!("`{LEADER_REGION}` needs `regions`"),
                        advice::REGIONS.to_owned(),
                    );
                }
                NodeReference::Rest if field != Some(TargetField::Peer) => {
                    self.report_problem(
                        path,
                        "only `peer` and the groups of a partition take the rest of the nodes".to_owned(),
                    );
                }
                NodeReference::Target(_)
                | NodeReference::LeaderRegion
                | NodeReference::Rest
                | NodeReference::End(_) => {}
            }
        }
    }

    fn check_name_exists(&mut self, name: &str, roles: &[&str], path: &JsonPath<'_>) {
        // What gives the name may have been malformed.
        let was_removed = |field: &&str| self.repairs.has_removed_text(field, &format!("\"{name}\""));
        if self.definitions.contains_key(name)
            || self.has_enough_errors()
            || ["as", "timeline", "regions", name].iter().any(was_removed)
        {
            return;
        }
        let has_ends = self.scenario.timeline.iter().any(|entry| entry.awaited_message().is_some());
        let ends =
            [Endpoint::Sender, Endpoint::Receiver].map(Endpoint::name).into_iter().filter(|_| has_ends);
        let known_names =
            self.definitions.keys().copied().chain(roles.iter().copied()).chain([LEADER_REGION]).chain(ends);
        let help = advice::for_target(name, &Vec::from_iter(known_names));
        let mut range = self.byte_range_of(path);
        if let Some(offset) = self.text[range.clone()].find(&format!("\"{name}\"")) {
            range = range.start + offset..range.start + offset + name.len() + 2;
        }
        self.report_at(range, format!("unknown name `{name}`"), Some(help));
    }

    fn may_be_several_nodes(&self, name: &str) -> bool {
        use Target::{All, Crashed, Majority, Minority};
        let mut name = name;
        // A name may stand for another. Those in a circle are never given.
        for _ in 0..self.definitions.len() {
            match self.definitions.get(name).copied() {
                Some([NodeReference::Name(other)]) => name = other,
                Some([NodeReference::Target(target)]) => {
                    return matches!(target, All | Majority | Minority | Crashed);
                }
                Some([NodeReference::End(_)]) => return false,
                references => return references.is_some(),
            }
        }
        false
    }

    pub(super) fn check_name_in_predicate(&mut self, name: &str, path: &JsonPath<'_>) {
        self.check_name_exists(name, &["leader"], path);
        if self.may_be_several_nodes(name) {
            let message = format!("`{name}` can stand for several nodes, but a predicate needs one");
            self.report_with_help(
                path,
                message,
                r#"name each node, as in "as": { "a": "leader", "b": "follower" }"#.to_owned(),
            );
        }
    }
}
