//! The short trace: a line for each change, a column for each node, and a description.
//!
//! Everything that happens to a node in one step is on one line. Heartbeats that change nothing are only counted.
//!
//! A column shows the role and the term of a node, such as `F3`, `C4` or `L4`. `x` means that the node is down, `=` in
//! front that it is paused, and `.` that its state is not known yet. The node that the line is about is in brackets.
//! With more than nine nodes there are only two columns: this node, and the leader.

use crate::text::styled::{Page, Style};
use crate::timeline::actions;
use crate::timeline::describe::{entry_count, words};
use crate::timeline::text::{Sieve, is_everywhere, is_heartbeat, log_text, seconds, text_at};
use std::collections::BTreeMap;
use std::ops::Range;
use whitewater_check::observe::{Kind, Role};
use whitewater_check::types::NodeId;
use whitewater_scenario::plan::TimelineAct;
use whitewater_scenario::text::nodes_of;
use whitewater_sim::decoded::TraceEvent;
use whitewater_sim::trace::{NodeLog, Record, What};

/// The largest number of nodes that have their own columns.
const MOST: usize = 9;

/// A short trace.
#[derive(Clone, Debug, Default)]
pub struct Table {
    nodes: usize,
    rows: Vec<Row>,
}

#[derive(Clone, Debug)]
enum Row {
    /// A change: its time and step, the nodes that it happened to (as bits), the state of all nodes after it, and a
    /// description.
    Change { time: u64, step: u32, whom: u64, cells: Vec<Cell>, text: String },
    /// A line that says how much was left out.
    Fold(String),
}

/// The state of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Cell {
    known: bool,
    up: bool,
    paused: bool,
    role: Role,
    term: u32,
}

impl Table {
    /// Makes the short trace of the records in `range`, for a cluster with `nodes` nodes. The records before the range
    /// give the first state of the nodes. `timeline` is the timeline of the run; it provides the descriptions of acts
    /// and their notes.
    #[must_use]
    pub fn of(records: &[Record], range: Range<usize>, timeline: &[TimelineAct], nodes: usize) -> Self {
        Self::with_log(records, range, timeline, nodes, &NodeLog::default())
    }

    /// Like [`Table::of`], with log lines. The record before a log line is shown even if it is routine.
    pub(crate) fn with_log(
        records: &[Record],
        range: Range<usize>,
        timeline: &[TimelineAct],
        nodes: usize,
        log: &NodeLog,
    ) -> Self {
        let mut writer = Writer::new(records, timeline, nodes, log);
        (0..range.start).for_each(|place| writer.pass_over(place));
        range.for_each(|place| writer.take(place));
        writer.finish()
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
    pub fn last(mut self, lines: usize) -> Self {
        self.rows.drain(..self.rows.len().saturating_sub(lines));
        self
    }

    /// The lines as plain text, without the header.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let width = self.width();
        self.rows.iter().map(|row| self.row(row, width).to_string()).collect()
    }

    /// The header and the lines, each with this indentation.
    #[must_use]
    pub fn page(&self, indent: &str) -> Page {
        let mut page = Page::new();
        if self.rows.is_empty() {
            return page;
        }
        let width = self.width();
        let head = format!("{:>12}  {:>6} {}  event", "time", "step", self.head(width));
        page.plain(indent).add(Style::Dim, head).end_line();
        for row in &self.rows {
            page.plain(indent).append(self.row(row, width)).end_line();
        }
        page
    }

    fn head(&self, width: usize) -> String {
        match self.nodes > MOST {
            true => format!(" {:<width$} {:<width$}", " node", "leader"),
            false => {
                let name = |slot| format!(" {:<1$}", NodeId(slot as u8).to_string(), width - 1);
                (0..self.nodes).map(name).collect()
            }
        }
    }

    /// The width of a column, with room for brackets. It depends on all lines.
    fn width(&self) -> usize {
        let cells = self.rows.iter().filter_map(|row| match row {
            Row::Change { cells, .. } => Some(cells),
            Row::Fold(_) => None,
        });
        let widest = cells.flatten().map(|cell| cell.text().len()).max().unwrap_or(0);
        if self.nodes > MOST { widest + 6 } else { widest.max(2) + 2 }
    }

