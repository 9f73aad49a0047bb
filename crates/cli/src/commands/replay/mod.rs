//! `replay`: reruns a capsule (saved failing run) and checks that it behaves identically, reruns one seed of a scenario, or
//! opens either in a debugger.

pub(crate) mod completion;
pub(crate) mod debugger;
mod pause;

use crate::args::choices::{OutputFormat, RunFormat, StopCondition, select_trace_mode};
use crate::args::{GlobalArgs, ReplayArgs, RunCommandArgs, RunOutputArgs, SharedRunArgs, ThreadArgs};
use crate::commands::replay::debugger::{DebuggerScript, DebuggerSession, wants_debugger};
use crate::error::CliError;
use crate::exit::Exit;
use crate::input::load::LoadedScenario;
use crate::input::single_run;
use crate::input::systems::unsupported_message;
use crate::output::{Output, refuse_to_overwrite_input};
use crate::replay::capsule::{FailureCapsule, describe_required_faults, into_capsule};
use crate::replay::node_logs::{collect_node_logs, print_hidden_stderr_note};
use crate::replay::selection::{SelectedRun, exemption_notes, exit_code_for_verdict};
use crate::run::run_loaded;
use std::slice;
use std::sync::atomic::AtomicBool;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::debug::Debugger;
use whitewater_campaign::replay::{Replay as ReplayResult, replay as replay_plan};
use whitewater_campaign::seeds::SeedRange;
use whitewater_campaign::summary::Summary;
use whitewater_report::debugger::result;
use whitewater_report::failure::{TraceMode, failure_sections_with_logs};
use whitewater_report::replay::ReplayReport;
use whitewater_report::scenario::{Verbosity, scenario_result_with_logs};
use whitewater_report::scenario_line::Columns;
use whitewater_report::subject::Subject;
use whitewater_report::test_report::{Status, TestReport};
use whitewater_sim::memory;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Verdict;
use whitewater_systems::SystemEntry;

/// Runs the `whitewater replay` subcommand.
pub(crate) fn replay(
    args: &ReplayArgs,
    global_args: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
) -> Result<Exit, CliError> {
    let file = args.results.output.as_deref();
    let is_debugging = wants_debugger(args);
    if (is_debugging || args.pause_at.is_some()) && args.results.format != OutputFormat::Human {
        return Err(CliError::usage("the debugger supports only `--format human`"));
    }
    refuse_to_overwrite_input(file, slice::from_ref(&args.which.file))?;
    let stop_early = args.stop == Some(StopCondition::Early);
    let settings = Settings { stop_early, judge: args.judge, ..Settings::default() };
    let selection = SelectedRun::load(&args.which, settings, global_args.quiet, program, systems)?;
    if selection.is_capsule() && (args.stop.is_some() || args.judge) {
        return Err(single_run::usage_error(
            &selection.loaded_scenario,
            "a capsule records one run; remove --stop and --judge",
        ));
    }
    if let Some(step) = args.pause_at {
        let batch = selection.prepare_run(program, systems)?;
        return pause::run_with_pause(
            &selection,
            &batch,
            step,
            settings,
            program,
            Output::open(file, global_args.color)?,
        );
    }
    if is_debugging && !selection.is_capsule() {
        return debug_scenario(args, &selection, global_args, program, systems);
    }
    // Without a seed or an option, the file is more likely the wrong one than a scenario whose default run is meant.
    if !selection.is_capsule() && args.which.has_overrides() {
        return replay_seed(args, selection, global_args, program, systems);
    }
    let capsule = into_capsule(selection.loaded_scenario, true, program)?;
    replay_capsule(args, &capsule, global_args, program, systems)
}

fn replay_capsule(
    args: &ReplayArgs,
    capsule: &FailureCapsule,
    global_args: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
) -> Result<Exit, CliError> {
    let overrides = Overrides::default();
    let batch = capsule.prepare_run(&overrides, program, systems)?;
    let script = DebuggerScript::parse(args, batch.plan(capsule.seed).nodes)?;
    let mut output = Output::open(args.results.output.as_deref(), global_args.color)?;
    let replay_result = replay_plan(&batch, &capsule.failure, capsule.step_digests.as_ref());
    let unsupported_error = |unsupported| {
        single_run::usage_error(&capsule.loaded_scenario, &unsupported_message(unsupported, &batch, program))
    };
    let mut replay_result = replay_result.map_err(unsupported_error)?;
    replay_result.explanation.needs = describe_required_faults(capsule, &batch);
    let exit = if replay_result.is_identical() {
        Exit::of_failure(capsule.failure.property)
    } else {
        Exit::NotReproduced
    };
    if wants_debugger(args) {
        let debugger = Debugger::from_batch(&batch, replay_result.ended_early).map_err(unsupported_error)?;
        output.write_styled(&exemption_notes(&batch));
        output.write_styled(&build_report(capsule, &capsule.scenario_info(program), &replay_result).render());
        DebuggerSession::new(debugger, &mut output, &args.which.file).run(&script);
        return output.finish().map(|()| exit);
    }
    if matches!(select_trace_mode(args.trace, global_args.verbose), TraceMode::All(_))
        && !memory::has_memory_to_render_trace(&replay_result.verdict)
    {
        return Err(single_run::usage_error(
            &capsule.loaded_scenario,
            "out of memory for the whole trace; remove --trace",
        ));
    }
    let mut summary = Summary::for_batch(&batch);
    summary.add(replay_result.verdict.clone());
    summary.explanations.insert(replay_result.verdict.seed, replay_result.explanation.clone());
    let scenario_info = capsule.scenario_info(program);
    print_result(
        args,
        global_args,
        output,
        build_report(capsule, &scenario_info, &replay_result),
        &batch,
        &summary,
        exit,
    )?;
    Ok(exit)
}

