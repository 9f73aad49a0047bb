//! A trace as text: time, step, node and a description on each line.
//!
//! The short form leaves out what happens all the time and what another line already says: heartbeats, replies that
//! repeat the last one, refused requests, sent messages (their arrival is shown), timers of leaders, disk operations,
//! and messages that are lost because of a partition or a crash.

pub mod columns;

use crate::subject::Subject;
use crate::text::styled::{Page, Style};
use crate::timeline::actions;
use crate::timeline::describe::{message_text, words, words_with_links};
use crate::timeline::text::columns::Table;
use std::collections::{BTreeMap, BTreeSet};
use whitewater_check::observe::Kind;
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::TimelineAct;
use whitewater_sim::administered::Administered;
use whitewater_sim::decoded::{LinkState, Payload, TraceEvent, TracedMessage};
use whitewater_sim::trace::{LogLine, NodeLog, Record, What};
use whitewater_sim::verdict::Verdict;

/// The column headings for the lines of [`line_at`].
pub(crate) const HEADINGS: &str = "        time    step  node event";

/// Provides the log lines of a run. It is called only for runs whose trace is shown.
pub type LogSource<'a> = &'a dyn Fn(&Subject, &Verdict) -> NodeLog;

/// The amount of a trace that is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// The records that help to understand the run.
    Short,
    /// Every record.
    Full,
}

/// The lines of a trace. `timeline` is the timeline of the run; it provides the descriptions of acts and their notes.
#[must_use]
pub fn lines(records: &[Record], timeline: &[TimelineAct], form: Form) -> Vec<String> {
    match form {
        Form::Short => short(records, timeline, &NodeLog::default()).lines(),
        Form::Full => full(records, timeline, &NodeLog::default()),
    }
}

/// A line for every record and every log line.
fn full(records: &[Record], timeline: &[TimelineAct], log: &NodeLog) -> Vec<String> {
    let mut lines = Vec::new();
    for (place, text) in texts(records, timeline).enumerate() {
        lines.push(in_columns(&records[place], &text));
        lines.extend(logged_after(records, place, log));
    }
    lines
}

/// The log lines that follow a record, in the columns of [`line_at`].
pub(crate) fn logged_after(records: &[Record], place: usize, log: &NodeLog) -> impl Iterator<Item = String> {
    log.after(place).map(move |line| in_columns(&records[place], &log_text(line)))
}

/// A log line, marked so that it cannot be mistaken for an event.
pub(crate) fn log_text(line: &LogLine) -> String {
    format!("log: {}", line.text)
}

/// The trace as styled text with this indentation, and the number of its lines.
pub(crate) fn trace_page(
    records: &[Record],
    timeline: &[TimelineAct],
    log: &NodeLog,
    form: Form,
    indent: &str,
) -> (usize, Page) {
    if form == Form::Short {
        let table = short(records, timeline, log);
        return (table.len(), table.page(indent));
    }
    let mut page = Page::new();
    let lines = full(records, timeline, log);
    if !lines.is_empty() {
        page.plain(indent).add(Style::Dim, HEADINGS).end_line();
    }
    lines.iter().for_each(|line| _ = page.plain(format!("{indent}{line}")).end_line());
    (lines.len(), page)
}

/// The short form of a whole trace.
fn short(records: &[Record], timeline: &[TimelineAct], log: &NodeLog) -> Table {
    let to_a_node = records.iter().filter(|record| !is_everywhere(record.what));
    let nodes = to_a_node.map(|record| record.node.slot() + 1).max().unwrap_or(0);
    Table::with_log(records, 0..records.len(), timeline, nodes, log)
}

/// The positions of the records that the short form shows.
pub(crate) fn shown(records: &[Record]) -> impl Iterator<Item = usize> {
    let mut sieve = Sieve::of(records);
    (0..records.len()).filter(move |&place| sieve.passes(&records[place]))
}

/// A record of the trace as a line.
pub(crate) fn line_at(records: &[Record], place: usize, timeline: &[TimelineAct]) -> String {
    in_columns(&records[place], &text_at(records, place, timeline))
}

