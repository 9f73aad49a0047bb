//! With flow control, what a leader remembers about the data that it has sent to a follower.

use core::mem;

use crate::chunk_window::ChunkWindow;
use crate::resends::Resends;
use crate::types::Index;

/// On a slow link, one more message may be in flight after this many acknowledgements. A larger step could waste a whole window.
const ACKNOWLEDGEMENTS_PER_MESSAGE: u32 = 16;

/// What the rejections of this term have shown about the order in which a link delivers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum Order {
    #[default]
    Unknown,
    /// The leader has asked again after a rejection, and the outcome decides.
    InQuestion,
    /// Those entries had to be resent.
    Kept,
    /// Entries have arrived after the follower had reported them missing.
    Broken,
}

/// With flow control, what a leader has sent to one follower, and what the replies have shown about the link.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(crate) struct Link {
    /// The last entry of the latest message that had any, or 0 after a chunk. While probing, nextIndex does not show it.
    pub(crate) last_sent: Index,
    /// The last index that a heartbeat has asked about. Its rejection does not show that any entries were rejected.
    pub(crate) last_asked: Index,
    /// The first entry that the follower lacked, according to its latest rejection.
    pub(crate) first_missing: Index,
    /// Whether the next entries that are sent are a copy.
    pub(crate) is_resending: bool,
    /// The last entry of the oldest copy that has not been acknowledged.
    pub(crate) copy_end: Option<Index>,
    /// Whether matchIndex has risen since the last heartbeat.
    pub(crate) has_advanced: bool,
    /// Whether the stream has gone back to matchIndex since that last rose.
    pub(crate) has_rewound: bool,
    /// Whether the follower has rejected a request since matchIndex last rose.
    pub(crate) has_rejected: bool,
    pub(crate) order: Order,
    /// Whether the follower has rejected entries that the leader has not resent, because the link is slow.
    pub(crate) has_dropped_entries: bool,
    /// The acknowledgements since the link was found slow, or since the follower last dropped entries there.
    acknowledgements: u32,
    pub(crate) entries: Resends,
    pub(crate) chunks: ChunkWindow,
}

impl Link {
    /// Records that entries are about to be sent again.
    pub(crate) fn on_resend(&mut self) {
        self.is_resending = true;
        if self.order == Order::InQuestion {
            self.order = Order::Kept;
        }
        self.entries.on_resend();
    }

    /// Records that the next progress will not show whether the missing entries were lost or late.
    pub(crate) fn drop_question(&mut self) {
        if self.order == Order::InQuestion {
            self.order = Order::Unknown;
        }
    }

    /// Records that matchIndex has risen.
    #[inline]
    pub(crate) fn on_progress(&mut self, match_index: Index) {
        self.has_advanced = true;
        self.has_rewound = false;
        self.has_rejected = false;
        let starts_over = mem::take(&mut self.has_dropped_entries) || self.entries.backoff() > 0;
        self.acknowledgements = if starts_over { 0 } else { self.acknowledgements.saturating_add(1) };
        // A copy would be acknowledged to its end. So missing entries that end sooner came in an earlier message.
        let is_before_copy =
            self.copy_end.is_some_and(|end| (self.first_missing..end).contains(&match_index));
        if is_before_copy || self.order == Order::InQuestion && match_index >= self.first_missing {
            self.order = Order::Broken;
        }
        // Entries before the missing ones may be acknowledged after the rejection, because they waited for an fsync.
        self.drop_question();
        self.entries.on_progress(is_before_copy);
        self.copy_end.take_if(|end| *end <= match_index);
    }

    /// On a slow link, how many full messages may be in flight when the next one is sent.
    #[inline]
    pub(crate) fn max_earlier_messages(&self) -> Option<u32> {
        if self.entries.backoff() > 0 {
            return Some(0);
        }
        self.entries.is_link_slow().then_some(self.acknowledgements / ACKNOWLEDGEMENTS_PER_MESSAGE)
    }
}
