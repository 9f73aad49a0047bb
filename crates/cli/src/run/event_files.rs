//! The options `--events` and `--history`: files with the details of a single run, for programs that analyse it.

use crate::args::RunCommandArgs;
use crate::args::choices::ColorMode;
use crate::error::CliError;
use crate::exit::Exit;
use crate::input::batches::PreparedScenario;
use crate::output::{Output, eprint, print_and_silence, refuse_to_overwrite_input};
use std::path::Path;
use whitewater_campaign::summary::Summary;
use whitewater_campaign::{Keep, RecordedDetail, SeedRequest, SeedRun, run_seed};
use whitewater_check::history::History;
use whitewater_report::{events, history_export};
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Verdict;

/// The open output files of `--events` and `--history`.
pub(crate) struct RunExportFiles {
    events_output: Option<Output>,
    history_output: Option<Output>,
    /// Whether the history is written as EDN, for external checkers.
    is_edn: bool,
}

impl RunExportFiles {
    /// Opens the files.
    ///
    /// # Errors
    ///
    /// Returns an error if there is more than one run, two outputs have the same path, or a
    /// file cannot be written.
    pub(crate) fn open(args: &RunCommandArgs, rows: &[PreparedScenario<'_>]) -> Result<Self, CliError> {
        let files = requested_files(args);
        if let Some((option, _)) = files.first() {
            require_single_run(option, rows)?;
        }
        let results_output = ("the results", args.runs.results.output.as_deref().unwrap_or(Path::new("-")));
        let outputs: Vec<(&str, &Path)> = files.iter().copied().chain([results_output]).collect();
        for (index, (option, file)) in files.iter().enumerate() {
            if let Some((other_option, _)) =
                outputs[index + 1..].iter().find(|(_, other_file)| other_file == file)
            {
                return Err(CliError::usage(format!(
                    "{option} and {other_option} cannot both be written to {}",
                    file.display()
                )));
            }
            refuse_to_overwrite_input(Some(file), &args.runs.scenarios)?;
        }
        let open_output = |file: &Option<_>| {
            file.as_deref().map(|file| Output::open(Some(file), ColorMode::Never)).transpose()
        };
        let extension = args.history.as_deref().and_then(Path::extension);
        let is_edn = extension.is_some_and(|extension| extension.eq_ignore_ascii_case("edn"));
        Ok(Self {
            events_output: open_output(&args.events)?,
            history_output: open_output(&args.history)?,
            is_edn,
        })
    }

    /// Writes the files, if the run completed.
    ///
    /// # Errors
    ///
    /// Returns an error if a file cannot be written.
    pub(crate) fn write(
        self,
        rows: &[PreparedScenario<'_>],
        summaries: &[Summary],
        settings: &Settings,
    ) -> Result<(), CliError> {
        let [row] = rows else { return Ok(()) };
        let Some(verdict) = summaries.iter().find_map(|summary| summary.only.as_deref()) else {
            return Ok(());
        };
        // A failure to write the events must not prevent writing the history, so each error is printed at
        // once.
        let events_result = self
            .events_output
            .map(|output| write_events(output, row, verdict, settings).map_err(print_and_silence));
        let history = self.history_output.zip(verdict.history.as_ref());
        let history = history.map(|(output, history)| match self.is_edn {
            true => write_edn(output, history),
            false => write_lines(output, history_export::lines(verdict, history)),
        });
        events_result
            .into_iter()
            .chain(history.map(|write_result| write_result.map_err(print_and_silence)))
            .collect()
    }
}

/// The requested files, each with the name of its option.
fn requested_files(args: &RunCommandArgs) -> Vec<(&'static str, &Path)> {
    let files = [("--events", args.events.as_deref()), ("--history", args.history.as_deref())];
    files.into_iter().filter_map(|(option, file)| Some((option, file?))).collect()
}

/// Returns an error unless there is exactly one run.
fn require_single_run(option: &str, rows: &[PreparedScenario<'_>]) -> Result<(), CliError> {
    let run_count: u128 = rows.iter().map(|row| row.scenario_info.seeds.count()).sum();
    if run_count == 1 {
        return Ok(());
    }
    Err(CliError::usage(format!(
        "{option} needs a single run, not {run_count}; pass one scenario and one --seed"
    )))
}

/// Repeats the run with every event recorded, and writes those events to the `--events` file.
fn write_events(
    output: Output,
    row: &PreparedScenario<'_>,
    verdict: &Verdict,
    settings: &Settings,
) -> Result<(), CliError> {
    let recorded_rerun = row.batch.as_ref().ok().and_then(|batch| {
        run_seed(batch, verdict.seed, SeedRequest::new(*settings, Keep::Recording(RecordedDetail::Contents)))
            .ok()
    });
    let Some((rerun_verdict, recording)) = recorded_rerun.map(SeedRun::into_recording) else {
        return write_lines(output, events::lines(&row.scenario_info, verdict));
    };
    if rerun_verdict.digest != verdict.digest {
        eprint(
            "warning: two runs of this seed differ; --events has the second run (compare them with --twice)",
        );
    }
    write_lines(output, events::lines_with_state(&row.scenario_info, &rerun_verdict, &recording))
}

/// Writes the history in Jepsen's EDN format.
fn write_edn(output: Output, history: &History) -> Result<(), CliError> {
    match history_export::jepsen::lines(history) {
        Ok(lines) => write_lines(output, lines),
        Err(key) => Err(CliError::new(
            Exit::Output,
            format!(
                "an append to key {key} was never answered, and the other answers do not show what it did; EDN \
                 histories have no appends, so write this one to a file that does not end in .edn"
            ),
        )),
    }
}

fn write_lines(mut output: Output, lines: impl Iterator<Item = String>) -> Result<(), CliError> {
    for line in lines {
        output.write_text(&line);
    }
    output.finish()
}
