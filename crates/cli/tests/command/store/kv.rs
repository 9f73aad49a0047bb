//! Tests the storage of the `raft` crate's key-value example.

#[path = "../../../../raft/examples/kv/disk.rs"]
mod disk;

use crate::machine::kv::store;
use disk::Disk;
use std::path::Path;
use store::Put;
use whitewater_store::{BoxError, Service, ServiceSpec};

struct KvExample;

impl ServiceSpec for KvExample {
    type Command = Put;
    type Storage = Disk;

    fn open(dir: &Path) -> Result<Disk, BoxError> {
        // The example creates the folders of its file.
        Disk::open(&dir.join("nodes/1/kv.redb"))
    }

    fn command(value: String) -> Put {
        Put { key: "key".to_owned(), value }
    }

    fn text(put: &Put) -> String {
        put.value.clone()
    }
}

/// The crate's regressions folder has the failures that the example's workarounds for redb prevent.
#[test]
#[ignore = "redb's files have several megabytes, so this is slow; `make test-stores` runs it"]
fn kv_example_passes() {
    let report_dir = concat!(env!("CARGO_TARGET_TMPDIR"), "/store-kv");
    let (flag, value) =
        std::env::var("STORE_PROFILE").map_or(("--budget", "225000".to_owned()), |name| ("--profile", name));
    whitewater_cli::assert_store::<Service<KvExample>>(&["--report-dir", report_dir, flag, &value]);
}
