//! Fault injection: what each scenario action does to the cluster, and how the action ends.
//!
//! Faults are plain data. A scenario lists them or the nemesis (the random fault injector) picks
//! them, and only the simulator applies them, in `apply_action`. A fault that lasts then enters the
//! list of active faults, until `lifetime` ends it.

pub(crate) mod applied;
mod degradation;
pub(crate) mod forced_timeouts;
mod groups;
pub(crate) mod lifetime;
pub(crate) mod message_triggers;
pub(crate) mod nemesis;
pub(crate) mod node;
pub(crate) mod operator;
mod rare_events;
mod shutdown;
pub(crate) mod targets;
pub(crate) mod timeline;
pub(crate) mod traffic;

use crate::action_reports::{IdleAction, InboxObstacle, NoEffect, Origin};
use crate::active_faults::{ActiveFault, Fault, FaultKind, NodeFault};
use crate::environment::Environment;
use crate::net::network::{
    bridge_reachability, isolation_reachability, partition_reachability, ring_reachability,
};
use crate::node::disk::DiskCondition;
use crate::queue::event::ScheduledEvent;
use crate::record::decoded::Partition;
use crate::record::periods::{FaultEffect, FaultKey};
use crate::record::trace::{PartitionShape, RecordDetail, RecordKind};
use crate::replica::System;
use crate::world::World;
use crate::world::faults::applied::Applied;
use crate::world::faults::degradation::Links;
use std::collections::BTreeMap;
use whitewater_check::types::{At, Nanos, NodeId};
use whitewater_scenario::draws::{Key, uniform_between};
use whitewater_scenario::family::Family;
use whitewater_scenario::plan::{Action, AdminRequest, Direction, Interference, Target};
use whitewater_scenario::predicate::StateDependencies;
use whitewater_scenario::text::nodes_in_mask;

/// A scheduled operation that ends a fault or runs the next stage of an action. Sets of nodes are
/// bitmasks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FollowUp {
    /// End a fault whose time is over.
    End(Fault),
    /// Start to hold back the node's messages for the given duration.
    StallLinks(IdleAction, NodeId, Nanos),
    /// Isolate these nodes again.
    ContinueFlapping(u64, Flap),
    /// Retry the membership change with this ID, unless the change has committed.
    RetryMembershipChange(u32),
    /// Deliver the message stored in this slot of the message pool, even if its link is stalled.
    DeliverMessage(u32),
    /// Crash the nodes that still run with outdated disks.
    StopOutdatedNodes,
    /// Cut the links again.
    FlapLinks(Links, Flap),
    /// See whether this incarnation of a stopping leader may exit, as it does at the given time anyway.
    PollTransfer(NodeId, u32, Nanos),
}

/// The rhythm of a `flap`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Flap {
    action: IdleAction,
    /// The length of each cut, and of the time between two cuts.
    period: Nanos,
    end: Nanos,
}

impl Flap {
    fn begin(environment: &mut Environment, origin: Origin, period: Nanos, duration: Option<Nanos>) -> Self {
        Self {
            action: environment.action_reports.begin_idle(origin, Some(Family::Flap)),
            // A period of 0 would flap forever without time advancing.
            period: period.max(1),
            end: environment.now.saturating_add(duration.unwrap_or(0)),
        }
    }

    /// The length of a cut that begins at `now`, or `None` if the flapping is over.
    fn cut_duration(self, now: Nanos) -> Option<Nanos> {
        (now < self.end).then(|| self.period.min(self.end - now))
    }
}

