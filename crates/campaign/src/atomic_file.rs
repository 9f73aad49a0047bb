//! Writes files that are either complete or absent: each file is written under a temporary name in the same folder,
//! synced and then renamed.
//!
//! A file that is renamed before it is synced may be empty after a power failure. So all files must be written with
//! this module.

use std::fs::{self, File};
use std::io::{self, BufWriter, IntoInnerError, Write};
use std::path::Path;
use tempfile::{Builder, NamedTempFile};

#[doc(hidden)]
pub use crate::compat::atomic_file::*;

const TEMP_SUFFIX: &str = ".part";

/// Writes `bytes` to `file` and replaces what was there. After a crash, `file` has either the old or the new content. A
/// temporary file may be left beside it.
///
/// # Errors
///
/// Returns an error if the file cannot be written. The old content is then unchanged.
pub fn write(file: &Path, bytes: impl AsRef<[u8]>) -> io::Result<()> {
    write_with(file, |out| out.write_all(bytes.as_ref()))
}

/// Like [`write()`], but the callback streams the content to a buffered writer.
///
/// # Errors
///
/// Fails like [`write()`], or with the error that the callback returns.
pub fn write_with(
    file: &Path,
    write_content: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>,
) -> io::Result<()> {
    let (out, temp_path) = create_temp_file(file)?.into_parts();
    let mut out = BufWriter::new(out);
    write_content(&mut out)?;
    out.into_inner().map_err(IntoInnerError::into_error)?.sync_all()?;
    Ok(temp_path.persist(file)?)
}

/// Prepares a folder for output before the work starts: creates it, removes temporary files of earlier processes, and
/// checks that a file can be written.
///
/// # Errors
///
/// Returns an error if the folder cannot be written to.
pub fn prepare_folder(folder: &Path) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    remove_stale_temp_files(folder);
    probe(&folder.join("probe"))
}

/// Checks that [`write()`] could write `file`. Leaves nothing behind.
///
/// # Errors
///
/// Returns an error if a temporary file cannot be created beside `file`.
pub fn probe(file: &Path) -> io::Result<()> {
    create_temp_file(file)?.close()
}

/// Removes the temporary files of processes that have ended.
fn remove_stale_temp_files(folder: &Path) {
    let Ok(entries) = fs::read_dir(folder) else { return };
    for path in entries.flatten().map(|entry| entry.path()) {
        let name = path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
        let writer_pid =
            name.strip_suffix(TEMP_SUFFIX).and_then(|name| name.rsplit('.').next()?.parse().ok());
        if writer_pid.is_some_and(|writer_pid| !is_alive(writer_pid)) {
            _ = fs::remove_file(path);
        }
    }
}

/// Returns true if a process with this ID exists. This checks `/proc`, so on systems without it
/// only the current process counts as alive.
pub fn is_alive(pid: u32) -> bool {
    pid == std::process::id() || Path::new("/proc").join(pid.to_string()).exists()
}

/// Creates a hidden temporary file beside `file`. Its name contains the process id, for [`remove_stale_temp_files`].
fn create_temp_file(file: &Path) -> io::Result<NamedTempFile> {
    let (folder, name) =
        file.parent().zip(file.file_name()).ok_or_else(|| io::Error::other("the path has no file name"))?;
    // `tempfile_in` would make the file readable by its owner only.
    Builder::new()
        .prefix(&format!(".{}.", name.to_string_lossy()))
        .suffix(&format!(".{}{TEMP_SUFFIX}", std::process::id()))
        .make_in(folder, |path| File::create_new(path))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::PathBuf;

    #[test]
    fn written_file_has_default_permissions() {
        let folder = tempfile::tempdir().unwrap();
        let [atomic, plain] = ["atomic", "plain"].map(|name| folder.path().join(name));
        write(&atomic, "a").unwrap();
        fs::write(&plain, "a").unwrap();
        assert_eq!(atomic.metadata().unwrap().permissions(), plain.metadata().unwrap().permissions());
    }

    #[test]
    fn overlapping_and_failed_writes_leave_one_complete_file() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("file");
        write_with(&file, |out| write(&file, "the first").and_then(|()| out.write_all(b"last"))).unwrap();
        write_with(&file, |_| Err(io::Error::other("disk full"))).unwrap_err();
        assert_eq!(fs::read_to_string(&file).unwrap(), "last");
        assert_eq!(fs::read_dir(&folder).unwrap().count(), 1);
    }

    /// Recursively collects the Rust files in a folder.
    fn collect_rust_files(folder: &Path, files: &mut Vec<PathBuf>) {
        for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() {
                collect_rust_files(&path, files);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                files.push(path);
            }
        }
    }

    /// `report_folder.rs` is exempt: it renames whole folders, whose files this module has written.
    #[test]
    fn only_atomic_file_and_report_folder_rename_files() {
        let crates = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
        let mut files = Vec::new();
        let folders = fs::read_dir(crates).unwrap().map(|entry| entry.unwrap().path().join("src"));
        folders.filter(|folder| folder.is_dir()).for_each(|folder| collect_rust_files(&folder, &mut files));
        let calls = [concat!("fs::", "rename("), concat!("Named", "TempFile")];
        files.retain(|file| calls.iter().any(|call| fs::read_to_string(file).unwrap().contains(call)));
        files.sort();
        assert_eq!(
            files,
            ["campaign/src/atomic_file.rs", "cli/src/output/report_folder.rs"].map(|file| crates.join(file))
        );
    }
}
