//! Writes the project file and the `.gitignore` of a new project.

use crate::project::FILE_NAME;
use std::fs::File;
use std::io::{self, Read, Write};
use std::path::Path;

const TEMPLATE: &str = include_str!("../../templates/project.toml");

/// Creates a project file with the line `system_config`, and makes Git ignore the reports and `ignore_pattern`.
///
/// # Errors
///
/// If the project file exists, or a file cannot be written.
pub(crate) fn scaffold(folder: &Path, system_config: &str, ignore_pattern: &str) -> io::Result<()> {
    File::create_new(folder.join(FILE_NAME))?
        .write_all(TEMPLATE.replace("SUBJECT", system_config).as_bytes())?;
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
