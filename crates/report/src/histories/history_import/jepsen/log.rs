//! Finds the events in Jepsen's text logs: `jepsen.log`, console output and `history.txt`.
//!
//! An event is `PROCESS :TYPE :F VALUE [ERROR]`, after whatever prefix the logger adds. Other lines are
//! counted and skipped, unless they look like a malformed event.

use super::{EventType, Function, HistoryBuilder};
use crate::histories::history_import::form::Form;
use crate::histories::history_import::reader::{Reader, Syntax};
use crate::histories::history_import::{ParseError, Position};

const LAYOUT_HELP: &str = "a log line ends with the process, type, function and value: 3 :ok :read 7";

/// Reads the events of a log.
pub(in crate::histories::history_import) fn read_log(text: &str) -> Result<HistoryBuilder, ParseError> {
    let (mut events, mut reader) = (HistoryBuilder::default(), Reader::new("", Syntax::Edn));
    let mut has_prefix = None;
    for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty()) {
        let position = Position::line_start(number);
        let is_comment = [";", "#", "//"].iter().any(|prefix| line.trim_start().starts_with(prefix));
        let words: Vec<&str> = if is_comment { Vec::new() } else { line.split_whitespace().collect() };
        let Some(start) = event_start(&words) else {
            if is_malformed_event(&words, has_prefix) {
                return Err(ParseError::new(
                    position,
                    "this line looks like an event, but is malformed",
                    LAYOUT_HELP,
                ));
            }
            events.notes.count("log lines without an event, skipped", position);
            continue;
        };
        if *has_prefix.get_or_insert(start > 0) != (start > 0) {
            let help = "if the checker's report repeats events, remove it from the log";
            return Err(ParseError::new(
                position,
                "some events have a logger prefix and others do not",
                help,
            ));
        }
        if has_type_and_function(&words[start + 3..]) {
            return Err(ParseError::new(
                position,
                "this line has two events",
                "put each event on its own line",
            ));
        }
        reader.rest = words[..start + 3].iter().fold(line, |rest, word| &rest.trim_start()[word.len()..]);
        reader.position =
            Position { column: line[..line.len() - reader.rest.len()].chars().count() + 1, ..position };
        events.add(position, &parse_event(&words[start..], &mut reader)?)?;
    }
    has_prefix.map(|_| events).ok_or_else(unknown_format)
}

fn unknown_format() -> ParseError {
    let help = "a history is EDN, JSON or a Jepsen log; remove any title above the first EDN or JSON value";
    ParseError::new(Position::line_start(1), "the file does not begin with a history in a known format", help)
}

fn event_type(word: &str) -> Option<EventType> {
    word.strip_prefix(':').and_then(EventType::from_name)
}

fn is_integer(word: &str) -> bool {
    word.parse::<i64>().is_ok()
}

/// The position of the first word after the name of the logger that Jepsen uses for events.
fn message_start(words: &[&str]) -> Option<usize> {
    let logger = words.iter().position(|word| word.trim_end_matches(':') == "jepsen.util")?;
    Some(logger + 1 + usize::from(words.get(logger + 1) == Some(&"-")))
}

/// The position of the process among the words of a line.
fn event_start(words: &[&str]) -> Option<usize> {
    let message = message_start(words).unwrap_or(0);
    words.windows(3).enumerate().position(|(position, words)| {
        let is_name = position == message && words[0] != ":type" && !words[0].starts_with(['{', '[', '(']);
        (is_name || is_integer(words[0])) && event_type(words[1]).is_some() && words[2].starts_with(':')
    })
}

fn has_type_and_function(words: &[&str]) -> bool {
    let is_function = |word: &str| word.strip_prefix(':').and_then(Function::from_name).is_some();
    words.windows(2).any(|pair| event_type(pair[0]).is_some() && is_function(pair[1]))
}

/// Returns true if a line that is not an event looks like one. `has_prefix` says whether the events
/// so far have a logger prefix.
fn is_malformed_event(words: &[&str], has_prefix: Option<bool>) -> bool {
    let message = message_start(words).or((has_prefix == Some(false)).then_some(0));
    let starts_like_event = match message.map(|start| &words[start..]) {
        Some([process]) => is_integer(process),
        Some([process, next, ..]) => {
            is_integer(process) && (next.starts_with(':') || EventType::from_name(next).is_some())
        }
        _ => false,
    };
    starts_like_event || has_type_and_function(words)
}

/// Converts an event line to a map. `reader` must be positioned at the event's value.
fn parse_event(words: &[&str], reader: &mut Reader<'_>) -> Result<Form, ParseError> {
    let word = |text: &str| Form::Atom(text.into());
    let is_client = Function::from_name(&words[2][1..]).is_some();
    let value = match is_client && matches!(event_type(words[1]), Some(EventType::Invoke | EventType::Ok)) {
        // The text of an error or a fault need not be EDN.
        false => reader.read_form().unwrap_or(Form::Nil),
        true => {
            let value = reader.read_form()?;
            let is_column = reader.rest.starts_with('\t') || reader.rest.starts_with("  ");
            if !is_column && !reader.rest.trim().is_empty() {
                return Err(ParseError::new(reader.position, "unexpected text after the value", LAYOUT_HELP));
            }
            value
        }
    };
    let fields =
        [("f", word(words[2])), ("process", word(words[0])), ("type", word(words[1])), ("value", value)];
    Ok(Form::Map(fields.map(|(name, value)| (word(name), value)).into()))
}
