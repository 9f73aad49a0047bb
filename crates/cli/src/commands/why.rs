//! `why`: explains the failure in a capsule (saved failing run), or in one run of a scenario.

use crate::args::choices::OutputFormat;
use crate::args::{GlobalArgs, WhyArgs};
use crate::error::CliError;
use crate::exit::Exit;
use crate::input::load::LoadedScenario;
use crate::input::single_run;
use crate::input::systems::unsupported_message;
use crate::output::{Output, refuse_to_overwrite_input};
use crate::replay::capsule::{describe_required_faults, into_capsule};
use crate::replay::selection::{SelectedRun, exemption_notes, exit_code_for_verdict};
use std::slice;
use whitewater_campaign::batch::Overrides;
use whitewater_campaign::replay::replay as replay_plan;
use whitewater_campaign::why::{Explanation, run_and_explain};
use whitewater_report::explanation::ExplainedRun as WhyReport;
use whitewater_report::replay::ReplayReport;
use whitewater_report::styled::StyledText;
use whitewater_report::subject::Subject;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Verdict;
use whitewater_systems::SystemEntry;

/// A run with its explanation.
struct ExplainedRun {
    scenario_info: Subject,
    verdict: Verdict,
    explanation: Explanation,
    /// Printed before the explanation if the replay differs from the saved run. Empty otherwise.
    divergence_notice: StyledText,
    exit_code: Exit,
}

/// Runs the `whitewater why` subcommand.
pub(crate) fn why(
    args: &WhyArgs,
    global_args: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
) -> Result<Exit, CliError> {
    let file = args.results.output.as_deref();
    refuse_to_overwrite_input(file, slice::from_ref(&args.which.file))?;
    let selection = SelectedRun::load(&args.which, Settings::default(), global_args.quiet, program, systems)?;
    let exemption_text = exemption_notes(&selection.prepare_run(program, systems)?);
    let run = match selection.is_capsule() {
        true => explain_capsule_run(selection.loaded_scenario, program, systems)?,
        false => explain_scenario_run(&selection, program, systems)?,
    };
    let mut output = Output::open(file, global_args.color)?;
    let report =
        WhyReport { subject: &run.scenario_info, verdict: &run.verdict, explanation: &run.explanation };
    match args.results.format {
        OutputFormat::Human => {
            output.write_styled(&exemption_text);
            output.write_styled(&run.divergence_notice);
            output.write_styled(&report.render());
        }
        OutputFormat::Json => output.write_text(&report.document(run.exit_code.code())),
        OutputFormat::Ndjson => output.write_text(&report.line(run.exit_code.code())),
    }
    output.finish()?;
    Ok(run.exit_code)
}

/// Replays a capsule (saved failing run), explains it, and checks that it matches the recording.
fn explain_capsule_run(
    loaded_scenario: LoadedScenario,
    program: &str,
    systems: &[SystemEntry],
) -> Result<ExplainedRun, CliError> {
    let capsule = into_capsule(loaded_scenario, true, program)?;
    let overrides = Overrides::default();
    let batch = capsule.prepare_run(&overrides, program, systems)?;
    let replay_result = replay_plan(&batch, &capsule.failure, capsule.step_digests.as_ref());
    let mut replay_result = replay_result.map_err(|unsupported| {
        single_run::usage_error(&capsule.loaded_scenario, &unsupported_message(unsupported, &batch, program))
    })?;
    replay_result.explanation.needs = describe_required_faults(&capsule, &batch);
    let scenario_info = capsule.scenario_info(program);
    let version = env!("CARGO_PKG_VERSION");
    let report =
        ReplayReport { subject: &scenario_info, found: &capsule.failure, replay: &replay_result, version };
    let (divergence_notice, exit_code) = match replay_result.is_identical() {
        true => (StyledText::new(), Exit::of_failure(capsule.failure.property)),
        false => (report.render(), Exit::NotReproduced),
    };
    Ok(ExplainedRun {
        verdict: replay_result.verdict,
        explanation: replay_result.explanation,
        divergence_notice,
        exit_code,
        scenario_info,
    })
}

/// Runs one seed of a scenario and explains the result.
fn explain_scenario_run(
    selection: &SelectedRun,
    program: &str,
    systems: &[SystemEntry],
) -> Result<ExplainedRun, CliError> {
    let batch = selection.prepare_run(program, systems)?;
    let (verdict, explanation) = run_and_explain(&batch, selection.seed, &Settings::default())
        .map_err(|unsupported| selection.unsupported_error(unsupported, &batch, program))?;
    let scenario_info = single_run::scenario_info(
        &selection.loaded_scenario,
        selection.seed,
        selection.changes.command_options(program),
    );
    Ok(ExplainedRun {
        scenario_info,
        exit_code: exit_code_for_verdict(&verdict),
        verdict,
        explanation,
        divergence_notice: StyledText::new(),
    })
}
