//! Shrinks a capsule and stores the smallest one so far. `whitewater_campaign::shrink` does the search.

use crate::atomic_file::write;
use crate::error::Error;
use crate::input::load::{Loaded, load_file};
use crate::output::print_error;
use crate::program::{SHORT, in_time};
use crate::replay::capsule::capsule_of;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use whitewater_campaign::batch::{MakeRunner, Overrides};
use whitewater_campaign::capsule::{shrunk_capsule_with, small_capsule_with};
use whitewater_campaign::group::Group;
use whitewater_campaign::replay::replay as run_again;
use whitewater_campaign::shrink::{Case, How, Shrunk, Size, needs_with, shrink_with};
use whitewater_check::exemptions::Exemptions;
use whitewater_check::property::Property;
use whitewater_report::shrunk::told;
use whitewater_scenario::plan::{PROGRAM, Plan};
use whitewater_scenario::scenario::found::{Found, ShrunkFrom};
use whitewater_systems::Listed;

/// The budget of a campaign for its worst failure, in steps.
pub(crate) const FOR_THE_WORST: u64 = 4_000_000;

/// If that leaves more steps than anyone reads, the worst failure is shrunk again with a larger budget.
const READABLE_STEPS: u32 = 300;
const SECOND_BUDGET_FACTOR: u64 = 10;

/// The other failures are usually symptoms of the same bug, and get one part in this many.
const OTHERS: u64 = 25;

/// An external program is slower, and gets one part in this many.
const PROGRAMS: u64 = 20;

/// With less than this, a run of a few hundred steps is not even taken apart once.
const MIN_BUDGET: u64 = 60_000;

/// Shrinks the capsule of a group of failures, unless it is already shrunk.
///
/// # Errors
///
/// If the capsule cannot be written.
pub(crate) fn shrink_group(
    group: &mut Group,
    is_worst: bool,
    program: &str,
    systems: &[Listed],
    threads: usize,
    stop: &AtomicBool,
) -> std::io::Result<()> {
    let file =
        group.capsule.clone().filter(|_| !group.is_unmet_expectation() && !stop.load(Ordering::Relaxed));
    let capsule = file
        .as_ref()
        .and_then(|file| Capsule::read(Path::new(file), program, systems).map_err(print_error).ok());
    let Some(capsule) = capsule.filter(|capsule| capsule.from.is_none()) else { return Ok(()) };
    let budget = if is_worst { FOR_THE_WORST } else { FOR_THE_WORST / OTHERS };
    let budget =
        if capsule.plan.system.name == PROGRAM { (budget / PROGRAMS).max(MIN_BUDGET) } else { budget };
    group.shrunk = capsule.shrink(&How { budget, threads }, is_worst, SHORT, stop)?.as_ref().map(told);
    Ok(())
}

/// The limits for a second attempt on the worst failure, if the first has left it too long.
pub(crate) fn second_attempt(first: &How, result: Size) -> Option<How> {
    (result.steps > READABLE_STEPS).then_some(How { budget: first.budget * SECOND_BUDGET_FACTOR, ..*first })
}

/// Returns true if the run became smaller.
fn is_smaller(Shrunk { from, to, .. }: &Shrunk) -> bool {
    to.steps < from.steps || to.faults < from.faults || to.nodes < from.nodes
}

/// A capsule that was read from a file.
pub(crate) struct Capsule<'a> {
    path: &'a Path,
    /// The capsule before shrinking.
    pub(crate) text: String,
    plan: Plan,
    pub(crate) property: Property,
    /// The step that shows the violation.
    step: u64,
    runner: MakeRunner,
    exemptions: Exemptions,
    /// Whether a replay is identical to the recorded run.
    pub(crate) is_as_it_says: bool,
    pub(crate) is_unmet_expectation: bool,
    /// The original run, if the capsule was already shrunk.
    from: Option<ShrunkFrom>,
    schema: Option<String>,
}

