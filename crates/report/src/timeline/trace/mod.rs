//! Formats a trace as text, with the time, step, node and a description on each line.
//!
//! The short form omits routine and redundant records: heartbeats, AppendEntries replies identical to
//! the previous reply, rejected client requests, message sends (only deliveries are shown), leader
//! timers, disk operations, and messages lost to a partition or a crash.

pub mod columns;

use crate::subject::Subject;
use crate::text::styled::{Style, StyledText};
use crate::timeline::actions;
use crate::timeline::append_fields::AppendFields;
use crate::timeline::describe::{describe_event, describe_with_partitions, message_text};
use crate::timeline::trace::columns::ShortTraceTable;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::observe::Kind;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::TimelineEntry;
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::decoded::{LinkState, TraceEvent, TracedMessage};
use whitewater_sim::trace::{LogLine, NodeLog, Record, RecordKind};
use whitewater_sim::verdict::Verdict;

/// The column headings for the lines of [`trace_line_at`].
pub(crate) const TRACE_COLUMN_HEADINGS: &str = "        time    step  node event";

/// A callback that returns the log messages that the nodes printed during a run. It is called only
/// for runs whose trace is shown.
pub type LogSource<'a> = &'a dyn Fn(&Subject, &Verdict) -> NodeLog;

/// Whether a trace is shown in short or full form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TraceStyle {
    /// Omits routine records, such as heartbeats and disk operations.
    Short,
    /// Every record.
    Full,
}

/// Formats a trace, one line per row. `timeline` provides the descriptions and notes of the run's
/// actions.
#[must_use]
pub fn lines(records: &[Record], timeline: &[TimelineEntry], style: TraceStyle) -> Vec<String> {
    match style {
        TraceStyle::Short => short_table(records, timeline, &NodeLog::default()).lines(),
        TraceStyle::Full => full_lines(records, timeline, &NodeLog::default()),
    }
}

/// Formats one line for every trace record and every log message of the nodes.
fn full_lines(records: &[Record], timeline: &[TimelineEntry], log: &NodeLog) -> Vec<String> {
    let mut lines = Vec::new();
    let mut describer = RecordDescriber::new(records, timeline).with_log(log);
    for (index, record) in records.iter().enumerate() {
        lines.push(format_trace_line(record, &describer.describe(index)));
        lines.extend(log_lines_after(records, index, log));
    }
    lines
}

/// Formats the log messages that follow the record at `index`, with the same columns as [`trace_line_at`].
pub(crate) fn log_lines_after(
    records: &[Record],
    index: usize,
    log: &NodeLog,
) -> impl Iterator<Item = String> {
    log.lines_after_record(index)
        .map(move |line| format_trace_line(&records[index], &format_log_message(line)))
}

/// Formats a node's log message with a `log:` prefix, which distinguishes it from a trace event.
pub(crate) fn format_log_message(line: &LogLine) -> String {
    format!("log: {}", line.text)
}

/// Formats the trace with each line prefixed by `indent`. Returns the number of lines, excluding the
/// header, and the text.
pub(crate) fn styled_trace(
    records: &[Record],
    timeline: &[TimelineEntry],
    log: &NodeLog,
    style: TraceStyle,
    indent: &str,
) -> (usize, StyledText) {
    if style == TraceStyle::Short {
        let table = short_table(records, timeline, log);
        return (table.len(), table.render(indent));
    }
    let mut output = StyledText::new();
    let lines = full_lines(records, timeline, log);
    if !lines.is_empty() {
        output.plain(indent).add(Style::Dim, TRACE_COLUMN_HEADINGS).end_line();
    }
    lines.iter().for_each(|line| _ = output.plain(format!("{indent}{line}")).end_line());
    (lines.len(), output)
}

/// Builds the short-form table for a whole trace. The cluster size is inferred from the records.
fn short_table(records: &[Record], timeline: &[TimelineEntry], log: &NodeLog) -> ShortTraceTable {
    let node_records = records.iter().filter(|record| !is_cluster_wide(record.what));
    let node_count = node_records.map(|record| record.node.slot() + 1).max().unwrap_or(0);
    ShortTraceTable::with_log(records, 0..records.len(), timeline, node_count, log)
}

