//! The options `--events` and `--history`: files with the details of a single run, for programs that analyse it.

use crate::args::Run;
use crate::args::choices::Color;
use crate::error::Error;
use crate::exit::Exit;
use crate::input::batches::Row;
use crate::output::{Output, print_early, say, spare_inputs};
use std::path::Path;
use whitewater_campaign::film::film_in_full;
use whitewater_campaign::summary::Summary;
use whitewater_check::history::History;
use whitewater_report::{events, history};
use whitewater_sim::run::Settings;
use whitewater_sim::verdict::Verdict;

/// The requested files.
pub(crate) struct Exports {
    events: Option<Output>,
    history: Option<Output>,
    /// Whether the history is written in EDN, for the checkers of other projects.
    is_edn: bool,
}

impl Exports {
    /// Opens the files.
    ///
    /// # Errors
    ///
    /// Returns an error if there is more than one run, two outputs have the same path, or a
    /// file cannot be written.
    pub(crate) fn open(run: &Run, rows: &[Row<'_>]) -> Result<Self, Error> {
        let files = files(run);
        if let Some((option, _)) = files.first() {
            one_run(option, rows)?;
        }
        let results = ("the results", run.runs.results.output.as_deref().unwrap_or(Path::new("-")));
        let places: Vec<(&str, &Path)> = files.iter().copied().chain([results]).collect();
        for (place, (option, file)) in files.iter().enumerate() {
            if let Some((other, _)) = places[place + 1..].iter().find(|(_, other)| other == file) {
                return Err(Error::usage(format!(
                    "{option} and {other} cannot both be written to {}",
                    file.display()
                )));
            }
            spare_inputs(Some(file), &run.runs.scenarios)?;
        }
        let open =
            |file: &Option<_>| file.as_deref().map(|file| Output::open(Some(file), Color::Never)).transpose();
        let ending = run.history.as_deref().and_then(Path::extension);
        let is_edn = ending.is_some_and(|ending| ending.eq_ignore_ascii_case("edn"));
        Ok(Self { events: open(&run.events)?, history: open(&run.history)?, is_edn })
    }

    /// Writes the files, if the run was done.
    ///
    /// # Errors
    ///
    /// Returns an error if a file cannot be written.
    pub(crate) fn write(
        self,
        rows: &[Row<'_>],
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
            false => write(output, history::lines(verdict, history)),
        });
        events.into_iter().chain(history.map(|written| written.map_err(print_early))).collect()
    }
}

/// The requested files, each with the name of its option.
fn files(run: &Run) -> Vec<(&'static str, &Path)> {
    let files = [("--events", run.events.as_deref()), ("--history", run.history.as_deref())];
    files.into_iter().filter_map(|(option, file)| Some((option, file?))).collect()
}

/// Returns an error unless there is exactly one run.
fn one_run(option: &str, rows: &[Row<'_>]) -> Result<(), Error> {
    let runs: u128 = rows.iter().map(|row| row.subject.seeds.count()).sum();
    if runs == 1 {
        return Ok(());
    }
    Err(Error::usage(format!("{option} needs a single run, not {runs}; pass one scenario and one --seed")))
}

/// Does the run again, and writes everything that happens in it.
fn write_events(output: Output, row: &Row<'_>, verdict: &Verdict, settings: &Settings) -> Result<(), Error> {
    let again =
        row.batch.as_ref().ok().and_then(|batch| {
            film_in_full(batch.new_runner().as_mut(), batch.plan(verdict.seed), settings).ok()
        });
    let Some((again, film)) = again else { return write(output, events::lines(&row.subject, verdict)) };
    if again.digest != verdict.digest {
        say("warning: two runs of this seed differ; --events has the second run (compare them with --twice)");
    }
    write(output, events::lines_in_full(&row.subject, &again, &film))
}

/// Writes the operations as Jepsen does.
fn write_edn(output: Output, history: &History) -> Result<(), Error> {
    match history::jepsen::lines(history) {
        Ok(lines) => write(output, lines),
        Err(key) => Err(Error::new(
            Exit::Output,
            format!(
                "an append to key {key} was never answered, and the other answers do not show what it did; EDN \
                 histories have no appends, so write this one to a file that does not end in .edn"
            ),
        )),
    }
}

fn write(mut output: Output, lines: impl Iterator<Item = String>) -> Result<(), Error> {
    for line in lines {
        output.text(&line);
    }
    output.finish()
}
