//! Draws one lane per node over virtual time, in ASCII, and below them the other faults, the commits and the outages.

use crate::overview::bands::{Band, FaultMark, arrange};
use crate::overview::layout::{LABEL_WIDTH, paragraph};
use crate::overview::states::{Change, Mark};
use crate::text::format::format_time;
use crate::text::styled::{Style, StyledText};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::{Range, RangeInclusive};
use whitewater_check::types::Nanos;
use whitewater_sim::trace::Record;

const SCENARIO_COLUMNS: usize = 50;
const RECOVERY_COLUMNS: usize = 10;
const MARGIN_COLUMNS: usize = 10;
const COLUMNS_PER_TICK: usize = 10;

/// A run is drawn whole if no node changes its mark more often than this. Otherwise the lanes would be noise.
const MAX_CHANGES_IN_LANE: usize = 40;

/// How many changes of the busiest node are drawn of a run that has too many.
const CHANGES_IN_EXCERPT: usize = 16;

/// A span of time with a scale of its own. The recovery check can be far shorter or longer than the scenario.
struct Panel {
    times: RangeInclusive<Nanos>,
    columns: usize,
    is_recovery: bool,
    /// The time from which the rest of the panel is squeezed into its last tick.
    quiet_from: Option<Nanos>,
}

impl Panel {
    fn column(&self, time: Nanos) -> Option<usize> {
        let (start, end) = (*self.times.start(), *self.times.end());
        let last_tick = self.columns - COLUMNS_PER_TICK;
        let (start, end, columns) = match self.quiet_from {
            None => (start, end, 0..self.columns),
            Some(quiet_from) if time < quiet_from => (start, quiet_from, 0..last_tick),
            Some(quiet_from) => (quiet_from, end, last_tick..self.columns),
        };
        let offset =
            u128::from(time.checked_sub(start)?) * columns.len() as u128 / u128::from((end - start).max(1));
        (time <= end).then(|| (columns.start + offset as usize).min(self.columns - 1))
    }

    /// The columns that show a period. As for the state of a node, these are at least one, and exclude the column in
    /// which the period ends, so that the gaps between periods stay visible.
    fn span(&self, period: &Range<Nanos>) -> Option<Range<usize>> {
        let (start, end) = (*self.times.start(), *self.times.end());
        // The recovery check begins by ending most faults.
        if period.start < start && period.end <= start {
            return None;
        }
        let first = self.column(period.start.max(start))?;
        let after_last = if period.end >= end { self.columns } else { self.column(period.end)? };
        Some(first..after_last.max(first + 1))
    }

    /// Chooses the state that each column shows. A state that lasts less than a column is still drawn.
    fn cells(&self, changes: &[Change]) -> Vec<Change> {
        let is_earlier = |change: &Change| match self.is_recovery {
            true => !change.is_in_recovery,
            false => !change.is_in_recovery && change.time <= *self.times.start(),
        };
        let (earlier, later) = changes.split_at(changes.partition_point(is_earlier));
        let mut current = earlier.last().copied().unwrap_or_default();
        let mut later =
            later.iter().take_while(|change| change.is_in_recovery == self.is_recovery).peekable();
        let draw_column = |column| {
            let mut shown: Option<Change> = None;
            while let Some(&change) = later.next_if(|change| self.column(change.time) == Some(column)) {
                current = change;
                shown = shown.filter(|shown| shown.mark > change.mark).or(Some(change));
            }
            shown.unwrap_or(current)
        };
        (0..self.columns).map(draw_column).collect()
    }
}

/// The cells of one node, or of several that look the same.
struct Lane {
    first_node: usize,
    node_count: usize,
    cells: Vec<Change>,
    final_term: u32,
}

pub(super) struct Chart<'a> {
    changes: Vec<Vec<Change>>,
    commits: &'a [Record],
    faults: Vec<Band>,
    outages: &'a [Range<Nanos>],
    panels: Vec<Panel>,
    pub(super) is_excerpt: bool,
}

