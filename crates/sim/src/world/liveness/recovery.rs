//! The recovery phase: faults end, a quorum comes back, and the cluster must make progress unaided.
//!
//! The nemesis stops, cuts end, disks and clocks are repaired, paused processes resume, and no more
//! messages are lost. Only faults that the scenario marks as `standing` remain. In half of the runs
//! a random minority is taken out, because a spare node hides quorum bugs. Those of its nodes that
//! are down stay down. The others crash immediately if the scenario has random crashes anyway, and
//! otherwise after stage 2, or in stage 4 if the leader is among them. In runs with membership
//! changes, all nodes come back, and only members have to converge. The stages are:
//!
//! 1. The scenario's clients keep running, and a command must be committed.
//! 2. The clients stop, and the nodes must catch up. See `passive_stages` for these two stages.
//! 3. A new write must complete, and all live nodes connected to the leader must have applied the
//!    same commands.
//! 4. The leader crashes, if a quorum remains without it, and the same must hold again. A healthy
//!    leader hides election bugs.
//! 5. All nodes come back and must apply the same commands, so `finally` covers the whole cluster.
//!
//! After stages 3 and 5, `probes` retries what the run left unfinished.
//!
//! Each stage may take twenty maximum election timeouts, plus time for the backlog: two mean round
//! trips, sync included, for every entry of the longest log and every event in an inbox. That is
//! enough for a system that sends and syncs entries one by one. A faster system never needs that
//! long, but its stalls are detected later. A scenario can set another limit, for example if its
//! election timeouts do not guarantee a leader that soon.

use crate::node::disk::DiskCondition;
use crate::queue::event::ScheduledEvent;
use crate::record::trace::RecordKind;
use crate::replica::System;
use crate::verdict::RecoveryOutcome;
use crate::world::World;
use crate::world::faults::PermanentFaults;
use crate::world::faults::targets::draw_nodes;
use crate::world::liveness::agreement::LastCommand;
use crate::world::liveness::exchanges::DeliveryTimes;
use crate::world::liveness::stage::Stage;
use whitewater_check::types::{At, Command, Index, Nanos, NodeId, Term};
use whitewater_scenario::draws::Purpose;
use whitewater_scenario::plan::{Action, Target};
use whitewater_scenario::predicate::Aspects;

/// The time limit of a stage, in maximum election timeouts.
const STAGE_TIMEOUTS: Nanos = 20;

/// Multiplies the time limit in runs with membership changes. A node that has missed a change
/// starts elections in terms that the others never see, and its vote may be needed.
const MEMBERSHIP_CHANGE_FACTOR: Nanos = 4;

/// How many times the longest election timeout a stage may take if the range of election timeouts is narrow.
/// Randomization then needs many rounds to break a split vote (§5.2, §9.3).
const SPLIT_VOTE_TIMEOUTS: Nanos = 400;

/// The probe client's timeout before it retries on the next node, in nanoseconds.
const PROBE_TIMEOUT: Nanos = 100_000_000;

/// How often a run may repeat a stage for a leader that has no entry of its own term.
const MAX_REPEATS: u8 = 8;

/// The state of the recovery phase.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RecoveryState {
    /// When the phase began.
    started_at: Nanos,
    /// The probe write that must complete, from the third stage on.
    probe: Option<Command>,
    /// The nodes that the simulator keeps down in this stage.
    pub kept_down: u64,
    /// The live nodes that are to crash so that only a quorum is left.
    spare_nodes: u64,
    /// The leader that the simulator has crashed, and when.
    pub crashed_leader: Option<(NodeId, Nanos)>,
    /// The leader at the start of this stage, and its term.
    pub first_leader: Option<(NodeId, Term)>,
    /// When the current stage began, and the last step before it.
    pub stage_start: At,
    /// When the current stage must have ended.
    pub(super) deadline: Nanos,
    /// How many stages were repeated for a leader without an entry of its own term.
    repeats: u8,
    pub(super) last_command: LastCommand,
    pub(super) stage: Stage,
    /// How the phase has ended, if it has.
    pub end: Option<RecoveryEnd>,
}

/// How the recovery phase ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RecoveryEnd {
    /// The probe write completed and all nodes converged.
    Recovered,
    /// A stage timed out.
    Stalled,
    /// A stage timed out, but Raft does not guarantee recovery here; [`World::skip_reason`] says why.
    Skipped,
}

