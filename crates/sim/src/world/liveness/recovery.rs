//! The recovery phase: faults end, a quorum comes back, and the cluster must make progress unaided.
//!
//! Random fault injection stops, partitions heal, disks and clocks are repaired, paused processes
//! resume, and no more messages are lost. Only faults that the scenario marks as permanent
//! (`standing`) remain. The stages are:
//!
//! 1. The scenario's clients keep running, and a command must be committed.
//! 2. The clients stop, and the nodes must catch up. See `passive_stages` for these two stages.
//! 3. A new write must complete, and all live nodes connected to the leader must have applied the
//!    same commands.
//! 4. The leader crashes, if a quorum remains without it, and stage 3's conditions must hold again.
//!    A healthy leader would hide election bugs.
//! 5. All nodes come back and must apply the same commands, so that end-of-run (`finally`)
//!    expectations cover the whole cluster.
//!
//! In a scenario with `capacity`, the `capacity` check comes first, and these stages then run without its limits.
//!
//! After stages 3 and 5, the `probes` module retries the requests that the run left unfinished.
//!
//! In half of the runs a random minority of the nodes is kept down, because a node beyond the
//! quorum can hide quorum bugs. Nodes of that minority that are already down stay down. The others
//! crash immediately if the scenario has random crashes anyway. Otherwise they crash after stage 2,
//! or in stage 4 if they include the leader. In runs with membership changes, all nodes come back,
//! and only members have to converge.
//!
//! Each stage may take twenty maximum election timeouts, plus time for the backlog: two mean round
//! trips, sync included, for every entry of the longest log and every event in an inbox. That is
//! enough for a system that sends and syncs entries one by one. For a faster system, the generous
//! limit only delays the detection of a stall. A scenario can set another limit, for example if its
//! election timeouts do not guarantee a leader within the default limit.

use crate::node::disk::DiskCondition;
use crate::queue::event::ScheduledEvent;
use crate::record::trace::RecordKind;
use crate::replica::{System, lacks_persistence};
use crate::verdict::RecoveryOutcome;
use crate::world::World;
use crate::world::faults::PermanentFaults;
use crate::world::faults::targets::pick_random_nodes;
use crate::world::liveness::allowances::Allowance;
use crate::world::liveness::convergence::NoOpStreakStart;
use crate::world::liveness::delivery_times::DeliveryTimes;
use crate::world::liveness::stage::RecoveryStage;
use whitewater_check::types::{At, Command, Index, Nanos, NodeId, Term};
use whitewater_scenario::draws::KeyPurpose;
use whitewater_scenario::plan::{Action, Target};
use whitewater_scenario::predicate::StateDependencies;

/// The base time limit of a recovery stage, in maximum election timeouts.
const STAGE_LIMIT_ELECTION_TIMEOUTS: Nanos = 20;

/// The factor by which a stage's time limit grows in runs with membership changes. Elections take
/// longer there: a node that missed a change starts elections in terms that the other nodes never
/// see, yet they may need its vote.
const MEMBERSHIP_CHANGE_TIME_FACTOR: Nanos = 4;

/// The time limit of a recovery stage, in maximum election timeouts, if the range of election
/// timeouts is narrow. Randomization then needs many rounds to break a split vote (§5.2, §9.3).
const SPLIT_VOTE_LIMIT_ELECTION_TIMEOUTS: Nanos = 400;

/// How long the simulator waits for a response to its own write before retrying at the next node,
/// in nanoseconds.
const TEST_WRITE_TIMEOUT: Nanos = 100_000_000;

/// The maximum number of times that a run repeats a recovery stage because a new leader has no
/// entry from its own term.
const MAX_STAGE_REPEATS: u8 = 8;