impl<'a> Chart<'a> {
    /// If the run is too eventful to draw, the chart shows its start, or its end if `prefers_end` is set.
    pub(super) fn new(
        changes: Vec<Vec<Change>>,
        commits: &'a [Record],
        faults: Vec<Band>,
        outages: &'a [Range<Nanos>],
        recovery_start: Option<Nanos>,
        end: Nanos,
        prefers_end: bool,
    ) -> Self {
        let scenario_end = recovery_start.unwrap_or(end);
        let visible_times = |changes: &Vec<Change>| {
            let pairs = changes
                .windows(2)
                .filter(|pair| pair[0].mark != pair[1].mark && pair[1].mark != Mark::Candidate);
            Vec::from_iter(pairs.map(|pair| pair[1].time).filter(|time| (1..scenario_end).contains(time)))
        };
        let busiest = changes.iter().map(visible_times).max_by_key(Vec::len).unwrap_or_default();
        let times = match (busiest.len() > MAX_CHANGES_IN_LANE, prefers_end) {
            (false, _) => 0..=scenario_end,
            (true, false) => 0..=round_up(busiest[CHANGES_IN_EXCERPT]).min(scenario_end),
            (true, true) => {
                scenario_end
                    .saturating_sub(round_up(scenario_end - busiest[busiest.len() - CHANGES_IN_EXCERPT]))
                    ..=scenario_end
            }
        };
        let is_excerpt = times != (0..=scenario_end);
        let periods = faults.iter().map(|fault| &fault.times).chain(outages);
        let period_edges = periods
            .flat_map(|period| [period.start, period.end])
            .filter(|time| (1..scenario_end).contains(time));
        let change_times = changes.iter().flat_map(visible_times).chain(period_edges).collect();
        let quiet_from = end_of_busy_start(change_times, scenario_end).filter(|_| !is_excerpt);
        let mut panels = vec![Panel { times, columns: SCENARIO_COLUMNS, is_recovery: false, quiet_from }];
        panels.extend(recovery_start.map(|start| Panel {
            times: start..=end,
            columns: RECOVERY_COLUMNS,
            is_recovery: true,
            quiet_from: None,
        }));
        Self { changes, commits, faults, outages, panels, is_excerpt }
    }

    /// The part of the scenario that is drawn.
    pub(super) fn times(&self) -> RangeInclusive<Nanos> {
        self.panels[0].times.clone()
    }

    /// Draws at most `max_lanes` lanes for nodes and `max_fault_lanes` for other faults.
    pub(super) fn render(&self, max_lanes: usize, max_fault_lanes: usize) -> StyledText {
        let (lanes, mut output) = (self.lanes(max_lanes), self.axis());
        for lane in &lanes {
            let others =
                if lane.node_count > 1 { format!("+{}", lane.node_count - 1) } else { String::new() };
            output.append(row(
                &format!("n{}{others}", lane.first_node + 1),
                lane.characters(),
                &margin("term", lane.final_term),
            ));
        }
        let fault_lanes = self.fault_lanes(max_fault_lanes);
        for (position, lane) in fault_lanes.iter().enumerate() {
            let cells = lane.iter().map(|cell| (Style::Notice, cell.map_or(' ', |mark| mark.appearance().0)));
            let total = if position == 0 { total_margin(self.faults.len()) } else { String::new() };
            output.append(row("faults", cells.collect(), &total));
        }
        output.append(self.commit_row()).append(self.outage_row());
        let mut marks = BTreeSet::from_iter(lanes.iter().flat_map(|lane| &lane.cells).map(|cell| cell.mark));
        // The entry for a leader also explains the terms of one that has a fault.
        marks.extend(marks.iter().any(|mark| mark.is_leader()).then_some(Mark::Leader));
        let mut legend = Vec::from_iter(marks.iter().map(|mark| mark.appearance().2.to_owned()));
        for mark in BTreeSet::from_iter(fault_lanes.iter().flatten().flatten()) {
            let entry = mark.appearance().1.to_owned();
            // A clog and a `hold` look the same.
            if !legend.contains(&entry) {
                legend.push(entry);
            }
        }
        legend.extend((!self.outages.is_empty()).then(|| "! writes unavailable".to_owned()));
        legend.extend(lanes.iter().find(|lane| lane.node_count > 1).map(|lane| {
            format!("n{0}+{1} is n{0} and {1} like it", lane.first_node + 1, lane.node_count - 1)
        }));
        let hidden_count = self.changes.len() - lanes.iter().map(|lane| lane.node_count).sum::<usize>();
        legend.extend((hidden_count > 0).then(|| format!("({hidden_count} more nodes with -v)")));
        output.append(paragraph("key", "  ", legend.into_iter().map(|entry| (Style::Dim, entry))));
        output
    }

