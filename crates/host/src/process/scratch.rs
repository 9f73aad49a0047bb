//! Temporary folders that are removed after any exit of this process.

use std::path::{Path, PathBuf};
use std::process::Child;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::{env, io};
use tempfile::TempDir;

type SharedOwner = Mutex<Option<Owner>>;

static OPEN_FOLDERS: Mutex<Vec<Weak<SharedOwner>>> = Mutex::new(Vec::new());

/// Removes all scratch folders, for an exit that runs no destructors.
pub fn remove_scratch_folders() {
    let open_folders = OPEN_FOLDERS.lock().unwrap_or_else(PoisonError::into_inner);
    for owner in open_folders.iter().filter_map(Weak::upgrade) {
        owner.lock().unwrap_or_else(PoisonError::into_inner).take();
    }
}

/// A new folder, in memory if possible. It is removed on drop.
pub struct ScratchFolder {
    path: PathBuf,
    _owner: Arc<SharedOwner>,
}

impl ScratchFolder {
    pub fn new() -> io::Result<Self> {
        // The recorder compares this path with those in /proc, which have no symbolic links.
        let root = if cfg!(unix) { temp_root().canonicalize()? } else { std::path::absolute(temp_root())? };
        let folder = TempDir::with_prefix_in("whitewater-", root)?;
        let path = folder.path().to_owned();
        let owner = Arc::new(Mutex::new(Some(Owner { cleaner: start_cleaner(&path), _folder: folder })));
        let mut open_folders = OPEN_FOLDERS.lock().unwrap_or_else(PoisonError::into_inner);
        open_folders.retain(|other| other.strong_count() > 0);
        open_folders.push(Arc::downgrade(&owner));
        Ok(Self { path, _owner: owner })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }
}

struct Owner {
    cleaner: Option<Child>,
    _folder: TempDir,
}

impl Drop for Owner {
    fn drop(&mut self) {
        // Waiting closes the cleaner's input.
        self.cleaner.iter_mut().for_each(|cleaner| _ = cleaner.wait());
    }
}

/// Starts a process that removes the folder when its input closes, which even SIGKILL causes.
#[cfg(unix)]
fn start_cleaner(folder: &Path) -> Option<Child> {
    use std::os::unix::process::CommandExt;
    use std::process::{Command, Stdio};
    // The user's program may still be writing during the first attempt, or have made a folder read-only.
    const SCRIPT: &str =
        r#"read -r line; rm -rf -- "$0" || { chmod -R u+rwx -- "$0"; sleep 1; rm -rf -- "$0"; }"#;
    let mut command = Command::new("sh");
    command.args(["-c", SCRIPT]).arg(folder).process_group(0);
    command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().ok()
}

#[cfg(not(unix))]
fn start_cleaner(_: &Path) -> Option<Child> {
    None
}

/// Prefers a file system in memory, because a component would spend most of its time in fsync.
fn temp_root() -> PathBuf {
    #[cfg(target_os = "linux")]
    {
        const MEMORY_FILE_SYSTEM: &str = "/dev/shm";
        // In a container it is often too small for a database that preallocates its files.
        const MIN_FREE_BYTES: u128 = 1 << 30;
        let free_bytes = nix::sys::statvfs::statvfs(MEMORY_FILE_SYSTEM)
            .map_or(0, |stats| u128::from(stats.blocks_available()) * u128::from(stats.fragment_size()));
        let is_writable = nix::unistd::access(MEMORY_FILE_SYSTEM, nix::unistd::AccessFlags::W_OK).is_ok();
        if env::var_os("TMPDIR").is_none() && free_bytes >= MIN_FREE_BYTES && is_writable {
            return MEMORY_FILE_SYSTEM.into();
        }
    }
    env::temp_dir()
}
