//! Marks a previous result as interrupted, so that it is not mistaken for the result of a later command.

use crate::atomic_file::write;
use crate::files::read_generated_file;
use crate::output::campaign::report_environment;
use crate::output::eprint;
use crate::output::report_folder::{RESULT_FILES, ReportFolder};
use std::fs::{self, File};
use std::path::Path;
use std::time::Instant;
use whitewater_report::restore::restore_report;

/// Marks the previous results as interrupted: the report in the folder `report_dir`, and the JSON report
/// in the file `output`. A result that cannot be rewritten, for example on a full disk, is deleted
/// instead.
pub(crate) fn invalidate_previous_results(report_dir: &Path, output: Option<&Path>, program: &str) {
    let load_as_interrupted = |file: &Path| {
        let capsule_path = |name: &str| report_dir.join("latest/failures").join(name).display().to_string();
        let mut report = restore_report(&read_generated_file(file).ok()?, program, capsule_path).ok()?;
        report.interrupted = true;
        Some(report)
    };
    // A write error is ignored here. The command reports it later, when it writes its own result to
    // this folder.
    let is_marked_interrupted =
        load_as_interrupted(&report_dir.join("latest/summary.json")).is_some_and(|report| {
            ReportFolder::open(report_dir)
                .and_then(|folder| folder.write_report(&report, &report_environment(0, Instant::now())))
                .is_ok()
        });
    if !is_marked_interrupted {
        RESULT_FILES.iter().for_each(|name| remove_stale_result(&report_dir.join("latest").join(name)));
    }
    if let Some((file, report)) = output.and_then(|file| Some((file, load_as_interrupted(file)?)))
        && write(file, report.document(report.status().exit_code(), None)).is_err()
    {
        remove_stale_result(file);
    }
}

/// Deletes a stale result file that cannot be overwritten. Deleting works even on a full disk.
pub(super) fn remove_stale_result(file: &Path) {
    // In a read-only folder the file cannot be deleted, but it may still be possible to truncate it.
    if file.is_file()
        && let Err(error) = fs::remove_file(file).or_else(|_| File::create(file).map(drop))
    {
        eprint(format_args!(
            "warning: {} is from an earlier command, and cannot be removed: {error}",
            file.display()
        ));
    }
}
