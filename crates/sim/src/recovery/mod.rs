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
//! If an injected fault explains why a stage times out, the stage is excused, and the later ones still run where they can.
//! `run::repeats` repeats a run with a [`CheckVariant`] to test such an excuse, or to settle open expectations.
//!
//! In half of the runs a random minority of the nodes is kept down, because a node beyond the
//! quorum can hide quorum bugs. Nodes of that minority that are already down stay down. The others
//! crash immediately if the scenario has random crashes anyway. Otherwise they crash after stage 2,
//! or in stage 4 if they include the leader. In runs with membership changes, all nodes come back,
//! and only members have to converge.
//!
//! The check sits above the cluster. It sees a [`ClusterView`], and acts only through [`Controls`].

pub(crate) mod allowances;
mod capacity;
mod control_run;
pub(crate) mod controls;
mod convergence;
pub(crate) mod diagnosis;
mod load;
mod passive_stages;
mod probes;
mod skip_reasons;
mod stage;
pub(crate) mod stall_text;
#[cfg(test)]
mod tests;
mod time_limits;
pub(crate) mod timing;

use crate::active_faults::{ActiveFault, NodeFault};
use crate::environment::Environment;
use crate::monitors::lag::Suspects;
use crate::node::selection::pick_random_nodes;
use crate::recovery::allowances::{Allowance, NO_FAILOVER_REASON, may_be_lost_to_sleepers};
use crate::recovery::capacity::CapacityCheck;
use crate::recovery::control_run::{ControlRun, ProbeControl};
use crate::recovery::controls::{Controls, Milestone};
use crate::recovery::convergence::{NoOpStreakStart, no_op_streak_start};
use crate::recovery::passive_stages::PassiveStageState;
use crate::recovery::probes::LivenessProbeState;
use crate::recovery::stage::RecoveryStage;
use crate::verdict::RecoveryOutcome;
use crate::view::ClusterView;
use whitewater_check::finding::Finding;
use whitewater_check::types::{At, Command, Nanos, NodeId, Term};
use whitewater_scenario::draws::{Key, KeyPurpose};
use whitewater_scenario::plan::{Action, Plan};
use whitewater_scenario::predicate::StateDependencies;
use whitewater_scenario::text::nodes_in_mask;

/// The maximum number of times that a run repeats a recovery stage because a new leader has no
/// entry from its own term.
const MAX_STAGE_REPEATS: u8 = 8;

/// How the check differs in a repetition of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum CheckVariant {
    #[default]
    Usual,
    /// It keeps no node down before its first write, so that it cannot decide the scenario's expectations.
    StartsWithAllNodes,
    /// It ends bad timing or message filters instead of accepting them as an excuse; see `control_run`.
    Control(ProbeControl),
}

/// The state of the recovery check.
#[derive(Debug, Default)]
pub(crate) struct Recovery {
    variant: CheckVariant,
    /// The stall of a capsule. It had no excuse when it was saved, and so gets none now.
    saved_stall: Option<Finding>,
    control: ControlRun,
    /// The highest durable term of any node when the recovery phase began.
    highest_term_at_start: Term,
    /// The write that the simulator sent to test liveness, which must complete. `None` before the
    /// `FirstWrite` stage.
    test_write: Option<Command>,
    /// A bitmask of the live nodes that the simulator will crash later, to leave only a bare quorum.
    nodes_to_crash: u64,
    /// The leader at the start of this stage, and its term.
    leader_at_stage_start: Option<(NodeId, Term)>,
    /// The time at which the current stage began, and the last step before that time.
    stage_start: At,
    /// The virtual time by which the cluster must pass the current stage.
    deadline: Nanos,
    /// When the messages that were in flight as the faults ended stop blocking their ordered connections.
    connections_clear_at: Nanos,
    /// How many stages were repeated for a leader without an entry of its own term.
    stage_repeat_count: u8,
    /// Where the leader's current series of no-op commits (entries without a client command) began.
    no_op_streak_start: NoOpStreakStart,
    stage: RecoveryStage,
    /// How the recovery phase ended. `None` while the phase is in progress.
    outcome: Option<RecoveryOutcome>,
    /// Why the first excused stage could not pass.
    pub(crate) excuse: Option<String>,
    /// Whether the stage has not been compared with the cluster's state yet.
    is_stage_new: bool,
    passive_stages: PassiveStageState,
    capacity_check: CapacityCheck,
    probes: LivenessProbeState,
}

