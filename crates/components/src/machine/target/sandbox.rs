//! Keeps a durable replica's files in a temporary folder.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, thread};
use whitewater_host::ScratchFolder;
use whitewater_machine::internal::{Sandbox, copy_folder};
use whitewater_store::internal::DATA_FOLDER;

/// The folders of one thread. They are created on first use, and deleted on drop.
#[derive(Default)]
pub(super) struct TempSandbox(Option<ScratchFolder>);

impl TempSandbox {
    fn path(&self, name: &str) -> PathBuf {
        self.0.as_ref().map(|root| root.path().join(name)).unwrap_or_default()
    }
}

impl Sandbox for TempSandbox {
    fn replica_dir(&self) -> PathBuf {
        // The recorder watches the folder above, so that it sees a machine replace its own.
        self.path("replica").join(DATA_FOLDER)
    }

    fn image_dir(&self) -> PathBuf {
        self.path("image")
    }

    fn reset(&mut self) -> io::Result<()> {
        if self.0.is_none() {
            self.0 = Some(ScratchFolder::new()?);
        }
        remove_folder(&self.image_dir())?;
        remove_folder(&self.path("replica"))?;
        fs::create_dir_all(self.replica_dir())
    }

    fn save_image(&mut self) -> io::Result<()> {
        // The machine may have deleted its own folder, which leaves as little as an empty one.
        fs::create_dir_all(self.replica_dir())?;
        copy_folder(&self.replica_dir(), &self.image_dir())
    }

    fn load_image(&mut self) -> io::Result<()> {
        remove_folder(&self.replica_dir())?;
        fs::rename(self.image_dir(), self.replica_dir())
    }

    fn has_files(&self) -> bool {
        contains_file(&self.replica_dir())
    }

    fn sleep(&mut self) {
        thread::sleep(Duration::from_secs(1));
    }
}

fn contains_file(folder: &Path) -> bool {
    let mut dir_entries = fs::read_dir(folder).into_iter().flatten().flatten();
    dir_entries.any(|dir_entry| {
        !dir_entry.file_type().is_ok_and(|kind| kind.is_dir()) || contains_file(&dir_entry.path())
    })
}

pub(super) fn remove_folder(folder: &Path) -> io::Result<()> {
    fs::remove_dir_all(folder)
        .or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })
}
