//! Finds the project file in the current directory or above it, without leaving the repository, and lists the files
//! below a folder.

use crate::files::error::FileError;
use crate::project::FILE_NAME;
use std::collections::VecDeque;
use std::fs::DirEntry;
use std::path::{Path, PathBuf};

/// The max number of directory entries to read when searching subfolders outside a project. The
/// limit keeps the search fast even in a home directory.
pub(crate) const MAX_DIR_ENTRIES_TO_SCAN: usize = 20_000;

/// Folders that the search of subfolders skips.
const SKIPPED_DIRS: [&str; 9] =
    [".git", ".hg", ".jj", ".cache", ".gopath", ".whitewater", "target", "node_modules", "site-packages"];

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
        if is_repository_root(&folder) {
            break;
        }
        folder.push("..");
    }
    Ok(None)
}

fn is_repository_root(folder: &Path) -> bool {
    // In a worktree or a submodule, `.git` is a file.
    [".git", ".hg", ".jj"].iter().any(|vcs_dir| folder.join(vcs_dir).symlink_metadata().is_ok())
}

/// The root of the repository that contains `folder`, which is an absolute path.
pub(crate) fn repository_root(folder: &Path) -> Option<&Path> {
    folder.ancestors().find(|folder| is_repository_root(folder))
}

/// The project file that a command in `folder`, which is an absolute path, would use.
pub(crate) fn project_above(folder: &Path) -> Option<PathBuf> {
    let root = repository_root(folder);
    let folders = folder.ancestors().take_while(|folder| root.is_none_or(|root| folder.starts_with(root)));
    folders.map(|folder| folder.join(FILE_NAME)).find(|file| file.is_file()).filter(|file| is_trusted(file))
}

/// Finds the nearest project file in a subfolder of `folder`, or runner's test. Such a file is never loaded.
pub(crate) fn find_project_below(folder: &Path) -> Option<PathBuf> {
    // In Whitewater's own repository the built-in Raft is the system to test, and the projects below are examples.
    if std::fs::read_to_string(folder.join("crates/raft/Cargo.toml"))
        .is_ok_and(|manifest| manifest.contains("name = \"whitewater-raft\""))
    {
        return None;
    }
    let is_project = |file: &Path| file.ends_with(FILE_NAME) && file != folder.join(FILE_NAME);
    let mut files = walk_files(folder, MAX_DIR_ENTRIES_TO_SCAN).map(|file| file.path);
    files.find(|file| (is_project(file) || runner_of(file).is_some()) && file.is_file())
}

/// If `whitewater new` gives this name to the tests that it adds to a repository, returns what runs them.
pub(crate) fn runner_of(file: &Path) -> Option<&'static str> {
    match file.file_name()?.to_str()?.split_once('.')? {
        (stem, "go") if stem.starts_with("whitewater_") && stem.ends_with("_test") => Some("`go test`"),
        (stem, "py") if stem.starts_with("test_whitewater_") => Some("pytest"),
        (stem, "rs") if stem.starts_with("whitewater_machine") || stem.starts_with("whitewater_store") => {
            Some("`cargo test`")
        }
        ("WhitewaterMachineTest", "java") => Some("JUnit"),
        _ => None,
    }
}

/// A directory entry that is not a folder.
pub(crate) struct FoundFile {
    pub(crate) path: PathBuf,
    pub(crate) is_symlink: bool,
}

/// Lists the files in and below `root`, nearest first. Reads at most `max_entries` directory entries.
pub(crate) fn walk_files(root: &Path, max_entries: usize) -> impl Iterator<Item = FoundFile> {
    // A wheel installs Whitewater's source there, with its clients and projects.
    walk_folders(root, max_entries, |folder| !folder.ends_with("share/whitewater"))
}

/// Like [`walk_files`], but enters only the subfolders that `is_wanted` accepts.
pub(crate) fn walk_folders(
    root: &Path,
    mut max_entries: usize,
    is_wanted: fn(&Path) -> bool,
) -> impl Iterator<Item = FoundFile> {
    let mut folders = VecDeque::from([root.to_owned()]);
    let read_next_folder = move || {
        let folder = folders.pop_front()?;
        let dir_entries = folder.join(".").read_dir().into_iter().flatten().flatten();
        let mut dir_entries = Vec::from_iter(dir_entries.take(max_entries));
        max_entries -= dir_entries.len();
        dir_entries.sort_by_key(DirEntry::file_name);
        let mut files = Vec::new();
        for dir_entry in dir_entries {
            let (name, Ok(kind)) = (dir_entry.file_name(), dir_entry.file_type()) else { continue };
            // Links are not followed: they can form cycles, or lead out of the repository.
            if !kind.is_dir() {
                files.push(FoundFile { path: folder.join(name), is_symlink: kind.is_symlink() });
            } else if SKIPPED_DIRS.iter().all(|skipped_dir| name != *skipped_dir)
                && is_wanted(&folder.join(&name))
            {
                folders.push_back(folder.join(name));
            }
        }
        Some(files)
    };
    std::iter::from_fn(read_next_folder).flatten()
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
