//! The scenario options of the built-in Raft, and the features that they enable.

use crate::whitewater::bug_steps::BugLimits;
use crate::whitewater::bugs;
use whitewater_check::types::Nanos;
use whitewater_raft::features::Features;
use whitewater_raft::types::NodeId;
use whitewater_scenario::plan::{MEMBERS_OPTION, SystemConfig};
use whitewater_sim::replica::{Ability, StartState, Unsupported};

/// The option that disables planted bugs after the given step. It also records every step that a bug affects,
/// which makes the run several times slower.
pub const HONEST_AFTER: &str = "honest_after";

/// The option that disables planted bugs for one step.
pub const HONEST_IN: &str = "honest_in";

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
    /// How much faster the fastest clock may run than the slowest, in percent. Leases depend on it.
    pub(super) lease_drift: u32,
    pub(super) max_in_flight: u64,
    /// Initial cluster size if membership changes are enabled; otherwise 0.
    pub(super) initial_members: u8,
    /// Whether a single-voter change uses one entry instead of joint consensus.
    pub(super) single_changes: bool,
    /// Number of chunks per snapshot.
    pub(super) snapshot_chunks: u32,
    /// Whether a leader repairs a follower that has lost acknowledged entries.
    pub(super) recover_wiped: bool,
    pub(super) bug_limits: Option<BugLimits>,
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
            lease_drift: 0,
            max_in_flight: 0,
            initial_members: 0,
            single_changes: false,
            snapshot_chunks: 1,
            recover_wiped: false,
            bug_limits: None,
        }
    }
}

/// The valid option names, listed in the error for an unknown option.
const OPTION_NAMES: [&str; 12] = [
    "entries_per_append",
    "snapshot_every",
    "pre_vote",
    "check_quorum",
    "read_index",
    "lease_reads",
    "lease_drift",
    "max_in_flight",
    "members",
    "single_changes",
    "snapshot_pieces",
    "recover_wiped",
];

impl Options {
    /// Parses a scenario's options. A planted bug enables the feature that it affects.
    pub(super) fn from_config(config: &SystemConfig) -> Result<Self, Unsupported> {
        let mut options = Self::default();
        for (name, &value) in &config.options {
            options.set(name, value)?;
        }
        for (name, min_value) in config.bugs().filter_map(bugs::required_option) {
            let value = config.options.get(name).copied().unwrap_or_default();
            options.set(name, value.max(min_value))?;
        }
        options.read_index |= options.lease_reads;
        options.check_quorum |= options.lease_reads || options.initial_members > 0;
        Ok(options)
    }

    fn set(&mut self, name: &str, value: u64) -> Result<(), Unsupported> {
        let parse_flag = || match value {
            0 | 1 => Ok(value == 1),
            _ => Err(Unsupported(format!("{name} is {value}; it must be 0 or 1"))),
        };
        match (name, value) {
            ("entries_per_append", 1..=65_536) => self.entries_per_append = value as usize,
            ("snapshot_every", 0) => self.snapshot_every = u64::MAX,
            ("snapshot_every", _) => self.snapshot_every = value,
            ("pre_vote", _) => self.pre_vote = parse_flag()?,
            ("check_quorum", _) => self.check_quorum = parse_flag()?,
            ("read_index", _) => self.read_index = parse_flag()?,
            ("lease_reads", _) => self.lease_reads = parse_flag()?,
            ("lease_drift", 0..=10_000) => self.lease_drift = value as u32,
            ("max_in_flight", _) => self.max_in_flight = value,
            (MEMBERS_OPTION, _) => self.initial_members = u8::try_from(value).unwrap_or(u8::MAX),
            ("recover_wiped", _) => self.recover_wiped = parse_flag()?,
            ("single_changes", _) => self.single_changes = parse_flag()?,
            ("snapshot_pieces", 1..=1_000) => self.snapshot_chunks = value as u32,
            (HONEST_AFTER, step) => self.bug_limits.get_or_insert_default().disabled_after = step,
            (HONEST_IN, step) => self.bug_limits.get_or_insert_default().disabled_in = step,
            ("entries_per_append", _) => {
                return Err(Unsupported(format!("entries_per_append is {value}; it must be 1 to 65536")));
            }
            ("lease_drift", _) => {
                return Err(Unsupported(format!("lease_drift is {value}; it must be 0 to 10000 percent")));
            }
            ("snapshot_pieces", _) => {
                return Err(Unsupported(format!("snapshot_pieces is {value}; it must be 1 to 1000")));
            }
            _ => {
                let names = OPTION_NAMES.join(", ");
                return Err(Unsupported(format!(
                    "whitewater has no option `{name}`; valid options: {names}, {HONEST_AFTER} and {HONEST_IN}"
                )));
            }
        }
        Ok(())
    }

    /// The features of the node, with the timeouts of the cluster.
    pub(super) fn features(&self, start_state: &StartState<'_>) -> Features {
        let mut features = Features::default();
        features.pre_vote = self.pre_vote;
        features.check_quorum = self.check_quorum;
        features.lease_drift = self.lease_reads.then_some(self.lease_drift);
        features.max_in_flight = self.max_in_flight;
        features.recover_wiped = self.recover_wiped;
        features.members = self.initial_members > 0;
        features.single_changes = self.single_changes;
        (features.election_timeout_min, features.election_timeout_max) = start_state.election_timeout;
        features
    }

    /// The voters that this node starts with; empty if it is not one of the initial voters.
    pub(super) fn initial_voters(&self, start_state: &StartState<'_>) -> Vec<NodeId> {
        let count = if self.initial_members > 0 { self.initial_members } else { start_state.voters };
        (0..count).map(NodeId).filter(|_| start_state.node.0 < count).collect()
    }

    /// The maximum time before a leader without a quorum steps down. It checks on every heartbeat.
    pub(super) fn step_down_timeout(&self, start_state: &StartState<'_>) -> Option<Nanos> {
        self.check_quorum.then(|| start_state.election_timeout.1 + 2 * start_state.heartbeat)
    }

    pub(super) fn abilities(&self) -> &'static [Ability] {
        match (self.lease_reads, self.initial_members > 0) {
            (false, false) => &[Ability::Snapshots, Ability::Transfer],
            (true, false) => &[Ability::Snapshots, Ability::Transfer, Ability::Leases],
            (false, true) => &[Ability::Snapshots, Ability::Transfer, Ability::Members],
            (true, true) => &[Ability::Snapshots, Ability::Transfer, Ability::Leases, Ability::Members],
        }
    }

    /// Returns true if an enabled feature needs the node's clock.
    pub(super) fn needs_clock(&self) -> bool {
        self.pre_vote || self.check_quorum || self.read_index
    }
}