/// The state of the recovery phase.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RecoveryState {
    /// The virtual time at which the recovery phase began.
    started_at: Nanos,
    /// The highest durable term of any node at that time.
    pub(super) highest_term_at_start: Term,
    /// The write that the simulator sent to test liveness, which must complete. `None` before the
    /// `FirstWrite` stage.
    test_write: Option<Command>,
    /// A bitmask of the nodes that the simulator keeps down in the current stage.
    pub kept_down_nodes: u64,
    /// A bitmask of the live nodes that the simulator will crash later, to leave only a bare quorum.
    nodes_to_crash: u64,
    /// The leader that the simulator has crashed, and when.
    pub crashed_leader: Option<(NodeId, Nanos)>,
    /// The leader at the start of this stage, and its term.
    pub leader_at_stage_start: Option<(NodeId, Term)>,
    /// The time at which the current stage began, and the last step before that time.
    pub stage_start: At,
    /// The virtual time by which the cluster must pass the current stage.
    pub(super) deadline: Nanos,
    /// How many stages were repeated for a leader without an entry of its own term.
    stage_repeat_count: u8,
    /// Where the leader's current series of no-op commits (entries without a client command) began.
    pub(super) no_op_streak_start: NoOpStreakStart,
    pub(super) stage: RecoveryStage,
    /// How the recovery phase ended. `None` while the phase is in progress.
    pub outcome: Option<RecoveryResult>,
}

/// How the recovery phase ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RecoveryResult {
    /// The simulator's write completed and all nodes converged.
    Recovered,
    /// A recovery stage timed out, which is a liveness violation.
    Stalled,
    /// A recovery stage timed out, but an injected fault explains the stall. [`World::liveness_skip_reason`]
    /// describes the fault.
    Skipped,
}

impl<S: System> World<S> {
    /// Handles the timer that ends the fault phase, or that polls or ends a recovery stage.
    pub(crate) fn on_phase_timer(&mut self) {
        let Some(recovery) = self.recovery else { return self.end_faults() };
        // A hibernating cluster takes no steps in which a wiped voter's time limit could be checked.
        self.check_wiped_voters_halt();
        if self.probes.is_active() {
            self.poll_probe();
        } else if recovery.outcome.is_some() {
            // The recovery phase has already ended, so ignore the timer.
        } else if recovery.test_write.is_none() {
            // The simulator has sent no test write yet, so this timer is a periodic check, not a deadline.
            self.poll_stage();
        } else if self.environment.now >= recovery.deadline {
            // Limit the repeats, or a cluster that keeps changing leaders would never fail the check.
            if recovery.stage_repeat_count < MAX_STAGE_REPEATS && self.new_leader_needs_write(&recovery) {
                self.recovery =
                    Some(RecoveryState { stage_repeat_count: recovery.stage_repeat_count + 1, ..recovery });
                self.repeat_stage();
            } else {
                self.fail_stage();
            }
        }
    }

    pub(super) fn recovery_stage(&self) -> Option<RecoveryStage> {
        self.recovery.as_ref().map(|recovery| recovery.stage)
    }

    /// Returns true if a new leader was elected after the stage's write and has appended no entry of
    /// its own. Such a leader cannot commit entries from earlier terms until it gets another write
    /// (§5.4.2).
    fn new_leader_needs_write(&self, recovery: &RecoveryState) -> bool {
        let new_leader =
            self.leader_and_term().filter(|leader| Some(*leader) != recovery.leader_at_stage_start);
        self.has_met_commit_requirement()
            && new_leader.is_some_and(|(leader, _)| self.allows(Allowance::NoInitialEntry(leader)))
    }

    /// Ends the recovery phase, because the cluster did not recover or serve a retried request in time.
    pub(super) fn fail_stage(&mut self) {
        // A timeout is a liveness violation only if no injected fault explains it.
        let outcome = if self.allows(Allowance::InjectedFault) {
            RecoveryResult::Skipped
        } else {
            RecoveryResult::Stalled
        };
        self.recovery = self.recovery.map(|recovery| RecoveryState { outcome: Some(outcome), ..recovery });
    }

