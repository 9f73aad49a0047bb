//! The short trace: a line for each change, a column for each node, and a description.
//!
//! Everything that happens to a node in one step is on one line. Heartbeats that change nothing are only counted.
//!
//! A column shows the role and the term of a node, such as `F3`, `C4` or `L4`. `x` means that the node is down, `=` in
//! front that it is paused, and `.` that its state is not known yet. The node that the line is about is in brackets.
//! With more than nine nodes there are only two columns: this node, and the leader.

use crate::text::styled::{Style, StyledText};
use crate::timeline::actions;
use crate::timeline::describe::{describe_event, entry_count};
use crate::timeline::trace::{
    ShortTraceFilter, describe_at, is_cluster_wide, is_heartbeat, log_text, seconds,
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

/// The short trace as a table, with a row per change and a column per node.
#[derive(Clone, Debug, Default)]
pub struct Table {
    nodes: usize,
    rows: Vec<Row>,
}

#[derive(Clone, Debug)]
enum Row {
    /// A change: its time and step, the nodes that it happened to (as bits), the state of all nodes after it, and a
    /// description.
    Change { time: u64, step: u32, affected: u64, cells: Vec<NodeState>, text: String },
    /// A line that counts omitted heartbeats.
    Elided(String),
}

/// The state of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct NodeState {
    known: bool,
    up: bool,
    paused: bool,
    role: Role,
    term: u32,
}

impl Table {
    /// Builds the short trace of the records in `range`, for a cluster of `nodes` nodes. The records
    /// before the range determine the initial node states. `timeline` provides the descriptions and notes
    /// of the run's actions.
    #[must_use]
    pub fn from_records(
        records: &[Record],
        range: Range<usize>,
        timeline: &[TimelineEntry],
        nodes: usize,
    ) -> Self {
        Self::with_log(records, range, timeline, nodes, &NodeLog::default())
    }

    /// Like [`Table::from_records`], with log lines. The record before a log line is shown even if it is routine.
    pub(crate) fn with_log(
        records: &[Record],
        range: Range<usize>,
        timeline: &[TimelineEntry],
        nodes: usize,
        log: &NodeLog,
    ) -> Self {
        let mut builder = TableBuilder::new(records, timeline, nodes, log);
        (0..range.start).for_each(|index| builder.skip_record(index));
        range.for_each(|index| builder.add_record(index));
        builder.finish()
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

    /// Keeps only the last lines.
    #[must_use]
    pub fn keep_last(mut self, lines: usize) -> Self {
        self.rows.drain(..self.rows.len().saturating_sub(lines));
        self
    }

    /// The lines as plain text, without the header.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let width = self.column_width();
        self.rows.iter().map(|row| self.row(row, width).to_string()).collect()
    }

    /// The header and the lines, each with this indentation.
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
            output.plain(indent).append(self.row(row, width)).end_line();
        }
        output
    }

    fn node_headings(&self, width: usize) -> String {
        match self.nodes > MAX_NODE_COLUMNS {
            true => format!(" {:<width$} {:<width$}", " node", "leader"),
            false => {
                let name = |slot| format!(" {:<1$}", NodeId(slot as u8).to_string(), width - 1);
                (0..self.nodes).map(name).collect()
            }
        }
    }

    /// The width of a column, with room for brackets. It depends on all lines.
    fn column_width(&self) -> usize {
        let cells = self.rows.iter().filter_map(|row| match row {
            Row::Change { cells, .. } => Some(cells),
            Row::Elided(_) => None,
        });
        let widest = cells.flatten().map(|cell| cell.text().len()).max().unwrap_or(0);
        if self.nodes > MAX_NODE_COLUMNS { widest + 6 } else { widest.max(2) + 2 }
    }

    fn row(&self, row: &Row, width: usize) -> StyledText {
        let mut output = StyledText::new();
        match row {
            Row::Elided(text) => output.add(Style::Dim, format!("{:>20}{text}", "… ")),
            Row::Change { time, step, affected, cells, text } => {
                output.plain(format!("{:>12}  {step:>6} ", seconds(*time)));
                match self.nodes > MAX_NODE_COLUMNS {
                    true => output.append(summary_columns(*affected, cells, width)),
                    false => output.append(node_columns(*affected, cells, width)),
                };
                output.plain(format!("  {text}"))
            }
        };
        output
    }
}

