//! The deserialized form of a scenario file, with its defaults.
//!
//! Enums are externally tagged and unknown fields are rejected, so that every error can name the
//! offending field and its position. Only the shape of each value is checked here. The `validate`
//! module checks the semantics, and the `resolve` module builds the plan for a run.

pub(crate) mod action;
pub(crate) mod capacity;
pub mod capsule;
pub(crate) mod clients;
pub(crate) mod condition;
pub(crate) mod decimal;
pub(crate) mod distribution;
pub(crate) mod exemptions;
pub(crate) mod expect;
pub(crate) mod experiments;
pub(crate) mod groups;
pub(crate) mod histogram;
pub(crate) mod message;
pub(crate) mod names;
pub(crate) mod option_value;
pub(crate) mod pasted;
pub(crate) mod preset;
pub(crate) mod probability;
pub(crate) mod random_value;
pub(crate) mod rate;
pub(crate) mod references;
pub(crate) mod regions;
pub(crate) mod resolve;
pub(crate) mod schema;
pub(crate) mod short_names;
pub(crate) mod system;
pub(crate) mod target;
pub(crate) mod to_json;
pub(crate) mod trigger;
pub(crate) mod write_resolved;

use crate::duration::DurationSpec;
use crate::file::action::Action;
use crate::file::capacity::CapacitySpec;
use crate::file::capsule::RecordedFailure;
use crate::file::clients::ClientGroup;
use crate::file::condition::ConditionSpec;
use crate::file::distribution::DistributionSpec;
use crate::file::exemptions::{KnownFailure, Waiver};
use crate::file::expect::Expectation;
use crate::file::preset::Preset;
use crate::file::probability::Probability;
use crate::file::random_value::MaybeRandom;
use crate::file::regions::RegionSpec;
use crate::file::system::SystemSpec;
use crate::file::target::{NodeSet, TargetSpec};
use crate::file::trigger::{MessageTriggerSpec, WhenSpec};
use crate::model::action::node_names::NodeNames;
use crate::model::clients::ClientRetries;
use crate::model::measure::Measure;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;
use whitewater_check::types::Term;

