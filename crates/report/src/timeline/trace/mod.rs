//! A trace as text: time, step, node and a description on each line.
//!
//! The short form omits routine and redundant records: heartbeats, replies that repeat the previous
//! one, rejected requests, sends (the delivery is shown), leader timers, disk operations, and
//! messages lost to a partition or a crash.

pub mod columns;

use crate::subject::Subject;
use crate::text::styled::{Style, StyledText};
use crate::timeline::actions;
use crate::timeline::describe::{describe_event, describe_with_partitions, message_text};
use crate::timeline::trace::columns::Table;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::observe::Kind;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::TimelineEntry;
use whitewater_sim::admin_requests::AdminEvent;
use whitewater_sim::decoded::{LinkState, Payload, TraceEvent, TracedMessage};
use whitewater_sim::trace::{LogLine, NodeLog, Record, RecordKind};
use whitewater_sim::verdict::Verdict;

#[doc(hidden)]
pub use crate::compat::trace::*;

/// The column headings for the lines of [`line_at`].
pub(crate) const HEADINGS: &str = "        time    step  node event";

/// Provides the log lines of a run. It is called only for runs whose trace is shown.
pub type LogSource<'a> = &'a dyn Fn(&Subject, &Verdict) -> NodeLog;

/// Whether a trace is shown in short or full form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TraceStyle {
    /// The records that help to understand the run.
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

/// A line for every record and every log line.
fn full_lines(records: &[Record], timeline: &[TimelineEntry], log: &NodeLog) -> Vec<String> {
    let mut lines = Vec::new();
    for (index, text) in describe_all(records, timeline).enumerate() {
        lines.push(format_line(&records[index], &text));
        lines.extend(log_lines_after(records, index, log));
    }
    lines
}

/// The log lines that follow a record, in the columns of [`line_at`].
pub(crate) fn log_lines_after(
    records: &[Record],
    index: usize,
    log: &NodeLog,
) -> impl Iterator<Item = String> {
    log.after(index).map(move |line| format_line(&records[index], &log_text(line)))
}

/// A log line, marked so that it cannot be mistaken for an event.
pub(crate) fn log_text(line: &LogLine) -> String {
    format!("log: {}", line.text)
}

/// The trace as styled text with this indentation, and the number of its lines.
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
        output.plain(indent).add(Style::Dim, HEADINGS).end_line();
    }
    lines.iter().for_each(|line| _ = output.plain(format!("{indent}{line}")).end_line());
    (lines.len(), output)
}

/// The short form of a whole trace.
fn short_table(records: &[Record], timeline: &[TimelineEntry], log: &NodeLog) -> Table {
    let node_records = records.iter().filter(|record| !is_cluster_wide(record.what));
    let nodes = node_records.map(|record| record.node.slot() + 1).max().unwrap_or(0);
    Table::with_log(records, 0..records.len(), timeline, nodes, log)
}

/// The positions of the records that the short form shows.
pub(crate) fn short_trace_indexes(records: &[Record]) -> impl Iterator<Item = usize> {
    let mut filter = ShortTraceFilter::new(records);
    (0..records.len()).filter(move |&index| filter.is_shown(&records[index]))
}

/// A record of the trace as a line.
pub(crate) fn line_at(records: &[Record], index: usize, timeline: &[TimelineEntry]) -> String {
    format_line(&records[index], &describe_at(records, index, timeline))
}

/// Describes the record at this position of the trace, without its time and node.
pub(crate) fn describe_at(records: &[Record], index: usize, timeline: &[TimelineEntry]) -> String {
    if let TraceEvent::Act { number } = records[index].event() {
        return actions::describe_action(number, timeline, actions::target_nodes(records, index, timeline));
    }
    describe_with_partitions(&records[index], || LinkState::after(&records[..=index]))
}

/// [`describe_at`] for every position, in one pass.
pub(crate) fn describe_all(records: &[Record], timeline: &[TimelineEntry]) -> impl Iterator<Item = String> {
    let mut links = LinkState::default();
    records.iter().enumerate().map(move |(index, record)| {
        links.apply(index, record);
        match record.what == RecordKind::Act {
            true => describe_at(records, index, timeline),
            false => describe_with_partitions(record, || links.clone()),
        }
    })
}

/// Formats a record as a trace line. An action is shown only by its number.
#[must_use]
pub fn line(record: &Record) -> String {
    format_line(record, &describe_event(record))
}

pub(crate) fn format_line(record: &Record, text: &str) -> String {
    let Record { time, step, .. } = record;
    let seconds = seconds(*time);
    let is_global = is_cluster_wide(record.what);
    let node = if is_global { "--".to_owned() } else { record.node.to_string() };
    format!("{seconds:>12}  {step:>6}  {node:<3}  {text}")
}

