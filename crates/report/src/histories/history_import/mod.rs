//! Checks a client history from a file for linearizability.
//!
//! Every line of the file is either checked, skipped with a note in the result, or rejected with an
//! error.
//!
//! | file | task |
//! |---|---|
//! | `reader.rs`, `form.rs` | parse EDN and JSON |
//! | `native.rs` | reads the format of `--history` |
//! | `jepsen/` | reads Jepsen histories and logs |
//! | `request.rs` | an operation, independent of the format |
//! | `options.rs`, `model.rs` | what the operations mean |
//! | `initial.rs` | finds a verdict that depends on a guessed initial value |
//! | `notes.rs` | what was skipped or inferred |
//! | `result.rs` | the result as text and as JSON |

mod form;
pub(crate) mod initial;
mod jepsen;
mod model;
mod native;
mod notes;
mod options;
mod reader;
mod request;
mod result;

pub use options::{Literal, Options};
pub use result::Report;

use crate::text::format::printable;
use form::ParsedValue;
use model::RegisterModel;
use notes::ImportNotes;
use reader::{Reader, Syntax};
use request::{FailedWrite, Request, replace_times_with_ranks};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The maximum length of an error message, in characters.
const MAX_MESSAGE_CHARS: usize = 300;

/// A client history that was read from a file.
#[derive(Clone, Debug)]
pub struct ImportedHistory {
    requests: Vec<Request>,
    /// For each key, in order of first use, the indexes of its requests in `requests`.
    request_indexes_by_key: Vec<Vec<usize>>,
    model: RegisterModel,
    notes: ImportNotes,
    ambiguous_write_position: Option<Position>,
    failed_writes: Vec<FailedWrite>,
}

/// A position in a history file: 1-based line and column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The line number, starting at 1.
    pub line: usize,
    /// The column, in characters.
    pub column: usize,
}

impl Position {
    fn line_start(line: usize) -> Self {
        Self { line, column: 1 }
    }
}

/// An error in a history file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParseError {
    /// The position of the error.
    pub place: Position,
    /// The error message.
    pub message: String,
    /// A suggested fix.
    pub help: String,
}

impl ParseError {
    fn new(position: Position, message: impl Into<String>, help: impl Into<String>) -> Self {
        let message = printable(&message.into()).chars().take(MAX_MESSAGE_CHARS).collect();
        Self { place: position, message, help: help.into() }
    }
}

/// The result of checking a history for linearizability.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CheckResult {
    /// Passed: the history is linearizable.
    Held,
    /// Failed: the history is not linearizable.
    Violated {
        /// The indexes in the history of the operations that have no valid linearization. The last one is
        /// the operation whose result cannot be explained.
        contradiction: Vec<usize>,
    },
    /// Undecided: the checker reached its search limit on some keys, and the other keys passed.
    Undecided {
        /// The names of the keys for which the search reached the limit.
        keys: Vec<String>,
    },
}

impl ImportedHistory {
    /// Reads a history in the format of `--history`, or a Jepsen history as EDN, JSON or a text log.
    ///
    /// # Errors
    ///
    /// Returns the position and cause of the first error in the file.
    pub fn read(text: &str) -> Result<Self, ParseError> {
        Self::read_with(text, &Options::default())
    }

    /// Like [`Self::read`], with `options` that override what would be inferred from the file.
    ///
    /// # Errors
    ///
    /// Returns the position and cause of the first error in the file.
    pub fn read_with(text: &str, options: &Options) -> Result<Self, ParseError> {
        let mut text = Cow::from(text.trim_end_matches('\u{1a}'));
        if text.contains('\r') {
            text = text.replace("\r\n", "\n").replace('\r', "\n").into();
        }
        let Some(syntax) = Syntax::detect(&text) else { return jepsen::read_log(&text)?.finish(options) };
        let (mut whitewater_history, mut jepsen_history) =
            (native::HistoryBuilder::default(), jepsen::HistoryBuilder::default());
        let mut is_whitewater_format = None;
        Reader::new(&text, syntax).for_each_value(|position, value| {
            let has_field = |field| value.get(field).is_some();
            let looks_like_whitewater =
                || syntax == Syntax::Json && (has_field("format") || !has_field("type") && !has_field("f"));
            if *is_whitewater_format.get_or_insert_with(looks_like_whitewater) {
                whitewater_history.add_line(position, value)
            } else {
                jepsen_history.add_event(position, value)
            }
        })?;
        if is_whitewater_format == Some(true) {
            whitewater_history.finish(options)
        } else {
            jepsen_history.finish(options)
        }
    }

    fn new(
        mut requests: Vec<Request>,
        model: RegisterModel,
        mut notes: ImportNotes,
    ) -> Result<Self, ParseError> {
        replace_times_with_ranks(&mut requests);
        let mut requests_by_key: BTreeMap<&ParsedValue, Vec<usize>> = BTreeMap::new();
        for (index, request) in requests.iter().enumerate() {
            requests_by_key.entry(&request.key).or_default().push(index);
        }
        let mut keys_by_name = BTreeMap::new();
        let confusable_keys =
            requests_by_key.keys().find_map(|&key| Some((keys_by_name.insert(key.as_name()?, key)?, key)));
        if let Some((first_key, second_key)) = confusable_keys {
            notes.add(format!(
                "{} and {} are different keys",
                first_key.abbreviated(),
                second_key.abbreviated()
            ));
        }
        let mut indexes_by_key: Vec<Vec<usize>> = requests_by_key.into_values().collect();
        indexes_by_key.sort();
        let history = Self {
            requests,
            request_indexes_by_key: indexes_by_key,
            model,
            notes,
            ambiguous_write_position: None,
            failed_writes: Vec::new(),
        };
        history
            .request_indexes_by_key
            .iter()
            .try_for_each(|indexes| history.model.validate_appends(&history.requests_at(indexes)))?;
        Ok(history)
    }

    /// Returns true if the history has no operations to check.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    /// Detects a Jepsen history in which every write has a two-element value, which could be either
    /// the stored value or `[key value]`. Returns the file position of the first write, so that the
    /// caller can ask the user to set [`Options::independent`].
    #[must_use]
    pub fn ambiguous_pairs(&self) -> Option<Position> {
        self.ambiguous_write_position
    }

    /// Checks the history for linearizability, with at most `max_search_steps` search steps per key.
    #[must_use]
    pub fn check(&self, max_search_steps: u64) -> CheckResult {
        let mut undecided_keys = Vec::new();
        for indexes in &self.request_indexes_by_key {
            match self.model.check_linearizability(&self.requests_at(indexes), max_search_steps) {
                Ok(None) => {}
                Ok(Some(conflicting_indexes)) => {
                    return CheckResult::Violated {
                        contradiction: conflicting_indexes.into_iter().map(|i| indexes[i]).collect(),
                    };
                }
                Err(_) => undecided_keys.push(self.requests[indexes[0]].key_name()),
            }
        }
        if undecided_keys.is_empty() {
            CheckResult::Held
        } else {
            CheckResult::Undecided { keys: undecided_keys }
        }
    }

    fn requests_at(&self, indexes: &[usize]) -> Vec<&Request> {
        indexes.iter().map(|&index| &self.requests[index]).collect()
    }
}
