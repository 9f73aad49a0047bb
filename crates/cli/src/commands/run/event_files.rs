//! The options `--events` and `--history`: files with the details of a single run, for programs that analyse it.

use crate::args::Run;
use crate::args::choices::Color;
use crate::exit::Exit;
use crate::input::batches::Row;
use crate::output::{Output, say, spare_inputs};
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
    /// Prints a message and returns an exit code if there is more than one run, two outputs have the same path, or a
    /// file cannot be written.
    pub(crate) fn open(run: &Run, rows: &[Row<'_>]) -> Result<Self, Exit> {
        let files = files(run);
        if let Some((option, _)) = files.first() {
            one_run(option, rows)?;
        }
        let results = ("the results", run.runs.results.output.as_deref().unwrap_or(Path::new("-")));
        let places: Vec<(&str, &Path)> = files.iter().copied().chain([results]).collect();
        for (place, (option, file)) in files.iter().enumerate() {
            if let Some((other, _)) = places[place + 1..].iter().find(|(_, other)| other == file) {
                say(format_args!("error: {option} and {other} cannot both be written to {}", file.display()));
                return Err(Exit::Usage);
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
    /// Returns an exit code if a file cannot be written.
    pub(crate) fn write(
        self,
        rows: &[Row<'_>],
        summaries: &[Summary],
        settings: &Settings,
    ) -> Result<(), Exit> {
        let [row] = rows else { return Ok(()) };
        let Some(verdict) = summaries.iter().find_map(|summary| summary.only.as_deref()) else {
            return Ok(());
        };
        let events = self.events.map(|output| write_events(output, row, verdict, settings));
        let history = self.history.zip(verdict.history.as_ref());
        let history = history.map(|(output, history)| match self.is_edn {
            true => write_edn(output, history),
            false => write(output, history::lines(verdict, history)),
        });
        events.into_iter().chain(history).collect()
    }
}

/// The requested files, each with the name of its option.
fn files(run: &Run) -> Vec<(&'static str, &Path)> {
    let files = [("--events", run.events.as_deref()), ("--history", run.history.as_deref())];
    files.into_iter().filter_map(|(option, file)| Some((option, file?))).collect()
}

/// Returns an error unless there is exactly one run.
fn one_run(option: &str, rows: &[Row<'_>]) -> Result<(), Exit> {
    let runs: u128 = rows.iter().map(|row| row.subject.seeds.count()).sum();
    if runs == 1 {
        return Ok(());
    }
    say(format_args!("error: {option} needs a single run, not {runs}; pass one scenario and one --seed"));
    Err(Exit::Usage)
}

/// Does the run again, and writes everything that happens in it.
fn write_events(output: Output, row: &Row<'_>, verdict: &Verdict, settings: &Settings) -> Result<(), Exit> {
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
fn write_edn(output: Output, history: &History) -> Result<(), Exit> {
    match history::jepsen::lines(history) {
        Ok(lines) => write(output, lines),
        Err(key) => {
            say(format_args!(
                "error: an append to key {key} was never answered, and the other answers do not show what it did; EDN \
                 histories have no appends, so write this one to a file that does not end in .edn"
            ));
            Err(Exit::Output)
        }
    }
}

fn write(mut output: Output, lines: impl Iterator<Item = String>) -> Result<(), Exit> {
    for line in lines {
        output.text(&line);
    }
    output.finish()
}
