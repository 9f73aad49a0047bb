//! With flow control, decides when data that a follower lacks is sent again.
//!
//! The rule: data is resent as soon as the reply to a later message shows that the follower lacks it. On an ordered link that
//! proves a loss, so lost entries cost a round trip and at most two heartbeat intervals. Silence never causes a resend.
//! Before it repeats several messages, the leader may ask once more, which costs another round trip: always on a link that has
//! reordered entries, and before a large copy until one such question has confirmed a loss.
//!
//! On a slow link, heartbeats may overtake the data, and a copy after each of them would flood the link. So there are two cases
//! in which the leader lets such replies pass, and a loss takes longer to repair.
//!
//! - Three copies have not helped. Each further one waits as long as all earlier ones, up to [`MAX_BACKOFF`].
//! - Data has arrived after the follower reported it missing. The leader then waits twice as long as that data took, plus
//!   [`MIN_PATIENCE`]. It forgets this when a copy arrives at once, or when nothing has been missing for four such waits, or
//!   for [`MAX_QUIET`].
//!
//! Data may overtake data on such a link too, and a follower drops all that does. So the leader starts with one message in
//! flight, adds others slowly, and starts over when the follower drops any.
//!
//! The rule is also slow on a busy link that reorders messages, if some data arrives in every heartbeat interval or two. That
//! looks like jitter, and the link can carry the data many times.
//!
//! There is no clock here. A wait counts the heartbeat intervals in which the follower has reported the data missing, so a
//! pause of either node, or a link that is down, does not lengthen it.

/// A link that has long lost all data, but no heartbeats, recovers within this many intervals.
const MAX_BACKOFF: u32 = 32;

/// The shortest wait on a slow link. It is also for how many intervals a link counts as slow after data was overtaken.
const MIN_PATIENCE: u32 = 8;

/// A slow link is forgotten after this many intervals without missing data, however slow it was.
const MAX_QUIET: u32 = 256;

/// A copy that is acknowledged within this many intervals has not queued behind the earlier ones.
const QUICK_COPY_INTERVALS: u32 = 3;

/// For how long one follower has lacked its entries or its chunk, and how long that may last.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(crate) struct Resends {
    /// The completed intervals since the follower's last progress in which it reported the data missing.
    missing_for: u32,
    /// What `missing_for` was at the last resend.
    resent_at: u32,
    is_missing_in_this_interval: bool,
    is_missing_since_resend: bool,
    /// For how many intervals heartbeats may overtake the data. It is rarely above 0 on an ordered link.
    patience: u32,
    /// The intervals without missing data since `patience` was set.
    quiet_for: u32,
}

impl Resends {
    pub(crate) fn on_heartbeat(&mut self) {
        if self.is_missing_in_this_interval {
            self.missing_for = self.missing_for.saturating_add(1);
        } else if self.missing_for == 0 {
            self.quiet_for = self.quiet_for.saturating_add(1);
            // The link may have become fast. If it has not, the copies that show this are gone before it is needed again.
            if self.quiet_for >= self.patience.saturating_mul(4).min(MAX_QUIET) {
                self.patience = 0;
            }
        }
        self.is_missing_in_this_interval = false;
    }

    /// Records that a later heartbeat was answered, but the data was not. Only its acknowledgement may have been lost.
    pub(crate) fn on_unanswered(&mut self) {
        self.is_missing_in_this_interval = true;
    }

    /// Records that the follower has rejected a heartbeat, because it lacks the data.
    pub(crate) fn on_missing(&mut self) {
        self.is_missing_in_this_interval = true;
        self.is_missing_since_resend = true;
    }

    pub(crate) fn on_resend(&mut self) {
        self.resent_at = self.missing_for;
        self.is_missing_since_resend = false;
    }

    /// Records that the follower has acknowledged new data. `is_before_copy` says that it was sent before any of the copies.
    #[inline]
    pub(crate) fn on_progress(&mut self, is_before_copy: bool) {
        // Jitter lets a heartbeat overtake data too, but only briefly. That may keep a link slow, and not make it so.
        let min_wait = if self.is_link_slow() { 0 } else { 2 };
        let was_overtaken = if is_before_copy && self.resent_at > 0 {
            self.missing_for >= min_wait
        } else {
            self.is_missing_since_resend && self.waited() >= min_wait
        };
        if was_overtaken {
            // If the last copy was quick, the earlier ones were lost. Even otherwise they may have been, so they count in part.
            let were_lost = !is_before_copy && self.waited() < QUICK_COPY_INTERVALS;
            let earlier = if were_lost { 0 } else { self.resent_at.min(MAX_BACKOFF.max(self.patience / 2)) };
            let took = self.waited() + earlier;
            // One small message must not make the leader impatient with the next large one.
            self.patience =
                took.saturating_mul(2).saturating_add(MIN_PATIENCE).max(self.patience - self.patience / 4);
            self.quiet_for = 0;
        } else if self.resent_at > 0 {
            // The copy arrived at once, so the link is fast, and waiting has only delayed the repair.
            self.patience = 0;
        }
        *self = Self { patience: self.patience, quiet_for: self.quiet_for, ..Self::default() };
    }

    pub(crate) fn missing_for(&self) -> u32 {
        self.missing_for
    }

    /// For how long the follower has reported the data missing since it was last sent.
    pub(crate) fn waited(&self) -> u32 {
        self.missing_for - self.resent_at
    }

    /// How long that may last.
    pub(crate) fn max_wait(&self) -> u32 {
        self.backoff().max(self.patience)
    }

    #[inline]
    pub(crate) fn backoff(&self) -> u32 {
        // A single lost copy is no sign of a slow link.
        if self.resent_at < 2 { 0 } else { self.resent_at.min(MAX_BACKOFF) }
    }

    /// Returns true if heartbeats may be overtaking the data.
    #[inline]
    pub(crate) fn is_link_slow(&self) -> bool {
        self.backoff() > 0 || self.patience > 0 && self.quiet_for < MIN_PATIENCE
    }
}
