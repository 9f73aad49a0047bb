//! Nodes and targets in a scenario file: `"leader"`, `"n3"`, `["n1", "n2"]`.

use crate::model::plan::Target;
use crate::syntax::lexer::{looks_like_node_name, parse_node_name};
use serde::Deserialize;
use serde::de::{self, Deserializer, SeqAccess, Visitor};
use std::fmt;

/// Maps each role name in a scenario file, such as `"leader"`, to the action target it selects.
pub(crate) const TARGET_ROLES: [(&str, Target); 11] = [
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

/// The fields of actions, links and initial states that name nodes, and so can name regions.
pub(crate) const NODE_FIELDS: [&str; 9] =
    ["node", "peer", "from", "to", "groups", "with", "voters", "learners", "ask"];

/// The keyword for a partition into two random halves.
pub(crate) const HALVES_KEYWORD: &str = "halves";

/// The words for the nodes that are in no other group. `followers` means that only if the leader is in one.
pub(crate) const REST_KEYWORDS: [&str; 3] = ["rest", "others", "followers"];

/// The names that a "did you mean" hint may suggest for an unknown action target.
const TARGET_SUGGESTIONS: [&str; 12] = [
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
pub(crate) struct NodeSet(pub(crate) u64);

/// Returns true if `name` selects nodes in any scenario, so that no region can have it.
pub(crate) fn is_target(name: &str) -> bool {
    looks_like_node_name(name)
        || TARGET_ROLES.iter().any(|(role, _)| *role == name)
        || REST_KEYWORDS.contains(&name)
        || name == HALVES_KEYWORD
}

/// The 1-based number of the highest node in a bitmask.
pub(crate) fn highest_node_number(node_mask: u64) -> u64 {
    u64::from(u64::BITS - node_mask.leading_zeros())
}

impl<'de> Deserialize<'de> for TargetSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(TargetVisitor)
    }
}

impl<'de> Deserialize<'de> for NodeSet {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(NodeSetVisitor { is_in_list: false })
    }
}

struct TargetVisitor;

impl<'de> Visitor<'de> for TargetVisitor {
    type Value = TargetSpec;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a role such as \"leader\", a node such as \"n3\", or a list of nodes")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<TargetSpec, E> {
        if looks_like_node_name(text) {
            return NodeSetVisitor { is_in_list: false }
                .visit_str(text)
                .map(|nodes: NodeSet| TargetSpec(Target::Nodes(nodes.0)));
        }
        let role = TARGET_ROLES.iter().find(|(name, _)| *name == text);
        role.map(|(_, target)| TargetSpec(*target))
            .ok_or_else(|| E::unknown_variant(text, &TARGET_SUGGESTIONS))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, seq: A) -> Result<TargetSpec, A::Error> {
        NodeSetVisitor { is_in_list: false }.visit_seq(seq).map(|nodes| TargetSpec(Target::Nodes(nodes.0)))
    }
}

struct NodeSetVisitor {
    is_in_list: bool,
}

impl<'de> Visitor<'de> for NodeSetVisitor {
    type Value = NodeSet;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a node such as \"n3\", or a list of nodes")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<NodeSet, E> {
        let node = parse_node_name(text);
        node.map(|node| NodeSet(node.bit())).ok_or_else(|| {
            let is_role = TARGET_ROLES.iter().any(|(name, _)| *name == text);
            let remedy = if is_role && self.is_in_list {
                r#"; an action takes one role, so add an entry with "after": "0s" for another"#
            } else {
                ""
            };
            E::custom(format_args!(
                "expected the name of a node from \"n1\" to \"n63\", found \"{text}\"{remedy}"
            ))
        })
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<NodeSet, A::Error> {
        let mut node_mask = 0;
        while let Some(NodeBit(node_bit)) = seq.next_element()? {
            if node_mask & node_bit != 0 {
                return Err(de::Error::custom(format_args!(
                    "n{} is listed twice",
                    highest_node_number(node_bit)
                )));
            }
            node_mask |= node_bit;
        }
        if node_mask == 0 {
            return Err(de::Error::custom("expected at least one node"));
        }
        Ok(NodeSet(node_mask))
    }
}

/// One element of a node list, as a single-bit mask.
struct NodeBit(u64);

impl<'de> Deserialize<'de> for NodeBit {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(NodeSetVisitor { is_in_list: true }).map(|nodes| Self(nodes.0))
    }
}
