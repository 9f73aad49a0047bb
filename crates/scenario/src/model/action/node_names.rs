//! Names for nodes (`as` in a scenario file), and the other targets that depend on more than the state of the cluster.
//!
//! The action itself has [`STAND_IN`] in such a field, and the simulator replaces that before the action runs.

use crate::model::action::{Action, AdminRequest, Endpoint, MembershipChange, Target};
use crate::text::node_ranges;

/// What an action has in a field that [`NodeNames::uses`] fills. Every field accepts it.
pub(crate) const STAND_IN: Target = Target::Random;

/// The names that an action gives and uses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct NodeNames {
    /// The names that it gives just before it runs, each to the nodes of all its references.
    pub definitions: Vec<(String, Vec<NodeReference>)>,
    /// Its fields that hold references, in the order of [`TargetField`].
    pub uses: Vec<(TargetField, Vec<NodeReference>)>,
}

/// Some nodes, which are known once the action is due.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum NodeReference {
    /// Those of an ordinary target.
    Target(Target),
    /// Those that have this name.
    Name(String),
    /// Those in the leader's region.
    LeaderRegion,
    /// Those that the action's `node` does not select.
    Rest,
    /// One end of the message that this entry has waited for, or else the nearest such entry before it.
    End(Endpoint),
}

/// A field of an action in a scenario file that selects nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[expect(missing_docs, reason = "each is named after its field")]
pub enum TargetField {
    Node,
    Peer,
    From,
    To,
    With,
    Ask,
    /// A group of a partition, and a position among its roles.
    Group(usize, usize),
}

impl TargetField {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Peer => "peer",
            Self::From => "from",
            Self::To => "to",
            Self::With => "with",
            Self::Ask => "ask",
            Self::Group(..) => "groups",
        }
    }

    /// This field of an action, if it has one.
    pub fn of(self, action: &mut Action) -> Option<&mut Target> {
        use Action::{Deliver, DeliverCopy, Intercept};
        use MembershipChange::{Add, Learn, Remove, Replace};
        Some(match (self, action) {
            (
                Self::Node,
                Action::Administer(
                    _,
                    AdminRequest::Members(Add(node) | Learn(node) | Remove(node) | Replace(node, _)),
                ),
            )
            | (Self::With, Action::Administer(_, AdminRequest::Members(Replace(_, node))))
            | (Self::To, Action::Administer(_, AdminRequest::Transfer(node))) => node,
            (Self::Node | Self::Ask, action) => action.properties().target?,
            (Self::Peer, Action::Links(fault)) => &mut fault.peer,
            (Self::Peer, Action::Throttle(throttle)) => &mut throttle.peer,
            (Self::From, Action::Straggle(fault)) => &mut fault.from,
            (Self::To, Action::Straggle(fault)) => &mut fault.to,
            (Self::From, Intercept(filter, _) | Deliver(filter) | DeliverCopy(filter)) => &mut filter.from,
            (Self::To, Intercept(filter, _) | Deliver(filter) | DeliverCopy(filter)) => &mut filter.to,
            (Self::Group(group, position), Action::PartitionByRole(groups)) => {
                groups.get_mut(group)?.get_mut(position)?
            }
            _ => return None,
        })
    }
}

impl NodeNames {
    /// Returns true if the action neither gives nor uses a name.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.definitions.is_empty() && self.uses.is_empty()
    }

    /// All references in the definitions and the uses.
    pub fn references_mut(&mut self) -> impl Iterator<Item = &mut NodeReference> {
        let used = self.uses.iter_mut().flat_map(|(_, references)| references);
        used.chain(self.definitions.iter_mut().flat_map(|(_, references)| references))
    }

    pub(super) fn describe_definitions(&self) -> String {
        let describe = |(name, references): &(String, Vec<_>)| {
            format!("name {} `{name}`", Self::default().describe(references))
        };
        Vec::from_iter(self.definitions.iter().map(describe)).join(", ")
    }

    fn describe(&self, references: &[NodeReference]) -> String {
        let describe = |reference: &NodeReference| match reference {
            NodeReference::Target(target) => describe_target(*target, 0),
            // The action that gives a name is better described by what it has asked for.
            NodeReference::Name(name) => match self.definitions.iter().find(|(other, _)| other == name) {
                Some((_, source)) if references.len() == 1 => Self::default().describe(source),
                Some(_) | None => format!("`{name}`"),
            },
            NodeReference::LeaderRegion => "the leader's region".to_owned(),
            NodeReference::Rest => "the rest".to_owned(),
            NodeReference::End(end) => format!("the {}", end.name()),
        };
        Vec::from_iter(references.iter().map(describe)).join(" and ")
    }

    /// Describes the nodes in a field of the action, which has `target` there. `resolved_nodes` is 0 if they are unknown.
    pub(super) fn label(&self, field: TargetField, target: Target, resolved_nodes: u64) -> String {
        let Some((_, references)) = self.uses.iter().find(|(other, _)| *other == field) else {
            return describe_target(target, resolved_nodes);
        };
        let text = self.describe(references);
        let nodes = node_ranges(resolved_nodes);
        if resolved_nodes == 0 || text == nodes { text } else { format!("{text} ({nodes})") }
    }
}

/// Describes a target by its role, as in `the leader (n2)`. `resolved_nodes` is the bitmask of the nodes
/// that had the role, or 0 if those nodes are unknown.
fn describe_target(target: Target, resolved_nodes: u64) -> String {
    let role = match target {
        Target::Nodes(nodes) => return node_ranges(nodes),
        Target::Leader => "the leader",
        Target::Follower => "a follower",
        Target::Candidate => "a candidate",
        Target::Minority => "a minority",
        Target::Majority => "a majority",
        Target::Crashed => "the crashed nodes",
        Target::Random => "a random node",
        Target::All => "all nodes",
        Target::Member => "a voter",
        Target::Outsider => "a non-member",
        Target::Learner => "a learner",
    };
    match resolved_nodes {
        0 => role.to_owned(),
        _ => format!("{role} ({})", node_ranges(resolved_nodes)),
    }
}
