//! The steps of a workload.
//!
//! Steps are relative to the current state, so any subset of a script is valid. A script names no file
//! operation, so it still means the same after the store's code has changed.

use crate::disk::Model;
use crate::engine::content::Content;
use crate::protocol::{LARGEST_BYTES as MAX_SIZE, LARGEST_NUMBER, ORDINARY_BYTES};
use serde::{Deserialize, Serialize};
use whitewater_machine::internal::decimal;

/// The limits for a capsule that was edited by hand.
const MAX_STEPS: usize = 1_000;
const MAX_FILLED_ENTRIES: u64 = 20_000;
const MAX_FILLED_BYTES: u64 = 16 << 20;

const MAX_SHORT_STEPS: usize = 44;
const MAX_SHORT_BATCH: u32 = 8;

pub(crate) const CATCH_UP_ENTRIES: u32 = 3;

/// A family of scripts, each with its own seeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Scenario {
    /// A kill or a power failure after any file operation.
    Crash,
    /// The store recovers from a crash, runs on, and crashes again.
    SecondCrash,
    /// One fsync returns an I/O error.
    FailedFsync,
    /// From one call on, there is no space for new data.
    FullDisk,
    /// One bit of the closed store's files is flipped.
    FlippedBit,
    /// Crashes in a store that has had clean restarts, many snapshots and conflicting ones.
    Aged,
    /// Truncations and compactions at and across the ends of segments.
    Segments,
    /// Large values and large batches.
    Values,
    /// Thousands of entries.
    Long,
    /// Many snapshots, before and after a kill inside one, or late compactions.
    Cleanup,
}

impl Scenario {
    /// Every scenario, the simplest first.
    pub const ALL: [Self; 10] = [
        Self::Crash,
        Self::SecondCrash,
        Self::FailedFsync,
        Self::FullDisk,
        Self::FlippedBit,
        Self::Aged,
        Self::Segments,
        Self::Values,
        Self::Long,
        Self::Cleanup,
    ];

    /// The name under which commands accept it.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Crash => "store/crash",
            Self::SecondCrash => "store/second-crash",
            Self::FailedFsync => "store/failed-fsync",
            Self::FullDisk => "store/full-disk",
            Self::FlippedBit => "store/flipped-bit",
            Self::Aged => "store/aged",
            Self::Segments => "store/segments",
            Self::Values => "store/values",
            Self::Long => "store/long",
            Self::Cleanup => "store/cleanup",
        }
    }
}

/// Something that a Raft node asks of its store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum Step {
    /// Enters a new term without voting, after `skip` terms that it has missed.
    Term {
        #[serde(default)]
        skip: u64,
    },
    /// Votes, in a new term if it has voted already.
    Vote,
    /// Appends a batch of entries with these sizes.
    Append {
        sizes: Vec<u32>,
    },
    /// Replaces the last `count` entries with a new leader's.
    Replace {
        count: u32,
        sizes: Vec<u32>,
    },
    /// Takes a snapshot `back` entries before the end of the log, and compacts all but `keep` of its entries.
    Snapshot {
        size: u32,
        back: u32,
        keep: u32,
    },
    /// Installs a leader's snapshot, which ends `ahead` entries after the next index of the log.
    Install {
        size: u32,
        ahead: u64,
    },
    /// Appends one batch with an entry from each of several leaders. If `is_replaced` is set, the next leader replaces
    /// the last entry with one from an earlier term (figure 8).
    CatchUp {
        size: u32,
        is_replaced: bool,
    },
    /// Installs a new leader's snapshot, which ends `back` entries before the end of the log, and conflicts with it.
    Conflict {
        size: u32,
        back: u32,
    },
    /// Appends and syncs `count` entries, `batch` at a time. Their sizes cycle from `size` to `size + spread`. No crash
    /// is tried until the last is synced.
    Fill {
        count: u32,
        batch: u32,
        size: u32,
        spread: u32,
        /// The number of last entries that the first batch replaces.
        #[serde(default)]
        replaces: u32,
    },
    /// Reads `count` entries that end `back` before the end of the log, or as near to that as the log allows.
    Read {
        back: u32,
        count: u32,
    },
    /// Compacts up to an earlier index than the last compaction, as a node does if a leader's snapshot overtakes its own.
    LateCompaction,
    /// Syncs and closes the store, and opens it again.
    Reopen,
    Sync,
}

