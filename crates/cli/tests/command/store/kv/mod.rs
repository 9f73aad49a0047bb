//! Tests the storage of the `raft` crate's key-value example.

#[path = "../../../../../raft/examples/kv/disk.rs"]
mod disk;
#[path = "../../../../../raft/examples/kv/old_files.rs"]
mod old_files;
#[path = "../../../../../raft/examples/kv/snapshots.rs"]
mod snapshots;
mod upgrade;

use crate::machine::kv::store;
use disk::Disk;
use std::path::Path;
use store::{Command, Put};
use whitewater_store::{BoxError, Service, ServiceSpec};

struct KvExample;

impl ServiceSpec for KvExample {
    type Command = Command;
    type Storage = Disk;

    fn open(dir: &Path) -> Result<Disk, BoxError> {
        // The example creates the folders of its file.
        Disk::open(&dir.join("nodes/1/kv.redb"))
    }

    fn command(value: String) -> Command {
        Command::new(None, Put { key: "key".into(), value: value.into() })
    }

    fn text(command: &Command) -> String {
        command.command.value.to_string()
    }
}

/// The regressions in this folder are failures of redb 2.6. Set
/// `STORE_PROFILE` to run another profile.
#[test]
#[ignore = "it is slow; `make test-kv-store` runs it"]
fn kv_example_passes() {
    let report_dir = concat!(env!("CARGO_TARGET_TMPDIR"), "/store-kv");
    let project = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/command/store/kv/project.toml");
    let profile = std::env::var("STORE_PROFILE").unwrap_or("quick".to_owned());
    let args = ["--report-dir", report_dir, "--project", project, "--profile", &profile];
    whitewater_cli::assert_store::<Service<KvExample>>(&args);
}
