//! The checkpoint for `fuzz --resume`. It holds the partial JSON report of a campaign, and
//! checksums that identify the system under test.

use crate::atomic_file::write;
use crate::campaign::retry::saved_failures::RetriedCapsule;
use crate::files::paths::file_name;
use crate::files::read_generated_file;
use crate::output::ownership::require_own;
use crate::output::report_folder::ReportFolder;
use std::io::{self, ErrorKind};
use whitewater_campaign::group::FailureGroup;
use whitewater_report::failure_groups::RetryResult;
use whitewater_report::merge::{conflict, unverified_reason};
use whitewater_report::restore::restore_report;
use whitewater_report::test_report::{Status, TestReport};
use whitewater_scenario::plan::EXTERNAL_SYSTEM;

/// Writes the checkpoint. The results and the cancelled runs must together cover a prefix of the seeds.
pub(crate) fn save(folder: &ReportFolder, partial_report: &TestReport) -> io::Result<()> {
    require_own(&folder.checkpoint_file())?;
    write(&folder.checkpoint_file(), partial_report.document(partial_report.status().exit_code(), None))
}

/// Loads the checkpoint if it belongs to the same campaign as `current_report`, a report without results.
/// Otherwise returns why the campaign cannot be resumed.
pub(crate) fn load(
    folder: &ReportFolder,
    current_report: &TestReport,
    retried_capsules: &[RetriedCapsule],
    program: &str,
) -> Result<TestReport, String> {
    let file = folder.checkpoint_file();
    let capsule_path = |capsule: &str| folder.failures_dir().join(capsule).display().to_string();
    let checkpoint = match read_generated_file(&file) {
        Err(error) if error.kind() == ErrorKind::NotFound => Err("there is no checkpoint".to_owned()),
        Err(error) => Err(error.to_string()),
        Ok(text) => restore_report(&text, program, capsule_path),
    };
    verify_checkpoint(checkpoint?, current_report, retried_capsules)
}

fn verify_checkpoint(
    mut checkpoint: TestReport,
    current_report: &TestReport,
    retried_capsules: &[RetriedCapsule],
) -> Result<TestReport, String> {
    if checkpoint.record.shards != current_report.record.shards {
        return Err("the shards differ".to_owned());
    }
    if let Some(reason) = conflict(current_report, &checkpoint)
        .or_else(|| unverified_reason(current_report, &checkpoint).map(str::to_owned))
    {
        return Err(reason);
    }
    // The checks above show that this executable is unchanged, which covers any system compiled into
    // it. An external program can change without its checksums changing, so it needs the checks
    // below.
    if current_report.components().is_empty()
        && current_report
            .record
            .subjects
            .iter()
            .all(|subject| subject.asked.overrides.system.as_deref() != Some(EXTERNAL_SYSTEM))
    {
        return Ok(checkpoint);
    }
    let was_interrupted = std::mem::take(&mut checkpoint.interrupted);
    let is_finished = !was_interrupted || checkpoint.status() == Status::Passed;
    let reproduces = |group: &FailureGroup| {
        let name = group.capsule.as_ref().map(file_name);
        retried_capsules.iter().any(|retried_capsule| {
            retried_capsule.result.fate == RetryResult::Fails
                && Some(&retried_capsule.result.capsule) == name.as_ref()
        })
    };
    match &checkpoint.record.groups[..] {
        [] if is_finished => {
            Err("that campaign has finished, and the program may have changed since".to_owned())
        }
        groups if !groups.iter().all(reproduces) => Err("one of its failures did not reproduce".to_owned()),
        _ => Ok(checkpoint),
    }
}
