//! The node's storage, in a redb file. Updates collect in one transaction, and `sync` commits it with an fsync.

use std::path::Path;
use std::{fs, io};

use postcard::{from_bytes, to_stdvec};
use redb::backends::FileBackend;
use redb::{Database, ReadableTable, StorageBackend, TableDefinition, WriteTransaction};
use whitewater_raft::service::{BoxError, Index, Saved, Storage, Update};

use super::store::Put;

const LOG_TABLE: TableDefinition<Index, Vec<u8>> = TableDefinition::new("log");
const STATE_TABLE: TableDefinition<&str, Vec<u8>> = TableDefinition::new("state");

/// From redb's file format.
const HEADER_FLAGS_OFFSET: usize = 9;
const RECOVERY_REQUIRED_FLAG: u8 = 2;

pub(crate) struct Disk {
    // Declared before `database`, so that it is dropped first: dropping a database blocks until the
    // open transaction ends.
    transaction: Option<WriteTransaction>,
    database: Database,
}

impl Disk {
    /// Opens or creates the database file, and locks the file against other processes.
    pub(crate) fn open(path: &Path) -> Result<Self, BoxError> {
        let database = if path.exists() { open_database(path)? } else { create_database(path)? };
        // Even an existing file needs this, because a process may have been killed right after its rename.
        sync_parent(path)?;
        Ok(Self { transaction: None, database })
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

/// Makes the name of a file or folder durable. Windows cannot sync a folder.
fn sync_parent(path: &Path) -> io::Result<()> {
    let parent = Path::new(".").join(path.parent().unwrap_or(path));
    if cfg!(unix) { fs::File::open(parent)?.sync_all() } else { Ok(()) }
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
    let database = Database::builder().create_with_backend(Backend::open(&temp_path)?)?;
    fs::rename(&temp_path, path)?;
    Ok(database)
}

fn open_database(path: &Path) -> Result<Database, BoxError> {
    let backend = Backend::open(path)?;
    // redb would take an empty file for a new database, and the node would forget its vote.
    if backend.len()? == 0 {
        return Err("the file is empty".into());
    }
    // redb panics on some corrupt files, so convert the panic into an error.
    let open = || Database::builder().create_with_backend(backend);
    Ok(std::panic::catch_unwind(open).map_err(|_| "the file is damaged")??)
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

impl Storage<Put> for Disk {
    fn load(&mut self) -> Result<Saved<Put>, BoxError> {
        let transaction = self.transaction()?;
        let (state_table, mut saved) = (transaction.open_table(STATE_TABLE)?, Saved::default());
        if let Some(bytes) = state_table.get("hard_state")? {
            saved.hard_state = from_bytes(&bytes.value())?;
        }
        if let Some(bytes) = state_table.get("snapshot")? {
            saved.snapshot = Some(from_bytes(&bytes.value())?);
        }
        for row in transaction.open_table(LOG_TABLE)?.iter()? {
            let (index, bytes) = row?;
            saved.entries.push((index.value(), from_bytes(&bytes.value())?));
        }
        Ok(saved)
    }

    fn write(&mut self, update: Update<'_, Put>) -> Result<(), BoxError> {
        let transaction = self.transaction()?;
        let (mut state_table, mut log_table) =
            (transaction.open_table(STATE_TABLE)?, transaction.open_table(LOG_TABLE)?);
        if let Some(hard_state) = update.hard_state() {
            state_table.insert("hard_state", to_stdvec(&hard_state)?)?;
        }
        if let Some(snapshot) = update.snapshot() {
            state_table.insert("snapshot", to_stdvec(snapshot)?)?;
            log_table.retain_in(..=snapshot.last_index, |_, _| false)?;
        }
        if let Some(from_index) = update.truncate_from() {
            log_table.retain_in(from_index.., |_, _| false)?;
        }
        for (index, entry) in update.entries() {
            log_table.insert(index, to_stdvec(entry)?)?;
        }
        Ok(())
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        Ok(self.transaction.take().map_or(Ok(()), WriteTransaction::commit)?)
    }
}
