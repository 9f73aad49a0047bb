//! The groups of a partition in a scenario file: `"halves"`, `[["n1", "n2"], "n3"]`, `[["leader", "follower"]]`.

use crate::file::target::{HALVES_KEYWORD, REST_KEYWORDS, TargetSpec, highest_node_number};
use crate::model::plan::{Action, Target};
use serde::Deserialize;
use serde::de::{self, Deserializer, IntoDeserializer, SeqAccess, Visitor};
use std::fmt;

/// The groups of nodes into which a network partition splits the cluster.
#[derive(Clone, Debug)]
pub(crate) enum PartitionGroups {
    /// A random split into two halves.
    RandomHalves,
    /// Explicit groups. Unlisted nodes form one more group.
    Explicit(Vec<Group>),
}

/// One side of a partition. It is never empty.
#[derive(Clone, Debug, Default)]
pub(crate) struct Group {
    /// A bitmask of the nodes that are listed by name.
    pub(crate) named_nodes: u64,
    pub(crate) roles: Vec<Target>,
    pub(crate) has_all_followers: bool,
}

impl PartitionGroups {
    pub(crate) fn to_action(&self) -> Action {
        match self {
            Self::RandomHalves => Action::Halve,
            Self::Explicit(groups) if groups.iter().all(|group| group.roles.is_empty()) => {
                Action::Partition(groups.iter().map(|group| group.named_nodes).collect())
            }
            Self::Explicit(groups) => Action::PartitionByRole(groups.iter().map(Group::targets).collect()),
        }
    }
}

impl Group {
    fn targets(&self) -> Vec<Target> {
        let named_nodes = (self.named_nodes != 0).then_some(Target::Nodes(self.named_nodes));
        self.roles.iter().copied().chain(named_nodes).collect()
    }

    fn join<E: de::Error>(mut self, other: Self) -> Result<Self, E> {
        if self.named_nodes & other.named_nodes != 0 {
            return Err(E::custom(format_args!(
                "n{} is listed twice",
                highest_node_number(other.named_nodes)
            )));
        }
        self.named_nodes |= other.named_nodes;
        self.has_all_followers |= other.has_all_followers;
        self.roles.extend(other.roles);
        Ok(self)
    }
}

impl<'de> Deserialize<'de> for PartitionGroups {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(PartitionGroupsVisitor)
    }
}

struct PartitionGroupsVisitor;

impl<'de> Visitor<'de> for PartitionGroupsVisitor {
    type Value = PartitionGroups;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of groups, or \"halves\" for a random split")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<PartitionGroups, E> {
        (text == HALVES_KEYWORD)
            .then_some(PartitionGroups::RandomHalves)
            .ok_or_else(|| E::unknown_variant(text, &[HALVES_KEYWORD]))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<PartitionGroups, A::Error> {
        let mut groups = Vec::new();
        while let Some(group) = seq.next_element()? {
            groups.push(group);
        }
        Ok(PartitionGroups::Explicit(groups))
    }
}

impl<'de> Deserialize<'de> for Group {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(GroupVisitor)
    }
}

/// One element of a group's list, which cannot be a list itself.
struct GroupMember(Group);

impl<'de> Deserialize<'de> for GroupMember {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(GroupVisitor).map(Self)
    }
}

struct GroupVisitor;

impl<'de> Visitor<'de> for GroupVisitor {
    type Value = Group;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a node such as \"n3\", a role such as \"leader\", or a list of nodes and roles")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Group, E> {
        let name = if REST_KEYWORDS.contains(&text) { "all" } else { text };
        let TargetSpec(target) = TargetSpec::deserialize(IntoDeserializer::<E>::into_deserializer(name))?;
        let (named_nodes, roles) =
            if let Target::Nodes(node) = target { (node, Vec::new()) } else { (0, vec![target]) };
        Ok(Group { named_nodes, roles, has_all_followers: text == "followers" })
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Group, A::Error> {
        let mut group = Group::default();
        while let Some(GroupMember(member)) = seq.next_element()? {
            group = group.join(member)?;
        }
        if group.named_nodes == 0 && group.roles.is_empty() {
            return Err(de::Error::custom("expected at least one node"));
        }
        Ok(group)
    }
}
