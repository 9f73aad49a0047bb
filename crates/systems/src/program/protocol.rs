//! The types of the line protocol (`clients/protocol.md`). Their doc comments become the schema's descriptions.

use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use whitewater_check::types::{Command, Index, Nanos, Term};

/// An event sent to the program. Node IDs start at 1, and times are in nanoseconds.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum Line<'a> {
    Hello {
        protocol: u32,
    },
    Run {},
    /// Stop in the program's own debugger at the next event. Sent only if `hello` declares `debugger`.
    Pause {},
    /// The run has ended: say where the node's goroutines or tasks are blocked. Sent only if `hello` declares `stacks`.
    Stacks {
        node: u8,
    },
    /// Asks for the Raft's own max election timeout, outside any run. Sent only if `hello` declares `fits_clock`.
    OwnTimeout {},
    Start(Start<'a>),
    Timer {
        node: u8,
        now: Nanos,
        timer: Timer,
    },
    Message {
        node: u8,
        now: Nanos,
        from: u8,
        #[schemars(with = "serde_json::Value")]
        message: RawJson<'a>,
    },
    Request {
        node: u8,
        now: Nanos,
        #[schemars(with = "String")]
        command: CommandName,
        read_only: bool,
    },
    Durable {
        node: u8,
        now: Nanos,
        token: u64,
    },
    DiskFailed {
        node: u8,
        now: Nanos,
    },
    Reconnected {
        node: u8,
        now: Nanos,
        peer: u8,
    },
    Transfer {
        node: u8,
        now: Nanos,
        to: u8,
    },
    ChangeMembers {
        node: u8,
        now: Nanos,
        members: Members,
        /// The next single change towards `members`. Sent only if `hello` declares `change_steps`.
        #[serde(skip_serializing_if = "Option::is_none")]
        step: Option<ChangeStep>,
    },
    /// Sent only if `hello` declares `snapshots`.
    TakeSnapshot {
        node: u8,
        now: Nanos,
    },
}

/// The text of a valid JSON value.
#[derive(Clone, Copy, Debug)]
pub(super) struct RawJson<'a>(pub(super) &'a str);

impl Serialize for RawJson<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serde_json::from_str::<&RawValue>(self.0).map_err(serde::ser::Error::custom)?.serialize(serializer)
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for RawJson<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        <&RawValue>::deserialize(deserializer).map(|value| Self(value.get()))
    }
}

/// A command as traces show it: client 1's fifth request is `c1#5`.
#[derive(Clone, Copy)]
pub(super) struct CommandName(pub(super) Command);

impl fmt::Display for CommandName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "c{}#{}", self.0.client() + 1, self.0.serial())
    }
}

impl Serialize for CommandName {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// A change of one node.
#[derive(Serialize, JsonSchema)]
pub(super) struct ChangeStep {
    pub(super) kind: StepKind,
    pub(super) node: u8,
}

#[derive(Clone, Copy, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum StepKind {
    AddLearner,
    AddVoter,
    Promote,
    Demote,
    Remove,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Start<'a> {
    pub(super) node: u8,
    pub(super) now: Nanos,
    pub(super) voters: u8,
    pub(super) heartbeat: Nanos,
    pub(super) election_timeout: [Nanos; 2],
    /// Whether the node's clock must not be scaled. Sent only if true, and if `hello` declares `fits_clock`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) real_time: bool,
    /// Whether the run has two releases, so that messages and payloads cannot be handles. Sent only if true, and if
    /// `hello` declares `portable`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) portable: bool,
    /// The node's random seed. Unchanged by restarts.
    pub(super) luck: u64,
    pub(super) options: &'a BTreeMap<String, u64>,
    pub(super) term: Term,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) vote: Option<u8>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) snapshot: Option<Snapshot<'a>>,
    pub(super) log: Vec<Entry<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) kept: Option<&'a str>,
    /// The durable values stored with `set_value`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) values: BTreeMap<String, String>,
    /// The durable entries stored with `retain`, each with its index.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) retained: Vec<(Index, Entry<'a>)>,
    /// The offset declared in `hello`, unless it is 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) index_offset: Option<Index>,
    /// Whether the node's disk has been wiped. Sent only if true, and if `hello` declares a detection.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) replacement_disk: bool,
    /// Sent only if the scenario has `capacity`, and if `hello` declares `flow_control`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) sizes: Option<Sizes>,
}

/// The simulated sizes of a log entry and of the state, in bytes.
#[derive(Serialize, JsonSchema)]
pub(super) struct Sizes {
    pub(super) entry: u64,
    pub(super) state: u64,
}

