//! Error messages for invalid responses: the location, what was expected, and a suggested fix.

use crate::program::protocol::{Answer, is_object};
use serde::Deserialize;
use std::panic::resume_unwind;
use whitewater_scenario::predicate::nearest;
use whitewater_scenario::scenario::is_terminal_control;
use whitewater_sim::panic::Blame;

/// Maximum number of characters quoted from a line.
pub(super) const MAX_QUOTE_CHARS: usize = 200;

/// Aborts the node's step because of an error in the program. The simulator reports it as a failure,
/// like a panic in a Rust system, but without a source location in this crate.
pub(super) fn fail_step(message: String) -> ! {
    resume_unwind(Box::new(Blame(message)))
}

/// The prefix of the `panic` field when a client library has interrupted a hung step.
const HANG_PREFIX: &str = "TimeoutError: step took over";

/// The failure message, if this response reports a hung step.
pub(super) fn reported_hang(response: &str) -> Option<String> {
    if !response.contains(HANG_PREFIX) {
        return None;
    }
    let panic = serde_json::from_str::<Answer<'_>>(response).ok()?.panic?;
    let rest = panic.strip_prefix(HANG_PREFIX)?;
    let (time, traceback) = rest.split_at(rest.find('\n').unwrap_or(rest.len()));
    let advice = "check for an endless loop, or raise --step-timeout";
    Some(format!("step hangs: it took over{}\n        {advice}{traceback}", time.split(';').next()?))
}

/// Truncates text from the program, and replaces line breaks and other control characters with spaces.
pub(super) fn single_line(text: &str) -> String {
    text.chars().take(MAX_QUOTE_CHARS).map(|c| if is_terminal_control(c) { ' ' } else { c }).collect()
}

/// The message for an option that the program started by `command` does not declare.
pub(super) fn unknown_option(command: &str, option: &str, declared: &[String]) -> String {
    let valid = match declared {
        [] => String::new(),
        options => format!("valid options: {}; ", options.join(", ")),
    };
    format!(
        "program `{command}` has no option `{option}`; {valid}to declare it, add it to `options` in the \
         `hello` response (in Python, an argument of `play`)"
    )
}

/// Parses a response.
///
/// # Errors
///
/// If the line is not a valid response. The message gives the cause and the remedy.
pub(super) fn parse_response<'a, T: Deserialize<'a>>(line: &'a str) -> Result<T, String> {
    serde_json::from_str(line).map_err(|_| describe_parse_error::<T>(line))
}

#[cold]
fn describe_parse_error<'a, T: Deserialize<'a>>(line: &'a str) -> String {
    let quoted: String = line.trim().chars().take(MAX_QUOTE_CHARS).collect();
    if !is_object(line) {
        return format!(
            "expected a JSON object on the program's stdout, got `{quoted}`; print logs to stderr"
        );
    }
    let mut deserializer = serde_json::Deserializer::from_str(line);
    let Err(error) = serde_path_to_error::deserialize::<_, T>(&mut deserializer) else {
        return format!("trailing data after the response: `{quoted}`; print one JSON object per line");
    };
    let (path, mut message) = (error.path().to_string(), error.into_inner().to_string());
    if let Some((reason, _)) = message.split_once(" at line ") {
        message = reason.to_owned();
    }
    let location = if path == "." { String::new() } else { format!(" at `{path}`") };
    if let Some((unknown, suggestion)) = suggest_name(&message) {
        message = format!("`{unknown}` is unknown; did you mean `{suggestion}`?");
    }
    format!("invalid response{location}: {message}\n        {quoted}")
}

/// Extracts the unknown name from a serde error, and the closest valid name. serde quotes the unknown
/// name first, followed by the expected ones.
fn suggest_name(message: &str) -> Option<(&str, &str)> {
    let mut names = message.starts_with("unknown").then(|| message.split('`').skip(1).step_by(2))?;
    let unknown = names.next()?;
    nearest(unknown, names).map(|suggestion| (unknown, suggestion))
}
