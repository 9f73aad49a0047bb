//! `judge`: finds out whether the history of any cluster's clients is linearizable.

use crate::args::choices::Format;
use crate::args::{Common, Judge};
use crate::error::Error;
use crate::exit::Exit;
use crate::files::error::Trouble;
use crate::files::{is_among, is_standard, read_history};
use crate::output::{Output, say};
use std::slice;
use whitewater_report::judged::{Brought, Judged, Options, Report, Unreadable};

/// Runs the command `judge`.
pub(crate) fn judge(judge: &Judge, common: &Common) -> Result<Exit, Error> {
    let text = read_history(&judge.file).map_err(|trouble| Error::diagnostics([trouble]))?;
    let unreadable = |Unreadable { place, message, help }| {
        Error::diagnostics([Trouble::at(&judge.file, (place.line, place.column), &message).with_help(&help)])
    };
    let mut options = Options::default();
    options.initial.clone_from(&judge.initial);
    options.deleted.clone_from(&judge.deleted);
    options.independent = judge.independent;
    let history = Brought::read_with(&text, &options).map_err(unreadable)?;
    if let Some(file) = judge.results.output.as_deref()
        && !is_standard(file)
        && is_among(file, slice::from_ref(&judge.file))
    {
        return Err(Error::usage(format!(
            "{} is the input history; pass another file to -o",
            file.display()
        )));
    }
    let mut output = Output::open(judge.results.output.as_deref(), common.color)?;
    let judged = history.judge(judge.budget);
    if let (Judged::Violated { .. }, Some(place)) = (&judged, history.ambiguous_pairs()) {
        options.independent = Some(true);
        let keyed = Brought::read_with(&text, &options).map(|keyed| keyed.judge(judge.budget));
        if matches!(keyed, Ok(Judged::Held | Judged::Undecided { .. })) {
            let message = "the verdict depends on whether the values are [key value] pairs".to_owned();
            let help = "pass --independent true if they are, or --independent false".to_owned();
            return Err(unreadable(Unreadable { place, message, help }));
        }
    }
    let exit = match judged {
        Judged::Held if history.is_empty() => Exit::NothingRan,
        Judged::Held => Exit::Held,
        Judged::Violated { .. } => Exit::Violated,
        Judged::Undecided { .. } => Exit::Unmet,
    };
    let file = judge.file.display().to_string();
    let file = if is_standard(&judge.file) { "standard input" } else { &file };
    let report = Report { file, history: &history, judged: &judged, budget: judge.budget };
    match judge.results.format {
        Format::Human if common.quiet && exit == Exit::Held => {}
        Format::Human => output.page(&report.page()),
        Format::Json => output.text(&report.document(exit.code())),
        Format::Ndjson => output.text(&report.line(exit.code())),
    }
    if exit == Exit::NothingRan {
        say("note: nothing to check: the history has no operation that could have taken effect");
    }
    output.finish()?;
    Ok(exit)
}
