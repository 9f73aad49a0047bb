//! Validates the settings, and starts a node from its storage.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::RangeInclusive;
use core::time::Duration;

use crate::features::Features;
use crate::members::Members;
use crate::node::Node;
use crate::rules::Rules;
use crate::service::driver::{Driver, Timers};
use crate::service::error::Error;
use crate::service::snapshots::SnapshotStore;
use crate::service::storage::{Payload, Saved, SavedSnapshot, Storage, Update, checksum};
use crate::service::{Raft, StateMachine, to_nanos};
use crate::types::{Config, NodeId, Snapshot, Stored};

/// The shift that moves the node ID into the top byte of the random seed, so that nodes with the same
/// seed draw different election timeouts.
const SEED_ID_SHIFT: u32 = u64::BITS - u8::BITS;

const MAX_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);

/// The settings of a node. PreVote, CheckQuorum, ReadIndex and joint consensus are on by default.
#[derive(Clone, Debug)]
#[must_use]
pub struct Builder {
    id: NodeId,
    /// The initial voters of a new cluster; `None` for a node that joins an existing cluster.
    voters: Option<Vec<NodeId>>,
    heartbeat_interval: Duration,
    election_timeout: RangeInclusive<Duration>,
    pre_vote: bool,
    lease_drift: Option<u32>,
    entries_per_message: usize,
    entries_in_flight: u64,
    snapshot_every: u64,
    snapshot_chunk_bytes: usize,
    seed: u64,
}

impl Builder {
    /// A node of a new cluster. Give all of them the same `voters`, including `id`. They are stored at the first start
    /// and ignored afterwards; use [`Raft::change_members`] to change them.
    pub fn new(id: NodeId, voters: impl IntoIterator<Item = NodeId>) -> Self {
        Self { voters: Some(voters.into_iter().collect()), ..Self::joining(id) }
    }

    /// A node for an existing cluster. The leader must add it with [`Raft::change_members`]. If it replaces a node that
    /// has lost its storage, start it only after the removal of that node is done.
    pub fn joining(id: NodeId) -> Self {
        Self {
            id,
            voters: None,
            heartbeat_interval: Duration::from_millis(100),
            election_timeout: Duration::from_secs(1)..=Duration::from_secs(2),
            pre_vote: true,
            lease_drift: None,
            entries_per_message: 64,
            entries_in_flight: 4096,
            snapshot_every: 10_000,
            snapshot_chunk_bytes: 1 << 20,
            seed: 0,
        }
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
    /// election timeout. Switch leases off before you change that timeout.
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

    /// Loads the storage, restores its snapshot into `state_machine`, which must be empty, and starts as a follower.
    ///
    /// # Errors
    ///
    /// If a setting is [invalid](Error::Invalid), or the stored state cannot be loaded.
    pub fn start<M: StateMachine, S: Storage<M::Command>>(
        self,
        now: Duration,
        mut storage: S,
        state_machine: M,
    ) -> Result<Raft<M, S>, Error> {
        self.validate().map_err(Error::Invalid)?;
        let (stored, snapshot) = self.recover(&mut storage)?;
        let (now, heartbeat) = (to_nanos(now)?, to_nanos(self.heartbeat_interval)?);
        let features = Features {
            pre_vote: self.pre_vote,
            check_quorum: true,
            members: true,
            lease_drift: self.lease_drift,
            max_in_flight: self.entries_in_flight,
            election_timeout_min: to_nanos(*self.election_timeout.start())?,
            election_timeout_max: to_nanos(*self.election_timeout.end())?,
            ..Features::default()
        };
        let config = Config {
            id: self.id,
            voters: snapshot.members.voters.iter().collect(),
            entries_per_append: self.entries_per_message,
            snapshot_every: self.snapshot_every,
        };
        let timers =
            Timers::new(now, heartbeat, &features, self.seed ^ u64::from(self.id.0) << SEED_ID_SHIFT);
        let snapshots = SnapshotStore::new(self.snapshot_chunk_bytes, stored.snapshot, snapshot);
        let mut driver = Driver::new(self.id, storage, state_machine, timers, snapshots);
        // After a restart, a node honours the lease that it may have granted, even if it uses no leases itself.
        let is_restart = stored.hard_state.current_term > 0;
        let rules = if is_restart { Rules { heard_before: |_| true, ..Rules::PAPER } } else { Rules::PAPER };
        let node = Node::start_with(features, now, config, rules, stored, &mut driver);
        driver.take_fatal_error()?;
        Ok(Raft { node, driver, last_request_id: 0 })
    }

    fn validate(&self) -> Result<(), String> {
        let (id, heartbeat, (min, max)) =
            (self.id, self.heartbeat_interval, self.election_timeout.clone().into_inner());
        if self.voters.as_ref().is_some_and(|voters| !voters.contains(&id)) {
            return Err(format!(
                "{id}, which is {id:?}, is not among the voters; add it, or use `Builder::joining`"
            ));
        }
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
            ("snapshot_every", self.snapshot_every),
            ("snapshot_chunk_bytes", self.snapshot_chunk_bytes as u64),
        ];
        let zero_setting = must_be_positive.iter().find(|(_, count)| *count == 0);
        zero_setting.map_or(Ok(()), |(name, _)| Err(format!("{name} is 0; it must be at least 1")))
    }

    /// Loads the stored state. If the storage is empty, first persists the initial voters.
    fn recover<C>(
        &self,
        storage: &mut impl Storage<C>,
    ) -> Result<(Stored<Payload<C>>, SavedSnapshot), Error> {
        let saved = storage.load().map_err(Error::Storage)?;
        saved.validate(self.id)?;
        let Saved { hard_state, snapshot, entries } = saved;
        let is_first_start = snapshot.is_none();
        let members = Members::of(self.voters.as_deref().unwrap_or_default());
        let snapshot = snapshot.unwrap_or_else(|| SavedSnapshot::new(self.id, (0, 0), members, Vec::new()));
        // Persist the initial voters as a snapshot at index 0, so that later starts ignore the voters
        // passed to the builder.
        if is_first_start {
            storage
                .write(Update { hard_state: None, snapshot: Some(&snapshot), suffix: None })
                .map_err(Error::Storage)?;
        }
        // A killed process's writes may be readable from the page cache without being durable.
        storage.sync().map_err(Error::Storage)?;
        let SavedSnapshot { last_index, last_term, .. } = snapshot;
        // Skip the entries that the snapshot covers, because a storage is not required to delete them.
        let entries =
            entries.into_iter().filter(|(index, _)| *index > last_index).map(|(_, entry)| entry).collect();
        let metadata = Snapshot { last_index, last_term, state: checksum(&snapshot.data) };
        Ok((Stored { hard_state, snapshot: metadata, entries }, snapshot))
    }
}
