//! The capacity check: once the faults have ended, every member must catch up under the scenario's load, sizes and
//! rates, and a member that the quorum does not need must not stop commits.
//!
//! `budget` decides from the scenario's figures what may be expected of a node, so that an honest overload is never
//! a failure. `diagnosis` names the cause. Afterwards the limits end, because the time limits of the other recovery
//! stages know nothing of sizes.

mod budget;
mod diagnosis;

use crate::replica::System;
use crate::world::World;
use crate::world::capacity::SAMPLES_PER_TIMEOUT;
use crate::world::faults::PermanentFaults;
use crate::world::liveness::allowances::{
    Allowance, MANY_SNAPSHOTS_REASON, NARROW_MARGIN_REASON, NO_FLOW_CONTROL_REASON, NO_QUORUM_REASON,
    STANDING_FAULT_REASON, TOO_LONG_REASON,
};
use crate::world::liveness::probes::ProbeFailure;
use crate::world::liveness::stage::RecoveryStage;
use whitewater_check::types::{Index, Nanos, NodeId, Term};
use whitewater_scenario::text::nodes_in_mask;

/// For how many max election timeouts a leader with a healthy quorum may commit none of the writes that it gets.
const MAX_PAUSE_TIMEOUTS: Nanos = 5;
/// A pause counts only if the leader got this many writes, because one might be a retry that needs no commit.
const MIN_WRITES_IN_PAUSE: u64 = 3;
/// A node that installs this many snapshots after one fault is kept up to date by snapshots instead of entries.
const MIN_INSTALLS_IN_LOOP: u64 = 5;
/// The check may take this many events, or as many as the run had before it.
const MAX_EVENTS: u64 = 2_000_000;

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

impl<S: System> World<S> {
    pub(super) fn begin_capacity_check(&mut self) {
        self.end_throttles(|throttle| throttle.has_duration);
        self.begin_stage(RecoveryStage::Capacity, None);
        self.environment.capacity.reset_counts();
        self.capacity_check = CapacityCheck {
            started_at: self.environment.now,
            initial_event_count: self.environment.counters.event_count,
            initial_action_count: self.environment.counters.action_count,
            initial_operation_count: self.operation_count(),
            lags: vec![None; usize::from(self.plan.nodes)],
            commit_lag: self.next_lag(None, Some(self.environment.counters.max_applied_index)),
            ..CapacityCheck::default()
        };
    }

    /// Takes a sample. `earlier_last_index` is where the leader's log ended a max election timeout ago.
    pub(crate) fn poll_capacity_check(&mut self, behind_nodes: u64, earlier_last_index: Index) {
        // A timeline action that waited for its condition may have set a node back.
        if self.environment.counters.action_count != self.capacity_check.initial_action_count {
            return self.begin_capacity_check();
        }
        let (current_leader, check) = (self.leader_and_term(), &mut self.capacity_check);
        if let Some((leader, _)) = current_leader.filter(|_| current_leader != check.leader) {
            check.leader_change_count += u64::from(check.leader.is_some());
            check.forced_change_count += u64::from(std::mem::take(&mut check.has_lacked_quorum));
            (check.leader, check.leaders) = (current_leader, check.leaders | leader.bit());
        }
        if self.environment.counters.event_count - check.initial_event_count
            > check.initial_event_count.max(MAX_EVENTS)
        {
            return self.end_capacity_check(Some(TOO_LONG_REASON));
        }
        let is_past_base_limit = self.environment.now - check.started_at > self.base_time_limit();
        let Some((leader, _)) = self.capacity_check.leader else {
            if is_past_base_limit
                && self.nodes().all(|node| self.queued_time(node) < self.plan.timing.heartbeat)
            {
                self.end_capacity_check(Some(NO_QUORUM_REASON));
            }
            return;
        };
        let members = self.required_followers(leader);
        let idle_nodes =
            self.nodes_where(|node| self.queued_time(node) < self.plan.timing.election_timeout_min);
        self.capacity_check.has_lacked_quorum |=
            !self.can_commit_with(leader, members & !behind_nodes & idle_nodes);
        let lagging_nodes = self.update_lags(members & behind_nodes, earlier_last_index);
        if lagging_nodes == 0 && self.capacity_check.commit_lag.is_none() {
            let hosts = &self.environment.capacity.hosts;
            let has_loop = hosts.iter().any(|host| host.install_streak.count >= MIN_INSTALLS_IN_LOOP);
            // Unlike the other notes, this one leaves no full buffers to discard.
            if has_loop {
                self.probes.first_skipped_check = Some(MANY_SNAPSHOTS_REASON);
            }
            self.end_capacity_check(None);
        } else if let Some(failure) = self.check_pause(leader, members, behind_nodes, earlier_last_index) {
            self.fail_capacity_check(failure);
        } else if is_past_base_limit {
            self.check_deadlines(leader, members, lagging_nodes);
        }
    }

