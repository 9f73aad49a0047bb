//! Explains nodes that are slow rather than wrong: events that queue behind fsyncs, and followers that receive
//! entries more slowly than the leader appends them. No step is blamed for either.

use crate::recording::Moment;
use crate::why::explainer::Explainer;
use crate::why::format::{format_millis, pluralize};
use crate::why::priority::Priority;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_sim::decoded::Payload;
use whitewater_sim::trace::RecordKind;

/// The trend of a follower is not reported if the leader appended nothing for more than 1/`IDLE_DIVISOR` of
/// the period.
const IDLE_DIVISOR: u64 = 4;

impl Explainer<'_> {
    /// The moment since which a node's inbox has been non-empty, if that is longer ago than an election
    /// timeout.
    pub(in crate::why) fn backlogged_since(&self, node: NodeId, now: Moment) -> Option<Moment> {
        let lengths = self.recording.queue_lengths(node, now);
        let (since, _) = lengths.iter().rev().take_while(|(_, length)| *length > 0).last()?;
        (self.elapsed(*since, now) > self.recording.election_timeout_min()).then_some(*since)
    }

    /// The total time for which a node's inbox was empty between two moments.
    pub(in crate::why) fn idle_time(&self, node: NodeId, from: Moment, to: Moment) -> Nanos {
        let lengths = self.recording.queue_lengths(node, to);
        let ends = lengths.iter().skip(1).map(|(moment, _)| *moment).chain([to]);
        let busy = lengths.iter().zip(ends).filter(|((_, length), end)| *length > 0 && *end > from);
        let busy: Nanos = busy.map(|((start, _), end)| self.elapsed(from.max(*start), end)).sum();
        self.elapsed(from, to).saturating_sub(busy)
    }

    pub(in crate::why) fn elapsed(&self, from: Moment, to: Moment) -> Nanos {
        self.recording.moments()[to].time.saturating_sub(self.recording.moments()[from].time)
    }

    /// Reports the events that have been waiting for a node's disk.
    pub(in crate::why) fn report_backlog(&mut self, node: NodeId, now: Moment) {
        let Some(since) = self.backlogged_since(node, now) else { return };
        let Some(&(_, queued)) = self.recording.queue_lengths(node, now).last() else { return };
        let until = self.recording.trace_len(now);
        // Events also queue while a node is paused, which has its own line.
        let is_paused = self.last_record(node, RecordKind::Paused, 0, until)
            > self.last_record(node, RecordKind::Resumed, 0, until);
        if let Some(fsync) = self.last_record(node, RecordKind::Syncing, 0, until).filter(|_| !is_paused) {
            let text = format!(
                "{node} waits for an fsync, with {} queued behind it {} later; its queue has not been empty for {}",
                pluralize(queued as u64, "event", "events"),
                format_millis(self.recording.moments()[now].time - self.record(fsync).time),
                format_millis(self.elapsed(since, now))
            );
            let state = self.recording.state(node, now);
            let text =
                format!("{text} (commitIndex {}, lastApplied {})", state.commit_index, state.last_applied);
            self.add_line(Priority::BACKLOG, fsync, "", text);
        }
    }

    /// Reports a follower whose log grows between two moments, but more slowly than the leader's.
    pub(in crate::why) fn report_slow_follower(
        &mut self,
        leader: NodeId,
        follower: NodeId,
        from: Moment,
        to: Moment,
    ) {
        let recording = self.recording;
        let up_since = |node| {
            recording
                .history(node)
                .true_since(to, |state| state.up && state.life == recording.state(node, to).life)
        };
        let Some((leader_up_since, follower_up_since)) = up_since(leader).zip(up_since(follower)) else {
            return;
        };
        let term_start = recording
            .history(leader)
            .true_since(to, |state| state.term == recording.state(leader, to).term)
            .unwrap_or(to);
        let start = from.max(leader_up_since).max(follower_up_since).max(term_start);
        // The log of a node is known once its first step has ended.
        let Some(from) = self.steps_of(follower).find(|moment| (start..to).contains(moment)) else { return };
        let Some(to) = self.steps_of(follower).rev().find(|moment| *moment <= to) else { return };
        let last_index = |node, moment| recording.state(node, moment).last_index;
        let growth = |node| last_index(node, to).saturating_sub(last_index(node, from));
        let arrivals =
            self.records(recording.trace_len(from), recording.trace_len(to)).filter(|(_, record)| {
                (record.node, record.peer) == (follower, leader)
                    && matches!(record.what, RecordKind::Received(_))
            });
        let sizes = arrivals.filter_map(|(_, record)| {
            let Payload::AppendEntries { entries: entries @ 1.., .. } = record.event().payload()? else {
                return None;
            };
            Some(u64::from(entries))
        });
        let (batches, max_batch) =
            sizes.fold((0, 0), |(batches, max_batch), size| (batches + 1, size.max(max_batch)));
        let lag = last_index(leader, to).saturating_sub(last_index(follower, to));
        // Any follower trails by the entries in flight, so only a gap of several batches counts.
        if batches == 0 || growth(follower) == 0 || growth(follower) >= growth(leader) || lag <= 2 * max_batch
        {
            return;
        }
        // Once the clients have stopped, even a slow follower gains on the leader.
        let idle_since = recording
            .history(leader)
            .true_since(to, |state| state.last_index == last_index(leader, to))
            .unwrap_or(to);
        let trend = if self.elapsed(idle_since, to) > self.elapsed(from, to) / IDLE_DIVISOR {
            ""
        } else {
            " and falling back"
        };
        let text = format!(
            "{follower} is {} behind {leader}{trend}: in {} it gained {} from {batches} AppendEntries \
             of at most {}, while {leader} appended {}",
            pluralize(lag, "entry", "entries"),
            format_millis(self.elapsed(from, to)),
            growth(follower),
            pluralize(max_batch, "entry", "entries"),
            growth(leader)
        );
        self.add_step_line(Priority::BACKLOG, follower, to, "", text);
    }
}
