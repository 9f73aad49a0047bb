//! Detects which message fields the system under test exposes in the trace.
//!
//! A numeric field that the system omits appears as 0. Treating that 0 as the real value would
//! blame correct steps.

use crate::recording::indexed_trace::{is_positive_reply, is_receipt_of, is_send_of};
use crate::why::explainer::Explainer;
use whitewater_check::types::Index;
use whitewater_sim::decoded::Payload;
use whitewater_sim::trace::Record;

impl Explainer<'_> {
    /// Returns true if the system under test exposes the prevLogIndex and the entry count of its
    /// AppendEntries messages.
    pub(super) fn trace_has_append_fields(&self) -> bool {
        *self.cached_has_append_fields.get_or_init(|| self.detect_append_fields())
    }

    /// Returns true if the system under test exposes the success flag and the acknowledged index of its
    /// AppendEntries replies.
    pub(super) fn trace_has_ack_fields(&self) -> bool {
        *self.cached_has_ack_fields.get_or_init(|| self.detect_ack_fields())
    }

    fn detect_append_fields(&self) -> bool {
        let is_append = |record: &Record| is_receipt_of(record, "AppendEntries");
        let exposes_log_index = self
            .records(0, usize::MAX)
            .any(|(_, record)| is_append(record) && record.event().log_index() > 0);
        let has_received_entries = |node| {
            let mut log_changes = self
                .recording
                .history(node)
                .memory
                .changes
                .iter()
                .filter(|log_change| !log_change.entries.is_empty());
            log_changes.any(|log_change| {
                self.recording
                    .step_event(node, log_change.moment)
                    .is_some_and(|(_, record)| is_append(record))
            })
        };
        exposes_log_index || !self.node_ids().any(has_received_entries)
    }

    fn detect_ack_fields(&self) -> bool {
        let replies =
            || self.records(0, usize::MAX).filter(|(_, record)| is_send_of(record, "AppendEntries reply"));
        let acks = || replies().filter(|(_, reply)| is_positive_reply(reply));
        if acks().next().is_none() {
            return replies().next().is_some() && replies().all(|(_, reply)| reply.granted().is_some());
        }
        // An ack of index 0 for a request that carried entries means that the system omits the index field.
        let omits_index = |(_, ack): (usize, &Record)| {
            let request =
                self.recording.trace().step_start(ack.step).and_then(|(_, event)| event.event().payload());
            ack.event().log_index() == 0
                && matches!(request, Some(Payload::AppendEntries { entries: 1.., .. }))
        };
        let exposes_acked_index = acks().any(|(_, ack)| ack.event().log_index() > 0);
        let has_replicated_entries = || {
            let mut follower_states =
                acks().map(|(pos, ack)| self.recording.state(ack.node, self.recording.moment_after(pos)));
            follower_states.any(|state| state.last_index > 0)
        };
        !acks().any(omits_index) && (exposes_acked_index || !has_replicated_entries())
    }

    /// Returns the highest index acknowledged by the AppendEntries reply that arrives at trace position
    /// `arrival_pos`. If the system omits the index from its replies, returns the last index of the request
    /// that the reply answers (figure 2).
    pub(super) fn acked_index(&self, arrival_pos: usize) -> Index {
        let ack = self.record_at(arrival_pos);
        let index = ack.event().log_index();
        if index > 0 || self.trace_has_ack_fields() {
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
