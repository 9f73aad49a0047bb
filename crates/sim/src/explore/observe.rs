//! Reduces a node or a message of a real cluster to a fingerprint.
//!
//! Everything that the simulator can see is hashed here, whether or not the system's fingerprint covers it.

use crate::environment::flight::Envelope;
use crate::explore::state::{Flying, Node};
use crate::explore::{Fingerprint, fingerprint};
use crate::record::trace::What;
use crate::replica::{Replica, System};
use crate::world::World;
use std::hash::{Hash, Hasher};
use std::sync::atomic::Ordering;
use whitewater_check::observe::{Observe, Role};
use whitewater_check::types::NodeId;

/// The node after a step. `history` stands for its memory if the system has no fingerprint. Adds to `facts`
/// the terms in which it led, and the entries that it holds and has committed.
pub(super) fn node<S: System>(world: &World<S>, id: NodeId, history: u64, facts: &mut Vec<u64>) -> Node {
    let World { environment, replicas, .. } = world;
    let (process, look) = (&environment.processes[id.slot()], &environment.looks[id.slot()]);
    let timers = process.timers.each_ref().map(|timer| timer.is_set());
    let machine = environment.states.state(id);
    let mut hasher = Fingerprint::default();
    (id, process.up, &process.disk, machine.applied, machine.hash, timers).hash(&mut hasher);
    environment.checks.hash_chunks(id, &mut hasher);
    for (number, _) in process.numbered.iter().enumerate().filter(|(_, timer)| timer.is_set()) {
        number.hash(&mut hasher);
    }
    if let Some(replica) = &replicas[id.slot()] {
        // Equal entries after different ones are not the same.
        let mut prefix = fingerprint(&replica.snapshot());
        for index in replica.snapshot().0 + 1..=look.last_index {
            prefix = fingerprint(&(prefix, replica.entry(index)));
            facts.push(fingerprint(&(index <= look.commit_index, index, prefix)));
        }
        (prefix, replica.membership()).hash(&mut hasher);
        (look.role as u8, look.term, look.commit_index, look.last_applied).hash(&mut hasher);
    }
    let won = environment.trace.records().iter().filter(|record| record.what == What::Became(Role::Leader));
    facts.extend(won.map(|record| fingerprint(&("leads", record.term, record.node))));
    let (leads, times_out) = (look.role == Role::Leader, world.can_time_out(id));
    let visible = hasher.finish();
    let memory = replicas[id.slot()].as_ref().map(|replica| replica.fingerprint().unwrap_or(history));
    Node {
        print: fingerprint(&(visible, memory)),
        visible,
        is_up: process.up,
        leads,
        times_out,
        ticks: timers[1],
    }
}

/// The message in a slot. `origin` stands for its content if the system has no fingerprint.
pub(super) fn message<S: System>(world: &World<S>, slot: u32, origin: u64) -> Flying {
    let Envelope { from, to, brief, .. } = &world.environment.messages[slot];
    let content = world.payloads.get(slot).and_then(S::Replica::fingerprint_of).unwrap_or(origin);
    let head = (brief.kind.name(), brief.term, brief.granted, brief.acknowledged);
    let log = (brief.commit_index, brief.prev_log_index, brief.entries);
    Flying::new(*from, *to, fingerprint(&(content, head, log)))
}

/// Returns true if any node has read its clock since the last call.
pub(super) fn take_clock_read<S: System>(world: &World<S>) -> bool {
    world.environment.clock_read.swap(false, Ordering::Relaxed)
}
