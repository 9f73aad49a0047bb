//! Snapshots in the model cluster: taking, persisting, sending, installing and restoring them.

use crate::cluster::{InjectedBug, ModelCluster, common_prefix_len};
use crate::history::Event;
use whitewater_check::observe::Role;
use whitewater_check::types::Entry;

/// A snapshot: its last index, and the hash of the state at that index.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Snapshot {
    pub(super) last_index: usize,
    pub(super) state_hash: u64,
}

impl ModelCluster {
    /// Returns the leader's snapshot if node `n` needs it, because the leader has compacted entries
    /// that the node lacks.
    pub(super) fn snapshot_to_send(
        &self,
        n: usize,
        leader_log: &[Entry],
        last_sent_index: usize,
        snapshot: Snapshot,
    ) -> Option<Snapshot> {
        let state = &self.nodes[n].state;
        let needs_compacted_entries =
            common_prefix_len(&state.log, leader_log).min(last_sent_index) < snapshot.last_index;
        (needs_compacted_entries && snapshot.last_index > state.snapshot_index).then_some(snapshot)
    }

    pub(super) fn install_snapshot(&mut self, n: usize, log: &[Entry], snapshot: Snapshot) {
        let state = &mut self.nodes[n].state;
        if !state.log.starts_with(log) {
            (state.log, state.first_changed_index) = (log.to_vec(), Some(log.len() + 1));
        }
        (state.snapshot_index, state.commit_index) =
            (snapshot.last_index, state.commit_index.max(snapshot.last_index));
        self.nodes[n].snapshot = snapshot;
        if self.nodes[n].state.last_applied < snapshot.last_index {
            self.restore_snapshot(n, snapshot);
        }
        if !self.bug_triggers(InjectedBug::AcknowledgesBeforeFsync) {
            self.persist_snapshot(n);
        }
    }

    pub(super) fn restore_snapshot(
        &mut self,
        n: usize,
        Snapshot { last_index: index, state_hash: hash }: Snapshot,
    ) {
        let hash = hash ^ u64::from(self.bug_triggers(InjectedBug::RestoresWrongState)) << 40;
        let applied_index = index - usize::from(self.bug_triggers(InjectedBug::RestoresWrongAppliedIndex));
        self.history.push(Event::SnapshotRestored { node: n, index, applied_index, state_hash: hash });
        (self.nodes[n].state.last_applied, self.nodes[n].state_hash) = (index, hash);
    }

    /// Compacts the node's applied entries into a snapshot, and persists it if `persists_snapshot` is set.
    pub(super) fn compact(&mut self, n: usize, persists_snapshot: bool) {
        let node = &mut self.nodes[n];
        let index = node.state.last_applied;
        if index > node.state.snapshot_index && index <= node.state.log.len() {
            (node.snapshot, node.state.snapshot_index) =
                (Snapshot { last_index: index, state_hash: node.state_hash }, index);
            if persists_snapshot {
                self.persist_snapshot(n);
            }
            self.record_step(n);
        }
    }

    /// Persists node `n`'s in-memory snapshot. Entries on disk after the snapshot are kept only if the
    /// log on disk starts with the entries that the snapshot covers.
    pub(super) fn persist_snapshot(&mut self, n: usize) {
        let drops_suffix = self.bug_triggers(InjectedBug::SnapshotDropsLogSuffix);
        let node = &mut self.nodes[n];
        let log = node.state.log[..node.state.snapshot_index].to_vec();
        let kept_suffix = node.disk_log.strip_prefix(&log[..]).filter(|_| !drops_suffix);
        let log_suffix = kept_suffix.unwrap_or_default().to_vec();
        // To vary the histories, some snapshot writes also rewrite the second half of the log suffix.
        let rewrite_from = if kept_suffix.is_none() || log_suffix.len() % 2 == 1 {
            Some(log.len() + 1 + log_suffix.len() / 2)
        } else {
            None
        };
        node.disk_log = [&log[..], &log_suffix].concat();
        node.disk_snapshot = node.snapshot;
        self.history.push(Event::SnapshotPersisted { node: n, log, log_suffix, rewrite_from });
    }

    /// Gives a follower a snapshot of a log that no node ever had.
    pub(super) fn fabricate_snapshot(&mut self, n: usize) {
        let state = &mut self.nodes[n].state;
        if state.role == Role::Leader || state.log.is_empty() {
            return;
        }
        let (mut log, installs_in_memory) = (state.log.clone(), state.term.is_multiple_of(2));
        log.last_mut().expect("it has one").term += 1000;
        if installs_in_memory {
            (state.snapshot_index, state.first_changed_index, state.log) =
                (log.len(), Some(log.len() + 1), log);
        } else {
            self.history.push(Event::SnapshotPersisted {
                node: n,
                log,
                log_suffix: vec![],
                rewrite_from: None,
            });
        }
    }
}
