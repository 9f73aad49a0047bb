//! Writes updates to the storage, and adds the node's metadata to them.

use crate::service::error::Error;
use crate::service::identity::Identity;
use crate::service::snapshot_files::SnapshotFile;
use crate::service::storage::{Saved, Storage, Update};

pub(super) struct Persistence<S> {
    pub(super) storage: S,
    /// `None` while the storage is empty.
    pub(super) identity: Option<Identity>,
    /// The writes since the last sync, or since a later one that was counted.
    unsynced_write_count: u64,
}

impl<S> Persistence<S> {
    pub(super) fn new(storage: S, identity: Option<Identity>) -> Self {
        Self { storage, identity, unsynced_write_count: 0 }
    }

    /// Writes an update. If it has a snapshot, `file` holds the snapshot's data, or else the update does, and a
    /// member syncs at once.
    #[inline]
    pub(super) fn write<C>(&mut self, update: Update<'_, C>, file: Option<SnapshotFile>) -> Result<(), Error>
    where
        S: Storage<C>,
    {
        let is_snapshot = update.snapshot.is_some();
        self.unsynced_write_count += 1;
        let is_first = self.unsynced_write_count == 1;
        let is_append =
            self.identity.as_mut().is_some_and(|identity| identity.metadata.summary.apply(&update, is_first));
        // Whatever part of a batch survives a crash includes its first update, so that one is counted. Later
        // appends are counted together at the sync, which saves encoding the metadata for each proposal.
        let is_counted = is_first || !is_append;
        let Some(identity) = self.identity.as_mut().filter(|_| is_counted) else {
            return self.storage.write(update).map_err(Error::Storage);
        };
        if is_snapshot {
            identity.metadata.snapshot_file = file;
        }
        identity.count_write();
        self.unsynced_write_count = 1;
        self.storage.write(update.with_metadata(identity.encode())).map_err(Error::Storage)?;
        // The file of the previous snapshot may be deleted as soon as this call returns.
        if is_snapshot { self.sync_storage() } else { Ok(()) }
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
    /// compiles without doing so.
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