impl<S: System> World<S> {
    /// Handles the timer that ends the fault phase, or that polls or ends a recovery stage.
    pub(crate) fn end_of_phase(&mut self) {
        let Some(recovery) = self.recovery else { return self.end_faults() };
        if self.probes.is_active() {
            self.poll_probe();
        } else if recovery.end.is_some() {
            // The run is over.
        } else if recovery.probe.is_none() {
            // The first two stages have no probe write, and are polled instead.
            self.poll_stage();
        } else if self.environment.now >= recovery.deadline {
            // Repeats are limited, or a cluster that keeps changing leaders would never fail the check.
            if recovery.repeats < MAX_REPEATS && self.new_leader_needs_write(&recovery) {
                self.recovery = Some(RecoveryState { repeats: recovery.repeats + 1, ..recovery });
                self.repeat_stage();
            } else {
                self.fail_stage();
            }
        }
    }

    pub(super) fn stage(&self) -> Option<Stage> {
        self.recovery.as_ref().map(|recovery| recovery.stage)
    }

    /// Returns true if a leader that appends no no-op was elected after the stage's write. It may not commit
    /// what it inherited until it gets a write of its own (§5.4.2).
    fn new_leader_needs_write(&self, recovery: &RecoveryState) -> bool {
        let new_leader = self.leader_and_term().filter(|leader| Some(*leader) != recovery.first_leader);
        self.is_committing() && new_leader.is_some_and(|(leader, term)| self.lacks_own_entry(leader, term))
    }

    /// Ends the phase, because a stage or a probe has timed out.
    pub(super) fn fail_stage(&mut self) {
        // A timeout is a liveness violation only if no injected fault explains it.
        let end = if self.find_skip_reason().is_some() { RecoveryEnd::Skipped } else { RecoveryEnd::Stalled };
        self.recovery = self.recovery.map(|recovery| RecoveryState { end: Some(end), ..recovery });
    }

    /// After a probe, the cluster must complete a write and catch up again.
    pub(super) fn repeat_stage(&mut self) {
        if let Some(recovery) = self.recovery {
            self.begin_write_stage(recovery.stage);
        }
    }

    fn end_faults(&mut self) {
        // Metrics and `before_recovery` describe the scenario, so capture them before any repair.
        self.environment.gauges.stop(self.environment.now, self.environment.clients.answer_count());
        self.evaluate_before_recovery();
        if !self.plan.settles {
            self.faults_ended = true;
            return;
        }
        self.nemesis.stop();
        self.deliveries = DeliveryTimes::recording(self.plan.nodes);
        let permanent = PermanentFaults::from_follow_ups(&self.timeline.permanent);
        self.environment.network.stop_random_faults();
        let remaining = self.remove_cuts_except(&permanent.cuts);
        self.release_held(|interceptor| interceptor.end_all_but(&permanent.interceptions));
        self.environment.record_cluster(RecordKind::Settling, remaining as u64, 0);
        self.recovery = Some(RecoveryState { started_at: self.environment.now, ..RecoveryState::default() });
        // The stage must exist before nodes recover, because their first steps run immediately.
        self.begin_loaded_stage();
        self.recover_nodes(&permanent);
    }

    /// Ends all node faults except permanent ones, and restarts the nodes.
    fn recover_nodes(&mut self, permanent: &PermanentFaults) {
        let all_nodes = self.nodes().fold(0, |set, node| set | node.bit());
        self.for_each_node(all_nodes & !permanent.stalled_disks, Self::unstall_disk);
        self.for_each_node(all_nodes & !permanent.broken_disks, |world, node| {
            world.set_disk_condition(node, DiskCondition::Healthy)
        });
        let drifting = self.nemesis.drifting & !permanent.drifting;
        self.for_each_node(drifting, |world, node| world.set_clock_rate(node, None));
        // Random crashes can occur at any time, so they may also leave a bare quorum, which some stuck
        // elections require. In other scenarios, a crash could repair a stuck node before it is detected.
        let may_crash = self
            .plan
            .chaos
            .iter()
            .flat_map(|chaos| &chaos.pick)
            .any(|pick| matches!(pick.act, Action::Crash(_)));
        let left_out = all_nodes & !self.draw_required_nodes(if may_crash { 0 } else { self.live_nodes() });
        let spare_nodes = if may_crash { 0 } else { left_out & self.live_nodes() };
        let kept_down = left_out & !spare_nodes;
        self.recovery = self.recovery.map(|recovery| RecoveryState { kept_down, spare_nodes, ..recovery });
        // Logged first, because the log needs to know which nodes are down now.
        self.log_recovery_start(all_nodes & !kept_down, kept_down);
        self.for_each_node(kept_down, Self::crash);
        self.resume(all_nodes & !kept_down & !permanent.paused);
        self.restart(all_nodes & !kept_down);
    }