/// A timer: "election", "interval" or a number from 0 to 255.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected \"election\", \"interval\" or a number from 0 to 255")]
pub(super) enum Timer {
    Known(KnownTimer),
    Numbered(u8),
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum KnownTimer {
    Election,
    Interval,
}

#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Entry<'a> {
    pub(super) term: Term,
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub(super) command: Option<Cow<'a, str>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) members: Option<Box<Members>>,
    /// Any text. `start` returns it with the entry, and the checks ignore it.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub(super) payload: Option<Cow<'a, str>>,
}

#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Snapshot<'a> {
    pub(super) last_index: Index,
    pub(super) last_term: Term,
    /// The name given to `capture`.
    #[serde(borrow)]
    pub(super) state: Cow<'a, str>,
    /// The configuration as of `last_index`. `start` returns it as it was written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) members: Option<Box<Members>>,
    /// Any text. `start` returns it with the snapshot, and the checks ignore it.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub(super) payload: Option<Cow<'a, str>>,
}

/// A cluster configuration. It is joint if `outgoing`, the set of old voters, is not empty.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Members {
    pub(super) voters: Vec<u8>,
    #[serde(default)]
    pub(super) outgoing: Vec<u8>,
    #[serde(default)]
    pub(super) learners: Vec<u8>,
}

/// The response to `hello`.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Hello {
    pub(super) name: String,
    #[serde(default)]
    pub(super) version: String,
    #[serde(default)]
    pub(super) options: Vec<String>,
    #[serde(default)]
    pub(super) transfer: bool,
    #[serde(default)]
    pub(super) leases: bool,
    /// Whether an idle leader may stop sending while a follower is behind.
    #[serde(default)]
    pub(super) hibernates: bool,
    /// Whether followers must catch up over slow links. Otherwise, a failed capacity check is only a note.
    #[serde(default)]
    pub(super) flow_control: bool,
    /// Whether the program handles the `take_snapshot` event.
    #[serde(default)]
    pub(super) snapshots: bool,
    /// Whether a voter with an empty disk stays out of Raft and halts.
    #[serde(default)]
    pub(super) detects_empty_disk: bool,
    /// Whether a node with an outdated disk halts on a message from a peer that saw its later state.
    #[serde(default)]
    pub(super) detects_outdated_disk: bool,
    /// Whether an empty node may take an ID as soon as its removal is committed.
    #[serde(default)]
    pub(super) reuses_ids: bool,
    /// The protocol invariants that do not apply to this algorithm, each with the reason.
    #[serde(default)]
    pub(super) waives: BTreeMap<String, String>,
    /// Whether the program handles the `pause` event.
    #[serde(default)]
    pub(super) debugger: bool,
    /// Set if the nodes time their own elections.
    pub(super) election_timer: Option<OwnTimer>,
    /// The index before the first real entry. All indexes in events and responses include it.
    #[serde(default)]
    pub(super) index_offset: u32,
    /// Whether `apply` may omit entries that have no client command.
    #[serde(default)]
    pub(super) skips_no_ops: bool,
    /// How many independent runs one process can host at a time. Above 1, events may have `slot` and `more`.
    #[serde(default)]
    pub(super) slots: u32,
    /// The quorum sizes that are not majorities.
    #[serde(default)]
    pub(super) quorums: Vec<Quorum>,
    /// Whether a `message` may be a handle that has a meaning only within its run.
    #[serde(default)]
    pub(super) message_references: bool,
    /// Whether the program does without such handles if `start` has `portable`.
    #[serde(default)]
    pub(super) portable: bool,
    /// Whether each `change_members` event names the next single change.
    #[serde(default)]
    pub(super) change_steps: bool,
    /// The kinds of membership change that the program cannot make.
    #[serde(default)]
    pub(super) unsupported_changes: Vec<ChangeKind>,
    /// How many times as fast as the simulator's the program's clock runs, unless the scenario is in real time.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub(super) time_scale: Option<u64>,
    /// Whether the program scales its nodes' clocks by itself, to fit the Raft's timeouts to those of `start`.
    #[serde(default)]
    pub(super) fits_clock: bool,
    /// Whether the program is compiled. `test` then gives it a larger budget.
    #[serde(default)]
    pub(super) compiled: bool,
    /// Whether nodes keep their state only in memory. They are then never restarted.
    #[serde(default)]
    pub(super) no_persistence: bool,
    /// Whether nodes cannot start from a disk that a scenario has prepared.
    #[serde(default)]
    pub(super) no_preloading: bool,
    /// The fewest voters that a cluster may have.
    #[schemars(range(min = 1, max = 7))]
    pub(super) min_nodes: Option<u64>,
    /// Whether the program handles the `stacks` event.
    #[serde(default)]
    pub(super) stacks: bool,
    /// What the kit that hosts the Raft cannot test, each with an optional remedy after `; `. A pass lists them.
    #[serde(default)]
    pub(super) kit_limits: Vec<String>,
    /// The options that the nodes draw from `luck` unless a scenario sets them. A pass does not list them as untested.
    #[serde(default)]
    pub(super) drawn_options: Vec<String>,
    /// What the library's contract allows and the adapter never does. A pass lists them.
    #[serde(default)]
    pub(super) untested: Vec<String>,
}