/// A cluster, its workload, the faults to inject and the expected results. Safety properties are always
/// checked and need not be listed.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a scenario object")]
#[schemars(title = "Whitewater scenario", extend("allowComments" = true, "allowTrailingCommas" = true))]
#[schemars(rename = "File")]
pub(crate) struct ScenarioFile {
    /// The path to `scenario.schema.json`, for completion and validation in editors.
    #[serde(rename = "$schema")]
    pub(crate) schema: Option<String>,
    /// The format version.
    #[schemars(extend("const" = 1))]
    pub(crate) version: u64,
    /// The scenario's name. By convention it matches the file name.
    #[schemars(extend("pattern" = "^[a-z0-9_/-]{1,64}$"))]
    pub(crate) name: String,
    /// A short description of what the scenario tests. Default: its name.
    #[schemars(extend("pattern" = "\\S"))]
    pub(crate) about: Option<String>,
    /// The number of nodes.
    #[schemars(schema_with = "crate::file::schema::node_count_schema")]
    pub(crate) nodes: MaybeRandom<u64>,
    /// The default seed.
    pub(crate) seed: Option<u64>,
    /// Whether the scenario can run with other seeds. Default: `"free"`.
    #[serde(default)]
    pub(crate) seeds: SeedMode,
    /// How long to inject faults and run clients, in virtual time. The cluster must then recover.
    pub(crate) run_for: MaybeRandom<DurationSpec>,
    /// The deadline for each stage of recovery. Default: at least 20 times the max election timeout, plus time to
    /// clear the backlog.
    pub(crate) settle_within: Option<MaybeRandom<DurationSpec>>,
    /// Whether to check that the cluster recovers. If false, the run ends at `run_for`.
    #[serde(default = "default_check_recovery")]
    pub(crate) settle: bool,
    /// The Raft implementation under test. Default: `whitewater`, the built-in Raft.
    #[serde(default)]
    pub(crate) system: SystemSpec,
    /// The nodes that start on the previous release, `old_program`: `"all"`, a node, or a list of nodes. Default: none.
    pub(crate) old_nodes: Option<TargetSpec>,
    /// Makes the built-in Raft behave like a product, by changing the defaults of the timeouts, the system's options,
    /// `network.in_order` and `client_retries`.
    pub(crate) preset: Option<Preset>,
    /// The min and max election timeout. With a `preset`, one duration is the min, and the max is twice that. Default: 150ms and 300ms.
    #[serde(default = "default_election_timeout")]
    #[schemars(schema_with = "crate::file::schema::election_timeout_schema")]
    pub(crate) election_timeout: (MaybeRandom<DurationSpec>, MaybeRandom<DurationSpec>),
    /// The heartbeat interval. Default: 50ms.
    #[serde(default = "default_heartbeat")]
    pub(crate) heartbeat: MaybeRandom<DurationSpec>,
    /// Whether a program that can scale its clock runs in its own seconds, with its own timeouts. Default: `true`, but
    /// `false` in a built-in scenario, in a capsule, and with a fixed seed that expects `violates`.
    pub(crate) real_time: Option<bool>,
    /// Message latency, loss, duplication and reordering.
    #[serde(default)]
    pub(crate) network: NetworkSpec,
    /// Each [region](#region), by name. Every node and every client is then in one of them.
    #[serde(default)]
    #[schemars(extend("examples" = [{"east": {"nodes": ["n1", "n2"], "rtt": {"west": "70ms"}}, "west": {"nodes": "n3"}}]))]
    pub(crate) regions: BTreeMap<String, RegionSpec>,
    /// Fsync latency, and which writes survive a crash.
    #[serde(default)]
    pub(crate) disk: DiskSpec,
    /// Sizes, rates and processing times. Default: messages have no size, and only latencies take time.
    pub(crate) capacity: Option<CapacitySpec>,
    /// Clock drift and offset. Default: none.
    #[serde(default)]
    pub(crate) clock: ClockSpec,
    /// The initial persisted state. Unlisted nodes start with an empty disk.
    #[serde(default)]
    pub(crate) start: Vec<InitialStateSpec>,
    /// The client workload.
    #[serde(default)]
    pub(crate) clients: Vec<ClientGroup>,
    /// How the clients look for the leader. Default: `"backoff"`, but `"on_timeout"` in a capsule, and in a
    /// scenario with a fixed seed that expects `violates` or `sometimes`, and has no bound.
    pub(crate) client_retries: Option<ClientRetries>,
    /// Scripted actions, each triggered by a time or a predicate.
    #[serde(default)]
    pub(crate) timeline: Vec<TimelineEntrySpec>,
    /// Random faults.
    #[serde(default)]
    pub(crate) chaos: Vec<ChaosSpec>,
    /// Allow faults outside Raft's fault model, such as `wipe`.
    #[serde(default)]
    pub(crate) beyond_raft: bool,
    /// The measures to record.
    #[serde(default)]
    #[schemars(extend("uniqueItems" = true))]
    pub(crate) measure: Vec<Measure>,
    /// Outages longer than this count as downtime, and are drawn. Default: 150ms.
    pub(crate) outage_threshold: Option<DurationSpec>,
    /// Additional assertions about the run.
    #[serde(default)]
    pub(crate) expect: Vec<Expectation>,
    /// Named sets of overrides, which `run` compares on the same seeds, and which `fuzz` and `test` run too. Each maps a
    /// path or a short name, as in `--set`, to its value. `--set variant=NAME` selects one.
    #[serde(default)]
    #[schemars(extend("examples" = [{"plain": {}, "pre-vote": {"pre_vote": true}}]))]
    pub(crate) variants: BTreeMap<String, BTreeMap<String, serde_json::Value>>,
    /// How many runs it takes for a missed `sometimes` or `measured` to fail the scenario. With fewer, it is
    /// undecided. Ignored for a fixed seed, and for a bound on the max or the min.
    /// Default: 20 with `chaos`; otherwise 2 for
    /// `sometimes` and 1 for `measured`.
    #[schemars(extend("minimum" = 1, "maximum" = 1_000_000))]
    pub(crate) min_runs: Option<u64>,
    /// Properties that are not checked in this scenario.
    #[serde(default)]
    pub(crate) waivers: Vec<Waiver>,
    /// Failures that are reported but do not fail this scenario.
    #[serde(default)]
    pub(crate) known_failures: Vec<KnownFailure>,
    /// Whether overlapping faults of a node each last for their whole time. If false, the first to end also ends the
    /// others. Default: `true`, but `false` in a capsule, so that one from an earlier release keeps its run.
    pub(crate) compose_faults: Option<bool>,
    /// Stop checking the results of reads that bypass the log once a clock has jumped, or has drifted by more than `lease_drift`. They count as
    /// unanswered, also in a history. All else is still checked. It has no effect without leases.
    #[serde(default)]
    pub(crate) allow_stale_reads: bool,
    /// In the capsule of a missed expectation, a digest of the scenario's file and of `--set`. It shows whether those have been edited.
    pub(crate) scenario_digest: Option<String>,
    /// A recorded failure. A scenario with this field is a capsule (a saved failing run).
    pub(crate) found: Option<RecordedFailure>,
}

