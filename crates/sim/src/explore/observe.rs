//! Reduces a node or a message of a real cluster to a fingerprint.
//!
//! Everything that the simulator can see is hashed here, whether or not the system's fingerprint covers it.

use crate::environment::node_messages::Envelope;
use crate::explore::state::{InFlight, NodeSummary};
use crate::explore::{Fingerprint, fingerprint};
use crate::record::trace::RecordKind;
use crate::replica::{Replica, System};
use crate::world::World;
use std::hash::{Hash, Hasher};
use std::sync::atomic::Ordering;
use whitewater_check::observe::{Observe, Role};
use whitewater_check::types::NodeId;

/// Summarizes a node after a step. `history` replaces its in-memory state if the system has no
/// fingerprints. Adds to `facts` the terms it led and the entries it stores and has committed.
pub(super) fn observe_node<S: System>(
    world: &World<S>,
    id: NodeId,
    history: u64,
    facts: &mut Vec<u64>,
) -> NodeSummary {
    let World { environment, replicas, .. } = world;
    let (process, observation) = (&environment.processes[id.slot()], &environment.observations[id.slot()]);
    let timers = process.timers.each_ref().map(|timer| timer.is_set());
    let state_machine = environment.states.state(id);
    let mut hasher = Fingerprint::default();
    (id, process.up, &process.disk, state_machine.applied, state_machine.hash, timers).hash(&mut hasher);
    environment.checks.hash_chunks(id, &mut hasher);
    for (timer_id, _) in process.custom_timers.iter().enumerate().filter(|(_, timer)| timer.is_set()) {
        timer_id.hash(&mut hasher);
    }
    if let Some(replica) = &replicas[id.slot()] {
        // Chain the hashes, so that equal entries with different prefixes stay distinct.
        let mut prefix_hash = fingerprint(&replica.snapshot());
        for index in replica.snapshot().0 + 1..=observation.last_index {
            prefix_hash = fingerprint(&(prefix_hash, replica.entry(index)));
            facts.push(fingerprint(&(index <= observation.commit_index, index, prefix_hash)));
        }
        (prefix_hash, replica.membership()).hash(&mut hasher);
        (observation.role as u8, observation.term, observation.commit_index, observation.last_applied)
            .hash(&mut hasher);
    }
    let elections_won =
        environment.trace.records().iter().filter(|record| record.what == RecordKind::Became(Role::Leader));
    facts.extend(elections_won.map(|record| fingerprint(&("leads", record.term, record.node))));
    let (is_leader, can_time_out) = (observation.role == Role::Leader, world.can_time_out(id));
    // The checker cannot see private in-memory state, so this fingerprint leaves it out.
    let visible = hasher.finish();
    let memory = replicas[id.slot()].as_ref().map(|replica| replica.fingerprint().unwrap_or(history));
    NodeSummary {
        fingerprint: fingerprint(&(visible, memory)),
        visible_fingerprint: visible,
        is_up: process.up,
        is_leader,
        can_time_out,
        has_interval_timer: timers[1],
    }
}

/// Summarizes the message in `slot`. `origin` replaces its content if the system has no
/// fingerprints.
pub(super) fn observe_message<S: System>(world: &World<S>, slot: u32, origin: u64) -> InFlight {
    let Envelope { from, to, info, .. } = &world.environment.messages[slot];
    let content = world.payloads.get(slot).and_then(S::Replica::fingerprint_of).unwrap_or(origin);
    let header = (info.kind.name(), info.term, info.granted, info.acknowledged);
    let log = (info.commit_index, info.prev_log_index, info.entries);
    InFlight::new(*from, *to, fingerprint(&(content, header, log)))
}

/// Returns true if any node has read its clock since the last call.
pub(super) fn take_clock_read<S: System>(world: &World<S>) -> bool {
    world.environment.clock_read.swap(false, Ordering::Relaxed)
}
