//! Writes results to standard output or to a file, with or without colours.
//!
//! If the reader closes a pipe early, that is not an error. Any other error is kept and reported once, at the end.

pub(crate) mod campaign;
pub(crate) mod capsule_store;
pub(crate) mod destination;
pub(crate) mod github;
pub(crate) mod invalidate;
pub(crate) mod progress;
pub(crate) mod report_folder;
pub(crate) mod wrap;

use crate::args::choices::Color;
use crate::error::Error;
use crate::exit::Exit;
use crate::files::{is_among, is_standard};
use crate::output::destination::Place;
use anstream::stream::RawStream;
use anstream::{AutoStream, ColorChoice};
use anstyle::AnsiColor;
use std::env;
use std::fmt::Display;
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use whitewater_report::page::{Page, Style};
use whitewater_report::words::tame;

/// The destination of the results.
pub(crate) struct Output {
    place: Place,
    color: bool,
    /// The width of the terminal in columns, if it is one.
    width: Option<usize>,
    /// The first error.
    error: Option<io::Error>,
    /// Its name in error messages.
    name: String,
    standard: bool,
}

impl Output {
    /// Opens standard output, which `-` also stands for, or `file`.
    ///
    /// # Errors
    ///
    /// Returns an error if the file cannot be written.
    pub(crate) fn open(file: Option<&Path>, color: Color) -> Result<Self, Error> {
        let file = file.filter(|file| !is_standard(file));
        let name = file.map_or("standard output".to_owned(), |file| file.display().to_string());
        let place = Place::open(file).map_err(|error| verdict_on(&name, &error))?;
        let color = match color {
            Color::Always => true,
            Color::Never => false,
            Color::Auto => file.is_none() && is_colored(&io::stdout()),
        };
        let width = if file.is_none() { wrap::width() } else { None };
        Ok(Self { place, color, width, error: None, name, standard: file.is_none() })
    }

    /// Writes a page. Breaks lines that are too long for the terminal.
    pub(crate) fn page(&mut self, page: &Page) {
        let fitted = self.width.map(|width| wrap::fitted(page, width));
        let page = fitted.as_ref().unwrap_or(page);
        let text = if self.color { painted(page) } else { page.to_string() };
        self.text(&escape_ci_commands(&text));
    }

    /// Writes text without changes.
    pub(crate) fn text(&mut self, text: &str) {
        if self.error.is_none() {
            self.error = self.place.write(text.as_bytes()).err();
        }
    }

    /// Returns true if this is standard output.
    pub(crate) fn is_standard(&self) -> bool {
        self.standard
    }

    /// Returns true after an error. More output would be lost.
    pub(crate) fn is_closed(&self) -> bool {
        self.error.is_some()
    }

    /// Returns true after an error that decides the exit code. A closed pipe does not.
    pub(crate) fn has_failed(&self) -> bool {
        self.error.as_ref().is_some_and(|error| error.kind() != ErrorKind::BrokenPipe)
    }

    /// Ends the output. Returns the first error, if there was one.
    pub(crate) fn finish(self) -> Result<(), Error> {
        let Self { place, error, name, .. } = self;
        let written = error.map_or_else(|| place.finish(), Err);
        match written {
            Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(verdict_on(&name, &error)),
            Ok(()) | Err(_) => Ok(()),
        }
    }

    /// Like [`Output::finish`], for the result of a test. If its file cannot be written, an earlier result does
    /// not remain there.
    pub(crate) fn finish_result(self) -> Result<(), Error> {
        let file = if let Place::Whole { file, .. } = &self.place { Some(file.clone()) } else { None };
        // The error precedes any warning about the earlier result.
        self.finish()
            .map_err(print_early)
            .inspect_err(|_| file.iter().for_each(|file| invalidate::discard(file)))
    }

    /// Ends the output. Returns `exit` if there was no error.
    pub(crate) fn end(self, exit: Exit) -> Result<Exit, Error> {
        self.finish().map(|()| exit)
    }
}

/// Prints a message to standard error, without control characters. An error here is ignored, because it could not be
/// reported.
pub(crate) fn say(message: impl Display) {
    let _ = writeln!(io::stderr(), "{}", escape_ci_commands(&tame(message.to_string())));
}

/// Prints an error and returns its exit code. Only for an error that is not passed on.
pub(crate) fn print_error(error: Error) -> Exit {
    error.to_text().into_iter().for_each(say);
    error.exit()
}

/// Prints an error that must precede further output. The returned error has only the exit code, so nothing is printed
/// twice.
pub(crate) fn print_early(error: Error) -> Error {
    Error::silent(print_error(error))
}

/// Returns true if a stream gets colours by default. `CLICOLOR_FORCE=0` must not force colours, although anstream
/// treats it as if it did.
pub(crate) fn is_colored(stream: &impl RawStream) -> bool {
    let is = |name, value| env::var_os(name).is_some_and(|set| set == value);
    let able = || stream.is_terminal() && !is("CLICOLOR", "0") && !is("TERM", "dumb");
    AutoStream::choice(stream) != ColorChoice::Never && (!is("CLICOLOR_FORCE", "0") || able())
}

/// Checks that the output does not overwrite a scenario that the command reads.
///
/// # Errors
///
/// Returns an error if it does.
pub(crate) fn spare_inputs(file: Option<&Path>, inputs: &[PathBuf]) -> Result<(), Error> {
    match file.filter(|file| !is_standard(file) && is_among(file, inputs)) {
        None => Ok(()),
        Some(file) => Err(Error::usage(format!(
            "refusing to overwrite {}: it is an input of this command",
            file.display()
        ))),
    }
}

/// The error for a failed write. A closed pipe ends the command silently, with exit code 0.
pub(crate) fn verdict_on(name: &str, error: &io::Error) -> Error {
    if error.kind() == ErrorKind::BrokenPipe {
        return Error::silent(Exit::Held);
    }
    Error::new(Exit::Output, format!("cannot write {name}: {error}"))
}

/// Adds a backslash to text that a CI runner would execute: `::` at the start of a line, even an indented one,
/// and `##[` or `##vso[` anywhere.
pub(crate) fn escape_ci_commands(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for line in text.split_inclusive('\n') {
        let (indent, rest) = line.split_at(line.len() - line.trim_start().len());
        escaped.extend([indent, if rest.starts_with("::") { "\\" } else { "" }, rest]);
    }
    escaped.replace("##[", "##\\[").replace("##vso[", "##vso\\[")
}

fn painted(page: &Page) -> String {
    let paint = |(style, text): (Style, &str)| {
        let style = ansi(style);
        format!("{style}{text}{style:#}")
    };
    page.spans().map(paint).collect()
}

fn ansi(style: Style) -> anstyle::Style {
    match style {
        Style::Plain => anstyle::Style::new(),
        Style::Good => AnsiColor::Green.on_default(),
        Style::Bad => AnsiColor::Red.on_default().bold(),
        Style::Notice => AnsiColor::Yellow.on_default(),
        Style::Dim => anstyle::Style::new().dimmed(),
        Style::Strong => anstyle::Style::new().bold(),
    }
}
