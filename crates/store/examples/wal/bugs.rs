//! The bugs that can be planted in the log.

use std::sync::OnceLock;

/// The last two cause only warnings.
pub(crate) const BUGS: [&str; 19] = [
    "no-fsync",
    "unflushed-buffer",
    "background-fsync",
    "no-checksum",
    "refuses-torn-tail",
    "keeps-torn-tail",
    "truncation-not-synced",
    "truncation-in-memory",
    "vote-in-place",
    "compacts-in-place",
    "rename-without-fsync",
    "no-folder-fsync-after-rename",
    "trips-over-temporary-file",
    "ignores-fsync-error",
    "retries-fsync",
    "ignores-short-write",
    "drops-corrupt-entries",
    "no-folder-fsync-after-compaction",
    "loaded-data-not-synced",
];

static PLANTED: OnceLock<Vec<String>> = OnceLock::new();

pub(crate) fn plant(names: impl Iterator<Item = String>) {
    for name in PLANTED.get_or_init(|| names.collect()) {
        assert!(BUGS.contains(&name.as_str()), "unknown bug `{name}`; choose from {BUGS:?}");
    }
}

pub(crate) fn has_bug(name: &str) -> bool {
    debug_assert!(BUGS.contains(&name), "{name}");
    PLANTED.get().is_some_and(|planted| planted.iter().any(|other| other == name))
}
