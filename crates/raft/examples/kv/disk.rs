//! The node's storage, in a redb file. Updates collect in one transaction, and `sync` commits it with an fsync.

use std::cell::Cell;
use std::path::Path;
use std::sync::Once;
use std::{fs, io, panic};

use postcard::{from_bytes, to_vec};
use redb::backends::FileBackend;
use redb::{Database, ReadableTable, StorageBackend, Table, TableDefinition, WriteTransaction};
use whitewater_raft::service::{BoxError, Index, LogEntry, Payload, Saved, SnapshotFiles, Storage, Update};

use super::snapshots::{SnapshotFolder, sync_parent};
use super::store::{Command, Put};

const LOG_TABLE: TableDefinition<Index, Vec<u8>> = TableDefinition::new("log");
const STATE_TABLE: TableDefinition<&str, Vec<u8>> = TableDefinition::new("state");

const SNAPSHOT_KEY: &str = "snapshot 2";
/// The key in files whose commands have no sessions. A program of that time refuses a file without this key.
const FORMAT_1_SNAPSHOT_KEY: &str = "snapshot";

/// The node has its log in memory, so redb's default cache of 1 GiB would only hold it again.
const CACHE_BYTES: usize = 8 << 20;

/// From redb's file format.
const HEADER_FLAGS_OFFSET: usize = 9;
const RECOVERY_REQUIRED_FLAG: u8 = 2;

thread_local! {
    static IS_OPENING: Cell<bool> = const { Cell::new(false) };
}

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
        let database = if path.exists() { open_database(path)? } else { create_database(path)? };
        // Even an existing file needs this, because a process may have been killed right after its rename.
        sync_parent(path)?;
        Ok(Self { transaction: None, database, snapshots: SnapshotFolder(path.with_extension("snapshots")) })
    }

    fn transaction(&mut self) -> Result<&WriteTransaction, BoxError> {
        let mut transaction = match self.transaction.take() {
            Some(transaction) => transaction,
            None => self.database.begin_write()?,
        };
        // Without two-phase commit, redb treats a corrupt last commit as an interrupted one and
        // silently rolls it back.
        transaction.set_two_phase_commit(true);
        Ok(self.transaction.insert(transaction))
    }
}

fn create_database(path: &Path) -> Result<Database, BoxError> {
    // A crash during creation must not leave a file that cannot be opened.
    let temp_path = path.with_extension("new");
    let folder = path.parent().ok_or("no folder")?;
    let new_folders =
        Vec::from_iter(folder.ancestors().take_while(|folder| !Path::new(".").join(folder).exists()));
    fs::create_dir_all(folder)?;
    new_folders.into_iter().try_for_each(sync_parent)?;
    fs::write(&temp_path, [])?;
    // The database stays open, because redb ignores I/O errors when it closes.
    let database =
        Database::builder().set_cache_size(CACHE_BYTES).create_with_backend(Backend::open(&temp_path)?)?;
    fs::rename(&temp_path, path)?;
    Ok(database)
}

fn open_database(path: &Path) -> Result<Database, BoxError> {
    let backend = Backend::open(path)?;
    // redb would take an empty file for a new database, and the node would forget its vote.
    if backend.len()? == 0 {
        return Err("the file is empty".into());
    }
    // redb panics on some corrupt files, so convert the panic into an error, and do not print it.
    static SILENCE_HOOK: Once = Once::new();
    SILENCE_HOOK.call_once(|| {
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if !IS_OPENING.get() {
                print(info)
            }
        }));
    });
    let open = || Database::builder().set_cache_size(CACHE_BYTES).create_with_backend(backend);
    IS_OPENING.set(true);
    let result = panic::catch_unwind(open);
    IS_OPENING.set(false);
    Ok(result.map_err(|_| "the file is damaged")??)
}

/// A database file that avoids the ways in which a crash can leave redb 2.6 unable to open it.
#[derive(Debug)]
struct Backend(FileBackend);

impl Backend {
    fn open(path: &Path) -> Result<Self, BoxError> {
        let backend = FileBackend::new(fs::File::options().read(true).write(true).open(path)?)?;
        // The repair must not build on what a killed process has left only in the page cache.
        backend.sync_data(false)?;
        Ok(Self(backend))
    }
}

impl StorageBackend for Backend {
    fn set_len(&self, len: u64) -> io::Result<()> {
        // redb can write a header that needs the new size before it has synced that size.
        self.0.set_len(len)?;
        self.0.sync_data(false)
    }

    fn len(&self) -> io::Result<u64> {
        self.0.len()
    }

    fn read(&self, offset: u64, len: usize) -> io::Result<Vec<u8>> {
        let mut bytes = self.0.read(offset, len)?;
        // redb clears this flag before its repair is durable and complete, so a cleared flag proves nothing.
        if let (0, Some(flags)) = (offset, bytes.get_mut(HEADER_FLAGS_OFFSET)) {
            *flags |= RECOVERY_REQUIRED_FLAG;
        }
        Ok(bytes)
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.0.write(offset, data)
    }

    fn sync_data(&self, is_eventual: bool) -> io::Result<()> {
        self.0.sync_data(is_eventual)
    }
}

/// redb verifies its own checksums only after a crash. The node checks everything but the entries itself.
fn with_checksum(mut bytes: Vec<u8>) -> Vec<u8> {
    bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
    bytes
}

fn without_checksum(row: &[u8]) -> Option<&[u8]> {
    let (bytes, checksum) = row.split_last_chunk()?;
    (crc32fast::hash(bytes) == u32::from_le_bytes(*checksum)).then_some(bytes)
}

/// Converts a file of format 1. The next `sync` commits that atomically.
fn migrate(
    state_table: &mut Table<&str, Vec<u8>>,
    log_table: &mut Table<Index, Vec<u8>>,
) -> Result<(), BoxError> {
    let Some(snapshot) = state_table.remove(FORMAT_1_SNAPSHOT_KEY)?.map(|bytes| bytes.value()) else {
        return Ok(());
    };
    state_table.insert(SNAPSHOT_KEY, snapshot)?;
    let rows = log_table.iter()?.map(|row| row.map(|(index, bytes)| (index.value(), bytes.value())));
    for (index, bytes) in rows.collect::<Result<Vec<_>, _>>()? {
        let bytes = match from_bytes(&bytes)? {
            LogEntry::<Put> { term, command: Some(Payload::Command(put)) } => {
                to_vec(&LogEntry { term, command: Some(Payload::Command(Command::new(None, put))) })?
            }
            _ => bytes,
        };
        log_table.insert(index, with_checksum(bytes))?;
    }
    Ok(())
}

impl Storage<Command> for Disk {
    fn load(&mut self) -> Result<Saved<Command>, BoxError> {
        let (transaction, mut saved) = (self.transaction()?, Saved::default());
        let (mut state_table, mut log_table) =
            (transaction.open_table(STATE_TABLE)?, transaction.open_table(LOG_TABLE)?);
        migrate(&mut state_table, &mut log_table)?;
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
