//! The options `--events` and `--history`: files with the details of a single run, for programs that analyse it.

use crate::args::Run;
use crate::args::choices::Color;
use crate::error::Error;
use crate::exit::Exit;
use crate::input::batches::ScenarioRow;
use crate::output::{Output, eprint, print_early, protect_inputs};
use std::path::Path;
use whitewater_campaign::recording::record_with_contents;
use whitewater_campaign::summary::Summary;
use whitewater_check::history::History;
use whitewater_report::{events, history_export};
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Verdict;

/// The requested files.
pub(crate) struct Exports {
    events: Option<Output>,
    history: Option<Output>,
    /// Whether the history is written as EDN, for external checkers.
    is_edn: bool,
}

impl Exports {
    /// Opens the files.
    ///
    /// # Errors
    ///
    /// Returns an error if there is more than one run, two outputs have the same path, or a
    /// file cannot be written.
    pub(crate) fn open(run: &Run, rows: &[ScenarioRow<'_>]) -> Result<Self, Error> {
        let files = requested_files(run);
        if let Some((option, _)) = files.first() {
            require_single_run(option, rows)?;
        }
        let results = ("the results", run.runs.results.output.as_deref().unwrap_or(Path::new("-")));
        let outputs: Vec<(&str, &Path)> = files.iter().copied().chain([results]).collect();
        for (index, (option, file)) in files.iter().enumerate() {
            if let Some((other, _)) = outputs[index + 1..].iter().find(|(_, other)| other == file) {
                return Err(Error::usage(format!(
                    "{option} and {other} cannot both be written to {}",
                    file.display()
                )));
            }
            protect_inputs(Some(file), &run.runs.scenarios)?;
        }
        let open =
            |file: &Option<_>| file.as_deref().map(|file| Output::open(Some(file), Color::Never)).transpose();
        let extension = run.history.as_deref().and_then(Path::extension);
        let is_edn = extension.is_some_and(|extension| extension.eq_ignore_ascii_case("edn"));
        Ok(Self { events: open(&run.events)?, history: open(&run.history)?, is_edn })
    }

    /// Writes the files, if the run completed.
    ///
    /// # Errors
    ///
    /// Returns an error if a file cannot be written.
    pub(crate) fn write(
        self,
        rows: &[ScenarioRow<'_>],
        summaries: &[Summary],
        settings: &Settings,
    ) -> Result<(), Error> {
        let [row] = rows else { return Ok(()) };
        let Some(verdict) = summaries.iter().find_map(|summary| summary.only.as_deref()) else {
            return Ok(());
        };
        // The history is written even if the events are not, so each error is printed as it occurs.
        let events =
            self.events.map(|output| write_events(output, row, verdict, settings).map_err(print_early));
        let history = self.history.zip(verdict.history.as_ref());
        let history = history.map(|(output, history)| match self.is_edn {
            true => write_edn(output, history),
            false => write_lines(output, history_export::lines(verdict, history)),
        });
        events.into_iter().chain(history.map(|written| written.map_err(print_early))).collect()
    }
}

/// The requested files, each with the name of its option.
fn requested_files(run: &Run) -> Vec<(&'static str, &Path)> {
    let files = [("--events", run.events.as_deref()), ("--history", run.history.as_deref())];
    files.into_iter().filter_map(|(option, file)| Some((option, file?))).collect()
}

/// Returns an error unless there is exactly one run.
fn require_single_run(option: &str, rows: &[ScenarioRow<'_>]) -> Result<(), Error> {
    let runs: u128 = rows.iter().map(|row| row.subject.seeds.count()).sum();
    if runs == 1 {
        return Ok(());
    }
    Err(Error::usage(format!("{option} needs a single run, not {runs}; pass one scenario and one --seed")))
}

/// Repeats the run with full recording, and writes all its events.
fn write_events(
    output: Output,
    row: &ScenarioRow<'_>,
    verdict: &Verdict,
    settings: &Settings,
) -> Result<(), Error> {
    let rerun = row.batch.as_ref().ok().and_then(|batch| {
        record_with_contents(batch.new_runner().as_mut(), batch.plan(verdict.seed), settings).ok()
    });
    let Some((rerun, recording)) = rerun else {
        return write_lines(output, events::lines(&row.subject, verdict));
    };
    if rerun.digest != verdict.digest {
        eprint(
            "warning: two runs of this seed differ; --events has the second run (compare them with --twice)",
        );
    }
    write_lines(output, events::lines_with_state(&row.subject, &rerun, &recording))
}

/// Writes the history in Jepsen's EDN format.
fn write_edn(output: Output, history: &History) -> Result<(), Error> {
    match history_export::jepsen::lines(history) {
        Ok(lines) => write_lines(output, lines),
        Err(key) => Err(Error::new(
            Exit::Output,
            format!(
                "an append to key {key} was never answered, and the other answers do not show what it did; EDN \
                 histories have no appends, so write this one to a file that does not end in .edn"
            ),
        )),
    }
}

fn write_lines(mut output: Output, lines: impl Iterator<Item = String>) -> Result<(), Error> {
    for line in lines {
        output.text(&line);
    }
    output.finish()
}