impl Step {
    /// The max number of entries that it appends.
    pub(crate) fn entry_count(&self) -> u32 {
        match self {
            Self::Append { sizes } | Self::Replace { sizes, .. } => sizes.len() as u32,
            Self::Fill { count, .. } => *count,
            Self::Conflict { .. } => 1,
            Self::CatchUp { .. } => CATCH_UP_ENTRIES + 1,
            Self::Term { .. }
            | Self::Vote
            | Self::Snapshot { .. }
            | Self::Install { .. }
            | Self::Read { .. }
            | Self::LateCompaction
            | Self::Reopen
            | Self::Sync => 0,
        }
    }

    fn largest_size(&self) -> u32 {
        match self {
            Self::Append { sizes } | Self::Replace { sizes, .. } => sizes.iter().copied().max().unwrap_or(0),
            Self::Fill { size, spread, .. } => size.saturating_add(*spread),
            Self::Snapshot { size, .. }
            | Self::Install { size, .. }
            | Self::Conflict { size, .. }
            | Self::CatchUp { size, .. } => *size,
            Self::Term { .. }
            | Self::Vote
            | Self::Read { .. }
            | Self::LateCompaction
            | Self::Reopen
            | Self::Sync => 0,
        }
    }
}

/// A workload, and the faults to try on it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Script {
    /// The kind of fault.
    pub scenario: Scenario,
    /// Decides the data of the entries, and which crash states are drawn.
    #[serde(with = "decimal")]
    pub seed: u64,
    pub(crate) steps: Vec<Step>,
    /// Whether the store first crashes and recovers, so that the scenario's fault comes in its second life.
    #[serde(default)]
    pub(crate) restarts: bool,
    /// The model in which a saved script has failed. Two crashes have too many states to try all models.
    #[serde(default)]
    pub(crate) model: Option<Model>,
    /// The steps after that recovery.
    #[serde(default)]
    pub(crate) later_steps: Vec<Step>,
    /// Whether the data can have any bytes.
    #[serde(default)]
    pub(crate) binary: bool,
    /// Whether kills are also tried between two writes through a mapping.
    #[serde(default)]
    pub(crate) watches_mappings: bool,
    /// Whether a full disk fails only one call.
    #[serde(default)]
    pub(crate) brief_full_disk: bool,
}

impl Script {
    pub(crate) fn new(scenario: Scenario, seed: u64, steps: Vec<Step>) -> Self {
        Self {
            scenario,
            seed,
            steps,
            restarts: false,
            model: None,
            later_steps: Vec::new(),
            binary: false,
            watches_mappings: false,
            brief_full_disk: false,
        }
    }

    pub(crate) fn content(&self) -> Content {
        Content { seed: self.seed, is_binary: self.binary }
    }

    /// Returns true if it has too many crash states, or too large ones, to try those of every step.
    pub(crate) fn is_long(&self) -> bool {
        let is_large =
            |step: &Step| step.entry_count() > MAX_SHORT_BATCH || step.largest_size() > ORDINARY_BYTES;
        self.steps.len() > MAX_SHORT_STEPS || self.steps.iter().any(is_large)
    }

    /// The number of steps.
    #[must_use]
    pub fn step_count(&self) -> usize {
        self.steps.len() + self.later_steps.len()
    }

    pub(crate) fn validate(&self) -> Result<(), String> {
        if self.step_count() > MAX_STEPS {
            return Err(format!("it has {} steps, but at most {MAX_STEPS} are allowed", self.step_count()));
        }
        let (mut filled_entries, mut filled_bytes) = (0, 0);
        for (number, step) in (1..).zip(self.steps.iter().chain(&self.later_steps)) {
            let has_bad_batch = matches!(step, Step::Append { sizes } | Step::Replace { sizes, .. } if !(1..=MAX_STEPS).contains(&sizes.len()));
            if has_bad_batch || step.largest_size() > MAX_SIZE {
                return Err(format!(
                    "step {number} needs 1 to {MAX_STEPS} sizes of at most {MAX_SIZE} bytes"
                ));
            }
            if let Step::Term { skip: distance } | Step::Install { ahead: distance, .. } = *step
                && distance > LARGEST_NUMBER
            {
                return Err(format!("step {number} can skip at most {LARGEST_NUMBER} terms or entries"));
            }
            if let Step::Fill { count, batch, .. } = *step {
                filled_entries += u64::from(count);
                filled_bytes += u64::from(count) * u64::from(step.largest_size());
                if count == 0
                    || batch == 0
                    || filled_entries > MAX_FILLED_ENTRIES
                    || filled_bytes > MAX_FILLED_BYTES
                {
                    return Err(format!(
                        "step {number} needs a `count` and a `batch` above 0, and all fills together at most \
                         {MAX_FILLED_ENTRIES} entries and {MAX_FILLED_BYTES} bytes"
                    ));
                }
            }
        }
        Ok(())
    }
}