/// Describes the record at this position of the trace, without its time and node.
pub(crate) fn text_at(records: &[Record], place: usize, timeline: &[TimelineAct]) -> String {
    if let TraceEvent::Act { number } = records[place].event() {
        return actions::line(number, timeline, actions::found(records, place, timeline));
    }
    words_with_links(&records[place], || LinkState::after(&records[..=place]))
}

/// [`text_at`] for every position, in one pass.
pub(crate) fn texts(records: &[Record], timeline: &[TimelineAct]) -> impl Iterator<Item = String> {
    let mut links = LinkState::default();
    records.iter().enumerate().map(move |(place, record)| {
        links.apply(place, record);
        match record.what == What::Act {
            true => text_at(records, place, timeline),
            false => words_with_links(record, || links.clone()),
        }
    })
}

/// A record as a line. For an act, the line only has its number.
#[must_use]
pub fn line(record: &Record) -> String {
    in_columns(record, &words(record))
}

pub(crate) fn in_columns(record: &Record, words: &str) -> String {
    let Record { time, step, .. } = record;
    let seconds = seconds(*time);
    let everywhere = is_everywhere(record.what);
    let node = if everywhere { "--".to_owned() } else { record.node.to_string() };
    format!("{seconds:>12}  {step:>6}  {node:<3}  {words}")
}

/// A virtual time, in the format of trace lines.
pub(crate) fn seconds(time: u64) -> String {
    format!("{}.{:06}s", time / 1_000_000_000, time / 1_000 % 1_000_000)
}

/// Returns true if the event happens to the whole cluster and not to one node.
pub(crate) fn is_everywhere(what: What) -> bool {
    matches!(what, What::Partitioned(_) | What::Healed | What::Released | What::Act | What::Settling)
}

/// Decides which records the short form shows.
#[derive(Debug)]
pub(crate) struct Sieve {
    /// For each pair of nodes, the content of the last reply.
    replies: BTreeMap<(NodeId, NodeId), Option<TracedMessage>>,
    /// The steps in which a request was refused.
    refused: BTreeSet<u32>,
}

impl Sieve {
    /// Prepares for the records of this trace.
    pub(crate) fn of(records: &[Record]) -> Self {
        let refused = records.iter().filter(|record| record.what == What::Refused).map(|record| record.step);
        Self { replies: BTreeMap::new(), refused: refused.collect() }
    }

    /// Returns true if the short form shows this record. Must be called for every record, in order.
    pub(crate) fn passes(&mut self, record: &Record) -> bool {
        match record.what {
            What::Received(Kind::AppendEntriesReply) => {
                let says = record.event().message();
                self.replies.insert((record.node, record.peer), says) != Some(says)
            }
            What::Received(_) => !is_heartbeat(record),
            What::Lost(Kind::AppendEntriesReply) => false,
            What::Lost(_) => !is_heartbeat(record),
            What::Requested => !self.refused.contains(&record.step),
            What::Sent(_) => Administered::of(record).is_some(),
            What::Interval
            | What::Durable
            | What::Cut(_)
            | What::Severed(_)
            | What::Missed(_)
            | What::Wrote
            | What::Syncing
            | What::Synced
            | What::Asked
            | What::RequestLost
            | What::AnswerLost
            | What::Refused => false,
            What::Started
            | What::ElectionTimeout
            | What::Applied
            | What::WroteSnapshot
            | What::Restored
            | What::Replied
            | What::Became(_)
            | What::Committed
            | What::Truncated
            | What::Crashed
            | What::Paused
            | What::Resumed
            | What::Partitioned(_)
            | What::Healed
            | What::Dropped(_)
            | What::Held(_)
            | What::Released
            | What::Torn
            | What::Failed
            | What::Halted
            | What::DidNotStart
            | What::Disk(_)
            | What::Clogged(_)
            | What::Unclogged
            | What::ClockRate
            | What::AskedAgain
            | What::Answered
            | What::Act
            | What::Settling => true,
        }
    }
}

/// Returns true for an AppendEntries without entries.
pub(crate) fn is_heartbeat(record: &Record) -> bool {
    record.event().payload().is_some_and(Payload::is_heartbeat)
}

