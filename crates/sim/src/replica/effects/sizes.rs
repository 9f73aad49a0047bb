//! Optional effects for scenarios with `capacity`.

use super::{EffectHandling, Effects};
use crate::contract_types::StateName;
use crate::node::process::DeferredEffect;
use crate::replica::Replica;
use whitewater_check::types::Nanos;

/// The sizes in a scenario's `capacity`, in bytes.
#[non_exhaustive]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sizes {
    /// A log entry: its command, its index and its term.
    pub entry: u64,
    /// The state, and so a snapshot.
    pub state: u64,
}

impl<R: Replica> Effects<'_, R> {
    /// The sizes of entries and snapshots, if the scenario has `capacity`. Use them to convert a library's limits
    /// in bytes, and to choose the number of chunks.
    #[must_use]
    pub fn sizes(&self) -> Option<Sizes> {
        let capacity = &self.environment.capacity;
        capacity.is_modelled.then(|| Sizes { entry: capacity.entry_bytes(), state: capacity.plan.state_size })
    }

    /// Sets the size of the entries or the snapshot data in the next message that this node sends. By default, it
    /// follows from [`Replica::describe`]. Does nothing in a scenario without `capacity`.
    pub fn set_payload_size(&mut self, bytes: u64) {
        if !self.environment.capacity.is_limited {
            return;
        }
        let effect = DeferredEffect::SetPayloadSize(bytes);
        match self.effect_handling() {
            EffectHandling::Execute => _ = self.environment.execute_effect(self.node, effect),
            EffectHandling::Defer => self.defer_effect(effect),
            EffectHandling::Discard => {}
        }
    }

    /// Like [`Effects::capture`], but does not block the node. Also returns how long the snapshot takes, in
    /// nanoseconds. Set a timer, and write the snapshot only when that fires.
    pub fn capture_in_background(&mut self) -> (StateName, Nanos) {
        let capacity = &self.environment.capacity;
        let duration = if capacity.is_limited { capacity.snapshot_time(self.node) } else { 0 };
        (self.capture_state(false), duration)
    }
}
