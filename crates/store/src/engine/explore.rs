//! Runs a script, and tries its crash states.

use crate::disk::Model;
use crate::disk::crash_point::{CrashPoint, Loss};
use crate::disk::image::Image;
use crate::engine::evidence::{Evidence, Warning};
use crate::engine::expectation::{Expectation, State};
use crate::engine::failure::{Failure, Flip};
use crate::engine::host::{Aborted, ErrorKind, Fault, Host};
use crate::engine::recovery::{FollowUp, Recovery};
use crate::engine::script::{Scenario, Script, Step};
use crate::engine::session::{Crash, Restart, Session};
use crate::engine::violation::{Symptom, Violation};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use whitewater_machine::Random;
use whitewater_machine::internal::{mix, seeded_random};

/// A run ends after the store's process has died this often, because each death costs a restart.
const MAX_LOST_PROCESSES: u32 = 20;

/// The number of times that a saved script runs if its recordings differ, as they do with threads.
const MAX_ATTEMPTS: u32 = 4;

/// It does not run again once this many crash states have passed.
const ENOUGH_STATES: u64 = 300;

/// How much of a script's crash states to try.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Effort {
    /// The max number of losses of each kind at one point.
    pub(crate) losses: usize,
    /// About how many points of one session get a power failure. Every point gets a kill.
    pub(crate) points: u64,
    /// The max number of first crashes that a second session follows.
    pub(crate) restarts: usize,
    /// The max number of calls that fail, each in a session of its own.
    pub(crate) faults: usize,
    pub(crate) flips: usize,
    pub(crate) strongest_model: Model,
    /// Whether the first of two crashes is known to be in the last step before it.
    pub(crate) is_script_cut: bool,
    /// If set, only crashes in this many last steps are tried, and the latest come first.
    pub(crate) last_steps: Option<usize>,
}

impl Effort {
    /// For a seed. Many workloads find more than many states of one.
    const SAMPLE: Self = Self {
        losses: 3,
        points: 100,
        restarts: 4,
        faults: 6,
        flips: 100,
        strongest_model: Model::Posix,
        is_script_cut: false,
        last_steps: None,
    };

    /// For a saved script, which is short.
    pub(crate) const THOROUGH: Self = Self {
        losses: 16,
        points: u64::MAX,
        restarts: 32,
        faults: 64,
        flips: 600,
        strongest_model: Model::Sectors,
        is_script_cut: true,
        last_steps: None,
    };
}

/// The result of one run.
#[derive(Debug)]
pub struct Outcome {
    /// One failure for each cause, under the weakest model that shows it.
    pub failures: Vec<Failure>,
    /// The same for the weaknesses that do not fail the test.
    pub warnings: Vec<Failure>,
    /// What the run exercised.
    pub evidence: Evidence,
    /// Why the run could not finish.
    pub aborted: Option<String>,
}

/// Runs the script of a seed on a sample of its crash states.
pub fn run_seed(host: &mut dyn Host, scenario: Scenario, seed: u64) -> Outcome {
    let script = Script::generate(scenario, seed, host.declarations());
    let mut explorer = Explorer::new(host, script, Effort::SAMPLE);
    let result = explorer.run();
    explorer.into_outcome(result)
}

/// Runs the workload of a seed, and opens the store once after it has closed.
pub fn run_without_faults(host: &mut dyn Host, seed: u64) -> Outcome {
    let script = Script::generate(Scenario::Crash, seed, host.declarations());
    let mut explorer = Explorer::new(host, script.clone(), Effort::SAMPLE);
    let result = explorer.record(&script.steps, None, None).and_then(|session| explorer.check_end(&session));
    explorer.into_outcome(result.map(|_| ()))
}

/// Runs a saved script on most of its crash states, until one fails with `heading`. Also returns how often it ran.
pub fn run_script(host: &mut dyn Host, script: &Script, heading: &str) -> (Outcome, u32) {
    let effort = match script.model.filter(|_| script.restarts) {
        Some(model) => Effort { strongest_model: model, losses: Effort::SAMPLE.losses, ..Effort::THOROUGH },
        None => Effort::THOROUGH,
    };
    let mut explorer = Explorer::new(host, script.clone(), effort);
    explorer.final_heading = Some(heading);
    for attempt in 1.. {
        let known_states = explorer.evidence.crash_states;
        let result = explorer.run();
        let crash_states = explorer.evidence.crash_states;
        let has_seen_all = crash_states == known_states || crash_states >= ENOUGH_STATES;
        let has_failed = explorer.failures.values().any(|failure| !failure.is_warning());
        if result.is_err() || has_failed || has_seen_all || attempt == MAX_ATTEMPTS {
            return (explorer.into_outcome(result), attempt);
        }
    }
    unreachable!("the attempts are limited")
}