impl Recovery {
    pub(crate) fn new(variant: CheckVariant, saved_stall: Option<Finding>) -> Self {
        Self { variant, saved_stall, ..Self::default() }
    }

    /// Begins the first stage, and brings a quorum back.
    pub(crate) fn begin(&mut self, cluster: &mut dyn Controls, suspects: Suspects) {
        let view = &cluster.view();
        let terms = view.environment.processes.iter().map(|process| process.disk.hard_state().term);
        self.highest_term_at_start = terms.max().unwrap_or(0);
        self.probes.suspects = suspects;
        self.observe_timing_from_now(cluster);
        // Begin the first stage before restarting nodes, because a restarted node takes a step immediately.
        if cluster.view().environment.capacity.is_limited {
            self.begin_capacity_check(cluster);
        } else {
            self.begin_under_load_stage(cluster);
        }
        self.recover_nodes(cluster);
    }

    /// Handles a timer that polls or ends a stage.
    pub(crate) fn on_timer(&mut self, cluster: &mut dyn Controls) {
        assert_eq!(self.outcome, None, "the run ends with the recovery check");
        // A hibernating cluster takes no steps in which a wiped voter's time limit could be checked.
        cluster.check_wiped_voters_halt();
        let view = &cluster.view();
        if self.probes.is_active() {
            self.poll_probe(cluster);
        } else if self.test_write.is_none() {
            // The simulator has sent no test write yet, so this timer is a periodic check, not a deadline.
            self.poll_stage(cluster);
        } else if view.environment.now >= self.deadline {
            // Limit the repeats, or a cluster that keeps changing leaders would never fail the check.
            if self.stage_repeat_count < MAX_STAGE_REPEATS && self.new_leader_needs_write(view) {
                self.stage_repeat_count += 1;
                self.repeat_stage(cluster);
            } else {
                self.time_out_stage(cluster);
            }
        }
    }

    /// Excuses a stage that has timed out, and begins the next one that the fault does not rule out.
    fn excuse_stage(&mut self, cluster: &mut dyn Controls, reason: String) {
        // The scenario's conditions are about the state that its faults leave, not about what the check makes of it.
        if self.excuse.is_none() {
            cluster.announce(Milestone::FinalState);
            self.excuse = Some(reason);
        }
        let view = &cluster.view();
        if self.awaits_only_wiped_followers(view) {
            return self.begin_next_stage(cluster);
        }
        // After a wipe, this leader may have the last copy of a committed entry.
        let stuck_leader = view
            .leader()
            .filter(|_| self.stage == RecoveryStage::FirstWrite && view.nodes_wiped_since_term(0) == 0);
        // A node whose disk still fails would only halt again.
        let useful_nodes =
            view.recoverable_nodes() & !view.live_nodes() & !view.faults.standing(NodeFault::DISK_ERRORS);
        cluster.announce(Milestone::ForcesElections);
        if self.crash_if_quorum_remains(cluster, stuck_leader.map_or(0, NodeId::bit)) {
            self.begin_write_stage(cluster, RecoveryStage::AfterCrash);
        } else if self.stage == RecoveryStage::AllNodesUp
            || useful_nodes == 0
            || !self.restart_recoverable_nodes(cluster)
        {
            self.outcome = Some(RecoveryOutcome::Impossible);
        }
    }

    /// Returns true if a new leader was elected after the stage's write and has appended no entry of
    /// its own. Such a leader cannot commit entries from earlier terms until it gets another write
    /// (§5.4.2).
    fn new_leader_needs_write(&self, view: &ClusterView<'_>) -> bool {
        let new_leader = view.leader_and_term().filter(|leader| Some(*leader) != self.leader_at_stage_start);
        self.has_met_commit_requirement(view)
            && new_leader.is_some_and(|(leader, _)| self.allows(view, Allowance::NoInitialEntry(leader)))
    }

    /// Restarts the current recovery stage: the cluster must complete a new write and catch up again.
    fn repeat_stage(&mut self, cluster: &mut dyn Controls) {
        self.begin_write_stage(cluster, self.stage);
    }

