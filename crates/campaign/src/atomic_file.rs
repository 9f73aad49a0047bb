//! Writes files that are either complete or absent: each file is written under a temporary name in the same folder,
//! synced and then renamed.
//!
//! A file that is renamed before it is synced may be empty after a power failure. So all files must be written with
//! this module.

use std::fs::{self, File};
use std::io::{self, BufWriter, IntoInnerError, Write};
use std::path::{Path, PathBuf};
use tempfile::{Builder, TempPath};

/// Other programs use `.part` alone.
const TEMP_SUFFIX: &str = ".whitewater.part";

/// The max length of a chain of symbolic links to follow.
const MAX_SYMLINKS: usize = 40;

/// Atomically replaces the content of `file` with `bytes`. After a crash, `file` has either the old
/// or the new content, and a temporary file may remain in the same folder. An existing file keeps its mode, and a
/// symbolic link stays a link.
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
    let file = resolve_symlinks(file)?;
    let (temp_path, out) = create_temp_file(&file)?;
    // This precedes the content, which others may not be allowed to read.
    if let Ok(old) = fs::metadata(&file) {
        copy_access(&old, &out)?;
    }
    let mut out = BufWriter::new(out);
    write_content(&mut out)?;
    // The file stays open, and so locked, until it has its final name.
    let out = out.into_inner().map_err(IntoInnerError::into_error)?;
    out.sync_all()?;
    Ok(temp_path.persist(file)?)
}

fn copy_access(old: &fs::Metadata, new: &File) -> io::Result<()> {
    #[cfg(unix)]
    {
        use std::os::unix::fs::{MetadataExt, fchown};
        // Only root may give a file away, as it should in a container that works on a user's checkout.
        _ = fchown(new, Some(old.uid()), Some(old.gid())).or_else(|_| fchown(new, None, Some(old.gid())));
    }
    // A file system without modes rejects the call, and shows the same mode for every file.
    if new.metadata()?.permissions() == old.permissions() {
        return Ok(());
    }
    new.set_permissions(old.permissions())
}

/// Waits until no other process is updating `file`. Hold the result from reading the file until it is written, so
/// that no concurrent update is lost.
///
/// # Errors
///
/// Returns an error if the lock cannot be taken.
pub fn lock_for_update(file: &Path) -> io::Result<File> {
    // The file itself cannot carry the lock, because it may not exist, and each write replaces it.
    let folder = resolve_symlinks(file)?.with_file_name(".").canonicalize()?;
    let lock = if cfg!(unix) {
        File::open(folder)?
    } else {
        // Windows cannot lock a folder.
        let checksum = crc32fast::hash(folder.as_os_str().as_encoded_bytes());
        let path = std::env::temp_dir().join(format!("whitewater-{checksum:08x}.lock"));
        File::options().write(true).create(true).truncate(false).open(path)?
    };
    lock.lock()?;
    Ok(lock)
}

/// Resolves symbolic links, even if the final target does not exist.
fn resolve_symlinks(file: &Path) -> io::Result<PathBuf> {
    let mut file = file.to_owned();
    for _ in 0..MAX_SYMLINKS {
        match fs::read_link(&file) {
            Ok(target) => file = file.with_file_name(target),
            Err(_) => return Ok(file),
        }
    }
    Err(io::Error::other("too many levels of symbolic links"))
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
    check_writable(&folder.join("probe"))
}

/// Checks that [`write()`] could write `file`, by creating and removing a temporary file.
///
/// # Errors
///
/// Returns an error if a temporary file cannot be created beside `file`.
pub fn check_writable(file: &Path) -> io::Result<()> {
    let (temp_path, _lock) = create_temp_file(&resolve_symlinks(file)?)?;
    temp_path.close()
}

/// Removes the temporary files of processes that have ended.
fn remove_stale_temp_files(folder: &Path) {
    let Ok(dir_entries) = fs::read_dir(folder) else { return };
    for path in dir_entries.flatten().map(|dir_entry| dir_entry.path()) {
        if path.to_string_lossy().ends_with(TEMP_SUFFIX)
            && let Some(_lock) = open_abandoned(&path)
        {
            _ = fs::remove_file(path);
        }
    }
}

