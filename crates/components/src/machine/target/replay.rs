//! One run of a state machine.

use crate::kind::component::{Component, ComponentError, Replay, ReplayOptions, RunInput};
use crate::machine::capsule::MachineCapsule;
use crate::machine::cause::symptom_name;
use crate::machine::explain::trace_lines;
use crate::machine::shrink::reproduce;
use crate::machine::target::MachineTarget;
use crate::machine::target::example::Example;
use whitewater_check::exemptions::Exemptions;
use whitewater_machine::internal::{Conditions, ScriptKind, Verdict, generate};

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
    Ok(Replay { failure, is_warning: false, attempts, trace })
}
