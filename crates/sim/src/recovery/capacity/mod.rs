//! The capacity check: once the faults have ended, every member must catch up under the scenario's load, sizes and
//! rates, and a member that the quorum does not need must not stop commits.
//!
//! `budget` decides from the scenario's figures what may be expected of a node, so that an honest overload is never
//! a failure. `diagnosis` names the cause. Afterwards the limits end, because the time limits of the other recovery
//! stages know nothing of sizes.

mod budget;
mod diagnosis;

use crate::active_faults::{ActiveFault, FaultKind, NodeFault};
use crate::monitors::capacity::{LagSample, SAMPLES_PER_TIMEOUT};
use crate::recovery::Recovery;
use crate::recovery::allowances::{
    Allowance, MANY_SNAPSHOTS_REASON, NARROW_MARGIN_REASON, NO_FLOW_CONTROL_REASON, NO_QUORUM_REASON,
    RETRY_STORM_REASON, STALLED_QUORUM_REASON, STANDING_FAULT_REASON, TOO_LONG_REASON, WIPED_FOLLOWER_REASON,
};
use crate::recovery::capacity::budget::{base_time_limit, operation_count, queued_time};
use crate::recovery::controls::Controls;
use crate::recovery::probes::ProbeFailure;
use crate::recovery::stage::RecoveryStage;
use crate::recovery::time_limits::STAGE_LIMIT_ELECTION_TIMEOUTS;
use crate::verdict::RecoveryOutcome;
use crate::view::ClusterView;
use whitewater_check::types::{Index, Nanos, NodeId, Term};
use whitewater_scenario::draws::Chance;
use whitewater_scenario::text::nodes_in_mask;

/// For how many max election timeouts a leader with a healthy quorum may commit none of the writes that it gets.
const MAX_PAUSE_TIMEOUTS: Nanos = 5;
/// A pause counts only if the leader got this many writes, because one might be a retry that needs no commit.
const MIN_WRITES_IN_PAUSE: u64 = 3;
/// A node that installs this many snapshots after one fault is kept up to date by snapshots instead of entries.
const MIN_INSTALLS_IN_LOOP: u64 = 5;
/// The check may take this many events, or as many as the run had before it.
const MAX_EVENTS: u64 = 2_000_000;

/// Without flow control, a node with more waiting events than this ends the check.
const MAX_WAITING_EVENTS: usize = 2_048;

/// A node or a leader's backlog that has not been up to date for a whole max election timeout.
#[derive(Clone, Copy, Debug, Default)]
struct Lag {
    since: Nanos,
    /// The entries to catch up on, and the time to drain the queues, when the lag began.
    backlog: u64,
    queued_time: Nanos,
    good_sample_count: usize,
}

/// A period in which the leader gets writes and commits none.
#[derive(Clone, Copy, Debug)]
struct Pause {
    since: Nanos,
    write_count: u64,
}

#[derive(Debug, Default)]
pub(crate) struct CapacityCheck {
    started_at: Nanos,
    /// The run's counts at that time.
    initial_event_count: u64,
    initial_action_count: u32,
    initial_operation_count: u64,
    initial_applied_index: Index,
    /// The latest leader, and a bitmask of all nodes that have led.
    leader: Option<(NodeId, Term)>,
    leaders: u64,
    leader_change_count: u64,
    /// Whether the nodes that are neither behind nor busy have been too few for a quorum since the last such change.
    has_lacked_quorum: bool,
    /// The number of changes before which that was so.
    forced_change_count: u64,
    lags: Vec<Option<Lag>>,
    commit_lag: Option<Lag>,
    commit_count: u64,
    pause: Option<Pause>,
}

impl CapacityCheck {
    pub(super) fn on_write(&mut self, now: Nanos) {
        self.pause.get_or_insert(Pause { since: now, write_count: 0 }).write_count += 1;
    }
}

