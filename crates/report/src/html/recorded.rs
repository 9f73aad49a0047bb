//! Runs a capsule or a scenario once, and records everything that its page and its pictures show.

use crate::html::Shown;
use crate::subject::Subject;
use whitewater_campaign::batch::{Batch, MakeRunner};
use whitewater_campaign::film::{Film, film_in_full, film_until};
use whitewater_campaign::shrink::needs_of_capsule;
use whitewater_campaign::why::{Story, why};
use whitewater_check::property::Property;
use whitewater_scenario::scenario::found::Found;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Verdict;

/// The largest number of steps to show after a violation.
const MOST_AFTERMATH: u32 = 60;

/// The longest virtual time to show after a violation, in nanoseconds.
const LONGEST_AFTERMATH: u64 = 1_000_000_000;

/// A run with its verdict and its recording.
#[derive(Debug)]
pub struct RecordedRun {
    subject: Subject,
    verdict: Verdict,
    film: Film,
    /// A longer recording that shows what happened after the violation, if a violation ended the run.
    longer: Option<Film>,
    story: Story,
    needs: Vec<usize>,
    is_reproduced: bool,
}

impl RecordedRun {
    /// Records the first seed of `subject`.
    ///
    /// # Errors
    ///
    /// If the system cannot run the scenario.
    pub fn new(mut subject: Subject, runner: MakeRunner) -> Result<Self, Unsupported> {
        let Subject { scenario, seeds, asked, .. } = &subject;
        let (batch, found) =
            (Batch { scenario, seeds: *seeds, overrides: &asked.overrides, runner }, scenario.found());
        let (verdict, film) = run(&batch, found)?;
        let is_reproduced = found.is_none_or(|found| found.digest == verdict.digest);
        let story = why(&film, &verdict);
        let needs = found
            .filter(|_| is_reproduced)
            .and_then(|found| needs_of_capsule(found, &batch))
            .unwrap_or_default();
        let (longer, waivers) = (aftermath(&batch, &verdict, &film), batch.system_waivers());
        subject.scenario = subject.scenario.with_exemptions(&waivers);
        Ok(Self { subject, verdict, film, longer, story, needs, is_reproduced })
    }

    /// Returns false if the scenario is a capsule, and this run differs from the one that it records.
    #[must_use]
    pub fn is_reproduced(&self) -> bool {
        self.is_reproduced
    }

    /// The run, up to its end.
    #[must_use]
    pub fn shown(&self) -> Shown<'_> {
        let Self { subject, verdict, film, story, needs, .. } = self;
        Shown { subject, verdict, film, story, needs }
    }

    /// The run, and what happened after the violation that ended it.
    #[must_use]
    pub fn with_aftermath(&self) -> Shown<'_> {
        Shown { film: self.longer.as_ref().unwrap_or(&self.film), ..self.shown() }
    }
}

/// Runs the plan. A capsule does not say whether an early finding ended its run. If that is possible, this tries both.
fn run(batch: &Batch<'_>, found: Option<&Found>) -> Result<(Verdict, Film), Unsupported> {
    let shoot = |stop_early| {
        let settings = Settings { history: true, stop_early, ..Settings::default() };
        film_in_full(batch.new_runner().as_mut(), batch.plan(batch.seeds.first()), &settings)
    };
    let whole = shoot(false)?;
    match found {
        Some(found) if found.digest != whole.0.digest => {
            let ended = shoot(true)?;
            Ok(if ended.0.digest == found.digest { ended } else { whole })
        }
        Some(_) | None => Ok(whole),
    }
}

/// Runs the plan again and continues after the violation that ended it, to show its consequences. New failures are
/// ignored, and a run that was cut off at the violation gets more time. Returns `None` if the first part differs from
/// the first recording.
fn aftermath(batch: &Batch<'_>, verdict: &Verdict, film: &Film) -> Option<Film> {
    let violation = verdict.violation.as_ref()?;
    if matches!(violation.property, Property::Panicked | Property::Progress) {
        return None;
    }
    let settings = Settings { goes_on: true, ..Settings::default() };
    let last = verdict.steps.saturating_add(MOST_AFTERMATH);
    let mut plan = batch.plan(batch.seeds.first());
    if !plan.settles {
        plan.run_for = plan.run_for.saturating_add(LONGEST_AFTERMATH);
    }
    let (_, longer) = film_until(batch.new_runner().as_mut(), plan, &settings, last).ok()?;
    longer.tape().records().starts_with(film.tape().records()).then_some(longer)
}
