//! Collects a run's trace records and its outline.

use crate::record::outline::Outline;
use crate::record::periods::FaultLog;
use crate::record::trace::{Record, RecordDetail, RecordKind, TraceRetention, saturate_to_u32};
use whitewater_check::types::At;

/// The trace of one run.
#[derive(Debug, Default)]
pub(crate) struct Trace {
    retention: TraceRetention,
    records: Vec<Record>,
    outline: Option<Outline>,
    /// Kept along with the records or the outline.
    pub(crate) fault_log: Option<FaultLog>,
    /// Whether `records` or `outline` is kept, so that a run that keeps neither tests one flag per event.
    is_enabled: bool,
    /// Whether the window has ended, after which no record is added.
    is_closed: bool,
}

impl Trace {
    /// Clears the records, keeping their allocation, and sets the retention for the next run.
    pub(crate) fn reset(&mut self, retention: TraceRetention) {
        self.outline = None;
        self.is_closed = false;
        self.fault_log = (retention == TraceRetention::All).then(FaultLog::default);
        self.set_retention(retention);
        self.records.clear();
    }

    /// Keeps the outline of this run, whatever the retention.
    pub(crate) fn keep_outline(&mut self) {
        (self.outline, self.is_enabled) = (Some(Outline::default()), true);
        self.fault_log = Some(FaultLog::default());
    }

    pub(crate) fn take_outline(&mut self) -> Vec<Record> {
        self.outline.take().unwrap_or_default().records
    }

    /// Sets how much of the trace is kept, and returns the previous setting. `TraceRetention::Nothing` also
    /// clears the existing records.
    pub(crate) fn set_retention(&mut self, retention: TraceRetention) -> TraceRetention {
        if retention == TraceRetention::Nothing {
            self.records.clear();
        }
        self.is_enabled = retention == TraceRetention::All || self.outline.is_some();
        std::mem::replace(&mut self.retention, retention)
    }

    /// Starts the trace in the middle of a run that keeps its outline. The trace begins with the records that say which
    /// partitions are in effect.
    pub(crate) fn keep_records_from_now(&mut self) {
        let outline = self.outline.as_ref().map_or(&[][..], |outline| &outline.records);
        let last_heal = outline.iter().rposition(|record| record.event().remaining_partitions() == Some(0));
        let is_of_partition =
            |record: &&Record| matches!(record.what, RecordKind::Partitioned(_) | RecordKind::Healed);
        self.records
            .extend(outline[last_heal.map_or(0, |position| position + 1)..].iter().filter(is_of_partition));
        self.set_retention(TraceRetention::All);
    }

    /// Ends the trace before the run ends.
    pub(crate) fn keep_no_more_records(&mut self) {
        self.is_closed = true;
    }

    #[inline]
    pub(crate) fn keeps_records(&self) -> bool {
        self.retention == TraceRetention::All
    }

    /// Returns true if records or an outline are kept.
    pub(crate) fn is_enabled(&self) -> bool {
        self.is_enabled
    }

    /// Appends a record for an event at the time, step and node given by `at`. Does nothing if tracing
    /// is disabled.
    #[inline(always)]
    pub(crate) fn record(&mut self, at: At, kind: RecordKind, detail: RecordDetail) {
        if !self.is_enabled {
            return;
        }
        let RecordDetail { cause_step, peer, term, a, b } = detail;
        self.push(Record {
            time: at.time,
            step: at.step,
            cause: cause_step,
            term: saturate_to_u32(term),
            a: saturate_to_u32(a),
            b: saturate_to_u32(b),
            node: at.node,
            peer,
            what: kind,
        });
    }

    #[inline(never)]
    fn push(&mut self, record: Record) {
        if let Some(outline) = &mut self.outline {
            outline.offer(record);
        }
        if self.keeps_records() && !self.is_closed {
            self.records.push(record);
        }
    }

    /// The records so far, oldest first.
    pub(crate) fn records(&self) -> &[Record] {
        &self.records
    }

    /// Returns the records of a run that has ended. A short trace is copied, so that the next run can reuse
    /// the allocation. A long one is moved, because a copy would double the run's memory.
    pub(crate) fn finish(&mut self) -> Vec<Record> {
        const MAX_COPIED_RECORDS: usize = 1 << 16;
        if self.records.len() <= MAX_COPIED_RECORDS {
            return self.records.clone();
        }
        self.records.shrink_to_fit();
        std::mem::take(&mut self.records)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_check::types::NodeId;

    fn add_record(trace: &mut Trace, step: u32) {
        trace.record(At { time: 0, step, node: NodeId(0) }, RecordKind::Applied, RecordDetail::default());
    }

    #[test]
    fn trace_keeps_records_only_when_enabled() {
        let mut trace = Trace::default();
        for (retention, expected) in [(TraceRetention::All, vec![1, 2, 3]), (TraceRetention::Nothing, vec![])]
        {
            trace.reset(retention);
            (1..=3).for_each(|step| add_record(&mut trace, step));
            assert_eq!(trace.records().iter().map(|record| record.step).collect::<Vec<_>>(), expected);
        }
    }
}
