//! Fault injection: what each scenario action does to the cluster, and how the action ends.
//!
//! Faults are plain data. A scenario lists them or the nemesis (the random fault injector) picks
//! them, and only the simulator applies them, in `apply_action`. An action that has a duration or
//! several stages returns a [`FollowUp`], which is scheduled to end or continue the action.

mod degradation;
mod groups;
pub(crate) mod nemesis;
pub(crate) mod node;
pub(crate) mod operator;
mod rare_events;
mod shutdown;
pub(crate) mod targets;
pub(crate) mod timeline;
pub(crate) mod traffic;

use crate::net::intercept::{HeldMessage, Interceptor};
use crate::net::network::{
    bridge_reachability, isolation_reachability, partition_reachability, ring_reachability,
};
use crate::node::disk::DiskCondition;
use crate::queue::event::ScheduledEvent;
use crate::record::decoded::Partition;
use crate::record::periods::{FaultEffect, FaultKey};
use crate::record::trace::{PartitionShape, RecordDetail, RecordKind};
use crate::replica::System;
use crate::view::faults::PermanentFaults;
use crate::world::World;
use crate::world::faults::degradation::Links;
use crate::world::faults::operator::is_operator_action;
use whitewater_check::types::{At, Nanos, NodeId};
use whitewater_scenario::draws::{Key, uniform_between};
use whitewater_scenario::plan::{Action, Direction, Interference, MessageFilter, Nth, Target};
use whitewater_scenario::predicate::StateDependencies;

/// A scheduled operation that ends a fault or runs the next stage of an action. Sets of nodes are
/// bitmasks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FollowUp {
    /// Restart each node in the bitmask that is down.
    Restart(u64),
    /// Resume the paused nodes in the bitmask.
    Resume(u64),
    /// End the network partition with this ID.
    HealPartition(u32),
    /// End the message interception rule with this ID, and release the messages that the rule holds.
    EndInterception(u32),
    /// End a link stall, given its nodes and fault ID, and release the messages that it held back.
    EndLinkStall(u64, u32),
    /// End the disk stall on the nodes in the bitmask, so that their pending syncs complete.
    UnstallDisks(u64),
    /// Repair the disks of the nodes in the bitmask, and restart each of those nodes that has stopped.
    RepairDisks(u64),
    /// Restore the original clock rate of the nodes in the bitmask.
    ResetClockRate(u64),
    /// Start to hold back the node's messages for the given duration.
    StallLinks(NodeId, Nanos),
    /// Continue a flapping partition. The fields are the nodes to isolate, the length of each isolated
    /// and each connected period, and the time at which flapping ends.
    ContinueFlapping(u64, Nanos, Nanos),
    /// Retry the membership change with this ID, unless the change has committed.
    RetryMembershipChange(u32),
    /// Deliver the message stored in this slot of the message pool, even if its link is stalled.
    DeliverMessage(u32),
    /// Crash the nodes that still run with outdated disks.
    StopOutdatedNodes,
    /// End the throttle with this ID.
    EndThrottle(u32),
    /// End the slow links or the slow disks with this ID.
    EndSlowdown(u32),
    /// Cut the links again. The other fields are as for `ContinueFlapping`.
    FlapLinks(Links, Nanos, Nanos),
    /// See whether this incarnation of a stopping leader may exit, as it does at the given time anyway.
    PollTransfer(NodeId, u32, Nanos),
    Nothing,
}

