//! Follows the state of each node through the outline of a run.

use crate::text::styled::Style;
use crate::timeline::process_state::ProcessState;
use whitewater_check::observe::Role;
use whitewater_check::types::Nanos;
use whitewater_scenario::text::nodes_in_mask;
use whitewater_sim::decoded::LinkState;
use whitewater_sim::trace::{DiskState, Record, RecordKind};
use whitewater_sim::{FaultEffect, FaultPeriod};

/// What a lane shows of a node. If several begin within one column, the greatest is drawn.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mark {
    #[default]
    Follower,
    Candidate,
    Held,
    DiskFault,
    CutOff,
    Leader,
    LeaderDiskFault,
    LeaderCutOff,
    Paused,
    Down,
}

impl Mark {
    /// The character, its style, and its entry in the legend.
    pub(super) fn appearance(self) -> (char, Style, &'static str) {
        match self {
            Self::Follower => ('-', Style::Dim, "- follower"),
            Self::Candidate => ('c', Style::Plain, "c candidate"),
            Self::Held => ('h', Style::Notice, "h messages held"),
            Self::DiskFault => ('d', Style::Notice, "d disk fault"),
            Self::CutOff => ('~', Style::Notice, "~ cut off"),
            Self::Leader => ('=', Style::Good, "2== leader of term 2"),
            Self::LeaderCutOff => ('#', Style::Notice, "# leader, cut off"),
            Self::LeaderDiskFault => ('D', Style::Notice, "D leader, disk fault"),
            Self::Paused => ('p', Style::Notice, "p paused"),
            Self::Down => ('x', Style::Bad, "x down"),
        }
    }

    pub(super) fn is_leader(self) -> bool {
        matches!(self, Self::Leader | Self::LeaderDiskFault | Self::LeaderCutOff)
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct NodeState {
    process: ProcessState,
    has_disk_fault: bool,
    clog_count: i32,
    is_cut_off: bool,
}

impl NodeState {
    /// Applies a record of this node.
    #[expect(clippy::wildcard_enum_match_arm, reason = "other records change nothing that a lane shows")]
    fn apply(&mut self, record: &Record) {
        self.process.apply(record);
        match record.what {
            RecordKind::Disk(DiskState::Stalled | DiskState::Failing | DiskState::Full) => {
                self.has_disk_fault = true
            }
            RecordKind::Disk(DiskState::Works) => self.has_disk_fault = false,
            _ => {}
        }
    }

    fn mark(&self) -> Mark {
        match self.process.role {
            _ if self.process.is_down => Mark::Down,
            _ if self.process.is_paused => Mark::Paused,
            Role::Leader if self.has_disk_fault => Mark::LeaderDiskFault,
            _ if self.has_disk_fault => Mark::DiskFault,
            Role::Leader if self.is_cut_off || self.clog_count > 0 => Mark::LeaderCutOff,
            Role::Leader => Mark::Leader,
            _ if self.is_cut_off => Mark::CutOff,
            _ if self.clog_count > 0 => Mark::Held,
            Role::Candidate => Mark::Candidate,
            Role::Follower => Mark::Follower,
        }
    }
}

/// A point at which a node's mark or term changes.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Change {
    pub(super) time: Nanos,
    pub(super) is_in_recovery: bool,
    pub(super) mark: Mark,
    pub(super) term: u32,
}

/// Lists the changes of each node, starting with its state at time 0.
pub(super) fn node_changes(
    records: &[Record],
    faults: &[FaultPeriod],
    node_count: usize,
    run_end: Nanos,
) -> Vec<Vec<Change>> {
    let (mut states, mut changes) =
        (vec![NodeState::default(); node_count], vec![vec![Change::default()]; node_count]);
    let (mut links, mut is_in_recovery) = (LinkState::default(), false);
    let mut note_changes = |states: &[NodeState], time, is_in_recovery| {
        for (state, changes) in states.iter().zip(&mut changes) {
            let mark = state.mark();
            let term = state.process.term;
            if changes.last().is_some_and(|last| (last.mark, last.term) != (mark, term)) {
                changes.push(Change { time, is_in_recovery, mark, term });
            }
        }
    };
    // A clog that lasts until the end of the run is never undone.
    let mut clog_edges = clog_edges(faults).into_iter().filter(|(time, ..)| *time < run_end).peekable();
    for (position, record) in records.iter().map(Some).chain([None]).enumerate() {
        while let Some((time, nodes, step)) =
            clog_edges.next_if(|(time, ..)| record.is_none_or(|record| *time < record.time))
        {
            nodes_in_mask(nodes).for_each(|node| states[node.slot()].clog_count += step);
            note_changes(&states, time, is_in_recovery);
        }
        let Some(record) = record else { break };
        states[record.node.slot()].apply(record);
        links.apply(position, record);
        if matches!(record.what, RecordKind::Partitioned(_) | RecordKind::Healed | RecordKind::Settling) {
            states
                .iter_mut()
                .zip(cut_off_nodes(&links, node_count))
                .for_each(|(state, is_cut_off)| state.is_cut_off = is_cut_off);
        }
        is_in_recovery |= record.what == RecordKind::Settling;
        note_changes(&states, record.time, is_in_recovery);
    }
    changes
}

/// The time and nodes of each start (1) and end (-1) of a clog, in order. The records lack the ends that `release` and
/// the recovery check cause.
fn clog_edges(faults: &[FaultPeriod]) -> Vec<(Nanos, u64, i32)> {
    let clogs = faults.iter().filter(|fault| matches!(fault.effect, FaultEffect::Clog(_)));
    let mut edges =
        Vec::from_iter(clogs.flat_map(|clog| [(clog.start, clog.nodes, 1), (clog.end, clog.nodes, -1)]));
    edges.sort_by_key(|(time, ..)| *time);
    edges
}

/// Decides which nodes are drawn as cut off: all but the best connected, if those reach a majority.
fn cut_off_nodes(links: &LinkState, node_count: usize) -> impl Iterator<Item = bool> {
    let mut lost_peers = vec![0_u64; node_count];
    for (from, to) in links.partitions().flat_map(|(_, partition)| partition.cut_links()) {
        lost_peers[from.slot()] |= to.bit();
        lost_peers[to.slot()] |= from.bit();
    }
    let losses = Vec::from_iter(lost_peers.iter().map(|peers| peers.count_ones() as usize));
    let min_loss = losses.iter().copied().min().unwrap_or(0);
    // In a ring every node is equally well connected, and the partition must still show.
    let has_better_side = 2 * min_loss < node_count && losses.iter().any(|loss| *loss > min_loss);
    losses.into_iter().map(move |loss| loss > if has_better_side { min_loss } else { 0 })
}
