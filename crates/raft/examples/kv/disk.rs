//! The node's storage, in a redb file. Updates collect in one transaction, and `sync` commits it with an fsync.

use std::fs;
use std::path::Path;

use postcard::{from_bytes, to_stdvec};
use redb::{Database, ReadableTable, TableDefinition, WriteTransaction};
use whitewater_raft::service::{BoxError, Index, Saved, Storage, Update};

use super::store::Put;

const LOG_TABLE: TableDefinition<Index, Vec<u8>> = TableDefinition::new("log");
const STATE_TABLE: TableDefinition<&str, Vec<u8>> = TableDefinition::new("state");

pub(crate) struct Disk {
    // Declared before `database`, so that it is dropped first: dropping a database blocks until the
    // open transaction ends.
    transaction: Option<WriteTransaction>,
    database: Database,
}

impl Disk {
    /// Opens or creates the database file, and locks the file against other processes.
    pub(crate) fn open(path: &Path) -> Result<Self, BoxError> {
        if !path.exists() {
            // A crash during creation must not leave a file that cannot be opened.
            let (folder, temp_path) = (path.parent().ok_or("no folder")?, path.with_extension("new"));
            fs::create_dir_all(folder)?;
            fs::write(&temp_path, [])?;
            Database::create(&temp_path)?;
            fs::rename(&temp_path, path)?;
            #[cfg(unix)]
            fs::File::open(folder)?.sync_all()?;
        }
        // redb panics on some corrupt files, so convert the panic into an error.
        let database =
            std::panic::catch_unwind(|| Database::open(path)).map_err(|_| "the file is damaged")??;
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