    /// Restarts the current recovery stage: the cluster must complete a new write and catch up again.
    pub(super) fn repeat_stage(&mut self) {
        if let Some(recovery) = self.recovery {
            self.begin_write_stage(recovery.stage);
        }
    }

    fn end_faults(&mut self) {
        // Capture metrics and evaluate the scenario's pre-recovery expectations before any fault is repaired.
        self.environment.stop_measuring();
        self.evaluate_before_recovery();
        if self.environment.capacity.is_limited {
            self.capacity_monitor.results = self.evaluate_capacity_measures();
            self.environment.metrics.capacity_histograms = self.capacity_histograms();
        }
        if !self.plan.settles {
            self.has_fault_phase_ended = true;
            return;
        }
        self.nemesis.stop();
        self.delivery_times = DeliveryTimes::new_enabled(self.plan.nodes);
        let permanent_faults = PermanentFaults::from_follow_ups(&self.timeline.permanent_faults);
        self.environment.network.stop_random_faults();
        self.end_slowdowns(|_| true);
        // The check needs clients that can reach whichever nodes it keeps up.
        self.environment.client_routes.clear();
        self.environment.clients.attach(&[]);
        let remaining_cuts = self.heal_partitions_except(&permanent_faults.partition_ids);
        self.release_held_messages(|interceptor| {
            interceptor.end_interceptions_except(&permanent_faults.interception_ids)
        });
        self.environment.trace_cluster_event(RecordKind::Settling, remaining_cuts as u64, 0);
        let terms = self.environment.processes.iter().map(|process| process.disk.hard_state().term);
        let highest_term_at_start = terms.max().unwrap_or(0);
        self.recovery = Some(RecoveryState {
            started_at: self.environment.now,
            highest_term_at_start,
            ..RecoveryState::default()
        });
        // Begin the first stage before restarting nodes, because a restarted node takes a step immediately.
        if self.environment.capacity.is_limited {
            self.begin_capacity_check();
        } else {
            self.begin_under_load_stage();
        }
        self.recover_nodes(&permanent_faults);
        self.schedule_stop_of_outdated_nodes();
    }

    /// Ends all node faults except permanent ones, and restarts the nodes.
    fn recover_nodes(&mut self, permanent_faults: &PermanentFaults) {
        let all_nodes = self.nodes().fold(0, |mask, node| mask | node.bit());
        self.for_each_node(all_nodes & !permanent_faults.stalled_disks, Self::unstall_disk);
        self.for_each_node(all_nodes & !permanent_faults.broken_disks, |world, node| {
            world.set_disk_condition(node, DiskCondition::Healthy)
        });
        let drifting_clocks = self.nemesis.drifting_clocks & !permanent_faults.drifting_clocks;
        self.for_each_node(drifting_clocks, |world, node| world.set_clock_rate(node, None));
        // If the scenario has random crashes anyway, crash down to a bare quorum now, because some
        // elections get stuck only then. Otherwise postpone the crashes, because crashing a stuck node
        // would reset it before the stall is detected.
        let has_random_crashes = self
            .plan
            .chaos
            .iter()
            .flat_map(|rule| &rule.pick)
            .any(|choice| matches!(choice.act, Action::Crash(_)));
        let excluded_nodes =
            all_nodes & !self.pick_recovery_nodes(if has_random_crashes { 0 } else { self.live_nodes() });
        let nodes_to_crash = if has_random_crashes { 0 } else { excluded_nodes & self.live_nodes() };
        let kept_down_nodes = excluded_nodes & !nodes_to_crash;
        self.recovery =
            self.recovery.map(|recovery| RecoveryState { kept_down_nodes, nodes_to_crash, ..recovery });
        // Log the actions before applying them, because logging depends on which nodes are still down.
        self.log_recovery_start(all_nodes & !kept_down_nodes, kept_down_nodes);
        self.for_each_node(kept_down_nodes, Self::crash);
        self.resume(all_nodes & !kept_down_nodes & !permanent_faults.paused_nodes);
        self.restart(all_nodes & !kept_down_nodes);
    }

