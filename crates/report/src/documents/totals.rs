//! The counts of scenarios and runs in the JSON documents.

use crate::sections::totals::Tally;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use whitewater_campaign::summary::Totals;
use whitewater_scenario::family::Family;

#[derive(Debug, Serialize)]
pub(super) struct ScenarioCountsJson {
    scenarios: usize,
    /// The number of scenarios that passed.
    held: usize,
    violated: usize,
    unmet: usize,
    nondeterministic: usize,
    skipped: usize,
    unfinished: usize,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct TotalsJson {
    pub(crate) runs: u64,
    pub(crate) steps: u64,
    pub(crate) events: u64,
    pub(crate) time_ns: u64,
    pub(crate) faults: u64,
    pub(crate) faults_by_kind: BTreeMap<String, u64>,
    pub(crate) commits: u64,
    pub(crate) stalled: u64,
    /// The number of runs in which a permanent fault made recovery impossible.
    pub(crate) impossible: u64,
    /// How often the runs reached each coverage marker (a named situation of interest), by name.
    pub(crate) markers: BTreeMap<String, u64>,
}

pub(super) fn scenario_counts_json(tally: Tally) -> ScenarioCountsJson {
    let Tally { scenarios, held: passed, violated, unmet, differing: nondeterministic, skipped, unfinished } =
        tally;
    ScenarioCountsJson { scenarios, held: passed, violated, unmet, nondeterministic, skipped, unfinished }
}

pub(super) fn totals_json(totals: &Totals) -> TotalsJson {
    let Totals {
        runs,
        steps,
        events,
        time,
        faults,
        families: faults_by_family,
        commits,
        markers: coverage_marker_counts,
        stalled: stalled_runs,
        impossible: unrecoverable_runs,
    } = *totals;
    TotalsJson {
        runs,
        steps,
        events,
        time_ns: time,
        faults,
        faults_by_kind: Family::ALL
            .into_iter()
            .map(|family| family.name().to_owned())
            .zip(faults_by_family)
            .collect(),
        commits,
        stalled: stalled_runs,
        impossible: unrecoverable_runs,
        markers: coverage_marker_counts
            .named_counts()
            .map(|(name, count)| (name.to_owned(), count))
            .collect(),
    }
}
