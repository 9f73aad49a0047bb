//! `replay`: runs a capsule again and checks that the run is identical, or opens any run in a debugger.

pub(crate) mod completion;
pub(crate) mod debugger;
mod pause;

use crate::args::choices::{Format, trace_detail};
use crate::args::{GlobalArgs, Replay};
use crate::commands::replay::debugger::{Script, Session, wants_debugger};
use crate::error::Error;
use crate::exit::Exit;
use crate::input::single_run;
use crate::input::systems::unsupported_message;
use crate::output::{Output, protect_inputs};
use crate::replay::capsule::{Capsule, describe_required_faults, into_capsule};
use crate::replay::node_logs::{collect_logs, note_hidden_lines};
use crate::replay::selection::{Selection, exemption_notes, verdict_exit};
use std::slice;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::debug::Debugger;
use whitewater_campaign::replay::{Replay as ReplayResult, replay as replay_plan};
use whitewater_campaign::summary::Summary;
use whitewater_report::debugger::result;
use whitewater_report::failure::{TraceMode, failure_sections_with_logs};
use whitewater_report::replay::ReplayReport;
use whitewater_report::scenario::{Verbosity, result_with_logs};
use whitewater_report::scenario_line::Columns;
use whitewater_report::subject::Subject;
use whitewater_report::test_report::{Status, TestReport};
use whitewater_sim::internal::memory;
use whitewater_sim::verdict::Verdict;
use whitewater_systems::SystemEntry;

/// Runs the command `replay`.
pub(crate) fn replay(
    replay: &Replay,
    common: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
) -> Result<Exit, Error> {
    let file = replay.results.output.as_deref();
    let is_debugging = wants_debugger(replay);
    if (is_debugging || replay.pause_at.is_some()) && replay.results.format != Format::Human {
        return Err(Error::usage("the debugger supports only `--format human`"));
    }
    protect_inputs(file, slice::from_ref(&replay.which.file))?;
    let selection = Selection::load(&replay.which, common.quiet, systems)?;
    if let Some(step) = replay.pause_at {
        let batch = selection.batch(program, systems)?;
        return pause::run(&selection, &batch, step, program, Output::open(file, common.color)?);
    }
    if is_debugging && !selection.is_capsule() {
        return debug_scenario(replay, &selection, common, program, systems);
    }
    let capsule = into_capsule(selection.loaded, true, program)?;
    let overrides = Overrides::default();
    let batch = capsule.batch(&overrides, program, systems)?;
    let script = Script::parse(replay, batch.plan(capsule.seed).nodes)?;
    let mut output = Output::open(file, common.color)?;
    let replayed = replay_plan(&batch, &capsule.failure, capsule.ladder.as_ref());
    let mut replayed = replayed.map_err(|refusal| {
        single_run::usage_error(&capsule.loaded, &unsupported_message(refusal, &batch, program))
    })?;
    replayed.story.needs = describe_required_faults(&capsule, &batch);
    let exit = if replayed.is_identical() {
        Exit::of_failure(capsule.failure.property)
    } else {
        Exit::NotReproduced
    };
    if is_debugging {
        let debugger = Debugger::from_batch(&batch, replayed.ended_early);
        let debugger = debugger.map_err(|refusal| {
            single_run::usage_error(&capsule.loaded, &unsupported_message(refusal, &batch, program))
        })?;
        output.write_styled(&exemption_notes(&batch));
        output.write_styled(&build_report(&capsule, &capsule.subject(program), &replayed).render());
        Session::new(debugger, &mut output, &replay.which.file).run(&script);
        return output.finish().map(|()| exit);
    }
    if matches!(trace_detail(replay.trace, common.verbose), TraceMode::All(_))
        && !memory::can_render(&replayed.verdict)
    {
        return Err(single_run::usage_error(
            &capsule.loaded,
            "out of memory for the whole trace; remove --trace",
        ));
    }
    let mut summary = Summary::for_batch(&batch);
    summary.add(replayed.verdict.clone());
    summary.stories.insert(replayed.verdict.seed, replayed.story.clone());
    let subject = capsule.subject(program);
    print_result(
        replay,
        common,
        output,
        build_report(&capsule, &subject, &replayed),
        &batch,
        &summary,
        exit,
    )?;
    Ok(exit)
}

fn build_report<'a>(
    capsule: &'a Capsule,
    subject: &'a Subject,
    replay: &'a ReplayResult,
) -> ReplayReport<'a> {
    ReplayReport { subject, found: &capsule.failure, replay, version: env!("CARGO_PKG_VERSION") }
}

/// Opens the debugger on one seed of a scenario. The exit code is that of the unmodified run.
fn debug_scenario(
    replay: &Replay,
    selection: &Selection,
    common: &GlobalArgs,
    program: &str,
    systems: &[SystemEntry],
) -> Result<Exit, Error> {
    let batch = selection.batch(program, systems)?;
    let script = Script::parse(replay, batch.plan(selection.seed).nodes)?;
    let mut output = Output::open(replay.results.output.as_deref(), common.color)?;
    let debugger = Debugger::from_batch(&batch, false)
        .map_err(|refusal| selection.report_unsupported(refusal, &batch, program))?;
    let exit = verdict_exit(&debugger.stop_index().verdict);
    output.write_styled(&exemption_notes(&batch));
    output.write_styled(&result(&debugger.stop_index().verdict));
    Session::new(debugger, &mut output, &replay.which.file).run(&script);
    output.finish().map(|()| exit)
}

fn print_result(
    replay: &Replay,
    common: &GlobalArgs,
    mut output: Output,
    report: ReplayReport<'_>,
    batch: &Batch<'_>,
    summary: &Summary,
    exit: Exit,
) -> Result<(), Error> {
    let (subject, detail) = (report.subject, trace_detail(replay.trace, common.verbose));
    match replay.results.format {
        Format::Human => {
            let verbosity = Verbosity::from_flags(common.quiet, common.verbose, 1);
            output.write_styled(&report.system());
            let logs =
                |_: &Subject, verdict: &Verdict| collect_logs(batch, verdict, report.replay.ended_early);
            output.write_styled(&result_with_logs(
                subject,
                summary,
                Columns::of([subject]),
                detail,
                verbosity,
                &logs,
            ));
            output.write_styled(&failure_sections_with_logs(&[(subject, summary)], detail, &logs));
            output.write_styled(&exemption_notes(batch));
            if !common.quiet && replay.trace.is_none() {
                note_hidden_lines();
            }
            output.write_styled(&report.render());
        }
        Format::Json => output.text(&report.document(summary, detail, exit.code())),
        Format::Ndjson => output.text(&report.line(summary, detail, exit.code())),
    }
    let stdout_is_structured = replay.results.format != Format::Human && output.is_stdout();
    output.finish()?;
    let result = TestReport::of_scenarios(vec![subject.clone()], vec![summary.clone()]);
    // A replay that differs from its capsule is not a pass, even if nothing failed in it.
    if result.status() == Status::Passed {
        Ok(())
    } else {
        common.github.publish(stdout_is_structured, &result)
    }
}
