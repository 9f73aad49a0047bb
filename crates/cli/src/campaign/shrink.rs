//! Shrinks a capsule (saved failing run), and keeps its file updated with the smallest run found
//! so far. The search itself is in `whitewater_campaign::shrink`.

use crate::atomic_file::write;
use crate::error::CliError;
use crate::input::load::{LoadedScenario, load_file};
use crate::output::eprint;
use crate::output::print_error;
use crate::program::{CAMPAIGN_SHRINK_TIME_LIMIT, with_time_limit};
use crate::replay::capsule::into_capsule;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use whitewater_campaign::MAX_EVENTS_RECORDED_WHOLE;
use whitewater_campaign::batch::{Overrides, RunnerFactory};
use whitewater_campaign::capsule::{shrunk_capsule, small_capsule};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::replay::replay as replay_plan;
use whitewater_campaign::shrink::{
    FailingCase, FailingRunSize, ShrinkOptions, ShrinkResult, needed_faults_with, shrink_with,
};
use whitewater_check::exemptions::Exemptions;
use whitewater_check::property::Property;
use whitewater_report::shrunk::summarize;
use whitewater_report::subject::shell_quote;
use whitewater_scenario::plan::{EXTERNAL_SYSTEM, Plan};
use whitewater_scenario::scenario::capsule::{RecordedFailure, ShrunkFrom};
use whitewater_systems::SystemEntry;

/// The number of simulated steps to spend on shrinking a campaign's most severe failure.
pub(crate) const WORST_FAILURE_STEP_BUDGET: u64 = 4_000_000;

/// If the most severe failure still has more steps than this after shrinking, it is shrunk again
/// with a larger budget.
const MAX_READABLE_STEPS: u32 = 300;
const SECOND_ATTEMPT_BUDGET_FACTOR: u64 = 10;

/// Divides the shrinking budget for every failure but the most severe, since they are usually
/// symptoms of the same bug.
const OTHER_FAILURES_BUDGET_DIVISOR: u64 = 25;

/// Divides the shrinking budget for an external program, which is slower than an in-process
/// system.
const EXTERNAL_PROGRAM_BUDGET_DIVISOR: u64 = 20;

/// The minimum shrinking budget in steps. With less, one pass over a run of a few hundred steps
/// would not finish.
const MIN_STEP_BUDGET: u64 = 60_000;

/// Shrinks the capsule (saved failing run) of a failure group, unless the capsule is already
/// shrunk.
///
/// # Errors
///
/// Returns an error if the capsule cannot be written.
pub(crate) fn shrink_failure_group(
    group: &mut FailureGroup,
    is_worst_failure: bool,
    program: &str,
    systems: &[SystemEntry],
    threads: usize,
    stop_flag: &AtomicBool,
) -> std::io::Result<()> {
    let file =
        group.capsule.clone().filter(|_| !group.is_unmet_expectation() && !stop_flag.load(Ordering::Relaxed));
    // Shrinking keeps a record of every message, so the memory of a campaign would grow with the length of its runs.
    if let Some(file) = file.as_ref().filter(|_| u64::from(group.step) >= MAX_EVENTS_RECORDED_WHOLE) {
        eprint(format_args!(
            "note: the run is too long to shrink at once; `{program} shrink {}` does that",
            shell_quote(file)
        ));
        return Ok(());
    }
    let capsule = file.as_ref().and_then(|file| {
        ShrinkableCapsule::read(Path::new(file), program, systems).map_err(print_error).ok()
    });
    let Some(capsule) = capsule.filter(|capsule| capsule.shrunk_from.is_none()) else { return Ok(()) };
    let budget = if is_worst_failure {
        WORST_FAILURE_STEP_BUDGET
    } else {
        WORST_FAILURE_STEP_BUDGET / OTHER_FAILURES_BUDGET_DIVISOR
    };
    let budget = if capsule.plan.system.name == EXTERNAL_SYSTEM {
        (budget / EXTERNAL_PROGRAM_BUDGET_DIVISOR).max(MIN_STEP_BUDGET)
    } else {
        budget
    };
    group.shrunk = capsule
        .shrink(&ShrinkOptions { budget, threads }, is_worst_failure, CAMPAIGN_SHRINK_TIME_LIMIT, stop_flag)?
        .as_ref()
        .map(summarize);
    Ok(())
}

/// Returns the options for a second shrinking attempt with a larger budget, or `None` if the first
/// attempt already made the run short enough to read.
pub(crate) fn second_attempt_options(
    first_options: &ShrinkOptions,
    shrunk_size: FailingRunSize,
) -> Option<ShrinkOptions> {
    (shrunk_size.steps > MAX_READABLE_STEPS).then_some(ShrinkOptions {
        budget: first_options.budget * SECOND_ATTEMPT_BUDGET_FACTOR,
        ..*first_options
    })
}

/// Returns true if shrinking reduced the number of steps, faults or nodes.
fn is_smaller(ShrinkResult { from: before, to: after, .. }: &ShrinkResult) -> bool {
    after.steps < before.steps || after.faults < before.faults || after.nodes < before.nodes
}

/// A capsule (saved failing run) that has been loaded and replayed, and is ready for shrinking.
pub(crate) struct ShrinkableCapsule<'a> {
    path: &'a Path,
    /// The contents of the file before shrinking.
    pub(crate) text: String,
    plan: Plan,
    pub(crate) property: Property,
    /// The step at which the violation is detected.
    violation_step: u64,
    runner_factory: RunnerFactory,
    exemptions: Exemptions,
    /// Whether a replay is identical to the recorded run.
    pub(crate) reproduces: bool,
    pub(crate) is_unmet_expectation: bool,
    /// The run that first found the failure. `Some` only if the file has already been shrunk.
    pub(crate) shrunk_from: Option<ShrunkFrom>,
    schema_path: Option<String>,
}

