//! Keeps a report with a failure when another campaign takes its place in the report folder.

use crate::output::eprint;
use std::path::{Path, PathBuf};
use whitewater_report::supersedes;
use whitewater_report::test_report::TestReport;

/// The subfolder of the report folder that holds such reports.
pub(super) const REPLACED_DIR: &str = "replaced";

/// Whose report a command expects to find in `latest`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Predecessor {
    /// That of an earlier command. If the new report is about the same tests, it supersedes their failures.
    Earlier,
    /// The one that it wrote when it started. So any failure there is from a campaign that ran at the same time.
    Own,
}

/// Returns true if `old_report` has a failure that `new_report` does not supersede.
pub(super) fn must_keep(old_report: &TestReport, new_report: &TestReport, predecessor: Predecessor) -> bool {
    let is_superseded = predecessor == Predecessor::Earlier && supersedes(new_report, old_report);
    old_report.worst_failure().is_some() && !is_superseded
}

/// Returns true for a file of a kept report. A search of `root` for shards must not take it for one.
pub(crate) fn is_replaced(file: &Path, root: &Path) -> bool {
    let mut folders = file.ancestors().take_while(|folder| *folder != root);
    folders.any(|folder| folder.ends_with(REPLACED_DIR) && folder.with_file_name("latest").is_dir())
}

pub(crate) fn warn_of_replaced(kept_reports: impl IntoIterator<Item = PathBuf>) {
    for folder in kept_reports {
        eprint(format_args!(
            "warning: an earlier campaign FAILED in this report folder; its report is now in {}",
            folder.display()
        ));
        eprint("help: give each campaign its own --report-dir");
    }
}