/// Returns the indexes of the trace records that are not routine (heartbeats, for example). The
/// short form of the trace shows only these.
pub(crate) fn short_trace_indexes(records: &[Record]) -> impl Iterator<Item = usize> {
    let mut filter = ShortTraceFilter::new(records);
    (0..records.len()).filter(move |&index| filter.is_shown(&records[index]))
}

/// Formats the trace record at `index` as one line: time, step, node and description.
pub(crate) fn trace_line_at(records: &[Record], index: usize, timeline: &[TimelineEntry]) -> String {
    format_trace_line(&records[index], &describe_record_at(records, index, timeline))
}

/// Describes the trace record at `index`, without the record's time and node.
pub(crate) fn describe_record_at(records: &[Record], index: usize, timeline: &[TimelineEntry]) -> String {
    if let TraceEvent::Act { number: action_number } = records[index].event() {
        return actions::describe_action(
            action_number,
            timeline,
            actions::target_node_mask(records, index, timeline),
        );
    }
    let fields = AppendFields::detect(records);
    describe_with_partitions(&records[index], fields, || LinkState::after_records(&records[..=index]))
}

fn describe_applied_configuration(record: &Record, log: &NodeLog) -> Option<String> {
    let TraceEvent::Applied { index, request: None } = record.event() else { return None };
    Some(format!("applies entry {index} ({})", log.configuration_at(index.into())?))
}

/// Describes every record as [`describe_record_at`] would, in a single pass over the trace.
#[cfg(test)]
pub(crate) fn describe_all_records<'a>(
    records: &'a [Record],
    timeline: &'a [TimelineEntry],
) -> impl Iterator<Item = String> {
    let mut describer = RecordDescriber::new(records, timeline);
    (0..records.len()).map(move |index| describer.describe(index))
}

/// Describes any number of records, in trace order, in a single pass over the trace. In contrast, each call of
/// [`describe_record_at`] may search the whole trace for the partitions that remain.
pub(crate) struct RecordDescriber<'a> {
    records: &'a [Record],
    timeline: &'a [TimelineEntry],
    /// The state of the links after the first `applied_count` records.
    links: LinkState,
    applied_count: usize,
    log: Option<&'a NodeLog>,
    pub(crate) fields: AppendFields,
}

impl<'a> RecordDescriber<'a> {
    pub(crate) fn new(records: &'a [Record], timeline: &'a [TimelineEntry]) -> Self {
        let fields = AppendFields::detect(records);
        Self { records, timeline, links: LinkState::default(), applied_count: 0, log: None, fields }
    }

    /// Also names the configuration in an applied entry.
    pub(crate) fn with_log(self, log: &'a NodeLog) -> Self {
        Self { log: Some(log), ..self }
    }

    /// Describes the record at `index` as [`describe_record_at`] would.
    pub(crate) fn describe(&mut self, index: usize) -> String {
        let Self { records, timeline, applied_count, .. } = *self;
        assert!(applied_count <= index + 1, "record {index} is described after {applied_count} records");
        if records[index].what == RecordKind::Act {
            return describe_record_at(records, index, timeline);
        }
        if let Some(text) = self.log.and_then(|log| describe_applied_configuration(&records[index], log)) {
            return text;
        }
        describe_with_partitions(&records[index], self.fields, || {
            (applied_count..=index).for_each(|position| self.links.apply(position, &records[position]));
            self.applied_count = index + 1;
            self.links.clone()
        })
    }
}

/// Formats a record as a trace line. A timeline action is shown only by its number, because no
/// timeline is available to describe it.
#[must_use]
pub fn line(record: &Record) -> String {
    format_trace_line(record, &describe_event(record))
}

pub(crate) fn format_trace_line(record: &Record, text: &str) -> String {
    let Record { time, step, .. } = record;
    let timestamp = format_seconds(*time);
    let is_cluster_event = is_cluster_wide(record.what);
    let node = if is_cluster_event { "--".to_owned() } else { record.node.to_string() };
    format!("{timestamp:>12}  {step:>6}  {node:<3}  {text}")
}

/// Formats a simulated time, given in nanoseconds, as seconds with six decimals.
pub(crate) fn format_seconds(time_ns: u64) -> String {
    format!("{}.{:06}s", time_ns / 1_000_000_000, time_ns / 1_000 % 1_000_000)
}

