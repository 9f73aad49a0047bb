//! A scenario file as it is written: the types that the JSON reader fills, with defaults.
//!
//! Enums are tagged from outside and unknown fields are refused, so that every error has a place and a name. Only the
//! form of each value is checked here. `check` judges what the values mean, and `resolve` makes a plan of them.

pub(crate) mod action;
pub mod capsule;
pub(crate) mod clients;
pub(crate) mod condition;
pub(crate) mod decimal;
pub(crate) mod distribution;
pub(crate) mod draw;
pub(crate) mod expect;
pub(crate) mod message;
pub(crate) mod names;
pub(crate) mod probability;
pub(crate) mod rate;
pub(crate) mod resolve;
pub(crate) mod resolved;
pub(crate) mod schema;
pub(crate) mod system;
pub(crate) mod target;
pub(crate) mod to_json;

use crate::duration::Time;
use crate::file::action::Act;
use crate::file::capsule::Found;
use crate::file::clients::Clients;
use crate::file::condition::Condition;
use crate::file::distribution::Spread;
use crate::file::draw::Draw;
use crate::file::expect::Expect;
use crate::file::names::MeasureName;
use crate::file::probability::Probability;
use crate::file::system::System;
use crate::file::target::Nodes;
use schemars::JsonSchema;
use serde::Deserialize;
use whitewater_check::types::Term;

/// A scenario: a cluster and its surroundings, what is done to it, and what must hold. Safety is always
/// expected and not listed.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a scenario, which is an object")]
#[schemars(title = "Whitewater scenario", extend("allowComments" = true, "allowTrailingCommas" = true))]
pub(crate) struct File {
    /// Where an editor finds the JSON Schema of this file.
    #[serde(rename = "$schema")]
    pub(crate) schema: Option<String>,
    /// The version of the format: 1.
    #[schemars(extend("const" = 1))]
    pub(crate) version: u64,
    /// The name of the scenario; name its file the same.
    #[schemars(extend("pattern" = "^[a-z0-9_/-]{1,64}$"))]
    pub(crate) name: String,
    /// What the scenario shows, in a sentence or two.
    #[schemars(extend("pattern" = "\\S"))]
    pub(crate) about: String,
    /// The number of nodes, 1 to 63.
    #[schemars(schema_with = "crate::file::schema::nodes")]
    pub(crate) nodes: Draw<u64>,
    /// The seed that is used unless the command line gives another.
    pub(crate) seed: Option<u64>,
    /// Whether other seeds are allowed.
    #[serde(default)]
    pub(crate) seeds: SeedsMode,
    /// How long faults and clients continue, in virtual time. After that the cluster must settle.
    pub(crate) run_for: Draw<Time>,
    /// How long each stage of settling may take; by default twenty times the longest election timeout, and the
    /// time for the backlog.
    pub(crate) settle_within: Option<Draw<Time>>,
    /// Whether the cluster must settle at the end; true by default. If false, the run just ends.
    #[serde(default = "settle")]
    pub(crate) settle: bool,
    /// The Raft implementation that runs; `whitewater` by default.
    #[serde(default)]
    pub(crate) system: System,
    /// The shortest and the longest election timeout; 150 and 300 ms by default.
    #[serde(default = "election_timeout")]
    pub(crate) election_timeout: (Draw<Time>, Draw<Time>),
    /// The time between two heartbeats of a leader; 50 ms by default.
    #[serde(default = "heartbeat")]
    pub(crate) heartbeat: Draw<Time>,
    /// The network: latency, loss, duplicates, reordering.
    #[serde(default)]
    pub(crate) network: Network,
    /// The disks: how long a sync takes, and what a crash destroys.
    #[serde(default)]
    pub(crate) disk: Disk,
    /// The clocks of the nodes; by default all of them show virtual time.
    #[serde(default)]
    pub(crate) clock: Clock,
    /// What disks hold at the start; a disk that is not listed is empty.
    #[serde(default)]
    pub(crate) start: Vec<Start>,
    /// The clients and what they ask for.
    #[serde(default)]
    pub(crate) clients: Vec<Clients>,
    /// Acts on the cluster, each with its time or its condition.
    #[serde(default)]
    pub(crate) timeline: Vec<Entry>,
    /// Random faults.
    #[serde(default)]
    pub(crate) chaos: Vec<Chaos>,
    /// Set to true to allow faults that Raft does not promise to survive.
    #[serde(default)]
    pub(crate) beyond_raft: bool,
    /// What to measure.
    #[serde(default)]
    #[schemars(extend("uniqueItems" = true))]
    pub(crate) measure: Vec<MeasureName>,
    /// What must hold in addition to safety.
    #[serde(default)]
    pub(crate) expect: Vec<Expect>,
    /// What a run of this scenario violated. A scenario with this field is a capsule.
    pub(crate) found: Option<Found>,
}

