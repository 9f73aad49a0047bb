//! The one way to run a seed: it applies the exemptions, records what the caller needs, and judges the verdict.
//!
//! The shrinker, the advice and the blame check run edited plans that no scenario describes, so they call the runner
//! themselves. Clippy keeps the commands from doing that.

pub(crate) mod upgrade_controls;

use crate::jobs::batch::Batch;
use crate::recording::lean::{RecordedDetail, record_lean};
use crate::recording::window::{
    MAX_EVENTS_RECORDED_WHOLE, record_window, window_around_failure, window_up_to,
};
use crate::recording::{Recording, record_with_contents, run_with_log};
use crate::seed::upgrade_controls::run_with_controls;
use crate::summary::judge_alone;
use whitewater_check::exemptions::{Cause, Exemptions};
use whitewater_check::property::PropertyClass;
use whitewater_scenario::plan::Plan;
use whitewater_scenario::scenario::Scenario;
use whitewater_scenario::scenario::capsule::RecordedFailure;
use whitewater_sim::replica::Unsupported;
use whitewater_sim::run::{Runner, Settings};
use whitewater_sim::scene::RunObserver;
use whitewater_sim::trace::{NodeLog, TraceRetention};
use whitewater_sim::verdict::{Outcome, Verdict};

/// Most runs have fewer events, and are recorded at the first attempt. For a longer one, that attempt is wasted.
const MAX_EVENTS_OF_FIRST_ATTEMPT: u64 = 100_000;

/// What a caller needs of a run.
#[derive(Default)]
pub struct SeedRequest<'a> {
    /// When the run stops, and what its verdict includes.
    pub settings: Settings,
    /// What else to keep.
    pub keep: Keep,
    /// The failure that the run should repeat. If it was saved with `stop_early`, the run stops there too.
    pub capsule: Option<&'a RecordedFailure>,
    /// Sees every step. The run is then not repeated, so `keep` and `capsule` must have their defaults.
    pub observer: Option<Box<dyn RunObserver>>,
}

/// What is kept of a run besides its verdict.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Keep {
    /// Only what the settings say. A long run that fails gets no trace, because its explanation records a window.
    #[default]
    Verdict,
    /// The trace that leads to this step.
    TraceUpTo(u32),
    /// The trace, and the lines that the nodes logged.
    NodeLog,
    /// A lean recording of the whole run.
    Recording(RecordedDetail),
    /// A recording with all that the public API promises.
    FullRecording,
    /// A lean recording and its history. Of a long run, only the window around the failure.
    Window(RecordedDetail),
    /// Like `Window`, but a run that passes is recorded whole.
    WindowOrPass(RecordedDetail),
}

/// A run that has been judged. Only this module can make one.
#[derive(Debug)]
pub struct SeedRun {
    verdict: Verdict,
    recording: Option<Recording>,
    node_log: NodeLog,
    stops_early: bool,
}

impl SeedRequest<'_> {
    /// A request without a capsule or an observer.
    #[must_use]
    pub fn new(settings: Settings, keep: Keep) -> Self {
        Self { settings, keep, ..Self::default() }
    }
}

impl std::fmt::Debug for SeedRequest<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SeedRequest")
            .field("settings", &self.settings)
            .field("keep", &self.keep)
            .finish_non_exhaustive()
    }
}

impl SeedRun {
    /// The verdict.
    #[must_use]
    pub fn into_verdict(self) -> Verdict {
        self.verdict
    }

    /// The verdict and the recording.
    ///
    /// # Panics
    ///
    /// If no recording was requested.
    #[must_use]
    pub fn into_recording(self) -> (Verdict, Recording) {
        (self.verdict, self.recording.expect("the request asks for a recording"))
    }

    /// The verdict with its trace, and the lines that the nodes logged.
    #[must_use]
    pub fn into_trace_and_log(mut self) -> (Verdict, NodeLog) {
        if let Some(recording) = self.recording {
            self.node_log = recording.log().clone();
            self.verdict.trace = recording.into_records();
        }
        (self.verdict, self.node_log)
    }

    /// Returns true if a violation of a protocol invariant would have ended the run.
    pub(crate) fn stops_early(&self) -> bool {
        self.stops_early
    }
}

