//! Starts a node from its storage.

use alloc::boxed::Box;
use alloc::format;
use core::time::Duration;

use crate::features::Features;
use crate::members::Members;
use crate::node::Node;
use crate::service::builder::Builder;
use crate::service::driver::{Driver, Timers, mix};
use crate::service::error::Error;
use crate::service::identity::Identity;
use crate::service::identity::cluster_id::ClusterId;
use crate::service::identity::metadata::{Metadata, StateSummary};
use crate::service::persistence::Persistence;
use crate::service::snapshot_files::SnapshotFile;
use crate::service::snapshots::{NO_FILES, SnapshotStore, StoredSnapshot};
use crate::service::state_machine::StateMachine;
use crate::service::storage::{LogEntry, Payload, Saved, Storage, Update};
use crate::service::stream::SnapshotReader;
use crate::service::{Raft, to_nanos};
use crate::types::{Config, HardState, Stored};

/// The shift that moves the node ID into the top byte of the random seed, so that nodes with the same
/// seed draw different election timeouts.
const SEED_ID_SHIFT: u32 = u64::BITS - u8::BITS;

impl Builder {
    /// Loads the storage, restores its snapshot into `state_machine`, which must be empty, and starts as a follower.
    ///
    /// # Errors
    ///
    /// If a setting is [invalid](Error::Invalid), or the stored state cannot be loaded or is not this node's.
    pub fn start<M: StateMachine, S: Storage<M::Command>>(
        self,
        now: Duration,
        storage: S,
        state_machine: M,
    ) -> Result<Raft<M, S>, Error> {
        self.validate().map_err(Error::Invalid)?;
        let (now, features) = (to_nanos(now)?, self.features()?);
        let mut persistence = Persistence::new(storage, None);
        let Saved { hard_state, snapshot, entries, .. } = self.load(&mut persistence)?;
        let file = persistence.identity.as_ref().and_then(|identity| identity.metadata.snapshot_file);
        file.map_or(Ok(()), |file| verify_file(&persistence.storage, file))?;
        let snapshot = StoredSnapshot::new(snapshot.unwrap_or_default(), file);
        let (snapshot_id, members) = (snapshot.id, snapshot.saved.members);
        // Skip the entries that the snapshot covers, because a storage is not required to delete them.
        let entries = entries.into_iter().filter(|(index, _)| *index > snapshot_id.last_index);
        let stored =
            Stored { hard_state, snapshot: snapshot_id, entries: entries.map(|(_, entry)| entry).collect() };
        let files = persistence.storage.snapshot_files();
        let chunk_bytes = self.max_message_bytes.min(self.snapshot_chunk_bytes as u64) as usize;
        let snapshots = SnapshotStore::new(chunk_bytes, files, snapshot, self.rules);
        let seed = self.seed ^ u64::from(self.id.0) << SEED_ID_SHIFT;
        let timers = Timers::new(now, to_nanos(self.heartbeat_interval)?, &features, seed);
        let mut driver = Driver::new(&self, persistence, state_machine, timers, snapshots, &stored);
        let node = self.start_node(features, members, stored, &mut driver);
        driver.take_fatal_error()?;
        // A crash leaves files that no snapshot refers to. An empty node keeps its files, because they may belong to a
        // storage that the operator has yet to put back.
        if driver.snapshots.has_files() && driver.persistence.identity.is_some() {
            driver.snapshots.delete_unused_files_above(0).map_err(Error::Storage)?;
        }
        Ok(Raft::new(self, node, driver))
    }

    /// Makes a node's storage that of a new cluster, with this node as its only voter, and returns the new ID.
    /// Then start the node, and add the others with empty storages. Give all of them that [ID](Builder::cluster).
    /// The call drops `storage`, so open it again, or pass a [`MemoryStorage`](crate::service::MemoryStorage) as `&mut`.
    ///
    /// This is the last resort after a quorum is lost for good, and the way to restore a backup. **Acknowledged
    /// commands that this storage lacks are lost**, and its uncommitted ones take effect. Stop all nodes first, and
    /// choose the one with the latest log: the highest [`last_term`](crate::service::Status::last_term), and among those
    /// the highest `last_index`.
    ///
    /// # Errors
    ///
    /// If the storage is empty, cannot be loaded, fails, or is not that of the [configured](Builder::cluster) cluster.
    pub fn force_new_cluster<C>(self, mut storage: impl Storage<C>) -> Result<ClusterId, Error> {
        let (saved, metadata) = self.read(&mut storage)?;
        if !has_state(&saved) {
            return Err(Error::Invalid("the storage is empty; choose a node that has a log".into()));
        }
        metadata.as_ref().map_or(Ok(()), |metadata| self.check_cluster(metadata))?;
        let (summary, snapshot_file) =
            (StateSummary::of(&saved), metadata.and_then(|metadata| metadata.snapshot_file));
        snapshot_file.map_or(Ok(()), |file| verify_file(&storage, file))?;
        let term = saved.hard_state.current_term + 1;
        drop(saved);
        // The new ID keeps the old cluster's nodes out, if any of them return.
        let cluster = ClusterId(mix(self.run_id));
        let metadata = Metadata { cluster: Some(cluster), summary, snapshot_file, ..Metadata::default() };
        let mut persistence =
            Persistence::new(storage, Some(Identity::new(metadata, self.run_id, self.rules)));
        let entries = [LogEntry { term, command: Some(Payload::Members(Box::new(Members::of(&[self.id])))) }];
        let update = Update::new().with_hard_state(HardState { current_term: term, voted_for: None });
        persistence.write(update.with_entries(summary.last_index() + 1, &entries), None)?;
        persistence.sync()?;
        persistence.reload().map(|_| cluster)
    }

