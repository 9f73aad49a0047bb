//! The full data behind trace records: persisted votes and entries, and message contents.
//!
//! A trace record holds only numbers. Few observers need more, and copying log entries is slow, so
//! a run keeps the full data only if the run's observer requests it.

use crate::contract_types::HardState;
use whitewater_check::observe::MessageInfo;
use whitewater_check::types::{Entry, Index, Term};

/// The data that belongs to one trace record but does not fit in the record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordContent {
    /// The position of the record in the trace.
    pub record: usize,
    /// The term and the vote that were written, or that a starting process found on its disk.
    pub hard_state: Option<HardState>,
    /// The index from which the write replaces the log, and the entries written.
    pub suffix: Option<(Index, Vec<Entry>)>,
    /// The commit index in a message, if it has one.
    pub commit_index: Option<Index>,
    /// The log entries that a message carries. `None` if the message was lost, or if the system under
    /// test does not expose the entries.
    pub carries: Option<Vec<Entry>>,
}

/// The written entries, votes and message contents attached to trace records. Empty unless a run
/// observer requested them.
#[derive(Debug, Default)]
pub(crate) struct TraceAttachments {
    contents: Option<Vec<RecordContent>>,
    /// The log position in each message that an observed run has handled, with the step that handled it.
    pub(crate) log_positions: Vec<(u32, Index, Term)>,
    /// The same for the leaderCommit of an AppendEntries or a heartbeat, and the index that a reply acknowledges.
    pub(crate) stated_indexes: Vec<(u32, u32)>,
}

impl TraceAttachments {
    /// Removes all attachments, and sets whether the next run keeps any.
    pub(crate) fn reset(&mut self, enabled: bool) {
        *self = Self { contents: enabled.then(Vec::new), ..Self::default() };
    }

    #[cold]
    pub(crate) fn attach_fields(&mut self, step: u32, info: &MessageInfo, position: Option<(Index, Term)>) {
        let is_from_leader = matches!(info.kind.standard_name(), "AppendEntries" | "Heartbeat");
        let stated = if is_from_leader { info.commit_index } else { info.acknowledged };
        self.stated_indexes.extend(stated.map(|index| (step, u32::try_from(index).unwrap_or(u32::MAX))));
        self.log_positions.extend(position.map(|(index, term)| (step, index, term)));
    }

    #[inline(always)]
    pub(crate) fn is_enabled(&self) -> bool {
        self.contents.is_some()
    }

    #[cold]
    pub(crate) fn add(&mut self, content: RecordContent) {
        if let Some(contents) = &mut self.contents {
            contents.push(content);
        }
    }

    /// Stores a message's log entries in the most recently added `RecordContent`.
    #[cold]
    pub(crate) fn attach_entries(&mut self, entries: Option<Vec<Entry>>) {
        if let Some(last_attachment) = self.contents.as_mut().and_then(|contents| contents.last_mut()) {
            last_attachment.carries = entries;
        }
    }

    pub(crate) fn as_slice(&self) -> &[RecordContent] {
        self.contents.as_deref().unwrap_or_default()
    }
}
