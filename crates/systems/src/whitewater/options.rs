//! The options of Whitewater's own node in a scenario, and what they switch on.

use crate::whitewater::bug_steps::Limits;
use crate::whitewater::bugs;
use whitewater_check::types::Nanos;
use whitewater_raft::features::Features;
use whitewater_raft::types::NodeId;
use whitewater_scenario::plan::{MEMBERS, SystemConfig};
use whitewater_sim::replica::{Ability, StartState, Unsupported};

/// The option that disables planted bugs after the given step. It also records every step that a bug affects,
/// which makes the run several times slower.
pub const HONEST_AFTER: &str = "honest_after";

/// The option that disables planted bugs for one step.
pub const HONEST_IN: &str = "honest_in";

/// The options, with their defaults.
#[derive(Clone, Copy, Debug)]
pub(super) struct Options {
    /// The largest number of entries in one AppendEntries.
    pub(super) entries_per_append: usize,
    /// The number of applied entries in the log at which a snapshot replaces them.
    pub(super) snapshot_every: u64,
    pub(super) pre_vote: bool,
    pub(super) check_quorum: bool,
    /// Whether reads are answered without a log entry.
    pub(super) read_index: bool,
    /// Whether a leader may answer reads during a lease. This needs `check_quorum` and `read_index`, and switches them on.
    pub(super) lease_reads: bool,
    /// How much faster the fastest clock may run than the slowest, in percent. Leases depend on it.
    pub(super) lease_drift: u32,
    pub(super) max_in_flight: u64,
    /// How many members the cluster begins with, if it can change them; otherwise 0.
    pub(super) members: u8,
    /// Whether a change of one voter takes one entry, without a joint configuration.
    pub(super) single_changes: bool,
    /// In how many pieces a snapshot is sent.
    pub(super) snapshot_pieces: u32,
    /// Whether a leader repairs a follower that has lost acknowledged entries.
    pub(super) recover_wiped: bool,
    pub(super) limits: Option<Limits>,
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
            members: 0,
            single_changes: false,
            snapshot_pieces: 1,
            recover_wiped: false,
            limits: None,
        }
    }
}

/// The names of all options, for the message about an unknown one.
const NAMES: [&str; 12] = [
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
    /// Reads the options of a scenario. A planted bug switches on the features that it is in.
    pub(super) fn read(choice: &SystemConfig) -> Result<Self, Unsupported> {
        let mut options = Self::default();
        for (name, &value) in &choice.options {
            options.set(name, value)?;
        }
        for (name, least) in choice.bugs().filter_map(bugs::needs) {
            let value = choice.options.get(name).copied().unwrap_or_default();
            options.set(name, value.max(least))?;
        }
        options.read_index |= options.lease_reads;
        options.check_quorum |= options.lease_reads || options.members > 0;
        Ok(options)
    }

    fn set(&mut self, name: &str, value: u64) -> Result<(), Unsupported> {
        let switch = || match value {
            0 | 1 => Ok(value == 1),
            _ => Err(Unsupported(format!("{name} is {value}; it must be 0 or 1"))),
        };
        match (name, value) {
            ("entries_per_append", 1..=65_536) => self.entries_per_append = value as usize,
            ("snapshot_every", 0) => self.snapshot_every = u64::MAX,
            ("snapshot_every", _) => self.snapshot_every = value,
            ("pre_vote", _) => self.pre_vote = switch()?,
            ("check_quorum", _) => self.check_quorum = switch()?,
            ("read_index", _) => self.read_index = switch()?,
            ("lease_reads", _) => self.lease_reads = switch()?,
            ("lease_drift", 0..=10_000) => self.lease_drift = value as u32,
            ("max_in_flight", _) => self.max_in_flight = value,
            (MEMBERS, _) => self.members = u8::try_from(value).unwrap_or(u8::MAX),
            ("recover_wiped", _) => self.recover_wiped = switch()?,
            ("single_changes", _) => self.single_changes = switch()?,
            ("snapshot_pieces", 1..=1_000) => self.snapshot_pieces = value as u32,
            (HONEST_AFTER, step) => self.limits.get_or_insert_default().honest_after = step,
            (HONEST_IN, step) => self.limits.get_or_insert_default().honest_in = step,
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
                let names = NAMES.join(", ");
                return Err(Unsupported(format!(
                    "whitewater has no option `{name}`; valid options: {names}, {HONEST_AFTER} and {HONEST_IN}"
                )));
            }
        }
        Ok(())
    }

    /// The features of the node, with the timeouts of the cluster.
    pub(super) fn features(&self, boot: &StartState<'_>) -> Features {
        let mut features = Features::default();
        features.pre_vote = self.pre_vote;
        features.check_quorum = self.check_quorum;
        features.lease_drift = self.lease_reads.then_some(self.lease_drift);
        features.max_in_flight = self.max_in_flight;
        features.recover_wiped = self.recover_wiped;
        features.members = self.members > 0;
        features.single_changes = self.single_changes;
        (features.election_timeout_min, features.election_timeout_max) = boot.election_timeout;
        features
    }

    /// The members with which this node starts. A node that is not among them knows nobody.
    pub(super) fn founders(&self, boot: &StartState<'_>) -> Vec<NodeId> {
        let count = if self.members > 0 { self.members } else { boot.voters };
        (0..count).map(NodeId).filter(|_| boot.node.0 < count).collect()
    }

    /// How long a leader leads without a majority: it counts the votes with every heartbeat.
    pub(super) fn leads_unheard(&self, boot: &StartState<'_>) -> Option<Nanos> {
        self.check_quorum.then(|| boot.election_timeout.1 + 2 * boot.heartbeat)
    }

    pub(super) fn abilities(&self) -> &'static [Ability] {
        match (self.lease_reads, self.members > 0) {
            (false, false) => &[Ability::Snapshots, Ability::Transfer],
            (true, false) => &[Ability::Snapshots, Ability::Transfer, Ability::Leases],
            (false, true) => &[Ability::Snapshots, Ability::Transfer, Ability::Members],
            (true, true) => &[Ability::Snapshots, Ability::Transfer, Ability::Leases, Ability::Members],
        }
    }

    /// Returns true if the node needs to know the time.
    pub(super) fn need_time(&self) -> bool {
        self.pre_vote || self.check_quorum || self.read_index
    }
}