    /// Draws the nodes that the cluster must recover with: all recoverable nodes, or in half of the
    /// runs a bare quorum with as many `preferred` nodes as possible. Falls back to all of them if
    /// permanent faults disconnect that quorum.
    fn draw_required_nodes(&self, preferred: u64) -> u64 {
        let (recoverable, key) = (self.recoverable_nodes(), self.environment.keys.key(Purpose::Settle, 0));
        // With membership changes, the configuration that needs a quorum can still change.
        if self.membership.initial_members.is_some() || key.draw(0) & 1 == 0 {
            return recoverable;
        }
        let (sizes, nodes) = (&self.membership.sizes, u32::from(self.plan.nodes));
        // A system may use different quorums for elections and commits, and needs both.
        let size = sizes.election(nodes).max(sizes.commit(nodes)) as u8;
        let first = draw_nodes(recoverable & preferred, size, key.subkey(1));
        let quorum =
            first | draw_nodes(recoverable & !preferred, size - first.count_ones() as u8, key.subkey(1));
        let permanent = PermanentFaults::from_follow_ups(&self.timeline.permanent);
        let working = quorum & !(permanent.paused | permanent.stalled_disks | permanent.broken_disks);
        if self.would_have_quorum(working) { quorum } else { recoverable }
    }

    /// The nodes that can restart: their disks are intact and no permanent fault keeps them down.
    fn recoverable_nodes(&self) -> u64 {
        let permanent = PermanentFaults::from_follow_ups(&self.timeline.permanent);
        self.node_set(|node| {
            !self.environment.processes[node.slot()].disk.damaged && permanent.down & node.bit() == 0
        })
    }

    /// Begins a stage with a probe write that the cluster must complete.
    pub(super) fn begin_write_stage(&mut self, stage: Stage) {
        let write = self.send_probe_write();
        self.begin_stage(stage, Some(write));
    }

    /// Starts a write that is retried until it completes.
    pub(super) fn send_probe_write(&mut self) -> Command {
        let environment = &mut self.environment;
        let operation =
            environment.clients.start_write_probe(PROBE_TIMEOUT, environment.now, &environment.keys);
        environment.invoke(&operation);
        environment.send_request(operation.request);
        operation.request.command
    }

    /// Begins a stage, in which the cluster must recover unaided before the deadline.
    pub(super) fn begin_stage(&mut self, stage: Stage, probe: Option<Command>) {
        let Some(recovery) = self.recovery else { return };
        let (limit, stage_start) = (self.stage_timeout(stage), self.environment.at(self.current_node));
        // The stages without a write schedule their own polls.
        if probe.is_some() {
            self.environment.schedule(limit, ScheduledEvent::PhaseEnd);
        }
        self.recovery = Some(RecoveryState {
            probe,
            // In the last stage, only nodes that cannot restart are excused for being down.
            kept_down: if stage == Stage::Complete { !self.recoverable_nodes() } else { recovery.kept_down },
            first_leader: self.leader_and_term(),
            stage_start,
            deadline: stage_start.time.saturating_add(limit),
            last_command: self.track_last_command(LastCommand::default()),
            stage,
            ..recovery
        });
        // The cluster may already satisfy the new stage, so check it even if nothing changes.
        self.environment.changed_aspects = Aspects::ALL;
    }

    /// How long a stage may take.
    pub(super) fn stage_timeout(&self, stage: Stage) -> Nanos {
        let counters = &self.environment.counters;
        // One more commit needs no entry beyond the first of the leader's term.
        let entries = if stage == Stage::Loaded {
            counters.max_applied.max(counters.longest_inherited_log)
        } else {
            self.backlog()
        };
        self.plan.settle_within.unwrap_or_else(|| self.default_stage_timeout(entries))
    }

