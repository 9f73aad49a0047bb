//! Writes the project file and the `.gitignore` of a new project.

use crate::project::FILE_NAME;
use std::fs::File;
use std::io::{self, Read, Write};
use std::path::Path;

const PROJECT_FILE_TEMPLATE: &str = include_str!("../../templates/project.toml");

/// Creates a project file that contains `system_config`, and adds the reports folder and
/// `ignore_pattern` to `.gitignore`.
///
/// # Errors
///
/// Returns an error if the project file already exists, or if a file cannot be written.
pub(crate) fn write_project_files(
    folder: &Path,
    system_config: &str,
    ignore_pattern: &str,
) -> io::Result<()> {
    File::create_new(folder.join(FILE_NAME))?
        .write_all(PROJECT_FILE_TEMPLATE.replace("SUBJECT", system_config).as_bytes())?;
    let mut file = File::options().read(true).append(true).create(true).open(folder.join(".gitignore"))?;
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    let text = String::from_utf8_lossy(&bytes);
    let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let mut separator = if text.is_empty() || text.ends_with('\n') { "" } else { newline };
    for pattern in [ignore_pattern, "/reports"] {
        if !text.lines().any(|line| line.trim_end().trim_matches('/') == pattern.trim_matches('/')) {
            write!(file, "{separator}{pattern}{newline}")?;
            separator = "";
        }
    }
    Ok(())
}
