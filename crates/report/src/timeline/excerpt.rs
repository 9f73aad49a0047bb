//! Selects the trace lines that explain a violation: its steps, and the last lines before it.

use crate::timeline::trace::{
    format_line, is_cluster_wide, line_at, log_lines_after, log_text, short_trace_indexes,
};
use std::collections::BTreeSet;
use std::iter::once;
use whitewater_check::finding::Finding;
use whitewater_check::types::{At, Nanos};
use whitewater_scenario::plan::TimelineEntry;
use whitewater_scenario::text::node_names;
use whitewater_sim::trace::{LogLine, NodeLog, Record, RecordKind};

/// The number of lines that are shown by default.
const MAX_LINES: usize = 30;

/// The number of log lines that are shown with a panic.
const MAX_LOG_LINES: usize = 10;

/// The trace lines that explain a violation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Excerpt {
    /// All lines of the steps in which the violation and its facts occurred.
    pub(crate) steps: Vec<String>,
    /// The last lines before the violation, excluding those steps.
    pub(crate) last: Vec<String>,
    /// If the last lines only cover some nodes, the names of these nodes. Otherwise empty.
    pub(crate) node_names: String,
}

impl Excerpt {
    /// Selects the lines that explain `violation`, or the end of the trace if it is `None`.
    pub(crate) fn new(
        records: &[Record],
        timeline: &[TimelineEntry],
        log: &NodeLog,
        violation: Option<&Finding>,
    ) -> Self {
        let lines = |index: &usize| {
            once(line_at(records, *index, timeline)).chain(log_lines_after(records, *index, log))
        };
        let locations: Vec<At> = violation.into_iter().flat_map(violation_locations).collect();
        let steps: BTreeSet<u32> = locations.iter().map(|at| at.step).collect();
        let nodes = locations.iter().fold(0, |nodes, at| nodes | at.node.bit());
        let in_steps = |index: &usize| steps.contains(&records[*index].step);
        let steps: Vec<usize> = (0..records.len()).filter(in_steps).collect();
        let max_lines = MAX_LINES.saturating_sub(steps.len());
        let until = violation.map_or(Nanos::MAX, |violation| violation.at.time);
        let before = &records[..records.partition_point(|record| record.time <= until)];
        let is_relevant = |index: &usize| before[*index].what != RecordKind::Requested && !in_steps(index);
        let candidates: Vec<usize> = short_trace_indexes(before).filter(is_relevant).collect();
        let is_involved = |record: &Record| is_cluster_wide(record.what) || record.node.bit() & nodes != 0;
        let involved: Vec<usize> =
            candidates.iter().copied().filter(|&index| is_involved(&before[index])).collect();
        let is_filtered = involved.len() >= max_lines && involved.len() < candidates.len();
        let last = if is_filtered { involved } else { candidates };
        Self {
            steps: steps.iter().flat_map(lines).collect(),
            last: last[last.len().saturating_sub(max_lines)..].iter().flat_map(lines).collect(),
            node_names: if is_filtered { node_names(nodes) } else { String::new() },
        }
    }
}

/// Returns the steps and nodes at which a violation and its facts occurred.
fn violation_locations(violation: &Finding) -> impl Iterator<Item = At> {
    violation.facts.iter().map(|fact| fact.at).chain([violation.at])
}

/// Returns the last lines logged by the violating node, except those that the facts already quote.
pub(crate) fn last_log_lines(records: &[Record], log: &NodeLog, violation: &Finding) -> Vec<String> {
    let quoted: Vec<&str> =
        violation.facts.iter().flat_map(|fact| fact.text.lines()).map(str::trim).collect();
    let is_new = |line: &&LogLine| line.at.node == violation.at.node && !quoted.contains(&line.text.trim());
    let lines: Vec<&LogLine> = log.lines().filter(is_new).collect();
    let last = lines[lines.len().saturating_sub(MAX_LOG_LINES)..].iter();
    last.filter_map(|line| Some(format_line(records.get(line.record)?, &log_text(line)))).collect()
}
