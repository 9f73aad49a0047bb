//! The order in which a component's seeds run.

use crate::kind::ComponentScenario;
use crate::kind::results::ComponentResults;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_check::exemptions::Exemptions;

/// The seeds of a component, and how to run them.
pub struct SeedPlan<'a> {
    /// The seeds of each scenario in the results, in the same order.
    pub seeds: &'a [SeedRange],
    pub shard: Shard,
    pub threads: usize,
    pub fail_fast: bool,
    pub shrinks: bool,
    pub exemptions: &'a Exemptions,
    /// In a campaign with a time limit: returns true when this component's time is over.
    pub is_out_of_time: Option<&'a (dyn Fn() -> bool + Sync)>,
    pub stop_flag: &'a AtomicBool,
}

/// One run: the position of its scenario in the results, the scenario and the seed.
pub(super) type Job = (usize, ComponentScenario, u64);

struct Row {
    scenario: ComponentScenario,
    started: u64,
    wanted: u64,
    /// Its number of runs under the default budget.
    weight: u64,
}

/// Hands out the seeds that the results have not counted yet.
pub(super) struct Schedule<'a> {
    plan: &'a SeedPlan<'a>,
    rows: Vec<Row>,
}

impl<'a> Schedule<'a> {
    pub(super) fn new(
        plan: &'a SeedPlan<'a>,
        results: &ComponentResults,
        weights: &[(ComponentScenario, u64)],
    ) -> Self {
        let rows = results.scenarios.iter().map(|results| Row {
            scenario: results.scenario,
            started: results.runs.finished(),
            wanted: results.runs.wanted,
            weight: weights
                .iter()
                .find(|(scenario, _)| *scenario == results.scenario)
                .map_or(1, |(_, runs)| *runs),
        });
        Self { plan, rows: rows.collect() }
    }
}

impl Iterator for Schedule<'_> {
    type Item = Job;

    fn next(&mut self) -> Option<Job> {
        let is_out_of_time = self.plan.is_out_of_time.map(|is_out_of_time| is_out_of_time());
        // Every scenario runs at least once, however short the time is.
        let is_due =
            |row: &Row| row.started < row.wanted && (row.started == 0 || is_out_of_time != Some(true));
        let priority = |row: &Row| {
            // With a time limit the seeds do not end, so the scenarios take turns in their usual proportions.
            let progress =
                is_out_of_time.map(|_| (u128::from(row.started) << u64::BITS) / u128::from(row.weight));
            // The runs that wait for the real clock start first, so that the others overlap with them.
            (progress, !row.scenario.info().waits)
        };
        let due_rows = self.rows.iter_mut().enumerate().filter(|(_, row)| is_due(row));
        let (position, row) = due_rows.min_by_key(|(_, row)| priority(row))?;
        let seed = self.plan.shard.seed(self.plan.seeds[position], row.started)?;
        row.started += 1;
        Some((position, row.scenario, seed))
    }
}
