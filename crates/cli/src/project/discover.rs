//! Finds the project file in the current directory or above it, without leaving the repository.

use crate::files::error::FileError;
use crate::project::FILE_NAME;
use std::collections::VecDeque;
use std::path::{Path, PathBuf};

/// How many directory entries the search of subfolders reads, so that it is quick in a home directory.
const MAX_ENTRIES: usize = 20_000;

/// Folders that the search of subfolders skips.
const SKIPPED_DIRS: [&str; 6] = [".git", ".hg", ".jj", ".cache", "target", "node_modules"];

/// The nearest project file, relative to the current directory.
///
/// # Errors
///
/// Returns an error if another user may have planted it. Ignoring it could pass a test of the wrong system.
pub(crate) fn discover() -> Result<Option<PathBuf>, Box<FileError>> {
    let depth = std::env::current_dir().map_or(1, |current| current.ancestors().count());
    let mut folder = PathBuf::new();
    for _ in 0..depth {
        let file = folder.join(FILE_NAME);
        // A dangling link counts as a file, so that reading it reports an error.
        if file.symlink_metadata().is_ok() {
            if is_trusted(&file) {
                return Ok(Some(file));
            }
            let help = format!("pass `--project {}` to trust it, or `--no-project`", file.display());
            let message = "this project file belongs to another user, and can run commands";
            return Err(Box::new(FileError::for_file(&file, message).with_help(&help)));
        }
        // In a worktree or a submodule, `.git` is a file.
        if [".git", ".hg", ".jj"].iter().any(|marker| folder.join(marker).symlink_metadata().is_ok()) {
            break;
        }
        folder.push("..");
    }
    Ok(None)
}

/// The project file in the nearest subfolder of the current directory. It is never used, only reported.
pub(crate) fn find_in_subfolder() -> Option<PathBuf> {
    let (mut folders, mut budget) = (VecDeque::from([PathBuf::new()]), MAX_ENTRIES);
    while let Some(folder) = folders.pop_front() {
        let file = folder.join(FILE_NAME);
        if file.is_file() {
            return Some(file);
        }
        let entries = folder.join(".").read_dir().into_iter().flatten().flatten();
        let entries = Vec::from_iter(entries.take(budget));
        budget -= entries.len();
        // Links are not followed: they can form cycles, or lead out of the repository.
        let subfolders = entries.iter().filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
        let mut names = Vec::from_iter(subfolders.map(|entry| entry.file_name()));
        names.retain(|name| SKIPPED_DIRS.iter().all(|generated| name != generated));
        names.sort();
        folders.extend(names.iter().map(|name| folder.join(name)));
    }
    None
}

/// Checks the owner of the file, and of its target if it is a link. This also applies inside a repository,
/// because anyone can create `/tmp/.git`.
#[cfg(unix)]
fn is_trusted(file: &Path) -> bool {
    use std::os::unix::fs::MetadataExt;
    let user = nix::unistd::geteuid().as_raw();
    // A container often runs as another user than the one who owns the checkout.
    let checkout_owner = Path::new(".").metadata().map_or(user, |folder| folder.uid());
    let entries = [file.symlink_metadata(), file.metadata()];
    entries.iter().flatten().all(|entry| [0, user, checkout_owner].contains(&entry.uid()))
}

/// Trusts the current directory, the user's profile, and repositories below a drive's root.
#[cfg(not(unix))]
fn is_trusted(file: &Path) -> bool {
    let Ok(absolute) = std::path::absolute(file) else { return false };
    file == Path::new(FILE_NAME)
        || std::env::home_dir().is_some_and(|home| absolute.starts_with(home))
        || absolute.ancestors().any(|folder| folder.parent().is_some() && folder.join(".git").exists())
}