/// Why a run ends before it has tried all of its states.
#[derive(Debug)]
pub(crate) enum Stop {
    /// The goal is reached, or further states would be too slow.
    Done,
    Aborted(String),
}

impl From<Aborted> for Stop {
    fn from(Aborted(reason): Aborted) -> Self {
        Self::Aborted(reason)
    }
}

pub(crate) struct Explorer<'a> {
    pub(crate) host: &'a mut dyn Host,
    pub(crate) script: Script,
    pub(crate) effort: Effort,
    /// If set, only a failure that it accepts is kept, and the first one ends the run.
    pub(crate) goal: Option<&'a dyn Fn(&Failure) -> bool>,
    /// A failure with this heading ends the run.
    final_heading: Option<&'a str>,
    /// By cause.
    pub(crate) failures: BTreeMap<String, Failure>,
    pub(crate) evidence: Evidence,
    pub(crate) random: Random,
    /// By the fingerprint of the folder.
    recoveries: BTreeMap<u64, Arc<Recovery>>,
    /// The signatures of failures that need no injected error, so that those are not blamed on one.
    pub(crate) ordinary_signatures: BTreeSet<(Symptom, Option<String>)>,
    lost_processes: u32,
}

/// A folder to recover from.
pub(crate) struct CrashState<'a> {
    pub(crate) crash: Crash,
    pub(crate) image: Image,
    pub(crate) flip: Option<Flip>,
    pub(crate) expectation: Expectation<'a>,
}

impl<'a> Explorer<'a> {
    pub(crate) fn new(host: &'a mut dyn Host, script: Script, effort: Effort) -> Self {
        let (failures, evidence, recoveries, ordinary_signatures) = Default::default();
        let random = seeded_random(mix(script.seed, !(script.scenario as u64)));
        Self {
            host,
            script,
            effort,
            goal: None,
            final_heading: None,
            failures,
            evidence,
            random,
            recoveries,
            ordinary_signatures,
            lost_processes: 0,
        }
    }

    /// Prepares for another script. Known folders are not opened again.
    pub(crate) fn begin(&mut self, script: Script, strongest_model: Model) {
        (self.script, self.effort.strongest_model, self.lost_processes) = (script, strongest_model, 0);
    }

    fn into_outcome(mut self, result: Result<(), Stop>) -> Outcome {
        let (warnings, failures): (Vec<_>, Vec<_>) =
            self.failures.into_values().partition(Failure::is_warning);
        let warning = Warning { runs: 1, scenario: self.script.scenario, seed: self.script.seed };
        self.evidence.warnings = warnings.iter().map(|failure| (failure.heading(), warning)).collect();
        let aborted = if let Err(Stop::Aborted(reason)) = result { Some(reason) } else { None };
        Outcome { failures, warnings, evidence: self.evidence, aborted }
    }

    pub(crate) fn run(&mut self) -> Result<(), Stop> {
        if self.script.scenario == Scenario::FlippedBit {
            return self.flip_bits();
        }
        let session = self.record(&self.script.steps.clone(), None, None)?;
        // If even a clean restart fails, the crashes would only get the blame for that.
        if !self.check_end(&session)? {
            return Ok(());
        }
        match self.script.restarts {
            true => self.restart_after_crashes(&session),
            false => self.apply_faults(&session, self.effort.strongest_model),
        }
    }

    pub(crate) fn apply_faults(&mut self, session: &Arc<Session>, strongest: Model) -> Result<(), Stop> {
        match self.script.scenario {
            Scenario::Crash | Scenario::SecondCrash | Scenario::FlippedBit => {
                self.crash_everywhere(session, strongest)
            }
            Scenario::FailedFsync | Scenario::FullDisk => self.inject_errors(session),
        }
    }

