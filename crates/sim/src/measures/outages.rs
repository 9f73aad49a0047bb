//! Measures what clients see: the latency of each request, and the outages.
//!
//! An outage is a period in which a client of the workload is waiting and no write is acknowledged. While
//! only reads are waiting, the answer to a read ends it too, or a workload without writes would be one long
//! outage. A request that a later one has overtaken does not prolong an outage, because the cluster has since been seen
//! to work. The cluster's start-up is left out: a request counts from its first attempt after that.

use std::ops::Range;
use whitewater_check::types::Nanos;
use whitewater_scenario::measure::Histogram;
use whitewater_scenario::plan::{ClientPlan, DEFAULT_CLIENT_TIMEOUT};

/// A request that has no answer yet.
#[derive(Clone, Copy, Debug)]
struct Wait {
    sent_at: Nanos,
    /// `None` until the request counts.
    counts_from: Option<Nanos>,
    is_read: bool,
    /// The position in the scenario's `clients`. A scripted request has none: it is never retried, so its wait is no sign of
    /// an outage.
    group: Option<usize>,
}

/// A histogram of the lengths of periods, and the longest of them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Durations {
    pub histogram: Histogram,
    pub longest: Option<Range<Nanos>>,
}

impl Durations {
    pub(super) fn add(&mut self, period: Range<Nanos>) {
        let length = period.end - period.start;
        if self.histogram.max().is_none_or(|max| length > max) {
            self.longest = Some(period);
        }
        self.histogram.add(length);
    }

    /// Removes all periods, keeping the allocation.
    pub(super) fn take_cleared(&mut self) -> Self {
        self.histogram.clear();
        Self { histogram: std::mem::take(&mut self.histogram), longest: None }
    }
}

/// When the workload's latest request of one kind began to count, and the latest request whose answer overtakes that kind.
#[derive(Clone, Copy, Debug, Default)]
struct Latest {
    sent: Option<Nanos>,
    /// How many of the requests from that instant still wait. They do not overtake each other.
    waiting: u32,
    answered: Option<Nanos>,
}

impl Latest {
    fn begin_wait(&mut self, time: Nanos) {
        if self.sent < Some(time) {
            (self.sent, self.waiting) = (Some(time), 0);
        }
        self.waiting += u32::from(self.sent == Some(time));
    }

    fn end_wait(&mut self, counts_from: Option<Nanos>) {
        self.waiting -= u32::from(self.sent == counts_from);
    }

    /// If the latest request was abandoned, falls back on those that still wait, which may all be overtaken.
    fn forget_abandoned(&mut self, waits: &[Option<Wait>], is_read: bool) {
        if self.waiting == 0 {
            self.sent = None;
            let waits = waits.iter().flatten().filter(|wait| wait.group.is_some() && wait.is_read == is_read);
            waits.filter_map(|wait| wait.counts_from).for_each(|time| self.begin_wait(time));
        }
    }

