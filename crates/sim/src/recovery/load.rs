//! The scenario's load in the first recovery stage: whether there is any, and whether it is too much.
//!
//! An overloaded cluster may rightly commit nothing for a long time. Stopping the clients would also hide a
//! cluster that their requests keep stuck. So the simulator throttles them: it drops only the requests that would
//! lengthen the backlog, and requires a commit once the leader gets writes again.

use crate::clients::Request;
use crate::recovery::Recovery;
use crate::recovery::allowances::Allowance;
use crate::recovery::diagnosis::{followers_blocking_commit, next_index_to_commit};
use crate::recovery::stage::RecoveryStage;
use crate::view::ClusterView;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, Nanos, NodeId, Term};
use whitewater_scenario::text::nodes_in_mask;

/// A cluster has no load after this many maximum election timeouts without a write.
const NO_LOAD_ELECTION_TIMEOUTS: Nanos = 3;

/// A cluster is overloaded if its followers would need more than this many maximum election timeouts to receive the
/// entries for the next commit.
const MAX_CATCH_UP_TIMEOUTS: u64 = 8;

/// A cluster is also overloaded if the log has grown by this many entries without a commit, and at that rate would
/// grow by `MAX_PROJECTED_LOG_GROWTH` more before the deadline. A long backlog is costly, because a stuck leader may
/// resend all of it with every heartbeat.
const MIN_OBSERVED_LOG_GROWTH: u64 = 1_000;
const MAX_PROJECTED_LOG_GROWTH: u64 = 10_000;

/// A throttled leader with this many uncommitted entries gets only one write per maximum election timeout.
const MAX_THROTTLED_ENTRIES: Index = 16;

/// Once faults end, the scenario's clients keep running for at most this many simulator events, or as
/// many events as the run had until then, whichever is greater.
const MAX_EVENTS_UNDER_LOAD: u64 = 200_000;

const BACKLOG_REASON: &str = "the load built a long backlog, and nothing was committed";
const OVERLOADED_REASON: &str = "the cluster was overloaded, and committed nothing under load";
pub(super) const STEP_LIMIT_REASON: &str =
    "nothing was committed under load before the stage reached its limit on steps";

/// What the simulator remembers about the load between its polls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct LoadState {
    /// The number of applied commands that the cluster must exceed. It excludes those that were in flight when
    /// the faults ended and, after an overload, those that were applied while the leader got no writes.
    pub(super) baseline_commits: Option<u64>,
    /// Why the clients are throttled, if they are.
    pub(super) overload_reason: Option<&'static str>,
    /// The number of simulator events in the run before the faults ended.
    events_before_stage: u64,
    /// The last index of the longest log when the faults ended.
    initial_last_index: Index,
    /// The highest index that any node had applied then.
    pub(super) initial_applied_index: Index,
    /// The leader at that time, and the last index that it had applied.
    pub(super) initial_leader: Option<(NodeId, Index)>,
    /// When a client last sent a write to the leader, or to any node while there was no leader.
    last_write_at: Option<Nanos>,
    /// When such a write last passed the throttle.
    last_admitted_at: Nanos,
    /// The busiest node's queued work at the previous poll, in nanoseconds.
    previous_queued_work_time: Option<Nanos>,
    /// The result of `count_missing_entries` at the previous poll.
    last_missing_entry_count: Option<(Term, u64)>,
}

impl Recovery {
    /// Records a client request for a live node during the recovery phase. Returns false if the throttle drops it.
    #[cold]
    pub(crate) fn admit_recovery_request(&mut self, view: &ClusterView<'_>, request: Request) -> bool {
        if view.environment.capacity.is_limited && !request.read_only && view.leader() == Some(request.to) {
            self.capacity_check.on_write(view.environment.now);
        }
        if self.stage != RecoveryStage::UnderLoad {
            return true;
        }
        let (now, state) = (view.environment.now, view.environment.observations[request.to.slot()]);
        // A client may keep retrying at a follower. Such requests give the leader nothing to commit.
        let counts_as_load = !request.read_only && (state.role == Role::Leader || view.leader().is_none());
        // Nor do those of a patient client at a deposed leader, which a standing fault keeps from learning the new term.
        if counts_as_load && view.leader().is_none_or(|leader| leader == request.to) {
            self.passive_stages.load.last_write_at = Some(now);
        }
        if !self.allows(view, Allowance::Overload) {
            return true;
        }
        let has_long_backlog = view.leader().is_some_and(|leader| {
            let leader_state = &view.environment.observations[leader.slot()];
            leader_state.last_index.saturating_sub(leader_state.commit_index) >= MAX_THROTTLED_ENTRIES
        });
        let is_write_due =
            now - self.passive_stages.load.last_admitted_at >= view.election_timeouts_to_nanos(1);
        if view.has_queued_work() || has_long_backlog && (request.read_only || !is_write_due) {
            return false;
        }
        if counts_as_load {
            self.passive_stages.load.last_admitted_at = now;
            self.passive_stages.load.baseline_commits.get_or_insert(view.environment.counters.commits);
        }
        true
    }

