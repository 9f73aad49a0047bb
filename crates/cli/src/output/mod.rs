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
use crate::files::{is_input_file, is_stdio};
use crate::output::destination::Destination;
use anstream::stream::RawStream;
use anstream::{AutoStream, ColorChoice};
use anstyle::AnsiColor;
use std::env;
use std::fmt::Display;
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use whitewater_report::format::sanitize;
use whitewater_report::styled::{Style, StyledText};

/// The destination of the results.
pub(crate) struct Output {
    destination: Destination,
    color: bool,
    /// The width of the terminal in columns, if it is one.
    width: Option<usize>,
    /// The first error.
    error: Option<io::Error>,
    /// The name of the destination in error messages.
    name: String,
    is_stdout: bool,
}

impl Output {
    /// Opens standard output, which `-` also stands for, or `file`.
    ///
    /// # Errors
    ///
    /// Returns an error if the file cannot be written.
    pub(crate) fn open(file: Option<&Path>, color: Color) -> Result<Self, Error> {
        let file = file.filter(|file| !is_stdio(file));
        let name = file.map_or("standard output".to_owned(), |file| file.display().to_string());
        let destination = Destination::open(file).map_err(|error| report_write_error(&name, &error))?;
        let color = match color {
            Color::Always => true,
            Color::Never => false,
            Color::Auto => file.is_none() && is_colored(&io::stdout()),
        };
        let width = if file.is_none() { wrap::width() } else { None };
        Ok(Self { destination, color, width, error: None, name, is_stdout: file.is_none() })
    }

    /// Writes styled text, wrapping lines that are too long for the terminal.
    pub(crate) fn write_styled(&mut self, write_styled: &StyledText) {
        let wrapped = self.width.map(|width| wrap::fit_to_width(write_styled, width));
        let styled = wrapped.as_ref().unwrap_or(write_styled);
        let text = if self.color { to_ansi(styled) } else { styled.to_string() };
        self.text(&escape_ci_commands(&text));
    }

    /// Writes text without changes.
    pub(crate) fn text(&mut self, text: &str) {
        if self.error.is_none() {
            self.error = self.destination.write(text.as_bytes()).err();
        }
    }

    /// Returns true if this is standard output.
    pub(crate) fn is_stdout(&self) -> bool {
        self.is_stdout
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
        let Self { destination, error, name, .. } = self;
        let written = error.map_or_else(|| destination.finish(), Err);
        match written {
            Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(report_write_error(&name, &error)),
            Ok(()) | Err(_) => Ok(()),
        }
    }

    /// Like [`Output::finish`], for a test result. If the file cannot be written, removes any earlier
    /// result from it.
    pub(crate) fn finish_result(self) -> Result<(), Error> {
        let file = if let Destination::BufferedFile { file, .. } = &self.destination {
            Some(file.clone())
        } else {
            None
        };
        // The error precedes any warning about the earlier result.
        self.finish()
            .map_err(print_early)
            .inspect_err(|_| file.iter().for_each(|file| invalidate::discard(file)))
    }

    /// Ends the output. Returns `exit` if there was no error.
    pub(crate) fn finish_with(self, exit: Exit) -> Result<Exit, Error> {
        self.finish().map(|()| exit)
    }
}

/// Prints a message to standard error, without control characters. An error here is ignored, because it could not be
/// reported.
pub(crate) fn eprint(message: impl Display) {
    let _ = writeln!(io::stderr(), "{}", escape_ci_commands(&sanitize(message.to_string())));
}

/// Prints an error and returns its exit code. Only for an error that is not passed on.
pub(crate) fn print_error(error: Error) -> Exit {
    error.render().into_iter().for_each(eprint);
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
    let env_is = |name, value| env::var_os(name).is_some_and(|actual| actual == value);
    let supports_color = || stream.is_terminal() && !env_is("CLICOLOR", "0") && !env_is("TERM", "dumb");
    AutoStream::choice(stream) != ColorChoice::Never && (!env_is("CLICOLOR_FORCE", "0") || supports_color())
}

/// Checks that the output does not overwrite a scenario that the command reads.
///
/// # Errors
///
/// Returns an error if it does.
pub(crate) fn protect_inputs(file: Option<&Path>, inputs: &[PathBuf]) -> Result<(), Error> {
    match file.filter(|file| !is_stdio(file) && is_input_file(file, inputs)) {
        None => Ok(()),
        Some(file) => Err(Error::usage(format!(
            "refusing to overwrite {}: it is an input of this command",
            file.display()
        ))),
    }
}

/// The error for a failed write. A closed pipe ends the command silently, with exit code 0.
pub(crate) fn report_write_error(name: &str, error: &io::Error) -> Error {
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

fn to_ansi(styled: &StyledText) -> String {
    let paint = |(style, text): (Style, &str)| {
        let style = ansi_style(style);
        format!("{style}{text}{style:#}")
    };
    styled.spans().map(paint).collect()
}

fn ansi_style(style: Style) -> anstyle::Style {
    match style {
        Style::Plain => anstyle::Style::new(),
        Style::Good => AnsiColor::Green.on_default(),
        Style::Bad => AnsiColor::Red.on_default().bold(),
        Style::Notice => AnsiColor::Yellow.on_default(),
        Style::Dim => anstyle::Style::new().dimmed(),
        Style::Strong => anstyle::Style::new().bold(),
    }
}
