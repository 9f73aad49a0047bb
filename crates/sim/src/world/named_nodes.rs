//! Gives names to nodes (`as` in a scenario), and fills in the targets that refer to a name or to the leader's region.

use crate::node::selection::{pick_random_nodes, turn_of};
use crate::replica::System;
use crate::world::World;
use whitewater_scenario::draws::Key;
use whitewater_scenario::plan::{Action, NodeNames, NodeReference, Plan, Target, TargetField};

/// Where an action is in the plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    Timeline(usize),
    Chaos { rule: usize, choice: usize },
}

impl Place {
    fn action(self, plan: &mut Plan) -> &mut Action {
        match self {
            Self::Timeline(index) => &mut plan.timeline[index].action,
            Self::Chaos { rule, choice } => &mut plan.chaos[rule].pick[choice].action,
        }
    }
}

#[derive(Debug)]
struct Name {
    text: String,
    given_at: Place,
    nodes: u64,
    /// Until its entry has run, only that entry can use a name, and each attempt chooses the nodes again.
    is_given: bool,
}

#[derive(Debug, Default)]
pub(crate) struct NamedNodes {
    /// The actions that give or use names.
    actions: Vec<(Place, NodeNames)>,
    names: Vec<Name>,
    /// A bitmask of the nodes in each region.
    regions: Vec<u64>,
}

impl NamedNodes {
    pub(super) fn new(plan: &Plan) -> Self {
        let scripted =
            plan.timeline.iter().enumerate().map(|(index, entry)| (Place::Timeline(index), &entry.names));
        let random = plan.chaos.iter().enumerate().flat_map(|(rule, chaos)| {
            chaos
                .pick
                .iter()
                .enumerate()
                .map(move |(choice, pick)| (Place::Chaos { rule, choice }, &pick.names))
        });
        let mut actions = Vec::from_iter(
            scripted
                .chain(random)
                .filter(|(_, names)| !names.is_empty())
                .map(|(place, names)| (place, names.clone())),
        );
        if actions.is_empty() && plan.timeline.iter().all(|entry| entry.trigger.message().is_none()) {
            return Self::default();
        }
        let mut names = Vec::new();
        for (place, NodeNames { definitions, .. }) in &mut actions {
            // As in a partition, narrow roles choose first.
            definitions.sort_by_key(|(_, references)| {
                if let [NodeReference::Target(target)] = references[..] { turn_of(target) } else { u8::MAX }
            });
            names.extend(definitions.iter().map(|(text, _)| Name {
                text: text.clone(),
                given_at: *place,
                nodes: 0,
                is_given: false,
            }));
        }
        let regions = plan.geography.regions.iter().map(|(_, nodes)| *nodes).collect();
        Self { actions, names, regions }
    }

    /// A bitmask of the nodes that have this name, once they do or the `running` action gives it.
    pub(super) fn nodes_of(&self, text: &str, running: Option<Place>) -> Option<u64> {
        let is_known = |name: &&Name| name.text == text && (name.is_given || Some(name.given_at) == running);
        self.names.iter().find(is_known).map(|name| name.nodes)
    }

    /// A bitmask of the nodes that the trigger of an entry lists; 0 while one of its names has none.
    pub(super) fn nodes_in_trigger<S: System>(
        &self,
        world: &World<S>,
        references: &[NodeReference],
        entry: usize,
    ) -> u64 {
        self.select(world, references, Place::Timeline(entry), 0, world.timeline.key).unwrap_or(0)
    }

    /// Makes the names of an entry that has just run final, and returns them with their nodes.
    pub(super) fn give_names(&mut self, place: Place) -> Vec<(String, u64)> {
        let mut given = Vec::new();
        for name in self.names.iter_mut().filter(|name| name.given_at == place) {
            name.is_given = true;
            given.push((name.text.clone(), name.nodes));
        }
        given
    }

    fn fill_in<S: System>(
        &mut self,
        world: &mut World<S>,
        position: usize,
        key: Key,
    ) -> Result<(), &'static str> {
        let (place, NodeNames { definitions, uses }) = &self.actions[position];
        let named_nodes =
            self.names.iter().filter(|name| name.is_given).fold(0, |nodes, name| nodes | name.nodes);
        let mut taken = 0;
        for (text, references) in definitions {
            // Two names suggest two nodes, so a random role avoids those of earlier entries if it can.
            let nodes = self
                .select(world, references, *place, taken | named_nodes, key)
                .or_else(|_| self.select(world, references, *place, taken, key))?;
            taken |= nodes;
            for name in self.names.iter_mut().filter(|name| name.text == *text && name.given_at == *place) {
                name.nodes = nodes;
            }
        }
        for (field, references) in uses {
            let own_target = TargetField::Node.of(place.action(&mut world.plan)).copied();
            let own_nodes = own_target.and_then(|target| world.select_nodes(target, key));
            let nodes = self.select(world, references, *place, own_nodes.unwrap_or(0), key)?;
            *field.of(place.action(&mut world.plan)).expect("the reference was read from this field") =
                Target::Nodes(nodes);
        }
        Ok(())
    }

    /// A bitmask of the nodes of all `references`. A random choice and the rest leave out the `taken` nodes.
    fn select<S: System>(
        &self,
        world: &World<S>,
        references: &[NodeReference],
        place: Place,
        taken: u64,
        key: Key,
    ) -> Result<u64, &'static str> {
        references.iter().try_fold(0, |selected, reference| {
            let (nodes, obstacle) = match reference {
                NodeReference::Target(target) => {
                    let (matching, count) = world.matching_nodes_and_count(*target);
                    let is_random =
                        !matches!(target, Target::Nodes(_) | Target::Leader | Target::Crashed | Target::All);
                    let free = matching & !taken;
                    let nodes = if !is_random {
                        matching
                    } else if free.count_ones() < count.into() {
                        0
                    } else {
                        pick_random_nodes(free, count, key)
                    };
                    (nodes, "too few nodes had the roles that it names")
                }
                NodeReference::Name(text) => {
                    (self.nodes_of(text, Some(place)).unwrap_or(0), "it uses a name that no entry had given")
                }
                NodeReference::LeaderRegion => {
                    let (leader, _) = world.matching_nodes_and_count(Target::Leader);
                    (
                        self.regions.iter().copied().find(|nodes| nodes & leader != 0).unwrap_or(0),
                        "there was no leader",
                    )
                }
                NodeReference::End(end) => {
                    let node = if let Place::Timeline(entry) = place {
                        world.timeline.message_triggers.node_at(entry, *end)
                    } else {
                        None
                    };
                    (node.map_or(0, |node| node.bit()), "it uses an end of a message that had not come")
                }
                NodeReference::Rest => {
                    (world.matching_nodes_and_count(Target::All).0 & !taken, "its `node` left no other nodes")
                }
            };
            if nodes == 0 { Err(obstacle) } else { Ok(selected | nodes) }
        })
    }
}

/// Puts the nodes that its references stand for now into an action of the world's plan, or says why it must wait.
pub(super) fn fill_in<S: System>(world: &mut World<S>, place: Place, key: Key) -> Result<(), &'static str> {
    let Some(position) = world.timeline.names.actions.iter().position(|(other, _)| *other == place) else {
        return Ok(());
    };
    let mut names = std::mem::take(&mut world.timeline.names);
    let result = names.fill_in(world, position, key);
    world.timeline.names = names;
    result
}
