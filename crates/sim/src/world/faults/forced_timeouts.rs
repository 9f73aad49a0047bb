//! The action `timeout`. A node may ignore its timer, as under a lease, so only its step shows whether that has an effect.

use crate::action_reports::{NoEffect, Origin, QueuedTimeout};
use crate::contract_types::TimerId;
use crate::node::process::InboxEvent;
use crate::record::periods::FaultEffect;
use crate::replica::System;
use crate::world::World;
use crate::world::faults::applied::Applied;
use whitewater_check::types::{Nanos, NodeId};
use whitewater_scenario::family::Family;
use whitewater_scenario::text::nodes_in_mask;

/// Fires the election timers of `nodes`.
pub(super) fn inject<S: System>(world: &mut World<S>, nodes: u64, origin: Origin) -> Applied {
    let due = world.environment.now;
    let mut reason =
        if nodes & world.view().live_nodes() == 0 { NoEffect::NodeDown } else { NoEffect::NoTimer };
    let mut has_effect = false;
    for node in nodes_in_mask(nodes) {
        let has_timer = world.can_force_election_timeout(node);
        let process = &mut world.environment.processes[node.slot()];
        // A node that counts its own time may act on the event in a later step, so nothing shows that it has ignored it.
        let is_judged = process.timer_state_mut(TimerId::ELECTION).is_set();
        let is_ready = process.is_ready();
        let has_acted = acts_in(world, node, |world| world.force_election_timeout(node));
        if has_timer && (has_acted || !is_judged) {
            world.environment.note_instant_fault(node.bit(), FaultEffect::Timeout);
            has_effect = true;
        } else if has_timer {
            reason = NoEffect::NoElection;
            let queued = &mut world.environment.action_reports.queued_timeouts;
            queued.retain(|timeout| timeout.node != node);
            queued.extend((!is_ready).then_some(QueuedTimeout { node, due, origin, is_counted: false }));
        }
    }
    if has_effect {
        mark_counted(world, origin, due);
    }
    Applied::DONE.unless(!has_effect, reason)
}

/// Lets `node` handle the timer from its inbox that was due at `due`, and reports the action that forced it, if any.
#[cold]
pub(crate) fn handle_queued<S: System>(world: &mut World<S>, node: NodeId, due: Nanos) {
    let queued = &mut world.environment.action_reports.queued_timeouts;
    let position = queued.iter().position(|timeout| timeout.node == node && timeout.due == due);
    let forced = position.map(|position| queued.remove(position));
    let has_acted =
        acts_in(world, node, |world| world.run_step(node, InboxEvent::Timer(TimerId::ELECTION, due)));
    if let Some(QueuedTimeout { origin, is_counted, .. }) = forced.filter(|_| has_acted) {
        world.environment.note_instant_fault(node.bit(), FaultEffect::Timeout);
        world.environment.action_reports.record_effect(origin, (!is_counted).then_some(Family::Timeout));
        mark_counted(world, origin, due);
    }
}

fn mark_counted<S: System>(world: &mut World<S>, origin: Origin, due: Nanos) {
    for timeout in &mut world.environment.action_reports.queued_timeouts {
        timeout.is_counted |= timeout.origin == origin && timeout.due == due;
    }
}

/// Returns true if `step` makes the node send a message, change its role or term, wait for its disk or stop.
fn acts_in<S: System>(world: &mut World<S>, node: NodeId, step: impl FnOnce(&mut World<S>)) -> bool {
    let state = |world: &World<S>| {
        let environment = &world.environment;
        let observation = &environment.observations[node.slot()];
        let is_ready = environment.processes[node.slot()].is_ready();
        (environment.network.sent_count_of(node), observation.role, observation.term, is_ready)
    };
    let before = state(world);
    step(world);
    state(world) != before
}
