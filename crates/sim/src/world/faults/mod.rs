//! Fault injection: what each action does to the cluster, and its follow-up.
//!
//! A fault is data: a scenario lists it or the nemesis draws it, and only the simulator applies it.
//! `apply_action` defines each action. One that has a duration or several parts yields a [`FollowUp`].

pub(crate) mod nemesis;
pub(crate) mod node;
pub(crate) mod targets;
pub(crate) mod timeline;
pub(crate) mod traffic;

use crate::net::intercept::{HeldMessage, Interceptor};
use crate::net::network::{bridged, grouped, isolated, ring};
use crate::node::disk::DiskCondition;
use crate::queue::event::ScheduledEvent;
use crate::record::decoded::Partition;
use crate::record::trace::{Detail, RecordKind, Shape};
use crate::replica::System;
use crate::world::World;
use whitewater_check::types::{At, Nanos, NodeId};
use whitewater_scenario::draws::{Key, between};
use whitewater_scenario::plan::{Action, Direction, Target};
use whitewater_scenario::predicate::Aspects;

/// The deferred part of an action: its end, or its next stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FollowUp {
    /// Restart those of these nodes that are down.
    Restart(u64),
    /// Resume these paused processes.
    Resume(u64),
    /// Remove the cut with this ID.
    RemoveCut(u32),
    /// This interception ends, and the messages that it holds are released.
    EndInterception(u32),
    /// This clog of these nodes ends, and the messages that it holds are released.
    Unclog(u64, u32),
    /// The stall of these disks ends.
    Unstall(u64),
    /// Repair these disks, and restart their nodes if they have stopped.
    Repair(u64),
    /// Restore these clocks to their base rates.
    ResetClock(u64),
    /// This node is clogged for this long.
    Clog(NodeId, Nanos),
    /// Isolate these nodes for this period, with equally long pauses, until this time.
    Flap(u64, Nanos, Nanos),
    /// Retry this membership change, unless it is done.
    RetryChange(u32),
    /// Deliver the message in this slot, bypassing clogs.
    Deliver(u32),
    Nothing,
}

impl FollowUp {
    /// Packs the follow-up into two words for the digest.
    fn digest_words(self) -> (u64, u64) {
        match self {
            Self::Restart(nodes) => (1, nodes),
            Self::Resume(nodes) => (2, nodes),
            Self::RemoveCut(id) => (3, u64::from(id)),
            Self::Nothing => (4, 0),
            Self::EndInterception(id) => (5, u64::from(id)),
            Self::Unclog(nodes, _) => (6, nodes),
            Self::Unstall(nodes) => (7, nodes),
            Self::Repair(nodes) => (8, nodes),
            Self::ResetClock(nodes) => (9, nodes),
            Self::Clog(node, duration) => (10, duration << 6 | u64::from(node.0)),
            Self::Flap(nodes, ..) => (11, nodes),
            Self::RetryChange(index) => (12, u64::from(index)),
            Self::Deliver(slot) => (13, u64::from(slot)),
        }
    }
}

/// The faults that persist into recovery: nodes as bitmasks, cuts and interceptions by ID.
#[derive(Clone, Debug, Default)]
pub(crate) struct PermanentFaults {
    pub down: u64,
    pub paused: u64,
    pub stalled_disks: u64,
    pub broken_disks: u64,
    pub drifting: u64,
    pub cuts: Vec<u32>,
    pub interceptions: Vec<u32>,
}

impl PermanentFaults {
    /// Collects the faults that these follow-ups would end.
    pub(crate) fn from_follow_ups(follow_ups: &[FollowUp]) -> Self {
        let mut permanent = Self::default();
        for follow_up in follow_ups {
            match *follow_up {
                FollowUp::Restart(nodes) => permanent.down |= nodes,
                FollowUp::Resume(nodes) => permanent.paused |= nodes,
                FollowUp::Unstall(nodes) => permanent.stalled_disks |= nodes,
                FollowUp::Repair(nodes) => permanent.broken_disks |= nodes,
                FollowUp::ResetClock(nodes) => permanent.drifting |= nodes,
                FollowUp::RemoveCut(id) => permanent.cuts.push(id),
                FollowUp::EndInterception(id) | FollowUp::Unclog(_, id) => permanent.interceptions.push(id),
                FollowUp::Clog(..)
                | FollowUp::Flap(..)
                | FollowUp::RetryChange(_)
                | FollowUp::Deliver(_)
                | FollowUp::Nothing => {}
            }
        }
        permanent
    }
}

