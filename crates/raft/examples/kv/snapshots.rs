//! The node's snapshots, as files in a folder beside its database.

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use whitewater_raft::service::{BoxError, SnapshotFiles};

/// A file is flushed and deleted in steps of this size. Doing either at once would delay the fsyncs of the log.
const STEP_BYTES: u64 = 8 << 20;

#[derive(Clone)]
pub(crate) struct SnapshotFolder(pub(crate) PathBuf);

impl SnapshotFolder {
    /// Runs `action` on a file's path, and adds that path to any error.
    fn with_path(&self, file: u64, action: impl FnOnce(&Path) -> io::Result<()>) -> Result<(), BoxError> {
        let path = self.0.join(file.to_string());
        action(&path).map_err(|error| format!("{}: {error}", path.display()).into())
    }
}

/// Makes the name of a file or folder durable. Windows cannot sync a folder.
pub(crate) fn sync_parent(path: &Path) -> io::Result<()> {
    let parent = Path::new(".").join(path.parent().unwrap_or(path));
    if cfg!(unix) { File::open(parent)?.sync_all() } else { Ok(()) }
}

impl SnapshotFiles for SnapshotFolder {
    fn append(&mut self, file: u64, data: &[u8]) -> Result<(), BoxError> {
        self.with_path(file, |path| {
            fs::create_dir_all(&self.0)?;
            let mut file = File::options().create(true).append(true).open(path)?;
            file.write_all(data)?;
            let has_passed_step = file.metadata()?.len() % STEP_BYTES < data.len() as u64;
            if has_passed_step { file.sync_data() } else { Ok(()) }
        })
    }

    fn sync(&mut self, file: u64) -> Result<(), BoxError> {
        self.with_path(file, |path| {
            File::options().append(true).open(path)?.sync_all()?;
            sync_parent(path)?;
            sync_parent(&self.0)
        })
    }

    fn read(&mut self, file: u64, offset: u64, buffer: &mut [u8]) -> Result<(), BoxError> {
        self.with_path(file, |path| {
            let mut file = File::open(path)?;
            file.seek(SeekFrom::Start(offset))?;
            file.read_exact(buffer)
        })
    }

    fn list(&mut self) -> Result<Vec<u64>, BoxError> {
        if !self.0.try_exists()? {
            return Ok(Vec::new());
        }
        let entries = fs::read_dir(&self.0)?.collect::<Result<Vec<_>, _>>()?;
        Ok(entries.iter().filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect())
    }

    fn delete(&mut self, file: u64) -> Result<(), BoxError> {
        let shrink_and_remove = |path: &Path| {
            let file = File::options().write(true).open(path)?;
            for step in (1..=file.metadata()?.len() / STEP_BYTES).rev() {
                file.set_len(step * STEP_BYTES)?;
                file.sync_all()?;
            }
            fs::remove_file(path)
        };
        self.with_path(file, |path| match shrink_and_remove(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result,
        })
    }
}