    /// Picks the nodes that stay up for recovery: all recoverable nodes or, in half of the runs, a
    /// random bare quorum with as many `preferred_nodes` nodes as possible. Falls back to all recoverable
    /// nodes if permanent faults disconnect the chosen quorum.
    fn pick_recovery_nodes(&self, preferred_nodes: u64) -> u64 {
        let (recoverable_nodes, key) =
            (self.recoverable_nodes(), self.environment.keys.key(KeyPurpose::Settle, 0));
        // With membership changes, keep all nodes, because a later configuration may need a different
        // quorum. Nodes that have lost their state already count as down. The capacity check is about
        // the nodes beyond the quorum. A node without persistence could not return to show that it catches up.
        let has_lost_nodes = self.environment.lost_state.lost_nodes() != 0;
        if self.membership.initial_members.is_some()
            || has_lost_nodes
            || lacks_persistence::<S>()
            || self.environment.capacity.is_limited
            || key.draw(0) & 1 == 0
        {
            return recoverable_nodes;
        }
        let (quorum_sizes, node_count) = (&self.membership.quorum_sizes, u32::from(self.plan.nodes));
        // Election and commit quorums may differ in size. Recovery needs both, so use the larger size.
        let quorum_size = quorum_sizes.election(node_count).max(quorum_sizes.commit(node_count)) as u8;
        let chosen_preferred_nodes =
            pick_random_nodes(recoverable_nodes & preferred_nodes, quorum_size, key.subkey(1));
        let quorum = chosen_preferred_nodes
            | pick_random_nodes(
                recoverable_nodes & !preferred_nodes,
                quorum_size - chosen_preferred_nodes.count_ones() as u8,
                key.subkey(1),
            );
        let permanent_faults = PermanentFaults::from_follow_ups(&self.timeline.permanent_faults);
        let working_nodes = quorum
            & !(permanent_faults.paused_nodes
                | permanent_faults.stalled_disks
                | permanent_faults.broken_disks);
        if self.has_quorum_despite_interceptions(working_nodes) { quorum } else { recoverable_nodes }
    }

    /// The nodes that can restart: their disks are intact and no permanent fault keeps them down.
    fn recoverable_nodes(&self) -> u64 {
        let permanent_faults = PermanentFaults::from_follow_ups(&self.timeline.permanent_faults);
        let stopped_outdated_nodes = self.environment.lost_state.started_outdated_nodes & !self.live_nodes();
        self.nodes_where(|node| {
            !self.environment.processes[node.slot()].disk.is_corrupted
                && (permanent_faults.crashed_nodes | stopped_outdated_nodes) & node.bit() == 0
        })
    }

    /// Sends a new write, and begins a recovery stage in which the cluster must complete that write.
    pub(super) fn begin_write_stage(&mut self, stage: RecoveryStage) {
        let test_write = self.send_test_write();
        self.begin_stage(stage, Some(test_write));
    }

    /// Sends a write from the simulator's own client, which retries until the write completes.
    pub(super) fn send_test_write(&mut self) -> Command {
        let environment = &mut self.environment;
        let operation =
            environment.clients.start_liveness_write(TEST_WRITE_TIMEOUT, environment.now, &environment.keys);
        environment.record_invocation(&operation);
        environment.send_request(operation.request);
        operation.request.command
    }

