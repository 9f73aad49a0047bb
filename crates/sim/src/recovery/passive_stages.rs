//! The first two stages of the recovery phase, in which the simulator only observes the cluster.
//!
//! Stopping the clients, sending a write or crashing a node can each unblock a stuck cluster and hide
//! a bug. So the cluster must first commit while the scenario's clients keep running (the `UnderLoad`
//! stage), and then catch up with the clients stopped (the `Idle` stage).
//!
//! A stage ends early only under one of the `allowances`. The later stages then decide whether the cluster has
//! recovered.

use crate::recovery::Recovery;
use crate::recovery::allowances::{Allowance, ELECTS_ON_DEMAND_REASON, SILENT_LEADER_REASON};
use crate::recovery::controls::Controls;
use crate::recovery::load::{LoadState, STEP_LIMIT_REASON, initial_load_state};
use crate::recovery::stage::RecoveryStage;
use crate::view::ClusterView;
use crate::view::delivery_times::MessageClass;
use whitewater_check::types::{At, Index, Nanos, NodeId};

/// The grace period during which the last faults may still affect the cluster, in maximum election
/// timeouts.
const GRACE_PERIOD_ELECTION_TIMEOUTS: Nanos = 2;

/// A leader is silent after this many maximum election timeouts without sending a message.
const SILENCE_ELECTION_TIMEOUTS: Nanos = 3;

/// What the simulator remembers between its periodic checks (polls) of a recovering cluster, until it
/// sends a test write of its own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct PassiveStageState {
    next_poll_at: Nanos,
    pub(super) load: LoadState,
    /// The leader's last index at the previous poll.
    previous_leader_last_index: Index,
    /// The reason why a stage ended without passing or failing.
    pub(super) inconclusive_reason: Option<&'static str>,
}

impl Recovery {
    /// Begins the first recovery stage: the scenario's clients keep running, and a command must commit.
    pub(super) fn begin_under_load_stage(&mut self, cluster: &mut dyn Controls) {
        let view = &cluster.view();
        // Without clients there are no commands to commit, so only wait for the nodes to catch up.
        if view.plan.clients.is_empty() {
            return self.begin_idle_stage(cluster);
        }
        self.passive_stages.load = initial_load_state(view);
        self.begin_stage(cluster, RecoveryStage::UnderLoad, None);
        let delay = cluster.view().plan.timing.heartbeat;
        self.poll_stage_after(cluster, delay);
    }

    pub(super) fn begin_idle_stage(&mut self, cluster: &mut dyn Controls) {
        let view = &cluster.view();
        if self.allows(view, Allowance::LongQueue) {
            return self.skip_to_write_stage(cluster, "the cluster was too overloaded to become idle");
        }
        cluster.stop_clients();
        self.begin_stage(cluster, RecoveryStage::Idle, None);
        let delay = cluster.view().plan.timing.election_timeout_max;
        self.poll_stage_after(cluster, delay);
    }

    pub(super) fn poll_stage_after(&mut self, cluster: &mut dyn Controls, delay: Nanos) {
        let view = &cluster.view();
        let time_left = self.deadline.saturating_sub(view.environment.now);
        // Poll no later than the deadline, and at least 1 ns from now so that virtual time advances.
        let delay = delay.min(time_left).max(1);
        self.passive_stages.next_poll_at = view.environment.now.saturating_add(delay);
        cluster.set_timer(delay);
    }

    /// Returns true if a client command was committed while the leader got writes, after the faults ended.
    pub(super) fn has_committed_under_load(&self, view: &ClusterView<'_>) -> bool {
        let load = &self.passive_stages.load;
        // Followers can apply what their leader has only committed, but clients wait for the leader.
        let is_applying = |leader: NodeId| {
            let state = &view.environment.observations[leader.slot()];
            state.last_applied >= state.commit_index || state.last_applied > load.initial_applied_index
        };
        load.baseline_commits.is_some_and(|commits| view.environment.counters.commits > commits)
            && view.leader().is_none_or(is_applying)
    }

