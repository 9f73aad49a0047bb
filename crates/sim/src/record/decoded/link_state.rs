//! Follows partitions through a trace. They may overlap: a link works only if none of them cuts it.

use crate::record::decoded::event::TraceEvent;
use crate::record::decoded::partition::Partition;
use crate::record::trace::Record;
use std::collections::BTreeSet;
use whitewater_check::types::NodeId;

/// The partitions that are active at a point in a trace.
#[derive(Clone, Debug, Default)]
pub struct LinkState {
    /// For each fault, oldest first, the position and the content of its records.
    faults: Vec<Vec<(usize, Partition)>>,
}

impl LinkState {
    /// The state after these records, which begin with the run. For a whole trace, use [`Self::apply`].
    #[must_use]
    pub fn after(records: &[Record]) -> Self {
        // Nothing before the last complete heal matters.
        let start = records.iter().rposition(|record| record.event().remaining_partitions() == Some(0));
        let mut state = Self::default();
        for (position, record) in records.iter().enumerate().skip(start.unwrap_or(0)) {
            state.apply(position, record);
        }
        state
    }

    /// Advances over the next record, which is at `position` in the trace.
    pub fn apply(&mut self, position: usize, record: &Record) {
        let event = record.event();
        if let TraceEvent::Partitioned { partition } = event {
            // A partition that spans several records is one fault, and is healed as one.
            match self.faults.last_mut().filter(|_| partition.continues) {
                Some(fault) => fault.push((position, partition)),
                None => self.faults.push(vec![(position, partition)]),
            }
        } else if event.remaining_partitions() == Some(0) {
            self.faults.clear();
        } else if let TraceEvent::Healed { ended: Some(ended), .. } = event
            && (ended as usize) < self.faults.len()
        {
            self.faults.remove(ended as usize);
        }
    }

    /// The active partitions, oldest first, each with the position of its record.
    pub fn partitions(&self) -> impl Iterator<Item = (usize, Partition)> {
        self.faults.iter().flatten().copied()
    }

    /// The links that are cut, as sender and receiver.
    #[must_use]
    pub fn cut_links(&self) -> BTreeSet<(NodeId, NodeId)> {
        self.partitions().flat_map(|(_, partition)| partition.cut_links()).collect()
    }
}
