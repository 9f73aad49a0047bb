//! Finds out which message fields a system reports.
//!
//! The trace shows an omitted number as 0. Reading that as the value of the field would blame correct steps.

use crate::recording::tape::{is_granted, receives, sends};
use crate::why::slice::Slice;
use whitewater_check::types::Index;
use whitewater_sim::decoded::Payload;
use whitewater_sim::trace::Record;

impl Slice<'_> {
    /// Returns true if an AppendEntries has its prevLogIndex and its number of entries.
    pub(super) fn reports_entries(&self) -> bool {
        *self.has_entries.get_or_init(|| self.finds_entries())
    }

    /// Returns true if a reply to an AppendEntries says whether it accepts, and up to which index.
    pub(super) fn reports_acks(&self) -> bool {
        *self.has_acks.get_or_init(|| self.finds_acks())
    }

    fn finds_entries(&self) -> bool {
        let is_append = |record: &Record| receives(record, "AppendEntries");
        let has_range =
            self.records(0, usize::MAX).any(|(_, it)| is_append(it) && it.event().log_index() > 0);
        let adds_entries = |node| {
            let mut changes = self.film.reel(node).memory.changes.iter().filter(|it| !it.entries.is_empty());
            changes.any(|change| self.film.event(node, change.moment).is_some_and(|(_, it)| is_append(it)))
        };
        has_range || !self.all().any(adds_entries)
    }

    fn finds_acks(&self) -> bool {
        let replies = || self.records(0, usize::MAX).filter(|(_, it)| sends(it, "AppendEntries reply"));
        let acks = || replies().filter(|(_, reply)| is_granted(reply));
        if acks().next().is_none() {
            return replies().next().is_some() && replies().all(|(_, reply)| reply.granted().is_some());
        }
        // Index 0 is a true ack only of a request that has no entries.
        let omits_index = |(_, ack): (usize, &Record)| {
            let request = self.film.tape().event(ack.step).and_then(|(_, event)| event.event().payload());
            ack.event().log_index() == 0
                && matches!(request, Some(Payload::AppendEntries { entries: 1.., .. }))
        };
        let has_index = acks().any(|(_, ack)| ack.event().log_index() > 0);
        let is_replicated = || {
            let mut acked = acks().map(|(place, ack)| self.film.frame(ack.node, self.film.after(place)));
            acked.any(|frame| frame.last_index > 0)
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
        let request = self.film.tape().event(ack.cause).map(|(_, event)| event);
        let request = request.filter(|it| it.peer == ack.node && it.term == ack.term);
        match request.and_then(|it| Some((it.event().payload()?, it.event().log_index()))) {
            Some((Payload::AppendEntries { entries: 1.., .. }, last)) => last,
            _ => 0,
        }
    }
}
