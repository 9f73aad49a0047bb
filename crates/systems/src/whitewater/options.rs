//! The scenario options of the built-in Raft, and the features that they enable.

use crate::whitewater::bug_steps::BugDisabledSteps;
use crate::whitewater::bugs;
use crate::whitewater::habits::{HABIT_NAMES, HabitOptions};
use whitewater_check::types::{Command, Nanos};
use whitewater_raft::features::Features;
use whitewater_raft::types::{Entry, NodeId};
use whitewater_scenario::plan::{MEMBERS_OPTION, SystemConfig};
use whitewater_scenario::{DISRUPTION_OPTION, members_imply_check_quorum};
use whitewater_scenario::{likely_names, shared_timer_help};
use whitewater_sim::effects::Sizes;
use whitewater_sim::replica::{Ability, StartState, Unsupported};

/// The name of the option that disables planted bugs after a given simulation step. Setting it
/// also records every step that a bug affects, which makes the run several times slower.
pub const HONEST_AFTER: &str = "honest_after";

/// The name of the option that disables planted bugs in one given simulation step.
pub const HONEST_IN: &str = "honest_in";

/// In a scenario with sizes, the limits in bytes are the defaults of the service API, which are multiples of this.
pub(super) const MIB: u64 = 1 << 20;
/// A larger state gets larger chunks, so that its transfer can still be simulated.
const MAX_CHUNKS: u64 = 1 << 16;

/// The built-in Raft's options.
#[derive(Clone, Copy, Debug)]
pub(super) struct Options {
    /// Maximum number of entries per AppendEntries.
    pub(super) entries_per_append: usize,
    /// Number of applied entries between snapshots.
    pub(super) snapshot_every: u64,
    pub(super) pre_vote: bool,
    pub(super) check_quorum: bool,
    /// Whether reads use ReadIndex instead of the log.
    pub(super) read_index: bool,
    /// Whether a leader may serve reads under a lease. Implies `check_quorum` and `read_index`.
    pub(super) lease_reads: bool,
    /// The maximum difference between the nodes' clock rates, in percent. Leader leases are
    /// shortened to allow for this drift.
    pub(super) lease_drift_percent: u32,
    pub(super) max_entries_in_flight: u64,
    /// The initial number of voters if membership changes are enabled; otherwise 0.
    pub(super) initial_voter_count: u8,
    /// Whether adding or removing one voter uses a single log entry instead of joint consensus.
    pub(super) uses_single_server_changes: bool,
    /// Number of chunks per snapshot.
    pub(super) chunks_per_snapshot: u32,
    has_chosen_chunks: bool,
    /// The size of the log, and that of the entries that a leader keeps after a snapshot.
    pub(super) max_log_bytes: u64,
    pub(super) sizes: Option<Sizes>,
    /// By default, flow control is on in a scenario with sizes.
    flow_control: Option<bool>,
    /// Whether a leader repairs a follower that has lost acknowledged entries.
    pub(super) repairs_wiped_followers: bool,
    pub(super) habits: HabitOptions,
    pub(super) bug_disabled_steps: Option<BugDisabledSteps>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            entries_per_append: 64,
            snapshot_every: 10_000,
            pre_vote: false,
            check_quorum: false,
            read_index: false,
            lease_reads: false,
            lease_drift_percent: 0,
            max_entries_in_flight: 0,
            initial_voter_count: 0,
            uses_single_server_changes: false,
            chunks_per_snapshot: 1,
            has_chosen_chunks: false,
            max_log_bytes: 128 * MIB,
            sizes: None,
            flow_control: None,
            repairs_wiped_followers: false,
            habits: HabitOptions::default(),
            bug_disabled_steps: None,
        }
    }
}

/// The valid option names, listed in the error for an unknown option.
const OPTION_NAMES: [&str; 15] = [
    "entries_per_append",
    "snapshot_every",
    "pre_vote",
    "check_quorum",
    "read_index",
    "lease_reads",
    "lease_drift",
    "max_in_flight",
    "members",
    DISRUPTION_OPTION,
    "single_changes",
    "snapshot_pieces",
    "recover_wiped",
    "flow_control",
    "max_log_bytes",
];

