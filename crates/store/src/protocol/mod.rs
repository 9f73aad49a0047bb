//! The requests and responses of the log store protocol, which `store-protocol.md` describes.

mod entry;
mod limits;

pub(crate) use self::entry::log_text;
pub use self::entry::{Entry, EntryId};
pub use self::limits::Limits;
pub(crate) use self::limits::{LARGEST_BYTES, LARGEST_NUMBER, ORDINARY_BYTES};

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The version in `hello`.
pub const PROTOCOL_VERSION: u32 = 1;

/// The newest `revision` that a store can declare.
pub(crate) const REVISION: u32 = 2;

/// The environment variable that tells a program that Whitewater started it.
pub const PROGRAM_ENV_VAR: &str = "WHITEWATER_STORE";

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
    /// Revision 1 has no binary data and no conflicting snapshots, and repeats compactions after `open`.
    pub revision: u32,
    /// Whether the store answers `read`.
    pub reads: bool,
    /// Whether the store itself deletes the entries that conflict with a snapshot.
    pub discards_conflicts: bool,
    /// Whether a node compacts at startup if no entry follows its snapshot. By default, it does so only if the
    /// compaction was not synced.
    pub compacts_after_open: Option<bool>,
    /// Whether a node can compact up to a lower index than before. By default, it can.
    pub late_compactions: Option<bool>,
    /// What the store accepts, including what probing has found.
    pub limits: Limits,
    /// The names of the limits that probing has found, each with the store's error.
    pub refusals: BTreeMap<String, String>,
}

impl Default for Declarations {
    fn default() -> Self {
        Self {
            name: String::new(),
            parts: Part::ALL.into(),
            atomic: false,
            detects_corruption: false,
            retries: false,
            revision: 1,
            reads: false,
            discards_conflicts: false,
            compacts_after_open: None,
            late_compactions: None,
            limits: Limits::UNKNOWN,
            refusals: BTreeMap::new(),
        }
    }
}

impl Declarations {
    /// Returns true if the store keeps this part.
    #[must_use]
    pub fn keeps(&self, part: Part) -> bool {
        self.parts.contains(&part)
    }

    /// Checks that a workload can be made for the store.
    ///
    /// # Errors
    ///
    /// Names the declaration that prevents that.
    pub fn validate(&self) -> Result<(), String> {
        if self.parts.is_empty() {
            return Err("its `parts` are empty, so there is nothing to test".to_owned());
        }
        self.limits.validate()
    }

    pub(crate) fn takes_binary(&self) -> bool {
        self.limits.binary.unwrap_or(self.revision >= REVISION)
    }

    pub(crate) fn takes_conflicts(&self) -> bool {
        self.keeps(Part::Log) && self.limits.conflicts.unwrap_or(self.revision >= REVISION)
    }

    pub(crate) fn repeats_compaction(&self, is_synced: bool) -> bool {
        self.compacts_after_open.unwrap_or(!is_synced || self.revision < REVISION)
    }
}

/// A request to the store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "call", rename_all = "snake_case")]
#[allow(missing_docs, reason = "the protocol's page describes each call")]
pub enum Request {
    Hello {
        protocol: u32,
    },
    // The engine leaves `dir` empty, and the host fills it in.
    Open {
        dir: String,
    },
    Vote {
        term: u64,
        vote: u64,
    },
    Append {
        entries: Vec<Entry>,
    },
    Truncate {
        index: u64,
    },
    Snapshot {
        snapshot: Entry,
    },
    Compact {
        index: u64,
        term: u64,
    },
    Read {
        first: u64,
        last: u64,
        #[serde(skip)]
        expected: Vec<EntryId>,
    },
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
            Self::Read { .. } => "read",
            Self::Close => "close",
        }
    }

    /// The entries or the snapshot that it writes.
    pub(crate) fn values(&self) -> &[Entry] {
        if let Self::Append { entries } = self {
            entries
        } else if let Self::Snapshot { snapshot } = self {
            std::slice::from_ref(snapshot)
        } else {
            &[]
        }
    }

    /// If this is a `read` whose response is wrong, describes the difference.
    #[must_use]
    pub fn wrong_read(&self, response: &Loaded) -> Option<String> {
        let Self::Read { expected, .. } = self else { return None };
        let entries = Vec::from_iter(response.log.iter().map(EntryId::of));
        let (written, read) = (log_text(expected), log_text(&entries));
        let difference = if written == read {
            let (entry, _) = entries.iter().zip(expected).find(|(entry, expected)| entry != expected)?;
            format!("entry {} has other data", log_text(&[*entry]))
        } else {
            format!("written  {written}\nread     {read}")
        };
        Some(format!("the running store returns wrong entries\n{difference}"))
    }
}

/// The response to any request but `hello`. A null is the same as an omitted field.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Response {
    /// The request's `call`.
    pub reply: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
    /// Whether the error is an adapter's finding about the store's reads, which no injected error excuses.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wrong_read: Option<bool>,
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

    /// Returns what the store has loaded, which is nothing unless the call was `open` or `read`.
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
