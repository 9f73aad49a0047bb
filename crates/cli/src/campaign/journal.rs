//! The journal records which seed each thread is running, so that the run can be repeated if the process dies.
//!
//! Each thread has a small file and overwrites it before each run. The operating system keeps the written data even if
//! the process dies. A process locks its files while it runs, and removes them if it ends normally.

use crate::atomic_file::{create_locked, open_abandoned};
use std::fs::{self, File};
use std::io::{self, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use tempfile::TempPath;

/// The bytes preallocated for each file, so that the journal keeps working when the disk fills up.
const PREALLOCATED_BYTES: usize = 512;

/// Marks the end of a journal record. Records are overwritten in place, so leftover bytes of a
/// longer record may follow this character.
const RECORD_TERMINATOR: char = '\0';

/// One file per worker thread, recording the seed that the thread is running.
#[derive(Debug)]
pub(crate) struct SeedJournal {
    files: Vec<(TempPath, Mutex<File>)>,
}

/// A simulation run that was in progress when its process died.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AbortedRun {
    /// The path of the scenario, as the user gave it.
    pub(crate) scenario: String,
    pub(crate) seed: u64,
    /// The command line that repeats the run with the campaign's options. `None` if the journal record
    /// is incomplete.
    pub(crate) rerun_command: Option<String>,
}

impl SeedJournal {
    /// Creates a journal with a file for each thread.
    ///
    /// # Errors
    ///
    /// Returns an error if the folder or one of the files cannot be written.
    pub(crate) fn open(folder: &Path, threads: usize) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        let create_file = |thread| {
            let (path, mut file) = create_locked(folder, &format!("{thread}-"), "")?;
            file.write_all(&[b' '; PREALLOCATED_BYTES])?;
            Ok((path, Mutex::new(file)))
        };
        Ok(Self { files: (0..threads).map(create_file).collect::<io::Result<_>>()? })
    }

    /// Records that a thread is starting this seed. Ignores errors, because a campaign can continue
    /// without its journal.
    pub(crate) fn record_start(&self, thread: usize, scenario: &str, seed: u64, rerun_command: &str) {
        let (_, file) = &self.files[thread];
        let mut file = file.lock().unwrap_or_else(PoisonError::into_inner);
        let record = format!("{seed} {scenario}\n{rerun_command}{RECORD_TERMINATOR}");
        let _ = file.seek(SeekFrom::Start(0)).and_then(|_| file.write_all(record.as_bytes()));
    }
}

/// Returns the runs that were in progress when earlier processes died, and deletes the journal
/// files of those processes.
pub(crate) fn take_aborted_runs(folder: &Path) -> Vec<AbortedRun> {
    let Ok(dir_entries) = fs::read_dir(folder) else { return Vec::new() };
    let mut paths: Vec<PathBuf> = dir_entries.flatten().map(|dir_entry| dir_entry.path()).collect();
    paths.sort();
    let read_record = |path: &PathBuf| {
        let (number, rest) = path.file_name()?.to_str()?.split_once('-')?;
        if number.parse::<u32>().is_err() || !rest.chars().all(|c| c.is_ascii_alphanumeric()) {
            return None;
        }
        let _lock = open_abandoned(path)?;
        let bytes = fs::read(path).ok()?;
        if !is_journal(&bytes) {
            return None;
        }
        _ = fs::remove_file(path);
        // Leftover bytes of an older, longer record can start in the middle of a UTF-8 character.
        let text = String::from_utf8_lossy(&bytes);
        let (seed_and_scenario, rest) = text.split_once('\n')?;
        let (seed, scenario) = seed_and_scenario.split_once(' ')?;
        let rerun_command =
            rest.split_once(RECORD_TERMINATOR).map(|(rerun_command, _)| rerun_command.to_owned());
        Some(AbortedRun { scenario: scenario.to_owned(), seed: seed.parse().ok()?, rerun_command })
    };
    paths.iter().filter_map(read_record).collect()
}

/// A user's own journal, with names such as `2027-01`, has neither this padding nor this terminator after a seed.
fn is_journal(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    let starts_with_seed = text.split_once(' ').is_some_and(|(seed, _)| seed.parse::<u64>().is_ok());
    let is_record = starts_with_seed && (text.contains(RECORD_TERMINATOR) || text.ends_with("  "));
    bytes.len() >= PREALLOCATED_BYTES && (is_record || text.trim_matches(' ').is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_aborted_by_process_death_is_reported_once() {
        let temp_dir = tempfile::tempdir().unwrap();
        let folder = temp_dir.path().join("journal");
        let journal = SeedJournal::open(&folder, 2).unwrap();
        journal.record_start(0, "scenarios/a b.json", 1_234, "run 'scenarios/a b.json' --set name=éééé");
        journal.record_start(0, "a.json", 7, "run a.json");
        assert_eq!(take_aborted_runs(&folder), [], "this process is alive");
        fs::copy(&journal.files[0].0, folder.join("0-copy")).unwrap();
        fs::write(folder.join("1-idle"), " ".repeat(PREALLOCATED_BYTES)).unwrap();
        let expected = AbortedRun {
            scenario: "a.json".to_owned(),
            seed: 7,
            rerun_command: Some("run a.json".to_owned()),
        };
        assert_eq!(take_aborted_runs(&folder), [expected]);
        assert_eq!(take_aborted_runs(&folder), []);
        drop(journal);
        assert_eq!(fs::read_dir(&folder).unwrap().count(), 0, "who ends by himself leaves nothing");
    }

    #[test]
    fn journal_record_longer_than_preallocated_file_is_not_truncated() {
        let temp_dir = tempfile::tempdir().unwrap();
        let folder = temp_dir.path().join("journal");
        let journal = SeedJournal::open(&folder, 1).unwrap();
        let (scenario, rerun_command) = ("a".repeat(PREALLOCATED_BYTES), "b\n".repeat(PREALLOCATED_BYTES));
        journal.record_start(0, &scenario, u64::MAX, &rerun_command);
        fs::copy(&journal.files[0].0, folder.join("4711-0")).unwrap();
        assert_eq!(
            take_aborted_runs(&folder),
            [AbortedRun { scenario, seed: u64::MAX, rerun_command: Some(rerun_command) }]
        );
    }
}