impl File {
    /// All acts in the file.
    pub(crate) fn acts(&self) -> impl Iterator<Item = &Act> {
        let picks = self.chaos.iter().flat_map(|chaos| &chaos.pick);
        self.timeline.iter().filter_map(|entry| entry.act.as_ref()).chain(picks.map(|pick| &pick.act))
    }
}

/// Which seeds a scenario runs with.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case", expecting = "\"fixed\" or \"free\"")]
pub(crate) enum SeedsMode {
    /// Only with its own seed, once.
    Fixed,
    /// With any seed.
    #[default]
    Free,
}

/// The network of the cluster, and links that differ from it.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object that describes the network")]
pub(crate) struct Network {
    /// How long a message takes; 1 to 10 ms by default.
    pub(crate) latency: Option<Spread>,
    /// The probability that a message is lost.
    pub(crate) loss: Option<Draw<Probability>>,
    /// The probability that a second copy of a message arrives.
    pub(crate) duplicate: Option<Draw<Probability>>,
    /// The probability that a message is delayed so that later ones overtake it.
    pub(crate) reorder: Option<Draw<Probability>>,
    /// Whether nodes talk over connections that keep order, as TCP does. Then no message is duplicated or overtaken,
    /// and one that would be lost by chance is sent again and holds up those behind it. A cut, a crash or a dropped
    /// message breaks the connection, and everything on its way is lost. `sometimes` then expects no duplicate and no
    /// overtaken message.
    #[serde(default)]
    pub(crate) in_order: bool,
    /// How far apart the links are, 0 to 0.9: the latency of each direction between two nodes is scaled by a
    /// factor of its own, drawn once, from one minus this to one plus this.
    #[serde(default)]
    #[schemars(schema_with = "crate::file::schema::part")]
    pub(crate) asymmetry: Option<Draw<Probability>>,
    /// Links with values of their own. If several match, the last one counts.
    #[serde(default)]
    pub(crate) links: Vec<Link>,
}

/// Links that differ from the network. A value that is not given is that of the network.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object that describes a link")]
pub(crate) struct Link {
    /// The senders; all nodes by default.
    pub(crate) from: Option<Nodes>,
    /// The receivers; all nodes by default.
    pub(crate) to: Option<Nodes>,
    /// How long a message takes on these links.
    pub(crate) latency: Option<Spread>,
    /// The probability that a message is lost on these links.
    pub(crate) loss: Option<Draw<Probability>>,
    /// The probability that a second copy of a message arrives on these links.
    pub(crate) duplicate: Option<Draw<Probability>>,
    /// The probability that a message is delayed on these links so that later ones overtake it.
    pub(crate) reorder: Option<Draw<Probability>>,
}

/// Disks.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object that describes the disks")]
pub(crate) struct Disk {
    /// How long a sync takes; 100 us to 2 ms by default.
    pub(crate) sync: Option<Spread>,
    /// What survives a crash of what was written but not synced.
    #[serde(default)]
    pub(crate) crash_leaves: CrashLeaves,
}

/// What survives a crash of the records that were written but not synced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case", expecting = "\"some\", \"nothing\", \"all\" or \"any\"")]
pub(crate) enum CrashLeaves {
    /// A random number of the first ones, and perhaps a part of the next one.
    #[default]
    Some,
    /// None.
    Nothing,
    /// All: the process crashes, but not the machine.
    All,
    /// Any of them, a later one also without an earlier one, as on a disk that reorders writes. A log cannot have a gap, so
    /// what comes after one is lost, too. Systems are promised that this does not happen: ask for it if yours does not
    /// depend on it.
    Any,
}

/// The clocks of the nodes. The rate and the offset of each clock are drawn once.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object that describes the clocks")]
pub(crate) struct Clock {
    /// How much faster or slower than virtual time a clock may run: 0.05 is up to 5 %. At most 0.9.
    #[serde(default)]
    #[schemars(schema_with = "crate::file::schema::part")]
    pub(crate) drift: Option<Draw<Probability>>,
    /// How far ahead of virtual time a clock may start.
    pub(crate) offset: Option<Draw<Time>>,
}

