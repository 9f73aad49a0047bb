//! The checkpoint from which `fuzz --resume` continues: the document of the campaign so far, with its identity.

use crate::atomic_file::write;
use crate::campaign::retry::saved_failures::Retried;
use crate::files::read_written;
use crate::output::capsule_store::file_name;
use crate::output::report_folder::Folder;
use crate::output::say;
use std::io::{self, ErrorKind};
use whitewater_campaign::group::Group;
use whitewater_report::caught::Fate;
use whitewater_report::merged::{conflict, doubt};
use whitewater_report::restore::restore_report;
use whitewater_report::result::{Status, TestReport};
use whitewater_scenario::plan::PROGRAM;

/// Writes the checkpoint. The results must be those of the first seeds.
pub(crate) fn save(folder: &Folder, so_far: &TestReport) -> io::Result<()> {
    write(&folder.progress(), so_far.document(so_far.status().exit_code(), None))
}

/// The results in the checkpoint, if they are still true of the campaign `blank`. Says why if they cannot be used.
pub(crate) fn load(
    folder: &Folder,
    blank: &TestReport,
    saved: &[Retried],
    program: &str,
) -> Option<TestReport> {
    let file = folder.progress();
    let place = |capsule: &str| folder.failures().join(capsule).display().to_string();
    let checkpoint = match read_written(&file) {
        Err(error) if error.kind() == ErrorKind::NotFound => Err("there is no checkpoint".to_owned()),
        Err(error) => Err(error.to_string()),
        Ok(text) if is_format_1(&text) => {
            Err("an older version wrote it, so it cannot be verified".to_owned())
        }
        Ok(text) => restore_report(&text, program, place),
    };
    let note =
        |why| say(format_args!("note: starting from the first seed, not from {}: {why}", file.display()));
    checkpoint.and_then(|checkpoint| verified(checkpoint, blank, saved)).map_err(note).ok()
}

/// Returns true for a checkpoint that starts with a hash of the executable, and has no identity.
fn is_format_1(text: &str) -> bool {
    text.split_once('\n').is_some_and(|(hash, _)| u64::from_str_radix(hash, 16).is_ok())
}

fn verified(mut checkpoint: TestReport, blank: &TestReport, saved: &[Retried]) -> Result<TestReport, String> {
    if checkpoint.record.shards != blank.record.shards {
        return Err("the shards differ".to_owned());
    }
    if let Some(why) = conflict(blank, &checkpoint).or_else(|| doubt(blank, &checkpoint).map(str::to_owned)) {
        return Err(why);
    }
    // The executable is unchanged, so only an external program can differ in a way that the identity misses.
    if blank.record.subjects.iter().all(|one| one.asked.overrides.system.as_deref() != Some(PROGRAM)) {
        return Ok(checkpoint);
    }
    let was_running = std::mem::take(&mut checkpoint.interrupted);
    let is_finished = !was_running || checkpoint.status() == Status::Passed;
    let reproduces = |group: &Group| {
        let name = group.capsule.as_ref().map(file_name);
        saved.iter().any(|one| one.result.fate == Fate::Fails && Some(&one.result.capsule) == name.as_ref())
    };
    match &checkpoint.record.groups[..] {
        [] if is_finished => {
            Err("that campaign has finished, and the program may have changed since".to_owned())
        }
        groups if !groups.iter().all(reproduces) => Err("one of its failures did not reproduce".to_owned()),
        _ => Ok(checkpoint),
    }
}