    fn features(&self) -> Result<Features, Error> {
        Ok(Features {
            pre_vote: self.pre_vote,
            check_quorum: true,
            members: true,
            lease_drift: self.lease_drift,
            max_in_flight: self.entries_in_flight,
            flow_control: true,
            max_bytes_in_flight: self.max_bytes_in_flight,
            max_retained_bytes: self.retained_bytes_limit(),
            election_timeout_min: to_nanos(*self.election_timeout.start())?,
            election_timeout_max: to_nanos(*self.election_timeout.end())?,
            ..Features::default()
        })
    }

    pub(super) fn start_node<M: StateMachine, S: Storage<M::Command>>(
        &self,
        features: Features,
        members: Members,
        stored: Stored<Payload<M::Command>>,
        driver: &mut Driver<M, S>,
    ) -> Node<Payload<M::Command>> {
        let config = Config {
            id: self.id,
            voters: members.voters.iter().collect(),
            entries_per_append: self.entries_per_message,
            // The service schedules snapshots itself.
            snapshot_every: u64::MAX,
        };
        // After a restart, a node honours the lease that it may have granted, even if it uses no leases itself.
        let (is_restart, now) = (stored.hard_state.current_term > 0, driver.timers.now);
        let snapshot = stored.snapshot;
        let mut node = Node::start_with(features, now, config, self.rules.node_rules(), stored, driver);
        // `Config` has no learners, but a cluster's first configuration may.
        if snapshot.last_index == 0 && !members.learners.is_empty() {
            node.init_members(members, &snapshot, driver);
        }
        node.last_contact.leader_contact_time = is_restart.then_some(now);
        if let Some(identity) = &driver.persistence.identity {
            node.required_log.at_admission = identity.log_at_admission();
        }
        node
    }

    /// Loads the stored state, and checks that it is complete and consistent.
    fn read<C>(&self, storage: &mut impl Storage<C>) -> Result<(Saved<C>, Option<Metadata>), Error> {
        let saved = storage.load().map_err(Error::Storage)?;
        saved.validate(self.id)?;
        let metadata = Metadata::decode(&saved.metadata)?;
        metadata.as_ref().map_or(Ok(()), |metadata| metadata.summary.check(&StateSummary::of(&saved)))?;
        Ok((saved, metadata))
    }

    /// Loads the stored state, makes it durable, and gives a node that has any state its identity.
    fn load<C>(&self, persistence: &mut Persistence<impl Storage<C>>) -> Result<Saved<C>, Error> {
        let (saved, metadata) = self.read(&mut persistence.storage)?;
        metadata.as_ref().map_or(Ok(()), |metadata| self.check_owner(metadata))?;
        // A killed process's writes may be readable from the page cache without being durable.
        persistence.storage.sync().map_err(Error::Storage)?;
        if !has_state(&saved) {
            return Ok(saved);
        }
        let is_up_to_date =
            metadata.as_ref().is_some_and(|metadata| metadata.cluster.is_some() || self.cluster.is_none());
        let (metadata, summary) = (metadata.unwrap_or_default(), StateSummary::of(&saved));
        let metadata = Metadata { cluster: metadata.cluster.or(self.cluster), summary, ..metadata };
        persistence.identity = Some(Identity::new(metadata, self.run_id, self.rules));
        if is_up_to_date {
            return Ok(saved);
        }
        // The storage predates metadata, or its cluster has just been given an ID.
        drop(saved);
        persistence.write(Update::new(), None)?;
        persistence.sync()?;
        persistence.reload()
    }

    /// Returns an error if this node must not start from a storage with this metadata.
    fn check_owner(&self, metadata: &Metadata) -> Result<(), Error> {
        self.check_cluster(metadata)?;
        // The peer that knew may be down now, so the earlier verdict stands.
        metadata.outdated_by.map_or(Ok(()), |reported_by| Err(Error::OutdatedStorage { reported_by }))
    }

    fn check_cluster(&self, metadata: &Metadata) -> Result<(), Error> {
        match metadata.cluster.zip(self.cluster) {
            Some((stored, expected)) if stored != expected => Err(Error::WrongStorage(format!(
                "the storage belongs to cluster {stored}, but this node is configured for cluster {expected}; \
                 correct that ID, or use the node's own storage"
            ))),
            _ => Ok(()),
        }
    }
}

/// Returns false for a storage that has never been part of a cluster.
fn has_state<C>(saved: &Saved<C>) -> bool {
    let has_voters = saved.snapshot.as_ref().is_some_and(|snapshot| !snapshot.members.voters.is_empty());
    has_voters || !saved.entries.is_empty() || !saved.metadata.is_empty()
}

/// Checks a snapshot file before the state machine reads it, because damaged data could make that panic.
fn verify_file<C>(storage: &impl Storage<C>, file: SnapshotFile) -> Result<(), Error> {
    let mut files = storage.snapshot_files().ok_or_else(|| Error::Storage(NO_FILES.into()))?;
    match SnapshotReader::of_file(&mut *files, file).into_checksum().map_err(Error::Storage)? == file.checksum
    {
        true => Ok(()),
        false => Err(Error::Corrupt(format!("snapshot file {} differs from what was written", file.number))),
    }
}
