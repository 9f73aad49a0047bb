//! Computes fingerprints of the nodes and messages of a simulated cluster.
//!
//! The fingerprints cover all state that the simulator can see, even if the system's own
//! `Replica::fingerprint` omits some of that state.

use crate::environment::node_messages::Envelope;
use crate::explore::state::{InFlightMessage, NodeSummary};
use crate::explore::{FingerprintHasher, fingerprint};
use crate::record::trace::RecordKind;
use crate::replica::{Replica, System};
use crate::world::World;
use std::hash::{Hash, Hasher};
use std::sync::atomic::Ordering;
use whitewater_check::observe::{Observe, Role};
use whitewater_check::types::NodeId;

/// Summarizes a node after a step. If the system has no fingerprints, `event_history_hash` stands in for the
/// node's in-memory state. Appends to `history_hashes` a hash for each election that the node won in the
/// step and for each entry in the node's log.
pub(super) fn summarize_node<S: System>(
    world: &World<S>,
    id: NodeId,
    event_history_hash: u64,
    history_hashes: &mut Vec<u64>,
) -> NodeSummary {
    let World { environment, replicas, .. } = world;
    let (process, observation) = (&environment.processes[id.slot()], &environment.observations[id.slot()]);
    let timers_set = process.builtin_timers.each_ref().map(|timer| timer.is_set());
    let state_machine = environment.state_machines.index_and_hash(id);
    let mut hasher = FingerprintHasher::default();
    (id, process.is_up, &process.disk, state_machine.applied, state_machine.hash, timers_set)
        .hash(&mut hasher);
    environment.checks.hash_chunks(id, &mut hasher);
    for (timer_id, _) in process.custom_timers.iter().enumerate().filter(|(_, timer)| timer.is_set()) {
        timer_id.hash(&mut hasher);
    }
    if let Some(replica) = &replicas[id.slot()] {
        // Chain the hashes, so that equal entries with different prefixes stay distinct.
        let mut prefix_hash = fingerprint(&replica.snapshot());
        for index in replica.snapshot().0 + 1..=observation.last_index {
            prefix_hash = fingerprint(&(prefix_hash, replica.entry(index)));
            history_hashes.push(fingerprint(&(index <= observation.commit_index, index, prefix_hash)));
        }
        (prefix_hash, replica.membership()).hash(&mut hasher);
        (observation.role as u8, observation.term, observation.commit_index, observation.last_applied)
            .hash(&mut hasher);
    }
    let elections_won =
        environment.trace.records().iter().filter(|record| record.what == RecordKind::Became(Role::Leader));
    history_hashes.extend(elections_won.map(|record| fingerprint(&("leads", record.term, record.node))));
    let (is_leader, can_time_out) = (observation.role == Role::Leader, world.can_force_election_timeout(id));
    // The safety checks cannot read a node's private in-memory state, so this hash excludes it.
    let checked_state_hash = hasher.finish();
    let memory_fingerprint =
        replicas[id.slot()].as_ref().map(|replica| replica.fingerprint().unwrap_or(event_history_hash));
    NodeSummary {
        fingerprint: fingerprint(&(checked_state_hash, memory_fingerprint)),
        checked_state_hash,
        is_up: process.is_up,
        is_leader,
        can_time_out,
        has_interval_timer: timers_set[1],
    }
}

/// Summarizes the message in `message_slot`. If the system has no fingerprints, `sending_step_hash` (a hash of the
/// sending step) stands in for the message's content.
pub(super) fn summarize_message<S: System>(
    world: &World<S>,
    message_slot: u32,
    sending_step_hash: u64,
) -> InFlightMessage {
    let Envelope { from, to, info, .. } = &world.environment.messages[message_slot];
    let content_hash =
        world.payloads.get(message_slot).and_then(S::Replica::fingerprint_of).unwrap_or(sending_step_hash);
    let header_fields = (info.kind.name(), info.term, info.granted, info.acknowledged);
    let log_fields = (info.commit_index, info.prev_log_index, info.entries);
    InFlightMessage::new(*from, *to, fingerprint(&(content_hash, header_fields, log_fields)))
}

/// Returns true if any node has read its clock since the last call.
pub(super) fn take_clock_read_flag<S: System>(world: &World<S>) -> bool {
    world.environment.was_clock_read.swap(false, Ordering::Relaxed)
}