/// Runs a seed. If it is the batch's only one, the run fails for every expectation that fails the batch.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn run_seed(batch: &Batch<'_>, seed: u64, request: SeedRequest<'_>) -> Result<SeedRun, Unsupported> {
    run_seed_on(batch.new_runner().as_mut(), batch, seed, request)
}

/// Like [`run_seed`], on a runner that may have run other batches.
///
/// # Errors
///
/// Returns an error if the system cannot run the plan.
pub fn run_seed_on(
    runner: &mut dyn Runner,
    batch: &Batch<'_>,
    seed: u64,
    request: SeedRequest<'_>,
) -> Result<SeedRun, Unsupported> {
    PreparedSeed::new(batch, seed).run_with_controls(runner, batch, request)
}

/// A seed of a batch, with all that it takes to run it. It borrows nothing, so an interleaved run can own it.
pub(crate) struct PreparedSeed {
    pub(crate) plan: Plan,
    exemptions: Exemptions,
    /// The scenario, if this is its only run.
    sole_run_of: Option<Scenario>,
}

impl PreparedSeed {
    pub(crate) fn new(batch: &Batch<'_>, seed: u64) -> Self {
        Self {
            plan: batch.plan(seed),
            exemptions: batch.scenario.exemptions().clone(),
            sole_run_of: (batch.seeds.count() == 1).then(|| batch.scenario.clone()),
        }
    }

    /// Accepts these failures of the old release.
    fn accepting(self, old_release_causes: Vec<Cause>) -> Self {
        Self { exemptions: self.exemptions.with_old_release_causes(old_release_causes), ..self }
    }

    /// Like [`Self::run`], and if the seed has two releases and fails, also its control runs. `batch` is its own.
    pub(crate) fn run_with_controls(
        self,
        runner: &mut dyn Runner,
        batch: &Batch<'_>,
        request: SeedRequest<'_>,
    ) -> Result<SeedRun, Unsupported> {
        if self.plan.has_two_releases() && request.observer.is_none() {
            run_with_controls(runner, batch, self.plan.seed, request)
        } else {
            self.run(runner, request)
        }
    }

    pub(crate) fn run(
        self,
        runner: &mut dyn Runner,
        request: SeedRequest<'_>,
    ) -> Result<SeedRun, Unsupported> {
        runner.exempt(&self.exemptions);
        run_plan(runner, self.plan, self.sole_run_of.as_ref(), request)
    }
}

/// Runs a plan, which the debugger may have edited, with the runner's exemptions. If the run is the only one of a scenario,
/// it is judged as that.
pub(crate) fn run_plan(
    runner: &mut dyn Runner,
    plan: Plan,
    sole_run_of: Option<&Scenario>,
    SeedRequest { settings, keep, capsule, observer }: SeedRequest<'_>,
) -> Result<SeedRun, Unsupported> {
    let mut attempts = Attempts { runner, sole_run_of };
    if let Some(observer) = observer {
        assert!(keep == Keep::Verdict && capsule.is_none(), "an observer sees only one run");
        let verdict = attempts.runner.watched(plan, &settings, observer)?;
        return Ok(attempts.judge(verdict, &settings));
    }
    // A safety violation ends every run, so only the capsule of an invariant can have stopped early. It does not say so.
    let Some(failure) = capsule.filter(|failure| failure.property.class() != PropertyClass::Outcome) else {
        return attempts.run(plan, &settings, keep);
    };
    let whole_run = attempts.run(plan.clone(), &settings, keep)?;
    if whole_run.verdict.digest == failure.digest {
        return Ok(whole_run);
    }
    let stopped_run = attempts.run(plan, &Settings { stop_early: true, ..settings }, keep)?;
    Ok(if stopped_run.verdict.digest == failure.digest { stopped_run } else { whole_run })
}

/// The simulations that one request takes. A run is deterministic, so all of them show the same run.
struct Attempts<'a> {
    runner: &'a mut dyn Runner,
    sole_run_of: Option<&'a Scenario>,
}

