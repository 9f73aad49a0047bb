//! What one or more runs have measured.

use crate::model::measure::{Histogram, Measure, Statistic};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use whitewater_check::types::Nanos;

/// A run's value of a [`Statistic`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunValue {
    /// The value.
    pub value: u64,
    /// The run's seed.
    pub seed: u64,
}

/// A campaign keeps each run's values for so many seeds, so that its memory and its reports stay bounded.
const MAX_LISTED_SEEDS: usize = 1_000;

/// The results of one or more runs, apart from their histograms.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MeasureDetails {
    /// The worst run by each measure's extreme, and by each bounded percentile.
    pub worst_runs: BTreeMap<Statistic, RunValue>,
    /// The values of [`Statistic::per_seed`] for the lowest seeds whose runs reached the end of `run_for`.
    pub per_seed: BTreeMap<u64, Vec<(Statistic, u64)>>,
    /// Whether a client of the workload sent a request. Otherwise the absence of outages means nothing.
    pub had_requests: bool,
    /// The longest wait for the first leader that was not measured.
    pub longest_start_up: Nanos,
    /// The number of runs that ended during an outage above the threshold.
    pub unfinished_outages: u64,
}

impl MeasureDetails {
    fn merge(&mut self, other: &Self) {
        for (statistic, run) in &other.worst_runs {
            // Ties go to the lowest seed, so that the order of the runs does not matter.
            let badness = |run: &RunValue| {
                (if statistic.is_low_worse { u64::MAX - run.value } else { run.value }, Reverse(run.seed))
            };
            let worst = self.worst_runs.entry(*statistic).or_insert(*run);
            if badness(run) > badness(worst) {
                *worst = *run;
            }
        }
        for (seed, values) in &other.per_seed {
            self.per_seed.insert(*seed, values.clone());
            if self.per_seed.len() > MAX_LISTED_SEEDS {
                self.per_seed.pop_last();
            }
        }
        self.had_requests |= other.had_requests;
        self.longest_start_up = self.longest_start_up.max(other.longest_start_up);
        self.unfinished_outages += other.unfinished_outages;
    }
}

/// All that one or more runs have measured.
#[derive(Clone, Debug, Default)]
pub struct Measurements {
    /// The values of each requested measure.
    pub histograms: BTreeMap<Measure, Histogram>,
    /// `None` if nothing was requested, or if the results come from a release that kept no details.
    pub details: Option<MeasureDetails>,
}

impl Measurements {
    /// Adds the results of other runs.
    pub fn merge(&mut self, other: &Self) {
        for (measure, histogram) in &other.histograms {
            self.histograms.entry(*measure).or_default().merge(histogram);
        }
        if let Some(details) = &other.details {
            self.details.get_or_insert_default().merge(details);
        }
    }

    /// Returns true if `measure` lists the outages, clients sent requests, and there was no outage.
    #[must_use]
    pub fn is_free_of_outages(&self, measure: Measure) -> bool {
        measure == Measure::Unavailability
            && self.histograms.get(&measure).is_some_and(|outages| outages.count() == 0)
            && self.details.as_ref().is_none_or(|details| details.had_requests)
    }

    /// The run with the worst value of `statistic`.
    #[must_use]
    pub fn worst_run(&self, statistic: Statistic) -> Option<RunValue> {
        self.details.as_ref()?.worst_runs.get(&statistic).copied()
    }
}
