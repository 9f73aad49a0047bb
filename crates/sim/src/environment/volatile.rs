//! Lets the checks judge a Raft without persistence. They count copies on disks, so its disks mirror its memory.

use crate::contract_types::{HardState, Snapshot};
use crate::environment::Environment;
use whitewater_check::observe::Observe;
use whitewater_check::property::Property;
use whitewater_check::types::{Index, NodeId};
use whitewater_scenario::plan::CrashMode;

/// A node that reports more new entries after one step has a wrong last index, which a checker reports.
const MAX_COPIED_ENTRIES: Index = 1 << 20;

impl Environment {
    pub(crate) fn count_memory_as_disk(&mut self) {
        self.is_memory_the_disk = true;
        // With `CrashMode::All`, the checks would hear only of the node's own writes.
        self.crash_mode = CrashMode::Nothing;
        // Memory is visible only between steps, so the order of events within a step cannot be checked.
        self.checks.waive(&[Property::PersistBeforeSend]);
        self.checks.check_commits_only_after_steps();
    }

    /// Call this when the node's handler has returned.
    pub(crate) fn copy_memory_to_disk(&mut self, node: NodeId, replica: &dyn Observe) {
        self.make_all_durable(node);
        let disk = &mut self.processes[node.slot()].disk;
        let (state, (last_index, last_term)) = (replica.look(), replica.snapshot());
        let hard_state =
            (state.term > disk.hard_state().term).then_some(HardState { term: state.term, vote: None });
        let has_new_snapshot = last_index != disk.snapshot().last_index;
        let changed_from = if has_new_snapshot { Some(0) } else { state.changed_from };
        let first_index = changed_from.map(|index| index.min(disk.last_index() + 1).max(last_index + 1));
        let first_index =
            first_index.filter(|index| state.last_index.saturating_sub(*index) < MAX_COPIED_ENTRIES);
        let entries = &mut self.copied_entries;
        entries.clear();
        if let Some(first_index) = first_index {
            entries.extend((first_index..=state.last_index).map(|index| replica.entry(index)));
        }
        let suffix = first_index.map(|index| (index, entries.as_slice()));
        if has_new_snapshot {
            // No node ever starts from this disk, so the snapshot needs no state.
            disk.write_snapshot(
                hard_state,
                Snapshot { last_index, last_term, ..Snapshot::default() },
                suffix,
            );
        } else if hard_state.is_some() || suffix.is_some() {
            disk.write(hard_state, suffix);
        }
        self.make_all_durable(node);
    }

    pub(super) fn make_all_durable(&mut self, node: NodeId) {
        self.make_durable(node, self.processes[node.slot()].disk.unsynced_record_count());
    }
}
