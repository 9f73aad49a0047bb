//! Everything recorded about a run: the trace, the digest, metrics, the action log and the nodes'
//! log output.

pub mod actions;
pub mod admin_requests;
pub mod contents;
pub mod decoded;
pub(crate) mod digest;
pub(crate) mod node_log;
pub(crate) mod outline;
pub(crate) mod periods;
pub(crate) mod request_outcomes;
pub mod trace;
pub(crate) mod trace_buffer;
pub(crate) mod uncaught_errors;
