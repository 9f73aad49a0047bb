//! One run of a state machine.

use crate::args::GlobalArgs;
use crate::commands::component_run::request::RunRequest;
use crate::component::machine::MachineTarget;
use crate::component::machine::example::Example;
use crate::component::runs::Component;
use crate::error::CliError;
use crate::exit::Exit;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::internal::{ComponentKind, MachineCapsule, reproduce, symptom_name, trace_lines};
use whitewater_check::exemptions::Exemptions;
use whitewater_machine::internal::{Conditions, ScriptKind, Verdict, generate};
use whitewater_report::internal::ComponentRunReport;

pub(super) fn run(
    request: &RunRequest<'_>,
    (capsule, scenario): (Option<&MachineCapsule>, ScriptKind),
    global_args: &GlobalArgs,
    stop_flag: &AtomicBool,
) -> Result<ComponentRunReport, CliError> {
    let target = MachineTarget::start(global_args)?
        .ok_or_else(|| request.missing_component_error(ComponentKind::Machine))?;
    let seed = capsule.map_or(request.selector.seed.unwrap_or(1), |capsule| capsule.found.seed);
    let script = match capsule {
        Some(capsule) => capsule.script.clone(),
        None => generate(scenario, seed, target.declarations(), target.old_declarations()),
    };
    if (script.needs_old_build() || capsule.is_none() && scenario == ScriptKind::Upgrade)
        && !target.has_old_build()
    {
        return Err(CliError::usage("this run tests an upgrade, but no old build is given")
            .with_help("set `old_machine` in whitewater.toml, or pass --old-machine"));
    }
    let mut worker = target.worker();
    let conditions = Conditions { is_traced: request.is_traced, ..Conditions::default() };
    let (outcome, attempts) = reproduce(&mut worker.hosts(), &script, conditions);
    match &outcome.verdict {
        Verdict::Failed(_) | Verdict::Passed => {}
        Verdict::OldBuildFailed(failure) => {
            return Err(CliError::new(
                Exit::Unmet,
                format!("the old build fails on its own: {}", symptom_name(failure)),
            ));
        }
        Verdict::Aborted(reason) => {
            return Err(CliError::new(Exit::Unmet, format!("the run cannot finish: {reason}")));
        }
    }
    let trace = if request.is_traced { trace_lines(&outcome) } else { Vec::new() };
    let mut example =
        Example::new(outcome, scenario, seed, capsule.and_then(|capsule| capsule.found.shrunk_from));
    let mut capsule_path = capsule.map(|_| request.selector.file.display().to_string());
    // A seed is shrunk for `why` too, because only a shrunk run shows its cause.
    if let Some(example) =
        example.as_mut().filter(|_| request.shrink_to.is_some() || (capsule.is_none() && !request.is_traced))
    {
        example.shrink(&mut worker, &Exemptions::default(), stop_flag);
        if request.shrink_to.is_some() {
            capsule_path =
                Some(request.save_shrunk(&target.capsule(example), capsule.is_some(), global_args)?);
        }
    }
    let failure = example.map(|example| example.explain(&mut worker, capsule_path));
    let (name, exit) =
        (target.declarations().name.clone(), request.exit(failure.is_some(), capsule.is_some()).code());
    Ok(ComponentRunReport {
        kind: ComponentKind::Machine,
        name,
        failure,
        is_warning: false,
        attempts,
        trace,
        exit,
    })
}
