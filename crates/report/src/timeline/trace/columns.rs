//! Formats the short trace as a table. Each row has a time, a step, a state column for each node, and
//! a description of the event.
//!
//! Everything that happens to a node in one step is on one row. Heartbeats that change nothing are
//! only counted.
//!
//! A state column shows the node's role and term, such as `F3`, `C4` or `L4`. `x` means that the node
//! is down, a leading `=` that the node is paused, and `.` that the node's state is not known yet.
//! Brackets mark the node that the row is about. A cluster of more than nine nodes gets only two state
//! columns: the affected node and the leader.

use crate::text::styled::{Style, StyledText};
use crate::timeline::actions;
use crate::timeline::append_fields::AppendFields;
use crate::timeline::describe::{describe_event_with, format_entry_count};
use crate::timeline::process_state::ProcessState;
use crate::timeline::trace::{
    RecordDescriber, ShortTraceFilter, describe_applied_configuration, format_log_message, format_seconds,
    is_cluster_wide,
};
use std::collections::BTreeMap;
use std::ops::Range;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::TimelineEntry;
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{NodeLog, Record, RecordKind};

/// The maximum cluster size for which each node gets its own column.
const MAX_NODE_COLUMNS: usize = 9;

/// The factor by which [`ShortTraceTable::last_rows`] extends the part of the trace that it formats.
const TAIL_GROWTH_FACTOR: usize = 16;

/// A trace without routine events (the "short" form), as a table with a row for each notable event
/// and a column for each node's role and term.
#[derive(Clone, Debug, Default)]
pub struct ShortTraceTable {
    node_count: usize,
    rows: Vec<Row>,
}

#[derive(Clone, Debug)]
enum Row {
    /// One event: its time and step, the bitmask of the affected nodes, the state of every node after
    /// the event, and a description.
    StateChange {
        time: u64,
        step: u32,
        affected_node_mask: u64,
        node_states: Vec<ProcessState>,
        text: String,
    },
    /// A line that counts omitted heartbeats.
    OmittedHeartbeats(String),
}

impl ShortTraceTable {
    /// Builds the short trace of the records in `range`, for a cluster of `nodes` nodes. The records
    /// before the range determine the initial node states. `timeline` provides the descriptions and notes
    /// of the run's actions.
    #[must_use]
    pub fn from_records(
        records: &[Record],
        range: Range<usize>,
        timeline: &[TimelineEntry],
        node_count: usize,
    ) -> Self {
        Self::with_log(records, range, timeline, node_count, &NodeLog::default())
    }

    /// Like [`ShortTraceTable::from_records`], but also shows the nodes' log messages. A routine record, which is
    /// normally hidden, is shown if a log message follows it.
    pub(crate) fn with_log(
        records: &[Record],
        range: Range<usize>,
        timeline: &[TimelineEntry],
        node_count: usize,
        log: &NodeLog,
    ) -> Self {
        let mut builder = ShortTraceBuilder::new(records, timeline, node_count, log);
        (0..range.start).for_each(|index| builder.skip_record(index));
        range.for_each(|index| builder.add_record(index));
        builder.finish()
    }

    /// Returns the last `row_count` rows of `build_table(0..end)`, without formatting all the earlier ones.
    pub(crate) fn last_rows(
        row_count: usize,
        end: usize,
        build_table: impl Fn(Range<usize>) -> Self,
    ) -> Self {
        let mut record_count = row_count.saturating_add(1).saturating_mul(TAIL_GROWTH_FACTOR);
        loop {
            let table = build_table(end.saturating_sub(record_count)..end);
            // The first row may be only a part of a step, or of a count of heartbeats.
            if table.len() > row_count || record_count >= end {
                return table.keep_last(row_count);
            }
            record_count = record_count.saturating_mul(TAIL_GROWTH_FACTOR);
        }
    }

    /// The number of lines without the header.
    #[must_use]
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// Returns true if there are no lines.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Keeps only the last `line_count` rows of the table.
    #[must_use]
    pub fn keep_last(mut self, line_count: usize) -> Self {
        self.rows.drain(..self.rows.len().saturating_sub(line_count));
        self
    }