/// Returns true if the event happens to the whole cluster and not to one node.
pub(crate) fn is_cluster_wide(kind: RecordKind) -> bool {
    matches!(
        kind,
        RecordKind::Partitioned(_)
            | RecordKind::Healed
            | RecordKind::Released
            | RecordKind::Act
            | RecordKind::Settling
    )
}

/// Decides which trace records the short trace shows, and which it omits as routine.
#[derive(Debug)]
pub(crate) struct ShortTraceFilter {
    /// The last AppendEntries reply that was received, keyed by receiver and sender.
    last_append_replies: BTreeMap<(NodeId, NodeId), Option<TracedMessage>>,
    /// The steps in which a node rejected a client request.
    rejected_request_steps: BTreeSet<u32>,
    fields: AppendFields,
}

impl ShortTraceFilter {
    /// Creates a filter for the given trace.
    pub(crate) fn new(records: &[Record]) -> Self {
        let rejected_steps =
            records.iter().filter(|record| record.what == RecordKind::Refused).map(|record| record.step);
        Self {
            last_append_replies: BTreeMap::new(),
            rejected_request_steps: rejected_steps.collect(),
            fields: AppendFields::detect(records),
        }
    }

    /// Returns true if the short form shows this record. Must be called for every record, in order.
    pub(crate) fn is_shown(&mut self, record: &Record) -> bool {
        match record.what {
            RecordKind::Received(Kind::AppendEntriesReply) => {
                let reply = record.event().message();
                self.last_append_replies.insert((record.node, record.peer), reply) != Some(reply)
            }
            RecordKind::Received(_) => !self.fields.is_heartbeat(record),
            RecordKind::Lost(Kind::AppendEntriesReply) => false,
            RecordKind::Lost(_) => !self.fields.is_heartbeat(record),
            RecordKind::Requested => !self.rejected_request_steps.contains(&record.step),
            RecordKind::Sent(_) => AdminEvent::from_record(record).is_some(),
            RecordKind::Interval
            | RecordKind::Durable
            | RecordKind::Cut(_)
            | RecordKind::Severed(_)
            | RecordKind::Missed(_)
            | RecordKind::Wrote
            | RecordKind::Syncing
            | RecordKind::Synced
            | RecordKind::Asked
            | RecordKind::RequestLost
            | RecordKind::Refused => false,
            RecordKind::Started
            | RecordKind::ElectionTimeout
            | RecordKind::Applied
            | RecordKind::WroteSnapshot
            | RecordKind::Restored
            | RecordKind::Replied
            | RecordKind::Became(_)
            | RecordKind::Committed
            | RecordKind::Truncated
            | RecordKind::Crashed
            | RecordKind::Paused
            | RecordKind::Resumed
            | RecordKind::Partitioned(_)
            | RecordKind::Healed
            | RecordKind::Dropped(_)
            | RecordKind::Held(_)
            | RecordKind::Released
            | RecordKind::Torn
            | RecordKind::Failed
            | RecordKind::Halted
            | RecordKind::DidNotStart
            | RecordKind::Disk(_)
            | RecordKind::Clogged(_)
            | RecordKind::Unclogged
            | RecordKind::ClockRate
            | RecordKind::AskedAgain
            | RecordKind::Answered
            | RecordKind::AnswerLost
            | RecordKind::Act
            | RecordKind::Settling => true,
        }
    }
}

