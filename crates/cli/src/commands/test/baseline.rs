//! The baseline in `test`: whether the suite is compared with one or records one, and the recording itself.

use crate::args::{GlobalArgs, TestArgs};
use crate::campaign::cluster::build_jobs;
use crate::campaign::retry::rerun::rerun;
use crate::error::CliError;
use crate::input::baseline::BaselineSlot;
use crate::input::batches::{PreparedScenario, prepare_scenarios};
use crate::input::load::load_text;
use crate::input::overrides::ScenarioOverrides;
use crate::output::eprint;
use crate::suite::baseline::{EXPECTED_FAILOVER, FAILOVER_PROBE};
use std::slice;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::fuzz::FuzzOptions;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_report::format::{pluralize, printable};
use whitewater_report::internal::{
    BASELINE_SEEDS, Baseline, MAX_TIME_SCALE, MIN_BASELINE_SEEDS, SuiteExt, takes_part_in_baseline,
};
use whitewater_report::test_report::{Suite, TestReport};
use whitewater_scenario::measure::Measure;
use whitewater_sim::run::Settings;
use whitewater_systems::SystemEntry;

/// Enough for a median that one split vote does not move.
const FAILOVER_PROBE_SEEDS: u64 = 7;

/// What a test does about the baseline of its system.
pub(super) enum BaselineUse {
    /// There is none. The file may have those of other systems.
    Absent(Option<BaselineSlot>),
    Compare(Baseline),
    /// The results are added to this baseline, which then replaces the one in the file.
    Record(BaselineSlot, Baseline),
}

impl BaselineUse {
    /// Reads the file, so that a damaged one is reported before anything runs, and is never overwritten.
    pub(super) fn new(
        test_args: &TestArgs,
        global_args: &GlobalArgs,
        system: Option<&SystemEntry>,
        measure_time_scale: impl FnOnce() -> Result<u64, CliError>,
    ) -> Result<Self, CliError> {
        let project_and_system = global_args.project.as_ref().zip(system.filter(|_| !test_args.regressions));
        let Some((project, system)) = project_and_system else {
            if test_args.record_baseline {
                return Err(CliError::usage("--record-baseline needs a Raft to measure")
                    .with_help("name one with `program` or `system` in whitewater.toml"));
            }
            return Ok(Self::Absent(None));
        };
        let slot = BaselineSlot::new(project, system.name);
        Ok(match (slot.read()?, test_args.record_baseline) {
            (None, false) => Self::Absent(Some(slot).filter(BaselineSlot::has_file)),
            (Some(baseline), false) => Self::Compare(baseline),
            // The scenarios that are not selected keep their values, and so their scale.
            (Some(baseline), true) if !test_args.only.is_empty() => Self::Record(slot, baseline),
            (_, true) => Self::Record(slot, Baseline::new(measure_time_scale()?)),
        })
    }

    /// `None` if the baseline's scenarios do not run.
    pub(super) fn time_scale(&self) -> Option<u64> {
        match self {
            Self::Absent(_) => None,
            Self::Compare(baseline) | Self::Record(_, baseline) => Some(baseline.time_scale()),
        }
    }

    /// The number of seeds for each scenario that takes part, if the budget allows `affordable_runs`.
    pub(super) fn runs(&self, affordable_runs: u64) -> u64 {
        match self {
            Self::Absent(_) => 0,
            Self::Compare(_) => affordable_runs,
            // It is recorded rarely, and its size decides what every later test can show.
            Self::Record(..) => BASELINE_SEEDS,
        }
    }

    /// Tells the user, before anything runs, if a recording would be of no use.
    pub(super) fn check_recording(
        &self,
        rows: &[PreparedScenario<'_>],
        affordable_runs: u64,
    ) -> Result<(), CliError> {
        if !matches!(self, Self::Record(..)) {
            return Ok(());
        }
        if !rows.iter().any(|row| row.batch.is_ok() && takes_part_in_baseline(&row.scenario_info)) {
            return Err(CliError::usage("--record-baseline needs a scenario with measures")
                .with_help("select one, as `--only baseline` does"));
        }
        if affordable_runs < MIN_BASELINE_SEEDS {
            eprint(format_args!(
                "warning: a comparison needs {MIN_BASELINE_SEEDS} seeds of each scenario, but this budget allows \
                 {affordable_runs}; compare with a larger --profile or --budget"
            ));
        }
        Ok(())
    }

    pub(super) fn add_to(&self, suite: &mut Suite) {
        match self {
            Self::Absent(None) => {
                suite.add_coverage_gap("performance against a baseline", "record one with --record-baseline");
            }
            Self::Absent(Some(slot)) => suite.add_coverage_gap(
                format!(
                    "performance against a baseline, because the file has none for `{}`",
                    printable(&slot.key)
                ),
                "record one with --record-baseline",
            ),
            Self::Compare(baseline) => suite.compare_with(baseline.clone()),
            Self::Record(..) => {}
        }
    }

    /// Writes the baseline, if that was requested and the results are fit for it.
    pub(super) fn save(self, report: &TestReport, is_filtered: bool) -> Result<(), CliError> {
        let Self::Record(slot, baseline) = self else { return Ok(()) };
        let file = slot.file.display();
        let mut results = report.record.results();
        results.retain(|(subject, summary)| takes_part_in_baseline(subject) && summary.totals.runs > 0);
        if report.interrupted || !report.record.hung.is_empty() || results.is_empty() {
            eprint(format_args!("{file} was not written, because not every run finished"));
        } else if let Some((subject, _)) =
            results.iter().find(|(_, summary)| summary.held < summary.totals.runs)
        {
            // The values of a broken system would let every later version pass.
            let name = printable(&subject.name);
            eprint(format_args!(
                "{file} was not written, because {name} failed; fix that, or list it as a known failure"
            ));
        } else {
            slot.update(|stored| {
                // The scenarios that were not selected keep their values, also those that were recorded meanwhile.
                let mut baseline = stored.filter(|_| is_filtered).unwrap_or(baseline);
                for (subject, summary) in &results {
                    baseline.record(subject, summary);
                }
                baseline
            })?;
            eprint(format_args!(
                "Recorded {} in {file}; commit it",
                pluralize(results.len() as u64, "scenario")
            ));
        }
        Ok(())
    }
}

/// Finds the factor by which the baseline's scenarios must be stretched. A system need not use the scenario's election
/// timeouts, or may add a lease to them, so only its runs can tell.
pub(super) fn measure_time_scale(
    test_args: &TestArgs,
    program: &str,
    systems: &[SystemEntry],
    stop_flag: &AtomicBool,
) -> Result<u64, CliError> {
    let probe = load_text(
        "failover-probe",
        FAILOVER_PROBE,
        &ScenarioOverrides::from_args(&test_args.changes, systems)?,
    )?;
    let command_options = test_args.changes.command_options(program);
    let seeds = SeedRange::new(1, FAILOVER_PROBE_SEEDS);
    // If the system cannot run it, the suite says why.
    let rows =
        prepare_scenarios(slice::from_ref(&probe), seeds, &command_options, systems).unwrap_or_default();
    let options = FuzzOptions {
        settings: Settings::default(),
        threads: test_args.threads.count(),
        shard: Shard::WHOLE,
        named: 0,
    };
    let results = rerun(&build_jobs(&rows, &test_args.folder.report_dir), options, stop_flag);
    let failover =
        results.first().and_then(|result| result.summary.measures.get(&Measure::FailoverTime)?.quantile(50));
    Ok(failover.unwrap_or(0).div_ceil(EXPECTED_FAILOVER).clamp(1, MAX_TIME_SCALE))
}