    /// One lane per node. If there are too many, equal lanes are merged, and then the least eventful are left out.
    fn lanes(&self, max_lanes: usize) -> Vec<Lane> {
        let mut lanes: Vec<Lane> = Vec::new();
        for (first_node, changes) in self.changes.iter().enumerate() {
            let cells = self.panels.iter().flat_map(|panel| panel.cells(changes)).collect();
            let lane = Lane {
                first_node,
                node_count: 1,
                cells,
                final_term: changes.last().map_or(0, |last| last.term),
            };
            match lanes.iter_mut().find(|other| self.changes.len() > max_lanes && other.is_like(&lane)) {
                Some(other) => other.node_count += 1,
                None => lanes.push(lane),
            }
        }
        let largest = lanes.iter().map(|lane| lane.node_count).max();
        lanes.sort_by_key(|lane| {
            let count = |is_counted: fn(Mark) -> bool| {
                lane.cells[..SCENARIO_COLUMNS].iter().filter(|cell| is_counted(cell.mark)).count()
            };
            let is_typical = lane.node_count > 1 && Some(lane.node_count) == largest;
            Reverse((
                is_typical,
                count(Mark::is_leader),
                count(|mark| mark > Mark::Candidate),
                lane.cells.iter().any(|cell| cell.mark.is_leader()),
            ))
        });
        lanes.truncate(max_lanes);
        lanes.sort_by_key(|lane| lane.first_node);
        lanes
    }

    fn axis(&self) -> StyledText {
        let (start, end) = self.times().into_inner();
        let last_tick = (SCENARIO_COLUMNS / COLUMNS_PER_TICK - 1) as u64;
        let label = |tick| match self.panels[0].quiet_from {
            None => format_time(start + (end - start) / (last_tick + 1) * tick),
            Some(quiet_from) if tick < last_tick => format_time(quiet_from / last_tick * tick),
            Some(_) => format!("{:.>COLUMNS_PER_TICK$}", format_time(end)),
        };
        let mut text =
            String::from_iter((0..=last_tick).map(|tick| format!("{:COLUMNS_PER_TICK$}", label(tick))));
        text.extend(self.panels.get(1).map(|_| format!("{:RECOVERY_COLUMNS$}", "recovery")));
        row("time", text.chars().map(|character| (Style::Dim, character)).collect(), "at end")
    }

    /// Marks the columns in which the cluster's commit index rose.
    fn commit_row(&self) -> StyledText {
        let draw_panel = |panel: &Panel| {
            let mut cells = vec![(Style::Plain, ' '); panel.columns];
            self.commits
                .iter()
                .filter_map(|commit| panel.column(commit.time))
                .for_each(|column| cells[column].1 = '+');
            cells
        };
        let index = self.commits.last().map_or(0, |commit| commit.b);
        row("commits", self.panels.iter().flat_map(draw_panel).collect(), &margin("index", index))
    }

    /// Marks the outages, which the commits can hide: a column with one commit looks like a column with many.
    fn outage_row(&self) -> StyledText {
        if self.outages.is_empty() {
            return StyledText::new();
        }
        let mut cells = vec![(Style::Plain, ' '); self.width()];
        for columns in self.outages.iter().filter_map(|outage| self.panels[0].span(outage)) {
            cells[columns].fill((Style::Bad, '!'));
        }
        row("outages", cells, &total_margin(self.outages.len()))
    }