impl<'a> ShrinkableCapsule<'a> {
    fn read(path: &'a Path, program: &str, systems: &[SystemEntry]) -> Result<Self, CliError> {
        Self::new(load_file(path, None)?, path, program, systems)
    }

    /// Replays the saved run in `loaded_scenario` to see whether it reproduces. Shrunk versions of the run will
    /// be written to `path`.
    pub(crate) fn new(
        loaded_scenario: LoadedScenario,
        path: &'a Path,
        program: &str,
        systems: &[SystemEntry],
    ) -> Result<Self, CliError> {
        let exemptions = loaded_scenario.scenario.exemptions().clone();
        let text = loaded_scenario.scenario.text().to_owned();
        let capsule = into_capsule(loaded_scenario, true, program)?;
        let overrides = Overrides::default();
        let batch = capsule.prepare_run(&overrides, program, systems)?;
        let replay_result = replay_plan(&batch, &capsule.failure, capsule.step_digests.as_ref());
        let (runner_factory, reproduces) =
            (batch.runner, replay_result.is_ok_and(|replay_result| replay_result.is_identical()));
        let plan = capsule.loaded_scenario.scenario.plan(capsule.seed);
        let schema_path = capsule.loaded_scenario.scenario.schema().map(str::to_owned);
        let is_unmet_expectation = capsule.failure.is_unmet_expectation();
        let RecordedFailure { property, step, shrunk_from, .. } = capsule.failure;
        Ok(Self {
            path,
            text,
            plan,
            property,
            violation_step: step,
            runner_factory,
            exemptions,
            reproduces,
            is_unmet_expectation,
            shrunk_from,
            schema_path,
        })
    }

    pub(crate) fn file(&self) -> String {
        self.path.display().to_string()
    }

    /// Shrinks the run, writing each improvement to the file. If the file was already shrunk, it is
    /// replaced only at the end, and only by a smaller run.
    pub(crate) fn shrink(
        &self,
        options: &ShrinkOptions,
        may_shrink_twice: bool,
        time_limit: Duration,
        stop_flag: &AtomicBool,
    ) -> std::io::Result<Option<ShrinkResult>> {
        let failing_case =
            FailingCase { plan: self.plan.clone(), property: self.property, runner: self.runner_factory };
        let mut save_result = Ok(());
        let shrunk_from = self.original_run();
        let mut on_improvement = |plan: &Plan| {
            if save_result.is_ok() && self.shrunk_from.is_none() {
                save_result = self.save(plan, &shrunk_from);
            }
        };
        let shrink_result = with_time_limit(time_limit, &self.plan.system.name, stop_flag, |stop_flag| {
            let first_result =
                shrink_with(&failing_case, &self.exemptions, options, stop_flag, &mut on_improvement)?;
            // The second attempt starts again from the unshrunk run, so its intermediate results must not be
            // saved.
            let second_options = second_attempt_options(options, first_result.to)
                .filter(|_| may_shrink_twice && !stop_flag.load(Ordering::Relaxed));
            let second_result = second_options.and_then(|options| {
                shrink_with(&failing_case, &self.exemptions, &options, stop_flag, &mut |_| ())
            });
            Some(
                second_result
                    .filter(|second_result| second_result.cost() < first_result.cost())
                    .unwrap_or(first_result),
            )
        });
        save_result?;
        let Some(shrink_result) = shrink_result else { return Ok(None) };
        let shrunk_from =
            ShrunkFrom { faults: shrunk_from.faults.max(shrink_result.from.faults as u64), ..shrunk_from };
        let (schema_path, exemptions) = (self.schema_path.as_deref(), &self.exemptions);
        // There is no file text if the shrunk run no longer fails when it is recorded. That can happen when
        // an external program prints extra lines, which the next run then reads as its own.
        let text = (self.shrunk_from.is_none() || is_smaller(&shrink_result)).then(|| {
            shrunk_capsule(
                &shrink_result,
                self.property,
                self.runner_factory,
                &shrunk_from,
                schema_path,
                exemptions,
            )
        });
        if let Some(text) = text.flatten() {
            write(self.path, &text)?;
            return Ok(Some(shrink_result));
        }
        if self.shrunk_from.is_none() {
            write(self.path, &self.text)?;
        }
        let needed_faults = needed_faults_with(&failing_case, exemptions);
        Ok(Some(ShrinkResult {
            plan: failing_case.plan,
            to: shrink_result.from,
            needs: needed_faults,
            ..shrink_result
        }))
    }

    /// Returns the scenario, seed and size of the failing run before any shrinking.
    fn original_run(&self) -> ShrunkFrom {
        self.shrunk_from.clone().unwrap_or_else(|| ShrunkFrom {
            scenario: self.plan.name.clone(),
            seed: self.plan.seed,
            steps: self.violation_step,
            faults: 0,
            nodes: u64::from(self.plan.nodes),
        })
    }

    fn save(&self, plan: &Plan, shrunk_from: &ShrunkFrom) -> std::io::Result<()> {
        let schema_path = self.schema_path.as_deref();
        let text = small_capsule(
            plan,
            self.property,
            self.runner_factory,
            shrunk_from,
            schema_path,
            &self.exemptions,
        );
        text.map_or(Ok(()), |text| write(self.path, &text))
    }
}
