//! Snapshots in the model cluster: taking, persisting, sending, installing and restoring them.

use crate::cluster::{Bug, Cluster, common_prefix_len};
use crate::history::Event;
use whitewater_check::observe::Role;
use whitewater_check::types::Entry;

/// A snapshot: its last index, and the hash of the state at that index.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Snapshot {
    pub(super) index: usize,
    pub(super) hash: u64,
}

impl Cluster {
    /// Returns the leader's snapshot if node `n` needs it, because the leader has compacted entries
    /// that the node lacks.
    pub(super) fn needed_snapshot(
        &self,
        n: usize,
        leader_log: &[Entry],
        length: usize,
        snapshot: Snapshot,
    ) -> Option<Snapshot> {
        let state = &self.nodes[n].state;
        let is_compacted = common_prefix_len(&state.log, leader_log).min(length) < snapshot.index;
        Some(snapshot).filter(|_| is_compacted && snapshot.index > state.snapshot_index)
    }

    pub(super) fn install(&mut self, n: usize, log: &[Entry], snapshot: Snapshot) {
        let state = &mut self.nodes[n].state;
        if !state.log.starts_with(log) {
            (state.log, state.changed_from) = (log.to_vec(), Some(log.len() + 1));
        }
        (state.snapshot_index, state.commit) = (snapshot.index, state.commit.max(snapshot.index));
        self.nodes[n].snapshot = snapshot;
        if self.nodes[n].state.applied < snapshot.index {
            self.restore(n, snapshot);
        }
        if !self.bug_triggers(Bug::AcknowledgesUnsynced) {
            self.store_snapshot(n);
        }
    }

    pub(super) fn restore(&mut self, n: usize, Snapshot { index, hash }: Snapshot) {
        let hash = hash ^ u64::from(self.bug_triggers(Bug::RestoresOtherState)) << 40;
        let applied = index - usize::from(self.bug_triggers(Bug::RestoresOtherIndex));
        self.history.push(Event::Restored { node: n, index, applied, hash });
        (self.nodes[n].state.applied, self.nodes[n].hash) = (index, hash);
    }

    /// Compacts the node's applied entries into a snapshot, and persists it if `durable` is set.
    pub(super) fn compact(&mut self, n: usize, durable: bool) {
        let node = &mut self.nodes[n];
        let index = node.state.applied;
        if index > node.state.snapshot_index && index <= node.state.log.len() {
            (node.snapshot, node.state.snapshot_index) = (Snapshot { index, hash: node.hash }, index);
            if durable {
                self.store_snapshot(n);
            }
            self.step(n);
        }
    }

    /// Persists the in-memory snapshot. Later entries on disk are kept if the disk had the same prefix.
    pub(super) fn store_snapshot(&mut self, n: usize) {
        let drops_tail = self.bug_triggers(Bug::SnapshotDropsTail);
        let node = &mut self.nodes[n];
        let log = node.state.log[..node.state.snapshot_index].to_vec();
        let kept_tail = node.disk_log.strip_prefix(&log[..]).filter(|_| !drops_tail);
        let tail = kept_tail.unwrap_or_default().to_vec();
        // For about every other snapshot, rewrite the second half of the tail with it.
        let from = if kept_tail.is_none() || tail.len() % 2 == 1 {
            Some(log.len() + 1 + tail.len() / 2)
        } else {
            None
        };
        node.disk_log = [&log[..], &tail].concat();
        node.disk_snapshot = node.snapshot;
        self.history.push(Event::DiskSnapshot { node: n, log, tail, from });
    }

    /// Gives a follower a snapshot of a log that no node ever had.
    pub(super) fn forge_snapshot(&mut self, n: usize) {
        let state = &mut self.nodes[n].state;
        if state.role == Role::Leader || state.log.is_empty() {
            return;
        }
        let (mut log, in_memory) = (state.log.clone(), state.term.is_multiple_of(2));
        log.last_mut().expect("it has one").term += 1000;
        if in_memory {
            (state.snapshot_index, state.changed_from, state.log) = (log.len(), Some(log.len() + 1), log);
        } else {
            self.history.push(Event::DiskSnapshot { node: n, log, tail: vec![], from: None });
        }
    }
}
