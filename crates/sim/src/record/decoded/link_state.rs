//! Tracks the active partitions while reading a trace. Partitions may overlap, and a link works
//! only if no active partition cuts the link.

use crate::record::decoded::event::TraceEvent;
use crate::record::decoded::partition::Partition;
use crate::record::trace::Record;
use std::collections::BTreeSet;
use whitewater_check::types::NodeId;

/// The partitions that are active at a point in a trace.
#[derive(Clone, Debug, Default)]
pub struct LinkState {
    /// For each active partition fault, oldest first, the trace position and decoded content of each of
    /// the fault's records.
    active_partitions: Vec<Vec<(usize, Partition)>>,
}

impl LinkState {
    /// Returns the link state after `records`, which must be a prefix of a run's trace. To follow the
    /// state through a whole trace, use [`Self::apply`].
    #[must_use]
    pub fn after_records(records: &[Record]) -> Self {
        // Start at the last record that ended all partitions, because earlier records cannot affect the
        // result.
        let last_heal_all_position =
            records.iter().rposition(|record| record.event().remaining_partitions() == Some(0));
        let mut link_state = Self::default();
        for (position, record) in records.iter().enumerate().skip(last_heal_all_position.unwrap_or(0)) {
            link_state.apply(position, record);
        }
        link_state
    }

    /// Updates the link state for the next trace record, which is at `position` in the trace.
    pub fn apply(&mut self, position: usize, record: &Record) {
        let event = record.event();
        if let TraceEvent::Partitioned { partition } = event {
            // Group the records of a partition that spans several records, because they are healed together.
            match self.active_partitions.last_mut().filter(|_| partition.continues_previous_record) {
                Some(partition_records) => partition_records.push((position, partition)),
                None => self.active_partitions.push(vec![(position, partition)]),
            }
        } else if event.remaining_partitions() == Some(0) {
            self.active_partitions.clear();
        } else if let TraceEvent::Healed { ended: Some(ended_position), .. } = event
            && (ended_position as usize) < self.active_partitions.len()
        {
            self.active_partitions.remove(ended_position as usize);
        }
    }

    /// The active partitions, oldest first, each with the position of its record.
    pub fn partitions(&self) -> impl Iterator<Item = (usize, Partition)> {
        self.active_partitions.iter().flatten().copied()
    }

    /// The links that are cut, as sender and receiver.
    #[must_use]
    pub fn cut_links(&self) -> BTreeSet<(NodeId, NodeId)> {
        self.partitions().flat_map(|(_, partition)| partition.cut_links()).collect()
    }
}
