//! Selects the lines of a trace that explain a finding: the steps that show it, and the last lines before it.

use crate::timeline::text::{in_columns, is_everywhere, line_at, log_text, logged_after, shown};
use std::collections::BTreeSet;
use std::iter::once;
use whitewater_check::finding::Finding;
use whitewater_check::types::{At, Nanos};
use whitewater_scenario::plan::TimelineAct;
use whitewater_scenario::text::names;
use whitewater_sim::trace::{LogLine, NodeLog, Record, What};

/// The number of lines that are shown by default.
const LINES: usize = 30;

/// The number of log lines that are shown with a panic.
const LOG_LINES: usize = 10;

/// Lines of a trace that explain a finding.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Excerpt {
    /// All lines of the steps that show the finding.
    pub(crate) steps: Vec<String>,
    /// The last lines before the finding, without those steps.
    pub(crate) last: Vec<String>,
    /// If the last lines only cover some nodes, the names of these nodes. Otherwise empty.
    pub(crate) of: String,
}

impl Excerpt {
    /// The lines that explain `finding`, or the end of the trace if there is no finding.
    pub(crate) fn new(
        records: &[Record],
        timeline: &[TimelineAct],
        log: &NodeLog,
        finding: Option<&Finding>,
    ) -> Self {
        let lines = |place: &usize| {
            once(line_at(records, *place, timeline)).chain(logged_after(records, *place, log))
        };
        let seen: Vec<At> = finding.into_iter().flat_map(places).collect();
        let steps: BTreeSet<u32> = seen.iter().map(|at| at.step).collect();
        let nodes = seen.iter().fold(0, |nodes, at| nodes | at.node.bit());
        let in_steps = |place: &usize| steps.contains(&records[*place].step);
        let steps: Vec<usize> = (0..records.len()).filter(in_steps).collect();
        let room = LINES.saturating_sub(steps.len());
        let until = finding.map_or(Nanos::MAX, |finding| finding.at.time);
        let before = &records[..records.partition_point(|record| record.time <= until)];
        let told = |place: &usize| before[*place].what != What::Requested && !in_steps(place);
        let all: Vec<usize> = shown(before).filter(told).collect();
        let concerns = |record: &Record| is_everywhere(record.what) || record.node.bit() & nodes != 0;
        let of_nodes: Vec<usize> = all.iter().copied().filter(|&place| concerns(&before[place])).collect();
        let kept = of_nodes.len() >= room && of_nodes.len() < all.len();
        let last = if kept { of_nodes } else { all };
        Self {
            steps: steps.iter().flat_map(lines).collect(),
            last: last[last.len().saturating_sub(room)..].iter().flat_map(lines).collect(),
            of: if kept { names(nodes) } else { String::new() },
        }
    }
}

/// The steps and nodes at which a finding and its facts appeared.
fn places(finding: &Finding) -> impl Iterator<Item = At> {
    finding.facts.iter().map(|fact| fact.at).chain([finding.at])
}

/// The last lines that the node of a finding logged, except those that the finding already quotes.
pub(crate) fn last_log_lines(records: &[Record], log: &NodeLog, finding: &Finding) -> Vec<String> {
    let quoted: Vec<&str> = finding.facts.iter().flat_map(|fact| fact.text.lines()).map(str::trim).collect();
    let is_new = |line: &&LogLine| line.at.node == finding.at.node && !quoted.contains(&line.text.trim());
    let lines: Vec<&LogLine> = log.lines().filter(is_new).collect();
    let last = lines[lines.len().saturating_sub(LOG_LINES)..].iter();
    last.filter_map(|line| Some(in_columns(records.get(line.record)?, &log_text(line)))).collect()
}
