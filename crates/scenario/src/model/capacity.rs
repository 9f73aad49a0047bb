//! Sizes, rates and processing times: a scenario's `capacity`, and its measures.

use crate::model::bound::Bound;
use whitewater_check::types::Nanos;

/// A scenario's `capacity`, with every random value sampled. Sizes are in bytes, and rates in bytes per second.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CapacityPlan {
    /// The size of the command in each entry.
    pub command_size: u64,
    /// The size of a snapshot.
    pub state_size: u64,
    /// The rate of each direction of each link, if it is limited.
    pub link_rate: Option<u64>,
    /// How much may wait behind the message that a link is transmitting.
    pub link_buffer: u64,
    /// Whether a message without data passes the data that waits on its link, unless the network is ordered.
    pub overtaking: bool,
    /// The rate of each disk, if it is limited.
    pub disk_rate: Option<u64>,
    /// The time to apply one entry.
    pub apply_time: Nanos,
    /// The time to take a snapshot.
    pub snapshot_time: Nanos,
    /// The time to restore a snapshot, without that of the disk.
    pub restore_time: Nanos,
    /// What to measure.
    pub measures: Vec<CapacityMeasure>,
    /// The bounds on percentiles of the measures, which each run must meet.
    pub bounds: Vec<(CapacityMeasure, u8, Bound)>,
}

impl Default for CapacityPlan {
    fn default() -> Self {
        Self {
            command_size: 100,
            state_size: 1 << 20,
            link_rate: None,
            link_buffer: 64 << 20,
            overtaking: true,
            disk_rate: None,
            apply_time: 0,
            snapshot_time: 0,
            restore_time: 0,
            measures: Vec::new(),
            bounds: Vec::new(),
        }
    }
}

/// A measure that needs `capacity`. [`Measure`](crate::model::measure::Measure) cannot get more variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum CapacityMeasure {
    /// For how long a running member was behind.
    CatchUpTime,
    /// What one direction of a link has carried.
    LinkBytes,
    /// The longest queue of one direction of a link.
    LinkQueue,
}

impl CapacityMeasure {
    pub(crate) const ALL: [Self; 3] = [Self::CatchUpTime, Self::LinkBytes, Self::LinkQueue];

    /// The name in scenario files.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::CatchUpTime => "catch_up_time",
            Self::LinkBytes => "link_bytes",
            Self::LinkQueue => "link_queue",
        }
    }

    pub(crate) fn description(self) -> &'static str {
        match self {
            Self::CatchUpTime => {
                "Periods in which a running member is more than a max election timeout behind. Needs `capacity`."
            }
            Self::LinkBytes => {
                "Bytes sent on each direction of each link, including those that still wait for it. Needs `capacity`."
            }
            Self::LinkQueue => "The most bytes queued on each direction of each link. Needs `capacity`.",
        }
    }
}