impl ScenarioFile {
    /// How the clients look for the leader.
    pub(crate) fn retries(&self) -> ClientRetries {
        self.client_retries.unwrap_or(ClientRetries::Backoff)
    }

    /// Adds each measure that has a bound to those that are recorded.
    pub(crate) fn record_bounded_measures(&mut self) {
        for expectation in &self.expect {
            if let Expectation::Measured(bound) = expectation
                && !self.measure.contains(&bound.what)
            {
                self.measure.push(bound.what);
            }
        }
    }

    /// Iterates over the scripted actions in the timeline, followed by the random faults in `chaos`.
    pub(crate) fn actions(&self) -> impl Iterator<Item = &Action> {
        let fault_choices = self.chaos.iter().flat_map(|random_fault_source| &random_fault_source.pick);
        self.timeline
            .iter()
            .filter_map(|timeline_entry| timeline_entry.action.as_ref())
            .chain(fault_choices.map(|fault_choice| &fault_choice.action))
    }
}

/// Which seeds a scenario runs with.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case", expecting = "\"fixed\" or \"free\"")]
#[schemars(rename = "SeedsMode")]
pub(crate) enum SeedMode {
    /// Run once, with `seed` only.
    Fixed,
    /// Run with any seed.
    #[default]
    Free,
}

/// Network behaviour, with optional overrides for individual links.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object that describes the network")]
#[schemars(rename = "Network")]
pub(crate) struct NetworkSpec {
    /// The one-way latency. Default: uniform from 1ms to 10ms.
    pub(crate) latency: Option<DistributionSpec>,
    /// The probability that a message is lost.
    pub(crate) loss: Option<MaybeRandom<Probability>>,
    /// The probability that a message is duplicated.
    pub(crate) duplicate: Option<MaybeRandom<Probability>>,
    /// The probability that a message is delayed so that later ones overtake it.
    pub(crate) reorder: Option<MaybeRandom<Probability>>,
    /// Use ordered connections, like TCP. Messages are never duplicated or reordered. A randomly lost message
    /// is retransmitted and blocks those behind it. A partition, crash or `drop` resets the connection and
    /// loses all messages in flight. A `sometimes` of `duplicate` or `overtaken` is then undecided.
    #[serde(default)]
    pub(crate) in_order: bool,
    /// How much latency varies between links. Each direction of each link is scaled by a factor between 1 -
    /// asymmetry and 1 + asymmetry, chosen once per run.
    #[serde(default)]
    #[schemars(schema_with = "crate::file::schema::fraction_schema")]
    pub(crate) asymmetry: Option<MaybeRandom<Probability>>,
    /// Overrides for individual links. The last match wins.
    #[serde(default)]
    pub(crate) links: Vec<LinkOverride>,
}

/// Overrides for a set of links. Omitted settings are inherited from `network`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object that describes a link")]
#[schemars(rename = "Link")]
pub(crate) struct LinkOverride {
    /// The senders. Default: all nodes.
    pub(crate) from: Option<NodeSet>,
    /// The receivers. Default: all nodes.
    pub(crate) to: Option<NodeSet>,
    /// The one-way latency of these links.
    pub(crate) latency: Option<DistributionSpec>,
    /// The probability that a message is lost on these links.
    pub(crate) loss: Option<MaybeRandom<Probability>>,
    /// The probability that a message is duplicated on these links.
    pub(crate) duplicate: Option<MaybeRandom<Probability>>,
    /// The probability that a message is delayed on these links so that later ones overtake it.
    pub(crate) reorder: Option<MaybeRandom<Probability>>,
}

