//! Runs a script, and tries its crash states.

use crate::disk::Model;
use crate::disk::crash_point::CrashPoint;
use crate::disk::image::Image;
use crate::engine::effort::Effort;
use crate::engine::evidence::Evidence;
use crate::engine::expectation::{Expectation, State};
use crate::engine::failure::{Failure, Flip};
use crate::engine::host::{Aborted, ErrorKind, Fault, Host};
use crate::engine::recoveries::Recoveries;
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

/// A file that only `open` writes, and does not sync, loses data at the last crash point and at one in this many.
const STARTUP_LOSS_PERIOD: u64 = 32;

/// Each of these costs about as much as one recovery of a small folder.
const OPERATIONS_PER_RECOVERY: u64 = 8;
const BYTES_PER_RECOVERY: u64 = 64 << 10;
const ENTRIES_PER_RECOVERY: u64 = 300;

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
    pub(crate) final_heading: Option<&'a str>,
    /// By cause.
    pub(crate) failures: BTreeMap<String, Failure>,
    pub(crate) evidence: Evidence,
    pub(crate) random: Random,
    recoveries: Recoveries,
    /// The cost so far, in recoveries of a small folder. It is not a time, so that results are the same everywhere.
    pub(crate) work: u64,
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
            work: 0,
        }
    }

    /// Prepares for another script. Known folders are not opened again.
    pub(crate) fn begin(&mut self, script: Script, strongest_model: Model) {
        (self.script, self.effort.strongest_model, self.lost_processes) = (script, strongest_model, 0);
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
        if self.script.scenario == Scenario::Cleanup {
            return self.check_cleanup(&session);
        } else if self.script.restarts {
            return self.restart_after_crashes(&session);
        }
        self.apply_faults(&session, self.effort.strongest_model)?;
        if self.script.watches_mappings { self.kill_between_mapped_writes(&session) } else { Ok(()) }
    }

    pub(crate) fn apply_faults(&mut self, session: &Arc<Session>, strongest: Model) -> Result<(), Stop> {
        match self.effort.budget {
            _ if matches!(self.script.scenario, Scenario::FailedFsync | Scenario::FullDisk) => {
                self.inject_errors(session)
            }
            Some(budget) => self.crash_within(budget, session, strongest),
            None => self.crash_everywhere(session, strongest),
        }
    }

    fn note_evidence(&mut self, session: &Session) {
        let (evidence, operations) = (&mut self.evidence, || session.operations(session.end()));
        let largest_value = u64::from(session.history.largest_value());
        self.work +=
            operations().count() as u64 / OPERATIONS_PER_RECOVERY + largest_value / BYTES_PER_RECOVERY;
        evidence.file_operations += operations().count() as u64;
        evidence.mapped_writes +=
            operations().filter(|(_, operation)| operation.is_mapped_write()).count() as u64;
        evidence.denied.extend(session.recording.denied.iter().map(ToString::to_string));
        // After an error, the remaining requests were not sent.
        if session.recording.error.is_none() {
            evidence.longest_log = evidence.longest_log.max(session.history.longest_log());
            evidence.largest_value = evidence.largest_value.max(largest_value);
        }
    }

    /// Records a session, and reports a request that fails without a reason.
    pub(crate) fn record(
        &mut self,
        steps: &[Step],
        restart: Option<Restart>,
        fault: Option<Fault>,
    ) -> Result<Arc<Session>, Stop> {
        let session =
            Arc::new(Session::record(self.host, (self.script.content(), steps), restart, fault, &[])?);
        self.note_evidence(&session);
        if session.restart.is_none() && fault.is_none() && session.lacks_writes() {
            let reason = "the store wrote no data to the folder that `open` gave it; keep its files there";
            return Err(Stop::Aborted(reason.to_owned()));
        }
        // Some stores release their lock in the background, so one process cannot open their folder twice.
        if session.restart.is_none() && fault.is_none() && !self.check_reopens(&session)? {
            self.script.steps.retain(|step| *step != Step::Reopen);
            return self.record(
                &Vec::from_iter(steps.iter().filter(|step| **step != Step::Reopen).cloned()),
                None,
                None,
            );
        }
        // The folder was recovered correctly before, so this is due to an injected error or to timing.
        if let Some(loaded) = session.recording.loaded.as_ref().filter(|_| session.restart.is_some()) {
            let point = session.points().find(|point| session.answered(*point) > 0).unwrap_or(session.end());
            let expectation = session.expectation(session.first_event);
            if let Err(violation) = expectation.judge(&State::of(loaded), self.host.declarations()) {
                let crash = Crash::kill(point);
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
            |kind| session.may_report_error() && matches!(kind, ErrorKind::Reported | ErrorKind::Exit);
        if let Some(error) = session
            .recording
            .error
            .as_ref()
            .filter(|error| !is_excused(error.kind) && session.has_expected_start())
        {
            let crash = session.kill_at_end();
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
        Ok(session.recording.error.is_none() && self.check_crash(session, session.kill_at_end())?)
    }

    /// Returns true if the store recovers from this crash.
    pub(crate) fn check_crash(&mut self, session: &Arc<Session>, crash: Crash) -> Result<bool, Stop> {
        let (image, expectation) = (session.image(&crash), session.expectation(crash.point));
        let state = CrashState { crash, image, flip: None, expectation };
        Ok(self.check(session, state)?.is_some())
    }

    /// The points to crash at, in the order in which to try them.
    pub(crate) fn crash_points(&self, session: &Session) -> Vec<usize> {
        // Before an injected error, the session is like any other.
        let fault_event = session.fault_event();
        let points = session
            .points()
            .filter(|point| fault_event.is_none_or(|event| event < *point) && !session.is_filling(*point));
        let Some(step_count) = self.effort.last_steps else { return points.collect() };
        let last_step = session.steps_at(session.end());
        points.rev().take_while(|point| session.steps_at(*point) + step_count > last_step).collect()
    }

    pub(crate) fn crash_everywhere(&mut self, session: &Arc<Session>, strongest: Model) -> Result<(), Stop> {
        let points = self.crash_points(session);
        let (mut judged, mut failed_points) = (BTreeSet::new(), BTreeSet::new());
        let startup_changes = session.unsynced_startup_changes();
        // The weakest model comes first, so that it gets the blame for a state that several allow.
        for model in Model::ALL.into_iter().filter(|model| *model <= strongest) {
            for &point in &points {
                // Some stores make dozens of calls for each request, and their neighbouring states are much alike.
                let is_sampled =
                    model != Model::Kill && point < session.end() && points.len() as u64 > self.effort.points;
                if is_sampled && self.random.below(points.len() as u64) >= self.effort.points {
                    continue;
                }
                // Every stronger model would repeat the failure.
                if failed_points.contains(&point) && self.goal.is_none() {
                    continue;
                }
                let crash_point = CrashPoint::new(&session.timeline, point, model);
                let strict = session.strict_expectation(point);
                // Each version of a startup file would multiply the states of every later point, although they all test the same.
                let keeps_startup_files = self.goal.is_none()
                    && point < session.end()
                    && !mix(self.script.seed, point as u64).is_multiple_of(STARTUP_LOSS_PERIOD);
                for mut loss in crash_point.losses(self.effort.losses, &mut self.random) {
                    loss.retain(|position, _| !keeps_startup_files || !startup_changes.contains(position));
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
        let (recovery, is_new) = self.recover(session, &state)?;
        self.judge(session, state, &recovery, is_new)
    }

    /// Returns what the store does with a state, and whether it had to run for that.
    pub(crate) fn recover(
        &mut self,
        session: &Session,
        state: &CrashState<'_>,
    ) -> Result<(Arc<Recovery>, bool), Stop> {
        let follow_up = self.follow_up(session, state);
        let (recovery, is_new) = self.recoveries.get(
            self.host,
            (&state.image, &session.unsynced_files),
            &state.expectation,
            follow_up,
        )?;
        if is_new {
            // What the workload has written counts, so that a store with large files does not get fewer states.
            let newest = state.expectation.newest();
            let bytes: u64 =
                newest.log.iter().chain([&newest.snapshot]).map(|entry| u64::from(entry.len())).sum();
            self.work += 1
                + bytes.min(state.image.data_bytes()) / BYTES_PER_RECOVERY
                + newest.log.len() as u64 / ENTRIES_PER_RECOVERY;
            self.evidence.crash_states += 1;
        }
        Ok((recovery, is_new))
    }

    pub(crate) fn judge(
        &mut self,
        session: &Arc<Session>,
        state: CrashState<'_>,
        recovery: &Recovery,
        is_new: bool,
    ) -> Result<Option<State>, Stop> {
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

    /// The part of the script that leads to a crash.
    fn script_until(&self, session: &Session, crash: &Crash, has_flip: bool) -> Script {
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
        script.brief_full_disk &= session.fault.is_some();
        script.watches_mappings = session.recording.stepped_instructions > 0;
        if session.fault.is_none() && !has_flip {
            script.scenario = if script.restarts { Scenario::SecondCrash } else { Scenario::Crash };
        }
        script
    }

    pub(crate) fn add_failure(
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
        let script = match violation.symptom == Symptom::FilesPileUp {
            true => self.script.clone(),
            false => self.script_until(session, &crash, flip.is_some()),
        };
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