impl FollowUp {
    /// Encodes the follow-up as a tag and an argument, to be hashed into the run's digest.
    fn to_digest_words(self) -> (u64, u64) {
        match self {
            Self::Restart(nodes) => (1, nodes),
            Self::Resume(nodes) => (2, nodes),
            Self::HealPartition(id) => (3, u64::from(id)),
            Self::Nothing => (4, 0),
            Self::EndInterception(id) => (5, u64::from(id)),
            Self::EndLinkStall(nodes, _) => (6, nodes),
            Self::UnstallDisks(nodes) => (7, nodes),
            Self::RepairDisks(nodes) => (8, nodes),
            Self::ResetClockRate(nodes) => (9, nodes),
            Self::StallLinks(node, duration) => (10, duration << 6 | u64::from(node.0)),
            Self::ContinueFlapping(nodes, ..) => (11, nodes),
            Self::RetryMembershipChange(change_id) => (12, u64::from(change_id)),
            Self::DeliverMessage(message_slot) => (13, u64::from(message_slot)),
            Self::StopOutdatedNodes => (14, 0),
            // The tag has four bits, and fault IDs are unique.
            Self::EndThrottle(id) | Self::EndSlowdown(id) => (15, u64::from(id)),
            Self::FlapLinks(links, ..) => (11, links.nodes),
            Self::PollTransfer(node, ..) => (0, u64::from(node.0)),
        }
    }

    /// Records that the fault which this would end is permanent.
    pub(crate) fn make_permanent(self, faults: &mut PermanentFaults) {
        match self {
            FollowUp::Restart(nodes) => faults.crashed_nodes |= nodes,
            FollowUp::Resume(nodes) => faults.paused_nodes |= nodes,
            FollowUp::UnstallDisks(nodes) => faults.stalled_disks |= nodes,
            FollowUp::RepairDisks(nodes) => faults.broken_disks |= nodes,
            FollowUp::ResetClockRate(nodes) => faults.drifting_clocks |= nodes,
            FollowUp::HealPartition(id) => faults.partition_ids.push(id),
            FollowUp::EndInterception(id) | FollowUp::EndLinkStall(_, id) => faults.interception_ids.push(id),
            FollowUp::StallLinks(..)
            | FollowUp::ContinueFlapping(..)
            | FollowUp::RetryMembershipChange(_)
            | FollowUp::DeliverMessage(_)
            | FollowUp::StopOutdatedNodes
            | FollowUp::EndThrottle(_)
            | FollowUp::EndSlowdown(_)
            | FollowUp::FlapLinks(..)
            | FollowUp::PollTransfer(..)
            | FollowUp::Nothing => {}
        }
    }
}