    /// The default time limit of a stage, given a backlog of entries and events.
    pub(super) fn default_stage_timeout(&self, backlog: u64) -> Nanos {
        let (timing, round_trip) = (&self.plan.timing, self.environment.mean_round_trip());
        let backlog = backlog.saturating_mul(2).saturating_mul(round_trip);
        let range = timing.election_timeout_max.saturating_sub(timing.election_timeout_min);
        let has_changes = self.membership.initial_members.is_some();
        // A candidate may have to gain a whole timeout on a voter whose configuration omits it.
        let needed = round_trip.max(if has_changes { timing.election_timeout_max / 2 } else { 0 });
        // A range narrower than a round trip makes repeated split votes likely (§5.2).
        let multiplier = if (1..needed).contains(&range) {
            SPLIT_VOTE_TIMEOUTS
        } else if has_changes {
            STAGE_TIMEOUTS * MEMBERSHIP_CHANGE_FACTOR
        } else {
            STAGE_TIMEOUTS
        };
        timing.election_timeout_max.saturating_mul(multiplier).saturating_add(backlog)
    }

    /// An upper bound on pending work: the entries of the longest log plus the events in all inboxes.
    pub(crate) fn backlog(&self) -> u64 {
        let waiting: usize = self.environment.processes.iter().map(|process| process.inbox.len()).sum();
        self.longest_log().saturating_add(waiting as u64)
    }

    /// The highest last index in any node's memory or on any disk.
    pub(super) fn longest_log(&self) -> Index {
        let in_memory = self.environment.observations.iter().map(|observation| observation.last_index);
        // A crashed node has no observation, but its log on disk still has to be replicated.
        let on_disk = self.environment.processes.iter().map(|process| process.disk.last_index());
        in_memory.chain(on_disk).max().unwrap_or(0)
    }

    /// Returns true if the run is over.
    #[inline]
    pub(crate) fn is_finished(&mut self) -> bool {
        match &self.recovery {
            None => self.faults_ended,
            Some(recovery) => recovery.end.is_some() || self.advance_stage(),
        }
    }

    /// Begins the next stage if the cluster has passed this one. Returns true if that was the last.
    /// The cluster is checked only if something has changed.
    #[inline(never)]
    fn advance_stage(&mut self) -> bool {
        let Some(&RecoveryState { stage, probe, last_command, .. }) = self.recovery.as_ref() else {
            return false;
        };
        // Under load the followers always trail the leader, so one commit passes the stage.
        if stage == Stage::Loaded {
            if self.has_committed_under_load() {
                self.begin_idle_stage();
            }
            return false;
        }
        let is_answered = probe.is_none_or(|probe| self.environment.clients.is_answered(probe));
        // The convergence check is costly, so it runs only if its result could have changed.
        if !is_answered || self.probes.is_active() || !self.take_changes() {
            return false;
        }
        let last_command = self.track_last_command(last_command);
        self.recovery.iter_mut().for_each(|recovery| recovery.last_command = last_command);
        self.has_converged() && self.end_stage(stage)
    }

    /// Completes a stage that the cluster has passed. Returns true if it was the last.
    fn end_stage(&mut self, stage: Stage) -> bool {
        if stage == Stage::Idle {
            // A leader must show that it completes a write before a crash can replace it. Followers need not wait.
            let leader = self.leader().map_or(0, NodeId::bit);
            if let Some(recovery) = self.recovery.filter(|recovery| recovery.spare_nodes & leader == 0) {
                self.crash_if_quorum_remains(recovery.spare_nodes);
            }
            self.begin_write_stage(Stage::Recovered);
            return false;
        }
        // Later elections are caused by the simulator, so they must not count as completed transfers.
        self.requests.close_transfers();
        // Try each remaining stage in order. One that does not apply falls through to the next.
        let continues = stage == Stage::Recovered
            && (self.start_probe(false) || self.crash_spares_or_leader())
            || stage != Stage::Complete && self.restart_all();
        if continues {
            return false;
        }
        let end = (!self.start_probe(true)).then_some(RecoveryEnd::Recovered);
        self.recovery =
            self.recovery.map(|recovery| RecoveryState { end, stage: Stage::Complete, ..recovery });
        // If a fault excuses the run instead, the whole liveness check counts as skipped.
        if let Some(reason) = self.passive_stages.undecided_reason.filter(|_| end.is_some()) {
            self.probes.omitted.get_or_insert(reason);
        }
        end.is_some()
    }

