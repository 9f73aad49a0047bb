//! The node's storage, in a redb file. Updates collect in one transaction, and `sync` commits it with an fsync.

use std::fs;
use std::path::Path;

use postcard::{from_bytes, to_vec};
use redb::{Database, DatabaseError, ReadableTable, StorageError, TableDefinition, WriteTransaction};
use whitewater_raft::service::{BoxError, Index, Saved, SnapshotFiles, Storage, Update};

use super::old_files;
use super::snapshots::{SnapshotFolder, sync_parent};
use super::store::Command;

pub(crate) const LOG_TABLE: TableDefinition<Index, Vec<u8>> = TableDefinition::new("log");
pub(crate) const STATE_TABLE: TableDefinition<&str, Vec<u8>> = TableDefinition::new("state");

pub(crate) const SNAPSHOT_KEY: &str = "snapshot 2";

/// The node has its log in memory, so redb's default cache of 1 GiB would only hold it again.
const CACHE_BYTES: usize = 8 << 20;

pub(crate) struct Disk {
    // Declared before `database`, so that it is dropped first: dropping a database blocks until the
    // open transaction ends.
    transaction: Option<WriteTransaction>,
    database: Database,
    snapshots: SnapshotFolder,
}

impl Disk {
    /// Opens or creates the database file, and locks the file against other processes.
    pub(crate) fn open(path: &Path) -> Result<Self, BoxError> {
        let database = if path.exists() { open_database(path)? } else { create_database(path, |_| Ok(()))? };
        // Even an existing file needs this, because a process may have been killed right after its rename.
        sync_parent(path)?;
        Ok(Self { transaction: None, database, snapshots: SnapshotFolder(path.with_extension("snapshots")) })
    }

    fn transaction(&mut self) -> Result<&WriteTransaction, BoxError> {
        let transaction = self.transaction.take().map_or_else(|| begin_write(&self.database), Ok)?;
        Ok(self.transaction.insert(transaction))
    }
}

/// Creates or replaces the file, with the rows that `fill` writes. A crash leaves it whole or unchanged.
fn create_database(
    path: &Path,
    fill: impl FnOnce(&WriteTransaction) -> Result<(), BoxError>,
) -> Result<Database, BoxError> {
    let temp_path = path.with_extension("new");
    let folder = path.parent().ok_or("no folder")?;
    let new_folders =
        Vec::from_iter(folder.ancestors().take_while(|folder| !Path::new(".").join(folder).exists()));
    fs::create_dir_all(folder)?;
    new_folders.into_iter().try_for_each(sync_parent)?;
    let file = fs::File::create(&temp_path)?;
    if path.exists() {
        file.set_permissions(path.metadata()?.permissions())?;
    }
    let database = Database::builder().set_cache_size(CACHE_BYTES).create(&temp_path)?;
    let transaction = begin_write(&database)?;
    fill(&transaction)?;
    transaction.commit()?;
    fs::rename(&temp_path, path)?;
    Ok(database)
}

fn open_database(path: &Path) -> Result<Database, BoxError> {
    // redb's own lock does not cover a conversion, which replaces the file.
    let lock = fs::File::create(path.with_extension("lock"))?;
    lock.try_lock()?;
    match Database::builder().set_cache_size(CACHE_BYTES).set_check_integrity_on_open(true).open(path) {
        Err(DatabaseError::UpgradeRequired(_)) => {
            // If the path is a link, the file must stay on the disk that it leads to.
            let path = path.canonicalize()?;
            let rows = old_files::read(&path)?;
            let database = create_database(&path, |transaction| rows.write(transaction))?;
            sync_parent(&path)?;
            Ok(database)
        }
        Err(DatabaseError::Storage(StorageError::Corrupted(reason))) => {
            Err(format!("the file is damaged: {reason}").into())
        }
        result => Ok(result?),
    }
}

fn begin_write(database: &Database) -> Result<WriteTransaction, BoxError> {
    let mut transaction = database.begin_write()?;
    // Without two-phase commit, redb treats a corrupt last commit as an interrupted one and
    // silently rolls it back.
    transaction.set_two_phase_commit(true);
    Ok(transaction)
}

/// The node checks everything but the entries itself.
pub(crate) fn with_checksum(mut bytes: Vec<u8>) -> Vec<u8> {
    bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
    bytes
}

fn without_checksum(row: &[u8]) -> Option<&[u8]> {
    let (bytes, checksum) = row.split_last_chunk()?;
    (crc32fast::hash(bytes) == u32::from_le_bytes(*checksum)).then_some(bytes)
}

impl Storage<Command> for Disk {
    fn load(&mut self) -> Result<Saved<Command>, BoxError> {
        let (transaction, mut saved) = (self.transaction()?, Saved::default());
        let state_table = transaction.open_table(STATE_TABLE)?;
        let log_table = transaction.open_table(LOG_TABLE)?;
        saved.metadata = state_table.get("metadata")?.map(|bytes| bytes.value()).unwrap_or_default();
        if let Some(bytes) = state_table.get("hard_state")? {
            saved.hard_state = from_bytes(&bytes.value())?;
        }
        if let Some(bytes) = state_table.get(SNAPSHOT_KEY)? {
            saved.snapshot = Some(from_bytes(&bytes.value())?);
        }
        for row in log_table.iter()? {
            let (index, row) = row.map(|(index, row)| (index.value(), row.value()))?;
            let bytes = without_checksum(&row).ok_or_else(|| format!("entry {index} is damaged"))?;
            saved.entries.push((index, from_bytes(bytes)?));
        }
        Ok(saved)
    }

    fn write(&mut self, update: Update<'_, Command>) -> Result<(), BoxError> {
        let transaction = self.transaction()?;
        let (mut state_table, mut log_table) =
            (transaction.open_table(STATE_TABLE)?, transaction.open_table(LOG_TABLE)?);
        if let Some(hard_state) = update.hard_state() {
            state_table.insert("hard_state", to_vec(&hard_state)?)?;
        }
        if let Some(snapshot) = update.snapshot() {
            state_table.insert(SNAPSHOT_KEY, to_vec(snapshot)?)?;
            // This is far faster than `retain_in`, which copies a page for each row.
            while log_table.first()?.is_some_and(|(index, _)| index.value() <= snapshot.last_index) {
                log_table.pop_first()?;
            }
        }
        if let Some(from_index) = update.truncate_from() {
            while log_table.last()?.is_some_and(|(index, _)| index.value() >= from_index) {
                log_table.pop_last()?;
            }
        }
        for (index, entry) in update.entries() {
            log_table.insert(index, with_checksum(to_vec(entry)?))?;
        }
        if let Some(metadata) = update.metadata() {
            state_table.insert("metadata", metadata.to_vec())?;
        }
        Ok(())
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        Ok(self.transaction.take().map_or(Ok(()), WriteTransaction::commit)?)
    }

    fn snapshot_files(&self) -> Option<Box<dyn SnapshotFiles>> {
        Some(Box::new(self.snapshots.clone()))
    }
}
