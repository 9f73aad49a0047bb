//! How many of a script's crash states are tried.

use crate::disk::Model;
use crate::engine::script::Scenario;

/// The work for one session of a large workload, in recoveries of a small folder.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Budget {
    pub(crate) kills: u64,
    /// For each model.
    pub(crate) power_failures: u64,
}

/// How much of a script's crash states to try.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Effort {
    /// The max number of losses of each kind at one point.
    pub(crate) losses: usize,
    /// About how many points of one session get a power failure. Every point gets a kill.
    pub(crate) points: u64,
    /// The max number of first crashes that a second session follows.
    pub(crate) restarts: usize,
    /// The max number of calls that fail, each in a session of its own.
    pub(crate) faults: usize,
    pub(crate) flips: usize,
    pub(crate) strongest_model: Model,
    /// Whether the first of two crashes is known to be in the last step before it.
    pub(crate) is_script_cut: bool,
    /// If set, only crashes in this many last steps are tried, and the latest come first.
    pub(crate) last_steps: Option<usize>,
    /// If set, it replaces `losses` and `points`.
    pub(crate) budget: Option<Budget>,
}

impl Effort {
    /// For a seed. Many workloads find more than many states of one.
    pub(crate) const SAMPLE: Self = Self {
        losses: 3,
        points: 100,
        restarts: 4,
        faults: 6,
        flips: 100,
        strongest_model: Model::Posix,
        is_script_cut: false,
        last_steps: None,
        budget: None,
    };

    /// For a first crash in the last step. Other runs have tried its torn pages.
    pub(crate) const ROTATION: Self =
        Self { strongest_model: Model::InOrder, is_script_cut: true, ..Self::SAMPLE };

    pub(crate) fn for_seed(scenario: Scenario) -> Self {
        let (kills, power_failures) = match scenario {
            Scenario::Crash
            | Scenario::SecondCrash
            | Scenario::FailedFsync
            | Scenario::FullDisk
            | Scenario::FlippedBit
            | Scenario::Cleanup => return Self::SAMPLE,
            Scenario::Aged => (16, 6),
            Scenario::Segments => (100, 12),
            Scenario::Values | Scenario::Long => (6, 4),
        };
        Self { budget: Some(Budget { kills, power_failures }), ..Self::SAMPLE }
    }

    /// For a saved script, which is short.
    pub(crate) const THOROUGH: Self = Self {
        losses: 16,
        points: u64::MAX,
        restarts: 32,
        faults: 64,
        flips: 600,
        strongest_model: Model::Sectors,
        is_script_cut: true,
        last_steps: None,
        budget: None,
    };
}
