//! The process in which a durable replica runs under the log stores' recorder.

use std::fs;
use std::path::{Path, PathBuf};
use whitewater_host::{Connection, Recorder};
use whitewater_machine::internal::{DiskReport, Ending};
use whitewater_store::internal::RecordedFolder;

#[derive(Default)]
pub(super) struct RecordedReplica {
    /// `None` once the process has failed.
    pub(super) connection: Option<Connection>,
    recorder: Option<Recorder>,
    folder: RecordedFolder,
    /// The folder that contains the replica's, while it is being recorded.
    root: Option<PathBuf>,
    /// Whether the machine has released its files, so that they can be compared with the recording.
    has_closed: bool,
}

impl RecordedReplica {
    pub(super) fn is_recording(&self) -> bool {
        self.root.is_some()
    }

    pub(super) fn end_process(&mut self) {
        (self.connection, self.recorder, self.root) = (None, None, None);
    }

    /// Starts to record `dir`, in a process from `spawn` unless there is one already.
    pub(super) fn begin(
        &mut self,
        dir: &Path,
        is_first_start: bool,
        spawn: impl FnOnce() -> Result<Connection, String>,
    ) -> Result<(), String> {
        let recorder = match self.recorder.take().filter(|_| self.connection.is_some()) {
            Some(recorder) => recorder,
            None => Recorder::attach(self.connection.insert(spawn()?).process.id())?,
        };
        if is_first_start {
            self.folder = RecordedFolder::default();
        }
        let root = dir.parent().unwrap_or(dir);
        recorder.begin(root, self.folder.image(), None)?;
        (self.recorder, self.root, self.has_closed) = (Some(recorder), Some(root.to_owned()), false);
        Ok(())
    }

    pub(super) fn fill_disk(&self, good_writes: usize, is_brief: bool) {
        self.recorder.iter().for_each(|recorder| recorder.fill_disk(good_writes, is_brief));
    }

    pub(super) fn note_response(&self) {
        self.recorder.iter().for_each(Recorder::note_response);
    }

    pub(super) fn note_close(&mut self) {
        self.has_closed = true;
    }

    pub(super) fn end(&mut self, ending: Ending) -> Result<DiskReport, String> {
        // A recorder that has refused something is dropped, because it refuses everything after that.
        let (recorder, root) = self.recorder.take().zip(self.root.take()).ok_or("nothing was recorded")?;
        let report = self.folder.end_process(&recorder.finish(self.has_closed)?.events, ending);
        self.recorder = Some(recorder);
        fs::remove_dir_all(&root)
            .and_then(|()| fs::create_dir(&root))
            .and_then(|()| self.folder.image().write_to(&root))
            .map_err(|error| format!("cannot write a temporary folder: {error}"))?;
        Ok(report)
    }
}