/// Runs one seed of a scenario. This is `run`, so that the two cannot disagree.
fn replay_seed(
    args: &ReplayArgs,
    selection: SelectedRun,
    global_args: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
) -> Result<Exit, CliError> {
    selection.prepare_run(program, systems)?;
    let format = match args.results.format {
        OutputFormat::Human => RunFormat::Human,
        OutputFormat::Json => RunFormat::Json,
        OutputFormat::Ndjson => RunFormat::Ndjson,
    };
    let run_args = RunCommandArgs {
        runs: SharedRunArgs {
            scenarios: vec![args.which.file.clone()],
            only: Vec::new(),
            changes: selection.changes,
            stop: args.stop.unwrap_or(StopCondition::Outcome),
            threads: ThreadArgs::default(),
            results: RunOutputArgs { format, output: args.results.output.clone() },
        },
        seed: Some(selection.seed),
        seeds: None,
        vary: Vec::new(),
        trace: args.trace,
        events: None,
        history: None,
        judge: args.judge,
        twice: false,
    };
    // This command shows one run of many, in which a fault need not have an effect.
    let scenarios = [LoadedScenario { is_required: false, ..selection.loaded_scenario }];
    let seeds = Some(SeedRange::single(selection.seed));
    run_loaded(&scenarios, seeds, &run_args, global_args, program, systems, &AtomicBool::new(false))
}

fn build_report<'a>(
    capsule: &'a FailureCapsule,
    scenario_info: &'a Subject,
    replay_result: &'a ReplayResult,
) -> ReplayReport<'a> {
    ReplayReport {
        subject: scenario_info,
        found: &capsule.failure,
        replay: replay_result,
        version: env!("CARGO_PKG_VERSION"),
    }
}

/// Opens the debugger on one seed of a scenario. The exit code is that of the unmodified run.
fn debug_scenario(
    args: &ReplayArgs,
    selection: &SelectedRun,
    global_args: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
) -> Result<Exit, CliError> {
    let batch = selection.prepare_run(program, systems)?;
    let script = DebuggerScript::parse(args, batch.plan(selection.seed).nodes)?;
    let mut output = Output::open(args.results.output.as_deref(), global_args.color)?;
    let debugger = Debugger::from_batch(&batch, args.stop == Some(StopCondition::Early))
        .map_err(|unsupported| selection.unsupported_error(unsupported, &batch, program))?;
    let exit = exit_code_for_verdict(&debugger.stop_table().verdict);
    output.write_styled(&exemption_notes(&batch));
    output.write_styled(&result(&debugger.stop_table().verdict));
    DebuggerSession::new(debugger, &mut output, &args.which.file).run(&script);
    output.finish().map(|()| exit)
}

fn print_result(
    args: &ReplayArgs,
    global_args: &GlobalArgs,
    mut output: Output,
    report: ReplayReport<'_>,
    batch: &Batch<'_>,
    summary: &Summary,
    exit: Exit,
) -> Result<(), CliError> {
    let (scenario_info, trace_mode) = (report.subject, select_trace_mode(args.trace, global_args.verbose));
    match args.results.format {
        OutputFormat::Human => {
            let verbosity = Verbosity::from_flags(global_args.quiet, global_args.verbose, 1);
            output.write_styled(&report.system());
            let node_logs =
                |_: &Subject, verdict: &Verdict| collect_node_logs(batch, verdict, report.replay.ended_early);
            output.write_styled(&scenario_result_with_logs(
                scenario_info,
                summary,
                Columns::of([scenario_info]),
                trace_mode,
                verbosity,
                &node_logs,
            ));
            output.write_styled(&failure_sections_with_logs(
                &[(scenario_info, summary)],
                trace_mode,
                &node_logs,
            ));
            output.write_styled(&exemption_notes(batch));
            if !global_args.quiet && args.trace.is_none() {
                print_hidden_stderr_note();
            }
            output.write_styled(&report.render());
        }
        OutputFormat::Json => output.write_text(&report.document(summary, trace_mode, exit.code())),
        OutputFormat::Ndjson => output.write_text(&report.line(summary, trace_mode, exit.code())),
    }
    let stdout_is_structured = args.results.format != OutputFormat::Human && output.is_stdout();
    output.finish()?;
    let test_report = TestReport::of_scenarios(vec![scenario_info.clone()], vec![summary.clone()]);
    // A replay that diverges from the saved run is not a pass, even if it has no failure. Never
    // publish such a replay to GitHub as passing.
    if test_report.status() == Status::Passed {
        Ok(())
    } else {
        global_args.github.publish(stdout_is_structured, &test_report)
    }
}
