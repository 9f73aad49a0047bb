//! Finds the events in Jepsen's text logs: `jepsen.log`, console output and `history.txt`.
//!
//! An event line has the form `PROCESS :TYPE :F VALUE [ERROR]`, after any logger prefix. Other lines
//! are counted and skipped, except that a line that resembles a malformed event is an error.

use super::{EventType, HistoryBuilder, OperationKind};
use crate::histories::history_import::form::ParsedValue;
use crate::histories::history_import::reader::{Reader, Syntax};
use crate::histories::history_import::{ParseError, Position};

const LINE_FORMAT_HELP: &str = "a log line ends with the process, type, function and value: 3 :ok :read 7";

/// Parses the invocations and completions in a Jepsen text log.
pub(in crate::histories::history_import) fn read_log(text: &str) -> Result<HistoryBuilder, ParseError> {
    let (mut builder, mut reader) = (HistoryBuilder::default(), Reader::new("", Syntax::Edn));
    let mut has_logger_prefix = None;
    for (line_number, line) in (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty()) {
        let position = Position::line_start(line_number);
        let is_comment = [";", "#", "//"].iter().any(|prefix| line.trim_start().starts_with(prefix));
        let words: Vec<&str> = if is_comment { Vec::new() } else { line.split_whitespace().collect() };
        let Some(process_index) = process_word_index(&words) else {
            if is_malformed_event(&words, has_logger_prefix) {
                return Err(ParseError::new(
                    position,
                    "this line looks like an event, but is malformed",
                    LINE_FORMAT_HELP,
                ));
            }
            builder.notes.add_counted_note("log lines without an event, skipped", position);
            continue;
        };
        if *has_logger_prefix.get_or_insert(process_index > 0) != (process_index > 0) {
            let help = "if the checker's report repeats events, remove it from the log";
            return Err(ParseError::new(
                position,
                "some events have a logger prefix and others do not",
                help,
            ));
        }
        if has_type_and_function(&words[process_index + 3..]) {
            return Err(ParseError::new(
                position,
                "this line has two events",
                "put each event on its own line",
            ));
        }
        reader.remaining_input =
            words[..process_index + 3].iter().fold(line, |rest, word| &rest.trim_start()[word.len()..]);
        reader.position = Position {
            column: line[..line.len() - reader.remaining_input.len()].chars().count() + 1,
            ..position
        };
        builder.add_event(position, &parse_event(&words[process_index..], &mut reader)?)?;
    }
    has_logger_prefix.map(|_| builder).ok_or_else(unknown_format_error)
}

fn unknown_format_error() -> ParseError {
    let help = "a history is EDN, JSON or a Jepsen log; remove any title above the first EDN or JSON value";
    ParseError::new(Position::line_start(1), "the file does not begin with a history in a known format", help)
}

fn event_type(word: &str) -> Option<EventType> {
    word.strip_prefix(':').and_then(EventType::from_name)
}

fn is_integer(word: &str) -> bool {
    word.parse::<i64>().is_ok()
}

/// Returns the index of the first word after `jepsen.util`, the logger name on Jepsen's event lines.
fn message_word_index(words: &[&str]) -> Option<usize> {
    let logger_index = words.iter().position(|word| word.trim_end_matches(':') == "jepsen.util")?;
    Some(logger_index + 1 + usize::from(words.get(logger_index + 1) == Some(&"-")))
}

/// Returns the index of the word that holds the Jepsen process ID, or `None` if the line has no
/// event.
fn process_word_index(words: &[&str]) -> Option<usize> {
    let message_index = message_word_index(words).unwrap_or(0);
    words.windows(3).enumerate().position(|(word_index, words)| {
        let is_named_process =
            word_index == message_index && words[0] != ":type" && !words[0].starts_with(['{', '[', '(']);
        (is_named_process || is_integer(words[0]))
            && event_type(words[1]).is_some()
            && words[2].starts_with(':')
    })
}

fn has_type_and_function(words: &[&str]) -> bool {
    let is_function = |word: &str| word.strip_prefix(':').and_then(OperationKind::from_name).is_some();
    words.windows(2).any(|pair| event_type(pair[0]).is_some() && is_function(pair[1]))
}

/// Returns true if a line that did not parse as an event still resembles an event. `has_logger_prefix` is
/// whether the events parsed so far have a logger prefix.
fn is_malformed_event(words: &[&str], has_logger_prefix: Option<bool>) -> bool {
    let message_index = message_word_index(words).or((has_logger_prefix == Some(false)).then_some(0));
    let starts_like_event = match message_index.map(|start| &words[start..]) {
        Some([process]) => is_integer(process),
        Some([process, next_word, ..]) => {
            is_integer(process) && (next_word.starts_with(':') || EventType::from_name(next_word).is_some())
        }
        _ => false,
    };
    starts_like_event || has_type_and_function(words)
}

/// Converts an event line to a map. `reader` must be positioned at the event's value.
fn parse_event(words: &[&str], reader: &mut Reader<'_>) -> Result<ParsedValue, ParseError> {
    let atom = |text: &str| ParsedValue::Atom(text.into());
    let is_client_operation = OperationKind::from_name(&words[2][1..]).is_some();
    let value = match is_client_operation
        && matches!(event_type(words[1]), Some(EventType::Invoke | EventType::Ok))
    {
        // The value of a `:fail`, `:info` or nemesis event may be free text that does not parse as EDN.
        false => reader.read_value().unwrap_or(ParsedValue::Nil),
        true => {
            let value = reader.read_value()?;
            let has_next_column =
                reader.remaining_input.starts_with('\t') || reader.remaining_input.starts_with("  ");
            if !has_next_column && !reader.remaining_input.trim().is_empty() {
                return Err(ParseError::new(
                    reader.position,
                    "unexpected text after the value",
                    LINE_FORMAT_HELP,
                ));
            }
            value
        }
    };
    let fields =
        [("f", atom(words[2])), ("process", atom(words[0])), ("type", atom(words[1])), ("value", value)];
    Ok(ParsedValue::Map(fields.map(|(name, value)| (atom(name), value)).into()))
}