fn node_columns(affected: u64, cells: &[NodeState], width: usize) -> StyledText {
    let mut output = StyledText::new();
    for (slot, cell) in cells.iter().enumerate() {
        let (style, text) = (cell.style(), cell.text());
        let pad = " ".repeat((width - 2).saturating_sub(text.len()));
        match affected & NodeId(slot as u8).bit() == 0 {
            true => output.add(style, format!(" {text} {pad}")),
            false => output.add(Style::Strong, "[").add(style, text).add(Style::Strong, "]").plain(pad),
        };
    }
    output
}

/// The first node that the line is about, and the live leader with the highest term.
fn summary_columns(affected: u64, cells: &[NodeState], width: usize) -> StyledText {
    let label = |node: NodeId| format!("{node} {}", cells[node.slot()].text());
    let first = nodes_in_mask(affected).next().filter(|node| node.slot() < cells.len());
    let is_leader = |slot: &usize| cells[*slot].up && cells[*slot].role == Role::Leader;
    let leader = (0..cells.len()).filter(is_leader).max_by_key(|slot| cells[*slot].term);
    let mut output = StyledText::new();
    output.add(
        Style::Strong,
        format!(" {:<width$}", first.map_or(String::new(), |node| format!("[{}]", label(node)))),
    );
    output.add(
        Style::Good,
        format!(" {:<width$}", leader.map_or(String::new(), |slot| label(NodeId(slot as u8)))),
    );
    output
}

impl NodeState {
    fn text(self) -> String {
        let role = match self.role {
            Role::Follower => "F",
            Role::Candidate => "C",
            Role::Leader => "L",
        };
        match (self.known, self.up, self.paused) {
            (false, ..) => ".".to_owned(),
            (_, false, _) => "x".to_owned(),
            (_, _, true) => format!("={role}{}", self.term),
            (_, _, false) => format!("{role}{}", self.term),
        }
    }

    fn style(self) -> Style {
        match (self.known && self.up, self.role) {
            (false, _) if self.known => Style::Bad,
            (false, _) => Style::Dim,
            (_, Role::Leader) => Style::Good,
            (_, Role::Candidate) => Style::Notice,
            (_, Role::Follower) => Style::Plain,
        }
    }

    /// The state of a node after one of its records.
    fn after_record(self, record: &Record) -> Self {
        let Self { role, .. } = self;
        let updated = Self { term: record.term, ..self };
        if let RecordKind::Became(role) = record.what {
            return Self { known: true, up: true, role, ..updated };
        }
        match (
            record.what == RecordKind::Started,
            record.what == RecordKind::Crashed || record.what == RecordKind::DidNotStart,
        ) {
            (true, _) => Self { known: true, up: true, paused: false, role: Role::Follower, ..updated },
            (_, true) => Self { known: true, up: false, paused: false, role: Role::Follower, ..self },
            (_, _) => {
                let paused =
                    self.paused && record.what != RecordKind::Resumed || record.what == RecordKind::Paused;
                Self { paused, role, ..self }
            }
        }
    }
}

/// Builds the rows of a [`Table`] from trace records.
struct TableBuilder<'a> {
    records: &'a [Record],
    timeline: &'a [TimelineEntry],
    log: &'a NodeLog,
    filter: ShortTraceFilter,
    cells: Vec<NodeState>,
    rows: Vec<Row>,
    /// The trace indexes of the records that will form the next row.
    group: Vec<usize>,
    /// The state of each node after the records in `group`.
    group_states: Vec<NodeState>,
    /// The number of omitted heartbeats since the last row, by sender.
    heartbeats: BTreeMap<NodeId, usize>,
}

impl<'a> TableBuilder<'a> {
    fn new(records: &'a [Record], timeline: &'a [TimelineEntry], nodes: usize, log: &'a NodeLog) -> Self {
        let filter = ShortTraceFilter::new(records);
        let cells = vec![NodeState::default(); nodes];
        Self {
            records,
            timeline,
            log,
            filter,
            cells,
            rows: Vec::new(),
            group: Vec::new(),
            group_states: Vec::new(),
            heartbeats: BTreeMap::new(),
        }
    }

    /// Applies a record to the node states without showing it.
    fn skip_record(&mut self, index: usize) {
        self.filter.is_shown(&self.records[index]);
        self.update_state(index);
    }

