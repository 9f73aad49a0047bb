//! `why`: explains the failure in a capsule, or in a run of a scenario.

use crate::args::choices::Format;
use crate::args::{GlobalArgs, Why};
use crate::error::Error;
use crate::exit::Exit;
use crate::input::load::LoadedScenario;
use crate::input::single_run;
use crate::input::systems::unsupported_message;
use crate::output::{Output, protect_inputs};
use crate::replay::capsule::{describe_required_faults, into_capsule};
use crate::replay::selection::{Selection, exemption_notes, verdict_exit};
use std::slice;
use whitewater_campaign::batch::Overrides;
use whitewater_campaign::internal::explain_single_run;
use whitewater_campaign::replay::replay as replay_plan;
use whitewater_campaign::why::Explanation;
use whitewater_report::explanation::ExplainedRun as WhyReport;
use whitewater_report::replay::ReplayReport;
use whitewater_report::styled::StyledText;
use whitewater_report::subject::Subject;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Verdict;
use whitewater_systems::SystemEntry;

/// A run with its explanation.
struct ExplainedRun {
    subject: Subject,
    verdict: Verdict,
    explanation: Explanation,
    /// Text to print first, if the run differs from the one that the capsule records.
    preamble: StyledText,
    exit: Exit,
}

/// Runs the command `why`.
pub(crate) fn why(
    why: &Why,
    common: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
) -> Result<Exit, Error> {
    let file = why.results.output.as_deref();
    protect_inputs(file, slice::from_ref(&why.which.file))?;
    let selection = Selection::load(&why.which, common.quiet, systems)?;
    let notes = exemption_notes(&selection.batch(program, systems)?);
    let run = match selection.is_capsule() {
        true => explain_capsule_run(selection.loaded, program, systems)?,
        false => explain_scenario_run(why, &selection, program, systems)?,
    };
    let mut output = Output::open(file, common.color)?;
    let report = WhyReport { subject: &run.subject, verdict: &run.verdict, story: &run.explanation };
    match why.results.format {
        Format::Human => {
            output.write_styled(&notes);
            output.write_styled(&run.preamble);
            output.write_styled(&report.render());
        }
        Format::Json => output.text(&report.document(run.exit.code())),
        Format::Ndjson => output.text(&report.line(run.exit.code())),
    }
    output.finish()?;
    Ok(run.exit)
}

/// Runs a capsule and compares the run with the recorded one.
fn explain_capsule_run(
    loaded: LoadedScenario,
    program: &str,
    systems: &[SystemEntry],
) -> Result<ExplainedRun, Error> {
    let capsule = into_capsule(loaded, true, program)?;
    let overrides = Overrides::default();
    let batch = capsule.batch(&overrides, program, systems)?;
    let replayed = replay_plan(&batch, &capsule.failure, capsule.ladder.as_ref());
    let mut replayed = replayed.map_err(|refusal| {
        single_run::usage_error(&capsule.loaded, &unsupported_message(refusal, &batch, program))
    })?;
    replayed.story.needs = describe_required_faults(&capsule, &batch);
    let subject = capsule.subject(program);
    let version = env!("CARGO_PKG_VERSION");
    let report = ReplayReport { subject: &subject, found: &capsule.failure, replay: &replayed, version };
    let (preamble, exit) = match replayed.is_identical() {
        true => (StyledText::new(), Exit::of_failure(capsule.failure.property)),
        false => (report.render(), Exit::NotReproduced),
    };
    Ok(ExplainedRun { verdict: replayed.verdict, explanation: replayed.story, preamble, exit, subject })
}

/// Runs one seed of a scenario and explains the result.
fn explain_scenario_run(
    why: &Why,
    selection: &Selection,
    program: &str,
    systems: &[SystemEntry],
) -> Result<ExplainedRun, Error> {
    let batch = selection.batch(program, systems)?;
    let (plan, judges_single_run) = (batch.plan(selection.seed), batch.scenario.single_run_can_fail());
    let (verdict, explanation) =
        explain_single_run(batch.new_runner().as_mut(), plan, &Settings::default(), judges_single_run)
            .map_err(|refusal| selection.report_unsupported(refusal, &batch, program))?;
    let subject =
        single_run::subject(&selection.loaded, selection.seed, why.which.changes.command_options(program));
    Ok(ExplainedRun {
        subject,
        exit: verdict_exit(&verdict),
        verdict,
        explanation,
        preamble: StyledText::new(),
    })
}
