//! Runs the variants of a scenario on the same seeds, for `run` and `report`.

use crate::args::{Axis, GlobalArgs, OverrideArgs};
use crate::error::CliError;
use crate::exit::Exit;
use crate::input::batches::{PreparedScenario, load_variant, prepare_scenarios};
use crate::input::limitations::declared_gaps;
use crate::input::load::LoadedScenario;
use crate::input::variants::{VariantChoice, axes, combinations};
use crate::interrupt::keep_partial_results;
use crate::output::eprint;
use crate::output::progress::RunProgress;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::slice;
use std::sync::atomic::{AtomicBool, Ordering};
use whitewater_campaign::run::{RunEvent, RunOptions, run_in_rounds};
use whitewater_campaign::seeds::SeedRange;
use whitewater_report::failure::{TraceMode, all_failure_sections};
use whitewater_report::format::pluralize;
use whitewater_report::subject::CommandOptions;
use whitewater_report::test_report::TestReport;
use whitewater_report::{COMPARED_MEASURES, Comparison, SeedGroups, Variant};
use whitewater_systems::SystemEntry;

/// Enough seeds to tell most differences from noise.
const DEFAULT_SEED_COUNT: u64 = 100;

/// What to compare, and how.
pub(crate) struct ComparisonRequest<'a> {
    pub(crate) changes: &'a OverrideArgs,
    /// The scenario without the overrides of any variant.
    pub(crate) base: &'a LoadedScenario,
    pub(crate) varied: &'a [Axis],
    pub(crate) seeds: Option<SeedRange>,
    pub(crate) command_options: CommandOptions,
    pub(crate) options: RunOptions,
}

/// The results of every variant.
pub(crate) struct ComparedRuns {
    name: String,
    paths: Vec<String>,
    choices: Vec<VariantChoice>,
    groups: Vec<SeedGroups>,
    pub(crate) report: TestReport,
}

impl ComparisonRequest<'_> {
    /// Runs every variant.
    ///
    /// # Errors
    ///
    /// Returns an error, before anything runs, if there are too many variants or one of them cannot run.
    pub(crate) fn run(
        &self,
        global_args: &GlobalArgs,
        systems: &[SystemEntry],
        stop_flag: &AtomicBool,
    ) -> Result<ComparedRuns, CliError> {
        let axes = axes(self.base.scenario.variants(), self.varied);
        let choices = combinations(&axes)?;
        let mut variants = self.load_variants(&choices, global_args, systems)?;
        // The file's variants may replace what it says itself. That has no row in the table, but `test` would judge it too.
        if axes.len() > self.varied.len() {
            variants.extend(self.load_variants(&combinations(self.varied)?, global_args, systems)?);
        }
        let seeds = self.seeds.or(SeedRange::new(1, DEFAULT_SEED_COUNT));
        let mut rows: Vec<PreparedScenario<'_>> = Vec::new();
        for (scenario, options) in &variants {
            rows.extend(prepare_scenarios(slice::from_ref(scenario), seeds, options, systems)?);
        }
        let batches = Vec::from_iter(
            rows.iter().map(|row| row.batch.clone().expect("a named scenario that cannot run is an error")),
        );
        if !global_args.quiet {
            eprint(format_args!(
                "Running {} of {}, {}",
                pluralize(choices.len() as u64, "variant"),
                self.base.file,
                batches[0].seeds
            ));
        }
        let mut groups = Vec::from_iter(batches.iter().map(|batch| SeedGroups::new(batch.seeds)));
        let progress = RefCell::new(RunProgress::new(
            batches.iter().map(|batch| batch.seeds.count()).sum(),
            global_args,
        ));
        let mut on_event = |event: RunEvent<'_>| {
            if let RunEvent::Run { done, total, failed } = event {
                progress.borrow_mut().update(done, total, failed);
            }
        };
        let on_verdict = &mut |variant: usize, verdict: &_| groups[variant].add(verdict);
        let on_wait = &mut |time, run_for| progress.borrow_mut().update_simulated_time(time, run_for);
        keep_partial_results();
        let (summaries, causes) =
            run_in_rounds(&batches, &self.options, stop_flag, &mut on_event, on_verdict, on_wait);
        let gaps = declared_gaps(&rows);
        let mut report =
            TestReport::of_scenarios(rows.into_iter().map(|row| row.scenario_info).collect(), summaries);
        report.causes = causes;
        gaps.iter().for_each(|(what, remedy)| report.add_untested_part(what, remedy));
        report.interrupted = stop_flag.load(Ordering::Relaxed);
        let paths = axes.into_iter().map(|axis| axis.path).collect();
        Ok(ComparedRuns { name: self.base.name.clone(), paths, choices, groups, report })
    }

    /// Loads each variant's scenario, with the options of a command that would run it alone.
    fn load_variants(
        &self,
        choices: &[VariantChoice],
        global_args: &GlobalArgs,
        systems: &[SystemEntry],
    ) -> Result<Vec<(LoadedScenario, CommandOptions)>, CliError> {
        let mut warnings = BTreeSet::from_iter(self.base.warnings().map(|warning| warning.to_string()));
        let mut load = |choice: &VariantChoice| {
            let (mut changes, mut options) = (self.changes.clone(), self.command_options.clone());
            changes.settings.extend_from_slice(&choice.settings);
            changes.varied.clone_from(&choice.settings);
            options.settings.extend_from_slice(&choice.settings);
            let mut variant = load_variant(&self.base.file, &changes, &options.program, systems)?;
            for warning in variant.warnings().map(|warning| warning.to_string()) {
                if !global_args.quiet && warnings.insert(warning.clone()) {
                    eprint(warning);
                }
            }
            variant.scenario.add_measures(&COMPARED_MEASURES);
            if !choice.labels.is_empty() {
                variant.name = format!("{} ({})", self.base.name, choice.labels.join(", "));
            }
            Ok((variant, options))
        };
        choices.iter().map(&mut load).collect()
    }
}

impl ComparedRuns {
    pub(crate) fn comparison(&self) -> Comparison<'_> {
        let results = self.report.record.results().into_iter().zip(&self.choices).zip(&self.groups);
        let variants = results.map(|(((subject, summary), choice), groups)| Variant {
            choices: &choice.labels,
            subject,
            summary,
            groups,
        });
        Comparison::new(&self.name, &self.paths, &self.report, variants)
    }

    pub(crate) fn exit(&self) -> Exit {
        self.report.status().into()
    }

    /// Prints the failures, notes and warnings to standard error, for an output that has room only for the table.
    pub(crate) fn print_failures(&self) {
        match self.failure_text() {
            Some(text) => eprint(text),
            None => {
                self.report.remarks().iter().for_each(|(label, text)| eprint(format_args!("{label}: {text}")))
            }
        }
    }

    /// The failures and the result line, unless all variants have passed.
    pub(crate) fn failure_text(&self) -> Option<String> {
        (self.exit() != Exit::Held).then(|| {
            let mut text = all_failure_sections(&self.report.record.results(), TraceMode::Story);
            text.append(self.report.closing_lines()).to_string().trim().to_owned()
        })
    }
}