    /// Records a session, and reports a request that fails without a reason.
    pub(crate) fn record(
        &mut self,
        steps: &[Step],
        restart: Option<Restart>,
        fault: Option<Fault>,
    ) -> Result<Arc<Session>, Stop> {
        let session = Arc::new(Session::record(self.host, (self.script.seed, steps), restart, fault)?);
        self.evidence.file_operations += session.operations(session.end()).count() as u64;
        if session.restart.is_none() && fault.is_none() && session.lacks_writes() {
            let reason = "the store wrote no data to the folder that `open` gave it; keep its files there";
            return Err(Stop::Aborted(reason.to_owned()));
        }
        // The folder was recovered correctly before, so this is due to an injected error or to timing.
        if let Some(loaded) = session.recording.loaded.as_ref().filter(|_| session.restart.is_some()) {
            let point = session.points().find(|point| session.answered(*point) > 0).unwrap_or(session.end());
            let expectation = session.expectation(session.first_event);
            if let Err(violation) = expectation.judge(&State::of(loaded), self.host.declarations()) {
                let crash = Crash { point, model: Model::Kill, loss: Loss::new() };
                let state = CrashState { image: session.image(&crash), crash, flip: None, expectation };
                self.add_failure(
                    &session,
                    state,
                    Violation { symptom: Symptom::WrongOpen, ..violation },
                    false,
                )?;
            }
        }
        // After an injected error, a store may report it or exit, but it must not hang.
        let is_excused =
            |kind| session.fault_event().is_some() && matches!(kind, ErrorKind::Reported | ErrorKind::Exit);
        if let Some(error) = session
            .recording
            .error
            .as_ref()
            .filter(|error| !is_excused(error.kind) && session.has_expected_start())
        {
            let crash = Crash { point: session.end(), model: Model::Kill, loss: Loss::new() };
            let call = session.request_at(crash.point).map_or("close", |request| request.name());
            let violation = Violation::from_error(Symptom::RequestFails, call, error);
            let (image, expectation) = (session.image(&crash), session.expectation(crash.point));
            self.add_failure(
                &session,
                CrashState { crash, image, flip: None, expectation },
                violation,
                false,
            )?;
            // Without any fault, the crash states would mostly show the same error again.
            if session.restart.is_none() && fault.is_none() {
                return Err(Stop::Done);
            }
            self.count_lost_process(Some(error.kind))?;
        }
        Ok(session)
    }

    /// Has the store recover from the files at the end of a session. Returns true if that is no failure.
    pub(crate) fn check_end(&mut self, session: &Arc<Session>) -> Result<bool, Stop> {
        let crash = Crash { point: session.end(), model: Model::Kill, loss: Loss::new() };
        let (image, expectation) = (session.image(&crash), session.expectation(crash.point));
        let state = CrashState { crash, image, flip: None, expectation };
        Ok(session.recording.error.is_none() && self.check(session, state)?.is_some())
    }

    /// The points to crash at, in the order in which to try them.
    pub(crate) fn crash_points(&self, session: &Session) -> Vec<usize> {
        // Before an injected error, the session is like any other.
        let points =
            session.points().filter(|point| session.fault_event().is_none_or(|event| event < *point));
        let Some(step_count) = self.effort.last_steps else { return points.collect() };
        let last_step = session.steps_at(session.end());
        points.rev().take_while(|point| session.steps_at(*point) + step_count > last_step).collect()
    }

    pub(crate) fn crash_everywhere(&mut self, session: &Arc<Session>, strongest: Model) -> Result<(), Stop> {
        let points = self.crash_points(session);
        let (mut judged, mut failed_points) = (BTreeSet::new(), BTreeSet::new());
        // The weakest model comes first, so that it gets the blame for a state that several allow.
        for model in Model::ALL.into_iter().filter(|model| *model <= strongest) {
            for &point in &points {
                // Some stores make dozens of calls for each request, and their neighbouring states are much alike.
                let is_sampled = model != Model::Kill && points.len() as u64 > self.effort.points;
                if is_sampled && self.random.below(points.len() as u64) >= self.effort.points {
                    continue;
                }
                // Every stronger model would repeat the failure.
                if failed_points.contains(&point) && self.goal.is_none() {
                    continue;
                }
                let crash_point = CrashPoint::new(&session.timeline, point, model);
                let strict = session.strict_expectation(point);
                for loss in crash_point.losses(self.effort.losses, &mut self.random) {
                    let (image, loss) = crash_point.image(&loss);
                    // A state that is allowed stays so until the next sync is answered.
                    if !judged.insert((image.fingerprint(), strict.oldest)) {
                        continue;
                    }
                    let (crash, expectation) = (Crash { point, model, loss }, session.expectation(point));
                    if self.check(session, CrashState { crash, image, flip: None, expectation })?.is_none() {
                        failed_points.insert(point);
                    }
                }
            }
        }
        Ok(())
    }

