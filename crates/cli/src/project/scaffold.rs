//! Writes the project file and the `.gitignore` of a new project.

use crate::atomic_file;
use crate::project::FILE_NAME;
use std::fs::File;
use std::io::{self, Read, Write};
use std::path::Path;

const PROJECT_FILE_TEMPLATE: &str = include_str!("../../templates/project.toml");

/// The project file for a Raft, with the lines `system_config` that select it.
pub(crate) fn raft_project_text(system_config: &str) -> String {
    PROJECT_FILE_TEMPLATE.replace("SUBJECT", system_config)
}

/// The project file for a state machine, with the lines `machine_config` that build and start it.
pub(crate) fn machine_project_text(machine_config: &str) -> String {
    include_str!("../../templates/machine-project.toml").replace("SUBJECT", machine_config.trim_end())
}

/// The project file for a log store, with the lines `store_config` that build and start it.
pub(crate) fn store_project_text(store_config: &str) -> String {
    include_str!("../../templates/store-project.toml").replace("SUBJECT", store_config.trim_end())
}

/// Creates a project file that contains `project_text`, and adds the reports folder and
/// `ignore_patterns` to `.gitignore`.
///
/// # Errors
///
/// Returns an error if the project file already exists, or if a file cannot be written.
pub(crate) fn write_project_files(
    folder: &Path,
    project_text: &str,
    ignore_patterns: &[&str],
) -> io::Result<()> {
    File::create_new(folder.join(FILE_NAME))?.write_all(project_text.as_bytes())?;
    let mut file = File::options().read(true).append(true).create(true).open(folder.join(".gitignore"))?;
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    file.write_all(gitignore_addition(&bytes, ignore_patterns).as_bytes())
}

/// Gives a folder of Whitewater's a `.gitignore`, unless it has one, which the user may have edited.
///
/// # Errors
///
/// Returns an error if the file cannot be written.
pub(crate) fn create_gitignore(folder: &Path, text: &str) -> io::Result<()> {
    let file = folder.join(".gitignore");
    if file.symlink_metadata().is_ok() { Ok(()) } else { atomic_file::write(&file, text) }
}

/// The lines to append to a `.gitignore`, so that it has `ignore_patterns` and the reports folder.
pub(crate) fn gitignore_addition(gitignore: &[u8], ignore_patterns: &[&str]) -> String {
    let (text, mut addition) = (String::from_utf8_lossy(gitignore), String::new());
    let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let mut separator = if text.is_empty() || text.ends_with('\n') { "" } else { newline };
    for pattern in ignore_patterns.iter().chain(&["/reports"]) {
        if !text.lines().any(|line| line.trim_end().trim_matches('/') == pattern.trim_matches('/')) {
            addition.extend([separator, pattern, newline]);
            separator = "";
        }
    }
    addition
}
