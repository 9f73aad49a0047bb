//! Writes results to standard output or to a file, with or without colours.
//!
//! A pipe that the reader closes early is not treated as an error. Any other write error is
//! remembered and reported once, when the output is finished.

pub(crate) mod campaign;
pub(crate) mod capsule_store;
pub(crate) mod destination;
pub(crate) mod github;
pub(crate) mod invalidate;
pub(crate) mod ownership;
pub(crate) mod progress;
pub(crate) mod replaced;
pub(crate) mod report_folder;
pub(crate) mod wrap;

use crate::args::choices::ColorMode;
use crate::error::CliError;
use crate::exit::Exit;
use crate::files::{is_input_file, is_stdio};
use crate::output::destination::OutputDestination;
use crate::output::ownership::{ForeignFile, refuse_to_overwrite};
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
    destination: OutputDestination,
    use_color: bool,
    /// The width of the terminal in columns. `None` if the output is not a terminal.
    terminal_width: Option<usize>,
    /// The first write error. Once it is set, further output is dropped.
    first_error: Option<io::Error>,
    /// The name of the destination in error messages.
    display_name: String,
    is_stdout: bool,
}

impl Output {
    /// Opens `file` for writing. `None` and `-` both mean standard output.
    ///
    /// # Errors
    ///
    /// Returns an error if the file cannot be written, or must not be replaced.
    pub(crate) fn open(file: Option<&Path>, color: ColorMode) -> Result<Self, CliError> {
        let file = file.filter(|file| !is_stdio(file));
        file.map_or(Ok(()), refuse_to_overwrite)?;
        let name = file.map_or("standard output".to_owned(), |file| file.display().to_string());
        let destination = OutputDestination::open(file).map_err(|error| write_error(&name, &error))?;
        let use_color = match color {
            ColorMode::Always => true,
            ColorMode::Never => false,
            ColorMode::Auto => file.is_none() && should_use_color(&io::stdout()),
        };
        let terminal_width = if file.is_none() { wrap::terminal_width() } else { None };
        Ok(Self {
            destination,
            use_color,
            terminal_width,
            first_error: None,
            display_name: name,
            is_stdout: file.is_none(),
        })
    }

    /// Writes styled text, wrapping lines that are too long for the terminal.
    pub(crate) fn write_styled(&mut self, styled_text: &StyledText) {
        let wrapped_text = self.terminal_width.map(|width| wrap::fit_to_width(styled_text, width));
        let final_text = wrapped_text.as_ref().unwrap_or(styled_text);
        let text = if self.use_color { to_ansi(final_text) } else { final_text.to_string() };
        self.write_text(&escape_ci_commands(&text));
    }

    /// Writes text as is, without wrapping, colouring or escaping.
    pub(crate) fn write_text(&mut self, text: &str) {
        if self.first_error.is_none() {
            self.first_error = self.destination.write(text.as_bytes()).err();
        }
    }

    /// Returns true if the text may have colours.
    pub(crate) fn uses_color(&self) -> bool {
        self.use_color
    }

    /// Returns true if this is standard output.
    pub(crate) fn is_stdout(&self) -> bool {
        self.is_stdout
    }

    /// Returns true if a write has failed, so that any further output would be lost.
    pub(crate) fn is_closed(&self) -> bool {
        self.first_error.is_some()
    }

    /// Returns true if a write has failed for any reason other than a closed pipe.
    pub(crate) fn has_write_error(&self) -> bool {
        self.first_error.as_ref().is_some_and(|error| error.kind() != ErrorKind::BrokenPipe)
    }

    /// Ends the output. Returns the first error, if there was one.
    pub(crate) fn finish(self) -> Result<(), CliError> {
        let Self { destination, first_error: error, display_name: name, .. } = self;
        let write_result = error.map_or_else(|| destination.finish(), Err);
        match write_result {
            Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(write_error(&name, &error)),
            Ok(()) | Err(_) => Ok(()),
        }
    }

