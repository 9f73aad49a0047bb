//! A name goes to nodes that had its role, a later action hits those nodes, and a deadline is judged as the trace shows.

use crate::Finding;
use crate::actions::check_target;
use crate::model::{logged_actions, mask_of};
use crate::run::Run;
use std::collections::BTreeMap;
use whitewater_check::observe::Role;
use whitewater_check::types::Nanos;
use whitewater_scenario::duration;
use whitewater_scenario::plan::{Action, NodeReference, Target, TargetField};
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::trace::RecordKind;

pub(crate) fn check(run: &Run) -> Result<(), Finding> {
    let (records, logged) = (run.scenario_records(), logged_actions(run));
    let regions = &run.plan.geography.regions;
    let reports = &run.verdict.details.periods.actions.timeline;
    let named = BTreeMap::from_iter(reports.iter().flat_map(|report| report.names.clone()));
    for (position, record) in records.iter().enumerate().filter(|(_, record)| record.what == RecordKind::Act)
    {
        let index = record.a as usize - 1;
        let Some(names) = run.names_of(index) else { continue };
        let has_role = |target, nodes| check_target(run, Some(target), &records[..=position], nodes).is_ok();
        let listed_nodes = |reference: &NodeReference| match reference {
            NodeReference::Name(name) => named[name],
            NodeReference::Target(Target::Nodes(nodes)) => *nodes,
            NodeReference::End(end) => {
                let fired_on = reports[..=index].iter().rev().find_map(|report| report.fired_on);
                fired_on.and_then(|sighting| sighting.message.node_at(*end)).map_or(0, |node| node.bit())
            }
            _ => panic!("the grammar lists only names and nodes"),
        };
        let stands_for = |references: &[NodeReference], nodes: u64| match references {
            [NodeReference::Target(target)] => has_role(*target, nodes),
            [NodeReference::LeaderRegion] => {
                regions.iter().any(|region| region.1 == nodes)
                    && nodes_in_mask(nodes).any(|node| has_role(Target::Leader, node.bit()))
            }
            _ => references.iter().fold(0, |all, reference| all | listed_nodes(reference)) == nodes,
        };
        for (name, references) in &names.definitions {
            require!(
                stands_for(references, named[name]),
                "a name goes to the wrong nodes",
                "{name} is {:#b}",
                named[name]
            );
        }
        // An operator leaves out the nodes on which the action is not possible.
        if let Some((own, _)) = logged.iter().find(|(own, owner)| {
            *owner == Some(index)
                && !matches!(own.action, Action::Administer(..))
                && !own.action.is_operator_action()
        }) && let Some(hit) = own.action.target().map(mask_of)
        {
            let is_right = match names.uses.first() {
                Some((TargetField::Node, references)) => stands_for(references, hit),
                _ => run.plan.timeline[index].action.target().is_none_or(|target| has_role(target, hit)),
            };
            require!(is_right, "a fault misses the named nodes", "entry {} hits {hit:#b}", record.a);
        }
    }
    Ok(())
}

pub(crate) fn check_deadlines(run: &Run) -> Result<(), Finding> {
    for result in &run.verdict.expected {
        let Some((predicate, limit)) =
            result.what.strip_suffix(" of c").and_then(|text| text.rsplit_once(" within "))
        else {
            continue;
        };
        let holds: fn(u64, u64) -> bool = match predicate {
            "eventually leader elected" => |leaders, _| leaders != 0,
            "eventually count(down) == 0" => |_, down| down == 0,
            "eventually count(down) == 1" => |_, down| down.count_ones() == 1,
            _ => continue,
        };
        let is_met = meets_deadline(run, holds, duration::parse(limit).expect("the key has a duration"));
        require!(is_met.is_none_or(|is_met| is_met == result.held), "a deadline is misjudged", "{result:?}");
    }
    Ok(())
}

/// `holds` gets bitmasks of the leaders and of the nodes that are down. Returns `None` if it changes back and forth at one
/// instant or turns true at that of the entry, because the trace does not tell which event did that.
fn meets_deadline(run: &Run, holds: fn(u64, u64) -> bool, limit: Nanos) -> Option<bool> {
    let index = run.plan.timeline.iter().position(|entry| entry.id.as_deref() == Some("c"))?;
    let (mut leaders, mut down, mut changes) = (0, 0, Vec::<(Nanos, bool)>::new());
    let mut turned_at = Vec::new();
    for record in run.scenario_records() {
        let (node, held) = (record.node.bit(), holds(leaders, down));
        match record.what {
            RecordKind::Became(Role::Leader) => leaders |= node,
            RecordKind::Became(_) => leaders &= !node,
            RecordKind::Crashed => {
                leaders &= !node;
                down |= node;
            }
            RecordKind::Started => down &= !node,
            _ => {}
        }
        turned_at.extend((held != holds(leaders, down)).then_some(record.time));
        let is_start = record.what == RecordKind::Act && record.a as usize == index + 1;
        if is_start || changes.last().is_some_and(|(_, held)| *held != holds(leaders, down)) {
            changes.push((record.time, holds(leaders, down)));
        }
    }
    let Some(&(start, held_at_start)) = changes.first() else { return Some(false) };
    let is_ambiguous = changes[1..].windows(2).any(|pair| pair[0].0 == pair[1].0)
        || held_at_start && turned_at.contains(&start);
    let in_time = Vec::from_iter(changes[1..].iter().filter(|(time, _)| *time <= start + limit));
    let stays_true = held_at_start && in_time.is_empty() && start + limit <= run.plan.run_for;
    (!is_ambiguous).then(|| stays_true || in_time.iter().any(|(_, held)| *held))
}