    /// The lines as plain text, without the header.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let width = self.column_width();
        self.rows.iter().map(|row| self.format_row(row, width).to_string()).collect()
    }

    /// Formats the header and all rows, each prefixed with `indent`.
    #[must_use]
    pub fn render(&self, indent: &str) -> StyledText {
        let mut output = StyledText::new();
        if self.rows.is_empty() {
            return output;
        }
        let width = self.column_width();
        let header = format!("{:>12}  {:>6} {}  event", "time", "step", self.node_headings(width));
        output.plain(indent).add(Style::Dim, header).end_line();
        for row in &self.rows {
            output.plain(indent).append(self.format_row(row, width)).end_line();
        }
        output
    }

    fn node_headings(&self, width: usize) -> String {
        match self.node_count > MAX_NODE_COLUMNS {
            true => format!(" {:<width$} {:<width$}", " node", "leader"),
            false => {
                let heading =
                    |node_index| format!(" {:<1$}", NodeId(node_index as u8).to_string(), width - 1);
                (0..self.node_count).map(heading).collect()
            }
        }
    }

    /// Returns the width of each state column: the widest node state in any row, plus room for brackets.
    fn column_width(&self) -> usize {
        let node_states = self.rows.iter().filter_map(|row| match row {
            Row::StateChange { node_states, .. } => Some(node_states),
            Row::OmittedHeartbeats(_) => None,
        });
        let max_cell_width = node_states.flatten().map(|state| state.text().len()).max().unwrap_or(0);
        if self.node_count > MAX_NODE_COLUMNS { max_cell_width + 6 } else { max_cell_width.max(2) + 2 }
    }

    fn format_row(&self, row: &Row, width: usize) -> StyledText {
        let mut output = StyledText::new();
        match row {
            Row::OmittedHeartbeats(text) => output.add(Style::Dim, format!("{:>20}{text}", "… ")),
            Row::StateChange { time, step, affected_node_mask, node_states, text } => {
                output.plain(format!("{:>12}  {step:>6} ", format_seconds(*time)));
                match self.node_count > MAX_NODE_COLUMNS {
                    true => output.append(large_cluster_columns(*affected_node_mask, node_states, width)),
                    false => output.append(node_columns(*affected_node_mask, node_states, width)),
                };
                output.plain(format!("  {text}"))
            }
        };
        output
    }
}

fn node_columns(affected_node_mask: u64, node_states: &[ProcessState], width: usize) -> StyledText {
    let mut output = StyledText::new();
    for (node_index, state) in node_states.iter().enumerate() {
        let (style, text) = (state.style(), state.text());
        let padding = " ".repeat((width - 2).saturating_sub(text.len()));
        match affected_node_mask & NodeId(node_index as u8).bit() == 0 {
            true => output.add(style, format!(" {text} {padding}")),
            false => output.add(Style::Strong, "[").add(style, text).add(Style::Strong, "]").plain(padding),
        };
    }
    output
}

/// Formats the two state columns of a large cluster: the first affected node, and the running leader
/// with the highest term.
fn large_cluster_columns(affected_node_mask: u64, node_states: &[ProcessState], width: usize) -> StyledText {
    let label = |node: NodeId| format!("{node} {}", node_states[node.slot()].text());
    let first_affected =
        nodes_in_mask(affected_node_mask).next().filter(|node| node.slot() < node_states.len());
    let is_leader = |node_index: &usize| node_states[*node_index].role == Role::Leader;
    let leader =
        (0..node_states.len()).filter(is_leader).max_by_key(|node_index| node_states[*node_index].term);
    let mut output = StyledText::new();
    output.add(
        Style::Strong,
        format!(" {:<width$}", first_affected.map_or(String::new(), |node| format!("[{}]", label(node)))),
    );
    output.add(
        Style::Good,
        format!(" {:<width$}", leader.map_or(String::new(), |node_index| label(NodeId(node_index as u8)))),
    );
    output
}

impl ProcessState {
    fn text(self) -> String {
        let role = match self.role {
            Role::Follower => "F",
            Role::Candidate => "C",
            Role::Leader => "L",
        };
        match (self.is_known, !self.is_down, self.is_paused) {
            (false, ..) => ".".to_owned(),
            (_, false, _) => "x".to_owned(),
            (_, _, true) => format!("={role}{}", self.term),
            (_, _, false) => format!("{role}{}", self.term),
        }
    }

    fn style(self) -> Style {
        match (self.is_known && !self.is_down, self.role) {
            (false, _) if self.is_known => Style::Bad,
            (false, _) => Style::Dim,
            (_, Role::Leader) => Style::Good,
            (_, Role::Candidate) => Style::Notice,
            (_, Role::Follower) => Style::Plain,
        }
    }
}

