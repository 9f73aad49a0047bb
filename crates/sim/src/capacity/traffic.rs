//! Counts what one node is sent and installs, to say why it does not catch up.

use whitewater_check::observe::{Kind, MessageInfo};
use whitewater_check::types::{Index, Term};

/// How often in a row one chunk has been sent. Chunk 0 is a whole snapshot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ChunkRepeats {
    pub count: u64,
    pub chunk: u32,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct InboundTraffic {
    pub entry_bytes: u64,
    pub entry_count: u64,
    /// The entries whose index had been sent before.
    pub resent_entry_count: u64,
    /// The first index that was sent, and the one after the last.
    sent_indexes: (Index, Index),
    pub snapshot_bytes: u64,
    pub resent_snapshot_bytes: u64,
    /// The size of the largest chunk.
    pub chunk_bytes: u64,
    /// The most data in one message.
    pub largest_message_bytes: u64,
    /// The number of snapshots that a sender has begun to send.
    pub transfer_count: u64,
    transfer_index: Option<Index>,
    pub highest_chunk: u32,
    latest_repeats: ChunkRepeats,
    pub most_repeats: ChunkRepeats,
    pub install_count: u64,
    /// The installed snapshots that were no newer than the one before.
    pub reinstall_count: u64,
    installed_index: Index,
    /// The messages that found a full buffer.
    pub overflow_count: u64,
    /// The data that began where that of the same leader's previous message did. Elections cannot explain it.
    pub duplicate_bytes: u64,
    latest_start: (Term, Index, Option<u32>),
}

/// The snapshots that a node has installed with no action of the scenario in between.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct InstallStreak {
    pub count: u64,
    action_count: u32,
}

impl InstallStreak {
    pub(crate) fn on_install(&mut self, action_count: u32) {
        *self =
            Self { count: if action_count == self.action_count { self.count + 1 } else { 1 }, action_count };
    }
}

impl InboundTraffic {
    #[inline]
    pub(crate) fn on_send(&mut self, info: &MessageInfo, payload_bytes: u64) {
        self.largest_message_bytes = self.largest_message_bytes.max(payload_bytes);
        if info.kind == Kind::InstallSnapshot {
            self.count_duplicate((info.term, info.prev_log_index, Some(info.entries)), payload_bytes);
            self.on_chunk(info.prev_log_index, info.entries, payload_bytes);
        } else if info.kind == Kind::AppendEntries && info.entries > 0 {
            self.count_duplicate((info.term, info.prev_log_index, None), payload_bytes);
            let first = info.prev_log_index.saturating_add(1);
            let (end, (sent_first, sent_end)) =
                (first.saturating_add(info.entries.into()), self.sent_indexes);
            self.resent_entry_count += end.min(sent_end).saturating_sub(first.max(sent_first));
            // After a jump, nothing shows that the entries in between were sent.
            let is_adjacent = first <= sent_end && end >= sent_first;
            self.sent_indexes =
                if is_adjacent { (first.min(sent_first), end.max(sent_end)) } else { (first, end) };
            self.entry_count += u64::from(info.entries);
            self.entry_bytes = self.entry_bytes.saturating_add(payload_bytes);
        }
    }

    fn count_duplicate(&mut self, start: (Term, Index, Option<u32>), bytes: u64) {
        if std::mem::replace(&mut self.latest_start, start) == start {
            self.duplicate_bytes = self.duplicate_bytes.saturating_add(bytes);
        }
    }

    fn on_chunk(&mut self, last_index: Index, chunk: u32, bytes: u64) {
        self.snapshot_bytes = self.snapshot_bytes.saturating_add(bytes);
        self.chunk_bytes = self.chunk_bytes.max(bytes);
        if self.transfer_index.replace(last_index) != Some(last_index) {
            self.transfer_count += 1;
            (self.highest_chunk, self.latest_repeats) = Default::default();
        } else if chunk <= self.highest_chunk {
            self.resent_snapshot_bytes = self.resent_snapshot_bytes.saturating_add(bytes);
        }
        let count = if self.latest_repeats.chunk == chunk { self.latest_repeats.count + 1 } else { 1 };
        (self.highest_chunk, self.latest_repeats) =
            (self.highest_chunk.max(chunk), ChunkRepeats { count, chunk });
        self.most_repeats = self.most_repeats.max(self.latest_repeats);
    }

    pub(crate) fn on_install(&mut self, last_index: Index) {
        self.install_count += 1;
        self.reinstall_count +=
            u64::from(last_index <= std::mem::replace(&mut self.installed_index, last_index));
    }
}
