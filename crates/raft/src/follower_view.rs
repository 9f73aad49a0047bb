//! The only code that changes a leader's view of a follower. In a debug build, each change asserts that
//! matchIndex < nextIndex <= the leader's last index + 1, and that matchIndex has not fallen.

use core::mem;

use crate::effects::Effects;
use crate::link::{Link, Order};
use crate::node::Node;
use crate::progress::{Mode, Progress};
use crate::rules::Rules;
use crate::types::Index;

/// Less than this part of the window costs about as much as the heartbeat that asks for it, so its copies need no backoff. It is
/// 128 bytes of the default window. A driver that cannot measure its commands makes the window smaller instead.
const TINY_FLIGHTS_PER_WINDOW: u64 = 1 << 15;

/// A needless copy of more than this part of the window can delay the next messages by heartbeat intervals, which looks like
/// further losses. It is 256 KiB of the default window.
const LARGE_FLIGHTS_PER_WINDOW: u64 = 16;

/// What a leader does about a rejection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rejection {
    /// Nothing: the request no longer matters, or may have overtaken slow data.
    Ignored,
    /// The leader asks about the same index again. Any further rejection confirms this one.
    Unconfirmed,
    /// The stream continues from matchIndex.
    Rewound,
    /// The leader probes from an earlier index.
    NeedsProbe,
}

/// One follower's [`Progress`] and, with flow control, its link.
pub(crate) struct FollowerView<'a, C> {
    progress: &'a mut Progress,
    link: Option<&'a mut Link>,
    last_index: Index,
    window_bytes: u64,
    rules: &'a Rules<C>,
    /// False if the node has a planted bug, which breaks the invariants on purpose.
    #[cfg(debug_assertions)]
    is_checked: bool,
}

impl<C> Node<C> {
    #[inline(always)]
    pub(crate) fn follower(&mut self, slot: usize) -> FollowerView<'_, C> {
        FollowerView {
            progress: &mut self.state.progress[slot],
            link: self.links.get_mut(slot),
            last_index: self.state.log.last_index(),
            window_bytes: self.features.max_bytes_in_flight,
            rules: &self.rules,
            #[cfg(debug_assertions)]
            is_checked: self.invariant_checker.is_enabled(),
        }
    }

    /// Forgets all that an earlier term has shown, because other leaders may have changed the logs.
    pub(crate) fn reset_followers(&mut self) {
        self.state.progress.fill(Progress::new(self.state.log.last_index()));
        if self.features.flow_control {
            self.links.clear();
            self.links.resize(self.state.voters.len(), Link::default());
        }
    }

    /// Prepares the views for a new list of nodes. `old_slots` has the slot that each of them has now, if any.
    pub(crate) fn move_followers(&mut self, old_slots: &[Option<usize>]) {
        let new_progress = Progress::new(self.state.log.last_index());
        self.state.progress = old_slots
            .iter()
            .map(|slot| slot.map_or(new_progress, |slot| self.state.progress[slot]))
            .collect();
        if self.features.flow_control {
            let link = |slot: &Option<usize>| self.links.get((*slot)?).copied();
            self.links = old_slots.iter().map(|slot| link(slot).unwrap_or_default()).collect();
        }
    }

    /// Treats every follower's unacknowledged entries as lost.
    pub(crate) fn rewind_followers(&mut self) {
        for slot in 0..self.state.voters.len() {
            self.follower(slot).change(Progress::rewind);
        }
    }
}

