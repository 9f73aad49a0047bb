//! The settings of a node, and their validation.

use alloc::format;
use alloc::string::String;
use core::ops::RangeInclusive;
use core::time::Duration;

use crate::service::identity::cluster_id::ClusterId;
use crate::service::rules::ServiceRules;
use crate::types::NodeId;

const MAX_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);
const MIB: u64 = 1 << 20;
const DEFAULT_LOG_BYTES: u64 = 128 * MIB;

/// The settings of a node. PreVote, CheckQuorum, ReadIndex and joint consensus are on by default.
#[derive(Clone, Debug)]
#[must_use]
pub struct Builder {
    pub(super) id: NodeId,
    /// The random number of this start.
    pub(super) run_id: u64,
    pub(super) cluster: Option<ClusterId>,
    pub(super) heartbeat_interval: Duration,
    pub(super) election_timeout: RangeInclusive<Duration>,
    pub(super) pre_vote: bool,
    pub(super) lease_drift: Option<u32>,
    pub(super) entries_per_message: usize,
    pub(super) entries_in_flight: u64,
    pub(super) max_bytes_in_flight: u64,
    pub(super) max_message_bytes: u64,
    pub(super) max_uncommitted_bytes: u64,
    pub(super) max_log_bytes: u64,
    max_retained_bytes: Option<u64>,
    pub(super) snapshot_every: u64,
    pub(super) snapshot_chunk_bytes: usize,
    pub(super) seed: u64,
    pub(super) rules: ServiceRules,
}

impl Builder {
    /// The default settings of the node `id`.
    ///
    /// With an empty storage, the node waits until a leader adds it as a learner, or until it
    /// [founds a cluster](crate::service::Raft::bootstrap).
    ///
    /// `random` must be **a new random number at each start**. With `std`, use
    /// `RandomState::new().hash_one(0)`.
    pub fn member(id: NodeId, random: u64) -> Self {
        Self {
            id,
            run_id: random,
            cluster: None,
            heartbeat_interval: Duration::from_millis(100),
            election_timeout: Duration::from_secs(1)..=Duration::from_secs(2),
            pre_vote: true,
            lease_drift: None,
            entries_per_message: 64,
            entries_in_flight: 4096,
            max_bytes_in_flight: 4 * MIB,
            max_message_bytes: MIB,
            max_uncommitted_bytes: 16 * MIB,
            max_log_bytes: DEFAULT_LOG_BYTES,
            max_retained_bytes: None,
            snapshot_every: 10_000,
            snapshot_chunk_bytes: 1 << 20,
            seed: random,
            rules: ServiceRules::CORRECT,
        }
    }

    /// The cluster that this node belongs to. It then refuses another cluster's storage at the start, joins no other cluster, is
    /// never stopped by one, and founds none.
    ///
    /// A storage whose cluster predates IDs gets this one; give all of its nodes the same.
    pub fn cluster(self, cluster: ClusterId) -> Self {
        Self { cluster: Some(cluster), ..self }
    }

    /// The time between heartbeats; at most half the min election timeout. The default is 100 ms.
    pub fn heartbeat(self, interval: Duration) -> Self {
        Self { heartbeat_interval: interval, ..self }
    }

    /// The range from which each election timeout is drawn. The default is 1 s to 2 s. Use the same on all nodes, and
    /// well above the time of a round trip and an fsync.
    pub fn election_timeout(self, timeout_range: RangeInclusive<Duration>) -> Self {
        Self { election_timeout: timeout_range, ..self }
    }

    /// Whether a node asks if it could win before it starts an election (thesis §9.6). The default is true.
    pub fn pre_vote(self, is_enabled: bool) -> Self {
        Self { pre_vote: is_enabled, ..self }
    }

    /// Lets this node serve reads without a round trip while it leads (thesis §6.4.1). Reads can be stale if a clock runs
    /// more than `max_drift_percent` faster than another or stops during a suspend, or if another node has a lower min
    /// election timeout. Nothing but reads relies on a lease. Switch leases off before you change that timeout.
    pub fn lease_reads(self, max_drift_percent: u32) -> Self {
        Self { lease_drift: Some(max_drift_percent), ..self }
    }

    /// The max number of entries in one message. The default is 64.
    pub fn entries_per_message(self, max_entries: usize) -> Self {
        Self { entries_per_message: max_entries, ..self }
    }

    /// The max number of unacknowledged entries per follower. The default is 4,096.
    pub fn entries_in_flight(self, max_entries: u64) -> Self {
        Self { entries_in_flight: max_entries, ..self }
    }

