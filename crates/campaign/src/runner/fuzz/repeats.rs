//! Chooses the runs that are repeated to test determinism: the first seed of each scenario, and one in a hundred others.
//!
//! At the start of a campaign nearly every run is a first seed, so repeating those at once would double the wait for a failure.
//! A job with `estimated_steps` leaves that until all runs have ended, when the repetitions can also share round trips.

use crate::determinism::Difference;
use crate::runner::fuzz::Job;
use crate::summary::Summary;
use whitewater_scenario::draws::mix;

/// One in this many runs is repeated.
const SAMPLE_INTERVAL: u64 = 100;

/// Makes the sample independent of all other random values that are derived from the seed.
const SAMPLE_SALT: u64 = 0x7361_6d70_6c65;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Repetition {
    Never,
    AtOnce,
    Late,
}

impl Repetition {
    pub(super) fn of(job: &Job, seed: u64) -> Self {
        if mix(seed, SAMPLE_SALT).is_multiple_of(SAMPLE_INTERVAL) {
            Self::AtOnce
        } else if seed != job.seeds.first() {
            Self::Never
        } else if job.estimated_steps.is_some() {
            Self::Late
        } else {
            Self::AtOnce
        }
    }
}

/// A first seed that has run once.
#[derive(Clone, Copy, Debug)]
pub(super) struct LateRepeat {
    pub(super) job_index: usize,
    /// `None` if the run was part of an interrupted campaign. The seed then runs twice.
    pub(super) first_digest: Option<u64>,
}

/// No checkpoint holds these, so a resumed campaign makes all its late repetitions again.
#[derive(Debug, Default)]
pub(super) struct LateRepeats {
    pub(super) waiting: Vec<LateRepeat>,
    /// The job index and the result of each finished one.
    pub(super) finished: Vec<(usize, Option<Difference>)>,
}

impl LateRepeats {
    pub(super) fn add_to(&self, summaries: &mut [Summary]) {
        for &(job_index, difference) in &self.finished {
            summaries[job_index].repeated += 1;
            if let Some(difference) = difference {
                summaries[job_index].add_difference(difference);
            }
        }
    }
}
