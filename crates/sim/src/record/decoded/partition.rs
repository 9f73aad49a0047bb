//! Network partitions, and their encoding in trace records.
//!
//! In a record, `a` and `b` hold the bitmask of the listed nodes, and `peer` is the last node of
//! the cluster. `term` holds each listed node's group as one digit of a mixed-radix number: a node
//! either joins one of the groups seen so far or starts a new group. Any grouping of 12 nodes fits.
//! A grouping that does not fit is written as one record per group, which cuts the same links.

use crate::net::network::{
    bridge_reachability, isolation_reachability, partition_reachability, ring_reachability,
};
use crate::record::trace::{PartitionShape, Record, RecordDetail};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::Direction;
use whitewater_scenario::text::nodes_in_mask;

/// The bit of a record's `term` field that marks the record as another group of the previous
/// record's partition.
const CONTINUATION_FLAG: u32 = 1 << 31;

/// A network partition: a fault that cuts links. Sets of nodes are bitmasks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Partition {
    /// The topology of the partition.
    pub shape: PartitionShape,
    /// The nodes that define the shape, such as the isolated nodes or the bridge.
    pub nodes: u64,
    pub(super) continues_previous_record: bool,
    packed_groups: u32,
    highest_node_id: NodeId,
}

impl Partition {
    /// Encodes a partition into the given disjoint groups of nodes. Returns one `RecordDetail` for each trace
    /// record needed.
    pub(crate) fn encode(groups: &[u64], cluster_size: u8) -> Vec<RecordDetail> {
        let highest_node_id = NodeId(cluster_size - 1);
        let make_detail = |nodes: u64, term_field: u32| RecordDetail {
            cause_step: 0,
            peer: highest_node_id,
            term: term_field.into(),
            a: nodes & 0xffff_ffff,
            b: nodes >> 32,
        };
        let grouped_nodes = groups.iter().fold(0, |node_mask, group| node_mask | group);
        if let Some(packed_groups) = pack_groups(groups, grouped_nodes) {
            return vec![make_detail(grouped_nodes, packed_groups)];
        }
        // The grouping does not fit into one record, so write one record per group.
        let continuation_flags = std::iter::once(0).chain(std::iter::repeat(CONTINUATION_FLAG));
        groups
            .iter()
            .zip(continuation_flags)
            .map(|(group, continuation_flag)| make_detail(*group, continuation_flag))
            .collect()
    }

    pub(super) fn decode(shape: PartitionShape, record: &Record) -> Self {
        Self {
            shape,
            nodes: u64::from(record.b) << 32 | u64::from(record.a),
            continues_previous_record: record.term & CONTINUATION_FLAG != 0,
            packed_groups: record.term & !CONTINUATION_FLAG,
            highest_node_id: record.peer,
        }
    }

    /// Returns the groups of a [`PartitionShape::Groups`] partition as bitmasks, ordered by their first node.
    /// Any unlisted nodes form a last group. Returns an empty list for other shapes.
    #[must_use]
    pub fn groups(&self) -> Vec<u64> {
        let mut groups = Vec::new();
        if self.shape != PartitionShape::Groups {
            return groups;
        }
        let mut remaining_digits = self.packed_groups as usize;
        for node in nodes_in_mask(self.nodes) {
            let radix = groups.len() + 1;
            match groups.get_mut(remaining_digits % radix) {
                Some(group) => *group |= node.bit(),
                None => groups.push(node.bit()),
            }
            remaining_digits /= radix;
        }
        groups
            .extend(Some(self.all_nodes_mask() & !self.nodes).filter(|unlisted_nodes| *unlisted_nodes != 0));
        groups
    }

    /// The links that this partition cuts, as (sender, receiver) pairs.
    pub fn cut_links(self) -> impl Iterator<Item = (NodeId, NodeId)> {
        let (groups, cluster_mask, cluster_size) =
            (self.groups(), self.all_nodes_mask(), self.highest_node_id.slot() + 1);
        nodes_in_mask(cluster_mask).flat_map(move |from| {
            let reachable_nodes = match self.shape {
                PartitionShape::Isolated => isolation_reachability(self.nodes, Direction::Both)(from),
                PartitionShape::Deaf => isolation_reachability(self.nodes, Direction::In)(from),
                PartitionShape::Mute => isolation_reachability(self.nodes, Direction::Out)(from),
                PartitionShape::Groups => partition_reachability(&groups)(from),
                PartitionShape::Bridge => bridge_reachability(
                    nodes_in_mask(self.nodes & cluster_mask).next().unwrap_or(from),
                    cluster_size,
                )(from),
                PartitionShape::Ring => ring_reachability(cluster_size)(from),
            };
            nodes_in_mask(cluster_mask & !reachable_nodes & !from.bit()).map(move |to| (from, to))
        })
    }

    fn all_nodes_mask(&self) -> u64 {
        self.highest_node_id.bit() | (self.highest_node_id.bit() - 1)
    }
}

/// Encodes the group of each listed node as one mixed-radix number. Returns `None` unless the
/// number is below [`CONTINUATION_FLAG`].
fn pack_groups(groups: &[u64], grouped_nodes: u64) -> Option<u32> {
    let mut seen_groups: Vec<u64> = Vec::new();
    let (mut packed_groups, mut digit_weight) = (0_u32, 1_u32);
    for node in nodes_in_mask(grouped_nodes) {
        let contains_node = |group: &u64| group & node.bit() != 0;
        let group_count = seen_groups.len();
        let digit = seen_groups.iter().position(contains_node).unwrap_or(group_count);
        if digit == group_count {
            seen_groups.extend(groups.iter().copied().find(contains_node));
        }
        // On overflow, saturating arithmetic yields a value that the range check after the loop rejects.
        packed_groups = packed_groups.saturating_add(digit_weight.saturating_mul(digit as u32));
        digit_weight = digit_weight.saturating_mul(group_count as u32 + 1);
    }
    (packed_groups < CONTINUATION_FLAG).then_some(packed_groups)
}
