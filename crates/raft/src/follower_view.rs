//! The only code that changes a leader's view of a follower. In a debug build, each change asserts that
//! matchIndex < nextIndex <= the leader's last index + 1, and that matchIndex has not fallen.

use crate::effects::Effects;
use crate::features::{Features, Time};
use crate::node::Node;
use crate::progress::{Mode, Progress};
use crate::resend_timer::{Load, ResendTimer};
use crate::rules::FeatureRules;
use crate::types::Index;

/// One follower's [`Progress`] and, with flow control, its resend timer.
pub(crate) struct FollowerView<'a, C> {
    progress: &'a mut Progress,
    timer: Option<&'a mut ResendTimer>,
    last_index: Index,
    now: Time,
    features: &'a Features,
    rules: &'a FeatureRules<C>,
    /// False if the node has a planted bug, which breaks the invariants on purpose.
    #[cfg(debug_assertions)]
    is_checked: bool,
}

/// What a rejection means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rejection {
    /// It answers a request that no longer matters.
    Stale,
    /// Its request may have overtaken earlier entries, which are not overdue.
    Early,
    /// The follower needs earlier entries.
    Current,
}

impl<C> Node<C> {
    #[inline(always)]
    pub(crate) fn follower(&mut self, slot: usize) -> FollowerView<'_, C> {
        FollowerView {
            progress: &mut self.state.progress[slot],
            timer: self.resend_timers.get_mut(slot),
            last_index: self.state.log.last_index(),
            now: self.now,
            features: &self.features,
            rules: &self.feature_rules,
            #[cfg(debug_assertions)]
            is_checked: self.invariant_checker.is_enabled(),
        }
    }

    /// Forgets all that an earlier term has shown, because other leaders may have changed the logs.
    pub(crate) fn reset_followers(&mut self) {
        self.state.progress.fill(Progress::new(self.state.log.last_index()));
        if self.features.flow_control {
            self.resend_timers.clear();
            self.resend_timers.resize(self.state.voters.len(), ResendTimer::NEW);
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
            let timer = |slot: &Option<usize>| self.resend_timers.get((*slot)?).copied();
            self.resend_timers =
                old_slots.iter().map(|slot| timer(slot).unwrap_or(ResendTimer::NEW)).collect();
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
    pub(crate) fn on_entries_sent(&mut self, after: Index, last_sent: Index, out: &impl Effects<C>) {
        self.change(|progress| progress.record_sent(last_sent));
        if let Some(timer) = self.timer.as_mut().filter(|_| last_sent > after) {
            timer.on_entries_sent(self.now, (after, last_sent), || out.log_bytes(after, last_sent));
            if timer.take_single_flight() {
                self.pause();
            }
        }
    }

    /// Records that a snapshot was sent whole, and that entries may follow it at once.
    pub(crate) fn on_snapshot_sent(&mut self, last_index: Index) {
        self.change(|progress| progress.record_sent(last_index));
    }

    /// Records that a chunk of the snapshot that ends at `last_index` was sent.
    pub(crate) fn on_chunk_sent(&mut self, last_index: Index, is_resend: bool) {
        self.pause();
        match &mut self.timer {
            Some(timer) if is_resend && timer.has_chunk_in_flight() => {
                timer.on_resend(self.now, 0, self.features)
            }
            Some(timer) => timer.start(self.now, (0, last_index), Load::Chunk),
            None => {}
        }
    }

    pub(crate) fn on_chunk_acknowledged(&mut self) {
        if let Some(timer) = &mut self.timer {
            timer.finish(self.now, self.features);
        }
    }

    /// Sends no new entries until the follower has acknowledged all before them, or a snapshot.
    pub(crate) fn pause(&mut self) {
        self.change(|progress| progress.mode = Mode::Probe);
    }

    /// Records that the logs match up to `match_index`. Returns true if that is news.
    #[inline(always)]
    pub(crate) fn on_accepted(&mut self, match_index: Index, out: &impl Effects<C>) -> bool {
        let was_probing = self.progress.mode == Mode::Probe;
        let has_advanced = self.change(|progress| progress.accept(match_index));
        if was_probing {
            self.time_acceptance_of_probe(match_index, has_advanced, out);
        } else if has_advanced {
            self.time_progress(match_index, true, out);
        }
        has_advanced
    }

    fn time_acceptance_of_probe(&mut self, match_index: Index, has_advanced: bool, out: &impl Effects<C>) {
        let is_streaming = self.progress.mode == Mode::Replicate;
        let flight = self.timer.as_ref().and_then(|timer| timer.entries_in_flight());
        // A heartbeat has ended the probe. The probe's own entries may still be on their way.
        if let Some(flight) = flight.filter(|flight| is_streaming && flight.after == match_index)
            && self.progress.match_index == match_index
            && !self.are_entries_overdue()
        {
            return self.change(|progress| progress.record_sent(flight.last_index));
        }
        let Some(timer) = self.timer.as_mut().filter(|_| has_advanced) else { return };
        if is_streaming {
            timer.on_caught_up();
        }
        // While probing, nextIndex is only a guess. Entries before it are in flight only if the last flight began before it.
        let has_sent =
            is_streaming || flight.is_some_and(|flight| flight.after < self.progress.prev_log_index());
        self.time_progress(match_index, has_sent, out);
    }

    /// `has_sent` says whether the entries before nextIndex were sent. They are then the next flight.
    #[inline(always)]
    fn time_progress(&mut self, match_index: Index, has_sent: bool, out: &impl Effects<C>) {
        let Some(timer) = &mut self.timer else { return };
        let last_sent = self.progress.prev_log_index();
        if timer.on_progress(self.now, match_index, self.features) && has_sent && last_sent > match_index {
            let bytes = out.log_bytes(match_index, last_sent);
            timer.start(self.now, (match_index, last_sent), Load::Entries { bytes });
        }
    }

    /// Records the first reply after a long silence.
    pub(crate) fn on_return(&mut self) {
        if let Some(timer) = &mut self.timer {
            timer.on_return(self.now);
        }
    }

    /// Decides what the rejection of the request with this `prev_log_index` means. After an early one, the follower is sent
    /// nothing new until it has the entries up to there, because it would reject that too.
    pub(crate) fn on_rejected(&mut self, prev_log_index: Index) -> Rejection {
        // A follower rejects a request of an earlier term in the current one. The leader's log may have been longer then.
        if prev_log_index > self.last_index && self.rules.ignores_rejections_beyond_log {
            return Rejection::Stale;
        }
        let flight = self.timer.as_ref().and_then(|timer| timer.entries_in_flight());
        let is_cheap =
            self.timer.as_ref().is_some_and(|timer| timer.is_resend_cheap(self.now, self.features));
        // The acknowledgement of the overtaken entries may have arrived first.
        if is_cheap && self.progress.mode == Mode::Replicate && prev_log_index == self.progress.match_index {
            return Rejection::Current;
        }
        if flight.is_some_and(|flight| prev_log_index > flight.after.max(self.progress.match_index)) {
            // The stream has already gone back beyond this request.
            if prev_log_index > self.progress.prev_log_index() {
                return Rejection::Stale;
            }
            if is_cheap || self.are_entries_overdue() {
                return Rejection::Current;
            }
            if self.change(|progress| progress.back_up(prev_log_index + 1))
                && let Some(timer) = &mut self.timer
            {
                timer.on_gap();
            }
            return Rejection::Early;
        }
        if self.progress.is_current_rejection(prev_log_index) { Rejection::Current } else { Rejection::Stale }
    }

    /// Probes from `next_index`, after a current rejection. Returns true if that is before the last request.
    pub(crate) fn probe_from(&mut self, next_index: Index) -> bool {
        let has_decreased = self.change(|progress| progress.back_up(next_index));
        if let Some(timer) = self.timer.as_mut().filter(|_| has_decreased) {
            match timer.entries_in_flight() {
                Some(flight) if next_index > flight.after => {
                    timer.on_resend(self.now, next_index - 1, self.features)
                }
                // The logs differ before the flight.
                Some(_) => timer.cancel(),
                None => {}
            }
        }
        has_decreased
    }

    /// Forgets what the follower has acknowledged, and probes its log from `last_index` backwards.
    pub(crate) fn reset(&mut self, last_index: Index) {
        *self.progress = Progress::new(last_index);
        if let Some(timer) = &mut self.timer {
            timer.cancel();
        }
    }

    pub(crate) fn on_heartbeat(&mut self, reply_time: Time) {
        if let Some(timer) = &mut self.timer {
            timer.on_heartbeat(reply_time);
        }
    }

    /// Returns true if a heartbeat should ask whether the follower has all that it was sent. If not, it must name only
    /// acknowledged entries, because it may overtake the others.
    pub(crate) fn should_inquire(&mut self) -> bool {
        let is_overdue = self.are_entries_overdue();
        if is_overdue && let Some(timer) = &mut self.timer {
            timer.on_inquiry();
        }
        is_overdue
    }

    fn are_entries_overdue(&self) -> bool {
        self.timer.as_ref().is_none_or(|timer| timer.is_overdue(self.now, self.features))
            || !self.rules.waits_for_entries_in_flight
    }

    /// Returns true if the follower still lacked its chunk at `reply_time`, long after that was sent.
    pub(crate) fn is_chunk_overdue(&self, reply_time: Time) -> bool {
        // A late or duplicate reply can end the flight. Without one, nothing else would ever send a chunk again.
        let Some(timer) = self.timer.as_ref().filter(|timer| timer.has_chunk_in_flight()) else {
            return true;
        };
        let (waited, timeout) = timer.wait_at(reply_time, self.features);
        // The rule takes 32 bits.
        let scaled = |time: Time| u32::try_from(time / ((timeout >> 31) + 1)).unwrap_or(u32::MAX);
        (self.rules.resends_chunk)(scaled(waited), scaled(timeout).max(1))
    }
}