    /// Returns true if the idle leader has committed every entry that it had at the previous poll, or
    /// has no entry from its own term and so cannot commit more (§5.4.2).
    pub(super) fn has_committed_while_idle(&self, view: &ClusterView<'_>) -> bool {
        view.leader().is_some_and(|leader| {
            let observation = &view.environment.observations[leader.slot()];
            observation.commit_index
                >= observation.last_index.min(self.passive_stages.previous_leader_last_index)
                || self.allows(view, Allowance::NoInitialEntry(leader))
        })
    }

    /// If a poll is due, decides whether the current stage (`UnderLoad` or `Idle`) continues, ends early
    /// or fails.
    pub(super) fn poll_stage(&mut self, cluster: &mut dyn Controls) {
        let view = &cluster.view();
        // Ignore `PhaseEnd` events that earlier stages left in the queue, which arrive before the poll is
        // due.
        if view.environment.now < self.passive_stages.next_poll_at {
            return;
        }
        let is_past_deadline = view.environment.now >= self.update_stage_deadline(view);
        let is_past_grace_period =
            is_past_deadline || self.stage_has_lasted(view, GRACE_PERIOD_ELECTION_TIMEOUTS);
        // A reason to skip the liveness check may be transient right after the faults end, so look for
        // one only after the grace period.
        if is_past_grace_period && self.allows(view, Allowance::InjectedFault) {
            let reason = if self.explain_disruption_by_removed_nodes(view).is_some() {
                "without CheckQuorum, a removed node disrupted the cluster before the simulator's write"
            } else {
                "a fault kept the cluster from recovering before the simulator's write"
            };
            self.skip_to_write_stage(cluster, reason);
        } else if self.stage == RecoveryStage::UnderLoad {
            self.poll_under_load_stage(cluster, is_past_grace_period);
        } else {
            self.poll_idle_stage(cluster, is_past_deadline);
        }
    }

    fn poll_under_load_stage(&mut self, cluster: &mut dyn Controls, is_past_grace_period: bool) {
        let view = &cluster.view();
        if !self.allows(view, Allowance::Overload) {
            // Count commits from the first poll on, because earlier ones may have been in flight already.
            self.passive_stages.load.baseline_commits.get_or_insert(view.environment.counters.commits);
            self.detect_overload(view, is_past_grace_period);
        }
        let (is_past_deadline, load) =
            (view.environment.now >= self.update_stage_deadline(view), self.passive_stages.load);
        let is_still_overloaded = self.allows(view, Allowance::Overload)
            && (load.baseline_commits.is_none() || view.has_queued_work() || self.is_catching_up(view));
        if self.exceeds_stage_event_budget(view)
            || is_still_overloaded && (is_past_deadline || self.allows(view, Allowance::LongQueue))
        {
            self.passive_stages.inconclusive_reason = load.overload_reason.or(Some(STEP_LIMIT_REASON));
            self.begin_idle_stage(cluster);
        } else if !self.allows(view, Allowance::NoLoad) || is_still_overloaded {
            self.poll_again_or_fail(cluster, is_past_deadline);
        } else {
            // No writes reach the leader, so the lack of commits proves nothing.
            let start = self.stage_start;
            self.begin_idle_stage(cluster);
            self.deduct_time_since(cluster, start);
        }
    }

    fn poll_idle_stage(&mut self, cluster: &mut dyn Controls, is_past_deadline: bool) {
        let view = &cluster.view();
        // A node with priorities or a backoff may start its election late, so it gets up to half of the stage.
        let next_poll_at = view.environment.now.saturating_add(view.election_timeouts_to_nanos(1));
        let is_half_over = next_poll_at - self.stage_start.time > self.deadline.saturating_sub(next_poll_at);
        if is_half_over && self.allows(view, Allowance::ElectsOnDemand) {
            let start = self.stage_start;
            self.skip_to_write_stage(cluster, ELECTS_ON_DEMAND_REASON);
            self.deduct_time_since(cluster, start);
        } else if view.leader().is_some_and(|leader| self.allows(view, Allowance::Hibernation(leader))) {
            self.skip_to_write_stage(cluster, SILENT_LEADER_REASON);
        } else {
            self.poll_again_or_fail(cluster, is_past_deadline);
        }
    }

