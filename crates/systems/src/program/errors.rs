//! Error messages for an external program's invalid responses: the location, what was expected, and a
//! suggested fix.

use crate::program::protocol::is_json_object;
use serde::Deserialize;
use std::panic::resume_unwind;
use whitewater_scenario::predicate::closest_match;
use whitewater_scenario::scenario::is_terminal_control;
use whitewater_sim::panic::ExternalSystemFailure;

/// Maximum number of characters quoted from a line.
pub(super) const MAX_QUOTE_CHARS: usize = 200;

/// Aborts the node's step because of an error in the program under test. The simulator reports a
/// failure, as for a panic in a Rust system, but without a source location in this crate.
pub(super) fn fail_step(message: String) -> ! {
    resume_unwind(Box::new(ExternalSystemFailure(message)))
}

/// The prefix of the `panic` field when a client library has interrupted a hung step.
const HUNG_STEP_PREFIX: &str = "TimeoutError: step took over";

/// Returns a failure message if the `panic` of a response says that the client library interrupted a hung step.
pub(super) fn hung_step_message(panic_message: &str) -> Option<String> {
    let details = panic_message.strip_prefix(HUNG_STEP_PREFIX)?;
    let (timeout_text, traceback) = details.split_at(details.find('\n').unwrap_or(details.len()));
    let advice = "check for an endless loop, or raise --step-timeout";
    Some(format!("step hangs: it took over{}\n        {advice}{traceback}", timeout_text.split(';').next()?))
}

/// Truncates text from the program, and replaces line breaks and other control characters with spaces.
pub(super) fn sanitize_line(text: &str) -> String {
    text.chars().take(MAX_QUOTE_CHARS).map(|c| if is_terminal_control(c) { ' ' } else { c }).collect()
}

/// The message for an option that the program started by `command_line` does not declare.
pub(super) fn unknown_option_error(command_line: &str, option: &str, declared_options: &[String]) -> String {
    let valid_options_hint = match declared_options {
        [] => String::new(),
        options => format!("valid options: {}; ", options.join(", ")),
    };
    format!(
        "program `{command_line}` has no option `{option}`; {valid_options_hint}to declare it, add it to `options` in the \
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
    let quoted_line: String = line.trim().chars().take(MAX_QUOTE_CHARS).collect();
    if !is_json_object(line) {
        return format!(
            "expected a JSON object on the program's stdout, got `{quoted_line}`; print logs to stderr"
        );
    }
    let mut deserializer = serde_json::Deserializer::from_str(line);
    let Err(error) = serde_path_to_error::deserialize::<_, T>(&mut deserializer) else {
        return format!("trailing data after the response: `{quoted_line}`; print one JSON object per line");
    };
    let (path, mut message) = (error.path().to_string(), error.into_inner().to_string());
    if let Some((reason, _)) = message.split_once(" at line ") {
        message = reason.to_owned();
    }
    let location = if path == "." { String::new() } else { format!(" at `{path}`") };
    if let Some((unknown_name, suggestion)) = unknown_name_and_suggestion(&message) {
        message = format!("`{unknown_name}` is unknown; did you mean `{suggestion}`?");
    }
    format!("invalid response{location}: {message}\n        {quoted_line}")
}

/// Extracts the unknown name from a serde error, and the closest valid name. serde quotes the unknown
/// name first, followed by the expected ones.
fn unknown_name_and_suggestion(message: &str) -> Option<(&str, &str)> {
    let mut names = message.starts_with("unknown").then(|| message.split('`').skip(1).step_by(2))?;
    let unknown_name = names.next()?;
    closest_match(unknown_name, names).map(|suggestion| (unknown_name, suggestion))
}
