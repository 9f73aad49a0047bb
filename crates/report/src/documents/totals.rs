//! The counts of scenarios and runs in the JSON documents.

use crate::sections::totals::Tally;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use whitewater_campaign::summary::Totals;
use whitewater_scenario::family::Family;

#[derive(Debug, Serialize)]
pub(super) struct SummaryJson {
    scenarios: usize,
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
    pub(crate) impossible: u64,
    pub(crate) markers: BTreeMap<String, u64>,
}

pub(super) fn summary_json(summary_json: Tally) -> SummaryJson {
    let Tally { scenarios, held: passed, violated, unmet, differing: nondeterministic, skipped, unfinished } =
        summary_json;
    SummaryJson { scenarios, held: passed, violated, unmet, nondeterministic, skipped, unfinished }
}

pub(super) fn totals_json(totals_json: &Totals) -> TotalsJson {
    let Totals { runs, steps, events, time, faults, families, commits, markers, stalled, impossible } =
        *totals_json;
    TotalsJson {
        runs,
        steps,
        events,
        time_ns: time,
        faults,
        faults_by_kind: Family::ALL
            .into_iter()
            .map(|family| family.name().to_owned())
            .zip(families)
            .collect(),
        commits,
        stalled,
        impossible,
        markers: markers.iter().map(|(marker, count)| (marker.name().to_owned(), count)).collect(),
    }
}