    fn fault_lanes(&self, max_lanes: usize) -> Vec<Vec<Option<FaultMark>>> {
        let mut spans = Vec::new();
        for (panel, offset) in self.panels.iter().zip([0, SCENARIO_COLUMNS]) {
            for fault in &self.faults {
                if let Some(columns) = panel.span(&fault.times) {
                    spans.push((fault.mark, offset + columns.start..offset + columns.end));
                }
            }
        }
        arrange(spans, self.width(), max_lanes)
    }

    fn width(&self) -> usize {
        self.panels.iter().map(|panel| panel.columns).sum()
    }
}

impl Lane {
    /// In a large cluster many nodes are candidates for a moment, which does not set them apart.
    fn is_like(&self, other: &Self) -> bool {
        let is_same = |(a, b): (&Change, &Change)| {
            !a.mark.is_leader() && a.mark.max(Mark::Candidate) == b.mark.max(Mark::Candidate)
        };
        self.cells.iter().zip(&other.cells).all(is_same)
    }

    fn characters(&self) -> Vec<(Style, char)> {
        let mut characters = Vec::<(Style, char)>::new();
        let leadership = |cell: &Change| cell.mark.is_leader().then_some(cell.term);
        for stretch in self
            .cells
            .chunks(SCENARIO_COLUMNS)
            .flat_map(|panel| panel.chunk_by(|a, b| leadership(a) == leadership(b)))
        {
            // Part of a term, or two terms side by side, would read as another number.
            let follows_digit = characters.len() != SCENARIO_COLUMNS
                && characters.last().is_some_and(|(_, last)| last.is_ascii_digit());
            let term =
                leadership(&stretch[0]).map(|term| format!("{}{term}", if follows_digit { "=" } else { "" }));
            let term = term.filter(|term| term.len() <= stretch.len()).unwrap_or_default();
            let mut digits = term.chars();
            let appearances = stretch.iter().map(|cell| cell.mark.appearance());
            characters
                .extend(appearances.map(|(character, style, _)| (style, digits.next().unwrap_or(character))));
        }
        characters
    }
}

fn row(label: &str, mut cells: Vec<(Style, char)>, margin: &str) -> StyledText {
    if cells.len() > SCENARIO_COLUMNS {
        cells.insert(SCENARIO_COLUMNS, (Style::Plain, '|'));
    }
    // A lane without a margin must not end in spaces.
    while margin.is_empty() && cells.last().is_some_and(|(_, character)| *character == ' ') {
        cells.pop();
    }
    let mut output = StyledText::new();
    output.plain(format!("{label:LABEL_WIDTH$}"));
    for stretch in cells.chunk_by(|a, b| a.0 == b.0) {
        output.add(stretch[0].0, String::from_iter(stretch.iter().map(|(_, character)| character)));
    }
    if !margin.is_empty() {
        output.add(Style::Dim, format!(" {margin}"));
    }
    output.end_line();
    output
}

/// Finds the end of the action in a run whose changes would nearly all fall into its first few columns.
fn end_of_busy_start(mut change_times: Vec<Nanos>, end: Nanos) -> Option<Nanos> {
    change_times.sort_unstable();
    let early_count = change_times.partition_point(|time| *time <= end / 8);
    // The first election alone is no reason to bend the axis.
    (early_count >= 3 && 4 * early_count >= 3 * change_times.len())
        .then(|| 4 * round_up((change_times[early_count - 1] * 3 / 10).max(1_000_000)))
        .filter(|time| *time < end)
}

/// Formats a number for the right margin, with its noun if there is room.
fn margin(noun: &str, number: u32) -> String {
    Some(format!("{noun} {number}"))
        .filter(|text| text.len() <= MARGIN_COLUMNS)
        .unwrap_or_else(|| number.to_string())
}

/// Formats the number of periods in the whole run for the right margin.
fn total_margin(count: usize) -> String {
    Some(format!("{count} in all"))
        .filter(|text| text.len() <= MARGIN_COLUMNS)
        .unwrap_or_else(|| count.to_string())
}

/// Rounds up to one significant digit, which gives the axis round ticks.
fn round_up(time: Nanos) -> Nanos {
    time.next_multiple_of(10_u64.pow(time.max(1).ilog10()))
}