    /// Ends all node faults except permanent ones, and restarts the nodes.
    fn recover_nodes(&mut self, cluster: &mut dyn Controls) {
        cluster.repair_nodes();
        let view = &cluster.view();
        let all_nodes = view.nodes_where(|_| true);
        // If the scenario has random crashes anyway, crash down to a bare quorum now, because some
        // elections get stuck only then. Otherwise postpone the crashes, because crashing a stuck node
        // would reset it before the stall is detected.
        let has_random_crashes = view
            .plan
            .chaos
            .iter()
            .flat_map(|rule| &rule.pick)
            .any(|choice| matches!(choice.action, Action::Crash(_)));
        let excluded_nodes =
            all_nodes & !pick_recovery_nodes(view, if has_random_crashes { 0 } else { view.live_nodes() });
        // A standing `stop`, or a crash inside a step, may not have brought its node down yet.
        let running_nodes = view.live_nodes() & !view.faults.held(NodeFault::Down);
        let nodes_to_crash = if self.variant == CheckVariant::StartsWithAllNodes {
            excluded_nodes & (view.recoverable_nodes() | running_nodes)
        } else if has_random_crashes {
            0
        } else {
            excluded_nodes & running_nodes
        };
        let kept_down_nodes = excluded_nodes & !nodes_to_crash;
        self.nodes_to_crash = nodes_to_crash;
        cluster.phase().kept_down_nodes = kept_down_nodes;
        cluster.run_all_except(kept_down_nodes);
    }

    /// Sends a new write, and begins a recovery stage in which the cluster must complete that write.
    fn begin_write_stage(&mut self, cluster: &mut dyn Controls, stage: RecoveryStage) {
        let view = &cluster.view();
        // The write follows hints, so it might only ever reach that leader and its remaining followers.
        if view.leader().is_some_and(|leader| may_be_lost_to_sleepers(view, leader))
            && let Some(node) = nodes_in_mask(view.largest_connected_quorum(view.healthy_nodes())).next()
        {
            cluster.send_burst(&[(node, false)]);
        }
        let test_write = cluster.send_test_write();
        self.begin_stage(cluster, stage, Some(test_write));
    }

    /// Begins a stage, in which the cluster must recover unaided before the deadline.
    fn begin_stage(&mut self, cluster: &mut dyn Controls, stage: RecoveryStage, test_write: Option<Command>) {
        let view = &cluster.view();
        assert!(!self.has_ended(), "{stage:?} would begin after the end of the check");
        assert!(stage >= self.stage, "{stage:?} would follow {:?}", self.stage);
        assert_eq!(test_write.is_some(), stage >= RecoveryStage::FirstWrite, "{stage:?} and its write");
        assert!(!self.probes.is_active(), "{stage:?} would begin during a probe");
        let time_limit = self.stage_timeout(view, stage);
        self.stage = stage;
        self.test_write = test_write;
        self.stage_start = view.environment.current_step_of(view.current_node);
        self.deadline = self.stage_start.time.saturating_add(time_limit);
        self.leader_at_stage_start = view.leader_and_term();
        self.no_op_streak_start = no_op_streak_start(view, NoOpStreakStart::default());
        self.is_stage_new = true;
        // In the last stage, only nodes that cannot restart are allowed to be down.
        if stage == RecoveryStage::AllNodesUp {
            cluster.phase().kept_down_nodes = !view.recoverable_nodes();
            cluster.phase().expects_all_nodes = true;
        }
        // Schedule the deadline only for a stage with a write. The other stages schedule their own polls.
        if test_write.is_some() {
            cluster.set_timer(time_limit);
        }
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.outcome.is_some()
    }

    /// Returns true if something has changed that could end the stage, and takes note of that. This runs before every
    /// event, and is far cheaper than [`Self::advance_stage`].
    #[inline]
    pub(crate) fn take_change(&mut self, environment: &mut Environment) -> bool {
        if self.stage == RecoveryStage::UnderLoad {
            return self
                .passive_stages
                .load
                .baseline_commits
                .is_some_and(|commits| environment.counters.commits > commits);
        }
        let has_changed = self.is_stage_new
            || environment.changed_condition_inputs != StateDependencies::NOTHING
            || environment.interceptor.has_new_intercepted_link;
        // The capacity check ends at one of its samples, and a probe at one of its polls.
        if !has_changed
            || self.stage == RecoveryStage::Capacity
            || self.probes.is_active()
            || self.test_write.is_some_and(|write| !environment.clients.is_no_longer_pending(write))
        {
            return false;
        }
        self.is_stage_new = false;
        environment.changed_condition_inputs = StateDependencies::NOTHING;
        environment.interceptor.has_new_intercepted_link = false;
        true
    }

