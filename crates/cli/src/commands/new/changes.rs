//! Creates and extends several files as one change: after an error, everything is as it was.

use crate::commands::new::write::{creation_error, display};
use crate::error::CliError;
use crate::interrupt::ignoring_signals;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

pub(super) enum Change<'a> {
    /// A file that must not exist yet, and its text.
    Create(&'a Path, &'a [u8]),
    /// An existing file, and its whole new text.
    Edit(&'a Path, &'a [u8]),
}

/// How to take back one step.
enum Undo {
    RemoveFolder(PathBuf),
    RemoveFile(PathBuf),
    Restore(PathBuf, Vec<u8>),
}

/// Makes the changes in this order, or none of them.
pub(super) fn apply(changes: &[Change<'_>]) -> Result<(), CliError> {
    let failed = |change: &Change<'_>, error| creation_error(&display(change.path()), &error);
    let unchanged = "nothing was changed";
    for change in changes {
        change
            .check()
            .map_err(|error| failed(change, error).with_help(format!("make it writable; {unchanged}")))?;
    }
    ignoring_signals(|| {
        let mut steps = Vec::new();
        for change in changes {
            let Err(error) = change.make(&mut steps) else { continue };
            // New files go first, because that frees space on a full disk.
            steps.reverse();
            steps.sort_by_key(|step| matches!(step, Undo::Restore(..)));
            let left = Vec::from_iter(steps.iter().filter_map(|step| step.run().err()));
            let help = match left.is_empty() {
                true => unchanged.to_owned(),
                false => format!("restore or remove {}, which could not be undone", left.join(", ")),
            };
            return Err(failed(change, error).with_help(help));
        }
        Ok(())
    })
}

impl Change<'_> {
    fn path(&self) -> &Path {
        let (Self::Create(path, _) | Self::Edit(path, _)) = self;
        path
    }

    /// The system lets root write to what is marked read-only, but that mark is the user's wish.
    fn check(&self) -> io::Result<()> {
        let is_read_only = |path: &Path| path.metadata().is_ok_and(|data| data.permissions().readonly());
        let reason = match self {
            Self::Edit(path, _) if is_read_only(path) => "it is read-only",
            Self::Edit(path, _) => return File::options().write(true).open(path).map(drop),
            // Windows marks ordinary folders so.
            Self::Create(path, _) if cfg!(unix) && is_read_only(existing_folder(path)) => {
                "its folder is read-only"
            }
            Self::Create(..) => return Ok(()),
        };
        Err(io::Error::new(ErrorKind::PermissionDenied, reason))
    }

    fn make(&self, steps: &mut Vec<Undo>) -> io::Result<()> {
        match *self {
            Self::Create(path, text) => {
                let parent = existing_folder(path);
                let missing =
                    Vec::from_iter(path.ancestors().skip(1).take_while(|folder| is_missing(folder)));
                for folder in missing.into_iter().rev() {
                    fs::create_dir(folder)?;
                    steps.push(Undo::RemoveFolder(folder.to_owned()));
                    inherit_owner(folder, parent);
                }
                let mut file = File::create_new(path)?;
                steps.push(Undo::RemoveFile(path.to_owned()));
                inherit_owner(path, parent);
                file.write_all(text)
            }
            Self::Edit(path, text) => {
                steps.push(Undo::Restore(path.to_owned(), fs::read(path)?));
                overwrite(path, text)
            }
        }
    }
}

impl Undo {
    /// The error is the name of the file.
    fn run(&self) -> Result<(), String> {
        let (path, result) = match self {
            Self::RemoveFolder(path) => (path, fs::remove_dir(path)),
            Self::RemoveFile(path) => (path, fs::remove_file(path)),
            Self::Restore(path, text) => (path, overwrite(path, text)),
        };
        result.map_err(|_| display(path))
    }
}

/// Writes in place, because a renamed copy would lose the owner, the access lists and the hard links.
fn overwrite(path: &Path, text: &[u8]) -> io::Result<()> {
    let mut file = File::options().read(true).write(true).open(path)?;
    let mut old_text = Vec::new();
    file.read_to_end(&mut old_text)?;
    // The file grows first, so that a full disk is noticed before any old byte is lost.
    let (overlap, growth) = text.split_at(text.len().min(old_text.len()));
    file.write_all(growth)?;
    let unchanged_len = overlap.iter().zip(&old_text).take_while(|(new, old)| new == old).count();
    file.seek(SeekFrom::Start(unchanged_len as u64))?;
    file.write_all(&overlap[unchanged_len..])?;
    file.set_len(text.len() as u64)?;
    file.sync_all()
}

fn is_missing(folder: &Path) -> bool {
    !folder.as_os_str().is_empty() && folder.symlink_metadata().is_err()
}

/// The nearest folder around `path` that exists.
fn existing_folder(path: &Path) -> &Path {
    let folder = path.ancestors().skip(1).find(|folder| !is_missing(folder));
    folder.filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// In a container, root often works on another user's checkout. That user must be able to edit the new files.
#[cfg(unix)]
fn inherit_owner(path: &Path, folder: &Path) {
    use std::os::unix::fs::{MetadataExt, lchown};
    if nix::unistd::geteuid().is_root()
        && let Ok(folder) = folder.metadata()
    {
        // Some file systems have no owners.
        _ = lchown(path, Some(folder.uid()), Some(folder.gid()));
    }
}

#[cfg(not(unix))]
fn inherit_owner(_: &Path, _: &Path) {}
