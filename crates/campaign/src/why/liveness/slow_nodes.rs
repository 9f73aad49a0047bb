//! Explains delays caused by nodes that are correct but slow: events that queue up behind fsyncs,
//! and followers that receive entries more slowly than the leader appends them. Neither case breaks
//! a rule, so no step is blamed.

use crate::recording::FrameIndex;
use crate::text::pluralize;
use crate::why::explainer::Explainer;
use crate::why::format::format_millis;
use crate::why::priority::Priority;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_sim::trace::RecordKind;

/// The explanation says that a slow follower is falling further behind only if the leader kept
/// appending entries. The leader may have been idle for at most the last 1/N of the measured period,
/// where N is this constant.
const LEADER_IDLE_FRACTION_DIVISOR: u64 = 4;

impl Explainer<'_> {
    /// If `node`'s inbox has been non-empty for longer than the minimum election timeout, returns the
    /// frame at which the inbox last became non-empty.
    pub(in crate::why) fn backlogged_since(&self, node: NodeId, frame: FrameIndex) -> Option<FrameIndex> {
        let inbox_lengths = self.recording.inbox_length_changes(node, frame);
        let (backlog_start, _) =
            inbox_lengths.iter().rev().take_while(|(_, inbox_len)| *inbox_len > 0).last()?;
        (self.time_between(*backlog_start, frame) > self.recording.election_timeout_min())
            .then_some(*backlog_start)
    }

    /// Returns the total time between two frames during which `node`'s inbox was empty.
    pub(in crate::why) fn inbox_idle_time(
        &self,
        node: NodeId,
        from_frame: FrameIndex,
        to_frame: FrameIndex,
    ) -> Nanos {
        let inbox_lengths = self.recording.inbox_length_changes(node, to_frame);
        let interval_ends = inbox_lengths.iter().skip(1).map(|(frame, _)| *frame).chain([to_frame]);
        let busy_intervals = inbox_lengths
            .iter()
            .zip(interval_ends)
            .filter(|((_, inbox_len), interval_end)| *inbox_len > 0 && *interval_end > from_frame);
        let busy_time: Nanos = busy_intervals
            .map(|((interval_start, _), interval_end)| {
                self.time_between(from_frame.max(*interval_start), interval_end)
            })
            .sum();
        self.time_between(from_frame, to_frame).saturating_sub(busy_time)
    }

    pub(in crate::why) fn time_between(&self, from_frame: FrameIndex, to_frame: FrameIndex) -> Nanos {
        self.recording.frames()[to_frame].time.saturating_sub(self.recording.frames()[from_frame].time)
    }

    /// Adds an explanation line if events have been queuing in `node`'s inbox behind fsyncs for longer
    /// than an election timeout.
    pub(in crate::why) fn report_inbox_backlog(&mut self, node: NodeId, frame: FrameIndex) {
        let Some(backlog_start) = self.backlogged_since(node, frame) else { return };
        let Some(&(_, queued_count)) = self.recording.inbox_length_changes(node, frame).last() else {
            return;
        };
        let end_pos = self.recording.trace_len(frame);
        // Events also queue up while a node is paused. The explanation shows the pause separately, so do
        // not attribute that backlog to an fsync.
        let is_paused = self.last_record_pos(node, RecordKind::Paused, 0, end_pos)
            > self.last_record_pos(node, RecordKind::Resumed, 0, end_pos);
        // A node that has taken steps since its last fsync is busy with something else.
        let is_current =
            |pos: &usize| self.record_at(*pos).step == self.recording.trace().last_step(node, end_pos);
        if let Some(fsync_pos) = self
            .last_record_pos(node, RecordKind::Syncing, 0, end_pos)
            .filter(|pos| !is_paused && is_current(pos))
        {
            let text = format!(
                "{node} waits for an fsync, with {} queued behind it {} later; its queue has not been empty for {}",
                pluralize(queued_count as u64, "event"),
                format_millis(self.recording.frames()[frame].time - self.record_at(fsync_pos).time),
                format_millis(self.time_between(backlog_start, frame))
            );
            let state = self.recording.state(node, frame);
            let text =
                format!("{text} (commitIndex {}, lastApplied {})", state.commit_index, state.last_applied);
            self.add_line(Priority::SLOW_NODE, fsync_pos, "", text);
        }
    }

    /// Adds an explanation line if `follower`'s log grew between two frames, but more slowly than
    /// `leader`'s log.
    pub(in crate::why) fn report_slow_follower(
        &mut self,
        leader: NodeId,
        follower: NodeId,
        start: FrameIndex,
        end: FrameIndex,
    ) {
        let recording = self.recording;
        let up_since = |node| {
            recording
                .history(node)
                .state_matches_since(end, |state| state.up && state.life == recording.state(node, end).life)
        };
        let Some((leader_up_since, follower_up_since)) = up_since(leader).zip(up_since(follower)) else {
            return;
        };
        let term_start = recording
            .history(leader)
            .state_matches_since(end, |state| state.term == recording.state(leader, end).term)
            .unwrap_or(end);
        let earliest_start = start.max(leader_up_since).max(follower_up_since).max(term_start);
        // A node's log is recorded only when a step ends, so measure between the ends of the follower's
        // steps.
        let Some(start) = self.step_end_frames(follower).find(|frame| (earliest_start..end).contains(frame))
        else {
            return;
        };
        let Some(end) = self.step_end_frames(follower).rev().find(|frame| *frame <= end) else {
            return;
        };
        let last_index = |node, frame| recording.state(node, frame).last_index;
        let log_growth = |node| last_index(node, end).saturating_sub(last_index(node, start));
        let arrivals =
            self.records(recording.trace_len(start), recording.trace_len(end)).filter(|(_, record)| {
                (record.node, record.peer) == (follower, leader)
                    && matches!(record.what, RecordKind::Received(_))
            });
        let batch_sizes = arrivals.filter_map(|(_, record)| self.fields.read(record).entry_count());
        let (batch_count, max_batch_size) = batch_sizes
            .fold((0, 0), |(batch_count, max_batch_size), batch_size| {
                (batch_count + 1, batch_size.max(max_batch_size))
            });
        let entries_behind = last_index(leader, end).saturating_sub(last_index(follower, end));
        // Even a healthy follower lags by the entries in flight, so report only a lag of more than two
        // batches.
        if batch_count == 0
            || log_growth(follower) == 0
            || log_growth(follower) >= log_growth(leader)
            || entries_behind <= 2 * max_batch_size
        {
            return;
        }
        // Once the leader stops appending, even a slow follower catches up, so the follower is no longer
        // "falling further behind".
        let leader_idle_since = recording
            .history(leader)
            .state_matches_since(end, |state| state.last_index == last_index(leader, end))
            .unwrap_or(end);
        let trend_clause = if self.time_between(leader_idle_since, end)
            > self.time_between(start, end) / LEADER_IDLE_FRACTION_DIVISOR
        {
            ""
        } else {
            " and falling further behind"
        };
        let cut_clause = self.describe_cuts(leader, follower, start, end);
        let text = format!(
            "{follower} is {} behind {leader}{trend_clause}: in {} it gained {} from {batch_count} AppendEntries \
             of at most {}, while {leader} appended {}{cut_clause}",
            pluralize(entries_behind, "entry"),
            format_millis(self.time_between(start, end)),
            pluralize(log_growth(follower), "entry"),
            pluralize(max_batch_size, "entry"),
            log_growth(leader)
        );
        self.add_step_line(Priority::SLOW_NODE, follower, end, "", text);
    }

    /// A follower that was cut off lags without being slow.
    fn describe_cuts(
        &self,
        leader: NodeId,
        follower: NodeId,
        start: FrameIndex,
        end: FrameIndex,
    ) -> &'static str {
        let mut records = self.records(self.recording.trace_len(start), self.recording.trace_len(end));
        let was_cut = records.any(|(_, record)| {
            matches!(record.what, RecordKind::Cut(_))
                && [(leader, follower), (follower, leader)].contains(&(record.node, record.peer))
        });
        if was_cut { "; a partition dropped messages between them" } else { "" }
    }
}
