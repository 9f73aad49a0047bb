//! Selects the trace lines that explain a violation: the lines of the steps in which the violation
//! occurred, and the last lines before the violation.

use crate::timeline::trace::{
    format_log_message, format_trace_line, is_cluster_wide, log_lines_after, short_trace_indexes,
    trace_line_at,
};
use std::collections::BTreeSet;
use std::iter::once;
use whitewater_check::finding::Finding;
use whitewater_check::types::{At, Nanos};
use whitewater_scenario::plan::TimelineEntry;
use whitewater_scenario::text::node_names;
use whitewater_sim::trace::{LogLine, NodeLog, Record, RecordKind};

/// The number of trace records that an excerpt shows. Violating steps are shown in full even if they
/// exceed this limit.
const MAX_EXCERPT_LINES: usize = 30;

/// The number of the node's most recent log messages that are shown with a panic.
const MAX_PANIC_LOG_LINES: usize = 10;

/// The trace lines that explain a violation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TraceExcerpt {
    /// All trace lines of the steps that the violation refers to.
    pub(crate) violating_step_lines: Vec<String>,
    /// The last trace lines before the violation, excluding the lines of the violating steps.
    pub(crate) preceding_lines: Vec<String>,
    /// The names of the nodes to which `preceding_lines` was restricted. Empty if it covers all nodes.
    pub(crate) node_names: String,
}

impl TraceExcerpt {
    /// Selects the lines that explain `violation`, or the end of the trace if it is `None`.
    pub(crate) fn new(
        records: &[Record],
        timeline: &[TimelineEntry],
        log: &NodeLog,
        violation: Option<&Finding>,
    ) -> Self {
        let lines_of_record = |index: &usize| {
            once(trace_line_at(records, *index, timeline)).chain(log_lines_after(records, *index, log))
        };
        let locations: Vec<At> = violation.into_iter().flat_map(violation_locations).collect();
        let violating_steps: BTreeSet<u32> = locations.iter().map(|location| location.step).collect();
        let involved_node_mask = locations.iter().fold(0, |mask, location| mask | location.node.bit());
        let is_in_violating_step = |index: &usize| violating_steps.contains(&records[*index].step);
        let violating_record_indexes: Vec<usize> = (0..records.len()).filter(is_in_violating_step).collect();
        let max_context_lines = MAX_EXCERPT_LINES.saturating_sub(violating_record_indexes.len());
        let violation_time = violation.map_or(Nanos::MAX, |violation| violation.at.time);
        let earlier_records = &records[..records.partition_point(|record| record.time <= violation_time)];
        let is_context_record = |index: &usize| {
            earlier_records[*index].what != RecordKind::Requested && !is_in_violating_step(index)
        };
        let context_indexes: Vec<usize> =
            short_trace_indexes(earlier_records).filter(is_context_record).collect();
        let concerns_involved_node =
            |record: &Record| is_cluster_wide(record.what) || record.node.bit() & involved_node_mask != 0;
        let involved_indexes: Vec<usize> = context_indexes
            .iter()
            .copied()
            .filter(|&index| concerns_involved_node(&earlier_records[index]))
            .collect();
        let only_involved_nodes =
            involved_indexes.len() >= max_context_lines && involved_indexes.len() < context_indexes.len();
        let shown_indexes = if only_involved_nodes { involved_indexes } else { context_indexes };
        Self {
            violating_step_lines: violating_record_indexes.iter().flat_map(lines_of_record).collect(),
            preceding_lines: shown_indexes[shown_indexes.len().saturating_sub(max_context_lines)..]
                .iter()
                .flat_map(lines_of_record)
                .collect(),
            node_names: if only_involved_nodes { node_names(involved_node_mask) } else { String::new() },
        }
    }
}

/// Returns the location (time, step and node) of a violation and of each event that it cites.
fn violation_locations(violation: &Finding) -> impl Iterator<Item = At> {
    violation.facts.iter().map(|detail| detail.at).chain([violation.at])
}

/// Returns the last log messages of the node that caused the violation, except those that the
/// violation's description already quotes.
pub(crate) fn last_log_lines(records: &[Record], log: &NodeLog, violation: &Finding) -> Vec<String> {
    let quoted_lines: Vec<&str> =
        violation.facts.iter().flat_map(|detail| detail.text.lines()).map(str::trim).collect();
    let is_not_already_shown =
        |line: &&LogLine| line.at.node == violation.at.node && !quoted_lines.contains(&line.text.trim());
    let lines: Vec<&LogLine> = log.lines().filter(is_not_already_shown).collect();
    let last_lines = lines[lines.len().saturating_sub(MAX_PANIC_LOG_LINES)..].iter();
    last_lines
        .filter_map(|line| Some(format_trace_line(records.get(line.record)?, &format_log_message(line))))
        .collect()
}