impl<S: System> World<S> {
    /// Executes `action`, reports what it did, and schedules its end after `duration`. Does nothing and returns
    /// `None` if no node matches the action's target.
    pub(crate) fn perform_action(
        &mut self,
        action: &Action,
        duration: Option<Nanos>,
        key: Key,
        origin: Origin,
    ) -> Option<()> {
        let nodes = self.resolve_target(action, key)?;
        let resolved_action = self.action_to_log(action, nodes);
        let earlier_replacements = self.admin_requests.disk_replacements.len();
        let earlier_changes = self.admin_requests.membership_changes.len();
        // The action's own step may be what blocks a node, so look before it.
        let waits =
            if matches!(origin, Origin::Timeline(_)) { self.inbox_waits(action, nodes) } else { Vec::new() };
        let is_standing = matches!(origin, Origin::Timeline(index) if self.plan.timeline[index].standing);
        let applied = self.apply_action(action, nodes, duration, key, origin)?;
        let is_undone_by_recovery =
            !is_standing && applied.fault.is_some_and(|fault| fault.kind.ends_with_run_for());
        let applied = applied
            .unless(is_undone_by_recovery && self.environment.now >= self.plan.run_for, NoEffect::TooLate)
            .unless(
                applied.fault.is_some_and(|fault| lifetime::has_only_idle_links(self, fault)),
                NoEffect::NodeDown,
            );
        for change in &mut self.admin_requests.membership_changes[earlier_changes..] {
            change.origin = origin;
        }
        resolved_action.into_iter().for_each(|action| self.log_action(action, duration));
        self.environment.counters.action_count += 1;
        let (now, family) = (self.environment.now, action.fault_kind());
        match applied.no_effect {
            None => self.environment.action_reports.record_effect(origin, family),
            Some(reason) => self.environment.action_reports.record_no_effect(origin, reason),
        }
        if let Origin::Timeline(index) = origin {
            let continuing = if *action == Action::Heal { self.network_disturbances() } else { Vec::new() };
            let report = &mut self.environment.action_reports.timeline[index];
            report.nodes = nodes;
            report.message_count = applied.message_count;
            report.continuing = continuing;
            for (node, obstacle) in waits {
                self.environment.action_reports.begin_inbox_wait(index, node, obstacle);
            }
            for replacement in &mut self.admin_requests.disk_replacements[earlier_replacements..] {
                replacement.entry = Some(index);
            }
        }
        let (tag, argument) = applied.to_digest_words();
        self.environment.digest.add_words(now << 4 | tag, argument);
        if let Some(fault) = applied.fault {
            let active = ActiveFault {
                is_standing,
                awaits_start: applied.no_effect == Some(NoEffect::NodeDown),
                is_exit: matches!(action, Action::Kill(_) | Action::Stop(_)),
                origin,
                idle_action: applied
                    .no_effect
                    .map(|_| self.environment.action_reports.begin_idle(origin, family)),
                ..ActiveFault::part(fault, duration.map(|duration| now.saturating_add(duration)))
            };
            lifetime::begin(self, active);
        }
        // Whether a slowdown blocks the first election shows only in how late that comes.
        let is_slowdown = matches!(
            applied.fault,
            Some(Fault { kind: FaultKind::SlowLinks | FaultKind::SlowDisk | FaultKind::Straggle, .. })
        );
        if family.is_some()
            && self.environment.metrics.is_starting_up()
            && (is_slowdown || !self.view().has_quorum_despite_faults())
        {
            self.environment.metrics.on_start_up_blocked(now);
        }
        // An action can make a watched condition true without any node taking a step, so check again.
        self.after_event();
        Some(())
    }

    /// The faults that keep `nodes` from handling the event that `action` gives them, if it gives them one.
    fn inbox_waits(&self, action: &Action, nodes: u64) -> Vec<(NodeId, InboxObstacle)> {
        use AdminRequest::{Members, Snapshot, Transfer};
        let is_event = matches!(
            action,
            Action::Timeout(_)
                | Action::Request(..)
                | Action::Ask(..)
                | Action::Heartbeat(_)
                | Action::Administer(_, Transfer(_) | Members(_) | Snapshot)
        );
        let wait_of = |node: NodeId| {
            let process = &self.environment.processes[node.slot()];
            if process.is_up && process.is_paused {
                Some((node, InboxObstacle::Pause))
            } else {
                (process.is_blocked_on_sync && process.disk.is_stalled)
                    .then_some((node, InboxObstacle::StalledDisk))
            }
        };
        nodes_in_mask(nodes).filter(|_| is_event).filter_map(wait_of).collect()
    }