    /// Returns true if no client has sent the leader a write recently, or in the whole of a short stage.
    pub(super) fn has_no_load(&self, view: &ClusterView<'_>) -> bool {
        let now = view.environment.now;
        let last_write_at = self.passive_stages.load.last_write_at;
        now - last_write_at.unwrap_or(self.stage_start.time)
            > view.election_timeouts_to_nanos(NO_LOAD_ELECTION_TIMEOUTS)
            || now >= self.deadline && last_write_at.is_none()
    }

    /// Starts to throttle the clients if the cluster cannot keep up with them.
    pub(super) fn detect_overload(&mut self, view: &ClusterView<'_>, is_past_grace_period: bool) {
        let queued_work_time = view.max_queued_work_time();
        let previous_work_time = self.passive_stages.load.previous_queued_work_time.replace(queued_work_time);
        // A queue of work left by a fault shrinks over time. A long queue that still grows means overload.
        let is_queue_growing = previous_work_time
            .is_some_and(|time| queued_work_time > time.max(view.election_timeouts_to_nanos(1)));
        let reason = if is_queue_growing || is_past_grace_period && view.has_queued_work() {
            OVERLOADED_REASON
        } else if is_past_grace_period && self.remaining_catch_up_timeouts(view) > Some(MAX_CATCH_UP_TIMEOUTS)
        {
            "a quorum was too far behind to commit under load"
        } else if is_past_grace_period && self.backlog_grows_too_fast(view) {
            // Nothing shows that the backlog prevents the commit, so the throttle may be what repairs the cluster.
            self.passive_stages.inconclusive_reason = Some(BACKLOG_REASON);
            BACKLOG_REASON
        } else {
            return;
        };
        (self.passive_stages.load.overload_reason, self.passive_stages.load.baseline_commits) =
            (Some(reason), None);
        // The cluster must work off its backlog first, so it gets as long as it would without clients.
        self.deadline = view.environment.now.saturating_add(self.stage_timeout(view, RecoveryStage::Idle));
    }

    fn backlog_grows_too_fast(&self, view: &ClusterView<'_>) -> bool {
        let now = view.environment.now;
        // If replication is not the obstacle, keep the load, unless a longer time limit would make that too costly.
        if view.plan.settle_within.is_none()
            && view.leader().is_some_and(|leader| followers_blocking_commit(view, leader).is_err())
        {
            return false;
        }
        let log_growth =
            view.environment.max_last_index().saturating_sub(self.passive_stages.load.initial_last_index);
        let (elapsed, time_left) = (now - self.stage_start.time, self.deadline.saturating_sub(now));
        // Extrapolate the log's growth rate to the deadline. Cross-multiplying avoids a division.
        log_growth >= MIN_OBSERVED_LOG_GROWTH
            && log_growth.saturating_mul(time_left) > MAX_PROJECTED_LOG_GROWTH.saturating_mul(elapsed)
    }

    /// Returns true if the followers needed for the next commit have received entries since the last poll.
    pub(super) fn is_catching_up(&mut self, view: &ClusterView<'_>) -> bool {
        self.remaining_catch_up_timeouts(view).is_some()
    }

    /// How many election timeouts those followers still need, at their rate since the last poll.
    fn remaining_catch_up_timeouts(&mut self, view: &ClusterView<'_>) -> Option<u64> {
        let missing_entries = count_missing_entries(view);
        let previous_missing_entries =
            std::mem::replace(&mut self.passive_stages.load.last_missing_entry_count, missing_entries);
        let ((term, count), (earlier_term, earlier_count)) = missing_entries.zip(previous_missing_entries)?;
        // Polls are one election timeout apart.
        (term == earlier_term && count < earlier_count).then(|| count / (earlier_count - count))
    }

    pub(super) fn exceeds_stage_event_budget(&self, view: &ClusterView<'_>) -> bool {
        view.environment.counters.event_count - self.passive_stages.load.events_before_stage
            > self.passive_stages.load.events_before_stage.max(MAX_EVENTS_UNDER_LOAD)
    }
}

pub(super) fn initial_load_state(view: &ClusterView<'_>) -> LoadState {
    LoadState {
        events_before_stage: view.environment.counters.event_count,
        initial_last_index: view.environment.max_last_index(),
        initial_applied_index: view.environment.counters.max_applied_index,
        initial_leader: view
            .leader()
            .map(|leader| (leader, view.environment.observations[leader.slot()].last_applied)),
        ..LoadState::default()
    }
}

/// Returns the leader's term, and the total number of entries that its followers lack up to the
/// next index that the leader can commit.
fn count_missing_entries(view: &ClusterView<'_>) -> Option<(Term, u64)> {
    let (leader, term) = view.leader_and_term()?;
    let (next_index, followers) =
        (next_index_to_commit(view, leader)?, followers_blocking_commit(view, leader).ok()?);
    let last_indexes =
        nodes_in_mask(followers).map(|node| view.environment.observations[node.slot()].last_index);
    Some((term, last_indexes.map(|last_index| next_index.saturating_sub(last_index)).sum()))
}
