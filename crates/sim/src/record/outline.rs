//! The outline of a run: the few trace records that say what happened to the cluster as a whole.
//!
//! The trace of an hour of virtual time takes gigabytes. The outline leaves out messages, writes and client requests, so
//! any run can keep one.

use crate::record::admin_requests::AdminEvent;
use crate::record::trace::{Record, RecordKind};

#[derive(Debug, Default)]
pub(crate) struct Outline {
    pub(crate) records: Vec<Record>,
    highest_commit_index: u32,
}

impl Outline {
    /// Keeps the record if it belongs in the outline.
    pub(super) fn offer(&mut self, record: Record) {
        #[expect(clippy::wildcard_enum_match_arm, reason = "the other kinds are routine traffic")]
        let belongs = match record.what {
            // Followers repeat each of the leader's commits.
            RecordKind::Committed if record.b > self.highest_commit_index => {
                self.highest_commit_index = record.b;
                true
            }
            RecordKind::Sent(_) | RecordKind::Received(_) => {
                record.cause == 0 && AdminEvent::from_record(&record).is_some()
            }
            RecordKind::Started
            | RecordKind::ElectionTimeout
            | RecordKind::Became(_)
            | RecordKind::Truncated
            | RecordKind::Restored
            | RecordKind::Crashed
            | RecordKind::Halted
            | RecordKind::DidNotStart
            | RecordKind::Paused
            | RecordKind::Resumed
            | RecordKind::Partitioned(_)
            | RecordKind::Healed
            | RecordKind::Disk(_)
            | RecordKind::Clogged(_)
            | RecordKind::Unclogged
            | RecordKind::ClockRate
            | RecordKind::Act
            | RecordKind::Settling => true,
            _ => false,
        };
        self.records.extend(belongs.then_some(record));
    }
}