    /// The names of the actions that disturb the network without a partition, and so outlast a `heal`.
    fn network_disturbances(&self) -> Vec<&'static str> {
        let now = self.environment.now;
        let faults = self.faults.iter().filter(|active| active.outlasts(now));
        let mut names = Vec::from_iter(faults.filter_map(|active| match active.fault.kind {
            FaultKind::Filter(Interference::Hold) => Some("hold"),
            FaultKind::Filter(_) if self.environment.interceptor.is_spent(active.fault.id) => None,
            FaultKind::Filter(Interference::Drop) => Some("drop"),
            FaultKind::Filter(Interference::Delay(_)) => Some("delay"),
            FaultKind::Filter(Interference::Duplicate(_)) => Some("duplicate"),
            FaultKind::Clog => Some("clog"),
            FaultKind::Straggle => Some("straggle"),
            FaultKind::SlowLinks => Some("slow_link"),
            FaultKind::Throttle => Some("throttle"),
            FaultKind::Node(_) | FaultKind::Partition | FaultKind::LinkCut | FaultKind::SlowDisk => None,
        }));
        let is_flapping = |follow_up: &FollowUp| matches!(*follow_up, FollowUp::ContinueFlapping(_, flap) | FollowUp::FlapLinks(_, flap) if flap.end > now);
        names.extend(self.nemesis.follow_ups.iter().any(is_flapping).then_some("flap"));
        names.sort_unstable();
        names.dedup();
        names
    }

    /// Schedules `follow_up`, which ends or continues an earlier action, to run after `delay`.
    pub(crate) fn schedule_follow_up(&mut self, delay: Nanos, follow_up: FollowUp) {
        let follow_up_index = self.nemesis.follow_ups.len() as u32;
        self.nemesis.follow_ups.push(follow_up);
        self.environment.schedule(delay, ScheduledEvent::ActionFollowUp(follow_up_index));
    }

    /// Runs a scheduled operation that ends or continues an earlier action.
    pub(crate) fn run_follow_up(&mut self, follow_up_index: u32) {
        match self.nemesis.follow_ups[follow_up_index as usize] {
            FollowUp::End(fault) => lifetime::expire(self, fault),
            FollowUp::StallLinks(action, node, duration) => self.stall_node_links(action, node, duration),
            FollowUp::ContinueFlapping(nodes, flap) => self.isolate_periodically(nodes, flap),
            FollowUp::RetryMembershipChange(change_id) => self.retry_membership_change(change_id),
            FollowUp::DeliverMessage(message_slot) => self.deliver_ignoring_clog(message_slot),
            FollowUp::StopOutdatedNodes => self.stop_outdated_nodes(),
            FollowUp::FlapLinks(links, flap) => self.flap_links(links, flap),
            FollowUp::PollTransfer(node, incarnation, deadline) => {
                self.poll_transfer(node, incarnation, deadline)
            }
        }
        // A follow-up can change any cluster state, so re-evaluate all watched conditions.
        self.environment.changed_condition_inputs = StateDependencies::ALL;
        self.after_event();
    }

    /// Returns a bitmask of the nodes that `action` affects: 0 if the action takes no target, and
    /// `None` if no node matches its target.
    pub(crate) fn resolve_target(&self, action: &Action, key: Key) -> Option<u64> {
        // Unless faults compose, these cannot add to a fault that keeps the node down, and wait for its end.
        let needs_live_node = self.faults.ends_together
            && matches!(action, Action::Crash(_) | Action::CrashAfterEffects(..) | Action::Pause(_));
        match action.target() {
            None => Some(0),
            Some(target) if needs_live_node => self.select_live_nodes(target, key),
            Some(target) if action.is_operator_action() => {
                self.select_operator_targets(action, target, key).ok()
            }
            Some(target) => self.select_nodes(target, key),
        }
    }

    /// Returns a copy of `action` that targets `nodes` explicitly, for the action log. Returns `None`
    /// if the log is disabled, or if the action's consequences are logged instead of the action.
    fn action_to_log(&self, action: &Action, nodes: u64) -> Option<Action> {
        self.environment.action_log.as_ref()?;
        match action {
            Action::Crash(_)
            | Action::CrashAfterEffects(..)
            | Action::Restart(_)
            | Action::RestartWith(..)
            | Action::Upgrade(..)
            | Action::Pause(_)
            | Action::Resume(_)
            | Action::Isolate(..)
            | Action::Partition(_)
            | Action::Bridge(_)
            | Action::Ring
            | Action::Heal
            | Action::Clog(..)
            | Action::Release
            | Action::StallDisk(_)
            | Action::FailDisk(_)
            | Action::FillDisk(_)
            | Action::Damage(_)
            | Action::Wipe(..)
            | Action::Backup(_)
            | Action::Restore(..)
            | Action::Drift(..)
            | Action::Jump(..) => Some(action.with_target(Target::Nodes(nodes))),
            // These log their steps, or the choices that they have made.
            Action::Swizzle(_)
            | Action::Flap(..)
            | Action::Timeout(_)
            | Action::Intercept(..)
            | Action::Request(..)
            | Action::Ask(..)
            | Action::Administer(..)
            | Action::Halve
            | Action::Deliver(_)
            | Action::DeliverCopy(_)
            | Action::Heartbeat(_)
            | Action::Straggle(_)
            | Action::CutQuorum(_)
            | Action::Quiet
            | Action::PartitionByRole(_)
            | Action::Throttle(_)
            | Action::Links(_)
            | Action::SlowDisk(..)
            | Action::Stop(_)
            | Action::Kill(_)
            | Action::ElectAfterRareEvent
            | Action::Nothing => None,
        }
    }

    /// Applies an action to `nodes`. Returns `None` if it is not possible now, for example because
    /// there is no link to cut or no transfer target.
    #[expect(clippy::too_many_lines, reason = "one arm for each action")]
    fn apply_action(
        &mut self,
        action: &Action,
        nodes: u64,
        duration: Option<Nanos>,
        key: Key,
        origin: Origin,
    ) -> Option<Applied> {
        let if_running = Applied::DONE.unless(nodes & self.view().live_nodes() == 0, NoEffect::NodeDown);
        Some(match action {
            Action::Crash(_) => self.bring_down(nodes, Self::crash),
            Action::CrashAfterEffects(_, effect_count) => self.plan_crash(nodes, *effect_count),
            Action::Restart(_) => self.restart_on_request(nodes),
            Action::Pause(_) => {
                let pause = self.impose(NodeFault::Pause, nodes);
                Applied { no_effect: if_running.no_effect.or(pause.no_effect), ..pause }
            }
            Action::Resume(_) => {
                Applied::DONE.unless(!lifetime::repair(self, NodeFault::Pause, nodes), NoEffect::NotPaused)
            }
            Action::Isolate(_, direction) => self.isolate(nodes, *direction)?,
            Action::Partition(groups) => self.partition_into(groups)?,
            Action::Bridge(_) => self.partition_around_bridge(NodeId(nodes.trailing_zeros() as u8))?,
            Action::Ring => self.partition_as_ring()?,
            Action::Heal => self.heal(),
            Action::Clog(_, direction) => {
                Applied { fault: Some(self.stall_links(nodes, *direction)), ..self.if_linked() }
            }
            Action::Swizzle(_) => {
                let swizzle = self.environment.action_reports.begin_idle(origin, action.fault_kind());
                let first_start = self.clog_random_subset(swizzle, nodes, duration.unwrap_or(0), key);
                self.until_first_step(first_start)
            }
            Action::Flap(_, period) => {
                let flap = Flap::begin(&mut self.environment, origin, *period, duration);
                self.isolate_periodically(nodes, flap);
                self.until_first_step(self.environment.now)
            }
            Action::StallDisk(_) => self.impose(NodeFault::DiskStall, nodes),
            Action::FailDisk(_) => self.impose(NodeFault::DiskErrors(DiskCondition::Failing), nodes),
            Action::FillDisk(_) => self.impose(NodeFault::DiskErrors(DiskCondition::Full), nodes),
            Action::Damage(_) => self.try_on_each_node(nodes, NoEffect::AlreadyInEffect, Self::corrupt_disk),
            Action::Wipe(..) => self.destroy_state(nodes, Self::wipe_disk),
            Action::Restore(..) => self.destroy_state(nodes, Self::restore_backup),
            Action::Backup(_) => {
                self.for_each_node(nodes, |world, node| world.environment.take_backup(node));
                Applied::DONE
            }
            Action::RestartWith(_, options) => {
                self.restart_changed(nodes, options, None).map(|()| Applied::DONE)?
            }
            Action::Upgrade(_, release) => {
                self.restart_changed(nodes, &BTreeMap::new(), Some(*release)).map(|()| Applied::DONE)?
            }
            Action::Drift(_, rate) => self.impose(NodeFault::Drift(*rate), nodes),
            Action::Jump(_, offset) => {
                self.for_each_node(nodes, |world, node| world.jump_clock_forward(node, *offset));
                Applied::DONE
            }
            Action::Timeout(_) => forced_timeouts::inject(self, nodes, origin),
            Action::Intercept(selector, interference) => {
                self.intercept(selector, *interference, duration, key, self.uses_names(action, origin))?
            }
            Action::Deliver(selector) => self.deliver_now(selector, key)?,
            Action::DeliverCopy(selector) => self.deliver_copy_now(selector, key)?,
            Action::Straggle(fault) => self.start_late_message_fault(*fault, duration, key)?,
            Action::Release => self.release(),
            Action::Request(_, count) => {
                (0..*count).for_each(|_| self.for_each_node(nodes, Self::send_scripted_write));
                if_running
            }
            Action::Ask(_, client, request) => {
                let send = |world: &mut Self, node| world.send_scripted_request(node, *client, *request);
                self.try_on_each_node(nodes, NoEffect::NoEarlierRequest, send)
                    .unless(if_running.no_effect.is_some(), NoEffect::NodeDown)
            }
            Action::Administer(recipient, request) => {
                self.perform_admin_request(nodes, *recipient, request, key)?
            }
            Action::Halve => self.partition_in_half(duration, key)?,
            Action::PartitionByRole(groups) => self.partition_by_role(groups, duration, key)?,
            Action::CutQuorum(_) => self.cut_quorum(nodes, duration, key)?,
            Action::Heartbeat(_) => {
                let applied = self.try_on_each_node(nodes, NoEffect::NoTimer, Self::force_heartbeat);
                self.log_action(Action::Heartbeat(Target::Nodes(nodes)), None);
                applied
            }
            Action::Throttle(throttle) => self.start_throttle(*throttle, nodes, duration, key)?,
            Action::Links(fault) => self.start_link_fault(fault, nodes, duration, key, origin)?,
            Action::SlowDisk(_, latency) => self.slow_down_disks(nodes, latency, duration),
            Action::Stop(_) => self.stop(nodes, duration, key),
            Action::Kill(_) => self.kill(nodes, duration),
            Action::ElectAfterRareEvent => rare_events::elect_after_rare_event(self, key)?,
            Action::Quiet => {
                self.nemesis.suspend(self.environment.now.saturating_add(duration.unwrap_or(Nanos::MAX)));
                Applied::DONE.unless(self.plan.chaos.is_empty(), NoEffect::NoChaos)
            }
            Action::Nothing => Applied::DONE,
        })
    }

    /// Creates a fault that takes effect through the list of active faults.
    fn impose(&mut self, condition: NodeFault, nodes: u64) -> Applied {
        let idle_reason = |node| lifetime::idle_reason(&self.environment, condition, node);
        let reason =
            nodes_in_mask(nodes).map(idle_reason).min().flatten().unwrap_or(NoEffect::AlreadyInEffect);
        Applied::pending(self.faults.create(FaultKind::Node(condition), nodes), reason)
    }

    /// Ends the processes of `nodes` with `end_process`, and keeps down those that are down already.
    fn bring_down(&mut self, nodes: u64, end_process: impl FnMut(&mut Self, NodeId)) -> Applied {
        let running_nodes = nodes & self.view().live_nodes();
        self.for_each_node(running_nodes, end_process);
        Applied::from(self.faults.create(FaultKind::Node(NodeFault::Down), nodes))
            .unless(running_nodes == 0, NoEffect::NodeDown)
    }

    /// Makes each of `nodes` crash in its next step, after that many effects.
    fn plan_crash(&mut self, nodes: u64, effect_count: u32) -> Applied {
        let applied = self.bring_down(nodes, |world, node| {
            world.environment.processes[node.slot()].effects_until_crash = Some(effect_count);
        });
        applied.unless(true, NoEffect::NoStep)
    }

    /// Like `bring_down`, for an action that also changes the disk of a node that is down.
    pub(crate) fn destroy_state(&mut self, nodes: u64, destroy: fn(&mut Self, NodeId)) -> Applied {
        self.for_each_node(nodes, destroy);
        self.faults.create(FaultKind::Node(NodeFault::Down), nodes).into()
    }

    fn restart_on_request(&mut self, nodes: u64) -> Applied {
        let (down_nodes, steps) = (nodes & !self.view().live_nodes(), self.environment.step_count);
        // A running node is affected too if it was about to crash or to exit.
        let has_freed = lifetime::repair(self, NodeFault::Down, nodes);
        Applied::DONE
            .unless(down_nodes == 0 && !has_freed, NoEffect::NotDown)
            .unless(down_nodes != 0 && self.environment.step_count == steps, NoEffect::CannotStart)
    }

    fn heal(&mut self) -> Applied {
        let is_cut =
            |active: &ActiveFault| matches!(active.fault.kind, FaultKind::Partition | FaultKind::LinkCut);
        let ended = lifetime::end_where(self, is_cut);
        self.environment.trace_cluster_event(RecordKind::Healed, 0, 0);
        Applied::DONE.unless(ended.is_empty(), NoEffect::NoPartition)
    }

    fn release(&mut self) -> Applied {
        let holds = |active: &ActiveFault| {
            matches!(active.fault.kind, FaultKind::Clog | FaultKind::Filter(Interference::Hold))
        };
        Applied::DONE.unless(lifetime::end_where(self, holds).is_empty(), NoEffect::NothingHeld)
    }

    /// The result of a fault of a node's links.
    fn if_linked(&self) -> Applied {
        Applied::DONE.unless(self.plan.nodes == 1, NoEffect::NoLink)
    }

    /// The result of an action whose steps, from `first_start` on, [report](lifetime::begin_step) its effect.
    fn until_first_step(&self, first_start: Nanos) -> Applied {
        self.if_linked()
            .unless(first_start >= self.plan.run_for, NoEffect::TooLate)
            .unless(true, NoEffect::NoTarget)
    }

    fn partition_into(&mut self, groups: &[u64]) -> Option<Applied> {
        self.cut_links(PartitionShape::Groups, groups, partition_reachability(groups))
    }

    fn partition_around_bridge(&mut self, bridge: NodeId) -> Option<Applied> {
        let reachable_from = bridge_reachability(bridge, usize::from(self.plan.nodes));
        self.cut_links(PartitionShape::Bridge, &[bridge.bit()], reachable_from)
    }

    fn partition_as_ring(&mut self) -> Option<Applied> {
        self.cut_links(PartitionShape::Ring, &[], ring_reachability(usize::from(self.plan.nodes)))
    }

    fn isolate(&mut self, nodes: u64, direction: Direction) -> Option<Applied> {
        let partition_shape = match direction {
            Direction::Both => PartitionShape::Isolated,
            Direction::In => PartitionShape::Deaf,
            Direction::Out => PartitionShape::Mute,
        };
        self.cut_links(partition_shape, &[nodes], isolation_reachability(nodes, direction))
    }

    /// Partitions the network. `reachable_from` returns a bitmask of the nodes that a given node can still
    /// reach, and all other links are cut. `groups` describes the partition in the trace. Returns
    /// `None` if there is no link to cut.
    pub(crate) fn cut_links(
        &mut self,
        partition_shape: PartitionShape,
        groups: &[u64],
        reachable_from: impl Fn(NodeId) -> u64,
    ) -> Option<Applied> {
        let fault @ Fault { id, .. } = self.faults.create(FaultKind::Partition, 0);
        if !self.environment.network.add_partition(id, reachable_from) {
            return None;
        }
        self.environment.note_partition(id, partition_shape, groups);
        if self.environment.trace.is_enabled() {
            let at = At { time: self.environment.now, step: self.environment.step_count, node: NodeId(0) };
            for detail in Partition::encode(groups, self.plan.nodes) {
                self.environment.trace.record(at, RecordKind::Partitioned(partition_shape), detail);
            }
        }
        let adds_cut = self.environment.network.adds_cut(id, u64::MAX, u64::MAX);
        Some(Applied::from(fault).unless(!adds_cut, NoEffect::AlreadyInEffect))
    }

    pub(crate) fn heal_partition(&mut self, id: u32) {
        let network = &mut self.environment.network;
        // The trace identifies a partition by its position among the active ones, so look up the position
        // before ending the partition.
        let partition_position = network.partition_ids().take_while(|cut_id| *cut_id != id).count();
        if network.remove_partition(id) {
            let remaining_partitions = network.partition_ids().len();

            self.environment.trace_cluster_event(
                RecordKind::Healed,
                remaining_partitions as u64,
                partition_position as u64 + 1,
            );
        }
    }

    /// Holds the messages that `nodes` send, receive or both, including those already in flight.
    fn stall_links(&mut self, nodes: u64, direction: Direction) -> Fault {
        let fault @ Fault { id, .. } = self.faults.create(FaultKind::Clog, nodes);
        if direction != Direction::In {
            self.environment.interceptor.begin_link_stall(id, nodes, u64::MAX);
        }
        if direction != Direction::Out {
            self.environment.interceptor.begin_link_stall(id, u64::MAX, nodes);
        }
        self.environment.note_fault(FaultKey::Id(id), nodes, FaultEffect::Clog(direction));
        self.for_each_node(nodes, |world, node| {
            world.environment.trace_node_event(node, RecordKind::Clogged(direction), RecordDetail::default());
        });
        fault
    }

    fn stall_node_links(&mut self, action: IdleAction, node: NodeId, duration: Nanos) {
        // Random link stalls are scheduled in advance. Skip any that is due after recovery has begun.
        if self.recovery.is_none() {
            let fault = self.stall_links(node.bit(), Direction::Both);
            self.log_action(Action::Clog(Target::node(node), Direction::Both), Some(duration));
            lifetime::begin_step(self, action, Applied { fault: Some(fault), ..self.if_linked() }, duration);
        }
    }

    /// Stalls the links of about half of `nodes`, and of at least one. Each stall starts at a random
    /// time in the first half of `duration` and ends at a random time in the second half, so the stalls
    /// start and end in independent orders. Returns when the first one starts.
    fn clog_random_subset(&mut self, action: IdleAction, nodes: u64, duration: Nanos, key: Key) -> Nanos {
        let half_duration = duration / 2;
        let target_nodes: Vec<NodeId> = self.nodes().filter(|node| nodes & node.bit() != 0).collect();
        let last_position = target_nodes.len() - 1;
        let mut first_start = Nanos::MAX;
        for (i, node) in target_nodes.into_iter().enumerate() {
            let key = key.subkey(u64::from(node.0));
            // Always stall the last node if no other was chosen, so that the fault has an effect.
            if key.draw(0) & 1 == 1 || i == last_position && first_start == Nanos::MAX {
                let start = uniform_between(key.draw(1), 0, half_duration);
                let end = uniform_between(key.draw(2), half_duration, duration);
                self.schedule_follow_up(start, FollowUp::StallLinks(action, node, end - start));
                first_start = first_start.min(start);
            }
        }
        self.environment.now.saturating_add(first_start)
    }

    /// Isolates `nodes` for one period, and schedules the next isolation one period after this one ends.
    fn isolate_periodically(&mut self, nodes: u64, flap: Flap) {
        if let Some(duration) = flap.cut_duration(self.environment.now)
            && self.recovery.is_none()
            && let Some(step) = self.isolate(nodes, Direction::Both)
        {
            self.log_action(Action::Isolate(Target::Nodes(nodes), Direction::Both), Some(duration));
            lifetime::begin_step(self, flap.action, step, duration);
            self.schedule_follow_up(flap.period.saturating_mul(2), FollowUp::ContinueFlapping(nodes, flap));
        }
    }

    /// Calls `apply`, which returns whether it has changed anything, on each node. `reason` says why it never did.
    pub(crate) fn try_on_each_node(
        &mut self,
        nodes: u64,
        reason: NoEffect,
        mut apply: impl FnMut(&mut Self, NodeId) -> bool,
    ) -> Applied {
        let mut has_effect = false;
        self.for_each_node(nodes, |world, node| has_effect |= apply(world, node));
        Applied::DONE.unless(!has_effect, reason)
    }

    pub(crate) fn for_each_node(&mut self, nodes: u64, mut visit: impl FnMut(&mut Self, NodeId)) {
        for node in self.nodes().filter(|node| nodes & node.bit() != 0) {
            visit(self, node);
        }
    }
}
