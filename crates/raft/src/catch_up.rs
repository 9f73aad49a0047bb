//! Tracks followers that catch up from a chunked snapshot, and decides when the leader may compact its log.
//!
//! Under load, a leader can take snapshots faster than it can send one. If it compacted on schedule, the
//! follower would need another snapshot after each one. So the leader postpones compaction while the follower
//! receives the snapshot and then the entries after it. It stops waiting for a follower that falls silent or
//! does not gain on the log, which it measures in rounds as in thesis §4.2.1.

use alloc::vec::Vec;

use crate::progress::Partial;
use crate::types::{Index, NodeId, Snapshot};

/// The chunked snapshots in flight.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Pieces {
    /// The snapshot that this node is receiving.
    pub(crate) incoming: Option<Partial>,
    /// Empty unless this node leads.
    receivers: Vec<Receiver>,
}

/// A follower that was sent a chunk and has not caught up since.
#[derive(Clone, Copy, Debug, Hash)]
struct Receiver {
    node: NodeId,
    sent: Partial,
    /// Heartbeats left until the follower counts as silent. 0 before its first reply.
    patience: u32,
    /// The index that ends the current round. The first round is the snapshot.
    goal: Index,
    /// The number of applied entries that the follower lacked when the round began.
    lag: u64,
}

impl Pieces {
    pub(crate) fn forget_receivers(&mut self) {
        self.receivers.clear();
    }

    pub(crate) fn retain_receivers(&mut self, keep: impl Fn(NodeId) -> bool) {
        self.receivers.retain(|receiver| keep(receiver.node));
    }

    pub(crate) fn is_sending(&self, snapshot: &Snapshot) -> bool {
        self.receivers.iter().any(|receiver| receiver.sent.snapshot == *snapshot)
    }

    /// Returns true if compaction must wait for a follower.
    pub(crate) fn holds_log(&self) -> bool {
        self.receivers.iter().any(|receiver| receiver.patience > 0)
    }

    pub(crate) fn heartbeat(&mut self) {
        for receiver in &mut self.receivers {
            receiver.patience = receiver.patience.saturating_sub(1);
        }
    }

    /// The snapshot to send to a follower. Once the follower responds, the leader finishes the snapshot
    /// that it has begun, even if it has a newer one.
    pub(crate) fn next_for(&self, to: NodeId, match_index: Index, latest: Snapshot) -> Partial {
        let continues = |Receiver { node, sent, patience, .. }: &&Receiver| {
            *node == to && (sent.arrived > 0 || *patience > 0) && sent.snapshot.last_index > match_index
        };
        let begun = self.receivers.iter().find(continues);
        begun.map_or(Partial { snapshot: latest, arrived: 0 }, |receiver| receiver.sent)
    }

    /// Records that a chunk of this snapshot was sent.
    pub(crate) fn sent(&mut self, node: NodeId, sent: Partial) {
        let new = Receiver { node, sent, patience: 0, goal: sent.snapshot.last_index, lag: u64::MAX };
        match self.receivers.iter_mut().find(|receiver| receiver.node == node) {
            Some(known) => *known = Receiver { patience: known.patience, ..new },
            None => self.receivers.push(new),
        }
    }

    /// Records a reply to a chunk of any snapshot, and returns the snapshot that the follower is being sent.
    pub(crate) fn replied(&mut self, from: NodeId, patience: u32) -> Option<&mut Partial> {
        let receiver = self.receivers.iter_mut().find(|receiver| receiver.node == from)?;
        receiver.patience = patience;
        Some(&mut receiver.sent)
    }

    /// Records that a follower's matchIndex has advanced.
    #[inline]
    pub(crate) fn advanced(&mut self, from: NodeId, match_index: Index, last_applied: Index, patience: u32) {
        if !self.receivers.is_empty() {
            self.receivers.retain_mut(|receiver| {
                receiver.node != from || receiver.advance(match_index, last_applied, patience)
            });
        }
    }
}

impl Receiver {
    /// Returns false if the follower has caught up, or has finished a round without reducing its lag.
    fn advance(&mut self, match_index: Index, last_applied: Index, patience: u32) -> bool {
        self.patience = patience;
        if match_index < self.goal {
            return true;
        }
        let lag = last_applied.saturating_sub(match_index);
        let gains = (1..self.lag).contains(&lag);
        (self.goal, self.lag) = (last_applied, lag);
        gains
    }
}