/// Disk behaviour, the same for all nodes.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object that describes the disks")]
#[schemars(rename = "Disk")]
pub(crate) struct DiskSpec {
    /// The fsync latency. Default: uniform from 100us to 2ms.
    pub(crate) sync: Option<DistributionSpec>,
    /// Which unsynced writes survive a crash. Default: `"some"`.
    #[serde(default)]
    pub(crate) crash_leaves: CrashMode,
    /// Whether a crash may keep part of a write.
    #[serde(default)]
    pub(crate) partial_writes: bool,
}

/// Which unsynced writes survive a crash.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case", expecting = "\"some\", \"nothing\", \"all\" or \"any\"")]
#[schemars(rename = "CrashLeaves")]
pub(crate) enum CrashMode {
    /// A random prefix, possibly followed by a torn write.
    #[default]
    Some,
    /// None.
    Nothing,
    /// All, as in a process crash without power loss.
    All,
    /// A random subset, as on a disk that reorders writes. Log entries after a gap are lost too. This is
    /// outside the default fault model: use it only if your system does not rely on write order.
    Any,
}

/// Clock error. Each node's rate and offset are chosen once per run.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object that describes the clocks")]
#[schemars(rename = "Clock")]
pub(crate) struct ClockSpec {
    /// The max deviation of a clock's rate from virtual time: 0.05 means up to 5% fast or slow.
    #[serde(default)]
    #[schemars(schema_with = "crate::file::schema::fraction_schema")]
    pub(crate) drift: Option<MaybeRandom<Probability>>,
    /// The max amount by which a clock starts ahead of virtual time.
    pub(crate) offset: Option<MaybeRandom<DurationSpec>>,
}

/// The persisted state of some nodes at the start of the run.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `node`, `term` and optional `log` or `entries`")]
#[schemars(rename = "Start")]
pub(crate) struct InitialStateSpec {
    /// The nodes.
    pub(crate) node: NodeSet,
    /// Their current term.
    pub(crate) term: u64,
    /// The term of each log entry, starting at index 1. Entries with the same index and term are identical.
    #[serde(default)]
    #[schemars(extend("examples" = [[1, 1, 4, 4, 5]]))]
    pub(crate) log: Vec<u64>,
    /// The number of current-term entries to append after `log`, up to 100,000. Default: 0.
    #[serde(default)]
    #[schemars(extend("examples" = [300]))]
    pub(crate) entries: Option<MaybeRandom<u64>>,
}

impl InitialStateSpec {
    /// Returns the term of each initial log entry: the listed terms, followed by `entry_count` entries of the
    /// current term.
    pub(crate) fn initial_log_terms(&self, entry_count: u64) -> Vec<Term> {
        let mut log = self.log.clone();
        log.resize(log.len() + entry_count as usize, self.term);
        log
    }
}

