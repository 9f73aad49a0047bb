//! Finds out which message fields a system reports.
//!
//! The trace shows an omitted number as 0. Reading that as the value of the field would blame correct steps.

use crate::recording::indexed_trace::{is_granted, receives, sends};
use crate::why::explainer::Explainer;
use whitewater_check::types::Index;
use whitewater_sim::decoded::Payload;
use whitewater_sim::trace::Record;

impl Explainer<'_> {
    /// Returns true if the system reports the prevLogIndex and entry count of an AppendEntries.
    pub(super) fn reports_entries(&self) -> bool {
        *self.reports_entries_cache.get_or_init(|| self.detect_entry_fields())
    }

    /// Returns true if the system reports whether an AppendEntries reply succeeds, and up to which
    /// index.
    pub(super) fn reports_acks(&self) -> bool {
        *self.reports_acks_cache.get_or_init(|| self.detect_ack_fields())
    }

    fn detect_entry_fields(&self) -> bool {
        let is_append = |record: &Record| receives(record, "AppendEntries");
        let has_range = self
            .records(0, usize::MAX)
            .any(|(_, record)| is_append(record) && record.event().log_index() > 0);
        let adds_entries = |node| {
            let mut changes = self
                .recording
                .history(node)
                .memory
                .changes
                .iter()
                .filter(|change| !change.entries.is_empty());
            changes.any(|change| {
                self.recording.step_event(node, change.moment).is_some_and(|(_, record)| is_append(record))
            })
        };
        has_range || !self.node_ids().any(adds_entries)
    }

    fn detect_ack_fields(&self) -> bool {
        let replies =
            || self.records(0, usize::MAX).filter(|(_, record)| sends(record, "AppendEntries reply"));
        let acks = || replies().filter(|(_, reply)| is_granted(reply));
        if acks().next().is_none() {
            return replies().next().is_some() && replies().all(|(_, reply)| reply.granted().is_some());
        }
        // An ack of index 0 is genuine only if the request had no entries.
        let omits_index = |(_, ack): (usize, &Record)| {
            let request =
                self.recording.trace().step_start(ack.step).and_then(|(_, event)| event.event().payload());
            ack.event().log_index() == 0
                && matches!(request, Some(Payload::AppendEntries { entries: 1.., .. }))
        };
        let has_index = acks().any(|(_, ack)| ack.event().log_index() > 0);
        let is_replicated = || {
            let mut acked =
                acks().map(|(pos, ack)| self.recording.state(ack.node, self.recording.moment_after(pos)));
            acked.any(|state| state.last_index > 0)
        };
        !acks().any(omits_index) && (has_index || !is_replicated())
    }

    /// The index that the ack arriving at this position covers. If it reports none, it covers the AppendEntries
    /// that it directly answers (figure 2).
    pub(super) fn acked_index(&self, arrival: usize) -> Index {
        let ack = self.record(arrival);
        let index = ack.event().log_index();
        if index > 0 || self.reports_acks() {
            return index;
        }
        let request = self.recording.trace().step_start(ack.cause).map(|(_, event)| event);
        let request = request.filter(|record| record.peer == ack.node && record.term == ack.term);
        match request.and_then(|record| Some((record.event().payload()?, record.event().log_index()))) {
            Some((Payload::AppendEntries { entries: 1.., .. }, last_index)) => last_index,
            _ => 0,
        }
    }
}
