//! Marks a previous result as interrupted, so that it is not mistaken for the result of a later command.

use crate::atomic_file::write;
use crate::files::read_generated_file;
use crate::output::campaign::report_environment;
use crate::output::eprint;
use crate::output::ownership::is_foreign;
use crate::output::replaced::{Predecessor, warn_of_replaced};
use crate::output::report_folder::{RESULT_FILES, ReportFolder};
use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::time::Instant;
use whitewater_report::restore::restore_report;
use whitewater_report::test_report::{Status, TestReport};

/// Marks the previous results as interrupted: the report in the folder `report_dir`, and the JSON report
/// in the file `output`. A result that cannot be rewritten, for example on a full disk, is deleted
/// instead. A failure stays as it is, because nobody can mistake it for a pass.
pub(crate) fn invalidate_previous_results(report_dir: &Path, output: Option<&Path>, program: &str) {
    let mark = |file: &Path, rewrite: &dyn Fn(&TestReport) -> io::Result<()>| {
        let capsule_path = |name: &str| report_dir.join("latest/failures").join(name).display().to_string();
        let mut report = restore_report(&read_generated_file(file).ok()?, program, capsule_path).ok()?;
        if matches!(report.status(), Status::Unmet | Status::Violated | Status::Nondeterministic) {
            return Some(Ok(()));
        }
        report.interrupted = true;
        Some(rewrite(&report))
    };
    // A write error is ignored here. The command reports it later, when it writes its own result to
    // this folder.
    let rewrite_folder = |report: &TestReport| {
        let env = report_environment(0, Instant::now());
        ReportFolder::open(report_dir)?.write_report(report, &env, Predecessor::Earlier).map(warn_of_replaced)
    };
    if !matches!(mark(&report_dir.join("latest/summary.json"), &rewrite_folder), Some(Ok(()))) {
        for file in RESULT_FILES.map(|name| report_dir.join("latest").join(name)) {
            if !is_foreign(&file) {
                remove_stale_result(&file);
            }
        }
    }
    if let Some(file) = output
        && let Some(Err(_)) =
            mark(file, &|report| write(file, report.document(report.status().exit_code(), None)))
    {
        remove_stale_result(file);
    }
}

/// Deletes a stale result file that cannot be overwritten. Deleting works even on a full disk.
pub(super) fn remove_stale_result(file: &Path) {
    // In a read-only folder the file cannot be deleted, but it may still be possible to truncate it.
    if let Ok(target) = file.canonicalize()
        && target.is_file()
        && let Err(error) = fs::remove_file(&target).or_else(|_| File::create(&target).map(drop))
    {
        eprint(format_args!(
            "warning: {} is from an earlier command, and cannot be removed: {error}",
            file.display()
        ));
    }
}