/// Builds the rows of a [`ShortTraceTable`] from trace records.
struct ShortTraceBuilder<'a> {
    records: &'a [Record],
    timeline: &'a [TimelineEntry],
    log: &'a NodeLog,
    filter: ShortTraceFilter,
    describer: RecordDescriber<'a>,
    node_states: Vec<ProcessState>,
    rows: Vec<Row>,
    /// The trace indexes of the records that will form the next row.
    next_row_records: Vec<usize>,
    /// The state of each node after the records in `next_row_records`.
    next_row_states: Vec<ProcessState>,
    /// The number of omitted heartbeats since the last row, by sender.
    omitted_heartbeats: BTreeMap<NodeId, usize>,
}

impl<'a> ShortTraceBuilder<'a> {
    fn new(
        records: &'a [Record],
        timeline: &'a [TimelineEntry],
        node_count: usize,
        log: &'a NodeLog,
    ) -> Self {
        let filter = ShortTraceFilter::new(records);
        let node_states = vec![ProcessState::default(); node_count];
        Self {
            records,
            timeline,
            log,
            filter,
            describer: RecordDescriber::new(records, timeline),
            node_states,
            rows: Vec::new(),
            next_row_records: Vec::new(),
            next_row_states: Vec::new(),
            omitted_heartbeats: BTreeMap::new(),
        }
    }

    /// Updates the node states with the record at `index`, without adding a row for the record.
    fn skip_record(&mut self, index: usize) {
        self.filter.is_shown(&self.records[index]);
        self.update_state(index);
    }

    fn update_state(&mut self, index: usize) {
        let record = &self.records[index];
        if let Some(state) =
            self.node_states.get_mut(record.node.slot()).filter(|_| !is_cluster_wide(record.what))
        {
            state.apply(record);
        }
    }

    fn add_record(&mut self, index: usize) {
        let record = &self.records[index];
        let is_routine = !self.filter.is_shown(record) || self.is_covered_by_action_row(index);
        if is_routine && self.log.lines_after_record(index).next().is_none() {
            if record.what == RecordKind::Received(Kind::AppendEntries)
                && self.describer.fields.is_heartbeat(record)
            {
                self.finish_row();
                *self.omitted_heartbeats.entry(record.peer).or_default() += 1;
            }
            return self.update_state(index);
        }
        let is_same_step = |other: &usize| {
            let other = &self.records[*other];
            (other.time, other.step, other.node) == (record.time, record.step, record.node)
                && !is_cluster_wide(other.what)
                && !is_cluster_wide(record.what)
        };
        if !self.next_row_records.first().is_some_and(is_same_step) {
            self.finish_row();
        }
        self.next_row_records.push(index);
        self.update_state(index);
        self.next_row_states.clone_from(&self.node_states);
    }

    /// Returns true if the record at `index` is an effect of the next timeline action, and the action's
    /// row already says everything about the record.
    fn is_covered_by_action_row(&self, index: usize) -> bool {
        let record = &self.records[index];
        let has_no_details = record.event() == TraceEvent::Crashed { survived: 0, lost: 0 }
            || matches!(
                record.what,
                RecordKind::ElectionTimeout
                    | RecordKind::Paused
                    | RecordKind::Resumed
                    | RecordKind::Partitioned(_)
                    | RecordKind::Healed
                    | RecordKind::Disk(_)
                    | RecordKind::Clogged(_)
                    | RecordKind::ClockRate
            );
        has_no_details && actions::is_effect_of_action(self.records, index, self.timeline)
    }

    fn finish_row(&mut self) {
        let record_indexes = std::mem::take(&mut self.next_row_records);
        let Some(&first_index) = record_indexes.first() else { return };
        self.add_heartbeat_count_row();
        let record = &self.records[first_index];
        let (affected_node_mask, text) = if record.what == RecordKind::Act {
            let affected_node_mask = actions::target_node_mask(self.records, first_index, self.timeline);
            (affected_node_mask, self.describer.describe(first_index))
        } else if is_cluster_wide(record.what) {
            (0, self.describer.describe(first_index))
        } else {
            (
                record.node.bit(),
                format!(
                    "{:<3} {}",
                    record.node.to_string(),
                    describe_step(self.records, &record_indexes, self.log, self.describer.fields)
                ),
            )
        };
        let (time, step, node_states) = (record.time, record.step, self.next_row_states.clone());
        self.rows.push(Row::StateChange { time, step, affected_node_mask, node_states, text });
        for line in record_indexes.iter().flat_map(|index| self.log.lines_after_record(*index)) {
            let text = format!("{:<3} {}", line.at.node.to_string(), format_log_message(line));
            self.rows.push(Row::StateChange {
                time,
                step,
                affected_node_mask,
                node_states: self.next_row_states.clone(),
                text,
            });
        }
    }

