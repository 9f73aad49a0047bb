//! Writes updates to the storage, and adds a member's metadata to them.

use crate::service::error::Error;
use crate::service::identity::Identity;
use crate::service::snapshot_files::SnapshotFile;
use crate::service::storage::{Saved, Storage, Update};

pub(super) struct Persistence<S> {
    pub(super) storage: S,
    /// `None` while a member's storage is empty, and for a node that was not started as a member.
    pub(super) identity: Option<Identity>,
    unsynced_write_count: u64,
}

impl<S> Persistence<S> {
    pub(super) fn new(storage: S, identity: Option<Identity>) -> Self {
        Self { storage, identity, unsynced_write_count: 0 }
    }

    pub(super) fn is_synced(&self) -> bool {
        self.unsynced_write_count == 0
    }

    /// Writes an update. If it has a snapshot, `file` holds the snapshot's data, or else the update does.
    #[inline]
    pub(super) fn write<C>(&mut self, update: Update<'_, C>, file: Option<SnapshotFile>) -> Result<(), Error>
    where
        S: Storage<C>,
    {
        let is_first_since_sync = self.is_synced();
        self.unsynced_write_count += 1;
        // Whatever part of a batch survives a crash includes its first update, so that one is counted. The
        // others are counted together at the sync, which saves encoding the metadata for each proposal.
        let identity = self.identity.as_mut().filter(|_| is_first_since_sync || update.snapshot.is_some());
        let metadata = identity.map(|identity| {
            if let Some(snapshot) = update.snapshot {
                (identity.metadata.snapshot_index, identity.metadata.snapshot_file) =
                    (snapshot.last_index, file);
            }
            identity.count_write();
            identity.encode()
        });
        self.storage.write(Update { metadata, ..update }).map_err(Error::Storage)
    }

    #[inline]
    pub(super) fn sync<C>(&mut self) -> Result<(), Error>
    where
        S: Storage<C>,
    {
        match (self.unsynced_write_count, &mut self.identity) {
            // An earlier fsync has already covered all writes.
            (0, _) => Ok(()),
            (1, _) | (_, None) => self.sync_storage(),
            (_, Some(_)) => self.save_metadata(),
        }
    }

    /// Makes the metadata and all earlier writes durable. Metadata alone is not counted as a write: peers
    /// would store the new count, count that in turn, and an idle cluster would never stop writing.
    pub(super) fn save_metadata<C>(&mut self) -> Result<(), Error>
    where
        S: Storage<C>,
    {
        if let Some(identity) = &mut self.identity {
            if self.unsynced_write_count > 1 {
                identity.count_write();
            }
            self.storage.write(Update::new().with_metadata(identity.encode())).map_err(Error::Storage)?;
        }
        self.sync_storage()
    }

    /// Loads the state after the first metadata was written, and checks that the storage has kept it. A storage
    /// that was written for `Builder::new` compiles without doing so.
    pub(super) fn reload<C>(&mut self) -> Result<Saved<C>, Error>
    where
        S: Storage<C>,
    {
        let saved = self.storage.load().map_err(Error::Storage)?;
        match self.identity.as_mut().is_some_and(|identity| identity.encode() == saved.metadata) {
            true => Ok(saved),
            false => Err(Error::Storage(
                "`load` must return the last `Update::metadata` as `Saved::metadata`".into(),
            )),
        }
    }

    fn sync_storage<C>(&mut self) -> Result<(), Error>
    where
        S: Storage<C>,
    {
        self.storage.sync().map_err(Error::Storage)?;
        self.unsynced_write_count = 0;
        self.identity.iter_mut().for_each(Identity::on_synced);
        Ok(())
    }
}