impl Options {
    /// Parses a scenario's options. Also enables any Raft feature that a planted bug needs.
    pub(super) fn from_config(config: &SystemConfig) -> Result<Self, Unsupported> {
        let mut options = Self::default();
        for (name, &value) in &config.options {
            options.set_option(name, value)?;
        }
        for (name, min_value) in config.bugs().filter_map(bugs::required_option) {
            let value = config.options.get(name).copied().unwrap_or_default();
            options.set_option(name, value.max(min_value))?;
        }
        options.read_index |= options.lease_reads;
        options.check_quorum |= options.lease_reads || members_imply_check_quorum(config);
        options.habits.reconcile(options.check_quorum)?;
        Ok(options)
    }

    /// The value in force of each option that another option or a planted bug can override.
    pub(super) fn effective_value(&self, name: &str) -> Option<u64> {
        match name {
            "pre_vote" => Some(self.pre_vote.into()),
            "check_quorum" => Some(self.check_quorum.into()),
            "read_index" => Some(self.read_index.into()),
            "lease_reads" => Some(self.lease_reads.into()),
            "single_changes" => Some(self.uses_single_server_changes.into()),
            "snapshot_pieces" => Some(self.chunks_per_snapshot.into()),
            _ => self.habits.effective_value(name),
        }
    }

    /// In a scenario with sizes, limits each message and each chunk to 1 MiB.
    pub(super) fn with_sizes(mut self, sizes: Option<Sizes>) -> Self {
        if let Some(Sizes { entry, state, .. }) = sizes {
            self.entries_per_append = self.entries_per_append.min((MIB / entry).max(1) as usize);
            if !self.has_chosen_chunks {
                self.chunks_per_snapshot = state.div_ceil(MIB).clamp(1, MAX_CHUNKS) as u32;
            }
        }
        Self { sizes, ..self }
    }

    fn set_option(&mut self, name: &str, value: u64) -> Result<(), Unsupported> {
        let parse_bool = || match value {
            0 | 1 => Ok(value == 1),
            _ => Err(Unsupported(format!("{name} is {value}; it must be 0 or 1"))),
        };
        match (name, value) {
            ("entries_per_append", 1..=65_536) => self.entries_per_append = value as usize,
            ("snapshot_every", 0) => self.snapshot_every = u64::MAX,
            ("snapshot_every", _) => self.snapshot_every = value,
            ("pre_vote", _) => self.pre_vote = parse_bool()?,
            ("check_quorum", _) => self.check_quorum = parse_bool()?,
            ("read_index", _) => self.read_index = parse_bool()?,
            ("lease_reads", _) => self.lease_reads = parse_bool()?,
            ("lease_drift", 0..=10_000) => self.lease_drift_percent = value as u32,
            ("max_in_flight", _) => self.max_entries_in_flight = value,
            (MEMBERS_OPTION, _) => self.initial_voter_count = u8::try_from(value).unwrap_or(u8::MAX),
            (DISRUPTION_OPTION, _) => _ = parse_bool()?,
            ("flow_control", _) => self.flow_control = Some(parse_bool()?),
            ("recover_wiped", _) => self.repairs_wiped_followers = parse_bool()?,
            ("single_changes", _) => self.uses_single_server_changes = parse_bool()?,
            ("snapshot_pieces", 1..=1_000) => {
                (self.chunks_per_snapshot, self.has_chosen_chunks) = (value as u32, true)
            }
            ("max_log_bytes", 1..) => self.max_log_bytes = value,
            ("max_log_bytes", 0) => {
                return Err(Unsupported("max_log_bytes is 0; it must be at least 1".to_owned()));
            }
            (HONEST_AFTER, step) => self.bug_disabled_steps.get_or_insert_default().after_step = step,
            (HONEST_IN, step) => self.bug_disabled_steps.get_or_insert_default().in_step = step,
            ("entries_per_append", _) => {
                return Err(Unsupported(format!("entries_per_append is {value}; it must be 1 to 65536")));
            }
            ("lease_drift", _) => {
                return Err(Unsupported(format!("lease_drift is {value}; it must be 0 to 10000 percent")));
            }
            ("snapshot_pieces", _) => {
                return Err(Unsupported(format!("snapshot_pieces is {value}; it must be 1 to 1000")));
            }
            _ if HABIT_NAMES.contains(&name) => self.habits.set(name, value)?,
            _ => {
                if let Some(help) = shared_timer_help(name) {
                    return Err(Unsupported(format!("all nodes share `{name}`; {help}")));
                }
                let names = [&OPTION_NAMES[..], &HABIT_NAMES].concat();
                let likely = likely_names(name, &names).join("` or `");
                if !likely.is_empty() {
                    return Err(Unsupported(format!(
                        "whitewater has no option `{name}`; did you mean `{likely}`?"
                    )));
                }
                let names = names.join(", ");
                return Err(Unsupported(format!(
                    "whitewater has no option `{name}`; valid options: {names}, {HONEST_AFTER} and {HONEST_IN}"
                )));
            }
        }
        Ok(())
    }

