//! The part of flow control that raft-rs leaves to the application: how large a message is, when a snapshot has
//! failed, and when to compact the log. Only scenarios with `capacity` use it.

use crate::adapters::raft_rs::{SNAPSHOT_TIMEOUT_TICKS, TICKS_PER_HEARTBEAT};
use raft::eraftpb::{Message, MessageType};
use raft::{Progress, ProgressState};
use std::collections::BTreeMap;
use whitewater_check::types::Index;
use whitewater_sim::effects::Sizes;

/// The limits of etcd's server: the bytes in a message, and the entries kept for slow followers.
const MAX_SIMULATED_BYTES_PER_APPEND: u64 = 1 << 20;
pub(super) const MAX_CATCH_UP_ENTRIES: u64 = 5_000;
/// About the size of one of the adapter's entries, as the crate counts it.
pub(super) const ENCODED_ENTRY_BYTES: u64 = 14;
/// A peer that has been silent for this long is taken to be down.
const MAX_SILENT_TICKS: u64 = 20 * TICKS_PER_HEARTBEAT;
/// Replies to earlier heartbeats can span two snapshot timeouts.
const MAX_ANSWERED_TIMEOUTS: u32 = 2;

pub(super) fn max_size_per_msg(sizes: Sizes) -> u64 {
    MAX_SIMULATED_BYTES_PER_APPEND / sizes.entry * ENCODED_ENTRY_BYTES
}

#[derive(Debug, Default)]
pub(super) struct FlowControl {
    peers: BTreeMap<u64, Peer>,
}

#[derive(Debug, Default)]
struct Peer {
    last_heard_tick: u64,
    /// The number of snapshot timeouts in which the peer has replied, but not to its snapshot.
    answered_timeout_count: u32,
}

impl FlowControl {
    pub(super) fn on_message(&mut self, message: &Message, progress: Option<&Progress>, tick: u64) {
        // A peer that still waits for its snapshot also sends vote requests.
        if !matches!(message.msg_type, MessageType::MsgHeartbeatResponse | MessageType::MsgAppendResponse) {
            return;
        }
        let peer = self.peers.entry(message.from).or_default();
        if progress.is_none_or(|progress| progress.state != ProgressState::Snapshot) {
            peer.answered_timeout_count = 0;
        } else if tick / SNAPSHOT_TIMEOUT_TICKS > peer.last_heard_tick / SNAPSHOT_TIMEOUT_TICKS {
            peer.answered_timeout_count += 1;
        }
        peer.last_heard_tick = tick;
    }

    /// A real transport knows when a transfer fails. Here, heartbeats queue behind a snapshot, so a peer that keeps
    /// answering them has lost it.
    pub(super) fn has_lost_snapshot(&self, id: u64) -> bool {
        self.peers.get(&id).is_some_and(|peer| peer.answered_timeout_count > MAX_ANSWERED_TIMEOUTS)
    }

    /// Whether compacting up to `index` would force another snapshot on a peer that is catching up.
    pub(super) fn needs_entry(&self, id: u64, progress: &Progress, index: Index, tick: u64) -> bool {
        let is_up = self.peers.get(&id).is_some_and(|peer| tick - peer.last_heard_tick < MAX_SILENT_TICKS);
        progress.matched < index && (is_up || progress.state == ProgressState::Snapshot)
    }
}