/// A scripted action and its trigger.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `at`, `when` or `after`, and `do` or `note`")]
#[schemars(extend(
    "oneOf" = [{"required": ["at"]}, {"anyOf": [{"required": ["when"]}, {"required": ["after"]}]}],
    "anyOf" = [{"required": ["do"]}, {"required": ["note"]}, {"required": ["as"]}],
    "examples" = [
        {"at": "1s", "do": {"isolate": {"node": "leader"}}, "for": "2s"},
        {"when": "leader elected", "after": "500ms", "do": {"crash": {"node": "leader"}}},
        {"after": "1s", "do": "heal"},
    ],
))]
#[schemars(rename = "Entry")]
pub(crate) struct TimelineEntrySpec {
    /// A name for the entry, for a deadline (`within 2s of ID`) or, if it is a request, for `completed(ID)`.
    #[schemars(extend("pattern" = "^[A-Za-z_][A-Za-z0-9_]{0,63}$"))]
    pub(crate) id: Option<String>,
    /// Run at this virtual time, measured from the start of the run.
    pub(crate) at: Option<MaybeRandom<DurationSpec>>,
    /// Run when this predicate is true, or on this message. It is watched only after the previous entry has run.
    pub(crate) when: Option<WhenSpec>,
    /// Whether `when` waits for the previous entry. If false, it is evaluated from the start of the run, so
    /// several triggers can be pending at once.
    #[serde(default = "default_waits_for_previous")]
    pub(crate) waits: bool,
    /// The delay between `when` becoming true and the action. Without `when`, the delay since the previous entry
    /// ran, or since the start for the first entry.
    pub(crate) after: Option<MaybeRandom<DurationSpec>>,
    /// A name for the nodes that the action selects, for later actions and for predicates. An object gives each of its
    /// names to a target just before the action.
    #[serde(rename = "as", default)]
    #[schemars(schema_with = "crate::file::schema::node_names_schema")]
    pub(crate) named_targets: BTreeMap<String, TargetSpec>,
    #[serde(skip)]
    pub(crate) names: NodeNames,
    /// The position of the entry in the file as written and, if that has a list, the position of the action in it.
    #[serde(skip)]
    pub(crate) origin: (usize, Option<usize>),
    /// The action, or a list of actions to run in order.
    #[serde(rename = "do", default)]
    #[schemars(schema_with = "crate::file::schema::actions_schema")]
    pub(crate) action: Option<Action>,
    /// Undo the fault after this duration.
    #[serde(rename = "for")]
    pub(crate) duration: Option<MaybeRandom<DurationSpec>>,
    /// Keep the fault active during recovery. Cannot be combined with `for`.
    #[serde(default)]
    pub(crate) standing: bool,
    /// A comment that appears in the trace when the entry runs.
    pub(crate) note: Option<String>,
}

impl TimelineEntrySpec {
    pub(crate) fn condition(&self) -> Option<&ConditionSpec> {
        if let Some(WhenSpec::Condition(condition)) = &self.when { Some(condition) } else { None }
    }

    pub(crate) fn awaited_message(&self) -> Option<&MessageTriggerSpec> {
        if let Some(WhenSpec::Message(message)) = &self.when { Some(message) } else { None }
    }
}

/// A stream of random faults, triggered by either `every` or `when`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `every` or `when`, and `pick`")]
#[schemars(rename = "Chaos")]
pub(crate) struct ChaosSpec {
    /// The interval between faults.
    pub(crate) every: Option<DistributionSpec>,
    /// Inject a fault each time this predicate becomes true.
    pub(crate) when: Option<ConditionSpec>,
    /// The delay between `when` becoming true and the fault. Default: 0s.
    pub(crate) after: Option<DistributionSpec>,
    /// Swarm testing: disable each kind of fault in about half of the seeds. This finds more bugs than mixing
    /// every fault into every run.
    #[serde(default)]
    pub(crate) swarm: bool,
    /// The faults to choose from.
    pub(crate) pick: Vec<FaultChoice>,
}

/// One weighted choice in a stream of random faults.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "an object with `do` and optional `weight` and `for`")]
#[schemars(rename = "Pick")]
pub(crate) struct FaultChoice {
    /// The relative frequency of this choice; 0 disables it.
    #[serde(default = "default_fault_weight")]
    pub(crate) weight: u64,
    /// The action.
    #[serde(rename = "do")]
    pub(crate) action: Action,
    #[serde(skip)]
    pub(crate) names: NodeNames,
    /// Undo the fault after this duration. If omitted, it lasts until recovery begins.
    #[serde(rename = "for")]
    pub(crate) duration: Option<DistributionSpec>,
}

fn default_election_timeout() -> (MaybeRandom<DurationSpec>, MaybeRandom<DurationSpec>) {
    (MaybeRandom::Constant(DurationSpec(150_000_000)), MaybeRandom::Constant(DurationSpec(300_000_000)))
}

pub(crate) fn default_heartbeat() -> MaybeRandom<DurationSpec> {
    MaybeRandom::Constant(DurationSpec(50_000_000))
}

fn default_check_recovery() -> bool {
    true
}

fn default_waits_for_previous() -> bool {
    true
}

fn default_fault_weight() -> u64 {
    1
}

/// The maximum number of keys that clients may use.
pub(crate) const MAX_KEYS: u64 = 65_536;