    fn row(&self, row: &Row, width: usize) -> Page {
        let mut page = Page::new();
        match row {
            Row::Fold(text) => page.add(Style::Dim, format!("{:>20}{text}", "… ")),
            Row::Change { time, step, whom, cells, text } => {
                page.plain(format!("{:>12}  {step:>6} ", seconds(*time)));
                match self.nodes > MOST {
                    true => page.append(summary(*whom, cells, width)),
                    false => page.append(columns(*whom, cells, width)),
                };
                page.plain(format!("  {text}"))
            }
        };
        page
    }
}

fn columns(whom: u64, cells: &[Cell], width: usize) -> Page {
    let mut page = Page::new();
    for (slot, cell) in cells.iter().enumerate() {
        let (style, text) = (cell.style(), cell.text());
        let pad = " ".repeat((width - 2).saturating_sub(text.len()));
        match whom & NodeId(slot as u8).bit() == 0 {
            true => page.add(style, format!(" {text} {pad}")),
            false => page.add(Style::Strong, "[").add(style, text).add(Style::Strong, "]").plain(pad),
        };
    }
    page
}

/// The first node that the line is about, and the live leader with the highest term.
fn summary(whom: u64, cells: &[Cell], width: usize) -> Page {
    let named = |node: NodeId| format!("{node} {}", cells[node.slot()].text());
    let first = nodes_of(whom).next().filter(|node| node.slot() < cells.len());
    let leads = |slot: &usize| cells[*slot].up && cells[*slot].role == Role::Leader;
    let leader = (0..cells.len()).filter(leads).max_by_key(|slot| cells[*slot].term);
    let mut page = Page::new();
    page.add(
        Style::Strong,
        format!(" {:<width$}", first.map_or(String::new(), |node| format!("[{}]", named(node)))),
    );
    page.add(
        Style::Good,
        format!(" {:<width$}", leader.map_or(String::new(), |slot| named(NodeId(slot as u8)))),
    );
    page
}

impl Cell {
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
    fn after(self, record: &Record) -> Self {
        let Self { role, .. } = self;
        let now = Self { term: record.term, ..self };
        if let What::Became(role) = record.what {
            return Self { known: true, up: true, role, ..now };
        }
        match (record.what == What::Started, record.what == What::Crashed || record.what == What::DidNotStart)
        {
            (true, _) => Self { known: true, up: true, paused: false, role: Role::Follower, ..now },
            (_, true) => Self { known: true, up: false, paused: false, role: Role::Follower, ..self },
            (_, _) => {
                let paused = self.paused && record.what != What::Resumed || record.what == What::Paused;
                Self { paused, role, ..self }
            }
        }
    }
}

/// Reads a trace and writes the lines.
struct Writer<'a> {
    records: &'a [Record],
    timeline: &'a [TimelineAct],
    log: &'a NodeLog,
    sieve: Sieve,
    cells: Vec<Cell>,
    rows: Vec<Row>,
    /// The records for the next line.
    group: Vec<usize>,
    /// The state of the nodes after these records.
    after: Vec<Cell>,
    /// The heartbeats since the last line that changed nothing, by sender.
    beats: BTreeMap<NodeId, usize>,
}

impl<'a> Writer<'a> {
    fn new(records: &'a [Record], timeline: &'a [TimelineAct], nodes: usize, log: &'a NodeLog) -> Self {
        let sieve = Sieve::of(records);
        let cells = vec![Cell::default(); nodes];
        Self {
            records,
            timeline,
            log,
            sieve,
            cells,
            rows: Vec::new(),
            group: Vec::new(),
            after: Vec::new(),
            beats: BTreeMap::new(),
        }
    }

    /// Notes the effect of a record that is not shown.
    fn pass_over(&mut self, place: usize) {
        self.sieve.passes(&self.records[place]);
        self.update(place);
    }

    fn update(&mut self, place: usize) {
        let record = &self.records[place];
        if let Some(cell) = self.cells.get_mut(record.node.slot()).filter(|_| !is_everywhere(record.what)) {
            *cell = cell.after(record);
        }
    }