    /// Has the store recover from one state. Returns what it loaded, or `None` if that is a failure.
    pub(crate) fn check(
        &mut self,
        session: &Arc<Session>,
        state: CrashState<'_>,
    ) -> Result<Option<State>, Stop> {
        let fingerprint = state.image.fingerprint();
        let (recovery, is_new) = match self.recoveries.get(&fingerprint) {
            Some(recovery) => (Arc::clone(recovery), false),
            None => {
                let follow_up = self.follow_up(session, &state);
                (Arc::new(Recovery::run(self.host, &state.image, &state.expectation, follow_up)?), true)
            }
        };
        self.recoveries.insert(fingerprint, Arc::clone(&recovery));
        self.evidence.crash_states += u64::from(is_new);
        let (is_flipped, model) = (state.flip.is_some(), state.crash.model);
        let result = match recovery.judge(&state.expectation, self.host.declarations()) {
            Ok(irregularity) if model != Model::Posix && !is_flipped => {
                self.evidence.partial_states += u64::from(irregularity.is_partial);
                self.evidence.reordered_states += u64::from(irregularity.is_reordered);
                let strict = session.strict_expectation(state.crash.point);
                if strict.oldest != state.expectation.oldest
                    && let Err(violation) = recovery.judge(&strict, self.host.declarations())
                {
                    self.add_failure(session, CrashState { expectation: strict, ..state }, violation, true)?;
                }
                recovery.loaded.clone().ok()
            }
            Ok(_) => recovery.loaded.clone().ok(),
            // A folder that does not open after a kill does not need a power failure that leaves the same.
            Err(violation) if !is_new && violation.error.is_some() && self.goal.is_none() => None,
            Err(violation) => self.add_failure(session, state, violation, false).map(|()| None)?,
        };
        // Exiting is a proper way to refuse a corrupt folder.
        let is_refusal = |kind: &ErrorKind| is_flipped && *kind == ErrorKind::Exit;
        self.count_lost_process(recovery.fatal_error().filter(|kind| is_new && !is_refusal(kind)))?;
        Ok(result)
    }

    fn follow_up(&self, session: &Session, state: &CrashState<'_>) -> FollowUp {
        match state.flip {
            Some(_) => FollowUp::Nothing,
            None => FollowUp::after(session.request_at(state.crash.point), self.host.declarations()),
        }
    }

    fn count_lost_process(&mut self, error: Option<ErrorKind>) -> Result<(), Stop> {
        self.lost_processes += u32::from(error.is_some_and(|kind| kind != ErrorKind::Reported));
        let is_too_slow = error == Some(ErrorKind::Hang) || self.lost_processes >= MAX_LOST_PROCESSES;
        if is_too_slow { Err(Stop::Done) } else { Ok(()) }
    }

    fn add_failure(
        &mut self,
        session: &Arc<Session>,
        state: CrashState<'_>,
        violation: Violation,
        loses_only_loaded_data: bool,
    ) -> Result<(), Stop> {
        if session.fault.is_none() {
            self.ordinary_signatures.insert(violation.signature());
        } else if self.ordinary_signatures.contains(&violation.signature()) {
            return Ok(());
        }
        let follow_up = self.follow_up(session, &state);
        let CrashState { crash, image, flip, expectation } = state;
        let mut script = self.script.clone();
        // Steps that had not begun at a crash do not matter.
        match &session.restart {
            Some(restart) => {
                script.steps.truncate(restart.session.steps_at(restart.crash.point));
                script.later_steps.truncate(session.steps_at(crash.point));
            }
            None => {
                script.steps.truncate(session.steps_at(crash.point));
                script.later_steps.clear();
            }
        }
        // The failure may have come before the scenario's own fault.
        script.restarts = session.restart.is_some();
        if session.fault.is_none() && flip.is_none() {
            script.scenario = if script.restarts { Scenario::SecondCrash } else { Scenario::Crash };
        }
        let (session, expectation) = (Arc::clone(session), expectation.into_owned());
        let mut failure = Failure {
            violation,
            script,
            session,
            crash,
            flip,
            image,
            expectation,
            follow_up,
            loses_only_loaded_data,
        };
        if self.goal.is_some_and(|is_wanted| !is_wanted(&failure)) {
            return Ok(());
        }
        failure.script.model = Some(failure.model());
        let (cause, is_final) = (failure.cause(), self.final_heading == Some(&failure.heading()));
        if self.failures.get(&cause).is_none_or(|earlier| failure.model() < earlier.model()) {
            self.failures.insert(cause, failure);
        }
        if self.goal.is_some() || is_final { Err(Stop::Done) } else { Ok(()) }
    }
}
