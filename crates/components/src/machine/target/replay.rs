//! One run of a state machine.

use crate::kind::component::{Component, ComponentError, Replay, ReplayOptions, RunInput, SavedCalls};
use crate::machine::capsule::MachineCapsule;
use crate::machine::cause::symptom_name;
use crate::machine::explain::trace_lines;
use crate::machine::shrink::reproduce;
use crate::machine::target::example::Example;
use crate::machine::target::program::ProgramHost;
use crate::machine::target::transcript::Transcript;
use crate::machine::target::{MachineTarget, Worker};
use std::path::Path;
use whitewater_check::exemptions::Exemptions;
use whitewater_machine::internal::{
    Conditions, Hazard, Host, Outcome, ScriptKind, Verdict, generate, run_once,
};

/// A failure that depends on an unseeded hash order may pass by chance while its calls are saved.
const MAX_SAVING_ATTEMPTS: usize = 20;

pub(super) fn replay(
    target: &MachineTarget,
    input: &RunInput<MachineCapsule>,
    options: ReplayOptions<'_>,
) -> Result<Replay, ComponentError> {
    let (capsule, scenario, seed) = match input {
        RunInput::Seed(scenario, seed) => (None, ScriptKind::ALL[scenario.position], *seed),
        RunInput::Capsule(capsule) => (Some(capsule), capsule.found.scenario, capsule.found.seed),
    };
    let script = match capsule {
        Some(capsule) => capsule.script.clone(),
        None => generate(scenario, seed, target.declarations(), target.old_declarations()),
    };
    if (script.needs_old_build() || capsule.is_none() && scenario.is_upgrade()) && !target.has_old_build() {
        return Err(ComponentError::usage("this run tests an upgrade, but no old build is given")
            .with_help("set `old_machine` in whitewater.toml, or pass --old-machine"));
    }
    let mut worker = target.worker();
    let conditions = Conditions { is_traced: options.is_traced, ..Conditions::default() };
    let (outcome, attempts) = reproduce(&mut worker.hosts(), &script, conditions);
    match &outcome.verdict {
        Verdict::Failed(_) | Verdict::Passed => {}
        Verdict::OldBuildFailed(failure) => {
            let reason = format!("the old build fails on its own: {}", symptom_name(failure));
            return Err(ComponentError::unfinished(&reason));
        }
        Verdict::Skipped(gap) => return Err(ComponentError::unfinished(&format!("not tested: {gap}"))),
        Verdict::Aborted(reason) => return Err(ComponentError::unfinished(reason)),
    }
    let saved_calls =
        options.calls_dir.map(|folder| save_calls(&mut target.worker(), &outcome, folder)).transpose()?;
    let trace = if options.is_traced { trace_lines(&outcome) } else { Vec::new() };
    let mut example =
        Example::new(outcome, scenario, seed, capsule.and_then(|capsule| capsule.found.shrunk_from));
    // A seed is shrunk for `why` too, because only a shrunk run shows its cause.
    if let Some(example) =
        example.as_mut().filter(|_| options.shrinks || (capsule.is_none() && !options.is_traced))
    {
        example.shrink(&mut worker, &Exemptions::default(), options.stop_flag);
    }
    let failure = example.map(|example| (example.explain(&mut worker), target.capsule(&example)));
    Ok(Replay { failure, is_warning: false, attempts, trace, saved_calls })
}

/// Repeats a run, and saves the calls to the build that fails.
fn save_calls(
    worker: &mut Worker<'_>,
    outcome: &Outcome,
    folder: &Path,
) -> Result<SavedCalls, ComponentError> {
    let failed = |error| ComponentError::unfinished(&format!("cannot write {}: {error}", folder.display()));
    if !failing_host(worker, outcome).declarations().saved_calls {
        return Err(ComponentError::usage("this state machine's client cannot repeat saved calls")
            .with_help(
                "run `whitewater refresh`; for a client of your own, see `whitewater schema machine`",
            ));
    }
    failing_host(worker, outcome).transcript = Some(Transcript::create(folder).map_err(failed)?);
    for _ in 0..MAX_SAVING_ATTEMPTS {
        match run_once(&mut worker.hosts(), outcome.script.clone(), Conditions::default()).verdict {
            Verdict::Aborted(reason) => return Err(ComponentError::unfinished(&reason)),
            Verdict::Passed if outcome.failure().is_some() => {}
            Verdict::Passed | Verdict::Failed(_) | Verdict::OldBuildFailed(_) | Verdict::Skipped(_) => break,
        }
    }
    let host = failing_host(worker, outcome);
    let has_full_disk = outcome.failure().is_some_and(|failure| failure.hazard == Some(Hazard::FullDisk));
    let notes = [
        (
            has_full_disk,
            "no write fails in a debugger; each start still finds the files that the full disk left",
        ),
        (
            host.declarations().isolated,
            "each replica needs its own process, so only the calls since the last start repeat",
        ),
        (outcome.script.needs_old_build(), "only the calls to the build that fails repeat"),
    ];
    let file = host.transcript.take().expect("it is set above").save().map_err(failed)?;
    Ok(host.saved_calls(
        &file,
        notes.into_iter().filter_map(|(applies, note)| applies.then_some(note)).collect(),
    ))
}

fn failing_host<'w, 'a>(worker: &'w mut Worker<'a>, outcome: &Outcome) -> &'w mut ProgramHost<'a> {
    let is_old = outcome.failure().is_some_and(|failure| failure.is_on_old_build);
    worker.old.as_mut().filter(|_| is_old).unwrap_or(&mut worker.new)
}