    fn take(&mut self, place: usize) {
        let record = &self.records[place];
        let is_routine = !self.sieve.passes(record) || self.is_told_by_its_act(place);
        if is_routine && self.log.after(place).next().is_none() {
            if record.what == What::Received(Kind::AppendEntries) && is_heartbeat(record) {
                self.end_group();
                *self.beats.entry(record.peer).or_default() += 1;
            }
            return self.update(place);
        }
        let alike = |other: &usize| {
            let other = &self.records[*other];
            (other.time, other.step, other.node) == (record.time, record.step, record.node)
                && !is_everywhere(other.what)
                && !is_everywhere(record.what)
        };
        if !self.group.first().is_some_and(alike) {
            self.end_group();
        }
        self.group.push(place);
        self.update(place);
        self.after.clone_from(&self.cells);
    }

    /// Returns true if the act after this record says the same.
    fn is_told_by_its_act(&self, place: usize) -> bool {
        let record = &self.records[place];
        let is_plain = record.event() == TraceEvent::Crashed { survived: 0, lost: 0 }
            || matches!(
                record.what,
                What::ElectionTimeout
                    | What::Paused
                    | What::Resumed
                    | What::Partitioned(_)
                    | What::Healed
                    | What::Disk(_)
                    | What::Clogged(_)
                    | What::ClockRate
            );
        is_plain && actions::covers(self.records, place, self.timeline)
    }

    fn end_group(&mut self) {
        let group = std::mem::take(&mut self.group);
        let Some(&first) = group.first() else { return };
        self.fold();
        let record = &self.records[first];
        let (whom, text) = if record.what == What::Act {
            let whom = actions::found(self.records, first, self.timeline);
            (whom, text_at(self.records, first, self.timeline))
        } else if is_everywhere(record.what) {
            (0, text_at(self.records, first, self.timeline))
        } else {
            (record.node.bit(), format!("{:<3} {}", record.node.to_string(), told(self.records, &group)))
        };
        let (time, step, cells) = (record.time, record.step, self.after.clone());
        self.rows.push(Row::Change { time, step, whom, cells, text });
        for line in group.iter().flat_map(|place| self.log.after(*place)) {
            let text = format!("{:<3} {}", line.at.node.to_string(), log_text(line));
            self.rows.push(Row::Change { time, step, whom, cells: self.after.clone(), text });
        }
    }

    /// Says how many heartbeats were left out, if there were more than one round of them.
    fn fold(&mut self) {
        let beats = std::mem::take(&mut self.beats);
        if beats.values().sum::<usize>() < 2 * self.cells.len().max(2) - 2 {
            return;
        }
        let of = |(node, count): (NodeId, usize)| match count {
            1 => format!("1 heartbeat from {node}"),
            _ => format!("{count} heartbeats from {node}"),
        };
        let told: Vec<String> = beats.into_iter().map(of).collect();
        self.rows.push(Row::Fold(told.join(", ")));
    }

    fn finish(mut self) -> Table {
        self.end_group();
        self.fold();
        Table { nodes: self.cells.len(), rows: self.rows }
    }
}