    /// The size of unacknowledged entries or snapshot chunks from which a follower is sent no more. Heartbeats and reads wait behind
    /// that much on a slow link, and a fast link carries at most that much per round trip. The default is 4 MiB.
    pub fn max_bytes_in_flight(self, max_bytes: u64) -> Self {
        Self { max_bytes_in_flight: max_bytes, ..self }
    }

    /// The max size of the entries or the snapshot data in one message, by
    /// [`command_bytes`](crate::service::StateMachine::command_bytes) plus 16 per entry. A larger command is refused.
    /// Allow 1 KiB more for the rest of the message, and 100 bytes for each ID that the cluster has ever had.
    /// The default is 1 MiB.
    pub fn max_message_bytes(self, max_bytes: u64) -> Self {
        Self { max_message_bytes: max_bytes, ..self }
    }

    /// The size of uncommitted entries from which a leader refuses proposals as
    /// [overloaded](crate::service::Error::Overloaded). The default is 16 MiB.
    pub fn max_uncommitted_bytes(self, max_bytes: u64) -> Self {
        Self { max_uncommitted_bytes: max_bytes, ..self }
    }

    /// The size of the log from which a leader refuses proposals as [overloaded](crate::service::Error::Overloaded),
    /// and a follower waits for its snapshot. A snapshot starts at half this size. The default is 128 MiB.
    pub fn max_log_bytes(self, max_bytes: u64) -> Self {
        Self { max_log_bytes: max_bytes, ..self }
    }

    /// The max size of the entries that a leader keeps in memory, besides its log, for followers that are behind its
    /// snapshot. Leave room for the writes during the transfer and the restore of one snapshot. The default is
    /// [`max_log_bytes`](Self::max_log_bytes), or 128 MiB if the log has no limit. For a follower that has been silent
    /// for the max election timeout, it keeps only what [may be in flight](Self::entries_in_flight).
    pub fn max_retained_bytes(self, max_bytes: u64) -> Self {
        Self { max_retained_bytes: Some(max_bytes), ..self }
    }

    /// Takes a snapshot whenever this many entries have been applied since the last one. The default is 10,000.
    pub fn snapshot_every(self, entry_count: u64) -> Self {
        Self { snapshot_every: entry_count, ..self }
    }

    /// The max size of the snapshot data in one message. The default is 1 MiB.
    pub fn snapshot_chunk_bytes(self, chunk_bytes: usize) -> Self {
        Self { snapshot_chunk_bytes: chunk_bytes, ..self }
    }

    /// The random seed for election timeouts. Setting it is optional, because the timeouts also depend
    /// on the node's ID and on the time.
    pub fn seed(self, random_seed: u64) -> Self {
        Self { seed: random_seed, ..self }
    }

    /// Replaces the safety decisions, to plant a bug.
    #[doc(hidden)]
    pub fn rules(self, rules: ServiceRules) -> Self {
        Self { rules, ..self }
    }

    pub(super) fn retained_bytes_limit(&self) -> u64 {
        // Without any limit, a follower that dies during a transfer would exhaust the memory.
        let default = if self.max_log_bytes == u64::MAX { DEFAULT_LOG_BYTES } else { self.max_log_bytes };
        self.max_retained_bytes.unwrap_or(default)
    }

    pub(super) fn validate(&self) -> Result<(), String> {
        let heartbeat = self.heartbeat_interval;
        let (min, max) = self.election_timeout.clone().into_inner();
        // Without a range to randomize over, split votes could repeat indefinitely (§5.2).
        if min >= max || max > MAX_TIMEOUT {
            return Err(format!(
                "election_timeout is {min:?} to {max:?}; the max must be above the min, and at most a day"
            ));
        }
        // Followers must receive heartbeats well within their election timeout (§5.6).
        if heartbeat.is_zero() || heartbeat > min / 2 {
            let limit = "above 0, and at most half the min election timeout";
            return Err(format!("heartbeat is {heartbeat:?}; it must be {limit}, which is {min:?}"));
        }
        let must_be_positive = [
            ("entries_per_message", self.entries_per_message as u64),
            ("entries_in_flight", self.entries_in_flight),
            ("max_bytes_in_flight", self.max_bytes_in_flight),
            ("max_message_bytes", self.max_message_bytes),
            ("max_uncommitted_bytes", self.max_uncommitted_bytes),
            ("max_log_bytes", self.max_log_bytes),
            ("snapshot_every", self.snapshot_every),
            ("snapshot_chunk_bytes", self.snapshot_chunk_bytes as u64),
        ];
        let zero_setting = must_be_positive.iter().find(|(_, count)| *count == 0);
        zero_setting.map_or(Ok(()), |(name, _)| Err(format!("{name} is 0; it must be at least 1")))
    }
}
