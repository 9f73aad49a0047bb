//! The checkpoint for `fuzz --resume`: the partial JSON report of a campaign, with the system's identity.

use crate::atomic_file::write;
use crate::campaign::retry::saved_failures::RetriedCapsule;
use crate::files::read_generated;
use crate::output::capsule_store::file_name;
use crate::output::eprint;
use crate::output::report_folder::ReportFolder;
use std::io::{self, ErrorKind};
use whitewater_campaign::group::FailureGroup;
use whitewater_report::failure_groups::RetryResult;
use whitewater_report::merge::{conflict, unverified_reason};
use whitewater_report::restore::restore_report;
use whitewater_report::test_report::{Status, TestReport};
use whitewater_scenario::plan::EXTERNAL_SYSTEM;

/// Writes the checkpoint. The results must cover a contiguous prefix of the seeds.
pub(crate) fn save(folder: &ReportFolder, partial: &TestReport) -> io::Result<()> {
    write(&folder.checkpoint_file(), partial.document(partial.status().exit_code(), None))
}

/// Loads the checkpoint if it is valid for the campaign that the empty report `current` describes.
/// Otherwise prints the reason.
pub(crate) fn load(
    folder: &ReportFolder,
    current: &TestReport,
    saved: &[RetriedCapsule],
    program: &str,
) -> Option<TestReport> {
    let file = folder.checkpoint_file();
    let capsule_path = |capsule: &str| folder.failures().join(capsule).display().to_string();
    let checkpoint = match read_generated(&file) {
        Err(error) if error.kind() == ErrorKind::NotFound => Err("there is no checkpoint".to_owned()),
        Err(error) => Err(error.to_string()),
        Ok(text) if is_legacy_format(&text) => {
            Err("an older version wrote it, so it cannot be verified".to_owned())
        }
        Ok(text) => restore_report(&text, program, capsule_path),
    };
    let print_note = |reason| {
        eprint(format_args!("note: starting from the first seed, not from {}: {reason}", file.display()))
    };
    checkpoint.and_then(|checkpoint| verify(checkpoint, current, saved)).map_err(print_note).ok()
}

/// Returns true for a checkpoint that starts with a hash of the executable, and has no identity.
fn is_legacy_format(text: &str) -> bool {
    text.split_once('\n').is_some_and(|(hash, _)| u64::from_str_radix(hash, 16).is_ok())
}

fn verify(
    mut checkpoint: TestReport,
    current: &TestReport,
    saved: &[RetriedCapsule],
) -> Result<TestReport, String> {
    if checkpoint.record.shards != current.record.shards {
        return Err("the shards differ".to_owned());
    }
    if let Some(reason) =
        conflict(current, &checkpoint).or_else(|| unverified_reason(current, &checkpoint).map(str::to_owned))
    {
        return Err(reason);
    }
    // The executable is unchanged, so only an external program can differ in a way that the identity misses.
    if current
        .record
        .subjects
        .iter()
        .all(|subject| subject.asked.overrides.system.as_deref() != Some(EXTERNAL_SYSTEM))
    {
        return Ok(checkpoint);
    }
    let was_running = std::mem::take(&mut checkpoint.interrupted);
    let is_finished = !was_running || checkpoint.status() == Status::Passed;
    let reproduces = |group: &FailureGroup| {
        let name = group.capsule.as_ref().map(file_name);
        saved.iter().any(|retried| {
            retried.result.fate == RetryResult::Fails && Some(&retried.result.capsule) == name.as_ref()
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
