//! Makes a plan valid again after the shrinker, or other code, has removed what its entries refer to.

use crate::model::action::node_names::{NodeNames, NodeReference, STAND_IN};
use crate::model::plan::{Action, Awaited, ChaosTrigger, Claim, Plan, TimelineEntry, Trigger};
use crate::predicate::Condition;

/// Returns a plan with the same run. A reference to a removed ID becomes a false predicate, and a removed name is given by an
/// entry that never runs.
pub(super) fn without_dangling_references(original: &Plan) -> Plan {
    let known_ids = Vec::from_iter(original.timeline.iter().filter_map(|entry| entry.id.as_deref()));
    let mut plan = original.clone();
    plan.reset_idle_settings();
    rename_ends_without_a_message(&mut plan);
    let has_regions = !plan.geography.regions.is_empty();
    let (conditions, references) = conditions_and_references(&mut plan);
    let mut used_names = Vec::new();
    for condition in conditions {
        condition.replace_unknown_ids(&known_ids);
        used_names.extend(condition.node_names().into_iter().map(str::to_owned));
    }
    for reference in references {
        if *reference == NodeReference::LeaderRegion && !has_regions {
            *reference = NodeReference::Name("removed_region".to_owned());
        }
        if let NodeReference::Name(name) = reference {
            used_names.push(name.clone());
        }
    }
    for name in used_names {
        let mut definitions = plan.timeline.iter().flat_map(|entry| &entry.names.definitions);
        if !definitions.any(|(other, _)| *other == name) {
            let names = NodeNames {
                definitions: vec![(name, vec![NodeReference::Target(STAND_IN)])],
                uses: Vec::new(),
            };
            let never = Trigger::When(Condition::NEVER.into(), 0);
            plan.timeline.push(TimelineEntry { names, ..TimelineEntry::new(never, Action::Nothing) });
        }
    }
    plan
}

fn conditions_and_references(plan: &mut Plan) -> (Vec<&mut Condition>, Vec<&mut NodeReference>) {
    let mut conditions = Vec::new();
    let mut references = Vec::new();
    for entry in &mut plan.timeline {
        references.extend(entry.names.references_mut());
        match entry.trigger.awaited_mut() {
            Some(Awaited::Condition(condition)) => conditions.push(condition),
            Some(Awaited::Message(message)) => references.extend(message.names.references_mut()),
            None => {}
        }
    }
    for chaos in &mut plan.chaos {
        references.extend(chaos.pick.iter_mut().flat_map(|choice| choice.names.references_mut()));
        if let ChaosTrigger::When(condition, _) = &mut chaos.pace {
            conditions.push(condition);
        }
    }
    for claim in &mut plan.expect {
        if let Claim::Condition(_, condition) = claim {
            conditions.push(condition);
        }
    }
    (conditions, references)
}

fn rename_ends_without_a_message(plan: &mut Plan) {
    let mut awaited = None;
    for entry in &mut plan.timeline {
        awaited = entry.trigger.message().map(|trigger| trigger.selector).or(awaited);
        for reference in entry.names.references_mut() {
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
