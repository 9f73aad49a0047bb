//! Selects the periods that get lanes of their own: outages, and the faults that the lanes of the nodes do not show.

use std::cmp::Reverse;
use std::ops::Range;
use whitewater_check::observe::Role;
use whitewater_check::types::Nanos;
use whitewater_scenario::plan::Interference;
use whitewater_sim::trace::{DiskState, Record, RecordKind};
use whitewater_sim::{FaultEffect, FaultPeriod};

/// What the `faults` lane shows of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FaultMark {
    Drop,
    Hold,
    Delay,
    Duplicate,
    Throttle,
    SlowLinks,
    SlowDisk,
    Clock,
    Timeout,
    DataLoss,
}

impl FaultMark {
    /// Returns `None` for a fault that has a mark in the lanes of its nodes.
    fn of(effect: &FaultEffect) -> Option<Self> {
        match effect {
            FaultEffect::Crash
            | FaultEffect::Kill
            | FaultEffect::Stop
            | FaultEffect::Pause
            | FaultEffect::Partition(..)
            | FaultEffect::Clog(_)
            | FaultEffect::Disk(
                DiskState::Stalled | DiskState::Failing | DiskState::Full | DiskState::Works,
            ) => None,
            FaultEffect::Intercept(_, interference) | FaultEffect::InterceptClients(_, interference) => {
                Some(match interference {
                    Interference::Drop => Self::Drop,
                    Interference::Hold => Self::Hold,
                    Interference::Delay(_) => Self::Delay,
                    Interference::Duplicate(_) => Self::Duplicate,
                })
            }
            FaultEffect::CutLinks(_) => Some(Self::Drop),
            FaultEffect::Straggle(..) => Some(Self::Delay),
            FaultEffect::Throttle(_) => Some(Self::Throttle),
            FaultEffect::SlowLinks(_) => Some(Self::SlowLinks),
            FaultEffect::SlowDisk => Some(Self::SlowDisk),
            FaultEffect::Drift(_) | FaultEffect::Jump(_) => Some(Self::Clock),
            FaultEffect::Timeout => Some(Self::Timeout),
            FaultEffect::Disk(DiskState::Damaged | DiskState::Wiped) | FaultEffect::Restore => {
                Some(Self::DataLoss)
            }
        }
    }

    /// The character and its entry in the legend.
    pub(super) fn appearance(self) -> (char, &'static str) {
        match self {
            Self::Drop => ('/', "/ messages dropped"),
            Self::Hold => ('h', "h messages held"),
            Self::Delay => ('>', "> delayed"),
            Self::Duplicate => ('&', "& duplicated"),
            Self::Throttle => ('s', "s throttled"),
            Self::SlowLinks => ('l', "l slow links"),
            Self::SlowDisk => ('f', "f slow fsyncs"),
            Self::Clock => ('k', "k clock fault"),
            Self::Timeout => ('t', "t forced timeout"),
            Self::DataLoss => ('w', "w data lost"),
        }
    }
}

/// A fault in the `faults` lane.
#[derive(Clone, Debug)]
pub(super) struct Band {
    pub(super) times: Range<Nanos>,
    pub(super) mark: FaultMark,
}

/// Lists the faults for the `faults` lane. `records` is the outline of the run.
pub(super) fn fault_bands(faults: &[FaultPeriod], records: &[Record]) -> Vec<Band> {
    let first_election = records.iter().find(|record| record.what == RecordKind::Became(Role::Leader));
    // Many scenarios choose their first leader with a timeout, which disturbs nothing and deserves no lane.
    let picks_first_leader = |fault: &FaultPeriod| {
        fault.effect == FaultEffect::Timeout
            && first_election.is_none_or(|election| fault.start <= election.time)
    };
    faults
        .iter()
        .filter(|fault| !picks_first_leader(fault))
        .filter_map(|fault| Some(Band { times: fault.start..fault.end, mark: FaultMark::of(&fault.effect)? }))
        .collect()
}

/// Arranges faults, each with the columns that it covers, in at most `max_lanes` lanes of `width` columns. Kinds of faults
/// share a lane unless they overlap. If the lanes run out, a shorter fault is drawn over a longer one.
pub(super) fn arrange(
    mut spans: Vec<(FaultMark, Range<usize>)>,
    width: usize,
    max_lanes: usize,
) -> Vec<Vec<Option<FaultMark>>> {
    spans.sort_by_key(|(_, columns)| Reverse(columns.len()));
    let mut lanes: Vec<Vec<Option<FaultMark>>> = Vec::new();
    for (mark, columns) in spans {
        let has_room = |lane: &Vec<Option<FaultMark>>| {
            lane[columns.clone()].iter().all(|cell| cell.is_none_or(|other| other == mark))
        };
        let position = lanes.iter().position(has_room).unwrap_or(lanes.len().min(max_lanes - 1));
        if position == lanes.len() {
            lanes.push(vec![None; width]);
        }
        lanes[position][columns].fill(Some(mark));
    }
    lanes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_faults_get_another_lane_or_the_shorter_one_is_drawn_on_top() {
        let spans = [(FaultMark::Clock, 2..3), (FaultMark::Drop, 0..5), (FaultMark::Throttle, 6..8)];
        for (max_lanes, expected) in [(1, &["//k// ss"][..]), (3, &["///// ss", "  k     "])] {
            let draw = |lane: &Vec<Option<FaultMark>>| {
                String::from_iter(lane.iter().map(|cell| cell.map_or(' ', |mark| mark.appearance().0)))
            };
            assert_eq!(Vec::from_iter(arrange(spans.to_vec(), 8, max_lanes).iter().map(draw)), expected);
        }
    }
}
