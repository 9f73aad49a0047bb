//! Follows cause and effect backwards through the trace of a run. A step is one node's handling of
//! one event, and is caused by the earlier step that sent the message, set the timer or requested
//! the fsync.

pub(crate) mod steps;
pub mod trail;