    fn update_state(&mut self, index: usize) {
        let record = &self.records[index];
        if let Some(cell) = self.cells.get_mut(record.node.slot()).filter(|_| !is_cluster_wide(record.what)) {
            *cell = cell.after_record(record);
        }
    }

    fn add_record(&mut self, index: usize) {
        let record = &self.records[index];
        let is_routine = !self.filter.is_shown(record) || self.is_implied_by_action(index);
        if is_routine && self.log.after(index).next().is_none() {
            if record.what == RecordKind::Received(Kind::AppendEntries) && is_heartbeat(record) {
                self.flush_group();
                *self.heartbeats.entry(record.peer).or_default() += 1;
            }
            return self.update_state(index);
        }
        let is_same_step = |other: &usize| {
            let other = &self.records[*other];
            (other.time, other.step, other.node) == (record.time, record.step, record.node)
                && !is_cluster_wide(other.what)
                && !is_cluster_wide(record.what)
        };
        if !self.group.first().is_some_and(is_same_step) {
            self.flush_group();
        }
        self.group.push(index);
        self.update_state(index);
        self.group_states.clone_from(&self.cells);
    }

    /// Returns true if the row of the following action already describes this record.
    fn is_implied_by_action(&self, index: usize) -> bool {
        let record = &self.records[index];
        let is_plain = record.event() == TraceEvent::Crashed { survived: 0, lost: 0 }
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
        is_plain && actions::is_covered_by_action(self.records, index, self.timeline)
    }

    fn flush_group(&mut self) {
        let group = std::mem::take(&mut self.group);
        let Some(&first) = group.first() else { return };
        self.flush_heartbeats();
        let record = &self.records[first];
        let (affected, text) = if record.what == RecordKind::Act {
            let affected = actions::target_nodes(self.records, first, self.timeline);
            (affected, describe_at(self.records, first, self.timeline))
        } else if is_cluster_wide(record.what) {
            (0, describe_at(self.records, first, self.timeline))
        } else {
            (
                record.node.bit(),
                format!("{:<3} {}", record.node.to_string(), describe_step(self.records, &group)),
            )
        };
        let (time, step, cells) = (record.time, record.step, self.group_states.clone());
        self.rows.push(Row::Change { time, step, affected, cells, text });
        for line in group.iter().flat_map(|index| self.log.after(*index)) {
            let text = format!("{:<3} {}", line.at.node.to_string(), log_text(line));
            self.rows.push(Row::Change { time, step, affected, cells: self.group_states.clone(), text });
        }
    }

    /// Adds a row that counts the omitted heartbeats, if there were at least two rounds of them.
    fn flush_heartbeats(&mut self) {
        let heartbeats = std::mem::take(&mut self.heartbeats);
        if heartbeats.values().sum::<usize>() < 2 * self.cells.len().max(2) - 2 {
            return;
        }
        let describe = |(node, count): (NodeId, usize)| match count {
            1 => format!("1 heartbeat from {node}"),
            _ => format!("{count} heartbeats from {node}"),
        };
        let parts: Vec<String> = heartbeats.into_iter().map(describe).collect();
        self.rows.push(Row::Elided(parts.join(", ")));
    }

    fn finish(mut self) -> Table {
        self.flush_group();
        self.flush_heartbeats();
        Table { nodes: self.cells.len(), rows: self.rows }
    }
}

