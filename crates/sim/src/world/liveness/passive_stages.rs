//! The first two stages of the recovery phase, in which the simulator only observes the cluster.
//!
//! Stopping the clients, sending a write or crashing a node can each unblock a stuck cluster and hide
//! a bug. So the cluster must first commit while the scenario's clients keep running (the `UnderLoad`
//! stage), and then catch up with the clients stopped (the `Idle` stage).
//!
//! A stage ends early if a correct system could also fail it, for example through overload. The later
//! stages then decide whether the cluster has recovered.

use crate::clients::Request;
use crate::queue::event::ScheduledEvent;
use crate::replica::System;
use crate::world::World;
use crate::world::liveness::delivery_times::MessageClass;
use crate::world::liveness::recovery::RecoveryState;
use crate::world::liveness::stage::RecoveryStage;
use whitewater_check::observe::Role;
use whitewater_check::types::{Index, Nanos, Term};
use whitewater_scenario::text::nodes_in_mask;

/// The grace period during which the last faults may still affect the cluster, in maximum election
/// timeouts.
const GRACE_PERIOD_ELECTION_TIMEOUTS: Nanos = 2;

/// The length of a silence, in maximum election timeouts. The cluster counts as idle after this
/// long without a write, and a leader counts as hibernating after this long without sending a
/// message.
const SILENCE_ELECTION_TIMEOUTS: Nanos = 3;

/// How long the idle stage waits for a leader, in maximum election timeouts. The stage then ends
/// without failing, because a hibernating cluster elects a leader only after a client request.
const LEADER_WAIT_ELECTION_TIMEOUTS: Nanos = 4;

/// The simulator stops the clients early if the followers would need more than this many maximum
/// election timeouts to receive the entries needed for the next commit. Further client writes would
/// only lengthen the backlog.
const MAX_CATCH_UP_TIMEOUTS: u64 = 8;

/// The simulator does not wait for the cluster to catch up without writes (the `Idle` stage) if a node
/// needs more than this many maximum election timeouts to process its inbox and pending syncs.
const MAX_QUEUED_WORK_TIMEOUTS: Nanos = 40;

/// The simulator stops the clients early if the log has grown by this many entries without a commit,
/// and at that rate would grow by `MAX_PROJECTED_LOG_GROWTH` more before the deadline. A long backlog
/// is costly, because a stuck leader may resend all of it with every heartbeat.
const MIN_OBSERVED_LOG_GROWTH: u64 = 1_000;
const MAX_PROJECTED_LOG_GROWTH: u64 = 10_000;

/// Once faults end, the scenario's clients keep running for at most this many simulator events, or as
/// many events as the run had until then, whichever is greater.
const MAX_EVENTS_UNDER_LOAD: u64 = 200_000;

const OVERLOADED_REASON: &str = "the cluster was too overloaded to become idle";

/// The reason given when the idle stage is skipped because the leader stopped sending messages.
/// Unlike the other reasons for skipping a stage, it comes from the system's behaviour, not the
/// scenario.
pub const SILENT_LEADER_REASON: &str = "the idle leader fell silent before every node had caught up";

