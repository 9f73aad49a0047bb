//! Follows the request that waited during a period: what kind it was, and what its node did with it.

use crate::recording::Recording;
use crate::recording::indexed_trace::is_sent;
use crate::text::role_name;
use crate::why::format::{format_millis, format_ordinal};
use std::ops::Range;
use whitewater_check::types::{Command, Nanos};
use whitewater_sim::decoded::RequestId;
use whitewater_sim::trace::{Record, RecordKind};
use whitewater_sim::verdict::Verdict;

pub(super) struct SlowRequest<'a> {
    recording: &'a Recording,
    id: RequestId,
    /// The positions of the period in the trace.
    positions: Range<usize>,
}

impl<'a> SlowRequest<'a> {
    /// Finds the request that was sent at the start of `period`, and had no answer before its end.
    pub(super) fn during(recording: &'a Recording, period: &Range<Nanos>) -> Option<Self> {
        let records = recording.trace().records();
        let positions = records.partition_point(|record| record.time < period.start)
            ..records.partition_point(|record| record.time <= period.end);
        let during = &records[positions.clone()];
        let is_unanswered = |id: &RequestId| {
            !during
                .iter()
                .any(|record| record.time < period.end && is_about(record, RecordKind::Answered, *id))
        };
        let id = during
            .iter()
            .take_while(|record| record.time == period.start)
            .filter(|record| matches!(record.what, RecordKind::Asked | RecordKind::AskedAgain))
            .filter_map(|record| record.event().request())
            .find(is_unanswered)?;
        Some(Self { recording, id, positions })
    }

    /// Such as `a read (c1#2)`.
    pub(super) fn describe(&self, verdict: &Verdict) -> String {
        let command = Command::new(self.id.client - 1, self.id.serial.into());
        match verdict.history.as_ref().and_then(|history| history.get_retained(command)) {
            Some(call) if call.operation.is_read() => format!("a read ({})", self.id),
            Some(_) => format!("a write ({})", self.id),
            None => self.id.to_string(),
        }
    }

    fn count(&self, kind: RecordKind) -> usize {
        let during = &self.recording.trace().records()[self.positions.clone()];
        during.iter().filter(|record| is_about(record, kind, self.id)).count()
    }

    pub(super) fn was_refused_for_good(&self) -> bool {
        self.count(RecordKind::Refused) > 0 && self.count(RecordKind::AskedAgain) == 0
    }

    /// The position of its last arrival at a node, and what that node did.
    pub(super) fn describe_last_arrival(&self) -> Option<(usize, String)> {
        let Self { recording, id, .. } = *self;
        let records = recording.trace().records();
        let arrivals =
            self.positions.clone().filter(|pos| is_about(&records[*pos], RecordKind::Requested, id));
        let (earlier_count, pos) = arrivals.enumerate().last()?;
        let Record { node, time, step, .. } = records[pos];
        let later = || records[pos..self.positions.end].iter().filter(|record| record.node == node);
        let after = |record: &Record| match record.time - time {
            0 => "at once".to_owned(),
            delay => format!("{} later", format_millis(delay)),
        };
        let response = later().find(|record| {
            is_about(record, RecordKind::Replied, id) || is_about(record, RecordKind::Refused, id)
        });
        // Another request's answer can end the period, so this one's may come after it.
        let is_answered = || records[pos..].iter().any(|record| is_about(record, RecordKind::Answered, id));
        let outcome = match response {
            Some(record) if record.what == RecordKind::Refused && !is_answered() => {
                format!("refuses it {}, so it stays unanswered", after(record))
            }
            Some(record) if record.what == RecordKind::Refused => format!("refuses it {}", after(record)),
            Some(record) => format!("answers it {}", after(record)),
            None => "does not respond in time".to_owned(),
        };
        // A node that waits for a timer, instead of acting on the request, shows only by what it omits.
        let first_send =
            later().find(|record| is_sent(record) && response.is_none_or(|end| record.time < end.time));
        let silence = first_send.filter(|record| record.step != step).map(after);
        let silence =
            silence.map(|delay| format!("; it sends nothing in this step, and its next message {delay}"));
        let count = match earlier_count {
            0 => String::new(),
            _ => format!(" ({} arrival at a node)", format_ordinal(earlier_count as u32 + 1)),
        };
        let role = role_name(recording.state(node, recording.frame_before(pos)).role);
        Some((
            pos,
            format!("{node} receives {id}{count} as {role}, and {outcome}{}", silence.unwrap_or_default()),
        ))
    }
}

fn is_about(record: &Record, kind: RecordKind, id: RequestId) -> bool {
    record.what == kind && record.event().request() == Some(id)
}