    /// Returns a bitmask of the nodes that have a lag.
    fn update_lags(&mut self, behind_nodes: u64, earlier_last_index: Index) -> u64 {
        for node in self.nodes() {
            let applied_index = self.environment.observations[node.slot()].last_applied;
            self.capacity_check.lags[node.slot()] = self.next_lag(
                self.capacity_check.lags[node.slot()],
                (behind_nodes & node.bit() != 0).then_some(applied_index),
            );
        }
        let applied_index = self.environment.counters.max_applied_index;
        let has_backlog = self.leader().is_none_or(|leader| {
            applied_index < earlier_last_index && !self.allows(Allowance::NoInitialEntry(leader))
        });
        self.capacity_check.commit_lag =
            self.next_lag(self.capacity_check.commit_lag, has_backlog.then_some(applied_index));
        self.nodes_where(|node| self.capacity_check.lags[node.slot()].is_some())
    }

    /// Advances a lag by one sample. `behind_at` is the applied index of what is behind.
    fn next_lag(&self, lag: Option<Lag>, behind_at: Option<Index>) -> Option<Lag> {
        match (lag, behind_at) {
            (None, None) => None,
            (Some(lag), Some(_)) => Some(Lag { good_sample_count: 0, ..lag }),
            // A node is briefly up to date after each of an endless series of snapshots.
            (Some(lag), None) => Some(Lag { good_sample_count: lag.good_sample_count + 1, ..lag })
                .filter(|lag| lag.good_sample_count <= SAMPLES_PER_TIMEOUT),
            (None, Some(applied_index)) => Some(Lag {
                since: self.environment.now,
                backlog: self.backlog_size().saturating_sub(applied_index),
                queued_time: self.nodes().map(|node| self.queued_time(node)).max().unwrap_or(0),
                good_sample_count: 0,
            }),
        }
    }

    fn check_pause(
        &mut self,
        leader: NodeId,
        members: u64,
        behind_nodes: u64,
        earlier_last_index: Index,
    ) -> Option<ProbeFailure> {
        let commit_count = self.environment.counters.commits;
        let has_committed =
            std::mem::replace(&mut self.capacity_check.commit_count, commit_count) != commit_count;
        let pause = self.capacity_check.pause.take().filter(|_| !has_committed)?;
        let slow_node = nodes_in_mask(members & behind_nodes).next()?;
        let (states, timing) = (&self.environment.observations, &self.plan.timing);
        let is_ready = |node: NodeId| {
            let last_index = states[node.slot()].last_index;
            // A follower that has neither all entries nor exactly the committed ones may still be repairing its log.
            (last_index >= earlier_last_index || last_index == states[leader.slot()].commit_index)
                && last_index <= states[leader.slot()].last_index
                && self.queued_time(node) < timing.heartbeat
                // A node with a full log may rightly wait for its own snapshot.
                && self.environment.capacity.snapshot_time(node) < timing.election_timeout_min
                && !self.allows(Allowance::NarrowMargin(node))
        };
        let quorum = members & !behind_nodes & self.nodes_where(is_ready);
        if quorum & leader.bit() == 0 || !self.can_commit_with(leader, quorum) {
            return None;
        }
        self.capacity_check.pause = Some(pause);
        let has_one_leader =
            self.leader().is_some() && self.environment.counters.last_election_at < pause.since;
        let limit = if has_one_leader {
            self.election_timeouts_to_nanos(MAX_PAUSE_TIMEOUTS)
        } else {
            self.base_time_limit()
        };
        (self.environment.now - pause.since > limit && pause.write_count >= MIN_WRITES_IN_PAUSE)
            .then(|| self.describe_pause(pause, leader, quorum, slow_node))
    }