impl Recovery {
    pub(super) fn begin_capacity_check(&mut self, cluster: &mut dyn Controls) {
        // Raft promises no progress while the quorum's messages outlast an election timeout (§5.6), so this is no failure.
        let stalled_since = self.probes.suspects.stalled_since.take();
        if stalled_since.is_some_and(|since| would_hide_stall(&cluster.view(), since)) {
            self.probes.first_skipped_check = Some(STALLED_QUORUM_REASON);
        }
        cluster.restore_capacity();
        self.begin_stage(cluster, RecoveryStage::Capacity, None);
        let view = &cluster.view();
        self.capacity_check = CapacityCheck {
            started_at: view.environment.now,
            initial_event_count: view.environment.counters.event_count,
            initial_action_count: view.environment.counters.action_count,
            initial_operation_count: operation_count(view),
            initial_applied_index: view.environment.counters.max_applied_index,
            lags: vec![None; usize::from(view.plan.nodes)],
            commit_lag: next_lag(view, None, Some(view.environment.counters.max_applied_index)),
            ..CapacityCheck::default()
        };
    }

    pub(crate) fn poll_capacity_check(&mut self, cluster: &mut dyn Controls, sample: LagSample) {
        let LagSample { behind_nodes, earlier_last_index, .. } = sample;
        let view = &cluster.view();
        // A timeline action that waited for its condition may have set a node back.
        if view.environment.counters.action_count != self.capacity_check.initial_action_count {
            return self.begin_capacity_check(cluster);
        }
        let (current_leader, check) = (view.leader_and_term(), &mut self.capacity_check);
        if let Some((leader, _)) = current_leader.filter(|_| current_leader != check.leader) {
            check.leader_change_count += u64::from(check.leader.is_some());
            check.forced_change_count += u64::from(std::mem::take(&mut check.has_lacked_quorum));
            (check.leader, check.leaders) = (current_leader, check.leaders | leader.bit());
        }
        if view.environment.counters.event_count - check.initial_event_count
            > check.initial_event_count.max(MAX_EVENTS)
        {
            return self.end_capacity_check(cluster, Some(TOO_LONG_REASON));
        }
        // Such a system cannot fail this check, and more load would only turn its backlog into a message storm.
        let is_swamped =
            |node: NodeId| view.environment.processes[node.slot()].inbox.len() > MAX_WAITING_EVENTS;
        if view.nodes_where(is_swamped) & view.healthy_nodes() != 0
            && self.allows(view, Allowance::NoFlowControl)
        {
            return self.end_capacity_check(cluster, Some(NO_FLOW_CONTROL_REASON));
        }
        let elapsed = view.environment.now - self.capacity_check.started_at;
        let is_past_base_limit = elapsed > base_time_limit(view);
        // Without a quorum, no queue drains, and capacity is not what the cluster lacks. More load would only add to the
        // backlog, and so to the time limits of the later stages.
        if elapsed > view.election_timeouts_to_nanos(STAGE_LIMIT_ELECTION_TIMEOUTS)
            && self.allows(view, Allowance::InjectedFault)
        {
            return self.end_capacity_check(cluster, Some(STANDING_FAULT_REASON));
        }
        let Some((leader, term)) = self.capacity_check.leader else {
            if is_past_base_limit
                && view.nodes().all(|node| queued_time(view, node) < view.plan.timing.heartbeat)
            {
                self.end_capacity_check(cluster, Some(NO_QUORUM_REASON));
            }
            return;
        };
        let wiped_nodes = view.required_followers(leader) & view.followers_lost_to_wipes(leader, term);
        let members = view.required_followers(leader) & !wiped_nodes;
        let idle_nodes =
            view.nodes_where(|node| queued_time(view, node) < view.plan.timing.election_timeout_min);
        self.capacity_check.has_lacked_quorum |=
            !view.can_commit_with(leader, members & !behind_nodes & idle_nodes);
        let lagging_nodes = self.update_lags(view, members & behind_nodes, earlier_last_index);
        if lagging_nodes == 0 && self.capacity_check.commit_lag.is_none() {
            let hosts = &view.environment.capacity.hosts;
            let has_loop = hosts.iter().any(|host| host.install_streak.count >= MIN_INSTALLS_IN_LOOP);
            // The other members are up to date, so these notes do not discard what the links hold.
            if has_loop {
                self.probes.first_skipped_check = Some(MANY_SNAPSHOTS_REASON);
            } else if wiped_nodes != 0 {
                self.probes.first_skipped_check = Some(WIPED_FOLLOWER_REASON);
            }
            self.end_capacity_check(cluster, None);
        } else if let Some(failure) =
            self.check_pause(view, leader, members, behind_nodes, earlier_last_index)
        {
            self.fail_capacity_check(cluster, failure);
        } else if is_past_base_limit {
            self.check_deadlines(cluster, leader, members, lagging_nodes);
        }
    }

