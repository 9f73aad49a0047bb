//! Renders the trace of one run as text and as JSON events.

pub(crate) mod actions;
pub(crate) mod append_fields;
pub(crate) mod describe;
pub(crate) mod event_fields;
pub mod events;
pub(crate) mod excerpt;
pub(crate) mod faults;
pub(crate) mod highlights;
pub mod messages;
pub(crate) mod node_states;
pub(crate) mod process_state;
#[cfg(test)]
pub(crate) mod sample_records;
pub mod slice;
pub mod trace;