/// What the simulator remembers between its periodic checks (polls) of a recovering cluster, until it
/// sends a test write of its own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct PassiveStageState {
    next_poll_at: Nanos,
    /// The number of applied commands at the stage's first poll. These commands do not show progress,
    /// because they may have been in flight when the faults ended.
    commits_at_first_poll: Option<u64>,
    /// The number of simulator events in the run before the faults ended.
    events_before_stage: u64,
    /// The last index of the longest log when the faults ended.
    initial_last_index: Index,
    /// Whether a client write has reached the leader, or any node while there was no leader.
    has_received_write: bool,
    /// When a client write last reached the leader (or any node, if there was no leader). Initially the
    /// time at which the faults ended.
    last_write_at: Nanos,
    /// The busiest node's queued work at the previous poll, in nanoseconds.
    previous_queued_work_time: Option<Nanos>,
    /// Whether a node was found with a heartbeat interval or more of queued work.
    was_overloaded: bool,
    /// The result of `count_missing_entries` at the previous poll.
    last_missing_entry_count: Option<(Term, u64)>,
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
        (self.passive_stages.events_before_stage, self.passive_stages.last_write_at) =
            (self.environment.counters.event_count, self.environment.now);
        self.passive_stages.initial_last_index = self.max_last_index();
        self.begin_stage(RecoveryStage::UnderLoad, None);
        self.poll_stage_after(self.plan.timing.heartbeat);
    }

    pub(super) fn begin_idle_stage(&mut self) {
        // Skip the stage if a node has too much queued work. A leader would handle thousands of stale
        // replies at one instant, which would be mistaken for a message storm.
        if self.max_queued_work_time() > self.election_timeouts_to_nanos(MAX_QUEUED_WORK_TIMEOUTS) {
            return self.skip_to_write_stage(OVERLOADED_REASON);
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

    /// Records a client request that reaches a live node during the recovery phase.
    #[cold]
    pub(crate) fn record_recovery_request(&mut self, request: Request) {
        // A client may keep retrying at a follower. Such requests give the leader nothing to commit.
        let counts_as_load =
            self.environment.observations[request.to.slot()].role == Role::Leader || self.leader().is_none();
        if counts_as_load && !request.read_only {
            self.passive_stages.has_received_write = true;
            self.passive_stages.last_write_at = self.environment.now;
        }
    }

    /// Returns true if a client command was committed since the first poll after the faults ended.
    pub(super) fn has_committed_under_load(&self) -> bool {
        self.passive_stages
            .commits_at_first_poll
            .is_some_and(|first_poll_commits| self.environment.counters.commits > first_poll_commits)
    }

    /// Returns true if the idle leader has committed every entry that it had at the previous poll, or
    /// has no entry from its own term and so cannot commit more (§5.4.2).
    pub(super) fn has_committed_while_idle(&self) -> bool {
        self.leader_and_term().is_some_and(|(leader, term)| {
            let observation = &self.environment.observations[leader.slot()];
            observation.commit_index
                >= observation.last_index.min(self.passive_stages.previous_leader_last_index)
                || self.lacks_entry_from_own_term(leader, term)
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
        // Count commits from the first poll on, because earlier ones may have been in flight already.
        self.passive_stages.commits_at_first_poll.get_or_insert(self.environment.counters.commits);
        let is_past_deadline = self.environment.now >= self.update_stage_deadline();
        let is_past_grace_period = is_past_deadline || self.stage_has_lasted(GRACE_PERIOD_ELECTION_TIMEOUTS);
        // A reason to skip the liveness check may be transient right after the faults end, so look for
        // one only after the grace period.
        if is_past_grace_period && self.find_liveness_skip_reason().is_some() {
            self.skip_to_write_stage("a fault kept the cluster from recovering before the simulator's write");
        } else if recovery.stage == RecoveryStage::UnderLoad {
            self.poll_under_load_stage(is_past_grace_period, is_past_deadline);
        } else {
            self.poll_idle_stage(recovery.stage_start.time, is_past_deadline);
        }
    }

    fn poll_under_load_stage(&mut self, is_past_grace_period: bool, is_past_deadline: bool) {
        let queued_work_time = self.max_queued_work_time();
        let previous_work_time =
            self.passive_stages.previous_queued_work_time.replace(queued_work_time).unwrap_or(Nanos::MAX);
        self.passive_stages.was_overloaded |=
            is_past_grace_period && queued_work_time >= self.plan.timing.heartbeat;
        // A queue of work left by a fault shrinks over time. A long queue that still grows means overload,
        // and more load would only add to the work of the next stage.
        let is_overloaded = queued_work_time > previous_work_time.max(self.election_timeouts_to_nanos(1))
            || self.exceeds_stage_event_budget();
        let has_no_recent_write = self.environment.now - self.passive_stages.last_write_at
            > self.election_timeouts_to_nanos(SILENCE_ELECTION_TIMEOUTS);
        if is_overloaded || is_past_deadline && self.passive_stages.was_overloaded {
            self.passive_stages.inconclusive_reason =
                Some("the cluster was overloaded, and committed nothing under load");
            self.begin_idle_stage();
        } else if is_past_grace_period && self.is_catch_up_too_slow() {
            self.passive_stages.inconclusive_reason =
                Some("a quorum was too far behind to commit under load");
            self.begin_idle_stage();
        } else if is_past_grace_period && self.backlog_grows_too_fast() {
            self.passive_stages.inconclusive_reason =
                Some("the load built a long backlog, and nothing was committed");
            self.begin_idle_stage();
        } else if has_no_recent_write || is_past_deadline && !self.passive_stages.has_received_write {
            // No writes reach the leader, so the lack of commits proves nothing.
            self.replace_inapplicable_stage(Self::begin_idle_stage);
        } else {
            self.poll_again_or_fail(is_past_deadline);
        }
    }

    fn backlog_grows_too_fast(&self) -> bool {
        let (now, Some(recovery)) = (self.environment.now, self.recovery) else { return false };
        let log_growth = self.max_last_index().saturating_sub(self.passive_stages.initial_last_index);
        let (elapsed, time_left) = (now - recovery.stage_start.time, recovery.deadline.saturating_sub(now));
        // Extrapolate the log's growth rate to the deadline. Cross-multiplying avoids a division.
        log_growth >= MIN_OBSERVED_LOG_GROWTH
            && log_growth.saturating_mul(time_left) > MAX_PROJECTED_LOG_GROWTH.saturating_mul(elapsed)
    }

    /// Returns true if the followers needed for the next commit have received entries since the last
    /// poll, but at a rate too low to catch up within `MAX_CATCH_UP_TIMEOUTS` election timeouts.
    fn is_catch_up_too_slow(&mut self) -> bool {
        let missing_entries = self.count_missing_entries();
        let previous_missing_entries =
            std::mem::replace(&mut self.passive_stages.last_missing_entry_count, missing_entries);
        missing_entries.zip(previous_missing_entries).is_some_and(
            |((term, count), (earlier_term, earlier_count))| {
                // Polls are one election timeout apart, so the missing entries divided by the entries gained
                // since the last poll give the remaining time in election timeouts.
                term == earlier_term
                    && count < earlier_count
                    && count / (earlier_count - count) > MAX_CATCH_UP_TIMEOUTS
            },
        )
    }

    /// Returns the leader's term, and the total number of entries that its followers lack up to the
    /// next index that the leader can commit.
    fn count_missing_entries(&self) -> Option<(Term, u64)> {
        let (leader, term) = self.leader_and_term()?;
        let (next_index, followers) =
            (self.next_index_to_commit(leader)?, self.followers_blocking_commit(leader).ok()?);
        let last_indexes =
            nodes_in_mask(followers).map(|node| self.environment.observations[node.slot()].last_index);
        Some((term, last_indexes.map(|last_index| next_index.saturating_sub(last_index)).sum()))
    }

    fn poll_idle_stage(&mut self, stage_start_time: Nanos, is_past_deadline: bool) {
        let live_nodes = self.live_nodes();
        let Some(leader) = self.leader() else {
            // Vote requests show that the cluster is not hibernating until a client request arrives.
            let is_electing = self.delivery_times.any_delivered_after(
                stage_start_time,
                live_nodes,
                live_nodes,
                &[MessageClass::VoteRequest, MessageClass::PreVoteRequest],
            );
            return match is_past_deadline && !is_electing
                || !is_past_deadline && self.stage_has_lasted(LEADER_WAIT_ELECTION_TIMEOUTS)
            {
                true => self
                    .replace_inapplicable_stage(|world| world.begin_write_stage(RecoveryStage::FirstWrite)),
                false => self.poll_again_or_fail(is_past_deadline),
            };
        };
        let silence_window_start =
            self.environment.now.saturating_sub(self.election_timeouts_to_nanos(SILENCE_ELECTION_TIMEOUTS));
        // A leader that sends nothing may be hibernating by design. Send a write to wake the leader instead
        // of failing the stage.
        if self.stage_has_lasted(SILENCE_ELECTION_TIMEOUTS)
            && !self.delivery_times.any_delivered_after(
                silence_window_start,
                leader.bit(),
                live_nodes,
                &MessageClass::SENT_BY_LEADER,
            )
        {
            // A leader that is working through its queue is not hibernating.
            self.skip_to_write_stage(if self.max_queued_work_time() > 0 {
                OVERLOADED_REASON
            } else {
                SILENT_LEADER_REASON
            });
        } else {
            self.poll_again_or_fail(is_past_deadline);
        }
    }

    fn election_timeouts_to_nanos(&self, count: Nanos) -> Nanos {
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

    /// Estimates how long the busiest node needs to finish its pending syncs, plus one sync for each
    /// event in its inbox.
    fn max_queued_work_time(&self) -> Nanos {
        let (environment, mean_sync_time) = (&self.environment, self.environment.mean_sync_latency());
        let work_times = nodes_in_mask(self.healthy_nodes() & self.live_nodes()).map(|node| {
            let process = &environment.processes[node.slot()];
            mean_sync_time
                .saturating_mul(process.inbox.len() as u64)
                .saturating_add(process.disk.remaining_sync_time(environment.now))
        });
        work_times.max().unwrap_or(0)
    }

    fn exceeds_stage_event_budget(&self) -> bool {
        self.environment.counters.event_count - self.passive_stages.events_before_stage
            > self.passive_stages.events_before_stage.max(MAX_EVENTS_UNDER_LOAD)
    }
}
