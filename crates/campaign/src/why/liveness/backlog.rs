//! Explains nodes that are slow rather than wrong: events that queue behind fsyncs, and followers that receive
//! entries more slowly than the leader appends them. No step is blamed for either.

use crate::recording::Moment;
use crate::why::format::{count, millis};
use crate::why::priority::Priority;
use crate::why::slice::Slice;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_sim::decoded::Payload;
use whitewater_sim::trace::What;

/// The trend of a follower is not reported if the leader appended nothing for more than 1/`IDLE_DIVISOR` of
/// the period.
const IDLE_DIVISOR: u64 = 4;

impl Slice<'_> {
    /// Since when a node has had events waiting without a break, if that is longer than an election timeout.
    pub(in crate::why) fn backlogged_since(&self, node: NodeId, now: Moment) -> Option<Moment> {
        let lengths = self.film.queue_lengths(node, now);
        let (since, _) = lengths.iter().rev().take_while(|(_, length)| *length > 0).last()?;
        (self.elapsed(*since, now) > self.film.patience()).then_some(*since)
    }

    /// For how long a node had no event waiting, between two moments.
    pub(in crate::why) fn idle_time(&self, node: NodeId, from: Moment, to: Moment) -> Nanos {
        let lengths = self.film.queue_lengths(node, to);
        let ends = lengths.iter().skip(1).map(|(moment, _)| *moment).chain([to]);
        let busy = lengths.iter().zip(ends).filter(|((_, length), end)| *length > 0 && *end > from);
        let busy: Nanos = busy.map(|((start, _), end)| self.elapsed(from.max(*start), end)).sum();
        self.elapsed(from, to).saturating_sub(busy)
    }

    pub(in crate::why) fn elapsed(&self, from: Moment, to: Moment) -> Nanos {
        self.film.moments()[to].time.saturating_sub(self.film.moments()[from].time)
    }

    /// Reports the events that have been waiting for a node's disk.
    pub(in crate::why) fn backlog(&mut self, node: NodeId, now: Moment) {
        let Some(since) = self.backlogged_since(node, now) else { return };
        let Some(&(_, queued)) = self.film.queue_lengths(node, now).last() else { return };
        let until = self.film.noted(now);
        // Events also queue while a node is paused, which has its own line.
        let is_paused =
            self.last_record(node, What::Paused, 0, until) > self.last_record(node, What::Resumed, 0, until);
        if let Some(fsync) = self.last_record(node, What::Syncing, 0, until).filter(|_| !is_paused) {
            let text = format!(
                "{node} waits for an fsync, with {} queued behind it {} later; its queue has not been empty for {}",
                count(queued as u64, "event", "events"),
                millis(self.film.moments()[now].time - self.record(fsync).time),
                millis(self.elapsed(since, now))
            );
            let frame = self.film.frame(node, now);
            let text =
                format!("{text} (commitIndex {}, lastApplied {})", frame.commit_index, frame.last_applied);
            self.tell_of(Priority::BACKLOG, fsync, "", text);
        }
    }

    /// Reports a follower whose log grows between two moments, but more slowly than the leader's.
    pub(in crate::why) fn falls_behind(
        &mut self,
        leader: NodeId,
        follower: NodeId,
        from: Moment,
        to: Moment,
    ) {
        let film = self.film;
        let same_life = |node| film.reel(node).since(to, |it| it.up && it.life == film.frame(node, to).life);
        let Some((first, second)) = same_life(leader).zip(same_life(follower)) else { return };
        let leads = film.reel(leader).since(to, |it| it.term == film.frame(leader, to).term).unwrap_or(to);
        let start = from.max(first).max(second).max(leads);
        // The log of a node is known once its first step has ended.
        let Some(from) = self.steps_of(follower).find(|moment| (start..to).contains(moment)) else { return };
        let Some(to) = self.steps_of(follower).rev().find(|moment| *moment <= to) else { return };
        let last = |node, moment| film.frame(node, moment).last_index;
        let growth = |node| last(node, to).saturating_sub(last(node, from));
        let arrivals = self.records(film.noted(from), film.noted(to)).filter(|(_, it)| {
            (it.node, it.peer) == (follower, leader) && matches!(it.what, What::Received(_))
        });
        let sizes = arrivals.filter_map(|(_, it)| {
            let Payload::AppendEntries { entries: entries @ 1.., .. } = it.event().payload()? else {
                return None;
            };
            Some(u64::from(entries))
        });
        let (batches, largest) =
            sizes.fold((0, 0), |(batches, largest), size| (batches + 1, size.max(largest)));
        let behind = last(leader, to).saturating_sub(last(follower, to));
        // Any follower trails by the entries in flight, so only a gap of several batches counts.
        if batches == 0
            || growth(follower) == 0
            || growth(follower) >= growth(leader)
            || behind <= 2 * largest
        {
            return;
        }
        // Once the clients have stopped, even a slow follower gains on the leader.
        let idle = film.reel(leader).since(to, |it| it.last_index == last(leader, to)).unwrap_or(to);
        let trend = if self.elapsed(idle, to) > self.elapsed(from, to) / IDLE_DIVISOR {
            ""
        } else {
            " and falling back"
        };
        let text = format!(
            "{follower} is {} behind {leader}{trend}: in {} it gained {} from {batches} AppendEntries \
             of at most {}, while {leader} appended {}",
            count(behind, "entry", "entries"),
            millis(self.elapsed(from, to)),
            growth(follower),
            count(largest, "entry", "entries"),
            growth(leader)
        );
        self.tell(Priority::BACKLOG, follower, to, "", text);
    }
}
