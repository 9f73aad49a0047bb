//! Nodes and targets in a scenario file: `"leader"`, `"n3"`, `["n1", "n2"]`.

use crate::model::plan::Target;
use crate::syntax::lexer::{looks_like_node, parse_node_name};
use serde::Deserialize;
use serde::de::{self, Deserializer, SeqAccess, Visitor};
use std::fmt;

/// Maps each role name to its target.
pub(crate) const ROLES: [(&str, Target); 11] = [
    ("leader", Target::Leader),
    ("follower", Target::Follower),
    ("candidate", Target::Candidate),
    ("minority", Target::Minority),
    ("majority", Target::Majority),
    ("crashed", Target::Crashed),
    ("random", Target::Random),
    ("all", Target::All),
    ("member", Target::Member),
    ("outsider", Target::Outsider),
    ("learner", Target::Learner),
];

/// The candidates for a suggestion when a target is not recognised.
const EXPECTED_TARGETS: [&str; 12] = [
    "leader",
    "follower",
    "candidate",
    "minority",
    "majority",
    "crashed",
    "random",
    "all",
    "member",
    "outsider",
    "learner",
    "n1",
];

/// An action's target as written in a file: a role or named nodes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TargetSpec(pub(crate) Target);

/// A non-empty set of nodes, as a bitmask.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Nodes(pub(crate) u64);

/// The groups of a partition.
#[derive(Clone, Debug)]
pub(crate) enum Groups {
    /// A random split into two halves.
    Halves,
    /// Explicit groups. Unlisted nodes form one more group.
    Named(Vec<Nodes>),
}

/// The keyword for [`Groups::Halves`].
pub(crate) const HALVES: &str = "halves";

/// The 1-based number of the highest node in a bitmask.
pub(crate) fn highest_node(nodes: u64) -> u64 {
    u64::from(u64::BITS - nodes.leading_zeros())
}

impl<'de> Deserialize<'de> for TargetSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(TargetVisitor)
    }
}

impl<'de> Deserialize<'de> for Nodes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(NodesVisitor)
    }
}

impl<'de> Deserialize<'de> for Groups {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(GroupsVisitor)
    }
}

struct GroupsVisitor;

impl<'de> Visitor<'de> for GroupsVisitor {
    type Value = Groups;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of groups, or \"halves\" for a random split")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Groups, E> {
        (text == HALVES).then_some(Groups::Halves).ok_or_else(|| E::unknown_variant(text, &[HALVES]))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Groups, A::Error> {
        let mut groups = Vec::new();
        while let Some(group) = seq.next_element()? {
            groups.push(group);
        }
        Ok(Groups::Named(groups))
    }
}

struct TargetVisitor;

impl<'de> Visitor<'de> for TargetVisitor {
    type Value = TargetSpec;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a role such as \"leader\", a node such as \"n3\", or a list of nodes")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<TargetSpec, E> {
        if looks_like_node(text) {
            return NodesVisitor.visit_str(text).map(|nodes: Nodes| TargetSpec(Target::Nodes(nodes.0)));
        }
        let role = ROLES.iter().find(|(name, _)| *name == text);
        role.map(|(_, target)| TargetSpec(*target)).ok_or_else(|| E::unknown_variant(text, &EXPECTED_TARGETS))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, seq: A) -> Result<TargetSpec, A::Error> {
        NodesVisitor.visit_seq(seq).map(|nodes| TargetSpec(Target::Nodes(nodes.0)))
    }
}

struct NodesVisitor;

impl<'de> Visitor<'de> for NodesVisitor {
    type Value = Nodes;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a node such as \"n3\", or a list of nodes")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Nodes, E> {
        let node = parse_node_name(text);
        node.map(|node| Nodes(node.bit())).ok_or_else(|| {
            E::custom(format_args!("expected the name of a node from \"n1\" to \"n63\", found \"{text}\""))
        })
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Nodes, A::Error> {
        let mut nodes = 0;
        while let Some(NodeBit(bit)) = seq.next_element()? {
            if nodes & bit != 0 {
                return Err(de::Error::custom(format_args!("n{} is listed twice", highest_node(bit))));
            }
            nodes |= bit;
        }
        if nodes == 0 {
            return Err(de::Error::custom("expected at least one node"));
        }
        Ok(Nodes(nodes))
    }
}

/// One element of a node list, as a single-bit mask.
struct NodeBit(u64);

impl<'de> Deserialize<'de> for NodeBit {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(NodesVisitor).map(|nodes| Self(nodes.0))
    }
}
