//! The requests that wait at a node. An outage leaves thousands of them, so a step looks only at those that are due.

use crate::whitewater::Server;
use std::collections::VecDeque;
use whitewater_check::types::{Command, Index, Nanos, NodeId};
use whitewater_sim::effects::Effects;

/// When a node gives up on a request: etcd's default request timeout, and Consul's `rpc_hold_timeout`.
const REQUEST_TIMEOUT: Nanos = 7_000_000_000;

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
        effects: &Effects<'_, Server>,
    ) -> Self {
        let due = effects.clock().saturating_add(REQUEST_TIMEOUT);
        Self { command, follower, attempt: effects.cancellable_attempt(command), stage, due }
    }

    pub(super) fn is_cancelled(&self, effects: &Effects<'_, Server>) -> bool {
        self.attempt.is_some_and(|attempt| effects.cancellable_attempt(self.command) != Some(attempt))
    }

    fn next_look(&self) -> Nanos {
        if let Stage::Sleeping { until, .. } = self.stage { until.min(self.due) } else { self.due }
    }
}

/// Requests in the order in which they need attention.
#[derive(Debug, Default)]
pub(super) struct RequestQueue(VecDeque<WaitingRequest>);

impl RequestQueue {
    pub(super) fn insert(&mut self, request: WaitingRequest) {
        let position = self.0.partition_point(|other| other.next_look() <= request.next_look());
        self.0.insert(position, request);
    }

    pub(super) fn next_look(&self) -> Option<Nanos> {
        self.0.front().map(WaitingRequest::next_look)
    }

    /// Removes the first request that needs attention by `time`, and drops the cancelled ones before it.
    pub(super) fn pop_until(&mut self, time: Nanos, effects: &Effects<'_, Server>) -> Option<WaitingRequest> {
        while self.next_look()? <= time {
            if let Some(request) = self.0.pop_front().filter(|request| !request.is_cancelled(effects)) {
                return Some(request);
            }
        }
        None
    }

    pub(super) fn pop(&mut self, effects: &Effects<'_, Server>) -> Option<WaitingRequest> {
        self.pop_until(Nanos::MAX, effects)
    }

    pub(super) fn retain(&mut self, keep: impl FnMut(&WaitingRequest) -> bool) {
        self.0.retain(keep);
    }
}
