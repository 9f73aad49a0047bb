//! Marks a previous result as interrupted, so that it cannot pass for that of a command that ended without one.

use crate::atomic_file::write;
use crate::files::read_written;
use crate::output::campaign::env;
use crate::output::report_folder::{Folder, SHEETS};
use crate::output::say;
use std::fs::{self, File};
use std::path::Path;
use std::time::Instant;
use whitewater_report::restore::restore_report;

/// Marks the report in the folder `root`, and the campaign document in the file `output`. Their data is kept if
/// they can be rewritten. Otherwise, as on a full disk, they are removed.
pub(crate) fn invalidate(root: &Path, output: Option<&Path>, program: &str) {
    let interrupted = |file: &Path| {
        let place = |name: &str| root.join("latest/failures").join(name).display().to_string();
        let mut report = restore_report(&read_written(file).ok()?, program, place).ok()?;
        report.interrupted = true;
        Some(report)
    };
    // The command reports a write error when it writes its own result to the same place.
    let is_marked = interrupted(&root.join("latest/summary.json")).is_some_and(|report| {
        Folder::open(root).and_then(|folder| folder.report(&report, &env(0, Instant::now()))).is_ok()
    });
    if !is_marked {
        SHEETS.iter().for_each(|name| discard(&root.join("latest").join(name)));
    }
    if let Some((file, report)) = output.and_then(|file| Some((file, interrupted(file)?)))
        && write(file, report.document(report.status().exit_code(), None)).is_err()
    {
        discard(file);
    }
}

/// Removes an earlier result that cannot be replaced. This needs no free space.
pub(super) fn discard(file: &Path) {
    // In a read-only folder, the file may still be writable.
    if file.is_file()
        && let Err(error) = fs::remove_file(file).or_else(|_| File::create(file).map(drop))
    {
        say(format_args!(
            "warning: {} is from an earlier command, and cannot be removed: {error}",
            file.display()
        ));
    }
}
