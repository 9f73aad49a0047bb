//! Marks a previous result as interrupted, so that it cannot pass for that of a command that ended without one.

use crate::atomic_file::write;
use crate::files::read_written;
use crate::output::campaign::env;
use crate::output::report_folder::Folder;
use std::path::Path;
use std::time::Instant;
use whitewater_report::restore::restore_report;

/// Marks the report in the folder `root`, and the campaign document in the file `output`. Their data is kept.
pub(crate) fn invalidate(root: &Path, output: Option<&Path>, program: &str) {
    let interrupted = |file: &Path| {
        let place = |name: &str| root.join("latest/failures").join(name).display().to_string();
        let mut report = restore_report(&read_written(file).ok()?, program, place).ok()?;
        report.interrupted = true;
        Some(report)
    };
    // The command reports a write error when it writes its own result to the same place.
    if let Some(report) = interrupted(&root.join("latest/summary.json")) {
        _ = Folder::open(root).and_then(|folder| folder.report(&report, &env(0, Instant::now())));
    }
    if let Some((file, report)) = output.and_then(|file| Some((file, interrupted(file)?))) {
        _ = write(file, report.document(report.status().exit_code(), None));
    }
}