    /// Adds a row that counts the omitted heartbeats, if they amount to at least two heartbeats for each
    /// follower.
    fn add_heartbeat_count_row(&mut self) {
        let heartbeats = std::mem::take(&mut self.omitted_heartbeats);
        if heartbeats.values().sum::<usize>() < 2 * self.node_states.len().max(2) - 2 {
            return;
        }
        let describe_count = |(node, count): (NodeId, usize)| match count {
            1 => format!("1 heartbeat from {node}"),
            _ => format!("{count} heartbeats from {node}"),
        };
        let parts: Vec<String> = heartbeats.into_iter().map(describe_count).collect();
        self.rows.push(Row::OmittedHeartbeats(parts.join(", ")));
    }

    fn finish(mut self) -> ShortTraceTable {
        self.finish_row();
        self.add_heartbeat_count_row();
        ShortTraceTable { node_count: self.node_states.len(), rows: self.rows }
    }
}

/// Describes what happened to a node in one step.
fn describe_step(
    records: &[Record],
    record_indexes: &[usize],
    log: &NodeLog,
    fields: AppendFields,
) -> String {
    let mut parts: Vec<String> = Vec::new();
    let mut remaining = record_indexes;
    while let Some((&first_index, _)) = remaining.split_first() {
        let kind = records[first_index].what;
        let can_merge_repeats = matches!(kind, RecordKind::Applied | RecordKind::Replied);
        let count = remaining
            .iter()
            .take_while(|index| can_merge_repeats && records[**index].what == kind)
            .count()
            .max(1);
        let last_record = &records[remaining[count - 1]];
        parts.push(match (count, records[first_index].event(), last_record.event()) {
            (2.., TraceEvent::Applied { index: from, .. }, TraceEvent::Applied { index: to, .. }) => {
                format!("applies {} (index {from} to {to})", format_entry_count(count as u32))
            }
            (2.., _, TraceEvent::Replied { request, .. }) => {
                format!("replies to {count} requests (last: {request})")
            }
            _ => describe_applied_configuration(&records[first_index], log)
                .unwrap_or_else(|| describe_event_with(&records[first_index], fields)),
        });
        remaining = &remaining[count..];
    }
    parts.join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::plan::{Action, Target, Trigger};

    fn trace_record(
        time_ms: u64,
        step: u32,
        node: u8,
        kind: RecordKind,
        term: u32,
        a: u32,
        b: u32,
    ) -> Record {
        let (node, peer, time) = (NodeId(node), NodeId(1), time_ms * 1_000_000);
        let peer = if kind == RecordKind::Started { NodeId(0) } else { peer };
        Record { time, step, cause: 0, term, a, b, node, peer, what: kind }
    }

    /// Returns a three-node trace in which n2 becomes leader, sends heartbeats and crashes.
    fn sample_trace() -> Vec<Record> {
        let mut records = vec![
            trace_record(0, 1, 0, RecordKind::Started, 2, 4, 0),
            trace_record(0, 2, 1, RecordKind::Started, 2, 4, 0),
            trace_record(0, 3, 2, RecordKind::Started, 2, 4, 0),
            trace_record(7, 4, 1, RecordKind::ElectionTimeout, 0, 0, 0),
            trace_record(7, 4, 1, RecordKind::Became(Role::Candidate), 3, 4, 0),
            trace_record(8, 5, 0, RecordKind::Received(Kind::RequestVote), 3, 0, 0),
            trace_record(9, 5, 0, RecordKind::Became(Role::Follower), 3, 4, 0),
            trace_record(11, 6, 1, RecordKind::Became(Role::Leader), 3, 5, 0),
            trace_record(11, 6, 1, RecordKind::Applied, 4, 1, 1),
            trace_record(11, 6, 1, RecordKind::Applied, 5, 1, 2),
        ];
        records.extend((0..9).map(|n| {
            trace_record(20 + n, 7 + n as u32, 2, RecordKind::Received(Kind::AppendEntries), 3, 5, 0)
        }));
        records.extend([
            trace_record(40, 16, 2, RecordKind::Paused, 0, 0, 0),
            trace_record(50, 17, 1, RecordKind::Received(Kind::RequestVote), 3, 0, 0),
            trace_record(50, 17, 1, RecordKind::Crashed, 0, 0, 0),
            trace_record(50, 17, 0, RecordKind::Act, 0, 1, 0),
        ]);
        records
    }

    fn sample_timeline() -> Vec<TimelineEntry> {
        let action = Action::Crash(Target::Leader);
        vec![TimelineEntry {
            note: Some("It falls.".to_owned()),
            ..TimelineEntry::new(Trigger::At(0), action)
        }]
    }

    #[test]
    fn trace_table_has_a_row_per_node_step_and_a_column_per_node() {
        let records = sample_trace();
        let table = ShortTraceTable::from_records(&records, 0..records.len(), &sample_timeline(), 3);
        let expected = "\
        time    step  n1  n2  n3   event
   0.000000s       1 [F2] .   .    n1  starts in term 2 with 4 entries
   0.000000s       2  F2 [F2] .    n2  starts in term 2 with 4 entries
   0.000000s       3  F2  F2 [F2]  n3  starts in term 2 with 4 entries
   0.007000s       4  F2 [C3] F2   n2  election timeout; becomes candidate in term 3 (last index 4)
   0.008000s       5 [F2] C3  F2   n1  <- n2  RequestVote term 3
   0.009000s       5 [F3] C3  F2   n1  becomes follower in term 3 (last index 4)
   0.011000s       6  F3 [L3] F2   n2  becomes leader of term 3 (last index 5); \
                                       applies 2 entries (index 4 to 5)
                  … 9 heartbeats from n2
   0.040000s      16  F3  L3 [=F2]  n3  is paused
   0.050000s      17  F3 [L3] =F2   n2  <- n2  RequestVote term 3
   0.050000s      17  F3 [x]  =F2   action 1: crash the leader (n2)   It falls.
";
        let rendered = table.render("").to_string();
        let rendered_lines: Vec<&str> = rendered.lines().collect();
        assert_eq!(rendered_lines.len(), expected.lines().count(), "{rendered}");
        for (line, expected) in rendered_lines.iter().zip(expected.lines()) {
            let words = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
            assert_eq!(words(line), words(expected));
        }
        assert_eq!(table.len(), table.lines().len());
    }

    #[test]
    fn event_column_is_aligned_in_all_rows() {
        let records = sample_trace();
        let table = ShortTraceTable::from_records(&records, 0..records.len(), &sample_timeline(), 3);
        let event_offset = |line: &String| line.find("  n").or_else(|| line.find("  act"));
        let offsets: Vec<Option<usize>> =
            table.lines().iter().filter(|line| !line.contains('…')).map(event_offset).collect();
        assert!(offsets.windows(2).all(|pair| pair[0] == pair[1]), "{offsets:?}\n{}", table.render(""));
        assert_eq!(table.render("").to_string().find("  event"), offsets[0]);
    }

    #[test]
    fn table_starting_mid_trace_shows_node_states_from_earlier_records() {
        let records = sample_trace();
        let lines = ShortTraceTable::from_records(&records, 19..records.len(), &sample_timeline(), 3).lines();
        assert_eq!(lines.len(), 3, "{lines:?}");
        assert!(
            lines[0].contains("F3") && lines[0].contains("L3") && lines[0].contains("[=F2]"),
            "{lines:?}"
        );
    }

    #[test]
    fn large_cluster_trace_table_shows_only_affected_node_and_leader() {
        let records = sample_trace();
        for node_count in [10, 63] {
            let table =
                ShortTraceTable::from_records(&records, 0..records.len(), &sample_timeline(), node_count);
            let lines = table.lines();
            assert!(lines[6].contains("[n2 L3]") && lines[7].contains("n2 L3"), "{lines:?}");
            assert!(lines.iter().all(|line| line.len() < 140));
            assert_eq!(table.render("").to_string().find("event"), lines[0].find("n1  starts"));
        }
        assert!(ShortTraceTable::from_records(&[], 0..0, &[], 1).render("").is_empty());
    }
}
