//! The baseline in `test`: whether the suite is compared with one or records one, and the recording itself.

use crate::args::{GlobalArgs, TestArgs};
use crate::campaign::cluster::build_jobs;
use crate::campaign::retry::rerun::rerun;
use crate::error::CliError;
use crate::input::baseline::BaselineSlot;
use crate::input::batches::{PreparedScenario, prepare_scenarios};
use crate::input::load::load_text;
use crate::input::overrides::ScenarioOverrides;
use crate::input::systems::select_system;
use crate::output::eprint;
use crate::suite::baseline::{EXPECTED_FAILOVER, FAILOVER_PROBE, at_pace, clock_scale, original_text};
use std::num::NonZeroU64;
use std::slice;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::fuzz::FuzzOptions;
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::shard::Shard;
use whitewater_report::format::{pluralize, printable};
use whitewater_report::test_report::{Suite, TestReport};
use whitewater_report::{BASELINE_SEEDS, Baseline, MAX_TIME_SCALE, Pace, takes_part_in_baseline};
use whitewater_scenario::measure::Measure;
use whitewater_scenario::plan::EXTERNAL_SYSTEM;
use whitewater_sim::run::Settings;
use whitewater_systems::SystemEntry;

/// Enough for a median that one split vote does not move.
const FAILOVER_PROBE_SEEDS: u64 = 7;

/// Longer schedules would cost too much, unless the system's heartbeats are as much slower.
const MAX_STRETCH_PER_CLOCK_SCALE: u64 = 10;

/// What a test does about the baseline of its system.
pub(super) enum BaselineUse {
    /// There is none. The file may have those of other systems.
    Absent(Option<BaselineSlot>),
    Compare(Baseline),
    Record(BaselineSlot, Pace),
}

impl BaselineUse {
    /// Reads the file, so that a damaged one is reported before anything runs, and is never overwritten.
    pub(super) fn new(
        test_args: &TestArgs,
        global_args: &GlobalArgs,
        system: Option<&SystemEntry>,
        measure_pace: impl FnOnce() -> Result<Pace, CliError>,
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
        let leaves_out_suite_scenario = |baseline: &Baseline| {
            baseline.names().any(|name| original_text(name).is_some() && !test_args.selects(name))
        };
        Ok(match (slot.read()?.map(without_outdated_scenarios), test_args.record_baseline) {
            (None, false) => Self::Absent(Some(slot).filter(BaselineSlot::has_file)),
            (Some(baseline), false) => Self::Compare(baseline),
            // The scenarios that are not selected keep their values, and so their pace.
            (Some(baseline), true) if leaves_out_suite_scenario(&baseline) => {
                Self::Record(slot, baseline.pace())
            }
            (_, true) => Self::Record(slot, measure_pace()?),
        })
    }

    /// `None` if the baseline's scenarios do not run.
    pub(super) fn pace(&self) -> Option<Pace> {
        match self {
            Self::Absent(_) => None,
            Self::Compare(baseline) => Some(baseline.pace()),
            Self::Record(_, pace) => Some(*pace),
        }
    }

    /// The number of seeds for each scenario that takes part. It ignores the budget, which must not change the result.
    pub(super) fn runs(&self) -> u64 {
        self.pace().map_or(0, |_| BASELINE_SEEDS)
    }

    /// Tells the user, before anything runs, if a recording would be of no use.
    pub(super) fn check_recording(&self, rows: &[PreparedScenario<'_>]) -> Result<(), CliError> {
        if !matches!(self, Self::Record(..)) {
            return Ok(());
        }
        if !rows.iter().any(|row| row.batch.is_ok() && takes_part_in_baseline(&row.scenario_info)) {
            return Err(CliError::usage("--record-baseline needs a scenario with measures")
                .with_help("select one, as `--only baseline` does"));
        }
        Ok(())
    }

    pub(super) fn add_to(&self, suite: &mut Suite, is_left_out: impl Fn(&str) -> bool) {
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
            Self::Compare(baseline) => {
                let left_out = baseline.names().filter(|name| is_left_out(name)).map(str::to_owned).collect();
                suite.compare_with(baseline.clone(), left_out);
            }
            Self::Record(..) => {}
        }
    }

    /// Writes the baseline, if that was requested and the results are fit for it.
    pub(super) fn save(
        self,
        report: &TestReport,
        is_left_out: impl Fn(&str) -> bool,
    ) -> Result<(), CliError> {
        let Self::Record(slot, pace) = self else { return Ok(()) };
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
        } else if results.iter().any(|(_, summary)| summary.totals.runs < BASELINE_SEEDS) {
            let message =
                format!("{file} was not written, because it needs {BASELINE_SEEDS} seeds of each scenario");
            return Err(CliError::usage(message).with_help("record without --for and --shard"));
        } else {
            let mut worse = Vec::new();
            slot.update(|stored| {
                let mut baseline = Baseline::new(pace);
                if let Some(stored) = stored.map(without_outdated_scenarios) {
                    worse = report.describe_worse_than(&stored, pace);
                    // These keep their values, also those that were recorded meanwhile.
                    baseline.keep_from(&stored, is_left_out);
                }
                for (subject, summary) in &results {
                    baseline.record(subject, summary, original_text(&subject.file));
                }
                baseline
            })?;
            for change in worse {
                eprint(format_args!("Recorded a worse value: {change}"));
            }
            eprint(format_args!(
                "Recorded {} in {file}; commit it",
                pluralize(results.len() as u64, "scenario")
            ));
        }
        Ok(())
    }
}

/// A scenario that a newer suite has changed needs no baseline yet, like one that it has added.
fn without_outdated_scenarios(mut baseline: Baseline) -> Baseline {
    baseline.drop_outdated(original_text);
    baseline
}

/// Finds the factor by which the baseline's scenarios must be stretched. A system need not use the scenario's election
/// timeouts, or may add a lease to them, so only its runs can tell.
pub(super) fn measure_pace(
    test_args: &TestArgs,
    program: &str,
    systems: &[SystemEntry],
    stop_flag: &AtomicBool,
) -> Result<Pace, CliError> {
    let system = select_system(&test_args.changes, systems)?;
    let clock_scale = if system.name == EXTERNAL_SYSTEM { clock_scale() } else { 1 };
    let pace_of = |time_scale: u64| Pace {
        time_scale: time_scale.clamp(1, MAX_TIME_SCALE),
        clock_scale: NonZeroU64::new(clock_scale),
    };
    let probe = load_text(
        "failover-probe",
        &at_pace(FAILOVER_PROBE, pace_of(clock_scale), system),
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
    let failover = results
        .first()
        .and_then(|result| result.summary.measures.histograms.get(&Measure::FailoverTime)?.quantile(50));
    let stretch = failover.map_or(clock_scale, |failover| failover.div_ceil(EXPECTED_FAILOVER));
    Ok(pace_of(stretch.min(MAX_STRETCH_PER_CLOCK_SCALE * clock_scale)))
}