/// Describes what happened to a node in one step.
fn describe_step(records: &[Record], group: &[usize]) -> String {
    let mut parts: Vec<String> = Vec::new();
    let mut rest = group;
    while let Some((&first, _)) = rest.split_first() {
        let kind = records[first].what;
        let is_mergeable = matches!(kind, RecordKind::Applied | RecordKind::Replied);
        let count =
            rest.iter().take_while(|index| is_mergeable && records[**index].what == kind).count().max(1);
        let last = &records[rest[count - 1]];
        parts.push(match (count, records[first].event(), last.event()) {
            (2.., TraceEvent::Applied { index: from, .. }, TraceEvent::Applied { index: to, .. }) => {
                format!("applies {} (index {from} to {to})", entry_count(count as u32))
            }
            (2.., _, TraceEvent::Replied { request, .. }) => {
                format!("replies to {count} requests (last: {request})")
            }
            _ => describe_event(&records[first]),
        });
        rest = &rest[count..];
    }
    parts.join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::plan::{Action, Target, Trigger};

    fn record(time: u64, step: u32, node: u8, kind: RecordKind, term: u32, a: u32, b: u32) -> Record {
        let (node, peer, time) = (NodeId(node), NodeId(1), time * 1_000_000);
        Record { time, step, cause: 0, term, a, b, node, peer, what: kind }
    }

    /// Returns a three-node trace in which n2 becomes leader, sends heartbeats and crashes.
    fn sample_trace() -> Vec<Record> {
        let mut records = vec![
            record(0, 1, 0, RecordKind::Started, 2, 4, 0),
            record(0, 2, 1, RecordKind::Started, 2, 4, 0),
            record(0, 3, 2, RecordKind::Started, 2, 4, 0),
            record(7, 4, 1, RecordKind::ElectionTimeout, 0, 0, 0),
            record(7, 4, 1, RecordKind::Became(Role::Candidate), 3, 4, 0),
            record(8, 5, 0, RecordKind::Received(Kind::RequestVote), 3, 0, 0),
            record(9, 5, 0, RecordKind::Became(Role::Follower), 3, 4, 0),
            record(11, 6, 1, RecordKind::Became(Role::Leader), 3, 5, 0),
            record(11, 6, 1, RecordKind::Applied, 4, 1, 1),
            record(11, 6, 1, RecordKind::Applied, 5, 1, 2),
        ];
        records
            .extend((0..9).map(|n| {
                record(20 + n, 7 + n as u32, 2, RecordKind::Received(Kind::AppendEntries), 3, 5, 0)
            }));
        records.extend([
            record(40, 16, 2, RecordKind::Paused, 0, 0, 0),
            record(50, 17, 1, RecordKind::Received(Kind::RequestVote), 3, 0, 0),
            record(50, 17, 1, RecordKind::Crashed, 0, 0, 0),
            record(50, 17, 0, RecordKind::Act, 0, 1, 0),
        ]);
        records
    }

    fn timeline() -> Vec<TimelineEntry> {
        let action = Action::Crash(Target::Leader);
        vec![TimelineEntry {
            due: Trigger::At(0),
            act: action,
            lasts: None,
            standing: false,
            note: Some("It falls.".to_owned()),
        }]
    }

    #[test]
    fn table_has_a_row_per_change_and_a_column_per_node() {
        let records = sample_trace();
        let table = Table::from_records(&records, 0..records.len(), &timeline(), 3);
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
        let shown = table.render("").to_string();
        let aligned: Vec<&str> = shown.lines().collect();
        assert_eq!(aligned.len(), expected.lines().count(), "{shown}");
        for (line, expected) in aligned.iter().zip(expected.lines()) {
            let words = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
            assert_eq!(words(line), words(expected));
        }
        assert_eq!(table.len(), table.lines().len());
    }

    #[test]
    fn event_column_is_aligned_in_all_rows() {
        let records = sample_trace();
        let table = Table::from_records(&records, 0..records.len(), &timeline(), 3);
        let event_offset = |line: &String| line.find("  n").or_else(|| line.find("  act"));
        let offsets: Vec<Option<usize>> =
            table.lines().iter().filter(|line| !line.contains('…')).map(event_offset).collect();
        assert!(offsets.windows(2).all(|pair| pair[0] == pair[1]), "{offsets:?}\n{}", table.render(""));
        assert_eq!(table.render("").to_string().find("  event"), offsets[0]);
    }

    #[test]
    fn partial_range_starts_with_earlier_node_states() {
        let records = sample_trace();
        let lines = Table::from_records(&records, 19..records.len(), &timeline(), 3).lines();
        assert_eq!(lines.len(), 3, "{lines:?}");
        assert!(
            lines[0].contains("F3") && lines[0].contains("L3") && lines[0].contains("[=F2]"),
            "{lines:?}"
        );
    }

    #[test]
    fn large_cluster_shows_only_affected_node_and_leader() {
        let records = sample_trace();
        for nodes in [10, 63] {
            let table = Table::from_records(&records, 0..records.len(), &timeline(), nodes);
            let lines = table.lines();
            assert!(lines[6].contains("[n2 L3]") && lines[7].contains("n2 L3"), "{lines:?}");
            assert!(lines.iter().all(|line| line.len() < 140));
            assert_eq!(table.render("").to_string().find("event"), lines[0].find("n1  starts"));
        }
        assert!(Table::from_records(&[], 0..0, &[], 1).render("").is_empty());
    }
}
