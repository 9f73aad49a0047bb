//! `why`, `replay` and `shrink` for one run of a state machine: a capsule, or a seed of a scenario such
//! as `machine/replicas`.

use crate::args::choices::{OutputFormat, ShrinkFormat, TraceDetail};
use crate::args::{CliCommand, GlobalArgs, ReplayArgs, RunSelector};
use crate::atomic_file::{prepare_folder, write};
use crate::error::CliError;
use crate::exit::Exit;
use crate::machine::example::Example;
use crate::machine::{MachineTarget, read_if_capsule};
use crate::output::{Output, eprint, refuse_to_overwrite_input, write_error};
use std::path::{Path, PathBuf};
use std::slice;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::internal::{MachineCapsule, reproduce, symptom_name, trace_lines};
use whitewater_check::exemptions::Exemptions;
use whitewater_machine::internal::{Conditions, Script, ScriptKind, Verdict, generate};
use whitewater_report::internal::MachineRunReport;

/// What the command line asks for.
struct RunRequest<'a> {
    selector: &'a RunSelector,
    format: OutputFormat,
    /// Where the report goes.
    output: Option<&'a Path>,
    is_traced: bool,
    /// For `shrink`: the path for the new capsule, if the user gave one.
    shrink_to: Option<Option<&'a Path>>,
}

/// Returns true if the command's input is a state machine's capsule or scenario.
pub(crate) fn is_machine_run(command: &CliCommand) -> bool {
    command.input_paths().iter().any(|path| scenario_named(path).is_some() || read_if_capsule(path).is_some())
}

fn scenario_named(path: &Path) -> Option<ScriptKind> {
    ScriptKind::ALL.into_iter().find(|scenario| path == Path::new(scenario.name()) && !path.exists())
}

/// Runs a command for which [`is_machine_run`] is true.
pub(crate) fn machine_run(
    command: &CliCommand,
    global_args: &GlobalArgs,
    program: &str,
    stop_flag: &AtomicBool,
) -> Result<Exit, CliError> {
    let request = RunRequest::new(command, program)?;
    let file = &request.selector.file;
    refuse_to_overwrite_input(request.output, slice::from_ref(file))?;
    let capsule = read_if_capsule(file).map(|text| MachineCapsule::parse(&text)).transpose();
    let capsule = capsule.map_err(|reason| CliError::usage(format!("{}: {reason}", file.display())))?;
    let target = MachineTarget::start(global_args)?.ok_or_else(|| {
        CliError::usage(format!("{} is a run of a state machine, but none is given", file.display()))
            .with_help("set `machine` in whitewater.toml, or pass --machine")
    })?;
    let (scenario, seed, script) = request.select_script(capsule.as_ref(), &target)?;
    let mut worker = target.worker();
    let conditions = Conditions { is_traced: request.is_traced, ..Conditions::default() };
    let (outcome, attempts) = reproduce(&mut worker.hosts(), &script, conditions);
    let exit = match &outcome.verdict {
        Verdict::Failed(_) => Exit::Violated,
        Verdict::Passed if capsule.is_some() => Exit::NotReproduced,
        Verdict::Passed => Exit::Held,
        Verdict::OldBuildFailed(failure) => {
            return Err(CliError::new(
                Exit::Unmet,
                format!("the old build fails on its own: {}", symptom_name(failure)),
            ));
        }
        Verdict::Aborted(reason) => {
            return Err(CliError::new(Exit::Unmet, format!("the run cannot finish: {reason}")));
        }
    };
    let trace = if request.is_traced { trace_lines(&outcome) } else { Vec::new() };
    let mut example =
        Example::new(outcome, scenario, seed, capsule.as_ref().and_then(|capsule| capsule.found.shrunk_from));
    let mut capsule_path = capsule.as_ref().map(|_| file.clone());
    // A seed is shrunk for `why` too, because only a shrunk run shows its cause.
    if let Some(example) =
        example.as_mut().filter(|_| request.shrink_to.is_some() || (capsule.is_none() && !request.is_traced))
    {
        example.shrink(&mut worker, &Exemptions::default(), stop_flag);
        if let Some(path) = request.shrink_to {
            let capsule = example.capsule(&target.declarations().name);
            capsule_path =
                Some(save_shrunk(&capsule, path.map(Path::to_owned).or(capsule_path), global_args)?);
        }
    }
    let failure = example
        .map(|example| example.explain(&mut worker, capsule_path.map(|path| path.display().to_string())));
    // Shrinking succeeds if it has a failure to show.
    let exit = if request.shrink_to.is_some() && failure.is_some() { Exit::Held } else { exit };
    let report = MachineRunReport {
        machine: target.declarations().name.clone(),
        failure,
        attempts,
        trace,
        exit: exit.code(),
    };
    let mut output = Output::open(request.output, global_args.color)?;
    match request.format {
        OutputFormat::Human => output.write_styled(&report.render(program, global_args.verbose)),
        OutputFormat::Json => output.write_text(&report.document()),
        OutputFormat::Ndjson => output.write_text(&report.line()),
    }
    output.finish_with_exit(exit)
}

