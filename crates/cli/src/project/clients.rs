//! Finds the clients that were copied into a project, and compares them with those in this executable.
//!
//! A file counts as Whitewater's only if its checksum is that of some version of that file. Any other content may be
//! the user's work.

use crate::files::read_generated_file;
use crate::project::discover::walk_files;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use whitewater_clients as embedded;

/// A path below the folder that a client was copied to, and its content.
type EmbeddedFile = (&'static str, &'static str);

/// The sets of files that users copy together.
const PARTS: [&[EmbeddedFile]; 15] = [
    // The other file is the skeleton of the user's Raft.
    embedded::PYTHON.split_at(1).1,
    embedded::PYTHON_SIMULATED,
    embedded::PYTHON_MACHINE_CLIENT,
    embedded::PYTHON_STORE_CLIENT,
    embedded::PYTHON_TESTING,
    embedded::GO_CLIENT,
    embedded::GO_MACHINE_CLIENT,
    embedded::GO_MACHINE_HASHICORP,
    embedded::GO_STORE_CLIENT,
    embedded::GO_STORE_HASHICORP,
    embedded::JAVA_SHARED,
    embedded::JAVA_CLIENT,
    embedded::JAVA_MACHINE_CLIENT,
    embedded::C_CLIENT,
    embedded::C_LIBRARY,
];

const GO_MODULE_FILE: &str = "whitewater/go.mod";

/// How a file of a copied client compares with this executable's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FileState {
    Current,
    /// An unmodified earlier version.
    Outdated,
    /// Edited by the user, or copied from a later release.
    Unknown,
}

/// One copy of a client.
#[derive(Debug)]
pub(crate) struct CopiedClient {
    language: &'static str,
    /// The folder to which the paths of the files are relative.
    pub(crate) folder: PathBuf,
    pub(crate) files: BTreeMap<&'static str, FileState>,
    /// False if these may be the user's own files, which only have the same names.
    is_from_whitewater: bool,
}

impl CopiedClient {
    /// Names the client and its place, as in "the Go client in service/whitewater".
    pub(crate) fn label(&self) -> String {
        let first_name = self.files.keys().find(|path| path.starts_with("whitewater"));
        let first_name = first_name.or(self.files.keys().next()).and_then(|path| path.split('/').next());
        format!(
            "the {} client in {}",
            self.language,
            self.folder.join(first_name.unwrap_or_default()).display()
        )
    }

    pub(crate) fn files_in_state(&self, state: FileState) -> impl Iterator<Item = &'static str> {
        self.files.iter().filter(move |(_, file_state)| **file_state == state).map(|(path, _)| *path)
    }

    /// The paths of the files whose content is unknown, as a list for a message.
    pub(crate) fn unknown_files(&self) -> Option<String> {
        let paths = self.files_in_state(FileState::Unknown);
        let paths = Vec::from_iter(paths.map(|path| self.folder.join(path).display().to_string()));
        (!paths.is_empty()).then(|| paths.join(", "))
    }

    /// The files that the current version has in addition, in the parts of the client that were copied.
    pub(crate) fn missing_files(&self) -> impl Iterator<Item = EmbeddedFile> {
        let copied_parts =
            PARTS.iter().filter(|part| part.iter().any(|(path, _)| self.files.contains_key(path)));
        // Without its `go.mod`, the Go client is a package of the user's module. That file, or a new package that
        // imports the client by its usual name, would break the build.
        let is_inlined = self.language == "Go" && !self.files.contains_key(GO_MODULE_FILE);
        let is_in_copied_folder =
            |path: &str| self.files.keys().any(|file| Path::new(file).parent() == Path::new(path).parent());
        copied_parts.flat_map(|part| part.iter().copied()).filter(move |(path, _)| {
            !self.files.contains_key(path)
                && (!is_inlined || *path != GO_MODULE_FILE && is_in_copied_folder(path))
        })
    }

    /// Returns true for a copy that `go mod vendor` made, and that only it may change.
    pub(crate) fn is_vendored_by_go(&self) -> bool {
        self.language == "Go" && self.folder.join("modules.txt").is_file()
    }
}

/// The content of a client's file in this release. `None` if the client no longer has the file.
pub(crate) fn current_text(path: &str) -> Option<&'static str> {
    PARTS.iter().copied().flatten().find(|(name, _)| *name == path).map(|(_, text)| *text)
}

/// Finds the copied clients in and below `folder`, among its first `max_entries` directory entries.
pub(crate) fn find_copied_clients(folder: &Path, max_entries: usize) -> Vec<CopiedClient> {
    let known_files = Vec::from_iter(embedded::CHECKSUMS.lines().filter_map(|line| line.split_once(' ')));
    let mut clients = BTreeMap::new();
    for file in walk_files(folder, max_entries).filter(|file| !file.is_symlink) {
        let Some(&(path, checksums)) = known_files.iter().find(|(path, _)| file.path.ends_with(path)) else {
            continue;
        };
        let text = read_generated_file(&file.path).unwrap_or_default();
        let (sum, current_text) = (checksum(&text), current_text(path));
        let state = match current_text {
            Some(current_text) if checksum(current_text) == sum => FileState::Current,
            _ if checksums.split(' ').any(|known_sum| known_sum == sum) => FileState::Outdated,
            Some(_) => FileState::Unknown,
            // The current client has no such file, so it is the user's now.
            None => continue,
        };
        let folder = file.path.ancestors().nth(path.split('/').count()).unwrap_or(folder);
        let language = language_of(path);
        let client = clients.entry((folder.to_owned(), language)).or_insert_with(|| CopiedClient {
            language,
            folder: folder.to_owned(),
            files: BTreeMap::new(),
            is_from_whitewater: false,
        });
        client.files.insert(path, state);
        client.is_from_whitewater |=
            state != FileState::Unknown || resembles(&text, current_text.unwrap_or_default());
    }
    clients.into_values().filter(|client| client.is_from_whitewater).collect()
}

/// Returns true if the texts share more long lines than unrelated files would.
fn resembles(text: &str, other_text: &str) -> bool {
    const MIN_LINE_BYTES: usize = 40;
    const MIN_SHARED_LINES: usize = 10;
    let long_lines =
        BTreeSet::from_iter(text.lines().map(str::trim).filter(|line| line.len() >= MIN_LINE_BYTES));
    other_text.lines().filter(|line| long_lines.contains(line.trim())).count() >= MIN_SHARED_LINES
}

fn language_of(path: &str) -> &'static str {
    match (path.split('/').next(), path.rsplit('.').next()) {
        (Some("whitewater_machine"), _) => "Python state machine",
        (Some("whitewater_store"), _) => "Python log store",
        (_, Some("py")) => "Python",
        (_, Some("java")) => "Java",
        (_, Some("h")) => "C",
        (_, _) => "Go",
    }
}

/// Ignores line endings, which Git and editors change unasked.
fn checksum(text: &str) -> String {
    format!("{:08x}", crc32fast::hash(text.replace('\r', "").as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_current_file_is_in_the_list_of_checksums() {
        for (path, text) in PARTS.iter().copied().flatten() {
            let (line, sum) = (
                embedded::CHECKSUMS.lines().find(|line| line.split(' ').next() == Some(path)),
                checksum(text),
            );
            assert!(
                line.is_some_and(|line| line.contains(&sum)),
                "add {sum} to the line `{path}` of crates/clients/src/checksums.txt, so that later releases know it"
            );
        }
    }

    #[test]
    fn files_for_the_user_to_edit_belong_to_no_client() {
        assert!(current_text("whitewater.py").is_some());
        assert_eq!(current_text("raft.py"), None);
    }
}
