//! Shrinks a capsule and stores the smallest one so far. `whitewater_campaign::shrink` does the search.

use crate::atomic_file::write;
use crate::error::Error;
use crate::input::load::{LoadedScenario, load_file};
use crate::output::print_error;
use crate::program::{CAMPAIGN_SHRINK_TIME, with_time_limit};
use crate::replay::capsule::into_capsule;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use whitewater_campaign::batch::{Overrides, RunnerFactory};
use whitewater_campaign::capsule::{shrunk_capsule_with, small_capsule_with};
use whitewater_campaign::group::FailureGroup;
use whitewater_campaign::replay::replay as replay_plan;
use whitewater_campaign::shrink::{
    FailingCase, RunSize, ShrinkOptions, ShrinkResult, needed_faults_with, shrink_with,
};
use whitewater_check::exemptions::Exemptions;
use whitewater_check::property::Property;
use whitewater_report::shrunk::summarize;
use whitewater_scenario::plan::{EXTERNAL_SYSTEM, Plan};
use whitewater_scenario::scenario::capsule::{RecordedFailure, ShrunkFrom};
use whitewater_systems::SystemEntry;

/// The step budget for shrinking a campaign's worst failure.
pub(crate) const WORST_FAILURE_BUDGET: u64 = 4_000_000;

/// If the worst failure still has more steps than this, it is shrunk again with a larger budget.
const READABLE_STEPS: u32 = 300;
const SECOND_BUDGET_FACTOR: u64 = 10;

/// Divides the budget for the other failures, which are usually symptoms of the same bug.
const OTHER_FAILURES_DIVISOR: u64 = 25;

/// Divides the budget for an external program, which is slower.
const PROGRAM_DIVISOR: u64 = 20;

/// The minimum budget. With less, even one shrinking pass over a few hundred steps would not finish.
const MIN_BUDGET: u64 = 60_000;

/// Shrinks the capsule of a group of failures, unless it is already shrunk.
///
/// # Errors
///
/// If the capsule cannot be written.
pub(crate) fn shrink_group(
    group: &mut FailureGroup,
    is_worst: bool,
    program: &str,
    systems: &[SystemEntry],
    threads: usize,
    stop: &AtomicBool,
) -> std::io::Result<()> {
    let file =
        group.capsule.clone().filter(|_| !group.is_unmet_expectation() && !stop.load(Ordering::Relaxed));
    let capsule = file
        .as_ref()
        .and_then(|file| Capsule::read(Path::new(file), program, systems).map_err(print_error).ok());
    let Some(capsule) = capsule.filter(|capsule| capsule.shrunk_from.is_none()) else { return Ok(()) };
    let budget = if is_worst { WORST_FAILURE_BUDGET } else { WORST_FAILURE_BUDGET / OTHER_FAILURES_DIVISOR };
    let budget = if capsule.plan.system.name == EXTERNAL_SYSTEM {
        (budget / PROGRAM_DIVISOR).max(MIN_BUDGET)
    } else {
        budget
    };
    group.shrunk = capsule
        .shrink(&ShrinkOptions { budget, threads }, is_worst, CAMPAIGN_SHRINK_TIME, stop)?
        .as_ref()
        .map(summarize);
    Ok(())
}

/// The limits for a second attempt on the worst failure, if the first has left it too long.
pub(crate) fn second_attempt(first: &ShrinkOptions, result: RunSize) -> Option<ShrinkOptions> {
    (result.steps > READABLE_STEPS)
        .then_some(ShrinkOptions { budget: first.budget * SECOND_BUDGET_FACTOR, ..*first })
}

/// Returns true if the run became smaller.
fn is_smaller(ShrinkResult { from: before, to: after, .. }: &ShrinkResult) -> bool {
    after.steps < before.steps || after.faults < before.faults || after.nodes < before.nodes
}

/// A capsule that was read from a file.
pub(crate) struct Capsule<'a> {
    path: &'a Path,
    /// The capsule before shrinking.
    pub(crate) text: String,
    plan: Plan,
    pub(crate) property: Property,
    /// The step at which the violation is detected.
    step: u64,
    runner: RunnerFactory,
    exemptions: Exemptions,
    /// Whether a replay is identical to the recorded run.
    pub(crate) reproduces: bool,
    pub(crate) is_unmet_expectation: bool,
    /// The original run, if the capsule was already shrunk.
    shrunk_from: Option<ShrunkFrom>,
    schema: Option<String>,
}