    fn check_deadlines(&mut self, leader: NodeId, members: u64, lagging_nodes: u64) {
        let (check, now) = (&self.capacity_check, self.environment.now);
        let able_nodes = self.nodes_where(|node| !self.allows(Allowance::NarrowMargin(node)));
        let commit_lag = check.commit_lag.filter(|_| self.can_commit_with(leader, members & able_nodes));
        if check.leaders & !able_nodes != 0 || lagging_nodes & able_nodes == 0 && commit_lag.is_none() {
            return self.end_capacity_check(Some(NARROW_MARGIN_REASON));
        }
        let is_overdue =
            |node, lag: Lag| lag.good_sample_count == 0 && now - lag.since > self.time_limit(node, lag);
        let overdue_node = nodes_in_mask(able_nodes).find_map(|node| {
            check.lags[node.slot()].filter(|lag| is_overdue(node, *lag)).map(|lag| (node, lag))
        });
        let overdue_backlog =
            commit_lag.filter(|lag| nodes_in_mask(members & able_nodes).all(|node| is_overdue(node, *lag)));
        let failure = match (overdue_node, overdue_backlog) {
            (Some((node, lag)), _) => self.describe_lagging_node(node, lag),
            (None, Some(lag)) => self.describe_backlog(leader, members, lag),
            (None, None) => return,
        };
        // A leader rightly steps down while its quorum receives or restores a snapshot, and each one starts over.
        let is_unstable = check.leader_change_count > 1
            && (2 * check.forced_change_count > check.leader_change_count
                || !self.can_commit_with(leader, members & able_nodes & !lagging_nodes));
        let lacks_leader = is_unstable || self.leader().is_none() && check.leader_change_count <= 1;
        // Leaders that fill a link with duplicates have slowed their quorum down themselves.
        if lacks_leader && !nodes_in_mask(members & able_nodes).any(|node| self.is_flooded(node)) {
            self.end_capacity_check(Some(NO_QUORUM_REASON));
        } else {
            self.fail_capacity_check(failure);
        }
    }

    fn fail_capacity_check(&mut self, failure: ProbeFailure) {
        let faults = PermanentFaults::from_follow_ups(&self.timeline.permanent_faults);
        // Such faults can slow a node down, or depose leaders, without cutting either off.
        let has_lasting_fault = !faults.partition_ids.is_empty()
            || !faults.interception_ids.is_empty()
            || faults.drifting_clocks != 0;
        let is_asleep = self.leader().is_some_and(|leader| self.allows(Allowance::Hibernation(leader)));
        if has_lasting_fault || self.allows(Allowance::InjectedFault) {
            self.end_capacity_check(Some(STANDING_FAULT_REASON));
        } else if is_asleep {
            // The idle stage has the note for this.
            self.end_capacity_check(None);
        } else if self.allows(Allowance::NoFlowControl) {
            self.end_capacity_check(Some(NO_FLOW_CONTROL_REASON));
        } else {
            self.probes.failure = Some(failure);
            self.fail_stage();
        }
    }

    /// Lifts the limits, and begins the next stage. `note` says why the check has neither passed nor failed.
    fn end_capacity_check(&mut self, note: Option<&'static str>) {
        if note.is_some() {
            self.probes.first_skipped_check = note;
            // Full buffers would otherwise arrive at one instant, which looks like a message storm.
            for a in self.nodes() {
                self.nodes().for_each(|b| self.environment.discard_queues_between(a, b));
            }
        }
        self.environment.capacity.is_limited = false;
        self.environment.update_rates();
        self.begin_under_load_stage();
    }
}