    /// Begins a stage, in which the cluster must recover unaided before the deadline.
    pub(super) fn begin_stage(&mut self, stage: RecoveryStage, test_write: Option<Command>) {
        let Some(recovery) = self.recovery else { return };
        let (time_limit, stage_start) =
            (self.stage_timeout(stage), self.environment.current_step_of(self.current_node));
        // Schedule the deadline only for a stage with a write. The other stages schedule their own polls.
        if test_write.is_some() {
            self.environment.schedule(time_limit, ScheduledEvent::PhaseEnd);
        }
        self.recovery = Some(RecoveryState {
            test_write,
            // In the last stage, only nodes that cannot restart are allowed to be down.
            kept_down_nodes: if stage == RecoveryStage::AllNodesUp {
                !self.recoverable_nodes()
            } else {
                recovery.kept_down_nodes
            },
            leader_at_stage_start: self.leader_and_term(),
            stage_start,
            deadline: stage_start.time.saturating_add(time_limit),
            no_op_streak_start: self.no_op_streak_start(NoOpStreakStart::default()),
            stage,
            ..recovery
        });
        // The cluster may already pass the new stage, so force a check by marking all state as changed.
        self.environment.changed_condition_inputs = StateDependencies::ALL;
    }

    /// The time limit of a recovery stage.
    pub(super) fn stage_timeout(&self, stage: RecoveryStage) -> Nanos {
        let counters = &self.environment.counters;
        // The `UnderLoad` stage needs only one commit, so count only the entries up to the first one
        // in the leader's term, not the whole backlog.
        let backlog_size = if stage == RecoveryStage::UnderLoad {
            // What only followers apply in this stage must not extend it, or a stuck leader would never time out.
            let leader_applied_index =
                self.leader().map_or(0, |leader| self.environment.observations[leader.slot()].last_applied);
            self.passive_stages
                .load
                .initial_applied_index
                .max(leader_applied_index)
                .max(counters.longest_log_at_election)
        } else {
            self.backlog_size()
        };
        self.plan.settle_within.unwrap_or_else(|| self.default_stage_timeout(backlog_size))
    }

    /// The default time limit of a stage, given a backlog of entries and events.
    pub(super) fn default_stage_timeout(&self, backlog_size: u64) -> Nanos {
        let (timing, round_trip) = (&self.plan.timing, self.environment.mean_round_trip());
        // A follower may have to finish an outdated snapshot before it gets the latest.
        let backlog_size = backlog_size.saturating_add(2 * self.environment.capacity.chunks_after_limits());
        let backlog_time = backlog_size.saturating_mul(2).saturating_mul(round_trip);
        let timeout_range = timing.election_timeout_max.saturating_sub(timing.election_timeout_min);
        let has_membership_changes = self.membership.initial_members.is_some();
        // With membership changes, a candidate may have to time out a whole election ahead of a voter whose
        // configuration omits the candidate, so the range of timeouts must be wider.
        let min_timeout_range =
            round_trip.max(if has_membership_changes { timing.election_timeout_max / 2 } else { 0 });
        // A range of election timeouts narrower than a round trip makes repeated split votes likely (§5.2).
        let limit_in_election_timeouts = if (1..min_timeout_range).contains(&timeout_range) {
            SPLIT_VOTE_LIMIT_ELECTION_TIMEOUTS
        } else if has_membership_changes {
            STAGE_LIMIT_ELECTION_TIMEOUTS * MEMBERSHIP_CHANGE_TIME_FACTOR
        } else {
            STAGE_LIMIT_ELECTION_TIMEOUTS
        };
        timing.election_timeout_max.saturating_mul(limit_in_election_timeouts).saturating_add(backlog_time)
    }

    /// An upper bound on pending work: the entries of the longest log plus the events in all inboxes.
    pub(crate) fn backlog_size(&self) -> u64 {
        let queued_events: usize = self.environment.processes.iter().map(|process| process.inbox.len()).sum();
        self.max_last_index().saturating_add(queued_events as u64)
    }

    /// The highest last index in any node's memory or on any disk.
    pub(super) fn max_last_index(&self) -> Index {
        let indexes_in_memory =
            self.environment.observations.iter().map(|observation| observation.last_index);
        // A crashed node has no in-memory state, but the log on its disk may still have to be replicated.
        let indexes_on_disk = self.environment.processes.iter().map(|process| process.disk.last_index());
        indexes_in_memory.chain(indexes_on_disk).max().unwrap_or(0)
    }

