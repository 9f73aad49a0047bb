//! Items that only the other crates of the workspace use. They are not part of the stable API.

pub use crate::verdict::kind::{ExpectationKind, HasExpectationKind};
pub use crate::world::liveness::passive_stages::SILENT_LEADER;

/// Whether memory sufficed for a run, and suffices for its trace as text.
pub mod memory {
    pub use crate::memory::{can_render, ran_out_of_memory};
}
