//! The first two stages of the recovery phase, in which the simulator only observes the cluster.
//!
//! Stopping the clients, sending a write or crashing a node can each unblock a stuck cluster and hide
//! a bug. So the cluster must first commit while the scenario's clients keep running (the `UnderLoad`
//! stage), and then catch up with the clients stopped (the `Idle` stage).
//!
//! A stage ends early only under one of the `allowances`. The later stages then decide whether the cluster has
//! recovered.

use crate::queue::event::ScheduledEvent;
use crate::replica::System;
use crate::world::World;
use crate::world::liveness::allowances::{Allowance, ELECTS_ON_DEMAND_REASON, SILENT_LEADER_REASON};
use crate::world::liveness::delivery_times::MessageClass;
use crate::world::liveness::load::{LoadState, OVERLOADED_REASON};
use crate::world::liveness::recovery::RecoveryState;
use crate::world::liveness::stage::RecoveryStage;
use whitewater_check::types::{Index, Nanos, NodeId};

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

impl<S: System> World<S> {
    /// Begins the first recovery stage: the scenario's clients keep running, and a command must commit.
    pub(super) fn begin_under_load_stage(&mut self) {
        // Without clients there are no commands to commit, so only wait for the nodes to catch up.
        if self.plan.clients.is_empty() {
            return self.begin_idle_stage();
        }
        self.passive_stages.load = self.initial_load_state();
        self.begin_stage(RecoveryStage::UnderLoad, None);
        self.poll_stage_after(self.plan.timing.heartbeat);
    }

    pub(super) fn begin_idle_stage(&mut self) {
        if self.allows(Allowance::LongQueue) {
            return self.skip_to_write_stage("the cluster was too overloaded to become idle");
        }
        self.environment.clients.stop_requests();
        self.begin_stage(RecoveryStage::Idle, None);
        self.poll_stage_after(self.plan.timing.election_timeout_max);
    }

    fn poll_stage_after(&mut self, delay: Nanos) {
        let time_left =
            self.recovery.map_or(0, |recovery| recovery.deadline.saturating_sub(self.environment.now));
        // Poll no later than the deadline, and at least 1 ns from now so that virtual time advances.
        let delay = delay.min(time_left).max(1);
        self.passive_stages.next_poll_at = self.environment.now.saturating_add(delay);
        self.environment.schedule(delay, ScheduledEvent::PhaseEnd);
    }

    /// Returns true if a client command was committed while the leader got writes, after the faults ended.
    pub(super) fn has_committed_under_load(&self) -> bool {
        let load = &self.passive_stages.load;
        // Followers can apply what their leader has only committed, but clients wait for the leader.
        let is_applying = |leader: NodeId| {
            let state = &self.environment.observations[leader.slot()];
            state.last_applied >= state.commit_index || state.last_applied > load.initial_applied_index
        };
        load.baseline_commits.is_some_and(|commits| self.environment.counters.commits > commits)
            && self.leader().is_none_or(is_applying)
    }

    /// Returns true if the idle leader has committed every entry that it had at the previous poll, or
    /// has no entry from its own term and so cannot commit more (§5.4.2).
    pub(super) fn has_committed_while_idle(&self) -> bool {
        self.leader().is_some_and(|leader| {
            let observation = &self.environment.observations[leader.slot()];
            observation.commit_index
                >= observation.last_index.min(self.passive_stages.previous_leader_last_index)
                || self.allows(Allowance::NoInitialEntry(leader))
        })
    }

    /// If a poll is due, decides whether the current stage (`UnderLoad` or `Idle`) continues, ends early
    /// or fails.
    pub(super) fn poll_stage(&mut self) {
        // Ignore `PhaseEnd` events that earlier stages left in the queue, which arrive before the poll is
        // due.
        let Some(recovery) =
            self.recovery.filter(|_| self.environment.now >= self.passive_stages.next_poll_at)
        else {
            return;
        };
        let is_past_deadline = self.environment.now >= self.update_stage_deadline();
        let is_past_grace_period = is_past_deadline || self.stage_has_lasted(GRACE_PERIOD_ELECTION_TIMEOUTS);
        // A reason to skip the liveness check may be transient right after the faults end, so look for
        // one only after the grace period.
        if is_past_grace_period && self.allows(Allowance::InjectedFault) {
            self.skip_to_write_stage(if self.explain_disruption_by_removed_nodes().is_some() {
                "without CheckQuorum, a removed node disrupted the cluster before the simulator's write"
            } else {
                "a fault kept the cluster from recovering before the simulator's write"
            });
        } else if recovery.stage == RecoveryStage::UnderLoad {
            self.poll_under_load_stage(is_past_grace_period);
        } else {
            self.poll_idle_stage(&recovery, is_past_deadline);
        }
    }

    fn poll_under_load_stage(&mut self, is_past_grace_period: bool) {
        if !self.allows(Allowance::Overload) {
            // Count commits from the first poll on, because earlier ones may have been in flight already.
            self.passive_stages.load.baseline_commits.get_or_insert(self.environment.counters.commits);
            self.detect_overload(is_past_grace_period);
        }
        let (is_past_deadline, load) =
            (self.environment.now >= self.update_stage_deadline(), self.passive_stages.load);
        let is_still_overloaded = self.allows(Allowance::Overload)
            && (load.baseline_commits.is_none() || self.has_queued_work() || self.is_catching_up());
        if self.exceeds_stage_event_budget()
            || is_still_overloaded && (is_past_deadline || self.allows(Allowance::LongQueue))
        {
            self.passive_stages.inconclusive_reason = load.overload_reason.or(Some(OVERLOADED_REASON));
            self.begin_idle_stage();
        } else if !self.allows(Allowance::NoLoad) || is_still_overloaded {
            self.poll_again_or_fail(is_past_deadline);
        } else {
            // No writes reach the leader, so the lack of commits proves nothing.
            self.replace_inapplicable_stage(Self::begin_idle_stage);
        }
    }

