//! The options and settings that only openraft 0.10 has.

use super::Choices;
use super::io::NodeIo;
use super::openraft::{Config, StepDownPolicy};
use super::snapshot_transfer::PartialFile;
use std::cell::RefCell;
use tokio::sync::Mutex;
use whitewater_sim::effects::Sizes;
use whitewater_sim::replica::{Ability, StartState};

pub(super) const UNTESTED: &str = "weighted and explicit quorums";

/// openraft limits a batch only by its number of entries, and leaves a limit in bytes to the log store.
const MAX_BATCH_BYTES: u64 = 256 * 1024;

/// 0 switches an option off.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Features {
    pub(super) pre_vote: u64,
    pub(super) lease_reads: u64,
    /// How much faster one clock may run than another, in percent.
    pub(super) lease_drift: u64,
    pub(super) single_changes: u64,
}

impl Features {
    pub(super) const NAMES: &str = "pre_vote, lease_reads, lease_drift, single_changes, ";

    /// The option with this name, and its max value.
    pub(super) fn option(&mut self, name: &str) -> Option<(&mut u64, u64)> {
        match name {
            "pre_vote" => Some((&mut self.pre_vote, 1)),
            "lease_reads" => Some((&mut self.lease_reads, 1)),
            "lease_drift" => Some((&mut self.lease_drift, u32::MAX.into())),
            "single_changes" => Some((&mut self.single_changes, 1)),
            _ => None,
        }
    }

    pub(super) fn abilities(self) -> Vec<Ability> {
        let leases = (self.lease_reads == 1).then_some(Ability::Leases);
        [Ability::Transfer].into_iter().chain(leases).collect()
    }
}

#[derive(Debug)]
pub(super) struct VersionState {
    /// Whether an append returns before its entries are durable.
    pub(super) syncs_in_background: bool,
    /// The max number of AppendEntries in flight in one stream.
    pub(super) window: usize,
    /// The max number of entries that the log store returns to a replication task at a time.
    pub(super) entries_per_read: u64,
    /// Whether reads wait only for the leader's no-op.
    pub(super) relaxes_reads: bool,
    /// Lets one read at a time wait for the state machine.
    pub(super) read_queue: Mutex<()>,
    /// The snapshot that each peer is sending.
    pub(super) partial_files: RefCell<Vec<Option<PartialFile>>>,
}

impl VersionState {
    pub(super) fn new(choices: Choices, start_state: &StartState<'_>, sizes: Option<Sizes>) -> Self {
        Self {
            syncs_in_background: choices.pick("syncs_in_background", [true, true, false]),
            window: choices.pick("window", [1, 1, 2, 16]),
            entries_per_read: match sizes {
                Some(sizes) => (MAX_BATCH_BYTES / sizes.entry).max(1),
                None => choices.pick("entries_per_read", [u64::MAX, u64::MAX, u64::MAX, 16]),
            },
            // All nodes must agree on this, and they share no seed.
            relaxes_reads: choices.seed.is_some() && start_state.voters == 5,
            read_queue: Mutex::new(()),
            partial_files: RefCell::new(vec![None; start_state.voters.into()]),
        }
    }
}

pub(super) fn complete(shared: Config, io: &NodeIo, choices: Choices) -> Config {
    let Config { heartbeat_interval: heartbeat, election_timeout_min, election_timeout_max, .. } = shared;
    let number = |setting, small: u64| choices.pick(setting, [None, None, Some(small)]);
    let switch = |setting, value: bool| choices.pick(setting, [None, Some(value)]);
    // openraft adds a heartbeat interval, and the checks allow a removed leader one election timeout in all.
    let step_down_delay =
        choices.pick("removed_leader_step_down", [(election_timeout_min - heartbeat) / 2, 0]);
    Config {
        enable_pre_vote: Some(io.options.features.pre_vote == 1),
        allow_log_reversion: Some(io.options.recovers_wiped),
        enable_relaxed_read: Some(io.version.relaxes_reads),
        enable_local_lease_read: switch("enable_local_lease_read", true),
        enable_leader_restore: switch("enable_leader_restore", false),
        // openraft requires the sum of the two intervals to stay below the election timeout.
        heartbeat_min_interval: number("heartbeat_min_interval", (election_timeout_min - heartbeat) / 3),
        quorum_loss_probe_interval: number("quorum_loss_probe_interval", 2 * election_timeout_max),
        removed_leader_step_down: StepDownPolicy::After(step_down_delay),
        backoff: number("backoff", heartbeat).map(|delay| format!("{delay}ms {delay}ms {delay}ms")),
        reset_backoff_on_transfer_leader: switch("reset_backoff_on_transfer_leader", false),
        install_snapshot_timeout: shared.install_snapshot_timeout
            * choices.pick("install_snapshot_timeout", [1, 3]),
        max_append_entries: number("max_append_entries", 2),
        api_batch_capacity: number("api_batch_capacity", 2),
        // A core that lingers may start its election in the step of a pre-vote request, which the checks would blame.
        api_batch_linger_ms: number("api_batch_linger_ms", 1).filter(|_| io.options.features.pre_vote == 0),
        api_channel_size: number("api_channel_size", 1),
        notification_channel_size: number("notification_channel_size", 1),
        state_machine_channel_size: number("state_machine_channel_size", 1),
        enable_unbounded_state_machine_buffer: switch("enable_unbounded_state_machine_buffer", true),
        broadcast_submitted_on_append: switch("broadcast_submitted_on_append", true),
        ..shared
    }
}
