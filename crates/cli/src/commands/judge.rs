//! `judge`: checks a client history from any cluster for linearizability.

use crate::args::choices::OutputFormat;
use crate::args::{GlobalArgs, JudgeArgs};
use crate::error::CliError;
use crate::exit::Exit;
use crate::files::error::FileError;
use crate::files::{is_input_file, is_stdio, read_history};
use crate::output::{Output, eprint};
use std::slice;
use whitewater_report::history_import::{CheckResult, ImportedHistory, Options, ParseError, Report};
use whitewater_report::judge_history;

/// Runs the `whitewater judge` subcommand.
pub(crate) fn judge(args: &JudgeArgs, global_args: &GlobalArgs) -> Result<Exit, CliError> {
    let text = read_history(&args.file).map_err(|error| CliError::diagnostics([error]))?;
    let to_cli_error = |ParseError { place: position, message, help }| {
        CliError::diagnostics([
            FileError::at(&args.file, (position.line, position.column), &message).with_help(&help)
        ])
    };
    let mut options = Options::default();
    options.initial.clone_from(&args.initial);
    options.deleted.clone_from(&args.deleted);
    options.independent = args.independent;
    let mut history = ImportedHistory::read_with(&text, &options).map_err(to_cli_error)?;
    if let Some(file) = args.results.output.as_deref()
        && !is_stdio(file)
        && is_input_file(file, slice::from_ref(&args.file))
    {
        return Err(CliError::usage(format!(
            "{} is the input history; pass another file to -o",
            file.display()
        )));
    }
    let mut output = Output::open(args.results.output.as_deref(), global_args.color)?;
    let verdict = judge_history(&mut history, args.budget).map_err(to_cli_error)?;
    if let (CheckResult::Violated { .. }, Some(position)) = (&verdict, history.ambiguous_pairs()) {
        options.independent = Some(true);
        let multi_key_verdict = ImportedHistory::read_with(&text, &options)
            .map(|mut multi_key_history| judge_history(&mut multi_key_history, args.budget));
        if multi_key_verdict.is_ok_and(|verdict| !matches!(verdict, Ok(CheckResult::Violated { .. }))) {
            let message = "the verdict depends on whether the values are [key value] pairs".to_owned();
            let help = "pass --independent true if they are, or --independent false".to_owned();
            return Err(to_cli_error(ParseError { place: position, message, help }));
        }
    }
    let exit = match verdict {
        CheckResult::Held if history.is_empty() => Exit::NothingRan,
        CheckResult::Held => Exit::Held,
        CheckResult::Violated { .. } => Exit::Violated,
        CheckResult::Undecided { .. } => Exit::Unmet,
    };
    let file = args.file.display().to_string();
    let file = if is_stdio(&args.file) { "standard input" } else { &file };
    let report = Report { file, history: &history, judged: &verdict, budget: args.budget };
    match args.results.format {
        OutputFormat::Human if global_args.quiet && exit == Exit::Held => {}
        OutputFormat::Human => output.write_styled(&report.render()),
        OutputFormat::Json => output.write_text(&report.document(exit.code())),
        OutputFormat::Ndjson => output.write_text(&report.line(exit.code())),
    }
    if exit == Exit::NothingRan {
        eprint("note: nothing to check: the history has no operation that could have taken effect");
    }
    output.finish()?;
    Ok(exit)
}