/// The response to `stacks`: a line for each place, the most suspicious first.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Stacks {
    pub(super) stacks: Vec<String>,
}

/// The response to `own_timeout`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct OwnTimeout {
    pub(super) max_election_timeout: Nanos,
}

/// A kind of membership change that a program may lack.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum ChangeKind {
    AddVoter,
    AddLearner,
    Demote,
    ReuseId,
}

/// How many of `voters` voters elect a leader, and how many commit an entry.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Quorum {
    pub(super) voters: u32,
    pub(super) election: u32,
    pub(super) commit: u32,
}

/// Whether the `election` timer event makes a node's deadline expire (`own`) or not (`unforceable`).
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum OwnTimer {
    Own,
    Unforceable,
}

/// The response to any event other than `hello`. Effects happen in the order listed.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Answer<'a> {
    #[serde(borrow, default)]
    pub(super) effects: Vec<Effect<'a>>,
    #[serde(borrow)]
    pub(super) state: Option<State<'a>>,
    pub(super) progress: Option<Vec<Option<[Index; 2]>>>,
    pub(super) panic: Option<String>,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum Effect<'a> {
    #[serde(borrow)]
    Write(Record<'a>),
    Sync,
    SyncAsync(u64),
    #[serde(borrow)]
    Send(Sent<'a>),
    SetPayloadSize(u64),
    SetElectionTimer,
    SetIntervalTimer(Nanos),
    SetTimer((u8, Nanos)),
    CancelTimer(Timer),
    #[serde(borrow)]
    Apply(Applied<'a>),
    #[serde(borrow)]
    Reply(Replied<'a>),
    #[serde(borrow)]
    Refuse(Refused<'a>),
    #[serde(borrow)]
    Answer(Cow<'a, str>),
    #[serde(borrow)]
    Capture(Cow<'a, str>),
    CaptureInBackground((String, u8)),
    #[serde(borrow)]
    Restore(Snapshot<'a>),
    #[serde(borrow)]
    Keep(Cow<'a, str>),
    SetValue((String, Option<String>)),
    #[serde(borrow)]
    Retain(Vec<(Index, Entry<'a>)>),
    #[serde(borrow)]
    UpdateRetained(RetainedUpdate<'a>),
    Halt,
    StoreChunk(Chunk),
    Transferred(Transferred),
    MembersChanged(Members),
    ChangeRefused,
    UncaughtError(String),
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Record<'a> {
    pub(super) term: Option<Term>,
    pub(super) vote: Option<u8>,
    #[serde(borrow)]
    pub(super) snapshot: Option<Box<Snapshot<'a>>>,
    pub(super) from: Option<Index>,
    #[serde(borrow, default)]
    pub(super) entries: Vec<Entry<'a>>,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Sent<'a> {
    pub(super) to: u8,
    #[serde(borrow)]
    pub(super) kind: Cow<'a, str>,
    pub(super) term: Option<Term>,
    pub(super) granted: Option<bool>,
    pub(super) acknowledged: Option<Index>,
    pub(super) commit_index: Option<Index>,
    #[serde(default)]
    pub(super) prev_log_index: Index,
    #[serde(default)]
    pub(super) entries: u32,
    /// The index and term that the request states: the candidate's last entry, or the one before the entries.
    pub(super) log_position: Option<[u64; 2]>,
    /// The payload: any JSON value. It is delivered unchanged, and the checkers do not read it.
    #[serde(borrow)]
    #[schemars(with = "serde_json::Value")]
    pub(super) message: RawJson<'a>,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Applied<'a> {
    pub(super) from: Index,
    #[serde(borrow)]
    pub(super) commands: Vec<Option<Cow<'a, str>>>,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Replied<'a> {
    #[serde(borrow)]
    pub(super) command: Cow<'a, str>,
    pub(super) index: Index,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Refused<'a> {
    #[serde(borrow)]
    pub(super) command: Cow<'a, str>,
    pub(super) leader: Option<u8>,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Transferred {
    pub(super) to: u8,
    pub(super) outcome: Outcome,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum Outcome {
    Elected,
    Done,
    GaveUp,
    Refused,
}

/// Keeps the retained entries from index `from` to index `to`, and appends `entries`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct RetainedUpdate<'a> {
    pub(super) from: Index,
    pub(super) to: Index,
    #[serde(borrow)]
    pub(super) entries: Vec<(Index, Entry<'a>)>,
}

/// A chunk of the snapshot that ends at `last_index`. Chunks are numbered from 1 to `count`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Chunk {
    pub(super) last_index: Index,
    pub(super) number: u32,
    pub(super) count: u32,
}

/// A node's state after a step. Omit it if unchanged.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct State<'a> {
    pub(super) role: Role,
    pub(super) term: Term,
    pub(super) commit_index: Index,
    pub(super) last_applied: Index,
    /// With CheckQuorum: the max time, in nanoseconds, before a leader without a quorum steps down.
    pub(super) leads_unheard: Option<Nanos>,
    /// Whether a lease lasts at most the min election timeout, and ends when the leader sends `TimeoutNow`.
    #[serde(default)]
    pub(super) strict_lease: bool,
    #[serde(borrow)]
    pub(super) log: Option<Tail<'a>>,
    pub(super) members: Option<Members>,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum Role {
    #[default]
    Follower,
    Candidate,
    Leader,
}

/// A suffix of the in-memory log. Needed only if it differs from what the node has written.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Tail<'a> {
    pub(super) from: Index,
    #[serde(borrow)]
    pub(super) entries: Vec<Entry<'a>>,
}

/// One line of the protocol: an event or a response.
#[derive(JsonSchema)]
#[serde(untagged)]
#[expect(dead_code, reason = "only its schema is used")]
enum AnyLine<'a> {
    Event(Line<'a>),
    AnswerToHello(Hello),
    Answer(Answer<'a>),
    Stacks(Stacks),
    OwnTimeout(OwnTimeout),
}

/// Returns the JSON Schema for one line of the protocol, which is an event or a response.
#[must_use]
pub fn schema() -> String {
    let schema = SchemaSettings::draft2020_12().into_generator().into_root_schema_for::<AnyLine<'_>>();
    format!("{:#}\n", schema.to_value())
}

/// Returns true if a line is a JSON object, and so is intended as a response.
pub(super) fn is_json_object(line: &str) -> bool {
    line.trim_start().starts_with('{') && serde_json::from_str::<IgnoredAny>(line).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::program::PROTOCOL_DOCS;
    use crate::program::errors::parse_response;

    /// The lines of the example session in the protocol reference that start with `prefix`.
    fn example_session_lines(prefix: &str) -> Vec<&'static str> {
        PROTOCOL_DOCS.lines().filter_map(|line| line.strip_prefix(prefix)).collect()
    }

    #[test]
    fn protocol_doc_example_events_match_the_serialized_events() {
        let message = example_session_lines("    > ")[5]
            .split_once("\"message\":{\"node\"")
            .and_then(|(_, rest)| rest.split_once("\"message\":"));
        let message = RawJson(message.unwrap().1.strip_suffix("}}").unwrap());
        let start_event = Start {
            node: 1,
            now: 0,
            voters: 3,
            heartbeat: 50_000_000,
            election_timeout: [150_000_000, 300_000_000],
            real_time: false,
            portable: false,
            luck: 7,
            options: &BTreeMap::new(),
            term: 0,
            vote: None,
            snapshot: None,
            log: Vec::new(),
            kept: None,
            values: BTreeMap::new(),
            retained: Vec::new(),
            index_offset: None,
            replacement_disk: false,
            sizes: None,
        };
        let timer = Timer::Known(KnownTimer::Election);
        let lines = [
            Line::Hello { protocol: 1 },
            Line::Run {},
            Line::Hello { protocol: 1 },
            Line::Start(start_event),
            Line::Timer { node: 1, now: 212_000_000, timer },
            Line::Message { node: 1, now: 219_000_000, from: 2, message },
        ];
        let lines = lines.map(|line| serde_json::to_string(&line).unwrap());
        assert_eq!(example_session_lines("    > "), lines);
    }

    #[test]
    fn protocol_doc_example_responses_parse() {
        let responses = example_session_lines("    < ");
        assert_eq!(parse_response::<Hello>(responses[0]).unwrap().name, "my-raft");
        let effect_count = |line: &&str| parse_response::<Answer<'_>>(line).unwrap().effects.len();
        assert_eq!(parse_response::<Hello>(responses[2]).unwrap().version, "0.1");
        assert_eq!(responses[3..].iter().map(effect_count).collect::<Vec<_>>(), [1, 4, 3]);
        let json_examples =
            PROTOCOL_DOCS.split('`').filter(|snippet| snippet.starts_with("{\"") && !snippet.contains("..."));
        let effect_examples = json_examples
            .filter(|snippet| !snippet.starts_with("{\"panic") && !snippet.starts_with("{\"voters"));
        let errors: Vec<String> =
            effect_examples.filter_map(|snippet| parse_response::<Effect<'_>>(snippet).err()).collect();
        assert!(errors.is_empty(), "{errors:#?}");
    }
}