    /// Returns a bitmask of the nodes that have a lag.
    fn update_lags(&mut self, view: &ClusterView<'_>, behind_nodes: u64, earlier_last_index: Index) -> u64 {
        for node in view.nodes() {
            let applied_index = view.environment.observations[node.slot()].last_applied;
            self.capacity_check.lags[node.slot()] = next_lag(
                view,
                self.capacity_check.lags[node.slot()],
                (behind_nodes & node.bit() != 0).then_some(applied_index),
            );
        }
        let applied_index = view.environment.counters.max_applied_index;
        let has_backlog = view.leader().is_none_or(|leader| {
            applied_index < earlier_last_index && !self.allows(view, Allowance::NoInitialEntry(leader))
        });
        self.capacity_check.commit_lag =
            next_lag(view, self.capacity_check.commit_lag, has_backlog.then_some(applied_index));
        view.nodes_where(|node| self.capacity_check.lags[node.slot()].is_some())
    }

    fn check_pause(
        &mut self,
        view: &ClusterView<'_>,
        leader: NodeId,
        members: u64,
        behind_nodes: u64,
        earlier_last_index: Index,
    ) -> Option<ProbeFailure> {
        let commit_count = view.environment.counters.commits;
        let has_committed =
            std::mem::replace(&mut self.capacity_check.commit_count, commit_count) != commit_count;
        let pause = self.capacity_check.pause.take().filter(|_| !has_committed)?;
        let slow_node = nodes_in_mask(members & behind_nodes).next()?;
        let (states, timing) = (&view.environment.observations, &view.plan.timing);
        // While heartbeats overtake entries, a leader must wait long before it takes them for lost.
        let may_await_resend =
            view.environment.capacity.plan.overtaking && view.plan.network.all.loss != Chance::NEVER;
        let is_ready = |node: NodeId| {
            let last_index = states[node.slot()].last_index;
            // A follower that has neither all entries nor exactly the committed ones may still be repairing its log.
            (last_index >= earlier_last_index || last_index == states[leader.slot()].commit_index && !may_await_resend)
                && last_index <= states[leader.slot()].last_index
                && queued_time(view, node) < timing.heartbeat
                // A node with a full log may rightly wait for its own snapshot.
                && view.environment.capacity.snapshot_time(node) < timing.election_timeout_min
                && !self.allows(view, Allowance::NarrowMargin(node))
        };
        let quorum = members & !behind_nodes & view.nodes_where(is_ready);
        if quorum & leader.bit() == 0 || !view.can_commit_with(leader, quorum) {
            return None;
        }
        self.capacity_check.pause = Some(pause);
        let has_one_leader =
            view.leader().is_some() && view.environment.counters.last_election_at < pause.since;
        let limit = if has_one_leader {
            view.election_timeouts_to_nanos(MAX_PAUSE_TIMEOUTS)
        } else {
            base_time_limit(view)
        };
        (view.environment.now - pause.since > limit && pause.write_count >= MIN_WRITES_IN_PAUSE)
            .then(|| self.describe_pause(view, pause, leader, quorum, slow_node))
    }

