//! Finds the project file in the current directory or above it, without leaving the repository.

use crate::files::error::FileError;
use crate::project::FILE_NAME;
use std::collections::VecDeque;
use std::path::{Path, PathBuf};

/// The max number of directory entries to read when searching subfolders for a project file. The
/// limit keeps the search fast even in a home directory.
const MAX_DIR_ENTRIES_TO_SCAN: usize = 20_000;

/// Folders that the search of subfolders skips.
const SKIPPED_DIRS: [&str; 6] = [".git", ".hg", ".jj", ".cache", "target", "node_modules"];

/// Finds the nearest project file in or above the current directory, and returns its relative
/// path.
///
/// # Errors
///
/// Returns an error if the file belongs to another user, because a project file can run commands.
/// Silently skipping the file could instead make a test pass on the wrong system.
pub(crate) fn discover_project_file() -> Result<Option<PathBuf>, Box<FileError>> {
    let depth = std::env::current_dir().map_or(1, |current_dir| current_dir.ancestors().count());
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
        if [".git", ".hg", ".jj"].iter().any(|vcs_dir| folder.join(vcs_dir).symlink_metadata().is_ok()) {
            break;
        }
        folder.push("..");
    }
    Ok(None)
}

/// Finds the nearest project file in a subfolder of the current directory. Such a file is only
/// mentioned in a warning, never loaded.
pub(crate) fn find_project_in_subfolder() -> Option<PathBuf> {
    let (mut folders, mut remaining_entries) = (VecDeque::from([PathBuf::new()]), MAX_DIR_ENTRIES_TO_SCAN);
    while let Some(folder) = folders.pop_front() {
        let file = folder.join(FILE_NAME);
        if file.is_file() {
            return Some(file);
        }
        let dir_entries = folder.join(".").read_dir().into_iter().flatten().flatten();
        let dir_entries = Vec::from_iter(dir_entries.take(remaining_entries));
        remaining_entries -= dir_entries.len();
        // Links are not followed: they can form cycles, or lead out of the repository.
        let subfolders =
            dir_entries.iter().filter(|dir_entry| dir_entry.file_type().is_ok_and(|kind| kind.is_dir()));
        let mut names = Vec::from_iter(subfolders.map(|dir_entry| dir_entry.file_name()));
        names.retain(|name| SKIPPED_DIRS.iter().all(|skipped_dir| name != skipped_dir));
        names.sort();
        folders.extend(names.iter().map(|name| folder.join(name)));
    }
    None
}

/// Returns true if the file, and its target if it is a link, belong to root, the current user or
/// the owner of the current directory. Being inside a repository is not enough, because anyone can
/// create `/tmp/.git`.
#[cfg(unix)]
fn is_trusted(file: &Path) -> bool {
    use std::os::unix::fs::MetadataExt;
    let user_id = nix::unistd::geteuid().as_raw();
    // A container often runs as another user than the one who owns the checkout.
    let checkout_owner_id = Path::new(".").metadata().map_or(user_id, |folder| folder.uid());
    let metadata_results = [file.symlink_metadata(), file.metadata()];
    metadata_results
        .iter()
        .flatten()
        .all(|metadata| [0, user_id, checkout_owner_id].contains(&metadata.uid()))
}

/// Returns true if the file is in the current directory, in the user's home directory, or in a Git
/// repository other than a drive's root.
#[cfg(not(unix))]
fn is_trusted(file: &Path) -> bool {
    let Ok(absolute) = std::path::absolute(file) else { return false };
    file == Path::new(FILE_NAME)
        || std::env::home_dir().is_some_and(|home| absolute.starts_with(home))
        || absolute.ancestors().any(|folder| folder.parent().is_some() && folder.join(".git").exists())
}