    /// Begins the next stage if the cluster has passed the current one. Call it after [`Self::take_change`].
    pub(crate) fn advance_stage(&mut self, cluster: &mut dyn Controls) {
        let view = &cluster.view();
        // Under load the followers always trail the leader, so require only one commit, not convergence.
        if self.stage == RecoveryStage::UnderLoad {
            if self.has_committed_under_load(view) {
                self.begin_idle_stage(cluster);
            }
            return;
        }
        self.no_op_streak_start = no_op_streak_start(view, self.no_op_streak_start);
        if self.has_converged(view) && !cluster.check_wiped_voters_halt() {
            self.begin_next_stage(cluster);
        }
    }

    /// Completes a recovery stage that the cluster has passed, except perhaps for wiped followers.
    fn begin_next_stage(&mut self, cluster: &mut dyn Controls) {
        let stage = self.stage;
        let view = &cluster.view();
        if stage == RecoveryStage::Idle {
            // Crash the excluded minority now, unless it includes the leader. The leader must first show
            // that it can complete a write.
            let leader_mask = view.leader().map_or(0, NodeId::bit);
            if self.nodes_to_crash & leader_mask == 0 {
                self.crash_if_quorum_remains(cluster, self.nodes_to_crash);
            }
            return self.begin_write_stage(cluster, RecoveryStage::FirstWrite);
        }
        assert!(view.leader().is_some() && self.has_met_commit_requirement(view), "{stage:?} has not passed");
        cluster.announce(Milestone::ForcesElections);
        // Begin the first remaining stage that applies: a probe, the crash stage, or the final restart.
        let has_next_stage = stage == RecoveryStage::FirstWrite
            && (self.start_probe(cluster, false) || self.crash_minority_or_leader(cluster))
            || stage != RecoveryStage::AllNodesUp && self.restart_recoverable_nodes(cluster);
        if has_next_stage {
            return;
        }
        let outcome =
            if self.excuse.is_some() { RecoveryOutcome::Impossible } else { RecoveryOutcome::Settled };
        self.outcome = (!self.start_probe(cluster, true)).then_some(outcome);
        self.stage = RecoveryStage::AllNodesUp;
        cluster.phase().expects_all_nodes = true;
        // Report an inconclusive stage only if the cluster recovered. If a fault prevents recovery, the
        // whole liveness check is reported as skipped instead.
        if let Some(reason) =
            self.passive_stages.inconclusive_reason.filter(|_| self.outcome == Some(RecoveryOutcome::Settled))
        {
            self.probes.first_skipped_check.get_or_insert(reason);
        }
    }

    /// Restarts every stopped node that can restart, and begins the last recovery stage. Returns false
    /// if there is no such node.
    fn restart_recoverable_nodes(&mut self, cluster: &mut dyn Controls) -> bool {
        let view = &cluster.view();
        let down_nodes = view.recoverable_nodes() & !view.live_nodes();
        if down_nodes == 0 || view.declarations.lacks_persistence() {
            return false;
        }
        cluster.restart_nodes(down_nodes);
        // No new write is sent: restarted nodes must catch up without one.
        self.begin_stage(cluster, RecoveryStage::AllNodesUp, self.test_write);
        true
    }

    /// Crashes the minority chosen at the start of recovery, or else the leader, and begins the next
    /// stage. Returns false if neither can crash without losing the quorum.
    fn crash_minority_or_leader(&mut self, cluster: &mut dyn Controls) -> bool {
        let view = &cluster.view();
        let Some(leader) = view.leader() else { return false };
        let others = view.live_nodes() & view.healthy_nodes() & !leader.bit();
        let members = view.membership.committed_configs.members();
        let has_enough_voters = view.membership.quorum_sizes.is_commit_quorum(members, !leader.bit());
        // Some seeds test a minority that is down instead of a failover.
        let keeps_nodes_down = view.recoverable_nodes() & !view.live_nodes() != 0;
        let depends_on_filter =
            view.faults.iter().any(ActiveFault::is_filter) && view.has_quorum_despite_partitions(others);
        let did_crash_nodes = self.crash_if_quorum_remains(cluster, self.nodes_to_crash)
            || self.crash_if_quorum_remains(cluster, leader.bit());
        if did_crash_nodes {
            self.begin_write_stage(cluster, RecoveryStage::AfterCrash);
        } else if depends_on_filter {
            // A filter counts as cutting its links, although an election might get past it.
            // Sparing the leader counts as the filters' effect only if the output says so.
            if *self.probes.first_skipped_check.get_or_insert(NO_FAILOVER_REASON) == NO_FAILOVER_REASON {
                cluster.announce(Milestone::SparesLeader);
            }
        } else {
            self.probes.lacks_spare_node = has_enough_voters && !keeps_nodes_down;
        }
        did_crash_nodes
    }