/// Describes what happened to a node in one step.
fn told(records: &[Record], group: &[usize]) -> String {
    let mut parts: Vec<String> = Vec::new();
    let mut rest = group;
    while let Some((&first, _)) = rest.split_first() {
        let what = records[first].what;
        let is_run = matches!(what, What::Applied | What::Replied);
        let run = rest.iter().take_while(|place| is_run && records[**place].what == what).count().max(1);
        let last = &records[rest[run - 1]];
        parts.push(match (run, records[first].event(), last.event()) {
            (2.., TraceEvent::Applied { index: from, .. }, TraceEvent::Applied { index: to, .. }) => {
                format!("applies {} (index {from} to {to})", entry_count(run as u32))
            }
            (2.., _, TraceEvent::Replied { request, .. }) => {
                format!("replies to {run} requests (last: {request})")
            }
            _ => words(&records[first]),
        });
        rest = &rest[run..];
    }
    parts.join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use whitewater_scenario::plan::{Act, Due, Target};

    fn record(time: u64, step: u32, node: u8, what: What, term: u32, a: u32, b: u32) -> Record {
        let (node, peer, time) = (NodeId(node), NodeId(1), time * 1_000_000);
        Record { time, step, cause: 0, term, a, b, node, peer, what }
    }

    /// Three nodes. One of them becomes leader, sends heartbeats and crashes.
    fn story() -> Vec<Record> {
        let mut records = vec![
            record(0, 1, 0, What::Started, 2, 4, 0),
            record(0, 2, 1, What::Started, 2, 4, 0),
            record(0, 3, 2, What::Started, 2, 4, 0),
            record(7, 4, 1, What::ElectionTimeout, 0, 0, 0),
            record(7, 4, 1, What::Became(Role::Candidate), 3, 4, 0),
            record(8, 5, 0, What::Received(Kind::RequestVote), 3, 0, 0),
            record(9, 5, 0, What::Became(Role::Follower), 3, 4, 0),
            record(11, 6, 1, What::Became(Role::Leader), 3, 5, 0),
            record(11, 6, 1, What::Applied, 4, 1, 1),
            record(11, 6, 1, What::Applied, 5, 1, 2),
        ];
        records.extend(
            (0..9).map(|n| record(20 + n, 7 + n as u32, 2, What::Received(Kind::AppendEntries), 3, 5, 0)),
        );
        records.extend([
            record(40, 16, 2, What::Paused, 0, 0, 0),
            record(50, 17, 1, What::Received(Kind::RequestVote), 3, 0, 0),
            record(50, 17, 1, What::Crashed, 0, 0, 0),
            record(50, 17, 0, What::Act, 0, 1, 0),
        ]);
        records
    }

    fn timeline() -> Vec<TimelineAct> {
        let act = Act::Crash(Target::Leader);
        vec![TimelineAct {
            due: Due::At(0),
            act,
            lasts: None,
            standing: false,
            note: Some("It falls.".to_owned()),
        }]
    }

    #[test]
    fn a_line_is_a_change_and_a_column_is_a_node() {
        let records = story();
        let table = Table::of(&records, 0..records.len(), &timeline(), 3);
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
        let shown = table.page("").to_string();
        let aligned: Vec<&str> = shown.lines().collect();
        assert_eq!(aligned.len(), expected.lines().count(), "{shown}");
        for (line, expected) in aligned.iter().zip(expected.lines()) {
            let words = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
            assert_eq!(words(line), words(expected));
        }
        assert_eq!(table.len(), table.lines().len());
    }

    #[test]
    fn columns_stand_one_below_the_other_whatever_they_hold() {
        let records = story();
        let table = Table::of(&records, 0..records.len(), &timeline(), 3);
        let ends = |line: &String| line.find("  n").or_else(|| line.find("  act"));
        let told: Vec<Option<usize>> =
            table.lines().iter().filter(|line| !line.contains('…')).map(ends).collect();
        assert!(told.windows(2).all(|two| two[0] == two[1]), "{told:?}\n{}", table.page(""));
        assert_eq!(table.page("").to_string().find("  event"), told[0]);
    }

    #[test]
    fn a_part_of_a_trace_knows_how_the_nodes_were_before() {
        let records = story();
        let lines = Table::of(&records, 19..records.len(), &timeline(), 3).lines();
        assert_eq!(lines.len(), 3, "{lines:?}");
        assert!(
            lines[0].contains("F3") && lines[0].contains("L3") && lines[0].contains("[=F2]"),
            "{lines:?}"
        );
    }

    #[test]
    fn many_nodes_have_two_columns() {
        let records = story();
        for nodes in [10, 63] {
            let table = Table::of(&records, 0..records.len(), &timeline(), nodes);
            let lines = table.lines();
            assert!(lines[6].contains("[n2 L3]") && lines[7].contains("n2 L3"), "{lines:?}");
            assert!(lines.iter().all(|line| line.len() < 140));
            assert_eq!(table.page("").to_string().find("event"), lines[0].find("n1  starts"));
        }
        assert!(Table::of(&[], 0..0, &[], 1).page("").is_empty());
    }
}