    /// Returns true if a node or a link has changed since the last call.
    fn take_changes(&mut self) -> bool {
        let links_changed = std::mem::take(&mut self.environment.interceptor.links_changed);
        std::mem::take(&mut self.environment.changed_aspects) != Aspects::NOTHING || links_changed
    }

    /// Restarts all nodes that are down and can come back. Returns true if there was any.
    fn restart_all(&mut self) -> bool {
        let down = self.recoverable_nodes() & !self.live_nodes();
        if down == 0 {
            return false;
        }
        self.log_action(Action::Restart(Target::Nodes(down)), None);
        self.restart(down);
        self.after_event();
        // No new write is sent: restarted nodes must catch up without one.
        self.begin_stage(Stage::Complete, self.recovery.and_then(|recovery| recovery.probe));
        true
    }

    /// Crashes the spare nodes, or else the leader. Returns true if a quorum was left for that.
    fn crash_spares_or_leader(&mut self) -> bool {
        let (Some(recovery), Some(leader)) = (self.recovery, self.leader()) else { return false };
        let has_crashed =
            self.crash_if_quorum_remains(recovery.spare_nodes) || self.crash_if_quorum_remains(leader.bit());
        if has_crashed {
            self.begin_write_stage(Stage::Crashed);
        }
        has_crashed
    }

    /// Crashes `nodes` until the last stage, if the others contain a connected quorum. Returns true if
    /// it did.
    fn crash_if_quorum_remains(&mut self, nodes: u64) -> bool {
        // Raft guarantees progress only with a quorum, so the check must never take it away.
        let is_possible =
            nodes != 0 && self.would_have_quorum(self.live_nodes() & self.healthy_nodes() & !nodes);
        let Some(recovery) = self.recovery.filter(|_| is_possible) else { return false };
        self.log_action(Action::Crash(Target::Nodes(nodes)), None);
        let leader = self.leader().filter(|leader| nodes & leader.bit() != 0);
        let crashed_leader = leader.map(|leader| (leader, self.environment.now));
        self.recovery = Some(RecoveryState {
            kept_down: recovery.kept_down | nodes,
            spare_nodes: 0,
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

    /// Returns true if the leader has committed what this stage asks of it.
    pub(crate) fn is_committing(&self) -> bool {
        self.recovery.is_some_and(|recovery| match recovery.probe {
            Some(probe) => self.environment.clients.is_answered(probe),
            // The loaded stage ends at its first commit, so while it lasts nothing has been committed.
            None => recovery.stage == Stage::Idle && self.has_committed_while_idle(),
        })
    }

    /// How many applied commands were not issued by a client before the recovery phase.
    pub(crate) fn commits_during_recovery(&self) -> u64 {
        let Some(recovery) = self.recovery else { return 0 };
        let checks = &self.environment.checks;
        let commands = (1..=checks.last_applied()).filter_map(|index| checks.first_applied(index)?.command);
        // Commands that no client issued, such as configuration entries, are not scenario load either.
        let is_late = |command: &Command| {
            checks
                .history()
                .get(*command)
                .is_none_or(|operation| operation.invoked.time >= recovery.started_at)
        };
        commands.filter(is_late).count() as u64
    }

    /// The outcome of the recovery phase.
    pub(crate) fn recovery_outcome(&self) -> RecoveryOutcome {
        match self.recovery.and_then(|recovery| recovery.end) {
            None => RecoveryOutcome::NotReached,
            Some(RecoveryEnd::Recovered) => RecoveryOutcome::Settled,
            Some(RecoveryEnd::Stalled) => RecoveryOutcome::Stalled,
            Some(RecoveryEnd::Skipped) => RecoveryOutcome::Impossible,
        }
    }

    /// Why the liveness check was skipped, if an injected fault prevented recovery.
    pub(crate) fn skip_reason(&self) -> Option<String> {
        self.recovery.filter(|recovery| recovery.end == Some(RecoveryEnd::Skipped))?;
        self.find_skip_reason()
    }
}