impl<'a> RunRequest<'a> {
    fn new(command: &'a CliCommand, program: &str) -> Result<Self, CliError> {
        let request = if let CliCommand::Why(args) = command {
            let (format, output) = (args.results.format, args.results.output.as_deref());
            Self { selector: &args.which, format, output, is_traced: false, shrink_to: None }
        } else if let CliCommand::Replay(args) = command {
            reject_debugger_options(args)?;
            let (format, output) = (args.results.format, args.results.output.as_deref());
            Self {
                selector: &args.which,
                format,
                output,
                is_traced: args.trace != Some(TraceDetail::None),
                shrink_to: None,
            }
        } else if let CliCommand::Shrink(args) = command {
            let format =
                if args.format == ShrinkFormat::Json { OutputFormat::Json } else { OutputFormat::Human };
            Self {
                selector: &args.which,
                format,
                output: None,
                is_traced: false,
                shrink_to: Some(args.output.as_deref()),
            }
        } else {
            return Err(CliError::usage(
                "this command takes a cluster's scenarios and capsules, not a state machine's",
            )
            .with_help(format!(
                "use `{program} test` for many seeds, and `why`, `replay` or `shrink` for one run"
            )));
        };
        let changes = &request.selector.changes;
        if changes.system.is_some() || !changes.bugs.is_empty() || !changes.settings.is_empty() {
            return Err(CliError::usage(
                "--set, --system and --bug apply to clusters, not to a state machine",
            ));
        }
        Ok(request)
    }

    fn select_script(
        &self,
        capsule: Option<&MachineCapsule>,
        target: &MachineTarget,
    ) -> Result<(ScriptKind, u64, Script), CliError> {
        let (scenario, seed, script) = match (capsule, self.selector.seed) {
            (Some(_), Some(_)) => {
                return Err(CliError::usage("a state machine's capsule has its own steps; remove --seed"));
            }
            (Some(capsule), None) => (capsule.found.scenario, capsule.found.seed, capsule.script.clone()),
            (None, seed) => {
                let (scenario, seed) =
                    (scenario_named(&self.selector.file).unwrap_or(ScriptKind::Replicas), seed.unwrap_or(1));
                (scenario, seed, generate(scenario, seed, target.declarations(), target.old_declarations()))
            }
        };
        if (script.needs_old_build() || capsule.is_none() && scenario == ScriptKind::Upgrade)
            && !target.has_old_build()
        {
            return Err(CliError::usage("this run tests an upgrade, but no old build is given")
                .with_help("set `old_machine` in whitewater.toml, or pass --old-machine"));
        }
        Ok((scenario, seed, script))
    }
}

fn reject_debugger_options(args: &ReplayArgs) -> Result<(), CliError> {
    let wants_debugger = args.interactive
        || args.to.is_some()
        || args.break_at.is_some()
        || args.exec.is_some()
        || args.pause_at.is_some();
    match wants_debugger {
        true => Err(CliError::usage("the debugger works only on clusters").with_help(
            "without these options, `replay` shows every call, its changes, and what the machine prints",
        )),
        false => Ok(()),
    }
}

/// Writes a shrunk capsule to `path`, or else to the project's report folder.
fn save_shrunk(
    capsule: &MachineCapsule,
    path: Option<PathBuf>,
    global_args: &GlobalArgs,
) -> Result<PathBuf, CliError> {
    let project_folder =
        global_args.project.as_ref().map(|project| project.folder.clone()).unwrap_or_default();
    let (is_default, default_folder) = (path.is_none(), project_folder.join("reports/shrunk"));
    let path = path.unwrap_or_else(|| default_folder.join(capsule.file_name()));
    let folder_result = if is_default { prepare_folder(&default_folder) } else { Ok(()) };
    folder_result
        .and_then(|()| write(&path, capsule.to_text()))
        .map_err(|error| write_error(&path.display().to_string(), &error))?;
    eprint(format_args!("wrote {}", path.display()));
    Ok(path)
}
