//! `replay`: runs a capsule again and checks that the run is identical, or opens any run in a debugger.

pub(crate) mod completion;
pub(crate) mod debugger;
mod pause;

use crate::args::choices::{Format, shown};
use crate::args::{Common, Replay};
use crate::commands::replay::debugger::{Script, Session, is_wanted};
use crate::error::Error;
use crate::exit::Exit;
use crate::input::single_run;
use crate::input::systems::told;
use crate::output::{Output, spare_inputs};
use crate::replay::capsule::{Capsule, capsule_of, needed_in_words};
use crate::replay::node_logs::{log_of, note_hidden_lines};
use crate::replay::selection::{Selection, exemption_notes, exit_of};
use std::slice;
use whitewater_campaign::batch::{Batch, Overrides};
use whitewater_campaign::debug::Debugger;
use whitewater_campaign::replay::{Replay as Replayed, replay as run_again};
use whitewater_campaign::summary::Summary;
use whitewater_report::debug::result;
use whitewater_report::entry::{Talk, result_with_logs};
use whitewater_report::failure::{Shown, all_blocks_with_logs};
use whitewater_report::line::Columns;
use whitewater_report::replayed::Replayed as Report;
use whitewater_report::result::{Status, TestReport};
use whitewater_report::subject::Subject;
use whitewater_sim::internal::memory;
use whitewater_sim::verdict::Verdict;
use whitewater_systems::Listed;

/// Runs the command `replay`.
pub(crate) fn replay(
    replay: &Replay,
    common: &Common,
    program: &str,
    systems: &[Listed],
) -> Result<Exit, Error> {
    let file = replay.results.output.as_deref();
    let debugs = is_wanted(replay);
    if (debugs || replay.pause_at.is_some()) && replay.results.format != Format::Human {
        return Err(Error::usage("the debugger supports only `--format human`"));
    }
    spare_inputs(file, slice::from_ref(&replay.which.file))?;
    let selection = Selection::load(&replay.which, common.quiet, systems)?;
    if let Some(step) = replay.pause_at {
        let batch = selection.batch(program, systems)?;
        return pause::run(&selection, &batch, step, program, Output::open(file, common.color)?);
    }
    if debugs && !selection.is_capsule() {
        return debug_scenario(replay, &selection, common, program, systems);
    }
    let capsule = capsule_of(selection.loaded, true, program)?;
    let overrides = Overrides::default();
    let batch = capsule.batch(&overrides, program, systems)?;
    let script = Script::of(replay, batch.plan(capsule.seed).nodes)?;
    let mut output = Output::open(file, common.color)?;
    let again = run_again(&batch, &capsule.found, capsule.ladder.as_ref());
    let mut again =
        again.map_err(|refusal| single_run::refuse(&capsule.loaded, &told(refusal, &batch, program)))?;
    again.story.needs = needed_in_words(&capsule, &batch);
    let exit = if again.is_same() { Exit::of_failure(capsule.found.property) } else { Exit::NotReproduced };
    if debugs {
        let debugger = Debugger::of_batch(&batch, again.ended_early);
        let debugger = debugger
            .map_err(|refusal| single_run::refuse(&capsule.loaded, &told(refusal, &batch, program)))?;
        output.page(&exemption_notes(&batch));
        output.page(&report(&capsule, &capsule.subject(program), &again).page());
        Session::new(debugger, &mut output, &replay.which.file).run(&script);
        return output.finish().map(|()| exit);
    }
    if matches!(shown(replay.trace, common.verbose), Shown::All(_)) && !memory::can_render(&again.verdict) {
        return Err(single_run::refuse(&capsule.loaded, "out of memory for the whole trace; remove --trace"));
    }
    let mut summary = Summary::of_batch(&batch);
    summary.add(again.verdict.clone());
    summary.stories.insert(again.verdict.seed, again.story.clone());
    let subject = capsule.subject(program);
    print(replay, common, output, report(&capsule, &subject, &again), &batch, &summary, exit)?;
    Ok(exit)
}

fn report<'a>(capsule: &'a Capsule, subject: &'a Subject, replay: &'a Replayed) -> Report<'a> {
    Report { subject, found: &capsule.found, replay, version: env!("CARGO_PKG_VERSION") }
}

/// Opens the debugger on one seed of a scenario. The exit code is that of the unmodified run.
fn debug_scenario(
    replay: &Replay,
    selection: &Selection,
    common: &Common,
    program: &str,
    systems: &[Listed],
) -> Result<Exit, Error> {
    let batch = selection.batch(program, systems)?;
    let script = Script::of(replay, batch.plan(selection.seed).nodes)?;
    let mut output = Output::open(replay.results.output.as_deref(), common.color)?;
    let debugger =
        Debugger::of_batch(&batch, false).map_err(|refusal| selection.refuse(refusal, &batch, program))?;
    let exit = exit_of(&debugger.recording().verdict);
    output.page(&exemption_notes(&batch));
    output.page(&result(&debugger.recording().verdict));
    Session::new(debugger, &mut output, &replay.which.file).run(&script);
    output.finish().map(|()| exit)
}

fn print(
    replay: &Replay,
    common: &Common,
    mut output: Output,
    report: Report<'_>,
    batch: &Batch<'_>,
    summary: &Summary,
    exit: Exit,
) -> Result<(), Error> {
    let (subject, shown) = (report.subject, shown(replay.trace, common.verbose));
    match replay.results.format {
        Format::Human => {
            let talk = Talk::of(common.quiet, common.verbose, 1);
            output.page(&report.system());
            let logs = |_: &Subject, verdict: &Verdict| log_of(batch, verdict, report.replay.ended_early);
            output.page(&result_with_logs(subject, summary, Columns::of([subject]), shown, talk, &logs));
            output.page(&all_blocks_with_logs(&[(subject, summary)], shown, &logs));
            output.page(&exemption_notes(batch));
            if !common.quiet && replay.trace.is_none() {
                note_hidden_lines();
            }
            output.page(&report.page());
        }
        Format::Json => output.text(&report.document(summary, shown, exit.code())),
        Format::Ndjson => output.text(&report.line(summary, shown, exit.code())),
    }
    let taken = replay.results.format != Format::Human && output.is_standard();
    output.finish()?;
    let result = TestReport::of_scenarios(vec![subject.clone()], vec![summary.clone()]);
    // A replay that differs from its capsule is not a pass, even if nothing failed in it.
    if result.status() == Status::Passed { Ok(()) } else { common.github.tell(taken, &result) }
}