impl<S: System> World<S> {
    /// Executes `action` and schedules its end after `duration`. Returns the operation that ends or
    /// continues the action. Does nothing and returns `None` if no node matches the action's target.
    pub(crate) fn perform_action(
        &mut self,
        action: &Action,
        duration: Option<Nanos>,
        key: Key,
    ) -> Option<FollowUp> {
        let nodes = self.resolve_target(action, key)?;
        let resolved_action = self.action_to_log(action, nodes);
        let follow_up = self.apply_action(action, nodes, duration, key)?;
        resolved_action.into_iter().for_each(|action| self.log_action(action, duration));
        self.environment.counters.action_count += 1;
        if let Some(fault_kind) = action.fault_kind() {
            self.environment.counters.fault_count += 1;
            self.environment.counters.faults_by_kind[fault_kind as usize] += 1;
            // Whether a slowdown blocks the first election shows only in how late that comes.
            let is_slowdown = matches!(follow_up, FollowUp::EndSlowdown(_));
            if self.environment.metrics.is_starting_up()
                && (is_slowdown || !self.view().has_quorum_despite_faults())
            {
                self.environment.metrics.on_start_up_blocked(self.environment.now);
            }
        }
        let (follow_up_tag, follow_up_argument) = follow_up.to_digest_words();
        self.environment.digest.add_words(self.environment.now << 4 | follow_up_tag, follow_up_argument);
        // Without a duration, the fault lasts until another action or the recovery phase ends it.
        if let Some(duration) = duration.filter(|_| follow_up != FollowUp::Nothing) {
            self.schedule_follow_up(duration, follow_up);
        }
        // An action can make a watched condition true without any node taking a step, so check again.
        self.after_event();
        Some(follow_up)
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
            FollowUp::Restart(nodes) => {
                let is_due =
                    |node: NodeId| self.environment.processes[node.slot()].down_until <= self.environment.now;
                self.restart(nodes & self.view().nodes_where(is_due))
            }
            FollowUp::Resume(nodes) => self.resume(nodes),
            FollowUp::HealPartition(id) => self.heal_partition(id),
            FollowUp::EndInterception(id) => {
                self.release_held_messages(|interceptor| interceptor.end_interception(id))
            }
            FollowUp::EndLinkStall(nodes, id) => {
                self.for_each_node(nodes, |world, node| {
                    world.environment.trace_node_event(node, RecordKind::Unclogged, RecordDetail::default());
                });
                self.release_held_messages(|interceptor| interceptor.end_interception(id));
            }
            FollowUp::UnstallDisks(nodes) => self.for_each_node(nodes, Self::unstall_disk),
            FollowUp::RepairDisks(nodes) => self.repair_disks(nodes),
            FollowUp::ResetClockRate(nodes) => {
                self.for_each_node(nodes, |world, node| world.set_clock_rate(node, None))
            }
            FollowUp::StallLinks(node, duration) => self.stall_node_links(node, duration),
            FollowUp::ContinueFlapping(nodes, period, end_time) => {
                self.isolate_periodically(nodes, period, end_time)
            }
            FollowUp::RetryMembershipChange(change_id) => self.retry_membership_change(change_id),
            FollowUp::DeliverMessage(message_slot) => self.deliver_ignoring_clog(message_slot),
            FollowUp::StopOutdatedNodes => self.stop_outdated_nodes(),
            FollowUp::EndThrottle(id) => self.end_throttles(|throttle| throttle.id == id),
            FollowUp::EndSlowdown(id) => self.end_slowdowns(|other| other == id),
            FollowUp::FlapLinks(links, period, end_time) => self.flap_links(links, period, end_time),
            FollowUp::PollTransfer(node, incarnation, deadline) => {
                self.poll_transfer(node, incarnation, deadline)
            }
            FollowUp::Nothing => {}
        }
        // A follow-up can change any cluster state, so re-evaluate all watched conditions.
        self.environment.changed_condition_inputs = StateDependencies::ALL;
        self.after_event();
    }

    /// Returns a bitmask of the nodes that `action` affects: 0 if the action takes no target, and
    /// `None` if no node matches its target.
    pub(crate) fn resolve_target(&self, action: &Action, key: Key) -> Option<u64> {
        // Crashing or pausing a node that is already down has no effect, and must not count as a fault.
        let needs_live_node =
            matches!(action, Action::Crash(_) | Action::CrashAfterEffects(..) | Action::Pause(_));
        match action.target() {
            None => Some(0),
            Some(target) if needs_live_node => self.select_live_nodes(target, key),
            Some(target) if is_operator_action(action) => {
                self.select_operator_targets(action, target, key).ok()
            }
            Some(target) => self.select_nodes(target, key),
        }
    }

    /// Returns a copy of `action` that targets `nodes` explicitly, for the action log. Returns `None`
    /// if the log is disabled, or if the action's consequences are logged instead of the action.
    fn action_to_log(&self, action: &Action, nodes: u64) -> Option<Action> {
        self.environment.action_log.as_ref()?;
        let is_logged_separately = matches!(
            action,
            Action::Swizzle(_)
                | Action::Flap(..)
                | Action::Nothing
                | Action::Timeout(_)
                | Action::Request(..)
                | Action::Ask(..)
                | Action::Administer(..)
                | Action::Traffic(_)
        );
        (!is_logged_separately || is_operator_action(action))
            .then(|| action.with_target(Target::Nodes(nodes)))
    }

    /// Applies an action to `nodes`. Returns `None` if it is not possible now, for example because
    /// there is no link to cut or no transfer target.
    fn apply_action(
        &mut self,
        action: &Action,
        nodes: u64,
        duration: Option<Nanos>,
        key: Key,
    ) -> Option<FollowUp> {
        let mut follow_up = FollowUp::Nothing;
        match action {
            Action::Crash(_) => {
                follow_up = self.inject_on_each_node(nodes, FollowUp::Restart(nodes), Self::crash)
            }
            Action::CrashAfterEffects(_, effect_count) => {
                follow_up = self.inject_on_each_node(nodes, FollowUp::Restart(nodes), |world, node| {
                    // Only plan the crash here. The node crashes during a later step, after that many effects.
                    world.environment.processes[node.slot()].effects_until_crash = Some(*effect_count);
                });
            }
            Action::Restart(_) => self.restart(nodes),
            Action::Pause(_) => {
                follow_up = self.inject_on_each_node(nodes, FollowUp::Resume(nodes), Self::pause)
            }
            Action::Resume(_) => self.resume(nodes),
            Action::Isolate(_, direction) => follow_up = self.isolate(nodes, *direction)?,
            Action::Partition(groups) => follow_up = self.partition_into(groups)?,
            Action::Bridge(_) => {
                follow_up = self.partition_around_bridge(NodeId(nodes.trailing_zeros() as u8))?
            }
            Action::Ring => follow_up = self.partition_as_ring()?,
            Action::Heal => {
                self.environment.network.heal(&[]);
                for id in std::mem::take(&mut self.nemesis.link_cut_ids) {
                    self.release_held_messages(|interceptor| interceptor.end_interception(id));
                }
                self.environment.note_ended_link_faults();
                self.environment.trace_cluster_event(RecordKind::Healed, 0, 0);
            }
            Action::Clog(_, direction) => follow_up = self.stall_links(nodes, *direction),
            Action::Swizzle(_) => self.clog_random_subset(nodes, duration.unwrap_or(0), key),
            Action::Flap(_, period) => {
                let end_time = self.environment.now.saturating_add(duration.unwrap_or(0));
                // A period of 0 would flap forever without time advancing.
                self.isolate_periodically(nodes, (*period).max(1), end_time);
            }
            Action::StallDisk(_) => {
                follow_up = self.inject_on_each_node(nodes, FollowUp::UnstallDisks(nodes), Self::stall_disk)
            }
            Action::FailDisk(_) => follow_up = self.break_disks(nodes, DiskCondition::Failing),
            Action::FillDisk(_) => follow_up = self.break_disks(nodes, DiskCondition::Full),
            Action::Damage(_) => self.for_each_node(nodes, Self::corrupt_disk),
            Action::Wipe(_) => {
                follow_up = self.inject_on_each_node(nodes, FollowUp::Restart(nodes), Self::wipe_disk)
            }
            Action::Drift(_, rate) => {
                // Remember the nodes, so that the recovery phase can restore their clock rates.
                self.nemesis.drifting_clocks |= nodes;
                follow_up =
                    self.inject_on_each_node(nodes, FollowUp::ResetClockRate(nodes), |world, node| {
                        world.set_clock_rate(node, Some(*rate));
                    });
            }
            Action::Jump(_, offset) => {
                self.for_each_node(nodes, |world, node| world.jump_clock_forward(node, *offset))
            }
            Action::Timeout(_) => self.for_each_node(nodes, Self::inject_election_timeout),
            Action::Intercept(filter, interference) => follow_up = self.intercept(*filter, *interference),
            Action::Release => self.release_held_messages(Interceptor::release_all_held),
            Action::Request(_, count) => {
                (0..*count).for_each(|_| self.for_each_node(nodes, Self::send_scripted_write))
            }
            Action::Ask(_, client, request) => {
                self.for_each_node(nodes, |world, node| world.send_scripted_request(node, *client, *request));
            }
            Action::Administer(recipient, request) => {
                follow_up = self.perform_admin_request(nodes, *recipient, request, key)?
            }
            Action::Traffic(fault) => follow_up = self.apply_traffic_action(fault, nodes, duration, key)?,
            Action::Nothing => {}
        }
        Some(follow_up)
    }

    fn inject_election_timeout(&mut self, node: NodeId) {
        if self.can_force_election_timeout(node) {
            self.environment.note_instant_fault(node.bit(), FaultEffect::Timeout);
        }
        self.force_election_timeout(node);
    }

    fn intercept(&mut self, filter: MessageFilter, interference: Interference) -> FollowUp {
        let id = self.nemesis.next_fault_id();
        self.environment.interceptor.begin_interception(id, filter, interference);
        self.environment.note_interception(
            id,
            filter,
            filter.nth.map_or(Nth::Every, Nth::Only),
            interference,
        );
        FollowUp::EndInterception(id)
    }

    fn partition_into(&mut self, groups: &[u64]) -> Option<FollowUp> {
        self.cut_links(PartitionShape::Groups, groups, partition_reachability(groups))
    }

    fn partition_around_bridge(&mut self, bridge: NodeId) -> Option<FollowUp> {
        let reachable_from = bridge_reachability(bridge, usize::from(self.plan.nodes));
        self.cut_links(PartitionShape::Bridge, &[bridge.bit()], reachable_from)
    }

    fn partition_as_ring(&mut self) -> Option<FollowUp> {
        self.cut_links(PartitionShape::Ring, &[], ring_reachability(usize::from(self.plan.nodes)))
    }

    /// Schedules delivery of the held messages that `take_messages` takes from the interceptor.
    pub(crate) fn release_held_messages(
        &mut self,
        take_messages: impl FnOnce(&mut Interceptor) -> Vec<HeldMessage>,
    ) {
        let released_messages = take_messages(&mut self.environment.interceptor);
        self.environment.note_ended_link_faults();
        if released_messages.is_empty() {
            return;
        }
        self.environment.trace_cluster_event(RecordKind::Released, released_messages.len() as u64, 0);
        self.environment.schedule_released_messages(released_messages);
    }

    fn isolate(&mut self, nodes: u64, direction: Direction) -> Option<FollowUp> {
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
    ) -> Option<FollowUp> {
        let id = self.nemesis.next_fault_id();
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
        Some(FollowUp::HealPartition(id))
    }

    fn heal_partition(&mut self, id: u32) {
        let network = &mut self.environment.network;
        // The trace identifies a partition by its position among the active ones, so look up the position
        // before ending the partition.
        let partition_position = network.partition_ids().take_while(|cut_id| *cut_id != id).count();
        if network.remove_partition(id) {
            let remaining_partitions = network.partition_ids().len();
            self.environment.note_fault_end(FaultKey::Id(id));
            self.environment.trace_cluster_event(
                RecordKind::Healed,
                remaining_partitions as u64,
                partition_position as u64 + 1,
            );
        }
    }

    /// Ends all partitions except the permanent ones, when the recovery phase begins. Returns the number
    /// of partitions that remain.
    pub(crate) fn heal_partitions_except(&mut self, permanent_ids: &[u32]) -> usize {
        // The trace record for the start of recovery does not list the ended partitions. If some remain, end
        // the others one by one, so that each gets its own record.
        if self.environment.trace.is_enabled() && !permanent_ids.is_empty() {
            let partitions_to_heal: Vec<u32> =
                self.environment.network.partition_ids().filter(|id| !permanent_ids.contains(id)).collect();
            partitions_to_heal.into_iter().for_each(|id| self.heal_partition(id));
        }
        self.environment.network.heal(permanent_ids);
        self.environment.note_ended_link_faults();
        self.environment.network.partition_ids().len()
    }

    /// Holds the messages that `nodes` send, receive or both, including those already in flight.
    fn stall_links(&mut self, nodes: u64, direction: Direction) -> FollowUp {
        let id = self.nemesis.next_fault_id();
        if direction != Direction::In {
            self.environment.interceptor.begin_link_stall(id, nodes, u64::MAX);
        }
        if direction != Direction::Out {
            self.environment.interceptor.begin_link_stall(id, u64::MAX, nodes);
        }
        self.environment.note_fault(FaultKey::Id(id), nodes, FaultEffect::Clog(direction));
        self.inject_on_each_node(nodes, FollowUp::EndLinkStall(nodes, id), |world, node| {
            world.environment.trace_node_event(node, RecordKind::Clogged(direction), RecordDetail::default());
        })
    }

    fn stall_node_links(&mut self, node: NodeId, duration: Nanos) {
        // Random link stalls are scheduled in advance. Skip any that is due after recovery has begun.
        if self.recovery.is_none() {
            let follow_up = self.stall_links(node.bit(), Direction::Both);
            self.log_action(Action::Clog(Target::node(node), Direction::Both), Some(duration));
            self.schedule_follow_up(duration, follow_up);
        }
    }

    /// Stalls the links of about half of `nodes`, and of at least one. Each stall starts at a random
    /// time in the first half of `duration` and ends at a random time in the second half, so the stalls
    /// start and end in independent orders.
    fn clog_random_subset(&mut self, nodes: u64, duration: Nanos, key: Key) {
        let half_duration = duration / 2;
        let target_nodes: Vec<NodeId> = self.nodes().filter(|node| nodes & node.bit() != 0).collect();
        let last_position = target_nodes.len() - 1;
        let mut any_stalled = false;
        for (i, node) in target_nodes.into_iter().enumerate() {
            let key = key.subkey(u64::from(node.0));
            // Always stall the last node if no other was chosen, so that the fault has an effect.
            if key.draw(0) & 1 == 1 || i == last_position && !any_stalled {
                any_stalled = true;
                let start = uniform_between(key.draw(1), 0, half_duration);
                let end = uniform_between(key.draw(2), half_duration, duration);
                self.schedule_follow_up(start, FollowUp::StallLinks(node, end - start));
            }
        }
    }

    /// Isolates `nodes` for one `period`, and schedules the next isolation one period after this one
    /// ends.
    fn isolate_periodically(&mut self, nodes: u64, period: Nanos, end_time: Nanos) {
        let now = self.environment.now;
        if now >= end_time || self.recovery.is_some() {
            return;
        }
        let cut_follow_up = self.cut_links(
            PartitionShape::Isolated,
            &[nodes],
            isolation_reachability(nodes, Direction::Both),
        );
        if let Some(heal_follow_up) = cut_follow_up {
            self.log_action(
                Action::Isolate(Target::Nodes(nodes), Direction::Both),
                Some(period.min(end_time - now)),
            );
            self.schedule_follow_up(period.min(end_time - now), heal_follow_up);
            self.schedule_follow_up(
                period.saturating_mul(2),
                FollowUp::ContinueFlapping(nodes, period, end_time),
            );
        }
    }

    fn break_disks(&mut self, nodes: u64, condition: DiskCondition) -> FollowUp {
        self.inject_on_each_node(nodes, FollowUp::RepairDisks(nodes), |world, node| {
            world.set_disk_condition(node, condition)
        })
    }

    /// Repairs the disks of `nodes`, and restarts each of those nodes that is down.
    fn repair_disks(&mut self, nodes: u64) {
        self.for_each_node(nodes, |world, node| world.set_disk_condition(node, DiskCondition::Healthy));
        self.restart(nodes);
    }

    fn inject_on_each_node(
        &mut self,
        nodes: u64,
        follow_up: FollowUp,
        inject_fault: impl FnMut(&mut Self, NodeId),
    ) -> FollowUp {
        self.for_each_node(nodes, inject_fault);
        follow_up
    }

    pub(crate) fn for_each_node(&mut self, nodes: u64, mut visit: impl FnMut(&mut Self, NodeId)) {
        for node in self.nodes().filter(|node| nodes & node.bit() != 0) {
            visit(self, node);
        }
    }
}
