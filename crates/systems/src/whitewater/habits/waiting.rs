//! The requests that wait at a node. An outage leaves thousands of them, so a step looks only at those that are due.

use crate::whitewater::Server;
use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};
use std::ops::RangeInclusive;
use whitewater_check::types::{Command, Index, Nanos, NodeId};
use whitewater_scenario::draws::mix;
use whitewater_sim::contract_types::NotLeader;
use whitewater_sim::effects::Effects;

#[derive(Clone, Copy, Debug)]
pub(super) struct WaitingRequest {
    pub command: Command,
    /// The node that has forwarded it, at which the client waits.
    pub follower: Option<NodeId>,
    /// Which of the client's attempts this is, if the client cancels one when it makes the next.
    pub attempt: Option<u32>,
    pub stage: Stage,
    /// When the node replies if the request is applied, and otherwise gives up.
    pub due: Nanos,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// The node knows no leader.
    Held {
        read_only: bool,
    },
    /// The same, and it looks for one again only at this time.
    Sleeping {
        read_only: bool,
        until: Nanos,
    },
    /// The leader has been given the request.
    Submitted,
    Appended(Index),
    Applied(Index),
}

impl WaitingRequest {
    pub(super) fn new(
        command: Command,
        follower: Option<NodeId>,
        stage: Stage,
        timeout: Nanos,
        effects: &Effects<'_, Server>,
    ) -> Self {
        let due = effects.clock().saturating_add(timeout);
        Self { command, follower, attempt: effects.cancellable_attempt(command), stage, due }
    }

    pub(super) fn is_cancelled(&self, effects: &Effects<'_, Server>) -> bool {
        self.attempt.is_some_and(|attempt| effects.cancellable_attempt(self.command) != Some(attempt))
    }

    /// What identifies the event that the request waits for, if that is not a time.
    fn key(&self) -> Option<u64> {
        match self.stage {
            Stage::Submitted => Some(self.command.word()),
            Stage::Appended(index) => Some(index),
            Stage::Held { .. } | Stage::Sleeping { .. } | Stage::Applied(_) => None,
        }
    }

    fn next_look(&self) -> Nanos {
        if let Stage::Sleeping { until, .. } = self.stage { until.min(self.due) } else { self.due }
    }
}

pub(super) fn refuse(command: Command, effects: &mut Effects<'_, Server>) {
    effects.refuse(command, NotLeader { hint: None });
}

/// When a request needs attention, and its number. Requests are numbered from 1 as they are inserted.
type Rank = Reverse<(Nanos, usize)>;

#[derive(Clone, Copy, Debug)]
struct Slot {
    /// `None` once it has been removed.
    request: Option<WaitingRequest>,
    /// The number of the previous request in the same bucket.
    previous: usize,
}

/// Requests in the order in which they need attention. Unlike a tree, it allocates only to grow.
#[derive(Debug, Default)]
pub(super) struct RequestQueue {
    /// The requests after the first `dropped_count`, by number.
    slots: VecDeque<Slot>,
    dropped_count: usize,
    /// It may have ranks of removed requests, but not on top.
    ranks: BinaryHeap<Rank>,
    /// A hash table of the keys: the number of the latest request in each bucket.
    buckets: Vec<usize>,
    /// A buffer for [`Self::retain_keys`].
    selection: BinaryHeap<Rank>,
}

impl RequestQueue {
    pub(super) fn insert(&mut self, request: WaitingRequest) {
        self.slots.push_back(Slot { request: Some(request), previous: 0 });
        self.ranks.push(Reverse((request.next_look(), self.dropped_count + self.slots.len())));
        let mut first_unlisted = self.slots.len() - 1;
        if self.buckets.len() < self.slots.len() {
            self.buckets = vec![0; 2 * self.slots.len()];
            first_unlisted = 0;
        }
        for position in first_unlisted..self.slots.len() {
            if let Some(bucket) =
                self.slots[position].request.and_then(|request| self.bucket_of(request.key()?))
            {
                self.slots[position].previous = self.buckets[bucket];
                self.buckets[bucket] = self.dropped_count + position + 1;
            }
        }
    }

    pub(super) fn next_look(&self) -> Option<Nanos> {
        self.ranks.peek().map(|Reverse((time, _))| *time)
    }

    /// Removes the first request that needs attention by `time`, and drops the cancelled ones before it.
    pub(super) fn pop_until(&mut self, time: Nanos, effects: &Effects<'_, Server>) -> Option<WaitingRequest> {
        while let Some(&Reverse((due, number))) = self.ranks.peek()
            && due <= time
        {
            let request = self.request(number).expect("the top rank is that of a waiting request");
            self.remove(number);
            if !request.is_cancelled(effects) {
                return Some(request);
            }
        }
        None
    }

    pub(super) fn pop(&mut self, effects: &Effects<'_, Server>) -> Option<WaitingRequest> {
        self.pop_until(Nanos::MAX, effects)
    }

    /// Visits the requests with these keys in the order of the queue, and removes those that are not to be kept.
    pub(super) fn retain_keys(
        &mut self,
        keys: RangeInclusive<u64>,
        mut keep: impl FnMut(&WaitingRequest) -> bool,
    ) {
        for key in keys {
            self.select(key);
        }
        while let Some(Reverse((_, number))) = self.selection.pop() {
            if !keep(&self.request(number).expect("a request is selected once")) {
                self.remove(number);
            }
        }
    }

    fn select(&mut self, key: u64) {
        let mut number = self.bucket_of(key).map_or(0, |bucket| self.buckets[bucket]);
        while let Some(Slot { request, previous }) = self.slot(number) {
            if let Some(request) = request.filter(|request| request.key() == Some(key)) {
                self.selection.push(Reverse((request.next_look(), number)));
            }
            number = previous;
        }
    }

    fn bucket_of(&self, key: u64) -> Option<usize> {
        (mix(key, 0) as usize).checked_rem(self.buckets.len())
    }

    fn slot(&self, number: usize) -> Option<Slot> {
        Some(self.slots[number.checked_sub(self.dropped_count + 1)?])
    }

    fn request(&self, number: usize) -> Option<WaitingRequest> {
        self.slot(number)?.request
    }

    fn remove(&mut self, number: usize) {
        self.slots[number - self.dropped_count - 1].request = None;
        while self.slots.front().is_some_and(|slot| slot.request.is_none()) {
            self.slots.pop_front();
            self.dropped_count += 1;
        }
        while self.ranks.peek().is_some_and(|Reverse((_, number))| self.request(*number).is_none()) {
            self.ranks.pop();
        }
    }
}