impl<C> FollowerView<'_, C> {
    #[inline(always)]
    fn change<T>(&mut self, change: impl FnOnce(&mut Progress) -> T) -> T {
        #[cfg(debug_assertions)]
        let before = *self.progress;
        let result = change(self.progress);
        #[cfg(debug_assertions)]
        if self.is_checked && *self.progress != before {
            let Progress { match_index, next_index, .. } = *self.progress;
            assert!(
                before.match_index <= match_index
                    && match_index < next_index
                    && next_index <= self.last_index + 1,
                "{before:?} became {:?} in a log that ends at {}",
                self.progress,
                self.last_index
            );
        }
        result
    }

    /// Records that the entries after `after` and up to `last_sent` were sent.
    #[inline(always)]
    pub(crate) fn on_entries_sent(&mut self, after: Index, last_sent: Index) {
        self.change(|progress| progress.record_sent(last_sent));
        if let Some(link) = self.link.as_mut().filter(|_| last_sent > after) {
            link.last_sent = last_sent;
            if mem::take(&mut link.is_resending) {
                link.copy_end.get_or_insert(last_sent);
            }
        }
    }

    /// Records that a snapshot was sent whole, and that entries may follow it at once.
    pub(crate) fn on_snapshot_sent(&mut self, last_index: Index) {
        self.change(|progress| progress.record_sent(last_index));
        if let Some(link) = &mut self.link {
            link.drop_question();
        }
    }

    pub(crate) fn on_chunk_sent(&mut self) {
        // The follower cannot accept entries until the snapshot is complete.
        self.pause();
        if let Some(link) = &mut self.link {
            link.last_sent = 0;
            link.drop_question();
        }
    }

    /// Sends no new entries until the follower has acknowledged all before them, or a snapshot.
    pub(crate) fn pause(&mut self) {
        self.change(|progress| progress.mode = Mode::Probe);
    }

    /// Records that the logs match up to `match_index`. Returns true if that is news.
    #[inline(always)]
    pub(crate) fn on_accepted(&mut self, match_index: Index, out: &impl Effects<C>) -> bool {
        let before = *self.progress;
        let has_advanced = self.change(|progress| progress.accept(match_index));
        let Some(link) = &mut self.link else { return has_advanced };
        if has_advanced {
            link.on_progress(match_index);
        }
        if before.mode == Mode::Probe {
            let last_sent = link.last_sent;
            // The follower has answered a heartbeat that followed the probe, but not the probe. Ending it resends its entries.
            if match_index == before.prev_log_index() && last_sent > self.progress.match_index {
                link.entries.on_unanswered();
                if !self.try_resend(out) {
                    self.change(|progress| progress.record_sent(last_sent));
                }
            }
        }
        has_advanced
    }

    /// Handles the rejection of the request with this `prev_log_index`. `has_backlog` says that more than a message is unsent.
    pub(crate) fn on_rejected(
        &mut self,
        prev_log_index: Index,
        has_backlog: bool,
        out: &impl Effects<C>,
    ) -> Rejection {
        let progress = *self.progress;
        let probe_if = |is_needed| if is_needed { Rejection::NeedsProbe } else { Rejection::Ignored };
        let is_current = progress.is_current_rejection(prev_log_index);
        // A follower rejects a request of an earlier term in the current one. The leader's log may have been longer then.
        if prev_log_index > self.last_index {
            return probe_if(is_current && !self.rules.ignores_rejections_beyond_log);
        }
        let Some(link) = self.link.as_mut().filter(|_| progress.mode == Mode::Replicate) else {
            return probe_if(is_current);
        };
        // The follower has got further since, or the stream has already gone back beyond this request.
        if !(progress.match_index..progress.next_index).contains(&prev_log_index) {
            return Rejection::Ignored;
        }
        // Jitter lets a heartbeat overtake the message before it, and going back would repeat all later ones too. On an ordered
        // link, the rejection proves a loss, and asking again would only delay the repair.
        let is_first = !mem::replace(&mut link.has_rejected, true);
        let may_reorder = || match link.order {
            Order::Broken => true,
            Order::Kept => false,
            // A small copy does no harm, and shows reordering too.
            Order::Unknown | Order::InQuestion => {
                out.log_bytes(progress.match_index, progress.prev_log_index())
                    > self.window_bytes / LARGE_FLIGHTS_PER_WINDOW
            }
        };
        if is_first
            && prev_log_index <= link.last_asked
            && prev_log_index < progress.prev_log_index()
            && may_reorder()
        {
            if link.order == Order::Unknown {
                link.order = Order::InQuestion;
            }
            return Rejection::Unconfirmed;
        }
        if prev_log_index == progress.prev_log_index() || prev_log_index == link.last_asked {
            // The request was a heartbeat, which may have overtaken the entries.
            if is_current {
                link.entries.on_missing();
            }
            return probe_if(is_current && self.try_resend(out));
        }
        if link.entries.is_link_slow() {
            link.has_dropped_entries = true;
            return probe_if(is_current && self.try_resend(out));
        }
        link.on_resend();
        // The follower has dropped entries. A probe would stop the stream for a round trip, and the burst after it is the most
        // likely to be reordered. But a large backlog may fill the link, so it waits for a probe unless the gap has closed.
        let has_gap_closed = prev_log_index == progress.match_index;
        let is_backlog_large =
            has_backlog && out.log_bytes(progress.match_index, self.last_index) > self.window_bytes / 4;
        if (has_gap_closed || !is_backlog_large) && !link.has_rewound {
            link.has_rewound = true;
            self.change(Progress::rewind);
            return Rejection::Rewound;
        }
        probe_if(is_current)
    }

    /// Returns true, and records a resend, if one is due.
    fn try_resend(&mut self, out: &impl Effects<C>) -> bool {
        let Some(link) = &mut self.link else { return true };
        let is_due = link.entries.waited() >= link.entries.max_wait()
            || out.log_bytes(self.progress.match_index, link.last_sent)
                <= self.window_bytes / TINY_FLIGHTS_PER_WINDOW
            || !self.rules.waits_for_entries_in_flight;
        if is_due {
            link.has_dropped_entries = false;
            link.on_resend();
        }
        is_due
    }

    /// Probes from `next_index`, after a current rejection. Returns true if that is before the last request.
    pub(crate) fn probe_from(&mut self, next_index: Index) -> bool {
        self.change(|progress| progress.back_up(next_index))
    }

    /// Forgets what the follower has acknowledged, and probes its log from `last_index` backwards.
    pub(crate) fn reset(&mut self, last_index: Index) {
        *self.progress = Progress::new(last_index);
        if let Some(link) = &mut self.link {
            **link = Link::default();
        }
    }
}
