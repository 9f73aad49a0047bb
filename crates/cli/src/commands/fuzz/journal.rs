//! The journal records which seed each thread is running, so that the seed is known if the process dies.
//!
//! Each thread has a small file and overwrites it before each run. The operating system keeps the written data even if
//! the process dies. A process that ends normally removes its files.

use crate::atomic_file::is_alive;
use crate::files::read_written;
use std::fs::{self, File};
use std::io::{self, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

/// The length of a line, in bytes.
const LINE: usize = 512;

/// The journal of this process.
#[derive(Debug)]
pub(crate) struct Journal {
    pages: Vec<(PathBuf, Mutex<File>)>,
}

/// A run during which a process died.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Leftover {
    /// The path of the scenario, as the user gave it.
    pub(crate) scenario: String,
    /// The seed.
    pub(crate) seed: u64,
}

impl Journal {
    /// Creates a journal with a file for each thread.
    ///
    /// # Errors
    ///
    /// Returns an error if it cannot be written.
    pub(crate) fn open(folder: &Path, threads: usize) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        let page = |thread| {
            let path = folder.join(format!("{}-{thread}", std::process::id()));
            let mut file = File::create(&path)?;
            file.write_all(&[b' '; LINE])?;
            Ok((path, Mutex::new(file)))
        };
        Ok(Self { pages: (0..threads).map(page).collect::<io::Result<_>>()? })
    }

    /// Records that a thread starts to run this seed. Errors are ignored, because a campaign can go on without its
    /// journal.
    pub(crate) fn begins(&self, thread: usize, scenario: &str, seed: u64) {
        let (_, file) = &self.pages[thread];
        let mut file = file.lock().unwrap_or_else(PoisonError::into_inner);
        let mut line = [b' '; LINE];
        // The seed comes first, so that only a long name is cut off.
        let _ = writeln!(&mut line[..], "{seed} {scenario}");
        let _ = file.seek(SeekFrom::Start(0)).and_then(|_| file.write_all(&line));
    }
}

impl Drop for Journal {
    fn drop(&mut self) {
        self.pages.iter().for_each(|(path, _)| _ = fs::remove_file(path));
    }
}

/// The runs during which earlier processes died. Removes their journals.
pub(crate) fn leftovers(folder: &Path) -> Vec<Leftover> {
    let Ok(entries) = fs::read_dir(folder) else { return Vec::new() };
    let mut paths: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    paths.sort();
    let left = |path: &PathBuf| {
        let name = path.file_name()?.to_str()?;
        let process = name.split_once('-')?.0.parse().ok()?;
        let text = (!is_alive(process)).then(|| read_written(path).ok())??;
        _ = fs::remove_file(path);
        let (seed, scenario) = text.split('\n').next()?.trim().split_once(' ')?;
        Some(Leftover { scenario: scenario.to_owned(), seed: seed.parse().ok()? })
    };
    paths.iter().filter_map(left).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_dead_process_was_on_is_told_once() {
        let temporary = tempfile::tempdir().unwrap();
        let folder = temporary.path().join("journal");
        let journal = Journal::open(&folder, 2).unwrap();
        journal.begins(0, "scenarios/a b.json", 1_234);
        journal.begins(0, "a.json", 7);
        assert_eq!(leftovers(&folder), [], "this process is alive");
        // A process cannot have this number, because it is above the limit of Linux.
        let own = folder.join(format!("{}-0", std::process::id()));
        fs::copy(own, folder.join("4294967295-0")).unwrap();
        fs::write(folder.join("4294967295-1"), " ".repeat(LINE)).unwrap();
        let left = Leftover { scenario: "a.json".to_owned(), seed: 7 };
        assert_eq!(leftovers(&folder), [left]);
        assert_eq!(leftovers(&folder), []);
        drop(journal);
        assert_eq!(fs::read_dir(&folder).unwrap().count(), 0, "who ends by himself leaves nothing");
    }

    #[test]
    fn a_name_that_is_too_long_is_cut() {
        let temporary = tempfile::tempdir().unwrap();
        let folder = temporary.path().join("journal");
        let journal = Journal::open(&folder, 1).unwrap();
        journal.begins(0, &"a".repeat(LINE), u64::MAX);
        let text = fs::read_to_string(folder.join(format!("{}-0", std::process::id()))).unwrap();
        assert_eq!((text.len(), text.starts_with("18446744073709551615 aaa")), (LINE, true));
    }
}