    /// Like [`Output::finish`], but for test results. If the output file cannot be written, deletes
    /// the file, so that an earlier result is not mistaken for the current one.
    pub(crate) fn finish_or_delete(self) -> Result<(), CliError> {
        let file = if let OutputDestination::BufferedFile { file, .. } = &self.destination {
            Some(file.clone())
        } else {
            None
        };
        // Print the write error first, before any warning about failing to delete the stale file.
        self.finish()
            .map_err(print_and_silence)
            .inspect_err(|_| file.iter().for_each(|file| invalidate::remove_stale_result(file)))
    }

    /// Ends the output. Returns `exit` if there was no error.
    pub(crate) fn finish_with_exit(self, exit: Exit) -> Result<Exit, CliError> {
        self.finish().map(|()| exit)
    }
}

/// Prints a message to standard error, with control characters removed. A write error is ignored,
/// because there is nowhere to report it.
pub(crate) fn eprint(message: impl Display) {
    let _ = writeln!(io::stderr(), "{}", escape_ci_commands(&sanitize(message.to_string())));
}

/// Prints an error and returns its exit code. Use this only where the error is not propagated
/// further.
pub(crate) fn print_error(error: CliError) -> Exit {
    error.render().into_iter().for_each(eprint);
    error.exit_code()
}

/// Prints an error that must precede further output. The returned error has only the exit code, so nothing is printed
/// twice.
pub(crate) fn print_and_silence(error: CliError) -> CliError {
    CliError::silent(print_error(error))
}

/// Returns true if a stream gets colours by default. `CLICOLOR_FORCE=0` must not force colours, although anstream
/// treats it as if it did.
pub(crate) fn should_use_color(stream: &impl RawStream) -> bool {
    let env_var_equals = |name, value| env::var_os(name).is_some_and(|actual_value| actual_value == value);
    let supports_color =
        || stream.is_terminal() && !env_var_equals("CLICOLOR", "0") && !env_var_equals("TERM", "dumb");
    AutoStream::choice(stream) != ColorChoice::Never
        && (!env_var_equals("CLICOLOR_FORCE", "0") || supports_color())
}

/// Checks that the output file is not one of the scenarios that the command reads.
///
/// # Errors
///
/// Returns an error if writing the output would overwrite an input scenario.
pub(crate) fn refuse_to_overwrite_input(file: Option<&Path>, inputs: &[PathBuf]) -> Result<(), CliError> {
    match file.filter(|file| !is_stdio(file) && is_input_file(file, inputs)) {
        None => Ok(()),
        Some(file) => Err(CliError::usage(format!(
            "refusing to overwrite {}: it is an input of this command",
            file.display()
        ))),
    }
}

/// The error for a failed write. A closed pipe ends the command silently, with exit code 0.
pub(crate) fn write_error(name: &str, error: &io::Error) -> CliError {
    if error.kind() == ErrorKind::BrokenPipe {
        return CliError::silent(Exit::Held);
    }
    if error.get_ref().is_some_and(|cause| cause.is::<ForeignFile>()) {
        return CliError::usage(error).with_help("move it, or name another folder with --report-dir");
    }
    CliError::new(Exit::Output, format!("cannot write {name}: {error}"))
}

/// Adds a backslash to text that a CI runner would execute: `::` at the start of a line, even an indented one,
/// and `##[` or `##vso[` anywhere.
pub(crate) fn escape_ci_commands(text: &str) -> String {
    let mut escaped_text = String::with_capacity(text.len());
    for line in text.split_inclusive('\n') {
        let (indent, rest) = line.split_at(line.len() - line.trim_start().len());
        escaped_text.extend([indent, if rest.starts_with("::") { "\\" } else { "" }, rest]);
    }
    escaped_text.replace("##[", "##\\[").replace("##vso[", "##vso\\[")
}

fn to_ansi(styled_text: &StyledText) -> String {
    let colorize_span = |(style, text): (Style, &str)| {
        let style = ansi_style(style);
        format!("{style}{text}{style:#}")
    };
    styled_text.spans().map(colorize_span).collect()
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
