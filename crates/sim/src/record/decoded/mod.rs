//! The typed view of a trace.
//!
//! A [`Record`](crate::record::trace::Record) packs its details into a few numbers, so that
//! recording is cheap. [`Record::event`](crate::record::trace::Record::event) decodes the numbers
//! into a [`TraceEvent`] with named fields. [`LinkState`] follows the decoded events to tell which
//! links are cut when partitions overlap.

mod decode;
mod event;
mod link_state;
mod message;
mod partial_write;
mod partition;

pub(crate) use decode::{encode_release, restored_disk_detail};
pub use event::{RequestId, TraceEvent};
pub use link_state::LinkState;
pub use message::{Payload, TracedMessage};
pub use partial_write::{PartialWrite, WriteStep};
pub use partition::Partition;