    fn check_deadlines(
        &mut self,
        cluster: &mut dyn Controls,
        leader: NodeId,
        members: u64,
        lagging_nodes: u64,
    ) {
        let view = &cluster.view();
        let (check, now) = (&self.capacity_check, view.environment.now);
        let able_nodes = view.nodes_where(|node| !self.allows(view, Allowance::NarrowMargin(node)));
        let commit_lag = check.commit_lag.filter(|_| view.can_commit_with(leader, members & able_nodes));
        if check.leaders & !able_nodes != 0 || lagging_nodes & able_nodes == 0 && commit_lag.is_none() {
            return self.end_capacity_check(cluster, Some(NARROW_MARGIN_REASON));
        }
        let is_overdue =
            |node, lag: Lag| lag.good_sample_count == 0 && now - lag.since > self.time_limit(view, node, lag);
        let overdue_node = nodes_in_mask(able_nodes).find_map(|node| {
            check.lags[node.slot()].filter(|lag| is_overdue(node, *lag)).map(|lag| (node, lag))
        });
        let overdue_backlog =
            commit_lag.filter(|lag| nodes_in_mask(members & able_nodes).all(|node| is_overdue(node, *lag)));
        let failure = match (overdue_node, overdue_backlog) {
            (Some((node, lag)), _) => self.describe_lagging_node(view, node, lag),
            (None, Some(lag)) => self.describe_backlog(view, leader, members, lag),
            (None, None) => return,
        };
        // A leader rightly steps down while its quorum receives or restores a snapshot, and each one starts over.
        let is_unstable = check.leader_change_count > 1
            && (2 * check.forced_change_count > check.leader_change_count
                || !view.can_commit_with(leader, members & able_nodes & !lagging_nodes));
        let lacks_leader = is_unstable || view.leader().is_none() && check.leader_change_count <= 1;
        let saturated_nodes = view.nodes_where(|node| self.is_saturated(view, node));
        let is_overloaded = match overdue_node {
            Some((node, _)) => saturated_nodes & node.bit() != 0,
            None => !view.can_commit_with(leader, members & able_nodes & !saturated_nodes),
        };
        // Leaders that fill a link with duplicates have slowed their quorum down themselves.
        if (lacks_leader || is_overloaded)
            && !nodes_in_mask(members & able_nodes).any(|node| self.is_flooded(view, node))
        {
            self.end_capacity_check(
                cluster,
                Some(if lacks_leader { NO_QUORUM_REASON } else { RETRY_STORM_REASON }),
            );
        } else {
            self.fail_capacity_check(cluster, failure);
        }
    }

    fn fail_capacity_check(&mut self, cluster: &mut dyn Controls, failure: ProbeFailure) {
        let view = &cluster.view();
        // Such faults can slow a node down, or depose leaders, without cutting either off.
        let has_lasting_fault =
            view.faults.has_standing_link_fault() || view.faults.standing(NodeFault::DRIFT) != 0;
        let is_asleep = view.leader().is_some_and(|leader| self.allows(view, Allowance::Hibernation(leader)));
        self.probes.failure = Some(failure);
        let is_saved = self.is_saved_stall(view);
        let note = if !is_saved && (has_lasting_fault || self.allows(view, Allowance::InjectedFault)) {
            Some(STANDING_FAULT_REASON)
        } else if !is_saved && is_asleep {
            // The idle stage has the note for this.
            None
        } else if !is_saved && self.allows(view, Allowance::NoFlowControl) {
            Some(NO_FLOW_CONTROL_REASON)
        } else {
            self.outcome = Some(RecoveryOutcome::Stalled);
            return;
        };
        self.probes.failure = None;
        self.end_capacity_check(cluster, note);
    }

    /// Lifts the limits, and begins the next stage. `note` says why the check has neither passed nor failed.
    fn end_capacity_check(&mut self, cluster: &mut dyn Controls, note: Option<&'static str>) {
        if note.is_some() {
            self.probes.first_skipped_check = note;
        }
        // Full buffers would otherwise arrive at one instant, which looks like a message storm.
        cluster.lift_capacity(note.is_some());
        self.begin_under_load_stage(cluster);
    }
}

/// Returns true if the quorum has committed nothing for long, and the check is about to restart a node or end a throttle.
fn would_hide_stall(view: &ClusterView<'_>, since: Nanos) -> bool {
    let is_ending = |active: &ActiveFault| active.fault.kind == FaultKind::Throttle && active.end.is_some();
    view.environment.now - since > view.election_timeouts_to_nanos(MAX_PAUSE_TIMEOUTS)
        && (view.recoverable_nodes() & !view.live_nodes() != 0 || view.faults.iter().any(is_ending))
}

/// Advances a lag by one sample. `behind_at` is the applied index of what is behind.
fn next_lag(view: &ClusterView<'_>, lag: Option<Lag>, behind_at: Option<Index>) -> Option<Lag> {
    match (lag, behind_at) {
        (None, None) => None,
        (Some(lag), Some(_)) => Some(Lag { good_sample_count: 0, ..lag }),
        // A node is briefly up to date after each of an endless series of snapshots.
        (Some(lag), None) => Some(Lag { good_sample_count: lag.good_sample_count + 1, ..lag })
            .filter(|lag| lag.good_sample_count <= SAMPLES_PER_TIMEOUT),
        (None, Some(applied_index)) => Some(Lag {
            since: view.environment.now,
            backlog: view.environment.backlog_size().saturating_sub(applied_index),
            queued_time: view.nodes().map(|node| queued_time(view, node)).max().unwrap_or(0),
            good_sample_count: 0,
        }),
    }
}