impl Attempts<'_> {
    fn run(&mut self, plan: Plan, settings: &Settings, keep: Keep) -> Result<SeedRun, Unsupported> {
        let (verdict, recording) = match keep {
            Keep::Verdict => return self.trace_unless_long(plan, settings),
            Keep::Window(detail) => return self.record_window_if_long(&plan, settings, detail, false),
            Keep::WindowOrPass(detail) => return self.record_window_if_long(&plan, settings, detail, true),
            Keep::TraceUpTo(step) => {
                self.runner.record_only(window_up_to(step));
                return self.simulate(plan, &Settings { keep: TraceRetention::All, ..*settings });
            }
            Keep::NodeLog => {
                let (verdict, node_log) = run_with_log(self.runner, plan, settings)?;
                return Ok(SeedRun { node_log, ..self.judge(verdict, settings) });
            }
            Keep::Recording(detail) => record_lean(self.runner, plan, settings, u32::MAX, detail)?,
            Keep::FullRecording => record_with_contents(self.runner, plan, settings)?,
        };
        Ok(SeedRun { recording: Some(recording), ..self.judge(verdict, settings) })
    }

    fn simulate(&mut self, plan: Plan, settings: &Settings) -> Result<SeedRun, Unsupported> {
        let verdict = self.runner.run(plan, settings)?;
        Ok(self.judge(verdict, settings))
    }

    fn judge(&self, mut verdict: Verdict, settings: &Settings) -> SeedRun {
        if let Some(scenario) = self.sole_run_of {
            judge_alone(scenario, &mut verdict);
        }
        SeedRun { verdict, recording: None, node_log: NodeLog::default(), stops_early: settings.stop_early }
    }

    fn trace_unless_long(&mut self, plan: Plan, settings: &Settings) -> Result<SeedRun, Unsupported> {
        if settings.keep == TraceRetention::Nothing || settings.max_events <= MAX_EVENTS_RECORDED_WHOLE {
            return self.simulate(plan, settings);
        }
        // The trace may not fit into memory. Any other error recurs without it.
        let run =
            self.simulate(plan.clone(), &Settings { max_events: MAX_EVENTS_RECORDED_WHOLE, ..*settings });
        if run.as_ref().is_ok_and(|run| run.verdict.events < MAX_EVENTS_RECORDED_WHOLE) {
            return run;
        }
        drop(run);
        let run = self.simulate(plan.clone(), &Settings { keep: TraceRetention::Nothing, ..*settings })?;
        if run.verdict.outcome() == Outcome::Held && self.sole_run_of.is_some() {
            self.simulate(plan, settings)
        } else {
            Ok(run)
        }
    }

    /// A first run, which keeps only an outline, finds the failure. A second one records the window, and ends with it.
    fn record_window_if_long(
        &mut self,
        plan: &Plan,
        settings: &Settings,
        detail: RecordedDetail,
        records_pass_whole: bool,
    ) -> Result<SeedRun, Unsupported> {
        let record_whole = |attempts: &mut Self, max_events: u64| {
            let settings =
                Settings { history: true, max_events: max_events.min(settings.max_events), ..*settings };
            attempts.run(plan.clone(), &settings, Keep::Recording(detail))
        };
        let run = record_whole(self, MAX_EVENTS_OF_FIRST_ATTEMPT)?;
        if run.verdict.events < MAX_EVENTS_OF_FIRST_ATTEMPT {
            return Ok(run);
        }
        drop(run);
        let mut run = self.simulate(
            plan.clone(),
            &Settings { outline: true, keep: TraceRetention::Nothing, ..*settings },
        )?;
        let is_passing = run.verdict.outcome() == Outcome::Held && run.verdict.failures().next().is_none();
        if run.verdict.events < MAX_EVENTS_RECORDED_WHOLE || is_passing && records_pass_whole {
            let whole_run = record_whole(self, u64::MAX);
            // If memory is too short for that, a failure still gets its window.
            if whole_run.is_ok() || is_passing {
                return whole_run;
            }
        }
        let window = window_around_failure(plan, &run.verdict);
        run.recording = Some(record_window(self.runner, plan, settings, &mut run.verdict, window)?);
        Ok(run)
    }
}