/// The message that a record is about, without sender and receiver. Empty for other records.
pub(crate) fn message_at(record: &Record) -> String {
    record.event().message().map_or(String::new(), message_text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_check::observe::Role;
    use whitewater_sim::trace::Shape;

    fn record(what: What, a: u32, b: u32) -> Record {
        let time = 2_318_104_999;
        Record { time, step: 87, cause: 0, term: 3, a, b, node: NodeId(4), peer: NodeId(0), what }
    }

    #[test]
    fn lines_have_their_columns_one_below_the_other() {
        let texts = [
            record(What::Became(Role::Leader), 5, 0),
            record(What::Received(Kind::AppendEntries), 5, 2),
            record(What::Received(Kind::RequestVoteReply), 0, 1),
            record(What::Applied, 1, 17),
            record(What::Partitioned(Shape::Isolated), 0b10_0001, 0),
            record(What::Crashed, 1, 2),
        ];
        let lines: Vec<String> = texts.iter().map(line).collect();
        let expected = [
            "   2.318104s      87  n5   becomes leader of term 3 (last index 5)",
            "   2.318104s      87  n5   <- n1  AppendEntries term 3, 2 entries after index 5",
            "   2.318104s      87  n5   <- n1  RequestVote reply term 3, granted",
            "   2.318104s      87  n5   applies entry 3 (c1#17)",
            "   2.318104s      87  --   isolated: n1 n6",
            "   2.318104s      87  n5   crashes: 2 of 3 unsynced writes lost",
        ];
        assert_eq!(lines, expected);
        let (_, full) = trace_page(&texts, &[], &NodeLog::default(), Form::Full, "");
        assert_eq!(full.to_string(), format!("{HEADINGS}\n{}\n", expected.join("\n")));
        assert_eq!(HEADINGS.find("event"), expected[0].find("becomes"));
    }

    #[test]
    fn a_write_without_entries_is_a_term_or_a_truncation() {
        let text = |term, from| words(&Record { term, ..record(What::Wrote, from, 0) });
        assert_eq!(text(3, 0), "writes term 3");
        assert_eq!(text(0, 5), "truncates its log on disk after index 4");
        assert_eq!(text(3, 1), "writes term 3 and truncates its log on disk after index 0");
    }

    #[test]
    fn one_is_not_many() {
        let text = |what, a| words(&record(what, a, 0));
        assert_eq!(text(What::Synced, 1), "fsync completes (1 write)");
        assert_eq!(text(What::Synced, 2), "fsync completes (2 writes)");
        assert_eq!(text(What::Released, 1), "1 held message is released");
    }

    #[test]
    fn the_short_form_leaves_out_what_happens_all_the_time() {
        let hidden = [
            record(What::Received(Kind::AppendEntries), 5, 0),
            record(What::Lost(Kind::AppendEntries), 5, 0),
            record(What::Sent(Kind::RequestVote), 0, 0),
            record(What::Interval, 0, 0),
            record(What::Wrote, 1, 1),
            record(What::Syncing, 0, 0),
            record(What::Cut(Kind::RequestVote), 0, 0),
            record(What::Severed(Kind::RequestVote), 0, 0),
        ];
        assert_eq!(shown(&hidden).count(), 0);
        assert_eq!(lines(&hidden, &[], Form::Full).len(), hidden.len());
        let told = [
            record(What::Received(Kind::AppendEntries), 5, 1),
            record(What::Lost(Kind::AppendEntries), 5, 1),
            record(What::Received(Kind::RequestVote), 0, 0),
            record(What::Truncated, 1, 2),
        ];
        assert_eq!(shown(&told).count(), told.len());
    }

    #[test]
    fn a_request_that_is_refused_is_left_out() {
        let at_step = |step, what| Record { step, ..record(what, 1, 1) };
        let trace = [at_step(1, What::Requested), at_step(1, What::Refused), at_step(2, What::Requested)];
        assert_eq!(shown(&trace).collect::<Vec<_>>(), [2]);
    }

    #[test]
    fn a_reply_that_changes_nothing_is_left_out() {
        let reply = |a, b| record(What::Received(Kind::AppendEntriesReply), a, b);
        let trace = [reply(5, 1), reply(5, 1), reply(6, 1), reply(6, 0), reply(6, 0), reply(6, 1)];
        assert_eq!(shown(&trace).count(), 4);
        let elsewhere = Record { node: NodeId(1), ..reply(5, 1) };
        assert_eq!(shown(&[reply(5, 1), elsewhere]).count(), 2);
    }
}