impl<S: System> World<S> {
    /// Executes `action` and schedules its end after `duration`. Returns the follow-up, or `None`, with no
    /// effect, if no node matches the target.
    pub(crate) fn perform(&mut self, action: &Action, duration: Option<Nanos>, key: Key) -> Option<FollowUp> {
        let nodes = self.resolve_target(action, key)?;
        let resolved = self.resolved_action(action, nodes);
        let follow_up = self.apply_action(action, nodes, duration, key)?;
        resolved.into_iter().for_each(|resolved| self.log_action(resolved, duration));
        self.environment.counters.actions += 1;
        if let Some(family) = action.fault_kind() {
            self.environment.counters.faults += 1;
            self.environment.counters.faults_by_kind[family as usize] += 1;
        }
        let (kind, detail) = follow_up.digest_words();
        self.environment.digest.absorb(self.environment.now << 4 | kind, detail);
        // Without a duration, the fault lasts until another action or the recovery phase ends it.
        if let Some(duration) = duration.filter(|_| follow_up != FollowUp::Nothing) {
            self.schedule_follow_up(duration, follow_up);
        }
        // An action can make a condition true without any node taking a step.
        self.after_event();
        Some(follow_up)
    }

    /// Schedules a follow-up after `delay`.
    pub(crate) fn schedule_follow_up(&mut self, delay: Nanos, follow_up: FollowUp) {
        let index = self.nemesis.follow_ups.len() as u32;
        self.nemesis.follow_ups.push(follow_up);
        self.environment.schedule(delay, ScheduledEvent::FollowUp(index));
    }

    /// Executes a follow-up that is due.
    pub(crate) fn run_follow_up(&mut self, index: u32) {
        match self.nemesis.follow_ups[index as usize] {
            FollowUp::Restart(nodes) => self.restart(nodes),
            FollowUp::Resume(nodes) => self.resume(nodes),
            FollowUp::RemoveCut(id) => self.remove_cut(id),
            FollowUp::EndInterception(id) => self.release_held(|interceptor| interceptor.end(id)),
            FollowUp::Unclog(nodes, id) => {
                self.for_each_node(nodes, |world, node| {
                    world.environment.record(node, RecordKind::Unclogged, Detail::default());
                });
                self.release_held(|interceptor| interceptor.end(id));
            }
            FollowUp::Unstall(nodes) => self.for_each_node(nodes, Self::unstall_disk),
            FollowUp::Repair(nodes) => self.repair(nodes),
            FollowUp::ResetClock(nodes) => {
                self.for_each_node(nodes, |world, node| world.set_clock_rate(node, None))
            }
            FollowUp::Clog(node, duration) => self.clog_for(node, duration),
            FollowUp::Flap(nodes, period, until) => self.flap(nodes, period, until),
            FollowUp::RetryChange(index) => self.retry_change(index),
            FollowUp::Deliver(slot) => self.deliver_now(slot),
            FollowUp::Nothing => {}
        }
        // A follow-up can change anything, so all conditions are evaluated again.
        self.environment.changed_aspects = Aspects::ALL;
        self.after_event();
    }

    /// Bitmask of the nodes that an action affects; 0 if it has no target, `None` if no node matches.
    fn resolve_target(&self, action: &Action, key: Key) -> Option<u64> {
        // Crashing or pausing a node that is down would count as a fault without being one.
        let needs_live_node =
            matches!(action, Action::Crash(_) | Action::CrashAfterEffects(..) | Action::Pause(_));
        match action.target() {
            None => Some(0),
            Some(target) if needs_live_node => self.select_live_nodes(target, key),
            Some(target) => self.select_nodes(target, key),
        }
    }