    /// Returns true if the run is over.
    #[inline]
    pub(crate) fn is_finished(&mut self) -> bool {
        match &self.recovery {
            None => self.has_fault_phase_ended,
            Some(recovery) => recovery.outcome.is_some() || self.advance_stage(),
        }
    }

    /// Begins the next recovery stage if the cluster has passed the current one. Returns true if the
    /// cluster has passed the last stage. Convergence is checked only after the cluster state has
    /// changed.
    #[inline(never)]
    fn advance_stage(&mut self) -> bool {
        let Some(&RecoveryState { stage, test_write, no_op_streak_start, .. }) = self.recovery.as_ref()
        else {
            return false;
        };
        // The capacity check ends at one of its samples.
        if stage == RecoveryStage::Capacity {
            return false;
        }
        // Under load the followers always trail the leader, so require only one commit, not convergence.
        if stage == RecoveryStage::UnderLoad {
            if self.has_committed_under_load() {
                self.begin_idle_stage();
            }
            return false;
        }
        let is_write_answered =
            test_write.is_none_or(|test_write| self.environment.clients.is_no_longer_pending(test_write));
        // The convergence check is costly, so it runs only if its result could have changed.
        if !is_write_answered || self.probes.is_active() || !self.take_state_change_flags() {
            return false;
        }
        let no_op_streak_start = self.no_op_streak_start(no_op_streak_start);
        self.recovery.iter_mut().for_each(|recovery| recovery.no_op_streak_start = no_op_streak_start);
        self.has_converged() && !self.check_wiped_voters_halt() && self.end_stage(stage)
    }

    /// Completes a recovery stage that the cluster has passed. Returns true if no stage remains.
    fn end_stage(&mut self, stage: RecoveryStage) -> bool {
        self.note_first_convergence();
        if stage == RecoveryStage::Idle {
            // Crash the excluded minority now, unless it includes the leader. The leader must first show
            // that it can complete a write.
            let leader_mask = self.leader().map_or(0, NodeId::bit);
            if let Some(recovery) =
                self.recovery.filter(|recovery| recovery.nodes_to_crash & leader_mask == 0)
            {
                self.crash_if_quorum_remains(recovery.nodes_to_crash);
            }
            self.begin_write_stage(RecoveryStage::FirstWrite);
            return false;
        }
        // The simulator causes the elections from here on, so they must not count as a successful transfer.
        self.admin_requests.finalize_transfers();
        // Begin the first remaining stage that applies: a probe, the crash stage, or the final restart.
        let has_next_stage = stage == RecoveryStage::FirstWrite
            && (self.start_probe(false) || self.crash_minority_or_leader())
            || stage != RecoveryStage::AllNodesUp && self.restart_recoverable_nodes();
        if has_next_stage {
            return false;
        }
        let outcome = (!self.start_probe(true)).then_some(RecoveryResult::Recovered);
        self.recovery = self.recovery.map(|recovery| RecoveryState {
            outcome,
            stage: RecoveryStage::AllNodesUp,
            ..recovery
        });
        // Report an inconclusive stage only if the cluster recovered. If a fault prevents recovery, the
        // whole liveness check is reported as skipped instead.
        if let Some(reason) = self.passive_stages.inconclusive_reason.filter(|_| outcome.is_some()) {
            self.probes.first_skipped_check.get_or_insert(reason);
        }
        outcome.is_some()
    }

    /// Returns true if a node or a link has changed since the last call.
    fn take_state_change_flags(&mut self) -> bool {
        let links_changed = std::mem::take(&mut self.environment.interceptor.has_new_intercepted_link);
        std::mem::take(&mut self.environment.changed_condition_inputs) != StateDependencies::NOTHING
            || links_changed
    }

