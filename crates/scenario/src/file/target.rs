//! Nodes and targets in a scenario file: `"leader"`, `"n3"`, `["n1", "n2"]`.

use crate::model::action::node_names::STAND_IN;
use crate::model::plan::Target;
use crate::syntax::lexer::{looks_like_node_name, parse_node_name};
use serde::Deserialize;
use serde::de::{self, DeserializeSeed, Deserializer, SeqAccess, Visitor};
use std::fmt;
use whitewater_check::types::NodeId;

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

/// The target for the nodes in the leader's region.
pub(crate) const LEADER_REGION: &str = "leader.region";

/// An action's target as written in a file: a role, listed nodes, or the stand-in for what `references` reads.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TargetSpec(pub(crate) Target);

/// A non-empty set of nodes, as a bitmask.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NodeSet(pub(crate) u64);

/// The role or the node that `word` stands for in any scenario.
pub(crate) fn ordinary_target(word: &str) -> Option<Target> {
    let role = TARGET_ROLES.iter().find(|(name, _)| *name == word);
    role.map(|(_, target)| *target).or_else(|| parse_node_name(word).map(Target::node))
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
        deserializer.deserialize_any(NodeSetVisitor)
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
            return NodeSetVisitor.visit_str(text).map(|nodes: NodeSet| TargetSpec(Target::Nodes(nodes.0)));
        }
        Ok(TargetSpec(ordinary_target(text).unwrap_or(STAND_IN)))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, seq: A) -> Result<TargetSpec, A::Error> {
        Ok(TargetSpec(read_list(seq, true)?.map_or(STAND_IN, Target::Nodes)))
    }
}

struct NodeSetVisitor;

impl<'de> Visitor<'de> for NodeSetVisitor {
    type Value = NodeSet;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a node such as \"n3\", or a list of nodes")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<NodeSet, E> {
        let node = parse_node_name(text);
        node.map(|node| NodeSet(node.bit())).ok_or_else(|| E::custom(not_a_node(text)))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, seq: A) -> Result<NodeSet, A::Error> {
        Ok(NodeSet(read_list(seq, false)?.expect("a reference was refused")))
    }
}

fn not_a_node(text: &str) -> String {
    format!("expected the name of a node from \"n1\" to \"n63\", found \"{text}\"")
}

/// Returns a bitmask of the listed nodes, or `None` if the list has a reference.
fn read_list<'de, A: SeqAccess<'de>>(mut seq: A, takes_references: bool) -> Result<Option<u64>, A::Error> {
    let (mut node_mask, mut has_reference) = (0, false);
    while let Some(node) = seq.next_element_seed(ListedNode { takes_references })? {
        match node {
            None => has_reference = true,
            Some(node) if node_mask & node.bit() == 0 => node_mask |= node.bit(),
            Some(node) => return Err(de::Error::custom(format_args!("{node} is listed twice"))),
        }
    }
    if node_mask == 0 && !has_reference {
        return Err(de::Error::custom("expected at least one node"));
    }
    Ok((!has_reference).then_some(node_mask))
}

/// Reads one element of a list of nodes, and gives `None` for a reference.
struct ListedNode {
    takes_references: bool,
}

impl<'de> DeserializeSeed<'de> for ListedNode {
    type Value = Option<NodeId>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl Visitor<'_> for ListedNode {
    type Value = Option<NodeId>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        NodeSetVisitor.expecting(f)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Self::Value, E> {
        match parse_node_name(text) {
            None if !self.takes_references || looks_like_node_name(text) => Err(E::custom(not_a_node(text))),
            None if ordinary_target(text).is_some() => Err(E::custom(format_args!(
                r#"a list of nodes cannot have the role `{text}`; add "as": {{ "a": "{text}" }} to the entry, and list "a""#
            ))),
            node => Ok(node),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{HALVES_KEYWORD, LEADER_REGION, REST_KEYWORDS, TARGET_ROLES};
    use crate::syntax::lexer::is_target;

    #[test]
    fn every_target_is_a_reserved_word() {
        let roles = TARGET_ROLES.into_iter().map(|(name, _)| name);
        for word in roles.chain(REST_KEYWORDS).chain([HALVES_KEYWORD, LEADER_REGION]) {
            assert!(is_target(word), "{word}");
        }
    }
}