    /// Returns true if a node that could win has asked the quorum for votes in this stage, or may be too busy to.
    pub(super) fn has_active_candidate(&self, view: &ClusterView<'_>) -> bool {
        let stage_start_time = self.stage_start.time;
        let requests = [MessageClass::VoteRequest, MessageClass::PreVoteRequest];
        view.has_queued_work()
            || view.delivery_times.any_delivered_after(
                stage_start_time,
                view.electable_nodes(),
                view.largest_connected_quorum(view.healthy_nodes()),
                &requests,
            )
    }

    /// Returns true if the leader has long sent nothing, although no node has work queued.
    pub(super) fn is_silent(&self, view: &ClusterView<'_>, leader: NodeId) -> bool {
        let silence_start =
            view.environment.now.saturating_sub(view.election_timeouts_to_nanos(SILENCE_ELECTION_TIMEOUTS));
        self.stage_has_lasted(view, SILENCE_ELECTION_TIMEOUTS)
            && view.max_queued_work_time() == 0
            && !view.delivery_times.any_delivered_after(
                silence_start,
                leader.bit(),
                view.live_nodes(),
                &MessageClass::SENT_BY_LEADER,
            )
    }

    /// Returns true if the current recovery stage has lasted at least `timeout_count` maximum election
    /// timeouts.
    fn stage_has_lasted(&self, view: &ClusterView<'_>, timeout_count: Nanos) -> bool {
        view.environment.now - self.stage_start.time >= view.election_timeouts_to_nanos(timeout_count)
    }

    /// Adjusts a stage that has just replaced one that did not apply. The time already spent is deducted
    /// from the new stage's time limit, but at least half of that limit always remains.
    fn deduct_time_since(&mut self, cluster: &mut dyn Controls, original_start: At) {
        let view = &cluster.view();
        let now = view.environment.now;
        let time_limit = self.deadline - now;
        let time_left = time_limit.saturating_sub(now - original_start.time).max(time_limit / 2);
        (self.stage_start, self.deadline) = (original_start, now + time_left);
        cluster.set_timer(time_left);
    }

    fn poll_again_or_fail(&mut self, cluster: &mut dyn Controls, is_past_deadline: bool) {
        let view = &cluster.view();
        if is_past_deadline {
            return self.time_out_stage(cluster);
        }
        self.passive_stages.previous_leader_last_index =
            view.leader().map_or(0, |leader| view.environment.observations[leader.slot()].last_index);
        // Poll often right after the faults end, to detect an overload before a long backlog builds up.
        let is_in_grace_period = self.stage == RecoveryStage::UnderLoad
            && !self.stage_has_lasted(view, GRACE_PERIOD_ELECTION_TIMEOUTS);
        let delay =
            if is_in_grace_period { view.plan.timing.heartbeat } else { view.election_timeouts_to_nanos(1) };
        self.poll_stage_after(cluster, delay);
    }

    pub(super) fn skip_to_write_stage(&mut self, cluster: &mut dyn Controls, reason: &'static str) {
        self.passive_stages.inconclusive_reason = Some(reason);
        cluster.stop_clients();
        self.begin_write_stage(cluster, RecoveryStage::FirstWrite);
    }

    /// Updates and returns the current stage's deadline. In the loaded stage, a new leader can extend
    /// the deadline, because the leader may have to replicate all its earlier entries before it can
    /// commit.
    fn update_stage_deadline(&mut self, view: &ClusterView<'_>) -> Nanos {
        let time_limit = self.stage_timeout(view, RecoveryStage::UnderLoad);
        if self.stage == RecoveryStage::UnderLoad {
            self.deadline = self.deadline.max(self.stage_start.time.saturating_add(time_limit));
        }
        self.deadline
    }
}