    /// Restarts every stopped node that can restart, and begins the last recovery stage. Returns false
    /// if there is no such node.
    fn restart_recoverable_nodes(&mut self) -> bool {
        let down_nodes = self.recoverable_nodes() & !self.live_nodes();
        if down_nodes == 0 || lacks_persistence::<S>() {
            return false;
        }
        self.log_action(Action::Restart(Target::Nodes(down_nodes)), None);
        self.restart(down_nodes);
        self.after_event();
        // No new write is sent: restarted nodes must catch up without one.
        self.begin_stage(RecoveryStage::AllNodesUp, self.recovery.and_then(|recovery| recovery.test_write));
        true
    }

    /// Crashes the minority chosen at the start of recovery, or else the leader, and begins the next
    /// stage. Returns false if neither can crash without losing the quorum.
    fn crash_minority_or_leader(&mut self) -> bool {
        let (Some(recovery), Some(leader)) = (self.recovery, self.leader()) else { return false };
        let did_crash_nodes = self.crash_if_quorum_remains(recovery.nodes_to_crash)
            || self.crash_if_quorum_remains(leader.bit());
        if did_crash_nodes {
            self.begin_write_stage(RecoveryStage::AfterCrash);
        }
        did_crash_nodes
    }

    /// Crashes `nodes` and keeps them down until the last stage, provided that the remaining nodes
    /// contain a connected quorum. Returns true if the nodes were crashed.
    fn crash_if_quorum_remains(&mut self, nodes: u64) -> bool {
        // Raft guarantees progress only with a quorum, so the liveness check must always leave one.
        let quorum_remains = nodes != 0
            && self.has_quorum_despite_interceptions(self.live_nodes() & self.healthy_nodes() & !nodes);
        let Some(recovery) = self.recovery.filter(|_| quorum_remains) else { return false };
        self.log_action(Action::Crash(Target::Nodes(nodes)), None);
        let leader = self.leader().filter(|leader| nodes & leader.bit() != 0);
        let crashed_leader = leader.map(|leader| (leader, self.environment.now));
        self.recovery = Some(RecoveryState {
            kept_down_nodes: recovery.kept_down_nodes | nodes,
            nodes_to_crash: 0,
            crashed_leader,
            ..recovery
        });
        self.for_each_node(nodes, Self::crash);
        self.after_event();
        true
    }

    pub(crate) fn leader_and_term(&self) -> Option<(NodeId, Term)> {
        self.leader().map(|leader| (leader, self.environment.observations[leader.slot()].term))
    }

    /// Returns true if the leader has committed what the current recovery stage requires: the
    /// simulator's write or, in the idle stage, the leader's existing entries.
    pub(crate) fn has_met_commit_requirement(&self) -> bool {
        self.recovery.is_some_and(|recovery| match recovery.test_write {
            Some(test_write) => self.environment.clients.is_no_longer_pending(test_write),
            // The `UnderLoad` stage ends at the first commit, so if it is still running, nothing has committed.
            None => recovery.stage == RecoveryStage::Idle && self.has_committed_while_idle(),
        })
    }

    /// Counts the applied commands that are not part of the scenario's load: those issued during the
    /// recovery phase, and those that no client issued.
    pub(crate) fn commits_during_recovery(&self) -> u64 {
        let Some(recovery) = self.recovery else { return 0 };
        self.environment.checks.count_commands_not_invoked_before(recovery.started_at)
    }

    /// The outcome of the recovery phase.
    pub(crate) fn recovery_outcome(&self) -> RecoveryOutcome {
        match self.recovery.and_then(|recovery| recovery.outcome) {
            None => RecoveryOutcome::NotReached,
            Some(RecoveryResult::Recovered) => RecoveryOutcome::Settled,
            Some(RecoveryResult::Stalled) => RecoveryOutcome::Stalled,
            Some(RecoveryResult::Skipped) => RecoveryOutcome::Impossible,
        }
    }

    /// Why the liveness check was skipped, if an injected fault prevented recovery.
    pub(crate) fn liveness_skip_reason(&self) -> Option<String> {
        self.recovery.filter(|recovery| recovery.outcome == Some(RecoveryResult::Skipped))?;
        self.find_liveness_skip_reason()
    }
}