/// What some disks hold at the start.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node` and `term`, and perhaps `log` or `entries`")]
pub(crate) struct Start {
    /// The nodes.
    pub(crate) node: Nodes,
    /// Their current term.
    pub(crate) term: u64,
    /// The term of each entry of their log, from index 1. Entries of equal index and term are equal.
    #[serde(default)]
    #[schemars(extend("examples" = [[1, 1, 4, 4, 5]]))]
    pub(crate) log: Vec<u64>,
    /// How many entries of the current term follow in their log, up to 100,000; none by default.
    #[serde(default)]
    #[schemars(extend("examples" = [300]))]
    pub(crate) entries: Option<Draw<u64>>,
}

impl Start {
    /// The log with this many entries of the current term at its end.
    pub(crate) fn log_with(&self, entries: u64) -> Vec<Term> {
        let mut log = self.log.clone();
        log.resize(log.len() + entries as usize, self.term);
        log
    }
}

/// An act of the timeline.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `at` or `when`, and `do` or `note`")]
#[schemars(extend(
    "oneOf" = [{"required": ["at"]}, {"required": ["when"]}],
    "anyOf" = [{"required": ["do"]}, {"required": ["note"]}],
    "examples" = [
        {"at": "1s", "do": {"isolate": {"node": "leader"}}, "for": "2s"},
        {"when": "leader elected", "after": "500ms", "do": {"crash": {"node": "leader"}}},
    ],
))]
pub(crate) struct Entry {
    /// The time of the act, in virtual time from the start.
    pub(crate) at: Option<Draw<Time>>,
    /// The condition that the act waits for. It is checked once the act before it has happened.
    pub(crate) when: Option<Condition>,
    /// Whether the condition waits for the act before; true by default. If false, it is checked from the start, so that
    /// several acts can watch at once.
    #[serde(default = "waits")]
    pub(crate) waits: bool,
    /// The time from the condition to the act.
    pub(crate) after: Option<Draw<Time>>,
    /// What happens. Without it the entry only adds its `note` to the trace.
    #[serde(rename = "do")]
    pub(crate) act: Option<Act>,
    /// How long it lasts.
    #[serde(rename = "for")]
    pub(crate) lasts: Option<Draw<Time>>,
    /// Whether the act stays in force while the cluster settles; then it has no `for`.
    #[serde(default)]
    pub(crate) standing: bool,
    /// A remark that the trace shows when the act happens.
    pub(crate) note: Option<String>,
}

/// Random faults of some kinds.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `every` or `when`, and `pick`")]
pub(crate) struct Chaos {
    /// The time between two faults.
    pub(crate) every: Option<Spread>,
    /// A condition: there is a fault each time it begins to hold.
    pub(crate) when: Option<Condition>,
    /// The time from the condition to the fault; none by default.
    pub(crate) after: Option<Spread>,
    /// Whether each kind of fault is switched off in about half of the seeds. This finds more bugs than a little of every fault in every run.
    #[serde(default)]
    pub(crate) swarm: bool,
    /// The kinds of fault to choose from.
    pub(crate) pick: Vec<Pick>,
}

/// A kind of fault.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `do`, and perhaps `weight` and `for`")]
pub(crate) struct Pick {
    /// How often this kind is chosen, relative to the others; 1 by default, and 0 is never.
    #[serde(default = "weight")]
    pub(crate) weight: u64,
    /// What happens.
    #[serde(rename = "do")]
    pub(crate) act: Act,
    /// How long it lasts.
    #[serde(rename = "for")]
    pub(crate) lasts: Option<Spread>,
}

fn election_timeout() -> (Draw<Time>, Draw<Time>) {
    (Draw::Plain(Time(150_000_000)), Draw::Plain(Time(300_000_000)))
}

/// The heartbeat of a file that does not give one.
pub(crate) fn heartbeat() -> Draw<Time> {
    Draw::Plain(Time(50_000_000))
}

fn settle() -> bool {
    true
}

fn waits() -> bool {
    true
}

fn weight() -> u64 {
    1
}

/// The most keys that clients may use.
pub(crate) const MOST_KEYS: u64 = 65_536;
