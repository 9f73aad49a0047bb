//! Marks a previous result as interrupted, so that it is not mistaken for the result of a later command.

use crate::atomic_file::write;
use crate::files::read_generated;
use crate::output::campaign::run_env;
use crate::output::eprint;
use crate::output::report_folder::{RESULT_FILES, ReportFolder};
use std::fs::{self, File};
use std::path::Path;
use std::time::Instant;
use whitewater_report::restore::restore_report;

/// Marks the report in the folder `root`, and the campaign document in the file `output`. Their data is kept if
/// they can be rewritten. Otherwise, as on a full disk, they are removed.
pub(crate) fn invalidate(root: &Path, output: Option<&Path>, program: &str) {
    let load_as_interrupted = |file: &Path| {
        let capsule_path = |name: &str| root.join("latest/failures").join(name).display().to_string();
        let mut report = restore_report(&read_generated(file).ok()?, program, capsule_path).ok()?;
        report.interrupted = true;
        Some(report)
    };
    // The command reports a write error when it writes its own result to the same place.
    let is_marked = load_as_interrupted(&root.join("latest/summary.json")).is_some_and(|report| {
        ReportFolder::open(root)
            .and_then(|folder| folder.write_report(&report, &run_env(0, Instant::now())))
            .is_ok()
    });
    if !is_marked {
        RESULT_FILES.iter().for_each(|name| discard(&root.join("latest").join(name)));
    }
    if let Some((file, report)) = output.and_then(|file| Some((file, load_as_interrupted(file)?)))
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
        eprint(format_args!(
            "warning: {} is from an earlier command, and cannot be removed: {error}",
            file.display()
        ));
    }
}