    fn poll_idle_stage(&mut self, recovery: &RecoveryState, is_past_deadline: bool) {
        // A node with priorities or a backoff may start its election late, so it gets up to half of the stage.
        let next_poll_at = self.environment.now.saturating_add(self.election_timeouts_to_nanos(1));
        let is_half_over =
            next_poll_at - recovery.stage_start.time > recovery.deadline.saturating_sub(next_poll_at);
        if is_half_over && self.allows(Allowance::ElectsOnDemand) {
            self.replace_inapplicable_stage(|world| world.skip_to_write_stage(ELECTS_ON_DEMAND_REASON));
        } else if self.leader().is_some_and(|leader| self.allows(Allowance::Hibernation(leader))) {
            self.skip_to_write_stage(SILENT_LEADER_REASON);
        } else {
            self.poll_again_or_fail(is_past_deadline);
        }
    }

    /// Returns true if a node that could win has requested votes in this stage, or may be too busy to.
    pub(super) fn has_active_candidate(&self) -> bool {
        let stage_start_time = self.recovery.map_or(0, |recovery| recovery.stage_start.time);
        let requests = [MessageClass::VoteRequest, MessageClass::PreVoteRequest];
        self.has_queued_work()
            || self.delivery_times.any_delivered_after(
                stage_start_time,
                self.electable_nodes(),
                self.live_nodes(),
                &requests,
            )
    }

    /// Returns true if the leader has long sent nothing, although no node has work queued.
    pub(super) fn is_silent(&self, leader: NodeId) -> bool {
        let silence_start =
            self.environment.now.saturating_sub(self.election_timeouts_to_nanos(SILENCE_ELECTION_TIMEOUTS));
        self.stage_has_lasted(SILENCE_ELECTION_TIMEOUTS)
            && self.max_queued_work_time() == 0
            && !self.delivery_times.any_delivered_after(
                silence_start,
                leader.bit(),
                self.live_nodes(),
                &MessageClass::SENT_BY_LEADER,
            )
    }

    pub(super) fn election_timeouts_to_nanos(&self, count: Nanos) -> Nanos {
        self.plan.timing.election_timeout_max.saturating_mul(count)
    }

    /// Returns true if the current recovery stage has lasted at least `timeout_count` maximum election
    /// timeouts.
    fn stage_has_lasted(&self, timeout_count: Nanos) -> bool {
        self.recovery.is_some_and(|recovery| {
            self.environment.now - recovery.stage_start.time >= self.election_timeouts_to_nanos(timeout_count)
        })
    }

    /// Begins the next stage in place of a stage that did not apply. The time already spent is deducted
    /// from the new stage's time limit, but at least half of that limit always remains.
    fn replace_inapplicable_stage(&mut self, begin_next_stage: impl FnOnce(&mut Self)) {
        let Some(RecoveryState { stage_start: original_start, .. }) = self.recovery else { return };
        begin_next_stage(self);
        let (now, Some(recovery)) = (self.environment.now, &mut self.recovery) else { return };
        let time_limit = recovery.deadline - now;
        let time_left = time_limit.saturating_sub(now - original_start.time).max(time_limit / 2);
        (recovery.stage_start, recovery.deadline) = (original_start, now + time_left);
        self.environment.schedule(time_left, ScheduledEvent::PhaseEnd);
    }

    fn poll_again_or_fail(&mut self, is_past_deadline: bool) {
        // The deadline has passed and no reason to skip the stage applies, so the stage has failed.
        if is_past_deadline {
            return self.fail_stage();
        }
        self.passive_stages.previous_leader_last_index =
            self.leader().map_or(0, |leader| self.environment.observations[leader.slot()].last_index);
        // Poll often right after the faults end, to detect an overload before a long backlog builds up.
        let is_in_grace_period = self.recovery_stage() == Some(RecoveryStage::UnderLoad)
            && !self.stage_has_lasted(GRACE_PERIOD_ELECTION_TIMEOUTS);
        self.poll_stage_after(if is_in_grace_period {
            self.plan.timing.heartbeat
        } else {
            self.election_timeouts_to_nanos(1)
        });
    }

    fn skip_to_write_stage(&mut self, reason: &'static str) {
        self.passive_stages.inconclusive_reason = Some(reason);
        self.environment.clients.stop_requests();
        self.begin_write_stage(RecoveryStage::FirstWrite);
    }

    /// Updates and returns the current stage's deadline. In the loaded stage, a new leader can extend
    /// the deadline, because the leader may have to replicate all its earlier entries before it can
    /// commit.
    fn update_stage_deadline(&mut self) -> Nanos {
        let time_limit = self.stage_timeout(RecoveryStage::UnderLoad);
        let Some(recovery) = &mut self.recovery else { return 0 };
        if recovery.stage == RecoveryStage::UnderLoad {
            recovery.deadline = recovery.deadline.max(recovery.stage_start.time.saturating_add(time_limit));
        }
        recovery.deadline
    }
}
