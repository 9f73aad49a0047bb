//! Tests the migration of the example's files under crashes: each start first turns the file back into an old one.

use super::KvExample;
use super::disk::{Disk, LOG_TABLE, STATE_TABLE};
use super::snapshots::sync_parent;
use super::store::Command;
use redb::backends::InMemoryBackend;
use redb::{ReadableTable, StorageBackend};
use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use whitewater_store::{BoxError, Service, ServiceSpec};

/// Replaces a file of today's format atomically, and writes it only once, so that most crashes hit the migration.
fn downgrade(path: &Path) -> Result<(), BoxError> {
    let bytes = fs::read(path)?;
    let copy = InMemoryBackend::new();
    copy.set_len(bytes.len() as u64)?;
    copy.write(0, &bytes)?;
    let new = match redb::Database::builder().create_with_backend(copy) {
        Err(redb::DatabaseError::UpgradeRequired(_)) => return Ok(()),
        result => result?,
    };
    let scratch = tempfile::NamedTempFile::new()?;
    let old = redb_2::Database::create(scratch.path())?;
    let source = new.begin_write()?;
    let target = old.begin_write()?;
    for row in source.open_table(STATE_TABLE)?.iter()? {
        let (key, value) = row?;
        target
            .open_table(redb_2::TableDefinition::<&str, Vec<u8>>::new("state"))?
            .insert(key.value(), value.value())?;
    }
    for row in source.open_table(LOG_TABLE)?.iter()? {
        let (index, value) = row?;
        target
            .open_table(redb_2::TableDefinition::<u64, Vec<u8>>::new("log"))?
            .insert(index.value(), value.value())?;
    }
    target.commit()?;
    // The copy is taken while the database is open, as after a kill.
    let temp_path = path.with_extension("old");
    let mut file = File::create(&temp_path)?;
    file.write_all(&fs::read(scratch.path())?)?;
    file.sync_all()?;
    fs::rename(temp_path, path)?;
    Ok(sync_parent(path)?)
}

struct UpgradedKvExample;

impl ServiceSpec for UpgradedKvExample {
    type Command = Command;
    type Storage = Disk;

    fn open(dir: &Path) -> Result<Disk, BoxError> {
        let path = dir.join("kv.redb");
        if path.exists() {
            downgrade(&path)?;
        }
        Disk::open(&path)
    }

    fn command(value: String) -> Command {
        KvExample::command(value)
    }

    fn text(command: &Command) -> String {
        KvExample::text(command)
    }
}

#[test]
#[ignore = "it is slow; `make test-kv-store` runs it"]
fn migration_loses_nothing_in_a_crash() {
    let report_dir = concat!(env!("CARGO_TARGET_TMPDIR"), "/store-kv-upgrade");
    let project = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/command/store/kv/project.toml");
    let args =
        ["--report-dir", report_dir, "--project", project, "--profile", "upgrade", "-k", "store/crash"];
    whitewater_cli::assert_store::<Service<UpgradedKvExample>>(&args);
}