impl<'a> Capsule<'a> {
    fn read(path: &'a Path, program: &str, systems: &[Listed]) -> Result<Self, Error> {
        Self::new(load_file(path, None)?, path, program, systems)
    }

    /// Replays `loaded`. Smaller versions of it will be written to `path`.
    pub(crate) fn new(
        loaded: Loaded,
        path: &'a Path,
        program: &str,
        systems: &[Listed],
    ) -> Result<Self, Error> {
        let exemptions = loaded.scenario.exemptions().clone();
        let text = loaded.scenario.text().to_owned();
        let capsule = capsule_of(loaded, true, program)?;
        let overrides = Overrides::default();
        let batch = capsule.batch(&overrides, program, systems)?;
        let again = run_again(&batch, &capsule.found, capsule.ladder.as_ref());
        let (runner, is_as_it_says) = (batch.runner, again.is_ok_and(|again| again.is_same()));
        let plan = capsule.loaded.scenario.plan(capsule.seed);
        let schema = capsule.loaded.scenario.schema().map(str::to_owned);
        let is_unmet_expectation = capsule.found.is_unmet_expectation();
        let Found { property, step, shrunk_from: from, .. } = capsule.found;
        Ok(Self {
            path,
            text,
            plan,
            property,
            step,
            runner,
            exemptions,
            is_as_it_says,
            is_unmet_expectation,
            from,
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
        how: &How,
        retries: bool,
        time: Duration,
        stop: &AtomicBool,
    ) -> std::io::Result<Option<Shrunk>> {
        let case = Case { plan: self.plan.clone(), property: self.property, runner: self.runner };
        let mut kept = Ok(());
        let from = self.from();
        let mut keep = |plan: &Plan| {
            if kept.is_ok() && self.from.is_none() {
                kept = self.keep(plan, &from);
            }
        };
        let shrunk = in_time(time, &self.plan.system.name, stop, |stop| {
            let first = shrink_with(&case, &self.exemptions, how, stop, &mut keep)?;
            // The second attempt starts over, so its plans must not replace the capsule on the way.
            let again = second_attempt(how, first.to).filter(|_| retries && !stop.load(Ordering::Relaxed));
            let second = again.and_then(|how| shrink_with(&case, &self.exemptions, &how, stop, &mut |_| ()));
            Some(second.filter(|second| second.cost() < first.cost()).unwrap_or(first))
        });
        kept?;
        let Some(shrunk) = shrunk else { return Ok(None) };
        let from = ShrunkFrom { faults: from.faults.max(shrunk.from.faults as u64), ..from };
        let (schema, exemptions) = (self.schema.as_deref(), &self.exemptions);
        // There is no text if the result does not fail again, as when a program's extra output spills into the next run.
        let text = (self.from.is_none() || is_smaller(&shrunk))
            .then(|| shrunk_capsule_with(&shrunk, self.property, self.runner, &from, schema, exemptions));
        if let Some(text) = text.flatten() {
            write(self.path, &text)?;
            return Ok(Some(shrunk));
        }
        if self.from.is_none() {
            write(self.path, &self.text)?;
        }
        let needs = needs_with(&case, exemptions);
        Ok(Some(Shrunk { plan: case.plan, to: shrunk.from, needs, ..shrunk }))
    }

    /// The run from which the capsule was shrunk.
    fn from(&self) -> ShrunkFrom {
        self.from.clone().unwrap_or_else(|| ShrunkFrom {
            scenario: self.plan.name.clone(),
            seed: self.plan.seed,
            steps: self.step,
            faults: 0,
            nodes: u64::from(self.plan.nodes),
        })
    }

    fn keep(&self, plan: &Plan, from: &ShrunkFrom) -> std::io::Result<()> {
        let schema = self.schema.as_deref();
        let text = small_capsule_with(plan, self.property, self.runner, from, schema, &self.exemptions);
        text.map_or(Ok(()), |text| write(self.path, &text))
    }
}
