//! The steps of a workload, drawn from a seed.
//!
//! Steps are relative to the current state, so any subset of a script is valid. A script names no file
//! operation, so it still means the same after the store's code has changed.

use crate::disk::Model;
use crate::protocol::{Declarations, Part};
use serde::{Deserialize, Serialize};
use whitewater_machine::Random;
use whitewater_machine::internal::{decimal, mix, seeded_random};

/// The sizes of entries and snapshots: empty, and on each side of a sector and of a page. Large ones are
/// more likely, because only a write of several pages can lose its middle.
const SIZES: [u32; 9] = [0, 16, 100, 700, 1_500, 3_000, 3_000, 6_000, 6_000];

/// With small entries, a flipped bit often hits a header or a checksum.
const SMALL_SIZES: [u32; 2] = [4, 24];

/// The limits for a capsule that was edited by hand.
pub(crate) const MAX_SIZE: u32 = 1 << 20;
const MAX_STEPS: usize = 1_000;

/// For one seed in this many, injected errors come during or soon after a recovery.
const RESTART_PERIOD: u64 = 3;

/// One seed in this many starts just below the limit of an 8-, 16- or 32-bit number.
const HIGH_START_PERIOD: u64 = 5;
const HIGH_TERMS: [u32; 2] = [(1 << 8) - 3, (1 << 16) - 3];
const HIGH_INDEXES: [u32; 3] = [(1 << 8) - 4, (1 << 16) - 4, u32::MAX - 3];

const MAX_BATCH_LEN: u64 = 4;
const MAX_REPLACED_ENTRIES: u64 = 8;

/// The max distance of a snapshot from the end of the log, and of a compaction from its snapshot.
const MAX_SNAPSHOT_DISTANCE: u64 = 3;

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
}

impl Scenario {
    /// Every scenario, the simplest first.
    pub const ALL: [Self; 5] =
        [Self::Crash, Self::SecondCrash, Self::FailedFsync, Self::FullDisk, Self::FlippedBit];

    /// The name under which commands accept it.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Crash => "store/crash",
            Self::SecondCrash => "store/second-crash",
            Self::FailedFsync => "store/failed-fsync",
            Self::FullDisk => "store/full-disk",
            Self::FlippedBit => "store/flipped-bit",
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
        skip: u32,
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
        ahead: u32,
    },
    Sync,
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
}

impl Script {
    /// Draws the script of one run.
    #[must_use]
    pub fn generate(scenario: Scenario, seed: u64, declared: &Declarations) -> Self {
        let mut random = seeded_random(mix(seed, scenario as u64));
        // With few sizes in one workload, new records often line up with stale ones.
        let choices = if scenario == Scenario::FlippedBit { &SMALL_SIZES[..] } else { &SIZES };
        let sizes = Vec::from_iter((0..=random.below(3)).map(|_| random.pick(choices)));
        let mut generator = Generator { random, sizes, declared };
        let is_error = matches!(scenario, Scenario::FailedFsync | Scenario::FullDisk);
        let restarts = scenario == Scenario::SecondCrash || (is_error && seed.is_multiple_of(RESTART_PERIOD));
        let (write_count, later_write_count) = match scenario {
            // Some workloads are long enough to fill several segments, and to replace a snapshot twice.
            Scenario::Crash => (generator.random.pick(&[6, 10, 10, 20]), 0),
            Scenario::SecondCrash => (generator.random.pick(&[3, 6, 10]), 3),
            Scenario::FailedFsync | Scenario::FullDisk if restarts => (4, 1),
            Scenario::FailedFsync | Scenario::FullDisk | Scenario::FlippedBit => (8, 0),
        };
        let (mut steps, later_steps) = (generator.steps(write_count), generator.steps(later_write_count));
        if seed.is_multiple_of(HIGH_START_PERIOD) {
            let turn = (seed / HIGH_START_PERIOD) as usize;
            let (skip, ahead) =
                (HIGH_TERMS[turn % HIGH_TERMS.len()], HIGH_INDEXES[turn % HIGH_INDEXES.len()]);
            steps
                .splice(..0, [Step::Term { skip }, Step::Install { size: generator.snapshot_size(), ahead }]);
        }
        Self { scenario, seed, steps, restarts, model: None, later_steps }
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
        let is_valid = |step: &Step| match step {
            Step::Append { sizes } | Step::Replace { sizes, .. } => {
                (1..=MAX_STEPS).contains(&sizes.len()) && sizes.iter().all(|size| *size <= MAX_SIZE)
            }
            Step::Snapshot { size, .. } | Step::Install { size, .. } => *size <= MAX_SIZE,
            Step::Term { .. } | Step::Vote | Step::Sync => true,
        };
        match self.steps.iter().chain(&self.later_steps).position(|step| !is_valid(step)) {
            Some(position) => {
                Err(format!("step {} needs 1 to {MAX_STEPS} sizes of at most {MAX_SIZE} bytes", position + 1))
            }
            None => Ok(()),
        }
    }
}

struct Generator<'a> {
    random: Random,
    sizes: Vec<u32>,
    declared: &'a Declarations,
}

impl Generator<'_> {
    fn steps(&mut self, write_count: usize) -> Vec<Step> {
        let mut steps = Vec::new();
        for position in 1..=write_count {
            steps.push(self.write());
            // Without a sync in between, several writes are at risk together.
            if position == write_count || !self.random.one_in(4) {
                steps.push(Step::Sync);
            }
        }
        steps
    }

    fn write(&mut self) -> Step {
        loop {
            let (part, step) = match self.random.below(16) {
                0 => (Part::Vote, Step::Term { skip: 0 }),
                1 | 2 => (Part::Vote, Step::Vote),
                3..=5 => {
                    let count = 1 + self.random.below(MAX_REPLACED_ENTRIES) as u32;
                    let mut sizes = self.batch();
                    // A short replacement leaves most of the old records uncovered.
                    sizes.truncate(self.random.pick(&[1, sizes.len()]));
                    (Part::Log, Step::Replace { count, sizes })
                }
                6 | 7 => {
                    let (back, keep) = (self.distance(), self.random.pick(&[0, 0, 1, 2]));
                    (Part::Log, Step::Snapshot { size: self.snapshot_size(), back, keep })
                }
                8 => {
                    // A store that has only a log still compacts it.
                    let part = if self.declared.keeps(Part::Log) { Part::Log } else { Part::Snapshot };
                    (part, Step::Install { size: self.snapshot_size(), ahead: self.distance() })
                }
                _ => (Part::Log, Step::Append { sizes: self.batch() }),
            };
            if self.declared.keeps(part) {
                return step;
            }
        }
    }

    fn batch(&mut self) -> Vec<u32> {
        (0..=self.random.below(MAX_BATCH_LEN)).map(|_| self.random.pick(&self.sizes)).collect()
    }

    /// Several libraries take an empty snapshot for none.
    fn snapshot_size(&mut self) -> u32 {
        self.random.pick(&self.sizes).max(1)
    }

    fn distance(&mut self) -> u32 {
        self.random.below(MAX_SNAPSHOT_DISTANCE + 1) as u32
    }
}
