//! Tracks followers that catch up from a chunked snapshot, and decides when the leader may compact its log.
//!
//! Under load, a leader can take snapshots faster than it can send one. If it compacted on schedule,
//! the follower would need another snapshot after each one. So the leader postpones compaction while
//! the follower receives the snapshot and the entries after it. It stops waiting if the follower
//! stops responding or does not reduce its lag, which is measured in rounds as in thesis §4.2.1.
//!
//! A leader with flow control never postpones compaction. `flow_control.rs` uses these records to keep entries instead.

use alloc::vec::Vec;

use crate::progress::PartialSnapshot;
use crate::types::{Index, NodeId, Snapshot};

/// The snapshots that this node is currently sending or receiving in chunks.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct SnapshotTransfers {
    /// The snapshot that this node is receiving.
    pub(crate) incoming: Option<PartialSnapshot>,
    /// The followers that are catching up from a snapshot. Empty unless this node is the leader.
    receivers: Vec<SnapshotReceiver>,
}

/// A follower that was sent a snapshot chunk and has not yet caught up with the leader's log.
#[derive(Clone, Copy, Debug, Hash)]
struct SnapshotReceiver {
    node: NodeId,
    partial_snapshot: PartialSnapshot,
    /// Heartbeats left until the follower counts as unresponsive. 0 before its first reply.
    heartbeats_until_timeout: u32,
    /// The log index at which the current catch-up round ends. For the first round, this is the last
    /// index of the snapshot.
    target_index: Index,
    /// The number of applied entries that the follower lacked when the round began.
    lag_entries: u64,
    /// With flow control, true until the snapshot is acknowledged.
    is_in_flight: bool,
}

impl SnapshotTransfers {
    pub(crate) fn clear_receivers(&mut self) {
        self.receivers.clear();
    }

    pub(crate) fn retain_receivers(&mut self, should_keep: impl Fn(NodeId) -> bool) {
        self.receivers.retain(|receiver| should_keep(receiver.node));
    }

    pub(crate) fn is_sending(&self, snapshot: &Snapshot) -> bool {
        self.in_flight().any(|(_, sent)| sent == *snapshot)
    }

    /// With flow control, the unacknowledged snapshots and their receivers.
    pub(crate) fn in_flight(&self) -> impl Iterator<Item = (NodeId, Snapshot)> {
        let receivers = self.receivers.iter().filter(|receiver| receiver.is_in_flight);
        receivers.map(|receiver| (receiver.node, receiver.partial_snapshot.snapshot))
    }

    /// The part of a snapshot that `node` has received, if one is being sent to it.
    pub(crate) fn sent_to(&self, node: NodeId) -> Option<PartialSnapshot> {
        self.receivers.iter().find(|receiver| receiver.node == node).map(|receiver| receiver.partial_snapshot)
    }

    /// Returns true if the leader must postpone log compaction, because a responsive follower is still
    /// catching up from a snapshot.
    pub(crate) fn blocks_compaction(&self) -> bool {
        self.receivers.iter().any(|receiver| receiver.heartbeats_until_timeout > 0)
    }

    pub(crate) fn on_heartbeat(&mut self) {
        for receiver in &mut self.receivers {
            receiver.heartbeats_until_timeout = receiver.heartbeats_until_timeout.saturating_sub(1);
        }
    }

    /// Returns the snapshot to send to a follower. Once the follower has replied, the leader finishes
    /// the transfer in progress, even if it has a newer snapshot.
    pub(crate) fn snapshot_for(
        &self,
        to: NodeId,
        match_index: Index,
        latest_snapshot: Snapshot,
    ) -> PartialSnapshot {
        let is_resumable =
            |SnapshotReceiver {
                 node, partial_snapshot, heartbeats_until_timeout: heartbeats_left, ..
             }: &&SnapshotReceiver| {
                // Send the latest snapshot instead if the follower has never replied (it may be down), or if
                // the follower's log has already reached the snapshot in progress.
                *node == to
                    && (partial_snapshot.arrived > 0 || *heartbeats_left > 0)
                    && partial_snapshot.snapshot.last_index > match_index
            };
        let ongoing_transfer = self.receivers.iter().find(is_resumable);
        ongoing_transfer.map_or(PartialSnapshot { snapshot: latest_snapshot, arrived: 0 }, |receiver| {
            receiver.partial_snapshot
        })
    }

    /// Records that the leader sent `node` a chunk of `partial_snapshot`, and starts tracking that
    /// follower if it is not tracked yet.
    pub(crate) fn record_chunk_sent(
        &mut self,
        node: NodeId,
        partial_snapshot: PartialSnapshot,
        has_flow_control: bool,
    ) {
        let known_receiver = self.receivers.iter_mut().find(|receiver| receiver.node == node);
        let new_receiver = SnapshotReceiver {
            node,
            partial_snapshot,
            heartbeats_until_timeout: 0,
            target_index: partial_snapshot.snapshot.last_index,
            lag_entries: u64::MAX,
            is_in_flight: has_flow_control,
        };
        match known_receiver {
            // Only a reply extends the timeout. Otherwise resending to a dead follower would block
            // compaction forever.
            Some(known_receiver) => {
                *known_receiver = SnapshotReceiver {
                    heartbeats_until_timeout: known_receiver.heartbeats_until_timeout,
                    ..new_receiver
                }
            }
            None => self.receivers.push(new_receiver),
        }
    }

    /// Records a follower's reply to a snapshot chunk, which restarts the follower's timeout. Returns
    /// the snapshot that is being sent to the follower, which may differ from the one in the reply.
    pub(crate) fn record_chunk_reply(
        &mut self,
        from: NodeId,
        timeout_heartbeats: u32,
    ) -> Option<&mut PartialSnapshot> {
        let receiver = self.receivers.iter_mut().find(|receiver| receiver.node == from)?;
        receiver.heartbeats_until_timeout = timeout_heartbeats;
        Some(&mut receiver.partial_snapshot)
    }

    /// Records that a follower's matchIndex has advanced. The leader stops postponing compaction for a
    /// follower that has caught up, or whose lag is not shrinking.
    #[inline]
    pub(crate) fn record_follower_progress(
        &mut self,
        from: NodeId,
        match_index: Index,
        last_applied: Index,
        timeout_heartbeats: u32,
    ) {
        if !self.receivers.is_empty() {
            self.receivers.retain_mut(|receiver| {
                receiver.node != from
                    || receiver.record_match_index(match_index, last_applied, timeout_heartbeats)
            });
        }
    }
}

impl SnapshotReceiver {
    /// Restarts the follower's timeout, and starts a new catch-up round if it has finished the current
    /// one. Returns false if it has caught up, or has finished a round without reducing its lag.
    fn record_match_index(
        &mut self,
        match_index: Index,
        last_applied: Index,
        timeout_heartbeats: u32,
    ) -> bool {
        self.heartbeats_until_timeout = timeout_heartbeats;
        self.is_in_flight &= match_index < self.partial_snapshot.snapshot.last_index;
        // The lag is only compared at the end of a round (thesis §4.2.1).
        if match_index < self.target_index {
            return true;
        }
        let lag_entries = last_applied.saturating_sub(match_index);
        // A lag of 0 means that the follower has caught up, so compaction need not wait any longer.
        let is_lag_shrinking = (1..self.lag_entries).contains(&lag_entries);
        (self.target_index, self.lag_entries) = (last_applied, lag_entries);
        is_lag_shrinking
    }
}
