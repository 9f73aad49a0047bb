//! `judge`: checks a client history from any cluster for linearizability.

use crate::args::choices::Format;
use crate::args::{GlobalArgs, Judge};
use crate::error::Error;
use crate::exit::Exit;
use crate::files::error::FileError;
use crate::files::{is_input_file, is_stdio, read_history};
use crate::output::{Output, eprint};
use std::slice;
use whitewater_report::history_import::{CheckResult, ImportedHistory, Options, ParseError, Report};

/// Runs the command `judge`.
pub(crate) fn judge(judge: &Judge, common: &GlobalArgs) -> Result<Exit, Error> {
    let text = read_history(&judge.file).map_err(|error| Error::diagnostics([error]))?;
    let parse_error = |ParseError { place: position, message, help }| {
        Error::diagnostics([
            FileError::at(&judge.file, (position.line, position.column), &message).with_help(&help)
        ])
    };
    let mut options = Options::default();
    options.initial.clone_from(&judge.initial);
    options.deleted.clone_from(&judge.deleted);
    options.independent = judge.independent;
    let history = ImportedHistory::read_with(&text, &options).map_err(parse_error)?;
    if let Some(file) = judge.results.output.as_deref()
        && !is_stdio(file)
        && is_input_file(file, slice::from_ref(&judge.file))
    {
        return Err(Error::usage(format!(
            "{} is the input history; pass another file to -o",
            file.display()
        )));
    }
    let mut output = Output::open(judge.results.output.as_deref(), common.color)?;
    let verdict = history.check(judge.budget);
    if let (CheckResult::Violated { .. }, Some(position)) = (&verdict, history.ambiguous_pairs()) {
        options.independent = Some(true);
        let keyed = ImportedHistory::read_with(&text, &options).map(|keyed| keyed.check(judge.budget));
        if matches!(keyed, Ok(CheckResult::Held | CheckResult::Undecided { .. })) {
            let message = "the verdict depends on whether the values are [key value] pairs".to_owned();
            let help = "pass --independent true if they are, or --independent false".to_owned();
            return Err(parse_error(ParseError { place: position, message, help }));
        }
    }
    let exit = match verdict {
        CheckResult::Held if history.is_empty() => Exit::NothingRan,
        CheckResult::Held => Exit::Held,
        CheckResult::Violated { .. } => Exit::Violated,
        CheckResult::Undecided { .. } => Exit::Unmet,
    };
    let file = judge.file.display().to_string();
    let file = if is_stdio(&judge.file) { "standard input" } else { &file };
    let report = Report { file, history: &history, judged: &verdict, budget: judge.budget };
    match judge.results.format {
        Format::Human if common.quiet && exit == Exit::Held => {}
        Format::Human => output.write_styled(&report.render()),
        Format::Json => output.text(&report.document(exit.code())),
        Format::Ndjson => output.text(&report.line(exit.code())),
    }
    if exit == Exit::NothingRan {
        eprint("note: nothing to check: the history has no operation that could have taken effect");
    }
    output.finish()?;
    Ok(exit)
}