    /// The action with its target resolved, for the action log. `None` if there is no log, or if the
    /// log records the action's consequences instead.
    fn resolved_action(&self, action: &Action, nodes: u64) -> Option<Action> {
        self.environment.action_log.as_ref()?;
        let recorded_elsewhere = matches!(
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
        (!recorded_elsewhere).then(|| action.with_target(Target::Nodes(nodes)))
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
            Action::Crash(_) => follow_up = self.inject_each(nodes, FollowUp::Restart(nodes), Self::crash),
            Action::CrashAfterEffects(_, effects) => {
                follow_up = self.inject_each(nodes, FollowUp::Restart(nodes), |world, node| {
                    // Only arms the crash. It happens in the middle of a later step.
                    world.environment.processes[node.slot()].crash_after = Some(*effects);
                });
            }
            Action::Restart(_) => self.restart(nodes),
            Action::Pause(_) => follow_up = self.inject_each(nodes, FollowUp::Resume(nodes), Self::pause),
            Action::Resume(_) => self.resume(nodes),
            Action::Isolate(_, direction) => follow_up = self.isolate(nodes, *direction)?,
            Action::Partition(groups) => follow_up = self.cut(Shape::Groups, groups, grouped(groups))?,
            Action::Bridge(_) => {
                let bridge = NodeId(nodes.trailing_zeros() as u8);
                let reaches = bridged(bridge, usize::from(self.plan.nodes));
                follow_up = self.cut(Shape::Bridge, &[bridge.bit()], reaches)?;
            }
            Action::Ring => follow_up = self.cut(Shape::Ring, &[], ring(usize::from(self.plan.nodes)))?,
            Action::Heal => {
                self.environment.network.heal(&[]);
                self.environment.record_cluster(RecordKind::Healed, 0, 0);
            }
            Action::Clog(_, direction) => follow_up = self.clog(nodes, *direction),
            Action::Swizzle(_) => self.swizzle(nodes, duration.unwrap_or(0), key),
            Action::Flap(_, period) => {
                let until = self.environment.now.saturating_add(duration.unwrap_or(0));
                // A period of 0 would flap forever without time advancing.
                self.flap(nodes, (*period).max(1), until);
            }
            Action::StallDisk(_) => {
                follow_up = self.inject_each(nodes, FollowUp::Unstall(nodes), Self::stall_disk)
            }
            Action::FailDisk(_) => follow_up = self.break_disks(nodes, DiskCondition::Failing),
            Action::FillDisk(_) => follow_up = self.break_disks(nodes, DiskCondition::Full),
            Action::Damage(_) => self.for_each_node(nodes, Self::corrupt_disk),
            Action::Wipe(_) => follow_up = self.inject_each(nodes, FollowUp::Restart(nodes), Self::wipe),
            Action::Drift(_, rate) => {
                // Remembered so that the recovery phase can restore these clocks.
                self.nemesis.drifting |= nodes;
                follow_up = self.inject_each(nodes, FollowUp::ResetClock(nodes), |world, node| {
                    world.set_clock_rate(node, Some(*rate));
                });
            }
            Action::Jump(_, delta) => {
                self.for_each_node(nodes, |world, node| world.set_clock_ahead(node, *delta))
            }
            Action::Timeout(_) => self.for_each_node(nodes, Self::force_election_timeout),
            Action::Intercept(selector, interference) => {
                let id = self.nemesis.next_id();
                self.environment.interceptor.begin(id, *selector, *interference);
                follow_up = FollowUp::EndInterception(id);
            }
            Action::Release => self.release_held(Interceptor::release),
            Action::Request(_, count) => {
                (0..*count).for_each(|_| self.for_each_node(nodes, Self::send_scripted_write))
            }
            Action::Ask(_, client, request) => {
                self.for_each_node(nodes, |world, node| world.send_scripted_request(node, *client, *request));
            }
            Action::Administer(recipient, request) => {
                follow_up = self.perform_admin_request(nodes, *recipient, request, key)?
            }
            Action::Traffic(traffic) => {
                follow_up = self.apply_traffic_action(traffic, nodes, duration, key)?
            }
            Action::Nothing => {}
        }
        Some(follow_up)
    }

    /// Releases held messages.
    pub(crate) fn release_held(&mut self, release: impl FnOnce(&mut Interceptor) -> Vec<HeldMessage>) {
        let released = release(&mut self.environment.interceptor);
        if released.is_empty() {
            return;
        }
        self.environment.record_cluster(RecordKind::Released, released.len() as u64, 0);
        self.environment.schedule_released(released);
    }

    fn isolate(&mut self, nodes: u64, direction: Direction) -> Option<FollowUp> {
        let shape = match direction {
            Direction::Both => Shape::Isolated,
            Direction::In => Shape::Deaf,
            Direction::Out => Shape::Mute,
        };
        self.cut(shape, &[nodes], isolated(nodes, direction))
    }

    /// Cuts the links that `reaches` excludes. `groups` describes the cut in the trace. Returns `None`
    /// if there is no link to cut.
    pub(crate) fn cut(
        &mut self,
        shape: Shape,
        groups: &[u64],
        reaches: impl Fn(NodeId) -> u64,
    ) -> Option<FollowUp> {
        let id = self.nemesis.next_id();
        if !self.environment.network.cut(id, reaches) {
            return None;
        }
        if self.environment.trace.is_enabled() {
            let at = At { time: self.environment.now, step: self.environment.steps, node: NodeId(0) };
            for detail in Partition::encode(groups, self.plan.nodes) {
                self.environment.trace.record(at, RecordKind::Partitioned(shape), detail);
            }
        }
        Some(FollowUp::RemoveCut(id))
    }

