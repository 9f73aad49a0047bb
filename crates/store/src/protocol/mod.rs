//! The requests and responses of the log store protocol, which `store-protocol.md` describes.

use serde::{Deserialize, Serialize};

/// The version in `hello`.
pub const PROTOCOL_VERSION: u32 = 1;

/// The environment variable that tells a program that Whitewater started it.
pub const PROGRAM_ENV_VAR: &str = "WHITEWATER_STORE";

/// A log entry, or a snapshot with the index and term of its last entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Entry {
    /// The position in the log, from 1.
    pub index: u64,
    /// The term of the leader that created the entry.
    pub term: u64,
    /// ASCII text, which can be empty and can contain control characters.
    #[serde(default)]
    pub data: String,
}

impl Entry {
    /// Creates an entry. Bytes that are not UTF-8 are replaced, which the check reports as corruption.
    #[must_use]
    pub fn new(index: u64, term: u64, data: impl Into<Vec<u8>>) -> Self {
        let data = String::from_utf8(data.into())
            .unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned());
        Self { index, term, data }
    }
}

/// What a store has recovered. To build one, start with the default and assign its fields.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Loaded {
    /// The current term.
    pub term: u64,
    /// The node that has the vote in that term, or 0.
    pub vote: u64,
    /// The latest snapshot.
    pub snapshot: Option<Entry>,
    /// The log, in order. It may include entries that were compacted.
    pub log: Vec<Entry>,
}

/// A part of a node's persistent state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Part {
    /// The current term and the vote.
    Vote,
    /// The log entries.
    Log,
    /// The latest snapshot.
    Snapshot,
}

impl Part {
    pub(crate) const ALL: [Self; 3] = [Self::Vote, Self::Log, Self::Snapshot];
}

/// The response to `hello`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Declarations {
    /// The store's name in reports.
    pub name: String,
    /// What the store keeps.
    pub parts: Vec<Part>,
    /// Whether a crash loses only whole writes, and only the newest.
    pub atomic: bool,
    /// Whether the store is tested with flipped bits.
    pub detects_corruption: bool,
    /// Whether a request is repeated after an error, because the node does not stop at one.
    pub retries: bool,
}

impl Default for Declarations {
    fn default() -> Self {
        Self {
            name: String::new(),
            parts: Part::ALL.into(),
            atomic: false,
            detects_corruption: false,
            retries: false,
        }
    }
}

impl Declarations {
    /// Returns true if the store keeps this part.
    #[must_use]
    pub fn keeps(&self, part: Part) -> bool {
        self.parts.contains(&part)
    }
}

/// A request to the store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "call", rename_all = "snake_case")]
#[allow(missing_docs, reason = "the protocol's page describes each call")]
pub enum Request {
    Hello { protocol: u32 },
    // The engine leaves `dir` empty, and the host fills it in.
    Open { dir: String },
    Vote { term: u64, vote: u64 },
    Append { entries: Vec<Entry> },
    Truncate { index: u64 },
    Snapshot { snapshot: Entry },
    Compact { index: u64, term: u64 },
    Sync,
    Close,
}

impl Request {
    /// The value of `call`.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::Hello { .. } => "hello",
            Self::Open { .. } => "open",
            Self::Vote { .. } => "vote",
            Self::Append { .. } => "append",
            Self::Truncate { .. } => "truncate",
            Self::Snapshot { .. } => "snapshot",
            Self::Compact { .. } => "compact",
            Self::Sync => "sync",
            Self::Close => "close",
        }
    }
}

/// The response to any request but `hello`. A null is the same as an omitted field.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Response {
    /// The request's `call`.
    pub reply: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    term: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    vote: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    snapshot: Option<Entry>,
    #[serde(skip_serializing_if = "Option::is_none")]
    log: Option<Vec<Entry>>,
}

impl Response {
    pub(crate) fn new(call: &str, result: Result<Option<Loaded>, String>) -> Self {
        let empty = Self { reply: call.to_owned(), ..Self::default() };
        match result {
            Ok(Some(Loaded { term, vote, snapshot, log })) => {
                Self { term: Some(term), vote: Some(vote), snapshot, log: Some(log), ..empty }
            }
            Ok(None) => empty,
            Err(message) => Self { error: Some(message), ..empty },
        }
    }

    /// Returns what the store has loaded, which is nothing unless the call was `open`.
    ///
    /// # Errors
    ///
    /// Returns the store's message if it reported an error.
    pub fn into_result(self) -> Result<Loaded, String> {
        let Self { error, term, vote, snapshot, log, .. } = self;
        let (term, vote, log) = (term.unwrap_or(0), vote.unwrap_or(0), log.unwrap_or_default());
        // Go writes an empty string for no error, unless the field is `omitempty`.
        error.filter(|message| !message.is_empty()).map_or(Ok(Loaded { term, vote, snapshot, log }), Err)
    }
}
