//! `why`: explains the failure in a capsule, or in a run of a scenario.

use crate::args::choices::Format;
use crate::args::{Common, Why};
use crate::error::Error;
use crate::exit::Exit;
use crate::input::load::Loaded;
use crate::input::single_run;
use crate::input::systems::told;
use crate::output::{Output, spare_inputs};
use crate::replay::capsule::{capsule_of, needed_in_words};
use crate::replay::selection::{Selection, exemption_notes, exit_of};
use std::slice;
use whitewater_campaign::batch::Overrides;
use whitewater_campaign::internal::explain_alone;
use whitewater_campaign::replay::replay as run_again;
use whitewater_campaign::why::Story;
use whitewater_report::page::Page;
use whitewater_report::replayed::Replayed;
use whitewater_report::subject::Subject;
use whitewater_report::why::Why as Report;
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Verdict;
use whitewater_systems::Listed;

/// A run with its explanation.
struct Seen {
    subject: Subject,
    verdict: Verdict,
    story: Story,
    /// Text to print first, if the run differs from the one that the capsule records.
    first: Page,
    exit: Exit,
}

/// Runs the command `why`.
pub(crate) fn why(why: &Why, common: &Common, program: &str, systems: &[Listed]) -> Result<Exit, Error> {
    let file = why.results.output.as_deref();
    spare_inputs(file, slice::from_ref(&why.which.file))?;
    let selection = Selection::load(&why.which, common.quiet, systems)?;
    let notes = exemption_notes(&selection.batch(program, systems)?);
    let seen = match selection.is_capsule() {
        true => of_capsule(selection.loaded, program, systems)?,
        false => of_scenario(why, &selection, program, systems)?,
    };
    let mut output = Output::open(file, common.color)?;
    let report = Report { subject: &seen.subject, verdict: &seen.verdict, story: &seen.story };
    match why.results.format {
        Format::Human => {
            output.page(&notes);
            output.page(&seen.first);
            output.page(&report.page());
        }
        Format::Json => output.text(&report.document(seen.exit.code())),
        Format::Ndjson => output.text(&report.line(seen.exit.code())),
    }
    output.finish()?;
    Ok(seen.exit)
}

/// Runs a capsule and compares the run with the recorded one.
fn of_capsule(loaded: Loaded, program: &str, systems: &[Listed]) -> Result<Seen, Error> {
    let capsule = capsule_of(loaded, true, program)?;
    let overrides = Overrides::default();
    let batch = capsule.batch(&overrides, program, systems)?;
    let again = run_again(&batch, &capsule.found, capsule.ladder.as_ref());
    let mut again =
        again.map_err(|refusal| single_run::refuse(&capsule.loaded, &told(refusal, &batch, program)))?;
    again.story.needs = needed_in_words(&capsule, &batch);
    let subject = capsule.subject(program);
    let version = env!("CARGO_PKG_VERSION");
    let report = Replayed { subject: &subject, found: &capsule.found, replay: &again, version };
    let (first, exit) = match again.is_same() {
        true => (Page::new(), Exit::of_failure(capsule.found.property)),
        false => (report.page(), Exit::NotReproduced),
    };
    Ok(Seen { verdict: again.verdict, story: again.story, first, exit, subject })
}

/// Runs a scenario.
fn of_scenario(why: &Why, selection: &Selection, program: &str, systems: &[Listed]) -> Result<Seen, Error> {
    let batch = selection.batch(program, systems)?;
    let (plan, judges_sometimes) = (batch.plan(selection.seed), batch.scenario.judges_single_run());
    let (verdict, story) =
        explain_alone(batch.new_runner().as_mut(), plan, &Settings::default(), judges_sometimes)
            .map_err(|refusal| selection.refuse(refusal, &batch, program))?;
    let subject = single_run::subject(&selection.loaded, selection.seed, why.which.changes.asked(program));
    Ok(Seen { subject, exit: exit_of(&verdict), verdict, story, first: Page::new() })
}
