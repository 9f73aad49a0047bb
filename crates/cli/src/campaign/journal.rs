//! The journal records which seed each thread is running, so that the run can be repeated if the process dies.
//!
//! Each thread has a small file and overwrites it before each run. The operating system keeps the written data even if
//! the process dies. A process that ends normally removes its files.

use crate::atomic_file::is_alive;
use std::fs::{self, File};
use std::io::{self, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

/// The bytes preallocated for each file, so that the journal keeps working when the disk fills up.
const RESERVED_BYTES: usize = 512;

/// Ends a record. The rest of a longer, earlier record may follow it.
const TERMINATOR: char = '\0';

/// The journal of this process.
#[derive(Debug)]
pub(crate) struct Journal {
    files: Vec<(PathBuf, Mutex<File>)>,
}

/// A run during which a process died.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AbortedRun {
    /// The path of the scenario, as the user gave it.
    pub(crate) scenario: String,
    /// The seed.
    pub(crate) seed: u64,
    /// The command that repeats the run, with the options of its campaign. `None` if the record is incomplete.
    pub(crate) command: Option<String>,
}

impl Journal {
    /// Creates a journal with a file for each thread.
    ///
    /// # Errors
    ///
    /// Returns an error if it cannot be written.
    pub(crate) fn open(folder: &Path, threads: usize) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        let create_file = |thread| {
            let path = folder.join(format!("{}-{thread}", std::process::id()));
            let mut file = File::create(&path)?;
            file.write_all(&[b' '; RESERVED_BYTES])?;
            Ok((path, Mutex::new(file)))
        };
        Ok(Self { files: (0..threads).map(create_file).collect::<io::Result<_>>()? })
    }

    /// Records that a thread is starting this seed. Ignores errors, because a campaign can continue
    /// without its journal.
    pub(crate) fn record_start(&self, thread: usize, scenario: &str, seed: u64, command: &str) {
        let (_, file) = &self.files[thread];
        let mut file = file.lock().unwrap_or_else(PoisonError::into_inner);
        let record = format!("{seed} {scenario}\n{command}{TERMINATOR}");
        let _ = file.seek(SeekFrom::Start(0)).and_then(|_| file.write_all(record.as_bytes()));
    }
}

impl Drop for Journal {
    fn drop(&mut self) {
        self.files.iter().for_each(|(path, _)| _ = fs::remove_file(path));
    }
}

/// Returns the runs during which earlier processes died, and removes their journals.
pub(crate) fn take_aborted_runs(folder: &Path) -> Vec<AbortedRun> {
    let Ok(entries) = fs::read_dir(folder) else { return Vec::new() };
    let mut paths: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    paths.sort();
    let read_record = |path: &PathBuf| {
        let name = path.file_name().filter(|_| path.is_file())?.to_str()?;
        let pid = name.split_once('-')?.0.parse().ok()?;
        let bytes = (!is_alive(pid)).then(|| fs::read(path).ok())??;
        _ = fs::remove_file(path);
        // What follows the record can start in the middle of a character.
        let text = String::from_utf8_lossy(&bytes);
        let (run, rest) = text.split_once('\n')?;
        let (seed, scenario) = run.split_once(' ')?;
        let command = rest.split_once(TERMINATOR).map(|(command, _)| command.to_owned());
        Some(AbortedRun { scenario: scenario.to_owned(), seed: seed.parse().ok()?, command })
    };
    paths.iter().filter_map(read_record).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dead_process_run_is_reported_once() {
        let temp_dir = tempfile::tempdir().unwrap();
        let folder = temp_dir.path().join("journal");
        let journal = Journal::open(&folder, 2).unwrap();
        journal.record_start(0, "scenarios/a b.json", 1_234, "run 'scenarios/a b.json' --set name=éééé");
        journal.record_start(0, "a.json", 7, "run a.json");
        assert_eq!(take_aborted_runs(&folder), [], "this process is alive");
        // No process can have this PID, because it exceeds the Linux limit.
        let own_file = folder.join(format!("{}-0", std::process::id()));
        fs::copy(own_file, folder.join("4294967295-0")).unwrap();
        fs::write(folder.join("4294967295-1"), " ".repeat(RESERVED_BYTES)).unwrap();
        let expected =
            AbortedRun { scenario: "a.json".to_owned(), seed: 7, command: Some("run a.json".to_owned()) };
        assert_eq!(take_aborted_runs(&folder), [expected]);
        assert_eq!(take_aborted_runs(&folder), []);
        drop(journal);
        assert_eq!(fs::read_dir(&folder).unwrap().count(), 0, "who ends by himself leaves nothing");
    }

    #[test]
    fn long_command_is_not_truncated() {
        let temp_dir = tempfile::tempdir().unwrap();
        let folder = temp_dir.path().join("journal");
        let journal = Journal::open(&folder, 1).unwrap();
        let (scenario, command) = ("a".repeat(RESERVED_BYTES), "b\n".repeat(RESERVED_BYTES));
        journal.record_start(0, &scenario, u64::MAX, &command);
        fs::copy(folder.join(format!("{}-0", std::process::id())), folder.join("4294967295-0")).unwrap();
        assert_eq!(
            take_aborted_runs(&folder),
            [AbortedRun { scenario, seed: u64::MAX, command: Some(command) }]
        );
    }
}