    fn is_overtaken(self) -> bool {
        self.sent < self.answered || self.sent == self.answered && self.waiting == 0
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct OutageTracker {
    pub latencies: Durations,
    /// The outages above the threshold.
    pub outages: Durations,
    /// The same outages, if the run keeps its trace or outline.
    pub periods: Option<Vec<Range<Nanos>>>,
    /// It may be below the threshold.
    pub longest_outage: Range<Nanos>,
    /// When the start-up ended.
    pub measured_from: Option<Nanos>,
    /// When faults first left no quorum during the start-up.
    pub blocked_at: Option<Nanos>,
    pub had_requests: bool,
    /// All requests, scripted ones and those of the start-up included.
    pub request_count: u64,
    /// The waits of the requests that had no result within their client's timeout.
    pub unanswered: Durations,
    /// How many requests that were first sent after the start-up have been answered.
    answer_count: u64,
    /// Whether an outage above the threshold was cut off by the end of the run.
    pub ends_in_outage: bool,
    threshold: Nanos,
    /// The timeout of each group of clients.
    timeouts: Vec<Nanos>,
    /// Indexed by session.
    waits: Vec<Option<Wait>>,
    /// The number of the workload's waiting requests that count, and how many of them are writes.
    waiting_count: u32,
    waiting_write_count: u32,
    latest_write: Latest,
    latest_read: Latest,
    outage_start: Option<Nanos>,
    /// For each group of clients, when the requests began to count that it has abandoned since it was last served.
    abandoned: Vec<Vec<Nanos>>,
}

impl OutageTracker {
    /// Prepares for another run, keeping the allocations.
    pub(super) fn reset(&mut self, threshold: Nanos, clients: &[ClientPlan]) {
        self.timeouts.clear();
        self.timeouts.extend(clients.iter().map(|group| group.timeout));
        self.waits.clear();
        self.abandoned.iter_mut().for_each(Vec::clear);
        *self = Self {
            threshold,
            timeouts: std::mem::take(&mut self.timeouts),
            latencies: self.latencies.take_cleared(),
            outages: self.outages.take_cleared(),
            unanswered: self.unanswered.take_cleared(),
            waits: std::mem::take(&mut self.waits),
            abandoned: std::mem::take(&mut self.abandoned),
            ..Self::default()
        };
    }

    pub(super) fn has_waiting_clients(&self) -> bool {
        self.waiting_count > 0
    }

    /// Faults have not delayed a first election that is won by `usual_end`.
    pub(super) fn on_election(&mut self, now: Nanos, usual_end: Nanos) {
        match (self.measured_from, self.blocked_at) {
            (Some(_), _) => {}
            (None, Some(blocked_at)) if now > usual_end => self.give_up_on_start_up(blocked_at),
            (None, _) => {
                self.measured_from = Some(now);
                self.abandoned.iter_mut().for_each(Vec::clear);
            }
        }
    }

    /// Ends the start-up at `start`. Every waiting request counts, but not for the time before that.
    fn give_up_on_start_up(&mut self, start: Nanos) {
        self.measured_from = Some(start);
        self.abandoned.iter_mut().flatten().for_each(|sent_at| *sent_at = start.max(*sent_at));
        self.outage_start = self.abandoned.iter().flatten().copied().min();
        for session in 0..self.waits.len() {
            if let Some(wait) = self.waits[session] {
                self.begin_to_count(session, wait.sent_at.max(start));
            }
        }
    }

    pub(super) fn on_request(&mut self, session: u32, is_read: bool, group: Option<usize>, now: Nanos) {
        if self.waits.len() <= session as usize {
            self.waits.resize(session as usize + 1, None);
        }
        self.waits[session as usize] = Some(Wait { sent_at: now, counts_from: None, is_read, group });
        self.request_count += 1;
        if let Some(group) = group {
            self.had_requests = true;
            self.abandoned.resize_with(self.abandoned.len().max(group + 1), Vec::new);
        }
        self.on_attempt(session, now);
    }

    pub(super) fn on_attempt(&mut self, session: u32, now: Nanos) {
        if self.measured_from.is_some() {
            self.begin_to_count(session as usize, now);
        }
    }

    fn begin_to_count(&mut self, session: usize, time: Nanos) {
        let Some(wait) = self.waits[session].as_mut().filter(|wait| wait.counts_from.is_none()) else {
            return;
        };
        wait.counts_from = Some(time);
        if wait.group.is_some() {
            self.waiting_count += 1;
            self.waiting_write_count += u32::from(!wait.is_read);
            let latest = if wait.is_read { &mut self.latest_read } else { &mut self.latest_write };
            latest.begin_wait(time);
            self.outage_start = Some(self.outage_start.map_or(time, |start| start.min(time)));
        }
    }

    /// Ends a request's wait. Returns the time from which it counts, if it does.
    fn end_wait(&mut self, session: u32) -> Option<Nanos> {
        let wait = self.waits.get_mut(session as usize)?.take()?;
        if wait.group.is_some() && wait.counts_from.is_some() {
            self.waiting_count -= 1;
            self.waiting_write_count -= u32::from(!wait.is_read);
            let latest = if wait.is_read { &mut self.latest_read } else { &mut self.latest_write };
            latest.end_wait(wait.counts_from);
        }
        wait.counts_from
    }

    pub(super) fn on_answer(&mut self, session: u32, is_read: bool, now: Nanos) {
        // The backlog of the start-up would raise the throughput above what the clients offer.
        let wait = self.waits.get(session as usize).copied().flatten();
        self.answer_count +=
            u64::from(wait.is_some_and(|wait| wait.sent_at >= self.measured_from.unwrap_or(0)));
        let group = self.group_of(session);
        if let Some(start) = self.end_wait(session) {
            self.latencies.add(start..now);
            if now - start > self.timeout_of(group) {
                self.unanswered.add(start..now);
            }
            // A scripted request overtakes nothing: no further ones follow it to show when the next outage begins.
            if group.is_some() {
                self.latest_read.answered = self.latest_read.answered.max(Some(start));
                if !is_read {
                    self.latest_write.answered = self.latest_write.answered.max(Some(start));
                }
            }
        }
        // Clients in another region, or at another node, may still be cut off.
        if let Some(group) = group.filter(|group| !self.abandoned[*group].is_empty()) {
            let is_own_write =
                |wait: &Wait| wait.group == Some(group) && !wait.is_read && wait.counts_from.is_some();
            if !is_read || !self.waits.iter().flatten().any(is_own_write) {
                self.count_abandoned(group, now);
            }
        }
        if !is_read || !self.awaits_write() {
            self.end_outage(now);
        }
    }

    /// Returns true if a write is waiting that is not overtaken. The latest write is overtaken last.
    fn awaits_write(&self) -> bool {
        self.waiting_write_count > 0 && !self.latest_write.is_overtaken()
    }

    fn awaits_read(&self) -> bool {
        self.waiting_count > self.waiting_write_count && !self.latest_read.is_overtaken()
    }

    /// Records that a scripted request was refused, which has no latency and will never have a result.
    pub(super) fn on_final_refusal(&mut self, session: u32, now: Nanos) {
        if let Some(start) = self.end_wait(session) {
            self.unanswered.add(start..now);
        }
    }

    /// A scripted client never times out, so it is held to the default.
    fn timeout_of(&self, group: Option<usize>) -> Nanos {
        group.map_or(DEFAULT_CLIENT_TIMEOUT, |group| self.timeouts[group])
    }

    fn group_of(&self, session: u32) -> Option<usize> {
        self.waits.get(session as usize)?.as_ref()?.group
    }

    /// An abandoned request counts until its group is served. Otherwise no latency could exceed the client's patience.
    pub(super) fn on_abandoned(&mut self, session: u32, now: Nanos) {
        // A scripted request just stays unanswered.
        let Some(group) = self.group_of(session) else { return };
        if self.measured_from.is_none() {
            // The request counts only if no leader is elected first.
            let wait = self.waits[session as usize].take();
            self.abandoned[group].extend(wait.map(|wait| wait.sent_at));
        } else if let Some(start) = self.end_wait(session) {
            self.abandoned[group].push(start);
            if self.waiting_count == 0 {
                self.count_abandoned(group, now);
                self.end_outage(now);
            }
        }
    }

    fn count_abandoned(&mut self, group: usize, now: Nanos) {
        for start in self.abandoned[group].drain(..) {
            self.latencies.add(start..now);
            self.unanswered.add(start..now);
        }
    }

    fn end_outage(&mut self, now: Nanos) {
        if let Some(start) = self.outage_start {
            if now - start > self.longest_outage.end - self.longest_outage.start {
                self.longest_outage = start..now;
            }
            if now - start > self.threshold {
                self.outages.add(start..now);
                if let Some(periods) = &mut self.periods {
                    periods.push(start..now);
                }
            }
        }
        if self.awaits_write() {
            self.latest_write.forget_abandoned(&self.waits, false);
        }
        if self.awaits_read() {
            self.latest_read.forget_abandoned(&self.waits, true);
        }
        self.outage_start = (self.awaits_write() || self.awaits_read()).then_some(now);
    }

    pub(super) fn answers_per_second(&self, now: Nanos) -> u64 {
        let measured_time = now - self.measured_from.unwrap_or(0);
        (u128::from(self.answer_count) * 1_000_000_000).checked_div(measured_time.into()).unwrap_or(0) as u64
    }

    /// Counts whatever is unfinished with the time that it has taken.
    pub(super) fn finish(&mut self, now: Nanos) {
        if self.measured_from.is_none() {
            self.give_up_on_start_up(0);
        }
        for wait in self.waits.iter().flatten() {
            let Some(start) = wait.counts_from else { continue };
            self.latencies.add(start..now);
            if now - start > self.timeout_of(wait.group) {
                self.unanswered.add(start..now);
            }
        }
        for group in 0..self.abandoned.len() {
            self.count_abandoned(group, now);
        }
        self.ends_in_outage = self.outage_start.is_some_and(|start| now - start > self.threshold);
        self.end_outage(now);
    }
}
