//! Checks a client history from a file for linearizability.
//!
//! Every line of the file is judged, counted in a note, or refused with an error.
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

/// The longest message about a file, in characters.
const MESSAGE_MAX: usize = 300;

/// A client history that was read from a file.
#[derive(Clone, Debug)]
pub struct Brought {
    requests: Vec<Request>,
    /// The positions of each key's requests. Keys are in the order of their first use.
    keys: Vec<Vec<usize>>,
    model: Model,
    notes: Notes,
    ambiguous: Option<Place>,
}

/// A line and a column, counted from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// The line.
    pub line: usize,
    /// The column, in characters.
    pub column: usize,
}

impl Place {
    fn of_line(line: usize) -> Self {
        Self { line, column: 1 }
    }
}

/// The reason why a file is not a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unreadable {
    /// Where it is.
    pub place: Place,
    /// What is wrong there.
    pub message: String,
    /// How to correct it.
    pub help: String,
}

impl Unreadable {
    fn new(place: Place, message: impl Into<String>, help: impl Into<String>) -> Self {
        let message = printable(&message.into()).chars().take(MESSAGE_MAX).collect();
        Self { place, message, help: help.into() }
    }
}

/// The result for a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Judged {
    /// The answers fit one order.
    Held,
    /// No order explains the answers.
    Violated {
        /// The requests that contradict each other, as positions in the history. The offending one is last.
        contradiction: Vec<usize>,
    },
    /// The search ran out of steps for these keys, and no other key is violated.
    Undecided {
        /// The names of the keys.
        keys: Vec<String>,
    },
}

impl Brought {
    /// Reads a history in the format of `--history`, or a Jepsen history as EDN, JSON or a text log.
    ///
    /// # Errors
    ///
    /// Returns a place that cannot be read, with the reason.
    pub fn read(text: &str) -> Result<Self, Unreadable> {
        Self::read_with(text, &Options::default())
    }

    /// The same as [`Self::read`], with options.
    ///
    /// # Errors
    ///
    /// Returns a place that cannot be read, with the reason.
    pub fn read_with(text: &str, options: &Options) -> Result<Self, Unreadable> {
        let mut text = Cow::from(text.trim_start_matches('\u{feff}').trim_end_matches('\u{1a}'));
        if text.contains('\r') {
            text = text.replace("\r\n", "\n").replace('\r', "\n").into();
        }
        let Some(syntax) = Syntax::of(&text) else { return jepsen::read_log(&text)?.finish(options) };
        let (mut lines, mut events) = (native::Lines::default(), jepsen::Events::default());
        let mut is_native = None;
        Reader::new(&text, syntax).each(|place, form| {
            let has = |field| form.get(field).is_some();
            let detect = || syntax == Syntax::Json && (has("format") || !has("type") && !has("f"));
            if *is_native.get_or_insert_with(detect) {
                lines.add(place, form)
            } else {
                events.add(place, form)
            }
        })?;
        if is_native == Some(true) { lines.finish(options) } else { events.finish(options) }
    }

    fn new(mut requests: Vec<Request>, model: Model, mut notes: Notes) -> Result<Self, Unreadable> {
        rank_times(&mut requests);
        let mut by_key: BTreeMap<&Form, Vec<usize>> = BTreeMap::new();
        for (position, request) in requests.iter().enumerate() {
            by_key.entry(&request.key).or_default().push(position);
        }
        let mut names = BTreeMap::new();
        let lookalike = by_key.keys().find_map(|&key| Some((names.insert(key.name()?, key)?, key)));
        if let Some((first, second)) = lookalike {
            notes.add(format!("{} and {} are different keys", first.brief(), second.brief()));
        }
        let mut keys: Vec<Vec<usize>> = by_key.into_values().collect();
        keys.sort();
        let history = Self { requests, keys, model, notes, ambiguous: None };
        history.keys.iter().try_for_each(|key| history.model.validate(&history.select(key)))?;
        Ok(history)
    }

    /// Returns true if there is nothing to judge.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    /// The first write, if all writes have pairs that were read as plain values but may be `[key value]`.
    /// [`Options::independent`] decides.
    #[must_use]
    pub fn ambiguous_pairs(&self) -> Option<Place> {
        self.ambiguous
    }

    /// Judges the history with at most `budget` steps for each search of a key.
    #[must_use]
    pub fn judge(&self, budget: u64) -> Judged {
        let mut undecided = Vec::new();
        for key in &self.keys {
            match self.model.check(&self.select(key), budget) {
                Ok(None) => {}
                Ok(Some(few)) => {
                    return Judged::Violated { contradiction: few.into_iter().map(|row| key[row]).collect() };
                }
                Err(_) => undecided.push(self.requests[key[0]].key_name()),
            }
        }
        if undecided.is_empty() { Judged::Held } else { Judged::Undecided { keys: undecided } }
    }

    fn select(&self, positions: &[usize]) -> Vec<&Request> {
        positions.iter().map(|&position| &self.requests[position]).collect()
    }
}
