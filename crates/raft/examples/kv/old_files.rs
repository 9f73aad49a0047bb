//! Reads the files that earlier releases wrote with redb 2.6, without changing them.

use std::cell::Cell;
use std::path::Path;
use std::sync::Once;
use std::{fs, panic};

use postcard::{from_bytes, to_vec};
use redb::WriteTransaction;
use redb_2::backends::InMemoryBackend;
use redb_2::{Database, ReadableTable, StorageBackend, TableDefinition};
use whitewater_raft::service::{BoxError, Index, LogEntry, Payload};

use super::disk::{LOG_TABLE, SNAPSHOT_KEY, STATE_TABLE, with_checksum};
use super::store::{Command, Put};

/// The key in files whose commands have no sessions, and whose entries no checksums.
const FORMAT_1_SNAPSHOT_KEY: &str = "snapshot";

/// From the file format of redb 2.6.
const HEADER_FLAGS_OFFSET: usize = 9;
const RECOVERY_REQUIRED_FLAG: u8 = 2;

thread_local! {
    static IS_READING: Cell<bool> = const { Cell::new(false) };
}

pub(crate) struct Rows {
    state: Vec<(String, Vec<u8>)>,
    log: Vec<(Index, Vec<u8>)>,
}

pub(crate) fn read(path: &Path) -> Result<Rows, BoxError> {
    let bytes = fs::read(path)?;
    // redb 2.6 panics on some corrupt files, so convert the panic into an error, and do not print it.
    static SILENCE_HOOK: Once = Once::new();
    SILENCE_HOOK.call_once(|| {
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if !IS_READING.get() {
                print(info);
            }
        }));
    });
    IS_READING.set(true);
    let result = panic::catch_unwind(|| read_rows(bytes));
    IS_READING.set(false);
    result.map_err(|_| "the file is damaged")?
}

fn read_rows(mut bytes: Vec<u8>) -> Result<Rows, BoxError> {
    // That version clears this flag before its repair is durable.
    *bytes.get_mut(HEADER_FLAGS_OFFSET).ok_or("the file is damaged")? |= RECOVERY_REQUIRED_FLAG;
    let copy = InMemoryBackend::new();
    copy.set_len(bytes.len() as u64)?;
    copy.write(0, &bytes)?;
    drop(bytes);
    let mut database = Database::builder().set_cache_size(0).create_with_backend(copy)?;
    // The new file's checksums would hide any damage that is copied into it.
    database.check_integrity()?;
    // Unlike a reader, a writer can open the tables of a node that has never stored anything.
    let transaction = database.begin_write()?;
    let state = transaction.open_table(TableDefinition::<&str, Vec<u8>>::new("state"))?;
    let log = transaction.open_table(TableDefinition::<Index, Vec<u8>>::new("log"))?;
    let state_rows = state.iter()?.map(|row| row.map(|(key, bytes)| (key.value().to_owned(), bytes.value())));
    let log_rows = log.iter()?.map(|row| row.map(|(index, bytes)| (index.value(), bytes.value())));
    Ok(Rows { state: state_rows.collect::<Result<_, _>>()?, log: log_rows.collect::<Result<_, _>>()? })
}

impl Rows {
    /// Writes the rows in today's format.
    pub(crate) fn write(self, transaction: &WriteTransaction) -> Result<(), BoxError> {
        let is_format_1 = self.state.iter().any(|(key, _)| key == FORMAT_1_SNAPSHOT_KEY);
        let mut state_table = transaction.open_table(STATE_TABLE)?;
        for (key, bytes) in self.state {
            state_table.insert(if key == FORMAT_1_SNAPSHOT_KEY { SNAPSHOT_KEY } else { &key }, bytes)?;
        }
        let mut log_table = transaction.open_table(LOG_TABLE)?;
        for (index, bytes) in self.log {
            log_table.insert(index, if is_format_1 { convert_entry(bytes)? } else { bytes })?;
        }
        Ok(())
    }
}

fn convert_entry(bytes: Vec<u8>) -> Result<Vec<u8>, BoxError> {
    Ok(with_checksum(match from_bytes(&bytes)? {
        LogEntry::<Put> { term, command: Some(Payload::Command(put)) } => {
            to_vec(&LogEntry { term, command: Some(Payload::Command(Command::new(None, put))) })?
        }
        _ => bytes,
    }))
}