    /// Crashes `nodes` and keeps them down until the last stage, provided that the remaining nodes
    /// contain a connected quorum. Returns true if the nodes were crashed.
    fn crash_if_quorum_remains(&mut self, cluster: &mut dyn Controls, nodes: u64) -> bool {
        let view = &cluster.view();
        // A leader that stays cannot count on the followers that were wiped in its term.
        let staying_leader = view.leader_and_term().filter(|(leader, _)| nodes & leader.bit() == 0);
        let lost_nodes =
            nodes | staying_leader.map_or(0, |(leader, term)| view.followers_lost_to_wipes(leader, term));
        // Raft guarantees progress only with a quorum, so the liveness check must always leave one.
        let quorum_remains = nodes != 0
            && view.has_quorum_despite_interceptions(view.live_nodes() & view.healthy_nodes() & !lost_nodes);
        if !quorum_remains {
            return false;
        }
        let leader = view.leader().filter(|leader| nodes & leader.bit() != 0);
        cluster.phase().crashed_leader = leader.map(|leader| (leader, view.environment.now));
        cluster.phase().kept_down_nodes |= nodes;
        self.nodes_to_crash = 0;
        cluster.crash_nodes(nodes);
        true
    }

    /// Returns true if the leader has committed what the current recovery stage requires: the
    /// simulator's write or, in the idle stage, the leader's existing entries.
    pub(crate) fn has_met_commit_requirement(&self, view: &ClusterView<'_>) -> bool {
        match self.test_write {
            Some(test_write) => view.environment.clients.is_no_longer_pending(test_write),
            // The `UnderLoad` stage ends at the first commit, so if it is still running, nothing has committed.
            None => self.stage == RecoveryStage::Idle && self.has_committed_while_idle(view),
        }
    }
}

/// Returns false if the check is certain to start with every node that could run.
pub(crate) fn may_keep_nodes_down(plan: &Plan) -> bool {
    // A node with a damaged disk is in no quorum of the check, even while it still runs.
    draws_bare_quorum(plan) || plan.actions().any(|action| matches!(action, Action::Damage(_)))
}

fn draws_bare_quorum(plan: &Plan) -> bool {
    Key::new(plan.seed, KeyPurpose::Settle, 0).draw(0) & 1 != 0
}

/// Picks the nodes that stay up for recovery: all recoverable nodes or, in half of the runs, a
/// random bare quorum with as many `preferred_nodes` nodes as possible. Falls back to all recoverable
/// nodes if permanent faults disconnect the chosen quorum.
fn pick_recovery_nodes(view: &ClusterView<'_>, preferred_nodes: u64) -> u64 {
    let (recoverable_nodes, key) =
        (view.recoverable_nodes(), Key::new(view.plan.seed, KeyPurpose::Settle, 0));
    // With membership changes, keep all nodes, because a later configuration may need a different
    // quorum. Nodes that have lost their state already count as down. The capacity check is about
    // the nodes beyond the quorum. A node without persistence could not return to show that it catches up.
    let has_lost_nodes = view.environment.lost_state.lost_nodes() != 0;
    if !draws_bare_quorum(view.plan)
        || view.membership.initial_members.is_some()
        || has_lost_nodes
        || view.declarations.lacks_persistence()
        || view.environment.capacity.is_limited
    {
        return recoverable_nodes;
    }
    let (quorum_sizes, node_count) = (&view.membership.quorum_sizes, u32::from(view.plan.nodes));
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
    let working_nodes = [NodeFault::Pause, NodeFault::DiskStall, NodeFault::DISK_ERRORS]
        .iter()
        .fold(quorum, |nodes, condition| nodes & !view.faults.standing(*condition));
    if view.has_quorum_despite_interceptions(working_nodes) { quorum } else { recoverable_nodes }
}
