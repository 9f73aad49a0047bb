//! Only an AppendEntries from the current leader, a granted vote and a new election restart the election timer (§5.2).
//! Other resets postpone the node that could win, which is slow but safe.
//!
//! The simulator's election timer shows each reset. A node's own timer is hidden, so a reset is inferred: the node waited
//! several times as long as any node that was left alone, and it refused a vote within each timeout.

use crate::departures::Departure;
use crate::finding::Findings;
use crate::state::timeouts::Timeouts;
use crate::types::{At, Nanos, NodeId};

/// The number of undisturbed timeouts after which the longest is taken to be at least half of the max.
const MIN_TIMEOUT_SAMPLES: u32 = 5;

#[derive(Clone, Debug, Default)]
pub(crate) struct TimerResetChecker {
    nodes: Vec<NodeWait>,
    /// The longest wait for an election timeout without a refusal, on the node's clock, and the number of such waits.
    longest_timeout: Nanos,
    timeout_count: u32,
}

#[derive(Clone, Copy, Debug, Default)]
struct NodeWait {
    /// The last step that must not reset the timer, and what it would mean if it did.
    idle_step: Option<(u32, Departure)>,
    /// The last time at which the timer may rightly have been reset, apart from the requests of leaders. `None` if
    /// that is unknown.
    started_at: Option<Nanos>,
    refusals: Option<Refusals>,
}

/// The votes that a follower has refused during one wait.
#[derive(Clone, Copy, Debug)]
struct Refusals {
    last: At,
    /// The longest part of the wait without a refusal.
    longest_gap: Nanos,
}

impl TimerResetChecker {
    pub(crate) fn reset(&mut self, node_count: usize) {
        self.nodes.clear();
        self.nodes.resize(node_count, NodeWait::default());
        self.longest_timeout = 0;
        self.timeout_count = 0;
    }

    /// Records an event that may rightly reset the node's timer.
    pub(crate) fn restart_wait(&mut self, node: NodeId, now: Nanos) {
        self.nodes[node.slot()] = NodeWait { started_at: Some(now), ..NodeWait::default() };
    }

    pub(crate) fn forget_wait(&mut self, node: NodeId) {
        self.nodes[node.slot()] = NodeWait::default();
    }

    /// Records that a follower handles an AppendEntries of an earlier term.
    pub(crate) fn on_stale_request(&mut self, at: At) {
        self.nodes[at.node.slot()].idle_step = Some((at.step, Departure::StaleRequestResetsTimer));
    }

    /// Records that a node which last heard from a leader at `heard_at` refuses a vote.
    pub(crate) fn on_refusal(&mut self, at: At, heard_at: Nanos, is_follower: bool) {
        let wait = self.wait_since(at.node, heard_at);
        let longest_gap = match wait.refusals {
            Some(Refusals { last, longest_gap }) => longest_gap.max(at.time - last.time),
            None => at.time - wait.started_at.unwrap_or(0),
        };
        wait.refusals = Some(Refusals { last: at, longest_gap });
        // A leader or a candidate that steps down commonly starts a new timer.
        wait.idle_step = is_follower.then_some((at.step, Departure::RefusalResetsTimer));
    }

    #[inline]
    pub(crate) fn on_timer_reset(&self, at: At, violations: &mut Findings) {
        if let Some((step, departure)) = self.nodes[at.node.slot()].idle_step
            && step == at.step
        {
            violations.departures.record(departure, at);
        }
    }

    /// Checks how long a node has waited before it requests votes or pre-votes.
    pub(crate) fn on_timeout(
        &mut self,
        at: At,
        heard_at: Nanos,
        timeouts: &Timeouts,
        violations: &mut Findings,
    ) {
        let wait = *self.wait_since(at.node, heard_at);
        let local = |duration| timeouts.local_duration(at.node, duration);
        // A shorter wait is no timeout, but the time between two requests of one election.
        let waited =
            wait.started_at.map(|time| at.time - time).filter(|waited| *waited >= timeouts.min(at.node));
        let Some(waited) = waited.and_then(local) else { return };
        let Some(Refusals { last, longest_gap }) = wait.refusals else {
            self.longest_timeout = self.longest_timeout.max(waited);
            self.timeout_count += 1;
            return;
        };
        if self.timeout_count >= MIN_TIMEOUT_SAMPLES
            && waited / 3 > self.longest_timeout
            && local(longest_gap.max(at.time - last.time)).is_some_and(|gap| gap / 2 <= self.longest_timeout)
        {
            violations.departures.record(Departure::RefusalResetsTimer, last);
        }
    }

    fn wait_since(&mut self, node: NodeId, heard_at: Nanos) -> &mut NodeWait {
        if self.nodes[node.slot()].started_at.is_some_and(|time| time < heard_at) {
            self.restart_wait(node, heard_at);
        }
        &mut self.nodes[node.slot()]
    }
}
