//! Says what is wrong with an answer: the place in it, what was expected, and what may have been meant.

use crate::program::protocol::{Answer, is_object};
use serde::Deserialize;
use std::panic::resume_unwind;
use whitewater_scenario::predicate::nearest;
use whitewater_scenario::scenario::steers;
use whitewater_sim::culprit::Blame;

/// The longest part of a line that is quoted.
pub(super) const QUOTED: usize = 200;

/// Ends the step of a node because of what the program did. The world turns that into a finding, as the panic of a system in
/// Rust, but without a place in this crate.
pub(super) fn blame(why: String) -> ! {
    resume_unwind(Box::new(Blame(why)))
}

/// The start of the `panic` with which a client reports that it has interrupted a hung step.
const HANG: &str = "TimeoutError: step took over";

/// The failure message, if this response reports a hung step.
pub(super) fn reported_hang(response: &str) -> Option<String> {
    if !response.contains(HANG) {
        return None;
    }
    let panic = serde_json::from_str::<Answer<'_>>(response).ok()?.panic?;
    let rest = panic.strip_prefix(HANG)?;
    let (time, traceback) = rest.split_at(rest.find('\n').unwrap_or(rest.len()));
    let advice = "check for an endless loop, or raise --step-timeout";
    Some(format!("step hangs: it took over{}\n        {advice}{traceback}", time.split(';').next()?))
}

/// The start of a program's text, with spaces in place of line breaks and other control characters.
pub(super) fn single_line(text: &str) -> String {
    text.chars().take(QUOTED).map(|c| if steers(c) { ' ' } else { c }).collect()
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

/// Reads an answer.
///
/// # Errors
///
/// If the line is not an answer. The text says why, and what to do.
pub(super) fn understood<'a, T: Deserialize<'a>>(line: &'a str) -> Result<T, String> {
    serde_json::from_str(line).map_err(|_| wrong::<T>(line))
}

#[cold]
fn wrong<'a, T: Deserialize<'a>>(line: &'a str) -> String {
    let quoted: String = line.trim().chars().take(QUOTED).collect();
    if !is_object(line) {
        return format!(
            "expected a JSON object on the program's stdout, got `{quoted}`; print logs to stderr"
        );
    }
    let mut reader = serde_json::Deserializer::from_str(line);
    let Err(error) = serde_path_to_error::deserialize::<_, T>(&mut reader) else {
        return format!("trailing data after the response: `{quoted}`; print one JSON object per line");
    };
    let (path, mut why) = (error.path().to_string(), error.into_inner().to_string());
    if let Some((reason, _)) = why.split_once(" at line ") {
        why = reason.to_owned();
    }
    let place = if path == "." { String::new() } else { format!(" at `{path}`") };
    if let Some((unknown, near)) = meant(&why) {
        why = format!("`{unknown}` is unknown; did you mean `{near}`?");
    }
    format!("invalid response{place}: {why}\n        {quoted}")
}

/// An unknown word, and the one that may have been meant. The reader names the unknown one first, and then those that it knows.
fn meant(why: &str) -> Option<(&str, &str)> {
    let mut words = why.starts_with("unknown").then(|| why.split('`').skip(1).step_by(2))?;
    let unknown = words.next()?;
    nearest(unknown, words).map(|near| (unknown, near))
}