/// A virtual time, in the format of trace lines.
pub(crate) fn seconds(time: u64) -> String {
    format!("{}.{:06}s", time / 1_000_000_000, time / 1_000 % 1_000_000)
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

/// Decides which records the short form shows.
#[derive(Debug)]
pub(crate) struct ShortTraceFilter {
    /// For each pair of nodes, the content of the last reply.
    replies: BTreeMap<(NodeId, NodeId), Option<TracedMessage>>,
    /// The steps in which a request was refused.
    refused: BTreeSet<u32>,
}

impl ShortTraceFilter {
    /// Prepares for the records of this trace.
    pub(crate) fn new(records: &[Record]) -> Self {
        let refused =
            records.iter().filter(|record| record.what == RecordKind::Refused).map(|record| record.step);
        Self { replies: BTreeMap::new(), refused: refused.collect() }
    }

    /// Returns true if the short form shows this record. Must be called for every record, in order.
    pub(crate) fn is_shown(&mut self, record: &Record) -> bool {
        match record.what {
            RecordKind::Received(Kind::AppendEntriesReply) => {
                let reply = record.event().message();
                self.replies.insert((record.node, record.peer), reply) != Some(reply)
            }
            RecordKind::Received(_) => !is_heartbeat(record),
            RecordKind::Lost(Kind::AppendEntriesReply) => false,
            RecordKind::Lost(_) => !is_heartbeat(record),
            RecordKind::Requested => !self.refused.contains(&record.step),
            RecordKind::Sent(_) => AdminEvent::of(record).is_some(),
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
            | RecordKind::AnswerLost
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
            | RecordKind::Act
            | RecordKind::Settling => true,
        }
    }
}

/// Returns true for an AppendEntries without entries.
pub(crate) fn is_heartbeat(record: &Record) -> bool {
    record.event().payload().is_some_and(Payload::is_heartbeat)
}

/// The message that a record is about, without sender and receiver. Empty for other records.
pub(crate) fn describe_message(record: &Record) -> String {
    record.event().message().map_or(String::new(), message_text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_check::observe::Role;
    use whitewater_sim::trace::Shape;

    fn record(kind: RecordKind, a: u32, b: u32) -> Record {
        let time = 2_318_104_999;
        Record { time, step: 87, cause: 0, term: 3, a, b, node: NodeId(4), peer: NodeId(0), what: kind }
    }

    #[test]
    fn full_trace_lines_align_with_headings() {
        let records = [
            record(RecordKind::Became(Role::Leader), 5, 0),
            record(RecordKind::Received(Kind::AppendEntries), 5, 2),
            record(RecordKind::Received(Kind::RequestVoteReply), 0, 1),
            record(RecordKind::Applied, 1, 17),
            record(RecordKind::Partitioned(Shape::Isolated), 0b10_0001, 0),
            record(RecordKind::Crashed, 1, 2),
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
        let (_, full) = styled_trace(&records, &[], &NodeLog::default(), TraceStyle::Full, "");
        assert_eq!(full.to_string(), format!("{HEADINGS}\n{}\n", expected.join("\n")));
        assert_eq!(HEADINGS.find("event"), expected[0].find("becomes"));
    }

    #[test]
    fn write_without_entries_is_shown_as_term_or_truncation() {
        let text = |term, from| describe_event(&Record { term, ..record(RecordKind::Wrote, from, 0) });
        assert_eq!(text(3, 0), "writes term 3");
        assert_eq!(text(0, 5), "truncates its log on disk after index 4");
        assert_eq!(text(3, 1), "writes term 3 and truncates its log on disk after index 0");
    }

    #[test]
    fn event_text_uses_singular_for_count_of_one() {
        let text = |kind, a| describe_event(&record(kind, a, 0));
        assert_eq!(text(RecordKind::Synced, 1), "fsync completes (1 write)");
        assert_eq!(text(RecordKind::Synced, 2), "fsync completes (2 writes)");
        assert_eq!(text(RecordKind::Released, 1), "1 held message is released");
    }

    #[test]
    fn short_trace_omits_routine_records() {
        let hidden = [
            record(RecordKind::Received(Kind::AppendEntries), 5, 0),
            record(RecordKind::Lost(Kind::AppendEntries), 5, 0),
            record(RecordKind::Sent(Kind::RequestVote), 0, 0),
            record(RecordKind::Interval, 0, 0),
            record(RecordKind::Wrote, 1, 1),
            record(RecordKind::Syncing, 0, 0),
            record(RecordKind::Cut(Kind::RequestVote), 0, 0),
            record(RecordKind::Severed(Kind::RequestVote), 0, 0),
        ];
        assert_eq!(short_trace_indexes(&hidden).count(), 0);
        assert_eq!(lines(&hidden, &[], TraceStyle::Full).len(), hidden.len());
        let visible = [
            record(RecordKind::Received(Kind::AppendEntries), 5, 1),
            record(RecordKind::Lost(Kind::AppendEntries), 5, 1),
            record(RecordKind::Received(Kind::RequestVote), 0, 0),
            record(RecordKind::Truncated, 1, 2),
        ];
        assert_eq!(short_trace_indexes(&visible).count(), visible.len());
    }

    #[test]
    fn short_trace_omits_rejected_requests() {
        let at_step = |step, kind| Record { step, ..record(kind, 1, 1) };
        let trace = [
            at_step(1, RecordKind::Requested),
            at_step(1, RecordKind::Refused),
            at_step(2, RecordKind::Requested),
        ];
        assert_eq!(short_trace_indexes(&trace).collect::<Vec<_>>(), [2]);
    }

    #[test]
    fn short_trace_omits_repeated_append_replies() {
        let reply = |a, b| record(RecordKind::Received(Kind::AppendEntriesReply), a, b);
        let trace = [reply(5, 1), reply(5, 1), reply(6, 1), reply(6, 0), reply(6, 0), reply(6, 1)];
        assert_eq!(short_trace_indexes(&trace).count(), 4);
        let at_other_node = Record { node: NodeId(1), ..reply(5, 1) };
        assert_eq!(short_trace_indexes(&[reply(5, 1), at_other_node]).count(), 2);
    }
}
