//! A partition, and how it is packed into records.
//!
//! `a` and `b` hold the named nodes, `peer` the last node of the cluster, and `term` the group of each named
//! node as one digit of a mixed-radix number: a node joins one of the groups so far or opens the next.
//! Any grouping of 12 nodes fits. One that does not fit takes a record per group, which cuts the same links.

use crate::net::network::{bridged, grouped, isolated, ring};
use crate::record::trace::{Detail, Record, Shape};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::Direction;
use whitewater_scenario::text::nodes_in_mask;

/// The bit of `term` that marks a further group of the partition in the previous record.
const CONTINUES: u32 = 1 << 31;

/// A fault that cuts links. Sets of nodes are bit sets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Partition {
    /// Its shape.
    pub shape: Shape,
    /// The nodes that define the shape, such as the isolated nodes or the bridge.
    pub nodes: u64,
    pub(super) continues: bool,
    grouping: u32,
    last_node: NodeId,
}

impl Partition {
    /// The details of the records for a partition that names these disjoint groups.
    pub(crate) fn encode(groups: &[u64], cluster_size: u8) -> Vec<Detail> {
        let peer = NodeId(cluster_size - 1);
        let detail = |nodes: u64, term: u32| Detail {
            cause: 0,
            peer,
            term: term.into(),
            a: nodes & 0xffff_ffff,
            b: nodes >> 32,
        };
        let listed_nodes = groups.iter().fold(0, |all, group| all | group);
        if let Some(grouping) = pack(groups, listed_nodes) {
            return vec![detail(listed_nodes, grouping)];
        }
        // The grouping does not fit into one record, so write one record per group.
        let flags = std::iter::once(0).chain(std::iter::repeat(CONTINUES));
        groups.iter().zip(flags).map(|(group, flag)| detail(*group, flag)).collect()
    }

    pub(super) fn decode(shape: Shape, record: &Record) -> Self {
        Self {
            shape,
            nodes: u64::from(record.b) << 32 | u64::from(record.a),
            continues: record.term & CONTINUES != 0,
            grouping: record.term & !CONTINUES,
            last_node: record.peer,
        }
    }

    /// The groups of [`Shape::Groups`], ordered by their first node, and then the group of the nodes that
    /// are not named. Empty for other shapes.
    #[must_use]
    pub fn groups(&self) -> Vec<u64> {
        let mut groups = Vec::new();
        if self.shape != Shape::Groups {
            return groups;
        }
        let mut digits = self.grouping as usize;
        for node in nodes_in_mask(self.nodes) {
            let radix = groups.len() + 1;
            match groups.get_mut(digits % radix) {
                Some(group) => *group |= node.bit(),
                None => groups.push(node.bit()),
            }
            digits /= radix;
        }
        groups.extend(Some(self.all_nodes() & !self.nodes).filter(|rest| *rest != 0));
        groups
    }

    /// The links that it cuts, as sender and receiver.
    pub fn cut_links(self) -> impl Iterator<Item = (NodeId, NodeId)> {
        let (groups, cluster, size) = (self.groups(), self.all_nodes(), self.last_node.slot() + 1);
        nodes_in_mask(cluster).flat_map(move |from| {
            let reachable = match self.shape {
                Shape::Isolated => isolated(self.nodes, Direction::Both)(from),
                Shape::Deaf => isolated(self.nodes, Direction::In)(from),
                Shape::Mute => isolated(self.nodes, Direction::Out)(from),
                Shape::Groups => grouped(&groups)(from),
                Shape::Bridge => {
                    bridged(nodes_in_mask(self.nodes & cluster).next().unwrap_or(from), size)(from)
                }
                Shape::Ring => ring(size)(from),
            };
            nodes_in_mask(cluster & !reachable & !from.bit()).map(move |to| (from, to))
        })
    }

    fn all_nodes(&self) -> u64 {
        self.last_node.bit() | (self.last_node.bit() - 1)
    }
}

/// The group of each named node as a number below [`CONTINUES`], if it fits.
fn pack(groups: &[u64], listed_nodes: u64) -> Option<u32> {
    let mut seen_groups: Vec<u64> = Vec::new();
    let (mut packed, mut weight) = (0_u32, 1_u32);
    for node in nodes_in_mask(listed_nodes) {
        let contains_node = |group: &u64| group & node.bit() != 0;
        let count = seen_groups.len();
        let digit = seen_groups.iter().position(contains_node).unwrap_or(count);
        if digit == count {
            seen_groups.extend(groups.iter().copied().find(contains_node));
        }
        // Saturation turns an overflow into a value that the final check rejects.
        packed = packed.saturating_add(weight.saturating_mul(digit as u32));
        weight = weight.saturating_mul(count as u32 + 1);
    }
    (packed < CONTINUES).then_some(packed)
}
