//! The messages of the state machine protocol, which `machine-protocol.md` specifies.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::ops::Not;
use std::path::PathBuf;

/// The version in the request `hello`.
pub const PROTOCOL_VERSION: u32 = 1;

/// The environment variable that tells a program that Whitewater started it.
pub const PROGRAM_ENV_VAR: &str = "WHITEWATER_MACHINE";

/// The max size of the text of one state.
pub const MAX_STATE_BYTES: usize = 4 << 20;

/// Bytes that are written in base64.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bytes(pub Vec<u8>);

impl Serialize for Bytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&BASE64.encode(&self.0))
    }
}

impl<'de> Deserialize<'de> for Bytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let bytes = BASE64.decode(String::deserialize(deserializer)?);
        bytes.map(Self).map_err(|_| D::Error::custom("expected bytes in base64, with padding"))
    }
}

/// Writes a `u64` as a string, because JSON readers in other languages round large numbers.
pub mod decimal {
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    /// # Errors
    ///
    /// If the serializer fails.
    pub fn serialize<S: Serializer>(number: &u64, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(number)
    }

    /// # Errors
    ///
    /// If the value is not a string of digits.
    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}

/// A committed log entry.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Entry {
    pub(crate) index: u64,
    pub(crate) term: u64,
    pub(crate) time_ms: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) command: Option<Bytes>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) voters: Option<Vec<u64>>,
}

impl Entry {
    /// The log index. Indexes increase, but skip Raft's own entries.
    #[must_use]
    pub fn index(&self) -> u64 {
        self.index
    }

    /// The term of the leader that appended the entry.
    #[must_use]
    pub fn term(&self) -> u64 {
        self.term
    }

    /// The leader's clock when it appended the entry, in Unix milliseconds.
    #[must_use]
    pub fn time_ms(&self) -> u64 {
        self.time_ms
    }

    /// The bytes of the command. Empty for a membership change.
    #[must_use]
    pub fn command(&self) -> &[u8] {
        self.command.as_ref().map_or(&[], |command| &command.0)
    }

    /// The new voters, if the entry is a membership change.
    #[must_use]
    pub fn voters(&self) -> Option<&[u64]> {
        self.voters.as_deref()
    }
}

/// Names a file of saved requests, which the program repeats for a debugger.
pub const CALLS_ENV_VAR: &str = "WHITEWATER_CALLS";

/// A request to a replica.
#[derive(Debug, Serialize, Deserialize)]
pub struct Request<'a> {
    /// What the replica is to do.
    #[serde(flatten)]
    pub call: Call<'a>,
    /// The replica's clock, in Unix milliseconds.
    pub now_ms: u64,
    /// The seed for whatever is random during the call.
    pub seed: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) crash: Option<Crash>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) interrupt_at: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) stream_error_at: Option<u64>,
    #[serde(default, skip_serializing_if = "Not::not")]
    pub(crate) skip_state: bool,
}

/// Tells a replica to copy its files to `dir` at crash point number `at`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Crash {
    pub(crate) at: u32,
    pub(crate) dir: PathBuf,
}

/// The part of a request that depends on its kind.
#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "call", rename_all = "snake_case")]
#[expect(missing_docs, reason = "the protocol's reference describes each call")]
pub enum Call<'a> {
    Start {
        node: u8,
        #[serde(skip_serializing_if = "Option::is_none")]
        dir: Option<PathBuf>,
    },
    Generate {
        client: u64,
        serial: u64,
        run_seed: u64,
        #[serde(default, skip_serializing_if = "Not::not")]
        upgrading: bool,
        #[serde(skip_serializing_if = "Option::is_none")]
        value_size: Option<u32>,
    },
    Apply {
        entries: Cow<'a, [Entry]>,
    },
    Snapshot,
    Persist,
    Restore {
        index: u64,
        term: u64,
        data: Cow<'a, Bytes>,
        #[serde(default, skip_serializing_if = "Not::not")]
        again: bool,
    },
    Lead {
        leader: bool,
    },
    Stop,
}

/// A [`Call`] without its arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the protocol's reference describes each call")]
pub enum CallKind {
    Start,
    Generate,
    Apply,
    Snapshot,
    Persist,
    Restore,
    Lead,
    Stop,
}

impl Call<'_> {
    /// The kind of this call.
    #[must_use]
    pub fn kind(&self) -> CallKind {
        match self {
            Self::Start { .. } => CallKind::Start,
            Self::Generate { .. } => CallKind::Generate,
            Self::Apply { .. } => CallKind::Apply,
            Self::Snapshot => CallKind::Snapshot,
            Self::Persist => CallKind::Persist,
            Self::Restore { .. } => CallKind::Restore,
            Self::Lead { .. } => CallKind::Lead,
            Self::Stop => CallKind::Stop,
        }
    }
}

impl CallKind {
    /// The value of `call` in the request.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Start => "start",
            Self::Generate => "generate",
            Self::Apply => "apply",
            Self::Snapshot => "snapshot",
            Self::Persist => "persist",
            Self::Restore => "restore",
            Self::Lead => "lead",
            Self::Stop => "stop",
        }
    }
}

/// A replica's response. States and results are text: JSON, or the output of Rust's `Debug`.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Response {
    /// The name of the call that this answers.
    pub reply: Cow<'static, str>,
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "value_text")]
    pub(crate) state: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "value_texts")]
    pub(crate) results: Vec<String>,
    /// The indexes of the entries whose results are only placeholders.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) without_result: Vec<u64>,
    /// Whether the state and the results are JSON strings that contain `Debug` output.
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) is_debug_text: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) applied: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) command: Option<Bytes>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) text: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) data: Option<Bytes>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) declined: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) error: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) invariant: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) omitted: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) crashed: bool,
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) interrupted: bool,
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) stream_failed: bool,
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) state_too_large: bool,
}

impl Response {
    /// Parses one line of a program's output.
    ///
    /// # Errors
    ///
    /// If the line is not a JSON object, or a field has the wrong type.
    pub fn parse(line: &str) -> serde_json::Result<Self> {
        let mut response: Self = serde_json::from_str(line)?;
        if response.is_debug_text {
            for text in response.state.iter_mut().chain(&mut response.results) {
                *text = serde_json::from_str(text)?;
            }
        }
        Ok(response)
    }
}

/// Keeps a JSON value as its text. Unlike `Option`'s own rule, this does not treat `null` as absent.
fn value_text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    Ok(Some(<&RawValue>::deserialize(deserializer)?.get().to_owned()))
}

fn value_texts<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    let values = Option::<Vec<&RawValue>>::deserialize(deserializer)?;
    Ok(values.into_iter().flatten().map(|value| value.get().to_owned()).collect())
}