/// Creates a hidden temporary file in the folder of `file`.
fn create_temp_file(file: &Path) -> io::Result<(TempPath, File)> {
    let (folder, name) =
        file.parent().zip(file.file_name()).ok_or_else(|| io::Error::other("the path has no file name"))?;
    create_locked(folder, &format!(".{}.", name.to_string_lossy()), TEMP_SUFFIX)
}

/// Creates a file with random characters between `prefix` and `suffix`. It is locked while it is open, so that other
/// processes can tell whether its writer is still running. Dropping the path removes it.
///
/// # Errors
///
/// Returns an error if the file cannot be created.
pub fn create_locked(folder: &Path, prefix: &str, suffix: &str) -> io::Result<(TempPath, File)> {
    // Use `make_in`, because `tempfile_in` would make the file readable only by its owner.
    let temp_file = Builder::new().prefix(prefix).suffix(suffix).make_in(folder, |path| {
        let file = File::create_new(path)?;
        // On a file system without locks, no file counts as abandoned.
        _ = file.lock();
        // Another process may have removed it just before the lock. This error makes `make_in` try another name.
        if path.try_exists()? { Ok(file) } else { Err(io::ErrorKind::AlreadyExists.into()) }
    })?;
    let (file, path) = temp_file.into_parts();
    Ok((path, file))
}

/// Opens a file of [`create_locked`] if its writer has ended. To remove the file, keep the result until then.
#[must_use]
pub fn open_abandoned(path: &Path) -> Option<File> {
    // Opening a pipe could block forever.
    let file = path.is_file().then(|| File::open(path))?.ok()?;
    // NFS grants only a shared lock on a file that is open for reading.
    file.try_lock_shared().is_ok().then_some(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn written_file_has_default_permissions() {
        let folder = tempfile::tempdir().unwrap();
        let [atomic_path, plain_path] = ["atomic", "plain"].map(|name| folder.path().join(name));
        write(&atomic_path, "a").unwrap();
        fs::write(&plain_path, "a").unwrap();
        assert_eq!(
            atomic_path.metadata().unwrap().permissions(),
            plain_path.metadata().unwrap().permissions()
        );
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

    #[test]
    fn only_abandoned_temporary_files_are_removed() {
        let folder = tempfile::tempdir().unwrap();
        let [file, foreign_file] = ["file", ".file.abcdef.part"].map(|name| folder.path().join(name));
        fs::write(&foreign_file, "").unwrap();
        let abandoned_file = create_temp_file(&file).unwrap().0.keep().unwrap();
        write_with(&file, |_| prepare_folder(folder.path())).unwrap();
        assert_eq!([abandoned_file, file, foreign_file].map(|path| path.exists()), [false, true, true]);
    }

    /// Recursively collects the Rust files in a folder.
    fn collect_rust_files(folder: &Path, files: &mut Vec<PathBuf>) {
        for path in fs::read_dir(folder).unwrap().map(|dir_entry| dir_entry.unwrap().path()) {
            if path.is_dir() {
                collect_rust_files(&path, files);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                files.push(path);
            }
        }
    }

    /// Checks that no other module renames files.
    #[test]
    fn file_renames_occur_only_in_the_atomic_write_modules() {
        let crates_dir = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
        let mut files = Vec::new();
        let folders =
            fs::read_dir(crates_dir).unwrap().map(|dir_entry| dir_entry.unwrap().path().join("src"));
        folders.filter(|folder| folder.is_dir()).for_each(|folder| collect_rust_files(&folder, &mut files));
        let rename_patterns =
            [concat!("fs::", "rename("), concat!("Named", "TempFile"), concat!("_path.", "persist(")];
        files.retain(|file| {
            rename_patterns.iter().any(|pattern| fs::read_to_string(file).unwrap().contains(pattern))
        });
        files.sort();
        // The other two rename only whole folders: a scratch folder, and a copy that the user has changed.
        assert_eq!(
            files,
            [
                "campaign/src/atomic_file.rs",
                "components/src/machine/target/sandbox.rs",
                "components/src/store/target/example.rs"
            ]
            .map(|file| crates_dir.join(file))
        );
    }
}
