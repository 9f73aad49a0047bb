//! Makes a plan valid again after the shrinker, or other code, has removed what its entries refer to.

use crate::model::action::node_names::{NodeNames, NodeReference, STAND_IN};
use crate::model::annotations::{client_settings_of, message_trigger_of, node_names_of};
use crate::model::plan::{Action, AnnotatedAction, Plan, TimelineEntry, Trigger};
use crate::predicate::ALWAYS_FALSE;

/// Returns a plan with the same run. A reference to a removed ID becomes a false predicate, and a removed name is given by an
/// entry that never runs.
pub(super) fn without_dangling_references(original: &Plan) -> Plan {
    let known_ids = Vec::from_iter(original.timeline.iter().filter_map(TimelineEntry::id));
    let has_regions = !client_settings_of(original).geography.regions.is_empty();
    let (mut plan, mut used_names) = (original.clone(), Vec::new());
    rename_ends_without_a_message(&mut plan);
    for action in plan.actions_mut().filter_map(Action::as_annotated_action_mut) {
        let expected = action.expectation.iter_mut().map(|(_, condition)| condition);
        for condition in expected.chain(&mut action.trigger_condition) {
            condition.replace_unknown_ids(&known_ids);
            used_names.extend(condition.node_names().into_iter().map(str::to_owned));
        }
        let in_trigger = action.trigger_message.iter_mut().flat_map(|trigger| trigger.names.references_mut());
        for reference in action.names.references_mut().chain(in_trigger) {
            if *reference == NodeReference::LeaderRegion && !has_regions {
                *reference = NodeReference::Name("removed_region".to_owned());
            }
            if let NodeReference::Name(name) = reference {
                used_names.push(name.clone());
            }
        }
    }
    for name in used_names {
        let gives_name = |names: &NodeNames| names.definitions.iter().any(|(other, _)| *other == name);
        if !plan.timeline.iter().filter_map(|entry| node_names_of(&entry.act)).any(gives_name) {
            let names = NodeNames {
                definitions: vec![(name, vec![NodeReference::Target(STAND_IN)])],
                uses: Vec::new(),
            };
            let act = AnnotatedAction { names, ..AnnotatedAction::new(Action::Nothing) }.into_action();
            let due = Trigger::When(ALWAYS_FALSE, 0);
            plan.timeline.push(TimelineEntry { due, act, lasts: None, standing: false, note: None });
        }
    }
    plan
}

fn rename_ends_without_a_message(plan: &mut Plan) {
    let mut awaited = None;
    for entry in &mut plan.timeline {
        awaited = message_trigger_of(entry).map(|trigger| trigger.selector).or(awaited);
        for reference in
            entry.act.as_annotated_action_mut().into_iter().flat_map(|action| action.names.references_mut())
        {
            if let NodeReference::End(end) = *reference
                && awaited.is_none_or(|selector| {
                    selector.client.is_some_and(|message| message.end_of_client() == end)
                })
            {
                *reference = NodeReference::Name("removed_message".to_owned());
            }
        }
    }
}