impl<'a> Capsule<'a> {
    fn read(path: &'a Path, program: &str, systems: &[SystemEntry]) -> Result<Self, Error> {
        Self::new(load_file(path, None)?, path, program, systems)
    }

    /// Replays `loaded`. Smaller versions of it will be written to `path`.
    pub(crate) fn new(
        loaded: LoadedScenario,
        path: &'a Path,
        program: &str,
        systems: &[SystemEntry],
    ) -> Result<Self, Error> {
        let exemptions = loaded.scenario.exemptions().clone();
        let text = loaded.scenario.text().to_owned();
        let capsule = into_capsule(loaded, true, program)?;
        let overrides = Overrides::default();
        let batch = capsule.batch(&overrides, program, systems)?;
        let replayed = replay_plan(&batch, &capsule.failure, capsule.ladder.as_ref());
        let (runner, reproduces) = (batch.runner, replayed.is_ok_and(|replayed| replayed.is_identical()));
        let plan = capsule.loaded.scenario.plan(capsule.seed);
        let schema = capsule.loaded.scenario.schema().map(str::to_owned);
        let is_unmet_expectation = capsule.failure.is_unmet_expectation();
        let RecordedFailure { property, step, shrunk_from, .. } = capsule.failure;
        Ok(Self {
            path,
            text,
            plan,
            property,
            step,
            runner,
            exemptions,
            reproduces,
            is_unmet_expectation,
            shrunk_from,
            schema,
        })
    }

    pub(crate) fn file(&self) -> String {
        self.path.display().to_string()
    }

    /// Shrinks the run and stores the smallest capsule so far. A capsule that was already shrunk is only replaced if
    /// the result is smaller.
    pub(crate) fn shrink(
        &self,
        options: &ShrinkOptions,
        may_retry: bool,
        time_limit: Duration,
        stop: &AtomicBool,
    ) -> std::io::Result<Option<ShrinkResult>> {
        let case = FailingCase { plan: self.plan.clone(), property: self.property, runner: self.runner };
        let mut save_result = Ok(());
        let shrunk_from = self.origin();
        let mut on_improvement = |plan: &Plan| {
            if save_result.is_ok() && self.shrunk_from.is_none() {
                save_result = self.save(plan, &shrunk_from);
            }
        };
        let shrunk = with_time_limit(time_limit, &self.plan.system.name, stop, |stop| {
            let first = shrink_with(&case, &self.exemptions, options, stop, &mut on_improvement)?;
            // The second attempt starts over, so its intermediate plans must not replace the capsule.
            let retry_options =
                second_attempt(options, first.to).filter(|_| may_retry && !stop.load(Ordering::Relaxed));
            let second = retry_options
                .and_then(|options| shrink_with(&case, &self.exemptions, &options, stop, &mut |_| ()));
            Some(second.filter(|second| second.cost() < first.cost()).unwrap_or(first))
        });
        save_result?;
        let Some(shrunk) = shrunk else { return Ok(None) };
        let shrunk_from =
            ShrunkFrom { faults: shrunk_from.faults.max(shrunk.from.faults as u64), ..shrunk_from };
        let (schema, exemptions) = (self.schema.as_deref(), &self.exemptions);
        // There is no text if the result does not fail again, as when a program's extra output spills into the next run.
        let text = (self.shrunk_from.is_none() || is_smaller(&shrunk)).then(|| {
            shrunk_capsule_with(&shrunk, self.property, self.runner, &shrunk_from, schema, exemptions)
        });
        if let Some(text) = text.flatten() {
            write(self.path, &text)?;
            return Ok(Some(shrunk));
        }
        if self.shrunk_from.is_none() {
            write(self.path, &self.text)?;
        }
        let needs = needed_faults_with(&case, exemptions);
        Ok(Some(ShrinkResult { plan: case.plan, to: shrunk.from, needs, ..shrunk }))
    }

    /// The run from which the capsule was shrunk.
    fn origin(&self) -> ShrunkFrom {
        self.shrunk_from.clone().unwrap_or_else(|| ShrunkFrom {
            scenario: self.plan.name.clone(),
            seed: self.plan.seed,
            steps: self.step,
            faults: 0,
            nodes: u64::from(self.plan.nodes),
        })
    }

    fn save(&self, plan: &Plan, shrunk_from: &ShrunkFrom) -> std::io::Result<()> {
        let schema = self.schema.as_deref();
        let text =
            small_capsule_with(plan, self.property, self.runner, shrunk_from, schema, &self.exemptions);
        text.map_or(Ok(()), |text| write(self.path, &text))
    }
}