    /// The Raft extensions to enable in the node, and the cluster's election timeout range.
    pub(super) fn features(&self, start_state: &StartState<'_>) -> Features {
        let mut features = Features::default();
        features.pre_vote = self.pre_vote;
        features.check_quorum = self.check_quorum;
        features.lease_drift = self.lease_reads.then_some(self.lease_drift_percent);
        features.max_in_flight = self.max_entries_in_flight;
        if self.has_flow_control() {
            // The node measures entries by their size in memory.
            let own_entry_bytes = size_of::<Entry<Command>>() as u64;
            let scaled = |bytes: u64| {
                self.sizes.map_or(bytes, |sizes| bytes.div_ceil(sizes.entry).saturating_mul(own_entry_bytes))
            };
            features.flow_control = true;
            (features.max_bytes_in_flight, features.max_retained_bytes) =
                (scaled(4 * MIB), scaled(self.max_log_bytes));
        }
        features.habits = self.habits.of_node(start_state);
        features.recover_wiped = self.repairs_wiped_followers;
        features.members = self.initial_voter_count > 0;
        features.single_changes = self.uses_single_server_changes;
        (features.election_timeout_min, features.election_timeout_max) = start_state.election_timeout;
        features
    }

    /// The voters that this node starts with; empty if it is not one of the initial voters.
    pub(super) fn initial_voters(&self, start_state: &StartState<'_>) -> Vec<NodeId> {
        let voter_count =
            if self.initial_voter_count > 0 { self.initial_voter_count } else { start_state.voters };
        (0..voter_count).map(NodeId).filter(|_| start_state.node.0 < voter_count).collect()
    }

    /// With CheckQuorum, the maximum time before a leader without a quorum steps down. The leader
    /// checks for a quorum on every heartbeat.
    pub(super) fn step_down_timeout(&self, start_state: &StartState<'_>) -> Option<Nanos> {
        self.check_quorum.then(|| self.habits.max_silence(start_state) + 2 * start_state.heartbeat)
    }

    pub(super) fn abilities(&self) -> &'static [Ability] {
        let abilities: &'static [Ability] = match (self.lease_reads, self.initial_voter_count > 0) {
            (false, false) => &[Ability::FlowControl, Ability::Snapshots, Ability::Transfer],
            (true, false) => &[Ability::FlowControl, Ability::Snapshots, Ability::Transfer, Ability::Leases],
            (false, true) => &[Ability::FlowControl, Ability::Snapshots, Ability::Transfer, Ability::Members],
            (true, true) => &[
                Ability::FlowControl,
                Ability::Snapshots,
                Ability::Transfer,
                Ability::Leases,
                Ability::Members,
            ],
        };
        if self.flow_control == Some(false) { &abilities[1..] } else { abilities }
    }

    /// How many chunks fit in the service's default window of bytes.
    pub(super) fn chunks_in_flight(&self) -> u32 {
        let chunk_bytes =
            self.sizes.map_or(MIB, |sizes| sizes.state.div_ceil(self.chunks_per_snapshot.into()));
        u32::try_from(4 * MIB / chunk_bytes.max(1)).expect("the window is below 4 GiB")
    }

    fn has_flow_control(&self) -> bool {
        self.flow_control.unwrap_or(self.sizes.is_some())
    }

    /// Returns true if an enabled feature needs the node's clock.
    pub(super) fn needs_clock(&self) -> bool {
        self.pre_vote
            || self.check_quorum
            || self.read_index
            || self.initial_voter_count > 0
            || self.has_flow_control()
            || self.habits.concern_the_driver()
    }
}