/// Describes the message in a send or receive record, without the sender and receiver. Empty if the
/// record holds no message.
pub(crate) fn describe_message(record: &Record, fields: AppendFields) -> String {
    record.event().message().map_or(String::new(), |message| message_text(message, fields))
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_check::observe::Role;
    use whitewater_sim::trace::PartitionShape;

    fn trace_record(kind: RecordKind, a: u32, b: u32) -> Record {
        let time = 2_318_104_999;
        Record { time, step: 87, cause: 0, term: 3, a, b, node: NodeId(4), peer: NodeId(0), what: kind }
    }

    #[test]
    fn full_trace_lines_align_with_headings() {
        let records = [
            trace_record(RecordKind::Became(Role::Leader), 5, 0),
            trace_record(RecordKind::Received(Kind::AppendEntries), 5, 2),
            trace_record(RecordKind::Received(Kind::RequestVoteReply), 0, 1),
            trace_record(RecordKind::Applied, 1, 17),
            trace_record(RecordKind::Partitioned(PartitionShape::Isolated), 0b10_0001, 0),
            trace_record(RecordKind::Crashed, 1, 2),
        ];
        let lines: Vec<String> = records.iter().map(line).collect();
        let expected = [
            "   2.318104s      87  n5   becomes leader of term 3 (last index 5)",
            "   2.318104s      87  n5   <- n1  AppendEntries term 3, 2 entries after index 5",
            "   2.318104s      87  n5   <- n1  RequestVote reply term 3, granted",
            "   2.318104s      87  n5   applies entry 3 (c1#17)",
            "   2.318104s      87  --   isolated: n1 n6",
            "   2.318104s      87  n5   crashes: 2 of 3 unsynced writes lost",
        ];
        assert_eq!(lines, expected);
        let (_, full_trace) = styled_trace(&records, &[], &NodeLog::default(), TraceStyle::Full, "");
        assert_eq!(full_trace.to_string(), format!("{TRACE_COLUMN_HEADINGS}\n{}\n", expected.join("\n")));
        assert_eq!(TRACE_COLUMN_HEADINGS.find("event"), expected[0].find("becomes"));
    }

    #[test]
    fn disk_write_without_log_entries_is_shown_as_term_update_or_truncation() {
        let describe = |term, first_index| {
            describe_event(&Record { term, ..trace_record(RecordKind::Wrote, first_index, 0) })
        };
        assert_eq!(describe(3, 0), "writes term 3");
        assert_eq!(describe(0, 5), "truncates its log on disk after index 4");
        assert_eq!(describe(3, 1), "writes term 3 and truncates its log on disk after index 0");
    }

    #[test]
    fn event_text_uses_singular_for_count_of_one() {
        let describe = |kind, a| describe_event(&trace_record(kind, a, 0));
        assert_eq!(describe(RecordKind::Synced, 1), "fsync completes (1 write)");
        assert_eq!(describe(RecordKind::Synced, 2), "fsync completes (2 writes)");
        assert_eq!(describe(RecordKind::Released, 1), "1 held message is released");
    }

    #[test]
    fn short_trace_omits_heartbeats_and_other_routine_records() {
        let routine_records = [
            trace_record(RecordKind::Received(Kind::AppendEntries), 5, 0),
            trace_record(RecordKind::Lost(Kind::AppendEntries), 5, 0),
            trace_record(RecordKind::Sent(Kind::RequestVote), 0, 0),
            trace_record(RecordKind::Interval, 0, 0),
            trace_record(RecordKind::Wrote, 1, 1),
            trace_record(RecordKind::Syncing, 0, 0),
            trace_record(RecordKind::Cut(Kind::RequestVote), 0, 0),
            trace_record(RecordKind::Severed(Kind::RequestVote), 0, 0),
        ];
        assert_eq!(short_trace_indexes(&routine_records).count(), 0);
        assert_eq!(lines(&routine_records, &[], TraceStyle::Full).len(), routine_records.len());
        let notable_records = [
            trace_record(RecordKind::Received(Kind::AppendEntries), 5, 1),
            trace_record(RecordKind::Lost(Kind::AppendEntries), 5, 1),
            trace_record(RecordKind::Received(Kind::RequestVote), 0, 0),
            trace_record(RecordKind::Truncated, 1, 2),
        ];
        assert_eq!(short_trace_indexes(&notable_records).count(), notable_records.len());
    }

    #[test]
    fn short_trace_omits_rejected_requests() {
        let record_at_step = |step, kind| Record { step, ..trace_record(kind, 1, 1) };
        let trace = [
            record_at_step(1, RecordKind::Requested),
            record_at_step(1, RecordKind::Refused),
            record_at_step(2, RecordKind::Requested),
        ];
        assert_eq!(short_trace_indexes(&trace).collect::<Vec<_>>(), [2]);
    }

    #[test]
    fn short_trace_omits_repeated_append_replies() {
        let reply = |a, b| trace_record(RecordKind::Received(Kind::AppendEntriesReply), a, b);
        let trace = [reply(5, 1), reply(5, 1), reply(6, 1), reply(6, 0), reply(6, 0), reply(6, 1)];
        assert_eq!(short_trace_indexes(&trace).count(), 4);
        let reply_at_other_node = Record { node: NodeId(1), ..reply(5, 1) };
        assert_eq!(short_trace_indexes(&[reply(5, 1), reply_at_other_node]).count(), 2);
    }
}
