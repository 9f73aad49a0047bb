//! Saves the calls of one run to a file, from which the program repeats them in the user's debugger.

use crate::machine::target::sandbox::remove_folder;
use serde_json::json;
use std::path::{Path, PathBuf};
use std::{fs, io};
use whitewater_machine::internal::{Call, Request, copy_folder};

/// The requests that one build has received in the current run.
pub(super) struct Transcript {
    folder: PathBuf,
    lines: Vec<String>,
    node: u8,
}

impl Transcript {
    /// Replaces the earlier transcript in `folder`, which is an absolute path.
    pub(super) fn create(folder: &Path) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        for entry in fs::read_dir(folder)? {
            let name = entry?.file_name();
            if name == "data" || name.to_string_lossy().starts_with("files-at-call-") {
                remove_folder(&folder.join(name))?;
            }
        }
        Ok(Self { folder: folder.to_owned(), lines: Vec::new(), node: 0 })
    }

    pub(super) fn clear(&mut self) {
        self.lines.clear();
    }

    /// Call this before the machine receives the request, because a start may change its files.
    pub(super) fn add(&mut self, request: &Request<'_>) -> io::Result<()> {
        let mut line = serde_json::to_value(request)?;
        let action = match &request.call {
            Call::Start { node, dir } => {
                if let Some(dir) = dir {
                    let copy = self.folder.join(format!("files-at-call-{}", self.lines.len() + 1));
                    remove_folder(&copy).and_then(|()| copy_folder(dir, &copy))?;
                    line["dir"] = serde_json::to_value(self.folder.join("data"))?;
                    line["copy_of"] = serde_json::to_value(copy)?;
                }
                let is_restart = std::mem::replace(&mut self.node, *node) == *node && !self.lines.is_empty();
                if is_restart { "restarts" } else { "starts" }.to_owned()
            }
            Call::Generate { .. } => "draws a command".to_owned(),
            Call::Apply { entries } => match &entries[..] {
                [first, .., last] => format!("applies entries {} to {}", first.index(), last.index()),
                [entry] => format!("applies entry {}", entry.index()),
                [] => "applies no entry".to_owned(),
            },
            Call::Snapshot => "takes a snapshot".to_owned(),
            Call::Persist => "persists its snapshot".to_owned(),
            Call::Restore { index, .. } => format!("restores a snapshot of index {index}"),
            Call::Lead { leader } => if *leader { "becomes leader" } else { "steps down" }.to_owned(),
            Call::Stop => "stops".to_owned(),
        };
        // The call runs to its end either way, and the next start receives the files that the crash has left.
        let crash = line.as_object_mut().and_then(|fields| fields.remove("crash"));
        let crash_note = crash.map_or("", |_| ", and may be killed inside this call");
        line["note"] = json!(format!("call {}: n{} {action}{crash_note}", self.lines.len() + 1, self.node));
        self.lines.push(format!("{line}\n"));
        Ok(())
    }

    /// Returns the path of the file.
    pub(super) fn save(&self) -> io::Result<PathBuf> {
        let file = self.folder.join("calls.ndjson");
        fs::write(&file, self.lines.concat()).map(|()| file)
    }
}
