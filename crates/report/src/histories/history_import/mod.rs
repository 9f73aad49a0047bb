//! Checks a client history from a file for linearizability.
//!
//! Every line of the file is checked, counted in a note, or rejected with an error.
//!
//! | file | task |
//! |---|---|
//! | `reader.rs`, `form.rs` | parse EDN and JSON |
//! | `native.rs` | reads the format of `--history` |
//! | `jepsen/` | reads Jepsen histories and logs |
//! | `request.rs` | an operation, independent of the format |
//! | `options.rs`, `model.rs` | what the operations mean |
//! | `notes.rs` | what was skipped or inferred |
//! | `result.rs` | the result as text and as JSON |

mod form;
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
use form::Form;
use model::Model;
use notes::Notes;
use reader::{Reader, Syntax};
use request::{Request, rank_times};
use std::borrow::Cow;
use std::collections::BTreeMap;

#[doc(hidden)]
pub use crate::compat::history_import::*;

/// The maximum length of an error message, in characters.
const MAX_MESSAGE_CHARS: usize = 300;

/// A client history that was read from a file.
#[derive(Clone, Debug)]
pub struct ImportedHistory {
    requests: Vec<Request>,
    /// For each key, in order of first use, the indexes of its requests in `requests`.
    indexes_by_key: Vec<Vec<usize>>,
    model: Model,
    notes: Notes,
    ambiguous: Option<Position>,
}

/// A position in a history file: 1-based line and column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The line.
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
        /// The requests that contradict each other, as positions in the history. The offending one is last.
        contradiction: Vec<usize>,
    },
    /// The search exhausted its step budget for some keys, and found no violation on the others.
    Undecided {
        /// The names of the keys.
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

    /// The same as [`Self::read`], with options.
    ///
    /// # Errors
    ///
    /// Returns the position and cause of the first error in the file.
    pub fn read_with(text: &str, options: &Options) -> Result<Self, ParseError> {
        let mut text = Cow::from(text.trim_start_matches('\u{feff}').trim_end_matches('\u{1a}'));
        if text.contains('\r') {
            text = text.replace("\r\n", "\n").replace('\r', "\n").into();
        }
        let Some(syntax) = Syntax::detect(&text) else { return jepsen::read_log(&text)?.finish(options) };
        let (mut native_history, mut jepsen_history) =
            (native::HistoryBuilder::default(), jepsen::HistoryBuilder::default());
        let mut is_native = None;
        Reader::new(&text, syntax).for_each_form(|position, form| {
            let has = |field| form.get(field).is_some();
            let detect = || syntax == Syntax::Json && (has("format") || !has("type") && !has("f"));
            if *is_native.get_or_insert_with(detect) {
                native_history.add(position, form)
            } else {
                jepsen_history.add(position, form)
            }
        })?;
        if is_native == Some(true) { native_history.finish(options) } else { jepsen_history.finish(options) }
    }

    fn new(mut requests: Vec<Request>, model: Model, mut notes: Notes) -> Result<Self, ParseError> {
        rank_times(&mut requests);
        let mut by_key: BTreeMap<&Form, Vec<usize>> = BTreeMap::new();
        for (index, request) in requests.iter().enumerate() {
            by_key.entry(&request.key).or_default().push(index);
        }
        let mut names = BTreeMap::new();
        let lookalike = by_key.keys().find_map(|&key| Some((names.insert(key.name()?, key)?, key)));
        if let Some((first, second)) = lookalike {
            notes.add(format!("{} and {} are different keys", first.abbreviated(), second.abbreviated()));
        }
        let mut indexes_by_key: Vec<Vec<usize>> = by_key.into_values().collect();
        indexes_by_key.sort();
        let history = Self { requests, indexes_by_key, model, notes, ambiguous: None };
        history
            .indexes_by_key
            .iter()
            .try_for_each(|indexes| history.model.validate(&history.select(indexes)))?;
        Ok(history)
    }

    /// Returns true if the history has no operations to check.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    /// Returns the position of the first write if every write has a pair that was read as a plain value
    /// but could be `[key value]`. Set [`Options::independent`] to resolve the ambiguity.
    #[must_use]
    pub fn ambiguous_pairs(&self) -> Option<Position> {
        self.ambiguous
    }

    /// Checks the history for linearizability, with at most `budget` search steps per key.
    #[must_use]
    pub fn check(&self, budget: u64) -> CheckResult {
        let mut undecided = Vec::new();
        for indexes in &self.indexes_by_key {
            match self.model.check(&self.select(indexes), budget) {
                Ok(None) => {}
                Ok(Some(conflict)) => {
                    return CheckResult::Violated {
                        contradiction: conflict.into_iter().map(|i| indexes[i]).collect(),
                    };
                }
                Err(_) => undecided.push(self.requests[indexes[0]].key_name()),
            }
        }
        if undecided.is_empty() { CheckResult::Held } else { CheckResult::Undecided { keys: undecided } }
    }

    fn select(&self, indexes: &[usize]) -> Vec<&Request> {
        indexes.iter().map(|&index| &self.requests[index]).collect()
    }
}
