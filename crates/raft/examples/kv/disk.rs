//! The node's storage, in a redb file. Updates collect in one transaction, and `sync` commits it with an fsync.

use std::fs;
use std::path::Path;

use postcard::{from_bytes, to_stdvec};
use redb::{Database, ReadableTable, TableDefinition, WriteTransaction};
use whitewater_raft::service::{BoxError, Index, Saved, Storage, Update};

use super::store::Put;

const LOG: TableDefinition<Index, Vec<u8>> = TableDefinition::new("log");
const STATE: TableDefinition<&str, Vec<u8>> = TableDefinition::new("state");

pub(crate) struct Disk {
    // Dropping a database waits for its transaction, so this field comes first.
    transaction: Option<WriteTransaction>,
    database: Database,
}

impl Disk {
    /// Opens or creates the file, and locks it against other processes.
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
        // redb panics on some kinds of damage.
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
        let (state, mut saved) = (transaction.open_table(STATE)?, Saved::default());
        if let Some(bytes) = state.get("hard_state")? {
            saved.hard_state = from_bytes(&bytes.value())?;
        }
        if let Some(bytes) = state.get("snapshot")? {
            saved.snapshot = Some(from_bytes(&bytes.value())?);
        }
        for row in transaction.open_table(LOG)?.iter()? {
            let (index, bytes) = row?;
            saved.entries.push((index.value(), from_bytes(&bytes.value())?));
        }
        Ok(saved)
    }

    fn write(&mut self, update: Update<'_, Put>) -> Result<(), BoxError> {
        let transaction = self.transaction()?;
        let (mut state, mut log) = (transaction.open_table(STATE)?, transaction.open_table(LOG)?);
        if let Some(hard_state) = update.hard_state() {
            state.insert("hard_state", to_stdvec(&hard_state)?)?;
        }
        if let Some(snapshot) = update.snapshot() {
            state.insert("snapshot", to_stdvec(snapshot)?)?;
            log.retain_in(..=snapshot.last_index, |_, _| false)?;
        }
        if let Some(from) = update.truncate_from() {
            log.retain_in(from.., |_, _| false)?;
        }
        for (index, entry) in update.entries() {
            log.insert(index, to_stdvec(entry)?)?;
        }
        Ok(())
    }

    fn sync(&mut self) -> Result<(), BoxError> {
        Ok(self.transaction.take().map_or(Ok(()), WriteTransaction::commit)?)
    }
}