    fn remove_cut(&mut self, id: u32) {
        let network = &mut self.environment.network;
        // The trace identifies a cut by its position, which must be read before the cut is removed.
        let position = network.cut_ids().take_while(|cut| *cut != id).count();
        if network.remove_cut(id) {
            let remaining = network.cut_ids().len();
            self.environment.record_cluster(RecordKind::Healed, remaining as u64, position as u64 + 1);
        }
    }

    /// Removes all cuts except the permanent ones when recovery begins. Returns how many remain.
    pub(crate) fn remove_cuts_except(&mut self, permanent: &[u32]) -> usize {
        // The trace record for the start of recovery cannot say which cuts end, so trace each one.
        if self.environment.trace.is_enabled() && !permanent.is_empty() {
            let ending: Vec<u32> =
                self.environment.network.cut_ids().filter(|id| !permanent.contains(id)).collect();
            ending.into_iter().for_each(|id| self.remove_cut(id));
        }
        self.environment.network.heal(permanent);
        self.environment.network.cut_ids().len()
    }

    /// Holds the messages that `nodes` send, receive or both, including those already in flight.
    fn clog(&mut self, nodes: u64, direction: Direction) -> FollowUp {
        let id = self.nemesis.next_id();
        if direction != Direction::In {
            self.environment.interceptor.clog(id, nodes, u64::MAX);
        }
        if direction != Direction::Out {
            self.environment.interceptor.clog(id, u64::MAX, nodes);
        }
        self.inject_each(nodes, FollowUp::Unclog(nodes, id), |world, node| {
            world.environment.record(node, RecordKind::Clogged(direction), Detail::default());
        })
    }

    fn clog_for(&mut self, node: NodeId, duration: Nanos) {
        // A swizzle schedules its clogs in advance, and none may start once faults have ended.
        if self.recovery.is_none() {
            let follow_up = self.clog(node.bit(), Direction::Both);
            self.log_action(Action::Clog(Target::node(node), Direction::Both), Some(duration));
            self.schedule_follow_up(duration, follow_up);
        }
    }

    /// Clogs about half of `nodes`, and at least one. Each clog starts at a random time in the first
    /// half of `duration` and ends in the second half, so start order and end order are independent.
    fn swizzle(&mut self, nodes: u64, duration: Nanos, key: Key) {
        let half = duration / 2;
        let members: Vec<NodeId> = self.nodes().filter(|node| nodes & node.bit() != 0).collect();
        let last = members.len() - 1;
        let mut any_clogged = false;
        for (i, node) in members.into_iter().enumerate() {
            let key = key.subkey(u64::from(node.0));
            // The last node is always clogged if no other was, so that the fault has an effect.
            if key.draw(0) & 1 == 1 || i == last && !any_clogged {
                any_clogged = true;
                let start = between(key.draw(1), 0, half);
                let end = between(key.draw(2), half, duration);
                self.schedule_follow_up(start, FollowUp::Clog(node, end - start));
            }
        }
    }

    /// Isolates `nodes` for one period, and schedules the next isolation after an equal pause.
    fn flap(&mut self, nodes: u64, period: Nanos, until: Nanos) {
        let now = self.environment.now;
        if now >= until || self.recovery.is_some() {
            return;
        }
        let cut = self.cut(Shape::Isolated, &[nodes], isolated(nodes, Direction::Both));
        if let Some(removal) = cut {
            self.log_action(
                Action::Isolate(Target::Nodes(nodes), Direction::Both),
                Some(period.min(until - now)),
            );
            self.schedule_follow_up(period.min(until - now), removal);
            self.schedule_follow_up(period.saturating_mul(2), FollowUp::Flap(nodes, period, until));
        }
    }

    fn break_disks(&mut self, nodes: u64, condition: DiskCondition) -> FollowUp {
        self.inject_each(nodes, FollowUp::Repair(nodes), |world, node| {
            world.set_disk_condition(node, condition)
        })
    }

    /// Repairs disks, and starts the nodes that have stopped because of them.
    fn repair(&mut self, nodes: u64) {
        self.for_each_node(nodes, |world, node| world.set_disk_condition(node, DiskCondition::Healthy));
        self.restart(nodes);
    }

    fn inject_each(
        &mut self,
        nodes: u64,
        follow_up: FollowUp,
        inject: impl FnMut(&mut Self, NodeId),
    ) -> FollowUp {
        self.for_each_node(nodes, inject);
        follow_up
    }

    pub(crate) fn for_each_node(&mut self, nodes: u64, mut visit: impl FnMut(&mut Self, NodeId)) {
        for node in self.nodes().filter(|node| nodes & node.bit() != 0) {
            visit(self, node);
        }
    }
}
